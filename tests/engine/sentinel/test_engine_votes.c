/* Sentinels that disagree about the master, or reply at different times. */
#include "tests/engine/sentinel/sentinels.h"

static void forbid_epochs(bool forbidden)
{
    for (int i = 0; i < SENTINELS; i++) {
        model_switches(sentinel(i)->model)->no_epoch = forbidden;
    }
}

/* Acquires and releases a lock. Returns the host that granted it. */
static int granting_host(struct crowd *crowd)
{
    struct call *call = crowd_take(crowd, 0, "k", &try_once);
    int host = strcmp(crowd->factories[0]->node.place.host, "host0") != 0;
    crowd_release(call);
    crowd_finish(crowd, call);
    return host;
}

TEST(an_outvoted_sentinel_is_not_believed_although_it_replies_first)
{
    for (int way = 0; way < 2 * SENTINELS; way++) {
        struct crowd *crowd = begin();
        forbid_epochs(way >= SENTINELS);
        for (int i = 0; i < SENTINELS; i++) {
            if (i != way % SENTINELS) {
                names(i, 1, 1);
                sentinel(i)->delay_ms = 60 + 15 * i;
            }
        }
        assert_int_equal(granting_host(crowd), 1);
        crowd_close(crowd);
    }
}

TEST(a_higher_epoch_wins_against_a_majority)
{
    struct crowd *crowd = begin();
    names(2, 1, 1);
    sentinel(2)->delay_ms = 2;
    assert_int_equal(granting_host(crowd), 1);
    crowd_close(crowd);
}

TEST(silent_sentinels_cost_no_time_out)
{
    enum { EXTRA = 200 - 2 * LATENCY };   /* the master is greeted during the wait */
    for (unsigned silent = 0; silent < 7; silent++) {
        struct crowd *crowd = begin();
        for (int i = 0; i < SENTINELS; i++) {
            sentinel(i)->delay_ms = (silent >> i & 1) != 0 ? DLOCKI_NEVER : 0;
        }
        world_load_scripts(crowd->world);
        assert_int_equal(granting_host(crowd), 0);
        assert_int_equal(crowd->world->now - WORLD_START, 8 * LATENCY + (silent != 0 ? EXTRA : 0));
        crowd_close(crowd);
    }
}

/* The other two are slow at first, or down. */
TEST(votes_that_come_late_still_count)
{
    static const dlock_options renewed = {.expiry_ms = 60000, .auto_renew = true};
    for (int way = 0; way < 4; way++) {
        struct crowd *crowd = begin();
        struct call *call;
        forbid_epochs(way % 2);
        for (int i = 1; i < SENTINELS; i++) {
            names(i, 1, 1);
            sentinel(i)->delay_ms = 500;
            sentinel(i)->now_errno = way / 2 ? ECONNREFUSED : 0;
        }
        call = crowd_take(crowd, 0, "j", &renewed);
        outlast_short_hold();
        crowd->meddled = true;
        world_delete(crowd->world, "j");   /* the true master does not have it */
        sentinel(1)->now_errno = 0;
        sentinel(2)->now_errno = 0;
        crowd_run(crowd, 1000);
        assert_int_equal(call->lost, 1);
        assert_int_equal(granting_host(crowd), 1);
        crowd_close(crowd);
    }
}

TEST(a_tie_names_no_master_until_the_sentinels_agree)
{
    struct crowd *crowd = begin();
    struct call *call;
    forbid_epochs(true);
    names(1, 1, 1);
    sentinel(2)->now_errno = ECONNREFUSED;
    call = crowd_acquire(crowd, 0, "k", &try_once);
    crowd_finish(crowd, call);
    assert_code(&call->lock, DLOCK_UNREACHABLE);
    assert_non_null(strstr(dlock_why(&call->lock)->text, "+sentinel|master"));
    crowd_start(call, "j", &try_once);
    crowd_run(crowd, 2000);
    names(0, 1, 1);
    model_publish(sentinel(0)->model, "+switch-master", "led host0 6379 host1 6379");
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_int_equal(granting_host(crowd), 1);
    crowd_close(crowd);
}

TEST(two_names_of_one_master_are_no_tie)
{
    struct crowd *crowd = begin();
    forbid_epochs(true);
    masters[1].host = "alias";
    crowd->world->addresses[crowd->world->address_count++].name = NULL;   /* any name has it */
    masters[2].name = NULL;
    assert_int_equal(granting_host(crowd), 0);
    crowd_close(crowd);
}

/* The sentinel that leads a failover knows of it up to two seconds before the others. */
TEST(an_announcement_outweighs_sentinels_that_have_not_heard_it)
{
    struct crowd *crowd = begin();
    forbid_epochs(true);
    assert_int_equal(granting_host(crowd), 0);
    names(0, 1, 1);
    world_fault(crowd->world, FAULT_DELAY, DLOCKI_COMMAND_SEEK)->delay_ms = 300;
    model_publish(sentinel(0)->model, "+switch-master", "led host0 6379 host1 6379");
    crowd_run(crowd, LATENCY);
    assert_int_equal(granting_host(crowd), 1);
    crowd_run(crowd, 5000);   /* the others never confirm it */
    assert_int_equal(granting_host(crowd), 0);
    crowd_close(crowd);
}

TEST(a_lower_epoch_counts_only_if_all_name_it_or_the_master_fails)
{
    enum { OUTDATED, SET_UP_AGAIN, MASTER_FAILS, WAYS };
    for (int way = 0; way < WAYS; way++) {
        struct crowd *crowd = begin();
        move_to(crowd->world, 1);
        assert_int_equal(granting_host(crowd), 1);
        for (int i = 0; i < SENTINELS; i++) {
            names(i, 0, 0);
            sentinel(i)->now_errno = i > 0 && way != SET_UP_AGAIN ? ECONNREFUSED : 0;
        }
        crowd->world->addresses[0].now_errno = 0;
        crowd->world->addresses[1].now_errno = way == MASTER_FAILS ? ECONNREFUSED : 0;
        world_cut(crowd->world, ANY_SIDE, NULL);
        crowd_take(crowd, 0, "j", &waits);
        assert_int_equal(granting_host(crowd), way == OUTDATED);
        crowd_close(crowd);
    }
}

static struct crowd *begin_with_epochs(bool allowed)
{
    struct crowd *crowd = begin();
    for (int i = 0; i < SENTINELS; i++) {
        model_switches(sentinel(i)->model)->no_epoch = !allowed;
    }
    return crowd;
}

/* Acquires a lock while all sentinels but the first reply late. It must be stored on host0. */
static void ends_on_host0_despite_the_first_sentinel(struct crowd *crowd)
{
    struct world *world = crowd->world;
    struct call *call;
    for (int i = 0; i < world->socket_count; i++) {
        const struct fake_socket *socket = &world->sockets[i];
        if (socket->open && socket_side(socket) == ON_SENTINEL &&
            socket_model(world, socket) != sentinel(0)->model) {
            struct fault *fault = world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_SEEK);
            fault->socket = socket->number;
            fault->delay_ms = 600;
        }
    }
    call = crowd_take(crowd, 0, "k", &waits);
    assert_string_equal(crowd->factories[0]->node.place.host, "host0");
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* The first sentinel announces a failover and misses the next one, which leads back. The program
 * follows the first failover, or is idle and reads all announcements at once. */
TEST(the_witness_of_an_earlier_failover_is_outvoted)
{
    for (int way = 0; way < 4; way++) {
        struct crowd *crowd = begin_with_epochs(way % 2 == 0);
        works_again(crowd->factories[0], "j");
        for (int i = 0; i < SENTINELS; i++) {
            names(i, 1, 1);
            model_publish(sentinel(i)->model, "+switch-master", "led host0 6379 host1 6379");
        }
        world_sleep(crowd->world, 500);
        if (way < 2) {
            works_again(crowd->factories[0], "j");
        }
        for (int i = 1; i < SENTINELS; i++) {
            names(i, 0, 2);
            model_publish(sentinel(i)->model, "+switch-master", "led host1 6379 host0 6379");
        }
        world_sleep(crowd->world, 500);
        ends_on_host0_despite_the_first_sentinel(crowd);
    }
}

/* The master refuses one connection. In the next search only the outvoted sentinel is quick. */
TEST(an_outvoted_sentinel_does_not_win_the_next_search_by_speed)
{
    for (int epochs = 0; epochs < 2; epochs++) {
        struct crowd *crowd = begin_with_epochs(epochs);
        dlock_lock lock = DLOCK_INIT;
        for (int i = 0; i < SENTINELS; i++) {
            names(i, i == 0, i == 0 ? 1 : 2);
        }
        crowd->world->addresses[0].now_errno = ECONNREFUSED;
        assert_no(dlock_acquire(crowd->factories[0], &lock, "k", &try_once), &lock,
                  DLOCK_UNREACHABLE);
        crowd->world->addresses[0].now_errno = 0;
        ends_on_host0_despite_the_first_sentinel(crowd);
    }
}

/* The same, but the sentinels that know better are slow to accept a new connection. */
TEST(an_outvoted_sentinel_does_not_win_while_the_others_reconnect)
{
    struct crowd *crowd = begin_with_epochs(true);
    dlock_lock lock = DLOCK_INIT;
    for (int i = 0; i < SENTINELS; i++) {
        names(i, i == 0, i == 0 ? 1 : 2);
    }
    crowd->world->addresses[0].now_errno = ECONNREFUSED;
    assert_no(dlock_acquire(crowd->factories[0], &lock, "k", &try_once), &lock, DLOCK_UNREACHABLE);
    crowd->world->addresses[0].now_errno = 0;
    sentinel(1)->delay_ms = sentinel(2)->delay_ms = 600;
    world_cut(crowd->world, ON_SENTINEL, NULL);
    ends_on_host0_despite_the_first_sentinel(crowd);
}

/* All sentinels reconnect while the master works. Only the quick one names another master. */
TEST(a_minority_takes_no_holder_from_a_master_that_works)
{
    enum { SLOW = 600 };
    struct crowd *crowd = begin_with_epochs(false);
    crowd_take(crowd, 0, "held", &(dlock_options){.expiry_ms = 60000, .auto_renew = true});
    crowd_run(crowd, 1000);

    names(0, 1, 0);
    sentinel(1)->delay_ms = sentinel(2)->delay_ms = SLOW;
    world_cut(crowd->world, ON_SENTINEL, NULL);
    crowd_run(crowd, 3 * SLOW);
    assert_int_equal(crowd->world->addresses[1].connects, 0);
    assert_int_equal(granting_host(crowd), 0);
    crowd_close(crowd);
}

/* One sentinel announces the last failover late and falls silent. Another reports the next one. */
TEST(a_silent_witness_does_not_keep_us_on_a_lower_epoch)
{
    struct crowd *crowd = begin();
    works_again(crowd->factories[0], "j");
    world_fault(crowd->world, FAULT_DEAF, DLOCKI_COMMAND_SEEK);
    model_publish(sentinel(0)->model, "+switch-master", "led host1 6379 host0 6379");
    crowd_run(crowd, 200);
    names(1, 1, 1);
    model_publish(sentinel(1)->model, "+switch-master", "led host9 6379 host1 6379");
    crowd_run(crowd, 10 * LATENCY);
    assert_int_equal(crowd->factories[0]->node.link.state, DLOCKI_LINK_DOWN);
    assert_int_equal(granting_host(crowd), 1);
    crowd_close(crowd);
}

/* During a search, a holder stays connected to a master that rejects writes: it may recover. */
TEST(a_doubted_master_is_left_at_the_first_higher_epoch)
{
    enum { FAR = 600 };
    struct crowd *crowd = begin();
    struct world *world = crowd->world;
    const dlocki_node *node = &crowd->factories[0]->node;

    crowd_take(crowd, 0, "held", &(dlock_options){.expiry_ms = 60000, .auto_renew = true});
    names(0, 1, 1);
    sentinel(0)->delay_ms = FAR;
    sentinel(1)->delay_ms = sentinel(2)->delay_ms = DLOCKI_NEVER;
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_EPOCH)->times = SENTINELS;
    world_answer(world, DLOCKI_COMMAND_ASK, "-READONLY You can't write.\r\n");
    dlock_options without_inbox = waits;
    without_inbox.no_queue = true;
    crowd_acquire(crowd, 0, "k", &without_inbox);

    crowd_run(crowd, FAR);
    assert_false(node->is_found);
    assert_int_equal(node->link.state, DLOCKI_LINK_OPEN);
    world_cut(world, ON_INBOX, NULL);

    crowd_run(crowd, FAR / 2);
    assert_string_equal(node->place.host, "host1");
    crowd_close(crowd);
}

/* The announcement is outdated, and expires while the program is idle. */
TEST(writes_wait_for_the_votes_that_an_announcement_had_outweighed)
{
    struct crowd *crowd = begin_with_epochs(false);
    dlock_factory *factory = crowd->factories[0];
    dlock_lock lock = DLOCK_INIT;

    works_again(factory, "j");
    names(0, 1, 0);
    model_publish(sentinel(0)->model, "+switch-master", "led host0 6379 host1 6379");
    crowd_run(crowd, 200);
    works_again(factory, "j");
    assert_string_equal(factory->node.place.host, "host1");

    world_sleep(crowd->world, 2 * DLOCKI_HELLO_MS);
    const int connects = crowd->world->addresses[0].connects;
    const int asks = world_seen(crowd->world, DLOCKI_COMMAND_ASK);
    assert_yes(dlock_acquire(factory, &lock, "k", &try_once), &lock);
    assert_int_equal(crowd->world->addresses[0].connects, connects + 1);
    assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_ASK), asks + 1);

    assert_true(dlock_release(&lock));
    crowd_close(crowd);
}

/* The first sentinel announces a failover, and is silent when the others name its old master. */
TEST(a_witness_is_awaited_only_while_its_announcement_counts)
{
    struct crowd *crowd = begin_with_epochs(false);
    works_again(crowd->factories[0], "j");
    model_publish(sentinel(0)->model, "+switch-master", "led host1 6379 host0 6379");
    crowd_run(crowd, 2 * DLOCKI_HELLO_MS - 400);
    sentinel(0)->delay_ms = DLOCKI_NEVER;
    move_to(crowd->world, 1);
    world_cut(crowd->world, ANY_SIDE, NULL);
    crowd_run(crowd, 2 * LATENCY);
    struct call *call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 300);
    assert_int_equal(call->told, 0);
    crowd_run(crowd, 200);
    assert_int_equal(call->told, 1);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    crowd_finish(crowd, call);
    crowd_close(crowd);
}

TEST(a_master_that_replaced_one_and_was_replaced_is_not_chosen)
{
    struct crowd *crowd = begin_with_epochs(false);
    works_again(crowd->factories[0], "j");
    masters[0].host = "host2";
    names(1, 1, 1);
    model_publish(sentinel(1)->model, "+switch-master", "led host0 6379 host1 6379");
    model_publish(sentinel(0)->model, "+switch-master", "led host1 6379 host2 6379");
    crowd_run(crowd, 100);
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &try_once));
    assert_string_not_equal(crowd->factories[0]->node.place.host, "host1");
    crowd_close(crowd);
}

int main(void)
{
    return run_suite();
}
