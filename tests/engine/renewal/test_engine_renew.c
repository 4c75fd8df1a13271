/* Whole calls on a scripted server: leases that are renewed until they are given back, or lost, and
 * what the program is told then. The clock is virtual, so that instants are exact. */
#include "tests/engine/crowd.h"
#include "tests/harness/enums.h"
#include "tests/harness/scripted/scripted.h"

enum { LATENCY = 5, EXPIRY = 3000, DRIFT = EXPIRY / 10 + 2, GRID = EXPIRY / 16 };

static const dlock_options renewed = {.expiry_ms = EXPIRY, .auto_renew = true};

/* The n-th extend of this owner that the server saw, counted from 0; NULL: not so many. */
static const struct seen *renewal(const struct world *world, const char *owner, int n)
{
    for (int i = 0; i < world->log_count; i++) {
        if (world->log[i].kind == DLOCKI_COMMAND_EXTEND &&
            strcmp(world->log[i].owner, owner) == 0 && n-- == 0) {
            return &world->log[i];
        }
    }
    return NULL;
}

static int renewals(const struct world *world)
{
    return world_seen(world, DLOCKI_COMMAND_EXTEND);
}

/* Rule 13: what was given back is not extended any more. */
static void nothing_was_extended_after_it_was_given_back(const struct world *world)
{
    for (int i = 0; i < world->log_count; i++) {
        for (int j = i + 1; world->log[i].kind == DLOCKI_COMMAND_RELEASE && j < world->log_count;
             j++) {
            assert_false(world->log[j].kind == DLOCKI_COMMAND_EXTEND &&
                         strcmp(world->log[i].owner, world->log[j].owner) == 0);
        }
    }
}

static void end(struct crowd *crowd)
{
    crowd_close(crowd);
    nothing_was_extended_after_it_was_given_back(crowd->world);
}

/* ----------------------------------------------------------------------------------------- when */

/* A quarter of the lease after it was last sent for, at a round instant, so that many share it. */
static int64_t due_after(int64_t sent, int64_t expiry)
{
    int64_t at = sent + expiry / 4;
    return at - at % (expiry / 16);
}

TEST(a_lease_is_renewed_at_each_quarter_of_it)
{
    static const int64_t expiries[] = {300, 3000, 30000, 100000};
    for (size_t i = 0; i < sizeof expiries / sizeof *expiries; i++) {
        for (int64_t start = 0; start < 100; start += 17) {
            dlock_options options = {.expiry_ms = expiries[i], .auto_renew = true};
            struct crowd *crowd = crowd_begin(1, LATENCY);
            crowd_open_inbox(0, "k");
            struct world *world = crowd->world;
            struct call *call;
            int64_t sent;
            int64_t expiry = expiries[i];
            int count = 0;
            crowd_run(crowd, start);
            call = crowd_take(crowd, 0, "k", &options);
            sent = world_nth(world, DLOCKI_COMMAND_ASK, 0)->at - LATENCY;
            while (count < 20) {
                const struct seen *one;
                crowd_run(crowd, expiry / 20);
                assert_true(dlock_is_acquired(&call->lock));
                assert_true(dlock_remaining_ms(&call->lock) >= expiry / 2);
                while ((one = renewal(world, dlock_owner(&call->lock), count)) != NULL) {
                    assert_int_equal(one->at - LATENCY, due_after(sent, expiry));
                    assert_int_equal(one->expiry_ms, expiry);
                    assert_int_equal(one->result, 1);
                    sent = one->at - LATENCY;
                    count++;
                }
            }
            assert_int_equal(call->lost, 0);
            assert_true(dlock_fence(&call->lock) == call->fence);
            end(crowd);
        }
    }
}

TEST(without_auto_renew_nothing_is_renewed)
{
    static const dlock_options plain = {.expiry_ms = EXPIRY};
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct call *call = crowd_take(crowd, 0, "k", &plain);
    int64_t ends = record_of(&call->lock)->_valid_until;
    crowd_run(crowd, 2 * EXPIRY);
    assert_int_equal(renewals(crowd->world), 0);
    assert_int_equal(call->lost, 1);
    assert_int_equal(call->lost_at, ends);
    assert_string_equal(world_holder(crowd->world, "k"), "");
    end(crowd);
}

/* Two hundred that were acquired within a round instant's reach cost a handful of flights. */
TEST(many_leases_are_renewed_together)
{
    enum { CALLS = 200, LONG = 30000 };
    static const dlock_options options = {.expiry_ms = LONG, .auto_renew = true};
    struct crowd *crowd = crowd_begin(1, LATENCY);
    crowd_open_inbox(0, "k");
    struct world *world = crowd->world;
    int64_t last = 0;
    int instants = 0;
    int sends;
    for (int i = 0; i < CALLS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        crowd_acquire(crowd, 0, key, &options);
        crowd_run(crowd, 3);
    }
    crowd_until(crowd, CALLS);
    sends = world->sends;
    crowd_run(crowd, 12000);
    for (int i = 0; i < world->log_count; i++) {
        if (world->log[i].kind == DLOCKI_COMMAND_EXTEND && world->log[i].at != last) {
            last = world->log[i].at;
            instants++;
        }
    }
    assert_int_equal(renewals(world), CALLS);
    assert_in_range(instants, 4, 6); /* 64 are under way at a time; the grid may fall in between */
    assert_in_range(world->sends - sends, 4, 8);
    for (int i = 0; i < CALLS; i++) {
        assert_true(dlock_is_acquired(&crowd->calls[i].lock));
        assert_true(dlock_remaining_ms(&crowd->calls[i].lock) > LONG / 2);
    }
    crowd->call_count = CALLS;
    crowd->factories[0]->reply_timeout_ms = 5000;
    end(crowd);
}

/* Behind a failover every lock is renewed at once, on a server that knows no script. */
TEST(a_script_that_is_gone_is_brought_before_the_others_ask_for_it)
{
    enum { CALLS = 300 };
    static const dlock_options options = {.expiry_ms = 30000, .auto_renew = true};
    struct crowd *crowd = crowd_begin(1, LATENCY);
    crowd_open_inbox(0, "k");
    struct world *world = crowd->world;
    for (int i = 0; i < CALLS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        crowd_acquire(crowd, 0, key, &options);
    }
    crowd_until(crowd, CALLS);
    uint64_t before = crowd->factories[0]->stats.renewed;
    memset(world->loaded, 0, sizeof world->loaded);
    crowd_run(crowd, 12000);
    assert_int_equal(crowd->factories[0]->stats.renewed - before, CALLS);
    assert_in_range(renewals(world), CALLS, CALLS + DLOCKI_FLIGHT_MAX);
    crowd->factories[0]->reply_timeout_ms = 5000;
    end(crowd);
}

/* ------------------------------------------------------------------------------ tried again: D8 */

TEST(whatever_befalls_a_renewal_it_is_tried_again)
{
    static const struct {
        enum fault_kind kind;
        const char *text;
        int64_t delay_ms;
    } cases[] = {{FAULT_DROP_REPLY, NULL, 0},
                 {FAULT_DROP_REQUEST, NULL, 0},
                 {FAULT_CLOSE_BEFORE, NULL, 0},
                 {FAULT_CLOSE_AFTER, NULL, 0},
                 {FAULT_CUT_REPLY, NULL, 0},
                 {FAULT_DELAY, NULL, 700},
                 {FAULT_MUTE, NULL, 0},
                 {FAULT_DEAF, NULL, 0},
                 {FAULT_ANSWER, "-LOADING x\r\n", 0},
                 {FAULT_ANSWER, "-NOSCRIPT x\r\n", 0},
                 {FAULT_ANSWER, "-OOM x\r\n", 0},
                 {FAULT_ANSWER, "-NOPERM x\r\n", 0},
                 {FAULT_ANSWER, "$5\r\nhello\r\n", 0},
                 {FAULT_MORE, "+OK\r\n", 0},
                 {FAULT_TWICE, NULL, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (int n = 1; n <= 2; n++) {
            for (int skip = 0; skip < 3; skip++) {
                struct crowd *crowd = crowd_begin(1, LATENCY);
                struct call *call = crowd_take(crowd, 0, "k", &renewed);
                struct fault *fault =
                    world_fault(crowd->world, cases[i].kind, DLOCKI_COMMAND_EXTEND);
                fault->text = cases[i].text;
                fault->delay_ms = cases[i].delay_ms;
                fault->times = n;
                fault->skip = skip;
                for (int64_t t = 0; t < 10 * EXPIRY; t += 50) {
                    crowd_run(crowd, 50);
                    assert_true(dlock_is_acquired(&call->lock));
                }
                assert_int_equal(crowd->world->fault_count, 0);
                assert_int_equal(call->lost, 0);
                assert_in_range(renewals(crowd->world), 40, 43);
                if (cases[i].kind == FAULT_CLOSE_BEFORE || cases[i].kind == FAULT_CLOSE_AFTER) {
                    int64_t at = world_nth(crowd->world, DLOCKI_COMMAND_EXTEND, skip)->at;
                    assert_true(world_nth(crowd->world, DLOCKI_COMMAND_EXTEND, skip + 1)->at - at <=
                                6 * LATENCY); /* at once, but behind a PING */
                }
                end(crowd);
            }
        }
    }
}

/* It does not wait for an answer for so long that there is no time for another try. */
TEST(a_short_lease_is_tried_again_before_it_ends)
{
    static const dlock_options options = {.expiry_ms = 600, .auto_renew = true};
    for (int skip = 0; skip < 5; skip++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct call *call = crowd_take(crowd, 0, "k", &options);
        world_fault(crowd->world, FAULT_DROP_REQUEST, DLOCKI_COMMAND_EXTEND)->skip = skip;
        crowd_run(crowd, 5000);
        assert_int_equal(crowd->world->fault_count, 0);
        assert_int_equal(call->lost, 0);
        assert_true(dlock_is_acquired(&call->lock));
        end(crowd);
    }
}

TEST(scripts_and_connections_that_are_gone_are_no_matter)
{
    for (int64_t at = 550; at < 750; at += 3) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        world_at(crowd->world, at, server_restarts);
        crowd_run(crowd, 4 * EXPIRY);
        assert_true(dlock_is_acquired(&call->lock));
        assert_int_equal(call->lost, 0);
        end(crowd);
    }
}

/* "Later" is asked again at a pace, not in a loop, until it is too late. */
TEST(a_server_that_says_later_is_asked_at_a_pace)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    crowd_open_inbox(0, "k");
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    struct world *world = crowd->world;
    int64_t ends = record_of(&call->lock)->_valid_until;
    int64_t pace = 250;
    int64_t first = due_after(world_nth(world, DLOCKI_COMMAND_ASK, 0)->at - LATENCY, EXPIRY);
    world_answer(world, DLOCKI_COMMAND_EXTEND, "-LOADING x\r\n")->times = 0;
    crowd_run(crowd, 2 * EXPIRY);
    assert_int_equal(call->lost, 1);
    assert_int_equal(call->lost_at, ends);
    assert_int_equal(renewals(world), (ends - 1 - first) / pace + 1);
    for (int i = 1; i < renewals(world); i++) {
        assert_int_equal(world_nth(world, DLOCKI_COMMAND_EXTEND, i)->at -
                             world_nth(world, DLOCKI_COMMAND_EXTEND, i - 1)->at,
                         pace);
    }
    end(crowd);
}

/* ----------------------------------------------------------------------------------------- lost */

/* The server stops at a moment of a renewal's life; the lock is lost when its validity ends, to the
 * millisecond, and that is told once. */
TEST(a_server_that_stops_costs_the_lock_when_validity_ends)
{
    for (int64_t at = 1; at < 2200; at += 13) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        int64_t ends;
        char owner[DLOCKI_OWNER_LENGTH + 1];
        memcpy(owner, dlock_owner(&call->lock), sizeof owner);
        crowd_run(crowd, at);
        world->stopped = true;
        crowd_run(crowd, 2 * LATENCY); /* what it answered before is still read */
        ends = record_of(&call->lock)->_valid_until;
        assert_true(ends > world->now);
        crowd_run(crowd, ends - 1 - world->now);
        assert_true(dlock_is_acquired(&call->lock));
        assert_int_equal(call->lost, 0);
        crowd_run(crowd, 1);
        assert_false(dlock_is_acquired(&call->lock));
        assert_int_equal(call->lost, 1);
        assert_int_equal(call->lost_at, ends);
        assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_LOST);
        crowd_run(crowd, 2 * EXPIRY);
        world->stopped = false; /* it finds the renewals, and what gives back behind them */
        crowd_run(crowd, 3000);
        assert_int_equal(call->lost, 1);
        assert_string_equal(world_holder(world, "k"), "");
        assert_int_equal(crowd->factories[0]->node.debts.count, 0);
        end(crowd);
    }
}

TEST(what_the_server_does_not_know_any_more_is_lost_at_the_next_renewal)
{
    for (int foreign = 0; foreign < 2; foreign++) {
        for (int64_t at = 10; at < 3100; at += 101) {
            struct crowd *crowd = crowd_begin(1, LATENCY);
            struct world *world = crowd->world;
            struct call *call = crowd_take(crowd, 0, "k", &renewed);
            int known = 0;
            int64_t next;
            crowd_run(crowd, at);
            crowd->meddled = true; /* an operator's doing: nobody can know */
            world_delete(world, "k");
            if (foreign) {
                world_hold(world, "k", 100000);
            }
            for (int i = 0; i < renewals(world); i++) {
                known += world_nth(world, DLOCKI_COMMAND_EXTEND, i)->result;
            }
            crowd_run(crowd, EXPIRY / 4 + 3 * LATENCY);
            assert_int_equal(call->lost, 1);
            assert_int_equal(renewals(world), known + 1);
            next = world_nth(world, DLOCKI_COMMAND_EXTEND, known)->at;
            assert_int_equal(call->lost_at, next + LATENCY);
            assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
            assert_int_equal(world_seen(world, DLOCKI_COMMAND_RELEASE), 0);
            assert_string_equal(world_holder(world, "k"), foreign ? "somebody else" : "");
            world_delete(world, "k");
            end(crowd);
        }
    }
}

/* dlock_break: the holder is told by its inbox. */
TEST(what_is_taken_away_is_lost_at_once)
{
    for (int64_t at = 40; at < 2100; at += 3) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        crowd_open_inbox(0, "k");
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        int64_t taken;
        int sent;
        crowd_run(crowd, at);
        crowd->meddled = true;
        ghost_run(world, SCRIPT_TEXT(BREAK), "k", "", "");
        taken = world->now;
        crowd_run(crowd, LATENCY);
        assert_int_equal(call->lost, 1);
        assert_in_range(call->lost_at, taken, taken + LATENCY);
        assert_false(dlock_is_acquired(&call->lock));
        crowd_run(crowd, LATENCY);
        sent = renewals(world);
        crowd_run(crowd, 2 * EXPIRY);
        assert_int_equal(renewals(world), sent);
        assert_int_equal(call->lost, 1);
        assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
        end(crowd);
    }
}

/* The extend was obeyed just before; its answer is heard of last, and says nothing any more. */
TEST(what_is_taken_away_during_an_extend_is_lost)
{
    for (int64_t at = 1; at < 4 * LATENCY; at++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        crowd_open_inbox(0, "k");
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = 4 * LATENCY;
        call->told = 0;
        assert_true(dlock_extend_start(&call->lock, 0, crowd_done, call));
        crowd_run(crowd, at);
        crowd->meddled = true;
        ghost_run(world, SCRIPT_TEXT(BREAK), "k", "", "");
        crowd_run(crowd, LATENCY);
        assert_false(dlock_is_acquired(&call->lock));
        assert_int_equal(call->told, 1);
        assert_no(call->answer, &call->lock, DLOCK_LOST);
        crowd_run(crowd, 2 * EXPIRY);
        assert_int_equal(call->lost, 0); /* the call has said so */
        end(crowd);
    }
}

/* ---------------------------------------------------------------- process is not called: V2, D7 */

TEST(what_ended_while_the_loop_was_blocked_is_lost_and_not_renewed)
{
    static const int64_t expiries[] = {3000, 1000, 60000, 2000, 20000};
    for (int64_t blocked = 500; blocked <= 10000; blocked += 500) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        int64_t last = 0;
        int before;
        for (int i = 0; i < 5; i++) {
            dlock_options options = {.expiry_ms = expiries[i], .auto_renew = true};
            char key[2] = {(char)('a' + i), 0};
            crowd_take(crowd, 0, key, &options);
        }
        before = world->log_count;
        crowd->stopped[0] = true;
        crowd_run(crowd, blocked);
        crowd->stopped[0] = false;
        crowd_turn(crowd);
        for (int i = 0; i < 5; i++) {
            const struct call *call = &crowd->calls[i];
            bool over = world->now >=
                        call->told_at - 2 * LATENCY + expiries[i] - dlocki_drift_ms(expiries[i]);
            assert_int_equal(call->lost, over);
            assert_int_equal(dlock_is_acquired(&call->lock), !over);
            last = over && expiries[i] > last ? expiries[i] : last;
        }
        crowd_run(crowd, 1000);
        for (int i = before; i < world->log_count; i++) {
            assert_false(world->log[i].kind == DLOCKI_COMMAND_EXTEND &&
                         world->log[i].expiry_ms <= last);
        }
        end(crowd);
    }
}

/* The renewal was obeyed in time, but its answer is read when the old lease is over. */
TEST(an_answer_that_is_read_after_the_end_renews_nothing)
{
    for (int64_t late = -1; late < 900; late += 10) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        int64_t due = due_after(world_nth(world, DLOCKI_COMMAND_ASK, 0)->at - LATENCY, EXPIRY);
        crowd_run(crowd, due + 1 - world->now);
        crowd->stopped[0] = true;
        crowd_run(crowd, record_of(&call->lock)->_valid_until + late - world->now);
        assert_int_equal(renewals(world), 1);
        assert_int_equal(world_nth(world, DLOCKI_COMMAND_EXTEND, 0)->result, 1);
        crowd->stopped[0] = false;
        crowd_turn(crowd);
        assert_int_equal(call->lost, late >= 0);
        assert_int_equal(dlock_is_acquired(&call->lock), late < 0);
        crowd_run(crowd, 50);
        assert_string_equal(world_holder(world, "k"), late < 0 ? dlock_owner(&call->lock) : "");
        end(crowd);
    }
}

/* A process can be stopped between its poll and its timers. A reply that has arrived meanwhile did
 * not come too late. */
TEST(an_answer_that_nobody_has_read_yet_is_not_overdue)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    dlock_factory *factory = crowd->factories[0];
    struct call *call;
    crowd_take(crowd, 0, "a", &renewed);
    call = crowd_acquire(crowd, 0, "k", &renewed);
    crowd->stopped[0] = true;
    crowd_run(crowd, DLOCK_DEFAULT_COMMAND_TIMEOUT_MS + 100);
    dlocki_factory_lock(factory);
    factory->now = factory->kernel->now(factory->context);
    dlocki_timers(factory);
    dlocki_factory_unlock(factory);
    crowd->stopped[0] = false;
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_int_equal(factory->stats.disconnects, 0);
    end(crowd);
}

/* Then the lock is still held, and the renewal that was under way goes on. */
TEST(a_release_that_is_not_begun_leaves_the_renewal_alone)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    crowd_open_inbox(0, "k");
    dlock_factory *factory = crowd->factories[0];
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    crowd_run(crowd, record_of(&call->lock)->_wake_at + 1 - crowd->world->now);
    factory->alloc = no_memory;
    dlocki_item *spare = factory->node.debts.spare.first;
    factory->node.debts.spare.first = NULL;
    assert_no(dlock_release_start(&call->lock, NULL, NULL), &call->lock, DLOCK_MEMORY);
    factory->node.debts.spare.first = spare;
    factory->alloc = NULL;
    assert_int_equal(record_of(&call->lock)->_phase, DLOCKI_PHASE_RENEW);
    world_cut_commands(crowd->world);
    crowd_run(crowd, 2 * EXPIRY);
    assert_true(dlock_is_acquired(&call->lock));
    assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_ASK), 1);
    end(crowd);
}

static int lost_order[8];
static int lost_count;

static void note_order(struct call *call)
{
    lost_order[lost_count++] = (int)(call - the_crowd.calls);
}

TEST(what_is_overdue_is_told_in_the_order_in_which_it_was_due)
{
    static const int64_t expiries[] = {3000, 1000, 2500, 2000, 1500};
    static const int expected[] = {1, 4, 3, 2, 0};
    struct crowd *crowd = crowd_begin(1, LATENCY);
    lost_count = 0;
    for (int i = 0; i < 5; i++) {
        dlock_options options = {.expiry_ms = expiries[i], .auto_renew = true};
        char key[2] = {(char)('a' + i), 0};
        crowd_take(crowd, 0, key, &options)->on_lost = note_order;
    }
    crowd->stopped[0] = true;
    crowd_run(crowd, 10000);
    crowd->stopped[0] = false;
    crowd_turn(crowd);
    assert_int_equal(lost_count, 5);
    assert_memory_equal(lost_order, expected, sizeof expected);
    end(crowd);
}

/* ------------------------------------------------------------------------------ max_hold_ms: E9 */

TEST(after_max_hold_ms_it_is_not_renewed_and_others_get_in)
{
    static const dlock_options waits = {.expiry_ms = EXPIRY, .wait_ms = 60000};
    for (int64_t most = 100; most < 9000; most += 233) {
        dlock_options options = {.expiry_ms = EXPIRY, .auto_renew = true, .max_hold_ms = most};
        struct crowd *crowd = crowd_begin(2, LATENCY);
        crowd_open_inbox(0, "k");
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &options);
        struct call *next = crowd_acquire(crowd, 1, "k", &waits);
        int64_t sent = world_nth(world, DLOCKI_COMMAND_ASK, 0)->at - LATENCY;
        int64_t end_of_hold = call->told_at + most;
        int count = 0;
        while (due_after(sent, EXPIRY) < end_of_hold) {
            sent = due_after(sent, EXPIRY);
            count++;
        }
        crowd_finish(crowd, next);
        assert_yes(next->answer, &next->lock);
        assert_int_equal(call->lost, 1);
        assert_int_equal(call->lost_at, sent + EXPIRY - DRIFT);
        assert_int_equal(renewals(world), count);
        assert_int_equal(next->told_at, call->lost_at + 2 * LATENCY);
        end(crowd);
    }
}

/* Nor is one tried again that failed before. */
TEST(after_max_hold_ms_no_renewal_is_tried_again)
{
    static const dlock_options options = {
        .expiry_ms = EXPIRY, .auto_renew = true, .max_hold_ms = 1500};
    struct crowd *crowd = crowd_begin(1, LATENCY);
    crowd_open_inbox(0, "k");
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "k", &options);
    world_answer(world, DLOCKI_COMMAND_EXTEND, "-LOADING x\r\n")->times = 0;
    crowd_run(crowd, EXPIRY);
    assert_int_equal(call->lost, 1);
    assert_int_equal(renewals(world), 4);
    assert_true(world_nth(world, DLOCKI_COMMAND_EXTEND, renewals(world) - 1)->at <
                call->told_at + 1510);
    end(crowd);
}

/* ----------------------------------------------------------- given back, extended meanwhile: E5 */

/* Releases at every moment around a renewal; `broken`: just as its connection is. */
static void release_around(int64_t at, bool owed, bool broken, int64_t latency)
{
    struct crowd *crowd = crowd_begin(2, latency);
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    static const dlock_options waits = {.expiry_ms = EXPIRY, .wait_ms = 60000};
    struct call *next = crowd_acquire(crowd, 1, "k", &waits);
    crowd_run(crowd, at);
    if (broken) {
        world_cut(world, ON_COMMANDS, crowd->factories[0]);
        world->addresses[0].delay_ms = 40;
        crowd_run(crowd, at % 7);
    }
    if (owed) {
        assert_true(dlock_release_start(&call->lock, NULL, NULL));
    } else {
        crowd_release(call);
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
    }
    crowd_finish(crowd, next);
    assert_yes(next->answer, &next->lock);
    assert_true(next->fence > call->fence);
    crowd_run(crowd, EXPIRY + 100);
    assert_int_equal(call->lost, 0);
    assert_int_equal(crowd->factories[0]->node.debts.count, 0);
    end(crowd);
}

TEST(what_is_given_back_during_a_renewal_is_not_renewed_again)
{
    for (int64_t at = 593; at < 773; at++) {
        for (int how = 0; how < 4; how++) {
            release_around(at, how % 2 != 0, how >= 2, 5 + at % 20);
        }
    }
}

/* The server has run a long extend whose reply was lost. */
TEST(an_extend_keeps_a_lease_that_is_longer_than_the_client_knows)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    world_find(crowd->world, "k")->ends += 100000;
    assert_yes(dlock_extend(&call->lock, 100), &call->lock);
    assert_true(world_lease(crowd->world, "k") > 100000);
    crowd_close(crowd);
}

TEST(a_user_may_extend_meanwhile)
{
    static const int64_t extends[] = {0, 100, 20000};
    for (int64_t at = 593; at < 773; at++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &renewed);
        int64_t before;
        int64_t wanted = extends[at % 3];
        crowd_run(crowd, at);
        before = record_of(&call->lock)->_valid_until;
        call->told = 0;
        assert_true(dlock_extend_start(&call->lock, wanted, crowd_done, call));
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_true(record_of(&call->lock)->_valid_until >= before);
        if (wanted == 20000) {
            assert_int_equal(dlock_remaining_ms(&call->lock), 20000 - 2002 - 2 * LATENCY);
        }
        for (int64_t t = 0; t < 10 * EXPIRY; t += 100) {
            crowd_run(crowd, 100);
            assert_true(dlock_is_acquired(&call->lock));
        }
        assert_int_equal(call->lost, 0);
        assert_in_range(renewals(world), 20, 43);
        end(crowd);
    }
}

/* What it is to be extended by in the end says the caller, not the renewal that was under way. */
TEST(a_renewal_does_not_answer_an_extend)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    int64_t due = due_after(world_nth(world, DLOCKI_COMMAND_ASK, 0)->at - LATENCY, EXPIRY);
    crowd_run(crowd, due + 1 - world->now);
    call->told = 0;
    assert_true(dlock_extend_start(&call->lock, 20000, crowd_done, call));
    crowd_run(crowd, 2 * LATENCY - 1); /* the renewal's answer is there */
    assert_int_equal(call->told, 0);
    crowd_finish(crowd, call);
    assert_int_equal(call->told_at, due + 1 + 2 * LATENCY);
    assert_int_equal(world_nth(world, DLOCKI_COMMAND_EXTEND, 1)->expiry_ms, 20000);
    end(crowd);
}

/* ------------------------------------------------------------------------------------- degraded */

TEST(a_degraded_lock_is_renewed_without_a_byte)
{
    static const dlock_options open = {.expiry_ms = EXPIRY, .auto_renew = true, .fail_open = true};
    static const dlock_options ends = {
        .expiry_ms = EXPIRY, .auto_renew = true, .fail_open = true, .max_hold_ms = 7000};
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct world *world = crowd->world;
    struct call *call;
    struct call *other;
    int sends;
    world->down = true;
    call = crowd_take(crowd, 0, "k", &open);
    other = crowd_take(crowd, 0, "j", &ends);
    assert_true(dlock_is_degraded(&call->lock) && dlock_is_degraded(&other->lock));
    world->down = false;
    sends = world->sends;
    for (int64_t t = 0; t < 10 * EXPIRY; t += 100) {
        crowd_run(crowd, 100);
        assert_true(dlock_is_acquired(&call->lock));
        assert_true(dlock_remaining_ms(&call->lock) >= EXPIRY / 2);
    }
    assert_int_equal(call->lost, 0);
    assert_int_equal(other->lost, 1);
    assert_in_range(other->lost_at - other->told_at, 7000, 7000 + EXPIRY);
    assert_int_equal(world->sends, sends);
    crowd_release(call);
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_int_equal(world->sends, sends);
    end(crowd);
}

/* ------------------------------------------------------------------------------ in on_lost: E8 */

static void release_it(struct call *call)
{
    assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
}

static void acquire_it_again(struct call *call)
{
    assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
    call->on_lost = NULL;
    crowd_start(call, "k", &renewed);
}

static void acquire_another(struct call *call)
{
    struct call *other = &the_crowd.calls[1];
    assert_true(call != other);
    crowd_start(other, "other", &renewed);
}

static void forget_it(struct call *call)
{
    dlock_forget(&call->lock);
}

TEST(on_lost_may_call_whatever_it_likes)
{
    static void (*const calls[])(struct call *) = {release_it, acquire_it_again, acquire_another,
                                                   forget_it};
    for (int how = 0; how < 3; how++) { /* what it was lost by */
        for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
            struct crowd *crowd = crowd_begin(1, LATENCY);
            struct world *world = crowd->world;
            struct call *call = crowd_take(crowd, 0, "k", &renewed);
            struct call *other = crowd_call(crowd, 0);
            call->on_lost = calls[i];
            crowd_run(crowd, 100);
            crowd->meddled = true;
            if (how == 0) {
                world_delete(world, "k");
            } else if (how == 1) {
                ghost_run(world, SCRIPT_TEXT(BREAK), "k", "", "");
            } else {
                world_answer(world, DLOCKI_COMMAND_EXTEND, "-LOADING x\r\n")->times = 0;
            }
            crowd_run(crowd, EXPIRY + 500);
            world->fault_count = 0;
            assert_int_equal(call->lost, 1);
            assert_int_equal(dlock_is_acquired(&call->lock), calls[i] == acquire_it_again);
            assert_int_equal(dlock_is_acquired(&other->lock), calls[i] == acquire_another);
            crowd->meddled = false;
            crowd_run(crowd, EXPIRY);
            end(crowd);
        }
    }
}

/* --------------------------------------------------------------------------------- and why: E10 */

#define SEKRET "sekret"

/* What a program's log and its login see. */
static struct {
    int told[EVENT_KINDS_END];
    int code[EVENT_KINDS_END]; /* of the last one, and its text */
    char text[EVENT_KINDS_END][sizeof(((dlock_error *)NULL)->text)];
    const char *wanted; /* a word: how many DISCONNECTED had it, on either side */
    int cuts[2];
    int logins;
    size_t size;
    char saw_username[4097]; /* by the last login */
    char saw_password[4097];
    const char *username; /* what it says; NULL: leaves that alone */
    const char *password;
} witness;

static void note_event(const dlock_event *event, void *user)
{
    (void)user;
    assert_null(strstr(event->text, SEKRET));
    assert_int_equal(event->code == DLOCK_OK, event->text[0] == 0);
    witness.told[event->kind]++;
    witness.code[event->kind] = event->code;
    (void)snprintf(witness.text[event->kind], sizeof witness.text[0], "%s", event->text);
    if (event->kind == DLOCK_EVENT_DISCONNECTED && witness.wanted != NULL) {
        witness.cuts[event->inbox] += strstr(event->text, witness.wanted) != NULL;
    }
}

/* One program, of which the witness is told all. */
static struct crowd *begin_witnessed(const char *url, const dlock_config *config)
{
    struct crowd *crowd = crowd_begin(0, LATENCY);
    dlock_config ours = {.on_event = note_event};
    if (config != NULL) {
        ours = *config;
        ours.on_event = note_event;
    }
    memset(&witness, 0, sizeof witness);
    crowd->world->url = url;
    crowd->world->password = SEKRET "-one";
    crowd->world->needs_password = true;
    crowd_join(crowd, &fake_kernel, &ours);
    return crowd;
}

#define WITH_PASSWORD "redis://:" SEKRET "-one@model"

static void password_changes(struct world *world)
{
    world->password = SEKRET "-two";
    world_cut(world, ANY_SIDE, NULL);
}

static void server_is_well(struct world *world)
{
    world->fault_count = 0;
    world->stopped = false;
    world->down = false;
    world->password = SEKRET "-one";
}

static const struct {
    void (*happens)(struct world *);
    const char *answer; /* or: what each renewal is answered */
    const char *says;
} causes[] = {
    {password_changes, NULL, "password"},
    {server_dies, NULL, "refuses connections"},
    {server_stops, NULL, "did not reply in time"},
    {NULL, "-READONLY You can't write against a read only replica.\r\n", "replica"},
    {NULL, "-OOM command not allowed when used memory > 'maxmemory'.\r\n", "out of memory"},
    {NULL, "-LOADING Redis is loading the dataset in memory\r\n", "loading"},
    {NULL, "-MISCONF Redis is configured to save RDB snapshots\r\n", "cannot save"},
    {NULL, "-BUSY Redis is busy running a script\r\n", "busy"},
    {NULL, "-NOPERM this user has no permissions to run the 'evalsha' command\r\n", "denies"},
    {NULL, "-ERR " SEKRET " is what nobody knows\r\n", "unknown error"},
    {NULL, "$6\r\n" SEKRET "\r\n", "invalid or unexpected reply"},
    {NULL, NULL, "closed the connection"},
};

/* Asked in each of the ways in which a program may come to know it. */
TEST(a_lost_lock_says_why_it_was_not_renewed)
{
    for (size_t i = 0; i < COUNT(causes); i++) {
        for (int how = 0; how < 3; how++) {
            struct crowd *crowd = begin_witnessed(WITH_PASSWORD, NULL);
            struct world *world = crowd->world;
            struct call *call = crowd_take(crowd, 0, "k", &renewed);
            crowd_run(crowd, 700 + 200 * how);
            if (causes[i].happens != NULL) {
                causes[i].happens(world);
            } else if (causes[i].answer != NULL) {
                world_answer(world, DLOCKI_COMMAND_EXTEND, causes[i].answer)->times = 0;
            } else {
                world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_EXTEND)->times = 0;
            }
            crowd_run(crowd, EXPIRY + 100);
            assert_int_equal(call->lost, 1);
            assert_code(&call->lock, DLOCK_LOST);
            if (how > 0) {
                assert_no(how == 1 ? dlock_extend(&call->lock, 0) : dlock_release(&call->lock),
                          &call->lock, DLOCK_LOST);
            }
            if (strstr(dlock_why(&call->lock)->text, causes[i].says) == NULL) {
                fail_msg("\"%s\" is not in: %s", causes[i].says, dlock_why(&call->lock)->text);
            }
            assert_non_null(strstr(dlock_why(&call->lock)->text, "lease expired"));
            assert_null(strstr(dlock_why(&call->lock)->text, SEKRET));
            assert_int_equal(witness.told[DLOCK_EVENT_LOST], 1);
            assert_int_equal(witness.code[DLOCK_EVENT_LOST], DLOCK_LOST);
            assert_string_equal(witness.text[DLOCK_EVENT_LOST], dlock_why(&call->lock)->text);
            server_is_well(world);
            crowd_run(crowd, 3000);
            end(crowd);
        }
    }
}

/* A failure that was made good, or that befell an earlier lock of this handle, is no cause. */
TEST(a_lost_lock_does_not_blame_what_was_mended)
{
    enum { RENEWED_AGAIN, EXTENDED, ACQUIRED_AGAIN, TAKEN_AWAY, WAYS };
    static const dlock_options brief = {
        .expiry_ms = EXPIRY, .auto_renew = true, .max_hold_ms = 1500};
    static const dlock_options unrenewed = {.expiry_ms = EXPIRY};
    for (int way = 0; way < WAYS; way++) {
        struct crowd *crowd = begin_witnessed(WITH_PASSWORD, NULL);
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &brief);
        world_answer(world, DLOCKI_COMMAND_EXTEND, "-LOADING x\r\n");
        while (world_seen(world, DLOCKI_COMMAND_EXTEND) == 0) {
            crowd_run(crowd, 10);
        }
        crowd_run(crowd, 3 * LATENCY);
        assert_int_equal(world->fault_count, 0);
        if (way == EXTENDED) {
            assert_yes(dlock_extend(&call->lock, 0), &call->lock);
        } else if (way == ACQUIRED_AGAIN) {
            assert_yes(dlock_release(&call->lock), &call->lock);
            crowd_start(call, "k", &unrenewed);
            crowd_finish(crowd, call);
        } else if (way == TAKEN_AWAY) {
            crowd->meddled = true;
            ghost_run(world, SCRIPT_TEXT(BREAK), "k", "", "");
        }
        crowd_run(crowd, 3 * EXPIRY);
        assert_int_equal(call->lost, 1);
        assert_code(&call->lock, DLOCK_LOST);
        if (strstr(dlock_why(&call->lock)->text, "loading") != NULL) {
            fail_msg("way %d: %s", way, dlock_why(&call->lock)->text);
        }
        end(crowd);
    }
}

TEST(a_lost_lock_blames_max_hold_ms_only_if_that_has_ended_it)
{
    enum { HEALTHY, PAUSED, OUTAGE, UNRENEWED, WAYS };
    for (int way = 0; way < WAYS; way++) {
        const dlock_options options = {
            .expiry_ms = EXPIRY, .auto_renew = way != UNRENEWED, .max_hold_ms = 1500};
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct call *call = crowd_take(crowd, 0, "k", &options);
        if (way == OUTAGE) {
            world_answer(crowd->world, DLOCKI_COMMAND_EXTEND, "-LOADING x\r\n")->times = 0;
        }

        crowd->stopped[0] = way == PAUSED;
        crowd_run(crowd, 3 * EXPIRY);
        crowd->stopped[0] = false;
        crowd_turn(crowd);

        assert_no(dlock_release(&call->lock), &call->lock, DLOCK_LOST);
        const char *text = dlock_why(&call->lock)->text;
        assert_int_equal(strstr(text, "max_hold_ms") != NULL, way == HEALTHY);
        assert_int_equal(strstr(text, "loading") != NULL, way == OUTAGE);
        end(crowd);
    }
}

/* Whoever renews by calls of his own reads in the log why that did not do. */
TEST(a_lost_lock_says_why_an_extend_had_failed)
{
    static const dlock_options plain = {.expiry_ms = EXPIRY};
    struct crowd *crowd = begin_witnessed(WITH_PASSWORD, NULL);
    struct call *call = crowd_take(crowd, 0, "k", &plain);
    world_answer(crowd->world, DLOCKI_COMMAND_EXTEND, "-LOADING x\r\n");
    assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_UNREACHABLE);
    crowd_run(crowd, 2 * EXPIRY);
    assert_int_equal(call->lost, 1);
    assert_non_null(strstr(dlock_why(&call->lock)->text, "loading"));
    assert_non_null(strstr(witness.text[DLOCK_EVENT_LOST], "loading"));
    end(crowd);
}

/* On either connection, and OK only where it was we who closed the factory. */
TEST(whatever_ends_a_connection_is_said)
{
    static const struct {
        void (*happens)(struct world *);
        const char *says;
        int sides; /* 1: commands, 2: the inbox, 3: both */
    } cuts[] = {
        {world_cut_commands, "closed the connection", 1},
        {world_cut_inbox, "closed the connection", 2},
        {server_dies, "refuses connections", 3},
        {password_changes, "password", 3},
        {server_stops, "did not reply in time", 1},
    };
    for (size_t i = 0; i < COUNT(cuts); i++) {
        struct crowd *crowd = begin_witnessed(WITH_PASSWORD, NULL);
        crowd_take(crowd, 0, "k", &renewed);
        crowd_run(crowd, 500);
        assert_int_equal(witness.told[DLOCK_EVENT_CONNECTED], 2);
        assert_int_equal(witness.told[DLOCK_EVENT_DISCONNECTED], 0);
        witness.wanted = cuts[i].says;
        cuts[i].happens(crowd->world);
        crowd_run(crowd, 2500);
        assert_int_equal(witness.cuts[false] > 0, (cuts[i].sides & 1) != 0);
        assert_int_equal(witness.cuts[true] > 0, (cuts[i].sides & 2) != 0);
        assert_int_not_equal(witness.code[DLOCK_EVENT_DISCONNECTED], DLOCK_OK);
        server_is_well(crowd->world);
        crowd_run(crowd, 3000);
        end(crowd);
        assert_int_equal(witness.code[DLOCK_EVENT_DISCONNECTED], DLOCK_OK);
    }
}

/* ------------------------------------------------------------------- passwords that change: E11 */

static void log_in(char *username, char *password, size_t size, void *user)
{
    (void)user;
    witness.logins++;
    witness.size = size;
    assert_true(strnlen(username, size) < size && strnlen(password, size) < size);
    (void)snprintf(witness.saw_username, sizeof witness.saw_username, "%s", username);
    (void)snprintf(witness.saw_password, sizeof witness.saw_password, "%s", password);
    if (witness.username != NULL) {
        memcpy(username, witness.username, strlen(witness.username) + 1);
    }
    if (witness.password != NULL) {
        memcpy(password, witness.password, strlen(witness.password) + 1);
    }
}

/* Each new connection asks, and none that did not come up. All that time the lock is ours. */
TEST(a_lock_is_renewed_through_any_number_of_passwords)
{
    static const dlock_config config = {.login = log_in};
    char passwords[2][32] = {SEKRET "-one", ""};
    struct crowd *crowd = begin_witnessed(WITH_PASSWORD, &config);
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    crowd_run(crowd, 100);
    assert_int_equal(witness.logins, 2);
    assert_string_equal(witness.saw_username, "");
    assert_string_equal(witness.saw_password, passwords[0]);
    for (int i = 1; i < 50; i++) {
        int logins = witness.logins;
        (void)snprintf(passwords[i % 2], sizeof passwords[0], SEKRET "-%d", i);
        world->password = passwords[i % 2];
        witness.password = passwords[i % 2];
        if (i % 5 == 0) {
            server_dies(world);
            world_at(world, 700, server_revives);
        } else {
            world_cut(world, ANY_SIDE, NULL);
        }
        crowd_run(crowd, 2000);
        assert_true(dlock_is_acquired(&call->lock));
        assert_int_equal(witness.logins, logins + 2);
        assert_int_equal(witness.logins, witness.told[DLOCK_EVENT_CONNECTED]);
        /* The second of the two finds what the first one said. */
        assert_string_equal(witness.saw_password, passwords[i % 2]);
    }
    assert_int_equal(call->lost, 0);
    end(crowd);
}

/* What a login is shown first: what would be used without it, to the byte. */
TEST(a_login_sees_what_would_be_used)
{
    static const struct {
        const char *url;
        const char *username, *password; /* of the config */
        const char *saw_username, *saw_password;
        int words; /* of AUTH; 0 = none is sent */
    } cases[] = {
        {"redis://model", NULL, NULL, "", "", 0},
        {"redis://:" SEKRET "@model", NULL, NULL, "", SEKRET, 2},
        {"redis://bob:" SEKRET "@model", NULL, NULL, "bob", SEKRET, 3},
        {"redis://model", "bob", SEKRET, "bob", SEKRET, 3},
        {"redis://model", "bob", NULL, "bob", "", 3},
        {"redis://robert-the-long:much-longer-than-that@model", "bob", SEKRET, "bob", SEKRET, 3},
        {"redis://robert-the-long:much-longer-than-that@model", "", "", "", "", 0},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        dlock_config config = {
            .login = log_in, .username = cases[i].username, .password = cases[i].password};
        struct crowd *crowd = begin_witnessed(cases[i].url, &config);
        struct world *world = crowd->world;
        struct call *call;
        world->user = cases[i].saw_username;
        world->password = cases[i].saw_password;
        world->needs_password = cases[i].words > 0;
        call = crowd_acquire(crowd, 0, "k", &renewed);
        crowd_finish(crowd, call);
        if (strcmp(witness.saw_username, cases[i].saw_username) != 0 ||
            strcmp(witness.saw_password, cases[i].saw_password) != 0) {
            fail_msg("case %d: \"%s\" and \"%s\"", (int)i, witness.saw_username,
                     witness.saw_password);
        }
        assert_yes(call->answer, &call->lock);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_AUTH), cases[i].words > 0);
        end(crowd);
    }
}

/* A login may change anything into anything, up to the last byte, and say nobody. */
TEST(a_login_says_who_it_is)
{
    static char longest[4097];
    const char *const names[] = {"", "bob", longest};
    memset(longest, 'x', sizeof longest - 1);
    for (size_t i = 0; i < 9; i++) {
        static const dlock_config config = {.login = log_in};
        struct crowd *crowd = begin_witnessed("redis://first:" SEKRET "@model", &config);
        struct world *world = crowd->world;
        struct call *call;
        witness.username = names[i / 3];
        witness.password = names[i % 3];
        world->user = names[i / 3];
        world->password = names[i % 3];
        world->needs_password = i > 0;
        call = crowd_take(crowd, 0, "k", &renewed);
        outlast_short_hold();
        assert_int_equal(witness.size, sizeof longest);
        assert_string_equal(witness.saw_username, names[i / 3]); /* by the second: the inbox */
        assert_string_equal(witness.saw_password, names[i % 3]);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_AUTH), i > 0 ? 2 : 0);
        assert_true(dlock_is_acquired(&call->lock));
        end(crowd);
    }
}

/* Fills both to the brim: what is used is cut, and the next one finds an end again. */
static void overflow(char *username, char *password, size_t size, void *user)
{
    log_in(username, password, size, user);
    memset(username, 'u', size);
    memset(password, 'p', size);
}

TEST(a_login_that_leaves_no_end_does_no_harm)
{
    static const dlock_config config = {.login = overflow};
    static char names[2][4097];
    struct crowd *crowd = begin_witnessed("redis://model", &config);
    memset(names[0], 'u', sizeof names[0] - 1);
    memset(names[1], 'p', sizeof names[1] - 1);
    crowd->world->user = names[0];
    crowd->world->password = names[1];
    crowd_take(crowd, 0, "k", &renewed);
    crowd_run(crowd, 100);
    assert_int_equal(witness.logins, 2);
    assert_string_equal(witness.saw_password, names[1]);
    end(crowd);
}

/* --- and are not kept */

static size_t spilled;

static void *take_memory(size_t size, void *user)
{
    size_t *block = (size_t *)malloc(size + 16);
    (void)user;
    assert_non_null(block);
    *block = size;
    return (char *)block + 16;
}

static void look_and_free(void *memory, void *user)
{
    char *block = (char *)memory - 16;
    size_t size = *(size_t *)(void *)block;
    (void)user;
    for (size_t i = 16; i + sizeof SEKRET <= 16 + size; i++) {
        spilled += memcmp(block + i, SEKRET, sizeof SEKRET - 1) == 0;
    }
    free(block);
}

/* Neither the one in use nor those before it, also where the server had refused them. */
TEST(every_password_that_was_used_is_wiped)
{
    static const dlock_config config = {
        .login = log_in, .alloc = take_memory, .free = look_and_free};
    struct crowd *crowd = begin_witnessed(WITH_PASSWORD, &config);
    struct world *world = crowd->world;
    struct call *call = crowd_take(crowd, 0, "k", &renewed);
    spilled = 0;
    witness.username = SEKRET "-name";
    witness.password = SEKRET "-wrong-and-long";
    world_cut(world, ANY_SIDE, NULL);
    crowd_run(crowd, 1000);
    witness.username = "";
    witness.password = "two";
    world->password = "two";
    crowd_run(crowd, 1500);
    assert_true(dlock_is_acquired(&call->lock));
    end(crowd);
    assert_int_equal(spilled, 0);
}

int main(void)
{
    watchdog(300);
    return run_suite();
}
