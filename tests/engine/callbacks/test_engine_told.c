/* Whole calls on a scripted server, by a program that takes its time in its own callbacks: "true"
 * is true at the moment when it is said, and whoever else uses the factory does not wait for that
 * code. The clock is virtual, and moves on by what a callback takes.
 *
 * Built for one thread, so that nobody but the program's own calls can do anything meanwhile. What
 * the factory's threads do is in test_live_told.c. */
#define DLOCK_NO_THREADS
#include "tests/engine/callbacks/late_results.h"
#include "tests/engine/callbacks/blocking_calls.h"
#include "tests/engine/callbacks/backlog.h"
#include "tests/engine/callbacks/chain_reactions.h"
#include "tests/engine/callbacks/renewal_between.h"
#include "tests/engine/callbacks/nested_loops.h"
#include "tests/engine/callbacks/missed_events.h"
#include "tests/engine/callbacks/random_programs.h"

int main(void)
{
    watchdog(120);
    return run_suite();
}
