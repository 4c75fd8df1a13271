/* Parses the reply to SENTINEL REPLICAS, and finds the replicas that a failover would choose. */
#include "cli/doctor/doctor.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct candidate {
    struct replica replica;
    long priority;   /* -1 = not given */
    bool is_working;
    bool has_run_id;
};

static struct value next_line(const char **text)
{
    struct value line;
    size_t length = strcspn(*text, "\n");
    snprintf(line.text, sizeof line.text, "%.*s", (int)length, *text);
    *text += length + ((*text)[length] != '\0');
    return line;
}

static void read_candidate_field(struct candidate *entry, const char *name, struct value value)
{
    if (strcmp(name, "ip") == 0) {
        entry->replica.host = value;
    } else if (strcmp(name, "port") == 0) {
        entry->replica.port = strtol(value.text, NULL, 10);
    } else if (strcmp(name, "runid") == 0) {
        entry->has_run_id = value.text[0] != '\0';
    } else if (strcmp(name, "flags") == 0) {
        entry->is_working =
            strstr(value.text, "_down") == NULL && strstr(value.text, "disconnected") == NULL;
    } else if (strcmp(name, "slave-priority") == 0 || strcmp(name, "replica-priority") == 0) {
        entry->priority = strtol(value.text, NULL, 10);
    }
}

/* Each entry begins with the field "name". False: there is no more. */
static bool next_candidate(const char **text, struct candidate *entry)
{
    *entry = (struct candidate){.priority = -1};
    if (**text == '\0') {
        return false;
    }

    do {
        struct value name = next_line(text);
        read_candidate_field(entry, name.text, next_line(text));
    } while (**text != '\0' && strncmp(*text, "name\n", strlen("name\n")) != 0);
    return true;
}

/* Until a sentinel has read a replica's INFO, it shows no run id and the default priority. */
static bool is_eligible(const struct candidate *entry)
{
    return entry->has_run_id && entry->is_working && entry->priority > 0;
}

/* Sentinel chooses the lowest priority above 0. Among equals, it may choose any. */
void read_candidates(struct report *report, const char *reply)
{
    struct candidate entry;
    long best = LONG_MAX;
    size_t count = 0;
    for (const char *text = reply; next_candidate(&text, &entry); count++) {
        best = is_eligible(&entry) && entry.priority < best ? entry.priority : best;
    }

    free(report->candidates);
    report->candidates = allocated(calloc(count + 1, sizeof *report->candidates));
    report->candidate_count = 0;
    for (const char *text = reply; next_candidate(&text, &entry);) {
        entry.replica.can_take_over = is_eligible(&entry);
        entry.replica.is_reserve = is_eligible(&entry) && entry.priority > best;
        entry.replica.is_backup = entry.priority == 0;
        report->candidates[report->candidate_count++] = entry.replica;
    }
}
