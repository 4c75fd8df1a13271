/* Decides whether a resumed socket may be used, now that its server has answered.
 *
 * A service or a balancer leads only new connections to a new master. If the old master hangs, is
 * replaced, and wakes, it serves its old sockets and still grants locks. That includes the sockets
 * that its kernel has accepted meanwhile. So unless the server shows that no replica can have taken
 * over, the link dials again. Its list of replicas does not show that: one may have stayed, and a
 * master that has just woken still lists the one that has left. Nor does a restart or a late reply,
 * because a server that was only busy can hang afterwards.
 *
 * The handshakes of many such clients cause the next silence. So with each redial a link tolerates
 * a longer one, until a socket has worked for 3 s, or the outage ends as in
 * net/reuse/patience.h. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "net/link_state.h"
#include "net/reuse/parking.h"

/* What the server's reply to INFO replication says about a failover. */
enum dlocki_failover_risk {
    DLOCKI_RISK_LOW,       /* it has had no replica, so only a server without its data can follow */
    DLOCKI_RISK_UNKNOWN,   /* it has or had replicas, or does not say                             */
    DLOCKI_RISK_HIGH,      /* it has lost a replica since its last reply in this outage           */
    DLOCKI_RISKS
};

enum { DLOCKI_REDIALS_MAX = 5 };

/* A silence of this length causes a redial. */
static const int32_t dlocki_redial_after_ms[DLOCKI_RISKS][DLOCKI_REDIALS_MAX] = {
    /* clang-format off */
    /*             1st    2nd    3rd    4th    5th redial */
    /* LOW     */ {10000, 40000, 40000, 40000, 40000},
    /* UNKNOWN */ {0,     5000,  10000, 20000, 40000},
    /* HIGH    */ {0,     0,     0,     0,     0},
    /* clang-format on */
};

/* Could a failover go unnoticed on this link? Sentinels and a cluster's nodes name the new master,
 * but a URL's only sentinel may be a service too. An inbox follows its command link. */
static bool dlocki_relies_on_address(const dlocki_link *link)
{
    if (link->is_inbox || dlocki_is_scout(link)) {
        return false;
    }
    if (dlocki_is_command_link(link)) {
        return (link->node->topology->traits & DLOCKI_TRAIT_NAMED_MASTER) == 0;
    }
    return link->node->url->place_count == 1;
}

static bool dlocki_redial_is_undecided(const dlocki_link *link)
{
    return link->session.is_resumed && link->silence.is_open && dlocki_relies_on_address(link);
}

/* Some proxies hang up on INFO. The greeting of a quorum has that command anyway. */
static bool dlocki_can_ask_for_replicas(const dlocki_link *link)
{
    return link->node->topology->greet != NULL || !(link->info_unsafe || link->silence.skips_info);
}

/* A master keeps its backlog for an hour after its last replica has left. */
static int dlocki_failover_risk_read(dlocki_silence *silence, const char *info)
{
    int64_t replicas = 0;
    if (!dlocki_number(dlocki_info_value(info, "\nconnected_slaves:"), INT16_MAX, &replicas)) {
        return DLOCKI_RISK_UNKNOWN;
    }

    bool has_lost_one = replicas < silence->replicas;
    silence->replicas = (int)replicas;
    if (has_lost_one) {
        return DLOCKI_RISK_HIGH;
    }

    bool has_had_none = replicas == 0 && strstr(info, "\nrepl_backlog_active:0") != NULL;
    return has_had_none ? DLOCKI_RISK_LOW : DLOCKI_RISK_UNKNOWN;
}

/* Ends the link's silence. True: the caller must close the socket, and dial again. The link's other
 * addresses may lead to the same server, so their parked sockets are no better. */
static DLOCKI_ATTRIBUTE((cold)) bool dlocki_redial_decide(dlocki_link *link, int risk)
{
    dlocki_silence *silence = &link->silence;
    int64_t silent_ms = link->node->factory->now - silence->began_at;
    bool redials = silence->redials < DLOCKI_REDIALS_MAX &&
                   silent_ms >= dlocki_redial_after_ms[risk][silence->redials];

    silence->is_open = false;
    silence->decided_at = link->node->factory->now;
    silence->redials += redials;
    dlocki_parking_give_up(link);
    return redials;
}
