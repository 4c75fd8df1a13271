/* See fault.h. This file is compiled without coverage, so that it gives the fuzzer no hint. */
#include "fuzz/draw/fault.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

enum { PLACES_MAX = 1 << 16 };

int fuzz_fault(int number)
{
    static bool was_reached[PLACES_MAX];
    static long active = -1;
    if (active < 0) {
        const char *text = getenv("FUZZ_FAULT");
        active = text != NULL ? strtol(text, NULL, 10) : 0;
    }

    if (active == 0 && number < PLACES_MAX && !was_reached[number]) {
        was_reached[number] = true;
        fprintf(stderr, "reached %d\n", number);
    }
    return number == active;
}
