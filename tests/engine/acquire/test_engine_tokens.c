/* A cancellation token ends the acquires that share it, now and later, and nothing else. */
#include "tests/engine/scene.h"

static dlock_token token;
static const dlock_options waits = {.expiry_ms = LEASE, .wait_ms = AGES, .cancel_token = &token};

static int token_reset(void **state)
{
    (void)state;
    token = (dlock_token)DLOCK_INIT;
    return 0;
}

#define NEW_TOKEN token_reset

static void cancel(void)
{
    the_world.woken = true;
    dlock_token_cancel(&token);
}

TEST(a_cancel_ends_all_waits_with_the_token_and_no_other, NEW_TOKEN)
{
    struct call *first = scene_waiter(&waits);
    struct call *second = start(&waits);
    struct call *other = start(&(dlock_options){.wait_ms = AGES});
    assert_false(dlock_token_is_cancelled(&token));
    cancel();
    run(SETTLE);
    assert_true(dlock_token_is_cancelled(&token));
    assert_no(first->answer, &first->lock, DLOCK_CANCELLED);
    assert_no(second->answer, &second->lock, DLOCK_CANCELLED);
    assert_int_equal(other->told, 0);
    assert_int_equal(world_ticket_count(&the_world), 1);
    scene_end();
}

TEST(a_cancelled_token_sends_nothing, NEW_TOKEN)
{
    struct call *call = crowd_call(crowd_begin(1, LATENCY), 0);
    cancel();
    assert_no(dlock_acquire(call->factory, &call->lock, "k", &waits), &call->lock, DLOCK_CANCELLED);
    run(SETTLE);
    assert_int_equal(seen_count(ASK), 0);
    scene_end();
}

TEST(a_cancel_wins_over_a_grant_that_is_not_yet_read, NEW_TOKEN)
{
    struct call *call;
    crowd_begin(1, LATENCY);
    call = crowd_acquire(&the_crowd, 0, "k", &waits);
    (void)seen_next(ASK);
    world_sleep(&the_world, SETTLE);
    cancel();
    run(SETTLE);
    assert_no(call->answer, &call->lock, DLOCK_CANCELLED);
    scene_end();
}

TEST(a_held_lock_no_longer_looks_at_its_token, NEW_TOKEN)
{
    struct call *call = scene_holder(&waits);
    cancel();
    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    assert_yes(dlock_release(&call->lock), &call->lock);
    scene_end();
}

TEST(an_outage_does_not_turn_a_cancel_into_a_degraded_lock, NEW_TOKEN)
{
    const dlock_options open = {.fail_open = true, .cancel_token = &token};
    for (int stops = 0; stops <= 1; stops++) {
        struct call *call = crowd_call(crowd_begin(1, LATENCY), 0);
        dlock_lock *lock = &call->lock;
        token_reset(NULL);
        reply_late(ASK, AGES);
        assert_true(dlock_acquire(call->factory, lock, "k", &open) && dlock_is_degraded(lock));
        assert_true(dlock_release(lock));
        stops ? dlock_stop(call->factory) : cancel();
        assert_no(dlock_acquire(call->factory, lock, "k", &open), lock, DLOCK_CANCELLED);
        scene_end();
    }
}

TEST(a_token_may_outlive_its_factory_or_be_garbage, NEW_TOKEN)
{
    const dlocki_life *life = scene_holder(&waits)->factory->life;
    scene_end();
    assert_false(life->is_open);   /* or the cancel would read the freed factory */
    errno = ENOTTY;
    dlock_token_cancel(&token);
    memset(&token, 0x5a, sizeof token);
    dlock_token_cancel(&token);
    dlock_token_cancel(NULL);
    assert_int_equal(errno, ENOTTY);
    assert_true(dlock_token_is_cancelled(&token));
    assert_false(dlock_token_is_cancelled(NULL));
}

/* The bystander's handle says "cancelled" without dlock_cancel, so a look at it would end its call.
 * The token is one that does not happen to share a bucket with the first records. */
TEST(a_wake_up_looks_only_at_the_calls_that_were_cancelled, NEW_TOKEN)
{
    static dlock_token tokens[DLOCKI_CHAINS];
    const dlock_options plain = {.wait_ms = AGES};
    dlock_options own = plain;
    struct call *bystander = scene_waiter(&plain);
    struct call *by_handle = start(&plain);
    struct call *by_token;
    for (own.cancel_token = tokens; dlocki_token_bucket(own.cancel_token) < DLOCKI_RECORDS;) {
        own.cancel_token++;
    }
    by_token = start(&own);
    run(SETTLE);
    bystander->lock._claim = DLOCKI_CLAIM_CANCELLED;
    the_world.woken = true;
    dlock_cancel(&by_handle->lock);
    dlock_token_cancel(own.cancel_token);
    run(SETTLE);
    assert_no(by_handle->answer, &by_handle->lock, DLOCK_CANCELLED);
    assert_no(by_token->answer, &by_token->lock, DLOCK_CANCELLED);
    assert_int_equal(bystander->told, 0);
    scene_end();
}

static void ignore(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
}

/* The last waiters share their buckets with the first ones. */
TEST(a_cancel_finds_its_call_among_more_calls_than_buckets, NEW_TOKEN)
{
    static dlock_lock locks[DLOCKI_CHAINS + 8];
    const dlock_options polls = {.wait_ms = AGES, .no_queue = true, .retry_delay_ms = 60000};
    dlock_factory *factory = scene_holder(&waits)->factory;
    size_t count = sizeof locks / sizeof locks[0];
    dlock_stats stats;
    for (size_t i = 0; i < count; i++) {
        assert_true(dlock_acquire_start(factory, &locks[i], "k", &polls, ignore, NULL));
    }
    the_world.woken = true;
    for (size_t i = 1; i < count; i += 2) {
        dlock_cancel(&locks[i]);
    }
    dlock_process(factory);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(dlock_is_pending(&locks[i]), i % 2 == 0);
    }
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.held, 1);
    assert_int_equal(stats.pending, count / 2);
    scene_end();
}

int main(void)
{
    return run_suite();
}
