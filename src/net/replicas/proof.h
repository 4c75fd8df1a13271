/* Confirms a hand-off without a command of the next holder, which saves it a round trip.
 *
 * The releaser sends four commands at once: its release, scripts/report.lua, WAIT, and that script
 * again. The first report arrives with the grant, and has the master's offset, which includes the
 * grant. So the next holder does not send the extend of CONFIRM yet. The second report has the
 * offsets of the replicas. If all have reached that offset, it stands in for the extend's reply.
 *
 * The WAIT only chooses the moment of the second report. Its end proves nothing: it may have timed
 * out, or an operator may have unblocked it. Without a proof, the extend is sent. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "protocol/commands.h"
#include "protocol/messages.h"
#include "machine/rules.h"
#include "factory/factory.h"
#include "factory/unsent.h"
#include "factory/calls.h"
#include "net/replicas/rule.h"
#include "net/replicas/replies.h"
#include "net/flights.h"

/* Do this connection's replicas all work, and does it know that from a recent count? Only an
 * extend can write a label or confirm a sharer, and the shortest leases must meet no WAIT. */
static bool dlocki_proof_can_serve(const dlocki_record *lock)
{
    const dlocki_node *node = lock->_home;
    if (dlocki_is_alone(node) || lock->_label[0] != 0 || lock->_options.holders != 0 ||
        dlocki_skips_replicas(lock)) {
        return false;
    }

    const dlocki_replicas *replicas = &node->acks->replicas;
    const int64_t now = node->factory->now;
    return node->acks->history[0] != 0 && !dlocki_count_is_due(replicas, now) &&
           dlocki_replicas_state(replicas, now) == DLOCKI_REPLICAS_COMPLETE &&
           !dlocki_is_paused(node) && !dlocki_is_doubted(&node->link);
}

/* The time for which the next holder waits for the second report. */
static int64_t dlocki_proof_patience_ms(const dlocki_node *node)
{
    return 2 * (node->acks->lag_ms + node->link.trip_ms) + DLOCKI_PROOF_MS;
}

/* --- the releaser */

static void dlocki_put_report(dlocki_link *link, const dlocki_record *lock, const char *letter)
{
    dlocki_query query = DLOCK_INIT;
    query.script = DLOCKI_SCRIPT_REPORT;
    const unsigned script = 1u << DLOCKI_SCRIPT_REPORT;

    dlocki_command command = DLOCK_INIT;
    command.kind = DLOCKI_COMMAND_LIST;
    command.query = &query;
    command.whole = (link->connection.scripts_sent & script) == 0;
    command.key = lock->_key;
    command.key_length = lock->_key_length;

    dlocki_put_script(&link->out, &command, 3, 1);
    dlocki_put_text(&link->out, letter);
    dlocki_flight_add(link, DLOCKI_COMMAND_SELF)->script = script;
    link->connection.scripts_sent |= script;
    link->connection.scripts_missing &= ~script;
}

/* The WAIT holds up the releaser's next command. That pays only if a waiter is likely, if no other
 * command is under way, and if the replicas are not much further away than the master. On the same
 * host, the reports take longer than the round trip that they save. */
static bool dlocki_proof_pays(const dlocki_node *node)
{
    const dlocki_acks *acks = node->acks;
    const dlocki_link *link = &node->link;
    const bool is_only_command = link->connection.flight_count <= 2 && !dlocki_has_unsent(node) &&
                                 !acks->asked && !dlocki_acks_are_due(acks);
    const bool saves_time = link->trip_ms > 0 && acks->lag_ms <= 2 * (link->trip_ms + 1);
    return acks->hands_over && is_only_command && saves_time && !node->factory->closing;
}

/* The release of a lock that has had to wait was just written. A PING may be ahead of it. */
static void dlocki_proof_offer(dlocki_node *node, const dlocki_record *lock)
{
    dlocki_link *link = &node->link;
    if (!dlocki_proof_can_serve(lock) || !dlocki_proof_pays(node) || lock->_detour.hops > 0 ||
        !dlocki_out_reserve(&link->out)) {
        return;
    }

    dlocki_put_report(link, lock, "o");
    dlocki_put_wait(node, node->acks->replicas.wanted);
    node->acks->asked_for_proof = true;
    dlocki_put_report(link, lock, "a");
}

/* Until when does a close wait for second reports? The server drops them with the connection. */
static int64_t dlocki_proofs_owed_until(const dlock_factory *factory)
{
    int64_t until = 0;
    DLOCKI_EACH_NODE (node, factory) {
        const dlocki_acks *acks = node->acks;
        if (acks != NULL && acks->asked_for_proof && acks->hands_over) {
            until = dlocki_most(until, dlocki_plus(acks->asked_at, dlocki_proof_patience_ms(node)));
        }
    }
    return until;
}

/* --- the next holder */

/* A cluster sends each message to all nodes, so a report may be an old master's. The refusal and
 * the report must have the same clock, and the report and the grant the same fence. */
static bool dlocki_report_is_ours(const dlocki_record *lock, const dlocki_message *report)
{
    const dlocki_node *node = lock->_home;
    return memcmp(report->history, node->acks->history, DLOCKI_HISTORY_LENGTH) == 0 &&
           lock->_refused_on == node->link.generation &&
           (lock->_options.no_fence || report->fence == lock->_fence);
}

/* The time by our clock from which the lease counts, as in dlocki_hand_off_accept. NEVER: too
 * little of it is left, so it needs the extend. */
static int64_t dlocki_report_date(const dlocki_record *lock, const dlocki_message *report)
{
    const int64_t now = lock->_factory->now;
    const int64_t span_ms = (report->lease_ends_us - lock->_refused_us) / 1000 - lock->_lease_ms;
    const int64_t drift_ms = dlocki_most(span_ms, 0) / dlocki_drift_part(lock->_is_renewed) + 1;
    const int64_t begins = dlocki_plus(lock->_refused_at, span_ms - drift_ms);

    const int64_t left_ms = dlocki_validity_ends(lock, begins, lock->_lease_ms) - now;
    const bool is_fresh = left_ms > (lock->_lease_ms - lock->_options.margin_ms) / 2;
    return begins <= now && is_fresh ? begins : DLOCKI_NEVER;
}

/* Holds back the extend. If the releaser dies, no second report comes, so the call and the lease
 * must have ample time for the extend after this wait. */
static void dlocki_proof_await(dlocki_record *lock, const dlocki_message *report)
{
    dlock_factory *factory = lock->_factory;
    const int64_t patience_ms = dlocki_proof_patience_ms(lock->_home);
    if (dlocki_least(lock->_deadline - factory->now, lock->_lease_ms) < 4 * patience_ms) {
        return;
    }

    lock->_proof_offset = report->offset;
    lock->_promised_at = factory->now;
    dlocki_list_append(&factory->handles.unproven, &lock->_in_unsent);
    dlocki_timer_move(&factory->handles, lock, dlocki_plus(factory->now, patience_ms));
}

static inline bool dlocki_awaits_proof(const dlocki_record *lock)
{
    return lock->_in_unsent.list == &lock->_factory->handles.unproven;
}

/* No proof has come, so the extend is queued again. */
static void dlocki_proof_give_up(dlocki_record *lock)
{
    dlocki_feed_kind(lock->_factory, lock, DLOCKI_EVENT_BOUNCED, NULL);
}

static void dlocki_proof_accept(dlocki_record *lock, int64_t begins)
{
    dlocki_verdict extended = DLOCK_INIT;
    extended.kind = DLOCKI_VERDICT_FLAGS;
    extended.flags = 1;
    extended.is_copied = true;

    dlocki_event in = DLOCK_INIT;
    in.kind = DLOCKI_EVENT_REPLIED;
    in.verdict = &extended;
    lock->_sent_at = begins;
    lock->_home->acks->lag_ms = lock->_factory->now - lock->_promised_at;
    dlocki_feed(lock->_factory, lock, &in);
}

/* Handles either report. Once the extend is sent, only its reply counts. */
static void dlocki_report_hear(dlocki_record *lock, const dlocki_message *report)
{
    if (lock->_phase != DLOCKI_PHASE_CONFIRM || lock->_flight != NULL) {
        return;
    }

    const bool fits = dlocki_proof_can_serve(lock) && dlocki_report_is_ours(lock, report);
    const int64_t begins = fits ? dlocki_report_date(lock, report) : DLOCKI_NEVER;
    if (report->kind == DLOCKI_MESSAGE_PROMISE) {
        if (begins != DLOCKI_NEVER && !dlocki_awaits_proof(lock)) {
            dlocki_proof_await(lock, report);
        }
    } else if (dlocki_awaits_proof(lock)) {
        const int64_t confirmed = dlocki_report_count(report, lock->_proof_offset);
        if (begins != DLOCKI_NEVER && confirmed >= lock->_home->acks->replicas.known) {
            dlocki_proof_accept(lock, begins);
        } else {
            dlocki_proof_give_up(lock);
        }
    }
}
