/* Tells a factory which calls are cancelled; and the tokens.
 *
 * A signal handler can neither lock the mutex nor allocate. So a cancel marks one of the factory's
 * buckets, and the polling thread looks only at the calls in marked buckets. A call is in the
 * bucket of its record, and in that of its token.
 *
 * A token is one atomic word that says "cancelled", or else which factory to wake. */
#pragma once
#include "base/config.h"
#include "base/threads.h"
#include "base/system.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/lives.h"

/* Any other value except 0 is the address of a life. It is compared, and never followed, so a token
 * may outlive its factory. */
#define DLOCKI_TOKEN_CANCELLED UINTPTR_MAX
#define DLOCKI_TOKEN_SEVERAL ((uintptr_t)1)   /* more than one factory has used it */

DLOCK_DEF bool dlock_token_is_cancelled(const dlock_token *token)
{
    return token != NULL && DLOCKI_LOAD(uintptr_t, &token->_state) == DLOCKI_TOKEN_CANCELLED;
}

/* Call before an acquire first looks at its token. A later cancel then wakes this factory. */
static void dlocki_token_join(dlock_token *token, const dlocki_life *life)
{
    uintptr_t state = 0;
    uintptr_t next = (uintptr_t)life;

    while (!DLOCKI_SWAP(&token->_state, &state, next) && state != DLOCKI_TOKEN_CANCELLED) {
        const bool is_only_factory = state == 0 || state == (uintptr_t)life;
        next = is_only_factory ? (uintptr_t)life : DLOCKI_TOKEN_SEVERAL;
    }
}

static size_t dlocki_token_bucket(const dlock_token *token)
{
    return (size_t)((uintptr_t)token * DLOCKI_MIXER >> 48) % DLOCKI_CHAINS;
}

/* Async-signal-safe. The caller is inside a gate of the factory. */
static void dlocki_bucket_mark(dlock_factory *factory, size_t bucket)
{
    uintptr_t *word = &factory->cancels.marks[bucket / 32];
    uintptr_t marks = 0;
    while (!DLOCKI_SWAP(word, &marks, marks | (uintptr_t)1 << bucket % 32)) {
    }

    dlocki_wake(dlocki_load(&factory->cancel_fd));
}

/* Marks a bucket of the factory, if that is still open. Async-signal-safe. */
static void dlocki_life_wake(dlocki_life *life, size_t bucket)
{
    dlocki_add_wide(&life->gates[0].state, 1);   /* in any epoch */
    if (dlocki_load(&life->is_open) != 0 && dlocki_life_is_ours(life)) {
        dlocki_bucket_mark(life->factory, bucket);
    }
    dlocki_gate_leave(&life->gates[0]);
}

/* Touches the token only once, because its owner may free it as soon as the acquire has ended. */
DLOCK_DEF void dlock_token_cancel(dlock_token *token)
{
    size_t bucket = dlocki_token_bucket(token);
    uintptr_t state;
    if (token == NULL) {
        return;
    }

    state = DLOCKI_EXCHANGE(&token->_state, DLOCKI_TOKEN_CANCELLED);
    for (dlocki_life *life = DLOCKI_LOAD(dlocki_life *, &dlocki_lives); life != NULL;
         life = life->next) {
        if (state == (uintptr_t)life || state == DLOCKI_TOKEN_SEVERAL) {
            dlocki_life_wake(life, bucket);
        }
    }
}
