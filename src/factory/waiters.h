/* Finds the first of a node's waiters for a key, however many calls wait.
 *
 * The waiters that have a ticket and no ask under way form a search tree, by key and then in the
 * order of the server's queue. It is a treap (Seidel, Aragon: "Randomized search trees", 1996): the
 * random owners keep it balanced. A waiter whose ask a restart has deferred is not in the tree. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "protocol/commands.h"
#include "machine/phases.h"
#include "machine/rules.h"
#include "factory/factory.h"
#include "factory/lists.h"

static bool dlocki_is_in_line(const dlocki_record *lock)
{
    return lock->_ticket != DLOCKI_TICKET_NONE && lock->_given_us == 0;
}

/* A long key is truncated in a hint, so all keys with that prefix count as equal. */
static size_t dlocki_hinted_length(const dlocki_record *lock)
{
    return (size_t)dlocki_least(lock->_key_length, DLOCKI_PART_MAX - 2);
}

/* As strcmp, for the lock's key and that of a hint. Shorter keys come first. */
static int dlocki_hint_compare(const dlocki_record *lock, const char *key, size_t length)
{
    size_t own_length = dlocki_hinted_length(lock);
    if (own_length != length) {
        return own_length < length ? -1 : 1;
    }
    return memcmp(lock->_key, key, length);
}

/* The server's order: by score, and then by owner. A waiter that has no score yet is the last. */
static bool dlocki_is_ahead_of(const dlocki_record *lock, const dlocki_record *other)
{
    if (lock->_score == other->_score) {
        return strcmp(lock->_owner, other->_owner) < 0;
    }
    return other->_score == 0 || (lock->_score != 0 && lock->_score < other->_score);
}

static bool dlocki_waiter_precedes(const dlocki_record *one, const dlocki_record *other)
{
    int order = dlocki_hint_compare(one, other->_key, dlocki_hinted_length(other));
    return order != 0 ? order < 0 : dlocki_is_ahead_of(one, other);
}

static bool dlocki_waiter_is_above(const dlocki_record *lock, const dlocki_record *other)
{
    return dlocki_owner_hash(lock->_owner) > dlocki_owner_hash(other->_owner);
}

/* `lock` may be NULL. */
static void dlocki_branch_set(dlocki_record **branch, dlocki_record *lock)
{
    *branch = lock;
    if (lock != NULL) {
        lock->_tree_branch = branch;
    }
}

/* Merges the waiter's two subtrees in its place. */
static void dlocki_waiter_remove(dlocki_record *lock)
{
    dlocki_record **branch = lock->_tree_branch;
    dlocki_record *before = lock->_tree_before;
    dlocki_record *after = lock->_tree_after;
    while (before != NULL && after != NULL) {
        if (dlocki_waiter_is_above(before, after)) {
            dlocki_branch_set(branch, before);
            branch = &before->_tree_after;
            before = *branch;
        } else {
            dlocki_branch_set(branch, after);
            branch = &after->_tree_before;
            after = *branch;
        }
    }

    dlocki_branch_set(branch, before != NULL ? before : after);
    lock->_tree_branch = NULL;
}

/* Descends to the waiter's height, and splits the subtree that it finds there. */
static void dlocki_waiter_insert(dlocki_record *lock)
{
    dlocki_record **branch = &lock->_home->waiters;
    while (*branch != NULL && dlocki_waiter_is_above(*branch, lock)) {
        dlocki_record *above = *branch;
        branch = dlocki_waiter_precedes(lock, above) ? &above->_tree_before : &above->_tree_after;
    }

    dlocki_record *rest = *branch;
    dlocki_record **before = &lock->_tree_before;
    dlocki_record **after = &lock->_tree_after;
    dlocki_branch_set(branch, lock);
    while (rest != NULL) {
        if (dlocki_waiter_precedes(rest, lock)) {
            dlocki_branch_set(before, rest);
            before = &rest->_tree_after;
            rest = *before;
        } else {
            dlocki_branch_set(after, rest);
            after = &rest->_tree_before;
            rest = *after;
        }
    }
    *before = NULL;
    *after = NULL;
}

/* Such a waiter asks when the grace period ends: see net/restart.h. It must not use up a hint,
 * because the restart may have erased its ticket. If it then leaves, no script sends another. */
static bool dlocki_was_deferred(const dlocki_record *lock)
{
    return dlocki_origin_of(lock).cause == DLOCKI_CAUSE_RESTARTED;
}

/* Call whenever a handle enters a phase. Its home, its score and its owner may have changed. */
static void dlocki_waiter_sort(dlocki_record *lock, int phase)
{
    if (lock->_tree_branch != NULL) {
        dlocki_waiter_remove(lock);
    }

    bool has_no_ask = phase == DLOCKI_PHASE_REST || phase == DLOCKI_PHASE_STEP_OUT;
    if (has_no_ask && dlocki_is_in_line(lock) && !dlocki_was_deferred(lock)) {
        dlocki_waiter_insert(lock);
    }
}

/* NULL: the tree has no waiter for the key of this hint. */
static dlocki_record *dlocki_waiter_first(const dlocki_node *node, const char *key, size_t length)
{
    dlocki_record *first = NULL;
    for (dlocki_record *lock = node->waiters; lock != NULL;) {
        int order = dlocki_hint_compare(lock, key, length);
        first = order == 0 ? lock : first;
        lock = order >= 0 ? lock->_tree_before : lock->_tree_after;
    }
    return first;
}
