/* Lost updates in the ledgers, with and without a fence. */
#ifndef STRESS_JUDGE_LEDGERS_H
#define STRESS_JUDGE_LEDGERS_H

#include "tests/stress/judge/common.h"
#include "tests/stress/paper.h"

TEST(test_ledgers_that_agree_are_good)
{
    clear(2, 1);
    for (int i = 0; i < 2; i++) {
        enter(i, 0, 1000 * i, 1000 * i + 10, 1000 * i + EXPIRY, (uint64_t)i + 1);
        write_ledger(i, NOTE_WROTE, 1000 * i + 20, (uint64_t)i);
        write_ledger(i, NOTE_FENCED, 1000 * i + 30, (uint64_t)i);
        leave(i, 0, 1000 * i + 40, 1000 * i + 50, DLOCK_OK);
    }
    paper.ledger[0] = 2;
    paper.fenced_ledger[0] = 2;
    assert_good();
    assert_int_equal(paper.verdict.writes, 2);
    assert_int_equal(paper.verdict.lost_unfenced, 0);
    paper.ledger[0] = 1;   /* the second was overwritten by nobody knows whom */
    judged();
    assert_int_equal(paper.verdict.lost_unfenced, 1);
    paper.ledger[0] = 3;
    assert_bad(FINDING_LEDGER, 1);
    paper.ledger[0] = 2;
    paper.fenced_ledger[0] = 3;
    assert_bad(FINDING_LEDGER, 1);
    paper.fenced_ledger[0] = 1;
    assert_bad(FINDING_LOST_FENCED, 1);
    paper.fenced_ledger[0] = 2;
    paper.notes[1][2].after = 5;
    assert_bad(FINDING_LEDGER, 1);
}

/* The classic: 0 is stopped beyond its lease, 1 and 2 write, 0 writes over them. */
static void stopped_writer(void)
{
    clear(3, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    int64_t late = 2 * EXPIRY;
    for (int i = 1; i < 3; i++) {
        enter(i, 0, late + i * 100, late + i * 100 + 10, late + i * 100 + EXPIRY, (uint64_t)i + 1);
        write_ledger(i, NOTE_WROTE, late + i * 100 + 20, (uint64_t)i - 1);
        write_ledger(i, NOTE_FENCED, late + i * 100 + 30, (uint64_t)i - 1);
        leave(i, 0, late + i * 100 + 40, late + i * 100 + 45, DLOCK_OK);
    }
    write_ledger(0, NOTE_WROTE, late + 500, 0);
    write_ledger(0, NOTE_FENCED, late + 510, 0)->code = 1;
    leave(0, 0, late + 600, late + 610, DLOCK_LOST);
    paper.ledger[0] = 1;
    paper.fenced_ledger[0] = 2;
}

TEST(test_a_stopped_writer_loses_updates_and_a_fence_does_not)
{
    stopped_writer();
    assert_good();
    assert_int_equal(paper.verdict.lost_unfenced, 2);
    assert_int_equal(paper.verdict.writes, 3);
    assert_int_equal(paper.verdict.lost_fenced, 0);
    assert_int_equal(paper.verdict.turned_away, 1);
    paper.notes[0][3].code = 0;   /* a store that takes it */
    paper.fenced_ledger[0] = 1;
    const struct verdict *verdict = judged();
    assert_int_equal(verdict->lost_fenced, 2);
    assert_int_equal(verdict->found[FINDING_LOST_FENCED], 2);
    assert_false(verdict_good(verdict));
}

/* 2 reads what 1 read, although both hold the lock and nobody stayed too long. */
TEST(test_lost_updates_without_an_overstay_are_found)
{
    stopped_writer();
    paper.notes[2][2].before = 0;
    paper.notes[2][2].after = 1;
    assert_bad(FINDING_LOST_UNFENCED, 1);
    paper.notes[0][2].at = 2 * EXPIRY + 130;   /* 0 wrote in between, and had begun long before */
    paper.notes[0][2].until = 2 * EXPIRY + 131;
    assert_good();
    paper.notes[0][2].until = 2 * EXPIRY + 119;   /* no: before either */
    paper.notes[0][2].at = 2 * EXPIRY + 100;
    assert_bad(FINDING_LOST_UNFENCED, 1);
    paper.notes[2][2].until = 4 * EXPIRY;   /* 2 itself was stopped in the middle of its write */
    assert_good();
}

TEST(test_who_is_killed_may_leave_a_write_without_a_note)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    paper.ledger[0] = 1;
    paper.fenced_ledger[0] = 1;
    judged();
    assert_int_equal(paper.verdict.found[FINDING_LEDGER], 2);
    write_note(0, NOTE_DIED, -1, 100)->code = 9;
    assert_good();
    assert_int_equal(paper.verdict.unnoted, 1);
    paper.ledger[0] = 2;
    assert_bad(FINDING_LEDGER, 1);
    clear(3, 1);   /* between two that wrote */
    for (int i = 0; i < 3; i++) {
        enter(i, 0, 1000 * i, 1000 * i + 10, 1000 * i + EXPIRY, (uint64_t)i + 1);
        if (i == 1) {
            write_note(i, NOTE_DIED, -1, 1900)->code = 9;
            continue;
        }
        write_ledger(i, NOTE_WROTE, 1000 * i + 20, (uint64_t)i);
        leave(i, 0, 1000 * i + 40, 1000 * i + 50, DLOCK_OK);
    }
    paper.ledger[0] = 3;
    assert_good();
}

#endif /* STRESS_JUDGE_LEDGERS_H */
