/* The harness chooses ports with getrandom, which glibc 2.17 lacks. The library is compiled without
 * this file. */
#pragma once
#include <fcntl.h>
#include <unistd.h>

static inline ssize_t getrandom(void *bytes, size_t count, unsigned flags)
{
    (void)flags;
    int fd = open("/dev/urandom", O_RDONLY);
    if (fd < 0) {
        return -1;
    }

    ssize_t got = read(fd, bytes, count);
    (void)close(fd);
    return got;
}
