/* A prefix before every key, and dlock_key. The server's key "k:a" is the key "a" under "k:". */
#include "tests/engine/features/clients.h"

static char event_keys[200];

static void note_event_key(const dlock_event *event, void *user)
{
    size_t used = strlen(event_keys);
    (void)user;
    if (event->key != NULL) {
        (void)snprintf(event_keys + used, sizeof event_keys - used, "%.*s ", (int)event->key_length,
                       event->key);
    }
}

static dlock_factory *join_under(const char *prefix)
{
    event_keys[0] = 0;
    return join(NULL, &(dlock_config){.prefix = prefix, .on_event = note_event_key});
}

TEST(every_call_takes_a_key_without_the_prefix, SCENE)
{
    static const char *const keys[] = {"b", "a"};
    dlock_factory *factory = join_under("k:");
    dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
    dlock_lock other = DLOCK_INIT;
    dlock_info info = DLOCK_INIT;
    assert_yes(dlock_acquire_all(factory, locks, keys, 2, NULL), locks);
    assert_string_equal(dlock_key(&locks[0]), "k:b");
    assert_string_equal(world_holder(&the_world, "k:a"), dlock_owner(&locks[1]));
    assert_true(dlock_inspect(factory, "a", 0, NULL, NULL));
    assert_false(dlock_inspect(factory, "k:a", 0, NULL, NULL));
    assert_yes(dlock_watch(factory, &other, "a", &info, OPTIONS(.wait_ms = LEASE)), &other);
    assert_yes(dlock_adopt(factory, &other, "a", dlock_owner(&locks[1]), NULL), &other);
    assert_true(dlock_break(factory, "b", 0, NULL));
    assert_no(dlock_release(&locks[0]), &locks[0], DLOCK_LOST);
    assert_yes(dlock_release(&other), &other);
    dlock_forget(&locks[1]);
    assert_string_equal(event_keys, "a b a b a ");
}

TEST(a_program_without_the_prefix_shares_the_lock_and_its_queue, SCENE)
{
    static const int32_t modes[] = {WRITER, READER, 2};
    join_under("k:");
    for (int i = 0; i < 3; i++) {
        struct call *bare = crowd_take(&the_crowd, 0, "k:a", ONCE);
        struct call *prefixed =
            crowd_acquire(&the_crowd, 1, "a", OPTIONS(.wait_ms = AGES, .holders = modes[i]));
        run(SETTLE);
        assert_hands_over(SETTLE, bare, prefixed);
        bare = crowd_acquire(&the_crowd, 0, dlock_key(&prefixed->lock), PATIENT);
        run(SETTLE);
        prefixed->told = 0;
        assert_hands_over(SETTLE, prefixed, bare);
        leave(bare);
    }
}

TEST(the_config_overrides_the_prefix_of_the_url, SCENE)
{
    static const char *const rows[][2] = {{NULL, "\xff%:k"}, {"c%41:", "c%41:k"}, {"", "k"}};
    static char url[200];
    (void)snprintf(url, sizeof url, "%s?prefix=%%ff%%25:", the_world.url);
    for (int i = 0; i < 3; i++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_factory *factory = join(url, &(dlock_config){.prefix = rows[i][0]});
        assert_yes(dlock_acquire(factory, &lock, "k", NULL), &lock);
        assert_string_equal(dlock_key(&lock), rows[i][1]);
        assert_string_equal(world_holder(&the_world, rows[i][1]), dlock_owner(&lock));
        assert_yes(dlock_release(&lock), &lock);
    }
}

TEST(the_urls_of_a_quorum_have_one_prefix, SCENE)
{
    dlock_error error;
    dlock_factory *factory = dlock_open("/a /b?prefix=x /c /d?prefix=%78", NULL, &error);
    assert_string_equal(error.text, "");
    assert_string_equal(factory->url.prefix, "x");
    dlock_close(factory);
    assert_null(dlock_open("/a?prefix=x /b /c?prefix=xy", NULL, &error));
    assert_says(&error, "different prefixes. This is about URL 3");
}

TEST(the_prefix_and_the_key_share_the_longest_length, SCENE)
{
    static const size_t too_long[] = {3, DLOCK_KEY_MAX, SIZE_MAX};
    char prefix[DLOCK_KEY_MAX + 1] = "";
    dlock_lock lock = DLOCK_INIT;
    dlock_error error;
    memset(prefix, 'p', DLOCK_KEY_MAX);
    assert_null(dlock_open("redis://host", &(dlock_config){.prefix = prefix}, &error));
    assert_says(&error, "prefix is longer than 255 bytes");
    dlock_factory *factory = join_under(prefix + 2);
    assert_yes(dlock_acquire(factory, &lock, "ab", NULL), &lock);
    assert_int_equal(strlen(dlock_key(&lock)), DLOCK_KEY_MAX);
    assert_yes(dlock_release(&lock), &lock);
    for (int i = 0; i < 3; i++) {
        assert_no(dlock_acquire(factory, &lock, prefix, OPTIONS(.key_length = too_long[i])), &lock,
                  DLOCK_ARGUMENT);
        assert_says(dlock_why(&lock), "2 bytes, which is DLOCK_KEY_MAX minus the prefix");
    }
    assert_no(dlock_acquire(factory, &lock, "", NULL), &lock, DLOCK_ARGUMENT);
}

TEST(a_denied_right_names_the_patterns_for_the_prefix, SCENE)
{
    static const char *const rows[][2] = {
        {"app:", " need ~app:* and ~{app:* in"},
        {"{app}:", " need ~{app}:* in"},
        {"a*[\\? \n", " ~a\\*\\[\\\\\\???* and"},
        {"a-prefix-that-is-far-too-long-to-be-named-twice-in-the-text-of-one-error:",
         " ~PREFIX* and ~{PREFIX* in the ACL."}};
    for (int i = 0; i < 4; i++) {
        dlock_lock lock = DLOCK_INIT;
        dlock_factory *factory = join_under(rows[i][0]);
        world_answer(&the_world, ASK, "-NOPERM no permissions to access one of the keys\r\n");
        assert_no(dlock_acquire(factory, &lock, "k", NULL), &lock, DLOCK_REFUSED);
        assert_says(dlock_why(&lock), rows[i][1]);
    }
}

/* The user of the docs has both patterns, and still lacks some commands. */
TEST(a_denied_sharer_learns_that_it_needs_more_commands, SCENE)
{
    const dlock_options two = {.holders = 2};
    dlock_lock lock = DLOCK_INIT;
    dlock_factory *factory = join_under("app:");
    world_answer(&the_world, ASK, "-ERR ACL failure in script: no permissions to run 'zcount'\r\n");
    assert_no(dlock_acquire(factory, &lock, "k", &two), &lock, DLOCK_REFUSED);
    assert_says(dlock_why(&lock), "Several holders need more commands");
    assert_says(dlock_why(&lock), " need ~app:* and ~{app:* in the ACL.");
}

TEST(a_denied_key_that_is_cut_off_ends_with_dots, SCENE)
{
    dlock_lock lock = DLOCK_INIT;
    dlock_factory *factory = join_under("");
    world_answer(&the_world, ASK, "-NOPERM no permissions to access one of the keys\r\n");
    assert_no(dlock_acquire(factory, &lock, "0123456789abcdefghi", NULL), &lock, DLOCK_REFUSED);
    assert_says(dlock_why(&lock), "are 0123456789abcde..., {0123456789abcde...}:queue and");
}

TEST(the_stored_key_outlives_its_record_and_its_factory, SCENE)
{
    dlock_factory *factory = world_open(&the_world, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_lock moved = DLOCK_INIT;
    assert_string_equal(dlock_key(NULL), "");
    assert_string_equal(dlock_key(&lock), "");
    assert_true(dlock_acquire(factory, &lock, "long", NULL));
    const char *key = dlock_key(&lock);
    assert_true(dlock_release(&lock) && dlock_acquire(factory, &moved, "other", NULL));
    assert_string_equal(key, "long");
    assert_string_equal(dlock_key(&lock), "");
    assert_true(dlock_release(&moved) && dlock_acquire(factory, &lock, "lo", NULL));
    assert_string_equal(dlock_key(&lock), "lo");
    assert_true(dlock_move(&moved, &lock));
    key = dlock_key(&moved);
    dlock_close(factory);
    assert_string_equal(key, "lo");
    assert_string_equal(dlock_key(&moved), "");
}
