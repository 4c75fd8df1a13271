/* The order of the queue, long waits, and the gaps between holders. */
#ifndef STRESS_JUDGE_ORDER_H
#define STRESS_JUDGE_ORDER_H

#include "tests/stress/judge/common.h"
#include "tests/stress/paper.h"

static struct note *wait_in_line(int process, int manner, int64_t asked, int64_t waiting)
{
    struct note *note = write_note(process, NOTE_ASKED, 0, asked);
    note->code = manner;
    write_note(process, NOTE_WAITING, 0, waiting)->code = 1;
    return note;
}

/* 1 has its place at 30, 2 asks at `asked` and is served first. */
static struct note *overtake(int64_t asked)
{
    clear(3, 1);
    hold(0, 10, 20, 100, 1);
    struct note *first = wait_in_line(1, MANNER_QUEUE, 25, 30);
    wait_in_line(2, MANNER_QUEUE, asked, asked + 5);
    serve(2, 110, 120, 2);
    serve(1, 130, 140, 3);
    return first;
}

TEST(test_who_was_first_in_line_is_served_first)
{
    overtake(31);
    assert_bad(FINDING_OVERTAKEN, 1);
    assert_int_equal(paper.verdict.examples[FINDING_OVERTAKEN][0].process, 1);
    assert_int_equal(paper.verdict.examples[FINDING_OVERTAKEN][0].other, 2);
    overtake(30);   /* asked before 1 had its place */
    assert_good();
    clear(4, 1);   /* and then one that was before either */
    hold(0, 10, 20, 100, 1);
    wait_in_line(1, MANNER_QUEUE, 25, 30);
    wait_in_line(2, MANNER_QUEUE, 31, 36);
    wait_in_line(3, MANNER_QUEUE, 22, 24);
    serve(2, 110, 120, 2);
    serve(3, 121, 122, 3);
    serve(1, 130, 140, 4);
    assert_bad(FINDING_OVERTAKEN, 2);
    overtake(31);
    paper.notes[1][1].code = 0;   /* waits, and not in line */
    assert_good();
    clear(3, 1);   /* its place was firm for a while only; and once more, but too late */
    hold(0, 10, 20, 100, 1);
    wait_in_line(1, MANNER_QUEUE, 25, 30);
    write_note(1, NOTE_WAITING, 0, 40);
    write_note(1, NOTE_WAITING, 0, 50)->code = 1;
    wait_in_line(2, MANNER_QUEUE, 45, 48);
    serve(2, 110, 120, 2);
    serve(1, 130, 140, 3);
    assert_good();
    paper.notes[2][0].at = 51;
    assert_bad(FINDING_OVERTAKEN, 1);
    overtake(31)->code = MANNER_POLL;   /* no place in line */
    assert_good();
    overtake(31);
    paper.notes[2][0].code = MANNER_POLL;
    assert_good();
}

TEST(test_who_was_disturbed_may_be_overtaken)
{
    static const int struck[] = {1, -1, 2};
    for (int i = 0; i < 3; i++) {
        overtake(31);
        write_fault(FAULT_STOP_WAITER, struck[i], 50, 60);
        assert_bad(FINDING_OVERTAKEN, struck[i] == 2);
        overtake(31);   /* it is over, but not for long */
        write_fault(FAULT_PROXY_CUT, struck[i], -judge_settle_us(&paper.history), 29);
        assert_bad(FINDING_OVERTAKEN, struck[i] == 2);
        overtake(31);   /* long over */
        write_fault(FAULT_PROXY_CUT, struck[i], -3 * judge_settle_us(&paper.history),
                    29 - judge_settle_us(&paper.history));
        assert_bad(FINDING_OVERTAKEN, 1);
        for (int apart = 0; apart < 2; apart++) {   /* to the microsecond */
            overtake(31);
            write_fault(FAULT_PROXY_CUT, struck[i], -3 * judge_settle_us(&paper.history),
                        30 - apart - judge_settle_us(&paper.history));
            assert_bad(FINDING_OVERTAKEN, struck[i] == 2 || apart);
            overtake(31);
            write_fault(FAULT_PROXY_CUT, struck[i], 130 + apart, 150);
            assert_bad(FINDING_OVERTAKEN, struck[i] == 2 || apart);
        }
        overtake(31);   /* a short one while a long one is on */
        write_fault(FAULT_PROXY_DELAY, struck[i], -9 * judge_settle_us(&paper.history), 40);
        write_fault(FAULT_PROXY_CUT, struck[i], -8 * judge_settle_us(&paper.history),
                    -7 * judge_settle_us(&paper.history));
        assert_bad(FINDING_OVERTAKEN, struck[i] == 2);
        overtake(31);   /* one that begins while another is on, and outlasts it */
        write_fault(FAULT_PROXY_CUT, struck[i], -8 * judge_settle_us(&paper.history), 40);
        write_fault(FAULT_PROXY_DELAY, struck[i], -9 * judge_settle_us(&paper.history),
                    -7 * judge_settle_us(&paper.history));
        assert_bad(FINDING_OVERTAKEN, struck[i] == 2);
        overtake(31);   /* afterwards */
        write_fault(FAULT_PROXY_CUT, struck[i], 131, 150);
        assert_bad(FINDING_OVERTAKEN, 1);
    }
}

/* Its turn came, and nobody took the key for half a lease. */
TEST(test_who_slept_through_its_turn_may_be_overtaken)
{
    for (int slept = 0; slept < 2; slept++) {
        clear(3, 1);
        hold(0, 10, 20, 100, 1);
        wait_in_line(1, MANNER_QUEUE, 25, 30);
        wait_in_line(2, MANNER_RENEW, 31, 36);
        serve(2, 100 + EXPIRY / 2 - !slept, 20000, 2);
        serve(1, 20010, 20020, 3);
        assert_bad(FINDING_OVERTAKEN, !slept);
    }
    clear(3, 1);   /* the key was not free: nobody knew whether it was given back */
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 100, 105, DLOCK_UNREACHABLE);
    wait_in_line(1, MANNER_QUEUE, 25, 30);
    wait_in_line(2, MANNER_QUEUE, 31, 36);
    serve(2, 15 + EXPIRY, 20 + EXPIRY, 2);
    serve(1, 25 + EXPIRY, 30 + EXPIRY, 3);
    assert_bad(FINDING_OVERTAKEN, 1);
}

TEST(test_a_paused_machine_starves_no_waiter)
{
    const int64_t minute = 60000000;
    clear(2, 1);
    paper.history.ended = 2 * minute;
    hold(0, 10, 20, 30, 1);
    wait_in_line(1, MANNER_QUEUE, 100, 110);
    serve(1, minute, minute + 10, 2);

    write_pause(200, minute / 2);
    assert_bad(FINDING_STARVED, 1);
    write_pause(minute / 2, minute);
    assert_good();
}

TEST(test_waits_that_nothing_explains_are_found)
{
    clear(2, 1);
    int64_t most = 2 * 2 * EXPIRY + judge_settle_us(&paper.history) + 7000000;
    paper.history.ended = 10 * most;
    hold(0, 10, 20, 30, 1);
    wait_in_line(1, MANNER_QUEUE, 100, 110);
    serve(1, 100 + most, 100 + most + 10, 2);
    assert_good();
    assert_int_equal(paper.verdict.longest_wait, most);
    paper.notes[1][2].at += 1;
    assert_bad(FINDING_STARVED, 1);
    write_fault(FAULT_SCRIPT_FLUSH, -1, 50 + most / 2, 51 + most / 2);
    assert_good();
    assert_int_equal(paper.verdict.longest_wait, most / 2 - 50);
    assert_int_equal(paper.verdict.quiet,
                     paper.history.ended - 1 - judge_settle_us(&paper.history));
    /* It lasts to the end. */
    paper.fault_notes[0] =
        (struct fault_note){.from = 60, .fault = FAULT_STOP_SERVER, .process = -1};
    assert_good();
    assert_int_equal(paper.verdict.quiet, 60);
    paper.fault_notes[0].to = 10 * most - 1;
    judged();
    assert_int_equal(paper.verdict.quiet, 60);
    clear(2, 1);   /* a hold of several leases, renewed, is waited for that much longer */
    paper.history.ended = 10 * most;
    hold(0, 10, 20, 20 + 5 * EXPIRY, 1);
    wait_in_line(1, MANNER_QUEUE, 30, 40);
    serve(1, 30 + most + 2 * 4 * EXPIRY, 50 + most + 2 * 4 * EXPIRY, 2);
    assert_good();
    paper.notes[1][2].at += 1;
    assert_bad(FINDING_STARVED, 1);
    clear(2, 1);   /* never served at all */
    paper.history.ended = 10 * most;
    hold(0, 10, 20, 30, 1);
    wait_in_line(1, MANNER_QUEUE, 100, 110);
    assert_bad(FINDING_STARVED, 1);
    paper.notes[1][0].code = MANNER_POLL;
    assert_good();
}

TEST(test_gaps_are_those_to_a_waiter)
{
    clear(2, 1);
    for (int i = 0; i < 100; i++) {
        int64_t at = 1000 * i;
        hold(0, at, at + 10, at + 100, (uint64_t)(2 * i + 1));
        wait_in_line(1, MANNER_QUEUE, at + 20, at + 30);
        serve(1, at + 101 + i, at + 300, (uint64_t)(2 * i + 2));
    }
    assert_good();
    assert_int_equal(paper.verdict.gaps.count, 100);   /* 0 asks when all is over */
    assert_int_equal(paper.verdict.gaps.median, 50);
    assert_int_equal(paper.verdict.gaps.most_of, 99);
    assert_int_equal(paper.verdict.gaps.most, 100);
    assert_int_equal(paper.verdict.waits.count, 200);
    hold(0, 200000, 200010, 200100, 500);
    wait_in_line(1, MANNER_QUEUE, 200020, 200101);   /* came too late for that */
    serve(1, 200200, 200300, 501);
    enter(0, 0, 300000, 300010, 300000 + EXPIRY, 502);
    wait_in_line(1, MANNER_QUEUE, 300020, 300030);
    leave(0, 0, 300100, 300105, DLOCK_UNREACHABLE);   /* handed nothing over, as far as is known */
    serve(1, 300010 + EXPIRY, 300020 + EXPIRY, 503);
    assert_good();
    assert_int_equal(paper.verdict.gaps.count, 100);
}

#endif /* STRESS_JUDGE_ORDER_H */
