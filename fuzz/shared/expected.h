/* What an inspection or a listing must show for a given reply. The replies of inspect.lua and
 * clients.lua are read again here, with none of the library's parsers. */
#ifndef FUZZ_EXPECTED_H
#define FUZZ_EXPECTED_H

#include "fuzz/fuzz.h"

struct expected_lock {
    dlock_info info;
    int64_t now_us;
    bool has_names;
    size_t holder_count;
    size_t waiter_count;
    dlock_client holders[DLOCK_LISTED_MAX];
    dlock_client waiters[DLOCK_LISTED_MAX];
};

static FUZZ_PLAIN void expected_text(char *to, size_t size, struct fuzz_input from)
{
    size_t length = 0;
    for (; length < from.left && length + 1 < size; length++) {
        const uint8_t byte = from.at[length];
        to[length] = (char)(byte >= ' ' && byte <= '~' ? byte : '?');
    }
    to[length] = 0;
}

/* Returns -1 unless the word is a number up to `most`. */
static FUZZ_PLAIN int64_t expected_number(struct fuzz_input word, int64_t most)
{
    while (word.left > 1 && *word.at == '0') {
        (void)fuzz_byte(&word);
    }

    int64_t number = -1;
    const bool is_number = fuzz_decimal((const char *)word.at, word.left, &number);
    return is_number && number >= 0 && number <= most ? number : -1;
}

static FUZZ_PLAIN bool expected_is_owner(struct fuzz_input word)
{
    char text[40];
    expected_text(text, sizeof text, word);
    return word.left == 36 && fuzz_find(text, 4, "dl1-") != NULL &&
           strspn(text + 4, "0123456789abcdefABCDEF") == 32;
}

/* Returns true for "HOST:PID JOB (finished)". In a program's own label, that last blank is stored
 * as the byte 0xa0. */
static inline bool expected_label(char label[65], struct fuzz_input stored)
{
    expected_text(label, 65, stored);
    char *word = strrchr(label, '(');
    if (word == NULL || word == label || strcmp(word, "(finished)") != 0) {
        return false;
    }

    if (stored.at[word - label - 1] == 0xa0) {
        word[-1] = ' ';
        return false;
    }

    struct fuzz_input pid = fuzz_until(&stored, ' ');
    (void)fuzz_until(&pid, ':');
    return word[-1] == ' ' && pid.left > 0 &&
           strspn((const char *)pid.at, "0123456789") == pid.left;
}

/* For a reply of inspect.lua. */
static inline dlock_info expected_info(const struct fuzz_reply *reply)
{
    FUZZ_CHECK(reply->type == '*' && reply->count >= 5);
    const struct fuzz_input owner = {(const uint8_t *)reply->texts[3], reply->lengths[3]};
    const struct fuzz_input label = {(const uint8_t *)reply->texts[4], reply->lengths[4]};
    const bool is_shared = reply->count == 6 && owner.left == 0;

    dlock_info info = {.held = reply->numbers[0] != -2};
    info.foreign = info.held && !is_shared && !expected_is_owner(owner);
    info.remaining_ms = info.held ? reply->numbers[0] : 0;
    info.fence = (uint64_t)reply->numbers[1];
    info.waiters = reply->numbers[2];
    info.holders = reply->count > 5 ? reply->numbers[5] : info.held;
    info.seat = reply->count > 6 ? (int32_t)reply->numbers[6] : -1;
    expected_text(info.owner, sizeof info.owner, owner);
    info.finished = expected_label(info.label, label);
    return info;
}

static inline void expected_info_check(const dlock_info *want, const dlock_info *got)
{
    FUZZ_CHECK(got->held == want->held && got->foreign == want->foreign);
    FUZZ_CHECK(got->remaining_ms == want->remaining_ms && got->fence == want->fence);
    FUZZ_CHECK(got->waiters == want->waiters && got->holders == want->holders);
    FUZZ_CHECK(got->seat == want->seat && got->finished == want->finished);
    FUZZ_CHECK(strcmp(got->owner, want->owner) == 0 && strcmp(got->label, want->label) == 0);
}

/* Reads the first line of clients.lua. False: it is malformed. */
static inline bool expected_heading(struct expected_lock *lock, struct fuzz_input line)
{
    enum { LEASE, FENCE, WAITERS, HOLDERS, NOW, NAMES, NUMBERS };
    int64_t n[NUMBERS];
    for (int i = 0; i < NUMBERS; i++) {
        n[i] = expected_number(fuzz_until(&line, ' '), DLOCKI_NUMBER_MAX);
        if (n[i] < 0) {
            return false;
        }
    }
    lock->now_us = n[NOW];
    lock->has_names = n[NAMES] != 0;

    dlock_info *info = &lock->info;
    *info = (dlock_info){.held = n[LEASE] != 0, .fence = (uint64_t)n[FENCE], .seat = -1};
    info->remaining_ms = info->held ? n[LEASE] - 2 : 0;
    info->waiters = n[WAITERS];
    info->holders = n[HOLDERS];

    const struct fuzz_input owner = fuzz_until(&line, ' ');
    if (expected_is_owner(owner)) {
        expected_text(info->owner, sizeof info->owner, owner);
    } else {
        info->foreign = owner.left > 0;
    }
    info->finished = expected_label(info->label, line);
    return true;
}

/* Adds the sharer or the waiter of a later line, if the line is valid and there is room. */
static inline void expected_client(struct expected_lock *lock, struct fuzz_input line,
                                   bool is_shared)
{
    struct fuzz_input first = fuzz_until(&line, ' ');
    const unsigned letter = fuzz_byte(&first);
    const struct fuzz_input owner = fuzz_until(&line, ' ');
    struct fuzz_input kind = fuzz_until(&line, ' ');
    const int64_t seat = expected_number(kind, DLOCK_HOLDERS_MAX);
    const int64_t ms = expected_number(fuzz_until(&line, ' '), DLOCKI_NUMBER_MAX);
    if (!expected_is_owner(owner) || ms < 0) {
        return;
    }

    dlock_client client = {.seat = -1, .remaining_ms = -1, .waited_ms = -1};
    expected_text(client.owner, sizeof client.owner, owner);

    if (letter == 'w' && lock->waiter_count < DLOCK_LISTED_MAX) {
        if (fuzz_byte(&kind) == 's') {
            client.mode = kind.left > 0 ? DLOCK_MODE_SEAT : DLOCK_MODE_READER;
        }
        client.waited_ms = ms;
        client.dead = fuzz_byte(&line) == '1';
        lock->waiters[lock->waiter_count++] = client;
    } else if (letter == 's' && is_shared && seat >= 0 && lock->holder_count < DLOCK_LISTED_MAX) {
        client.mode = seat > 0 ? DLOCK_MODE_SEAT : DLOCK_MODE_READER;
        client.seat = (int32_t)seat - 1;
        client.remaining_ms = ms;
        client.finished = expected_label(client.label, line);
        lock->holders[lock->holder_count++] = client;
    }
}

/* Adds all clients to a lock that has its `info`. */
static inline void expected_clients(struct expected_lock *lock, struct fuzz_input lines)
{
    const dlock_info *info = &lock->info;
    const bool is_alone = info->held && (info->foreign || info->owner[0] != 0);
    if (is_alone) {
        dlock_client *holder = &lock->holders[lock->holder_count++];
        *holder = (dlock_client){.remaining_ms = info->remaining_ms, .waited_ms = -1};
        holder->finished = info->finished;
        memcpy(holder->owner, info->owner, sizeof holder->owner - 1);
        memcpy(holder->label, info->label, sizeof holder->label);
    }

    while (lines.left > 0) {
        expected_client(lock, fuzz_until(&lines, '\n'), info->held && !is_alone);
    }
}

/* How many of these clients equal `want`, apart from their names? */
static inline size_t expected_count(const dlock_client *want, const dlock_client *all, size_t count)
{
    size_t same = 0;
    for (const dlock_client *got = all; got < all + count; got++) {
        same += got->mode == want->mode && got->seat == want->seat && got->dead == want->dead &&
                got->remaining_ms == want->remaining_ms && got->waited_ms == want->waited_ms &&
                got->finished == want->finished && strcmp(got->owner, want->owner) == 0 &&
                strcmp(got->label, want->label) == 0;
    }
    return same;
}

static inline void expected_lock_check(const struct expected_lock *want, const dlock_listing *got)
{
    expected_info_check(&want->info, &got->info);

    const int64_t since_us = (int64_t)want->info.fence;
    if (want->info.held && !want->info.foreign && since_us >= DLOCKI_FENCE_MIN &&
        want->now_us > 0) {
        FUZZ_CHECK(got->held_ms == dlocki_most(0, (want->now_us - since_us) / 1000));
    } else {
        FUZZ_CHECK(got->held_ms == -1);
    }

    FUZZ_CHECK(got->holder_count == want->holder_count && got->waiter_count == want->waiter_count);
    for (size_t i = 0; i < want->holder_count; i++) {   /* a listing sorts them */
        FUZZ_CHECK(expected_count(&want->holders[i], got->holders, got->holder_count) ==
                   expected_count(&want->holders[i], want->holders, want->holder_count));
    }
    for (size_t i = 0; i < want->waiter_count; i++) {
        FUZZ_CHECK(expected_count(&want->waiters[i], &got->waiters[i], 1) == 1);
    }
}

#endif /* FUZZ_EXPECTED_H */
