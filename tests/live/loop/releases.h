/* Releases that are started without a callback. */

TEST(a_release_without_callback_frees_the_handle_at_once_and_the_key_soon, LIVE)
{
    struct live *live = live_of(state);
    dlock_lock lock = DLOCK_INIT;
    warm_up(live->factory);
    for (int i = 0; i < 3; i++) {
        assert_yes(loop_acquire(live->factory, &lock, "k", &once), &lock);
        assert_true(dlock_release_start(&lock, NULL, NULL));
        assert_false(dlock_is_pending(&lock));
        assert_false(dlock_is_acquired(&lock));
        assert_int_equal(dlock_fence(&lock), 0);
        memset(&lock, 0xAA, sizeof lock);
        memset(&lock, 0, sizeof lock);
        if (i == 0) {
            server_soon(&live->server, "EXISTS k", 0);      /* sent at once, if it can be */
        } else if (i == 1) {
            loop_soon(live->factory, &live->server, "EXISTS k", 0);
        }
        /* Behind the release, on the same connection: it is free by then. */
        assert_yes(dlock_acquire(live->factory, &lock, "k", NULL), &lock);
        assert_yes(dlock_release(&lock), &lock);
    }
    loop_debts(live->factory);
    live_end(live);
}

TEST(a_release_without_callback_is_paid_by_close_at_the_latest, LIVE)
{
    struct live *live = live_of(state);
    for (int i = 0; i < 2; i++) {
        dlock_lock lock = DLOCK_INIT;
        live_reopen(live, live->server.url, NULL);
        assert_yes(loop_acquire(live->factory, &lock, "k", &once), &lock);
        if (i == 1) {
            server_pause(&live->server);
        }
        assert_true(dlock_release_start(&lock, NULL, NULL));
        if (i == 1) {
            loop_process(live->factory);
            server_continue(&live->server);
        }
        loop_close(live->factory);
        live->factory = NULL;
        assert_gone(&live->server, "k");
    }
    live_end(live);
}

/* The debt outlives the connection. */
TEST(a_release_without_callback_survives_a_broken_connection, LIVE_YOUNG)
{
    struct live *live = live_of(state);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(loop_acquire(live->factory, &lock, "k", &once), &lock);
    server_restart(&live->server, true, NULL);
    assert_int_equal(server_integer(&live->server, "EXISTS k"), 1);
    assert_true(dlock_release_start(&lock, NULL, NULL));
    loop_soon(live->factory, &live->server, "EXISTS k", 0);
    loop_debts(live->factory);
    live_end(live);
}

/* It serves who waits, as any other release does. */
TEST(a_release_without_callback_hands_the_lock_over, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock held = DLOCK_INIT;
    dlock_lock lock = DLOCK_INIT;
    struct told told = {0};
    warm_up(live->factory);
    assert_yes(dlock_acquire(other, &held, "k", &once), &held);
    assert_true(dlock_acquire_start(live->factory, &lock, "k", &for_ever, tell, &told));
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
    assert_true(dlock_release_start(&held, NULL, NULL));
    int64_t start = now_ms();
    (void)loop_until(live->factory, &told.count, 1);
    assert_took(start, 0, 500);
    assert_yes(told.answer, &lock);
    assert_int_equal(stats_of(live->factory).handed_over, 1);
    dlock_close(other);
    live_end(live);
}
