/* Tests that a fault does not spoil later calls: an acquire and a release that meet no fault must
 * leave the lock free. */
#ifndef ANY_REUSE_H
#define ANY_REUSE_H

#include "stress/any/stage/stage.h"

/* Ends the worker's faults, its call and its hold. Then it acquires and releases once more. */
bool reuse(struct stage *stage, struct worker *worker);

/* The same for each living worker that the story has used, if the story had a fault. */
void reuse_after_faults(struct stage *stage);

#endif /* ANY_REUSE_H */
