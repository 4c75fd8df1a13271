/* mutex - many processes, a few locks, a Redis and everything that can go wrong with it: was mutual
 * exclusion ever broken?
 *
 * Every process takes locks of dlock.h and, inside, reads and writes what the lock is there to
 * protect. Beside it stand a witness in shared memory, who sees who is inside, and the tapes on
 * which everybody notes what happened. A nemesis stops and kills processes, servers and
 * connections meanwhile. The verdict is made from the tapes when all is over. */
#include "dlock.h"
#include "stress/shared/workers/counter.h"
#include "stress/shared/workers/crew.h"
#include "stress/shared/judge/judge.h"
#include "stress/shared/servers/link.h"
#include "stress/mutex/monitor/queries.h"
#include "stress/mutex/monitor/user_servers.h"
#include "stress/mutex/faults/nemesis.h"
#include "stress/mutex/report.h"
#include "stress/mutex/monitor/stragglers.h"
#include "stress/shared/judge/picture.h"
#include "stress/shared/program/program.h"
#include "stress/shared/program/summary.h"
#include "stress/shared/servers/server.h"
#include "stress/shared/workers/worker.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

/* -------------------------------------------------------------------------------- settings */

enum {
    CALM_MS = 4000,              /* without faults, at the end, or a quarter of a short run   */
    LONG_KEY_SECONDS = 15,       /* a shorter run, or one with fewer processes, has no LONG_KEY */
    LONG_KEY_PROCESSES = 8,
    REMOVE_MS = 5000,
    COMMAND_MAX = 2048,
    FAULTS_SPARE = 100 + CHANGES_MAX,   /* for those that are noted after the room runs out   */
    FAULTS_ROOM = 100000,
    NOTES_A_SECOND = 20000,      /* of one process that has everything to itself              */
    NOTES_ROOM = 16 * 1024 * 1024   /* of all processes: 900 MB if they are ever filled       */
};

static struct settings {
    const char *url;             /* NULL: a server of our own */
    const char *faults;
    const char *holders;
    const char *json;
    const char *junit;
    const char *markdown;
    const char *svg;
    int64_t processes;
    int64_t keys;
    int64_t seconds;
    int64_t expiry_ms;
    int64_t hold_us;
    int64_t seed;                /* -1: none was given */
    int64_t replicas;
    int64_t quorum;
    bool sentinel;
    bool cluster;
    bool demo;
    bool fail_fast;
    bool require_exercised;
} settings = {.hold_us = -1, .seed = -1};

static const char usage[] =
    "usage: mutex [options]\n"
    "\n"
    "Tests whether two processes ever hold the same lock. Many processes compete for\n"
    "a few locks while processes and the server are stopped and killed, and\n"
    "connections are cut. Starts a private redis-server in a temporary directory.\n"
    "\n"
    "  --url URL        use this server, Sentinel set-up, cluster or quorum instead.\n"
    "                   Faults hit only the test's own processes and connections,\n"
    "                   unless you name others. Its keys are removed at the end.\n"
    "                   They begin with the URL's ?prefix=, which an ACL user needs.\n"
    "                   The report names failovers and restarts that it notices.\n"
    "  --sentinel       start a master, two replicas and three sentinels instead,\n"
    "                   and inject faults into them\n"
    "  --cluster        the same with a cluster of three masters and three replicas\n"
    "  --quorum N       the same with N independent servers, 2 to 9\n"
    "  --replicas N     N replicas must confirm each lock; all replicas are 2 with\n"
    "                   --sentinel, and 1 with --cluster\n"
    "  --holders LIST   share the locks: a limit from 1 to 64, \"shared\" for readers,\n"
    "                   or up to 8 of these, as in 2,5,shared. One request in five\n"
    "                   still wants the lock alone, and some accept one seat fewer.\n"
    "  --processes N    number of processes, 1 to 64 (default: 16)\n"
    "  --keys N         number of locks, 1 to 64 (default: 8; 4 with --holders)\n"
    "  --seconds N      length of the run (default: 60)\n"
    "  --expiry-ms N    the lease, 50 to 60000 (default: 500)\n"
    "  --hold-us N      typical time between a holder's read and its write,\n"
    "                   up to 1000000 (default: 500)\n"
    "  --faults LIST    comma-separated faults, \"none\", or \"all\" that are possible\n"
    "                   with this server (default: all). With --sentinel or --cluster,\n"
    "                   \"failover\" and \"rolling-restart\" are planned maintenance,\n"
    "                   which must lose no lock.\n"
    "  --fail-fast      end the run when a holder sees a violation; not with --url\n"
    "  --list-faults    list the faults\n"
    "  --require-exercised\n"
    "                   exit with status 2 if a dangerous situation did not occur\n"
    "  --seed N         seed of the random choices; timing still varies between runs\n"
    "                   (default: a new seed)\n"
    "  --json FILE      write the verdict as JSON\n"
    "  --junit FILE     write it as JUnit XML\n"
    "  --markdown FILE  write it as Markdown, for a job summary\n"
    "  --svg FILE       draw a timeline of waiters, holders and faults\n"
    "  --demo           for 10 s, stop holders for longer than their lease, and count\n"
    "                   the updates that are lost with and without a fence\n"
    "  --help           show this text\n"
    "\n"
    "Exit status:\n"
    "  0        no rule was broken\n"
    "  1        a rule was broken\n"
    "  2        the test could not run, or proved nothing\n"
    "  128 + N  signal N ended the run, and no rule was broken until then\n";

static const struct setting options[] = {
    {"url", .text = &settings.url},
    {"sentinel", .given = &settings.sentinel},
    {"cluster", .given = &settings.cluster},
    {"quorum", .number = &settings.quorum, 2, 9},
    {"replicas", .number = &settings.replicas, 0, 64},
    {"holders", .text = &settings.holders},
    {"processes", .number = &settings.processes, 1, PROCESSES_MAX},
    {"keys", .number = &settings.keys, 1, KEYS_MAX},
    {"seconds", .number = &settings.seconds, 1, 86400},
    {"expiry-ms", .number = &settings.expiry_ms, 50, 60000},
    {"hold-us", .number = &settings.hold_us, 0, 1000000},
    {"faults", .text = &settings.faults},
    {"fail-fast", .given = &settings.fail_fast},
    {"list-faults", .list = nemesis_list},
    {"require-exercised", .given = &settings.require_exercised},
    {"seed", .number = &settings.seed, 0, INT64_MAX},
    {"json", .text = &settings.json},
    {"junit", .text = &settings.junit},
    {"markdown", .text = &settings.markdown},
    {"svg", .text = &settings.svg},
    {"demo", .given = &settings.demo},
    {0},
};

static int64_t or_else(int64_t given, int64_t otherwise)
{
    return given > 0 ? given : otherwise;
}

static void fill_in_defaults(void)
{
    bool demo = settings.demo;
    uint32_t drawn = 1;
    settings.processes = or_else(settings.processes, demo ? 4 : 16);
    settings.keys = or_else(settings.keys, demo ? 1 : settings.holders != NULL ? 4 : 8);
    settings.seconds = or_else(settings.seconds, demo ? 10 : 60);
    settings.expiry_ms = or_else(settings.expiry_ms, demo ? 200 : 500);
    settings.hold_us = settings.hold_us >= 0 ? settings.hold_us : demo ? 10000 : 500;
    if (settings.seed < 0) {
        if (getrandom(&drawn, sizeof drawn, 0) != (ssize_t)sizeof drawn) {
            drawn = (uint32_t)now_us();
        }
        settings.seed = drawn;
    }
    if (settings.faults == NULL) {
        settings.faults = demo ? "stop-holder" : "all";
    }
}

/* False: *status is how to end. */
static bool read_settings(int argc, char **argv, int *status)
{
    if (!read_options(argc, argv, options, usage, status)) {
        return false;
    }
    if (settings.demo && settings.faults != NULL) {
        complain("--demo has faults of its own; see %s --help", program_name());
        return false;
    }
    if ((settings.url != NULL) + settings.sentinel + settings.cluster + (settings.quorum > 0) > 1) {
        complain("choose one of --url, --sentinel, --cluster and --quorum");
        return false;
    }
    if (settings.quorum > 0 && settings.holders != NULL) {
        complain("--holders does not work with --quorum: a lock on a quorum has one holder");
        return false;
    }
    if (settings.fail_fast && settings.url != NULL) {
        complain("--fail-fast does not work with --url: your servers' events are judged last");
        return false;
    }
    const char *ignored = settings.url == NULL ? getenv("DLOCK_URL") : NULL;
    if (ignored != NULL && ignored[0] != '\0') {
        complain("DLOCK_URL is ignored; to stress that server, pass --url \"$DLOCK_URL\"");
    }
    fill_in_defaults();
    return true;
}

/* ------------------------------------------------------------------------------------ the run */

/* The whole run, as its parent sees it. */
static struct run {
    struct work work;
    struct crew crew;
    struct server server;
    struct fleet fleet;
    struct nodes nodes;
    struct clocks clocks;
    enum origin origin;
    bool replicated;        /* every replica knows of each lock */
    struct nemesis *nemesis;
    struct lookout *lookout;
    struct sightings sightings;   /* with --url */
    const char *refusal;          /* of a fault, by the user's servers */
    bool faults[FAULT_COUNT];
    struct fault_note fault_notes[FAULTS_ROOM];
    struct fault_tape fault_tape;
    struct history history;
    char command[COMMAND_MAX];   /* and, at the end, why the run was shorter */
    char prefix[32];
    int64_t began;          /* microseconds */
    int64_t ended;
    bool failed_fast;
    bool has_keys;          /* on the server */
} run;

static uint64_t sum(const _Atomic uint64_t *numbers)
{
    uint64_t all = 0;
    for (int self = 0; self < run.work.processes; self++) {
        all += atomic_load(&numbers[self]);
    }
    return all;
}

/* Once a second on a terminal, else ten times in all, and each minute. */
static void show_progress(int64_t now)
{
    static int64_t shown_at;
    static uint64_t shown;
    bool terminal = isatty(STDERR_FILENO) == 1;
    int64_t rarely = settings.seconds < 600 ? settings.seconds * 100000 : 60000000;
    int64_t period = terminal || rarely < 1000000 ? 1000000 : rarely;
    shown_at = shown_at == 0 ? run.began : shown_at;
    if (now - shown_at < period) {
        return;
    }
    uint64_t acquired = sum(run.work.witness->acquired);
    fprintf(stderr,
            "%s%4" PRId64 " of %" PRId64 " s: %" PRIu64 " acquisitions, %.0f a second; %" PRIu32
            " faults; %" PRIu64 " suspected overlaps%s",
            terminal ? "\r" : "", (now - run.began) / 1000000, settings.seconds, acquired,
            (double)(acquired - shown) * 1e6 / (double)(now - shown_at),
            atomic_load(&run.fault_tape.count), sum(run.work.witness->suspicions),
            terminal ? "  " : "\n");
    shown_at = now;
    shown = acquired;
}

static bool nemesis_can_go_on(void)
{
    const char *trouble = nemesis_trouble(run.nemesis);
    if (trouble != NULL) {
        clear_progress();
        complain("%s", trouble);
    }
    return trouble == NULL;
}

static bool is_interrupted(void)
{
    crew_wait(&run.crew.interrupted);
    return run.crew.interrupted != 0;
}

static enum setup setup_of_servers(void)
{
    if (settings.quorum > 0 || (settings.url != NULL && link_is_quorum(settings.url))) {
        return SETUP_QUORUM;
    }
    return settings.cluster || run.sightings.is_cluster ? SETUP_CLUSTER : SETUP_ONE_MASTER;
}

/* Has a holder seen something that no fault excuses? */
static bool has_violation(void)
{
    const struct history history = {.setup = setup_of_servers(), .replicated = run.replicated};
    int64_t since = atomic_load(&run.work.witness->suspect_since);
    return since != 0 && !nemesis_may_excuse(run.nemesis, &history, since);
}

/* Near its end nothing is broken any more: whatever happened before, everybody is served again. */
static bool run_processes(void)
{
    int64_t lasts_us = settings.seconds * 1000000;
    int64_t calm_us = lasts_us / 4 < CALM_MS * 1000 ? lasts_us / 4 : CALM_MS * 1000;
    bool good = true;
    bool calm = false;
    atomic_store(&run.work.witness->faulty, memchr(run.faults, true, FAULT_COUNT) != NULL);
    run.began = now_us();
    for (int self = 0; self < run.work.processes && good; self++) {
        good = crew_start(&run.crew, self);
    }
    for (int64_t now = run.began;
         good && run.crew.interrupted == 0 && !run.failed_fast && now - run.began < lasts_us &&
         run.crew.trouble_count < TROUBLES_MAX && atomic_load(&run.work.witness->full) == 0;
         now = now_us()) {
        if (!calm && now - run.began >= lasts_us - calm_us) {
            nemesis_calm(run.nemesis);
            calm = true;
        }
        nemesis_step(run.nemesis, now);
        atomic_store(&run.work.witness->faulty, nemesis_is_busy(run.nemesis, now));
        if (atomic_load(&run.fault_tape.count) > FAULTS_ROOM - FAULTS_SPARE) {
            atomic_store(&run.work.witness->full, 1);
        }
        crew_wait(&run.crew.interrupted);
        bool replace = atomic_load(&run.work.witness->full) == 0;
        good = crew_reap(&run.crew, replace) && nemesis_can_go_on();
        show_progress(now);
        run.failed_fast = settings.fail_fast && has_violation();
    }
    nemesis_calm(run.nemesis);
    run.ended = now_us();
    crew_end(&run.crew);
    clear_progress();
    for (int key = 0; good && key < run.work.keys; key++) {
        if (!worker_sweep(&run.work, key, is_interrupted)) {
            crew_trouble(&run.crew, FINDING_LITTERED, -1, key);
        }
    }
    return good;
}

/* ----------------------------------------------------------------- before and after the run */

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

static bool prepare_server(void)
{
    const char *why = NULL;
    run.work.url = settings.url;
    if (settings.sentinel) {
        const struct fleet_plan plan = {.under = run.clocks.under[0]};
        why = fleet_open(&run.fleet, &plan) ? NULL : run.fleet.why;
        run.work.url = run.fleet.url;
    } else if (run.origin >= ORIGIN_CLUSTER) {
        bool opened =
            strike_open_nodes(&run.nodes, (int)settings.quorum, settings.expiry_ms, &run.clocks);
        why = opened ? NULL : run.nodes.why;
        run.work.url = run.nodes.url;
    } else if (settings.url == NULL) {
        why = server_open_under(&run.server, run.clocks.under[0]) ? NULL : run.server.why;
        run.work.url = run.server.url;
    }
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

/* The names of the keys are this run's alone: another one may use the same server. */
static bool prepare(void)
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
    run.work.traits = traits_of_servers() | traits_of_locks();
    run.work.mixed = !settings.demo;
    run.work.plain = settings.demo;
    run.work.seed = (uint64_t)settings.seed;
    if (settings.url != NULL) {
        (void)link_prepare_tls(settings.url);
    }
    if (!prepare_witness() || !prepare_clocks() || !prepare_server()) {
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
    for (int key = -1; key <= run.work.keys; key++) {   /* with the partner keys */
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

static void tidy_up(void)
{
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
    fleet_close(&run.fleet);
    nodes_close(&run.nodes);
    clocks_close(&run.clocks);
}

/* -------------------------------------------------------------------------------- the verdict */

/* How to call it to do the same again, but for the URL, which may hold a password. */
static void announce(void)
{
    FILE *out = fmemopen(run.command, sizeof run.command - 1, "w");
    if (out == NULL) {
        return;
    }
    fprintf(out, "%s%s%s%s", program_name(), settings.demo ? " --demo" : "",
            settings.sentinel ? " --sentinel" : "", settings.cluster ? " --cluster" : "");
    if (settings.quorum > 0) {
        fprintf(out, " --quorum %" PRId64, settings.quorum);
    }
    if (settings.holders != NULL) {
        fprintf(out, " --holders %s", settings.holders);
    }
    if (settings.require_exercised) {
        (void)fputs(" --require-exercised", out);
    }
    if (settings.replicas > 0) {
        fprintf(out, " --replicas %" PRId64, settings.replicas);
    }
    fprintf(out,
            " --processes %" PRId64 " --keys %" PRId64 " --seconds %" PRId64 " --expiry-ms %" PRId64
            "\n      --hold-us %" PRId64 "%s%s --seed %" PRId64 ", on %s\n",
            settings.processes, settings.keys, settings.seconds, settings.expiry_ms,
            settings.hold_us, settings.demo ? "" : " --faults ",
            settings.demo ? "" : settings.faults, settings.seed,
            settings.url != NULL         ? "the server of --url"
            : run.origin > ORIGIN_SERVER ? "servers of its own"
                                         : "a server of its own");
    fclose(out);
    fprintf(stderr, "%s\n", run.command);
}

static bool write_json(const struct verdict *verdict)
{
    FILE *out = fopen(settings.json, "w");
    if (out == NULL) {
        return false;
    }
    fprintf(out,
            "{\n\"program\": \"mutex\",\n\"seed\": %" PRId64 ",\n\"own_server\": %s,\n"
            "\"seconds\": %" PRId64 ",\n\"hold_us\": %" PRId64 ",\n\"interrupted\": %s,\n",
            settings.seed, settings.url == NULL ? "true" : "false", settings.seconds,
            settings.hold_us, run.crew.interrupted != 0 ? "true" : "false");
    (void)fputs("\"complaints\": ", out);
    summary_json_string(out, complaints());
    (void)fputs(",\n", out);
    verdict_json(out, verdict);
    fprintf(out, "}\n");
    bool written = ferror(out) == 0;
    return fclose(out) == 0 && written;
}

/* What the demonstration is there to show. False: it did not. */
static bool show_demo(const struct verdict *verdict)
{
    printf("%" PRIu64 " holders were stopped, and outlived their leases:\n"
           "  without a fence   %8" PRIu64 " updates written, %" PRIu64 " of them lost\n"
           "  with a fence      %8" PRIu64 " updates written, %" PRIu64 " of them lost; %" PRIu64
           " rejected as stale\n",
           verdict->found[FINDING_OVERSTAY], verdict->writes, verdict->lost_unfenced,
           verdict->fenced_writes, verdict->lost_fenced, verdict->turned_away);
    if (verdict->lost_unfenced == 0) {
        printf("No holder was stopped between its check and its write. Try a longer run.\n");
    }
    return verdict->lost_unfenced > 0;
}

/* A short list of --faults must not make a run look complete. The demo claims only its fault. */
static void expect_situations(struct verdict *verdict)
{
    char why[256];
    bool possible[FAULT_COUNT] = {false};
    if (!settings.demo) {
        (void)nemesis_choose("all", run.origin, possible, why, sizeof why);
    }
    verdict_expect(verdict, possible);
}

static bool lacks_required(const struct verdict *verdict)
{
    return settings.require_exercised && verdict_good(verdict) && verdict_missed(verdict) > 0;
}

static bool reach_verdict(const struct history *history, struct verdict *verdict)
{
    if (!judge(history, verdict)) {
        complain("no verdict: out of memory, or the recorded events are inconsistent");
        return false;
    }
    memcpy(verdict->chosen, run.faults, sizeof verdict->chosen);
    expect_situations(verdict);
    memcpy(verdict->limits, run.sightings.limits, sizeof run.sightings.limits);
    verdict->limits[LOOKOUT_LIMITS] = run.refusal;
    for (int i = 0; i < run.crew.trouble_count; i++) {
        verdict_add(verdict, &run.crew.troubles[i]);
    }
    return true;
}

/* Returns the exit status. The verdict is the last line too, because scripts read it there. */
static int print_report(const struct verdict *verdict)
{
    int status = verdict->acquisitions > 0 && !run.failed_fast ? GOOD : COULD_NOT_RUN;
    status = verdict_violations(verdict) > 0 ? VIOLATED : status;
    if (settings.demo && status == GOOD) {
        status = show_demo(verdict) || run.crew.interrupted != 0 ? GOOD : COULD_NOT_RUN;
    } else {
        verdict_print(stdout, verdict);
    }
    size_t used = strlen(run.command);
    if (run.crew.interrupted != 0 || atomic_load(&run.work.witness->full) != 0) {
        snprintf(run.command + used, sizeof run.command - used, "The run ended after %.1f s: %s.\n",
                 (double)verdict->lasted / 1e6,
                 run.crew.interrupted != 0 ? "it was interrupted"
                                           : "its memory for events is full");
    }
    if (run.failed_fast) {
        (void)snprintf(run.command + used, sizeof run.command - used,
                       "--fail-fast ended the run after %.1f s.\n", (double)verdict->lasted / 1e6);
    }
    printf("\n%s", run.command);
    verdict_say(stdout, verdict);
    return lacks_required(verdict) ? COULD_NOT_RUN : status;
}

/* Returns NULL if the run counts. */
static const char *why_unfinished(const struct verdict *verdict, int status)
{
    if (run.crew.interrupted != 0) {
        return "the run was interrupted";
    }
    if (lacks_required(verdict)) {
        return "a required situation was not exercised";
    }
    return status == COULD_NOT_RUN ? "the run proved nothing" : NULL;
}

static bool write_files(const struct history *history, const struct verdict *verdict, int status)
{
    const struct report report = {
        .junit = settings.junit,
        .markdown = settings.markdown,
        .command = run.command,
        .unfinished = why_unfinished(verdict, status),
    };
    bool good = report_write(&report, verdict);
    if ((settings.json != NULL && !write_json(verdict)) ||
        (settings.svg != NULL && !picture_write(settings.svg, history, verdict))) {
        complain("could not write --json or --svg: %s", strerror(errno));
        return false;
    }
    return good;
}

/* Ends a run that has no verdict. Returns `status`. */
static int abandon(int status)
{
    const struct summary_files files = {settings.junit, settings.markdown, settings.json,
                                        settings.svg};
    summary_abandon(&files);
    return status;
}

static int say_verdict(void)
{
    static struct verdict verdict;
    static uint64_t ledgers[2][KEYS_MAX];
    for (int key = 0; key < run.work.keys; key++) {
        ledgers[0][key] = atomic_load(&run.work.witness->ledger[key]);
        ledgers[1][key] = store_value(&run.work.witness->fenced_ledger[key]);
    }
    struct history history = {
        .processes = run.work.processes,
        .keys = run.work.keys,
        .began = run.began,
        .ended = run.ended,
        .expiry_ms = settings.expiry_ms,
        .tapes = run.work.witness->tapes,
        .faults = &run.fault_tape,
        .changes = run.sightings.changes,
        .setup = setup_of_servers(),
        .traits = run.work.traits,
        .replicated = run.replicated || run.sightings.replicated,
        .awaits_replicas = settings.replicas > 0 || run.sightings.awaits_replicas,
        .one_server = run.work.one_server && !run.sightings.several_masters,
        .ledger = ledgers[0],
        .fenced_ledger = ledgers[1],
        .lost_acquires = run.history.lost_acquires,
        .lost_releases = run.history.lost_releases,
        .stall_state = run.history.stall_state,
    };
    if (!reach_verdict(&history, &verdict)) {
        return abandon(COULD_NOT_RUN);
    }
    int status = print_report(&verdict);
    if (!write_files(&history, &verdict, status)) {
        status = status == GOOD ? COULD_NOT_RUN : status;
    }
    bool early = status != VIOLATED && run.crew.interrupted != 0;
    return early ? SIGNALLED + run.crew.interrupted : status;
}

int main(int argc, char **argv)
{
    int status;
    keep_complaints();
    if (!read_settings(argc, argv, &status)) {
        return status == GOOD ? GOOD : abandon(status);
    }
    crew_watch();
    bool ran = prepare();
    if (ran) {
        announce();
        ran = run_processes();
    }
    tidy_up();
    status = run.crew.interrupted != 0 ? SIGNALLED + run.crew.interrupted : COULD_NOT_RUN;
    return end_with(ran ? say_verdict() : abandon(status));
}
