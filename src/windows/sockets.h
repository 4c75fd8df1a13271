/* Non-blocking sockets on Windows. */
#pragma once
#include "base/config.h"
#include "base/kernel.h"

/* The errno for an error of Winsock. Any other number stays as it is: 0, or 10000 and above. */
static int dlocki_errno_of(int error)
{
    static const int pairs[][2] = {
        {WSAEWOULDBLOCK, EAGAIN},
        {WSAECONNREFUSED, ECONNREFUSED},
        {WSAECONNRESET, ECONNRESET},
        {WSAECONNABORTED, ECONNABORTED},
        {WSAETIMEDOUT, ETIMEDOUT},
        {WSAEACCES, EACCES},
        {WSAEMFILE, EMFILE},
        {WSAENOBUFS, ENOMEM},
        {WSAEHOSTUNREACH, EHOSTUNREACH},
        {WSAENETUNREACH, ENETUNREACH},
        {WSAEAFNOSUPPORT, EAFNOSUPPORT},
        {WSAEPROTONOSUPPORT, EPROTONOSUPPORT},
        {WSAESOCKTNOSUPPORT, EPROTONOSUPPORT},
        {WSAEPROTOTYPE, EPROTOTYPE},
        {WSAENOTSOCK, ENOTSOCK},
        {WSAEFAULT, EFAULT},
        {WSAEISCONN, EISCONN},
        {WSAEALREADY, EALREADY},
    };

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        if (pairs[i][0] == error) {
            return pairs[i][1];
        }
    }
    return error;
}

/* Closes a socket after a failed call, and returns that call's -errno. */
static int dlocki_socket_fail(SOCKET made)
{
    int failed = dlocki_errno_of(WSAGetLastError());
    if (made != INVALID_SOCKET) {
        (void)closesocket(made);
    }
    return failed > 0 ? -failed : -EIO;
}

/* Makes a new socket non-blocking, and returns it as an int. Handles have 32 significant bits. */
static int dlocki_socket_adopt(SOCKET made)
{
    u_long on = 1;
    if (made == INVALID_SOCKET || ioctlsocket(made, (long)FIONBIO, &on) != 0) {
        return dlocki_socket_fail(made);
    }

    if (made > INT_MAX) {
        (void)closesocket(made);
        return -EMFILE;
    }
    return (int)made;
}

static int dlocki_socket(int family)
{
    return dlocki_socket_adopt(WSASocketW(family, SOCK_STREAM, 0, NULL, 0,
                                          WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT));
}

static void dlocki_option(int fd, int level, int name, int value)
{
    (void)setsockopt((SOCKET)fd, level, name, (const char *)&value, sizeof value);
}

static bool dlocki_is_loopback(const dlocki_address *address)
{
    static const unsigned char six[16] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
    const unsigned char *bytes = (const unsigned char *)&address->at;

    if (address->at.ss_family == AF_INET) {
        return bytes[offsetof(struct sockaddr_in, sin_addr)] == 127;
    }
    return memcmp(bytes + offsetof(struct sockaddr_in6, sin6_addr), six, sizeof six) == 0;
}

/* Windows repeats a connection attempt that was refused, for two seconds. On loopback no packet is
 * lost, so this turns the repetitions off. Older headers lack the names of these numbers. */
static void dlocki_refusal_hurry(int fd)
{
    const DWORD initial_rto = 0x98000011;   /* SIO_TCP_INITIAL_RTO */
    struct {
        USHORT round_trip;
        UCHAR repetitions;
    } setting = {0xffff, 0xfe};             /* the default, and none */
    DWORD returned;

    (void)WSAIoctl((SOCKET)fd, initial_rto, &setting, sizeof setting, NULL, 0, &returned, NULL,
                   NULL);
}

/* Starts to connect, with the options of other systems. Windows cannot limit a segment's size. */
static int dlocki_connect(void *context, const dlocki_address *address)
{
    enum { KEEP_IDLE = 3, KEEP_COUNT = 16, KEEP_PAUSE = 17 };   /* TCP_KEEPIDLE and so on */
    int fd = dlocki_socket(address->at.ss_family);
    (void)context;
    if (fd < 0) {
        return fd;
    }

    if (address->at.ss_family != AF_UNIX) {
        dlocki_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
        dlocki_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
        dlocki_option(fd, IPPROTO_TCP, KEEP_IDLE, 5);
        dlocki_option(fd, IPPROTO_TCP, KEEP_PAUSE, 2);
        dlocki_option(fd, IPPROTO_TCP, KEEP_COUNT, 3);
        if (dlocki_is_loopback(address)) {
            dlocki_refusal_hurry(fd);
        }
    }

    if (connect((SOCKET)fd, (const struct sockaddr *)&address->at, address->length) != 0 &&
        WSAGetLastError() != WSAEWOULDBLOCK) {
        return dlocki_socket_fail((SOCKET)fd);
    }
    return fd;
}

static int dlocki_connected(void *context, int fd)
{
    int failed = 0;
    int size = sizeof failed;
    (void)context;

    if (getsockopt((SOCKET)fd, SOL_SOCKET, SO_ERROR, (char *)&failed, &size) != 0) {
        failed = WSAGetLastError();
    }
    return dlocki_errno_of(failed);
}

static long dlocki_send(void *context, int fd, const void *bytes, size_t count)
{
    int sent = send((SOCKET)fd, (const char *)bytes, (int)count, 0);
    (void)context;
    return sent >= 0 ? sent : -dlocki_errno_of(WSAGetLastError());
}

static long dlocki_receive(void *context, int fd, void *bytes, size_t count)
{
    int got = recv((SOCKET)fd, (char *)bytes, (int)count, 0);
    (void)context;
    return got >= 0 ? got : -dlocki_errno_of(WSAGetLastError());
}

/* With a linger time of 0, closing resets the connection. */
static void dlocki_abort(void *context, int fd)
{
    const struct linger at_once = {1, 0};
    (void)context;
    (void)setsockopt((SOCKET)fd, SOL_SOCKET, SO_LINGER, (const char *)&at_once, sizeof at_once);
}
