/* Copies what the library reports about locks, so that it can be sorted, measured and compared. */
#ifndef SNAPSHOT_H
#define SNAPSHOT_H

#include "cli/base/command.h"

/* Start with all zeros. */
struct snapshot {
    dlock_listing *locks;   /* in the order of the keys' bytes */
    size_t count;
    size_t capacity;
};

/* Adds this key's lock, even if it is free. See dlocki_tool_audience for the last two arguments. */
bool snapshot_of_key(struct snapshot *snapshot, dlock_factory *factory, const char *key,
                     dlock_error *error, bool (*shows_names)(const dlock_listing *),
                     int32_t first_seat);

/* For `shows_names`: no. */
bool snapshot_shows_no_names(const dlock_listing *lock);

/* Adds the lock of settings->key, or else the held locks that --match selects. `shows_progress`:
 * on standard error, if that is a terminal. */
bool snapshot_take(struct snapshot *snapshot, dlock_factory *factory,
                   const struct settings *settings, bool shows_progress, dlock_error *error);

/* Leaves the snapshot empty. */
void snapshot_free(struct snapshot *snapshot);

#endif /* SNAPSHOT_H */
