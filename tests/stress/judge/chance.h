/* The random numbers of this suite. */
#ifndef STRESS_JUDGE_CHANCE_H
#define STRESS_JUDGE_CHANCE_H

#include "tests/harness/random.h"

#include <stdlib.h>

static uint64_t seed;

static int64_t below(int64_t most)
{
    return (int64_t)(random_next(&seed) % (uint64_t)most);
}

static int setup(void **state)
{
    const char *one = getenv("DLOCK_SEED");
    (void)state;
    seed = one != NULL && *one != 0 ? strtoull(one, NULL, 10) : 1;
    return 0;
}

#endif /* STRESS_JUDGE_CHANCE_H */
