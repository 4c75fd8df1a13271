/* Lets hiredis run out of memory. Version 0.14 has no hook for its allocator, so two of its calls
 * are replaced. Include this ahead of the code under test. */
#ifndef FUZZ_SHORTAGE_H
#define FUZZ_SHORTAGE_H

#include "fuzz/input.h"

#include <hiredis/hiredis.h>

/* The `fails_at` of a struct fuzz_memory, which then also counts for hiredis. May be NULL. */
FUZZ_SHARED int *shortage_countdown;

static inline bool shortage_is_due(void)
{
    return shortage_countdown != NULL && *shortage_countdown > 0 && --*shortage_countdown == 0;
}

static inline redisReader *shortage_reader_create(redisReplyObjectFunctions *functions)
{
    return shortage_is_due() ? NULL : redisReaderCreateWithFunctions(functions);
}

/* Only the first bytes in a buffer count as an allocation, because a new reader is fed often. */
static inline int shortage_reader_feed(redisReader *reader, const char *bytes, size_t count)
{
    if (reader->len == 0 && shortage_is_due()) {
        reader->err = REDIS_ERR_OOM;
    }
    return redisReaderFeed(reader, bytes, count);
}

#define redisReaderCreateWithFunctions shortage_reader_create
#define redisReaderFeed shortage_reader_feed

#endif /* FUZZ_SHORTAGE_H */
