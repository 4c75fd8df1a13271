/* What dlock_close and fork do to pending calls. */

struct restart {
    dlock_factory *factory;
    dlock_lock lock;
    int started;
    int told;
};

/* A program that tries again whenever it is told no, also while everything ends. */
static void start_again(dlock_lock *lock, bool answer, void *user)
{
    struct restart *restart = (struct restart *)user;
    (void)answer;
    restart->told++;
    if (restart->started < 5 &&
        dlock_acquire_start(restart->factory, lock, "again", &for_ever, start_again, user)) {
        restart->started++;
    }
}

TEST(close_answers_every_start_with_cancelled_once, LIVE)
{
    enum { COUNT = 40 };
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    static dlock_lock waiting[COUNT];
    struct told told[COUNT];
    struct told last = {0};
    struct told released = {0};
    struct told extended = {0};
    struct restart restart = {.factory = live->factory};
    dlock_lock held = DLOCK_INIT;
    dlock_lock own = DLOCK_INIT;
    dlock_lock gone = DLOCK_INIT;
    dlock_lock longer = DLOCK_INIT;
    dlock_lock late = DLOCK_INIT;
    memset(waiting, 0, sizeof waiting);
    memset(told, 0, sizeof told);
    assert_yes(dlock_acquire(other, &held, "k", &once), &held);
    assert_yes(loop_acquire(live->factory, &own, "own", &once), &own);
    assert_yes(loop_acquire(live->factory, &gone, "gone", &once), &gone);
    assert_yes(loop_acquire(live->factory, &longer, "longer", &once), &longer);
    for (int i = 0; i < COUNT; i++) {
        assert_true(
            dlock_acquire_start(live->factory, &waiting[i], "k", &for_ever, tell, &told[i]));
    }
    server_do(&live->server, "SET again theirs");
    restart.started += dlock_acquire_start(live->factory, &restart.lock, "again", &for_ever,
                                           start_again, &restart);
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", COUNT);
    server_pause(&live->server);
    assert_true(dlock_acquire_start(live->factory, &late, "late", &once, tell, &last));
    assert_true(dlock_extend_start(&longer, 60000, tell, &extended));
    assert_true(dlock_release_start(&gone, tell, &released));
    server_continue(&live->server);
    int64_t start = now_ms();
    loop_close(live->factory);
    live->factory = NULL;
    assert_took(start, 0, 1200);
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(atomic_load(&told[i].count), 1);
        assert_int_equal(atomic_load(&told[i].astray), 0);
        assert_false(told[i].answer);
        assert_int_equal(told[i].code, DLOCK_CANCELLED);
        assert_false(dlock_is_pending(&waiting[i]));
    }
    const struct told *rest[] = {&last, &extended, &released};
    for (size_t i = 0; i < sizeof rest / sizeof *rest; i++) {
        assert_int_equal(atomic_load(&rest[i]->count), 1);
        assert_false(rest[i]->answer);
        assert_int_equal(rest[i]->code, DLOCK_CANCELLED);
    }
    assert_int_equal(restart.told, restart.started);
    server_soon(&live->server, "EXISTS own gone longer late {k}:queue {again}:queue", 0);
    assert_held(&live->server, &held, "k");
    assert_false(dlock_is_acquired(&own) || dlock_is_acquired(&longer));
    assert_string_equal(dlock_owner(&own), "");
    assert_no(dlock_release(&own), &own, DLOCK_ARGUMENT);
    assert_no(dlock_release_start(&longer, NULL, NULL), &longer, DLOCK_ARGUMENT);
    dlock_close(other);
    live_end(live);
}

/* A program that gives everything back as soon as it has it, and wants its memory again. */
struct thrifty {
    atomic_int count;
    int acquired;
    bool by_start;
};

static void give_back_and_free(dlock_lock *lock, bool answer, void *user)
{
    struct thrifty *thrifty = (struct thrifty *)user;
    thrifty->acquired += answer ? 1 : 0;
    if (answer && thrifty->by_start) {
        (void)dlock_release_start(lock, NULL, NULL);
    } else if (answer) {
        (void)dlock_release(lock);
    }
    memset(lock, 0xAA, sizeof *lock);
    free(lock);
    atomic_fetch_add(&thrifty->count, 1);
}

static void lost_and_free(dlock_lock *lock, void *user)
{
    (void)dlock_release(lock);
    memset(lock, 0xAA, sizeof *lock);
    free(lock);
    atomic_fetch_add((atomic_int *)user, 1);
}

/* The answer was read by somebody else's call, and is told by dlock_close. */
TEST(a_handle_that_is_given_back_inside_of_close_may_be_freed, LIVE)
{
    enum { COUNT = 5 };
    struct live *live = live_of(state);
    for (int by_start = 0; by_start < 2; by_start++) {
        struct thrifty thrifty = {.by_start = by_start == 1};
        dlock_lock other = DLOCK_INIT;
        char key[16];
        live_reopen(live, live->server.url, NULL);
        for (int i = 0; i < COUNT; i++) {
            dlock_lock *lock = (dlock_lock *)calloc(1, sizeof *lock);
            assert_non_null(lock);
            (void)snprintf(key, sizeof key, "k%d", i);
            assert_true(
                dlock_acquire_start(live->factory, lock, key, &once, give_back_and_free, &thrifty));
        }
        assert_yes(dlock_acquire(live->factory, &other, "other", &once), &other);
        assert_int_equal(server_integer(&live->server, "EXISTS k0 k1 k2 k3 k4"), COUNT);
        assert_int_equal(atomic_load(&thrifty.count), 0);
        loop_close(live->factory);
        live->factory = NULL;
        assert_int_equal(atomic_load(&thrifty.count), COUNT);
        assert_int_equal(thrifty.acquired, COUNT);
        server_soon(&live->server, "EXISTS k0 k1 k2 k3 k4 other", 0);
    }
    atomic_int lost = 0;
    dlock_options brief = {.expiry_ms = SHORT_MS, .on_lost = lost_and_free, .user = &lost};
    dlock_lock *lock = (dlock_lock *)calloc(1, sizeof *lock);
    assert_non_null(lock);
    live_reopen(live, live->server.url, NULL);
    assert_yes(dlock_acquire(live->factory, lock, "brief", &brief), lock);
    pause_ms(SHORT_MS + 20);
    loop_close(live->factory);      /* which may find out, and tell, or just give it back */
    live->factory = NULL;
    if (atomic_load(&lost) == 0) {
        free(lock);
    }
    live_end(live);
}

struct inherited {
    dlock_factory *factory;
    dlock_lock *held;
    dlock_lock *waiting;
    struct told *told;
    const char *url;
};

static int heir(void *argument)
{
    struct inherited *given = (struct inherited *)argument;
    struct told told = {0};
    dlock_lock unused = DLOCK_INIT;
    child_check(dlock_fd(given->factory) == -1);
    child_check(!dlock_acquire_start(given->factory, &unused, "child", NULL, tell, &told));
    child_check(dlock_why(&unused)->code == DLOCK_ARGUMENT);
    child_check(!dlock_extend_start(given->held, 60000, tell, &told));
    child_check(dlock_why(given->held)->code == DLOCK_ARGUMENT);
    child_check(!dlock_release_start(given->held, tell, &told));
    child_check(dlock_why(given->held)->code == DLOCK_ARGUMENT);
    child_check(!dlock_release_start(given->held, NULL, NULL));
    child_check(!dlock_is_acquired(given->held) && !dlock_is_acquired(given->waiting));
    dlock_cancel(given->waiting);
    loop_process(given->factory);
    pause_ms(10);
    loop_process(given->factory);
    loop_close(given->factory);
    child_check(atomic_load(&told.count) == 0);
    child_check(atomic_load(&given->told->count) == 0);
    /* What it inherited it may forget, and use again with a factory of its own. */
    dlock_factory *own = try_open(given->url, NULL, NULL);
    child_check(own != NULL);
    dlock_forget(given->held);
    memset(given->waiting, 0, sizeof *given->waiting);
    child_check(dlock_acquire(own, given->held, "child", NULL));
    child_check(loop_acquire(own, given->waiting, "child too", NULL));
    child_check(dlock_release(given->held));
    child_check(dlock_acquire(own, given->held, "child", NULL));
    loop_close(own);
    return 0;
}

/* The parent's set of descriptors is the child's too: what is removed there is gone here. */
TEST(a_forked_child_changes_nothing_in_its_parents_loop, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock theirs = DLOCK_INIT;
    dlock_lock held = DLOCK_INIT;
    dlock_lock waiting = DLOCK_INIT;
    struct told told = {0};
    struct inherited given = {live->factory, &held, &waiting, &told, live->server.url};
    assert_yes(dlock_acquire(other, &theirs, "k", &once), &theirs);
    assert_yes(loop_acquire(live->factory, &held, "held", &once), &held);
    assert_true(dlock_acquire_start(live->factory, &waiting, "k", &for_ever, tell, &told));
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
    (void)loop_for(live->factory, 100);
    int64_t asked = server_scripts(&live->server);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(child_wait(child_start(heir, &given)), 0);
    }
    assert_int_equal(server_integer(&live->server, "EXISTS child"), 0);
    assert_in_range(server_scripts(&live->server) - asked, 4 * 5, 4 * 8);  /* their own alone */
    assert_in_range(loop_for(live->factory, 100), 0, 2);
    assert_true(dlock_is_pending(&waiting));
    assert_yes(dlock_release(&theirs), &theirs);
    (void)loop_until(live->factory, &told.count, 1);
    assert_yes(told.answer, &waiting);
    assert_held(&live->server, &waiting, "k");
    assert_held(&live->server, &held, "held");
    assert_yes(loop_extend(live->factory, &held, 60000), &held);
    struct told ended = {0};
    dlock_lock again = DLOCK_INIT;
    dlock_options waits = {.wait_ms = SHORT_MS};
    assert_yes(dlock_acquire(other, &theirs, "other", &once), &theirs);
    assert_true(dlock_acquire_start(live->factory, &again, "other", &waits, tell, &ended));
    (void)loop_until(live->factory, &ended.count, 1);
    assert_no(ended.answer, &again, DLOCK_TIMEOUT);
    dlock_close(other);
    live_end(live);
}
