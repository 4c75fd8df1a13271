/* The copy of a reply as text: one value on each line, or the names in CLIENT LIST. */
#ifndef FUZZ_SMALL_COPY_H
#define FUZZ_SMALL_COPY_H

#include "fuzz/small/plain.h"

static inline void copy_values_write(struct draft *reply, struct draft *want)
{
    const int count = dice(10);   /* 0 = a single value, and no array */
    const bool has_modules = count > 0 && dice_one_in(4);
    if (count > 0) {
        draft_add(reply, "*%d\r\n", count + has_modules);
    }

    for (int i = 0; i == 0 || i < count; i++) {
        char value[8];
        dice_string(value, sizeof value - 1, "159");
        draft_add(want, "%s%s", i > 0 ? "\n" : "", value);
        if (dice_one_in(2)) {
            plain_bulk(reply, value);
        } else {
            draft_add(reply, ":%s\r\n", value);
        }
    }
    if (has_modules) {
        draft_add(reply, "%s\r\n", DICE_WORD("*-1", "*1\r\n:1", "*1\r\n*1\r\n*1\r\n:1"));
    }
}

static inline void copy_names_write(struct draft *reply, struct draft *want)
{
    struct draft list = {0};
    for (int left = dice(4); left > 0; left--) {
        const bool is_ours = !dice_one_in(4);
        const int length = (int)DICE_NUMBER(7, DLOCKI_OWN_NAME_MAX, DLOCKI_OWN_NAME_MAX + 1);
        draft_add(&list, "id=1 name=%s:%0*d age=1\n", is_ours ? "dlock" : "other", length - 6,
                  left);
        if (is_ours && length <= DLOCKI_OWN_NAME_MAX) {
            draft_add(want, "dlock:%0*d\n", length - 6, left);
        }
    }
    plain_bulk(reply, list.text);
}

static inline void copy_case(void)
{
    FUZZ_CHECK(dlocki_hiredis_check(NULL));   /* as dlock_open does, ahead of the first reply */

    struct draft draft = {0};
    struct draft want = {0};
    dlocki_text copy = {.sift = dice_one_in(3) ? dlocki_names_sift : NULL};
    if (copy.sift != NULL) {
        copy_names_write(&draft, &want);
    } else {
        copy_values_write(&draft, &want);
    }

    dlocki_reply reply;
    copy.size = want.length + (size_t)DICE_NUMBER(1, 200);
    copy.bytes = fuzz_copy("", 0, copy.size);
    plain_receive(&reply, &draft, &copy, false);
    DRAFT_CHECK(&draft, copy.length == want.length && strcmp(copy.bytes, want.text) == 0);
    DRAFT_CHECK(&draft, (reply.type == REDIS_REPLY_ARRAY) == (draft.text[0] == '*'));

    const struct draft nil = {5, "$-1\r\n"};
    plain_receive(&reply, &nil, &copy, dice_one_in(2));
    FUZZ_CHECK(reply.type == REDIS_REPLY_NIL && copy.length == 0);
    free(copy.bytes);
}

#endif /* FUZZ_SMALL_COPY_H */
