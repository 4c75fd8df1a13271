/* The event loop of a dialogue, and the calls that need it. */
#ifndef FUZZ_DIALOGUE_LOOP_H
#define FUZZ_DIALOGUE_LOOP_H

#include "fuzz/wire/dialogue.h"

enum { LOOP_TURN_MS = 200, LOOP_WATCH_MS = 1000 };

/* What `done` has received. */
struct loop_result {
    int calls;
    bool answer;
    dlock_error error;
};

static void loop_done(dlock_lock *request, bool answer, void *user)
{
    struct loop_result *result = (struct loop_result *)user;
    FUZZ_CHECK(result != NULL && !dlock_is_pending(request) && !dlock_is_acquired(request));

    result->calls++;
    result->answer = answer;
    result->error = *dlock_why(request);
}

/* Has the results of dlock_inspect or dlock_watch, but uses their _start forms. */
static bool loop_inspect(struct dialogue *world, dlock_factory *factory, const char *key,
                         size_t length, dlock_info *info, dlock_error *error)
{
    const dlock_options options = {.wait_ms = LOOP_WATCH_MS, .key_length = length};
    struct loop_result result = {0};
    dlock_lock request = DLOCK_INIT;
    bool has_started;
    if (world->call == 'g') {
        has_started = dlock_inspect_start(factory, &request, key, length, info, loop_done, &result);
    } else {
        has_started = dlock_watch_start(factory, &request, key, info, &options, loop_done, &result);
    }
    FUZZ_CHECK(result.calls == 0 && dlock_is_pending(&request) == has_started);

    for (dlock_process(factory); dlock_is_pending(&request); dlock_process(factory)) {
        FUZZ_CHECK(world->spins++ < DIALOGUE_SPINS);
        if (dialogue_is_silent(world)) {
            world->now += LOOP_TURN_MS;
        }
    }

    *error = *dlock_why(&request);
    FUZZ_CHECK(result.calls == (has_started ? 1 : 0));
    FUZZ_CHECK(has_started ? result.error.code == error->code : error->code != DLOCK_OK);
    return result.answer;
}

/* Starts a call and abandons it, so that its reply finds no handle. `done` must not run. */
static void loop_abandon(dlock_factory *factory, dlock_lock *lock, int call, const char *key,
                         size_t length)
{
    const dlock_options options = {.key_length = length};
    dlock_info *info = (dlock_info *)calloc(1, sizeof *info);   /* so that a late write is found */
    dlock_lock request = DLOCK_INIT;

    if (call == 'a') {
        (void)dlock_acquire_start(factory, lock, key, &options, loop_done, NULL);
    } else if (call == 'e') {
        (void)dlock_extend_start(lock, 0, loop_done, NULL);
    } else if (call == 'r') {
        (void)dlock_release_start(lock, loop_done, NULL);
    } else {
        lock = &request;
        (void)dlock_inspect_start(factory, lock, key, length, info, loop_done, NULL);
    }

    dlock_abandon(lock);
    free(info);
    FUZZ_CHECK(!dlock_is_pending(lock) && !dlock_is_acquired(lock));
}

#endif /* FUZZ_DIALOGUE_LOOP_H */
