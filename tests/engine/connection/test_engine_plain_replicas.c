/* A plain URL waits for its master's replicas, but no call fails for want of them. */
#include "tests/engine/replicas.h"

enum { SECOND = 1000, RECOUNT = 5000, BLOCKS = DLOCK_DEFAULT_REPLICAS_TIMEOUT_MS };

#define assert_about(ms, least) assert_in_range((ms), (least), (least) + SETTLE)

/* The time that a successful acquire of "k" takes. The lock is released again. */
static int64_t acquire_ms(const dlock_options *options)
{
    const int64_t began_at = the_world.now;
    struct call *call = ask_for(0, options);
    assert_succeeds(BOUND, call);
    assert_false(dlock_is_degraded(&call->lock));

    const int64_t span = the_world.now - began_at;
    crowd_release(call);
    run(SETTLE);
    return span;
}

/* --------------------------------------------------------------------------------- the count */

TEST(the_first_count_follows_its_write_and_later_ones_go_ahead)
{
    master_begin(PLAIN, 0);
    acquire_ms(ONCE);
    assert_true(seen_last(COUNTS) > world_nth(&the_world, ASK, 0));

    run(RECOUNT - 5 * SETTLE);
    acquire_ms(ONCE);
    assert_int_equal(seen_count(COUNTS), 1);

    run(10 * RECOUNT);
    assert_int_equal(seen_count(COUNTS), 1);
    acquire_ms(ONCE);
    assert_int_equal(seen_count(COUNTS), 2);
    assert_ptr_equal(seen_last(COUNTS) + 1, seen_last(ASK));
    scene_end();
}

TEST(a_master_without_replicas_costs_no_round_trip)
{
    int64_t spans[2][3];
    for (int is_off = 0; is_off < 2; is_off++) {
        dlock_factory *factory = master_begin(is_off ? PLAIN "?replicas=0" : PLAIN, 0);
        for (int i = 0; i < 3; i++) {
            spans[is_off][i] = pair_ms(factory, "k");
            run(i * RECOUNT);
        }
        assert_int_equal(seen_count(WAIT), 0);
        scene_end();
    }
    assert_memory_equal(spans[0], spans[1], sizeof spans[0]);
}

TEST(the_first_count_does_not_change_the_order_of_grants)
{
    master_begin(PLAIN, 0);
    struct call *first = ask_for(0, ONCE);
    struct call *second = crowd_acquire(&the_crowd, 0, "other", ONCE);
    assert_succeeds(SETTLE, second);
    assert_int_equal(first->order, 1);
    scene_end();
}

TEST(replicas_0_neither_counts_nor_waits)
{
    master_begin(PLAIN "?replicas=0", 1);
    replicas_set(1, 0);
    assert_about(acquire_ms(ONCE), 0);
    assert_int_equal(seen_count(COUNTS) + seen_count(WAIT), 0);
    scene_end();
}

TEST(a_replica_that_joins_is_waited_for_after_the_next_count)
{
    master_begin_counted(PLAIN, 0);
    replicas_set(1, 1);
    run(RECOUNT);
    reply_late(WAIT, 100);
    assert_about(acquire_ms(ONCE), 100);
    scene_end();
}

TEST(a_count_that_is_due_costs_no_round_trip)
{
    master_begin_counted(PLAIN, 1);
    the_world.latency_ms = SETTLE;
    assert_int_equal(acquire_ms(ONCE), 2 * SETTLE);
    run(RECOUNT);
    assert_int_equal(acquire_ms(ONCE), 2 * SETTLE);
    assert_int_equal(seen_count(COUNTS), 1);
    run(SECOND);
    scene_end();
}

/* The first WAIT was sent before the count's reply, and asks for only one replica. */
TEST(a_replica_that_the_count_finds_gets_its_own_wait)
{
    master_begin_counted(PLAIN, 1);
    run(RECOUNT);
    replicas_set(2, 1);
    const int64_t span_ms = acquire_ms(ONCE);
    assert_int_equal(seen_count(WAIT), 2);
    assert_in_range(span_ms, 0, SECOND + PAUSE);
    scene_end();
}

TEST(a_user_without_the_rights_waits_for_no_replica)
{
    enum { NO_INFO, NO_INFO_ON_REDIS_6, NO_WAIT, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        master_begin(PLAIN, 1);
        world_switches(&the_world)->checks_rights = scene != NO_INFO_ON_REDIS_6;
        world_switches(&the_world)->no_info = scene != NO_WAIT;
        world_switches(&the_world)->no_wait = scene == NO_WAIT;

        assert_about(acquire_ms(ONCE), 0);
        run(2 * RECOUNT);
        assert_about(acquire_ms(ONCE), 0);
        assert_int_equal(seen_count(COUNTS), 1);
        assert_int_equal(seen_count(WAIT), 0);
        scene_end();
    }
}

TEST(a_count_that_gets_a_passing_error_is_repeated)
{
    static const char *const replies[] = {SAYS_LATER, "-MOVED 7629 other:6379\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        master_begin(PLAIN, 1);
        world_answer(&the_world, COUNTS, replies[i]);
        acquire_ms(ONCE);
        assert_int_equal(seen_count(COUNTS), 2);
        assert_int_equal(seen_count(WAIT), 1);
        scene_end();
    }
}

TEST(a_replica_whose_line_cannot_be_read_is_waited_for)
{
    master_begin(PLAIN, 1);
    world_answer(&the_world, COUNTS,
                 "$44\r\n\nconnected_slaves:1\r\nslave0:ip=a,port=6379\r\n\r\n");
    reply_late(WAIT, 100);
    assert_about(acquire_ms(ONCE), 100);
    scene_end();
}

TEST(a_replica_that_accepts_writes_serves_locks)
{
    master_begin(PLAIN, 0);
    world_switches(&the_world)->read_only = world_switches(&the_world)->writable = true;
    acquire_ms(ONCE);
    assert_about(acquire_ms(ONCE), 0);
    scene_end();
}

/* ---------------------------------------------------------------------------------- the wait */

TEST(a_grant_and_an_extend_wait_for_the_replica)
{
    static const char *const urls[] = {PLAIN, "unix:///run/redis.sock"};
    for (size_t i = 0; i < COUNT(urls); i++) {
        master_begin(urls[i], 1);
        reply_late(WAIT, 100);
        struct call *call = ask_for(0, ONCE);
        assert_false(within(100, call));
        assert_succeeds(SETTLE, call);

        const int64_t began_at = the_world.now;
        reply_late(WAIT, 100);
        assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        assert_int_equal(the_world.now - began_at, 100 + TRIP);
        scene_end();
    }
}

/* Their replies look like that of an ask which finds a hand-off. */
TEST(a_new_grant_without_a_fence_or_of_a_second_seat_needs_no_extend)
{
    static const dlock_options kinds[] = {{.expiry_ms = LEASE, .no_fence = true, .label = "job"},
                                          {.expiry_ms = LEASE, .holders = 2}};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        master_begin_counted(PLAIN, 1);
        if (kinds[i].holders > 0) {
            holder_in(0, &kinds[i]);
            the_world.log_count = 0;
        }
        holder_in(0, &kinds[i]);
        assert_int_equal(seen_count(WAIT), 1);
        assert_int_equal(seen_count(EXTEND), 0);
        scene_end();
    }
}

TEST(a_grant_that_the_master_dies_with_does_not_count)
{
    master_begin_counted(PLAIN, 1);
    replicas_set(1, 0);
    struct call *call = ask_for(0, ONCE);
    assert_false(within(SECOND - SETTLE, call));

    server_dies(&the_world);
    world_flush(&the_world);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    server_revives(&the_world);
    scene_end();
}

TEST(a_slow_replica_costs_one_second_and_no_connection)
{
    master_begin_counted(PLAIN, 1);
    const int connects = the_world.connects;
    replicas_set(1, 0);
    assert_about(acquire_ms(ONCE), SECOND);

    for (int i = 0; i < 20; i++) {
        assert_about(acquire_ms(ONCE), 0);
        run(SECOND);
    }
    assert_int_equal(the_world.connects, connects);
    scene_end();
}

TEST(a_lease_without_renewal_begins_after_the_wait_for_a_slow_replica)
{
    enum { GRANT, HAND_OFF, LATER_EXTEND, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        master_begin_counted(PLAIN, 1);
        if (scene == HAND_OFF) {
            ghost_hold(&the_world, "k", AGES);
        }
        replicas_set(1, scene == GRANT ? 0 : 1);
        struct call *call = ask_for(0, &(dlock_options){.expiry_ms = LEASE, .wait_ms = AGES});
        run(5 * SETTLE);

        replicas_set(1, 0);
        if (scene == HAND_OFF) {
            ghost_release(&the_world);
        }
        if (scene == LATER_EXTEND) {
            assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        } else {
            assert_succeeds(2 * SECOND, call);
        }
        assert_in_range(dlock_remaining_ms(&call->lock), LEASE - BLOCKS, LEASE);
        scene_end();
    }
}

TEST(no_further_extend_follows_that_wait_with_renewal_or_at_the_end_of_the_call)
{
    static const dlock_options options[] = {{.expiry_ms = LEASE, .auto_renew = true},
                                            {.expiry_ms = LEASE, .wait_ms = SECOND - BLOCKS}};
    for (size_t i = 0; i < COUNT(options); i++) {
        master_begin_counted(PLAIN, 1);
        replicas_set(1, 0);
        assert_about(acquire_ms(&options[i]), i == 0 ? SECOND : SECOND - BLOCKS);
        assert_int_equal(seen_count(EXTEND), 0);
        scene_end();
    }
}

TEST(that_extend_also_follows_a_wait_that_short_timeouts_have_ended)
{
    master_begin_counted(PLAIN "?connect_timeout_ms=400&command_timeout_ms=400", 1);
    replicas_set(1, 0);
    struct call *call = ask_for(0, &(dlock_options){.expiry_ms = LEASE, .wait_ms = AGES});
    assert_succeeds(2 * SECOND, call);
    assert_in_range(dlock_remaining_ms(&call->lock), VALID - BLOCKS, VALID);
    scene_end();
}

static const enum fault_kind failures[] = {FAULT_DEAF, FAULT_MUTE, FAULT_CLOSE_BEFORE,
                                           FAULT_ANSWER};

/* All later extends fail in that way. */
static struct fault *extends_fail(enum fault_kind kind)
{
    struct fault *fault = kind == FAULT_ANSWER
                              ? world_answer(&the_world, EXTEND, "-BUSY Redis is busy\r\n")
                              : world_fault(&the_world, kind, EXTEND);
    fault->times = 0;
    return fault;
}

TEST(an_acquire_succeeds_with_the_shorter_lease_if_that_extend_fails)
{
    static const dlock_options options[] = {
        {.expiry_ms = LEASE},
        {.expiry_ms = LEASE, .wait_ms = AGES},
        {.expiry_ms = LEASE, .wait_ms = SECOND + BLOCKS, .fail_open = true}};
    for (size_t i = 0; i < COUNT(options) * COUNT(failures); i++) {
        master_begin_counted(PLAIN, 1);
        replicas_set(1, 0);
        extends_fail(failures[i / COUNT(options)]);
        const int64_t began_at = the_world.now;
        struct call *call = ask_for(0, &options[i % COUNT(options)]);

        assert_succeeds(SECOND + BOUND, call);
        assert_false(dlock_is_degraded(&call->lock));
        assert_about(the_world.now + dlock_remaining_ms(&call->lock), began_at + VALID);
        assert_int_equal(seen_count(ASK), 1);

        the_world.fault_count = 0;
        run(BOUND);
        assert_int_equal(seen_count(RELEASE), 0);
        assert_yes(dlock_release(&call->lock), &call->lock);
        scene_end();
    }
}

TEST(an_extend_succeeds_if_its_repeat_fails_but_the_next_extend_does_not)
{
    for (size_t i = 0; i < COUNT(failures); i++) {
        master_begin_counted(PLAIN, 1);
        struct call *call = holder_in(0, ONCE);
        run(3 * SECOND);
        replicas_set(1, 0);
        extends_fail(failures[i])->skip = 1;

        const int64_t began_at = the_world.now;
        assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        assert_about(the_world.now + dlock_remaining_ms(&call->lock), began_at + VALID);
        assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_UNREACHABLE);

        the_world.fault_count = 0;
        run(BOUND);
        scene_end();
    }
}

TEST(a_grant_does_not_count_if_its_lease_ends_or_is_denied_during_that_extend)
{
    enum { LEASE_ENDS, KEY_IS_GONE, MASTER_IS_REPLACED, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        master_begin_counted(PLAIN "?command_timeout_ms=3000", 1);
        replicas_set(1, 0);
        struct call *call = ask_for(0, &(dlock_options){.expiry_ms = 3 * SECOND});
        run(SECOND - BLOCKS);
        world_fault(&the_world, FAULT_DEAF, ASK)->times = 0;
        if (scene == LEASE_ENDS) {
            extends_fail(FAULT_DEAF);
        } else if (scene == KEY_IS_GONE) {
            world_delete(&the_world, "k");
        } else {
            world_answer(&the_world, EXTEND, "-READONLY You can't write against a replica.\r\n");
        }
        assert_fails(2 * BOUND, call, DLOCK_UNREACHABLE);

        the_world.fault_count = 0;
        run(BOUND);
        scene_end();
    }
}

TEST(a_denied_grant_does_not_count_for_the_next_one)
{
    master_begin_counted(PLAIN, 1);
    replicas_set(1, 0);
    const dlock_options labelled = {.expiry_ms = LEASE, .wait_ms = AGES, .label = "job"};
    struct call *call = ask_for(0, &labelled);
    run(SECOND - BLOCKS);
    ghost_hold(&the_world, "k", AGES);
    assert_false(within(SECOND, call));

    world_fault(&the_world, FAULT_DEAF, EXTEND);
    ghost_release(&the_world);
    assert_succeeds(BOUND, call);
    assert_in_range(dlock_remaining_ms(&call->lock), VALID - BLOCKS, VALID);
    scene_end();
}

TEST(the_repeat_of_a_short_extend_does_not_lengthen_the_lease)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = holder_in(0, ONCE);
    const int64_t ends_at = the_world.now + dlock_remaining_ms(&call->lock);
    replicas_set(1, 0);
    assert_yes(dlock_extend(&call->lock, SECOND), &call->lock);
    assert_about(the_world.now + dlock_remaining_ms(&call->lock), ends_at);
    scene_end();
}

enum { KEYS = 300 };
static dlock_lock key_locks[KEYS];

/* Acquires that many keys, from "k000" on. */
static bool keys_acquire(size_t count, int wait_ms)
{
    static char names[KEYS][8];
    const char *keys[KEYS];
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(names[i], sizeof names[i], "k%03zu", i);
        keys[i] = names[i];
    }
    const dlock_options options = {.expiry_ms = LEASE, .wait_ms = wait_ms};
    return dlock_acquire_all(the_crowd.factories[0], key_locks, keys, count, &options);
}

TEST(several_free_keys_are_acquired_although_a_replica_has_used_up_the_time)
{
    enum { IS_SLOW, HAS_LEFT, IS_DISTANT, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        for (int wait_ms = 100; wait_ms < 2 * SECOND; wait_ms += 100) {
            master_begin_counted(PLAIN, 1);
            run(3 * SECOND);
            the_world.latency_ms = SETTLE;
            replicas_set(scene != HAS_LEFT, scene == IS_DISTANT);
            struct fault *late = world_fault(&the_world, FAULT_DELAY, WAIT);
            late->delay_ms = scene == IS_DISTANT ? 100 : BLOCKS;
            late->times = scene == IS_DISTANT ? 0 : 1;

            assert_yes(keys_acquire(KEYS, wait_ms), key_locks);
            assert_true(dlock_release_all(key_locks, KEYS));
            run(SECOND);
            scene_end();
        }
    }
}

TEST(several_free_keys_outlast_the_new_connection_to_a_distant_master)
{
    for (int wait_ms = 500; wait_ms < 2 * SECOND; wait_ms += 100) {
        master_begin_counted(PLAIN, 1);
        the_world.latency_ms = 100;
        works_again(the_crowd.factories[0], "warm");
        run(3 * SECOND);
        replicas_set(0, 0);
        reply_late(WAIT, BLOCKS);

        assert_yes(keys_acquire(KEYS, wait_ms), key_locks);
        assert_true(dlock_release_all(key_locks, KEYS));
        run(SECOND);
        scene_end();
    }
}

TEST(the_time_of_several_keys_still_ends_for_a_busy_key_or_a_silent_server)
{
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        master_begin_counted(PLAIN, 1);
        if (is_busy) {
            ghost_hold(&the_world, "k001", AGES);
        } else {
            world_fault(&the_world, FAULT_DEAF, ASK)->skip = 1;
        }

        const int64_t began_at = the_world.now;
        assert_no(keys_acquire(3, SETTLE), key_locks, DLOCK_TIMEOUT);
        assert_in_range(the_world.now - began_at, 0, is_busy ? 2 * SETTLE : 3 * BLOCKS);
        world_delete(&the_world, "k001");
        run(2 * BOUND);
        scene_end();
    }
}

TEST(a_replica_that_has_left_or_is_silent_costs_a_scout_and_a_new_connection)
{
    for (int is_listed = 0; is_listed < 2; is_listed++) {
        master_begin_counted(PLAIN, 1);
        const int connects = the_world.connects;
        run(3 * SECOND);
        replicas_set(is_listed, 0);
        replicas[0].lag = 3;
        assert_in_range(acquire_ms(ONCE), SECOND, SECOND + PAUSE);

        for (int i = 0; i < 20; i++) {
            replicas[0].lag++;
            assert_about(acquire_ms(ONCE), 0);
            run(SECOND);
        }
        assert_int_equal(the_world.connects, connects + 2);
        scene_end();
    }
}

TEST(a_connection_stays_if_the_server_turns_new_ones_away)
{
    static const char *const replies[] = {"-WRONGPASS invalid username-password pair\r\n",
                                          "-ERR max number of clients reached\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        master_begin("redis://:secret@model", 1);
        the_world.password = "secret";
        assert_about(acquire_ms(ONCE), 0);
        const int connects = the_world.connects;
        run(3 * SECOND);
        world_answer(&the_world, DLOCKI_COMMAND_AUTH, replies[i])->times = 0;
        replicas_set(0, 0);
        assert_in_range(acquire_ms(ONCE), SECOND, SECOND + PAUSE);

        run(2 * RECOUNT);
        assert_about(acquire_ms(ONCE), 0);
        assert_int_equal(the_world.connects, connects + 1);
        scene_end();
    }
}

/* A service takes the address from the old master some time before it gives it to the new one. */
TEST(a_connection_ends_if_its_address_accepts_no_new_one)
{
    for (int is_silent = 0; is_silent < 2; is_silent++) {
        master_begin_counted(PLAIN, 1);
        run(3 * SECOND);
        server_at(0)->later_errno = ECONNREFUSED;
        server_at(0)->delay_ms = is_silent ? DLOCKI_NEVER : 0;
        replicas_set(0, 0);
        struct call *call = ask_for(0, ONCE);
        assert_fails(2 * BOUND, call, DLOCK_UNREACHABLE);
        dlock_close(the_crowd.factories[0]);
    }
}

TEST(a_call_whose_time_ends_during_the_new_connection_gets_its_turn)
{
    for (int wait_ms = SECOND; wait_ms < 2 * SECOND; wait_ms += SETTLE) {
        master_begin_counted(PLAIN, 1);
        run(3 * SECOND);
        the_world.latency_ms = SETTLE;
        replicas_set(0, 0);
        struct call *call = ask_for(0, &(dlock_options){.expiry_ms = LEASE, .wait_ms = wait_ms});
        assert_succeeds(BOUND, call);
        run(SECOND);
        scene_end();
    }
}

/* The old master keeps its connections, and would grant the lock. */
TEST(a_switchover_leads_a_running_program_to_the_new_master)
{
    crowd_begin(0, LATENCY)->meddled = true;
    several_begin(2);
    on(0);
    replicas_set(1, 1);
    works_again(join("redis://s0", NULL), "k");
    run(2 * RECOUNT);

    replicas_set(0, 0);
    server_at(0)->name = "old";
    server_at(1)->name = "s0";
    ghost_hold(on(1), "k", AGES);
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_BUSY);
    dlock_close(the_crowd.factories[0]);
}

/* The count dates the miss seconds back, so only the scout keeps the old connection open. */
TEST(no_ask_goes_to_the_old_connection_while_the_scout_is_awaited)
{
    for (int wait_ms = 0; wait_ms <= SETTLE; wait_ms += SETTLE) {
        master_begin_counted(PLAIN, 1);
        run(2 * RECOUNT);
        replicas_set(1, 0);
        replicas[0].lag = 6;
        ghost_hold(&the_world, "other", AGES);
        server_at(0)->delay_ms = SECOND;
        crowd_acquire(&the_crowd, 0, "other", ONCE);
        run(2 * SETTLE);
        server_at(0)->delay_ms = 0;

        const int asks = seen_count(ASK);
        struct call *call = ask_for(0, &(dlock_options){.expiry_ms = LEASE, .wait_ms = wait_ms});
        assert_false(within(DLOCKI_SILENCE_MS - 3 * SETTLE, call));
        assert_int_equal(seen_count(ASK), asks);
        assert_succeeds(5 * SETTLE, call);
        world_delete(&the_world, "other");
        run(2 * SECOND);
        scene_end();
    }
}

TEST(a_write_counts_when_the_time_of_its_call_ends)
{
    for (int fails_open = 0; fails_open < 2; fails_open++) {
        master_begin_counted(PLAIN, 1);
        replicas_set(1, 0);
        reply_late(WAIT, BLOCKS);
        const dlock_options hasty = {.expiry_ms = LEASE, .wait_ms = 100, .fail_open = fails_open};
        assert_int_equal(acquire_ms(&hasty), 100);
        run(BLOCKS);
        scene_end();
    }
}

TEST(fail_open_waits_as_long_as_any_other_acquire)
{
    master_begin_counted(PLAIN, 1);
    replicas_set(1, 0);
    assert_about(acquire_ms(&(dlock_options){.expiry_ms = LEASE, .fail_open = true}), SECOND);
    scene_end();
}

/* Another call's WAIT has just begun to block, and this call has less time. */
static struct call *ask_during_a_wait(void)
{
    master_begin_counted(PLAIN, 1);
    reply_late(WAIT, BLOCKS);
    crowd_acquire(&the_crowd, 0, "other", ONCE);
    run(SETTLE);
    return ask_for(0, &(dlock_options){.expiry_ms = LEASE, .wait_ms = 50});
}

TEST(an_ask_that_another_wait_holds_up_gets_its_turn)
{
    struct call *call = ask_during_a_wait();
    assert_succeeds(BLOCKS, call);
    scene_end();
}

TEST(an_ask_gets_only_one_turn)
{
    struct call *call = ask_during_a_wait();
    reply_late(ASK, 4 * BLOCKS);
    assert_false(within(2 * BLOCKS + SETTLE, call));
    assert_int_equal(call->told, 1);
    run(4 * BLOCKS);
    scene_end();
}

TEST(a_lease_of_under_a_second_waits_for_no_replica)
{
    static const struct {
        int64_t lease_ms, margin_ms;
        int waits;
    } rows[] = {{999, 0, 0}, {1000, 0, 1}, {1500, 501, 0}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        master_begin_counted(PLAIN, 1);
        acquire_ms(&(dlock_options){.expiry_ms = rows[i].lease_ms, .margin_ms = rows[i].margin_ms});
        assert_int_equal(seen_count(WAIT), rows[i].waits);
        scene_end();
    }
}

TEST(the_record_of_a_job_waits_for_the_replica_however_short_the_lease)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = holder_in(0, &(dlock_options){.expiry_ms = 900});
    assert_true(dlock_once_finish(&call->lock, "id", LEASE));
    assert_int_equal(seen_count(WAIT), 1);
    world_flush(&the_world);
    dlock_forget(&call->lock);
    scene_end();
}

/* The replica may have replaced the master, and the next holder would then repeat the job. */
TEST(the_record_of_a_job_waits_its_whole_second_even_if_that_ends_the_lease)
{
    master_begin_counted(PLAIN, 1);
    struct call *call = holder_in(0, &(dlock_options){.expiry_ms = 700});
    replicas_set(1, 0);

    const int64_t began_at = the_world.now;
    assert_no(dlock_once_finish(&call->lock, "id", LEASE), &call->lock, DLOCK_UNREACHABLE);
    assert_about(the_world.now - began_at, SECOND);
    world_flush(&the_world);
    dlock_forget(&call->lock);
    scene_end();
}

TEST(a_hand_off_needs_an_extend_only_if_there_is_a_replica)
{
    for (int listed = 0; listed < 2; listed++) {
        master_begin_counted(PLAIN, listed);
        run(RECOUNT - SECOND);
        ghost_hold(&the_world, "k", AGES);
        struct call *waiter = start(PATIENT);
        run(2 * SECOND);   /* so a count is due */
        assert_int_equal(seen_count(COUNTS), 0);

        ghost_release(&the_world);
        assert_succeeds(SETTLE, waiter);
        assert_int_equal(seen_count(EXTEND), listed);
        scene_end();
    }
}

/* ---------------------------------------------------------------------- servers without WAIT */

TEST(an_error_to_wait_turns_it_off)
{
    static const char *const replies[] = {
        "-ERR unknown command 'WAIT', with args beginning with: '1' '250' \r\n",
        "-NOPERM this user has no permissions to run the 'wait' command\r\n",
        SAYS_UNKNOWN,
    };
    for (size_t i = 0; i < COUNT(replies); i++) {
        master_begin(PLAIN, 1);
        world_answer(&the_world, WAIT, replies[i])->times = 0;
        assert_about(acquire_ms(ONCE), 0);
        run(2 * RECOUNT);
        assert_about(acquire_ms(ONCE), 0);
        assert_int_equal(seen_count(WAIT), 1);
        scene_end();
    }
}

TEST(a_wait_that_a_demotion_ends_confirms_nothing)
{
    master_begin_counted(PLAIN, 1);
    world_answer(&the_world, WAIT, "-UNBLOCKED force unblock from blocking operation\r\n");
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);

    acquire_ms(PATIENT);
    assert_int_equal(seen_count(WAIT), 2);
    scene_end();
}

TEST(a_proxy_that_hangs_up_on_wait_gets_only_two)
{
    master_begin(PLAIN, 1);
    world_fault(&the_world, FAULT_CLOSE_BEFORE, WAIT)->times = 0;
    for (int i = 0; i < 20; i++) {
        acquire_ms(ONCE);
        assert_int_equal(seen_count(WAIT), i < 3 ? 1 : 2);
        run(2 * SECOND);
    }
    scene_end();
}

TEST(a_master_that_crashes_in_a_wait_is_waited_for_again)
{
    for (int has_waited = 0; has_waited < 2; has_waited++) {
        (has_waited ? master_begin_counted : master_begin)(PLAIN, 1);
        world_fault(&the_world, FAULT_CLOSE_BEFORE, WAIT);
        acquire_ms(ONCE);
        assert_int_equal(seen_count(WAIT), 1 + has_waited);

        run(RECOUNT);
        acquire_ms(ONCE);
        assert_int_equal(seen_count(WAIT), 2 + has_waited);
        scene_end();
    }
}

int main(void)
{
    return run_suite();
}
