/* network - hosts that take one lock while cables are pulled, firewalls forget and packets vanish:
 * was mutual exclusion ever broken, and for how long did the lock lie idle?
 *
 * Each case (cases.c) is played in a process of its own, by hosts of its own, which are network
 * namespaces behind a switch that does what networks do (switch.c). They end with the last process
 * on them, whatever ended that. */
#include "stress/shared/workers/crew.h"
#include "stress/network/hosts.h"
#include "stress/network/stage.h"
#include "stress/shared/program/program.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

/* -------------------------------------------------------------------------------- settings */

enum { CASES_MAX = 64 };

static struct settings {
    const char *cases;
    const char *svg;
    int64_t jobs;
} settings = {"all", NULL, 4};

static const char usage[] =
    "usage: network [options]\n"
    "\n"
    "Tests a lock under network faults. Several hosts compete for one lock, and each\n"
    "case breaks their network in a different way. Reports whether two hosts ever\n"
    "held the lock at once, and how long it was free while a host waited for it.\n"
    "\n"
    "The hosts are temporary network namespaces; the machine's own network is not\n"
    "changed. Needs root, /dev/net/tun and redis-server, which it starts on one host.\n"
    "The cases split* and lost* start Sentinel or a cluster on two hosts. Each has a\n"
    "control, NAME-0, which must show two holders with ?replicas=0.\n"
    "\n"
    "  --cases LIST      comma-separated cases, or \"all\" (default: all)\n"
    "  --list            list the cases\n"
    "  --jobs N          number of cases at a time, 1 to 64 (default: 4); a case\n"
    "                    needs little processor time\n"
    "  --svg DIRECTORY   draw a timeline of waiters, holders and faults for each case\n"
    "  --help            show this text\n"
    "\n"
    "Exit status:\n"
    "  0        no rule was broken\n"
    "  1        a rule was broken\n"
    "  2        the test could not run\n"
    "  128 + N  signal N ended the run, and no rule was broken until then\n";

static void list_cases(FILE *out)
{
    for (int i = 0; i < scene_count; i++) {
        fprintf(out, "  %-16s %s; %d s\n", scenes[i].name, scenes[i].means, scenes[i].seconds);
    }
}

static const struct setting options[] = {
    {"cases", .text = &settings.cases},
    {"list", .list = list_cases},
    {"jobs", .number = &settings.jobs, 1, CASES_MAX},
    {"svg", .text = &settings.svg},
    {0},
};

/* -------------------------------------------------------------------------------- the run */

/* The cases, as their parent sees them. */
static struct run {
    bool chosen[CASES_MAX];
    struct outcome *outcomes;   /* of all scenes, shared with those who play them */
    int64_t began;              /* microseconds                                   */
    int running;
    int interrupted;
} run;

static bool choose_case(const char *name, size_t length)
{
    bool all = length == 3 && strncmp(name, "all", length) == 0;
    bool found = all;
    for (int i = 0; i < scene_count; i++) {
        bool this_one =
            strlen(scenes[i].name) == length && strncmp(scenes[i].name, name, length) == 0;
        run.chosen[i] = run.chosen[i] || all || this_one;
        found = found || this_one;
    }
    if (!found) {
        complain("there is no case \"%.*s\"; see network --list", (int)length, name);
    }
    return found;
}

static bool choose_cases(const char *list)
{
    bool good = true;
    for (const char *name = list; good && name != NULL;) {
        size_t length = strcspn(name, ",");
        good = choose_case(name, length);
        name = name[length] == ',' ? name + length + 1 : NULL;
    }
    return good;
}

/* In a process of its own, as each case: can there be hosts at all? Better now than once a case. */
static bool may_run(void)
{
    struct outcome *trial = &run.outcomes[scene_count];
    pid_t pid = fork();
    if (pid == 0) {
        static struct hosts hosts;
        if (!hosts_open(&hosts)) {
            memcpy(trial->why, hosts.why, sizeof hosts.why);
        }
        _exit(GOOD);
    }
    if (pid < 0 || waitpid(pid, NULL, 0) != pid) {
        complain("no new process: %s", strerror(errno));
        return false;
    }
    if (trial->why[0] != '\0') {
        complain("%s", trial->why);
    }
    return trial->why[0] == '\0';
}

static bool prepare(void)
{
    run.outcomes = mmap(NULL, ((size_t)scene_count + 1) * sizeof *run.outcomes,
                        PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (run.outcomes == MAP_FAILED) {
        complain("no memory: %s", strerror(errno));
        return false;
    }
    if (settings.svg != NULL && access(settings.svg, W_OK | X_OK) != 0) {
        complain("%s: %s", settings.svg, strerror(errno));
        return false;
    }
    return choose_cases(settings.cases) && may_run();
}

static void start_case(int i)
{
    struct outcome *outcome = &run.outcomes[i];
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        if (crew_follow(parent)) {
            stage_play(&scenes[i], settings.svg, outcome);
        }
        _exit(GOOD);
    }
    if (pid < 0) {
        snprintf(outcome->why, sizeof outcome->why, "no new process: %s", strerror(errno));
        atomic_store(&outcome->over, 1);
    } else {
        atomic_store(&outcome->pid, pid);
        run.running++;
    }
}

/* The longest come first, so that none is left alone at the end. -1: all have been played. */
static int next_case(void)
{
    int next = -1;
    for (int i = 0; i < scene_count; i++) {
        const struct outcome *outcome = &run.outcomes[i];
        bool begun = atomic_load(&outcome->pid) != 0 || atomic_load(&outcome->over) != 0;
        if (run.chosen[i] && !begun && (next < 0 || scenes[i].seconds > scenes[next].seconds)) {
            next = i;
        }
    }
    return next;
}

static void bury_cases(void)
{
    for (int i = 0; i < scene_count; i++) {
        struct outcome *outcome = &run.outcomes[i];
        pid_t pid = atomic_load(&outcome->pid);
        int status;
        if (pid > 0 && waitpid(pid, &status, WNOHANG) == pid) {
            atomic_store(&outcome->pid, 0);
            atomic_store(&outcome->over, 1);
            run.running--;
            if (status != 0 && outcome->why[0] == '\0') {
                snprintf(outcome->why, sizeof outcome->why, "ended by itself, by %s %d",
                         WIFSIGNALED(status) ? "signal" : "status",
                         WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
            }
        }
    }
}

static void signal_cases(int signal_number)
{
    for (int i = 0; i < scene_count; i++) {
        pid_t pid = atomic_load(&run.outcomes[i].pid);
        if (pid > 0) {
            kill(pid, signal_number);
        }
    }
}

/* Once a second on a terminal, else every ten. */
static void show_progress(int64_t now)
{
    static int64_t shown_at;
    bool terminal = isatty(STDERR_FILENO) == 1;
    uint64_t acquired = 0;
    int chosen = 0;
    int over = 0;
    if (now - (shown_at == 0 ? run.began : shown_at) < (terminal ? 1000000 : 10000000)) {
        return;
    }
    for (int i = 0; i < scene_count; i++) {
        acquired += atomic_load(&run.outcomes[i].acquired);
        chosen += run.chosen[i];
        over += atomic_load(&run.outcomes[i].over);
    }
    fprintf(stderr,
            "%s%4" PRId64 " s: %d of %d cases played, %d under way; %" PRIu64 " acquisitions%s",
            terminal ? "\r" : "", (now - run.began) / 1000000, over, chosen, run.running, acquired,
            terminal ? "  " : "\n");
    shown_at = now;
}

static void run_cases(void)
{
    run.began = now_us();
    for (int next = next_case(); run.running > 0 || (next >= 0 && run.interrupted == 0);
         next = next_case()) {
        if (next >= 0 && run.running < settings.jobs && run.interrupted == 0) {
            start_case(next);
            continue;
        }
        int before = run.interrupted;
        crew_wait(&run.interrupted);
        if (run.interrupted != before) {
            signal_cases(SIGTERM);
        }
        bury_cases();
        show_progress(now_us());
    }
    clear_progress();
}

/* -------------------------------------------------------------------------------- the verdict */

static double seconds(int64_t us)
{
    return (double)us / 1e6;
}

static double seconds_of(const struct idle *idle)
{
    return seconds(idle->to - idle->from);
}

/* A control has two holders on purpose, which breaks most other rules too. */
static bool is_violation(const struct outcome *outcome, int kind)
{
    bool is_expected = outcome->is_control && kind != FINDING_CRASHED && kind != FINDING_STUCK;
    return finding_bad(kind) && !is_expected;
}

static uint64_t violations_of(const struct outcome *outcome)
{
    uint64_t count = outcome->idleness.too_long;
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        count += is_violation(outcome, kind) ? outcome->verdict.found[kind] : 0;
    }
    return count;
}

/* What was wrong, below the line of the case. */
static void print_faults(const struct outcome *outcome)
{
    const struct verdict *verdict = &outcome->verdict;
    const struct idle *worst = &outcome->idleness.worst;
    if (outcome->why[0] != '\0') {
        printf("    could not be played: %s\n", outcome->why);
    }
    for (int kind = 0; kind < FINDING_COUNT; kind++) {
        if (is_violation(outcome, kind) && verdict->found[kind] > 0) {
            printf("    BAD: %" PRIu64 "  %s; first at %.1f of %.1f s\n", verdict->found[kind],
                   finding_means(kind), seconds(verdict->examples[kind][0].from - verdict->began),
                   seconds(verdict->lasted));
        }
    }
    if (outcome->idleness.too_long > 0) {
        printf("    BAD: %" PRIu64 "  free for too long: from %.1f s on for %.1f s, not %.1f s\n",
               outcome->idleness.too_long, seconds(worst->from - verdict->began), seconds_of(worst),
               seconds(worst->allowed));
    }
}

static void print_case(int i)
{
    const struct outcome *outcome = &run.outcomes[i];
    const struct idle *longest = &outcome->idleness.longest;
    printf("%-16s%9" PRIu64 "%7.2f s%7.1f s%9.2f s%7.2f s%7.2f s%8" PRIu64 "\n", scenes[i].name,
           outcome->verdict.acquisitions, seconds_of(longest), seconds(longest->allowed),
           seconds(outcome->longest_overrun), seconds(outcome->longest_release),
           seconds(outcome->longest_close), outcome->connections);
    if (outcome->is_control && outcome->verdict.found[FINDING_OVERLAP] > 0) {
        const struct finding *first = outcome->verdict.examples[FINDING_OVERLAP];
        printf("    as expected with ?replicas=0: two holders for %.1f s\n",
               seconds(first->to - first->from));
    }
    print_faults(outcome);
}

static int say_verdict(void)
{
    uint64_t acquisitions = 0;
    uint64_t violations = 0;
    bool played = true;
    printf("                            longest idle      longest call              connec-\n"
           "case             acquired  time  allowed  overrun  release    close    tions\n");
    for (int i = 0; i < scene_count; i++) {
        const struct outcome *outcome = &run.outcomes[i];
        if (run.chosen[i] && atomic_load(&outcome->over)) {
            print_case(i);
            acquisitions += outcome->verdict.acquisitions;
            violations += violations_of(outcome);
            played = played && outcome->why[0] == '\0';
        }
    }
    if (played || violations > 0) {
        verdict_tell(stdout, acquisitions, violations);
    } else {
        printf("verdict: none: a case could not be played\n");
    }
    if (violations > 0) {
        return VIOLATED;
    }
    if (run.interrupted != 0) {
        return SIGNALLED + run.interrupted;
    }
    return played && acquisitions > 0 ? GOOD : COULD_NOT_RUN;
}

int main(int argc, char **argv)
{
    int status;
    if (!read_options(argc, argv, options, usage, &status)) {
        return status;
    }
    crew_watch();
    if (!prepare()) {
        return COULD_NOT_RUN;
    }
    run_cases();
    return end_with(say_verdict());
}
