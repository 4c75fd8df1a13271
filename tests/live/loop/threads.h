/* Threads that share a factory. */

TEST(sixty_four_threads_with_keys_of_their_own_share_a_connection, LIVE)
{
    enum { THREADS = 64 };
    struct live *live = live_of(state);
    static struct caller callers[THREADS];
    char keys[THREADS][16];
    for (int i = 0; i < THREADS; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "k%d", i);
        /* Without a named lease, a thread that is not scheduled for 100 ms opens the inbox. */
        caller_start_with(&callers[i], live->factory, keys[i], once, 100 / SLOWER);
    }
    for (int i = 0; i < THREADS; i++) {
        caller_end(&callers[i]);
        assert_yes(callers[i].answer, &callers[i].lock);
    }
    assert_int_equal(server_info(&live->server, "stats", "total_connections_received"), 3);
    assert_int_equal(server_integer(&live->server, "DBSIZE"), THREADS);
    assert_int_equal(stats_of(live->factory).acquired, THREADS * (100 / SLOWER));
    assert_int_equal(stats_of(live->factory).released, THREADS * (100 / SLOWER));
    live_end(live);
}

struct witness {
    atomic_int inside;
    atomic_int overlaps;
    atomic_int fence_faults;
    _Atomic uint64_t last_fence;
    atomic_int served[16];
};

struct diner {
    pthread_t thread;
    dlock_factory *factory;
    struct witness *witness;
    int number;
    int rounds;
    bool well;
};

static void *diner_body(void *argument)
{
    struct diner *diner = (struct diner *)argument;
    struct witness *witness = diner->witness;
    diner->well = true;
    for (int i = 0; i < diner->rounds && diner->well; i++) {
        dlock_lock lock = DLOCK_INIT;
        diner->well = dlock_acquire(diner->factory, &lock, "table", &for_ever);
        if (!diner->well) {
            break;
        }
        atomic_fetch_add(&witness->overlaps, atomic_fetch_add(&witness->inside, 1) != 0 ? 1 : 0);
        uint64_t fence = dlock_fence(&lock);
        atomic_fetch_add(&witness->fence_faults,
                         fence <= atomic_exchange(&witness->last_fence, fence) ? 1 : 0);
        struct timespec rest = {0, 300000};
        (void)nanosleep(&rest, NULL);
        atomic_fetch_add(&witness->served[diner->number], 1);
        atomic_fetch_sub(&witness->inside, 1);
        diner->well = dlock_release(&lock);
    }
    return NULL;
}

TEST(sixteen_threads_on_one_key_exclude_each_other_and_all_are_served, LIVE)
{
    enum { THREADS = 16, ROUNDS = 60 };
    struct live *live = live_of(state);
    static struct witness witness;
    struct diner diners[THREADS];
    memset(&witness, 0, sizeof witness);
    int64_t start = now_ms();
    for (int i = 0; i < THREADS; i++) {
        diners[i] = (struct diner){
            .factory = live->factory, .witness = &witness, .number = i, .rounds = ROUNDS};
        assert_int_equal(pthread_create(&diners[i].thread, NULL, diner_body, &diners[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_join(diners[i].thread, NULL), 0);
        assert_true(diners[i].well);
        assert_int_equal(atomic_load(&witness.served[i]), ROUNDS);
    }
    assert_took(start, 0, stretched(8000));
    assert_int_equal(atomic_load(&witness.overlaps), 0);
    assert_int_equal(atomic_load(&witness.fence_faults), 0);
    assert_true(stats_of(live->factory).handed_over > THREADS * ROUNDS / 2);
    assert_true(server_info(&live->server, "stats", "total_connections_received") <= 4);
    server_soon(&live->server, "EXISTS table {table}:queue", 0);
    live_end(live);
}

/* With a lease there is no renewal thread, which would read for the sleepers. */
static void waiter_start(struct caller *caller, dlock_factory *factory, const char *key,
                         int64_t wait_ms)
{
    const dlock_options options = {.expiry_ms = 30000, .wait_ms = wait_ms};
    caller_start_with(caller, factory, key, options, 0);
}

/* The first to wait reads for all. When its own call is over, another must read, or nobody is ever
 * told anything: the leases are so long that only a message can end the waiting. */
TEST(a_leader_whose_call_ends_passes_the_lead_on, LIVE)
{
    enum { GRANTED, TIMED_OUT, CANCELLED, ENDINGS };
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    static struct caller leader;
    static struct caller second;
    static struct caller third;
    for (int i = 0; i < 2 * ENDINGS; i++) {
        int ending = i % ENDINGS;
        dlock_lock one = DLOCK_INIT;
        dlock_lock two = DLOCK_INIT;
        assert_yes(dlock_acquire(other, &one, "one", &once), &one);
        assert_yes(dlock_acquire(other, &two, "two", &once), &two);
        waiter_start(&leader, live->factory, "one", ending == TIMED_OUT ? 600 : DLOCK_FOREVER);
        server_soon(&live->server, "ZCARD {one}:queue", 1);
        waiter_start(&second, live->factory, "two", DLOCK_FOREVER);
        server_soon(&live->server, "ZCARD {two}:queue", 1);
        waiter_start(&third, live->factory, "two", 900);
        server_soon(&live->server, "ZCARD {two}:queue", 2);
        if (ending == GRANTED) {
            assert_yes(dlock_release(&one), &one);
        } else if (ending == CANCELLED) {
            dlock_cancel(&leader.lock);
        }
        caller_end(&leader);
        assert_int_equal(leader.answer, ending == GRANTED);
        assert_int_equal(leader.code, ending == GRANTED     ? DLOCK_OK
                                      : ending == TIMED_OUT ? DLOCK_TIMEOUT
                                                            : DLOCK_CANCELLED);
        assert_int_equal(atomic_load(&second.ended), 0);
        pause_ms(i < ENDINGS ? 0 : 50);
        int64_t start = now_ms();
        assert_yes(dlock_release(&two), &two);
        caller_end(&second);
        assert_took(start, 0, 500);
        assert_yes(second.answer, &second.lock);
        /* The last one leads itself, and its own bound ends it. */
        caller_end(&third);
        assert_no(third.answer, &third.lock, DLOCK_TIMEOUT);
        assert_in_range(third.took_ms, 898, 3000);
        assert_yes(dlock_release(&second.lock), &second.lock);
        if (ending == GRANTED) {
            assert_yes(dlock_release(&leader.lock), &leader.lock);
        } else {
            assert_yes(dlock_release(&one), &one);
        }
        server_soon(&live->server, "EXISTS one two {one}:queue {two}:queue", 0);
    }
    dlock_close(other);
    live_end(live);
}

/* Whoever leads: those who sleep are woken by what the leader reads for them. */
TEST(a_leader_wakes_the_others, LIVE)
{
    enum { THREADS = 8 };
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    static struct caller leader;
    static struct caller callers[THREADS];
    dlock_lock first = DLOCK_INIT;
    dlock_lock held[THREADS];
    char keys[THREADS][16];
    char question[32];
    memset(held, 0, sizeof held);
    assert_yes(dlock_acquire(other, &first, "first", &once), &first);
    caller_start(&leader, live->factory, "first", DLOCK_FOREVER, 0);
    server_soon(&live->server, "ZCARD {first}:queue", 1);
    for (int i = 0; i < THREADS; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "k%d", i);
        (void)snprintf(question, sizeof question, "ZCARD {%s}:queue", keys[i]);
        assert_yes(dlock_acquire(other, &held[i], keys[i], &once), &held[i]);
        caller_start(&callers[i], live->factory, keys[i], DLOCK_FOREVER, 0);
        server_soon(&live->server, question, 1);
    }
    for (int i = THREADS - 1; i >= 0; i--) {
        int64_t start = now_ms();
        assert_yes(dlock_release(&held[i]), &held[i]);
        caller_end(&callers[i]);
        assert_took(start, 0, 500);
        assert_yes(callers[i].answer, &callers[i].lock);
    }
    assert_int_equal(atomic_load(&leader.ended), 0);
    dlock_cancel(&leader.lock);
    caller_end(&leader);
    assert_int_equal(leader.code, DLOCK_CANCELLED);
    dlock_close(other);
    live_end(live);
}

/* Waiting in line, asking a server that does not answer, acquiring and releasing all the time. */
TEST(close_beside_blocked_calls_ends_them_and_waits_until_they_have_left, LIVE)
{
    enum { WAITERS = 12, BUSY = 4, FEW = 3 };
    struct live *live = live_of(state);
    for (int stopped = 0; stopped < 2; stopped++) {
        dlock_config config = {.command_timeout_ms = SHORT_MS};
        dlock_factory *other = open_factory(live->server.url, NULL);
        static struct caller callers[WAITERS + BUSY];
        dlock_lock held = DLOCK_INIT;
        char keys[WAITERS + BUSY][16];
        int waiters = stopped == 1 ? FEW : WAITERS;     /* what a stopped server has room for */
        live_reopen(live, live->server.url, &config);
        assert_yes(dlock_acquire(other, &held, "k", &once), &held);
        for (int i = 0; i < waiters; i++) {
            caller_start(&callers[i], live->factory, "k", DLOCK_FOREVER, 0);
        }
        server_soon(&live->server, "ZCARD {k}:queue", waiters);
        if (stopped == 1) {
            /* Its answers have left. One that cannot be written later ends the connection for the
             * server, which then reads no undo: what stands in line stays until its turn. */
            server_do(&live->server, "PING");
            server_pause(&live->server);
        }
        for (int i = waiters; i < waiters + BUSY; i++) {
            (void)snprintf(keys[i], sizeof keys[i], "busy%d", i - waiters);
            caller_start(&callers[i], live->factory, keys[i], 60000, 0);
        }
        pause_ms(50);
        int64_t start = now_ms();
        loop_close(live->factory);
        live->factory = NULL;
        assert_took(start, 0, 1000);
        if (stopped == 1) {
            server_continue(&live->server);
        }
        for (int i = 0; i < waiters + BUSY; i++) {
            caller_end(&callers[i]);
            if (i < waiters || !callers[i].answer) {
                assert_false(callers[i].answer);
                assert_int_equal(callers[i].code, DLOCK_CANCELLED);
            }
            assert_false(dlock_is_acquired(&callers[i].lock));
        }
        server_soon(&live->server, "EXISTS busy0 busy1 busy2 busy3 {k}:queue", 0);
        assert_held(&live->server, &held, "k");
        dlock_close(other);
    }
    live_end(live);
}
