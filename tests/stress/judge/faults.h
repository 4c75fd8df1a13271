/* What a loss of data or a failover excuses, and what it does not. */
#ifndef STRESS_JUDGE_FAULTS_H
#define STRESS_JUDGE_FAULTS_H

#include "tests/stress/judge/common.h"
#include "tests/stress/paper.h"

TEST(test_loss_of_data_excuses_what_it_struck_only)
{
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

TEST(test_a_new_master_excuses_nothing_that_all_replicas_knew)
{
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

TEST(test_loss_of_data_strikes_leases_that_were_running)
{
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

TEST(test_a_cluster_and_a_quorum_must_survive_more)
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
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        clear(2, 1);
        paper.history.setup = cases[i].setup;
        hold(0, 10, 20, 100, 1);
        write_fault(cases[i].fault, -1, 30, 40);
        hold(1, 50, 60, 200, 2);
        assert_bad(FINDING_OVERLAP, cases[i].survives);
    }
}

TEST(test_a_planned_failover_excuses_only_outside_its_conditions)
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

TEST(test_a_paused_machine_cannot_renew_during_maintenance)
{
    expire_in_failover(4000, MANNER_RENEW, PLAN_KEPT);
    write_pause(3000, 4000000);
    assert_good();
}

TEST(test_a_renewed_lease_of_four_seconds_outlasts_maintenance)
{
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

#endif /* STRESS_JUDGE_FAULTS_H */
