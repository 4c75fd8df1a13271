/* When a planned Sentinel failover must keep every lock, by what the stress test has measured. */
#include "stress/mutex/monitor/masters.h"
#include "stress/mutex/monitor/planned_failover.h"
#include "tests/stress/paper.h"

#define MS(count) ((count) * INT64_C(1000))

static struct sentinels sentinels;

/* Three sentinels name the master "old". */
static void start_sentinels(void)
{
    sentinels = (struct sentinels){.mutex = PTHREAD_MUTEX_INITIALIZER};
    for (int i = 0; i < 3; i++) {
        sentinels_note_master(&sentinels, i, "old", 1);
    }
}

/* Of a failover that was announced at 0. */
static enum plan plan_at(int64_t now)
{
    struct news news = sentinels_news(&sentinels);
    return plan_timed(PLAN_KEPT, news_spread_until(&news, now));
}

TEST(test_a_failover_that_all_sentinels_learn_in_time_keeps_its_promise)
{
    start_sentinels();
    sentinels_note_master(&sentinels, 0, "new", MS(1100));
    sentinels_note_master(&sentinels, 1, "new", MS(1200));
    sentinels_note_master(&sentinels, 2, "new", MS(1999));
    sentinels_note_master(&sentinels, 2, "new", MS(2500));
    assert_int_equal(plan_at(MS(3000)), PLAN_KEPT);
}

TEST(test_a_failover_is_slow_if_the_leader_does_not_tell_the_others)
{
    start_sentinels();
    sentinels_note_master(&sentinels, 0, "new", MS(1100));
    assert_int_equal(plan_at(MS(1900)), PLAN_KEPT);
    sentinels_note_master(&sentinels, 0, NULL, MS(3100));
    assert_int_equal(plan_at(MS(3200)), PLAN_SLOW);
    sentinels_note_master(&sentinels, 1, "new", MS(20000));
    sentinels_note_master(&sentinels, 2, "new", MS(20000));
    assert_int_equal(plan_at(MS(21000)), PLAN_SLOW);
}

TEST(test_a_sentinel_that_is_down_does_not_make_a_failover_slow)
{
    start_sentinels();
    sentinels_note_master(&sentinels, 2, NULL, 2);
    sentinels_note_master(&sentinels, 0, "new", MS(1100));
    sentinels_note_master(&sentinels, 1, "new", MS(1200));
    assert_int_equal(plan_at(MS(3000)), PLAN_KEPT);
}

TEST(test_a_far_leader_is_an_excuse_only_if_it_replies_late)
{
    assert_int_equal(plan_reached(PLAN_KEPT, MS(99)), PLAN_KEPT);
    assert_int_equal(plan_reached(PLAN_KEPT, MS(100)), PLAN_UNWARNED);
    assert_int_equal(plan_reached(PLAN_LAGGED, MS(100)), PLAN_LAGGED);
}

int main(void)
{
    return run_suite();
}
