/* Addresses for tests that need a connection to fail. Another program may listen on any port that
 * a test merely believes to be free, so the test keeps the port bound, and does not listen.
 *
 * It is plain C99 and C++11, because the programs in tests/building/compile include it too. */
#ifndef SERVERS_CLOSED_H
#define SERVERS_CLOSED_H

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* No program can create a file in /proc, so connecting fails with ENOENT. */
#define MISSING_SOCKET "/proc/self/no.sock"
#define MISSING_SOCKET_URL "unix://" MISSING_SOCKET

/* Binds this port of 127.0.0.1 (AF_INET) or ::1 (AF_INET6). If the port is 0, it sets a free one.
 * Connections are refused until the returned socket is closed. A failure ends the program. */
static inline int closed_port_bind(int family, int *port)
{
    union {
        struct sockaddr any;
        struct sockaddr_in four;
        struct sockaddr_in6 six;
    } address;
    in_port_t *field = family == AF_INET ? &address.four.sin_port : &address.six.sin6_port;
    socklen_t size = (socklen_t)(family == AF_INET ? sizeof address.four : sizeof address.six);
    int fd = socket(family, SOCK_STREAM, 0);
    memset(&address, 0, sizeof address);
    address.any.sa_family = (sa_family_t)family;
    *field = htons((in_port_t)*port);
    if (family == AF_INET) {
        (void)inet_pton(family, "127.0.0.1", &address.four.sin_addr);
    } else {
        (void)inet_pton(family, "::1", &address.six.sin6_addr);
    }
    if (fd < 0 || bind(fd, &address.any, size) != 0 || getsockname(fd, &address.any, &size) != 0) {
        perror("cannot bind a closed port");
        abort();
    }
    *port = ntohs(*field);
    return fd;
}

/* A port of 127.0.0.1 that refuses connections until this process ends. The first call opens a
 * descriptor, and is not safe for threads. */
static inline int closed_port(void)
{
    static int port;
    if (port == 0) {
        (void)closed_port_bind(AF_INET, &port);
    }
    return port;
}

static inline const char *closed_port_url(void)
{
    static char url[32];
    (void)snprintf(url, sizeof url, "redis://127.0.0.1:%d", closed_port());
    return url;
}

#endif /* SERVERS_CLOSED_H */
