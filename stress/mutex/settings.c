/* Reads the command line, and fills in the defaults. */
#include "stress/mutex/settings.h"
#include "stress/mutex/faults/nemesis.h"
#include "stress/shared/program/program.h"

#include <stdlib.h>
#include <sys/random.h>

struct settings settings = {.hold_us = -1, .seed = -1};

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
    "  --tls            use TLS on private servers; needs openssl. proxy-delay then\n"
    "                   also exceeds the timeout, so that sockets are used again.\n"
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
    {"tls", .given = &settings.tls},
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

int64_t or_else(int64_t given, int64_t otherwise)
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

bool read_settings(int argc, char **argv, int *status)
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
    if (settings.tls && settings.url != NULL) {
        complain("--tls is for private servers; with --url, use a rediss:// URL");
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
