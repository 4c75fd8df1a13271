#include "stress/mutex/faults/clocks.h"

#include "tests/harness/servers/servers.h"

bool clocks_open(struct clocks *clocks, int count)
{
    bool good = tempdir_make("clock", clocks->directory);
    for (int i = 0; good && i < count; i++) {
        good = wall_clock_open(&clocks->each[i], clocks->directory, i);
    }

    clocks->count = count;
    for (int server = 0; good && server < CLOCKS_MAX; server++) {
        clocks->under[server] = clocks->each[server % count].under;
    }
    return good;
}

void clocks_close(struct clocks *clocks)
{
    tempdir_remove(clocks->directory);
}

bool clocks_set_back(struct clocks *clocks, int64_t step_us, int fastest)
{
    for (int rank = 0; rank < clocks->count; rank++) {
        struct wall_clock *clock = &clocks->each[(fastest + rank) % clocks->count];
        int64_t skew_us = clock->shift_us == 0 ? step_us * rank / clocks->count : 0;
        if (!wall_clock_shift(clock, -step_us - skew_us)) {
            return false;
        }
    }
    return true;
}
