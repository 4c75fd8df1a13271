/* A blocking call and an event loop get the same answers. */

TEST(a_free_key_is_acquired_and_given_back_once, LIVE)
{
    struct live *live = live_of(state);
    for (BOTH(way)) {
        dlock_lock lock = DLOCK_INIT;
        assert_yes(way->acquire(live->factory, &lock, "k", &once), &lock);
        assert_held(&live->server, &lock, "k");
        assert_in_range(dlock_remaining_ms(&lock), 15000, 30000 - 302);
        assert_true(dlock_fence(&lock) > 0);
        assert_yes(way->release(live->factory, &lock), &lock);
        assert_gone(&live->server, "k");
        assert_false(dlock_is_acquired(&lock));
        assert_no(way->release(live->factory, &lock), &lock, DLOCK_LOST);
    }
    live_end(live);
}

TEST(a_held_key_is_busy_for_who_does_not_wait, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock held = DLOCK_INIT;
    assert_yes(dlock_acquire(other, &held, "k", &once), &held);
    for (BOTH(way)) {
        dlock_options tries = {.retry_count = 2, .retry_delay_ms = 60};
        dlock_lock lock = DLOCK_INIT;
        assert_no(way->acquire(live->factory, &lock, "k", NULL), &lock, DLOCK_BUSY);
        assert_int_equal(server_integer(&live->server, "EXISTS {k}:queue"), 0);
        int64_t start = now_ms();
        assert_no(way->acquire(live->factory, &lock, "k", &tries), &lock, DLOCK_BUSY);
        assert_took(start, 120, 300);
        server_soon(&live->server, "EXISTS {k}:queue", 0);
        assert_held(&live->server, &held, "k");
    }
    dlock_close(other);
    live_end(live);
}

TEST(a_wait_ends_with_a_timeout_and_leaves_no_ticket, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock held = DLOCK_INIT;
    assert_yes(dlock_acquire(other, &held, "k", &once), &held);
    for (BOTH(way)) {
        dlock_options waits = {.wait_ms = SHORT_MS};
        dlock_lock lock = DLOCK_INIT;
        int64_t start = now_ms();
        assert_no(way->acquire(live->factory, &lock, "k", &waits), &lock, DLOCK_TIMEOUT);
        assert_took(start, SHORT_MS, SHORT_MS + 50);
        server_soon(&live->server, "EXISTS {k}:queue", 0);
        assert_held(&live->server, &held, "k");
    }
    dlock_close(other);
    live_end(live);
}

/* The lease is so long that nothing but the hand-off can end the wait. */
TEST(a_wait_ends_with_the_release_of_the_one_before, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    for (BOTH(way)) {
        dlock_lock held = DLOCK_INIT;
        dlock_lock lock = DLOCK_INIT;
        struct later later = {.what = LATER_RELEASE, .lock = &held, .delay = 200};
        assert_yes(dlock_acquire(other, &held, "k", &once), &held);
        uint64_t fence = dlock_fence(&held);
        int64_t start = now_ms();
        later_start(&later);
        assert_yes(way->acquire(live->factory, &lock, "k", &for_ever), &lock);
        assert_took(start, 200, 1000);
        assert_held(&live->server, &lock, "k");
        assert_true(dlock_fence(&lock) > fence);
        assert_in_range(dlock_remaining_ms(&lock), 10000, 30000 - 302);
        later_end(&later);
        assert_yes(way->release(live->factory, &lock), &lock);
        assert_gone(&live->server, "k");
    }
    dlock_close(other);
    live_end(live);
}

TEST(an_extend_lengthens_what_is_held_and_only_that, LIVE)
{
    struct live *live = live_of(state);
    for (BOTH(way)) {
        dlock_lock lock = DLOCK_INIT;
        assert_yes(way->acquire(live->factory, &lock, "k", &once), &lock);
        uint64_t fence = dlock_fence(&lock);
        assert_yes(way->extend(live->factory, &lock, 90000), &lock);
        assert_in_range(server_integer(&live->server, "PTTL k"), 60000, 90000);
        assert_in_range(dlock_remaining_ms(&lock), 60000, 90000 - 902);
        assert_yes(way->extend(live->factory, &lock, 0), &lock);
        assert_in_range(server_integer(&live->server, "PTTL k"), 60000, 90000);
        assert_true(dlock_fence(&lock) == fence);
        server_do(&live->server, "SET k theirs PX 60000");
        assert_no(way->extend(live->factory, &lock, 90000), &lock, DLOCK_LOST);
        assert_false(dlock_is_acquired(&lock));
        assert_no(way->extend(live->factory, &lock, 90000), &lock, DLOCK_LOST);
        assert_no(way->release(live->factory, &lock), &lock, DLOCK_LOST);
        assert_in_range(server_integer(&live->server, "PTTL k"), 30000, 60000);
        server_do(&live->server, "DEL k");
    }
    live_end(live);
}

TEST(a_lapsed_lock_is_lost_to_extend_and_release, LIVE)
{
    struct live *live = live_of(state);
    for (BOTH(way)) {
        for (int extend_first = 0; extend_first < 2; extend_first++) {
            dlock_options brief = {.expiry_ms = SHORT_MS};
            dlock_lock lock = DLOCK_INIT;
            assert_yes(way->acquire(live->factory, &lock, "k", &brief), &lock);
            pause_ms(SHORT_MS + 20);
            assert_false(dlock_is_acquired(&lock));
            if (extend_first) {
                assert_no(way->extend(live->factory, &lock, 60000), &lock, DLOCK_LOST);
            }
            assert_no(way->release(live->factory, &lock), &lock, DLOCK_LOST);
            assert_gone(&live->server, "k");
        }
    }
    live_end(live);
}

TEST(a_refusal_and_a_dead_server_have_the_same_codes, LIVE)
{
    struct live *live = live_of(state);
    for (BOTH(way)) {
        dlock_options opened = {.fail_open = true};
        dlock_options waits = {.wait_ms = 150};
        dlock_lock lock = DLOCK_INIT;
        server_do(&live->server, "RPUSH list x");
        assert_no(way->acquire(live->factory, &lock, "list", &for_ever), &lock, DLOCK_REFUSED);
        server_kill(&live->server);
        assert_no(way->acquire(live->factory, &lock, "k", NULL), &lock, DLOCK_UNREACHABLE);
        int64_t start = now_ms();
        assert_no(way->acquire(live->factory, &lock, "k", &waits), &lock, DLOCK_UNREACHABLE);
        assert_took(start, 150, 300);
        assert_true(way->acquire(live->factory, &lock, "k", &opened));
        assert_true(dlock_is_degraded(&lock));
        assert_true(way->extend(live->factory, &lock, 60000));
        assert_true(way->release(live->factory, &lock));
        assert_false(dlock_is_degraded(&lock));
        server_revive(&live->server);
        assert_yes(way->acquire(live->factory, &lock, "k", &for_ever), &lock);
        assert_yes(way->release(live->factory, &lock), &lock);
    }
    live_end(live);
}
