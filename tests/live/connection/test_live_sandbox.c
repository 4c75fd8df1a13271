/* Where a sandbox forbids a system call, dlock works without it or says why it cannot. Each test
 * runs in children, which put a seccomp filter on themselves. */
#include "tests/harness/library.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/time.h>

static const dlock_options renewed = {.auto_renew = true};
static const dlock_options endless = {.wait_ms = 600000};
static int refusal;   /* the errno of a forbidden call */
static dlock_lock held;
static dlock_lock waiting;

static void forbid(unsigned call)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (unsigned)refusal),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {sizeof steps / sizeof *steps, steps};
    child_check(prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0);
    child_check(prctl(PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, &program) == 0);
}

static void in_sandboxes(void **state, int (*body)(void *url))
{
    struct live *live = live_of(state);
    live_end(live);
    refusal = EPERM;
    assert_int_equal(child_wait(child_start(body, live->server.url)), 0);
    refusal = ENOSYS;
    assert_int_equal(child_wait(child_start(body, live->server.url)), 0);
}

static void cancel_waiting(int number)
{
    (void)number;
    dlock_cancel(&waiting);
}

/* Renews one lock, and waits for another until a signal handler cancels the call. */
static void use_blocking_calls(dlock_factory *factory)
{
    const struct itimerval often = {{0, 50000}, {0, 50000}};
    struct itimerval old;
    child_check(dlock_acquire(factory, &held, "k", &renewed));
    void (*handler)(int) = signal(SIGALRM, cancel_waiting);
    child_check(setitimer(ITIMER_REAL, &often, &old) == 0);
    child_check(!dlock_acquire(factory, &waiting, "k", &endless));
    child_check(setitimer(ITIMER_REAL, &old, NULL) == 0);
    (void)signal(SIGALRM, handler);
    child_check(dlock_why(&waiting)->code == DLOCK_CANCELLED);
    child_check(dlock_release(&held));
}

static int lacks_eventfd(void *url)
{
    static struct guest guest;
    int before = descriptors();
    forbid(SYS_eventfd2);
    dlock_factory *factory = dlock_open(url, NULL, NULL);
    child_check(factory != NULL && dlock_fd(factory) >= 0);
    child_check(guest_start(&guest, factory, "other", &endless));
    struct pollfd woken = {factory->waker.read_fd, POLLIN, 0};
    dlock_cancel(&guest.lock);
    child_check(poll(&woken, 1, 0) == 1);
    child_check(guests_until(&guest, 1, 1, 20000) && guest.code == DLOCK_CANCELLED);
    use_blocking_calls(factory);
    dlock_close(factory);
    child_check(descriptors() == before);
    return 0;
}

TEST(everything_works_without_eventfd, LIVE)
{
    in_sandboxes(state, lacks_eventfd);
}

static int lacks_wakers(void *url)
{
    dlock_error error;
    forbid(SYS_eventfd2);
    forbid(SYS_socketpair);
#ifdef SYS_socketcall
    forbid(SYS_socketcall);
#endif
    child_check(dlock_open(url, NULL, &error) == NULL);
    child_check(error.code == DLOCK_UNREACHABLE && error.os_errno == refusal);
    child_check(strstr(error.text, "neither eventfd nor socketpair") != NULL);
    return 0;
}

TEST(open_names_the_calls_that_it_needs, LIVE)
{
    in_sandboxes(state, lacks_wakers);
}

static unsigned loop_call;

static int lacks_loop_call(void *url)
{
    forbid(loop_call);
#ifdef SYS_epoll_create
    forbid(SYS_epoll_create);   /* musl falls back to it */
#endif
    dlock_factory *factory = dlock_open(url, NULL, NULL);
    int before = descriptors();
    int wanted = refusal;
    refusal = EACCES;
    forbid(SYS_eventfd2);   /* a later, harmless failure must not replace the reason */
    child_check(dlock_fd(factory) == -1 && errno == wanted);
    child_check(descriptors() == before);
    use_blocking_calls(factory);
    dlock_close(factory);
    return 0;
}

TEST(without_epoll_or_timerfd_blocking_calls_work_and_dlock_fd_sets_errno, LIVE)
{
    static const unsigned calls[] = {SYS_epoll_create1, SYS_epoll_ctl, SYS_timerfd_create};
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        loop_call = calls[i];
        in_sandboxes(state, lacks_loop_call);
    }
}

static int lacks_host_name(void *url)
{
    forbid(SYS_uname);
    dlock_factory *factory = dlock_open(url, NULL, NULL);
    child_check(factory != NULL && strstr(factory->own_name, "::") != NULL);
    use_blocking_calls(factory);
    dlock_close(factory);
    return 0;
}

TEST(without_uname_the_name_has_no_host, LIVE)
{
    in_sandboxes(state, lacks_host_name);
}

static int lacks_sockets(void *url)
{
    forbid(SYS_socket);
#ifdef SYS_socketcall
    forbid(SYS_socketcall);
#endif
    dlock_factory *factory = dlock_open(url, NULL, NULL);
    child_check(!dlock_acquire(factory, &held, "k", &(dlock_options){.fail_open = true}));
    child_check(dlock_why(&held)->os_errno == refusal);
    child_check(strstr(dlock_why(&held)->text, "cannot create a socket") != NULL);
    dlock_close(factory);
    return 0;
}

TEST(without_sockets_fail_open_does_not_apply, LIVE)
{
    in_sandboxes(state, lacks_sockets);
}

static int lacks_threads(void *url)
{
    forbid(SYS_clone);
    forbid(SYS_clone3);
    dlock_factory *factory = dlock_open(url, NULL, NULL);
    child_check(!dlock_acquire(factory, &held, "k", &renewed));
#ifdef __GLIBC__   /* musl reports EAGAIN, whatever the reason */
    child_check(dlock_why(&held)->os_errno == refusal);
    child_check(strstr(dlock_why(&held)->text, "forbids the thread") != NULL);
#endif
    child_check(strstr(dlock_why(&held)->text, "expiry_ms") == NULL);   /* that would not help */

    child_check(!dlock_acquire(factory, &held, "k", NULL));
    child_check(strstr(dlock_why(&held)->text, "expiry_ms") != NULL);

    dlock_info info;
    child_check(dlock_acquire(factory, &held, "k", &(dlock_options){.expiry_ms = AMPLE_MS}));
    child_check(dlock_inspect(factory, "k", 0, &info, NULL) && info.held);
    child_check(dlock_break(factory, "k", 0, NULL));
    dlock_close(factory);
    _exit(0);   /* the leak check of ASan would need clone */
}

TEST(without_threads_only_a_lock_that_is_renewed_fails, LIVE)
{
    in_sandboxes(state, lacks_threads);
}

int main(void)
{
    return run_side_by_side(3);
}
