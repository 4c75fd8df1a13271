/* dlock_once_begin and dlock_once_finish: the record of a job, which only the holder changes. */
#include "tests/engine/features/clients.h"

enum { REMEMBER = 60000 };

#define JOB_RECORD "{k}:once:v1"

static dlock_lock *job_holder(const dlock_config *config, const dlock_options *options)
{
    struct call *call = arrive_with(config, options);
    assert_true(holds(call));
    return &call->lock;
}

/* A new client holds the lock, begins the job, and releases the lock without finishing. */
static int next_attempt(const char *id)
{
    dlock_lock *lock = job_holder(NULL, ONCE);
    int attempt = dlock_once_begin(lock, id, REMEMBER);
    assert_yes(dlock_release(lock), lock);
    return attempt;
}

static void assert_job_fails(dlock_lock *lock, const char *id, int64_t remember_ms, int code,
                             const char *words)
{
    assert_no(dlock_once_begin(lock, id, remember_ms) != -1, lock, code);
    assert_says(dlock_why(lock), words);
    assert_no(dlock_once_finish(lock, id, remember_ms), lock, code);
}

static int job_teardown(void **state)
{
    static const char *const keys[] = {"{k}:once", JOB_RECORD, "{k}:once:v2"};
    for (size_t i = 0; i < COUNT(keys); i++) {
        world_delete(&the_world, keys[i]);
    }
    return scene_teardown(state);
}

#define JOB_SCENE scene_setup, job_teardown

TEST(a_job_that_is_done_is_skipped_until_its_record_expires, JOB_SCENE)
{
    dlock_lock *lock = job_holder(NULL, ONCE);
    assert_int_equal(dlock_once_begin(lock, "v1", REMEMBER), 1);
    assert_yes(dlock_once_finish(lock, "v1", REMEMBER), lock);
    assert_int_equal(seen_count(EXTEND), 2);
    assert_string_equal(world_holder(&the_world, "{k}:once"), "done 0 v1");
    assert_int_equal(dlock_once_begin(lock, "v1", REMEMBER), 0);
    assert_yes(dlock_release(lock), lock);
    run(REMEMBER - 1000);
    assert_int_equal(next_attempt("v1"), 0);
    assert_int_equal(next_attempt("v2"), 1);
    run(1000);
    assert_int_equal(next_attempt("v1"), 1);
}

TEST(each_holder_counts_one_attempt_and_a_finish_with_0_forgets_them, JOB_SCENE)
{
    assert_int_equal(next_attempt("v1"), 1);
    dlock_lock *lock = job_holder(NULL, OPTIONS(.no_fence = true));
    assert_int_equal(dlock_once_begin(lock, "v1", REMEMBER), 2);
    assert_int_equal(dlock_once_begin(lock, "v2", REMEMBER), 1);
    assert_int_equal(dlock_once_begin(lock, "v1", REMEMBER), 2);
    assert_yes(dlock_once_finish(lock, "v1", 0), lock);
    assert_null(world_find(&the_world, JOB_RECORD));
    assert_yes(dlock_release(lock), lock);
    assert_int_equal(next_attempt("v1"), 1);
    world_delete(&the_world, JOB_RECORD);
    model_set(&the_world, 0, JOB_RECORD, strlen(JOB_RECORD), "1000000000 dl1-", AGES);
    assert_int_equal(next_attempt("v1"), 1000000000);
}

TEST(an_attempt_is_remembered_beyond_the_lease_and_always_expires, JOB_SCENE)
{
    dlock_lock *lock = job_holder(NULL, ONCE);
    assert_int_equal(dlock_once_begin(lock, "v1", 1), 1);
    assert_int_equal(world_lease(&the_world, JOB_RECORD), LEASE + 1 - LATENCY);
    assert_int_equal(world_lease(&the_world, "{k}:once"), LEASE + 1 - LATENCY);
    assert_int_equal(dlock_once_begin(lock, "v1", 0), 1);
    assert_true(world_lease(&the_world, JOB_RECORD) == LEASE + DLOCK_EXPIRY_MAX_MS - LATENCY);
}

TEST(renewals_keep_an_attempt_until_the_job_is_finished, JOB_SCENE)
{
    dlock_lock *lock = job_holder(NULL, RENEWED);
    char id[] = "v1";
    assert_int_equal(dlock_once_begin(lock, id, SETTLE), 1);
    id[1] = '2';
    assert_yes(dlock_once_finish(lock, id, DLOCK_ONCE_FORGET), lock);

    run(3 * LEASE);
    assert_int_equal(world_lease(&the_world, JOB_RECORD), world_lease(&the_world, "k") + SETTLE);
    assert_int_equal(world_lease(&the_world, "{k}:once"), world_lease(&the_world, JOB_RECORD));
    assert_yes(dlock_extend(lock, 2 * LEASE), lock);
    assert_int_equal(world_lease(&the_world, JOB_RECORD), 2 * LEASE + SETTLE - LATENCY);

    /* The client does not learn of the finish, so its renewals still carry the attempt. */
    world_fault(&the_world, FAULT_MUTE, EXTEND)->times = 0;
    assert_no(dlock_once_finish(lock, "v1", 100 * LEASE), lock, DLOCK_UNREACHABLE);
    the_world.fault_count = 0;
    assert_yes(dlock_extend(lock, 0), lock);
    assert_true(world_lease(&the_world, JOB_RECORD) > 90 * LEASE);
}

TEST(a_holder_that_has_lost_its_lock_changes_no_record, JOB_SCENE)
{
    for (int finishes = 0; finishes < 2; finishes++) {
        dlock_lock *late = job_holder(NULL, ONCE);
        assert_int_equal(dlock_once_begin(late, "v1", REMEMBER), 2 * finishes + 1);
        dlock_lock *next = new_handle();
        world_sleep(&the_world, LEASE);   /* it is stopped, so only the server can refuse it */
        assert_yes(dlock_acquire(first_factory(), next, "k", ONCE), next);
        assert_no(finishes ? dlock_once_finish(late, "v1", REMEMBER)
                           : dlock_once_begin(late, "v1", REMEMBER) != -1,
                  late, DLOCK_LOST);
        assert_int_equal(dlock_once_begin(next, "v1", REMEMBER), 2 * finishes + 2);
        assert_yes(dlock_release(next), next);
        assert_job_fails(next, "v1", REMEMBER, DLOCK_LOST, "released");
    }
}

TEST(a_lost_reply_counts_no_attempt_twice, JOB_SCENE)
{
    dlock_lock *lock = job_holder(NULL, ONCE);
    world_fault(&the_world, FAULT_CLOSE_AFTER, EXTEND);
    assert_int_equal(dlock_once_begin(lock, "v1", REMEMBER), 1);
    world_fault(&the_world, FAULT_MUTE, EXTEND)->times = 0;
    assert_job_fails(lock, "v1", REMEMBER, DLOCK_UNREACHABLE, "");
    the_world.fault_count = 0;
    assert_yes(dlock_once_finish(lock, "v1", REMEMBER), lock);
    assert_string_equal(world_holder(&the_world, JOB_RECORD), "done");
}

/* The renewal has the same key and owner, and its reply is an ordinary 1. */
TEST(a_job_and_a_renewal_do_not_get_each_others_command_or_reply, JOB_SCENE)
{
    dlock_lock *lock = job_holder(NULL, RENEWED);
    reply_late(EXTEND, 100);
    (void)seen_next(EXTEND);
    assert_int_equal(dlock_once_begin(lock, "v1", REMEMBER), 1);
    world_delete(&the_world, JOB_RECORD);
    run(2 * LEASE);
    assert_yes(dlock_extend(lock, 0), lock);
    assert_null(world_find(&the_world, JOB_RECORD));
}

static void run_job_in_done(dlock_lock *lock, bool answer, void *user)
{
    *(bool *)user = answer && dlock_once_begin(lock, "v1", REMEMBER) == 1 &&
                    dlock_once_finish(lock, "v1", REMEMBER);
}

TEST(a_job_may_run_in_a_callback_but_not_during_another_call, JOB_SCENE)
{
    dlock_lock *lock = job_holder(NULL, ONCE);
    bool is_done = false;
    assert_true(dlock_extend_start(lock, 0, run_job_in_done, &is_done));
    assert_int_equal(dlock_once_begin(lock, "v2", REMEMBER), -1);
    run(SETTLE);
    assert_true(is_done);
    assert_null(world_find(&the_world, "{k}:once:v2"));
}

TEST(a_reply_without_a_valid_attempt_does_not_mean_done, JOB_SCENE)
{
    static const char *const replies[] = {":1\r\n", "*2\r\n:5\r\n:-1\r\n", "*2\r\n:4\r\n:0\r\n",
                                          "*2\r\n:5\r\n:4294967296\r\n", "*2\r\n:5\r\n$1\r\n0\r\n"};
    dlock_lock *lock = job_holder(NULL, ONCE);
    for (size_t i = 0; i < COUNT(replies); i++) {
        world_answer(&the_world, EXTEND, replies[i]);
        assert_no(dlock_once_begin(lock, "v1", REMEMBER) != -1, lock, DLOCK_PROTOCOL);
    }
    world_answer(&the_world, EXTEND, "*2\r\n:5\r\n:2\r\n");   /* only a begin has an attempt */
    assert_no(dlock_once_finish(lock, "v1", REMEMBER), lock, DLOCK_PROTOCOL);
}

TEST(replicas_must_confirm_an_attempt_and_a_success, JOB_SCENE)
{
    world_switches(&the_world)->replicas = 1;
    dlock_lock *lock = job_holder(&(dlock_config){.replicas = 1}, ONCE);
    world_switches(&the_world)->replicas = 0;
    assert_job_fails(lock, "v1", REMEMBER, DLOCK_UNREACHABLE, "replicas");
    world_switches(&the_world)->replicas = 1;
    assert_yes(dlock_once_finish(lock, "v1", REMEMBER), lock);
}

TEST(a_full_server_records_a_job_and_a_replica_does_not_say_done, JOB_SCENE)
{
    struct model_switches *switches = world_switches(&the_world);
    dlock_lock *lock = job_holder(NULL, ONCE);
    switches->out_of_memory = true;
    assert_int_equal(dlock_once_begin(lock, "v1", REMEMBER), 1);
    assert_yes(dlock_once_finish(lock, "v1", REMEMBER), lock);
    switches->out_of_memory = false;
    switches->read_only = true;
    assert_job_fails(lock, "v1", REMEMBER, DLOCK_UNREACHABLE, "replica");
    switches->read_only = false;
}

TEST(the_label_lasts_as_long_as_the_lease_that_a_job_has_extended, JOB_SCENE)
{
    dlock_lock *lock = job_holder(NULL, OPTIONS(.expiry_ms = LEASE, .label = "worker"));
    run(LEASE / 2);
    assert_int_equal(dlock_once_begin(lock, "v1", REMEMBER), 1);
    assert_int_equal(world_lease(&the_world, "k"), LEASE - LATENCY);
    assert_int_equal(world_lease(&the_world, "{k}:label"), LEASE - LATENCY);
}

TEST(a_record_has_the_slot_of_a_key_with_a_hash_tag, JOB_SCENE)
{
    dlock_lock *lock = new_handle();
    assert_yes(dlock_acquire(first_factory(), lock, "a{b}", ONCE), lock);
    assert_yes(dlock_once_finish(lock, "v1", SETTLE), lock);
    assert_string_equal(world_holder(&the_world, "a{b}:dlock:once:v1"), "done");
}

TEST(other_data_in_the_record_is_refused, JOB_SCENE)
{
    dlock_lock *lock = job_holder(NULL, ONCE);
    world_hold(&the_world, JOB_RECORD, AGES);
    assert_no(dlock_once_begin(lock, "v1", REMEMBER) != -1, lock, DLOCK_REFUSED);
    assert_says(dlock_why(lock), ":once:ID");
    assert_string_equal(world_holder(&the_world, JOB_RECORD), "somebody else");
}

TEST(an_invalid_id_or_time_is_refused, JOB_SCENE)
{
    char id[DLOCK_ONCE_ID_MAX + 2] = "";
    assert_job_fails(new_handle(), "v1", REMEMBER, DLOCK_ARGUMENT, "holds no lock");
    assert_int_equal(dlock_once_begin(NULL, "v1", REMEMBER), -1);
    dlock_lock *lock = job_holder(NULL, ONCE);
    assert_job_fails(lock, NULL, REMEMBER, DLOCK_ARGUMENT, "1 to 71 bytes");
    assert_job_fails(lock, id, REMEMBER, DLOCK_ARGUMENT, "1 to 71 bytes");
    memset(id, 'x', sizeof id - 1);
    assert_job_fails(lock, id, REMEMBER, DLOCK_ARGUMENT, "1 to 71 bytes");
    assert_job_fails(lock, "v1", -1, DLOCK_ARGUMENT, "30 days");
    assert_job_fails(lock, "v1", DLOCK_EXPIRY_MAX_MS + 1, DLOCK_ARGUMENT, "30 days");
    assert_int_equal(seen_count(EXTEND), 0);
    assert_yes(dlock_once_finish(lock, id + 1, 0), lock);
}

TEST(a_lock_that_cannot_protect_a_record_is_refused, JOB_SCENE)
{
    static const int32_t sharing[] = {READER, 2};
    for (size_t i = 0; i < COUNT(sharing); i++) {
        dlock_lock *lock = job_holder(NULL, OPTIONS(.holders = sharing[i]));
        assert_job_fails(lock, "v1", REMEMBER, DLOCK_ARGUMENT, "exclusive");
        assert_yes(dlock_release(lock), lock);
    }
    world_answer(&the_world, ASK, SAYS_LATER);
    dlock_lock *degraded = job_holder(NULL, OPTIONS(.fail_open = true));
    assert_job_fails(degraded, "v1", REMEMBER, DLOCK_ARGUMENT, "degraded");
    struct model_switches *switches = world_switches(&the_world);
    switches->no_scripts = switches->has_set_ifeq = switches->has_delifeq = true;
    dlock_lock *plain = job_holder(NULL, OPTIONS(.no_fence = true));
    assert_job_fails(plain, "v1", REMEMBER, DLOCK_ARGUMENT, "scripts");
}
