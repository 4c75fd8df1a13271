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
    ghost_hold(crowd->world, "k", 60000);
    struct call *call = crowd_acquire(crowd, 0, "k", &twice);
    crowd_run(crowd, 200);
    world_delete(crowd->world, "k");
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

/* ---------------------------------------------------------------- what comes in after its lease */

static char late_owner[DLOCKI_OWNER_LENGTH + 1];

/* What is asked now arrives in eight seconds, and keeps what is asked behind it as long. Only a
 * command that is older than the ask breaks the connection and lets that be repeated. */
static void ask_late(struct world *world, dlock_factory *factory, dlock_lock *lock, const char *key,
                     const dlock_options *options)
{
    static dlock_lock older;
    world->latency_ms = 8000;
    memset(&older, 0, sizeof older);
    assert_true(call_acquire(factory, &older, "older", options));
    world_sleep(world, 300);
    assert_true(call_acquire(factory, lock, key, options));
    world->latency_ms = 0;
    memcpy(late_owner, record_of(lock)->_owner, sizeof late_owner);
}

/* The lock was asked for twice, held, and has expired. The first ask arrives only then. Its owner
 * is retired, so it cannot bring our lock back, and its undo follows it. */
TEST(an_ask_that_comes_in_after_the_lease_revives_nothing)
{
    static const dlock_options brief = {.expiry_ms = 3000};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    works_again(factory, "k");
    ask_late(world, factory, &lock, "k", &brief);
    assert_true(call_finish(world, factory, &lock));
    world_sleep(world, 4000);
    assert_false(dlock_is_acquired(&lock));
    works_again(factory, "k");
    world_sleep(world, 4000);
    assert_string_not_equal(dlock_owner(&lock), late_owner);
    assert_string_equal(world_holder(world, "k"), "");
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    works_again(factory, "k");
    world_close_clean(world, factory);
}

static const dlock_options waits = {.expiry_ms = 3000, .wait_ms = 60000};

/* Until so many stand in line. */
static void line_up(struct world *world, dlock_factory *factory, int count)
{
    while (world_ticket_count(world) < count) {
        world_sleep(world, 1);
        (void)call_step(world, factory);
    }
}

/* Somebody waits for "j", so that the inbox stands, and an ask has a ticket from the first. */
static void open_inbox(struct world *world, dlock_factory *factory, dlock_lock *listener)
{
    works_again(factory, "k");
    ghost_hold(world, "j", 1000000);
    assert_true(call_acquire(factory, listener, "j", &waits));
    line_up(world, factory, 1);
}

static void end(struct world *world, dlock_factory *factory, dlock_lock *listener)
{
    ghost_release_key(world, "j");
    assert_true(call_finish(world, factory, listener));
    world_close_clean(world, factory);
}

/* The same if the lock is held when that ask arrives: only the listener's ticket is left. */
TEST(an_ask_that_comes_in_after_the_lease_leaves_no_place)
{
    enum { RELEASES, EXTENDS, RENEWS, WAYS };
    for (int way = RELEASES; way < WAYS; way++) {
        const dlock_options options = {.expiry_ms = way == RENEWS ? 30000 : 3000,
                                       .wait_ms = 60000,
                                       .auto_renew = way == RENEWS};
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock listener = DLOCK_INIT;
        dlock_lock lock = DLOCK_INIT;
        open_inbox(world, factory, &listener);
        ask_late(world, factory, &lock, "k", &options);
        assert_true(call_finish(world, factory, &lock));
        world_sleep(world, 4000);
        ghost_hold(world, "k", 1000000);
        world_sleep(world, 4000);
        assert_int_equal(world_ticket_count(world), 1);
        if (way == RENEWS) {
            world_sleep(world, 4000);
            (void)call_step(world, factory);
            assert_false(dlock_is_acquired(&lock));
            assert_int_equal(world_ticket_count(world), 1);
        }
        assert_no(way == EXTENDS ? dlock_extend(&lock, 0) : dlock_release(&lock), &lock,
                  DLOCK_LOST);
        assert_int_equal(world_ticket_count(world), 1);
        ghost_release(world);
        end(world, factory, &listener);
    }
}

/* Or the message of a hand-off comes after its lease has ended, and after the late ask. The caller
 * must not get the old fence. */
TEST(an_ask_that_comes_in_before_the_grant_is_told_has_its_own_fence)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_factory *others = world_open(world, NULL);
    dlock_lock listener = DLOCK_INIT;
    dlock_lock lock = DLOCK_INIT;
    open_inbox(world, factory, &listener);
    ghost_hold(world, "k", 1000000);
    ask_late(world, factory, &lock, "k", &waits);
    line_up(world, factory, 2);
    world_sleep(world, 10);
    world_fault(world, FAULT_DELAY, A_MESSAGE)->delay_ms = 8000;
    ghost_release(world);
    assert_string_equal(world_holder(world, "k"), record_of(&lock)->_owner);
    world_sleep(world, 4000);
    works_again(others, "k");
    world_sleep(world, 4500);
    assert_string_not_equal(record_of(&lock)->_owner, late_owner);
    assert_true(call_finish(world, factory, &lock));
    assert_int_equal(dlock_fence(&lock), world_counter(world, "k"));
    assert_yes(dlock_release(&lock), &lock);
    dlock_close(others);
    end(world, factory, &listener);
}

/* Redis reads 16 KB of a connection that was reset, and the script's text takes most of that. */
TEST(the_text_of_the_script_comes_after_many_undos)
{
    for (int count = 2; count <= 32; count += 30) {
        struct crowd *crowd = crowd_begin(1, 0);
        struct world *world = crowd->world;
        works_again(crowd->factories[0], "k");
        server_stops(world);
        for (int i = 0; i < count; i++) {
            char key[32];
            (void)snprintf(key, sizeof key, "lock:order:%d", i);
            crowd_acquire(crowd, 0, key, &(dlock_options){0});
        }
        crowd_until(crowd, count);

        int first = world_seen(world, DLOCKI_COMMAND_RELEASE);
        server_goes_on(world);
        world_sleep(world, 1);
        int short_ones = count == 32 ? count : 0;
        for (int i = 0; i <= short_ones; i++) {
            assert_int_equal(world_nth(world, DLOCKI_COMMAND_RELEASE, first + i)->whole,
                             i == short_ones);
        }
        crowd_close(crowd);
    }
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
