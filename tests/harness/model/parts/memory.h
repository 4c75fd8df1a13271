/* The model's own allocator. */
#ifndef MODEL_MEMORY_H
#define MODEL_MEMORY_H

#include "tests/harness/model/parts/state.h"

static void *must_have(void *memory)
{
    if (memory == NULL) {
        fprintf(stderr, "model: no memory\n");
        abort();
    }
    return memory;
}

struct chunk {
    struct chunk *next;
    size_t size;
};

/* In front of what the taker sees. */
struct block {
    size_t size_log;
    struct block *next;
};

static void *chunk_take(struct pool *pool, size_t size)
{
    struct chunk *chunk = (struct chunk *)mmap(NULL, size, PROT_READ | PROT_WRITE,
                                               MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    must_have(chunk == MAP_FAILED ? NULL : chunk);
    chunk->size = size;
    chunk->next = pool->chunks;
    pool->chunks = chunk;
    return chunk + 1;
}

/* All zero. */
static void *take(struct pool *pool, size_t size)
{
    size_t size_log = 5;
    struct block *block;
    if (!POOLED) {
        return must_have(calloc(1, size > 0 ? size : 1));
    }
    while (((size_t)1 << size_log) < size + sizeof *block) {
        size_log++;
    }
    block = pool->free[size_log];
    if (block != NULL) {
        pool->free[size_log] = block->next;
        __builtin_prefetch(block->next);   /* Lua's garbage is larger than the cache */
    } else {
        size_t whole = (size_t)1 << size_log;
        if (whole > pool->left) {
            size_t room = whole > CHUNK / 4 ? whole : CHUNK - sizeof(struct chunk);
            pool->at = (char *)chunk_take(pool, room + sizeof(struct chunk));
            pool->left = room;
        }
        block = (struct block *)(void *)pool->at;
        pool->at += whole;
        pool->left -= whole;
        block->size_log = size_log;
    }
    return memset(block + 1, 0, size);
}

static void give(struct pool *pool, void *memory)
{
    if (!POOLED) {
        free(memory);
    } else if (memory != NULL) {
        struct block *block = (struct block *)memory - 1;
        block->next = pool->free[block->size_log];
        pool->free[block->size_log] = block;
    }
}

/* More of it; what is new is not zero. */
static void *take_more(struct pool *pool, void *memory, size_t size)
{
    void *more;
    size_t room;
    if (!POOLED) {
        return must_have(realloc(memory, size));
    }
    if (memory == NULL) {
        return take(pool, size);
    }
    room = ((size_t)1 << ((const struct block *)memory - 1)->size_log) - sizeof(struct block);
    if (size <= room) {
        return memory;
    }
    more = take(pool, size);
    memcpy(more, memory, room);
    give(pool, memory);
    return more;
}

static void pool_close(struct pool *pool)
{
    while (pool->chunks != NULL) {
        struct chunk *chunk = pool->chunks;
        pool->chunks = chunk->next;
        (void)munmap(chunk, chunk->size);
    }
}

static void *lua_memory(void *pool, void *memory, size_t old, size_t size)
{
    (void)old;
    if (size == 0) {
        give((struct pool *)pool, memory);
        return NULL;
    }
    return take_more((struct pool *)pool, memory, size);
}

static char *copy_of(struct pool *pool, const void *bytes, size_t count)
{
    char *copy = (char *)take(pool, count + 1);
    memcpy(copy, bytes, count);
    return copy;
}

#endif /* MODEL_MEMORY_H */
