#define _GNU_SOURCE   /* memfd_create */
#include "stress/fleet/meter.h"

#include "stress/shared/program/program.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define LIBRARY "fleet-meter.so"

enum { VARIABLE_MAX = 64 };

static char preload_variable[VARIABLE_MAX];
static char meter_variable[VARIABLE_MAX];

/* A path in /proc needs no clean-up, and has no spaces, which LD_PRELOAD does not allow. */
static void pass_file(char variable[VARIABLE_MAX], const char *name, int fd)
{
    snprintf(variable, VARIABLE_MAX, "%s=/proc/%ld/fd/%d", name, (long)getpid(), fd);
}

struct meter *meter_open(void)
{
    char path[PATH_MAX];
    int library = find_library(LIBRARY, path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (library < 0) {
        complain("cannot read " LIBRARY " beside the program: %s", strerror(errno));
        return NULL;
    }

    struct meter *meter = MAP_FAILED;
    int file = memfd_create("meter", MFD_CLOEXEC);
    if (file >= 0 && ftruncate(file, sizeof *meter) == 0) {
        meter = mmap(NULL, sizeof *meter, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    }
    if (meter == MAP_FAILED) {
        complain("cannot share memory with the servers: %s", strerror(errno));
        return NULL;
    }

    pass_file(preload_variable, "LD_PRELOAD", library);
    pass_file(meter_variable, METER_VARIABLE, file);
    return meter;
}

const char *const *meter_variables(void)
{
    static const char *const variables[] = {preload_variable, meter_variable, NULL};
    return variables;
}
