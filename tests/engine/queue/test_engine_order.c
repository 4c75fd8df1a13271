/* Whole calls on a scripted server, many of them: who is served after whom, what the dead in line
 * cost, what a holder's death costs, and what is left when many give up at once. */
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

static const dlock_options no_wait = {.expiry_ms = 10000};
static const dlock_options waits = {.expiry_ms = 10000, .wait_ms = 600000};

/* Commands of a kind that the server saw in [from, to). */
static int seen_between(const struct world *world, int kind, int64_t from, int64_t to)
{
    int count = 0;
    for (int i = 0; i < world->log_count; i++) {
        count += world->log[i].kind == kind && world->log[i].at >= from && world->log[i].at < to;
    }
    return count;
}

/* --------------------------------------------------------------------------------------- order */

/* Everybody was served, with a fence above all before. */
static void served_once_with_growing_fences(struct crowd *crowd, int count)
{
    uint64_t last = 0;
    for (int i = 0; i < count; i++) {
        const struct call *call = &crowd->calls[i];
        assert_yes(call->answer, &call->lock);
        assert_int_equal(call->told, 1);
        assert_in_range(call->order, 1, count);
    }
    for (int order = 1; order <= count; order++) {
        int i = 0;
        while (crowd->calls[i].order != order) {
            i++;
            assert_true(i < count);
        }
        assert_true(crowd->calls[i].fence > last);
        last = crowd->calls[i].fence;
    }
}

TEST(three_hundred_started_at_once_are_served_as_they_were_started)
{
    struct crowd *crowd = crowd_begin(1, 2);
    struct world *world = crowd->world;
    int64_t began;
    memset(world->loaded, 0, sizeof world->loaded);
    ghost_hold(world, "k", 1000000);
    for (int i = 0; i < 300; i++) {
        crowd_acquire(crowd, 0, "k", &waits)->on_done = crowd_pass_on;
    }
    crowd_run(crowd, 400);
    assert_int_equal(world_ticket_count(world), 300);
    assert_int_equal(world_inbox_count(world), 1);
    began = world->now;
    ghost_release(world);
    crowd_until(crowd, 300);
    for (int i = 0; i < 300; i++) {
        assert_int_equal(crowd->calls[i].order, i + 1);
    }
    served_once_with_growing_fences(crowd, 300);
    assert_true(world->now - began <= 300 * 4); /* one round trip each */
    crowd_run(crowd, 10);
    assert_int_equal(seen_between(world, DLOCKI_COMMAND_ASK, began, world->now), 0);
    assert_int_equal(seen_between(world, DLOCKI_COMMAND_RELEASE, began, world->now), 300);
    crowd_close(crowd);
}

/* Redis writes first to whom it answered last: so whoever releases is answered a PING before. */
TEST(the_next_owner_is_told_before_who_releases_is_answered)
{
    struct crowd *crowd = crowd_begin(1, 2);
    struct world *world = crowd->world;
    crowd_acquire(crowd, 0, "free", &waits)->on_done = crowd_pass_on;
    crowd_until(crowd, 1);
    crowd_run(crowd, 10);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_RELEASE), 1);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_PING), 0);   /* nobody else wanted it */
    ghost_hold(world, "k", 1000000);
    crowd_acquire(crowd, 0, "k", &waits)->on_done = crowd_pass_on;
    crowd_run(crowd, 400);
    assert_int_equal(world_ticket_count(world), 1);
    ghost_release(world);
    crowd_until(crowd, 2);
    crowd_run(crowd, 10);
    assert_int_equal(world->log[world->log_count - 1].kind, DLOCKI_COMMAND_RELEASE);
    assert_int_equal(world->log[world->log_count - 2].kind, DLOCKI_COMMAND_PING);
    crowd_close(crowd);
}

TEST(many_factories_are_served_as_their_tickets_stand)
{
    enum { FACTORIES = 20, CALLS = 200 };
    struct crowd *crowd = crowd_begin(FACTORIES, 3);
    struct world *world = crowd->world;
    double last = 0;
    ghost_hold(world, "k", 1000000);
    for (int i = 0; i < CALLS; i++) {
        crowd_acquire(crowd, world_pick(world, FACTORIES), "k", &waits)->on_done = crowd_pass_on;
        crowd_run(crowd, world_pick(world, 3));
    }
    crowd_run(crowd, 60);
    assert_int_equal(world_ticket_count(world), CALLS);
    for (size_t place = 1; place <= CALLS; place++) {
        const struct model_member *ticket = world_ticket(world, "k", place);
        assert_true(ticket->score >= last); /* in one microsecond bytes decide */
        last = ticket->score;
        for (int i = 0; i < CALLS; i++) { /* noted where it is found again after the end */
            if (memcmp(record_of(&crowd->calls[i].lock)->_owner, ticket->bytes,
                       DLOCKI_OWNER_LENGTH) == 0) {
                crowd->calls[i].lost_at = (int64_t)place;
            }
        }
    }
    ghost_release(world);
    crowd_until(crowd, CALLS);
    for (int i = 0; i < CALLS; i++) {
        assert_int_equal(crowd->calls[i].order, crowd->calls[i].lost_at);
    }
    served_once_with_growing_fences(crowd, CALLS);
    crowd_close(crowd);
}

/* Two tickets in one microsecond, a server's clock that was set back, a score that is taken: the
 * later one stands behind. */
TEST(who_comes_later_stands_behind_whatever_the_clock_says)
{
    for (int64_t jump = -3600000; jump <= 3600000; jump += 3600000) {
        struct crowd *crowd = crowd_begin(4, 3);
        struct world *world = crowd->world;
        model_set(world, 0, "k", 1, GHOST, INT64_C(100000000));
        for (int i = 0; i < 4; i++) {
            crowd_acquire(crowd, i, "k", &waits)->on_done = crowd_pass_on;
            if (i == 1) {
                crowd_run(crowd, 40);
                world->jump_ms = jump;
            }
        }
        crowd_run(crowd, 40);
        ghost_release(world);
        crowd_until(crowd, 4);
        for (int i = 0; i < 4; i++) {
            assert_int_equal(crowd->calls[i].order, i + 1);
        }
        assert_int_equal(world_told(world, 'g', 3) != NULL, true);
        crowd_close(crowd);
    }
}

static bool crowd_rests;

static void crowd_comes_again(struct call *call)
{
    if (!crowd_rests) {
        crowd_start(call, "k", &no_wait);
    }
}

/* More calls than a connection carries at once, which ask again as soon as they are answered, or
 * after a moment: whoever comes, to wait or not, is behind those who came before him, and before
 * those who come again. */
TEST(a_crowd_that_never_rests_holds_up_nobody)
{
    static const dlock_options polls = {
        .retry_count = DLOCK_FOREVER, .retry_delay_ms = 1, .no_queue = true};
    static const dlock_options *const others[] = {&no_wait, &polls, &polls};
    static const dlock_options *const comes[] = {&waits, &waits, &no_wait};
    for (int i = 0; i < 3; i++) {
        struct crowd *crowd = crowd_begin(1, 2);
        struct world *world = crowd->world;
        const struct call *call;
        int64_t began;
        ghost_hold(world, "k", 1000000);
        crowd_rests = false;
        for (int n = 0; n < 300; n++) {
            crowd_acquire(crowd, 0, "k", others[i])->on_done = crowd_comes_again;
        }
        crowd_run(crowd, 50);
        began = world->now;
        call = crowd_acquire(crowd, 0, "free", comes[i]);
        crowd_run(crowd, (300 / DLOCKI_FLIGHT_MAX + 2) * 4);
        assert_int_equal(call->told, 1);
        assert_yes(call->answer, &call->lock);
        assert_true(call->told_at > began);
        crowd_rests = true;
        ghost_release(world);
        crowd_close(crowd);
    }
}

/* ------------------------------------------------------------------------- the dead in line: F5 */

TEST(the_dead_are_skipped_in_the_same_release)
{
    static const int dead[] = {1, 5, 127, 128, 129, 300, 1000};
    for (size_t i = 0; i < sizeof dead / sizeof *dead; i++) {
        struct crowd *crowd = crowd_begin(1, 3);
        struct world *world = crowd->world;
        struct call *call;
        int64_t began;
        ghost_hold(world, "k", 1000000);
        for (int n = 0; n < dead[i]; n++) {
            ghost_line_up(world, "k", n, 1000 + n);
        }
        call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 30);
        ghost_line_up(world, "k", dead[i], 9e15); /* and one behind */
        assert_int_equal(world_ticket_count(world), dead[i] + 2);
        began = world->now;
        ghost_release(world);
        crowd_until(crowd, 1);
        assert_yes(call->answer, &call->lock);
        assert_int_equal(call->told_at - began, 3);
        assert_int_equal(world_ticket_count(world), 1);
        crowd_release(call);
        crowd_finish(crowd, call);
        assert_int_equal(world_nth(world, DLOCKI_COMMAND_RELEASE, 0)->flags, 1);
        assert_string_equal(world_holder(world, "k"), "");
        crowd_close(crowd);
    }
}

/* Where nobody gives it back, the asker clears them, 128 with each ask. */
TEST(the_dead_before_a_free_lock_are_cleared_by_who_asks)
{
    static const struct {
        int dead;
        int asks;
    } cases[] = {{0, 1}, {1, 1}, {127, 1}, {128, 2}, {129, 2}, {256, 3}, {300, 3}, {1000, 8}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct crowd *crowd = crowd_begin(1, 3);
        struct world *world = crowd->world;
        struct call *call;
        for (int n = 0; n < cases[i].dead; n++) {
            ghost_line_up(world, "k", n, 1000 + n);
        }
        call = crowd_take(crowd, 0, "k", &no_wait);
        assert_true(dlock_fence(&call->lock) > 0);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), cases[i].asks);
        assert_int_equal(world_ticket_count(world), 0);
        crowd_close(crowd);
    }
}

/* ----------------------------------------------------------------------- a holder that dies: F6 */

TEST(a_hundred_waiters_of_a_dead_holder_are_no_herd)
{
    enum { FACTORIES = 20, CALLS = 100 };
    static const dlock_options patient = {.expiry_ms = 30000, .wait_ms = 600000};
    struct crowd *crowd = crowd_begin(FACTORIES, 3);
    struct world *world = crowd->world;
    int64_t began = world->now;
    int holder = -1;
    int asks;
    int most = 0;
    ghost_hold(world, "k", 3000);
    for (int i = 0; i < CALLS; i++) {
        crowd_acquire(crowd, i % FACTORIES, "k", &patient);
        crowd_run(crowd, 1);
    }
    crowd_run(crowd, 2900 - (world->now - began));
    assert_int_equal(world_ticket_count(world), CALLS);
    crowd_run(crowd, 7000);
    assert_int_equal(crowd->told, 1);
    assert_int_equal(world_ticket_count(world), CALLS - 1);
    for (int i = 0; i < CALLS; i++) {
        crowd->calls[i].on_done = crowd_pass_on;
        holder = crowd->calls[i].told > 0 ? i : holder;
    }
    assert_int_equal(holder, 0);
    assert_in_range(crowd->calls[0].told_at - began, 3000, 3020);
    for (int64_t at = began + DLOCKI_LOOK_MS - 100; at < world->now; at += 100) {
        asks = seen_between(world, DLOCKI_COMMAND_ASK, at, at + 100);
        most = asks > most ? asks : most;
    }
    assert_in_range(most, 1,
                    15); /* those who look after the lock, and those who know when it ends */
    began = world->now;
    crowd_pass_on(&crowd->calls[0]);
    crowd_until(crowd, CALLS);
    assert_true(world->now - began <= CALLS * 13);
    crowd_run(crowd, 10);
    assert_true(seen_between(world, DLOCKI_COMMAND_ASK, began, world->now) <
                CALLS / 2); /* they look */
    assert_int_equal(seen_between(world, DLOCKI_COMMAND_RELEASE, began, world->now), CALLS);
    crowd_close(crowd);
}

/* A short holder behind a long one dies: whoever waits asks again after his own expiry at most, not
 * after what was left of the first. */
TEST(the_next_holder_may_die_long_before_the_first_would_have)
{
    static const dlock_options shortly = {.expiry_ms = 500, .wait_ms = 600000};
    struct crowd *crowd = crowd_begin(2, 3);
    struct world *world = crowd->world;
    struct call *dies;
    struct call *call;
    ghost_hold(world, "k", 3600000);
    dies = crowd_acquire(crowd, 0, "k", &shortly);
    crowd_run(crowd, 30);
    call = crowd_acquire(crowd, 1, "k", &waits);
    crowd_run(crowd, 30);
    ghost_release(world);
    crowd_finish(crowd, dies);
    assert_yes(dies->answer, &dies->lock);
    crowd->stopped[0] = true;
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_true(call->told_at - WORLD_START >= 60 + 500);
    assert_true(call->told_at - WORLD_START <= 60 + 10000 + 100);
    crowd->stopped[0] = false;
    crowd_close(crowd);
}

/* A pace of one's own comes on top of that: it may be shorter, and never makes it longer. */
TEST(a_slow_pace_does_not_make_who_waits_sleep_for_longer)
{
    static const dlock_options shortly = {.expiry_ms = 500, .wait_ms = 600000};
    static const dlock_options slowly = {
        .expiry_ms = 10000, .wait_ms = 600000, .retry_delay_ms = 300000};
    struct crowd *crowd = crowd_begin(2, 3);
    struct world *world = crowd->world;
    struct call *dies;
    struct call *call;
    int64_t freed;
    ghost_hold(world, "k", 3600000);
    dies = crowd_acquire(crowd, 0, "k", &shortly);
    crowd_run(crowd, 30);
    call = crowd_acquire(crowd, 1, "k", &slowly);
    crowd_run(crowd, 30);
    ghost_release(world);
    crowd_finish(crowd, dies);
    crowd->stopped[0] = true;
    freed = world->now + 500;
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_true(call->told_at <= freed + 10000 + 100);
    crowd->stopped[0] = false;
    crowd_close(crowd);
}

/* ---------------------------------------------------------------------- a foreign holder: F9 */

static void foreign_scene(int64_t delay_ms, bool endless)
{
    dlock_options options = {
        .expiry_ms = 10000, .wait_ms = 60000, .retry_delay_ms = (int32_t)delay_ms};
    struct crowd *crowd = crowd_begin(2, 2);
    struct world *world = crowd->world;
    struct call *call;
    struct call *behind;
    int64_t least = delay_ms > 0 ? delay_ms : 50;
    int64_t most = delay_ms > 0 ? delay_ms : 250;
    int64_t last = 0;
    int64_t freed;
    int asks = 0;
    world_hold(world, "k", 6000);
    if (endless) {
        world_find(world, "k")->ends = MODEL_NEVER;
    }
    call = crowd_acquire(crowd, 0, "k", &options);
    crowd_run(crowd, 20);
    behind = crowd_acquire(crowd, 1, "k", &options);
    crowd_run(crowd, 4980);
    for (int i = 0; i < world->log_count; i++) {
        const struct seen *one = &world->log[i];
        if (one->kind == DLOCKI_COMMAND_ASK &&
            strcmp(one->owner, record_of(&call->lock)->_owner) == 0 && one->place > 0) {
            assert_int_equal(one->place, 1);
            assert_true(one->score == 0 || one->score == record_of(&call->lock)->_score);
            if (last > 0) {
                assert_in_range(one->at - last, least, most + 4);
            }
            last = one->at;
            asks++;
        }
    }
    assert_in_range(asks, 5000 / (most + 4), 5000 / least + 1);
    freed = WORLD_START + 6001;
    if (endless) {
        freed = world->now;
        world_delete(world, "k");
    }
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_int_equal(call->order, 1);
    assert_true(call->told_at <= freed + most + 10);
    assert_true(dlock_fence(&call->lock) > 0);
    crowd_run(crowd, 100);
    crowd_release(call);
    crowd_finish(crowd, behind);
    /* Both are two milliseconds away, and it has to ask whether that is so. */
    assert_int_equal(behind->told_at - call->told_at, 4);
    crowd_close(crowd);
}

TEST(a_foreign_holder_is_polled_and_the_place_is_kept)
{
    foreign_scene(0, true);
    foreign_scene(0, false);
    foreign_scene(400, true);
    foreign_scene(400, false);
    foreign_scene(17, true);
}

/* ------------------------------------------------------------------------ many that give up: F7 */

TEST(two_hundred_cancelled_at_once_leave_no_place)
{
    for (int64_t later = 0; later <= 100; later += 4) {
        struct crowd *crowd = crowd_begin(5, 2);
        struct world *world = crowd->world;
        struct call *rest;
        ghost_hold(world, "k", 1000000);
        for (int i = 0; i < 200; i++) {
            crowd_acquire(crowd, i % 4, "k", &waits);
        }
        rest = crowd_acquire(crowd, 4, "k", &waits);
        crowd_run(crowd, later);
        for (int i = 0; i < 200; i++) {
            dlock_cancel(&crowd->calls[i].lock);
        }
        crowd_turn(crowd);
        assert_int_equal(crowd->told, 200);
        for (int i = 0; i < 200; i++) {
            assert_no(crowd->calls[i].answer, &crowd->calls[i].lock, DLOCK_CANCELLED);
            assert_int_equal(crowd->calls[i].told, 1);
        }
        crowd_run(crowd, 60);
        assert_int_equal(world_ticket_count(world), 1);
        for (int i = 0; i < 4; i++) {
            assert_int_equal(crowd->factories[i]->node.debts.count, 0);
        }
        ghost_release(world);
        crowd_finish(crowd, rest);
        assert_yes(rest->answer, &rest->lock);
        crowd_close(crowd);
    }
}

/* A place in line outlives the lease that would have come of it; so does what is owed of it. */
TEST(a_place_in_line_is_owed_for_longer_than_a_lease)
{
    static const dlock_options shortly = {.expiry_ms = 500, .wait_ms = 60000};
    struct crowd *crowd = crowd_begin(1, 2);
    struct world *world = crowd->world;
    struct call *call;
    ghost_hold(world, "k", 100000000);
    call = crowd_acquire(crowd, 0, "k", &shortly);
    crowd_run(crowd, 30);
    world_answer(world, DLOCKI_COMMAND_RELEASE, "-LOADING x\r\n")->times = 0;
    dlock_cancel(&call->lock);
    crowd_run(crowd, 200000);
    assert_int_equal(crowd->factories[0]->node.debts.count, 1);
    assert_int_equal(world_ticket_count(world), 1);
    world->fault_count = 0;
    crowd_run(crowd, 2100);
    assert_int_equal(crowd->factories[0]->node.debts.count, 0);
    assert_int_equal(world_ticket_count(world), 0);
    world_delete(world, "k");
    crowd_close(crowd);
}

/* A factory has room for DLOCK_DEBT_MAX debts. Further places in line stay until their turn. */
TEST(without_memory_every_wait_still_ends)
{
    struct crowd *crowd = crowd_begin(0, 2);
    crowd_join(crowd, &fake_kernel, &(dlock_config){.reserve_locks = DLOCK_DEBT_MAX + 10});
    ghost_hold(crowd->world, "k", 1000000);
    crowd->factories[0]->alloc = no_memory;
    for (int i = 0; i < DLOCK_DEBT_MAX + 10; i++) {
        crowd_acquire(crowd, 0, "k", &waits);
    }
    crowd_run(crowd, 900);
    dlock_stop(crowd->factories[0]);
    crowd_run(crowd, 20);
    assert_int_equal(crowd->told, DLOCK_DEBT_MAX + 10);
    assert_int_equal(world_ticket_count(crowd->world), 10);
    assert_int_equal(stats_of(crowd->factories[0]).debts, 0);
    world_flush(crowd->world);
    crowd_close(crowd);
}

int main(void)
{
    watchdog(300);
    return run_suite();
}
