/* A master, replicas and sentinels: see fleet.h. */
#define _GNU_SOURCE     /* pipe2 */
#include "tests/tools/fleet.h"

#include "tests/tools/servers.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { ASK_MS = 1000, LOOK_MS = 10, START_MS = 60000 };

static int64_t fleet_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void fleet_rest(void)
{
    static const struct timespec rest = {0, LOOK_MS * 1000000L};
    nanosleep(&rest, NULL);
}

__attribute__((format(printf, 2, 3))) static bool fleet_fail(struct fleet *fleet,
                                                             const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(fleet->why, sizeof fleet->why, format, arguments);
    va_end(arguments);
    return false;
}

static bool is_sentinel(const struct fleet *fleet, const struct member *member)
{
    return member >= fleet->members + FLEET_SERVERS;
}

/* ---------------------------------------------------------------------------------- directories */

/* The caretaker outlives whoever opened the fleet by a moment: it waits for a byte, or for the end
 * of all who could write one. The members die with their parent, but may still be writing when the
 * first sweep comes. */
_Noreturn static void take_care(const char *directory, int lifeline)
{
    char byte;
    setsid();
    for (int number = 1; number < NSIG; number++) {
        signal(number, SIG_IGN);
    }
    for (int fd = 0; fd < 1024; fd++) {
        if (fd != lifeline) {
            close(fd);
        }
    }
    (void)!read(lifeline, &byte, 1);
    for (int sweep = 0; sweep < 50 && access(directory, F_OK) == 0; sweep++) {
        tempdir_remove(directory);
        fleet_rest();
    }
    _exit(0);
}

static bool make_directory(struct fleet *fleet)
{
    int ends[2];
    if (!tempdir_make("fleet", fleet->directory) || pipe2(ends, O_CLOEXEC) != 0) {
        return fleet_fail(fleet, "no temporary directory in %s: %s", tempdir_parent(),
                          strerror(errno));
    }
    fleet->caretaker = fork();
    if (fleet->caretaker == 0) {
        close(ends[1]);
        take_care(fleet->directory, ends[0]);
    }
    close(ends[0]);
    fleet->lifeline = ends[1];
    return fleet->caretaker > 0 || fleet_fail(fleet, "no process: %s", strerror(errno));
}

/* An authority, and one certificate for everybody. */
static bool make_certificates(struct fleet *fleet)
{
    static const char script[] =
        "cd '%s' && exec >openssl.log 2>&1 && "
        "key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes' && "
        "openssl req -x509 $key -keyout ca.key -out ca.crt -days 2 -subj /CN=authority && "
        "openssl req $key -keyout key -out request -subj /CN=localhost && "
        "echo subjectAltName=DNS:localhost,IP:127.0.0.1 >names && "
        "openssl x509 -req -in request -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 "
        "-extfile names -out crt";
    char command[sizeof script + FLEET_PATH_MAX];
    if (!fleet->plan.tls) {
        return true;
    }
    snprintf(command, sizeof command, script, fleet->directory);
    snprintf(fleet->authority, sizeof fleet->authority, "%.80s/ca.crt", fleet->directory);
    return system(command) == 0 || fleet_fail(fleet, "openssl made no certificates");
}

/* --------------------------------------------------------------------------- what they are told */

/* One for each member, in a row. They lie below those that the system gives to whoever connects, so
 * that nobody takes one while its member is down. Who opens another fleet finds the first in use
 * for UDP, and looks elsewhere: else members of both could meet. */
static bool choose_ports(struct fleet *fleet)
{
    enum { FIRST = 20000, ROWS = 1500, ROW = 8 };
    unsigned start = (unsigned)getpid() * 37 + (unsigned)fleet_now();
    for (unsigned i = 0; i < ROWS; i++) {
        unsigned port = FIRST + (start + i) % ROWS * ROW;
        int taken = 0;
        fleet->reservation = port_bind(SOCK_DGRAM, port);
        while (fleet->reservation >= 0 && taken < FLEET_MEMBERS) {
            int fd = port_bind(SOCK_STREAM, port + (unsigned)taken);
            if (fd < 0) {
                close(fleet->reservation);
                fleet->reservation = -1;
            } else {
                close(fd);
                fleet->members[taken].port = (int)port + taken;
                taken++;
            }
        }
        if (fleet->reservation >= 0) {
            return true;
        }
    }
    return fleet_fail(fleet, "no ports are free");
}

static void tell_all(const struct fleet *fleet, const struct member *member, FILE *file)
{
    const struct fleet_plan *plan = &fleet->plan;
    const char *password = is_sentinel(fleet, member) ? plan->sentinel_password : plan->password;
    fprintf(file, "bind 127.0.0.1\nunixsocket %s\ndir %s\n", member->socket, member->directory);
    if (plan->tls) {
        fprintf(file,
                "port 0\ntls-port %d\ntls-cert-file %s/crt\ntls-key-file %s/key\n"
                "tls-ca-cert-file %s\ntls-auth-clients no\ntls-replication yes\n",
                member->port, fleet->directory, fleet->directory, fleet->authority);
    } else {
        fprintf(file, "port %d\n", member->port);
    }
    if (password != NULL) {
        fprintf(file, "requirepass %s\nuser " FLEET_USER " on >%s ~* &* +@all\n", password,
                password);
    }
}

/* It writes each command to its file before it answers, so that SIGKILL takes nothing that it
 * acknowledged. */
static void tell_server(const struct fleet *fleet, const struct member *member, FILE *file)
{
    fprintf(file, "save \"\"\nappendonly yes\nappendfsync no\nrepl-diskless-sync-delay 0\n");
    if (fleet->plan.password != NULL) {
        fprintf(file, "masterauth %s\n", fleet->plan.password);
    }
    if (member != fleet->members) {
        fprintf(file, "replicaof 127.0.0.1 %d\n", fleet->members[0].port);
    }
}

/* They know each other from the start: to find out takes them seconds. */
static void tell_sentinel(const struct fleet *fleet, const struct member *member, FILE *file)
{
    const struct fleet_plan *plan = &fleet->plan;
    fprintf(file, "sentinel myid %040d\nsentinel monitor " FLEET_NAME " 127.0.0.1 %d 2\n",
            member->port, fleet->members[0].port);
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
            fprintf(file, "sentinel known-replica " FLEET_NAME " 127.0.0.1 %d\n", other->port);
        } else if (other != member) {
            fprintf(file, "sentinel known-sentinel " FLEET_NAME " 127.0.0.1 %d %040d\n",
                    other->port, other->port);
        }
    }
}

static bool tell(struct fleet *fleet, struct member *member)
{
    char path[FLEET_PATH_MAX];
    snprintf(path, sizeof path, "%.74s/%d", fleet->directory, member->port);
    memcpy(member->directory, path, sizeof path);
    snprintf(member->socket, sizeof member->socket, "%.80s/socket", path);
    snprintf(path, sizeof path, "%.80s/conf", member->directory);
    FILE *file = mkdir(member->directory, 0700) == 0 ? fopen(path, "w") : NULL;
    if (file == NULL) {
        return fleet_fail(fleet, "%s: %s", path, strerror(errno));
    }
    tell_all(fleet, member, file);
    if (is_sentinel(fleet, member)) {
        tell_sentinel(fleet, member, file);
    } else {
        tell_server(fleet, member, file);
    }
    return fclose(file) == 0 || fleet_fail(fleet, "%s: %s", path, strerror(errno));
}

/* ----------------------------------------------------------------------------------- one member */

bool member_begin(struct fleet *fleet, struct member *member)
{
    char path[FLEET_PATH_MAX + 8];
    const char *arguments[] = {path, is_sentinel(fleet, member) ? "--sentinel" : NULL, NULL};
    snprintf(path, sizeof path, "%s/conf", member->directory);
    member->pid = redis_start(member->directory, NULL, arguments);
    return member->pid > 0 || fleet_fail(fleet, "no process for a server: %s", strerror(errno));
}

void member_kill(struct member *member)
{
    process_kill(&member->pid);
    member->frozen = false;
}

void member_freeze(struct member *member)
{
    process_signal(member->pid, SIGSTOP);
    member->frozen = member->pid > 0;
}

void member_thaw(struct member *member)
{
    process_signal(member->pid, SIGCONT);
    member->frozen = false;
}

redisContext *member_connect(const struct fleet *fleet, const struct member *member)
{
    struct timeval timeout = {ASK_MS / 1000, ASK_MS % 1000 * 1000};
    const char *password =
        is_sentinel(fleet, member) ? fleet->plan.sentinel_password : fleet->plan.password;
    redisContext *link = redisConnectUnixWithTimeout(member->socket, timeout);
    if (link != NULL && link->err == 0 && redisSetTimeout(link, timeout) == REDIS_OK) {
        if (password != NULL) {
            freeReplyObject(redisCommand(link, "AUTH %s", password));
        }
        if (link->err == 0) {
            return link;
        }
    }
    if (link != NULL) {
        redisFree(link);
    }
    return NULL;
}

static size_t write_reply(const redisReply *reply, char *text, size_t size)
{
    size_t length = 0;
    text[0] = '\0';
    if (reply->type == REDIS_REPLY_INTEGER) {
        length = (size_t)snprintf(text, size, "%lld", reply->integer);
    } else if (reply->str != NULL) {
        length = (size_t)snprintf(text, size, "%s", reply->str);
    }
    for (size_t i = 0; i < reply->elements && length + 2 < size; i++) {
        if (i > 0) {
            text[length++] = ' ';
        }
        length += write_reply(reply->element[i], text + length, size - length);
    }
    return length < size ? length : size - 1;
}

bool member_ask(const struct fleet *fleet, const struct member *member, char *text, size_t size,
                const char *command)
{
    redisContext *link = member->pid > 0 && !member->frozen ? member_connect(fleet, member) : NULL;
    redisReply *reply = link != NULL ? redisCommand(link, command) : NULL;
    bool answered = reply != NULL && reply->type != REDIS_REPLY_ERROR;
    text[0] = '\0';
    if (reply != NULL) {
        write_reply(reply, text, size);
        freeReplyObject(reply);
    }
    if (link != NULL) {
        redisFree(link);
    }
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
        snprintf(address, sizeof address, "127.0.0.1 %d", fleet->members[i].port);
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
            snprintf(expected, sizeof expected, "slave 127.0.0.1 %d connected ",
                     fleet->members[master].port);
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
    int64_t end = fleet_now() + timeout_ms;
    do {
        int master = fleet_master(fleet);
        if (master >= 0 && master != except && (!obeyed || is_obeyed(fleet, master))) {
            return master;
        }
        fleet_rest();
    } while (fleet_now() < end);
    fleet_fail(fleet, "no new master within %d ms", timeout_ms);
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
    return fleet_fail(fleet, "no sentinel runs");
}

static void write_url(struct fleet *fleet)
{
    const char *password = fleet->plan.password;
    const struct member *sentinels = fleet->members + FLEET_SERVERS;
    snprintf(fleet->url, sizeof fleet->url,
             "redis%s+sentinel://%s%.128s%s127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d/" FLEET_NAME,
             fleet->plan.tls ? "s" : "", password != NULL ? ":" : "",
             password != NULL ? password : "", password != NULL ? "@" : "", sentinels[0].port,
             sentinels[1].port, sentinels[2].port);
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
    bool good = choose_ports(fleet);
    for (int i = 0; i < FLEET_MEMBERS && good; i++) {
        good = tell(fleet, &fleet->members[i]) && member_begin(fleet, &fleet->members[i]);
    }
    return good;
}

static bool all_run(struct fleet *fleet)
{
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        if (waitpid(fleet->members[i].pid, NULL, WNOHANG) != 0) {
            fleet->members[i].pid = 0;
            return fleet_fail(fleet, "a server ended at once; is redis-server installed?");
        }
    }
    return true;
}

bool fleet_open(struct fleet *fleet, const struct fleet_plan *plan)
{
    int64_t end = fleet_now() + START_MS;
    memset(fleet, 0, sizeof *fleet);
    fleet->lifeline = -1;
    fleet->reservation = -1;
    if (plan != NULL) {
        fleet->plan = *plan;
    }
    if (!make_directory(fleet) || !make_certificates(fleet) || !start_all(fleet)) {
        return false;
    }
    while (all_run(fleet)) {
        if (is_ready(fleet) && fleet_settle(fleet, -1, 0) == 0) {
            write_url(fleet);
            return true;
        }
        if (fleet_now() > end) {
            return fleet_fail(fleet, "the sentinels do not know everybody within %d ms", START_MS);
        }
        fleet_rest();
    }
    return false;
}

void fleet_close(struct fleet *fleet)
{
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        member_kill(&fleet->members[i]);
    }
    if (fleet->caretaker > 0) {
        (void)!write(fleet->lifeline, "", 1);
        close(fleet->lifeline);
        waitpid(fleet->caretaker, NULL, 0);
        if (fleet->reservation >= 0) {
            close(fleet->reservation);
        }
    }
    memset(fleet, 0, sizeof *fleet);
}
