/* Pauses during a planned failover. SENTINEL FAILOVER does not stop the old master, and all that it
 * writes after a replica is promoted will be lost. The leading sentinel publishes "+try-failover"
 * at least 100 ms before the promotion, and announces the new master about a second after it.
 *
 * In between, dlock writes nothing, and trusts no grant or extend: see dlocki_is_paused. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/scan.h"
#include "servers/peer.h"
#include "servers/sentinel/votes.h"

/* The pause lasts while any sentinel warns, or is awaited. */
static void dlocki_pause_update(dlocki_node *node)
{
    int64_t now = node->factory->now;
    int64_t warned_until = now;
    DLOCKI_EACH_SENTINEL (each, node) {
        warned_until = dlocki_most(warned_until, each->warns_until);
    }

    dlocki_pause_set(&node->pause, now, warned_until, node->sentinels->are_awaited);
}

/* `until` = 0: this sentinel does not warn. */
static void dlocki_sentinel_warns(dlocki_sentinel *sentinel, int64_t until)
{
    sentinel->warns_until = until;
    dlocki_pause_update(sentinel->link.node);
}

/* Only the sentinel's next reply can tell a planned failover from one after a crash. */
static void dlocki_failover_begins(dlocki_sentinel *leader)
{
    dlocki_sentinel_doubt(leader);
    dlocki_sentinel_warns(leader, dlocki_plus(leader->link.node->factory->now, DLOCKI_PLANNED_MS));
}

/* A program that starts after the promotion needs no pause, but may wait for the replicas too. */
static void dlocki_failover_join(dlocki_node *node)
{
    if (node->pause.planned_until == 0 && node->factory->stats.commands == 0) {
        dlocki_pause_confirm(&node->pause, dlocki_plus(node->factory->now, DLOCKI_PLANNED_MS));
    }
}

static bool dlocki_leads_failover(const dlocki_sentinel *sentinel)
{
    return dlocki_contains(dlocki_info_value(sentinel->fields, "\nflags\n"),
                           "failover_in_progress");
}

/* A master that has crashed is "o_down"; Valkey 9 sets "s_down" in a planned failover too. */
static bool dlocki_leads_planned_failover(const dlocki_sentinel *sentinel)
{
    dlocki_part flags = dlocki_info_value(sentinel->fields, "\nflags\n");
    return dlocki_leads_failover(sentinel) && !dlocki_contains(flags, "o_down");
}

static bool dlocki_has_promoted(const dlocki_sentinel *leader)
{
    dlocki_part state = dlocki_info_value(leader->fields, "\nfailover-state\n");
    return dlocki_among("reconf_slaves update_config", state);
}

/* Has it chosen a replica, and is waiting for that one to become the master? */
static bool dlocki_is_promoting(const dlocki_sentinel *leader)
{
    dlocki_part state = dlocki_info_value(leader->fields, "\nfailover-state\n");
    return dlocki_among("send_slaveof_noone wait_promotion", state);
}

/* After a rest, the promotion may be that of a later failover. */
static void dlocki_promotion_note(dlocki_sentinel *leader, int64_t now)
{
    if (!dlocki_is_promoting(leader)) {
        leader->promotes_since = 0;
    } else if (leader->promotes_since == 0 || now - leader->flags_at >= DLOCKI_REST_MS) {
        leader->promotes_since = now;
    }
}

/* A promotion takes about a second. But if the replica has died, the leader tries for minutes. */
static bool dlocki_promotion_is_stuck(const dlocki_sentinel *leader)
{
    return leader->promotes_since != 0 &&
           leader->flags_at - leader->promotes_since >= DLOCKI_STUCK_MS;
}

/* A failover that is stuck causes only one pause, however often the leader is asked. But if it was
 * last seen long ago, and on another connection, this may be the next one. */
static int64_t dlocki_warning_ends(const dlocki_sentinel *leader, int64_t now)
{
    bool may_be_next = !leader->hearing.has_voted && now - leader->flags_at >= DLOCKI_SAME_MS;
    if (leader->warns_until == 0 || may_be_next) {
        return dlocki_plus(now, DLOCKI_PLANNED_MS);
    }
    return leader->warns_until;
}

/* Begins, keeps or ends the pause by the sentinel's reply to SENTINEL MASTER. */
static void dlocki_failover_follow(dlocki_sentinel *sentinel)
{
    dlocki_node *node = sentinel->link.node;
    bool leads = dlocki_leads_planned_failover(sentinel);

    int64_t until = 0;
    if (leads && dlocki_has_promoted(sentinel)) {
        dlocki_failover_join(node);
    } else if (leads) {
        until = dlocki_warning_ends(sentinel, node->factory->now);
        dlocki_pause_confirm(&node->pause, until);
    }

    dlocki_promotion_note(sentinel, node->factory->now);
    sentinel->flags_at = node->factory->now;
    dlocki_sentinel_warns(sentinel, until);
}
