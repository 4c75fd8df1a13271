/* dlock_acquire_all and dlock_release_all with more keys than fit on a connection at once. */
#include "tests/engine/features/clients.h"

enum { MANY_KEYS = 100, FAR = 20, FAR_TRIP = 2 * FAR };

static const char *many_keys[MANY_KEYS];
static dlock_lock many[MANY_KEYS];

/* The server is far away, and the connection is up. The keys are m000 to m099. */
static int many_setup(void **state)
{
    static char names[MANY_KEYS][8];
    (void)scene_setup(state);
    for (int i = 0; i < MANY_KEYS; i++) {
        (void)snprintf(names[i], sizeof names[i], "m%03d", i);
        many_keys[i] = names[i];
    }
    the_world.latency_ms = FAR;
    works_again(first_factory(), "warm");
    return 0;
}

static int many_teardown(void **state)
{
    ghost_release_key(&the_world, "m000");
    ghost_release_key(&the_world, "m099");
    return scene_teardown(state);
}

#define MANY many_setup, many_teardown

static bool acquire_many(const dlock_options *options)
{
    return dlock_acquire_all(first_factory(), many, many_keys, MANY_KEYS, options);
}

TEST(free_keys_share_their_round_trips, MANY)
{
    for (int wait_ms = 0; wait_ms <= LEASE; wait_ms += LEASE) {
        int64_t began = the_world.now;
        assert_yes(acquire_many(OPTIONS(.wait_ms = wait_ms)), many);
        assert_int_equal(the_world.now - began, 3 * FAR_TRIP);
        assert_int_equal(world_key_count(&the_world), MANY_KEYS);
        assert_true(dlock_release_all(many, MANY_KEYS));
        assert_int_equal(the_world.now - began, 5 * FAR_TRIP);
        assert_int_equal(world_key_count(&the_world), 0);
    }
}

static void cancel_the_call(struct world *world)
{
    world_cancel(world, many);
}

/* The cancel comes during the probes, and during the wait. The program makes no further call. */
TEST(a_cancel_at_any_time_leaves_no_key_locked, MANY)
{
    ghost_hold(&the_world, "m099", AGES);
    for (int at = FAR; at < 5 * FAR_TRIP; at += FAR_TRIP) {
        world_at(&the_world, at, cancel_the_call);
        assert_no(acquire_many(OPTIONS(.wait_ms = LEASE)), many, DLOCK_CANCELLED);
        world_sleep(&the_world, FAR_TRIP);
        assert_int_equal(world_key_count(&the_world), 1);
        run(SETTLE + FAR_TRIP);
    }
}

TEST(a_failure_is_late_by_only_the_release, MANY)
{
    int64_t began = the_world.now;
    ghost_hold(&the_world, "m099", AGES);
    assert_no(acquire_many(OPTIONS(.wait_ms = 1000)), many, DLOCK_TIMEOUT);
    assert_in_range(the_world.now - began, 1000, 1001 + 2 * FAR_TRIP);
    assert_int_equal(world_key_count(&the_world), 1);
    assert_int_equal(stats_of(first_factory()).not_acquired, 1);
}

static void release_m050(struct world *world)
{
    assert_int_equal(world_key_count(world), 51);
    assert_int_equal(world_ticket_count(world), 1);
    ghost_release_key(world, "m050");
}

TEST(no_later_key_is_held_during_a_wait, MANY)
{
    ghost_hold(&the_world, "m050", AGES);
    world_at(&the_world, 1000, release_m050);
    assert_yes(acquire_many(OPTIONS(.wait_ms = LEASE)), many);
    assert_int_equal(stats_of(first_factory()).not_acquired, 0);
}

TEST(the_loser_of_the_first_key_touches_no_other, MANY)
{
    int before = the_world.served;
    ghost_hold(&the_world, "m000", AGES);
    assert_no(acquire_many(NULL), many, DLOCK_BUSY);
    assert_int_equal(the_world.served - before, 1);
}

TEST(a_single_attempt_outlasts_a_rivals_probe, MANY)
{
    ghost_hold(&the_world, "m099", 5 * FAR_TRIP);
    assert_yes(acquire_many(NULL), many);
    assert_true(dlock_release_all(many, MANY_KEYS));
    ghost_hold(&the_world, "m099", AGES);
    assert_no(acquire_many(OPTIONS(.fail_open = true)), many, DLOCK_BUSY);
    assert_says(dlock_why(many), "Only one attempt");
    assert_int_equal(stats_of(first_factory()).not_acquired, 1);
}

TEST(release_all_gives_each_handle_its_own_result, MANY)
{
    static const int codes[] = {DLOCK_OK,   DLOCK_LOST, DLOCK_ARGUMENT,
                                DLOCK_LOST, DLOCK_OK,   DLOCK_OK};
    dlock_lock mixed[COUNT(codes)] = {DLOCK_INIT};
    assert_true(dlock_acquire(first_factory(), &mixed[0], "a", NULL));
    mixed[1] = mixed[0];
    assert_true(dlock_acquire(first_factory(), &mixed[3], "lost", NULL));
    assert_true(dlock_acquire(join(NULL, NULL), &mixed[4], "elsewhere", NULL));
    assert_true(dlock_acquire(first_factory(), &mixed[5], "z", NULL));
    world_delete(&the_world, "lost");
    assert_false(dlock_release_all(mixed, COUNT(mixed)));
    for (size_t i = 0; i < COUNT(mixed); i++) {
        assert_int_equal(dlock_why(&mixed[i])->code, codes[i]);
        assert_false(dlock_is_acquired(&mixed[i]) || dlock_is_pending(&mixed[i]));
    }
    assert_int_equal(world_key_count(&the_world), 0);
    assert_true(dlock_release_all(NULL, 0));
    assert_false(dlock_release_all(NULL, 1));
}

TEST(release_all_frees_the_smallest_key_last, MANY)
{
    assert_true(
        dlock_acquire_all(first_factory(), many, (const char *[]){"ab", "a", "b"}, 3, NULL));
    const dlock_lock smallest = many[1];
    const char *owner = dlock_owner(&smallest);
    assert_true(dlock_release_all(many, 3));
    assert_string_equal(seen_last(RELEASE)->owner, owner);
}

TEST(release_all_waits_only_once_for_a_silent_server, MANY)
{
    assert_yes(acquire_many(NULL), many);
    int64_t began = the_world.now;
    server_stops(&the_world);
    assert_no(dlock_release_all(many, MANY_KEYS), many, DLOCK_UNREACHABLE);
    assert_true(the_world.now - began <= BOUND);
    server_goes_on(&the_world);
    run(BOUND);
    assert_int_equal(world_key_count(&the_world), 0);
}
