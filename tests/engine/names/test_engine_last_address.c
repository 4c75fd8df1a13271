/* While a lookup fails, a name's last address continues what we have, and begins nothing. */
#include "tests/engine/names/outage.h"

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

/* ------------------------------------------------------------------------------------- acquires */

TEST(a_stranger_at_the_last_address_grants_nothing)
{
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

TEST(an_unchanged_run_id_lets_a_program_go_on)
{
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
TEST(without_proof_an_acquire_needs_the_lookup)
{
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

TEST(one_attempt_waits_for_a_slow_lookup_that_confirms)
{
    begin(FAILS, false);
    dns.fails = false;
    dns.takes_ms = 1200;
    reconnects();

    int64_t began = the_world.now;
    locks_at(OLD);
    assert_in_range(the_world.now - began, 1200, 1200 + PAUSE);
    pods_end();
}

TEST(a_waiting_call_outlasts_the_stranger)
{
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
TEST(fail_open_applies_if_no_server_answers)
{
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

/* Our server has moved to NEW during an outage. */
static void begin_moved(bool has_login)
{
    pods_build(2, 1);
    server_at(OLD)->password = server_at(NEW)->password = has_login ? "secret" : NULL;
    dns_join(has_login ? "redis://:secret@db" : "redis://db");
    warm_up();

    outage_begins(FAILS);
    pod_moves(OLD, NEW);
}

/* What a stranger refuses says nothing about our server, so a waiting call goes on. */
TEST(a_refusal_at_the_last_address_is_not_final)
{
    static const char *const says[] = {"-WRONGPASS no\r\n", "HTTP/1.1 400 Bad Request\r\n",
                                       "-DENIED Redis is running in protected mode\r\n"};
    for (size_t i = 0; i < COUNT(says); i++) {
        begin_moved(true);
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
TEST(a_full_server_at_the_last_address_is_no_reason_to_fail_open)
{
    for (int has_login = 0; has_login < 2; has_login++) {
        begin_moved(has_login);

        struct fault *full = several_fault(OLD, FAULT_ANSWER_LAST, ANY_COMMAND);
        full->text = "-ERR max number of clients reached\r\n";
        full->times = 0;
        run(SETTLE);
        locks_nowhere();
        pods_end();
    }
}

/* Our server needs no password, so the stranger's demand for one is the first sign. */
TEST(a_stranger_that_wants_a_password_costs_no_lock)
{
    for (int has_info = 0; has_info < 2; has_info++) {
        begin(FAILS, has_info);
        struct call *holder = holder_in(0, RENEWED);
        pod_moves(OLD, NEW);
        server_at(OLD)->password = "another";

        holder_outlasts_outage(holder);
        pods_end();
    }
}

/* -------------------------------------------------------------------------------------- holders */

TEST(a_holder_keeps_its_lock_and_that_confirms_the_server)
{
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

TEST(a_release_reaches_the_last_address_and_confirms_it)
{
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

TEST(a_stranger_cannot_say_that_a_lock_is_lost)
{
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

TEST(a_holder_finds_its_server_when_the_name_is_back)
{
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

TEST(a_release_that_a_stranger_got_stays_owed)
{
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

TEST(a_replica_at_the_last_address_costs_no_lock)
{
    begin(FAILS, true);
    struct call *holder = holder_in(0, RENEWED);
    pod_moves(OLD, NEW);
    world_switches(on(OLD))->read_only = true;

    holder_outlasts_outage(holder);
    pods_end();
}

/* The name had two addresses. Our server was away for a moment, so the other one was dialled. */
TEST(a_stranger_does_not_hide_another_remembered_address)
{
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

/* The holder's renewals go back and forth between a stranger and a frozen address. */
TEST(a_stranger_that_we_have_left_still_rules_out_fail_open)
{
    for (int64_t after_ms = 0; after_ms < 3000; after_ms += 300) {
        pods_build(2, 2);
        dns_join("redis://db");
        (void)holder_in(0, RENEWED);
        outage_begins(FAILS);

        several_stop(OLD);
        several_cut(OLD, ANY_SIDE);
        run(LEASE / 2 + after_ms);
        locks_nowhere();
        pods_end();
    }
}

TEST(no_tool_asks_a_stranger)
{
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

TEST(a_tool_waits_for_the_lookup)
{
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

TEST(only_a_name_needs_the_run_id_and_once_for_each_connection)
{
    static const char *const urls[] = {"redis://db", "redis://10.0.0.1", "redis://localhost"};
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
TEST(a_server_that_hides_its_run_id_is_asked_once)
{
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

/* The model, like Redis 6.2, cannot tell a script what its user may do. Only the first ask of each
 * later connection runs INFO, to look for a restart. */
TEST(a_user_with_a_name_is_not_asked_for_the_run_id)
{
    pods_build(1, 1);
    the_world.user = "app";
    server_at(OLD)->password = "secret";
    world_switches(on(OLD))->interrupt = count_info;
    info_calls = 0;
    dns_join("redis://app:secret@db");

    locks_on_three_connections();
    assert_int_equal(seen_count(REQUEST_INFO_SERVER), 0);
    assert_int_equal(info_calls, 2);
    pods_end();
}

/* A hiccup is no denial. */
TEST(a_lost_question_for_the_run_id_is_asked_again)
{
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

TEST(a_strangers_run_id_or_denial_is_not_kept)
{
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

TEST(a_server_without_scripts_is_confirmed_too)
{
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

int main(void)
{
    return run_suite();
}
