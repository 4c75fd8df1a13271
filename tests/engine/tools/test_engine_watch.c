/* dlock_watch: what counts as a change, how soon it is reported, and how the call ends. */
#include "tests/engine/scene.h"

enum { INSPECT = DLOCKI_COMMAND_INSPECT, SECOND = 1000 };

static const dlock_options lease = {.expiry_ms = LEASE};
static dlock_info info;

static struct call *watch(const dlock_options *options)
{
    struct call *call = crowd_call(&the_crowd, 0);
    assert_true(
        dlock_watch_start(call->factory, &call->lock, "k", &info, options, crowd_done, call));
    run(SETTLE);
    return call;
}

static int begin(void **state)
{
    (void)state;
    memset(&info, 0, sizeof info);
    crowd_begin(1, LATENCY);
    return 0;
}

TEST(a_new_holder_and_an_expiry_are_reported_within_a_second, begin)
{
    struct call *call = watch(NULL);
    run(10 * SECOND);
    assert_int_equal(call->told, 0);
    assert_in_range(seen_count(INSPECT), 20, 30);
    struct call *holder = start(&(dlock_options){.expiry_ms = LEASE, .label = "leader"});
    run(SECOND / 2);
    assert_yes(call->answer, &call->lock);
    assert_string_equal(info.label, "leader");
    assert_int_equal(info.fence, dlock_fence(&holder->lock));
    call = watch(NULL);
    assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);   /* that is no change */
    run(LEASE - SETTLE);
    assert_int_equal(call->told, 0);
    run(SECOND);
    assert_true(call->answer && !info.held);
    scene_end();
}

TEST(the_same_factory_with_a_new_fence_is_a_change, begin)
{
    struct call *holder = start(&lease);
    assert_true(watch(NULL)->answer);
    struct call *call = watch(NULL);
    assert_yes(dlock_release(&holder->lock), &holder->lock);
    holder = start(&lease);
    run(SECOND);
    assert_true(call->answer && info.fence == dlock_fence(&holder->lock));
    assert_yes(dlock_release(&holder->lock), &holder->lock);
    scene_end();
}

TEST(a_watch_outlasts_an_outage_but_not_a_refusal, begin)
{
    struct call *call = watch(NULL);
    world_fault(&the_world, FAULT_CLOSE_AFTER, INSPECT)->times = 6;
    run(5 * SECOND);
    world_answer(&the_world, INSPECT, SAYS_LATER);
    run(SECOND);
    assert_int_equal(call->told, 0);
    ghost_hold(&the_world, "k", AGES);
    run(SECOND);
    assert_true(call->answer && info.held);
    call = watch(NULL);
    world_answer(&the_world, INSPECT, "-NOPERM no\r\n");
    run(SECOND);
    assert_no(call->answer, &call->lock, DLOCK_REFUSED);
    scene_end();
}

TEST(a_watch_ends_with_its_time_or_by_any_cancel, begin)
{
    dlock_token token = DLOCK_INIT;
    struct call *calls[] = {watch(&(dlock_options){.wait_ms = SECOND}), watch(NULL),
                            watch(&(dlock_options){.cancel_token = &token}), watch(NULL)};
    run(SECOND - 5 * SETTLE);
    assert_int_equal(calls[0]->told, 0);
    run(2 * SETTLE);
    assert_no(calls[0]->answer, &calls[0]->lock, DLOCK_TIMEOUT);
    for (int i = 1; i < 4; i++) {
        assert_int_equal(calls[i]->told, 0);
        the_world.woken = true;
        i == 1   ? dlock_cancel(&calls[i]->lock)
        : i == 2 ? dlock_token_cancel(&token)
                 : dlock_stop(calls[i]->factory);
        run(SETTLE);
        assert_no(calls[i]->answer, &calls[i]->lock, DLOCK_CANCELLED);
    }
    assert_no(dlock_watch(calls[0]->factory, &calls[0]->lock, "k", NULL, NULL), &calls[0]->lock,
              DLOCK_ARGUMENT);
    scene_end();
}

TEST(a_close_ends_a_watch, begin)
{
    struct call *call = watch(NULL);
    scene_end();
    assert_int_equal(call->told, 1);
    assert_no(call->answer, &call->lock, DLOCK_CANCELLED);
}

int main(void)
{
    return run_suite();
}
