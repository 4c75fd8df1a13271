/* Draws what the electors know of our master, writes their replies, and computes their word. */
#ifndef FUZZ_SMALL_ELECTORS_H
#define FUZZ_SMALL_ELECTORS_H

#include "fuzz/small/sentinel.h"

enum { ELECTORS_NOW = 1000000, ELECTORS_HEARD_MS = 2000, ELECTORS_PONG_MS = 500 };

/* Opens a factory whose only replica is missing. The case began `missed_ms` after that loss. */
static inline dlock_factory *electors_open(struct nowhere *world, const char *url, int missed_ms)
{
    dlock_factory *factory = plain_open(world, url);
    factory->now = world->now = ELECTORS_NOW;
    factory->node.acks->roll = (dlocki_roll){
        .census = {.is_readable = true, .listed = 1},
        .known = 1,
        .missed_at = ELECTORS_NOW - missed_ms,
    };
    return factory;
}

static inline bool electors_have_vouched(const dlocki_node *node)
{
    return dlocki_roll_accepts(&node->acks->roll, 0, ELECTORS_NOW);
}

/* --- sentinels */

struct ballot {
    int listed;       /* in the URL                                            */
    int known;        /* to each sentinel, itself included                     */
    int quorum;
    int fresh_ms;     /* a sentinel must have heard within this time           */
    int named;        /* the most replicas that one of them knows              */
    int vouchers;
    int doubters;
    int company;      /* the most that one voucher has heard, itself included  */
    bool is_blind;
    bool lacks_peers;
    bool is_replacing;
};

static inline int ballot_age(const struct ballot *ballot)
{
    return (int)DICE_NUMBER(0, ballot->fresh_ms, ballot->fresh_ms + 1, 86400000);
}

static inline void ballot_field(struct draft *draft, const char *name, int value)
{
    char digits[16];
    snprintf(digits, sizeof digits, "%d", value);
    plain_bulk(draft, name);
    plain_bulk(draft, digits);
}

static inline void ballot_reply(dlocki_sentinel *sentinel, const struct draft *draft, int kind,
                                dlocki_text *copy)
{
    const dlocki_flight flight = {
        .kind = kind, .copy = copy, .sent_at = ELECTORS_NOW, .deadline = ELECTORS_NOW};
    DRAFT_CHECK(draft, sentinel_hear(sentinel, draft, flight));
}

/* Replies to SENTINEL SENTINELS. Returns the number of other sentinels that it has heard from. */
static inline int ballot_peers_reply(const struct ballot *ballot, dlocki_sentinel *sentinel)
{
    struct draft draft = {0};
    int heard = 0;
    draft_add(&draft, "*%d\r\n", ballot->known - 1);
    for (int i = 1; i < ballot->known; i++) {
        const int age_ms = ballot_age(ballot);
        draft_add(&draft, "*6\r\n");
        ballot_field(&draft, "last-ping-sent", 0);
        ballot_field(&draft, "last-ok-ping-reply", age_ms);
        ballot_field(&draft, "last-ping-reply", 0);
        heard += age_ms <= ballot->fresh_ms;
    }

    ballot_reply(sentinel, &draft, DLOCKI_COMMAND_SELF, &sentinel->peers);
    return heard;
}

/* A denial must not make the ages in an earlier reply look new. */
static inline void ballot_peers_deny(const struct ballot *ballot, dlocki_sentinel *sentinel)
{
    (void)ballot_peers_reply(ballot, sentinel);
    sentinel->peers_at -= ballot->fresh_ms + 1;

    struct draft draft = {0};
    draft_add(&draft, "-NOPERM this user may not\r\n");
    ballot_reply(sentinel, &draft, DLOCKI_COMMAND_SELF, &sentinel->peers);
}

/* Replies to SENTINEL MASTER, and votes. Our master has the epoch and the port 1. */
static inline void ballot_vote(struct ballot *ballot, dlocki_sentinel *sentinel, int epoch,
                               int age_ms)
{
    const int replicas = dice(3);
    const bool leads_failover = dice_one_in(16);
    struct draft draft = {0};
    draft_add(&draft, "*14\r\n");
    ballot_field(&draft, "port", epoch);
    plain_bulk(&draft, "flags");
    plain_bulk(&draft, leads_failover ? "o_down,master,failover_in_progress" : "master");
    ballot_field(&draft, age_ms >= 0 ? "last-ok-ping-reply" : "last-ping-reply", abs(age_ms));
    ballot_field(&draft, "config-epoch", epoch);
    ballot_field(&draft, "num-slaves", replicas);
    ballot_field(&draft, "num-other-sentinels", ballot->known - 1);
    ballot_field(&draft, "quorum", ballot->quorum);
    ballot_reply(sentinel, &draft, DLOCKI_COMMAND_EPOCH, &sentinel->text);
    ballot->named = (int)dlocki_most(ballot->named, replicas);
    ballot->is_replacing |= leads_failover && epoch == 1;

    draft.length = 0;
    draft_add(&draft, "*2\r\n");
    ballot_field(&draft, "m", epoch);
    ballot_reply(sentinel, &draft, DLOCKI_COMMAND_SEEK, NULL);
}

static inline void ballot_sentinel_draw(struct ballot *ballot, dlocki_sentinel *sentinel)
{
    const bool names_ours = !dice_one_in(6);
    const bool is_connected = !dice_one_in(4);
    const bool hides_peers = dice_one_in(8);
    const int age_ms = dice_one_in(24) ? -1 : ballot_age(ballot);
    int company = 1;

    sentinel->link.state = DLOCKI_LINK_OPEN;
    for (int left = hides_peers ? 0 : dice(3); left > 0; left--) {   /* only the last one counts */
        company = 1 + ballot_peers_reply(ballot, sentinel);
    }
    if (hides_peers) {
        ballot_peers_deny(ballot, sentinel);
    }
    ballot_vote(ballot, sentinel, names_ours ? 1 : 2, age_ms);
    sentinel->link.state = is_connected ? DLOCKI_LINK_OPEN : DLOCKI_LINK_DOWN;

    const bool vouches = names_ours && age_ms <= ballot->fresh_ms;
    ballot->is_blind |= names_ours && age_ms < 0;
    ballot->lacks_peers |= names_ours && hides_peers;
    ballot->vouchers += vouches;
    ballot->doubters += names_ours && !vouches && is_connected;
    ballot->company = (int)dlocki_most(ballot->company, vouches ? company : 0);
}

static inline bool ballot_vouches(const struct ballot *ballot)
{
    const int by_quorum = ballot->quorum > 2 ? 2 * ballot->quorum - 1 : 3;
    const int presumed = (int)dlocki_most(ballot->listed, ballot->lacks_peers ? 0 : by_quorum);
    const int half = ((int)dlocki_least(ballot->known, presumed) + 1) / 2;
    const bool lists_all = ballot->listed >= dlocki_least(ballot->known, presumed);
    const bool has_vouchers = ballot->vouchers >= half || !(lists_all || ballot->lacks_peers);
    const bool has_half =
        half > 0 && has_vouchers && (ballot->company >= half || ballot->lacks_peers);
    const bool is_doubted = ballot->is_replacing || ballot->doubters >= ballot->quorum;
    return ballot->is_blind || ((has_half || (half > 0 && ballot->vouchers > half)) && !is_doubted);
}

static inline void electors_sentinels_case(void)
{
    struct ballot ballot = {.listed = 1 + dice(5)};
    ballot.known = ballot.listed + dice(4);
    ballot.quorum = 1 + dice(4);
    const int missed_ms = (int)DICE_NUMBER(0, 300, ELECTORS_HEARD_MS, 60000);
    ballot.fresh_ms = (int)dlocki_least(missed_ms, ELECTORS_HEARD_MS);

    char url[64];
    struct nowhere world;
    snprintf(url, sizeof url, "redis+sentinel://%.*s/main", 2 * ballot.listed - 1, "a,b,c,d,e");
    dlock_factory *factory = electors_open(&world, url, missed_ms);
    dlocki_node *node = &factory->node;
    node->place = (dlocki_place){.host = "m", .port = 1};
    node->sentinels->epoch = 1;

    /* A sentinel that has never replied counts only towards the total. */
    for (int i = dice_one_in(4); i < ballot.listed; i++) {
        ballot_sentinel_draw(&ballot, sentinel_at(node, i));
    }
    factory->electors->recall(node);
    FUZZ_CHECK(electors_have_vouched(node) == ballot_vouches(&ballot));
    FUZZ_CHECK(factory->electors->replicas(node) == ballot.named);

    for (int i = 0; i < ballot.listed; i++) {
        sentinel_at(node, i)->link.state = DLOCKI_LINK_DOWN;   /* it has no socket to close */
    }
    dlock_close(factory);
}

/* --- a cluster's masters */

enum { MASTERS_MANY = 250, MASTERS_TEXT = 1 << 17, MASTERS_LONG = 1 << 16 };

#define MASTERS_CLOCK INT64_C(1700000000123)

/* The counts include our master. */
struct masters {
    int missed_ms;
    int all;
    int reachable;
    int unsuspecting;
    int heard;
    bool has_timed_out;
    size_t length;
};

static char masters_text[MASTERS_TEXT];   /* too large to clear for each case */

static inline void masters_line_write(struct masters *masters, const char *flags, int64_t ping_ms,
                                      int64_t pong_ms, const char *slots)
{
    masters->length += (size_t)snprintf(
        masters_text + masters->length, MASTERS_TEXT - masters->length,
        "%040d 10.0.0.1:7000@17000,a.example %s - %" PRId64 " %" PRId64 " 7 connected%s\n",
        masters->all, flags, ping_ms, pong_ms, slots);
    FUZZ_CHECK(masters->length < MASTERS_TEXT);
}

/* Adds a master, and two nodes without a vote that have just replied. */
static inline void masters_draw(struct masters *masters)
{
    const int64_t owed_ms = DICE_NUMBER(-1, -1, ELECTORS_PONG_MS, ELECTORS_PONG_MS + 1,
                                        ELECTORS_HEARD_MS, ELECTORS_HEARD_MS + 1);
    const int64_t age_ms = DICE_NUMBER(-1, 0, masters->missed_ms, masters->missed_ms + 1, 90000);
    const char *slots = DICE_WORD(" 5", " 0-99 200-299");
    const bool has_timed_out = dice_one_in(4);
    masters_line_write(masters, has_timed_out ? "master,fail?" : "master",
                       owed_ms < 0 ? 0 : MASTERS_CLOCK - owed_ms,
                       age_ms < 0 ? 0 : MASTERS_CLOCK - age_ms, slots);
    masters_line_write(masters, "slave", 0, MASTERS_CLOCK, "");
    masters_line_write(masters, "master", 0, MASTERS_CLOCK, "");

    masters->all++;
    masters->has_timed_out |= has_timed_out;
    masters->reachable += owed_ms <= ELECTORS_HEARD_MS;
    masters->unsuspecting += owed_ms <= ELECTORS_PONG_MS;
    masters->heard += owed_ms <= ELECTORS_PONG_MS && age_ms <= masters->missed_ms;
}

/* Passes on the replies to TIME and CLUSTER NODES. True: the server has refused one of them. */
static inline bool masters_reply(dlocki_node *node, const struct masters *masters)
{
    static char bulk[MASTERS_TEXT + 16];
    static const char denial[] = "-NOPERM this user may not\r\n";
    const bool hides_time = dice_one_in(12);
    const bool hides_nodes = dice_one_in(12);
    dlocki_reply *reply = &node->link.reply;
    snprintf(bulk, sizeof bulk, "$%zu\r\n%s\r\n", masters->length, masters_text);

    const char *time = hides_time ? denial : "*2\r\n$10\r\n1700000000\r\n$6\r\n123999\r\n";
    const char *nodes = hides_nodes ? denial : bulk;
    FUZZ_CHECK(plain_is_received(reply, plain_input(time), &node->acks->time, false));
    FUZZ_CHECK(plain_is_received(reply, plain_input(nodes), &node->acks->masters, false));

    const dlocki_flight flight = {.kind = DLOCKI_COMMAND_SELF, .sent_at = ELECTORS_NOW};
    const dlocki_verdict verdict = dlocki_judge(flight.kind, false, 0, reply);
    node->factory->electors->hear(node, &flight, &verdict);
    return hides_time || hides_nodes;
}

static inline void electors_masters_case(void)
{
    struct masters masters = {.all = 1, .reachable = 1, .unsuspecting = 1, .heard = 1};
    masters.missed_ms = (int)DICE_NUMBER(0, 300, 60000);
    const int others = dice_one_in(32) ? MASTERS_MANY : dice(6);
    masters_line_write(&masters, "myself,master", 0, 0, " 100-199 [7->-a]");
    for (int i = 0; i < others; i++) {
        masters_draw(&masters);
    }
    FUZZ_CHECK(others < MASTERS_MANY || masters.length > MASTERS_LONG);

    struct nowhere world;
    dlock_factory *factory = electors_open(&world, "redis+cluster://n", masters.missed_ms);
    dlocki_node *node = &factory->node;
    const bool may_be_cut = dice_one_in(2);
    node->acks->roll.may_be_cut = may_be_cut;

    const bool cannot_tell = masters_reply(node, &masters);
    const int support = may_be_cut ? masters.heard : masters.unsuspecting;
    const int half = (masters.all + 1) / 2;
    const bool is_cut_off = !cannot_tell && masters.reachable < half && masters.has_timed_out;
    FUZZ_CHECK(electors_have_vouched(node) == (cannot_tell || support >= half));
    FUZZ_CHECK((node->acks->roll.rejoin_at > ELECTORS_NOW) == is_cut_off);
    dlock_close(factory);
}

static inline void electors_case(void)
{
    electors_sentinels_case();
    electors_masters_case();
}

#endif /* FUZZ_SMALL_ELECTORS_H */
