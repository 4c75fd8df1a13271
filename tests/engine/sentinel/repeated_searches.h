/* A client searches for the master again after a failure or an idle time. */
#ifndef SENTINEL_REPEATED_SEARCHES
#define SENTINEL_REPEATED_SEARCHES

#include "tests/engine/sentinel/sentinels.h"

/* The master has failed, so a lower epoch may win that search, also without all votes. */
TEST(a_connection_that_timed_out_between_two_calls_leads_to_a_search)
{
    static const dlock_options brief = {.wait_ms = 10 * LATENCY};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    dlock_factory *factory = crowd->factories[0];
    dlock_lock lock = DLOCK_INIT;

    for (int i = 0; i < SENTINELS; i++) {
        names(i, 0, 2);
    }
    world->addresses[0].delay_ms = DLOCKI_NEVER;
    do {
        assert_false(dlock_acquire(factory, &lock, "k", &brief));
    } while (world->now + brief.wait_ms < factory->node.link.connect_ends);
    assert_int_equal(factory->node.link.state, DLOCKI_LINK_CONNECTING);

    for (int i = 0; i < SENTINELS; i++) {
        names(i, 1, 1);
    }
    masters[2].name = NULL;
    world_sleep(world, factory->node.link.connect_ends - world->now);

    assert_yes(dlock_acquire(factory, &lock, "k", &try_once), &lock);
    assert_int_equal(world->addresses[0].connects, 1);
    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

/* The program gives up while it connects, and is idle during a failover. The old master would now
 * reply sooner than the sentinels. */
TEST(a_connection_that_timed_out_unnoticed_leads_to_a_search)
{
    static const dlock_options brief = {.wait_ms = 20 * LATENCY};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    world->addresses[0].delay_ms = DLOCKI_NEVER;
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &brief));
    const int connects = world->addresses[0].connects;
    assert_int_equal(connects, 1);
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 1, 1);
    }
    world->addresses[0].delay_ms = 0;
    world_sleep(world, 5000);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &try_once), &lock);
    assert_int_equal(world->addresses[0].connects, connects);
    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

/* A debt keeps the search going, but the program is idle. One sentinel has voted before that. */
static void resume_search(int64_t idle_ms, bool processes_first)
{
    static const dlock_options brief = {.wait_ms = 10 * LATENCY};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "j", &try_once), &lock);
    sentinel(1)->delay_ms = sentinel(2)->delay_ms = DLOCKI_NEVER;
    world_cut(world, ANY_SIDE, NULL);
    world_sleep(world, 10 * LATENCY);
    assert_true(dlock_release_start(&lock, NULL, NULL));
    assert_false(dlock_acquire(crowd->factories[0], &lock, "k", &brief));
    const int connects = world->addresses[0].connects;
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 1, 1);
        sentinel(i)->delay_ms = LATENCY;
    }
    world_sleep(world, idle_ms);
    if (processes_first) {
        dlock_process(crowd->factories[0]);
    }
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &try_once), &lock);
    assert_int_equal(world->addresses[0].connects, connects);
    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

TEST(a_search_that_lay_idle_with_a_debt_begins_again)
{
    resume_search(5000, false);
    resume_search(1500, false);
    resume_search(5000, true);
}

/* Only send() notices that the connection has ended, so no reply and no timer wakes the call. */
TEST(the_master_is_sought_again_after_a_send_has_failed)
{
    static const dlock_options retries = {.expiry_ms = 10000, .retry_count = 3};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    dlock_lock lock = DLOCK_INIT;
    works_again(crowd->factories[0], "j");
    for (int i = 0; i < world->socket_count; i++) {
        if (world->sockets[i].open && socket_side(&world->sockets[i]) == ON_COMMANDS) {
            socket_hang_up(world, &world->sockets[i], true);
        }
    }
    world_sleep(world, LATENCY);
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &retries), &lock);
    assert_yes(dlock_release(&lock), &lock);
    crowd_close(crowd);
}

/* The sentinels take turns at being down, and the first call ends before all have failed. */
TEST(a_sentinel_that_failed_an_earlier_call_is_asked_again)
{
    static const dlock_options brief = {.expiry_ms = 10000, .wait_ms = 100};
    struct crowd *crowd = begin();
    struct fake_address *sentinels = &crowd->world->addresses[HOSTS];
    struct call *call;
    for (int i = 0; i < SENTINELS; i++) {
        sentinels[i].delay_ms = DLOCKI_NEVER;
    }
    call = crowd_acquire(crowd, 0, "k", &brief);
    crowd_run(crowd, 10000);
    assert_no(call->answer, &call->lock, DLOCK_UNREACHABLE);
    for (int i = 0; i < SENTINELS; i++) {
        sentinels[i].delay_ms = LATENCY;
        sentinels[i].now_errno = i > 0 ? ECONNREFUSED : 0;
    }
    crowd_release(crowd_take(crowd, 0, "k", &try_once));
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* The program learns of a failover when it needs no connection. Then it sleeps through the next
 * one, and the sentinels' connections end. */
TEST(an_idle_program_without_a_connection_searches_again)
{
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "j", &try_once);
    dlock_lock lock = DLOCK_INIT;
    crowd_release(call);
    crowd_finish(crowd, call);
    names(0, 1, 1);
    model_publish(sentinel(0)->model, "+try-failover", "master led host0 6379");
    crowd_run(crowd, 100);
    assert_string_equal(crowd->factories[0]->node.place.host, "host1");
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 0, 2);
    }
    world_cut(world, ANY_SIDE, NULL);
    world_sleep(world, 5000);
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &try_once), &lock);
    assert_int_equal(world->addresses[1].connects, 0);
    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

#endif /* SENTINEL_REPEATED_SEARCHES */
