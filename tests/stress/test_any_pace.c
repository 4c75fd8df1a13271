/* What stress/any says about its time, and which results of a kept worker it trusts. */
#include "stress/any/pool/attempt.h"
#include "stress/any/report/progress.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include "tests/harness/test.h"

/* The lines of 45 s in which one run ends each second. */
static const char *progress_of(int planned, bool may_advise, enum plan plan)
{
    static char text[1000];
    struct progress progress = {fmemopen(text, sizeof text, "w"), .may_advise = may_advise};
    progress.plan = plan;
    for (int second = 0; second <= 45; second++) {
        progress_show(&progress, (int64_t)(second + 1) * 1000 * MS, second, planned);
    }
    fclose(progress.out);
    return text;
}

TEST(the_progress_line_estimates_the_time_left)
{
    assert_string_equal(progress_of(90, true, PLAN_IS_WHOLE),
                        "20 of 90 planned runs are done; about 1 min left\n"
                        "40 of 90 planned runs are done; less than 1 min left\n");
}

TEST(the_progress_line_says_what_its_estimate_leaves_out)
{
    assert_string_equal(progress_of(90, true, PLAN_LACKS_SWEEP),
                        "20 of 90 planned runs are done; the sweep is still to come\n"
                        "40 of 90 planned runs are done; the sweep is still to come\n");
    assert_non_null(strstr(progress_of(90, true, PLAN_MAY_GROW), "left; the plan may grow\n"));
    assert_non_null(strstr(progress_of(90, true, PLAN_LACKS_ROUNDS), "left in this round\n"));
}

/* In that run, A sends one request. */
static enum plan plan_after(struct sweep *sweep, const char *name)
{
    struct event events[] = {{.kind = STORY_STEP, .worker = NO_WORKER, .text = OBSERVATION_BEGINS},
                             {.kind = PROXY_FORWARDED, .worker = VICTIM, .shape = "set"}};
    struct story story;
    struct run run = {.story = &story, .timeline = {.servers = 1, .events = events, .count = 2}};
    assert_true(strikes_load(&story, name));
    sweep_follow(sweep, &run);
    return progress_plan(sweep, 1);
}

TEST(the_plan_is_whole_only_after_the_last_run_that_can_add_runs)
{
    struct pool pool = {.subject.first_lease = 1000 * (int64_t)MS};
    struct sweep sweep = {.pool = &pool};
    sweep.skip = "delay-reply,stray-request,lose-request,readonly,busy,loading";
    assert_int_equal(progress_plan(&sweep, 1), PLAN_IS_WHOLE);

    sweep_begin(&sweep, strikes_situation("sweep-free"));
    assert_int_equal(plan_after(&sweep, RENEWAL_RUN), PLAN_LACKS_SWEEP);
    assert_int_equal(plan_after(&sweep, "sweep-free/observe"), PLAN_MAY_GROW);
    assert_int_equal(plan_after(&sweep, "sweep-free/set/oom/alone"), PLAN_IS_WHOLE);
    pool_clear(&pool);

    pool.round = 1;
    assert_int_equal(progress_plan(&sweep, 2), PLAN_LACKS_ROUNDS);
    pool.round = 2;
    assert_int_equal(progress_plan(&sweep, 2), PLAN_IS_WHOLE);
}

TEST(a_long_test_names_the_quicker_one_once)
{
    const char *advice = strstr(progress_of(620, true, PLAN_IS_WHOLE), "--scenario stories");
    assert_true(advice != NULL && strstr(advice, "about 10 min left") != NULL &&
                strstr(advice + 1, "--scenario stories") == NULL);
    assert_null(strstr(progress_of(620, false, PLAN_IS_WHOLE), "--scenario"));
}

TEST(a_kept_worker_proves_only_a_clean_pass_or_two_holders)
{
    const struct event event = {0};
    struct run run = {.timeline.has_used_victim = true, .result = PASSED};
    assert_false(attempt_needs_new_victim(&run));
    run.result = SKIPPED;
    assert_true(attempt_needs_new_victim(&run));
    run.result = PASSED;
    run.timeline.names_old_key = true;
    assert_true(attempt_needs_new_victim(&run));

    run.result = VIOLATION;
    run.ruling.breaches[RULE_OVERLAP] = (struct breach){&event, .grants = {&event, &event}};
    assert_false(attempt_needs_new_victim(&run));
    run.ruling.breaches[RULE_STARVED].event = &event;
    assert_true(attempt_needs_new_victim(&run));
    run.timeline.has_used_victim = false;
    assert_false(attempt_needs_new_victim(&run));
}

TEST(a_lease_that_outlasts_a_timeout_is_a_multiple_of_the_chosen_one)
{
    struct story story;
    assert_true(story_compose(&story, "long", "the lease is at least 6.2 seconds"));
    assert_int_equal(attempt_lease(&story, 1000 * MS, 0), 7000 * MS);
    assert_int_equal(attempt_lease(&story, 1000 * MS, 1), 14000 * MS);
    assert_int_equal(attempt_lease(&story, 9000 * MS, 0), 9000 * MS);
}

int main(void)
{
    return run_suite();
}
