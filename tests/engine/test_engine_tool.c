/* The rules of the command's private interface. tests/cli has its use with real servers. */
#define DLOCKI_TOOL
#include "tests/engine/planned.h"

static void a_planned_failover_is_a_pause_and_a_cause(void **state)
{
    (void)state;
    struct crowd *crowd = begin_in_use();
    dlock_factory *factory = crowd->factories[0];
    assert_false(dlocki_tool_is_paused(factory));
    assert_false(dlocki_tool_is_failing_over(factory, DLOCK_CAUSE_NONE));
    assert_true(dlocki_tool_is_failing_over(factory, DLOCK_CAUSE_FAILOVER));

    warn_with(PLANNED);
    crowd_run(crowd, SETTLE);
    assert_true(dlocki_tool_is_paused(factory));

    dlock_lock lock = DLOCK_INIT;
    assert_false(dlock_acquire(factory, &lock, "k", &(dlock_options){.wait_ms = 100}));
    assert_int_equal(dlock_cause(&lock), DLOCK_CAUSE_FAILOVER);
    crowd_close(crowd);
}

static void a_takeover_keeps_the_validity_and_sends_nothing(void **state)
{
    (void)state;
    struct crowd *crowd = crowd_begin(2, LATENCY);
    struct call *holder = crowd_take(crowd, 0, "k", &try_once);
    dlocki_tool_tenure tenure;
    dlocki_tool_read_tenure(&holder->lock, &tenure);
    dlock_forget(&holder->lock);
    crowd_run(crowd, SETTLE);

    dlock_lock lock = DLOCK_INIT;
    const int commands = crowd->world->log_count;
    assert_true(dlocki_tool_take_over(crowd->factories[1], &lock, "k", &try_once, &tenure, 0, 500));
    crowd_run(crowd, SETTLE);
    assert_int_equal(dlock_remaining_ms(&lock), 500 - SETTLE);
    assert_int_equal(crowd->world->log_count, commands);

    assert_yes(dlock_release(&lock), &lock);
    crowd_close(crowd);
}

static bool have_same_servers(const char *one, const char *other)
{
    dlocki_tool_url *first = dlocki_tool_parse_url(one, false);
    dlocki_tool_url *second = dlocki_tool_parse_url(other, false);
    assert_true(first != NULL && second != NULL);

    const bool answer = dlocki_tool_has_same_servers(first, second);
    dlocki_tool_free_url(first);
    dlocki_tool_free_url(second);
    return answer;
}

static void urls_are_compared_without_their_logins_and_order(void **state)
{
    (void)state;
    assert_true(have_same_servers("redis://:old@a", "redis://:new@a"));
    assert_true(
        have_same_servers("redis://a redis://b redis://c", "redis://c redis://a redis://b"));
    assert_false(have_same_servers("redis://a", "redis://b"));
    assert_false(have_same_servers("redis://a", "redis://a redis://b redis://c"));
    assert_false(have_same_servers("redis+sentinel://a/one", "redis+sentinel://a/other"));
    assert_null(dlocki_tool_parse_url("http://a", false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_planned_failover_is_a_pause_and_a_cause),
        cmocka_unit_test(a_takeover_keeps_the_validity_and_sends_nothing),
        cmocka_unit_test(urls_are_compared_without_their_logins_and_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
