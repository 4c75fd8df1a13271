/* The beginning and the end of one attempt at a story. */
#ifndef ANY_ATTEMPT_H
#define ANY_ATTEMPT_H

#include "stress/any/report.h"

bool attempt_fits(const struct story *story, int servers);

/* False if the story does not apply, or the stage has failed. Call stage_close even then. */
bool attempt_open(struct stage *stage, const struct story *story);

/* Sets the run's ruling and result from its timeline. `accepted` has an entry for each rule. */
void attempt_judge(struct run *run, const bool *accepted);

#endif /* ANY_ATTEMPT_H */
