/* A mutation that gives one value of a dialogue another type: a whole reply, or a member at any
 * depth. It reaches the replies that fuzz/small/types.h leaves out, such as listings and maps. */
#ifndef FUZZ_WIRE_RETYPE_H
#define FUZZ_WIRE_RETYPE_H

#include "fuzz/wire/stalls.h"

/* A value follows the number of a connection, "=H", or a bracket or a bar of an array. */
static inline bool retype_begins_at(const uint8_t *data, size_t at)
{
    const bool follows_number = at >= 2 && data[at - 2] == '\n' && isdigit(data[at - 1]);
    const bool is_standing = at >= 3 && data[at - 3] == '\n' && data[at - 2] == '=';
    return follows_number || is_standing || data[at - 1] == '[' || data[at - 1] == '|';
}

static inline size_t retype_end_of(const uint8_t *data, size_t size, size_t at)
{
    for (int depth = 0; at < size && data[at] != '\n'; at++) {
        if (depth == 0 && (data[at] == '|' || data[at] == ']')) {
            break;
        }
        depth += (data[at] == '[') - (data[at] == ']');
    }
    return at;
}

/* Returns where a random value begins, or 0 if there is none. */
static inline size_t retype_choose(const uint8_t *data, size_t size, unsigned random)
{
    size_t count = 0;
    for (size_t at = 1; at < size; at++) {
        count += retype_begins_at(data, at);
    }

    size_t left = count > 0 ? random % count : 0;
    for (size_t at = 1; at < size; at++) {
        if (retype_begins_at(data, at) && left-- == 0) {
            return at;
        }
    }
    return 0;
}

/* Needs the room that stalls_fit asks for. Returns the new size. */
static inline size_t retype(uint8_t *data, size_t size, unsigned random)
{
    static const char *const values[] = {":1", "1", "+OK", "-ERR", "_", "[]", "[:1]", "text"};
    const size_t count = sizeof values / sizeof *values;
    const size_t from = retype_choose(data, size, random / count);
    if (from == 0) {
        return size;
    }

    const size_t to = retype_end_of(data, size, from);
    memmove(data + from, data + to, size - to);
    return stalls_insert(data, size - (to - from), from, values[random % count]);
}

#endif /* FUZZ_WIRE_RETYPE_H */
