/* The option fail_open, when the server is unreachable. */

TEST(fail_open_counts_as_acquired_and_says_so)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_options options = {.fail_open = true};
    dlock_lock lock = DLOCK_INIT;
    int before;
    the_world.address_count = 0;
    assert_yes(dlock_acquire(factory, &lock, "key", &options), &lock);
    assert_true(dlock_is_degraded(&lock));
    assert_true(dlock_is_acquired(&lock));
    assert_int_equal(dlock_fence(&lock), 0);
    assert_string_equal(dlock_owner(&lock), "");
    assert_int_equal(dlock_remaining_ms(&lock), 26998);
    before = network_calls();
    assert_no(dlock_acquire(factory, &lock, "key", &options), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_extend(&lock, 2), &lock, DLOCK_ARGUMENT);
    the_world.now += 26998;
    assert_false(dlock_is_acquired(&lock));
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 26998);
    assert_yes(dlock_release(&lock), &lock);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    check_holds_nothing(&lock);
    assert_int_equal(network_calls(), before);
    options.fail_open = false;
    assert_no(dlock_acquire(factory, &lock, "key", &options), &lock, DLOCK_UNREACHABLE);
    close_world(factory);
}
