/* Compares a holder's claim with the claims of other processes, and with the servers. */
#ifndef WORKER_CLAIMS_H
#define WORKER_CLAIMS_H

#include "stress/shared/workers/audit.h"
#include "stress/shared/workers/parts/asking.h"

enum {
    STALE_ONE_IN = 32,   /* of the holds: a stale extend reaches the server */
    EXCESS_MS = 25,      /* a stored lease may be rounded up, or a clock be corrected */
    LATE_LEASES = 3,     /* after max_hold_ms: a renewal and a failover's check can be sent late */
    NEAR_TRIPS = 4,      /* round trips to a near server fit into a lease */
    RENEWAL_MS = 2       /* a validity that seems to grow by so little was rounded */
};

static void suspect(struct note what)
{
    tape_append(me.tape, &what);
    atomic_fetch_add(&me.witness->suspicions[me.self], 1);
    atomic_store(&me.witness->suspect_since,
                 me.asked_at - full_lease_ms(me.work->traits, me.key, me.work->expiry_ms) * 1000);
}

static void show_until(int64_t until)
{
    witness_show(me.witness, me.key, me.self, (struct presence){until, me.seat});
}

/* No other process may have a conflicting claim with validity left. */
static void witness_enter(void)
{
    show_until(me.until);
    for (int other = 0; other < me.work->processes; other++) {
        int64_t until = other == me.self ? 0 : witness_conflict(me.witness, me.key, other, me.seat);
        if (until > now_us() && dlock_is_acquired(lock)) {
            struct note what = note_of(NOTE_CLASH);
            what.other = other;
            what.until = until;
            suspect(what);
        }
    }
}

/* Who wrote down a fence was granted it before. If it is not below ours, and ours is valid still,
 * then two are, or fences do not grow. */
static void witness_fence(void)
{
    uint64_t seen;
    if (me.is_fenced && !witness_fence_grows(me.witness, me.key, me.fence, me.seat, &seen) &&
        dlock_is_acquired(lock)) {
        struct note what = note_of(NOTE_OLD_FENCE);
        what.fence = me.fence;
        what.before = seen;
        suspect(what);
    }
}

static void witness_lease_ends(int64_t stored_until)
{
    int64_t ends = stored_until - me.margin_ms * 1000;
    bool relies_on_more = me.until > ends || me.promised > ends;
    if (relies_on_more && !me.is_unbacked) {
        struct note what = note_of(NOTE_OVERLONG);
        what.until = ends;
        what.after = (uint64_t)(me.until > me.promised ? me.until : me.promised);
        suspect(what);
        me.is_unbacked = true;
    }
}

/* A lock that lasts too long gives no second holder, but blocks its rivals if its holder fails. */
static void suspect_overdrawn(void)
{
    if (!me.is_overdrawn && now_us() < me.until) {
        suspect(note_of(NOTE_OVERDRAWN));
        me.is_overdrawn = true;
    }
}

static bool outlasts_max_hold(void)
{
    int64_t most_ms = me.options.max_hold_ms + LATE_LEASES * me.lease_ms;
    return me.options.max_hold_ms != 0 && me.until > me.leased_at + most_ms * 1000;
}

/* A clock that is set back lengthens every lease. Only on private servers is that known. */
static bool has_steady_clock(void)
{
    bool is_private = (me.work->traits & TRAIT_PRIVATE) != 0;
    return is_private && atomic_load(&me.witness->clock_set_at) < me.round_at;
}

/* The most of a lease that the holder may rely on. A server's clock may be 1 % fast, and a renewed
 * lock must allow for 10 %. */
static int64_t reliable_us(int64_t lease_ms)
{
    return lease_ms * (me.options.auto_renew ? 900 : 990);
}

/* A stopped replica confirms nothing, and nor does a quorum's server that must still abstain. */
static bool is_unconfirmed(void)
{
    int64_t began = me.until - (reliable_us(me.lease_ms) - me.margin_ms * 1000);
    int64_t lag_since = atomic_load(&me.witness->lag_since);
    int64_t erased_at = atomic_load(&me.witness->erased_at);
    int64_t votes_at = erased_at + abstain_ms_for(me.work->expiry_ms) * 1000;

    bool lacks_replicas = lag_since != 0 && began > lag_since;
    bool lacks_votes = erased_at != 0 && began > erased_at && now_us() < votes_at;
    return lacks_replicas || lacks_votes;
}

/* Checks a new validity. It must allow for clock drift, and enough servers must confirm a lease.
 * Two holders would show a mistake here only in a gap of milliseconds, or after a crash. */
static void witness_validity(void)
{
    if (is_unconfirmed()) {
        suspect(note_of(NOTE_UNCONFIRMED));
    }
    if (outlasts_max_hold()) {
        suspect_overdrawn();
    }
    witness_lease_ends(now_us() + reliable_us(me.lease_ms));
}

static struct claim own_claim(void)
{
    return (struct claim){.key = me.key, .owner = me.owner, .is_shared = me.seat != SEAT_ALONE};
}

/* The server must store the lock for as long as the holder relies on it, and for no longer than
 * the holder has asked. */
static void audit(void)
{
    const struct claim claim = own_claim();
    const struct stored stored = audit_lease(me.work, &claim);

    witness_lease_ends(stored.ends_by);
    if (stored.least_ms > me.lease_ms + EXCESS_MS && has_steady_clock()) {
        suspect_overdrawn();
    }
}

/* A stale extend must not shorten our lease, and must fail if its owner holds nothing. Each process
 * sends both kinds in its first hold, so that even a short run has them. */
static void provoke_stale_extend(void)
{
    struct claim claim = own_claim();
    bool is_due = !me.has_sent_stale || random_below(STALE_ONE_IN) == 0;
    if (!is_due || !audit_send_stale_extend(me.work, &claim)) {
        return;
    }
    me.has_sent_stale = true;
    note(NOTE_STALE_EXTEND, 0);

    claim.owner = "dl1-ffffffffffffffffffffffffffffffff";
    if (audit_send_stale_extend(me.work, &claim)) {
        suspect(note_of(NOTE_WRONG_OWNER));
    }
    audit();
}

static void move_claim(int kind, int64_t until)
{
    struct note what = note_of(kind);
    me.until = until;
    what.until = until;
    tape_append(me.tape, &what);
    show_until(until);
}

static void lengthen_claim(int64_t until)
{
    if (until > me.until + RENEWAL_MS * 1000) {
        move_claim(NOTE_RENEWED, until);
        witness_validity();
    }
}

/* Call this before a request that may end the lock early. */
static void shorten_claim(int64_t until)
{
    me.promised = 0;
    if (until < me.until) {
        move_claim(NOTE_SHORTENED, until);
    }
}

/* Is it still ours? Notes a validity that has grown, or that it has ended. */
static bool still_inside(void)
{
    int64_t until = validity_end();
    if (until == 0) {
        note(NOTE_STALE, dlock_why(lock)->code);
        watch_await_loss();
        return false;
    }
    lengthen_claim(until);
    return true;
}

static bool loop_renews(void)
{
    return me.style == STYLE_LOOP && me.options.auto_renew && me.options.max_hold_ms == 0;
}

/* A renewal takes as long as an acquire of a free lock, and has at least half a lease for that. */
static bool is_server_near(void)
{
    int64_t usable_us = (me.options.expiry_ms - me.margin_ms) * 1000;
    return NEAR_TRIPS * atomic_load(&me.witness->quickest_us[me.key]) < usable_us;
}

/* As still_inside(), after a sleep, in which only a renewal can have lengthened the validity. */
static bool still_renewed(void)
{
    int64_t before = me.until;
    bool inside = still_inside();
    bool was_renewed = me.until > before + me.lease_ms * 100;   /* by more than rounding */
    if (loop_renews() && (!inside || was_renewed)) {
        call_count(me.witness, inside ? CALL_LOOP_RENEWAL : CALL_LOOP_EXPIRY);
    }
    if (loop_renews() && !inside && is_server_near()) {
        call_count(me.witness, CALL_NEAR_EXPIRY);
    }
    return inside;
}

#endif /* WORKER_CLAIMS_H */
