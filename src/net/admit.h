/* Opens a command connection for locks, and learns the run id of its server. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "protocol/causes.h"
#include "protocol/verdicts.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "factory/resources.h"
#include "factory/debts.h"
#include "net/reuse/backlog.h"
#include "net/link.h"
#include "net/failure.h"
#include "net/identity.h"

/* Finds the run id in a reply to INFO. NULL: it has none. */
static const char *dlocki_run_id_in(const char *info)
{
    const char *line = strstr(info, "run_id:");
    if (line == NULL) {
        return NULL;
    }

    const char *id = line + strlen("run_id:");
    return strcspn(id, "\r\n") >= DLOCKI_ID_LENGTH ? id : NULL;
}

/* The server on the command link has given its run id. */
static void dlocki_run_id_note(dlocki_node *node, const char *id)
{
    memcpy(node->link.connection.id, id, DLOCKI_ID_LENGTH);
    memcpy(node->id, node->link.connection.id, sizeof node->id);
}

/* A server that keeps its id to itself is not asked again. */
static DLOCKI_ATTRIBUTE((cold)) void dlocki_identity_replied(dlocki_node *node,
                                                             const dlocki_verdict *verdict)
{
    const dlocki_link *link = &node->link;
    const char *id = dlocki_run_id_in(node->identity.bytes);
    if (dlocki_was_refused(link) || verdict->kind == DLOCKI_VERDICT_LATER) {
        return;
    }

    if (id != NULL && verdict->kind == DLOCKI_VERDICT_FINE) {
        dlocki_run_id_note(node, id);
    } else {
        node->id_source = DLOCKI_ID_NOT_ASKED;
    }
}

static bool dlocki_grants_or_extends(int kind, const dlocki_verdict *verdict)
{
    return verdict->kind == DLOCKI_VERDICT_GRANTED ||
           (kind == DLOCKI_COMMAND_EXTEND && verdict->flags != 0);
}

/* Lets commands about locks use the connection. */
static void dlocki_link_admit(dlocki_link *link)
{
    dlocki_node *node = link->node;
    if (dlocki_is_barred(link) && dlocki_backlog_await(link)) {
        return;   /* the PING's reply leads here again */
    }

    if (dlocki_is_barred(link)) {
        dlocki_debts_await_asks(node);
    }
    dlocki_state_open(link);

    if (!link->session.is_resumed) {
        dlocki_suspect_id_expire(node->factory);
    }
}

/* Does the handle's command only extend or release a lock? */
static bool dlocki_only_continues(const dlocki_record *lock)
{
    int command = dlocki_phases[lock->_phase].command;
    return command == DLOCKI_COMMAND_EXTEND || command == DLOCKI_COMMAND_RELEASE;
}
