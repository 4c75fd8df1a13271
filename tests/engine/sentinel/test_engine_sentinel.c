/* Whole calls where a sentinel says which server is the master: two hosts have the same data, as if
 * a replica missed nothing, and one of them is the master. */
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

/* ------------------------------------------------------------------------------------ failovers */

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

/* The master has failed, so a lower epoch may win that search, also without all votes. */
TEST(a_connection_that_timed_out_between_two_calls_leads_to_a_search)
{
    static const dlock_options brief = {.wait_ms = 10 * LATENCY};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    dlock_factory *factory = crowd->factories[0];
    dlock_lock lock = DLOCK_INIT;

    for (int i = 0; i < SENTINELS; i++) {
        names(i, 0, 2);
    }
    world->addresses[0].delay_ms = DLOCKI_NEVER;
    do {
        assert_false(dlock_acquire(factory, &lock, "k", &brief));
    } while (world->now + brief.wait_ms < factory->node.link.connect_ends);
    assert_int_equal(factory->node.link.state, DLOCKI_LINK_CONNECTING);

    for (int i = 0; i < SENTINELS; i++) {
        names(i, 1, 1);
    }
    masters[2].name = NULL;
    world_sleep(world, factory->node.link.connect_ends - world->now);

    assert_yes(dlock_acquire(factory, &lock, "k", &try_once), &lock);
    assert_int_equal(world->addresses[0].connects, 1);
    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

/* The program gives up while it connects, and is idle during a failover. The old master would now
 * reply sooner than the sentinels. */
TEST(a_connection_that_timed_out_unnoticed_leads_to_a_search)
{
    static const dlock_options brief = {.wait_ms = 20 * LATENCY};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    world->addresses[0].delay_ms = DLOCKI_NEVER;
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &brief));
    const int connects = world->addresses[0].connects;
    assert_int_equal(connects, 1);
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 1, 1);
    }
    world->addresses[0].delay_ms = 0;
    world_sleep(world, 5000);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &try_once), &lock);
    assert_int_equal(world->addresses[0].connects, connects);
    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

/* A debt keeps the search going, but the program is idle. One sentinel has voted before that. */
static void resume_search(int64_t idle_ms, bool processes_first)
{
    static const dlock_options brief = {.wait_ms = 10 * LATENCY};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "j", &try_once), &lock);
    sentinel(1)->delay_ms = sentinel(2)->delay_ms = DLOCKI_NEVER;
    world_cut(world, ANY_SIDE, NULL);
    world_sleep(world, 10 * LATENCY);
    assert_true(dlock_release_start(&lock, NULL, NULL));
    assert_false(dlock_acquire(crowd->factories[0], &lock, "k", &brief));
    const int connects = world->addresses[0].connects;
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 1, 1);
        sentinel(i)->delay_ms = LATENCY;
    }
    world_sleep(world, idle_ms);
    if (processes_first) {
        dlock_process(crowd->factories[0]);
    }
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &try_once), &lock);
    assert_int_equal(world->addresses[0].connects, connects);
    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

TEST(a_search_that_lay_idle_with_a_debt_begins_again)
{
    resume_search(5000, false);
    resume_search(1500, false);
    resume_search(5000, true);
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

TEST(who_holds_what_the_new_master_does_not_know_is_told_at_once)
{
    static const dlock_options renewed = {.expiry_ms = 60000, .auto_renew = true};
    struct crowd *crowd = begin();
    struct call *kept;
    struct call *forgotten;
    kept = crowd_take(crowd, 0, "j", &renewed);
    forgotten = crowd_take(crowd, 0, "k", &renewed);
    crowd->meddled = true;
    world_delete(crowd->world, "k");
    announce(crowd->world);
    crowd_run(crowd, 10 * LATENCY);
    assert_int_equal(forgotten->lost, 1);
    assert_int_equal(kept->lost, 0);
    assert_true(dlock_is_acquired(&kept->lock));
    crowd_release(kept);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* What was given back, or undone, in the last moment of the old master stands on the new one: the
 * program itself waits for it. After a minute there is no such lock any more. */
TEST(who_waits_for_a_lock_that_he_gave_back_gives_it_back_again)
{
    enum { RELEASED, UNDONE, FLUSHED, LATE, WAYS };
    for (int way = 0; way < WAYS; way++) {
        struct crowd *crowd = begin();
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &waits);
        char owner[DLOCKI_OWNER_LENGTH + 1];
        memcpy(owner, dlock_owner(&call->lock), sizeof owner);
        crowd_release(call);
        crowd_run(crowd, 2 * LATENCY);
        if (way == UNDONE) {
            ghost_hold(world, "k", 1000000);
            call = crowd_acquire(crowd, 0, "k", &waits);
            crowd_run(crowd, 500);
            memcpy(owner, record_of(&call->lock)->_owner, sizeof owner);
            dlock_cancel(&call->lock);
            crowd_run(crowd, 500);
            assert_int_equal(call->told, 1);
        }
        announce(world);
        crowd_run(crowd, 10 * LATENCY);
        crowd_release(crowd_take(crowd, 0, "j", &try_once));
        crowd_run(crowd, way == LATE ? DLOCKI_MOVED_MS : 10 * LATENCY);
        if (way == FLUSHED) {   /* the connection has sent the inspect script before */
            ghost_hold(world, "j", 1000);
            call = crowd_acquire(crowd, 0, "j", &waits);
            crowd_finish(crowd, call);
            crowd_release(call);
            crowd_run(crowd, 10 * LATENCY);
            memset(world->loaded, 0, sizeof world->loaded);
        }
        model_set(world, 0, "k", 1, owner, 20000);
        call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 1000);
        assert_int_equal(call->told, way != LATE);
        crowd_run(crowd, 20000);
        assert_int_equal(call->told, 1);
        assert_yes(call->answer, &call->lock);
        crowd_release(call);
        crowd_run(crowd, 2 * LATENCY);
        crowd_close(crowd);
    }
}

/* The new master has missed an extend. The check after the failover restores a lease that covers
 * the handle's validity, with the margin for clocks that drift. */
TEST(a_lease_that_a_failover_shortened_is_restored)
{
    for (int renews = 0; renews < 2; renews++) {
        const dlock_options options = {.expiry_ms = 10000, .auto_renew = renews};
        struct crowd *crowd = begin();
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &options);
        int64_t lease;
        call->told = 0;
        assert_true(dlock_extend_start(&call->lock, 100000, crowd_done, call));
        crowd_finish(crowd, call);
        crowd->meddled = true;
        world_find(world, "k")->ends -= 90000;
        announce(world);
        crowd_run(crowd, 500);
        lease = world_lease(world, "k");
        assert_in_range(lease, 99000, 100000);
        assert_true(lease - dlocki_drift_ms(lease) >=
                    record_of(&call->lock)->_valid_until - world->now);
        crowd_release(call);
        crowd_run(crowd, 2 * LATENCY);
        crowd_close(crowd);
    }
}

/* Only send() notices that the connection has ended, so no reply and no timer wakes the call. */
TEST(the_master_is_sought_again_after_a_send_has_failed)
{
    static const dlock_options retries = {.expiry_ms = 10000, .retry_count = 3};
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    dlock_lock lock = DLOCK_INIT;
    works_again(crowd->factories[0], "j");
    for (int i = 0; i < world->socket_count; i++) {
        if (world->sockets[i].open && socket_side(&world->sockets[i]) == ON_COMMANDS) {
            socket_hang_up(world, &world->sockets[i], true);
        }
    }
    world_sleep(world, LATENCY);
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &retries), &lock);
    assert_yes(dlock_release(&lock), &lock);
    crowd_close(crowd);
}

/* The sentinels take turns at being down, and the first call ends before all have failed. */
TEST(a_sentinel_that_failed_an_earlier_call_is_asked_again)
{
    static const dlock_options brief = {.expiry_ms = 10000, .wait_ms = 100};
    struct crowd *crowd = begin();
    struct fake_address *sentinels = &crowd->world->addresses[HOSTS];
    struct call *call;
    for (int i = 0; i < SENTINELS; i++) {
        sentinels[i].delay_ms = DLOCKI_NEVER;
    }
    call = crowd_acquire(crowd, 0, "k", &brief);
    crowd_run(crowd, 10000);
    assert_no(call->answer, &call->lock, DLOCK_UNREACHABLE);
    for (int i = 0; i < SENTINELS; i++) {
        sentinels[i].delay_ms = LATENCY;
        sentinels[i].now_errno = i > 0 ? ECONNREFUSED : 0;
    }
    crowd_release(crowd_take(crowd, 0, "k", &try_once));
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* The program learns of a failover when it needs no connection. Then it sleeps through the next
 * one, and the sentinels' connections end. */
TEST(an_idle_program_without_a_connection_searches_again)
{
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "j", &try_once);
    dlock_lock lock = DLOCK_INIT;
    crowd_release(call);
    crowd_finish(crowd, call);
    names(0, 1, 1);
    model_publish(sentinel(0)->model, "+try-failover", "master led host0 6379");
    crowd_run(crowd, 100);
    assert_string_equal(crowd->factories[0]->node.place.host, "host1");
    for (int i = 0; i < SENTINELS; i++) {
        names(i, 0, 2);
    }
    world_cut(world, ANY_SIDE, NULL);
    world_sleep(world, 5000);
    assert_yes(dlock_acquire(crowd->factories[0], &lock, "k", &try_once), &lock);
    assert_int_equal(world->addresses[1].connects, 0);
    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

int main(void)
{
    return run_suite();
}
