/* An event loop that calls dlock_process too late. */

/* `done` notes the order in which handles were answered. */
struct entry {
    int number;
    int *order;
    atomic_int *count;
};

static void note_order(dlock_lock *lock, bool answer, void *user)
{
    struct entry *entry = (struct entry *)user;
    (void)lock;
    (void)answer;
    entry->order[atomic_load(entry->count)] = entry->number;
    atomic_fetch_add(entry->count, 1);
}

TEST(overdue_timers_are_served_in_their_order, LIVE)
{
    enum { COUNT = 5 };
    static const int64_t waits[COUNT] = {300, 100, 500, 200, 400};
    static const int expected[COUNT] = {1, 3, 0, 4, 2};
    struct live *live = live_of(state);
    dlock_lock locks[COUNT];
    struct entry list[COUNT];
    int order[COUNT];
    atomic_int count = 0;
    memset(locks, 0, sizeof locks);
    server_do(&live->server, "SET k theirs");
    for (int i = 0; i < COUNT; i++) {
        dlock_options options = {.wait_ms = 2 * SHORT_MS + waits[i], .retry_delay_ms = 100000};
        list[i] = (struct entry){i, order, &count};
        assert_true(
            dlock_acquire_start(live->factory, &locks[i], "k", &options, note_order, &list[i]));
    }
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", COUNT);
    pause_ms(2 * SHORT_MS + 700);
    assert_int_equal(atomic_load(&count), 0);
    int64_t start = now_ms();
    (void)loop_until(live->factory, &count, COUNT);
    assert_took(start, 0, 100);
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(order[i], expected[i]);
        assert_code(&locks[i], DLOCK_TIMEOUT);
    }
    loop_soon(live->factory, &live->server, "EXISTS {k}:queue", 0);
    live_end(live);
}

/* Its renewal was due in between. What validity has left is not won back. */
TEST(a_lock_whose_loop_slept_beyond_its_validity_is_lost_and_told_once, LIVE)
{
    struct live *live = live_of(state);
    for (int renewed = 0; renewed < 2; renewed++) {
        for (int anothers = 0; anothers < 2; anothers++) {
            struct losses losses = {0};
            dlock_options options = {.expiry_ms = 2 * SHORT_MS,
                                     .auto_renew = renewed == 1,
                                     .on_lost = count_loss,
                                     .user = &losses};
            dlock_lock lock = DLOCK_INIT;
            assert_yes(loop_acquire(live->factory, &lock, "k", &options), &lock);
            pause_ms(2 * SHORT_MS + 150);
            assert_false(dlock_is_acquired(&lock));
            assert_int_equal(dlock_remaining_ms(&lock), 0);
            if (anothers == 1) {
                server_do(&live->server, "SET k theirs PX 60000");
            }
            assert_int_equal(atomic_load(&losses.count), 0);
            assert_true(loop_readable(live->factory, 5000));
            (void)loop_until(live->factory, &losses.count, 1);
            (void)loop_for(live->factory, 200);
            assert_int_equal(atomic_load(&losses.count), 1);
            assert_int_equal(atomic_load(&losses.wrong), 0);
            assert_int_equal(server_integer(&live->server, "EXISTS k"), anothers);
            assert_no(loop_release(live->factory, &lock), &lock, DLOCK_LOST);
            assert_int_equal(server_integer(&live->server, "EXISTS k"), anothers);
            server_do(&live->server, "DEL k");
        }
    }
    live_end(live);
}

/* Granted and lapsed while nobody processed: it is no grant any more. It lines up again. */
TEST(a_grant_that_was_slept_through_is_no_grant, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    for (int bounded = 0; bounded < 2; bounded++) {
        dlock_options options = {.expiry_ms = SHORT_MS,
                                 .wait_ms = bounded ? 2 * SHORT_MS : DLOCK_FOREVER};
        struct told told = {0};
        dlock_lock held = DLOCK_INIT;
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(other, &held, "k", &once), &held);
        assert_true(dlock_acquire_start(live->factory, &lock, "k", &options, tell, &told));
        loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
        assert_yes(dlock_release(&held), &held);
        pause_ms(2 * SHORT_MS + 200);
        assert_gone(&live->server, "k");
        (void)loop_until(live->factory, &told.count, 1);
        if (bounded) {      /* the time is up, whether or not the server was asked once more */
            assert_false(told.answer);
            assert_true(told.code == DLOCK_TIMEOUT || told.code == DLOCK_UNREACHABLE);
        } else {
            assert_true(told.answer);
            assert_held(&live->server, &lock, "k");
            assert_yes(loop_release(live->factory, &lock), &lock);
        }
        loop_soon(live->factory, &live->server, "EXISTS k {k}:queue", 0);
    }
    dlock_close(other);
    live_end(live);
}
