/* What a factory reports besides the results of its calls: events, statistics and getters. These
 * checks hold in every world. Each target adds what only its own world knows. */
#ifndef FUZZ_REPORTS_H
#define FUZZ_REPORTS_H

#include "fuzz/fuzz.h"
#include "tests/harness/enums.h"

/* What one factory has reported so far. */
struct reports {
    uint64_t events[EVENT_KINDS_END];   /* by kind, without releases that failed */
    uint64_t missed;
    dlock_stats stats;   /* at the last check */
    bool renews_silently;   /* it has had a lock whose renewals have no event */
};

/* Call it before each acquire or adoption. */
static inline void reports_options_note(struct reports *reports, const dlock_options *options)
{
    reports->renews_silently |= options->expiry_ms == 0 && !options->auto_renew;
}

static inline void reports_code_check(const dlock_event *event)
{
    switch (event->kind) {
    case DLOCK_EVENT_CONNECTED:
    case DLOCK_EVENT_WAITING:
    case DLOCK_EVENT_ACQUIRED:
    case DLOCK_EVENT_RENEWED:
        FUZZ_CHECK(event->code == DLOCK_OK);
        break;
    case DLOCK_EVENT_NOT_ACQUIRED:
        FUZZ_CHECK(event->code != DLOCK_OK);
        break;
    default:
        FUZZ_CHECK((event->code == DLOCK_LOST) == (event->kind == DLOCK_EVENT_LOST));
        break;
    }
}

static inline void reports_event_add(struct reports *reports, const dlock_event *event)
{
    FUZZ_CHECK(event->kind >= DLOCK_EVENT_CONNECTED && event->kind < EVENT_KINDS_END);
    FUZZ_CHECK(event->node >= -1 && event->node < DLOCKI_NODES_MAX && event->elapsed_ms >= 0);
    reports_code_check(event);

    const size_t length = strlen(event->text);
    FUZZ_CHECK(fuzz_printable_length(event->text, length) == length);
    FUZZ_CHECK((event->code == DLOCK_OK) == (length == 0));

    const bool is_about_link = event->kind <= DLOCK_EVENT_DISCONNECTED;
    FUZZ_CHECK((event->key == NULL) == (event->key_length == 0));
    FUZZ_CHECK((event->key == NULL) == is_about_link || event->kind == DLOCK_EVENT_MUTE);
    FUZZ_CHECK(is_about_link ? event->fence == 0 : !event->inbox);

    reports->missed += event->missed;
    if (event->kind != DLOCK_EVENT_RELEASED || event->code == DLOCK_OK) {
        reports->events[event->kind]++;
    }
}

static inline bool reports_has_key(const dlock_event *event, const char *key, size_t length)
{
    return event->key_length == length && memcmp(event->key, key, length) == 0;
}

/* Returns how many events of this kind were counted, but have not arrived. */
static inline uint64_t reports_lacking(const struct reports *reports, int kind, uint64_t total)
{
    FUZZ_CHECK(reports->events[kind] <= total);
    return total - reports->events[kind];
}

/* Reads the statistics. Each thing that they count has its event, or counts as missed. */
static inline void reports_stats_check(struct reports *reports, const dlock_factory *factory)
{
    const dlock_stats before = reports->stats;
    const dlock_stats *stats = &reports->stats;
    dlock_stats_get(factory, &reports->stats);

    FUZZ_CHECK(stats->held >= 0 && stats->pending >= 0 && stats->debts >= 0);
    FUZZ_CHECK(stats->commands >= before.commands && stats->undone >= before.undone);
    FUZZ_CHECK(stats->undone <= stats->commands);
    FUZZ_CHECK(stats->handed_over - before.handed_over <= stats->acquired - before.acquired);
    FUZZ_CHECK(stats->released + (uint64_t)stats->held <= stats->acquired);
    FUZZ_CHECK(stats->missed == reports->missed + factory->callbacks.missed ||
               factory->callbacks.news.first != NULL);

    const uint64_t renewals = reports_lacking(reports, DLOCK_EVENT_RENEWED, stats->renewed);
    const uint64_t lacking =
        reports_lacking(reports, DLOCK_EVENT_CONNECTED, stats->connects) +
        reports_lacking(reports, DLOCK_EVENT_DISCONNECTED, stats->disconnects) +
        reports_lacking(reports, DLOCK_EVENT_ACQUIRED, stats->acquired) +
        reports_lacking(reports, DLOCK_EVENT_NOT_ACQUIRED, stats->not_acquired) +
        (reports->renews_silently ? 0 : renewals) +
        reports_lacking(reports, DLOCK_EVENT_RELEASED, stats->released) +
        reports_lacking(reports, DLOCK_EVENT_LOST, stats->lost);
    const bool has_told_all = factory->on_event != NULL && factory->callbacks.news.first == NULL;
    FUZZ_CHECK(!has_told_all || lacking <= stats->missed);
}

static inline void reports_cause_check(const dlock_lock *lock)
{
    const int code = dlock_why(lock)->code;
    const int cause = dlock_cause(lock);
    const bool has_none =
        dlock_is_pending(lock) || code == DLOCK_OK || code == DLOCK_LOST || code == DLOCK_TIMEOUT;

    FUZZ_CHECK(is_public_cause(cause));
    FUZZ_CHECK(!has_none || cause == DLOCK_CAUSE_NONE);
}

/* Checks the getters of a handle whose last acquire had this stored key. Returns its place in the
 * queue. */
static inline int64_t reports_getters_check(const dlock_lock *lock, const char *key, size_t length)
{
    reports_cause_check(lock);

    const char *stored = dlock_key(lock);
    if (stored[0] != 0 || dlock_is_acquired(lock)) {
        FUZZ_CHECK(memcmp(stored, key, length) == 0 && stored[length] == 0);
    }

    dlock_progress progress;
    if (dlock_progress_get(lock, &progress)) {
        FUZZ_CHECK(dlock_is_pending(lock) && !dlock_is_acquired(lock) && progress.place >= 0);
        FUZZ_CHECK(progress.why.code != DLOCK_OK || progress.cause == DLOCK_CAUSE_NONE);
    } else {
        FUZZ_CHECK(progress.place == 0 && progress.why.code == DLOCK_OK);
    }
    fuzz_text_check(&progress.why);
    return progress.place;
}

#endif /* FUZZ_REPORTS_H */
