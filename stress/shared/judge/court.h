/* What the files of the judge share while they read a history. Others include judge.h. */
#ifndef COURT_H
#define COURT_H

#include "stress/shared/judge/judge.h"

#define NEVER INT64_MAX

/* One call of dlock_acquire, and the hold that came of it. */
struct hold {
    int64_t asked;
    int64_t waiting;    /* has a firm place in line since; NEVER: none  */
    int64_t earliest;   /* no grant was before this                    */
    int64_t entered;    /* NEVER: it did not                           */
    int64_t start;      /* no grant was behind this: entered, unless the validity had ended */
    int64_t over;       /* waited until then, in vain                  */
    int64_t until;      /* the end of the validity                     */
    int64_t stay;       /* the end of what was done inside             */
    int64_t end;        /* for so long nobody else may hold it ...     */
    int64_t cut;        /* ... and so long if the server lost its data */
    int64_t leaving;
    int64_t left;
    uint64_t fence;
    const struct fault_note *loss;   /* the first fault that may have lost it; NULL = none */
    int32_t process;
    int32_t code;       /* of the release                              */
    int16_t key;
    int16_t manner;
    int16_t holders;    /* 0 = alone, a limit, or DLOCK_SHARED         */
    int16_t seat;
    bool unsure;        /* the validity had ended before it could be read */
    bool stale;         /* the holder found that it no longer had the lock */
    bool unfenced;      /* acquired with no_fence */
    bool killed;
    bool died_waiting;
};

/* A writer conflicts with all holds, and a sharer only with writers. So each sweep through the
 * holds keeps its maximum twice: over all of them, and over the writers. */
enum group { ALL, WRITERS, GROUPS };

struct write {
    int64_t at;
    int64_t until;
    uint64_t before;
    uint64_t after;
    size_t hold;      /* before the holds are sorted */
    int32_t process;
    int16_t key;
    bool fenced;
    bool valid;       /* within what nobody else may touch */
};

/* A note that may accuse: of the witness, a write that was turned away, or a guarded write. */
struct charge {
    const struct note *note;
    size_t hold;      /* before the holds are sorted */
};

/* When a grant was: no earlier than `low`, no later than `high`; in halves of microseconds. */
struct grant {
    int64_t low;
    int64_t high;
    uint64_t fence;
    const struct hold *hold;
};

/* In order of time; no two of them touch. */
struct windows {
    struct window *list;
    size_t count;
};

struct court {
    const struct history *history;
    struct verdict *verdict;
    struct hold *holds;
    size_t hold_count;
    struct write *writes;
    size_t write_count;
    struct charge *charges;
    size_t charge_count;
    struct grant *by_low;
    struct grant *by_high;
    struct hold **solid;        /* of one key: those that nobody may overlap, by `start` */
    int64_t (*reach)[GROUPS];   /* the largest `cut` up to there                           */
    const struct hold **last;   /* of one key: the latest shared hold of each process      */
    int64_t *gaps;
    int64_t *waits;
    struct window *wants;
    uint64_t *killed;           /* of each key                                             */
    struct window *window_room;
    const struct fault_note **losses;   /* the faults that may have lost data              */
    size_t loss_count;
    struct windows outside;     /* when those were active                                  */
    struct windows active;      /* any fault                                               */
    struct windows disturbed;   /* any fault, and what it takes to come back               */
    struct windows *disturbs;   /* the same of each process, and of everybody behind these */
    int64_t longest_hold;
};

static inline bool shares(const struct hold *hold)
{
    return hold->holders != 0;
}

static inline enum group rivals_of(const struct hold *hold)
{
    return shares(hold) ? WRITERS : ALL;
}

/* A hold belongs to the groups below this number. */
static inline int groups_of(const struct hold *hold)
{
    return shares(hold) ? WRITERS : GROUPS;
}

static inline int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static inline int64_t full_lease_us(const struct court *court, int key)
{
    return full_lease_ms(court->history->traits, key, court->history->expiry_ms) * 1000;
}

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

static inline void find(struct court *court, const struct finding *finding)
{
    verdict_add(court->verdict, finding);
}

/* --- faults.c */

/* Those that overlap or touch become one. */
void windows_merge(struct windows *windows);

/* The first that has an instant in common with these two and what is between. */
const struct window *windows_meet(const struct windows *windows, int64_t from, int64_t to);

void make_all_windows(struct court *court, int64_t settle);
bool was_disturbed(const struct court *court, int process, int64_t from, int64_t to);

/* For how long the machine stood still between these two instants. */
int64_t paused_us(const struct history *history, int64_t from, int64_t to);

/* The longest part of these that no fault disturbs. */
struct window quiet_part(const struct windows *disturbed, int64_t from, int64_t to);

/* The earliest fault that may have lost this key between these two instants; NULL if none. */
const struct fault_note *loss_of(const struct court *court, int key, int64_t from, int64_t to);

/* Adds the finding to the verdict. With a `loss`, it is excused by that. But only a fault that the
 * test has injected excuses two holders. */
void find_unless_lost(struct court *court, const struct fault_note *loss, struct finding finding);

/* --- reading.c */

bool read_tapes(struct court *court);

/* False: it is no note of ours. */
bool read_fault(struct court *court, const struct fault_note *note);

/* --- holds.c */

void settle_holds(struct court *court);
void hear_charge(struct court *court, const struct charge *charge);
void hear_degraded(struct court *court, const struct charge *charge);

/* --- calls.c */

void hear_breach(struct court *court, int process, const struct note *note);
void judge_calls(struct court *court);

/* --- exclusion.c */

int compare_holds(const void *left, const void *right);

/* Do they overlap while the server had its data? `first` may be NULL, and did not start later. */
bool overlap(const struct hold *first, const struct hold *second);

/* Reports two holds as `kind` if they overlap, or as excused if a server had lost one of them. */
void find_overlap(struct court *court, int kind, const struct hold *first,
                  const struct hold *second);

size_t judge_overlaps(struct court *court, struct hold *holds, size_t count);

/* How many of the solid holds began before this instant. */
size_t begun_before(const struct court *court, size_t solid, int64_t instant);

struct grant grant_of(struct court *court, const struct hold *hold, size_t solid);

/* How many of these are of the key of the first, and how many of them were entered. */
size_t holds_of_key(const struct hold *holds, size_t left, size_t *entered);

/* --- sharing.c */

/* The holds of one key, in order of `start`. */
void judge_sharing(struct court *court, const struct hold *holds, size_t count);

/* --- fences.c */

void judge_fences(struct court *court, const struct hold *holds, size_t count, size_t solid);

/* --- order.c */

/* Does the line promise it an order? */
bool in_line(const struct hold *hold);

void judge_order(struct court *court, const struct hold *holds, size_t count);
void judge_wait(struct court *court, const struct hold *hold);
bool reached_dead_waiter(const struct court *court, const struct hold *dead, size_t solid);
void count_long_waits(struct court *court, size_t solid);

/* --- measures.c */

void measure(struct court *court, const struct hold *holds, size_t count);
void spread_out(struct spread *spread, int64_t *spans);
void measure_stall(struct court *court);

/* --- idle.c */

/* The holds of one key, of which so many were entered: these come first, in order. */
void judge_gaps(struct court *court, const struct hold *holds, size_t count, size_t entered,
                struct idleness *idleness);

/* --- ledgers.c */

void judge_ledgers(struct court *court);

/* --- guarded.c */

/* Judges a NOTE_GUARDED. Call it before the holds are sorted. */
void hear_guarded(struct court *court, const struct charge *charge);

#endif /* COURT_H */
