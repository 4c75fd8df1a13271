/* Faults that strike a single server. */
#ifndef STRESS_NEMESIS_SERVER_H
#define STRESS_NEMESIS_SERVER_H

#include "tests/stress/nemesis/world.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

static bool server_stands(void *argument)
{
    (void)argument;
    return state_of(world.server.pid) == 'T';
}

TEST(the_server_is_stopped_and_goes_on, WITH_SERVER)
{
    open_nemesis("stop-server", NULL, 1);
    for (int i = 0; i < 2; i++) {
        drive_until(server_stands, NULL);
        const struct fault_note *note = drive(notes_taken() + 1);
        assert_int_equal(note->fault, FAULT_STOP_SERVER);
        assert_int_equal(note->process, -1);
        assert_true(note->to - note->from >= 50000);
        assert_int_not_equal(state_of(world.server.pid), 'T');
        expect("PING", "PONG");
    }
    nemesis_close(world.nemesis);
    world.expiry_ms = 60000;
    open_nemesis("stop-server", NULL, 1);
    drive_until(server_stands, NULL);
    nemesis_calm(world.nemesis);
    assert_null(nemesis_trouble(world.nemesis));
    expect("PING", "PONG");
}

static bool server_is_down(void *argument)
{
    (void)argument;
    return world.server.pid == 0;
}

TEST(a_restart_keeps_the_data_and_a_loss_does_not, WITH_SERVER)
{
    open_nemesis("restart-server", NULL, 1);
    for (int i = 0; i < 3; i++) {
        char run[32];
        snprintf(run, sizeof run, "%d", i);
        expect(i == 0 ? "SET run 0" : i == 1 ? "SET run 1" : "SET run 2", "OK");
        pid_t pid = world.server.pid;
        const struct fault_note *note = drive(notes_taken() + 1);
        assert_int_equal(note->fault, FAULT_RESTART_SERVER);
        assert_int_not_equal(world.server.pid, pid);
        expect("GET run", run);
    }
    nemesis_close(world.nemesis);
    open_nemesis("lose-server", NULL, 1);
    assert_int_equal(drive(notes_taken() + 1)->fault, FAULT_LOSE_SERVER);
    expect("DBSIZE", "0");
    expect("SET run again", "OK");
    drive_until(server_is_down, NULL);
    nemesis_calm(world.nemesis);
    expect("DBSIZE", "0");
}

/* A child that counts on the server: the first beats are the last number that was acknowledged, the
 * second how often one came again. */
static void count_on_the_server(void)
{
    char why[256];
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        while (getppid() == parent) {
            redisContext *link = link_open(world.server.url, LINK_MS, why, sizeof why);
            redisReply *reply;
            while (link != NULL && (reply = redisCommand(link, "INCR count")) != NULL) {
                uint64_t last = atomic_load(&world.shared->beats[0]);
                if (reply->type == REDIS_REPLY_INTEGER) {
                    bool grows = (uint64_t)reply->integer > last;
                    atomic_fetch_add(&world.shared->beats[1], grows ? 0 : 1);
                    atomic_store(&world.shared->beats[0], (uint64_t)reply->integer);
                }
                freeReplyObject(reply);
            }
            if (link != NULL) {
                redisFree(link);
            }
            pause_us(1000);
        }
        _exit(1);
    }
    assert_true(pid > 0);
    atomic_store(&world.shared->places[0].pid, pid);
}

TEST(a_restart_loses_nothing_that_was_acknowledged, WITH_SERVER)
{
    count_on_the_server();
    open_nemesis("restart-server", NULL, 7);
    for (uint32_t i = 1; i <= 6; i++) {
        int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
        uint64_t counted = atomic_load(&world.shared->beats[0]);
        while (atomic_load(&world.shared->beats[0]) < counted + 20) {
            assert_true(now_us() < limit);
            pause_us(1000);
        }
        drive(i);
    }
    assert_int_equal(atomic_load(&world.shared->beats[1]), 0);
}

static bool has_ended(redisContext *link)
{
    struct pollfd look = {.fd = link->fd, .events = POLLIN};
    char byte;
    return poll(&look, 1, 0) == 1 && recv(link->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) <= 0;
}

static bool both_have_ended(void *argument)
{
    redisContext **links = argument;
    return has_ended(links[0]) && has_ended(links[1]);
}

TEST(clients_are_killed_but_only_our_own, WITH_SERVER)
{
    static const char *const names[] = {"nemesis-test", "nemesis-test", "nemesis-test-2",
                                        "a-nemesis-test"};
    redisContext *links[4];
    char text[64];
    for (int i = 0; i < 4; i++) {
        char command[64];
        links[i] = join(world.server.url);
        snprintf(command, sizeof command, "CLIENT SETNAME %s", names[i]);
        ask(links[i], text, command);
        assert_string_equal(text, "OK");
    }
    ask(links[1], text, "SUBSCRIBE inbox");
    open_nemesis("kill-clients", NULL, 3);
    drive_until(both_have_ended, links);
    assert_int_equal(world.notes[0].fault, FAULT_KILL_CLIENTS);
    uint32_t notes = notes_taken();
    for (int i = 0; i < 700; i++) {
        step();
    }
    assert_int_equal(notes_taken(), notes);   /* nobody was there to be struck */
    ask(links[2], text, "PING");
    ask(links[3], text, "PING");
    for (int i = 0; i < 4; i++) {
        redisFree(links[i]);
    }
}

TEST(scripts_are_flushed_and_keys_stay, WITH_SERVER)
{
    expect("SET key value", "OK");
    expect("EVAL redis.call('PING') 0", "(nil)");
    open_nemesis("script-flush", NULL, 1);
    assert_int_equal(drive(1)->fault, FAULT_SCRIPT_FLUSH);
    nemesis_calm(world.nemesis);
    redisContext *link = join(world.server.url);
    redisReply *reply = redisCommand(link, "INFO memory");
    assert_non_null(strstr(reply->str, "number_of_cached_scripts:0"));
    freeReplyObject(reply);
    redisFree(link);
    expect("GET key", "value");
}

TEST(all_keys_are_flushed, WITH_SERVER)
{
    expect("SET key value", "OK");
    open_nemesis("flushall", NULL, 1);
    assert_int_equal(drive(1)->fault, FAULT_FLUSHALL);
    nemesis_calm(world.nemesis);
    expect("DBSIZE", "0");
}

TEST(clients_are_paused_and_go_on, WITH_SERVER)
{
    char text[64];
    bool held_up = false;
    open_nemesis("client-pause", NULL, 1);
    redisContext *link = join(world.server.url);
    for (uint32_t count = 1; count <= 4; count++) {
        while (notes_taken() < count) {
            step();
            int64_t asked = now_us();
            redisAppendCommand(link, "INCR count");
            int done = 0;
            while (done == 0) {
                assert_int_equal(redisBufferWrite(link, &done), REDIS_OK);
            }
            struct pollfd look = {.fd = link->fd, .events = POLLIN};
            bool late = poll(&look, 1, 15) == 0;
            held_up = held_up || late;
            while (late && poll(&look, 1, 0) == 0) {
                assert_true(now_us() - asked < LIMIT_MS * INT64_C(1000));
                step();
            }
            redisReply *reply;
            assert_int_equal(redisGetReply(link, (void **)&reply), REDIS_OK);
            freeReplyObject(reply);
        }
        assert_int_equal(world.notes[count - 1].fault, FAULT_CLIENT_PAUSE);
        /* Once it is over, it is over. */
        int64_t asked = now_us();
        ask(link, text, "INCR count");
        assert_true(now_us() - asked < 1000000);
    }
    assert_true(held_up);
    redisFree(link);
}

#endif /* STRESS_NEMESIS_SERVER_H */
