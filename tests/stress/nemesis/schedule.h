/* Which fault comes when, and when the nemesis gives up. */
#ifndef STRESS_NEMESIS_SCHEDULE_H
#define STRESS_NEMESIS_SCHEDULE_H

#include "tests/stress/nemesis/world.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

TEST(between_storms_there_is_a_lull, WITH_SERVER)
{
    open_nemesis("script-flush", NULL, 1);
    int64_t began = now_us();
    nemesis_step(world.nemesis, began);
    assert_int_equal(notes_taken(), 1);
    for (int i = 0; i < 300; i++) {
        nemesis_step(world.nemesis, began + 8000000 + i * INT64_C(1000));
        pause_us(3000);
    }
    assert_int_equal(notes_taken(), 1);
    nemesis_step(world.nemesis, began + (8000 + 2500 + EXPIRY_MS) * INT64_C(1000));
    assert_int_equal(notes_taken(), 2);
}

TEST(a_seed_repeats_the_choices, WITH_SERVER)
{
    enum { COUNT = 8 };
    int fault[3][COUNT];
    for (int run = 0; run < 3; run++) {
        uint32_t before = notes_taken();
        open_nemesis("script-flush,flushall", NULL, run < 2 ? 5 : 6);
        drive(before + COUNT);
        for (int i = 0; i < COUNT; i++) {
            fault[run][i] = world.notes[before + (uint32_t)i].fault;
        }
        nemesis_close(world.nemesis);
        world.nemesis = NULL;
    }
    assert_memory_equal(fault[0], fault[1], sizeof fault[0]);
    assert_memory_not_equal(fault[0], fault[2], sizeof fault[0]);
}

TEST(each_fault_comes_before_any_is_repeated, WITH_SERVER)
{
    open_nemesis("script-flush,flushall", NULL, 5);
    drive(8);
    for (int i = 0; i < 8; i += 2) {
        assert_int_not_equal(world.notes[i].fault, world.notes[i + 1].fault);
    }
}

/* A fence would fall otherwise, and dlock cannot prevent that. */
TEST(no_clock_is_set_back_just_after_a_loss, WITH_SERVER)
{
    const struct fault_note loss = {.to = now_us() + 200000, .fault = FAULT_FLUSHALL};
    open_nemesis("clock-back", NULL, 1);
    fault_tape_append(&world.tape, &loss);
    assert_true(drive(2)->from > loss.to);
}

TEST(an_exposed_holder_is_stopped_first, WITH_SERVER)
{
    for (int process = 0; process < PLACES; process++) {
        start_child(process, HOLDING, false);
    }
    atomic_store(&world.shared->places[2].exposed, INT64_MAX);
    open_nemesis("stop-holder", NULL, 1);
    int hits = 0;
    for (uint32_t count = 1; count <= 3; count++) {
        hits += drive(count)->process == 2;
    }
    assert_int_equal(hits, 3);
}

/* Answers what the trouble is. */
static const char *drive_into_trouble(void)
{
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (nemesis_trouble(world.nemesis) == NULL) {
        assert_true(now_us() < limit);
        nemesis_step(world.nemesis, now_us());
        pause_us(1000);
    }
    return nemesis_trouble(world.nemesis);
}

TEST(a_server_that_refuses_is_trouble, WITH_SERVER)
{
    expect("ACL SETUSER default -flushall", "OK");
    open_nemesis("flushall", NULL, 1);
    assert_non_null(strstr(drive_into_trouble(), "flushall: the server refuses: NOPERM"));
    assert_int_equal(notes_taken(), 0);
}

TEST(a_server_that_ends_is_trouble, WITH_SERVER)
{
    start_child(1, HOLDING, false);
    open_nemesis("stop-holder", NULL, 1);
    kill(world.server.pid, SIGKILL);
    assert_non_null(strstr(drive_into_trouble(), "the server ended by itself, by signal 9"));
}

/* The proxy's process is whoever is our child and not the server. */
static pid_t other_child(void)
{
    char path[64];
    long pid = 0;
    snprintf(path, sizeof path, "/proc/self/task/%d/children", (int)getpid());
    FILE *in = fopen(path, "r");
    assert_non_null(in);
    while (fscanf(in, "%ld", &pid) == 1 && pid == world.server.pid) {
    }
    fclose(in);
    return (pid_t)pid;
}

TEST(a_proxy_that_ends_is_trouble, WITH_SERVER)
{
    open_nemesis("proxy-cut", NULL, 1);
    kill(other_child(), SIGKILL);
    assert_non_null(strstr(drive_into_trouble(), "the proxy ended by itself, by signal 9"));
}

TEST(without_faults_nothing_happens, WITH_SERVER)
{
    one_of_each();
    open_nemesis("none", NULL, 1);
    for (int i = 0; i < 1000; i++) {
        step();
    }
    assert_int_equal(notes_taken(), 0);
}

#endif /* STRESS_NEMESIS_SCHEDULE_H */
