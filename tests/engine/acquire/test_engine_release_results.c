/* A release says whether the lock lasted, even if its command has to be repeated. */
#include "tests/engine/quorum/quorum.h"

enum { WORK = 2000, DELAY = 200 };

#define READS (&(dlock_options){.expiry_ms = LEASE, .holders = DLOCK_SHARED})
#define SITS (&(dlock_options){.expiry_ms = LEASE, .holders = 2})

/* The first of two factories has held "k" for a while. The server has all scripts. */
static struct call *working_holder(const dlock_options *options)
{
    crowd_begin(2, LATENCY)->meddled = true;
    world_load_scripts(&the_world);
    struct call *holder = holder_in(0, options);
    run(WORK);
    return holder;
}

static void rival_overlaps(int64_t span)
{
    world_flush(&the_world);
    holder_in(1, ONCE);
    run(span);
}

static void clock_jumps(struct world *world)
{
    world->jump_ms += 3000;
}

static void fence_falls_back(struct world *world)
{
    ghost_run(world, "redis.call('ZINCRBY', KEYS[3], -1000000, 'f') return 0", "k", "", "");
}

/* An idle connection would be replaced before the delay is over. */
static void extend_reply_is_lost(void)
{
    works_again(the_crowd.factories[0], "other");
    world_fault(&the_world, FAULT_MUTE, EXTEND);
}

static void results_end(void)
{
    dlock_close(the_crowd.factories[1]);
    world_close(&the_world, the_crowd.factories[0]);
}

TEST(an_unread_reply_does_not_hide_a_restart)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", ONCE), &lock);
    world_sleep(world, SETTLE);

    server_restarts(world);
    world_flush(world);
    world_sleep(world, SETTLE);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    world_close(world, factory);
}

TEST(a_repeated_release_finds_an_earlier_rival)
{
    for (int reads = 0; reads < 2; reads++) {
        dlock_lock *lock = &working_holder(reads ? READS : ONCE)->lock;
        rival_overlaps(2 * SETTLE);
        world_fault(&the_world, FAULT_CLOSE_BEFORE, RELEASE);
        assert_no(dlock_release(lock), lock, DLOCK_LOST);
        results_end();
    }
}

TEST(a_holder_with_an_older_fence_finds_an_earlier_rival)
{
    for (int adopts = 0; adopts < 2; adopts++) {
        const char *owner = dlock_owner(&working_holder(adopts ? ONCE : SITS)->lock);
        dlock_factory *factory = the_crowd.factories[0];
        dlock_lock *lock = new_handle();
        assert_true(adopts ? dlock_adopt(factory, lock, "k", owner, ONCE)
                           : dlock_acquire(factory, lock, "k", SITS));

        rival_overlaps(2 * SETTLE);
        world_fault(&the_world, FAULT_CLOSE_BEFORE, RELEASE);
        assert_no(dlock_release(lock), lock, DLOCK_LOST);
        results_end();
    }
}

TEST(a_second_call_compares_the_rival_with_the_first_call)
{
    for (int is_lost = 0; is_lost < 2; is_lost++) {
        dlock_lock *lock = &working_holder(ONCE)->lock;
        if (is_lost) {
            rival_overlaps(WORK);
        } else {
            waiting_in(1, PATIENT);
        }

        world_fault(&the_world, FAULT_CLOSE_AFTER, RELEASE)->times = 2;
        assert_no(dlock_release(lock), lock, DLOCK_UNREACHABLE);
        run(WORK);
        assert_int_equal(dlock_release(lock), !is_lost);
        assert_int_equal(dlock_why(lock)->code, is_lost ? DLOCK_LOST : DLOCK_OK);
        results_end();
    }
}

/* The rival's fence alone would date its grant before the first call. */
TEST(a_second_call_succeeds_if_the_debt_of_the_first_has_released_the_lock)
{
    dlock_lock *lock = &working_holder(ONCE)->lock;
    world_answer(&the_world, RELEASE, SAYS_LATER);
    assert_no(dlock_release(lock), lock, DLOCK_UNREACHABLE);
    the_world.jump_ms -= WORK / 2;
    run(PAUSE);
    assert_null(world_find(&the_world, "k"));

    holder_in(1, ONCE);
    clock_jumps(&the_world);
    assert_yes(dlock_release(lock), lock);
    results_end();
}

/* Under ASan, a read of the spare record fails. */
TEST(the_debt_of_a_failed_release_outlives_its_handle)
{
    dlock_lock *lock = &working_holder(ONCE)->lock;
    world_answer(&the_world, RELEASE, SAYS_LATER);
    assert_no(dlock_release(lock), lock, DLOCK_UNREACHABLE);
    dlock_forget(lock);

    run(PAUSE);
    assert_null(world_find(&the_world, "k"));
    results_end();
}

TEST(a_hand_off_is_no_earlier_rival_even_if_the_clock_jumps)
{
    for (int reads = 0; reads < 2; reads++) {
        dlock_lock *lock = &working_holder(reads ? READS : ONCE)->lock;
        struct call *waiter = waiting_in(1, PATIENT);
        world_fault(&the_world, FAULT_MUTE, RELEASE);
        world_at(&the_world, SETTLE, clock_jumps);
        assert_yes(dlock_release(lock), lock);
        assert_succeeds(SETTLE, waiter);
        results_end();
    }
}

TEST(a_fence_that_was_ahead_of_the_clock_shows_no_earlier_rival)
{
    for (int64_t ahead_ms = WORK / 2; ahead_ms <= 4 * WORK; ahead_ms *= 2) {
        dlock_lock *lock = &working_holder(ONCE)->lock;
        the_world.jump_ms -= ahead_ms;
        waiting_in(1, PATIENT);
        world_fault(&the_world, FAULT_MUTE, RELEASE);
        assert_yes(dlock_release(lock), lock);
        results_end();
    }
}

TEST(a_smaller_fence_shows_no_rival)
{
    dlock_lock *lock = &working_holder(ONCE)->lock;
    world_fault(&the_world, FAULT_MUTE, RELEASE);
    world_at(&the_world, SETTLE, fence_falls_back);
    assert_yes(dlock_release(lock), lock);
    results_end();
}

TEST(a_fence_that_was_only_counted_up_shows_no_rival)
{
    dlock_lock *lock = &working_holder(READS)->lock;
    ghost_run(&the_world, "redis.call('ZINCRBY', KEYS[3], 1, 'f') return 0", "k", "", "");
    world_fault(&the_world, FAULT_MUTE, RELEASE);
    assert_yes(dlock_release(lock), lock);
    results_end();
}

TEST(only_a_repeated_release_accepts_a_later_grant)
{
    dlock_lock *lock = &working_holder(ONCE)->lock;
    world_answer(&the_world, RELEASE, "*3\r\n:6\r\n:1\r\n:2\r\n");
    assert_no(dlock_release(lock), lock, DLOCK_PROTOCOL);
    results_end();
}

TEST(a_delayed_release_that_outlasts_its_delay_is_no_loss)
{
    dlock_lock *lock = &working_holder(ONCE)->lock;
    extend_reply_is_lost();
    assert_no(dlock_release_after(lock, DELAY), lock, DLOCK_UNREACHABLE);
    assert_string_equal(world_holder(&the_world, "k"), "");
    results_end();
}

TEST(a_delayed_release_that_outlasts_its_delay_finds_an_earlier_rival)
{
    dlock_lock *lock = &working_holder(ONCE)->lock;
    rival_overlaps(WORK);
    extend_reply_is_lost();
    assert_no(dlock_release_after(lock, DELAY), lock, DLOCK_LOST);
    results_end();
}

TEST(a_delayed_release_cannot_have_removed_the_lock_within_its_delay)
{
    dlock_lock *lock = &working_holder(ONCE)->lock;
    world_flush(&the_world);
    extend_reply_is_lost();
    assert_no(dlock_release_after(lock, LEASE), lock, DLOCK_LOST);
    results_end();
}

TEST(a_lease_that_ends_before_the_delay_is_lost)
{
    dlock_lock *lock = &working_holder(&(dlock_options){.expiry_ms = WORK + DELAY})->lock;
    works_again(the_crowd.factories[0], "other");
    world_fault(&the_world, FAULT_DEAF, EXTEND);
    assert_no(dlock_release_after(lock, LEASE), lock, DLOCK_LOST);
    results_end();
}

TEST(a_delayed_release_without_any_reply_is_no_loss)
{
    dlock_lock *lock = &working_holder(RENEWED)->lock;
    server_stops(&the_world);
    assert_no(dlock_release_after(lock, DELAY), lock, DLOCK_UNREACHABLE);
    assert_false(dlock_is_acquired(lock));
    results_end();
}

static void reason_is_loss(struct call *call)
{
    assert_int_equal(dlock_why(&call->lock)->code, DLOCK_LOST);
}

TEST(a_failed_delayed_release_keeps_on_lost)
{
    for (int is_silent = 0; is_silent < 2; is_silent++) {
        struct call *holder = working_holder(RENEWED);
        holder->on_lost = reason_is_loss;
        if (is_silent) {
            server_stops(&the_world);
        } else {
            extend_reply_is_lost();
        }
        assert_no(dlock_release_after(&holder->lock, DELAY), &holder->lock, DLOCK_UNREACHABLE);

        run(0);
        assert_int_equal(holder->lost, 1);
        assert_no(dlock_release(&holder->lock), &holder->lock, DLOCK_LOST);
        results_end();
    }
}

TEST(a_delayed_release_on_a_quorum_may_outlast_its_delay)
{
    for (int mute = 1; mute <= 3; mute++) {
        dlock_lock *lock = &quorum_holder("...", ONCE)->lock;
        world_fault(&the_world, FAULT_MUTE, EXTEND)->times = mute;
        assert_int_equal(dlock_release_after(lock, DELAY), mute == 1);
        assert_int_equal(dlock_why(lock)->code, mute == 1 ? DLOCK_OK : DLOCK_UNREACHABLE);
        run(BOUND);
        quorum_end();
    }
}

TEST(a_delay_that_ends_before_a_server_has_confirmed_its_grant_is_no_loss)
{
    quorum_begin("...", 2);
    world_fault(&the_world, FAULT_MUTE, ASK);
    dlock_lock *lock = &holder_in(0, ONCE)->lock;
    strike("..d");
    assert_stored("00.");

    assert_no(dlock_release_after(lock, 1), lock, DLOCK_UNREACHABLE);
    run(BOUND);
    quorum_end();
}

TEST(a_repeated_release_on_a_quorum_finds_an_earlier_rival)
{
    dlock_lock *lock = &quorum_holder("...", ONCE)->lock;
    dismiss_judge();
    strike("ddd");
    holder_in(1, ONCE);
    run(WORK);

    world_fault(&the_world, FAULT_CLOSE_BEFORE, RELEASE)->times = 3;
    assert_no(dlock_release(lock), lock, DLOCK_LOST);
    quorum_end();
}

/* A release that finds only its ticket may still serve the queue. */
TEST(only_one_flag_of_a_release_says_that_the_lock_was_held)
{
    static const int others[] = {DLOCKI_LUA_TICKET_REMOVED,
                                 DLOCKI_LUA_TICKET_REMOVED | DLOCKI_LUA_HANDED_OVER,
                                 DLOCKI_LUA_TICKET_REMOVED | DLOCKI_LUA_NOT_NOTIFIED};
    for (size_t i = 0; i < 2 * COUNT(others); i++) {
        bool was_held = i % 2 == 1;
        char reply[16];
        (void)snprintf(reply, sizeof reply, ":%d\r\n",
                       others[i / 2] | (was_held ? DLOCKI_LUA_WAS_HELD : 0));
        struct call *holder = working_holder(ONCE);
        world_answer(&the_world, RELEASE, reply);
        assert_int_equal(dlock_release(&holder->lock), was_held);
        assert_int_equal(dlock_why(&holder->lock)->code, was_held ? DLOCK_OK : DLOCK_LOST);
        results_end();
    }
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
