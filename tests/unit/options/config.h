/* Configurations that are invalid, and values at their limits. */

static char long_secret[DLOCKI_SECRET_MAX + 2];
static char long_name[DLOCKI_NAME_MAX + 2];

static void *some_alloc(size_t size, void *user)
{
    (void)size;
    (void)user;
    fail_msg("nothing is to be allocated");
    return NULL;
}

static void some_free(void *memory, void *user)
{
    (void)memory;
    (void)user;
    fail_msg("there is nothing to be freed");
}

static const struct {
    const char *says;
    dlock_config config;
} bad_configs[] = {
    {"timeout", {.connect_timeout_ms = -1}},
    {"timeout", {.connect_timeout_ms = INT32_MIN}},
    {"timeout", {.command_timeout_ms = -1}},
    {"timeout", {.command_timeout_ms = INT32_MIN}},
    {"timeout", {.connect_timeout_ms = -1, .command_timeout_ms = 1000}},
    {"timeout", {.replicas = 1, .replicas_timeout_ms = -1}},
    {"replicas", {.replicas = -2}},
    {"replicas", {.replicas = DLOCK_NO_REPLICAS, .replicas_timeout_ms = 100}},
    {"alloc", {.alloc = some_alloc}},
    {"alloc", {.free = some_free}},
    {"user", {.username = long_secret, .password = "pw"}},
    {"password", {.password = long_secret}},
    {"name", {.client_name = " "}},
    {"name", {.client_name = "a b"}},
    {"name", {.client_name = "a "}},
    {"name", {.client_name = "a\nb"}},
    {"name", {.client_name = "a\r\nFLUSHALL"}},
    {"name", {.client_name = "\t"}},
    {"name", {.client_name = "a\x01"}},
    {"name", {.client_name = "a\x7f"}},
    {"name", {.client_name = "a\x80"}},
    {"name", {.client_name = "\xff"}},
    {"name", {.client_name = long_name}},
    {"timeout", {.command_timeout_ms = -1, .alloc = some_alloc, .free = some_free}},
    {"name", {.client_name = "a b", .alloc = some_alloc, .free = some_free}},
};

TEST(a_bad_config_is_an_argument_and_nothing_is_allocated)
{
    size_t i;
    earth_begin();
    memset(long_secret, 'p', sizeof long_secret - 1);
    memset(long_name, 'n', sizeof long_name - 1);
    for (i = 0; i < COUNT(bad_configs); i++) {
        dlock_error error;
        memset(&error, 0x55, sizeof error);
        if (dlocki_open_in(&fake_kernel, &the_world, URL, &bad_configs[i].config, &error) != NULL) {
            fail_msg("row %u was accepted", (unsigned)i);
        }
        assert_int_equal(error.code, DLOCK_ARGUMENT);
        assert_int_equal(error.node, -1);
        assert_int_equal(error.os_errno, 0);
        check_text(error.text, __FILE__, __LINE__);
        assert_non_null(strstr(error.text, bad_configs[i].says));
        assert_null(dlocki_open_in(&fake_kernel, &the_world, URL, &bad_configs[i].config, NULL));
        assert_int_equal(the_world.open_wakes, 0);
        assert_int_equal(network_calls(), 0);
    }
}

TEST(a_config_at_its_limits_is_taken_as_it_is)
{
    dlock_config config = {.connect_timeout_ms = INT32_MAX, .command_timeout_ms = INT32_MAX};
    dlock_factory *factory;
    dlock_lock lock = DLOCK_INIT;
    memset(long_secret, 0, sizeof long_secret);
    memset(long_name, 0, sizeof long_name);
    memset(long_secret, 'p', DLOCKI_SECRET_MAX);
    memset(long_name, '~', DLOCKI_NAME_MAX);
    config.username = long_secret;
    config.password = long_secret;
    config.client_name = long_name;
    factory = open_in_world("redis://localhost/7", &config);
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_int_equal(earth.commands, 5);   /* AUTH, SELECT, CLIENT SETNAME, ask and count */
    assert_int_equal(the_world.sends, 1);
    assert_string_equal(factory->client_name, long_name);
    assert_int_equal(factory->url.username_length, DLOCKI_SECRET_MAX);
    assert_int_equal(factory->url.password_length, DLOCKI_SECRET_MAX);
    assert_yes(dlock_release(&lock), &lock);
    close_world(factory);
    config.client_name = "";   /* none */
    factory = open_in_world(URL, &config);
    assert_string_equal(factory->client_name, "");
    close_world(factory);
    config.connect_timeout_ms = 1;
    config.command_timeout_ms = 1;
    factory = open_in_world(URL, &config);
    assert_int_equal(factory->connect_timeout_ms, 1);
    assert_int_equal(factory->command_timeout_ms, 1);
    close_world(factory);
}

TEST(the_symbol_for_other_languages_opens_a_factory)
{
    const dlock_config config = {.command_timeout_ms = 7};
    dlock_error error;
    dlock_factory *factory = dlocki_plain(URL, &config, &error);
    assert_int_equal(error.code, DLOCK_OK);
    assert_int_equal(factory->command_timeout_ms, 7);
    dlock_close(factory);
}

TEST(a_header_that_was_compiled_otherwise_is_noticed)
{
    dlock_error error;
    dlock_factory *factory;
    assert_null(
        dlocki_open(URL, NULL, &error, sizeof(dlock_lock) + DLOCK_KEY_MAX + 8, DLOCK_VERSION));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    check_text(error.text, __FILE__, __LINE__);
    assert_null(
        dlocki_open(URL, NULL, &error, sizeof(dlock_lock) + DLOCK_KEY_MAX, DLOCK_VERSION + 1));
    assert_int_equal(error.code, DLOCK_ARGUMENT);
    assert_null(dlocki_open(URL, NULL, NULL, 0, 0));
    factory = dlocki_open(URL, NULL, &error, sizeof(dlock_lock) + DLOCK_KEY_MAX, DLOCK_VERSION);
    assert_non_null(factory);
    assert_int_equal(error.code, DLOCK_OK);
    assert_string_equal(error.text, "");
    dlock_close(factory);
}

TEST(an_older_header_of_the_same_soname_is_accepted)
{
    const size_t size = sizeof(dlock_lock) + DLOCK_KEY_MAX;
    const int later = 121314;
    dlock_error error;

    assert_true(dlocki_header_check(DLOCKI_SONAME_SINCE, later, size, &error));
    assert_true(dlocki_header_check(later - 1, later, size, &error));

    assert_false(dlocki_header_check(DLOCKI_SONAME_SINCE - 1, later, size, &error));
    assert_false(dlocki_header_check(10400, later, size, &error));
    assert_non_null(strstr(error.text, "dlock.h 1.4.0,"));
    assert_non_null(strstr(error.text, "version 12.13.14. Compile this file"));

    assert_false(dlocki_header_check(later + 1, later, size, &error));
    assert_non_null(strstr(error.text, "Upgrade"));

    assert_false(dlocki_header_check(later, later, size + 1, &error));
    assert_non_null(strstr(error.text, "DLOCK_KEY_MAX is 256."));
}
