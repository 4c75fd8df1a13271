/* Checks calls that end without the lock: their retries, and what they leave on the servers. */
#ifndef WORKER_FAILURES_H
#define WORKER_FAILURES_H

#include "stress/shared/workers/audit.h"
#include "stress/shared/workers/parts/loop.h"

enum { SETTLE_TURNS = 50, SETTLE_US = 2000, LATE_TIMEOUT_US = 50000 };

static bool is_endless(const dlock_options *options)
{
    return options->wait_ms == DLOCK_FOREVER || options->retry_count == ENDLESS_RETRIES;
}

static bool has_few_retries(const dlock_options *options)
{
    return options->retry_count > 0 && !is_endless(options);
}

/* What was known before the call. */
struct precedent {
    dlock_stats stats;
    bool is_clean;   /* the servers had nothing of this factory for the key */
    int64_t at;
};

/* The owner of an earlier hold shows the factory's id. Every such look costs a request. */
static struct precedent precedent_take(const dlock_options *options)
{
    struct precedent before = {0};
    bool is_checked = options->cancel_token != NULL || has_few_retries(options);
    if (is_checked && me.owner[0] != 0) {
        before.is_clean = audit_factory_remains(me.work, me.key, me.owner) == REMAINS_NONE;
    }

    dlock_stats_get(me.factory, &before.stats);
    before.at = now_us();
    return before;
}

/* False: dlock says that it still owes a release, or a late request may be on its way. */
static bool undos_settle(uint64_t disconnects_before)
{
    dlock_stats stats;
    dlock_stats_get(me.factory, &stats);
    for (int i = 0; i < SETTLE_TURNS && stats.debts > 0; i++) {
        if (loop_is_due(now_us() + SETTLE_US)) {
            dlock_process(me.factory);
        }
        dlock_stats_get(me.factory, &stats);
    }
    return stats.debts == 0 && stats.disconnects == disconnects_before;
}

static void remains_judge(enum remains remains, int64_t since)
{
    if (remains != REMAINS_UNKNOWN) {
        call_count(me.witness, CALL_CLEANED);
    }
    if (remains == REMAINS_SOME) {
        breach_note(FINDING_LEFTOVER, since);
    }
}

static void leftovers_judge(const struct precedent *before)
{
    if (before->is_clean && undos_settle(before->stats.disconnects)) {
        remains_judge(audit_factory_remains(me.work, me.key, me.owner), before->at);
    }
}

/* A release without a callback has no result, so only the servers can show that it was sent. */
static void unawaited_release_judge(void)
{
    if (undos_settle(me.disconnects)) {
        remains_judge(audit_remains(me.work, me.key, me.owner), me.round_at);
    }
}

/* A call with a limit has ended. The judge compares the shares of late timeouts, because a busy
 * machine delays blocking calls as much as event loops. */
static void limit_judge(int64_t began, int64_t wait_ms)
{
    int64_t late_us = now_us() - began - wait_ms * 1000;
    if (late_us > OVERDUE_US) {
        breach_note(FINDING_OVERDUE, began + wait_ms * 1000);
    }
    if (dlock_why(lock)->code != DLOCK_TIMEOUT) {
        return;
    }

    bool has_loop = me.style == STYLE_LOOP;
    call_count(me.witness, has_loop ? CALL_LOOP_TIMEOUT : CALL_TIMEOUT);
    if (late_us > LATE_TIMEOUT_US) {
        call_count(me.witness, has_loop ? CALL_LOOP_LATE : CALL_LATE);
    }
}

/* An acquire has failed with this code. cancel_judge() judges the calls that have a token. */
static void refusal_judge(int code)
{
    if (calls_for_retry(code) && is_endless(&me.options)) {
        breach_note(FINDING_GAVE_UP, me.round_at);
    }

    bool may_be_cancelled =
        me.options.cancel_token != NULL || atomic_load(&me.witness->ending) != 0;
    if (code == DLOCK_CANCELLED && !may_be_cancelled) {
        breach_note(FINDING_CANCEL, me.round_at);
    }
}

/* An acquire has failed on time, and its process has seen no sign of an outage. A late confirmation
 * of a grant gives UNREACHABLE too, but takes over half of the lease. */
static void smooth_failure_judge(void)
{
    bool is_prompt = now_us() - me.round_at < me.options.expiry_ms * 500;
    if (dlock_why(lock)->code == DLOCK_UNREACHABLE && is_prompt && me.work->mixed) {
        breach_note(FINDING_FALSE_OUTAGE, me.round_at);
    }
}

/* The call has used up its retries. Nothing may shorten its pauses. But a fault or the check at a
 * lease's end adds commands, so for those the judge looks only at the share of odd calls. */
static void retries_note(const dlock_options *options, const struct precedent *before)
{
    dlock_stats stats;
    dlock_stats_get(me.factory, &stats);
    uint64_t commands = stats.commands - before->stats.commands;
    uint64_t attempts = (uint64_t)options->retry_count + 1;
    bool counts_attempts = options->no_queue && me.work->one_server && me.style != STYLE_THREADS;

    /* By the library's clock, each pause may be up to a millisecond longer. */
    int64_t pauses_us = options->retry_count * (options->retry_delay_ms - INT64_C(1)) * 1000;
    bool is_early = now_us() - before->at < pauses_us;
    if (is_early) {
        breach_note(FINDING_GAVE_UP, before->at);
    }

    bool is_odd = is_early || commands < attempts || (counts_attempts && commands > attempts);
    call_count(me.witness, CALL_EXHAUSTED);
    if (is_odd) {
        call_count(me.witness, CALL_MISCOUNTED);
    }
}

#endif /* WORKER_FAILURES_H */
