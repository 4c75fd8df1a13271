/* The command records a job whose lock is gone. tests/cli has the same with a real server. */
#define DLOCKI_TOOL
#include "tests/engine/features/clients.h"

enum { REMEMBER = 600000 };

#define JOB_RECORD "{k}:once:v1"

static dlock_lock *begin_job(const char *id, int attempt)
{
    struct call *call = arrive_with(NULL, ONCE);
    assert_true(holds(call));
    assert_int_equal(dlock_once_begin(&call->lock, id, REMEMBER), attempt);
    return &call->lock;
}

static dlocki_tool_tenure begin_and_lose(void)
{
    dlock_lock *lock = begin_job("v1", 1);
    dlocki_tool_tenure tenure;
    dlocki_tool_read_tenure(lock, &tenure);

    run(LEASE + SETTLE);
    assert_no(dlock_once_finish(lock, "v1", REMEMBER), lock, DLOCK_LOST);
    return tenure;
}

static int settle_job(dlock_factory *factory, const dlocki_tool_tenure *tenure)
{
    dlock_error error;
    bool is_recorded = dlocki_tool_settle_job(factory, "k", tenure, "v1", REMEMBER, &error);
    assert_int_equal(is_recorded, error.code == DLOCK_OK);
    return error.code;
}

static int job_teardown(void **state)
{
    world_delete(&the_world, "{k}:once");
    world_delete(&the_world, JOB_RECORD);
    world_delete(&the_world, "{k}:once:v2");
    return scene_teardown(state);
}

#define JOB_SCENE scene_setup, job_teardown

TEST(a_late_success_survives_a_full_server_and_a_lost_reply, JOB_SCENE)
{
    dlocki_tool_tenure tenure = begin_and_lose();
    world_switches(&the_world)->out_of_memory = true;
    world_fault(&the_world, FAULT_CLOSE_AFTER, EXTEND);

    assert_int_equal(settle_job(first_factory(), &tenure), DLOCK_OK);
    world_switches(&the_world)->out_of_memory = false;
    assert_string_equal(world_holder(&the_world, JOB_RECORD), "done");
    assert_string_equal(world_holder(&the_world, "{k}:once"), "done 0 v1");
    assert_null(world_find(&the_world, "k"));
}

TEST(a_late_success_needs_the_record_of_its_own_attempt, JOB_SCENE)
{
    dlocki_tool_tenure tenure = begin_and_lose();
    dlock_lock *next = begin_job("v1", 2);
    assert_int_equal(settle_job(first_factory(), &tenure), DLOCK_LOST);
    assert_int_equal(dlock_once_begin(next, "v1", REMEMBER), 2);

    assert_yes(dlock_once_finish(next, "v1", DLOCK_ONCE_FORGET), next);
    assert_int_equal(settle_job(first_factory(), &tenure), DLOCK_LOST);
    assert_null(world_find(&the_world, JOB_RECORD));
}

TEST(a_late_success_leaves_the_next_job_alone, JOB_SCENE)
{
    dlocki_tool_tenure tenure = begin_and_lose();
    dlock_lock *next = begin_job("v2", 1);

    assert_int_equal(settle_job(first_factory(), &tenure), DLOCK_OK);
    assert_non_null(strstr(world_holder(&the_world, "{k}:once"), " 1 v2"));
    assert_yes(dlock_release(next), next);
}

TEST(replicas_must_confirm_a_late_success, JOB_SCENE)
{
    dlocki_tool_tenure tenure = begin_and_lose();
    world_switches(&the_world)->replicas = 1;
    assert_true(holds(arrive_with(&(dlock_config){.replicas = 1}, ONCE)));
    dlock_factory *factory = the_crowd.factories[the_crowd.factory_count - 1];

    world_switches(&the_world)->replicas = 0;
    assert_int_equal(settle_job(factory, &tenure), DLOCK_UNREACHABLE);
    world_switches(&the_world)->replicas = 1;
    assert_int_equal(settle_job(factory, &tenure), DLOCK_OK);
}

TEST(an_empty_replica_cannot_say_what_became_of_a_job, JOB_SCENE)
{
    dlocki_tool_tenure tenure = begin_and_lose();
    world_flush(&the_world);
    world_switches(&the_world)->read_only = true;
    assert_int_equal(settle_job(first_factory(), &tenure), DLOCK_UNREACHABLE);

    world_switches(&the_world)->read_only = false;
    run(PAUSE);
    assert_int_equal(settle_job(first_factory(), &tenure), DLOCK_LOST);
}

int main(void)
{
    return run_suite();
}
