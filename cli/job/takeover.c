/* See takeover.h. */
#include "cli/job/takeover.h"

#include "cli/base/login.h"
#include "cli/locks/once_record.h"
#include "cli/system/system.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RENEWALS_PER_LEASE = 3, RETRY_MS = 200 };

/* A caller that reads standard error waits for the guard, so the guard retries only briefly. */
enum { PATIENCE_MS = 5000 };

static dlock_factory *open_server(const struct takeover *takeover, int server, dlock_error *error)
{
    const struct settings *settings = takeover->settings;
    if (dlocki_tool_setup_of(takeover->whole).quorum == 0) {
        dlock_config config = {.tls_insecure = settings->insecure};
        return login_open(settings->url, config, error);
    }

    dlocki_tool_server member = dlocki_tool_server_at(takeover->whole, settings->url, server);
    char *url = strndup(member.url, member.url_length);
    dlock_factory *factory = login_open(url, member.config, error);
    free(url);
    return factory;
}

/* Renews the lock until the job is over, or the lock is lost. A job that ends early needs no
 * renewal, so the first one is due when dlock would have sent it. */
static void renew(const struct takeover *takeover, dlock_factory *factory, dlock_lock *lock)
{
    const int fds[SYSTEM_WAIT_FDS] = {takeover->ending[0], -1, -1};
    int64_t lease_ms = takeover->settings->lease_ms;
    int64_t due_at = takeover->valid_until - lease_ms + lease_ms / RENEWALS_PER_LEASE;
    char byte;

    while (read(takeover->ending[0], &byte, 1) != 0 && dlock_is_acquired(lock)) {
        int64_t now = clock_ms();
        if (now >= due_at) {
            int64_t pause_ms = lease_ms / RENEWALS_PER_LEASE;
            login_update_sentinels(factory);
            if (!dlock_extend(lock, 0)) {
                pause_ms = earlier(pause_ms, RETRY_MS);
            }
            due_at = now + pause_ms;
        }
        system_wait(fds, due_at);
    }
}

static bool may_pass(dlock_factory *factory, const dlock_error *error)
{
    return error->code == DLOCK_UNREACHABLE || login_may_be_late(factory, error);
}

static void record(const struct takeover *takeover, dlock_factory *factory, dlock_lock *lock)
{
    const struct settings *settings = takeover->settings;
    const int no_fds[SYSTEM_WAIT_FDS] = {-1, -1, -1};
    int64_t gives_up_at = clock_ms() + earlier(PATIENCE_MS, dlock_remaining_ms(lock));

    dlock_error why;
    while (!once_record_success(settings, factory, lock, &takeover->tenure, &why)) {
        if (!may_pass(factory, &why) || clock_ms() >= gives_up_at) {
            complain(UNRECORDED_FORMAT, settings->once, why.text);
            return;
        }

        system_wait(no_fds, clock_ms() + RETRY_MS);
        login_update_sentinels(factory);
    }
}

static bool try_release(const struct takeover *takeover, dlock_lock *lock)
{
    int64_t keep_ms = takeover->keep_until - clock_ms();
    if (keep_ms > 0) {
        return dlock_release_after(lock, keep_ms);
    }
    return dlock_release(lock);
}

static void release(const struct takeover *takeover, dlock_factory *factory, dlock_lock *lock)
{
    const int no_fds[SYSTEM_WAIT_FDS] = {-1, -1, -1};
    int64_t gives_up_at = clock_ms() + earlier(PATIENCE_MS, dlock_remaining_ms(lock));

    while (!try_release(takeover, lock)) {
        if (!may_pass(factory, dlock_why(lock)) || clock_ms() >= gives_up_at) {
            return;
        }

        system_wait(no_fds, clock_ms() + RETRY_MS);
        login_update_sentinels(factory);
    }
}

static void *hold_on(void *user)
{
    struct taken_lock *taken = user;
    const struct takeover *takeover = taken->takeover;
    const struct settings *settings = takeover->settings;
    const dlock_options options = {.expiry_ms = settings->lease_ms,
                                   .no_queue = settings->no_scripts,
                                   .no_fence = settings->no_scripts,
                                   .holders = holders_of(settings)};
    dlock_lock lock = DLOCK_INIT;

    dlock_factory *factory = open_server(takeover, taken->server, &taken->error);
    if (factory == NULL) {
        return NULL;
    }

    if (dlocki_tool_take_over(factory, &lock, settings->key, &options, &takeover->tenure,
                              taken->server, takeover->valid_until - clock_ms())) {
        renew(takeover, factory, &lock);
        if (takeover->is_done) {
            record(takeover, factory, &lock);
        }
        release(takeover, factory, &lock);
    }
    taken->error = *dlock_why(&lock);

    if (takeover->keep_until > clock_ms()) {
        dlock_forget(&lock);   /* as in holder_close() */
    }
    dlock_close(factory);
    return NULL;
}

void takeover_start(struct takeover *takeover, const struct settings *settings,
                    const dlocki_tool_tenure *tenure, int64_t valid_until)
{
    dlock_config config = {.tls_insecure = settings->insecure};
    *takeover =
        (struct takeover){.settings = settings, .tenure = *tenure, .valid_until = valid_until};

    if (!tenure->is_held || clock_ms() >= valid_until || pipe(takeover->ending) != 0) {
        return;
    }

    takeover->whole = login_open(settings->url, config, NULL);
    if (takeover->whole == NULL) {
        return;
    }
    set_private(takeover->ending, O_NONBLOCK);

    for (int server = 0; server < QUORUM_MAX; server++) {
        if (tenure->servers[server].owner[0] != '\0') {
            struct taken_lock *taken = &takeover->locks[takeover->count++];
            *taken = (struct taken_lock){.takeover = takeover, .server = server};
            taken->has_thread = pthread_create(&taken->thread, NULL, hold_on, taken) == 0;
        }
    }
}

void takeover_finish(struct takeover *takeover, int64_t keep_until, bool is_done)
{
    if (takeover->whole == NULL) {
        return;
    }

    takeover->keep_until = keep_until;
    takeover->is_done = is_done && takeover->settings->once != NULL;
    close(takeover->ending[1]);

    const dlock_error *failure = NULL;
    int failures = 0;
    for (int i = 0; i < takeover->count; i++) {
        struct taken_lock *taken = &takeover->locks[i];
        if (taken->has_thread) {
            pthread_join(taken->thread, NULL);
        } else {
            (void)hold_on(taken);
        }

        if (taken->error.code != DLOCK_OK && taken->error.code != DLOCK_LOST) {
            failure = &taken->error;
            failures++;
        }
    }

    if (failure != NULL && 2 * failures >= takeover->count) {
        complain("dlock was killed, and its guard cannot release %s: %s", takeover->settings->key,
                 failure->text);
    }
}
