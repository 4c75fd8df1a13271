/* Counts what happens, and queues it for on_event. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/errors.h"
#include "machine/phases.h"
#include "machine/rules.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/lists.h"

/* The next handle for on_lost. Skips those with a call, whose result reports the loss. */
static dlocki_record *dlocki_lost_first(const dlock_factory *factory)
{
    dlocki_item *item = factory->handles.lost.first;
    while (item != NULL && DLOCKI_LOCK(item, _in_phase)->_caller != NULL) {
        item = item->next;
    }
    return item != NULL ? DLOCKI_LOCK(item, _in_phase) : NULL;
}

/* Has an on_lost or on_event yet to run? */
static inline bool dlocki_has_news(const dlock_factory *factory)
{
    const dlocki_callbacks *callbacks = &factory->callbacks;
    return callbacks->news.first != NULL || callbacks->loss != NULL ||
           dlocki_lost_first(factory) != NULL;
}

/* Should a thread of the program run them now? Never if there is a callback thread. */
static inline bool dlocki_callbacks_due(const dlock_factory *factory)
{
    const dlocki_callbacks *callbacks = &factory->callbacks;
    return dlocki_has_news(factory) && !callbacks->telling && callbacks->thread.runs == 0;
}

/* Is a `done` due that no event loop will run? */
static bool dlocki_results_due(const dlock_factory *factory)
{
    return factory->callbacks.done.first != NULL && !factory->callbacks.has_loop;
}

/* Queues an event for on_event, if that is set. `lock` is NULL for an event without a handle.
 * Entries are reused. If the backlog is full or memory runs out, the event is only counted. */
static dlock_event *dlocki_note(dlock_factory *factory, const dlocki_record *lock, int kind,
                                const dlock_error *why)
{
    dlocki_callbacks *callbacks = &factory->callbacks;
    dlocki_news *news = (dlocki_news *)(void *)callbacks->news_spare.first;
    if (factory->on_event == NULL) {
        return NULL;
    }
    if (news == NULL && callbacks->news_made < DLOCKI_NEWS_MAX) {
        news = (dlocki_news *)dlocki_allocate(factory, sizeof *news);
        callbacks->news_made += news != NULL;
    }
    DLOCK_ASSERT(callbacks->news_made <= DLOCKI_NEWS_MAX);
    if (news == NULL) {
        callbacks->missed++;
        factory->stats.missed++;
        return NULL;
    }
    callbacks->risen++;
    memset(&news->event, 0, sizeof news->event);
    news->event.missed = callbacks->missed;
    callbacks->missed = 0;
    dlocki_say_ok(&news->why);
    if (why != NULL && why->code != DLOCK_OK) {
        news->why = *why;
    }
    news->event.kind = kind;
    news->event.code = news->why.code;
    news->event.node = lock != NULL ? lock->_home->index : 0;
    news->event.text = news->why.text;
    if (lock != NULL) {
        memcpy(news->key, lock->_key, lock->_key_length);
        news->event.key = news->key + factory->prefix_length;
        news->event.key_length = lock->_key_length - factory->prefix_length;
        news->event.fence = lock->_fence;
        news->event.elapsed_ms =
            dlocki_plus(factory->now, kind == DLOCK_EVENT_RELEASED || kind == DLOCK_EVENT_LOST
                                          ? -lock->_held_since
                                          : -lock->_began_at);
    }
    dlocki_list_append(&callbacks->news, &news->item);
    return &news->event;
}

/* Counts and reports how a call has ended. */
static void dlocki_note_end(dlock_factory *factory, const dlocki_record *lock, int call)
{
    dlock_stats *stats = &factory->stats;
    if (!lock->_answer && lock->_is_probe) {
        return;
    }
    if (call == DLOCKI_EVENT_ACQUIRE || call == DLOCKI_EVENT_ADOPT) {
        *(lock->_answer ? &stats->acquired : &stats->not_acquired) += 1;
        stats->handed_over += lock->_given_us != 0;
        dlocki_note(factory, lock, lock->_answer ? DLOCK_EVENT_ACQUIRED : DLOCK_EVENT_NOT_ACQUIRED,
                    &lock->_why);
    } else if (lock->_why.code == DLOCK_LOST) {
        stats->lost++;
        dlocki_note(factory, lock, DLOCK_EVENT_LOST, &lock->_why);
    } else if (call == DLOCKI_EVENT_RELEASE || (call == DLOCKI_EVENT_LEAVE && lock->_answer)) {
        stats->released += lock->_answer;
        dlocki_note(factory, lock, DLOCK_EVENT_RELEASED, &lock->_why);
    }
}

/* The lock is busy. A call that is about to get its place in line reports that only then. */
static void dlocki_note_waiting(dlock_factory *factory, dlocki_record *lock, bool in_line)
{
    if (!lock->_waiting_reported && !lock->_is_part && dlocki_may_retry(lock) &&
        (in_line || lock->_options.no_queue || lock->_attempts > 0)) {
        lock->_waiting_reported = true;
        (void)dlocki_note(factory, lock, DLOCK_EVENT_WAITING, NULL);
    }
}

static void dlocki_note_mute(dlock_factory *factory, const dlocki_record *lock, int64_t flags)
{
    if ((flags & DLOCKI_LUA_NOT_NOTIFIED) != 0) {
        (void)dlocki_note(factory, lock, DLOCK_EVENT_MUTE, NULL);
    }
}
