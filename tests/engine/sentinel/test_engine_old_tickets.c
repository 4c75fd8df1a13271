/* A replica that takes over may still have the ticket of a waiter that the old master has served.
 * Unless that ticket is removed, the lock is later handed to an owner that no longer exists. It may
 * also be served again while its owner still holds the old master's grant. */
#include "tests/engine/quorum/quorum.h"

static char ticket[TICKET_LENGTH];

static void remember_ticket(struct world *world)
{
    const struct model_member *first = world_ticket(world, "k", 1);
    (void)snprintf(ticket, sizeof ticket, "%.*s", (int)first->length, first->bytes);
}

/* The server is back at the time before the hand-off. */
static void roll_back(struct world *world)
{
    ghost_hold(world, "k", AGES);
    ghost_run(world, "return redis.call('ZADD', KEYS[2], 5, ARGV[1])", "k", ticket, "");
}

static struct call *served_waiter(int32_t holders)
{
    struct call *call =
        scene_waiter(&(dlock_options){.expiry_ms = LEASE, .wait_ms = AGES, .holders = holders});
    remember_ticket(&the_world);
    ghost_release(&the_world);
    assert_succeeds(SETTLE, call);
    return call;
}

/* The new master lacks the hand-off, and its own holder releases the lock later. */
static void serve_again(void)
{
    the_crowd.meddled = true;
    world_delete(&the_world, "{k}:fence");
    roll_back(&the_world);
    run(SETTLE);

    ghost_release(&the_world);
    assert_int_equal(world_ticket_count(&the_world), 0);
    assert_non_null(world_find(&the_world, "k"));
}

static void reconnect(void)
{
    world_cut(&the_world, ANY_SIDE, NULL);
    run(SETTLE);
}

static const int32_t all_kinds[] = {0, DLOCK_SHARED, 2};

/* Another client has held the lock in between, perhaps with a higher fence. */
TEST(a_holder_whose_ticket_is_served_again_has_lost_the_lock)
{
    for (size_t i = 0; i < COUNT(all_kinds); i++) {
        struct call *call = served_waiter(all_kinds[i]);
        serve_again();
        reconnect();

        assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_LOST);
        run(SETTLE);
        assert_null(world_find(&the_world, "k"));
        scene_end();
    }
}

TEST(a_holder_with_a_job_notices_the_second_grant_too)
{
    struct call *call = served_waiter(0);
    serve_again();
    reconnect();

    assert_no(dlock_once_begin(&call->lock, "job", AGES) > 0, &call->lock, DLOCK_LOST);
    scene_end();
}

TEST(a_holder_from_the_queue_keeps_its_lock_on_a_new_connection)
{
    for (size_t i = 0; i < COUNT(all_kinds); i++) {
        struct call *call = served_waiter(all_kinds[i]);
        reconnect();

        assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        assert_yes(dlock_release(&call->lock), &call->lock);
        scene_end();
    }
}

TEST(an_evicted_fence_is_no_second_grant)
{
    struct call *call = served_waiter(0);
    world_delete(&the_world, "{k}:fence");
    reconnect();

    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    assert_yes(dlock_release(&call->lock), &call->lock);
    scene_end();
}

TEST(a_release_removes_a_ticket_that_has_come_back)
{
    for (int waits = 0; waits < 2; waits++) {
        struct call *call = served_waiter(0);
        the_crowd.meddled = true;
        roll_back(&the_world);

        if (waits) {
            assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
        } else {
            assert_true(dlock_release_start(&call->lock, NULL, NULL));
        }
        run(SETTLE);
        assert_int_equal(world_ticket_count(&the_world), 0);

        ghost_release(&the_world);
        scene_end();
    }
}

TEST(a_release_that_succeeds_spends_nothing_on_the_ticket)
{
    struct call *call = served_waiter(0);
    assert_yes(dlock_release(&call->lock), &call->lock);
    run(SETTLE);

    assert_int_equal(seen_count(RELEASE), 1);
    assert_int_equal(seen_last(RELEASE)->letter, 0);
    scene_end();
}

TEST(a_quorum_release_removes_a_ticket_that_has_come_back)
{
    quorum_begin("hhh", 1);
    struct call *call = waiting_in(0, PATIENT);
    remember_ticket(on(2));
    strike("fff");
    assert_succeeds(SETTLE, call);

    roll_back(on(2));
    assert_yes(dlock_release(&call->lock), &call->lock);
    assert_queued("000");
    quorum_end();
}

TEST(a_waiter_that_gives_way_removes_a_ticket_that_has_come_back)
{
    quorum_begin("hhh", 1);
    waiting_in(0, PATIENT);
    remember_ticket(on(2));
    strike("..f");

    roll_back(on(2));
    run(RECONNECT);
    assert_queued("111");
    quorum_end();
}

int main(void)
{
    return run_suite();
}
