/* See takeover.h. */
#include "cli/job/takeover.h"

#include "cli/base/login.h"
#include "cli/holder/retry.h"
#include "cli/locks/once_record.h"
#include "cli/system/system.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RENEWALS_PER_LEASE = 3 };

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
    int64_t due_at = takeover->valid_until - dlocki_tool_left_at_renewal_ms(lease_ms);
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

static void release(const struct takeover *takeover, dlock_factory *factory, dlock_lock *lock)
{
    struct retry retry = {.settings = takeover->settings,
                          .factory = factory,
                          .lock = lock,
                          .tenure = takeover->tenure,
                          .keep_until = takeover->keep_until,
                          .is_in_guard = true};

    if (takeover->is_done && !retry_step(&retry, STEP_RECORD)) {
        complain(UNRECORDED_FORMAT, takeover->settings->once, retry.why.text);
    }
    (void)retry_step(&retry, STEP_RELEASE);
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
        release(takeover, factory, &lock);
    }
    taken->error = *dlock_why(&lock);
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
