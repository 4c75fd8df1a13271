/* When a planned Sentinel failover must keep every lock, by what the stress test has measured. */
#include "stress/mutex/masters.h"
#include "stress/mutex/plan.h"
#include "tests/stress/paper.h"

#define MS(count) ((count)*INT64_C(1000))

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

static void test_a_failover_that_all_sentinels_learn_in_time_keeps_its_promise(void **state)
{
    (void)state;
    start_sentinels();
    sentinels_note_master(&sentinels, 0, "new", MS(1100));
    sentinels_note_master(&sentinels, 1, "new", MS(1200));
    sentinels_note_master(&sentinels, 2, "new", MS(1999));
    sentinels_note_master(&sentinels, 2, "new", MS(2500));
    assert_int_equal(plan_at(MS(3000)), PLAN_KEPT);
}

static void test_a_failover_is_slow_if_the_leader_does_not_tell_the_others(void **state)
{
    (void)state;
    start_sentinels();
    sentinels_note_master(&sentinels, 0, "new", MS(1100));
    assert_int_equal(plan_at(MS(1900)), PLAN_KEPT);
    sentinels_note_master(&sentinels, 0, NULL, MS(3100));
    assert_int_equal(plan_at(MS(3200)), PLAN_SLOW);
    sentinels_note_master(&sentinels, 1, "new", MS(20000));
    sentinels_note_master(&sentinels, 2, "new", MS(20000));
    assert_int_equal(plan_at(MS(21000)), PLAN_SLOW);
}

static void test_a_sentinel_that_is_down_does_not_make_a_failover_slow(void **state)
{
    (void)state;
    start_sentinels();
    sentinels_note_master(&sentinels, 2, NULL, 2);
    sentinels_note_master(&sentinels, 0, "new", MS(1100));
    sentinels_note_master(&sentinels, 1, "new", MS(1200));
    assert_int_equal(plan_at(MS(3000)), PLAN_KEPT);
}

static void use_key(int key, int64_t asked, int64_t left)
{
    enter(0, key, asked, left - 20, left + EXPIRY, 1);
    leave(0, key, left - 10, left, DLOCK_OK);
}

/* The failover is announced at 1 s, and the promotion is reported at 2 s. */
static uint64_t keys_at_risk(void)
{
    return plan_keys_at_risk(&paper.tapes[0], MS(1000), MS(2000));
}

static void test_a_connected_process_puts_no_key_at_risk(void **state)
{
    (void)state;
    clear(1, KEYS);
    use_key(0, MS(1), MS(2));
    use_key(1, MS(1500), MS(2100));
    write_note(0, NOTE_DIED, -1, MS(2200));
    use_key(2, MS(2300), MS(2400));
    assert_int_equal(keys_at_risk(), 0);
}

static void test_a_connecting_process_risks_only_the_keys_that_it_used_meanwhile(void **state)
{
    (void)state;
    clear(1, KEYS);
    use_key(0, MS(1), MS(2));
    write_note(0, NOTE_DIED, -1, MS(900));
    use_key(0, MS(910), MS(950));
    use_key(1, MS(960), MS(1500));
    use_key(2, MS(1600), MS(2050));
    use_key(3, MS(2060), MS(2070));
    assert_int_equal(keys_at_risk(), 1 << 1 | 1 << 2);
}

static void test_a_process_that_connects_late_can_miss_the_promotion_too(void **state)
{
    (void)state;
    clear(1, KEYS);
    write_note(0, NOTE_DIED, -1, MS(1900));
    use_key(0, MS(1910), MS(2200));
    use_key(1, MS(2210), MS(2220));
    use_key(2, MS(2400), MS(2410));
    assert_int_equal(keys_at_risk(), 1 << 0 | 1 << 1);
}

static void test_a_renewed_lock_must_not_expire_if_its_key_was_not_at_risk(void **state)
{
    (void)state;
    for (uint64_t spared = 0; spared < 2; spared++) {
        clear(1, 2);
        paper.history.expiry_ms = 4000;
        paper.history.ended = MS(9000);
        enter(0, 0, 10, 20, MS(4000), 1);
        paper.notes[0][0].code = MANNER_RENEW;
        write_note(0, NOTE_STALE, 0, MS(4001));
        leave(0, 0, MS(4002), MS(4003), DLOCK_LOST);
        struct fault_note *note = write_fault(FAULT_FAILOVER, -1, MS(1000), MS(3000));
        note->plan = PLAN_UNWARNED;
        note->spared = spared;
        assert_bad(FINDING_EXPIRED, spared);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_failover_that_all_sentinels_learn_in_time_keeps_its_promise),
        cmocka_unit_test(test_a_failover_is_slow_if_the_leader_does_not_tell_the_others),
        cmocka_unit_test(test_a_sentinel_that_is_down_does_not_make_a_failover_slow),
        cmocka_unit_test(test_a_connected_process_puts_no_key_at_risk),
        cmocka_unit_test(test_a_connecting_process_risks_only_the_keys_that_it_used_meanwhile),
        cmocka_unit_test(test_a_process_that_connects_late_can_miss_the_promotion_too),
        cmocka_unit_test(test_a_renewed_lock_must_not_expire_if_its_key_was_not_at_risk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
