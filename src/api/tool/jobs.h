/* For the command: reads and writes the record of a job without holding its lock. */
#pragma once
#include "tool.h"
#include "api/inspect.h"
#include "api/once.h"
#include "api/questions.h"
#include "api/tool/failover.h"
#include "api/tool/takeover.h"

/* A query that runs a script on its key's server. */
static dlocki_query dlocki_job_query(int script, const char *argument, dlocki_tool_buffer reply)
{
    dlocki_query query = dlocki_query_for("EVAL", 0, reply.bytes, reply.size);
    query.script = script;
    query.argument = argument;
    query.by_key = true;
    return query;
}

DLOCK_DEF bool dlocki_tool_read_job(dlock_factory *factory, const char *key, const char *id,
                                    dlocki_tool_buffer reply, dlock_error *error)
{
    dlocki_query query = dlocki_job_query(DLOCKI_SCRIPT_ONCE_RIGHTS, id, reply);
    if (!dlocki_query_run(factory, key, &query, error)) {
        return false;
    }
    if (strcmp(reply.bytes, "no") == 0) {
        dlocki_say(error, DLOCK_REFUSED, 0,
                   "This user may not use the keys {KEY}:once and {KEY}:once:ID.");
        return false;
    }

    query = dlocki_job_query(DLOCKI_SCRIPT_ONCE, id, reply);
    return dlocki_query_run(factory, key, &query, error);
}

DLOCK_DEF bool dlocki_tool_read_eviction(dlock_factory *factory, const char *key,
                                         dlocki_tool_buffer policy)
{
    /* Before Redis 7 a script cannot ask for its rights. The default user rarely lacks any. */
    const char *dares = factory->url.username_length == 0 ? "1" : "0";
    dlocki_query query = dlocki_job_query(DLOCKI_SCRIPT_EVICTION, dares, policy);
    query.is_single = true;

    return dlocki_query_run(factory, key, &query, NULL) && policy.bytes[0] != 0;
}

/* A temporary handle stands in for the lost lock. So the command has the rules of an extend for
 * lost replies, replicas and planned failovers, which a query lacks. */
DLOCK_DEF bool dlocki_tool_settle_job(dlock_factory *factory, const char *key,
                                      const dlocki_tool_tenure *former, const char *id,
                                      int64_t remember_ms, dlock_error *error)
{
    dlock_options options = DLOCK_INIT;
    options.expiry_ms = DLOCK_DEFAULT_EXPIRY_MS;
    options.no_fence = true;

    dlock_lock lock = DLOCK_INIT;
    const bool is_recorded =
        dlocki_tool_take_over(factory, &lock, key, &options, former, 0, options.expiry_ms) &&
        dlocki_once(&lock, DLOCKI_JOB_SETTLE, id, remember_ms) == 0;
    *error = *dlock_why(&lock);
    if (dlocki_tool_is_refused_for_now(&lock)) {   /* the caller has no handle to ask */
        error->code = DLOCK_UNREACHABLE;
    }
    dlock_forget(&lock);

    if (error->code == DLOCK_LOST) {
        dlocki_say(error, DLOCK_LOST, 0,
                   "Another client has begun the job since, or the server has lost its record.");
    }
    return is_recorded;
}
