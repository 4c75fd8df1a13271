#include "stress/any/stage/lines.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

void lines_open(struct lines *lines, int fd)
{
    fcntl(fd, F_SETFL, O_NONBLOCK);
    *lines = (struct lines){.open = true, .fd = fd};
}

void lines_close(struct lines *lines)
{
    if (lines->open) {
        close(lines->fd);
    }
    lines->open = false;
}

int lines_fd(const struct lines *lines)
{
    return lines->open ? lines->fd : -1;
}

void lines_read(struct lines *lines, void (*on_line)(void *user, const char *line), void *user)
{
    char bytes[65536];
    ssize_t count = lines->open ? read(lines->fd, bytes, sizeof bytes) : 0;
    if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR)) {
        lines_close(lines);
    }
    for (ssize_t i = 0; i < count; i++) {
        bool ends = bytes[i] == '\n' || bytes[i] == '\r';
        if (ends && lines->length > 0) {
            lines->line[lines->length] = '\0';
            lines->length = 0;
            on_line(user, lines->line);
        } else if (!ends && lines->length < sizeof lines->line - 1) {
            lines->line[lines->length++] = bytes[i];
        }
    }
}
