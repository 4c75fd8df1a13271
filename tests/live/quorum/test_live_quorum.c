/* Locks on a quorum of five real servers. */
#define DLOCK_TLS
#include "tests/harness/library.h"
#include "tests/harness/servers/nodes.h"
#include "tests/harness/servers/servers.h"

#include "tests/live/ways.h"

#include <pthread.h>

enum { SERVERS = 5, LONG_MS = 600000, WORKERS = 4, ROUNDS = 30 };

static const dlock_options lease = {.expiry_ms = LONG_MS};
static const dlock_options waits = {.expiry_ms = LONG_MS, .wait_ms = LONG_MS};

/* Each test runs in a process of its own. None waits for a timeout: a call that waited for a
 * stopped server would end at the watchdog, and a slow machine changes no result. */
static dlock_config config = {
    .connect_timeout_ms = LONG_MS, .command_timeout_ms = LONG_MS, .abstain_ms = DLOCK_NO_ABSTAIN};
static struct nodes servers;
static dlock_factory *factory;
static dlock_lock lock;

static void must(bool done)
{
    if (!done) {
        fail_msg("%s", servers.why);
    }
}

static void begin(struct nodes_plan plan)
{
    watchdog(90);
    plan.servers = SERVERS;
    must(nodes_open(&servers, &plan));
    config.tls_ca_file = plan.tls ? servers.authority : NULL;
    factory = open_factory(servers.url, &config);
}

static void reopen(const char *url)
{
    dlock_close(factory);
    factory = open_factory(url, &config);
}

static void end(void)
{
    dlock_close(factory);
    nodes_close(&servers);
}

/* The sum of the replies of the servers that run. */
static int total(const char *command)
{
    int sum = 0;
    for (int i = 0; i < SERVERS; i++) {
        char text[32] = "";
        must(!member_is_up(&servers.members[i]) ||
             nodes_ask(&servers, i, text, sizeof text, command));
        sum += atoi(text);
    }
    return sum;
}

static void loop_until_total(const char *command, int sum)
{
    while (total(command) != sum) {
        (void)loop_for(factory, 10);
    }
}

static void restart(int server)
{
    member_kill(&servers.members[server]);
    must(nodes_begin(&servers, server) && nodes_settle(&servers, LONG_MS));
}

static void use_all_verbs(void)
{
    static uint64_t fence;
    static dlock_lock second;
    for (BOTH(way)) {
        assert_yes(way->acquire(factory, &lock, "k", &waits), &lock);
        assert_true(dlock_fence(&lock) > fence);
        fence = dlock_fence(&lock);
        assert_true(total("EXISTS k") >= 3);
        assert_no(way->acquire(factory, &second, "k", &lease), &second, DLOCK_BUSY);
        assert_yes(way->extend(factory, &lock, 2 * LONG_MS), &lock);
        assert_true(dlock_remaining_ms(&lock) > LONG_MS);
        assert_yes(way->release(factory, &lock), &lock);
        loop_until_total("EXISTS k", 0);
    }
}

TEST(all_verbs_work_while_three_servers_run)
{
    begin((struct nodes_plan){0});
    use_all_verbs();
    member_freeze(&servers.members[0]);
    member_kill(&servers.members[3]);
    use_all_verbs();
    member_kill(&servers.members[0]);
    member_kill(&servers.members[4]);
    assert_no(dlock_acquire(factory, &lock, "k", &lease), &lock, DLOCK_UNREACHABLE);
    assert_in_range(dlock_why(&lock)->node, 0, SERVERS - 1);
    assert_false(member_is_up(&servers.members[dlock_why(&lock)->node]));
    restart(0);
    restart(3);
    restart(4);
    assert_yes(dlock_acquire(factory, &lock, "k", &waits), &lock);
    end();
}

TEST(one_quorum_can_mix_tls_unix_sockets_and_passwords)
{
    char url[3 * NODES_URL_MAX];
    char secure[NODES_URL_MAX];
    begin((struct nodes_plan){.tls = true, .password = "secret"});
    use_all_verbs();
    must(nodes_ask(&servers, 0, NULL, 0, "ACL SETUSER own on >other ~* &* +@all"));
    socket_url(servers.members[0].socket, url);
    (void)sprintf(url + strlen(url), "?user=own&password=other %s",
                  nodes_url_of(&servers, 1, secure));
    reopen(url);
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    assert_int_equal(total("EXISTS k"), 2);
    end();
}

TEST(tls_files_and_the_name_in_the_config_apply_to_all_servers)
{
    char url[2 * NODES_URL_MAX];
    dlock_error error;
    begin((struct nodes_plan){.tls = true});
    assert_null(dlock_open("rediss://a?tls_ca_file=/a rediss://b?tls_ca_file=/b", NULL, &error));
    assert_non_null(strstr(error.text, "same TLS files"));
    (void)sprintf(url, "%s?tls_ca_file=%s", servers.url, servers.authority);
    config.tls_ca_file = NULL;
    reopen(url);
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    config.tls_server_name = "wrong.example";
    reopen(url);
    assert_no(dlock_acquire(factory, &lock, "k", &lease), &lock, DLOCK_REFUSED);
    end();
}

TEST(new_servers_abstain)
{
    begin((struct nodes_plan){0});
    config.abstain_ms = 10 * LONG_MS;
    reopen(servers.url);
    assert_no(dlock_acquire(factory, &lock, "k", &lease), &lock, DLOCK_UNREACHABLE);
    assert_non_null(strstr(dlock_why(&lock)->text, "abstain_ms"));
    config.abstain_ms = 2000;
    reopen(servers.url);
    int64_t began = now_ms();
    for (int i = 0; i < 3; i++) {
        restart(i);
    }
    assert_true(dlock_acquire(factory, &lock, "k",
                              &(dlock_options){.expiry_ms = 2000, .wait_ms = LONG_MS}));
    assert_true(now_ms() - began >= 2000);
    end();
}

TEST(two_databases_of_one_server_are_no_quorum)
{
    char url[NODES_URL_MAX];
    begin((struct nodes_plan){0});
    socket_url(servers.members[0].socket, url);
    (void)sprintf(url + strlen(url), " redis://127.0.0.1:%d/1", servers.members[0].port);
    reopen(url);
    assert_no(dlock_acquire(factory, &lock, "k", &waits), &lock, DLOCK_REFUSED);
    end();
}

/* The order is tested on the virtual clock: a waiter can be overtaken if several servers stall. */
TEST(waiters_are_served_one_by_one_and_a_cancelled_one_leaves)
{
    static struct guest guests[4];
    begin((struct nodes_plan){0});
    (void)total("SET k dl1-00000000000000000000000000000000 PX 600000");
    for (int i = 0; i < 4; i++) {
        assert_true(guest_start(&guests[i], factory, "k", &waits));
        loop_until_total("ZCARD {k}:queue", SERVERS * (i + 1));
    }
    dlock_cancel(&guests[3].lock);
    loop_until_total("ZCARD {k}:queue", SERVERS * 3);
    assert_int_equal(guests[3].code, DLOCK_CANCELLED);
    assert_true(dlock_break(factory, "k", 0, NULL));
    for (int i = 0; i < 3; i++) {
        assert_true(guests_until(guests, 3, i + 1, LONG_MS));
        assert_int_equal(stats_of(factory).held, 1);
        for (struct guest *guest = guests; guest < guests + 3; guest++) {
            if (guest->turn == guests[3].turn + 1 + i) {
                assert_yes(dlock_release(&guest->lock), &guest->lock);
            }
        }
    }
    loop_until_total("EXISTS k {k}:queue", 0);
    end();
}

TEST(the_renewal_thread_regains_restarted_servers_and_reports_a_break)
{
    static struct losses losses;
    dlock_options options = {.expiry_ms = stretched(3000),
                             .wait_ms = LONG_MS,
                             .auto_renew = true,
                             .label = "nightly",
                             .on_lost = count_loss,
                             .user = &losses};
    dlock_info info;
    begin((struct nodes_plan){0});
    member_kill(&servers.members[0]);
    member_kill(&servers.members[1]);
    assert_yes(dlock_acquire(factory, &lock, "k", &options), &lock);
    restart(0);
    restart(1);
    while (total("EXISTS {k}:label") < SERVERS) {
        pause_ms(50);
    }
    assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
    assert_string_equal(info.label, "nightly");
    assert_true(dlock_is_acquired(&lock));
    assert_true(dlock_break(factory, "k", 0, NULL));
    await(&losses.count, 1);
    assert_int_equal(losses.wrong, 0);
    end();
}

static int use_the_parents_lock(void *unused)
{
    (void)unused;
    child_check(!dlock_is_acquired(&lock) && !dlock_release(&lock));
    dlock_close(factory);
    return 0;
}

TEST(a_forked_child_leaves_the_lock_alone_and_close_releases_it)
{
    begin((struct nodes_plan){0});
    int before = descriptors();
    assert_yes(dlock_acquire(factory, &lock, "k", &lease), &lock);
    assert_int_equal(child_wait(child_start(use_the_parents_lock, NULL)), 0);
    assert_yes(dlock_extend(&lock, 0), &lock);
    dlock_close(factory);
    assert_int_equal(total("EXISTS k"), 0);
    factory = open_factory(servers.url, &config);
    assert_int_equal(descriptors(), before);
    end();
}

/* What the lock protects, in shared memory. */
static struct storage {
    atomic_int inside, writes;
    _Atomic uint64_t fence;
} *storage;

static void *write_in_turns(void *user)
{
    for (int i = 0; i < ROUNDS; i++) {
        DLOCK_SCOPED(turn);
        child_check(dlock_acquire(user, &turn, "k", &waits));
        child_check(storage->inside++ == 0);
        child_check(atomic_exchange(&storage->fence, dlock_fence(&turn)) < dlock_fence(&turn));
        pause_ms(1);
        storage->writes++;
        storage->inside--;
    }
    return NULL;
}

static int write_in_threads(void *unused)
{
    (void)unused;
    pthread_t workers[WORKERS];
    dlock_factory *own = dlock_open(servers.url, &config, NULL);
    for (int i = 0; i < WORKERS; i++) {
        child_check(pthread_create(&workers[i], NULL, write_in_turns, own) == 0);
    }
    for (int i = 0; i < WORKERS; i++) {
        pthread_join(workers[i], NULL);
    }
    dlock_close(own);
    return 0;
}

/* Server 0 issues fences that are years ahead of the others. */
TEST(threads_and_processes_take_turns_while_servers_stop)
{
    begin((struct nodes_plan){0});
    storage = shared_memory(sizeof *storage);
    must(nodes_ask(&servers, 0, NULL, 0, "ZADD {k}:fence 8000000000000000 f"));
    pid_t children[] = {child_start(write_in_threads, NULL), child_start(write_in_threads, NULL)};
    for (int i = 0; storage->writes < 2 * WORKERS * ROUNDS; i++) {
        struct member *pair[] = {&servers.members[i % SERVERS],
                                 &servers.members[(i + 2) % SERVERS]};
        member_freeze(pair[0]);
        member_freeze(pair[1]);
        pause_ms(40);
        member_thaw(pair[0]);
        member_thaw(pair[1]);
    }
    assert_int_equal(child_wait(children[0]), 0);
    assert_int_equal(child_wait(children[1]), 0);
    assert_int_equal(total("EXISTS k {k}:queue"), 0);
    end();
}

int main(void)
{
    return run_side_by_side(3);
}
