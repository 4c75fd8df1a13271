/* What all calls have in common, and what is left of one when the next begins. */
#include "tests/engine/scene.h"

static const dlock_options once = {.expiry_ms = LEASE};
static const dlock_options renews = {.expiry_ms = LEASE, .auto_renew = true};

static void a_handle_is_pending_from_its_start_until_done(void **state)
{
    struct call *call = scene_holder(&once);
    dlock_lock *lock = &call->lock;
    (void)state;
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

static void no_acquire_begins_after_stop(void **state)
{
    struct call *call = crowd_call(crowd_begin(1, LATENCY), 0);
    (void)state;
    dlock_stop(call->factory);
    run(SETTLE);
    assert_no(dlock_acquire(call->factory, &call->lock, "k", &once), &call->lock, DLOCK_CANCELLED);
    scene_end();
}

static void renewals_go_on_after_an_extend_that_failed(void **state)
{
    struct call *call = scene_holder(&renews);
    (void)state;
    world_answer(&the_world, EXTEND, SAYS_LATER);
    assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_UNREACHABLE);
    run(2 * LEASE);
    assert_true(dlock_is_acquired(&call->lock));
    scene_end();
}

static void an_extend_outlasts_the_time_for_a_renewal(void **state)
{
    struct call *call = scene_holder(&(dlock_options){.expiry_ms = 900, .auto_renew = true});
    (void)state;
    reply_late(EXTEND, 500);
    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    scene_end();
}

static void a_delayed_release_that_fails_shortens_the_validity(void **state)
{
    struct call *call = scene_holder(&once);
    (void)state;
    world_fault(&the_world, FAULT_ANSWER_AFTER, EXTEND)->text = SAYS_UNKNOWN;
    assert_no(dlock_release_after(&call->lock, 500), &call->lock, DLOCK_UNREACHABLE);
    assert_in_range(dlock_remaining_ms(&call->lock), 1, 500);
    scene_end();
}

/* Its reply is lost. Only an extend says that the program wants to go on holding the lock. */
static void a_delayed_release_outlasts_the_validity(void **state)
{
    (void)state;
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

static void a_release_that_is_called_again_remembers_the_first(void **state)
{
    struct call *call = scene_holder(&renews);
    (void)state;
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

static void a_release_believes_its_reply_and_no_message(void **state)
{
    struct call *call = scene_holder(&renews);
    (void)state;
    reply_late(RELEASE, 10);
    crowd_release(call);
    assert_false(dlock_is_acquired(&call->lock));
    forge_break();
    crowd_finish(&the_crowd, call);
    assert_yes(call->answer, &call->lock);
    scene_end();
}

static void a_lock_that_is_called_broken_is_lost_once_and_released(void **state)
{
    struct call *call = scene_holder(&renews);
    (void)state;
    for (int i = 0; i < 2; i++) {
        forge_break();
        run(SETTLE);
        assert_int_equal(call->lost, 1);
        assert_string_equal(world_holder(&the_world, "k"), "");
    }
    scene_end();
}

static void the_inbox_is_connected_only_while_a_handle_needs_it(void **state)
{
    struct call *call = scene_holder(&(dlock_options){.wait_ms = AGES});
    (void)state;
    assert_int_equal(the_world.connects, 1);
    crowd_release(call);
    call = start(&renews);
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
static void close_sends_the_release_script_once_and_needs_no_second_try(void **state)
{
    struct call *call = scene_holder(&once);
    (void)state;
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

static void close_sends_a_script_again_that_the_server_has_flushed(void **state)
{
    struct call *call = scene_holder(&once);
    (void)state;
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

static void close_in_a_callback_stops_renewals_and_fails_the_call(void **state)
{
    static const dlock_config config = {.on_event = close_and_linger};
    static const dlock_options lasts = {.expiry_ms = AGES};
    dlock_factory *factory = crowd_join(crowd_begin(0, LATENCY), &fake_kernel, &config);
    struct call *renewed = start(&renews);
    dlock_lock lock = DLOCK_INIT;
    (void)state;
    assert_no(dlock_acquire(factory, &lock, "j", &lasts), &lock, DLOCK_CANCELLED);
    assert_int_equal(seen_count(EXTEND), 0);
    assert_int_equal(renewed->lost, 1);
    assert_int_equal(world_key_count(&the_world), 0);
    assert_int_equal(the_world.open_sockets, 0);
}

/* The pause before the connection uses up a part of the call's time, so the call ends first. */
static void a_late_reply_is_not_written_to_the_callers_buffer(void **state)
{
    static const dlock_config config = {.connect_timeout_ms = 10};
    dlock_factory *factory = crowd_join(crowd_begin(0, LATENCY), &fake_kernel, &config);
    char reply[256];
    (void)state;
    server_dies(&the_world);
    assert_false(dlock_server_command(factory, "INFO", "replication", reply, sizeof reply, NULL));
    server_revives(&the_world);
    reply_late(ANY_COMMAND, 950);
    assert_false(dlock_server_command(factory, "INFO", "replication", reply, sizeof reply, NULL));
    run(1000);
    assert_string_equal(reply, "");
    scene_end();
}

static void a_renewal_whose_reply_is_read_after_the_validity_revives_nothing(void **state)
{
    struct call *call = scene_holder(&renews);
    (void)state;
    seen_next(EXTEND);
    world_sleep(&the_world, dlock_remaining_ms(&call->lock));
    run(SETTLE);
    assert_int_equal(call->lost, 1);
    assert_string_equal(world_holder(&the_world, "k"), "");
    scene_end();
}

static void a_new_connection_forgets_the_last_callers_buffer(void **state)
{
    dlock_factory *factory = crowd_begin(1, LATENCY)->factories[0];
    char reply[256];
    (void)state;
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
static void a_caller_with_callbacks_to_run_leaves_the_leaders_plan_alone(void **state)
{
    bool is_due = true;
    const dlock_config config = {.on_event = give_up_the_lead, .user = &is_due};
    dlock_lock lock;
    (void)state;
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
static void the_outermost_call_finishes_a_close(void **state)
{
    dlock_factory *factory = NULL;
    const dlock_config config = {.on_event = close_when_released, .user = (void *)&factory};
    dlock_lock lock = DLOCK_INIT;
    (void)state;
    factory = world_open(world_begin(), &config);
    assert_true(dlock_acquire_start(factory, &lock, "k", NULL, release_in_done, NULL));
    assert_false(dlock_inspect(factory, "other", 0, NULL, NULL));   /* reads the reply */
    dlock_process(factory);
    assert_int_equal(the_world.open_sockets, 0);
}

static void a_delayed_release_succeeds_although_its_callback_closes(void **state)
{
    dlock_factory *factory = NULL;
    const dlock_config config = {.on_event = close_when_released, .user = (void *)&factory};
    dlock_lock lock;
    (void)state;
    factory = world_open(world_begin(), &config);
    hold(factory, &lock);
    assert_yes(dlock_release_after(&lock, 500), &lock);
    assert_int_equal(the_world.open_sockets, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_handle_is_pending_from_its_start_until_done),
        cmocka_unit_test(no_acquire_begins_after_stop),
        cmocka_unit_test(renewals_go_on_after_an_extend_that_failed),
        cmocka_unit_test(an_extend_outlasts_the_time_for_a_renewal),
        cmocka_unit_test(a_delayed_release_that_fails_shortens_the_validity),
        cmocka_unit_test(a_delayed_release_outlasts_the_validity),
        cmocka_unit_test(a_release_that_is_called_again_remembers_the_first),
        cmocka_unit_test(a_release_believes_its_reply_and_no_message),
        cmocka_unit_test(a_lock_that_is_called_broken_is_lost_once_and_released),
        cmocka_unit_test(the_inbox_is_connected_only_while_a_handle_needs_it),
        cmocka_unit_test(close_sends_the_release_script_once_and_needs_no_second_try),
        cmocka_unit_test(close_sends_a_script_again_that_the_server_has_flushed),
        cmocka_unit_test(close_in_a_callback_stops_renewals_and_fails_the_call),
        cmocka_unit_test(a_late_reply_is_not_written_to_the_callers_buffer),
        cmocka_unit_test(a_renewal_whose_reply_is_read_after_the_validity_revives_nothing),
        cmocka_unit_test(a_new_connection_forgets_the_last_callers_buffer),
        cmocka_unit_test(a_caller_with_callbacks_to_run_leaves_the_leaders_plan_alone),
        cmocka_unit_test(the_outermost_call_finishes_a_close),
        cmocka_unit_test(a_delayed_release_succeeds_although_its_callback_closes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
