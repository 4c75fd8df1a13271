/* What differs between epoll and kqueue must not show in dlock_fd. tests/ports/kqueue.sh runs these
 * tests on the code for macOS, too. */
#include "tests/harness/library.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>

enum { FDS_MAX = 256 };

TEST(the_descriptor_is_quiet_after_the_reply_was_processed, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    dlock_config config = {.command_timeout_ms = 60000, .connect_timeout_ms = 60000};
    dlock_options options = {.expiry_ms = 600000};
    FRESH(dlock_lock, lock);
    live_reopen(live, live->server.url, &config);
    assert_yes(loop_acquire(live->factory, &lock, "k", &options), &lock);
    assert_in_range(loop_for(live->factory, 200), 0, 2);
    live_end(live);
}

TEST(a_timer_that_has_fired_stays_due_until_it_is_processed, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    dlock_factory *factory = live->factory;
    assert_false(loop_readable(factory, 0));
    dlocki_timer_set(NULL, factory->waits.timer_fd, dlocki_now(NULL) + 5);
    assert_true(loop_readable(factory, 10000));
    assert_true(loop_readable(factory, 10000));   /* calls dlock_fd, which refreshes the set */
    dlocki_timer_set(NULL, factory->waits.timer_fd, DLOCKI_NEVER);
    assert_false(loop_readable(factory, 0));
    live_end(live);
}

static int fill_the_gaps_and_close(void *factory)
{
    int own[64];
    for (int i = 0; i < 64; i++) {
        own[i] = open("/dev/null", O_RDONLY);
    }
    child_check(dlock_fd(factory) == -1 && errno == EINVAL);
    dlock_close(factory);
    for (int i = 0; i < 64; i++) {
        child_check(close(own[i]) == 0);
    }
    return descriptors();
}

static int count_descriptors(void *unused)
{
    (void)unused;
    return descriptors();
}

TEST(a_child_closes_all_descriptors_of_the_factory_and_none_of_its_own, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    live_end(live);
    int without = child_wait(child_start(count_descriptors, NULL));
    live_reopen(live, live->server.url, NULL);
    assert_true(dlock_fd(live->factory) >= 0);
    assert_int_equal(child_wait(child_start(fill_the_gaps_and_close, live->factory)), without);
    live_end(live);
}

/* What a child puts on the numbers that it has closed. */
enum { FILES, SOCKETS, EVENTFDS, SETS, FACTORIES, KINDS };

struct parent {
    struct live *live;
    int kind;
};

static int make(int kind)
{
    return kind == FILES      ? open("/dev/null", O_RDONLY)
           : kind == SOCKETS  ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)
           : kind == EVENTFDS ? eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)
                              : epoll_create1(EPOLL_CLOEXEC);
}

static int reuse_all_numbers_and_close(void *argument)
{
    const struct parent *parent = argument;
    static dlock_lock lock;
    for (int fd = 3; fd < FDS_MAX; fd++) {
        (void)close(fd);
    }
    while (descriptors() < 48) {
        if (parent->kind == FACTORIES) {
            dlock_factory *own = dlock_open(parent->live->server.url, NULL, NULL);
            child_check(dlock_acquire(own, &lock, "own", NULL) && dlock_release(&lock));
            child_check(dlock_fd(own) >= 0);
        } else {
            child_check(make(parent->kind) >= 0);
        }
    }
    int before = descriptors();
    dlock_close(parent->live->factory);
    return before - descriptors();
}

TEST(a_child_keeps_whatever_it_has_opened_on_the_same_numbers, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    FRESH(dlock_lock, lock);
    assert_true(dlock_fd(live->factory) >= 0);
    assert_yes(dlock_acquire(live->factory, &lock, "k", NULL), &lock);
    assert_true(dlock_release(&lock));
    for (struct parent parent = {live, FILES}; parent.kind < KINDS; parent.kind++) {
        assert_int_equal(child_wait(child_start(reuse_all_numbers_and_close, &parent)), 0);
    }
    live_end(live);
}

static dlock_lock pending;
static dlock_token token;

static void ignore_result(dlock_lock *lock, bool answer, void *user)
{
    (void)lock, (void)answer, (void)user;
}

static int cancel_with_a_file_on_every_number(void *factory)
{
    int file = fileno(tmpfile());
    for (int fd = 3; fd < FDS_MAX; fd++) {
        (void)dup2(file, fd);
    }
    dlock_cancel(&pending);
    dlock_token_cancel(&token);
    dlock_stop(factory);
    dlock_process(factory);
    dlock_close(factory);
    return lseek(file, 0, SEEK_END) != 0;
}

TEST(a_child_that_cancels_its_parents_call_writes_nothing, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    dlock_options options = {.cancel_token = &token};
    assert_true(dlock_acquire_start(live->factory, &pending, "k", &options, ignore_result, NULL));
    assert_int_equal(child_wait(child_start(cancel_with_a_file_on_every_number, live->factory)), 0);
    live_end(live);
}

#ifndef DLOCKI_BSD
/* Forks as daemon() does. The daemon writes to `left` how many descriptors it has too many. */
static struct {
    const char *url;
    int left[2];
} detach;

static int open_and_detach(void *unused)
{
    static dlock_lock lock;
    const int before = descriptors();
    const pid_t opener = getpid();
    dlock_factory *factory = dlock_open(detach.url, NULL, NULL);
    (void)unused;
    child_check(dlock_fd(factory) >= 0);
    child_check(dlock_acquire(factory, &lock, "k", NULL) && dlock_release(&lock));
    if (fork() == 0) {
        for (int i = 0; i < 6000 && kill(opener, 0) == 0; i++) {
            pause_ms(5);
        }
        dlock_close(factory);
        const char left = (char)(descriptors() - before);
        _exit(write(detach.left[1], &left, 1) != 1);
    }
    return 0;
}

TEST(a_daemon_closes_the_descriptors_after_its_parent_has_exited, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    char left = -1;
    detach.url = live->server.url;
    assert_int_equal(pipe(detach.left), 0);
    assert_int_equal(child_wait(child_start(open_and_detach, NULL)), 0);
    (void)close(detach.left[1]);
    assert_int_equal(read(detach.left[0], &left, 1), 1);
    (void)close(detach.left[0]);
    assert_int_equal(left, 0);
    live_end(live);
}
#endif

TEST(every_descriptor_is_closed_on_exec, LIVE_CLOSED)
{
    struct live *live = live_of(state);
    dlock_options options = {.auto_renew = true};
    bool inherited[FDS_MAX];
    FRESH(dlock_lock, lock);
    live_end(live);
    for (int fd = 0; fd < FDS_MAX; fd++) {
        inherited[fd] = fcntl(fd, F_GETFD) == 0;
    }
    live_reopen(live, live->server.url, NULL);
    assert_yes(dlock_acquire(live->factory, &lock, "k", &options), &lock);
    assert_in_range(dlock_fd(live->factory), 0, FDS_MAX - 8);
    for (int fd = 0; fd < FDS_MAX; fd++) {
        assert_int_equal(fcntl(fd, F_GETFD) == 0, inherited[fd]);
    }
    live_end(live);
}

TEST(a_full_socket_pair_does_not_block_and_is_drained_at_once)
{
    int fds[2];
    assert_int_equal(dlocki_wake_pair(NULL, fds), 0);
    struct pollfd reader = {fds[0], POLLIN, 0};
    assert_true(fcntl(fds[0], F_GETFL) & fcntl(fds[1], F_GETFL) & O_NONBLOCK);
    for (int i = 0; i < 10000; i++) {
        dlocki_wake(fds[1]);
    }
    assert_int_equal(poll(&reader, 1, 0), 1);
    dlocki_drain(fds[0]);
    assert_int_equal(poll(&reader, 1, 0), 0);
    (void)close(fds[0]);
    (void)close(fds[1]);
}

static int draw_without_descriptors(void *unused)
{
    static const unsigned char zeros[16];
    unsigned char bytes[600] = {0};
    struct rlimit old;
    (void)unused;
    child_check(getrlimit(RLIMIT_NOFILE, &old) == 0);
    child_check(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, old.rlim_max}) == 0);
    child_check(dlocki_random(NULL, bytes, sizeof bytes));
    child_check(memcmp(bytes + sizeof bytes - sizeof zeros, zeros, sizeof zeros) != 0);
    return setrlimit(RLIMIT_NOFILE, &old);
}

TEST(random_bytes_need_no_descriptor)
{
    assert_int_equal(child_wait(child_start(draw_without_descriptors, NULL)), 0);
}

int main(void)
{
    return run_side_by_side(3);
}
