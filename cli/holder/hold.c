#include "cli/holder/hold.h"

#include "cli/base/line.h"
#include "cli/holder/holder.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/select.h>
#include <unistd.h>

/* Discards what standard input has ready, without waiting. True: the input has ended. */
static bool input_ended(bool *had_input)
{
    char bytes[4096];
    struct timeval no_wait = {0, 0};
    fd_set input;   /* on macOS poll() does not work for /dev/tty and /dev/null */
    FD_ZERO(&input);
    FD_SET(STDIN_FILENO, &input);
    if (select(STDIN_FILENO + 1, &input, NULL, NULL, &no_wait) <= 0) {
        return false;
    }
    ssize_t size = read(STDIN_FILENO, bytes, sizeof bytes);
    *had_input = *had_input || size > 0;
    return size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR);
}

/* Background jobs of scripts, cron and containers get an empty input. A fence and status 0 would
 * tell them that they hold a lock which has already been released. */
static bool refuses_input(bool *had_input)
{
    if (isatty(STDIN_FILENO) || *had_input || !input_ended(had_input)) {
        return false;
    }
    complain("hold would release the lock at once, because standard input is empty or closed; "
             "give it a pipe that stays open, or use dlock KEY COMMAND");
    return true;
}

/* In the background, the terminal's input is for another job, and a read would fail. A shell sends
 * no signal when it brings a running job to the foreground, so this polls. */
static void wait_while_held(const struct holder *holder)
{
    enum { POLL_MS = 200 };
    if (is_in_background(STDIN_FILENO)) {
        signals_wait(dlock_fd(holder->factory), -1, clock_ms() + POLL_MS);
    } else {
        signals_wait(dlock_fd(holder->factory), STDIN_FILENO, NEVER);
    }
}

/* Prints the fence as soon as the lock is acquired, so that a script can wait for that line. */
int hold_lock(const struct settings *settings)
{
    struct holder holder;
    struct signal signal;
    int status;
    bool signalled = false;
    bool ended = false;
    bool had_input = false;
    if (refuses_input(&had_input)) {
        return STATUS_USAGE;
    }
    if (!holder_open(&holder, settings, &status)) {
        return status;
    }
    if (refuses_input(&had_input)) {   /* the input has ended during the wait */
        holder_close(&holder, false);
        return STATUS_USAGE;
    }
    printf("%" PRIu64, dlock_fence(&holder.lock));
    if (settings->seats > 0) {
        printf(" %" PRId32, dlock_seat(&holder.lock));
    }
    putchar('\n');
    fflush(stdout);
    while (!ended && !signalled && !holder.lost) {
        wait_while_held(&holder);
        signalled = signals_end(&signal);
        ended = !is_in_background(STDIN_FILENO) && input_ended(&had_input);
        dlock_process(holder.factory);
    }
    if (!holder_close(&holder, false)) {
        return STATUS_LOST;
    }
    return signalled ? signal_status(&signal) : STATUS_FINE;
}
