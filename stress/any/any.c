/* any - tests any lock, in any language, under chosen faults. docs/any-lock.md is its manual.
 *
 * A scenario (scenarios.c) is parsed (story.c) into steps (steps.c). They are played on a stage
 * (stage.c) that has servers (backend.c), workers (worker.c), and proxies between them (gate.c).
 * All of these write to a timeline, which is then judged (judge.c) and printed (report.c). */
#include "stress/any/report.h"
#include "stress/any/scenarios.h"
#include "stress/any/story.h"
#include "stress/shared/program/program.h"
#include "tests/harness/proxy/relay.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

enum { STORIES_MAX = 100, PROBE_MIN = 100 * MS };

static struct {
    const char *lock;
    const char *scenario;
    const char *accept;
    int64_t servers;
    int64_t lease_ms;
    int64_t patience_ms;
    int64_t attempts;
    int64_t rounds;
    struct report_options report;
} settings = {.servers = 1, .lease_ms = 1000, .patience_ms = 5000, .attempts = 4, .rounds = 1};

static struct story stories[STORIES_MAX];
static int story_count;

static const char usage[] =
    "usage: any --lock COMMAND [OPTION...]\n"
    "       make stress-any LOCK=COMMAND [STRESS_FLAGS='OPTION...']\n"
    "\n"
    "Tests a lock under faults. COMMAND is a worker: it gets a private server in REDIS_URL, reads\n"
    "commands from standard input, and answers each in one line.\n"
    "The manual is " MANUAL ".\n"
    "\n"
    "  (at its start)         ready NAME VERSION\n"
    "  acquire KEY LEASE_MS   acquired [FENCE] | busy | error WHY\n"
    "  release KEY            released | lost | done | error WHY\n"
    "  held KEY               yes | no | unknown\n"
    "  (at any time)          lost KEY\n"
    "\n"
    "  --quorum N           test a Redlock on the 3 to 9 independent servers in REDIS_URLS\n"
    "  --scenario NAME,...  run only these scenarios, or the stories in these files\n"
    "  --accept KIND,...    report these kinds of violation, such as expired, but do not fail\n"
    "  --list               list the scenarios\n"
    "  --steps              list the steps that a story can use\n"
    "  --lease-ms N         the lease (1000)\n"
    "  --patience-ms N      how long a worker may take, beyond two leases (5000)\n"
    "  --attempts N         tries on a slow machine, each with twice the lease (4)\n"
    "  --rounds N           how often to run each scenario (1)\n"
    "  --timelines          show the timeline of every run, not one for each kind of violation\n"
    "  --json FILE          write the results as JSON\n"
    "  --junit FILE         write them as JUnit XML\n"
    "  --markdown FILE      write them as Markdown, such as to $GITHUB_STEP_SUMMARY\n"
    "\n"
    "Exit status: 0 no violation, or only accepted ones; 1 a violation; 2 not proven, or could\n"
    "not run.\n";

static void list_scenarios(FILE *out)
{
    for (const struct scenario *each = scenarios; each->name != NULL; each++) {
        fprintf(out, "%-15s %s\n", each->name, each->purpose);
        for (const char *line = each->story; *line != '\0'; line += strspn(line, "\n")) {
            int length = (int)strcspn(line, "\n");
            fprintf(out, "%18s%.*s\n", "", length, line);
            line += length;
        }
    }
}

static void list_steps(FILE *out)
{
    fprintf(out,
            "# W is A, B, C or \"the holder\". N is a number, such as 1.5. S is \"the server\",\n"
            "# which means all servers. With --quorum, S can also be \"the minority\" (the first\n"
            "# servers), \"the majority\" (the rest), \"the last server\", or \"server 1\" and so "
            "on.\n");
    for (const struct phrase *each = phrases; each->pattern != NULL; each++) {
        fprintf(out, "%s\n", each->pattern);
    }
}

static const struct setting options[] = {
    {"lock", .text = &settings.lock},
    {"scenario", .text = &settings.scenario},
    {"accept", .text = &settings.accept},
    {"list", .list = list_scenarios},
    {"steps", .list = list_steps},
    {"quorum", .number = &settings.servers, .least = QUORUM_MIN, .most = SERVERS_MAX},
    {"lease-ms", .number = &settings.lease_ms, .least = 200, .most = 600000},
    {"patience-ms", .number = &settings.patience_ms, .least = 100, .most = 600000},
    {"attempts", .number = &settings.attempts, .least = 1, .most = 10},
    /* A released abbreviation, which --accept would make ambiguous. */
    {"a", .number = &settings.attempts, .least = 1, .most = 10},
    {"rounds", .number = &settings.rounds, .least = 1, .most = 1000},
    {"timelines", .given = &settings.report.all_timelines},
    {"json", .text = &settings.report.json},
    {"junit", .text = &settings.report.junit},
    {"markdown", .text = &settings.report.markdown},
    {0},
};

static bool add_story(const char *name)
{
    if (story_count == STORIES_MAX) {
        complain("--scenario takes %d names at most", STORIES_MAX);
        return false;
    }
    return story_load(&stories[story_count++], name);
}

static bool fits_servers(const struct story *story)
{
    return story->servers <= settings.servers &&
           (settings.servers == 1 || (story->traits & NEEDS_ONE_SERVER) == 0);
}

static bool load_stories(void)
{
    bool good = true;
    char *names = (char *)settings.scenario;   /* it points into argv, which is writable */
    if (names == NULL) {
        for (const struct scenario *each = scenarios; good && each->name != NULL; each++) {
            good = add_story(each->name);
            if (good && !fits_servers(&stories[story_count - 1])) {
                story_count--;
            }
        }
    }
    while (good && names != NULL) {
        good = add_story(strsep(&names, ","));
    }
    return good;
}

static bool accept_kind(const char *name)
{
    char kinds[TEXT_MAX] = "";
    for (int rule = 0; rule < RULES; rule++) {
        if (judge_rules[rule].weight != WEIGHT_VIOLATION) {
            continue;
        }
        if (strcmp(judge_rules[rule].name, name) == 0) {
            settings.report.accepted[rule] = true;
            return true;
        }
        size_t length = strlen(kinds);
        snprintf(kinds + length, sizeof kinds - length, " %s", judge_rules[rule].name);
    }
    complain("--accept: \"%s\" is not a kind of violation; these are:%s", name, kinds);
    return false;
}

static bool read_accepted(void)
{
    bool good = true;
    char *names = (char *)settings.accept;   /* it points into argv, which is writable */
    while (good && names != NULL) {
        good = accept_kind(strsep(&names, ","));
    }
    return good;
}

static void on_signal(int number)
{
    stage_interrupted = number;
}

static void prepare_process(void)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGHUP, &action, NULL);
    signal(SIGPIPE, SIG_IGN);

    /* If a standard descriptor is closed, no pipe or socket may get its number. */
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            (void)!open("/dev/null", O_RDONLY);
        }
    }
}

static bool applies(const struct story *story, const struct stage *stage)
{
    const struct subject *subject = stage->subject;
    if (story->servers > settings.servers) {
        return timeline_end(stage->timeline, END_SKIPPED, "the story needs --quorum %d or more",
                            story->servers);
    }
    if (!fits_servers(story)) {
        return timeline_end(stage->timeline, END_SKIPPED, "the story is for a single server");
    }
    return (story->traits & NEEDS_REDIS) == 0 || !subject->known || subject->uses_redis ||
           timeline_end(stage->timeline, END_SKIPPED, "the lock does not use REDIS_URL");
}

/* A violation is proven however the run ended. Any other result needs the whole story: after an
 * accepted violation, the rest could have shown another. */
static enum result result_of(const struct run *run)
{
    enum weight worst = WEIGHT_NOTE;
    bool has_accepted = false;
    for (int rule = 0; rule < RULES; rule++) {
        bool is_broken = run->ruling.breaches[rule].event != NULL;
        if (is_broken && settings.report.accepted[rule]) {
            has_accepted = true;
        } else if (is_broken) {
            worst = MAX(worst, judge_rules[rule].weight);
        }
    }
    if (worst == WEIGHT_VIOLATION) {
        return VIOLATION;
    }
    if (run->timeline.ending != END_COMPLETE) {
        return run->timeline.ending == END_SKIPPED ? SKIPPED : NOT_PROVEN;
    }
    if (has_accepted) {
        return ACCEPTED;
    }
    return worst == WEIGHT_UNAVOIDABLE ? UNAVOIDABLE : PASSED;
}

static void attempt(struct run *run, const struct story *story, struct subject *subject, int round)
{
    struct stage stage = {.subject = subject, .timeline = &run->timeline, .dice = (uint64_t)round};
    timeline_free(&run->timeline);
    run->timeline.servers = (int)settings.servers;
    run->timeline.lease = (settings.lease_ms * MS) << run->attempts++;
    run->ruling = (struct ruling){0};

    /* Only after the first stage has opened is it known whether the lock uses Redis. */
    if (applies(story, &stage) &&
        stage_open(&stage, story->cast, (story->traits & NEEDS_CLOCK) != 0) &&
        applies(story, &stage)) {
        steps_play(&stage, story->steps, story->count);
        judge_timeline(&run->timeline, &run->ruling);
    }
    stage_close(&stage);
    if (run->ruling.doubt != NULL) {
        timeline_end(&run->timeline, END_SLOW, "%s", run->ruling.doubt);
    }
    run->result = result_of(run);
}

static void note_interruption(struct report *report)
{
    char why[50];
    if (stage_interrupted != 0) {
        snprintf(why, sizeof why, "interrupted by signal %d", stage_interrupted);
        report_end_early(report, why, NULL);
    }
}

/* Returns false if no further story should run. */
static bool run_story(struct report *report, const struct story *story, struct subject *subject,
                      int round)
{
    struct run run = {.scenario = story->name, .round = settings.rounds > 1 ? round + 1 : 0};
    int64_t began = relay_clock_us();
    attempt(&run, story, subject, round);
    while (run.result == NOT_PROVEN && run.timeline.ending == END_SLOW &&
           run.attempts < settings.attempts) {
        complain("%s: repeating with twice the lease: %s", story->name, run.timeline.why);
        attempt(&run, story, subject, round);
    }
    run.seconds = in_seconds(relay_clock_us() - began);

    /* A worker that got through no attempt would only waste the same time in every story. */
    bool fatal = run.timeline.ending == END_FATAL || (!subject->known && run.result != SKIPPED);
    if (!fatal || run.result == VIOLATION) {
        report_add(report, &run);
    }
    if (fatal && stage_interrupted == 0) {
        report_timeline(stderr, &run);
        complain("%s: %s", story->name, run.timeline.why);
        report_end_early(report, run.timeline.why, &run);
    }
    timeline_free(&run.timeline);
    if (ferror(stdout) != 0) {
        report_end_early(report, "cannot write to standard output", NULL);
    }
    return !fatal && ferror(stdout) == 0;
}

static int run_all(struct report *report)
{
    struct subject subject = {
        .command = settings.lock,
        .patience = settings.patience_ms * MS,
        .probe = MAX(settings.lease_ms * MS / 10, PROBE_MIN),
        .first_lease = settings.lease_ms * MS,
    };
    bool complete = true;
    for (int round = 0; complete && round < settings.rounds; round++) {
        for (int i = 0; complete && i < story_count; i++) {
            complete = run_story(report, &stories[i], &subject, round);
        }
    }
    note_interruption(report);
    int status = report_status(report);
    bool written = report_close(report, subject.title);
    if (status != VIOLATED && stage_interrupted != 0) {
        return SIGNALLED + stage_interrupted;
    }
    return status == GOOD && !written ? COULD_NOT_RUN : status;
}

/* Ends a run that could not start. Returns the exit status. */
static int abandon(void)
{
    const struct summary_files files = {settings.report.junit, settings.report.markdown,
                                        settings.report.json, NULL};
    summary_abandon(&files);
    return COULD_NOT_RUN;
}

int main(int argc, char **argv)
{
    int status;
    struct report report;
    keep_complaints();
    if (!read_options(argc, argv, options, usage, &status)) {
        return end_with(status == GOOD ? GOOD : abandon());
    }
    prepare_process();

    /* This comes first, so that a mistake in a story does not leave an old report in place. */
    const char *const files[] = {settings.report.junit, settings.report.markdown,
                                 settings.report.json};
    if (!summary_begin(program_name(), settings.report.junit, settings.report.markdown) ||
        !can_write(settings.report.json) || !files_differ(files, sizeof files / sizeof *files)) {
        return abandon();
    }
    if (settings.lock == NULL || *settings.lock == '\0') {
        complain("name a worker with --lock COMMAND, or make stress-any LOCK=COMMAND; see --help");
        return abandon();
    }
    if (!read_accepted() || !load_stories() ||
        !report_open(&report, &settings.report, (size_t)(story_count * settings.rounds))) {
        return abandon();
    }
    return end_with(run_all(&report));
}
