/* Several processes are started from one snapshot of a process that has opened its factory. Up to
 * the snapshot they get the same random bytes, and so have the same memory. */
#include "tests/engine/names/pods.h"
#include "tests/harness/scripted/fake_tls.h"

enum { COPIES = 3, ID = 16 };

/* What the factory had done before the snapshot, and what became of its connections. A sidecar
 * is a proxy inside the snapshot, which goes on acknowledging the bytes of TLS connections. */
enum past { NOTHING, FAILED, WORKED_THEN_CLOSED, WORKED_THEN_SILENT, WORKED_WITH_SIDECAR, PASTS };

#define QUEUES (&(dlock_options){.expiry_ms = LEASE, .wait_ms = 20000, .auto_renew = true})

static void original_runs(int factory, int past)
{
    if (past == FAILED) {
        the_world.down = true;
        struct call *call = ask_for(factory, ONCE);
        assert_fails(BOUND, call, DLOCK_UNREACHABLE);
        the_world.down = false;
    } else if (past != NOTHING) {
        crowd_release(holder_in(factory, RENEWED));
    }
    run(SETTLE);
}

static void copies_begin(int past)
{
    crowd_begin(0, LATENCY);
    const uint64_t snapshot = the_world.seed;
    for (int i = 0; i < COPIES; i++) {
        the_world.seed = snapshot;
        dlock_factory *factory = join(NULL, NULL);
        if (past == WORKED_WITH_SIDECAR) {
            with_fake_tls(factory);
        }
        original_runs(i, past);
        assert_string_equal(the_crowd.factories[i]->id, the_crowd.factories[0]->id);
    }

    if (past == WORKED_WITH_SIDECAR) {
        proxy_swallows(0);
    } else {
        world_cut(&the_world, ANY_SIDE, NULL);
    }
    for (int i = 0; i < the_world.socket_count && past == WORKED_THEN_SILENT; i++) {
        the_world.sockets[i].eof_at = DLOCKI_NEVER;
    }
    world_sleep(&the_world, 2000);
}

/* Each copy joins the queue, after the one before it. */
static void copies_line_up(struct call **calls, const dlock_options *options)
{
    ghost_hold(&the_world, "k", AGES);
    for (int i = 0; i < COPIES; i++) {
        calls[i] = ask_for(i, options);
        for (int ms = 0; world_ticket_count(&the_world) == i; ms++) {
            assert_true(ms < BOUND);
            run(1);
        }
    }
    run(SETTLE);
}

/* This holds even while the copies have the same id. */
TEST(only_one_copy_gets_the_lock)
{
    copies_begin(NOTHING);
    for (int i = 0; i < COPIES; i++) {
        the_crowd.factories[i]->id_is_due = false;
    }
    struct call *first = holder_in(0, ONCE);

    for (int i = 1; i < COPIES; i++) {
        struct call *other = ask_for(i, ONCE);
        assert_fails(SETTLE, other, DLOCK_BUSY);
    }
    crowd_release(first);
    scene_end();
}

/* Each holds the lock for longer than its lease. */
TEST(copies_queue_hand_over_and_renew)
{
    const dlock_options options = {.expiry_ms = 1000, .wait_ms = AGES, .auto_renew = true};
    for (int past = 0; past < PASTS; past++) {
        struct call *calls[COPIES];
        copies_begin(past);
        copies_line_up(calls, &options);
        ghost_release(&the_world);

        for (int i = 0; i < COPIES; i++) {
            assert_succeeds(SETTLE, calls[i]);
            assert_true(i == 0 || calls[i]->fence > calls[i - 1]->fence);

            run(3000);
            assert_true(dlock_is_acquired(&calls[i]->lock));
            assert_int_equal(world_ticket_count(&the_world), COPIES - 1 - i);
            crowd_release(calls[i]);
        }
        scene_end();
    }
}

/* With one channel for all, the subscription of another copy would make it look alive. */
TEST(a_copy_that_dies_in_the_queue_is_skipped)
{
    for (int past = 0; past < PASTS; past++) {
        struct call *calls[COPIES];
        copies_begin(past);
        copies_line_up(calls, QUEUES);

        the_crowd.stopped[0] = true;
        const int inbox = the_crowd.factories[0]->node.inbox.fd;
        socket_hang_up(&the_world, socket_at(&the_world, inbox), false);
        server_unsubscribe(&the_world);
        ghost_release(&the_world);

        assert_succeeds(SETTLE, calls[1]);
        pods_end();
    }
}

/* Copies that retried in step would meet again each time. */
TEST(copies_pause_for_different_times)
{
    const dlock_options polls = {.expiry_ms = LEASE, .wait_ms = 1000, .no_queue = true};
    copies_begin(NOTHING);
    ghost_hold(&the_world, "k", AGES);
    for (int i = 0; i < COPIES; i++) {
        ask_for(i, &polls);
    }
    run(SETTLE);

    const int before = seen_count(ASK);
    (void)seen_next(ASK);
    assert_true(seen_count(ASK) < before + COPIES);
    run(2000);
    scene_end();
}

/* It is a system call, and the owner has the system's bytes already. */
TEST(a_waiter_pauses_without_new_random_bytes)
{
    const dlock_options polls = {.expiry_ms = LEASE, .wait_ms = 5000, .no_queue = true};
    crowd_begin(1, LATENCY);
    ghost_hold(&the_world, "k", AGES);
    ask_for(0, &polls);
    run(SETTLE);

    const uint64_t seed = the_world.seed;
    run(4000);
    assert_true(seen_count(ASK) > 10);
    assert_true(the_world.seed == seed);
    run(2000);
    scene_end();
}

/* ------------------------------------------------------------------------- when the id changes */

/* Acquires and releases, and stores the id in the owner. */
static void id_of_next_lock(const char *key, char *id)
{
    struct call *call = crowd_take(&the_crowd, 0, key, ONCE);
    (void)snprintf(id, ID + 1, "%.16s", dlock_owner(&call->lock) + strlen("dl1-"));
    crowd_release(call);
    run(SETTLE);
}

/* A break is announced on the channel in the holder's owner, and a hand-off on the waiter's. */
TEST(the_id_stays_while_a_lock_or_a_ticket_has_it)
{
    for (int waits = 0; waits < 2; waits++) {
        char before[ID + 1];
        char after[ID + 1];
        crowd_begin(1, LATENCY);
        if (waits) {
            ghost_hold(&the_world, "k", AGES);
        }
        struct call *call = ask_for(0, QUEUES);
        run(2 * SETTLE);
        id_of_next_lock("other", before);

        world_cut(&the_world, ANY_SIDE, NULL);
        run(CHECK);
        id_of_next_lock("other", after);
        assert_string_equal(after, before);

        ghost_release(&the_world);
        assert_succeeds(SETTLE, call);
        crowd_release(call);
        run(SETTLE);
        id_of_next_lock("other", after);
        assert_string_not_equal(after, before);
        assert_int_equal(world_inbox_count(&the_world), 0);
        scene_end();
    }
}

/* A server's `timeout` closes the command connection, and spares the inbox. */
TEST(one_closed_connection_of_two_changes_no_id)
{
    for (enum side side = ON_COMMANDS; side <= ON_INBOX; side++) {
        char before[ID + 1];
        char after[ID + 1];
        crowd_begin(1, LATENCY);
        crowd_release(long_holder_in(0, RENEWED));
        id_of_next_lock("other", before);

        world_cut(&the_world, side, NULL);
        run(SETTLE);
        id_of_next_lock("other", after);
        assert_string_equal(after, before);
        assert_int_equal(world_inbox_count(&the_world), side == ON_COMMANDS);
        scene_end();
    }
}

TEST(copies_with_a_sidecar_get_their_own_ids_for_their_first_locks)
{
    copies_begin(WORKED_WITH_SIDECAR);
    for (int i = 0; i < COPIES; i++) {
        works_again(the_crowd.factories[i], "k");
        assert_string_not_equal(the_crowd.factories[i]->id,
                                the_crowd.factories[(i + 1) % COPIES]->id);
    }
    scene_end();
}

/* The new command socket is slow, as it is if many copies start together. */
TEST(after_a_timeout_a_new_inbox_gets_a_new_id)
{
    char before[ID + 1];
    char after[ID + 1];
    with_fake_tls(crowd_begin(1, LATENCY)->factories[0]);
    id_of_next_lock("k", before);
    run(2000);
    proxy_swallows(0);
    server_stalls(3000);
    ask_for(0, ONCE);
    run(5000);
    id_of_next_lock("k", after);
    assert_string_equal(after, before);

    ghost_hold(&the_world, "k", AGES);
    struct call *waiter = start(QUEUES);
    run(SETTLE);
    ghost_release(&the_world);
    assert_succeeds(SETTLE, waiter);
    assert_null(strstr(dlock_owner(&waiter->lock), before));
    scene_end();
}

/* The listing finds a holder by the id in the name of its connection. */
TEST(a_connection_that_stays_gets_the_new_name)
{
    char id[ID + 1];
    dlock_factory *factory = crowd_begin(1, LATENCY)->factories[0];
    dlocki_name_write(factory->own_name, factory->id, "host", 8, "program");
    struct call *holder = holder_in(0, ONCE);
    world_cut_commands(&the_world);
    run(SETTLE);
    assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);   /* this names the new connection */
    crowd_release(holder);
    run(SETTLE);

    const int names = seen_count(DLOCKI_COMMAND_SETNAME);
    id_of_next_lock("k", id);
    assert_int_equal(seen_count(DLOCKI_COMMAND_SETNAME), names + 1);
    assert_mentions(factory->own_name, id);
    scene_end();
}

/* Each change would cost the other servers a new name and a new inbox. */
TEST(a_server_that_stays_down_changes_no_id)
{
    char first[ID + 1];
    char later[ID + 1];
    pods_build(3, 0);
    several_kill(2);
    dns_join("redis://s0 redis://s1 redis://s2");
    id_of_next_lock("k", first);
    id_of_next_lock("k", first);

    for (int i = 0; i < 10; i++) {
        run(1000);
        id_of_next_lock("k", later);
        assert_string_equal(later, first);
    }
    assert_true(server_at(2)->connects > 5);
    pods_end();
}

int main(void)
{
    return run_suite();
}
