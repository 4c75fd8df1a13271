/* For the command: asks who holds a lock, and reads the replies. */
#pragma once
#include "tool.h"
#include "protocol/clients.h"
#include "api/inspect.h"
#include "api/list.h"

static dlocki_query dlocki_question_query(enum dlocki_tool_question question, int server,
                                          dlocki_tool_buffer reply)
{
    dlocki_query query = dlocki_query_for(NULL, server, reply.bytes, reply.size);

    switch (question) {
    case DLOCKI_TOOL_ASK_EXPIRY:
    case DLOCKI_TOOL_ASK_VALUE:
        query.command = question == DLOCKI_TOOL_ASK_EXPIRY ? "PTTL" : "GET";
        query.takes_key = true;
        break;
    case DLOCKI_TOOL_ASK_CLIENTS:
    case DLOCKI_TOOL_ASK_SHARERS:
        query.command = "EVAL";
        query.script = DLOCKI_SCRIPT_CLIENTS;
        query.argument =
            question == DLOCKI_TOOL_ASK_CLIENTS ? "0 1" : "0 " DLOCKI_QUOTED(DLOCK_LISTED_MAX);
        query.by_key = true;
        break;
    case DLOCKI_TOOL_ASK_NAMES:
        query = dlocki_names_query(server, reply.bytes, reply.size);
        break;
    }
    return query;
}

DLOCK_DEF bool dlocki_tool_question_start(dlock_factory *factory, dlock_lock *request,
                                          const char *key, enum dlocki_tool_question question,
                                          int server, dlocki_tool_buffer reply, dlock_done *done)
{
    factory->tool_query = dlocki_question_query(question, server, reply);
    dlocki_subject subject = DLOCK_INIT;
    subject.query = &factory->tool_query;

    dlocki_request call = dlocki_key_request(DLOCKI_EVENT_QUERY, factory, key, NULL);
    call.subject = &subject;
    return dlocki_start(request, call, done, NULL);
}

DLOCK_DEF bool dlocki_tool_next_sharer(const char **reply, dlock_client *sharer)
{
    dlocki_part rest = {*reply, *reply + strlen(*reply)};
    bool is_found = false;
    while (!is_found && rest.from < rest.to) {
        dlocki_part line = dlocki_part_next(&rest, '\n');
        is_found = dlocki_strip(&line, "s ", "") && dlocki_client_read(line, false, sharer);
    }

    *reply = rest.from;
    return is_found;
}

DLOCK_DEF dlocki_tool_clients dlocki_tool_read_clients(const char *reply, dlock_client *first)
{
    dlocki_part rest = {reply, reply + strlen(reply)};
    dlocki_heading heading;
    (void)dlocki_heading_read(&rest, &heading);
    (void)dlocki_tool_next_sharer(&rest.from, first);

    dlocki_tool_clients clients = {heading.now_us, heading.has_names, ""};
    (void)snprintf(clients.factory_id, sizeof clients.factory_id, "%.16s",
                   dlocki_client_factory(reply, first));
    return clients;
}

DLOCK_DEF void dlocki_tool_read_name(const char *reply, const char *factory_id,
                                     dlock_client *client)
{
    dlocki_client_name(reply, factory_id, client);
}

DLOCK_DEF int64_t dlocki_tool_granted_us(const dlock_info *info)
{
    return dlocki_granted_us(info);
}

static bool dlocki_list_for_tool(dlock_factory *factory, const char *text, bool is_whole,
                                 dlocki_tool_audience given, dlock_error *error)
{
    dlocki_audience audience = DLOCK_INIT;
    audience.each = given.each;
    audience.progress = given.progress;
    audience.user = given.user;
    audience.shows_names = given.shows_names;
    audience.first_seat = given.first_seat;

    return dlocki_list_locks(factory, text, is_whole, &audience, error);
}

DLOCK_DEF bool dlocki_tool_list(dlock_factory *factory, const char *pattern,
                                dlocki_tool_audience audience, dlock_error *error)
{
    return dlocki_list_for_tool(factory, pattern, true, audience, error);
}

DLOCK_DEF bool dlocki_tool_describe(dlock_factory *factory, const char *key,
                                    dlocki_tool_audience audience, dlock_error *error)
{
    return dlocki_list_for_tool(factory, key, false, audience, error);
}

DLOCK_DEF bool dlocki_tool_break(dlock_factory *factory, const char *key, bool forces,
                                 dlock_info *removed, dlock_error *error)
{
    dlocki_subject subject = DLOCK_INIT;
    subject.forces = forces;
    subject.info = removed;

    memset(removed, 0, sizeof *removed);
    return dlocki_perform_alone(factory, key, 0, DLOCKI_EVENT_BREAK, &subject, error);
}
