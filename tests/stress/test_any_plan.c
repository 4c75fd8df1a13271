/* Which runs the sweep of stress/any plans, on timelines that are written here. Nothing is played.
 * The lease is 1000 ms. */
#include "stress/any/sweep.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "tests/harness/test.h"

enum { A, PLAN_MAX = 32768 };

/* clang-format off */
#define OBSERVED {.kind = STORY_STEP, .worker = NO_WORKER, .text = OBSERVATION_BEGINS}
#define DOES(what) {.kind = (what), .worker = A}
#define SENDS(command, reply) \
    {.kind = PROXY_FORWARDED, .worker = A, .shape = #command}, \
    {.kind = SERVER_REPLIED, .worker = A, .shape = #command, .type = #reply}
/* clang-format on */
#define POLLS DOES(ASKED_ACQUIRE), SENDS(set, nil), DOES(SAID_BUSY)
#define TAKES_WITH(command) DOES(ASKED_ACQUIRE), SENDS(command, ok), DOES(SAID_ACQUIRED)

#define FOLLOW(name, result, ...) \
    do { \
        struct event events[] = {__VA_ARGS__}; \
        follow(name, result, events, sizeof events / sizeof events[0]); \
    } while (0)

static struct sweep sweep;
static char plan[PLAN_MAX];   /* the names of the runs, each between two newlines */

void pool_add(struct pool *pool, const struct story *story, bool is_of_sweep)
{
    (void)pool;
    assert_true(is_of_sweep);
    size_t length = strlen(plan);
    snprintf(plan + length, sizeof plan - length, "\n%.200s\n", story->name);
}

/* Of the steps, the sweep reads only whether the server refuses a request. */
bool story_compose(struct story *story, const char *name, const char *text)
{
    *story = (struct story){.count = 1};
    snprintf(story->name, sizeof story->name, "%s", name);
    story->steps[0].aim.refusal = strstr(text, "refused") != NULL ? REFUSAL_OOM : REFUSAL_NONE;
    return true;
}

static void begin(void)
{
    static struct pool pool = {.subject.first_lease = 1000 * (int64_t)MS};
    sweep = (struct sweep){.pool = &pool};
    *plan = '\0';
}

static void follow(const char *name, enum result result, struct event *events, size_t count)
{
    struct story story;
    assert_true(strikes_load(&story, name));
    sweep_follow(&sweep, &(struct run){.story = &story,
                                       .timeline = {.servers = 1, .events = events, .count = count},
                                       .result = result});
}

static bool is_planned(const char *part_of_name)
{
    return strstr(plan, part_of_name) != NULL;
}

TEST(a_polling_loop_is_struck_once_and_so_is_the_round_that_wins)
{
    begin();
    FOLLOW("sweep-busy/observe", PASSED, OBSERVED, POLLS, POLLS, TAKES_WITH(set));
    assert_true(is_planned("\nsweep-busy/set/lose-reply/alone\n"));
    assert_false(is_planned("/set.2/"));
    assert_true(is_planned("\nsweep-busy/set.3/delay-request/late\n"));
}

TEST(only_requests_after_the_start_of_the_observation_count)
{
    begin();
    FOLLOW("sweep-handover/observe", PASSED, POLLS, OBSERVED, TAKES_WITH(set));
    assert_true(is_planned("\nsweep-handover/set/delay-reply/late\n"));
    assert_int_equal(sweep.target_count, 2);
}

/* The examination of a lock without a lease ends as skipped. */
TEST(an_observation_counts_even_if_its_run_is_skipped)
{
    begin();
    FOLLOW("sweep-free/observe", SKIPPED, OBSERVED, TAKES_WITH(set));
    assert_true(is_planned("\nsweep-free/set/kill/next\n"));
}

TEST(an_error_can_follow_an_error_but_not_a_lost_message)
{
    begin();
    FOLLOW("sweep-free/evalsha-1234/noscript/alone", PASSED, OBSERVED, TAKES_WITH(eval));
    assert_true(is_planned("\nsweep-free/evalsha-1234/noscript/eval/oom/alone\n"));

    begin();
    FOLLOW("sweep-free/set/lose-reply/alone", PASSED, OBSERVED, TAKES_WITH(eval));
    assert_true(is_planned("\nsweep-free/set/lose-reply/eval/delay-reply/late\n"));
    assert_false(is_planned("/oom/"));
}

TEST(the_path_after_a_second_fault_is_not_struck)
{
    begin();
    FOLLOW("sweep-free/set/oom/eval/oom/alone", PASSED, OBSERVED, TAKES_WITH(get));
    assert_string_equal(plan, "");
}

static void follow_timeout(int64_t ms)
{
    begin();
    FOLLOW(TIMEOUT_RUN, PASSED, DOES(PROXY_STRUCK), OBSERVED, {ms * MS, SAID_ERROR, .worker = A});
    FOLLOW("sweep-free/observe", PASSED, OBSERVED, TAKES_WITH(set));
}

TEST(a_delay_ends_before_a_short_timeout_or_after_a_long_one)
{
    follow_timeout(100);
    assert_true(is_planned("/delay-reply/pause-70\n") && !is_planned("/late-"));
    follow_timeout(2000);
    assert_true(is_planned("/delay-request/late-2300\n") && !is_planned("/pause-"));
}

TEST(a_point_whose_runs_were_skipped_is_reported_as_not_struck)
{
    begin();
    FOLLOW("sweep-free/observe", PASSED, OBSERVED, TAKES_WITH(set));
    FOLLOW("sweep-free/set/delay-request/late", PASSED, OBSERVED);
    FOLLOW("sweep-free/set/delay-reply/late", SKIPPED, OBSERVED);
    sweep_end(&sweep);
    assert_int_equal(sweep.coverage.struck[0], 1);
    assert_string_equal(sweep.coverage.missed, "the reply to sweep-free/set");
}

int main(void)
{
    return run_suite();
}
