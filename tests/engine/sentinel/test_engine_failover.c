/* Another server becomes the master: a sentinel names it, or it is another address of a name. */
#include "tests/engine/scene.h"

static struct model_master master;

/* Both masters have the same data. */
static struct call *hold_and_fail_over(const dlock_options *options, int64_t after_ms)
{
    struct world *world = crowd_begin(0, LATENCY)->world;
    struct model *sentinel = model_open(world->lua, server_deliver, world);
    world->url = "redis+sentinel://watcher/main";
    world->address_count = 3;
    world->addresses[0].name = "old";
    world->addresses[1].name = "new";
    world->addresses[2] =
        (struct fake_address){.name = "watcher", .sentinel = true, .model = sentinel};
    master = (struct model_master){"main", "old", 6379, 0};
    model_switches(sentinel)->master = &master;
    crowd_join(&the_crowd, &fake_kernel, NULL);
    crowd_open_inbox(0, "k");
    struct call *call = crowd_take(&the_crowd, 0, "k", options);
    run(after_ms);
    master = (struct model_master){"main", "new", 6379, 1};
    model_publish(sentinel, "+switch-master", "main old 6379 new 6379");
    run(SETTLE);
    return call;
}

TEST(after_max_hold_ms_a_lock_is_checked_and_not_lengthened)
{
    static const dlock_options options = {
        .expiry_ms = LEASE, .auto_renew = true, .max_hold_ms = 1000};
    struct call *call = hold_and_fail_over(&options, 5000);
    assert_int_equal(seen_count(EXTEND), 1);
    assert_in_range(dlock_remaining_ms(&call->lock), RENEWED_VALID - 5000 - 2 * SETTLE,
                    RENEWED_VALID - 5000);
    run(5000);
    assert_int_equal(call->lost, 1);
    scene_end();
}

TEST(a_refusal_after_a_failover_leaves_the_rightful_holder_alone)
{
    static const dlock_options once = {.expiry_ms = LEASE};
    struct call *holder = hold_and_fail_over(&once, SETTLE);
    struct call *second = start(&once);
    dlock_stats stats;
    run(1000);
    assert_no(second->answer, &second->lock, DLOCK_BUSY);
    assert_int_equal(seen_count(DLOCKI_COMMAND_INSPECT), 1);
    assert_int_equal(seen_count(RELEASE), 0);
    dlock_stats_get(holder->factory, &stats);
    assert_int_equal(stats.debts, 0);
    scene_end();
}

TEST(a_failed_delayed_release_is_not_repeated_against_an_adopter)
{
    static const dlock_options once = {.expiry_ms = LEASE};
    struct call *holder = hold_and_fail_over(&once, SETTLE);
    char owner[DLOCKI_OWNER_LENGTH + 1];
    memcpy(owner, dlock_owner(&holder->lock), sizeof owner);

    world_answer(&the_world, EXTEND, SAYS_LATER)->times = 100;
    assert_no(dlock_release_after(&holder->lock, LEASE / 2), &holder->lock, DLOCK_UNREACHABLE);
    the_world.fault_count = 0;
    dlock_abandon(&holder->lock);

    dlock_lock adopter = DLOCK_INIT;
    crowd_join(&the_crowd, &fake_kernel, NULL);
    assert_yes(dlock_adopt(the_crowd.factories[1], &adopter, "k", owner, &once), &adopter);
    run(LEASE / 2);

    struct call *second = start(&once);
    run(1000);
    assert_no(second->answer, &second->lock, DLOCK_BUSY);
    assert_yes(dlock_release(&adopter), &adopter);
    scene_end();
}

/* The replica has the script, so nothing but INFO shows what it is. */
static void make_replica(struct fake_address *address)
{
    address->model = model_open(the_world.lua, server_deliver, &the_world);
    model_switches(address->model)->read_only = true;
    model_load_script(address->model, SCRIPT_TEXT(EXTEND), strlen(SCRIPT_TEXT(EXTEND)));
}

TEST(replicas_are_recognised_again_after_a_connection_ended_on_info)
{
    struct world *world = crowd_begin(1, LATENCY)->world;
    dlock_factory *factory = the_crowd.factories[0];
    world->address_count = 3;
    make_replica(&world->addresses[0]);
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_ROLE);
    struct call *call = crowd_take(&the_crowd, 0, "k", &(dlock_options){.wait_ms = AGES});
    world_cut_commands(world);
    make_replica(&world->addresses[1]);
    model_switches(world->addresses[1].model)->writable = true;   /* so the script cannot tell */
    run(1000);
    assert_yes(dlock_extend(&call->lock, 0), &call->lock);   /* a replica would say "not held" */
    assert_true(dlock_inspect(factory, "k", 0, NULL, NULL));
    scene_end();
}

int main(void)
{
    return run_suite();
}
