/* Reads a file again while dlock renews a lock. A network file system can block for minutes, so a
 * thread does the reading, and the caller waits only briefly. */
#ifndef REREAD_H
#define REREAD_H

#include "cli/base/text_file.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* It must live until the process ends, because its thread may never return. */
struct reread {
    char *path;           /* NULL = the file is read only once                    */
    pid_t reader;         /* the process that has started a reading; 0 = none has */
    bool has_thread;
    pthread_t thread;
    _Atomic bool is_done; /* the reading has ended; until then it owns the rest   */
    bool is_complete;
    struct text_file file;
};

/* Pipes, and paths such as /dev/stdin, are read only once. */
void reread_open(struct reread *reread, const char *path);

/* Returns the content, which is valid until the next call. NULL: the file is read only once, cannot
 * be read now, or takes longer than `wait_ms`. A later call returns what a slow reading has found.
 * Calls must not overlap. */
const struct text_file *reread_file(struct reread *reread, int64_t wait_ms);

#endif /* REREAD_H */
