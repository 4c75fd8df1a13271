/* The replies to INFO replication in one outage, and what each says about a failover. */
#ifndef FUZZ_SMALL_FAILOVER_H
#define FUZZ_SMALL_FAILOVER_H

#include "fuzz/small/plain.h"

struct failover_info {
    int64_t replicas;   /* -1 = it has no valid number */
    bool denies_backlog;
};

/* Fields whose names only end in the same way must not count. */
static inline struct failover_info failover_info_write(struct draft *draft)
{
    const char *replicas =
        DICE_WORD("0", "0", "0", "0", "1", "2", "32767", "32768", "4294967296", "", "-1", "0x");
    const char *backlog = DICE_WORD("0", "0", "0", "1", "");
    const bool has_replicas = !dice_one_in(8);
    const bool has_backlog = !dice_one_in(8);

    draft_add(draft, "# Replication\r\nrole:master\r\n");
    draft_add(draft, "%sconnected_slaves:%s\r\n", has_replicas ? "" : "dis", replicas);
    draft_add(draft, "%srepl_backlog_active:%s", has_backlog ? "" : "old_", backlog);
    draft_add(draft, "%s", DICE_WORD("", "\r\n"));

    const int64_t number = has_replicas ? expected_number(plain_input(replicas), 32767) : -1;
    return (struct failover_info){number, has_backlog && backlog[0] == '0'};
}

static inline int failover_risk(struct failover_info info, int64_t replicas_before)
{
    if (info.replicas >= 0 && info.replicas < replicas_before) {
        return DLOCKI_RISK_HIGH;
    }
    if (info.replicas != 0 || !info.denies_backlog) {
        return DLOCKI_RISK_UNKNOWN;
    }
    return DLOCKI_RISK_LOW;
}

enum { FAILOVER_REDIALS = 5 };

/* The silence that causes a redial, as "Redials" in docs/contributing/protocol.md has it. */
static inline int64_t failover_limit_ms(int risk, int redials)
{
    if (risk == DLOCKI_RISK_LOW) {
        return redials == 0 ? 10000 : 40000;
    }
    if (risk == DLOCKI_RISK_HIGH || redials == 0) {
        return 0;
    }
    return INT64_C(5000) << (redials - 1);
}

/* Ends a silence at, or just under, the length that causes a redial. */
static inline void failover_redial_check(dlocki_link *link, int risk)
{
    const int redials = dice(FAILOVER_REDIALS + 1);
    const bool has_one_left = redials < FAILOVER_REDIALS;
    const bool is_short = dice_one_in(2);
    const int64_t limit_ms = has_one_left ? failover_limit_ms(risk, redials) : 100000;

    link->silence.is_open = true;
    link->silence.redials = redials;
    link->silence.began_at = link->node->factory->now - limit_ms + is_short;

    const bool must_redial = has_one_left && !is_short;
    FUZZ_CHECK(dlocki_redial_decide(link, risk) == must_redial);
    FUZZ_CHECK(!link->silence.is_open && link->silence.redials == redials + must_redial);
}

static inline void failover_case(void)
{
    struct nowhere world;
    dlock_factory *factory = plain_open(&world, "redis://h");
    dlocki_link *link = &factory->node.link;
    int64_t replicas = 0;

    for (int i = 0; i < 4; i++) {
        struct draft draft = {0};
        const struct failover_info info = failover_info_write(&draft);

        char *text = fuzz_copy(draft.text, draft.length, 1);
        const int risk = dlocki_failover_risk_read(&link->silence, text);
        free(text);
        DRAFT_CHECK(&draft, risk == failover_risk(info, replicas));

        replicas = info.replicas >= 0 ? info.replicas : replicas;
        failover_redial_check(link, risk);
    }
    dlock_close(factory);
}

#endif /* FUZZ_SMALL_FAILOVER_H */
