/* A test's own server: see server.h. */
#define _GNU_SOURCE
#include "tests/harness/live/server.h"
#include "tests/harness/cleanup.h"
#include "tests/harness/live/commands.h"
#include "tests/harness/resources.h"
#include "tests/harness/servers/servers.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>

enum { RAW_TIMEOUT_MS = 10000 };

/* A connection to the socket, without a word said. */
static redisContext *server_dial(const struct server *server)
{
    struct timeval limit = {RAW_TIMEOUT_MS / 1000, 0};
    redisContext *raw = redisConnectUnixWithTimeout(server->socket, limit);
    if (raw != NULL && raw->err != 0) {
        redisFree(raw);
        return NULL;
    }
    if (raw != NULL) {
        (void)redisSetTimeout(raw, limit);
        (void)fcntl(raw->fd, F_SETFD, FD_CLOEXEC);
    }
    return raw;
}

/* Redis 6.2 to 8 and Valkey all have these options. */
static void server_launch(struct server *server)
{
    enum { COMMON = 13 };
    char port[16];
    char data[SERVER_PATH_MAX + 8];
    /* clang-format off */
    const char *arguments[COMMON + SERVER_OPTIONS_MAX + 1] = {
        "--port", port, "--unixsocket", server->socket, "--dir", data,
        "--save", "", "--appendonly", "no", "--bind", "127.0.0.1", "-::1"};
    /* clang-format on */
    memcpy(arguments + COMMON, server->options, sizeof server->options);
    (void)snprintf(port, sizeof port, "%d", server->port);
    (void)snprintf(data, sizeof data, "%s/data", server->directory);
    server->pid = redis_start(server->directory, NULL, arguments);
    server->stopped = false;
    entry_set_pid(server->directory, server->pid);
    if (!redis_wait(&server->pid, server->socket, NULL)) {
        entry_set_pid(server->directory, server->pid);
        redis_show_log(server->directory);
        broken("the server %s (DLOCK_TEST_SERVER can name another program)",
               server->pid == 0 ? "did not start" : "does not answer");
    }
    server->raw = server_connect(server);
    server->owner = getpid();
    server->own_bytes = 0;
}

void server_start(struct server *server, bool tcp, const char *const *options)
{
    memset(server, 0, sizeof *server);
    make_directory(server->directory);
    char data[SERVER_PATH_MAX + 8];
    (void)snprintf(data, sizeof data, "%s/data", server->directory);
    if (mkdir(data, 0700) != 0) {
        broken("no directory %s: %s", data, strerror(errno));
    }
    (void)snprintf(server->socket, sizeof server->socket, "%.90s/redis.sock", server->directory);
    (void)snprintf(server->url, sizeof server->url, "unix://%s", server->socket);
    for (size_t i = 0; options != NULL && options[i] != NULL && i < SERVER_OPTIONS_MAX; i++) {
        server->options[i] = options[i];
        if (i > 0 && strcmp(options[i - 1], "--requirepass") == 0) {
            server->password = options[i];
        }
    }
    server->port = tcp ? free_port() : 0;
    server_launch(server);
}

void server_kill(struct server *server)
{
    if (server->raw != NULL && server->owner == getpid()) {
        redisFree(server->raw);
    }
    server->raw = NULL;
    if (server->pid > 0) {
        process_kill(&server->pid);
        entry_set_pid(server->directory, 0);
    }
    server->stopped = false;
}

void server_revive(struct server *server)
{
    (void)unlink(server->socket);
    server_launch(server);
}

void server_restart(struct server *server, bool keep, const char *const *options)
{
    char dump[SERVER_PATH_MAX + 16];
    (void)snprintf(dump, sizeof dump, "%s/data/dump.rdb", server->directory);
    if (keep) {
        server_do(server, "SAVE");
    } else {
        (void)unlink(dump);
    }
    server_kill(server);
    if (options != NULL) {
        memset(server->options, 0, sizeof server->options);
        for (size_t i = 0; options[i] != NULL && i < SERVER_OPTIONS_MAX; i++) {
            server->options[i] = options[i];
        }
    }
    server_revive(server);
}

void server_stop(struct server *server)
{
    if (server->directory[0] != '\0') {
        server_kill(server);
        entry_drop(server->directory);
        server->directory[0] = '\0';
    }
}

void server_pause(struct server *server)
{
    int status = 0;
    if (server->pid == 0) {
        broken("there is no server to stop");
    }
    process_signal(server->pid, SIGSTOP);
    if (waitpid(server->pid, &status, WUNTRACED) != server->pid || !WIFSTOPPED(status)) {
        broken("the server did not stop");
    }
    server->stopped = true;
}

void server_continue(struct server *server)
{
    process_signal(server->pid, SIGCONT);
    server->stopped = false;
}

redisContext *server_connect(const struct server *server)
{
    redisContext *raw = server_dial(server);
    if (raw == NULL) {
        broken("cannot connect to the server: %s", strerror(errno));
    }
    if (server->password != NULL) {
        redisReply *reply = (redisReply *)redisCommand(raw, "AUTH %s", server->password);
        if (reply == NULL || reply->type == REDIS_REPLY_ERROR) {
            broken("AUTH: %s", reply != NULL ? reply->str : raw->errstr);
        }
        freeReplyObject(reply);
    }
    return raw;
}
