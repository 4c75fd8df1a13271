/* When a hold ends, and which holds overlap. */
#ifndef STRESS_JUDGE_EXCLUSION_H
#define STRESS_JUDGE_EXCLUSION_H

#include "tests/stress/paper.h"

TEST(test_one_after_another_is_good)
{
    clear(2, 1);
    hold(0, 10, 20, 100, 1);
    hold(1, 15, 105, 200, 2);
    hold(0, 150, 210, 300, 3);
    assert_good();
    assert_int_equal(paper.verdict.acquisitions, 3);
    assert_int_equal(paper.verdict.least, 1);
    assert_int_equal(paper.verdict.most, 2);
    assert_int_equal(paper.verdict.released[DLOCK_OK], 3);
}

TEST(test_one_process_alone_is_good)
{
    clear(1, 1);
    hold(0, 10, 20, 30, 1);
    hold(0, 40, 50, 60, 2);
    assert_good();
}

TEST(test_nothing_acquired_proves_nothing)
{
    clear(0, 0);
    assert_false(verdict_good(judged()));
    clear(2, 1);
    assert_false(verdict_good(judged()));
    write_note(0, NOTE_ASKED, 0, 10);
    write_note(0, NOTE_REFUSED, 0, 20)->code = DLOCK_UNREACHABLE;
    assert_false(verdict_good(judged()));
    assert_int_equal(paper.verdict.refused[DLOCK_UNREACHABLE], 1);
}

TEST(test_two_at_once_overlap)
{
    clear(2, 1);
    hold(0, 10, 20, 100, 1);
    hold(1, 15, 99, 200, 2);
    assert_bad(FINDING_OVERLAP, 1);
    const struct finding *finding = &paper.verdict.examples[FINDING_OVERLAP][0];
    assert_int_equal(finding->process, 0);
    assert_int_equal(finding->other, 1);
    assert_int_equal(finding->from, 99);
    assert_int_equal(finding->to, 100);
}

TEST(test_the_longest_hold_counts_not_the_last)
{
    clear(3, 1);
    hold(0, 10, 20, 500, 1);
    hold(1, 15, 100, 120, 2);
    hold(2, 15, 300, 600, 3);
    assert_bad(FINDING_OVERLAP, 2);
}

TEST(test_keys_have_nothing_to_do_with_each_other)
{
    clear(2, 2);
    hold(0, 10, 20, 100, 9);
    enter(1, 1, 30, 40, 30 + EXPIRY, 3);
    leave(1, 1, 90, 95, DLOCK_OK);
    assert_good();
}

TEST(test_given_back_and_granted_in_one_microsecond_is_good)
{
    clear(2, 1);
    hold(0, 10, 20, 100, 1);
    hold(1, 15, 100, 200, 2);
    assert_good();
}

TEST(test_validity_ends_a_hold)
{
    for (int early = 0; early < 2; early++) {
        clear(2, 1);
        enter(0, 0, 10, 20, 10 + EXPIRY, 1);
        leave(0, 0, 3 * EXPIRY, 3 * EXPIRY + 5, DLOCK_LOST);
        hold(1, 10 + EXPIRY - early - 20, 10 + EXPIRY - early, 2 * EXPIRY - 100, 2);
        assert_bad(FINDING_OVERLAP, (uint64_t)early);
        assert_int_equal(paper.verdict.found[FINDING_OVERSTAY], 1);
    }
}

TEST(test_renewal_lengthens_a_hold)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    write_note(0, NOTE_RENEWED, 0, EXPIRY)->until = 2 * EXPIRY;
    leave(0, 0, 3 * EXPIRY, 3 * EXPIRY + 5, DLOCK_LOST);
    hold(1, EXPIRY, 2 * EXPIRY - 1, 3 * EXPIRY, 2);
    assert_bad(FINDING_OVERLAP, 1);
}

TEST(test_release_that_says_ours_proves_the_lease)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 3 * EXPIRY, 3 * EXPIRY + 5, DLOCK_OK);
    hold(1, EXPIRY, 2 * EXPIRY, 2 * EXPIRY + 50, 2);
    assert_bad(FINDING_OVERLAP, 1);
}

TEST(test_work_that_stopped_ends_a_hold)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    write_note(0, NOTE_STALE, 0, 100)->code = DLOCK_LOST;
    leave(0, 0, 200, 205, DLOCK_UNREACHABLE);
    hold(1, 50, 100, 150, 2);
    assert_good();
}

TEST(test_death_ends_a_hold)
{
    for (int early = 0; early < 2; early++) {
        clear(2, 1);
        enter(0, 0, 10, 20, 10 + EXPIRY, 1);
        write_note(0, NOTE_DIED, -1, 100)->code = 9;
        hold(0, 500, 600, 700, 3);
        hold(1, 50, 100 - early, 150, 2);
        assert_bad(FINDING_OVERLAP, (uint64_t)early);
        assert_int_equal(paper.verdict.killed, 1);
    }
}

TEST(test_who_asks_again_holds_no_more)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    hold(0, 500, 600, 700, 3);
    hold(1, 490, 500, 590, 2);
    assert_good();
}

TEST(test_killed_while_waiting_leaves_nothing)
{
    clear(2, 1);
    write_note(0, NOTE_ASKED, 0, 10);
    write_note(0, NOTE_WAITING, 0, 20);
    write_note(0, NOTE_DIED, -1, 120)->code = 9;
    hold(1, 5, 8, 150, 2);
    assert_good();
    assert_int_equal(paper.verdict.killed, 0);
}

/* It held the lock at 600, and was stopped for so long that its validity had ended when it said so.
 * That is no crime, unless another held it then. If it does not know until when it held the lock,
 * it had it at some time between 500 and 5000. */
TEST(test_a_grant_noted_too_late_still_had_its_instant)
{
    for (int bad = 0; bad < 2; bad++) {
        clear(2, 1);
        hold(0, 400, 450, bad ? 601 : 599, 1);
        enter(1, 0, 500, 5000 + EXPIRY, 600, 2);
        leave(1, 0, 6000 + EXPIRY, 6005 + EXPIRY, DLOCK_LOST);
        assert_bad(FINDING_INSIDE, (uint64_t)bad);
    }
    for (int bad = 0; bad < 2; bad++) {
        clear(2, 1);
        hold(0, 400, 450, 5000 + bad, 1);
        enter(1, 0, 500, 5000, 0, 2);
        leave(1, 0, 6000, 6005, DLOCK_LOST);
        assert_bad(FINDING_INSIDE, (uint64_t)bad);
    }
}

TEST(test_lost_within_the_validity_is_found)
{
    clear(1, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 100, EXPIRY, DLOCK_LOST);
    assert_bad(FINDING_GONE, 1);
    paper.notes[0][3].at = 10 + EXPIRY;
    assert_good();
}

#endif /* STRESS_JUDGE_EXCLUSION_H */
