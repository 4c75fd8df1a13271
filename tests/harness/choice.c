/* Runs only the test that DLOCK_TEST names: see choice.h. */
#define _GNU_SOURCE
#include "tests/harness/choice.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char chosen[256];   /* empty = all tests */
static bool was_found;
static pid_t suite_process;

/* A suite may have several groups, so only its end shows that none of them had the test. */
static void fail_unless_found(void)
{
    if (!was_found && getpid() == suite_process) {
        fprintf(stderr, "DLOCK_TEST: this suite has no test named '%s'\n", chosen);
        (void)fflush(NULL);
        _exit(2);
    }
}

/* The variable is removed, because the name is not meant for programs that a test starts. */
__attribute__((constructor)) static void read_choice(void)
{
    const char *name = getenv("DLOCK_TEST");
    if (name == NULL || *name == '\0') {
        return;
    }
    (void)snprintf(chosen, sizeof chosen, "%s", name);
    (void)unsetenv("DLOCK_TEST");
    suite_process = getpid();
    (void)atexit(fail_unless_found);
}

bool test_is_chosen(const char *name)
{
    if (chosen[0] != '\0' && strcmp(name, chosen) != 0) {
        return false;
    }
    was_found = true;
    return true;
}

int run_chosen_tests(const char *group, const struct CMUnitTest *tests, size_t count,
                     CMFixtureFunction setup, CMFixtureFunction teardown)
{
    struct CMUnitTest kept[count];
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        if (test_is_chosen(tests[i].name)) {
            kept[used++] = tests[i];
        }
    }
    return used > 0 ? _cmocka_run_group_tests(group, kept, used, setup, teardown) : 0;
}
