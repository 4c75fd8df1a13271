/* A master, replicas and sentinels: see fleet.h. */
#include "tests/harness/servers/fleet.h"

#include <string.h>

enum { ASK_MS = 1000, START_MS = 60000 };

static bool is_sentinel(const struct fleet *fleet, const struct member *member)
{
    return member >= fleet->members + FLEET_SERVERS;
}

static const char *password_of(const struct fleet *fleet, const struct member *member)
{
    return is_sentinel(fleet, member) ? fleet->plan.sentinel_password : fleet->plan.password;
}

/* --------------------------------------------------------------------------- what they are told */

/* It writes each command to its file before it answers, so that SIGKILL takes nothing that it
 * acknowledged. */
static void tell_server(const struct fleet *fleet, const struct member *member, FILE *file)
{
    fprintf(file, "save \"\"\nappendonly yes\nappendfsync no\nrepl-diskless-sync-delay 0\n");
    if (fleet->plan.password != NULL) {
        fprintf(file, "masterauth %s\n", fleet->plan.password);
    }
    if (member != fleet->members) {
        fprintf(file, "replicaof %s %d\n", member_address(fleet->members), fleet->members[0].port);
    }
}

/* They know each other from the start: to find out takes them seconds. */
static void tell_sentinel(const struct fleet *fleet, const struct member *member, FILE *file)
{
    const struct fleet_plan *plan = &fleet->plan;
    fprintf(file, "sentinel myid %040d\nsentinel monitor " FLEET_NAME " %s %d 2\n", member->port,
            member_address(fleet->members), fleet->members[0].port);
    fprintf(file,
            "sentinel down-after-milliseconds " FLEET_NAME " %d\n"
            "sentinel failover-timeout " FLEET_NAME " 3000\n"
            "sentinel parallel-syncs " FLEET_NAME " 2\n",
            plan->down_after_ms > 0 ? plan->down_after_ms : 2000);
    if (plan->password != NULL) {
        fprintf(file, "sentinel auth-pass " FLEET_NAME " %s\n", plan->password);
    }
    if (plan->sentinel_password != NULL) {
        fprintf(file, "sentinel sentinel-pass %s\n", plan->sentinel_password);
    }
    for (int i = 1; i < FLEET_MEMBERS; i++) {
        const struct member *other = &fleet->members[i];
        if (!is_sentinel(fleet, other)) {
            fprintf(file, "sentinel known-replica " FLEET_NAME " %s %d\n", member_address(other),
                    other->port);
        } else if (other != member) {
            fprintf(file, "sentinel known-sentinel " FLEET_NAME " %s %d %040d\n",
                    member_address(other), other->port, other->port);
        }
    }
}

static bool tell(struct fleet *fleet, struct member *member)
{
    FILE *file = member_configure(&fleet->site, member, password_of(fleet, member), fleet->why);
    if (file == NULL) {
        return false;
    }
    if (is_sentinel(fleet, member)) {
        tell_sentinel(fleet, member, file);
    } else {
        tell_server(fleet, member, file);
    }
    return member_file_close(member, file, fleet->why);
}

/* ----------------------------------------------------------------------------------- one member */

bool member_begin(struct fleet *fleet, struct member *member)
{
    return member_start(member, is_sentinel(fleet, member) ? "--sentinel" : NULL, fleet->why);
}

redisContext *member_connect(const struct fleet *fleet, const struct member *member)
{
    return member_login(member, password_of(fleet, member), ASK_MS);
}

bool member_ask(const struct fleet *fleet, const struct member *member, char *text, size_t size,
                const char *command, ...)
{
    redisContext *link = member_is_up(member) ? member_connect(fleet, member) : NULL;
    va_list arguments;
    va_start(arguments, command);
    bool answered = member_command(link, text, size, command, arguments);
    va_end(arguments);
    return answered;
}

/* ------------------------------------------------------------------------------------ the whole */

int fleet_master(struct fleet *fleet)
{
    char first[64] = "";
    for (int i = FLEET_SERVERS; i < FLEET_MEMBERS; i++) {
        char named[64];
        const struct member *sentinel = &fleet->members[i];
        if (sentinel->pid == 0 || sentinel->frozen) {
            continue;
        }
        if (!member_ask(fleet, sentinel, named, sizeof named,
                        "SENTINEL GET-MASTER-ADDR-BY-NAME " FLEET_NAME) ||
            named[0] == '\0' || (first[0] != '\0' && strcmp(first, named) != 0)) {
            return -1;
        }
        memcpy(first, named, sizeof first);
    }
    for (int i = 0; i < FLEET_SERVERS; i++) {
        char address[64];
        snprintf(address, sizeof address, "%s %d", member_address(&fleet->members[i]),
                 fleet->members[i].port);
        if (strcmp(first, address) == 0) {
            return i;
        }
    }
    return -1;
}

/* Do all servers that run say what they should? */
static bool is_obeyed(struct fleet *fleet, int master)
{
    char role[256];
    char expected[64];
    for (int i = 0; i < FLEET_SERVERS; i++) {
        struct member *server = &fleet->members[i];
        if (i == master) {
            snprintf(expected, sizeof expected, "master ");
        } else {
            snprintf(expected, sizeof expected, "slave %s %d connected ",
                     member_address(&fleet->members[master]), fleet->members[master].port);
        }
        if ((i == master || (server->pid > 0 && !server->frozen)) &&
            (!member_ask(fleet, server, role, sizeof role, "ROLE") ||
             strncmp(role, expected, strlen(expected)) != 0)) {
            return false;
        }
    }
    return true;
}

static int wait_for_master(struct fleet *fleet, int except, bool obeyed, int timeout_ms)
{
    int64_t end = site_now() + timeout_ms;
    do {
        int master = fleet_master(fleet);
        if (master >= 0 && master != except && (!obeyed || is_obeyed(fleet, master))) {
            return master;
        }
        site_rest();
    } while (site_now() < end);
    site_fail(fleet->why, "no new master within %d ms", timeout_ms);
    return -1;
}

int fleet_await(struct fleet *fleet, int except, int timeout_ms)
{
    return wait_for_master(fleet, except, false, timeout_ms);
}

int fleet_settle(struct fleet *fleet, int except, int timeout_ms)
{
    return wait_for_master(fleet, except, true, timeout_ms);
}

bool fleet_failover(struct fleet *fleet)
{
    for (int i = FLEET_SERVERS; i < FLEET_MEMBERS; i++) {
        struct member *sentinel = &fleet->members[i];
        if (sentinel->pid > 0 && !sentinel->frozen) {
            return member_ask(fleet, sentinel, fleet->why, sizeof fleet->why,
                              "SENTINEL FAILOVER " FLEET_NAME);
        }
    }
    return site_fail(fleet->why, "no sentinel runs");
}

bool fleet_demote(struct fleet *fleet, int former, int master)
{
    const struct member *server = &fleet->members[former];
    char text[MEMBER_WHY_MAX];
    return fleet_master(fleet) == master &&
           member_ask(fleet, server, text, sizeof text, "REPLICAOF %s %d",
                      member_address(&fleet->members[master]), fleet->members[master].port) &&
           member_ask(fleet, server, text, sizeof text, "CONFIG REWRITE") &&
           member_ask(fleet, server, text, sizeof text, "CLIENT KILL TYPE normal") &&
           member_ask(fleet, server, text, sizeof text, "CLIENT KILL TYPE pubsub");
}

static void write_url(struct fleet *fleet)
{
    const char *password = fleet->plan.password;
    const struct member *sentinels = fleet->members + FLEET_SERVERS;
    snprintf(fleet->url, sizeof fleet->url,
             "redis%s+sentinel://%s%.128s%s%s:%d,%s:%d,%s:%d/" FLEET_NAME,
             fleet->plan.tls ? "s" : "", password != NULL ? ":" : "",
             password != NULL ? password : "", password != NULL ? "@" : "",
             member_address(&sentinels[0]), sentinels[0].port, member_address(&sentinels[1]),
             sentinels[1].port, member_address(&sentinels[2]), sentinels[2].port);
}

/* Can a sentinel order a failover by now? Only once each replica told it how it is. */
static bool is_ready(struct fleet *fleet)
{
    static const char well[] = "master-link-status ok";
    char said[8192];
    bool ready = true;
    for (int i = FLEET_SERVERS; i < FLEET_MEMBERS && ready; i++) {
        const struct member *sentinel = &fleet->members[i];
        int replicas = 0;
        ready = member_ask(fleet, sentinel, said, sizeof said, "SENTINEL CKQUORUM " FLEET_NAME) &&
                strncmp(said, "OK 3 ", 5) == 0 &&
                member_ask(fleet, sentinel, said, sizeof said, "SENTINEL REPLICAS " FLEET_NAME);
        for (const char *at = said; ready && (at = strstr(at, well)) != NULL; at++) {
            replicas++;
        }
        ready = ready && replicas == FLEET_SERVERS - 1;
    }
    return ready;
}

static bool start_all(struct fleet *fleet)
{
    bool good = site_open(&fleet->site, fleet->members, FLEET_MEMBERS, fleet->why) &&
                (!fleet->plan.tls ||
                 site_secure(&fleet->site, fleet->plan.rsa, fleet->authority, fleet->why));
    for (int i = 0; i < FLEET_MEMBERS && good; i++) {
        fleet->members[i].under = i < FLEET_SERVERS ? fleet->plan.under : NULL;
        fleet->members[i].host = fleet->plan.hosts != NULL ? &fleet->plan.hosts[i] : NULL;
    }
    for (int i = 0; i < FLEET_MEMBERS && good; i++) {
        good = tell(fleet, &fleet->members[i]) && member_begin(fleet, &fleet->members[i]);
    }
    return good;
}

bool fleet_open(struct fleet *fleet, const struct fleet_plan *plan)
{
    int64_t end = site_now() + START_MS;
    memset(fleet, 0, sizeof *fleet);
    if (plan != NULL) {
        fleet->plan = *plan;
    }
    if (!start_all(fleet)) {
        return false;
    }
    while (site_runs(fleet->members, FLEET_MEMBERS, fleet->why)) {
        if (is_ready(fleet) && fleet_settle(fleet, -1, 0) == 0) {
            write_url(fleet);
            return true;
        }
        if (site_now() > end) {
            return site_fail(fleet->why, "the sentinels do not know everybody within %d ms",
                             START_MS);
        }
        site_rest();
    }
    return false;
}

void fleet_close(struct fleet *fleet)
{
    site_close(&fleet->site, fleet->members, FLEET_MEMBERS);
    memset(fleet, 0, sizeof *fleet);
}
