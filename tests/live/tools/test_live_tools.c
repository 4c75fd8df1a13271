/* What operators look at and do: dlock_inspect, dlock_break, the counters and the events. */
#define _GNU_SOURCE
#include "tests/live/tools/break.h"
#include "tests/live/tools/callbacks.h"
#include "tests/live/tools/commands.h"
#include "tests/live/tools/common.h"
#include "tests/live/tools/events.h"
#include "tests/live/tools/inspect.h"
#include "tests/live/tools/journal.h"
#include "tests/live/tools/statistics.h"

int main(void)
{
    return run_side_by_side(4);
}
