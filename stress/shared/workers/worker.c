/* The rounds of a worker process. The files in parts/ have the steps of a round. */
#include "stress/shared/workers/worker.h"

#include "stress/shared/program/program.h"
#include "stress/shared/workers/drills.h"
#include "stress/shared/workers/parts/holding.h"
#include "stress/shared/workers/parts/oversleep.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>

enum {
    AUDIT_ONE_IN = 8,   /* of the prompt grants: the server is asked for the lease */
    GATE_WAIT_MS = 500,
    GATE_LOOK_MS = 10
};

static void on_signal(int signal_number)
{
    (void)signal_number;
    dlock_cancel(lock);
}

void worker_key(const struct work *work, int key, char name[WORKER_KEY_MAX])
{
    snprintf(name, WORKER_KEY_MAX, "%s:%d", work->prefix, key);
}

/* A fault can stop notifications for a while. On private servers, only a bug stops all of them. */
int worker_traits(const struct work *work)
{
    bool polls = (work->traits & TRAIT_PRIVATE) == 0 && atomic_load(&work->witness->was_mute) &&
                 !atomic_load(&work->witness->has_handed_over);
    return work->traits | (polls ? TRAIT_POLLS : 0);
}

/* The number of processes that a key needs to fill its seats and still have waiters. A slow key
 * keeps its processes for long, so it gets fewer. */
static int crowd_needed(int key)
{
    int most = 0;
    if (is_long_key(me.work->traits, key)) {
        return 2;
    }
    for (int i = 0; i < me.work->limit_count; i++) {
        most = me.work->limits[i] > most ? me.work->limits[i] : most;
    }
    int share = (me.work->processes + me.work->keys - 1) / me.work->keys;
    bool has_rival = share > 1;
    return most + share + (has_rival && target_is_slow(me.work, key) ? 0 : 1);
}

/* A fault can block a key for a whole lease. If all processes queued there, nothing else would be
 * tested meanwhile. So during faults a key gets only the processes that it needs. At other times
 * the first keys are preferred, which gives long queues. A slow key is always limited.
 *
 * A waiter sleeps until the lease ends. So a process that soon gives up may try any key, and finds
 * a lock that was lost early. */
static int choose_key(enum manner manner)
{
    int crowds[KEYS_MAX] = {0};
    int keys = me.work->keys;
    int key = (int)random_below((uint64_t)keys);
    if (!atomic_load(&me.witness->faulty) && !straggles()) {
        key = (int)random_below((uint64_t)key + 1);
        if (!target_is_slow(me.work, key)) {
            return key;
        }
    }
    if (me.work->mixed && (manner == MANNER_SHORT || manner == MANNER_ONCE)) {
        return key;
    }
    for (int other = 0; other < me.work->processes; other++) {
        const struct place *place = &me.witness->places[other];
        crowds[atomic_load(&place->key)] += atomic_load(&place->where) != OUTSIDE;
    }
    if (is_long_key(me.work->traits, LONG_KEY) && crowds[LONG_KEY] < crowd_needed(LONG_KEY)) {
        return LONG_KEY;
    }
    for (int tried = 0; tried < keys && crowds[key] >= crowd_needed(key); tried++) {
        key = (key + 1) % keys;
    }
    return key;
}

/* Leaves the key free, so that the acquire succeeds after it was held back. A new process must
 * first connect, because the failover waits for that. */
static void await_gate(void)
{
    int64_t end = now_us() + GATE_WAIT_MS * INT64_C(1000);
    bool may_wait = me.asked > 0 && !target_is_gathered(me.work, me.key);

    while (may_wait && atomic_load(&me.witness->awaits_gate) && now_us() < end) {
        sleep_us(GATE_LOOK_MS * INT64_C(1000));
    }
}

static void one_round(dlock_factory *factory)
{
    enum manner manner = choose_manner();
    me.key = choose_key(manner);
    worker_key(me.work, me.key, me.name);
    await_gate();
    if (ask(factory, manner)) {
        witness_enter();
        witness_fence();
        witness_validity();
        if (!me.prompt || random_below(AUDIT_ONE_IN) == 0) {
            audit();
        }
        provoke_stale_extend();
        work_inside(manner);
        show_until(0);
        give_back();
        if (manner == MANNER_BATCH) {
            release_unjudged(&locks[1]);
        }
    }
    if (oversleep_is_due()) {
        oversleep();
    }
    breaches_write(me.tape, me.key);
    sleep_us((int64_t)random_below(4 * (uint64_t)me.work->hold_us + 1));
}

static dlock_factory *open_factory(void)
{
    dlock_config config = {.on_event = on_event,
                           .client_name = me.work->prefix,
                           .replicas = me.work->replicas,
                           .tls_insecure = me.work->any_certificate};
    dlock_error error;
    dlock_factory *factory = dlock_open(me.work->url, &config, &error);
    if (factory == NULL) {
        complain("%s", error.text);
    }
    me.factory = factory;
    return factory;
}

static void close_factory(dlock_factory *factory)
{
    dlock_stats stats;
    dlock_stats_get(factory, &stats);
    int64_t began = now_us();
    dlock_close(factory);
    int64_t took = now_us() - began;
    me.inbox_since = 0;   /* nobody calls on_event any more */
    atomic_fetch_add(&me.witness->connections[me.self], stats.connects);
    if (took > atomic_load(&me.witness->longest_close[me.self])) {
        atomic_store(&me.witness->longest_close[me.self], took);
    }
}

/* Half of the processes only block. */
static enum style style_of(const struct work *work, int self)
{
    static const enum style styles[] = {STYLE_BLOCKING, STYLE_LOOP, STYLE_THREADS, STYLE_BLOCKING};
    return work->mixed ? styles[(size_t)self % (sizeof styles / sizeof *styles)] : STYLE_BLOCKING;
}

static bool threads_start(void)
{
    if (me.style == STYLE_THREADS) {
        return companions_start(me.work, me.self, me.factory, me.random);
    }
    bool runs_drills = me.work->has_drills && me.self == 0;
    return !runs_drills || drills_start(me.work);
}

int worker_run(const struct work *work, int self, uint64_t birth)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    me.work = work;
    me.witness = work->witness;
    me.self = self;
    me.tape = &work->witness->tapes[self];
    me.place = &work->witness->places[self];
    me.random =
        (work->seed + birth * PROCESSES_MAX + (uint64_t)self + 1) * UINT64_C(0x9e3779b97f4a7c15);
    sigaction(SIGTERM, &action, NULL);
    me.style = style_of(work, self);
    if (!cancels_prepare()) {
        complain("no signal handler: %s", strerror(errno));
        return 1;
    }

    dlock_factory *factory = open_factory();
    if (factory != NULL && !threads_start()) {
        complain("no thread can be started");
        return 1;
    }
    while (factory != NULL && atomic_load(&me.witness->ending) == 0) {
        if (tape_left(me.tape) < NOTES_MAX) {
            atomic_store(&me.witness->full, 1);
            break;
        }
        one_round(factory);
        if (work->anew) {
            close_factory(factory);
            factory = open_factory();
        }
    }
    if (factory == NULL) {
        return 1;
    }
    companions_stop();
    drills_stop();
    close_factory(factory);
    breaches_write(me.tape, me.key);
    return 0;
}
