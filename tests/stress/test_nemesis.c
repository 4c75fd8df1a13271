/* The nemesis of the stress program does what it says, and undoes it: each fault against a real
 * server and real processes; its proxy; its throw-away servers; nothing is left behind. */
#define _GNU_SOURCE
#include "tests/stress/nemesis/leftovers.h"
#include "tests/stress/nemesis/list.h"
#include "tests/stress/nemesis/processes.h"
#include "tests/stress/nemesis/proxy.h"
#include "tests/stress/nemesis/schedule.h"
#include "tests/stress/nemesis/sentinels.h"
#include "tests/stress/nemesis/server.h"
#include "tests/stress/nemesis/world.h"

#include <signal.h>
#include <unistd.h>

#define WITH_SERVER(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
#define WITH_PROXY(test) cmocka_unit_test_setup_teardown(test, proxy_setup, proxy_teardown)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(lists_are_read),
        cmocka_unit_test(every_fault_is_explained),
        WITH_SERVER(a_holder_is_stopped_for_longer_than_a_lease),
        WITH_SERVER(a_waiter_is_stopped_and_goes_on),
        WITH_SERVER(who_was_struck_is_where_it_was_wanted),
        WITH_SERVER(a_holder_is_killed),
        WITH_SERVER(a_waiter_is_killed),
        WITH_SERVER(a_stopped_one_may_be_killed),
        WITH_SERVER(calm_lets_the_stopped_go_on),
        WITH_SERVER(the_server_is_stopped_and_goes_on),
        WITH_SERVER(a_restart_keeps_the_data_and_a_loss_does_not),
        WITH_SERVER(a_restart_loses_nothing_that_was_acknowledged),
        WITH_SERVER(clients_are_killed_but_only_our_own),
        WITH_SERVER(scripts_are_flushed_and_keys_stay),
        WITH_SERVER(all_keys_are_flushed),
        WITH_SERVER(clients_are_paused_and_go_on),
        WITH_SERVER(between_storms_there_is_a_lull),
        WITH_SERVER(a_seed_repeats_the_choices),
        WITH_SERVER(each_fault_comes_before_any_is_repeated),
        WITH_SERVER(an_exposed_holder_is_stopped_first),
        WITH_SERVER(no_clock_is_set_back_just_after_a_loss),
        WITH_SERVER(a_stall_is_explained_by_the_state_of_the_fleet),
        WITH_SERVER(a_fleet_is_struck_and_recovers),
        WITH_SERVER(a_server_that_refuses_is_trouble),
        WITH_SERVER(a_server_that_ends_is_trouble),
        WITH_SERVER(a_proxy_that_ends_is_trouble),
        WITH_SERVER(without_faults_nothing_happens),
        WITH_SERVER(the_proxy_strikes_through_the_nemesis),
        WITH_SERVER(a_proxy_that_meets_nobody_has_done_nothing),
        WITH_PROXY(the_proxy_changes_nothing_by_itself),
        WITH_PROXY(delayed_replies_come_late_and_whole),
        WITH_PROXY(a_cut_leaves_a_part_of_the_reply),
        WITH_PROXY(dripping_replies_come_a_byte_at_a_time),
        WITH_PROXY(swallowed_requests_are_executed),
        WITH_PROXY(some_connections_are_struck_and_others_not),
        WITH_PROXY(an_aimed_order_drops_one_reply_of_its_kind),
        WITH_PROXY(only_replies_that_did_something_count_as_lost),
        WITH_PROXY(a_quorum_loses_a_grant_only_with_a_majority),
        WITH_PROXY(the_proxy_reads_tls_and_checks_the_server),
        WITH_PROXY(what_a_sentinel_sends_is_spared),
        WITH_PROXY(only_the_far_sentinel_is_delayed_and_timed),
        WITH_PROXY(a_dead_server_still_refuses_connections),
        WITH_PROXY(a_held_grant_outlasts_other_orders),
        WITH_PROXY(the_gate_holds_an_acquire_until_it_opens),
        WITH_PROXY(a_switch_is_delayed_but_not_a_promotion),
        WITH_PROXY(a_lost_hand_off_ends_its_connection_late),
        WITH_PROXY(what_nobody_reads_is_not_kept_in_the_proxy),
        WITH_PROXY(without_a_server_the_proxy_hangs_up),
        WITH_PROXY(the_last_words_of_the_server_are_told),
        WITH_PROXY(the_last_words_of_a_client_are_told),
        WITH_PROXY(connections_come_and_go),
        WITH_PROXY(the_proxy_sleeps_while_nothing_happens),
        cmocka_unit_test(nothing_is_left),
        cmocka_unit_test(what_is_killed_takes_all_with_it),
        cmocka_unit_test(a_server_that_cannot_be_started_says_so),
    };
    alarm(WATCHDOG_S);
    signal(SIGPIPE, SIG_IGN);   /* connections break here while they are written to */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
