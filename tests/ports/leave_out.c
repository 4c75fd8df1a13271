/* Leaves out the tests that DLOCK_LEAVE_OUT names, separated by commas. linux.sh prints their names
 * and the reasons, and links this file with --wrap=_cmocka_run_group_tests. */
#define _GNU_SOURCE
#include "tests/harness/support.h"

__typeof__(_cmocka_run_group_tests) __real__cmocka_run_group_tests, __wrap__cmocka_run_group_tests;

static bool is_left_out(const char *name)
{
    const char *list = getenv("DLOCK_LEAVE_OUT");
    while (list != NULL && *list != '\0') {
        size_t length = strcspn(list, ",");
        if (length == strlen(name) && memcmp(list, name, length) == 0) {
            return true;
        }
        list += length + (list[length] == ',');
    }
    return false;
}

int __wrap__cmocka_run_group_tests(const char *group, const struct CMUnitTest *tests, size_t count,
                                   CMFixtureFunction setup, CMFixtureFunction teardown)
{
    struct CMUnitTest kept[count];
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        if (!is_left_out(tests[i].name)) {
            kept[used++] = tests[i];
        }
    }
    return used > 0 ? __real__cmocka_run_group_tests(group, kept, used, setup, teardown) : 0;
}
