/* Checks the rules of Microsoft's documentation that Wine does not enforce. The library's calls go
 * through these functions, which fail where Windows would. Include it before dlock.h. */
#ifndef STRICT_H
#define STRICT_H

#include <winsock2.h>

#include <stdio.h>
#include <stdlib.h>

enum { STRICT_POLLS_MAX = 64, STRICT_SOCKETS_MAX = 32, STRICT_INITIAL_RTO = 17 };

static struct {
    SRWLOCK mutex;
    SOCKET polled[STRICT_POLLS_MAX][STRICT_SOCKETS_MAX];   /* 0 = none */
    volatile LONG sockets;          /* that are open                            */
    volatile LONG startups;         /* without a cleanup                        */
    volatile LONG hurried;          /* connections that fail at once if refused */
    volatile LONG longest_wait_ms;  /* of those with a time-out                 */
} strict;

static inline void strict_require(int condition, const char *rule)
{
    if (!condition) {
        printf("Windows forbids this: %s\n", rule);
        exit(1);
    }
}

/* Returns a row of `polled` that has the sockets of this set. */
static inline SOCKET *strict_enter(const fd_set *set)
{
    int row = 0;
    AcquireSRWLockExclusive(&strict.mutex);
    while (strict.polled[row][0] != 0) {
        row++;
    }
    for (u_int i = 0; set != NULL && i < set->fd_count && i < STRICT_SOCKETS_MAX; i++) {
        strict.polled[row][i] = set->fd_array[i];
    }
    ReleaseSRWLockExclusive(&strict.mutex);
    return set != NULL ? strict.polled[row] : NULL;
}

static inline int strict_select(fd_set *reads, fd_set *writes, fd_set *failures,
                                struct timeval *span)
{
    const fd_set *sets[] = {reads, writes, failures};
    strict_require(reads != NULL || writes != NULL, "select without sockets");
    strict_require(writes == NULL || failures != NULL, "a failed connect is only in the third set");
    for (int i = 0; i < 3; i++) {
        strict_require(sets[i] == NULL || sets[i]->fd_count > 0, "select with an empty set");
    }
    SOCKET *row = strict_enter(reads);
    LONG span_ms = span != NULL ? span->tv_sec * 1000 + span->tv_usec / 1000 : 0;
    int ready = select(0, reads, writes, failures, span);
    AcquireSRWLockExclusive(&strict.mutex);
    strict.longest_wait_ms = span_ms > strict.longest_wait_ms ? span_ms : strict.longest_wait_ms;
    for (int i = 0; row != NULL && i < STRICT_SOCKETS_MAX; i++) {
        row[i] = 0;
    }
    ReleaseSRWLockExclusive(&strict.mutex);
    return ready;
}

static inline int strict_close(SOCKET socket)
{
    AcquireSRWLockExclusive(&strict.mutex);
    for (int i = 0; i < STRICT_POLLS_MAX * STRICT_SOCKETS_MAX; i++) {
        strict_require(strict.polled[i / STRICT_SOCKETS_MAX][i % STRICT_SOCKETS_MAX] != socket,
                       "closesocket during another thread's select");
    }
    ReleaseSRWLockExclusive(&strict.mutex);
    InterlockedDecrement(&strict.sockets);
    return closesocket(socket);
}

static inline SOCKET strict_count(SOCKET made)
{
    InterlockedExchangeAdd(&strict.sockets, made != INVALID_SOCKET);
    return made;
}

#define select(count, reads, writes, failures, span) strict_select(reads, writes, failures, span)
#define closesocket strict_close
#define WSASocketW(...) strict_count(WSASocketW(__VA_ARGS__))
#define accept(...) strict_count(accept(__VA_ARGS__))
#define WSAStartup(...) (InterlockedIncrement(&strict.startups), WSAStartup(__VA_ARGS__))
#define WSACleanup() (InterlockedDecrement(&strict.startups), WSACleanup())
#define WSAIoctl(socket, code, ...) \
    (InterlockedExchangeAdd(&strict.hurried, (code) == _WSAIOW(IOC_VENDOR, STRICT_INITIAL_RTO)), \
     WSAIoctl(socket, code, __VA_ARGS__))

#endif /* STRICT_H */
