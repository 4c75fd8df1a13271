/* Evidence is what an attempt to reach a server has shown. A call with fail_open continues only if
 * its last evidence shows an outage. So a failure that notes no evidence fails the call. */
#pragma once
#include "protocol/causes.h"
#include "protocol/verdict_types.h"

enum dlocki_evidence {
    DLOCKI_SAW_NOTHING,
    DLOCKI_SAW_ANSWER,          /* any reply about a lock that is not listed below          */
    DLOCKI_SAW_DETOUR,          /* a node of a cluster has sent the command elsewhere       */
    DLOCKI_SAW_REFUSAL,         /* the other end is alive, but this client cannot use it    */
    DLOCKI_SAW_NO_CONNECTION,
    DLOCKI_SAW_BREAK,           /* the connection ended before a reply, without a refusal   */
    DLOCKI_SAW_SILENCE,         /* a reply is overdue                                       */
    DLOCKI_SAW_TOO_SLOW,        /* the server has needed more time than the call allows     */
    DLOCKI_SAW_NOT_READY        /* the server has said so                                   */
};

/* The one list of the reasons for fail_open. */
static bool dlocki_shows_outage(int evidence)
{
    switch (evidence) {
    case DLOCKI_SAW_NO_CONNECTION:
    case DLOCKI_SAW_BREAK:
    case DLOCKI_SAW_SILENCE:
    case DLOCKI_SAW_TOO_SLOW:
    case DLOCKI_SAW_NOT_READY:
        return true;
    default:
        return false;
    }
}

static inline int dlocki_evidence_of(const dlocki_verdict *verdict)
{
    if (verdict->kind != DLOCKI_VERDICT_LATER) {
        return DLOCKI_SAW_ANSWER;
    }

    switch (verdict->cause) {
    case DLOCKI_CAUSE_FULL:
    case DLOCKI_CAUSE_LOADING:
    case DLOCKI_CAUSE_BUSY:
    case DLOCKI_CAUSE_ORPHAN:
    case DLOCKI_CAUSE_CANNOT_SAVE:
    case DLOCKI_CAUSE_FEW_REPLICAS:
    case DLOCKI_CAUSE_NO_BACKEND:
    case DLOCKI_CAUSE_LOST_BACKEND:
    case DLOCKI_CAUSE_DOWN:
    case DLOCKI_CAUSE_MANY_CLIENTS:
        return DLOCKI_SAW_NOT_READY;
    default:
        return DLOCKI_SAW_ANSWER;
    }
}
