#include "stress/shared/servers/wall_clock.h"

#include "stress/shared/program/program.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <unistd.h>

bool wall_clock_find(char library[PATH_MAX])
{
    return find_library("any-clock.so", library);
}

/* The library is loaded through a link, because LD_PRELOAD cannot name a path with spaces. */
bool wall_clock_open(struct wall_clock *clock, const char *directory, int index)
{
    char library[PATH_MAX];
    char link[SERVER_PATH_MAX];
    (void)snprintf(link, sizeof link, "%s/.clock%d.so", directory, index);
    if (!wall_clock_find(library) || symlink(library, link) != 0) {
        return false;
    }

    *clock = (struct wall_clock){.under = {clock->variables[0], clock->variables[1]}};
    (void)snprintf(clock->file, sizeof clock->file, "%s/.clock%d", directory, index);
    (void)snprintf(clock->variables[0], sizeof clock->variables[0], "LD_PRELOAD=%s", link);
    (void)snprintf(clock->variables[1], sizeof clock->variables[1], "ANY_CLOCK=%s", clock->file);
    return wall_clock_shift(clock, 0);
}

/* One store changes the shift, so that a running server never reads half of it. */
bool wall_clock_shift(struct wall_clock *clock, int64_t jump_us)
{
    int fd = open(clock->file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }

    void *mapped = MAP_FAILED;
    if (ftruncate(fd, sizeof(int64_t)) == 0) {
        mapped = mmap(NULL, sizeof(int64_t), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    }
    close(fd);
    if (mapped == MAP_FAILED) {
        return false;
    }

    clock->shift_us += jump_us;
    *(volatile int64_t *)mapped = clock->shift_us;
    return munmap(mapped, sizeof(int64_t)) == 0;
}

int64_t wall_clock_read(const struct wall_clock *clock)
{
    struct timeval now;
    gettimeofday(&now, NULL);
    return (int64_t)now.tv_sec * 1000000 + now.tv_usec + clock->shift_us;
}
