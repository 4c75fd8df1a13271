/* The lists of commands that wait to be sent. Asks go in order of arrival: one that asks again, now
 * with a ticket, must not be overtaken by a later call.
 *
 * An ask's place is usually near one end of its list. But after an outage, thousands return in any
 * order. They are then appended, and sorted once before the first is sent. */
#pragma once
#include "base/config.h"
#include "machine/phases.h"
#include "machine/rules.h"
#include "factory/factory.h"
#include "factory/lists.h"

static inline bool dlocki_came_later(dlocki_item *unsent, const dlocki_record *than)
{
    return unsent != NULL && DLOCKI_LOCK(unsent, _in_unsent)->_arrival > than->_arrival;
}

/* Searches from both ends. Returns the item after which the ask is to be inserted. */
static dlocki_item *dlocki_unsent_place(const dlocki_list *list, const dlocki_record *lock)
{
    dlocki_item *front = list->first;
    dlocki_item *back = list->last;
    for (int i = 0; i < DLOCKI_SEARCH_MAX && !lock->_home->asks_are_unsorted; i++) {
        if (!dlocki_came_later(back, lock)) {
            return back;
        }
        if (dlocki_came_later(front, lock)) {
            return front->previous;
        }
        front = front->next;
        back = back->previous;
    }

    lock->_home->asks_are_unsorted = true;
    return list->last;
}

/* Queues the command of a handle. */
static void dlocki_unsent_add(dlocki_record *lock, int phase)
{
    int index = phase != DLOCKI_PHASE_ASK ? DLOCKI_URGENT
                : dlocki_queues(lock)     ? DLOCKI_QUEUEING
                                          : DLOCKI_POLLING;
    dlocki_list *list = &lock->_home->unsent[index];
    bool is_last = index == DLOCKI_URGENT || !dlocki_came_later(list->last, lock);
    dlocki_list_insert(list, is_last ? list->last : dlocki_unsent_place(list, lock),
                       &lock->_in_unsent);
}

/* Moves every second ascending run of the list to `other`. */
static void dlocki_asks_split(const dlocki_list *list, dlocki_list *other)
{
    dlocki_item *previous = NULL;
    bool moves = false;
    DLOCKI_EACH_LOCK (lock, _in_unsent, list->first) {
        moves = moves != dlocki_came_later(previous, lock);
        previous = &lock->_in_unsent;
        if (moves) {
            dlocki_list_append(other, &lock->_in_unsent);
        }
    }
}

static void dlocki_asks_merge(dlocki_list *list, const dlocki_list *other)
{
    dlocki_item *next = list->first;
    DLOCKI_EACH_LOCK (lock, _in_unsent, other->first) {
        while (next != NULL && !dlocki_came_later(next, lock)) {
            next = next->next;
        }
        dlocki_list_remove(&lock->_in_unsent);
        dlocki_list_insert(list, next != NULL ? next->previous : list->last, &lock->_in_unsent);
    }
}

/* A merge sort. Each level halves the number of runs, which bounds the depth. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_asks_sort(dlocki_list *list)
{
    dlocki_list other = {NULL, NULL};
    dlocki_asks_split(list, &other);
    if (other.first != NULL) {
        dlocki_asks_sort(list);
        dlocki_asks_sort(&other);
        dlocki_asks_merge(list, &other);
    }
}

/* Call this before relying on the order. */
static inline void dlocki_unsent_sort(dlocki_node *node)
{
    if (node->asks_are_unsorted) {
        node->asks_are_unsorted = false;
        dlocki_asks_sort(&node->unsent[DLOCKI_POLLING]);
        dlocki_asks_sort(&node->unsent[DLOCKI_QUEUEING]);
    }
}

static inline bool dlocki_has_unsent(const dlocki_node *node)
{
    for (int i = 0; i < DLOCKI_UNSENT_LISTS; i++) {
        if (node->unsent[i].first != NULL) {
            return true;
        }
    }
    return false;
}
