/* A waiter learns when the lock becomes due sooner than it has seen, and gets no needless hint. */
#include "tests/engine/queue/line.h"

enum { BRIEF = 300, SEATS = 2 };

/* Each has a factory of its own. */
enum { HOLDER, FIRST, SECOND, OTHER };

static void hints_begin(void)
{
    line_begin(TRIP);
    ghost_release(&the_world);
    the_world.message_count = 0;
}

static int hints(void)
{
    int count = 0;
    while (world_told(&the_world, 'h', count) != NULL) {
        count++;
    }
    return count;
}

static struct call *holder_of(int64_t lease_ms, int32_t holders)
{
    return holder_in(HOLDER, &(dlock_options){.expiry_ms = lease_ms, .holders = holders});
}

static struct call *waiter_with(int factory, const dlock_options *options)
{
    struct call *call = ask_for(factory, options);
    run(SETTLE);
    assert_int_equal(call->told, 0);
    return call;
}

static struct call *waiter_for(int factory, int64_t lease_ms, int32_t holders)
{
    const dlock_options options = {.expiry_ms = lease_ms, .wait_ms = AGES, .holders = holders};
    return waiter_with(factory, &options);
}

/* Adds dead tickets at the end of the line. */
static void dead_waiters_come(int count)
{
    static int serial;
    for (int i = 0; i < count; i++) {
        ghost_line_up(&the_world, "k", serial++, (double)server_now_us(&the_world));
    }
    run(1);
}

static void release_after(struct call *holder, int64_t delay_ms)
{
    assert_yes(dlock_release_after(&holder->lock, delay_ms), &holder->lock);
}

/* The call gets the lock, and its program crashes. */
static void acquires_and_vanishes(struct call *call, int64_t within_ms)
{
    assert_succeeds(within_ms, call);
    dlock_forget(&call->lock);
}

#define assert_served_after(span, call) assert_succeeds((span) + 2 * SETTLE, (call))

/* Leases that were left to expire would count as leftovers. */
static void hints_end(void)
{
    for (int i = 0; i < the_crowd.call_count; i++) {
        dlock_cancel(&the_crowd.calls[i].lock);
    }
    run(2 * LEASE);
    scene_end();
}

/* --- a delayed release */

TEST(the_first_waiter_gets_the_lock_when_a_delay_ends)
{
    static const int32_t kinds[][2] = {{1, 1}, {DLOCK_SHARED, 1}, {1, DLOCK_SHARED}};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, kinds[i][0]);
        struct call *waiter = waiter_for(FIRST, LEASE, kinds[i][1]);
        waiter_for(SECOND, LEASE, 1);
        release_after(holder, BRIEF);

        assert_served_after(BRIEF, waiter);
        assert_int_equal(hints(), 1);
        hints_end();
    }
}

TEST(a_delay_on_one_seat_is_news_for_a_sharer_and_not_for_a_writer)
{
    for (int32_t holders = 1; holders <= SEATS; holders++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, SEATS);
        holder_of(LEASE, SEATS);
        struct call *waiter = waiter_for(FIRST, LEASE, holders);
        release_after(holder, BRIEF);

        assert_int_equal(within(BRIEF + SETTLE, waiter), holders == SEATS);
        assert_int_equal(hints(), holders == SEATS);
        hints_end();
    }
}

TEST(no_delay_leaves_the_lock_free_for_long)
{
    for (int delay_ms = 1; delay_ms < CHECK; delay_ms += 97) {
        hints_begin();
        struct call *holder = holder_of(LEASE, 1);
        struct call *waiter = waiter_for(FIRST, LEASE, 1);
        release_after(holder, delay_ms);

        assert_served_after(delay_ms + 100, waiter);
        hints_end();
    }
}

TEST(a_waiter_in_a_long_line_follows_a_hint_at_once)
{
    hints_begin();
    struct call *holder = holder_of(LEASE, 1);
    struct call *first = first_of_long_line(1, PATIENT);
    release_after(holder, SETTLE);

    assert_served_after(SETTLE, first);
    hints_end();
}

TEST(a_hint_skips_dead_waiters)
{
    static const int dead[] = {1, DLOCKI_DEAD_ASK};
    for (size_t i = 0; i < COUNT(dead); i++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, 1);
        dead_waiters_come(dead[i]);
        struct call *waiter = waiter_for(FIRST, LEASE, 1);
        release_after(holder, BRIEF);

        assert_served_after(BRIEF + dead[i] * DLOCKI_STAGGER_MS, waiter);
        hints_end();
    }
}

TEST(a_hint_that_cannot_be_sent_changes_no_result)
{
    for (int i = 0; i < 3; i++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, 1);
        struct call *waiter = waiter_for(FIRST, LEASE, 1);
        struct model_switches *switches = world_switches(&the_world);
        bool *denials[] = {&switches->no_publish, &switches->no_pubsub, &switches->no_channels};

        *denials[i] = true;
        release_after(holder, BRIEF);
        assert_in_range(world_lease(&the_world, "k"), BRIEF - TRIP, BRIEF);
        *denials[i] = false;

        assert_succeeds(CHECK, waiter);
        hints_end();
    }
}

/* --- a short lease after a long one */

TEST(a_short_lease_is_news_for_the_next_waiter)
{
    static const int32_t kinds[] = {1, DLOCK_SHARED};
    for (size_t i = 0; i < 2 * COUNT(kinds); i++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, 1);
        struct call *brief = waiter_for(FIRST, BRIEF, kinds[i / 2]);
        struct call *waiter = waiter_for(SECOND, LEASE, 1);
        if (i % 2 == 0) {
            crowd_release(holder);
        } else {
            dlock_forget(&holder->lock);
            break_lock();
        }

        acquires_and_vanishes(brief, SETTLE);
        assert_served_after(BRIEF, waiter);
        hints_end();
    }
}

/* The hint arrives ahead of the reply that grants the lock to the factory's first waiter. */
TEST(a_waiter_that_acquires_an_expired_lock_warns_the_next_one_in_its_own_factory)
{
    static const int32_t kinds[] = {1, DLOCK_SHARED};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, 1);
        struct call *brief = waiter_for(FIRST, BRIEF, kinds[i]);
        struct call *waiter = waiter_for(FIRST, LEASE, 1);
        release_after(holder, BRIEF / 3);
        run(SETTLE);
        reply_late(ASK, SETTLE / 2);

        acquires_and_vanishes(brief, BRIEF);
        assert_served_after(BRIEF, waiter);
        hints_end();
    }
}

TEST(a_newcomer_that_serves_the_queue_warns_the_next_waiter)
{
    hints_begin();
    dlock_forget(&holder_of(LEASE, 1)->lock);
    struct call *brief = waiter_for(FIRST, BRIEF, 1);
    struct call *waiter = waiter_for(SECOND, LEASE, 1);
    world_delete(&the_world, "k");
    ask_for(OTHER, ONCE);

    acquires_and_vanishes(brief, SETTLE);
    assert_served_after(BRIEF, waiter);
    hints_end();
}

TEST(a_writer_learns_that_only_a_short_reader_is_left)
{
    hints_begin();
    struct call *lasting = holder_of(LEASE, DLOCK_SHARED);
    dlock_forget(&holder_of(BRIEF, DLOCK_SHARED)->lock);
    struct call *writer = waiter_for(FIRST, LEASE, 1);
    crowd_release(lasting);

    assert_served_after(BRIEF, writer);
    hints_end();
}

TEST(a_waiter_that_becomes_first_learns_of_the_delay_on_another_seat)
{
    hints_begin();
    struct call *holders[] = {holder_of(LEASE, SEATS), holder_of(LEASE, SEATS)};
    waiter_for(FIRST, LEASE, SEATS);
    struct call *waiter = waiter_for(SECOND, LEASE, SEATS);
    release_after(holders[0], BRIEF);
    crowd_release(holders[1]);

    assert_served_after(BRIEF, waiter);
    hints_end();
}

/* --- the first waiter leaves */

TEST(a_waiter_that_leaves_passes_the_warning_on)
{
    for (int32_t holders = 1; holders <= SEATS; holders++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, holders);
        if (holders == SEATS) {
            holder_of(LEASE, SEATS);
        }
        struct call *first = waiter_for(FIRST, LEASE, holders);
        struct call *waiter = waiter_for(SECOND, LEASE, holders);
        release_after(holder, BRIEF);
        run(SETTLE);
        dlock_cancel(&first->lock);

        assert_served_after(BRIEF, waiter);
        hints_end();
    }
}

TEST(a_waiter_that_steps_out_passes_the_warning_on)
{
    for (int32_t holders = 1; holders <= SEATS; holders++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, holders);
        if (holders == SEATS) {
            holder_of(LEASE, SEATS);
        }
        const dlock_options patient = {.expiry_ms = LEASE, .wait_ms = AGES, .holders = holders};
        struct call *first = first_of_long_line(holders, &patient);
        release_after(holder, WAIT);

        assert_fails(WAIT, first, DLOCK_TIMEOUT);
        assert_served_after(WAIT, first + 1);
        hints_end();
    }
}

TEST(a_waiter_that_leaves_passes_the_warning_over_dead_waiters)
{
    static const int dead[][2] = {{0, 100}, {1, 0}, {2, 0}, {3, 0}, {4, 1}, {100, 0}, {60, 60}};
    for (size_t i = 0; i < 2 * COUNT(dead); i++) {
        bool times_out = i % 2 == 1;
        hints_begin();
        struct call *holder = holder_of(LEASE, 1);
        dead_waiters_come(dead[i / 2][0]);
        struct call *first = waiter_with(FIRST, IMPATIENT);
        dead_waiters_come(dead[i / 2][1]);
        struct call *waiter = waiter_for(SECOND, LEASE, 1);
        release_after(holder, 2 * WAIT);
        run(SETTLE);
        if (!times_out) {
            dlock_cancel(&first->lock);
        }

        int64_t stagger_ms = (dead[i / 2][0] + dead[i / 2][1]) * DLOCKI_STAGGER_MS;
        assert_served_after(2 * WAIT + stagger_ms, waiter);
        hints_end();
    }
}

/* No script notices a death, so the next waiter has had no warning. */
TEST(any_waiter_that_leaves_warns_the_successor_of_a_dead_one)
{
    hints_begin();
    struct call *holder = holder_of(LEASE, 1);
    dead_waiters_come(1);
    struct call *waiter = waiter_for(FIRST, LEASE, 1);
    waiter_for(SECOND, LEASE, 1);
    waiter_for(SECOND, LEASE, 1);
    struct call *last = waiter_for(OTHER, LEASE, 1);
    world_switches(&the_world)->no_publish = true;
    release_after(holder, BRIEF);
    world_switches(&the_world)->no_publish = false;
    dlock_cancel(&last->lock);

    assert_served_after(BRIEF, waiter);
    hints_end();
}

/* --- what a hint must not cost */

static int script_commands;

static void script_command_count(const char *command)
{
    (void)command;
    script_commands++;
}

/* The commands that scripts run when a waiter leaves while the lease is short. With
 * `follows_live`, a live waiter is just ahead of it, and further dead ones come after it. */
static int cost_of_leaving(int dead, bool steps_out, bool follows_live)
{
    hints_begin();
    ghost_hold(&the_world, "k", 4 * WAIT);
    dead_waiters_come(dead);
    if (follows_live) {
        waiter_for(SECOND, LEASE, 1);
    }
    struct call *call = waiter_with(FIRST, IMPATIENT);
    dead_waiters_come(follows_live ? dead : 0);

    script_commands = 0;
    world_switches(&the_world)->interrupt = script_command_count;
    if (!steps_out) {
        dlock_cancel(&call->lock);
    }
    run(WAIT);
    world_switches(&the_world)->interrupt = NULL;
    assert_int_equal(seen_count(STEP_OUT), steps_out);

    world_delete(&the_world, "{k}:queue");
    hints_end();
    return script_commands;
}

TEST(a_waiter_leaves_at_the_same_cost_after_any_number_of_dead_waiters)
{
    for (int i = 0; i < 4; i++) {
        bool steps_out = i % 2 == 1;
        bool follows_live = i >= 2;
        int after_few = cost_of_leaving(LONG_LINE, steps_out, follows_live);
        assert_int_equal(cost_of_leaving(100, steps_out, follows_live), after_few);
        assert_int_equal(cost_of_leaving(200, steps_out, follows_live), after_few);
    }
}

TEST(a_waiter_that_will_check_in_time_gets_no_hint)
{
    static const int64_t leases[][2] = {{LEASE, LEASE}, {BRIEF, BRIEF}, {2400, LEASE}};
    for (size_t i = 0; i < COUNT(leases); i++) {
        hints_begin();
        struct call *holder = holder_of(LEASE, 1);
        struct call *first = waiter_for(FIRST, leases[i][0], 1);
        struct call *second = waiter_for(SECOND, leases[i][1], 1);
        crowd_release(holder);

        acquires_and_vanishes(first, SETTLE);
        assert_served_after(leases[i][0] + 100, second);
        assert_int_equal(hints(), 0);
        hints_end();
    }
}

TEST(the_initial_lease_of_a_hand_off_is_no_news)
{
    hints_begin();
    struct call *holder = holder_of(LEASE, 1);
    struct call *first = waiter_for(FIRST, LEASE, 1);
    waiter_for(SECOND, LEASE, 1);
    run(DLOCKI_LONG_WAIT_US / 1000);

    assert_hands_over(SETTLE, holder, first);
    assert_int_equal(seen_count(EXTEND), 1);
    assert_int_equal(hints(), 0);
    hints_end();
}

TEST(an_ask_that_changes_nothing_warns_no_waiter)
{
    hints_begin();
    dlock_forget(&holder_of(BRIEF, SEATS)->lock);
    dlock_forget(&holder_of(LEASE, SEATS)->lock);
    waiter_for(FIRST, LEASE, SEATS);
    waiter_for(SECOND, LEASE, SEATS);

    assert_int_equal(hints(), 0);
    hints_end();
}

TEST(a_waiter_that_has_served_the_queue_learns_the_lease_from_its_reply)
{
    hints_begin();
    dlock_forget(&holder_of(LEASE, 1)->lock);
    struct call *brief = waiter_for(FIRST, 1000, 1);
    struct call *waiter = waiter_with(
        SECOND, &(dlock_options){.expiry_ms = LEASE, .wait_ms = AGES, .retry_delay_ms = BRIEF});
    world_delete(&the_world, "k");

    acquires_and_vanishes(brief, BRIEF + SETTLE);
    assert_int_equal(hints(), 0);
    assert_served_after(1000, waiter);
    hints_end();
}

TEST(a_hint_just_before_a_step_out_costs_no_ask)
{
    hints_begin();
    struct call *holder = holder_of(LEASE, 1);
    struct call *first = first_of_long_line(1, PATIENT);
    run(WAIT / 2 - 4 * FAR);
    int asks = seen_count(ASK);
    release_after(holder, WAIT);

    seen_next(STEP_OUT);
    assert_int_equal(seen_count(ASK), asks);
    assert_fails(WAIT, first, DLOCK_TIMEOUT);
    assert_int_equal(seen_count(ASK), asks + 1);   /* of the next waiter */
    assert_served_after(WAIT, first + 1);
    hints_end();
}

TEST(a_waiter_whose_ticket_stays_asks_for_the_hint_that_it_has_put_off)
{
    line_begin(FAR);
    ghost_release(&the_world);
    struct call *holder = holder_in(HOLDER, ONCE);
    callers_come(LONG_LINE, 0, &(dlock_options){.wait_ms = WAIT / 4});
    run(FAR);
    struct call *first = ask_for(FIRST, IMPATIENT);
    run(WAIT - 4 * FAR);
    release_after(holder, LEASE / 10);
    int asks = seen_count(ASK);

    assert_fails(WAIT, first, DLOCK_TIMEOUT);
    run(FAR);
    assert_int_equal(seen_count(ASK), asks + 1);
    hints_end();
}

TEST(a_hint_during_a_step_out_is_followed_if_the_ticket_stays)
{
    line_begin(FAR);
    callers_come(LONG_LINE, 0, &(dlock_options){.wait_ms = WAIT / 4});
    run(FAR);
    struct call *first = ask_for(FIRST, IMPATIENT);
    run(WAIT / 2);
    while (record_of(&first->lock)->_phase != DLOCKI_PHASE_STEP_OUT) {
        assert_int_equal(first->told, 0);
        run(1);
    }

    int asks = seen_count(ASK);
    world_forge(&the_world, the_crowd.factories[FIRST], "h k");
    assert_fails(WAIT, first, DLOCK_TIMEOUT);
    run(FAR);
    assert_int_equal(seen_count(ASK), asks + 1);
    hints_end();
}

/* --- many hints */

/* Each other waiter that gives up sends the first one a hint. */
static void hints_keep_coming(const struct call *call, int64_t most_ms)
{
    for (int64_t end = the_world.now + most_ms; call->told == 0; run(FAR / 2)) {
        assert_true(the_world.now < end);
        ask_for(OTHER, &(dlock_options){.wait_ms = 2 * FAR});
    }
}

TEST(hints_do_not_keep_a_counted_call_from_ending)
{
    line_begin(FAR);
    ghost_hold(&the_world, "k", 4 * WAIT);
    struct call *call = ask_for(FIRST, &(dlock_options){.retry_count = 2, .retry_delay_ms = 100});
    hints_keep_coming(call, WAIT);

    assert_no(call->answer, &call->lock, DLOCK_BUSY);
    hints_end();
}

TEST(hints_do_not_keep_a_waiter_from_stepping_out)
{
    line_begin(FAR);
    ghost_hold(&the_world, "k", 4 * WAIT);
    struct call *call = first_of_long_line(1, PATIENT);
    char owner[DLOCKI_OWNER_LENGTH + 1];
    (void)snprintf(owner, sizeof owner, "%s", record_of(&call->lock)->_owner);
    hints_keep_coming(call, WAIT);

    assert_memory_not_equal(world_ticket(&the_world, "k", 1)->bytes, owner, strlen(owner));
    hints_end();
}

int main(void)
{
    return run_suite();
}
