/* The C library's allocator, for a test that defines its own malloc. */
#ifndef REAL_MALLOC_H
#define REAL_MALLOC_H

#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

#ifdef __GLIBC__
/* In glibc dlsym may allocate, so it cannot be used to find malloc. */
void *real_malloc(size_t size) __asm__("__libc_malloc");
void *real_calloc(size_t count, size_t size) __asm__("__libc_calloc");
void *real_realloc(void *block, size_t size) __asm__("__libc_realloc");
void real_free(void *block) __asm__("__libc_free");
#else
#define real_malloc ((void *(*)(size_t))dlsym(RTLD_NEXT, "malloc"))
#define real_realloc ((void *(*)(void *, size_t))dlsym(RTLD_NEXT, "realloc"))
#define real_free ((void (*)(void *))dlsym(RTLD_NEXT, "free"))

/* musl's calloc calls the test's malloc, which would count the block twice. */
static inline void *real_calloc(size_t count, size_t size)
{
    size_t total;
    void *block = __builtin_mul_overflow(count, size, &total) ? NULL : real_malloc(total);
    return block != NULL ? memset(block, 0, total) : NULL;
}
#endif

#endif /* REAL_MALLOC_H */
