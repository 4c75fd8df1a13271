/* Whole calls on a scripted server: what random lives in a simulated world (stress/sim/sim.c) have
 * found, each again as the few steps that it takes. */
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum { LATENCY = 3 };

/* ------------------------------------------------------------------------- a place that is left */

/* A server that lets no script look who listens gives a free lock to whoever asks, though others
 * stand before him. His own place goes with that, even if he asks for none because his inbox has
 * just broken: when he hears of it, by another ask, nothing tells him that it would still stand. */
TEST(who_is_let_past_the_line_leaves_no_place_in_it)
{
    for (int fenced = 0; fenced < 2; fenced++) {
        const dlock_options waits = {
            .expiry_ms = 10000, .wait_ms = DLOCK_FOREVER, .no_fence = fenced == 0};
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        struct call *call;
        ghost_hold(world, "k", 1000000);
        ghost_line_up(world, "k", 1, 1);
        call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 30);
        assert_int_equal(world_ticket_count(world), 2);
        world_switches(world)->no_pubsub = true;
        world_delete(world, "k");
        world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_SUBSCRIBE)->delay_ms = 400;
        world_fault(world, FAULT_DROP_REPLY, DLOCKI_COMMAND_ASK);
        world_cut_inbox(world);
        crowd_run(crowd, 600);
        assert_string_equal(world_holder(world, "k"), record_of(&call->lock)->_owner);
        assert_int_equal(call->told, 0);
        assert_int_equal(world_ticket_count(world), 1);
        world_switches(world)->no_pubsub = false;
        world_cut_commands(world);
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        crowd_release(call);
        crowd_run(crowd, 2 * LATENCY);
        assert_yes(call->answer, &call->lock);
        assert_string_equal(world_holder(world, "k"), "");
        assert_int_equal(world_ticket_count(world), 0);
        crowd_close(crowd);
    }
}

/* ------------------------------------------------------------------------ what is owed too long */

/* A lease ends by the server's clock. Where that was set back it lasts longer than we can know:
 * what is owed is given back all the same, as soon as the server listens. */
TEST(what_should_have_lapsed_is_given_back)
{
    static const dlock_options polls = {.expiry_ms = 10000, .wait_ms = 15000, .no_queue = true};
    for (int away = 0; away < 2; away++) { /* or it answers, and says "later" beyond the lease */
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock;
        hold(factory, &lock);
        world->jump_ms = -3600000;
        if (away) {
            server_dies(world);
            world_sleep(world, 20); /* so that nothing is sent, and no answer awaited */
            assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
            world_sleep(world, 15000);
            server_revives(world);
        } else {
            world_answer(world, DLOCKI_COMMAND_RELEASE, "-LOADING x\r\n")->times = 0;
            assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
            world_hold(world, "other", 1000000);
            assert_no(dlock_acquire(factory, &lock, "other", &polls), &lock, DLOCK_TIMEOUT);
            world_delete(world, "other");
            world->fault_count = 0;
        }
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* An ask whose connection was given up, because an older command was unanswered, may be obeyed at
 * any time. Who gives up waiting after that owes its undo no less than who did so before. */
TEST(what_a_stopped_server_obeys_late_is_given_back)
{
    static const dlock_options waits = {.expiry_ms = 3000, .wait_ms = 900, .no_queue = true};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock first = DLOCK_INIT;
    dlock_lock second = DLOCK_INIT;
    works_again(factory, "k");
    world->stopped = true;
    assert_true(call_acquire(factory, &first, "j", &waits));
    world_sleep(world, 300);
    assert_true(call_acquire(factory, &second, "k", &waits));
    assert_false(call_finish(world, factory, &first));
    assert_false(call_finish(world, factory, &second));
    world_sleep(world, 3000);
    server_goes_on(world);
    world_sleep(world, 1500);
    works_again(factory, "k");
    world_close_clean(world, factory);
}

/* ---------------------------------------------------------------- what comes in after its lease */

static char late_owner[DLOCKI_OWNER_LENGTH + 1];

/* What is asked now arrives in eight seconds, and keeps what is asked behind it as long. Only a
 * command that is older than the ask breaks the connection and lets that be repeated. */
static void ask_late(struct world *world, dlock_factory *factory, dlock_lock *lock, const char *key,
                     const dlock_options *options)
{
    static dlock_lock older;
    world->latency_ms = 8000;
    memset(&older, 0, sizeof older);
    assert_true(call_acquire(factory, &older, "older", options));
    world_sleep(world, 300);
    assert_true(call_acquire(factory, lock, key, options));
    world->latency_ms = 0;
    memcpy(late_owner, record_of(lock)->_owner, sizeof late_owner);
}

/* The lock was asked for twice, held, and has expired. The first ask arrives only then. Its owner
 * is retired, so it cannot bring our lock back, and its undo follows it. */
TEST(an_ask_that_comes_in_after_the_lease_revives_nothing)
{
    static const dlock_options brief = {.expiry_ms = 3000};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    works_again(factory, "k");
    ask_late(world, factory, &lock, "k", &brief);
    assert_true(call_finish(world, factory, &lock));
    world_sleep(world, 4000);
    assert_false(dlock_is_acquired(&lock));
    works_again(factory, "k");
    world_sleep(world, 4000);
    assert_string_not_equal(dlock_owner(&lock), late_owner);
    assert_string_equal(world_holder(world, "k"), "");
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    works_again(factory, "k");
    world_close_clean(world, factory);
}

static const dlock_options waits = {.expiry_ms = 3000, .wait_ms = 60000};

/* Until so many stand in line. */
static void line_up(struct world *world, dlock_factory *factory, int count)
{
    while (world_ticket_count(world) < count) {
        world_sleep(world, 1);
        (void)call_step(world, factory);
    }
}

/* Somebody waits for "j", so that the inbox stands, and an ask has a ticket from the first. */
static void open_inbox(struct world *world, dlock_factory *factory, dlock_lock *listener)
{
    works_again(factory, "k");
    ghost_hold(world, "j", 1000000);
    assert_true(call_acquire(factory, listener, "j", &waits));
    line_up(world, factory, 1);
}

static void end(struct world *world, dlock_factory *factory, dlock_lock *listener)
{
    ghost_release_key(world, "j");
    assert_true(call_finish(world, factory, listener));
    world_close_clean(world, factory);
}

/* The same if the lock is held when that ask arrives: only the listener's ticket is left. */
TEST(an_ask_that_comes_in_after_the_lease_leaves_no_place)
{
    enum { RELEASES, EXTENDS, RENEWS, WAYS };
    for (int way = RELEASES; way < WAYS; way++) {
        const dlock_options options = {.expiry_ms = way == RENEWS ? 30000 : 3000,
                                       .wait_ms = 60000,
                                       .auto_renew = way == RENEWS};
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock listener = DLOCK_INIT;
        dlock_lock lock = DLOCK_INIT;
        open_inbox(world, factory, &listener);
        ask_late(world, factory, &lock, "k", &options);
        assert_true(call_finish(world, factory, &lock));
        world_sleep(world, 4000);
        ghost_hold(world, "k", 1000000);
        world_sleep(world, 4000);
        assert_int_equal(world_ticket_count(world), 1);
        if (way == RENEWS) {
            world_sleep(world, 4000);
            (void)call_step(world, factory);
            assert_false(dlock_is_acquired(&lock));
            assert_int_equal(world_ticket_count(world), 1);
        }
        assert_no(way == EXTENDS ? dlock_extend(&lock, 0) : dlock_release(&lock), &lock,
                  DLOCK_LOST);
        assert_int_equal(world_ticket_count(world), 1);
        ghost_release(world);
        end(world, factory, &listener);
    }
}

/* Or the message of a hand-off comes after its lease has ended, and after the late ask. The caller
 * must not get the old fence. */
TEST(an_ask_that_comes_in_before_the_grant_is_told_has_its_own_fence)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_factory *others = world_open(world, NULL);
    dlock_lock listener = DLOCK_INIT;
    dlock_lock lock = DLOCK_INIT;
    open_inbox(world, factory, &listener);
    ghost_hold(world, "k", 1000000);
    ask_late(world, factory, &lock, "k", &waits);
    line_up(world, factory, 2);
    world_sleep(world, 10);
    world_fault(world, FAULT_DELAY, A_MESSAGE)->delay_ms = 8000;
    ghost_release(world);
    assert_string_equal(world_holder(world, "k"), record_of(&lock)->_owner);
    world_sleep(world, 4000);
    works_again(others, "k");
    world_sleep(world, 4500);
    assert_string_not_equal(record_of(&lock)->_owner, late_owner);
    assert_true(call_finish(world, factory, &lock));
    assert_int_equal(dlock_fence(&lock), world_counter(world, "k"));
    assert_yes(dlock_release(&lock), &lock);
    dlock_close(others);
    end(world, factory, &listener);
}

/* ------------------------------------------------------ a clock that is set back behind a grant */

/* The news of a hand-off comes so late that its lease is over, and somebody else has the lock. Then
 * the server's clock is set back, so that what it says now is less than what it said then: no
 * answer from after the grant may date it, neither to the one who waits nor to another call. */
TEST(an_answer_from_after_a_grant_does_not_date_it)
{
    static const dlock_options brief = {.expiry_ms = 2000, .wait_ms = 60000};
    static const dlock_options once = {.expiry_ms = 2000};
    for (int other = 0; other < 2; other++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        struct call *call;
        world_hold(world, "j", 1000000);
        ghost_hold(world, "k", 1000000);
        call = crowd_acquire(crowd, 0, "k", &brief);
        crowd_run(crowd, 30);
        world_fault(world, FAULT_DELAY, A_MESSAGE)->delay_ms = 3000;
        ghost_release(world);
        assert_string_equal(world_holder(world, "k"), record_of(&call->lock)->_owner);
        if (other) {
            crowd_run(crowd, 1900);
            world->latency_ms = 1000;
            (void)crowd_acquire(crowd, 0, "j", &once);
            crowd_run(crowd, 1);
            world->latency_ms = LATENCY;
        }
        crowd->stopped[0] = true;
        crowd_run(crowd, other ? 200 : 2200);
        ghost_hold(world, "k", 1000000);
        world->jump_ms = other ? -3700 : -2800;
        crowd_run(crowd, other ? 1000 : 0);
        crowd->stopped[0] = false;
        crowd_run(crowd, 2000);
        assert_int_equal(call->told, 0);
        ghost_release(world);
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_int_equal(dlock_fence(&call->lock), world_counter(world, "k"));
        world_delete(world, "j");
        crowd_close(crowd);
    }
}

/* ----------------------------------------------------------------------- replicas and failovers */

/* An old acquire without a score reaches the new master first, and queues the waiter at the end.
 * The waiter's next acquire carries the score from the old master, which moves it forward again. */
TEST(a_waiter_that_was_queued_again_gets_its_earlier_place_back)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct world *world = crowd->world;
    struct call *call;
    int64_t score;
    ghost_hold(world, "k", 1000000);
    call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 100);
    score = record_of(&call->lock)->_score;
    world_helper(world, "k", "queue")->members[0].score += 2000;
    ghost_line_up(world, "k", 1, (double)score + 1000);
    crowd_run(crowd, 2 * DLOCKI_LOOK_MS);
    assert_int_equal(record_of(&call->lock)->_score, score);
    assert_int_equal(record_of(&call->lock)->_place, 1);
    ghost_release(world);
    crowd_finish(crowd, call);
    crowd_release(call);
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

/* A server runs commands that follow a WAIT when the WAIT ends, even if the client has meanwhile
 * given up that connection and released the lock on the next one. */
TEST(no_acquire_is_sent_while_a_wait_for_replicas_blocks)
{
    static const dlock_config config = {.replicas = 1};
    struct crowd *crowd = crowd_begin(0, LATENCY);
    struct world *world = crowd->world;
    struct call *calls[2];
    world_switches(world)->replicas = 1;
    crowd_join(crowd, &fake_kernel, &config);
    world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_WAIT)->delay_ms = 200;
    for (int i = 0; i < 2; i++) {
        calls[i] = crowd_acquire(crowd, 0, i == 0 ? "j" : "k", &waits);
        crowd_run(crowd, 50);
    }
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), 1);
    crowd_run(crowd, 100 + 10 * LATENCY);
    for (int i = 0; i < 2; i++) {
        assert_yes(calls[i]->answer, &calls[i]->lock);
        crowd_release(calls[i]);
    }
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
