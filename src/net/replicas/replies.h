/* Holds back the reply to a grant or an extend until it counts. With config.replicas, that many
 * replicas must confirm it in a later WAIT. Otherwise net/replicas/rule.h decides. A node's `acks`
 * is NULL with replicas=0, and by default in a quorum. net/replicas/send.h sends the questions. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "protocol/commands.h"
#include "protocol/verdicts.h"
#include "machine/phases.h"
#include "factory/records.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/evidence.h"
#include "factory/calls.h"
#include "net/link_state.h"
#include "net/replicas/info.h"
#include "net/replicas/rule.h"
#include "net/replicas/lease.h"

typedef void dlocki_deliver(dlocki_node *, const dlocki_flight *, const dlocki_verdict *);

/* Does dlock count the replicas, and have no electors to ask? See net/replicas/plain.h. */
static inline bool dlocki_is_plain(const dlock_factory *factory)
{
    return factory->electors != NULL && factory->electors->ask == NULL;
}

/* --- room for the replies */

/* NULL: out of memory. */
static dlocki_acks *dlocki_acks_new(dlock_factory *factory)
{
    dlocki_acks *acks = (dlocki_acks *)dlocki_allocate(factory, sizeof *acks);
    if (acks != NULL) {
        acks->kept = acks->first_kept;
        acks->room = DLOCKI_FLIGHT_MAX;
        acks->info.bytes = acks->info_bytes;
        acks->info.size = sizeof acks->info_bytes;
        acks->time.bytes = acks->time_bytes;
        acks->time.size = sizeof acks->time_bytes;
        acks->masters.bytes = acks->masters_bytes;
        acks->masters.size = sizeof acks->masters_bytes;
    }
    return acks;
}

static void dlocki_kept_free(dlock_factory *factory, dlocki_acks *acks)
{
    if (acks->kept != acks->first_kept) {
        dlocki_deallocate(factory, acks->kept, (size_t)acks->room * sizeof *acks->kept);
    }
}

static void dlocki_acks_free(dlock_factory *factory, dlocki_acks *acks)
{
    if (acks != NULL) {
        dlocki_kept_free(factory, acks);
        dlocki_deallocate(factory, acks, sizeof *acks);
    }
}

/* Moves the replies that a handle still waits for. The handles point to them. */
static void dlocki_kept_move(dlocki_acks *acks, dlocki_unacked *to)
{
    const int count = acks->count;
    acks->count = 0;
    for (int i = 0; i < count; i++) {
        dlocki_record *lock = acks->kept[i].flight.lock;
        if (lock != NULL) {
            to[acks->count] = acks->kept[i];
            lock->_flight = &to[acks->count++].flight;
        }
    }
}

/* One WAIT must be able to confirm any number of renewals, because a distant replica allows only a
 * few WAITs a second. False: out of memory, so the commands wait for the present replies. */
static DLOCKI_ATTRIBUTE((cold)) bool dlocki_kept_grow(dlock_factory *factory, dlocki_acks *acks)
{
    dlocki_unacked *kept =
        (dlocki_unacked *)dlocki_allocate(factory, 2 * (size_t)acks->room * sizeof *kept);
    if (kept == NULL) {
        return false;
    }

    dlocki_kept_move(acks, kept);
    dlocki_kept_free(factory, acks);
    acks->kept = kept;
    acks->room *= 2;
    return true;
}

/* May a command of this kind be sent now? The server would keep an acquire until the WAIT ahead of
 * it ends. If the connection broke meanwhile, the acquire could run after its release on the next
 * connection. */
static inline bool dlocki_acks_admit(dlocki_node *node, int kind)
{
    dlocki_acks *acks = node->acks;
    if (kind > DLOCKI_COMMAND_EXTEND || acks == NULL) {
        return true;
    }
    if (acks->asked && dlocki_asks(kind)) {
        return false;
    }
    return acks->count == 0 || acks->count + node->link.connection.flight_count < acks->room ||
           dlocki_kept_grow(node->factory, acks);
}

/* The flights to leave free: one for WAIT, and those for the electors. */
static inline int dlocki_acks_room(const dlocki_node *node)
{
    const dlocki_acks *acks = node->acks;
    if (dlocki_is_alone(node)) {
        return 0;
    }

    bool may_ask = node->factory->electors != NULL &&
                   dlocki_replicas_need_vouch(&acks->replicas, node->factory->now);
    return may_ask ? 1 + DLOCKI_VOUCH_FLIGHTS : 1;
}

/* --- holding back */

/* The next holder of a lock that a release has handed over needs two round trips to confirm it. */
static int64_t dlocki_taken_until(const dlocki_node *node)
{
    return dlocki_plus(node->factory->now, 2 * (node->link.trip_ms + 1));
}

static void dlocki_hand_over_note(dlocki_node *node, const dlocki_flight *flight,
                                  const dlocki_verdict *verdict)
{
    if (flight->kind != DLOCKI_COMMAND_RELEASE || verdict->kind != DLOCKI_VERDICT_FLAGS) {
        return;
    }

    const bool has_handed_over = (verdict->flags & DLOCKI_LUA_HANDED_OVER) != 0;
    if (has_handed_over) {
        node->acks->handed_key = dlocki_key_hash(flight->lock);
        node->acks->taken_until = dlocki_taken_until(node);
    }
    if (has_handed_over || flight->lock->_place > 0) {
        node->acks->hands_over = has_handed_over;
    }
}

/* A job's record outlives the lease that its extend sets. */
static inline bool dlocki_writes_record(const dlocki_record *lock)
{
    return lock->_phase == DLOCKI_PHASE_EXTEND && lock->_subject.job != NULL;
}

/* With a plain URL, a lease that ends before any failover is not confirmed. It would not outlast
 * the WAIT for a frozen replica. */
static inline bool dlocki_skips_replicas(const dlocki_record *lock)
{
    const bool is_short = lock->_lease_ms - lock->_options.margin_ms < DLOCKI_HASTY_MS;
    return is_short && dlocki_is_plain(lock->_factory) && !dlocki_writes_record(lock);
}

/* A command of this handle was sent. Its WAIT follows at once, except for an exclusive ask for a
 * lock that we have just handed over. That WAIT would be useless, and overlap with the next
 * holder's. After a partial resync, a Redis replica has no TCP_NODELAY, and can delay the second
 * one by 40 ms. If the lock is granted after all, the grant is held back, and gets a WAIT then, so
 * the call and its lease must have ample time for that second round trip. */
static inline void dlocki_acks_note(dlocki_node *node, const dlocki_record *lock, int kind)
{
    if (kind <= DLOCKI_COMMAND_EXTEND && dlocki_grant_needs_write(node) &&
        !dlocki_skips_replicas(lock)) {
        dlocki_acks *acks = node->acks;
        bool asks_alone = dlocki_asks(kind) && lock->_options.holders == 0;
        bool expects_busy = asks_alone && node->factory->now < acks->taken_until &&
                            acks->handed_key == dlocki_key_hash(lock);
        int64_t left_ms = dlocki_least(lock->_deadline - node->factory->now, lock->_lease_ms);
        bool has_time = left_ms > 4 * (node->link.trip_ms + 1);
        acks->needed = acks->needed || !(expects_busy && has_time);
    }
}

static bool dlocki_acks_hold_replies(const dlocki_acks *acks)
{
    return acks != NULL && acks->count > 0;
}

static bool dlocki_acks_are_due(const dlocki_acks *acks)
{
    return acks != NULL && (acks->needed || acks->count > 0);
}

/* The reply to this handle's command, if it is held back. Otherwise NULL. */
static dlocki_unacked *dlocki_held_back(const dlocki_record *lock)
{
    const dlocki_acks *acks = lock->_home->acks;
    for (int i = 0; acks != NULL && lock->_flight != NULL && i < acks->count; i++) {
        if (acks->kept[i].flight.lock == lock) {
            return &acks->kept[i];
        }
    }
    return NULL;
}

/* Does this write count if that many replicas have confirmed it? */
static inline bool dlocki_acks_accept(const dlocki_node *node, const dlocki_flight *flight,
                                      int64_t confirmed)
{
    const dlock_factory *factory = node->factory;
    const dlocki_replicas *replicas = &node->acks->replicas;
    if (factory->electors == NULL) {
        return confirmed >= factory->replicas;
    }
    if (dlocki_replicas_accept(replicas, confirmed, factory->now) ||
        dlocki_skips_replicas(flight->lock)) {
        return true;
    }

    const int64_t ends_at = dlocki_plus(flight->sent_at, flight->expiry_ms);
    return !dlocki_writes_record(flight->lock) &&
           dlocki_ends_before_failover(replicas, confirmed, ends_at);
}

/* Holds back a grant or an extend that does not count yet. Returns false for other replies. */
static bool dlocki_acks_await(dlocki_node *node, const dlocki_flight *flight,
                              const dlocki_verdict *verdict)
{
    dlocki_hand_over_note(node, flight, verdict);

    dlocki_acks *acks = node->acks;
    bool extended = flight->kind == DLOCKI_COMMAND_EXTEND &&
                    verdict->kind == DLOCKI_VERDICT_FLAGS && verdict->flags == 1;
    if ((verdict->kind != DLOCKI_VERDICT_GRANTED && !extended) ||
        dlocki_acks_accept(node, flight, 0)) {
        return false;
    }

    DLOCK_ASSERT(acks->count < acks->room);
    dlocki_unacked *kept = &acks->kept[acks->count++];
    kept->flight = *flight;
    kept->verdict = *verdict;
    kept->confirmed = 0;
    flight->lock->_flight = &kept->flight;
    return true;
}

/* --- delivering */

/* A command has failed for want of replicas. In a planned failover they are about to join the new
 * master, so the pause goes on for a moment. False: there is no such failover, or the server
 * refuses WAIT. */
static DLOCKI_ATTRIBUTE((cold)) bool dlocki_pause_resume(dlocki_node *node, dlocki_record *lock,
                                                         const dlocki_verdict *failure)
{
    if (dlocki_is_refusal(failure) || !dlocki_pause_repeat(&node->pause, node->factory->now)) {
        return false;
    }

    /* This reply is the result if the call's time ends now. */
    if (DLOCKI_ACQUIRES(lock->_phase) && failure->kind != DLOCKI_VERDICT_LATER) {
        const dlocki_origin origin = {failure->cause, false};
        dlocki_say_cause(node, &lock->_why, failure->cause);
        lock->_origin = origin;
        lock->_evidence = DLOCKI_SAW_ANSWER;
    }
    return true;
}

/* Delivers an error in place of the reply. In a pause no reply counts anyway: a grant is kept and
 * then confirmed, and an extend is repeated. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_kept_fail(dlocki_node *node, const dlocki_unacked *kept,
                                                      int cause, dlocki_deliver *deliver)
{
    dlocki_verdict doubt = DLOCK_INIT;
    doubt.kind = DLOCKI_VERDICT_DOUBT;
    doubt.replicas = kept->confirmed;
    doubt.cause = cause;
    if (!dlocki_is_refusal(&doubt)) {
        node->factory->saw_delay = true;
    }

    bool is_kept = dlocki_pause_resume(node, kept->flight.lock, &doubt);
    deliver(node, &kept->flight, is_kept ? &kept->verdict : &doubt);
}

/* Has the wait for a plain URL's replica used up a noticeable part of this write's lease? */
static inline bool dlocki_has_waited(const dlock_factory *factory, const dlocki_flight *flight)
{
    return factory->now - flight->sent_at >= DLOCKI_SILENCE_MS && dlocki_is_plain(factory);
}

static void dlocki_kept_deliver(dlocki_node *node, const dlocki_unacked *kept,
                                dlocki_deliver *deliver)
{
    dlocki_verdict verdict = kept->verdict;
    verdict.is_copied = dlocki_write_is_copied(node, kept->flight.lock, kept->confirmed);
    verdict.has_waited = dlocki_has_waited(node->factory, &kept->flight) &&
                         kept->flight.sent_at - node->acks->replicas.missed_at < DLOCKI_VOUCH_MS;
    deliver(node, &kept->flight, &verdict);
}

/* Is this an acquire that prefers an unconfirmed lock to none? Not with config.replicas. */
static bool dlocki_fails_open(const dlocki_record *lock)
{
    const dlock_factory *factory = lock->_factory;
    return lock->_options.fail_open && DLOCKI_ACQUIRES(lock->_phase) && factory->electors != NULL &&
           !dlocki_is_plain(factory);
}

/* Does this handle's call succeed even if its write is never confirmed? */
static bool dlocki_does_without_replicas(const dlocki_record *lock)
{
    return dlocki_is_plain(lock->_factory) || dlocki_fails_open(lock);
}

/* The wait for a confirmation is over. With fail_open, the cause makes the lock degraded. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_kept_give_up(dlocki_node *node,
                                                         const dlocki_unacked *kept,
                                                         dlocki_deliver *deliver)
{
    const dlocki_record *lock = kept->flight.lock;
    if (dlocki_does_without_replicas(lock)) {
        dlocki_verdict verdict = kept->verdict;
        verdict.cause = dlocki_fails_open(lock) ? DLOCKI_CAUSE_CUT_OFF : verdict.cause;
        verdict.has_waited = dlocki_has_waited(node->factory, &kept->flight);
        deliver(node, &kept->flight, &verdict);
    } else {
        dlocki_kept_fail(node, kept, DLOCKI_CAUSE_CUT_OFF, deliver);
    }
}

/* When is that wait over? Before the end of an attempt, which would not name the cause. An acquire
 * with fail_open succeeds either way, so it waits only for one WAIT and one question. */
static int64_t dlocki_kept_ends_at(const dlock_factory *factory, const dlocki_unacked *kept)
{
    if (factory->electors == NULL) {
        return DLOCKI_NEVER;
    }

    const dlocki_record *lock = kept->flight.lock;
    const int64_t patience_ms = factory->connect_timeout_ms / 2 + factory->reply_timeout_ms;
    const int64_t brief_ms =
        lock != NULL && dlocki_fails_open(lock)
            ? 2 * lock->_home->link.timely_ms + DLOCKI_ASK_AGAIN_MS + factory->replicas_timeout_ms
            : patience_ms;
    return dlocki_plus(kept->flight.sent_at, dlocki_least(patience_ms, brief_ms));
}

/* Until when does a renewal count while the electors do not vouch? Old evidence is used only if new
 * evidence is late, or each renewal would count in part, and be repeated. */
static int64_t dlocki_kept_sure_until(const dlocki_node *node, const dlocki_unacked *kept)
{
    const dlocki_replicas *replicas = &node->acks->replicas;
    const bool is_late = node->factory->now - kept->flight.sent_at >= DLOCKI_ASK_AGAIN_MS;
    return dlocki_most(replicas->no_failover_until, is_late ? replicas->no_election_until : 0);
}

/* Delivers a renewal as far as it needs no vouching, if its lock has less time left than that. The
 * next renewal soon follows, so a short lease survives the wait for the electors. */
static bool dlocki_kept_shorten(dlocki_node *node, const dlocki_unacked *kept,
                                dlocki_deliver *deliver)
{
    const dlocki_record *lock = kept->flight.lock;
    const int64_t sure_until = dlocki_kept_sure_until(node, kept);
    const bool is_sure =
        node->factory->now < sure_until && kept->confirmed >= node->acks->replicas.trusted;
    if (lock->_phase != DLOCKI_PHASE_RENEW || !is_sure) {
        return false;
    }

    dlocki_verdict part = kept->verdict;
    part.sure_ms = sure_until - kept->flight.sent_at;
    const int64_t valid_until = dlocki_validity_ends(lock, kept->flight.sent_at, part.sure_ms);
    if (valid_until - lock->_valid_until < DLOCKI_GAIN_MS) {
        return false;
    }

    deliver(node, &kept->flight, &part);
    return true;
}

/* Delivers a reply that counts or is overdue, or an error if it has a `cause`. False: neither. */
static bool dlocki_kept_settle(dlocki_node *node, const dlocki_unacked *kept, int cause,
                               dlocki_deliver *deliver)
{
    if (dlocki_acks_accept(node, &kept->flight, kept->confirmed)) {
        dlocki_kept_deliver(node, kept, deliver);
    } else if (cause != DLOCKI_CAUSE_NONE) {
        dlocki_kept_fail(node, kept, cause, deliver);
    } else if (node->factory->now >= dlocki_kept_ends_at(node->factory, kept)) {
        dlocki_kept_give_up(node, kept, deliver);
    } else {
        return dlocki_kept_shorten(node, kept, deliver);
    }
    return true;
}

/* No reply is better confirmed than the one ahead of it. So a later one can only overtake it with a
 * shorter lease, while the electors do not vouch. */
static void dlocki_acks_settle(dlocki_node *node, int cause, dlocki_deliver *deliver)
{
    dlocki_acks *acks = node->acks;
    const int64_t now = node->factory->now;
    const dlocki_replicas *replicas = &acks->replicas;
    const bool may_overtake =
        now < dlocki_most(replicas->no_failover_until, replicas->no_election_until) &&
        dlocki_replicas_need_vouch(replicas, now);
    bool has_gaps = false;
    for (dlocki_unacked *kept = acks->kept; kept < acks->kept + acks->count; kept++) {
        if (kept->flight.lock == NULL || dlocki_kept_settle(node, kept, cause, deliver)) {
            kept->flight.lock = NULL;
            has_gaps = true;
        } else if (!may_overtake) {
            break;
        }
    }

    if (has_gaps) {
        dlocki_kept_move(acks, acks->kept);
    }
}

/* An unknown error confirms nothing. But a plain URL may lead to a proxy, with its own words. */
static bool dlocki_wait_is_missing(const dlock_factory *factory, const dlocki_verdict *waited)
{
    const bool is_error = waited->kind > DLOCKI_VERDICT_LATER;
    return waited->kind == DLOCKI_VERDICT_REFUSED || (is_error && dlocki_is_plain(factory));
}

/* With a plain URL, only a count shows that the replica has left. If no reply is held back, none
 * would follow this miss, and a grant a second later would count on a master that is replaced. */
static void dlocki_recount_after_miss(dlocki_node *node)
{
    dlocki_replicas *replicas = &node->acks->replicas;
    if (dlocki_is_plain(node->factory) && replicas->missed_at == node->factory->now) {
        replicas->count_at = replicas->missed_at;
    }
}

/* A WAIT has ended. It is timed only if a call has waited for it, because its reply may otherwise
 * be read late. The WAIT of a proof has delayed both our next ask and the lock's next holder. */
static void dlocki_wait_time_note(dlocki_node *node)
{
    dlocki_acks *acks = node->acks;
    acks->replied_at = node->factory->now;
    if (acks->count > 0) {
        acks->lag_ms = dlocki_most(acks->replied_at - acks->asked_at - node->link.trip_ms, 0);
    }
    if (acks->asked_for_proof && acks->hands_over) {
        acks->taken_until = dlocki_taken_until(node);
    }
    acks->asked_for_proof = false;
}

/* Handles the reply to WAIT. Replies come in order, so it covers all that are held back. */
static void dlocki_acks_replied(dlocki_node *node, const dlocki_verdict *waited,
                                dlocki_deliver *deliver)
{
    dlocki_acks *acks = node->acks;
    int cause = DLOCKI_CAUSE_NONE;
    acks->asked = false;
    node->has_waited = true;
    dlocki_wait_time_note(node);
    for (int i = 0; i < acks->count; i++) {
        acks->kept[i].confirmed = waited->replicas;
    }

    /* A count may have found a replica for which this WAIT has not asked. */
    const bool awaits_more =
        waited->replicas >= acks->asked_for && waited->replicas < acks->replicas.wanted;
    if (node->factory->electors == NULL || waited->kind == DLOCKI_VERDICT_LATER) {
        cause = dlocki_wait_cause(waited->cause);
    } else if (dlocki_wait_is_missing(node->factory, waited)) {
        dlocki_replicas_turn_off(&acks->replicas, DLOCKI_NEVER);
    } else if (!awaits_more) {
        dlocki_replicas_confirm(&acks->replicas, waited->replicas, node->factory->now);
        dlocki_recount_after_miss(node);
    }
    dlocki_acks_settle(node, cause, deliver);
}

/* The server has replied to INFO with this text, or with an error that retrying cannot fix. */
static void dlocki_count_apply(dlocki_node *node, const char *text)
{
    const dlock_factory *factory = node->factory;
    const dlocki_replication_info info = dlocki_replication_info_read(text);
    dlocki_replicas_count(&node->acks->replicas, &info, factory->electors->replicas(node),
                          factory->now);

    const dlocki_part history = dlocki_info_value(text, "\nmaster_replid:");
    node->acks->history[0] = 0;
    if (info.slowest != INT64_MAX && dlocki_length(history) >= DLOCKI_HISTORY_LENGTH) {
        memcpy(node->acks->history, history.from, DLOCKI_HISTORY_LENGTH);
    }
}

/* The server is a replica. What it has written as a master does not count. But a plain URL may
 * name a replica that accepts writes, and has been one from the start. */
static void dlocki_demotion_note(dlocki_node *node, dlocki_deliver *deliver)
{
    dlocki_replicas *replicas = &node->acks->replicas;
    const bool is_plain = dlocki_is_plain(node->factory);
    if (!is_plain || replicas->info.is_readable) {
        memset(replicas, 0, sizeof *replicas);
        dlocki_acks_settle(node, DLOCKI_CAUSE_DEMOTED, deliver);
    }
    if (is_plain) {
        dlocki_replicas_turn_off(replicas, dlocki_plus(node->factory->now, DLOCKI_RECOUNT_MS));
    }
}

/* Handles the reply to INFO replication. A cluster's node may redirect a plain URL's script. */
static void dlocki_count_replied(dlocki_node *node, const dlocki_verdict *verdict,
                                 dlocki_deliver *deliver)
{
    dlocki_acks *acks = node->acks;
    const bool is_redirected =
        verdict->cause == DLOCKI_CAUSE_MOVED || verdict->cause == DLOCKI_CAUSE_ASK;
    acks->is_counting = false;
    if (strstr(acks->info.bytes, "role:slave") != NULL) {
        dlocki_demotion_note(node, deliver);
    } else if (verdict->kind != DLOCKI_VERDICT_LATER && !is_redirected) {
        dlocki_count_apply(node, acks->info.bytes);
    }
    dlocki_acks_settle(node, DLOCKI_CAUSE_NONE, deliver);   /* ahead of the later replies */
}

/* --- time, and the end of a connection */

static bool dlocki_acks_have_replied(const dlocki_acks *acks, int64_t since)
{
    return acks != NULL && acks->replied_at > since;
}

/* Have the replicas held up the connection after `since`? A WAIT does so only once the server has
 * replied to all commands ahead of it. */
static bool dlocki_acks_have_blocked(const dlocki_node *node, int64_t since)
{
    const dlocki_link *link = &node->link;
    bool blocks_now = node->acks != NULL && link->connection.flight_count > 0 &&
                      link->flights[link->flight_first].kind == DLOCKI_COMMAND_WAIT;
    return blocks_now || dlocki_acks_have_replied(node->acks, since);
}

/* Until when may a WAIT that is in flight block its connection? Now, if there is none. */
static int64_t dlocki_acks_block_until(const dlock_factory *factory)
{
    int64_t until = factory->now;
    DLOCKI_EACH_NODE (node, factory) {
        const dlocki_acks *acks = node->acks;
        if (acks != NULL && acks->asked) {
            until = dlocki_most(until, dlocki_plus(acks->asked_at, factory->replicas_timeout_ms));
        }
    }
    return until;
}

/* Have the replicas held up this ask? A call gets one turn. A batch goes on long enough to meet the
 * new connection too, so its probes get turns for as long as the server keeps replying. */
static bool dlocki_lacks_turn(const dlocki_record *lock)
{
    const dlocki_node *node = lock->_home;
    if (!dlocki_acks_have_blocked(node, lock->_began_at)) {
        return false;
    }
    if (!lock->_is_probe || !dlocki_is_plain(node->factory)) {
        return !lock->_got_turn && dlocki_lacks_first_reply(lock);
    }

    const int64_t lately = node->factory->now - DLOCKI_SILENCE_MS - 2 * dlocki_prompt_ms(node);
    return node->link.worked_at > lately || dlocki_acks_have_blocked(node, lately);
}

/* The time of a call is up. If the call does without replicas, they must not make it fail: a reply
 * that is held back counts, and an ask that another call's WAIT has held up gets its turn. False:
 * the call times out. */
static DLOCKI_ATTRIBUTE((cold)) bool dlocki_acks_spare_call(dlocki_record *lock,
                                                            dlocki_deliver *deliver)
{
    dlock_factory *factory = lock->_factory;
    if (!dlocki_does_without_replicas(lock)) {
        return false;
    }

    dlocki_unacked *kept = dlocki_held_back(lock);
    if (kept != NULL) {
        dlocki_kept_give_up(lock->_home, kept, deliver);
        kept->flight.lock = NULL;
        return true;
    }

    if (lock->_phase != DLOCKI_PHASE_ASK || !dlocki_lacks_turn(lock)) {
        return false;
    }
    lock->_got_turn = true;
    lock->_deadline = dlocki_plus(dlocki_acks_block_until(factory), DLOCKI_SILENCE_MS);
    dlocki_timer_move(&factory->handles, lock, lock->_deadline);
    return true;
}

/* The connection has ended before its replies were confirmed. False: no call was affected. */
static bool dlocki_acks_cut(dlocki_node *node, const dlock_error *why)
{
    dlocki_acks *acks = node->acks;
    bool told = false;

    while (acks != NULL && acks->count > 0) {
        dlocki_record *lock = acks->kept[--acks->count].flight.lock;
        if (lock != NULL) {
            dlocki_feed_kind(node->factory, lock, DLOCKI_EVENT_CUT, why);
            told = true;
        }
    }
    return told;
}

static void dlocki_acks_clear(dlocki_acks *acks)
{
    if (acks != NULL) {
        memset(acks, 0, offsetof(dlocki_acks, kept));
    }
}
