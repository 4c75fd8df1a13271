/* How many runs fit into the memory. All sizes are in bytes. */
#ifndef ANY_MEMORY_H
#define ANY_MEMORY_H

#include "stress/any/stage.h"

/* What a stage with all workers would need, judging by this open one. */
int64_t memory_of(const struct stage *stage);

/* What the machine, and the container if there is one, can still give. 0 if that is unknown. */
int64_t memory_available(void);

#endif /* ANY_MEMORY_H */
