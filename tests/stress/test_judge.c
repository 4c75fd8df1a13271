/* The judge of the stress test: histories written by hand, good and bad of every kind; random ones
 * of a lock that works, and of locks that are broken on purpose; and its sweeps against a search
 * through every order.
 *
 * DLOCK_SEED=n begins with another seed. */
#include "tests/stress/judge/calls.h"
#include "tests/stress/judge/chance.h"
#include "tests/stress/judge/charges.h"
#include "tests/stress/judge/common.h"
#include "tests/stress/judge/exclusion.h"
#include "tests/stress/judge/faults.h"
#include "tests/stress/judge/fences.h"
#include "tests/stress/judge/idle.h"
#include "tests/stress/judge/ledgers.h"
#include "tests/stress/judge/order.h"
#include "tests/stress/judge/random_histories.h"
#include "tests/stress/judge/reading.h"
#include "tests/stress/judge/search.h"

int main(void)
{
    return run_suite_between(setup, NULL);
}
