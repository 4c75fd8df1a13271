/* Stands in for a hiredis whose reader has another layout. Include it before the library.
 * tests/building/installing/two_hiredis.sh uses real versions. */
#pragma once
#include "tests/harness/support.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <string.h>

static struct {
    bool has_no_memory;
    bool has_foreign_sds; /* hiredis then finds its buffer empty */
    bool cannot_grow;
    bool is_other; /* false: the real hiredis */
    redisReader readers[2]; /* room for a larger reader */
    size_t places[2];       /* where the reader's memory has the address of the functions */
    int unfreed;
} other_hiredis;

static redisReader *other_reader_create(redisReplyObjectFunctions *functions)
{
    if (other_hiredis.has_no_memory) {
        return NULL;
    }
    if (!other_hiredis.is_other) {
        return redisReaderCreateWithFunctions(functions);
    }

    memset(other_hiredis.readers, 0, sizeof other_hiredis.readers);
    for (int i = 0; i < 2; i++) {
        memcpy((char *)other_hiredis.readers + other_hiredis.places[i], &functions, sizeof(void *));
    }
    other_hiredis.unfreed++;
    return other_hiredis.readers;
}

static int other_reader_feed(redisReader *reader, const char *bytes, size_t count)
{
    assert_ptr_not_equal(reader, other_hiredis.readers);
    if (other_hiredis.cannot_grow) {
        return REDIS_ERR;
    }
    return redisReaderFeed(reader, bytes, other_hiredis.has_foreign_sds ? 0 : count);
}

static void other_reader_free(redisReader *reader)
{
    if (reader == other_hiredis.readers) {
        other_hiredis.unfreed--;
    } else {
        redisReaderFree(reader);
    }
}

#define redisReaderCreateWithFunctions other_reader_create
#define redisReaderFeed other_reader_feed
#define redisReaderFree other_reader_free
