#define _GNU_SOURCE
#include "stress/shared/servers/proxy.h"
#include "stress/shared/servers/bridge.h"
#include "stress/shared/servers/detour.h"
#include "stress/shared/servers/link.h"
#include "tests/harness/random.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    PAIRS_MAX = 4096,       /* connections at once; others are closed when they come     */
    LOSSES_MAX = 256,       /* the latest lost replies that are remembered               */
    CALL_MS = 100,          /* the servers of a quorum answer one call within this time  */
    LOOK_MS = 1000          /* at least so often: does the parent live?                  */
};

/* Written by the proxy's process, read by its parent. */
struct proxy_counts {
    _Atomic uint32_t obeyed;       /* orders */
    _Atomic uint32_t connections;
    _Atomic uint64_t struck[PROXY_FAULTS];
    _Atomic uint64_t hits;
    _Atomic uint64_t resumed;
    _Atomic uint64_t lost[PROXY_AIMS];
    _Atomic bool passed_late[PROXY_AIMS];
    _Atomic int64_t far_wait_us;
    _Atomic bool delayed_a_switch;
    _Atomic int far_port;          /* the parent writes this one, and those below */
    _Atomic int64_t switches_due;
    _Atomic int64_t divided_until;
    struct proxy_partition partition;
};

uint64_t draw(uint64_t *state, uint64_t below)
{
    uint64_t drawn = random_next(state);
    return below == 0 ? 0 : drawn % below;
}

/* ------------------------------------------------------------------------ the process: faults */

/* What the proxy knows about a pair. */
struct line {
    struct exchange exchange;
    struct bridge bridge;
    bool has_asked;
    bool held;   /* the last reply stays delayed, whatever is ordered next */
    int port;    /* of the server; -1 = it has none in IPv4      */
    pid_t client;
    bool opened_far;
    bool has_reply;
    int64_t waits_since;   /* for the first reply; 0 = that was delivered */
    uint64_t gated;        /* the number of the last request that met the closed gate */
    int64_t overdue_at;    /* when a reply arrives that exceeds the timeout; 0 = none has */
};

static struct {
    struct relay relay;
    struct line *lines;
    int majority;                 /* of a quorum's servers; else 1 */
    int orders;
    int door;
    int64_t given_at;             /* of the latest connection at the door */
    struct proxy_counts *counts;
    struct proxy_order order;
    struct proxy_order aimed;
    struct {
        struct proxy_order order;
        struct deed deed;
        int64_t until;
    } hit;                        /* the call that an aimed order has hit last */
    struct deed losses[LOSSES_MAX];
    size_t loss_count;
    int64_t gate_opens_at;        /* by itself; 0 = an order has opened it */
    uint64_t dice;
} self;

static struct line *line_of(const struct pair *pair)
{
    return &self.lines[pair - self.relay.pairs];
}

static void struck(enum proxy_fault fault)
{
    atomic_fetch_add(&self.counts->struck[fault], 1);
}

static int64_t span_us(void)
{
    int64_t width = self.order.most_us - self.order.least_us;
    return self.order.least_us + (int64_t)draw(&self.dice, (uint64_t)(width > 0 ? width : 0) + 1);
}

/* A planned failover keeps every lock only if the sentinels' warnings reach the workers. */
static enum proxy_fault fault_of(const struct pair *pair)
{
    bool spared = !pair->chosen || line_of(pair)->exchange.is_sentinel;
    return spared ? PROXY_PASS : (enum proxy_fault)self.order.fault;
}

static void choose(struct pair *pair)
{
    pair->chosen = (int)draw(&self.dice, 1000) < self.order.share;
}

static int port_of(const struct pair *pair)
{
    struct sockaddr_in address = {0};
    socklen_t length = sizeof address;
    bool known = getpeername(pair->up.to, (struct sockaddr *)&address, &length) == 0;
    return known && address.sin_family == AF_INET ? ntohs(address.sin_port) : -1;
}

static pid_t client_of(const struct pair *pair)
{
    struct ucred peer = {0};
    socklen_t length = sizeof peer;
    (void)getsockopt(pair->up.from, SOL_SOCKET, SO_PEERCRED, &peer, &length);
    return peer.pid;
}

static bool is_hidden(const struct line *line)
{
    const struct proxy_partition *partition = &self.counts->partition;
    unsigned hidden = 0;
    for (int i = 0; i < PROXY_CLIENTS_MAX; i++) {
        if (partition->clients[i].pid == line->client) {
            hidden = partition->clients[i].hidden;
        }
    }

    for (int i = 0; i < PROXY_SERVERS_MAX; i++) {
        if (partition->ports[i] == line->port) {
            return (hidden >> i & 1) != 0;
        }
    }
    return false;
}

/* Returns whether a partition stops the bytes that were just read. */
static bool meets_partition(struct pair *pair, struct stream *stream)
{
    int64_t until = atomic_load(&self.counts->divided_until);
    if (self.relay.now >= until || !is_hidden(line_of(pair))) {
        return false;
    }

    if (self.counts->partition.cuts) {
        stream->length = 0;
        pair->cut = true;
    } else {
        stream->due = until;
    }
    return true;
}

/* Bytes ahead of the message may announce the promotion, which must not be delayed. */
static bool delays_switch(struct pair *pair)
{
    int64_t due = atomic_load(&self.counts->switches_due);
    if (self.relay.now >= due || !line_of(pair)->exchange.begins_with_switch) {
        return false;
    }

    pair->down.due = due;
    atomic_store(&self.counts->delayed_a_switch, true);
    return true;
}

static void meet_gate(struct pair *pair)
{
    struct line *line = line_of(pair);
    const struct deed *request = &line->exchange.awaited[line->exchange.asked % EXCHANGE_REQUESTS];
    bool asks_for_lease = request->aim == PROXY_GRANT || request->aim == PROXY_EXTEND;

    if (asks_for_lease && self.relay.now < self.gate_opens_at) {
        pair->up.due = self.gate_opens_at;
        line->gated = request->number;
    }
}

static void close_gate(int64_t span_us)
{
    self.gate_opens_at = relay_clock_us() + span_us;
    for (int aim = 0; aim < PROXY_AIMS; aim++) {
        atomic_store(&self.counts->passed_late[aim], false);
    }
}

static void open_gate(void)
{
    for (int i = 0; i < self.relay.reached; i++) {
        struct stream *up = &self.relay.pairs[i].up;
        if (up->due != 0 && up->due == self.gate_opens_at) {
            up->due = self.relay.now;
        } else {
            self.lines[i].gated = 0;
        }
    }
    self.gate_opens_at = 0;
}

static void note_late_pass(const struct pair *pair, const struct deed *news)
{
    bool has_waited = self.gate_opens_at == 0 && news->number == line_of(pair)->gated;
    bool is_unharmed = pair->down.length > 0 && pair->down.due == 0 && !pair->cut;

    if (has_waited && is_unharmed) {
        atomic_store(&self.counts->passed_late[news->aim], true);
    }
}

static bool leads_far(const struct line *line)
{
    return line->port == atomic_load(&self.counts->far_port);
}

/* A reply that has not come yet counts too, because its client may stop waiting for it. */
static void time_first_replies(void)
{
    int64_t now = relay_clock_us();
    for (int i = 0; i < self.relay.reached; i++) {
        const struct pair *pair = &self.relay.pairs[i];
        struct line *line = &self.lines[i];
        if (line->waits_since == 0) {
            continue;
        }

        int64_t waited_us = now - line->waits_since;
        if (leads_far(line) && waited_us > atomic_load(&self.counts->far_wait_us)) {
            atomic_store(&self.counts->far_wait_us, waited_us);
        }
        if (!pair->used || (line->has_reply && pair->down.length == 0)) {
            line->waits_since = 0;
        }
    }
}

static void on_open(void *owner, struct pair *pair)
{
    struct line *line = line_of(pair);
    (void)owner;
    exchange_close(&line->exchange);
    bridge_close(&line->bridge);
    *line = (struct line){
        .port = port_of(pair), .client = client_of(pair), .waits_since = self.given_at};
    line->opened_far = leads_far(line);
    exchange_open(&line->exchange);
    choose(pair);
}

/* A client that sends a request after such a reply has kept its socket through the timeout. */
static void count_resumption(struct line *line)
{
    if (line->overdue_at != 0 && self.relay.now >= line->overdue_at) {
        line->overdue_at = 0;
        atomic_fetch_add(&self.counts->resumed, 1);
    }
}

static void on_request(void *owner, struct pair *pair)
{
    struct line *line = line_of(pair);
    uint64_t asked_before = line->exchange.asked;
    (void)owner;
    if (!line->has_asked) {
        bridge_open(&line->bridge, pair);
        line->has_asked = true;
    }
    if (line->bridge.inner != NULL) {
        bridge_request(&line->bridge, pair, &line->exchange);
    } else {
        exchange_request(&line->exchange, pair->up.bytes + pair->up.start, pair->up.length);
    }
    if (line->exchange.asked > asked_before) {
        count_resumption(line);
    }
    meet_gate(pair);
    (void)meets_partition(pair, &pair->up);
}

/* Has another server of the quorum answered this call already? */
static bool is_answered(const struct pair *pair, const struct deed *deed)
{
    for (int i = 0; self.majority > 1 && i < self.relay.reached; i++) {
        if (&self.relay.pairs[i] != pair && deed_equals(&self.lines[i].exchange.last, deed)) {
            return true;
        }
    }
    return false;
}

/* A quorum masks the fault of a minority. So an aimed order hits the first reply to a call, and
 * then the replies of the other servers. */
static bool is_aimed_at(const struct pair *pair, const struct deed *deed)
{
    if (deed->aim == PROXY_ANY || pair->swallowed) {
        return false;
    }
    if (self.aimed.fault != PROXY_PASS && self.aimed.aim == (int)deed->aim &&
        !is_answered(pair, deed)) {
        self.hit.order = self.aimed;
        self.hit.deed = *deed;
        self.hit.until = self.relay.now + CALL_MS * INT64_C(1000);
        self.aimed.fault = PROXY_PASS;
        atomic_fetch_add(&self.counts->hits, 1);
        return true;
    }
    return self.majority > 1 && self.relay.now < self.hit.until &&
           deed_equals(&self.hit.deed, deed);
}

static void strike_aimed(struct pair *pair)
{
    if (self.hit.order.fault == PROXY_SWALLOW) {
        pair->down.length = 0;
        pair->cut = true;
        return;
    }

    pair->down.due = self.relay.now + self.hit.order.most_us;
    line_of(pair)->held = true;
    if (self.hit.order.fault == PROXY_CUT) {
        pair->down.length = 1;
        pair->cut = true;
    }
}

/* A subscriber's message has no timeout, and a greeting may have a longer one. */
static void hold_beyond_timeout(const struct pair *pair)
{
    struct line *line = line_of(pair);
    line->held = true;

    bool has_served_locks = line->exchange.last.aim != PROXY_ANY && !line->exchange.is_subscriber;
    if (has_served_locks) {
        line->overdue_at = pair->down.due;
    }
}

/* What has just come from the server meets its fate. Returns whether its end is lost. */
static bool strike(struct pair *pair)
{
    struct stream *down = &pair->down;
    enum proxy_fault fault = pair->swallowed ? PROXY_SWALLOW : fault_of(pair);
    switch (fault) {
    case PROXY_DELAY:
    case PROXY_DRIP:
        down->due = self.relay.now + span_us();
        if (self.order.exceeds_timeout) {
            hold_beyond_timeout(pair);
        }
        break;
    case PROXY_CUT:
        if (down->length < 2) {
            return false;   /* it has no middle */
        }
        down->length = 1 + (size_t)draw(&self.dice, down->length - 1);
        pair->cut = true;
        break;
    case PROXY_SWALLOW:
        down->length = 0;
        pair->swallowed = true;
        break;
    default:
        return false;
    }
    struck(fault);
    return fault == PROXY_CUT || fault == PROXY_SWALLOW;
}

/* A call counts once, when a majority has executed it and all their replies are lost. No server is
 * counted twice: it releases an owner's lock only once, and a lost grant retires its owner. */
static void count_loss(const struct deed *deed)
{
    int servers = 0;
    self.losses[self.loss_count++ % LOSSES_MAX] = *deed;
    for (size_t i = 0; i < LOSSES_MAX; i++) {
        servers += deed_equals(&self.losses[i], deed);
    }
    atomic_fetch_add(&self.counts->lost[deed->aim], servers == self.majority);
}

static void on_reply(void *owner, struct pair *pair)
{
    struct line *line = line_of(pair);
    struct exchange *exchange = &line->exchange;
    bool end_is_lost = false;
    (void)owner;
    line->held = false;
    exchange->news.aim = PROXY_ANY;
    exchange->fresh_bytes = 0;
    if (line->bridge.inner != NULL) {
        bridge_reply(&line->bridge, pair, exchange);
    } else {
        exchange_reply(exchange, pair->down.bytes + pair->down.start, pair->down.length);
    }
    if (pair->down.length == 0) {
        return;   /* only the bridge had a use for it */
    }
    line->has_reply = true;
    if (line->opened_far && leads_far(line)) {
        pair->down.due = self.relay.now + PROXY_FAR_MS * INT64_C(1000);
    }
    if (!pair->swallowed && (meets_partition(pair, &pair->down) || delays_switch(pair))) {
        line->held = true;
    } else if (is_aimed_at(pair, &exchange->news)) {
        strike_aimed(pair);
    } else {
        end_is_lost = strike(pair);
    }
    if (exchange->news.aim != PROXY_ANY &&
        (pair->down.length == 0 || (end_is_lost && exchange_ends_with_news(exchange)))) {
        count_loss(&exchange->news);
    }
    note_late_pass(pair, &exchange->news);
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
    for (int i = 0; i < self.relay.reached; i++) {
        struct pair *pair = &self.relay.pairs[i];
        if (pair->used && pair->swallowed) {
            relay_disconnect(&self.relay, pair);
        } else if (pair->used) {
            pair->chosen = false;
            if (!self.lines[i].held) {
                relay_flush(&self.relay, pair);
            }
        }
    }
}

static void obey(const struct proxy_order *order)
{
    if (order->gate == PROXY_GATE_CLOSE) {
        close_gate(order->most_us);
        return;
    }
    if (order->gate == PROXY_GATE_OPEN) {
        open_gate();
        return;
    }
    if (order->aim != PROXY_ANY) {
        self.aimed = *order;
        return;
    }
    begin_anew();
    self.order = *order;
    self.dice = order->seed;
    for (int i = 0; i < self.relay.reached; i++) {
        choose(&self.relay.pairs[i]);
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
    struct pollfd fds[] = {
        {self.orders, POLLIN, 0}, {self.door, POLLIN, 0}, {self.relay.epoll, POLLIN, 0}};
    while (getppid() == parent && (fds[0].revents == 0 || read_orders())) {
        int client;
        int server;
        if (fds[1].revents != 0 && detour_take(self.door, &client, &server, &self.given_at)) {
            relay_adopt(&self.relay, client, server);
        }
        int wait_ms = relay_run(&self.relay, LOOK_MS);
        time_first_replies();
        atomic_store(&self.counts->connections, self.relay.connections);
        poll(fds, sizeof fds / sizeof *fds, wait_ms);
    }
}

/* In the child. It outlives its parent by up to LOOK_MS where others have inherited the socket for
 * orders, so that it stays open. */
static _Noreturn void proxy_become(const struct proxy *proxy, const char *url, pid_t parent)
{
    sigset_t none;
    struct rlimit files;
    sigemptyset(&none);
    setsid();
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {   /* it has all connections of all workers */
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    self.counts = proxy->counts;
    self.majority = link_is_quorum(url) ? link_servers(url) / 2 + 1 : 1;
    self.lines = calloc(PAIRS_MAX, sizeof *self.lines);
    self.relay = (struct relay){
        .listener = -1,
        .pairs = calloc(PAIRS_MAX, sizeof(struct pair)),
        .room = PAIRS_MAX,
        .on_open = on_open,
        .on_request = on_request,
        .on_reply = on_reply,
        .drip_us = drip_us,
    };
    if (self.lines != NULL && self.relay.pairs != NULL && relay_open(&self.relay)) {
        serve(parent);
    }
    _exit(EXIT_SUCCESS);
}

/* --------------------------------------------------------------------------------- the parent */

static bool open_channel(int *parents, int *childs)
{
    int ends[2] = {0, 0};
    bool good = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0;
    *parents = ends[0];
    *childs = ends[1];
    return good;
}

static void close_channels(int orders, int door)
{
    if (orders > 0) {
        close(orders);
    }
    if (door > 0) {
        close(door);
    }
}

bool proxy_open(struct proxy *proxy, const char *url)
{
    pid_t parent = getpid();
    void *counts = mmap(NULL, sizeof *proxy->counts, PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    *proxy = (struct proxy){.pid = -1, .counts = counts != MAP_FAILED ? counts : NULL};
    self.orders = self.door = 0;
    if (proxy->counts != NULL && open_channel(&proxy->orders, &self.orders) &&
        open_channel(&proxy->door, &self.door)) {
        proxy->pid = fork();
    }
    if (proxy->pid == 0) {
        close_channels(proxy->orders, proxy->door);
        proxy_become(proxy, url, parent);
    }
    if (proxy->pid < 0) {
        snprintf(proxy->why, sizeof proxy->why, "no proxy: %s", strerror(errno));
    }
    close_channels(self.orders, self.door);
    return proxy->pid > 0;
}

void proxy_close(struct proxy *proxy)
{
    if (proxy->pid > 0) {
        kill(proxy->pid, SIGKILL);
        waitpid(proxy->pid, NULL, 0);
    }
    close_channels(proxy->orders, proxy->door);
    if (proxy->counts != NULL) {
        munmap(proxy->counts, sizeof *proxy->counts);
    }
    memset(proxy, 0, sizeof *proxy);
}

void proxy_give(struct proxy *proxy, const struct proxy_order *order)
{
    if (send(proxy->orders, order, sizeof *order, MSG_DONTWAIT | MSG_NOSIGNAL) ==
        (ssize_t)sizeof *order) {
        proxy->given++;
    }
}

void proxy_set_far(struct proxy *proxy, int port)
{
    if (proxy->counts != NULL) {
        atomic_store(&proxy->counts->far_wait_us, 0);
        atomic_store(&proxy->counts->far_port, port);
    }
}

int64_t proxy_far_wait_us(const struct proxy *proxy)
{
    return proxy->counts != NULL ? atomic_load(&proxy->counts->far_wait_us) : 0;
}

void proxy_delay_switches(struct proxy *proxy, int64_t span_us)
{
    atomic_store(&proxy->counts->delayed_a_switch, false);
    atomic_store(&proxy->counts->switches_due, relay_clock_us() + span_us);
}

bool proxy_delayed_a_switch(const struct proxy *proxy)
{
    return atomic_load(&proxy->counts->delayed_a_switch);
}

void proxy_divide(struct proxy *proxy, const struct proxy_partition *partition, int64_t span_us)
{
    proxy->counts->partition = *partition;
    atomic_store(&proxy->counts->divided_until, relay_clock_us() + span_us);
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

uint64_t proxy_resumed(const struct proxy *proxy)
{
    return proxy->counts != NULL ? atomic_load(&proxy->counts->resumed) : 0;
}

uint64_t proxy_lost(const struct proxy *proxy, enum proxy_aim aim)
{
    return proxy->counts != NULL ? atomic_load(&proxy->counts->lost[aim]) : 0;
}

bool proxy_passed_late(const struct proxy *proxy, enum proxy_aim aim)
{
    return atomic_load(&proxy->counts->passed_late[aim]);
}

uint32_t proxy_connections(const struct proxy *proxy)
{
    return atomic_load(&proxy->counts->connections);
}
