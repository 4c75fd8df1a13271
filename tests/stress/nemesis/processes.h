/* Faults that stop or kill a holder or a waiter. */
#ifndef STRESS_NEMESIS_PROCESSES_H
#define STRESS_NEMESIS_PROCESSES_H

#include "tests/stress/nemesis/world.h"

#include <signal.h>
#include <sys/wait.h>

static bool one_stands(void *argument)
{
    int *process = argument;
    for (*process = 0; *process < PLACES; ++*process) {
        pid_t pid = atomic_load(&world.shared->places[*process].pid);
        if (pid > 0 && state_of(pid) == 'T') {
            return true;
        }
    }
    return false;
}

/* Answers for how long the process stood, in microseconds. */
static int64_t stop_of(int victim)
{
    int process;
    drive_until(one_stands, &process);
    assert_int_equal(process, victim);
    uint64_t beats = atomic_load(&world.shared->beats[victim]);
    uint32_t notes = notes_taken();
    const struct fault_note *note = drive(notes + 1);
    assert_int_equal(note->process, victim);
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (atomic_load(&world.shared->beats[victim]) < beats + 3) {
        assert_true(now_us() < limit);
        pause_us(1000);
    }
    return note->to - note->from;
}

TEST(a_holder_is_stopped_for_longer_than_a_lease, WITH_SERVER)
{
    one_of_each();
    open_nemesis("stop-holder", NULL, 1);
    for (int i = 0; i < 3; i++) {
        assert_true(stop_of(1) > EXPIRY_MS * 1000);
    }
    assert_int_equal(world.notes[0].fault, FAULT_STOP_HOLDER);
}

TEST(a_waiter_is_stopped_and_goes_on, WITH_SERVER)
{
    one_of_each();
    open_nemesis("stop-waiter", NULL, 1);
    for (int i = 0; i < 3; i++) {
        stop_of(2);
    }
    assert_int_equal(world.notes[0].fault, FAULT_STOP_WAITER);
}

/* Stopping takes a moment, and whoever has left meanwhile is no holder. */
TEST(who_was_struck_is_where_it_was_wanted, WITH_SERVER)
{
    int process;
    start_child(3, HOLDING, true);
    open_nemesis("stop-holder", NULL, 1);
    for (uint32_t i = 0; i < 8; i++) {
        uint32_t notes = notes_taken();
        int64_t stood_since = 0;
        while (notes_taken() == notes) {
            bool stands = one_stands(&process);
            stood_since = !stands ? 0 : stood_since == 0 ? now_us() : stood_since;
            if (stands && now_us() - stood_since > EXPIRY_MS * 500) {
                assert_int_equal(atomic_load(&world.shared->places[3].where), HOLDING);
            }
            step();
        }
    }
}

static void one_is_killed(const char *name, int victim, int fault)
{
    int process;
    int status;
    one_of_each();
    open_nemesis(name, NULL, 2);
    drive_until(one_was_killed, &process);
    struct place *place = &world.shared->places[victim];
    assert_int_equal(process, victim);
    assert_int_equal(waitpid(atomic_load(&place->pid), &status, 0), atomic_load(&place->pid));
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    atomic_store(&place->pid, 0);
    assert_int_equal(notes_taken(), 1);
    assert_true(atomic_load(&place->struck) == world.notes[0].from);
    assert_int_equal(world.notes[0].fault, fault);
    assert_int_equal(world.notes[0].process, victim);
    start_child(victim, victim == 1 ? HOLDING : WAITING, false);
    drive(2);   /* the one that takes its place is not spared */
}

TEST(a_holder_is_killed, WITH_SERVER)
{
    one_is_killed("kill-holder", 1, FAULT_KILL_HOLDER);
}

TEST(a_waiter_is_killed, WITH_SERVER)
{
    one_is_killed("kill-waiter", 2, FAULT_KILL_WAITER);
}

/* The process that takes the place of one that was stopped and then killed must not be told to go
 * on for it, nor be harmed; and the stop ends. */
TEST(a_stopped_one_may_be_killed, WITH_SERVER)
{
    int process;
    start_child(1, HOLDING, false);
    open_nemesis("stop-holder", NULL, 1);
    drive_until(one_stands, &process);
    end_child(1);
    start_child(1, OUTSIDE, false);
    pid_t pid = atomic_load(&world.shared->places[1].pid);
    kill(pid, SIGSTOP);   /* by somebody else */
    drive(1);
    assert_int_equal(state_of(pid), 'T');
}

TEST(calm_lets_the_stopped_go_on, WITH_SERVER)
{
    int process;
    world.expiry_ms = 60000;   /* by itself it would stand for longer than that */
    one_of_each();
    open_nemesis("stop-holder", NULL, 1);
    drive_until(one_stands, &process);
    nemesis_calm(world.nemesis);
    assert_int_not_equal(state_of(atomic_load(&world.shared->places[1].pid)), 'T');
    assert_int_equal(notes_taken(), 1);
    for (int i = 0; i < 800; i++) {
        step();
        assert_false(one_stands(&process));   /* nothing begins any more */
    }
}

#endif /* STRESS_NEMESIS_PROCESSES_H */
