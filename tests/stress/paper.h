/* A history of the stress test, written by hand: who asked, entered and left when. */
#ifndef PAPER_H
#define PAPER_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "tests/harness/test.h"

#include "dlock.h"
#include "stress/shared/judge/judge.h"

enum { PROCESSES = 8, KEYS = 4, NOTES = 40000, FAULTS_ROOM = 400, EXPIRY = 20000 /* us */ };

static struct paper {
    struct history history;
    struct tape tapes[PROCESSES];
    struct note notes[PROCESSES][NOTES];
    struct fault_tape faults;
    struct pauses pauses;
    struct fault_note fault_notes[FAULTS_ROOM];
    struct change changes[CHANGES_MAX];
    uint64_t ledger[KEYS];
    uint64_t fenced_ledger[KEYS];
    struct verdict verdict;
} paper;

static inline void clear(int processes, int keys)
{
    memset(&paper.tapes, 0, sizeof paper.tapes);
    memset(&paper.faults, 0, sizeof paper.faults);
    memset(paper.ledger, 0, sizeof paper.ledger);
    memset(paper.fenced_ledger, 0, sizeof paper.fenced_ledger);
    for (int process = 0; process < PROCESSES; process++) {
        paper.tapes[process].room = NOTES;
        paper.tapes[process].notes = paper.notes[process];
    }
    paper.faults.room = FAULTS_ROOM;
    paper.faults.notes = paper.fault_notes;
    paper.pauses.count = 0;
    paper.history = (struct history){.processes = processes,
                                     .keys = keys,
                                     .began = 0,
                                     .ended = 1000000,
                                     .expiry_ms = EXPIRY / 1000,
                                     .tapes = paper.tapes,
                                     .faults = &paper.faults,
                                     .pauses = &paper.pauses,
                                     .changes = paper.changes,
                                     .ledger = paper.ledger,
                                     .fenced_ledger = paper.fenced_ledger};
}

/* The note may be changed further. */
static inline struct note *write_note(int process, int kind, int key, int64_t at)
{
    struct tape *tape = &paper.tapes[process];
    uint32_t count = atomic_fetch_add(&tape->count, 1);
    assert_true(count < tape->room);
    paper.notes[process][count] =
        (struct note){.at = at, .kind = (int16_t)kind, .key = (int16_t)key};
    return &paper.notes[process][count];
}

/* The note may be changed further. */
static inline struct fault_note *write_fault(int fault, int process, int64_t from, int64_t to)
{
    uint32_t count = atomic_fetch_add(&paper.faults.count, 1);
    assert_true(count < FAULTS_ROOM);
    paper.fault_notes[count] =
        (struct fault_note){.from = from, .to = to, .fault = fault, .process = process};
    return &paper.fault_notes[count];
}

static inline void write_pause(int64_t from, int64_t to)
{
    paper.pauses.list[paper.pauses.count++] = (struct window){from, to};
}

/* What the lookout notes for its nth change, from 1. The note may be changed further. */
static inline struct fault_note *write_change(int nth, enum change_kind kind, int fault,
                                              int64_t from, int64_t to)
{
    struct fault_note *note = write_fault(fault, -1, from, to);
    paper.changes[nth - 1] = (struct change){kind, "db:6379"};
    note->change = nth;
    return note;
}

static inline void enter(int process, int key, int64_t asked, int64_t entered, int64_t until,
                         uint64_t fence)
{
    write_note(process, NOTE_ASKED, key, asked);
    struct note *note = write_note(process, NOTE_ENTERED, key, entered);
    note->until = until;
    note->fence = fence;
}

static inline void leave(int process, int key, int64_t leaving, int64_t left, int code)
{
    write_note(process, NOTE_LEAVING, key, leaving);
    write_note(process, NOTE_LEFT, key, left)->code = code;
}

/* A hold of key 0 that nothing happens to. */
static inline void hold(int process, int64_t asked, int64_t entered, int64_t leaving,
                        uint64_t fence)
{
    enter(process, 0, asked, entered, asked + EXPIRY, fence);
    leave(process, 0, leaving, leaving + 5, DLOCK_OK);
}

static inline const struct verdict *judged(void)
{
    assert_true(judge(&paper.history, &paper.verdict));
    return &paper.verdict;
}

/* Of all violations there are exactly so many, all of this kind. */
static inline void assert_bad(int kind, uint64_t count)
{
    const struct verdict *verdict = judged();
    for (int i = 0; i < FINDING_COUNT; i++) {
        if (finding_bad(i) && verdict->found[i] != (i == kind ? count : 0)) {
            verdict_print(stderr, verdict);
            fail_msg("%s: %u", finding_means(i), (unsigned)verdict->found[i]);
        }
    }
    assert_int_equal(verdict_good(verdict), count == 0);
}

static inline void assert_good(void)
{
    assert_bad(FINDING_OVERLAP, 0);
}

#endif /* PAPER_H */
