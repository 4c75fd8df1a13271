/* See screen.h. The terminal's modes stay as they are, so there is only a sequence to write. A
 * signal handler can do that, and so Ctrl-C does not have to wait for a slow server. */
#include "cli/status/screen.h"

#include "cli/base/command.h"
#include "cli/base/line.h"
#include "cli/base/text.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

static volatile sig_atomic_t is_drawing;

struct screen_size screen_size(void)
{
    if (!isatty(STDOUT_FILENO)) {
        return (struct screen_size){0, 0};
    }

    struct winsize size = {0};
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    return (struct screen_size){.columns = size.ws_col > 0 ? size.ws_col : 80,
                                .rows = size.ws_row > 0 ? size.ws_row : 24};
}

bool screen_can_draw(void)
{
    const char *type = getenv("TERM");
    bool is_dumb = type == NULL || *type == '\0' || strcmp(type, "dumb") == 0;
    return isatty(STDOUT_FILENO) && !is_dumb;
}

static void leave(void)
{
    static const char sequence[] = "\033[?25h\033[?1049l";
    if (is_drawing) {
        is_drawing = false;
        (void)!write(STDOUT_FILENO, sequence, sizeof sequence - 1);
    }
}

/* Lets the default action happen, so that a shell sees that the signal has ended its child. */
static void on_screen_signal(int number)
{
    int saved = errno;
    leave();

    struct sigaction standard = {.sa_handler = SIG_DFL};
    struct sigaction ours;
    sigaction(number, &standard, &ours);
    raise(number);
    if (number != SIGTSTP) {
        _exit(STATUS_SIGNALLED + number);
    }

    sigaction(number, &ours, NULL);
    errno = saved;
}

void screen_open(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP};
    struct sigaction action = {.sa_handler = on_screen_signal, .sa_flags = SA_NODEFER | SA_RESTART};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        struct sigaction inherited;
        if (sigaction(numbers[i], NULL, &inherited) == 0 && inherited.sa_handler != SIG_IGN) {
            sigaction(numbers[i], &action, NULL);
        }
    }

    atexit(leave);
}

static size_t count_lines(const char *lines)
{
    size_t count = 0;
    for (const char *c = lines; *c != '\0'; c++) {
        count += *c == '\n';
    }
    return count;
}

/* The last row stays empty, so that the screen never scrolls. */
static size_t lines_that_fit(size_t count, size_t rows)
{
    if (count < rows) {
        return count;
    }
    return rows > 2 ? rows - 2 : 0;   /* one more row says how many lines are left out */
}

static void print_lines(char *lines)
{
    struct screen_size size = screen_size();
    size_t count = count_lines(lines);
    size_t shown = lines_that_fit(count, size.rows);

    for (size_t i = 0; i < shown; i++) {
        char *end = lines + strcspn(lines, "\n");
        *end = '\0';
        fputs("\033[K", stdout);
        (void)text_print_within(stdout, lines, size.columns);
        putchar('\n');
        lines = end + 1;
    }

    fputs("\033[J", stdout);
    if (shown < count) {
        printf("(%zu more lines)", count - shown);
    }
}

void screen_draw(char *lines)
{
    if (is_in_background(STDOUT_FILENO)) {
        return;
    }

    sigset_t stop;
    sigset_t before;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTSTP);   /* else the rest of the lines would land on the shell's screen */
    sigprocmask(SIG_BLOCK, &stop, &before);

    fputs(is_drawing ? "\033[H" : "\033[?1049h\033[?25l\033[H", stdout);
    is_drawing = true;
    print_lines(lines);
    fflush(stdout);

    sigprocmask(SIG_SETMASK, &before, NULL);
}
