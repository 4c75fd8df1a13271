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
    int attempt;      /* at its job of --once; 0 = none                                     */
};

/* Does the command of an enclosing dlock still run? */
bool outer_exists(void);

/* The longest lease of such a dlock that has a lock of this name, on any server; 0 = none has. No
 * outage that it survives lasts longer. */
int64_t outer_lease_ms(const char *stored_key);

/* Is there a dlock among this process's ancestors that outer_consider() would not recognize? Then
 * the environment was cleaned, as by sudo, or that dlock's command has ended. */
bool outer_is_hidden(void);

/* Could this holder be such an ancestor, by its label or else its name? True if it has neither.
 * Containers can share host names and pids, so this is a guess: use it only for a message. */
bool outer_may_be(const dlock_client *holder);

/* Call for each holder that the server names. */
void outer_consider(struct outer_holder *outer, const dlock_client *holder);

/* Does its lock give all that the settings ask for? */
bool outer_covers(const struct outer_holder *outer, const struct settings *settings);

/* Updates $DLOCK_OUTER. Call this before $DLOCK_OWNER changes. False: out of memory. */
bool outer_pass_on(void);

/* The same after that change, in the process that becomes the new owner's command. */
bool outer_add_own(const struct settings *settings);

#endif /* OUTER_H */
