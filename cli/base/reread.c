/* See reread.h. */
#include "cli/base/reread.h"

#include "cli/base/command.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { POLL_NS = 200000 };

/* A descriptor's number can belong to another file later, and does so in the guard. */
static bool names_descriptor(const char *path)
{
    bool is_in_proc = strncmp(path, "/proc/", 6) == 0 && strstr(path, "/fd/") != NULL;
    return is_in_proc || strncmp(path, "/dev/fd/", 8) == 0 || strcmp(path, "/dev/stdin") == 0;
}

static bool is_regular(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

/* The path is copied, because the guard overwrites the arguments. Symbolic links stay unresolved:
 * Kubernetes replaces a file by changing a link. */
void reread_open(struct reread *reread, const char *path)
{
    if (!names_descriptor(path) && is_regular(path)) {
        reread->path = allocated(strdup(path));
    }
}

static bool read_to_end(int fd, struct text_file *file)
{
    file->length = 0;
    while (file->length <= TEXT_FILE_MAX) {
        ssize_t size = read(fd, file->text + file->length, sizeof file->text - file->length);
        if (size == 0) {
            file->text[file->length] = '\0';
            return true;
        }
        if (size > 0) {
            file->length += (size_t)size;
        } else if (errno != EINTR) {
            return false;
        }
    }
    return false;
}

/* The path may have become a FIFO, whose data is meant for another reader. This uses neither stdio
 * nor malloc, whose locks a fork in the main thread could copy. */
static bool read_regular(const char *path, struct text_file *file)
{
    if (!is_regular(path)) {
        return false;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0) {
        return false;
    }

    bool is_complete = read_to_end(fd, file);
    close(fd);
    return is_complete;
}

static void *run_reading(void *user)
{
    struct reread *reread = user;
    reread->is_complete = read_regular(reread->path, &reread->file);
    reread->is_done = true;
    return NULL;
}

/* The thread blocks all signals, because dlock handles them only where it waits. */
static void start_reading(struct reread *reread)
{
    sigset_t all;
    sigset_t before;
    reread->reader = getpid();
    reread->is_done = false;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    reread->has_thread = pthread_create(&reread->thread, NULL, run_reading, reread) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);

    if (!reread->has_thread) {
        (void)run_reading(reread);   /* an expired token is more likely than a file that hangs */
    }
}

static void await_reading(const struct reread *reread, int64_t wait_ms)
{
    const struct timespec pause = {.tv_nsec = POLL_NS};
    int64_t until = clock_ms() + wait_ms;
    while (!reread->is_done && clock_ms() < until) {
        nanosleep(&pause, NULL);
    }
}

const struct text_file *reread_file(struct reread *reread, int64_t wait_ms)
{
    if (reread->path == NULL) {
        return NULL;
    }

    /* A reading that hangs costs the wait only once. A forked child does not have its thread. */
    if (reread->reader != getpid()) {
        start_reading(reread);
        await_reading(reread, wait_ms);
    }
    if (!reread->is_done) {
        return NULL;
    }

    /* A thread that is just ending holds locks, which the fork of the guard would copy. */
    if (reread->has_thread) {
        pthread_join(reread->thread, NULL);
    }
    reread->reader = 0;
    return reread->is_complete ? &reread->file : NULL;
}
