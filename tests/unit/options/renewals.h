/* The options auto_renew and max_hold_ms, and the callback for a lost lock. */

typedef struct loss {
    int count;
    int code;
    bool acquired;
    dlock_lock *lock;
    int64_t at;
} loss;

static void note_loss(dlock_lock *lock, void *user)
{
    loss *is = (loss *)user;
    is->count++;
    is->code = dlock_why(lock)->code;
    is->acquired = dlock_is_acquired(lock);
    is->lock = lock;
    is->at = the_world.now;
}

/* Starts and waits until it is ours. */
static void acquire_in_loop(dlock_factory *factory, dlock_lock *lock, const dlock_options *options)
{
    struct told told = {.count = 0};
    assert_yes(dlock_acquire_start(factory, lock, "key", options, tell, &told), lock);
    TURN_UNTIL(factory, told.count >= 1)
    assert_true(told.answer);
    assert_int_equal(told.code, DLOCK_OK);
    assert_true(dlock_is_acquired(lock));
}

TEST(auto_renew_renews_until_it_is_given_back)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_options options = {.expiry_ms = 9000, .auto_renew = true};
    dlock_lock lock = DLOCK_INIT;
    int began_with = threads();
    int before;
    acquire_in_loop(factory, &lock, &options);
    assert_int_equal(the_world.now, 1000000);
    TURN_UNTIL(factory, earth.extends >= 100)
    /* at a quarter of the lease, and up to a sixteenth earlier: many are renewed together */
    assert_in_range(the_world.now, 1000000 + 100 * (2250 - 562), 1000000 + 100 * 2250);
    assert_int_equal(earth.px, 9000);
    assert_true(dlock_remaining_ms(&lock) > 5000);
    assert_code(&lock, DLOCK_OK);
    assert_yes(dlock_release(&lock), &lock);
    before = earth.extends;
    the_world.now += 100000;
    loop_process(factory);
    assert_int_equal(earth.extends, before);
    close_world(factory);
    assert_int_equal(threads(), began_with);   /* a start needs none of its own */
}

TEST(a_named_lease_is_not_renewed_and_max_hold_ms_means_nothing)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    loss loss = {.count = 0};
    dlock_options options = {
        .expiry_ms = 30000, .max_hold_ms = 1, .on_lost = note_loss, .user = &loss};
    dlock_lock lock = DLOCK_INIT;
    acquire_in_loop(factory, &lock, &options);
    assert_int_equal(dlock_remaining_ms(&lock), 29698);
    TURN_UNTIL(factory, loss.count >= 1)   /* it is told all the same when its time has come */
    assert_int_equal(the_world.now, 1000000 + 29698);
    assert_int_equal(earth.extends, 0);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    close_world(factory);
    assert_int_equal(loss.count, 1);
}

TEST(max_hold_ms_ends_the_renewals_and_the_loss_is_told_once)
{
    static const int64_t holds[] = {1, 9000, 20000, 100000};
    size_t i;
    for (i = 0; i < COUNT(holds); i++) {
        dlock_factory *factory = open_in_world(URL, NULL);
        loss loss = {.count = 0};
        dlock_options options = {.expiry_ms = 9000,
                                 .auto_renew = true,
                                 .max_hold_ms = holds[i],
                                 .on_lost = note_loss,
                                 .user = &loss};
        dlock_lock lock = DLOCK_INIT;
        int64_t end = 1000000 + holds[i];
        acquire_in_loop(factory, &lock, &options);
        TURN_UNTIL(factory, loss.count >= 1)
        assert_int_equal(loss.code, DLOCK_LOST);
        assert_false(loss.acquired);
        assert_ptr_equal(loss.lock, &lock);
        /* the last renewal was before the end, and its validity is nearly a whole lease */
        assert_true(loss.at <= end + 8098 && loss.at >= dlocki_most(end - 2250, 1000000) + 8098);
        assert_int_equal(earth.extends > 0, holds[i] > 2250);
        assert_code(&lock, DLOCK_LOST);
        check_holds_nothing(&lock);
        assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
        assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
        close_world(factory);
        assert_int_equal(loss.count, 1);
    }
}

TEST(a_loss_is_told_once_when_a_renewal_finds_out)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    loss loss = {.count = 0};
    dlock_options options = {
        .expiry_ms = 9000, .auto_renew = true, .on_lost = note_loss, .user = &loss};
    dlock_lock lock = DLOCK_INIT;
    acquire_in_loop(factory, &lock, &options);
    earth.extend_says = ":0\r\n";
    TURN_UNTIL(factory, loss.count >= 1)
    assert_int_equal(earth.extends, 1);
    assert_int_equal(loss.code, DLOCK_LOST);
    assert_false(loss.acquired);
    assert_true(loss.at <= 1000000 + 2250);
    /* with the handle as it is: a scope ends, it is given up, it is acquired anew */
    dlocki_scope_end(&lock);
    assert_code(&lock, DLOCK_LOST);
    earth.extend_says = NULL;
    acquire_in_loop(factory, &lock, &options);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
    assert_int_equal(loss.count, 1);
    assert_int_equal(earth.releases, 1);   /* what was lost to somebody is not given back */
}
