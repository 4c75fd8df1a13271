/* Gives the roll a series of events: replies to INFO and to WAIT, and the electors' word. The model
 * keeps only what the events prove, and bounds from both sides which writes may count. */
#ifndef FUZZ_SMALL_ROLL_H
#define FUZZ_SMALL_ROLL_H

#include "fuzz/small/census.h"

enum { ROLL_EVENTS = 40, ROLL_REPLICAS = 3 };
enum { ROLL_WORD_MS = 1000, ROLL_CENSUS_MS = 5000, ROLL_REJOIN_MS = 5000, ROLL_BACKOFF_MS = 16000 };

struct roll_model {
    dlocki_roll roll;
    int64_t now;
    dlocki_census census;   /* the last one                                              */
    int known;              /* the most replicas since the electors have last heard      */
    int proven;             /* they have confirmed the last WAIT, and are still there    */
    bool may_be_cut;        /* a replica is silent, or has failed since the last census  */
    int64_t word_until;     /* at the latest                                             */
    int64_t rejoin_at;      /* no word counts earlier, because the master was cut off    */
    int64_t short_at;       /* when a WAIT last fell short                               */
};

static inline void roll_replica_write(struct draft *info, dlocki_census *want, int number,
                                      int64_t written)
{
    const char *state = dice_one_in(8) ? DICE_WORD("wait_bgsave", "send_bulk") : "online";
    const int64_t offset = written > 0 ? DICE_NUMBER(0, 1, 700, 700, 900, PLAIN_EXACT) : 0;
    const int64_t lag_s = dice_one_in(4) ? DICE_NUMBER(2, 3, 60, INT32_MAX) : dice(2);
    draft_add(info, "slave%d:ip=::1,port=1,state=%s,offset=%" PRId64 ",lag=%" PRId64 "%s\r\n",
              number, state, offset, lag_s, DICE_WORD("", ",type=replica"));
    if (strcmp(state, "online") == 0) {
        census_add(want, offset, lag_s, written);
    }
}

/* Writes a valid reply to INFO replication, and checks what the library reads from it. */
static inline dlocki_census roll_census_draw(void)
{
    const int64_t written = DICE_NUMBER(0, CENSUS_YOUNG_BYTES - 1, CENSUS_YOUNG_BYTES, PLAIN_EXACT);
    dlocki_census want = census_of(dice_one_in(32) ? 12 : dice(ROLL_REPLICAS + 1));
    struct draft info = {0};
    draft_add(&info, "# Replication\r\nrole:master\r\nconnected_slaves:%d\r\n", want.listed);
    for (int i = 0; i < want.listed; i++) {
        roll_replica_write(&info, &want, i, written);
    }
    draft_add(&info, "master_repl_offset:%" PRId64 "\r\nsecond_repl_offset:-1\r\n", written);

    const dlocki_census got = dlocki_census_read(info.text);
    DRAFT_CHECK(&info, census_equals(&got, &want));
    return want;
}

/* No more replicas than these are left. A word from before a loss does not cover that loss. */
static inline bool roll_loses(struct roll_model *model, int left)
{
    const bool is_loss = left < model->proven;
    if (is_loss) {
        model->proven = left;
        model->word_until = 0;
    }
    return is_loss;
}

static inline void roll_count(struct roll_model *model)
{
    const dlocki_roll *roll = &model->roll;
    const dlocki_census census = dice_one_in(2) ? roll_census_draw() : model->census;
    const int named = dice_one_in(4) ? dice(ROLL_REPLICAS + 1) : 0;
    if (!census.is_readable) {
        return;
    }

    dlocki_roll_count(&model->roll, &census, named, model->now);
    const bool has_hung_up = census.responsive + census.silent < model->proven;
    (void)roll_loses(model, census.responsive);
    model->census = census;
    model->may_be_cut = census.silent > 0;
    model->known = (int)dlocki_most(model->known, dlocki_most(census.listed, named));

    const bool is_rested = model->now - model->short_at >= ROLL_BACKOFF_MS;
    const int next_ms = roll->wanted < model->known ? ROLL_WORD_MS : ROLL_CENSUS_MS;
    FUZZ_CHECK(!has_hung_up || roll->missed_at == model->now);
    FUZZ_CHECK(!is_rested || roll->wanted == census.responsive);
    FUZZ_CHECK(!dlocki_census_is_due(roll, model->now + next_ms - 1));
    FUZZ_CHECK(dlocki_census_is_due(roll, model->now + next_ms));
}

/* A server may report more replicas than WAIT has asked for. */
static inline void roll_confirm(struct roll_model *model)
{
    const int wanted = model->roll.wanted;
    const int64_t confirmed =
        dice_one_in(2) ? wanted : DICE_NUMBER(0, 0, 1, 2, 3, INT64_C(1) << 32);
    const int counted = (int)dlocki_least(confirmed, wanted);
    dlocki_roll_confirm(&model->roll, confirmed, model->now);

    if (roll_loses(model, counted)) {
        model->may_be_cut = true;
        FUZZ_CHECK(model->roll.missed_at == model->now);
    }
    model->proven = counted;
    model->short_at = counted < wanted ? model->now : model->short_at;
    FUZZ_CHECK(model->roll.wanted == counted);   /* or each WAIT would last until its timeout */
}

static inline void roll_hear(struct roll_model *model)
{
    const int usual =
        (int)DICE_NUMBER(DLOCKI_WORD_NONE, DLOCKI_WORD_UNSUSPECTING, DLOCKI_WORD_HEARD);
    const int word = dice_one_in(8) ? DLOCKI_WORD_CUT : usual;
    const bool has_heard = word == DLOCKI_WORD_HEARD;
    const int named = dice(ROLL_REPLICAS + 1);
    dlocki_roll_hear(&model->roll, word, named, model->now);

    if (word == DLOCKI_WORD_CUT) {
        model->rejoin_at = model->now + ROLL_REJOIN_MS;
    }
    if (model->now < model->rejoin_at) {
        return;
    }

    if (has_heard) {
        model->known = (int)dlocki_most(model->census.listed, named);
    }
    if (has_heard || (word == DLOCKI_WORD_UNSUSPECTING && !model->may_be_cut)) {
        model->word_until = model->now + ROLL_WORD_MS;
    }
    if (has_heard && model->census.is_readable) {
        FUZZ_CHECK(!dlocki_roll_needs_word(&model->roll, model->now + ROLL_WORD_MS - 1));
    }
}

static inline void roll_check(const struct roll_model *model)
{
    const dlocki_roll *roll = &model->roll;
    const bool is_counted = model->census.is_readable;
    const int least = model->now < model->word_until ? model->proven : model->known;
    FUZZ_CHECK(model->proven <= roll->trusted && roll->trusted <= roll->wanted);
    FUZZ_CHECK(roll->wanted <= model->census.responsive && roll->missed_at <= model->now);

    FUZZ_CHECK(least == 0 || !dlocki_roll_accepts(roll, least - 1, model->now));
    FUZZ_CHECK(dlocki_roll_accepts(roll, model->known, model->now) == is_counted);

    /* Otherwise a reply would be held back while the library asks neither replicas nor electors. */
    FUZZ_CHECK(dlocki_roll_needs_word(roll, model->now) !=
               dlocki_roll_accepts(roll, roll->wanted, model->now));
}

/* A census that cannot be read turns the rule off, whatever came before or comes after. */
static inline void roll_off_check(struct roll_model *model)
{
    const dlocki_census census = dlocki_census_read("NOPERM this user has no permissions");
    dlocki_roll_count(&model->roll, &census, 1, model->now);
    dlocki_roll_confirm(&model->roll, 0, model->now);
    dlocki_roll_hear(&model->roll, DLOCKI_WORD_NONE, 1, model->now);

    FUZZ_CHECK(dlocki_roll_accepts(&model->roll, 0, model->now) && model->roll.wanted == 0);
    FUZZ_CHECK(!dlocki_roll_needs_word(&model->roll, model->now));
    FUZZ_CHECK(!dlocki_census_is_due(&model->roll, model->now + ROLL_CENSUS_MS));
}

static inline void roll_case(void)
{
    static void (*const events[])(struct roll_model *) = {roll_count, roll_confirm, roll_hear};
    struct roll_model model = {.now = 1000000};
    for (int i = 0; i < ROLL_EVENTS; i++) {
        const int64_t missed_at = model.roll.missed_at;
        DICE_AMONG(events)(&model);
        FUZZ_CHECK(model.roll.missed_at >= missed_at);
        roll_check(&model);

        model.now += DICE_NUMBER(0, 0, 1, 250, 250, 999, 1000, 3001, 5000, 16000);
        roll_check(&model);
    }
    roll_off_check(&model);
}

#endif /* FUZZ_SMALL_ROLL_H */
