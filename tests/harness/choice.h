/* cmocka, with the choice of one test: if DLOCK_TEST is set, a suite runs only the test of that
 * name, and fails if it has none. */
#ifndef SUPPORT_CHOICE_H
#define SUPPORT_CHOICE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* Returns true if the test is to run. The caller must then run it. */
bool test_is_chosen(const char *name);

/* cmocka's own filter is not enough: with it, a misspelled name passes. */
int run_chosen_tests(const char *group, const struct CMUnitTest *tests, size_t count,
                     CMFixtureFunction setup, CMFixtureFunction teardown);

#undef cmocka_run_group_tests
#define cmocka_run_group_tests(tests, setup, teardown) \
    run_chosen_tests(#tests, tests, sizeof(tests) / sizeof *(tests), setup, teardown)

#endif /* SUPPORT_CHOICE_H */
