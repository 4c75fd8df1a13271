/* Calls are served soon after a server that was down comes up. */
#ifndef CONNECTION_LATE_SERVER
#define CONNECTION_LATE_SERVER

#include "tests/engine/connection/troubles.h"

/* All who rest because there was no connection ask as soon as there is one. */
TEST(a_server_that_comes_up_late_finds_all_who_wait_at_once, PLAIN)
{
    enum { WAITERS = 300 };
    static const int64_t late[] = {1, 100, 199, 500, 900, 1700, 5000, 30000, 33333};
    for (size_t i = 0; i < COUNT(late); i++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        int64_t first = DLOCKI_NEVER;
        int64_t last = 0;
        world->down = true;
        world_at(world, late[i], server_revives);
        for (int n = 0; n < WAITERS; n++) {
            char key[16];
            (void)snprintf(key, sizeof key, "k%d", n);
            crowd_acquire(crowd, 0, key, &waits);
            crowd_run(crowd, n % 30 == 0 && late[i] > 500 ? 40 : 0);
        }
        crowd_until(crowd, WAITERS);
        for (int n = 0; n < WAITERS; n++) {
            assert_yes(crowd->calls[n].answer, &crowd->calls[n].lock);
            first = dlocki_least(first, crowd->calls[n].told_at);
            last = dlocki_most(last, crowd->calls[n].told_at);
        }
        assert_true(first - WORLD_START <= late[i] + 1250 + 4 * LATENCY);
        assert_true(last - first <= WAITERS / 60 * 4 * LATENCY); /* so many fit on a connection */
        assert_patient(world, 0);
        crowd_close(crowd);
    }
}

TEST(a_server_that_is_a_little_late_is_no_reason_to_give_up, PLAIN)
{
    static const dlock_options a_second = {.expiry_ms = 10000, .wait_ms = 1000};
    for (int64_t late = 1; late <= 300; late += 23) {
        for (uint64_t seed = 1; seed <= 5; seed++) {
            struct crowd *crowd = crowd_begin(1, LATENCY);
            crowd->world->seed = seed * 1000;
            crowd->world->down = true;
            world_at(crowd->world, late, server_revives);
            all_wait(crowd, 20, &a_second);
            crowd_until(crowd, 20);
            for (int i = 0; i < 20; i++) {
                assert_yes(crowd->calls[i].answer, &crowd->calls[i].lock);
            }
            crowd_close(crowd);
        }
    }
}

/* 200 ms, 400, 800, and then every second, more or less: else all programs would come at once. */
TEST(the_pauses_of_who_waits_grow_to_a_second, PLAIN)
{
    static const int64_t pauses[] = {200, 400, 800, 1000};
    int64_t seen[3][20];
    for (int i = 0; i < 3; i++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        world->seed = (uint64_t)i + 7;
        world->down = true;
        all_wait(crowd, i == 0 ? 1 : 100, &waits);
        crowd_run(crowd, 30000);
        assert_in_range(world->connects, 21, 60);
        for (int n = 0; n < 20; n++) {
            int64_t pause = pauses[n < 3 ? n : 3];
            seen[i][n] = world->connected_at[n + 1] - world->connected_at[n];
            assert_in_range(seen[i][n], pause / 2, pause * 5 / 4);
        }
        world->down = false;
        crowd_close(crowd);
    }
    assert_memory_not_equal(seen[1], seen[2], sizeof seen[1]);
}

/* The five are spread over the second, so that a burst of calls locks nobody out for the rest of
 * it: each has its connection at the latest when the next of them may begin. */
TEST(who_does_not_wait_is_served_as_soon_as_the_five_allow, PLAIN)
{
    for (int used = 0; used <= 12; used++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        int64_t began;
        world->down = true;
        for (int i = 0; i < used; i++) {
            began = world->now;
            assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
            assert_in_range(world->now - began, 0, i == 0 ? 0 : i < MOST ? A_FIFTH : 2 * A_FIFTH);
            assert_int_equal(world->connects, i + 1);
        }
        world_sleep(world, 10);
        world->down = false;
        began = world->now;
        assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
        assert_in_range(world->now - began, 0, used < MOST ? A_FIFTH : 2 * A_FIFTH);
        assert_patient(world, 0);
        assert_yes(dlock_release(&lock), &lock);
        world_close_clean(world, factory);
    }
}

/* Others have waited for so long that they only try every second. */
TEST(who_has_just_come_need_not_wait_for_their_pause, PLAIN)
{
    static const dlock_options ways[] = {{.expiry_ms = 10000},
                                         {.expiry_ms = 10000, .wait_ms = A_FIFTH + 100}};
    for (size_t i = 0; i < COUNT(ways); i++) {
        for (int64_t at = 20000; at < 21000; at += 93) {
            struct crowd *crowd = crowd_begin(1, LATENCY);
            struct world *world = crowd->world;
            struct call *call;
            world->down = true;
            all_wait(crowd, 50, &waits);
            crowd_run(crowd, at);
            world->down = false;
            call = crowd_acquire(crowd, 0, "other", &ways[i]);
            crowd_run(crowd, A_FIFTH + 8 * LATENCY);
            assert_int_equal(call->told, 1);
            assert_yes(call->answer, &call->lock);
            assert_int_equal(crowd->told, 51); /* and it has found the server for all of them */
            crowd_close(crowd);
        }
    }
}

/* Closing has little time, and it is the last chance: what may stand on a server that is well again
 * would else keep others out for its whole lease. */
TEST(closing_need_not_wait_for_any_pause, PLAIN)
{
    static const int32_t bounds[] = {100, 300, 1000};
    for (size_t i = 0; i < COUNT(bounds); i++) {
        for (int failed = 1; failed <= 6; failed++) {
            const dlock_config config = {.command_timeout_ms = bounds[i]};
            struct world *world = world_begin();
            dlock_factory *factory = world_open(world, &config);
            dlock_lock lock = DLOCK_INIT;
            for (int n = 0; n < failed; n++) {
                world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_ASK)->times = 2;
                world_sleep(world, n > 0 ? 600 : 0);
                assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
                world->fault_count = 0;
            }
            assert_string_not_equal(world_holder(world, "k"), "");
            world_close_clean(world, factory);
            assert_patient(world, 0);
        }
    }
}

TEST(after_a_connection_that_served_the_next_one_is_made_at_once, PLAIN)
{
    for (int round = 0; round < 3; round++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k0", &no_wait);
        int connects;
        crowd_release(call);
        crowd_run(crowd, round * 1500);
        connects = world->connects;
        server_restarts(world);
        world_load_scripts(world);
        crowd_run(crowd, round * 700);
        all_wait(crowd, 40, round == 0 ? &no_wait : &waits);
        crowd_run(crowd, (round == 0 ? 8 : 6) * LATENCY);   /* cut asks are undone first */
        assert_int_equal(crowd->told, 42);
        assert_int_equal(world->connects, connects + 1);
        crowd_close(crowd);
    }
}

/* TCP sends the first packet again after a second. */
TEST(one_lost_packet_is_not_no_server, PLAIN)
{
    for (int waiting = 0; waiting < 2; waiting++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        world->latency_ms = 20;
        world->addresses[0].delay_ms = 1000 + 2 * world->latency_ms;
        assert_yes(dlock_acquire(factory, &lock, "k", waiting ? &waits : &no_wait), &lock);
        assert_int_equal(world->connects, 1);
        assert_yes(dlock_release(&lock), &lock);
        world_close_clean(world, factory);
    }
}

#endif /* CONNECTION_LATE_SERVER */
