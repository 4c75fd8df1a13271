/* A sentinel's id, its description of the master, its vote, and then an announcement. */
#ifndef FUZZ_SMALL_SENTINEL_H
#define FUZZ_SMALL_SENTINEL_H

#include "fuzz/small/plain.h"

static inline dlocki_sentinel *sentinel_at(const dlocki_node *node, int number)
{
    dlocki_sentinel *sentinel = dlocki_sentinel_first(node->sentinels);
    for (; sentinel != NULL && number > 0; number--) {
        sentinel = dlocki_sentinel_from(node->sentinels, sentinel + 1);
    }
    FUZZ_CHECK(sentinel != NULL);
    return sentinel;
}

/* Passes on the reply to a command of this kind. False: it was refused. */
static inline bool sentinel_hear(dlocki_sentinel *sentinel, const struct draft *draft,
                                 dlocki_flight flight)
{
    dlock_error why;
    plain_receive(&sentinel->link.reply, draft, flight.copy, false);
    return dlocki_sentinel_reply(&sentinel->link, &flight, &why);
}

/* Only a string that is long enough is an id, and only a denial ends the questions for ids. */
static inline void sentinel_id_check(dlocki_sentinel *sentinel)
{
    enum { EXACT, LONGER, DENIED };
    static const char *const replies[] = {"$16\r\n0123456789abcdef",   "$17\r\n0123456789abcdef0",
                                          "-NOPERM this user may not", "$15\r\n0123456789abcde",
                                          "-ERR unknown subcommand",   "+NOPERM 0123456789abcdef"};
    const int i = dice(sizeof replies / sizeof *replies);
    struct draft draft = {0};
    draft_add(&draft, "%s\r\n", replies[i]);

    const dlocki_flight flight = {.kind = DLOCKI_COMMAND_SELF};
    const char *id = i == EXACT || i == LONGER ? "0123456789abcdef" : "";
    DRAFT_CHECK(&draft, sentinel_hear(sentinel, &draft, flight));
    DRAFT_CHECK(&draft, strcmp(sentinel->link.connection.id, id) == 0);
    DRAFT_CHECK(&draft, sentinel->link.node->sentinels->denies_ids == (i == DENIED));
}

static inline void sentinel_describe(dlocki_sentinel *sentinel, const char *flags,
                                     const char *state)
{
    const int64_t epoch = DICE_NUMBER(-1, 0, 7, PLAIN_EXACT);
    const char *fields[] = {"name",
                            "main",
                            "ip",
                            "old",
                            "port",
                            "1",
                            "runid",
                            "0123456789abcdef",
                            "flags",
                            flags,
                            "failover-state",
                            state,
                            "info-refresh",
                            "989",
                            "config-epoch"};
    struct draft draft = {0};
    draft_add(&draft, "*%zu\r\n", sizeof fields / sizeof *fields + 1);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        plain_bulk(&draft, fields[i]);
    }
    draft_add(&draft, ":%" PRId64 "\r\n", epoch);

    const dlocki_flight flight = {.kind = DLOCKI_COMMAND_EPOCH,
                                  .copy = &sentinel->text,
                                  .sent_at = sentinel->link.node->factory->now};
    DRAFT_CHECK(&draft, sentinel_hear(sentinel, &draft, flight) && sentinel->epoch == epoch);
}

/* Returns whether the vote was valid. */
static inline bool sentinel_vote_check(dlocki_sentinel *sentinel)
{
    char host[DLOCKI_HOST_MAX + 2];
    const size_t length = dice_string(host, DLOCKI_HOST_MAX + (size_t)dice(2), "az09.:");
    const char *port = DICE_WORD("1", "6379", "6379", "65535", "0", "65536", "");
    const int64_t number = expected_number(plain_input(port), 65535);
    struct draft draft = {0};
    draft_add(&draft, "*2\r\n");
    plain_bulk(&draft, host);
    plain_bulk(&draft, port);

    const bool is_valid = length <= DLOCKI_HOST_MAX && number > 0;
    const dlocki_flight flight = {.kind = DLOCKI_COMMAND_SEEK};
    const dlocki_place earlier = {.host = "an-earlier-vote", .port = 7};
    sentinel->master = earlier;
    DRAFT_CHECK(&draft, sentinel_hear(sentinel, &draft, flight) == is_valid);
    DRAFT_CHECK(&draft, (sentinel->state == DLOCKI_SENTINEL_VOTED) == is_valid);
    if (is_valid) {
        DRAFT_CHECK(&draft,
                    strcmp(sentinel->master.host, host) == 0 && sentinel->master.port == number);
    } else {
        DRAFT_CHECK(&draft, dlocki_is_place(&sentinel->master, &earlier));
    }
    return is_valid;
}

/* With the drift of clocks, the sentinel saw its run id up to a second ago. An uptime may be one
 * second too high, so only an uptime of 3 proves that this is another process. */
static inline void sentinel_stranger_check(const dlocki_node *node)
{
    dlocki_peer peer = {.run_id = DICE_WORD(NULL, "0123456789abcdef", "fedcba9876543210")};
    peer.uptime = DICE_NUMBER(-(INT64_C(1) << 40), -3, 0, 1, 2, 3, 3);
    const bool has_other_id = peer.run_id != NULL && peer.run_id[0] == 'f';
    FUZZ_CHECK(dlocki_master_is_other(node, &peer, "") == (has_other_id && peer.uptime == 3));
}

static inline void sentinel_announcement_check(dlocki_sentinel *sentinel)
{
    static const char *const forms[][3] = {{"+try-failover", "master ", ""},
                                           {"+switch-master", "", " new 3"},
                                           {"+promoted-slave", "slave new:3 new 3 @ ", ""}};
    const int form = dice(3);
    const char *name = DICE_WORD("main", "main", "mai", "main2");
    const int port = 1 + dice(2);
    char text[80];
    snprintf(text, sizeof text, "%s%s old %d%s", forms[form][1], name, port, forms[form][2]);

    struct draft draft = {0};
    draft_add(&draft, "*3\r\n");
    plain_bulk(&draft, "message");
    plain_bulk(&draft, forms[form][0]);
    plain_bulk(&draft, text);
    plain_receive(&sentinel->link.reply, &draft, NULL, false);
    sentinel->warns_until = 0;
    dlocki_on_sentinel_reply(&sentinel->link);

    const bool is_ours = strcmp(name, "main") == 0;
    const bool replaces = is_ours && form > 0;
    DRAFT_CHECK(&draft, (sentinel->warns_until != 0) == (is_ours && form == 0));
    DRAFT_CHECK(&draft, strcmp(sentinel->replaced.host, replaces ? "old" : "") == 0);
    DRAFT_CHECK(&draft, sentinel->link.node->is_found == !(replaces && port == 1));
}

static inline void sentinel_case(void)
{
    struct nowhere world;
    dlock_factory *factory = plain_open(&world, "redis+sentinel://s/main");
    dlocki_node *node = &factory->node;
    dlocki_sentinel *sentinel = node->sentinels->all;
    node->place = (dlocki_place){.host = "old", .port = 1};
    node->is_found = true;
    sentinel_id_check(sentinel);

    enum { CALM, PLANNED, CRASHED };
    static const char *const flags[] = {"master", "s_down,master,failover_in_progress",
                                        "s_down,o_down,master,failover_in_progress"};
    const int situation = dice(3);
    const bool has_promoted = dice_one_in(2);
    sentinel_describe(sentinel, flags[situation], has_promoted ? "reconf_slaves" : "wait_start");

    const bool has_voted = sentinel_vote_check(sentinel);
    FUZZ_CHECK((sentinel->warns_until != 0) ==
               (has_voted && situation == PLANNED && !has_promoted));
    FUZZ_CHECK((node->pause.planned_until != 0) == (has_voted && situation == PLANNED));
    FUZZ_CHECK(dlocki_master_is_watched(node) == (has_voted && situation == CALM));

    sentinel_stranger_check(node);
    sentinel_announcement_check(sentinel);
    dlock_close(factory);
}

#endif /* FUZZ_SMALL_SENTINEL_H */
