/* Finds out during a run which dangerous situations have not happened yet, so that the nemesis can
 * provoke them. It asks the judge, and therefore agrees with the report. Strikes at the servers
 * are left to nemesis_agenda.c. */
#ifndef MISSING_H
#define MISSING_H

#include "stress/mutex/faults/nemesis.h"

struct missing {
    bool wanted[FAULT_COUNT];   /* it was chosen, and aims at a situation that is missing */
    bool any;
    int64_t next;               /* the time of the next look                              */
};

/* Looks again if it is time. `history` needs only the numbers of lost replies. */
void missing_update(struct missing *missing, const struct nemesis_options *options,
                    struct history history);

#endif /* MISSING_H */
