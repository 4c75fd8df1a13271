/* Errors of servers and proxies, in each wrapping that a script can give them. */
#ifndef FUZZ_SMALL_ERROR_H
#define FUZZ_SMALL_ERROR_H

#include "fuzz/small/plain.h"

static inline void error_expect(const struct draft *draft, int kind, int cause)
{
    dlocki_reply reply = {.type = REDIS_REPLY_ERROR};
    snprintf(reply.text, sizeof reply.text, "%.200s", draft->text);
    const int command = (int)DICE_NUMBER(DLOCKI_COMMAND_ASK, DLOCKI_COMMAND_LIST);
    const dlocki_verdict got = dlocki_judge(command, true, 1, &reply);

    DRAFT_CHECK(draft, got.kind == kind && got.cause == cause);
    DRAFT_CHECK(draft,
                got.elsewhere == (cause == DLOCKI_CAUSE_REPLICA || cause == DLOCKI_CAUSE_ORPHAN));
    DRAFT_CHECK(draft, dlocki_may_have_run(&got) == (cause == DLOCKI_CAUSE_OTHER_ERROR ||
                                                     cause == DLOCKI_CAUSE_LOST_BACKEND));
}

/* The table is the library's, so this checks only how a row is found. */
static inline void error_of_server(struct draft *draft)
{
    const dlocki_error_class *row = &DICE_AMONG(dlocki_error_classes);
    const bool is_about_time = dice_one_in(4);
    const bool may_omit_err = plain_begins(row->begins, "ERR ");
    const bool is_word = strchr(row->begins, ' ') == NULL;
    const bool is_longer_word = is_word && dice_one_in(4);

    draft_add(draft, "%s", is_about_time ? DICE_WORD("NOTIME ", "NOTIME -") : "");
    draft_add(draft, "%s",
              DICE_WORD("", "", "@user_script: 1: -", "@user_script:9: ",
                        "ERR Error running script (call to f_1): @user_script:1: "
                        "@user_script: 1: -"));
    draft_add(draft, "%s", row->begins + (may_omit_err && dice_one_in(2) ? strlen("ERR ") : 0));
    draft_add(draft, "%s", is_longer_word ? "X" : DICE_WORD("", " 'get'", " at @user_script:1"));

    if (is_about_time && (is_longer_word || row->kind != DLOCKI_VERDICT_LATER)) {
        error_expect(draft, DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_NO_TIME);
    } else if (is_longer_word) {
        error_expect(draft, DLOCKI_VERDICT_DOUBT, DLOCKI_CAUSE_OTHER_ERROR);
    } else {
        error_expect(draft, row->kind, row->cause);
    }
}

static inline void error_of_proxy(struct draft *draft)
{
    const struct dlocki_proxy_error *row = &DICE_AMONG(dlocki_proxy_errors);
    draft_add(draft, "%s", row->text);
    error_expect(draft, DLOCKI_VERDICT_LATER, row->cause);

    draft_add(draft, " for 'eval'");
    error_expect(draft, DLOCKI_VERDICT_DOUBT, DLOCKI_CAUSE_OTHER_ERROR);

    draft_add(draft, " while the cluster is down");
    error_expect(draft, DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_DOWN);
}

static inline void error_case(void)
{
    struct draft draft = {0};
    if (dice_one_in(8)) {
        draft_add(&draft, "%s ", DICE_WORD("NOPERM", "ERR unknown", "not allowed", "unsupported"));
        draft_add(&draft, "%s", DICE_WORD("'eval'", "`EVALSHA`, with 'x'"));
        error_expect(&draft, DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_SCRIPTLESS);
    } else if (dice_one_in(8)) {
        error_of_proxy(&draft);
    } else {
        error_of_server(&draft);
    }
}

#endif /* FUZZ_SMALL_ERROR_H */
