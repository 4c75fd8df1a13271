/* Many keys on one server, a cluster and a quorum: batches, and what released locks leave.
 * timing.h adds the time limits of calls on the same set-ups. */
#include "tests/engine/cluster.h"
#include "tests/engine/quorum.h"

enum { ONE_SERVER, A_CLUSTER, A_QUORUM, SET_UPS };

static const char *keys[DLOCK_KEYS_MAX];
static dlock_lock locks[DLOCK_KEYS_MAX];

static int tear_down(void **state)
{
    (void)state;
    while (the_crowd.factory_count > 0) {
        dlock_close(the_crowd.factories[--the_crowd.factory_count]);
    }
    return 0;
}

/* Ends the previous scene. The keys are m0000, m0001 and so on. */
static dlock_factory *set_up(int kind, int64_t trip_ms)
{
    static char names[DLOCK_KEYS_MAX][8];
    (void)tear_down(NULL);
    dlock_factory *factory =
        kind == A_CLUSTER ? cluster_begin(2) : quorum_begin(kind == A_QUORUM ? "..." : ".", 2);
    for (int i = 0; i < DLOCK_KEYS_MAX; i++) {
        (void)snprintf(names[i], sizeof names[i], "m%04d", i);
        keys[i] = names[i];
    }
    memset(locks, 0, sizeof locks);
    the_world.latency_ms = trip_ms / 2;
    return factory;
}

/* On all servers, once the commands under way have arrived. The program makes no call. */
static int keys_locked(void)
{
    int count = 0;
    world_sleep(&the_world, 500);
    for (int i = 0; i < the_world.server_count; i++) {
        count += world_key_count(on(i));
    }
    return count;
}

static void cancel_the_call(struct world *world)
{
    world_cancel(world, locks);
}

static void a_hundred_keys_take_three_round_trips(void **state)
{
    (void)state;
    for (int kind = 0; kind < SET_UPS; kind++) {
        dlock_factory *factory = set_up(kind, 100);
        assert_true(dlock_acquire_all(factory, locks, keys, 9, NULL));
        assert_true(dlock_release_all(locks, 9));
        int64_t began = the_world.now;
        assert_yes(dlock_acquire_all(factory, locks, keys, 100, NULL), locks);
        assert_in_range(the_world.now - began, 0, 300);
        assert_true(dlock_release_all(locks, 100));
        assert_in_range(the_world.now - began, 0, 500);
    }
}

static void a_cancel_during_the_probes_leaves_no_key_locked(void **state)
{
    (void)state;
    for (int kind = 0; kind < SET_UPS; kind++) {
        dlock_factory *factory = set_up(kind, 100);
        world_at(&the_world, 450, cancel_the_call);
        assert_no(dlock_acquire_all(factory, locks, keys, 400, NULL), locks, DLOCK_CANCELLED);
        assert_int_equal(keys_locked(), 0);
    }
}

static void a_reply_that_is_under_way_at_the_timeout_is_no_outage(void **state)
{
    (void)state;
    for (int kind = 0; kind < SET_UPS; kind++) {
        const dlock_options options = {.wait_ms = 590, .fail_open = true};
        assert_no(dlock_acquire_all(set_up(kind, 100), locks, keys, 600, &options), locks,
                  DLOCK_TIMEOUT);
        assert_int_equal(keys_locked(), 0);
        const dlock_options far = {.wait_ms = 1790, .fail_open = true};
        assert_no(dlock_acquire_all(set_up(kind, 300), locks, keys, 600, &far), locks,
                  DLOCK_TIMEOUT);
    }
}

static void probes_do_not_time_out_while_they_wait_for_their_turn(void **state)
{
    (void)state;
    const dlock_options options = {.label = "far", .fail_open = true};
    assert_yes(dlock_acquire_all(set_up(ONE_SERVER, 700), locks, keys, 130, &options), locks);
    for (int i = 0; i < 130; i++) {
        assert_false(dlock_is_degraded(&locks[i]));
    }
}

/* Two round trips then take longer than both timeouts together. */
static void probes_do_not_time_out_with_a_short_connect_timeout_either(void **state)
{
    (void)state;
    const dlock_options options = {.label = "far", .fail_open = true};
    (void)set_up(ONE_SERVER, 2);
    dlock_factory *factory = join(NULL, &(dlock_config){.connect_timeout_ms = 100});
    works_again(factory, "k");
    the_world.latency_ms = 350;
    assert_yes(dlock_acquire_all(factory, locks, keys, 130, &options), locks);
    for (int i = 0; i < 130; i++) {
        assert_false(dlock_is_degraded(&locks[i]));
    }
}

static void releases_do_not_time_out_while_they_wait_for_their_turn(void **state)
{
    (void)state;
    for (int kind = 0; kind < SET_UPS; kind++) {
        assert_yes(dlock_acquire_all(set_up(kind, 200), locks, keys, DLOCK_KEYS_MAX, NULL), locks);
        assert_true(dlock_release_all(locks, DLOCK_KEYS_MAX));
        assert_int_equal(keys_locked(), 0);
    }
}

static void releases_do_not_wait_for_a_silent_server_in_turn(void **state)
{
    (void)state;
    assert_yes(dlock_acquire_all(set_up(ONE_SERVER, 10), locks, keys, 600, NULL), locks);
    int64_t began = the_world.now;
    several_stop(0);
    assert_no(dlock_release_all(locks, 600), locks, DLOCK_UNREACHABLE);
    assert_in_range(the_world.now - began, 0, 2 * BOUND);
}

static void a_silent_master_does_not_delay_the_failure(void **state)
{
    (void)state;
    dlock_factory *factory = set_up(A_CLUSTER, 10);
    assert_true(dlock_acquire_all(factory, locks, keys, 9, NULL));
    assert_true(dlock_release_all(locks, 9));
    several_stop((master_of(keys[0]) + 1) % MASTERS);
    int64_t began = the_world.now;
    assert_no(dlock_acquire_all(factory, locks, keys, 300, WITH(.wait_ms = 500)), locks,
              DLOCK_UNREACHABLE);
    assert_in_range(the_world.now - began, 500, 550);
}

static void fail_open_does_not_cover_a_key_that_is_busy_on_a_minority(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        const dlock_options options = {.wait_ms = i < 2 ? 500 : 0, .fail_open = true};
        dlock_factory *factory = set_up(A_QUORUM, 10);
        int64_t began = the_world.now;
        ghost_hold(on(2), keys[150], AGES);
        strike(i % 2 == 0 ? "kk." : "ss.");
        assert_false(dlock_acquire_all(factory, locks, keys, 160, &options));
        assert_in_range(the_world.now - began, 0, 3 * BOUND);
        assert_yes(dlock_acquire_all(factory, locks, keys, 10, &options), locks);
    }
}

static void a_release_removes_the_label(void **state)
{
    (void)state;
    for (int kind = 0; kind < SET_UPS; kind++) {
        assert_yes(dlock_acquire_all(set_up(kind, 10), locks, keys, 2, WITH(.label = "x")), locks);
        assert_true(dlock_release(&locks[0]));
        assert_true(dlock_release_start(&locks[1], NULL, NULL));
        assert_int_equal(keys_locked(), 0);
    }
}

static void a_label_cannot_say_that_its_job_has_finished(void **state)
{
    static const char label[] = "web1:42 backup (finished)";
    (void)state;
    for (int kind = 0; kind < SET_UPS; kind++) {
        dlock_factory *factory = set_up(kind, 10);
        dlock_info info;
        assert_true(dlock_acquire(factory, &locks[0], "k", WITH(.label = label)));
        assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
        assert_string_equal(info.label, label);
        assert_false(info.finished);
        assert_true(dlock_release(&locks[0]));
    }
}

/* As released versions store them: the command's mark, and labels of programs. */
static void only_the_commands_label_marks_a_finished_job(void **state)
{
    static const char *const stored[] = {"web1:42 backup (finished)",
                                         "web1:42 (finished)",
                                         "orders (finished)",
                                         "step: orders (finished)",
                                         "step:2b orders (finished)",
                                         "step 1:2 orders (finished)",
                                         "web1:42 backup (finished) now",
                                         "(finished)",
                                         "step 1 orders (finished)"};
    (void)state;
    for (size_t i = 0; i < sizeof stored / sizeof stored[0]; i++) {
        char label[65] = "";
        assert_int_equal(dlocki_label_read(label, stored[i], strlen(stored[i])), i < 2);
        assert_string_equal(label, stored[i]);
    }
}

static void a_shortened_host_name_keeps_its_end(void **state)
{
    static const char *const hosts[][2] = {
        {"web1.example.com", "dlock:id:web1.example.com:7:job"},
        {"web1.a-very-long-name-of-a-service.default.svc.cluster.local", "dlock:id:web1:7:job"},
        {"nightly-invoice-export-to-warehouse-central-29123456-x7k2p.default",
         "dlock:id:nightly-invoice-expor...ntral-29123456-x7k2p:7:job"}};
    (void)state;
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        char name[DLOCKI_OWN_NAME_MAX + 1];
        char host[80];
        (void)snprintf(host, sizeof host, "%s", hosts[i][0]);
        dlocki_name_write(name, "id", host, 7, "job");
        assert_string_equal(name, hosts[i][1]);
    }
}

static void a_seat_keeps_its_label_when_another_is_released(void **state)
{
    (void)state;
    dlock_factory *factory = set_up(ONE_SERVER, 10);
    dlock_info info;
    assert_true(dlock_acquire(factory, &locks[0], "k", WITH(.holders = 2, .label = "stays")));
    assert_true(dlock_acquire(factory, &locks[1], "k", WITH(.holders = 2, .label = "goes")));
    assert_true(dlock_release(&locks[1]));
    assert_true(dlock_inspect_seat(factory, "k", 0, 0, &info, NULL));
    assert_string_equal(info.label, "stays");
    assert_true(dlock_release(&locks[0]));
    assert_null(world_find(on(0), "{k}:label"));
}

static void inspect_does_not_show_the_label_of_an_earlier_holder(void **state)
{
    (void)state;
    dlock_factory *factory = set_up(ONE_SERVER, 10);
    dlock_info info;
    assert_true(dlock_acquire(factory, &locks[0], "k", WITH(.label = "earlier")));
    world_delete(on(0), "k");
    assert_true(dlock_acquire(the_crowd.factories[1], &locks[1], "k", NULL));
    assert_non_null(world_find(on(0), "{k}:label"));
    assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
    assert_string_equal(info.owner, dlock_owner(&locks[1]));
    assert_string_equal(info.label, "");
}

static void an_acquire_draws_once_on_the_budget_of_fences(void **state)
{
    (void)state;
    for (int kind = 0; kind < SET_UPS; kind++) {
        dlock_factory *factory = set_up(kind, 2);
        for (int i = 0; i < 110; i++) {
            char name[32];
            (void)snprintf(name, sizeof name, "{%s}:fence", keys[i]);
            assert_true(dlock_acquire(factory, locks, keys[i], NULL));
            assert_true(dlock_extend(locks, 0) && dlock_release(locks));
            int64_t stays = world_lease(kind == A_CLUSTER ? at_key(name) : on(0), name);
            assert_in_range(stays, i < 100 ? 23 * HOUR : 60000, i < 105 ? 24 * HOUR : 105001);
        }
    }
}

#include "tests/engine/timing.h"

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hundred_keys_take_three_round_trips),
        cmocka_unit_test(a_cancel_during_the_probes_leaves_no_key_locked),
        cmocka_unit_test(a_reply_that_is_under_way_at_the_timeout_is_no_outage),
        cmocka_unit_test(probes_do_not_time_out_while_they_wait_for_their_turn),
        cmocka_unit_test(probes_do_not_time_out_with_a_short_connect_timeout_either),
        cmocka_unit_test(releases_do_not_time_out_while_they_wait_for_their_turn),
        cmocka_unit_test(releases_do_not_wait_for_a_silent_server_in_turn),
        cmocka_unit_test(a_silent_master_does_not_delay_the_failure),
        cmocka_unit_test(fail_open_does_not_cover_a_key_that_is_busy_on_a_minority),
        cmocka_unit_test(a_release_removes_the_label),
        cmocka_unit_test(a_label_cannot_say_that_its_job_has_finished),
        cmocka_unit_test(only_the_commands_label_marks_a_finished_job),
        cmocka_unit_test(a_shortened_host_name_keeps_its_end),
        cmocka_unit_test(a_seat_keeps_its_label_when_another_is_released),
        cmocka_unit_test(inspect_does_not_show_the_label_of_an_earlier_holder),
        cmocka_unit_test(an_acquire_draws_once_on_the_budget_of_fences),
        cmocka_unit_test(an_acquire_survives_a_forgotten_connection),
        cmocka_unit_test(all_other_calls_survive_a_forgotten_connection),
        cmocka_unit_test(a_renewal_and_a_close_survive_a_forgotten_connection),
        cmocka_unit_test(a_waiter_survives_a_forgotten_inbox),
        cmocka_unit_test(a_request_on_the_old_connection_is_undone),
        cmocka_unit_test(only_a_new_connection_shows_an_outage),
        cmocka_unit_test(a_break_survives_the_reset_of_an_idle_connection),
        cmocka_unit_test(a_distant_server_keeps_its_idle_connection),
        cmocka_unit_test(a_watch_ends_at_wait_ms),
        cmocka_unit_test(a_watch_looks_again_just_before_its_end),
        cmocka_unit_test(acquire_all_ends_at_wait_ms_whenever_the_servers_stop),
        cmocka_unit_test(acquire_all_outlasts_an_outage_at_its_last_step),
        cmocka_unit_test(acquire_all_does_not_wait_again_after_fail_open),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
