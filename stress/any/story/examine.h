/* The actions for a story whose author does not know what the lock will do, as in the sweep. They
 * adapt to the state that a fault has left. */
#ifndef ANY_EXAMINE_H
#define ANY_EXAMINE_H

#include "stress/any/stage/stage.h"

/* Does nothing. Its step marks a place in the timeline. */
bool observe(struct stage *stage, struct worker *worker);

/* Skips the story if the worker does not send the request that its trap is for. */
bool await_hit_or_skip(struct stage *stage, struct worker *worker);

/* Runs until the worker stops waiting for a delayed reply, but no longer than the span. */
bool await_timeout(struct stage *stage, struct worker *worker, int64_t span);

/* Runs until the worker's call has ended, or it clearly waits. */
bool go_on(struct stage *stage, struct worker *worker);

/* Runs until a waiter is between two attempts, or has polled for a while without a pause. */
bool await_pause(struct stage *stage, struct worker *worker);

/* The worker releases before the proxies read anything more from or for the other workers. */
bool release_first(struct stage *stage, struct worker *worker);

bool acquire_again(struct stage *stage, struct worker *worker);
bool stop_asleep(struct stage *stage, struct worker *worker);

/* The worker acquires as early as it can. Meanwhile the holder is asked whether it has the lock. */
bool take_over(struct stage *stage, struct worker *worker);

/* Both wait up to a lease for the holder to renew by itself. The second notes if it does not. */
bool may_renew(struct stage *stage, struct worker *worker);
bool should_renew(struct stage *stage, struct worker *worker);

/* Ends A's faults, and shows whether the lock still excludes. */
bool examine(struct stage *stage);

#endif /* ANY_EXAMINE_H */
