/* For the command: tries what a server allows, and removes the keys of such tries. */
#pragma once
#include "tool.h"
#include "api/inspect.h"
#include "api/progress.h"

DLOCK_DEF bool dlocki_tool_take_strange_error(dlock_factory *factory,
                                              char text[DLOCKI_TOOL_ERROR_MAX])
{
    memcpy(text, factory->strange_error, DLOCKI_TOOL_ERROR_MAX);
    dlocki_wipe(factory->strange_error, DLOCKI_TOOL_ERROR_MAX);
    return text[0] != 0;
}

DLOCK_DEF int dlocki_tool_try_inspect(dlock_factory *factory, const char *key, dlock_error *error)
{
    dlock_info unwanted;
    dlocki_subject subject = DLOCK_INIT;
    subject.info = &unwanted;
    subject.seat = -1;
    dlocki_request request = dlocki_key_request(DLOCKI_EVENT_INSPECT, factory, key, NULL);
    request.subject = &subject;

    dlock_lock handle = DLOCK_INIT;
    (void)dlocki_perform(&handle, request);
    *error = *dlock_why(&handle);
    return dlock_cause(&handle);
}

DLOCK_DEF bool dlocki_tool_is_denied(dlock_factory *factory, const char *command,
                                     const char *argument)
{
    char unwanted;
    dlocki_query query = dlocki_query_for(command, 0, &unwanted, 1);
    dlock_error error;
    const bool is_refused =
        !dlocki_query_run(factory, argument, &query, &error) && error.code == DLOCK_REFUSED;

    char text[DLOCKI_TOOL_ERROR_MAX];
    const bool is_unexplained = dlocki_tool_take_strange_error(factory, text);
    return is_refused && !is_unexplained;
}

DLOCK_DEF bool dlocki_tool_delete(dlock_factory *factory, const char *stored_key)
{
    char unwanted;
    dlocki_query query = dlocki_query_for("DEL", 0, &unwanted, 1);
    return dlocki_query_run(factory, stored_key, &query, NULL);
}
