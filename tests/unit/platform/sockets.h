/* Failures of lookups, sockets, timers, threads and texts. */

TEST(a_name_that_cannot_be_looked_up_says_why)
{
    static const struct {
        int answer;
        int says_errno;
        int is;
    } cases[] = {
        {EAI_NONAME, 0, -ENOENT},      {EAI_NONAME, EINVAL, -ENOENT}, {EAI_NONAME, EMFILE, -EMFILE},
        {EAI_NONAME, ENFILE, -ENFILE}, {EAI_SYSTEM, EIO, -EIO},       {EAI_SYSTEM, 0, -ENOENT},
        {EAI_MEMORY, EMFILE, -ENOMEM}, {EAI_MEMORY, 0, -ENOMEM},      {EAI_AGAIN, 0, -ENOENT},
    };
    dlocki_address found[2];
    for (size_t i = 0; i < COUNT(cases); i++) {
        memset(&fake_call, 0, sizeof fake_call);
        fake_call.resolves = true;
        fake_call.answer = cases[i].answer;
        fake_call.says_errno = cases[i].says_errno;
        assert_int_equal(dlocki_resolve(NULL, "host", 6379, found, 2), cases[i].is);
    }
    memset(&fake_call, 0, sizeof fake_call);
}

/* An address of a family whose addresses are longer than any that there is room for is passed over,
 * and so are those for which there is no room. */
TEST(no_more_addresses_are_taken_than_fit)
{
    struct sockaddr_in at[4];
    struct addrinfo list[4];
    dlocki_address found[3];
    memset(at, 0, sizeof at);
    memset(list, 0, sizeof list);
    for (int i = 0; i < 4; i++) {
        at[i].sin_family = AF_INET;
        at[i].sin_port = (in_port_t)i;
        list[i].ai_addr = (struct sockaddr *)&at[i];
        list[i].ai_addrlen = sizeof at[i];
        list[i].ai_next = i < 3 ? &list[i + 1] : NULL;
    }
    list[0].ai_addrlen = sizeof found[0].at + 1;
    memset(found, 0xee, sizeof found);
    fake_call.resolves = true;
    fake_call.list = list;
    assert_int_equal(dlocki_resolve(NULL, "host", 6379, found, 2), 2);
    assert_null(fake_call.list);
    fake_call.resolves = false;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(found[i].length, sizeof at[0]);
        assert_memory_equal(&found[i].at, &at[i + 1], sizeof at[0]);
    }
    assert_int_equal(found[2].length, 0xeeeeeeee);
}

/* It goes on connecting in the background, as when it says that it does. */
TEST(a_connect_that_a_signal_ends_goes_on)
{
    dlocki_address to;
    int before = descriptors();
    int fd;
    memset(&to, 0, sizeof to);
    to.at.ss_family = AF_UNIX;
    to.length = sizeof(sa_family_t);
    fake_call.connect = (source)GIVES(-EINTR);
    fd = dlocki_connect(NULL, &to);
    assert_true(fd >= 0);
    dlocki_close_fd(NULL, fd);
    fake_call.connect = (source)GIVES(-ECONNREFUSED);
    assert_int_equal(dlocki_connect(NULL, &to), -ECONNREFUSED);
    assert_int_equal(fake_call.connect.calls, 1);
    fake_call.connect.count = 0;
    assert_int_equal(descriptors(), before);
    assert_int_equal(dlocki_connected(NULL, -1), EBADF);   /* nor can it be asked how that went */
}

TEST(what_a_signal_interrupts_is_sent_and_received_again)
{
    char bytes[4] = "";
    fake_call.send = (source)GIVES(-EINTR, -EINTR, 3);
    assert_int_equal(dlocki_send(NULL, -1, bytes, 4), 3);
    assert_int_equal(fake_call.send.calls, 3);
    fake_call.send = (source)GIVES(-EINTR, -EPIPE);
    assert_int_equal(dlocki_send(NULL, -1, bytes, 4), -EPIPE);
    fake_call.recv = (source)GIVES(-EINTR, -EINTR, 2);
    assert_int_equal(dlocki_receive(NULL, -1, bytes, 4), 2);
    assert_int_equal(fake_call.recv.calls, 3);
    fake_call.recv = (source)GIVES(-EINTR, -ECONNRESET);
    assert_int_equal(dlocki_receive(NULL, -1, bytes, 4), -ECONNRESET);
    fake_call.send.count = 0;
    fake_call.recv.count = 0;
}

/* An old kernel has no timer on the clock that counts suspend. */
TEST(a_timer_is_on_the_clock_that_instants_are_on)
{
    fake_call.timerfd_create = (source)GIVES(7);
    assert_int_equal(dlocki_timer_open(NULL), 7);
    assert_int_equal(fake_call.timers[0], CLOCK_BOOTTIME);
    fake_call.timerfd_create = (source)GIVES(-EINVAL, 8);
    assert_int_equal(dlocki_timer_open(NULL), 8);
    assert_int_equal(fake_call.timers[1], CLOCK_MONOTONIC);
    fake_call.timerfd_create = (source)GIVES(-EINVAL, -EMFILE);
    assert_int_equal(dlocki_timer_open(NULL), -EMFILE);
    fake_call.timerfd_create = (source)GIVES(-ENFILE);
    assert_int_equal(dlocki_timer_open(NULL), -ENFILE);
    assert_int_equal(fake_call.timerfd_create.calls, 1);
    fake_call.timerfd_create.count = 0;
}

TEST(a_timer_for_the_first_instant_is_not_one_that_is_stopped)
{
    struct pollfd one = {.fd = dlocki_timer_open(NULL), .events = POLLIN};
    assert_true(one.fd >= 0);
    dlocki_timer_set(NULL, one.fd, 0);
    assert_int_equal(poll(&one, 1, 10000), 1);
    dlocki_timer_set(NULL, one.fd, DLOCKI_NEVER);
    assert_int_equal(poll(&one, 1, 0), 0);
    dlocki_close_fd(NULL, one.fd);
}

/* Each of the three descriptors behind dlock_fd may be the one that is not there. */
TEST(without_descriptors_there_is_no_loop_and_later_there_is)
{
    dlock_factory *factory = open_factory(MISSING_SOCKET_URL, NULL);
    source *const each[] = {&fake_call.epoll_create1, &fake_call.timerfd_create,
                            &fake_call.eventfd};
    int before = descriptors();
    for (size_t i = 0; i < COUNT(each); i++) {
        *each[i] = (source)GIVES(-EMFILE);
        assert_int_equal(dlock_fd(factory), -1);
        each[i]->count = 0;
        assert_int_equal(descriptors(), before);
    }
    assert_true(dlock_fd(factory) >= 0);
    assert_int_equal(descriptors(), before + 3);
    dlock_close(factory);
    assert_int_equal(descriptors(), before - 1);
}

TEST(without_a_thread_nothing_that_renews_is_acquired)
{
    static const dlock_options renewed = {.auto_renew = true};
    dlock_factory *factory = open_factory(MISSING_SOCKET_URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    int before = descriptors();
    fake_call.pthread_create = (source)GIVES(-EAGAIN);
    assert_no(dlock_acquire(factory, &lock, "key", &renewed), &lock, DLOCK_MEMORY);
    assert_int_equal(dlock_why(&lock)->os_errno, EAGAIN);
    assert_non_null(strstr(dlock_why(&lock)->text, "thread"));
    fake_call.pthread_create.count = 0;
    fake_call.eventfd = (source)GIVES(-EMFILE);
    assert_no(dlock_acquire(factory, &lock, "key", &renewed), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(dlock_why(&lock)->os_errno, EMFILE);
    fake_call.eventfd.count = 0;
    assert_int_equal(factory->node.link.failures, 0);   /* it did not even try to connect */
    assert_int_equal(descriptors(), before);
    assert_no(dlock_acquire(factory, &lock, "key", &renewed), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(dlock_why(&lock)->os_errno, ENOENT);
    assert_true(factory->renewer.runs);
    dlock_close(factory);
    assert_int_equal(descriptors(), before - 1);
}

/* Better no words than those of whatever happened before. */
TEST(a_text_that_cannot_be_written_is_empty)
{
    dlock_error error;
    memset(&error, 'x', sizeof error);
    fake_call.vsnprintf = (source)GIVES(-EOVERFLOW);
    assert_false(dlocki_say(&error, DLOCK_BUSY, 5, "%s", "words"));
    assert_string_equal(error.text, "");
    assert_int_equal(error.code, DLOCK_BUSY);
    assert_int_equal(error.os_errno, 5);
    fake_call.vsnprintf.count = 0;
    dlocki_say(&error, DLOCK_BUSY, 0, "one");
    fake_call.vsnprintf = (source)GIVES(-EOVERFLOW);
    dlocki_append(&error, ", %s", "two");
    fake_call.vsnprintf.count = 0;
    assert_string_equal(error.text, "one");
}

TEST(the_process_is_the_one_the_kernel_says)
{
    assert_int_equal(dlocki_pid(NULL), getpid());
}
