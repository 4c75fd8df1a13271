/* Which allocator a factory uses, when it allocates, and what it wipes. */

enum { BLOCKS = 2 };   /* the factory, and its acks */

typedef struct purse {
    int taken;
    int given_back;
    int refuse;      /* how many are still to be refused */
    size_t sizes[BLOCKS];
    void *blocks[BLOCKS];
    size_t dirty;    /* bytes that were not zero when they came back */
} purse;

static void *purse_alloc(size_t size, void *user)
{
    purse *from = (purse *)user;
    if (from->refuse > 0) {
        from->refuse--;
        return NULL;
    }
    assert_true(from->taken < BLOCKS);
    void *memory = malloc(size);
    assert_non_null(memory);
    from->sizes[from->taken] = size;
    from->blocks[from->taken++] = memory;
    return memset(memory, 0x55, size);
}

static void purse_free(void *memory, void *user)
{
    purse *to = (purse *)user;
    size_t i;
    assert_non_null(memory);
    const int block = memory != to->blocks[0];
    assert_ptr_equal(memory, to->blocks[block]);
    to->given_back++;
    for (i = 0; i < to->sizes[block]; i++) {
        to->dirty += ((const unsigned char *)memory)[i] != 0;
    }
    free(memory);
}

/* Every way out of dlock_open gives back what was taken. */
TEST(the_configs_alloc_and_free_are_used_and_balanced)
{
    static const struct {
        const char *url;
        bool no_random;
        bool no_wake_fd;
        int refuse;
        int code;
        int os_errno;
    } ways[] = {
        {URL, false, false, 0, DLOCK_OK, 0},
        {"unix:///path", false, false, 0, DLOCK_OK, 0},
        {"http://nonsense", false, false, 0, DLOCK_ARGUMENT, 0},
        {NULL, false, false, 0, DLOCK_ARGUMENT, 0},
        {"redis://me@host", false, false, 0, DLOCK_ARGUMENT, 0},
        {URL, true, false, 0, DLOCK_UNREACHABLE, 0},
        {URL, false, true, 0, DLOCK_UNREACHABLE, EMFILE},
        {URL, false, false, 1, DLOCK_MEMORY, ENOMEM},
    };
    size_t i;
    for (i = 0; i < COUNT(ways); i++) {
        purse ours = {.refuse = ways[i].refuse};
        dlock_config config = {.alloc = purse_alloc, .free = purse_free, .user = &ours};
        dlock_error error;
        dlock_factory *factory;
        earth_begin();
        the_world.no_random = ways[i].no_random;
        the_world.no_descriptors = ways[i].no_wake_fd;
        factory = dlocki_open_in(&fake_kernel, &the_world, ways[i].url, &config, &error);
        assert_int_equal(factory != NULL, ways[i].code == DLOCK_OK);
        assert_int_equal(error.code, ways[i].code);
        assert_int_equal(error.os_errno, ways[i].os_errno);
        assert_int_equal(ours.taken > 0, ways[i].refuse == 0);
        if (ways[i].code != DLOCK_OK) {
            check_text(error.text, __FILE__, __LINE__);
        } else {
            assert_int_equal(ours.given_back, 0);
            assert_ptr_equal(factory, ours.blocks[0]);
            assert_int_equal(ours.taken, BLOCKS);
            assert_true(ours.sizes[0] == sizeof *factory);
        }
        dlock_close(factory);
        assert_int_equal(ours.given_back, ours.taken);
        assert_int_equal(ours.dirty, 0);
        assert_int_equal(the_world.open_wakes, 0);
        assert_int_equal(network_calls(), 0);
    }
}

/* Pieces that are taken, until one is refused. */
struct pieces {
    int out;
    int taken;
    int refused;     /* this one is, counted from 1 */
};

static void *piece_alloc(size_t size, void *user)
{
    struct pieces *pieces = (struct pieces *)user;
    pieces->taken++;
    pieces->out += pieces->taken != pieces->refused;
    return pieces->taken != pieces->refused ? malloc(size) : NULL;
}

static void piece_free(void *memory, void *user)
{
    ((struct pieces *)user)->out--;
    free(memory);
}

TEST(sentinels_and_replicas_take_three_pieces_of_memory)
{
    struct pieces pieces;
    dlock_config config = {
        .replicas = 1, .alloc = piece_alloc, .free = piece_free, .user = &pieces};
    earth_begin();
    for (int refused = 0; refused <= 4; refused++) {
        dlock_factory *factory;
        dlock_error error;
        pieces = (struct pieces){.refused = refused};
        factory = dlocki_open_in(&fake_kernel, &the_world, "sentinel://host/name", &config, &error);
        assert_int_equal(factory != NULL, refused == 0);
        assert_int_equal(error.code, refused == 0 ? DLOCK_OK : DLOCK_MEMORY);
        assert_int_equal(pieces.taken, refused == 0 ? 4 : refused);
        dlock_close(factory);
        assert_int_equal(pieces.out, 0);
        assert_int_equal(the_world.open_wakes, 0);
    }
}

TEST(who_has_a_password_for_sentinels_needs_a_url_with_some)
{
    static const dlock_config configs[] = {{.sentinel_username = "me"},
                                           {.sentinel_password = "pw"}};
    earth_begin();
    for (size_t i = 0; i < COUNT(configs); i++) {
        dlock_error error;
        assert_null(dlocki_open_in(&fake_kernel, &the_world, URL, &configs[i], &error));
        assert_int_equal(error.code, DLOCK_ARGUMENT);
        assert_non_null(strstr(error.text, "sentinels"));
    }
}

TEST(nothing_is_allocated_between_the_first_connection_and_close)
{
    purse ours = {.taken = 0};
    dlock_config config = {.alloc = purse_alloc, .free = purse_free, .user = &ours};
    dlock_factory *factory = open_in_world(URL, &config);
    dlock_lock lock = DLOCK_INIT;
    unsigned before;
    int i;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_yes(dlock_release(&lock), &lock);
    before = allocations;
    for (i = 0; i < 2000; i++) {
        dlock_options options = {.no_fence = i % 2 == 1, .wait_ms = i % 3};
        if (!dlock_acquire(factory, &lock, "key", &options) || !dlock_extend(&lock, 40000) ||
            !dlock_release(&lock)) {
            fail_msg("%s", dlock_why(&lock)->text);
        }
    }
    assert_int_equal(allocations, before);
    assert_int_equal(ours.taken, BLOCKS);
    assert_int_equal(ours.given_back, 0);
    close_world(factory);
    assert_int_equal(ours.given_back, BLOCKS);
}

/* Neither the factory's memory nor what hiredis gives back holds a password or an owner. */
TEST(a_secret_is_wiped_before_memory_is_given_back)
{
    static const char *const says[] = {
        "+OK\r\n",
        "-ERR unknown command 'AUTH', with args beginning with: '" MARKER "' '" MARKER "' \r\n",
        NULL,   /* a long one */
    };
    static char longer[2000];
    size_t i;
    memset(longer, 'x', sizeof longer - 3);
    memcpy(longer, "-ERR " MARKER " " MARKER, 18);
    memcpy(longer + 900, MARKER, 6);
    memcpy(longer + sizeof longer - 3, "\r\n", 3);
    for (i = 0; i < COUNT(says); i++) {
        purse ours = {.taken = 0};
        dlock_config config = {.alloc = purse_alloc, .free = purse_free, .user = &ours};
        dlock_factory *factory;
        dlock_lock lock = DLOCK_INIT;
        factory = open_in_world("redis://" MARKER ":" MARKER "@host", &config);
        earth.auth_says = says[i] != NULL ? says[i] : longer;
        leaks = 0;
        look_for_marker = true;
        if (dlock_acquire(factory, &lock, "key", NULL)) {
            assert_int_equal(i, 0);
            assert_yes(dlock_release(&lock), &lock);
        } else {
            assert_code(&lock, DLOCK_REFUSED);
            assert_null(strstr(dlock_why(&lock)->text, MARKER));
        }
        close_world(factory);
        look_for_marker = false;
        assert_int_equal(ours.dirty, 0);
        assert_int_equal(leaks, 0);
        assert_null(memmem(&lock, sizeof lock, MARKER, sizeof MARKER - 1));
        assert_null(memmem(&lock, sizeof lock, "dl1-", 4));
    }
}
