#include "stress/shared/servers/tap.h"

#include "stress/shared/servers/detour.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>

enum { FDS_MAX = 4096, SPARES_NONE = -1, SPARES_NEXT = -2 };

static _Atomic uint64_t receipts;

static _Thread_local struct {
    void (*look)(void);
    bool is_isolated;
    bool is_out;
    enum tap_outage outage;
    int spared;                     /* a descriptor, or SPARES_ */
    bool has_lost_bytes[FDS_MAX];   /* a larger descriptor shares a place, and may break early */
} thread;

uint64_t tap_receipts(void)
{
    return atomic_load(&receipts);
}

void tap_watch(void (*look)(void))
{
    thread.look = look;
}

void tap_isolate(void)
{
    thread.is_isolated = true;
}

void tap_outage_begin(enum tap_outage outage)
{
    thread.is_out = true;
    thread.outage = outage;
    thread.spared = SPARES_NONE;
}

void tap_spare_one(void)
{
    thread.spared = SPARES_NEXT;
}

void tap_outage_end(void)
{
    thread.is_out = false;
}

static int fail_with(int error)
{
    errno = error;
    return -1;
}

static bool *has_lost_bytes(int fd)
{
    return &thread.has_lost_bytes[(unsigned)fd % FDS_MAX];
}

static bool is_cut_off(int fd)
{
    return thread.is_out && fd != thread.spared;
}

static bool is_broken(int fd)
{
    return is_cut_off(fd) ? thread.outage == TAP_DEAD : *has_lost_bytes(fd);
}

static void look_now(void)
{
    int error = errno;
    if (thread.look != NULL) {
        thread.look();
    }
    errno = error;
}

int tap_connect(int fd, const struct sockaddr *address, socklen_t length)
{
    if (!thread.is_isolated) {
        return detour_connect(fd, address, length);
    }

    *has_lost_bytes(fd) = false;   /* the number now names another connection */
    thread.spared = thread.spared == fd ? SPARES_NONE : thread.spared;

    bool is_reset = address->sa_family == AF_UNSPEC;
    bool is_refused = thread.is_out && thread.outage != TAP_SILENT && !is_reset;
    return is_refused ? fail_with(ECONNREFUSED) : connect(fd, address, length);
}

ssize_t tap_send(int fd, const void *bytes, size_t count, int flags)
{
    thread.spared = thread.spared == SPARES_NEXT ? fd : thread.spared;
    ssize_t sent = is_broken(fd) ? fail_with(EPIPE) : send(fd, bytes, count, flags);
    look_now();
    return sent;
}

/* What the library gets instead of the bytes that were just read. */
static ssize_t replace_reply(char *bytes, size_t room)
{
    static const char error[] = "-LOADING Redis is loading the dataset in memory\r\n";
    bool is_plain = bytes[0] != 0 && strchr("+-:$*", bytes[0]) != NULL;
    if (thread.outage == TAP_LOADING && is_plain && room >= sizeof error) {
        memcpy(bytes, error, sizeof error);
        return sizeof error - 1;
    }
    return fail_with(thread.outage == TAP_SILENT ? EAGAIN : ECONNRESET);
}

ssize_t tap_recv(int fd, void *bytes, size_t count, int flags)
{
    ssize_t got = is_broken(fd) ? fail_with(ECONNRESET) : recv(fd, bytes, count, flags);
    if (got > 0 && is_cut_off(fd)) {
        *has_lost_bytes(fd) = true;
        got = replace_reply(bytes, count);
    } else if (got > 0 && !thread.is_isolated) {
        atomic_fetch_add(&receipts, 1);
    }

    look_now();
    return got;
}
