/* A replica that takes over may still have the ticket of a waiter that the old master has served.
 * Unless that ticket is removed, the lock is later handed to an owner that no longer exists. */
#include "tests/engine/quorum.h"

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

static struct call *served_waiter(void)
{
    struct call *call = scene_waiter(PATIENT);
    remember_ticket(&the_world);
    ghost_release(&the_world);
    assert_succeeds(SETTLE, call);
    return call;
}

static void a_release_removes_a_ticket_that_has_come_back(void **state)
{
    (void)state;
    for (int waits = 0; waits < 2; waits++) {
        struct call *call = served_waiter();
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

static void a_release_that_succeeds_spends_nothing_on_the_ticket(void **state)
{
    (void)state;
    struct call *call = served_waiter();
    assert_yes(dlock_release(&call->lock), &call->lock);
    run(SETTLE);

    assert_int_equal(seen_count(RELEASE), 1);
    assert_int_equal(seen_last(RELEASE)->letter, 0);
    scene_end();
}

static void a_quorum_release_removes_a_ticket_that_has_come_back(void **state)
{
    (void)state;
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

static void a_waiter_that_gives_way_removes_a_ticket_that_has_come_back(void **state)
{
    (void)state;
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
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_release_removes_a_ticket_that_has_come_back),
        cmocka_unit_test(a_release_that_succeeds_spends_nothing_on_the_ticket),
        cmocka_unit_test(a_quorum_release_removes_a_ticket_that_has_come_back),
        cmocka_unit_test(a_waiter_that_gives_way_removes_a_ticket_that_has_come_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
