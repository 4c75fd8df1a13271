/* Gives one number of a reply an edge value, or replaces one status with another. Changes of single
 * bytes seldom spell 9223372036854775807 or QUEUED, and no new branch rewards a part of them. */
#ifndef FUZZ_EDGES_H
#define FUZZ_EDGES_H

#include "fuzz/input.h"

/* clang-format off */
static const char *const edges_numbers[] = {
    "0", "1", "2", "-1", "-2", "-3",   /* PTTL gives -1 and -2 a meaning */
    "127", "128", "255", "256", "32767", "32768", "65535", "65536",
    "2147483647", "2147483648", "-2147483648", "-2147483649",
    "4294967295", "4294967296", "4294967297",   /* cut to 32 bits, these are -1, 0 and 1 */
    "9007199254740991", "9007199254740992",     /* Lua's integers are exact below 2^53 */
    "9223372036854775", "9223372036854776",     /* the second overflows when multiplied by 1000 */
    "4611686018427387904",                      /* and this one when doubled */
    "9223372036854775806", "9223372036854775807", "9223372036854775808",
    "-9223372036854775807", "-9223372036854775808", "-9223372036854775809",
    "18446744073709551615", "18446744073709551616",
};

static const char *const edges_statuses[] = {
    "+OK", "+PONG", "+QUEUED", "+RESET", "+NOKEY", "+CONTINUE", "+none", "+string",
    "+", "+O", "+OKAY", "+PONGS", "+ok",   /* no server sends these, but a loose match takes them */
};
/* clang-format on */

enum {
    EDGES_NUMBERS = sizeof edges_numbers / sizeof *edges_numbers,
    EDGES_STATUSES = sizeof edges_statuses / sizeof *edges_statuses,
    EDGES_DIGITS = 20,   /* more digits are an id, such as an owner */
    EDGES_GROWTH = 24    /* the most bytes that one change adds */
};

enum edges_form {
    EDGES_TEXT,
    EDGES_RESP,      /* a string's length follows a change in that string */
    EDGES_DIALOGUE   /* only the replies change: see fuzz/wire/dialogue.h */
};

struct edges_text {
    enum edges_form form;
    uint8_t *bytes;   /* with room for EDGES_GROWTH more */
    size_t size;
};

/* A number or a status. */
struct edges_place {
    size_t from;
    size_t to;
};

/* Returns where the value begins in the line at `at`, or the line's end if it has none. */
static FUZZ_PLAIN size_t edges_value_of_line(const struct edges_text *text, size_t at)
{
    if (text->form != EDGES_DIALOGUE || at == text->size) {
        return at;
    }
    if (isdigit(text->bytes[at]) || text->bytes[at] == '=') {
        return at + (text->bytes[at] == '=' ? 2 : 1);
    }

    struct fuzz_input rest = {text->bytes + at, text->size - at};
    return at + fuzz_until(&rest, '\n').left;
}

/* Returns the word at `at`, with its sign, or else one other byte. */
static FUZZ_PLAIN struct edges_place edges_word(const struct edges_text *text, size_t at)
{
    const uint8_t *bytes = text->bytes;
    const bool is_range = at > 0 && isdigit(bytes[at - 1]);   /* as in 0-5460 */
    const bool has_sign = bytes[at] == '+' || (bytes[at] == '-' && !is_range);

    struct edges_place word = {at, at + 1};
    while ((has_sign || isalnum(bytes[at])) && word.to < text->size && isalnum(bytes[word.to])) {
        word.to++;
    }
    return word;
}

static FUZZ_PLAIN bool edges_is_number(const struct edges_text *text, struct edges_place word)
{
    const size_t first = word.from + (text->bytes[word.from] == '-');
    size_t at = first;
    while (at < word.to && isdigit(text->bytes[at])) {
        at++;
    }

    const bool is_repetition = word.from > 0 && text->bytes[word.from - 1] == '<';
    return at == word.to && at > first && at - first <= EDGES_DIGITS && !is_repetition;
}

/* Returns the number of places. If `index` is below that, `found` receives that place. */
static FUZZ_PLAIN size_t edges_find(const struct edges_text *text, size_t index,
                                    struct edges_place *found)
{
    size_t count = 0;
    for (size_t at = edges_value_of_line(text, 0); at < text->size;) {
        const struct edges_place word = edges_word(text, at);
        const bool is_place = text->bytes[at] == '+' || edges_is_number(text, word);
        if (is_place && count++ == index) {
            *found = word;
        }
        at = text->bytes[at] == '\n' ? edges_value_of_line(text, word.to) : word.to;
    }
    return count;
}

static FUZZ_PLAIN void edges_replace(struct edges_text *text, struct edges_place place,
                                     const char *value)
{
    const size_t length = strlen(value);
    memmove(text->bytes + place.from + length, text->bytes + place.to, text->size - place.to);
    for (size_t i = 0; i < length; i++) {
        text->bytes[place.from + i] = (uint8_t)value[i];
    }
    text->size = text->size - (place.to - place.from) + length;
}

/* The place has got `length` bytes. If it was within a string of RESP, corrects that string's
 * length: the reader would otherwise refuse the reply before a parser sees the value. */
static FUZZ_PLAIN void edges_reframe(struct edges_text *text, struct edges_place old, size_t length)
{
    struct edges_place digits = {old.from, 0};
    while (digits.from > 0 && text->bytes[digits.from - 1] != '$') {
        digits.from--;
    }

    size_t stated = 0;
    for (digits.to = digits.from; digits.to < old.from && isdigit(text->bytes[digits.to]);) {
        stated = 10 * stated + (size_t)(text->bytes[digits.to++] - '0');
    }

    const size_t content = digits.to + strlen("\r\n");
    const bool is_within = digits.from > 0 && content <= old.from && old.to - content <= stated;
    if (is_within) {
        char corrected[EDGES_DIGITS + 1];
        snprintf(corrected, sizeof corrected, "%zu", stated - (old.to - old.from) + length);
        edges_replace(text, digits, corrected);
    }
}

/* The greatest integer shows most overflows, so it comes more often than the other numbers. */
static FUZZ_PLAIN const char *edges_number(unsigned value)
{
    const unsigned index = value % (EDGES_NUMBERS + EDGES_NUMBERS / 4);
    return index < EDGES_NUMBERS ? edges_numbers[index] : "9223372036854775807";
}

/* Any two numbers select the place and its new value. False: the text has no place. */
static FUZZ_PLAIN bool edges_change(struct edges_text *text, unsigned which, unsigned value)
{
    struct edges_place place = {0, 0};
    const size_t count = edges_find(text, 0, &place);
    if (count == 0) {
        return false;
    }

    (void)edges_find(text, which % count, &place);
    const bool is_status = text->bytes[place.from] == '+';
    const char *edge = is_status ? edges_statuses[value % EDGES_STATUSES] : edges_number(value);
    edges_replace(text, place, edge);
    if (text->form == EDGES_RESP) {
        edges_reframe(text, place, strlen(edge));
    }
    return true;
}

/* Is this the one mutation in four that sets an edge, and has the input room for it? */
static inline bool edges_are_due(size_t size, size_t most, unsigned seed)
{
    return seed % 4 == 3 && size > 2 && size + EDGES_GROWTH <= most;
}

/* For a target's LLVMFuzzerCustomMutator. False: the text is unchanged. */
static inline bool edges_mutate(struct edges_text *text, size_t most, unsigned seed)
{
    return edges_are_due(text->size, most, seed) && edges_change(text, seed >> 16, seed >> 2);
}

#endif /* FUZZ_EDGES_H */
