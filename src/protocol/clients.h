/* The names and labels of clients, and the lines in which the script clients.lua describes them. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "base/errors.h"
#include "protocol/verdicts.h"

/* The command dlock ends the label "HOST:PID JOB" of a finished job with a blank and this word. If
 * a program's label ends like that, its blank is stored as a byte that labels cannot have. */
static const char dlocki_finished[] = "(finished)";
#define DLOCKI_PLAIN_BLANK '\xa0'

/* Does the label end with this byte and that word? */
static bool dlocki_label_ends(const char *label, size_t length, char before)
{
    const size_t word = sizeof dlocki_finished - 1;
    return length > word && label[length - word - 1] == before &&
           memcmp(label + length - word, dlocki_finished, word) == 0;
}

static void dlocki_label_write(char *stored, const char *label)
{
    size_t length = strlen(label);
    memcpy(stored, label, length + 1);

    if (dlocki_label_ends(label, length, ' ')) {
        stored[length - sizeof dlocki_finished] = DLOCKI_PLAIN_BLANK;
    }
}

/* Fills in a `label` of 65 bytes. Returns true for a finished job. A label that version 0.5 or an
 * earlier one has stored can have any text, so the process id must be there too. */
static bool dlocki_label_read(char *label, dlocki_part part)
{
    const char *stored = part.from;
    dlocki_part_print(part, label, DLOCKI_LUA_TEXT_MAX + 1);
    const size_t length = strlen(label);
    if (dlocki_label_ends(stored, length, DLOCKI_PLAIN_BLANK)) {
        label[length - sizeof dlocki_finished] = ' ';
    }

    const char *colon = label + strcspn(label, ": ");
    bool has_pid =
        *colon == ':' && colon[1] != ' ' && colon[1 + strspn(colon + 1, "0123456789")] == ' ';
    return dlocki_label_ends(stored, length, ' ') && has_pid;
}

/* Shortens a host's name to `most` bytes, at least 3. The domain goes first, and then the middle:
 * the pods of one job differ only at the end. */
static void dlocki_host_shorten(char *host, size_t most)
{
    if (strlen(host) > most) {
        host[strcspn(host, ".")] = 0;
    }

    size_t length = strlen(host);
    if (length > most) {
        memmove(host + most / 2, host + length - (most - most / 2), most - most / 2 + 1);
        memset(host + most / 2 - 1, '.', 3);
    }
}

/* Writes a connection's name, "dlock:ID:HOST:PID:PROGRAM". It may contain no blank. */
static void dlocki_name_write(char *name, const char *id, char *host, long pid, const char *program)
{
    dlocki_host_shorten(host, 44);
    (void)snprintf(name, DLOCKI_OWN_NAME_MAX + 1, "dlock:%.16s:%.44s:%d:%.24s", id, host, (int)pid,
                   program);

    for (char *c = name; *c != 0; c++) {
        if (*c <= ' ' || *c > '~') {
            *c = '_';
        }
    }
}

/* Returns where the id of the client's factory begins: in its owner, unless that was adopted.
 * `reply` is that of clients.lua. */
static const char *dlocki_client_factory(const char *reply, const dlock_client *client)
{
    char start[DLOCKI_OWNER_LENGTH + 5];
    (void)snprintf(start, sizeof start, "\na %.36s ", client->owner);

    const char *line = strstr(reply, start);
    return line != NULL ? line + strlen(start) : client->owner + 4;
}

/* Finds the name of the client's factory among `names`, which has one on each line. */
static void dlocki_client_name(const char *names, const char *factory_id, dlock_client *client)
{
    if (client->owner[0] == 0) {
        return;
    }

    char prefix[24];
    (void)snprintf(prefix, sizeof prefix, "dlock:%.16s:", factory_id);
    const char *found = strstr(names, prefix);
    if (found == NULL) {
        return;
    }

    const dlocki_part name = {found + strlen(prefix), found + strcspn(found, "\n")};
    dlocki_part_print(name, client->name, sizeof client->name);

    /* HOST:PID:PROGRAM becomes "HOST:PID PROGRAM". */
    char *colon = strchr(client->name, ':');
    if (colon != NULL) {
        colon = strchr(colon + 1, ':');
    }
    if (colon != NULL) {
        *colon = ' ';
    }
}

static void dlocki_waiter_mode_read(dlocki_part kind, dlock_client *client)
{
    if (!dlocki_begins(kind, "s")) {
        client->mode = DLOCK_MODE_EXCLUSIVE;
    } else if (dlocki_length(kind) > 1) {
        client->mode = DLOCK_MODE_SEAT;
    } else {
        client->mode = DLOCK_MODE_READER;
    }
}

/* Reads a sharer's or a waiter's line, after its letter. False: it is malformed. */
static bool dlocki_client_read(dlocki_part line, bool waits, dlock_client *client)
{
    const dlocki_part owner = dlocki_part_next(&line, ' ');
    const dlocki_part kind = dlocki_part_next(&line, ' ');
    int64_t seat = 0;
    int64_t ms = 0;
    if (!dlocki_is_owner(owner.from, dlocki_length(owner)) ||
        !dlocki_number(dlocki_part_next(&line, ' '), DLOCKI_NUMBER_MAX, &ms) ||
        (!waits && !dlocki_number(kind, DLOCKI_SEATS, &seat))) {
        return false;
    }

    memset(client, 0, sizeof *client);
    dlocki_part_print(owner, client->owner, sizeof client->owner);
    client->seat = (int32_t)seat - 1;

    if (waits) {
        client->remaining_ms = -1;
        client->waited_ms = ms;
        client->dead = dlocki_begins(line, "1");
        dlocki_waiter_mode_read(kind, client);
    } else {
        client->remaining_ms = ms;
        client->waited_ms = -1;
        client->mode = seat > 0 ? DLOCK_MODE_SEAT : DLOCK_MODE_READER;
        client->finished = dlocki_label_read(client->label, line);
    }
    return true;
}

/* The first line of a reply of clients.lua. */
typedef struct dlocki_heading {
    dlock_info info;   /* without another library's value */
    int64_t now_us;    /* 0 = unknown                     */
    bool has_names;    /* this user may run CLIENT LIST   */
    const char *reply; /* all its lines                   */
} dlocki_heading;

/* Cuts that line off the reply. False: it is malformed. */
static bool dlocki_heading_read(dlocki_part *reply, dlocki_heading *heading)
{
    dlocki_part line = dlocki_part_next(reply, '\n');
    dlock_info *info = &heading->info;
    int64_t numbers[6];
    memset(heading, 0, sizeof *heading);
    heading->reply = line.from;

    for (int i = 0; i < 6; i++) {
        if (!dlocki_number(dlocki_part_next(&line, ' '), DLOCKI_NUMBER_MAX, &numbers[i])) {
            return false;
        }
    }

    info->held = numbers[0] > 0;
    info->remaining_ms = info->held ? numbers[0] - 2 : 0;
    info->fence = (uint64_t)numbers[1];
    info->waiters = numbers[2];
    info->holders = numbers[3];
    info->seat = -1;

    const dlocki_part owner = dlocki_part_next(&line, ' ');
    info->foreign = owner.from < owner.to && !dlocki_is_owner(owner.from, dlocki_length(owner));
    dlocki_part_print(owner, info->owner, info->foreign ? 1 : sizeof info->owner);
    info->finished = dlocki_label_read(info->label, line);

    heading->now_us = numbers[4];
    heading->has_names = numbers[5] != 0;
    return true;
}
