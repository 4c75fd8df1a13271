/* The judge of stress/any, on timelines with exact times. The lease is 1000 ms. */
#include "stress/any/judge/causes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "tests/harness/test.h"

enum { A, B, C, D };

/* clang-format off */
#define AT(ms, who, what) {.time = (ms) * MS, .worker = (who), .kind = (what)}
#define FAILS(ms, who, lag_ms) {(ms) * MS, SAID_ERROR, (who), .lag = (lag_ms) * MS}
#define FENCE(ms, who, value) {(ms) * MS, SAID_ACQUIRED, (who), .fenced = true, .fence = (value)}
#define ON(ms, who, what, at) {(ms) * MS, (what), (who), .server = (at), .on_key = true}
#define RUNS(ms, who, sent_ms, what, words, ...) \
    {(ms) * MS, SERVER_RAN, (who), .sent = (sent_ms) * MS, .effect = EFFECT_##what, .key = KEY, \
     .text = words, __VA_ARGS__}
#define EXPIRES(ms) {(ms) * MS, SERVER_EXPIRED, NO_WORKER, .effect = EFFECT_EXPIRES, .key = KEY}
#define HAS(ms, left_ms) {(ms) * MS, SERVER_HAS, NO_WORKER, .left = (left_ms) * MS, .key = KEY}
#define KEY "\"k\""
#define SETS(ms, who, at) RUNS(ms, who, ms, SETS, "\"SET\" \"k\" \"owner\"", .server = (at))
#define DELETES(ms, who, sent_ms) RUNS(ms, who, sent_ms, DELETES, "\"DEL\" \"k\"", )
#define GETS_SLOWLY(ms, who, lag_ms) {(ms) * MS, SAID_ACQUIRED, (who), .lag = (lag_ms) * MS}
#define GOES_ON(ms, who, heard_ms) \
    {(ms) * MS, SAID_ACQUIRED, (who), .in_outage = true, .heard = (heard_ms) * MS}
/* clang-format on */
#define ASKS(ms, who) AT(ms, who, ASKED_ACQUIRE)
#define GETS(ms, who) AT(ms, who, SAID_ACQUIRED)
#define TAKES(ms, who) ASKS(ms, who), GETS((ms) + 1, who)
#define CLAIMS(ms, who) AT(ms, who, ASKED_HELD), AT((ms) + 1, who, SAID_YES)
#define TRIES_TO_FREE(ms, who) AT(ms, who, ASKED_RELEASE), AT((ms) + 1, who, PROXY_FORWARDED)
#define FREES(ms, who) TRIES_TO_FREE(ms, who), DELETES((ms) + 1, who, (ms) + 1)
#define STORES(ms, who) ASKS(ms, who), SETS(ms, who, 0), GETS((ms) + 1, who)
#define B_STORES_TWO ASKS(10, B), SETS(10, B, 0), SETS(10, B, 2), GETS(11, B)

#define REACHES(ms, who, at) ON(ms, who, PROXY_FORWARDED, at), ON(ms, who, SERVER_REPLIED, at)
#define JUMPS(ms, at) AT(ms, NO_WORKER, STORY_FAULT), ON(ms, NO_WORKER, SERVER_FORGOT, at)
#define EMPTIES(ms, at) ON(ms, NO_WORKER, SERVER_EMPTIED, at)
#define A_HAS_TWO ASKS(0, A), REACHES(1, A, 0), REACHES(1, A, 1), GETS(2, A)
#define A_HAS_THREE A_HAS_TWO, REACHES(3, A, 2)

#define FINDS(...) FINDS_ON(1, __VA_ARGS__)
#define FINDS_ON(servers, expected, ...) \
    do { \
        struct event events[] = {__VA_ARGS__}; \
        size_t count = sizeof events / sizeof events[0]; \
        assert_string_equal(findings(servers, events, count), expected); \
    } while (0)

static struct ruling ruling;   /* of the last timeline */

static const char *findings(int servers, struct event *events, size_t count)
{
    static char text[TEXT_MAX];
    struct timeline timeline = {servers, .lease = 1000 * MS, .events = events, .count = count,
                                .uses_redis = true};
    judge_timeline(&timeline, &ruling);
    causes_explain(&timeline, &ruling);
    int length = sprintf(text, "%s", ruling.doubt != NULL ? "doubt" : "");
    for (int rule = 0; rule < RULES; rule++) {
        if (ruling.breaches[rule].event != NULL) {
            length += sprintf(text + length, "%s", judge_rules[rule].name);
        }
    }
    return text;
}

/* Both texts are parts. A remedy of NULL means that there must be none. */
static void assert_explained(enum rule rule, const char *facts, const char *remedy)
{
    const struct breach *breach = &ruling.breaches[rule];
    if (strstr(breach->facts, facts) == NULL) {
        fail_msg("the facts are: %s", breach->facts);
    }
    assert_int_equal(breach->remedy != NULL, remedy != NULL);
    assert_true(remedy == NULL || strstr(breach->remedy, remedy) != NULL);
}

TEST(the_tolerance_is_fixed)
{
    FINDS("overlap", TAKES(0, A), TAKES(978, B));
    FINDS("", TAKES(0, A), TAKES(979, B));
}

TEST(a_hold_ends_with_a_release_a_death_or_a_notice)
{
    FINDS("", TAKES(0, A), FREES(600, A), TAKES(700, B));
    FINDS("", TAKES(0, A), AT(600, A, WORKER_KILLED), TAKES(700, B));
    FINDS("", TAKES(0, A), AT(600, A, SAID_LOST_KEY), TAKES(700, B));
}

/* The lock of flock(1) ends with its process, which can be before the judge sees the exit. */
TEST(a_worker_that_exits_is_sure_to_hold_only_until_its_last_line)
{
    FINDS("", TAKES(0, A), TAKES(100, B), AT(200, A, WORKER_EXITED));
    FINDS("overlap", TAKES(0, A), TAKES(100, B), AT(150, A, SAID_OTHER), AT(200, A, WORKER_EXITED));
    FINDS("overlap", TAKES(0, A), TAKES(100, B), AT(200, B, WORKER_EXITED));
}

TEST(a_lease_counts_from_the_first_request)
{
    FINDS("overlap", ASKS(0, A), AT(500, A, PROXY_FORWARDED), GETS(501, A), TAKES(1200, B));
    FINDS("", ASKS(0, A), AT(1, A, PROXY_FORWARDED), AT(500, A, PROXY_FORWARDED), GETS(501, A),
          TAKES(1200, B));
}

TEST(the_lease_of_a_waiter_counts_from_the_hold_before_it)
{
    FINDS("overlap", TAKES(0, A), ASKS(2, B), FREES(900, A), GETS(902, B), TAKES(1500, C));
}

TEST(a_late_claim_counts_only_if_the_library_could_know)
{
    FINDS("", ASKS(0, A), TAKES(1100, B), GETS(1200, A));
    FINDS("expired", ASKS(0, A), TAKES(1100, B), AT(1199, A, PROXY_DELIVERED), GETS(1200, A));
    FINDS("", TAKES(0, A), AT(900, A, ASKED_HELD), TAKES(1100, B), AT(1200, A, SAID_YES));
    FINDS("expiredstale-hold", TAKES(0, A), TAKES(1100, B), AT(1199, A, ASKED_HELD),
          AT(1200, A, SAID_YES));
}

TEST(a_hold_is_over_for_good_once_another_worker_has_acquired)
{
    FINDS("stale-hold", TAKES(0, A), TAKES(1100, B), FREES(1200, B), CLAIMS(9000, A));
    FINDS("stale-hold", TAKES(0, A), TAKES(1100, B), CLAIMS(9000, A));
    FINDS("", TAKES(0, A), ASKS(2, B), CLAIMS(9000, A));
    FINDS("", TAKES(0, A), TAKES(1100, B), FREES(1200, B), FREES(1300, A), TAKES(1400, A),
          CLAIMS(1500, A));
}

TEST(a_holder_is_not_stale_for_a_grant_that_it_cannot_know_of)
{
    FINDS("", ASKS(0, B), TAKES(1100, A), GETS(2500, B), CLAIMS(2600, A));
    FINDS("", TAKES(0, A), AT(1500, NO_WORKER, SERVER_FORGOT), TAKES(1600, B), FREES(1700, B),
          CLAIMS(1800, A));
    FINDS("overlap", TAKES(0, A), TAKES(100, B), FREES(200, B), CLAIMS(300, A));
}

TEST(an_overlap_after_a_late_release_is_blamed_on_it)
{
    FINDS("foreign-release", STORES(0, A), STORES(1100, B), FREES(1200, A), STORES(1300, C),
          CLAIMS(1400, B));
    assert_explained(RULE_FOREIGN_RELEASE, "B's key was removed at 1.201; A sent",
                     "delete in one script");
}

TEST(a_release_that_cannot_have_freed_the_holder_is_not_blamed)
{
    FINDS("overlap", STORES(0, A), STORES(1100, B), TRIES_TO_FREE(1200, A), TAKES(1300, C));
    FINDS("overlap", STORES(0, A), STORES(1100, B), TRIES_TO_FREE(1200, A),
          RUNS(1201, A, 1201, DELETES, "\"DEL\" \"other\"", ), TAKES(1300, C));
    FINDS("overlap", STORES(0, A), STORES(1100, B), TRIES_TO_FREE(1200, A),
          RUNS(1201, A, 1201, REMOVES, "\"ZREM\" \"k\" \"a\"", ), TAKES(1300, C));

    /* A's grant is false, and B's release has deleted only B's own key. */
    FINDS("overlap", ASKS(0, A), STORES(1, B), AT(10, B, ASKED_RELEASE), GETS(11, A),
          DELETES(12, B, 12), STORES(20, B), CLAIMS(30, A));
    assert_explained(RULE_OVERLAP, "A's acquire stored nothing", NULL);

    /* B has overwritten A's key, so its release deletes its own. */
    FINDS("overlap", STORES(0, A), STORES(100, B), FREES(200, B), STORES(300, C));
    assert_explained(RULE_OVERLAP, "A's key was overwritten at 0.100", "one atomic command");
}

TEST(a_release_that_is_held_back_counts_when_it_arrives)
{
    FINDS("foreign-release", STORES(0, A), TRIES_TO_FREE(2, A), FAILS(4, A, 0), ASKS(5, A),
          STORES(1100, B), DELETES(1200, A, 3), STORES(1300, C));
    FINDS("foreign-release", STORES(0, A), TRIES_TO_FREE(2, A), FAILS(4, A, 0), STORES(1100, A),
          DELETES(1200, A, 3), STORES(1300, B));
}

TEST(a_late_clean_up_is_a_release_but_a_takeover_is_not)
{
    FINDS("foreign-release", ASKS(0, A), SETS(50, A, 0), GETS(51, A),
          RUNS(60, A, 2, NONE, "\"EVAL\" \"k\" \"owner\"", ),
          RUNS(60, A, 2, DELETES, "\"DEL\" \"k\"", .scripted = true), STORES(70, B));
    assert_explained(RULE_FOREIGN_RELEASE, "A sent that at 0.002, while acquiring", "new owner");

    FINDS("overlap", STORES(0, A), ASKS(10, B), DELETES(11, B, 11), SETS(12, B, 0), GETS(13, B));
    assert_explained(RULE_OVERLAP, "removed at 0.011; B sent", NULL);
}

TEST(a_further_key_of_the_lock_does_not_hide_a_release)
{
#define NOTES(ms, who) \
    {(ms) * MS, SERVER_RAN, (who), .sent = (ms) * MS, .effect = EFFECT_SETS, .key = "\"n\""}
    FINDS("foreign-release", STORES(0, A), ASKS(1100, B), NOTES(1100, B), SETS(1100, B, 0),
          GETS(1101, B), NOTES(1150, C), FREES(1200, A), STORES(1300, C));
}

TEST(a_key_that_a_server_has_lost_was_not_overwritten)
{
    FINDS_ON(3, "empty-vote", ASKS(0, A), SETS(1, A, 0), SETS(1, A, 1), GETS(2, A), EMPTIES(5, 0),
             B_STORES_TWO);
    assert_explained(RULE_EMPTY_VOTE, "was on server 1, which lost", "uptime");
}

TEST(a_key_that_expires_early_is_the_cause)
{
    FINDS("overlap", STORES(0, A), EXPIRES(500), STORES(510, B));
    assert_explained(RULE_OVERLAP, "had expired by 0.500", "whole lease");
}

TEST(a_clock_is_blamed_only_if_the_lock_worked_before_it_jumped)
{
    FINDS("client-clock", AT(0, B, WORKER_SHIFTED), STORES(1, A), STORES(10, B));
    FINDS("overlap", TAKES(0, A), TAKES(10, B), AT(20, B, WORKER_SHIFTED), TAKES(30, C));
}

TEST(a_claim_in_an_outage_needs_a_grant)
{
    FINDS("fail-open", ASKS(0, A), GOES_ON(9000, A, 0));
    assert_explained(RULE_FAIL_OPEN, "went on after 9.000 s", "--accept fail-open");
    FINDS("fail-open", ASKS(0, A), GOES_ON(50, A, 2), STORES(60, D));
    FINDS("fail-open", ASKS(0, A), SETS(3, A, 0), GOES_ON(50, A, 2));
    FINDS("fail-open", STORES(0, A), ASKS(2, B), RUNS(3, B, 3, ADDS, "", ), GOES_ON(2000, B, 4));
}

TEST(a_grant_before_the_outage_counts)
{
    FINDS("", ASKS(0, A), SETS(1, A, 0), GOES_ON(50, A, 2), STORES(2000, D));
    FINDS("", ASKS(0, A), SETS(1, A, 0), FAILS(2, A, 0), ASKS(3, A), GOES_ON(50, A, 4),
          STORES(2000, D));
    FINDS("", STORES(0, A), ASKS(2, B), FREES(5, A), GOES_ON(50, B, 7), STORES(2000, D));

    /* The library has turned the notifications off. */
    FINDS("", ASKS(0, A), GOES_ON(50, A, 2), TAKES(2000, D));
}

TEST(a_reentry_needs_no_grant_while_its_key_exists)
{
    FINDS("", STORES(0, A), TRIES_TO_FREE(2, A), ASKS(5, A), GOES_ON(6, A, 0), TRIES_TO_FREE(7, A),
          ASKS(9, A), GOES_ON(10, A, 0));
    FINDS("fail-open", STORES(0, A), FREES(2, A), ASKS(5, A), GOES_ON(6, A, 0));
}

TEST(a_lock_without_redis_needs_no_grant)
{
    struct event events[] = {ASKS(0, A), GOES_ON(1, A, 0)};
    judge_timeline(&(struct timeline){1, .lease = 1000 * MS, .events = events, .count = 2},
                   &ruling);
    assert_null(ruling.breaches[RULE_FAIL_OPEN].event);
}

TEST(fail_open_covers_its_consequences_and_no_other_bug)
{
    FINDS("fail-open", ASKS(0, A), GOES_ON(1, A, 0), STORES(10, B), CLAIMS(20, A));
    FINDS("overlapfail-open", ASKS(0, A), GOES_ON(1, A, 0), STORES(10, B), TAKES(20, C));
}

/* B hears a refusal while no worker is sure to hold the lock, and then loses its server. */
#define B_GOES_ON_UNNOTICED STORES(0, A), ASKS(2, B), FREES(5, A), STORES(10, C), GOES_ON(50, B, 7)

TEST(a_second_holder_shows_that_a_claim_in_an_outage_had_no_grant)
{
    FINDS("fail-open", B_GOES_ON_UNNOTICED);
    FINDS("fail-open", STORES(0, A), ASKS(2, B), FREES(5, A), GOES_ON(50, B, 7), STORES(60, C));
    assert_explained(RULE_FAIL_OPEN, "B could use no server", "--accept fail-open");

    /* The release has written only to a key that wakes waiters. */
    FINDS("fail-open", STORES(0, A), ASKS(2, B), FREES(5, A),
          {6 * MS, SERVER_RAN, A, .sent = 6 * MS, .effect = EFFECT_ADDS, .key = "\"wake\""},
          GOES_ON(50, B, 7), STORES(60, C));

    /* The key of A's earlier attempt has expired before this call. */
    FINDS("fail-open", ASKS(0, A), SETS(1, A, 0), EXPIRES(1001), FAILS(1100, A, 0), ASKS(1200, A),
          GOES_ON(1210, A, 1205), STORES(1220, B));

    /* The release of A's first hold was lost, so its second claim looks like a re-entry. */
    FINDS("fail-open", STORES(0, A), TRIES_TO_FREE(2, A), ASKS(900, A), GOES_ON(901, A, 0),
          EXPIRES(1000), STORES(1010, B));
}

TEST(on_a_quorum_only_a_majority_can_have_granted_such_a_claim)
{
    FINDS_ON(3, "fail-open", ASKS(0, A), SETS(1, A, 1), GOES_ON(5, A, 2), B_STORES_TWO);
    FINDS_ON(3, "overlap", ASKS(0, A), SETS(1, A, 1), GETS(5, A), B_STORES_TWO);
    FINDS_ON(3, "overlap", ASKS(0, A), SETS(1, A, 0), SETS(1, A, 1), GOES_ON(5, A, 2),
             B_STORES_TWO);
}

TEST(such_a_claim_causes_no_finding_of_another_kind)
{
    FINDS("fail-open", B_GOES_ON_UNNOTICED, CLAIMS(60, C), FREES(70, C), STORES(2000, A),
          CLAIMS(2100, B));
    assert_true(ruling.failed_open[B]);

    /* A has renewed its lock. */
    FINDS("fail-open", STORES(0, A), RUNS(900, A, 900, TIMES, "", ), ASKS(1100, B),
          RUNS(1200, A, 1200, TIMES, "", ), GOES_ON(1300, B, 1250), CLAIMS(1400, A));
}

TEST(an_outage_does_not_turn_another_bug_into_fail_open)
{
    FINDS("overlapfail-open", B_GOES_ON_UNNOTICED, TAKES(60, A));
    FINDS("overlap", ASKS(0, A), SETS(1, A, 0), GOES_ON(50, A, 2), STORES(60, B));

    /* A hands the lock over to B. */
#define B_INHERITS STORES(0, A), ASKS(2, B), TRIES_TO_FREE(5, A), SETS(6, A, 0), GOES_ON(50, B, 7)
    FINDS("overlap", B_INHERITS, STORES(60, C));
    FINDS("data-loss", B_INHERITS, EMPTIES(55, 0), STORES(60, C));

    /* A has re-entered, and B overwrites its key, or ignores it. */
#define A_REENTERS STORES(0, A), TRIES_TO_FREE(2, A), ASKS(5, A), GOES_ON(6, A, 0)
    FINDS("overlap", A_REENTERS, STORES(60, B));
    FINDS("overlap", A_REENTERS, TAKES(60, B));
}

#define DIES_WITH(early_ms, late_ms) \
    STORES(0, A), RUNS(1500, A, 1500, TIMES, "", ), HAS(2000, early_ms), \
        AT(8000, A, WORKER_KILLED), HAS(8000, late_ms), ASKS(8001, D)

TEST(the_time_that_a_lock_has_left_must_not_grow)
{
    FINDS("stuck", DIES_WITH(1500, 3001), GETS(11002, D));
    assert_explained(RULE_STUCK, "1.500 s left at 2.000, and 3.001 s at 8.000", "not add to it");
    FINDS("", DIES_WITH(1500, 3000), GETS(11002, D));

    /* That key has not kept D out. */
    FINDS("", DIES_WITH(1500, 9000), GETS(9000, D));
}

/* Its client may have computed the deadline before the delay. */
TEST(the_lease_of_a_delayed_acquire_counts_from_the_call)
{
    FINDS("", TAKES(0, C), ASKS(2, A), AT(3, A, PROXY_HELD_BACK), FREES(500, C),
          AT(510, A, PROXY_ARRIVED), GETS(511, A), TAKES(1010, B));
    FINDS("overlap", TAKES(0, C), ASKS(2, A), AT(3, A, PROXY_HELD_BACK), FREES(500, C),
          AT(510, A, PROXY_ARRIVED), GETS(511, A), TAKES(900, B));
}

TEST(a_long_wait_after_the_delay_begins_a_new_lease)
{
    FINDS("overlap", TAKES(0, A), ASKS(2, B), AT(3, B, PROXY_STRUCK), AT(4, B, PROXY_DELIVERED),
          GETS(1010, B), TAKES(1500, C));
}

TEST(a_stall_before_the_request_may_have_used_up_the_end_of_a_lease)
{
    FINDS("doubt", ASKS(0, A), AT(200, A, PROXY_FORWARDED), GETS_SLOWLY(201, A, 200),
          TAKES(1010, B));
    FINDS("overlap", ASKS(0, A), AT(200, A, PROXY_FORWARDED), GETS_SLOWLY(201, A, 200),
          TAKES(900, B));
}

TEST(a_check_whose_reply_was_delayed_tells_the_truth_of_its_time)
{
    FINDS("", TAKES(0, A), AT(2, A, ASKED_HELD), TAKES(1100, B), AT(1199, A, PROXY_DELIVERED),
          AT(1200, A, SAID_YES));
}

TEST(a_worker_that_only_fails_is_neither_starved_nor_stuck)
{
    FINDS("no-recovery", ASKS(0, D), FAILS(1, D, 0), ASKS(2, D), FAILS(3, D, 0), ASKS(4, D),
          FAILS(5, D, 0), AT(7000, D, WORKER_UNSERVED));
    FINDS("stuck", ASKS(0, D), FAILS(1, D, 0), ASKS(2, D), FAILS(3, D, 0), ASKS(4, D),
          AT(5, D, SAID_BUSY), AT(7000, D, WORKER_UNSERVED));
}

#define B_FAILS_TWICE ASKS(0, B), FAILS(1, B, 0), ASKS(2, B), FAILS(3, B, 0)
#define B_STARVES AT(7000, B, WORKER_UNSERVED), TAKES(7001, D)

TEST(a_worker_that_waits_after_its_failures_has_recovered)
{
    FINDS("starved", B_FAILS_TWICE, ASKS(4, B), FAILS(5, B, 0), ASKS(6, B), B_STARVES);
    assert_explained(RULE_STARVED, "B hangs in its call of 0.006", NULL);
    FINDS("starved", B_FAILS_TWICE, ASKS(6000, B), REACHES(6001, B, 0), FAILS(6900, B, 0),
          HAS(7000, 500), B_STARVES);
}

TEST(a_wait_in_vain_is_explained_by_the_last_write)
{
    FINDS("stuck", STORES(0, A), ASKS(2, D), REACHES(6990, D, 0), HAS(7000, -1),
          AT(7000, D, WORKER_UNSERVED));
    assert_explained(RULE_STUCK, "last written at 0.000; A sent", "Set the expiry in");
}

/* clang-format off */
#define A_STORES_WITH_FENCE \
    ASKS(0, A), SETS(0, A, 0), {0, SERVER_RAN, A, .effect = EFFECT_ADDS, .key = "\"f\""}, GETS(1, A)
#define HAS_FENCE {7000 * MS, SERVER_HAS, NO_WORKER, .left = 90000 * MS, .key = "\"f\""}
/* clang-format on */
#define D_GIVES_UP AT(7000, D, WORKER_UNSERVED)
#define COUNTS(ms) RUNS(ms, A, ms, ADDS, "\"hincrby\" \"k\"", )

TEST(a_lease_that_is_longer_than_asked_for_is_named)
{
    FINDS("stuck", STORES(0, A), ASKS(2, D), REACHES(6990, D, 0), HAS(7000, 990000), D_GIVES_UP);
    assert_explained(RULE_STUCK, "stored for 997 s", "--patience-ms");
    FINDS("stuck", A_STORES_WITH_FENCE, ASKS(2, D), HAS_FENCE, HAS(7000, 23000), D_GIVES_UP);
    assert_explained(RULE_STUCK, "\"k\" was stored for 30 s", "--patience-ms");
}

TEST(a_free_lock_is_not_stuck)
{
    FINDS("starved", STORES(0, A), FREES(2, A), ASKS(4, D), D_GIVES_UP);
    FINDS("starved", A_STORES_WITH_FENCE, FREES(2, A), ASKS(4, D), HAS_FENCE, D_GIVES_UP);
    assert_explained(RULE_STARVED, "D hangs", NULL);
    FINDS("stuck", A_STORES_WITH_FENCE, FREES(2, A), ASKS(4, D), REACHES(6990, D, 0), HAS_FENCE,
          D_GIVES_UP);
}

TEST(a_leaked_count_is_named)
{
    FINDS("starved", ASKS(0, A), COUNTS(1), FAILS(2, A, 0), ASKS(3, A), COUNTS(4), GETS(5, A),
          AT(6, A, ASKED_RELEASE), COUNTS(7), ASKS(8, D), HAS(600, 400),
          AT(600, D, WORKER_KEPT_OUT));
    assert_explained(RULE_STARVED, "a count has leaked: 2 acquires of A", "Count re-entries");
    FINDS("starved", ASKS(3, A), COUNTS(4), COUNTS(4), GETS(5, A), AT(6, A, ASKED_RELEASE),
          COUNTS(7), ASKS(8, D), HAS(600, 400), AT(600, D, WORKER_KEPT_OUT));
    assert_explained(RULE_STARVED, "last written", NULL);
}

TEST(a_holder_that_steps_down_is_told_to_say_so)
{
    FINDS("overlap", STORES(0, A), DELETES(300, A, 300), STORES(400, B));
    assert_explained(RULE_OVERLAP, "as a holder", "lost KEY");
}

TEST(lost_data_excuses_only_the_leases_before_it)
{
    FINDS("data-loss", TAKES(0, A), AT(5, NO_WORKER, SERVER_FORGOT), TAKES(10, B));
    FINDS("overlap", AT(5, NO_WORKER, SERVER_FORGOT), TAKES(6, A), TAKES(10, B));
}

TEST(busy_and_error_must_not_be_confused)
{
    FINDS("false-busy", ASKS(0, A), AT(1, A, SAID_BUSY));
    FINDS("", ASKS(0, A), FAILS(1, A, 0), ASKS(2, A), AT(3, A, SAID_BUSY));
    FINDS("false-error", TAKES(0, A), ASKS(2, B), FAILS(500, B, 10));
    FINDS("doubt", TAKES(0, A), ASKS(2, B), FAILS(500, B, 400));
    FINDS("", TAKES(0, A), AT(2, NO_WORKER, STORY_FAULT), ASKS(3, B), FAILS(500, B, 10));
}

TEST(the_last_worker_tells_starved_from_stuck)
{
    FINDS("", AT(0, B, WORKER_UNSERVED));
    FINDS("starved", AT(0, B, WORKER_UNSERVED), TAKES(1, D));
    FINDS("stuck", AT(0, B, WORKER_UNSERVED), AT(7000, D, WORKER_UNSERVED));
}

TEST(old_fences_and_false_losses_are_noted)
{
    FINDS("old-fence", ASKS(0, A), FENCE(1, A, 7), FREES(2, A), ASKS(4, B), FENCE(5, B, 7));
    FINDS("", ASKS(0, A), FENCE(1, A, 7), FREES(2, A), ASKS(4, B), FENCE(5, B, 8));
    FINDS("false-lost", TAKES(0, A), FREES(2, A), AT(4, A, SAID_LOST));
    FINDS("", TAKES(0, A), AT(2, A, ASKED_RELEASE), AT(1100, A, SAID_LOST));
}

TEST(a_loss_through_a_stray_release_is_not_false)
{
    FINDS("", STORES(0, A), FREES(2, A), STORES(5, A), DELETES(8, A, 3), TRIES_TO_FREE(10, A),
          AT(12, A, SAID_LOST));
    FINDS("false-lost", STORES(0, A), FREES(2, A), AT(4, A, SAID_LOST));
}

TEST(a_quorum_is_excused_only_if_the_losses_free_a_majority)
{
    FINDS_ON(3, "overlap", A_HAS_THREE, JUMPS(5, 0), TAKES(10, B));
    FINDS_ON(3, "overlap", A_HAS_THREE, ASKS(4, B), JUMPS(5, 0), GETS(10, B));
    FINDS_ON(3, "data-loss", A_HAS_THREE, JUMPS(5, 0), JUMPS(5, 1), TAKES(10, B));
    FINDS_ON(3, "data-loss", A_HAS_TWO, JUMPS(5, 0), TAKES(10, B));
    FINDS_ON(3, "overlap", A_HAS_TWO, JUMPS(5, 2), TAKES(10, B));
    FINDS_ON(5, "data-loss", A_HAS_THREE, JUMPS(5, 0), TAKES(10, B));
    FINDS_ON(4, "overlap", TAKES(0, A), JUMPS(5, 0), TAKES(10, B));
}

TEST(a_server_that_may_have_refused_does_not_count_for_the_holder)
{
    FINDS_ON(3, "data-loss", ON(0, C, PROXY_FORWARDED, 2), A_HAS_THREE, JUMPS(5, 0), TAKES(10, B));
    FINDS_ON(3, "data-loss", ON(0, NO_WORKER, SERVER_FULL, 2), A_HAS_THREE, JUMPS(5, 0),
             TAKES(10, B));
    FINDS_ON(3, "doubtdata-loss", A_HAS_TWO, ON(3, A, PROXY_FORWARDED, 2), JUMPS(5, 0),
             TAKES(10, B));
}

TEST(only_a_quorum_can_survive_a_restart_without_data)
{
    FINDS("data-loss", TAKES(0, A), EMPTIES(5, 0), TAKES(10, B));
    FINDS_ON(3, "empty-vote", A_HAS_TWO, EMPTIES(5, 0), B_STORES_TWO);
    FINDS_ON(3, "empty-vote", A_HAS_THREE, EMPTIES(5, 0), JUMPS(5, 2), B_STORES_TWO);
    FINDS_ON(3, "overlap", A_HAS_THREE, EMPTIES(5, 0), TAKES(10, B));
}

TEST(a_restart_is_blamed_only_if_that_server_was_counted_blindly)
{
    FINDS_ON(3, "overlap", A_HAS_TWO, EMPTIES(5, 0), STORES(10, B));
    assert_explained(RULE_OVERLAP, "B's acquire stored a key on 1 of 3 servers", NULL);
    FINDS_ON(3, "overlap", A_HAS_TWO, EMPTIES(5, 0), RUNS(6, B, 6, NONE, "\"info\" \"server\"", ),
             B_STORES_TWO);
    FINDS_ON(3, "empty-vote", A_HAS_TWO, RUNS(4, B, 4, NONE, "\"info\" \"server\"", ),
             EMPTIES(5, 0), B_STORES_TWO);
}

TEST(a_late_minority_counts_only_if_the_library_waited_for_it)
{
    FINDS_ON(3, "", ASKS(0, A), TAKES(1100, B), ON(1199, A, PROXY_DELIVERED, 0), GETS(1200, A));
    FINDS_ON(3, "expired", ASKS(0, A), TAKES(1100, B), AT(1199, A, WORKER_ASLEEP), GETS(1200, A));
    FINDS_ON(3, "expired", ASKS(0, A), TAKES(1100, B), ON(1199, A, PROXY_DELIVERED, 0),
             ON(1199, A, PROXY_DELIVERED, 1), GETS(1200, A));
}

TEST(a_lease_on_a_quorum_can_begin_during_the_hold_before_it)
{
    FINDS_ON(3, "", TAKES(0, A), ASKS(2, B), REACHES(400, B, 0), FREES(900, A), REACHES(902, B, 1),
             GETS(903, B), TAKES(1500, C));
    FINDS_ON(3, "overlap", TAKES(0, A), ASKS(2, B), REACHES(400, B, 0), REACHES(800, B, 0),
             FREES(900, A), REACHES(902, B, 1), GETS(903, B), TAKES(1500, C));
}

int main(void)
{
    return run_suite();
}
