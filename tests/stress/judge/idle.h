/* How long a key may be free while a process wants it. */
#ifndef STRESS_JUDGE_IDLE_H
#define STRESS_JUDGE_IDLE_H

#include "tests/stress/judge/common.h"
#include "tests/stress/paper.h"

enum { SECOND = 1000000 };

/* Process 0 holds it for a second, and process 1 wants it: from `wanted` on, until it has it. */
static void write_idle(int64_t wanted, int code, int64_t had)
{
    clear(4, 1);
    paper.history.expiry_ms = 5000;
    paper.history.ended = 60 * SECOND;
    enter(0, 0, 0, 3, SECOND, 1);
    leave(0, 0, SECOND, SECOND + 5, code);
    write_note(1, NOTE_ASKED, 0, wanted);
    if (had > 0) {
        serve(1, had, had + SECOND, 2);
    }
}

/* The longest, and by how much the worst of them is too long; 0: none is. */
static void assert_idle(int64_t from, int64_t to, int64_t allowed, int64_t too_long)
{
    struct idleness idleness;
    assert_true(judge_idle(&paper.history, 0, &idleness));
    assert_int_equal(idleness.longest.from, from);
    assert_int_equal(idleness.longest.to, to);
    assert_int_equal(idleness.longest.allowed, allowed);
    assert_int_equal(idleness.too_long, too_long > 0);
    const struct idle *worst = &idleness.worst;
    assert_int_equal(worst->to - worst->from - worst->allowed, too_long);
    assert_true(judge_idle(&paper.history, too_long, &idleness));
    assert_int_equal(idleness.too_long, 0);
}

TEST(test_a_lock_given_back_is_had_at_once)
{
    write_idle(10, DLOCK_OK, 4 * SECOND);
    assert_idle(SECOND, 4 * SECOND, 3 * SECOND, 0);
    write_idle(10, DLOCK_OK, 4 * SECOND + 7);
    assert_idle(SECOND, 4 * SECOND + 7, 3 * SECOND, 7);
    write_idle(20 * SECOND, DLOCK_OK, 22 * SECOND);   /* nobody wanted it before */
    assert_idle(20 * SECOND, 22 * SECOND, 3 * SECOND, 0);
    write_idle(10 * SECOND, DLOCK_OK, 0);             /* and nobody ever had it after */
    assert_idle(10 * SECOND, 60 * SECOND, 3 * SECOND, 47 * SECOND);
}

TEST(test_a_lock_not_given_back_is_had_after_its_lease)
{
    write_idle(10, DLOCK_UNREACHABLE, 9 * SECOND);
    assert_idle(SECOND, 9 * SECOND, 8 * SECOND, 0);
    write_idle(10, DLOCK_LOST, 10 * SECOND);
    assert_idle(SECOND, 10 * SECOND, 8 * SECOND, SECOND);
}

TEST(test_who_asks_again_has_wanted_it_all_the_time)
{
    write_idle(10, DLOCK_OK, 0);
    for (int i = 1; i < 5; i++) {
        write_note(1, NOTE_REFUSED, 0, i * SECOND)->code = DLOCK_TIMEOUT;
        write_note(1, NOTE_ASKED, 0, i * SECOND + 20000);
    }
    serve(1, 5 * SECOND, 6 * SECOND, 2);
    assert_idle(SECOND, 5 * SECOND, 3 * SECOND, SECOND);
}

TEST(test_who_cannot_ask_does_not_count)
{
    for (int whom = -1; whom < 2; whom++) {
        write_idle(10, DLOCK_OK, 12 * SECOND);
        write_fault(FAULT_NETWORK, whom, 5, 10 * SECOND);
        if (whom == 0) {   /* it is another one who was cut off */
            assert_idle(SECOND, 12 * SECOND, 3 * SECOND, 8 * SECOND);
        } else {
            assert_idle(10 * SECOND, 12 * SECOND, 3 * SECOND, 0);
        }
    }
}

/* Each of them, unless one lined up when it had been cut off already. */
TEST(test_who_vanished_in_line_costs_two_seconds)
{
    write_idle(10, DLOCK_OK, 9 * SECOND);
    write_note(2, NOTE_ASKED, 0, 20);
    write_note(3, NOTE_ASKED, 0, 20);
    write_fault(FAULT_NETWORK, 2, 30, 60 * SECOND);
    write_fault(FAULT_NETWORK, 3, 30, 60 * SECOND);
    assert_idle(SECOND, 9 * SECOND, 7 * SECOND, SECOND);
    paper.fault_notes[1].from = 10;
    assert_idle(SECOND, 9 * SECOND, 5 * SECOND, 3 * SECOND);
}

#endif /* STRESS_JUDGE_IDLE_H */
