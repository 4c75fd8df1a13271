/* The ids and votes of several sentinels, and which of those votes count. */
#ifndef FUZZ_SMALL_VOTES_H
#define FUZZ_SMALL_VOTES_H

#include "fuzz/small/sentinel.h"

enum { VOTERS = 3, VOTES_OWN_PORT = 1 };

struct voter {
    dlocki_sentinel *sentinel;
    const char *id;          /* "" = the sentinel hides it            */
    const char *former_id;   /* on an earlier connection; "" = none   */
    int master_port;
    int epoch;               /* -1 = unknown                          */
    int asked_at;
};

static inline const char *voter_id(void)
{
    return DICE_WORD("", "aaaaaaaaaaaaaaaa", "aaaaaaaaaaaaaaab", "baaaaaaaaaaaaaaa");
}

static inline void voter_reply(const struct voter *voter, struct draft *draft, dlocki_flight flight)
{
    DRAFT_CHECK(draft, sentinel_hear(voter->sentinel, draft, flight));
    draft->length = 0;
}

/* Each voter has its own address, and knows of `others` other sentinels. */
static inline struct voter voter_connect(dlocki_sentinel *sentinel, int number, int others)
{
    struct voter voter = {.sentinel = sentinel, .id = voter_id()};
    voter.former_id = voter_id();
    voter.master_port = 1 + dice(2);
    voter.epoch = dice(4) - 1;
    voter.asked_at = dice(2);

    snprintf(sentinel->id, sizeof sentinel->id, "%s", voter.former_id);
    sentinel->address.length = sizeof(struct sockaddr_in);
    memset(&sentinel->address.at, number, sentinel->address.length);
    sentinel->link.state = DLOCKI_LINK_OPEN;

    struct draft draft = {0};
    plain_bulk(&draft, voter.id);
    voter_reply(&voter, &draft, (dlocki_flight){.kind = DLOCKI_COMMAND_SELF});

    draft_add(&draft, "*6\r\n$4\r\nname\r\n$4\r\nmain\r\n$12\r\nconfig-epoch\r\n:%d\r\n",
              voter.epoch);
    draft_add(&draft, "$19\r\nnum-other-sentinels\r\n:%d\r\n", others);
    const dlocki_flight flight = {
        .kind = DLOCKI_COMMAND_EPOCH, .copy = &sentinel->text, .sent_at = voter.asked_at};
    voter_reply(&voter, &draft, flight);

    draft_add(&draft, "*2\r\n$1\r\nm\r\n$1\r\n%d\r\n", voter.master_port);
    voter_reply(&voter, &draft, (dlocki_flight){.kind = DLOCKI_COMMAND_SEEK});
    return voter;
}

/* Of the votes of one process, the highest epoch counts, then the latest, and then the first. */
static inline bool voter_is_repeated(const struct voter *all, const struct voter *voter)
{
    bool is_repeated = false;
    for (const struct voter *other = all; other < all + VOTERS; other++) {
        const bool has_same_id = voter->id[0] != 0 && strcmp(voter->id, other->id) == 0;
        const int lead = 4 * (other->epoch - voter->epoch) +
                         2 * (other->asked_at - voter->asked_at) + (other < voter);
        is_repeated = is_repeated || (has_same_id && lead > 0);
    }
    return is_repeated;
}

static inline void votes_void_check(dlocki_node *node, const struct voter *all)
{
    int processes = 0;
    dlocki_votes_sift(node);
    for (const struct voter *voter = all; voter < all + VOTERS; voter++) {
        const bool is_repeated = voter_is_repeated(all, voter);
        FUZZ_CHECK(voter->sentinel->is_void == is_repeated);
        processes += !is_repeated;
    }
    FUZZ_CHECK(node->sentinels->count == processes);
}

/* When an announcement expires, the voters for the replaced master must have an epoch, or are asked
 * again. */
static inline void votes_expiry_check(dlocki_node *node, const struct voter *all)
{
    bool must_repeat[VOTERS];
    for (int i = 0; i < VOTERS; i++) {
        must_repeat[i] =
            all[i].master_port == VOTES_OWN_PORT && all[i].epoch < 0 && !all[i].sentinel->is_void;
    }

    all->sentinel->replaced = node->place;
    all->sentinel->witness_until = node->factory->now;
    dlocki_votes_sift(node);
    for (int i = 0; i < VOTERS; i++) {
        FUZZ_CHECK((all[i].sentinel->state == DLOCKI_SENTINEL_DUE) == must_repeat[i]);
    }
}

static inline void votes_case(void)
{
    struct nowhere world;
    struct voter all[VOTERS];
    dlock_factory *factory =
        plain_open(&world, "redis+sentinel://127.0.0.1:1,127.0.0.1:2,127.0.0.1:3/main");
    dlocki_node *node = &factory->node;
    node->place = (dlocki_place){.host = "m", .port = VOTES_OWN_PORT};
    factory->now = world.now;

    const int others = 1 + dice(2);
    for (int i = 0; i < VOTERS; i++) {
        all[i] = voter_connect(sentinel_at(node, i), i, others);
    }

    votes_void_check(node, all);
    FUZZ_CHECK(node->sentinels->wants_ids == (VOTERS > others + 1));
    votes_expiry_check(node, all);

    for (int i = 0; i < VOTERS; i++) {
        all[i].sentinel->link.state = DLOCKI_LINK_DOWN;   /* it has no socket to close */
    }
    dlock_close(factory);
}

#endif /* FUZZ_SMALL_VOTES_H */
