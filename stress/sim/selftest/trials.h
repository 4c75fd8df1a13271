/* Tests of the judge itself: trials.c and the files named *_trials.c. */
#ifndef SIM_TRIALS_H
#define SIM_TRIALS_H

#include "stress/sim/world/types.h"

struct trial {
    bool (*is_blamed)(struct world *world, bool excuse);
    const char *excuse;                           /* NULL ends a table                         */
};

extern const struct trial quorum_trials[];
extern const struct trial names_trials[];
extern const struct trial sentinel_names_trials[];
extern const struct trial harm_trials[];
extern const struct trial sentinel_harm_trials[];
extern const struct trial tls_trials[];
extern const struct trial service_trials[];
extern const struct trial result_trials[];
extern const struct trial quorum_result_trials[];
extern const struct trial retry_trials[];
extern const struct trial grant_trials[];
extern const struct trial idle_trials[];
extern const struct trial quorum_idle_trials[];
extern const struct trial recovery_trials[];
extern const struct trial sentinel_recovery_trials[];

/* Prints a line for each trial; false: the judge was wrong in one. */
bool trials_run(struct world *world, FILE *out);
bool usher_trials_run(struct world *world, FILE *out);

/* Prints the line, and returns `right`. */
bool trial_report(FILE *out, bool right, const char *who, const char *excuse);

#endif /* SIM_TRIALS_H */
