/* Tests in parallel: see side_by_side.h. */
#define _GNU_SOURCE
#include "tests/harness/side_by_side.h"
#include "tests/harness/cleanup.h"
#include "tests/harness/timing.h"

#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

/* A machine that stood still for so long may have cost a test its lease: it is run again. */
enum { SIDES_MAX = 8, SIDE_TRIES = 3, STANDSTILL_MS = 200, POLL_MS = 10 };

struct side {
    pid_t pid;                          /* 0 = free             */
    const struct CMUnitTest *test;
    FILE *output;
    int tries;
    int64_t standstill;                 /* the longest so far   */
};

/* One test, as a group of its own. A process that is told to end tidies up first. */
_Noreturn static void side_body(const struct side *side, pid_t parent)
{
    tidy_prepare();
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent || dup2(fileno(side->output), 1) < 0 ||
        dup2(fileno(side->output), 2) < 0) {
        _exit(98);
    }
    exit(_cmocka_run_group_tests("tests", side->test, 1, NULL, NULL) == 0 ? 0 : 1);
}

static void side_start(struct side *side)
{
    pid_t parent = getpid();
    side->tries++;
    side->standstill = 0;
    side->output = tmpfile();
    (void)fflush(NULL);
    side->pid = side->output != NULL ? fork() : -1;
    if (side->pid == 0) {
        side_body(side, parent);
    }
    if (side->pid < 0) {
        fprintf(stderr, "no file or process for a test: %s\n", strerror(errno));
        exit(1);
    }
}

/* Shows what a test has printed. What does not count begins with a blank: run.sh counts lines. */
static void side_show(FILE *output, bool counts)
{
    char line[512];
    rewind(output);
    while (fgets(line, sizeof line, output) != NULL) {
        printf("%s%s", counts ? "" : "  ", line);
    }
    (void)fclose(output);
    (void)fflush(stdout);
}

/* A test has ended: is it done with? */
static bool side_end(struct side *side, int status, bool *failed)
{
    bool again = status != 0 && side->tries < SIDE_TRIES && side->standstill > STANDSTILL_MS;
    side_show(side->output, !again);
    if (again) {
        printf("  the machine stalled for %lld ms: the test is repeated\n",
               (long long)side->standstill);
        side_start(side);
        return false;
    }
    if (WIFSIGNALED(status)) {
        printf("%s was ended by signal %d\n", side->test->name, WTERMSIG(status));
    }
    if (status != 0 && getenv("CMOCKA_TEST_ABORT") != NULL) {
        exit(1);   /* the tests that still run get SIGTERM */
    }
    *failed = *failed || status != 0;
    side->pid = 0;
    return true;
}

int run_side_by_side(int processes)
{
    size_t count;
    const struct CMUnitTest *tests = tests_choose(&count);
    struct side sides[SIDES_MAX];
    size_t started = 0;
    size_t ended = 0;
    bool failed = false;
    memset(sides, 0, sizeof sides);
    while (ended < count) {
        int64_t before = now_ms();
        int64_t gap = 0;
        for (int i = 0; i < processes && i < SIDES_MAX; i++) {
            int status = 0;
            if (sides[i].pid > 0 && waitpid(sides[i].pid, &status, WNOHANG) == sides[i].pid) {
                ended += side_end(&sides[i], status, &failed) ? 1 : 0;
            }
            if (sides[i].pid == 0 && started < count) {
                memset(&sides[i], 0, sizeof sides[i]);
                sides[i].test = &tests[started++];
                side_start(&sides[i]);
            }
        }
        pause_ms(POLL_MS);
        gap = now_ms() - before - POLL_MS;
        for (int i = 0; i < SIDES_MAX; i++) {
            sides[i].standstill = gap > sides[i].standstill ? gap : sides[i].standstill;
        }
    }
    return failed ? 1 : 0;
}
