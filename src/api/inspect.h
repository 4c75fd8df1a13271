/* The operators' tools: inspect, break, server commands and statistics. */
#pragma once
#include "base/config.h"
#include "base/numbers.h"
#include "base/errors.h"
#include "protocol/commands.h"
#include "machine/phases.h"
#include "factory/factory.h"
#include "run/waits.h"
#include "api/close.h"
#include "api/checks.h"
#include "api/verbs.h"

/* Runs an inspect, a break or a query on a temporary handle. */
static bool dlocki_perform_alone(dlock_factory *factory, const char *key, size_t key_length,
                                 int call, const dlocki_subject *subject, dlock_error *error)
{
    dlock_lock lock = DLOCK_INIT;
    dlock_options options = DLOCK_INIT;
    dlocki_request request = dlocki_key_request(call, factory, key, &options);
    bool answer;

    options.key_length = key_length;
    request.subject = subject;
    answer = dlocki_perform(&lock, request);

    if (dlocki_is_inherited(&lock._factory)) {
        return dlocki_say_argument(error, DLOCKI_SAYS_FORKED);
    }
    if (error != NULL) {
        *error = lock._result;
    }
    return answer;
}

/* Empties `bytes`, and returns a query whose reply goes there. */
static dlocki_query dlocki_query_for(const char *command, int server, char *bytes, size_t size)
{
    dlocki_query query = DLOCK_INIT;
    query.command = command;
    query.server = server;
    query.reply.bytes = bytes;
    query.reply.size = size;

    bytes[0] = 0;
    return query;
}

/* `key` is the command's argument, or selects the server. It may be NULL. */
static bool dlocki_query_run(dlock_factory *factory, const char *key, dlocki_query *query,
                             dlock_error *error)
{
    dlocki_subject subject = DLOCK_INIT;
    subject.query = query;
    return dlocki_perform_alone(factory, key, 0, DLOCKI_EVENT_QUERY, &subject, error);
}

/* `seat` -1: the whole lock. */
static bool dlocki_inspect(dlock_factory *factory, const char *key, size_t key_length, int32_t seat,
                           dlock_info *info, dlock_error *error)
{
    dlocki_subject subject = DLOCK_INIT;
    dlock_info seen;
    dlock_error unwanted;
    dlock_error *why = error != NULL ? error : &unwanted;
    bool held;

    subject.info = &seen;
    subject.seat = seat;
    held = dlocki_perform_alone(factory, key, key_length, DLOCKI_EVENT_INSPECT, &subject, why);

    if (info != NULL && why->code == DLOCK_OK) {
        *info = seen;
    }
    return held;
}

DLOCK_DEF bool dlock_inspect(dlock_factory *factory, const char *key, size_t key_length,
                             dlock_info *info, dlock_error *error)
{
    return dlocki_inspect(factory, key, key_length, -1, info, error);
}

DLOCK_DEF bool dlock_inspect_seat(dlock_factory *factory, const char *key, size_t key_length,
                                  int32_t seat, dlock_info *info, dlock_error *error)
{
    if (seat < 0) {
        return dlocki_say_argument(error, "The seat is negative.");
    }
    return dlocki_inspect(factory, key, key_length, seat, info, error);
}

DLOCK_DEF bool dlock_inspect_start(dlock_factory *factory, dlock_lock *request, const char *key,
                                   size_t key_length, dlock_info *info, dlock_done *done,
                                   void *user)
{
    dlock_options options = DLOCK_INIT;
    options.key_length = key_length;

    dlocki_subject subject = DLOCK_INIT;
    subject.info = info;
    subject.seat = -1;

    dlocki_request inspect = dlocki_key_request(DLOCKI_EVENT_INSPECT, factory, key, &options);
    inspect.subject = &subject;
    return dlocki_start(request, inspect, done, user);
}

DLOCK_DEF bool dlock_break(dlock_factory *factory, const char *key, size_t key_length,
                           dlock_error *error)
{
    const dlocki_subject subject = DLOCK_INIT;
    return dlocki_perform_alone(factory, key, key_length, DLOCKI_EVENT_BREAK, &subject, error);
}

DLOCK_DEF bool dlock_break_force(dlock_factory *factory, const char *key, size_t key_length,
                                 dlock_error *error)
{
    dlocki_subject subject = DLOCK_INIT;
    subject.forces = true;
    return dlocki_perform_alone(factory, key, key_length, DLOCKI_EVENT_BREAK, &subject, error);
}

DLOCK_DEF bool dlock_server_command(dlock_factory *factory, const char *command,
                                    const char *argument, char *reply, size_t size,
                                    dlock_error *error)
{
    static const char *const allowed[] = {"INFO", "CONFIG GET",   "TIME",
                                          "DEL",  "CLUSTER INFO", "CLUSTER NODES"};
    char unwanted;
    const bool keeps = reply != NULL && size > 0;
    dlocki_query query = dlocki_query_for(NULL, 0, keeps ? reply : &unwanted, keeps ? size : 1);
    size_t i;

    for (i = 0; command != NULL && i < sizeof allowed / sizeof allowed[0]; i++) {
        if (strcmp(command, allowed[i]) == 0) {
            query.command = command;
        }
    }
    if (query.command == NULL) {
        return dlocki_say_argument(
            error,
            "The command is not INFO, CONFIG GET, TIME, DEL, CLUSTER INFO or CLUSTER NODES.");
    }

    query.takes_key = strcmp(query.command, "DEL") == 0;
    if (!dlocki_query_run(factory, argument, &query, error)) {
        dlocki_wipe(query.reply.bytes, query.reply.length);   /* an error may quote a password */
        return false;
    }
    return true;
}

DLOCK_DEF void dlock_stats_get(const dlock_factory *factory, dlock_stats *stats)
{
    dlock_factory *open = (dlock_factory *)(uintptr_t)factory;   /* only the mutex is modified */
    int phase;
    if (stats == NULL) {
        return;
    }
    memset(stats, 0, sizeof *stats);
    if (dlocki_factory_fault(factory) != NULL) {
        return;
    }
    dlocki_factory_lock(open);
    *stats = open->stats;
    for (phase = 0; phase < DLOCKI_PHASES; phase++) {
        int listing = dlocki_phases[phase].listing;
        stats->held += listing == DLOCKI_IN_HELD ? open->handles.in_phase[phase] : 0;
        stats->pending += listing == DLOCKI_IN_PENDING ? open->handles.in_phase[phase] : 0;
    }
    stats->debts = dlocki_debt_count(open);
    dlocki_factory_unlock(open);
}
