/* Has the run judged, and writes the verdict to the terminal and to files. */
#include "stress/mutex/outcome.h"
#include "stress/mutex/report.h"
#include "stress/mutex/run.h"
#include "stress/mutex/settings.h"
#include "stress/shared/judge/judge.h"
#include "stress/shared/judge/picture.h"
#include "stress/shared/program/program.h"
#include "stress/shared/program/summary.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

/* How to call it to do the same again, but for the URL, which may hold a password. */
void announce(void)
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
    if (settings.tls) {
        (void)fputs(" --tls", out);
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

static void list_limits(struct verdict *verdict)
{
    memcpy(verdict->limits, run.sightings.limits, sizeof run.sightings.limits);
    const char **next = &verdict->limits[LOOKOUT_LIMITS];
    *next++ = run.refusal;

    if ((verdict->traits & TRAIT_POLLS) != 0) {
        *next++ = "to test hand-offs: waiters get no notifications, and poll; see dlock doctor";
    }
    if (settings.url != NULL && !run.work.one_server) {
        *next = "to check stored leases, or what a cancelled or failed acquire leaves: "
                "it needs a single server, or private ones";
    }
}

static bool reach_verdict(const struct history *history, struct verdict *verdict)
{
    if (!judge(history, verdict)) {
        complain("no verdict: out of memory, or the recorded events are inconsistent");
        return false;
    }
    memcpy(verdict->chosen, run.faults, sizeof verdict->chosen);
    expect_situations(verdict);
    list_limits(verdict);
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
int abandon(int status)
{
    const struct summary_files files = {settings.junit, settings.markdown, settings.json,
                                        settings.svg};
    summary_abandon(&files);
    return status;
}

int say_verdict(void)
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
        .pauses = run.history.pauses,
        .changes = run.sightings.changes,
        .setup = setup_of_servers(),
        .traits = worker_traits(&run.work),
        .replicated = run.replicated || run.sightings.replicated,
        .awaits_replicas = settings.replicas > 0 || run.sightings.awaits_replicas,
        .one_server = run.work.one_server && !run.sightings.several_masters,
        .ledger = ledgers[0],
        .fenced_ledger = ledgers[1],
        .lost_acquires = run.history.lost_acquires,
        .lost_releases = run.history.lost_releases,
        .resumed_sockets = run.history.resumed_sockets,
        .stall_state = run.history.stall_state,
    };
    for (int i = 0; i < CALL_KINDS; i++) {
        history.calls[i] = atomic_load(&run.work.witness->calls[i]);
    }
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
