#define _GNU_SOURCE
#include "stress/shared/servers/proxy.h"
#include "stress/shared/servers/link.h"
#include "tests/servers/relay.h"
#include "tests/support/random.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    PAIRS_MAX = 512,        /* connections at once; others are closed when they come     */
    BACKLOG = 128,
    LOOK_MS = 1000          /* at least so often: does the parent live?                  */
};

/* Written by the proxy's process, read by its parent. */
struct proxy_counts {
    _Atomic uint32_t obeyed;       /* orders */
    _Atomic uint32_t connections;
    _Atomic uint64_t struck[PROXY_FAULTS];
    _Atomic uint64_t hits;
    _Atomic uint64_t lost[PROXY_AIMS];
};

uint64_t draw(uint64_t *state, uint64_t below)
{
    uint64_t drawn = random_next(state);
    return below == 0 ? 0 : drawn % below;
}

/* ------------------------------------------------------------------------ the process: faults */

static struct {
    struct relay relay;
    int orders;
    struct proxy_counts *counts;
    struct proxy_order order;
    struct proxy_order aimed;
    uint64_t dice;
    struct pair pairs[PAIRS_MAX];
    unsigned awaits[PAIRS_MAX];   /* a bit for each aim that the next reply may be */
    bool held[PAIRS_MAX];         /* the last reply was delayed by `aimed`          */
} self;

static void struck(enum proxy_fault fault)
{
    atomic_fetch_add(&self.counts->struck[fault], 1);
}

static int64_t span_us(void)
{
    int64_t width = self.order.most_us - self.order.least_us;
    return self.order.least_us + (int64_t)draw(&self.dice, (uint64_t)(width > 0 ? width : 0) + 1);
}

static enum proxy_fault fault_of(const struct pair *pair)
{
    return pair->chosen ? (enum proxy_fault)self.order.fault : PROXY_PASS;
}

static void choose(void *owner, struct pair *pair)
{
    (void)owner;
    pair->chosen = (int)draw(&self.dice, 1000) < self.order.share;
}

static void note_open(void *owner, struct pair *pair)
{
    self.awaits[pair - self.pairs] = 0;
    choose(owner, pair);
}

static void note_request(void *owner, struct pair *pair)
{
    const char *bytes = pair->up.bytes + pair->up.start;
    (void)owner;
    self.awaits[pair - self.pairs] |=
        (link_acquires(bytes, pair->up.length) ? 1U << PROXY_ACQUIRE : 0) |
        (link_releases(bytes, pair->up.length) ? 1U << PROXY_RELEASE : 0);
}

/* Returns a bit for each aim that this reply is. After an error the request has had no effect. The
 * usual grant is a bare number, its fence. A status such as +OK is the reply to an earlier command,
 * because no script of a lock returns one. */
static unsigned aims_of_reply(const struct pair *pair)
{
    const char *reply = pair->down.bytes + pair->down.start;
    const char *end = reply + pair->down.length;
    while (reply < end && *reply == '+') {
        const char *line_end = memchr(reply, '\n', (size_t)(end - reply));
        reply = line_end != NULL ? line_end + 1 : end;
    }
    if (reply == end) {
        return 0;
    }
    char type = *reply;
    unsigned aims = type == '-' ? 0 : self.awaits[pair - self.pairs];
    self.awaits[pair - self.pairs] = 0;
    return aims == 1U << PROXY_ACQUIRE && type == ':' ? aims | 1U << PROXY_GRANT : aims;
}

static void strike_aimed(struct pair *pair)
{
    if (self.aimed.fault == PROXY_DELAY) {
        pair->down.due = self.relay.now + self.aimed.most_us;
        self.held[pair - self.pairs] = true;
    } else {
        pair->down.length = 0;
        pair->cut = true;
    }
    self.aimed.fault = PROXY_PASS;
    atomic_fetch_add(&self.counts->hits, 1);
}

/* What has just come from the server meets its fate. */
static void strike(struct pair *pair)
{
    struct stream *down = &pair->down;
    enum proxy_fault fault = pair->swallowed ? PROXY_SWALLOW : fault_of(pair);
    switch (fault) {
    case PROXY_DELAY:
    case PROXY_DRIP:
        down->due = self.relay.now + span_us();
        break;
    case PROXY_CUT:
        if (down->length < 2) {
            return;   /* it has no middle */
        }
        down->length = 1 + (size_t)draw(&self.dice, down->length - 1);
        pair->cut = true;
        break;
    case PROXY_SWALLOW:
        down->length = 0;
        pair->swallowed = true;
        break;
    default:
        return;
    }
    struck(fault);
}

static void on_reply(void *owner, struct pair *pair)
{
    unsigned aims = aims_of_reply(pair);
    (void)owner;
    self.held[pair - self.pairs] = false;
    if (self.aimed.fault != PROXY_PASS && (aims & 1U << self.aimed.aim) != 0 && !pair->swallowed) {
        strike_aimed(pair);
    } else {
        strike(pair);
    }
    for (int aim = 0; aim < PROXY_AIMS && (pair->cut || pair->swallowed); aim++) {
        atomic_fetch_add(&self.counts->lost[aim], aims >> aim & 1);
    }
}

static int64_t drip_us(void *owner, const struct pair *pair)
{
    (void)owner;
    return fault_of(pair) == PROXY_DRIP && !pair->cut ? span_us() : -1;
}

/* -------------------------------------------------------------------------- the process: life */

/* What was held back comes now; what has lost something ends. */
static void begin_anew(void)
{
    for (struct pair *pair = self.pairs; pair < self.pairs + PAIRS_MAX; pair++) {
        if (pair->used && pair->swallowed) {
            relay_disconnect(&self.relay, pair);
        } else if (pair->used) {
            pair->chosen = false;
            if (!self.held[pair - self.pairs]) {
                relay_flush(&self.relay, pair);
            }
        }
    }
}

static void obey(const struct proxy_order *order)
{
    if (order->aim != PROXY_ANY) {
        self.aimed = *order;
        return;
    }
    begin_anew();
    self.order = *order;
    self.dice = order->seed;
    for (struct pair *pair = self.pairs; pair < self.pairs + PAIRS_MAX; pair++) {
        choose(NULL, pair);
    }
}

/* False: there is nobody any more who gives orders. */
static bool read_orders(void)
{
    struct proxy_order order;
    ssize_t got;
    while ((got = recv(self.orders, &order, sizeof order, MSG_DONTWAIT)) == sizeof order) {
        obey(&order);
        atomic_store(&self.counts->connections, self.relay.connections);
        atomic_fetch_add(&self.counts->obeyed, 1);
    }
    return got < 0 && (errno == EAGAIN || errno == EINTR);
}

static void serve(pid_t parent)
{
    struct pollfd fds[] = {{self.orders, POLLIN, 0}, {self.relay.epoll, POLLIN, 0}};
    while (getppid() == parent && (fds[0].revents == 0 || read_orders())) {
        int wait_ms = relay_run(&self.relay, LOOK_MS);
        atomic_store(&self.counts->connections, self.relay.connections);
        poll(fds, 2, wait_ms);
    }
}

/* In the child. It outlives its parent by the moment that it needs to remove its directory, or by
 * LOOK_MS where others have inherited the socket for orders, so that it stays open. */
static _Noreturn void proxy_become(const struct proxy *proxy, pid_t parent)
{
    sigset_t none;
    sigemptyset(&none);
    setsid();
    sigprocmask(SIG_SETMASK, &none, NULL);
    self.counts = proxy->counts;
    if (relay_open(&self.relay)) {
        serve(parent);
    }
    scratch_close(proxy->directory);
    _exit(EXIT_SUCCESS);
}

/* --------------------------------------------------------------------------------- the parent */

static bool proxy_listen(struct proxy *proxy)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (!scratch_open("mutex-proxy", proxy->directory, proxy->socket, proxy->url, proxy->why)) {
        return false;
    }
    memcpy(address.sun_path, proxy->socket, strlen(proxy->socket) + 1);
    self.relay.listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    return self.relay.listener >= 0 &&
           bind(self.relay.listener, (struct sockaddr *)&address, sizeof address) == 0 &&
           listen(self.relay.listener, BACKLOG) == 0;
}

static bool proxy_fork(struct proxy *proxy)
{
    int ends[2];
    pid_t parent = getpid();
    proxy->counts = mmap(NULL, sizeof *proxy->counts, PROT_READ | PROT_WRITE,
                         MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (proxy->counts == MAP_FAILED) {
        proxy->counts = NULL;
        return false;
    }
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }
    self.orders = ends[1];
    proxy->pid = fork();
    if (proxy->pid == 0) {
        close(ends[0]);
        proxy_become(proxy, parent);
    }
    close(ends[1]);
    proxy->orders = ends[0];
    return proxy->pid > 0;
}

bool proxy_open(struct proxy *proxy, const struct sockaddr *server, socklen_t length)
{
    memset(proxy, 0, sizeof *proxy);
    self.relay = (struct relay){
        .listener = -1,
        .server_length = length,
        .pairs = self.pairs,
        .room = PAIRS_MAX,
        .on_open = note_open,
        .on_request = note_request,
        .on_reply = on_reply,
        .drip_us = drip_us,
    };
    memcpy(&self.relay.server, server, length);
    bool good = proxy_listen(proxy) && proxy_fork(proxy);
    if (!good && proxy->why[0] == '\0') {
        snprintf(proxy->why, sizeof proxy->why, "no proxy: %s", strerror(errno));
    }
    if (self.relay.listener >= 0) {
        close(self.relay.listener);
    }
    return good;
}

void proxy_close(struct proxy *proxy)
{
    if (proxy->pid > 0) {
        kill(proxy->pid, SIGKILL);
        waitpid(proxy->pid, NULL, 0);
    }
    if (proxy->orders > 0) {
        close(proxy->orders);
    }
    if (proxy->counts != NULL) {
        munmap(proxy->counts, sizeof *proxy->counts);
    }
    scratch_close(proxy->directory);
    memset(proxy, 0, sizeof *proxy);
}

void proxy_give(struct proxy *proxy, const struct proxy_order *order)
{
    if (send(proxy->orders, order, sizeof *order, MSG_DONTWAIT | MSG_NOSIGNAL) ==
        (ssize_t)sizeof *order) {
        proxy->given++;
    }
}

bool proxy_obeys(const struct proxy *proxy)
{
    return atomic_load(&proxy->counts->obeyed) == proxy->given;
}

bool proxy_ended(struct proxy *proxy)
{
    int status;
    if (proxy->pid > 0 && waitpid(proxy->pid, &status, WNOHANG) == proxy->pid) {
        proxy->pid = 0;
        snprintf(proxy->why, sizeof proxy->why, "the proxy ended by itself, by %s %d",
                 WIFSIGNALED(status) ? "signal" : "status",
                 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    }
    return proxy->pid == 0;
}

uint64_t proxy_struck(const struct proxy *proxy, enum proxy_fault fault)
{
    return atomic_load(&proxy->counts->struck[fault]);
}

uint64_t proxy_hits(const struct proxy *proxy)
{
    return atomic_load(&proxy->counts->hits);
}

uint64_t proxy_lost(const struct proxy *proxy, enum proxy_aim aim)
{
    return proxy->counts != NULL ? atomic_load(&proxy->counts->lost[aim]) : 0;
}

uint32_t proxy_connections(const struct proxy *proxy)
{
    return atomic_load(&proxy->counts->connections);
}
