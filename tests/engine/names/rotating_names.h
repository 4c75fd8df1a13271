/* A name that rotates among the addresses of one server causes little work. */
#ifndef NAMES_ROTATING_NAMES
#define NAMES_ROTATING_NAMES

#include "tests/engine/names/wrong_answers.h"

enum { CHANNELS = 1, PUBSUB = 2, INFO = 4 };   /* rights that a user may lack */

/* Returns the number of extends of ten locks in a minute. No renewal is due in that time. */
static int extends_under_rotation(int lacks, bool is_busy)
{
    pods_build(1, 1);
    dns.second_family[OLD] = AF_INET;
    dns.rotates = true;
    world_switches(on(OLD))->no_channels = (lacks & CHANNELS) != 0;
    world_switches(on(OLD))->no_pubsub = (lacks & PUBSUB) != 0;
    world_switches(on(OLD))->no_info = (lacks & INFO) != 0;
    dns_join("redis://db");
    for (int i = 0; i < 10; i++) {
        crowd_take(&the_crowd, 0, (char[]){(char)('a' + i), 0}, LONG);
    }
    run(FOLLOWS);   /* the two connections may have begun at different addresses */

    int before = seen_count(EXTEND);
    int connects = the_world.connects;
    for (int64_t end = the_world.now + MINUTE; the_world.now < end; run(500)) {
        if (is_busy) {
            works_again(the_crowd.factories[0], "k");
        }
    }
    int extends = seen_count(EXTEND) - before;
    assert_in_range(the_world.connects - connects, 1, MINUTE / 1000);
    assert_in_range(seen_count(DLOCKI_COMMAND_SUBSCRIBE), 1, 16);
    pods_end();
    return extends;
}

TEST(a_rotating_name_causes_no_renewals)
{
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        assert_int_equal(extends_under_rotation(0, is_busy), 0);
        assert_int_equal(extends_under_rotation(INFO, is_busy), 0);
        assert_int_equal(extends_under_rotation(CHANNELS, is_busy), 0);
    }
}

TEST(it_causes_one_round_in_30_s_if_the_server_cannot_be_recognized)
{
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        assert_int_equal(extends_under_rotation(CHANNELS | INFO, is_busy), 2 * 10);
        assert_int_equal(extends_under_rotation(PUBSUB | INFO, is_busy), 2 * 10);
    }
}

/* Each try would be an entry in ACL LOG. The command connection stays at its address. */
TEST(a_denied_channel_is_seldom_tried_at_any_address)
{
    for (int hangs_up = 0; hangs_up < 2; hangs_up++) {
        begin("redis://db");
        world_switches(on(OLD))->no_channels = true;
        if (hangs_up) {
            world_fault(&the_world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SUBSCRIBE)->times = 0;
        }
        dns.second_family[OLD] = AF_INET;
        dns.has_only_second = true;
        holder_in(0, &(dlock_options){.expiry_ms = 3000, .auto_renew = true});

        run(MINUTE);
        assert_in_range(seen_count(DLOCKI_COMMAND_SUBSCRIBE), 1, 12);
        pods_end();
    }
}

/* The old address has left a pool, and still works. */
TEST(our_server_at_the_new_address_sets_no_limit_of_30_s)
{
    dlock_factory *factory = begin("redis://db");
    crowd_take(&the_crowd, 0, "held", LONG);
    dns.second_family[OLD] = AF_INET;
    dns.has_only_second = true;

    for (int i = 0; i < 1000; i++) {
        the_world.log_count = 0;
        assert_int_equal(pair_ms(factory, "k"), 2 * TRIP);
        run(50);
    }
    pods_end();
}

/* An operator replaces the proxy, and switches the old one off when its clients have left. */
TEST(an_address_that_has_left_the_name_is_left_after_30_s)
{
    dlock_factory *factory = begin("redis://db");
    struct call *holder = holder_in(0, BRIEF);
    const dlocki_address old = *dlocki_link_address(&factory->node.link);
    dns.second_family[OLD] = AF_INET;
    dns.has_only_second = true;

    run_unlogged(MISSING - 1000);
    assert_true(dlocki_is_address(dlocki_link_address(&factory->node.link), &old));

    run_unlogged(3 * FOLLOWS);
    assert_false(dlocki_is_address(dlocki_link_address(&factory->node.link), &old));
    assert_false(dlocki_is_address(dlocki_link_address(&factory->node.inbox), &old));

    const int connects = the_world.connects;
    run_unlogged(MINUTE);
    assert_int_equal(the_world.connects, connects);
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

#endif /* NAMES_ROTATING_NAMES */
