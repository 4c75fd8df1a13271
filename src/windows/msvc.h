/* Atomics for Microsoft's compiler, which lacks the built-in functions of gcc and clang. A load
 * must not write, because a const handle may be in read-only memory. */
#pragma once
#include "base/config.h"

static int dlocki_load(const int *from)
{
    int value = *(const volatile int *)from;
    MemoryBarrier();
    return value;
}

static void dlocki_store(int *to, int value)
{
    (void)InterlockedExchange((LONG *)to, value);
}

static bool dlocki_swap(int *value, int from, int to)
{
    return InterlockedCompareExchange((LONG *)value, to, from) == from;
}

static int64_t dlocki_load_instant(const int64_t *from)
{
    int64_t value = __iso_volatile_load64(from);
    MemoryBarrier();
    return value;
}

static void dlocki_store_instant(int64_t *to, int64_t value)
{
    MemoryBarrier();
    __iso_volatile_store64(to, value);
}

static bool dlocki_swap_wide(int64_t *at, int64_t *from, int64_t to)
{
    int64_t expected = *from;
    *from = InterlockedCompareExchange64(at, to, expected);
    return *from == expected;
}

static void dlocki_add_wide(int64_t *at, int64_t step)
{
    int64_t value = 0;
    while (!dlocki_swap_wide(at, &value, value + step)) {
    }
}

static void *dlocki_load_word(const void *from)
{
    void *value = *(void *const volatile *)from;
    MemoryBarrier();
    return value;
}

static bool dlocki_swap_word(void *at, void *from, void *to)
{
    void *expected;
    void *found;
    memcpy(&expected, from, sizeof expected);
    found = InterlockedCompareExchangePointer((void **)at, to, expected);
    if (found != expected) {
        memcpy(from, &found, sizeof found);
    }
    return found == expected;
}

#define DLOCKI_LOAD(type, at) ((type)dlocki_load_word(at))
#define DLOCKI_EXCHANGE(at, to) ((uintptr_t)InterlockedExchangePointer((void **)(at), (void *)(to)))
#define DLOCKI_STORE(at, to) (void)DLOCKI_EXCHANGE(at, to)
#define DLOCKI_SWAP(at, from, to) dlocki_swap_word(at, from, (void *)(to))
#define dlocki_fork_fence() ((void)0)
