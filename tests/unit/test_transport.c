/* The library's sockets, as the kernel has them: what they inherit, how long they block, and what
 * becomes of the ends of connections. All over the loopback, without a server. */
#include "tests/harness/support.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

/* An address of this machine at which nothing listens, or with `backlog` something does. */
static int bound(dlocki_address *found, int backlog)
{
    struct sockaddr_in at;
    socklen_t length = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(fd >= 0);
    memset(&at, 0, sizeof at);
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(bind(fd, (const struct sockaddr *)&at, length), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &length), 0);
    if (backlog > 0) {
        assert_int_equal(listen(fd, backlog), 0);
    }
    memset(found, 0, sizeof *found);
    memcpy(&found->at, &at, sizeof at);
    found->length = length;
    return fd;
}

static int option(int fd, int level, int name)
{
    int value = -1;
    socklen_t length = sizeof value;
    assert_int_equal(getsockopt(fd, level, name, &value, &length), 0);
    return value;
}

TEST(a_socket_does_not_block_is_not_inherited_and_does_not_dawdle)
{
    dlocki_address address;
    int listener = bound(&address, 1);
    int fd = dlocki_system.connect(NULL, &address);
    assert_true(fd >= 0);
    assert_true((fcntl(fd, F_GETFL) & O_NONBLOCK) != 0);
    assert_true((fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0);
    assert_true(option(fd, IPPROTO_TCP, TCP_NODELAY) != 0);
    dlocki_system.close(NULL, fd);
    assert_int_equal(fcntl(fd, F_GETFD), -1);
    (void)close(listener);
}

/* Both ends of a connection that stands. */
static int connected(int *server)
{
    dlocki_address address;
    int listener = bound(&address, 1);
    int fd = dlocki_system.connect(NULL, &address);
    struct pollfd one = {fd, POLLOUT, 0};
    assert_true(fd >= 0);
    assert_int_equal(poll(&one, 1, 10000), 1);
    assert_int_equal(dlocki_system.connected(NULL, fd), 0);
    *server = accept(listener, NULL, NULL);
    assert_true(*server >= 0);
    (void)close(listener);
    return fd;
}

TEST(a_host_that_vanished_is_noticed_within_eleven_seconds)
{
    int server;
    int fd = connected(&server);
    assert_true(option(fd, SOL_SOCKET, SO_KEEPALIVE) != 0);
    assert_int_equal(option(fd, IPPROTO_TCP, TCP_KEEPIDLE), 5);
    assert_int_equal(option(fd, IPPROTO_TCP, TCP_KEEPINTVL), 2);
    assert_int_equal(option(fd, IPPROTO_TCP, TCP_KEEPCNT), 3);
    dlocki_system.close(NULL, fd);
    (void)close(server);
}

/* Of 1280 bytes, which every IPv6 network passes, 60 are for addresses and ports. */
TEST(what_travels_fits_through_every_network_both_ways)
{
    int server;
    int fd = connected(&server);
    assert_in_range(option(fd, IPPROTO_TCP, TCP_MAXSEG), 1000, 1220);
    assert_in_range(option(server, IPPROTO_TCP, TCP_MAXSEG), 1000, 1220);
    dlocki_system.close(NULL, fd);
    (void)close(server);
}

/* Sends until nothing more is taken: then some of it waits in this end's kernel, because the other
 * end does not read. */
static size_t fill(int fd)
{
    static char bytes[65536];
    struct pollfd one = {fd, POLLOUT, 0};
    size_t total = 0;
    while (poll(&one, 1, 200) == 1) { /* what is on its way makes room a little later */
        long sent = dlocki_system.send(NULL, fd, bytes, sizeof bytes);
        assert_true(sent > 0 || sent == -EAGAIN);
        total += sent > 0 ? (size_t)sent : 0;
    }
    return total;
}

/* Reads all that comes, for ten seconds at most; how it ended is in *end: 0, or an errno. */
static size_t drain(int fd, int *end)
{
    static char bytes[65536];
    const struct timeval patience = {10, 0};
    size_t total = 0;
    ssize_t got;
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
    while ((got = recv(fd, bytes, sizeof bytes, 0)) > 0) {
        total += (size_t)got;
    }
    *end = got == 0 ? 0 : errno;
    return total;
}

/* What a close leaves to the kernel arrives: that is what aborting is there to prevent. */
TEST(what_is_under_way_arrives_after_a_close_and_not_after_an_abort)
{
    for (int aborts = 0; aborts < 2; aborts++) {
        int server;
        int fd = connected(&server);
        size_t sent = fill(fd);
        size_t arrived;
        int waiting = 0;
        int end;
        assert_int_equal(ioctl(server, FIONREAD, &waiting), 0);
        assert_true(waiting > 0 && (size_t)waiting < sent);
        if (aborts != 0) {
            dlocki_system.abort(NULL, fd);
        }
        dlocki_system.end(NULL, fd);
        dlocki_system.close(NULL, fd);
        arrived = drain(server, &end);
        assert_true(aborts != 0 ? arrived >= (size_t)waiting && arrived < sent : arrived == sent);
        assert_int_equal(end, aborts != 0 ? ECONNRESET : 0);
        (void)close(server);
    }
}

/* A close resets nothing while somebody else has the socket open. */
TEST(an_abort_ends_what_a_forked_child_has_open)
{
    int server;
    int fd = connected(&server);
    int hold[2];
    int end;
    pid_t child;
    assert_int_equal(pipe(hold), 0);
    (void)fill(fd);
    child = fork();
    assert_true(child >= 0);
    if (child == 0) { /* until the parent closes its end, or has ended */
        char byte;
        (void)close(hold[1]);
        (void)close(server);
        _exit(read(hold[0], &byte, 1) == 0 ? 0 : 1);
    }
    dlocki_system.abort(NULL, fd);
    dlocki_system.close(NULL, fd);
    (void)drain(server, &end);
    assert_int_equal(end, ECONNRESET);
    assert_int_equal(waitpid(child, NULL, WNOHANG), 0); /* it still has it */
    (void)close(hold[1]);
    assert_int_equal(waitpid(child, &end, 0), child);
    assert_int_equal(end, 0);
    (void)close(hold[0]);
    (void)close(server);
}

TEST(a_connection_that_was_refused_is_not_one)
{
    dlocki_address address;
    int silent = bound(&address, 0);
    int fd = dlocki_system.connect(NULL, &address);
    if (fd >= 0) {   /* the kernel may tell at once, or in a moment */
        struct pollfd one = {fd, POLLOUT, 0};
        assert_int_equal(poll(&one, 1, 10000), 1);
        assert_int_equal(dlocki_system.connected(NULL, fd), ECONNREFUSED);
        dlocki_system.close(NULL, fd);
    } else {
        assert_int_equal(fd, -ECONNREFUSED);
    }
    (void)close(silent);
}

/* What the engine has to wait for by itself: the kernel does not. */
TEST(a_unix_socket_with_a_full_backlog_says_so_at_once)
{
    struct sockaddr_un at;
    dlocki_address address;
    int fds[8];
    int count = 0;
    int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    memset(&at, 0, sizeof at);
    memset(&address, 0, sizeof address);
    at.sun_family = AF_UNIX;
    (void)snprintf(at.sun_path + 1, sizeof at.sun_path - 1, "dlock-%ld", (long)getpid());
    assert_int_equal(bind(listener, (const struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(listener, 1), 0);
    memcpy(&address.at, &at, sizeof at);
    address.length = sizeof at;
    do {
        assert_true(count < 8);
        fds[count] = dlocki_system.connect(NULL, &address);
    } while (fds[count++] >= 0);
    assert_true(count > 1);
    assert_int_equal(fds[--count], -EAGAIN);
    while (count > 0) {
        dlocki_system.close(NULL, fds[--count]);
    }
    (void)close(listener);
}

TEST(a_connection_that_ended_is_an_error_and_no_signal)
{
    int pair[2];
    char byte;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    assert_int_equal(dlocki_system.receive(NULL, pair[0], &byte, 1), -EAGAIN);
    (void)close(pair[1]);
    assert_int_equal(dlocki_system.send(NULL, pair[0], "x", 1), -EPIPE);
    assert_int_equal(dlocki_system.receive(NULL, pair[0], &byte, 1), 0);
    (void)close(pair[0]);
}

/* Is the set readable now? */
static bool shows(int set)
{
    struct pollfd one = {set, POLLIN, 0};
    return poll(&one, 1, 0) == 1;
}

TEST(a_set_shows_what_is_watched_and_only_that)
{
    int pair[2];
    int set = dlocki_system.set_open(NULL);
    assert_true(set >= 0);
    assert_true((fcntl(set, F_GETFD) & FD_CLOEXEC) != 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    assert_int_equal(dlocki_system.set_watch(NULL, set, -1, POLLIN), -EBADF);
    assert_int_equal(dlocki_system.set_watch(NULL, set, pair[0], POLLIN), 0);
    assert_false(shows(set));
    assert_int_equal(write(pair[1], "x", 1), 1);
    assert_true(shows(set));
    dlocki_system.set_watch(NULL, set, pair[0], 0);
    assert_false(shows(set));
    dlocki_system.set_watch(NULL, set, pair[0], 0);
    dlocki_system.set_watch(NULL, set, pair[0], POLLOUT);
    assert_true(shows(set));
    dlocki_system.set_watch(NULL, set, pair[0], POLLIN | POLLOUT);
    assert_true(shows(set));
    (void)close(pair[0]);
    (void)close(pair[1]);
    dlocki_system.close(NULL, set);
}

int main(void)
{
    watchdog(120);
    (void)signal(SIGPIPE, SIG_DFL);
    return run_suite();
}
