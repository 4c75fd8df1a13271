/* A lock whose acquire names no lease is renewed until it is released. The suites of a quorum, a
 * cluster and Sentinel each have such a test too. */
#include "tests/engine/renewal/working.h"

enum {
    DEFAULT_VALID = 26998,   /* less a tenth and 2 ms                        */
    QUARTER = 7500,
    GRID = DEFAULT / 16,     /* renewals are planned at multiples of this    */
    MINUTES = 180000
};

static int renewed_events;
static int lost_events;

static void count_event(const dlock_event *event, void *user)
{
    (void)user;
    renewed_events += event->kind == DLOCK_EVENT_RENEWED;
    lost_events += event->kind == DLOCK_EVENT_LOST;
}

static void work_for_minutes(void)
{
    for (int i = 0; i < MINUTES / 1000; i++) {
        work(1000);
    }
}

static int64_t renewal_due(int64_t sent_at)
{
    return (sent_at + QUARTER) / GRID * GRID;
}

/* Checks the renewals of the only lock. The first one has followed the subscription. */
static void check_renewals(void)
{
    int64_t sent_at = world_nth(&the_world, EXTEND, 0)->at - LATENCY;
    for (int i = 1; i < seen_count(EXTEND); i++) {
        const struct seen *renewal = world_nth(&the_world, EXTEND, i);
        assert_int_equal(renewal->at - LATENCY, renewal_due(sent_at));
        assert_int_equal(renewal->expiry_ms, DEFAULT);
        sent_at = renewal->at - LATENCY;
    }
    assert_true(renewal_due(sent_at) + LATENCY > the_world.now);
}

/* ------------------------------------------------------------------------------ what is renewed */

TEST(a_blocking_acquire_without_a_lease_is_renewed_for_minutes, SCENE)
{
    for (int i = 0; i < 2; i++) {
        the_world.log_count = 0;
        dlock_lock *lock = take("k", i == 0 ? NULL : NO_LEASE);
        uint64_t fence = dlock_fence(lock);
        assert_int_equal(dlock_remaining_ms(lock), DEFAULT_VALID - TRIP);
        assert_int_equal(world_lease(&the_world, "k"), DEFAULT - LATENCY);

        work_for_minutes();
        assert_true(dlock_is_acquired(lock));
        assert_int_equal(dlock_fence(lock), fence);
        check_renewals();
        assert_yes(dlock_release(lock), lock);
    }
}

TEST(an_event_loop_renews_a_lock_without_a_lease_until_its_release, SCENE)
{
    struct call *call = start(NO_LEASE);
    run(MINUTES);
    assert_true(holds(call));
    assert_int_equal(call->lost, 0);
    check_renewals();

    leave(call);
    int renewals = seen_count(EXTEND);
    run(MINUTES);
    assert_int_equal(seen_count(EXTEND), renewals);
}

TEST(a_named_lease_of_the_default_length_expires, SCENE)
{
    dlock_lock *lock = take("k", OPTIONS(.expiry_ms = DEFAULT));
    assert_int_equal(dlock_remaining_ms(lock), 29698 - TRIP);
    work(29698 - TRIP - 1);
    assert_true(dlock_is_acquired(lock));
    work(1);
    assert_false(dlock_is_acquired(lock));
    assert_int_equal(seen_count(EXTEND), 0);
    assert_int_equal(the_world.connects, 1);
    work(DEFAULT);
}

TEST(acquire_all_without_a_lease_renews_each_lock, SCENE)
{
    static const char *const keys[] = {"k", "other"};
    static dlock_lock locks[2];
    assert_yes(dlock_acquire_all(first_factory(), locks, keys, 2, NULL), locks);
    work_for_minutes();
    for (int i = 0; i < 2; i++) {
        assert_true(dlock_is_acquired(&locks[i]));
        assert_string_equal(world_holder(&the_world, keys[i]), dlock_owner(&locks[i]));
    }
    assert_true(dlock_release_all(locks, 2));
}

TEST(an_adoption_without_a_lease_is_renewed, SCENE)
{
    dlock_lock *lock = new_handle();
    struct call *giver = arrive(WRITER);
    char owner[DLOCKI_OWNER_LENGTH + 1];
    (void)snprintf(owner, sizeof owner, "%s", dlock_owner(&giver->lock));
    dlock_forget(&giver->lock);

    assert_yes(dlock_adopt(first_factory(), lock, "k", owner, NULL), lock);
    assert_int_equal(dlock_remaining_ms(lock), DEFAULT_VALID - TRIP);
    work_for_minutes();
    assert_yes(dlock_release(lock), lock);
}

TEST(readers_without_a_lease_are_renewed, SCENE)
{
    arrive_with(NULL, OPTIONS(.holders = READER));
    arrive_with(NULL, OPTIONS(.holders = READER));
    arrive(READER);
    run(MINUTES);
    assert_picture("rr-");
}

TEST(seats_without_a_lease_are_renewed, SCENE)
{
    arrive_with(NULL, OPTIONS(.holders = 3));
    arrive(3);
    arrive_with(NULL, OPTIONS(.holders = 3));
    run(MINUTES);
    assert_picture("0-2");
}

TEST(a_lock_from_fail_open_does_not_end_without_a_lease, SCENE)
{
    the_world.down = true;
    dlock_lock *lock = take("k", OPTIONS(.fail_open = true));
    dlock_lock *named = take("other", OPTIONS(.fail_open = true, .expiry_ms = DEFAULT));
    work_for_minutes();
    assert_true(dlock_is_acquired(lock) && dlock_is_degraded(lock));
    assert_false(dlock_is_acquired(named));
    assert_yes(dlock_release(lock), lock);
    the_world.down = false;
}

TEST(max_hold_ms_ends_the_default_renewals, SCENE)
{
    struct call *call = start(OPTIONS(.max_hold_ms = 60000));
    int64_t limit = call->told_at + 60000;
    run(MINUTES);

    int64_t sent_at = seen_last(EXTEND)->at - LATENCY;
    assert_true(sent_at < limit && renewal_due(sent_at) >= limit);
    assert_int_equal(call->lost_at, sent_at + DEFAULT_VALID);
    assert_says(dlock_why(&call->lock), "max_hold_ms");
}

TEST(a_margin_must_be_under_two_thirds_of_the_default_lease, SCENE)
{
    dlock_lock *lock = new_handle();
    assert_no(dlock_acquire(first_factory(), lock, "k", OPTIONS(.margin_ms = 19998)), lock,
              DLOCK_ARGUMENT);
    assert_says(dlock_why(lock), "expiry_ms");
    take("other", OPTIONS(.expiry_ms = DEFAULT, .margin_ms = 19998));

    lock = take("k", OPTIONS(.margin_ms = 19997));
    assert_int_equal(dlock_remaining_ms(lock), DEFAULT_VALID - 19997 - TRIP);
    work_for_minutes();
    assert_yes(dlock_release(lock), lock);
}

/* dlock_watch ignores a margin, even one that would be too long for a renewed lock. */
TEST(inspect_break_and_watch_renew_nothing_and_need_no_inbox, SCENE)
{
    dlock_lock *watch = new_handle();
    dlock_info info = {0};
    ghost_hold(&the_world, "k", AGES);
    assert_true(dlock_inspect(first_factory(), "k", 0, &info, NULL));
    assert_no(dlock_watch(first_factory(), watch, "k", &info,
                          OPTIONS(.wait_ms = DEFAULT, .margin_ms = 25000)),
              watch, DLOCK_TIMEOUT);
    assert_true(dlock_break(first_factory(), "k", 0, NULL));
    work(DEFAULT);
    assert_int_equal(seen_count(EXTEND), 0);
    assert_int_equal(the_world.connects, 1);
}

/* -------------------------------------------------------------------------------------- threads */

/* A call that needs the renewal thread then fails, before it has started that thread. */
static dlock_factory *join_without_descriptors(void)
{
    static dlocki_kernel kernel;
    kernel = fake_kernel;
    kernel.has_threads = true;
    dlock_factory *factory = crowd_join(&the_crowd, &kernel, NULL);
    works_again(factory, "k");
    the_world.no_descriptors = true;
    return factory;
}

TEST(a_blocking_acquire_fails_and_names_expiry_ms_if_no_thread_can_start, SCENE)
{
    static const char *const key = "k";
    dlock_factory *factory = join_without_descriptors();
    dlock_lock *lock = new_handle();
    assert_no(dlock_acquire(factory, lock, key, NULL), lock, DLOCK_UNREACHABLE);
    assert_says(dlock_why(lock), "expiry_ms");
    assert_no(dlock_acquire_all(factory, lock, &key, 1, NULL), lock, DLOCK_UNREACHABLE);
    assert_no(dlock_adopt(factory, lock, key, GHOST, NULL), lock, DLOCK_UNREACHABLE);

    assert_no(dlock_acquire(factory, lock, key, RENEWED), lock, DLOCK_UNREACHABLE);
    assert_null(strstr(dlock_why(lock)->text, "expiry_ms"));
    assert_null(world_find(&the_world, key));
}

TEST(other_calls_need_no_thread, SCENE)
{
    dlock_factory *factory = join_without_descriptors();
    dlock_lock *watch = new_handle();
    dlock_info info = {0};
    works_again(factory, "k");
    holder_in(1, NO_LEASE);

    assert_yes(dlock_watch(factory, watch, "k", &info, NULL), watch);
    assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
    assert_true(dlock_break(factory, "k", 0, NULL));
}

/* --------------------------------------------------------------------------------------- events */

TEST(only_dlock_extend_reports_a_renewal_of_a_lock_without_a_lease, SCENE)
{
    dlock_stats stats;
    renewed_events = 0;
    struct call *call = arrive_with(&(dlock_config){.on_event = count_event}, NO_LEASE);
    run(MINUTES);
    dlock_stats_get(call->factory, &stats);
    assert_int_equal(stats.renewed, seen_count(EXTEND));
    assert_int_equal(renewed_events, 0);

    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    run(MINUTES);
    assert_int_equal(renewed_events, 1);
    assert_true(holds(call));
}

/* The events of the outage are ahead of the loss. A program may exit after its release. */
TEST(the_release_of_a_lost_lock_reports_the_loss_to_on_event, SCENE)
{
    lost_events = 0;
    dlock_factory *factory =
        crowd_join(&the_crowd, &fake_kernel, &(dlock_config){.on_event = count_event});
    dlock_lock *lock = new_handle();
    assert_yes(dlock_acquire(factory, lock, "k", NULL), lock);

    the_world.down = true;
    world_cut(&the_world, ON_COMMANDS, NULL);
    work_in(factory, DEFAULT);
    the_world.down = false;
    assert_int_equal(lost_events, 0);

    assert_no(dlock_release(lock), lock, DLOCK_LOST);
    assert_int_equal(lost_events, 1);
    run(DEFAULT);
}

/* Which of the two threads reads a reply is a race, so this sets up its result. */
TEST(the_renewer_wakes_a_waiting_caller_for_its_callbacks, SCENE)
{
    dlock_factory *factory =
        crowd_join(&the_crowd, &fake_kernel, &(dlock_config){.on_event = count_event});
    struct pollfd leader = {factory->waker.read_fd, POLLIN, 0};

    dlocki_factory_lock(factory);
    factory->waits.lead.active = true;
    (void)dlocki_note(factory, NULL, DLOCK_EVENT_MUTE, NULL);
    the_world.stepping = true;
    dlocki_renewer_turn(factory, factory->waker);
    the_world.stepping = false;
    factory->waits.lead.active = false;
    dlocki_factory_unlock(factory);

    assert_int_equal(poll(&leader, 1, 0), 1);
}

static const char *identify(char *host, size_t size)
{
    (void)snprintf(host, size, "host");
    return "program";
}

TEST(an_unread_reply_to_the_name_causes_no_timeout, SCENE)
{
    static dlocki_kernel named;
    named = fake_kernel;
    named.identify = identify;
    dlock_factory *factory =
        crowd_join(&the_crowd, &named, &(dlock_config){.command_timeout_ms = 50});
    dlock_lock *lock = new_handle();
    assert_yes(dlock_acquire(factory, lock, "k", NULL), lock);

    work_in(factory, QUARTER);
    assert_int_equal(seen_count(DLOCKI_COMMAND_SETNAME), 1);
    assert_int_equal(the_world.connects, 2);
    assert_yes(dlock_release(lock), lock);
}

TEST(auto_renew_without_a_lease_reports_each_renewal, SCENE)
{
    renewed_events = 0;
    arrive_with(&(dlock_config){.on_event = count_event}, OPTIONS(.auto_renew = true));
    run(MINUTES);
    assert_int_equal(seen_count(EXTEND), 1 + MINUTES / QUARTER);   /* one is for the inbox */
    assert_int_equal(renewed_events, 1 + MINUTES / QUARTER);
}

/* ----------------------------------------------------------- what the renewer leaves to callers */

/* The call returns at the moment of the hand-off's message. */
static dlock_lock *take_by_hand_off(void)
{
    ghost_hold(&the_world, "k", AGES);
    world_at(&the_world, SHORT_HOLD, ghost_release);
    return take("k", OPTIONS(.expiry_ms = 0, .wait_ms = AGES));
}

TEST(the_renewer_polls_the_inbox_10_ms_after_a_hand_off, SCENE)
{
    dlock_lock *lock = take_by_hand_off();
    the_crowd.meddled = true;
    break_lock();

    work(9);
    assert_true(dlock_is_acquired(lock));
    work(2);
    assert_false(dlock_is_acquired(lock));
}

/* A break on a quorum sends one message from each server. */
TEST(a_break_does_not_delay_the_next_one, SCENE)
{
    dlock_lock *first = take("other", NULL);
    dlock_lock *second = take("k", NULL);
    work(2 * SHORT_HOLD);

    the_crowd.meddled = true;
    ghost_run(&the_world, SCRIPT_TEXT(BREAK), "other", "", "");
    work(TRIP);
    assert_false(dlock_is_acquired(first));

    break_lock();
    work(TRIP);
    assert_false(dlock_is_acquired(second));
}

TEST(the_renewer_keeps_polling_the_inbox_for_a_call_that_no_thread_waits_for, SCENE)
{
    (void)take_by_hand_off();
    ghost_hold(&the_world, "other", AGES);
    struct call *waiter = crowd_acquire(&the_crowd, 0, "other", OPTIONS(.wait_ms = AGES));
    work(2 * TRIP);

    ghost_release_key(&the_world, "other");
    work(TRIP);
    assert_true(dlock_is_acquired(&waiter->lock));
    run(SETTLE);
}

/* Would an unlock of the mutex wake a renewer that has left these links to the callers? */
static bool wakes_renewer(bool skips_commands, bool skips_inboxes)
{
    dlock_factory *factory = first_factory();
    dlocki_plan plan = {.skips_commands = skips_commands, .skips_inboxes = skips_inboxes};
    plan.until = the_world.now + 1;
    DLOCKI_EACH_LINK (link, &factory->active) {
        (void)dlocki_plan_add(&plan, link);
    }
    return dlocki_plan_is_old(factory, &plan);
}

/* Between two leaders, the renewer would take the replies of 64 busy threads from them. */
TEST(a_call_wakes_the_renewer_unless_a_caller_is_about_to_lead, SCENE)
{
    dlock_factory *factory = first_factory();
    (void)take_by_hand_off();
    assert_false(wakes_renewer(true, true));

    struct call *call = crowd_acquire(&the_crowd, 0, "other", NO_LEASE);
    assert_true(wakes_renewer(true, false));
    assert_true(wakes_renewer(false, true));

    factory->waits.next_leader = record_of(&call->lock);
    assert_false(wakes_renewer(true, true));
    factory->waits.next_leader = NULL;
    run(SETTLE);
}

TEST(the_next_leader_also_reads_for_the_other_sleepers, SCENE)
{
    dlock_factory *factory = first_factory();
    (void)take_by_hand_off();
    dlocki_record *leader = record_of(&crowd_acquire(&the_crowd, 0, "a", NO_LEASE)->lock);
    dlocki_record *other = record_of(&crowd_acquire(&the_crowd, 0, "b", NO_LEASE)->lock);
    factory->waits.next_leader = leader;
    assert_true(wakes_renewer(true, false));

    static dlocki_sleeper sleeper;
    other->_sleeper = &sleeper;
    assert_false(wakes_renewer(true, false));

    other->_sleeper = NULL;
    factory->waits.next_leader = NULL;
    run(SETTLE);
}

/* A thread that has been woken to lead can be inside a slow signal handler. */
TEST(the_renewer_reads_the_replies_if_the_next_leader_stalls, SCENE)
{
    dlock_factory *factory = first_factory();
    take("other", OPTIONS(.expiry_ms = DEFAULT));
    run(SETTLE);   /* the renewer would read the reply to the connection's name at once */
    struct call *call = crowd_acquire(&the_crowd, 0, "k", OPTIONS(.expiry_ms = DEFAULT));

    factory->waits.next_leader = record_of(&call->lock);
    work(DLOCKI_UNPOLLED_MS + TRIP);
    factory->waits.next_leader = NULL;
    assert_true(dlock_is_acquired(&call->lock));
    run(SETTLE);
}

TEST(a_next_leader_that_stalls_delays_no_renewal_and_no_started_call, SCENE)
{
    dlock_factory *factory = first_factory();
    dlock_lock *lock = take("other", OPTIONS(.expiry_ms = 150, .auto_renew = true));

    static const dlocki_record sleeper;
    factory->waits.next_leader = &sleeper;
    work(1000);
    struct call *call = crowd_acquire(&the_crowd, 0, "k", OPTIONS(.expiry_ms = DEFAULT));
    work(2 * TRIP);
    factory->waits.next_leader = NULL;

    assert_true(dlock_is_acquired(lock));
    assert_true(dlock_is_acquired(&call->lock));
    run(SETTLE);
}

TEST(an_unread_reply_is_no_outage_if_the_next_leader_stalls, SCENE)
{
    dlock_factory *factory = first_factory();
    take("other", OPTIONS(.expiry_ms = DEFAULT));
    run(SETTLE);   /* the renewer would read the reply to the connection's name at once */
    ghost_hold(&the_world, "k", AGES);
    struct call *call =
        crowd_acquire(&the_crowd, 0, "k", OPTIONS(.wait_ms = 50, .fail_open = true));

    factory->waits.next_leader = record_of(&call->lock);
    work(50 + TRIP);
    factory->waits.next_leader = NULL;
    run(SETTLE);
    assert_no(call->answer, &call->lock, DLOCK_TIMEOUT);
}

/* Both threads wake at the timeout. If the renewer comes first, it must not just dial again. */
TEST(a_connect_times_out_once_if_the_renewer_wakes_before_the_leader, SCENE)
{
    dlock_factory *factory = first_factory();
    the_world.addresses[0].delay_ms = AGES;
    struct call *call = crowd_acquire(&the_crowd, 0, "k", NO_LEASE);

    factory->waits.lead.active = true;
    factory->waits.lead.wake_fd = -1;
    work(DLOCK_DEFAULT_CONNECT_TIMEOUT_MS + TRIP);
    factory->waits.lead.active = false;
    assert_code(&call->lock, DLOCK_UNREACHABLE);
    run(SETTLE);
}

/* -------------------------------------------------------------------------- dlock_release_after */

/* The lock must end when its present validity does, and nothing may keep it on the server. */
static void check_ends_by_itself(const dlock_lock *lock)
{
    work(dlock_remaining_ms(lock) - 1);
    assert_true(dlock_is_acquired(lock));
    work(1);
    assert_false(dlock_is_acquired(lock));
    work(DEFAULT - DEFAULT_VALID + SETTLE);
    assert_null(world_find(&the_world, "k"));
}

TEST(a_delayed_release_ends_the_default_renewals, SCENE)
{
    dlock_lock *lock = take("k", NULL);
    assert_yes(dlock_release_after(lock, MINUTES), lock);
    work(MINUTES - TRIP);
    assert_int_equal(world_lease(&the_world, "k"), LATENCY);
    work(TRIP);
    assert_null(world_find(&the_world, "k"));
    assert_int_equal(the_world.connects, 1);
}

TEST(a_delayed_release_that_fails_ends_the_default_renewals, SCENE)
{
    dlock_lock *lock = take("k", NULL);
    world_answer(&the_world, EXTEND, SAYS_LATER);
    assert_no(dlock_release_after(lock, LEASE), lock, DLOCK_UNREACHABLE);
    int commands = seen_count(EXTEND);
    check_ends_by_itself(lock);
    assert_int_equal(seen_count(EXTEND), commands);
    assert_int_equal(the_world.connects, 1);
}

TEST(an_invalid_delay_ends_the_default_renewals, SCENE)
{
    dlock_lock *lock = take("k", NULL);
    assert_no(dlock_release_after(lock, 0), lock, DLOCK_ARGUMENT);
    check_ends_by_itself(lock);
}

TEST(auto_renew_goes_on_after_a_delayed_release_has_failed, SCENE)
{
    dlock_lock *lock = take("k", OPTIONS(.auto_renew = true));
    assert_no(dlock_release_after(lock, 0), lock, DLOCK_ARGUMENT);
    work(SETTLE);
    world_answer(&the_world, EXTEND, SAYS_LATER);
    assert_no(dlock_release_after(lock, DEFAULT), lock, DLOCK_UNREACHABLE);
    work_for_minutes();
    assert_yes(dlock_release(lock), lock);
}

/* --------------------------------------------------------------------------------------- clocks */

/* The message is late, so the waiter's own clock cannot show that the server's clock is fast. */
TEST(a_hand_off_is_dated_safely_if_the_server_runs_a_twelfth_fast, SCENE)
{
    enum { SPAN = 360, SLEW = SPAN / 12, LATE = 50 };
    ghost_hold(&the_world, "k", AGES);
    struct call *call = start(OPTIONS(.wait_ms = AGES));
    int64_t asked_at = seen_last(ASK)->at - LATENCY;
    run(asked_at + LATENCY + SPAN - the_world.now);
    assert_int_equal(seen_last(ASK)->at - LATENCY, asked_at);

    the_world.jump_ms += SLEW;
    reply_late(A_MESSAGE, LATE);
    int64_t given_at = the_world.now;
    ghost_release(&the_world);
    assert_succeeds(LATE + LATENCY, call);
    assert_int_equal(seen_count(EXTEND), 0);

    int64_t begins = the_world.now + dlock_remaining_ms(&call->lock) - DEFAULT_VALID;
    assert_int_equal(begins, asked_at + SPAN + SLEW - (SPAN + SLEW) / 10 - 1);
    assert_true(begins <= given_at);
}

TEST(a_holder_that_is_cut_off_stops_before_a_server_that_runs_a_twelfth_fast, SCENE)
{
    struct call *call = start(NO_LEASE);
    world_answer(&the_world, EXTEND, SAYS_LATER)->times = 0;
    while (holds(call)) {
        the_world.jump_ms += 10;
        assert_non_null(world_find(&the_world, "k"));
        run(120);
    }
    assert_int_equal(call->lost_at, seen_last(ASK)->at - LATENCY + DEFAULT_VALID);
}

TEST(over_60_percent_of_the_lease_is_valid_at_each_renewal)
{
    static const int64_t leases[] = {0, 300, 3000, 100001};
    for (size_t i = 0; i < COUNT(leases); i++) {
        int64_t lease_ms = leases[i] != 0 ? leases[i] : DEFAULT;
        struct call *call = scene_holder(OPTIONS(.expiry_ms = leases[i], .auto_renew = i > 0));
        for (int j = 0; j < 20; j++) {
            seen_next(EXTEND);
            assert_true(dlock_remaining_ms(&call->lock) * 100 > lease_ms * 60);
        }
        scene_end();
    }
}

/* A renewal that is due at once would repeat without end. For a lock from fail_open, that loop
 * would not even wait for a reply. */
TEST(the_shortest_lease_is_not_renewed_before_time_has_passed, SCENE)
{
    works_again(first_factory(), "k");
    the_world.latency_ms = 0;
    dlock_lock *lock = take("k", OPTIONS(.expiry_ms = 3, .auto_renew = true));
    the_world.latency_ms = LATENCY;
    run(0);
    world_sleep(&the_world, LATENCY);
    assert_int_equal(seen_count(EXTEND), 0);
    assert_false(dlock_is_acquired(lock));
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
