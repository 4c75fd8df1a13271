/* For the .c files of this folder: the list of processes and directories that must not outlive
 * the test program. */
#ifndef SUPPORT_CLEANUP_H
#define SUPPORT_CLEANUP_H

#include "tests/harness/base.h"

#include <unistd.h>

/* Slots are written by the main thread only; the signal handler reads them. */
struct entry {
    volatile pid_t pid;                 /* leads a process group; 0 = none */
    char directory[SERVER_PATH_MAX];    /* empty = none                    */
    volatile bool used;
};

/* Fails the test; in a child there is none to fail, and going on would run the others twice. */
#define broken(...) \
    do { \
        if (is_child_process()) { \
            fprintf(stderr, __VA_ARGS__); \
            fprintf(stderr, "\n"); \
            _exit(99); \
        } \
        fail_msg(__VA_ARGS__); \
    } while (0)

bool is_child_process(void);

/* Installs the handlers that clean up at exit and on a signal. */
void tidy_prepare(void);

struct entry *entry_new(void);

/* Makes a temporary directory, with an entry that the next two functions find by its path. */
void make_directory(char directory[SERVER_PATH_MAX]);
void entry_set_pid(const char *directory, pid_t pid);
void entry_drop(const char *directory);

/* For a process that was reaped: its pid may be reused, so it must not be killed. */
void entry_forget(pid_t pid);

#endif /* SUPPORT_CLEANUP_H */
