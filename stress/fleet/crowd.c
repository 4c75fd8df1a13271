#include "stress/fleet/crowd.h"

#include "stress/shared/program/program.h"
#include "stress/shared/workers/crew.h"
#include "tests/harness/servers/servers.h"

#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/resource.h>

enum {
    TICK_MS = 10,
    EVENTS_MAX = 64,
    CONNECTING_MAX = 8,        /* in each process, so that the start does not overload a server */
    FACTORY_DESCRIPTORS = 4,   /* besides its sockets */
    SPARE_DESCRIPTORS = 200
};

/* ------------------------------------------------------------------------------ a child process */

/* The clients from `first` to before `end`. Those before `next` are open. */
struct loop {
    const struct crowd *crowd;
    const struct servers *servers;
    int first;
    int next;
    int end;
    int epoll;
};

static bool may_add_client(const struct loop *loop)
{
    int earlier = loop->next - CONNECTING_MAX;
    return loop->next < loop->end && (earlier < loop->first || loop->crowd->clients[earlier].works);
}

static bool add_client(struct loop *loop)
{
    struct client *client = &loop->crowd->clients[loop->next];
    if (!client_open(client, loop->next++, loop->crowd->row, loop->servers)) {
        return false;
    }

    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
    int fd = dlock_fd(client->factory);
    if (fd < 0 || epoll_ctl(loop->epoll, EPOLL_CTL_ADD, fd, &event) != 0) {
        complain("cannot add a client to the event loop: %s", strerror(errno));
        return false;
    }
    return true;
}

static void serve_one_tick(const struct loop *loop)
{
    int64_t began = site_now();
    for (int i = loop->first; i < loop->next; i++) {
        client_tick(&loop->crowd->clients[i], began);
    }

    do {
        struct epoll_event events[EVENTS_MAX];
        int count = epoll_wait(loop->epoll, events, EVENTS_MAX, TICK_MS);
        for (int i = 0; i < count; i++) {
            client_process(events[i].data.ptr);
        }
    } while (site_now() - began < TICK_MS);
}

/* Returns only on failure. */
static void serve(const struct crowd *crowd, const struct servers *servers, int process)
{
    struct loop loop = {.crowd = crowd, .servers = servers, .epoll = epoll_create1(0)};
    loop.first = crowd->row->clients * process / CROWD_PROCESSES;
    loop.next = loop.first;
    loop.end = crowd->row->clients * (process + 1) / CROWD_PROCESSES;

    for (;;) {
        if (!may_add_client(&loop)) {
            serve_one_tick(&loop);
        } else if (!add_client(&loop)) {
            return;
        }
    }
}

/* ----------------------------------------------------------------------------------- the parent */

/* A server inherits the limit, and needs fewer descriptors than a process of clients. */
bool crowd_fits(const struct row *row)
{
    int sockets = 2 * (has_plain_url(row->setup) ? 1 : MASTERS);
    int needed =
        row->clients * (FACTORY_DESCRIPTORS + sockets) / CROWD_PROCESSES + SPARE_DESCRIPTORS;

    struct rlimit limit = {0};
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    getrlimit(RLIMIT_NOFILE, &limit);

    if (limit.rlim_cur < (rlim_t)needed) {
        complain("%d clients need %d descriptors in a process, but the limit is %d; "
                 "raise it (ulimit -n), or use fewer --clients",
                 row->clients, needed, (int)limit.rlim_cur);
        return false;
    }
    return true;
}

static size_t memory_size(const struct row *row)
{
    return (size_t)row->clients * sizeof(struct client);
}

static bool start_process(struct crowd *crowd, const struct servers *servers, int process)
{
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid < 0) {
        complain("no new process: %s", strerror(errno));
        return false;
    }

    if (pid == 0) {
        if (crew_follow(parent)) {
            serve(crowd, servers, process);
        }
        _exit(COULD_NOT_RUN);
    }
    crowd->pids[process] = pid;
    return true;
}

bool crowd_open(struct crowd *crowd, const struct row *row, const struct servers *servers)
{
    void *memory =
        mmap(NULL, memory_size(row), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        complain("no memory for the clients: %s", strerror(errno));
        return false;
    }
    crowd->row = row;
    crowd->clients = memory;

    bool good = row->kind != WAITERS || client_block_waiters(servers);
    for (int i = 0; good && i < CROWD_PROCESSES; i++) {
        good = start_process(crowd, servers, i);
    }
    return good;
}

void crowd_close(struct crowd *crowd)
{
    for (int i = 0; i < CROWD_PROCESSES; i++) {
        process_kill(&crowd->pids[i]);
    }
    if (crowd->clients != NULL) {
        munmap(crowd->clients, memory_size(crowd->row));
    }
}

bool crowd_runs(struct crowd *crowd)
{
    for (int i = 0; i < CROWD_PROCESSES; i++) {
        if (waitpid(crowd->pids[i], NULL, WNOHANG) != 0) {
            crowd->pids[i] = 0;
            return false;
        }
    }
    return true;
}

void crowd_reset(struct crowd *crowd)
{
    for (int i = 0; i < crowd->row->clients; i++) {
        crowd->clients[i].lost = 0;
        crowd->clients[i].failed = 0;
    }
}

void crowd_count(const struct crowd *crowd, int64_t since, struct result *result)
{
    result->lost = 0;
    result->failed = 0;
    result->back = 0;

    for (int i = 0; i < crowd->row->clients; i++) {
        const struct client *client = &crowd->clients[i];
        bool is_confirmed = crowd->row->kind == WAITERS || client->granted_at >= since;
        result->lost += client->lost;
        result->failed += client->failed;
        result->back += client->works && is_confirmed;
    }
}
