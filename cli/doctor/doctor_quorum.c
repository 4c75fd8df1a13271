/* Checks a quorum: a lock on all its servers, and then each server alone. A quorum hides the faults
 * of a minority until one more server fails. */
#include "cli/doctor/doctor.h"

#include <stdlib.h>
#include <string.h>

/* False: report->server.error says why the server cannot be used. */
static bool visit_server(struct report *report, const dlock_factory *quorum, int i)
{
    dlocki_tool_server server = dlocki_tool_server_at(quorum, report->settings->url, i);
    char *url = allocated(strndup(server.url, server.url_length));
    bool replies = visit(report, url, server.config) && server_replies(&report->server);
    free(url);
    report->name = address_text(server.host, server.port);
    return replies;
}

/* Does the server that was just checked count towards a majority? */
static bool check_vote(struct report *report, struct value ids[QUORUM_MAX], int i)
{
    long long uptime = atoll(server_info(&report->server, "uptime_in_seconds").text);
    long long abstain_s = (report->setup.abstain_ms + 999) / 1000;
    ids[i] = server_info(&report->server, "run_id");
    if (ids[i].text[0] == '\0') {
        say(report, LEVEL_PROBLEM, "vote", "a quorum needs the run_id from INFO: allow +info");
        return false;
    }
    for (int other = 0; other < i; other++) {
        if (strcmp(ids[other].text, ids[i].text) == 0) {
            say(report, LEVEL_PROBLEM, "vote", "URLs %d and %d lead to the same server", other + 1,
                i + 1);
            return false;
        }
    }
    if (abstain_s > 0 && uptime < 0) {
        say(report, LEVEL_WARNING, "vote",
            "its clock was set back, so its uptime is %lld s, and it abstains until that exceeds "
            "%lld s (abstain_ms): wait, or restart it",
            uptime, abstain_s);
        return false;
    }
    if (abstain_s > 0 && uptime <= abstain_s) {
        say(report, LEVEL_WARNING, "vote",
            "started %lld s ago, and abstains for %lld s (abstain_ms)", uptime, abstain_s);
        return false;
    }
    return true;
}

/* A server that has lost its data issues fences from its clock. That clock must pass the other
 * servers' fences while it abstains. */
static void check_clocks(struct report *report, const struct clock_offset *clocks, int count)
{
    int64_t apart_ms = 0;
    for (const struct clock_offset *one = clocks; one < clocks + count; one++) {
        for (const struct clock_offset *other = clocks; other < one; other++) {
            int64_t ms = llabs(one->ahead_ms - other->ahead_ms) - one->error_ms - other->error_ms;
            if (ms > apart_ms) {
                apart_ms = ms;
            }
        }
    }

    if (report->setup.abstain_ms > 0 && apart_ms > report->setup.abstain_ms) {
        report->name = (struct value){""};
        say(report, LEVEL_PROBLEM, "clock",
            "the servers' clocks differ by %.3f s, which is more than abstain_ms: "
            "a fence can fall after a restart, so synchronize the clocks",
            (double)apart_ms / 1000);
    }
}

/* Returns how many servers count towards a majority. `queues` gets how many have a queue. */
static int check_servers(struct report *report, const dlock_factory *quorum, const char *used_key,
                         int *queues)
{
    const dlock_error *error = &report->server.error;
    struct value ids[QUORUM_MAX] = {{""}};
    char key[DLOCK_KEY_MAX + 1];
    struct clock_offset clocks[QUORUM_MAX];
    int clock_count = 0;
    int usable = 0;
    for (int i = 0; i < report->setup.quorum; i++) {
        if (!visit_server(report, quorum, i)) {
            say(report, error->code == DLOCK_UNREACHABLE ? LEVEL_WARNING : LEVEL_PROBLEM, "server",
                "%s", error->text);
            report->unchecked |= WORKS_ALL;
            continue;
        }
        make_test_key(report, key);
        unsigned works = check_locks(report, key);
        delete_test_keys(report, used_key);
        check_server(report);
        if (report->has_clock) {
            clocks[clock_count++] = report->clock;
        }
        works = check_vote(report, ids, i) ? works : 0;
        usable += works != 0;
        *queues += (works & WORKS_QUEUE) != 0;
    }
    check_clocks(report, clocks, clock_count);
    return usable;
}

static void check_majority(struct report *report, int usable)
{
    int servers = report->setup.quorum;
    int needed = servers / 2 + 1;
    enum level level = usable < servers ? LEVEL_WARNING : LEVEL_OK;
    report->name = (struct value){""};
    say(report, usable < needed ? LEVEL_PROBLEM : level, "quorum",
        "%d of %d servers can grant locks, and %d must agree", usable, servers, needed);
    if (servers % 2 == 0) {
        say(report, LEVEL_WARNING, "quorum",
            "%d servers survive no more failures than %d: use an odd number", servers, servers - 1);
    }
    if (wants_sharing(report->settings)) {
        say(report, LEVEL_PROBLEM, "sharing", "a quorum has only exclusive locks");
    }
}

bool check_quorum(struct report *report)
{
    dlock_factory *quorum = report->server.factory;   /* has the servers' addresses and settings */
    char key[DLOCK_KEY_MAX + 1];
    bool replies = false;
    report->server.factory = NULL;
    for (int i = 0; i < report->setup.quorum && !replies; i++) {
        replies = visit_server(report, quorum, i);
    }
    replies = replies && visit(report, report->settings->url, (dlock_config){.host = NULL});
    if (replies) {
        report->name = (struct value){""};
        make_test_key(report, key);
        unsigned works = check_lock(report, key) & ~(unsigned)WORKS_QUEUE;
        int queues = 0;
        check_majority(report, check_servers(report, quorum, key, &queues));
        note_works(report, works | (queues > report->setup.quorum / 2 ? WORKS_QUEUE : 0));
    }
    dlock_close(quorum);
    return replies;
}
