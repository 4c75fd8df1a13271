/* The notes that the stress test gives its cases in JUnit and Markdown. */
#include "stress/mutex/report.h"
#include "tests/stress/paper.h"

#include <stdlib.h>
#include <unistd.h>

/* The JUnit report of paper.verdict. The text is valid until the next call. */
static const char *junit(void)
{
    static char text[65536];
    char path[] = "/tmp/dlock-report-XXXXXX";
    assert_int_equal(close(mkstemp(path)), 0);
    assert_true(report_write(&(struct report){.junit = path, .command = ""}, &paper.verdict));
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    (void)fclose(file);
    (void)unlink(path);
    return text;
}

static void assert_reported(const char *words)
{
    if (strstr(junit(), words) == NULL) {
        fail_msg("%s is not in %s", words, junit());
    }
}

TEST(test_a_rule_says_how_many_findings_were_excused)
{
    clear(2, 1);
    hold(0, 10, 20, 6000, 1);
    hold(1, 4000, 5000, 7000, 2);
    write_fault(FAULT_FLUSHALL, -1, 2000, 3000);
    assert_good();
    assert_reported("name=\"holders exclude each other\" time=\"0.000\"><system-out>"
                    "1 finding excused, because a server may have lost locks<");
    assert_reported("name=\"fences grow\" time=\"0.000\"></testcase>");
    hold(0, 8000, 8010, 9000, 3);
    hold(1, 8000, 8020, 9000, 4);
    assert_bad(FINDING_OVERLAP, 1);
    assert_reported("message=\"1 violation; 1 finding excused, because");
}

TEST(test_an_event_that_gave_two_holders_is_a_failed_case_with_the_setting)
{
    clear(2, 1);
    hold(0, 10, 20, 6000, 1);
    hold(1, 4000, 5000, 7000, 2);
    write_change(1, CHANGE_LOSSY_RESTART, FAULT_FLUSHALL, 2000, 3000);
    assert_bad(FINDING_OVERLAP, 1);
    assert_reported("restarted, and lost data\" time=\"0.000\"><failure message=\"explains 1 ");
    assert_reported("set appendonly yes");
}

TEST(test_every_skipped_case_says_why)
{
    clear(1, 1);
    judged();
    paper.verdict.limits[0] = "to see a restart: it needs the right +info";
    paper.verdict.limits[1] = "to see";
    assert_reported("name=\"to see a restart\" time=\"0.000\">"
                    "<skipped message=\"not possible: it needs the right +info\">");
    assert_null(strstr(junit(), "message=\"\""));
}

TEST(test_chosen_faults_that_did_not_happen_are_one_skipped_case)
{
    clear(1, 1);
    write_fault(FAULT_PROXY_CUT, 0, 10, 20);
    judged();
    paper.verdict.chosen[FAULT_PROXY_CUT] = true;
    assert_null(strstr(junit(), "classname=\"faults\""));
    paper.verdict.chosen[FAULT_KILL_MASTER] = paper.verdict.chosen[FAULT_STOP_MASTER] = true;
    assert_reported("<skipped message=\"did not happen in this run: kill-master, stop-master\">");
    memset(paper.verdict.chosen, true, sizeof paper.verdict.chosen);
    assert_reported(", split-quorum\">");
}

int main(void)
{
    return run_suite();
}
