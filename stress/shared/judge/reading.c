/* Reads the notes of the processes and of the nemesis into holds, writes, charges and losses. */
#include "stress/shared/judge/court.h"

#include "dlock.h"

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
    hold->unfenced = note->code != 0;
    hold->holders = note->holders;
    hold->seat = note->seat;
    hold->earliest = hold->asked;
    if (!hold->unsure) {
        int64_t since = note->until - full_lease_us(reader->court, hold->key);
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

/* A private server runs dlock's scripts faithfully. So an invalid reply, such as a seat beyond the
 * limit, shows a broken script that only the client's own check has stopped. */
static void judge_error(const struct reader *reader, const struct note *note)
{
    if (note->code == DLOCK_PROTOCOL && (reader->court->history->traits & TRAIT_PRIVATE) != 0) {
        find(reader->court, &(struct finding){.kind = FINDING_GARBLED,
                                              .key = note->key,
                                              .process = reader->process,
                                              .other = -1,
                                              .from = note->at,
                                              .to = note->at});
    }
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
        judge_error(reader, note);
        reader->hold = NULL;
        return asking;
    case NOTE_GARBLED:
        judge_error(reader, note);
        return asking;
    case NOTE_RENEWED:
        hold->until = larger(hold->until, note->until);
        return inside;
    case NOTE_SHORTENED:
        hold->until = smaller(hold->until, larger(note->at, note->until));
        return inside;
    case NOTE_STALE:
        hold->stale = true;
        hold->stay = smaller(hold->stay, note->at);
        return inside;
    case NOTE_STALE_EXTEND:
        court->verdict->exercised[SITUATION_STALE_EXTEND]++;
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
    default:   /* CLASH to DEGRADED, and GUARDED */
        court->charges[court->charge_count++] =
            (struct charge){note, (size_t)(hold - court->holds)};
        return note->kind == NOTE_DEGRADED ? asking : inside;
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
    if (note->kind == NOTE_BREACH) {   /* see hear_breaches */
        return note->code < FINDING_COUNT && note->before < VERB_COUNT;
    }
    if (note->kind == NOTE_ASKED) {
        reader_ask(reader, note);
        return true;
    }
    return reader_inside(reader, note);
}

bool read_tapes(struct court *court)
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

bool read_fault(struct court *court, const struct fault_note *note)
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
        verdict->changes[note->change - 1] =
            (struct judged_change){.change = *change, .note = *note, .excuses = excuses};
        verdict->change_count = (int)larger(verdict->change_count, note->change);
        fails_over = fails_over || change->kind == CHANGE_FAILOVER;
    }
    for (int i = 0; i < SITUATION_COUNT; i++) {
        verdict->exercised[i] += fault_exercises(note, i) && situation_applies(verdict->traits, i);
    }
    verdict->faults[note->fault] += note->change == 0 && !note->unfinished;
    verdict->failovers[note->plan] += fails_over && !note->unfinished;
    return true;
}
