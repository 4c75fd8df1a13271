/* What groups of real servers share: see members.h. */
#define _GNU_SOURCE     /* pipe2, setns */
#include "tests/harness/servers/members.h"

#include "tests/harness/servers/servers.h"

#include <sched.h>
#include <sys/stat.h>
#include <time.h>

enum { LOOK_MS = 10 };

int64_t site_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void site_rest(void)
{
    static const struct timespec rest = {0, LOOK_MS * 1000000L};
    nanosleep(&rest, NULL);
}

bool site_fail(char *why, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(why, MEMBER_WHY_MAX, format, arguments);
    va_end(arguments);
    return false;
}

/* ---------------------------------------------------------------------------------- directories */

/* The caretaker outlives its parent by a moment: it waits for a byte, or for the end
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
        site_rest();
    }
    _exit(0);
}

static bool make_directory(struct site *site, char *why)
{
    int ends[2];
    if (!tempdir_make("fleet", site->directory) || pipe2(ends, O_CLOEXEC) != 0) {
        return site_fail(why, "no temporary directory in %s: %s", tempdir_parent(),
                         strerror(errno));
    }
    site->caretaker = fork();
    if (site->caretaker == 0) {
        close(ends[1]);
        take_care(site->directory, ends[0]);
    }
    close(ends[0]);
    site->lifeline = ends[1];
    return site->caretaker > 0 || site_fail(why, "no process: %s", strerror(errno));
}

bool site_secure(struct site *site, bool rsa, char authority[MEMBER_PATH_MAX], char *why)
{
    static const char script[] =
        "cd '%s' && exec >openssl.log 2>&1 && "
        "key='-newkey %s -nodes' && "
        "openssl req -x509 $key -keyout ca.key -out ca.crt -days 2 -subj /CN=authority && "
        "openssl req $key -keyout key -out request -subj /CN=localhost && "
        "echo subjectAltName=DNS:localhost,IP:127.0.0.1 >names && "
        "openssl x509 -req -in request -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 "
        "-extfile names -out crt";
    static const char curve[] = "ec -pkeyopt ec_paramgen_curve:P-256";
    char command[sizeof script + MEMBER_PATH_MAX + sizeof curve];
    site->tls = true;
    snprintf(command, sizeof command, script, site->directory, rsa ? "rsa:2048" : curve);
    snprintf(authority, MEMBER_PATH_MAX, "%.80s/ca.crt", site->directory);
    return system(command) == 0 || site_fail(why, "openssl made no certificates");
}

/* ---------------------------------------------------------------------------------------- ports */

static bool is_free(unsigned port)
{
    int fd = port_bind(SOCK_STREAM, port);
    return fd >= 0 && close(fd) == 0;
}

/* Returns the first port of a free row, or 0. The ports and their bus ports are below those of
 * outgoing connections, which could take one while its member is down. Another site finds the first
 * port in use for UDP, and looks elsewhere: otherwise members of both could meet. */
static int reserve_row(struct site *site)
{
    enum { FIRST = 20000, ROWS = 345 };
    unsigned start = (unsigned)getpid() * 37 + (unsigned)site_now();
    for (unsigned i = 0; i < ROWS && site->rows < SITE_ROWS_MAX; i++) {
        unsigned first = FIRST + (start + i) % ROWS * SITE_ROW;
        unsigned port = first;
        int reservation = port_bind(SOCK_DGRAM, first);
        if (reservation < 0) {
            continue;
        }
        while (port < first + SITE_ROW && is_free(port) && is_free(port + MEMBER_BUS_OFFSET)) {
            port++;
        }
        if (port == first + SITE_ROW) {
            site->reservations[site->rows++] = reservation;
            return (int)first;
        }
        close(reservation);
    }
    return 0;
}

/* ------------------------------------------------------------------------------------- the site */

bool site_open(struct site *site, struct member *members, int count, char *why)
{
    if (!make_directory(site, why)) {
        return false;
    }
    for (int i = 0; i < count; i++) {
        struct member *member = &members[i];
        member->port = i % SITE_ROW == 0 ? reserve_row(site) : members[i - 1].port + 1;
        if (member->port == 0) {
            return site_fail(why, "no ports are free");
        }
        snprintf(member->directory, MEMBER_PATH_MAX, "%.74s/%d", site->directory, member->port);
        snprintf(member->socket, MEMBER_PATH_MAX, "%.74s/%d/socket", site->directory, member->port);
        if (mkdir(member->directory, 0700) != 0) {
            return site_fail(why, "%s: %s", member->directory, strerror(errno));
        }
    }
    return true;
}

void site_close(struct site *site, struct member *members, int count)
{
    for (int i = 0; i < count; i++) {
        member_kill(&members[i]);
    }
    if (site->caretaker > 0) {
        (void)!write(site->lifeline, "", 1);
        close(site->lifeline);
        waitpid(site->caretaker, NULL, 0);
    }
    while (site->rows > 0) {
        close(site->reservations[--site->rows]);
    }
}

bool site_runs(struct member *members, int count, char *why)
{
    for (int i = 0; i < count; i++) {
        if (members[i].pid > 0 && waitpid(members[i].pid, NULL, WNOHANG) != 0) {
            members[i].pid = 0;
            redis_explain(REDIS_NOT_STARTED, members[i].directory, why, MEMBER_WHY_MAX);
            return false;
        }
    }
    return true;
}

/* ----------------------------------------------------------------------------------- one member */

const char *member_address(const struct member *member)
{
    return member->host != NULL ? member->host->address : "127.0.0.1";
}

FILE *member_file_open(const struct member *member, const char *name, char *why)
{
    char path[2 * MEMBER_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", member->directory, name);
    FILE *file = fopen(path, "w");
    if (file == NULL) {
        site_fail(why, "%s: %s", path, strerror(errno));
    }
    return file;
}

bool member_file_close(const struct member *member, FILE *file, char *why)
{
    return fclose(file) == 0 || site_fail(why, "%s: %s", member->directory, strerror(errno));
}

FILE *member_configure(const struct site *site, const struct member *member, const char *password,
                       char *why)
{
    FILE *file = member_file_open(member, "conf", why);
    if (file == NULL) {
        return NULL;
    }
    /* A client of "localhost" may try ::1 first, and must not reach another program there. */
    fprintf(file, "bind %s -::1\nunixsocket %s\ndir %s\n", member_address(member), member->socket,
            member->directory);
    if (member->host != NULL) {
        fprintf(file, "protected-mode no\n");
    }
    if (site->tls) {
        fprintf(file,
                "port 0\ntls-port %d\ntls-cert-file %s/crt\ntls-key-file %s/key\n"
                "tls-ca-cert-file %s/ca.crt\ntls-auth-clients no\ntls-replication yes\n",
                member->port, site->directory, site->directory, site->directory);
    } else {
        fprintf(file, "port %d\n", member->port);
    }
    if (password != NULL) {
        fprintf(file, "requirepass %s\nuser " MEMBER_USER " on >%s ~* &* +@all\n", password,
                password);
    }
    return file;
}

/* A child stays in the network in which it was started. Returns its pid, or 0. */
static pid_t start_on_host(const struct member *member, const char *const *arguments)
{
    pid_t pid = 0;
    int home = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    if (home < 0) {
        return 0;
    }

    if (setns(member->host->network, CLONE_NEWNET) == 0) {
        pid = redis_start(member->directory, member->under, arguments);
        if (setns(home, CLONE_NEWNET) != 0) {
            process_kill(&pid);
        }
    }
    close(home);
    return pid;
}

bool member_start(struct member *member, const char *option, char *why)
{
    char path[MEMBER_PATH_MAX + 8];
    const char *arguments[] = {path, option, NULL};
    snprintf(path, sizeof path, "%s/conf", member->directory);
    member->pid = member->host != NULL ? start_on_host(member, arguments)
                                       : redis_start(member->directory, member->under, arguments);
    return member->pid > 0 || site_fail(why, "no process for a server: %s", strerror(errno));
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

bool member_is_up(const struct member *member)
{
    return member->pid > 0 && !member->frozen;
}

redisContext *member_login(const struct member *member, const char *password, int timeout_ms)
{
    struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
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

/* Sentinels close the connections of a server that they reconfigure, and hiredis lets a write to
 * such a connection raise SIGPIPE. */
static redisReply *ask_without_signal(redisContext *link, const char *format, va_list arguments)
{
    struct sigaction ignored = {.sa_handler = SIG_IGN};
    struct sigaction before;
    (void)sigaction(SIGPIPE, &ignored, &before);

    redisReply *reply = redisvCommand(link, format, arguments);
    (void)sigaction(SIGPIPE, &before, NULL);
    return reply;
}

bool member_command(redisContext *link, char *text, size_t size, const char *format,
                    va_list arguments)
{
    redisReply *reply = link != NULL ? ask_without_signal(link, format, arguments) : NULL;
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
