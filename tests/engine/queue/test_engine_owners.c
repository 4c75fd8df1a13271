/* When a waiter keeps its owner and its place, when it accepts a grant, and for how long. */
#include "tests/engine/scene.h"

static const dlock_options waits = {.expiry_ms = LEASE, .wait_ms = AGES};
static const dlock_options reads = {.expiry_ms = LEASE, .wait_ms = AGES, .holders = DLOCK_SHARED};
/* A waiter's label is written by an extend, so each grant is confirmed. */
static const dlock_options confirms = {.expiry_ms = LEASE, .wait_ms = AGES, .label = "job"};

static bool accepts_short_lease(const char *owner)
{
    return strpbrk(owner, "ABCDEF") != NULL;
}

static void forge_grant(const char *owner, int fence, int64_t at_us)
{
    char text[128];
    (void)snprintf(text, sizeof text, "g %s %d %lld", owner, fence, (long long)at_us);
    world_forge(&the_world, the_crowd.factories[0], text);
}

TEST(any_doubt_retires_the_owner_and_keeps_the_place)
{
    static const struct {
        enum fault_kind kind;
        const char *text;
        bool doubt;
    } cases[] = {
        {FAULT_CLOSE_AFTER, NULL, true},
        {FAULT_MUTE, NULL, true},
        {FAULT_ANSWER_AFTER, SAYS_UNKNOWN, true},
        {FAULT_ANSWER_AFTER, "+no reply to an ask\r\n", true},
        {FAULT_ANSWER, SAYS_LATER, false},
        {FAULT_ANSWER, "-NOSCRIPT No matching script\r\n", false},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct call *call = scene_waiter(&waits);
        struct call *second = start(&waits);
        const char *owner = world_nth(&the_world, ASK, 0)->owner;
        world_fault(&the_world, cases[i].kind, ASK)->text = cases[i].text;
        run(6000);
        assert_int_equal(world_ticket_count(&the_world), 2);
        ghost_release(&the_world);
        run(SETTLE);
        assert_yes(call->answer, &call->lock);
        assert_int_equal(second->told, 0);
        assert_int_equal(strcmp(dlock_owner(&call->lock), owner) != 0, cases[i].doubt);
        scene_end();
    }
}

/* Otherwise the undo would hand the lock to the second waiter. */
TEST(the_new_owner_asks_before_the_old_one_is_undone)
{
    struct call *call = scene_waiter(&waits);
    struct call *second = start(&waits);
    world_fault(&the_world, FAULT_CLOSE_AFTER, ASK);
    seen_next(ASK);
    ghost_release(&the_world);
    run(SETTLE);
    assert_yes(call->answer, &call->lock);
    assert_int_equal(second->told, 0);
    scene_end();
}

static void grant_overtakes_reply(const dlock_options *options)
{
    struct call *call = scene_waiter(options);
    reply_late(ASK, 100);
    const struct seen *ask = seen_next(ASK);
    run(10);
    ghost_release(&the_world);
    crowd_finish(&the_crowd, call);
    assert_int_equal(call->told_at, ask->at + 100 + LATENCY);
    assert_string_equal(dlock_owner(&call->lock), ask->owner);
    assert_int_equal(dlock_fence(&call->lock), world_counter(&the_world, "k"));
    scene_end();
}

TEST(a_grant_waits_for_the_reply_that_it_overtook)
{
    grant_overtakes_reply(&waits);
    grant_overtakes_reply(&reads);
}

/* It may have been served, and after a long wait with a lease that was too short. */
static void ticket_vanishes(const dlock_options *options)
{
    for (int waited = 0; waited <= 3000; waited += 3000) {
        struct call *call = scene_waiter(options);
        run(waited);
        world_delete(&the_world, "{k}:queue");
        const struct seen *old = seen_next(ASK);
        run(SETTLE);
        assert_string_not_equal(seen_last(ASK)->owner, old->owner);
        assert_int_equal(seen_last(ASK)->score, old->score);
        assert_int_equal(accepts_short_lease(seen_last(ASK)->owner), waited == 0);
        assert_int_equal(world_ticket_count(&the_world), 1);
        forge_grant(old->owner, 7, server_now_us(&the_world));
        run(SETTLE);
        assert_int_equal(call->told, 0);
        scene_end();
    }
}

TEST(a_vanished_ticket_retires_its_owner)
{
    ticket_vanishes(&waits);
    ticket_vanishes(&reads);
}

TEST(a_break_wins_against_the_reply_that_it_overtook)
{
    static const int commands[] = {ASK, EXTEND};
    for (size_t i = 0; i < COUNT(commands); i++) {
        struct call *call = scene_waiter(commands[i] == ASK ? &waits : &confirms);
        world_delete(&the_world, "k");
        reply_late(commands[i], 100);
        const struct seen *broken = seen_next(commands[i]);
        break_lock();
        crowd_finish(&the_crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_string_not_equal(dlock_owner(&call->lock), broken->owner);
        scene_end();
    }
}

TEST(a_missed_grant_costs_the_place_only_if_its_lease_was_full)
{
    for (int waited = 0; waited <= 3000; waited += 3000) {
        struct call *call = scene_waiter(&confirms);
        run(waited);
        ghost_release(&the_world);
        ghost_hold(&the_world, "k", AGES);
        run(SETTLE);
        assert_int_equal(call->told, 0);
        assert_int_equal(seen_last(ASK)->score != 0, waited > 0);
        assert_int_equal(accepts_short_lease(seen_last(ASK)->owner), waited == 0);
        assert_int_equal(seen_last(RELEASE)->letter, 'g');   /* a replica may have the ticket */
        scene_end();
    }
}

TEST(a_grant_that_no_script_can_have_sent_gives_no_lock)
{
    static const struct {
        dlock_options options;
        int fence;
        int64_t age_ms;
    } cases[] = {
        {{.wait_ms = AGES}, 0, 0},
        {{.wait_ms = AGES, .no_fence = true}, 7, 0},
        {{.wait_ms = AGES, .no_queue = true}, 7, 0},
        {{.wait_ms = AGES}, 7, 2 * SETTLE},   /* older than the last refusal */
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        scene_waiter(&waits);   /* opens the inbox */
        struct call *call = start(&cases[i].options);
        forge_grant(seen_last(ASK)->owner, cases[i].fence,
                    server_now_us(&the_world) - 1000 * cases[i].age_ms);
        run(SETTLE);
        assert_int_equal(call->told, 0);
        assert_int_equal(seen_count(EXTEND), 0);
        scene_end();
    }
}

TEST(a_grant_with_an_extreme_time_gives_no_lock)
{
    static const int64_t times[] = {1, 2 * WORLD_WALL_US, DLOCKI_NUMBER_MAX - 1, INT64_MAX};
    for (size_t i = 0; i < COUNT(times); i++) {
        struct call *call = scene_waiter(&waits);
        forge_grant(seen_last(ASK)->owner, 7, times[i]);
        run(SETTLE);
        assert_int_equal(call->told, 0);
        scene_end();
    }
}

/* A server that is out of memory refuses without a word about the ticket. */
TEST(a_refusal_without_a_place_dates_no_grant)
{
    struct call *call = scene_waiter(&waits);
    world_switches(&the_world)->out_of_memory = true;
    assert_int_equal(seen_next(ASK)->place, 0);
    world_switches(&the_world)->out_of_memory = false;
    run(SETTLE);
    ghost_release(&the_world);
    crowd_finish(&the_crowd, call);
    assert_int_equal(seen_count(DLOCKI_COMMAND_ADOPT), 1);
    scene_end();
}

TEST(a_confirmed_lease_counts_from_before_the_extend_was_sent)
{
    struct call *call = scene_waiter(&confirms);
    reply_late(EXTEND, 50);
    ghost_release(&the_world);
    crowd_finish(&the_crowd, call);
    assert_int_equal(dlock_remaining_ms(&call->lock), VALID - 50 - TRIP);
    assert_int_equal(seen_count(EXTEND), 1);
    scene_end();
}

TEST(a_reply_that_is_read_after_its_lease_does_not_end_the_wait)
{
    for (int confirmed = 0; confirmed < 2; confirmed++) {
        struct call *call = scene_waiter(confirmed ? &confirms : &waits);
        world_delete(&the_world, "k");
        const struct seen *late = seen_next(confirmed ? EXTEND : ASK);
        world_sleep(&the_world, VALID);
        crowd_finish(&the_crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_string_not_equal(dlock_owner(&call->lock), late->owner);
        scene_end();
    }
}

/* WAIT covers only what its own connection has written. */
TEST(replicas_confirm_a_hand_off_through_an_extend)
{
    for (int message_lost = 0; message_lost < 2; message_lost++) {
        crowd_join(crowd_begin(0, LATENCY), &fake_kernel, &(dlock_config){.replicas = 1});
        world_switches(&the_world)->replicas = 1;
        ghost_hold(&the_world, "k", AGES);
        struct call *call = start(&waits);
        if (message_lost) {
            world_fault(&the_world, FAULT_DROP_REPLY, A_MESSAGE);
        }
        ghost_release(&the_world);
        crowd_finish(&the_crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_true(seen_last(DLOCKI_COMMAND_WAIT) > seen_last(EXTEND));
        scene_end();
    }
}

TEST(the_release_removes_a_ticket_that_the_last_ask_did_not_name)
{
    struct call *call = scene_waiter(&waits);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
    world_cut_inbox(&the_world);
    world_delete(&the_world, "k");
    crowd_finish(&the_crowd, call);
    assert_int_equal(seen_last(ASK)->letter, 0);
    crowd_release(call);
    assert_int_equal(seen_next(RELEASE)->letter, 'g');
    scene_end();
}

/* A replica that missed the hand-off has the ticket instead of the lock. */
TEST(a_lock_that_the_server_denies_is_undone_only_if_it_had_a_ticket)
{
    for (int queued = 0; queued < 2; queued++) {
        struct call *call = queued ? scene_waiter(&waits) : scene_holder(&waits);
        ghost_release(&the_world);
        crowd_finish(&the_crowd, call);
        world_delete(&the_world, "k");
        assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_LOST);
        run(SETTLE);
        assert_int_equal(seen_count(RELEASE), queued);
        assert_true(!queued || seen_last(RELEASE)->letter == 'g');
        scene_end();
    }
}

TEST(a_hand_off_is_dated_by_the_last_refusal_or_else_confirmed)
{
    enum { DATED, CLOCK_SET, RECONNECTED, WAYS };
    enum { BEFORE_CHECK = DLOCKI_LOOK_MS - 500 };
    for (int way = 0; way < WAYS; way++) {
        /* A new connection that has not counted the replicas would confirm anyway. */
        struct crowd *crowd = crowd_begin(0, LATENCY);
        crowd_join(crowd, &fake_kernel, &(dlock_config){.replicas = DLOCK_NO_REPLICAS});
        ghost_hold(crowd->world, "k", AGES);
        struct call *call = start(&waits);
        run(seen_last(ASK)->at + BEFORE_CHECK - the_world.now);
        the_world.jump_ms = way == CLOCK_SET ? 500 : 0;
        if (way == RECONNECTED) {
            world_cut_commands(&the_world);
            run(SETTLE);
        }
        ghost_release(&the_world);
        crowd_finish(&the_crowd, call);
        assert_int_equal(seen_count(EXTEND), way == CLOCK_SET);
        assert_int_equal(seen_count(DLOCKI_COMMAND_ADOPT), way == RECONNECTED);
        assert_int_equal(dlock_remaining_ms(&call->lock),
                         VALID - TRIP - (way == DATED ? BEFORE_CHECK / 100 + 1 : 0));
        scene_end();
    }
}

/* Without an inbox the new owner gets no ticket, so the undo could hand it nothing. */
TEST(without_an_inbox_the_old_owner_is_undone_first)
{
    struct call *call = scene_waiter(&waits);
    world_fault(&the_world, FAULT_DEAF, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
    world_cut_inbox(&the_world);
    world_fault(&the_world, FAULT_CLOSE_AFTER, ASK);
    world_delete(&the_world, "k");
    seen_next(ASK);
    seen_next(ASK);
    run(LATENCY);
    assert_yes(call->answer, &call->lock);
    scene_end();
}

int main(void)
{
    return run_suite();
}
