/* See status.h. */
#include "cli/status/status.h"

#include "cli/base/database.h"
#include "cli/base/login.h"
#include "cli/base/text.h"
#include "cli/base/words.h"
#include "cli/locks/describe.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is_shared(const dlock_info *lock)
{
    return lock->held && !lock->foreign && lock->owner[0] == '\0';
}

static void add_seat(struct status *status, const dlock_info *seat)
{
    size_t size = (size_t)(status->seat_count + 1) * sizeof *seat;
    status->seats = allocated(realloc(status->seats, size));
    status->seats[status->seat_count++] = *seat;
}

/* Adds the seats of a part of a shared lock's holders. Returns the seat at which the next part
 * begins, or 0 if there is none. */
static int32_t add_seats(struct status *status, const dlock_listing *part)
{
    size_t i = 0;
    for (; i < part->holder_count && part->holders[i].seat >= 0; i++) {
        const dlock_client *holder = &part->holders[i];
        dlock_info seat = {.seat = holder->seat,
                           .remaining_ms = holder->remaining_ms,
                           .finished = holder->finished};
        memcpy(seat.owner, holder->owner, sizeof holder->owner);
        memcpy(seat.label, holder->label, sizeof holder->label);
        add_seat(status, &seat);
    }

    bool may_have_more = i == DLOCK_LISTED_MAX;
    if (!may_have_more) {
        return 0;
    }
    return part->holders[i - 1].seat + 1;
}

static bool read_sharers(struct status *status, dlock_factory *factory, const char *key,
                         dlock_error *error)
{
    /* A listing leaves out what the user may not read. An inspect gives the reason. */
    if (status->details.holder_count == 0 && !dlock_inspect_seat(factory, key, 0, 0, NULL, error) &&
        error->code != DLOCK_OK) {
        status->incomplete = *error;
        return true;
    }
    for (int32_t next = add_seats(status, &status->details); next > 0;) {
        struct snapshot part = {.locks = NULL};
        if (!snapshot_of_key(&part, factory, key, error, snapshot_shows_no_names, next)) {
            return false;
        }
        next = add_seats(status, part.locks);
        snapshot_free(&part);
    }
    int64_t without_seat = status->lock.holders - status->seat_count;
    status->readers = without_seat > 0 ? without_seat : 0;
    return true;
}

/* The text has no name for a finished job. */
static bool text_shows_names(const dlock_listing *lock)
{
    return lock->waiter_count > 0 || !describe_is_finished(lock);
}

/* A failure here leaves the rest of the status valid. A quorum has no records to miss. */
static void read_job(struct status *status, dlock_factory *factory, const struct settings *settings)
{
    dlock_error why;
    if (once_read(settings, factory, &status->job, &why)) {
        return;
    }

    status->job = (struct job_record){.state = JOB_NONE};
    if (dlocki_tool_setup_of(factory).quorum == 0 || settings->once != NULL) {
        status->job_error = why;
    }
}

bool status_read(struct status *status, dlock_factory *factory, const struct settings *settings,
                 dlock_error *error)
{
    const char *key = settings->key;
    if (!snapshot_of_key(&status->snapshot, factory, key, error,
                         settings->json ? NULL : text_shows_names, 0)) {
        return false;
    }
    status->details = *status->snapshot.locks;
    status->lock = status->details.info;
    read_job(status, factory, settings);
    if (is_shared(&status->lock)) {
        return read_sharers(status, factory, key, error);
    }
    if (status->lock.foreign) {   /* a listing leaves its value out */
        dlock_info now;
        if (dlock_inspect(factory, key, 0, &now, error) && now.foreign) {
            memcpy(status->lock.owner, now.owner, sizeof now.owner);
        }
    }
    if (status->lock.held) {
        status->lock.seat = 0;   /* as in DLOCK_SEAT */
        add_seat(status, &status->lock);
    }
    return error->code == DLOCK_OK;
}

void status_free(struct status *status)
{
    free(status->seats);
    snapshot_free(&status->snapshot);
    *status = (struct status){.seats = NULL};
}

static void print_json_holder(const dlock_info *holder)
{
    fputs("\"owner\": ", stdout);
    print_json_string(holder->owner);
    fputs(", \"label\": ", stdout);
    print_json_string(describe_label(holder->label, holder->finished).text);
    printf(", \"remaining_ms\": %" PRId64, holder->remaining_ms);
}

/* Scripts take the member "once" to mean that a job is running. */
static void print_json_job(const struct job_record *job)
{
    static const char *const states[] = {[JOB_NONE] = "none",
                                         [JOB_RUNNING] = "running",
                                         [JOB_FAILED] = "failed",
                                         [JOB_DONE] = "done"};

    if (job->state == JOB_RUNNING) {
        fputs("\"once\": {\"id\": ", stdout);
        text_print_json(job->id, strlen(job->id));
        printf(", \"attempt\": %d}, ", job->attempts);
    }

    if (job->id[0] != '\0') {
        fputs("\"job\": {\"id\": ", stdout);
        text_print_json(job->id, strlen(job->id));
        printf(", \"state\": \"%s\", \"attempts\": %d}, ", states[job->state], job->attempts);
    }
}

static void print_json(const char *key, const struct status *status)
{
    const dlock_info *lock = &status->lock;
    putchar('{');
    describe_json_key(key, strlen(key));
    printf(", \"held\": %s, \"foreign\": %s, ", lock->held ? "true" : "false",
           lock->foreign ? "true" : "false");
    print_json_holder(lock);
    printf(", \"fence\": %" PRIu64 ", \"waiters\": %" PRId64, lock->fence, lock->waiters);
    printf(", \"holders\": %" PRId64 ", \"readers\": %" PRId64 ", \"seats\": [", lock->holders,
           status->readers);
    for (int64_t i = 0; i < status->seat_count; i++) {
        printf("%s{\"seat\": %" PRId32 ", ", i > 0 ? ", " : "", status->seats[i].seat);
        print_json_holder(&status->seats[i]);
        printf(", \"finished\": %s}", status->seats[i].finished ? "true" : "false");
    }
    fputs("], ", stdout);
    print_json_job(&status->job);
    describe_json_details(&status->details);
    puts("}");
}

/* Adds nothing to a label that already begins with the same host and process id, nor to a finished
 * job, whose process has ended. */
static void print_name(FILE *out, const char *title, const struct status *status,
                       const dlock_info *holder)
{
    static const dlock_client unknown;
    const dlock_client *client = &unknown;
    for (size_t i = 0; i < status->details.holder_count; i++) {
        if (strcmp(status->details.holders[i].owner, holder->owner) == 0) {
            client = &status->details.holders[i];
        }
    }

    if (!describe_label_repeats_name(holder->label, client) && !holder->finished) {
        fprintf(out, "  %-8s %s\n", title, describe_name(client).shown);
    }
}

static void print_reader(FILE *out, const dlock_client *reader)
{
    fprintf(out, "  reader   %s, for %.3f s more\n", describe_client(reader).shown,
            (double)reader->remaining_ms / 1000);
}

static void print_holders(FILE *out, const struct status *status)
{
    const dlock_info *lock = &status->lock;
    if (!is_shared(lock)) {
        if (lock->label[0] != '\0') {
            struct label label = describe_label(lock->label, lock->finished);
            fprintf(out, "  by       %s%s\n", label.shown, label.mark);
        }
        if (!lock->foreign) {
            print_name(out, lock->label[0] != '\0' ? "process" : "by", status, lock);
        }
        fprintf(out, "  owner    %s%s\n", lock->owner, lock->foreign ? " (not set by dlock)" : "");
        return;
    }
    for (int64_t i = 0; i < status->seat_count; i++) {
        const dlock_info *seat = &status->seats[i];
        struct label label = describe_label(seat->label, seat->finished);
        fprintf(out, "  seat %-3" PRId32 " %s%s, for %.3f s more\n", seat->seat,
                seat->label[0] != '\0' ? label.shown : seat->owner, label.mark,
                (double)seat->remaining_ms / 1000);
        print_name(out, "process", status, seat);
    }
    if (status->readers > 0) {
        fprintf(out, "  readers  %" PRId64 "\n", status->readers);
    }
    for (size_t i = 0; i < status->details.holder_count; i++) {
        if (status->details.holders[i].mode == DLOCK_MODE_READER) {
            print_reader(out, &status->details.holders[i]);
        }
    }
}

static void print_waiters(FILE *out, const dlock_listing *lock)
{
    static const char *const wishes[] = {
        [DLOCK_MODE_EXCLUSIVE] = "", [DLOCK_MODE_READER] = ", to read", [DLOCK_MODE_SEAT] = ""};

    for (size_t i = 0; i < lock->waiter_count; i++) {
        const dlock_client *waiter = &lock->waiters[i];
        fprintf(out, "  %6zu.  %s, waits %s%s, %s\n", i + 1, describe_name(waiter).shown,
                waiter->waited_ms >= 0 ? text_duration(waiter->waited_ms).text : "?",
                wishes[waiter->mode], waiter->dead ? "dead" : "alive");
    }
}

/* The value may be another program's data, so this advises no break without a check. */
static void print_no_expiry(FILE *out, const dlock_info *lock)
{
    fputs("  for      an unlimited time, until it is released\n"
          "  warning  The key has no expiry, so clients may wait or skip their job forever.\n",
          out);

    if (lock->foreign) {
        fputs("           If it is a program's data, choose another key for the lock.\n"
              "           If it is a lock whose holder is gone, use dlock break --force.\n",
              out);
    } else {
        fputs("           If its holder is gone, use dlock break.\n", out);
    }
}

static void print_job(FILE *out, const struct job_record *job)
{
    char *id = text_escape(job->id, strlen(job->id));
    fprintf(out, "  once     %s, ", id);
    free(id);

    switch (job->state) {
    case JOB_NONE:
        fputs("no record\n", out);
        break;
    case JOB_RUNNING:
        fprintf(out, "attempt %d\n", job->attempts);
        break;
    case JOB_FAILED:
        fprintf(out, "failed %d %s\n", job->attempts, job->attempts == 1 ? "time" : "times");
        break;
    case JOB_DONE:
        fputs("done\n", out);
        break;
    }
}

void status_print(FILE *out, const char *key, const struct status *status)
{
    const dlock_info *lock = &status->lock;
    int64_t held_ms = status->details.held_ms;
    char *escaped = text_escape(key, strlen(key));
    fprintf(out, "%s: %s\n", escaped, lock->held ? "held" : "free");
    free(escaped);
    if (lock->held) {
        print_holders(out, status);
        if (held_ms >= 0) {
            fprintf(out, "  since    %s, %s ago\n", text_time(held_ms).text,
                    text_duration(held_ms).text);
        }
        if (lock->remaining_ms < 0) {
            print_no_expiry(out, lock);
        } else {
            fprintf(out, "  for      %.3f s more, or longer if it is renewed\n",
                    (double)lock->remaining_ms / 1000);
        }
    }
    if (status->job.id[0] != '\0') {
        print_job(out, &status->job);
    }
    if (lock->fence != 0) {
        fprintf(out, "  fence    %" PRIu64 "\n", lock->fence);
    }
    fprintf(out, "  waiting  %" PRId64 "\n", lock->waiters);
    print_waiters(out, &status->details);
}

int status_show(const struct settings *settings)
{
    dlock_factory *factory = open_factory(settings);
    struct status status = {.seats = NULL};
    dlock_error error;
    bool known = status_read(&status, factory, settings, &error);
    bool held = status.lock.held;
    if (status.incomplete.code != DLOCK_OK) {
        complain("cannot list the holders: %s", status.incomplete.text);
    }
    if (status.job_error.code != DLOCK_OK) {
        complain(JOB_ERROR_FORMAT, status.job_error.text);
    }
    if (!known) {
        complain("%s", error.text);
        words_tell(settings, factory);
        database_tell(factory, &error);
    } else if (settings->json) {
        print_json(settings->key, &status);
    } else {
        status_print(stdout, settings->key, &status);
    }
    dlock_close(factory);
    status_free(&status);
    if (!known) {
        return status_of(settings, error.code);
    }
    if (!held && strpbrk(settings->key, "*?[") != NULL) {
        fflush(stdout);
        complain("a key is not a pattern; to search, write: dlock status --match '%s'",
                 settings->key);
    }
    return held ? STATUS_FINE : STATUS_FREE;
}
