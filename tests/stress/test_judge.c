/* The judge of the stress test: histories written by hand, good and bad of every kind; random ones
 * of a lock that works, and of locks that are broken on purpose; and its sweeps against a search
 * through every order.
 *
 * DLOCK_SEED=n begins with another seed. */
#include "tests/stress/judge/chance.h"
#include "tests/stress/judge/charges.h"
#include "tests/stress/judge/common.h"
#include "tests/stress/judge/exclusion.h"
#include "tests/stress/judge/faults.h"
#include "tests/stress/judge/fences.h"
#include "tests/stress/judge/idle.h"
#include "tests/stress/judge/ledgers.h"
#include "tests/stress/judge/order.h"
#include "tests/stress/judge/random_histories.h"
#include "tests/stress/judge/reading.h"
#include "tests/stress/judge/search.h"

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_after_another_is_good),
        cmocka_unit_test(test_one_process_alone_is_good),
        cmocka_unit_test(test_nothing_acquired_proves_nothing),
        cmocka_unit_test(test_two_at_once_overlap),
        cmocka_unit_test(test_the_longest_hold_counts_not_the_last),
        cmocka_unit_test(test_keys_have_nothing_to_do_with_each_other),
        cmocka_unit_test(test_given_back_and_granted_in_one_microsecond_is_good),
        cmocka_unit_test(test_validity_ends_a_hold),
        cmocka_unit_test(test_renewal_lengthens_a_hold),
        cmocka_unit_test(test_release_that_says_ours_proves_the_lease),
        cmocka_unit_test(test_work_that_stopped_ends_a_hold),
        cmocka_unit_test(test_death_ends_a_hold),
        cmocka_unit_test(test_who_asks_again_holds_no_more),
        cmocka_unit_test(test_killed_while_waiting_leaves_nothing),
        cmocka_unit_test(test_a_grant_noted_too_late_still_had_its_instant),
        cmocka_unit_test(test_loss_of_data_excuses_what_it_struck_only),
        cmocka_unit_test(test_a_new_master_excuses_nothing_that_all_replicas_knew),
        cmocka_unit_test(test_loss_of_data_strikes_leases_that_were_running),
        cmocka_unit_test(test_lost_within_the_validity_is_found),
        cmocka_unit_test(test_clashes_are_judged_by_the_intervals),
        cmocka_unit_test(test_a_valid_write_is_not_turned_away),
        cmocka_unit_test(test_fences_grow),
        cmocka_unit_test(test_fences_grow_across_a_loss_of_data),
        cmocka_unit_test(test_fences_of_an_unknown_order_differ_at_least),
        cmocka_unit_test(test_ledgers_that_agree_are_good),
        cmocka_unit_test(test_a_stopped_writer_loses_updates_and_a_fence_does_not),
        cmocka_unit_test(test_lost_updates_without_an_overstay_are_found),
        cmocka_unit_test(test_who_is_killed_may_leave_a_write_without_a_note),
        cmocka_unit_test(test_who_was_first_in_line_is_served_first),
        cmocka_unit_test(test_who_was_disturbed_may_be_overtaken),
        cmocka_unit_test(test_who_slept_through_its_turn_may_be_overtaken),
        cmocka_unit_test(test_waits_that_nothing_explains_are_found),
        cmocka_unit_test(test_gaps_are_those_to_a_waiter),
        cmocka_unit_test(test_a_lock_given_back_is_had_at_once),
        cmocka_unit_test(test_a_lock_not_given_back_is_had_after_its_lease),
        cmocka_unit_test(test_who_asks_again_has_wanted_it_all_the_time),
        cmocka_unit_test(test_who_cannot_ask_does_not_count),
        cmocka_unit_test(test_who_vanished_in_line_costs_two_seconds),
        cmocka_unit_test(test_nonsense_is_not_judged),
        cmocka_unit_test(test_the_sweeps_decide_what_a_search_decides),
        cmocka_unit_test(test_a_lock_that_works_is_accepted),
        cmocka_unit_test(test_each_broken_lock_is_found),
        cmocka_unit_test(test_a_cluster_and_a_quorum_must_survive_more),
        cmocka_unit_test(test_a_planned_failover_excuses_only_outside_its_conditions),
        cmocka_unit_test(test_a_renewed_lease_of_four_seconds_outlasts_maintenance),
        cmocka_unit_test(test_a_guarded_write_overwrites_only_what_it_has_read),
        cmocka_unit_test(test_only_a_late_guarded_write_is_rejected),
    };
    return cmocka_run_group_tests(tests, setup, NULL);
}
