/* When the callback `done` runs, and what it may do. */

/* ---------------------------------------------------------- when `done` is called, and when not */

TEST(a_start_that_is_false_never_calls_done, LIVE)
{
    static const dlock_options nonsense[] = {
        {.expiry_ms = 1}, {.retry_count = -2}, {.retry_delay_ms = -1}, {.wait_ms = -2}};
    struct live *live = live_of(state);
    static char long_key[DLOCK_KEY_MAX + 2];
    struct told told = {0};
    dlock_lock lock = DLOCK_INIT;
    dlock_factory *factory = live->factory;
    memset(long_key, 'k', DLOCK_KEY_MAX + 1);
    int64_t heard = server_heard(&live->server);
    assert_no(dlock_acquire_start(NULL, &lock, "k", &once, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_false(dlock_acquire_start(factory, NULL, "k", &once, tell, &told));
    assert_no(dlock_acquire_start(factory, &lock, NULL, &once, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire_start(factory, &lock, "", &once, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire_start(factory, &lock, long_key, NULL, tell, &told), &lock,
              DLOCK_ARGUMENT);
    assert_no(dlock_acquire_start(factory, &lock, "k", &once, NULL, &told), &lock, DLOCK_ARGUMENT);
    for (size_t i = 0; i < sizeof nonsense / sizeof *nonsense; i++) {
        assert_no(dlock_acquire_start(factory, &lock, "k", &nonsense[i], tell, &told), &lock,
                  DLOCK_ARGUMENT);
    }
    assert_false(dlock_extend_start(NULL, 0, tell, &told));
    assert_false(dlock_release_start(NULL, tell, &told));
    assert_false(dlock_release_start(NULL, NULL, NULL));
    assert_no(dlock_extend_start(&lock, 0, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release_start(&lock, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release_start(&lock, NULL, NULL), &lock, DLOCK_ARGUMENT);
    assert_false(dlock_is_pending(&lock));
    assert_false(dlock_is_pending(NULL));
    assert_int_equal(dlock_fd(NULL), -1);
    dlock_process(NULL);
    assert_int_equal(loop_for(factory, 100), 0);
    assert_int_equal(atomic_load(&told.count), 0);
    assert_int_equal(server_heard(&live->server), heard);
    assert_yes(loop_acquire(factory, &lock, "k", &once), &lock);
    assert_no(dlock_extend_start(&lock, -5, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_extend_start(&lock, 0, NULL, NULL), &lock, DLOCK_ARGUMENT);
    assert_true(dlock_is_acquired(&lock));
    (void)loop_for(factory, 50);
    assert_int_equal(atomic_load(&told.count), 0);
    live_end(live);
}

static bool start_verb(int verb, dlock_factory *factory, dlock_lock *lock, struct told *told)
{
    switch (verb) {
    case 0:
        return dlock_acquire_start(factory, lock, "k", &once, tell, told);
    case 1:
        return dlock_extend_start(lock, 0, tell, told);
    default:
        return dlock_release_start(lock, tell, told);
    }
}

TEST(done_is_called_once_and_only_from_process, LIVE)
{
    struct live *live = live_of(state);
    for (int i = 0; i < 50; i++) {
        dlock_lock lock = DLOCK_INIT;
        struct told told = {0};
        for (int verb = 0; verb < 3; verb++) {
            memset(&told, 0, sizeof told);
            assert_true(start_verb(verb, live->factory, &lock, &told));
            assert_true(dlock_is_pending(&lock));
            if (i % 10 == 0) {
                pause_ms(20);       /* the answer is there, and nobody has asked us to look */
            }
            assert_int_equal(atomic_load(&told.count), 0);
            assert_true(dlock_is_pending(&lock));
            (void)loop_until(live->factory, &told.count, 1);
            assert_true(told.answer);
            assert_false(dlock_is_pending(&lock));
            (void)loop_for(live->factory, 1);
            assert_int_equal(atomic_load(&told.count), 1);
            assert_int_equal(atomic_load(&told.astray), 0);
        }
    }
    live_end(live);
}

/* A handle with a call under way is nobody else's. */
TEST(a_pending_handle_is_left_alone, LIVE)
{
    struct live *live = live_of(state);
    struct told told = {0};
    struct told wrong = {0};
    dlock_lock lock = DLOCK_INIT;
    server_do(&live->server, "SET k theirs");
    assert_true(dlock_acquire_start(live->factory, &lock, "k", &for_ever, tell, &told));
    for (int i = 0; i < 2; i++) {
        assert_false(dlock_acquire_start(live->factory, &lock, "x", &once, tell, &wrong));
        assert_false(dlock_acquire(live->factory, &lock, "x", &once));
        assert_false(dlock_extend_start(&lock, 0, tell, &wrong));
        assert_false(dlock_extend(&lock, 0));
        assert_false(dlock_release_start(&lock, tell, &wrong));
        assert_false(dlock_release_start(&lock, NULL, NULL));
        assert_false(dlock_release(&lock));
        assert_true(dlock_is_pending(&lock));
        assert_false(dlock_is_acquired(&lock));
        (void)loop_for(live->factory, 50);
    }
    assert_int_equal(atomic_load(&told.count), 0);
    server_do(&live->server, "DEL k");
    (void)loop_until(live->factory, &told.count, 1);
    assert_yes(told.answer, &lock);
    assert_held(&live->server, &lock, "k");
    assert_no(dlock_acquire_start(live->factory, &lock, "x", &once, tell, &wrong), &lock,
              DLOCK_ARGUMENT);
    assert_true(dlock_is_acquired(&lock));
    memset(&told, 0, sizeof told);
    assert_true(dlock_release_start(&lock, tell, &told));
    assert_false(dlock_extend_start(&lock, 60000, tell, &wrong));
    assert_false(dlock_release(&lock));
    (void)loop_until(live->factory, &told.count, 1);
    assert_true(told.answer);
    assert_gone(&live->server, "k");
    assert_gone(&live->server, "x");
    assert_int_equal(atomic_load(&wrong.count), 0);
    live_end(live);
}

/* Neither a start nor dlock_process waits for anybody. */
TEST(starts_and_process_never_block, LIVE)
{
    enum { COUNT = 40 };
    struct live *live = live_of(state);
    static dlock_lock locks[COUNT];
    struct told told = {0};
    char key[16];
    dlock_config config = {.command_timeout_ms = 5000};
    memset(locks, 0, sizeof locks);
    live_reopen(live, live->server.url, &config);
    for (int connected = 0; connected < 2; connected++) {
        memset(&told, 0, sizeof told);
        server_pause(&live->server);
        int64_t start = now_ms();
        for (int i = 0; i < COUNT; i++) {
            (void)snprintf(key, sizeof key, "k%d", i);
            assert_true(dlock_acquire_start(live->factory, &locks[i], key, &once, tell, &told));
            loop_process(live->factory);
        }
        assert_took(start, 0, 500);
        assert_int_equal(atomic_load(&told.count), 0);
        server_continue(&live->server);
        (void)loop_until(live->factory, &told.count, COUNT);
        for (int i = 0; i < COUNT; i++) {
            assert_true(dlock_is_acquired(&locks[i]));
            assert_yes(loop_release(live->factory, &locks[i]), &locks[i]);
        }
    }
    live_end(live);
}

/* ---------------------------------------------------------------------- inside of `done` itself */

static struct churn {
    dlock_factory *factory;
    int left;                   /* steps still to be made */
    atomic_int answered;
    int started;
    int depth;
    int deepest;
    int astray;
    int acquired;
    int cancelled;
    int others;                 /* codes that nobody expects */
    uintptr_t low;              /* of the stack */
    uintptr_t high;
} churn;

static void churn_done(dlock_lock *lock, bool answer, void *user);

/* One more step on a handle that is free or held: acquire, cancel, release in three ways. */
static void churn_step(dlock_lock *lock, const char *key)
{
    churn.left--;
    if (dlock_is_acquired(lock) && churn.left % 3 == 0 && dlock_release_start(lock, NULL, NULL)) {
        assert_false(dlock_is_pending(lock));
    }
    if (dlock_is_acquired(lock)) {
        churn.started += dlock_release_start(lock, churn_done, (void *)(uintptr_t)key) ? 1 : 0;
        return;
    }
    if (dlock_acquire_start(churn.factory, lock, key, &for_ever, churn_done,
                            (void *)(uintptr_t)key)) {
        churn.started++;
        if (churn.left % 2 == 0) {
            dlock_cancel(lock);
        }
    }
}

static void churn_done(dlock_lock *lock, bool answer, void *user)
{
    uintptr_t here = (uintptr_t)__builtin_frame_address(0);
    int code = dlock_why(lock)->code;
    churn.depth++;
    churn.deepest = churn.depth > churn.deepest ? churn.depth : churn.deepest;
    churn.low = churn.low == 0 || here < churn.low ? here : churn.low;
    churn.high = here > churn.high ? here : churn.high;
    churn.astray += looping != 1 || dlock_is_pending(lock) ? 1 : 0;
    churn.acquired += answer && dlock_is_acquired(lock) ? 1 : 0;
    churn.cancelled += code == DLOCK_CANCELLED ? 1 : 0;
    churn.others += code != DLOCK_CANCELLED && code != DLOCK_OK ? 1 : 0;
    atomic_fetch_add(&churn.answered, 1);
    if (churn.left > 0) {
        churn_step(lock, (const char *)user);
    }
    churn.depth--;
}

TEST(starts_inside_done_need_no_recursion_and_no_stack, LIVE)
{
    enum { HANDLES = 16 };
    struct live *live = live_of(state);
    static dlock_lock locks[HANDLES];
    char keys[HANDLES][16];
    memset(locks, 0, sizeof locks);
    memset(&churn, 0, sizeof churn);
    churn.factory = live->factory;
    churn.left = 100000 / SLOWER;
    for (int i = 0; i < HANDLES; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "k%d", i);
        churn_step(&locks[i], keys[i]);
    }
    assert_int_equal(atomic_load(&churn.answered), 0);
    int64_t end = now_ms() + stretched(40000);
    while (churn.left > 0 && now_ms() < end) {
        (void)loop_turn(live->factory, 5000);
    }
    for (int i = 0; i < HANDLES; i++) {
        while (dlock_is_pending(&locks[i]) && now_ms() < end) {
            (void)loop_turn(live->factory, 5000);
        }
    }
    assert_int_equal(churn.left, 0);
    assert_int_equal(atomic_load(&churn.answered), churn.started);
    assert_int_equal(churn.deepest, 1);
    assert_int_equal(churn.astray, 0);
    assert_int_equal(churn.others, 0);
    assert_true(churn.high - churn.low < 4096);
    assert_true(churn.acquired > 100 && churn.cancelled > 100);
    for (int i = 0; i < HANDLES; i++) {
        if (dlock_is_acquired(&locks[i])) {
            assert_yes(loop_release(live->factory, &locks[i]), &locks[i]);
        }
    }
    loop_debts(live->factory);
    for (int i = 0; i < HANDLES; i++) {
        assert_gone(&live->server, keys[i]);
        assert_int_equal(server_integer(&live->server, "EXISTS {%s}:queue", keys[i]), 0);
    }
    live_end(live);
}

struct stubborn {
    dlock_factory *factory;
    atomic_int told;
};

/* Without a server, a call that may go on without a lock is answered at once. */
static void try_again(dlock_lock *lock, bool answer, void *user)
{
    static const dlock_options open_anyway = {.fail_open = true};
    struct stubborn *stubborn = (struct stubborn *)user;
    if (answer) {
        assert_true(dlock_release_start(lock, NULL, NULL));
    }
    if (atomic_fetch_add(&stubborn->told, 1) < 1000) {
        (void)dlock_acquire_start(stubborn->factory, lock, "k", &open_anyway, try_again, user);
    }
}

/* Else a program that tries again at once would never leave dlock_process. */
TEST(what_done_starts_is_told_in_the_next_turn, LIVE)
{
    struct live *live = live_of(state);
    struct stubborn stubborn = {0};
    dlock_lock lock = DLOCK_INIT;
    live_reopen(live, MISSING_SOCKET_URL, NULL);
    stubborn.factory = live->factory;
    assert_true(dlock_acquire_start(live->factory, &lock, "k", NULL, try_again, &stubborn));
    for (int turn = 1; turn <= 100; turn++) {
        assert_true(loop_turn(live->factory, 5000));
        assert_in_range(atomic_load(&stubborn.told), 1, turn);
    }
    (void)loop_until(live->factory, &stubborn.told, 1001);
    live_end(live);
}

/* The handle is the program's again inside `done`: it may be freed there. */
static void free_it(dlock_lock *lock, bool answer, void *user)
{
    (void)answer;
    memset(lock, 0xAA, sizeof *lock);
    free(lock);
    atomic_fetch_add((atomic_int *)user, 1);
}

TEST(a_handle_may_be_freed_inside_done, LIVE)
{
    struct live *live = live_of(state);
    atomic_int count = 0;
    server_do(&live->server, "SET busy theirs");
    for (int i = 0; i < 300; i++) {
        dlock_lock *lock = (dlock_lock *)calloc(1, sizeof *lock);
        assert_non_null(lock);
        if (i % 3 == 0) {
            assert_true(dlock_acquire_start(live->factory, lock, "busy", NULL, free_it, &count));
        } else if (i % 3 == 1) {
            assert_yes(loop_acquire(live->factory, lock, "k", &once), lock);
            assert_true(dlock_release_start(lock, free_it, &count));
        } else {
            assert_true(
                dlock_acquire_start(live->factory, lock, "busy", &for_ever, free_it, &count));
            if (i % 2 == 0) {
                loop_process(live->factory);
            }
            dlock_cancel(lock);
        }
        (void)loop_until(live->factory, &count, i + 1);
    }
    loop_debts(live->factory);
    assert_gone(&live->server, "k");
    server_soon(&live->server, "EXISTS {busy}:queue", 0);
    live_end(live);
}
