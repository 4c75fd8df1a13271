/* What witnesses and stores report: clashes, and writes that were guarded or turned away. */
#ifndef STRESS_JUDGE_CHARGES_H
#define STRESS_JUDGE_CHARGES_H

#include "tests/stress/judge/common.h"
#include "tests/stress/paper.h"

TEST(test_clashes_are_judged_by_the_intervals)
{
    for (int kind = NOTE_CLASH; kind <= NOTE_OLD_FENCE; kind++) {
        clear(2, 1);
        enter(0, 0, 10, 20, 10 + EXPIRY, 1);
        struct note *note = write_note(0, kind, 0, 50);
        note->other = 1;
        note->until = 200;
        int found = kind == NOTE_CLASH ? FINDING_CLASH : FINDING_OLD_FENCE;
        assert_bad(found, 1);
        note->at = 10 + EXPIRY - 1;
        assert_bad(found, 1);
        note->at = 10 + EXPIRY;   /* its own validity had ended */
        assert_good();
        assert_int_equal(paper.verdict.found[FINDING_EXPLAINED], 1);
        note->at = 50;
        write_fault(FAULT_FLUSHALL, -1, 51, 60);
        assert_bad(found, 1);
        paper.fault_notes[0].from = 30;
        assert_good();
        assert_int_equal(paper.verdict.found[FINDING_EXCUSED], 1);
    }
}

TEST(test_a_valid_write_is_not_turned_away)
{
    clear(1, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    struct note *note = write_ledger(0, NOTE_FENCED, 50, 0);
    note->code = 1;
    assert_bad(FINDING_TURNED_AWAY, 1);
    assert_int_equal(paper.verdict.turned_away, 1);
    note->until = 10 + EXPIRY;   /* it was stopped in the middle */
    assert_good();
    note->until = 60;
    write_fault(FAULT_LOSE_SERVER, -1, 30, 40);
    assert_good();
    assert_int_equal(paper.verdict.turned_away, 1);
}

/* A holder has read 5, and writes through DLOCK_IF_HELD at `at`. */
static void write_guarded(int64_t at, enum guarded result, uint64_t overwritten)
{
    clear(1, 1);
    paper.history.one_server = true;
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    struct note *note = write_note(0, NOTE_GUARDED, 0, at);
    note->until = at + 5;
    note->code = (int)result;
    note->before = 5;
    note->after = overwritten;
    leave(0, 0, 3 * EXPIRY, 3 * EXPIRY + 5, DLOCK_LOST);
}

TEST(test_a_guarded_write_overwrites_only_what_it_has_read)
{
    write_guarded(100, GUARDED_WRITTEN, 5);
    assert_good();
    assert_int_equal(paper.verdict.guarded.writes, 1);
    write_guarded(2 * EXPIRY, GUARDED_WRITTEN, 8);   /* an expired lease is no excuse */
    write_fault(FAULT_FAILOVER, -1, 50, 60)->plan = PLAN_KEPT;
    assert_bad(FINDING_LOST_GUARDED, 1);
    assert_int_equal(paper.verdict.guarded.lost, 3);
    write_fault(FAULT_KILL_MASTER, -1, 50, 60);
    assert_good();
    assert_int_equal(paper.verdict.found[FINDING_EXCUSED], 1);
    write_guarded(100, GUARDED_FAILED, 0);
    assert_good();
    assert_int_equal(paper.verdict.guarded.failed, 1);
}

TEST(test_only_a_late_guarded_write_is_rejected)
{
    write_guarded(2 * EXPIRY, GUARDED_REJECTED, 0);
    assert_good();
    assert_int_equal(paper.verdict.guarded.late, 1);
    write_guarded(100, GUARDED_REJECTED, 0);
    assert_bad(FINDING_REJECTED, 1);
    write_fault(FAULT_FLUSHALL, -1, 50, 60);
    assert_good();
    write_guarded(100, GUARDED_REJECTED, 0);
    paper.history.one_server = false;   /* it may have gone to a former master */
    assert_good();
    assert_int_equal(paper.verdict.guarded.late, 0);
}

#endif /* STRESS_JUDGE_CHARGES_H */
