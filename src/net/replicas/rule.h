/* Decides when a grant or an extend counts, if the program has not set config.replicas. The state
 * belongs to one connection. This file has no I/O and no clock.
 *
 * A replica that does not confirm a write is either gone, or about to replace our master on the
 * other side of a partition. Only the electors can tell: the sentinels, or a cluster's masters.
 * If half of them have heard from our master since that replica fell silent, they vouch for it,
 * because the others are too few for a failover. net/replicas/plain.h stands in for them.
 *
 *   state       when                           a write counts if
 *   UNCOUNTED   no count has come yet          never
 *   OFF         INFO or WAIT does not work     always
 *   COMPLETE    wanted >= known                all known replicas confirm it
 *   MISSING     wanted < known                 all known replicas confirm it
 *   VOUCHED     the electors have just vouched the trusted replicas confirm it
 *
 * A lease needs no vouching until the electors could replace our master. So a short one counts as
 * a whole, and a renewal counts up to that time.
 *
 *   event       effect
 *   a count     The responsive replicas are wanted. If a trusted one is not, it is missed.
 *   a WAIT      The replicas that confirm are trusted. If a trusted one does not, it is missed.
 *               One that does not confirm is wanted again after a backoff, as a trial.
 *   a miss      ends the vouching, and sets the time since which the electors must have heard.
 *   vouching    lasts for DLOCKI_VOUCH_MS.
 *   a cut       No vouching counts for DLOCKI_REJOIN_MS. When a partition heals, the electors reply
 *               to our master before it learns that they have replaced it.
 */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "machine/rules.h"
#include "net/replicas/state.h"

enum dlocki_replicas_state {
    DLOCKI_REPLICAS_UNCOUNTED,
    DLOCKI_REPLICAS_OFF,
    DLOCKI_REPLICAS_COMPLETE,
    DLOCKI_REPLICAS_MISSING,
    DLOCKI_REPLICAS_VOUCHED
};

/* What half of the electors say of our master. */
enum dlocki_vouch {
    DLOCKI_VOUCH_CUT_OFF,        /* they may have begun to replace it      */
    DLOCKI_VOUCH_NONE,
    DLOCKI_VOUCH_UNSUSPECTING,   /* they owe it no reply, but that is all  */
    DLOCKI_VOUCH_HEARD           /* they have heard it since `missed_at`   */
};

static inline int dlocki_replicas_state(const dlocki_replicas *replicas, int64_t now)
{
    if (replicas->is_off) {
        return DLOCKI_REPLICAS_OFF;
    }
    if (!replicas->info.is_readable) {
        return DLOCKI_REPLICAS_UNCOUNTED;
    }
    if (now < replicas->vouched_until && replicas->trusted < replicas->known) {
        return DLOCKI_REPLICAS_VOUCHED;
    }
    return replicas->wanted >= replicas->known ? DLOCKI_REPLICAS_COMPLETE : DLOCKI_REPLICAS_MISSING;
}

/* Does a write count that this many replicas have confirmed? */
static inline bool dlocki_replicas_accept(const dlocki_replicas *replicas, int64_t confirmed,
                                          int64_t now)
{
    switch (dlocki_replicas_state(replicas, now)) {
    case DLOCKI_REPLICAS_UNCOUNTED:
        return false;
    case DLOCKI_REPLICAS_OFF:
        return true;
    case DLOCKI_REPLICAS_VOUCHED:
        return confirmed >= replicas->trusted;
    default:
        return confirmed >= replicas->known;
    }
}

/* Does a lease count without the electors, because it ends at this time? */
static inline bool dlocki_ends_before_failover(const dlocki_replicas *replicas, int64_t confirmed,
                                               int64_t ends_at)
{
    return ends_at <= replicas->no_failover_until && confirmed >= replicas->trusted;
}

/* Can WAIT alone not make a write count? */
static inline bool dlocki_replicas_need_vouch(const dlocki_replicas *replicas, int64_t now)
{
    const int state = dlocki_replicas_state(replicas, now);
    return state == DLOCKI_REPLICAS_UNCOUNTED || state == DLOCKI_REPLICAS_MISSING;
}

static inline bool dlocki_count_is_due(const dlocki_replicas *replicas, int64_t now)
{
    return now >= replicas->count_at;
}

/* A count at that time may turn the rule on again. */
static void dlocki_replicas_turn_off(dlocki_replicas *replicas, int64_t until)
{
    memset(replicas, 0, sizeof *replicas);
    replicas->is_off = true;
    replicas->count_at = until;
}

static void dlocki_replicas_miss(dlocki_replicas *replicas, int64_t at, int64_t now)
{
    replicas->missed_at = dlocki_most(replicas->missed_at, at);
    replicas->noticed_at = now;
    replicas->missed_offset = INT64_MAX;
    replicas->may_be_cut = true;
    replicas->vouched_until = 0;
}

/* By when were the replicas lost that a count lacks? One that has hung up leaves no date. */
static int64_t dlocki_loss_date(const dlocki_replication_info *before,
                                const dlocki_replication_info *info, int64_t now)
{
    if (info->responsive + info->silent < before->responsive + before->silent) {
        return now;
    }
    return info->silent > 0 ? now - info->silent_ms : 0;
}

/* The master or the electors list this many replicas. */
static void dlocki_replicas_learn(dlocki_replicas *replicas, int64_t listed)
{
    replicas->known = (int)dlocki_most(replicas->known, listed);
}

/* A count has come. `named` is the number of replicas that the electors know. */
static void dlocki_replicas_count(dlocki_replicas *replicas, const dlocki_replication_info *info,
                                  int named, int64_t now)
{
    if (!info->is_readable) {
        dlocki_replicas_turn_off(replicas, DLOCKI_NEVER);
        return;
    }

    /* During a rest, a replica may have come back. Its failure is then a new miss. */
    const bool has_rested =
        !replicas->info.is_readable || now - replicas->count_at > DLOCKI_HEARD_MS;
    if (has_rested || info->responsive < replicas->trusted) {
        dlocki_replicas_miss(replicas, dlocki_loss_date(&replicas->info, info, now), now);
    }

    const int staying = (int)dlocki_least(replicas->trusted, info->responsive);
    replicas->wanted = now >= replicas->trial_at ? info->responsive : staying;
    const int proven = (int)dlocki_least(replicas->wanted, info->responsive - info->unproven);
    replicas->trusted = has_rested ? (int)dlocki_most(staying, proven) : staying;
    dlocki_replicas_learn(replicas, dlocki_most(info->listed, named));

    /* A new cluster's map lacks the replicas for some seconds, and one may be gone by now. */
    if (!replicas->info.is_readable && info->had_replica) {
        dlocki_replicas_learn(replicas, 1);
    }

    const bool is_stuck =
        info->responsive > replicas->trusted && info->slowest <= replicas->missed_offset;
    replicas->may_be_cut = info->silent > 0 || is_stuck;
    replicas->missed_offset = dlocki_least(replicas->missed_offset, info->slowest);

    const bool is_complete = replicas->wanted >= replicas->known;
    replicas->is_off = false;
    replicas->info = *info;
    replicas->count_at = dlocki_plus(now, is_complete ? DLOCKI_RECOUNT_MS : DLOCKI_VOUCH_MS);
}

/* A WAIT for the wanted replicas has ended. */
static void dlocki_replicas_confirm(dlocki_replicas *replicas, int64_t confirmed, int64_t now)
{
    if (confirmed < replicas->trusted) {
        dlocki_replicas_miss(replicas, now, now);
    }

    if (confirmed < replicas->wanted) {
        replicas->wanted = (int)confirmed;
        replicas->failures += replicas->failures < INT_MAX;
        replicas->trial_at = dlocki_plus(
            now, dlocki_backoff_ms(DLOCKI_VOUCH_MS, DLOCKI_TRIAL_MAX_MS, replicas->failures));
    } else if (replicas->wanted >= replicas->info.responsive) {
        replicas->failures = 0;
    }
    replicas->trusted = replicas->wanted;
}

/* The electors have replied. A cluster's masters can take seconds to hear from ours. That would
 * be too long for a replica that only restarts or is slow, so it is enough that they owe no reply.
 * A replica that they do not know is forgotten once they have heard. */
static void dlocki_replicas_hear(dlocki_replicas *replicas, int vouch, int named, int64_t now)
{
    if (vouch == DLOCKI_VOUCH_CUT_OFF) {
        replicas->rejoin_at = dlocki_plus(now, DLOCKI_REJOIN_MS);
    }
    if (now < replicas->rejoin_at) {
        return;
    }

    const bool has_heard = vouch == DLOCKI_VOUCH_HEARD;
    if (has_heard) {
        replicas->known = (int)dlocki_most(replicas->info.listed, named);
    }
    if (has_heard || (vouch == DLOCKI_VOUCH_UNSUSPECTING && !replicas->may_be_cut)) {
        replicas->vouched_until = dlocki_plus(now, DLOCKI_VOUCH_MS);
    }
}
