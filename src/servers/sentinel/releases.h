/* Repeats the releases that a failover has forgotten. */
#pragma once
#include "base/numbers.h"
#include "base/scan.h"
#include "protocol/keys.h"
#include "protocol/verdicts.h"
#include "factory/debts.h"
#include "net/link_state.h"
#include "servers/sentinel/state.h"

/* The random part of an owner, after the factory's id. */
static uint64_t dlocki_owner_number(const char *owner)
{
    uint64_t number = 0;
    int i;
    for (i = DLOCKI_OWNER_LENGTH - 16; i < DLOCKI_OWNER_LENGTH; i++) {
        number = number << 4 | (uint64_t)dlocki_hex_value(owner[i]);
    }
    return number;
}

/* Has this factory released this owner lately? */
static bool dlocki_was_released(const dlocki_node *node, const char *owner)
{
    const dlocki_sentinels *sentinels = node->sentinels;
    unsigned count = (unsigned)dlocki_least(sentinels->release_count, DLOCKI_RELEASED_MAX);
    uint64_t number = dlocki_owner_number(owner);
    while (count > 0 && sentinels->released[count - 1] != number) {
        count--;
    }
    return count > 0;
}

/* A failover may forget a release, and the program would then wait for its own old lock. So for a
 * while each refusal leads to a debt without an owner, which asks who the holder is. If we have
 * released that holder before, the debt releases it again. */
static void dlocki_sentinels_answered(dlocki_node *node, const dlocki_flight *flight,
                                      const dlocki_verdict *verdict)
{
    dlocki_sentinels *sentinels = node->sentinels;
    dlocki_debt *debt = flight->debt;
    bool is_final =
        verdict->kind == DLOCKI_VERDICT_FLAGS || verdict->kind == DLOCKI_VERDICT_REFUSED;
    /* On a redirected link the step-out is repeated, and its owner may still get the lock. */
    bool retires = flight->kind == DLOCKI_COMMAND_STEP_OUT &&
                   verdict->flags == DLOCKI_LUA_TICKET_REMOVED &&
                   !dlocki_is_redirected(&node->link);
    /* A failed delayed release must spare an adopter, and a repetition would not. */
    bool releases =
        flight->kind == DLOCKI_COMMAND_RELEASE && (debt == NULL || debt->delayed_at == NULL);
    if (is_final && (releases || retires)) {
        sentinels->released[sentinels->release_count++ % DLOCKI_RELEASED_MAX] =
            dlocki_owner_number(debt != NULL ? debt->owner : flight->lock->_owner);
    } else if (verdict->kind == DLOCKI_VERDICT_HELD && sentinels->moved_at != 0 &&
               node->factory->now - sentinels->moved_at < DLOCKI_MOVED_MS) {
        (void)dlocki_debt_add(node, flight->lock, 0);
    } else if (verdict->kind == DLOCKI_VERDICT_SEEN && debt != NULL && verdict->lease_ms != -2 &&
               dlocki_is_owner(verdict->owner.from, dlocki_length(verdict->owner)) &&
               dlocki_was_released(node, verdict->owner.from)) {
        debt->lease_ms = dlocki_most(1, verdict->lease_ms);
        memcpy(debt->owner, verdict->owner.from, DLOCKI_OWNER_LENGTH);
    }
}
