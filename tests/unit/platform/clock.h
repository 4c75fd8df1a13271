/* The clock, and arithmetic with times. */

/* More than a signed 32-bit number holds, if time_t has room for it. */
#define MANY_SECONDS (sizeof(time_t) > 4 ? INT64_C(4000000000) : INT32_MAX)

TEST(the_clock_counts_suspend_and_is_not_the_walls)
{
    static const struct {
        int fails;
        time_t seconds;
        long nanoseconds;
        int calls;
        int64_t now;
    } clocks[] = {
        {0, 0, 0, 1, 0},
        {0, 0, 999999, 1, 0},   /* rounded down */
        {0, 0, 1000000, 1, 1},
        {0, 1, 999999999, 1, 1999},
        {0, MANY_SECONDS, 5000000, 1, MANY_SECONDS * 1000 + 5},
        {1, 12, 345678901, 2, 12345},
        {2, 12, 345678901, 2, DLOCKI_NEVER},
    };
    size_t i;
    for (i = 0; i < COUNT(clocks); i++) {
        int64_t now;
        memset(&fake_time, 0, sizeof fake_time);
        fake_time.on = true;
        fake_time.fails = clocks[i].fails;
        fake_time.at.tv_sec = clocks[i].seconds;
        fake_time.at.tv_nsec = clocks[i].nanoseconds;
        now = dlocki_now(NULL);
        real_system();
        assert_true(now == clocks[i].now);
        assert_int_equal(fake_time.calls, clocks[i].calls);
        assert_int_equal(fake_time.asked[0], CLOCK_BOOTTIME);
        if (clocks[i].calls > 1) {
            assert_int_equal(fake_time.asked[1], CLOCK_MONOTONIC);
        }
    }
}

TEST(the_clock_never_goes_back)
{
    struct timespec wall;
    int64_t before = dlocki_now(NULL);
    int64_t began = before;
    int i;
    for (i = 0; i < 100000; i++) {
        int64_t now = dlocki_now(NULL);
        assert_true(now >= before);
        before = now;
    }
    pause_ms(30);
    before = dlocki_now(NULL);
    assert_true(before - began >= 29);
    assert_int_equal(clock_gettime(CLOCK_BOOTTIME, &wall), 0);
    assert_in_range(before, 1, (int64_t)wall.tv_sec * 1000 + 1000);
}

/* ----------------------------------------------------------------------------------- arithmetic */

TEST(sums_of_instants_saturate)
{
    static const struct {
        int64_t a;
        int64_t b;
        int64_t sum;
    } sums[] = {
        {0, 0, 0},
        {1, 2, 3},
        {5, -3, 2},
        {5, -5, 0},
        {0, INT64_MAX, INT64_MAX},
        {1, INT64_MAX, INT64_MAX},
        {INT64_MAX, 0, INT64_MAX},
        {INT64_MAX, 1, INT64_MAX},
        {INT64_MAX, INT64_MAX, INT64_MAX},
        {INT64_MAX - 1, 1, INT64_MAX},
        {INT64_MAX - 1, 2, INT64_MAX},
        {INT64_MAX - 2, 1, INT64_MAX - 1},
        {INT64_MAX, -1, INT64_MAX - 1},
        {INT64_MAX, -INT64_MAX, 0},
        {INT64_MAX, INT64_MIN, -1},
        {0, INT64_MIN, INT64_MIN},
        {-1, INT64_MIN, INT64_MIN},
        {-1, INT64_MAX, INT64_MAX - 1},
        {INT64_MIN, INT64_MAX, -1},
        {INT64_MIN, -1, INT64_MIN},
        {INT64_MIN, INT64_MIN, INT64_MIN},
        {INT64_MIN, 0, INT64_MIN},
        {INT64_C(1) << 62, INT64_C(1) << 62, INT64_MAX},
        {INT64_C(1) << 62, (INT64_C(1) << 62) - 1, INT64_MAX},
        {INT64_C(1) << 62, (INT64_C(1) << 62) - 2, INT64_MAX - 1},
    };
    size_t i;
    for (i = 0; i < COUNT(sums); i++) {
        assert_true(dlocki_plus(sums[i].a, sums[i].b) == sums[i].sum);
        if (sums[i].a >= 0 && sums[i].b >= 0) {
            assert_true(dlocki_plus(sums[i].b, sums[i].a) == sums[i].sum);
        }
    }
    assert_true(dlocki_least(INT64_MIN, INT64_MAX) == INT64_MIN);
    assert_true(dlocki_least(INT64_MAX, INT64_MIN) == INT64_MIN);
    assert_true(dlocki_least(3, 3) == 3);
    assert_true(dlocki_most(INT64_MIN, INT64_MAX) == INT64_MAX);
    assert_true(dlocki_most(INT64_MAX, INT64_MIN) == INT64_MAX);
    assert_true(dlocki_most(-1, 0) == 0);
}

TEST(the_drift_is_one_percent_and_two_milliseconds)
{
    static const int64_t drifts[][2] = {
        {0, 2},   {1, 2},   {99, 2},      {100, 3},
        {199, 3}, {200, 4}, {30000, 302}, {DLOCK_EXPIRY_MAX_MS, 25920002},
    };
    size_t i;
    int64_t expiry;
    for (i = 0; i < COUNT(drifts); i++) {
        assert_int_equal(dlocki_drift_ms(drifts[i][0]), drifts[i][1]);
    }
    for (expiry = -5; expiry < 1000; expiry++) {
        assert_int_equal(dlocki_expiry_is_legal(expiry), expiry >= 3);
    }
    assert_true(dlocki_expiry_is_legal(DLOCK_EXPIRY_MAX_MS));
    assert_false(dlocki_expiry_is_legal(DLOCK_EXPIRY_MAX_MS + 1));
    assert_false(dlocki_expiry_is_legal(INT64_MAX));
    assert_false(dlocki_expiry_is_legal(INT64_MIN));
}
