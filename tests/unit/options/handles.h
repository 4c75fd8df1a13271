/* Which calls a handle accepts in each of its states, and after a fork. */

/* -------------------------------------------------------------------------------------- handles */

TEST(a_held_handle_cannot_be_acquired_again)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_factory *other = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    char owner[64];
    int before;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_true(snprintf(owner, sizeof owner, "%s", dlock_owner(&lock)) == DLOCKI_OWNER_LENGTH);
    before = network_calls();
    assert_no(dlock_acquire(factory, &lock, "key", NULL), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(factory, &lock, "another", NULL), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(other, &lock, "another", NULL), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(NULL, &lock, "another", NULL), &lock, DLOCK_ARGUMENT);
    the_world.now += 40000;   /* validity has ended, and it is in the books all the same */
    assert_no(dlock_acquire(factory, &lock, "key", NULL), &lock, DLOCK_ARGUMENT);
    the_world.now -= 40000;
    assert_int_equal(network_calls(), before);
    assert_true(dlock_is_acquired(&lock));
    assert_int_equal(dlock_remaining_ms(&lock), 26998);
    assert_int_equal(dlock_fence(&lock), FENCE);
    assert_string_equal(dlock_owner(&lock), owner);
    assert_int_equal(record_of(&lock)->_key_length, 3);
    assert_memory_equal(record_of(&lock)->_key, "key", 3);
    assert_yes(dlock_release(&lock), &lock);
    assert_yes(dlock_acquire(factory, &lock, "another", NULL), &lock);
    assert_string_not_equal(dlock_owner(&lock), owner);
    assert_yes(dlock_release(&lock), &lock);
    dlock_close(other);
    dlock_close(factory);
}

TEST(verbs_on_an_unused_handle_are_an_argument_and_nothing_is_sent)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_options options = {.expiry_ms = 2};
    int round;
    for (round = 0; round < 2; round++) {
        assert_no(dlock_release(&lock), &lock, DLOCK_ARGUMENT);
        assert_no(dlock_extend(&lock, 0), &lock, DLOCK_ARGUMENT);
        assert_no(dlock_extend(&lock, 2), &lock, DLOCK_ARGUMENT);
        dlock_cancel(&lock);
        dlock_forget(&lock);
        check_holds_nothing(&lock);
        /* the second time after an acquire that was refused */
        assert_no(dlock_acquire(factory, &lock, "key", &options), &lock, DLOCK_ARGUMENT);
    }
    assert_int_equal(network_calls(), 0);
    /* the cancel above is not remembered */
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
}

TEST(a_second_release_is_lost_and_nothing_is_sent)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    int before;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_yes(dlock_release(&lock), &lock);
    check_holds_nothing(&lock);
    before = network_calls();
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    check_holds_nothing(&lock);
    assert_int_equal(network_calls(), before);
    dlock_forget(&lock);
    assert_no(dlock_release(&lock), &lock, DLOCK_ARGUMENT);
    close_world(factory);
    assert_null(memmem(&lock, sizeof lock, "dl1-", 4));
}

TEST(a_forgotten_lock_is_not_given_back)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    int before;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    before = network_calls();
    dlock_forget(&lock);
    check_holds_nothing(&lock);
    assert_code(&lock, DLOCK_OK);
    assert_no(dlock_release(&lock), &lock, DLOCK_ARGUMENT);
    close_world(factory);
    assert_int_equal(network_calls(), before);
    assert_null(memmem(&lock, sizeof lock, "dl1-", 4));
}

/* From the start until `done`; inside of it no more. */
TEST(a_handle_is_pending_until_its_callback)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    struct told told = {.count = 0};
    dlock_lock *held = &lock;
    assert_false(dlock_is_pending(held));
    assert_yes(dlock_acquire_start(factory, held, "key", NULL, tell, &told), held);
    assert_true(dlock_is_pending(held));
    assert_false(dlock_acquire_start(factory, held, "key", NULL, tell, &told));
    assert_false(dlock_extend_start(held, 0, tell, &told));
    assert_false(dlock_release_start(held, NULL, NULL));
    assert_false(dlock_acquire(factory, held, "key", NULL) || dlock_release(held));
    dlock_forget(held);
    TURN_UNTIL(factory, told.count >= 1)
    assert_true(told.answer);
    assert_int_equal(told.astray, 0);   /* pending no more */
    assert_false(dlock_is_pending(held));
    assert_true(dlock_is_acquired(held));
    assert_int_equal(earth.asks, 1);
    told.count = 0;
    assert_yes(dlock_extend_start(held, 40000, tell, &told), held);
    assert_true(dlock_is_pending(held));
    TURN_UNTIL(factory, told.count >= 1)
    assert_true(told.answer);
    assert_int_equal(earth.px, 40000);
    told.count = 0;
    assert_yes(dlock_release_start(held, tell, &told), held);
    assert_true(dlock_is_pending(held));
    TURN_UNTIL(factory, told.count >= 1)
    assert_true(told.answer);
    assert_false(dlock_is_pending(held));
    loop_process(factory);
    assert_int_equal(told.count, 1);
    close_world(factory);
}

/* The handle is free at once, and the factory sees to the rest. */
TEST(a_release_that_nobody_waits_for_frees_the_handle)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_true(dlock_release_start(&lock, NULL, NULL));
    assert_code(&lock, DLOCK_OK);
    assert_false(dlock_is_pending(&lock));
    check_holds_nothing(&lock);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_null(memmem(&lock, sizeof lock, "dl1-", 4));
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
    assert_int_equal(earth.releases, 2);
}

/* Whatever is under way when the factory is closed is told so, once. */
TEST(close_tells_every_pending_call)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_options options = {.wait_ms = DLOCK_FOREVER};
    dlock_lock locks[3] = {DLOCK_INIT, DLOCK_INIT, DLOCK_INIT};
    struct told told[3] = {{.count = 0}, {.count = 0}, {.count = 0}};
    int i;
    earth.granted_after = INT_MAX;
    for (i = 0; i < 3; i++) {
        assert_yes(dlock_acquire_start(factory, &locks[i], "key", &options, tell, &told[i]),
                   &locks[i]);
    }
    for (i = 0; i < 5; i++) {
        loop_process(factory);
    }
    close_world(factory);
    for (i = 0; i < 3; i++) {
        assert_int_equal(told[i].count, 1);
        assert_false(told[i].answer || told[i].astray > 0);
        assert_int_equal(told[i].code, DLOCK_CANCELLED);
        check_holds_nothing(&locks[i]);
        assert_null(memmem(&locks[i], sizeof locks[i], "dl1-", 4));
    }
    assert_int_equal(earth.tickets_back, 3);
}

TEST(a_copied_handle_names_the_same_lock)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_lock copy;
    int before;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    copy = lock;
    assert_int_equal(dlock_remaining_ms(&copy), 26998);
    assert_no(dlock_acquire(factory, &copy, "key", NULL), &copy, DLOCK_ARGUMENT);
    assert_yes(dlock_extend(&copy, 0), &copy);
    assert_yes(dlock_release(&lock), &lock);
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    before = network_calls();
    check_holds_nothing(&copy);
    assert_no(dlock_release(&copy), &copy, DLOCK_LOST);
    assert_non_null(strstr(dlock_why(&copy)->text, "cop"));
    assert_int_equal(network_calls(), before);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
}

TEST(a_scope_gives_back_what_is_held_and_only_that)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    int before;
    {
        DLOCK_SCOPED(lock);
        assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
        before = earth.commands;
    }
    assert_int_equal(earth.commands, before + 1);
    assert_null(factory->handles.held.first);
    {
        DLOCK_SCOPED(unused);
        DLOCK_SCOPED(released);
        assert_yes(dlock_acquire(factory, &released, "key", NULL), &released);
        assert_yes(dlock_release(&released), &released);
        check_holds_nothing(&unused);
        before = earth.commands;
    }
    assert_int_equal(earth.commands, before);
    close_world(factory);
}

TEST(close_gives_back_what_is_held_and_the_handles_are_unused)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock locks[3] = {DLOCK_INIT, DLOCK_INIT, DLOCK_INIT};
    int before;
    int i;
    for (i = 0; i < 3; i++) {
        char key[2] = {(char)('a' + i), 0};
        assert_yes(dlock_acquire(factory, &locks[i], key, NULL), &locks[i]);
    }
    before = earth.commands;
    close_world(factory);
    assert_int_equal(earth.commands, before + 3);
    before = network_calls();
    for (i = 0; i < 3; i++) {
        check_holds_nothing(&locks[i]);
        assert_no(dlock_release(&locks[i]), &locks[i], DLOCK_ARGUMENT);
        assert_no(dlock_extend(&locks[i], 0), &locks[i], DLOCK_ARGUMENT);
        dlock_forget(&locks[i]);
        dlock_cancel(&locks[i]);
        dlocki_scope_end(&locks[i]);
        assert_null(memmem(&locks[i], sizeof locks[i], "dl1-", 4));
    }
    assert_int_equal(network_calls(), before);
}

/* A second thread on the same handle while a call is under way. */
static dlock_lock *pending;
static dlock_factory *pending_in;
static int meddled;

static void meddle(struct world *world)
{
    (void)world;
    int before = network_calls();
    dlock_options options = {.no_fence = true};
    meddled++;
    assert_false(dlock_acquire(pending_in, pending, "another", &options));
    assert_false(dlock_extend(pending, 0));
    assert_false(dlock_release(pending));
    dlock_forget(pending);
    check_holds_nothing(pending);
    assert_true(dlock_is_pending(pending));
    assert_false(dlock_acquire_start(pending_in, pending, "another", &options, tell, NULL));
    assert_false(dlock_extend_start(pending, 0, tell, NULL));
    assert_false(dlock_release_start(pending, NULL, NULL));
    assert_int_equal(network_calls(), before);
    assert_memory_equal(record_of(pending)->_key, "key", 3);
}

TEST(a_handle_with_a_call_under_way_takes_no_other)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    pending = &lock;
    pending_in = factory;
    meddled = 0;
    the_world.on_wait = meddle;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_true(meddled > 0);
    assert_int_equal(dlock_fence(&lock), FENCE);
    assert_int_equal(earth.asks, 1);
    the_world.on_wait = NULL;
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
}

static void cancel_now(struct world *world)
{
    (void)world;
    if (earth.asks == 3) {
        errno = EXDEV;
        dlock_cancel(pending);
        assert_int_equal(errno, EXDEV);
    }
}

TEST(a_cancelled_acquire_ends_and_the_next_one_does_not)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_options options = {.wait_ms = DLOCK_FOREVER};
    dlock_lock lock = DLOCK_INIT;
    pending = &lock;
    the_world.on_wait = cancel_now;
    earth.granted_after = INT_MAX;
    assert_no(dlock_acquire(factory, &lock, "key", &options), &lock, DLOCK_CANCELLED);
    assert_int_equal(earth.asks, 3);
    check_holds_nothing(&lock);
    the_world.on_wait = NULL;
    earth.granted_after = 4;
    assert_yes(dlock_acquire(factory, &lock, "key", &options), &lock);
    assert_int_equal(earth.asks, 5);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
}

/* --------------------------------------------------------------------------------- after a fork */

TEST(a_child_may_not_use_its_parents_factory)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_lock another = DLOCK_INIT;
    dlock_error error;
    dlock_stats stats;
    int before;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    before = network_calls();
    the_world.pid++;
    check_holds_nothing(&lock);
    assert_no(dlock_acquire(factory, &another, "key", NULL), &another, DLOCK_ARGUMENT);
    assert_non_null(strstr(dlock_why(&another)->text, "fork"));
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release(&lock), &lock, DLOCK_ARGUMENT);
    assert_non_null(strstr(dlock_why(&lock)->text, "fork"));
    dlocki_scope_end(&lock);
    assert_no(dlock_acquire_start(factory, &another, "key", NULL, tell, NULL), &another,
              DLOCK_ARGUMENT);
    assert_no(dlock_extend_start(&lock, 0, tell, NULL), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release_start(&lock, tell, NULL), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release_start(&lock, NULL, NULL), &lock, DLOCK_ARGUMENT);
    assert_int_equal(dlock_fd(factory), -1);
    loop_process(factory);
    assert_false(dlock_inspect(factory, "key", 0, NULL, &error));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    assert_false(dlock_break(factory, "key", 0, &error));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    memset(&stats, 0x55, sizeof stats);
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.held, 0);
    assert_int_equal(network_calls(), before);
    the_world.pid--;
    assert_true(dlock_is_acquired(&lock));   /* the parent's is unharmed */
    the_world.pid++;
    dlock_forget(&lock);
    close_world(factory);
    assert_int_equal(network_calls(), before);
}
