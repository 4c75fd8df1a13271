/* Atomics for Microsoft's compiler, which lacks the built-in functions of gcc and clang. A load
 * must not write, because a const handle may be in read-only memory. */
#pragma once
#include "base/config.h"

static int64_t dlocki_atomic_load(const void *at, size_t size)
{
    int64_t value;
    if (size == 8) {
        value = __iso_volatile_load64((const int64_t *)at);
    } else {
        value = *(const volatile LONG *)at;
    }

    MemoryBarrier();
    return value;
}

static bool dlocki_atomic_swap(void *at, void *from, int64_t to, size_t size)
{
    const int64_t expected = dlocki_atomic_load(from, size);
    int64_t found;
    if (size == 8) {
        found = InterlockedCompareExchange64((int64_t *)at, to, expected);
    } else {
        found = InterlockedCompareExchange((LONG *)at, (LONG)to, (LONG)expected);
    }

    if (found != expected) {
        memcpy(from, &found, size);   /* Windows is little-endian */
    }
    return found == expected;
}

/* Stores `to`, plus the old value if it `adds`. Returns the old value. */
static int64_t dlocki_atomic_change(void *at, int64_t to, bool adds, size_t size)
{
    int64_t old = 0;
    while (!dlocki_atomic_swap(at, &old, adds ? old + to : to, size)) {
    }
    return old;
}

#define DLOCKI_LOAD(type, at) ((type)dlocki_atomic_load(at, sizeof *(at)))
#define DLOCKI_EXCHANGE(at, to) \
    ((uintptr_t)dlocki_atomic_change(at, (int64_t)(to), 0, sizeof *(at)))
#define DLOCKI_STORE(at, to) (void)DLOCKI_EXCHANGE(at, to)
#define DLOCKI_SWAP(at, from, to) dlocki_atomic_swap(at, from, (int64_t)(to), sizeof *(at))
#define dlocki_add_wide(at, step) (void)dlocki_atomic_change(at, step, true, 8)
#define dlocki_fork_fence() ((void)0)
