/* When the descriptor of a factory becomes readable, and when it stays quiet. */

TEST(the_descriptor_is_one_quiet_and_not_inherited, LIVE)
{
    struct live *live = live_of(state);
    int fd = dlock_fd(live->factory);
    assert_true(fd >= 0);
    assert_int_equal(dlock_fd(live->factory), fd);
    assert_true((fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0);
    assert_false(loop_readable(live->factory, 100));
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(live->factory, &lock, "k", &once), &lock);
    (void)loop_for(live->factory, 50);
    assert_false(loop_readable(live->factory, 100));
    assert_yes(dlock_release(&lock), &lock);
    assert_yes(loop_acquire(live->factory, &lock, "k", &once), &lock);
    assert_yes(loop_release(live->factory, &lock), &lock);
    assert_int_equal(dlock_fd(live->factory), fd);
    (void)loop_for(live->factory, 50);
    assert_false(loop_readable(live->factory, 100));
    live_end(live);
}

TEST(the_descriptor_wakes_when_a_wait_ends, LIVE)
{
    static const int64_t waits[] = {1, 50, SHORT_MS, 2 * SHORT_MS};
    struct live *live = live_of(state);
    server_do(&live->server, "SET k theirs");
    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++) {
        struct told told = {0};
        dlock_options options = {.wait_ms = waits[i], .retry_delay_ms = 100000};
        dlock_lock lock = DLOCK_INIT;
        int64_t start = now_ms();
        assert_true(dlock_acquire_start(live->factory, &lock, "k", &options, tell, &told));
        (void)loop_until(live->factory, &told.count, 1);
        assert_took(start, waits[i], waits[i] + 100);
        assert_no(told.answer, &lock, waits[i] < SHORT_MS ? dlock_why(&lock)->code : DLOCK_TIMEOUT);
    }
    live_end(live);
}

TEST(the_descriptor_wakes_when_a_grant_arrives, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock held = DLOCK_INIT;
    dlock_lock lock = DLOCK_INIT;
    struct told told = {0};
    assert_yes(dlock_acquire(other, &held, "k", &once), &held);
    assert_true(dlock_acquire_start(live->factory, &lock, "k", &for_ever, tell, &told));
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
    (void)loop_for(live->factory, 1500);    /* until no command has a time that could be over */
    assert_false(loop_readable(live->factory, 300));
    assert_yes(dlock_release(&held), &held);
    int64_t start = now_ms();
    assert_true(loop_readable(live->factory, 10000));
    (void)loop_until(live->factory, &told.count, 1);
    assert_took(start, 0, 500);
    assert_yes(told.answer, &lock);
    assert_held(&live->server, &lock, "k");
    dlock_close(other);
    live_end(live);
}

/* A quarter of the lease after the grant, the lease is renewed: nothing but the timer says so. */
TEST(the_descriptor_wakes_when_a_renewal_is_due, LIVE)
{
    struct live *live = live_of(state);
    dlock_options options = {.expiry_ms = 9000, .auto_renew = true};
    dlock_lock lock = DLOCK_INIT;
    warm_up(live->factory);
    /* The first long hold opens the inbox, which costs a renewal of its own. */
    assert_yes(loop_acquire(live->factory, &lock, "first", &options), &lock);
    while (inboxes(&live->server) == 0) {
        (void)loop_for(live->factory, 50);
    }
    assert_yes(loop_release(live->factory, &lock), &lock);
    (void)loop_for(live->factory, 1500);    /* until no command has a time that could be over */
    int64_t start = now_ms();
    assert_yes(loop_acquire(live->factory, &lock, "k", &options), &lock);
    (void)loop_for(live->factory, 1100);
    assert_false(loop_readable(live->factory, 200));
    int64_t scripts = server_scripts(&live->server);
    assert_true(loop_readable(live->factory, 10000));
    assert_took(start, 1688, 2250);   /* up to a sixteenth sooner */
    (void)loop_for(live->factory, 300);
    assert_int_equal(server_scripts(&live->server), scripts + 1);
    assert_true(server_integer(&live->server, "PTTL k") > 8000);
    assert_yes(loop_release(live->factory, &lock), &lock);
    live_end(live);
}

TEST(the_descriptor_wakes_when_validity_ends, LIVE)
{
    struct live *live = live_of(state);
    struct losses losses = {0};
    dlock_options options = {.expiry_ms = 400, .on_lost = count_loss, .user = &losses};
    dlock_lock lock = DLOCK_INIT;
    int64_t start = now_ms();
    assert_yes(loop_acquire(live->factory, &lock, "k", &options), &lock);
    (void)loop_until(live->factory, &losses.count, 1);
    assert_took(start, 400 - 6 - 1, 500);
    assert_int_equal(atomic_load(&losses.wrong), 0);
    (void)loop_for(live->factory, 100);
    assert_int_equal(atomic_load(&losses.count), 1);
    live_end(live);
}

/* Nothing can be sent, or needs to be: the answer is known at once, and only `done` is due. */
TEST(the_descriptor_wakes_for_an_answer_that_is_known_at_once, LIVE)
{
    enum { REFUSED_CONNECTION, FAIL_OPEN, EXTEND_DEGRADED, RELEASE_DEGRADED, CASES };
    struct live *live = live_of(state);
    dlock_options opened = {.fail_open = true};
    dlock_lock lock = DLOCK_INIT;
    live_reopen(live, MISSING_SOCKET_URL, NULL);
    for (int i = 0; i < CASES; i++) {
        struct told told = {0};
        int64_t start = now_ms();
        bool started = i == EXTEND_DEGRADED ? dlock_extend_start(&lock, 0, tell, &told)
                       : i == RELEASE_DEGRADED
                           ? dlock_release_start(&lock, tell, &told)
                           : dlock_acquire_start(live->factory, &lock, "k",
                                                 i == FAIL_OPEN ? &opened : NULL, tell, &told);
        assert_true(started);
        assert_true(dlock_is_pending(&lock));
        assert_int_equal(atomic_load(&told.count), 0);
        assert_true(loop_readable(live->factory, 5000));
        (void)loop_until(live->factory, &told.count, 1);
        assert_took(start, 0, 100);
        assert_int_equal(told.answer, i != REFUSED_CONNECTION);
        assert_int_equal(told.code, i == REFUSED_CONNECTION ? DLOCK_UNREACHABLE : DLOCK_OK);
        assert_int_equal(atomic_load(&told.astray), 0);
        assert_false(loop_readable(live->factory, 50));
    }
    live_end(live);
}

static dlock_lock *cancelled_by_signal;

static void on_signal(int number)
{
    (void)number;
    dlock_cancel(cancelled_by_signal);
}

TEST(the_descriptor_wakes_for_a_cancel_of_a_thread_or_a_signal, LIVE)
{
    struct live *live = live_of(state);
    struct sigaction action;
    memset(&action, 0, sizeof action);
    action.sa_handler = on_signal;
    assert_int_equal(sigaction(SIGUSR1, &action, NULL), 0);
    server_do(&live->server, "SET k theirs");
    for (int i = 0; i < 6; i++) {
        struct told told = {0};
        dlock_options waits = {.wait_ms = DLOCK_FOREVER, .retry_delay_ms = 100000};
        dlock_lock lock = DLOCK_INIT;
        struct later later = {
            .what = i % 2 == 0 ? LATER_CANCEL : LATER_SIGNAL, .lock = &lock, .delay = 100};
        cancelled_by_signal = &lock;
        assert_true(dlock_acquire_start(live->factory, &lock, "k", &waits, tell, &told));
        if (i >= 2) {
            loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
        }
        later_start(&later);
        (void)loop_until(live->factory, &told.count, 1);
        int64_t end = now_ms();
        later_end(&later);
        assert_no(told.answer, &lock, DLOCK_CANCELLED);
        assert_in_range(end - atomic_load(&later.at) + 1, 0, 400);
        server_soon(&live->server, "EXISTS {k}:queue", 0);
        dlock_cancel(&lock);
        (void)loop_for(live->factory, 20);
        assert_int_equal(atomic_load(&told.count), 1);
    }
    live_end(live);
}

/* Two seconds of waiting cost a handful of turns; so do two seconds of holding, of a connection
 * that the server closed, and of a server that is not there. */
TEST(an_idle_loop_does_not_spin, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock held = DLOCK_INIT;
    dlock_lock lock = DLOCK_INIT;
    dlock_lock own = DLOCK_INIT;
    struct told told = {0};
    assert_yes(dlock_acquire(other, &held, "k", &once), &held);
    assert_yes(loop_acquire(live->factory, &own, "own", &once), &own);
    assert_true(dlock_acquire_start(live->factory, &lock, "k", &for_ever, tell, &told));
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
    (void)loop_for(live->factory, 100);
    int64_t busy = cpu_ms();
    int64_t scripts = server_scripts(&live->server);
    int turns = loop_for(live->factory, 2000);
    assert_in_range(turns, 0, 8);
    assert_true(cpu_ms() - busy < 200);
    assert_in_range(server_scripts(&live->server) - scripts, 0, 2);
    server_do(&live->server, "CLIENT KILL TYPE normal SKIPME yes");
    server_do(&live->server, "CLIENT KILL TYPE pubsub");
    busy = cpu_ms();
    turns = loop_for(live->factory, 1000);
    assert_in_range(turns, 1, 60);
    assert_true(cpu_ms() - busy < 300);
    server_kill(&live->server);
    busy = cpu_ms();
    turns = loop_for(live->factory, 2000);
    assert_in_range(turns, 1, 200);
    assert_true(cpu_ms() - busy < 500);
    assert_int_equal(atomic_load(&told.count), 0);
    dlock_cancel(&lock);
    (void)loop_until(live->factory, &told.count, 1);
    dlock_close(other);
    live_end(live);
}
