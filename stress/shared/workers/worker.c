#include "stress/shared/workers/worker.h"

#include "dlock.h"
#include "stress/shared/program/program.h"
#include "stress/shared/workers/audit.h"
#include "stress/shared/workers/counter.h"
#include "stress/shared/workers/extras.h"
#include "stress/shared/workers/targets.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum {
    WRITES_MAX = 3,          /* of one hold                                             */
    LONG_HOLD_LEASES = 32,   /* so often a key is held beyond one lease, with renewals  */
    SEVERAL_ONE_IN = 4,      /* of the holds: may write more than once                  */
    DIRECT_ONE_IN = 4,
    GUARDED_ONE_IN = 4,      /* of the keys: they have counters on the server, too      */
    OWNER_MAX = 64,
    WRITER_ONE_IN = 5,       /* of the requests, if locks are shared                    */
    LOWER_LIMIT_ONE_IN = 4,  /* of the requests for a seat                              */
    SHORT_LEASE_ONE_IN = 4,  /* of the requests that are not renewed                    */
    SHORT_LEASE_PARTS = 3,   /* of a full lease                                         */
    LEASE_MIN_MS = 50,
    EXTEND_ONE_IN = 16,      /* of the holds: they begin with an extend                 */
    STALE_ONE_IN = 32,       /* of the holds: a stale extend reaches the server         */
    AUDIT_ONE_IN = 8,        /* of the prompt grants: the server is asked for the lease */
    PROMPT_MS = 10,
    SLOW_HOLD_LEASES = 2,    /* at most                                                 */
    STRUCK_LEAVING_ONE_IN = 8,
    NOTES_MAX = 128,         /* of one round, at most                                   */
    LOOK_MS = 50,            /* at least so often somebody who lingers looks            */
    SHORT_WAIT_MS = 20,      /* the longest of those who do not wait for long           */
    POLL_WAIT_MS = 50,
    POLL_DELAY_MS = 2,
    GATE_WAIT_MS = 500,
    GATE_LOOK_MS = 10,
    PROBE_RETRIES = 3,
    SWEEP_LEASES = 20,       /* of the dead, one after the other                        */
    SWEEP_MS = 5000,
    SWEEP_CALL_MS = 1000,
    RENEWAL_MS = 2           /* a validity that seems to grow by so little was rounded  */
};

enum { MANNER_SHARES = 23 };
static const int manner_shares[MANNER_COUNT] = {
    [MANNER_QUEUE] = 12, [MANNER_SHORT] = 3, [MANNER_POLL] = 3,
    [MANNER_RENEW] = 2,  [MANNER_ONCE] = 2,  [MANNER_BATCH] = 1};

/* This process. */
static struct worker {
    const struct work *work;
    struct witness *witness;
    struct tape *tape;
    struct place *place;
    int self;
    uint64_t random;
    int key;                    /* of this round                         */
    char name[WORKER_KEY_MAX];
    int64_t lease_ms;
    int64_t margin_ms;
    bool is_fenced;
    uint64_t fence;
    int seat;                   /* as in struct presence                 */
    bool guards;                /* it writes its counter on the server   */
    char owner[OWNER_MAX];      /* a copy: only the server may reject it */
    int64_t until;              /* the end of the validity, as last seen */
    int64_t promised;           /* the same, by the last extend's result */
    pthread_mutex_t asking_mutex;
    bool waited;                /* WAITING has been noted for this ask   */
    bool has_waited;            /* the same, for the lock that it holds  */
    bool is_unbacked;           /* OVERLONG has been noted for this hold */
    bool has_sent_stale;        /* STALE_EXTEND has been noted, ever     */
    bool slow;                  /* the reply took most of the lease      */
    bool prompt;                /* the acquire took less than PROMPT_MS  */
    bool patient;               /* it queues for longer than a lease     */
    bool asking;                /* WAITING may be noted                  */
    int64_t asked_at;
    int64_t inbox_since;        /* 0 = there is none now                 */
    bool in_line;               /* WAITING has been noted, as firm       */
    uint64_t asked;             /* acquires of a key that have ended     */
    uint64_t told;              /* of these, on_event knows so many      */
} me = {.asking_mutex = PTHREAD_MUTEX_INITIALIZER};

/* Here, so that the handler sees it. The second handle is for the partner key of a batch. */
static dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
static dlock_lock *const lock = &locks[0];

static void on_signal(int signal_number)
{
    (void)signal_number;
    dlock_cancel(lock);
}

/* 0 up to, not including, `below`. */
static uint64_t random_below(uint64_t below)
{
    me.random ^= me.random << 13;
    me.random ^= me.random >> 7;
    me.random ^= me.random << 17;
    return below == 0 ? 0 : (me.random >> 11) % below;
}

static void sleep_us(int64_t span)
{
    struct timespec left = {(time_t)(span / 1000000), (long)(span % 1000000) * 1000};
    nanosleep(&left, NULL);
}

void worker_key(const struct work *work, int key, char name[WORKER_KEY_MAX])
{
    snprintf(name, WORKER_KEY_MAX, "%s:%d", work->prefix, key);
}

/* ------------------------------------------------------------------------------------- notes */

static struct note note_of(int kind)
{
    return (struct note){.at = now_us(), .kind = (int16_t)kind, .key = (int16_t)me.key};
}

static void note(int kind, int code)
{
    struct note what = note_of(kind);
    what.code = code;
    tape_append(me.tape, &what);
}

/* A place in line is firm if the inbox stood before it was asked for, as long as it stands. The
 * judge can tell only for the usual lease whether a waiter has slept through its turn. */
static void note_waiting(bool has_inbox)
{
    bool firm = has_inbox && me.lease_ms == me.work->expiry_ms;
    me.in_line = firm;
    me.waited = true;
    atomic_store(&me.place->exposed, firm && me.patient ? now_us() : 0);
    note(NOTE_WAITING, firm ? 1 : 0);
}

/* The library may tell this in a thread of its own, and late: what it says about an earlier call
 * must not be taken for this one's. */
static void on_event(const dlock_event *event, void *user)
{
    (void)user;
    pthread_mutex_lock(&me.asking_mutex);
    if (event->kind == DLOCK_EVENT_ACQUIRED || event->kind == DLOCK_EVENT_NOT_ACQUIRED) {
        me.told++;
    } else if (event->inbox &&
               (event->kind == DLOCK_EVENT_CONNECTED || event->kind == DLOCK_EVENT_DISCONNECTED)) {
        /* In a cluster, the inbox that we relied on may have been that of another master. */
        me.inbox_since = event->kind == DLOCK_EVENT_CONNECTED ? now_us() : 0;
        if (me.asking && me.in_line) {
            note_waiting(false);
        }
    } else if (event->kind == DLOCK_EVENT_WAITING && me.asking && me.told == me.asked) {
        note_waiting(me.inbox_since != 0 && me.inbox_since < me.asked_at);
    }
    pthread_mutex_unlock(&me.asking_mutex);
}

/* `ended`: the number of keys whose acquires the call has ended. */
static void set_asking(bool asking, uint64_t ended)
{
    pthread_mutex_lock(&me.asking_mutex);
    me.asking = asking;
    me.slow = !asking && !me.waited && now_us() - me.asked_at > me.work->expiry_ms * 700;
    me.prompt = now_us() - me.asked_at < PROMPT_MS * INT64_C(1000);
    me.has_waited = me.waited;
    me.waited = false;
    me.asked_at = now_us();
    me.in_line = false;
    atomic_store(&me.place->exposed, 0);
    me.asked += ended;
    pthread_mutex_unlock(&me.asking_mutex);
}

static void be_at(enum whereabouts where)
{
    atomic_store(&me.place->key, me.key);
    atomic_store(&me.place->since, now_us());
    atomic_store(&me.place->where, where);
}

/* ---------------------------------------------------------------------------- asking, leaving */

/* The instant from which dlock_is_acquired says no, rounded down. The library counts whole
 * milliseconds; asked within one of them, the answer is exact. */
static int64_t validity_end(void)
{
    int64_t end = 0;
    for (int tries = 0; tries < 4; tries++) {
        int64_t before = now_us() / 1000;
        int64_t left = dlock_remaining_ms(lock);
        end = left > 0 ? (before + left) * 1000 : 0;
        if (now_us() / 1000 == before) {
            break;
        }
    }
    return end;
}

/* A request that is held back proves something only if its caller waits for the reply, and its
 * lease outlasts that wait. So all ask patiently for full leases, and holders extend often. */
static bool straggles(void)
{
    return atomic_load(&me.witness->straggles);
}

static enum manner choose_manner(void)
{
    int chosen = me.work->renews ? MANNER_RENEW : MANNER_QUEUE;
    if (!me.work->plain && !straggles()) {
        int left = (int)random_below(MANNER_SHARES);
        while (left >= manner_shares[chosen]) {
            left -= manner_shares[chosen++];
        }
    }
    return (enum manner)chosen;
}

static int choose_holders(void)
{
    if (me.work->limit_count == 0 || is_long_key(me.work->traits, me.key) ||
        random_below(WRITER_ONE_IN) == 0) {
        return 0;
    }

    /* A waiter with a lower limit keeps a seat empty. The next release then fills two seats. */
    int limit = me.work->limits[random_below((uint64_t)me.work->limit_count)];
    bool may_be_lower = (me.work->traits & TRAIT_LIMITS) != 0 && limit > 2;
    return may_be_lower && random_below(LOWER_LIMIT_ONE_IN) == 0 ? limit - 1 : limit;
}

static int64_t short_lease_ms(void)
{
    int64_t lease_ms = me.work->expiry_ms / SHORT_LEASE_PARTS;
    return lease_ms > LEASE_MIN_MS ? lease_ms : LEASE_MIN_MS;
}

/* A run without faults must lose no update. So a writer then has no lease that a busy machine
 * could let expire. */
static int64_t choose_lease(enum manner manner, int holders)
{
    bool writes = holders == 0 || holders == 1;
    bool may_be_short = me.work->mixed && manner != MANNER_RENEW &&
                        !is_long_key(me.work->traits, me.key) &&
                        (!writes || atomic_load(&me.witness->faulty));
    if (may_be_short && !straggles() && random_below(SHORT_LEASE_ONE_IN) == 0) {
        return short_lease_ms();
    }
    return full_lease_ms(me.work->traits, me.key, me.work->expiry_ms);
}

static dlock_options options_of(enum manner manner)
{
    dlock_options options = {.holders = choose_holders()};
    options.expiry_ms = choose_lease(manner, options.holders);
    options.wait_ms = me.work->wait_ms > 0 ? me.work->wait_ms : DLOCK_FOREVER;
    switch (manner) {
    case MANNER_SHORT:
        options.wait_ms = 1 + (int64_t)random_below(SHORT_WAIT_MS);
        break;
    case MANNER_POLL:
        options.no_queue = true;
        options.wait_ms = POLL_WAIT_MS;
        options.retry_delay_ms = POLL_DELAY_MS;
        break;
    case MANNER_RENEW:
        options.auto_renew = true;
        break;
    case MANNER_ONCE:
        options.wait_ms = 0;
        break;
    case MANNER_BATCH:
        options.wait_ms = POLL_WAIT_MS;
        break;
    default:
        break;
    }

    /* Stragglers and long waits are rare, and a label or no_fence would bypass the code that they
     * are meant to test. */
    bool is_rare = straggles() || is_long_key(me.work->traits, me.key);
    if (me.work->mixed && !is_rare) {
        extras_draw(&options, manner, short_lease_ms(), random_below);
    }
    return options;
}

/* Only this round's key is judged. dlock sorts a batch, so one partner key sorts before it, and the
 * other usually after it. */
static bool acquire_with_partner(dlock_factory *factory, const dlock_options *options)
{
    char partner[WORKER_KEY_MAX];
    worker_key(me.work, random_below(2) == 0 ? -1 : me.work->keys, partner);

    const char *keys[] = {me.name, partner};
    return dlock_acquire_all(factory, locks, keys, 2, options);
}

/* A degraded hold is no hold, and counts as a refusal. Returns the code of the result. */
static int acquire(dlock_factory *factory, enum manner manner, const dlock_options *options)
{
    struct attempt attempt;
    attempt_begin(&attempt, factory, options->wait_ms);
    set_asking(true, 0);
    bool entered = manner == MANNER_BATCH ? acquire_with_partner(factory, options)
                                          : dlock_acquire(factory, lock, me.name, options);
    set_asking(false, attempt_end(&attempt, factory));
    if (!entered) {
        return dlock_why(lock)->code;
    }
    if (!dlock_is_degraded(lock)) {
        return DLOCK_OK;
    }

    /* A short wait can end before the first reply of a server that works. */
    bool may_lack_reply = manner != MANNER_ONCE && !me.has_waited;
    if (attempt.was_smooth && !may_lack_reply) {
        note(NOTE_DEGRADED, 0);
    }
    (void)dlock_release(lock);
    return DLOCK_UNREACHABLE;
}

static bool ask(dlock_factory *factory, enum manner manner)
{
    dlock_options options = options_of(manner);
    me.lease_ms = options.expiry_ms;
    me.margin_ms = options.margin_ms;
    me.is_fenced = !options.no_fence;
    be_at(WAITING);
    note(NOTE_ASKED, manner);
    me.patient = manner == MANNER_QUEUE || manner == MANNER_RENEW;
    int code = acquire(factory, manner, &options);
    if (code != DLOCK_OK) {
        note(NOTE_REFUSED, code);
        be_at(OUTSIDE);
        return false;
    }
    int seat = dlock_seat(lock);
    int holders = options.holders == 1 ? 0 : options.holders;
    me.seat = holders == 0 ? SEAT_ALONE : seat;
    me.fence = dlock_fence(lock);
    me.is_unbacked = false;
    me.promised = 0;
    me.guards =
        me.work->counter_url != NULL && me.seat != SEAT_READER && me.key % GUARDED_ONE_IN == 0;
    snprintf(me.owner, sizeof me.owner, "%s", dlock_owner(lock));
    me.until = validity_end();
    be_at(HOLDING);
    struct note what = note_of(NOTE_ENTERED);
    what.code = me.is_fenced ? 0 : 1;
    what.fence = me.fence;
    what.until = me.until;
    what.holders = (int16_t)holders;
    what.seat = (int16_t)seat;
    tape_append(me.tape, &what);
    atomic_fetch_add(&me.witness->acquired[me.self], 1);
    return true;
}

/* Where a server is slow, a process spends most of its hold in giving back; the nemesis, which
 * strikes holders, shall find most of them at work. */
static void give_back(void)
{
    if (random_below(STRUCK_LEAVING_ONE_IN) != 0) {
        be_at(OUTSIDE);
    }
    note(NOTE_LEAVING, DLOCK_OK);
    bool was_ours = dlock_release(lock);
    note(NOTE_LEFT, was_ours ? DLOCK_OK : dlock_why(lock)->code);
    be_at(OUTSIDE);
}

/* ----------------------------------------------------------------------------------- witness */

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

/* A stopped replica confirms nothing, and nor does a quorum's server that must still abstain. */
static bool is_unconfirmed(void)
{
    int64_t began = me.until - (me.lease_ms - me.margin_ms) * 1000;
    int64_t lag_since = atomic_load(&me.witness->lag_since);
    int64_t erased_at = atomic_load(&me.witness->erased_at);
    int64_t votes_at = erased_at + abstain_ms_for(me.work->expiry_ms) * 1000;

    bool lacks_replicas = lag_since != 0 && began > lag_since;
    bool lacks_votes = erased_at != 0 && began > erased_at && now_us() < votes_at;
    return lacks_replicas || lacks_votes;
}

/* Checks a new validity. A server's clock may be 1 % fast, and enough servers must confirm a lease.
 * Two holders would show a mistake here only in a gap of milliseconds, or after a crash. */
static void witness_validity(void)
{
    if (is_unconfirmed()) {
        suspect(note_of(NOTE_UNCONFIRMED));
    }
    witness_lease_ends(now_us() + me.lease_ms * 990);
}

static struct claim own_claim(void)
{
    return (struct claim){.key = me.key, .owner = me.owner, .is_shared = me.seat != SEAT_ALONE};
}

/* The server must store the lock for as long as the holder relies on it. */
static void audit(void)
{
    const struct claim claim = own_claim();
    witness_lease_ends(audit_lease_ends(me.work, &claim));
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

/* Is it still ours? Notes a validity that has grown, or that it has ended. */
static bool still_inside(void)
{
    int64_t until = validity_end();
    if (until == 0) {
        note(NOTE_STALE, dlock_why(lock)->code);
        return false;
    }
    if (until > me.until + RENEWAL_MS * 1000) {
        struct note what = note_of(NOTE_RENEWED);
        me.until = until;
        what.until = until;
        tape_append(me.tape, &what);
        show_until(until);
        witness_validity();
    }
    return true;
}

/* --------------------------------------------------------------------------------- the ledgers */

/* Nothing stands between the write and the growing of the tape, so that a kill does not tear them
 * apart. */
static void write_plainly(uint64_t before)
{
    struct note *what = tape_slot(me.tape);
    *what = note_of(NOTE_WROTE);
    what->fence = me.fence;
    what->before = before;
    what->after = before + 1;
    atomic_store(&me.witness->ledger[me.key], before + 1);
    what->until = now_us();
    tape_grow(me.tape);
}

/* `taken` false: the store has turned away the reading already. */
static void write_fenced(bool taken, uint64_t before)
{
    struct note *what = tape_slot(me.tape);
    *what = note_of(NOTE_FENCED);
    what->fence = me.fence;
    what->before = before;
    what->after = before + 1;
    taken = taken && store_write(&me.witness->fenced_ledger[me.key], me.self, me.fence, before + 1);
    what->code = taken ? 0 : 1;
    what->until = now_us();
    tape_grow(me.tape);
}

static int counter_seat(void)
{
    return me.seat == SEAT_ALONE ? 0 : me.seat;
}

static uint64_t read_guarded(void)
{
    uint64_t value = 0;
    if (me.guards && !counter_read(me.work, me.key, counter_seat(), &value)) {
        me.guards = false;
        note(NOTE_GUARDED, GUARDED_FAILED);
    }
    return value;
}

/* A write without a reply may still arrive. So it is the last one of this hold. */
static void write_guarded(uint64_t before)
{
    if (me.guards) {
        struct note what = note_of(NOTE_GUARDED);
        what.before = before;
        what.code =
            (int)counter_write(me.work, me.key, counter_seat(), me.owner, before + 1, &what.after);
        what.until = now_us();
        tape_append(me.tape, &what);
        me.guards = what.code == GUARDED_WRITTEN;
    }
}

/* A little work between the reading and the writing, of both ledgers; the lock is asked before it,
 * as a careful program does, and nothing more can be done: the process may be stopped just then. */
static bool read_modify_write(int64_t hold_us)
{
    uint64_t guarded = read_guarded();
    uint64_t fenced = 0;
    uint64_t plain = atomic_load(&me.witness->ledger[me.key]);
    bool taken =
        me.is_fenced && store_read(&me.witness->fenced_ledger[me.key], me.self, me.fence, &fenced);
    if (!still_inside()) {
        return false;
    }
    /* Most grants are direct, so the nemesis is shown more of the hand-offs. */
    bool shown = me.has_waited || random_below(DIRECT_ONE_IN) == 0;
    int64_t lure_us = atomic_load(&me.witness->lure_us);
    atomic_store(&me.place->exposed, shown || lure_us > 0 ? now_us() + lure_us : 0);
    sleep_us(hold_us + lure_us);
    atomic_store(&me.place->exposed, 0);
    write_plainly(plain);
    if (me.is_fenced) {
        write_fenced(taken, fenced);
    }
    write_guarded(guarded);
    return true;
}

/* A sharer only reads the ledger. The store must accept its fence, even after other sharers have
 * joined. The holder of a seat also writes that seat's counter. */
static bool read_only(int64_t hold_us)
{
    uint64_t guarded = read_guarded();
    uint64_t value = 0;
    if (!still_inside()) {
        return false;
    }
    atomic_store(&me.place->exposed, me.guards ? now_us() : 0);
    sleep_us(hold_us);
    atomic_store(&me.place->exposed, 0);
    if (me.is_fenced &&
        !store_read(&me.witness->fenced_ledger[me.key], me.self, me.fence, &value)) {
        write_fenced(false, value);
    }
    write_guarded(guarded);
    return true;
}

static int64_t look_us(void)
{
    return me.lease_ms < 10 * LOOK_MS ? me.lease_ms * 100 : LOOK_MS * 1000;
}

/* Looks again and again whether the renewal keeps its word. */
static bool linger(int64_t span_us)
{
    int64_t end = now_us() + span_us;
    bool inside = true;
    while (inside && now_us() < end && atomic_load(&me.witness->ending) == 0) {
        sleep_us(look_us());
        audit();
        inside = still_inside();
    }
    return inside;
}

/* For how long somebody stays before it does anything; now and then longer than a lease. */
static int64_t choose_stay(enum manner manner)
{
    if (me.slow && !me.work->plain) {   /* to the end of the lease that the server has counted */
        return me.work->expiry_ms * 300;
    }
    int64_t now = now_us();
    int64_t due = atomic_load(&me.witness->long_hold_at);
    int64_t next = now + LONG_HOLD_LEASES * me.work->expiry_ms * 1000 / me.work->keys;
    bool longer = manner == MANNER_RENEW && !me.work->plain && now >= due &&
                  atomic_compare_exchange_strong(&me.witness->long_hold_at, &due, next) && due != 0;
    return longer ? me.work->expiry_ms * 1200 : me.work->stay_ms * 1000;
}

/* An extend for less than the rest of the lease must shorten no lease, ours or a sharer's.
 * After a success, a program may rely on the new lease without reading the validity. */
static bool extend(void)
{
    bool is_short = random_below(SHORT_LEASE_ONE_IN) == 0 && !straggles();
    int64_t lease_ms = is_short ? short_lease_ms() : me.lease_ms;
    int64_t called_at = now_us();
    if (dlock_extend(lock, is_short ? lease_ms : 0)) {
        me.promised = called_at + lease_ms * 900 - me.margin_ms * 1000;
    }

    bool inside = still_inside();
    audit();
    return inside;
}

/* Half of a slow key's holds are brief, so that sharers come and go beside a long one. */
static int64_t choose_occupation(void)
{
    if (is_long_key(me.work->traits, me.key)) {
        return LONG_LEASE_MS * INT64_C(1000);
    }
    if (!target_is_slow(me.work, me.key) || random_below(2) == 0) {
        return 0;
    }
    return (int64_t)random_below((uint64_t)me.lease_ms * 1000 * SLOW_HOLD_LEASES);
}

static bool should_stay(int64_t end)
{
    if (is_long_key(me.work->traits, me.key)) {
        return now_us() < end && !target_is_overdue(me.work, me.self);
    }
    return now_us() < end || target_is_gathered(me.work, me.key);
}

/* Keeps a target key after the work. A holder that does not renew leaves just before its validity
 * ends, when its release must still find the lock. */
static void occupy(enum manner manner)
{
    int64_t end = now_us() + choose_occupation();
    bool renews = random_below(2) == 0 && !is_long_key(me.work->traits, me.key);
    bool inside = true;

    while (inside && should_stay(end)) {
        int64_t left_us = me.until - now_us();
        bool runs_out = manner != MANNER_RENEW && left_us < 3 * look_us() / 2;
        if (runs_out || atomic_load(&me.witness->ending) != 0 || tape_left(me.tape) < NOTES_MAX) {
            return;
        }

        sleep_us(look_us());
        audit();
        renews = renews ||
                 (target_is_gathered(me.work, me.key) && atomic_load(&me.witness->stay_renews));
        bool is_due = renews && manner != MANNER_RENEW && left_us < me.lease_ms * 800;
        inside = is_due || straggles() ? extend() : still_inside();
    }
}

static void work_inside(enum manner manner)
{
    int64_t hold_us = me.work->hold_us;
    bool several = !me.work->plain && random_below(SEVERAL_ONE_IN) == 0;
    int writes = several ? 1 + (int)random_below(WRITES_MAX) : 1;
    bool inside = linger(choose_stay(manner));
    if (inside && me.work->mixed && random_below(EXTEND_ONE_IN) == 0) {
        inside = extend();
    }
    for (int i = 0; inside && i < writes; i++) {
        int64_t span_us = hold_us / 2 + (int64_t)random_below((uint64_t)hold_us + 1);
        inside = me.seat == SEAT_ALONE ? read_modify_write(span_us) : read_only(span_us);
    }
    if (inside && me.work->mixed) {
        occupy(manner);
    }
}

/* ---------------------------------------------------------------------------------------- life */

/* The number of processes that a key needs to fill its seats and still have waiters. A slow key
 * keeps its processes for long, so it gets fewer. */
static int crowd_needed(int key)
{
    int most = 0;
    if (is_long_key(me.work->traits, key)) {
        return 2;
    }
    for (int i = 0; i < me.work->limit_count; i++) {
        most = me.work->limits[i] > most ? me.work->limits[i] : most;
    }
    int share = (me.work->processes + me.work->keys - 1) / me.work->keys;
    bool has_rival = share > 1;
    return most + share + (has_rival && target_is_slow(me.work, key) ? 0 : 1);
}

/* A fault can block a key for a whole lease. If all processes queued there, nothing else would be
 * tested meanwhile. So during faults a key gets only the processes that it needs. At other times
 * the first keys are preferred, which gives long queues. A slow key is always limited.
 *
 * A waiter sleeps until the lease ends. So a process that soon gives up may try any key, and finds
 * a lock that was lost early. */
static int choose_key(enum manner manner)
{
    int crowds[KEYS_MAX] = {0};
    int keys = me.work->keys;
    int key = (int)random_below((uint64_t)keys);
    if (!atomic_load(&me.witness->faulty) && !straggles()) {
        key = (int)random_below((uint64_t)key + 1);
        if (!target_is_slow(me.work, key)) {
            return key;
        }
    }
    if (me.work->mixed && (manner == MANNER_SHORT || manner == MANNER_ONCE)) {
        return key;
    }
    for (int other = 0; other < me.work->processes; other++) {
        const struct place *place = &me.witness->places[other];
        crowds[atomic_load(&place->key)] += atomic_load(&place->where) != OUTSIDE;
    }
    if (is_long_key(me.work->traits, LONG_KEY) && crowds[LONG_KEY] < crowd_needed(LONG_KEY)) {
        return LONG_KEY;
    }
    for (int tried = 0; tried < keys && crowds[key] >= crowd_needed(key); tried++) {
        key = (key + 1) % keys;
    }
    return key;
}

/* Leaves the key free, so that the acquire succeeds after it was held back. A new process must
 * first connect, because the failover waits for that. */
static void await_gate(void)
{
    int64_t end = now_us() + GATE_WAIT_MS * INT64_C(1000);
    bool may_wait = me.asked > 0 && !target_is_gathered(me.work, me.key);

    while (may_wait && atomic_load(&me.witness->awaits_gate) && now_us() < end) {
        sleep_us(GATE_LOOK_MS * INT64_C(1000));
    }
}

static void one_round(dlock_factory *factory)
{
    enum manner manner = choose_manner();
    me.key = choose_key(manner);
    worker_key(me.work, me.key, me.name);
    await_gate();
    if (ask(factory, manner)) {
        witness_enter();
        witness_fence();
        witness_validity();
        if (!me.prompt || random_below(AUDIT_ONE_IN) == 0) {
            audit();
        }
        provoke_stale_extend();
        work_inside(manner);
        show_until(0);
        give_back();
        if (manner == MANNER_BATCH) {
            (void)dlock_release(&locks[1]);
        }
    }
    sleep_us((int64_t)random_below(4 * (uint64_t)me.work->hold_us + 1));
}

static dlock_factory *open_factory(void)
{
    dlock_config config = {.on_event = on_event,
                           .client_name = me.work->prefix,
                           .replicas = me.work->replicas,
                           .tls_insecure = me.work->any_certificate};
    dlock_error error;
    dlock_factory *factory = dlock_open(me.work->url, &config, &error);
    if (factory == NULL) {
        complain("%s", error.text);
    }
    return factory;
}

static void close_factory(dlock_factory *factory)
{
    dlock_stats stats;
    dlock_stats_get(factory, &stats);
    int64_t began = now_us();
    dlock_close(factory);
    int64_t took = now_us() - began;
    me.inbox_since = 0;   /* nobody calls on_event any more */
    atomic_fetch_add(&me.witness->connections[me.self], stats.connects);
    if (took > atomic_load(&me.witness->longest_close[me.self])) {
        atomic_store(&me.witness->longest_close[me.self], took);
    }
}

int worker_run(const struct work *work, int self, uint64_t birth)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    me.work = work;
    me.witness = work->witness;
    me.self = self;
    me.tape = &work->witness->tapes[self];
    me.place = &work->witness->places[self];
    me.random =
        (work->seed + birth * PROCESSES_MAX + (uint64_t)self + 1) * UINT64_C(0x9e3779b97f4a7c15);
    sigaction(SIGTERM, &action, NULL);
    dlock_factory *factory = open_factory();
    while (factory != NULL && atomic_load(&me.witness->ending) == 0) {
        if (tape_left(me.tape) < NOTES_MAX) {
            atomic_store(&me.witness->full, 1);
            break;
        }
        one_round(factory);
        if (work->anew) {
            close_factory(factory);
            factory = open_factory();
        }
    }
    if (factory == NULL) {
        return 1;
    }
    close_factory(factory);
    return 0;
}

/* A short lease can expire on a busy machine. That says nothing about the server. */
static bool probe(dlock_factory *factory, const char *name, int64_t expiry_ms, int holders)
{
    dlock_options options = {
        .expiry_ms = expiry_ms, .retry_count = PROBE_RETRIES, .holders = holders};
    return dlock_acquire(factory, lock, name, &options) &&
           (dlock_release(lock) || dlock_why(lock)->code == DLOCK_LOST);
}

bool worker_probe(const struct work *work, char *why, size_t room)
{
    dlock_config config = {.replicas = work->replicas};
    dlock_error error;
    char name[WORKER_KEY_MAX];
    dlock_factory *factory = dlock_open(work->url, &config, &error);
    if (factory == NULL) {
        snprintf(why, room, "%s", error.text);
        return false;
    }
    worker_key(work, 0, name);
    bool good = probe(factory, name, work->expiry_ms, 0);
    for (int i = 0; good && i < work->limit_count; i++) {
        good = probe(factory, name, work->expiry_ms, work->limits[i]);
    }
    if (!good) {
        snprintf(why, room, "%s", dlock_why(lock)->text);
    }
    dlock_close(factory);
    return good;
}

/* Waits for the lock in short calls, so that the user can end the wait between them. */
static bool sweep_acquire(dlock_factory *factory, const char *name, int64_t expiry_ms,
                          bool (*is_interrupted)(void))
{
    const dlock_options options = {.expiry_ms = expiry_ms, .wait_ms = SWEEP_CALL_MS};
    int64_t ends_us = now_us() + (SWEEP_LEASES * expiry_ms + SWEEP_MS) * 1000;
    while (!dlock_acquire(factory, lock, name, &options)) {
        int code = dlock_why(lock)->code;
        bool may_change = code == DLOCK_TIMEOUT || code == DLOCK_UNREACHABLE;
        if (!may_change || now_us() >= ends_us || is_interrupted()) {
            return false;
        }
    }
    return true;
}

/* What the dead have left in line is cleared by whoever comes after them, and what a connection
 * that does not know yet keeps alive lasts a lease. That no server answers is not the lock's, and
 * is waited for once, not again for each key. */
static bool swept(dlock_factory *factory, const char *name, int64_t expiry_ms,
                  bool (*is_interrupted)(void))
{
    static bool unreachable;
    dlock_info info;
    dlock_error error;
    if (unreachable) {
        return true;
    }
    if (!sweep_acquire(factory, name, expiry_ms, is_interrupted) || !dlock_release(lock)) {
        unreachable = dlock_why(lock)->code == DLOCK_UNREACHABLE;
        if (is_interrupted()) {
            return true;
        }
        complain("at the end, %s: %s", name, dlock_why(lock)->text);
        return unreachable;
    }
    bool held = dlock_inspect(factory, name, 0, &info, &error);
    if (held || error.code != DLOCK_OK) {
        complain("at the end, %s: %s", name, held ? "is held by nobody who lives" : error.text);
        return error.code == DLOCK_UNREACHABLE;
    }
    if (info.waiters > 0) {
        complain("at the end, %s: %lld in line who do not live", name, (long long)info.waiters);
    }
    return info.waiters == 0;
}

bool worker_sweep(const struct work *work, int key, bool (*is_interrupted)(void))
{
    char name[WORKER_KEY_MAX];
    dlock_factory *factory = dlock_open(work->url, NULL, NULL);
    worker_key(work, key, name);
    int64_t lease_ms = full_lease_ms(work->traits, key, work->expiry_ms);
    bool good = factory != NULL && swept(factory, name, lease_ms, is_interrupted);
    dlock_close(factory);
    return good;
}
