/* A holder on a quorum acquires the servers that it lacks, but that never undoes a break. */
#include "tests/engine/quorum/quorum.h"
#include "tests/harness/scripted/fake_tls.h"

enum { DAY = 24 * HOUR, ROUNDED = 1000 /* a server's uptime */ };

/* Extends while the other factories run. */
static bool extends(struct call *call)
{
    call->told = 0;
    return dlock_extend_start(&call->lock, 0, crowd_done, call) && within(BOUND + 1, call);
}

/* A new scene, whose servers abstain for this time. */
static void begin_abstaining(const char *servers, int64_t abstain_ms)
{
    static char url[128];
    quorum_begin(servers, 0);
    (void)snprintf(url, sizeof url, "%s?abstain_ms=%lld", the_world.url, (long long)abstain_ms);
    the_world.url = url;
    join(NULL, NULL);
    join(NULL, NULL);
    dismiss_judge();   /* it does not count a server that abstains, or that was broken */
}

static void operator_breaks(void)
{
    assert_true(dlock_break(the_crowd.factories[1], "k", 0, NULL));
}

/* Version 0.5 does not store when its break ran: the mark keeps the date of an earlier one. */
static void old_operator_breaks(void)
{
    operator_breaks();
    for (int i = 0; i < the_world.server_count; i++) {
        ghost_run(on(i),
                  "if redis.call('ZSCORE', KEYS[3], 's') then "
                  "redis.call('ZADD', KEYS[3], 1, 'r', 0, 't') end return 0",
                  "k", "", "");
    }
}

/* --------------------------------------------------------------------------------- a held lock */

TEST(servers_that_are_empty_replicas_do_not_vote_that_a_lock_is_lost)
{
    begin_abstaining("...", LEASE);
    struct call *holder = holder_in(0, ONCE);
    strike("dd.");
    world_switches(on(0))->read_only = world_switches(on(1))->read_only = true;

    assert_no(extends(holder), &holder->lock, DLOCK_UNREACHABLE);
    assert_true(dlock_is_acquired(&holder->lock));

    world_switches(on(0))->read_only = world_switches(on(1))->read_only = false;
    run(PAUSE);
    assert_no(extends(holder), &holder->lock, DLOCK_LOST);
    run(LEASE);
    servers_end();
}

TEST(a_renewed_lock_survives_restarts_with_no_renewal_between_them)
{
    for (int i = 0; i < 12; i++) {
        begin_abstaining(&"....."[i % 3], LEASE);
        struct call *holder = holder_in(0, WITH(.auto_renew = true, .no_fence = i >= 6));
        struct call *waiter = i % 2 != 0 ? waiting_in(1, PATIENT) : NULL;
        for (int server = 0; server < the_world.server_count; server++) {
            server_strike(server, 'y');
            run(LEASE + (i % 4 < 2 ? ROUNDED : 0));
        }
        run(LEASE);
        assert_int_equal(holder->lost, 0);
        assert_stored(&"00000"[i % 3]);
        if (waiter != NULL) {
            assert_hands_over(PAUSE, holder, waiter);
            assert_true(waiter->fence > holder->fence);
        }
        quorum_end();
    }
}

TEST(any_holder_gets_its_missing_server_from_a_waiter)
{
    for (int i = 0; i < 4; i++) {
        struct call *holder = quorum_holder("..k", WITH(.no_queue = i % 2));
        strike("..+");
        waiting_in(1, PATIENT);
        run(LEASE / 3);
        assert_stored("001");
        if (i < 2) {   /* otherwise the extend that needs the server must wait for it */
            assert_true(extends(holder));
            run(RECONNECT);
            assert_stored("000");
        }
        strike(".k.");
        assert_true(extends(holder));
        quorum_end();
    }
}

TEST(a_holder_without_fence_and_queue_gets_its_missing_server_without_time)
{
    quorum_begin("..k", 1);
    for (int i = 0; i < the_world.server_count; i++) {
        world_switches(on(i))->time_error = "ERR This Redis command is not allowed from script";
    }
    struct call *holder = holder_in(0, WITH(.no_fence = true, .no_queue = true));
    strike("..+");
    for (int i = 0; i < 2; i++) {   /* its ticket is refused, and a single attempt follows */
        run(RECONNECT);
        assert_true(extends(holder));
    }
    assert_stored("000");
    quorum_end();
}

TEST(a_holder_that_has_waited_moves_ahead_of_earlier_waiters)
{
    quorum_begin("hhh", 2);
    waiting_in(1, PATIENT);
    waiting_in(1, PATIENT);
    struct call *holder = waiting_in(0, PATIENT);
    for (int i = 0; i < 2; i++) {
        ghost_run(on(i), "redis.call('ZPOPMIN', KEYS[2]) redis.call('ZPOPMIN', KEYS[2]) return 0",
                  "k", "", "");
    }
    strike("ff.");
    assert_succeeds(PAUSE, holder);
    assert_true(extends(holder));
    strike("..f");
    run(RECONNECT);
    assert_stored("000");
    quorum_end();
}

/* A holder that only makes blocking calls cannot confirm a short lease in time. */
TEST(a_missing_server_is_handed_over_for_a_full_lease)
{
    assert_true(extends(quorum_holder("..h", ONCE)));
    assert_queued("001");
    strike("..f");
    assert_true(world_lease(on(2), "k") > LEASE / 2);
    quorum_end();
}

TEST(a_regained_server_keeps_the_label_until_the_release)
{
    struct call *holder = quorum_holder("k..", WITH(.auto_renew = true, .label = "nightly"));
    strike("+..");
    run(RECONNECT + 3 * LEASE);
    assert_stored("000");
    assert_non_null(world_find(on(0), "{k}:label"));
    assert_true(dlock_release(&holder->lock));
    assert_stored("...");
    assert_null(world_find(on(0), "{k}:label"));
    quorum_end();
}

TEST(a_holder_that_may_not_queue_gets_its_missing_server)
{
    for (int i = 0; i < 2; i++) {
        struct call *holder = quorum_holder("..k", WITH(.no_queue = true, .no_fence = true));
        strike(".k+");
        struct model_switches *server = world_switches(on(2));
        server->no_channels = i == 0;
        server->no_scripts = server->has_set_ifeq = server->has_delifeq = i == 1;
        run(RECONNECT);
        assert_true(extends(holder));
        quorum_end();
    }
}

/* ------------------------------------------------------------------------------- a broken lock */

/* The holder lacks the servers with a letter, and the break misses as many at the other end. Each
 * bit of `slow` delays one server. The break's messages are lost. */
static void check_break(const char *servers, unsigned slow, unsigned variant)
{
    int count = (int)strlen(servers);
    bool no_fence = (variant & 1) != 0;
    begin_abstaining(servers, 0);
    struct call *holder = holder_in(0, WITH(.no_fence = no_fence, .auto_renew = variant & 2));
    assert_true(extends(holder));
    run(PAUSE);
    int64_t ends = the_world.now + dlock_remaining_ms(&holder->lock);
    for (int i = 0; i < count; i++) {
        server_strike(i, i < letters(servers, "kh") ? 'k' : '+');
        if (servers[i] != 'h') {
            several_cut(i, ANY_SIDE);
        }
    }
    operator_breaks();
    if ((variant & 4) != 0 && letters(servers, "h") == 0) {
        crowd_pass_on(holder_in(1, WITH(.no_fence = no_fence)));
    }
    for (int i = 0; i < count; i++) {
        server_heal(i);
        server_at(i)->latency_ms = (slow >> i & 1) != 0 ? 100 : 0;
    }
    run((variant & 2) != 0 ? LEASE / 2 : RECONNECT);
    assert_true(the_world.now + dlock_remaining_ms(&holder->lock) <= ends);
    assert_false(extends(holder));
    assert_code(&holder->lock, DLOCK_LOST);
    run(RECONNECT);
    assert_stored(&"....."[5 - count]);
    quorum_end();
}

TEST(a_break_is_never_undone)
{
    static const char *const scenes[] = {"..k", "..h", "...k", "...kk", "...hk"};
    for (size_t i = 0; i < COUNT(scenes); i++) {
        unsigned orders = 1u << strlen(scenes[i]);
        for (unsigned n = 0; n < 8 * orders; n += orders > 8 ? 3 : 1) {
            check_break(scenes[i], n % orders, n / orders);
        }
    }
}

/* The holder acquires server 2 after the break has run there, and before it runs on server 1. */
TEST(extends_during_a_break_do_not_undo_it)
{
    begin_abstaining("..k", 0);
    struct call *holder = holder_in(0, ONCE);
    strike("..+");
    run(RECONNECT);
    strike("kk.");
    assert_false(dlock_break(the_crowd.factories[1], "k", 0, NULL));
    strike("++.");
    for (int i = 0; i < 3; i++) {
        assert_true(extends(holder));
        run(SETTLE);
    }
    strike(".d.");
    assert_false(extends(holder));
    quorum_end();
}

/* Its last server may have run it later than the marks on the other servers say. */
TEST(a_break_that_outlasts_its_mark_fails)
{
    dlock_error error;
    dlock_factory *factory = quorum_begin("hhh", 1);
    works_again(factory, "other");
    run(SETTLE);
    the_world.pause_ms = 2 * (int64_t)BOUND;
    assert_false(dlock_break(factory, "k", 0, &error));
    assert_int_equal(error.code, DLOCK_UNREACHABLE);
    the_world.pause_ms = 0;
    quorum_end();
}

TEST(a_server_counts_for_a_break_only_if_it_stores_the_mark)
{
    quorum_begin("kh.", 2);
    world_switches(on(2))->out_of_memory = true;
    operator_breaks();
    strike(".h.");
    world_switches(on(2))->read_only = true;
    assert_false(dlock_break(the_crowd.factories[1], "k", 0, NULL));
    *world_switches(on(2)) = *world_switches(on(1));
    quorum_end();
}

TEST(a_mark_expires_and_the_lock_stays_broken)
{
    begin_abstaining("..k", 0);
    struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = 3 * (int64_t)DAY});
    strike("k.+");
    operator_breaks();
    assert_in_range(world_lease(on(2), "{k}:fence"), DAY, DAY + HOUR);
    assert_true(world_lease(on(1), "{k}:fence") > 2 * (int64_t)DAY);
    world_sleep(&the_world, DAY + HOUR);
    strike("+k.");
    assert_false(extends(holder));
    assert_stored("0..");
    quorum_end();
}

/* Server 1 loses its mark. Server 2 is handed over between two extends, so its mark is not read. */
TEST(a_broken_lock_does_not_outlast_a_server_that_abstains)
{
    begin_abstaining("..k", LEASE);
    dlock_lock *lock = new_handle();   /* without on_lost, so it can extend late */
    assert_true(dlock_acquire(the_crowd.factories[0], lock, "k", ONCE));
    strike("k.+");
    operator_breaks();
    strike("+yh");
    run(LEASE / 2);
    assert_false(dlock_extend(lock, 0));
    strike("..f");
    run(LEASE / 2 + ROUNDED);
    strike("..k");
    assert_false(dlock_extend(lock, 0));
    quorum_end();
}

TEST(a_release_does_not_shorten_the_life_of_a_mark)
{
    begin_abstaining("hhh", 0);
    operator_breaks();
    the_world.url = "redis://s0 redis://s1 redis://s2?abstain_ms=0&fence_keep_ms=60000";
    join(NULL, NULL);
    crowd_pass_on(holder_in(2, &(dlock_options){.expiry_ms = DAY}));
    assert_stored("...");
    assert_true(world_lease(on(0), "{k}:fence") > DAY - HOUR);
    quorum_end();
}

/* These breaks run too shortly before the acquire for their date to help. Breaks that reached the
 * same servers are recognized at once. After others, time must pass. */
TEST(a_mark_does_not_hinder_the_next_holder)
{
    for (int missed = 0; missed <= 1; missed++) {
        begin_abstaining(missed ? "kkh" : "hhh", 0);
        assert_int_equal(dlock_break(the_crowd.factories[1], "k", 0, NULL), !missed);
        strike("++k");
        struct call *holder = holder_in(0, ONCE);
        if (missed) {
            run(BOUND + PAUSE);
            assert_true(extends(holder));
        }
        strike(".k+");
        run(RECONNECT);
        set_distances("100", 50);
        assert_true(extends(holder));
        quorum_end();
    }
}

/* The break misses server 0, and server 1 fails before the holder has read the mark there. */
TEST(a_break_that_ran_before_the_acquire_does_not_cost_the_lock)
{
    begin_abstaining("khh", 0);
    operator_breaks();
    run(PAUSE);
    strike("+.k");
    struct call *holder = holder_in(0, WITH(.no_fence = true));
    strike(".k+");
    run(RECONNECT);
    assert_true(extends(holder));
    assert_stored("000");
    quorum_end();
}

/* The clock of server 2 runs 1 % fast, or the break leaves no date. */
TEST(a_break_just_after_the_acquire_does_not_look_older)
{
    for (int is_old = 0; is_old <= 1; is_old++) {
        begin_abstaining("..k", 0);
        struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = 3 * LEASE});
        strike("k.+");
        (is_old ? old_operator_breaks : operator_breaks)();
        strike("+k.");
        run(2 * LEASE);
        server_at(2)->ahead_ms += 2 * LEASE / 100;
        assert_false(extends(holder));
        quorum_end();
    }
}

TEST(an_earlier_break_does_not_hide_a_later_one)
{
    begin_abstaining("hhh", 0);
    operator_breaks();
    strike("..k");
    struct call *holder = holder_in(0, ONCE);
    strike("k.+");
    operator_breaks();
    strike("+k.");
    run(RECONNECT);
    assert_false(extends(holder));
    quorum_end();
}

static void ask_again(struct call *call)
{
    if (the_world.now < the_tls.swallows_until + 2 * BOUND &&
        dlock_why(&call->lock)->code == DLOCK_UNREACHABLE) {
        crowd_start(call, "k", ONCE);
    }
}

/* The caller causes each dial, while the holders pause between two renewals. A longer lease is
 * then renewed last, and hides the short one. */
TEST(an_ending_lease_gets_new_sockets_although_another_call_dials)
{
    with_fake_tls(quorum_begin("...", 1));
    struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = 15000, .auto_renew = true});
    dismiss_judge();   /* it knows only one key */
    for (char key[] = "a"; key[0] < 'f'; key[0]++) {
        crowd_take(&the_crowd, 0, key, &(dlock_options){.expiry_ms = 24000, .auto_renew = true});
    }
    proxy_swallows(12000);
    ask_for(0, ONCE)->on_done = ask_again;
    run(15000 + BOUND);

    assert_int_equal(holder->lost, 0);
    quorum_end();
}

int main(void)
{
    return run_suite();
}
