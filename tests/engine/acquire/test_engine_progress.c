/* dlock_cause, dlock_progress_get and dlock_inspect_start. */
#include "tests/engine/quorum/quorum.h"

#define SAYS_FULL "-OOM command not allowed\r\n"

static dlock_factory *one_server(void)
{
    return crowd_begin(1, LATENCY)->factories[0];
}

static void assert_cause(const dlock_lock *lock, int code, int cause)
{
    assert_int_equal(dlock_why(lock)->code, code);
    assert_int_equal(dlock_cause(lock), cause);
}

TEST(each_reply_has_its_cause)
{
    static const struct {
        const char *reply;
        int code;
        int cause;
    } cases[] = {
        {SAYS_FULL, DLOCK_UNREACHABLE, DLOCK_CAUSE_SERVER_FULL},
        {SAYS_LATER, DLOCK_UNREACHABLE, DLOCK_CAUSE_OTHER},
        {"-NOREPLICAS too few\r\n", DLOCK_UNREACHABLE, DLOCK_CAUSE_FEW_REPLICAS},
        {"-NOPERM no access to a key\r\n", DLOCK_REFUSED, DLOCK_CAUSE_DENIED},
        {"-WRONGTYPE a hash\r\n", DLOCK_REFUSED, DLOCK_CAUSE_WRONG_TYPE},
        {"-NOTIME ERR unknown\r\n", DLOCK_REFUSED, DLOCK_CAUSE_NO_TIME},
        {"-ERR This instance has Lua off\r\n", DLOCK_REFUSED, DLOCK_CAUSE_NO_SCRIPTS},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        one_server();
        world_answer(&the_world, ASK, cases[i].reply);
        assert_cause(&start(ONCE)->lock, cases[i].code, cases[i].cause);
        scene_end();
    }
}

TEST(a_value_without_expiry_differs_from_a_holder)
{
    assert_cause(&scene_waiter(ONCE)->lock, DLOCK_BUSY, DLOCK_CAUSE_NONE);

    ghost_run(&the_world, "return redis.call('SET', KEYS[1], 'data') and 1", "k", "", "");
    assert_cause(&start(ONCE)->lock, DLOCK_BUSY, DLOCK_CAUSE_NO_EXPIRY);
    world_delete(&the_world, "k");
    scene_end();
}

TEST(a_cause_lasts_as_long_as_its_error)
{
    dlock_factory *factory = one_server();
    dlock_lock lock = DLOCK_INIT;
    dlock_lock moved = DLOCK_INIT;
    world_answer(&the_world, ASK, SAYS_FULL);
    assert_false(dlock_acquire(factory, &lock, "k", ONCE));
    assert_true(dlock_move(&moved, &lock));
    assert_cause(&lock, DLOCK_OK, DLOCK_CAUSE_NONE);

    assert_true(dlock_acquire(factory, &lock, "k", ONCE));
    assert_cause(&lock, DLOCK_OK, DLOCK_CAUSE_NONE);
    scene_end();
    assert_cause(&moved, DLOCK_UNREACHABLE, DLOCK_CAUSE_SERVER_FULL);
}

TEST(a_loss_has_no_cause)
{
    dlock_lock *lock = &scene_holder(WITH(.on_lost = crowd_lost))->lock;
    world_answer(&the_world, EXTEND, SAYS_FULL);
    assert_false(dlock_extend(lock, 0));
    assert_cause(lock, DLOCK_UNREACHABLE, DLOCK_CAUSE_SERVER_FULL);

    run(LEASE);
    assert_cause(lock, DLOCK_LOST, DLOCK_CAUSE_NONE);
    assert_false(dlock_release(lock));
    assert_cause(lock, DLOCK_LOST, DLOCK_CAUSE_NONE);
    scene_end();
}

TEST(all_handles_of_a_batch_have_the_cause)
{
    const char *const keys[] = {"a", "b"};
    dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
    dlock_factory *factory = one_server();
    world_answer(&the_world, ASK, SAYS_FULL);

    assert_false(dlock_acquire_all(factory, locks, keys, 2, ONCE));
    assert_cause(&locks[0], DLOCK_UNREACHABLE, DLOCK_CAUSE_SERVER_FULL);
    assert_cause(&locks[1], DLOCK_UNREACHABLE, DLOCK_CAUSE_SERVER_FULL);
    scene_end();
}

static int64_t place_of(const struct call *call)
{
    dlock_progress progress;
    assert_true(dlock_progress_get(&call->lock, &progress));
    assert_int_equal(progress.why.code, DLOCK_BUSY);
    return progress.place;
}

static void assert_no_progress(const dlock_lock *lock)
{
    dlock_progress progress;
    memset(&progress, 1, sizeof progress);
    assert_false(dlock_progress_get(lock, &progress));
    assert_int_equal(progress.place, 0);
    assert_int_equal(progress.cause, DLOCK_CAUSE_NONE);
    assert_int_equal(progress.why.code, DLOCK_OK);
}

TEST(only_a_waiter_has_a_place)
{
    struct call *first = scene_waiter(PATIENT);
    struct call *second = start(PATIENT);
    assert_int_equal(place_of(first), 1);
    assert_int_equal(place_of(second), 2);
    assert_int_equal(place_of(start(WITH(.wait_ms = AGES, .no_queue = true))), 0);

    ghost_release(&the_world);
    run(2 * DLOCKI_LOOK_MS);
    assert_no_progress(&first->lock);
    assert_int_equal(place_of(second), 1);

    scene_end();
    assert_no_progress(&second->lock);
}

TEST(a_pending_acquire_has_its_cause_in_the_progress)
{
    dlock_progress progress;
    one_server();
    world_answer(&the_world, ASK, SAYS_FULL);
    struct call *call = crowd_acquire(&the_crowd, 0, "k", PATIENT);
    assert_true(dlock_progress_get(&call->lock, &progress));
    assert_int_equal(progress.why.code, DLOCK_OK);

    run(SETTLE);
    assert_true(dlock_progress_get(&call->lock, NULL));
    assert_true(dlock_progress_get(&call->lock, &progress));
    assert_int_equal(progress.cause, DLOCK_CAUSE_SERVER_FULL);
    assert_int_equal(dlock_cause(&call->lock), DLOCK_CAUSE_NONE);
    scene_end();
}

/* The key is "k", by its length. */
static struct call *inspect_start(dlock_info *info)
{
    struct call *call = crowd_call(&the_crowd, 0);
    assert_true(dlock_inspect_start(call->factory, &call->lock, "key", 1, info, crowd_done, call));
    assert_int_equal(call->told, 0);
    return call;
}

TEST(an_inspect_reports_a_holder_a_free_lock_or_an_error)
{
    dlock_info info;
    struct call *holder = scene_holder(WITH(.holders = DLOCK_SHARED));
    struct call *call = inspect_start(&info);
    run(SETTLE);
    assert_true(call->told == 1 && call->answer && info.holders == 1);
    assert_false(dlock_is_acquired(&call->lock));

    assert_true(dlock_release(&holder->lock));
    call = inspect_start(&info);
    run(SETTLE);
    assert_true(call->told == 1 && !call->answer && !info.held);
    assert_cause(&call->lock, DLOCK_OK, DLOCK_CAUSE_NONE);

    world_answer(&the_world, DLOCKI_COMMAND_INSPECT, "-WRONGTYPE a hash\r\n");
    call = inspect_start(&info);
    run(SETTLE);
    assert_cause(&call->lock, DLOCK_REFUSED, DLOCK_CAUSE_WRONG_TYPE);
    scene_end();
}

static void abandon_an_inspect(void)
{
    dlock_info info = {.waiters = -1};
    struct call *call = inspect_start(&info);
    dlock_abandon(&call->lock);
    run(SETTLE);
    assert_true(call->told == 0 && info.waiters == -1);
}

TEST(an_inspect_can_be_abandoned_or_closed)
{
    dlock_info info;
    scene_holder(ONCE);
    abandon_an_inspect();

    struct call *call = inspect_start(&info);
    crowd_close(&the_crowd);
    assert_int_equal(call->told, 1);
    assert_cause(&call->lock, DLOCK_CANCELLED, DLOCK_CAUSE_NONE);
}

TEST(a_quorum_has_places_inspects_and_causes)
{
    dlock_info info;
    quorum_holder("...", ONCE);
    assert_int_equal(place_of(waiting_in(1, PATIENT)), 1);
    assert_int_equal(place_of(waiting_in(1, PATIENT)), 2);

    struct call *call = inspect_start(&info);
    abandon_an_inspect();
    assert_true(call->answer && info.waiters == 2);

    strike("rr.");
    assert_cause(&start(ONCE)->lock, DLOCK_REFUSED, DLOCK_CAUSE_NO_SCRIPTS);
    quorum_end();
}

TEST(bad_arguments_are_harmless)
{
    dlock_lock garbage;
    memset(&garbage, 0x5a, sizeof garbage);
    assert_cause(NULL, DLOCK_ARGUMENT, DLOCK_CAUSE_NONE);
    assert_cause(&garbage, DLOCK_ARGUMENT, DLOCK_CAUSE_NONE);
    assert_no_progress(NULL);
    assert_no_progress(&garbage);

    dlock_info info;
    dlock_lock lock = DLOCK_INIT;
    struct call *holder = scene_holder(ONCE);
    dlock_factory *factory = holder->factory;
    assert_false(dlock_inspect_start(NULL, &lock, "k", 0, &info, crowd_done, NULL));
    assert_false(dlock_inspect_start(factory, NULL, "k", 0, &info, crowd_done, NULL));
    assert_false(dlock_inspect_start(factory, &lock, NULL, 0, &info, crowd_done, NULL));
    assert_false(dlock_inspect_start(factory, &lock, "k", SIZE_MAX, &info, crowd_done, NULL));
    assert_false(dlock_inspect_start(factory, &lock, "k", 0, NULL, crowd_done, NULL));
    assert_false(dlock_inspect_start(factory, &lock, "k", 0, &info, NULL, NULL));
    assert_cause(&lock, DLOCK_ARGUMENT, DLOCK_CAUSE_NONE);

    assert_false(dlock_inspect_start(factory, &holder->lock, "k", 0, &info, crowd_done, NULL));
    assert_true(dlock_release(&holder->lock));
    scene_end();
}

int main(void)
{
    return run_suite();
}
