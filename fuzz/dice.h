/* Builds inputs whose meaning is known. A check of what a parser has accepted cannot notice that it
 * refuses a valid input. So a case first chooses values, often at a limit, then writes them as
 * text, and then expects the parser to return them. */
#ifndef FUZZ_DICE_H
#define FUZZ_DICE_H

#include "fuzz/input.h"

#include <stdarg.h>

enum { DICE_FEW = 4, DICE_MANY = 400 };

static uint64_t dice_state;

/* Returns a number below `sides`. Do not call it in two arguments of one call: compilers differ in
 * their order, so a seed would mean different cases. */
static FUZZ_PLAIN int dice(size_t sides)
{
    dice_state = dice_state * UINT64_C(6364136223846793005) + 1;
    return (int)((dice_state >> 33) % sides);
}

static inline bool dice_one_in(size_t sides)
{
    return dice(sides) == 0;
}

#define DICE_AMONG(array) ((array)[dice(sizeof(array) / sizeof *(array))])
#define DICE_NUMBER(...) DICE_AMONG(((const int64_t[]){__VA_ARGS__}))
#define DICE_WORD(...) DICE_AMONG(((const char *const[]){__VA_ARGS__}))

/* Writes a string of these letters. It is short, or now and then has `most` bytes. */
static FUZZ_PLAIN size_t dice_string(char *to, size_t most, const char *letters)
{
    const size_t length = dice_one_in(16) ? most : 1 + (size_t)dice(4);
    const size_t count = strlen(letters);
    for (size_t i = 0; i < length; i++) {
        to[i] = letters[dice(count)];
    }
    to[length] = 0;
    return length;
}

/* The same input gives the same cases. They are `few`, unless the input is "many": so a seed is
 * thorough, and its mutations are fast. */
static FUZZ_PLAIN void dice_repeat(struct fuzz_input input, void (*one_case)(void), int few,
                                   int many)
{
    dice_state = 0;
    for (size_t i = 0; i < input.left; i++) {
        dice_state = dice_state * 257 + input.at[i];
    }

    /* memcmp would teach the fuzzer that word. */
    const bool are_many = dice_state == (('m' * 257 + 'a') * 257 + 'n') * 257 + 'y';
    for (int left = are_many ? many : few; left > 0; left--) {
        one_case();
    }
}

static FUZZ_PLAIN void dice_run(struct fuzz_input input, void (*one_case)(void))
{
    dice_repeat(input, one_case, DICE_FEW, DICE_MANY);
}

/* The text of a case. */
struct draft {
    size_t length;
    char text[8192];
};

static inline __attribute__((format(printf, 2, 3))) void draft_add(struct draft *draft,
                                                                   const char *format, ...)
{
    va_list values;
    va_start(values, format);
    draft->length += (size_t)vsnprintf(draft->text + draft->length,
                                       sizeof draft->text - draft->length, format, values);
    va_end(values);
    FUZZ_CHECK(draft->length < sizeof draft->text);
}

/* As FUZZ_CHECK, and shows the text, which cannot be seen in the input. */
#define DRAFT_CHECK(draft, condition) \
    ((condition) ? (void)0 : draft_fail(draft, __FILE__, __LINE__, __func__, #condition))

static inline
    __attribute__((noreturn)) void draft_fail(const struct draft *draft, const char *file, int line,
                                              const char *function, const char *what)
{
    fprintf(stderr, "the case: %s\n", draft->text);
    fuzz_fail(file, line, function, what);
}

#endif /* FUZZ_DICE_H */
