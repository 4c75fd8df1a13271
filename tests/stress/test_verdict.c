/* How the stress test says what it found: the table, the JSON, the picture. */
#define _GNU_SOURCE
#include "stress/shared/judge/picture.h"
#include "tests/stress/paper.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* -------------------------------------------------------------------------- the table, the JSON */

/* The caller frees it. */
static char *written(void (*writes)(FILE *out, const struct verdict *verdict))
{
    char *text = NULL;
    size_t length = 0;
    FILE *out = open_memstream(&text, &length);
    assert_non_null(out);
    writes(out, &paper.verdict);
    assert_int_equal(fclose(out), 0);
    return text;
}

TEST(test_the_table_begins_with_the_verdict)
{
    static const char *const lines[] = {
        "verdict: good: 2 acquisitions, no violation\n", "verdict: BAD: 1 violation\n",
        "verdict: none: nothing was acquired, so nothing is proven\n"};
    for (int i = 0; i < 3; i++) {
        clear(2, 1);
        if (i < 2) {
            hold(0, 10, 20, 30, 1);
            hold(1, 10, i == 0 ? 30 : 29, 40, 2);
        }
        judged();
        char *text = written(verdict_print);
        assert_true(strlen(text) > strlen(lines[i]));
        assert_memory_equal(text, lines[i], strlen(lines[i]));
        free(text);
    }
}

TEST(test_late_timeouts_in_loops_are_counted_and_not_shown_as_one_long_call)
{
    clear(1, 1);
    hold(0, 10, 20, 30, 1);
    uint64_t *calls = paper.history.calls;
    calls[CALL_LOOP_TIMEOUT] = calls[CALL_TIMEOUT] = 100;
    calls[CALL_LOOP_LATE] = 70;
    judged();

    char *text = written(verdict_print);
    assert_non_null(strstr(text, "70 of 100 timeouts in event loops"));
    assert_null(strstr(text, " s to "));
    free(text);
}

TEST(test_the_json_is_one_and_has_its_names)
{
    static const char *const names[] = {
        "\"acquisitions\": 2,",
        "\"overlaps\": 1",
        "\"verdict\": \"bad\"",
        "\"p99\": ",
        "\"unfenced\": {\"writes\": 0, \"lost\": 0, ",
        "\"violations\": 1,",
        "\"flushall\": 0",
        "{\"kind\": \"overlaps\", \"key\": 0, \"process\": 0, \"other\": 1, \"from_us\": 29, "};
    int depth = 0;
    clear(2, 1);
    hold(0, 10, 20, 30, 1);
    hold(1, 10, 29, 40, 2);
    judged();
    char *text = written(verdict_json);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strstr(text, names[i]) == NULL) {
            fail_msg("%s is not in %s", names[i], text);
        }
    }
    for (const char *at = text; *at != 0; at++) {
        depth += (*at == '{' || *at == '[') - (*at == '}' || *at == ']');
        const char *next = at + 1 + strspn(at + 1, " \n");
        assert_true(depth >= 0);
        assert_false(*at == ',' && (*next == '}' || *next == ']' || *next == ',' || *next == 0));
    }
    assert_int_equal(depth, 0);
    free(text);
}

TEST(test_the_examples_are_the_earliest)
{
    clear(2, 1);
    judged();
    for (int i = 0; i < 5 * VERDICT_EXAMPLES; i++) {
        int64_t at = (i * 7) % (5 * VERDICT_EXAMPLES);
        verdict_add(&paper.verdict, &(struct finding){.kind = FINDING_GONE, .from = at, .to = at});
    }
    assert_int_equal(paper.verdict.found[FINDING_GONE], 5 * VERDICT_EXAMPLES);
    for (int i = 0; i < VERDICT_EXAMPLES; i++) {
        assert_int_equal(paper.verdict.examples[FINDING_GONE][i].from, i);
    }
    verdict_add(&paper.verdict, &(struct finding){.kind = FINDING_STUCK, .from = 500000});
    verdict_add(&paper.verdict, &(struct finding){.kind = FINDING_LITTERED, .from = 2000000});
    for (int part = 0; part < VERDICT_PARTS; part++) {
        assert_int_equal(paper.verdict.bad_parts[part],
                         part == 0 || part == VERDICT_PARTS / 2 || part == VERDICT_PARTS - 1);
    }
}

/* Processes 0 and 1 both hold key 0 from 5 ms on, after a change at 2 ms. */
static struct fault_note *overlap_after(enum change_kind kind, int fault)
{
    clear(2, 2);
    hold(0, 10, 20, 6000, 1);
    hold(1, 4000, 5000, 7000, 2);
    return write_change(1, kind, fault, 2000, 3000);
}

static void assert_written(void (*writes)(FILE *out, const struct verdict *verdict),
                           const char *words)
{
    char *text = written(writes);
    if (strstr(text, words) == NULL) {
        fail_msg("%s is not in %s", words, text);
    }
    free(text);
}

TEST(test_a_change_is_named_with_the_findings_that_it_explains)
{
    overlap_after(CHANGE_FAILOVER, FAULT_KILL_MASTER);
    write_change(2, CHANGE_LOSSY_RESTART, FAULT_LOSE_SERVER, 50000, 60000);
    assert_bad(FINDING_OVERLAP, 1);
    assert_written(verdict_print, "0.002 s to 0.003 s: db:6379 became the master in an unplanned "
                                  "failover\n    explains 1 violation: "
                                  "an unplanned failover can lose locks\n");
    assert_written(verdict_print, "counts all replicas\n"
                                  "       1  two processes held the lock at the same time\n");
    assert_written(verdict_print, "restarted, and lost data\n    excuses 0 findings: "
                                  "a server that loses data can lose locks\n");
    assert_written(verdict_json, "\"from_us\": 2000, \"to_us\": 3000, \"excuses\": true, "
                                 "\"explains\": {\"overlaps\": 1}, \"two_holders\": 1, ");
    assert_written(verdict_json, "\"server_event\": 0}");
    assert_int_equal(paper.verdict.faults[FAULT_KILL_MASTER], 0);
    assert_int_equal(paper.verdict.failovers[PLAN_NONE], 1);
}

TEST(test_two_holders_after_a_change_fail_the_run_and_get_advice)
{
    static const struct {
        enum change_kind kind;
        int fault;
        const char *advice;
    } cases[] = {
        {CHANGE_LOSSY_RESTART, FAULT_FLUSHALL, "set appendonly yes"},
        {CHANGE_FLUSH, FAULT_FLUSHALL, "-flushall -flushdb"},
        {CHANGE_LOSS, FAULT_FLUSHALL, "the test did not see why"},
        {CHANGE_FAILOVER, FAULT_KILL_MASTER, "?replicas=N"},
        {CHANGE_FAILOVER, FAULT_FLUSHALL, "had none of the test's data"},
        {CHANGE_PLANNED, FAULT_FAILOVER, "?replicas=N"},
        {CHANGE_EVICTION, FAULT_RESTART_SERVER, "maxmemory-policy to noeviction"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fault_note *note = overlap_after(cases[i].kind, cases[i].fault);
        note->plan = cases[i].kind == CHANGE_PLANNED ? PLAN_UNWARNED : PLAN_NONE;
        assert_bad(FINDING_OVERLAP, 1);
        assert_written(verdict_print, cases[i].advice);
        assert_written(verdict_json, cases[i].advice);

        char text[VERDICT_LINE_MAX];
        verdict_weigh_change(&paper.verdict, 0, text);
        assert_true(strlen(text) < VERDICT_LINE_MAX - 20);   /* room for a larger count */
    }
}

TEST(test_a_change_excuses_a_lost_lock_that_had_no_second_holder)
{
    clear(1, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 5000, 5005, DLOCK_LOST);
    write_change(1, CHANGE_LOSSY_RESTART, FAULT_FLUSHALL, 2000, 3000);
    assert_good();
    assert_written(verdict_print, "excuses 1 finding: ");
    assert_written(verdict_json, "\"two_holders\": 0");
}

TEST(test_a_change_excuses_no_clash_and_no_seat_with_two_holders)
{
    clear(2, 1);
    enter(0, 0, 4000, 5000, 4000 + EXPIRY, 2);
    struct note *clash = write_note(0, NOTE_CLASH, 0, 5001);
    clash->other = 1;
    clash->until = 10 + EXPIRY;
    leave(0, 0, 7000, 7005, DLOCK_OK);
    write_change(1, CHANGE_FLUSH, FAULT_FLUSHALL, 2000, 3000);
    assert_bad(FINDING_CLASH, 1);

    overlap_after(CHANGE_FLUSH, FAULT_FLUSHALL);
    paper.notes[0][1].holders = paper.notes[1][1].holders = 2;
    assert_bad(FINDING_SEAT_TWICE, 1);
    assert_written(verdict_print, "explains 1 violation, and excuses 1 finding: ");
}

/* The observer can take the test's own FLUSHALL for an event, and date it earlier. */
TEST(test_an_ordered_fault_excuses_two_holders_only_if_it_came_before_them)
{
    overlap_after(CHANGE_FLUSH, FAULT_FLUSHALL);
    write_fault(FAULT_FLUSHALL, -1, 2500, 2600);
    assert_good();

    overlap_after(CHANGE_LOSSY_RESTART, FAULT_FLUSHALL);
    write_fault(FAULT_FLUSHALL, -1, 5500, 5600);
    assert_bad(FINDING_OVERLAP, 1);

    overlap_after(CHANGE_LOSSY_RESTART, FAULT_FLUSHALL);
    write_fault(FAULT_FLUSHALL, -1, 1, 5);
    assert_bad(FINDING_OVERLAP, 1);
}

TEST(test_a_change_that_dlock_must_survive_excuses_nothing)
{
    overlap_after(CHANGE_PLANNED, FAULT_FAILOVER)->plan = PLAN_KEPT;
    assert_bad(FINDING_OVERLAP, 1);
    assert_written(verdict_print, "excuses nothing: dlock promises");
    overlap_after(CHANGE_PLANNED, FAULT_FAILOVER)->plan = PLAN_UNWARNED;
    assert_true(judged()->changes[0].excuses);
    overlap_after(CHANGE_FAILOVER, FAULT_KILL_MASTER);
    paper.history.replicated = true;
    assert_bad(FINDING_OVERLAP, 1);
    assert_written(verdict_print, "excuses nothing: all replicas");
    overlap_after(CHANGE_RESTART, FAULT_RESTART_SERVER);
    assert_bad(FINDING_OVERLAP, 1);
    overlap_after(CHANGE_LOSSY_RESTART, FAULT_LOSE_SERVER);
    paper.history.setup = SETUP_QUORUM;
    assert_bad(FINDING_OVERLAP, 1);
}

TEST(test_a_change_explains_nothing_on_another_master)
{
    overlap_after(CHANGE_FAILOVER, FAULT_KILL_MASTER)->spared = 1 << 1;
    assert_int_equal(judged()->changes[0].explains[FINDING_OVERLAP], 1);
    overlap_after(CHANGE_FAILOVER, FAULT_KILL_MASTER)->spared = 1 << 0;
    assert_bad(FINDING_OVERLAP, 1);
    assert_int_equal(paper.verdict.changes[0].explains[FINDING_OVERLAP], 0);
}

static void assert_not_written(void (*writes)(FILE *out, const struct verdict *verdict),
                               const char *words)
{
    char *text = written(writes);
    assert_null(strstr(text, words));
    free(text);
}

TEST(test_a_planned_failover_warns_of_leases_that_are_shorter_than_its_pause)
{
    for (int observed = 0; observed < 2; observed++) {
        struct fault_note *note = overlap_after(CHANGE_PLANNED, FAULT_FAILOVER);
        note->plan = PLAN_KEPT;
        note->change = observed;
        judged();
        assert_written(verdict_print, " leases of 20 ms may expire while dlock pauses");
        assert_written(verdict_print, " use --expiry-ms 4000\n");
        paper.history.expiry_ms = 4000;
        judged();
        assert_not_written(verdict_print, "may expire");
    }
}

/* A run of 40 s with three acquisitions, at these seconds. */
static void acquire_at(int64_t first, int64_t second, int64_t third)
{
    const int64_t seconds[] = {first, second, third};
    clear(3, 1);
    paper.history.ended = 40000000;
    for (int i = 0; i < 3; i++) {
        int64_t at = seconds[i] * 1000000;
        hold(2 - i, at - 10, at, at + 10, (uint64_t)i + 1);
    }
}

TEST(test_a_long_time_without_acquisitions_is_reported)
{
    acquire_at(1, 9, 39);
    write_fault(FAULT_FAILOVER, -1, 7000000, 39000000);
    paper.history.stall_state = "the master did not reply";
    assert_good();
    assert_written(verdict_say, "no violation; but nothing was acquired for 30.0 s\n");
    assert_written(verdict_print, "\nSTALLED, so that time proves nothing\n"
                                  "  nothing was acquired from 9.0 s to 39.0 s\n"
                                  "  the master did not reply\n");
    assert_written(verdict_json, "\"longest_stall_us\": 30000000,");
}

TEST(test_a_stall_at_either_end_of_the_run_is_reported)
{
    acquire_at(1, 2, 9);
    assert_good();
    assert_written(verdict_print, "nothing was acquired from 9.0 s to 40.0 s\n");
    acquire_at(25, 30, 39);
    assert_good();
    assert_written(verdict_print, "nothing was acquired from 0.0 s to 25.0 s\n");
}

TEST(test_a_pause_that_a_failover_or_a_lease_explains_is_no_stall)
{
    acquire_at(10, 20, 30);
    assert_good();
    assert_not_written(verdict_print, "nothing was acquired");
    acquire_at(1, 9, 39);
    paper.history.expiry_ms = 10000;
    assert_good();
    assert_not_written(verdict_print, "nothing was acquired");
}

/* ---------------------------------------------------------------------------------- the picture */

static size_t occurrences(const char *text, const char *what)
{
    size_t count = 0;
    for (text = strstr(text, what); text != NULL; text = strstr(text + 1, what)) {
        count++;
    }
    return count;
}

/* Draws what is on paper; the caller frees the text. */
static char *drawn_with(const struct verdict *verdict)
{
    char path[] = "/tmp/dlock-picture-XXXXXX";
    int file = mkstemp(path);
    assert_true(file >= 0);
    assert_true(picture_write(path, &paper.history, verdict));
    off_t length = lseek(file, 0, SEEK_END);
    char *text = malloc((size_t)length + 1);
    assert_non_null(text);
    assert_int_equal(pread(file, text, (size_t)length, 0), length);
    text[length] = 0;
    close(file);
    unlink(path);
    assert_true(length < 2000000);
    assert_int_equal(strncmp(text, "<svg ", 5), 0);
    assert_string_equal(text + length - 7, "</svg>\n");
    assert_int_equal(occurrences(text, "<text"), occurrences(text, "</text>"));
    assert_int_equal(occurrences(text, "<"), occurrences(text, ">"));
    assert_null(strstr(text, "nan"));
    return text;
}

static char *drawn(void)
{
    return drawn_with(judged());
}

TEST(test_the_picture_shows_the_whole_of_a_short_run)
{
    clear(2, 1);
    hold(0, 10, 20, 30, 1);
    hold(1, 10, 30, 40, 2);
    write_fault(FAULT_STOP_SERVER, -1, 100, 200);
    write_fault(FAULT_KILL_HOLDER, 1, 300, 300);
    char *text = drawn();
    assert_non_null(strstr(text, "The whole run"));
    assert_non_null(strstr(text, "no violation<"));
    assert_non_null(strstr(text, ">stop-server<"));
    assert_non_null(strstr(text, ">kill-holder 1<"));
    free(text);
}

TEST(test_the_picture_is_a_close_up_of_the_first_violation)
{
    clear(4, 2);
    enter(0, 0, 10, 20, 100, 1);   /* an earlier overstay, which is harmless */
    leave(0, 0, 5000, 5005, DLOCK_LOST);
    hold(1, 5010, 5020, 6000, 2);
    hold(3, 5010, 5500, 7000, 3);
    enter(2, 1, 5010, 5020, EXPIRY, 1);
    leave(2, 1, 6000, 6005, DLOCK_OK);
    enter(1, 1, 6010, 6020, EXPIRY, 2);
    leave(1, 1, 6500, 6505, DLOCK_OK);
    write_fault(FAULT_STOP_WAITER, 2, 5000, 6000);
    write_fault(FAULT_STOP_HOLDER, 3, 5600, 5700);
    char *text = drawn();
    const char *title = strstr(text, "The first violation: two processes held the lock");
    assert_non_null(title);
    assert_int_equal(occurrences(text, "class='title'"), 1);
    assert_true(title < strstr(text, ">waiting<") && title < strstr(text, ">acquired<"));
    assert_int_equal(occurrences(text, ">process "), 2);
    assert_non_null(strstr(text, ">process 1<"));
    assert_non_null(strstr(text, ">process 3<"));
    assert_non_null(strstr(text, ">stop-holder 3<"));
    assert_null(strstr(text, "stop-waiter"));
    char *holds = strstr(text, "stroke-width='21.6' d='");
    assert_non_null(holds);
    *strchr(holds, '>') = '\0';
    assert_int_equal(occurrences(holds, "M"), 2);
    free(text);
}

/* The finding names one process, and the other one explains it. */
TEST(test_the_close_up_of_a_lost_lock_shows_who_else_held_it)
{
    clear(3, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 1000, 1005, DLOCK_LOST);
    hold(1, 900, 1002, 1100, 2);
    hold(2, 900, 9000, 9100, 3);
    char *text = drawn();
    assert_non_null(strstr(text, ">process 1<"));
    assert_null(strstr(text, ">process 2<"));
    free(text);
}

TEST(test_the_picture_names_each_change)
{
    for (int kept = 0; kept < 2; kept++) {
        overlap_after(CHANGE_PLANNED, FAULT_FAILOVER)->plan = kept ? PLAN_KEPT : PLAN_SLOW;
        write_change(2, CHANGE_RESTART, FAULT_RESTART_SERVER, 500000, 600000);
        char *text = drawn();
        assert_non_null(strstr(text, ">planned-failover<"));
        assert_non_null(strstr(text, "Event 2, 0.500 s to 0.600 s: db:6379 restarted with its"));
        assert_int_equal(strstr(text, ">explains 1 violation") == NULL, kept);
        free(text);
    }
}

/* The shade on the row of a process that was stopped; the caller frees it. */
static char *shade_of_a_stop(int64_t until, int64_t killed_at)
{
    clear(2, 1);
    hold(0, 10, 20, 300, 1);
    write_fault(FAULT_KILL_HOLDER, 0, killed_at, killed_at);
    write_fault(FAULT_STOP_HOLDER, 0, 100000, until);
    char *text = drawn();
    char *end = NULL;
    const char *legend = strstr(text, "<g transform");
    for (char *at = text; (at = strstr(at, "fill-opacity='0.25'")) != NULL && at < legend; at++) {
        end = at;
    }
    assert_non_null(end);
    *end = 0;
    char *shade = strdup(strrchr(text, '<'));
    assert_non_null(shade);
    free(text);
    return shade;
}

TEST(test_a_stopped_process_is_stopped_until_it_is_killed)
{
    char *killed = shade_of_a_stop(200000, 150000);
    char *to_150 = shade_of_a_stop(150000, 60000);
    char *to_200 = shade_of_a_stop(200000, 60000);
    assert_string_equal(killed, to_150);
    assert_string_not_equal(killed, to_200);
    free(killed);
    free(to_150);
    free(to_200);
}

/* One holds it after the other; if `bad`, one of them comes before the last one has left. */
static void write_long_run(bool bad)
{
    int64_t at = 100;
    clear(PROCESSES, 1);
    for (int i = 0; i < 20000; i++, at += 100) {
        hold(i % PROCESSES, at - 50, bad && i == 10000 ? at - 45 : at, at + 60, (uint64_t)i + 1);
        if (i % 400 == 0) {
            write_fault(FAULT_PROXY_CUT, i / 400 % PROCESSES, at, at);
        }
    }
    paper.history.ended = at;
}

TEST(test_the_picture_shows_what_matters_of_a_long_run)
{
    for (int bad = 0; bad < 2; bad++) {
        write_long_run(bad != 0);
        char *text = drawn();
        assert_null(strstr(text, "The whole run"));
        assert_non_null(strstr(text, ">acquired<"));
        assert_int_equal(strstr(text, "The first violation") != NULL, bad);
        free(text);
    }
}

/* `text` is named in a title and stands at the event. */
static void assert_marked(const char *title, const char *text)
{
    char words[200];
    char *picture = drawn();
    snprintf(words, sizeof words, "%s: %s, at ", title, text);
    assert_non_null(strstr(picture, words));
    char *event = strstr(picture, "class='event'");
    assert_non_null(event);
    snprintf(words, sizeof words, ">%s<", text);
    assert_ptr_equal(strstr(event, words), strchr(event, '>'));
    free(picture);
}

TEST(test_the_picture_says_what_a_loss_of_data_excuses)
{
    static const char title[] = "Not a violation (the server lost a lock)";
    clear(3, 1);
    enter(0, 0, 10, 20, 10 + EXPIRY, 1);
    leave(0, 0, 1000, 1005, DLOCK_LOST);
    write_fault(FAULT_FLUSHALL, -1, 100, 150);
    assert_marked(title, finding_means(FINDING_GONE));
    hold(1, 120, 160, 300, 2);
    assert_marked(title, finding_means(FINDING_OVERLAP));
}

TEST(test_the_picture_shows_a_lock_that_was_free_for_too_long)
{
    clear(2, 1);
    hold(0, 10, 20, 30, 1);
    judged();
    paper.verdict.idleness = (struct idleness){.worst = {400000, 600000, 100000}, .too_long = 2};
    char *text = drawn_with(&paper.verdict);
    assert_non_null(strstr(text, ">verdict: BAD: 2 violations<"));
    assert_non_null(strstr(text, "The worst violation: free for too long, at 0.400 s<"));
    assert_non_null(strstr(text, ">free for too long<"));
    free(text);
}

TEST(test_nothing_makes_a_picture_and_a_path_to_nowhere_makes_none)
{
    clear(2, 1);
    free(drawn());
    assert_false(picture_write("/nowhere/at/all.svg", &paper.history, judged()));
}

int main(void)
{
    return run_suite();
}
