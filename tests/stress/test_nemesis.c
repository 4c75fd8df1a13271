/* The nemesis of the stress program does what it says, and undoes it: each fault against a real
 * server and real processes; its proxy; its throw-away servers; nothing is left behind. */
#define _GNU_SOURCE
#include "tests/stress/nemesis/leftovers.h"
#include "tests/stress/nemesis/list.h"
#include "tests/stress/nemesis/processes.h"
#include "tests/stress/nemesis/proxy.h"
#include "tests/stress/nemesis/schedule.h"
#include "tests/stress/nemesis/sentinels.h"
#include "tests/stress/nemesis/server.h"
#include "tests/stress/nemesis/world.h"

#include <signal.h>
#include <unistd.h>

int main(void)
{
    alarm(WATCHDOG_S);
    signal(SIGPIPE, SIG_IGN);   /* connections break here while they are written to */
    return run_suite();
}
