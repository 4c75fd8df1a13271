#include "stress/any/stage/stage.h"

#include "stress/any/stage/search.h"
#include "tests/harness/servers/servers.h"

#include <poll.h>
#include <sys/param.h>

enum {
    TICK = 20 * MS,
    ABSTAIN_MAX = 60000 * MS,   /* a quorum's library may avoid a restarted server for this time */
    SLOWDOWN_MAX = 4   /* a wait that takes this many times its limit proves nothing */
};

volatile sig_atomic_t stage_interrupted;

/* The bytes of the other workers wait unread, as if this program had no processor. */
static bool passes_traffic(const struct stage *stage, const struct worker *worker)
{
    return stage->favored == NULL || stage->favored == worker;
}

static bool poll_all(const struct stage *stage, int timeout_ms)
{
    struct pollfd fds[(2 + WORKERS) * SERVERS_MAX + 2 * WORKERS];
    nfds_t count = 0;
    for (int i = 0; i < stage->timeline->servers; i++) {
        fds[count++] = (struct pollfd){lines_fd(&stage->backends[i].monitor.lines), POLLIN, 0};
        fds[count++] = (struct pollfd){gate_fd(&stage->backends[i].replication), POLLIN, 0};
    }
    for (const struct worker *each = stage->workers; each < stage->workers + WORKERS; each++) {
        for (int i = 0; i < stage->timeline->servers && passes_traffic(stage, each); i++) {
            fds[count++] = (struct pollfd){gate_fd(&each->gates[i]), POLLIN, 0};
        }
        fds[count++] = (struct pollfd){lines_fd(&each->process.output), POLLIN, 0};
        fds[count++] = (struct pollfd){lines_fd(&each->process.errors), POLLIN, 0};
    }
    return poll(fds, count, timeout_ms) != 0;
}

/* A look at a JVM reads over a hundred files, so the stage looks less often during a long silence.
 * A lease must still have many looks, or a wait would seem to stall. */
static int64_t time_between_looks(const struct timeline *timeline)
{
    int64_t last_event = timeline->count > 0 ? timeline->events[timeline->count - 1].time : 0;
    int64_t silence = timeline_now(timeline) - last_event;
    return MAX(MIN(silence / 10, timeline->lease / 20), TICK);
}

/* A worker is idle if neither it, nor a server, nor this program has work to do. One look at
 * /proc can miss work that passes between processes, so two looks in a row must agree. */
static void count_idle_time(struct stage *stage)
{
    int64_t elapsed = relay_clock_us() - stage->sampled;
    int64_t interval = time_between_looks(stage->timeline);
    if (elapsed < interval) {
        return;
    }
    stage->sampled += elapsed;
    bool sleeps[WORKERS];
    bool quiet = false;
    for (int i = 0; i < WORKERS; i++) {
        const struct worker *worker = &stage->workers[i];
        bool matters = worker->wants || worker->watched || worker->call != CALL_NONE;
        sleeps[i] = matters && passes_traffic(stage, worker) && worker->process.pid != 0 &&
                    !worker_is_busy(worker);
        quiet = quiet || sleeps[i];
    }
    for (int i = 0; i < stage->timeline->servers && quiet; i++) {
        pid_t server = stage->backends[i].master.pid;
        quiet = server == 0 || !process_is_busy(server);
    }
    quiet = quiet && !poll_all(stage, 0);
    for (int i = 0; i < WORKERS; i++) {
        bool idle = quiet && sleeps[i];
        if (idle && stage->was_idle[i]) {
            stage->workers[i].slept += MIN(elapsed, interval + TICK);
        }
        stage->was_idle[i] = idle;
    }
}

static void run_backends(struct stage *stage)
{
    for (int i = 0; i < stage->timeline->servers; i++) {
        backend_run(&stage->backends[i]);
    }
}

bool stage_turn(struct stage *stage)
{
    int64_t until_sample = stage->sampled + time_between_looks(stage->timeline) - relay_clock_us();
    poll_all(stage, (int)(MIN(MAX(until_sample, 0), TICK) / MS) + 1);
    count_idle_time(stage);
    run_backends(stage);
    for (struct worker *each = stage->workers; each < stage->workers + WORKERS; each++) {
        for (int i = 0; i < stage->timeline->servers && passes_traffic(stage, each); i++) {
            gate_run(&each->gates[i]);
        }
        worker_run(each);
    }
    if (stage_interrupted != 0) {
        timeline_end(stage->timeline, END_FATAL, "interrupted");
    }
    return stage->timeline->ending == END_COMPLETE;
}

bool stage_pause(struct stage *stage, int64_t span)
{
    for (int64_t end = relay_clock_us() + span; relay_clock_us() < end;) {
        if (!stage_turn(stage)) {
            return false;
        }
    }
    return true;
}

bool stage_may_abstain(const struct stage *stage)
{
    bool restarted = false;
    for (int i = 0; i < stage->timeline->servers; i++) {
        restarted = restarted || stage->backends[i].restarted;
    }
    return restarted && stage->timeline->servers > 1;
}

bool stage_may_keep_victim(const struct stage *stage)
{
    bool is_wanted = stage->subject->is_costly && !stage->subject->needs_new_victims;
    return is_wanted && gate_has_same_connections(&stage->workers[VICTIM].gates[0]);
}

/* A clock that was set back makes leases last longer. A worker whose clock is ahead may sleep
 * longer, because the kernel compares its deadlines with the true time. */
static int64_t extra_patience(const struct stage *stage)
{
    int64_t set_back = 0;
    for (int i = 0; i < stage->timeline->servers; i++) {
        set_back = MAX(set_back, -stage->backends[i].clock.shift_us);
    }
    int64_t ahead = 0;
    for (int i = 0; i < WORKERS; i++) {
        ahead = MAX(ahead, stage->workers[i].clock.wall.shift_us);
    }
    return set_back + ahead + (stage_may_abstain(stage) ? ABSTAIN_MAX : 0);
}

static const char *advice_on_start(const struct worker *worker)
{
    return worker->call == CALL_START ? " (if it is slow to start, raise --patience-ms)" : "";
}

bool stage_await(struct stage *stage, const struct worker *worker, stage_goal *reached)
{
    int64_t limit = 2 * stage->timeline->lease + stage->subject->patience + extra_patience(stage);
    int64_t began = relay_clock_us();
    int64_t waiting_since = began;
    int64_t seen_waiting = began;
    int64_t waited = worker_waited(worker);
    int64_t old_waited = worker->old_waited;
    while (!reached(stage, worker)) {
        int64_t now = relay_clock_us();
        if (now - seen_waiting > stage->timeline->lease / 2 || worker->old_waited != old_waited) {
            waiting_since = now;   /* after such a stall, even a grant may have been useless */
            old_waited = worker->old_waited;
        }
        if (worker_waited(worker) > waited) {
            waited = worker_waited(worker);
            seen_waiting = now;
        }
        if (seen_waiting - waiting_since >= limit) {
            return false;
        }
        if (now - began >= SLOWDOWN_MAX * limit) {
            return timeline_end(stage->timeline, END_SLOW,
                                "worker %c, or the machine, was busy for %.0f s%s",
                                worker_letter(worker->index), in_seconds(SLOWDOWN_MAX * limit),
                                advice_on_start(worker));
        }
        if (!stage_turn(stage)) {
            return false;
        }
    }
    return true;
}

bool stage_has_answered(const struct stage *stage, const struct worker *worker)
{
    (void)stage;
    return worker->call == CALL_NONE;
}

bool stage_holds(const struct stage *stage, const struct worker *worker)
{
    (void)stage;
    return worker->holds;
}

bool stage_await_answer(struct stage *stage, const struct worker *worker)
{
    struct timeline *timeline = stage->timeline;
    char name = worker_letter(worker->index);
    if (stage_await(stage, worker, stage_has_answered)) {
        return true;
    }

    if (stage->subject->known && worker->call != CALL_START) {
        return timeline_end(timeline, END_BROKEN,
                            "worker %c hangs: its call has not returned for %.0f s; expected %s",
                            name, in_seconds(timeline_now(timeline) - worker->asked),
                            worker_expected(worker));
    }
    return timeline_end(timeline, END_BROKEN, "worker %c is silent; expected %s%s%s", name,
                        worker_expected(worker), advice_on_start(worker),
                        stage->subject->known ? "" : ". Does it flush its output?");
}

/* Returns the number of servers on which the worker has used its lock. */
static int learn_servers(struct worker *worker)
{
    bool hashes_keys = worker_replies(worker) == 0;
    int count = 0;
    for (int i = 0; i < worker->timeline->servers; i++) {
        struct gate *gate = &worker->gates[i];
        count += hashes_keys ? gate->used : gate->replies > 0;
        if (hashes_keys) {
            gate->key = "";
        }
    }
    return count;
}

/* Lets the library connect and load its scripts, so that a fault hits the lock's own request. */
static bool warm_up(struct stage *stage, struct worker *worker)
{
    if (!stage_await_answer(stage, worker)) {
        return false;
    }
    worker_want(worker);
    if (!stage_await_answer(stage, worker) || !stage_await(stage, worker, stage_holds)) {
        return timeline_end(stage->timeline, END_BROKEN, "worker %c cannot acquire a free lock",
                            worker_letter(worker->index));
    }
    worker_ask(worker, CALL_RELEASE);
    if (!stage_await_answer(stage, worker)) {
        return false;
    }
    int servers = stage->timeline->servers;
    int used = learn_servers(worker);
    if (servers > 1 && used < majority_of(servers)) {
        return timeline_end(stage->timeline, END_FATAL,
                            "worker %c used %d of %d servers for its lock; with --quorum it must "
                            "use those in REDIS_URLS",
                            worker_letter(worker->index), used, servers);
    }
    gate_mark_connections(&worker->gates[0]);   /* a quorum keeps no workers */
    stage->subject->known = true;
    stage->subject->uses_redis = used > 0;
    strcpy(stage->subject->title, worker->title);
    return true;
}

static bool open_backends(struct stage *stage, bool shifts_clock)
{
    struct timeline *timeline = stage->timeline;
    if (!tempdir_make("any", stage->directory) || setenv("LOCK_DIR", stage->directory, 1) != 0) {
        return timeline_end(timeline, END_FATAL, "no temporary directory in %s: %s",
                            tempdir_parent(), strerror(errno));
    }
    const char *clock_directory = shifts_clock || timeline->servers > 1 ? stage->directory : NULL;
    bool good = true;
    for (int i = 0; i < timeline->servers && good; i++) {
        good = backend_open(&stage->backends[i], timeline, i, clock_directory);
    }
    return good;
}

/* A script that the last story has loaded would change which requests a new A sends. An A that was
 * kept expects its scripts. */
static bool prepare_backends(struct stage *stage, bool shifts_clock)
{
    if (*stage->directory == '\0') {
        return open_backends(stage, shifts_clock);
    }
    return stage->workers[VICTIM].process.pid != 0 || backend_flush_scripts(&stage->backends[0]);
}

static bool start_worker(struct stage *stage, struct worker *worker)
{
    if (stage->shifts_workers &&
        !worker_clock_open(&worker->clock, stage->directory, SERVERS_MAX + worker->index)) {
        return timeline_end(stage->timeline, END_BROKEN, "any-clock.so: %s", strerror(errno));
    }
    return worker_start(worker, stage->subject->command, stage->backends);
}

bool stage_open(struct stage *stage, const bool cast[WORKERS], bool shifts_clock)
{
    struct timeline *timeline = stage->timeline;
    unsigned id = 0;   /* a lock in a database outlives the run, so keys must not repeat */
    (void)!getrandom(&id, sizeof id, 0);
    timeline_restart(timeline);
    stage->paused_until = 0;
    stage->unheard = NULL;

    bool good = prepare_backends(stage, shifts_clock);
    bool is_new[WORKERS] = {false};
    for (int i = 0; i < WORKERS && good; i++) {
        struct worker *worker = &stage->workers[i];
        is_new[i] = cast[i] && worker->process.pid == 0;
        if (worker->process.pid == 0) {
            *worker = (struct worker){.index = i, .timeline = timeline};
        }
        snprintf(worker->key, KEY_MAX, "warm%d-%08x", i, id);
        good = !is_new[i] || start_worker(stage, worker);
    }
    for (int i = 0; i < WORKERS && good; i++) {
        good = !is_new[i] || warm_up(stage, &stage->workers[i]);
        snprintf(stage->workers[i].key, KEY_MAX, KEY_PREFIX "%08x", id);
        stage->workers[i].answered = 0;
    }
    for (int i = 0; i < timeline->servers && good; i++) {
        good = backend_begin_story(&stage->backends[i]);
    }
    if (good) {
        timeline_restart(timeline);
    }
    return good;
}

void stage_close(struct stage *stage)
{
    for (int i = 0; i < WORKERS; i++) {
        process_end(&stage->workers[i].process);
    }
    for (int server = 0; server < stage->timeline->servers; server++) {
        for (int i = 0; i < WORKERS; i++) {
            gate_close(&stage->workers[i].gates[server]);
        }
        backend_close(&stage->backends[server]);
    }
    tempdir_remove(stage->directory);
}
