/* The expiry that is passed to dlock_extend. */

static const int64_t bad_expiries[] = {
    1, 2, -1, -30000, INT64_MIN, INT64_MAX, DLOCK_EXPIRY_MAX_MS + 1, INT64_C(1) << 62,
};

TEST(a_bad_expiry_of_extend_is_an_argument_and_the_lock_stays)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    int before;
    size_t i;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    before = network_calls();
    for (i = 0; i < COUNT(bad_expiries); i++) {
        assert_no(dlock_extend(&lock, bad_expiries[i]), &lock, DLOCK_ARGUMENT);
        assert_int_equal(dlock_remaining_ms(&lock), 26998);
    }
    assert_int_equal(network_calls(), before);
    assert_yes(dlock_extend(&lock, 3), &lock);
    assert_int_equal(earth.px, 29999);   /* it covers the validity that is left */
    assert_int_equal(dlock_remaining_ms(&lock), 26998);   /* never shorter */
    assert_yes(dlock_extend(&lock, DLOCK_EXPIRY_MAX_MS), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 2332799998);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
}

TEST(an_extend_by_zero_is_by_the_expiry_as_acquired)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_options options = {.expiry_ms = 5000};
    assert_yes(dlock_acquire(factory, &lock, "key", &options), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 4948);
    the_world.now += 1000;
    assert_yes(dlock_extend(&lock, 7000), &lock);
    assert_int_equal(earth.px, 7000);
    assert_int_equal(dlock_remaining_ms(&lock), 6928);
    the_world.now += 6000;
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_int_equal(earth.px, 5000);
    assert_int_equal(dlock_remaining_ms(&lock), 4948);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
}
