/* The rules of the command's private interface. tests/cli has its use with real servers. */
#define DLOCKI_TOOL
#include "tests/engine/sentinel/planned.h"

TEST(a_planned_failover_is_a_pause_and_a_cause)
{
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

TEST(a_takeover_keeps_the_validity_and_sends_nothing)
{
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

static void note_answer(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    *(bool *)user = answer;
}

TEST(a_release_after_need_not_block)
{
    struct crowd *crowd = crowd_begin(2, LATENCY);
    struct call *holder = crowd_take(crowd, 0, "k", &try_once);
    bool answer = false;
    assert_true(dlocki_tool_release_after_start(&holder->lock, 500, note_answer, &answer));
    crowd_run(crowd, SETTLE);
    assert_true(answer);

    dlock_info info;
    assert_true(dlock_inspect(crowd->factories[1], "k", 0, &info, NULL));
    assert_in_range(info.remaining_ms, 1, 500);
    crowd_run(crowd, 500);
    crowd_close(crowd);
}

/* The shorter limit ends before the renewal that is already planned. */
TEST(a_limit_of_the_hold_counts_from_now)
{
    enum { TERM = 3000 };
    for (int64_t limit_ms = 1; limit_ms <= 1 + 2 * TERM; limit_ms += 2 * TERM) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        const dlock_options renewed = {.expiry_ms = TERM, .auto_renew = true};
        struct call *holder = crowd_take(crowd, 0, "k", &renewed);
        crowd_run(crowd, 5 * TERM + TERM / 6);

        dlocki_tool_limit_hold(&holder->lock, limit_ms);
        crowd_run(crowd, limit_ms + TERM / 2);
        assert_true(dlock_is_acquired(&holder->lock));
        crowd_run(crowd, TERM / 2);
        assert_false(dlock_is_acquired(&holder->lock));
        crowd_close(crowd);
    }
}

TEST(descriptors_are_reopened_only_once)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    dlock_factory *factory = dlocki_open_in(crowd->factories[0]->kernel,
                                            crowd->factories[0]->context, "redis://a", NULL, NULL);
    dlocki_tool_close_descriptors(factory);
    assert_int_equal(factory->waker.read_fd, -1);

    assert_int_equal(dlocki_tool_reopen_descriptors(factory), 0);
    const int fd = factory->cancel_fd;
    assert_true(fd >= 0);
    assert_int_equal(dlocki_tool_reopen_descriptors(factory), 0);
    assert_int_equal(factory->cancel_fd, fd);

    dlock_close(factory);
    crowd_close(crowd);
}

TEST(the_fork_mark_is_set_in_the_parent)
{
    const int *mark = dlocki_tool_open_fork_mark();
    assert_true(mark == NULL || *mark != 0);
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

TEST(urls_are_compared_without_their_logins_and_order)
{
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
    return run_suite();
}
