/* What the tests of the nemesis run in: a server, child processes, and the nemesis itself. */
#ifndef STRESS_NEMESIS_WORLD_H
#define STRESS_NEMESIS_WORLD_H

#include "stress/mutex/faults/nemesis.h"
#include "stress/shared/servers/detour.h"
#include "stress/shared/servers/link.h"
#include "stress/shared/workers/witness.h"
#include "tests/harness/servers/servers.h"
#include "tests/harness/test.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    PLACES = 4,
    EXPIRY_MS = 200,
    NOTES_ROOM = 256,
    LIMIT_MS = 20000,     /* whatever is waited for comes within it */
    LINK_MS = 10000,
    WATCHDOG_S = 240
};

static const char ours[] = "nemesis-test";

/* Shared with the children. */
struct shared {
    struct place places[PLACES];
    _Atomic uint64_t beats[PLACES];
};

static struct world {
    struct server server;
    struct fleet fleet;
    struct shared *shared;
    struct fault_note notes[NOTES_ROOM];
    struct fault_tape tape;
    struct nemesis *nemesis;
    int64_t expiry_ms;
} world;

static void pause_us(long span)
{
    struct timespec pause = {span / 1000000, span % 1000000 * 1000};
    nanosleep(&pause, NULL);
}

static int setup(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    world.expiry_ms = EXPIRY_MS;
    world.tape.room = NOTES_ROOM;
    world.tape.notes = world.notes;
    world.shared =
        mmap(NULL, sizeof *world.shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (world.shared == MAP_FAILED || !server_open(&world.server)) {
        print_error("%s\n", world.server.why);
        return -1;
    }
    return 0;
}

static void end_child(int process)
{
    struct place *place = &world.shared->places[process];
    pid_t pid = atomic_load(&place->pid);
    if (pid > 0) {
        kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
        atomic_store(&place->pid, 0);
    }
}

static int teardown(void **state)
{
    (void)state;
    detour_use(-1);
    nemesis_close(world.nemesis);
    for (int process = 0; process < PLACES; process++) {
        end_child(process);
    }
    server_close(&world.server);
    fleet_close(&world.fleet);
    munmap(world.shared, sizeof *world.shared);
    return waitpid(-1, NULL, WNOHANG) == -1 && errno == ECHILD ? 0 : -1;   /* no child is left */
}

#define WITH_SERVER setup, teardown

/* A process that is there and beats, or flits in and out. */
static void start_child(int process, int where, bool flits)
{
    struct place *place = &world.shared->places[process];
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        while (getppid() == parent) {
            for (volatile int i = 0; flits && i < 100000; i++) {
                atomic_store(&place->where, i / 100 % 2 == 0 ? OUTSIDE : where);
            }
            atomic_store(&place->where, where);
            pause_us(flits ? 0 : 200);
            atomic_fetch_add(&world.shared->beats[process], 1);
        }
        _exit(1);
    }
    assert_true(pid > 0);
    atomic_store(&place->pid, pid);
    while (atomic_load(&world.shared->beats[process]) == 0) {
        pause_us(1000);
    }
}

static void open_nemesis(const char *list, const char *foreign_url, uint64_t seed)
{
    char why[256] = "";
    struct nemesis_options options = {
        .url = foreign_url != NULL ? foreign_url : world.server.url,
        .server = foreign_url != NULL ? NULL : &world.server,
        .client_name = ours,
        .places = world.shared->places,
        .processes = PLACES,
        .tape = &world.tape,
        .expiry_ms = world.expiry_ms,
        .seed = seed,
    };
    enum origin origin = foreign_url != NULL ? ORIGIN_URL : ORIGIN_SERVER;
    if (!nemesis_choose(list, origin, options.faults, why, sizeof why)) {
        fail_msg("%s", why);
    }
    world.nemesis = nemesis_open(&options, why, sizeof why);
    if (world.nemesis == NULL) {
        fail_msg("%s", why);
    }
}

static uint32_t notes_taken(void)
{
    return atomic_load(&world.tape.count);
}

/* One step; nothing may have gone wrong. */
static void step(void)
{
    nemesis_step(world.nemesis, now_us());
    if (nemesis_trouble(world.nemesis) != NULL) {
        fail_msg("%s", nemesis_trouble(world.nemesis));
    }
    pause_us(1000);
}

/* Goes on until so many faults are over, and answers the last one. */
static const struct fault_note *drive(uint32_t count)
{
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (notes_taken() < count) {
        assert_true(now_us() < limit);
        step();
    }
    return &world.notes[notes_taken() - 1];
}

/* Goes on until the question says yes. */
static void drive_until(bool (*question)(void *), void *argument)
{
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (!question(argument)) {
        assert_true(now_us() < limit);
        step();
    }
}

static redisContext *join(const char *url)
{
    char why[256];
    redisContext *link = link_open(url, LINK_MS, why, sizeof why);
    if (link == NULL) {
        fail_msg("%s", why);
    }
    return link;
}

static void ask(redisContext *link, char text[64], const char *command)
{
    redisReply *reply = redisCommand(link, command);
    if (reply == NULL) {
        fail_msg("%s: %s", command, link->errstr);
        return;
    }
    if (reply->type == REDIS_REPLY_INTEGER) {
        snprintf(text, 64, "%lld", reply->integer);
    } else {
        snprintf(text, 64, "%.60s", reply->str != NULL ? reply->str : "(nil)");
    }
    freeReplyObject(reply);
}

/* A connection of a moment. */
static void expect(const char *command, const char *answer)
{
    char text[64];
    redisContext *link = join(world.server.url);
    ask(link, text, command);
    redisFree(link);
    assert_string_equal(text, answer);
}

static char state_of(pid_t pid)
{
    char path[64];
    char state = '?';
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    FILE *in = fopen(path, "r");
    if (in != NULL) {
        if (fscanf(in, "%*d (%*[^)]) %c", &state) != 1) {
            state = '?';
        }
        fclose(in);
    }
    return state;
}

static void one_of_each(void)
{
    start_child(0, OUTSIDE, false);
    start_child(1, HOLDING, false);
    start_child(2, WAITING, false);
}

static bool one_was_killed(void *argument)
{
    int *process = argument;
    for (*process = 0; *process < PLACES; ++*process) {
        pid_t pid = atomic_load(&world.shared->places[*process].pid);
        if (pid > 0 && state_of(pid) == 'Z') {
            return true;
        }
    }
    return false;
}

#endif /* STRESS_NEMESIS_WORLD_H */
