/* Finds out what a server allows by trying locks on it. */
#include "doctor.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { TRIES = 20, SLOW_US = 20000 };

static int compare(const void *one, const void *other)
{
    int64_t a = *(const int64_t *)one;
    int64_t b = *(const int64_t *)other;
    return (a > b) - (a < b);
}

static int64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void done(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    *(bool *)user = answer;
}

/* Uses every right that a lock needs: acquires a lock, extends it, and hands it to a waiter. */
static bool hand_over(dlock_factory *factory, const char *key, dlock_error *why)
{
    dlock_lock first = DLOCK_INIT;
    dlock_lock second = DLOCK_INIT;
    dlock_options options = {.expiry_ms = 5000, .wait_ms = 4000};
    bool handed = false;
    bool fine = dlock_acquire(factory, &first, key, NULL) && dlock_extend(&first, 0);
    *why = *dlock_why(&first);
    if (fine && dlock_acquire_start(factory, &second, key, &options, done, &handed)) {
        struct pollfd look = {dlock_fd(factory), POLLIN, 0};
        dlock_info info = {.waiters = 0};
        while (dlock_is_pending(&second) && info.waiters == 0 &&
               (dlock_inspect(factory, key, 0, &info, why) || why->code == DLOCK_OK)) {
            (void)poll(&look, 1, 10);
            dlock_process(factory);
        }
        fine = dlock_release(&first);
        *why = *dlock_why(&first);
        while (dlock_is_pending(&second)) {
            (void)poll(&look, 1, -1);
            dlock_process(factory);
        }
        if (fine && !handed) {
            *why = *dlock_why(&second);
        }
        fine = fine && handed;
        dlock_release(&second);
    }
    return fine;
}

static bool check_lock(struct report *report, const char *key)
{
    dlock_error why;
    int64_t took[TRIES];
    if (!hand_over(report->server.factory, key, &why)) {
        say(report, LEVEL_PROBLEM, "lock", "%s", why.text);
        return false;
    }
    for (int i = 0; i < TRIES; i++) {
        dlock_lock lock = DLOCK_INIT;
        int64_t began = now_us();
        dlock_acquire(report->server.factory, &lock, key, NULL);
        dlock_release(&lock);
        took[i] = now_us() - began;
    }
    qsort(took, TRIES, sizeof took[0], compare);
    say(report, took[TRIES / 2] > SLOW_US ? LEVEL_WARNING : LEVEL_OK, "lock",
        "acquired and released in %.2f ms, at most %.2f ms", (double)took[TRIES / 2] / 1000,
        (double)took[TRIES - 1] / 1000);
    if (report->mute) {
        say(report, LEVEL_WARNING, "rights",
            "a release cannot notify the next waiter: allow +publish +pubsub|numsub &dlock:*");
    } else {
        say(report, LEVEL_OK, "rights", "this user has every right that a lock needs");
    }
    return true;
}

/* Uses every right that several holders need: acquires two seats, lengthens a lease, and reads a
 * label back. */
static bool share(dlock_factory *factory, const char *key, dlock_error *why)
{
    DLOCK_SCOPED(first);
    DLOCK_SCOPED(second);
    dlock_options options = {.holders = 2, .label = "dlock doctor"};
    dlock_info info;
    if (!dlock_acquire(factory, &first, key, &options) ||
        !dlock_acquire(factory, &second, key, &options) ||
        !dlock_extend(&second, 2 * DLOCK_DEFAULT_EXPIRY_MS)) {
        *why = *dlock_why(dlock_is_acquired(&first) ? &second : &first);
        return false;
    }
    if (dlock_inspect_seat(factory, key, 0, 1, &info, why) && info.label[0] != '\0') {
        return true;
    }
    if (why->code == DLOCK_OK) {
        *why = (dlock_error){.code = DLOCK_REFUSED, .text = "A seat's label cannot be read back."};
    }
    return false;
}

/* A user who needs only exclusive locks may lack these rights on purpose. */
static void check_sharing(struct report *report, const char *key)
{
    static const char rights[] =
        "+zcount +zmscore +zrangebyscore +zremrangebyscore +pexpireat +hset +hget";
    bool wanted = report->settings->mode == MODE_SHARED || report->settings->seats > 1;
    dlock_error why;
    if (share(report->server.factory, key, &why)) {
        say(report, LEVEL_OK, "sharing", "several clients can hold a lock together");
    } else if (wanted) {
        say(report, LEVEL_PROBLEM, "sharing", "needs %s: %s", rights, why.text);
    } else if (why.code == DLOCK_UNREACHABLE) {
        say(report, LEVEL_WARNING, "sharing", "not checked: %s", why.text);
    } else {
        say(report, LEVEL_OK, "sharing", "exclusive locks only: allow %s for several holders",
            rights);
    }
}

/* The fence would stay for a day. The names have the second form if the key has a hash tag. */
static void delete_keys(dlock_factory *factory, const char *key)
{
    static const char *const parts[] = {"fence", "label"};
    char name[DLOCK_KEY_MAX + 32];
    dlock_server_command(factory, "DEL", key, NULL, 0, NULL);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        snprintf(name, sizeof name, "{%s}:%s", key, parts[i]);
        dlock_server_command(factory, "DEL", name, NULL, 0, NULL);
        snprintf(name, sizeof name, "%s:dlock:%s", key, parts[i]);
        dlock_server_command(factory, "DEL", name, NULL, 0, NULL);
    }
}

void make_test_key(const struct report *report, char key[DLOCK_KEY_MAX + 1])
{
    const char *prefix = report->settings->key != NULL ? report->settings->key : "";
    snprintf(key, DLOCK_KEY_MAX + 1, "%.*sdlock-doctor-%d-%" PRId64, DLOCK_KEY_MAX / 2, prefix,
             (int)getpid(), now_us());
}

void check_locks(struct report *report, const char *key)
{
    if (check_lock(report, key)) {
        check_sharing(report, key);
    }
    delete_keys(report->server.factory, key);
}
