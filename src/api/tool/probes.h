/* For the command: tries what a server allows, and removes the keys of such tries. */
#pragma once
#include "tool.h"
#include "net/replicas/info.h"
#include "api/inspect.h"
#include "api/progress.h"
#include "api/tool/jobs.h"

DLOCK_DEF bool dlocki_tool_take_strange_error(dlock_factory *factory,
                                              char text[DLOCKI_TOOL_ERROR_MAX])
{
    memcpy(text, factory->strange_error, DLOCKI_TOOL_ERROR_MAX);
    dlocki_wipe(factory->strange_error, DLOCKI_TOOL_ERROR_MAX);
    return text[0] != 0;
}

/* Runs an inspect or a query, and returns what dlock_cause would. */
static int dlocki_probe(dlock_factory *factory, const char *key, int call,
                        const dlocki_subject *subject, dlock_error *error)
{
    dlocki_request request = dlocki_key_request(call, factory, key, NULL);
    request.subject = subject;

    dlock_lock handle = DLOCK_INIT;
    (void)dlocki_perform(&handle, request);
    *error = *dlock_why(&handle);

    /* A command that is denied has the cause of an unknown one, but leaves no strange error. */
    const bool is_denied =
        dlocki_result_cause(&handle) == DLOCKI_CAUSE_FORBIDDEN && factory->strange_error[0] == 0;
    return is_denied ? DLOCK_CAUSE_DENIED : dlock_cause(&handle);
}

static int dlocki_probe_query(dlock_factory *factory, const char *key, dlocki_query query,
                              dlock_error *error)
{
    dlocki_subject subject = DLOCK_INIT;
    subject.query = &query;
    return dlocki_probe(factory, key, DLOCKI_EVENT_QUERY, &subject, error);
}

DLOCK_DEF int dlocki_tool_try_inspect(dlock_factory *factory, const char *key, dlock_error *error)
{
    dlock_info unwanted;
    dlocki_subject subject = DLOCK_INIT;
    subject.info = &unwanted;
    subject.seat = -1;
    return dlocki_probe(factory, key, DLOCKI_EVENT_INSPECT, &subject, error);
}

/* With "0", this script calls no command that the user may lack. */
DLOCK_DEF int dlocki_tool_try_eval(dlock_factory *factory, const char *key, dlock_error *error)
{
    char unwanted;
    const dlocki_tool_buffer reply = {&unwanted, 1};
    dlocki_query query = dlocki_job_query(DLOCKI_SCRIPT_EVICTION, "0", reply);
    query.is_single = true;
    return dlocki_probe_query(factory, key, query, error);
}

DLOCK_DEF int dlocki_tool_count_replicas(dlock_factory *factory, const char *key)
{
    char text[sizeof((dlocki_acks *)0)->info_bytes] = "";
    const dlocki_tool_buffer reply = {text, sizeof text};
    dlock_error error;
    (void)dlocki_probe_query(factory, key, dlocki_job_query(DLOCKI_SCRIPT_REPLICAS, "", reply),
                             &error);

    const dlocki_replication_info info = dlocki_replication_info_read(text);
    return error.code == DLOCK_OK && info.is_readable ? info.listed : -1;
}

DLOCK_DEF int dlocki_tool_try_command(dlock_factory *factory, const char *command,
                                      const char *argument, dlocki_tool_buffer reply,
                                      dlock_error *error)
{
    const dlocki_query query = dlocki_query_for(command, 0, reply.bytes, reply.size);
    return dlocki_probe_query(factory, argument, query, error);
}

/* A proxy refuses the commands that it cannot route, and no right changes that. */
DLOCK_DEF bool dlocki_tool_is_denied(dlock_factory *factory, const char *command,
                                     const char *argument)
{
    char unwanted;
    const dlocki_tool_buffer reply = {&unwanted, 1};
    dlock_error error;
    const int cause = dlocki_tool_try_command(factory, command, argument, reply, &error);

    char text[DLOCKI_TOOL_ERROR_MAX];
    (void)dlocki_tool_take_strange_error(factory, text);
    return cause == DLOCK_CAUSE_DENIED || cause == DLOCK_CAUSE_NO_SCRIPTS;
}

DLOCK_DEF bool dlocki_tool_delete(dlock_factory *factory, const char *stored_key)
{
    char unwanted;
    dlocki_query query = dlocki_query_for("DEL", 0, &unwanted, 1);
    return dlocki_query_run(factory, stored_key, &query, NULL);
}
