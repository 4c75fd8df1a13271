#include "stress/shared/servers/server.h"

#include "tests/harness/servers/servers.h"

bool scratch_open(const char *name, char directory[SERVER_PATH_MAX], char socket[SERVER_PATH_MAX],
                  char url[3 * SERVER_PATH_MAX], char why[SERVER_PATH_MAX])
{
    if (!tempdir_make(name, directory)) {
        snprintf(why, SERVER_PATH_MAX, "no temporary directory in %.100s: %s", tempdir_parent(),
                 strerror(errno));
        return false;
    }
    snprintf(socket, SERVER_PATH_MAX, "%.*s/socket", TEMPDIR_MAX, directory);
    socket_url(socket, url);
    return true;
}

void scratch_close(const char *directory)
{
    tempdir_remove(directory);
}

struct tls_arguments {
    const char *first;   /* NULL without TLS, which ends the server's arguments there */
    char port[16];
    char certificate[SERVER_PATH_MAX];
    char key[SERVER_PATH_MAX];
};

static struct tls_arguments tls_arguments_of(const struct server *server)
{
    struct tls_arguments tls = {0};
    if (server->tls_port != 0) {
        tls.first = "--tls-port";
        snprintf(tls.port, sizeof tls.port, "%d", server->tls_port);
        snprintf(tls.certificate, sizeof tls.certificate, "%s/crt", server->certificates);
        snprintf(tls.key, sizeof tls.key, "%s/key", server->certificates);
    }
    return tls;
}

/* The server writes each command to its file before it replies, so SIGKILL loses nothing that it
 * acknowledged. That needs no fsync: the kernel keeps what was written. */
bool server_begin(struct server *server)
{
    char port[16];
    struct tls_arguments tls = tls_arguments_of(server);
    /* Only a server in a network namespace starts with a port. A test may give one to the others
     * later, and they have no password. */
    bool is_remote = server->port != 0;
    /* clang-format off */
    const char *arguments[] = {
        "--port", port, "--bind", is_remote ? "*" : "127.0.0.1", is_remote ? "-::*" : "-::1",
        "--protected-mode", "no",
        "--unixsocket", server->socket, "--unixsocketperm", "700", "--save", "",
        "--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-min-size", "8mb",
        "--dir", server->directory,
        tls.first, tls.port, "--tls-cert-file", tls.certificate, "--tls-key-file", tls.key,
        "--tls-auth-clients", "no", NULL};
    /* clang-format on */
    snprintf(port, sizeof port, "%d", server->port);
    server->pid = redis_start(server->directory, server->under, arguments);
    if (server->pid == 0) {
        snprintf(server->why, sizeof server->why, "no process for a server: %s", strerror(errno));
    }
    return server->pid > 0;
}

bool server_answers(struct server *server)
{
    return server->pid > 0 && redis_ping(server->socket, &server->probe) == '+';
}

bool server_ended(struct server *server)
{
    int status;
    if (server->pid > 0 && waitpid(server->pid, &status, WNOHANG) == server->pid) {
        char what[64];
        server->pid = 0;
        snprintf(what, sizeof what, "the server ended by itself, by %s %d",
                 WIFSIGNALED(status) ? "signal" : "status",
                 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
        redis_explain(what, server->directory, server->why, sizeof server->why);
    }
    return server->pid == 0;
}

static bool server_launch(struct server *server)
{
    if (!scratch_open("mutex", server->directory, server->socket, server->url, server->why) ||
        !server_begin(server)) {
        return false;
    }
    if (redis_wait(&server->pid, server->socket, NULL)) {
        return true;
    }
    redis_explain(REDIS_NOT_STARTED, server->directory, server->why, sizeof server->why);
    return false;
}

bool server_open(struct server *server)
{
    return server_open_at(server, 0);
}

bool server_open_at(struct server *server, int port)
{
    *server = (struct server){.port = port};
    return server_launch(server);
}

bool server_open_under(struct server *server, const char *const *under)
{
    *server = (struct server){.under = under};
    return server_launch(server);
}

bool server_open_tls(struct server *server, const char *const *under, int port,
                     const char *certificates)
{
    *server = (struct server){.under = under, .tls_port = port, .certificates = certificates};
    bool answers = server_launch(server);
    snprintf(server->url, sizeof server->url, "rediss://127.0.0.1:%d", port);
    return answers;
}

void server_crash(struct server *server)
{
    redis_ping_end(&server->probe);
    process_kill(&server->pid);
}

/* All that it keeps is in a directory there (Redis 7 and later), or in the only file. */
void server_forget(const struct server *server)
{
    char file[SERVER_PATH_MAX + 32];
    snprintf(file, sizeof file, "%s/appendonlydir", server->directory);
    tempdir_remove(file);
    snprintf(file, sizeof file, "%s/appendonly.aof", server->directory);
    unlink(file);
}

void server_close(struct server *server)
{
    server_crash(server);
    scratch_close(server->directory);
    server->directory[0] = '\0';
}

void server_freeze(const struct server *server)
{
    process_signal(server->pid, SIGSTOP);
}

void server_thaw(const struct server *server)
{
    process_signal(server->pid, SIGCONT);
}
