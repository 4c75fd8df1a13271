/* See once_record.h. The reply is a job's state, such as "done" or "failed 2", a line break, and
 * the latest job: "OWNER ATTEMPT ID". */
#include "cli/locks/once_record.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RECORD_REPLY_MAX = 256 };

/* The id stays empty if the reply has no valid one. */
static void parse_latest_id(const char *reply, struct job_record *job)
{
    const char *separator = strchr(reply, '\n');
    for (int words = 0; words < 2 && separator != NULL; words++) {
        separator = strchr(separator + 1, ' ');
    }

    const char *id = separator != NULL ? separator + 1 : "";
    if (strlen(id) < sizeof job->id) {
        memcpy(job->id, id, strlen(id));
    }
}

static bool has_state(const char *reply, const char *state)
{
    return strncmp(reply, state, strlen(state)) == 0;
}

static void parse_job_state(const char *reply, struct job_record *job)
{
    if (has_state(reply, "done\n")) {
        job->state = JOB_DONE;
        return;
    }

    bool is_running = has_state(reply, "running ");
    if (!is_running && !has_state(reply, "failed ")) {
        return;
    }

    long long attempts = strtoll(reply + strcspn(reply, " "), NULL, 10);
    if (attempts > 0 && attempts <= INT32_MAX) {
        job->state = is_running ? JOB_RUNNING : JOB_FAILED;
        job->attempts = (int)attempts;
    }
}

bool once_read(const struct settings *settings, dlock_factory *factory, struct job_record *job,
               dlock_error *error)
{
    *job = (struct job_record){.state = JOB_NONE};
    if (dlocki_tool_setup_of(factory).quorum > 0) {
        *error = (dlock_error){.code = DLOCK_REFUSED, .text = "A quorum records no jobs."};
        return false;
    }

    char reply[RECORD_REPLY_MAX];
    dlocki_tool_buffer buffer = {reply, sizeof reply};
    if (settings->once != NULL) {
        snprintf(job->id, sizeof job->id, "%s", settings->once);
    } else if (dlocki_tool_read_job(factory, settings->key, "", buffer, error)) {
        parse_latest_id(reply, job);
    } else {
        return false;
    }
    if (job->id[0] == '\0') {
        return true;
    }

    /* Only the record decides whether the job runs again, and the server may have evicted it. */
    if (!dlocki_tool_read_job(factory, settings->key, job->id, buffer, error)) {
        return false;
    }
    parse_job_state(reply, job);
    return true;
}

bool once_record_success(const struct settings *settings, dlock_factory *factory, dlock_lock *lock,
                         const dlocki_tool_tenure *tenure, dlock_error *error)
{
    if (dlock_once_finish(lock, settings->once, settings->remember_ms)) {
        return true;
    }

    *error = *dlock_why(lock);
    if (error->code != DLOCK_LOST) {
        return false;
    }
    return dlocki_tool_settle_job(factory, settings->key, tenure, settings->once,
                                  settings->remember_ms, error);
}

bool once_is_done(const struct settings *settings, dlock_factory *factory)
{
    bool is_remembered = settings->once != NULL && settings->remember_ms > 0;
    if (!is_remembered) {
        return false;
    }

    struct job_record job;
    dlock_error unwanted;
    return once_read(settings, factory, &job, &unwanted) && job.state == JOB_DONE;
}

void once_tell_done(const struct settings *settings)
{
    if (settings->verbose || isatty(STDERR_FILENO)) {
        complain("skipped: job %s of %s is done already", settings->once, settings->key);
    }
}
