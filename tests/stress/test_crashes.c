/* What the stress test demands of a holder and its rival after a crash, and what it excuses. */
#include "stress/mutex/faults/crash_round.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "tests/harness/test.h"

enum { STARTED_US = 5000000, NEVER_SEEN = -1 };

static int64_t instant(int64_t ms)
{
    return ms == NEVER_SEEN ? 0 : STARTED_US + ms * 1000;
}

/* The times are in milliseconds since the new server's start. */
static enum crash_outcome judged(int64_t back_ms, int64_t lost_ms, int64_t rival_ms)
{
    return crash_judge(&(struct crash_record){.asked_at = STARTED_US - 300000,
                                              .started_at = STARTED_US,
                                              .back_at = instant(back_ms),
                                              .lost_at = instant(lost_ms),
                                              .rival_at = instant(rival_ms)});
}

TEST(a_lock_that_is_stored_again_counts_however_late)
{
    assert_int_equal(judged(20, NEVER_SEEN, NEVER_SEEN), CRASH_PUT_BACK);
    assert_int_equal(judged(2500, NEVER_SEEN, NEVER_SEEN), CRASH_PUT_BACK);
}

TEST(a_rival_within_the_first_second_is_a_violation)
{
    assert_int_equal(judged(NEVER_SEEN, NEVER_SEEN, 980), CRASH_EARLY_RIVAL);
    assert_int_equal(judged(NEVER_SEEN, 320, 30), CRASH_EARLY_RIVAL);
}

TEST(a_loss_within_the_first_second_is_a_violation)
{
    assert_int_equal(judged(NEVER_SEEN, 980, NEVER_SEEN), CRASH_LOST);
    assert_int_equal(judged(NEVER_SEEN, 30, 1020), CRASH_LOST);
}

TEST(a_holder_that_has_missed_the_first_second_is_excused_but_does_not_count)
{
    assert_int_equal(judged(NEVER_SEEN, 1200, 1020), CRASH_LATE);
    assert_int_equal(judged(NEVER_SEEN, NEVER_SEEN, NEVER_SEEN), CRASH_LATE);
}

TEST(a_lock_that_was_put_back_must_last_until_its_lease_can_have_ended)
{
    assert_int_equal(judged(20, NEVER_SEEN, 1020), CRASH_LOST);
    assert_int_equal(judged(20, 1300, NEVER_SEEN), CRASH_LOST);
    assert_int_equal(judged(20, 31000, 31000), CRASH_PUT_BACK);
}

int main(void)
{
    return run_suite();
}
