/* Runs the processes and the faults until the time is over. */
#include "stress/mutex/run.h"
#include "stress/mutex/faults/crashes.h"
#include "stress/mutex/monitor/pulse.h"
#include "stress/mutex/settings.h"
#include "stress/shared/program/program.h"
#include "stress/shared/servers/disk_watch.h"
#include "stress/shared/servers/link.h"
#include "stress/shared/workers/sweep.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

enum {
    CALM_MS = 4000               /* without faults, at the end, or a quarter of a short run   */
};

struct run run;

static uint64_t sum(const _Atomic uint64_t *numbers)
{
    uint64_t all = 0;
    for (int self = 0; self < run.work.processes; self++) {
        all += atomic_load(&numbers[self]);
    }
    return all;
}

/* A good run can have anomalies, so the first one must not look like a verdict. */
static void explain_anomalies(uint64_t anomalies)
{
    static bool is_explained;
    if (anomalies > 0 && !is_explained) {
        is_explained = true;
        clear_progress();
        fputs("A holder has seen an anomaly, such as a second holder or an old fence. A fault that "
              "loses data\ncan excuse that, so wait for the verdict.\n",
              stderr);
    }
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
    uint64_t anomalies = sum(run.work.witness->suspicions);
    explain_anomalies(anomalies);
    fprintf(stderr,
            "%s%4" PRId64 " of %" PRId64 " s: %" PRIu64 " acquisitions, %.0f a second; %" PRIu32
            " faults; %" PRIu64 " %s%s",
            terminal ? "\r" : "", (now - run.began) / 1000000, settings.seconds, acquired,
            (double)(acquired - shown) * 1e6 / (double)(now - shown_at),
            atomic_load(&run.fault_tape.count), anomalies, anomalies == 1 ? "anomaly" : "anomalies",
            terminal ? "  " : "\n");
    shown_at = now;
    shown = acquired;
}

static const char *disk_trouble(int64_t now)
{
    static struct disk_watch watches[FLEET_MEMBERS + NODES_MAX];
    if (run.origin == ORIGIN_SERVER) {
        return disk_watch_trouble(&watches[0], run.server.socket, now);
    }

    const struct member *members = settings.sentinel ? run.fleet.members : run.nodes.members;
    int count = settings.sentinel ? FLEET_MEMBERS : run.nodes.count;
    const char *trouble = NULL;
    for (int i = 0; i < count && trouble == NULL; i++) {
        trouble = disk_watch_trouble(&watches[i], members[i].socket, now);
    }
    return trouble;
}

static bool can_go_on(int64_t now)
{
    const char *trouble = disk_trouble(now);
    trouble = trouble != NULL ? trouble : nemesis_trouble(run.nemesis);
    if (trouble != NULL) {
        clear_progress();
        complain("%s", trouble);
    }
    return trouble == NULL;
}

bool is_interrupted(void)
{
    crew_wait(&run.crew.interrupted);
    return run.crew.interrupted != 0;
}

enum setup setup_of_servers(void)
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
    return crashes_have_violation() ||
           (since != 0 && !nemesis_may_excuse(run.nemesis, &history, since));
}

static bool start_crashes(void)
{
    bool is_wanted = run.origin == ORIGIN_SERVER && run.faults[FAULT_LOSE_SERVER];
    if (is_wanted && !crashes_start(run.work.witness)) {
        complain("no new process: %s", strerror(errno));
        return false;
    }
    return true;
}

/* Near its end nothing is broken any more: whatever happened before, everybody is served again. */
bool run_processes(void)
{
    int64_t lasts_us = settings.seconds * 1000000;
    int64_t calm_us = lasts_us / 4 < CALM_MS * 1000 ? lasts_us / 4 : CALM_MS * 1000;
    bool calm = false;
    atomic_store(&run.work.witness->faulty, memchr(run.faults, true, FAULT_COUNT) != NULL);
    run.began = now_us();
    bool good = start_crashes();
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
        good = crew_reap(&run.crew, replace) && can_go_on(now);
        show_progress(now);
        run.failed_fast = settings.fail_fast && has_violation();
    }
    nemesis_calm(run.nemesis);
    run.ended = now_us();
    crew_end(&run.crew);
    clear_progress();
    good = crashes_stop(&run.crew, good && !run.failed_fast) && good;
    const struct sweep_signs signs = {is_interrupted, pulse_has_paused};
    for (int key = 0; good && key < run.work.keys; key++) {
        if (!worker_sweep(&run.work, key, &signs)) {
            crew_trouble(&run.crew, FINDING_LITTERED, -1, key);
        }
    }
    return good;
}
