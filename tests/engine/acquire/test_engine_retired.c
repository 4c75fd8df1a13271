/* What a caller sees when its owner is retired. */
#include "tests/engine/crowd.h"

static const dlock_options once = {.expiry_ms = 30000};
static const dlock_options patient = {.expiry_ms = 30000, .wait_ms = 20000};

static void cut_next_ask(struct world *world)
{
    world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_ASK);
}

TEST(the_last_attempt_is_not_refused_by_its_own_retired_owner)
{
    const dlock_options twice = {.expiry_ms = 30000, .retry_count = 1, .retry_delay_ms = 1000};
    struct crowd *crowd = crowd_begin(1, 1);
    ghost_hold(crowd->world, "k", 500);
    struct call *call = crowd_acquire(crowd, 0, "k", &twice);
    crowd_run(crowd, 200);
    cut_next_ask(crowd->world);
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    crowd_close(crowd);
}

static void first_in_line_is_cut_off(int64_t latency_ms)
{
    struct crowd *crowd = crowd_begin(2, latency_ms);
    ghost_hold(crowd->world, "k", 60000);
    struct call *first = crowd_acquire(crowd, 0, "k", &patient);
    crowd_run(crowd, 1000);
    struct call *second = crowd_acquire(crowd, 1, "k", &patient);
    crowd_run(crowd, 1000);
    world_delete(crowd->world, "k");
    cut_next_ask(crowd->world);
    crowd_until(crowd, 1);
    assert_int_equal(second->told, 0);
    assert_yes(first->answer, &first->lock);
    crowd_close(crowd);
}

TEST(the_first_in_line_stays_first_after_a_lost_reply)
{
    first_in_line_is_cut_off(1);
}

TEST(the_first_in_line_stays_first_on_a_slow_network)
{
    first_in_line_is_cut_off(60);
}

TEST(a_new_call_is_not_refused_by_the_owner_of_a_cancelled_one)
{
    struct crowd *crowd = crowd_begin(1, 5);
    ghost_hold(crowd->world, "k", 500);
    struct call *call = crowd_acquire(crowd, 0, "k", &patient);
    crowd_run(crowd, 200);
    cut_next_ask(crowd->world);
    for (int connects = crowd->world->connects; crowd->world->connects == connects;) {
        crowd_run(crowd, 1);
    }
    dlock_cancel(&call->lock);
    crowd_finish(crowd, call);
    crowd_take(crowd, 0, "k", &once);
    crowd_close(crowd);
}

TEST(a_hand_off_counts_while_the_command_connection_is_silent)
{
    const dlock_options eager = {.expiry_ms = 30000, .wait_ms = 20000, .retry_delay_ms = 500};
    struct crowd *crowd = crowd_begin(2, 1);
    ghost_hold(crowd->world, "k", 60000);
    struct call *first = crowd_acquire(crowd, 0, "k", &eager);
    crowd_run(crowd, 100);
    struct call *second = crowd_acquire(crowd, 1, "k", &patient);
    crowd_run(crowd, 100);
    world_fault(crowd->world, FAULT_DEAF, DLOCKI_COMMAND_ASK);
    crowd_run(crowd, 400);
    ghost_release(crowd->world);
    crowd_until(crowd, 1);
    assert_int_equal(second->told, 0);
    assert_yes(first->answer, &first->lock);
    crowd_close(crowd);
}

int main(void)
{
    return run_suite();
}
