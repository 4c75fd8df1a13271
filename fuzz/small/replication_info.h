/* Any text as the reply to INFO replication, CLUSTER NODES, TIME and SENTINEL SENTINELS. The models
 * read the text again. fuzz/small/replica_rule.h and electors.h write valid replies. */
#ifndef FUZZ_SMALL_REPLICATION_INFO_H
#define FUZZ_SMALL_REPLICATION_INFO_H

#define DLOCKI_TOOL
#include "fuzz/small/info.h"

enum { REPLICATION_LAG_S = 2, REPLICATION_YOUNG_BYTES = 65536 };

/* Counts a replica that is online. `written` is the master's offset. */
static inline void replication_add(dlocki_replication_info *want, int64_t offset, int64_t lag_s,
                                   int64_t written)
{
    const int64_t silent_ms = 1000 * (lag_s - REPLICATION_LAG_S);
    const bool is_loading = offset == 0 && written >= REPLICATION_YOUNG_BYTES;
    if (silent_ms > 0) {
        want->silent++;
        want->silent_ms = silent_ms < want->silent_ms ? silent_ms : want->silent_ms;
    } else if (!is_loading) {
        want->responsive++;
        want->unproven += offset == 0 && written > 0;
        want->slowest = offset < want->slowest ? offset : want->slowest;
    }
}

static inline dlocki_replication_info replication_of(int listed)
{
    return (dlocki_replication_info){
        .is_readable = true, .listed = listed, .silent_ms = INT64_MAX, .slowest = INT64_MAX};
}

static inline bool replication_equals(const dlocki_replication_info *got,
                                      const dlocki_replication_info *want)
{
    return got->is_readable && got->listed == want->listed && got->silent == want->silent &&
           got->responsive == want->responsive && got->silent_ms == want->silent_ms &&
           got->unproven == want->unproven && got->slowest == want->slowest &&
           got->had_replica == want->had_replica;
}

/* Names are compared without their case, and without the separators ahead of a letter. */
static inline bool replication_is_name(struct fuzz_input text, const char *letters)
{
    while (text.left > 0 && *letters != 0) {
        const int c = tolower((int)fuzz_byte(&text));
        if (strchr("_-+", c) == NULL && c != *letters++) {
            return false;
        }
    }
    return text.left == 0 && *letters == 0;
}

/* The first value with this name in a replica's line, whose first item is the address. */
static inline struct fuzz_input replication_value(struct fuzz_input line, const char *name)
{
    const size_t length = strlen(name);
    (void)fuzz_until(&line, ',');
    while (line.left > 0) {
        const struct fuzz_input item = fuzz_until(&line, ',');
        if (item.left >= length && memcmp(item.at, name, length) == 0) {
            return (struct fuzz_input){item.at + length, item.left - length};
        }
    }
    return line;
}

/* A line that cannot be read stands for a responsive replica, of which nothing more is known. */
static inline void replication_line_add(dlocki_replication_info *want, struct fuzz_input line,
                                        int64_t written)
{
    const struct fuzz_input state = replication_value(line, "state=");
    const int64_t offset = expected_number(replication_value(line, "offset="), PLAIN_EXACT);
    const struct fuzz_input lag = replication_value(line, "lag=");
    const size_t sign = lag.left > 0 && lag.at[0] == '-';
    const int64_t lag_s =
        expected_number((struct fuzz_input){lag.at + sign, lag.left - sign}, INT32_MAX);

    const bool is_online = replication_is_name(state, "online");
    if (is_online && offset >= 0 && lag_s >= 0) {
        replication_add(want, offset, sign ? 0 : lag_s, written);
    } else if (is_online || state.left == 0) {
        want->responsive++;
    }
}

/* A missing line is a backup's, unless the text may have been cut before the master's offset. */
static inline void replication_info_check(const char *text)
{
    const int64_t listed = expected_number(info_field(text, "\nconnected_slaves:"), INT16_MAX);
    const int64_t written = expected_number(info_field(text, "\nmaster_repl_offset:"), PLAIN_EXACT);
    dlocki_replication_info want = replication_of((int)listed);
    want.had_replica =
        written < REPLICATION_YOUNG_BYTES && strstr(text, "\nrepl_backlog_active:1") != NULL;
    for (int i = 0; i < listed; i++) {
        char name[24];
        snprintf(name, sizeof name, "\nslave%d:", i);
        const struct fuzz_input line = info_field(text, name);
        if (line.left > 0 || written < 0) {
            replication_line_add(&want, line, written);
        }
    }

    const dlocki_replication_info got = dlocki_replication_info_read(text);
    FUZZ_CHECK(listed >= 0 ? replication_equals(&got, &want) : !got.is_readable);
}

/* Adds the two times of a line of CLUSTER NODES, if it describes another master with slots. */
static inline void replication_node_add(struct draft *want, struct fuzz_input line)
{
    enum { FLAGS = 2, PING = 4, PONG = 5, SLOTS = 8 };
    struct fuzz_input words[SLOTS];
    for (int i = 0; i < SLOTS; i++) {
        words[i] = fuzz_until(&line, ' ');
    }

    const bool is_own = fuzz_find((const char *)words[FLAGS].at, words[FLAGS].left, "myself");
    if (line.left > 0 && !is_own) {
        draft_add(want, "%.*s %.*s\n", (int)words[PING].left, (const char *)words[PING].at,
                  (int)words[PONG].left, (const char *)words[PONG].at);
    }
}

/* The copy has room for exactly these lines, and then for one byte less. */
static inline void replication_nodes_check(const char *text)
{
    struct draft want = {0};
    draft_add(&want, "%s", strstr(text, ",fail") != NULL ? "?" : "");
    for (struct fuzz_input rest = plain_input(text); rest.left > 0;) {
        replication_node_add(&want, fuzz_until(&rest, '\n'));
    }

    for (size_t size = want.length + 1; size >= want.length && size > 0; size--) {
        dlocki_text copy = {.bytes = fuzz_copy("", 0, size), .size = size};
        dlocki_masters_sift(&copy, dlocki_part_of(text));
        FUZZ_CHECK((copy.length == want.length) == (size > want.length));
        FUZZ_CHECK(strlen(copy.bytes) == copy.length && plain_begins(want.text, copy.bytes));
        FUZZ_CHECK(copy.length == 0 || copy.bytes[copy.length - 1] == '\n' ||
                   strcmp(copy.bytes, "?") == 0);
        free(copy.bytes);
    }
}

static inline void replication_time_check(const char *text)
{
    struct fuzz_input rest = plain_input(text);
    const int64_t seconds = expected_number(fuzz_until(&rest, '\n'), INT64_C(1) << 40);
    const int64_t micros = expected_number(rest, 999999);
    const bool is_time = seconds >= 0 && micros >= 0;
    FUZZ_CHECK(dlocki_time_read(text) == (is_time ? 1000 * seconds + micros / 1000 : 0));
}

/* Each line is one value of the reply. */
static inline void replication_peers_check(const char *text)
{
    struct draft want = {0};
    struct draft got = {0};
    dlocki_text copy = {.bytes = got.text, .size = sizeof got.text};
    bool is_age = false;
    for (struct fuzz_input rest = plain_input(text); rest.left > 0;) {
        const struct fuzz_input line = fuzz_until(&rest, '\n');
        const char *value = (const char *)line.at;
        dlocki_peers_sift(&copy, (dlocki_part){value, value + line.left});

        if (is_age) {
            draft_add(&want, "%.*s\n", (int)line.left, value);
        }
        is_age = !is_age && replication_is_name(line, "lastokpingreply");
        draft_add(&want, "%s", is_age ? "=" : "");
    }
    FUZZ_CHECK(strcmp(got.text, want.text) == 0);
}

/* The command's copy of a sentinel's list has one line for each value, in a buffer of any size. */
static inline void replication_lines_check(const char *text)
{
    struct fuzz_input rest = plain_input(text);
    const struct fuzz_input line = fuzz_until(&rest, '\n');
    const int kept = line.left < DLOCKI_PART_MAX ? (int)line.left : DLOCKI_PART_MAX;
    struct draft want = {0};
    draft_add(&want, "%.*s\n%.*s\n", kept, text, kept, text);

    const size_t size = 1 + strlen(text) * 7 % (want.length + 2);
    dlocki_text copy = {.bytes = fuzz_copy("", 0, size), .size = size};
    dlocki_lines_sift(&copy, dlocki_part_of(text));
    dlocki_lines_sift(&copy, dlocki_part_of(text));
    FUZZ_CHECK(copy.length == (want.length < size ? want.length : size - 1));
    FUZZ_CHECK(strlen(copy.bytes) == copy.length && plain_begins(want.text, copy.bytes));
    free(copy.bytes);
}

static inline void replication_try(const char *text)
{
    replication_info_check(text);
    replication_nodes_check(text);
    replication_time_check(text);
    replication_peers_check(text);
    replication_lines_check(text);
}

#endif /* FUZZ_SMALL_REPLICATION_INFO_H */
