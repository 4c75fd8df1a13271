/* A library whose constructor waits for a thread that opens a factory with TLS. */
#include "dlock.h"

#include <pthread.h>
#include <stdio.h>

static void *open_factory(void *unused)
{
    dlock_factory *factory = dlock_open("rediss://localhost", NULL, NULL);
    puts(factory != NULL ? "opened" : "failed");
    dlock_close(factory);
    return unused;
}

__attribute__((constructor)) static void start_service(void)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, open_factory, NULL) == 0) {
        (void)pthread_join(thread, NULL);
    }
}
