/* What is owed to a server: undos that travel ahead, wait, lapse, and fill a table of two. */
#define DLOCK_DEBT_MAX 2
#include "tests/harness/scripted/scripted.h"

static const dlock_options no_wait = {.expiry_ms = 10000};

/* Leaves a lock on the server that we do not have, and must undo. */
static void owe(struct world *world, dlock_factory *factory, const char *key,
                const dlock_options *options)
{
    dlock_lock lock = DLOCK_INIT;
    int fault_count = world->fault_count;
    world_fault(world, FAULT_ANSWER_AFTER, DLOCKI_COMMAND_ASK)->text = "-WEIRD thing\r\n";
    assert_no(dlock_acquire(factory, &lock, key, options), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(world->fault_count, fault_count);
}

static struct fault *undo_later(struct world *world)
{
    struct fault *fault = world_answer(world, DLOCKI_COMMAND_RELEASE, "-LOADING x\r\n");
    fault->times = 0;
    return fault;
}

/* Nobody knows what that means: it may stay so. */
static void undo_strangely(struct world *world)
{
    undo_later(world)->text = "-WEIRD thing\r\n";
}

TEST(a_full_table_is_unreachable_without_sending)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_options patient = {.wait_ms = 500};
    int asks;
    int64_t began;
    undo_later(world);
    owe(world, factory, "a", &no_wait);
    owe(world, factory, "b", &no_wait);
    assert_int_equal(factory->node.debts.count, 2);
    asks = world_seen(world, DLOCKI_COMMAND_ASK);
    assert_no(dlock_acquire(factory, &lock, "c", &no_wait), &lock, DLOCK_UNREACHABLE);
    began = world->now;
    assert_no(dlock_acquire(factory, &lock, "c", &patient), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(world->now - began, 500);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), asks);
    world->fault_count = 0;
    assert_yes(dlock_acquire(factory, &lock, "c", &patient), &lock);
    assert_string_equal(world_holder(world, "a"), "");
    assert_string_equal(world_holder(world, "b"), "");
    assert_int_equal(factory->node.debts.count, 0);
    world_close_clean(world, factory);
}

/* What is put off because no server could be reached is not waited for once one can. */
TEST(a_full_table_is_no_matter_when_the_server_is_back)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    static const char *const keys[] = {"a", "b", "c"};
    dlock_lock locks[3];
    dlock_lock lock = DLOCK_INIT;
    memset(locks, 0, sizeof locks);
    for (int i = 0; i < 3; i++) {
        assert_yes(dlock_acquire(factory, &locks[i], keys[i], &no_wait), &locks[i]);
    }
    server_dies(world);
    for (int i = 0; i < 3; i++) {
        assert_true(dlock_release_start(&locks[i], NULL, NULL));
    }
    for (int i = 0; i < 20; i++) {
        assert_no(dlock_acquire(factory, &lock, "d", &no_wait), &lock, DLOCK_UNREACHABLE);
    }
    server_revives(world);
    assert_yes(dlock_acquire(factory, &lock, "d", &no_wait), &lock);
    assert_yes(dlock_release(&lock), &lock);
    world_close_clean(world, factory);
}

/* One that is held may be extended and released all the same: that adds nothing to be undone. */
TEST(a_full_table_does_not_keep_a_holder_from_releasing)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "c", &no_wait), &lock);
    undo_later(world);
    owe(world, factory, "a", &no_wait);
    owe(world, factory, "b", &no_wait);
    world->fault_count = 0;
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
    world_close_clean(world, factory);
}

/* With no memory left a release that fails is not remembered: it lapses, and the text says when. */
TEST(a_release_that_finds_the_table_full_enlarges_it_or_lapses)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "c", &no_wait), &lock);
    undo_later(world);
    owe(world, factory, "a", &no_wait);
    owe(world, factory, "b", &no_wait);
    factory->alloc = no_memory;
    assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
    assert_non_null(strstr(dlock_why(&lock)->text, "expires in "));
    assert_int_equal(factory->node.debts.count, 2);
    factory->alloc = NULL;
    assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(factory->node.debts.count, 3);
    world->fault_count = 0;
    assert_yes(dlock_release(&lock), &lock);
    world_close_clean(world, factory);
}

/* An ask that was cut may stand on the server already: it has its place before a new one. */
TEST(a_place_is_kept_for_what_may_have_been_obeyed)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock locks[3];
    static const char *const keys[] = {"a", "b", "c"};
    memset(locks, 0, sizeof locks);
    works_again(factory, "a");
    world_fault(world, FAULT_MUTE, DLOCKI_COMMAND_ASK);
    for (int i = 0; i < 3; i++) {
        assert_true(call_acquire(factory, &locks[i], keys[i], &no_wait));
    }
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), 4);
    server_restarts(world);
    world_load_scripts(world);
    world_fault(world, FAULT_MUTE, DLOCKI_COMMAND_ASK);
    undo_later(world);
    for (int i = 0; i < 3; i++) {
        assert_false(call_finish(world, factory, &locks[i]));
        assert_code(&locks[i], DLOCK_UNREACHABLE);
    }
    world_close_clean(world, factory);
}

/* All of them unanswered: every one is owed, and none is forgotten. */
TEST(every_ask_that_a_dead_server_took_is_undone)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock locks[2];
    dlock_options brief = {.expiry_ms = 60000, .wait_ms = 100};
    memset(locks, 0, sizeof locks);
    works_again(factory, "a");
    world->stopped = true;
    assert_true(call_acquire(factory, &locks[0], "a", &brief));
    assert_true(call_acquire(factory, &locks[1], "b", &brief));
    assert_false(call_finish(world, factory, &locks[0]));
    assert_false(call_finish(world, factory, &locks[1]));
    assert_int_equal(factory->node.debts.count, 2);
    world_sleep(world, 5000);
    server_goes_on(world);
    world_close_clean(world, factory);
}

TEST(a_debt_that_was_told_later_travels_ahead_of_a_new_ask_on_its_key)
{
    for (int64_t after = 20; after < 200; after += 20) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        undo_later(world);
        owe(world, factory, "k", &no_wait);
        world->fault_count = 0;
        world_sleep(world, after);
        assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
        assert_string_equal(world_holder(world, "k"), dlock_owner(&lock));
        world_close_clean(world, factory);
    }
}

/* The reply is lost, for a moment nobody listens, and the next attempt connects again. */
static void goes_down(struct world *world)
{
    world->down = true;
}

TEST(the_undo_of_a_try_travels_ahead_of_the_next_one)
{
    for (int32_t delay = 20; delay < 200; delay += 20) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        dlock_options twice = {.expiry_ms = 10000, .retry_count = 1, .retry_delay_ms = delay};
        works_again(factory, "k");
        world->latency_ms = 5;
        world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_ASK);
        world_at(world, 7, goes_down);
        world_at(world, 15, server_revives);
        assert_yes(dlock_acquire(factory, &lock, "k", &twice), &lock);
        assert_int_equal(world_nth(world, DLOCKI_COMMAND_RELEASE, 1)->result, 1);
        world->latency_ms = 0;
        world_close_clean(world, factory);
    }
}

TEST(a_debt_lapses_with_its_lease)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    undo_strangely(world);
    owe(world, factory, "k", &no_wait);
    assert_int_equal(factory->node.debts.count, 1);
    world_sleep(world, 9000);
    assert_true(dlock_acquire(factory, &lock, "other", &no_wait));
    assert_int_equal(factory->node.debts.count, 1);
    world_sleep(world, 12000); /* its answer was read only now, and its lease counts from there */
    assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(factory->node.debts.count, 1); /* its own, not the old one */
    assert_memory_equal(((dlocki_debt *)factory->node.debts.owed.first)->key, "other", 5);
    world_close(world, factory);
}

/* A connection that ended while nothing was under way leaves nothing to wait for. */
TEST(a_debt_lapses_after_a_reconnect_too)
{
    struct world *world = world_begin();
    world->url = "redis://localhost";   /* or the question for the run id would be under way */
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    undo_strangely(world);
    owe(world, factory, "k", &no_wait);
    assert_true(dlock_acquire(factory, &lock, "other", &no_wait));
    server_restarts(world);
    world_sleep(world, 50);
    assert_true(dlock_extend(&lock, 0));
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_PING), 0);
    world_sleep(world, 20000);
    assert_false(dlock_release(&lock));
    DLOCKI_EACH_DEBT (debt, factory->node.debts.owed.first) {
        assert_memory_not_equal(debt->key, "k", 2);
    }
    assert_int_equal(factory->node.debts.count, 1);
    world_close(world, factory);
}

/* A server that nobody heard of since may still obey: no lapse then, however long it takes. */
TEST(a_debt_of_a_stopped_server_does_not_lapse_before_it_was_heard)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    works_again(factory, "k");
    world->stopped = true;
    world->on_wait = clog_on_wait;
    world->cancel_at = world->sends + 1;
    assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
    world->send_room = -1;
    world_sleep(world, 60000);
    assert_no(dlock_acquire(factory, &lock, "other", &no_wait), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(factory->node.debts.count, 1);
    server_goes_on(world);
    works_again(factory, "k");
    world_close_clean(world, factory);
}

/* A server that was stopped may read its connections in any order. */
TEST(an_undo_is_not_sent_on_a_new_connection_that_had_no_reply)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    works_again(factory, "k");

    world->stopped = true;
    for (int i = 0; i < 3; i++) {
        assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
    }
    server_goes_on(world);
    world_sleep(world, 100);
    for (int i = 0; i < world_seen(world, DLOCKI_COMMAND_RELEASE); i++) {
        assert_int_equal(world_nth(world, DLOCKI_COMMAND_RELEASE, i)->socket, 1);
    }

    works_again(factory, "k");
    world_close_clean(world, factory);
}

/* From then on its lease runs, whatever the server says to the undo. */
TEST(a_debt_lapses_once_the_server_was_heard)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    works_again(factory, "k");
    world->stopped = true;
    assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
    undo_strangely(world);
    server_goes_on(world);
    assert_yes(dlock_acquire(factory, &lock, "other", &no_wait), &lock);
    assert_int_equal(factory->node.debts.count, 1);
    world_sleep(world, 20000);
    assert_false(dlock_release(&lock));
    assert_int_equal(factory->node.debts.count, 1);
    assert_memory_equal(((dlocki_debt *)factory->node.debts.owed.first)->key, "other", 5);
    world_close(world, factory);
}

TEST(a_release_called_again_is_owed_once)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
    server_dies(world);
    for (int i = 0; i < 5; i++) {
        assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
        assert_int_equal(factory->node.debts.count, 1);
    }
    server_revives(world);
    world_close_clean(world, factory);
}

/* "Not ours, and no ticket removed" is no answer of a server that could not remove it. */
TEST(a_place_in_line_that_a_replica_keeps_stays_owed)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    const dlock_options waits = {.expiry_ms = 10000, .wait_ms = 500};
    world_hold(world, "k", 60000);
    assert_true(call_acquire(factory, &lock, "k", &waits));
    while (world_ticket_count(world) == 0) {
        world_sleep(world, 1);
        dlock_process(factory);
    }
    world_switches(world)->read_only = true;
    assert_false(call_finish(world, factory, &lock));
    while (world_seen(world, DLOCKI_COMMAND_RELEASE) == 0 ||
           factory->node.link.connection.flight_count > 0) {
        world_sleep(world, 1);
        dlock_process(factory);
    }
    assert_int_equal(world_ticket_count(world), 1);
    assert_int_equal(factory->node.debts.count, 1);
    world_switches(world)->read_only = false;
    world_delete(world, "k");
    world_close_clean(world, factory);
}

/* A server that refuses the undo refuses it for good: it lapses, and makes room. */
TEST(a_debt_that_is_refused_is_given_up)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world_answer(world, DLOCKI_COMMAND_RELEASE, "-NOPERM x\r\n")->times = 0;
    owe(world, factory, "k", &no_wait);
    world_sleep(world, 1000);
    (void)dlock_acquire(factory, &lock, "other", &no_wait);
    dlock_forget(&lock);
    world->fault_count = 0;
    works_again(factory, "third");
    assert_int_equal(factory->node.debts.count, 0);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_RELEASE), 2);
    world_sleep(world, 10000);
    world_close_clean(world, factory);
}

TEST(a_debt_is_not_hammered)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_options patient = {.wait_ms = 1000, .retry_delay_ms = 5000};
    undo_later(world);
    owe(world, factory, "k", &no_wait);
    world_hold(world, "other", 100000);
    assert_no(dlock_acquire(factory, &lock, "other", &patient), &lock, DLOCK_TIMEOUT);
    assert_in_range(world_seen(world, DLOCKI_COMMAND_RELEASE), 5, 15);
    world_delete(world, "other");
    world_close_clean(world, factory);
}

TEST(pauses_grow_for_debts_too)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_options patient = {.wait_ms = 20000, .retry_delay_ms = 5000};
    undo_later(world);
    owe(world, factory, "k", &no_wait);
    world->fault_count = 0;
    server_dies(world);
    assert_no(dlock_acquire(factory, &lock, "other", &patient), &lock, DLOCK_UNREACHABLE);
    assert_in_range(world->connects, 5, 40);
    server_revives(world);
    world_sleep(world, 2000);
    world_close_clean(world, factory);
}

/* Without a callback nobody would hear how it went: it is still held, and may be given back. */
TEST(a_release_without_a_callback_or_memory_is_not_begun)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "c", &no_wait), &lock);
    undo_later(world);
    owe(world, factory, "a", &no_wait);
    owe(world, factory, "b", &no_wait);
    factory->alloc = no_memory;
    assert_no(dlock_release_start(&lock, NULL, NULL), &lock, DLOCK_MEMORY);
    assert_true(dlock_is_acquired(&lock));
    assert_int_equal(factory->node.debts.count, 2);
    factory->alloc = NULL;
    assert_true(dlock_release_start(&lock, NULL, NULL));
    assert_false(dlock_is_acquired(&lock));
    assert_int_equal(factory->node.debts.count, 3);
    world_close_clean(world, factory);
}

static dlock_lock *held_at_close;
static dlock_lock *owed_at_close;

/* done, while the factory is being closed: the handles are free in any case. */
static void release_without_memory(dlock_lock *lock, bool answer, void *user)
{
    assert_no(answer, lock, DLOCK_CANCELLED);
    ((dlock_factory *)user)->alloc = no_memory;
    assert_no(dlock_release(held_at_close), held_at_close, DLOCK_CANCELLED);
    assert_false(dlock_is_acquired(held_at_close));
    assert_int_equal(phase_of(held_at_close), DLOCKI_PHASE_RELEASED);
    assert_no(dlock_release(owed_at_close), owed_at_close, DLOCK_CANCELLED);
}

TEST(a_release_while_closing_frees_the_handle_with_memory_or_without)
{
    static const dlock_options waits = {.expiry_ms = 10000, .wait_ms = 60000};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock held = DLOCK_INIT;
    dlock_lock owed = DLOCK_INIT;
    dlock_lock waiting = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &held, "c", &no_wait), &held);
    assert_yes(dlock_acquire(factory, &owed, "d", &no_wait), &owed);
    undo_later(world);
    assert_no(dlock_release(&owed), &owed, DLOCK_UNREACHABLE);
    assert_int_equal(phase_of(&owed), DLOCKI_PHASE_OWED);
    owe(world, factory, "a", &no_wait);
    assert_int_equal(factory->node.debts.count, 2);
    world_hold(world, "w", 1000000);
    held_at_close = &held;
    owed_at_close = &owed;
    assert_true(dlock_acquire_start(factory, &waiting, "w", &waits, release_without_memory,
                                    (void *)factory));
    world->fault_count = 0;
    world_close(world, factory);
    assert_false(dlock_is_pending(&waiting));
    assert_string_equal(world_holder(world, "a"), "");
    assert_string_equal(world_holder(world, "d"), "");
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
