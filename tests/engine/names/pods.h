/* Scenes in which servers change their names and addresses, as the pods of Kubernetes do. Each
 * server has its own data and run id. */
#ifndef PODS_H
#define PODS_H

#define WORLD_SERVERS 12
#include "tests/engine/cluster/cluster.h"
#include "tests/engine/names/resolver.h"

enum { FOLLOWS = 5000 + 2 * PAUSE };   /* covers the time between two lookups of a name in use */

#define OPEN (&(dlock_options){.expiry_ms = LEASE, .fail_open = true})
#define NO_NAME "none"

/* Servers without clients. The first `named` ones have the name "db". */
static inline void pods_build(int servers, int named)
{
    crowd_begin(0, LATENCY)->meddled = true;   /* the crowd's own check knows one server */
    several_begin(servers);
    dns_reset();

    for (int i = 0; i < named; i++) {
        server_at(i)->name = "db";
    }
}

static inline void pods_end(void)
{
    the_world.judge = NULL;
    for (int i = the_crowd.factory_count - 1; i > 0; i--) {
        dlock_close(the_crowd.factories[i]);
    }
    world_close(&the_world, the_crowd.factories[0]);
    assert_int_equal(dns.running, 0);
}

/* The server at `from` keeps running, and keeps its connections. */
static inline void name_moves(int from, int to)
{
    server_at(to)->name = server_at(from)->name;
    server_at(from)->name = NO_NAME;
}

/* A server goes to another address with its name and data, and the server from there gets its old
 * address. */
static inline void pod_moves(int from, int to)
{
    struct model *moving = server_at(from)->model;
    several_cut(from, ANY_SIDE);
    several_cut(to, ANY_SIDE);
    server_unsubscribe(&the_world);

    server_at(from)->model = server_at(to)->model;
    server_at(to)->model = moving;
    name_moves(from, to);
    on(to);
}

enum { REFUSES, IS_BLACK_HOLE, IS_FROZEN, IS_LOADING, HANGS_UP, IS_NO_REDIS, IS_OTHER_KIND, FLAWS };

static inline void spoil(int server, int flaw)
{
    static const struct model_master none = {NULL, "", 0, 0};
    server_at(server)->now_errno = flaw == REFUSES ? ECONNREFUSED : 0;
    server_at(server)->delay_ms = flaw == IS_BLACK_HOLE ? DLOCKI_NEVER : 0;
    server_at(server)->stopped = flaw == IS_FROZEN;

    if (flaw == IS_LOADING) {
        several_answer(server, ANY_COMMAND, SAYS_LATER)->times = 0;
    } else if (flaw == HANGS_UP) {
        several_fault(server, FAULT_CLOSE_BEFORE, ANY_COMMAND)->times = 0;
    } else if (flaw == IS_NO_REDIS) {
        several_answer(server, ANY_COMMAND, "HTTP/1.1 400 Bad Request\r\n")->times = 0;
    } else if (flaw == IS_OTHER_KIND) {   /* a sentinel that knows no master */
        world_switches(on(server))->master = &none;
    }
}

/* The first factory has worked for a lock, and holds none. */
static inline void warm_up(void)
{
    crowd_release(crowd_take(&the_crowd, 0, "k", ONCE));
    run(SETTLE);
}

/* One attempt must get the lock, and at this server. */
static inline void locks_at(int server)
{
    struct call *call = ask_for(0, ONCE);
    assert_succeeds(BOUND, call);
    assert_string_equal(world_holder(on(server), "k"), dlock_owner(&call->lock));

    crowd_release(call);
    assert_succeeds(BOUND, call);
}

static inline void locks_within(int64_t span_ms, const dlock_options *options)
{
    struct call *call = ask_for(0, options);
    assert_succeeds(span_ms, call);
}

/* One attempt must fail, in spite of fail_open. Returns the text of the error. */
static inline const char *locks_nowhere(void)
{
    struct call *call = ask_for(0, OPEN);
    assert_fails(2 * BOUND, call, DLOCK_UNREACHABLE);
    return dlock_why(&call->lock)->text;
}

static inline void run_until_connects(int server, int count)
{
    for (int ms = 0; server_at(server)->connects < count; ms++) {
        assert_true(ms < 2 * FOLLOWS);
        run(1);
    }
}

static inline int acquires_at(int server)
{
    return several_seen(server, ASK) + several_seen(server, DLOCKI_COMMAND_SET);
}

/* ------------------------------------------------------------------------------------ sentinels */

enum { MASTER, PROMOTED, FOREIGN, FIRST_SENTINEL };

static struct model_master known_masters[WORLD_SERVERS];

/* The sentinel at this address, and its successors there, name this master. */
static inline void sentinel_names(int sentinel, int master, int epoch)
{
    known_masters[sentinel] = (struct model_master){"led", server_at(master)->name, 6379, epoch};
    world_switches(on(sentinel))->master = &known_masters[sentinel];
}

/* Three masters with numeric addresses, and sentinels that name the first. These are "s3", "s4" and
 * so on, unless they all get `name`. */
static inline void sentinels_build(int sentinels, const char *name)
{
    static const char *const masters[] = {"10.0.0.1", "10.0.0.2", "10.0.0.3"};
    pods_build(FIRST_SENTINEL + sentinels, 0);
    for (int i = 0; i < FIRST_SENTINEL; i++) {
        server_at(i)->name = masters[i];
        world_switches(on(i))->watched = true;
    }

    for (int i = FIRST_SENTINEL; i < FIRST_SENTINEL + sentinels; i++) {
        server_at(i)->sentinel = true;
        server_at(i)->port = 0;
        server_at(i)->name = name != NULL ? name : server_at(i)->name;
        sentinel_names(i, MASTER, 1);
        world_switches(on(i))->other_sentinels = "2";
    }
}

static inline void forbid_epochs(void)
{
    for (int i = FIRST_SENTINEL; i < the_world.server_count; i++) {
        world_switches(on(i))->no_epoch = true;
    }
}

/* This sentinel has just made PROMOTED the master, with the data of MASTER. */
static inline void sentinel_announces(int sentinel)
{
    carry_all(-1, MASTER, PROMOTED);
    sentinel_names(sentinel, PROMOTED, 2);
    model_publish(server_at(sentinel)->model, "+switch-master", "led 10.0.0.1 6379 10.0.0.2 6379");
}

/* The number of connections that the library has to this server. */
static inline int connections_to(int server)
{
    int count = 0;
    for (int i = 0; i < the_world.socket_count; i++) {
        const struct fake_socket *socket = &the_world.sockets[i];
        count += socket->open && !socket->hung_up && socket->address == server_at(server);
    }
    return count;
}

#endif /* PODS_H */
