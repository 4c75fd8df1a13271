/* Decodes the messages that an inbox receives. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "url/fields.h"
#include "protocol/replies.h"
#include "protocol/verdicts.h"

enum dlocki_message_kind {
    DLOCKI_MESSAGE_NONE,    /* bytes that no server sends to a subscriber of one channel */
    DLOCKI_MESSAGE_SUBSCRIBED,
    DLOCKI_MESSAGE_PONG,
    DLOCKI_MESSAGE_GRANT,   /* the lock was handed to this owner                         */
    DLOCKI_MESSAGE_BROKEN,  /* dlock_break took the lock from this owner                 */
    DLOCKI_MESSAGE_PROMISE, /* the first report on a hand-off to this owner              */
    DLOCKI_MESSAGE_PROOF,   /* the second: see net/replicas/proof.h                      */
    DLOCKI_MESSAGE_HINT,    /* this key may be free                                      */
    DLOCKI_MESSAGE_HEARSAY  /* an unknown payload; any client can publish                */
};

typedef struct dlocki_message {
    int kind;
    const char *owner;    /* lives as long as the reply         */
    const char *key;      /* HINT; may be truncated             */
    size_t key_length;
    uint64_t fence;
    int64_t now_us;       /* the server's clock at the hand-off */
    int64_t seat;         /* -1 = none                          */
    /* A report. */
    int64_t lease_ends_us;
    int64_t offset;       /* the master's                       */
    const char *history;  /* to which the offsets belong        */
    dlocki_part replicas; /* their offsets; may be truncated    */
} dlocki_message;

/* `rest` follows the three numbers of a report. */
static void dlocki_judge_report(int kind, const int64_t *values, dlocki_part rest,
                                dlocki_message *message)
{
    if (dlocki_strip(&rest, " ", "") && dlocki_length(rest) >= DLOCKI_HISTORY_LENGTH) {
        message->kind = kind;
        message->fence = (uint64_t)values[0];
        message->lease_ends_us = values[1];
        message->offset = values[2];
        message->history = rest.from;
        message->replicas.from = rest.from + DLOCKI_HISTORY_LENGTH;
        message->replicas.to = rest.to;
    }
}

/* The number of replicas that have reached this offset, as WAIT would reply. */
static int64_t dlocki_report_count(const dlocki_message *report, int64_t offset)
{
    int64_t count = 0;
    for (dlocki_part rest = report->replicas; dlocki_length(rest) > 0;) {
        int64_t reached = 0;
        count += dlocki_number(dlocki_part_next(&rest, ' '), DLOCKI_NUMBER_MAX, &reached) &&
                 reached >= offset;
    }
    return count;
}

/* "g owner fence server-time [seat]", "b owner", "h key", or a report of scripts/report.lua */
static void dlocki_judge_payload(const char *text, size_t length, dlocki_message *message)
{
    int64_t values[3] = {0, 0, -1};
    message->kind = DLOCKI_MESSAGE_HEARSAY;
    message->owner = text + 2;
    if (length > 2 && memcmp(text, "h ", 2) == 0) {
        message->kind = DLOCKI_MESSAGE_HINT;
        message->key = text + 2;
        message->key_length = length - 2;
        return;
    }
    if (length < 2 + DLOCKI_OWNER_LENGTH || text[1] != ' ' ||
        !dlocki_is_owner(text + 2, DLOCKI_OWNER_LENGTH)) {
        return;
    }
    dlocki_part rest = {text + 2 + DLOCKI_OWNER_LENGTH, text + length};
    if (text[0] == 'b' && rest.from == rest.to) {
        message->kind = DLOCKI_MESSAGE_BROKEN;
    }
    for (int i = 0; i < 3 && dlocki_strip(&rest, " ", ""); i++) {
        const dlocki_part number = {rest.from, dlocki_find(rest, ' ', false)};
        rest.from = number.to;
        if (!dlocki_number(number, DLOCKI_NUMBER_MAX - 1, &values[i])) {
            return;
        }
    }
    if (text[0] == 'g' && rest.from == rest.to && values[1] > 0) {
        message->kind = DLOCKI_MESSAGE_GRANT;
        message->fence = (uint64_t)values[0];
        message->now_us = values[1];
        message->seat = values[2];
    } else if (text[0] == 'o' || text[0] == 'a') {
        const int kind = text[0] == 'o' ? DLOCKI_MESSAGE_PROMISE : DLOCKI_MESSAGE_PROOF;
        dlocki_judge_report(kind, values, rest, message);
    }
}

/* Has a client published this? No reply to a subscriber's command is an array of three strings. */
static bool dlocki_is_publication(const dlocki_reply *reply)
{
    return reply->type == REDIS_REPLY_ARRAY && reply->count == 3 && reply->texts == 7u;
}

/* Decodes what the inbox has received. `id` is the factory's 16 digits. */
static dlocki_message dlocki_judge_inbox(const dlocki_reply *reply, const char *id)
{
    dlocki_message message;
    memset(&message, 0, sizeof message);
    if (reply->type != REDIS_REPLY_ARRAY || reply->count < 2 || (reply->texts & 3u) != 3u) {
        return message;
    }
    if (reply->count == 2 && strcmp(reply->parts[0], "pong") == 0) {
        message.kind = DLOCKI_MESSAGE_PONG;
    }
    if (reply->count != 3 || reply->lengths[1] != 22 || memcmp(reply->parts[1], "dlock:", 6) != 0 ||
        memcmp(reply->parts[1] + 6, id, 16) != 0) {
        return message;
    }
    if (strcmp(reply->parts[0], "subscribe") == 0 && reply->texts == 3u && reply->values[2] == 1) {
        message.kind = DLOCKI_MESSAGE_SUBSCRIBED;
    } else if (strcmp(reply->parts[0], "message") == 0 && reply->texts == 7u) {
        dlocki_judge_payload(reply->parts[2], reply->lengths[2], &message);
    }
    return message;
}
