/* With no option, a lock counts if the replica confirms it, or the sentinels vouch for it. */
#include "tests/engine/sentinel/sentinels.h"
#include "tests/harness/scripted/fake_tls.h"

enum {
    SETTLE = 20 * LATENCY,
    PATIENCE = 1750,
    HEARS = 0,
    FADES = 1900,   /* within 2 s, but not since the replica was missed */
    DEAF = 9000,
    DOWN = -2,
    WAIT = DLOCKI_COMMAND_WAIT
};

static struct model_replica replica;
static struct model_replication replication;
static struct model_watch watches[SENTINELS];
static struct model_peer peers[6];

static struct model_switches *of_sentinel(int i)
{
    return model_switches(sentinel(i)->model);
}

/* The master has one replica, which confirms. Returns a factory for this URL. */
static dlock_factory *begin_with(const char *url)
{
    struct crowd *crowd = begin();
    replica = (struct model_replica){.port = PORT, .offset = 900000};
    replication = (struct model_replication){&replica, 1, 900000};
    world_switches(&the_world)->replication = &replication;
    world_switches(&the_world)->replicas = 1;

    for (size_t i = 0; i < COUNT(peers); i++) {
        peers[i] = (struct model_peer){"peer", 26379, GHOST "0000", HEARS};
    }
    for (int i = 0; i < SENTINELS; i++) {
        watches[i] = (struct model_watch){HEARS, 2, 1, peers, 2};
        of_sentinel(i)->watch = &watches[i];
    }

    the_world.url = url != NULL ? url : the_world.url;
    return crowd_join(crowd, &fake_kernel, NULL);
}

static void end(void)
{
    the_world.fault_count = 0;
    crowd_run(&the_crowd, SETTLE);
    crowd_close(&the_crowd);
}

static void silence_the_replica(void)
{
    world_switches(&the_world)->replicas = 0;
}

/* The master keeps only the first sentinel. */
static void partition(void)
{
    silence_the_replica();
    watches[1].silent_ms = watches[2].silent_ms = DEAF;
}

static bool gets_lock(dlock_factory *factory, const dlock_options *options)
{
    dlock_lock lock = DLOCK_INIT;
    bool is_acquired = dlock_acquire(factory, &lock, "k", options);
    if (is_acquired) {
        assert_true(dlock_release(&lock));
    } else {
        assert_code(&lock, DLOCK_UNREACHABLE);
        assert_int_equal(dlock_cause(&lock), DLOCK_CAUSE_FEW_REPLICAS);
        assert_non_null(strstr(dlock_why(&lock)->text, "replica"));
    }
    return is_acquired;
}

TEST(a_replica_that_confirms_needs_no_sentinel)
{
    dlock_factory *factory = begin_with(NULL);
    watches[0].silent_ms = watches[1].silent_ms = watches[2].silent_ms = DEAF;
    assert_true(gets_lock(factory, &try_once));

    int64_t began_at = the_world.now;
    assert_true(gets_lock(factory, &try_once));
    assert_int_equal(the_world.now - began_at, 4 * LATENCY);
    assert_int_equal(world_seen(&the_world, WAIT), 2);
    assert_int_equal(world_seen(&the_world, DLOCKI_COMMAND_EPOCH), SENTINELS);
    assert_int_equal(world_seen(&the_world, DLOCKI_COMMAND_ROLE), 0);
    end();
}

TEST(a_cut_off_master_fails_before_the_attempt_ends_and_keeps_no_lock)
{
    dlock_factory *factory = begin_with(NULL);
    assert_true(gets_lock(factory, &try_once));
    partition();

    int64_t began_at = the_world.now;
    assert_false(gets_lock(factory, &try_once));
    assert_in_range(the_world.now - began_at, PATIENCE, PATIENCE + SETTLE);
    assert_in_range(world_seen(&the_world, DLOCKI_COMMAND_EPOCH), 7 * SENTINELS, 9 * SENTINELS);
    assert_false(gets_lock(factory, &(dlock_options){.expiry_ms = 10000, .wait_ms = 100}));
    crowd_run(&the_crowd, SETTLE);
    assert_string_equal(world_holder(&the_world, "k"), "");
    end();
}

TEST(half_of_the_sentinels_must_have_heard_since_the_miss)
{
    static const struct {
        int64_t silent_ms[SENTINELS];
        int quorum;
        bool counts;
    } rows[] = {
        {{HEARS, HEARS, HEARS}, 2, true}, {{HEARS, HEARS, DEAF}, 2, true},
        {{HEARS, HEARS, DOWN}, 2, true},  {{HEARS, 900, 900}, 2, true},
        {{HEARS, DOWN, DOWN}, 2, false},  {{HEARS, FADES, FADES}, 3, false},
        {{HEARS, HEARS, DEAF}, 1, false}, {{HEARS, HEARS, DOWN}, 1, true},
    };
    for (size_t row = 0; row < COUNT(rows); row++) {
        dlock_factory *factory = begin_with(NULL);
        for (int i = 0; i < SENTINELS; i++) {
            watches[i].silent_ms = rows[row].silent_ms[i];
            watches[i].quorum = rows[row].quorum;
            sentinel(i)->now_errno = rows[row].silent_ms[i] == DOWN ? ECONNREFUSED : 0;
        }
        peers[0].silent_ms = peers[1].silent_ms = rows[row].silent_ms[1] == DOWN ? DEAF : HEARS;
        silence_the_replica();
        assert_int_equal(gets_lock(factory, &try_once), rows[row].counts);
        end();
    }
}

TEST(a_sentinel_that_has_died_is_no_doubter)
{
    dlock_factory *factory = begin_with(NULL);
    watches[0].quorum = watches[1].quorum = watches[2].quorum = 1;
    assert_true(gets_lock(factory, &try_once));

    sentinel(2)->now_errno = ECONNREFUSED;
    world_cut(&the_world, ON_SENTINEL, NULL);
    crowd_run(&the_crowd, 3000);
    silence_the_replica();
    assert_true(gets_lock(factory, &try_once));
    end();
}

TEST(a_replica_that_was_gone_before_costs_no_time_but_needs_recent_evidence)
{
    for (int is_recent = 0; is_recent < 2; is_recent++) {
        dlock_factory *factory = begin_with(NULL);
        replication.count = 0;
        watches[1].silent_ms = watches[2].silent_ms = is_recent ? FADES : 2100;

        int64_t began_at = the_world.now;
        assert_int_equal(gets_lock(factory, &try_once), is_recent);
        assert_int_equal(the_world.now - began_at < SETTLE, is_recent);
        assert_int_equal(world_seen(&the_world, WAIT), 0);
        end();
    }
}

TEST(sentinels_beyond_the_url_count_if_a_voucher_hears_them)
{
    static const struct {
        int known, alive, quorum;
        bool hides_peers, counts;
    } rows[] = {
        {2, 1, 2, false, true}, {2, 0, 2, false, false}, {2, 0, 1, false, false},
        {6, 1, 2, false, true}, {3, 1, 2, false, true},  {4, 1, 3, false, false},
        {4, 2, 3, false, true}, {2, 0, 2, true, true},   {1, 0, 2, false, true},
    };
    for (size_t row = 0; row < COUNT(rows); row++) {
        dlock_factory *factory = begin_with("redis+sentinel://s0/led");
        watches[0].peer_count = rows[row].known;
        watches[0].quorum = rows[row].quorum;
        of_sentinel(0)->no_peers = rows[row].hides_peers;
        for (int i = rows[row].alive; i < rows[row].known; i++) {
            peers[i].silent_ms = FADES;
        }
        silence_the_replica();
        assert_int_equal(gets_lock(factory, &try_once), rows[row].counts);
        end();
    }
}

TEST(a_url_need_not_reach_each_sentinel_exactly_once)
{
    enum { TWO_REFUSE, TWO_ARE_SILENT, ONE_IS_TWICE, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        dlock_factory *factory = begin_with(NULL);
        sentinel(1)->now_errno = sentinel(2)->now_errno = scene == TWO_REFUSE ? ECONNREFUSED : 0;
        sentinel(1)->stopped = scene == TWO_ARE_SILENT;
        sentinel(2)->stopped = scene != TWO_REFUSE;
        peers[0].silent_ms = peers[1].silent_ms = scene == ONE_IS_TWICE ? DEAF : HEARS;
        silence_the_replica();
        assert_int_equal(gets_lock(factory, &try_once), scene == TWO_REFUSE);
        end();
    }
}

TEST(sentinels_that_all_hear_the_master_need_not_hear_each_other)
{
    dlock_factory *factory = begin_with(NULL);
    peers[0].silent_ms = peers[1].silent_ms = DEAF;
    silence_the_replica();
    assert_true(gets_lock(factory, &try_once));
    end();
}

TEST(sentinels_that_a_program_has_lost_are_no_company)
{
    dlock_factory *factory = begin_with(NULL);
    assert_true(gets_lock(factory, &try_once));

    sentinel(1)->now_errno = sentinel(2)->now_errno = ECONNREFUSED;
    world_cut(&the_world, ON_SENTINEL, NULL);
    crowd_run(&the_crowd, 3000);
    silence_the_replica();
    assert_false(gets_lock(factory, &try_once));
    end();
}

TEST(a_lease_that_ends_before_any_failover_needs_no_vouching)
{
    dlock_factory *factory = begin_with(NULL);
    for (int i = 0; i < SENTINELS; i++) {
        watches[i].silent_ms = FADES;
        of_sentinel(i)->down_after = i == 1 ? "5000" : "30000";
    }
    silence_the_replica();
    struct call *longer = crowd_acquire(&the_crowd, 1, "long", &(dlock_options){.expiry_ms = 3900});
    struct call *shorter = crowd_acquire(&the_crowd, 1, "k", &(dlock_options){.expiry_ms = 2900});
    crowd_run(&the_crowd, SETTLE);
    assert_true(shorter->answer);
    assert_int_equal(longer->told, 0);
    assert_true(dlock_extend(&shorter->lock, 0) && longer->told == 0);
    crowd_release(shorter);

    dlock_lock lock = DLOCK_INIT;
    assert_true(dlock_acquire(factory, &lock, "job", &(dlock_options){.expiry_ms = 2500}));
    partition();
    assert_false(dlock_once_finish(&lock, "id", 1000));
    assert_false(gets_lock(factory, &(dlock_options){.expiry_ms = 2900}));
    world_flush(&the_world);
    dlock_forget(&lock);
    end();
}

TEST(a_short_lease_waits_for_the_replica_too)
{
    dlock_factory *factory = begin_with(NULL);
    assert_true(gets_lock(factory, &(dlock_options){.expiry_ms = 900}));
    assert_int_equal(world_seen(&the_world, WAIT), 1);
    end();
}

TEST(only_a_short_lease_does_without_vouching)
{
    dlock_factory *factory = begin_with(NULL);
    for (int i = 0; i < SENTINELS; i++) {
        watches[i].silent_ms = FADES;
        of_sentinel(i)->down_after = "30000";
    }
    silence_the_replica();
    assert_true(gets_lock(factory, &(dlock_options){.expiry_ms = 4000}));

    struct call *longer = crowd_acquire(&the_crowd, 1, "k", &(dlock_options){.expiry_ms = 5000});
    crowd_run(&the_crowd, 500);
    assert_int_equal(longer->told, 0);
    end();
}

TEST(the_sentinels_tell_of_a_replica_that_was_cut_off_during_a_rest)
{
    dlock_factory *factory = begin_with(NULL);
    for (int i = 0; i < SENTINELS; i++) {
        replication.count = watches[i].replicas = 0;
    }
    assert_true(gets_lock(factory, &try_once));

    crowd_run(&the_crowd, 20000);
    watches[0].replicas = 1;
    partition();
    (void)gets_lock(factory, &try_once);
    assert_false(gets_lock(factory, &try_once));
    end();
}

TEST(a_waiter_whose_time_ends_in_the_confirmation_has_timed_out)
{
    (void)begin_with(NULL);
    ghost_hold(&the_world, "k", 60000);
    struct call *waiter =
        crowd_acquire(&the_crowd, 1, "k", &(dlock_options){.expiry_ms = 9000, .wait_ms = 500});
    crowd_run(&the_crowd, SETTLE);
    partition();
    ghost_release(&the_world);
    crowd_finish(&the_crowd, waiter);
    assert_code(&waiter->lock, DLOCK_TIMEOUT);
    end();
}

TEST(the_url_of_a_set_up_serves_one_of_its_servers_too)
{
    (void)begin_with("redis+sentinel://s0/led?replicas_timeout_ms=10");
    crowd_join(&the_crowd, &fake_kernel, &(dlock_config){.host = "host0"});
    assert_true(gets_lock(the_crowd.factories[2], &try_once));
    assert_int_equal(world_seen(&the_world, DLOCKI_COMMAND_EPOCH), 0);
    assert_int_equal(world_seen(&the_world, REQUEST_COUNT_REPLICAS), 1);
    end();
}

TEST(a_passing_error_is_no_denial)
{
    static const int kinds[] = {DLOCKI_COMMAND_EPOCH, REQUEST_PEERS};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        dlock_factory *factory = begin_with("redis+sentinel://s0/led");
        assert_true(gets_lock(factory, &try_once));
        world_answer(&the_world, kinds[i], "-BUSY Redis is busy running a script\r\n")->times = 99;
        silence_the_replica();
        assert_false(gets_lock(factory, &try_once));
        end();
    }
}

TEST(a_sentinel_of_another_master_does_not_vouch)
{
    dlock_factory *factory = begin_with(NULL);
    names(0, 0, 5);
    names(1, 1, 4);
    names(2, 1, 4);
    silence_the_replica();
    assert_false(gets_lock(factory, &try_once));
    end();
}

/* The partition has healed, but the sentinels go on with their failover. */
TEST(no_vouching_counts_while_a_sentinel_promotes_a_replica)
{
    dlock_factory *factory = begin_with(NULL);
    of_sentinel(0)->failover_state = "wait_promotion";
    of_sentinel(0)->failover_flags = "o_down,master,failover_in_progress";
    silence_the_replica();
    assert_false(gets_lock(factory, &try_once));
    end();
}

/* The chosen replica has died, so the leader tries for three minutes beside a healthy master. */
TEST(a_promotion_that_is_stuck_costs_no_lock)
{
    static const struct {
        const char *state;
        bool is_stuck;
    } rows[] = {{"send_slaveof_noone", true}, {"wait_promotion", true}, {"wait_start", false}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        dlock_factory *factory = begin_with(NULL);
        of_sentinel(0)->failover_state = rows[i].state;
        of_sentinel(0)->failover_flags = "o_down,master,failover_in_progress";
        silence_the_replica();

        /* After a rest, the promotion may be that of a later failover. */
        for (int rests = 0; rests < 2; rests++) {
            assert_false(gets_lock(factory, &(dlock_options){.wait_ms = 4000}));
            assert_int_equal(gets_lock(factory, &(dlock_options){.wait_ms = 4000}),
                             rows[i].is_stuck);
            crowd_run(&the_crowd, 60000);
        }
        end();
    }
}

TEST(the_leader_of_a_failover_vouches_for_the_replica_that_it_has_promoted)
{
    dlock_factory *factory = begin_with(NULL);
    of_sentinel(0)->failover_state = "reconf_slaves";
    of_sentinel(0)->failover_flags = "s_down,o_down,master,failover_in_progress";
    watches[0].silent_ms = watches[2].silent_ms = DEAF;
    replication.count = 0;
    assert_true(gets_lock(factory, &try_once));
    end();
}

TEST(what_cannot_be_asked_costs_no_lock)
{
    for (int lack = 0; lack < 5; lack++) {
        dlock_factory *factory = begin_with(NULL);
        partition();
        world_switches(&the_world)->no_wait = lack == 0;
        world_switches(&the_world)->lacks_wait = lack == 1;
        world_switches(&the_world)->no_info = lack == 2;
        of_sentinel(0)->no_epoch = lack == 3;
        watches[0].silent_ms = lack == 4 ? -1 : HEARS;

        assert_true(gets_lock(factory, &try_once));
        assert_true(gets_lock(factory, &try_once));
        assert_int_equal(world_seen(&the_world, WAIT), lack != 2);
        end();
    }
}

TEST(replicas_0_needs_no_confirmation)
{
    dlock_factory *factory = begin_with("redis+sentinel://s0,s1,s2/led?replicas=0");
    partition();
    assert_true(gets_lock(factory, &try_once));
    assert_int_equal(world_seen(&the_world, WAIT), 0);
    end();
}

static void heal(void)
{
    world_switches(&the_world)->replicas = 1;
    watches[1].silent_ms = watches[2].silent_ms = HEARS;
}

TEST(a_confirmed_grant_with_fail_open_is_not_degraded)
{
    for (int is_vouched = 0; is_vouched < 2; is_vouched++) {
        (void)begin_with(NULL);
        replication.count = world_switches(&the_world)->replicas = !is_vouched;
        struct call *call = crowd_take(&the_crowd, 1, "k", &(dlock_options){.fail_open = true});
        assert_false(dlock_is_degraded(&call->lock));
        assert_int_equal(world_seen(&the_world, WAIT), !is_vouched);
        end();
    }
}

TEST(an_unconfirmed_grant_with_fail_open_is_degraded_until_an_extend_counts)
{
    (void)begin_with(NULL);
    partition();
    const int64_t began_at = the_world.now;
    const dlock_options fails_open = {.expiry_ms = 10000, .fail_open = true};
    dlock_lock *lock = &crowd_take(&the_crowd, 1, "k", &fails_open)->lock;
    assert_in_range(the_world.now - began_at, 500, 500 + SETTLE);
    assert_true(dlock_is_degraded(lock));
    assert_non_null(strstr(dlock_why(lock)->text, "replica"));

    /* It still excludes the other clients of that master. */
    dlock_lock rival = DLOCK_INIT;
    assert_true(dlock_fence(lock) > 0);
    assert_string_equal(world_holder(&the_world, "k"), dlock_owner(lock));
    assert_no(dlock_acquire(the_crowd.factories[0], &rival, "k", &fails_open), &rival, DLOCK_BUSY);

    assert_false(dlock_extend(lock, 20000));
    assert_true(dlock_is_degraded(lock));
    heal();
    assert_true(dlock_extend(lock, 20000));
    assert_false(dlock_is_degraded(lock));
    end();
}

TEST(an_unconfirmed_seat_is_real_and_ends_with_its_release)
{
    (void)begin_with(NULL);
    partition();
    const dlock_options seat = {.holders = 2, .fail_open = true, .wait_ms = 100};
    dlock_lock *lock = &crowd_take(&the_crowd, 1, "k", &seat)->lock;
    assert_true(dlock_is_degraded(lock));
    assert_int_equal(dlock_seat(lock), 0);
    assert_in_range(dlock_remaining_ms(lock), 26000, 27000);

    assert_true(dlock_release(lock));
    assert_false(dlock_is_degraded(lock));
    assert_string_equal(world_holder(&the_world, "k"), "");
    end();
}

TEST(an_unconfirmed_lock_is_renewed_early)
{
    (void)begin_with(NULL);
    partition();
    const dlock_options renewed = {.expiry_ms = 60000, .auto_renew = true, .fail_open = true};
    struct call *call = crowd_take(&the_crowd, 1, "k", &renewed);
    assert_true(dlock_is_degraded(&call->lock));

    heal();
    crowd_run(&the_crowd, 1000);
    assert_false(dlock_is_degraded(&call->lock));
    end();
}

TEST(every_way_to_get_or_lengthen_a_lock_needs_confirmation)
{
    static const char *const keys[] = {"a", "b"};
    dlock_factory *factory = begin_with(NULL);
    dlock_lock held = DLOCK_INIT;
    dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
    assert_true(dlock_acquire(factory, &held, "held", &waits));
    partition();

    assert_false(gets_lock(factory, &(dlock_options){.expiry_ms = 9000, .holders = DLOCK_SHARED}));
    assert_false(gets_lock(factory, &(dlock_options){.expiry_ms = 9000, .holders = 2}));
    assert_false(gets_lock(factory, &(dlock_options){.expiry_ms = 9000, .no_fence = true}));
    assert_false(dlock_acquire_all(factory, locks, keys, COUNT(keys), &try_once));
    assert_false(dlock_extend(&held, 90000));
    assert_int_equal(dlock_once_begin(&held, "job", DLOCK_ONCE_DEFAULT), -1);
    assert_false(dlock_once_finish(&held, "job", 1000));
    assert_false(dlock_adopt(factory, &locks[0], "held", dlock_owner(&held), &try_once));
    assert_int_equal(dlock_cause(&locks[0]), DLOCK_CAUSE_FEW_REPLICAS);

    world_flush(&the_world);
    dlock_forget(&held);
    end();
}

TEST(a_renewed_lock_is_lost_in_a_partition_and_kept_without_its_replica)
{
    for (int is_cut = 0; is_cut < 2; is_cut++) {
        (void)begin_with(NULL);
        struct call *call =
            crowd_take(&the_crowd, 1, "k", &(dlock_options){.expiry_ms = 9000, .auto_renew = true});
        (is_cut ? partition : silence_the_replica)();
        crowd_run(&the_crowd, is_cut ? 9000 : 40000);
        assert_int_equal(call->lost, is_cut);
        end();
    }
}

TEST(a_hand_off_needs_an_extend_only_where_there_is_something_to_confirm)
{
    enum { WITHOUT_REPLICAS, CONFIRMED, CUT_OFF, SCENES };
    for (int scene = 0; scene < SCENES; scene++) {
        (void)begin_with(NULL);
        for (int i = 0; i < SENTINELS && scene == WITHOUT_REPLICAS; i++) {
            replication.count = watches[i].replicas = 0;
        }
        ghost_hold(&the_world, "k", 60000);
        struct call *waiter = crowd_acquire(&the_crowd, 1, "k", &waits);
        crowd_run(&the_crowd, SETTLE);
        if (scene == CUT_OFF) {
            partition();
        }

        ghost_release(&the_world);
        crowd_run(&the_crowd, SETTLE);
        assert_int_equal(waiter->told, scene != CUT_OFF);
        assert_int_equal(world_seen(&the_world, DLOCKI_COMMAND_EXTEND), scene != WITHOUT_REPLICAS);
        end();
    }
}

TEST(a_replica_that_joins_is_found_by_the_next_count)
{
    dlock_factory *factory = begin_with(NULL);
    for (int i = 0; i < SENTINELS; i++) {
        replication.count = watches[i].replicas = 0;
    }
    assert_true(gets_lock(factory, &try_once));

    replication.count = 1;
    crowd_run(&the_crowd, 5000);
    partition();
    assert_false(gets_lock(factory, &try_once));
    end();
}

TEST(a_master_that_is_demoted_meanwhile_confirms_nothing)
{
    static const struct {
        int kind;
        const char *reply;
    } rows[] = {
        {WAIT, "-UNBLOCKED force unblock from blocking operation\r\n"},
        {WAIT, "-ERR WAIT cannot be used with replica instances.\r\n"},
        {DLOCKI_COMMAND_ROLE, "$34\r\n\nrole:slave\r\nconnected_slaves:0\r\n\n\r\n"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        dlock_factory *factory = begin_with(NULL);
        dlock_lock lock = DLOCK_INIT;
        silence_the_replica();
        world_answer(&the_world, rows[i].kind, rows[i].reply);
        assert_false(dlock_acquire(factory, &lock, "k", &try_once));
        assert_non_null(strstr(dlock_why(&lock)->text, "may have become one"));
        end();
    }
}

TEST(no_wait_blocks_the_acquire_that_follows_a_release)
{
    (void)begin_with(NULL);
    struct call *holder = crowd_take(&the_crowd, 1, "k", &try_once);
    crowd_release(holder);
    crowd_run(&the_crowd, 1);
    crowd_acquire(&the_crowd, 1, "other", &try_once);

    crowd_run(&the_crowd, 2 * LATENCY - 1);
    assert_int_equal(world_seen(&the_world, WAIT), 1);
    crowd_run(&the_crowd, SETTLE);
    assert_int_equal(world_seen(&the_world, WAIT), 2);
    end();
}

TEST(one_wait_confirms_more_locks_than_a_link_has_flights)
{
    enum { LOCKS = 300 };
    (void)begin_with(NULL);
    crowd_release(crowd_take(&the_crowd, 1, "k", &try_once));
    world_fault(&the_world, FAULT_DELAY, WAIT)->delay_ms = 100;
    for (int i = 0; i < LOCKS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        crowd_acquire(&the_crowd, 1, key, &try_once);
    }

    crowd_run(&the_crowd, 400);
    for (int i = 1; i <= LOCKS; i++) {
        assert_true(dlock_is_acquired(&the_crowd.calls[i].lock));
    }
    assert_in_range(world_seen(&the_world, WAIT), 2, 3);
    end();
}

TEST(sentinels_that_were_set_up_for_different_masters_are_a_tie)
{
    for (int is_same = 0; is_same < 2; is_same++) {
        dlock_factory *factory = begin_with("redis+sentinel://s0,s1/led");
        dlock_lock lock = DLOCK_INIT;
        names(1, 1, 0);
        of_sentinel(0)->master_id = world_switches(&the_world)->run_id = GHOST "0000";
        of_sentinel(1)->master_id = is_same ? GHOST "0000" : "1111" GHOST;

        assert_int_equal(dlock_acquire(factory, &lock, "k", &try_once), is_same);
        assert_int_equal(strstr(dlock_why(&lock)->text, "set up for different") == NULL, is_same);
        end();
    }
}

TEST(a_sentinel_that_has_forgotten_its_peers_is_no_majority)
{
    for (int quorum = 1; quorum <= 2; quorum++) {
        dlock_factory *factory = begin_with(NULL);
        watches[0].peer_count = 0;
        watches[0].quorum = quorum;
        sentinel(1)->now_errno = sentinel(2)->now_errno = ECONNREFUSED;
        silence_the_replica();
        assert_int_equal(gets_lock(factory, &try_once), quorum == 1);
        end();
    }
}

static int64_t cut_at;

static void peers_fade(struct world *world)
{
    peers[0].silent_ms = peers[1].silent_ms = world->now - cut_at;
}

/* The partition has reset the replica's connection, so the miss has no date. */
TEST(the_evidence_of_a_minority_must_be_newer_than_the_notice_of_the_miss)
{
    for (int is_cut = 0; is_cut < 2; is_cut++) {
        (void)begin_with(NULL);
        sentinel(1)->now_errno = sentinel(2)->now_errno = ECONNREFUSED;
        replication.count = 0;
        cut_at = the_world.now - 100;
        the_world.judge = is_cut ? peers_fade : NULL;
        struct call *call = crowd_acquire(&the_crowd, 1, "k", &try_once);
        crowd_finish(&the_crowd, call);
        assert_int_equal(call->answer, !is_cut);
        end();
    }
}

static void peers_ping_late(struct world *world)
{
    const int64_t age_ms = world->now - cut_at;
    peers[0].silent_ms = peers[1].silent_ms = age_ms < 1300 ? age_ms : HEARS;
}

/* Sentinels ping each other about once a second, so that wait can take slightly longer. */
TEST(the_wait_for_the_next_ping_of_the_peers_is_no_silence)
{
    (void)begin_with(NULL);
    sentinel(1)->now_errno = sentinel(2)->now_errno = ECONNREFUSED;
    replication.count = 0;
    cut_at = the_world.now - 10;
    the_world.judge = peers_ping_late;
    struct call *call = crowd_acquire(&the_crowd, 1, "k", &try_once);
    crowd_finish(&the_crowd, call);
    assert_true(call->answer);
    end();
}

static void set_down_after(const char *ms)
{
    for (int i = 0; i < SENTINELS; i++) {
        of_sentinel(i)->down_after = ms;
    }
}

/* Only the leader shows a failover that has begun, and it may be out of our reach. */
TEST(no_vouching_counts_just_after_a_silence_that_allows_a_failover)
{
    for (int allows = 0; allows < 2; allows++) {
        dlock_factory *factory = begin_with(NULL);
        set_down_after(allows ? "5000" : "30000");
        partition();
        assert_false(gets_lock(factory, &try_once));

        watches[1].silent_ms = watches[2].silent_ms = HEARS;
        assert_int_equal(gets_lock(factory, &try_once), !allows);
        crowd_run(&the_crowd, 5000 - PATIENCE);
        assert_true(gets_lock(factory, &try_once));
        end();
    }
}

TEST(no_short_lease_counts_just_after_a_silence_that_allows_a_failover)
{
    static const dlock_options brief = {.expiry_ms = 2500};
    dlock_factory *factory = begin_with(NULL);
    set_down_after("5000");
    partition();
    assert_false(gets_lock(factory, &brief));

    watches[1].silent_ms = watches[2].silent_ms = HEARS;
    assert_false(gets_lock(factory, &brief));
    crowd_run(&the_crowd, 5000 - PATIENCE);
    assert_true(gets_lock(factory, &brief));
    end();
}

TEST(no_old_evidence_counts_just_after_a_silence_that_allows_a_failover)
{
    (void)begin_with(NULL);
    set_down_after("30000");
    struct call *holder =
        crowd_take(&the_crowd, 1, "k", &(dlock_options){.expiry_ms = 9000, .auto_renew = true});
    silence_the_replica();
    watches[1].silent_ms = watches[2].silent_ms = 31000;
    crowd_run(&the_crowd, 6000);

    watches[1].silent_ms = watches[2].silent_ms = 2500;
    crowd_run(&the_crowd, 3000);
    assert_int_equal(holder->lost, 1);
    end();
}

static void sentinels_fade(struct world *world)
{
    for (int i = 0; i < SENTINELS; i++) {
        watches[i].silent_ms = world->now - cut_at;
    }
}

/* The replica falls silent. After `span`, the sentinels hear the master for the last time. */
static struct call *holder_before_stall(int64_t span)
{
    const dlock_options renewed = {.expiry_ms = 9000, .auto_renew = true};
    (void)begin_with(NULL);
    set_down_after("30000");
    struct call *holder = crowd_take(&the_crowd, 1, "held", &renewed);
    silence_the_replica();
    crowd_run(&the_crowd, span);
    cut_at = the_world.now;
    the_world.judge = sentinels_fade;
    return holder;
}

TEST(old_evidence_lets_renewals_count_until_the_sentinels_could_act)
{
    struct call *holder = holder_before_stall(5000);
    while (holder->lost == 0) {
        assert_true(the_world.now + dlock_remaining_ms(&holder->lock) <= cut_at + 30000);
        crowd_run(&the_crowd, SETTLE);
    }
    assert_in_range(holder->lost_at - cut_at, 28000, 30000);
    end();
}

TEST(old_evidence_lets_no_grant_and_no_extend_count)
{
    struct call *holder = holder_before_stall(5000);
    crowd_run(&the_crowd, 12000);
    assert_false(gets_lock(holder->factory, &(dlock_options){.expiry_ms = 5000}));
    assert_no(dlock_extend(&holder->lock, 0), &holder->lock, DLOCK_UNREACHABLE);
    assert_int_equal(holder->lost, 0);
    end();
}

TEST(evidence_from_before_the_miss_lets_no_renewal_count)
{
    struct call *holder = holder_before_stall(0);
    crowd_run(&the_crowd, 9000);
    assert_int_equal(holder->lost, 1);
    end();
}

TEST(old_evidence_does_not_count_while_a_sentinel_promotes_a_replica)
{
    struct call *holder = holder_before_stall(5000);
    of_sentinel(0)->failover_state = "wait_start";
    of_sentinel(0)->failover_flags = "o_down,master,failover_in_progress";
    crowd_run(&the_crowd, 11000);
    assert_int_equal(holder->lost, 1);
    end();
}

/* After a stall, a sentinel replies before it has heard the master again. */
TEST(a_sentinel_that_has_just_failed_is_soon_asked_again)
{
    dlock_factory *factory = begin_with("redis+sentinel://s0/led");
    assert_true(gets_lock(factory, &try_once));
    replication.count = world_switches(&the_world)->replicas = 0;
    watches[0].silent_ms = 2500;
    set_down_after("30000");
    struct call *call = crowd_acquire(&the_crowd, 1, "k", &waits);
    crowd_run(&the_crowd, SETTLE);

    world_cut(&the_world, ON_SENTINEL, NULL);
    const int questions = world_seen(&the_world, DLOCKI_COMMAND_EPOCH);
    while (world_seen(&the_world, DLOCKI_COMMAND_EPOCH) == questions) {
        crowd_run(&the_crowd, 1);
    }
    crowd_run(&the_crowd, 4 * LATENCY);
    watches[0].silent_ms = HEARS;
    crowd_run(&the_crowd, 25 + 4 * LATENCY);
    assert_yes(call->answer, &call->lock);
    end();
}

static int inbox_count(void)
{
    int count = 0;
    for (int i = 0; i < the_world.socket_count; i++) {
        const struct fake_socket *socket = &the_world.sockets[i];
        count += socket->open && socket_side(socket) == ON_INBOX;
    }
    return count;
}

/* Its handshake would delay the replica and the sentinels, without which no renewal counts. */
TEST(after_a_restart_an_inbox_with_tls_waits_until_a_write_has_counted)
{
    with_fake_tls(begin_with(NULL));
    crowd_take(&the_crowd, 1, "k", &(dlock_options){.expiry_ms = 60000, .auto_renew = true});
    crowd_run(&the_crowd, 1000);
    assert_int_equal(inbox_count(), 1);

    partition();
    replication.count = 0;
    world_cut_commands(&the_world);
    world_cut_inbox(&the_world);
    crowd_run(&the_crowd, 20000);
    assert_int_equal(inbox_count(), 0);

    heal();
    crowd_run(&the_crowd, 10000);
    assert_int_equal(inbox_count(), 1);
    end();
}

TEST(the_first_grant_has_a_reserve_if_the_sentinels_know_a_replica)
{
    for (int count = 0; count < 2; count++) {
        (void)begin_with(NULL);
        for (int i = 0; i < SENTINELS; i++) {
            replication.count = watches[i].replicas = count;
        }
        struct call *call = crowd_take(&the_crowd, 1, "k", &(dlock_options){0});
        assert_int_equal(world_nth(&the_world, DLOCKI_COMMAND_ASK, 0)->expiry_ms, 30000 << count);

        const int64_t valid_ms = count > 0 ? 54000 : 27000;
        assert_in_range(dlock_remaining_ms(&call->lock), valid_ms - SETTLE, valid_ms);
        end();
    }
}

/* Sentinels never forget a dead replica. At first, it may also be beyond a partition. */
TEST(one_replica_is_enough_for_the_reserve_of_a_lock_that_has_lasted)
{
    (void)begin_with(NULL);
    watches[0].replicas = watches[1].replicas = watches[2].replicas = 2;
    dlock_lock *lock = &crowd_take(&the_crowd, 1, "k", &(dlock_options){0})->lock;
    crowd_run(&the_crowd, 4000);
    assert_true(dlock_extend(lock, 0));
    assert_in_range(dlock_remaining_ms(lock), 26000, 27000);

    crowd_run(&the_crowd, 8000);
    assert_in_range(dlock_remaining_ms(lock), 46000, 54000);

    const int64_t copied_until = the_world.now + dlock_remaining_ms(lock);
    silence_the_replica();
    for (int i = 0; i < 60; i++) {
        crowd_run(&the_crowd, 1000);
        assert_in_range(dlock_remaining_ms(lock), 18000,
                        dlocki_most(copied_until - the_world.now, 27000));
    }
    end();
}

int main(void)
{
    return run_suite();
}
