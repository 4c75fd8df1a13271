/* Recognizes an enclosing dlock among the holders of a lock. A process keeps its environment after
 * the job has ended, so $DLOCK_OUTER alone proves nothing: the server must name that dlock as a
 * holder, and its command must still run. */
#ifndef OUTER_H
#define OUTER_H

#include "cli/base/command.h"

/* The nearest enclosing dlock that holds the lock. Start with all zeros. */
struct outer_holder {
    bool is_found;
    int distance;
    dlock_client client;
    uint64_t fence;   /* as its own command got it; a quorum's servers store different ones */
};

/* Does the command of an enclosing dlock still run? */
bool outer_exists(void);

/* Call for each holder that the server names. */
void outer_consider(struct outer_holder *outer, const dlock_client *holder);

/* Does its lock give all that the settings ask for? */
bool outer_covers(const struct outer_holder *outer, const struct settings *settings);

/* Updates $DLOCK_OUTER. Call this before $DLOCK_OWNER changes. False: out of memory. */
bool outer_pass_on(void);

/* The same after that change, in the process that becomes the new owner's command. */
bool outer_add_own(void);

#endif /* OUTER_H */
