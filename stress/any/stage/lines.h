/* Reads lines from a descriptor without blocking. */
#ifndef ANY_LINES_H
#define ANY_LINES_H

#include <stdbool.h>
#include <stddef.h>

enum { LINE_ROOM = 32768 };   /* a server reports a script's arguments after its text */

struct lines {
    bool open;
    int fd;
    size_t length;
    char line[LINE_ROOM];   /* the rest of a longer line is dropped */
};

/* Takes the descriptor over. */
void lines_open(struct lines *lines, int fd);
void lines_close(struct lines *lines);

/* For poll, which ignores -1. */
int lines_fd(const struct lines *lines);

/* Reads once, and passes on each complete line that is not empty. Closes at the end of input. */
void lines_read(struct lines *lines, void (*on_line)(void *user, const char *line), void *user);

#endif /* ANY_LINES_H */
