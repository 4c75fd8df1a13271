/* Locks on a real cluster of three masters and three replicas. */
#define DLOCK_TLS
#include "tests/harness/library.h"
#include "tests/harness/servers/nodes.h"

#include <pthread.h>

enum { HOME = 1, TARGET = 2, HEIR = 4, SLOT = 7629 /* of "k" */, LONG_MS = 120000, WORKERS = 6 };

/* No test waits for a timeout, so a slow machine changes no result. */
static const dlock_config unhurried = {.connect_timeout_ms = 30000, .command_timeout_ms = 30000};
static const dlock_options once = {.expiry_ms = LONG_MS};
static const dlock_options patient = {.expiry_ms = LONG_MS, .wait_ms = LONG_MS};
static const struct nodes_move away = {SLOT, HOME, TARGET};

/* Each test runs in a process of its own. */
static struct nodes nodes;
static dlock_factory *factory;
static dlock_factory *other;
static dlock_lock lock;
static struct guest waiter;

#define assert_done(step) assert_string_equal((step) ? "" : nodes.why, "")

static void begin(struct nodes_plan plan)
{
    char url[NODES_URL_MAX];
    dlock_config config = unhurried;
    plan.masters = 3;
    plan.replicas = 1;
    watchdog(180);
    assert_done(nodes_open(&nodes, &plan));
    config.tls_ca_file = plan.tls ? nodes.authority : NULL;
    factory = open_factory(nodes.url, &config);
    other = open_factory(nodes_url_of(&nodes, 0, url), &config);
}

static int end(void **state)
{
    (void)state;
    dlock_close(factory);
    dlock_close(other);
    nodes_close(&nodes);
    return 0;
}

#define CLUSTERED NULL, end

static const char *reply_of(int node, const char *command)
{
    static char text[4096];
    assert_done(nodes_ask(&nodes, node, text, sizeof text, command));
    return text;
}

/* `factory` holds "k", and `other` waits for it in an event loop. */
static void hold_and_queue(const dlock_options *options)
{
    assert_yes(dlock_acquire(factory, &lock, "k", options), &lock);
    assert_true(guest_start(&waiter, other, "k", &patient));
    while (strcmp(reply_of(HOME, "ZCARD {k}:queue"), "1") != 0) {
        assert_false(guests_until(&waiter, 1, 1, 10));
    }
}

static void check_waiter_holds(int master, uint64_t earlier_fence)
{
    assert_true(guests_until(&waiter, 1, 1, LONG_MS / 2));
    assert_yes(waiter.answer, &waiter.lock);
    assert_string_equal(reply_of(master, "GET k"), dlock_owner(&waiter.lock));
    assert_true(dlock_fence(&waiter.lock) > earlier_fence);
    assert_yes(loop_release(other, &waiter.lock), &waiter.lock);
}

static void hand_over_at(int master)
{
    uint64_t fence = dlock_fence(&lock);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
    check_waiter_holds(master, fence);
}

static void use_keys(dlock_factory *user)
{
    char key[16];
    for (int i = 0; i < 100; i++) {
        (void)snprintf(key, sizeof key, "key%d", i);
        assert_yes(dlock_acquire(user, &lock, key, &once), &lock);
        assert_yes(dlock_release(&lock), &lock);
    }
}

TEST(all_calls_work_with_a_cluster_url_and_with_a_plain_one, CLUSTERED)
{
    char text[4096];
    dlock_info info;
    begin((struct nodes_plan){0});
    use_keys(factory);
    use_keys(other);
    assert_in_range(stats_of(factory).commands, 200, 210);   /* few redirects */
    assert_no(dlock_acquire(other, &lock, "a}b", &patient), &lock, DLOCK_REFUSED);
    assert_true(dlock_server_command(factory, "CLUSTER INFO", NULL, text, sizeof text, NULL));
    assert_non_null(strstr(text, "cluster_state:ok"));
    hold_and_queue(&(dlock_options){.expiry_ms = LONG_MS, .label = "mine"});
    assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
    assert_string_equal(info.label, "mine");
    assert_int_equal(info.waiters, 1);
    assert_true(dlock_break(factory, "k", 0, NULL));
    check_waiter_holds(HOME, info.fence);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_int_equal(stats_of(other).handed_over, 1);
}

TEST(tls_and_the_password_go_to_every_node, CLUSTERED)
{
    begin((struct nodes_plan){.tls = true, .password = "secret"});
    use_keys(other);
    hold_and_queue(&once);
    assert_done(nodes_move_begin(&nodes, &away) && nodes_move_end(&nodes, &away));
    hand_over_at(TARGET);
    dlock_close(other);
    other = open_factory(nodes.url, &unhurried);   /* without the authority */
    assert_no(dlock_acquire(other, &lock, "k", &once), &lock, DLOCK_REFUSED);
}

TEST(nodes_may_hide_their_endpoints_and_their_map, CLUSTERED)
{
    NEEDS_REDIS("7.0", "which has cluster-preferred-endpoint-type");
    begin((struct nodes_plan){.settings = "cluster-preferred-endpoint-type unknown-endpoint"});
    use_keys(factory);
    for (int i = 0; i < nodes.count; i++) {
        reply_of(i, "ACL SETUSER default -cluster");
    }
    use_keys(other);
}

TEST(a_lock_is_extended_and_released_while_its_keys_are_on_two_masters, CLUSTERED)
{
    static const char *const keys[] = {"k", "{k}:label", "{k}:queue"};
    begin((struct nodes_plan){0});
    hold_and_queue(&(dlock_options){.expiry_ms = LONG_MS, .label = "mine"});
    uint64_t fence = dlock_fence(&lock);
    assert_done(nodes_move_begin(&nodes, &away));
    for (size_t i = 0; i < COUNT(keys); i++) {
        assert_int_equal(nodes_move_key(&nodes, &away, keys[i]), 1);
        assert_yes(dlock_extend(&lock, 0), &lock);
    }
    assert_yes(dlock_release(&lock), &lock);
    assert_done(nodes_move_end(&nodes, &away));
    check_waiter_holds(TARGET, fence);
}

TEST(the_renewal_thread_follows_the_slot_and_hears_of_a_break_there, CLUSTERED)
{
    static struct losses losses;
    dlock_options options = {
        .expiry_ms = 15000, .auto_renew = true, .on_lost = count_loss, .user = &losses};
    begin((struct nodes_plan){0});
    assert_yes(dlock_acquire(factory, &lock, "k", &options), &lock);
    assert_done(nodes_move_begin(&nodes, &away) && nodes_move_end(&nodes, &away));
    while (stats_of(factory).renewed == 0 || reply_of(TARGET, "PUBSUB CHANNELS")[0] == '\0') {
        assert_true(dlock_is_acquired(&lock));
        pause_ms(50);
    }
    assert_true(dlock_break(other, "k", 0, NULL));
    await(&losses.count, 1);
}

TEST(a_sharers_extend_waits_until_the_slot_has_moved, CLUSTERED)
{
    static struct told told;
    begin((struct nodes_plan){0});
    hold_and_queue(&(dlock_options){.expiry_ms = LONG_MS, .holders = DLOCK_SHARED});
    assert_done(nodes_move_begin(&nodes, &away));
    assert_int_equal(nodes_move_key(&nodes, &away, "k"), 1);
    assert_true(dlock_extend_start(&lock, 0, tell, &told));
    /* Redis 6.2 first redirects to the target, which then gives this error. */
    while (strstr(reply_of(HOME, "INFO errorstats"), "TRYAGAIN") == NULL &&
           strstr(reply_of(TARGET, "INFO errorstats"), "TRYAGAIN") == NULL) {
        loop_for(factory, 10);
        assert_int_equal(told.count, 0);
    }
    assert_done(nodes_move_end(&nodes, &away));
    loop_until(factory, &told.count, 1);
    assert_yes(told.answer, &lock);
    hand_over_at(TARGET);
}

TEST(a_lock_survives_its_master_even_if_the_url_names_no_other_node, CLUSTERED)
{
    char url[64];
    begin((struct nodes_plan){0});
    (void)snprintf(url, sizeof url, "redis+cluster://127.0.0.1:%d", nodes.members[HOME].port);
    dlock_close(factory);
    factory = open_factory(url, &unhurried);
    hold_and_queue(&(dlock_options){.expiry_ms = LONG_MS, .auto_renew = true});
    while (strcmp(reply_of(HEIR, "DBSIZE"), "3") != 0) {
        pause_ms(10);
    }
    member_kill(&nodes.members[HOME]);
    assert_false(guests_until(&waiter, 1, 1, 300));
    assert_done(nodes_failover(&nodes, HEIR, "TAKEOVER"));
    assert_int_equal(nodes_await(&nodes, SLOT, HOME, LONG_MS), HEIR);
    hand_over_at(HEIR);
}

/* A node gives a planned failover up after five seconds. */
static void fail_over(void)
{
    do {
        (void)nodes_failover(&nodes, HEIR, "");
    } while (nodes_await(&nodes, SLOT, HOME, 10000) != HEIR);
}

TEST(a_lock_survives_a_planned_failover_and_the_removal_of_the_old_master, CLUSTERED)
{
    begin((struct nodes_plan){0});
    hold_and_queue(&once);
    fail_over();
    assert_done(nodes_settle(&nodes, LONG_MS));
    reply_of(HOME, "CLUSTER RESET SOFT");
    hand_over_at(HEIR);
    use_keys(factory);
}

static struct {
    atomic_bool over;
    atomic_int inside;
    atomic_int rounds;
    atomic_int faults;
    _Atomic uint64_t fence;
} contest;

static void *compete(void *user)
{
    while (!contest.over) {
        dlock_lock own = DLOCK_INIT;
        bool good = dlock_acquire(user, &own, "k", &patient);
        if (good) {
            good = ++contest.inside == 1 &&
                   atomic_exchange(&contest.fence, dlock_fence(&own)) < dlock_fence(&own);
            pause_ms(2);
            contest.inside--;
            good = dlock_release(&own) && good;
        }
        if (!good) {
            print_error("two holders, a smaller fence or an error: %s\n", dlock_why(&own)->text);
            contest.faults++;
        }
        contest.rounds++;
    }
    return NULL;
}

static void await_rounds(void)
{
    for (int wanted = contest.rounds + 2 * WORKERS; contest.rounds < wanted;) {
        pause_ms(5);
    }
}

TEST(threads_exclude_each_other_through_a_failover_and_moves, CLUSTERED)
{
    pthread_t workers[WORKERS];
    bool moved = true;
    begin((struct nodes_plan){0});
    for (int i = 0; i < WORKERS; i++) {
        assert_int_equal(pthread_create(&workers[i], NULL, compete, i % 2 ? factory : other), 0);
    }
    await_rounds();
    fail_over();
    for (int i = 0; i < 4 && moved; i++) {
        struct nodes_move move = {SLOT, i % 2 ? TARGET : HEIR, i % 2 ? HEIR : TARGET};
        await_rounds();
        moved = nodes_move_begin(&nodes, &move);
        do {
            pause_ms(10);
        } while (moved && nodes_move_key(&nodes, &move, NULL) > 0);
        moved = moved && nodes_move_end(&nodes, &move) && nodes_settle(&nodes, LONG_MS);
    }
    contest.over = true;
    for (int i = 0; i < WORKERS; i++) {
        pthread_join(workers[i], NULL);
    }
    assert_done(moved);
    assert_int_equal(contest.faults, 0);
}

int main(void)
{
    return run_side_by_side(4);
}
