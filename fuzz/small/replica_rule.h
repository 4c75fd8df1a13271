/* Gives the rule for replicas a series of events: counts, and replies of WAIT and the electors. The
 * model keeps only what the events prove, and bounds from both sides which writes may count. */
#ifndef FUZZ_SMALL_REPLICA_RULE_H
#define FUZZ_SMALL_REPLICA_RULE_H

#include "fuzz/small/replication_info.h"

enum { RULE_EVENTS = 40, RULE_REPLICAS = 3 };
enum {
    RULE_VOUCH_MS = 1000,
    RULE_RECOUNT_MS = 5000,
    RULE_REJOIN_MS = 5000,
    RULE_BACKOFF_MS = 16000
};

struct rule_model {
    dlocki_replicas replicas;
    int64_t now;
    dlocki_replication_info info;   /* the last one                                              */
    int known;              /* the most replicas since the electors have last heard      */
    int proven;             /* they have confirmed the last WAIT, and are still there    */
    bool may_be_cut;        /* a replica is silent, or has failed since the last count  */
    int64_t vouched_until;     /* at the latest                                             */
    int64_t rejoin_at;      /* no vouching counts earlier: the master was cut off   */
    int64_t short_at;       /* when a WAIT last fell short                               */
};

static inline void rule_replica_write(struct draft *info, dlocki_replication_info *want, int number,
                                      int64_t written)
{
    if (dice_one_in(16)) {   /* as from Kvrocks */
        draft_add(info, "slave%d:ip=::1,port=1,offset=7,lag=0\r\n", number);
        want->responsive++;
        return;
    }

    const char *state = dice_one_in(8) ? DICE_WORD("wait_bgsave", "send_bulk") : "online";
    const int64_t offset = written > 0 ? DICE_NUMBER(0, 1, 700, 700, 900, PLAIN_EXACT) : 0;
    const int64_t lag_s = dice_one_in(4) ? DICE_NUMBER(2, 3, 60, INT32_MAX) : dice(2);
    draft_add(info, "slave%d:ip=::1,port=1,state=%s,offset=%" PRId64 ",lag=%" PRId64 "%s\r\n",
              number, state, offset, lag_s, DICE_WORD("", ",type=replica"));
    if (strcmp(state, "online") == 0) {
        replication_add(want, offset, lag_s, written);
    }
}

/* Writes a valid reply to INFO replication, and checks what the library reads from it. */
static inline dlocki_replication_info rule_info_draw(void)
{
    const int64_t written =
        DICE_NUMBER(0, REPLICATION_YOUNG_BYTES - 1, REPLICATION_YOUNG_BYTES, PLAIN_EXACT);
    dlocki_replication_info want = replication_of(dice_one_in(32) ? 12 : dice(RULE_REPLICAS + 1));
    struct draft info = {0};
    draft_add(&info, "# Replication\r\nrole:master\r\nconnected_slaves:%d\r\n", want.listed);
    for (int i = 0; i < want.listed; i++) {
        rule_replica_write(&info, &want, i, written);
    }
    draft_add(&info, "master_repl_offset:%" PRId64 "\r\nsecond_repl_offset:-1\r\n", written);

    const bool has_backlog = dice_one_in(2);
    draft_add(&info, "repl_backlog_active:%d\r\n", has_backlog);
    want.had_replica = has_backlog && written < REPLICATION_YOUNG_BYTES;

    const dlocki_replication_info got = dlocki_replication_info_read(info.text);
    DRAFT_CHECK(&info, replication_equals(&got, &want));
    return want;
}

/* No more replicas than these are left. Vouching from before a loss does not cover that loss. */
static inline bool rule_loses(struct rule_model *model, int left)
{
    const bool is_loss = left < model->proven;
    if (is_loss) {
        model->proven = left;
        model->vouched_until = 0;
        FUZZ_CHECK(model->replicas.noticed_at == model->now);
    }
    return is_loss;
}

static inline void rule_count(struct rule_model *model)
{
    const dlocki_replicas *replicas = &model->replicas;
    const dlocki_replication_info info = dice_one_in(2) ? rule_info_draw() : model->info;
    const int named = dice_one_in(4) ? dice(RULE_REPLICAS + 1) : 0;
    if (!info.is_readable) {
        return;
    }

    dlocki_replicas_count(&model->replicas, &info, named, model->now);
    const bool has_hung_up = info.responsive + info.silent < model->proven;
    (void)rule_loses(model, info.responsive);
    if (!model->info.is_readable && info.had_replica && model->known == 0) {
        model->known = 1;   /* it may have left before the electors have listed it */
    }
    model->info = info;
    model->may_be_cut = info.silent > 0;
    model->known = (int)dlocki_most(model->known, dlocki_most(info.listed, named));

    const bool is_rested = model->now - model->short_at >= RULE_BACKOFF_MS;
    const int next_ms = replicas->wanted < model->known ? RULE_VOUCH_MS : RULE_RECOUNT_MS;
    FUZZ_CHECK(!has_hung_up || replicas->missed_at == model->now);
    FUZZ_CHECK(!is_rested || replicas->wanted == info.responsive);
    FUZZ_CHECK(!dlocki_count_is_due(replicas, model->now + next_ms - 1));
    FUZZ_CHECK(dlocki_count_is_due(replicas, model->now + next_ms));
}

/* A server may report more replicas than WAIT has asked for. */
static inline void rule_confirm(struct rule_model *model)
{
    const int wanted = model->replicas.wanted;
    const int64_t confirmed =
        dice_one_in(2) ? wanted : DICE_NUMBER(0, 0, 1, 2, 3, INT64_C(1) << 32);
    const int counted = (int)dlocki_least(confirmed, wanted);
    dlocki_replicas_confirm(&model->replicas, confirmed, model->now);

    if (rule_loses(model, counted)) {
        model->may_be_cut = true;
        FUZZ_CHECK(model->replicas.missed_at == model->now);
    }
    model->proven = counted;
    model->short_at = counted < wanted ? model->now : model->short_at;
    FUZZ_CHECK(model->replicas.wanted == counted);   /* or each WAIT would last until its timeout */
}

static inline void rule_hear(struct rule_model *model)
{
    const int usual =
        (int)DICE_NUMBER(DLOCKI_VOUCH_NONE, DLOCKI_VOUCH_UNSUSPECTING, DLOCKI_VOUCH_HEARD);
    const int vouch = dice_one_in(8) ? DLOCKI_VOUCH_CUT_OFF : usual;
    const bool has_heard = vouch == DLOCKI_VOUCH_HEARD;
    const int named = dice(RULE_REPLICAS + 1);
    dlocki_replicas_hear(&model->replicas, vouch, named, model->now);

    if (vouch == DLOCKI_VOUCH_CUT_OFF) {
        model->rejoin_at = model->now + RULE_REJOIN_MS;
    }
    if (model->now < model->rejoin_at) {
        return;
    }

    if (has_heard) {
        model->known = (int)dlocki_most(model->info.listed, named);
    }
    if (has_heard || (vouch == DLOCKI_VOUCH_UNSUSPECTING && !model->may_be_cut)) {
        model->vouched_until = model->now + RULE_VOUCH_MS;
    }
    if (has_heard && model->info.is_readable) {
        FUZZ_CHECK(!dlocki_replicas_need_vouch(&model->replicas, model->now + RULE_VOUCH_MS - 1));
    }
}

static inline void rule_check(const struct rule_model *model)
{
    const dlocki_replicas *replicas = &model->replicas;
    const bool is_counted = model->info.is_readable;
    const int least = model->now < model->vouched_until ? model->proven : model->known;
    FUZZ_CHECK(model->proven <= replicas->trusted && replicas->trusted <= replicas->wanted);
    FUZZ_CHECK(replicas->wanted <= model->info.responsive && replicas->missed_at <= model->now);

    FUZZ_CHECK(least == 0 || !dlocki_replicas_accept(replicas, least - 1, model->now));
    FUZZ_CHECK(dlocki_replicas_accept(replicas, model->known, model->now) == is_counted);

    /* Otherwise a reply would be held back while the library asks neither replicas nor electors. */
    FUZZ_CHECK(dlocki_replicas_need_vouch(replicas, model->now) !=
               dlocki_replicas_accept(replicas, replicas->wanted, model->now));
}

/* A count that cannot be read turns the rule off, whatever came before or comes after. */
static inline void rule_off_check(struct rule_model *model)
{
    const dlocki_replication_info info =
        dlocki_replication_info_read("NOPERM this user has no permissions");
    dlocki_replicas_count(&model->replicas, &info, 1, model->now);
    dlocki_replicas_confirm(&model->replicas, 0, model->now);
    dlocki_replicas_hear(&model->replicas, DLOCKI_VOUCH_NONE, 1, model->now);

    FUZZ_CHECK(dlocki_replicas_accept(&model->replicas, 0, model->now) &&
               model->replicas.wanted == 0);
    FUZZ_CHECK(!dlocki_replicas_need_vouch(&model->replicas, model->now));
    FUZZ_CHECK(!dlocki_count_is_due(&model->replicas, model->now + RULE_RECOUNT_MS));
}

static inline void rule_case(void)
{
    static void (*const events[])(struct rule_model *) = {rule_count, rule_confirm, rule_hear};
    struct rule_model model = {.now = 1000000};
    for (int i = 0; i < RULE_EVENTS; i++) {
        const int64_t missed_at = model.replicas.missed_at;
        DICE_AMONG(events)(&model);
        FUZZ_CHECK(model.replicas.missed_at >= missed_at);
        rule_check(&model);

        model.now += DICE_NUMBER(0, 0, 1, 250, 250, 999, 1000, 3001, 5000, 16000);
        rule_check(&model);
    }
    rule_off_check(&model);
}

#endif /* FUZZ_SMALL_REPLICA_RULE_H */
