/* Wiping memory, and arithmetic that cannot overflow. */
#pragma once
#include "base/config.h"

/* A memset that the compiler cannot optimize away. */
static void dlocki_wipe(void *memory, size_t size)
{
#ifdef DLOCKI_MSVC
    SecureZeroMemory(memory, size);
#else
    memset(memory, 0, size);
    __asm__ __volatile__("" : : "r"(memory) : "memory");
#endif
}

/* Saturating addition, so that DLOCKI_NEVER does not overflow. */
static int64_t dlocki_plus(int64_t a, int64_t b)
{
    if (b > 0 && a > INT64_MAX - b) {
        return INT64_MAX;
    }
    if (b < 0 && a < INT64_MIN - b) {
        return INT64_MIN;
    }
    return a + b;
}

static int64_t dlocki_least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t dlocki_most(int64_t a, int64_t b)
{
    return a > b ? a : b;
}
