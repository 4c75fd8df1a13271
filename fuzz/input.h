/* What a target needs apart from dlock: checks, and reading the input. */
#ifndef FUZZ_INPUT_H
#define FUZZ_INPUT_H

#include <ctype.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Says where, and ends the program: a fuzzer keeps the input. */
#define FUZZ_CHECK(condition) \
    ((condition) ? (void)0 : fuzz_fail(__FILE__, __LINE__, __func__, #condition))

static inline __attribute__((noreturn)) void fuzz_fail(const char *file, int line,
                                                       const char *function, const char *what)
{
    fprintf(stderr, "%s:%d: %s: not so: %s\n", file, line, function, what);
    abort();
}

/* For functions that run very often, and whose branches would only distract the fuzzer. */
#if defined(__clang__) && __clang_major__ >= 13
#define FUZZ_PLAIN __attribute__((no_sanitize("address", "undefined", "coverage"), unused))
#else
#define FUZZ_PLAIN __attribute__((no_sanitize_address, unused))
#endif

/* For a variable that the library's code uses too. That code may be in fuzz/shared/library.c. */
#ifdef FUZZ_IS_LINKED
#define FUZZ_SHARED __attribute__((weak))
#else
#define FUZZ_SHARED static
#endif

#ifdef __cplusplus
extern "C" {
#endif
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* For a target's own LLVMFuzzerCustomMutator. Only libFuzzer has it, and calls that. */
__attribute__((weak)) size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t most);
#ifdef __cplusplus
}
#endif

struct fuzz_input {
    const uint8_t *at;
    size_t left;
};

/* The next byte; 0 behind the end. */
static inline unsigned fuzz_byte(struct fuzz_input *input)
{
    if (input->left == 0) {
        return 0;
    }
    input->left--;
    return *input->at++;
}

/* The next eight bytes as a number; fewer at the end. */
static inline int64_t fuzz_number(struct fuzz_input *input)
{
    uint64_t number = 0;
    for (int i = 0; i < 8 && input->left > 0; i++) {
        number |= (uint64_t)fuzz_byte(input) << (8 * i);
    }
    return (int64_t)number;
}

/* The same bytes in a block of their own, so that whoever reads past them is caught; `tail` more
 * behind them are zero. The caller frees it. */
static inline char *fuzz_copy(const void *bytes, size_t count, size_t tail)
{
    char *copy = (char *)malloc(count + tail + (count + tail == 0));
    FUZZ_CHECK(copy != NULL);
    if (count > 0) {
        memcpy(copy, bytes, count);
    }
    memset(copy + count, 0, tail);
    return copy;
}

/* Cuts off and returns the bytes before the next separator, and drops the separator. */
static FUZZ_PLAIN struct fuzz_input fuzz_until(struct fuzz_input *input, char separator)
{
    struct fuzz_input part = {input->at, 0};
    while (input->left > 0) {
        input->left--;
        if ((char)*input->at++ == separator) {
            break;
        }
        part.left++;
    }
    return part;
}

/* Reads "<<COUNT*TEXT>>" at the start of the input, and skips it. False: it is not there. */
static inline bool fuzz_repetition(struct fuzz_input *input, size_t *count, struct fuzz_input *text)
{
    struct fuzz_input rest = *input;
    if (rest.left < 2 || memcmp(rest.at, "<<", 2) != 0) {
        return false;
    }
    rest.at += 2;
    rest.left -= 2;
    *count = 0;
    for (int i = 0; i < 5 && rest.left > 0 && isdigit(*rest.at); i++) {
        *count = *count * 10 + fuzz_byte(&rest) - '0';
    }
    if (fuzz_byte(&rest) != '*') {
        return false;
    }
    *text = fuzz_until(&rest, '>');
    if (fuzz_byte(&rest) != '>') {
        return false;
    }
    *input = rest;
    return true;
}

/* Lets a short input fill a long buffer: "<<255*h>>" becomes 255 letters. In the repeated text, a
 * backquote becomes the number of the repetition. Returns at most `most` bytes, in a block of their
 * own size. The caller frees `at`. */
static FUZZ_PLAIN struct fuzz_input fuzz_expand(struct fuzz_input input, size_t most)
{
    char *all = (char *)malloc(most + 8);
    size_t length = 0;
    FUZZ_CHECK(all != NULL);
    while (input.left > 0 && length < most) {
        size_t count;
        struct fuzz_input text;
        if (*input.at != '<' || !fuzz_repetition(&input, &count, &text)) {
            all[length++] = (char)*input.at++;
            input.left--;
            continue;
        }
        for (size_t i = 0; i < count * text.left && length < most; i++) {
            all[length] = (char)text.at[i % text.left];
            length += all[length] != '`' ? 1 : (size_t)sprintf(all + length, "%zu", i / text.left);
        }
    }
    length = length < most ? length : most;
    input = (struct fuzz_input){(const uint8_t *)fuzz_copy(all, length, 0), length};
    free(all);
    return input;
}

/* Do these bytes hold a string of printable ASCII, with its NUL? */
static inline bool fuzz_is_printable(const char *text, size_t size)
{
    size_t i = 0;
    while (i < size && text[i] >= ' ' && text[i] <= '~') {
        i++;
    }
    return i < size && text[i] == 0;
}

#endif /* FUZZ_INPUT_H */
