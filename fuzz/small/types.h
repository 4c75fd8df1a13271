/* Replies that dlock reads member by member. Each member in turn gets each wrong type, and so does
 * the whole reply. The valid reply arrives first, because the reader keeps its values and strings:
 * a parser that forgets to check a type then finds just what it wants. */
#ifndef FUZZ_SMALL_TYPES_H
#define FUZZ_SMALL_TYPES_H

#include "fuzz/shared/edges.h"
#include "fuzz/small/plain.h"

#define TYPES_ID "0123456789abcdef"
#define TYPES_CHANNEL "$dlock:" TYPES_ID

/* The readers of replies that belong to no command. */
enum { TYPES_INBOX = -1, TYPES_ANNOUNCEMENT = -2 };

/* A member is the sign of its type in RESP, and its text. */
static const struct types_reply {
    int command;
    const char *single;   /* NULL: it is an array */
    const char *members[8];
} types_replies[] = {
    {TYPES_INBOX, NULL, {"$message", TYPES_CHANNEL, "$g " PLAIN_OWNER " 7 8"}},
    {TYPES_INBOX, NULL, {"$subscribe", TYPES_CHANNEL, ":1"}},
    {TYPES_INBOX, NULL, {"$pong", "$"}},
    {TYPES_ANNOUNCEMENT, NULL, {"$message", "$+switch-master", "$main old 1 new 2"}},
    {DLOCKI_COMMAND_SEEK, NULL, {"$host", "$6379"}},
    {DLOCKI_COMMAND_ASK, NULL, {":1", ":7", ":8", ":9"}},
    {DLOCKI_COMMAND_ASK, NULL, {":1", ":7", ":8", ":9", ":0"}},
    {DLOCKI_COMMAND_ASK, NULL, {":0", ":7", ":8", ":9", ":1", ":0"}},
    {DLOCKI_COMMAND_ASK, NULL, {":2"}},
    {DLOCKI_COMMAND_ASK, NULL, {":3"}},
    {DLOCKI_COMMAND_ADOPT, NULL, {":1", ":7", ":8", ":9"}},
    {DLOCKI_COMMAND_EXTEND, NULL, {":5", ":7"}},
    {DLOCKI_COMMAND_EXTEND, NULL, {":4", ":7", ":8", ":9"}},
    {DLOCKI_COMMAND_RELEASE, NULL, {":6", ":7", ":8"}},
    {DLOCKI_COMMAND_INSPECT, NULL, {":7", ":8", ":9", "$" PLAIN_OWNER, "$label", ":1", ":0"}},
    {DLOCKI_COMMAND_BREAK, NULL, {":1", "$" PLAIN_OWNER, ":2"}},
    {DLOCKI_COMMAND_ASK, ":4294967296", {NULL}},
    {DLOCKI_COMMAND_ADOPT, ":0", {NULL}},
    {DLOCKI_COMMAND_EXTEND, ":1", {NULL}},
    {DLOCKI_COMMAND_RELEASE, ":1", {NULL}},
    {DLOCKI_COMMAND_STEP_OUT, ":2", {NULL}},
    {DLOCKI_COMMAND_BREAK, ":9", {NULL}},
    {DLOCKI_COMMAND_BREAK, ":16", {NULL}},
    {DLOCKI_COMMAND_WAIT, ":1", {NULL}},
    {DLOCKI_COMMAND_SET, "+OK", {NULL}},
    {DLOCKI_COMMAND_AUTH, "+OK", {NULL}},
    {DLOCKI_COMMAND_SELECT, "+OK", {NULL}},
    {DLOCKI_COMMAND_SETNAME, "+OK", {NULL}},
    {DLOCKI_COMMAND_ASKING, "+OK", {NULL}},
    {DLOCKI_COMMAND_PING, "+PONG", {NULL}},
    {DLOCKI_COMMAND_ROLE, "$role:master", {NULL}},
};

/* Writes a member with the type of this sign. '_' stands for nil. */
static inline void types_write(struct draft *draft, const char *member, char sign)
{
    if (sign == '$') {
        plain_bulk(draft, member + 1);
    } else if (sign == '_') {
        draft_add(draft, "$-1\r\n");
    } else if (sign == '*') {
        draft_add(draft, "*1\r\n");
        plain_bulk(draft, member + 1);
    } else if (sign == ':') {
        draft_add(draft, ":%" PRId64 "\r\n", (int64_t)strtoll(member + 1, NULL, 10));
    } else {
        draft_add(draft, "%c%s\r\n", sign, member + 1);
    }
}

static inline int types_count(const struct types_reply *valid)
{
    int count = 0;
    while (valid->members[count] != NULL) {
        count++;
    }
    return count;
}

/* Only the member `changed` gets this sign. The number after the last member is the whole reply. */
static inline void types_reply_write(struct draft *draft, const struct types_reply *valid,
                                     int changed, char sign)
{
    const int count = types_count(valid);
    if (changed == count) {
        /* An array becomes -1, because other numbers are valid replies to some scripts. */
        types_write(draft, valid->single != NULL ? valid->single : ":-1", sign);
    } else if (valid->single != NULL) {
        types_write(draft, valid->single, valid->single[0]);
    } else {
        draft_add(draft, "*%d\r\n", count);
        for (int i = 0; i < count; i++) {
            const char *type = i == changed ? &sign : valid->members[i];
            types_write(draft, valid->members[i], *type);
        }
    }
}

/* Does the parser use the link's reply as a valid one? */
static inline bool types_is_accepted(int command, dlocki_link *link)
{
    const dlocki_reply *reply = &link->reply;
    const dlocki_flight flight = {.kind = DLOCKI_COMMAND_SEEK};
    switch (command) {
    case TYPES_INBOX:
        return dlocki_judge_inbox(reply, TYPES_ID).kind != DLOCKI_MESSAGE_NONE;
    case TYPES_ANNOUNCEMENT:
        return dlocki_is_publication(reply);
    case DLOCKI_COMMAND_SEEK:
        return dlocki_sentinel_vote(link, &flight);
    default:
        break;
    }

    /* An error reply is an error, and nil says that SET has found the key held. */
    const int kind = dlocki_judge(command, true, 1, reply).kind;
    const bool is_held = command == DLOCKI_COMMAND_SET && reply->type == REDIS_REPLY_NIL;
    if (is_held || reply->type == REDIS_REPLY_ERROR) {
        return kind != (is_held ? DLOCKI_VERDICT_HELD : DLOCKI_VERDICT_DOUBT);
    }
    return kind != DLOCKI_VERDICT_GARBAGE;
}

/* The reader itself may refuse the second reply. */
static inline void types_try(dlocki_link *link, const struct types_reply *valid, int changed,
                             char sign)
{
    struct draft draft = {0};
    types_reply_write(&draft, valid, -1, 0);
    types_reply_write(&draft, valid, changed, sign);

    void *parsed = NULL;
    redisReader *reader = dlocki_reader_open(&link->reply);
    FUZZ_CHECK(reader != NULL && dlocki_reader_feed(reader, draft.text, draft.length));
    DRAFT_CHECK(&draft, redisReaderGetReply(reader, &parsed) == REDIS_OK && parsed != NULL);
    DRAFT_CHECK(&draft, types_is_accepted(valid->command, link));

    if (redisReaderGetReply(reader, &parsed) == REDIS_OK) {
        DRAFT_CHECK(&draft, parsed != NULL && !types_is_accepted(valid->command, link));
    }
    dlocki_reader_close(reader);
}

static inline void types_member_check(dlocki_link *link, const struct types_reply *valid, int index)
{
    const char *member = valid->single != NULL ? valid->single : valid->members[index];
    for (const char *sign = ":$+-_*"; *sign != 0; sign++) {
        if (member == NULL || *sign != member[0]) {
            types_try(link, valid, index, *sign);
        }
    }
}

/* A command that gets a status accepts no other one. */
static inline void types_statuses_check(dlocki_link *link, const struct types_reply *valid)
{
    for (int i = 0; i < EDGES_STATUSES; i++) {
        struct draft draft = {0};
        draft_add(&draft, "%s\r\n", edges_statuses[i]);
        plain_receive(&link->reply, &draft, NULL, false);

        const bool is_valid = strcmp(edges_statuses[i], valid->single) == 0;
        DRAFT_CHECK(&draft, types_is_accepted(valid->command, link) == is_valid);
    }
}

static inline void types_case(void)
{
    struct nowhere world;
    dlock_factory *factory = plain_open(&world, "redis+sentinel://s/main");
    const struct types_reply *valid = &DICE_AMONG(types_replies);
    for (int i = 0; i <= types_count(valid); i++) {
        types_member_check(&factory->node.sentinels->all->link, valid, i);
    }
    if (valid->single != NULL && valid->single[0] == '+') {
        types_statuses_check(&factory->node.sentinels->all->link, valid);
    }
    dlock_close(factory);
}

#endif /* FUZZ_SMALL_TYPES_H */
