/* Acquires, renews and releases the lock. */
#ifndef HOLDER_H
#define HOLDER_H

#include "cli/base/command.h"
#include "cli/base/library.h"
#include "cli/holder/retry.h"
#include "cli/holder/waiting.h"
#include "cli/system/signals.h"

struct holder {
    const struct settings *settings;
    dlock_factory *factory;
    dlock_lock lock;
    int64_t asked_at;    /* on clock_ms(): when the acquire was started */
    int64_t renewed_at;  /* the same: the last grant or renewal, even if it has added no time */
    int cause;           /* of its failure: see dlock_cause() */
    struct waiting waiting;
    struct retry retry;
    bool lost;
    bool told;           /* the loss has been printed */
    char trouble[256];   /* why the last connection ended; "": none did */
};

/* Waits for the lock as the settings say. True: the lock is held, and is renewed while the caller
 * keeps calling dlock_process(). False: `status` is the exit status, and nothing needs closing.
 * With --reenter, it may replace this process with the command instead. */
bool holder_open(struct holder *holder, const struct settings *settings, int *status);

/* The time on clock_ms() until which the lock is held; 0 if it is not held. */
int64_t holder_valid_until(const struct holder *holder);

/* Prints that the lock is lost, unless that has been printed already. */
void holder_tell_lost(struct holder *holder, const char *why);

/* The same for a lease that is about to end, with the reason why it was not renewed. */
void holder_tell_unrenewed(struct holder *holder);

/* Waits until the lock has no pending call. */
void holder_await_call(struct holder *holder);

/* Releases the lock, or lets it expire at the time of --keep after a success. False: the lock had
 * been lost, so another client may have held it. */
bool holder_close(struct holder *holder, bool is_success);

#endif /* HOLDER_H */
