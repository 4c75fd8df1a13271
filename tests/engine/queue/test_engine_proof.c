/* A releaser proves that the replicas have its hand-off, so the next holder needs no extend. */
#include "tests/engine/replicas.h"

enum { REPORT = REQUEST_REPORT, HOP = 5, RECOUNT = 5000 };

#define HISTORY "0123456789abcdef"

static void begin(int listed, int64_t hop_ms)
{
    master_begin(PLAIN, listed);
    join(PLAIN, NULL);
    the_world.latency_ms = hop_ms;
    world_switches(&the_world)->history = HISTORY "000000000000000000000000";
}

static struct call *queued(int factory, const dlock_options *options)
{
    struct call *call = ask_for(factory, options);
    run(10 * SETTLE);
    return call;
}

/* The factories take turns. Returns the holder, in factory 1, which has handed over before. */
static struct call *hot_holder(const dlock_options *options)
{
    struct call *holder = queued(0, options);
    for (int turn = 1; turn <= 3; turn++) {
        struct call *waiter = queued(turn % 2, options);
        assert_hands_over(PAUSE, holder, waiter);
        assert_true(turn == 3 || seen_count(REPORT) == 0);   /* a first hand-off has no proof */
        holder = waiter;
    }
    run(10 * SETTLE);
    the_world.log_count = 0;
    return holder;
}

/* Returns the time until the waiter has the lock. The log then has only that hand-off. */
static int64_t hand_off_ms(struct call *holder, struct call *waiter)
{
    const int64_t began_at = the_world.now;
    the_world.log_count = 0;
    crowd_release(holder);
    assert_succeeds(BOUND, waiter);
    return the_world.now - began_at;
}

static void end(void)
{
    the_world.fault_count = 0;
    run(10 * SETTLE);
    scene_end();
}

/* --------------------------------------------------------------------------------- the releaser */

TEST(a_proven_hand_off_needs_no_extend)
{
    for (int listed = 1; listed <= 2; listed++) {
        begin(listed, HOP);
        struct call *holder = hot_holder(PATIENT);
        struct call *waiter = queued(0, PATIENT);
        assert_int_equal(hand_off_ms(holder, waiter), 2 * HOP);
        assert_true(waiter->fence > holder->fence);

        run(10 * SETTLE);
        assert_int_equal(seen_count(EXTEND), 0);
        assert_int_equal(seen_count(WAIT), 1);
        assert_ptr_equal(world_nth(&the_world, REPORT, 0) + 1, seen_last(WAIT));
        assert_ptr_equal(seen_last(WAIT) + 1, seen_last(REPORT));
        end();
    }
}

TEST(a_proven_hand_off_has_the_reserve)
{
    const dlock_options unnamed = {.wait_ms = AGES};
    begin(1, HOP);
    struct call *holder = hot_holder(&unnamed);
    struct call *waiter = queued(0, &unnamed);
    assert_int_equal(hand_off_ms(holder, waiter), 2 * HOP);
    assert_in_range(dlock_remaining_ms(&waiter->lock), 53000, 54000);
    end();
}

TEST(no_proof_is_offered_where_it_would_not_pay)
{
    enum { LABEL, SAME_HOST, DISTANT_REPLICA, NO_HISTORY, OTHER_COMMAND, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        dlock_options options = *PATIENT;
        options.label = scene == LABEL ? "mine" : NULL;
        begin(1, scene == SAME_HOST ? 0 : HOP);
        if (scene == DISTANT_REPLICA) {
            struct fault *delay = world_fault(&the_world, FAULT_DELAY, WAIT);
            delay->delay_ms = 80;
            delay->times = 0;
        } else if (scene == NO_HISTORY) {
            world_switches(&the_world)->history = NULL;
        }

        struct call *holder = hot_holder(&options);
        struct call *waiter = queued(0, &options);
        if (scene == OTHER_COMMAND) {
            crowd_acquire(&the_crowd, 1, "other", ONCE);
        }
        hand_off_ms(holder, waiter);
        assert_int_equal(seen_count(REPORT), 0);
        assert_int_equal(seen_count(EXTEND), 1);
        end();
    }
}

TEST(a_lease_that_skips_the_replicas_gets_no_wait_for_a_proof)
{
    const dlock_options brief = {.expiry_ms = 900, .wait_ms = AGES};
    begin(1, HOP);
    struct call *holder = hot_holder(&brief);
    hand_off_ms(holder, queued(0, &brief));
    assert_int_equal(seen_count(REPORT) + seen_count(WAIT), 0);
    end();
}

/* The server would drop the second report with the connection. */
TEST(a_close_waits_for_its_proof_as_long_as_the_next_holder_does)
{
    static const int64_t delays_ms[] = {2 * HOP, 200};
    for (size_t i = 0; i < COUNT(delays_ms); i++) {
        begin(1, HOP);
        struct call *holder = hot_holder(PATIENT);
        struct call *waiter = queued(0, PATIENT);
        reply_late(WAIT, delays_ms[i]);
        crowd_release(holder);
        assert_succeeds(SETTLE, holder);

        const int64_t began_at = the_world.now;
        dlock_close(the_crowd.factories[1]);
        the_crowd.factory_count = 1;
        assert_int_equal(the_world.now - began_at, 2 * HOP + (i == 0 ? 0 : DLOCKI_PROOF_MS));
        assert_succeeds(PAUSE, waiter);
        end();
    }
}

TEST(a_report_does_not_publish_the_token_of_another_library)
{
    begin(1, HOP);
    ghost_hold(&the_world, "k", AGES);
    struct call *waiter = queued(0, PATIENT);
    char token[32];
    (void)snprintf(token, sizeof token, "its-%.16s", the_crowd.factories[0]->id);
    model_key_set(the_world.model, 0, "k", 1, token, strlen(token), MODEL_NEVER);

    struct fault *message = world_fault(&the_world, FAULT_DROP_REPLY, A_MESSAGE);
    message->skip = 1;
    ghost_run(&the_world, SCRIPT_TEXT(REPORT), "k", "o", "");
    assert_int_equal(message->skip, 1);

    world_delete(&the_world, "k");
    assert_succeeds(CHECK, waiter);
    end();
}

TEST(a_release_that_finds_no_waiter_ends_the_offers)
{
    begin(1, HOP);
    crowd_release(hot_holder(PATIENT));
    run(10 * SETTLE);
    assert_int_equal(seen_count(REPORT), 2);

    struct call *holder = queued(0, PATIENT);
    struct call *waiter = queued(1, PATIENT);
    hand_off_ms(holder, waiter);
    crowd_release(waiter);
    run(10 * SETTLE);
    assert_int_equal(seen_count(REPORT), 0);
    end();
}

TEST(the_releasers_next_ask_gets_no_wait)
{
    begin(1, HOP);
    struct call *holder = hot_holder(PATIENT);
    struct call *waiter = queued(0, PATIENT);
    reply_late(WAIT, 6 * HOP);
    hand_off_ms(holder, waiter);
    struct call *again = queued(1, PATIENT);
    assert_int_equal(seen_count(WAIT), 1);
    assert_hands_over(PAUSE, waiter, again);
    end();
}

/* ------------------------------------------------------------------------------ the next holder */

TEST(a_replica_that_lacks_the_grant_leaves_it_unproven)
{
    enum { BEHIND, LOADING, GONE, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        begin(2, HOP);
        struct call *holder = hot_holder(PATIENT);
        struct call *waiter = queued(0, PATIENT);
        replicas[1].offset = OFFSET - (scene == BEHIND);
        replicas[1].state = scene == LOADING ? "send_bulk" : NULL;
        replication.count = scene == GONE ? 1 : 2;
        assert_int_equal(hand_off_ms(holder, waiter), 4 * HOP);
        assert_int_equal(seen_count(EXTEND), 1);
        end();
    }
}

TEST(a_proof_that_does_not_come_delays_the_extend_only_briefly)
{
    begin(1, HOP);
    struct call *holder = hot_holder(PATIENT);
    struct call *waiter = queued(0, PATIENT);
    world_fault(&the_world, FAULT_DROP_REPLY, A_MESSAGE)->skip = 2;
    assert_int_equal(hand_off_ms(holder, waiter), 4 * HOP + 4 * HOP + DLOCKI_PROOF_MS);
    assert_int_equal(seen_count(EXTEND), 1);
    end();
}

TEST(a_call_that_is_about_to_end_does_not_wait_for_a_proof)
{
    begin(1, HOP);
    struct call *holder = hot_holder(PATIENT);
    struct call *waiter =
        queued(0, &(dlock_options){.expiry_ms = LEASE, .wait_ms = 10 * SETTLE + 6 * HOP});
    world_fault(&the_world, FAULT_DROP_REPLY, A_MESSAGE)->skip = 2;
    assert_int_equal(hand_off_ms(holder, waiter), 4 * HOP);
    end();
}

TEST(a_waiter_with_a_label_extends_in_spite_of_a_proof)
{
    begin(1, HOP);
    struct call *holder = hot_holder(PATIENT);
    struct call *waiter = queued(0, &(dlock_options){.wait_ms = AGES, .label = "mine"});
    assert_int_equal(hand_off_ms(holder, waiter), 4 * HOP);
    assert_non_null(world_find(&the_world, "{k}:label"));
    end();
}

TEST(a_late_proof_does_not_lengthen_the_lease)
{
    static const int64_t delays_ms[] = {LEASE / 5, LEASE * 3 / 5};
    for (size_t i = 0; i < COUNT(delays_ms); i++) {
        begin(1, HOP);
        struct call *holder = hot_holder(PATIENT);
        struct call *waiter = queued(0, PATIENT);
        crowd_release(holder);
        run(HOP);
        world_sleep(&the_world, delays_ms[i]);

        assert_succeeds(BOUND, waiter);
        assert_in_range(dlock_remaining_ms(&waiter->lock), LEASE / 2, world_lease(&the_world, "k"));
        end();
    }
}

TEST(a_short_lease_is_extended_in_spite_of_a_proof)
{
    begin(1, HOP);
    struct call *holder = hot_holder(PATIENT);
    struct call *waiter = queued(0, PATIENT);
    run(DLOCKI_LONG_WAIT_US / 1000);
    hand_off_ms(holder, waiter);
    assert_int_equal(seen_count(REPORT), 2);
    assert_in_range(world_lease(&the_world, "k"), LEASE - SETTLE, LEASE);
    end();
}

/* Sends the holder both reports, as another node of a cluster could. */
static void reports_forge(int64_t fence_error, const char *history)
{
    const char *owner = world_holder(&the_world, "k");
    const double fence = model_key_score(world_find(&the_world, "{k}:fence"), "f", 1, 0);
    const int64_t ends_us = server_now_us(&the_world) + world_lease(&the_world, "k") * 1000;
    char channel[32];
    char text[200];
    (void)snprintf(channel, sizeof channel, "dlock:%.16s", owner + 4);
    for (const char *letter = "oa"; *letter != 0; letter++) {
        (void)snprintf(text, sizeof text, "%c %s %.0f %lld %d %s %d", *letter, owner,
                       fence + (double)fence_error, (long long)ends_us, OFFSET, history, OFFSET);
        model_publish(the_world.model, channel, text);
    }
}

TEST(only_a_report_on_this_grant_of_this_master_counts)
{
    static const struct {
        int64_t fence_error;
        const char *history;
        int extends;
    } rows[] = {{0, HISTORY, 0}, {1, HISTORY, 1}, {0, "0123456789abcdee", 1}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        begin(1, HOP);
        ghost_hold(&the_world, "k", AGES);
        struct call *waiter = queued(0, PATIENT);
        ghost_release(&the_world);
        reports_forge(rows[i].fence_error, rows[i].history);
        assert_succeeds(PAUSE, waiter);
        assert_int_equal(seen_count(EXTEND), rows[i].extends);
        end();
    }
}

TEST(a_proof_needs_a_recent_count_of_the_replicas)
{
    const dlock_options uncut = {.expiry_ms = DLOCKI_UNCUT_LEASE_MS, .wait_ms = AGES};
    begin(1, HOP);
    works_again(the_crowd.factories[0], "warm");
    run(RECOUNT - 15 * SETTLE);
    ghost_hold(&the_world, "k", AGES);
    struct call *waiter = queued(0, &uncut);
    run(10 * SETTLE);

    ghost_release(&the_world);
    reports_forge(0, HISTORY);
    assert_succeeds(PAUSE, waiter);
    assert_int_equal(seen_count(EXTEND), 1);
    end();
}

int main(void)
{
    return run_suite();
}
