/* See line.h. complain() calls this file, so it calls no other file of the command. */
#include "cli/base/line.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/select.h>
#include <unistd.h>

/* The terminal echoes "^C" after the line. That must not wrap either. */
enum { SPARE_COLUMNS = 3, CLEAR_WAIT_US = 100000 };

static bool is_drawn;
static char shown[LINE_BYTES + 1];   /* empty if the screen may show something else */

size_t line_columns(void)
{
    struct winsize size = {0};
    (void)ioctl(STDERR_FILENO, TIOCGWINSZ, &size);

    size_t columns = size.ws_col > 0 ? size.ws_col : 80;
    if (columns <= SPARE_COLUMNS) {
        return 0;
    }

    size_t usable = columns - SPARE_COLUMNS;
    return usable < LINE_COLUMNS_MAX ? usable : LINE_COLUMNS_MAX;
}

bool is_in_background(int fd)
{
    pid_t foreground = tcgetpgrp(fd);
    return foreground > 0 && foreground != getpgrp();
}

/* In the background, the line belongs to the shell. After Ctrl-S a write would block, and dlock
 * could then neither acquire the lock nor renew it. */
static bool may_write(int wait_us)
{
    if (is_in_background(STDERR_FILENO)) {
        return false;
    }

    struct timeval wait = {.tv_usec = wait_us};
    fd_set output;   /* on macOS poll() does not work for terminals */
    FD_ZERO(&output);
    FD_SET(STDERR_FILENO, &output);
    return select(STDERR_FILENO + 1, NULL, &output, NULL, &wait) > 0;
}

/* Under make -j, several dlocks would overwrite each other's line. A record lock on the terminal
 * selects one of them. If the system has no such locks, all of them draw. */
static bool reserve_line(short type)
{
    struct flock range = {.l_type = type, .l_whence = SEEK_SET, .l_len = 1};
    if (fcntl(STDERR_FILENO, F_SETLK, &range) == 0) {
        return true;
    }

    bool is_taken = errno == EAGAIN || errno == EACCES;
    return !is_taken;
}

/* Uses one write, so that no other process can print in between. */
static void replace_line(const char *text)
{
    const char *type = getenv("TERM");
    bool is_dumb = type == NULL || *type == '\0' || strcmp(type, "dumb") == 0;

    char bytes[LINE_BYTES + LINE_COLUMNS_MAX + 8];
    if (is_dumb) {
        snprintf(bytes, sizeof bytes, "\r%*s\r%s", (int)line_columns() + 2, "", text);
    } else {
        snprintf(bytes, sizeof bytes, "\r%s\033[K", text);
    }

    (void)!write(STDERR_FILENO, bytes, strlen(bytes));
}

void line_draw(const char *text)
{
    if (!may_write(0) || !reserve_line(F_WRLCK)) {
        line_forget();
    } else if (!is_drawn || strcmp(text, shown) != 0) {
        replace_line(text);
        snprintf(shown, sizeof shown, "%s", text);
        is_drawn = true;
    }
}

void line_forget(void)
{
    shown[0] = '\0';
}

void line_clear(void)
{
    if (!is_drawn) {
        return;
    }

    if (may_write(CLEAR_WAIT_US)) {
        replace_line("");
    }
    is_drawn = false;
    (void)reserve_line(F_UNLCK);
}
