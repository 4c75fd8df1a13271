/* While a lookup fails, the last address of a sentinel or its master may lead to another set. */
#include "tests/engine/names/outage.h"

enum { S3 = FIRST_SENTINEL, S4, S5 };

/* A user without a name is asked for ids, unless the sentinels are too old to have them. */
static void sentinels_begin(bool has_ids)
{
    sentinels_build(3, NULL);
    for (int i = 0; i <= S5 && !has_ids; i++) {
        world_switches(on(i))->no_info = true;
        world_switches(on(i))->run_id = NULL;
    }

    dns_join("redis+sentinel://s3,s4,s5/led");
    warm_up();
    outage_begins(FAILS);
}

static void goes_to_another_set(int sentinel)
{
    bool has_id = world_switches(on(sentinel))->run_id != NULL;
    several_kill(sentinel);
    several_start(sentinel);
    if (!has_id) {
        world_switches(on(sentinel))->run_id = NULL;
    }
    sentinel_names(sentinel, FOREIGN, 99);
}

/* Some Helm charts derive a sentinel's id from its pod's name, which other namespaces have too. */
static void goes_to_a_set_with_our_ids(int sentinel, int has_id_of)
{
    static char ids[WORLD_SERVERS][41];
    (void)snprintf(ids[sentinel], sizeof ids[sentinel], "%s",
                   world_switches(on(has_id_of))->run_id);

    goes_to_another_set(sentinel);
    world_switches(on(sentinel))->run_id = ids[sentinel];
}

/* The other sentinels stay connected, or reconnect too; their lookups fail, or work. */
TEST(a_foreign_sentinel_with_a_higher_epoch_does_not_win)
{
    for (int i = 0; i < 8; i++) {
        sentinels_begin(i & 1);
        dns.name = (i & 2) != 0 ? "s3" : NULL;
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        goes_to_another_set(S3);
        if ((i & 4) != 0) {
            reconnects();
        }

        run(2 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        locks_at(MASTER);
        assert_int_equal(acquires_at(FOREIGN), 0);
        pods_end();
    }
}

/* If the vote outlived its connection, it would count as confirmed, with its higher epoch. */
TEST(a_foreign_vote_ends_with_its_connection)
{
    for (int has_ids = 0; has_ids < 2; has_ids++) {
        sentinels_begin(has_ids);
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        goes_to_another_set(S3);
        seen_next(DLOCKI_COMMAND_SEEK);
        run(SETTLE);

        several_kill(S3);
        run(LEASE);
        assert_int_equal(server_at(FOREIGN)->connects, 0);
        assert_true(dlock_is_acquired(&holder->lock));
        locks_at(MASTER);
        pods_end();
    }
}

TEST(a_known_id_does_not_confirm_a_foreign_sentinel)
{
    for (int has_id_of = S3; has_id_of <= S4; has_id_of++) {
        sentinels_begin(true);
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        goes_to_a_set_with_our_ids(S3, has_id_of);

        run(2 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        locks_at(MASTER);
        assert_int_equal(acquires_at(FOREIGN), 0);
        pods_end();
    }
}

/* Only one of our sentinels is left, and the foreign one has its id and a higher epoch. Ours is
 * confirmed, or has reconnected too. */
TEST(a_foreign_sentinel_does_not_take_the_vote_of_ours_with_its_id)
{
    for (int is_confirmed = 1; is_confirmed >= 0; is_confirmed--) {
        sentinels_begin(true);
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        goes_to_a_set_with_our_ids(S3, S4);
        several_kill(S5);
        run(LEASE);

        if (!is_confirmed) {
            several_cut(S4, ANY_SIDE);
        }
        several_cut(MASTER, ANY_SIDE);
        run(2 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        locks_at(MASTER);
        pods_end();
    }
}

/* One, two or all addresses have gone to another set, and the rest are dead. */
TEST(foreign_sentinels_alone_lead_to_no_lock)
{
    for (int i = 0; i < 12; i++) {
        sentinels_begin(i & 1);
        for (int sentinel = S3; sentinel <= S5; sentinel++) {
            several_kill(sentinel);
            if (sentinel - S3 <= i / 4) {
                goes_to_another_set(sentinel);
            }
        }
        if ((i & 2) != 0) {
            reconnects();
        }

        struct call *waiter = ask_for(0, PATIENT);
        run(LEASE);
        assert_int_equal(acquires_at(FOREIGN), 0);
        assert_true(waiter->told == 0 || waiter->answer);
        pods_end();
    }
}

/* Nor must its epoch make the next true failover look outdated. */
TEST(a_foreign_epoch_is_not_kept)
{
    for (int has_ids = 0; has_ids < 2; has_ids++) {
        sentinels_begin(has_ids);
        for (int i = S3; i <= S5; i++) {
            goes_to_another_set(i);
        }
        reconnects();
        locks_nowhere();

        for (int i = S3; i <= S5; i++) {
            sentinel_names(i, MASTER, 1);
        }
        several_kill(S5);
        reconnects();
        outage_ends();
        run(BOUND);
        locks_at(MASTER);

        sentinel_announces(S4);
        run(SETTLE);
        locks_at(PROMOTED);
        pods_end();
    }
}

TEST(a_holder_keeps_its_lock_if_only_a_foreign_sentinel_answers)
{
    for (int has_ids = 0; has_ids < 2; has_ids++) {
        sentinels_begin(has_ids);
        struct call *holder = holder_in(0, RENEWED);
        goes_to_another_set(S3);
        several_kill(S4);
        several_kill(S5);

        run(2 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

/* Without ids they look like a majority that reports a failover. We then leave our master, and a
 * holder loses its lock: that is reported, and a second holder would not be. */
TEST(two_foreign_sentinels_lead_to_no_grant_at_their_master)
{
    for (int has_ids = 1; has_ids >= 0; has_ids--) {
        sentinels_begin(has_ids);
        struct call *holder = holder_in(0, RENEWED);
        goes_to_another_set(S3);
        goes_to_another_set(S4);
        ask_for(0, PATIENT);

        run(2 * LEASE);
        assert_int_equal(acquires_at(FOREIGN), 0);
        assert_int_equal(dlock_is_acquired(&holder->lock), has_ids);
        assert_int_equal(holder->lost, !has_ids);
        pods_end();
    }
}

/* Its id, or an epoch that is not higher, shows at once that its vote means no failover. */
TEST(a_sentinel_that_is_known_to_be_wrong_pauses_nothing)
{
    for (int has_ids = 0; has_ids < 2; has_ids++) {
        sentinels_begin(has_ids);
        crowd_take(&the_crowd, 0, "held", RENEWED);
        goes_to_another_set(S3);
        known_masters[S3].epoch = has_ids ? 99 : 1;
        seen_next(DLOCKI_COMMAND_SEEK);
        run(SETTLE);

        locks_within(SETTLE, ONCE);
        pods_end();
    }
}

TEST(a_foreign_sentinel_causes_only_one_pause)
{
    sentinels_begin(false);
    crowd_take(&the_crowd, 0, "held", RENEWED);
    goes_to_another_set(S3);
    run(LEASE);

    several_cut(S3, ANY_SIDE);
    seen_next(DLOCKI_COMMAND_SEEK);
    run(SETTLE);
    locks_within(SETTLE, ONCE);
    pods_end();
}

TEST(a_foreign_sentinel_among_those_of_one_name_does_not_win)
{
    for (int sentinel = S3; sentinel <= S5; sentinel++) {
        sentinels_build(3, "all");
        dns_join("redis+sentinel://all/led");
        warm_up();
        outage_begins(FAILS);
        goes_to_another_set(sentinel);
        reconnects();

        locks_at(MASTER);
        pods_end();
    }
}

TEST(a_holder_follows_a_failover_that_remembered_sentinels_report)
{
    for (int has_ids = 0; has_ids < 2; has_ids++) {
        sentinels_begin(has_ids);
        struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
        reconnects();
        several_kill(MASTER);
        for (int i = S3; i <= S5; i++) {
            sentinel_announces(i);
        }

        run(2 * LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        locks_at(PROMOTED);
        pods_end();
    }
}

/* The first sentinel to know of a failover has just reconnected. The old master is writable. */
TEST(one_remembered_sentinel_keeps_us_from_a_replaced_master)
{
    for (int has_ids = 0; has_ids < 2; has_ids++) {
        sentinels_begin(has_ids);
        crowd_take(&the_crowd, 0, "held", RENEWED);
        int before = acquires_at(MASTER);
        sentinel_names(S3, PROMOTED, 2);
        several_cut(S3, ANY_SIDE);
        seen_next(DLOCKI_COMMAND_SEEK);
        run(SETTLE);

        struct call *waiter = ask_for(0, PATIENT);
        run(1500);
        assert_int_equal(acquires_at(MASTER), before);

        sentinel_announces(S4);
        assert_succeeds(BOUND, waiter);
        assert_string_equal(world_holder(on(PROMOTED), "k"), dlock_owner(&waiter->lock));
        pods_end();
    }
}

/* S3 has led a failover that S4 and S5 have missed, and the new master fails before it has served.
 * The old master is writable, and still has the holder's lock. Each bit of `reconnected` is a
 * sentinel that is back at a remembered address. */
static void assert_old_votes_lose(unsigned reconnected, bool leader_is_slow)
{
    sentinels_begin(true);
    struct call *holder = crowd_take(&the_crowd, 0, "held", &(dlock_options){.expiry_ms = AGES});
    several_stop(PROMOTED);
    sentinel_announces(S3);
    model_set(on(MASTER), 0, "held", 4, dlock_owner(&holder->lock), AGES);
    run(BOUND + LEASE);   /* the announcement no longer counts */

    for (int i = S3; i <= S5; i++) {
        if ((reconnected >> (i - S3) & 1) != 0) {
            several_cut(i, ANY_SIDE);
        }
    }
    int connects = server_at(MASTER)->connects;
    struct call *waiter = ask_for(0, PATIENT);
    run(PAUSE);
    server_at(S3)->stopped = leader_is_slow;
    several_kill(PROMOTED);
    run(DLOCK_DEFAULT_COMMAND_TIMEOUT_MS / 2);
    assert_int_equal(server_at(MASTER)->connects, connects);

    several_continue(S3);
    several_start(PROMOTED);
    outage_ends();
    assert_succeeds(2 * BOUND, waiter);
    assert_int_equal(acquires_at(PROMOTED) > 0, true);
    pods_end();
}

TEST(old_votes_wait_for_a_slow_leader_while_lookups_fail)
{
    assert_old_votes_lose(6, true);
}

TEST(old_votes_do_not_outvote_a_leader_at_a_remembered_address)
{
    assert_old_votes_lose(1, false);
    assert_old_votes_lose(7, false);
}

/* We know of epoch 1. S3 knows of 2, and the other two only of 0. */
TEST(old_votes_do_not_outvote_a_later_failover)
{
    sentinels_begin(false);
    crowd_take(&the_crowd, 0, "held", RENEWED);
    several_kill(MASTER);
    carry_all(-1, MASTER, PROMOTED);
    sentinel_names(S3, PROMOTED, 2);
    sentinel_names(S4, FOREIGN, 0);
    sentinel_names(S5, FOREIGN, 0);
    reconnects();

    run(LEASE / 2);
    assert_int_equal(server_at(FOREIGN)->connects, 0);
    locks_at(PROMOTED);
    pods_end();
}

/* PROMOTED was the master in epoch 0, which is all that S4 knows, and is so again in epoch 2. Only
 * S3 knows that, and says so from a remembered address. */
static void two_failovers_lead_back(bool third_is_dead)
{
    sentinels_begin(true);
    dns.name = "s3";
    crowd_take(&the_crowd, 0, "held", RENEWED);
    sentinel_names(S4, PROMOTED, 0);
    several_cut(S4, ANY_SIDE);
    run(LEASE);
    if (third_is_dead) {
        several_kill(S5);
        run(PAUSE);
    }

    sentinel_names(S3, PROMOTED, 2);
    several_cut(S3, ANY_SIDE);
    run(PAUSE);
}

/* S5 still names MASTER, with an epoch that is higher than that of S4. */
TEST(a_vote_from_before_two_failovers_does_not_speak_against_its_server)
{
    two_failovers_lead_back(false);
    sentinel_announces(S3);
    run(PAUSE);

    locks_at(PROMOTED);
    pods_end();
}

/* The announcement was missed, and one unconfirmed vote alone would not move us. */
TEST(a_vote_from_before_two_failovers_counts_if_no_vote_is_newer)
{
    two_failovers_lead_back(true);
    run(LEASE);

    locks_at(PROMOTED);
    pods_end();
}

/* Our sentinels are back at epoch 0, and have reconnected too. */
TEST(a_foreign_sentinel_does_not_outdate_sentinels_that_were_set_up_again)
{
    sentinels_begin(false);
    struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
    goes_to_another_set(S3);
    sentinel_names(S4, MASTER, 0);
    sentinel_names(S5, MASTER, 0);
    reconnects();

    run(2 * LEASE);
    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_equal(server_at(FOREIGN)->connects, 0);
    pods_end();
}

/* The run id of the master is the proof. */
TEST(a_program_goes_on_if_its_master_is_the_same)
{
    sentinels_begin(true);
    for (int i = S3; i <= S5; i++) {
        several_start(i);
    }

    reconnects();
    locks_at(MASTER);
    pods_end();
}

/* It looks the same as another set whose sentinels have our ids. */
TEST(a_restarted_master_grants_nothing_until_a_sentinel_is_confirmed)
{
    sentinels_begin(true);
    several_start(MASTER);
    reconnects();
    locks_nowhere();

    outage_ends();
    run(BOUND);
    locks_at(MASTER);
    pods_end();
}

TEST(a_planned_failover_holds_back_the_extends_of_an_unconfirmed_connection)
{
    sentinels_begin(true);
    struct call *holder = crowd_take(&the_crowd, 0, "held", &(dlock_options){.expiry_ms = AGES});
    several_start(MASTER);
    reconnects();
    locks_nowhere();

    world_switches(on(S3))->failover_flags = "master,failover_in_progress";
    world_switches(on(S3))->failover_state = "wait_promotion";
    model_publish(server_at(S3)->model, "+try-failover", "master led 10.0.0.1 6379");
    run(SETTLE);
    holder->told = 0;
    assert_true(dlock_extend_start(&holder->lock, 0, crowd_done, holder));
    run(DLOCKI_PLANNED_MS / 2);
    assert_int_equal(several_seen(MASTER, EXTEND), 0);

    assert_succeeds(DLOCKI_PLANNED_MS, holder);
    pods_end();
}

TEST(a_master_with_a_name_is_confirmed_by_its_sentinels)
{
    for (int is_stranger = 0; is_stranger < 2; is_stranger++) {
        sentinels_build(3, NULL);
        dns.name = server_at(MASTER)->name = "db";
        for (int i = S3; i <= S5; i++) {
            sentinel_names(i, MASTER, 1);
        }
        dns_join("redis+sentinel://s3,s4,s5/led");
        warm_up();

        outage_begins(FAILS);
        several_kill(MASTER);
        several_start(MASTER);
        const char *id = world_switches(on(MASTER))->run_id;
        for (int i = S3; i <= S5 && !is_stranger; i++) {
            world_switches(on(i))->master_id = id;
        }
        run(1000);

        if (is_stranger) {
            locks_nowhere();
        } else {
            locks_at(MASTER);
        }
        pods_end();
    }
}

/* All sentinels are new processes, and another server has the master's address. */
TEST(unconfirmed_sentinels_expose_a_stranger_but_confirm_none)
{
    for (int watch_stranger = 0; watch_stranger < 2; watch_stranger++) {
        sentinels_begin(true);
        holder_in(0, RENEWED);
        int acquires = acquires_at(MASTER);
        int extends = several_seen(MASTER, DLOCKI_COMMAND_EXTEND);

        const char *seen_id = world_switches(on(watch_stranger ? FOREIGN : MASTER))->run_id;
        pod_moves(FOREIGN, MASTER);
        server_at(MASTER)->name = "10.0.0.1";
        for (int i = S3; i <= S5; i++) {
            goes_to_another_set(i);
            sentinel_names(i, MASTER, 1);
            world_switches(on(i))->master_id = seen_id;
        }

        run(LEASE);
        assert_mentions(locks_nowhere(), watch_stranger ? "another set" : "sentinels watch");
        assert_int_equal(acquires_at(MASTER), acquires);
        assert_int_equal(several_seen(MASTER, DLOCKI_COMMAND_EXTEND) > extends, watch_stranger);
        pods_end();
    }
}

/* The other set has its master at the address of ours, and has seen this server's run id there. */
static void goes_to_a_set_that_watches(int sentinel, int server)
{
    const char *id = world_switches(on(server))->run_id;
    goes_to_another_set(sentinel);
    sentinel_names(sentinel, MASTER, 1);
    world_switches(on(sentinel))->master_id = id;
}

/* A stranger has the master's address. Our two sentinels still have the run id of our master. */
TEST(a_foreign_sentinel_confirms_no_stranger_after_its_connection_has_ended)
{
    sentinels_begin(true);
    holder_in(0, RENEWED);
    int acquires = acquires_at(MASTER);
    const char *our_id = world_switches(on(MASTER))->run_id;
    world_switches(on(S4))->master_id = our_id;
    world_switches(on(S5))->master_id = our_id;

    pod_moves(FOREIGN, MASTER);
    server_at(MASTER)->name = "10.0.0.1";
    goes_to_a_set_that_watches(S3, MASTER);
    run(LEASE / 4);
    assert_mentions(locks_nowhere(), "sentinels watch");

    several_kill(S3);
    run(LEASE / 4);
    assert_mentions(locks_nowhere(), "sentinels watch");
    assert_int_equal(acquires_at(MASTER), acquires);
    pods_end();
}

/* Our two sentinels name the master, but have not seen its run id yet. */
TEST(a_foreign_run_id_does_not_make_our_master_a_stranger)
{
    sentinels_begin(true);
    goes_to_a_set_that_watches(S3, FOREIGN);
    several_cut(MASTER, ANY_SIDE);
    run(SETTLE);

    locks_at(MASTER);
    pods_end();
}

TEST(a_sentinel_that_denies_its_id_is_not_asked_again)
{
    sentinels_build(3, NULL);
    struct fault *denial = world_answer(&the_world, SELF, "-NOPERM no permissions\r\n");
    denial->side = ON_SENTINEL;
    denial->times = 0;
    dns_join("redis+sentinel://s3,s4,s5/led");

    for (int i = 0; i < 3; i++) {
        locks_at(MASTER);
        reconnects();
        run(1000);
    }
    assert_int_equal(several_seen(S3, SELF), 1);
    pods_end();
}

int main(void)
{
    return run_suite();
}
