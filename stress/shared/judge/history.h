/* What `mutex` and `network` note while its processes run, and what is read out of it afterwards.
 *
 * Every process appends to a tape of its own in shared memory, so that what it noted stays when it
 * is killed: a note counts from the moment `count` has grown (release; readers acquire). One clock
 * for all: CLOCK_BOOTTIME in microseconds, which is the clock that the library keeps. */
#ifndef HISTORY_H
#define HISTORY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum note_kind {
    NOTE_ASKED,     /* dlock_acquire is about to be called; code: enum manner                  */
    NOTE_WAITING,   /* the library says that it waits; code 1: in line, its inbox stands; code 0:
                       perhaps not in line, or, after a 1, not any more for certain            */
    NOTE_ENTERED,   /* it answered true; fence, and `until`: the end of its validity; code 1:
                       with no_fence                                                           */
    NOTE_REFUSED,   /* it answered false; code                                                 */
    NOTE_RENEWED,   /* still inside, and the validity has grown: `until`                       */
    NOTE_WROTE,     /* an unprotected read-modify-write of the ledger: `before` -> `after`     */
    NOTE_FENCED,    /* the same into the fenced ledger; code 0: taken, 1: turned away          */
    NOTE_GUARDED,   /* a write through DLOCK_IF_HELD: `before` was read, and `after` was
                       overwritten; code: enum guarded                                         */
    NOTE_STALE,     /* dlock_is_acquired said false inside: the process stopped working there  */
    NOTE_LEAVING,   /* dlock_release is about to be called; without LEFT, the lock expires     */
    NOTE_LEFT,      /* it answered; code, DLOCK_OK: it was still ours                          */
    NOTE_CLASH,     /* the witness found `other` inside, whose validity ends `until`, later    */
    NOTE_OLD_FENCE, /* valid, and yet the witness had seen fence `before`, not below ours      */
    NOTE_OVERLONG,  /* it relies on the lock until `after`; the server may expire it at `until` */
    NOTE_OVERDRAWN,     /* its lock lasts longer than it has asked for                         */
    NOTE_WRONG_OWNER,   /* a server has accepted an extend from an owner that holds nothing    */
    NOTE_UNCONFIRMED,   /* its lease began while too few servers could confirm it              */
    NOTE_DEGRADED,      /* fail_open applied, although the process saw no sign of an outage    */
    NOTE_STALE_EXTEND,  /* a server has run an extend for less than the holder relies on       */
    NOTE_SHORTENED,     /* still inside, but from now on it relies only on `until`             */
    NOTE_GARBLED,       /* dlock has closed a connection because of an invalid reply           */
    NOTE_BREACH,        /* between holds: see breaches.h. code: enum finding_kind; `until`: only
                           a later fault can explain it                                        */
    NOTE_DIED       /* the process ended, or was killed, then; noted by the parent; code: the
                       signal, 0 = none                                                        */
};

enum guarded {
    GUARDED_WRITTEN,
    GUARDED_REJECTED,   /* the server replied LOST                      */
    GUARDED_FAILED      /* no reply or another error, also for the read */
};

/* How a process asks. */
enum manner {
    MANNER_QUEUE,   /* stands in line, for long                */
    MANNER_SHORT,   /* stands in line, but for a short time    */
    MANNER_POLL,    /* no_queue                                */
    MANNER_RENEW,   /* stands in line, and auto_renew          */
    MANNER_ONCE,    /* makes one attempt                       */
    MANNER_BATCH,   /* dlock_acquire_all, with a partner key   */
    MANNER_RETRY,   /* retry_count, with or without the queue  */
    MANNER_COUNT
};

/* What the workers count. CALL_ name, name in the JSON, and what it is. */
#define CALLS(X) \
    X(RETRY, "with_retries", "acquires with retry_count") \
    X(EXHAUSTED, "out_of_retries", "of these used up their retries") \
    X(MISCOUNTED, "odd_retries", "of those had too short pauses, or other attempts") \
    X(ENDLESS, "with_endless_retries", "acquires with more retries than they can use up") \
    X(CANCEL, "cancelled", "tokens cancelled before a call, or at a random time") \
    X(CANCEL_AT_GRANT, "cancelled_at_grant", "tokens cancelled as a grant could arrive") \
    X(CLEANED, "checked_for_leftovers", \
      "failed acquires and releases without a callback were audited") \
    X(STARTED_ACQUIRE, "started_acquires", "non-blocking acquires") \
    X(LOOP_WAIT, "loop_waits", "of these could wait in an event loop") \
    X(LOOP_TIMEOUT, "loop_timeouts", "of those timed out") \
    X(LOOP_LATE, "late_loop_timeouts", "of those ended over 50 ms late") \
    X(TIMEOUT, "timeouts", "blocking acquires timed out") \
    X(LATE, "late_timeouts", "of these ended over 50 ms late") \
    X(STARTED_RELEASE, "started_releases", "non-blocking releases") \
    X(LOOP_RENEWAL, "loop_renewals", "renewals seen in an event loop") \
    X(LOOP_EXPIRY, "loop_expiries", \
      "locks with auto_renew ended in a loop, as faults or delays can cause") \
    X(NEAR_EXPIRY, "near_loop_expiries", "of these had a server near enough for a renewal") \
    X(OVERSLEPT, "overslept", "acquires whose loop was blocked for a lease, on purpose") \
    X(WATCHED, "with_on_lost", "acquires with on_lost") \
    X(ON_LOST, "on_lost", "calls of on_lost") \
    X(THREAD, "thread_acquires", "acquires by further threads on a factory") \
    X(DRILL, "cut_off", "calls were cut off from all servers, on purpose") \
    X(CRASH, "crashes", "crashes of a further server, beside six renewed locks") \
    X(PUT_BACK, "put_back", "of those locks were put back") \
    X(LATE_HOLDER, "late_holders", "were missing after the first second, which is no violation")

#define CALL(name, text, means) CALL_##name,
enum call_kind { CALLS(CALL) CALL_KINDS };
#undef CALL

/* The calls on a handle, blocking or not. VERB_ name, and what it is. */
#define VERBS(X) \
    X(NONE, "no call") \
    X(ACQUIRE, "an acquire") \
    X(BATCH, "dlock_acquire_all()") \
    X(ADOPT, "dlock_adopt()") \
    X(EXTEND, "an extend or a job's call") \
    X(RELEASE, "a release") \
    X(UNAWAITED, "a release without a callback") \
    X(RELEASE_AFTER, "dlock_release_after()") \
    X(FORGET, "dlock_forget()") \
    X(INSPECT, "an inspect") \
    X(CLOSE, "dlock_close()")

#define VERB(name, means) VERB_##name,
enum verb { VERBS(VERB) VERB_COUNT };
#undef VERB

enum { CODE_PENDING = -1 };   /* in place of a dlock_code: the call has not ended */

/* A call that ends this long after its limit or its cancel was not merely kept from running. */
enum { OVERDUE_US = 3000000 };

struct note {
    int64_t at;       /* microseconds; WROTE, FENCED, GUARDED: before the write */
    int64_t until;    /* ENTERED, RENEWED, SHORTENED, CLASH; for a write: after it */
    uint64_t fence;   /* ENTERED, WROTE, FENCED, OLD_FENCE */
    uint64_t before;  /* WROTE, FENCED, GUARDED, OLD_FENCE; BREACH: enum verb */
    uint64_t after;   /* WROTE, FENCED, GUARDED, OVERLONG */
    int32_t code;     /* enum dlock_code: REFUSED, LEFT; see enum note_kind for others */
    int32_t other;    /* CLASH; BREACH: the code of that verb's call */
    int16_t kind;
    int16_t key;      /* DIED: -1 */
    int16_t holders;  /* ENTERED: options.holders; 0 = alone */
    int16_t seat;     /* ENTERED: dlock_seat() */
};

/* One process's. Who takes the place of one that was killed goes on on the same tape. */
struct tape {
    _Atomic uint32_t count;
    uint32_t room;
    struct note *notes;
};

/* What a nemesis does: FAULT_ name, name on the command line, what it is, and whether it ends the
 * server's word. The header of dlock.h promises nothing for the leases that were running then, and
 * the verdict counts those by themselves: outside the promise. */
#define FAULTS(X) \
    X(STOP_HOLDER, "stop-holder", "SIGSTOP of a holder for longer than a lease", false) \
    X(STOP_WAITER, "stop-waiter", "SIGSTOP of a waiter", false) \
    X(KILL_HOLDER, "kill-holder", "SIGKILL of a holder; a new one takes its place", false) \
    X(KILL_WAITER, "kill-waiter", "SIGKILL of a waiter", false) \
    X(STOP_SERVER, "stop-server", "SIGSTOP of the server for a while", false) \
    X(RESTART_SERVER, "restart-server", "kill and restart the server, with its data", false) \
    X(LOSE_SERVER, "lose-server", "kill and restart the server, without its data", true) \
    X(KILL_CLIENTS, "kill-clients", "CLIENT KILL of command and subscriber connections", false) \
    X(SCRIPT_FLUSH, "script-flush", "SCRIPT FLUSH", false) \
    X(FLUSHALL, "flushall", "FLUSHALL", true) \
    X(CLIENT_PAUSE, "client-pause", "CLIENT PAUSE", false) \
    X(PROXY_DELAY, "proxy-delay", "replies come late", false) \
    X(PROXY_CUT, "proxy-cut", "connections are cut in the middle of a reply", false) \
    X(PROXY_DRIP, "proxy-drip", "replies come a byte at a time", false) \
    X(PROXY_SWALLOW, "proxy-swallow", "requests are executed, replies vanish", false) \
    X(LOSE_ACQUIRE, "lose-acquire", "an acquire is executed, and its reply is lost", false) \
    X(LOSE_RELEASE, "lose-release", "a release is executed, and its reply is lost", false) \
    X(LOSE_HAND_OFF, "lose-hand-off", "a waiter gets the lock, and the message is lost", false) \
    X(DELAY_GRANT, "delay-grant", "a grant arrives near the end of its lease, or after 2 s", \
      false) \
    X(DELAY_EXTEND, "delay-extend", "the reply to an extend or a renewal comes late", false) \
    X(FAILOVER, "failover", "a planned SENTINEL FAILOVER or CLUSTER FAILOVER", false) \
    X(KILL_MASTER, "kill-master", "SIGKILL of the master; it comes back", true) \
    X(STOP_MASTER, "stop-master", "SIGSTOP of the master for a while", true) \
    X(KILL_REPLICA, "kill-replica", "SIGKILL of a replica; it comes back", false) \
    X(KILL_SENTINEL, "kill-sentinel", "SIGKILL of a sentinel; it comes back", false) \
    X(MOVE_SLOT, "move-slot", "the slot of a lock moves to another master, key by key", false) \
    X(ROLLING_RESTART, "rolling-restart", "restart each server, a master after its failover", \
      false) \
    X(CLOCK_BACK, "clock-back", "the servers' clocks are set back, and differ", false) \
    X(STOP_REPLICA, "stop-replica", "SIGSTOP of replicas, so that they lag", false) \
    X(HIDE_SERVERS, "hide-servers", "each process reaches a different majority", false) \
    X(SPLIT_QUORUM, "split-quorum", "holders reach a minority, and their rivals the rest", false)

#define FAULT(name, text, means, outside) FAULT_##name,
enum fault {
    FAULTS(FAULT) FAULT_COUNT,
    FAULT_NETWORK = FAULT_COUNT,   /* of `network`: packets are lost, late or refused */
    FAULT_KINDS
};
#undef FAULT

/* What was measured about a failover: PLAN_ name, name in the JSON, and what it means. With
 * Sentinel, only one that has KEPT the conditions must keep every lock. */
#define PLANS(X) \
    X(NONE, "unplanned", "not planned, or not announced") \
    X(KEPT, "planned", "planned, and within the conditions for keeping every lock") \
    X(LAGGED, "lagged", "planned, but replication may have lagged behind the warning") \
    X(SLOW, "slow", "planned, but the sentinels took 2 s or more to agree on the new master") \
    X(UNWARNED, "unwarned", \
      "planned, but the leading sentinel had just restarted, or took 100 ms or more to reply")

#define PLAN(name, text, means) PLAN_##name,
enum plan { PLANS(PLAN) PLAN_COUNT };
#undef PLAN

/* What the test can notice of servers that are not its own: CHANGE_ name, name in the JSON, and
 * what it says about the server. If two keys see one change differently, the later row counts. */
#define CHANGES(X) \
    X(EVICTION, "eviction", "evicted keys") \
    X(OUTAGE, "outage", "was out of reach") \
    X(BYSTANDER, "other-restart", "restarted, but was not the master of a lock") \
    X(OTHER_MASTER, "other-master", "became a master, but of none of the locks") \
    X(FEW_REPLICAS, "too-few-replicas", "had too few replicas to confirm a lock") \
    X(ABORTED, "aborted-failover", "stayed the master after a failover was announced") \
    X(RESTART, "restart", "restarted with its data") \
    X(PLANNED, "planned-failover", "became the master in a planned failover") \
    X(FAILOVER, "unplanned-failover", "became the master in an unplanned failover") \
    X(LOSS, "data-loss", "lost data") \
    X(FLUSH, "flush", "ran FLUSHALL or FLUSHDB, and lost data") \
    X(LOSSY_RESTART, "restart-with-loss", "restarted, and lost data")

#define CHANGE(name, text, means) CHANGE_##name,
enum change_kind { CHANGES(CHANGE) CHANGE_COUNT };
#undef CHANGE

enum { CHANGES_MAX = 256, CHANGE_SERVER_MAX = 100 };

struct change {
    enum change_kind kind;
    char server[CHANGE_SERVER_MAX];   /* needs no escaping in JSON or XML */
};

struct fault_note {
    int64_t from;   /* microseconds */
    int64_t to;
    int32_t fault;
    int32_t process;   /* whom it struck; -1 = the server, or everybody */
    enum plan plan;    /* FAILOVER */
    bool unfinished;   /* it was aborted or cut short: it disturbs, but is not counted */
    bool contested;    /* it struck with full force while a lock was held and a rival waited */
    bool late_grant;   /* FAILOVER: the old master granted a lock after the promotion */
    bool late_extend;  /* or extended one */
    bool late_switch;  /* "+switch-master" was held back until after dlock's pause */
    uint64_t spared;   /* bit k: key k cannot have been lost, as on another master */
    int change;        /* 0 = injected; else observed, and its place in history.changes, from 1.
                          `fault` is then the fault with the same effect. */
};

/* Written by the parent only. */
struct fault_tape {
    _Atomic uint32_t count;
    uint32_t room;
    struct fault_note *notes;
};

/* Where each process is right now, for the nemesis, which strikes holders and waiters. */
enum whereabouts { OUTSIDE, WAITING, HOLDING };

struct place {
    _Atomic int32_t pid;      /* 0 = nobody has this place at the moment                    */
    _Atomic int32_t where;    /* enum whereabouts                                           */
    _Atomic int32_t key;      /* WAITING, HOLDING                                           */
    _Atomic int64_t since;    /* when it came there                                         */
    _Atomic int64_t exposed;  /* since when it is queued, or about to write; 0 = it is not  */
    _Atomic bool awaits_release;   /* WAITING: a signal cancels its acquire: see cancels.h  */
    _Atomic int64_t struck;   /* when the nemesis killed it; 0 = it did not: a death is a crash */
};

enum setup {
    SETUP_ONE_MASTER,
    SETUP_CLUSTER,   /* a planned failover must lose no lock                                      */
    SETUP_QUORUM     /* nor must servers that restart empty; order of arrival is not judged       */
};

/* What a run has. Some dangerous situations need these. */
enum trait {
    TRAIT_NONE = 0,
    TRAIT_PRIVATE = 1 << 0,     /* the test has started the servers              */
    TRAIT_RESTARTS = 1 << 1,    /* one private server, or a private quorum       */
    TRAIT_QUORUM = 1 << 2,      /* a private quorum                              */
    TRAIT_SPARES = 1 << 3,      /* that survives the loss of a server            */
    TRAIT_FAILOVERS = 1 << 4,   /* private servers with replicas                 */
    TRAIT_CONFIRMS = 1 << 5,    /* which must confirm each lock                  */
    TRAIT_CLUSTER = 1 << 6,     /* a private cluster                             */
    TRAIT_SHARERS = 1 << 7,
    TRAIT_SEATS = 1 << 8,       /* fewer than there are processes                */
    TRAIT_LONG_KEY = 1 << 9,    /* LONG_KEY has leases of LONG_LEASE_MS or more  */
    TRAIT_LIMITS = 1 << 10,     /* some requests accept one seat fewer           */
    TRAIT_AUDITS = 1 << 11,     /* holders check their leases on private servers */
    TRAIT_STRAGGLERS = 1 << 12, /* see stress/mutex/monitor/stragglers.h         */
    TRAIT_TLS = 1 << 13,        /* private servers with TLS                      */
    TRAIT_POLLS = 1 << 14       /* the user's servers cannot notify a waiter     */
};

/* After a wait of 3 s, dlock hands a lease of more than 4 s over for only 2 s, and the waiter must
 * extend it. One key has such waits and leases. They also outlast a failover. */
enum { LONG_KEY = 3, LONG_LEASE_MS = 5000, LONG_WAIT_MS = 3000 };

static inline bool is_long_key(int traits, int key)
{
    return (traits & TRAIT_LONG_KEY) != 0 && key == LONG_KEY;
}

/* No request for this key has a longer lease. */
static inline int64_t full_lease_ms(int traits, int key, int64_t expiry_ms)
{
    return is_long_key(traits, key) && expiry_ms < LONG_LEASE_MS ? LONG_LEASE_MS : expiry_ms;
}

/* The abstain_ms of a private quorum. Servers report their uptime in whole seconds, so rounding up
 * costs no time. It leaves a slow machine longer to show a server that votes too early. */
static inline int64_t abstain_ms_for(int64_t expiry_ms)
{
    return (expiry_ms + 999) / 1000 * 1000;
}

struct window {
    int64_t from;
    int64_t to;
};

enum { PAUSES_MAX = 4096 };

/* When the machine stood still: see stress/mutex/monitor/pulse.h. No two of them overlap. */
struct pauses {
    _Atomic int count;
    struct window list[PAUSES_MAX];
};

/* The whole run. */
struct history {
    int processes;
    int keys;
    int64_t began;   /* microseconds */
    int64_t ended;
    int64_t expiry_ms;
    const struct tape *tapes;           /* `processes` of them */
    const struct fault_tape *faults;
    const struct pauses *pauses;        /* NULL = none */
    const struct change *changes;       /* each has one fault note */
    enum setup setup;
    int traits;                         /* bits of enum trait */
    bool replicated;                    /* a lock was nobody's before all replicas knew it: a new
                                           master is within the promise */
    bool awaits_replicas;               /* no lock is renewed while too few replicas are up */
    bool one_server;                    /* a guarded write cannot reach a former master */
    const uint64_t *ledger;             /* at the end, one of each key: unfenced, then fenced */
    const uint64_t *fenced_ledger;
    uint64_t lost_acquires;             /* replies that the proxy has dropped or cut */
    uint64_t lost_releases;
    uint64_t resumed_sockets;           /* used again after a delay beyond the timeout */
    uint64_t calls[CALL_KINDS];
    const char *stall_state;            /* of the servers, in the longest stall; NULL = unknown */
};

#endif /* HISTORY_H */
