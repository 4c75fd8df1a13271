#define _GNU_SOURCE   /* dup3 */
#include "stress/shared/servers/detour.h"
#include "tests/harness/proxy/relay.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

/* A refusal that takes longer reaches the library as a connection that ends at once. */
enum { REFUSAL_MS = 20 };

enum { CLIENT, SERVER, SOCKETS };

static int used_door = -1;

/* A message that carries the two sockets. */
struct parcel {
    struct msghdr message;
    struct iovec text;
    int64_t sent_at;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(SOCKETS * sizeof(int))];
};

static struct cmsghdr *parcel_prepare(struct parcel *parcel)
{
    memset(parcel, 0, sizeof *parcel);
    parcel->text = (struct iovec){&parcel->sent_at, sizeof parcel->sent_at};
    parcel->message = (struct msghdr){.msg_iov = &parcel->text,
                                      .msg_iovlen = 1,
                                      .msg_control = parcel->control,
                                      .msg_controllen = sizeof parcel->control};
    return (struct cmsghdr *)(void *)parcel->control;
}

static bool parcel_send(int door, const int sockets[SOCKETS])
{
    struct parcel parcel;
    struct cmsghdr *header = parcel_prepare(&parcel);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(SOCKETS * sizeof(int));
    memcpy(CMSG_DATA(header), sockets, SOCKETS * sizeof(int));
    parcel.sent_at = relay_clock_us();
    return TEMP_FAILURE_RETRY(sendmsg(door, &parcel.message, MSG_NOSIGNAL)) > 0;
}

bool detour_give(int door, int fd)
{
    int ends[2];
    int flags = fcntl(fd, F_GETFL);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }
    const int sockets[SOCKETS] = {[CLIENT] = ends[1], [SERVER] = fd};
    bool given = fcntl(fd, F_SETFL, flags | O_NONBLOCK) == 0 &&
                 fcntl(ends[0], F_SETFL, flags) == 0 && parcel_send(door, sockets) &&
                 dup3(ends[0], fd, O_CLOEXEC) == fd;
    close(ends[0]);
    close(ends[1]);
    return given;
}

bool detour_take(int door, int *client, int *server, int64_t *given_at)
{
    struct parcel parcel;
    int sockets[SOCKETS] = {-1, -1};
    const struct cmsghdr *header = parcel_prepare(&parcel);
    if (recvmsg(door, &parcel.message, MSG_DONTWAIT) <= 0) {
        return false;
    }
    if (header->cmsg_len > CMSG_LEN(0)) {   /* a process with too many files gets fewer sockets */
        memcpy(sockets, CMSG_DATA(header), header->cmsg_len - CMSG_LEN(0));
    }
    *client = sockets[CLIENT];
    *server = sockets[SERVER];
    *given_at = parcel.sent_at;
    return true;
}

void detour_use(int door)
{
    used_door = door;
}

int detour_connect(int fd, const struct sockaddr *address, socklen_t length)
{
    int result = connect(fd, address, length);
    if (used_door < 0 || address->sa_family == AF_UNSPEC ||
        (result != 0 && errno != EINPROGRESS && errno != EINTR)) {
        return result;
    }
    struct pollfd look = {.fd = fd, .events = POLLOUT};
    if (poll(&look, 1, REFUSAL_MS) == 1 && (look.revents & POLLERR) != 0) {
        errno = EINPROGRESS;   /* the caller reads the error from the socket, as usual */
        return -1;
    }
    return detour_give(used_door, fd) ? 0 : -1;
}
