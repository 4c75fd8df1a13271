/* The user's work in the C samples. work.sh explains the files. */
#ifndef EVENTS_WORK_H
#define EVENTS_WORK_H

#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <syslog.h>
#include <unistd.h>

/* A daemon has no standard output, so this opens the file itself. */
static inline void note(const char *words)
{
    int notes = open("notes", O_WRONLY | O_APPEND);
    dprintf(notes, "%s\n", words);
    close(notes);
}

/* A test does not write to the system's log. */
#define syslog(priority, format, text) note(text)

/* Returns the descriptor that occupies the resource. */
static inline int begin_work(void)
{
    int resource = open("../resource", O_WRONLY | O_CREAT, 0600);
    if (flock(resource, LOCK_EX | LOCK_NB) != 0) {
        note("overlaps");
    }
    note("begins");
    return resource;
}

static inline void finish_work(int resource)
{
    note("finishes");
    close(resource);
}

#ifdef IN_STEPS
/* One short step of a service. A new fence means that it has acquired the lock again. */
static inline void work(uint64_t fence)
{
    static uint64_t last_fence;
    if (fence != last_fence) {
        note("begins");
    }
    last_fence = fence;
    usleep(500000);
}
#else
static inline void work(uint64_t fence)
{
    (void)fence;
    int resource = begin_work();
    int gate = open("../work", O_RDONLY);
    flock(gate, LOCK_SH);
    close(gate);
    finish_work(resource);
}
#endif

#endif
