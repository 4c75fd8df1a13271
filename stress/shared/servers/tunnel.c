#define _GNU_SOURCE   /* SOCK_CLOEXEC */
#include "stress/shared/servers/tunnel.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <unistd.h>

/* A worker must not be forked while a tunnel's thread holds one of OpenSSL's locks. */
static pthread_rwlock_t fork_lock = PTHREAD_RWLOCK_INITIALIZER;

static void before_fork(void)
{
    (void)pthread_rwlock_wrlock(&fork_lock);
}

static void after_fork(void)
{
    (void)pthread_rwlock_unlock(&fork_lock);
}

static void after_fork_in_child(void)
{
    (void)pthread_rwlock_init(&fork_lock, NULL);
}

static void guard_forks(void)
{
    (void)pthread_atfork(before_fork, after_fork, after_fork_in_child);
}

/* Copies one piece in the direction that has one. False: the connection has ended. */
static bool copy(SSL *tls, int plain, bool from_server)
{
    char bytes[SSL3_RT_MAX_PLAIN_LENGTH];
    if (!from_server) {
        ssize_t got = recv(plain, bytes, sizeof bytes, 0);
        return got > 0 && SSL_write(tls, bytes, (int)got) == got;
    }
    int got = SSL_read(tls, bytes, sizeof bytes);
    return got > 0 ? send(plain, bytes, (size_t)got, MSG_NOSIGNAL) == got
                   : SSL_get_error(tls, got) == SSL_ERROR_WANT_READ;
}

struct tunnel {
    SSL *tls;
    int plain;
};

static void *run(void *argument)
{
    struct tunnel tunnel = *(struct tunnel *)argument;
    struct pollfd fds[] = {{SSL_get_fd(tunnel.tls), POLLIN, 0}, {tunnel.plain, POLLIN, 0}};
    free(argument);
    for (bool is_open = true; is_open;) {
        is_open = poll(fds, 2, -1) > 0;
        (void)pthread_rwlock_rdlock(&fork_lock);
        is_open = is_open && copy(tunnel.tls, tunnel.plain, fds[0].revents != 0);
        if (!is_open) {
            SSL_free(tunnel.tls);
            OPENSSL_thread_stop();
        }
        (void)pthread_rwlock_unlock(&fork_lock);
    }
    for (int i = 0; i < 2; i++) {
        (void)shutdown(fds[i].fd, SHUT_RDWR);   /* a worker may have inherited it */
        (void)close(fds[i].fd);
    }
    return NULL;
}

/* The thread gets no signals: they are meant for the caller. */
static bool start(SSL *tls, int plain)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_t thread;
    sigset_t all;
    sigset_t before;
    struct tunnel *tunnel = malloc(sizeof *tunnel);
    if (tunnel == NULL) {
        return false;
    }
    *tunnel = (struct tunnel){tls, plain};
    (void)pthread_once(&once, guard_forks);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    bool started = pthread_create(&thread, NULL, run, tunnel) == 0;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (started) {
        (void)pthread_detach(thread);
    } else {
        free(tunnel);
    }
    return started;
}

int tunnel_open(SSL *tls, int server)
{
    int ends[2];
    /* Each read then takes one record, so that poll knows of all that is left. */
    SSL_set_read_ahead(tls, 0);
    (void)SSL_clear_mode(tls, SSL_MODE_AUTO_RETRY | SSL_MODE_ENABLE_PARTIAL_WRITE);
    if (SSL_set_fd(tls, server) == 1 && SSL_do_handshake(tls) == 1 &&
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0) {
        if (start(tls, ends[1])) {
            return ends[0];
        }
        (void)close(ends[0]);
        (void)close(ends[1]);
    }
    SSL_free(tls);
    (void)close(server);
    return -1;
}
