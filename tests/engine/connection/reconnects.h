/* A factory begins at most five connections a second, however many calls wait. */
#ifndef CONNECTION_RECONNECTS
#define CONNECTION_RECONNECTS

#include "tests/engine/connection/troubles.h"

/* So many calls poll that one always waits for its reply. */
TEST(a_busy_factory_leaves_a_replica_too, PLAIN)
{
    struct crowd *crowd = crowd_begin(1, 10 * LATENCY);
    trouble_begins(crowd->world, IS_REPLICA);
    for (int i = 0; i < 300; i++) {
        crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 3);
    }

    assert_true(crowd->world->connects > 1);
    trouble_ends(crowd->world);
    crowd_close(crowd);
}

/* When all is well again everybody gets on: at once who asks for a free lock, and soon whoever was
 * in line, whether its lock is given back before its inbox stands or after that. */
TEST(three_hundred_who_wait_begin_five_connections_a_second, PLAIN)
{
    enum { WAITERS = 300 };
    for (int trouble = 0; trouble < TROUBLES; trouble++) {
        for (int64_t later = 0; later <= 2000; later += 1000) {
            struct crowd *crowd = crowd_begin(1, LATENCY);
            struct world *world = crowd->world;
            hold_half(world, WAITERS);
            trouble_begins(world, (enum trouble)trouble);
            all_wait(crowd, WAITERS, &waits);
            crowd_run(crowd, 15000);
            assert_patient(world, 0);
            assert_true(world->connects >= 9 || trouble == NO_ROOM); /* whose connection stands */
            trouble_ends(world);
            crowd_run(crowd, later);
            release_half(world, WAITERS);
            crowd_run(crowd, 3000);
            assert_patient(world, 0);
            assert_int_equal(crowd->told, WAITERS);
            for (int i = 0; i < WAITERS; i++) {
                assert_true(crowd->calls[i].answer); /* its lease may be over by now */
            }
            crowd_close(crowd);
        }
    }
}

/* Each of them wants an answer now. */
TEST(who_does_not_wait_shares_the_five, PLAIN)
{
    static const dlock_options ways[] = {
        {.expiry_ms = 10000},
        {.expiry_ms = 10000, .retry_count = 1},
        {.expiry_ms = 10000, .wait_ms = 20},
        {.expiry_ms = 10000, .no_fence = true},
    };
    for (int trouble = 0; trouble < TROUBLES; trouble++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        int failed = 0;
        world->latency_ms = 1;
        trouble_begins(world, (enum trouble)trouble);
        for (int i = 0; i < 60; i++) {
            dlock_lock lock = DLOCK_INIT;
            int64_t began = world->now;
            bool answer = dlock_acquire(factory, &lock, "k", &ways[i % 4]);
            assert_true(world->now - began <= (1 + ways[i % 4].retry_count) * (1500 + 1000 + 250));
            failed += !answer;
            if (answer) {
                (void)dlock_release(&lock);
            } else {
                assert_code(&lock, DLOCK_UNREACHABLE);
            }
        }
        assert_patient(world, 0);
        assert_true(failed > 0 || trouble == HANGS_UP_LATER || trouble == NO_INBOX ||
                    trouble == ALL_OF_THAT || trouble == RESTARTS);
        trouble_ends(world);
        world_sleep(world, 2000);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* A name that is not known now is looked up no more often; one with several addresses counts once,
 * though each is tried. */
TEST(names_are_looked_up_five_times_a_second_at_most, PLAIN)
{
    for (int addresses = 0; addresses <= 3; addresses++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        int most = 0;
        world->address_count = addresses;
        for (int i = 0; i < addresses; i++) {
            world->addresses[i].now_errno = ECONNREFUSED;
        }
        all_wait(crowd, 100, &waits);
        for (int i = 0; i < 200; i++) {
            int before = world->resolves;
            crowd_acquire(crowd, 0, "k", &no_wait);
            crowd_run(crowd, A_SECOND - 1);
            most = world->resolves - before > most ? world->resolves - before : most;
            crowd_run(crowd, 1);
        }
        assert_in_range(most, 2, MOST);
        assert_int_equal(world->connects, world->resolves * addresses);
        world->address_count = 1;
        world->addresses[0].now_errno = 0;
        crowd_run(crowd, 1500);
        assert_true(crowd->calls[0].answer);
        crowd_close(crowd);
    }
}

/* Renewals, releases and what is owed want a connection as well. */
TEST(who_holds_locks_shares_the_five, PLAIN)
{
    static const dlock_options renewed = {.expiry_ms = 30000, .auto_renew = true};
    for (int trouble = 0; trouble < TROUBLES; trouble++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        int before;
        for (int i = 0; i < 100; i++) {
            char key[16];
            (void)snprintf(key, sizeof key, "k%d", i);
            crowd_take(crowd, 0, key, &renewed);
            crowd_run(crowd, 20);
        }
        before = world->connects;
        server_restarts(world);
        world_load_scripts(world);
        trouble_begins(world, (enum trouble)trouble);
        crowd_run(crowd, 12000);
        for (int i = 0; i < 50; i++) {
            (void)dlock_release_start(&crowd->calls[i].lock, NULL, NULL);
        }
        crowd_run(crowd, 8000);
        assert_patient(world, before);
        trouble_ends(world);
        crowd_run(crowd, 2000);
        assert_patient(world, before);
        world_flush(world);
        crowd->meddled = true;
        crowd_close(crowd);
    }
}

#endif /* CONNECTION_RECONNECTS */
