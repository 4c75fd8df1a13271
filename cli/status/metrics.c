/* See metrics.h. */
#include "cli/status/metrics.h"

#include "cli/base/text.h"
#include "cli/locks/describe.h"

#include <stdlib.h>
#include <string.h>

enum metric { HOLDERS, WAITING, HELD_FOR, EXPIRES_IN, LONGEST_WAIT, FINISHED, METRICS };

static const struct {
    const char *name;
    const char *help;
} metrics[METRICS] = {
    [HOLDERS] = {"dlock_lock_holders", "Clients that hold the lock."},
    [WAITING] = {"dlock_lock_waiters", "Clients in the lock's queue, without dead ones."},
    [HELD_FOR] = {"dlock_lock_held_seconds", "Time since the lock was acquired."},
    [EXPIRES_IN] = {"dlock_lock_expires_in_seconds",
                    "Time until the lock expires, unless renewed."},
    [LONGEST_WAIT] = {"dlock_lock_longest_wait_seconds", "Time since the first live waiter came."},
    [FINISHED] = {"dlock_lock_finished", "1 if only --keep holds the lock, after its job."},
};

static int64_t live_waiters(const dlock_listing *lock)
{
    return lock->info.waiters - (int64_t)describe_dead_waiters(lock);
}

static int64_t longest_wait_ms(const dlock_listing *lock)
{
    for (size_t i = 0; i < lock->waiter_count; i++) {
        if (!lock->waiters[i].dead) {
            return lock->waiters[i].waited_ms;
        }
    }
    return 0;
}

/* Negative: the lock has no such value. */
static double value_of(const dlock_listing *lock, enum metric metric)
{
    switch (metric) {
    case HOLDERS:
        return (double)lock->info.holders;
    case WAITING:
        return (double)live_waiters(lock);
    case HELD_FOR:
        return (double)lock->held_ms / 1000;
    case EXPIRES_IN:
        if (!lock->info.held) {
            return -1;
        }
        return (double)lock->info.remaining_ms / 1000;
    case LONGEST_WAIT:
        return (double)longest_wait_ms(lock) / 1000;
    default:
        return describe_is_finished(lock);
    }
}

/* So that the limit hides no stuck lock: first those with the most waiters, then the oldest. */
static int by_urgency(const void *first, const void *second)
{
    const dlock_listing *one = first;
    const dlock_listing *other = second;

    if (live_waiters(one) != live_waiters(other)) {
        return live_waiters(one) > live_waiters(other) ? -1 : 1;
    }
    if (one->held_ms != other->held_ms) {
        return one->held_ms > other->held_ms ? -1 : 1;
    }
    return strcmp(one->key, other->key);
}

static void print_title(const char *name, const char *help)
{
    printf("# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
}

static void print_total(const char *name, const char *help, int64_t value)
{
    print_title(name, help);
    printf("%s %lld\n", name, (long long)value);
}

static void print_series(const char *name, const dlock_listing *lock, double value)
{
    char *key = text_escape(lock->key, lock->key_length);

    printf("%s{key=\"", name);
    for (const char *c = key; *c != '\0'; c++) {
        if (*c == '"' || *c == '\\') {
            putchar('\\');
        }
        putchar(*c);
    }
    printf("\"} %.15g\n", value);

    free(key);
}

static void print_totals(const struct snapshot *snapshot, size_t shown)
{
    int64_t held = 0;
    int64_t waiters = 0;
    for (size_t i = 0; i < snapshot->count; i++) {
        held += snapshot->locks[i].info.held;
        waiters += live_waiters(&snapshot->locks[i]);
    }

    print_total("dlock_locks", "Locks that are held.", held);
    print_total("dlock_locks_omitted", "Locks without series of their own, due to --max-locks.",
                (int64_t)(snapshot->count - shown));
    print_total("dlock_waiters", "Clients that wait for any lock, without dead ones.", waiters);
}

static void print_metric(enum metric metric, const dlock_listing *locks, size_t count)
{
    print_title(metrics[metric].name, metrics[metric].help);

    for (size_t i = 0; i < count; i++) {
        double value = value_of(&locks[i], metric);
        if (value >= 0) {
            print_series(metrics[metric].name, &locks[i], value);
        }
    }
}

void metrics_print(struct snapshot *snapshot, size_t locks_max)
{
    size_t shown = snapshot->count;
    if (shown > locks_max) {
        qsort(snapshot->locks, snapshot->count, sizeof *snapshot->locks, by_urgency);
        shown = locks_max;
    }

    print_totals(snapshot, shown);
    for (int metric = 0; metric < METRICS; metric++) {
        print_metric((enum metric)metric, snapshot->locks, shown);
    }
}
