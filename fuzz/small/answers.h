/* What the command learns from the replies of several sentinels, and from a cluster's map. */
#ifndef FUZZ_SMALL_ANSWERS_H
#define FUZZ_SMALL_ANSWERS_H

#define DLOCKI_TOOL
#include "fuzz/small/sentinel.h"

enum { ANSWERS = 3 };

/* What one sentinel has said. A number is -1 if its field is missing or invalid. */
struct answer {
    bool has_voted;
    int process;   /* two sentinels of a URL may be one process, at one address */
    int master_port;
    const char *run_id;
    int64_t down_after_ms;
    int64_t replicas;
    int64_t others;
};

/* Writes a field with a number. A field whose name only ends in the same way must not count. */
static inline int64_t answer_number(struct draft *draft, const char *name, int64_t most)
{
    const char *value = DICE_WORD("0", "1", "2", "30000", "32767", "32768", "2147483647",
                                  "2147483648", "18446744073709551617", "", "-1", "1x");
    const bool is_there = !dice_one_in(4);
    char field[32];
    snprintf(field, sizeof field, "%s%s", is_there ? "" : "old-", name);
    plain_bulk(draft, field);
    plain_bulk(draft, value);
    return is_there ? expected_number(plain_input(value), most) : -1;
}

/* A run id counts only with 16 letters or more, and only those are compared. */
static inline struct answer answer_give(dlocki_sentinel *sentinel)
{
    struct answer answer = {.has_voted = !dice_one_in(4)};
    answer.process = dice(ANSWERS);
    sentinel->address.length = sizeof(struct sockaddr_in);
    memset(&sentinel->address.at, answer.process, sentinel->address.length);

    answer.master_port = 1 + dice(2);
    answer.run_id = DICE_WORD("0123456789abcdef", "0123456789abcdef0", "0123456789abcdee",
                              "0123456789abcde", "");

    struct draft draft = {0};
    draft_add(&draft, "*10\r\n$4\r\nname\r\n$4\r\nmain\r\n$5\r\nrunid\r\n");
    plain_bulk(&draft, answer.run_id);
    answer.down_after_ms = answer_number(&draft, "down-after-milliseconds", PLAIN_EXACT);
    answer.replicas = answer_number(&draft, "num-slaves", PLAIN_EXACT);
    answer.others = answer_number(&draft, "num-other-sentinels", INT16_MAX);
    const dlocki_flight flight = {.kind = DLOCKI_COMMAND_EPOCH, .copy = &sentinel->text};
    DRAFT_CHECK(&draft, sentinel_hear(sentinel, &draft, flight));

    if (answer.has_voted) {
        draft.length = 0;
        draft_add(&draft, "*2\r\n$1\r\nm\r\n$1\r\n%d\r\n", answer.master_port);
        DRAFT_CHECK(&draft,
                    sentinel_hear(sentinel, &draft, (dlocki_flight){.kind = DLOCKI_COMMAND_SEEK}));
    }
    return answer;
}

static inline int64_t answer_most(int64_t one, int64_t other)
{
    return one > other ? one : other;
}

static inline void answers_numbers_check(const dlock_factory *factory, const struct answer *answers,
                                         int count)
{
    int64_t down_after_ms = 0;
    int64_t replicas = -1;
    int64_t known = 0;
    unsigned reached = 0;
    for (const struct answer *each = answers; each < answers + count; each++) {
        down_after_ms = answer_most(down_after_ms, each->down_after_ms);
        replicas = answer_most(replicas, each->replicas);
        known = answer_most(known, each->has_voted ? each->others + 1 : 0);
        reached |= (unsigned)each->has_voted << each->process;
    }

    const dlocki_tool_sentinel_count got = dlocki_tool_count_sentinels(factory);
    FUZZ_CHECK(got.reached == __builtin_popcount(reached) && got.known == known);
    FUZZ_CHECK(dlocki_tool_down_after_ms(factory) == dlocki_least(down_after_ms, INT32_MAX));
    FUZZ_CHECK(dlocki_tool_known_replicas(factory) == dlocki_least(replicas, INT32_MAX));
}

/* Each vote is compared with the first. Only two whole run ids prove that masters differ. */
static inline int answers_masters(const struct answer *answers, int count)
{
    const struct answer *first = NULL;
    int masters = DLOCKI_TOOL_ONE_MASTER;
    for (const struct answer *each = answers; each < answers + count; each++) {
        first = first == NULL && each->has_voted ? each : first;
        if (!each->has_voted || each->master_port == first->master_port) {
            continue;
        }
        if (strlen(first->run_id) < 16 || strlen(each->run_id) < 16) {
            masters = DLOCKI_TOOL_SEVERAL_ADDRESSES;
        } else if (strncmp(first->run_id, each->run_id, 16) != 0) {
            return DLOCKI_TOOL_SEVERAL_MASTERS;
        }
    }
    return masters;
}

/* No sentinel is connected here, and no reply has had an epoch. */
static inline void answers_places_check(const dlock_factory *factory, int count)
{
    dlocki_tool_sentinel got;
    for (int i = 0; i < count; i++) {
        FUZZ_CHECK(dlocki_tool_sentinel_at(factory, i, &got));
        FUZZ_CHECK(strcmp(got.host, "s") == 0 && got.port == 1 + i);
        FUZZ_CHECK(got.denies_master && !got.has_answered);
    }
    FUZZ_CHECK(!dlocki_tool_sentinel_at(factory, count, &got));
    FUZZ_CHECK(!dlocki_tool_awaits_sentinel(factory));
}

/* A node is found by the first 16 letters of its id. */
static inline void answers_map_check(dlock_factory *factory)
{
    int port = 0;
    dlocki_tool_expect_cluster(factory);
    dlocki_node *node = &factory->node;
    node->member = factory->cluster->members;

    struct draft draft = {0};
    draft_add(&draft, "*1\r\n*3\r\n:0\r\n:1\r\n*3\r\n$1\r\nm\r\n:7\r\n+0123456789abcdef0123\r\n");
    plain_receive(&node->link.reply, &draft, &node->greeting, true);
    dlocki_map_read(node);

    const char *id = DICE_WORD("0123456789abcdef0123", "0123456789abcdee0123", "0123", "");
    const char *host = dlocki_tool_node_address(factory, id, &port);
    FUZZ_CHECK((host != NULL) == plain_begins(id, "0123456789abcdef"));
    FUZZ_CHECK(host == NULL || (strcmp(host, "m") == 0 && port == 7));
}

static inline void answers_done(dlock_lock *request, bool answer, void *user)
{
    (void)request;
    FUZZ_CHECK(!answer);
    (void)user;
}

/* A question about a lock's holders is still open when the factory closes. */
static inline void answers_question_check(dlock_factory *factory, dlock_lock *request,
                                          dlocki_tool_buffer reply)
{
    static const char *const commands[] = {[DLOCKI_TOOL_ASK_EXPIRY] = "PTTL",
                                           [DLOCKI_TOOL_ASK_VALUE] = "GET",
                                           [DLOCKI_TOOL_ASK_CLIENTS] = "EVAL",
                                           [DLOCKI_TOOL_ASK_SHARERS] = "EVAL",
                                           [DLOCKI_TOOL_ASK_NAMES] = "CLIENT LIST"};
    const int question = dice(sizeof commands / sizeof *commands);
    FUZZ_CHECK(dlocki_tool_question_start(factory, request, "k", question, 0, reply, answers_done));
    FUZZ_CHECK(strcmp(factory->tool_query.command, commands[question]) == 0);
    FUZZ_CHECK(factory->tool_query.reply.length == 0);
}

static inline void answers_case(void)
{
    struct nowhere world;
    struct answer answers[ANSWERS];
    const int count = dice_one_in(8) ? 0 : ANSWERS;
    dlock_factory *factory =
        plain_open(&world, count > 0 ? "redis+sentinel://s:1,s:2,s:3/main" : "redis://h");
    for (int i = 0; i < count; i++) {
        answers[i] = answer_give(sentinel_at(&factory->node, i));
    }

    int stranger = 0;
    answers_numbers_check(factory, answers, count);
    answers_places_check(factory, count);
    FUZZ_CHECK(dlocki_tool_compare_masters(factory) == answers_masters(answers, count));
    FUZZ_CHECK(dlocki_tool_next_stranger(factory, &stranger) == NULL);
    if (count == 0) {
        answers_map_check(factory);
    }

    char reply[64];
    dlock_lock request = {0};
    answers_question_check(factory, &request, (dlocki_tool_buffer){reply, sizeof reply});
    dlock_close(factory);
}

#endif /* FUZZ_SMALL_ANSWERS_H */
