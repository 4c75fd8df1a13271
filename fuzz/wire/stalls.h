/* A mutation that gives any dialogue late replies. That takes TLS, a stall and a second call
 * together, which changes of single bytes seldom make. */
#ifndef FUZZ_STALLS_H
#define FUZZ_STALLS_H

#include "fuzz/dice.h"

enum { STALLS_GROWTH = 32 };   /* the most bytes that one mutation adds */

/* Is this a dialogue, with room to grow? */
static inline bool stalls_fit(const uint8_t *data, size_t size, size_t most)
{
    return size > 3 && data[0] == '#' && strchr("=-%*@/", data[1]) == NULL &&
           size + STALLS_GROWTH <= most;
}

static inline size_t stalls_insert(uint8_t *data, size_t size, size_t at, const char *text)
{
    const size_t length = strlen(text);
    memmove(data + at + length, data + at, size - at);
    for (size_t i = 0; i < length; i++) {
        data[at + i] = (uint8_t)text[i];
    }
    return size + length;
}

/* Inserts a stall ahead of a call or a reply, and returns the new size. */
static inline size_t stalls_add(uint8_t *data, size_t size, unsigned seed)
{
    dice_state = seed;
    size_t at = 2 + (size_t)dice(size - 2);
    while (at < size && !(data[at - 1] == '\n' && isalnum(data[at]))) {
        at++;
    }

    /* A call runs twice, and first meets the stall. A reply comes during the next call. */
    const int call = at < size && islower(data[at]) ? data[at] : 'a';
    const char *stall = DICE_WORD("/1100", "/2100", "/3100", "/12000", "!dead\n/1100");
    char lines[STALLS_GROWTH];
    snprintf(lines, sizeof lines, "%s\n%c\n%s", stall, call, DICE_WORD("", ",2000\n"));

    size = stalls_insert(data, size, at, lines);
    return data[1] == '$' ? size : stalls_insert(data, size, 1, "$");
}

#endif /* FUZZ_STALLS_H */
