/* The beginning and the end of one attempt at a story. */
#ifndef ANY_ATTEMPT_H
#define ANY_ATTEMPT_H

#include "stress/any/judge/judge.h"
#include "stress/any/story/story.h"

enum result { PASSED, VIOLATION, ACCEPTED, UNAVOIDABLE, SKIPPED, NOT_PROVEN, RESULTS };

/* The last attempt at a scenario. */
struct run {
    const struct story *story;
    bool is_of_sweep;   /* the sweep has planned it; it gets no line of its own */
    int round;        /* from 1; 0 if there is only one */
    int attempts;
    double seconds;   /* of all attempts                */
    struct timeline timeline;
    struct ruling ruling;
    enum result result;
};

bool attempt_fits(const struct story *story, int servers);

/* Each repetition has about twice the lease. The first attempt is number 0. */
int64_t attempt_lease(const struct story *story, int64_t first_lease, int attempt);

/* False if the story does not apply, or the stage has failed. Call stage_close even then. */
bool attempt_open(struct stage *stage, const struct story *story);

/* Sets the run's ruling and result from its timeline. `accepted` has an entry for each rule. */
void attempt_judge(struct run *run, const bool *accepted);

/* Can the faults of A's earlier runs explain this result? They never excuse two holders. */
bool attempt_needs_new_victim(const struct run *run);

/* Judges the run again, after the same story has run with equal clocks. */
void attempt_compare(struct run *run, const struct run *control, const bool *accepted);

#endif /* ANY_ATTEMPT_H */
