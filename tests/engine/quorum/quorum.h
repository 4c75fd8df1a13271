/* Scenes on a quorum of model servers. A string with one letter for each server describes them.
 *
 * Whenever time passes, each lock that a call holds is compared with the servers: a majority must
 * store it for all of its validity, and no other call may hold it. */
#ifndef QUORUM_H
#define QUORUM_H

#include "tests/engine/calls.h"

enum {
    HOUR = 3600000,
    REPLY = DLOCK_DEFAULT_COMMAND_TIMEOUT_MS,
    RECONNECT = 1000 + PAUSE    /* covers the longest pause between two connections */
};

#define WITH(...) (&(dlock_options){.expiry_ms = LEASE, __VA_ARGS__})

static inline int majority(void)
{
    return the_world.server_count / 2 + 1;
}

static inline int letters(const char *servers, const char *wanted)
{
    int count = 0;
    for (; *servers != 0; servers++) {
        count += strchr(wanted, *servers) != NULL;
    }
    return count;
}

/* Who has the key on each server: the number of a factory, 'h' for a ghost, '.' if it is free. */
static inline const char *stored(const char *key)
{
    static char servers[WORLD_SERVERS + 1];
    memset(servers, 0, sizeof servers);
    for (int i = 0; i < the_world.server_count; i++) {
        const char *owner = world_holder(on(i), key);
        servers[i] = owner[0] != 0 ? 'h' : '.';
        for (int j = 0; j < the_crowd.factory_count; j++) {
            if (the_crowd.factories[j] != NULL && strstr(owner, the_crowd.factories[j]->id)) {
                servers[i] = (char)('0' + j);
            }
        }
    }
    return servers;
}

/* The length of each server's queue. */
static inline const char *queued(void)
{
    static char servers[WORLD_SERVERS + 1];
    memset(servers, 0, sizeof servers);
    for (int i = 0; i < the_world.server_count; i++) {
        servers[i] = (char)('0' + world_ticket_count(on(i)));
    }
    return servers;
}

/* Both let the commands that are under way arrive first. */
#define assert_stored(servers) assert_string_equal((run(SETTLE), stored("k")), (servers))
#define assert_queued(servers) assert_string_equal((run(SETTLE), queued()), (servers))

static inline bool really_holds(const struct call *call)
{
    return dlock_is_acquired(&call->lock) && !dlock_is_degraded(&call->lock);
}

static inline void judge_holder(const struct call *call)
{
    const dlock_lock *lock = &call->lock;
    int64_t valid_ms = dlock_remaining_ms(lock) + record_of(lock)->_options.margin_ms;
    char key[DLOCK_KEY_MAX + 1] = "";
    int stores = 0;
    memcpy(key, record_of(lock)->_key, record_of(lock)->_key_length);
    for (int i = 0; i < the_world.server_count; i++) {
        stores += strstr(world_holder(on(i), key), call->factory->id) != NULL &&
                  world_lease(on(i), key) >= valid_ms;
    }
    if (stores < majority()) {
        fail_msg("%d servers (%s) cover %lld ms", stores, stored(key), (long long)valid_ms);
    }
    for (const struct call *other = the_crowd.calls; other < call; other++) {
        assert_false(really_holds(other) &&
                     record_of(&other->lock)->_key_length == record_of(lock)->_key_length &&
                     memcmp(record_of(&other->lock)->_key, key, record_of(lock)->_key_length) == 0);
    }
}

static inline void quorum_judge(struct world *world)
{
    (void)world;
    for (int i = 0; i < the_crowd.call_count; i++) {
        if (really_holds(&the_crowd.calls[i])) {
            judge_holder(&the_crowd.calls[i]);
        }
    }
}

/* For scenes that remove a lock from a majority, which its holder cannot know at once. */
static inline void dismiss_judge(void)
{
    the_world.judge = NULL;
}

/* Ends any fault. A killed server returns with its data and its uptime, as after a partition. */
static inline void server_heal(int i)
{
    server_at(i)->now_errno = 0;
    server_at(i)->delay_ms = 0;
    world_switches(on(i))->no_scripts = false;
    several_continue(i);
}

static inline void server_strike(int i, char letter)
{
    switch (letter) {
    case 'k':   /* killed */
        several_kill(i);
        break;
    case 's':   /* stopped */
        several_stop(i);
        break;
    case 'b':   /* a black hole for new connections */
        several_cut(i, ANY_SIDE);
        server_at(i)->delay_ms = DLOCKI_NEVER;
        break;
    case 'r':   /* refuses scripts */
        world_switches(on(i))->no_scripts = true;
        break;
    case 'y':   /* young: restarted without its data */
        several_kill(i);
        world_flush(on(i));
        several_start(i);
        break;
    case 'h':   /* a ghost holds "k" */
        ghost_hold(on(i), "k", AGES);
        break;
    case 'f':   /* the ghost frees "k", with a hand-off */
        ghost_release(on(i));
        break;
    case 'd':   /* "k" is deleted */
        world_delete(on(i), "k");
        break;
    case '+':
        server_heal(i);
        break;
    default:
        assert_int_equal(letter, '.');
    }
}

static inline void strike(const char *servers)
{
    assert_int_equal(strlen(servers), the_world.server_count);
    for (int i = 0; servers[i] != 0; i++) {
        server_strike(i, servers[i]);
    }
}

/* Each digit, times the unit, is that server's further latency in one direction. */
static inline void set_distances(const char *digits, int64_t unit_ms)
{
    for (int i = 0; digits[i] != 0; i++) {
        server_at(i)->latency_ms = (digits[i] - '0') * unit_ms;
    }
}

/* Each digit is the number of hours by which that server's clock is ahead. */
static inline void set_clocks(const char *digits)
{
    for (int i = 0; digits[i] != 0; i++) {
        server_at(i)->ahead_ms = (digits[i] - '0') * HOUR;
    }
}

/* Returns the first factory. */
static inline dlock_factory *quorum_begin(const char *servers, int factories)
{
    static char url[16 * WORLD_SERVERS];
    crowd_begin(0, LATENCY)->meddled = true;   /* the crowd's own check knows one server */
    several_begin((int)strlen(servers));
    for (int i = 0, length = 0; servers[i] != 0; i++) {
        length += snprintf(url + length, sizeof url - (size_t)length, " redis://s%d", i);
    }
    the_world.url = url + 1;
    the_world.judge = quorum_judge;
    strike(servers);
    for (int i = 0; i < factories; i++) {
        join(NULL, NULL);
    }
    return the_crowd.factories[0];
}

/* A handle for blocking calls on the first factory, which the judge knows. */
static inline dlock_lock *new_handle(void)
{
    return &crowd_call(&the_crowd, 0)->lock;
}

/* A new scene, in which the first of two factories holds "k". */
static inline struct call *quorum_holder(const char *servers, const dlock_options *options)
{
    quorum_begin(servers, 2);
    return holder_in(0, options);
}

static inline struct call *waiting_in(int factory, const dlock_options *options)
{
    struct call *call = ask_for(factory, options);
    assert_false(within(2 * SETTLE, call));
    assert_int_equal(call->told, 0);
    return call;
}

static inline void close_factory(int factory)
{
    dlock_close(the_crowd.factories[factory]);
    the_crowd.factories[factory] = NULL;
}

/* Heals all servers, closes the factories, and checks that they leave no lock and no ticket. */
static inline void quorum_end(void)
{
    the_world.fault_count = 0;
    for (int i = 0; i < the_world.server_count; i++) {
        server_heal(i);
        server_at(i)->latency_ms = 0;
        ghost_release(on(i));
    }
    run(PAUSE);
    dismiss_judge();
    servers_end();
}

#endif /* QUORUM_H */
