/* The proxy: as the nemesis uses it, and each of its faults alone. */
#ifndef STRESS_NEMESIS_PROXY_H
#define STRESS_NEMESIS_PROXY_H

#include "dlock.h"
#include "build/generated/lua.h"
#include "stress/shared/servers/detour.h"
#include "stress/shared/servers/proxy.h"
#include "tests/stress/nemesis/world.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* ---------------------------------------------------------------------- the nemesis's proxy */

static dlock_factory *open_diverted(const char *url, const dlock_config *config)
{
    nemesis_divert(world.nemesis, &(struct work){.url = url});
    return dlock_open(url, config, NULL);
}

static const dlock_config patient = {.connect_timeout_ms = LIMIT_MS,
                                     .command_timeout_ms = LIMIT_MS};

/* Each fault of the proxy reaches the library in a process that was diverted. */
TEST(the_proxy_strikes_through_the_nemesis, WITH_SERVER)
{
    static const struct {
        const char *name;
        int fault;
    } cases[] = {{"proxy-delay", FAULT_PROXY_DELAY},
                 {"proxy-cut", FAULT_PROXY_CUT},
                 {"proxy-drip", FAULT_PROXY_DRIP},
                 {"proxy-swallow", FAULT_PROXY_SWALLOW}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint32_t before = notes_taken();
        open_nemesis(cases[i].name, NULL, 1);
        const dlock_config hasty = {.command_timeout_ms = 20};
        dlock_factory *factory = open_diverted(world.server.url, &hasty);
        int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
        while (notes_taken() == before) {
            assert_true(now_us() < limit);
            (void)dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL);
            step();
        }
        assert_int_equal(world.notes[before].fault, cases[i].fault);
        dlock_close(factory);
        nemesis_calm(world.nemesis);
        factory = open_diverted(world.server.url, &patient);
        assert_true(dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL));
        dlock_close(factory);
        detour_use(-1);
        nemesis_close(world.nemesis);
        world.nemesis = NULL;
    }
}

/* A fault that met nothing is not put down. */
TEST(a_proxy_that_meets_nobody_has_done_nothing, WITH_SERVER)
{
    open_nemesis("proxy-cut", NULL, 1);
    for (int i = 0; i < 2500; i++) {
        step();
    }
    assert_int_equal(notes_taken(), 0);
}

/* -------------------------------------------------------------------------- the proxy itself */

static struct proxy proxy;

static int proxy_setup(void **state)
{
    if (setup(state) != 0 || !proxy_open(&proxy, world.server.url)) {
        return -1;
    }
    detour_use(proxy.door);
    return 0;
}

static redisContext *join_proxy(void)
{
    const struct timeval patience = {LINK_MS / 1000, 0};
    redisContext *link = join(world.server.url);
    assert_true(detour_give(proxy.door, link->fd));
    assert_int_equal(redisSetTimeout(link, patience), REDIS_OK);
    return link;
}

static int proxy_teardown(void **state)
{
    proxy_close(&proxy);
    return teardown(state);
}

#define WITH_PROXY proxy_setup, proxy_teardown

static void give(struct proxy_order what)
{
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    proxy_give(&proxy, &what);
    while (!proxy_obeys(&proxy)) {
        assert_true(now_us() < limit);
        pause_us(200);
    }
}

static void order(enum proxy_fault fault, int share, int64_t least_us, int64_t most_us)
{
    give((struct proxy_order){
        .fault = fault, .share = share, .least_us = least_us, .most_us = most_us, .seed = 1});
}

/* What there is to read within this time; 0 = the end, -1 = nothing. */
static ssize_t hear(redisContext *link, char *text, size_t room, int wait_ms)
{
    struct pollfd look = {.fd = link->fd, .events = POLLIN};
    if (poll(&look, 1, wait_ms) == 0) {
        return -1;
    }
    ssize_t got = recv(link->fd, text, room, MSG_DONTWAIT);
    return got > 0 ? got : 0;
}

static void say(redisContext *link, const char *text)
{
    assert_int_equal(send(link->fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
}

TEST(the_proxy_changes_nothing_by_itself, WITH_PROXY)
{
    enum { SIZE = 3000000 };
    char *big = malloc(SIZE);
    assert_non_null(big);
    for (int i = 0; i < SIZE; i++) {
        big[i] = (char)(i * 7 + i / 251);
    }
    redisContext *link = join_proxy();
    for (int round = 0; round < 3; round++) {
        freeReplyObject(redisCommand(link, "SET big %b", big, (size_t)SIZE));
        redisReply *reply = redisCommand(link, "GET big");
        assert_non_null(reply);
        assert_int_equal(reply->len, SIZE);
        assert_memory_equal(reply->str, big, SIZE);
        freeReplyObject(reply);
    }
    for (int i = 1; i <= 200; i++) {
        redisAppendCommand(link, "INCR count");
    }
    for (int i = 1; i <= 200; i++) {
        redisReply *reply;
        assert_int_equal(redisGetReply(link, (void **)&reply), REDIS_OK);
        assert_int_equal(reply->integer, i);
        freeReplyObject(reply);
    }
    assert_int_equal(proxy_connections(&proxy), 1);
    redisFree(link);
    free(big);
}

TEST(delayed_replies_come_late_and_whole, WITH_PROXY)
{
    char text[64];
    redisContext *link = join_proxy();
    order(PROXY_DELAY, 1000, 60000, 90000);
    for (int i = 0; i < 3; i++) {
        int64_t asked = now_us();
        ask(link, text, "PING");
        assert_string_equal(text, "PONG");
        assert_true(now_us() - asked >= 60000);
    }
    assert_int_equal(proxy_struck(&proxy, PROXY_DELAY), 3);
    /* What is held back comes when that is over. */
    order(PROXY_DELAY, 1000, 600000000, 600000000);
    say(link, "PING\r\n");
    assert_int_equal(hear(link, text, sizeof text, 100), -1);
    order(PROXY_PASS, 0, 0, 0);
    assert_int_equal(hear(link, text, sizeof text, LIMIT_MS), 7);
    assert_memory_equal(text, "+PONG\r\n", 7);
    redisFree(link);
}

TEST(a_cut_leaves_a_part_of_the_reply, WITH_PROXY)
{
    bool seen[7] = {false};
    for (int i = 0; i < 60; i++) {
        struct proxy_order what = {.fault = PROXY_CUT, .share = 1000, .seed = (uint64_t)i};
        char text[64];
        size_t length = 0;
        ssize_t got;
        redisContext *link = join_proxy();
        proxy_give(&proxy, &what);
        while (!proxy_obeys(&proxy)) {
            pause_us(200);
        }
        say(link, "PING\r\n");
        while ((got = hear(link, text + length, sizeof text - length, LIMIT_MS)) > 0) {
            length += (size_t)got;
        }
        assert_int_equal(got, 0);
        assert_in_range(length, 1, 6);
        assert_memory_equal(text, "+PONG\r\n", length);
        seen[length] = true;
        redisFree(link);
        order(PROXY_PASS, 0, 0, 0);
    }
    for (int i = 1; i <= 6; i++) {
        assert_true(seen[i]);
    }
}

TEST(dripping_replies_come_a_byte_at_a_time, WITH_PROXY)
{
    char text[64];
    redisContext *link = join_proxy();
    order(PROXY_DRIP, 1000, 10000, 10000);
    int64_t asked = now_us();
    say(link, "ECHO hello\r\n");
    for (int i = 0; i < 11; i++) {
        assert_int_equal(hear(link, text + i, 1, LIMIT_MS), 1);
        assert_true(now_us() - asked >= (i + 1) * 10000);
        char more;
        if (recv(link->fd, &more, 1, MSG_DONTWAIT | MSG_PEEK) > 0) {   /* we were held up */
            assert_true(now_us() - asked >= (i + 2) * 10000);
        }
    }
    assert_memory_equal(text, "$5\r\nhello\r\n", 11);
    redisFree(link);
}

TEST(swallowed_requests_are_executed, WITH_PROXY)
{
    char text[64];
    redisContext *link = join_proxy();
    redisContext *idle = join_proxy();
    order(PROXY_SWALLOW, 1000, 0, 0);
    say(link, "INCR count\r\n");
    assert_int_equal(hear(link, text, sizeof text, 150), -1);
    expect("GET count", "1");
    say(link, "INCR count\r\n");
    assert_int_equal(hear(link, text, sizeof text, 50), -1);
    expect("GET count", "2");
    order(PROXY_PASS, 0, 0, 0);
    assert_int_equal(hear(link, text, sizeof text, LIMIT_MS), 0);   /* ended, without a byte */
    ask(idle, text, "PING");   /* who has lost nothing goes on */
    assert_string_equal(text, "PONG");
    redisFree(link);
    redisFree(idle);
}

TEST(some_connections_are_struck_and_others_not, WITH_PROXY)
{
    enum { LINKS = 60 };
    redisContext *links[LINKS];
    int struck = 0;
    for (int i = 0; i < LINKS / 2; i++) {
        links[i] = join_proxy();
    }
    order(PROXY_CUT, 500, 0, 0);
    for (int i = LINKS / 2; i < LINKS; i++) {
        links[i] = join_proxy();
    }
    for (int half = 0; half < 2; half++) {
        int before = struck;
        for (int i = half * LINKS / 2; i < (half + 1) * LINKS / 2; i++) {
            redisReply *reply = redisCommand(links[i], "PING");
            struck += reply == NULL ? 1 : 0;
            freeReplyObject(reply);
            redisFree(links[i]);
        }
        assert_in_range(struck - before, LINKS / 2 / 5, LINKS / 2 - LINKS / 2 / 5);
    }
    assert_int_equal(proxy_struck(&proxy, PROXY_CUT), struck);
}

TEST(an_aimed_order_drops_one_reply_of_its_kind, WITH_PROXY)
{
    dlock_factory *factory = dlock_open(world.server.url, &patient, NULL);
    dlock_lock lock = DLOCK_INIT;
    give((struct proxy_order){.fault = PROXY_SWALLOW, .aim = PROXY_RELEASE});
    assert_true(dlock_acquire(factory, &lock, "k", NULL));
    assert_int_equal(proxy_hits(&proxy), 0);
    (void)dlock_release(&lock);
    assert_int_equal(proxy_lost(&proxy, PROXY_RELEASE), 1);
    assert_int_equal(proxy_lost(&proxy, PROXY_GRANT), 0);
    expect("EXISTS k", "0");

    give((struct proxy_order){.fault = PROXY_SWALLOW, .aim = PROXY_GRANT});
    expect("SET busy other", "OK");
    assert_false(dlock_acquire(factory, &lock, "busy", NULL));
    assert_int_equal(proxy_lost(&proxy, PROXY_GRANT), 0);
    assert_true(dlock_acquire(factory, &lock, "k", &(dlock_options){.wait_ms = LIMIT_MS}));
    assert_int_equal(proxy_lost(&proxy, PROXY_GRANT), 1);
    assert_int_equal(proxy_hits(&proxy), 2);
    dlock_close(factory);
}

/* Only the reply to the script says whether a lock was granted or released. */
TEST(only_replies_that_did_something_count_as_lost, WITH_PROXY)
{
    dlock_factory *factory = dlock_open(world.server.url, &patient, NULL);
    dlock_lock lock = DLOCK_INIT;
    char text[64];
    assert_true(dlock_acquire(factory, &lock, "k", NULL) && dlock_release(&lock));
    dlock_close(factory);
    redisContext *link = join_proxy();
    const struct {
        const char *script;
        char owner;
        uint64_t grants;
        uint64_t releases;
    } steps[] = {{DLOCKI_LUA_RELEASE_SHA1, 'a', 0, 0},
                 {DLOCKI_LUA_ACQUIRE_SHA1, 'a', 1, 0},
                 {DLOCKI_LUA_ACQUIRE_SHA1, 'b', 1, 0},
                 {DLOCKI_LUA_RELEASE_SHA1, 'b', 1, 0},
                 {DLOCKI_LUA_RELEASE_SHA1, 'a', 1, 1}};
    ask(link, text, "PING");
    order(PROXY_SWALLOW, 1000, 0, 0);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        int done = 0;
        (void)snprintf(text, sizeof text, "dl1-%031d%c", 0, steps[i].owner);
        redisAppendCommand(link, "INCR number");   /* its reply looks like a grant */
        redisAppendCommand(link, "EVALSHA %s 3 k q f %s 60000", steps[i].script, text);
        uint64_t before = proxy_struck(&proxy, PROXY_SWALLOW);
        assert_int_equal(redisBufferWrite(link, &done), REDIS_OK);
        for (int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
             proxy_struck(&proxy, PROXY_SWALLOW) == before; pause_us(200)) {
            assert_true(now_us() < limit);
        }
        give((struct proxy_order){.aim = PROXY_GRANT});   /* the proxy has counted by then */
        assert_int_equal(proxy_lost(&proxy, PROXY_GRANT), steps[i].grants);
        assert_int_equal(proxy_lost(&proxy, PROXY_RELEASE), steps[i].releases);
    }
    redisFree(link);
}

/* A minority's lost reply is masked by the other servers. */
TEST(a_quorum_loses_a_grant_only_with_a_majority, WITH_PROXY)
{
    static struct nodes nodes;
    char url[NODES_URL_MAX + 16];
    char text[64];
    dlock_lock lock = DLOCK_INIT;
    assert_true(nodes_open(&nodes, &(struct nodes_plan){.servers = 3}));
    (void)snprintf(url, sizeof url, "%s?abstain_ms=0", nodes.url);
    proxy_close(&proxy);
    assert_true(proxy_open(&proxy, url));
    detour_use(proxy.door);
    dlock_factory *factory = dlock_open(url, &patient, NULL);
    for (int busy = 2; busy >= 0; busy -= 2) {
        /* On a slow machine, the servers may not answer within the time for one call. */
        for (int i = 0; i == 0 || (busy == 0 && proxy_lost(&proxy, PROXY_GRANT) == 0); i++) {
            assert_true(i < 100);
            (void)snprintf(text, sizeof text, "k%d-%d", busy, i);
            for (int node = 0; node < busy; node++) {
                assert_true(nodes_ask(&nodes, node, NULL, 0, "SET %s other", text));
            }
            give((struct proxy_order){.fault = PROXY_SWALLOW, .aim = PROXY_GRANT});
            if (dlock_acquire(factory, &lock, text, NULL)) {
                (void)dlock_release(&lock);
            }
        }
        give((struct proxy_order){.aim = PROXY_GRANT});
        assert_int_equal(proxy_lost(&proxy, PROXY_GRANT) > 0, busy == 0);
    }
    dlock_close(factory);
    nodes_close(&nodes);
}

/* The client accepts any certificate, so the proxy must check the one of the server. */
TEST(the_proxy_reads_tls_and_checks_the_server, WITH_PROXY)
{
    static struct nodes nodes;
    char url[2 * NODES_URL_MAX];
    dlock_config config = patient;
    dlock_lock lock = DLOCK_INIT;
    assert_true(nodes_open(&nodes, &(struct nodes_plan){.servers = 1, .tls = true}));
    (void)snprintf(url, sizeof url, "%s?tls_ca_file=%s", nodes.url, nodes.authority);
    proxy_close(&proxy);
    assert_true(link_prepare_tls(url) && proxy_open(&proxy, url));
    detour_use(proxy.door);
    config.tls_insecure = true;
    dlock_factory *factory = dlock_open(url, &config, NULL);
    give((struct proxy_order){.fault = PROXY_SWALLOW, .aim = PROXY_RELEASE});
    assert_true(dlock_acquire(factory, &lock, "k", NULL));
    (void)dlock_release(&lock);
    assert_int_equal(proxy_lost(&proxy, PROXY_RELEASE), 1);
    dlock_close(factory);

    config.tls_server_name = "another.invalid";
    factory = dlock_open(url, &config, NULL);
    assert_non_null(factory);
    assert_false(dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL));
    dlock_close(factory);
    nodes_close(&nodes);
}

TEST(what_a_sentinel_sends_is_spared, WITH_PROXY)
{
    char text[64];
    redisContext *link = join_proxy();
    order(PROXY_SWALLOW, 1000, 0, 0);
    ask(link, text, "SENTINEL MASTER name");
    ask(link, text, "PING");
    assert_string_equal(text, "PONG");
    redisFree(link);
}

TEST(a_dead_server_still_refuses_connections, WITH_PROXY)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    int error = 0;
    int closed = socket(AF_INET, SOCK_STREAM, 0);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(closed, (struct sockaddr *)&address, length), 0);
    assert_int_equal(getsockname(closed, (struct sockaddr *)&address, &length), 0);
    assert_int_equal(detour_connect(fd, (struct sockaddr *)&address, length), -1);
    length = sizeof error;
    error = errno;
    if (error == EINPROGRESS) {
        assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length), 0);
    }
    assert_int_equal(error, ECONNREFUSED);
    close(fd);
    close(closed);
}

static void note_answer(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    *(int *)user = answer;
}

static void run_for(dlock_factory *factory, int wait_ms)
{
    struct pollfd look = {.fd = dlock_fd(factory), .events = POLLIN};
    (void)poll(&look, 1, wait_ms);
    dlock_process(factory);
}

TEST(a_held_grant_outlasts_other_orders, WITH_PROXY)
{
    dlock_factory *factory = dlock_open(world.server.url, &patient, NULL);
    dlock_lock lock = DLOCK_INIT;
    int answer = -1;
    give((struct proxy_order){.fault = PROXY_DELAY, .aim = PROXY_GRANT, .most_us = 500000});
    int64_t began = now_us();
    assert_true(dlock_fd(factory) >= 0);
    assert_true(dlock_acquire_start(factory, &lock, "k", NULL, note_answer, &answer));
    while (proxy_hits(&proxy) == 0 && answer < 0) {
        run_for(factory, 10);
    }
    order(PROXY_PASS, 0, 0, 0);
    give((struct proxy_order){.fault = PROXY_PASS, .aim = PROXY_GRANT});
    while (answer < 0) {
        run_for(factory, 10);
    }
    assert_int_equal(answer, 1);
    assert_true(now_us() - began >= 500000);
    dlock_close(factory);
}

TEST(the_gate_holds_an_acquire_until_it_opens, WITH_PROXY)
{
    dlock_factory *factory = dlock_open(world.server.url, &patient, NULL);
    dlock_lock lock = DLOCK_INIT;
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    assert_true(dlock_acquire(factory, &lock, "j", NULL) && dlock_release(&lock));

    give((struct proxy_order){.gate = PROXY_GATE_CLOSE, .most_us = LIMIT_MS * INT64_C(1000)});
    int answer = -1;
    assert_true(dlock_fd(factory) >= 0);
    assert_true(dlock_acquire_start(factory, &lock, "k", NULL, note_answer, &answer));
    run_for(factory, 50);

    redisContext *link = join_proxy();
    char text[64];
    ask(link, text, "EXISTS k");   /* other commands pass; the proxy has read the acquire by then */
    assert_string_equal(text, "0");
    redisFree(link);

    give((struct proxy_order){.gate = PROXY_GATE_OPEN});
    while (answer < 0) {
        assert_true(now_us() < limit);
        run_for(factory, 10);
    }
    assert_true(proxy_passed_late(&proxy, PROXY_GRANT));
    assert_false(proxy_passed_late(&proxy, PROXY_EXTEND));
    dlock_close(factory);
}

TEST(a_switch_is_delayed_but_not_a_promotion, WITH_PROXY)
{
    redisContext *link = join_proxy();
    char text[64];
    ask(link, text, "SUBSCRIBE +switch-master");
    ask(link, text, "SUBSCRIBE +promoted-slave");
    proxy_delay_switches(&proxy, LIMIT_MS * INT64_C(2000));

    expect("PUBLISH +promoted-slave x", "1");
    assert_true(hear(link, text, sizeof text, LIMIT_MS) > 0);
    assert_false(proxy_delayed_a_switch(&proxy));

    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    expect("PUBLISH +switch-master x", "1");
    while (!proxy_delayed_a_switch(&proxy)) {
        assert_true(now_us() < limit);
        pause_us(200);
    }
    order(PROXY_PASS, 0, 0, 0);
    assert_int_equal(hear(link, text, sizeof text, 50), -1);
    redisFree(link);
}

TEST(a_lost_hand_off_ends_its_connection_late, WITH_PROXY)
{
    static const char hand_off[] = "g dl1-0123456789abcdef0123456789abcdef 7 8";
    static const char hint[] = "h a-key-whose-name-is-longer-than-any-owner";
    redisContext *inbox = join_proxy();
    redisContext *sender = join_proxy();
    void *message = NULL;
    freeReplyObject(redisCommand(inbox, "SUBSCRIBE inbox"));
    give((struct proxy_order){.fault = PROXY_CUT, .aim = PROXY_HAND_OFF, .most_us = 50000});

    freeReplyObject(redisCommand(sender, "PUBLISH inbox %s", hint));
    assert_int_equal(redisGetReply(inbox, &message), REDIS_OK);
    freeReplyObject(message);

    int64_t began = now_us();
    freeReplyObject(redisCommand(sender, "PUBLISH inbox %s", hand_off));
    assert_int_equal(redisGetReply(inbox, &message), REDIS_ERR);
    assert_int_equal(inbox->err, REDIS_ERR_EOF);
    assert_true(now_us() - began >= 50000);
    assert_int_equal(proxy_hits(&proxy), 1);

    redisFree(inbox);
    redisFree(sender);
}

static long resident_kb(pid_t pid)
{
    char path[64];
    long pages = 0;
    snprintf(path, sizeof path, "/proc/%d/statm", (int)pid);
    FILE *in = fopen(path, "r");
    assert_non_null(in);
    assert_int_equal(fscanf(in, "%*d %ld", &pages), 1);
    fclose(in);
    return pages * sysconf(_SC_PAGESIZE) / 1024;
}

TEST(what_nobody_reads_is_not_kept_in_the_proxy, WITH_PROXY)
{
    enum { SIZE = 20000000, ASKED = 5 };
    static char text[1 << 20];
    int64_t all = 0;
    char *big = calloc(1, SIZE);
    assert_non_null(big);
    redisContext *direct = join(world.server.url);
    freeReplyObject(redisCommand(direct, "SET big %b", big, (size_t)SIZE));
    redisFree(direct);
    free(big);
    redisContext *link = join_proxy();
    long before_kb = resident_kb(proxy.pid);
    for (int i = 0; i < ASKED; i++) {
        say(link, "GET big\r\n");
    }
    pause_us(300000);
    assert_true(resident_kb(proxy.pid) - before_kb < 10000);
    int64_t expected = ASKED * (INT64_C(20000000) + (int64_t)strlen("$20000000\r\n\r\n"));
    while (all < expected) {
        ssize_t got = hear(link, text, sizeof text, LIMIT_MS);
        assert_true(got > 0);
        all += got;
    }
    assert_int_equal(all, expected);
    assert_true(resident_kb(proxy.pid) - before_kb < 10000);
    redisFree(link);
}

TEST(without_a_server_the_proxy_hangs_up, WITH_PROXY)
{
    char text[64];
    redisContext *before = join_proxy();
    server_crash(&world.server);
    assert_int_equal(hear(before, text, sizeof text, LIMIT_MS), 0);
    redisFree(before);
}

/* What the server says last is told, although it has hung up, and late, if late is the order. */
TEST(the_last_words_of_the_server_are_told, WITH_PROXY)
{
    static const enum proxy_fault faults[] = {PROXY_PASS, PROXY_DELAY, PROXY_DRIP};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        char text[64];
        size_t length = 0;
        ssize_t got;
        redisContext *link = join_proxy();
        order(faults[i], 1000, 20000, 20000);
        say(link, "PING\r\nQUIT\r\n");
        while ((got = hear(link, text + length, sizeof text - length, LIMIT_MS)) > 0) {
            length += (size_t)got;
        }
        assert_int_equal(got, 0);
        assert_int_equal(length, 12);
        assert_memory_equal(text, "+PONG\r\n+OK\r\n", 12);
        redisFree(link);
    }
}

/* And so are those of a client. */
TEST(the_last_words_of_a_client_are_told, WITH_PROXY)
{
    for (int i = 0; i < 50; i++) {
        redisContext *link = join_proxy();
        say(link, "INCR count\r\n");
        redisFree(link);
    }
    char text[64] = "";
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (strcmp(text, "50") != 0) {
        assert_true(now_us() < limit);
        redisContext *direct = join(world.server.url);
        ask(direct, text, "GET count");
        redisFree(direct);
    }
}

TEST(connections_come_and_go, WITH_PROXY)
{
    order(PROXY_CUT, 300, 0, 0);
    for (int i = 0; i < 2000; i++) {
        redisContext *link = join_proxy();
        if (i % 3 != 0) {
            freeReplyObject(redisCommand(link, "PING"));
        }
        redisFree(link);
    }
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (proxy_connections(&proxy) > 0) {
        assert_true(now_us() < limit);
        pause_us(1000);
    }
    order(PROXY_PASS, 0, 0, 0);
    redisContext *link = join_proxy();
    char text[64];
    ask(link, text, "PING");
    redisFree(link);
}

/* Waiting costs nothing: neither a client that waits nor a server that has stopped nor bytes that
 * are held back keep the proxy busy. */
static int64_t processor_us(pid_t pid)
{
    clockid_t clock;
    struct timespec used = {0, 0};
    assert_int_equal(clock_getcpuclockid(pid, &clock), 0);
    clock_gettime(clock, &used);
    return used.tv_sec * INT64_C(1000000) + used.tv_nsec / 1000;
}

TEST(the_proxy_sleeps_while_nothing_happens, WITH_PROXY)
{
    char text[64];
    redisContext *link = join_proxy();
    redisContext *gone = join_proxy();
    order(PROXY_DELAY, 1000, 600000000, 600000000);
    say(link, "PING\r\n");
    say(gone, "QUIT\r\n");
    say(gone, "PING\r\n");
    pause_us(100000);
    int64_t used = processor_us(proxy.pid);
    pause_us(500000);
    assert_true(processor_us(proxy.pid) - used < 100000);
    assert_int_equal(hear(link, text, sizeof text, 0), -1);
    redisFree(link);
    redisFree(gone);
}

#endif /* STRESS_NEMESIS_PROXY_H */
