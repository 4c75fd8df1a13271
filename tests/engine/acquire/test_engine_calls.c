/* What all calls have in common, and what is left of one when the next begins. */
#include "tests/engine/scene.h"

static const dlock_options once = {.expiry_ms = LEASE};
static const dlock_options renews = {.expiry_ms = LEASE, .auto_renew = true};

TEST(a_handle_is_pending_from_its_start_until_done)
{
    struct call *call = scene_holder(&once);
    dlock_lock *lock = &call->lock;
    assert_no(dlock_extend_start(lock, 0, NULL, NULL), lock, DLOCK_ARGUMENT);
    assert_no(dlock_extend_start(lock, 1, crowd_done, call), lock, DLOCK_ARGUMENT);
    assert_false(dlock_is_pending(lock));
    call->told = 0;
    assert_true(dlock_extend_start(lock, 0, crowd_done, call));
    assert_true(dlock_is_pending(lock));
    assert_false(dlock_release(lock));
    dlock_cancel(lock);   /* these two end only an acquire */
    dlock_stop(call->factory);
    run(SETTLE);
    assert_yes(call->answer, lock);
    assert_false(dlock_is_pending(lock));
    scene_end();
    assert_int_equal(call->told, 1);
}

TEST(no_acquire_begins_after_stop)
{
    struct call *call = crowd_call(crowd_begin(1, LATENCY), 0);
    dlock_stop(call->factory);
    run(SETTLE);
    assert_no(dlock_acquire(call->factory, &call->lock, "k", &once), &call->lock, DLOCK_CANCELLED);
    scene_end();
}

TEST(renewals_go_on_after_an_extend_that_failed)
{
    struct call *call = scene_holder(&renews);
    outlast_short_hold();   /* or the new inbox would plan a renewal */
    world_answer(&the_world, EXTEND, SAYS_LATER);
    assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_UNREACHABLE);
    run(2 * LEASE);
    assert_true(dlock_is_acquired(&call->lock));
    scene_end();
}

TEST(an_extend_outlasts_the_time_for_a_renewal)
{
    struct call *call = scene_holder(&(dlock_options){.expiry_ms = 900, .auto_renew = true});
    reply_late(EXTEND, 500);
    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    scene_end();
}

TEST(a_delayed_release_that_fails_shortens_the_validity)
{
    struct call *call = scene_holder(&once);
    world_fault(&the_world, FAULT_ANSWER_AFTER, EXTEND)->text = SAYS_UNKNOWN;
    assert_no(dlock_release_after(&call->lock, 500), &call->lock, DLOCK_UNREACHABLE);
    assert_in_range(dlock_remaining_ms(&call->lock), 1, 500);
    assert_yes(dlock_release(&call->lock), &call->lock);
    scene_end();
}

/* Its reply is lost. Only an extend says that the program wants to go on holding the lock. */
TEST(a_delayed_release_outlasts_the_validity)
{
    for (int extends = 0; extends <= 1; extends++) {
        struct call *call = scene_holder(&once);
        world_fault(&the_world, FAULT_ANSWER_AFTER, EXTEND)->text = SAYS_UNKNOWN;
        assert_false(dlock_release_after(&call->lock, 3 * (int64_t)LEASE));
        assert_true(!extends || dlock_extend(&call->lock, 0));
        run(2 * (int64_t)LEASE);
        assert_int_equal(call->lost, 1);
        assert_int_equal(world_find(&the_world, "k") == NULL, extends);
        run(2 * (int64_t)LEASE);
        scene_end();
    }
}

TEST(a_release_that_is_called_again_remembers_the_first)
{
    struct call *call = scene_holder(&renews);
    world_fault(&the_world, FAULT_ANSWER_AFTER, RELEASE)->text = SAYS_UNKNOWN;
    assert_no(dlock_release(&call->lock), &call->lock, DLOCK_UNREACHABLE);
    assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_LOST);
    assert_int_equal(seen_count(EXTEND), 0);
    assert_yes(dlock_release(&call->lock), &call->lock);
    scene_end();
}

static void forge_break(void)
{
    char text[64];
    (void)snprintf(text, sizeof text, "b %s", seen_last(ASK)->owner);
    world_forge(&the_world, the_crowd.factories[0], text);
}

TEST(a_release_believes_its_reply_and_no_message)
{
    struct call *call = scene_holder(&renews);
    reply_late(RELEASE, 10);
    crowd_release(call);
    assert_false(dlock_is_acquired(&call->lock));
    forge_break();
    crowd_finish(&the_crowd, call);
    assert_yes(call->answer, &call->lock);
    scene_end();
}

TEST(a_lock_that_is_called_broken_is_lost_once_and_released)
{
    struct call *call = scene_holder(&renews);
    outlast_short_hold();
    for (int i = 0; i < 2; i++) {
        forge_break();
        run(SETTLE);
        assert_int_equal(call->lost, 1);
        assert_string_equal(world_holder(&the_world, "k"), "");
    }
    scene_end();
}

TEST(the_inbox_is_connected_only_while_a_handle_needs_it)
{
    struct call *call = scene_holder(&(dlock_options){.wait_ms = AGES});
    assert_int_equal(the_world.connects, 1);
    crowd_release(call);
    call = start(&renews);
    outlast_short_hold();
    assert_int_equal(world_inbox_count(&the_world), 1);
    crowd_release(call);
    run(SETTLE);
    world_cut_inbox(&the_world);
    run(LEASE);
    assert_int_equal(the_world.connects, 2);
    scene_end();
}

static int texts_sent(int kind)
{
    int count = 0;
    for (int i = 0; i < seen_count(kind); i++) {
        count += world_nth(&the_world, kind, i)->whole;
    }
    return count;
}

/* Also if an earlier connection carried the text: the server may have restarted since. */
TEST(a_new_connection_gets_the_release_script_again)
{
    assert_true(dlock_release_start(&scene_holder(&once)->lock, NULL, NULL));
    crowd_take(&the_crowd, 0, "a", &once);
    assert_int_equal(texts_sent(RELEASE), 1);
    server_restarts(&the_world);
    run(SETTLE);

    int before = seen_count(RELEASE);
    scene_end();
    assert_int_equal(seen_count(RELEASE), before + 1);
    assert_int_equal(texts_sent(RELEASE), 2);
}

TEST(close_sends_the_release_script_once_and_needs_no_second_try)
{
    struct call *call = scene_holder(&once);
    server_restarts(&the_world);
    run(SETTLE);
    assert_yes(dlock_release(&call->lock), &call->lock);
    assert_int_equal(texts_sent(RELEASE), 1);
    server_restarts(&the_world);
    run(SETTLE);
    crowd_take(&the_crowd, 0, "a", &once);
    crowd_take(&the_crowd, 0, "b", &once);
    assert_int_equal(texts_sent(ASK), 1);
    int before = seen_count(RELEASE);
    scene_end();
    assert_int_equal(seen_count(RELEASE), before + 2);
    assert_int_equal(texts_sent(RELEASE), 2);
}

TEST(close_sends_a_script_again_that_the_server_has_flushed)
{
    struct call *call = scene_holder(&once);
    memset(the_world.loaded, 0, sizeof the_world.loaded);
    assert_yes(dlock_release(&call->lock), &call->lock);
    start(&once);
    memset(the_world.loaded, 0, sizeof the_world.loaded);
    crowd_close(&the_crowd);
}

/* The callback goes on for two leases, and runs the loop meanwhile. */
static void close_and_linger(const dlock_event *event, void *user)
{
    (void)user;
    if (event->kind == DLOCK_EVENT_ACQUIRED && event->key[0] == 'j') {
        dlock_close(the_crowd.factories[0]);
        for (int i = 0; i < 20; i++) {
            world_sleep(&the_world, LEASE / 10);
            dlock_process(the_crowd.factories[0]);
        }
    }
}

TEST(close_in_a_callback_stops_renewals_and_fails_the_call)
{
    static const dlock_config config = {.on_event = close_and_linger};
    static const dlock_options lasts = {.expiry_ms = AGES};
    dlock_factory *factory = crowd_join(crowd_begin(0, LATENCY), &fake_kernel, &config);
    struct call *renewed = start(&renews);
    dlock_lock lock = DLOCK_INIT;
    assert_no(dlock_acquire(factory, &lock, "j", &lasts), &lock, DLOCK_CANCELLED);
    assert_int_equal(seen_count(EXTEND), 0);
    assert_int_equal(renewed->lost, 1);
    assert_int_equal(world_key_count(&the_world), 0);
    assert_int_equal(the_world.open_sockets, 0);
}

/* The pause before the connection uses up a part of the call's time, so the call ends first. */
TEST(a_late_reply_is_not_written_to_the_callers_buffer)
{
    static const dlock_config config = {.connect_timeout_ms = 10};
    dlock_factory *factory = crowd_join(crowd_begin(0, LATENCY), &fake_kernel, &config);
    char reply[256];
    server_dies(&the_world);
    assert_false(dlock_server_command(factory, "INFO", "replication", reply, sizeof reply, NULL));
    server_revives(&the_world);
    reply_late(ANY_COMMAND, 950);
    assert_false(dlock_server_command(factory, "INFO", "replication", reply, sizeof reply, NULL));
    run(1000);
    assert_string_equal(reply, "");
    scene_end();
}

TEST(a_renewal_whose_reply_is_read_after_the_validity_revives_nothing)
{
    struct call *call = scene_holder(&renews);
    seen_next(EXTEND);
    world_sleep(&the_world, dlock_remaining_ms(&call->lock));
    run(SETTLE);
    assert_int_equal(call->lost, 1);
    assert_string_equal(world_holder(&the_world, "k"), "");
    scene_end();
}

TEST(a_new_connection_forgets_the_last_callers_buffer)
{
    dlock_factory *factory = crowd_begin(1, LATENCY)->factories[0];
    char reply[256];
    assert_true(dlock_server_command(factory, "INFO", "replication", reply, sizeof reply, NULL));
    server_dies(&the_world);
    server_revives(&the_world);
    strcpy(reply, "reused");
    run(1000);
    works_again(factory, "k");
    assert_string_equal(reply, "reused");
    scene_end();
}

static void close_when_released(const dlock_event *event, void *user)
{
    if (event->kind == DLOCK_EVENT_RELEASED) {
        dlock_close(*(dlock_factory **)user);
    }
}

static dlock_factory *led;

/* Another thread begins to lead while this one polls without the mutex. */
static void take_the_lead(struct world *world)
{
    world->on_wait = NULL;
    assert_false(led->waits.lead.active);
    led->waits.lead.active = true;
}

static void give_up_the_lead(const dlock_event *event, void *user)
{
    if (event->kind == DLOCK_EVENT_RELEASED && *(bool *)user) {
        *(bool *)user = false;
        assert_true(led->waits.lead.active);
        led->waits.lead.active = false;
    }
}

/* A leader that is not known as such is never woken when another thread reads its reply. */
TEST(a_caller_with_callbacks_to_run_leaves_the_leaders_plan_alone)
{
    bool is_due = true;
    const dlock_config config = {.on_event = give_up_the_lead, .user = &is_due};
    dlock_lock lock;
    led = world_open(world_begin(), &config);
    hold(led, &lock);
    assert_true(dlock_release_start(&lock, NULL, NULL));
    the_world.on_wait = take_the_lead;
    works_again(led, "other");
    assert_false(is_due);
    world_close_clean(&the_world, led);
}

static void release_in_done(dlock_lock *lock, bool answer, void *user)
{
    (void)user;
    assert_true(answer && dlock_release(lock));
    assert_int_equal(the_world.open_sockets, 1);
}

/* dlock_process runs `done`, whose release runs the on_event that closes. */
TEST(the_outermost_call_finishes_a_close)
{
    dlock_factory *factory = NULL;
    const dlock_config config = {.on_event = close_when_released, .user = (void *)&factory};
    dlock_lock lock = DLOCK_INIT;
    factory = world_open(world_begin(), &config);
    assert_true(dlock_acquire_start(factory, &lock, "k", NULL, release_in_done, NULL));
    assert_false(dlock_inspect(factory, "other", 0, NULL, NULL));   /* reads the reply */
    dlock_process(factory);
    assert_int_equal(the_world.open_sockets, 0);
}

TEST(a_delayed_release_succeeds_although_its_callback_closes)
{
    dlock_factory *factory = NULL;
    const dlock_config config = {.on_event = close_when_released, .user = (void *)&factory};
    dlock_lock lock;
    factory = world_open(world_begin(), &config);
    hold(factory, &lock);
    assert_yes(dlock_release_after(&lock, 500), &lock);
    assert_int_equal(the_world.open_sockets, 0);
}

int main(void)
{
    return run_suite();
}
