/* The descriptors 0 to 2, wake-ups, and leaks of descriptors. */

static bool is_awake(int fd)
{
    struct pollfd one = {.fd = fd, .events = POLLIN};
    int ready = dlocki_wait_fds(NULL, &one, 1, 0);
    assert_in_range(ready, 0, 1);
    return ready == 1;
}

/* Closes the standard descriptors that have a bit in `closed`. */
static void close_standard(int closed)
{
    while (open("/dev/null", O_RDWR) <= 2) {
    }
    for (int fd = 0; fd <= 2; fd++) {
        (void)close(closed >> fd & 1 ? fd : -1);
    }
}

static int closed_standard(void)
{
    return (fcntl(0, F_GETFD) < 0) | (fcntl(1, F_GETFD) < 0) << 1 | (fcntl(2, F_GETFD) < 0) << 2;
}

/* Returns the lowest result. */
static int make_each_kind(void)
{
    dlocki_address address = {{.ss_family = AF_UNIX}, sizeof(struct sockaddr_un)};
    unsigned char byte;
    int fds[6];
    fake_call.connect = (source){.count = 1};
    int lowest = dlocki_wake_pair(NULL, fds);
    lowest = lowest < 0 || !dlocki_random_device(&byte, 1) ? -1 : INT_MAX;
    fds[2] = dlocki_wake_fd(NULL);
    fds[3] = dlocki_set_open(NULL);
    fds[4] = dlocki_timer_open(NULL);
    fds[5] = dlocki_connect(NULL, &address);
    for (int i = 0; i < 6; i++) {
        child_check(fcntl(fds[i], F_GETFD) == FD_CLOEXEC && close(fds[i]) == 0);
        lowest = fds[i] < lowest ? fds[i] : lowest;
    }
    return lowest;
}

static int make_with_each_set_closed(void *unused)
{
    (void)unused;
    for (int closed = 0; closed < 8; closed++) {
        close_standard(closed);
        int before = descriptors();
        child_check(make_each_kind() > 2 && (bare.plug != NULL || bare.made_low == 0));
        child_check(closed_standard() == closed && descriptors() == before);
    }
    return 0;
}

TEST(no_descriptor_is_0_1_or_2_even_for_an_instant)
{
    bare.made_low = 0;
    assert_int_equal(child_wait(child_start(make_with_each_set_closed, NULL)), 0);
}

static int refused_plug(void)
{
    errno = EACCES;
    return -1;
}

/* As if another thread had occupied the number, and freed it again. */
static int late_plug(void)
{
    int low = open("/", O_RDONLY);
    int fd = fcntl(low, F_DUPFD, 3);
    (void)close(low);
    return fd;
}

static int make_with_room_for_one(void *unused)
{
    struct rlimit limit;
    int fds[2];
    (void)unused;
    close_standard(7);
    (void)close(3);
    child_check(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    child_check(setrlimit(RLIMIT_NOFILE, &(struct rlimit){4, limit.rlim_max}) == 0);
    child_check(dlocki_wake_pair(NULL, fds) == -EMFILE);
    child_check(dlocki_wake_fd(NULL) == 3);
    child_check(dlocki_wake_fd(NULL) == -EMFILE);
    return closed_standard() != 7;
}

TEST(a_descriptor_is_moved_if_the_low_numbers_cannot_be_occupied)
{
    bare.plug = late_plug;
    int late = child_wait(child_start(make_with_each_set_closed, NULL));
    bare.plug = refused_plug;
    int refused = child_wait(child_start(make_with_each_set_closed, NULL));
    int full = child_wait(child_start(make_with_room_for_one, NULL));
    bare.plug = NULL;
    assert_int_equal(late, 0);
    assert_int_equal(refused, 0);
    assert_int_equal(full, 0);
}

static void reopen_output(void)
{
    int ends[2];
    child_check(closed_standard() == 0 && write(1, "x", 1) < 0 && errno == EBADF);
    child_check(dup2(open("/dev/null", O_WRONLY), 1) == 1);
    child_check(pipe(ends) == 0 && dup2(ends[1], 2) == 2);
}

static int look_up_without_standard_descriptors(void *unused)
{
    dlocki_address found;
    (void)unused;
    close_standard(7);
    bare.in_lookup = reopen_output;
    child_check(dlocki_resolve(NULL, "127.0.0.1", 1, &found, 1) == 1);
    return closed_standard() != 1;
}

TEST(a_lookup_finds_no_low_number_free_and_keeps_a_reopened_output)
{
    assert_int_equal(child_wait(child_start(look_up_without_standard_descriptors, NULL)), 0);
}

/* Plays two threads that create a descriptor at once. `first_stays`: the first one ends last. */
static int overlap_plugs(void *first_stays)
{
    close_standard(6);
    const unsigned first = dlocki_plug();
    const unsigned second = dlocki_plug();
    dlocki_unplug(first_stays != NULL ? second : first);
    child_check(closed_standard() == 0);
    dlocki_unplug(first_stays != NULL ? first : second);
    return closed_standard() != 6;
}

static void *make_sockets(void *unused)
{
    for (int i = 0; i < 5000; i++) {
        const unsigned plugs = dlocki_plug();
        const int fd = dlocki_fd_raise(plugs, socket(AF_INET, SOCK_STREAM, 0));
        child_check(fd > 2 && close(fd) == 0);
    }
    return unused;
}

/* A write to a new TCP socket raises SIGPIPE. The plain system call hides it from TSan. */
static int print_while_threads_make_sockets(void *unused)
{
    pthread_t threads[3];
    close_standard(7);
    (void)signal(SIGPIPE, SIG_DFL);
    for (int i = 0; i < 3; i++) {
        child_check(pthread_create(&threads[i], NULL, make_sockets, unused) == 0);
    }
    for (int i = 0; i < 3; i++) {
        while (pthread_tryjoin_np(threads[i], NULL) != 0) {
            child_check(syscall(SYS_write, 1, "x", 1) < 0 && errno == EBADF);
        }
    }
    return closed_standard() != 7;
}

TEST(a_plug_stays_until_the_last_thread_is_done_with_it)
{
    assert_int_equal(child_wait(child_start(overlap_plugs, NULL)), 0);
    assert_int_equal(child_wait(child_start(overlap_plugs, state)), 0);
    assert_int_equal(child_wait(child_start(print_while_threads_make_sockets, NULL)), 0);
}

static int plug_and_exit(void *unused)
{
    (void)unused;
    return (int)dlocki_plug();
}

static int fork_while_plugged(void *unused)
{
    close_standard(7);
    const unsigned plugs = dlocki_plug();
    child_check(child_wait(child_start(plug_and_exit, unused)) == 0);
    dlocki_unplug(plugs);
    return closed_standard() != 7;
}

TEST(a_forked_child_does_not_keep_its_parents_plugs_in_place)
{
    assert_int_equal(child_wait(child_start(fork_while_plugged, NULL)), 0);
}

static int make_without_a_nap(void *unused)
{
    (void)unused;
    bare.naps = 0;
    return dlocki_wake_fd(NULL) <= 2 || bare.naps != 0;
}

/* Forks while it has plugs, and exits. The child waits for a byte, and replies with its result. */
static int leave_an_orphan(void *argument)
{
    const int *ends = argument;
    (void)close(ends[0]);
    close_standard(7);

    const unsigned plugs = dlocki_plug();
    if (fork() == 0) {
        char byte;
        child_check(read(ends[1], &byte, 1) == 1);
        byte = (char)make_without_a_nap(NULL);
        _exit(write(ends[1], &byte, 1) != 1);
    }

    dlocki_unplug(plugs);
    return 0;
}

TEST(an_orphan_does_not_wait_for_its_parents_plugs)
{
    int ends[2];
    char failed = 1;

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    assert_int_equal(child_wait(child_start(leave_an_orphan, ends)), 0);
    (void)close(ends[1]);

    assert_int_equal(write(ends[0], "", 1), 1);
    assert_int_equal(read(ends[0], &failed, 1), 1);
    (void)close(ends[0]);
    assert_int_equal(failed, 0);
}

/* As if another thread forked while this one opens a plug. */
static int fork_instead_of_a_plug(void)
{
    bare.plug = NULL;
    child_check(child_wait(child_start(make_without_a_nap, NULL)) == 0);
    return refused_plug();
}

static int fork_while_plugging(void *unused)
{
    (void)unused;
    close_standard(7);
    bare.plug = fork_instead_of_a_plug;

    dlocki_unplug(dlocki_plug());
    return bare.plug != NULL;
}

TEST(a_child_does_not_wait_for_a_thread_that_was_opening_a_plug)
{
    assert_int_equal(child_wait(child_start(fork_while_plugging, NULL)), 0);
}

/* The first user is a slow lookup, during which the program closes the numbers again. */
static int close_plugs_in_use(void *unused)
{
    (void)unused;
    close_standard(7);
    const unsigned slow = dlocki_plug();

    close_standard(7);
    child_check(dlocki_wake_fd(NULL) > 2 && closed_standard() == 7);

    dlocki_unplug(slow);
    return closed_standard() != 7;
}

TEST(the_users_of_a_closed_plug_do_not_keep_the_next_one)
{
    assert_int_equal(child_wait(child_start(close_plugs_in_use, NULL)), 0);
}

TEST(waking_is_remembered_until_it_is_drained)
{
    const uint64_t full = UINT64_MAX - 1;
    int fd = dlocki_wake_fd(NULL);
    int i;
    assert_true(fd >= 0);
    assert_int_equal(fcntl(fd, F_GETFD) & FD_CLOEXEC, FD_CLOEXEC);   /* no program inherits it */
    assert_int_equal(fcntl(fd, F_GETFL) & O_NONBLOCK, O_NONBLOCK);
    assert_false(is_awake(fd));
    dlocki_drain(fd);   /* nothing there: does not block */
    for (i = 0; i < 1000; i++) {
        dlocki_wake(fd);
    }
    assert_true(is_awake(fd));
    dlocki_drain(fd);
    assert_false(is_awake(fd));
    assert_int_equal(write(fd, &full, sizeof full), sizeof full);
    errno = EXDEV;
    dlocki_wake(fd);   /* the counter is full: fails, does not block, and is awake already */
    assert_int_equal(errno, EXDEV);
    assert_true(is_awake(fd));
    dlocki_close_fd(NULL, fd);
    errno = EXDEV;
    dlocki_wake(fd);
    assert_int_equal(errno, EXDEV);
}

static volatile sig_atomic_t rang;

static void ring(int number)
{
    (void)number;
    rang = 1;
}

/* Nobody here starts again behind a signal: the caller may have been cancelled by it. */
TEST(a_signal_ends_a_wait_and_time_does)
{
    struct pollfd one = {.fd = -1, .events = POLLIN};
    struct itimerval soon = {.it_value = {0, 20000}, .it_interval = {0, 20000}};
    struct sigaction ringing;
    struct sigaction before;
    int64_t began = now_ms();
    assert_int_equal(dlocki_wait_fds(NULL, &one, 1, 20), 0);
    assert_true(now_ms() - began >= 19);
    memset(&ringing, 0, sizeof ringing);
    ringing.sa_handler = ring;
    assert_int_equal(sigaction(SIGALRM, &ringing, &before), 0);
    assert_int_equal(setitimer(ITIMER_REAL, &soon, NULL), 0);
    assert_int_equal(dlocki_wait_fds(NULL, &one, 1, 60000), -EINTR);
    watchdog(120); /* replaces the timer, which repeats in case it fired before the wait */
    assert_true(rang >= 1);
    assert_int_equal(sigaction(SIGALRM, &before, NULL), 0);
}

TEST(opening_and_closing_leaves_no_descriptor)
{
    int before = descriptors();
    int i;
    for (i = 0; i < 50; i++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_factory *factory = open_factory(MISSING_SOCKET_URL, NULL);
        assert_int_equal(descriptors(), before + 1);
        assert_int_equal(fcntl(factory->waker.read_fd, F_GETFD) & FD_CLOEXEC, FD_CLOEXEC);
        assert_no(dlock_acquire(factory, &lock, "key", NULL), &lock, DLOCK_UNREACHABLE);
        assert_null(dlock_open("http://nonsense", NULL, NULL));
        dlock_close(factory);
        assert_int_equal(descriptors(), before);
    }
}
