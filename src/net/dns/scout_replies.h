/* Reads what a server replies to a scout: whether it is a master that we can use, and which one. As
 * in servers/peer.h, what a server does not say counts for it. */
#pragma once
#include "base/config.h"
#include "protocol/causes.h"
#include "protocol/verdicts.h"
#include "factory/factory.h"
#include "net/link_state.h"
#include "net/dns/addresses.h"
#include "net/flights.h"
#include "net/admit.h"

enum dlocki_finding {
    DLOCKI_FOUND_NOTHING,      /* no master that we can use                             */
    DLOCKI_FOUND_OURS,         /* the server of the open connections                    */
    DLOCKI_FOUND_ANOTHER,      /* a master that is known to be another one              */
    DLOCKI_FOUND_EITHER        /* a master that does not show which of the two it is    */
};

/* Would a server that sees our subscription be the one that has all our connections? */
static bool dlocki_inbox_marks_server(const dlocki_node *node)
{
    const dlocki_link *inbox = &node->inbox;
    bool is_alone = !dlocki_is_up(&node->link) && inbox->connection.missing_until != 0;
    bool is_beside =
        dlocki_is_up(&node->link) &&
        dlocki_is_address(dlocki_link_address(inbox), dlocki_link_address(&node->link));
    return node->subscription != 0 && (is_alone || is_beside);
}

/* Ends the latest reply with a line break, and lets the next one begin after it. An error is
 * dropped, because it may quote the question. */
static void dlocki_scout_keep(dlocki_text *rest, const dlocki_verdict *verdict)
{
    if (verdict->kind != DLOCKI_VERDICT_FINE) {
        rest->length = 0;
    }
    if (rest->length + 1 < rest->size) {
        rest->bytes[rest->length++] = '\n';
    }

    rest->bytes += rest->length;
    rest->size -= rest->length;
    rest->length = 0;
    rest->bytes[0] = 0;
}

/* The login, the database and the extend are required, although a cluster may redirect that. Any
 * other command may be denied or unknown. */
static bool dlocki_scout_is_turned_away(int kind, const dlocki_verdict *verdict)
{
    int cause = verdict->cause;
    bool is_missing =
        cause == DLOCKI_CAUSE_DENIED || cause == DLOCKI_CAUSE_FORBIDDEN || dlocki_is_vague(cause);
    bool is_optional = kind != DLOCKI_COMMAND_AUTH && kind != DLOCKI_COMMAND_SELECT;
    if (kind == DLOCKI_COMMAND_EXTEND) {
        return verdict->kind != DLOCKI_VERDICT_FLAGS && cause != DLOCKI_CAUSE_MOVED &&
               cause != DLOCKI_CAUSE_ASK;
    }
    if (dlocki_is_query(kind)) {
        return verdict->kind == DLOCKI_VERDICT_LATER;
    }
    return verdict->kind != DLOCKI_VERDICT_FINE && !(is_optional && is_missing);
}

/* Returns the cause if the replies show a server that the command connection could not use. */
static int dlocki_scout_objection(const dlocki_node *node, const char *replies)
{
    if (strstr(replies, "vmode\nvsentinel") != NULL) {
        return DLOCKI_CAUSE_SENTINEL;
    }
    if (strstr(replies, "vrole\nvreplica") != NULL || strstr(replies, "vrole\nvslave") != NULL) {
        return DLOCKI_CAUSE_REPLICA;
    }
    if (node->topology->objection != NULL) {
        return node->topology->objection(node, replies);
    }
    return DLOCKI_CAUSE_NONE;
}

/* Which master is it? Its run id or our subscription tells. */
static int dlocki_scout_identify(const dlocki_node *node, const char *replies)
{
    const char *id = dlocki_run_id_in(replies);
    if (id != NULL && node->link.connection.id[0] != 0) {
        bool is_same = memcmp(id, node->link.connection.id, DLOCKI_ID_LENGTH) == 0;
        return is_same ? DLOCKI_FOUND_OURS : DLOCKI_FOUND_ANOTHER;
    }

    char channel[DLOCKI_CHANNEL_SIZE];
    dlocki_channel_write(node->factory, channel);
    const char *count = strstr(replies, channel);
    if (count == NULL || !dlocki_inbox_marks_server(node)) {
        return DLOCKI_FOUND_EITHER;
    }

    count += strlen(channel);
    bool is_subscribed = count[0] == '\n' && count[1] >= '1' && count[1] <= '9';
    return is_subscribed ? DLOCKI_FOUND_OURS : DLOCKI_FOUND_ANOTHER;
}
