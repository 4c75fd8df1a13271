/* What an inbox receives. The text is the payload of a message. */
#ifndef FUZZ_SMALL_MESSAGE_H
#define FUZZ_SMALL_MESSAGE_H

#include "fuzz/small/plain.h"

/* `rest` follows the owner. */
static inline dlocki_message report_expected(char letter, struct fuzz_input rest)
{
    const int64_t fence = expected_number(fuzz_until(&rest, ' '), PLAIN_EXACT - 1);
    const int64_t ends_us = expected_number(fuzz_until(&rest, ' '), PLAIN_EXACT - 1);
    const int64_t offset = expected_number(fuzz_until(&rest, ' '), PLAIN_EXACT - 1);
    if (fence < 0 || ends_us < 0 || offset < 0 || rest.left < DLOCKI_HISTORY_LENGTH) {
        return (dlocki_message){.kind = DLOCKI_MESSAGE_HEARSAY};
    }

    const char *history = (const char *)rest.at;
    return (dlocki_message){.kind = letter == 'o' ? DLOCKI_MESSAGE_PROMISE : DLOCKI_MESSAGE_PROOF,
                            .fence = (uint64_t)fence,
                            .lease_ends_us = ends_us,
                            .offset = offset,
                            .history = history,
                            .replicas = {history + DLOCKI_HISTORY_LENGTH, history + rest.left}};
}

/* The replicas that have reached the master's offset. */
static inline int64_t report_count_expected(const dlocki_message *report)
{
    int64_t count = 0;
    for (struct fuzz_input rest = plain_input(report->replicas.from); rest.left > 0;) {
        count += expected_number(fuzz_until(&rest, ' '), PLAIN_EXACT) >= report->offset;
    }
    return count;
}

static inline dlocki_message message_expected(const char *text)
{
    const dlocki_message unknown = {.kind = DLOCKI_MESSAGE_HEARSAY};
    if (plain_begins(text, "h ") && text[2] != 0) {
        return (dlocki_message){.kind = DLOCKI_MESSAGE_HINT, .key_length = strlen(text + 2)};
    }

    struct fuzz_input rest = plain_input(text);
    if (fuzz_until(&rest, ' ').left != 1 || !expected_is_owner(fuzz_until(&rest, ' '))) {
        return unknown;
    }
    if (text[0] == 'o' || text[0] == 'a') {
        return report_expected(text[0], rest);
    }
    if (text[strlen(text) - 1] == ' ') {
        return unknown;
    }
    if (text[0] == 'b' && rest.left == 0) {
        return (dlocki_message){.kind = DLOCKI_MESSAGE_BROKEN};
    }

    const int64_t fence = expected_number(fuzz_until(&rest, ' '), PLAIN_EXACT - 1);
    const int64_t now_us = expected_number(fuzz_until(&rest, ' '), PLAIN_EXACT - 1);
    const int64_t seat = expected_number(rest, PLAIN_EXACT - 1);
    if (text[0] != 'g' || fence < 0 || now_us < 1 || (rest.left > 0 && seat < 0)) {
        return unknown;
    }
    return (dlocki_message){
        .kind = DLOCKI_MESSAGE_GRANT, .fence = (uint64_t)fence, .now_us = now_us, .seat = seat};
}

static inline void message_try(const char *text)
{
    static const char id[] = "0123456789abcdef";
    dlocki_reply reply = {.type = REDIS_REPLY_ARRAY,
                          .count = 3,
                          .texts = 7,
                          .lengths = {7, 22},
                          .parts = {"message", "dlock:0123456789abcdef"}};
    char *payload = reply.parts[2];
    snprintf(payload, sizeof reply.parts[2], "%s", text);
    reply.lengths[2] = strlen(payload);

    const dlocki_message want = message_expected(payload);
    const dlocki_message got = dlocki_judge_inbox(&reply, id);
    FUZZ_CHECK(got.kind == want.kind && got.fence == want.fence && got.now_us == want.now_us);
    FUZZ_CHECK(got.seat == want.seat && got.key_length == want.key_length);
    FUZZ_CHECK(got.lease_ends_us == want.lease_ends_us && got.offset == want.offset);
    FUZZ_CHECK(got.history == want.history && got.replicas.from == want.replicas.from);
    FUZZ_CHECK(got.history == NULL ||
               dlocki_report_count(&got, got.offset) == report_count_expected(&want));
    FUZZ_CHECK((got.kind == DLOCKI_MESSAGE_HINT ? got.key : got.owner) == payload + 2);
    FUZZ_CHECK(dlocki_judge_inbox(&reply, "0123456789abcdee").kind == DLOCKI_MESSAGE_NONE);

    /* The text again, as the first word of the other two replies. */
    snprintf(reply.parts[0], sizeof reply.parts[0], "%s", text);
    reply.texts = 3;
    reply.values[2] = 1;
    FUZZ_CHECK(dlocki_judge_inbox(&reply, id).kind ==
               (strcmp(text, "subscribe") == 0 ? DLOCKI_MESSAGE_SUBSCRIBED : DLOCKI_MESSAGE_NONE));
    reply.count = 2;
    FUZZ_CHECK(dlocki_judge_inbox(&reply, id).kind ==
               (strcmp(text, "pong") == 0 ? DLOCKI_MESSAGE_PONG : DLOCKI_MESSAGE_NONE));
}

#endif /* FUZZ_SMALL_MESSAGE_H */
