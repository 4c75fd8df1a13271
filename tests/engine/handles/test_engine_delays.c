/* A delayed release may run although its call has failed. Until its delay has passed, only an
 * explicit release frees the lock. */
#include "tests/engine/cluster/cluster.h"
#include "tests/engine/quorum/quorum.h"

enum { DELAY = 10 * LEASE };
enum setup { ONE_SERVER, SHARED, SCRIPTLESS, CLUSTER, QUORUM, SETUPS };

/* Returns the options for a lock in that set-up. */
static dlock_options setup_begin(enum setup setup)
{
    if (setup == QUORUM) {
        quorum_begin("...", 1);
    } else if (setup == CLUSTER) {
        cluster_begin(1);
    } else {
        crowd_begin(1, LATENCY)->meddled = true;
        struct model_switches *switches = world_switches(&the_world);
        switches->no_scripts = switches->has_set_ifeq = switches->has_delifeq = setup == SCRIPTLESS;
    }
    return (dlock_options){.expiry_ms = LEASE,
                           .holders = setup == SHARED ? DLOCK_SHARED : 0,
                           .no_fence = setup == SCRIPTLESS};
}

static int server_count(void)
{
    return the_world.server_count > 0 ? the_world.server_count : 1;
}

static struct world *server_number(int i)
{
    return the_world.server_count > 0 ? on(i) : &the_world;
}

/* The number of servers that will keep "k" for longer than this. */
static int keepers(int64_t span)
{
    int count = 0;
    world_sleep(&the_world, SETTLE);
    for (int i = 0; i < server_count(); i++) {
        count += world_lease(server_number(i), "k") > span;
    }
    return count;
}

/* The servers apply the delay, but no reply comes. */
static void release_fails(dlock_lock *lock, int64_t delay_ms)
{
    int command = world_switches(server_number(0))->no_scripts ? REQUEST_SET_IF : EXTEND;
    world_fault(&the_world, FAULT_MUTE, command)->times = 100;
    assert_no(dlock_release_after(lock, delay_ms), lock, DLOCK_UNREACHABLE);
    the_world.fault_count = 0;
}

static void hold_with_delay(dlock_lock *lock, const dlock_options *options, int64_t delay_ms)
{
    assert_yes(dlock_acquire(the_crowd.factories[0], lock, "k", options), lock);
    assert_yes(dlock_extend(lock, 0), lock);
    world_sleep(&the_world, SETTLE);
    release_fails(lock, delay_ms);
}

static void factory_close(void)
{
    if (the_crowd.factories[0] != NULL) {
        world_close(&the_world, the_crowd.factories[0]);
    }
    the_crowd.factories[0] = NULL;
}

static void ends_scope(dlock_lock *lock)
{
    dlocki_scope_end(lock);
}

static void closes(dlock_lock *lock)
{
    factory_close();
    assert_false(dlock_is_acquired(lock));
}

static void extends_and_ends_scope(dlock_lock *lock)
{
    assert_yes(dlock_extend(lock, 2 * (int64_t)LEASE), lock);
    dlocki_scope_end(lock);
}

static void ignore_result(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
}

static void ends_scope_during_call(dlock_lock *lock)
{
    assert_true(dlock_extend_start(lock, 2 * (int64_t)LEASE, ignore_result, NULL));
    dlocki_scope_end(lock);
}

static void check_delay_stays(void (*end)(dlock_lock *))
{
    for (enum setup setup = ONE_SERVER; setup < SETUPS; setup++) {
        const dlock_options options = setup_begin(setup);
        dlock_lock lock = DLOCK_INIT;
        hold_with_delay(&lock, &options, DELAY);
        assert_int_equal(keepers(LEASE), setup == QUORUM ? 3 : 1);

        end(&lock);
        assert_false(dlock_is_acquired(&lock));
        factory_close();
        assert_int_equal(keepers(LEASE), setup == QUORUM ? 3 : 1);
    }
}

TEST(the_end_of_a_scope_keeps_a_delay)
{
    check_delay_stays(ends_scope);
    check_delay_stays(extends_and_ends_scope);
    check_delay_stays(ends_scope_during_call);
}

TEST(a_close_keeps_a_delay)
{
    check_delay_stays(closes);
}

TEST(an_abandoned_handle_keeps_its_delay)
{
    check_delay_stays(dlock_abandon);
}

static void releases(dlock_lock *lock)
{
    assert_yes(dlock_release(lock), lock);
}

static void releases_all(dlock_lock *lock)
{
    assert_yes(dlock_release_all(lock, 1), lock);
}

static void releases_later(dlock_lock *lock)
{
    assert_true(dlock_release_start(lock, NULL, NULL));
}

static void check_lock_is_freed(void (*end)(dlock_lock *), int64_t delay_ms, int64_t pause_ms)
{
    for (enum setup setup = ONE_SERVER; setup < SETUPS; setup++) {
        dlock_options options = setup_begin(setup);
        dlock_lock lock = DLOCK_INIT;
        hold_with_delay(&lock, &options, delay_ms);
        assert_yes(dlock_extend(&lock, 2 * (int64_t)LEASE), &lock);
        world_sleep(&the_world, pause_ms);
        assert_true(keepers(0) > 0);

        end(&lock);
        factory_close();
        assert_int_equal(keepers(0), 0);
    }
}

TEST(an_explicit_release_ends_a_delay)
{
    check_lock_is_freed(releases, DELAY, 0);
    check_lock_is_freed(releases_all, DELAY, 0);
    check_lock_is_freed(releases_later, DELAY, 0);
}

TEST(a_delay_that_has_passed_keeps_no_lock)
{
    check_lock_is_freed(ends_scope, LEASE, LEASE);
    check_lock_is_freed(closes, LEASE, LEASE);
    check_lock_is_freed(dlock_abandon, LEASE, LEASE);
}

TEST(the_end_of_a_scope_waits_for_its_release_after_the_delay)
{
    const dlock_options options = setup_begin(ONE_SERVER);
    dlock_lock lock = DLOCK_INIT;
    hold_with_delay(&lock, &options, LEASE);
    assert_yes(dlock_extend(&lock, 2 * (int64_t)LEASE), &lock);
    world_sleep(&the_world, LEASE);

    dlocki_scope_end(&lock);
    assert_null(world_find(&the_world, "k"));
    world_close(&the_world, the_crowd.factories[0]);
}

TEST(the_next_lock_of_a_handle_has_no_delay)
{
    const dlock_options options = setup_begin(ONE_SERVER);
    dlock_lock lock = DLOCK_INIT;
    hold_with_delay(&lock, &options, DELAY);
    assert_yes(dlock_release(&lock), &lock);

    assert_yes(dlock_acquire(the_crowd.factories[0], &lock, "k", &options), &lock);
    dlocki_scope_end(&lock);
    assert_int_equal(keepers(0), 0);
    world_close(&the_world, the_crowd.factories[0]);
}

static void release_with_delay(dlock_lock *lock, bool answer, void *user)
{
    (void)answer;
    (void)user;
    assert_no(dlock_release_after(lock, DELAY), lock, DLOCK_CANCELLED);
}

TEST(a_close_keeps_a_delay_that_it_has_cancelled)
{
    const dlock_options options = setup_begin(ONE_SERVER);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(the_crowd.factories[0], &lock, "k", &options), &lock);
    assert_true(dlock_extend_start(&lock, 0, release_with_delay, NULL));

    factory_close();
    assert_int_equal(keepers(0), 1);
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
