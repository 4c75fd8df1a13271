/* The C++ layer against a real server. The Makefile builds this suite for several standards,
 * compilers and sanitizers. */
#include "tests/cxx/locks.h"
#include "tests/cxx/async.h"
#include "tests/cxx/mutexes.h"
#include "tests/cxx/callbacks.h"

static constexpr CMUnitTest tests[] = {
    TEST(a_lock_is_released_at_the_end_of_its_block),
    TEST(a_job_runs_once),
    TEST(locks_move_and_outlive_their_factory),
    TEST(keys_and_labels_are_taken_as_they_are),
    TEST(no_duration_turns_into_a_default_or_into_forever),
    TEST(every_option_reaches_the_library),
    TEST(a_factory_that_failed_says_why),
    TEST(the_guards_exception_has_its_sentence_once),
    TEST(on_lost_follows_a_lock_that_keeps_moving),
    TEST(on_lost_may_destroy_its_lock),
    TEST(acquire_all_takes_all_keys_or_none),
    TEST(a_token_ends_waits_on_all_factories),
#ifdef __cpp_lib_jthread
    TEST(a_stop_is_never_lost),
#endif
    TEST(futures_need_no_loop),
    TEST(a_callback_runs_in_the_result_thread_however_late_it_comes),
    TEST(long_work_in_a_callback_is_renewed_and_learns_of_a_loss),
    TEST(a_loop_gets_all_results_and_no_thread),
    TEST(a_loop_that_comes_late_takes_over),
    TEST(a_dropped_call_leaves_nothing),
    TEST(a_dropped_future_does_not_wait_for_the_result_thread),
    TEST(a_dropped_release_is_sent_once),
    TEST(a_lock_cancels_its_started_call_before_it_waits),
    TEST(a_dropped_call_no_longer_reads_its_token),
    TEST(the_factorys_end_ends_every_call),
    TEST(a_callback_may_destroy_the_factory),
    TEST(a_forked_child_does_not_wait_for_its_parents_calls),
    TEST(a_child_that_a_callback_forks_gets_no_further_result),
    TEST(waiting_threads_race_with_the_result_thread),
#ifdef __cpp_impl_coroutine
    TEST(coroutines_resume_where_the_manual_says),
    TEST(a_destroyed_coroutine_leaves_the_queue),
    TEST(a_destroyed_coroutine_is_not_resumed_by_a_call_that_outlives_it),
#endif
    TEST(threads_share_one_mutex),
    TEST(try_lock_makes_one_attempt_whatever_the_options_say),
    TEST(readers_share_and_a_writer_waits),
    TEST(a_mutex_renews_unless_it_is_told_not_to),
    TEST(a_loss_is_reported_once_and_lets_no_second_thread_in),
    TEST(lock_throws_what_waiting_cannot_fix),
    TEST(the_factorys_destructor_waits_for_a_call_of_a_mutex),
    TEST(a_callback_may_destroy_the_factory_during_lock),
    TEST(a_callback_may_destroy_the_factory_and_join_a_waiter),
    TEST(a_callback_may_unlock_a_lost_mutex),
    TEST(no_kind_of_unlock_waits_for_another_on_lost),
    TEST(unlocks_at_the_same_time_do_not_wait_for_each_other),
    TEST(unlock_does_not_wait_for_a_result_that_a_close_delivers),
    TEST(a_close_waits_for_an_on_lost_that_unlock_runs),
    TEST(an_on_lost_that_unlock_runs_may_destroy_the_factory),
    TEST(a_thread_that_a_callback_starts_gets_the_usual_mask),
    TEST(a_forked_child_destroys_a_mutex_that_is_in_use),
    TEST(lock_tries_again_if_a_grant_expires_during_a_callback),
    TEST(the_last_user_may_destroy_the_mutex),
    TEST(try_lock_for_keeps_its_time_while_another_thread_is_inside),
    TEST(only_the_outermost_lock_and_unlock_reach_the_server),
    TEST(threads_share_one_recursive_mutex),
    TEST(a_nested_lock_fails_once_the_lock_is_gone),
    TEST(lock_pauses_after_a_failed_try_lock),
    TEST(opposite_orders_make_progress_in_threads),
    TEST(opposite_orders_make_progress_in_processes),
};

int main()
{
    return run_side_by_side(tests, COUNT(tests), 4);
}
