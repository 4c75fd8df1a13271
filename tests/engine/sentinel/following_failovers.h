/* A client learns of a failover, and turns to the new master. */
#ifndef SENTINEL_FOLLOWING_FAILOVERS
#define SENTINEL_FOLLOWING_FAILOVERS

#include "tests/engine/sentinel/sentinels.h"
#include "tests/engine/bursts.h"

TEST(news_of_our_master_are_followed_and_no_others)
{
    static const struct {
        const char *channel;
        const char *text;
        bool moves;
    } cases[] = {
        {"+switch-master", "led host0 6379 host1 6379", true},
        {"+promoted-slave", "slave host1:6379 host1 6379 @ led host0 6379", true},
        {"+switch-master", "led host1 6379 host0 6379", false},   /* we know */
        {"+switch-master", "led2 host0 6379 host1 6379", false},
        {"+switch-master", "mis-led host0 6379 host1 6379", false},
        {"+promoted-slave", "slave host1:6379 host1 6379 @ led2 host0 6379", false},
        {"+switch-master", NULL, true},   /* longer than what is kept of it */
    };
    char longer[DLOCKI_PART_MAX + 1] = "";
    memset(longer, 'x', DLOCKI_PART_MAX);
    for (size_t i = 0; i < sizeof cases / sizeof *cases * 2; i++) {
        struct crowd *crowd = begin();
        int connects;
        crowd_release(crowd_take(crowd, 0, "k", &try_once));
        crowd_run(crowd, 2 * LATENCY);
        if (cases[i / 2].moves) {
            move_to(crowd->world, 1);
        }
        connects = crowd->world->connects;
        model_publish(sentinel(0)->model, cases[i / 2].channel,
                      cases[i / 2].text != NULL ? cases[i / 2].text : longer);
        if (i % 2 == 0) {
            crowd_run(crowd, 2 * LATENCY);
        } else {   /* they lie in the socket when the program needs the lock */
            world_sleep(crowd->world, 1000);
        }
        crowd_release(crowd_take(crowd, 0, "k", &try_once));
        assert_int_equal(crowd->world->connects, connects + cases[i / 2].moves);
        assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_ASK) +
                             world_seen(crowd->world, DLOCKI_COMMAND_SET),
                         2);   /* none in vain */
        crowd_run(crowd, 2 * LATENCY);
        crowd_close(crowd);
    }
}

static void announce(struct world *world)
{
    move_to(world, 1);
    model_publish(sentinel(0)->model, "+switch-master", "led host0 6379 host1 6379");
}

/* A sentinel is asked again, and leads to the next one. */
TEST(a_master_that_says_it_is_none_is_left)
{
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    struct call *call;
    crowd_release(crowd_take(crowd, 0, "j", &try_once));
    crowd_run(crowd, 2 * LATENCY);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_SEEK), SENTINELS);
    move_to(world, 1);
    world_answer(world, DLOCKI_COMMAND_ASK, "-READONLY You can't write.\r\n");
    call = crowd_acquire(crowd, 0, "k", &(dlock_options){.wait_ms = 60000, .retry_delay_ms = 250});
    crowd_run(crowd, 1000);
    assert_yes(call->answer, &call->lock);
    /* One search follows the refusal, and one the waiter's pause. */
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_SEEK), 3 * SENTINELS);
    assert_string_equal(crowd->factories[0]->node.place.host, "host1");
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* Nobody tells of it: the next sentinel that is asked does. */
TEST(a_failover_that_was_missed_is_noticed)
{
    struct crowd *crowd = begin();
    struct call *call;
    int connects;
    ghost_hold(crowd->world, "k", 1000000);
    call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 1000);
    connects = crowd->world->connects;
    move_to(crowd->world, 1);
    world_cut(crowd->world, ON_SENTINEL, NULL);
    crowd_run(crowd, 1000);
    assert_int_equal(crowd->world->connects, connects + SENTINELS + 2);
    assert_int_equal(call->told, 0);
    ghost_release(crowd->world);
    crowd_run(crowd, 3 * LATENCY);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* The old master does not even answer. */
TEST(who_is_connecting_to_the_old_master_turns_to_the_new_one)
{
    struct crowd *crowd = begin();
    struct call *call;
    crowd->world->addresses[0].delay_ms = DLOCKI_NEVER;
    call = crowd_acquire(crowd, 0, "k", &try_once);
    crowd_run(crowd, 10 * LATENCY);
    announce(crowd->world);
    crowd_run(crowd, 10 * LATENCY);
    assert_int_equal(call->told, 1);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* Two failovers lead back to the same address, and forget a release. Only the epoch shows that. */
TEST(a_failover_back_to_the_same_address_is_noticed)
{
    struct crowd *crowd = begin();
    struct call *call = crowd_take(crowd, 0, "k", &waits);
    char owner[DLOCKI_OWNER_LENGTH + 1];
    memcpy(owner, dlock_owner(&call->lock), sizeof owner);
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 0, 2);
    }
    world_cut_commands(crowd->world);
    model_set(crowd->world, 0, "k", 1, owner, 20000);
    call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 1000);
    assert_int_equal(call->told, 1);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

static struct crowd *begin_in_outage(void)
{
    struct crowd *crowd = begin();
    crowd->world->addresses[0].now_errno = ECONNREFUSED;
    assert_int_equal(burst_degraded("k"), BURST);
    assert_int_equal(burst_delayed("k"), 0);
    return crowd;
}

TEST(an_outage_ends_when_its_master_is_replaced)
{
    struct crowd *crowd = begin_in_outage();
    move_to(crowd->world, 1);
    model_publish(sentinel(0)->model, "+switch-master", "led host0 6379 host1 6379");
    crowd_run(crowd, 2 * LATENCY);

    assert_int_equal(burst_degraded("k"), 0);
    crowd_close(crowd);
}

/* No connection to the master is tried, so only the end of a call shows the silence. */
TEST(an_old_outage_begins_again_if_the_sentinels_are_gone_too)
{
    struct crowd *crowd = begin_in_outage();
    for (int i = 0; i < SENTINELS; i++) {
        sentinel(i)->delay_ms = DLOCKI_NEVER;
    }
    world_cut(crowd->world, ANY_SIDE, NULL);
    crowd_run(crowd, 10000);

    assert_int_equal(burst_degraded("k"), BURST);
    assert_int_equal(burst_delayed("k"), 0);
    crowd_close(crowd);
}

#endif /* SENTINEL_FOLLOWING_FAILOVERS */
