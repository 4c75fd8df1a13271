/* Whole calls on a scripted server: a lock that is held, extended, released, lost, forgotten;
 * time. */
#include "tests/harness/scripted/scripted.h"

#include <pthread.h>
#include <unistd.h>

static const dlock_options no_wait = {.expiry_ms = 10000};

/* --------------------------------------------------------------------------------------- time */

TEST(a_process_that_slept_finds_out_without_asking)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    int calls;
    hold(factory, &lock);
    calls = world->calls;
    world_sleep(world, 9897);
    assert_true(dlock_is_acquired(&lock));
    assert_int_equal(dlock_remaining_ms(&lock), 1);
    world_sleep(world, 1);
    assert_false(dlock_is_acquired(&lock));
    assert_int_equal(dlock_remaining_ms(&lock), 0);
    world_sleep(world, 5000);
    assert_false(dlock_is_acquired(&lock));
    assert_int_equal(world->calls, calls);
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    world_close_clean(world, factory);
}

TEST(a_clock_that_says_never_ends_every_lease)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    hold(factory, &lock);
    world->now = DLOCKI_NEVER;
    assert_false(dlock_is_acquired(&lock));
    assert_int_equal(dlock_remaining_ms(&lock), 0);
    world->now = WORLD_START;
    world_close_clean(world, factory);
}

TEST(a_server_clock_set_forward_is_lost_at_the_next_contact)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    uint64_t fence;
    hold(factory, &lock);
    fence = dlock_fence(&lock);
    world->jump_ms = 20000;
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    assert_false(dlock_is_acquired(&lock));
    hold(factory, &lock);
    assert_true(dlock_fence(&lock) > fence);
    world_close_clean(world, factory);
}

TEST(an_expiry_that_promises_nothing_is_an_argument_and_sends_nothing)
{
    static const int64_t expiries[] = {-1, INT64_MIN, 1, 2, DLOCK_EXPIRY_MAX_MS + 1, INT64_MAX};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    int sends;
    for (size_t i = 0; i < sizeof expiries / sizeof *expiries; i++) {
        dlock_options options = {.expiry_ms = expiries[i]};
        assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, DLOCK_ARGUMENT);
    }
    assert_int_equal(world->connects, 0);
    hold(factory, &lock);
    sends = world->sends;
    for (size_t i = 0; i < sizeof expiries / sizeof *expiries; i++) {
        assert_no(dlock_extend(&lock, expiries[i]), &lock, DLOCK_ARGUMENT);
        assert_true(dlock_is_acquired(&lock));
    }
    assert_int_equal(world->sends, sends);
    world_close_clean(world, factory);
}

TEST(extreme_numbers_saturate_and_a_late_clock_is_no_matter)
{
    static const dlock_options extreme = {.expiry_ms = DLOCK_EXPIRY_MAX_MS,
                                          .retry_count = INT32_MAX,
                                          .retry_delay_ms = INT32_MAX,
                                          .retry_jitter_ms = INT32_MAX,
                                          .wait_ms = INT64_MAX};
    static const dlock_options negative[] = {{.retry_count = -2},
                                             {.retry_delay_ms = -1},
                                             {.retry_jitter_ms = -1},
                                             {.wait_ms = -2},
                                             {.wait_ms = INT64_MIN}};
    static const dlock_config patient = {.connect_timeout_ms = INT32_MAX,
                                         .command_timeout_ms = INT32_MAX};
    struct world *world = world_begin();
    dlock_factory *factory;
    dlock_lock lock = DLOCK_INIT;
    world->now = INT64_C(1) << 62;
    factory = world_open(world, &patient);
    world_hold(world, "k", 500);
    assert_yes(dlock_acquire(factory, &lock, "k", &extreme), &lock);
    assert_int_equal(world->now - (INT64_C(1) << 62), 501);
    assert_int_equal(dlock_remaining_ms(&lock),
                     DLOCK_EXPIRY_MAX_MS - DLOCK_EXPIRY_MAX_MS / 100 - 2);
    assert_yes(dlock_release(&lock), &lock);
    for (size_t i = 0; i < sizeof negative / sizeof *negative; i++) {
        assert_no(dlock_acquire(factory, &lock, "k", &negative[i]), &lock, DLOCK_ARGUMENT);
    }
    world_close_clean(world, factory);
}

/* ---------------------------------------------------------------------------- release, extend */

TEST(a_second_release_is_lost_without_a_byte)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    int sends;
    hold(factory, &lock);
    assert_yes(dlock_release(&lock), &lock);
    sends = world->sends;
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    assert_int_equal(world->sends, sends);
    world_close_clean(world, factory);
}

TEST(what_somebody_else_holds_by_now_is_not_touched)
{
    static const int64_t lease = 10000;
    for (int verb = 0; verb < 2; verb++) {
        for (int taken = 0; taken < 2; taken++) {
            struct world *world = world_begin();
            dlock_factory *factory = world_open(world, NULL);
            dlock_lock lock;
            int served;
            hold(factory, &lock);
            world_sleep(world, lease + 1);
            if (taken) {
                world_hold(world, "k", 7000);
            }
            served = world->served;
            assert_no(verb == 0 ? dlock_release(&lock) : dlock_extend(&lock, 60000), &lock,
                      DLOCK_LOST);
            assert_int_equal(world->served - served, 1 + verb);   /* an extend counts replicas */
            assert_string_equal(world_holder(world, "k"), taken ? "somebody else" : "");
            assert_int_equal(world_lease(world, "k"), taken ? 7000 : 0);
            world_delete(world, "k");
            world_close_clean(world, factory);
        }
    }
}

TEST(a_failed_release_is_unreachable_and_may_be_called_again)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    hold(factory, &lock);
    world->down = true;
    server_dies(world);
    assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
    assert_true(promised_lapse(&lock) >= world_lease(world, "k"));
    assert_true(promised_lapse(&lock) < 12000);
    assert_false(dlock_is_acquired(&lock));
    assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    server_revives(world);
    world_sleep(world, 500);   /* longer than what is owed rests after two failures */
    assert_yes(dlock_release(&lock), &lock);
    assert_string_equal(world_holder(world, "k"), "");
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_int_equal(factory->node.debts.count, 0);
    world_close_clean(world, factory);
}

TEST(a_failed_release_is_undone_by_a_later_call_or_close)
{
    for (int by_close = 0; by_close < 2; by_close++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock;
        hold(factory, &lock);
        world_fault(world, FAULT_DROP_REQUEST, DLOCKI_COMMAND_RELEASE)->times = 2;
        assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
        assert_true(world->now - WORLD_START <= 2000);
        if (!by_close) {
            works_again(factory, "other");
            assert_string_equal(world_holder(world, "k"), "");
        }
        world_close_clean(world, factory);
    }
}

/* An idle connection would get less than command_timeout_ms near the end of a lease. */
static void use_the_connection(dlock_factory *factory)
{
    assert_true(dlock_inspect(factory, "k", 0, NULL, NULL));
}

/* A release that was obeyed, its reply lost, the second one told "not yours". */
TEST(rule_12_a_lost_release_is_true_only_while_it_must_have_been_ours)
{
    static const struct {
        int64_t before; /* asked so long after the grant */
        int code;
    } cases[] = {{0, DLOCK_OK},
                 {8000, DLOCK_OK},
                 {8897, DLOCK_OK}, /* read at 9897, the last valid instant */
                 {8898, DLOCK_UNREACHABLE},
                 {9500, DLOCK_UNREACHABLE}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock;
        hold(factory, &lock);
        world_sleep(world, cases[i].before);
        use_the_connection(factory);
        world_fault(world, FAULT_DROP_REPLY, DLOCKI_COMMAND_RELEASE);
        assert_int_equal(dlock_release(&lock), cases[i].code == DLOCK_OK);
        assert_code(&lock, cases[i].code);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_RELEASE), 2);
        assert_string_equal(world_nth(world, DLOCKI_COMMAND_RELEASE, 0)->owner,
                            world_nth(world, DLOCKI_COMMAND_RELEASE, 1)->owner);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_PING), 1);
        assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
        world_close_clean(world, factory);
    }
}

TEST(theirs_is_not_touched_by_the_second_release)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    hold(factory, &lock);
    world_sleep(world, 9500);
    use_the_connection(factory);
    world_fault(world, FAULT_DROP_REPLY, DLOCKI_COMMAND_RELEASE);
    world_at(world, 900, server_restarts);
    model_find(world, 0, "k", 1)->ends = world->now;
    world_hold(world, "k", 5000);
    assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
    assert_string_equal(world_holder(world, "k"), "somebody else");
    world_delete(world, "k");
    world_close_clean(world, factory);
}

TEST(e_an_extend_is_sent_again_once_and_no_more)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    int64_t left;
    hold(factory, &lock);
    world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_EXTEND);
    assert_yes(dlock_extend(&lock, 20000), &lock);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_EXTEND), 2);
    left = dlock_remaining_ms(&lock);
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_EXTEND)->times = 0;
    assert_no(dlock_extend(&lock, 60000), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_EXTEND), 4);
    assert_int_equal(dlock_remaining_ms(&lock), left); /* the old validity stands */
    world_close_clean(world, factory);
}

TEST(e_extend_never_shortens_and_zero_means_as_acquired)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    hold(factory, &lock);
    assert_yes(dlock_extend(&lock, 500), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 9898);
    world_sleep(world, 4000);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 9898);
    assert_yes(dlock_extend(&lock, 50000), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 50000 - 500 - 2);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 50000 - 500 - 2);
    assert_true(dlock_remaining_ms(&lock) <= world_lease(world, "k"));
    world_close_clean(world, factory);
}

/* A replica that has missed the long extend takes over behind the same address. */
TEST(a_short_extend_confirms_all_of_the_validity)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    hold(factory, &lock);
    assert_yes(dlock_extend(&lock, 50000), &lock);
    world_find(world, "k")->ends -= 40000;
    assert_yes(dlock_extend(&lock, 500), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 50000 - 500 - 2);
    assert_true(dlock_remaining_ms(&lock) <= world_lease(world, "k"));
    world_close_clean(world, factory);
}

TEST(e_an_extend_is_dated_before_its_own_send)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    hold(factory, &lock);
    world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = 700;
    assert_yes(dlock_extend(&lock, 20000), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 20000 - 200 - 2 - 700);
    /* An answer too late for the old and the new lease is no success. */
    world_sleep(world, dlock_remaining_ms(&lock) - 50);
    use_the_connection(factory);
    world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = 98;
    assert_no(dlock_extend(&lock, 100), &lock, DLOCK_UNREACHABLE);
    assert_false(dlock_is_acquired(&lock));
    world_close_clean(world, factory);
}

/* An extend whose answer was lost may have been obeyed: what is said about the lapse holds. */
TEST(e_a_lost_extend_is_part_of_when_the_lock_lapses)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock other = DLOCK_INIT;
    dlock_lock lock;
    hold(factory, &lock);
    world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_EXTEND)->times = 2;
    assert_no(dlock_extend(&lock, 600000), &lock, DLOCK_UNREACHABLE);
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_RELEASE)->times = 2;
    assert_no(dlock_release(&lock), &lock, DLOCK_UNREACHABLE);
    assert_true(promised_lapse(&lock) >= world_lease(world, "k"));
    /* The debt is told "later", nobody calls for a minute, and it is still remembered. */
    world_answer(world, DLOCKI_COMMAND_RELEASE, "-LOADING x\r\n")->times = 0;
    assert_yes(dlock_acquire(factory, &other, "other", NULL), &other);
    world->fault_count = 0;
    world_sleep(world, 60000);
    works_again(factory, "other");
    assert_string_equal(world_holder(world, "k"), "");
    world_close_clean(world, factory);
}

TEST(verbs_on_the_wrong_handle_are_arguments_without_a_byte)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock unused = DLOCK_INIT;
    dlock_lock lock;
    dlock_lock copy;
    int sends;
    assert_no(dlock_extend(&unused, 0), &unused, DLOCK_ARGUMENT);
    assert_no(dlock_release(&unused), &unused, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(NULL, &unused, "k", NULL), &unused, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(factory, &unused, NULL, NULL), &unused, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(factory, &unused, "", NULL), &unused, DLOCK_ARGUMENT);
    assert_false(dlock_acquire(factory, NULL, "k", NULL));
    hold(factory, &lock);
    copy = lock;
    assert_yes(dlock_release(&lock), &lock);
    hold(factory, &lock);
    sends = world->sends;
    assert_no(dlock_acquire(factory, &lock, "k", NULL), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(factory, &lock, "another", NULL), &lock, DLOCK_ARGUMENT);
    assert_true(dlock_is_acquired(&lock));
    assert_false(dlock_is_acquired(&copy));
    assert_int_equal(dlock_fence(&copy), 0);
    assert_string_equal(dlock_owner(&copy), "");
    assert_no(dlock_extend(&copy, 0), &copy, DLOCK_LOST);
    assert_no(dlock_release(&copy), &copy, DLOCK_LOST);
    dlock_forget(&copy);
    assert_int_equal(world->sends, sends);
    assert_true(dlock_is_acquired(&lock));
    assert_yes(dlock_release(&lock), &lock);
    world_close_clean(world, factory);
}

TEST(forget_sends_nothing_and_frees_the_handle)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    int sends;
    hold(factory, &lock);
    sends = world->sends;
    dlock_forget(&lock);
    dlock_forget(&lock);
    dlock_forget(NULL);
    assert_false(dlock_is_acquired(&lock));
    assert_code(&lock, DLOCK_OK);
    assert_int_equal(world->sends, sends);
    assert_no(dlock_acquire(factory, &lock, "k", NULL), &lock, DLOCK_BUSY);
    world_sleep(world, 10001);
    hold(factory, &lock);
    world_close_clean(world, factory);
}

TEST(fail_open_is_true_when_nobody_could_tell_and_only_then)
{
    static const dlock_options open = {.expiry_ms = 10000, .fail_open = true, .retry_count = 1};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    int sends;
    world_hold(world, "k", 100000);
    assert_no(dlock_acquire(factory, &lock, "k", &open), &lock, DLOCK_BUSY);
    assert_false(dlock_is_degraded(&lock));
    world_answer(world, DLOCKI_COMMAND_ASK, "-NOPERM x\r\n");
    assert_no(dlock_acquire(factory, &lock, "k", &open), &lock, DLOCK_REFUSED);
    server_dies(world);
    assert_yes(dlock_acquire(factory, &lock, "k", &open), &lock);
    assert_true(dlock_is_acquired(&lock) && dlock_is_degraded(&lock));
    assert_int_equal(dlock_fence(&lock), 0);
    assert_string_equal(dlock_owner(&lock), "");
    assert_int_equal(dlock_remaining_ms(&lock), 9898);
    server_revives(world);
    sends = world->sends;
    world_sleep(world, 1000);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_int_equal(dlock_remaining_ms(&lock), 9898);
    assert_yes(dlock_release(&lock), &lock);
    assert_false(dlock_is_degraded(&lock));
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_int_equal(world->sends, sends);
    world_delete(world, "k");
    assert_yes(dlock_acquire(factory, &lock, "k", &open), &lock);
    assert_false(dlock_is_degraded(&lock));
    world_close_clean(world, factory);
}

/* wait_ms may end just behind an ask that nobody can have answered yet: the last answer counts. */
TEST(a_wait_that_ends_behind_a_fresh_ask_is_no_failure_of_the_server)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world->latency_ms = 5;
    world_hold(world, "k", 100000);
    for (int64_t wait = 50; wait < 200; wait++) {
        dlock_options open = {.wait_ms = wait,
                              .retry_delay_ms = 20,
                              .no_queue = wait % 2 == 0,
                              .fail_open = wait % 4 < 2};
        assert_no(dlock_acquire(factory, &lock, "k", &open), &lock, DLOCK_TIMEOUT);
    }
    world_delete(world, "k");
    world_close_clean(world, factory);
}

/* A degraded lock whose ask may have been obeyed all the same: that is undone. */
TEST(a_degraded_lock_leaves_no_orphan)
{
    static const dlock_options open = {.expiry_ms = 60000, .fail_open = true};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_ASK)->times = 2;
    assert_yes(dlock_acquire(factory, &lock, "k", &open), &lock);
    assert_true(dlock_is_degraded(&lock));
    world_close_clean(world, factory);
    assert_false(dlock_is_acquired(&lock));
}

TEST(close_gives_back_what_is_held_and_marks_it_unused)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock locks[100];
    char key[16];
    memset(locks, 0, sizeof locks);
    for (int i = 0; i < 60; i++) {
        (void)snprintf(key, sizeof key, "k%d", i);
        assert_yes(dlock_acquire(factory, &locks[i], key, &no_wait), &locks[i]);
    }
    world_close_clean(world, factory);
    for (int i = 0; i < 60; i++) {
        assert_false(dlock_is_acquired(&locks[i]));
        assert_no(dlock_extend(&locks[i], 0), &locks[i], DLOCK_ARGUMENT);
        dlocki_scope_end(&locks[i]);
    }
}

/* A copy of a lost handle is not the one in the books. It becomes a handle of its own. */
TEST(a_copy_of_a_lost_handle_may_acquire)
{
    static const dlock_options watched = {.expiry_ms = 1000, .on_lost = nobody_cares};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_lock copy;
    assert_yes(dlock_acquire(factory, &lock, "k", &watched), &lock);
    copy = lock;
    assert_no(dlock_acquire(factory, &copy, "other", &no_wait), &copy, DLOCK_ARGUMENT);
    world_sleep(world, 2000);
    (void)call_step(world, factory);
    copy = lock;
    assert_yes(dlock_acquire(factory, &copy, "other", &no_wait), &copy);
    assert_string_equal(world_holder(world, "other"), dlock_owner(&copy));
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_ptr_equal(factory->handles.held.first, &record_of(&copy)->_in_phase);
    assert_ptr_equal(factory->handles.held.last, &record_of(&copy)->_in_phase);
    assert_yes(dlock_release(&copy), &copy);
    assert_null(factory->handles.held.first);
    world_close_clean(world, factory);
}

static void never_called(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)answer;
    (void)user;
    fail_msg("done was called");
}

/* "May be freed as soon as dlock_acquire has answered false": the books must not know it then. */
TEST(a_lost_handle_is_free_behind_an_acquire_that_is_nonsense)
{
    static const dlock_options watched = {.expiry_ms = 1000, .on_lost = nobody_cares};
    static const dlock_options nonsense = {.wait_ms = -7};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    for (int i = 0; i < 4; i++) {
        bool answer;
        assert_yes(dlock_acquire(factory, &lock, "k", &watched), &lock);
        world_sleep(world, 2000);
        (void)call_step(world, factory);
        assert_code(&lock, DLOCK_LOST);
        answer = i == 0   ? dlock_acquire(factory, &lock, "k", &nonsense)
                 : i == 1 ? dlock_acquire(factory, &lock, NULL, NULL)
                 : i == 2 ? dlock_acquire(NULL, &lock, "k", NULL)
                          : dlock_acquire_start(factory, &lock, "k", NULL, NULL, NULL);
        assert_no(answer, &lock, DLOCK_ARGUMENT);
    }
    world_close_clean(world, factory);
}

TEST(a_degraded_lock_is_given_back_without_a_byte)
{
    static const dlock_options open = {.expiry_ms = 60000, .fail_open = true};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    int sends;
    world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_ASK)->times = 2;
    assert_yes(dlock_acquire(factory, &lock, "k", &open), &lock);
    assert_true(dlock_is_degraded(&lock));
    world_sleep(world, 1000);
    works_again(factory, "k");   /* with which all that was owed is paid */
    assert_int_equal(factory->node.debts.count, 0);
    sends = world->sends;
    assert_true(dlock_release_start(&lock, NULL, NULL));
    assert_false(dlock_is_acquired(&lock));
    assert_int_equal(factory->node.debts.count, 0);
    assert_int_equal(world->sends, sends);
    assert_false(dlock_release_start(&lock, NULL, NULL));
    assert_code(&lock, DLOCK_LOST);
    world_close_clean(world, factory);
}

/* A cancel that comes between the claim of the handle and the first look at the call. */
TEST(a_cancel_before_the_first_byte_ends_the_call)
{
    for (int fails = 0; fails < 2; fails++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlocki_request request = {.factory = factory, .key = "k", .options = &no_wait};
        dlock_lock lock = DLOCK_INIT;
        (void)state;
        assert_true(call_prepare(&lock, &request));
        lock._claim = DLOCKI_CLAIM_CANCELLED;
        world->no_random = fails != 0;   /* then it has ended by itself already */
        call_begin(factory, &lock, DLOCKI_EVENT_ACQUIRE, 0);
        assert_true(call_is_over(&lock));
        assert_false(record_of(&lock)->_answer);
        assert_code(&lock, fails != 0 ? DLOCK_UNREACHABLE : DLOCK_CANCELLED);
        call_settle(&lock);
        world->no_random = false;
        assert_int_equal(world->sends, 0);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* What the program was told, in order. */
static char told[8];

static void tell_done(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    (void)user;
    strcat(told, answer ? "D" : "d");
}

static void tell_lost(dlock_lock *lock, void *user)
{
    (void)lock;
    (void)user;
    strcat(told, "L");
}

/* Another thread drives meanwhile, and sees the end before the loop has told the beginning: then it
 * was never ours, and there is no loss to be told. */
TEST(what_ends_before_it_is_told_was_not_acquired)
{
    static const dlock_options options = {.expiry_ms = 1000, .on_lost = tell_lost};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    told[0] = 0;
    assert_true(dlock_acquire_start(factory, &lock, "k", &options, tell_done, NULL));
    (void)call_step(world, factory);
    assert_true(dlock_is_acquired(&lock));
    world_sleep(world, 2000);
    (void)call_step(world, factory);
    assert_false(dlock_is_acquired(&lock));
    assert_string_equal(told, "");
    world->stepping = true;
    dlock_process(factory);
    dlock_process(factory);
    world->stepping = false;
    assert_string_equal(told, "d");
    assert_int_equal(dlock_why(&lock)->code, DLOCK_TIMEOUT);
    world_close_clean(world, factory);
}

static dlock_lock *held_at_close;
static int refused_at_close;

/* done, while the factory is being closed. */
static void try_everything(dlock_lock *lock, bool answer, void *user)
{
    static const dlock_options renews = {.auto_renew = true};
    dlock_factory *factory = (dlock_factory *)user;
    dlock_lock other = DLOCK_INIT;
    assert_no(answer, lock, DLOCK_CANCELLED);
    assert_no(dlock_acquire(factory, &other, "other", &renews), &other, DLOCK_CANCELLED);
    assert_no(dlock_extend_start(held_at_close, 0, never_called, NULL), held_at_close,
              DLOCK_CANCELLED);
    assert_true(dlock_is_acquired(held_at_close));
    assert_int_equal(dlock_fd(factory), -1);
    dlock_process(factory);
    assert_false(factory->renewer.runs);
    refused_at_close++;
}

TEST(while_a_factory_is_closed_nothing_begins)
{
    static const dlock_options waits = {.expiry_ms = 10000, .wait_ms = 60000};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    dlock_lock waiting = DLOCK_INIT;
    hold(factory, &lock);
    held_at_close = &lock;
    refused_at_close = 0;
    assert_true(
        dlock_acquire_start(factory, &waiting, "k", &waits, try_everything, (void *)factory));
    world_close_clean(world, factory);
    assert_int_equal(refused_at_close, 1);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_EXTEND), 0);
}

static bool forgotten;

static void *forget_it(void *lock)
{
    dlock_forget((dlock_lock *)lock);
    __atomic_store_n(&forgotten, true, __ATOMIC_SEQ_CST);
    return NULL;
}

/* on_lost: another thread forgets the lock meanwhile. It has come to wait when it is counted. */
static void is_forgotten_meanwhile(dlock_lock *lock, void *user)
{
    dlock_factory *factory = record_of(lock)->_factory;
    bool waits = false;
    assert_int_equal(pthread_create((pthread_t *)user, NULL, forget_it, lock), 0);
    while (!waits) {
        dlocki_factory_lock(factory);
        waits = dlocki_load_instant(&factory->ref.gate->state) != factory->ref.epoch;
        dlocki_factory_unlock(factory);
        (void)usleep(100);
    }
    (void)usleep(20000);
    assert_false(__atomic_load_n(&forgotten, __ATOMIC_SEQ_CST));
    assert_int_equal(factory->callbacks.told, lock->_seal);
}

/* So that its user may free the handle behind that. */
TEST(forget_returns_behind_a_callback_of_another_thread)
{
    pthread_t thread;
    const dlock_options options = {
        .expiry_ms = 1000, .on_lost = is_forgotten_meanwhile, .user = &thread};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    forgotten = false;
    assert_yes(dlock_acquire(factory, &lock, "k", &options), &lock);
    world_sleep(world, 2000);
    dlock_process(factory);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_true(forgotten);
    assert_int_equal(phase_of(&lock), DLOCKI_PHASE_UNUSED);
    world_close_clean(world, factory);
}

/* --------------------------------------------------------------------------------------- fork */

TEST(another_process_may_only_close_and_sends_nothing)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    dlock_lock other = DLOCK_INIT;
    int sends;
    hold(factory, &lock);
    sends = world->sends;
    world->pid = 4712;
    assert_false(dlock_is_acquired(&lock));
    assert_int_equal(dlock_fence(&lock), 0);
    assert_string_equal(dlock_owner(&lock), "");
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_release(&lock), &lock, DLOCK_ARGUMENT);
    assert_no(dlock_acquire(factory, &other, "k", NULL), &other, DLOCK_ARGUMENT);
    dlock_forget(&other);
    dlock_close(factory);
    assert_int_equal(world->sends, sends);
    assert_int_equal(world->open_sockets, 0);
    assert_int_equal(world->open_wakes, 0);
    assert_string_not_equal(world_holder(world, "k"), "");
}

/* What another thread was changing at the moment of the fork is not touched. It is leaked. */
TEST(a_child_that_was_forked_in_the_middle_of_something_only_closes)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock;
    redisReader *reader;
    int sends;
    hold(factory, &lock);
    sends = world->sends;
    reader = factory->node.link.reader;
    world->pid = 4712;
    factory->waits.writing = 1;
    factory->node.debts.owed.first = (dlocki_item *)8;   /* it was about to be another one */
    dlock_close(factory);
    assert_int_equal(world->sends, sends);
    assert_int_equal(world->open_sockets, 0);
    assert_int_equal(world->open_wakes, 0);
    assert_string_not_equal(world_holder(world, "k"), "");
    assert_non_null(reader);
    assert_int_equal(reader->err, 0);
    redisReaderFree(reader);
}

TEST(a_lease_that_ended_unnoticed_is_the_reason)
{
    static const dlock_options second = {.expiry_ms = 1000};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", &second), &lock);
    world_sleep(world, dlock_remaining_ms(&lock) - 1);
    assert_code(&lock, DLOCK_OK);
    world_sleep(world, 1);
    assert_code(&lock, DLOCK_LOST);
    assert_non_null(strstr(dlock_why(&lock)->text, "lease expired"));
    world_close_clean(world, factory);
}

static void release_in_on_lost(dlock_lock *lock, void *user)
{
    *(int *)user += !dlock_release(lock);
}

/* dlock_close runs an on_lost that is left over. The release must not wait for that to return. */
TEST(on_lost_may_release_while_the_factory_closes)
{
    int released = 0;
    const dlock_options watched = {
        .expiry_ms = 100, .on_lost = release_in_on_lost, .user = &released};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(factory, &lock, "k", &watched), &lock);
    world_sleep(world, 200);
    dlocki_factory_lock(factory);
    dlocki_look(factory);   /* as the renewer thread does, which runs no callbacks */
    dlocki_factory_unlock(factory);
    world_close_clean(world, factory);
    assert_int_equal(released, 1);
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
