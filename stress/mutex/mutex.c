/* mutex - many processes, a few locks, a Redis and everything that can go wrong with it: was mutual
 * exclusion ever broken?
 *
 * Every process takes locks of dlock.h and, inside, reads and writes what the lock is there to
 * protect. Beside it stand a witness in shared memory, who sees who is inside, and the tapes on
 * which everybody notes what happened. A nemesis stops and kills processes, servers and
 * connections meanwhile. The verdict is made from the tapes when all is over. */
#include "stress/mutex/outcome.h"
#include "stress/mutex/run.h"
#include "stress/mutex/settings.h"
#include "stress/mutex/setup.h"
#include "stress/shared/program/program.h"
#include "stress/shared/program/summary.h"

int main(int argc, char **argv)
{
    int status;
    keep_complaints();
    if (!read_settings(argc, argv, &status)) {
        return status == GOOD ? GOOD : abandon(status);
    }
    crew_watch();
    bool ran = prepare();
    if (ran) {
        announce();
        ran = run_processes();
    }
    tidy_up();
    status = run.crew.interrupted != 0 ? SIGNALLED + run.crew.interrupted : COULD_NOT_RUN;
    return end_with(ran ? say_verdict() : abandon(status));
}
