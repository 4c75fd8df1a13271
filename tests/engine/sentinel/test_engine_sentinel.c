/* Whole calls where a sentinel says which server is the master: two hosts have the same data, as if
 * a replica missed nothing, and one of them is the master. */
#include "tests/engine/sentinel/finding_the_master.h"
#include "tests/engine/sentinel/following_failovers.h"
#include "tests/engine/sentinel/repeated_searches.h"
#include "tests/engine/sentinel/locks_after_failover.h"
#include "tests/engine/sentinel/parked_sockets.h"

TEST(a_lock_without_a_lease_is_renewed_across_a_failover)
{
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "k", &(dlock_options){0});
    crowd_run(crowd, 99);
    assert_int_equal(world->addresses[0].connects, 1);
    crowd_run(crowd, 60000);
    assert_int_equal(world->addresses[0].connects, 2);

    move_to(world, 1);
    world_cut(world, ON_COMMANDS, NULL);
    world_cut(world, ON_INBOX, NULL);
    crowd_run(crowd, 120000);
    assert_int_equal(world->addresses[1].connects, 2);
    assert_yes(dlock_release(&call->lock), &call->lock);
    crowd_close(crowd);
}

int main(void)
{
    return run_suite();
}
