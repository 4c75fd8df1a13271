/* The judge of the stress test: histories written by hand, good and bad of every kind; random ones
 * of a lock that works, and of locks that are broken on purpose; and its sweeps against a search
 * through every order.
 *
 * DLOCK_SEED=n begins with another seed. */
#include "tests/stress/paper.h"
#include "tests/support/random.h"

#include <stdlib.h>

static uint64_t seed;

static int64_t below(int64_t most)
{
    return (int64_t)(random_next(&seed) % (uint64_t)most);
}

static int setup(void **state)
{
    const char *one = getenv("DLOCK_SEED");
    (void)state;
    seed = one != NULL && *one != 0 ? strtoull(one, NULL, 10) : 1;
    return 0;
}

static void serve(int process, int64_t entered, int64_t leaving, uint64_t fence)
{
    struct note *note = write_note(process, NOTE_ENTERED, 0, entered);
    note->until = entered + EXPIRY - 10;
    note->fence = fence;
    leave(process, 0, leaving, leaving + 2, DLOCK_OK);
}

static struct note *write_ledger(int process, int kind, int64_t at, uint64_t before)
{
    struct note *note = write_note(process, kind, 0, at);
    note->until = at + 1;
    note->before = before;
    note->after = before + 1;
    return note;
}

/* ----------------------------------------------------------------------------------- exclusion */

static void test_one_after_another_is_good(void **state)
{
    (void)state;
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

static void test_one_process_alone_is_good(void **state)
{
    (void)state;
    clear(1, 1);
    hold(0, 10, 20, 30, 1);
    hold(0, 40, 50, 60, 2);
    assert_good();
}

static void test_nothing_acquired_proves_nothing(void **state)
{
    (void)state;
    clear(0, 0);
    assert_false(verdict_good(judged()));
    clear(2, 1);
    assert_false(verdict_good(judged()));
    write_note(0, NOTE_ASKED, 0, 10);
    write_note(0, NOTE_REFUSED, 0, 20)->code = DLOCK_UNREACHABLE;
    assert_false(verdict_good(judged()));
    assert_int_equal(paper.verdict.refused[DLOCK_UNREACHABLE], 1);
}

static void test_two_at_once_overlap(void **state)
{
    (void)state;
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

static void test_the_longest_hold_counts_not_the_last(void **state)
{
    (void)state;
    clear(3, 1);
    hold(0, 10, 20, 500, 1);
    hold(1, 15, 100, 120, 2);
    hold(2, 15, 300, 600, 3);
    assert_bad(FINDING_OVERLAP, 2);
}

static void test_keys_have_nothing_to_do_with_each_other(void **state)
{
    (void)state;
    clear(2, 2);
    hold(0, 10, 20, 100, 9);
    enter(1, 1, 30, 40, 30 + EXPIRY, 3);
    leave(1, 1, 90, 95, DLOCK_OK);
    assert_good();
}

static void test_given_back_and_granted_in_one_microsecond_is_good(void **state)
{
    (void)state;
    clear(2, 1);
    hold(0, 10, 20, 100, 1);
    hold(1, 15, 100, 200, 2);
    assert_good();
}

static void test_validity_ends_a_hold(void **state)
{
    (void)state;
    for (int early = 0; early < 2; early++) {
        clear(2, 1);
        enter(0, 0, 10, 20, 10 + EXPIRY, 1);
        leave(0, 0, 3 * EXPIRY, 3 * EXPIRY + 5, DLOCK_LOST);
        hold(1, 10 + EXPIRY - early - 20, 10 + EXPIRY - early, 2 * EXPIRY - 100, 2);
        assert_bad(FINDING_OVERLAP, (uint64_t)early);
        assert_int_equal(paper.verdict.found[FINDING_OVERSTAY], 1);
    }
}

static void test_renewal_lengthens_a_hold(void **state)
{
    (void)state;
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    write_note(0, NOTE_RENEWED, 0, EXPIRY)->until = 2 * EXPIRY;
    leave(0, 0, 3 * EXPIRY, 3 * EXPIRY + 5, DLOCK_LOST);
    hold(1, EXPIRY, 2 * EXPIRY - 1, 3 * EXPIRY, 2);
    assert_bad(FINDING_OVERLAP, 1);
}

static void test_release_that_says_ours_proves_the_lease(void **state)
{
    (void)state;
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 3 * EXPIRY, 3 * EXPIRY + 5, DLOCK_OK);
    hold(1, EXPIRY, 2 * EXPIRY, 2 * EXPIRY + 50, 2);
    assert_bad(FINDING_OVERLAP, 1);
}

static void test_work_that_stopped_ends_a_hold(void **state)
{
    (void)state;
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    write_note(0, NOTE_STALE, 0, 100)->code = DLOCK_LOST;
    leave(0, 0, 200, 205, DLOCK_UNREACHABLE);
    hold(1, 50, 100, 150, 2);
    assert_good();
}

static void test_death_ends_a_hold(void **state)
{
    (void)state;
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

static void test_who_asks_again_holds_no_more(void **state)
{
    (void)state;
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    hold(0, 500, 600, 700, 3);
    hold(1, 490, 500, 590, 2);
    assert_good();
}

static void test_killed_while_waiting_leaves_nothing(void **state)
{
    (void)state;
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
static void test_a_grant_noted_too_late_still_had_its_instant(void **state)
{
    (void)state;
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

static void test_loss_of_data_excuses_what_it_struck_only(void **state)
{
    (void)state;
    for (int fault = FAULT_LOSE_SERVER;; fault = FAULT_FLUSHALL) {
        clear(3, 1);
        enter(0, 0, 10, 20, 10 + EXPIRY, 1);
        leave(0, 0, 1000, 1005, DLOCK_LOST);
        write_fault(fault, -1, 100, 150);
        hold(1, 120, 160, 300, 2);
        assert_good();
        assert_int_equal(paper.verdict.found[FINDING_EXCUSED], 2);   /* the overlap, the LOST */
        assert_int_equal(paper.verdict.struck, 1 + 1);
        hold(2, 200, 250, 350, 3);   /* a second one beside 1: after the loss */
        paper.notes[1][1].until = paper.notes[1][1].at + EXPIRY;   /* granted when it was over */
        assert_bad(FINDING_OVERLAP, 1);
        if (fault == FAULT_FLUSHALL) {
            break;
        }
    }
    clear(2, 1);   /* both held it before */
    hold(0, 10, 20, 1000, 1);
    hold(1, 30, 40, 1000, 2);
    write_fault(FAULT_FLUSHALL, -1, 100, 150);
    assert_bad(FINDING_OVERLAP, 1);
    clear(2, 1);   /* a fault that keeps the data excuses nothing */
    hold(0, 10, 20, 1000, 1);
    write_fault(FAULT_RESTART_SERVER, -1, 100, 150);
    hold(1, 120, 160, 300, 2);
    assert_bad(FINDING_OVERLAP, 1);
}

static void test_a_new_master_excuses_nothing_that_all_replicas_knew(void **state)
{
    (void)state;
    for (int replicated = 0; replicated < 2; replicated++) {
        for (int fault = FAULT_FAILOVER; fault <= FAULT_STOP_MASTER; fault++) {
            clear(2, 1);
            paper.history.replicated = replicated == 1;
            hold(0, 10, 20, 1000, 1);
            write_fault(fault, -1, 100, 150);
            hold(1, 120, 160, 300, 2);
            assert_bad(FINDING_OVERLAP, (uint64_t)replicated);
        }
        clear(2, 1);
        paper.history.replicated = replicated == 1;
        hold(0, 10, 20, 1000, 1);
        write_fault(FAULT_FLUSHALL, -1, 100, 150);
        hold(1, 120, 160, 300, 2);
        assert_good();
    }
}

static void test_loss_of_data_strikes_leases_that_were_running(void **state)
{
    (void)state;
    clear(3, 1);   /* before it was asked for, and after it was given back */
    write_fault(FAULT_FLUSHALL, -1, 500, 600);
    enter(0, 0, 1000, 1010, 1000 + EXPIRY / 2, 1);
    leave(0, 0, 2000, 2010, DLOCK_LOST);
    write_fault(FAULT_FLUSHALL, -1, 2011, 2500);
    assert_bad(FINDING_GONE, 1);
    assert_int_equal(paper.verdict.struck, 0);
    clear(3, 1);   /* one that waited for long, and was granted it afterwards */
    write_note(0, NOTE_ASKED, 0, 10);
    write_fault(FAULT_FLUSHALL, -1, 500, 600);
    serve(0, EXPIRY, EXPIRY + 500, 1);
    hold(1, EXPIRY, EXPIRY + 400, EXPIRY + 600, 2);
    assert_bad(FINDING_OVERLAP, 1);
    assert_int_equal(paper.verdict.struck, 0);
    clear(3, 1);   /* every hold that began while the lost one thought that it was valid */
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    write_fault(FAULT_FLUSHALL, -1, 90, 95);
    leave(0, 0, 500, 505, DLOCK_OK);
    hold(1, 97, 100, 120, 2);
    hold(2, 130, 300, 600, 3);
    assert_good();
    assert_int_equal(paper.verdict.found[FINDING_EXCUSED], 2);
    clear(2, 1);   /* granted before, noted afterwards, in the middle of the next one's hold */
    enter(0, 0, 10, 200, 10 + EXPIRY, 1);
    leave(0, 0, 210, 215, DLOCK_LOST);
    write_fault(FAULT_FLUSHALL, -1, 100, 110);
    hold(1, 120, 130, 300, 2);
    paper.notes[1][1].until = 110 + EXPIRY + 15;
    assert_good();
}

static void test_lost_within_the_validity_is_found(void **state)
{
    (void)state;
    clear(1, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 100, EXPIRY, DLOCK_LOST);
    assert_bad(FINDING_GONE, 1);
    paper.notes[0][3].at = 10 + EXPIRY;
    assert_good();
}

/* ------------------------------------------------------------------------------------ witnesses */

static void test_clashes_are_judged_by_the_intervals(void **state)
{
    (void)state;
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

static void test_a_valid_write_is_not_turned_away(void **state)
{
    (void)state;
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

/* --------------------------------------------------------------------------------------- fences */

static void test_fences_grow(void **state)
{
    static const struct {
        uint64_t fences[3];
        uint64_t bad;
    } cases[] = {{{1, 2, 3}, 0}, {{1, 5, 9}, 0}, {{1, 1, 2}, 1}, {{5, 4, 6}, 1},
                 {{5, 6, 4}, 1}, {{5, 3, 4}, 2}, {{0, 0, 0}, 2}, {{3, 9, 3}, 1}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        clear(3, 1);
        for (int j = 0; j < 3; j++) {
            hold(j, 100 * j, 100 * j + 10, 100 * j + 50, cases[i].fences[j]);
        }
        assert_bad(FINDING_FENCE, cases[i].bad);
    }
}

static void test_fences_grow_across_a_loss_of_data(void **state)
{
    (void)state;
    clear(2, 1);
    hold(0, 10, 20, 90, 7);
    write_fault(FAULT_FLUSHALL, -1, 100, 150);
    hold(1, 200, 210, 300, 7);
    assert_bad(FINDING_FENCE, 1);
}

/* Nobody knows which of the two was granted first: one was stopped for very long. */
static void test_fences_of_an_unknown_order_differ_at_least(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        clear(2, 1);
        enter(0, 0, 10, 9000, 0, (uint64_t[]){4, 6, 5}[i]);
        leave(0, 0, 9100, 9105, DLOCK_LOST);
        hold(1, 100, 110, 200, 5);
        assert_bad(FINDING_FENCE, i == 2);
    }
}

/* -------------------------------------------------------------------------------------- ledgers */

static void test_ledgers_that_agree_are_good(void **state)
{
    (void)state;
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

static void test_a_stopped_writer_loses_updates_and_a_fence_does_not(void **state)
{
    (void)state;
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
static void test_lost_updates_without_an_overstay_are_found(void **state)
{
    (void)state;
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

static void test_who_is_killed_may_leave_a_write_without_a_note(void **state)
{
    (void)state;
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

/* ---------------------------------------------------------------------------------------- order */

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

static void test_who_was_first_in_line_is_served_first(void **state)
{
    (void)state;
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

static void test_who_was_disturbed_may_be_overtaken(void **state)
{
    (void)state;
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
static void test_who_slept_through_its_turn_may_be_overtaken(void **state)
{
    (void)state;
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

static void test_waits_that_nothing_explains_are_found(void **state)
{
    (void)state;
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

static void test_gaps_are_those_to_a_waiter(void **state)
{
    (void)state;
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

/* --------------------------------------------------------------------------------- what is none */

/* --------------------------------------------------------------------------------------- idle */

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

static void test_a_lock_given_back_is_had_at_once(void **state)
{
    (void)state;
    write_idle(10, DLOCK_OK, 4 * SECOND);
    assert_idle(SECOND, 4 * SECOND, 3 * SECOND, 0);
    write_idle(10, DLOCK_OK, 4 * SECOND + 7);
    assert_idle(SECOND, 4 * SECOND + 7, 3 * SECOND, 7);
    write_idle(20 * SECOND, DLOCK_OK, 22 * SECOND);   /* nobody wanted it before */
    assert_idle(20 * SECOND, 22 * SECOND, 3 * SECOND, 0);
    write_idle(10 * SECOND, DLOCK_OK, 0);             /* and nobody ever had it after */
    assert_idle(10 * SECOND, 60 * SECOND, 3 * SECOND, 47 * SECOND);
}

static void test_a_lock_not_given_back_is_had_after_its_lease(void **state)
{
    (void)state;
    write_idle(10, DLOCK_UNREACHABLE, 9 * SECOND);
    assert_idle(SECOND, 9 * SECOND, 8 * SECOND, 0);
    write_idle(10, DLOCK_LOST, 10 * SECOND);
    assert_idle(SECOND, 10 * SECOND, 8 * SECOND, SECOND);
}

static void test_who_asks_again_has_wanted_it_all_the_time(void **state)
{
    (void)state;
    write_idle(10, DLOCK_OK, 0);
    for (int i = 1; i < 5; i++) {
        write_note(1, NOTE_REFUSED, 0, i * SECOND)->code = DLOCK_TIMEOUT;
        write_note(1, NOTE_ASKED, 0, i * SECOND + 20000);
    }
    serve(1, 5 * SECOND, 6 * SECOND, 2);
    assert_idle(SECOND, 5 * SECOND, 3 * SECOND, SECOND);
}

static void test_who_cannot_ask_does_not_count(void **state)
{
    (void)state;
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
static void test_who_vanished_in_line_costs_two_seconds(void **state)
{
    (void)state;
    write_idle(10, DLOCK_OK, 9 * SECOND);
    write_note(2, NOTE_ASKED, 0, 20);
    write_note(3, NOTE_ASKED, 0, 20);
    write_fault(FAULT_NETWORK, 2, 30, 60 * SECOND);
    write_fault(FAULT_NETWORK, 3, 30, 60 * SECOND);
    assert_idle(SECOND, 9 * SECOND, 7 * SECOND, SECOND);
    paper.fault_notes[1].from = 10;
    assert_idle(SECOND, 9 * SECOND, 5 * SECOND, 3 * SECOND);
}

static void test_nonsense_is_not_judged(void **state)
{
    static const int16_t wrong[][2] = {{NOTE_ENTERED, 0}, {NOTE_LEAVING, 0}, {NOTE_LEFT, 0},
                                       {NOTE_WROTE, 0},   {NOTE_CLASH, 0},   {NOTE_DIED + 1, 0},
                                       {-1, 0},           {NOTE_ASKED, 1},   {NOTE_ASKED, -1}};
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        clear(1, 1);
        write_note(0, wrong[i][0], wrong[i][1], 10);
        assert_false(judge(&paper.history, &paper.verdict));
    }
    clear(1, 1);
    hold(0, 10, 20, 30, 1);
    write_note(0, NOTE_WROTE, 0, 40);
    assert_false(judge(&paper.history, &paper.verdict));
    clear(1, 1);
    enter(0, 0, 10, 20, 30, 1);
    write_note(0, NOTE_CLASH, 0, 40)->other = 1;
    assert_false(judge(&paper.history, &paper.verdict));
    for (int kind = -1; kind <= NOTE_DIED; kind++) {
        bool inside = kind == NOTE_RENEWED || (kind >= NOTE_WROTE && kind <= NOTE_LEAVING) ||
                      kind >= NOTE_CLASH || kind == NOTE_ASKED;
        clear(1, 2);
        enter(0, 0, 10, 20, 30, 1);
        write_note(0, kind, 0, 40);
        assert_int_equal(judge(&paper.history, &paper.verdict), inside);
        paper.notes[0][2].key = 1;   /* of another lock than that which it holds */
        assert_int_equal(judge(&paper.history, &paper.verdict),
                         kind == NOTE_ASKED || kind == NOTE_DIED);
    }
    clear(1, 1);
    write_fault(FAULT_KINDS, -1, 0, 1);
    assert_false(judge(&paper.history, &paper.verdict));
    clear(1, 1);
    write_fault(0, 1, 0, 1);
    assert_false(judge(&paper.history, &paper.verdict));
}

/* --------------------------------------------------------------- against a search of all orders */

struct call {
    int64_t earliest;
    int64_t latest;
    int64_t end;
    uint64_t fence;
};

/* Is there an order of these calls in which each is granted in its time when nobody holds it, and
 * is held to its end? With `fences`: one in which these grow. */
static bool some_order(const struct call *calls, int count, unsigned done, int64_t now,
                       uint64_t fence, bool fences)
{
    if (done == (1U << count) - 1) {
        return true;
    }
    for (int i = 0; i < count; i++) {
        int64_t at = calls[i].earliest > now ? calls[i].earliest : now;
        if ((done >> i & 1) != 0 || at > calls[i].latest || (fences && calls[i].fence <= fence)) {
            continue;
        }
        if (some_order(calls, count, done | 1U << i, calls[i].end > at ? calls[i].end : at,
                       calls[i].fence, fences)) {
            return true;
        }
    }
    return false;
}

/* Times are few, so that calls touch and coincide; about half of the histories are good. */
static void random_calls(struct call *calls, int count, int64_t times)
{
    int64_t unit = EXPIRY / 8;
    clear(count, 1);
    for (int i = 0; i < count; i++) {
        int64_t asked = 1 + below(times);
        int64_t entered = asked + below(times / 2);
        int64_t until = asked + 1 + below(9);
        int64_t leaving = entered + below(times / 3);
        bool ours = below(2) == 0;
        bool known = below(6) != 0;   /* the validity could be read before it ended */
        struct call *call = &calls[i];
        call->fence = 1 + (uint64_t)below(2 * count);
        call->earliest = known && asked < until - 8 ? until - 8 : asked;
        call->earliest = call->earliest < entered ? call->earliest : entered;
        call->latest = entered < until || !known ? entered : until;
        call->end = ours ? leaving : !known ? 0 : leaving < until ? leaving : until;
        enter(i, 0, asked * unit, entered * unit, known ? until * unit : 0, call->fence);
        leave(i, 0, leaving * unit, (leaving + 20) * unit, ours ? DLOCK_OK : DLOCK_LOST);
    }
}

static void test_the_sweeps_decide_what_a_search_decides(void **state)
{
    enum { ROUNDS = 60000 };
    int counts[3] = {0};
    (void)state;
    for (int round = 0; round < ROUNDS; round++) {
        struct call calls[PROCESSES];
        int count = 2 + (int)below(5);
        uint64_t used = seed;
        random_calls(calls, count, 4 + below(12 * count));
        const struct verdict *verdict = judged();
        bool lock = some_order(calls, count, 0, 0, 0, false);
        bool fenced = lock && some_order(calls, count, 0, 0, 0, true);
        bool apart = verdict->found[FINDING_OVERLAP] + verdict->found[FINDING_INSIDE] == 0;
        bool growing = verdict->found[FINDING_FENCE] == 0;
        if (apart != lock || (apart && growing) != fenced) {
            verdict_print(stderr, verdict);
            for (int i = 0; i < count; i++) {
                fprintf(stderr, "granted from %d to %d, held to %d, fence %d\n",
                        (int)calls[i].earliest, (int)calls[i].latest, (int)calls[i].end,
                        (int)calls[i].fence);
            }
            fail_msg("seed %llu: a lock %d, with fences %d", (unsigned long long)used, lock,
                     fenced);
        }
        counts[lock + fenced]++;
    }
    for (int i = 0; i < 3; i++) {
        assert_true(counts[i] > ROUNDS / 100);
    }
}

/* ------------------------------------------------------------------ a lock, and broken ones */

enum defect {
    NO_DEFECT,
    TWO_HOLDERS,       /* a held key is granted                      */
    SAME_FENCE,        /* a hand-off without a new fence             */
    OLD_FENCE,         /* the fence falls back                       */
    LAST_FIRST,        /* the last in line is served first           */
    BARGING,           /* who asks takes a free key before the line  */
    LEASE_DROPPED,     /* the server forgets a lease                 */
    WORD_LOST,         /* the last one in line is forgotten          */
    STORE_ASLEEP,      /* the fenced store takes everything          */
    STORE_STRICT,      /* ... or turns away what it should take      */
    LEDGER_SLIPS       /* the ledger loses a write by itself         */
};

enum step { IDLE, ASKS, QUEUES, WAITS, GRANTED, READS, WRITES, LEAVES, RELEASES };

struct program {
    enum step step;
    int key;
    int64_t asked;
    int64_t until;
    int64_t stopped;      /* until then */
    bool forgotten;
    uint64_t grant;       /* which grant of the key it believes in */
    uint64_t fence;
    uint64_t read;
    uint64_t fenced_read;
    bool turned_away;
};

struct shelf {
    int holder;           /* -1: nobody */
    int64_t lease;
    uint64_t grant;
    uint64_t fence;
    uint64_t store_fence;
    int line[PROCESSES];
    int in_line;
};

static struct model {
    enum defect defect;
    int64_t now;
    struct program programs[PROCESSES];
    struct shelf shelves[KEYS];
    int64_t inside[KEYS][PROCESSES];
} model;

static bool slips(enum defect defect, int64_t one_in)
{
    return model.defect == defect && below(one_in) == 0;
}

static bool is_held(const struct shelf *shelf)
{
    return shelf->holder >= 0 && shelf->lease > model.now;
}

static void leave_line(struct shelf *shelf, int process)
{
    int kept = 0;
    for (int i = 0; i < shelf->in_line; i++) {
        if (shelf->line[i] != process) {
            shelf->line[kept++] = shelf->line[i];
        }
    }
    shelf->in_line = kept;
}

static void grant(struct shelf *shelf, int process)
{
    leave_line(shelf, process);
    shelf->holder = process;
    shelf->lease = model.now + EXPIRY;
    shelf->grant++;
    if (!slips(SAME_FENCE, 20)) {
        shelf->fence += 1 + (uint64_t)below(3);
    }
    if (slips(OLD_FENCE, 20)) {
        shelf->fence = shelf->fence > 9 ? shelf->fence - 9 : 1;
    }
    struct program *program = &model.programs[process];
    program->grant = shelf->grant;
    program->fence = shelf->fence;
    program->until = model.now + EXPIRY * 99 / 100;
    program->step = GRANTED;
}

static void serve_line(struct shelf *shelf)
{
    shelf->holder = -1;
    if (shelf->in_line > 0 && !slips(BARGING, 3)) {
        int place = slips(LAST_FIRST, 3) ? shelf->in_line - 1 : 0;
        grant(shelf, shelf->line[place]);
    }
}

/* The server's half of an acquire. */
static void ask_server(int process)
{
    struct program *program = &model.programs[process];
    struct shelf *shelf = &model.shelves[program->key];
    if (!is_held(shelf) && shelf->in_line > 0 && model.defect != BARGING) {
        serve_line(shelf);
    }
    if (program->step == GRANTED) {
        return;
    }
    if (!is_held(shelf) || slips(TWO_HOLDERS, 30)) {
        grant(shelf, process);
    } else {
        program->step = QUEUES;
        shelf->line[shelf->in_line++] = process;
    }
}

static void enter_model(int process)
{
    struct program *program = &model.programs[process];
    struct note *note = write_note(process, NOTE_ENTERED, program->key, model.now);
    note->until = program->until;
    note->fence = program->fence;
    program->step = READS;
    model.inside[program->key][process] = program->until;
    for (int other = 0; other < PROCESSES; other++) {
        if (other != process && model.inside[program->key][other] > model.now &&
            program->until > model.now) {
            note = write_note(process, NOTE_CLASH, program->key, model.now);
            note->other = other;
            note->until = model.inside[program->key][other];
        }
    }
}

static void read_ledgers(struct program *program)
{
    struct shelf *shelf = &model.shelves[program->key];
    program->read = paper.ledger[program->key];
    program->fenced_read = paper.fenced_ledger[program->key];
    program->turned_away = shelf->store_fence > program->fence && model.defect != STORE_ASLEEP;
    shelf->store_fence = program->turned_away ? shelf->store_fence : program->fence;
    program->step = WRITES;
}

static void write_ledgers(int process)
{
    struct program *program = &model.programs[process];
    struct shelf *shelf = &model.shelves[program->key];
    struct note *note = write_ledger(process, NOTE_WROTE, model.now, program->read);
    note->key = (int16_t)program->key;
    paper.ledger[program->key] = program->read + 1 - (slips(LEDGER_SLIPS, 20) ? 1 : 0);
    note = write_ledger(process, NOTE_FENCED, model.now + 1, program->fenced_read);
    note->key = (int16_t)program->key;
    bool away = program->turned_away ||
                (shelf->store_fence > program->fence && model.defect != STORE_ASLEEP) ||
                slips(STORE_STRICT, 20);
    note->code = away;
    if (!away) {
        paper.fenced_ledger[program->key] = program->fenced_read + 1;
    }
    model.now += 3;
    program->step = below(3) == 0 ? READS : LEAVES;
}

static void release_server(int process)
{
    struct program *program = &model.programs[process];
    struct shelf *shelf = &model.shelves[program->key];
    bool ours = shelf->holder == process && shelf->grant == program->grant &&
                shelf->lease > model.now && !slips(LEASE_DROPPED, 20);
    if (ours) {
        serve_line(shelf);
    }
    write_note(process, NOTE_LEFT, program->key, ++model.now)->code = ours ? DLOCK_OK : DLOCK_LOST;
    program->step = IDLE;
}

static void one_step(int process, int keys)
{
    struct program *program = &model.programs[process];
    struct shelf *shelf = &model.shelves[program->key];
    switch (program->step) {
    case IDLE:
        program->key = (int)below(keys);
        program->forgotten = slips(WORD_LOST, 60);
        write_note(process, NOTE_ASKED, program->key, model.now);
        program->step = ASKS;
        break;
    case ASKS:
        ask_server(process);
        break;
    case QUEUES:
        write_note(process, NOTE_WAITING, program->key, model.now)->code = 1;
        program->step = WAITS;
        if (program->forgotten) {
            leave_line(shelf, process);
        }
        break;
    case WAITS:
        if (below(200) == 0 && !program->forgotten) {
            leave_line(shelf, process);
            write_note(process, NOTE_REFUSED, program->key, model.now)->code = DLOCK_TIMEOUT;
            program->step = IDLE;
        } else if (!is_held(shelf) && shelf->in_line > 0) {
            serve_line(shelf);
        }
        break;
    case GRANTED:
        enter_model(process);
        break;
    case READS:
        if (program->until <= model.now) {
            write_note(process, NOTE_STALE, program->key, model.now);
            program->step = LEAVES;
        } else {
            read_ledgers(program);
        }
        break;
    case WRITES:
        write_ledgers(process);
        break;
    case LEAVES:
        model.inside[program->key][process] = 0;
        write_note(process, NOTE_LEAVING, program->key, model.now);
        program->step = RELEASES;
        break;
    case RELEASES:
        release_server(process);
        break;
    }
}

static bool room_for_a_fault(void)
{
    return atomic_load(&paper.faults.count) < FAULTS_ROOM;
}

static void stop_or_kill(int process)
{
    struct program *program = &model.programs[process];
    bool inside = program->step >= READS;
    if (below(2) == 0) {
        program->stopped = model.now + below(3 * EXPIRY);
        write_fault(inside ? FAULT_STOP_HOLDER : FAULT_STOP_WAITER, process, model.now,
                    program->stopped);
        return;
    }
    write_fault(inside ? FAULT_KILL_HOLDER : FAULT_KILL_WAITER, process, model.now, model.now + 9);
    for (int key = 0; key < KEYS; key++) {
        leave_line(&model.shelves[key], process);
    }
    write_note(process, NOTE_DIED, -1, model.now)->code = 9;
    program->stopped = model.now + 9;
    program->step = IDLE;
}

static void lose_everything(int processes)
{
    write_fault(FAULT_FLUSHALL, -1, model.now - 1, model.now + 1);
    for (int key = 0; key < KEYS; key++) {
        model.shelves[key].holder = -1;
        model.shelves[key].in_line = 0;
    }
    for (int process = 0; process < processes; process++) {
        struct program *program = &model.programs[process];
        program->step = program->step == WAITS || program->step == QUEUES ? ASKS : program->step;
    }
    model.now += 2;
}

/* A run of some thousand steps. `faults`: one in so many steps; 0 = none. */
static void run_model(enum defect defect, int processes, int keys, int steps, int64_t faults)
{
    clear(processes, keys);
    memset(&model, 0, sizeof model);
    model.defect = defect;
    for (int key = 0; key < KEYS; key++) {
        model.shelves[key].holder = -1;
    }
    for (int i = 0; i < steps; i++) {
        int process = (int)below(processes);
        model.now += 1 + below(200);
        if (faults > 0 && below(faults) == 0 && room_for_a_fault()) {
            if (below(6) == 0) {
                lose_everything(processes);
            } else if (model.programs[process].stopped <= model.now) {
                stop_or_kill(process);
            }
        }
        if (model.programs[process].stopped <= model.now) {
            one_step(process, keys);
        }
    }
    paper.history.ended = model.now + 1;
}

static void test_a_lock_that_works_is_accepted(void **state)
{
    uint64_t overstays = 0;
    uint64_t excused = 0;
    uint64_t lost = 0;
    uint64_t killed = 0;
    (void)state;
    for (int round = 0; round < 400; round++) {
        uint64_t used = seed;
        int processes = 1 + (int)below(PROCESSES);
        run_model(NO_DEFECT, processes, 1 + (int)below(3), 4000, round % 4 == 0 ? 0 : 60);
        if (!verdict_good(judged())) {
            verdict_print(stderr, &paper.verdict);
            fail_msg("seed %llu", (unsigned long long)used);
        }
        overstays += paper.verdict.found[FINDING_OVERSTAY];
        excused += paper.verdict.found[FINDING_EXCUSED];
        lost += paper.verdict.lost_unfenced;
        killed += paper.verdict.killed;
        assert_int_equal(paper.verdict.holds + paper.verdict.lost_unfenced,
                         paper.verdict.writes + paper.verdict.unnoted);
        assert_int_equal(paper.verdict.lost_fenced, 0);
    }
    assert_true(overstays > 100 && excused > 100 && lost > 100 && killed > 100);
}

static void test_each_broken_lock_is_found(void **state)
{
    static const struct {
        enum defect defect;
        int kind;
        int64_t faults;
    } cases[] = {{TWO_HOLDERS, FINDING_OVERLAP, 0},        {TWO_HOLDERS, FINDING_OVERLAP, 400},
                 {TWO_HOLDERS, FINDING_CLASH, 0},          {SAME_FENCE, FINDING_FENCE, 0},
                 {SAME_FENCE, FINDING_FENCE, 60},          {OLD_FENCE, FINDING_FENCE, 0},
                 {LAST_FIRST, FINDING_OVERTAKEN, 0},       {BARGING, FINDING_OVERTAKEN, 0},
                 {LEASE_DROPPED, FINDING_GONE, 0},         {WORD_LOST, FINDING_STARVED, 0},
                 {STORE_ASLEEP, FINDING_LOST_FENCED, 60},  {STORE_STRICT, FINDING_TURNED_AWAY, 0},
                 {LEDGER_SLIPS, FINDING_LOST_UNFENCED, 0}, {TWO_HOLDERS, FINDING_LOST_UNFENCED, 0}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int found = 0;
        for (int round = 0; round < 10; round++) {
            run_model(cases[i].defect, 6, 1, cases[i].defect == WORD_LOST ? 120000 : 6000,
                      cases[i].faults);
            bool bad = judged()->found[cases[i].kind] > 0;
            assert_false(bad && verdict_good(&paper.verdict));
            found += bad;
        }
        if (found < 8) {
            fail_msg("defect %d: %s in %d runs of 10", (int)cases[i].defect,
                     finding_means(cases[i].kind), found);
        }
    }
}

static void test_a_cluster_and_a_quorum_must_survive_more(void **state)
{
    static const struct {
        enum setup setup;
        int fault;
        bool survives;
    } cases[] = {
        {SETUP_ONE_MASTER, FAULT_FAILOVER, false}, {SETUP_ONE_MASTER, FAULT_LOSE_SERVER, false},
        {SETUP_CLUSTER, FAULT_FAILOVER, true},     {SETUP_CLUSTER, FAULT_MOVE_SLOT, true},
        {SETUP_CLUSTER, FAULT_KILL_MASTER, false}, {SETUP_QUORUM, FAULT_LOSE_SERVER, true},
        {SETUP_QUORUM, FAULT_FLUSHALL, false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        clear(2, 1);
        paper.history.setup = cases[i].setup;
        hold(0, 10, 20, 100, 1);
        write_fault(cases[i].fault, -1, 30, 40);
        hold(1, 50, 60, 200, 2);
        assert_bad(FINDING_OVERLAP, cases[i].survives);
    }
}

static void test_a_planned_failover_excuses_only_outside_its_conditions(void **state)
{
    static const struct {
        int fault;
        enum plan plan;
        bool unfinished;
        bool survives;
    } cases[] = {
        {FAULT_FAILOVER, PLAN_KEPT, false, true},
        {FAULT_FAILOVER, PLAN_NONE, false, false},
        {FAULT_FAILOVER, PLAN_LAGGED, false, false},
        {FAULT_FAILOVER, PLAN_SLOW, false, false},
        {FAULT_FAILOVER, PLAN_SLOW, true, true},
        {FAULT_ROLLING_RESTART, PLAN_NONE, false, true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        clear(2, 1);
        hold(0, 10, 20, 100, 1);
        struct fault_note *note = write_fault(cases[i].fault, -1, 30, 40);
        note->plan = cases[i].plan;
        note->unfinished = cases[i].unfinished;
        hold(1, 50, 60, 200, 2);
        assert_bad(FINDING_OVERLAP, cases[i].survives);
        assert_int_equal(paper.verdict.faults[cases[i].fault], !cases[i].unfinished);
        assert_int_equal(paper.verdict.failovers[cases[i].plan],
                         cases[i].fault == FAULT_FAILOVER && !cases[i].unfinished);
    }
}

/* Process 0 finds that its lease has ended, just after a failover. */
static void expire_in_failover(int64_t expiry_ms, enum manner manner, enum plan plan)
{
    int64_t until = 10 + expiry_ms * 1000;
    clear(2, 1);
    paper.history.expiry_ms = expiry_ms;
    paper.history.ended = 2 * until;
    enter(0, 0, 10, 20, until, 1);
    paper.notes[0][0].code = (int)manner;
    write_note(0, NOTE_STALE, 0, until + 10);
    leave(0, 0, until + 20, until + 30, DLOCK_LOST);
    write_fault(FAULT_FAILOVER, -1, 1000, 2000)->plan = plan;
}

static void test_a_renewed_lease_of_four_seconds_outlasts_maintenance(void **state)
{
    (void)state;
    expire_in_failover(4000, MANNER_RENEW, PLAN_KEPT);
    assert_bad(FINDING_EXPIRED, 1);
    write_fault(FAULT_STOP_HOLDER, 1, 500, 3000);
    assert_bad(FINDING_EXPIRED, 1);
    paper.history.awaits_replicas = true;
    assert_good();
    expire_in_failover(4000, MANNER_RENEW, PLAN_KEPT);
    write_fault(FAULT_STOP_HOLDER, 0, 500, 3000);
    assert_good();
    expire_in_failover(3999, MANNER_RENEW, PLAN_KEPT);
    assert_good();
    expire_in_failover(4000, MANNER_QUEUE, PLAN_KEPT);
    assert_good();
    expire_in_failover(4000, MANNER_RENEW, PLAN_SLOW);
    assert_good();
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

static void test_a_guarded_write_overwrites_only_what_it_has_read(void **state)
{
    (void)state;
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

static void test_only_a_late_guarded_write_is_rejected(void **state)
{
    (void)state;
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_after_another_is_good),
        cmocka_unit_test(test_one_process_alone_is_good),
        cmocka_unit_test(test_nothing_acquired_proves_nothing),
        cmocka_unit_test(test_two_at_once_overlap),
        cmocka_unit_test(test_the_longest_hold_counts_not_the_last),
        cmocka_unit_test(test_keys_have_nothing_to_do_with_each_other),
        cmocka_unit_test(test_given_back_and_granted_in_one_microsecond_is_good),
        cmocka_unit_test(test_validity_ends_a_hold),
        cmocka_unit_test(test_renewal_lengthens_a_hold),
        cmocka_unit_test(test_release_that_says_ours_proves_the_lease),
        cmocka_unit_test(test_work_that_stopped_ends_a_hold),
        cmocka_unit_test(test_death_ends_a_hold),
        cmocka_unit_test(test_who_asks_again_holds_no_more),
        cmocka_unit_test(test_killed_while_waiting_leaves_nothing),
        cmocka_unit_test(test_a_grant_noted_too_late_still_had_its_instant),
        cmocka_unit_test(test_loss_of_data_excuses_what_it_struck_only),
        cmocka_unit_test(test_a_new_master_excuses_nothing_that_all_replicas_knew),
        cmocka_unit_test(test_loss_of_data_strikes_leases_that_were_running),
        cmocka_unit_test(test_lost_within_the_validity_is_found),
        cmocka_unit_test(test_clashes_are_judged_by_the_intervals),
        cmocka_unit_test(test_a_valid_write_is_not_turned_away),
        cmocka_unit_test(test_fences_grow),
        cmocka_unit_test(test_fences_grow_across_a_loss_of_data),
        cmocka_unit_test(test_fences_of_an_unknown_order_differ_at_least),
        cmocka_unit_test(test_ledgers_that_agree_are_good),
        cmocka_unit_test(test_a_stopped_writer_loses_updates_and_a_fence_does_not),
        cmocka_unit_test(test_lost_updates_without_an_overstay_are_found),
        cmocka_unit_test(test_who_is_killed_may_leave_a_write_without_a_note),
        cmocka_unit_test(test_who_was_first_in_line_is_served_first),
        cmocka_unit_test(test_who_was_disturbed_may_be_overtaken),
        cmocka_unit_test(test_who_slept_through_its_turn_may_be_overtaken),
        cmocka_unit_test(test_waits_that_nothing_explains_are_found),
        cmocka_unit_test(test_gaps_are_those_to_a_waiter),
        cmocka_unit_test(test_a_lock_given_back_is_had_at_once),
        cmocka_unit_test(test_a_lock_not_given_back_is_had_after_its_lease),
        cmocka_unit_test(test_who_asks_again_has_wanted_it_all_the_time),
        cmocka_unit_test(test_who_cannot_ask_does_not_count),
        cmocka_unit_test(test_who_vanished_in_line_costs_two_seconds),
        cmocka_unit_test(test_nonsense_is_not_judged),
        cmocka_unit_test(test_the_sweeps_decide_what_a_search_decides),
        cmocka_unit_test(test_a_lock_that_works_is_accepted),
        cmocka_unit_test(test_each_broken_lock_is_found),
        cmocka_unit_test(test_a_cluster_and_a_quorum_must_survive_more),
        cmocka_unit_test(test_a_planned_failover_excuses_only_outside_its_conditions),
        cmocka_unit_test(test_a_renewed_lease_of_four_seconds_outlasts_maintenance),
        cmocka_unit_test(test_a_guarded_write_overwrites_only_what_it_has_read),
        cmocka_unit_test(test_only_a_late_guarded_write_is_rejected),
    };
    return cmocka_run_group_tests(tests, setup, NULL);
}
