/* The end of a planned failover: the new master is known, but no replica has joined it yet. */
#include "tests/engine/sentinel/sentinels.h"

enum { SETTLE = 10 * LATENCY, PROMOTED_AFTER = 1000, JOINS_AFTER = 500, CAREFUL = 1 };

/* The factory CAREFUL needs a replica. It has not connected yet. */
static struct crowd *begin_careful(void)
{
    static const dlock_config config = {.replicas = 1};
    struct crowd *crowd = begin();
    world_switches(crowd->world)->replicas = 1;
    crowd_join(crowd, &fake_kernel, &config);
    return crowd;
}

static void fail_over(struct crowd *crowd)
{
    struct model *leader = sentinel(0)->model;
    crowd_run(crowd, SETTLE);
    model_switches(leader)->failover_flags = "master,failover_in_progress";
    model_switches(leader)->failover_state = "wait_promotion";
    model_publish(leader, "+try-failover", "master led host0 6379");
    crowd_run(crowd, PROMOTED_AFTER);

    for (int i = 0; i < SENTINELS; i++) {
        names(i, 1, 1);
    }
    world_switches(crowd->world)->replicas = 0;
    model_switches(leader)->failover_state = "reconf_slaves";
    model_publish(leader, "+promoted-slave", "slave host1:6379 host1 6379 @ led host0 6379");
    crowd_run(crowd, SETTLE);
}

static void succeeds_when_the_replica_joins(struct crowd *crowd, struct call *call)
{
    crowd_run(crowd, JOINS_AFTER);
    assert_int_equal(call->told, 0);
    assert_true(world_seen(crowd->world, DLOCKI_COMMAND_WAIT) < 2 * JOINS_AFTER / DLOCKI_JOIN_MS);

    world_switches(crowd->world)->replicas = 1;
    crowd->world->fault_count = 0;
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    crowd_close(crowd);
}

/* Without a fence the acquire is a SET NX, which would find its own key if it were repeated. */
TEST(a_grant_is_kept_until_the_replica_confirms_it)
{
    static const dlock_options kinds[] = {{.no_fence = false}, {.no_fence = true}, {.holders = 2}};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct crowd *crowd = begin_careful();
        crowd_take(crowd, CAREFUL, "j", &try_once);
        fail_over(crowd);
        succeeds_when_the_replica_joins(crowd, crowd_acquire(crowd, CAREFUL, "k", &kinds[i]));
    }
}

TEST(an_extend_waits_for_the_replica)
{
    struct crowd *crowd = begin_careful();
    struct call *call = crowd_take(crowd, CAREFUL, "k", &try_once);
    fail_over(crowd);

    call->told = 0;
    assert_true(dlock_extend_start(&call->lock, 20000, crowd_done, call));
    succeeds_when_the_replica_joins(crowd, call);
}

TEST(a_program_that_starts_after_the_promotion_waits_too)
{
    struct crowd *crowd = begin_careful();
    fail_over(crowd);
    succeeds_when_the_replica_joins(crowd, crowd_acquire(crowd, CAREFUL, "k", &try_once));
}

/* Such an extend does not wait for sentinels, but it must wait for the replica. */
TEST(a_short_extend_does_not_count_without_the_replica)
{
    static const dlock_options brief = {.expiry_ms = DLOCKI_HASTY_MS - 1};
    struct crowd *crowd = begin_careful();
    fail_over(crowd);
    world_switches(crowd->world)->replicas = 1;
    struct call *call = crowd_take(crowd, CAREFUL, "k", &brief);

    world_switches(crowd->world)->replicas = 0;
    call->told = 0;
    assert_true(dlock_extend_start(&call->lock, 0, crowd_done, call));
    succeeds_when_the_replica_joins(crowd, call);
}

static void sentinel_warns(struct world *world)
{
    (void)world;
    model_publish(sentinel(0)->model, "+try-failover", "master led host0 6379");
}

/* If WAIT fails just after a warning, the command is repeated, and finds the lock expired. */
TEST(a_delayed_release_that_no_replica_confirms_is_not_lost)
{
    for (int warns_after = 0; warns_after < SETTLE; warns_after++) {
        struct crowd *crowd = begin_careful();
        struct call *call = crowd_take(crowd, CAREFUL, "k", &try_once);
        world_load_scripts(crowd->world);
        crowd_run(crowd, SETTLE);

        world_switches(crowd->world)->replicas = 0;
        world_at(crowd->world, warns_after, sentinel_warns);
        assert_no(dlock_release_after(&call->lock, 1), &call->lock, DLOCK_UNREACHABLE);
        crowd_close(crowd);
    }
}

TEST(an_acquire_waits_for_the_release_of_its_leftover)
{
    struct crowd *crowd = begin();
    struct call *call = crowd_take(crowd, 0, "k", &try_once);
    struct fault *fault = world_fault(crowd->world, FAULT_ANSWER, DLOCKI_COMMAND_RELEASE);
    fault->text = "-NOREPLICAS Not enough good replicas to write.\r\n";
    fault->times = 0;
    crowd_release(call);

    fail_over(crowd);
    succeeds_when_the_replica_joins(crowd, crowd_acquire(crowd, 0, "k", &try_once));
}

TEST(without_a_replica_the_grant_is_released_and_does_not_fail_open)
{
    for (int wait_ms = 0; wait_ms <= 900; wait_ms += 900) {
        const dlock_options open = {.fail_open = true, .wait_ms = wait_ms};
        struct crowd *crowd = begin_careful();
        fail_over(crowd);
        struct fault *slow = world_fault(crowd->world, FAULT_DELAY, DLOCKI_COMMAND_WAIT);
        slow->skip = 1;
        slow->delay_ms = wait_ms;

        struct call *call = crowd_acquire(crowd, CAREFUL, "k", &open);
        crowd_finish(crowd, call);
        assert_no(call->answer, &call->lock, DLOCK_UNREACHABLE);
        crowd_run(crowd, JOINS_AFTER);
        assert_string_equal(world_holder(crowd->world, "k"), "");
        crowd_close(crowd);
    }
}

/* No replica that joins can cure that. */
TEST(a_refused_wait_does_not_resume_the_pause)
{
    struct crowd *crowd = begin_careful();
    crowd_release(crowd_take(crowd, CAREFUL, "k", &(dlock_options){.expiry_ms = 10000}));
    fail_over(crowd);
    world_answer(crowd->world, DLOCKI_COMMAND_WAIT, "-NOPERM no wait\r\n")->times = 0;
    struct call *call = crowd_acquire(crowd, CAREFUL, "k", &(dlock_options){.expiry_ms = 10000});
    crowd_run(crowd, JOINS_AFTER);

    assert_int_equal(call->told, 1);
    assert_no(call->answer, &call->lock, DLOCK_REFUSED);
    crowd_close(crowd);
}

int main(void)
{
    return run_suite();
}
