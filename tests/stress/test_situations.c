/* The stress test claims a dangerous situation only if it happened, and says which did not. */
#define _GNU_SOURCE
#include "stress/shared/workers/extras.h"
#include "tests/stress/paper.h"

#include <stdlib.h>

/* Process 1 queues at 30 and is killed at 50. Process 2 asks at `asked`, and enters at 70. */
static uint64_t dead_waiters(int manner, int firm, int64_t asked, int fault)
{
    clear(3, 1);
    hold(0, 10, 20, 60, 1);
    write_note(1, NOTE_ASKED, 0, 25)->code = manner;
    write_note(1, NOTE_WAITING, 0, 30)->code = firm;
    write_note(1, NOTE_DIED, -1, 50);
    write_fault(FAULT_KILL_WAITER, 1, 50, 50);
    write_fault(fault, -1, 66, 67);
    hold(2, asked, 70, 80, 2);
    return judged()->exercised[SITUATION_DEAD_WAITER];
}

TEST(a_dead_waiter_counts_only_if_the_queue_has_passed_it)
{
    assert_int_equal(dead_waiters(MANNER_QUEUE, 1, 40, FAULT_SCRIPT_FLUSH), 1);
    /* It only polled; it may have waited for another key; it may not have queued; the other was
     * ahead; the queue was deleted. */
    assert_int_equal(dead_waiters(MANNER_POLL, 1, 40, FAULT_SCRIPT_FLUSH), 0);
    assert_int_equal(dead_waiters(MANNER_BATCH, 1, 40, FAULT_SCRIPT_FLUSH), 0);
    assert_int_equal(dead_waiters(MANNER_QUEUE, 0, 40, FAULT_SCRIPT_FLUSH), 0);
    assert_int_equal(dead_waiters(MANNER_QUEUE, 1, 22, FAULT_SCRIPT_FLUSH), 0);
    assert_int_equal(dead_waiters(MANNER_QUEUE, 1, 40, FAULT_FLUSHALL), 0);
    (void)dead_waiters(MANNER_QUEUE, 1, 40, FAULT_LOSE_SERVER);
    paper.history.setup = SETUP_QUORUM;
    assert_int_equal(judged()->exercised[SITUATION_DEAD_WAITER], 0);
}

/* A holder whose write at `at` is rejected. */
static const struct verdict *rejected_at(int64_t at)
{
    clear(1, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    write_note(0, NOTE_FENCED, 0, at)->code = 1;
    leave(0, 0, at + 10, 2 * EXPIRY, DLOCK_LOST);
    return judged();
}

TEST(a_rejected_write_is_stale_only_after_the_lease)
{
    assert_int_equal(rejected_at(EXPIRY + 100)->exercised[SITUATION_STALE_WRITE], 1);
    assert_int_equal(paper.verdict.exercised[SITUATION_OVERSTAY], 1);
    assert_int_equal(rejected_at(100)->exercised[SITUATION_STALE_WRITE], 0);
    assert_int_equal(paper.verdict.exercised[SITUATION_OVERSTAY], 0);
}

TEST(only_acquisitions_within_a_fault_count_as_during_faults)
{
    clear(1, 1);
    write_fault(FAULT_PROXY_DELAY, -1, 150, 250);
    for (int64_t i = 1; i <= 3; i++) {
        hold(0, 100 * i - 10, 100 * i, 100 * i + 10, (uint64_t)i);
    }
    assert_int_equal(judged()->during_faults, 1);
}

TEST(the_report_says_what_was_not_exercised_and_has_no_zero_rows)
{
    static const char expected[] =
        "verdict: good: 1 acquisitions, no violation\n\n"
        "exercised\n"
        "       3  the reply to a release was lost\n\n"
        "NOT exercised, so this run proves nothing about these cases\n"
        "  a holder outlived its lease         needs the fault stop-holder\n"
        "  the fence rejected a stale write    needs the fault stop-holder\n"
        "  the reply to an acquire was lost    needs the fault lose-acquire\n"
        "  a hand-off reached a dead waiter    needs a longer run with kill-waiter\n\n"
        "faults that were chosen, but did NOT happen in this run\n"
        "  kill-waiter\n\n"
        "faults\n"
        "  1 proxy-cut\n\n"
        "locks\n";
    char *text = NULL;
    size_t length = 0;
    clear(2, 1);
    hold(0, 10, 20, 30, 1);
    write_fault(FAULT_PROXY_CUT, -1, 100, 200);
    paper.history.lost_releases = 3;
    (void)judged();
    paper.verdict.chosen[FAULT_KILL_WAITER] = paper.verdict.chosen[FAULT_PROXY_CUT] = true;
    FILE *out = open_memstream(&text, &length);
    verdict_print(out, &paper.verdict);
    assert_int_equal(fclose(out), 0);
    assert_null(strstr(text, "  0"));
    assert_true(length > strlen(expected));
    text[strlen(expected)] = '\0';
    assert_string_equal(text, expected);
    free(text);
}

static uint64_t planned_failovers(bool contested, enum plan plan)
{
    clear(2, 1);
    paper.history.traits = TRAIT_FAILOVERS;
    struct fault_note *note = write_fault(FAULT_FAILOVER, -1, 100, 200);
    note->contested = contested;
    note->plan = plan;
    return judged()->exercised[SITUATION_PLANNED];
}

TEST(a_failover_counts_only_if_it_must_keep_a_contested_lock)
{
    assert_int_equal(planned_failovers(true, PLAN_KEPT), 1);
    assert_int_equal(planned_failovers(false, PLAN_KEPT), 0);
    assert_int_equal(planned_failovers(true, PLAN_SLOW), 0);
}

TEST(a_straggler_counts_only_in_a_failover_that_excuses_nothing)
{
    clear(2, 1);
    paper.history.traits = TRAIT_FAILOVERS | TRAIT_STRAGGLERS;
    struct fault_note *note = write_fault(FAULT_FAILOVER, -1, 100, 200);
    note->contested = true;
    note->late_grant = true;
    note->plan = PLAN_KEPT;
    assert_int_equal(judged()->exercised[SITUATION_OLD_GRANT], 1);
    assert_int_equal(judged()->exercised[SITUATION_OLD_EXTEND], 0);

    note->late_extend = true;
    assert_int_equal(judged()->exercised[SITUATION_OLD_EXTEND], 1);
    assert_int_equal(judged()->exercised[SITUATION_LATE_SWITCH], 0);

    note->late_switch = true;
    assert_int_equal(judged()->exercised[SITUATION_LATE_SWITCH], 1);

    note->plan = PLAN_LAGGED;
    assert_int_equal(judged()->exercised[SITUATION_OLD_GRANT], 0);
    assert_int_equal(judged()->exercised[SITUATION_OLD_EXTEND], 0);
    assert_int_equal(judged()->exercised[SITUATION_LATE_SWITCH], 0);
}

static void hold_with_note(int kind)
{
    clear(1, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    write_note(0, kind, 0, 50);
    leave(0, 0, 60, 70, DLOCK_OK);
}

TEST(a_lease_that_the_servers_lack_is_a_violation_unless_they_lost_it)
{
    hold_with_note(NOTE_UNCONFIRMED);
    assert_bad(FINDING_UNCONFIRMED, 1);

    hold_with_note(NOTE_OVERLONG);
    assert_bad(FINDING_OVERLONG, 1);

    write_fault(FAULT_FLUSHALL, -1, 30, 40);
    assert_good();
}

TEST(a_lock_that_lasts_too_long_is_a_violation)
{
    hold_with_note(NOTE_OVERDRAWN);
    assert_bad(FINDING_OVERDRAWN, 1);
}

/* At 100, process 0 shortens its claim to `until`, and never releases. A rival enters at `at`. */
static void shorten(int64_t until, int64_t at)
{
    clear(2, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    write_note(0, NOTE_SHORTENED, 0, 100)->until = until;
    write_note(0, NOTE_LEAVING, 0, 900);
    hold(1, at - 5, at, at + 5, 2);
}

TEST(a_shortened_claim_excludes_rivals_until_its_new_end)
{
    shorten(500, 510);
    assert_good();

    shorten(500, 490);
    assert_bad(FINDING_OVERLAP, 1);
}

TEST(a_shortened_claim_does_not_excuse_an_earlier_overlap)
{
    shorten(30, 60);
    assert_bad(FINDING_OVERLAP, 1);
}

TEST(a_stale_extend_is_a_violation_only_for_a_wrong_owner)
{
    hold_with_note(NOTE_STALE_EXTEND);
    assert_good();
    assert_int_equal(paper.verdict.exercised[SITUATION_STALE_EXTEND], 1);

    hold_with_note(NOTE_WRONG_OWNER);
    assert_bad(FINDING_WRONG_OWNER, 1);
}

static void take_seat(int seat, int limit, int64_t queued, int64_t entered)
{
    write_note(seat, NOTE_ASKED, 0, queued - 1);
    write_note(seat, NOTE_WAITING, 0, queued)->code = 1;

    struct note *note = write_note(seat, NOTE_ENTERED, 0, entered);
    note->until = queued + EXPIRY;
    note->fence = 1;
    note->holders = (int16_t)limit;
    note->seat = (int16_t)seat;
    leave(seat, 0, 100, 110, DLOCK_OK);
}

static uint64_t lower_limits(int second_limit, int64_t third_queued)
{
    clear(3, 1);
    take_seat(0, 3, 10, 20);
    take_seat(1, second_limit, 30, 50);
    take_seat(2, 3, third_queued, 60);
    return judged()->exercised[SITUATION_LOWER_LIMIT];
}

TEST(two_limits_count_only_if_they_were_queued_together)
{
    assert_int_equal(lower_limits(2, 40), 1);
    assert_int_equal(lower_limits(3, 40), 0);
    assert_int_equal(lower_limits(2, 55), 0);
}

TEST(an_invalid_reply_is_a_violation_only_on_private_servers)
{
    clear(1, 1);
    hold(0, 10, 20, 30, 1);
    write_note(0, NOTE_ASKED, 0, 100);
    write_note(0, NOTE_REFUSED, 0, 110)->code = DLOCK_PROTOCOL;
    assert_good();

    paper.history.traits = TRAIT_PRIVATE;
    assert_bad(FINDING_GARBLED, 1);
}

TEST(an_invalid_reply_is_a_violation_although_the_call_goes_on)
{
    clear(1, 1);
    paper.history.traits = TRAIT_PRIVATE | TRAIT_TLS;
    hold(0, 10, 20, 30, 1);
    write_note(0, NOTE_ASKED, 0, 100);
    write_note(0, NOTE_GARBLED, 0, 110)->code = DLOCK_PROTOCOL;
    write_note(0, NOTE_REFUSED, 0, 120)->code = DLOCK_BUSY;
    assert_bad(FINDING_GARBLED, 1);
}

static void enter_without_fence(int64_t until)
{
    clear(2, 1);
    hold(0, 10, 20, 30, 7);
    enter(1, 0, 100, 200, until, 0);
    leave(1, 0, 210, 2 * EXPIRY, DLOCK_LOST);
}

TEST(only_a_lock_that_is_lost_already_may_lack_its_fence)
{
    enter_without_fence(0);
    assert_good();

    enter_without_fence(100 + EXPIRY);
    assert_bad(FINDING_FENCE, 1);
}

static struct note *hold_with_no_fence(int process, int64_t entered, int64_t leaving)
{
    write_note(process, NOTE_ASKED, 0, entered - 1)->code = MANNER_ONCE;

    struct note *note = write_note(process, NOTE_ENTERED, 0, entered);
    note->until = entered - 1 + EXPIRY;
    note->code = 1;
    leave(process, 0, leaving, leaving + 5, DLOCK_OK);
    return note;
}

TEST(a_hold_with_no_fence_needs_no_fence_but_hides_no_violation)
{
    clear(3, 1);
    hold(0, 10, 20, 30, 7);
    hold_with_no_fence(1, 100, 200);
    assert_good();

    hold(2, 300, 310, 320, 7);
    assert_bad(FINDING_FENCE, 1);

    clear(2, 1);
    hold(0, 10, 20, 150, 7);
    hold_with_no_fence(1, 100, 200);
    assert_bad(FINDING_OVERLAP, 1);
}

TEST(a_sharer_with_no_fence_need_not_have_the_common_fence)
{
    clear(2, 1);
    take_seat(0, 3, 10, 20);
    struct note *second = hold_with_no_fence(1, 50, 60);
    second->holders = 3;
    second->seat = 1;
    assert_good();

    second->code = 0;
    second->fence = 2;
    assert_bad(FINDING_SPLIT_FENCE, 1);
}

enum { DEGRADED_AT = 5000000 };

/* Process 1 gets a degraded hold on a private server. */
static void degrade(void)
{
    clear(2, 1);
    paper.history.traits = TRAIT_PRIVATE;
    paper.history.ended = INT64_C(2) * DEGRADED_AT;
    hold(0, 10, 20, 30, 1);

    write_note(1, NOTE_ASKED, 0, DEGRADED_AT - 10)->code = MANNER_ONCE;
    write_note(1, NOTE_DEGRADED, 0, DEGRADED_AT);
    write_note(1, NOTE_REFUSED, 0, DEGRADED_AT + 10)->code = DLOCK_UNREACHABLE;
}

TEST(a_degraded_hold_is_a_violation_only_on_private_servers)
{
    degrade();
    assert_bad(FINDING_DEGRADED, 1);
    assert_int_equal(paper.verdict.examples[FINDING_DEGRADED][0].process, 1);
    assert_int_equal(paper.verdict.acquisitions, 1);

    paper.history.traits = TRAIT_NONE;
    assert_good();
}

static uint64_t degraded_with_fault(int fault, int process, int64_t ended_at)
{
    degrade();
    write_fault(fault, process, ended_at - 100, ended_at);
    return judged()->found[FINDING_DEGRADED];
}

/* Is a prompt degraded hold judged, `after_us` after this call? No connection ends. */
static bool is_judged_after(int64_t late_us, bool is_degraded, int64_t after_us)
{
    struct outages outages = {0};
    (void)outages_note_call(&outages, DEGRADED_AT, late_us, 0, is_degraded);
    return outages_note_call(&outages, DEGRADED_AT + after_us, 0, 0, true);
}

TEST(a_call_that_gave_up_on_a_cluster_explains_the_next_degraded_holds)
{
    assert_false(is_judged_after(2500000, true, 900000));

    assert_true(is_judged_after(2500000, true, 2100000));
    assert_true(is_judged_after(2500000, false, 1000));
    assert_true(is_judged_after(200000, true, 1000));
}

TEST(only_a_recent_fault_that_hit_the_process_explains_a_degraded_hold)
{
    degrade();
    const int64_t settled = DEGRADED_AT - judge_settle_us(&paper.history);

    assert_int_equal(degraded_with_fault(FAULT_STOP_SERVER, -1, DEGRADED_AT), 0);
    assert_int_equal(degraded_with_fault(FAULT_STOP_SERVER, -1, settled + 100), 0);
    assert_int_equal(degraded_with_fault(FAULT_STOP_WAITER, 1, DEGRADED_AT), 0);

    /* The fault is long over; it comes later; it hits another process. */
    assert_int_equal(degraded_with_fault(FAULT_STOP_SERVER, -1, settled - 100), 1);
    assert_int_equal(degraded_with_fault(FAULT_STOP_SERVER, -1, DEGRADED_AT + 200), 1);
    assert_int_equal(degraded_with_fault(FAULT_STOP_HOLDER, 0, DEGRADED_AT), 1);
}

int main(void)
{
    return run_suite();
}
