/* --reenter: runs the command under the lock of an enclosing dlock, which goes on renewing that
 * lock, guarding its job and releasing the lock. */
#ifndef REENTER_H
#define REENTER_H

#include "cli/holder/outer.h"

/* Closes the factory, and replaces this process with the command. Returns an exit status if that
 * lock does not cover the settings, or if there is no memory. */
int reenter(const struct settings *settings, dlock_factory *factory,
            const struct outer_holder *outer);

/* Says that dlock waits for that lock or gives up, and whether --reenter would help. If `outer` is
 * not found, dlock only suspects it. */
void reenter_suggest(const struct settings *settings, const struct outer_holder *outer);

#endif /* REENTER_H */
