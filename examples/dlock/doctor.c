/* Checks whether a server is set up well for locks. Each check prints one line: ok, warning or
 * problem, with the reason and advice. The first check tries a lock. The others read the server's
 * INFO, settings and clock. */
#include "server.h"

#include <ctype.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum level { LEVEL_OK, LEVEL_WARNING, LEVEL_PROBLEM };

enum { TRIES = 20, SLOW_US = 20000, CLOCK_MS = 1000, KEEPALIVE_S = 60, FULL_PERCENT = 90 };

/* A healthy replica acknowledges once a second, and INFO counts whole seconds. */
enum { HEALTHY_LAG_S = 2, RECOMMENDED_MAX_LAG_S = 10 };

static const char *const levels[] = {"ok", "warning", "problem"};

struct report {
    struct server server;
    const char *url;
    struct clock_offset clock;   /* of the master, if has_clock             */
    bool has_clock;
    bool mute;                   /* a release cannot notify the next waiter */
    enum level worst;
    bool json;
    bool began;
};

static void say(struct report *report, enum level level, const char *subject, const char *format,
                ...) __attribute__((format(printf, 4, 5)));

static void say(struct report *report, enum level level, const char *subject, const char *format,
                ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (char *c = text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') {   /* a server's text must not control the terminal */
            *c = '?';
        }
    }
    if (report->json) {
        printf("%s{\"level\": \"%s\", \"check\": \"%s\", \"text\": ", report->began ? ",\n " : "[",
               levels[level], subject);
        print_json_string(text);
        putchar('}');
    } else {
        printf("%-8s %-12s %s\n", levels[level], subject, text);
    }
    report->began = true;
    report->worst = level > report->worst ? level : report->worst;
}

static long long number(const struct report *report, const char *name)
{
    return atoll(server_info(&report->server, name).text);
}

/* -1: this user may not read the setting, or the server does not have it. */
static long long setting(struct report *report, const char *name)
{
    struct value value = server_setting(&report->server, name);
    return value.text[0] != '\0' ? atoll(value.text) : -1;
}

/* ------------------------------------------------------------------------------------- a lock */

static int compare(const void *one, const void *other)
{
    int64_t a = *(const int64_t *)one;
    int64_t b = *(const int64_t *)other;
    return (a > b) - (a < b);
}

static int64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void done(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    *(bool *)user = answer;
}

/* Uses every right that a lock needs: acquires a lock, extends it, and hands it to a waiter. */
static bool hand_over(dlock_factory *factory, const char *key, dlock_error *why)
{
    dlock_lock first = DLOCK_INIT;
    dlock_lock second = DLOCK_INIT;
    dlock_options options = {.expiry_ms = 5000, .wait_ms = 4000};
    bool handed = false;
    bool fine = dlock_acquire(factory, &first, key, NULL) && dlock_extend(&first, 0);
    *why = *dlock_why(&first);
    if (fine && dlock_acquire_start(factory, &second, key, &options, done, &handed)) {
        struct pollfd look = {dlock_fd(factory), POLLIN, 0};
        dlock_info info = {.waiters = 0};
        while (dlock_is_pending(&second) && info.waiters == 0 &&
               (dlock_inspect(factory, key, 0, &info, why) || why->code == DLOCK_OK)) {
            (void)poll(&look, 1, 10);
            dlock_process(factory);
        }
        fine = dlock_release(&first);
        *why = *dlock_why(&first);
        while (dlock_is_pending(&second)) {
            (void)poll(&look, 1, -1);
            dlock_process(factory);
        }
        if (fine && !handed) {
            *why = *dlock_why(&second);
        }
        fine = fine && handed;
        dlock_release(&second);
    }
    return fine;
}

static void check_lock(struct report *report, const char *key)
{
    dlock_error why;
    int64_t took[TRIES];
    if (!hand_over(report->server.factory, key, &why)) {
        say(report, LEVEL_PROBLEM, "lock", "%s", why.text);
        return;
    }
    for (int i = 0; i < TRIES; i++) {
        dlock_lock lock = DLOCK_INIT;
        int64_t began = now_us();
        dlock_acquire(report->server.factory, &lock, key, NULL);
        dlock_release(&lock);
        took[i] = now_us() - began;
    }
    qsort(took, TRIES, sizeof took[0], compare);
    say(report, took[TRIES / 2] > SLOW_US ? LEVEL_WARNING : LEVEL_OK, "lock",
        "acquired and released in %.2f ms, at most %.2f ms", (double)took[TRIES / 2] / 1000,
        (double)took[TRIES - 1] / 1000);
    if (report->mute) {
        say(report, LEVEL_WARNING, "rights",
            "a release cannot notify the next waiter: allow +publish +pubsub|numsub &dlock:*");
    } else {
        say(report, LEVEL_OK, "rights", "this user has every right that a lock needs");
    }
}

/* --------------------------------------------------------------- ----------- INFO and settings */

static void check_version(struct report *report)
{
    bool is_valkey = server_info(&report->server, "valkey_version").text[0] != '\0';
    int major = 0;
    int minor = 0;
    char version[32];
    snprintf(version, sizeof version, "%.31s",
             server_info(&report->server, is_valkey ? "valkey_version" : "redis_version").text);
    sscanf(server_info(&report->server, "redis_version").text, "%d.%d", &major, &minor);
    bool old = major < 6 || (major == 6 && minor < 2);
    say(report, old ? LEVEL_PROBLEM : LEVEL_OK, "version", "%s %s%s",
        is_valkey ? "Valkey" : "Redis", version, old ? ": 6.2 or later is needed" : "");
}

static void check_role(struct report *report)
{
    if (strcmp(server_info(&report->server, "role").text, "master") != 0) {
        say(report, LEVEL_PROBLEM, "role", "a replica grants no locks: use its master's URL");
    } else if (number(report, "cluster_enabled") != 0) {
        say(report, LEVEL_WARNING, "role", "a cluster node grants only the keys of its own slots");
    } else {
        say(report, LEVEL_OK, "role", "master");
    }
}

static void check_memory(struct report *report)
{
    long long most = number(report, "maxmemory");
    long long used = number(report, "used_memory");
    struct value value = server_info(&report->server, "maxmemory_policy");
    const char *policy = value.text;
    if (strcmp(policy, "noeviction") != 0 && most > 0) {
        say(report, LEVEL_PROBLEM, "eviction",
            "%s may remove a lock that is held: set maxmemory-policy noeviction", policy);
    } else if (strcmp(policy, "noeviction") != 0) {
        say(report, LEVEL_WARNING, "eviction",
            "%s will remove locks once maxmemory is set: set maxmemory-policy noeviction", policy);
    } else {
        say(report, LEVEL_OK, "eviction", "noeviction");
    }
    if (most > 0 && used > most / 100 * FULL_PERCENT) {
        say(report, LEVEL_WARNING, "memory",
            "%lld of %lld bytes are used; a full server grants no locks", used, most);
    }
}

static void check_persistence(struct report *report)
{
    bool always = strcmp(server_setting(&report->server, "appendfsync").text, "always") == 0;
    if (number(report, "aof_enabled") == 0) {
        say(report, LEVEL_WARNING, "persistence",
            "a restart frees locks that are held: set appendonly yes");
    } else {
        say(report, LEVEL_OK, "persistence", "%s",
            always ? "a restart loses no lock"
                   : "a host that crashes loses the locks of about the last second");
    }
}

static void check_clients(struct report *report)
{
    long long there = number(report, "connected_clients");
    long long most = number(report, "maxclients");
    long long idle = setting(report, "timeout");
    long long keepalive = setting(report, "tcp-keepalive");
    bool full = most > 0 && there > most / 100 * FULL_PERCENT;
    say(report, full ? LEVEL_WARNING : LEVEL_OK, "clients", "%lld connected, %lld allowed%s", there,
        most > 0 ? most : setting(report, "maxclients"),
        full ? ": raise maxclients, because a full server refuses new clients" : "");
    if (idle < 0 || keepalive < 0) {
        say(report, LEVEL_WARNING, "settings",
            "not checked: CONFIG GET failed (it needs +config|get); make sure that "
            "tcp-keepalive is 10");
        return;
    }
    say(report, LEVEL_OK, "idle clients",
        idle > 0 ? "closed after %lld s; the next call connects again" : "stay connected", idle);
    if (keepalive == 0 || keepalive > KEEPALIVE_S) {
        say(report, LEVEL_WARNING, "dead clients",
            "a host that dies stays in the queue for minutes: set tcp-keepalive 10");
    } else {
        say(report, LEVEL_OK, "dead clients", "noticed after about %lld s", 2 * keepalive);
    }
}

static void check_clock(struct report *report)
{
    report->has_clock = server_read_clock(&report->server, &report->clock);
    if (!report->has_clock) {
        say(report, LEVEL_WARNING, "clock", "not checked: %s", report->server.error.text);
        return;
    }
    bool apart = llabs(report->clock.ahead_ms) > CLOCK_MS + report->clock.error_ms;
    say(report, apart ? LEVEL_WARNING : LEVEL_OK, "clock", "%+.3f s from this host's clock%s",
        (double)report->clock.ahead_ms / 1000,
        apart ? ": one clock is wrong; when the server's is corrected, locks expire early or late"
              : "");
}

/* ------------------------------------------------------------------------------------ replicas */

/* The master enforces the two settings only if neither is 0. */
static void check_replicas(struct report *report)
{
    long long connected = number(report, "connected_slaves");
    long long wanted = setting(report, "min-replicas-to-write");
    long long max_lag = wanted < 0 ? -1 : setting(report, "min-replicas-max-lag");
    long long good = number(report, "min_slaves_good_slaves");
    if (max_lag > 0 && good < wanted) {
        say(report, LEVEL_PROBLEM, "replicas",
            "%lld up to date, but the master grants locks only with %lld (min-replicas-to-write)",
            good, wanted);
    } else if (connected > 0) {
        say(report, LEVEL_WARNING, "replicas",
            "%lld connected: a failover can lose the newest locks, so use the fence", connected);
    } else {
        say(report, LEVEL_OK, "replicas", "none, so no failover can lose a lock");
    }
    if (connected <= 0) {
        return;
    }
    if (max_lag < 0) {
        say(report, LEVEL_WARNING, "min replicas",
            "not checked: cannot read min-replicas-to-write and min-replicas-max-lag: %s",
            report->server.error.text);
    } else if (wanted == 0 || max_lag == 0) {
        say(report, LEVEL_WARNING, "min replicas",
            "a failover can lose minutes of locks: set min-replicas-to-write 1 and "
            "min-replicas-max-lag %d",
            RECOMMENDED_MAX_LAG_S);
    } else if (max_lag > RECOMMENDED_MAX_LAG_S) {
        say(report, LEVEL_WARNING, "min replicas",
            "a failover can lose the locks of the last %lld s: set min-replicas-max-lag %d",
            max_lag, RECOMMENDED_MAX_LAG_S);
    } else {
        say(report, LEVEL_OK, "min replicas",
            "min-replicas-to-write %lld, min-replicas-max-lag %lld", wanted, max_lag);
    }
}

static void check_replica_lag(struct report *report, const char *name, const char *fields)
{
    struct value state = list_field(fields, "state");
    long long lag = atoll(list_field(fields, "lag").text);
    if (strcmp(state.text, "online") != 0) {
        say(report, LEVEL_WARNING, "replica lag", "%s: not synchronized yet (%s)", name,
            state.text);
    } else if (lag > HEALTHY_LAG_S) {
        say(report, LEVEL_WARNING, "replica lag",
            "%s: %lld s; a failover to this replica can lose the locks of that time", name, lag);
    } else {
        say(report, LEVEL_OK, "replica lag", "%s: %lld s", name, lag);
    }
}

/* A replica can announce any text as its address. */
static bool is_host(const char *text)
{
    const char *c = text;
    while (isalnum((unsigned char)*c) || (*c != '\0' && strchr(".:-_%", *c) != NULL)) {
        c++;
    }
    return c != text && *c == '\0';
}

/* Returns NULL, or the reason why the clock cannot be read. The caller closes replica->factory. */
static const char *read_replica_clock(const struct report *report, const char *fields,
                                      struct server *replica, struct clock_offset *clock)
{
    struct value host = list_field(fields, "ip");
    long port = strtol(list_field(fields, "port").text, NULL, 10);
    if (!report->has_clock) {
        return "The master's clock is unknown.";
    }
    if (!is_host(host.text) || port < 1 || port > 65535) {
        return "The master reports no valid address for this replica.";
    }
    dlock_config config = {.host = host.text, .port = (int)port};
    replica->factory = dlock_open(report->url, &config, &replica->error);
    if (replica->factory == NULL || !server_read_info(replica)) {
        return replica->error.text;
    }
    /* The address is the one that the master sees. With NAT it may mean another server here. */
    if (strcmp(server_info(replica, "role").text, "master") == 0 ||
        strcmp(server_info(replica, "master_replid").text,
               server_info(&report->server, "master_replid").text) != 0) {
        return "The server at this address is not a synchronized replica of this master.";
    }
    return server_read_clock(replica, clock) ? NULL : replica->error.text;
}

/* Expiries are replicated as absolute times, so the clocks of master and replica must agree. */
static void check_replica_clock(struct report *report, const char *name, const char *fields)
{
    struct server replica = {.factory = NULL};
    struct clock_offset clock = {0, 0};
    const char *failure = read_replica_clock(report, fields, &replica, &clock);
    dlock_close(replica.factory);
    if (failure != NULL) {
        say(report, LEVEL_WARNING, "replica time", "%s: clock not checked: %s", name, failure);
        return;
    }
    int64_t ahead_ms = clock.ahead_ms - report->clock.ahead_ms;
    bool apart = llabs(ahead_ms) > CLOCK_MS + clock.error_ms + report->clock.error_ms;
    say(report, apart ? LEVEL_WARNING : LEVEL_OK, "replica time",
        "%s: clock is %+.3f s from the master's%s", name, (double)ahead_ms / 1000,
        apart ? "; after a failover locks expire early or late: synchronize the clocks" : "");
}

static void check_each_replica(struct report *report)
{
    for (int i = 0;; i++) {
        char name[300];
        snprintf(name, sizeof name, "slave%d", i);
        struct value fields = server_info(&report->server, name);
        if (fields.text[0] == '\0') {
            return;
        }
        struct value host = list_field(fields.text, "ip");
        snprintf(name, sizeof name,
                 strchr(host.text, ':') != NULL ? "[%.255s]:%.9s" : "%.255s:%.9s", host.text,
                 list_field(fields.text, "port").text);
        check_replica_lag(report, name, fields.text);
        check_replica_clock(report, name, fields.text);
    }
}

/* ---------------------------------------------------------------------------------- all checks */

/* The test lock's fence would stay for a day. It has the second name if the key has a hash tag. */
static void delete_fence(dlock_factory *factory, const char *key)
{
    char name[DLOCK_KEY_MAX + 32];
    char reply[32];
    snprintf(name, sizeof name, "{%s}:fence", key);
    dlock_server_command(factory, "DEL", name, reply, sizeof reply, NULL);
    snprintf(name, sizeof name, "%s:dlock:fence", key);
    dlock_server_command(factory, "DEL", name, reply, sizeof reply, NULL);
}

static void on_event(const dlock_event *event, void *user)
{
    struct report *report = user;
    report->mute = report->mute || event->kind == DLOCK_EVENT_MUTE;
}

int examine_server(const struct settings *settings)
{
    struct report report = {.url = settings->url, .json = settings->json};
    dlock_config config = {.on_event = on_event, .user = &report};
    dlock_error error;
    char key[DLOCK_KEY_MAX + 1];
    snprintf(key, sizeof key, "%.*sdlock-doctor-%d-%" PRId64, DLOCK_KEY_MAX / 2,
             settings->key != NULL ? settings->key : "", (int)getpid(), now_us());
    dlock_factory *factory = dlock_open(settings->url, &config, &error);
    if (factory == NULL ||
        (!dlock_inspect(factory, key, 0, NULL, &error) && error.code != DLOCK_OK)) {
        dlock_close(factory);
        complain("%s", error.text);
        return status_of(settings, error.code);
    }
    report.server.factory = factory;
    check_lock(&report, key);
    delete_fence(factory, key);
    if (!server_read_info(&report.server)) {
        say(&report, LEVEL_WARNING, "info",
            "settings, replicas and clocks not checked: INFO failed (it needs +info): %s",
            report.server.error.text);
    } else {
        check_version(&report);
        check_role(&report);
        check_memory(&report);
        check_persistence(&report);
        check_replicas(&report);
        check_clients(&report);
        check_clock(&report);
        check_each_replica(&report);
    }
    dlock_close(factory);
    fputs(report.json ? "]\n" : "", stdout);
    return (int)report.worst;
}
