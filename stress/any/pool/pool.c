#define _GNU_SOURCE
#include "stress/any/pool/pool.h"

#include "stress/any/memory.h"
#include "stress/any/pool/machine.h"
#include "stress/shared/program/program.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    JOBS_PER_PROCESSOR = 16,
    COSTLY_START = 300 * MS,     /* of processor time, for one worker */
    EVENTS_AHEAD_MAX = 400000,   /* of the results that wait for an earlier story */
    POLL_MS = 200      /* a signal may come just before poll() */
};

enum job_state { JOB_QUEUED, JOB_STARTING, JOB_PLAYING, JOB_FINISHED };

struct job {
    struct job *next;
    enum job_state state;
    struct player player;
    int64_t began;
    struct story story;
    struct run run;
    struct run suspect;   /* it may blame a clock, and `run` is its control; else no story */
};

/* What a player writes once its stage is open, or has failed to open. */
struct opening {
    struct subject subject;
    int64_t memory;
};

/* What it writes after the story. The events follow. */
struct closing {
    struct timeline timeline;
    bool is_spare;   /* it waits for another story; otherwise it has cleaned up */
    bool has_victim;
};

/* Runs with a longer lease need players of their own, so they stay together, at the end. */
static bool comes_last(const struct pool *pool, const struct job *job)
{
    return job->run.is_of_sweep && job->story.least_lease > pool->subject.first_lease;
}

void pool_add(struct pool *pool, const struct story *story, bool is_of_sweep)
{
    struct job *job = allocated(calloc(1, sizeof *job));
    job->story = *story;
    job->run = (struct run){.story = &job->story, .round = pool->round, .is_of_sweep = is_of_sweep};

    struct job **place = &pool->first;
    while (*place != NULL && (comes_last(pool, job) || !comes_last(pool, *place))) {
        place = &(*place)->next;
    }
    job->next = *place;
    *place = job;
    pool->added++;
}

/* ------------------------------------------------------------------------------------ a player */

/* Reads or writes all the bytes. */
static bool transfer(int fd, void *bytes, size_t size, bool writes)
{
    for (char *at = bytes; size > 0;) {
        ssize_t count = writes ? write(fd, at, size) : read(fd, at, size);
        if (count == 0 || (count < 0 && errno != EINTR)) {
            return false;
        }
        at += MAX(count, 0);
        size -= (size_t)MAX(count, 0);
    }
    return true;
}

/* A story without a fault gets new workers, because even an error is a finding there. So does a
 * repetition, unless their starts would slow the machine down further. */
static bool may_share(const struct pool *pool, const struct job *job)
{
    const struct run *run = &job->run;
    bool saves_starts = run->attempts == 1 || pool->subject.is_costly;
    return run->is_of_sweep && saves_starts && run->timeline.servers == 1 &&
           (job->story.traits & IS_FAULT) != 0;
}

/* True: the stage is still open. */
static bool play(struct stage *stage, const struct story *story, int fd, bool measures)
{
    bool is_first = !stage->subject->known;
    bool is_open = attempt_open(stage, story);
    if (is_open && is_first) {
        stage->subject->is_costly = processor_time_of(&stage->workers[LAST_WORKER]) >= COSTLY_START;
    }

    struct opening opening = {*stage->subject, is_open && measures ? memory_of(stage) : 0};
    stage->keeps = stage->keeps && is_open;
    if (transfer(fd, &opening, sizeof opening, true) && is_open) {
        steps_play(stage, story->steps, story->count);
    }
    if (!stage->keeps) {
        stage_close(stage);
    }

    struct timeline *timeline = stage->timeline;
    struct closing closing = {*timeline, stage->keeps, stage->workers[VICTIM].process.pid != 0};
    if (transfer(fd, &closing, sizeof closing, true)) {
        transfer(fd, timeline->events, timeline->count * sizeof(struct event), true);
    }
    return stage->keeps;
}

/* The workers are served meanwhile. A story's pointers lead to tables, which a fork has copied. */
static bool await_story(struct stage *stage, struct story *story, int fd)
{
    struct timeline *timeline = stage->timeline;
    steps_tidy_up(stage);
    timeline->has_used_victim = stage->workers[VICTIM].process.pid != 0;

    struct pollfd input = {fd, POLLIN, 0};
    while (poll(&input, 1, 0) <= 0 && stage_turn(stage)) {
    }
    if (!transfer(fd, story, sizeof *story, false)) {
        return false;
    }

    /* A may have reconnected in the background since its story. */
    bool replaces_victim = story->needs_new_victim || !stage_may_keep_victim(stage);

    /* If the old A has ended the timeline meanwhile, the flag stays, and the run is repeated. */
    if (replaces_victim && timeline->ending == END_COMPLETE) {
        worker_kill(&stage->workers[VICTIM]);
        timeline->has_used_victim = false;
    }
    return true;
}

static _Noreturn void be_player(struct pool *pool, struct job *job, int fd)
{
    struct stage *stage = allocated(calloc(1, sizeof *stage));
    stage->subject = &pool->subject;
    stage->timeline = &job->run.timeline;
    stage->dice = (uint64_t)MAX(pool->round - 1, 0);
    stage->keeps = may_share(pool, job);

    while (play(stage, &job->story, fd, pool->jobs == 0)) {
        if (!await_story(stage, &job->story, fd)) {
            stage_close(stage);
            break;
        }
    }
    _exit(GOOD);
}

/* A player notices the end of its socket only if no other process has a copy of the other end. */
static void leave_parent(const struct pool *pool, pid_t parent, int parent_end)
{
    close(parent_end);
    for (const struct job *each = pool->first; each != NULL; each = each->next) {
        if (each->player.pid > 0) {
            close(each->player.socket);
        }
    }
    for (int i = 0; i < pool->spare_count; i++) {
        close(pool->spares[i].socket);
    }

    /* Linux may share the processors among sessions, and each worker has one. In a common session,
     * all proxies and servers together would get as much time as one worker. */
    setsid();
    prctl(PR_SET_PDEATHSIG, (unsigned long)SIGTERM, 0UL, 0UL, 0UL);
    if (getppid() != parent) {
        _exit(COULD_NOT_RUN);
    }
}

/* ---------------------------------------------------------------------------------- the parent */

/* A clock is blamed only for what does not happen with equal clocks. Returns true if the story must
 * run again to show that. */
static bool advance_control(const struct pool *pool, struct job *job)
{
    struct run *run = &job->run;
    if (job->suspect.story != NULL) {
        attempt_compare(&job->suspect, run, pool->accepted);
        timeline_free(&run->timeline);
        *run = job->suspect;
        job->suspect = (struct run){0};
        return false;
    }
    if (run->ruling.breaches[RULE_CLIENT_CLOCK].event == NULL) {
        return false;
    }

    job->suspect = *run;
    run->timeline = (struct timeline){0};
    run->attempts--;   /* for the same lease */
    return true;
}

static void finish(struct pool *pool, struct job *job)
{
    struct run *run = &job->run;
    run->seconds += in_seconds(relay_clock_us() - job->began);
    attempt_judge(run, pool->accepted);

    bool repeats = run->result == NOT_PROVEN && run->timeline.ending == END_SLOW &&
                   run->attempts < pool->attempts && stage_interrupted == 0;
    if (!repeats && attempt_needs_new_victim(run)) {
        job->story.needs_new_victim = true;
        job->state = JOB_QUEUED;
        run->attempts--;   /* for the same lease */
        return;
    }

    if (repeats) {
        pool->on_repeat(run);
    } else {
        repeats = advance_control(pool, job);
    }
    job->state = repeats ? JOB_QUEUED : JOB_FINISHED;
    pool->finished += !repeats;
}

static void dismiss(struct player *player)
{
    close(player->socket);
    while (waitpid(player->pid, NULL, 0) < 0 && errno == EINTR) {
    }
    player->pid = 0;
}

static struct player take_spare(struct pool *pool, int index)
{
    struct player *place = &pool->spares[index];
    struct player spare = *place;
    pool->spare_count--;
    memmove(place, place + 1, (size_t)(pool->spare_count - index) * sizeof spare);
    return spare;
}

static void dismiss_spares(struct pool *pool, int most)
{
    for (int i = 0; i < most && pool->spare_count > 0; i++) {
        struct player spare = take_spare(pool, 0);
        dismiss(&spare);
    }
}

static bool start_player(struct pool *pool, struct job *job)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }

    pid_t parent = getpid();
    fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        leave_parent(pool, parent, ends[0]);
        be_player(pool, job, ends[1]);
    }

    close(ends[1]);
    if (pid < 0) {
        close(ends[0]);
        return false;
    }
    job->player = (struct player){pid, ends[0], .lease = job->run.timeline.lease};
    return true;
}

static int count_in_state(const struct pool *pool, enum job_state state)
{
    int count = 0;
    for (const struct job *each = pool->first; each != NULL; each = each->next) {
        count += each->state == state;
    }
    return count;
}

/* The index of a spare that can play this job, or -1. An A that was kept is not to be wasted. */
static int find_spare(const struct pool *pool, const struct job *job)
{
    int found = -1;
    for (int i = 0; i < pool->spare_count && may_share(pool, job); i++) {
        const struct player *spare = &pool->spares[i];
        if (spare->lease != job->run.timeline.lease) {
            continue;
        }
        if (spare->has_victim != job->story.needs_new_victim) {
            return i;
        }
        found = found < 0 ? i : found;
    }
    return found;
}

static void start(struct pool *pool, struct job *job)
{
    struct timeline *timeline = &job->run.timeline;
    timeline_free(timeline);
    timeline->servers = pool->servers;
    timeline->has_equal_clocks = job->suspect.story != NULL;
    timeline->lease = attempt_lease(&job->story, pool->subject.first_lease, job->run.attempts++);
    job->began = relay_clock_us();
    job->state = JOB_STARTING;

    int spare = find_spare(pool, job);
    if (spare >= 0) {
        job->player = take_spare(pool, spare);
        transfer(job->player.socket, &job->story, sizeof job->story, true);
        return;
    }

    /* Spares need memory too. */
    int running = count_in_state(pool, JOB_STARTING) + count_in_state(pool, JOB_PLAYING);
    dismiss_spares(pool, running + pool->spare_count - pool->jobs);
    if (!start_player(pool, job)) {
        timeline_end(timeline, END_FATAL, "cannot start a run: %s; lower --jobs", strerror(errno));
        finish(pool, job);
    }
}

static void receive_opening(struct pool *pool, struct job *job)
{
    struct opening opening;
    job->state = JOB_PLAYING;
    if (!transfer(job->player.socket, &opening, sizeof opening, false) || !opening.subject.known) {
        return;
    }

    pool->subject = opening.subject;
    if (pool->jobs == 0 && opening.memory > 0) {
        /* The other half is for workers that grow, and for the rest of the machine. */
        int64_t fit = memory_available() / 2 / opening.memory;
        pool->jobs = (int)MAX(MIN(fit, MIN(JOBS_PER_PROCESSOR * pool->processors, JOBS_MAX)), 1);
    }
}

static void receive_closing(struct pool *pool, struct job *job)
{
    struct closing closing;
    struct timeline *timeline = &job->run.timeline;
    int fd = job->player.socket;
    bool is_whole = transfer(fd, &closing, sizeof closing, false);
    if (is_whole) {
        *timeline = closing.timeline;
        timeline->room = timeline->count;
        timeline->events = allocated(calloc(timeline->count + 1, sizeof(struct event)));
        is_whole = transfer(fd, timeline->events, timeline->count * sizeof(struct event), false);
    }
    if (!is_whole) {
        timeline->count = 0;
        timeline_end(timeline, END_FATAL, "the process of that run has ended without a result");
    }

    if (is_whole && closing.is_spare) {
        job->player.has_victim = closing.has_victim;
        pool->spares[pool->spare_count++] = job->player;
        job->player.pid = 0;
    } else {
        dismiss(&job->player);
    }
    finish(pool, job);
}

/* The first story runs alone until its workers work. A bad worker would fail in every story. */
static void start_some(struct pool *pool)
{
    int starting = count_in_state(pool, JOB_STARTING);
    int running = starting + count_in_state(pool, JOB_PLAYING);
    int most = pool->subject.known ? MAX(pool->jobs, 1) : 1;
    int room = MIN(most - running, pool->processors - starting);

    size_t events = 0;
    for (struct job *job = pool->first; job != NULL && room > 0 && events < EVENTS_AHEAD_MAX;
         job = job->next) {
        events += job->run.timeline.count;
        if (job->state == JOB_QUEUED) {
            start(pool, job);
            room--;
        }
    }
}

static void serve_jobs(struct pool *pool)
{
    struct pollfd fds[JOBS_MAX];
    struct job *jobs[JOBS_MAX];
    nfds_t count = 0;
    for (struct job *each = pool->first; each != NULL && count < JOBS_MAX; each = each->next) {
        if (each->player.pid > 0) {
            jobs[count] = each;
            fds[count++] = (struct pollfd){each->player.socket, POLLIN, 0};
        }
    }

    poll(fds, count, count > 0 ? POLL_MS : 0);
    for (nfds_t i = 0; i < count; i++) {
        if (fds[i].revents != 0 && jobs[i]->state == JOB_STARTING) {
            receive_opening(pool, jobs[i]);
        } else if (fds[i].revents != 0) {
            receive_closing(pool, jobs[i]);
        }
    }
}

static void signal_all(const struct pool *pool)
{
    for (const struct job *each = pool->first; each != NULL; each = each->next) {
        if (each->player.pid > 0) {
            kill(each->player.pid, SIGTERM);
        }
    }
}

/* Frees the job that was given last, and gives the first one, if there is one. */
static void advance(struct pool *pool)
{
    if (pool->given != NULL) {
        timeline_free(&pool->given->run.timeline);
        timeline_free(&pool->given->suspect.timeline);
        free(pool->given);
    }
    pool->given = pool->first;
    pool->first = pool->first != NULL ? pool->first->next : NULL;
}

const struct run *pool_next(struct pool *pool)
{
    while (pool->first != NULL && pool->first->state != JOB_FINISHED) {
        if (stage_interrupted == 0) {
            start_some(pool);
            serve_jobs(pool);
            pool->on_progress(pool->finished, pool->added);
        } else if (pool->first->state == JOB_QUEUED) {
            advance(pool);
        } else {
            signal_all(pool);
            serve_jobs(pool);
        }
    }

    advance(pool);
    return pool->given != NULL ? &pool->given->run : NULL;
}

void pool_clear(struct pool *pool)
{
    signal_all(pool);
    dismiss_spares(pool, JOBS_MAX);
    while (pool->first != NULL || pool->given != NULL) {
        advance(pool);
        if (pool->given != NULL && pool->given->player.pid > 0) {
            dismiss(&pool->given->player);
        }
    }
}
