#include "stress/shared/workers/drills.h"

#include "stress/shared/judge/verdict.h"
#include "stress/shared/servers/tap.h"
#include "stress/shared/workers/breaches.h"
#include "stress/shared/workers/handles.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>

enum {
    TIMEOUT_MIN_MS = 50,   /* a silent outage lasts for the timeouts, so they are short */
    TIMEOUT_MAX_MS = 800,
    LEASE_MAX_MS = 1500,   /* a failed release can block the next drill for a lease     */
    WAIT_MS = 20,
    RETRIES = 2,
    TURN_MS = 10,
    ROUNDED_MS = 2
};

static struct {
    const struct work *work;
    pthread_t thread;
    bool is_started;
    dlock_token token;
    char keys[2][WORKER_KEY_MAX];
    int timeout_ms;
} drills;

static struct drill {
    dlock_factory *factory;
    dlock_options options;
    dlock_lock held;        /* it has the first key before the outage begins */
    dlock_lock others[2];   /* for the calls that name a key                 */
    int64_t valid_until;    /* `held` cannot have expired before this        */
    bool answer;            /* of a non-blocking call                        */
} drill;

/* ------------------------------------------------------------------------------------ the calls */

static int64_t full_ms(void)
{
    return drills.work->expiry_ms < LEASE_MAX_MS ? drills.work->expiry_ms : LEASE_MAX_MS;
}

/* It leaves room for a longer extend, and for a shorter delay. */
static int64_t lease_ms(void)
{
    return full_ms() * 2 / 3;
}

static int64_t delay_ms(void)
{
    return full_ms() / 3;
}

static void on_done(dlock_lock *handle, bool answer, void *user)
{
    (void)handle;
    (void)user;
    drill.answer = answer;
}

static void turn(void)
{
    struct pollfd ready = {.fd = dlock_fd(drill.factory), .events = POLLIN};
    (void)poll(&ready, 1, TURN_MS);
    dlock_process(drill.factory);
}

static bool await_done(dlock_lock *handle)
{
    while (dlock_is_pending(handle)) {
        turn();
    }
    return drill.answer;
}

static bool acquire(dlock_lock *handle)
{
    return dlock_acquire(drill.factory, handle, drills.keys[0], &drill.options);
}

static bool acquire_start(dlock_lock *handle)
{
    return dlock_acquire_start(drill.factory, handle, drills.keys[0], &drill.options, on_done,
                               NULL);
}

static bool acquire_in_loop(dlock_lock *handle)
{
    return acquire_start(handle) && await_done(handle);
}

static bool acquire_unfenced(dlock_lock *handle)
{
    drill.options.no_fence = true;
    return acquire(handle);
}

static bool acquire_waiting(dlock_lock *handle)
{
    drill.options.wait_ms = WAIT_MS;
    return acquire(handle);
}

/* One server of a quorum replies that the lock is busy, which says nothing about a majority. */
static bool acquire_in_minority(dlock_lock *handle)
{
    tap_spare_one();
    return acquire(handle);
}

static bool wait_in_minority(dlock_lock *handle)
{
    tap_spare_one();
    return acquire_waiting(handle);
}

static bool acquire_all(dlock_lock *handles)
{
    const char *keys[] = {drills.keys[0], drills.keys[1]};
    return dlock_acquire_all(drill.factory, handles, keys, 2, &drill.options);
}

/* True: the first attempt has found the lock busy, and the retries are still to come. The result
 * must be that of the last attempt. */
static bool find_busy(dlock_lock *handle)
{
    drill.options.no_queue = true;
    drill.options.retry_count = RETRIES;
    drill.options.retry_delay_ms = WAIT_MS;

    dlock_progress progress = DLOCK_INIT;
    bool is_started = acquire_start(handle);
    while (is_started && dlock_progress_get(handle, &progress) && progress.why.code == DLOCK_OK) {
        turn();
    }
    return progress.why.code == DLOCK_BUSY;
}

/* Without a reply, the library cannot know that this owner holds nothing. */
static bool adopt(dlock_lock *handle)
{
    return dlock_adopt(drill.factory, handle, drills.keys[0],
                       "dl1-ffffffffffffffffffffffffffffffff", &drill.options);
}

static bool extend(dlock_lock *handle)
{
    return dlock_extend(handle, full_ms());
}

static bool extend_in_loop(dlock_lock *handle)
{
    return dlock_extend_start(handle, full_ms(), on_done, NULL) && await_done(handle);
}

static bool job_begin(dlock_lock *handle)
{
    return dlock_once_begin(handle, "job", WAIT_MS) >= 0;
}

static bool job_finish(dlock_lock *handle)
{
    return dlock_once_finish(handle, "job", WAIT_MS);
}

static bool release_after(dlock_lock *handle)
{
    return dlock_release_after(handle, delay_ms());
}

static bool release_in_loop(dlock_lock *handle)
{
    return dlock_release_start(handle, on_done, NULL) && await_done(handle);
}

static bool inspect(dlock_lock *handle)
{
    dlock_info info;
    return dlock_inspect_start(drill.factory, handle, drills.keys[0], 0, &info, on_done, NULL) &&
           await_done(handle);
}

static const struct kind {
    enum verb verb;
    dlock_lock *handle;
    bool (*call)(dlock_lock *);
    bool (*before_outage)(dlock_lock *);   /* false: no drill; may be NULL */
} kinds[] = {
    {VERB_ACQUIRE, drill.others, acquire, NULL},
    {VERB_EXTEND, &drill.held, extend, NULL},
    {VERB_RELEASE, &drill.held, dlock_release, NULL},
    {VERB_RELEASE_AFTER, &drill.held, release_after, NULL},
    {VERB_ADOPT, drill.others, adopt, NULL},
    {VERB_ACQUIRE, drill.others, acquire_waiting, NULL},
    {VERB_ACQUIRE, drill.others, await_done, find_busy},
    {VERB_ACQUIRE, drill.others, acquire_in_minority, NULL},
    {VERB_ACQUIRE, drill.others, wait_in_minority, NULL},
    {VERB_BATCH, drill.others, acquire_all, NULL},
    {VERB_INSPECT, drill.others, inspect, NULL},
    {VERB_ACQUIRE, drill.others, acquire_unfenced, NULL},
    {VERB_ACQUIRE, drill.others, acquire_in_loop, NULL},
    {VERB_EXTEND, &drill.held, extend_in_loop, NULL},
    {VERB_RELEASE, &drill.held, release_in_loop, NULL},
    {VERB_EXTEND, &drill.held, job_begin, NULL},
    {VERB_EXTEND, &drill.held, job_finish, NULL},
};

enum { KINDS = sizeof kinds / sizeof *kinds };
_Static_assert(KINDS % 2 == 1 && TAP_OUTAGES == 4, "one counter must reach every pair of the two");

/* A quorum has no adoptions and no jobs, and a job's record would stay on the user's server. */
static bool is_possible(const struct kind *kind)
{
    bool is_quorum = drills.work->counter_url == NULL;
    bool is_private = (drills.work->traits & TRAIT_PRIVATE) != 0;
    if (kind->call == job_begin || kind->call == job_finish) {
        return is_private && !is_quorum;
    }
    if (kind->call == acquire_in_minority || kind->call == wait_in_minority) {
        return is_quorum;
    }
    return kind->verb != VERB_ADOPT || !is_quorum;
}

/* ------------------------------------------------------------------------------------ the rules */

static bool may_have_expired(const struct kind *kind, int64_t began_at)
{
    bool is_delay_near = kind->verb == VERB_RELEASE_AFTER && now_us() > began_at + delay_ms() * 500;
    return kind->handle == &drill.held && (now_us() >= drill.valid_until || is_delay_near);
}

static bool is_right(const struct kind *kind, enum tap_outage outage, int64_t began_at, int code)
{
    switch (code) {
    case DLOCK_LOST:
        return may_have_expired(kind, began_at);
    case DLOCK_CANCELLED:
        return dlock_token_is_cancelled(&drills.token);
    case DLOCK_PROTOCOL:   /* a reply that comes in two pieces becomes two errors */
        return outage == TAP_LOADING;
    default:
        return code == DLOCK_UNREACHABLE;
    }
}

/* No server has confirmed a longer lease. But one may have got the shorter lease of a delay. */
static bool claims_too_much(const struct kind *kind, enum tap_outage outage, struct result result)
{
    int64_t left_ms = dlock_remaining_ms(kind->handle);
    if (result_ends_hold(result)) {
        return left_ms > 0 || dlock_is_acquired(kind->handle) ||
               dlock_is_acquired(&drill.others[1]);
    }

    bool may_have_run = outage == TAP_CUT || outage == TAP_SILENT;
    return left_ms > (kind->verb == VERB_RELEASE_AFTER && may_have_run ? delay_ms() : lease_ms());
}

static void call_in_outage(const struct kind *kind, enum tap_outage outage)
{
    int64_t began_at = now_us();
    drill.valid_until = began_at + (dlock_remaining_ms(&drill.held) - ROUNDED_MS) * 1000;
    tap_outage_begin(outage);
    int code = kind->call(kind->handle) ? DLOCK_OK : dlock_why(kind->handle)->code;
    tap_outage_end();

    if (!is_right(kind, outage, began_at, code)) {
        breach_note_call(FINDING_RESULT, began_at, kind->verb, code);
    } else if (claims_too_much(kind, outage, (struct result){.verb = kind->verb, .code = code})) {
        breach_note_call(FINDING_FALSE_HOLD, began_at, kind->verb, code);
    }
    call_count(drills.work->witness, CALL_DRILL);
}

/* ----------------------------------------------------------------------------------- the thread */

/* Each drill has a new factory, because an old one would back off after the last outage. */
static bool drill_open(void)
{
    const dlock_config config = {.client_name = drills.work->prefix,
                                 .replicas = drills.work->replicas,
                                 .connect_timeout_ms = drills.timeout_ms,
                                 .command_timeout_ms = drills.timeout_ms};
    drill = (struct drill){.factory = dlock_open(drills.work->url, &config, NULL),
                           .options = {.expiry_ms = lease_ms(), .cancel_token = &drills.token}};

    dlock_options polling = drill.options;
    polling.no_queue = true;
    polling.retry_delay_ms = TURN_MS;
    polling.wait_ms = full_ms() + INT64_C(4) * drills.timeout_ms;
    return dlock_acquire(drill.factory, &drill.held, drills.keys[0], &polling);
}

static void drill_close(void)
{
    dlock_close(drill.factory);
    if (dlock_is_acquired(&drill.held)) {
        breach_note_call(FINDING_FALSE_HOLD, now_us(), VERB_CLOSE, DLOCK_OK);
    }
}

/* A distant server, or a busy machine, needs longer timeouts. */
static void timeout_adjust(bool was_enough)
{
    int next_ms = was_enough ? drills.timeout_ms / 2 : drills.timeout_ms * 2;
    if (next_ms >= TIMEOUT_MIN_MS && next_ms <= TIMEOUT_MAX_MS) {
        drills.timeout_ms = next_ms;
    }
}

/* False: the lock could not be acquired, as during a fault. */
static bool drill_run(const struct kind *kind, enum tap_outage outage)
{
    bool is_open = drill_open();
    if (is_open && (kind->before_outage == NULL || kind->before_outage(kind->handle))) {
        call_in_outage(kind, outage);
    }
    if (kind->verb == VERB_RELEASE_AFTER) {   /* a close would leave the next drill to wait */
        (void)dlock_release(&drill.held);
    }

    drill_close();
    timeout_adjust(is_open);
    (void)poll(NULL, 0, WAIT_MS);
    return is_open;
}

/* The witness has the counter, so that a killed process's successor goes on from there. */
static void *drills_run(void *unused)
{
    struct witness *witness = drills.work->witness;
    tap_isolate();
    while (!dlock_token_is_cancelled(&drills.token) && atomic_load(&witness->ending) == 0) {
        uint64_t next = atomic_load(&witness->next_drill);
        const struct kind *kind = &kinds[next % KINDS];
        if (!is_possible(kind) || drill_run(kind, (enum tap_outage)(next % TAP_OUTAGES))) {
            atomic_store(&witness->next_drill, next + 1);
        }
    }
    return unused;
}

bool drills_start(const struct work *work)
{
    drills.work = work;
    drills.timeout_ms = TIMEOUT_MIN_MS;
    worker_key(work, drills_last_key(work) - 1, drills.keys[0]);
    worker_key(work, drills_last_key(work), drills.keys[1]);

    sigset_t all;   /* the signals are for the main thread */
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    drills.is_started = pthread_create(&drills.thread, NULL, drills_run, NULL) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return drills.is_started;
}

void drills_stop(void)
{
    if (drills.is_started) {
        dlock_token_cancel(&drills.token);
        pthread_join(drills.thread, NULL);
    }
}
