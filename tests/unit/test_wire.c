/* What travels: commands byte for byte, and what is made of whatever comes back. No socket, no
 * server: bytes in, verdicts out. */
#define _GNU_SOURCE
#include "tests/harness/library.h"
#include "tests/harness/model/model.h"
#include "tests/harness/model/request.h"

#define OWNER "dl1-0123456789abcdeffedcba9876543210"
#define MARKER "S3CRET"
#define MEGABYTE (1024 * 1024)

static dlocki_out out;

static void empty(void)
{
    memset(&out, 0x55, sizeof out);
    out.from = 0;
    out.to = 0;
}

/* What lies in `out` is exactly this. */
static void check_out(const char *expected, size_t length)
{
    if (out.to - out.from != length || memcmp(out.bytes + out.from, expected, length) != 0) {
        fail_msg("%.*s\ninstead of\n%.*s", (int)(out.to - out.from),
                 (const char *)out.bytes + out.from, (int)length, expected);
    }
}

static dlocki_command command_of(int kind, const char *key, size_t length)
{
    dlocki_command command;
    memset(&command, 0, sizeof command);
    command.kind = kind;
    command.fenced = true;
    command.owner = OWNER;
    command.expiry_ms = 30000;
    command.key = key;
    command.key_length = length;
    return command;
}

/* Each part may use the code above, and the parts that are included before it. */
#include "tests/unit/wire/encoder.h"
#include "tests/unit/wire/reader.h"
#include "tests/unit/wire/verdicts.h"
#include "tests/unit/wire/inbox.h"
#include "tests/unit/wire/errors.h"
#include "tests/unit/wire/random_bytes.h"

static void a_name_with_a_nul_hides_no_other_name(void **state)
{
    static const char clients[] = "id=1 name=dlock:a\0b db=0\nid=2 name=dlock:c db=0\n";
    char names[64] = "";
    dlocki_text copy = {names, sizeof names, 0, true};
    (void)state;

    dlocki_names_copy(&copy, clients, sizeof clients - 1);
    assert_string_equal(names, "dlock:c\n");
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_with_a_nul_hides_no_other_name),
        cmocka_unit_test(a_number_is_written_in_decimal),
        cmocka_unit_test(a_string_is_framed_by_its_length_whatever_it_holds),
        cmocka_unit_test(a_command_is_written_byte_for_byte),
        cmocka_unit_test(a_ticket_is_written_byte_for_byte),
        cmocka_unit_test(an_ask_means_to_the_script_what_was_meant),
        cmocka_unit_test(a_script_has_the_sha1_by_which_it_is_called),
        cmocka_unit_test(a_look_at_a_job_has_five_keys_and_no_argument),
        cmocka_unit_test(the_whole_script_stands_where_its_sha1_stood),
        cmocka_unit_test(the_longest_command_fits_its_limit),
        cmocka_unit_test(without_room_nothing_is_written),
        cmocka_unit_test(what_was_sent_makes_room),
        cmocka_unit_test(a_handshake_is_written_byte_for_byte),
        cmocka_unit_test(a_reply_is_read_for_what_it_is),
        cmocka_unit_test(a_reply_cut_at_any_byte_is_the_same_reply),
        cmocka_unit_test(resp3_is_no_answer),
        cmocka_unit_test(deep_nesting_ends_at_the_second_level),
        cmocka_unit_test(a_strange_shape_is_marked),
        cmocka_unit_test(a_second_reply_is_seen_behind_the_first),
        cmocka_unit_test(a_reply_leaves_nothing_for_the_next),
        cmocka_unit_test(a_long_text_is_cut),
        cmocka_unit_test(a_long_text_in_an_array_is_cut),
        cmocka_unit_test(a_reader_has_its_buffer_from_the_start),
        cmocka_unit_test(an_ask_takes_what_its_script_says_and_nothing_else),
        cmocka_unit_test(held_tells_score_place_clock_and_whose_it_is),
        cmocka_unit_test(a_grant_tells_the_clock_if_it_is_told_in_full),
        cmocka_unit_test(an_inspection_takes_what_its_script_says_and_nothing_else),
        cmocka_unit_test(an_owner_is_a_prefix_and_32_hex_digits),
        cmocka_unit_test(the_inbox_takes_what_was_subscribed_to_and_nothing_else),
        cmocka_unit_test(a_payload_is_a_grant_a_loss_a_hint_or_hearsay),
        cmocka_unit_test(a_cut_payload_is_hearsay),
        cmocka_unit_test(a_payload_longer_than_what_is_kept_is_hearsay),
        cmocka_unit_test(a_message_leaves_nothing_for_the_next),
        cmocka_unit_test(each_command_takes_its_own_reply_only),
        cmocka_unit_test(an_inspection_and_a_subscription_take_no_plain_reply),
        cmocka_unit_test(a_release_answers_what_its_script_can_say),
        cmocka_unit_test(a_plain_set_tells_no_lease),
        cmocka_unit_test(a_text_with_a_nul_is_not_its_beginning),
        cmocka_unit_test(an_error_is_classified_by_its_first_word),
        cmocka_unit_test(every_class_of_errors_was_met),
        cmocka_unit_test(an_error_from_inside_a_script_is_unwrapped),
        cmocka_unit_test(an_error_of_redis_6s_own_checks_is_unwrapped_too),
        cmocka_unit_test(a_refusal_of_redis_6_inside_a_script_is_one),
        cmocka_unit_test(the_words_of_a_server_are_never_repeated),
        cmocka_unit_test(no_bytes_whatever_do_harm),
        cmocka_unit_test(types_of_a_newer_reader_are_strange),
    };
    watchdog(120);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
