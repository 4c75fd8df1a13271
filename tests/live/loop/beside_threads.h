/* An event loop that shares its factory with threads in blocking calls. */

struct caller {
    pthread_t thread;
    dlock_factory *factory;
    const char *key;
    dlock_options options;
    dlock_lock lock;
    int rounds;                 /* 0 = acquire once and stay */
    atomic_int ended;
    atomic_int go_on;
    bool answer;
    int code;
    int64_t took_ms;
};

static void *caller_body(void *argument)
{
    struct caller *caller = (struct caller *)argument;

    int64_t start = now_ms();
    caller->answer = true;
    for (int i = 0; i < caller->rounds && caller->answer; i++) {
        caller->answer =
            dlock_acquire(caller->factory, &caller->lock, caller->key, &caller->options) &&
            dlock_extend(&caller->lock, 60000) && dlock_release(&caller->lock);
    }
    if (caller->rounds == 0) {
        caller->answer =
            dlock_acquire(caller->factory, &caller->lock, caller->key, &caller->options);
    }
    if (!caller->answer) {      /* else it is held, and dlock_close may be at work on it */
        caller->code = dlock_why(&caller->lock)->code;
    }
    caller->took_ms = now_ms() - start;
    atomic_store(&caller->ended, 1);
    return NULL;
}

static void caller_start_with(struct caller *caller, dlock_factory *factory, const char *key,
                              dlock_options options, int rounds)
{
    memset(caller, 0, sizeof *caller);
    caller->factory = factory;
    caller->key = key;
    caller->options = options;
    caller->rounds = rounds;
    assert_int_equal(pthread_create(&caller->thread, NULL, caller_body, caller), 0);
}

static void caller_start(struct caller *caller, dlock_factory *factory, const char *key,
                         int64_t wait_ms, int rounds)
{
    caller_start_with(caller, factory, key, (dlock_options){.wait_ms = wait_ms}, rounds);
}

static void caller_end(struct caller *caller)
{
    await(&caller->ended, 1);
    assert_int_equal(pthread_join(caller->thread, NULL), 0);
}

/* The other thread reads for both, but `done` is not its to call. */
TEST(a_blocked_call_drives_starts_but_never_calls_their_done, LIVE)
{
    enum { COUNT = 4 };
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    static struct caller blocked;
    dlock_lock held = DLOCK_INIT;
    dlock_lock queued = DLOCK_INIT;
    dlock_lock locks[COUNT];
    struct told told[COUNT + 1];
    char key[32];
    memset(locks, 0, sizeof locks);
    memset(told, 0, sizeof told);
    assert_true(dlock_fd(live->factory) >= 0);
    assert_yes(dlock_acquire(other, &held, "k", &once), &held);
    assert_yes(dlock_acquire(other, &queued, "queued", &once), &queued);
    caller_start(&blocked, live->factory, "k", DLOCK_FOREVER, 0);
    server_soon(&live->server, "ZCARD {k}:queue", 1);
    for (int i = 0; i < COUNT; i++) {
        (void)snprintf(key, sizeof key, "free%d", i);
        assert_true(dlock_acquire_start(live->factory, &locks[i], key, &once, tell, &told[i]));
    }
    dlock_lock waiting = DLOCK_INIT;
    assert_true(
        dlock_acquire_start(live->factory, &waiting, "queued", &for_ever, tell, &told[COUNT]));
    /* Nobody processes, and yet all of them get on: the blocked call reads and sends. */
    for (int i = 0; i < COUNT; i++) {
        (void)snprintf(key, sizeof key, "EXISTS free%d", i);
        server_soon(&live->server, key, 1);
    }
    server_soon(&live->server, "ZCARD {queued}:queue", 1);
    pause_ms(100);
    for (int i = 0; i <= COUNT; i++) {
        assert_int_equal(atomic_load(&told[i].count), 0);
    }
    assert_true(dlock_is_pending(&locks[0]));
    for (int i = 0; i < COUNT; i++) {
        (void)loop_until(live->factory, &told[i].count, 1);
        assert_yes(told[i].answer, &locks[i]);
        assert_int_equal(atomic_load(&told[i].astray), 0);
    }
    (void)loop_for(live->factory, 50);
    assert_yes(dlock_release(&queued), &queued);
    (void)loop_until(live->factory, &told[COUNT].count, 1);
    assert_yes(told[COUNT].answer, &waiting);
    assert_int_equal(atomic_load(&blocked.ended), 0);
    assert_yes(dlock_release(&held), &held);
    caller_end(&blocked);
    assert_yes(blocked.answer, &blocked.lock);
    dlock_close(other);
    live_end(live);
}

/* A bound of a start ends on time, although somebody else sleeps in the engine. */
TEST(a_start_ends_on_time_beside_a_blocked_call, LIVE)
{
    struct live *live = live_of(state);
    static struct caller blocked;
    dlock_lock lock = DLOCK_INIT;
    server_do(&live->server, "SET k dl1-00000000000000000000000000000000 PX 60000");
    server_do(&live->server, "SET x dl1-00000000000000000000000000000000 PX 60000");
    caller_start(&blocked, live->factory, "k", DLOCK_FOREVER, 0);
    server_soon(&live->server, "ZCARD {k}:queue", 1);
    for (int i = 0; i < 3; i++) {
        struct told told = {0};
        dlock_options waits = {.wait_ms = SHORT_MS};
        int64_t start = now_ms();
        assert_true(dlock_acquire_start(live->factory, &lock, "x", &waits, tell, &told));
        (void)loop_until(live->factory, &told.count, 1);
        assert_took(start, SHORT_MS, SHORT_MS + 100);
        assert_no(told.answer, &lock, DLOCK_TIMEOUT);
        assert_int_equal(atomic_load(&told.astray), 0);
    }
    (void)loop_for(live->factory, 50);
    assert_in_range(loop_for(live->factory, 1000), 0, 8);
    dlock_cancel(&blocked.lock);
    caller_end(&blocked);
    assert_int_equal(blocked.code, DLOCK_CANCELLED);
    live_end(live);
}

/* The loop reads for the blocked call, too, and must wake it: nothing else will, for seconds. */
TEST(a_blocked_call_beside_a_loop_is_never_late, LIVE)
{
    struct live *live = live_of(state);
    dlock_config config = {.command_timeout_ms = 10000};
    static struct caller caller;
    live_reopen(live, live->server.url, &config);
    assert_true(dlock_fd(live->factory) >= 0);
    int64_t start = now_ms();
    caller_start(&caller, live->factory, "k", 0, 500 / SLOWER);
    while (atomic_load(&caller.ended) == 0 && now_ms() < start + 20000) {
        (void)loop_turn(live->factory, 20);
    }
    caller_end(&caller);
    assert_took(start, 0, 4000);
    assert_yes(caller.answer, &caller.lock);
    server_do(&live->server, "SET k dl1-00000000000000000000000000000000 PX 60000");
    for (int i = 0; i < 10; i++) {      /* a cancel, and a grant, while the loop reads everything */
        caller_start(&caller, live->factory, "k", DLOCK_FOREVER, 0);
        loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
        start = now_ms();
        dlock_cancel(&caller.lock);
        while (atomic_load(&caller.ended) == 0 && now_ms() < start + 20000) {
            (void)loop_turn(live->factory, 20);
        }
        caller_end(&caller);
        assert_took(start, 0, 1000);
        assert_int_equal(caller.code, DLOCK_CANCELLED);
        loop_soon(live->factory, &live->server, "EXISTS {k}:queue", 0);
    }
    live_end(live);
}

static atomic_int dozes;

static void doze(int signal)
{
    int kept = errno;
    (void)signal;
    atomic_store(&dozes, 1);
    pause_ms(400);
    errno = kept;
}

/* Who waits for all was woken, and does not get a processor: that is nothing to turn for. */
TEST(a_loop_does_not_spin_until_a_woken_thread_has_its_turn, LIVE)
{
    struct live *live = live_of(state);
    static struct caller caller;
    struct sigaction action;
    memset(&action, 0, sizeof action);
    action.sa_handler = doze;
    assert_int_equal(sigaction(SIGUSR1, &action, NULL), 0);
    assert_true(dlock_fd(live->factory) >= 0);
    server_do(&live->server, "SET k dl1-00000000000000000000000000000000 PX 60000");
    caller_start(&caller, live->factory, "k", DLOCK_FOREVER, 0);
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
    assert_int_equal(pthread_kill(caller.thread, SIGUSR1), 0);
    await(&dozes, 1);
    dlock_cancel(&caller.lock);
    assert_in_range(loop_for(live->factory, 200), 0, 20);
    caller_end(&caller);
    assert_int_equal(caller.code, DLOCK_CANCELLED);
    live_end(live);
}

static void slow_event(const dlock_event *event, void *user)
{
    if (event->kind == DLOCK_EVENT_CONNECTED) {
        atomic_store((atomic_int *)user, 1);
        pause_ms(700);
    }
}

/* A callback takes its time in another thread, and more has happened meanwhile that is to be told
 * after it: that is nothing for dlock_process to do. */
TEST(a_loop_does_not_spin_while_another_thread_is_in_a_callback, LIVE)
{
    struct live *live = live_of(state);
    atomic_int inside = 0;
    dlock_config config = {.on_event = slow_event, .user = &inside};
    static struct caller caller;
    live_reopen(live, live->server.url, &config);
    assert_true(dlock_fd(live->factory) >= 0);
    caller_start(&caller, live->factory, "k", 0, 1);
    await(&inside, 1);
    int64_t busy = cpu_ms();
    assert_in_range(loop_for(live->factory, 400), 0, 20);
    assert_true(cpu_ms() - busy < 150);
    caller_end(&caller);
    assert_yes(caller.answer, &caller.lock);
    live_end(live);
}

static void slow_done(dlock_lock *lock, bool answer, void *user)
{
    tell(lock, answer, user);
    pause_ms(1500);
}

struct turner {
    dlock_factory *factory;
    struct told told;
};

static void *turn_until_told(void *argument)
{
    struct turner *turner = (struct turner *)argument;
    while (atomic_load(&turner->told.count) == 0) {
        (void)loop_turn(turner->factory, 100);
    }
    return NULL;
}

/* A `done` takes its time in one thread: another one that turns the loop neither spins nor stands
 * idle, but reads, renews, and is through with a call when that `done` is. */
TEST(a_long_done_in_one_thread_does_not_keep_another_from_driving, LIVE)
{
    static const dlock_options renewed = {.expiry_ms = 600, .auto_renew = true};
    struct live *live = live_of(state);
    struct turner other = {.factory = live->factory};
    dlock_lock held = DLOCK_INIT;
    dlock_lock slow = DLOCK_INIT;
    dlock_lock late = DLOCK_INIT;
    struct told told = {0};
    pthread_t thread;
    assert_yes(loop_acquire(live->factory, &held, "held", &renewed), &held);
    assert_true(dlock_acquire_start(live->factory, &slow, "slow", NULL, slow_done, &other.told));
    assert_int_equal(pthread_create(&thread, NULL, turn_until_told, &other), 0);
    await(&other.told.count, 1);
    int64_t busy = cpu_ms();
    assert_true(dlock_acquire_start(live->factory, &late, "late", NULL, tell, &told));
    assert_in_range(loop_for(live->factory, 1200), 1, 40);
    assert_true(cpu_ms() - busy < 300);
    assert_true(dlock_is_acquired(&held));
    assert_int_equal(atomic_load(&told.count), 0);
    (void)loop_until(live->factory, &told.count, 1);
    assert_yes(told.answer, &late);
    assert_int_equal(pthread_join(thread, NULL), 0);
    live_end(live);
}

/* Threads that call and a loop that starts, on keys of their own and on one together. */
TEST(blocking_threads_and_a_loop_all_get_on, LIVE)
{
    enum { THREADS = 4, STARTS = 8, ROUNDS = 400 / SLOWER };
    struct live *live = live_of(state);
    static struct caller callers[THREADS];
    static dlock_lock locks[STARTS];
    struct told told[STARTS];
    char keys[THREADS + STARTS][16];
    int rounds = 0;
    memset(locks, 0, sizeof locks);
    for (int i = 0; i < THREADS + STARTS; i++) {
        (void)snprintf(keys[i], sizeof keys[i], i % 4 == 3 ? "together" : "k%d", i);
    }
    for (int i = 0; i < THREADS; i++) {
        caller_start(&callers[i], live->factory, keys[i], 60000, ROUNDS);
    }
    for (int i = 0; i < STARTS; i++) {
        memset(&told[i], 0, sizeof told[i]);
        assert_true(dlock_acquire_start(live->factory, &locks[i], keys[THREADS + i], &for_ever,
                                        tell, &told[i]));
    }
    for (int idle = 0; idle < STARTS;) {
        (void)loop_turn(live->factory, 10000);
        for (int i = 0; i < STARTS; i++) {
            if (atomic_load(&told[i].count) == 0) {
                continue;
            }
            assert_yes(told[i].answer, &locks[i]);
            assert_int_equal(atomic_load(&told[i].count), 1);
            assert_int_equal(atomic_load(&told[i].astray), 0);
            memset(&told[i], 0, sizeof told[i]);
            rounds++;
            if (dlock_is_acquired(&locks[i])) {
                assert_true(dlock_release_start(&locks[i], tell, &told[i]));
            } else if (rounds < STARTS * ROUNDS) {
                assert_true(dlock_acquire_start(live->factory, &locks[i], keys[THREADS + i],
                                                &for_ever, tell, &told[i]));
            } else {
                idle++;
            }
        }
    }
    for (int i = 0; i < THREADS; i++) {
        caller_end(&callers[i]);
        assert_yes(callers[i].answer, &callers[i].lock);
    }
    assert_true(server_info(&live->server, "stats", "total_connections_received") <= 6);
    live_end(live);
}

/* In one thread: a call between start and done drives, and leaves `done` to process. */
TEST(a_call_between_start_and_done_leaves_done_to_process, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock started = DLOCK_INIT;
    dlock_lock called = DLOCK_INIT;
    struct told told = {0};
    for (int i = 0; i < 100; i++) {
        memset(&told, 0, sizeof told);
        assert_true(dlock_acquire_start(live->factory, &started, "s", &once, tell, &told));
        for (int calls = 0; calls < 3; calls++) {
            assert_yes(dlock_acquire(live->factory, &called, "c", &once), &called);
            assert_yes(dlock_release(&called), &called);
        }
        assert_int_equal(server_integer(&live->server, "EXISTS s"), 1);
        assert_int_equal(atomic_load(&told.count), 0);
        assert_true(dlock_is_pending(&started));
        (void)loop_until(live->factory, &told.count, 1);
        assert_yes(told.answer, &started);
        assert_yes(dlock_release(&started), &started);
    }
    live_end(live);
}
