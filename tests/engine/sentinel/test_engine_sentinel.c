/* Whole calls where a sentinel says which server is the master: two hosts have the same data, as if
 * a replica missed nothing, and one of them is the master. */
#include "tests/engine/sentinel/finding_the_master.h"
#include "tests/engine/sentinel/following_failovers.h"
#include "tests/engine/sentinel/repeated_searches.h"
#include "tests/engine/sentinel/locks_after_failover.h"
#include "tests/engine/sentinel/parked_sockets.h"

int main(void)
{
    return run_suite();
}
