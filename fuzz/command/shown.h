/* Cases for what the command shows: characters, cut keys, durations and a server's words. */
#ifndef FUZZ_CLI_SHOWN_H
#define FUZZ_CLI_SHOWN_H

#include "fuzz/command/calls.h"

/* Writes a code in this many bytes, even if UTF-8 demands fewer. */
static inline void character_write(char *bytes, size_t size, int64_t code)
{
    static const uint8_t marks[] = {0, 0, 0xc0, 0xe0, 0xf0};
    for (size_t i = size - 1; i > 0; i--, code /= 64) {
        bytes[i] = (char)(0x80 + code % 64);
    }
    bytes[0] = (char)(marks[size] + code);
}

static inline void character_case(void)
{
    enum { SHOWN, HIDDEN, INVALID };
    const int64_t shown =
        DICE_NUMBER(' ', '~', 0xa0, 0x7ff, 0x800, 0x1000, 0xd7ff, 0xe000, 0x10000, 0x10ffff);
    const int64_t hidden = DICE_NUMBER(0, 0x1f, 0x7f, 0x80, 0x9f, 0x202e, 0xffff);
    const int64_t codes[] = {shown, hidden, DICE_NUMBER(0xd800, 0xdfff, 0x110000)};
    int kind = dice(3);
    const int64_t code = codes[kind];
    size_t size = 1u + (code > 0x7f) + (code > 0x7ff) + (code > 0xffff);
    if (size < 4 && dice_one_in(8)) {
        size++;
        kind = INVALID;
    }

    char bytes[5] = "";
    character_write(bytes, size, code);
    FUZZ_CHECK(text_is_utf8(bytes, size) == (kind != INVALID));
    FUZZ_CHECK(size == 1 || !text_is_utf8(bytes + size - 1, 1));
    FUZZ_CHECK(kind != SHOWN || text_width(bytes) == (code < 0x1000 ? 1 : 2));

    char *escaped = text_escape(bytes, size);
    FUZZ_CHECK(strlen(escaped) == (kind == SHOWN ? size : 4 * size));
    free(escaped);

    text_print_json(bytes, size);
    FUZZ_CHECK((captured(&world.out)[1] == '\\') == (kind != SHOWN));
}

static inline void width_case(void)
{
    static const char *const shown[] = {"", ".", "..", "...", "a...", "a...g", "ab...g", "abcdefg"};
    const size_t width = (size_t)dice(8);
    FUZZ_CHECK(text_print_within(stdout, "abcdefg", width) == width);
    FUZZ_CHECK(strcmp(captured(&world.out), shown[width]) == 0);
}

static inline void duration_case(void)
{
    static const struct {
        int64_t ms;
        const char *before;
        const char *at;
    } steps[] = {{10000, "9.9s", "10s"},
                 {60000, "59s", "1m00s"},
                 {3600000, "59m59s", "1h00m"},
                 {86400000, "23h59m", "1d00h"}};
    const int i = dice(4);
    FUZZ_CHECK(strcmp(text_duration(steps[i].ms - 1).text, steps[i].before) == 0);
    FUZZ_CHECK(strcmp(text_duration(steps[i].ms).text, steps[i].at) == 0);
}

/* A word that is no secret must be shown. */
static inline void words_case(void)
{
    static const char *const known[][2] = {
        {"ERR~", "ERR~"},       {"\x1f\\\x7f", "\\x1f\\x5c\\x7f"},
        {"'pas", "'pas"},       {"'pass", "***"},
        {"word", "***"},        {"ss w", "*** ***"},
        {"xdl1-", "***"},       {"0123456789a", "0123456789a"},
        {"0123456789ab", "***"}};
    struct draft said = {0};
    struct draft want = {0};
    for (int left = 1 + dice(3); left > 0; left--) {
        const char *const *word = DICE_AMONG(known);
        draft_add(&said, "- %s%s", word[0], left > 1 ? " " : "");
        draft_add(&want, "- %s%s", word[1], left > 1 ? " " : "");
    }

    world.password = (struct fuzz_input){(const uint8_t *)"pass\nword", 9};
    world.strange_error = said.text;
    DRAFT_CHECK(&said, strcmp(words_take(&world_master).text, want.text) == 0);
    FUZZ_CHECK(words_take(NULL).text[0] == 0);

    const struct settings settings = {.verbose = dice_one_in(2)};
    words_tell(&settings, &world_master);
    DRAFT_CHECK(&said, (strstr(captured(&world.err), "said: ") != NULL) == settings.verbose);
    world.strange_error = NULL;
}

#endif /* FUZZ_CLI_SHOWN_H */
