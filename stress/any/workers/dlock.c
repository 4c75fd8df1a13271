/* The worker for dlock. By default an acquire makes one attempt. With the argument "waiting", it
 * waits in the queue, and the lease is renewed. It uses one server or a quorum. */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void on_lost(dlock_lock *lock, void *key)
{
    (void)lock;
    printf("lost %s\n", (const char *)key);
}

/* One code has an answer of its own. Any other code is an error. */
static void say_failure(const dlock_lock *lock, int code, const char *answer)
{
    const dlock_error *why = dlock_why(lock);
    if (why->code == code) {
        puts(answer);
    } else {
        printf("error %s\n", why->text);
    }
}

/* A quorum avoids a restarted server for abstain_ms, which must cover the longest lease. */
static dlock_factory *open_for(const char *urls, int64_t lease_ms)
{
    dlock_error error;
    const dlock_config config = {.abstain_ms = lease_ms};
    dlock_factory *factory = dlock_open(urls, &config, &error);
    if (factory == NULL) {
        fprintf(stderr, "%s\n", error.text);
        exit(1);
    }
    return factory;
}

static void serve(const char *urls, dlock_options options)
{
    char line[256];
    char key[128];
    dlock_factory *factory = NULL;
    dlock_lock lock = DLOCK_INIT;
    options.user = key;
    while (fgets(line, sizeof line, stdin) != NULL) {
        if (sscanf(line, "acquire %127s %" SCNd64, key, &options.expiry_ms) == 2) {
            factory = factory != NULL ? factory : open_for(urls, options.expiry_ms);
            if (dlock_acquire(factory, &lock, key, &options)) {
                printf("acquired %" PRIu64 "\n", dlock_fence(&lock));
            } else {
                say_failure(&lock, DLOCK_BUSY, "busy");
            }
        } else if (strncmp(line, "held ", strlen("held ")) == 0) {
            puts(dlock_is_acquired(&lock) ? "yes" : "no");
        } else if (dlock_release(&lock)) {
            puts("released");
        } else {
            say_failure(&lock, DLOCK_LOST, "lost");
        }
    }
    dlock_release(&lock);
    dlock_close(factory);
}

int main(int argc, char **argv)
{
    const dlock_options waiting = {
        .wait_ms = DLOCK_FOREVER, .auto_renew = true, .on_lost = on_lost};
    const char *urls = getenv(getenv("REDIS_URLS") != NULL ? "REDIS_URLS" : "REDIS_URL");
    bool waits = argc == 2 && strcmp(argv[1], "waiting") == 0;
    if (urls == NULL || (argc > 1 && !waits)) {
        fprintf(stderr, "usage: REDIS_URLS='URL...' %s [waiting]\n", argv[0]);
        return 2;
    }
    setvbuf(stdout, NULL, _IONBF, 0);   /* Windows has no buffering by line */
    printf("ready dlock %d.%d.%d%s\n", DLOCK_VERSION_MAJOR, DLOCK_VERSION_MINOR,
           DLOCK_VERSION_PATCH, waits ? " waiting" : "");
    serve(urls, waits ? waiting : (dlock_options){0});
    return 0;
}
