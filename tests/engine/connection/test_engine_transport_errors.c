/* The errors of socket() and connect(): which of them let a call with fail_open continue. */
#include "tests/engine/quorum/quorum.h"

#include "tests/engine/bursts.h"

#define HURRIED (&(dlock_options){.fail_open = true, .wait_ms = 50})
#define DENIED_SOCKET (EACCES | DLOCKI_FROM_SOCKET)

/* All that the manuals of POSIX, Linux, macOS and FreeBSD name, and what ICMP causes on Linux.
 * EAGAIN, EINPROGRESS and EINTR are no failures. */
static const int outages[] = {ECONNREFUSED,  ECONNRESET,  ECONNABORTED, ETIMEDOUT,    ENOENT,
                              ENETDOWN,      ENETUNREACH, EHOSTDOWN,    EHOSTUNREACH, ENOPROTOOPT,
                              EADDRNOTAVAIL, EADDRINUSE,  EMFILE,       ENFILE,       ENOBUFS,
                              EIO,           EPROTO,      EMSGSIZE};
static const int outages_only_on_tcp[] = {EACCES, EPERM, EINVAL, EOPNOTSUPP};
static const int refusals[] = {EAFNOSUPPORT,  EPROTONOSUPPORT,
                               EPROTOTYPE,    ENOSYS,
                               ENOTDIR,       ELOOP,
                               ENAMETOOLONG,  ENOTSOCK,
                               EBADF,         EFAULT,
                               EISCONN,       EALREADY,
                               DENIED_SOCKET, EPERM | DLOCKI_FROM_SOCKET};

static dlock_factory *dialling_begin(const char *url)
{
    crowd_begin(0, LATENCY);
    return join(url, NULL);
}

static void dialling_end(void)
{
    world_close(&the_world, the_crowd.factories[0]);
}

/* The later calls begin in the pause after a failed connection, and may end in it. */
static void assert_calls_continue(bool continues)
{
    for (int i = 0; i < 12; i++) {
        struct call *call = ask_for(0, i % 3 == 0 ? FAILS_OPEN : HURRIED);
        crowd_finish(&the_crowd, call);
        if (call->answer != continues) {
            fail_msg("call %d: %s (errno %d)", i, dlock_why(&call->lock)->text,
                     the_world.addresses[0].now_errno + the_world.addresses[0].later_errno);
        }
        assert_code(&call->lock, continues ? DLOCK_OK : DLOCK_UNREACHABLE);
    }
}

static void assert_class(int os_errno, bool is_outage_on_tcp, bool is_outage_on_unix)
{
    enum { UNIX, TCP, TCP_LATER, WAYS };
    for (int way = 0; way < WAYS; way++) {
        dialling_begin(way == UNIX ? "unix:///model" : "redis://model");
        struct fake_address *server = &the_world.addresses[0];
        *(way == TCP_LATER ? &server->later_errno : &server->now_errno) = os_errno;

        assert_calls_continue(way == UNIX ? is_outage_on_unix : is_outage_on_tcp);
        dialling_end();
    }
}

TEST(each_error_of_a_connection_is_an_outage_or_a_refusal)
{
    for (size_t i = 0; i < COUNT(outages); i++) {
        assert_class(outages[i], true, true);
    }
    for (size_t i = 0; i < COUNT(outages_only_on_tcp); i++) {
        assert_class(outages_only_on_tcp[i], true, false);
    }
    for (size_t i = 0; i < COUNT(refusals); i++) {
        assert_class(refusals[i], false, false);
    }
}

TEST(no_error_in_the_table_is_untested)
{
    size_t errors = 0;
    for (size_t i = 0; i < COUNT(dlocki_transport_errors); i++) {
        errors += dlocki_transport_errors[i].source == DLOCKI_ERRNO;
    }
    size_t tested = COUNT(outages) + COUNT(outages_only_on_tcp) + COUNT(refusals);
    assert_int_equal(errors, tested + 2);   /* and ENOMEM, and the timeout of a TLS handshake */
}

TEST(a_lack_of_memory_for_a_socket_fails_the_call)
{
    dialling_begin("redis://model");
    the_world.addresses[0].now_errno = ENOMEM;
    struct call *call = ask_for(0, FAILS_OPEN);
    assert_fails(BOUND, call, DLOCK_MEMORY);
    dialling_end();
}

TEST(an_unlisted_error_of_a_connection_is_an_outage)
{
    assert_class(10050, true, true);   /* WSAENETDOWN */
}

TEST(a_missing_right_to_a_unix_socket_is_named)
{
    dialling_begin("unix:///model");
    the_world.addresses[0].now_errno = EACCES;
    for (int i = 0; i < 6; i++) {
        struct call *call = ask_for(0, HURRIED);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        assert_mentions(dlock_why(&call->lock)->text, "unixsocketperm");
        assert_int_equal(dlock_why(&call->lock)->os_errno, EACCES);
    }
    dialling_end();
}

/* It sets the rights a moment after it has created the socket. */
TEST(waits_and_renewals_outlast_the_rights_of_a_restarting_server)
{
    dialling_begin("unix:///model");
    struct call *holder = holder_in(0, RENEWED);
    struct call *waiter = ask_for(0, PATIENT);
    run(SETTLE);

    the_world.addresses[0].now_errno = EACCES;
    server_dies(&the_world);
    server_revives(&the_world);
    struct call *newcomer = crowd_acquire(&the_crowd, 0, "other", PATIENT);
    run(LEASE / 2);
    the_world.addresses[0].now_errno = 0;

    run(2 * LEASE);
    assert_int_equal(newcomer->told, 1);
    assert_true(newcomer->answer && dlock_is_acquired(&holder->lock));
    assert_hands_over(CHECK, holder, waiter);
    dialling_end();
}

/* As on a host without IPv6, for a name that has addresses of both families. */
TEST(an_unusable_address_does_not_hide_the_outage_of_another)
{
    for (int way = 0; way < 4; way++) {
        dialling_begin("redis://model");
        the_world.address_count = 2;
        struct fake_address *dead = &the_world.addresses[way % 2];
        *(way < 2 ? &dead->now_errno : &dead->later_errno) = ECONNREFUSED;
        the_world.addresses[1 - way % 2].now_errno = EAFNOSUPPORT;

        assert_calls_continue(true);
        assert_mentions(dlock_why(&the_crowd.calls[0].lock)->text, "refuses connections");
        dialling_end();
    }
}

static void sockets_are_denied(int first, int end)
{
    for (int i = first; i < end; i++) {
        the_world.addresses[i].now_errno = DENIED_SOCKET;
    }
}

TEST(a_process_that_may_not_connect_finds_no_outage_in_any_set_up)
{
    static const char *const urls[] = {"redis://s0", "redis://s0 redis://s1 redis://s2",
                                       "redis+cluster://s0,s1,s2",
                                       "redis+sentinel://s0:6379,s1:6379,s2:6379/m"};
    for (size_t i = 0; i < COUNT(urls); i++) {
        crowd_begin(0, LATENCY);
        several_begin(3);
        join(urls[i], NULL);
        sockets_are_denied(0, 3);

        assert_calls_continue(false);
        dialling_end();
    }
}

TEST(an_unusable_sentinel_does_not_hide_the_outage_of_the_others)
{
    for (int unusable = 0; unusable < 3; unusable++) {
        crowd_begin(0, LATENCY);
        several_begin(3);
        join("redis+sentinel://s0:6379,s1:6379,s2:6379/m", NULL);
        for (int i = 0; i < 3; i++) {
            server_at(i)->now_errno = i == unusable ? EAFNOSUPPORT : ECONNREFUSED;
        }

        assert_calls_continue(true);
        dialling_end();
    }
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
