/* Servers that forbid scripts: a lock without a fence and a queue uses plain commands. */
#include "tests/engine/features/clients.h"

#define PLAIN(...) OPTIONS(.expiry_ms = LEASE, .no_fence = true, __VA_ARGS__)

static struct model_switches *forbid_scripts(void)
{
    struct model_switches *switches = world_switches(&the_world);
    switches->no_scripts = switches->has_set_ifeq = switches->has_delifeq = true;
    return switches;
}

static struct call *plain_holder(const dlock_options *options)
{
    forbid_scripts();
    struct call *call = start(options);
    assert_yes(call->answer, &call->lock);
    return call;
}

TEST(each_kind_of_server_is_recognized_and_then_a_call_takes_one_command, SCENE)
{
    struct model_switches *switches = forbid_scripts();
    for (int i = 0; i < 4; i++) {
        switches->lacks_scripts = i / 2 == 1;
        switches->has_delex = i % 2 == 1;
        switches->has_delifeq = !switches->has_delex;
        struct call *call = arrive_with(NULL, PLAIN());
        dlock_lock *lock = &call->lock;
        int before = the_world.served;
        assert_yes(call->answer, lock);
        assert_yes(dlock_extend(lock, 2 * LEASE), lock);
        assert_int_equal(world_lease(&the_world, "k"), 2 * LEASE - LATENCY);
        assert_yes(dlock_release(lock), lock);
        assert_yes(dlock_acquire(call->factory, lock, "k", PLAIN()), lock);
        assert_yes(dlock_release(lock), lock);
        assert_int_equal(the_world.served - before, 4);
        assert_null(model_key_next(the_world.model, NULL, 0));
    }
}

TEST(a_lock_that_could_not_be_released_is_not_acquired, SCENE)
{
    forbid_scripts()->has_delifeq = false;
    for (int i = 0; i < 2; i++) {
        struct call *call = start(PLAIN(.fail_open = true));
        assert_no(call->answer, &call->lock, DLOCK_REFUSED);
        assert_says(dlock_why(&call->lock), "DELIFEQ");
        assert_null(world_find(&the_world, "k"));
    }
}

TEST(calls_that_start_together_all_find_the_way, SCENE)
{
    static const char *const keys[] = {"a", "b", "c", "a"};
    forbid_scripts();
    for (size_t i = 0; i < COUNT(keys); i++) {
        crowd_acquire(&the_crowd, 0, keys[i], PLAIN());
    }
    run(SETTLE);
    assert_picture("000-");
    assert_code(&the_crowd.calls[3].lock, DLOCK_BUSY);
}

static void check_refused(const dlock_error *error)
{
    assert_int_equal(error->code, DLOCK_REFUSED);
    assert_says(error, "no_fence");
    assert_int_equal(error->text[strlen(error->text) - 1], '.');
}

/* Both before and after the factory has used plain commands. */
TEST(what_needs_a_script_is_refused_with_advice, SCENE)
{
    const dlock_options *options[] = {OPTIONS(0), PLAIN(.wait_ms = AGES), PLAIN(.label = "label"),
                                      PLAIN(.holders = 2), PLAIN(.holders = READER)};
    dlock_lock *lock = new_handle();
    dlock_error error;
    forbid_scripts();
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < COUNT(options); i++) {
            check_refused(dlock_why(&start(options[i])->lock));
            assert_null(world_find(&the_world, "k"));
        }
        assert_false(dlock_inspect(first_factory(), "k", 0, NULL, &error));
        check_refused(&error);
        assert_false(dlock_break(first_factory(), "k", 0, &error));
        check_refused(&error);
        assert_false(dlock_adopt(first_factory(), lock, "k", "dl1-0123456789abcdef0123456789abcdef",
                                 PLAIN()));
        check_refused(dlock_why(lock));
        leave(plain_holder(PLAIN()));
    }
    assert_int_equal(stats_of(first_factory()).debts, 0);
}

TEST(a_waiter_polls_with_no_queue, SCENE)
{
    struct call *holder = plain_holder(PLAIN());
    arrive_with(NULL, PLAIN(.wait_ms = AGES, .no_queue = true));
    run(1000);
    assert_picture("0.");
    leave(holder);
    run(DLOCK_DEFAULT_RETRY_MAX_MS);
    assert_picture("-0");
}

TEST(the_lock_of_another_client_is_never_touched, SCENE)
{
    for (int i = 0; i < 3; i++) {
        dlock_lock *lock = &plain_holder(PLAIN())->lock;
        world_hold(&the_world, "k", 500);
        bool done = i == 0   ? dlock_extend(lock, 0)
                    : i == 1 ? dlock_release(lock)
                             : dlock_release_after(lock, 5);
        assert_no(done, lock, DLOCK_LOST);
        assert_int_equal(world_lease(&the_world, "k"), 500 - TRIP);
        run(500);
    }
}

TEST(renewal_keeps_the_lock_and_does_not_recreate_it, SCENE)
{
    struct call *call = plain_holder(PLAIN(.auto_renew = true));
    run(5 * LEASE);
    assert_picture("0");
    the_crowd.meddled = true;
    world_delete(&the_world, "k");
    run(LEASE / 3);
    assert_int_equal(call->lost, 1);
    assert_null(world_find(&the_world, "k"));
}

TEST(release_after_sets_the_lease, SCENE)
{
    dlock_lock *lock = &plain_holder(PLAIN())->lock;
    assert_yes(dlock_release_after(lock, 500), lock);
    assert_int_equal(world_lease(&the_world, "k"), 500 - LATENCY);
    run(500);
}

/* ---------------------------------------------------------------------- SET can shorten a lease */

TEST(a_short_extend_leaves_no_more_validity_than_lease, SCENE)
{
    for (int lost = 0; lost < 2; lost++) {
        struct call *call = plain_holder(PLAIN(.margin_ms = 100));
        if (lost) {
            world_fault(&the_world, FAULT_CLOSE_AFTER, ANY_COMMAND)->times = 2;
        }
        assert_true(dlock_extend_start(&call->lock, 1000, crowd_done, call));
        run(500);
        assert_true(dlock_remaining_ms(&call->lock) + 100 < world_lease(&the_world, "k"));
        leave(call);
    }
}

/* The test runs the first extend itself, as if the network had delayed it past the second. */
TEST(an_extend_that_may_still_arrive_limits_the_validity, SCENE)
{
    dlock_lock *lock = &plain_holder(PLAIN())->lock;
    world_fault(&the_world, FAULT_CLOSE_BEFORE, ANY_COMMAND);
    assert_yes(dlock_extend(lock, LEASE), lock);
    (void)dlock_extend(lock, 10 * LEASE);
    model_set(&the_world, 0, "k", 1, dlock_owner(lock), LEASE);
    run(SETTLE);
    assert_picture("0");
}

/* It shortens the lease with scripts, too. */
TEST(a_release_after_that_may_still_arrive_limits_the_validity, SCENE)
{
    for (int allowed = 0; allowed < 2; allowed++) {
        forbid_scripts()->no_scripts = !allowed;
        struct call *call = arrive_with(NULL, PLAIN(.auto_renew = true));
        world_fault(&the_world, FAULT_CLOSE_BEFORE, allowed ? EXTEND : REQUEST_SET_IF)->times = 2;
        assert_no(dlock_release_after(&call->lock, 2000), &call->lock, DLOCK_UNREACHABLE);
        run(LEASE);
        assert_in_range(dlock_remaining_ms(&call->lock), 1000, 2000);
        leave(call);
    }
}

TEST(extends_that_were_answered_do_not_limit_it, SCENE)
{
    dlock_lock *lock = &plain_holder(PLAIN())->lock;
    assert_yes(dlock_extend(lock, LEASE), lock);
    server_restarts(&the_world);
    run(SETTLE);
    assert_yes(dlock_extend(lock, 10 * LEASE), lock);
    run(9 * LEASE);
    assert_picture("0");
}

/* --------------------------------------------------------------------------------------- faults */

/* The fault hits each command in turn, the probes included. */
TEST(no_lock_is_left_behind_whichever_command_fails, SCENE)
{
    static const enum fault_kind faults[] = {FAULT_CLOSE_BEFORE, FAULT_CLOSE_AFTER, FAULT_MUTE,
                                             FAULT_ANSWER};
    for (size_t i = 0; i < 8 * COUNT(faults); i++) {
        scene_end();
        crowd_begin(1, LATENCY);
        forbid_scripts();
        struct fault *fault = world_fault(&the_world, faults[i / 8], ANY_COMMAND);
        fault->skip = (int)(i % 8);
        fault->text = SAYS_LATER;
        struct call *call =
            crowd_take(&the_crowd, 0, "k", PLAIN(.wait_ms = 3000, .no_queue = true));
        (void)dlock_extend(&call->lock, 0);
        crowd_release(call);
        run(3000);
        assert_null(world_find(&the_world, "k"));
        assert_int_equal(stats_of(call->factory).debts, 0);
    }
}

TEST(a_lock_is_extended_and_released_on_a_new_connection, SCENE)
{
    dlock_lock *lock = &plain_holder(PLAIN())->lock;
    server_restarts(&the_world);
    assert_yes(dlock_extend(lock, 0), lock);
    server_restarts(&the_world);
    assert_yes(dlock_release(lock), lock);
}

TEST(scripts_work_as_soon_as_they_are_allowed, SCENE)
{
    struct call *holder = plain_holder(PLAIN());
    world_switches(&the_world)->no_scripts = false;
    leave(holder);
    holder = start(OPTIONS(.holders = 2));
    arrive(WRITER);
    leave(holder);
    assert_picture("--0");
}

TEST(replicas_must_confirm_plain_commands, SCENE)
{
    static const dlock_config config = {.replicas = 1};
    struct model_switches *switches = forbid_scripts();
    assert_code(&arrive_with(&config, PLAIN())->lock, DLOCK_UNREACHABLE);
    switches->replicas = 1;
    dlock_lock *lock = &arrive_with(&config, PLAIN())->lock;
    assert_yes(dlock_extend(lock, 0), lock);
    switches->replicas = 0;
    assert_no(dlock_extend(lock, 0), lock, DLOCK_UNREACHABLE);
}

TEST(other_data_in_the_key_means_that_the_lock_is_not_held, SCENE)
{
    const char *replace = "redis.call('DEL', KEYS[1]) redis.call('HSET', KEYS[1], 1, 1)";
    for (int i = 0; i < 4; i++) {
        forbid_scripts()->has_delex = i / 2 == 1;
        dlock_lock *lock = &arrive_with(NULL, PLAIN())->lock;
        world_switches(&the_world)->no_scripts = false;
        ghost_run(&the_world, replace, "k", "", "");
        forbid_scripts();
        assert_no(i % 2 == 0 ? dlock_extend(lock, 0) : dlock_release(lock), lock, DLOCK_LOST);
        assert_code(&arrive_with(NULL, PLAIN())->lock, DLOCK_BUSY);
        world_delete(&the_world, "k");
    }
}

/* ------------------------------------------------------------------------------ several servers */

/* One server has DELEX, and two have DELIFEQ. */
static void three_servers(const char *url)
{
    several_begin(3);
    for (int i = 2; i >= 0; i--) {
        on(i);
        forbid_scripts()->has_delex = i == 0;
    }
    the_world.url = url;
    the_crowd.meddled = true;
}

TEST(a_lock_follows_its_slot_in_a_cluster, SCENE)
{
    static struct model_node nodes[2];
    static struct model_slots slots = {0, MODEL_SLOTS - 1, &nodes[1], NULL};
    static const struct model_cluster cluster = {nodes, 2, &slots, 1, false};
    three_servers("redis://s0");
    for (int i = 0; i < 2; i++) {
        struct model_switches *switches = world_switches(on(i));
        nodes[i] =
            (struct model_node){the_world.model, server_at(i)->name, 6379, switches->run_id, NULL};
        switches->cluster = &cluster;
    }
    struct call *call = arrive_with(NULL, PLAIN());
    assert_succeeds(SETTLE, call);
    slots.importer = &nodes[0];
    model_key_move(nodes[1].model, nodes[0].model, world_find(on(1), "k"));
    assert_yes(dlock_extend(&call->lock, 2 * LEASE), &call->lock);
    assert_true(world_lease(on(0), "k") > LEASE);
    leave(call);
    leave(arrive_with(NULL, PLAIN()));
}

TEST(a_quorum_repeats_a_failed_release_with_plain_commands, SCENE)
{
    three_servers("redis://s0 redis://s1 redis://s2");
    dlock_lock *lock = &arrive_with(NULL, PLAIN(.auto_renew = true, .no_queue = true))->lock;
    run(2 * LEASE);
    assert_code(&arrive_with(NULL, PLAIN())->lock, DLOCK_BUSY);
    world_answer(&the_world, REQUEST_DELETE_IF, SAYS_LATER)->times = 0;
    assert_no(dlock_release(lock), lock, DLOCK_UNREACHABLE);
    the_world.fault_count = 0;
    assert_yes(dlock_release(lock), lock);
}

TEST(extends_that_may_still_arrive_limit_the_validity_of_a_quorum, SCENE)
{
    three_servers("redis://s0 redis://s1 redis://s2");
    dlock_lock *lock = &arrive_with(NULL, PLAIN())->lock;
    world_fault(&the_world, FAULT_CLOSE_BEFORE, REQUEST_SET_IF)->times = 2;
    assert_yes(dlock_extend(lock, LEASE), lock);
    assert_yes(dlock_extend(lock, 3 * LEASE), lock);
    assert_in_range(dlock_remaining_ms(lock), VALID - SETTLE, VALID);
}

TEST(a_quorum_regains_a_server_without_queueing, SCENE)
{
    three_servers("redis://s0 redis://s1 redis://s2");
    arrive_with(NULL, PLAIN(.auto_renew = true));
    world_delete(on(0), "k");
    int asks = seen_count(DLOCKI_COMMAND_ASK);
    run(LEASE);
    assert_int_equal(seen_count(DLOCKI_COMMAND_ASK), asks);   /* no script was tried */
    assert_picture("0");
    assert_non_null(world_find(on(0), "k"));
}

TEST(a_quorum_renews_a_limited_validity_at_a_fitting_pace, SCENE)
{
    three_servers("redis://s0 redis://s1 redis://s2");
    dlock_lock *lock = &arrive_with(NULL, PLAIN(.auto_renew = true))->lock;
    world_fault(&the_world, FAULT_CLOSE_BEFORE, REQUEST_SET_IF)->times = 6;
    assert_no(dlock_release_after(lock, 2000), lock, DLOCK_UNREACHABLE);
    run(LEASE);
    assert_in_range(dlock_remaining_ms(lock), 1000, 2000);
    assert_in_range(seen_count(REQUEST_SET_IF), 30, 70);
}
