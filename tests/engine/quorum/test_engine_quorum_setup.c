/* A quorum as its operator sees it: URLs, logins, restarts, inspect, break, events and memory. */
#include "tests/engine/quorum/quorum.h"

enum { ABSTAIN = DLOCK_DEFAULT_ABSTAIN_MS, UPTIME_STEP = 1000 };

/* ------------------------------------------------------------------------------ URLs and logins */

TEST(bad_lists_of_urls_are_rejected)
{
    static const char *const urls[] = {
        "redis://s0 redis://s0",
        "redis://s0 redis://s1 redis://:secret@s0:6379/2",
        "/tmp/a unix:///tmp/a",
        "redis://s0 s1",
        "s0 redis://s1",
        "redis://:two secret words@s1",
        "redis://s0 redis://",
        "redis://s0 http://s1",
        "redis://s0 redis://:secret@s1:99999",
        "redis://s0 redis://s1?colour=secret",
        "redis://s0 rediss://s1",   /* this program has no TLS */
        "redis://s0 redis+cluster://s1",
        "redis+sentinel://s0/name redis://s1",
        "redis://s0 redis://s1?abstain_ms=-5",
        "redis://s0 redis://s1?abstain_ms=soon",
        "redis://s0 redis://s1?abstain_ms=99999999999999999999",
        "redis://s0?abstain_ms=0 redis://s1?abstain_ms=5000",
        "/0 /1 /2 /3 /4 /5 /6 /7 /8 /9",
    };
    dlock_error error;
    quorum_begin("...", 1);
    for (size_t i = 0; i < COUNT(urls); i++) {
        if (dlocki_open_in(&fake_kernel, &the_world, urls[i], NULL, &error) != NULL) {
            fail_msg("accepted: %s", urls[i]);
        }
        assert_int_equal(error.code, DLOCK_ARGUMENT);
        check_text(error.text, __FILE__, __LINE__);
        assert_null(strstr(error.text, "secret"));
    }
    assert_null(dlocki_open_in(&fake_kernel, &the_world, the_world.url,
                               &(dlock_config){.abstain_ms = -2}, &error));
    assert_mentions(error.text, "abstain_ms");
    assert_null(dlocki_open_in(&fake_kernel, &the_world, the_world.url,
                               &(dlock_config){.host = "s0"}, NULL));
    assert_null(dlocki_open_in(&fake_kernel, &the_world, "/a /b /a", NULL, &error));
    assert_int_equal(error.node, 2);
    quorum_end();
}

TEST(any_white_space_separates_urls)
{
    quorum_begin("...", 0);
    join(" \"redis://s0 \t valkey://s1:6379\r\nREDIS://s2/0\"\n", NULL);
    assert_int_equal(the_world.resolves, 0);
    holder_in(0, ONCE);
    assert_stored("000");
    quorum_end();
}

/* The model rejects any other password, and that would cost a connection. */
TEST(each_server_gets_its_own_login_and_database)
{
    quorum_begin("...", 0);
    dismiss_judge();
    the_world.user = "me";
    server_at(0)->password = "first";
    server_at(2)->password = "third";
    join("redis://:first@s0/3 redis://s1 redis://me:third@s2?db=5", NULL);
    long_holder_in(0, RENEWED);
    assert_int_equal(several_seen(1, DLOCKI_COMMAND_AUTH), 0);
    assert_int_equal(world_inbox_count(&the_world), 3);
    assert_int_equal(stats_of(the_crowd.factories[0]).disconnects, 0);
    assert_non_null(model_find(on(0), 3, "k", 1));
    assert_non_null(model_find(on(2), 5, "k", 1));
    assert_stored(".0.");
    quorum_end();
}

static void renew_password(char *username, char *password, size_t size, void *user)
{
    (void)username;
    (void)user;
    (void)snprintf(password + 1, size - 1, "-new");
}

TEST(the_login_callback_gets_the_credentials_of_each_server)
{
    quorum_begin("..", 0);
    server_at(0)->password = "a-new";
    server_at(1)->password = "b-new";
    works_again(join("redis://:a@s0 redis://:b@s1", &(dlock_config){.login = renew_password}), "k");
    quorum_end();
}

TEST(the_password_of_the_config_goes_to_all_servers)
{
    quorum_begin("..", 0);
    server_at(0)->password = server_at(1)->password = "common";
    works_again(join("redis://s0 redis://:old@s1", &(dlock_config){.password = "common"}), "k");
    quorum_end();
}

TEST(an_error_names_a_server_that_failed)
{
    quorum_begin("...", 1);
    server_at(1)->password = server_at(2)->password = "secret";
    for (int killed = 0; killed <= 1; killed++) {
        struct call *call = ask_for(0, ONCE);
        assert_fails(BOUND, call, killed ? DLOCK_UNREACHABLE : DLOCK_REFUSED);
        const dlock_error *why = dlock_why(&call->lock);
        assert_in_range(why->node, 1, 2);
        assert_mentions(why->text, server_at(why->node)->name);
        assert_int_equal(why->os_errno, killed ? ECONNREFUSED : 0);
        strike(".kk");
        run(RECONNECT);
    }
    quorum_end();
}

TEST(one_server_under_two_names_is_refused)
{
    quorum_begin("..k", 1);
    world_switches(on(1))->run_id = world_switches(on(0))->run_id;
    for (int i = 0; i < 2; i++) {
        struct call *call = ask_for(0, PATIENT);
        assert_fails(RECONNECT, call, DLOCK_REFUSED);
        assert_mentions(dlock_why(&call->lock)->text, "same");
    }
    quorum_end();
}

/* The two servers would be a majority for each of these calls. */
TEST(no_call_reaches_a_server_after_two_names_were_found_to_be_one_server)
{
    dlock_factory *factory = quorum_begin("...", 1);
    world_switches(on(1))->run_id = world_switches(on(0))->run_id;
    struct call *call = ask_for(0, ONCE);
    assert_fails(RECONNECT, call, DLOCK_REFUSED);
    assert_stored("...");
    strike("h.h");
    const int asks = seen_count(ASK);

    dlock_error error;
    assert_false(dlock_break(factory, "k", 0, &error));
    assert_int_equal(error.code, DLOCK_REFUSED);
    assert_false(dlock_inspect(factory, "k", 0, NULL, &error));
    assert_mentions(error.text, "same");
    call = ask_for(0, ONCE);
    assert_fails(SETTLE, call, DLOCK_REFUSED);
    assert_stored("h.h");
    assert_int_equal(seen_count(ASK), asks);
    quorum_end();
}

TEST(a_name_that_leads_to_another_of_the_servers_for_a_while_only_loses_its_vote)
{
    dlock_factory *factory = quorum_begin("...", 1);
    works_again(factory, "k");
    const char *own = world_switches(on(2))->run_id;
    world_switches(on(2))->run_id = world_switches(on(0))->run_id;
    several_cut(2, ANY_SIDE);
    holder_in(0, RENEWED);
    assert_stored("00.");
    works_again(factory, "a");
    world_switches(on(2))->run_id = own;
    run(LEASE / 2);
    assert_stored("000");
    quorum_end();
}

TEST(a_redirect_is_not_followed)
{
    quorum_begin("...", 0);
    join("redis://s0 redis://s1", NULL);
    several_answer(1, ASK, "-MOVED 7629 s2:6379\r\n");
    struct call *call = ask_for(0, ONCE);
    assert_fails(SETTLE, call, DLOCK_REFUSED);
    assert_int_equal(server_at(2)->connects, 0);
    quorum_end();
}

TEST(several_holders_adopt_and_jobs_are_rejected)
{
    dlock_factory *factory = quorum_begin("...", 1);
    dlock_lock *lock = new_handle();
    assert_no(dlock_acquire(factory, lock, "k", WITH(.holders = 2)), lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(factory, lock, "k", WITH(.holders = DLOCK_SHARED)), lock,
              DLOCK_ARGUMENT);
    assert_no(dlock_adopt(factory, lock, "k", GHOST, ONCE), lock, DLOCK_ARGUMENT);
    assert_int_equal(the_world.connects, 0);
    assert_yes(dlock_acquire(factory, lock, "k", WITH(.holders = 1)), lock);
    assert_no(dlock_once_begin(lock, "v1", 0) != -1, lock, DLOCK_ARGUMENT);
    assert_mentions(dlock_why(lock)->text, "quorum");
    quorum_end();
}

TEST(a_server_counts_only_if_its_replicas_confirm)
{
    quorum_begin("...", 0);
    join(NULL, &(dlock_config){.replicas = 1});
    world_switches(on(2))->replicas = 1;
    struct call *call = ask_for(0, WITH(.fail_open = true));
    assert_fails(SETTLE, call, DLOCK_UNREACHABLE);
    world_switches(on(1))->replicas = 1;
    holder_in(0, ONCE);
    assert_stored(".00");
    quorum_end();
}

/* ------------------------------------------------------------------------------------- restarts */

TEST(restarted_servers_grant_nothing_while_an_earlier_lease_may_run)
{
    for (int offset = 0; offset < UPTIME_STEP; offset += 190) {
        quorum_begin(".....", 2);
        run(offset);
        struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = ABSTAIN});
        dismiss_judge();
        strike("y.y.y");
        int64_t restarted = the_world.now;
        run(500);
        struct call *call = ask_for(1, ONCE);
        assert_fails(SETTLE, call, DLOCK_UNREACHABLE);
        assert_mentions(dlock_why(&call->lock)->text, "abstain_ms");
        call = waiting_in(1, PATIENT);
        assert_succeeds(ABSTAIN + UPTIME_STEP + RECONNECT, call);
        assert_true(call->told_at >= restarted + ABSTAIN);
        assert_int_equal(holder->lost, 1);
        quorum_end();
    }
}

/* Redis subtracts whole seconds, so the uptime can be almost a second too long. */
TEST(the_uptime_is_rounded_down)
{
    quorum_begin("...", 1);
    run(UPTIME_STEP - 1);
    strike("yyy");
    run(ABSTAIN - PAUSE);
    struct call *call = ask_for(0, ONCE);
    assert_fails(SETTLE, call, DLOCK_UNREACHABLE);
    run(2 * UPTIME_STEP);
    holder_in(0, ONCE);
    quorum_end();
}

/* The clocks of all servers were ahead by this much at their start, and have been set right. */
static void begin_with_negative_uptime(int64_t seconds, int64_t abstain_ms)
{
    quorum_begin("yyy", 0);
    dismiss_judge();
    for (int i = 0; i < 3; i++) {
        world_switches(on(i))->started_us += seconds * 1000000;
    }
    join(NULL, &(dlock_config){.abstain_ms = abstain_ms});
}

static const int64_t clock_steps[] = {1, 7200, INT32_MAX, INT64_C(200) * 365 * 86400};

TEST(a_negative_uptime_does_not_matter_without_abstaining)
{
    for (size_t i = 0; i < COUNT(clock_steps); i++) {
        begin_with_negative_uptime(clock_steps[i], DLOCK_NO_ABSTAIN);
        holder_in(0, ONCE);
        quorum_end();
    }
}

TEST(a_server_with_a_negative_uptime_abstains_and_its_clock_is_blamed)
{
    for (size_t i = 0; i < COUNT(clock_steps); i++) {
        begin_with_negative_uptime(clock_steps[i], 0);
        struct call *call = ask_for(0, ONCE);
        assert_fails(SETTLE, call, DLOCK_UNREACHABLE);

        char rest[64];
        (void)snprintf(rest, sizeof rest, "abstains for %lld s more (abstain_ms).",
                       (long long)clock_steps[i] + (ABSTAIN + UPTIME_STEP) / 1000);
        assert_mentions(dlock_why(&call->lock)->text, "clock was set back");
        assert_mentions(dlock_why(&call->lock)->text, rest);
        quorum_end();
    }
}

/* Clients that connected before the step still lock there, perhaps for hours. */
TEST(a_negative_uptime_is_no_outage)
{
    begin_with_negative_uptime(7200, 0);
    for (int64_t wait_ms = 0; wait_ms < 4 * RECONNECT; wait_ms += 170) {
        strike(wait_ms < 2 * RECONNECT ? "..." : "..k");
        struct call *call = ask_for(0, WITH(.wait_ms = wait_ms, .fail_open = true));
        assert_fails(wait_ms + RECONNECT, call, DLOCK_UNREACHABLE);
    }
    quorum_end();
}

TEST(a_wait_outlasts_a_negative_uptime)
{
    begin_with_negative_uptime(5, 0);
    struct call *call = ask_for(0, PATIENT);
    assert_succeeds(5000 + ABSTAIN + UPTIME_STEP + RECONNECT, call);
    assert_true(call->told_at >= WORLD_START + 5000 + ABSTAIN);
    quorum_end();
}

TEST(a_restarted_minority_stores_nothing_and_is_not_flooded)
{
    dlock_factory *factory = quorum_begin("yy...", 1);
    for (int i = 0; i < 50; i++) {
        works_again(factory, "k");
    }
    holder_in(0, ONCE);
    assert_stored("..000");
    assert_in_range(server_at(0)->connects, 1, 5);
    quorum_end();
}

TEST(a_dead_minority_is_not_flooded_with_connections)
{
    dlock_factory *factory = quorum_begin("kk...", 1);
    while (the_world.now < WORLD_START + 500) {
        works_again(factory, "k");
    }
    assert_in_range(server_at(0)->connects, 1, 6);
    quorum_end();
}

TEST(one_server_ignores_a_time_to_abstain)
{
    quorum_begin("yy", 0);
    dismiss_judge();
    join("redis://s0?abstain_ms=5000", NULL);
    struct call *call = ask_for(0, PATIENT);
    assert_succeeds(DLOCKI_PUT_BACK_MS + SETTLE, call);
    assert_true(dlock_extend(&call->lock, AGES));
    quorum_end();
}

TEST(the_config_or_a_url_sets_the_time_to_abstain)
{
    static const struct {
        const char *url;
        int64_t configured, expected;
    } scenes[] = {
        {"redis://s0 redis://s1", DLOCK_NO_ABSTAIN, 0},
        {"redis://s0 redis://s1", LEASE, LEASE},
        {"redis://s0?abstain_ms=0 redis://s1", 0, 0},
        {"redis://s0 redis://s1?abstain_ms=12000", 0, 12000},
        {"redis://s0 redis://s1?abstain_ms=0", LEASE, LEASE},
        {"redis://s0?abstain_ms=0", 0, 0},
    };
    for (size_t i = 0; i < COUNT(scenes); i++) {
        int64_t expected = scenes[i].expected;
        quorum_begin("yy", 0);
        dismiss_judge();
        join(scenes[i].url, &(dlock_config){.abstain_ms = scenes[i].configured});
        struct call *call = ask_for(0, PATIENT);
        assert_succeeds(expected > 0 ? expected + UPTIME_STEP + RECONNECT : SETTLE, call);
        assert_true(call->told_at >= WORLD_START + expected);
        assert_int_equal(dlock_extend(&call->lock, AGES), expected == 0);
        quorum_end();
    }
}

TEST(no_lease_may_be_longer_than_the_time_to_abstain)
{
    dlock_factory *factory = quorum_begin("...", 1);
    dlock_lock *lock = new_handle();
    assert_no(dlock_acquire(factory, lock, "k", &(dlock_options){.expiry_ms = ABSTAIN + 1}), lock,
              DLOCK_ARGUMENT);
    assert_mentions(dlock_why(lock)->text, "abstain_ms");
    assert_yes(dlock_acquire(factory, lock, "k", NULL), lock);
    assert_no(dlock_extend(lock, ABSTAIN + 1), lock, DLOCK_ARGUMENT);
    assert_yes(dlock_extend(lock, ABSTAIN), lock);
    quorum_end();
}

TEST(release_after_may_exceed_the_time_to_abstain_but_adds_no_validity)
{
    static const char *const faults[] = {"kk.", "ss.", "kkk"};
    for (size_t i = 0; i < 2 * COUNT(faults); i++) {
        dlock_lock *lock = &quorum_holder("...", WITH(.auto_renew = i % 2))->lock;
        strike(faults[i / 2]);
        assert_no(dlock_release_after(lock, 10 * ABSTAIN), lock, DLOCK_UNREACHABLE);
        strike("+++");
        run(LEASE / 4 + RECONNECT);
        assert_in_range(dlock_remaining_ms(lock), 1, LEASE);
        assert_yes(dlock_extend(lock, 0), lock);
        assert_in_range(dlock_remaining_ms(lock), 1, LEASE);
        assert_yes(dlock_release_after(lock, 10 * ABSTAIN), lock);
        assert_false(dlock_is_acquired(lock));
        run(9 * ABSTAIN);
        assert_stored("000");
        run(ABSTAIN);
        quorum_end();
    }
}

TEST(a_server_that_hides_its_uptime_does_not_count)
{
    static const char *const replies[] = {
        "-NOPERM no permissions to run the 'info' command\r\n",
        "-ERR unknown command 'INFO'\r\n",
        "$0\r\n\r\n",
        "$-1\r\n",
        ":86400\r\n",
        "$69\r\nrun_id:ffffffffffffffffffffffffffffffffffffffff\r\nuptime_in_seconds:-x\r\n",
        "$18\r\nuptime_in_seconds:\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        quorum_begin("..", 1);
        several_answer(1, REQUEST_INFO_SERVER, replies[i])->times = 0;
        struct call *call = ask_for(0, ONCE);
        assert_false(within(BOUND, call));
        assert_int_equal(dlock_why(&call->lock)->node, 1);
        quorum_end();
    }
}

/* ---------------------------------------------------------------------------- inspect and break */

TEST(inspect_shows_the_holder_and_its_label)
{
    dlock_info info;
    quorum_begin(".....", 2);
    set_clocks("01234");
    strike("k....");
    struct call *holder = holder_in(0, WITH(.label = "nightly"));
    waiting_in(1, PATIENT);
    assert_true(dlock_inspect(holder->factory, "k", 0, &info, NULL));
    assert_true(info.held && !info.foreign);
    assert_string_equal(info.label, "nightly");
    assert_mentions(info.owner, holder->factory->id);
    assert_in_range(info.remaining_ms, dlock_remaining_ms(&holder->lock), LEASE);
    assert_true(info.fence >= holder->fence);
    assert_int_equal(info.waiters, 1);
    assert_int_equal(info.holders, 1);
    assert_int_equal(info.seat, -1);
    assert_true(dlock_inspect_seat(holder->factory, "k", 0, 0, &info, NULL));
    assert_int_equal(info.seat, 0);
    assert_false(dlock_inspect_seat(holder->factory, "k", 0, 1, &info, NULL));
    quorum_end();
}

TEST(a_key_without_an_expiry_is_shown_as_such_and_is_not_broken)
{
    dlock_factory *factory = quorum_begin("h..", 1);
    dlock_info info;
    dlock_error error;
    for (int i = 1; i < 3; i++) {
        world_hold(on(i), "k", MODEL_NEVER);
    }
    assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
    assert_true(info.foreign);
    assert_int_equal(info.remaining_ms, -1);
    assert_false(dlock_break(factory, "k", 0, &error));
    assert_int_equal(error.code, DLOCK_REFUSED);
    strike(".dd");
    quorum_end();
}

/* A server without the key has no owner either, and is no vote for a value that is empty. */
TEST(an_empty_value_does_not_outvote_the_holder)
{
    dlock_factory *factory = quorum_begin("..khh", 1);
    struct world *first = on(0);
    model_set(first, first->database, "k", 1, "", AGES);

    dlock_info info;
    assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
    assert_false(info.foreign);
    quorum_end();
}

TEST(inspect_and_break_need_replies_from_a_majority)
{
    static const struct {
        const char *servers;
        bool held;
        int code;
    } scenes[] = {
        {".....", false, DLOCK_OK},          {"hh...", false, DLOCK_OK},
        {"....h", false, DLOCK_OK},          {"..hhh", true, DLOCK_OK},
        {"ks...", false, DLOCK_OK},          {"kshhh", true, DLOCK_OK},
        {"kk..h", true, DLOCK_OK},           {"..hh", true, DLOCK_OK},
        {"kkkhh", false, DLOCK_UNREACHABLE}, {"..sss", false, DLOCK_UNREACHABLE},
        {"rrr..", false, DLOCK_REFUSED},
    };
    for (size_t i = 0; i < COUNT(scenes); i++) {
        dlock_factory *factory = quorum_begin(scenes[i].servers, 1);
        bool breaks = scenes[i].code == DLOCK_OK && letters(scenes[i].servers, "h") > 0;
        dlock_error error;
        set_distances(&"01234"[5 - the_world.server_count], 1);
        assert_int_equal(dlock_inspect(factory, "k", 0, NULL, &error), scenes[i].held);
        assert_int_equal(error.code, scenes[i].code);
        assert_int_equal(dlock_break(factory, "k", 0, &error), breaks);
        assert_int_equal(error.code, scenes[i].code);
        assert_true(!breaks || letters(stored("k"), "h") == 0);
        assert_in_range(the_world.now - WORLD_START, 0, 2 * BOUND);
        quorum_end();
    }
}

TEST(break_notifies_the_holder_and_hands_the_lock_over)
{
    struct call *holder = quorum_holder(".....", RENEWED);
    outlast_short_hold();
    struct call *waiter = waiting_in(1, PATIENT);
    dismiss_judge();
    assert_true(dlock_break(join(NULL, NULL), "k", 0, NULL));
    assert_succeeds(SETTLE, waiter);
    assert_true(waiter->fence > holder->fence);
    assert_int_equal(holder->lost, 1);
    assert_mentions(dlock_why(&holder->lock)->text, "by force");
    assert_stored("11111");
    quorum_end();
}

TEST(a_server_command_goes_to_the_first_server)
{
    char reply[64];
    assert_true(
        dlock_server_command(quorum_begin("...", 1), "TIME", NULL, reply, sizeof reply, NULL));
    assert_mentions(reply, "1700000000");
    assert_int_equal(several_seen(0, DLOCKI_COMMAND_QUERY), seen_count(DLOCKI_COMMAND_QUERY));
    quorum_end();
}

/* ---------------------------------------------------------------------------- events and memory */

struct events {
    char of_locks[32];     /* the first letter of each kind, and 'E' for RENEWED */
    char of_servers[6];    /* the last of each server */
    uint64_t fence;
};

static void record_event(const dlock_event *event, void *user)
{
    struct events *events = user;
    char letter = " CDWANERLM"[event->kind];
    if (event->key == NULL) {
        assert_in_range(event->node, 0, 4);
        events->of_servers[event->node] = letter;
    } else {
        assert_true(strlen(events->of_locks) + 1 < sizeof events->of_locks);
        events->of_locks[strlen(events->of_locks)] = letter;
        events->fence = letter == 'A' ? event->fence : events->fence;
    }
}

TEST(stats_and_events_count_each_lock_once)
{
    static struct events events;
    quorum_begin("...k.", 0);
    set_distances("01203", 1);
    dlock_factory *factory = join(NULL, &(dlock_config){.on_event = record_event, .user = &events});
    struct call *holder = long_holder_in(0, RENEWED);
    assert_false(within(SETTLE, ask_for(0, ONCE)));
    struct call *waiter = waiting_in(0, PATIENT);
    assert_int_equal(stats_of(factory).held, 1);
    assert_int_equal(stats_of(factory).pending, 1);
    run(LEASE / 2);
    assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);
    assert_hands_over(2 * SETTLE, holder, waiter);
    run(LEASE);
    assert_string_equal(events.of_locks, "AENWEEERAL");
    assert_string_equal(events.of_servers, "CCCDC");
    assert_int_equal(events.fence, waiter->fence);
    dlock_stats expected = {
        .acquired = 2, .handed_over = 1, .not_acquired = 1, .released = 1, .lost = 1, .renewed = 4};
    dlock_stats stats = stats_of(factory);
    assert_memory_equal(&stats, &expected, offsetof(dlock_stats, undone));
    assert_int_equal(stats.held + stats.pending, 0);
    quorum_end();
}

static struct {
    int calls, fail_at, blocks;
} heap;

static void *heap_alloc(size_t size, void *user)
{
    (void)user;
    heap.blocks += ++heap.calls != heap.fail_at;
    return heap.calls != heap.fail_at ? malloc(size) : NULL;
}

static void heap_free(void *block, void *user)
{
    (void)user;
    heap.blocks--;
    free(block);
}

static const dlock_config counted = {.alloc = heap_alloc, .free = heap_free};

TEST(any_allocation_may_fail)
{
    for (heap.fail_at = 1; heap.fail_at <= heap.calls + 1; heap.fail_at++) {
        static dlock_lock lock;
        dlock_error error;
        heap.calls = 0;
        quorum_begin("...", 1);
        dlock_factory *factory =
            dlocki_open_in(&fake_kernel, &the_world, the_world.url, &counted, &error);
        if (factory != NULL && !dlock_acquire(factory, &lock, "k", WITH(.fail_open = true))) {
            error = *dlock_why(&lock);
        } else if (factory != NULL) {
            (void)dlock_inspect(factory, "k", 0, NULL, &error);
        }
        assert_int_equal(error.code, heap.calls >= heap.fail_at ? DLOCK_MEMORY : DLOCK_OK);
        dlock_close(factory);
        assert_int_equal(heap.blocks, 0);
        quorum_end();
    }
}

TEST(memory_is_reused_however_a_call_ends)
{
    memset(&heap, 0, sizeof heap);
    quorum_begin("...", 0);
    dlock_factory *factory = join(NULL, &counted);
    dlock_lock *lock = new_handle();
    for (int i = 0; i < 10; i++) {
        heap.calls = i == 3 ? 0 : heap.calls;
        works_again(factory, "k");
        assert_false(dlock_acquire_start(factory, lock, "k", ONCE, NULL, NULL));
        hold(factory, lock);
        assert_no(dlock_acquire(factory, lock, "k", ONCE), lock, DLOCK_ARGUMENT);
        dlock_forget(lock);
        assert_no(dlock_acquire(factory, lock, "k", ONCE), lock, DLOCK_BUSY);
        assert_true(dlock_break(factory, "k", 0, NULL));
        hold(factory, lock);
        strike("kk.");
        assert_no(dlock_release(lock), lock, DLOCK_UNREACHABLE);
        memset(lock, 0, sizeof *lock);
        strike("++.");
        run(2 * LEASE);
    }
    assert_int_equal(heap.calls, 0);
    quorum_end();
    assert_int_equal(heap.blocks, 0);
}

TEST(close_releases_within_its_time_limit_although_servers_hang)
{
    quorum_begin(".....", 1);
    struct call *holder = holder_in(0, RENEWED);
    struct call *waiter = waiting_in(0, PATIENT);
    strike("sb...");
    world_close(&the_world, holder->factory);
    the_crowd.factories[0] = NULL;
    assert_false(dlock_is_acquired(&holder->lock));
    assert_fails(0, waiter, DLOCK_CANCELLED);
    assert_stored("hh...");
}

static void replicas_begin(void)
{
    quorum_begin("...", 0);
    join(NULL, &(dlock_config){.replicas = 1, .replicas_timeout_ms = 1000});
    for (int i = 0; i < 3; i++) {
        world_switches(on(i))->replicas = 1;
    }
    works_again(the_crowd.factories[0], "k");
    run(SETTLE);
}

TEST(blocked_waits_are_no_outage_of_a_quorum)
{
    replicas_begin();
    struct fault *fault = world_fault(&the_world, FAULT_DELAY, DLOCKI_COMMAND_WAIT);
    fault->delay_ms = 1000;
    fault->times = 3;
    struct call *call = ask_for(0, WITH(.wait_ms = 150, .fail_open = true));
    assert_fails(200, call, DLOCK_UNREACHABLE);
    run(1000);
    quorum_end();
}

TEST(a_quorum_that_denies_wait_refuses_the_lock)
{
    replicas_begin();
    world_answer(&the_world, DLOCKI_COMMAND_WAIT, "-NOPERM no wait\r\n")->times = 0;
    struct call *call = ask_for(0, WITH(.wait_ms = 60000, .fail_open = true));
    assert_fails(SETTLE, call, DLOCK_REFUSED);
    assert_mentions(dlock_why(&call->lock)->text, "WAIT");
    run(SETTLE);
    assert_stored("...");
    quorum_end();
}

int main(void)
{
    return run_suite();
}
