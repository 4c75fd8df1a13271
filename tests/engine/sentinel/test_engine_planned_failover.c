/* The pause during a planned failover. */
#include "tests/engine/sentinel/planned.h"

static void extend_start(struct call *call, int64_t lease_ms)
{
    call->told = 0;
    assert_true(dlock_extend_start(&call->lock, lease_ms, crowd_done, call));
}

static void assert_names_the_pause(const struct call *call, int code)
{
    assert_int_equal(call->told, 1);
    assert_no(call->answer, &call->lock, code);
    assert_non_null(strstr(dlock_why(&call->lock)->text, SAYS_PLANNED));
}

TEST(nothing_is_written_until_the_new_master_is_announced)
{
    static const char *const flags[] = {PLANNED, "s_down," PLANNED ",force_failover"};
    for (int way = 0; way < 4; way++) {
        struct crowd *crowd = begin_in_use();
        struct call *calls[3] = {crowd_take(crowd, 0, "a", &try_once),
                                 crowd_take(crowd, 0, "b", &try_once), NULL};
        struct call *waiter = crowd_acquire(crowd, 0, "b", &waits);
        crowd_run(crowd, 2 * SETTLE);
        int before = writes(crowd->world);
        warn_with(flags[way % 2]);
        if (way < 2) {
            crowd_run(crowd, SETTLE);
        } else {   /* the warning lies in the socket */
            world_sleep(crowd->world, SETTLE);
        }
        crowd_release(calls[0]);
        extend_start(calls[1], 20000);
        calls[2] = crowd_acquire(crowd, 0, "c", &try_once);
        dlock_cancel(&waiter->lock);   /* its ticket becomes a debt */
        crowd_run(crowd, ANNOUNCED_AFTER);
        assert_int_equal(writes(crowd->world), before);
        promote();
        crowd_run(crowd, 2 * SETTLE);
        for (int i = 0; i < 3; i++) {
            assert_int_equal(calls[i]->told, 1);
            assert_yes(calls[i]->answer, &calls[i]->lock);
        }
        assert_string_equal(crowd->factories[0]->node.place.host, "host1");
        crowd_close(crowd);
    }
}

/* The reply is read after the warning, or a stopped program finds both at once. */
TEST(a_grant_in_the_pause_is_confirmed_by_the_new_master)
{
    enum { LATE_REPLY, STOPPED, HAND_OFF, WAYS };
    for (int way = 0; way < 2 * WAYS; way++) {
        struct crowd *crowd = begin_in_use();
        struct world *world = crowd->world;
        if (way / 2 == HAND_OFF) {
            ghost_hold(world, "k", 60000);
        } else {
            world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_ASK)->delay_ms = SETTLE;
        }
        struct call *call = crowd_acquire(crowd, 0, "k", way / 2 == HAND_OFF ? &waits : &try_once);
        crowd_run(crowd, way / 2 == HAND_OFF ? 3 * SETTLE : LATENCY);
        warn_with(PLANNED);
        if (way / 2 == STOPPED) {
            world_sleep(world, 2 * SETTLE);
        } else if (way / 2 == HAND_OFF) {
            crowd_run(crowd, SETTLE);
            ghost_release(world);
        }
        crowd_run(crowd, ANNOUNCED_AFTER);
        assert_int_equal(call->told, 0);
        assert_non_null(world_find(world, "k"));
        if (way % 2 == 1) {
            world_delete(world, "k");   /* the new master lacks the grant */
        }
        promote();
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_string_equal(world_holder(world, "k"), dlock_owner(&call->lock));
        crowd_close(crowd);
    }
}

/* The new master has served the same ticket, after another holder, and its message is lost. */
TEST(a_hand_off_by_both_masters_has_the_fence_of_the_new_one)
{
    struct crowd *crowd = begin_in_use();
    struct world *world = crowd->world;
    dlock_info info;
    ghost_hold(world, "k", 60000);
    struct call *call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 3 * SETTLE);

    warn_with(PLANNED);
    crowd_run(crowd, SETTLE);
    ghost_release(world);
    crowd_run(crowd, ANNOUNCED_AFTER);
    ghost_run(world, "return redis.call('ZINCRBY', KEYS[3], 2, 'f')", "k", "", "");
    promote();
    crowd_finish(crowd, call);

    assert_yes(call->answer, &call->lock);
    assert_true(dlock_inspect(call->factory, "k", 0, &info, NULL));
    assert_int_equal(dlock_fence(&call->lock), info.fence);
    crowd_close(crowd);
}

TEST(an_extend_in_the_pause_is_repeated_on_the_new_master)
{
    struct crowd *crowd = begin_in_use();
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "k", &try_once);
    world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = SETTLE;
    extend_start(call, 100000);
    warn_with(PLANNED);
    crowd_run(crowd, ANNOUNCED_AFTER);
    assert_int_equal(call->told, 0);
    world_find(world, "k")->ends -= 90000;   /* the new master lacks the extend */
    promote();
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_in_range(world_lease(world, "k"), 99000, 100000);
    crowd_close(crowd);
}

static void failover_begins(struct world *world)
{
    (void)world;
    warn_with(PLANNED);
}

TEST(a_delayed_release_may_expire_in_the_pause)
{
    struct crowd *crowd = begin_in_use();
    struct call *call = crowd_take(crowd, 0, "k", &try_once);
    world_fault(crowd->world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = SETTLE;
    world_at(crowd->world, LATENCY, failover_begins);
    assert_yes(dlock_release_after(&call->lock, 1500), &call->lock);
    assert_null(world_find(crowd->world, "k"));
    crowd_close(crowd);
}

TEST(an_adoption_in_the_pause_is_repeated)
{
    struct crowd *crowd = begin_in_use();
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "k", &try_once);
    dlock_lock adopted = DLOCK_INIT;
    int64_t began = world->now;
    world_fault(world, FAULT_DELAY, ANY_COMMAND)->delay_ms = SETTLE;
    warn_with(PLANNED);
    assert_yes(dlock_adopt(call->factory, &adopted, "k", dlock_owner(&call->lock), &try_once),
               &adopted);
    assert_true(world->now - began >= DLOCKI_PLANNED_MS);
    crowd_close(crowd);
}

TEST(only_a_planned_failover_of_our_master_is_waited_for)
{
    enum { CRASH, OVER, OTHER_MASTER, NO_FLAGS, NO_CHANNEL, WAYS };
    for (int way = 0; way < WAYS; way++) {
        struct crowd *crowd = begin();
        for (int i = 0; i < SENTINELS; i++) {
            model_switches(sentinel(i)->model)->no_epoch = way == NO_FLAGS;
            model_switches(sentinel(i)->model)->no_warnings = way == NO_CHANNEL;
        }
        works_again(crowd->factories[0], "j");
        int connects = crowd->world->connects;
        int questions = world_seen(crowd->world, DLOCKI_COMMAND_SEEK);
        if (way == OTHER_MASTER) {
            model_publish(sentinel(0)->model, "+try-failover", "master led2 host0 6379");
        } else {
            warn_with(way == CRASH ? "s_down,o_down," PLANNED : way == OVER ? "master" : PLANNED);
        }
        crowd_run(crowd, 500);
        assert_true(acquire_ms(crowd) < SETTLE);
        assert_int_equal(crowd->factories[0]->node.sentinels->all->cannot_warn, way == NO_CHANNEL);
        assert_int_equal(crowd->world->connects, connects);
        assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_SEEK) - questions,
                         way != OTHER_MASTER && way != NO_CHANNEL);
        crowd_close(crowd);
    }
}

TEST(a_new_program_learns_of_the_failover_from_the_leader)
{
    static const char *const states[] = {"wait_start", "wait_promotion", "reconf_slaves",
                                         "update_config"};
    for (int i = 0; i < 4; i++) {
        struct crowd *crowd = begin();
        leader_reports(PLANNED, states[i]);
        assert_int_equal(acquire_ms(crowd) >= DLOCKI_PLANNED_MS, i < 2);
        crowd_close(crowd);
    }
}

/* The leader knows the master, the second sentinel has missed a failover, and the third is silent.
 * The warning makes us ask the leader again, at any moment of the wait for the third. */
TEST(a_warning_does_not_let_an_outdated_sentinel_decide)
{
    for (int warned_at = SETTLE; warned_at < 2 * DLOCKI_MINORITY_MS; warned_at += LATENCY) {
        struct crowd *crowd = begin();
        names(0, 1, 1);
        sentinel(2)->delay_ms = DLOCKI_NEVER;
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, warned_at);
        model_publish(sentinel(0)->model, "+try-failover", "master led host1 6379");
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_int_equal(crowd->world->addresses[0].connects, 0);
        crowd_close(crowd);
    }
}

TEST(the_pause_begins_before_the_leader_has_replied)
{
    static const dlock_options brief = {.expiry_ms = 10000, .wait_ms = 100, .fail_open = true};
    struct crowd *crowd = begin_in_use();
    world_fault(crowd->world, FAULT_DELAY, DLOCKI_COMMAND_EPOCH)->delay_ms = 500;
    warn_with("s_down,o_down," PLANNED);
    crowd_run(crowd, LATENCY);
    struct call *call = crowd_acquire(crowd, 0, "k", &brief);
    assert_in_range(acquire_ms(crowd), 500, 500 + SETTLE);
    assert_names_the_pause(call, DLOCK_UNREACHABLE);
    assert_non_null(strstr(dlock_why(&call->lock)->text, "has not replied"));
    crowd_close(crowd);
}

/* The leader is asked again meanwhile. */
TEST(a_stuck_failover_costs_one_pause_and_no_renewed_lock)
{
    static const dlock_options renewed = {.expiry_ms = 4000, .auto_renew = true};
    for (int64_t at = 0; at < 1500; at += 25) {
        struct crowd *crowd = begin_in_use();
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        crowd_run(crowd, at);
        warn_with(PLANNED);
        for (int i = 0; i < 4; i++) {
            crowd_run(crowd, 1500);
            world_cut(crowd->world, ON_SENTINEL, NULL);
        }
        crowd_run(crowd, SETTLE);
        assert_true(acquire_ms(crowd) < SETTLE);
        assert_true(dlock_is_acquired(&call->lock));
        warn_with(PLANNED);   /* the operator tries again */
        crowd_run(crowd, LATENCY);
        assert_in_range(acquire_ms(crowd), DLOCKI_PLANNED_MS, DLOCKI_PLANNED_MS + SETTLE);
        crowd_close(crowd);
    }
}

/* One of these calls ends just after the pause, before the new master can reply. */
TEST(a_call_that_cannot_wait_says_why_and_does_not_fail_open)
{
    for (int64_t wait_ms = 300; wait_ms < ANNOUNCED_AFTER + 3 * LATENCY; wait_ms += 151) {
        const dlock_options brief = {.expiry_ms = 10000, .wait_ms = wait_ms, .fail_open = true};
        struct crowd *crowd = begin_in_use();
        warn_with(PLANNED);
        crowd_run(crowd, SETTLE);
        struct call *call = crowd_acquire(crowd, 0, "k", &brief);
        crowd_run(crowd, ANNOUNCED_AFTER);
        promote();
        crowd_run(crowd, SETTLE);
        assert_names_the_pause(call, DLOCK_UNREACHABLE);
        crowd_close(crowd);
    }
}

TEST(a_waiter_that_was_refused_times_out_and_names_the_pause)
{
    static const dlock_options brief = {.expiry_ms = 10000, .wait_ms = 1000};
    struct crowd *crowd = begin_in_use();
    ghost_hold(crowd->world, "k", 1500);
    struct call *call = crowd_acquire(crowd, 0, "k", &brief);
    crowd_run(crowd, 500);
    warn_with(PLANNED);
    crowd_run(crowd, 3000);
    assert_names_the_pause(call, DLOCK_TIMEOUT);
    crowd_close(crowd);
}

/* An operator forces a failover of a dead master, or the master dies long after one. */
TEST(fail_open_applies_if_the_master_has_failed)
{
    static const dlock_options brief = {.expiry_ms = 10000, .wait_ms = 600, .fail_open = true};
    for (int later = 0; later < 2; later++) {
        struct crowd *crowd = begin_in_use();
        warn_with(PLANNED);
        crowd_run(crowd, later ? 3000 : SETTLE);
        crowd->meddled = true;
        crowd->world->addresses[0].now_errno = later ? 0 : ECONNREFUSED;
        crowd->world->addresses[0].delay_ms = later ? DLOCKI_NEVER : 0;
        world_cut_commands(crowd->world);
        assert_true(dlock_is_degraded(&crowd_take(crowd, 0, "k", &brief)->lock));
        crowd->world->addresses[0].now_errno = 0;
        crowd->world->addresses[0].delay_ms = 0;
        crowd_close(crowd);
    }
}

TEST(short_time_outs_name_the_pause_and_a_close_outlasts_it)
{
    static const dlock_config quick = {.connect_timeout_ms = 100, .command_timeout_ms = 100};
    struct crowd *crowd = begin_in_use();
    struct world *world = crowd->world;
    crowd_join(crowd, &fake_kernel, &quick);
    struct call *call = crowd_take(crowd, 1, "k", &try_once);
    warn_with(PLANNED);
    crowd_run(crowd, SETTLE);
    extend_start(call, 0);
    crowd_finish(crowd, call);
    assert_names_the_pause(call, DLOCK_UNREACHABLE);
    dlock_close(crowd->factories[--crowd->factory_count]);
    assert_null(world_find(world, "k"));
    crowd_close(crowd);
}

static void warn_again(struct world *world)
{
    warn_with(PLANNED);
    world_at(world, 1000, warn_again);
}

TEST(a_close_waits_for_only_one_pause)
{
    struct crowd *crowd = begin_in_use();
    struct world *world = crowd->world;
    crowd_take(crowd, 0, "k", &waits);
    warn_again(world);
    crowd_run(crowd, SETTLE);
    int64_t began = world->now;
    dlock_close(crowd->factories[0]);
    assert_int_equal(world->now - began, DLOCKI_PLANNED_MS + DLOCK_DEFAULT_COMMAND_TIMEOUT_MS);
}

TEST(locks_can_be_inspected_in_the_pause)
{
    struct crowd *crowd = begin_in_use();
    struct call *call = crowd_take(crowd, 0, "k", &try_once);
    dlock_info info;
    warn_with(PLANNED);
    crowd_run(crowd, SETTLE);
    crowd_release(call);
    int64_t began = crowd->world->now;
    assert_true(dlock_inspect(crowd->factories[0], "k", 0, &info, NULL));
    assert_true(crowd->world->now - began < SETTLE);
    crowd_finish(crowd, call);
    crowd_close(crowd);
}

/* An idle program reads both messages at once, and their sentinel has been stopped since. */
TEST(an_announcement_ends_the_pause_without_the_leader)
{
    struct crowd *crowd = begin_in_use();
    warn_with(PLANNED);
    promote();
    names(1, 1, 1);
    names(2, 1, 1);
    world_sleep(crowd->world, SETTLE);
    sentinel(0)->now_errno = ECONNREFUSED;
    world_cut(crowd->world, ON_SENTINEL, NULL);
    assert_true(acquire_ms(crowd) < 500);
    crowd_close(crowd);
}

/* The old master has accepted the connection, and has not replied to its greeting yet. */
TEST(leaving_the_old_master_fails_no_call)
{
    struct crowd *crowd = begin();
    world_fault(crowd->world, FAULT_DELAY, REQUEST_INFO_SERVER)->delay_ms = 500;
    struct call *call = crowd_acquire(crowd, 0, "k", &try_once);
    crowd_run(crowd, 2 * SETTLE);
    promote();
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    crowd_close(crowd);
}

/* One poll reports both the announcement and that the old master has refused the connection. */
TEST(a_connection_that_an_announcement_has_closed_is_not_read)
{
    struct crowd *crowd = begin();
    crowd->world->addresses[0].delay_ms = 100;
    crowd->world->addresses[0].later_errno = ECONNREFUSED;
    struct call *call = crowd_acquire(crowd, 0, "k", &try_once);
    crowd_run(crowd, SETTLE);
    promote();
    world_sleep(crowd->world, 200);
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    crowd_close(crowd);
}

/* This lease would end in the wait for that sentinel. */
TEST(a_sentinel_that_dies_holds_up_no_renewal)
{
    static const dlock_options renewed = {.expiry_ms = 100, .auto_renew = true};
    struct crowd *crowd = begin_in_use();
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    crowd_run(crowd, 2000);
    sentinel(0)->delay_ms = DLOCKI_NEVER;
    world_cut(crowd->world, ON_SENTINEL, NULL);
    crowd_run(crowd, 2000);
    assert_true(dlock_is_acquired(&call->lock));
    crowd_close(crowd);
}

TEST(a_sentinel_that_was_down_is_listened_to_again)
{
    static const dlock_options renewed = {.expiry_ms = 60000, .auto_renew = true};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    sentinel(0)->now_errno = ECONNREFUSED;
    crowd_take(crowd, 0, "k", &renewed);
    int connects = world->connects;
    crowd_run(crowd, 60000);
    assert_in_range(world->connects - connects, 10, 20);
    sentinel(0)->now_errno = 0;
    crowd_run(crowd, 5000 + SETTLE);
    warn_with(PLANNED);
    crowd_run(crowd, SETTLE);
    assert_true(acquire_ms(crowd) > ANNOUNCED_AFTER);
    crowd_close(crowd);
}

/* The sentinels were restarted, or the leader was down, when the program made its last call. */
TEST(an_idle_program_asks_the_sentinels_that_it_has_not_heard)
{
    enum { IN_PAUSE, AFTER_PAUSE, LEADER_WAS_DOWN, WAYS };
    for (int way = 0; way < WAYS; way++) {
        struct crowd *crowd = begin();
        struct world *world = crowd->world;
        sentinel(0)->now_errno = way == LEADER_WAS_DOWN ? ECONNREFUSED : 0;
        world_load_scripts(world);
        works_again(crowd->factories[0], "j");
        crowd_run(crowd, SETTLE);
        sentinel(0)->now_errno = 0;
        if (way != LEADER_WAS_DOWN) {
            world_cut(world, ON_SENTINEL, NULL);
        }
        world_sleep(world, 10000);
        warn_with(PLANNED);
        if (way == AFTER_PAUSE) {
            promote();
        }
        int before = writes(world);
        struct call *call = crowd_acquire(crowd, 0, "k", &try_once);
        if (way != AFTER_PAUSE) {
            crowd_run(crowd, ANNOUNCED_AFTER);
            assert_int_equal(call->told, 0);
            assert_int_equal(writes(world), before);
            promote();
        }
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_string_equal(crowd->factories[0]->node.place.host, "host1");
        crowd_close(crowd);
    }
}

TEST(a_sentinel_that_stays_away_delays_only_one_call)
{
    for (int silent = 0; silent < 2; silent++) {
        struct crowd *crowd = begin_in_use();
        sentinel(0)->now_errno = silent ? 0 : ECONNREFUSED;
        sentinel(0)->delay_ms = silent ? DLOCKI_NEVER : 0;
        world_cut(crowd->world, ON_SENTINEL, NULL);
        for (int i = 0; i < 3; i++) {
            world_sleep(crowd->world, 10000);
            assert_true(acquire_ms(crowd) < (silent && i == 0 ? DLOCKI_AWAIT_MS : 0) + SETTLE);
            crowd_run(crowd, 2000);
        }
        crowd_close(crowd);
    }
}

/* With min-replicas-to-write, the new master rejects writes until a replica has joined it. */
TEST(the_pause_goes_on_while_the_new_master_has_no_replica)
{
    enum { JOINS, NEVER_JOINS, CRASH, WAYS };
    static const dlock_options open = {.expiry_ms = 10000, .fail_open = true};
    for (int way = 0; way < WAYS; way++) {
        struct crowd *crowd = begin_in_use();
        struct world *world = crowd->world;
        int64_t began = world->now;
        warn_with(way == CRASH ? "s_down,o_down," PLANNED : PLANNED);
        crowd_run(crowd, ANNOUNCED_AFTER);
        promote();
        crowd_run(crowd, SETTLE);
        struct fault *fault = world_fault(world, FAULT_ANSWER, DLOCKI_COMMAND_ASK);
        fault->text = "-NOREPLICAS Not enough good replicas to write.\r\n";
        fault->times = way == JOINS ? 5 : 100;
        struct call *call = crowd_take(crowd, 0, "k", &open);
        assert_int_equal(dlock_is_degraded(&call->lock), way != JOINS);
        assert_int_equal(call->told_at - began >= DLOCKI_PLANNED_MS, way == NEVER_JOINS);
        assert_true(call->told_at - began < DLOCKI_PLANNED_MS + SETTLE);
        crowd_close(crowd);
    }
}

int main(void)
{
    return run_suite();
}
