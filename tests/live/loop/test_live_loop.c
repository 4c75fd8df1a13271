/* The verbs that an event loop drives, and threads that share a factory: who is told what, when,
 * by whom, and what wakes the descriptor. */
#define _GNU_SOURCE
#include "tests/harness/library.h"
#include "tests/live/ways.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

enum { SLOWER = SANITIZED ? 10 : 1 };

static const dlock_options once = {.expiry_ms = 30000};
static const dlock_options for_ever = {.wait_ms = DLOCK_FOREVER};

/* Brings the scripts to the server: what nobody waits for is then done by one command. */
static void warm_up(dlock_factory *factory)
{
    dlock_lock lock = DLOCK_INIT;
    for (int i = 0; i < 2; i++) {
        assert_yes(dlock_acquire(factory, &lock, "warm", &once), &lock);
        assert_yes(dlock_extend(&lock, 0), &lock);
        assert_yes(dlock_release(&lock), &lock);
    }
}

/* Turns until nothing is owed any more. */
static void loop_debts(dlock_factory *factory)
{
    int64_t end = now_ms() + 10000;
    while (stats_of(factory).debts > 0 && now_ms() < end) {
        (void)loop_for(factory, 5);
    }
    assert_int_equal(stats_of(factory).debts, 0);
}

/* A thread that does one thing to a handle after a while. */
struct later {
    pthread_t thread;
    pthread_t target;
    enum { LATER_RELEASE, LATER_CANCEL, LATER_SIGNAL } what;
    dlock_lock *lock;
    int64_t delay;
    bool answer;
    _Atomic int64_t at;
};

static void *later_body(void *argument)
{
    struct later *later = (struct later *)argument;
    pause_ms(later->delay);
    atomic_store(&later->at, now_ms());
    later->answer = true;
    if (later->what == LATER_RELEASE) {
        later->answer = dlock_release(later->lock);
    } else if (later->what == LATER_CANCEL) {
        dlock_cancel(later->lock);
    } else {
        later->answer = pthread_kill(later->target, SIGUSR1) == 0;
    }
    return NULL;
}

static void later_start(struct later *later)
{
    later->target = pthread_self();
    assert_int_equal(pthread_create(&later->thread, NULL, later_body, later), 0);
}

static void later_end(struct later *later)
{
    assert_int_equal(pthread_join(later->thread, NULL), 0);
    assert_true(later->answer);
}

/* Each part may use the code above, and the parts that are included before it. */
#include "tests/live/loop/answers.h"
#include "tests/live/loop/callbacks.h"
#include "tests/live/loop/late.h"
#include "tests/live/loop/descriptor.h"
#include "tests/live/loop/releases.h"
#include "tests/live/loop/close_and_fork.h"
#include "tests/live/loop/resources.h"
#include "tests/live/loop/beside_threads.h"
#include "tests/live/loop/threads.h"

int main(void)
{
    static const struct CMUnitTest tests[] = {
        LIVE(a_free_key_is_acquired_and_given_back_once),
        LIVE(a_held_key_is_busy_for_who_does_not_wait),
        LIVE(a_wait_ends_with_a_timeout_and_leaves_no_ticket),
        LIVE(a_wait_ends_with_the_release_of_the_one_before),
        LIVE(an_extend_lengthens_what_is_held_and_only_that),
        LIVE(a_lapsed_lock_is_lost_to_extend_and_release),
        LIVE(a_refusal_and_a_dead_server_have_the_same_codes),
        LIVE(a_start_that_is_false_never_calls_done),
        LIVE(done_is_called_once_and_only_from_process),
        LIVE(a_pending_handle_is_left_alone),
        LIVE(starts_and_process_never_block),
        LIVE(overdue_timers_are_served_in_their_order),
        LIVE(a_lock_whose_loop_slept_beyond_its_validity_is_lost_and_told_once),
        LIVE(a_grant_that_was_slept_through_is_no_grant),
        LIVE(starts_inside_done_need_no_recursion_and_no_stack),
        LIVE(what_done_starts_is_told_in_the_next_turn),
        LIVE(a_handle_may_be_freed_inside_done),
        LIVE(the_descriptor_is_one_quiet_and_not_inherited),
        LIVE(the_descriptor_wakes_when_a_wait_ends),
        LIVE(the_descriptor_wakes_when_a_grant_arrives),
        LIVE(the_descriptor_wakes_when_a_renewal_is_due),
        LIVE(the_descriptor_wakes_when_validity_ends),
        LIVE(the_descriptor_wakes_for_an_answer_that_is_known_at_once),
        LIVE(the_descriptor_wakes_for_a_cancel_of_a_thread_or_a_signal),
        LIVE(an_idle_loop_does_not_spin),
        LIVE(a_release_without_callback_frees_the_handle_at_once_and_the_key_soon),
        LIVE(a_release_without_callback_is_paid_by_close_at_the_latest),
        LIVE(a_release_without_callback_survives_a_broken_connection),
        LIVE(a_release_without_callback_hands_the_lock_over),
        LIVE(close_answers_every_start_with_cancelled_once),
        LIVE(a_handle_that_is_given_back_inside_of_close_may_be_freed),
        LIVE(a_forked_child_changes_nothing_in_its_parents_loop),
        LIVE(ten_thousand_rounds_leave_nothing_behind),
        LIVE(a_forked_child_gives_back_all_its_memory),
        LIVE(connecting_again_and_again_leaves_no_memory),
        LIVE(a_thousand_that_wait_in_one_thread_are_served_in_order),
        LIVE(a_blocked_call_drives_starts_but_never_calls_their_done),
        LIVE(a_start_ends_on_time_beside_a_blocked_call),
        LIVE(a_blocked_call_beside_a_loop_is_never_late),
        LIVE(a_loop_does_not_spin_until_a_woken_thread_has_its_turn),
        LIVE(a_loop_does_not_spin_while_another_thread_is_in_a_callback),
        LIVE(a_long_done_in_one_thread_does_not_keep_another_from_driving),
        LIVE(blocking_threads_and_a_loop_all_get_on),
        LIVE(a_call_between_start_and_done_leaves_done_to_process),
        LIVE(sixty_four_threads_with_keys_of_their_own_share_a_connection),
        LIVE(sixteen_threads_on_one_key_exclude_each_other_and_all_are_served),
        LIVE(a_leader_whose_call_ends_passes_the_lead_on),
        LIVE(a_leader_wakes_the_others),
        LIVE(close_beside_blocked_calls_ends_them_and_waits_until_they_have_left),
    };
    return run_side_by_side(tests, sizeof tests / sizeof *tests, 4);
}
