/* dlock_once_begin and dlock_once_finish, and their rules. */
#ifndef SIM_JOBS_H
#define SIM_JOBS_H

#include "stress/sim/world/types.h"

void jobs_begin(struct world *world);

/* The server may have lost the records of jobs. */
void jobs_strike(struct world *world, const struct server *server);

/* The hand has just got its lock: perhaps it is to run a job. */
void job_draw(struct hand *hand);
bool job_is_due(const struct hand *hand);

/* Begins or finishes the job, which extends the lock. False: the call has failed. */
bool job_act(struct hand *hand);

#endif /* SIM_JOBS_H */
