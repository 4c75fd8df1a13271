/* Whole calls of a program whose locks count only if replicas know of them. */
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum { LATENCY = 3, REPLICAS = 2 };

static const dlock_options lease = {.expiry_ms = 10000};
static const dlock_options waits = {.expiry_ms = 10000, .wait_ms = 60000};

static struct crowd *begin(void)
{
    static const dlock_config config = {.replicas = REPLICAS, .replicas_timeout_ms = 200};
    struct crowd *crowd = crowd_begin(0, LATENCY);
    world_switches(crowd->world)->replicas = REPLICAS;
    crowd_join(crowd, &fake_kernel, &config);
    return crowd;
}

static void end(struct crowd *crowd)
{
    crowd_run(crowd, 2 * LATENCY);
    crowd_close(crowd);
}

TEST(a_lock_and_its_extension_count_if_enough_replicas_know)
{
    for (int replicas = 0; replicas <= REPLICAS + 1; replicas++) {
        struct crowd *crowd = begin();
        struct call *call = crowd_take(crowd, 0, "k", &lease);
        bool enough = replicas >= REPLICAS;
        int64_t until = record_of(&call->lock)->_valid_until;
        assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_WAIT), 1);
        world_switches(crowd->world)->replicas = replicas;
        crowd_run(crowd, 1000);
        call->told = 0;
        assert_true(dlock_extend_start(&call->lock, 20000, crowd_done, call));
        crowd_finish(crowd, call);
        assert_int_equal(call->answer, enough);
        assert_int_equal(record_of(&call->lock)->_valid_until > until, enough);
        crowd_release(call);
        crowd_run(crowd, 2 * LATENCY);
        call = crowd_acquire(crowd, 0, "k", &lease);
        crowd_finish(crowd, call);
        assert_int_equal(call->answer, enough);
        if (enough) {
            crowd_release(call);
        } else {
            assert_code(&call->lock, DLOCK_UNREACHABLE);
            assert_non_null(strstr(dlock_why(&call->lock)->text, "of 2 replied"));
        }
        end(crowd);
    }
}

/* The lock is on the server, and whether replicas know it will never be said. */
TEST(who_waits_for_replicas_goes_on_when_the_connection_ends)
{
    struct crowd *crowd = begin();
    struct call *call;
    crowd_release(crowd_take(crowd, 0, "k", &lease));
    crowd_run(crowd, 2 * LATENCY);
    world_fault(crowd->world, FAULT_DROP_REPLY, DLOCKI_COMMAND_WAIT);
    call = crowd_acquire(crowd, 0, "k", &lease);
    crowd_run(crowd, 3 * LATENCY);
    assert_string_equal(world_holder(crowd->world, "k"), record_of(&call->lock)->_owner);
    assert_int_equal(call->told, 0);
    world_cut_commands(crowd->world);
    crowd_run(crowd, 10 * LATENCY);
    assert_int_equal(call->told, 1);
    assert_yes(call->answer, &call->lock);
    crowd_release(call);
    end(crowd);
}

/* And nobody keeps the lock. */
TEST(who_waits_for_replicas_may_be_cancelled)
{
    struct crowd *crowd = begin();
    struct call *call;
    world_fault(crowd->world, FAULT_DELAY, DLOCKI_COMMAND_WAIT)->delay_ms = 100;
    call = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 10 * LATENCY);
    assert_string_equal(world_holder(crowd->world, "k"), record_of(&call->lock)->_owner);
    dlock_cancel(&call->lock);
    crowd_run(crowd, 200);
    assert_int_equal(call->told, 1);
    assert_no(call->answer, &call->lock, DLOCK_CANCELLED);
    assert_string_equal(world_holder(crowd->world, "k"), "");
    end(crowd);
}

/* Hands "k" to a waiter of a factory that sends no WAIT. Returns when the release has its
 * reply. */
static void hand_over(struct crowd *crowd)
{
    struct call *holder = crowd_take(crowd, 0, "k", &lease);
    crowd_join(crowd, &fake_kernel, &(dlock_config){.replicas = DLOCK_NO_REPLICAS});
    crowd_acquire(crowd, 1, "k", &waits);
    crowd_run(crowd, 100);

    crowd_release(holder);
    crowd_finish(crowd, holder);
}

/* Is a WAIT sent together with the next acquire of this key? */
static bool sends_wait_ahead(struct crowd *crowd, const char *key, int holders)
{
    int before = world_seen(crowd->world, DLOCKI_COMMAND_WAIT);
    struct call *call = crowd_acquire(crowd, 0, key, &(dlock_options){.holders = holders});
    crowd_run(crowd, LATENCY + 1);
    bool was_sent = world_seen(crowd->world, DLOCKI_COMMAND_WAIT) > before;

    crowd_finish(crowd, call);
    return was_sent;
}

TEST(no_wait_is_sent_ahead_for_a_lock_that_was_just_handed_over)
{
    static const struct {
        const char *key;
        int64_t pause_ms;
        int holders;
        bool is_ahead;
    } cases[] = {
        {"k", 0, 1, false},
        {"other", 0, 1, true},
        {"k", 100, 1, true},
        {"k", 0, DLOCK_SHARED, true},   /* it may join the clients that were handed the lock */
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct crowd *crowd = begin();
        hand_over(crowd);
        crowd_run(crowd, cases[i].pause_ms);
        assert_int_equal(sends_wait_ahead(crowd, cases[i].key, cases[i].holders),
                         cases[i].is_ahead);
        end(crowd);
    }
}

/* The next holder may be so near to the server that it has released the lock again. */
TEST(a_short_wait_or_lease_needs_only_one_round_trip_after_a_hand_over)
{
    static const dlock_options cases[] = {{.wait_ms = 3 * LATENCY}, {.expiry_ms = 4 * LATENCY}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct crowd *crowd = begin();
        hand_over(crowd);
        crowd->meddled = true;
        ghost_run(crowd->world, SCRIPT_TEXT(BREAK), "k", "", "");

        struct call *call = crowd_acquire(crowd, 0, "k", &cases[i]);
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        end(crowd);
    }
}

TEST(a_wait_is_sent_ahead_after_a_release_without_waiters)
{
    struct crowd *crowd = begin();
    struct call *holder = crowd_take(crowd, 0, "k", &lease);
    crowd_release(holder);
    crowd_finish(crowd, holder);

    assert_true(sends_wait_ahead(crowd, "k", 1));
    end(crowd);
}

TEST(a_grant_that_was_not_expected_needs_the_replicas_too)
{
    for (int replicas = REPLICAS - 1; replicas <= REPLICAS; replicas++) {
        struct crowd *crowd = begin();
        hand_over(crowd);
        crowd->meddled = true;
        ghost_run(crowd->world, SCRIPT_TEXT(BREAK), "k", "", "");
        world_switches(crowd->world)->replicas = replicas;

        struct call *call = crowd_acquire(crowd, 0, "k", &lease);
        crowd_finish(crowd, call);
        assert_int_equal(call->answer, replicas == REPLICAS);
        end(crowd);
    }
}

/* A server that has become a replica meanwhile, or lets nobody ask. */
TEST(what_cannot_be_asked_is_not_believed)
{
    static const char *const answers[] = {
        "-ERR WAIT cannot be used with replica instances.\r\n",
        "-NOPERM this user has no permissions to run the 'wait' command\r\n",
    };
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        struct crowd *crowd = begin();
        struct call *call;
        world_answer(crowd->world, DLOCKI_COMMAND_WAIT, answers[i]);
        call = crowd_acquire(crowd, 0, "k", &lease);
        crowd_finish(crowd, call);
        assert_false(call->answer);
        check_text(dlock_why(&call->lock)->text, __FILE__, __LINE__);
        crowd_run(crowd, 2 * LATENCY);
        assert_string_equal(world_holder(crowd->world, "k"), "");
        end(crowd);
    }
}

/* A server runs commands that follow a WAIT when the WAIT ends, even if the client has meanwhile
 * given up that connection and released the lock on the next one. */
TEST(no_acquire_is_sent_while_a_wait_for_replicas_blocks)
{
    static const dlock_options waits = {.expiry_ms = 3000, .wait_ms = 60000};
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

/* ------------------------------------------------------------------------- a WAIT that blocks */

enum { BLOCKS_MS = 3000, COMMAND_MS = DLOCK_DEFAULT_COMMAND_TIMEOUT_MS };

static const dlock_options long_lease = {.expiry_ms = 600000};

static struct crowd *begin_patient(void)
{
    static const dlock_config config = {.replicas = 1, .replicas_timeout_ms = BLOCKS_MS};
    struct crowd *crowd = crowd_begin(0, LATENCY);
    world_switches(crowd->world)->replicas = 1;
    crowd_join(crowd, &fake_kernel, &config);
    crowd_release(crowd_take(crowd, 0, "warm", &lease));
    crowd_run(crowd, 10 * LATENCY);
    return crowd;
}

/* The next WAIT blocks for this time, and the server runs no later command. 0: for ever. */
static void block_next_wait(struct crowd *crowd, int64_t span)
{
    world_fault(crowd->world, FAULT_STOP, DLOCKI_COMMAND_WAIT)->delay_ms = span;
}

/* While one WAIT blocks. The server reads that one again when it goes on. */
static void block_following_wait(struct crowd *crowd)
{
    struct fault *fault = world_fault(crowd->world, FAULT_STOP, DLOCKI_COMMAND_WAIT);
    fault->skip = 1;
    fault->delay_ms = BLOCKS_MS;
}

static void start_extend(struct crowd *crowd, struct call *call)
{
    assert_true(dlock_extend_start(&call->lock, 0, crowd_done, call));
    crowd_run(crowd, 10 * LATENCY);
}

/* Returns the time that the close has taken. */
static int64_t close_ms(struct crowd *crowd)
{
    int64_t began = crowd->world->now;
    dlock_close(crowd->factories[0]);
    return crowd->world->now - began;
}

TEST(a_close_outlasts_a_blocked_wait)
{
    struct crowd *crowd = begin_patient();
    struct call *call = crowd_take(crowd, 0, "k", &long_lease);
    block_next_wait(crowd, BLOCKS_MS);
    start_extend(crowd, call);

    assert_in_range(close_ms(crowd), BLOCKS_MS - 10 * LATENCY, BLOCKS_MS);
    assert_int_equal(world_key_count(crowd->world), 0);
}

/* The second extend would need another WAIT, ahead of the releases that had no room at first. */
TEST(a_close_sends_no_further_wait)
{
    struct crowd *crowd = begin_patient();
    struct call *calls[2 * DLOCKI_FLIGHT_MAX];
    for (int i = 0; i < 2 * DLOCKI_FLIGHT_MAX; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        calls[i] = crowd_take(crowd, 0, key, &long_lease);
    }
    block_next_wait(crowd, BLOCKS_MS);
    start_extend(crowd, calls[0]);
    start_extend(crowd, calls[1]);
    block_following_wait(crowd);

    assert_in_range(close_ms(crowd), 0, BLOCKS_MS);
    assert_int_equal(world_key_count(crowd->world), 0);
}

TEST(only_the_rest_of_a_blocked_wait_lengthens_a_close)
{
    /* The server is silent, but no WAIT was sent. */
    struct crowd *crowd = begin_patient();
    crowd_take(crowd, 0, "k", &long_lease);
    world_fault(crowd->world, FAULT_DEAF, DLOCKI_COMMAND_RELEASE)->times = 0;
    assert_int_equal(close_ms(crowd), COMMAND_MS);

    /* The WAIT ends early, and then the server is silent. */
    crowd = begin_patient();
    struct call *call = crowd_take(crowd, 0, "k", &long_lease);
    block_next_wait(crowd, BLOCKS_MS / 3);
    start_extend(crowd, call);
    world_fault(crowd->world, FAULT_DEAF, DLOCKI_COMMAND_RELEASE)->times = 0;
    assert_in_range(close_ms(crowd), COMMAND_MS + BLOCKS_MS / 4, COMMAND_MS + BLOCKS_MS / 3);

    /* The WAIT is half over, and never ends. */
    crowd = begin_patient();
    call = crowd_take(crowd, 0, "k", &long_lease);
    block_next_wait(crowd, 0);
    start_extend(crowd, call);
    crowd_run(crowd, BLOCKS_MS / 2);
    assert_in_range(close_ms(crowd), COMMAND_MS + BLOCKS_MS / 3, COMMAND_MS + BLOCKS_MS / 2);
}

enum { HASTY_MS = 150 };

static const dlock_options hasty = {.expiry_ms = 10000, .wait_ms = HASTY_MS, .fail_open = true};

/* Another program holds "k". The WAIT of another call has just begun to block. */
static struct crowd *begin_blocked(int64_t span)
{
    struct crowd *crowd = begin_patient();
    ghost_hold(crowd->world, "k", 600000);
    block_next_wait(crowd, span);
    crowd_acquire(crowd, 0, "other", &lease);
    crowd_run(crowd, 10 * LATENCY);
    return crowd;
}

static void assert_continues(struct crowd *crowd, struct call *call, bool continues)
{
    crowd_finish(crowd, call);
    assert_int_equal(call->answer, continues);
    assert_int_equal(dlock_is_degraded(&call->lock), continues);
    dlock_close(crowd->factories[0]);
}

TEST(a_blocked_wait_is_no_outage)
{
    struct crowd *crowd = begin_blocked(BLOCKS_MS);
    assert_continues(crowd, crowd_acquire(crowd, 0, "k", &hasty), false);

    /* Nor is the call's own WAIT. */
    crowd = begin_patient();
    block_next_wait(crowd, BLOCKS_MS);
    assert_continues(crowd, crowd_acquire(crowd, 0, "k", &hasty), false);
}

TEST(a_blocked_wait_is_no_outage_for_a_blocked_loop)
{
    struct crowd *crowd = begin_blocked(BLOCKS_MS);
    struct call *call = crowd_acquire(crowd, 0, "k", &hasty);
    world_sleep(crowd->world, 2 * HASTY_MS);
    assert_continues(crowd, call, false);
}

/* The WAIT may end too late for the reply to the call's own ask. */
TEST(a_wait_that_has_used_up_the_time_of_a_call_is_no_outage)
{
    for (int span = HASTY_MS; span < HASTY_MS + 15 * LATENCY; span++) {
        struct crowd *crowd = begin_blocked(span);
        assert_continues(crowd, crowd_acquire(crowd, 0, "k", &hasty), false);
    }
}

/* A single attempt has the time for one WAIT, but meets that of another call and then its own. */
TEST(two_waits_are_no_outage_for_a_single_attempt)
{
    struct crowd *crowd = begin_blocked(BLOCKS_MS);
    block_following_wait(crowd);
    assert_continues(crowd, crowd_acquire(crowd, 0, "j", &(dlock_options){.fail_open = true}),
                     false);
}

TEST(a_silent_server_with_replicas_is_an_outage)
{
    /* Its WAIT is overdue. */
    struct crowd *crowd = begin_blocked(0);
    crowd_run(crowd, BLOCKS_MS + DLOCKI_SILENCE_MS);
    assert_continues(crowd, crowd_acquire(crowd, 0, "k", &hasty), true);

    /* It has not even replied to the ask ahead of the WAIT. */
    crowd = begin_patient();
    world_fault(crowd->world, FAULT_STOP, DLOCKI_COMMAND_ASK);
    assert_continues(crowd, crowd_acquire(crowd, 0, "k", &hasty), true);
}

/* --------------------------------------------------------------------- a WAIT that is refused */

static const struct {
    const char *reply;
    int cause;
} refusals[] = {
    {"-NOPERM this user has no permissions to run the 'wait' command\r\n", DLOCK_CAUSE_DENIED},
    {"-ERR unknown command 'WAIT', with args beginning with: '2' '200' \r\n", DLOCK_CAUSE_OTHER},
    {"-ERR unsupported command 'wait'\r\n", DLOCK_CAUSE_OTHER},
};

static void answer_each_wait(struct crowd *crowd, const char *reply)
{
    world_answer(crowd->world, DLOCKI_COMMAND_WAIT, reply)->times = 0;
}

static void assert_names_wait(const dlock_lock *lock)
{
    assert_non_null(strstr(dlock_why(lock)->text, "WAIT, which the option replicas needs"));
    assert_null(strstr(dlock_why(lock)->text, "Its keys"));
}

static void assert_refuses_wait(bool answer, const dlock_lock *lock, int cause)
{
    assert_no(answer, lock, DLOCK_REFUSED);
    assert_int_equal(dlock_cause(lock), cause);
    assert_names_wait(lock);
}

TEST(a_refused_wait_ends_an_acquire_at_once)
{
    static const dlock_options options = {.expiry_ms = 10000, .wait_ms = 60000, .fail_open = true};
    for (size_t i = 0; i < COUNT(refusals); i++) {
        struct crowd *crowd = begin();
        answer_each_wait(crowd, refusals[i].reply);
        struct call *call = crowd_acquire(crowd, 0, "k", &options);
        crowd_run(crowd, 30 * LATENCY);

        assert_int_equal(call->told, 1);
        assert_refuses_wait(call->answer, &call->lock, refusals[i].cause);
        assert_string_equal(world_holder(crowd->world, "k"), "");
        end(crowd);
    }
}

TEST(a_refused_wait_ends_the_confirmation_of_a_hand_off)
{
    for (size_t i = 0; i < COUNT(refusals); i++) {
        struct crowd *crowd = begin();
        ghost_hold(crowd->world, "k", 60000);
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 30 * LATENCY);
        answer_each_wait(crowd, refusals[i].reply);
        int asks = world_seen(crowd->world, DLOCKI_COMMAND_ASK);
        ghost_release(crowd->world);
        crowd_run(crowd, 30 * LATENCY);

        assert_int_equal(call->told, 1);
        assert_refuses_wait(call->answer, &call->lock, refusals[i].cause);
        assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_ASK), asks);
        assert_string_equal(world_holder(crowd->world, "k"), "");
        end(crowd);
    }
}

TEST(a_refused_wait_fails_an_extend_and_an_adoption_but_spares_the_holder)
{
    for (size_t i = 0; i < COUNT(refusals); i++) {
        struct crowd *crowd = begin();
        dlock_lock *lock = &crowd_take(crowd, 0, "k", &lease)->lock;
        answer_each_wait(crowd, refusals[i].reply);
        assert_refuses_wait(dlock_extend(lock, 0), lock, refusals[i].cause);

        dlock_lock heir = DLOCK_INIT;
        dlock_factory *other = crowd_join(crowd, &fake_kernel, &(dlock_config){.replicas = 1});
        bool adopted = dlock_adopt(other, &heir, "k", dlock_owner(lock), &lease);
        assert_refuses_wait(adopted, &heir, refusals[i].cause);
        assert_yes(dlock_release(lock), lock);
        end(crowd);
    }
}

/* As after any refused renewal, the lock is held until its validity ends. */
TEST(the_loss_of_a_renewed_lock_names_a_refused_wait)
{
    struct crowd *crowd = begin();
    struct call *call =
        crowd_take(crowd, 0, "k", &(dlock_options){.expiry_ms = 10000, .auto_renew = true});
    answer_each_wait(crowd, refusals[0].reply);
    crowd_run(crowd, 10000);

    assert_int_equal(call->lost, 1);
    assert_names_wait(&call->lock);
    assert_string_equal(world_holder(crowd->world, "k"), "");
    end(crowd);
}

TEST(an_acquire_outlasts_a_passing_error_of_wait)
{
    static const char *const replies[] = {
        "-ERR WAIT cannot be used with replica instances.\r\n",
        "-UNBLOCKED force unblock from blocking operation, instance state changed\r\n",
        "-LOADING Redis is loading the dataset in memory\r\n",
        "-CLUSTERDOWN The cluster is down\r\n",
        "-upstream failure\r\n",
    };
    for (size_t i = 0; i < COUNT(replies); i++) {
        struct crowd *crowd = begin();
        world_answer(crowd->world, DLOCKI_COMMAND_WAIT, replies[i]);
        crowd_release(crowd_take(crowd, 0, "k", &waits));
        end(crowd);
    }
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
