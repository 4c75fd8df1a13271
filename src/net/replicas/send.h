/* Sends the questions whose replies make a grant or an extend count: INFO replication, WAIT, and
 * those for the electors. net/replicas/replies.h handles the replies. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "factory/factory.h"
#include "factory/unsent.h"
#include "net/replicas/rule.h"
#include "net/replicas/replies.h"
#include "net/flights.h"

static bool dlocki_link_has_flights(dlocki_link *link, int count)
{
    return link->connection.flight_count + count <= DLOCKI_FLIGHT_MAX &&
           dlocki_out_reserve(&link->out);
}

/* A proxy passes the script to the key's server. A cluster's node might redirect it. */
static void dlocki_put_count_script(dlocki_node *node, const dlocki_record *lock)
{
    const bool is_in_cluster = node->factory->layout != NULL;
    dlocki_put_probe_script(&node->link.out, DLOCKI_SCRIPT_REPLICAS, lock->_key, lock->_key_length,
                            !is_in_cluster);
}

/* `lock` has a write on this node. */
static void dlocki_put_count(dlocki_node *node, const dlocki_record *lock)
{
    dlocki_acks *acks = node->acks;
    if (acks->is_counting) {
        return;
    }
    if (node->factory->now < node->wait_unsafe_until) {
        dlocki_replicas_turn_off(&acks->replicas, node->wait_unsafe_until);
        return;
    }

    if (dlocki_is_plain(node->factory)) {
        dlocki_put_count_script(node, lock);
    } else {
        dlocki_put_query(&node->link.out, "INFO replication", NULL, 0);
    }
    acks->is_counting = true;
    acks->info.bytes[0] = 0;
    dlocki_flight_add(&node->link, DLOCKI_COMMAND_SELF)->copy = &acks->info;
}

static inline bool dlocki_write_needs_count(const dlocki_node *node, int kind)
{
    const dlock_factory *factory = node->factory;
    return kind <= DLOCKI_COMMAND_EXTEND && factory->electors != NULL &&
           dlocki_count_is_due(&node->acks->replicas, factory->now);
}

/* False: the link has no room. */
static DLOCKI_ATTRIBUTE((cold)) bool dlocki_count_send(dlocki_node *node, const dlocki_record *lock)
{
    const bool has_room = dlocki_link_has_flights(&node->link, 1 + dlocki_acks_room(node));
    if (has_room) {
        dlocki_put_count(node, lock);
    }
    return has_room;
}

/* A count goes ahead of its write. On a new master, the write would otherwise make the replicas
 * look as if they were loading. But a plain URL has no greeting, so its first count follows: a
 * server that turns a client away replies only once, and that must reach the call. */
static bool dlocki_count_goes_first(const dlocki_node *node)
{
    return dlocki_is_proven(&node->link) || !dlocki_is_plain(node->factory);
}

/* Not on a new connection: a proxy that hangs up on WAIT is recognized only if no lock has worked
 * there before. See net/hang_ups.h. */
static bool dlocki_awaits_release(dlocki_link *link)
{
    for (int i = 0; dlocki_is_proven(link) && i < link->connection.flight_count; i++) {
        if (dlocki_flight_at(link, i)->kind == DLOCKI_COMMAND_RELEASE) {
            return true;
        }
    }
    return false;
}

/* The inbox opens only for a holder, and each lock that is acquired before then costs a renewal. */
static bool dlocki_inbox_awaits_grant(const dlocki_node *node)
{
    const dlocki_record *first = node->acks->kept->flight.lock;
    return node->listeners == 0 && node->subscription == 0 && first != NULL && first->_hears_breaks;
}

/* No acquire is sent while a WAIT blocks. So one WAIT should also cover the commands that wait for
 * room on the link. Until the first grant arrives, it also waits for threads that are likely to
 * acquire next: those that are waking up, or whose releases are about to end. So no WAIT gets
 * ahead of the releases of a close either. */
static bool dlocki_wait_gathers(dlocki_node *node)
{
    const dlocki_acks *acks = node->acks;
    const dlock_factory *factory = node->factory;
    bool is_crowded =
        node->link.connection.flight_count > DLOCKI_FLIGHT_MAX / 2 && dlocki_has_unsent(node);
    if (acks->count == 0) {
        bool are_waking = factory->handles.last_roused != NULL;
        return is_crowded || are_waking || dlocki_awaits_release(&node->link);
    }
    return is_crowded && !dlocki_inbox_awaits_grant(node) &&
           factory->now - acks->kept->flight.sent_at < factory->replicas_timeout_ms;
}

/* Sends one WAIT for all writes so far. It waits for a count only while a replica is missing. If
 * another count finds a further replica, a second WAIT follows. */
static void dlocki_wait_request(dlocki_node *node)
{
    dlocki_acks *acks = node->acks;
    dlocki_link *link = &node->link;
    const int wanted = dlocki_replicas_wanted(node);
    const bool is_complete =
        wanted > 0 &&
        dlocki_replicas_state(&acks->replicas, node->factory->now) == DLOCKI_REPLICAS_COMPLETE;
    if (acks->asked || (acks->is_counting && !is_complete)) {
        return;
    }

    acks->needed = acks->needed && wanted > 0;
    bool lacks_replicas = acks->count > 0 && acks->kept[acks->count - 1].confirmed < wanted;
    bool is_full =
        link->connection.flight_count == DLOCKI_FLIGHT_MAX || DLOCKI_OUT_MAX - link->out.to < 64;
    if ((!acks->needed && !lacks_replicas) || is_full || dlocki_wait_gathers(node)) {
        return;
    }

    dlocki_put_wait(node, wanted);
}

static bool dlocki_vouch_is_awaited(const dlocki_node *node)
{
    const dlock_factory *factory = node->factory;
    return factory->electors != NULL && node->acks->count > 0 &&
           dlocki_replicas_need_vouch(&node->acks->replicas, factory->now);
}

/* NULL: all calls whose replies are held back have ended. */
static const dlocki_record *dlocki_oldest_held_back(const dlocki_acks *acks)
{
    for (int i = 0; i < acks->count; i++) {
        if (acks->kept[i].flight.lock != NULL) {
            return acks->kept[i].flight.lock;
        }
    }
    return NULL;
}

/* Asks the electors to vouch, if replies wait for that. A count shows what has become of the
 * missing replica meanwhile. */
static void dlocki_vouch_request(dlocki_node *node)
{
    dlocki_acks *acks = node->acks;
    const dlock_factory *factory = node->factory;
    if (!dlocki_vouch_is_awaited(node) || factory->now < acks->ask_at ||
        !dlocki_link_has_flights(&node->link, DLOCKI_VOUCH_FLIGHTS)) {
        return;
    }

    acks->ask_at = dlocki_plus(factory->now, DLOCKI_ASK_AGAIN_MS);
    if (factory->electors->recall != NULL) {
        factory->electors->recall(node);
    }

    const dlocki_record *lock = dlocki_oldest_held_back(acks);
    if (dlocki_vouch_is_awaited(node) && lock != NULL) {
        dlocki_put_count(node, lock);
        if (factory->electors->ask != NULL) {
            factory->electors->ask(node);
        }
    }
}

/* When do replies that are held back need the pump? A flight's reply brings it anyway. */
static int64_t dlocki_acks_wake(const dlocki_node *node)
{
    const dlocki_acks *acks = node->acks;
    if (node->link.connection.flight_count > 0 || !dlocki_acks_hold_replies(acks)) {
        return DLOCKI_NEVER;
    }
    return dlocki_least(acks->ask_at, dlocki_kept_ends_at(node->factory, acks->kept));
}
