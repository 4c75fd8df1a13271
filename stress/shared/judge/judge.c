#include "stress/shared/judge/judge.h"

#include <stdlib.h>
#include <string.h>

#include "dlock.h"
#include "stress/shared/judge/court.h"

/* What everybody has time for once a fault is over, beyond a lease: the library's command timeout;
 * and where connections were lost again and again, the longest of its pauses before a new inbox,
 * without which nobody can stand in line. */
enum { SETTLE_US = 1000000, INBOX_US = 7000000 };

/* What judge_idle allows. Less than GLANCE_US is not looked at; who asks anew within AGAIN_US has
 * wanted it all the time. */
enum { IDLE_US = 3000000, GHOST_US = 2000000, GLANCE_US = 20000, AGAIN_US = 100000 };

static bool shares(const struct hold *hold)
{
    return hold->holders != 0;
}

static enum group rivals_of(const struct hold *hold)
{
    return shares(hold) ? WRITERS : ALL;
}

/* A hold belongs to the groups below this number. */
static int groups_of(const struct hold *hold)
{
    return shares(hold) ? WRITERS : GROUPS;
}

int64_t judge_settle_us(const struct history *history)
{
    return history->expiry_ms * 1000 + SETTLE_US;
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

static void find(struct court *court, const struct finding *finding)
{
    verdict_add(court->verdict, finding);
}

/* ----------------------------------------------------------------------------------- windows */

static int compare_windows(const void *left, const void *right)
{
    const struct window *a = left;
    const struct window *b = right;
    return COMPARE(a->from, b->from);
}

/* Those that overlap or touch become one. */
static void windows_merge(struct windows *windows)
{
    size_t kept = 0;
    qsort(windows->list, windows->count, sizeof *windows->list, compare_windows);
    for (size_t i = 0; i < windows->count; i++) {
        struct window *last = kept > 0 ? &windows->list[kept - 1] : NULL;
        if (last != NULL && windows->list[i].from <= last->to) {
            last->to = larger(last->to, windows->list[i].to);
        } else {
            windows->list[kept++] = windows->list[i];
        }
    }
    windows->count = kept;
}

/* Where the first is that ends at `from` or later; `count` if there is none. */
static size_t windows_search(const struct windows *windows, int64_t from)
{
    size_t low = 0;
    size_t high = windows->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (windows->list[middle].to < from) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The first that has an instant in common with these two and what is between. */
static const struct window *windows_meet(const struct windows *windows, int64_t from, int64_t to)
{
    size_t i = windows_search(windows, from);
    return i < windows->count && windows->list[i].from <= to ? &windows->list[i] : NULL;
}

static bool fault_outside(const struct history *history, const struct fault_note *note)
{
#define FAULT_OUTSIDE(name, text, means, outside) outside,
    static const bool outside[FAULT_KINDS] = {FAULTS(FAULT_OUTSIDE)};
#undef FAULT_OUTSIDE
    int fault = note->fault;
    bool unsafe = fault == FAULT_FAILOVER && note->plan != PLAN_KEPT && !note->unfinished;
    bool replaces = fault >= FAULT_FAILOVER && fault <= FAULT_STOP_MASTER;
    bool survived = (replaces && history->replicated) ||
                    (fault == FAULT_FAILOVER && history->setup == SETUP_CLUSTER) ||
                    (fault == FAULT_LOSE_SERVER && history->setup == SETUP_QUORUM);
    return (outside[fault] || unsafe) && !survived;
}

static int64_t fault_end(const struct history *history, const struct fault_note *note)
{
    return note->to >= note->from ? note->to : history->ended;
}

const struct fault_note *loss_of(const struct court *court, int key, int64_t from, int64_t to)
{
    const struct fault_note *first = NULL;
    size_t count = windows_meet(&court->outside, from, to) != NULL ? court->loss_count : 0;
    for (size_t i = 0; i < count; i++) {
        const struct fault_note *note = court->losses[i];
        if (note->from <= to && fault_end(court->history, note) >= from &&
            (note->spared >> key & 1) == 0 && (first == NULL || note->from < first->from)) {
            first = note;
        }
    }
    return first;
}

void find_unless_lost(struct court *court, const struct fault_note *loss, struct finding finding)
{
    if (loss != NULL) {
        finding.excused = finding.kind;
        finding.kind = FINDING_EXCUSED;
        finding.change = loss->change;
    }
    find(court, &finding);
}

enum { OUTSIDE_THE_PROMISE = -2, ANY_PROCESS = -3 };

/* `whom`: a process, -1, or one of the above. Takes what it needs from the room. */
static void windows_make(struct court *court, struct windows *windows, int whom, int64_t settle)
{
    const struct fault_tape *faults = court->history->faults;
    uint32_t count = faults == NULL ? 0 : atomic_load(&faults->count);
    windows->list = court->window_room;
    windows->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct fault_note *note = &faults->notes[i];
        bool wanted = whom == OUTSIDE_THE_PROMISE ? fault_outside(court->history, note)
                                                  : whom == ANY_PROCESS || note->process == whom;
        if (wanted) {
            int64_t to = fault_end(court->history, note);
            windows->list[windows->count++] = (struct window){note->from, to + settle};
        }
    }
    court->window_room += windows->count;
    windows_merge(windows);
}

static void make_all_windows(struct court *court, int64_t settle)
{
    int64_t began = court->history->began;
    int64_t ended = court->history->ended;
    windows_make(court, &court->outside, OUTSIDE_THE_PROMISE, 0);
    windows_make(court, &court->active, ANY_PROCESS, 0);
    windows_make(court, &court->disturbed, ANY_PROCESS, settle);
    for (int process = 0; process < court->history->processes; process++) {
        windows_make(court, &court->disturbs[process], process, settle);
    }
    windows_make(court, &court->disturbs[court->history->processes], -1, settle);
    court->verdict->quiet = ended - began;
    for (size_t i = 0; i < court->disturbed.count; i++) {
        const struct window *window = &court->disturbed.list[i];
        int64_t length = smaller(window->to, ended) - larger(window->from, began);
        court->verdict->quiet -= larger(length, 0);
    }
}

static bool was_disturbed(const struct court *court, int process, int64_t from, int64_t to)
{
    return windows_meet(&court->disturbs[process], from, to) != NULL ||
           windows_meet(&court->disturbs[court->history->processes], from, to) != NULL;
}

/* -------------------------------------------------------------------------- reading the tapes */

/* What one process is at. */
struct reader {
    struct court *court;
    struct hold *hold;   /* NULL: nothing is under way */
    int process;
};

/* The process goes on with something else, or has died. */
static void reader_close(struct reader *reader, int64_t at, bool killed)
{
    struct hold *hold = reader->hold;
    reader->hold = NULL;
    if (hold == NULL) {
        return;
    }
    if (hold->entered == NEVER) {
        hold->over = smaller(hold->over, at);
        hold->died_waiting = killed;
    } else if (hold->leaving == NEVER) {
        hold->stay = smaller(hold->stay, at);
        hold->killed = killed;
    }
}

static void reader_ask(struct reader *reader, const struct note *note)
{
    struct court *court = reader->court;
    reader_close(reader, note->at, false);
    reader->hold = &court->holds[court->hold_count++];
    *reader->hold = (struct hold){.asked = note->at,
                                  .waiting = NEVER,
                                  .entered = NEVER,
                                  .start = NEVER,
                                  .over = NEVER,
                                  .until = INT64_MIN,
                                  .stay = NEVER,
                                  .leaving = NEVER,
                                  .left = NEVER,
                                  .process = reader->process,
                                  .code = -1,
                                  .key = note->key,
                                  .manner = (int16_t)note->code};
}

static void reader_enter(struct reader *reader, const struct note *note)
{
    struct hold *hold = reader->hold;
    hold->unsure = note->until <= hold->asked;
    hold->entered = note->at;
    hold->until = hold->unsure ? note->at : note->until;
    hold->fence = note->fence;
    hold->holders = note->holders;
    hold->seat = note->seat;
    hold->earliest = hold->asked;
    if (!hold->unsure) {
        int64_t since = note->until - reader->court->history->expiry_ms * 1000;
        hold->earliest = larger(hold->asked, smaller(since, note->at));
    }
    hold->start = larger(hold->earliest, smaller(note->at, hold->until));
}

static void reader_write(struct reader *reader, const struct note *note)
{
    struct court *court = reader->court;
    size_t hold = (size_t)(reader->hold - court->holds);
    if (note->kind == NOTE_FENCED && note->code != 0) {
        court->verdict->turned_away++;
        court->charges[court->charge_count++] = (struct charge){note, hold};
        return;
    }
    court->writes[court->write_count++] = (struct write){.at = note->at,
                                                         .until = larger(note->at, note->until),
                                                         .before = note->before,
                                                         .after = note->after,
                                                         .hold = hold,
                                                         .process = reader->process,
                                                         .key = note->key,
                                                         .fenced = note->kind == NOTE_FENCED};
}

static void count_code(uint64_t *codes, int code)
{
    codes[code < VERDICT_CODES - 1 ? code : VERDICT_CODES - 1]++;
}

/* What is noted while a call is under way or somebody is inside. False: it cannot be. */
static bool reader_inside(struct reader *reader, const struct note *note)
{
    struct court *court = reader->court;
    struct hold *hold = reader->hold;
    bool entered = hold != NULL && hold->entered != NEVER;
    bool inside = entered && hold->leaving == NEVER;
    bool asking = hold != NULL && !entered;
    if (hold == NULL || note->key != hold->key) {
        return false;
    }
    switch (note->kind) {
    case NOTE_WAITING:
        hold->waiting = note->code != 0 ? note->at : NEVER;
        return asking;
    case NOTE_ENTERED:
        reader_enter(reader, note);
        return asking;
    case NOTE_REFUSED:
        hold->over = note->at;
        count_code(court->verdict->refused, note->code);
        reader->hold = NULL;
        return asking;
    case NOTE_RENEWED:
        hold->until = larger(hold->until, note->until);
        return inside;
    case NOTE_STALE:
        hold->stale = true;
        hold->stay = smaller(hold->stay, note->at);
        return inside;
    case NOTE_LEAVING:
        hold->leaving = note->at;
        hold->stay = smaller(hold->stay, note->at);
        return inside;
    case NOTE_LEFT:
        hold->left = note->at;
        hold->code = note->code;
        count_code(court->verdict->released, note->code);
        reader->hold = NULL;
        return entered && !inside;
    case NOTE_WROTE:
    case NOTE_FENCED:
        reader_write(reader, note);
        return inside;
    default:   /* CLASH, OLD_FENCE, GUARDED */
        court->charges[court->charge_count++] =
            (struct charge){note, (size_t)(hold - court->holds)};
        return inside;
    }
}

/* False: no note of ours. */
static bool reader_note(struct reader *reader, const struct note *note)
{
    const struct history *history = reader->court->history;
    if (note->kind == NOTE_DIED) {
        reader_close(reader, note->at, true);
        return true;
    }
    if (note->kind < 0 || note->kind > NOTE_DIED || note->key < 0 || note->key >= history->keys ||
        note->code < 0 ||
        (note->kind == NOTE_CLASH && (note->other < 0 || note->other >= history->processes))) {
        return false;
    }
    if (note->kind == NOTE_ASKED) {
        reader_ask(reader, note);
        return true;
    }
    return reader_inside(reader, note);
}

static bool read_tapes(struct court *court)
{
    for (int process = 0; process < court->history->processes; process++) {
        const struct tape *tape = &court->history->tapes[process];
        struct reader reader = {court, NULL, process};
        uint32_t count = atomic_load_explicit(&tape->count, memory_order_acquire);
        for (uint32_t i = 0; i < count; i++) {
            if (!reader_note(&reader, &tape->notes[i])) {
                return false;
            }
        }
        reader_close(&reader, court->history->ended, false);
        court->verdict->notes += count;
    }
    return true;
}

/* ------------------------------------------------------------------- what each hold has proven */

/* Did a renewed lock expire although only maintenance had disturbed its last lease? */
static bool expired_in_maintenance(const struct history *history, const struct hold *hold)
{
    uint32_t count = history->faults == NULL ? 0 : atomic_load(&history->faults->count);
    bool maintained = false;
    if (hold->manner != MANNER_RENEW || !hold->stale || hold->unsure || hold->stay < hold->until ||
        history->expiry_ms < OUTLASTS_PAUSE_MS || history->awaits_replicas) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct fault_note *note = &history->faults->notes[i];
        if (note->from <= hold->until && note->to >= hold->until - history->expiry_ms * 1000 &&
            (note->process == -1 || note->process == hold->process)) {
            if (note->fault != FAULT_ROLLING_RESTART && note->plan != PLAN_KEPT) {
                return false;
            }
            maintained = true;
        }
    }
    return maintained;
}

/* Nobody else may hold the key from `start` to `end`: until the process began to give it back,
 * stopped its work or died, or the validity ended. A release that says "it was still ours" proves
 * the lease until then, whatever the validity was. Where the server lost its data nothing is proven
 * from that instant on. */
static void settle_hold(struct court *court, struct hold *hold)
{
    struct verdict *verdict = court->verdict;
    int64_t last = hold->left != NEVER ? hold->left : larger(hold->until, hold->stay);
    hold->end = smaller(hold->until, hold->stay);
    hold->loss = loss_of(court, hold->key, hold->earliest, last);
    if (expired_in_maintenance(court->history, hold)) {
        find(court, &(struct finding){.kind = FINDING_EXPIRED,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = -1,
                                      .from = hold->until,
                                      .to = hold->stay});
    }
    if (hold->code == DLOCK_OK) {
        hold->end = hold->leaving;
        hold->unsure = false;   /* it held it when it entered */
    }
    hold->cut = hold->loss != NULL ? smaller(hold->end, hold->loss->from) : hold->end;
    court->longest_hold = larger(court->longest_hold, hold->end - hold->entered);
    verdict->acquisitions++;
    verdict->during_faults += windows_meet(&court->active, hold->entered, hold->entered) != NULL;
    verdict->shared += shares(hold);
    verdict->struck += hold->loss != NULL;
    verdict->killed += hold->killed;
    court->killed[hold->key] += hold->killed;
    if (hold->stay > hold->until) {
        find(court, &(struct finding){.kind = FINDING_OVERSTAY,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = -1,
                                      .from = larger(hold->until, hold->entered),
                                      .to = hold->stay});
    }
    if (hold->code == DLOCK_LOST && hold->left < hold->until) {
        find_unless_lost(court, hold->loss,
                         (struct finding){.kind = FINDING_GONE,
                                          .key = hold->key,
                                          .process = hold->process,
                                          .other = -1,
                                          .from = hold->leaving,
                                          .to = hold->left});
    }
}

static void settle_holds(struct court *court)
{
    struct verdict *verdict = court->verdict;
    size_t next = 0;
    court->longest_hold = court->history->expiry_ms * 1000;
    for (int process = 0; process < court->history->processes; process++) {
        uint64_t entered = verdict->acquisitions;
        for (; next < court->hold_count && court->holds[next].process == process; next++) {
            if (court->holds[next].entered != NEVER) {
                settle_hold(court, &court->holds[next]);
            }
        }
        entered = verdict->acquisitions - entered;
        verdict->least = process == 0 || entered < verdict->least ? entered : verdict->least;
        verdict->most = entered > verdict->most ? entered : verdict->most;
    }
    for (size_t i = 0; i < court->write_count; i++) {
        struct write *write = &court->writes[i];
        const struct hold *hold = &court->holds[write->hold];
        write->valid = write->at >= hold->entered && write->until <= hold->cut;
    }
}

/* The witness found two at once; or the ledger turned away a write of one who held the lock. The
 * noter's own validity may have ended meanwhile, without its knowledge. */
static void hear_charge(struct court *court, const struct charge *charge)
{
    const struct note *note = charge->note;
    const struct hold *hold = &court->holds[charge->hold];
    int64_t since = hold->earliest;
    struct finding finding = {.kind = FINDING_TURNED_AWAY,
                              .key = hold->key,
                              .process = hold->process,
                              .other = -1,
                              .from = note->at,
                              .to = note->at,
                              .a = note->before,
                              .b = note->fence};
    if (note->kind == NOTE_CLASH) {
        finding.b = 0;
        finding.kind = FINDING_CLASH;
        finding.other = note->other;
        since = smaller(since, note->until - court->history->expiry_ms * 1000);
    } else if (note->kind == NOTE_OLD_FENCE) {
        finding.kind = FINDING_OLD_FENCE;
    } else {
        finding.to = larger(note->at, note->until);
    }
    if (finding.to < hold->until) {
        find_unless_lost(court, loss_of(court, hold->key, since, finding.to), finding);
    } else if (note->kind == NOTE_FENCED) {
        court->verdict->exercised[SITUATION_STALE_WRITE]++;
    } else {
        finding.kind = FINDING_EXPLAINED;
        find(court, &finding);
    }
}

/* ---------------------------------------------------------------------------------- exclusion */

static int compare_holds(const void *left, const void *right)
{
    const struct hold *a = left;
    const struct hold *b = right;
    int order = COMPARE(a->key, b->key);
    order = order != 0 ? order : COMPARE(a->start, b->start);
    return order != 0 ? order : COMPARE(a->process, b->process);
}

static bool is_solid(const struct hold *hold)
{
    return hold->start < hold->cut;
}

/* Do they overlap while the server had its data? `first` may be NULL, and did not start later. */
static bool overlap(const struct hold *first, const struct hold *second)
{
    return first != NULL && second->start < first->cut && is_solid(second);
}

/* Reports two holds as `kind` if they overlap, or as excused if a server had lost one of them. */
static void find_overlap(struct court *court, int kind, const struct hold *first,
                         const struct hold *second)
{
    if (first == NULL || second->start >= smaller(first->end, second->end)) {
        return;
    }
    bool excused = !overlap(first, second);
    const struct fault_note *loss = second->start >= first->cut ? first->loss : second->loss;
    find_unless_lost(court, excused ? loss : NULL,
                     (struct finding){.kind = kind,
                                      .key = first->key,
                                      .process = first->process,
                                      .other = second->process,
                                      .from = second->start,
                                      .to = excused ? smaller(first->end, second->end)
                                                    : smaller(first->cut, second->cut),
                                      .a = first->fence,
                                      .b = second->fence});
}

/* The holds of one key, in order of `start`, which is ENTERED but for a process that was stopped in
 * between for longer than its validity.
 *
 * The question is whether the calls can be put into one order that a lock allows, each taking
 * effect at some instant between its call and its return. That is hard for registers in general,
 * and easy here: wherever the grant of a hold is put, at or before `start`, and its end, at or
 * behind `end`, the span from `start` to `end` is inside. If two such spans overlap, every order
 * fails; if none do, the order in which each takes effect at these very instants is one. In order
 * of their beginnings, a span overlaps an earlier one if and only if it begins before the latest
 * end so far. What is left are spans of no length, those of a validity that was over when it was
 * noted: they are looked up by grant_of(). */
static size_t judge_overlaps(struct court *court, struct hold *holds, size_t count)
{
    const struct hold *top[GROUPS] = {NULL};     /* has the latest `cut` so far */
    const struct hold *loose[GROUPS] = {NULL};   /* has the latest `end` so far */
    size_t solid = 0;
    for (size_t i = 0; i < count; i++) {
        struct hold *hold = &holds[i];
        enum group rivals = rivals_of(hold);
        const struct hold *rival = overlap(top[rivals], hold) ? top[rivals] : loose[rivals];
        find_overlap(court, FINDING_OVERLAP, rival, hold);
        for (int group = 0; group < groups_of(hold); group++) {
            if (is_solid(hold) && (top[group] == NULL || hold->cut > top[group]->cut)) {
                top[group] = hold;
            }
            if (loose[group] == NULL || hold->end > loose[group]->end) {
                loose[group] = hold;
            }
        }
        if (is_solid(hold)) {
            court->reach[solid][ALL] = top[ALL]->cut;
            court->reach[solid][WRITERS] = top[WRITERS] != NULL ? top[WRITERS]->cut : INT64_MIN;
            court->solid[solid++] = hold;
        }
    }
    return solid;
}

/* How many of the solid holds began before this instant. */
static size_t begun_before(const struct court *court, size_t solid, int64_t instant)
{
    size_t low = 0;
    size_t high = solid;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (court->solid[middle]->start < instant) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* When a grant was, as far as its order among others is concerned. That of a solid hold comes
 * behind whatever else was granted up to the microsecond in which it starts: hence the half. One of
 * no length was at its instant, at which nobody else may hold the key. If its validity could not be
 * read, it was at some instant since it was asked for, and before the hold that the last of these
 * lies in. */
static struct grant grant_of(struct court *court, const struct hold *hold, size_t solid)
{
    struct grant grant = {2 * hold->start + 1, 2 * hold->start + 1, hold->fence, hold};
    if (is_solid(hold)) {
        return grant;
    }
    int64_t low = hold->unsure || hold->loss != NULL ? hold->earliest : hold->start;
    int64_t high = hold->start;
    size_t before_low = begun_before(court, solid, low);
    size_t before_high = begun_before(court, solid, high);
    if (before_low > 0 && court->reach[before_low - 1][rivals_of(hold)] > high) {
        const struct hold *other = court->solid[before_low - 1];
        find(court, &(struct finding){.kind = FINDING_INSIDE,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = other->process,
                                      .from = low,
                                      .to = high});
    } else if (before_high > 0 && court->reach[before_high - 1][rivals_of(hold)] > high) {
        high = court->solid[before_high - 1]->start;
    }
    return (struct grant){2 * low, 2 * larger(low, high), hold->fence, hold};
}

/* ------------------------------------------------------------------------------------ sharing */

static void find_in_hold(struct court *court, int kind, const struct hold *hold)
{
    find(court, &(struct finding){.kind = kind,
                                  .key = hold->key,
                                  .process = hold->process,
                                  .other = -1,
                                  .from = hold->start,
                                  .to = hold->start});
}

static bool has_valid_seat(const struct hold *hold)
{
    return hold->holders == DLOCK_SHARED ? hold->seat == -1
                                         : hold->seat >= 0 && hold->seat < larger(hold->holders, 1);
}

/* A limit applies only at the moment of the grant. A reader, or a client with a larger limit, may
 * have joined later and still have entered first. It counts only if it entered before we asked. */
static bool counts_against(const struct hold *other, const struct hold *hold)
{
    return other->start < hold->asked ||
           (other->holders != DLOCK_SHARED && other->holders <= hold->holders);
}

/* Compares a sharer with those that held the key when it entered. */
static void judge_sharer(struct court *court, const struct hold *hold)
{
    int64_t together = 1;
    int counted = 1;
    for (int process = 0; process < court->history->processes; process++) {
        const struct hold *other = court->last[process];
        if (other != NULL && hold->seat >= 0 && other->seat == hold->seat) {
            find_overlap(court, FINDING_SEAT_TWICE, other, hold);
        }
        if (other != NULL && other->fence != hold->fence) {
            find_overlap(court, FINDING_SPLIT_FENCE, other, hold);
        }
        if (overlap(other, hold)) {
            together++;
            counted += counts_against(other, hold);
        }
    }
    if (hold->holders != DLOCK_SHARED && counted > hold->holders) {
        find_in_hold(court, FINDING_CROWDED, hold);
    }
    court->verdict->most_sharers = larger(court->verdict->most_sharers, together);
}

/* The holds of one key, in order of `start`. */
static void judge_sharing(struct court *court, const struct hold *holds, size_t count)
{
    memset(court->last, 0, (size_t)court->history->processes * sizeof *court->last);
    for (const struct hold *hold = holds; hold < holds + count; hold++) {
        if (!hold->unsure && !has_valid_seat(hold)) {   /* a lost lock has no seat */
            find_in_hold(court, FINDING_WRONG_SEAT, hold);
        }
        if (shares(hold)) {
            judge_sharer(court, hold);
            court->last[hold->process] = hold;
        }
    }
}

/* ------------------------------------------------------------------------------------- fences */

static int compare_low(const void *left, const void *right)
{
    const struct grant *a = left;
    const struct grant *b = right;
    return COMPARE(a->low, b->low);
}

static int compare_high(const void *left, const void *right)
{
    const struct grant *a = left;
    const struct grant *b = right;
    return COMPARE(a->high, b->high);
}

static int compare_fence(const void *left, const void *right)
{
    const struct grant *a = left;
    const struct grant *b = right;
    int order = COMPARE(a->fence, b->fence);
    return order != 0 ? order : COMPARE(a->low, b->low);
}

/* A replica that takes over with old data can still have sharers. New sharers get their fence. */
static void find_fence(struct court *court, const struct grant *first, const struct grant *second)
{
    const struct fault_note *loss =
        shares(second->hold)
            ? loss_of(court, second->hold->key, first->hold->earliest, second->hold->start)
            : NULL;
    find_unless_lost(court, loss,
                     (struct finding){.kind = FINDING_FENCE,
                                      .key = second->hold->key,
                                      .process = second->hold->process,
                                      .other = first->hold->process,
                                      .from = smaller(first->hold->entered, second->hold->entered),
                                      .to = larger(first->hold->entered, second->hold->entered),
                                      .a = first->fence,
                                      .b = second->fence});
}

/* One grant was certainly before another if its latest instant lies before the other's earliest.
 * For each, in order of the earliest, the largest fence of all that were certainly before it. Only
 * sharers may have the same fence. */
static void judge_fences(struct court *court, const struct hold *holds, size_t count, size_t solid)
{
    const struct grant *largest[GROUPS] = {NULL};
    size_t passed = 0;
    for (size_t i = 0; i < count; i++) {
        court->by_low[i] = grant_of(court, &holds[i], solid);
        court->by_high[i] = court->by_low[i];
    }
    qsort(court->by_low, count, sizeof *court->by_low, compare_low);
    qsort(court->by_high, count, sizeof *court->by_high, compare_high);
    for (size_t i = 0; i < count; i++) {
        const struct grant *grant = &court->by_low[i];
        for (; passed < count && court->by_high[passed].high < grant->low; passed++) {
            const struct grant *earlier = &court->by_high[passed];
            for (int group = 0; group < groups_of(earlier->hold); group++) {
                if (largest[group] == NULL || earlier->fence > largest[group]->fence) {
                    largest[group] = earlier;
                }
            }
        }
        const struct grant *rival = largest[rivals_of(grant->hold)];
        if (rival != NULL && grant->fence <= rival->fence) {
            find_fence(court, rival, grant);
        } else if (largest[ALL] != NULL && grant->fence < largest[ALL]->fence) {
            find_fence(court, largest[ALL], grant);
        }
    }
    /* Equal ones of which nobody can say which was first. */
    qsort(court->by_low, count, sizeof *court->by_low, compare_fence);
    for (size_t i = 1; i < count; i++) {
        const struct grant *first = &court->by_low[i - 1];
        const struct grant *second = &court->by_low[i];
        if (first->fence == second->fence && first->high >= second->low &&
            !(shares(first->hold) && shares(second->hold))) {
            find_fence(court, first, second);
        }
    }
}

/* -------------------------------------------------------------------------- order, waits, gaps */

/* Does the line promise it an order? */
static bool in_line(const struct hold *hold)
{
    return hold->manner != MANNER_POLL;
}

/* Who had its place before another asked is served before it. Not judged: who was struck by a fault
 * while it waited, and who slept through its own turn, which shows in a key that nobody held for
 * half a lease (its grant lapsed, or was too old to be one, and it lined up anew). Other sharers
 * can hide such a gap, so a sharer is judged only if it waited for less than that. Sharers that are
 * served together enter in any order. */
static void judge_order(struct court *court, const struct hold *holds, size_t count)
{
    const struct hold *served[GROUPS] = {NULL};   /* the one that asked last */
    int64_t half_lease = court->history->expiry_ms * 500;
    int64_t idle = INT64_MIN;   /* when the key was last taken after so long */
    int64_t free_at = NEVER;
    for (size_t i = 0; i < count; i++) {
        const struct hold *hold = &holds[i];
        const struct hold *latest = served[rivals_of(hold)];
        bool judged = in_line(hold) && hold->waiting != NEVER && hold->entered < hold->end &&
                      (!shares(hold) || hold->entered - hold->waiting < half_lease);
        if (judged && latest != NULL && latest->asked > hold->waiting && idle <= hold->waiting &&
            !was_disturbed(court, hold->process, hold->waiting, hold->entered)) {
            find(court, &(struct finding){.kind = FINDING_OVERTAKEN,
                                          .key = hold->key,
                                          .process = hold->process,
                                          .other = latest->process,
                                          .from = hold->waiting,
                                          .to = hold->entered});
        }
        if (free_at != NEVER && hold->entered - free_at >= half_lease) {
            idle = hold->entered;
        }
        int64_t gone = hold->code == DLOCK_OK ? hold->leaving : larger(hold->until, hold->stay);
        free_at = free_at == NEVER ? gone : larger(free_at, gone);
        for (int group = 0; in_line(hold) && group < groups_of(hold); group++) {
            if (served[group] == NULL || hold->asked > served[group]->asked) {
                served[group] = hold;
            }
        }
    }
}

/* The longest part of these that no fault disturbs. */
static struct window quiet_part(const struct windows *disturbed, int64_t from, int64_t to)
{
    struct window longest = {from, from};
    size_t i = windows_search(disturbed, from);
    for (; i < disturbed->count && disturbed->list[i].from <= to; i++) {
        if (disturbed->list[i].from - from > longest.to - longest.from) {
            longest = (struct window){from, disturbed->list[i].from};
        }
        from = larger(from, disturbed->list[i].to);
    }
    return to - from > longest.to - longest.from ? (struct window){from, to} : longest;
}

/* Whoever stands in line has at most everybody else before it, each for a hold and, should it die,
 * the rest of its lease. */
static void judge_wait(struct court *court, const struct hold *hold)
{
    struct verdict *verdict = court->verdict;
    int64_t all =
        court->history->processes * (court->longest_hold + court->history->expiry_ms * 1000) +
        judge_settle_us(court->history) + INBOX_US;
    struct window wait =
        quiet_part(&court->disturbed, hold->asked, smaller(hold->entered, hold->over));
    verdict->longest_wait = larger(verdict->longest_wait, wait.to - wait.from);
    if (wait.to - wait.from > all) {
        find(court, &(struct finding){.kind = FINDING_STARVED,
                                      .key = hold->key,
                                      .process = hold->process,
                                      .other = -1,
                                      .from = wait.from,
                                      .to = wait.to});
    }
}

/* A quorum survives a server that restarts empty, but the queue on that server does not. */
static bool lost_a_server(const struct history *history, int64_t from, int64_t to)
{
    uint32_t count = history->faults == NULL ? 0 : atomic_load(&history->faults->count);
    for (uint32_t i = 0; i < count; i++) {
        const struct fault_note *note = &history->faults->notes[i];
        if (note->fault == FAULT_LOSE_SERVER && note->from <= to && note->to >= from) {
            return true;
        }
    }
    return false;
}

/* Did the queue reach a waiter that died in it? That is certain if a client that asked later got
 * the lock after the death, and the server had not lost the queue by then. */
static bool reached_dead_waiter(const struct court *court, const struct hold *dead, size_t solid)
{
    if (!dead->died_waiting || !in_line(dead) || dead->waiting == NEVER) {
        return false;
    }
    size_t next = begun_before(court, solid, dead->over);
    while (next < solid && court->solid[next]->asked <= dead->waiting) {
        next++;
    }
    return next < solid &&
           loss_of(court, dead->key, dead->asked, court->solid[next]->entered) == NULL &&
           !lost_a_server(court->history, dead->asked, court->solid[next]->entered);
}

static void measure(struct court *court, const struct hold *holds, size_t count)
{
    struct verdict *verdict = court->verdict;
    for (size_t i = 0; i < count; i++) {
        const struct hold *hold = &holds[i];
        court->waits[verdict->waits.count++] = hold->entered - hold->asked;
        if (i > 0 && holds[i - 1].code == DLOCK_OK && in_line(hold) && hold->waiting != NEVER &&
            hold->waiting <= holds[i - 1].leaving && hold->entered >= holds[i - 1].leaving) {
            court->gaps[verdict->gaps.count++] = hold->entered - holds[i - 1].leaving;
        }
    }
}

static int compare_spans(const void *left, const void *right)
{
    const int64_t *a = left;
    const int64_t *b = right;
    return COMPARE(*a, *b);
}

static void spread_out(struct spread *spread, int64_t *spans)
{
    if (spread->count > 0) {
        qsort(spans, spread->count, sizeof *spans, compare_spans);
        spread->median = spans[(spread->count - 1) / 2];
        spread->most_of = spans[(spread->count * 99 + 99) / 100 - 1];
        spread->most = spans[spread->count - 1];
    }
}

/* How many of these are of the key of the first, and how many of them were entered. */
static size_t holds_of_key(const struct hold *holds, size_t left, size_t *entered)
{
    size_t count = 0;
    *entered = 0;
    while (count < left && holds[count].key == holds->key) {
        *entered += holds[count++].entered != NEVER;
    }
    return count;
}

/* A fault excuses every wait, however long. So this is measured with or without faults. */
static void measure_stall(struct court *court)
{
    struct verdict *verdict = court->verdict;
    int64_t *instants = court->waits;   /* not in use yet */
    int64_t from = court->history->began;
    size_t count = 0;
    for (size_t i = 0; i < court->hold_count; i++) {
        if (court->holds[i].entered < court->history->ended) {
            instants[count++] = court->holds[i].entered;
        }
    }
    instants[count++] = court->history->ended;
    verdict->stall_state = court->history->stall_state;
    qsort(instants, count, sizeof *instants, compare_spans);
    for (size_t i = 0; i < count; from = instants[i++]) {
        if (instants[i] - from > verdict->stall_to - verdict->stall_from) {
            verdict->stall_from = from;
            verdict->stall_to = instants[i];
        }
    }
}

static void judge_keys(struct court *court)
{
    size_t first = 0;
    qsort(court->holds, court->hold_count, sizeof *court->holds, compare_holds);
    while (first < court->hold_count) {
        struct hold *holds = &court->holds[first];
        size_t entered;
        size_t count = holds_of_key(holds, court->hold_count - first, &entered);
        for (size_t i = 0; i < count; i++) {
            if (in_line(&holds[i])) {
                judge_wait(court, &holds[i]);
            }
        }
        size_t solid = judge_overlaps(court, holds, entered);
        for (size_t i = entered; i < count; i++) {
            court->verdict->exercised[SITUATION_DEAD_WAITER] +=
                reached_dead_waiter(court, &holds[i], solid);
        }
        judge_sharing(court, holds, entered);
        judge_fences(court, holds, entered, solid);
        if (court->history->setup != SETUP_QUORUM) {   /* a split grant can change the order */
            judge_order(court, holds, entered);
        }
        measure(court, holds, entered);
        first += count;
    }
    spread_out(&court->verdict->gaps, court->gaps);
    spread_out(&court->verdict->waits, court->waits);
}

/* --------------------------------------------------------------------------------------- idle */

/* A key that nobody held from here to there. */
struct gap {
    int64_t from;
    int64_t to;
    bool given_back;   /* by its last holder, who else leaves a lease behind */
};

/* When this one wanted it and nothing disturbed it, at most from one fault to the next. */
static struct window wanted(const struct court *court, const struct hold *hold,
                            const struct gap *gap)
{
    int64_t to = hold->entered != NEVER ? hold->entered : smaller(hold->over, gap->to) + AGAIN_US;
    struct window want = {larger(hold->asked, gap->from), smaller(to, gap->to)};
    if (want.from < want.to) {
        want = quiet_part(&court->disturbs[court->history->processes], want.from, want.to);
        want = quiet_part(&court->disturbs[hold->process], want.from, want.to);
    }
    return want;
}

/* Was it in line, before the gap was over, when a fault struck it? */
static bool vanished(const struct court *court, const struct hold *hold, const struct gap *gap)
{
    int64_t to = smaller(smaller(hold->entered, hold->over), gap->to);
    const struct window *fault =
        hold->asked < to ? windows_meet(&court->disturbs[hold->process], hold->asked, to) : NULL;
    return fault != NULL && fault->from >= hold->asked;
}

static void judge_gap(struct court *court, const struct hold *holds, size_t count,
                      const struct gap *gap, struct idleness *idleness)
{
    struct windows wants = {court->wants, 0};
    struct idle idle = {gap->from, gap->from, IDLE_US + idleness->slack};
    idle.allowed += gap->given_back ? 0 : court->history->expiry_ms * 1000;
    for (size_t i = 0; i < count; i++) {
        struct window want = wanted(court, &holds[i], gap);
        if (want.from < want.to) {
            wants.list[wants.count++] = want;
        }
        idle.allowed += vanished(court, &holds[i], gap) ? GHOST_US : 0;
    }
    windows_merge(&wants);
    for (size_t i = 0; i < wants.count; i++) {
        if (wants.list[i].to - wants.list[i].from > idle.to - idle.from) {
            idle.from = wants.list[i].from;
            idle.to = wants.list[i].to;
        }
    }
    int64_t length = idle.to - idle.from;
    const struct idle *worst = &idleness->worst;
    if (length > idleness->longest.to - idleness->longest.from) {
        idleness->longest = idle;
    }
    if (length > 0 && length - idle.allowed > worst->to - worst->from - worst->allowed) {
        idleness->worst = idle;
    }
    idleness->too_long += length > idle.allowed;
}

/* The holds of one key, of which so many were entered: these come first, in order. */
static void judge_gaps(struct court *court, const struct hold *holds, size_t count, size_t entered,
                       struct idleness *idleness)
{
    struct gap gap = {court->history->began, 0, true};
    for (size_t i = 0; i <= entered; i++) {
        gap.to = i < entered ? holds[i].entered : court->history->ended;
        if (gap.to - gap.from >= GLANCE_US) {
            judge_gap(court, holds, count, &gap, idleness);
        }
        if (i < entered && holds[i].end >= gap.from) {
            gap.from = holds[i].end;
            gap.given_back = holds[i].code == DLOCK_OK;
        }
    }
}

/* ------------------------------------------------------------------------------------ ledgers */

static int compare_writes(const void *left, const void *right)
{
    const struct write *a = left;
    const struct write *b = right;
    int order = COMPARE(a->key, b->key);
    order = order != 0 ? order : COMPARE(a->fenced, b->fenced);
    order = order != 0 ? order : COMPARE(a->at, b->at);
    return order != 0 ? order : COMPARE(a->valid, b->valid);
}

static int compare_before(const void *left, const void *right)
{
    const struct write *a = left;
    const struct write *b = right;
    int order = COMPARE(a->key, b->key);
    order = order != 0 ? order : COMPARE(a->fenced, b->fenced);
    order = order != 0 ? order : COMPARE(a->before, b->before);
    return order != 0 ? order : COMPARE(a->at, b->at);
}

/* The unfenced ledger of one key, in order of time. Who reads and writes within its validity has
 * read what the last such wrote, unless somebody who stayed too long wrote after that. */
static void judge_unfenced(struct court *court, const struct write *writes, size_t count)
{
    const struct write *last = NULL;
    int64_t stale = INT64_MIN;   /* until when others may have written */
    for (size_t i = 0; i < count; i++) {
        const struct write *write = &writes[i];
        if (!write->valid) {
            stale = larger(stale, write->until);
            continue;
        }
        if (last != NULL && write->before < last->after && stale < last->at) {
            find(court, &(struct finding){.kind = FINDING_LOST_UNFENCED,
                                          .key = write->key,
                                          .process = write->process,
                                          .other = last->process,
                                          .from = last->at,
                                          .to = write->until,
                                          .a = last->after,
                                          .b = write->before});
        }
        last = write;
    }
}

/* One ledger of one key, in order of what was read. Each value below the last one was written over
 * what was one less; a write that read what another had read already lost an update, and so did
 * those beyond what the ledger holds now. A value that nobody noted was written by somebody who was
 * killed before the note. */
static void judge_ledger(struct court *court, const struct write *writes, size_t count, int key,
                         bool fenced)
{
    struct verdict *verdict = court->verdict;
    uint64_t holds = fenced ? court->history->fenced_ledger[key] : court->history->ledger[key];
    uint64_t kept = 0;
    uint64_t odd = 0;
    for (size_t i = 0; i < count; i++) {
        bool again = i > 0 && writes[i].before == writes[i - 1].before;
        odd += writes[i].after != writes[i].before + 1;
        kept += !again && writes[i].before < holds;
        if (fenced && (again || writes[i].before >= holds)) {
            find(court, &(struct finding){.kind = FINDING_LOST_FENCED,
                                          .key = key,
                                          .process = writes[i].process,
                                          .other = again ? writes[i - 1].process : -1,
                                          .from = writes[i - again].at,
                                          .to = writes[i].until,
                                          .a = writes[i].before,
                                          .b = holds});
        }
    }
    if (holds - kept > court->killed[key] || odd > 0) {
        find(court, &(struct finding){.kind = FINDING_LEDGER,
                                      .key = key,
                                      .process = -1,
                                      .other = -1,
                                      .from = court->history->ended,
                                      .to = court->history->ended,
                                      .a = holds,
                                      .b = kept});
    }
    *(fenced ? &verdict->fenced_holds : &verdict->holds) += holds;
    *(fenced ? &verdict->fenced_writes : &verdict->writes) += count;
    *(fenced ? &verdict->lost_fenced : &verdict->lost_unfenced) += count - kept;
    *(fenced ? &verdict->fenced_unnoted : &verdict->unnoted) += holds - kept;
}

static void judge_ledgers(struct court *court)
{
    for (int by_time = 1; by_time >= 0; by_time--) {
        size_t first = 0;
        qsort(court->writes, court->write_count, sizeof *court->writes,
              by_time ? compare_writes : compare_before);
        for (int ledger = 0; ledger < 2 * court->history->keys; ledger++) {
            int key = ledger / 2;
            bool fenced = ledger % 2 != 0;
            struct write *writes = &court->writes[first];
            size_t count = 0;
            while (first + count < court->write_count && writes[count].key == key &&
                   writes[count].fenced == fenced) {
                count++;
            }
            if (!by_time) {
                judge_ledger(court, writes, count, key, fenced);
            } else if (!fenced) {
                judge_unfenced(court, writes, count);
            }
            first += count;
        }
    }
}

/* -------------------------------------------------------------------------------------- court */

/* False: it is no note of ours. */
static bool read_fault(struct court *court, const struct fault_note *note)
{
    const struct history *history = court->history;
    struct verdict *verdict = court->verdict;
    if (note->fault < 0 || note->fault >= FAULT_KINDS || note->process < -1 ||
        note->process >= history->processes || note->plan >= PLAN_COUNT || note->change < 0 ||
        note->change > CHANGES_MAX) {
        return false;
    }
    bool excuses = fault_outside(history, note);
    bool fails_over = note->fault == FAULT_FAILOVER;
    if (excuses) {
        court->losses[court->loss_count++] = note;
    }
    if (note->change > 0) {
        const struct change *change = &history->changes[note->change - 1];
        verdict->changes[note->change - 1] = (struct judged_change){*change, *note, excuses, {0}};
        verdict->change_count = (int)larger(verdict->change_count, note->change);
        fails_over = fails_over || change->kind == CHANGE_FAILOVER;
    }
    verdict->faults[note->fault] += note->change == 0 && !note->unfinished;
    verdict->failovers[note->plan] += fails_over && !note->unfinished;
    return true;
}

static bool court_open(struct court *court)
{
    const struct history *history = court->history;
    size_t asked = 0;
    size_t wrote = 0;
    size_t charged = 0;
    size_t faults = history->faults == NULL ? 0 : atomic_load(&history->faults->count);
    for (int process = 0; process < history->processes; process++) {
        const struct tape *tape = &history->tapes[process];
        uint32_t count = atomic_load_explicit(&tape->count, memory_order_acquire);
        for (uint32_t i = 0; i < count; i++) {
            int kind = tape->notes[i].kind;
            asked += kind == NOTE_ASKED;
            wrote += kind == NOTE_WROTE || kind == NOTE_FENCED;
            charged += kind == NOTE_CLASH || kind == NOTE_OLD_FENCE || kind == NOTE_FENCED ||
                       kind == NOTE_GUARDED;
        }
    }
    court->losses = malloc((faults + 1) * sizeof *court->losses);
    for (size_t i = 0; i < faults; i++) {
        if (court->losses == NULL || !read_fault(court, &history->faults->notes[i])) {
            return false;
        }
    }
    court->holds = malloc((asked + 1) * sizeof *court->holds);
    court->writes = malloc((wrote + 1) * sizeof *court->writes);
    court->charges = malloc((charged + 1) * sizeof *court->charges);
    court->by_low = malloc((asked + 1) * sizeof *court->by_low);
    court->by_high = malloc((asked + 1) * sizeof *court->by_high);
    court->solid = malloc((asked + 1) * sizeof *court->solid);
    court->reach = malloc((asked + 1) * sizeof *court->reach);
    court->gaps = malloc((asked + 1) * sizeof *court->gaps);
    court->waits = malloc((asked + 1) * sizeof *court->waits);
    court->wants = malloc((asked + 1) * sizeof *court->wants);
    court->last = calloc((size_t)history->processes + 1, sizeof *court->last);
    court->killed = calloc((size_t)history->keys + 1, sizeof *court->killed);
    court->disturbs = calloc((size_t)history->processes + 1, sizeof *court->disturbs);
    court->window_room = malloc((4 * faults + 1) * sizeof *court->window_room);
    court->outside.list = court->window_room;
    return court->holds != NULL && court->writes != NULL && court->charges != NULL &&
           court->by_low != NULL && court->by_high != NULL && court->solid != NULL &&
           court->reach != NULL && court->gaps != NULL && court->waits != NULL &&
           court->wants != NULL && court->killed != NULL && court->disturbs != NULL &&
           court->last != NULL && court->window_room != NULL;
}

static void court_close(struct court *court)
{
    free(court->losses);
    free(court->holds);
    free(court->writes);
    free(court->charges);
    free(court->by_low);
    free(court->by_high);
    free(court->solid);
    free(court->reach);
    free(court->gaps);
    free(court->waits);
    free(court->wants);
    free(court->last);
    free(court->killed);
    free(court->disturbs);
    free(court->outside.list);   /* the first to take from the room */
}

/* A fault lasts until so long after its end. */
static bool court_hear(struct court *court, int64_t settle)
{
    const struct history *history = court->history;
    *court->verdict = (struct verdict){.processes = history->processes,
                                       .keys = history->keys,
                                       .began = history->began,
                                       .lasted = history->ended - history->began,
                                       .expiry_ms = history->expiry_ms};
    if (!court_open(court) || !read_tapes(court)) {
        return false;
    }
    make_all_windows(court, settle);
    settle_holds(court);
    return true;
}

bool judge(const struct history *history, struct verdict *verdict)
{
    struct court court = {.history = history, .verdict = verdict};
    bool good = court_hear(&court, judge_settle_us(history));
    if (good) {
        for (size_t i = 0; i < court.charge_count; i++) {
            bool guarded = court.charges[i].note->kind == NOTE_GUARDED;
            (guarded ? hear_guarded : hear_charge)(&court, &court.charges[i]);
        }
        measure_stall(&court);
        judge_keys(&court);
        judge_ledgers(&court);
        verdict->exercised[SITUATION_OVERSTAY] = verdict->found[FINDING_OVERSTAY];
        verdict->exercised[SITUATION_LOST_ACQUIRE] = history->lost_acquires;
        verdict->exercised[SITUATION_LOST_RELEASE] = history->lost_releases;
    }
    court_close(&court);
    return good;
}

bool judge_idle(const struct history *history, int64_t slack, struct idleness *idleness)
{
    struct verdict verdict;
    struct court court = {.history = history, .verdict = &verdict};
    *idleness = (struct idleness){.slack = slack};
    bool good = court_hear(&court, 0);
    qsort(court.holds, good ? court.hold_count : 0, sizeof *court.holds, compare_holds);
    for (size_t first = 0; good && first < court.hold_count;) {
        size_t entered;
        size_t count = holds_of_key(&court.holds[first], court.hold_count - first, &entered);
        judge_gaps(&court, &court.holds[first], count, entered, idleness);
        first += count;
    }
    court_close(&court);
    return good;
}
