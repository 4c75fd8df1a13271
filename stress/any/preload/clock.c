/* Preloaded into a server, this library shifts the time of day. The shift is an int64_t of
 * microseconds in the file $ANY_CLOCK, which may change while the server runs. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *shift_us;

__attribute__((constructor)) static void map_shift(void)
{
    const char *path = getenv("ANY_CLOCK");
    int fd = path != NULL ? open(path, O_RDONLY) : -1;
    if (fd >= 0) {
        void *mapped = mmap(NULL, sizeof *shift_us, PROT_READ, MAP_SHARED, fd, 0);
        shift_us = mapped != MAP_FAILED ? mapped : NULL;
        close(fd);
    }
}

/* Redis and Valkey use this call for expiries and for TIME. */
int gettimeofday(struct timeval *restrict result, void *restrict zone)
{
    struct timespec now;
    (void)zone;
    clock_gettime(CLOCK_REALTIME, &now);
    int64_t us = (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
    us += shift_us != NULL ? *shift_us : 0;
    *result = (struct timeval){.tv_sec = us / 1000000, .tv_usec = us % 1000000};
    return 0;
}

/* They use this call for the time of their start, from which they count their uptime. */
time_t time(time_t *result)
{
    struct timeval now;
    gettimeofday(&now, NULL);
    if (result != NULL) {
        *result = now.tv_sec;
    }
    return now.tv_sec;
}
