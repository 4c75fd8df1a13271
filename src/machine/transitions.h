/* The one list of legal changes of phase. Builds with DLOCK_ASSERT check each change against it.
 *
 * The machine chooses most changes. Those after "also" happen only outside it: the API, the pool of
 * records and a quorum call dlocki_phase_enter themselves. */
#pragma once
#include "base/config.h"
#include "machine/phases.h"

#define DLOCKI_TO(name) (1u << DLOCKI_PHASE_##name)

/* How any phase of an acquire can go on. A quorum releases a part that may have been granted. */
#define DLOCKI_TO_ACQUIRE \
    (DLOCKI_TO(ASK) | DLOCKI_TO(REST) | DLOCKI_TO(CONFIRM) | DLOCKI_TO(HELD) | \
     DLOCKI_TO(DEGRADED) | DLOCKI_TO(RELEASE))

/* The calls on a lock that is held. A quorum's part gets them even during its previous call. */
#define DLOCKI_TO_CALL (DLOCKI_TO(EXTEND) | DLOCKI_TO(LEAVE) | DLOCKI_TO(RELEASE))

/* The phases that may follow this one, besides UNUSED. */
static inline unsigned dlocki_next_phases(int phase)
{
    switch (phase) {
    case DLOCKI_PHASE_UNUSED:   /* also HELD by a takeover, and OWED as a quorum releases again */
        return DLOCKI_TO(ASK) | DLOCKI_TO(DEGRADED) | DLOCKI_TO(ADOPT) | DLOCKI_TO(INSPECT) |
               DLOCKI_TO(BREAK) | DLOCKI_TO(QUERY) | DLOCKI_TO(HELD) | DLOCKI_TO(OWED);
    case DLOCKI_PHASE_ASK:
    case DLOCKI_PHASE_CONFIRM:
        return DLOCKI_TO_ACQUIRE;
    case DLOCKI_PHASE_REST:
    case DLOCKI_PHASE_STEP_OUT:
        return DLOCKI_TO_ACQUIRE | DLOCKI_TO(STEP_OUT);
    case DLOCKI_PHASE_HELD:
    case DLOCKI_PHASE_RENEW:   /* also RELEASED, if the release is a debt or the record reclaimed */
        return DLOCKI_TO_CALL | DLOCKI_TO(HELD) | DLOCKI_TO(RENEW) | DLOCKI_TO(LOST) |
               DLOCKI_TO(RELEASED);
    case DLOCKI_PHASE_DEGRADED:
        return DLOCKI_TO(DEGRADED) | DLOCKI_TO(LOST) | DLOCKI_TO(RELEASED);
    case DLOCKI_PHASE_EXTEND:
    case DLOCKI_PHASE_LEAVE:
        return DLOCKI_TO_CALL | DLOCKI_TO(HELD) | DLOCKI_TO(RELEASED);
    case DLOCKI_PHASE_RELEASE:
        return DLOCKI_TO_CALL | DLOCKI_TO(OWED) | DLOCKI_TO(RELEASED);
    case DLOCKI_PHASE_OWED:   /* also RELEASED as from HELD, and LOST by dlocki_loss_defer */
        return DLOCKI_TO(RELEASE) | DLOCKI_TO(RELEASED) | DLOCKI_TO(LOST);
    case DLOCKI_PHASE_LOST:   /* outside the machine: it is reported, or reclaimed */
        return DLOCKI_TO(RELEASED);
    case DLOCKI_PHASE_RELEASED:   /* outside the machine: dlocki_loss_defer */
        return DLOCKI_TO(LOST);
    case DLOCKI_PHASE_ADOPT:
        return DLOCKI_TO(ADOPT) | DLOCKI_TO(HELD);
    case DLOCKI_PHASE_INSPECT:
        return DLOCKI_TO(INSPECT) | DLOCKI_TO(WATCH);
    case DLOCKI_PHASE_WATCH:
        return DLOCKI_TO(INSPECT);
    case DLOCKI_PHASE_BREAK:
        return DLOCKI_TO(BREAK);
    case DLOCKI_PHASE_QUERY:
        return DLOCKI_TO(QUERY);
    default:
        return 0;
    }
}

/* UNUSED may follow any phase: a call can fail, a handle be forgotten, or a factory be closed. */
static inline void dlocki_transition_check(int from, int to)
{
    const bool is_legal = to == DLOCKI_PHASE_UNUSED || (dlocki_next_phases(from) >> to & 1u) != 0;
    DLOCK_ASSERT(is_legal);
    (void)is_legal;
}
