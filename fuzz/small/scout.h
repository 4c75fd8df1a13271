/* What a server at a name's new address replies to a scout. Each question may be refused. */
#ifndef FUZZ_SMALL_SCOUT_H
#define FUZZ_SMALL_SCOUT_H

#include "fuzz/small/plain.h"

#define SCOUT_CHANNEL "dlock:0123456789abcdef"
#define SCOUT_OUR_ID "aaaaaaaaaaaaaaaa"

/* The error quotes what a reply would say. False: the question was refused. */
static inline bool scout_hear(dlocki_text *rest, int kind, struct draft *draft)
{
    const bool is_refused = dice_one_in(4);
    if (is_refused) {
        draft->length = 0;
        draft_add(draft, "-%s " SCOUT_CHANNEL "\r\n", DICE_WORD("NOPERM", "ERR unknown command"));
    }

    dlocki_reply reply;
    plain_receive(&reply, draft, rest, kind == DLOCKI_COMMAND_MAP);
    const dlocki_verdict verdict = dlocki_judge(kind, false, 0, &reply);
    DRAFT_CHECK(draft, !dlocki_scout_is_turned_away(kind, &verdict));

    dlocki_scout_keep(rest, &verdict);
    DRAFT_CHECK(draft, rest->size >= 1 && rest->bytes[0] == 0);
    return !is_refused;
}

/* Returns the objection that the reply deserves. */
static inline int scout_hello(dlocki_text *rest)
{
    const char *mode = DICE_WORD("standalone", "cluster", "sentinel");
    const char *role = DICE_WORD("master", "replica", "slave");
    struct draft draft = {0};
    draft_add(&draft, "*8\r\n+id\r\n:7\r\n+mode\r\n+%s\r\n+role\r\n+%s\r\n+modules\r\n*0\r\n", mode,
              role);

    if (!scout_hear(rest, DLOCKI_COMMAND_MAP, &draft)) {
        return DLOCKI_CAUSE_NONE;
    }
    if (strcmp(mode, "sentinel") == 0) {
        return DLOCKI_CAUSE_SENTINEL;
    }
    return strcmp(role, "master") == 0 ? DLOCKI_CAUSE_NONE : DLOCKI_CAUSE_REPLICA;
}

/* Returns the finding that the replies deserve. */
static inline int scout_identity(dlocki_text *rest, const dlocki_node *node)
{
    int finding = DLOCKI_FOUND_EITHER;
    const int64_t count = DICE_NUMBER(0, 1, 9, 10);
    struct draft numsub = {0};
    draft_add(&numsub, "*2\r\n");
    plain_bulk(&numsub, SCOUT_CHANNEL);
    draft_add(&numsub, ":%" PRId64 "\r\n", count);
    if (scout_hear(rest, DLOCKI_COMMAND_SELF, &numsub) && node->subscription != 0) {
        finding = count > 0 ? DLOCKI_FOUND_OURS : DLOCKI_FOUND_ANOTHER;
    }

    const char *id = DICE_WORD("", SCOUT_OUR_ID, "aaaaaaaaaaaaaaab");
    struct draft info = {0};
    draft_add(&info, "+run_id:%s\r\n", id);
    if (scout_hear(rest, DLOCKI_COMMAND_SELF, &info) && id[0] != 0 &&
        node->link.connection.id[0] != 0) {
        finding = strcmp(id, SCOUT_OUR_ID) == 0 ? DLOCKI_FOUND_OURS : DLOCKI_FOUND_ANOTHER;
    }
    return finding;
}

static inline void scout_handshake_check(void)
{
    const int kind = (int)DICE_NUMBER(DLOCKI_COMMAND_AUTH, DLOCKI_COMMAND_SELECT,
                                      DLOCKI_COMMAND_SETNAME, DLOCKI_COMMAND_PING);
    const char *error = DICE_WORD("NOPERM no", "NOAUTH no", "LOADING", "WRONGPASS no");
    dlocki_verdict verdict = DLOCK_INIT;
    dlocki_classify(error, &verdict);

    const bool is_optional = kind == DLOCKI_COMMAND_SETNAME || kind == DLOCKI_COMMAND_PING;
    const bool may_go_on = is_optional && plain_begins(error, "NOPERM");
    FUZZ_CHECK(dlocki_scout_is_turned_away(kind, &verdict) == !may_go_on);
}

/* If the replies do not fit, only the bounds of their buffer are checked. */
static inline void scout_case(void)
{
    enum { ROOMY = 1024 };
    static dlock_factory factory = {.id = "0123456789abcdef"};
    dlocki_node *node = &factory.node;
    node->factory = &factory;
    node->topology = &dlocki_one_server;
    node->link.state = DLOCKI_LINK_OPEN;
    node->subscription = (unsigned)dice(2);
    snprintf(node->link.connection.id, sizeof node->link.connection.id, "%s",
             DICE_WORD("", SCOUT_OUR_ID));

    const size_t size = dice_one_in(4) ? 1 + (size_t)dice(64) : ROOMY;
    char *replies = (char *)calloc(1, size);
    FUZZ_CHECK(replies != NULL);
    dlocki_text rest = {.bytes = replies, .size = size};
    const int objection = scout_hello(&rest);
    const int finding = scout_identity(&rest, node);

    FUZZ_CHECK(rest.bytes + rest.size == replies + size);
    FUZZ_CHECK(dlocki_scout_objection(node, replies) == objection || size != ROOMY);
    FUZZ_CHECK(dlocki_scout_identify(node, replies) == finding || size != ROOMY);
    free(replies);
    scout_handshake_check();
}

#endif /* FUZZ_SMALL_SCOUT_H */
