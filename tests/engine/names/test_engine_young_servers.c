/* Which young server is the one that has restarted, and may get a lock back? */
#include "tests/engine/names/pods.h"

enum { OLD, NEW };

static struct call *renewing_holder(void)
{
    pods_build(2, 1);
    dns_join("redis://db");
    struct call *holder = holder_in(0, &(dlock_options){.expiry_ms = AGES, .auto_renew = true});
    run(2 * PAUSE);
    return holder;
}

TEST(a_pod_that_returns_at_another_address_gets_the_lock_back)
{
    struct call *holder = renewing_holder();
    several_kill(OLD);
    run(2000);

    name_moves(OLD, NEW);
    several_start(NEW);
    run(4 * PAUSE);
    assert_int_equal(holder->lost, 0);
    assert_string_equal(world_holder(on(NEW), "k"), dlock_owner(&holder->lock));
    pods_end();
}

TEST(a_name_that_leaves_a_working_server_takes_no_lock_along)
{
    struct call *holder = renewing_holder();
    name_moves(OLD, NEW);
    for (int ms = 0; holder->lost == 0; ms += PAUSE) {
        assert_true(ms < 2 * FOLLOWS);
        several_start(NEW);   /* it stays young */
        run(PAUSE);
    }
    assert_string_equal(world_holder(on(NEW), "k"), "");
    pods_end();
}

TEST(a_young_server_gets_the_lock_only_after_a_lookup)
{
    struct call *holder = renewing_holder();
    dns.fails = true;
    several_kill(OLD);
    world_flush(on(OLD));
    several_start(OLD);
    run(4 * PAUSE);
    assert_string_equal(world_holder(on(OLD), "k"), "");

    dns.fails = false;
    run(5 * PAUSE);
    assert_int_equal(holder->lost, 0);
    assert_string_equal(world_holder(on(OLD), "k"), dlock_owner(&holder->lock));
    pods_end();
}

int main(void)
{
    return run_suite();
}
