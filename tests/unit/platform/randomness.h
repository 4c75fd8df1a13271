/* Where random bytes come from, and the owners that are made of them. */

#define GIVES(...) {{__VA_ARGS__}, (int)(sizeof((int[]){__VA_ARGS__}) / sizeof(int)), 0, 0}

typedef struct random_case {
    const char *name;
    source getrandom;
    source open;
    source read;
    bool answer;
    int getrandom_calls;
    int opened;
} random_case;

/* 32 bytes are wanted. */
static const random_case random_cases[] = {
    {"at once", GIVES(ALL), GIVES(-EIO), GIVES(-EIO), true, 1, 0},
    {"interrupted", GIVES(-EINTR, ALL), GIVES(-EIO), GIVES(-EIO), true, 2, 0},
    {"interrupted often", GIVES(-EINTR, -EINTR, -EINTR, -EINTR, ALL), GIVES(-EIO), GIVES(-EIO),
     true, 5, 0},
    {"short", GIVES(1, 7, ALL), GIVES(-EIO), GIVES(-EIO), true, 3, 0},
    {"byte by byte", GIVES(1), GIVES(-EIO), GIVES(-EIO), true, 32, 0},
    {"all but one", GIVES(31, -EINTR, ALL), GIVES(-EIO), GIVES(-EIO), true, 3, 0},
    {"short and interrupted", GIVES(5, -EINTR, 5, -EINTR, ALL), GIVES(-EIO), GIVES(-EIO), true, 5,
     0},

    {"not there", GIVES(-ENOSYS), GIVES(0), GIVES(ALL), true, 1, 1},
    {"forbidden", GIVES(-EPERM), GIVES(0), GIVES(ALL), true, 1, 1},
    {"would block", GIVES(-EAGAIN), GIVES(0), GIVES(ALL), true, 1, 1},
    {"nothing", GIVES(0), GIVES(0), GIVES(ALL), true, 1, 1},
    {"half, then forbidden", GIVES(16, -EPERM), GIVES(0), GIVES(ALL), true, 2, 1},
    {"interrupted, then not there", GIVES(-EINTR, -ENOSYS), GIVES(0), GIVES(ALL), true, 2, 1},
    {"device: interrupted open", GIVES(-ENOSYS), GIVES(-EINTR, -EINTR, 0), GIVES(ALL), true, 1, 1},
    {"device: interrupted read", GIVES(-ENOSYS), GIVES(0), GIVES(-EINTR, ALL), true, 1, 1},
    {"device: short", GIVES(-ENOSYS), GIVES(0), GIVES(1, 2, 3, ALL), true, 1, 1},
    {"device: byte by byte", GIVES(-EPERM), GIVES(0), GIVES(1), true, 1, 1},
    {"device: short and interrupted", GIVES(-ENOSYS), GIVES(0), GIVES(3, -EINTR, 3, -EINTR, ALL),
     true, 1, 1},

    {"no device", GIVES(-ENOSYS), GIVES(-ENOENT), GIVES(ALL), false, 1, 0},
    {"device forbidden", GIVES(-EPERM), GIVES(-EACCES), GIVES(ALL), false, 1, 0},
    {"no descriptor", GIVES(-ENOSYS), GIVES(-EMFILE), GIVES(ALL), false, 1, 0},
    {"half, and no device", GIVES(16, -EPERM), GIVES(-ENOENT), GIVES(ALL), false, 2, 0},
    {"all but one, and no device", GIVES(31, -EPERM), GIVES(-ENOENT), GIVES(ALL), false, 2, 0},
    {"device: end", GIVES(-ENOSYS), GIVES(0), GIVES(0), false, 1, 1},
    {"device: end after half", GIVES(-ENOSYS), GIVES(0), GIVES(16, 0), false, 1, 1},
    {"device: end before the last", GIVES(-ENOSYS), GIVES(0), GIVES(31, 0), false, 1, 1},
    {"device: broken", GIVES(-ENOSYS), GIVES(0), GIVES(-EIO), false, 1, 1},
    {"device: broken after half", GIVES(-ENOSYS), GIVES(0), GIVES(16, -EIO), false, 1, 1},
    {"device: interrupted, broken", GIVES(-ENOSYS), GIVES(0), GIVES(-EINTR, -EIO), false, 1, 1},
};

static void fake_system(const source *getrandom_does, const source *open_does,
                        const source *read_does)
{
    memset(&fake, 0, sizeof fake);
    fake.on = true;
    fake.getrandom = *getrandom_does;
    fake.open = *open_does;
    fake.read = *read_does;
}

static void real_system(void)
{
    fake.on = false;
    fake_time.on = false;
}

static void stop_the_clock_at(int64_t ns)
{
    memset(&fake_time, 0, sizeof fake_time);
    fake_time.on = true;
    fake_time.at.tv_sec = (time_t)(ns / 1000000000);
    fake_time.at.tv_nsec = (long)(ns % 1000000000);
}

/* Each byte is one that a source gave, in order, and no byte beside them is touched. */
TEST(randomness_comes_from_the_kernel_or_not_at_all)
{
    size_t i;
    for (i = 0; i < COUNT(random_cases); i++) {
        const random_case *is = &random_cases[i];
        unsigned char bytes[34];
        bool answer;
        size_t at;
        memset(bytes, 0xee, sizeof bytes);
        fake_system(&is->getrandom, &is->open, &is->read);
        stop_the_clock_at(0);
        answer = dlocki_random(NULL, bytes + 1, 32);
        real_system();
        if (answer != is->answer) {
            fail_msg("%s: %d", is->name, answer);
        }
        for (at = 1; answer && at <= 32; at++) {
            if (bytes[at] != at) {
                fail_msg("%s: byte %u was given by nobody", is->name, (unsigned)at);
            }
        }
        assert_int_equal(bytes[0], 0xee);
        assert_int_equal(bytes[33], 0xee);
        assert_int_equal(fake.getrandom.calls, is->getrandom_calls);
        assert_int_equal(fake.opened, is->opened);
        assert_int_equal(fake.closes, is->opened);   /* no descriptor is left */
        assert_int_equal(fake.flags_wrong, 0);
    }
}

TEST(no_bytes_need_no_randomness)
{
    static const source nothing = GIVES(-ENOSYS);
    unsigned char byte = 0xee;
    fake_system(&nothing, &nothing, &nothing);
    assert_true(dlocki_random(NULL, &byte, 0));
    real_system();
    assert_int_equal(fake.getrandom.calls, 0);
    assert_int_equal(byte, 0xee);
}

static const source works = GIVES(ALL);
static const source fails = GIVES(-ENOSYS);
static const source absent = GIVES(-ENOENT);

/* Draws `count` bytes, which the kernel numbers from 1. No byte beside them may be touched. */
static void draw_at(int64_t ns, const source *getrandom_does, unsigned char *to, size_t count)
{
    unsigned char bytes[16];
    memset(bytes, 0xee, sizeof bytes);
    fake_system(getrandom_does, &works, &works);
    stop_the_clock_at(ns);
    const bool answer = dlocki_random(NULL, bytes + 1, count);
    real_system();

    assert_true(answer);
    assert_int_equal(fake_time.asked[0], CLOCK_BOOTTIME);
    assert_true(bytes[0] == 0xee && bytes[count + 1] == 0xee);
    memcpy(to, bytes + 1, count);
}

TEST(copies_of_a_machine_draw_different_bytes_from_the_same_kernel)
{
    const source *const sources[] = {&works, &fails};
    for (size_t i = 0; i < COUNT(sources); i++) {
        for (size_t count = 1; count <= 12; count++) {
            unsigned char first[12];
            unsigned char later[12];
            draw_at(5, sources[i], first, count);
            draw_at(6, sources[i], later, count);
            assert_memory_not_equal(first, later, count);
            draw_at(5 + 1000000000, sources[i], later, count);
            assert_true(count == 1 || memcmp(first, later, count) != 0);
        }
    }
}

TEST(without_randomness_nothing_is_opened)
{
    dlock_error error;
    int before = descriptors();
    fake_system(&fails, &absent, &works);
    assert_null(dlock_open("redis://host", NULL, &error));
    real_system();
    assert_int_equal(error.code, DLOCK_UNREACHABLE);
    check_text(error.text, __FILE__, __LINE__);
    assert_non_null(strstr(error.text, "random"));
    assert_int_equal(descriptors(), before);
    fake_system(&fails, &works, &works);   /* the device will do */
    {
        dlock_factory *factory = dlock_open("redis://host", NULL, &error);
        real_system();
        assert_non_null(factory);
        assert_int_equal(error.code, DLOCK_OK);
        dlock_close(factory);
    }
    assert_int_equal(descriptors(), before);
}

/* An owner is drawn for every attempt: when the kernel stops giving, so do the attempts. */
TEST(without_randomness_nothing_is_asked_for)
{
    dlock_factory *factory = open_factory(MISSING_SOCKET_URL, NULL);
    dlock_options options = {.expiry_ms = 30000, .wait_ms = 5000};   /* no thread sees the fakes */
    dlock_lock lock = DLOCK_INIT;
    fake_system(&fails, &absent, &works);
    assert_no(dlock_acquire(factory, &lock, "key", &options), &lock, DLOCK_UNREACHABLE);
    real_system();
    assert_non_null(strstr(dlock_why(&lock)->text, "random"));
    assert_false(has_record(&lock));
    assert_string_equal(lock._grant.owner, "");
    assert_int_equal(factory->node.debts.count, 0);
    assert_int_equal(factory->node.link.failures, 0);   /* it did not even try to connect */
    assert_no(dlock_acquire(factory, &lock, "key", NULL), &lock, DLOCK_UNREACHABLE);
    assert_null(strstr(dlock_why(&lock)->text, "random"));
    dlock_close(factory);
}

TEST(a_secret_is_wiped_whole)
{
    char secret[] = {'a', 'b', 'c', 'd'};
    dlocki_wipe(secret, 3);
    assert_memory_equal(secret, "\0\0\0d", sizeof secret);
}

/* --------------------------------------------------------------------------------------- owners */

enum { OWNERS = 100000, CHILDREN = 8, CHILD_OWNERS = 2000 };

typedef char owner_text[DLOCKI_OWNER_LENGTH + 1];

static void draw(dlock_factory *factory, owner_text to)
{
    dlocki_record lock = DLOCK_INIT;
    if (!dlocki_owner_draw(factory, &lock)) {
        abort();
    }
    memcpy(to, lock._owner, sizeof lock._owner);
}

static int compare_owners(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(owner_text));
}

static void check_all_differ(owner_text *owners, size_t count)
{
    size_t i;
    for (i = 0; i < count; i++) {
        assert_int_equal(strlen(owners[i]), DLOCKI_OWNER_LENGTH);
        assert_memory_equal(owners[i], "dl1-", 4);
        assert_int_equal(strspn(owners[i] + 4, "0123456789abcdef"), 32);
    }
    qsort(owners, count, sizeof *owners, compare_owners);
    for (i = 1; i < count; i++) {
        if (compare_owners(owners[i - 1], owners[i]) == 0) {
            fail_msg("%s was drawn twice", owners[i]);
        }
    }
}

TEST(no_two_owners_are_alike)
{
    owner_text *owners = (owner_text *)calloc(OWNERS, sizeof *owners);
    dlock_factory *factories[2];
    size_t i;
    assert_non_null(owners);
    for (i = 0; i < 2; i++) {
        factories[i] = open_factory("redis://host", NULL);
    }
    for (i = 0; i < OWNERS; i++) {
        draw(factories[i % 2], owners[i]);
        assert_memory_equal(owners[i] + 4, factories[i % 2]->id, 16);
    }
    assert_string_not_equal(factories[0]->id, factories[1]->id);
    check_all_differ(owners, OWNERS);
    dlock_close(factories[0]);
    dlock_close(factories[1]);
    free(owners);
}

static owner_text *shared;

static int draw_in_a_child(void *argument)
{
    int number = *(const int *)argument;
    dlock_factory *factory = dlock_open("redis://host", NULL, NULL);
    int i;
    child_check(factory != NULL);
    for (i = 0; i < CHILD_OWNERS; i++) {
        draw(factory, shared[number * CHILD_OWNERS + i]);
    }
    dlock_close(factory);
    return 0;
}

/* A child opens a factory of its own: its owners are new, although its memory is the parent's. */
TEST(no_two_owners_are_alike_over_forks)
{
    const size_t count = (CHILDREN + 1) * CHILD_OWNERS;
    dlock_factory *factory = open_factory("redis://host", NULL);
    pid_t pids[CHILDREN];
    int i;
    shared = (owner_text *)shared_memory(count * sizeof *shared);
    for (i = 0; i < CHILDREN; i++) {
        pids[i] = child_start(draw_in_a_child, &i);
    }
    for (i = 0; i < CHILD_OWNERS; i++) {
        draw(factory, shared[CHILDREN * CHILD_OWNERS + i]);
    }
    for (i = 0; i < CHILDREN; i++) {
        assert_int_equal(child_wait(pids[i]), 0);
    }
    check_all_differ(shared, count);
    dlock_close(factory);
}

static int use_the_parents_factory(void *argument)
{
    dlock_factory *factory = (dlock_factory *)argument;
    dlock_lock lock = DLOCK_INIT;
    child_check(!dlock_acquire(factory, &lock, "key", NULL));
    child_check(dlock_why(&lock)->code == DLOCK_ARGUMENT);
    child_check(factory->handles.arrivals == 0);   /* it has drawn no owner */
    dlock_close(factory);
    return 0;
}

/* With the parent's factory its owners would have the parent's id. */
TEST(a_child_draws_no_owner_from_its_parents_factory)
{
    dlock_factory *factory = open_factory(MISSING_SOCKET_URL, NULL);
    assert_int_equal(child_wait(child_start(use_the_parents_factory, factory)), 0);
    dlock_close(factory);
}

static bool give_known_bytes(void *context, unsigned char *bytes, size_t count)
{
    static const unsigned char known[] = {0x00, 0x01, 0x7f, 0x80, 0x9a, 0xbc, 0xde, 0xff};
    (void)context;
    assert_int_equal(count, sizeof known);
    memcpy(bytes, known, sizeof known);
    return true;
}

TEST(an_owner_is_written_in_lower_case_hex)
{
    static const dlocki_kernel kernel = {.random = give_known_bytes};
    static dlock_factory factory = {.id = "0123456789abcdef", .kernel = &kernel};
    owner_text owner;
    draw(&factory, owner);
    assert_string_equal(owner, "dl1-0123456789abcdef00017f809abcdeff");
}
