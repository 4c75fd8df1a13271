/* Whole calls on a scripted server by a program that blocks: between two of them nobody looks at
 * its connections. */
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum { LATENCY = 3, LONG_AGO = 10000 };

/* ------------------------------------------------------------------------- the commands' link */

/* Ends with a connection on which nothing but a PING has been said, and that was not answered. */
static dlock_factory *begin_with_a_silent_connection(struct world *world, dlock_lock *held)
{
    static const dlock_options minute = {.expiry_ms = 60000};
    static const dlock_options hurried = {.expiry_ms = 10000, .wait_ms = 20};
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world->latency_ms = LATENCY;
    assert_yes(dlock_acquire(factory, held, "held", &minute), held);
    world_fault(world, FAULT_DROP_REPLY, DLOCKI_COMMAND_ASK);
    assert_no(dlock_acquire(factory, &lock, "k", &(dlock_options){.expiry_ms = 10000}), &lock,
              DLOCK_UNREACHABLE);
    world_fault(world, FAULT_DROP_REPLY, DLOCKI_COMMAND_PING);
    assert_no(dlock_acquire(factory, &lock, "k", &hurried), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_PING), 1);
    assert_int_equal(world->connects, 2);
    return factory;
}

static void answers(dlock_factory *factory, dlock_lock *held, int verb)
{
    dlock_lock lock = DLOCK_INIT;
    dlock_error error;
    switch (verb) {
    case DLOCKI_EVENT_ACQUIRE:
        assert_yes(dlock_acquire(factory, &lock, "k", NULL), &lock);
        assert_yes(dlock_release(&lock), &lock);
        break;
    case DLOCKI_EVENT_EXTEND:
        assert_yes(dlock_extend(held, 0), held);
        break;
    case DLOCKI_EVENT_RELEASE:
        assert_yes(dlock_release(held), held);
        break;
    case DLOCKI_EVENT_INSPECT:
        assert_true(dlock_inspect(factory, "held", 0, NULL, &error));
        break;
    default:
        assert_true(dlock_break(factory, "held", 0, &error));
        break;
    }
}

TEST(a_connection_that_ended_unseen_fails_no_later_call)
{
    static const int verbs[] = {DLOCKI_EVENT_ACQUIRE, DLOCKI_EVENT_EXTEND, DLOCKI_EVENT_RELEASE,
                                DLOCKI_EVENT_INSPECT, DLOCKI_EVENT_BREAK};
    for (size_t i = 0; i < 2 * (sizeof verbs / sizeof *verbs); i++) {
        struct world *world = world_begin();
        dlock_lock held = DLOCK_INIT;
        dlock_factory *factory = begin_with_a_silent_connection(world, &held);
        if (i % 2 == 0) {
            world_cut(world, ON_COMMANDS, NULL);
        }
        world_sleep(world, LONG_AGO);
        answers(factory, &held, verbs[i / 2]);
        assert_int_equal(world->connects, 3);
        dlock_forget(&held);
        world_delete(world, "held");
        world_close_clean(world, factory);
    }
}

/* One more, and no more than that: a server that always hangs up keeps nobody waiting. */
TEST(a_connection_made_for_a_call_does_fail_it)
{
    struct world *world = world_begin();
    dlock_lock held = DLOCK_INIT;
    dlock_lock lock = DLOCK_INIT;
    dlock_factory *factory = begin_with_a_silent_connection(world, &held);
    world_cut(world, ON_COMMANDS, NULL);
    world_sleep(world, LONG_AGO);
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_PING)->times = 0;
    assert_no(dlock_acquire(factory, &lock, "k", NULL), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_PING), 2);
    world->fault_count = 0;
    assert_yes(dlock_release(&held), &held);
    world_close_clean(world, factory);
}

/* ---------------------------------------------------------------------------------- the inbox */

/* on_wait: the program gives up as soon as a new inbox has come so far. */
static int inbox_state;

static void cancel_with_the_inbox(struct world *world)
{
    const dlocki_link *inbox = &record_of(world->lock)->_factory->node.inbox;
    if (inbox->state == inbox_state) {
        world->on_wait = NULL;
        world_cancel(world, world->lock);
    }
}

/* Ends with an inbox that has failed again and again, and is just being tried once more. */
static dlock_factory *begin_with_a_new_inbox(struct world *world, int state)
{
    static const dlock_options impatient = {.expiry_ms = 60000, .wait_ms = 5000};
    static const dlock_options waits = {.expiry_ms = 60000, .wait_ms = DLOCK_FOREVER};
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world->latency_ms = LATENCY;
    ghost_hold(world, "k", 1000000);
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
    assert_no(dlock_acquire(factory, &lock, "k", &impatient), &lock, DLOCK_TIMEOUT);
    assert_in_range(factory->node.inbox.failures, 5, 100);
    world->fault_count = 0;
    if (state == DLOCKI_LINK_CONNECTING) {
        world->addresses[0].later_errno = ECONNREFUSED;
        world->addresses[0].delay_ms = 100;
    } else {
        world_fault(world, FAULT_DROP_REPLY, DLOCKI_COMMAND_SUBSCRIBE);
    }
    inbox_state = state;
    world->lock = &lock;
    world->on_wait = cancel_with_the_inbox;
    assert_no(dlock_acquire(factory, &lock, "k", &waits), &lock, DLOCK_CANCELLED);
    assert_int_equal(factory->node.inbox.state, state);
    return factory;
}

/* The pause behind a failure begins with the connection that failed, not when that is noticed. */
TEST(an_inbox_that_ended_unseen_is_replaced_at_once)
{
    static const dlock_options waits = {.expiry_ms = 60000, .wait_ms = DLOCK_FOREVER};
    for (int end = 0; end < 3; end++) {
        struct world *world = world_begin();
        dlock_factory *factory =
            begin_with_a_new_inbox(world, end == 0 ? DLOCKI_LINK_CONNECTING : DLOCKI_LINK_OPEN);
        dlock_lock lock = DLOCK_INIT;
        int64_t began;
        if (end == 1) {
            world_cut(world, ON_INBOX, NULL);
        }
        world_sleep(world, LONG_AGO);
        memset(world->addresses, 0, sizeof world->addresses);
        world_at(world, 100, ghost_release);
        began = world->now;
        assert_yes(dlock_acquire(factory, &lock, "k", &waits), &lock);
        assert_int_equal(world->now - began, 100 + LATENCY);
        assert_yes(dlock_release(&lock), &lock);
        world_close_clean(world, factory);
    }
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
