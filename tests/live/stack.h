/* Measures how much stack the calls need, which users of coroutines must know. */
#ifndef STACK_H
#define STACK_H

#include "tests/harness/library.h"

#include <pthread.h>
#include <sys/mman.h>

enum {
    STACK_LIMIT = 64 * 1024,        /* the manual states it                             */
    STACK_SIZE = 4 * 1024 * 1024,   /* ThreadSanitizer keeps a thread's state there too */
    STACK_PAINT = 0xa5
};

struct stack_probe {
    const char *url;
    const dlock_config *config;
    uintptr_t top;   /* the C library's own data lies above it */
    dlock_lock held;
    dlock_lock waiter;
    bool worked;
};

/* Connecting goes deepest, so dlock_acquire_all does it, which has a large frame. */
static inline void *stack_probe_run(void *argument)
{
    static const char *const keys[] = {"k"};
    static const dlock_options waiting = {.wait_ms = 30000};
    struct stack_probe *probe = argument;
    probe->top = (uintptr_t)__builtin_frame_address(0);
    dlock_factory *factory = dlock_open(probe->url, probe->config, NULL);
    probe->worked = factory != NULL &&
                    dlock_acquire_all(factory, &probe->held, keys, 1, &waiting) &&
                    dlock_release_after(&probe->held, 100) &&
                    dlock_acquire(factory, &probe->waiter, "k", &waiting) &&
                    dlock_extend(&probe->waiter, 0) && dlock_release(&probe->waiter);
    dlock_close(factory);
    return NULL;
}

/* Runs the calls on a painted stack, and finds the lowest byte that has changed. */
static inline void assert_stack_suffices(const char *url, const dlock_config *config)
{
    struct stack_probe probe = {.url = url, .config = config};
    /* Shared, because glibc 2.17 discards the private pages of a thread that ends. */
    unsigned char *stack =
        mmap(NULL, STACK_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(stack != MAP_FAILED);
    memset(stack, STACK_PAINT, STACK_SIZE);

    pthread_attr_t attributes;
    pthread_t thread;
    assert_int_equal(pthread_attr_init(&attributes), 0);
    assert_int_equal(pthread_attr_setstack(&attributes, stack, STACK_SIZE), 0);
    assert_int_equal(pthread_create(&thread, &attributes, stack_probe_run, &probe), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(pthread_attr_destroy(&attributes), 0);

    size_t untouched = 0;
    while (untouched < STACK_SIZE && stack[untouched] == STACK_PAINT) {
        untouched++;
    }
    size_t used = probe.top - (uintptr_t)(stack + untouched);
    assert_int_equal(munmap(stack, STACK_SIZE), 0);
    print_message("             %zu bytes of stack\n", used);
    assert_true(probe.worked);
    assert_in_range(used, 1, STACK_LIMIT);
}

#endif /* STACK_H */
