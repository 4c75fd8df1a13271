/* A client asks the sentinels for the master, and skips those that do not help. */
#ifndef SENTINEL_FINDING_THE_MASTER
#define SENTINEL_FINDING_THE_MASTER

#include "tests/engine/sentinel/sentinels.h"

/* Connections end until no other one may be begun for a while. */
static void ration(struct crowd *crowd)
{
    dlock_factory *factory = crowd->factories[0];
    while (crowd->world->now >= dlocki_dial_at(&factory->node.link)) {
        crowd_release(crowd_take(crowd, 0, "j", &try_once));
        crowd_run(crowd, 3 * LATENCY);
        world_cut_commands(crowd->world);
        crowd_run(crowd, 3 * LATENCY);
    }
}

/* The server is looked for at once, and waited for until it may be connected to. */
TEST(who_asks_while_connections_are_rationed_is_served)
{
    struct crowd *crowd = begin();
    struct call *call;
    ration(crowd);
    call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 1000);
    assert_int_equal(call->told, 1);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* A program gives up, and does nothing for a while. What the sentinels made of its questions
 * meanwhile is no answer to the next one. */
TEST(what_ended_while_nobody_looked_does_not_count)
{
    for (int64_t at = 0; at < 30; at++) {
        struct crowd *crowd = begin();
        struct call *call;
        struct call *next;
        for (int i = 0; i < HOSTS + SENTINELS; i++) {
            crowd->world->addresses[i].delay_ms = LATENCY;
        }
        world_fault(crowd->world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SEEK);
        call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, at);
        dlock_cancel(&call->lock);
        crowd_finish(crowd, call);
        crowd->stopped[0] = true;
        crowd_run(crowd, 2 * LATENCY);
        world_cut(crowd->world, ANY_SIDE, NULL);
        crowd_run(crowd, 10000);
        next = crowd_acquire(crowd, 0, "j", &try_once);
        crowd->stopped[0] = false;
        crowd_finish(crowd, next);
        assert_yes(next->answer, &next->lock);
        crowd_release(next);
        if (call->answer) {
            crowd_release(call);
            crowd_finish(crowd, call);
        }
        crowd_run(crowd, 3 * LATENCY);
        crowd_close(crowd);
    }
}

/* Each sentinel is asked once. */
TEST(what_is_no_address_is_not_believed)
{
    static const char *const answers[] = {
        "*2\r\n$0\r\n\r\n$4\r\n6379\r\n",
        "*2\r\n$5\r\nhost0\r\n$1\r\n0\r\n",
        "*2\r\n$5\r\nhost0\r\n$5\r\n65536\r\n",
        "*2\r\n$5\r\nhost0\r\n$1\r\nx\r\n",
        "*2\r\n$5\r\nhost0\r\n:6379\r\n",
        "*1\r\n$5\r\nhost0\r\n",
        "$5\r\nhost0\r\n",
        "-ERR unknown command `SENTINEL`\r\n",
        "*-1\r\n",
    };
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        struct crowd *crowd = begin();
        struct call *call;
        world_answer(crowd->world, DLOCKI_COMMAND_SEEK, answers[i])->times = SENTINELS;
        call = crowd_acquire(crowd, 0, "k", &try_once);
        crowd_finish(crowd, call);
        assert_false(call->answer);
        assert_non_null(strstr(dlock_why(&call->lock)->text, "entinel"));
        assert_int_equal(crowd->world->connects, SENTINELS);
        crowd_release(crowd_take(crowd, 0, "k", &waits));
        crowd_run(crowd, 2 * LATENCY);
        crowd_close(crowd);
    }
}

/* As hosts have them in Kubernetes. */
TEST(a_master_may_have_the_longest_name)
{
    struct crowd *crowd = begin();
    char name[DLOCKI_HOST_MAX + 1] = "";
    memset(name, 'h', DLOCKI_HOST_MAX);
    crowd->world->addresses[0].name = name;
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 0, 0);
    }
    crowd_release(crowd_take(crowd, 0, "k", &try_once));
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

TEST(a_sentinel_that_does_not_help_is_left_for_the_next)
{
    for (int way = 0; way < 3; way++) {
        struct crowd *crowd = begin();
        struct world *world = crowd->world;
        world->addresses[HOSTS].now_errno = way == 0 ? ECONNREFUSED : 0;
        if (way == 1) {
            world_answer(world, DLOCKI_COMMAND_SEEK, "*-1\r\n");
        } else if (way == 2) {
            world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_SEEK);
        }
        crowd_release(crowd_take(crowd, 0, "k", &try_once));
        crowd_run(crowd, 2 * LATENCY);
        crowd_close(crowd);
    }
}

TEST(a_sentinel_that_says_what_it_was_not_asked_is_left)
{
    struct crowd *crowd = begin();
    struct call *call;
    int connects;
    ghost_hold(crowd->world, "k", 1000000);
    call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 500);
    connects = crowd->world->connects;
    world_push_to(crowd->world, ON_SENTINEL, NULL, ":1\r\n");
    crowd_run(crowd, 500);
    assert_int_equal(crowd->world->connects, connects + SENTINELS);
    ghost_release(crowd->world);
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* Whoever waits for the kernel has to be woken then, for he looks at the old one. */
TEST(a_wait_is_old_when_a_connection_is_another_one)
{
    struct crowd *crowd = begin();
    dlock_factory *factory = crowd->factories[0];
    dlocki_link *const *links = factory->node.links;
    dlocki_plan plan = {.skips_commands = false};
    crowd_release(crowd_take(crowd, 0, "k", &try_once));
    crowd_run(crowd, 2 * LATENCY);
    assert_int_equal(factory->node.link_count, 2 + DLOCKI_PLACES_MAX);
    for (int i = 0; i < 2 + SENTINELS; i++) {
        plan.generations[i] = links[i]->generation;
    }
    assert_false(dlocki_plan_is_old(factory, &plan));
    for (int i = 0; i < 2 + SENTINELS; i++) {
        plan.generations[i]++;
        assert_true(dlocki_plan_is_old(factory, &plan));
        plan.generations[i]--;
    }
    crowd_close(crowd);
}

#endif /* SENTINEL_FINDING_THE_MASTER */
