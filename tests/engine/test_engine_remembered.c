/* While a lookup fails, a name's last address continues what we have, and begins nothing. */
#include "tests/engine/pods.h"

enum { OLD, NEW, SELF = DLOCKI_COMMAND_SELF };

/* How the resolver is out of order. */
enum { FAILS, IS_SILENT, FAILS_LATE, FAILS_WITHOUT_THREADS, OUTAGES };

static void outage_begins(int outage)
{
    static const int64_t takes_ms[OUTAGES] = {0, 40000, 700, 0};
    dns.fails = true;
    dns.takes_ms = takes_ms[outage];
}

/* Also lets a lookup end that is still running. */
static void outage_ends(void)
{
    int64_t rest_ms = dns.takes_ms;
    dns.fails = false;
    dns.takes_ms = 0;
    run(rest_ms + PAUSE);
}

/* The factory has used "db" at OLD. The server at NEW is somebody else's. */
static dlock_factory *begin(int outage, bool has_info)
{
    pods_build(2, 1);
    world_switches(on(OLD))->no_info = !has_info;
    if (outage == FAILS_WITHOUT_THREADS) {
        dns_join_without_threads("redis://db");
    } else {
        dns_join("redis://db");
    }

    warm_up();
    outage_begins(outage);
    return the_crowd.factories[0];
}

static void reconnects(void)
{
    world_cut(&the_world, ANY_SIDE, NULL);
    run(SETTLE);
}

/* ------------------------------------------------------------------------------------- acquires */

static void a_stranger_at_the_last_address_grants_nothing(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * OUTAGES; i++) {
        begin(i / 2, i % 2);
        int before = acquires_at(OLD);
        pod_moves(OLD, NEW);
        run(SETTLE);

        for (int attempt = 0; attempt < 3; attempt++) {
            locks_nowhere();
            run(attempt * 1000);
        }
        outage_ends();
        locks_at(NEW);
        assert_int_equal(acquires_at(OLD), before);
        pods_end();
    }
}

static void an_unchanged_run_id_lets_a_program_go_on(void **state)
{
    (void)state;
    for (int outage = 0; outage < OUTAGES; outage++) {
        begin(outage, true);

        for (int i = 0; i < 3; i++) {
            reconnects();
            locks_at(OLD);
            run(3000);
        }
        pods_end();
    }
}

/* The user may not read the run id, or the server has a new one. */
static void without_proof_an_acquire_needs_the_lookup(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * OUTAGES; i++) {
        bool restarts = i % 2;
        begin(i / 2, restarts);
        if (restarts) {
            several_start(OLD);
        }
        reconnects();

        assert_mentions(locks_nowhere(), "name");
        int connects = the_world.connects;
        outage_ends();
        locks_at(OLD);
        assert_int_equal(the_world.connects, connects);
        pods_end();
    }
}

static void one_attempt_waits_for_a_slow_lookup_that_confirms(void **state)
{
    (void)state;
    begin(FAILS, false);
    dns.fails = false;
    dns.takes_ms = 1200;
    reconnects();

    int64_t began = the_world.now;
    locks_at(OLD);
    assert_in_range(the_world.now - began, 1200, 1200 + PAUSE);
    pods_end();
}

static void a_waiting_call_outlasts_the_stranger(void **state)
{
    (void)state;
    for (int outage = 0; outage < OUTAGES; outage++) {
        begin(outage, true);
        ghost_hold(on(OLD), "k", AGES);
        struct call *waiter = ask_for(0, PATIENT);
        run(1000);
        int before = acquires_at(OLD);

        pod_moves(OLD, NEW);
        run(2 * CHECK);
        outage_ends();
        run(FOLLOWS + CHECK);
        assert_int_equal(waiter->told, 0);
        assert_int_equal(acquires_at(OLD), before);

        ghost_release(on(NEW));
        assert_succeeds(SETTLE, waiter);
        pods_end();
    }
}

/* The address refuses, is a black hole, or has a frozen server. Before that it may have had a
 * stranger. */
static void fail_open_applies_if_no_server_answers(void **state)
{
    (void)state;
    for (int i = 0; i < 6 * OUTAGES; i++) {
        int way = i % 3;
        begin(i / 6, false);
        if (i % 6 >= 3) {
            reconnects();
            locks_nowhere();
        }
        server_at(OLD)->now_errno = way == 0 ? ECONNREFUSED : 0;
        server_at(OLD)->delay_ms = way == 1 ? DLOCKI_NEVER : 0;
        server_at(OLD)->stopped = way == 2;
        reconnects();
        run(LEASE);

        struct call *call = ask_for(0, OPEN);
        assert_succeeds(2 * BOUND, call);
        assert_true(dlock_is_degraded(&call->lock));
        pods_end();
    }
}

/* What a stranger refuses says nothing about our server, so a waiting call goes on. */
static void a_refusal_at_the_last_address_is_not_final(void **state)
{
    static const char *const says[] = {"-WRONGPASS no\r\n", "HTTP/1.1 400 Bad Request\r\n",
                                       "-DENIED Redis is running in protected mode\r\n"};
    (void)state;
    for (size_t i = 0; i < COUNT(says); i++) {
        pods_build(2, 1);
        server_at(OLD)->password = server_at(NEW)->password = "secret";
        dns_join("redis://:secret@db");
        warm_up();
        outage_begins(FAILS);
        pod_moves(OLD, NEW);
        several_answer(OLD, ANY_COMMAND, says[i])->times = 0;
        run(SETTLE);

        locks_nowhere();
        locks_nowhere();
        struct call *waiter = ask_for(0, PATIENT);
        run(3000);
        assert_int_equal(waiter->told, 0);

        outage_ends();
        assert_succeeds(BOUND, waiter);
        pods_end();
    }
}

/* It may be a stranger, so our server may be alive and have a holder. */
static void a_full_server_at_the_last_address_is_no_reason_to_fail_open(void **state)
{
    (void)state;
    for (int has_login = 0; has_login < 2; has_login++) {
        pods_build(2, 1);
        server_at(OLD)->password = has_login ? "secret" : NULL;
        dns_join(has_login ? "redis://:secret@db" : "redis://db");
        warm_up();
        outage_begins(FAILS);
        pod_moves(OLD, NEW);

        struct fault *full = several_fault(OLD, FAULT_ANSWER_LAST, ANY_COMMAND);
        full->text = "-ERR max number of clients reached\r\n";
        full->times = 0;
        run(SETTLE);
        locks_nowhere();
        pods_end();
    }
}

/* Our server needs no password, so the stranger's demand for one is the first sign. */
static void a_stranger_that_wants_a_password_costs_no_lock(void **state)
{
    (void)state;
    for (int has_info = 0; has_info < 2; has_info++) {
        begin(FAILS, has_info);
        struct call *holder = holder_in(0, RENEWED);
        pod_moves(OLD, NEW);
        server_at(OLD)->password = "another";

        run(LEASE / 2);
        locks_nowhere();
        outage_ends();
        run(LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

/* -------------------------------------------------------------------------------------- holders */

static void a_holder_keeps_its_lock_and_that_confirms_the_server(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * OUTAGES; i++) {
        begin(i / 2, false);
        dlock_options options = {.expiry_ms = LEASE, .auto_renew = true, .holders = 2 * (i % 2)};
        struct call *holder = crowd_take(&the_crowd, 0, "held", &options);

        for (int cuts = 0; cuts < 3; cuts++) {
            reconnects();
            run(LEASE);
            assert_true(dlock_is_acquired(&holder->lock));
        }
        locks_at(OLD);
        pods_end();
    }
}

static void a_release_reaches_the_last_address_and_confirms_it(void **state)
{
    (void)state;
    for (int waits = 0; waits < 2; waits++) {
        begin(FAILS, false);
        struct call *holder = holder_in(0, ONCE);
        reconnects();

        assert_true(dlock_release_start(&holder->lock, waits ? crowd_done : NULL, holder));
        run(SETTLE);
        assert_string_equal(world_holder(on(OLD), "k"), "");
        locks_at(OLD);
        pods_end();
    }
}

static void a_stranger_cannot_say_that_a_lock_is_lost(void **state)
{
    (void)state;
    for (int i = 0; i < 2 * OUTAGES; i++) {
        begin(i / 2, i % 2);
        struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = AGES});
        pod_moves(OLD, NEW);
        run(SETTLE);

        assert_no(dlock_extend(&holder->lock, 0), &holder->lock, DLOCK_UNREACHABLE);
        assert_true(dlock_is_acquired(&holder->lock));
        locks_nowhere();

        outage_ends();
        assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);
        pods_end();
    }
}

static void a_holder_finds_its_server_when_the_name_is_back(void **state)
{
    (void)state;
    for (int has_threads = 0; has_threads < 2; has_threads++) {
        begin(has_threads ? FAILS : FAILS_WITHOUT_THREADS, true);
        struct call *holder = holder_in(0, RENEWED);
        pod_moves(OLD, NEW);

        run(LEASE - 2000);
        outage_ends();
        run(LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

static void a_release_that_a_stranger_got_stays_owed(void **state)
{
    (void)state;
    begin(FAILS, true);
    struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = AGES});
    pod_moves(OLD, NEW);
    run(SETTLE);

    crowd_release(holder);
    assert_fails(2 * BOUND, holder, DLOCK_UNREACHABLE);
    run(LEASE);
    assert_in_range(several_seen(OLD, RELEASE), 2, LEASE / 100 + 10);

    outage_ends();
    run(FOLLOWS);
    assert_string_equal(world_holder(on(NEW), "k"), "");
    pods_end();
}

static void a_replica_at_the_last_address_costs_no_lock(void **state)
{
    (void)state;
    begin(FAILS, true);
    struct call *holder = holder_in(0, RENEWED);
    pod_moves(OLD, NEW);
    world_switches(on(OLD))->read_only = true;

    run(LEASE / 2);
    locks_nowhere();
    outage_ends();
    run(LEASE);
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

/* The name had two addresses. Our server was away for a moment, so the other one was dialled. */
static void a_stranger_does_not_hide_another_remembered_address(void **state)
{
    (void)state;
    for (int has_info = 0; has_info < 2; has_info++) {
        pods_build(2, 2);
        world_switches(on(OLD))->no_info = !has_info;
        dns_join("redis://db");
        struct call *holder = holder_in(0, RENEWED);
        outage_begins(FAILS);

        several_kill(OLD);
        run(LEASE / 2);
        server_at(OLD)->now_errno = 0;
        run(LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

/* ---------------------------------------------------------------------------------------- tools */

static bool stop_listing(const dlock_listing *lock, void *user)
{
    (void)lock;
    (void)user;
    return false;
}

static void no_tool_asks_a_stranger(void **state)
{
    (void)state;
    for (int outage = 0; outage < OUTAGES; outage++) {
        dlock_factory *factory = begin(outage, true);
        dlock_error errors[4];
        dlock_lock heir = DLOCK_INIT;
        pod_moves(OLD, NEW);
        ghost_hold(on(OLD), "k", AGES);
        run(SETTLE);

        assert_false(dlock_inspect(factory, "k", 0, NULL, &errors[0]));
        assert_false(dlock_break(factory, "k", 0, &errors[1]));
        assert_false(dlock_list(factory, NULL, stop_listing, NULL, &errors[2]));
        assert_false(dlock_server_command(factory, "DEL", "k", NULL, 0, &errors[3]));
        assert_no(dlock_adopt(factory, &heir, "k", GHOST, ONCE), &heir, DLOCK_UNREACHABLE);

        for (size_t i = 0; i < COUNT(errors); i++) {
            assert_int_equal(errors[i].code, DLOCK_UNREACHABLE);
        }
        assert_string_equal(world_holder(on(OLD), "k"), GHOST);
        pods_end();
    }
}

static void a_tool_waits_for_the_lookup(void **state)
{
    (void)state;
    dlock_factory *factory = begin(FAILS, false);
    ghost_hold(on(OLD), "k", AGES);
    pod_moves(OLD, NEW);
    dns.fails = false;
    dns.takes_ms = 800;
    run(SETTLE);

    assert_true(dlock_break(factory, "k", 0, NULL));
    assert_string_equal(world_holder(on(NEW), "k"), "");
    pods_end();
}

/* ----------------------------------------------------------------------------------- the run id */

static void locks_on_three_connections(void)
{
    for (int i = 0; i < 3; i++) {
        locks_at(OLD);
        locks_at(OLD);
        run(1000);
        reconnects();
    }
}

static void only_a_name_needs_the_run_id_and_once_for_each_connection(void **state)
{
    static const char *const urls[] = {"redis://db", "redis://10.0.0.1", "redis://localhost"};
    (void)state;
    for (size_t i = 0; i < COUNT(urls); i++) {
        pods_build(1, 0);
        server_at(OLD)->name = urls[i] + strlen("redis://");
        dns_join(urls[i]);

        locks_on_three_connections();
        assert_int_equal(seen_count(SELF), i == 0 ? 3 : 0);
        pods_end();
    }
}

/* INFO is denied, or a proxy hangs up on the question. */
static void a_server_that_hides_its_run_id_is_asked_once(void **state)
{
    (void)state;
    for (int hangs_up = 0; hangs_up < 2; hangs_up++) {
        pods_build(1, 1);
        world_switches(on(OLD))->no_info = true;
        if (hangs_up) {
            several_fault(OLD, FAULT_CLOSE_BEFORE, SELF)->times = 0;
        }
        dns_join("redis://db");
        crowd_take(&the_crowd, 0, "first", ONCE);
        run(1000);

        locks_on_three_connections();
        outage_begins(FAILS);
        locks_nowhere();
        assert_int_equal(seen_count(SELF), 1);
        pods_end();
    }
}

static int info_calls;

static void count_info(const char *command)
{
    info_calls += strcmp(command, "INFO") == 0;
}

/* The model, like Redis 6.2, cannot tell a script what its user may do. */
static void a_user_with_a_name_risks_no_entry_in_the_acl_log(void **state)
{
    (void)state;
    pods_build(1, 1);
    the_world.user = "app";
    server_at(OLD)->password = "secret";
    world_switches(on(OLD))->interrupt = count_info;
    info_calls = 0;
    dns_join("redis://app:secret@db");

    locks_on_three_connections();
    assert_int_equal(info_calls + seen_count(REQUEST_INFO_SERVER), 0);
    pods_end();
}

/* A hiccup is no denial. */
static void a_lost_question_for_the_run_id_is_asked_again(void **state)
{
    (void)state;
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        pods_build(1, 1);
        several_fault(OLD, is_busy ? FAULT_ANSWER : FAULT_DEAF, SELF)->text = SAYS_LATER;
        dns_join("redis://db");
        crowd_take(&the_crowd, 0, "first", ONCE);
        run(BOUND);
        reconnects();
        locks_at(OLD);

        outage_begins(FAILS);
        reconnects();
        locks_at(OLD);
        pods_end();
    }
}

static void a_strangers_run_id_or_denial_is_not_kept(void **state)
{
    (void)state;
    for (int denies = 0; denies < 2; denies++) {
        begin(FAILS, true);
        world_switches(on(NEW))->no_info = denies;
        pod_moves(OLD, NEW);
        for (int i = 0; i < 2; i++) {
            reconnects();
            locks_nowhere();
        }

        pod_moves(NEW, OLD);
        run(1000);
        locks_at(OLD);
        pods_end();
    }
}

static void a_server_without_scripts_is_confirmed_too(void **state)
{
    (void)state;
    pods_build(2, 1);
    for (int i = OLD; i <= NEW; i++) {
        world_switches(on(i))->lacks_scripts = true;
        world_switches(on(i))->has_set_ifeq = world_switches(on(i))->has_delifeq = true;
    }
    dlock_factory *factory = dns_join("redis://db");
    dlock_options plain = {.expiry_ms = AGES, .no_fence = true, .no_queue = true};
    struct call *holder = crowd_take(&the_crowd, 0, "held", &plain);
    assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);
    run(SETTLE);

    outage_begins(FAILS);
    reconnects();
    crowd_take(&the_crowd, 0, "second", &plain);

    dlock_lock lock = DLOCK_INIT;
    pod_moves(OLD, NEW);
    run(SETTLE);
    assert_no(dlock_acquire(factory, &lock, "k", &plain), &lock, DLOCK_UNREACHABLE);
    assert_no(dlock_extend(&holder->lock, 0), &holder->lock, DLOCK_UNREACHABLE);
    pods_end();
}

/* ------------------------------------------------------------------------------------ sentinels */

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

/* The other sentinels stay connected, or reconnect too; their lookups fail, or work. */
static void a_foreign_sentinel_with_a_higher_epoch_does_not_win(void **state)
{
    (void)state;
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

/* One, two or all addresses have gone to another set, and the rest are dead. */
static void foreign_sentinels_alone_lead_to_no_lock(void **state)
{
    (void)state;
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
static void a_foreign_epoch_is_not_kept(void **state)
{
    (void)state;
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

static void a_holder_keeps_its_lock_if_only_a_foreign_sentinel_answers(void **state)
{
    (void)state;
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
static void two_foreign_sentinels_lead_to_no_grant_at_their_master(void **state)
{
    (void)state;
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
static void a_sentinel_that_is_known_to_be_wrong_pauses_nothing(void **state)
{
    (void)state;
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

static void a_foreign_sentinel_causes_only_one_pause(void **state)
{
    (void)state;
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

static void a_foreign_sentinel_among_those_of_one_name_does_not_win(void **state)
{
    (void)state;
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

static void a_holder_follows_a_failover_that_remembered_sentinels_report(void **state)
{
    (void)state;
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
static void one_remembered_sentinel_keeps_us_from_a_replaced_master(void **state)
{
    (void)state;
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

/* The ids of the sentinels, or the run id of the master, are the proof. */
static void a_program_goes_on_if_its_sentinels_or_its_master_are_the_same(void **state)
{
    (void)state;
    for (int is_master = 0; is_master < 2; is_master++) {
        sentinels_begin(true);
        for (int i = 0; i <= S5; i++) {
            if (is_master == (i >= S3)) {
                several_start(i);
            }
        }

        reconnects();
        locks_at(MASTER);
        pods_end();
    }
}

static void a_master_with_a_name_is_confirmed_by_its_sentinels(void **state)
{
    (void)state;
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

static void a_sentinel_that_denies_its_id_is_not_asked_again(void **state)
{
    (void)state;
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

/* --------------------------------------------------------------------------- cluster and quorum */

enum { SPARE = 2 * MASTERS };

static void cluster_begin_known(bool has_map)
{
    cluster_build(MASTERS, MASTERS, SPARE + 2);
    cluster.view.node_count = SPARE;
    world_switches(on(SPARE))->cluster = NULL;
    the_world.judge = NULL;
    if (!has_map) {
        hide_the_map();
    }

    dns_reset();
    dns_join("redis+cluster://s0");
    warm_up();
    outage_begins(FAILS);
}

static void the_node_ids_confirm_a_node_of_a_cluster(void **state)
{
    (void)state;
    cluster_begin_known(true);
    several_start(HOME);
    reconnects();

    locks_at(HOME);
    pods_end();
}

/* Without the right to read the map, both clusters look the same. */
static void a_node_of_another_cluster_grants_nothing(void **state)
{
    static struct model_node node = {NULL, "s1", 6379, GHOST "0000", NULL};
    static const struct model_slots all = {0, MODEL_SLOTS - 1, &node, NULL};
    static const struct model_cluster other = {&node, 1, &all, 1, false};
    (void)state;
    for (int has_map = 0; has_map < 2; has_map++) {
        cluster_begin_known(has_map);
        node.model = server_at(SPARE)->model;
        world_switches(on(SPARE))->cluster = &other;
        int before = acquires_at(HOME);
        pod_moves(HOME, SPARE);
        run(SETTLE);

        for (int i = 0; i < 3; i++) {
            locks_nowhere();
            run(3000);
        }
        outage_ends();
        locks_within(FOLLOWS, PATIENT);
        assert_int_equal(acquires_at(HOME), before);
        pods_end();
    }
}

/* The stranger belongs to a cluster, and redirects an extend to a numeric address. */
static void stranger_redirects(int stranger, int target)
{
    static struct model_node nodes[2];
    static const struct model_slots all = {0, MODEL_SLOTS - 1, &nodes[1], NULL};
    static const struct model_cluster other = {nodes, 2, &all, 1, false};
    server_at(target)->name = "10.0.0.9";
    nodes[0] =
        (struct model_node){server_at(stranger)->model, "10.0.0.8", 6379, GHOST "0000", NULL};
    nodes[1] = (struct model_node){server_at(target)->model, "10.0.0.9", 6379, GHOST "0001", NULL};
    world_switches(on(stranger))->cluster = world_switches(on(target))->cluster = &other;
}

static void a_stranger_cannot_redirect_the_client_of_one_server(void **state)
{
    (void)state;
    pods_build(3, 1);
    dns_join("redis://db");
    struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
    run(SETTLE);
    outage_begins(FAILS);
    pod_moves(OLD, NEW);
    stranger_redirects(OLD, 2);

    run(LEASE / 2);
    locks_nowhere();
    outage_ends();
    run(LEASE);
    assert_true(dlock_is_acquired(&holder->lock));
    locks_at(NEW);
    pods_end();
}

static void a_stranger_cannot_redirect_the_client_of_a_cluster(void **state)
{
    (void)state;
    for (int has_map = 1; has_map >= 0; has_map--) {
        cluster_begin_known(has_map);
        struct call *holder = crowd_take(&the_crowd, 0, "{k}held", RENEWED);
        pod_moves(HOME, SPARE);
        stranger_redirects(HOME, SPARE + 1);
        world_switches(on(HOME))->no_cluster_slots = !has_map;
        world_switches(on(SPARE + 1))->no_cluster_slots = !has_map;

        run(LEASE / 2);
        locks_nowhere();
        outage_ends();
        run(LEASE);
        assert_true(dlock_is_acquired(&holder->lock));
        pods_end();
    }
}

static void a_holder_in_a_cluster_without_a_map_keeps_its_lock(void **state)
{
    (void)state;
    cluster_begin_known(false);
    several_start(HOME);
    struct call *holder = holder_in(0, RENEWED);
    reconnects();

    run(2 * LEASE);
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

static void quorum_begin_known(void)
{
    pods_build(5, 0);
    dns_join("redis://s0 redis://s1 redis://s2");
    warm_up();
    outage_begins(FAILS);
}

static void the_run_ids_confirm_the_members_of_a_quorum(void **state)
{
    (void)state;
    quorum_begin_known();
    reconnects();

    locks_within(BOUND, ONCE);
    pods_end();
}

static void strangers_have_no_vote_in_a_quorum(void **state)
{
    (void)state;
    quorum_begin_known();
    struct call *holder = crowd_take(&the_crowd, 0, "held", ONCE);
    run(SETTLE);
    int before = acquires_at(0) + acquires_at(1);
    pod_moves(0, 3);
    pod_moves(1, 4);
    run(SETTLE);

    locks_nowhere();
    assert_no(dlock_extend(&holder->lock, 0), &holder->lock, DLOCK_UNREACHABLE);
    locks_nowhere();

    outage_ends();
    assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);
    locks_within(BOUND, ONCE);
    assert_int_equal(acquires_at(0) + acquires_at(1), before);
    pods_end();
}

/* That is no mistake in the URL, which would end all calls. */
static void members_of_a_quorum_may_swap_their_addresses(void **state)
{
    (void)state;
    quorum_begin_known();
    pod_moves(0, 1);
    server_at(0)->name = "s1";
    run(SETTLE);

    locks_nowhere();
    outage_ends();
    locks_within(FOLLOWS, PATIENT);
    pods_end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stranger_at_the_last_address_grants_nothing),
        cmocka_unit_test(an_unchanged_run_id_lets_a_program_go_on),
        cmocka_unit_test(without_proof_an_acquire_needs_the_lookup),
        cmocka_unit_test(one_attempt_waits_for_a_slow_lookup_that_confirms),
        cmocka_unit_test(a_waiting_call_outlasts_the_stranger),
        cmocka_unit_test(fail_open_applies_if_no_server_answers),
        cmocka_unit_test(a_refusal_at_the_last_address_is_not_final),
        cmocka_unit_test(a_full_server_at_the_last_address_is_no_reason_to_fail_open),
        cmocka_unit_test(a_stranger_that_wants_a_password_costs_no_lock),
        cmocka_unit_test(a_holder_keeps_its_lock_and_that_confirms_the_server),
        cmocka_unit_test(a_release_reaches_the_last_address_and_confirms_it),
        cmocka_unit_test(a_stranger_cannot_say_that_a_lock_is_lost),
        cmocka_unit_test(a_holder_finds_its_server_when_the_name_is_back),
        cmocka_unit_test(a_release_that_a_stranger_got_stays_owed),
        cmocka_unit_test(a_replica_at_the_last_address_costs_no_lock),
        cmocka_unit_test(a_stranger_does_not_hide_another_remembered_address),
        cmocka_unit_test(no_tool_asks_a_stranger),
        cmocka_unit_test(a_tool_waits_for_the_lookup),
        cmocka_unit_test(only_a_name_needs_the_run_id_and_once_for_each_connection),
        cmocka_unit_test(a_server_that_hides_its_run_id_is_asked_once),
        cmocka_unit_test(a_user_with_a_name_risks_no_entry_in_the_acl_log),
        cmocka_unit_test(a_lost_question_for_the_run_id_is_asked_again),
        cmocka_unit_test(a_strangers_run_id_or_denial_is_not_kept),
        cmocka_unit_test(a_server_without_scripts_is_confirmed_too),
        cmocka_unit_test(a_foreign_sentinel_with_a_higher_epoch_does_not_win),
        cmocka_unit_test(foreign_sentinels_alone_lead_to_no_lock),
        cmocka_unit_test(a_foreign_epoch_is_not_kept),
        cmocka_unit_test(a_holder_keeps_its_lock_if_only_a_foreign_sentinel_answers),
        cmocka_unit_test(two_foreign_sentinels_lead_to_no_grant_at_their_master),
        cmocka_unit_test(a_sentinel_that_is_known_to_be_wrong_pauses_nothing),
        cmocka_unit_test(a_foreign_sentinel_causes_only_one_pause),
        cmocka_unit_test(a_foreign_sentinel_among_those_of_one_name_does_not_win),
        cmocka_unit_test(a_holder_follows_a_failover_that_remembered_sentinels_report),
        cmocka_unit_test(one_remembered_sentinel_keeps_us_from_a_replaced_master),
        cmocka_unit_test(a_program_goes_on_if_its_sentinels_or_its_master_are_the_same),
        cmocka_unit_test(a_master_with_a_name_is_confirmed_by_its_sentinels),
        cmocka_unit_test(a_sentinel_that_denies_its_id_is_not_asked_again),
        cmocka_unit_test(the_node_ids_confirm_a_node_of_a_cluster),
        cmocka_unit_test(a_node_of_another_cluster_grants_nothing),
        cmocka_unit_test(a_stranger_cannot_redirect_the_client_of_one_server),
        cmocka_unit_test(a_stranger_cannot_redirect_the_client_of_a_cluster),
        cmocka_unit_test(a_holder_in_a_cluster_without_a_map_keeps_its_lock),
        cmocka_unit_test(the_run_ids_confirm_the_members_of_a_quorum),
        cmocka_unit_test(strangers_have_no_vote_in_a_quorum),
        cmocka_unit_test(members_of_a_quorum_may_swap_their_addresses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
