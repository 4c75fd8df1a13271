/* A world without a network, for a factory that must not connect. */
#ifndef FUZZ_NOWHERE_H
#define FUZZ_NOWHERE_H

#include "fuzz/fuzz.h"

/* Nobody can be reached in it, and looking for somebody is counted. */
struct nowhere {
    int64_t now;
    int wakes;
    int looks;
    unsigned char random;
};

static int64_t nowhere_now(void *world)
{
    return ((struct nowhere *)world)->now;
}

static bool nowhere_random(void *world, unsigned char *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bytes[i] = ((struct nowhere *)world)->random++;
    }
    return true;
}

static long nowhere_pid(void *world)
{
    (void)world;
    return 1;
}

static int nowhere_wake_fd(void *world)
{
    ((struct nowhere *)world)->wakes++;
    return 1 << 20;   /* no descriptor of ours is so large: to write to it is nothing */
}

static int nowhere_resolve(void *world, const char *host, int port, dlocki_address *found, int room)
{
    FUZZ_CHECK(strlen(host) > 0 && strlen(host) <= DLOCKI_HOST_MAX);
    FUZZ_CHECK(port > 0 && port < 65536 && room > 0);
    memset(found, 0, sizeof *found);
    ((struct nowhere *)world)->looks++;
    return -ENOENT;
}

static int nowhere_connect(void *world, const dlocki_address *address)
{
    FUZZ_CHECK(address->length <= sizeof address->at);
    ((struct nowhere *)world)->looks++;
    return -ECONNREFUSED;
}

static void nowhere_close(void *world, int fd)
{
    FUZZ_CHECK(fd == 1 << 20);
    ((struct nowhere *)world)->wakes--;
}

static int nowhere_wait(void *world, struct pollfd *fds, int count, int timeout_ms)
{
    (void)fds;
    (void)count;
    FUZZ_CHECK(timeout_ms >= 0);
    ((struct nowhere *)world)->now += timeout_ms;
    return 0;
}

/* What is NULL would need a connection. */
static const dlocki_kernel nowhere_kernel = {
    .now = nowhere_now,
    .random = nowhere_random,
    .pid = nowhere_pid,
    .wake_fd = nowhere_wake_fd,
    .resolve = nowhere_resolve,
    .connect = nowhere_connect,
    .close = nowhere_close,
    .wait = nowhere_wait,
};

#endif /* FUZZ_NOWHERE_H */
