/* What the judge found in a history, and how that is said: in a table, in a line, as JSON. */
#ifndef VERDICT_H
#define VERDICT_H

#include <stdint.h>
#include <stdio.h>

#include "stress/shared/judge/history.h"

/* What can be found. FINDING_ name, name in the JSON, what it is, and whether it breaks the word of
 * the lock. CRASHED, STUCK and LITTERED are not on the tapes: who ran the processes adds them. */
#define FINDINGS(X) \
    X(OVERLAP, "overlaps", "two processes held the lock at the same time", true) \
    X(INSIDE, "inside", "a late grant overlapped another holder", true) \
    X(CLASH, "clashes", "a holder saw another valid holder", true) \
    X(CALL_CLASH, "call_clashes", "during a call, a handle claimed another holder's lock", true) \
    X(FALSE_HOLD, "false_holds", "a handle claimed a lock or a lease that it did not have", true) \
    X(CROWDED, "crowded", "more holders than the limit", true) \
    X(SEAT_TWICE, "seats_twice", "two holders on one seat", true) \
    X(WRONG_SEAT, "wrong_seats", "a seat outside the limit", true) \
    X(EARLY_RIVAL, "early_rivals", "a rival got a held lock within 1 s of a restart", true) \
    X(DEGRADED, "degraded", "fail_open applied although the server worked", true) \
    X(SPLIT_FENCE, "split_fences", "two sharers had different fences", true) \
    X(FENCE, "fences", "a fence did not grow", true) \
    X(OLD_FENCE, "old_fences", "a holder found that its fence had not grown", true) \
    X(TURNED_AWAY, "turned_away_valid", "the fence rejected a valid holder's write", true) \
    X(LOST_FENCED, "lost_fenced", "an update was lost despite its fence", true) \
    X(LOST_UNFENCED, "lost_unexplained", "an update was lost, and no lease had expired", true) \
    X(LOST_GUARDED, "lost_if_held", "an update was lost despite DLOCK_IF_HELD", true) \
    X(REJECTED, "rejected_valid", "DLOCK_IF_HELD rejected a valid holder's write", true) \
    X(LEDGER, "ledger", "a counter does not match its writes", true) \
    X(GONE, "gone", "a lock was lost during its lease", true) \
    X(OVERLONG, "overlong", "a holder relied on more of its lease than is safe", true) \
    X(OVERDRAWN, "overdrawn", "a lock lasted longer than its holder had asked for", true) \
    X(WRONG_OWNER, "wrong_owners", "an extend succeeded for an owner without the lock", true) \
    X(UNCONFIRMED, "unconfirmed", "a holder had a lease that too few servers could confirm", true) \
    X(NOT_PUT_BACK, "not_put_back", "a renewed lock did not survive a restart", true) \
    X(EXPIRED, "expired", "a renewed lock expired during planned maintenance", true) \
    X(OVERTAKEN, "overtaken", "a waiter was overtaken", true) \
    X(STARVED, "starved", "a waiter was not served in time", true) \
    X(LEFTOVER, "leftovers", "a failed acquire or a release left a lock or a ticket", true) \
    X(CANCEL, "wrong_cancels", "a call ignored its token, or was wrongly cancelled", true) \
    X(OVERDUE, "overdue", "calls ended too long after their limit or cancel", true) \
    X(RETRIES, "wrong_retries", "retries had the wrong number or too short pauses", true) \
    X(GAVE_UP, "gave_up", "an acquire gave up although it had retries and time left", true) \
    X(RESULT, "wrong_results", "a call had a result that no server can have given", true) \
    X(FALSE_OUTAGE, "false_outages", "an acquire was UNREACHABLE on a working server", true) \
    X(UNRENEWED, "unrenewed", "no event loop renewed a lock", true) \
    X(CALLBACK, "wrong_callbacks", "a callback ran twice, too late, or not at all", true) \
    X(STALE_GRANT, "stale_grants", "a callback reported a grant whose lease was over", true) \
    X(FALSE_LOSS, "false_losses", "on_lost ran for a lock that was not lost", true) \
    X(SILENT_LOSS, "silent_losses", "on_lost did not run for a lost lock", true) \
    X(CRASHED, "crashed", "a process crashed", true) \
    X(GARBLED, "garbled", "dlock rejected a private server's reply as invalid", true) \
    X(STUCK, "stuck", "a process did not stop when asked", true) \
    X(LITTERED, "littered", "a lock or a waiter was left after the run", true) \
    X(EXCUSED, "excused", "effects of data that the server had lost", false) \
    X(EXPLAINED, "explained", "a holder saw another holder just after its own lease", false) \
    X(OVERSTAY, "overstays", "a holder outlived its lease", false)

#define FINDING(name, text, means, bad) FINDING_##name,
enum finding_kind { FINDINGS(FINDING) FINDING_COUNT };
#undef FINDING

/* The dangerous situations that a run should provoke. SITUATION_ name, name in the JSON, what it
 * is, the fault that aims at it, and the trait that a run needs for it. */
#define SITUATIONS(X) \
    X(OVERSTAY, "outlived_lease", "a holder outlived its lease", STOP_HOLDER, NONE) \
    X(STALE_WRITE, "stale_write", "the fence rejected a stale write", STOP_HOLDER, NONE) \
    X(LOST_ACQUIRE, "lost_acquire_reply", "the reply to an acquire was lost", LOSE_ACQUIRE, NONE) \
    X(LOST_RELEASE, "lost_release_reply", "the reply to a release was lost", LOSE_RELEASE, NONE) \
    X(LOST_HAND_OFF, "lost_hand_off", "a hand-off message was lost", LOSE_HAND_OFF, AUDITS) \
    X(LATE_EXTEND, "late_extend_reply", "the reply to an extend came late", DELAY_EXTEND, AUDITS) \
    X(RESUMED, "resumed_socket", "a socket was used after a timeout", PROXY_DELAY, TLS) \
    X(STALE_EXTEND, "stale_extend", "a stale extend met a longer lease", NONE, AUDITS) \
    X(DEAD_WAITER, "dead_waiter", "a hand-off reached a dead waiter", KILL_WAITER, NONE) \
    X(LONG_WAIT, "long_wait", "a hand-off ended a wait of 3 s", NONE, LONG_KEY) \
    X(SHORTER_SHARER, "shorter_sharer", "a shorter lease joined a longer one", NONE, SHARERS) \
    X(SHARER_LEFT, "sharer_left", "one sharer left, and another stayed", NONE, SHARERS) \
    X(LAST_SEAT, "last_seat", "the last seat was taken", NONE, SEATS) \
    X(LOWER_LIMIT, "lower_limit", "waiters with two limits got seats", NONE, LIMITS) \
    X(CLOCK_BACK, "clock_behind_fence", "a clock fell behind the last fence", CLOCK_BACK, PRIVATE) \
    X(FORGOTTEN, "forgotten_lock", "a restart erased a held lock", LOSE_SERVER, RESTARTS) \
    X(MAJORITIES, "different_majorities", "rivals reached different majorities", HIDE_SERVERS, \
      SPARES) \
    X(MINORITY, "holder_in_minority", "a holder reached only a minority", SPLIT_QUORUM, QUORUM) \
    X(LAG, "lagging_replica", "replicas could not confirm a lock", STOP_REPLICA, CONFIRMS) \
    X(MOVED, "moved_lock", "the slot of a held lock moved", MOVE_SLOT, CLUSTER) \
    X(PLANNED, "held_in_failover", "a planned failover met a held lock", FAILOVER, FAILOVERS) \
    X(OLD_GRANT, "old_master_grant", "a replaced master granted a lock", FAILOVER, STRAGGLERS) \
    X(OLD_EXTEND, "old_master_extend", "a replaced master extended a lock", FAILOVER, STRAGGLERS) \
    X(LATE_SWITCH, "late_switch", "only the leader announced a new master", FAILOVER, STRAGGLERS) \
    X(DEAD_MASTER, "dead_master", "the master of a held lock died", KILL_MASTER, FAILOVERS)

#define SITUATION(name, text, means, fault, trait) SITUATION_##name,
enum situation { SITUATIONS(SITUATION) SITUATION_COUNT };
#undef SITUATION

/* From here on, a situation is a fault that strikes at the right moment: see fault_exercises. */
enum { SITUATION_FIRST_STRIKE = SITUATION_CLOCK_BACK };

/* The workers bring a situation with this fault about by themselves. */
enum { FAULT_NONE = -1 };

/* For the table and for the picture: what, who, when. */
struct finding {
    int64_t from;   /* microseconds, as in the notes                          */
    int64_t to;
    uint64_t a;     /* FENCE, LOST, LEDGER, ...: two numbers that do not agree */
    uint64_t b;
    int kind;       /* enum finding_kind          */
    int excused;    /* EXCUSED: the kind it would be if the server had kept its data */
    int key;        /* -1: none                   */
    int process;    /* whom it happened to; -1: nobody */
    int other;      /* who did it; -1: nobody     */
    int change;     /* the observed change that explains it, from 1; 0 = none */
    int verb;       /* enum verb: the call that broke the rule */
    int code;       /* of that call, or CODE_PENDING */
};

enum {
    VERDICT_EXAMPLES = 16,   /* kept of each kind: the earliest               */
    VERDICT_CODES = 16,      /* refusals and releases are counted up to this code */
    VERDICT_PARTS = 320,     /* of the run, all equally long                  */
    VERDICT_LIMITS = 8,
    VERDICT_LINE_MAX = 320
};

/* A renewed lease of this length outlasts the pause of a planned failover. */
enum { OUTLASTS_PAUSE_MS = 4000 };

/* A change of the user's servers, and what it explains. */
struct judged_change {
    struct change change;
    struct fault_note note;
    bool excuses;                       /* it may have lost locks, and dlock cannot prevent that */
    uint32_t explains[FINDING_COUNT];   /* by the kind that each finding has or would have had   */
    uint32_t two_holders;               /* those of them that are violations all the same        */
};

/* Of many spans, in microseconds. */
struct spread {
    uint64_t count;
    int64_t median;
    int64_t most_of;   /* 99 of 100 are no longer */
    int64_t most;
};

/* A while in which nobody held a key although somebody wanted it whom no fault disturbed. */
struct idle {
    int64_t from;      /* microseconds, as in the notes; from = to: there was none */
    int64_t to;
    int64_t allowed;   /* it may be that long */
};

struct idleness {
    struct idle longest;
    struct idle worst;    /* the farthest beyond what is allowed   */
    uint64_t too_long;    /* so many were longer than is allowed   */
    int64_t slack;
};

struct verdict {
    /* what was looked at */
    int processes;
    int keys;
    int traits;                 /* as in struct history */
    int64_t began;              /* microseconds, as in the notes */
    int64_t lasted;
    int64_t expiry_ms;
    uint64_t notes;
    uint64_t acquisitions;
    uint64_t during_faults;     /* of these: while a fault was active                   */
    uint64_t least;             /* by one process                                       */
    uint64_t most;
    uint64_t killed;            /* holds that ended with the process                    */
    uint64_t shared;            /* acquisitions by readers, and of seats                */
    int64_t most_sharers;       /* of one key at the same time                          */
    uint64_t struck;            /* leases that a fault outside the promise may have hit */
    uint64_t refused[VERDICT_CODES];
    uint64_t released[VERDICT_CODES];
    uint64_t faults[FAULT_KINDS];
    uint64_t failovers[PLAN_COUNT];
    uint64_t exercised[SITUATION_COUNT];
    uint64_t calls[CALL_KINDS];

    int change_count;
    struct judged_change changes[CHANGES_MAX];

    /* what was found */
    uint64_t found[FINDING_COUNT];
    uint64_t excused[FINDING_COUNT];   /* by the kind that each finding would have had */
    struct finding examples[FINDING_COUNT][VERDICT_EXAMPLES];
    bool bad_parts[VERDICT_PARTS];   /* in which something went wrong */

    /* The ledgers: what they hold + lost = writes + unnoted. */
    uint64_t writes, lost_unfenced, holds, unnoted;
    uint64_t fenced_writes, lost_fenced, fenced_holds, fenced_unnoted;
    uint64_t turned_away;

    /* The counters that are written through DLOCK_IF_HELD. */
    struct {
        uint64_t writes;
        uint64_t lost;
        uint64_t late;     /* rejected after the lease had ended or the server had lost it */
        uint64_t failed;   /* all others that were not written, or whose reply is missing  */
    } guarded;

    /* times, in microseconds */
    int64_t quiet;              /* for so long no fault was on, nor just over           */
    int64_t longest_wait;       /* in there, of who stands in line                      */
    int64_t paused;             /* for so long the machine stood still                  */
    int64_t stall_from;         /* the longest time in which nothing was acquired       */
    int64_t stall_to;
    const char *stall_state;    /* as in struct history                                 */
    struct spread gaps;         /* LEAVING to ENTERED of the next, who waited           */
    struct spread waits;        /* ASKED to ENTERED                                     */

    /* Left empty by `judge`. Who asks judge_idle, too, puts the answer here for the picture. */
    struct idleness idleness;
    /* Also left empty: the faults that the run was asked to inject. */
    bool chosen[FAULT_COUNT];
    /* And the situations that the test can provoke on this set-up; see verdict_expect. */
    bool expected[SITUATION_COUNT];
    /* And what the user's servers did not let the test do or see: sentences, or NULL. */
    const char *limits[VERDICT_LIMITS];
};

void verdict_add(struct verdict *verdict, const struct finding *finding);

/* How many findings break the word of the lock. */
uint64_t verdict_violations(const struct verdict *verdict);

/* Is there no violation, and was anything acquired at all? */
bool verdict_good(const struct verdict *verdict);

/* The report for people, without the rows that are zero. It begins with the line of verdict_say. */
void verdict_print(FILE *out, const struct verdict *verdict);

/* Its rows for one kind of finding: the number, and the first few. */
void verdict_print_finding(FILE *out, const struct verdict *verdict, int kind);

/* One line each, without a newline: when a change happened and what it was; what it excuses. */
void verdict_name_change(const struct verdict *verdict, int index, char text[VERDICT_LINE_MAX]);
void verdict_weigh_change(const struct verdict *verdict, int index, char text[VERDICT_LINE_MAX]);

/* The setting that prevents a loss of locks in this change; "" if the change can lose none. */
const char *change_advice(const struct judged_change *judged);

/* The name of a kind of change in the JSON. */
const char *change_text(int kind);

/* The verdict in one line; of several, their sums. */
void verdict_say(FILE *out, const struct verdict *verdict);
void verdict_tell(FILE *out, uint64_t acquisitions, uint64_t violations);

/* The line of verdict_tell, without its newline. */
void verdict_print_outcome(FILE *out, uint64_t acquisitions, uint64_t violations);

/* The members of a JSON object, without its braces; their names stay as they are. */
void verdict_json(FILE *out, const struct verdict *verdict);

/* Whether a finding breaks the word of the lock, and what it is, in words. */
bool finding_bad(int kind);
const char *finding_means(int kind);

/* Does this kind of finding say that two clients held one lock, or one seat? */
bool is_two_holders(int kind);

/* Names the fences or the values that do not agree. False: this finding has none. */
bool finding_numbers(const struct finding *finding, char *text, size_t size);

const char *situation_means(int situation);
int situation_fault(int situation);

/* Can a run with these traits have this situation? */
bool situation_applies(int traits, int situation);

/* Expects each situation whose fault is possible on the run's set-up, or was chosen. */
void verdict_expect(struct verdict *verdict, const bool possible[FAULT_COUNT]);

/* The number of expected situations that did not occur. */
int verdict_missed(const struct verdict *verdict);

/* Prints that number as a clause of a longer line, unless it is zero. */
void verdict_print_missed(FILE *out, const struct verdict *verdict);

/* Says what it would have taken to provoke a situation that did not happen. */
void situation_needs(const struct verdict *verdict, int situation, char *text, size_t room);

/* When it went wrong: some kinds begin with an event at which nothing was wrong yet. */
int64_t finding_instant(const struct finding *finding);

/* For verdict_json.c. */
extern const char *const fault_texts[];
const char *code_name(int code);
bool is_missed(const struct verdict *verdict, int situation);

#endif /* VERDICT_H */
