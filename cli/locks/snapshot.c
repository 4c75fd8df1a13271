/* See snapshot.h. */
#include "cli/locks/snapshot.h"

#include "cli/base/library.h"
#include "cli/base/text.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PROGRESS_MS = 200 };

struct search {
    struct snapshot *snapshot;
    int64_t began;
    int64_t shown_at;
    int shown_width;   /* 0 = there is nothing to erase */
};

/* With a NUL after it. */
static void *copy_of(const void *bytes, size_t size)
{
    char *copy = allocated(calloc(size + 1, 1));
    if (size > 0) {
        memcpy(copy, bytes, size);
    }
    return copy;
}

static bool add_lock(const dlock_listing *lock, void *user)
{
    struct snapshot *snapshot = ((struct search *)user)->snapshot;
    if (snapshot->count == snapshot->capacity) {
        snapshot->capacity = 2 * snapshot->capacity + 1;
        snapshot->locks = allocated(realloc(snapshot->locks, snapshot->capacity * sizeof *lock));
    }

    dlock_listing *copy = &snapshot->locks[snapshot->count++];
    *copy = *lock;
    copy->key = copy_of(lock->key, lock->key_length);
    copy->holders = copy_of(lock->holders, lock->holder_count * sizeof *lock->holders);
    copy->waiters = copy_of(lock->waiters, lock->waiter_count * sizeof *lock->waiters);
    return true;
}

/* A short search shows nothing. */
static bool show_progress(size_t found, void *user)
{
    struct search *search = user;
    int64_t now = clock_ms();
    if (now - search->shown_at >= PROGRESS_MS) {
        search->shown_at = now;
        search->shown_width = fprintf(stderr, "\rsearching: %5s so far, locks found: %zu",
                                      text_duration(now - search->began).text, found);
    }
    return true;
}

bool snapshot_of_key(struct snapshot *snapshot, dlock_factory *factory, const char *key,
                     dlock_error *error, bool (*shows_names)(const dlock_listing *),
                     int32_t first_seat)
{
    struct search search = {.snapshot = snapshot};
    const dlocki_tool_audience audience = {
        .each = add_lock, .user = &search, .shows_names = shows_names, .first_seat = first_seat};
    return dlocki_tool_describe(factory, key, audience, error);
}

bool snapshot_shows_no_names(const dlock_listing *lock)
{
    (void)lock;
    return false;
}

/* A line names only the first holder, and only if that holder has no label. */
static bool line_shows_name(const dlock_listing *lock)
{
    return lock->holder_count > 0 && !lock->info.foreign && lock->holders[0].label[0] == '\0';
}

bool snapshot_take(struct snapshot *snapshot, dlock_factory *factory,
                   const struct settings *settings, bool shows_progress, dlock_error *error)
{
    struct search search = {.snapshot = snapshot, .began = clock_ms(), .shown_at = clock_ms()};
    dlocki_tool_audience audience = {.each = add_lock, .user = &search};
    if (shows_progress && isatty(STDERR_FILENO)) {
        audience.progress = show_progress;
    }
    if (settings->prometheus) {
        audience.shows_names = snapshot_shows_no_names;
    } else if (!settings->json) {
        audience.shows_names = line_shows_name;
    }

    bool known;
    if (settings->key != NULL) {
        known = dlocki_tool_describe(factory, settings->key, audience, error);
    } else {
        known = dlocki_tool_list(factory, settings->match, audience, error);
    }

    if (search.shown_width > 0) {
        fprintf(stderr, "\r%*s\r", search.shown_width, "");
    }
    return known;
}

void snapshot_free(struct snapshot *snapshot)
{
    for (size_t i = 0; i < snapshot->count; i++) {
        free((void *)snapshot->locks[i].key);
        free((void *)snapshot->locks[i].holders);
        free((void *)snapshot->locks[i].waiters);
    }

    free(snapshot->locks);
    *snapshot = (struct snapshot){.locks = NULL};
}
