/* The actions that test whether a worker waits when it must, and only then. */
#ifndef ANY_PROBES_H
#define ANY_PROBES_H

#include "stress/any/stage/stage.h"

bool must_wait(struct stage *stage, struct worker *worker);
bool must_wait_at_the_end(struct stage *stage, struct worker *worker);
bool let_pass(struct stage *stage, int64_t span);
bool must_not_wait(struct stage *stage, struct worker *worker);

/* Runs until a waiter has answered, or only `spare` is left of the holder's lease. */
bool await_decision(struct stage *stage, const struct worker *worker, int64_t spare);

/* After the last step: ends the timeline if the story has not tested what it should. */
void check_proof(struct stage *stage);

/* What those are made of. */
int64_t rival_sure_until(const struct stage *stage, const struct worker *worker);
bool probe(struct stage *stage, const struct worker *worker, int64_t rival_until);

#endif /* ANY_PROBES_H */
