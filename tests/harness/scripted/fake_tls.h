/* TLS connections without OpenSSL: the handshake is a PING that the library does not
 * see. A proxy may swallow connections, and their path may be dead. */
#ifndef SCRIPTED_FAKE_TLS_H
#define SCRIPTED_FAKE_TLS_H

#include "tests/harness/scripted/scripted.h"

static struct {
    dlocki_kernel kernel;
    int handshakes;                   /* that were begun                      */
    unsigned begun[WORLD_SOCKETS];    /* the number of the socket that has    */
    int64_t swallows_until;           /* new connections are never served     */
    bool is_dead;                     /* no host acknowledges on deaf sockets */
} the_tls;

static inline int tls_shake(void *world, int fd)
{
    static const char hello[] = "*1\r\n$4\r\nPING\r\n";
    struct fake_socket *socket = socket_at(world, fd);
    if (the_tls.begun[fd - WORLD_FD] != socket->number) {
        the_tls.begun[fd - WORLD_FD] = socket->number;
        the_tls.handshakes++;
        socket->deaf = the_world.now < the_tls.swallows_until;
        (void)fake_send(world, fd, hello, sizeof hello - 1);
    }

    char reply[200];
    long got = fake_receive(world, fd, reply, sizeof reply);
    if (got > 0) {
        return 0;
    }
    return got == -EAGAIN ? EAGAIN : EPROTO;
}

static inline bool tls_is_unheard(void *world, int fd)
{
    return the_tls.is_dead && socket_at(world, fd)->deaf;
}

/* Gives the connections of a factory a handshake, before it has any. */
static inline dlock_factory *with_fake_tls(dlock_factory *factory)
{
    memset(&the_tls, 0, sizeof the_tls);
    the_tls.kernel = *factory->kernel;
    the_tls.kernel.shake = tls_shake;
    the_tls.kernel.is_unheard = tls_is_unheard;

    factory->kernel = &the_tls.kernel;
    return factory;
}

/* The open connections are never served again, nor are those that begin within this time. */
static inline void proxy_swallows(int64_t span)
{
    the_tls.swallows_until = the_world.now + span;
    for (int i = 0; i < the_world.socket_count; i++) {
        the_world.sockets[i].deaf = true;
        the_world.sockets[i].mute = true;
    }
}

static inline void server_stalls(int64_t span)
{
    server_stops(&the_world);
    world_at(&the_world, span, server_goes_on);
}

#endif /* SCRIPTED_FAKE_TLS_H */
