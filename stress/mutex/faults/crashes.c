#include "stress/mutex/faults/crashes.h"

#include "stress/mutex/faults/crash_round.h"
#include "stress/shared/program/program.h"
#include "stress/shared/workers/breaches.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    TRIES = 8,            /* on a busy machine, a holder can be late in several rounds   */
    PATIENCE_TICKS = 12000   /* of crew_wait, for one round; a paused machine has no ticks */
};

/* In memory that the parent shares. The process ends at its first violation. */
static struct crashes {
    struct server server;
    _Atomic bool is_cancelled;
    _Atomic int rounds;
    _Atomic int put_backs[CRASH_HOLDERS];
    _Atomic bool has_violation;
    _Atomic bool has_server_failed;
    struct finding violation;
    int victim;   /* the holder of that violation */
} *crashes;

static pid_t crashes_pid;

/* ---------------------------------------------------------------------------------- the process */

static void note_violation(int holder, int kind, const struct crash_record *record)
{
    int64_t rival_at = record->rival_at;
    bool is_rival_first = rival_at != 0 && (record->lost_at == 0 || rival_at < record->lost_at);

    crashes->victim = holder;
    crashes->violation = (struct finding){.kind = kind,
                                          .key = -1,
                                          .process = -1,
                                          .other = -1,
                                          .from = record->started_at,
                                          .to = is_rival_first ? rival_at : record->lost_at};
    crashes->has_violation = true;
}

static void judge_round(struct witness *witness, const struct crash_record records[CRASH_HOLDERS])
{
    call_count(witness, CALL_CRASH);
    for (int i = 0; i < CRASH_HOLDERS && !crashes->has_violation; i++) {
        enum crash_outcome outcome = crash_judge(&records[i]);
        if (outcome == CRASH_PUT_BACK) {
            crashes->put_backs[i]++;
            call_count(witness, CALL_PUT_BACK);
        } else if (outcome == CRASH_LATE) {
            call_count(witness, CALL_LATE_HOLDER);
        } else {
            int kind = outcome == CRASH_LOST ? FINDING_NOT_PUT_BACK : FINDING_EARLY_RIVAL;
            note_violation(i, kind, &records[i]);
        }
    }
}

static void run_rounds(struct witness *witness)
{
    struct server *server = &crashes->server;
    bool works = server_open(server);
    while (works && !crashes->is_cancelled && !crashes->has_violation) {
        struct crash_record records[CRASH_HOLDERS];
        if (crash_round(server, crashes->rounds, &crashes->is_cancelled, records)) {
            judge_round(witness, records);
        } else {
            (void)usleep(100000);   /* a broken library may fail at once, in each round */
        }

        crashes->rounds++;
        works = !server_ended(server);
    }

    crashes->has_server_failed = !works;
    server_close(server);
}

bool crashes_start(struct witness *witness)
{
    void *shared =
        mmap(NULL, sizeof *crashes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) {
        return false;
    }
    crashes = shared;

    pid_t parent = getpid();
    crashes_pid = fork();
    if (crashes_pid == 0) {
        if (crew_follow(parent)) {
            (void)prctl(PR_SET_NAME, "stress-crashes", 0UL, 0UL, 0UL);
            run_rounds(witness);
        }
        _exit(EXIT_SUCCESS);
    }
    return crashes_pid > 0;
}

/* ----------------------------------------------------------------------------------- the parent */

bool crashes_have_violation(void)
{
    return crashes != NULL && crashes->has_violation;
}

/* A holder that has never put its lock back, or -1. */
static int unproven_holder(void)
{
    for (int i = 0; i < CRASH_HOLDERS; i++) {
        if (crashes->put_backs[i] == 0) {
            return i;
        }
    }
    return -1;
}

/* Returns the process's status. If it hangs, it is killed. */
static int await_end(struct crew *crew, bool must_prove)
{
    int status = 0;
    int rounds = crashes->rounds;
    for (int ticks = 0; waitpid(crashes_pid, &status, WNOHANG) == 0; ticks++) {
        if (rounds != crashes->rounds) {
            rounds = crashes->rounds;
            ticks = 0;
        }

        bool needs_round = must_prove && unproven_holder() >= 0 && rounds < TRIES;
        if (!needs_round || crew->interrupted != 0) {
            crashes->is_cancelled = true;
        }
        if (ticks == PATIENCE_TICKS) {
            (void)kill(crashes_pid, SIGKILL);
        }
        crew_wait(&crew->interrupted);
    }
    return status;
}

static void report_violation(struct crew *crew)
{
    complain("in a crash of a further server, the lock of %s was not kept",
             crash_holder_name(crashes->victim));
    if (crew->trouble_count < TROUBLES_MAX) {
        crew->troubles[crew->trouble_count++] = crashes->violation;
    }
}

bool crashes_stop(struct crew *crew, bool must_prove)
{
    if (crashes_pid <= 0) {
        return true;
    }
    int status = await_end(crew, must_prove);
    crashes_pid = 0;

    int unproven = must_prove && crew->interrupted == 0 ? unproven_holder() : -1;
    if (crashes->has_server_failed) {
        complain("%s", crashes->server.why);
    } else if (crashes->has_violation) {
        report_violation(crew);
    } else if (status != 0) {
        bool has_hung = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
        complain("the process that crashes a further server has failed");
        crew_trouble(crew, has_hung ? FINDING_STUCK : FINDING_CRASHED, -1, -1);
    } else if (unproven >= 0) {
        complain("%s has put its lock back in no crash", crash_holder_name(unproven));
        crew_trouble(crew, FINDING_NOT_PUT_BACK, -1, -1);
    }

    scratch_close(crashes->server.directory);
    return !crashes->has_server_failed;
}
