#include "stress/mutex/faults/crash_round.h"

#include "dlock.h"
#include "stress/mutex/monitor/queries.h"
#include "stress/shared/workers/witness.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

enum {
    GRACE_MS = 990,     /* the rivals' second, minus the rounding of dlock's clock          */
    SAFE_MS = 20000,    /* a default lease cannot have ended within this time               */
    HOLD_MS = 200,      /* before the crash, so that the holders open both connections      */
    OUTAGE_STEP_MS = 40,
    OUTAGE_STEPS = 5,
    BLOCKED_MS = 300,   /* the holders' loop, so that the rivals reach the new server first */
    WATCH_MS = 1400,    /* the rivals ask again within this time                            */
    PATIENCE_MS = 15000,
    TURN_MS = 10,
    THREAD_HOLDERS = CRASH_HOLDERS / 2,
    TEXT_MAX = 256
};

static const struct {
    const char *name;
    int limit;
} kinds[CRASH_HOLDERS] = {
    {"a writer with a renewal thread", 0},       {"a reader with a renewal thread", DLOCK_SHARED},
    {"a seat with a renewal thread", 2},         {"a writer in an event loop", 0},
    {"a reader in an event loop", DLOCK_SHARED}, {"a seat in an event loop", 2},
};

struct contest {
    char key[TEXT_MAX];
    char value[TEXT_MAX];   /* of the key before the crash: the owner, or the sharers' fence */
    dlock_lock holder;
    dlock_lock rival;
    dlock_lock newcomer;    /* a rival that connects only after the crash */
};

struct scene {
    struct server *server;
    const _Atomic bool *is_cancelled;
    redisContext *link;
    dlock_factory *threaded;
    dlock_factory *loop;
    dlock_factory *rivals;
    dlock_factory *newcomers;
    bool is_loop_blocked;
    struct contest contests[CRASH_HOLDERS];
};

/* ------------------------------------------------------------------------------------ the rules */

const char *crash_holder_name(int holder)
{
    return kinds[holder].name;
}

static bool is_within(int64_t at, int64_t since, int64_t span_ms)
{
    return at != 0 && at - since < span_ms * 1000;
}

/* No rival has had a reply from the new server before its start. So until a second after that
 * start, no rival may get the lock, and a holder that returns must keep it. */
enum crash_outcome crash_judge(const struct crash_record *record)
{
    bool has_valid_loss = is_within(record->lost_at, record->asked_at, SAFE_MS);
    bool has_valid_rival = is_within(record->rival_at, record->asked_at, SAFE_MS);

    if (has_valid_rival && is_within(record->rival_at, record->started_at, GRACE_MS)) {
        return CRASH_EARLY_RIVAL;
    }
    if (has_valid_loss && is_within(record->lost_at, record->started_at, GRACE_MS)) {
        return CRASH_LOST;
    }
    if (record->back_at == 0) {
        return CRASH_LATE;
    }
    return has_valid_loss || has_valid_rival ? CRASH_LOST : CRASH_PUT_BACK;
}

/* ---------------------------------------------------------------------------------- the clients */

/* Lets the event loops run once. False: `end` has come, or the round is cancelled. */
static bool turn(struct scene *scene, int64_t end)
{
    struct pollfd ready[] = {
        {.fd = dlock_fd(scene->rivals), .events = POLLIN},
        {.fd = dlock_fd(scene->newcomers), .events = POLLIN},
        {.fd = scene->is_loop_blocked ? -1 : dlock_fd(scene->loop), .events = POLLIN}};
    (void)poll(ready, 3, TURN_MS);

    if (!scene->is_loop_blocked) {
        dlock_process(scene->loop);
    }
    dlock_process(scene->rivals);
    dlock_process(scene->newcomers);
    return now_us() < end && !*scene->is_cancelled;
}

static int64_t after_ms(int64_t span_ms)
{
    return now_us() + span_ms * 1000;
}

static void pass_time(struct scene *scene, int64_t span_ms)
{
    int64_t end = after_ms(span_ms);
    while (turn(scene, end)) {
    }
}

/* Asks the server without the library. The text is "" if there is no key, or no reply. */
static void read_value(struct scene *scene, const char *key, char value[TEXT_MAX])
{
    char why[TEXT_MAX];
    if (scene->link == NULL) {
        scene->link = link_open(scene->server->url, PATIENCE_MS, why, sizeof why);
    }

    redisReply *reply = guest_ask(&scene->link, "GET %s", key);
    bool is_text = reply != NULL && reply->type == REDIS_REPLY_STRING;
    (void)snprintf(value, TEXT_MAX, "%s", is_text ? reply->str : "");
    freeReplyObject(reply);
}

static void ignore_result(dlock_lock *handle, bool answer, void *user)
{
    (void)handle;
    (void)answer;
    (void)user;
}

/* The holders name no lease, as a program that sets no option. */
static bool acquire_holder(struct scene *scene, int holder)
{
    struct contest *contest = &scene->contests[holder];
    const dlock_options options = {.wait_ms = PATIENCE_MS, .holders = kinds[holder].limit};
    if (holder < THREAD_HOLDERS) {
        return dlock_acquire(scene->threaded, &contest->holder, contest->key, &options);
    }

    int64_t end = after_ms(PATIENCE_MS);
    (void)dlock_acquire_start(scene->loop, &contest->holder, contest->key, &options, ignore_result,
                              NULL);
    while (dlock_is_pending(&contest->holder) && turn(scene, end)) {
    }
    return dlock_is_acquired(&contest->holder);
}

/* True once the server has told the rival that the lock is busy. */
static bool start_rival(struct scene *scene, struct contest *contest, bool polls)
{
    const dlock_options options = {
        .wait_ms = DLOCK_FOREVER, .no_queue = polls, .retry_delay_ms = polls ? 2 * TURN_MS : 0};
    dlock_progress progress = DLOCK_INIT;
    int64_t end = after_ms(PATIENCE_MS);

    (void)dlock_acquire_start(scene->rivals, &contest->rival, contest->key, &options, ignore_result,
                              NULL);
    while (dlock_progress_get(&contest->rival, &progress) && progress.why.code != DLOCK_BUSY &&
           turn(scene, end)) {
    }
    return progress.why.code == DLOCK_BUSY;
}

/* Single attempts, as those of a cron job. They are their factory's first calls. */
static void start_newcomers(struct scene *scene)
{
    for (int i = 0; i < CRASH_HOLDERS; i++) {
        struct contest *contest = &scene->contests[i];
        (void)dlock_acquire_start(scene->newcomers, &contest->newcomer, contest->key, NULL,
                                  ignore_result, NULL);
    }
}

/* Each round has new factories, because dlock limits how often a factory renews all its locks. */
static bool scene_open(struct scene *scene, int round)
{
    scene->threaded = dlock_open(scene->server->url, NULL, NULL);
    scene->loop = dlock_open(scene->server->url, NULL, NULL);
    scene->rivals = dlock_open(scene->server->url, NULL, NULL);
    scene->newcomers = dlock_open(scene->server->url, NULL, NULL);

    for (int i = 0; i < CRASH_HOLDERS; i++) {
        struct contest *contest = &scene->contests[i];
        (void)snprintf(contest->key, sizeof contest->key, "crash-%d-%d", round, i);
        if (!acquire_holder(scene, i) || !start_rival(scene, contest, round % 2 == 1)) {
            return false;
        }

        read_value(scene, contest->key, contest->value);
        if (contest->value[0] == '\0') {
            return false;
        }
    }
    return true;
}

static void scene_close(struct scene *scene)
{
    dlock_close(scene->newcomers);
    dlock_close(scene->rivals);
    dlock_close(scene->loop);
    dlock_close(scene->threaded);
    guest_drop(&scene->link);
}

/* ------------------------------------------------------------------------------------ the crash */

/* Returns the time just before the new server's start, or 0 if that server has not replied. */
static int64_t restart_empty(struct scene *scene, int64_t outage_ms)
{
    struct server *server = scene->server;
    guest_drop(&scene->link);
    server_crash(server);
    server_forget(server);
    pass_time(scene, outage_ms);

    int64_t started_at = now_us();
    bool is_awaited = server_begin(server);
    while (is_awaited && !server_answers(server)) {
        is_awaited = !server_ended(server) && turn(scene, INT64_MAX);
    }
    return is_awaited ? started_at : 0;
}

static void note_once(int64_t *at, bool has_happened)
{
    if (*at == 0 && has_happened) {
        *at = now_us();
    }
}

static void observe(struct scene *scene, const struct contest *contest, struct crash_record *record)
{
    note_once(&record->rival_at, dlock_is_acquired(&contest->rival));
    note_once(&record->rival_at, dlock_is_acquired(&contest->newcomer));
    note_once(&record->lost_at, !dlock_is_acquired(&contest->holder));

    if (record->back_at == 0) {
        char value[TEXT_MAX];
        read_value(scene, contest->key, value);
        note_once(&record->back_at, strcmp(value, contest->value) == 0);
    }
}

static void watch(struct scene *scene, struct crash_record records[CRASH_HOLDERS])
{
    int64_t unblock_at = after_ms(BLOCKED_MS);
    int64_t end = after_ms(WATCH_MS);
    for (bool goes_on = true; goes_on;) {
        scene->is_loop_blocked = now_us() < unblock_at;
        goes_on = turn(scene, end);
        for (int i = 0; i < CRASH_HOLDERS; i++) {
            observe(scene, &scene->contests[i], &records[i]);
        }
    }
}

bool crash_round(struct server *server, int round, const _Atomic bool *is_cancelled,
                 struct crash_record records[CRASH_HOLDERS])
{
    struct scene scene = {.server = server, .is_cancelled = is_cancelled};
    struct crash_record common = {.asked_at = now_us()};
    if (scene_open(&scene, round)) {
        pass_time(&scene, HOLD_MS);
        scene.is_loop_blocked = true;
        common.started_at = restart_empty(&scene, (int64_t)(round % OUTAGE_STEPS) * OUTAGE_STEP_MS);
    }

    for (int i = 0; i < CRASH_HOLDERS; i++) {
        records[i] = common;
    }
    if (common.started_at != 0) {
        start_newcomers(&scene);
        watch(&scene, records);
    }

    bool is_complete = common.started_at != 0 && !*is_cancelled;
    scene_close(&scene);
    return is_complete;
}
