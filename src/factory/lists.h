/* Lists, the heap of timers, and the table of owners. */
#pragma once
#include "base/config.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/resources.h"

/* The struct that has this item at `offset`; NULL for NULL. */
static inline void *dlocki_entry(dlocki_item *item, size_t offset)
{
    return item != NULL ? (char *)item - offset : NULL;
}

/* Declares `name`, and walks a list from the item `first`. The body may move or free `name`. */
#define DLOCKI_EACH(type, name, field, first) \
    for (type *name = (type *)dlocki_entry(first, offsetof(type, field)), *next_##name; \
         name != NULL && \
         (next_##name = (type *)dlocki_entry(name->field.next, offsetof(type, field)), true); \
         name = next_##name)
#define DLOCKI_EACH_LOCK(name, field, first) DLOCKI_EACH (dlocki_record, name, field, first)
#define DLOCKI_EACH_DEBT(name, first) DLOCKI_EACH (dlocki_debt, name, item, first)

/* Takes an item out of its list, if it is in one. */
static void dlocki_list_remove(dlocki_item *item)
{
    if (item->list != NULL) {
        *(item->previous != NULL ? &item->previous->next : &item->list->first) = item->next;
        *(item->next != NULL ? &item->next->previous : &item->list->last) = item->previous;
        item->list = NULL;
    }
}

/* `after` NULL: at the beginning. */
static void dlocki_list_insert(dlocki_list *list, dlocki_item *after, dlocki_item *item)
{
    item->list = list;
    item->previous = after;
    item->next = after != NULL ? after->next : list->first;
    *(after != NULL ? &after->next : &list->first) = item;
    *(item->next != NULL ? &item->next->previous : &list->last) = item;
}

/* Moves an item to the end of a list; NULL: into none. */
static inline void dlocki_list_append(dlocki_list *list, dlocki_item *item)
{
    dlocki_list_remove(item);
    if (list != NULL) {
        dlocki_list_insert(list, list->last, item);
    }
}

static void dlocki_list_free(dlock_factory *factory, dlocki_list *list, size_t size)
{
    while (list->first != NULL) {
        dlocki_item *item = list->first;
        dlocki_list_remove(item);
        dlocki_deallocate(factory, item, size);
    }
}

/* A pairing heap (Fredman, Sedgewick, Sleator, Tarjan: "The pairing heap", 1986), with the earliest
 * timer at the root. _heap_previous is a node's left sibling, or else its parent. Records that have
 * no timer form a second heap, by _reclaim_at. */
static dlocki_record *dlocki_heap_join(dlocki_record *one, dlocki_record *other)
{
    dlocki_record *first = one;
    dlocki_record *second = other;
    if (one == NULL || other == NULL) {
        return one != NULL ? one : other;
    }
    if (one->_due_at < DLOCKI_NEVER ? other->_due_at < one->_due_at
                                    : other->_reclaim_at < one->_reclaim_at) {
        first = other;
        second = one;
    }
    second->_heap_previous = first;
    second->_heap_next = first->_heap_child;
    if (first->_heap_child != NULL) {
        first->_heap_child->_heap_previous = second;
    }
    first->_heap_child = second;
    return first;
}

/* Merges the children of a removed node: first in pairs from the left, then all pairs. */
static dlocki_record *dlocki_heap_gather(dlocki_record *child)
{
    dlocki_record *pairs = NULL;
    dlocki_record *root = NULL;
    while (child != NULL) {
        dlocki_record *second = child->_heap_next;
        dlocki_record *rest = second != NULL ? second->_heap_next : NULL;
        child->_heap_next = NULL;
        if (second != NULL) {
            second->_heap_next = NULL;
        }
        child = dlocki_heap_join(child, second);
        child->_heap_next = pairs;
        pairs = child;
        child = rest;
    }
    while (pairs != NULL) {
        dlocki_record *rest = pairs->_heap_next;
        pairs->_heap_next = NULL;
        root = dlocki_heap_join(root, pairs);
        pairs = rest;
    }
    if (root != NULL) {
        root->_heap_previous = NULL;
    }
    return root;
}

static void dlocki_heap_remove(dlocki_record **root, dlocki_record *lock)
{
    dlocki_record *orphans = dlocki_heap_gather(lock->_heap_child);
    dlocki_record *before = lock->_heap_previous;
    DLOCK_ASSERT(before != NULL || *root == lock);
    if (before == NULL) {
        *root = orphans;
    } else {
        *(before->_heap_child == lock ? &before->_heap_child : &before->_heap_next) =
            lock->_heap_next;
        if (lock->_heap_next != NULL) {
            lock->_heap_next->_heap_previous = before;
        }
        *root = dlocki_heap_join(*root, orphans);
    }
    lock->_heap_child = NULL;
    lock->_heap_next = NULL;
    lock->_heap_previous = NULL;
}

static void dlocki_timer_move(dlocki_handles *handles, dlocki_record *lock, int64_t at)
{
    if (at == lock->_due_at) {
        return;
    }
    if (lock->_due_at < DLOCKI_NEVER) {
        dlocki_heap_remove(&handles->timers, lock);
    }
    lock->_due_at = at;
    if (at < DLOCKI_NEVER) {
        handles->timers = dlocki_heap_join(handles->timers, lock);
    }
}

/* The end of an owner is random, so any mix of its last bytes spreads owners evenly. */
static uint64_t dlocki_owner_hash(const char *owner)
{
    uint64_t end;
    memcpy(&end, owner + DLOCKI_OWNER_LENGTH - sizeof end, sizeof end);
    return end * DLOCKI_MIXER;
}

static size_t dlocki_owner_bucket(const char *owner)
{
    return (size_t)(dlocki_owner_hash(owner) >> 48) % DLOCKI_CHAINS;
}

static dlocki_list *dlocki_owner_chain(dlocki_handles *handles, const char *owner)
{
    return &handles->chains[dlocki_owner_bucket(owner)];
}

/* Several nodes can send the same message: only the handle's home counts. */
static dlocki_record *dlocki_owner_find(const dlocki_node *home, const char *owner)
{
    DLOCKI_EACH_LOCK (lock, _in_owners, dlocki_owner_chain(&home->factory->handles, owner)->first) {
        if (lock->_home == home && memcmp(lock->_owner, owner, DLOCKI_OWNER_LENGTH) == 0) {
            return lock;
        }
    }
    return NULL;
}
