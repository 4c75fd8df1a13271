/* Options and keys that are invalid, and values at their limits. */

/* ---------------------------------------------------------------------------------- bad options */

static const struct {
    const char *name;   /* part of the sentence */
    dlock_options options;
} bad_options[] = {
    {"expiry_ms", {.expiry_ms = 1}},
    {"expiry_ms", {.expiry_ms = 2}},
    {"expiry_ms", {.expiry_ms = -1}},
    {"expiry_ms", {.expiry_ms = -30000}},
    {"expiry_ms", {.expiry_ms = INT64_MIN}},
    {"expiry_ms", {.expiry_ms = INT64_MAX}},
    {"expiry_ms", {.expiry_ms = DLOCK_EXPIRY_MAX_MS + 1}},
    {"expiry_ms", {.expiry_ms = INT64_C(1) << 62}},
    {"expiry_ms", {.expiry_ms = (INT64_C(1) << 32) * 1000}},
    {"retry_count", {.retry_count = -2}},
    {"retry_count", {.retry_count = INT32_MIN}},
    {"retry_count", {.retry_count = -2, .wait_ms = 1000}},
    {"wait_ms", {.wait_ms = -2}},
    {"wait_ms", {.wait_ms = INT64_MIN}},
    {"wait_ms", {.wait_ms = -2, .retry_count = DLOCK_FOREVER}},
    {"retry_delay_ms", {.retry_delay_ms = -1}},
    {"retry_delay_ms", {.retry_delay_ms = INT32_MIN}},
    {"retry_jitter_ms", {.retry_jitter_ms = -1}},
    {"retry_jitter_ms", {.retry_jitter_ms = INT32_MIN}},
    {"retry_jitter_ms", {.retry_jitter_ms = -1, .retry_delay_ms = 100}},
    {"max_hold_ms", {.max_hold_ms = -1}},
    {"max_hold_ms", {.max_hold_ms = INT64_MIN}},
    {"max_hold_ms", {.max_hold_ms = DLOCK_FOREVER, .auto_renew = true}},
    {"expiry_ms", {.expiry_ms = 2, .auto_renew = true}},
    {"wait_ms", {.wait_ms = -2, .no_queue = true}},
    {"expiry_ms", {.expiry_ms = 2, .fail_open = true}},
    {"expiry_ms", {.expiry_ms = 2, .no_fence = true}},
};

TEST(a_bad_option_is_an_argument_and_nothing_is_sent)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    int before = threads();
    size_t i;
    for (i = 0; i < COUNT(bad_options); i++) {
        dlock_lock lock = DLOCK_INIT;
        if (dlock_acquire(factory, &lock, "key", &bad_options[i].options)) {
            fail_msg("row %u was accepted", (unsigned)i);
        }
        assert_code(&lock, DLOCK_ARGUMENT);
        assert_non_null(strstr(dlock_why(&lock)->text, bad_options[i].name));
        assert_int_equal(network_calls(), 0);
        check_holds_nothing(&lock);
    }
    close_world(factory);
    assert_int_equal(network_calls(), 0);
    assert_int_equal(threads(), before);   /* not even one for renewals */
}

TEST(a_refused_start_is_not_told_to_done)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    struct told told = {.count = 0};
    dlock_lock lock = DLOCK_INIT;
    size_t i;
    for (i = 0; i < COUNT(bad_options); i++) {
        assert_no(dlock_acquire_start(factory, &lock, "key", &bad_options[i].options, tell, &told),
                  &lock, DLOCK_ARGUMENT);
        assert_non_null(strstr(dlock_why(&lock)->text, bad_options[i].name));
        assert_false(dlock_is_pending(&lock));
    }
    assert_no(dlock_acquire_start(factory, &lock, NULL, NULL, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire_start(factory, &lock, "", NULL, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire_start(factory, &lock, "key", NULL, NULL, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_extend_start(&lock, 0, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release_start(&lock, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release_start(&lock, NULL, NULL), &lock, DLOCK_ARGUMENT);
    loop_process(factory);
    assert_int_equal(network_calls(), 0);
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_no(dlock_extend_start(&lock, 2, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_extend_start(&lock, 0, NULL, &told), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire_start(factory, &lock, "key", NULL, tell, &told), &lock, DLOCK_ARGUMENT);
    assert_true(dlock_is_acquired(&lock));
    assert_yes(dlock_release(&lock), &lock);
    assert_no(dlock_extend_start(&lock, 0, tell, &told), &lock, DLOCK_LOST);
    assert_no(dlock_release_start(&lock, tell, &told), &lock, DLOCK_LOST);
    assert_no(dlock_release_start(&lock, NULL, NULL), &lock, DLOCK_LOST);
    loop_process(factory);
    close_world(factory);
    assert_int_equal(told.count, 0);
}

static const struct {
    const char *key;
    size_t length;
} bad_keys[] = {
    {NULL, 0},
    {NULL, 3},
    {NULL, DLOCK_KEY_MAX},
    {"", 0},
    {"key", DLOCK_KEY_MAX + 1},   /* is not even looked at */
    {"key", SIZE_MAX},
    {"key", SIZE_MAX / 2 + 1},
    {"key", (size_t)1 << 16},     /* would be 0 in 16 bits */
    {"key", ((size_t)1 << 16) + 3},
#if SIZE_MAX > UINT32_MAX
    {"key", ((size_t)1 << 32) + 3},
#endif
};

static void check_no_look(dlock_factory *factory, const char *key, size_t length)
{
    dlock_error error;
    dlock_info info;
    memset(&error, 0x55, sizeof error);
    assert_false(dlock_inspect(factory, key, length, &info, &error));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    check_text(error.text, __FILE__, __LINE__);
    memset(&error, 0x55, sizeof error);
    assert_false(dlock_break(factory, key, length, &error));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    check_text(error.text, __FILE__, __LINE__);
    assert_int_equal(network_calls(), 0);
}

TEST(a_bad_key_is_an_argument_and_nothing_is_sent)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    char longer[DLOCK_KEY_MAX + 2];
    dlock_lock lock = DLOCK_INIT;
    size_t i;
    for (i = 0; i < COUNT(bad_keys); i++) {
        dlock_options options = {.key_length = bad_keys[i].length};
        assert_no(dlock_acquire(factory, &lock, bad_keys[i].key, &options), &lock, DLOCK_ARGUMENT);
        assert_non_null(strstr(dlock_why(&lock)->text, "key"));
        check_holds_nothing(&lock);
        check_no_look(factory, bad_keys[i].key, bad_keys[i].length);
    }
    memset(longer, 'k', sizeof longer);
    longer[DLOCK_KEY_MAX + 1] = 0;
    assert_no(dlock_acquire(factory, &lock, longer, NULL), &lock, DLOCK_ARGUMENT);
    assert_int_equal(network_calls(), 0);
    longer[DLOCK_KEY_MAX] = 0;
    assert_yes(dlock_acquire(factory, &lock, longer, NULL), &lock);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
}

/* A key of a given length has no end to look for; one without is not searched beyond the limit. */
TEST(a_key_is_read_up_to_its_length_only)
{
    char *room =
        (char *)mmap(NULL, 8192, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    char *end = room + 4096;
    dlock_factory *factory = open_in_world(URL, NULL);
    size_t length;
    assert_true(room != MAP_FAILED);
    assert_int_equal(mprotect(end, 4096, PROT_NONE), 0);
    memset(room, 'k', 4096);
    for (length = 1; length <= DLOCK_KEY_MAX; length++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_options options = {.key_length = length};
        assert_yes(dlock_acquire(factory, &lock, end - length, &options), &lock);
        assert_int_equal(record_of(&lock)->_key_length, length);
        assert_memory_equal(record_of(&lock)->_key, end - length, length);
        assert_yes(dlock_release(&lock), &lock);
    }
    end[-1] = 0;
    {
        dlock_lock lock = DLOCK_INIT;
        assert_yes(dlock_acquire(factory, &lock, end - 4, NULL), &lock);
        assert_int_equal(record_of(&lock)->_key_length, 3);
        assert_yes(dlock_release(&lock), &lock);
        assert_no(dlock_acquire(factory, &lock, end - 1, NULL), &lock, DLOCK_ARGUMENT);
        end[-1] = 'k';
        assert_no(dlock_acquire(factory, &lock, end - DLOCK_KEY_MAX - 1, NULL), &lock,
                  DLOCK_ARGUMENT);
    }
    close_world(factory);
    assert_int_equal(munmap(room, 8192), 0);
}

TEST(a_key_may_hold_any_bytes_and_is_copied)
{
    static const char text[] = "\0 %s\r\n\xff{}\"'";
    char key[sizeof text];
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_options options = {.key_length = sizeof text - 1};
    memcpy(key, text, sizeof text);
    assert_yes(dlock_acquire(factory, &lock, key, &options), &lock);
    memset(key, 'x', sizeof key);
    memset(&options, 0x55, sizeof options);
    assert_int_equal(record_of(&lock)->_key_length, sizeof text - 1);
    assert_memory_equal(record_of(&lock)->_key, text, sizeof text - 1);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
}

/* --------------------------------------------------------------------------------- good options */

static const struct {
    dlock_options options;
    int64_t px;        /* what the server is asked for */
    int64_t remaining; /* expiry - 1 % - 2 ms          */
} good_options[] = {
    {{.expiry_ms = 0}, 30000, 26998},
    {{.expiry_ms = 3}, 3, 1},
    {{.expiry_ms = 4}, 4, 2},
    {{.expiry_ms = 99}, 99, 97},
    {{.expiry_ms = 100}, 100, 97},
    {{.expiry_ms = 30000}, 30000, 29698},
    {{.expiry_ms = DLOCK_EXPIRY_MAX_MS - 1}, 2591999999, 2566079998},
    {{.expiry_ms = DLOCK_EXPIRY_MAX_MS}, 2592000000, 2566079998},
    {{.retry_count = DLOCK_FOREVER}, 30000, 26998},
    {{.retry_count = INT32_MAX}, 30000, 26998},
    {{.wait_ms = DLOCK_FOREVER}, 30000, 26998},
    {{.wait_ms = 1}, 30000, 26998},
    {{.wait_ms = INT64_MAX}, 30000, 26998},
    {{.retry_count = DLOCK_FOREVER, .wait_ms = DLOCK_FOREVER}, 30000, 26998},
    {{.retry_delay_ms = INT32_MAX, .retry_jitter_ms = INT32_MAX}, 30000, 26998},
    {{.expiry_ms = 3, .no_fence = true}, 3, 1},
    {{.no_fence = true, .wait_ms = INT64_MAX}, 30000, 26998},
    {{.fail_open = true}, 30000, 26998},
    {{.no_queue = true}, 30000, 26998},
    {{.no_queue = true, .retry_count = INT32_MAX, .wait_ms = INT64_MAX}, 30000, 26998},
    {{.max_hold_ms = 1}, 30000, 26998},
    {{.max_hold_ms = INT64_MAX}, 30000, 26998},
};

TEST(a_value_at_its_limit_is_taken_as_it_is)
{
    static const int64_t clocks[] = {0, 1000000, INT64_C(1) << 62};
    dlock_factory *factory = open_in_world(URL, NULL);
    size_t i;
    for (i = 0; i < COUNT(good_options) * COUNT(clocks); i++) {
        const dlock_options *options = &good_options[i % COUNT(good_options)].options;
        dlock_lock lock = DLOCK_INIT;
        the_world.now = clocks[i / COUNT(good_options)];
        assert_yes(dlock_acquire(factory, &lock, "key", options), &lock);
        assert_int_equal(earth.px, good_options[i % COUNT(good_options)].px);
        assert_int_equal(dlock_remaining_ms(&lock),
                         good_options[i % COUNT(good_options)].remaining);
        assert_true(dlock_is_acquired(&lock));
        assert_false(dlock_is_degraded(&lock));
        assert_int_equal(dlock_fence(&lock), options->no_fence ? 0 : FENCE);
        the_world.now = dlocki_plus(the_world.now, dlock_remaining_ms(&lock) - 1);
        assert_int_equal(dlock_remaining_ms(&lock), 1);
        assert_true(dlock_is_acquired(&lock));
        the_world.now++;
        assert_int_equal(dlock_remaining_ms(&lock), 0);
        assert_false(dlock_is_acquired(&lock));
        the_world.now += 1000;
        assert_int_equal(dlock_remaining_ms(&lock), 0);   /* and never below */
        assert_yes(dlock_release(&lock), &lock);
    }
    close_world(factory);
}

/* Somebody holds it and lets go after some asks. A bound that overflowed would end at once. */
static const dlock_options patient[] = {
    {.wait_ms = DLOCK_FOREVER},
    {.wait_ms = INT64_MAX},
    {.wait_ms = INT64_MAX - 1},
    {.retry_count = DLOCK_FOREVER},
    {.retry_count = INT32_MAX},
    {.retry_count = DLOCK_FOREVER, .wait_ms = DLOCK_FOREVER},
    {.wait_ms = INT64_MAX, .retry_count = DLOCK_FOREVER},
    {.wait_ms = DLOCK_FOREVER, .retry_delay_ms = INT32_MAX},
    {.wait_ms = DLOCK_FOREVER, .retry_jitter_ms = INT32_MAX},
    {.wait_ms = DLOCK_FOREVER, .retry_delay_ms = INT32_MAX, .retry_jitter_ms = INT32_MAX},
    {.wait_ms = DLOCK_FOREVER, .no_fence = true},
};

TEST(the_longest_wait_is_not_the_shortest)
{
    static const int64_t clocks[] = {0, INT64_C(1) << 62, INT64_MAX - (INT64_C(1) << 40)};
    dlock_factory *factory = open_in_world(URL, NULL);
    size_t i;
    for (i = 0; i < COUNT(patient) * COUNT(clocks); i++) {
        dlock_options options = patient[i % COUNT(patient)];
        int64_t began = clocks[i / COUNT(patient)];
        dlock_lock lock = DLOCK_INIT;
        int64_t longest = 4 * ((options.retry_delay_ms > 0 ? options.retry_delay_ms : 250) +
                               (int64_t)options.retry_jitter_ms);
        options.no_queue = true;
        the_world.now = began;
        earth.asks = 0;
        earth.granted_after = 4;
        assert_yes(dlock_acquire(factory, &lock, "key", &options), &lock);
        assert_int_equal(earth.asks, 5);
        assert_true(the_world.now - began >= 4 * 50 && the_world.now - began <= longest);
        if (options.retry_jitter_ms == 0 && options.retry_delay_ms > 0) {
            assert_int_equal(the_world.now - began, longest);
        }
        assert_yes(dlock_release(&lock), &lock);
    }
    assert_int_equal(earth.tickets, 0);
    assert_int_equal(earth.subscriptions, 0);
    close_world(factory);
}

/* In line the second ask follows the first at once, and is no attempt: it writes the ticket. Whose
 * attempts are not counted only looks now and then after it, however slow a pace he has set. */
TEST(who_stands_in_line_rests_unless_his_attempts_are_counted)
{
    size_t i;
    for (i = 0; i < COUNT(patient); i++) {
        dlock_factory *factory = open_in_world(URL, NULL);
        const dlock_options *options = &patient[i];
        dlock_lock lock = DLOCK_INIT;
        bool counted = options->retry_count > 0;   /* and then none of them sets a pace */
        int64_t least = counted ? 50 : DLOCKI_LOOK_MS;
        int64_t most = counted ? 250 : DLOCKI_LOOK_MS;
        earth.granted_after = 4;
        assert_yes(dlock_acquire(factory, &lock, "key", options), &lock);
        assert_int_equal(earth.asks, 5);
        assert_int_equal(earth.tickets, 4);
        assert_int_equal(earth.subscriptions, 1);
        assert_in_range(the_world.now - 1000000, 3 * least, 3 * most);
        assert_yes(dlock_release(&lock), &lock);
        assert_int_equal(earth.tickets_back, 0);   /* the script took it */
        close_world(factory);
    }
}

TEST(a_wait_ends_when_it_must_whatever_the_clock_says)
{
    static const int64_t clocks[] = {0, 1000000, INT64_C(1) << 62, INT64_MAX - 1001};
    dlock_options options = {.wait_ms = 1000, .retry_delay_ms = 300};
    size_t i;
    for (i = 0; i < 2 * COUNT(clocks); i++) {
        dlock_factory *factory = open_in_world(URL, NULL);
        dlock_lock lock = DLOCK_INIT;
        options.no_queue = i % 2 == 1;
        the_world.now = clocks[i / 2];
        earth.granted_after = INT_MAX;
        assert_no(dlock_acquire(factory, &lock, "key", &options), &lock, DLOCK_TIMEOUT);
        assert_int_equal(the_world.now - clocks[i / 2], 1000);
        assert_int_equal(earth.asks, options.no_queue ? 4 : 5);
        check_holds_nothing(&lock);
        close_world(factory);
        assert_int_equal(earth.releases, options.no_queue ? 0 : 1);   /* of the place in line */
        assert_int_equal(earth.tickets_back, options.no_queue ? 0 : 1);
    }
}

TEST(near_the_end_of_time_nothing_can_be_promised)
{
    static const int64_t clocks[] = {INT64_MAX - 1, INT64_MAX - 300};
    static const dlock_options options[] = {
        {.expiry_ms = 0},
        {.expiry_ms = DLOCK_EXPIRY_MAX_MS},
        {.no_fence = true},
        {.fail_open = true},
    };
    size_t i;
    for (i = 0; i < COUNT(clocks) * COUNT(options); i++) {
        dlock_factory *factory = open_in_world(URL, NULL);
        dlock_lock lock = DLOCK_INIT;
        the_world.now = clocks[i / COUNT(options)];
        (void)dlock_acquire(factory, &lock, "key", &options[i % COUNT(options)]);
        assert_false(dlock_is_acquired(&lock));
        assert_int_equal(dlock_remaining_ms(&lock), 0);
        close_world(factory);
    }
}

/* A system that forbids its clocks says "never" for every instant. Calls end all the same, and
 * what was ours is not any more. */
TEST(without_a_clock_calls_end_and_nothing_is_ours)
{
    static const dlock_options options[] = {
        {.expiry_ms = 0},
        {.no_fence = true},
        {.fail_open = true},
        {.wait_ms = 1000},
        {.wait_ms = DLOCK_FOREVER, .retry_count = 3},
        {.retry_count = 3},
    };
    size_t i;
    for (i = 0; i < 2 * COUNT(options); i++) {
        dlock_factory *factory = open_in_world(URL, NULL);
        dlock_lock lock = DLOCK_INIT;
        bool held = i >= COUNT(options);
        if (held) {
            assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
        }
        the_world.now = INT64_MAX;
        if (!held) {
            (void)dlock_acquire(factory, &lock, "key", &options[i]);
        }
        assert_false(dlock_is_acquired(&lock));
        assert_int_equal(dlock_remaining_ms(&lock), 0);
        (void)dlock_extend(&lock, 0);
        assert_false(dlock_is_acquired(&lock));
        (void)dlock_release(&lock);
        check_holds_nothing(&lock);
        close_world(factory);
    }
}
