/* How many runs fit into this machine, or its container. All sizes are in bytes. */
#ifndef ANY_MACHINE_H
#define ANY_MACHINE_H

#include "stress/any/stage/stage.h"

/* What a stage with all workers would need, judging by this open one. */
int64_t memory_of(const struct stage *stage);

/* The processor time that this worker has used so far, in microseconds. */
int64_t processor_time_of(const struct worker *worker);

/* 0 if that is unknown. */
int64_t memory_available(void);

int processors_available(void);

#endif /* ANY_MACHINE_H */
