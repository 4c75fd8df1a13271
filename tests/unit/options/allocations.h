/* A malloc that counts allocations, and a free that looks for secrets. */

static unsigned allocations;
static unsigned leaks;        /* freed memory that still held the marker */
static bool look_for_marker;

/* The sanitizers bring a malloc of their own: there only the library's own use is counted. */
#if !SANITIZED
#include "tests/harness/real_malloc.h"

void *malloc(size_t size)
{
    allocations++;
    return real_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    allocations++;
    return real_calloc(count, size);
}

void *realloc(void *memory, size_t size)
{
    allocations++;
    return real_realloc(memory, size);
}

void free(void *memory)
{
    if (look_for_marker && memory != NULL &&
        memmem(memory, malloc_usable_size(memory), MARKER, sizeof MARKER - 1) != NULL) {
        leaks++;
    }
    real_free(memory);
}
#endif
