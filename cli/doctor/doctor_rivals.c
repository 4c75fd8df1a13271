/* Looks for a second master behind a URL. While doctor holds a test lock, a rival on another
 * connection must find that lock busy. */
#include "cli/base/login.h"
#include "cli/doctor/doctor.h"
#include "cli/doctor/doctor_nodes.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { RIVALS = 4 };

/* All addresses together get the time of this many requests, because many of them may be silent. */
enum { ADDRESS_REQUESTS = 4 };

enum outcome { RIVAL_BUSY, RIVAL_GRANTED, RIVAL_FAILED };

struct contest {
    struct report *report;
    const char *key;
    dlock_options options;
    dlock_lock held;
    dlock_error why;   /* after RIVAL_FAILED */
};

static struct contest contest_for(struct report *report, const char *key)
{
    struct contest contest = {report, key, test_options(report), DLOCK_INIT, {.code = DLOCK_OK}};
    contest.options.no_fence = true;   /* delete_test_keys would not reach another server's fence */
    return contest;
}

/* On a young server, a rival's grant would leave a fence key in spite of no_fence. */
static dlock_config rival_config(const struct report *report)
{
    dlock_config config = report->config;
    if (report->setup.quorum == 0) {
        config.abstain_ms = DLOCK_NO_ABSTAIN;
    }
    return config;
}

static bool hold_key(struct contest *contest)
{
    dlock_lock *held = &contest->held;
    bool is_held = dlock_is_acquired(held) || dlock_acquire(contest->report->server.factory, held,
                                                            contest->key, &contest->options);
    contest->why = *dlock_why(held);
    return is_held;
}

/* A grant counts only if the first lock has outlasted it. */
static enum outcome challenge(struct contest *contest, dlock_factory *factory)
{
    if (factory == NULL || !hold_key(contest)) {
        return RIVAL_FAILED;
    }

    DLOCK_SCOPED(rival);
    if (!dlock_acquire(factory, &rival, contest->key, &contest->options)) {
        contest->why = *dlock_why(&rival);
        return contest->why.code == DLOCK_BUSY ? RIVAL_BUSY : RIVAL_FAILED;
    }

    bool has_lasted = dlock_extend(&contest->held, 0);
    contest->why = *dlock_why(&contest->held);
    return has_lasted ? RIVAL_GRANTED : RIVAL_FAILED;
}

/* --- a load balancer, which may lead each connection to another server */

bool check_rivals(struct report *report, const char *key)
{
    struct contest contest = contest_for(report, key);
    dlock_error failure = {.code = DLOCK_OK};
    enum outcome outcome = RIVAL_BUSY;
    for (int i = 0; i < RIVALS && outcome != RIVAL_GRANTED; i++) {
        dlock_factory *factory = login_open(report->url, rival_config(report), &contest.why);
        outcome = challenge(&contest, factory);
        failure = outcome == RIVAL_FAILED ? contest.why : failure;
        dlock_close(factory);
    }
    dlock_release(&contest.held);

    if (outcome == RIVAL_GRANTED) {
        report->at_risk = true;
        say(report, LEVEL_PROBLEM, "lock",
            "a second connection got a lock that was held: this address leads to several servers");
    } else if (failure.code != DLOCK_OK) {
        say_unchecked(report, WORKS_EXCLUSION, "lock",
                      "whether a second connection finds a held lock busy: %s", failure.text);
    }
    return outcome != RIVAL_GRANTED;
}

/* --- a name with several addresses, which each client may try in another order */

/* A name may also lead to the master's replicas, which get their own checks. */
static bool is_own_replica(struct report *report, struct server *other)
{
    return other->factory != NULL && server_read_info(other) && server_read_info(&report->server) &&
           server_follows(other, &report->server);
}

static bool lists_node(const char *text, const char *id)
{
    struct node node;
    while (next_node(&text, &node)) {
        if (strcmp(node.id, id) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_in_same_cluster(struct report *report, struct server *other)
{
    char *ours = read_nodes(&report->server);
    char *theirs = read_nodes(other);
    bool is_member = false;

    struct node node;
    for (const char *text = theirs; next_node(&text, &node);) {
        is_member = is_member || (node.is_myself && lists_node(ours, node.id));
    }

    free(ours);
    free(theirs);
    return is_member;
}

/* The library would send the same login to this address, and demand the same certificate. */
static enum outcome challenge_at(struct contest *contest, const dlocki_tool_host *host,
                                 const char *address)
{
    struct report *report = contest->report;
    dlock_config config = rival_config(report);
    config.host = address;
    config.port = host->port;
    config.tls_server_name = host->tls_name;

    struct server other = {.factory = login_open(report->url, config, &contest->why)};
    enum outcome outcome =
        is_own_replica(report, &other) ? RIVAL_BUSY : challenge(contest, other.factory);

    /* A node can redirect the rival to a master whose certificate has another name. */
    bool may_be_redirected = outcome == RIVAL_FAILED && report->in_cluster &&
                             other.factory != NULL && contest->why.code == DLOCK_REFUSED;
    if (may_be_redirected && is_in_same_cluster(report, &other)) {
        outcome = RIVAL_BUSY;
    }

    dlock_close(other.factory);
    return outcome;
}

/* `localhost` has two addresses, and a server often listens on only one of them. */
static bool is_unused_loopback(const char *address, const dlock_error *why)
{
    bool is_localhost = strcmp(address, "::1") == 0 || strcmp(address, "127.0.0.1") == 0;
    bool has_no_listener = why->os_errno == ECONNREFUSED || why->os_errno == EADDRNOTAVAIL ||
                           why->os_errno == EAFNOSUPPORT || why->os_errno == ENETUNREACH;
    return is_localhost && has_no_listener;
}

/* False: the server at this address has granted the lock. */
static bool check_address(struct contest *contest, const dlocki_tool_host *host,
                          const struct addrinfo *found)
{
    struct report *report = contest->report;
    char address[64] = "";
    (void)getnameinfo(found->ai_addr, found->ai_addrlen, address, sizeof address, NULL, 0,
                      NI_NUMERICHOST);
    const struct value name = address_text(address, host->port);

    enum outcome outcome = challenge_at(contest, host, address);
    if (outcome == RIVAL_GRANTED) {
        report->at_risk = true;
        say(report, LEVEL_PROBLEM, "lock",
            "%s granted a lock that was held: the URL's name leads to several masters, so give "
            "each master its own name",
            name.text);
    } else if (outcome == RIVAL_FAILED && !is_unused_loopback(address, &contest->why)) {
        say_unchecked(report, WORKS_EXCLUSION, "lock",
                      "whether %s, another address of the URL's name, is a second master: %s",
                      name.text, contest->why.text);
    }
    return outcome != RIVAL_GRANTED;
}

/* False: an address has granted the lock. */
static bool check_host(struct contest *contest, const dlocki_tool_host *host, int64_t deadline)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    if (getaddrinfo(host->name, NULL, &hints, &list) != 0) {
        say_unchecked(contest->report, WORKS_EXCLUSION, "lock",
                      "whether a name of the URL leads to a second master: its lookup failed");
        return true;
    }

    bool is_alone = true;
    const struct addrinfo *next = list->ai_next != NULL ? list : NULL;
    for (; next != NULL && is_alone && clock_ms() < deadline; next = next->ai_next) {
        is_alone = check_address(contest, host, next);
    }

    if (next != NULL && is_alone) {
        say_unchecked(contest->report, WORKS_EXCLUSION, "lock",
                      "further addresses of the URL's name, because the first ones were too slow");
    }
    freeaddrinfo(list);
    return is_alone;
}

bool check_addresses(struct report *report, const char *key)
{
    struct contest contest = contest_for(report, key);
    int64_t deadline = clock_ms() + ADDRESS_REQUESTS * report->setup.request_ms;
    bool is_alone = true;

    dlocki_tool_host host;
    for (int i = 0; is_alone && dlocki_tool_host_at(report->server.factory, i, &host); i++) {
        is_alone = check_host(&contest, &host, deadline);
    }
    dlock_release(&contest.held);
    return is_alone;
}
