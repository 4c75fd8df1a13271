/* What operators look at and do: dlock_inspect, dlock_break, the counters and the events. */
#define _GNU_SOURCE
#include "tests/live/tools/break.h"
#include "tests/live/tools/callbacks.h"
#include "tests/live/tools/commands.h"
#include "tests/live/tools/common.h"
#include "tests/live/tools/events.h"
#include "tests/live/tools/inspect.h"
#include "tests/live/tools/journal.h"
#include "tests/live/tools/statistics.h"

int main(void)
{
    static const struct CMUnitTest tests[] = {
        LIVE(inspect_tells_who_holds_a_key_for_how_long_and_who_waits),
        LIVE(a_label_names_the_holder_and_nobody_else),
        LIVE(inspect_is_one_command_and_changes_nothing),
        LIVE(inspect_shows_foreign_values_safely),
        LIVE(inspect_refuses_what_is_no_string_and_says_so),
        LIVE(inspect_survives_helper_keys_of_another_type),
        LIVE(inspect_tells_no_fence_that_cannot_have_been_given),
        LIVE(tools_take_keys_with_any_bytes),
        LIVE(tools_with_nonsense_are_an_argument_and_nothing_is_sent),
        LIVE(tools_are_bounded_when_no_server_answers),
        LIVE(break_takes_the_lock_tells_the_holder_and_serves_the_first_in_line),
        LIVE(break_of_a_free_key_is_false_and_ok),
        LIVE(break_takes_a_foreign_lock_and_serves_who_waits),
        LIVE(break_of_a_very_long_foreign_value_is_never_half_done),
        LIVE_CLOSED(break_of_ones_own_lock_is_told_like_any_other),
        LIVE(every_counter_counts_what_it_says),
        LIVE(what_happens_to_a_lock_is_an_event_each_time_once),
        LIVE(a_wait_that_ends_by_grant_or_cancel_is_two_events),
        LIVE(keys_in_events_may_hold_any_bytes),
        LIVE_CLOSED(renewals_and_losses_are_events),
        LIVE(connections_that_come_and_go_are_events),
        LIVE(every_connection_that_came_up_goes_down_once),
        LIVE(a_release_that_may_not_tell_is_mute),
        LIVE(the_documented_rights_are_enough),
        LIVE(no_event_tells_a_secret),
        LIVE(close_releases_what_is_held_and_tells),
        LIVE_CLOSED(callbacks_may_call_everything_but_close),
        LIVE(events_of_many_threads_are_complete_and_in_order_for_each_lock),
        LIVE(an_extend_writes_even_if_the_lease_is_long_enough),
        LIVE(renewals_stop_when_close_begins),
        LIVE(a_server_command_travels_on_the_factorys_connection),
        LIVE(a_server_command_that_is_not_allowed_leaves_no_text),
    };
    return run_side_by_side(tests, sizeof tests / sizeof *tests, 4);
}
