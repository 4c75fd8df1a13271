/* Prepares the servers, the witness and the nemesis, and removes them after the run. */
#include "stress/mutex/setup.h"
#include "dlock.h"
#include "stress/mutex/monitor/pulse.h"
#include "stress/mutex/monitor/queries.h"
#include "stress/mutex/monitor/stragglers.h"
#include "stress/mutex/run.h"
#include "stress/mutex/settings.h"
#include "stress/shared/program/program.h"
#include "stress/shared/program/summary.h"
#include "stress/shared/servers/link.h"
#include "stress/shared/workers/drills.h"
#include "stress/shared/workers/counter.h"
#include "stress/shared/workers/sweep.h"
#include "tests/harness/servers/servers.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

enum {
    LONG_KEY_SECONDS = 15,       /* a shorter run, or one with fewer processes, has no LONG_KEY */
    LONG_KEY_PROCESSES = 8,
    REMOVE_MS = 5000,
    NOTES_A_SECOND = 20000,      /* of one process that has everything to itself              */
    NOTES_ROOM = 16 * 1024 * 1024   /* of all processes: 900 MB if they are ever filled       */
};

/* Reads the list of --holders. */
static bool prepare_limits(void)
{
    static const char readers[] = "shared";
    for (const char *word = settings.holders; word != NULL;) {
        size_t length = strcspn(word, ",");
        bool reads = length == strlen(readers) && strncmp(word, readers, length) == 0;
        long limit = strspn(word, "0123456789") == length ? strtol(word, NULL, 10) : 0;
        if (run.work.limit_count == LIMITS_MAX ||
            (!reads && (limit < 1 || limit > PROCESSES_MAX))) {
            complain("--holders takes a number from 1 to %d, \"shared\", or up to %d of these with "
                     "commas, not \"%s\"",
                     PROCESSES_MAX, LIMITS_MAX, settings.holders);
            return false;
        }
        run.work.limits[run.work.limit_count++] = reads ? DLOCK_SHARED : (int)limit;
        word = word[length] == ',' ? word + length + 1 : NULL;
    }
    return true;
}

static bool prepare_witness(void)
{
    int64_t wanted = settings.seconds * NOTES_A_SECOND + NOTES_A_SECOND;
    int64_t share = NOTES_ROOM / settings.processes;
    run.work.witness = witness_open((int)settings.processes,
                                    (uint32_t)or_else(wanted < share ? wanted : share, 1));
    if (run.work.witness == NULL) {
        complain("no memory: %s", strerror(errno));
    }
    return run.work.witness != NULL;
}

static bool prepare_pulse(void)
{
    bool has_started = pulse_start();
    if (!has_started) {
        complain("no new process: %s", strerror(errno));
    }
    return has_started;
}

/* The number of different clocks that dlock allows. A replica has its master's clock. Sharers need
 * the same time on all masters, and so do the fences of a quorum after FLUSHALL. */
static int clocks_allowed(void)
{
    if (run.faults[FAULT_FLUSHALL] || settings.holders != NULL) {
        return 1;
    }
    return settings.cluster ? CLUSTER_MASTERS : (int)or_else(settings.quorum, 1);
}

/* A fault that the user has named is not left out. */
static bool prepare_clocks(void)
{
    char library[PATH_MAX];
    if (!run.faults[FAULT_CLOCK_BACK]) {
        return true;
    }

    bool is_found = wall_clock_find(library);
    if (!is_found && strstr(settings.faults, "clock-back") == NULL) {
        run.faults[FAULT_CLOCK_BACK] = false;
        run.refusal = "the fault clock-back: it needs any-clock.so beside the program";
        return true;
    }

    if (!is_found || !clocks_open(&run.clocks, clocks_allowed())) {
        complain("the fault clock-back cannot use %s: %s", is_found ? "TMPDIR" : library,
                 strerror(errno));
        return false;
    }
    return true;
}

/* With --tls, `authority` is the file of the certificate that has signed those of the servers. */
static void use_private_url(const char *url, const char *authority)
{
    static char secure_url[NODES_URL_MAX + 4 * MEMBER_PATH_MAX];
    run.work.url = url;
    if (!settings.tls) {
        return;
    }

    char separator = strchr(url, '?') != NULL ? '&' : '?';
    int length = snprintf(secure_url, sizeof secure_url, "%s%ctls_ca_file=", url, separator);
    path_encode(authority, secure_url + length);
    run.work.url = secure_url;
    (void)link_prepare_tls(secure_url);
}

/* This function and the next return NULL, or why they have failed. */
static const char *open_tls_server(void)
{
    static char why[MEMBER_WHY_MAX];
    char authority[MEMBER_PATH_MAX];
    struct member reserved = {0};
    if (!site_open(&run.site, &reserved, 1, why) ||
        !site_secure(&run.site, false, authority, why)) {
        return why;
    }

    if (!server_open_tls(&run.server, run.clocks.under[0], reserved.port, run.site.directory)) {
        return run.server.why;
    }
    use_private_url(run.server.url, authority);
    return NULL;
}

static const char *open_private_servers(void)
{
    if (settings.sentinel) {
        const struct fleet_plan plan = {.tls = settings.tls, .under = run.clocks.under[0]};
        bool opened = fleet_open(&run.fleet, &plan);
        use_private_url(run.fleet.url, run.fleet.authority);
        return opened ? NULL : run.fleet.why;
    }

    if (run.origin >= ORIGIN_CLUSTER) {
        bool opened = strike_open_nodes(&run.nodes, (int)settings.quorum, settings.expiry_ms,
                                        &run.clocks, settings.tls);
        use_private_url(run.nodes.url, run.nodes.authority);
        return opened ? NULL : run.nodes.why;
    }

    if (settings.tls) {
        return open_tls_server();
    }
    run.work.url = run.server.url;
    return server_open_under(&run.server, run.clocks.under[0]) ? NULL : run.server.why;
}

static bool prepare_server(void)
{
    run.work.url = settings.url;
    const char *why = settings.url == NULL ? open_private_servers() : NULL;
    if (why == NULL && !guest_await_quorum(run.work.url, is_interrupted)) {
        why = "interrupted before the run began";
    }
    if (why != NULL) {
        complain("%s", why);
    }
    return why == NULL;
}

static enum origin origin_of_server(void)
{
    return settings.sentinel      ? ORIGIN_FLEET
           : settings.cluster     ? ORIGIN_CLUSTER
           : settings.quorum > 0  ? ORIGIN_QUORUM
           : settings.url == NULL ? ORIGIN_SERVER
                                  : ORIGIN_URL;
}

static int traits_of_servers(void)
{
    int replicated = TRAIT_FAILOVERS | (settings.replicas > 0 ? TRAIT_CONFIRMS : 0);
    int spares = settings.quorum > 2 ? TRAIT_SPARES : 0;

    switch (run.origin) {
    case ORIGIN_SERVER:
        return TRAIT_PRIVATE | TRAIT_RESTARTS;
    case ORIGIN_QUORUM:
        return TRAIT_PRIVATE | TRAIT_RESTARTS | TRAIT_QUORUM | spares;
    case ORIGIN_FLEET:
        return TRAIT_PRIVATE | replicated;
    case ORIGIN_CLUSTER:
        return TRAIT_PRIVATE | TRAIT_CLUSTER | replicated;
    default:
        return TRAIT_NONE;
    }
}

/* A quorum has no long key, because its servers would have to abstain for that lease. */
static int traits_of_locks(void)
{
    int traits = TRAIT_NONE;
    for (int i = 0; i < run.work.limit_count; i++) {
        int limit = run.work.limits[i];
        traits |= limit != 1 ? TRAIT_SHARERS : 0;
        traits |= limit > 1 && limit < settings.processes ? TRAIT_SEATS : 0;
        traits |= limit > 2 && limit < settings.processes ? TRAIT_LIMITS : 0;
    }
    if (!settings.demo && run.origin != ORIGIN_URL) {
        traits |= TRAIT_AUDITS;
    }

    bool has_room = settings.seconds >= LONG_KEY_SECONDS && settings.keys > LONG_KEY &&
                    settings.processes >= LONG_KEY_PROCESSES;
    if (has_room && !settings.demo && setup_of_servers() != SETUP_QUORUM) {
        traits |= TRAIT_LONG_KEY;
    }

    /* With --replicas, a replaced master can confirm nothing. */
    bool relies_on_pause = run.origin == ORIGIN_FLEET && settings.replicas == 0;
    if (has_room && !settings.demo && relies_on_pause && settings.expiry_ms >= STRAGGLER_LEASE_MS) {
        traits |= TRAIT_STRAGGLERS;
    }
    return traits;
}

/* A fault that the user has named is not left out: its refusal ends the run. */
static bool prepare_users_servers(void)
{
    if (run.faults[FAULT_KILL_CLIENTS] && strstr(settings.faults, "kill-clients") == NULL &&
        !guest_may_kill_clients(settings.url)) {
        run.faults[FAULT_KILL_CLIENTS] = false;
        run.refusal = "the fault kill-clients: it needs the rights +client|list +client|kill";
    }
    run.lookout = lookout_open(&run.work, run.faults[FAULT_FLUSHALL], is_interrupted);
    if (run.lookout == NULL) {
        complain("cannot observe the servers: %s", strerror(errno));
    }
    return run.lookout != NULL;
}

static bool enter_proxy(int self, struct work *work)
{
    (void)self;
    nemesis_divert(run.nemesis, work);
    return true;
}

static bool prepare_nemesis(void)
{
    char why[256];
    struct nemesis_options wanted = {
        .url = run.work.url,
        .server = run.origin == ORIGIN_SERVER ? &run.server : NULL,
        .fleet = settings.sentinel ? &run.fleet : NULL,
        .nodes = run.origin >= ORIGIN_CLUSTER ? &run.nodes : NULL,
        .clocks = &run.clocks,
        .work = &run.work,
        .replicated = run.replicated,
        .lasts_ms = settings.seconds * 1000,
        .client_name = run.prefix,
        .places = run.work.witness->places,
        .processes = (int)settings.processes,
        .tape = &run.fault_tape,
        .expiry_ms = settings.expiry_ms,
        .seed = (uint64_t)settings.seed,
    };
    memcpy(wanted.faults, run.faults, sizeof wanted.faults);
    run.fault_tape.room = FAULTS_ROOM;
    run.fault_tape.notes = run.fault_notes;
    run.nemesis = nemesis_open(&wanted, why, sizeof why);
    if (run.nemesis == NULL) {
        complain("%s", why);
        return false;
    }
    run.crew.enter = enter_proxy;
    return true;
}

/* One sentence, before the first request. The URL is left out, because it may have a password. */
static void announce_effects(void)
{
    static const char *const effects[FAULT_COUNT] = {
        [FAULT_KILL_CLIENTS] = "kill its own connections",
        [FAULT_SCRIPT_FLUSH] = "flush the server's scripts",
        [FAULT_CLIENT_PAUSE] = "pause all of the server's clients",
        [FAULT_FLUSHALL] = "DELETE ALL OF THE SERVER'S DATA",
    };
    fprintf(stderr,
            "For %" PRId64 " s, the test will load the server of --url with lock requests from "
            "%" PRId64 " process%s, write keys with \"%s\" in their names, ",
            settings.seconds, settings.processes, settings.processes == 1 ? "" : "es", run.prefix);
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        if (run.faults[fault] && effects[fault] != NULL) {
            fprintf(stderr, "%s, ", effects[fault]);
        }
    }
    (void)fputs("and remove its keys at the end.\n", stderr);
}

/* The names of the keys are this run's alone: another one may use the same server. */
bool prepare(void)
{
    char why[256];
    uint64_t drawn = (uint64_t)now_us();
    const char *const reports[] = {settings.junit, settings.markdown, settings.json, settings.svg};
    if (!summary_begin(program_name(), settings.junit, settings.markdown) ||
        !can_write(settings.json) || !can_write(settings.svg) ||
        !files_differ(reports, sizeof reports / sizeof *reports) || !prepare_limits()) {
        return false;
    }
    run.origin = origin_of_server();
    if (!nemesis_choose(settings.faults, run.origin, run.faults, why, sizeof why)) {
        complain("%s", why);
        return false;
    }
    (void)!getrandom(&drawn, sizeof drawn, 0);
    snprintf(run.prefix, sizeof run.prefix, "mutex-%016" PRIx64, drawn);
    run.crew.work = &run.work;
    run.work.prefix = run.prefix;
    run.work.processes = (int)settings.processes;
    run.work.keys = (int)settings.keys;
    run.work.expiry_ms = settings.expiry_ms;
    run.work.replicas = (int)settings.replicas;
    run.replicated = (settings.sentinel && settings.replicas >= FLEET_SERVERS - 1) ||
                     (settings.cluster && settings.replicas >= CLUSTER_REPLICAS);
    run.work.hold_us = settings.hold_us;
    run.work.traits = traits_of_servers() | traits_of_locks() | (settings.tls ? TRAIT_TLS : 0);
    run.work.mixed = !settings.demo;
    run.work.has_drills =
        run.work.mixed && (run.faults[FAULT_LOSE_ACQUIRE] || run.faults[FAULT_LOSE_RELEASE]);
    run.work.plain = settings.demo;
    run.work.seed = (uint64_t)settings.seed;
    if (settings.url != NULL) {
        announce_effects();
        (void)link_prepare_tls(settings.url);
    }
    if (!prepare_witness() || !prepare_pulse() || !prepare_clocks() || !prepare_server()) {
        return false;
    }
    if (!worker_probe(&run.work, why, sizeof why)) {
        complain("%s", why);
        if (strstr(why, " Its keys are ") != NULL) {   /* a right is missing, without a prefix */
            complain("if this user may use only some keys, add ?prefix= and their start to --url");
        }
        return false;
    }
    run.has_keys = true;
    run.work.one_server = link_is_single(run.work.url);
    run.work.url_prefix = link_prefix(run.work.url);
    run.work.counter_url =
        settings.demo || setup_of_servers() == SETUP_QUORUM ? NULL : run.work.url;
    return (settings.url == NULL || prepare_users_servers()) && prepare_nemesis();
}

/* Each seat has a counter. */
static int counters_per_key(void)
{
    int most = run.work.counter_url != NULL;
    for (int i = 0; i < run.work.limit_count; i++) {
        most = run.work.limits[i] > most ? run.work.limits[i] : most;
    }
    return most;
}

/* Our keys on one of the user's servers, or in the user's cluster. */
static void remove_keys(const char *url)
{
    static const char *const parts[] = {NULL, "queue", "fence", "label", LOOKOUT_KEY};
    dlock_error error;
    dlock_config config = {.command_timeout_ms = REMOVE_MS, .prefix = ""};
    dlock_factory *factory = dlock_open(url, &config, &error);
    bool good = factory != NULL;
    for (int key = -1; key <= drills_last_key(&run.work); key++) {   /* with the partner keys */
        char name[WORKER_KEY_MAX];
        char whole[LINK_KEY_MAX];
        worker_key(&run.work, key, name);
        for (size_t i = 0; good && i < sizeof parts / sizeof *parts; i++) {
            link_key(run.work.url_prefix, name, parts[i], whole);
            good = dlock_server_command(factory, "DEL", whole, NULL, 0, &error);
        }
        for (int seat = 0; good && seat < counters_per_key(); seat++) {
            counter_key(&run.work, key, seat, whole);
            good = dlock_server_command(factory, "DEL", whole, NULL, 0, &error);
        }
    }
    if (!good) {
        complain("our keys, %s:*, could not be removed: %s", run.prefix, error.text);
    }
    dlock_close(factory);
}

void tidy_up(void)
{
    run.history.pauses = pulse_stop();
    if (run.nemesis != NULL) {
        nemesis_count(run.nemesis, &run.history);
        nemesis_close(run.nemesis);
    }
    if (run.lookout != NULL) {
        lookout_close(run.lookout, &run.fault_tape, &run.sightings);
    }
    if (settings.url != NULL && run.has_keys) {
        link_each_url(settings.url, remove_keys);
    }
    server_close(&run.server);
    site_close(&run.site, NULL, 0);
    fleet_close(&run.fleet);
    nodes_close(&run.nodes);
    clocks_close(&run.clocks);
}
