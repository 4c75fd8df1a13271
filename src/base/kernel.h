/* The table of system calls, which tests can replace. */
#pragma once
#include "base/config.h"

typedef struct dlocki_address {
    struct sockaddr_storage at;
    socklen_t length;
} dlocki_address;

/* The answer of a lookup. */
typedef struct dlocki_found {
    int64_t at;
    int count;   /* or -errno */
    dlocki_address addresses[DLOCKI_ADDRESS_MAX];
} dlocki_found;

/* System calls, real or simulated. Sockets never block. A failed call returns -errno. */
typedef struct dlocki_kernel {
    int64_t (*now)(void *context);         /* milliseconds, rounded down; counts suspend      */
    bool (*random)(void *context, unsigned char *bytes, size_t count);
    long (*pid)(void *context);
    int (*wake_fd)(void *context);
    int (*resolve)(void *context, const char *host, int port, dlocki_address *found, int room);
    int (*connect)(void *context, const dlocki_address *address);
    int (*connected)(void *context, int fd);   /* 0, or the errno of the failure              */
    long (*send)(void *context, int fd, const void *bytes, size_t count);
    long (*receive)(void *context, int fd, void *bytes, size_t count);
    void (*close)(void *context, int fd);
    int (*wait)(void *context, dlocki_pollfd *fds, int count, int timeout_ms);
    int (*set_open)(void *context);        /* an epoll set or a kqueue                        */
    int (*set_watch)(void *context, int set, int fd, short events);   /* events 0: remove it  */
    int (*timer_open)(void *context);   /* NULL: a set has its own timer; timer_set takes the set */
    void (*timer_set)(void *context, int timer, int64_t at);
    /* A test may leave out the rest. */
    void (*end)(void *context, int fd);    /* shutdown(), which also affects a child's copy   */
    const int *(*mark_open)(void);         /* an int that is 1, but 0 after fork(); or NULL   */
    void (*mark_close)(const int *mark);
    int grain_ms;                          /* `now` may lag by this much                      */
    void (*abort)(void *context, int fd);  /* resets a connection, dropping undelivered bytes */
    int (*wake_pair)(void *context, int fds[2]);   /* replaces wake_fd where that is unavailable */
    void (*set_refresh)(void *context, int set);   /* drops events that are no longer true       */
    bool (*is_inherited)(int fd, long opener);     /* in a child: is it still dlock's own?       */
    /* `resolve` in the background. Returns NULL if that is needless or impossible. */
    void *(*lookup_begin)(void *context, const char *host, int port);
    bool (*lookup_collect)(void *context, void *lookup, dlocki_found *found);   /* false: it runs */
    void (*lookup_drop)(void *context, void *lookup, bool forked);   /* even while it runs        */
    /* Writes the host's name, and returns the program's. */
    const char *(*identify)(char *host, size_t size);
    /* If these are set, the context is a dlocki_context in the factory, which starts as zeros. */
    bool (*context_open)(void *context);
    void (*context_close)(void *context);
    bool wakes_lag;   /* a wake-up can arrive after the drain that was meant for it */
    bool (*is_unheard)(void *context, int fd);   /* has the other host stopped acknowledging?     */
    /* Stands in for the TLS handshake of all connections, in tests without OpenSSL. Returns 0 when
     * it is complete, EAGAIN if the socket must become readable first, or another errno. */
    int (*shake)(void *context, int fd);
    bool has_threads;   /* false: a test with a virtual clock runs dlocki_renewer_turn itself */
} dlocki_kernel;

/* Wakes a thread that polls. For an eventfd both descriptors are the same. */
typedef struct dlocki_waker {
    int read_fd;
    int write_fd;
} dlocki_waker;

/* Marks an EACCES or EPERM that socket() gave. From connect(), they may be a firewall's. */
enum { DLOCKI_FROM_SOCKET = 1 << 20 };

/* Distinguishes an exhausted resource from a call that the system lacks or a sandbox forbids. */
static bool dlocki_is_shortage(int os_errno)
{
    return os_errno == EMFILE || os_errno == ENFILE || os_errno == ENOMEM || os_errno == EAGAIN;
}
