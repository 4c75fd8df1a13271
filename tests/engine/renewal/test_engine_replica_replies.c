/* Only a master can say that a lock is gone. The server's address leads to a replica for a while,
 * and then to the master again, which has had the lock all the time. */
#include "tests/engine/features/clients.h"

enum { SEATS = 2 };

static const int32_t kinds[] = {WRITER, READER, SEATS};

static struct call *holder_of(const dlock_options *options)
{
    crowd_begin(0, LATENCY);
    the_world.address_count = 1;

    struct call *call = arrive_with(NULL, options);
    assert_true(holds(call));
    return call;
}

/* Ends all connections. NULL: the address leads to the master. */
static void redirect_to(struct model *server)
{
    world_cut_commands(&the_world);
    world_cut_inbox(&the_world);
    server_unsubscribe(&the_world);

    model_close(the_world.addresses[0].model);
    the_world.addresses[0].model = server;
}

/* The replica is empty, and the user lacks +info. */
static void replica_appears(void)
{
    struct model *replica = model_open(the_world.lua, server_deliver, &the_world);
    *model_switches(replica) = *world_switches(&the_world);
    model_switches(replica)->read_only = model_switches(replica)->no_info = true;
    redirect_to(replica);
}

static void master_returns(void)
{
    redirect_to(NULL);
    run(2 * DLOCKI_PAUSE_MAX_MS);
}

#define assert_meets_replica(answer, lock) \
    do { \
        assert_no((answer), (lock), DLOCK_UNREACHABLE); \
        assert_says(dlock_why(lock), "replica"); \
    } while (0)

static void outlasts_empty_replica(const dlock_options *options)
{
    struct call *call = holder_of(options);
    replica_appears();
    run(LEASE / 2);
    master_returns();
    run(2 * LEASE);

    assert_int_equal(call->lost, 0);
    leave(call);
    scene_end();
}

TEST(a_renewed_lock_outlasts_an_empty_replica)
{
    for (size_t i = 0; i < COUNT(kinds); i++) {
        outlasts_empty_replica(
            OPTIONS(.expiry_ms = LEASE, .auto_renew = true, .holders = kinds[i]));
    }
}

/* Its extend declares only the lock's key. */
TEST(a_lock_without_a_fence_outlasts_an_empty_replica_too)
{
    outlasts_empty_replica(OPTIONS(.expiry_ms = LEASE, .auto_renew = true, .no_fence = true));
}

TEST(a_replica_that_stays_ends_the_lock_with_its_validity)
{
    struct call *call = holder_of(RENEWED);
    replica_appears();
    run(dlock_remaining_ms(&call->lock) - 1);
    assert_true(holds(call));

    run(SETTLE);
    assert_int_equal(call->lost, 1);
    assert_says(dlock_why(&call->lock), "replica");
    master_returns();
    scene_end();
}

TEST(a_release_that_meets_a_replica_reaches_the_master_later)
{
    for (size_t i = 0; i < COUNT(kinds); i++) {
        struct call *call = holder_of(OPTIONS(.expiry_ms = AGES, .holders = kinds[i]));
        replica_appears();
        assert_meets_replica(dlock_release(&call->lock), &call->lock);
        run(LEASE);   /* the debt is sent to the replica, too */
        assert_non_null(world_find(&the_world, "k"));

        master_returns();
        assert_null(world_find(&the_world, "k"));
        scene_end();
    }
}

TEST(an_empty_replica_does_not_deny_an_adoption)
{
    for (size_t i = 0; i < COUNT(kinds); i++) {
        const dlock_options options = {.expiry_ms = LEASE, .holders = kinds[i]};
        struct call *call = holder_of(&options);
        char owner[DLOCKI_OWNER_LENGTH + 1];
        (void)snprintf(owner, sizeof owner, "%s", dlock_owner(&call->lock));
        dlock_forget(&call->lock);

        dlock_lock *lock = new_handle();
        replica_appears();
        assert_meets_replica(dlock_adopt(first_factory(), lock, "k", owner, &options), lock);
        master_returns();
        assert_yes(dlock_adopt(first_factory(), lock, "k", owner, &options), lock);
        assert_yes(dlock_release(lock), lock);
        scene_end();
    }
}

TEST(a_job_does_not_lose_its_lock_to_an_empty_replica)
{
    dlock_lock *lock = &holder_of(ONCE)->lock;
    replica_appears();
    assert_meets_replica(dlock_once_begin(lock, "v1", LEASE) >= 0, lock);

    master_returns();
    assert_yes(dlock_release(lock), lock);
    scene_end();
}

TEST(a_lock_without_scripts_outlasts_an_empty_replica)
{
    crowd_begin(0, LATENCY);
    the_world.address_count = 1;
    struct model_switches *switches = world_switches(&the_world);
    switches->no_scripts = switches->has_set_ifeq = switches->has_delifeq = true;
    dlock_lock *lock = &arrive_with(NULL, OPTIONS(.expiry_ms = AGES, .no_fence = true))->lock;

    replica_appears();
    assert_meets_replica(dlock_extend(lock, 0), lock);
    run(PAUSE);
    assert_meets_replica(dlock_release(lock), lock);

    master_returns();
    assert_null(world_find(&the_world, "k"));
    scene_end();
}

int main(void)
{
    return run_suite();
}
