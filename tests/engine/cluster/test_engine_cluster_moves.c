/* A slot moves while its lock is acquired, held, renewed, waited for or released. */
#include "tests/engine/cluster/cluster.h"

#define SHARER (&(dlock_options){.expiry_ms = LEASE, .auto_renew = true, .holders = 2})

static const char *const helpers[] = {"k", "{k}:fence", "{k}:queue", "{k}:label"};
enum { STAGES = 1 << COUNT(helpers) };

/* Begins a move. Each bit of `stage` stands for one key that has moved already. */
static void move_partly(int stage)
{
    move_begin(TARGET);
    for (size_t i = 0; i < COUNT(helpers); i++) {
        if (stage & 1 << i) {
            move_key(helpers[i]);
        }
    }
}

/* --------------------------------------------------------------------------- the slot has moved */

TEST(extend_and_release_follow_the_slot)
{
    cluster_begin_without_replicas(1);
    struct call *call = holder_in(0, ONCE);
    move_slot(TARGET);
    assert_yes(dlock_extend(&call->lock, 2 * LEASE), &call->lock);
    assert_in_range(world_lease(on(TARGET), "k"), 2 * LEASE - TRIP, 2 * LEASE);
    assert_int_equal(dlock_fence(&call->lock), call->fence);
    move_slot(SEED);
    assert_yes(dlock_release(&call->lock), &call->lock);
    servers_end();
}

TEST(a_lock_is_renewed_through_any_number_of_moves)
{
    cluster_begin(1);
    struct call *call = holder_in(0, RENEWED);
    for (int i = 0; i < 50; i++) {
        move_slot((master_of("k") + 1) % MASTERS);
        run(LEASE / 2);
        assert_in_range(dlock_remaining_ms(&call->lock), RENEWED_VALID - LEASE / 4 - SETTLE,
                        RENEWED_VALID);
    }
    servers_end();
}

TEST(a_redirected_release_still_reports_a_lost_lock)
{
    cluster_begin(1);
    struct call *call = holder_in(0, ONCE);
    move_slot(TARGET);
    world_delete(on(TARGET), "k");
    assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
    servers_end();
}

TEST(debts_follow_the_slot)
{
    dlock_factory *factory = cluster_begin(1);
    hold_many();
    move_slot(TARGET);
    release_all_as_debts();
    run(2 * SETTLE);
    assert_int_equal(world_key_count(on(TARGET)), 0);
    assert_int_equal(stats_of(factory).debts, 0);
    servers_end();
}

TEST(an_acquire_whose_reply_is_lost_is_undone_at_the_new_master)
{
    cluster_begin(1);
    several_fault(HOME, FAULT_MUTE, ASK);
    struct call *call = start(ONCE);
    move_slot(TARGET);
    assert_non_null(world_find(on(TARGET), "k"));
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    run(BOUND);
    assert_null(world_find(on(TARGET), "k"));
    servers_end();
}

TEST(close_removes_locks_and_tickets_from_a_master_that_it_has_not_met)
{
    cluster_begin(2);
    holder_in(0, ONCE);
    waiter_in(1, PATIENT);
    move_slot(TARGET);
    servers_end();
}

TEST(a_lock_is_adopted_at_the_new_master)
{
    char owner[64];
    cluster_begin(2);
    struct call *first = holder_in(0, ONCE);
    struct call *second = crowd_call(&the_crowd, 1);
    works_again(second->factory, "{k}2");
    (void)snprintf(owner, sizeof owner, "%s", dlock_owner(&first->lock));
    dlock_forget(&first->lock);
    move_slot(TARGET);
    assert_yes(dlock_adopt(second->factory, &second->lock, "k", owner, ONCE), &second->lock);
    run(SETTLE);
    servers_end();
}

/* -------------------------------------------------------------------------------------- waiters */

TEST(waiters_keep_their_order_and_subscribe_at_the_new_master)
{
    struct call *calls[4];
    cluster_begin(4);
    for (int i = 0; i < 4; i++) {
        calls[i] = i == 0 ? holder_in(i, RENEWED) : waiter_in(i, PATIENT);
    }
    move_slot(TARGET);
    run(CHECK);
    assert_int_equal(world_ticket_count(on(TARGET)), 3);
    for (int i = 1; i < 4; i++) {
        assert_hands_over(SETTLE, calls[i - 1], calls[i]);
    }
    servers_end();
}

TEST(a_redirect_of_another_call_takes_the_waiters_of_the_slot_along)
{
    dlock_factory *factory = cluster_begin(2);
    crowd_take(&the_crowd, 0, "a", RENEWED);
    outlast_short_hold();
    struct call *holder = holder_in(1, ONCE);
    struct call *waiter = waiter_in(0, PATIENT);
    move_slot(TARGET);
    works_again(factory, "{k}2");
    run(SETTLE);
    assert_int_equal(several_seen(TARGET, ASK), 3);   /* for "a", "{k}2" and "k" */
    assert_hands_over(SETTLE, holder, waiter);
    servers_end();
}

TEST(more_waiters_than_fit_on_a_connection_keep_their_order)
{
    enum { WAITERS = 150 };
    cluster_begin(1);
    struct call *calls = holder_in(0, RENEWED);
    for (int i = 0; i < WAITERS; i++) {
        ask_for(0, PATIENT);
    }
    run(PAUSE);
    move_partly(STAGES - 1);
    run(CHECK);
    move_end();
    run(CHECK);
    for (int i = 0; i < WAITERS; i++) {
        assert_hands_over(SETTLE, &calls[i], &calls[i + 1]);
    }
    servers_end();
}

TEST(a_waiter_that_missed_the_move_gets_the_lock_by_its_next_check)
{
    cluster_begin(2);
    struct call *holder = holder_in(0, ONCE);
    struct call *waiter = waiter_in(1, PATIENT);
    move_slot(TARGET);
    assert_hands_over(CHECK, holder, waiter);
    servers_end();
}

/* The waiter's factory has an inbox on both masters, so the new master grants the lock, and the
 * message arrives twice. The grant is dated by a clock that the waiter has never read. */
TEST(a_grant_is_not_dated_by_the_clock_of_the_old_master)
{
    static const int64_t aheads[] = {-3600000, -300, 300, 3600000};
    for (size_t i = 0; i < 2 * COUNT(aheads); i++) {
        cluster_begin_without_replicas(2);
        server_at(TARGET)->ahead_ms = aheads[i / 2];
        crowd_take(&the_crowd, 0, "a", RENEWED);
        outlast_short_hold();
        struct call *holder = holder_in(1, ONCE);
        struct call *waiter = waiter_in(0, PATIENT);
        move_slot(TARGET);
        several_fault(HOME, FAULT_DELAY, A_MESSAGE)->delay_ms = 400;
        several_fault(TARGET, FAULT_DELAY, A_MESSAGE)->delay_ms = 400;
        assert_yes(dlock_release(&holder->lock), &holder->lock);
        if (i % 2 == 1) {   /* the waiter is on its way to the new master */
            several_fault(TARGET, FAULT_DELAY, ASK)->delay_ms = 600;
            crowd_acquire(&the_crowd, 0, "{k}2", ONCE);
        }
        assert_succeeds(CHECK, waiter);
        run(1000);
        assert_true(dlock_is_acquired(&waiter->lock) && waiter->fence > holder->fence);
        servers_end();
    }
}

/* The lease counts from the waiter's last ask, so the new master's clock does not matter. */
TEST(with_replicas_0_a_recent_hand_off_needs_no_extend)
{
    static const struct {
        int64_t waited_ms;
        int64_t ahead_ms;
        int extends;
    } rows[] = {{0, 0, 0}, {0, 100, 0}, {LEASE / 32, 0, 1}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        cluster_begin_without_replicas(1);
        join("redis+cluster://s0?replicas=0", NULL);
        struct call *holder = holder_in(0, ONCE);
        struct call *waiter = waiter_in(1, PATIENT);
        run(rows[i].waited_ms);
        server_at(HOME)->ahead_ms += rows[i].ahead_ms;
        several_fault(HOME, FAULT_DELAY, A_MESSAGE)->delay_ms = 400;

        assert_hands_over(PAUSE + 400, holder, waiter);
        assert_int_equal(world_seen(on(HOME), EXTEND), rows[i].extends);
        assert_true(dlock_remaining_ms(&waiter->lock) <= world_lease(on(HOME), "k") - 100);
        servers_end();
    }
}

TEST(a_check_that_is_sent_late_does_not_lengthen_a_lease_that_is_not_renewed)
{
    cluster_begin_without_replicas(1);
    struct call *holder = holder_in(0, ONCE);
    const int64_t ends_at = the_world.now + world_lease(on(HOME), "k");
    struct fault *busy = several_fault(TARGET, FAULT_ANSWER, EXTEND);
    busy->text = "-TRYAGAIN Multiple keys request during rehashing of slot\r\n";
    busy->times = 8;
    move_slot(TARGET);
    crowd_acquire(&the_crowd, 0, "{k}2", ONCE);   /* it learns of the move */

    run(LEASE / 2);
    assert_int_equal(world_seen(on(TARGET), EXTEND), 9);
    assert_true(dlock_is_acquired(&holder->lock));
    assert_in_range(the_world.now + world_lease(on(TARGET), "k"), ends_at, ends_at + 2 * SETTLE);
    servers_end();
}

TEST(a_grant_that_arrives_in_two_inboxes_counts_once)
{
    for (int slow = HOME; slow <= TARGET; slow++) {
        dlock_factory *factory = cluster_begin_without_replicas(2);
        crowd_take(&the_crowd, 0, "a", RENEWED);
        outlast_short_hold();
        struct call *holder = holder_in(1, ONCE);
        struct call *waiter = waiter_in(0, PATIENT);
        server_at(slow)->latency_ms = 3;
        assert_hands_over(SETTLE, holder, waiter);
        run(CHECK);
        assert_true(dlock_is_acquired(&waiter->lock));
        assert_int_equal(stats_of(factory).handed_over, 1);
        assert_int_equal(seen_count(RELEASE), 1);
        servers_end();
    }
}

/* --------------------------------------------------------------------------- the slot is moving */

TEST(ask_sends_asking_with_the_whole_script_and_leaves_the_map_alone)
{
    cluster_begin(1);
    struct call *call = holder_in(0, ONCE);
    move_partly(1);
    for (int i = 1; i <= 2; i++) {
        model_forget_scripts(server_at(TARGET)->model);
        assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        const struct seen *extend = seen_last(EXTEND);
        assert_true(extend->whole);
        assert_int_equal(extend[-1].kind, REQUEST_ASKING);
        assert_int_equal(extend[-1].at, extend->at);
        assert_int_equal(several_seen(HOME, EXTEND), i);
        assert_int_equal(several_seen(TARGET, EXTEND), i);
    }
    move_end();
    servers_end();
}

TEST(a_single_holder_renews_at_every_stage_with_or_without_a_label)
{
    for (int i = 0; i < 2 * STAGES; i++) {
        dlock_options options = {
            .expiry_ms = LEASE, .auto_renew = true, .label = i % 2 ? "mine" : NULL};
        dlock_info info;
        dlock_factory *factory = cluster_begin(2);
        struct call *holder = holder_in(0, &options);
        struct call *waiter = waiter_in(1, PATIENT);
        move_partly(i / 2);
        run(2 * LEASE);
        assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);
        move_end();
        run(LEASE);
        assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
        assert_string_equal(info.label, i % 2 ? "mine" : "");
        assert_hands_over(SETTLE, holder, waiter);
        servers_end();
    }
}

static void release_and_wait(struct call *call)
{
    crowd_release(call);
    assert_succeeds(SETTLE, call);
}

static void release_as_a_debt(struct call *call)
{
    assert_true(dlock_release_start(&call->lock, NULL, NULL));
}

static void release_after_a_moment(struct call *call)
{
    assert_yes(dlock_release_after(&call->lock, 5), &call->lock);
}

static void release_by_closing(struct call *call)
{
    dlock_close(call->factory);
    the_crowd.factories[1] = NULL;
}

/* A release script that finds all its keys may hand the lock over. */
static void check_release_at_every_stage(void (*release)(struct call *))
{
    for (int i = 0; i < STAGES; i++) {
        char owner[64];
        cluster_begin(2);
        struct call *holder = holder_in(1, ONCE);
        struct call *waiter = i % 2 ? waiter_in(0, PATIENT) : NULL;
        (void)snprintf(owner, sizeof owner, "%s", dlock_owner(&holder->lock));
        move_partly(i / 2);
        release(holder);
        run(SETTLE);
        assert_string_not_equal(world_holder(at_key("k"), "k"), owner);
        move_end();
        waiter = waiter != NULL ? waiter : ask_for(0, ONCE);
        assert_succeeds(CHECK, waiter);
        assert_true(waiter->fence > holder->fence);
        servers_end();
    }
}

TEST(a_release_frees_the_lock_at_once_at_every_stage)
{
    check_release_at_every_stage(release_and_wait);
    check_release_at_every_stage(release_after_a_moment);
}

TEST(a_debt_frees_the_lock_at_once_at_every_stage)
{
    check_release_at_every_stage(release_as_a_debt);
    check_release_at_every_stage(release_by_closing);
}

TEST(a_lock_with_a_job_is_extended_during_a_move)
{
    cluster_begin(1);
    dlock_lock *lock = &holder_in(0, ONCE)->lock;
    assert_int_equal(dlock_once_begin(lock, "v1", LEASE), 1);

    move_partly(1);
    assert_yes(dlock_extend(lock, 0), lock);
    move_end();

    assert_yes(dlock_once_finish(lock, "v1", DLOCK_ONCE_FORGET), lock);
    servers_end();
}

TEST(a_release_during_a_move_leaves_another_holder_alone)
{
    cluster_begin(1);
    struct call *call = holder_in(0, ONCE);
    ghost_hold(on(HOME), "k", LEASE);
    move_partly(1);
    assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
    run(PAUSE);
    assert_string_equal(world_holder(on(TARGET), "k"), GHOST);
    move_end();
    ghost_release(on(TARGET));
    servers_end();
}

/* The script empties the queue, and the server then refuses it that key. */
TEST(a_release_that_finds_only_a_dead_waiter_succeeds_during_a_move)
{
    for (int stage = 0; stage < STAGES; stage += STAGES - 1) {
        cluster_begin(1);
        struct call *call = holder_in(0, ONCE);
        ghost_line_up(on(HOME), "k", 1, 1);
        move_partly(stage);
        release_and_wait(call);
        run(SETTLE);
        assert_null(world_find(at_key("k"), "k"));
        move_end();
        servers_end();
    }
}

TEST(a_waiter_may_come_and_go_at_every_stage)
{
    for (int stage = 0; stage < STAGES / 2; stage++) {
        cluster_begin(3);
        struct call *holder = holder_in(0, RENEWED);
        struct call *leaver = waiter_in(1, PATIENT);
        move_partly(stage);
        struct call *comer = ask_for(2, PATIENT);
        run(CHECK);
        dlock_cancel(&leaver->lock);
        assert_fails(SETTLE, leaver, DLOCK_CANCELLED);
        run(CHECK);
        move_end();
        run(CHECK);
        assert_int_equal(world_ticket_count(on(TARGET)), 1);
        assert_hands_over(SETTLE, holder, comer);
        servers_end();
    }
}

TEST(a_single_attempt_outlasts_a_short_move)
{
    works_again(cluster_begin(1), "k");
    move_partly(0);
    the_world.log_count = 0;
    struct call *call = ask_for(0, ONCE);
    run(700);
    assert_in_range(seen_count(ASK), 4, 10);
    move_end();
    assert_succeeds(PAUSE, call);
    servers_end();
}

TEST(a_move_that_is_stuck_ends_calls_in_time_and_is_named)
{
    dlock_error error;
    dlock_factory *factory = cluster_begin_without_replicas(1);
    move_partly(0);
    struct call *call = ask_for(0, ONCE);
    assert_fails(BOUND, call, DLOCK_UNREACHABLE);
    assert_mentions(dlock_why(&call->lock)->text, "is moving this key");
    call = ask_for(0, &(dlock_options){.wait_ms = 5000});
    assert_fails(5000 + SETTLE, call, DLOCK_UNREACHABLE);
    call = ask_for(0, &(dlock_options){.retry_count = 1});
    assert_fails(3 * BOUND, call, DLOCK_UNREACHABLE);
    int64_t began = the_world.now;
    assert_false(dlock_inspect(factory, "k", 0, NULL, &error));
    assert_int_equal(error.code, DLOCK_UNREACHABLE);
    assert_in_range(the_world.now - began, 0, BOUND);
    assert_int_equal(pair_ms(factory, "c"), 2 * TRIP);   /* another slot of the same master */
    servers_end();
}

TEST(calls_on_a_stuck_slot_do_not_block_the_other_slots_of_its_master)
{
    dlock_factory *factory = cluster_begin(1);
    holder_in(0, RENEWED);
    move_partly(0);
    for (int i = 0; i < 2 * DLOCK_DEBT_MAX; i++) {
        ask_for(0, &(dlock_options){.wait_ms = 100});
    }
    run(BOUND);
    assert_in_range(pair_ms(factory, "c"), 0, SETTLE);
    int64_t debts = stats_of(factory).debts;
    ask_for(0, &(dlock_options){.wait_ms = 100});
    run(BOUND);
    assert_int_equal(stats_of(factory).debts, debts);   /* the limit still holds for that slot */
    move_end();
    servers_end();
}

TEST(a_move_may_be_called_off)
{
    cluster_begin(1);
    move_partly(0);
    struct call *call = ask_for(0, PATIENT);
    run(CHECK);
    range_of("k")->importer = NULL;
    assert_succeeds(PAUSE, call);
    servers_end();
}

TEST(a_plain_set_respects_the_holder_wherever_the_key_is)
{
    static const dlock_options plain = {.no_fence = true};
    for (int stage = 0; stage < 2; stage++) {
        cluster_begin(1);
        struct call *holder = holder_in(0, &plain);
        move_partly(stage);
        works_again(holder->factory, "a");
        struct call *call = ask_for(0, &plain);
        assert_fails(SETTLE, call, DLOCK_BUSY);
        release_and_wait(holder);
        run(SETTLE);
        holder_in(0, &plain);
        move_end();
        servers_end();
    }
}

TEST(a_lock_without_scripts_follows_its_slot)
{
    static const dlock_options plain = {.expiry_ms = LEASE, .no_fence = true, .auto_renew = true};
    for (int i = 0; i < 4; i++) {
        cluster_begin(0);
        for (int server = 0; server < the_world.server_count; server++) {
            struct model_switches *switches = world_switches(on(server));
            switches->no_scripts = true;
            switches->has_set_ifeq = true;
            *(i & 1 ? &switches->has_delex : &switches->has_delifeq) = true;
        }
        join(i & 2 ? "redis://s0" : NULL, NULL);
        join(NULL, NULL);
        struct call *call = holder_in(0, &plain);
        move_partly(1);
        run(LEASE);
        release_and_wait(call);
        call = holder_in(1, &plain);
        move_end();
        move_slot(SEED);
        run(LEASE);
        fail_over(SEED, MASTERS);
        release_as_a_debt(call);
        servers_end();
    }
}

TEST(a_move_may_begin_at_any_moment_of_an_acquire_with_a_label)
{
    for (int ms = 0; ms < SETTLE; ms++) {
        cluster_begin(1);
        struct call *call = ask_for(0, &(dlock_options){.label = "mine"});
        run(ms);
        move_partly(1);
        run(PAUSE);
        move_end();
        assert_succeeds(PAUSE, call);
        servers_end();
    }
}

/* --------------------------------------------------------------------------------- shared locks */

TEST(sharers_keep_their_seats_through_a_move_shorter_than_their_lease)
{
    for (int stage = 0; stage < STAGES / 2; stage++) {
        cluster_begin(3);
        struct call *first = holder_in(0, SHARER);
        struct call *second = holder_in(1, SHARER);
        struct call *writer = waiter_in(2, PATIENT);
        move_partly(stage);
        run(RENEWED_VALID - 898);
        move_end();
        run(LEASE);
        assert_int_equal(first->lost + second->lost, 0);
        assert_int_equal(dlock_seat(&second->lock), 1);
        release_and_wait(first);
        assert_hands_over(SETTLE, second, writer);
        servers_end();
    }
}

TEST(a_sharer_is_lost_only_when_the_move_outlasts_its_lease)
{
    cluster_begin(1);
    struct call *call = holder_in(0, SHARER);
    int64_t end = the_world.now + dlock_remaining_ms(&call->lock);
    move_partly(1);
    run(LEASE);
    assert_int_equal(call->lost, 1);
    assert_int_equal(call->lost_at, end);
    move_end();
    servers_end();
}

TEST(a_sharers_release_waits_for_the_move_and_spares_the_other_sharer)
{
    for (int64_t span = PAUSE; span <= PAUSE + BOUND; span += BOUND) {
        dlock_info info;
        dlock_factory *factory = cluster_begin(2);
        struct call *leaver = holder_in(0, SHARER);
        holder_in(1, SHARER);
        move_partly(1);
        crowd_release(leaver);
        run(span);
        move_end();
        run(BOUND);
        assert_code(&leaver->lock, span < BOUND ? DLOCK_OK : DLOCK_UNREACHABLE);
        assert_true(dlock_inspect(factory, "k", 0, &info, NULL));
        assert_int_equal(info.holders, 1);
        servers_end();
    }
}

TEST(a_cluster_renews_a_lock_without_a_lease_across_a_move)
{
    cluster_begin(1);
    struct call *holder = holder_in(0, &(dlock_options){0});
    run(holder->told_at + 99 - the_world.now);
    assert_int_equal(world_inbox_count(&the_world), 0);
    run(SETTLE);
    assert_int_equal(several_seen(HOME, DLOCKI_COMMAND_SUBSCRIBE), 1);

    move_slot(TARGET);
    run(180000);
    assert_int_equal(several_seen(TARGET, DLOCKI_COMMAND_SUBSCRIBE), 1);
    assert_yes(dlock_release(&holder->lock), &holder->lock);
    servers_end();
}

TEST(a_lock_that_moves_to_a_node_with_a_short_hold_gets_its_inbox_at_once)
{
    dlock_factory *factory = cluster_begin(1);
    struct call *holder = holder_in(0, RENEWED);
    dlock_lock brief = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &brief, "a", NULL), &brief);
    move_slot(TARGET);
    assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);
    run(SETTLE);
    assert_int_equal(several_seen(TARGET, DLOCKI_COMMAND_SUBSCRIBE), 1);
    servers_end();
}

int main(void)
{
    return run_suite();
}
