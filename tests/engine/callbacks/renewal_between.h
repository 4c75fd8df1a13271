/* Leases are renewed between two callbacks of a long series. */
#ifndef CALLBACKS_RENEWAL_BETWEEN
#define CALLBACKS_RENEWAL_BETWEEN

#include "tests/engine/callbacks/backlog.h"
#include "tests/engine/callbacks/late_results.h"

/* Shorter than the time between two renewals, or their events would never end. */
enum { A_FIFTH = EXPIRY / 5, ROW = 12 };

static void take_a_fifth(struct call *call)
{
    (void)call;
    take_time(A_FIFTH);
}

/* Each of them takes less than a lease, and all of them together several. */
static void a_row_of_answers(struct crowd *crowd)
{
    struct call *calls[ROW];
    for (int i = 0; i < ROW; i++) {
        const char key[2] = {(char)('A' + i), 0};
        calls[i] = crowd_acquire(crowd, 0, key, i % 2 != 0 ? &renewed : &lengthy);
        calls[i]->on_done = take_a_fifth;
    }
    crowd_finish(crowd, calls[ROW - 1]);
    for (int i = 0; i < ROW; i++) {
        assert_int_equal(calls[i]->told, 1);
        assert_yes(calls[i]->answer, &calls[i]->lock);
    }
}

static void a_row_of_extends(struct crowd *crowd)
{
    struct call *calls[ROW];
    for (int i = 0; i < ROW; i++) {
        const char key[2] = {(char)('A' + i), 0};
        calls[i] = crowd_take(crowd, 0, key, &renewed);
    }
    for (int i = 0; i < ROW; i++) {
        calls[i]->on_done = take_a_fifth;
        extend(calls[i]);
    }
    crowd_finish(crowd, calls[ROW - 1]);
    for (int i = 0; i < ROW; i++) {
        assert_int_equal(calls[i]->told, 1);
        assert_yes(calls[i]->answer, &calls[i]->lock);
    }
}

static void a_row_of_losses(struct crowd *crowd)
{
    static const dlock_options short_lived = {.expiry_ms = A_FIFTH};
    struct call *calls[ROW];
    for (int i = 0; i < ROW; i++) {
        const char key[2] = {(char)('A' + i), 0};
        calls[i] = crowd_acquire(crowd, 0, key, &short_lived);
        calls[i]->on_lost = take_a_fifth;
    }
    crowd_finish(crowd, calls[ROW - 1]);
    take_time(A_FIFTH);
    crowd_turn(crowd);
    for (int i = 0; i < ROW; i++) {
        assert_int_equal(calls[i]->lost, 1);
    }
}

static void a_row_of_events(struct crowd *crowd)
{
    leave_a_backlog(crowd->factories[0]);
    diary.takes_ms = A_FIFTH;
    crowd_turn(crowd);
    diary.takes_ms = 0;
    the_backlog_was_told();
}

static void a_row_of_events_told_by_calls(struct crowd *crowd)
{
    dlock_lock lock = DLOCK_INIT;
    leave_a_backlog(crowd->factories[0]);
    diary.takes_ms = A_FIFTH;
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "x", &lengthy), &lock);
    while (diary.count < BACKLOG) {
        asks_what_is_there(crowd->factories[0], NULL);
    }
    diary.takes_ms = 0;
    (void)dlock_release(&lock);
}

TEST(between_two_callbacks_leases_are_renewed)
{
    static void (*const rows[])(struct crowd *) = {a_row_of_answers, a_row_of_extends,
                                                   a_row_of_losses, a_row_of_events,
                                                   a_row_of_events_told_by_calls};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        int64_t began = crowd->world->now;
        rows[i](crowd);
        assert_true(crowd->world->now - began > 2 * EXPIRY);
        assert_int_equal(call->lost, 0);
        assert_true(dlock_is_acquired(&call->lock));
        crowd_run(crowd, 3 * EXPIRY);
        assert_true(dlock_is_acquired(&call->lock));
        crowd_close(crowd);
    }
}

#endif /* CALLBACKS_RENEWAL_BETWEEN */
