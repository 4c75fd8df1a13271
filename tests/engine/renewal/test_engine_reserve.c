/* Where the master has replicas, a lock that names no lease gets a reserve of 30 s. The holder
 * relies on it only if the replicas have the write. */
#include "tests/engine/replicas.h"

enum { USUAL = 30000, LONG = 60000, PACE = 7500, SECOND = 1000, RECOUNT = 5000 };

#define UNNAMED (&(dlock_options){0})
#define WAITING (&(dlock_options){.wait_ms = AGES})

/* A renewed lock is valid for nine tenths of its lease, which has begun within `age_ms`. */
#define assert_relies_on(call, lease_ms, age_ms) \
    assert_in_range(dlock_remaining_ms(&(call)->lock), (lease_ms) / 10 * 9 - (age_ms) - SETTLE, \
                    (lease_ms) / 10 * 9)
#define assert_stored_for(lease_ms, age_ms) \
    assert_in_range(world_lease(&the_world, "k"), (lease_ms) - (age_ms) - SETTLE, (lease_ms))

static struct call *granted(const dlock_options *options)
{
    struct call *call = ask_for(0, options);
    assert_succeeds(BOUND, call);
    return call;
}

/* ------------------------------------------------------------------------------------ grants */

TEST(the_lease_of_the_url_is_renewed_and_gets_no_reserve)
{
    for (int listed = 0; listed < 2; listed++) {
        master_begin_counted(PLAIN "?lease_ms=8000", listed);
        struct call *call = granted(UNNAMED);
        assert_stored_for(8000, 0);

        run(LONG);
        assert_relies_on(call, 8000, 2000);
        assert_stored_for(8000, 2000);
        scene_end();
    }
}

TEST(the_lease_of_a_call_overrides_that_of_the_url)
{
    master_begin_counted(PLAIN "?lease_ms=8000", 1);
    struct call *call = granted(&(dlock_options){.expiry_ms = 2000});
    assert_stored_for(2000, 0);
    run(2000);
    assert_false(dlock_is_acquired(&call->lock));
    scene_end();
}

TEST(a_quorum_refuses_a_lease_in_the_url_that_it_could_never_grant)
{
    dlock_error error;
    assert_null(dlock_open("redis://a redis://b?lease_ms=30001", NULL, &error));
    assert_mentions(error.text, "from 1000 to its abstain_ms, which is 30000");

    dlock_factory *factory = dlock_open("redis://a redis://b?lease_ms=30000", NULL, &error);
    assert_non_null(factory);
    dlock_close(factory);
}

TEST(a_margin_must_fit_the_lease_of_the_url)
{
    dlock_lock lock = DLOCK_INIT;
    const dlock_options options = {.margin_ms = 25000};
    assert_no(dlock_acquire(master_begin(PLAIN "?lease_ms=8000", 0), &lock, "k",
                            &(dlock_options){.margin_ms = 6000}),
              &lock, DLOCK_ARGUMENT);
    scene_end();

    master_begin(PLAIN "?lease_ms=90000", 0);
    (void)granted(&options);
    scene_end();
}

TEST(only_a_master_with_replicas_gives_a_reserve)
{
    static const struct {
        const char *url;
        int listed;
        int64_t lease_ms;
    } rows[] = {
        {PLAIN, 0, USUAL},
        {PLAIN, 1, LONG},
        {PLAIN, 2, LONG},
        {PLAIN "?replicas=0", 1, USUAL},
        {PLAIN "?replicas=1", 2, LONG},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        master_begin_counted(rows[i].url, rows[i].listed);
        struct call *call = granted(UNNAMED);
        assert_stored_for(rows[i].lease_ms, 0);
        assert_relies_on(call, rows[i].lease_ms, 0);

        run(SECOND);
        assert_int_equal(seen_next(EXTEND)->expiry_ms, rows[i].lease_ms);
        run(2 * TRIP);
        assert_relies_on(call, rows[i].lease_ms, 0);
        scene_end();
    }
}

TEST(one_renewal_adds_the_reserve_and_follows_the_new_inbox)
{
    master_begin(PLAIN, 1);
    struct call *call = granted(UNNAMED);
    run(SECOND);
    assert_int_equal(seen_count(EXTEND), 1);
    assert_relies_on(call, LONG, SECOND);
    scene_end();
}

TEST(of_many_first_locks_only_a_few_are_renewed_for_the_new_inbox)
{
    enum { LOCKS = CROWD_CALLS };
    master_begin(PLAIN, 1);
    for (int i = 0; i < LOCKS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        crowd_acquire(&the_crowd, 0, key, UNNAMED);
    }
    run(SECOND);
    assert_int_equal(seen_count(ASK), LOCKS);
    assert_in_range(seen_count(EXTEND), 1, LOCKS * 3 / 4);
    scene_end();
}

TEST(a_named_lease_gets_no_reserve)
{
    master_begin_counted(PLAIN, 1);
    granted(&(dlock_options){.expiry_ms = USUAL, .auto_renew = true});
    assert_stored_for(USUAL, 0);
    assert_int_equal(seen_next(EXTEND)->expiry_ms, USUAL);
    scene_end();
}

TEST(the_first_grant_of_a_plain_url_is_lengthened_after_100_ms)
{
    for (int listed = 0; listed < 2; listed++) {
        master_begin(PLAIN, listed);
        world_switches(&the_world)->no_subscribe = true;   /* a new inbox causes a renewal too */
        struct call *call = granted(UNNAMED);
        run(100 - TRIP);
        assert_stored_for(USUAL, 100);
        assert_relies_on(call, USUAL, 100);

        run(SECOND);
        assert_int_equal(seen_count(EXTEND), listed);
        assert_relies_on(call, listed > 0 ? LONG : USUAL, SECOND + 100);
        scene_end();
    }
}

TEST(a_reserve_counts_only_if_all_replicas_have_the_grant)
{
    for (int confirming = 0; confirming <= 2; confirming++) {
        master_begin_counted(PLAIN, 2);
        replicas_set(2, confirming);
        struct call *call = granted(UNNAMED);
        assert_stored_for(LONG, SECOND);
        assert_relies_on(call, confirming == 2 ? LONG : USUAL, SECOND);
        scene_end();
    }
}

TEST(a_grant_that_counts_at_its_deadline_has_no_reserve)
{
    master_begin_counted(PLAIN, 1);
    reply_late(WAIT, 200);
    struct call *call = granted(&(dlock_options){.wait_ms = 100});
    assert_relies_on(call, USUAL, 100);
    run(200);
    scene_end();
}

TEST(readers_and_seats_get_the_reserve)
{
    static const int holders[] = {DLOCK_SHARED, 2};
    for (size_t i = 0; i < 2 * COUNT(holders); i++) {
        const int confirming = (int)(i % 2);
        master_begin_counted(PLAIN, 1);
        replicas_set(1, confirming);
        struct call *call = granted(&(dlock_options){.holders = holders[i / 2]});
        assert_stored_for(LONG, SECOND);
        assert_relies_on(call, confirming ? LONG : USUAL, SECOND);

        run(2 * LONG);
        assert_relies_on(call, confirming ? LONG : USUAL, PACE);
        scene_end();
    }
}

TEST(an_adoption_gets_the_reserve)
{
    for (int confirming = 0; confirming < 2; confirming++) {
        dlock_factory *factory = master_begin_counted(PLAIN, 1);
        struct call *heir = crowd_call(&the_crowd, 0);
        ghost_hold(&the_world, "k", LEASE);
        replicas_set(1, confirming);
        assert_yes(dlock_adopt(factory, &heir->lock, "k", GHOST, UNNAMED), &heir->lock);
        assert_stored_for(LONG, SECOND);
        assert_relies_on(heir, confirming ? LONG : USUAL, SECOND);
        assert_yes(dlock_release(&heir->lock), &heir->lock);
        scene_end();
    }
}

TEST(a_lock_that_no_server_has_granted_has_no_reserve)
{
    master_begin_counted(PLAIN, 1);
    server_stops(&the_world);
    struct call *call = granted(&(dlock_options){.fail_open = true});
    assert_true(dlock_is_degraded(&call->lock));
    assert_relies_on(call, USUAL, 0);
    dlock_close(the_crowd.factories[0]);
}

TEST(a_quorum_gives_no_reserve)
{
    crowd_begin(0, LATENCY)->meddled = true;
    several_begin(3);
    for (int i = 0; i < 3; i++) {
        on(i);
        replicas_set(1, 1);
    }
    join("redis://s0 redis://s1 redis://s2", NULL);
    struct call *call = granted(UNNAMED);
    run(2 * PACE);
    assert_stored_for(USUAL, PACE);
    assert_relies_on(call, USUAL, PACE);
    assert_int_equal(seen_count(COUNTS) + seen_count(WAIT), 0);
    servers_end();
}

/* --------------------------------------------------------------------------------- hand-offs */

/* The waiter has queued with this lease, and now knows of a replica. */
static struct call *waiter_with_ticket(int64_t lease_ms, int64_t wait_ms)
{
    char text[16];
    master_begin_counted(PLAIN, lease_ms == LONG);
    ghost_hold(&the_world, "k", AGES);
    struct call *waiter = start(&(dlock_options){.wait_ms = wait_ms});
    replicas_set(1, 1);
    run(2 * RECOUNT);

    (void)snprintf(text, sizeof text, " %d ", (int)lease_ms);
    assert_int_equal(world_ticket_count(&the_world), 1);
    assert_mentions(world_ticket(&the_world, "k", 1)->bytes, text);
    return waiter;
}

TEST(a_hand_off_gets_the_reserve_with_either_ticket)
{
    for (int64_t lease_ms = USUAL; lease_ms <= LONG; lease_ms += USUAL) {
        for (int confirming = 0; confirming < 2; confirming++) {
            struct call *waiter = waiter_with_ticket(lease_ms, AGES);
            replicas_set(1, confirming);
            ghost_release(&the_world);
            assert_succeeds(BOUND, waiter);
            assert_stored_for(LONG, SECOND);
            assert_relies_on(waiter, confirming ? LONG : USUAL, SECOND);
            scene_end();
        }
    }
}

TEST(a_waiter_that_gives_up_removes_either_ticket)
{
    for (int64_t lease_ms = USUAL; lease_ms <= LONG; lease_ms += USUAL) {
        for (int is_cancelled = 0; is_cancelled < 2; is_cancelled++) {
            struct call *waiter = waiter_with_ticket(lease_ms, 3 * RECOUNT);
            if (is_cancelled) {
                dlock_cancel(&waiter->lock);
            }
            assert_fails(RECOUNT, waiter, is_cancelled ? DLOCK_CANCELLED : DLOCK_TIMEOUT);
            run(SETTLE);
            assert_int_equal(world_ticket_count(&the_world), 0);
            scene_end();
        }
    }
}

/* An ask without an inbox leaves the ticket in place. */
TEST(the_release_of_a_holder_removes_either_ticket)
{
    for (int64_t lease_ms = USUAL; lease_ms <= LONG; lease_ms += USUAL) {
        char ticket[TICKET_LENGTH];
        struct call *waiter = waiter_with_ticket(lease_ms, AGES);
        (void)snprintf(ticket, sizeof ticket, "%s", world_ticket(&the_world, "k", 1)->bytes);
        world_fault(&the_world, FAULT_DEAF, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
        world_cut_inbox(&the_world);
        world_delete(&the_world, "k");
        assert_succeeds(CHECK, waiter);

        assert_yes(dlock_extend(&waiter->lock, 3 * USUAL), &waiter->lock);
        assert_yes(dlock_release(&waiter->lock), &waiter->lock);
        assert_string_equal(seen_last(RELEASE)->ticket, ticket);
        scene_end();
    }
}

/* The replica has left for good, so there is nothing to confirm. */
TEST(a_hand_off_without_an_extend_has_no_reserve)
{
    master_begin_counted(PLAIN, 1);
    ghost_hold(&the_world, "k", AGES);
    replicas_set(0, 0);
    struct call *waiter = start(WAITING);
    works_again(waiter->factory, "other");
    seen_next(ASK);   /* on the new connection, which dates the hand-off */
    run(SETTLE);

    ghost_release(&the_world);
    assert_succeeds(SETTLE, waiter);
    assert_int_equal(seen_count(EXTEND), 0);
    assert_stored_for(LONG, 0);
    assert_relies_on(waiter, USUAL, SECOND / 4);
    scene_end();
}

/* ---------------------------------------------------------------------- renewals and extends */

TEST(a_reserve_does_not_change_the_pace_of_renewals)
{
    enum { NO_REPLICA, CONFIRMS, IS_SLOW, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        master_begin_counted(PLAIN, scene != NO_REPLICA);
        granted(UNNAMED);
        replicas_set(scene != NO_REPLICA, scene == CONFIRMS);

        int64_t last_at = seen_next(EXTEND)->at;
        for (int i = 0; i < 20; i++) {
            const int64_t at = seen_next(EXTEND)->at;
            assert_in_range(at - last_at, PACE - USUAL / 16, PACE);
            last_at = at;
        }
        run(BOUND);
        scene_end();
    }
}

TEST(a_lock_with_a_reserve_outlasts_an_outage_of_45_s)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = granted(UNNAMED);
    seen_next(EXTEND);
    run(PACE - SECOND);

    server_dies(&the_world);
    run(45000);
    server_revives(&the_world);
    run(LONG);
    assert_int_equal(call->lost, 0);
    assert_relies_on(call, LONG, PACE);
    scene_end();
}

TEST(the_reserve_leaves_and_returns_with_the_replica)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = granted(UNNAMED);
    const int64_t copied_until = the_world.now + dlock_remaining_ms(&call->lock);
    replicas_set(0, 0);
    for (int i = 0; i < 2 * LONG / SECOND; i++) {
        run(SECOND);
        assert_in_range(dlock_remaining_ms(&call->lock), USUAL / 2,
                        dlocki_most(copied_until - the_world.now, USUAL / 10 * 9));
    }
    assert_stored_for(USUAL, PACE);

    replicas_set(1, 1);
    run(PACE + SECOND);
    assert_stored_for(LONG, PACE);
    assert_relies_on(call, LONG, PACE);
    scene_end();
}

/* Without sentinels, either replica may be the next master. */
TEST(a_renewal_that_one_of_two_replicas_has_gains_no_reserve)
{
    master_begin_counted(PLAIN, 2);
    struct call *call = granted(UNNAMED);
    replicas_set(2, 1);
    run(LONG);
    assert_relies_on(call, USUAL, PACE + SECOND);
    scene_end();
}

TEST(a_named_extend_counts_in_full_without_the_replica)
{
    static const int64_t leases[] = {45000, 90000};
    for (size_t i = 0; i < COUNT(leases); i++) {
        master_begin_counted(PLAIN, 1);
        replicas_set(1, 0);
        struct call *call = granted(UNNAMED);
        assert_yes(dlock_extend(&call->lock, leases[i]), &call->lock);
        assert_relies_on(call, leases[i], SECOND);
        scene_end();
    }
}

TEST(renewals_rest_until_only_the_reserve_of_a_long_extend_is_left)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = granted(UNNAMED);
    run(SECOND);
    assert_yes(dlock_extend(&call->lock, 10 * LONG), &call->lock);
    seen_next(EXTEND);
    assert_relies_on(call, LONG, PACE);
    scene_end();
}

TEST(a_short_extend_keeps_the_reserve)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = granted(UNNAMED);
    assert_yes(dlock_extend(&call->lock, SECOND), &call->lock);
    assert_relies_on(call, LONG, 0);
    scene_end();
}

TEST(no_reserve_is_added_after_max_hold_ms)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = granted(&(dlock_options){.max_hold_ms = 2 * PACE + SECOND});
    const int64_t began_at = the_world.now;
    run(LONG - PACE);
    assert_in_range(seen_last(EXTEND)->at - began_at, PACE, 2 * PACE + SECOND);

    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    assert_stored_for(USUAL, 0);
    run(USUAL);
    assert_int_equal(call->lost, 1);
    scene_end();
}

TEST(a_delayed_release_gets_no_reserve)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = granted(UNNAMED);
    assert_yes(dlock_release_after(&call->lock, LEASE), &call->lock);
    assert_stored_for(LEASE, 0);
    run(LEASE + SETTLE);
    assert_string_equal(world_holder(&the_world, "k"), "");
    scene_end();
}

int main(void)
{
    return run_suite();
}
