/* Judges the sentinels: whether they announce a planned failover, and whether they can vouch for
 * the master while one of its replicas is missing. */
#include "cli/doctor/doctor.h"

#include <poll.h>
#include <stdlib.h>

/* Has room for about a hundred replicas. */
enum { REPLICAS_TEXT_MAX = 1 << 16 };

/* --- asking */

/* Each connection has its own timeouts. The limit here is for a sentinel that is asked again. */
static void await_sentinels(dlock_factory *factory)
{
    int64_t deadline = clock_ms() + dlocki_tool_setup_of(factory).request_ms;
    while (dlocki_tool_awaits_sentinel(factory) && clock_ms() < deadline) {
        (void)poll(NULL, 0, 5);
        dlock_process(factory);
    }
}

/* A replica's priority decides whether it can take over, and a replica that refuses the login does
 * not show it. False: this sentinel does not tell. */
static bool ask_for_candidates(struct report *report, int index)
{
    char *text = allocated(malloc(REPLICAS_TEXT_MAX));
    (void)dlocki_tool_ask_sentinel(report->server.factory, index, "REPLICAS",
                                   (dlocki_tool_buffer){text, REPLICAS_TEXT_MAX});
    read_candidates(report, text);
    free(text);
    return report->candidate_count > 0;
}

/* The library counts a sentinel that hides its pings as if all had vouched. */
static void note_blind_sentinel(struct report *report, const dlocki_tool_sentinel *sentinel)
{
    if (sentinel->denies_master) {
        report->obstacles.to_asking = "a sentinel denies SENTINEL MASTER: allow +sentinel|master";
    } else if (sentinel->hides_pings) {
        report->obstacles.to_asking =
            "a sentinel does not show when the master last replied (last-ok-ping-reply)";
    }
}

/* Only the sentinels know of a replica that is down. */
void ask_sentinels(struct report *report)
{
    dlock_factory *factory = report->server.factory;
    dlocki_tool_sentinel sentinel;

    await_sentinels(factory);
    report->known_replicas = dlocki_tool_known_replicas(factory);

    bool needs_candidates = report->known_replicas != 0;
    for (int i = 0; dlocki_tool_sentinel_at(factory, i, &sentinel); i++) {
        if (sentinel.has_answered) {
            note_blind_sentinel(report, &sentinel);
            needs_candidates = needs_candidates && !ask_for_candidates(report, i);
        }
    }
}

/* --- one sentinel */

/* Do locks depend on the sentinels' vouching while a replica is missing? */
static bool needs_electors(const struct report *report)
{
    bool has_replicas =
        report->known_replicas > 0 || server_number(&report->server, "connected_slaves") > 0;
    return report->setup.finds_replicas && has_replicas;
}

static bool denies_peers(const struct report *report, int index)
{
    char unwanted;
    return dlocki_tool_ask_sentinel(report->server.factory, index, "SENTINELS",
                                    (dlocki_tool_buffer){&unwanted, 1}) == DLOCK_CAUSE_DENIED;
}

/* Without that right, each sentinel vouches only for itself. */
static void warn_of_hidden_peers(struct report *report, const dlocki_tool_sentinel *sentinel)
{
    dlocki_tool_sentinel_count count = dlocki_tool_count_sentinels(report->server.factory);
    say(report, count.reached < count.known ? LEVEL_WARNING : LEVEL_ADVICE, "rights",
        "it cannot report the sentinels that a client does not reach, so locks can stop "
        "while a replica is missing: run ACL SETUSER %s +sentinel|sentinels, "
        "then SENTINEL FLUSHCONFIG (or ACL SAVE with an aclfile)",
        sentinel->user);
}

/* Locks work in spite of these warnings, so they leave the exit status as it is. */
static void check_announcements(struct report *report, const dlocki_tool_sentinel *sentinel)
{
    const char *rights = sentinel->denies_channel ? " &+try-failover" : "";
    if (sentinel->denies_subscribe) {   /* the reply does not say which of them is missing */
        rights = " +subscribe +unsubscribe &+switch-master &+promoted-slave &+try-failover";
    }

    if (!sentinel->has_answered && !sentinel->denies_subscribe) {
        say(report, LEVEL_ADVICE, "sentinel",
            "not connected, so a planned failover that it leads can lose locks");
    } else if (sentinel->denies_master || rights[0] != '\0') {
        say(report, LEVEL_ADVICE, "sentinel",
            "a planned failover can lose locks: run ACL SETUSER %s%s%s, "
            "then SENTINEL FLUSHCONFIG (or ACL SAVE with an aclfile)",
            sentinel->user, sentinel->denies_master ? " +sentinel|master" : "", rights);
    } else {
        say(report, LEVEL_OK, "sentinel", "announces its planned failovers to this user");
    }
}

static void check_each_sentinel(struct report *report)
{
    dlocki_tool_sentinel sentinel;

    for (int i = 0; dlocki_tool_sentinel_at(report->server.factory, i, &sentinel); i++) {
        const char *host = sentinel.address[0] != '\0' ? sentinel.address : sentinel.host;
        report->name = address_text(host, sentinel.port);
        check_announcements(report, &sentinel);
        if (sentinel.has_answered && needs_electors(report) && denies_peers(report, i)) {
            warn_of_hidden_peers(report, &sentinel);
        }
    }
    report->name = (struct value){""};
}

/* --- all sentinels */

/* Only the sentinel that leads a planned failover announces it in time. And the sentinels that the
 * URL does not reach cannot object to a master that they are about to replace. */
static void check_reach(struct report *report, dlocki_tool_sentinel_count count)
{
    if (count.reached >= count.known) {
        return;
    }

    bool can_split = needs_electors(report) && 2 * count.reached < count.known;
    say(report, can_split ? LEVEL_WARNING : LEVEL_ADVICE, "sentinels",
        "the URL reaches %d of %d, %sand a planned failover that another sentinel leads can lose "
        "locks: list each of them in the URL, or use a name that has all their addresses; "
        "if the others are gone for good, run SENTINEL RESET %s on each sentinel, 30 s apart",
        count.reached, count.known,
        can_split ? "so in a partial network partition two masters can grant the same lock, " : "",
        count.master);
}

/* Sentinels never forget a dead peer, and a quorum that counts dead peers prevents failovers. */
static void check_sentinel_quorum(struct report *report, dlocki_tool_sentinel_count count)
{
    int majority = count.known / 2 + 1;
    if (count.quorum == 0 || count.quorum >= majority) {
        return;
    }

    say(report, LEVEL_WARNING, "sentinels",
        "their quorum is %d of %d, so a minority can begin a failover, and in a partial network "
        "partition two masters can grant the same lock: %srun SENTINEL SET %s quorum %d on each "
        "sentinel",
        count.quorum, count.known, count.reached < count.known ? "if all of them exist, " : "",
        count.master, majority);
}

/* Locks are safe with it, so the status stays. */
static void check_lone_sentinel(struct report *report, dlocki_tool_sentinel_count count)
{
    if (count.known == 1) {
        say(report, LEVEL_ADVICE, "replicas",
            "locks stop while a replica and the only sentinel are both down: run three sentinels");
    }
}

/* Only one of the masters has been checked, and a client may choose another. */
static void check_agreement(struct report *report)
{
    int masters = dlocki_tool_compare_masters(report->server.factory);

    if (masters == DLOCKI_TOOL_SEVERAL_ADDRESSES) {
        say_unchecked(report, WORKS_ALL, "sentinels",
                      "they name the master by different addresses: make sure that these lead to "
                      "one server");
    } else if (masters == DLOCKI_TOOL_SEVERAL_MASTERS) {
        report->at_risk = true;
        report->unchecked |= WORKS_ALL;
        say(report, LEVEL_WARNING, "sentinels",
            "they name different masters, and each can grant the same lock: unless a failover is "
            "under way, make sure that all sentinels of the URL watch one master");
    }
}

void check_sentinels(struct report *report)
{
    dlocki_tool_sentinel_count count = dlocki_tool_count_sentinels(report->server.factory);
    check_each_sentinel(report);
    check_reach(report, count);
    if (needs_electors(report)) {
        check_sentinel_quorum(report, count);
        check_lone_sentinel(report, count);
    }
    check_agreement(report);
    check_sentinel_failover(report, dlocki_tool_down_after_ms(report->server.factory));
}
