/* See once_record.h. The reply is "1" for done or else "0", a line break, and the running job:
 * "OWNER ATTEMPT ID". */
#include "cli/locks/once_record.h"

#include "cli/base/library.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RECORD_REPLY_MAX = 256, ATTEMPT_DIGITS_MAX = 10 };

/* The server keeps the job of a holder that has failed, so the owner must match. */
static struct running_job parse_running(const char *reply, const char *owner)
{
    struct running_job job = {.attempt = 0};

    const char *line = strchr(reply, '\n');
    size_t length = strlen(owner);
    if (line == NULL || strncmp(line + 1, owner, length) != 0 || line[1 + length] != ' ') {
        return job;
    }

    const char *number = line + 1 + length + 1;
    size_t count = strspn(number, "0123456789");
    if (count > ATTEMPT_DIGITS_MAX || number[count] != ' ') {
        return job;
    }

    const char *id = number + count + 1;
    long long attempt = strtoll(number, NULL, 10);
    bool has_attempt = count > 0 && attempt <= INT32_MAX;
    bool has_id = id[0] != '\0' && strlen(id) < sizeof job.id;
    if (has_attempt && has_id) {
        job.attempt = (int)attempt;
        memcpy(job.id, id, strlen(id));
    }
    return job;
}

bool once_read_running(dlock_factory *factory, const char *key, const char *owner,
                       struct running_job *job, dlock_error *error)
{
    *job = (struct running_job){.attempt = 0};
    if (dlocki_tool_setup_of(factory).quorum > 0) {
        return true;
    }

    char reply[RECORD_REPLY_MAX];
    dlock_error why;
    if (dlocki_tool_read_job(factory, key, "", (dlocki_tool_buffer){reply, sizeof reply}, &why)) {
        *job = parse_running(reply, owner);
    } else if (why.code != DLOCK_REFUSED) {
        *error = why;
        return false;
    }
    return true;
}

bool once_is_done(const struct settings *settings, dlock_factory *factory)
{
    bool is_remembered = settings->once != NULL && settings->remember_ms > 0;
    if (!is_remembered) {
        return false;
    }

    char reply[RECORD_REPLY_MAX];
    dlocki_tool_buffer buffer = {reply, sizeof reply};
    if (!dlocki_tool_read_job(factory, settings->key, settings->once, buffer, NULL)) {
        return false;
    }
    return strncmp(reply, "1\n", 2) == 0;
}

void once_tell_done(const struct settings *settings)
{
    if (settings->verbose || isatty(STDERR_FILENO)) {
        complain("skipped: job %s of %s is done already", settings->once, settings->key);
    }
}
