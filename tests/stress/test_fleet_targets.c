/* The targets and the verdict of stress/fleet, on results that are written here. */
#include "stress/fleet/settings.h"

#include <getopt.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "tests/harness/test.h"

#define VERDICT_OF(lost, ...) verdict_of(lost, (char *[]){"fleet", __VA_ARGS__, NULL})

/* All clients of each row come back at once, after they have lost that number of locks. */
static const char *verdict_of(int lost, char **argv)
{
    static char verdict[200];
    struct table table = {0};
    struct score score = {0};
    int argc = 0;
    int status;
    while (argv[argc] != NULL) {
        argc++;
    }
    optind = 0;
    assert_true(settings_read(argc, argv, &table, &status));

    for (int i = 0; i < table.count; i++) {
        score_add(&score, &table.rows[i], &(struct result){.lost = lost});
    }
    FILE *out = fmemopen(verdict, sizeof verdict, "w");
    assert_non_null(out);
    score_print(out, &score);
    fclose(out);
    return verdict;
}

TEST(a_fleet_of_the_users_own_must_not_lose_a_lock)
{
    const char *missed = "verdict: BAD: 0 of 2 targets met\n";
    assert_string_equal(VERDICT_OF(2998, "--clients=3000", "--setup=replica"), missed);
    assert_string_equal(VERDICT_OF(1, "--clients=4000"), missed);
    assert_string_equal(VERDICT_OF(1, "--clients=1000", "--lease=6"), missed);
    assert_string_equal(VERDICT_OF(1, "--kind=busy"), missed);
    assert_string_equal(VERDICT_OF(0, "--clients=4000"), "verdict: good: 2 of 2 targets met\n");
}

TEST(the_verdict_names_the_losses_that_the_table_allows)
{
    assert_string_equal(VERDICT_OF(0, "--fault=stall"), "verdict: good: 10 of 10 targets met\n");
    assert_string_equal(VERDICT_OF(7, "--fault=stall"),
                        "verdict: BAD: 2 of 10 targets met; 14 locks were lost in 2 rows that are "
                        "beyond the limit on purpose\n");
}

int main(void)
{
    return run_suite();
}
