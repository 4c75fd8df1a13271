#include "stress/mutex/faults/missing.h"

#include "stress/shared/judge/judge.h"

enum {
    LOOK_MS = 200,
    NOTES_MAX = 500000,   /* the judge would block the nemesis for too long                    */
    NOTES_A_MS = 100      /* the pause between two looks grows with the notes, as their cost does */
};

/* The workers go on writing, and the judge needs tapes that do not grow. Returns all notes. */
static int64_t freeze(const struct work *work, struct tape *tapes)
{
    int64_t notes = 0;
    for (int process = 0; process < work->processes; process++) {
        const struct tape *tape = &work->witness->tapes[process];
        uint32_t count = atomic_load(&tape->count);
        atomic_init(&tapes[process].count, count);
        tapes[process].notes = tape->notes;
        notes += count;
    }
    return notes;
}

void missing_update(struct missing *missing, const struct nemesis_options *options,
                    struct history history)
{
    static const uint64_t no_ledger[KEYS_MAX];
    static struct tape tapes[PROCESSES_MAX];
    static struct verdict verdict;
    if (options->work == NULL || now_us() < missing->next) {
        return;
    }
    int64_t notes = freeze(options->work, tapes);
    history.processes = options->processes;
    history.keys = options->work->keys;
    history.ended = now_us();
    history.expiry_ms = options->expiry_ms;
    history.traits = worker_traits(options->work);
    history.tapes = tapes;
    history.faults = options->tape;
    history.ledger = history.fenced_ledger = no_ledger;
    if (notes > NOTES_MAX || !judge(&history, &verdict)) {
        missing->next = INT64_MAX;
        return;
    }
    *missing = (struct missing){0};
    for (int situation = 0; situation < SITUATION_FIRST_STRIKE; situation++) {
        int fault = situation_fault(situation);
        bool is_missing =
            verdict.exercised[situation] == 0 && situation_applies(history.traits, situation);
        if (is_missing && fault != FAULT_NONE && options->faults[fault]) {
            missing->wanted[fault] = missing->any = true;
        }
    }
    missing->next = missing->any ? now_us() + (LOOK_MS + notes / NOTES_A_MS) * 1000 : INT64_MAX;
}
