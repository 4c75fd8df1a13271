/* Looks for the mark of a young server, and leaves it: see net/restart.h. The factory does that and
 * no call, so a program that cancels its calls early does not make the next program wait again. */
#pragma once
#include "base/config.h"
#include "protocol/commands.h"
#include "protocol/verdicts.h"
#include "factory/factory.h"
#include "factory/calls.h"
#include "net/replicas/replies.h"
#include "net/restart.h"
#include "net/flights.h"

/* EVAL leaves the mark, and EVALSHA only finds it. False: the connection has no room now. */
static bool dlocki_mark_send(dlocki_node *node, bool leaves)
{
    dlocki_link *link = &node->link;
    dlocki_query query = DLOCK_INIT;
    query.script = DLOCKI_SCRIPT_MARK;
    query.by_key = true;

    dlocki_command command = DLOCK_INIT;
    command.kind = DLOCKI_COMMAND_LIST;
    command.query = &query;
    command.whole = leaves;
    command.key = node->restart.key;
    command.key_length = node->restart.key_length;
    const int flights = link->connection.flight_count + dlocki_acks_room(node);
    if (flights >= DLOCKI_FLIGHT_MAX || !dlocki_put_command(&link->out, &command)) {
        return false;
    }

    dlocki_flight_add(link, DLOCKI_COMMAND_SELF)->is_mark = true;
    node->restart.awaits_mark = true;
    return true;
}

/* Call when a grace period has begun. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_mark_seek(dlocki_node *node)
{
    if (node->factory->now >= node->restart.distrusts_until) {
        (void)dlocki_mark_send(node, false);
    }
}

/* Any error means that the mark is missing. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_mark_replied(dlocki_node *node)
{
    dlocki_restart *restart = &node->restart;
    const dlocki_reply *reply = &node->link.reply;
    if (restart->awaits_mark && reply->type == REDIS_REPLY_INTEGER && reply->values[0] == 1) {
        restart->grace_ends = 0;
        restart->owes_mark = false;
    }
    restart->awaits_mark = false;
}

static inline int64_t dlocki_mark_due_at(const dlocki_node *node)
{
    const bool is_planned =
        node->restart.owes_mark && !dlocki_is_paused(node) && !dlocki_is_doubted(&node->link);
    return is_planned ? node->restart.grace_ends : DLOCKI_NEVER;
}

/* A proxy may close a connection that idles through the period, which would then begin again. So a
 * PING comes first. */
static inline int64_t dlocki_mark_work_at(const dlocki_node *node)
{
    const dlocki_link *link = &node->link;
    const int64_t due_at = dlocki_mark_due_at(node);
    if (due_at == DLOCKI_NEVER) {
        return due_at;
    }

    const bool is_idle = link->connection.flight_count == 0 && dlocki_link_may_send(link);
    const int64_t pings_at = dlocki_plus(link->used_at, DLOCKI_PUT_BACK_MS * 2 / 3);
    return is_idle ? dlocki_least(due_at, pings_at) : due_at;
}

static DLOCKI_ATTRIBUTE((cold)) void dlocki_mark_work(dlocki_node *node)
{
    if (node->factory->now >= node->restart.grace_ends) {
        node->restart.owes_mark = !dlocki_mark_send(node, true);
    } else {
        dlocki_put_ping(&node->link);
    }
}
