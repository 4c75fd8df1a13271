/* Reads the threads of one process from /proc. */
#ifndef ANY_THREADS_H
#define ANY_THREADS_H

#include <dirent.h>
#include <stdbool.h>
#include <sys/types.h>

DIR *open_threads(pid_t pid);
pid_t next_id(DIR *directory);
void read_at(DIR *directory, const char *path, char *text, size_t size);
bool is_busy(void *user, pid_t pid);

#endif /* ANY_THREADS_H */
