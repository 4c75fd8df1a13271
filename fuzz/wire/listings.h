/* Compares a listing with the replies that it was made from: it invents nothing, changes nothing,
 * and leaves out no lock. */
#ifndef FUZZ_LISTINGS_H
#define FUZZ_LISTINGS_H

#include "fuzz/wire/exchanges.h"
#include "fuzz/shared/expected.h"

enum {
    LISTINGS_ROOM = sizeof((dlocki_search *)0)->replies,
    /* The longest reply of clients.lua, and the longest of scan.lua that always fits. */
    LISTINGS_CLIENTS = LISTINGS_ROOM - DLOCKI_STEP_ALONE * DLOCKI_SHARE_BYTES - 1,
    LISTINGS_SCAN = LISTINGS_ROOM / (DLOCKI_FLIGHT_MAX / DLOCKI_SCAN_STEPS) - 2
};

/* Cuts a line off a reply of scan.lua. Returns the checksum of its key, or 0 if it has none. */
static FUZZ_PLAIN uint64_t listings_next_key(struct fuzz_input *lines)
{
    const struct fuzz_input line = fuzz_until(lines, '\n');
    char key[DLOCK_KEY_MAX + 1];
    size_t length = 0;

    for (size_t at = 1; at < line.left && line.at[0] == 'k' && length < sizeof key; at++) {
        key[length] = (char)line.at[at];
        if (line.at[at] == '%' && at + 2 < line.left && isxdigit(line.at[at + 1]) &&
            isxdigit(line.at[at + 2])) {
            const char digits[] = {(char)line.at[at + 1], (char)line.at[at + 2], 0};
            key[length] = (char)strtol(digits, NULL, 16);
            at += 2;
        }
        length++;
    }
    return length > 0 ? exchange_key(key, length) : 0;
}

static inline bool listings_has_found(const struct exchanges *log, uint64_t key)
{
    for (int i = log->of_call; i < log->count; i++) {
        if (log->all[i].letter != 's' || log->all[i].length == 0) {
            continue;
        }

        for (struct fuzz_input lines = exchange_text(&log->all[i], SIZE_MAX); lines.left > 0;) {
            if (listings_next_key(&lines) == key) {
                return true;
            }
        }
    }
    return false;
}

/* Writes "dlock:ID:" for the factory of this client. `lines` may say who has adopted its lock. */
static inline void listings_name_start(char start[24], const dlock_client *client,
                                       struct fuzz_input lines)
{
    const char *text = (const char *)lines.at;
    const size_t length = strnlen(text, lines.left);
    char adopted[48];
    const int skipped = snprintf(adopted, sizeof adopted, "\na %s ", client->owner);
    const char *line = fuzz_find(text, length, adopted);

    if (line != NULL && client->waited_ms < 0) {
        const char *id = line + skipped;
        snprintf(start, 24, "dlock:%.*s:", (int)dlocki_least(16, text + length - id), id);
    } else {
        snprintf(start, 24, "dlock:%.16s:", client->owner + 4);
    }
}

/* Does a connection in this reply to CLIENT LIST have that start, and then the name `shown`? */
static inline bool listings_has_name(const struct exchange *one, const char *start,
                                     const char *shown)
{
    const char *end = one->reply + one->length;
    for (const char *at = one->reply; (at = fuzz_find(at, (size_t)(end - at), start)) != NULL;
         at++) {
        const char *from = at + strlen(start);
        struct fuzz_input rest = {(const uint8_t *)from, strnlen(from, (size_t)(end - from))};
        rest = fuzz_until(&rest, ' ');
        rest = fuzz_until(&rest, '\n');

        char name[sizeof((dlock_client *)0)->name];
        expected_text(name, sizeof name, rest);
        for (int i = 0, colons = 0; name[i] != 0; i++) {
            if (name[i] == ':' && ++colons == 2) {
                name[i] = ' ';
            }
        }

        const size_t length = strlen(shown);   /* a CR may be the end of the reply's string */
        if (strncmp(name, shown, length) == 0 && (name[length] == 0 || from[length] == '\r')) {
            return true;
        }
    }
    return false;
}

/* Is it a plain reply to CLIENT LIST that names this factory, and too short to reach any limit? */
static inline bool listings_must_name(const struct exchange *one, const char *start)
{
    char field[32];
    snprintf(field, sizeof field, " name=%s", start);
    return one->reply[0] == '$' && one->length < DLOCKI_OWN_NAME_MAX &&
           memchr(one->reply, 0, one->length) == NULL && strpbrk(start, " \n") == NULL &&
           fuzz_find(one->reply, one->length, field) != NULL;
}

static inline void listings_name_check(const struct exchanges *log, const dlock_client *client,
                                       struct fuzz_input lines)
{
    char start[24];
    listings_name_start(start, client, lines);

    bool is_first = true;
    for (const struct exchange *one = &log->all[log->of_call]; one < &log->all[log->count]; one++) {
        if (one->letter != 'L' || one->length == 0) {
            continue;
        }
        if (listings_has_name(one, start, client->name)) {
            return;
        }
        FUZZ_CHECK(!is_first || !listings_must_name(one, start));
        is_first = false;
    }
    FUZZ_CHECK(client->name[0] == 0);
}

/* A quorum's state of a lock is merged, but each value must be that of some server. */
static inline void listings_merged_check(const struct exchanges *log, uint64_t key,
                                         const dlock_info *got)
{
    bool has_holder = !got->held;
    bool has_lease = !got->held || got->remaining_ms == -1;
    bool has_fence = got->fence == 0;
    bool has_waiters = got->waiters == 0;

    for (const struct exchange *one = &log->all[log->of_call]; one < &log->all[log->count]; one++) {
        struct fuzz_reply reply;
        if (one->letter != 'i' || one->key != key ||
            fuzz_parse(one->reply, one->length, &reply) <= 0 || reply.count < 5) {
            continue;
        }

        const dlock_info said = expected_info(&reply);
        const bool is_hidden = said.foreign && got->owner[0] == 0;
        has_holder |= said.foreign == got->foreign && strcmp(said.label, got->label) == 0 &&
                      (is_hidden || strcmp(said.owner, got->owner) == 0);
        has_lease |= said.remaining_ms == got->remaining_ms;
        has_fence |= said.fence == got->fence;
        has_waiters |= said.waiters == got->waiters;
    }
    FUZZ_CHECK(has_holder && has_lease && has_fence && has_waiters);
}

static inline void listings_lock_check(struct exchanges *log, const dlock_listing *got,
                                       bool is_quorum)
{
    const uint64_t key = exchange_key(got->key, got->key_length);
    struct exchange *source = exchanges_last(log, 'c', key);
    FUZZ_CHECK(source != NULL);
    source->is_listed = true;

    struct expected_lock want = {0};
    const struct fuzz_input all = exchange_text(source, LISTINGS_CLIENTS);
    struct fuzz_input lines = all;
    const bool has_heading = expected_heading(&want, fuzz_until(&lines, '\n'));
    FUZZ_CHECK(has_heading || (is_quorum && source->reply[0] == '-'));

    if (is_quorum) {
        listings_merged_check(log, key, &got->info);
        want.info = got->info;
    }
    expected_clients(&want, lines);
    expected_lock_check(&want, got);

    for (size_t i = 0; i < got->holder_count + got->waiter_count; i++) {
        const dlock_client *client =
            i < got->holder_count ? &got->holders[i] : &got->waiters[i - got->holder_count];
        if (want.has_names && client->owner[0] != 0) {
            listings_name_check(log, client, all);
        } else {
            FUZZ_CHECK(client->name[0] == 0);
        }
    }
}

/* Each key in this reply of scan.lua must have been described. */
static inline void listings_scan_check(struct exchanges *log, const struct exchange *scan)
{
    struct fuzz_input lines = exchange_text(scan, SIZE_MAX);
    if (lines.left > LISTINGS_SCAN) {
        return;
    }

    (void)fuzz_until(&lines, '\n');
    while (lines.left > 0) {
        const uint64_t key = listings_next_key(&lines);
        FUZZ_CHECK(key == 0 || exchanges_last(log, 'c', key) != NULL);
    }
}

/* After a successful dlock_list, unless it is a quorum's, which may drop a server's replies. */
static inline void listings_whole_check(struct exchanges *log)
{
    const bool has_trials = exchanges_last(log, 'N', 0) != NULL;   /* their keys are dropped */

    for (const struct exchange *one = &log->all[log->of_call]; one < &log->all[log->count]; one++) {
        if (one->length == 0 || one->reply[0] == '-') {
            continue;
        }

        if (one->letter == 's' && !has_trials) {
            listings_scan_check(log, one);
        } else if (one->letter == 'c' && one == exchanges_last(log, 'c', one->key)) {
            struct expected_lock lock;
            struct fuzz_input lines = exchange_text(one, LISTINGS_CLIENTS);
            FUZZ_CHECK(expected_heading(&lock, fuzz_until(&lines, '\n')));

            const bool may_be_data = lock.info.foreign && lock.info.waiters == 0;
            FUZZ_CHECK(one->is_listed == (lock.info.held && !may_be_data));
        }
    }
}

#endif /* FUZZ_LISTINGS_H */
