/* Writes wait for a sentinel that has not been heard yet, because it may lead a failover. */
#include "tests/engine/sentinel/planned.h"

enum { BOUND = 200, TRIP = 2 * LATENCY, IDLE = 10000 };

enum absence { REFUSES, VANISHED, FROZEN, ABSENCES };

static const dlock_options hurried = {.expiry_ms = 10000, .wait_ms = 100, .fail_open = true};

static void leader_leaves(enum absence absence)
{
    sentinel(0)->now_errno = absence == REFUSES ? ECONNREFUSED : 0;
    sentinel(0)->delay_ms = absence == VANISHED ? DLOCKI_NEVER : 0;
    sentinel(0)->stopped = absence == FROZEN;
}

/* A round trip to the sentinel takes this much longer than one to the master. */
static void sentinel_is_at(int i, int64_t distance_ms)
{
    sentinel(i)->now_errno = 0;
    sentinel(i)->stopped = false;
    sentinel(i)->delay_ms = distance_ms;
    sentinel(i)->latency_ms = distance_ms / 2;
}

/* The check at the end of a scene does not wait for distant servers. */
static void end(struct crowd *crowd)
{
    for (int i = 0; i < SENTINELS; i++) {
        sentinel_is_at(i, 0);
    }
    crowd_run(crowd, 2 * BOUND);
    crowd_close(crowd);
}

/* The leader has warned. The call must write only after the promotion. This ends the scene. */
static void assert_awaits_the_promotion(struct crowd *crowd, struct call *call, int writes_before)
{
    crowd_run(crowd, ANNOUNCED_AFTER);
    assert_int_equal(writes(crowd->world), writes_before);
    assert_int_equal(call->told, 0);

    promote();
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    end(crowd);
}

static void assert_next_call_is_warned(struct crowd *crowd)
{
    int before = writes(crowd->world);
    warn_with(PLANNED);
    world_sleep(crowd->world, SETTLE);
    assert_awaits_the_promotion(crowd, crowd_acquire(crowd, 0, "k", &waits), before);
}

/* ---------------------------------------------------------------------- the warning is heard */

/* The distance that all sentinels share does not count. */
TEST(a_new_program_waits_for_a_distant_leader)
{
    for (int64_t shared_ms = 0; shared_ms <= 200; shared_ms += 200) {
        for (int64_t distance_ms = 6; distance_ms < BOUND / 2; distance_ms += 30) {
            struct crowd *crowd = begin();
            sentinel_is_at(0, shared_ms + distance_ms);
            sentinel_is_at(1, shared_ms);
            sentinel_is_at(2, shared_ms);
            assert_next_call_is_warned(crowd);
        }
    }
}

TEST(a_new_program_follows_a_promotion_that_only_a_distant_leader_knows)
{
    struct crowd *crowd = begin();
    sentinel_is_at(0, 30);
    promote();

    crowd_take(crowd, 0, "k", &try_once);
    assert_string_equal(crowd->factories[0]->node.place.host, "host1");
    end(crowd);
}

TEST(the_time_in_which_a_program_is_stopped_does_not_count)
{
    struct crowd *crowd = begin();
    sentinel_is_at(0, 2 * SETTLE);
    warn_with(PLANNED);

    struct call *call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, SETTLE);
    world_sleep(crowd->world, 3 * BOUND);
    assert_awaits_the_promotion(crowd, call, 0);
}

/* The program has never heard the leader. It has left its last connection half done, or not. */
TEST(an_idle_program_finds_that_the_leader_is_back)
{
    for (int way = 0; way < 2 * ABSENCES; way++) {
        enum absence absence = way / 2;
        struct crowd *crowd = begin();
        leader_leaves(absence);
        (void)acquire_ms(crowd);
        if (way % 2 == 1) {
            crowd_run(crowd, 2000);
        }

        static const int64_t distances_ms[] = {[REFUSES] = 80, [VANISHED] = 30, [FROZEN] = 15};
        sentinel_is_at(0, distances_ms[absence]);
        world_sleep(crowd->world, IDLE);
        assert_next_call_is_warned(crowd);
    }
}

TEST(a_frozen_leader_that_was_restarted_gets_the_whole_wait)
{
    struct crowd *crowd = begin();
    leader_leaves(FROZEN);
    (void)acquire_ms(crowd);

    world_cut(crowd->world, ON_SENTINEL, NULL);
    sentinel_is_at(0, 80);
    world_sleep(crowd->world, IDLE);
    assert_next_call_is_warned(crowd);
}

TEST(a_silent_leader_gets_the_time_that_it_used_to_need)
{
    struct crowd *crowd = begin();
    sentinel_is_at(0, 80);
    (void)acquire_ms(crowd);

    leader_leaves(VANISHED);
    world_cut(crowd->world, ON_SENTINEL, NULL);
    world_sleep(crowd->world, IDLE);
    (void)acquire_ms(crowd);

    sentinel_is_at(0, 80);
    world_sleep(crowd->world, IDLE);
    assert_next_call_is_warned(crowd);
}

TEST(the_end_of_a_connection_is_seen_behind_its_last_message)
{
    struct crowd *crowd = begin_in_use();
    for (int i = 0; i < SENTINELS; i++) {
        model_publish(sentinel(i)->model, "+try-failover", "master led2 host0 6379");
    }
    world_sleep(crowd->world, SETTLE);
    world_cut(crowd->world, ON_SENTINEL, NULL);

    world_sleep(crowd->world, IDLE);
    assert_next_call_is_warned(crowd);
}

/* A stopped program finds its grant together with the end of the sentinels' connections. */
TEST(a_grant_is_not_trusted_while_a_sentinel_is_reconnected)
{
    struct crowd *crowd = begin_in_use();
    struct world *world = crowd->world;
    world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_ASK)->delay_ms = SETTLE;
    struct call *call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, TRIP);

    world_cut(world, ON_SENTINEL, NULL);
    world_sleep(world, 3 * BOUND);
    warn_with(PLANNED);
    assert_awaits_the_promotion(crowd, call, writes(world));
}

/* The leader publishes nothing when it gives up. It is restarted, and leads the next attempt. */
TEST(an_aborted_failover_does_not_hide_the_next_one)
{
    struct crowd *crowd = begin_in_use();
    warn_with(PLANNED);
    (void)acquire_ms(crowd);

    world_cut(crowd->world, ON_SENTINEL, NULL);
    world_sleep(crowd->world, IDLE);
    assert_next_call_is_warned(crowd);
}

/* ------------------------------------------------------------------------------- what it costs */

TEST(a_sentinel_that_refuses_costs_nothing)
{
    struct crowd *crowd = begin();
    int64_t healthy_ms = acquire_ms(crowd);
    crowd_close(crowd);

    crowd = begin();
    sentinel(0)->later_errno = ECONNREFUSED;
    sentinel(0)->delay_ms = TRIP;
    assert_int_equal(acquire_ms(crowd), healthy_ms);
    for (int i = 0; i < 200; i++) {
        world_sleep(crowd->world, 50);
        assert_int_equal(acquire_ms(crowd), TRIP);
    }
    crowd_close(crowd);
}

TEST(a_silent_sentinel_costs_the_bound_once)
{
    static const int64_t pauses_ms[] = {100, 300, 1100, IDLE};
    for (int way = 0; way < 8; way++) {
        int64_t pause_ms = pauses_ms[way / 2];
        struct crowd *crowd = begin();
        leader_leaves(way % 2 == 0 ? VANISHED : FROZEN);
        assert_in_range(acquire_ms(crowd), BOUND, BOUND + SETTLE);

        int checks = 0;
        for (int i = 0; i < 60; i++) {
            world_sleep(crowd->world, pause_ms);
            int64_t took_ms = acquire_ms(crowd);
            assert_in_range(took_ms, TRIP, TRIP + 40);
            checks += took_ms > TRIP;
        }

        bool leaves_question_open = way % 2 == 1 && pause_ms == IDLE;
        bool needs_checks = pause_ms >= BOUND && !leaves_question_open;
        assert_in_range(checks, 0, needs_checks ? 60 * pause_ms / 4000 : 0);
        crowd_close(crowd);
    }
}

TEST(a_check_on_a_silent_sentinel_fails_no_call)
{
    static const dlock_options brief = {.expiry_ms = 1000, .wait_ms = 30};
    struct crowd *crowd = begin();
    leader_leaves(VANISHED);
    (void)acquire_ms(crowd);

    for (int i = 0; i < 3; i++) {
        world_sleep(crowd->world, IDLE);
        crowd_take(crowd, 0, "k", &brief);
    }
    crowd_close(crowd);
}

/* The sentinel may be on the master's host, and have vanished with it. */
TEST(fail_open_applies_in_the_wait_only_if_the_master_is_silent_too)
{
    for (int is_silent = 0; is_silent < 2; is_silent++) {
        struct crowd *crowd = begin();
        crowd->meddled = true;
        leader_leaves(VANISHED);
        crowd->world->addresses[0].delay_ms = is_silent ? DLOCKI_NEVER : 0;

        struct call *call = crowd_acquire(crowd, 0, "k", &hurried);
        crowd_finish(crowd, call);
        assert_int_equal(call->answer, is_silent);
        assert_true(is_silent ||
                    strstr(dlock_why(&call->lock)->text, "a sentinel has not") != NULL);
        crowd_close(crowd);
    }
}

/* The call has less time than a PING to that sentinel takes. */
TEST(a_hurried_call_does_not_cost_the_connection_to_a_distant_sentinel)
{
    struct crowd *crowd = begin();
    sentinel_is_at(0, 80);
    (void)acquire_ms(crowd);

    world_sleep(crowd->world, IDLE);
    crowd_take(crowd, 0, "k", &hurried);
    crowd_run(crowd, BOUND);
    assert_int_equal(acquire_ms(crowd), TRIP);
    assert_int_equal(sentinel(0)->connects, 1);
    end(crowd);
}

TEST(a_short_lease_is_not_extended_after_a_warning)
{
    static const dlock_options renewed = {.expiry_ms = 600, .auto_renew = true};
    struct crowd *crowd = begin_in_use();
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    int before = writes(crowd->world);

    warn_with(PLANNED);
    crowd_run(crowd, ANNOUNCED_AFTER);
    assert_int_equal(writes(crowd->world), before);
    assert_false(dlock_is_acquired(&call->lock));
    crowd_close(crowd);
}

int main(void)
{
    return run_suite();
}
