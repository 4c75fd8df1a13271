#include "stress/mutex/monitor/user_servers.h"

#include "stress/mutex/monitor/restarts.h"
#include "stress/mutex/monitor/queries.h"
#include "stress/mutex/monitor/masters.h"
#include "stress/mutex/monitor/planned_failover.h"
#include "stress/shared/workers/crew.h"

#include <ctype.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    BEAT_MS = 20,
    CLUSTER_BEAT_MS = 100,   /* each key has its own beats there                              */
    RETRY_MS = 50,
    INFO_MS = 250,           /* a proxy can change its server without closing our connection  */
    UPTIME_ERROR_MS = 3000,
    CONFIRM_MS = 250,        /* as long as dlock waits for the replicas by default            */
    COUNT_MS = 1000,
    ABORTED_MS = 10000,      /* a warning without a new master                                */
    END_MS = 3000,
    TICK_MS = 5,
    WHY_MAX = 256
};

enum limit { LIMIT_INFO, LIMIT_WARNINGS, LIMIT_TAKEOVER, LIMIT_UNSEEN };

static const char *const limit_texts[LOOKOUT_LIMITS] = {
    [LIMIT_INFO] = "to see evictions, or to tell a restart or a new master from an outage: "
                   "it needs the right +info",
    [LIMIT_WARNINGS] = "to see that a failover is planned: it needs +sentinel|master and "
                       "&+try-failover on each sentinel",
    [LIMIT_TAKEOVER] = "to tell CLUSTER FAILOVER from FORCE or TAKEOVER, which can lose locks: it "
                       "needs the right +cluster|info",
    [LIMIT_UNSEEN] = "to observe every server for the whole run: an event may be missing",
};

/* Stores the time, and returns the one before. If the test is killed, the key lasts a day. */
static const char beat_script[] = "local old = redis.call('GET', KEYS[1]) "
                                  "redis.call('SET', KEYS[1], ARGV[1], 'PX', 86400000) return old";

struct sighting {
    struct change change;
    struct fault_note note;
    bool is_spreading;   /* a planned failover whose new master not all sentinels have named */
};

/* In memory that the parent shares. It reads the sightings after the process has ended. */
struct lookout {
    const struct work *work;
    const char *url;
    bool flushes;
    int replicas;               /* that must confirm a lock */
    pid_t pid;
    _Atomic bool ready;
    _Atomic bool ending;
    _Atomic int tried;          /* posts */
    bool is_cluster;
    _Atomic int most_replicas;
    _Atomic bool limited[LOOKOUT_LIMITS];
    int count;
    struct sighting sightings[CHANGES_MAX];
};

/* Who replied to a beat. */
struct identity {
    char address[LINK_ADDRESS_MAX];
    char name[LINK_ADDRESS_MAX];   /* a cluster's node ID, or else the address */
    struct guest_run run;
    int64_t flushes;               /* calls of FLUSHALL and FLUSHDB; -1 = unknown */
};

/* A reading of a server's evicted_keys. */
struct evictions {
    struct guest_run run;
    int64_t count;
    int64_t at;   /* 0 = never read */
};

/* A thread that follows one master: the only one, one of a quorum, or that of one key. */
struct post {
    struct lookout *lookout;
    int nth;
    char key[LINK_KEY_MAX];
    struct shard shard;
    redisContext *link;
    struct identity last;     /* at the last beat that succeeded                              */
    struct identity next;     /* of the present connection                                    */
    int64_t beat_at;          /* when that beat was sent; 0 = none has succeeded              */
    int64_t info_at;
    struct evictions evictions;
    int64_t warned_at;        /* the latest warning that has been dealt with                  */
    int64_t orders;           /* CLUSTER FAILOVERs that the master had received; -1 = unknown */
    bool broke;               /* a beat has failed since                                      */
    bool handed_over;         /* the master has redirected us after a planned failover        */
    struct sighting *open;    /* a change whose effects still last                            */
};

/* Only the lookout's process uses these. */
static struct sentinels sentinels;
static struct post posts[KEYS_MAX];   /* others read `last` under the mutex */
static pthread_mutex_t sightings_mutex = PTHREAD_MUTEX_INITIALIZER;

static void rest_ms(int span)
{
    (void)poll(NULL, 0, span);
}

/* -------------------------------------------------------------------------------- the sightings */

static void name_server(char to[CHANGE_SERVER_MAX], const char *address)
{
    (void)snprintf(to, CHANGE_SERVER_MAX, "%.*s", CHANGE_SERVER_MAX - 1, address);
    for (; *to != '\0'; to++) {
        *to = (char)(isalnum((unsigned char)*to) || strchr(".:/_-", *to) != NULL ? *to : '?');
    }
}

static void merge(struct sighting *into, const struct sighting *other)
{
    struct fault_note both = into->note;
    if (other->change.kind > into->change.kind) {
        *into = *other;
    }
    into->note.from = both.from < other->note.from ? both.from : other->note.from;
    into->note.to = both.to > other->note.to ? both.to : other->note.to;
    into->note.spared = both.spared & other->note.spared;
}

/* All evictions of a server are one event, so that they leave room for other events. */
static bool is_same_event(const struct sighting *known, const struct sighting *seen)
{
    if (strcmp(known->change.server, seen->change.server) != 0) {
        return false;
    }
    if (known->change.kind == CHANGE_EVICTION || seen->change.kind == CHANGE_EVICTION) {
        return known->change.kind == seen->change.kind;
    }
    return known->note.to >= seen->note.from &&
           (known->note.spared | seen->note.spared) == UINT64_MAX;
}

/* The keys of one master in a cluster all see the same change. Returns NULL if there is no room. */
static struct sighting *record_for_keys(struct lookout *lookout, uint64_t keys, const char *address,
                                        struct sighting seen)
{
    struct sighting *place = lookout->sightings;
    name_server(seen.change.server, address);
    seen.note.process = -1;
    seen.note.to = now_us();
    seen.note.spared = ~keys;
    (void)pthread_mutex_lock(&sightings_mutex);
    struct sighting *end = place + lookout->count;
    while (place < end && !is_same_event(place, &seen)) {
        place++;
    }
    if (place < end) {
        merge(place, &seen);
    } else if (lookout->count < CHANGES_MAX) {
        *place = seen;
        lookout->count++;
    } else {
        place = NULL;
        lookout->limited[LIMIT_UNSEEN] = true;
    }
    (void)pthread_mutex_unlock(&sightings_mutex);
    return place;
}

static struct sighting *record(struct post *post, const char *address, struct sighting seen)
{
    uint64_t keys = post->lookout->is_cluster ? UINT64_C(1) << post->nth : UINT64_MAX;
    return record_for_keys(post->lookout, keys, address, seen);
}

static struct sighting sighting_of(enum change_kind kind, int fault, int64_t from)
{
    return (struct sighting){.change = {.kind = kind}, .note = {.from = from, .fault = fault}};
}

/* The post of a lock's master reports what happens to that, and its sighting absorbs this one. */
static void record_bystander(const char *address, enum change_kind kind, int64_t from)
{
    bool is_master = false;
    (void)pthread_mutex_lock(&sightings_mutex);
    for (int i = 0; i < KEYS_MAX; i++) {
        is_master = is_master || strcmp(posts[i].last.address, address) == 0;
    }
    (void)pthread_mutex_unlock(&sightings_mutex);
    if (!is_master) {
        (void)record_for_keys(posts[0].lookout, 0, address,
                              sighting_of(kind, FAULT_ROLLING_RESTART, from));
    }
}

/* `kept` is the last beat that the new master has. It took over after that one. A master that has
 * none has lost more than replicas could have confirmed. */
static struct sighting judge_failover(struct post *post, int64_t kept)
{
    struct news news = sentinels_news(&sentinels);
    struct sighting seen = sighting_of(CHANGE_PLANNED, FAULT_FAILOVER, post->beat_at);
    bool warned = news.warning.at > post->warned_at;
    post->warned_at = news.warning.at;
    if (kept == 0) {
        return sighting_of(CHANGE_FAILOVER, FAULT_FLUSHALL, post->beat_at);
    }
    if (warned) {
        enum plan plan = news.warning.may_be_missed ? PLAN_UNWARNED : PLAN_KEPT;
        plan = plan_reached(plan, news.warning.reached_us);
        seen.note.plan = kept < news.warning.at ? PLAN_LAGGED : plan;   /* prolong() times it */
        seen.note.from = news.warning.at;
        seen.is_spreading = true;
        return seen;
    }
    if (post->handed_over && (post->orders >= 0 || kept >= post->beat_at)) {
        seen.note.plan = PLAN_KEPT;
        return seen;
    }
    return sighting_of(CHANGE_FAILOVER, FAULT_KILL_MASTER,
                       kept < post->beat_at ? kept : post->beat_at);
}

static int64_t count_flushes(struct post *post)
{
    if (post->lookout->limited[LIMIT_INFO]) {
        return -1;
    }

    redisReply *info = guest_ask(&post->link, "INFO commandstats");
    bool has_replied = info != NULL && !guest_is_error(info);
    int64_t all = guest_number(info, "\ncmdstat_flushall:calls=");
    int64_t one = guest_number(info, "\ncmdstat_flushdb:calls=");
    freeReplyObject(info);
    return has_replied ? (all > 0 ? all : 0) + (one > 0 ? one : 0) : -1;
}

/* A loss without a restart is called a flush only if the server has counted one. */
static enum change_kind kind_of_loss(struct post *post)
{
    post->next.flushes = count_flushes(post);
    bool has_flushed = post->last.flushes >= 0 && post->next.flushes > post->last.flushes;
    return has_flushed ? CHANGE_FLUSH : CHANGE_LOSS;
}

/* Compares the server that has just taken a beat with the one that took the last. A quorum survives
 * a loss only if the server restarted, and then abstains. */
static void compare(struct post *post, int64_t kept)
{
    const struct identity *last = &post->last;
    const struct identity *next = &post->next;
    bool knows_runs = last->run.id[0] != '\0' && next->run.id[0] != '\0';
    bool other_run = guest_is_other_run(&last->run, &next->run);
    bool is_young = next->run.started_at >= post->beat_at - UPTIME_ERROR_MS * INT64_C(1000);
    bool other_name = strcmp(last->name, next->name) != 0;
    bool lost = kept < post->beat_at && (post->broke || other_run || !post->lookout->flushes);
    int64_t from = post->beat_at;
    if (other_name && post->shard.former_is_master) {
        return;   /* the slot has moved */
    }
    if (other_name || (other_run && !is_young)) {
        post->open = record(post, next->address, judge_failover(post, kept));
    } else if (other_run && lost) {
        int fault = sentinels.setup.abstain_ms > 0 ? FAULT_LOSE_SERVER : FAULT_FLUSHALL;
        (void)record(post, next->address, sighting_of(CHANGE_LOSSY_RESTART, fault, from));
    } else if (lost) {
        (void)record(post, next->address, sighting_of(kind_of_loss(post), FAULT_FLUSHALL, from));
    } else if (other_run || (post->broke && !knows_runs)) {
        enum change_kind kind = other_run ? CHANGE_RESTART : CHANGE_OUTAGE;
        (void)record(post, next->address, sighting_of(kind, FAULT_RESTART_SERVER, from));
    }
}

static void count_replicas(struct lookout *lookout, int64_t count)
{
    int most = atomic_load(&lookout->most_replicas);
    while (count > most &&
           !atomic_compare_exchange_weak(&lookout->most_replicas, &most, (int)count)) {
    }
}

/* How many replicas have all that this connection has written, after waiting for `wanted`; -1 if
 * the server does not say. */
static int confirming_replicas(struct post *post, int wanted, int wait_ms)
{
    redisReply *reply = guest_ask(&post->link, "WAIT %d %d", wanted, wait_ms);
    int count = reply != NULL && reply->type == REDIS_REPLY_INTEGER ? (int)reply->integer : -1;
    freeReplyObject(reply);
    count_replicas(post->lookout, count);
    return count;
}

/* A failover lasts until all sentinels name the new master, and enough replicas follow it. */
static void prolong(struct post *post)
{
    int needed = post->lookout->replicas;
    struct sighting *open = post->open;
    struct news news = sentinels_news(&sentinels);
    int64_t took_us = news_spread_until(&news, now_us()) - open->note.from;
    if (news.agreed && (needed == 0 || confirming_replicas(post, needed, CONFIRM_MS) >= needed)) {
        post->open = NULL;
    }
    (void)pthread_mutex_lock(&sightings_mutex);
    if (open->is_spreading) {
        open->note.plan = plan_timed(open->note.plan, took_us);
        open->is_spreading = !news.agreed;
    }
    int64_t to = now_us() + PLAN_TOLD_MS * INT64_C(1000);
    open->note.to = to > open->note.to ? to : open->note.to;
    (void)pthread_mutex_unlock(&sightings_mutex);
}

/* No lock is granted meanwhile, and waiters lose their places. */
static void notice_few_replicas(struct post *post)
{
    int needed = post->lookout->replicas;
    int count = needed > 0 ? confirming_replicas(post, needed, CONFIRM_MS) : -1;
    if (count >= 0 && count < needed) {
        int64_t from = post->beat_at - INFO_MS * INT64_C(1000);
        post->open = record(post, post->last.address,
                            sighting_of(CHANGE_FEW_REPLICAS, FAULT_RESTART_SERVER, from));
    }
}

/* The processes have paused, although no new master came. */
static void notice_abort(struct post *post, int64_t patience_ms)
{
    struct news news = sentinels_news(&sentinels);
    if (news.warning.at > post->warned_at && now_us() - news.warning.at >= patience_ms * 1000 &&
        strcmp(news.master, post->last.address) == 0) {
        post->warned_at = news.warning.at;
        (void)record(post, post->last.address,
                     sighting_of(CHANGE_ABORTED, FAULT_RESTART_SERVER, news.warning.at));
    }
}

/* ------------------------------------------------------------------------------------ the beats */

static redisReply *ask_if_allowed(struct post *post, enum limit limit, const char *command)
{
    _Atomic bool *limited = &post->lookout->limited[limit];
    redisReply *reply = *limited ? NULL : guest_ask(&post->link, command);
    if (guest_refuses(reply)) {
        *limited = true;
    }
    return reply;
}

/* Each replica has a line "slaveN:ip=HOST,port=PORT,...". */
static void add_replicas(const redisReply *info)
{
    static const char port[] = ",port=";
    for (const char *host = guest_field(info, ":ip="); host != NULL;) {
        char address[LINK_ADDRESS_MAX];
        const char *end = host + strcspn(host, ",");
        if (strncmp(end, port, strlen(port)) == 0) {
            (void)snprintf(address, sizeof address, "%.*s:%ld", (int)(end - host), host,
                           strtol(end + strlen(port), NULL, 10));
            bystanders_add(address);
        }
        host = strstr(end, ":ip=");
        host = host != NULL ? host + strlen(":ip=") : NULL;
    }
}

/* Without sentinels or a cluster, the address of a replica need not mean anything on this host. */
static void identify(struct post *post)
{
    struct lookout *lookout = post->lookout;
    redisReply *info = ask_if_allowed(post, LIMIT_INFO, "INFO server");
    post->info_at = now_us();
    if (info != NULL && !guest_is_error(info)) {
        post->next.run = guest_run_of(info);
        if (post->next.run.id[0] == '\0') {
            lookout->limited[LIMIT_INFO] = true;
        }
    }
    freeReplyObject(info);
    info = ask_if_allowed(post, LIMIT_INFO, "INFO replication");
    count_replicas(lookout, guest_number(info, "\nconnected_slaves:"));
    if (lookout->is_cluster || sentinels.setup.sentinels > 0) {
        add_replicas(info);
    }
    freeReplyObject(info);
    post->next.flushes = count_flushes(post);
}

static void notice_evictions(struct post *post)
{
    struct evictions before = post->evictions;
    struct evictions now = {.run = post->next.run, .at = now_us()};
    redisReply *info = ask_if_allowed(post, LIMIT_INFO, "INFO stats");
    now.count = guest_number(info, "\nevicted_keys:");
    freeReplyObject(info);
    if (now.count < 0) {
        return;
    }

    bool is_same_server = before.at != 0 && strcmp(before.run.id, now.run.id) == 0;
    if (is_same_server && now.count > before.count) {
        (void)record(post, post->next.address,
                     sighting_of(CHANGE_EVICTION, FAULT_RESTART_SERVER, before.at));
    }
    post->evictions = now;
}

/* CLUSTER FAILOVER sends this message, but not with FORCE or TAKEOVER. A 0 is not listed. */
static int64_t count_orders(struct post *post)
{
    redisReply *info = ask_if_allowed(post, LIMIT_TAKEOVER, "CLUSTER INFO");
    bool replied = info != NULL && !guest_is_error(info);
    int64_t count = guest_number(info, "\ncluster_stats_messages_mfstart_received:");
    freeReplyObject(info);
    return replied && count < 0 ? 0 : count;
}

static void connect_to_master(struct post *post)
{
    struct lookout *lookout = post->lookout;
    struct identity *next = &post->next;
    char why[WHY_MAX];
    *next = (struct identity){0};
    if (lookout->is_cluster) {
        memcpy(next->address, post->shard.address, LINK_ADDRESS_MAX);
    } else if (sentinels.setup.sentinels > 0) {
        memcpy(next->address, sentinels_news(&sentinels).master, LINK_ADDRESS_MAX);
    } else {
        memcpy(next->address, link_setup_of(lookout->url, post->nth).address, LINK_ADDRESS_MAX);
        post->link = link_open_nth(lookout->url, post->nth, MASTERS_ASK_MS, why, sizeof why);
    }
    if ((lookout->is_cluster || sentinels.setup.sentinels > 0) && next->address[0] != '\0') {
        post->link = link_open_at(lookout->url, next->address, MASTERS_ASK_MS);
        bystanders_add(next->address);   /* for when it has been replaced */
    }
    memcpy(next->name, lookout->is_cluster ? post->shard.id : next->address, LINK_ADDRESS_MAX);
    post->info_at = 0;
}

static void succeed(struct post *post, int64_t sent_at, int64_t kept)
{
    bool has_asked = post->info_at > post->beat_at;
    if (post->beat_at != 0) {
        compare(post, kept);
    }
    if (post->lookout->is_cluster && (post->beat_at == 0 || post->broke)) {
        post->orders = count_orders(post);
    }
    (void)pthread_mutex_lock(&sightings_mutex);
    post->last = post->next;
    (void)pthread_mutex_unlock(&sightings_mutex);
    post->beat_at = sent_at;
    post->broke = false;
    post->handed_over = false;
    if (post->open == NULL && has_asked) {
        notice_few_replicas(post);
    }
    if (post->open != NULL) {
        prolong(post);
    }
    notice_abort(post, ABORTED_MS);
}

/* A master that is replaced as planned stays connected, and redirects the next beat. */
static void fail(struct post *post, const redisReply *reply)
{
    bool moved = guest_has_code(reply, "MOVED ");
    if (moved && !post->broke) {
        post->handed_over = post->orders < 0 || count_orders(post) > post->orders;
    }
    post->broke = true;
    if (!moved) {
        guest_drop(&post->link);
    }
    if (post->lookout->is_cluster) {
        (void)shard_find(&post->shard, post->lookout->url, &post->link, post->last.name);
    }
    guest_drop(&post->link);
}

static void beat(struct post *post)
{
    if (sentinels.setup.sentinels > 0 &&
        strcmp(sentinels_news(&sentinels).master, post->next.address) != 0) {
        guest_drop(&post->link);   /* the old master still accepts writes */
    }
    if (post->link == NULL) {
        connect_to_master(post);
    }
    if (now_us() - post->info_at >= INFO_MS * INT64_C(1000)) {
        identify(post);
        notice_evictions(post);
    }
    int64_t sent_at = now_us();
    redisReply *reply =
        guest_ask(&post->link, "EVAL %s 1 %s %lld", beat_script, post->key, (long long)sent_at);
    if (reply != NULL && !guest_is_error(reply)) {
        succeed(post, sent_at, reply->str != NULL ? strtoll(reply->str, NULL, 10) : 0);
    } else {
        fail(post, reply);
    }
    freeReplyObject(reply);
}

static void *keep_watch(void *argument)
{
    struct post *post = argument;
    struct lookout *lookout = post->lookout;
    if (lookout->is_cluster) {
        (void)shard_find(&post->shard, lookout->url, &post->link, "");
        guest_drop(&post->link);
    }
    beat(post);
    if (lookout->replicas > 0 && lookout->limited[LIMIT_INFO]) {
        (void)confirming_replicas(post, lookout->replicas + 1, COUNT_MS);   /* are there more? */
    }
    lookout->tried++;
    while (!lookout->ending) {
        rest_ms(post->broke ? RETRY_MS : lookout->is_cluster ? CLUSTER_BEAT_MS : BEAT_MS);
        beat(post);
    }
    notice_evictions(post);
    notice_abort(post, 0);
    if (post->beat_at == 0) {
        lookout->limited[LIMIT_UNSEEN] = true;
    } else if (post->broke) {
        (void)record(post, post->last.address,
                     sighting_of(CHANGE_OUTAGE, FAULT_RESTART_SERVER, post->beat_at));
    }
    return NULL;
}

/* ---------------------------------------------------------------------------------- the process */

/* A redis:// URL can lead into a cluster, too. */
static bool find_cluster(const char *url, struct shard *shard)
{
    bool may_be_one = sentinels.setup.sentinels == 0 && !link_is_quorum(url);
    bool found = false;
    for (int i = 0; may_be_one && !found && i < link_servers(url); i++) {
        redisContext *link = NULL;
        found = shard_find(shard, url, &link, "");
        guest_drop(&link);
    }
    return found;
}

/* The posts follow only the masters of the locks. */
static void *watch_cluster(void *first_view)
{
    struct shard view = *(const struct shard *)first_view;
    redisContext *link = NULL;
    for (;;) {
        struct shard before = view;
        (void)shard_find(&view, posts[0].lookout->url, &link, "");
        for (int i = 0; i < view.known_count; i++) {
            bystanders_add(view.known[i]);
            if (view.is_master[i] && !shard_knows_master(&before, view.known[i])) {
                record_bystander(view.known[i], CHANGE_OTHER_MASTER, now_us());
            }
        }
        rest_ms(INFO_MS);
    }
    return NULL;
}

static bool observe(struct lookout *lookout)
{
    static struct shard shard;
    pthread_t threads[KEYS_MAX];
    const struct work *work = lookout->work;
    for (int i = 0; i < KEYS_MAX; i++) {
        posts[i] = (struct post){.lookout = lookout, .nth = i};
    }
    bool good = sentinels_listen(&sentinels, lookout->url) &&
                bystanders_watch(lookout->url, record_bystander);
    while (good && sentinels_news(&sentinels).tried < sentinels.setup.sentinels) {
        rest_ms(TICK_MS);
    }
    lookout->is_cluster = find_cluster(lookout->url, &shard);
    if (good && lookout->is_cluster) {
        pthread_t endless;
        good = pthread_create(&endless, NULL, watch_cluster, &shard) == 0;
    }
    int count = lookout->is_cluster ? work->keys : link_servers(lookout->url);
    for (int i = 0; good && i < count; i++) {
        char name[WORKER_KEY_MAX];
        posts[i].shard = shard;
        worker_key(work, lookout->is_cluster ? i : 0, name);
        link_key(work->url_prefix, name, LOOKOUT_KEY, posts[i].key);
        posts[i].shard.slot = link_slot(posts[i].key);
        good = pthread_create(&threads[i], NULL, keep_watch, &posts[i]) == 0;
    }
    while (good && lookout->tried < count) {
        rest_ms(TICK_MS);
    }
    lookout->limited[LIMIT_WARNINGS] = sentinels_news(&sentinels).refused;
    lookout->ready = true;
    for (int i = 0; good && i < count; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    (void)pthread_mutex_lock(&sightings_mutex);   /* the process must not end within a record */
    return good;
}

static bool has_ended(struct lookout *lookout)
{
    int status = 0;
    if (lookout->pid > 0 && waitpid(lookout->pid, &status, WNOHANG) == lookout->pid) {
        lookout->pid = 0;
        lookout->limited[LIMIT_UNSEEN] = lookout->limited[LIMIT_UNSEEN] || status != 0;
    }
    return lookout->pid == 0;
}

/* It is a process, because the parent forks workers all the time and so must have no threads. */
struct lookout *lookout_open(const struct work *work, bool flushes, bool (*is_interrupted)(void))
{
    struct lookout *lookout =
        mmap(NULL, sizeof *lookout, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (lookout == MAP_FAILED) {
        return NULL;
    }
    lookout->work = work;
    lookout->url = work->url;
    lookout->flushes = flushes;
    lookout->replicas = work->replicas > 0 ? work->replicas : link_setup_of(work->url, 0).replicas;
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        _exit(crew_follow(parent) && observe(lookout) ? EXIT_SUCCESS : EXIT_FAILURE);
    }
    if (pid < 0) {
        (void)munmap(lookout, sizeof *lookout);
        return NULL;
    }
    lookout->pid = pid;
    while (!lookout->ready && !has_ended(lookout) && !is_interrupted()) {
    }
    return lookout;
}

static int compare_sightings(const void *left, const void *right)
{
    const struct sighting *a = left;
    const struct sighting *b = right;
    return (a->note.from > b->note.from) - (a->note.from < b->note.from);
}

static void end_process(struct lookout *lookout)
{
    int64_t kill_at = now_us() + END_MS * INT64_C(1000);
    lookout->ending = true;
    while (!has_ended(lookout)) {
        if (now_us() >= kill_at) {
            (void)kill(lookout->pid, SIGKILL);
        }
        rest_ms(TICK_MS);
    }
}

void lookout_close(struct lookout *lookout, struct fault_tape *tape, struct sightings *sightings)
{
    end_process(lookout);
    sightings->is_cluster = lookout->is_cluster;
    sightings->several_masters = lookout->is_cluster;
    sightings->awaits_replicas = lookout->replicas > 0;
    sightings->replicated = lookout->replicas > 0 && lookout->replicas >= lookout->most_replicas;
    qsort(lookout->sightings, (size_t)lookout->count, sizeof *lookout->sightings,
          compare_sightings);
    for (int i = 0; i < lookout->count; i++) {
        struct sighting *seen = &lookout->sightings[i];
        seen->note.change = i + 1;
        sightings->changes[i] = seen->change;
        sightings->several_masters =
            sightings->several_masters || seen->change.kind == CHANGE_FAILOVER;
        fault_tape_append(tape, &seen->note);
    }
    for (int i = 0; i < LOOKOUT_LIMITS; i++) {
        sightings->limits[i] = lookout->limited[i] ? limit_texts[i] : NULL;
    }
    (void)munmap(lookout, sizeof *lookout);
}
