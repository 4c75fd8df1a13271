#ifndef _GNU_SOURCE
#define _GNU_SOURCE   /* for F_SETSIG */
#endif
#include "cli/system/system.h"

#include "cli/base/command.h"
#include "cli/system/terminal.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* The timeouts of poll() and select() do not count while the host is suspended. Without a timer
 * that does, the clock is read this often. */
enum { TICK_MS = 100 };

static int next_tick_ms(int64_t until)
{
    int64_t left_ms = until - clock_ms();
    return left_ms < 0 ? 0 : left_ms < TICK_MS ? (int)left_ms : TICK_MS;
}

static void close_each_from(int first)
{
    long top = sysconf(_SC_OPEN_MAX);
    for (int fd = first; fd < (top > 0 && top < 65536 ? (int)top : 65536); fd++) {
        close(fd);
    }
}

#if defined(__linux__) && !defined(PORTABLE_ONLY)
/* --------------------------------------------------------------------------------------- Linux */

#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>

bool system_adopt_orphans(void)
{
    return prctl(PR_SET_CHILD_SUBREAPER, 1UL, 0UL, 0UL, 0UL) == 0;
}

void system_set_name(const char *name)
{
    prctl(PR_SET_NAME, name, 0UL, 0UL, 0UL);
}

/* musl's sched_setscheduler() always fails, so this calls the kernel directly. A seccomp filter
 * cannot be read, and that of a hardened systemd unit kills a process for this call. */
void system_run_first(void)
{
    const struct sched_param urgent = {.sched_priority = 1};
    bool is_filtered = prctl(PR_GET_SECCOMP, 0UL, 0UL, 0UL, 0UL) > 0;
    if (!is_filtered) {
        (void)syscall(SYS_sched_setscheduler, 0, SCHED_RR, &urgent);
    }
}

static void close_from(int first)
{
#ifdef SYS_close_range
    if (syscall(SYS_close_range, first, ~0U, 0) == 0) {
        return;
    }
#endif
    close_each_from(first);
}

/* The kernel closes one end first, and the other end then sends the signal. */
bool system_aim_tripwire(const int ends[2], pid_t group)
{
    for (int i = 0; i < 2; i++) {
        fcntl(ends[i], F_SETSIG, SIGTERM);
        fcntl(ends[i], F_SETOWN, -group);
        fcntl(ends[i], F_SETFL, O_ASYNC);
    }
    return true;
}

void system_sharpen_tripwire(const int ends[2])
{
    fcntl(ends[0], F_SETSIG, SIGKILL);
    fcntl(ends[1], F_SETSIG, SIGKILL);
}

enum origin system_origin(int number, int code, pid_t sender)
{
    (void)number;
    if (code == SI_USER) {
        return sender == getpid() ? FROM_SELF : FROM_PROCESS;
    }
    return code == SI_KERNEL ? FROM_KERNEL : FROM_PROCESS;
}

bool system_knows_origins(void)
{
    return true;
}

/* -1: a sandbox forbids the timer. */
static int open_timer(int64_t until)
{
    const struct itimerspec when = {
        .it_value = {.tv_sec = (time_t)(until / 1000), .tv_nsec = until % 1000 * 1000000 + 1}};
    int timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
    if (timer >= 0 && timerfd_settime(timer, TFD_TIMER_ABSTIME, &when, NULL) != 0) {
        close(timer);
        return -1;
    }
    return timer;
}

void system_wait(const int fds[SYSTEM_WAIT_FDS], int64_t until)
{
    int timer = until != NEVER ? open_timer(until > 0 ? until : 0) : -1;
    struct pollfd events[1 + SYSTEM_WAIT_FDS] = {{timer, POLLIN, 0}};
    for (int i = 0; i < SYSTEM_WAIT_FDS; i++) {
        events[1 + i] = (struct pollfd){fds[i], POLLIN, 0};
    }
    (void)poll(events, 1 + SYSTEM_WAIT_FDS, timer < 0 && until != NEVER ? next_tick_ms(until) : -1);
    if (timer >= 0) {
        close(timer);
    }
}

#else
/* ------------------------------------------------------------------------------- macOS and BSD */

#include <sys/select.h>

bool system_adopt_orphans(void)
{
    return false;
}

void system_set_name(const char *name)
{
    (void)name;
}

void system_run_first(void)
{
}

static void close_from(int first)
{
    close_each_from(first);
}

/* A pipe can send only SIGIO there, which is ignored by default. */
bool system_aim_tripwire(const int ends[2], pid_t group)
{
    (void)ends;
    (void)group;
    return false;
}

void system_sharpen_tripwire(const int ends[2])
{
    (void)ends;
}

/* macOS gives Ctrl-C the same code as kill(), and records no sender for a blocked signal. So the
 * origin is a guess. */
enum origin system_origin(int number, int code, pid_t sender)
{
    (void)code;
    (void)sender;
    if (number == SIGPIPE || number == SIGXFSZ) {
        return FROM_SELF;
    }
    int terminal = number == SIGINT || number == SIGQUIT ? terminal_open() : -1;
    bool is_typed = terminal_is_of(terminal, getpgrp());
    if (terminal >= 0) {
        close(terminal);
    }
    return is_typed ? FROM_KERNEL : FROM_PROCESS;
}

bool system_knows_origins(void)
{
    return false;
}

/* On macOS poll() does not work for /dev/tty and /dev/null. A descriptor that is too high for
 * select() is checked by the caller after a short sleep. */
void system_wait(const int fds[SYSTEM_WAIT_FDS], int64_t until)
{
    fd_set readable;
    int count = 0;
    FD_ZERO(&readable);
    for (int i = 0; i < SYSTEM_WAIT_FDS; i++) {
        if (fds[i] >= FD_SETSIZE) {
            until = earlier(until, clock_ms() + 5);
        } else if (fds[i] >= 0) {
            FD_SET(fds[i], &readable);
            count = fds[i] < count ? count : fds[i] + 1;
        }
    }
    struct timeval tick = {.tv_usec = next_tick_ms(until) * 1000};
    (void)select(count, &readable, NULL, NULL, until != NEVER ? &tick : NULL);
}
#endif

/* --------------------------------------------------------------------------------- all systems */

void system_close_all_but(const int *own, size_t count)
{
    int fd = 0;
    for (size_t kept = 0; kept < count; fd++) {
        bool is_own = false;
        for (size_t i = 0; i < count; i++) {
            is_own = is_own || own[i] == fd;
        }
        if (is_own) {
            kept++;
        } else {
            close(fd);
        }
    }
    close_from(fd);
}

uint64_t system_pid_namespace(void)
{
    struct stat file;
    return stat("/proc/self/ns/pid", &file) == 0 ? (uint64_t)file.st_ino : 0;
}
