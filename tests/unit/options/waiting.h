/* Options that decide whether a client queues, and how often it retries. */

TEST(no_queue_polls_and_never_subscribes)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_options options = {.wait_ms = DLOCK_FOREVER, .retry_delay_ms = 300, .no_queue = true};
    dlock_lock lock = DLOCK_INIT;
    earth.granted_after = 5;
    assert_yes(dlock_acquire(factory, &lock, "key", &options), &lock);
    assert_int_equal(earth.asks, 6);
    assert_int_equal(the_world.now, 1000000 + 5 * 300);
    assert_int_equal(earth.tickets, 0);
    assert_int_equal(earth.subscriptions, 0);
    assert_int_equal(factory->node.inbox.state, DLOCKI_LINK_DOWN);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
    assert_int_equal(earth.tickets_back, 0);
}

/* Neither does who asks once: there is nothing to wait for. Nor does he line up where others of his
 * factory do. */
TEST(one_attempt_never_subscribes)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_options options = {.wait_ms = DLOCK_FOREVER};
    dlock_lock lock = DLOCK_INIT;
    dlock_lock waits = DLOCK_INIT;
    struct told told = {.count = 0};
    earth.granted_after = INT_MAX;
    assert_no(dlock_acquire(factory, &lock, "key", NULL), &lock, DLOCK_BUSY);
    assert_int_equal(earth.asks, 1);
    assert_int_equal(earth.tickets, 0);
    assert_int_equal(earth.subscriptions, 0);
    assert_yes(dlock_acquire_start(factory, &waits, "key", &options, tell, &told), &waits);
    TURN_UNTIL(factory, earth.tickets >= 1);
    assert_no(dlock_acquire(factory, &lock, "key", NULL), &lock, DLOCK_BUSY);
    assert_int_equal(earth.tickets, 1);
    assert_int_equal(earth.subscriptions, 1);
    close_world(factory);
    assert_int_equal(earth.tickets_back, 1);
    assert_int_equal(told.code, DLOCK_CANCELLED);
}

/* Retries are counted as they were asked for, whether they stand in line or not. */
TEST(retries_are_as_many_as_were_asked_for)
{
    int32_t count;
    for (count = 1; count <= 5; count++) {
        int no_queue;
        for (no_queue = 0; no_queue < 2; no_queue++) {
            dlock_factory *factory = open_in_world(URL, NULL);
            dlock_options options = {
                .retry_count = count, .retry_delay_ms = 100, .no_queue = no_queue != 0};
            dlock_lock lock = DLOCK_INIT;
            earth.granted_after = INT_MAX;
            assert_no(dlock_acquire(factory, &lock, "key", &options), &lock, DLOCK_BUSY);
            assert_int_equal(earth.asks, count + 1 + !no_queue);   /* and the one for the ticket */
            assert_int_equal(the_world.now, 1000000 + count * 100);
            close_world(factory);
            assert_int_equal(earth.tickets_back, !no_queue);
        }
    }
}
