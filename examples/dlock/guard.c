#ifndef _GNU_SOURCE
#define _GNU_SOURCE   /* for F_SETSIG and pipe2() */
#endif
#include "guard.h"

#include "relay.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

/* How often the guard looks for descendants: during the grace period, and before it if the guard
 * is not their ancestor. */
enum { GRACE_SCAN_MS = 20, SCAN_MS = 1000 };

/* KILL is sent one twentieth of the lease before the lock expires: ending a process takes time. */
enum { MARGIN_PART = 20 };

/* The state of the guard process. */
struct watch {
    struct guard guard;   /* a copy of dlock's, with the other end of the socket */
    struct relay relay;
    int timer;
    bool alone;           /* dlock has died                                      */
    bool got_term;
};

/* Returns the message's size; 0 if the other process has died; -1 if there is no message now. */
static ssize_t receive(int socket, void *message, size_t size, int flags)
{
    ssize_t received;
    do {   /* ECONNRESET: the peer died with unread messages. Its own messages still follow. */
        received = recv(socket, message, size, flags);
    } while (received < 0 && (errno == ECONNRESET || errno == EINTR));
    return received;
}

/* Only dlock and the guard hold this pipe. When both have died, the kernel closes one end first,
 * and the other end then sends TERM to the group. PR_SET_PDEATHSIG cannot do this: it would also
 * fire when only the guard dies. Group 0 turns the signal off. */
static void aim_tripwire(const struct guard *guard, pid_t group)
{
    for (int i = 0; i < 2; i++) {
        fcntl(guard->tripwire[i], F_SETSIG, SIGTERM);
        fcntl(guard->tripwire[i], F_SETOWN, -group);
        fcntl(guard->tripwire[i], F_SETFL, O_ASYNC);
    }
}

/* --------------------------------------------------------------------------- the guard process */

static void send_news(const struct watch *watch, int kind, int value)
{
    struct news news = {kind, value, watch->guard.orders.continues};
    (void)!send(watch->guard.socket, &news, sizeof news, MSG_NOSIGNAL | MSG_DONTWAIT);
}

static void read_orders(struct watch *watch)
{
    struct guard *guard = &watch->guard;
    ssize_t size;
    do {
        size = receive(guard->socket, &guard->orders, sizeof guard->orders, MSG_DONTWAIT);
    } while (size > 0);
    watch->alone = size == 0;
}

/* A signal to the command's parent, as in `kill $PPID`, is meant for dlock. */
static void read_signals(struct watch *watch)
{
    struct signalfd_siginfo signal;
    pid_t dlock = watch->guard.descendants.dlock;
    while (signals_next(watch->guard.signals, &signal)) {
        if (signal.ssi_signo == SIGTERM) {
            watch->got_term = true;
            relay_request(&watch->relay);
        } else if (signal.ssi_code == SI_USER && signal.ssi_signo != SIGCONT &&
                   getppid() == dlock) {
            kill(dlock, (int)signal.ssi_signo);
        }
    }
}

static void reap_children(struct watch *watch)
{
    int status;
    for (pid_t child; (child = waitpid(-1, &status, WNOHANG)) > 0;) {
        relay_reaped(&watch->relay, child, status);
        if (child == watch->guard.descendants.command) {
            send_news(watch, NEWS_EXITED, status);
        }
    }
}

static int64_t earlier(int64_t one, int64_t other)
{
    return one < other ? one : other;
}

/* Sleeps until that time at the latest, and handles what has happened. The timer's clock counts
 * while the host is suspended; the timeout of poll() does not. */
static void wait_for_events(struct watch *watch, int64_t until)
{
    until = watch->relay.due_at != 0 ? earlier(until, watch->relay.due_at) : until;
    until = until > 0 ? until : 0;
    struct itimerspec when = {.it_value = {until / 1000, until % 1000 * 1000000 + 1}};
    struct pollfd events[] = {{watch->timer, POLLIN, 0},
                              {watch->guard.signals->fd, POLLIN, 0},
                              {watch->alone ? -1 : watch->guard.socket, POLLIN, 0}};
    timerfd_settime(watch->timer, TFD_TIMER_ABSTIME, &when, NULL);
    (void)poll(events, 3, -1);
    read_orders(watch);
    read_signals(watch);
    reap_children(watch);
    if (watch->relay.due_at != 0 && clock_ms() >= watch->relay.due_at) {
        relay_flush(&watch->relay);
    }
}

/* The latest time for KILL. */
static int64_t kill_due(const struct watch *watch)
{
    const struct settings *settings = watch->guard.settings;
    if (settings->on_lost == ON_LOST_KILL && (watch->guard.orders.lost || watch->alone)) {
        return 0;
    }
    return watch->guard.orders.valid_until - settings->lease_ms / MARGIN_PART;
}

/* When the guard must begin to end the command, unless the lock is renewed first. */
static int64_t end_due(const struct watch *watch)
{
    const struct settings *settings = watch->guard.settings;
    if (settings->on_lost == ON_LOST_IGNORE) {
        return INT64_MAX;
    }
    if (watch->guard.orders.lost || watch->alone) {
        return 0;
    }
    return kill_due(watch) - (settings->on_lost == ON_LOST_TERM ? settings->grace_ms : 0);
}

/* True: the descendants must be ended. False: what is still running may go on. */
static bool watch_command(struct watch *watch)
{
    struct guard *guard = &watch->guard;
    struct news reported = {.value = 0};
    while (clock_ms() < end_due(watch)) {
        if (guard->orders.finished || watch->alone) {
            return guard->settings->on_lost != ON_LOST_IGNORE &&
                   (guard->orders.interrupted || watch->got_term);
        }
        int stop = signal_that_stopped(guard->descendants.command);
        if (stop != 0 &&
            (stop != reported.value || guard->orders.continues != reported.continues)) {
            send_news(watch, NEWS_STOPPED, stop);
        }
        reported = (struct news){NEWS_STOPPED, stop, guard->orders.continues};
        (void)descendants_remain(&guard->descendants);   /* remembers them, in case dlock dies */
        int64_t pause_ms = guard->descendants.is_ancestor ? guard->settings->lease_ms : SCAN_MS;
        wait_for_events(watch, earlier(end_due(watch), clock_ms() + pause_ms));
    }
    send_news(watch, NEWS_ENDING, 0);
    return true;
}

/* TERM, the grace period, KILL. False: some descendants have survived. */
static bool end_descendants(struct watch *watch)
{
    struct descendants *all = &watch->guard.descendants;
    int64_t grace_ms = watch->guard.settings->grace_ms;
    int64_t began = clock_ms();
    if (watch->relay.due_at != 0) {
        relay_flush(&watch->relay);
    }
    if (began < kill_due(watch)) {
        int64_t last_term = watch->relay.delivered_at;
        descendants_terminate(all, last_term != 0 && began < last_term + grace_ms);
    }
    while (descendants_remain(all)) {
        int64_t kill_at = earlier(began + grace_ms, kill_due(watch));
        if (clock_ms() >= kill_at) {
            return descendants_kill(all);
        }
        if (watch->relay.witness != 0) {
            relay_flush(&watch->relay);
        }
        wait_for_events(watch, earlier(kill_at, clock_ms() + GRACE_SCAN_MS));
    }
    return true;
}

static void close_from(int first)
{
#ifdef SYS_close_range
    if (syscall(SYS_close_range, first, ~0U, 0) == 0) {
        return;
    }
#endif
    long top = sysconf(_SC_OPEN_MAX);
    for (int fd = first; fd < (top > 0 && top < 65536 ? (int)top : 65536); fd++) {
        close(fd);
    }
}

/* The server, or the reader of a pipe, sees the end only when every copy has been closed. */
static void close_inherited(const struct watch *watch)
{
    const struct guard *guard = &watch->guard;
    const int own[] = {watch->timer, guard->socket, guard->signals->fd, guard->tripwire[0],
                       guard->tripwire[1]};
    const size_t count = sizeof own / sizeof own[0];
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

/* Both processes set the group and report the pid: either may run first, and either may be killed
 * right now. */
static void start_command(struct watch *watch, void (*execute)(void *), void *user)
{
    struct descendants *all = &watch->guard.descendants;
    all->is_ancestor = prctl(PR_SET_CHILD_SUBREAPER, 1UL, 0UL, 0UL, 0UL) == 0;
    all->command = fork();
    if (all->command < 0) {
        send_news(watch, NEWS_STARTED, -errno);
        _exit(0);
    }
    if (all->command == 0) {
        setpgid(0, 0);
        if (watch->guard.settings->on_lost != ON_LOST_IGNORE) {
            aim_tripwire(&watch->guard, getpid());
        }
        send_news(watch, NEWS_STARTED, getpid());
        execute(user);
    }
    setpgid(all->command, all->command);
    send_news(watch, NEWS_STARTED, all->command);
}

/* The guard has its own process group and its own name, so that it survives a KILL for dlock's
 * group or for every process named dlock. It stays in dlock's session: the kernel ignores Ctrl-Z
 * for a group whose parent is in another session. */
static void become_guard(struct watch *watch, void (*execute)(void *), void *user)
{
    const struct settings *settings = watch->guard.settings;
    const struct sched_param urgent = {.sched_priority = 1};
    bool is_first = execute != NULL;
    setpgid(0, 0);
    if (!is_first) {
        (void)descendants_remain(&watch->guard.descendants);   /* while dlock is their ancestor */
    }
    prctl(PR_SET_NAME, "lock-guard", 0UL, 0UL, 0UL);
    if (is_first) {
        start_command(watch, execute, user);
    }
    memset(settings->title, 0, settings->title_size);
    snprintf(settings->title, settings->title_size, "lock-guard of %d", (int)getppid());
    close_inherited(watch);
    watch->relay.group = watch->guard.descendants.command;
    relay_start_witness(&watch->relay);
    (void)sched_setscheduler(0, SCHED_RR, &urgent);   /* for root: on time on a busy host, too */
    bool survivors = false;
    if (watch_command(watch)) {
        survivors = !end_descendants(watch);
    } else {
        relay_flush(&watch->relay);
    }
    aim_tripwire(&watch->guard, 0);
    send_news(watch, NEWS_DONE, survivors);
    _exit(0);
}

/* -------------------------------------------------------------------------------- dlock's side */

static bool fork_guard(struct guard *guard, void (*execute)(void *), void *user)
{
    int ends[2];
    struct watch watch = {.guard = *guard, .timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC)};
    if (watch.timer < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }
    guard->pid = fork();
    if (guard->pid == 0) {
        close(ends[0]);
        watch.guard.socket = ends[1];
        become_guard(&watch, execute, user);
    }
    close(watch.timer);
    close(ends[1]);
    guard->socket = ends[0];
    return guard->pid > 0;
}

static void reap_guard(struct guard *guard)
{
    if (guard->pid > 0) {
        kill(guard->pid, SIGKILL);   /* it may have been stopped just before its exit */
        waitpid(guard->pid, NULL, 0);
    }
    close(guard->socket);
    guard->pid = 0;
    guard->socket = -1;
}

pid_t guard_start(struct guard *guard, void (*execute)(void *), void *user)
{
    struct news news;
    guard->descendants = (struct descendants){.dlock = getpid(), .started_at = clock_ms()};
    prctl(PR_SET_CHILD_SUBREAPER, 1UL, 0UL, 0UL, 0UL);
    if (pipe2(guard->tripwire, O_CLOEXEC) != 0 || !fork_guard(guard, execute, user)) {
        return -1;
    }
    bool has_news = receive(guard->socket, &news, sizeof news, 0) > 0;
    if (!has_news || news.value < 0) {
        reap_guard(guard);
        errno = has_news ? -news.value : ESRCH;
        return -1;
    }
    guard->descendants.command = news.value;
    return news.value;
}

bool guard_replace(struct guard *guard)
{
    return fork_guard(guard, NULL, NULL);
}

void guard_send_orders(const struct guard *guard)
{
    (void)!send(guard->socket, &guard->orders, sizeof guard->orders, MSG_NOSIGNAL | MSG_DONTWAIT);
}

bool guard_next_news(struct guard *guard, struct news *news)
{
    *news = (struct news){.kind = NEWS_KILLED};
    if (receive(guard->socket, news, sizeof *news, MSG_DONTWAIT) < 0) {
        return false;
    }
    if (news->kind == NEWS_DONE || news->kind == NEWS_KILLED) {
        reap_guard(guard);
    }
    return true;
}
