/* Draws what the electors know of our master, writes their replies, and computes if they vouch. */
#ifndef FUZZ_SMALL_ELECTORS_H
#define FUZZ_SMALL_ELECTORS_H

#include "fuzz/small/sentinel.h"

enum { ELECTORS_NOW = 1000000, ELECTORS_HEARD_MS = 2000, ELECTORS_PONG_MS = 500 };
enum { ELECTORS_VOUCH_MS = 1000, ELECTORS_PATIENCE_MS = 6000 };

/* How long ago was the only replica lost, and how long ago has the library noticed that? */
struct loss {
    int missed_ms;
    int noticed_ms;
};

static inline struct loss loss_draw(void)
{
    const int missed_ms = (int)DICE_NUMBER(0, 300, ELECTORS_HEARD_MS, 60000);
    return (struct loss){missed_ms, dice_one_in(2) ? missed_ms : missed_ms / 3};
}

static inline dlock_factory *electors_open(struct nowhere *world, const char *url, struct loss loss)
{
    dlock_factory *factory = plain_open(world, url);
    factory->now = world->now = ELECTORS_NOW;
    factory->node.acks->replicas = (dlocki_replicas){
        .info = {.is_readable = true, .listed = 1},
        .known = 1,
        .missed_at = ELECTORS_NOW - loss.missed_ms,
        .noticed_at = ELECTORS_NOW - loss.noticed_ms,
    };
    return factory;
}

static inline bool electors_have_vouched(const dlocki_node *node)
{
    return dlocki_replicas_accept(&node->acks->replicas, 0, ELECTORS_NOW);
}

/* --- sentinels */

enum { BALLOT_LISTED = 5, BALLOT_KNOWN = 8 };

/* What a sentinel that names our master has said. */
struct elector {
    bool is_connected;
    int age_ms;   /* since it has heard from the master */
    int peer_count;
    int peer_ages_ms[BALLOT_KNOWN];
};

struct ballot {
    struct loss loss;
    int listed;    /* in the URL                                */
    int known;     /* to each sentinel, itself included         */
    int quorum;
    int down_ms;
    int named;     /* the most replicas that one of them knows  */
    bool is_blind;
    bool lacks_peers;
    bool is_replacing;
    int voter_count;
    struct elector voters[BALLOT_LISTED];
};

/* The sentinels, by what they have heard within some time. */
struct tally {
    int vouchers;
    int doubters;
    int company;   /* the most that one voucher has heard, itself included */
};

static inline int ballot_fresh_ms(const struct ballot *ballot)
{
    return (int)dlocki_least(ballot->loss.missed_ms, ELECTORS_HEARD_MS);
}

static inline int ballot_age(const struct ballot *ballot)
{
    const int limit_ms = (int)DICE_NUMBER(ballot_fresh_ms(ballot), ballot_fresh_ms(ballot),
                                          ballot->loss.noticed_ms, ballot->down_ms);
    return (int)DICE_NUMBER(0, limit_ms, limit_ms + 1, 86400000);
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

/* Replies to SENTINEL SENTINELS. */
static inline void ballot_peers_reply(const struct ballot *ballot, dlocki_sentinel *sentinel,
                                      struct elector *voter)
{
    struct draft draft = {0};
    voter->peer_count = 0;
    draft_add(&draft, "*%d\r\n", ballot->known - 1);
    for (int i = 1; i < ballot->known; i++) {
        const int age_ms = ballot_age(ballot);
        draft_add(&draft, "*6\r\n");
        ballot_field(&draft, "last-ping-sent", 0);
        ballot_field(&draft, "last-ok-ping-reply", age_ms);
        ballot_field(&draft, "last-ping-reply", 0);
        voter->peer_ages_ms[voter->peer_count++] = age_ms;
    }

    ballot_reply(sentinel, &draft, DLOCKI_COMMAND_SELF, &sentinel->peers);
}

/* A denial must not make the ages in an earlier reply look new. */
static inline void ballot_peers_deny(const struct ballot *ballot, dlocki_sentinel *sentinel)
{
    ballot_peers_reply(ballot, sentinel, &(struct elector){0});
    sentinel->peers_at -= ballot_fresh_ms(ballot) + 1;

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
    draft_add(&draft, "*16\r\n");
    ballot_field(&draft, "port", epoch);
    plain_bulk(&draft, "flags");
    plain_bulk(&draft, leads_failover ? "o_down,master,failover_in_progress" : "master");
    ballot_field(&draft, age_ms >= 0 ? "last-ok-ping-reply" : "last-ping-reply", abs(age_ms));
    ballot_field(&draft, "down-after-milliseconds", ballot->down_ms);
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
    const bool hides_peers = dice_one_in(8);
    struct elector voter = {.is_connected = !dice_one_in(4)};
    voter.age_ms = dice_one_in(24) ? -1 : ballot_age(ballot);

    sentinel->link.state = DLOCKI_LINK_OPEN;
    for (int left = hides_peers ? 0 : dice(3); left > 0; left--) {   /* only the last one counts */
        ballot_peers_reply(ballot, sentinel, &voter);
    }
    if (hides_peers) {
        ballot_peers_deny(ballot, sentinel);
    }
    ballot_vote(ballot, sentinel, names_ours ? 1 : 2, voter.age_ms);
    sentinel->link.state = voter.is_connected ? DLOCKI_LINK_OPEN : DLOCKI_LINK_DOWN;

    if (names_ours) {
        ballot->is_blind |= voter.age_ms < 0;
        ballot->lacks_peers |= hides_peers;
        ballot->voters[ballot->voter_count++] = voter;
    }
}

static inline struct tally ballot_tally(const struct ballot *ballot, int within_ms)
{
    struct tally tally = {0};
    for (int i = 0; i < ballot->voter_count; i++) {
        const struct elector *voter = &ballot->voters[i];
        int company = 1;
        for (int j = 0; j < voter->peer_count; j++) {
            company += voter->peer_ages_ms[j] <= within_ms;
        }

        const bool vouches = voter->age_ms <= within_ms;
        tally.vouchers += vouches;
        tally.doubters += !vouches && voter->is_connected;
        tally.company = (int)dlocki_most(tally.company, vouches ? company : 0);
    }
    return tally;
}

/* Sentinels that have forgotten each other are still as many as the URL and the quorum show. */
static inline int ballot_electorate(const struct ballot *ballot)
{
    const int shown = (int)dlocki_least(ballot->listed, 2 * ballot->quorum - 1);
    const int by_quorum = ballot->quorum > 2 ? 2 * ballot->quorum - 1 : 3;
    const int presumed = (int)dlocki_most(ballot->listed, ballot->lacks_peers ? 0 : by_quorum);
    return ballot->known < shown ? shown : (int)dlocki_least(ballot->known, presumed);
}

static inline bool tally_vouches(const struct ballot *ballot, struct tally tally)
{
    const int half = (ballot_electorate(ballot) + 1) / 2;
    const bool lists_all = ballot->listed >= ballot_electorate(ballot);
    const bool has_vouchers = tally.vouchers >= half || !(lists_all || ballot->lacks_peers);
    const bool has_half = has_vouchers && (tally.company >= half || ballot->lacks_peers);
    const bool is_doubted = ballot->is_replacing || tally.doubters >= ballot->quorum;
    return ballot->is_blind || ((has_half || tally.vouchers > half) && !is_doubted);
}

/* A minority of the URL's sentinels must also have heard since the library noticed the loss. */
static inline bool ballot_vouches(const struct ballot *ballot, int within_ms)
{
    struct tally tally = ballot_tally(ballot, within_ms);
    if (tally.vouchers < (ballot->listed + 1) / 2) {
        tally = ballot_tally(ballot, (int)dlocki_least(within_ms, ballot->loss.noticed_ms));
    }
    return tally_vouches(ballot, tally);
}

/* `held_ms` is the time for which a reply has been held back. Old evidence must be from after the
 * loss, and lasts only until the sentinels could call the master down. */
static inline void ballot_silence_check(const struct ballot *ballot,
                                        const dlocki_replicas *replicas, int held_ms)
{
    const int silence_ms = (int)dlocki_most(ballot->down_ms, ELECTORS_HEARD_MS);
    const bool was_heard = ballot_vouches(ballot, ballot_fresh_ms(ballot)) ||
                           tally_vouches(ballot, ballot_tally(ballot, silence_ms));
    const bool is_cut_off = !was_heard && !ballot->is_replacing && held_ms >= ELECTORS_VOUCH_MS;
    FUZZ_CHECK((replicas->rejoin_at > ELECTORS_NOW) == is_cut_off);

    if (replicas->no_election_until != 0) {
        const int age_ms = (int)(ELECTORS_NOW + ballot->down_ms - replicas->no_election_until);
        FUZZ_CHECK(age_ms <= ballot->loss.missed_ms && ballot_vouches(ballot, age_ms));
    }
    FUZZ_CHECK(replicas->no_failover_until <=
               ELECTORS_NOW - ELECTORS_HEARD_MS +
                   dlocki_least(ballot->down_ms, ELECTORS_PATIENCE_MS));
}

static inline struct ballot ballot_draw(void)
{
    struct ballot ballot = {.loss = loss_draw()};
    ballot.listed = 1 + dice(BALLOT_LISTED);
    ballot.known = dice_one_in(4) ? 1 + dice(ballot.listed) : ballot.listed + dice(4);
    ballot.quorum = 1 + dice(4);
    ballot.down_ms = (int)DICE_NUMBER(1000, 5000, 30000);
    return ballot;
}

static inline void electors_sentinels_case(void)
{
    struct ballot ballot = ballot_draw();
    char url[64];
    struct nowhere world;
    snprintf(url, sizeof url, "redis+sentinel://%.*s/main", 2 * ballot.listed - 1, "a,b,c,d,e");
    dlock_factory *factory = electors_open(&world, url, ballot.loss);
    dlocki_node *node = &factory->node;
    node->place = (dlocki_place){.host = "m", .port = 1};
    node->sentinels->epoch = 1;

    /* A sentinel that has never replied counts only towards the total. */
    for (int i = dice_one_in(4); i < ballot.listed; i++) {
        ballot_sentinel_draw(&ballot, sentinel_at(node, i));
    }

    const int held_ms = ELECTORS_VOUCH_MS - dice(2);
    node->acks->kept->flight.sent_at = ELECTORS_NOW - held_ms;
    factory->electors->recall(node);
    FUZZ_CHECK(electors_have_vouched(node) == ballot_vouches(&ballot, ballot_fresh_ms(&ballot)));
    FUZZ_CHECK(factory->electors->replicas(node) == ballot.named);
    ballot_silence_check(&ballot, &node->acks->replicas, held_ms);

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
    int64_t quiet_ms;   /* the longest silence of a master that owes no pong */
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
    masters->quiet_ms = dlocki_most(masters->quiet_ms, owed_ms < 0 ? age_ms : 0);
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
    node->acks->masters.sift = dlocki_masters_sift;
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

/* Puts other masters into the library's map. True: half of all have replied to it since it noticed
 * the loss. Ours is one of them. */
static inline bool masters_map_draw(dlock_factory *factory, struct loss loss)
{
    dlocki_cluster *cluster = factory->cluster;
    int all = 1;
    int reached = 1;
    for (int left = dice(4); left > 0; left--) {
        dlocki_member *member = &cluster->members[cluster->count++];
        *member = (dlocki_member){.place = {.host = "m", .port = left}, .listed = true};
        member->is_master = !dice_one_in(6);

        const bool has_replied = dice_one_in(3);
        if (has_replied || dice_one_in(2)) {
            dlocki_node *other = dlocki_member_node(factory, member);
            other->reached_at = ELECTORS_NOW - loss.noticed_ms - !has_replied;
        }
        all += member->is_master;
        reached += member->is_master && has_replied;
    }
    return reached >= (all + 1) / 2;
}

/* The node timeout is at least twice the time for which a master has needed no ping. A stall of the
 * reply is no such time. */
static inline void masters_patience_check(const struct masters *masters, const dlocki_node *node,
                                          bool cannot_tell)
{
    const int64_t stall_ms = node->factory->now - ELECTORS_NOW;
    const int64_t proven_ms = masters->quiet_ms - stall_ms - ELECTORS_PONG_MS;
    const bool is_unsuspected = !cannot_tell && masters->unsuspecting >= (masters->all + 1) / 2;
    const int64_t want_ms = is_unsuspected ? dlocki_least(proven_ms, ELECTORS_PATIENCE_MS) : 0;
    const int64_t got_ms = node->acks->replicas.no_failover_until - ELECTORS_NOW;
    FUZZ_CHECK(want_ms > 0 ? got_ms == want_ms : got_ms <= 0);
}

static inline struct masters masters_list_draw(struct loss loss)
{
    struct masters masters = {
        .missed_ms = loss.missed_ms, .all = 1, .reachable = 1, .unsuspecting = 1, .heard = 1};
    const int others = dice_one_in(32) ? MASTERS_MANY : dice(6);
    masters_line_write(&masters, "myself,master", 0, 0, " 100-199 [7->-a]");
    for (int i = 0; i < others; i++) {
        masters_draw(&masters);
    }
    FUZZ_CHECK(others < MASTERS_MANY || masters.length > MASTERS_LONG);
    return masters;
}

static inline void electors_masters_case(void)
{
    const struct loss loss = loss_draw();
    const struct masters masters = masters_list_draw(loss);
    struct nowhere world;
    dlock_factory *factory = electors_open(&world, "redis+cluster://n", loss);
    dlocki_node *node = dlocki_member_node(factory, factory->cluster->members);
    FUZZ_CHECK(node == &factory->node);

    const bool may_be_cut = dice_one_in(2);
    const bool reaches_half = masters_map_draw(factory, loss);
    node->acks->replicas.may_be_cut = may_be_cut;
    factory->now = world.now = ELECTORS_NOW + DICE_NUMBER(0, 0, 700);

    const bool cannot_tell = masters_reply(node, &masters);
    const int support = may_be_cut ? masters.heard : masters.unsuspecting;
    const int half = (masters.all + 1) / 2;
    const bool is_cut_off = !cannot_tell && masters.reachable < half && masters.has_timed_out;
    FUZZ_CHECK(electors_have_vouched(node) == (cannot_tell || (support >= half && reaches_half)));
    FUZZ_CHECK((node->acks->replicas.rejoin_at > ELECTORS_NOW) == is_cut_off);
    masters_patience_check(&masters, node, cannot_tell);
    dlock_close(factory);
}

static inline void electors_case(void)
{
    electors_sentinels_case();
    electors_masters_case();
}

#endif /* FUZZ_SMALL_ELECTORS_H */
