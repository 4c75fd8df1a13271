/* Sentinels and masters whose connections are costly to replace. */
#include "tests/engine/sentinel/sentinels.h"
#include "tests/harness/scripted/fake_tls.h"

static struct call *tls_holder(int64_t lease_ms)
{
    struct crowd *crowd = begin();
    with_fake_tls(crowd->factories[0]);
    const dlock_options renewed = {.expiry_ms = lease_ms, .auto_renew = true};
    struct call *holder = crowd_take(crowd, 0, "k", &renewed);

    outlast_short_hold();
    the_tls.handshakes = 0;
    return holder;
}

TEST(sentinels_that_stall_get_no_new_handshake)
{
    struct call *holder = tls_holder(30000);
    for (int i = 0; i < SENTINELS; i++) {
        sentinel(i)->stopped = true;
    }
    world_cut_commands(&the_world);
    crowd_run(&the_crowd, 15000);
    for (int i = 0; i < SENTINELS; i++) {
        sentinel(i)->stopped = false;
    }
    crowd_run(&the_crowd, 30000);

    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_equal(the_tls.handshakes, 1);
    crowd_close(&the_crowd);
}

TEST(a_short_lease_replaces_silent_sockets_of_sentinels)
{
    struct call *holder = tls_holder(4000);
    proxy_swallows(0);
    crowd_run(&the_crowd, 10000);

    assert_true(dlock_is_acquired(&holder->lock));
    crowd_close(&the_crowd);
}

TEST(a_parked_socket_is_not_resumed_for_another_name)
{
    struct call *holder = tls_holder(30000);
    world_fault(&the_world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = 1200;
    the_world.addresses[0].name = "renamed";
    move_to(&the_world, 0);
    crowd_run(&the_crowd, 13000);

    assert_true(dlock_remaining_ms(&holder->lock) > 20000);
    assert_int_equal(the_tls.handshakes, 2);
    crowd_close(&the_crowd);
}

TEST(a_handshake_outlives_a_false_announcement)
{
    struct call *holder = tls_holder(30000);
    the_world.addresses[0].stopped = true;
    world_cut_commands(&the_world);
    crowd_run(&the_crowd, 500);
    world_push_to(&the_world, ON_SENTINEL, NULL,
                  "*3\r\n$7\r\nmessage\r\n$14\r\n+switch-master\r\n"
                  "$25\r\nled host0 6379 host1 6379\r\n");
    crowd_run(&the_crowd, 5000);
    assert_int_equal(the_tls.handshakes, 1);

    the_world.addresses[0].stopped = false;
    crowd_run(&the_crowd, 30000);
    assert_true(dlock_is_acquired(&holder->lock));
    crowd_close(&the_crowd);
}

/* The address may be a service, which has meanwhile left a sentinel that hung with its master. */
TEST(the_only_sentinel_of_a_url_is_dialled_again_after_a_stall)
{
    struct crowd *crowd = begin();
    the_world.url = "redis+sentinel://s0/led";
    crowd_join(crowd, &fake_kernel, NULL);
    with_fake_tls(crowd->factories[1]);

    sentinel(0)->stopped = true;
    struct call *call = crowd_acquire(crowd, 1, "k", &waits);
    crowd_run(crowd, 3000);
    assert_int_equal(sentinel(0)->connects, 1);

    sentinel(0)->stopped = false;
    crowd_run(crowd, 3000);
    assert_true(dlock_is_acquired(&call->lock));
    assert_int_equal(sentinel(0)->connects, 2);
    crowd_close(crowd);
}

TEST(a_master_that_the_sentinels_name_again_gets_no_new_handshake)
{
    struct call *holder = tls_holder(30000);
    world_switches(&the_world)->replicas = 1;
    world_fault(&the_world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = 3000;
    crowd_run(&the_crowd, 30000);

    assert_true(dlock_is_acquired(&holder->lock));
    assert_int_equal(the_tls.handshakes, 0);
    crowd_close(&the_crowd);
}
