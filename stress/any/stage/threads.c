#include "stress/any/stage/threads.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The next process or thread in a directory of /proc, or 0. */
pid_t next_id(DIR *directory)
{
    for (struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        if (isdigit((unsigned char)entry->d_name[0])) {
            return atoi(entry->d_name);
        }
    }
    return 0;
}

/* The text must be all zeros. It stays empty after a failure. */
void read_at(DIR *directory, const char *path, char *text, size_t size)
{
    int fd = openat(dirfd(directory), path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!read(fd, text, size - 1);
        close(fd);
    }
}

/* A thread or process that has just ended counts as busy, because it may have woken another. */
static bool thread_is_busy(DIR *threads, pid_t id)
{
    char path[32];
    char line[128] = "";
    snprintf(path, sizeof path, "%d/stat", id);
    read_at(threads, path, line, sizeof line);
    const char *name_end = strrchr(line, ')');
    return name_end == NULL || name_end[2] == 'R' || name_end[2] == 'D';
}

DIR *open_threads(pid_t pid)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/task", pid);
    return opendir(path);
}

bool is_busy(void *user, pid_t pid)
{
    (void)user;
    DIR *threads = open_threads(pid);
    if (threads == NULL) {
        return true;
    }
    bool busy = false;
    for (pid_t id; !busy && (id = next_id(threads)) != 0;) {
        busy = thread_is_busy(threads, id);
    }
    closedir(threads);
    return busy;
}
