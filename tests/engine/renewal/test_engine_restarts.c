/* A connection ends while a program only holds renewed locks. The holder must learn soon whether
 * the server still has them, and connections that keep ending must cause little work. */
#include "tests/engine/renewal/setups.h"

enum {
    WINDOW = SECOND + SETTLE,   /* from the server's return to the loss */
    MANY = 50000
};

/* No regular renewal falls into a test. Without a fence, the lock is not put back. */
#define LONG (&(dlock_options){.expiry_ms = HOUR, .auto_renew = true, .no_fence = true})

/* --------------------------------------------------------------------------------------- scenes */

static uint64_t renewed_before;

/* The renewal that opens an inbox is not part of the scene. */
static void begin_with_inbox(const char *key)
{
    crowd_open_inbox(0, key);
    renewed_before = stats_of(the_crowd.factories[0]).renewed;
}

/* The factory's last call is for a key that another master of a cluster has. */
static struct call *holder_on(const struct setup *setup, bool has_inbox)
{
    setup->build();
    dismiss_judge();
    for (int i = 0; i < the_world.server_count; i++) {
        world_switches(on(i))->no_subscribe = !has_inbox && !server_at(i)->sentinel;
    }

    begin_with_inbox("k");
    struct call *holder = crowd_take(&the_crowd, 0, "k", LONG);
    works_again(holder->factory, "b");
    run(5 * SECOND);
    return holder;
}

static void assert_lost_within(int64_t span, const struct call *holder)
{
    assert_int_equal(holder->lost, 0);
    run(span);
    assert_int_equal(holder->lost, 1);
}

static uint64_t renewals(void)
{
    return stats_of(the_crowd.factories[0]).renewed - renewed_before;
}

static void keep_cutting(enum side side, int64_t pause, int64_t span)
{
    for (int64_t passed = 0; passed < span; passed += pause) {
        several_cut(0, side);
        run(pause);
    }
}

/* ------------------------------------------------------------------------------------- restarts */

static void restarts_are_noticed(const struct setup *setup)
{
    static const int64_t outages[] = {0, 100, 700, 3000, 20000};
    for (int has_inbox = 0; has_inbox < 2; has_inbox++) {
        for (size_t i = 0; i < COUNT(outages); i++) {
            struct call *holder = holder_on(setup, has_inbox);
            strike(setup->dies);
            run(outages[i]);

            strike(setup->returns);
            assert_lost_within(outages[i] == 0 ? 2 * SETTLE : WINDOW, holder);
            servers_end();
        }
    }
}

TEST(a_restart_of_one_server_is_noticed)
{
    restarts_are_noticed(&single);
}

TEST(a_restart_of_the_sentinels_master_is_noticed)
{
    restarts_are_noticed(&sentinels);
}

TEST(a_restart_in_a_cluster_is_noticed)
{
    restarts_are_noticed(&masters);
}

TEST(a_restart_of_a_majority_is_noticed)
{
    restarts_are_noticed(&quorum);
}

/* The first server misses a renewal, so the second one's reply shortens the validity. */
TEST(a_majority_that_restarts_in_turn_is_noticed)
{
    struct call *holder = holder_on(&quorum, true);
    strike("k..");
    run(5 * SECOND);
    strike(".y.");
    run(5 * SECOND);

    strike("y..");
    assert_lost_within(WINDOW, holder);
    servers_end();
}

TEST(a_restart_that_keeps_the_data_costs_one_renewal)
{
    struct call *holder = holder_on(&single, true);
    several_kill(0);
    run(3 * SECOND);
    several_start(0);
    run(MINUTE);
    assert_int_equal(renewals(), 1);

    several_answer(0, EXTEND, SAYS_LATER);
    assert_false(dlock_extend(&holder->lock, 0));
    run(MINUTE);
    assert_int_equal(renewals(), 1);
    assert_true(dlock_is_acquired(&holder->lock));
    servers_end();
}

TEST(an_extend_that_fails_does_not_hide_a_restart)
{
    for (int64_t delay = 0; delay <= SECOND; delay += SECOND) {
        struct call *holder = holder_on(&single, true);
        strike("k");
        run(delay);
        assert_false(dlock_extend(&holder->lock, 0));
        run(SECOND);

        strike("y");
        assert_lost_within(WINDOW, holder);
        servers_end();
    }
}

TEST(a_second_restart_is_noticed_after_the_pause)
{
    struct call *holder = holder_on(&single, true);
    several_cut(0, ANY_SIDE);
    run(SECOND / 2);

    strike("y");
    assert_lost_within(SECOND / 2 + SETTLE, holder);
    servers_end();
}

/* The scripted world has no threads, so this test waits as the renewal thread does. */
TEST(the_renewal_thread_polls_a_connection_that_calls_have_left)
{
    dlock_factory *factory = holder_on(&single, true)->factory;
    works_again(factory, "b");
    int64_t left_at = the_world.now;

    dlocki_factory_lock(factory);
    factory->waits.renewal.skips_commands = true;
    dlocki_wait(factory, &factory->waits.renewal, factory->waker, true);
    dlocki_factory_unlock(factory);
    assert_int_equal(the_world.now - left_at, DLOCKI_UNPOLLED_MS);
    servers_end();
}

/* ------------------------------------------------------------------------------------- no storm */

TEST(only_the_renewed_locks_of_that_server_are_renewed)
{
    holder_on(&masters, true);
    begin_with_inbox("b");
    crowd_take(&the_crowd, 0, "b", LONG);
    crowd_take(&the_crowd, 0, "{k}plain", ONCE);
    crowd_take(&the_crowd, 0, "{k}over", WITH(.auto_renew = true, .max_hold_ms = 1));
    run(SECOND);

    several_cut(HOME, ANY_SIDE);
    run(SECOND);
    assert_int_equal(renewals(), 1);
    servers_end();
}

/* Redis with `timeout 1` closes no connection that has subscribed. */
TEST(an_idle_timeout_costs_little_and_hides_no_restart)
{
    struct call *holder = holder_on(&single, true);
    int connects = the_world.connects;
    keep_cutting(ON_COMMANDS, SECOND, 100 * SECOND);
    assert_int_equal(renewals(), 4);
    assert_int_equal(the_world.connects - connects, 4);

    strike("y");
    assert_lost_within(SETTLE, holder);
    servers_end();
}

TEST(a_pause_never_postpones_a_regular_renewal)
{
    single_build();
    struct call *holder = holder_in(0, RENEWED);
    keep_cutting(ON_COMMANDS, SECOND, MINUTE);
    assert_int_equal(holder->lost, 0);
    servers_end();
}

TEST(connections_that_keep_ending_cost_a_renewal_per_second)
{
    for (int has_inbox = 0; has_inbox < 2; has_inbox++) {
        struct call *holder = holder_on(&single, has_inbox);
        int connects = the_world.connects;
        keep_cutting(ANY_SIDE, SETTLE, 20 * SECOND);

        assert_in_range(renewals(), 15, 21 * (1 + has_inbox));
        assert_in_range(the_world.connects - connects, 15, 21 * DLOCKI_DIALS_MAX);
        assert_int_equal(holder->lost, 0);
        run(WINDOW);
        servers_end();
    }
}

TEST(a_server_that_hangs_up_at_once_gets_few_connections)
{
    struct call *holder = holder_on(&single, true);
    int connects = the_world.connects;
    several_fault(0, FAULT_CLOSE_BEFORE, ANY_COMMAND)->times = 0;
    strike("y");
    run(20 * SECOND);
    assert_in_range(the_world.connects - connects, 20, 21 * DLOCKI_DIALS_MAX);

    the_world.fault_count = 0;
    assert_lost_within(WINDOW, holder);
    servers_end();
}

static void ignore_answer(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
}

TEST(many_locks_are_renewed_once_and_hold_up_no_call)
{
    static dlock_lock locks[MANY];
    const dlock_options options = {.expiry_ms = HOUR, .auto_renew = true, .no_fence = true};
    dlock_factory *factory = holder_on(&single, false)->factory;
    for (int i = 1; i < MANY; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "m%d", i);
        assert_true(dlock_acquire_start(factory, &locks[i], key, &options, ignore_answer, NULL));
        if (i % 500 == 0) {
            run(SETTLE);
        }
    }
    run(SECOND);

    several_cut(0, ANY_SIDE);
    run(SECOND / 2);
    assert_in_range(pair_ms(factory, "b"), 0, SETTLE);
    run(5 * SECOND);
    assert_int_equal(renewals(), MANY);

    for (int i = 0; i < 40; i++) {
        several_cut(0, ANY_SIDE);
        run(SECOND);
        assert_int_equal(renewals(), MANY);
    }

    for (int i = 1; i < MANY; i++) {
        dlock_forget(&locks[i]);
    }
    servers_end();
}

int main(void)
{
    return run_suite();
}
