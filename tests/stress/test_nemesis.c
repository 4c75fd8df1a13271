/* The nemesis of the stress program does what it says, and undoes it: each fault against a real
 * server and real processes; its proxy; its throw-away servers; nothing is left behind. */
#define _GNU_SOURCE
#include "dlock.h"
#include "src/protocol/lua.h"
#include "stress/shared/servers/detour.h"
#include "stress/shared/servers/link.h"
#include "stress/mutex/nemesis.h"
#include "stress/mutex/stall.h"
#include "stress/shared/servers/proxy.h"
#include "stress/shared/workers/witness.h"
#include "tests/servers/servers.h"

#include <setjmp.h>
#include <stdarg.h>

#include "tests/support/choice.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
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

/* --------------------------------------------------------------------------------- the world */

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

/* ----------------------------------------------------------------------------------- the list */

/* Sets of faults. */
enum { REFUSED = -1 };
enum { FLEET = ((1 << FAULT_MOVE_SLOT) - (1 << FAULT_FAILOVER)) | 1 << FAULT_ROLLING_RESTART };
enum { ALL = (1 << FAULT_FAILOVER) - 1 };
enum { CONSENT = 1 << FAULT_SCRIPT_FLUSH | 1 << FAULT_FLUSHALL | 1 << FAULT_CLIENT_PAUSE };
enum { SERVER = 1 << FAULT_STOP_SERVER | 1 << FAULT_RESTART_SERVER | 1 << FAULT_LOSE_SERVER };
enum { CLUSTER = (FLEET & ~(1 << FAULT_KILL_SENTINEL)) | 1 << FAULT_MOVE_SLOT };

static void lists_are_read(void **state)
{
    (void)state;
    static const struct {
        const char *list;
        enum origin origin;
        int chosen;
    } cases[] = {
        {"all", ORIGIN_SERVER, ALL},
        {"all", ORIGIN_URL, ALL & ~CONSENT & ~SERVER},
        {"all", ORIGIN_FLEET, (ALL & ~SERVER & ~(1 << FAULT_FLUSHALL)) | FLEET},
        {"all", ORIGIN_CLUSTER, (ALL & ~SERVER & ~(1 << FAULT_FLUSHALL)) | CLUSTER},
        {"all", ORIGIN_QUORUM, ALL & ~(1 << FAULT_FLUSHALL)},
        {"move-slot", ORIGIN_FLEET, REFUSED},
        {"none", ORIGIN_SERVER, 0},
        {"stop-holder", ORIGIN_SERVER, 1 << FAULT_STOP_HOLDER},
        {"stop-holder,proxy-cut", ORIGIN_SERVER, 1 << FAULT_STOP_HOLDER | 1 << FAULT_PROXY_CUT},
        {"-flushall", ORIGIN_SERVER, ALL & ~(1 << FAULT_FLUSHALL)},
        {"-kill-clients", ORIGIN_URL, ALL & ~CONSENT & ~SERVER & ~(1 << FAULT_KILL_CLIENTS)},
        {"all,-flushall,-lose-server", ORIGIN_SERVER,
         ALL & ~(1 << FAULT_FLUSHALL) & ~(1 << FAULT_LOSE_SERVER)},
        {"all,flushall", ORIGIN_URL, (ALL & ~CONSENT & ~SERVER) | 1 << FAULT_FLUSHALL},
        {"flushall", ORIGIN_URL, 1 << FAULT_FLUSHALL},
        {"flushall,kill-master", ORIGIN_FLEET, 1 << FAULT_FLUSHALL | 1 << FAULT_KILL_MASTER},
        {"none,flushall,none", ORIGIN_SERVER, 0},
        {"-stop-server", ORIGIN_URL, ALL & ~CONSENT & ~SERVER},
        {"stop-server", ORIGIN_URL, REFUSED},
        {"lose-server", ORIGIN_URL, REFUSED},
        {"restart-server", ORIGIN_FLEET, REFUSED},
        {"proxy-cut", ORIGIN_FLEET, 1 << FAULT_PROXY_CUT},
        {"kill-master", ORIGIN_SERVER, REFUSED},
        {"failover", ORIGIN_URL, REFUSED},
        {"rolling-restart", ORIGIN_QUORUM, REFUSED},
        {"", ORIGIN_SERVER, REFUSED},
        {"stop-holder,", ORIGIN_SERVER, REFUSED},
        {"stop-holder,,proxy-cut", ORIGIN_SERVER, REFUSED},
        {"stop", ORIGIN_SERVER, REFUSED},
        {"stop-holders", ORIGIN_SERVER, REFUSED},
        {"-", ORIGIN_SERVER, REFUSED},
        {"-all", ORIGIN_SERVER, REFUSED},
        {"all stop-holder", ORIGIN_SERVER, REFUSED},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        bool chosen[FAULT_COUNT];
        char why[256] = "";
        bool good = nemesis_choose(cases[i].list, cases[i].origin, chosen, why, sizeof why);
        int mask = good ? 0 : REFUSED;
        for (int fault = 0; good && fault < FAULT_COUNT; fault++) {
            mask |= chosen[fault] ? 1 << fault : 0;
        }
        if (mask != cases[i].chosen || good == (why[0] != '\0')) {
            fail_msg("\"%s\": %x, \"%s\"", cases[i].list, (unsigned)mask, why);
        }
    }
}

static void every_fault_is_explained(void **state)
{
#define FAULT(name, text, means, outside) "  " text " ",
    static const char *const names[] = {FAULTS(FAULT)};
#undef FAULT
    char *text = NULL;
    size_t size = 0;
    int lines = 0;
    (void)state;
    FILE *out = open_memstream(&text, &size);
    assert_non_null(out);
    nemesis_list(out);
    fclose(out);
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        assert_non_null(strstr(text, names[fault]));
    }
    for (const char *line = text; *line != '\0'; line = strchr(line, '\n') + 1) {
        assert_true(strcspn(line, "\n") <= 100);
        lines++;
    }
    assert_int_equal(lines, FAULT_COUNT);
    free(text);
}

/* ---------------------------------------------------------------------------------- processes */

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

static bool one_stands(void *argument)
{
    int *process = argument;
    for (*process = 0; *process < PLACES; ++*process) {
        pid_t pid = atomic_load(&world.shared->places[*process].pid);
        if (pid > 0 && state_of(pid) == 'T') {
            return true;
        }
    }
    return false;
}

static void one_of_each(void)
{
    start_child(0, OUTSIDE, false);
    start_child(1, HOLDING, false);
    start_child(2, WAITING, false);
}

/* Answers for how long the process stood, in microseconds. */
static int64_t stop_of(int victim)
{
    int process;
    drive_until(one_stands, &process);
    assert_int_equal(process, victim);
    uint64_t beats = atomic_load(&world.shared->beats[victim]);
    uint32_t notes = notes_taken();
    const struct fault_note *note = drive(notes + 1);
    assert_int_equal(note->process, victim);
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (atomic_load(&world.shared->beats[victim]) < beats + 3) {
        assert_true(now_us() < limit);
        pause_us(1000);
    }
    return note->to - note->from;
}

static void a_holder_is_stopped_for_longer_than_a_lease(void **state)
{
    (void)state;
    one_of_each();
    open_nemesis("stop-holder", NULL, 1);
    for (int i = 0; i < 3; i++) {
        assert_true(stop_of(1) > EXPIRY_MS * 1000);
    }
    assert_int_equal(world.notes[0].fault, FAULT_STOP_HOLDER);
}

static void a_waiter_is_stopped_and_goes_on(void **state)
{
    (void)state;
    one_of_each();
    open_nemesis("stop-waiter", NULL, 1);
    for (int i = 0; i < 3; i++) {
        stop_of(2);
    }
    assert_int_equal(world.notes[0].fault, FAULT_STOP_WAITER);
}

/* Stopping takes a moment, and whoever has left meanwhile is no holder. */
static void who_was_struck_is_where_it_was_wanted(void **state)
{
    int process;
    (void)state;
    start_child(3, HOLDING, true);
    open_nemesis("stop-holder", NULL, 1);
    for (uint32_t i = 0; i < 8; i++) {
        uint32_t notes = notes_taken();
        int64_t stood_since = 0;
        while (notes_taken() == notes) {
            bool stands = one_stands(&process);
            stood_since = !stands ? 0 : stood_since == 0 ? now_us() : stood_since;
            if (stands && now_us() - stood_since > EXPIRY_MS * 500) {
                assert_int_equal(atomic_load(&world.shared->places[3].where), HOLDING);
            }
            step();
        }
    }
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

static void one_is_killed(const char *name, int victim, int fault)
{
    int process;
    int status;
    one_of_each();
    open_nemesis(name, NULL, 2);
    drive_until(one_was_killed, &process);
    struct place *place = &world.shared->places[victim];
    assert_int_equal(process, victim);
    assert_int_equal(waitpid(atomic_load(&place->pid), &status, 0), atomic_load(&place->pid));
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    atomic_store(&place->pid, 0);
    assert_int_equal(notes_taken(), 1);
    assert_true(atomic_load(&place->struck) == world.notes[0].from);
    assert_int_equal(world.notes[0].fault, fault);
    assert_int_equal(world.notes[0].process, victim);
    start_child(victim, victim == 1 ? HOLDING : WAITING, false);
    drive(2);   /* the one that takes its place is not spared */
}

static void a_holder_is_killed(void **state)
{
    (void)state;
    one_is_killed("kill-holder", 1, FAULT_KILL_HOLDER);
}

static void a_waiter_is_killed(void **state)
{
    (void)state;
    one_is_killed("kill-waiter", 2, FAULT_KILL_WAITER);
}

/* The process that takes the place of one that was stopped and then killed must not be told to go
 * on for it, nor be harmed; and the stop ends. */
static void a_stopped_one_may_be_killed(void **state)
{
    int process;
    (void)state;
    start_child(1, HOLDING, false);
    open_nemesis("stop-holder", NULL, 1);
    drive_until(one_stands, &process);
    end_child(1);
    start_child(1, OUTSIDE, false);
    pid_t pid = atomic_load(&world.shared->places[1].pid);
    kill(pid, SIGSTOP);   /* by somebody else */
    drive(1);
    assert_int_equal(state_of(pid), 'T');
}

static void calm_lets_the_stopped_go_on(void **state)
{
    int process;
    (void)state;
    world.expiry_ms = 60000;   /* by itself it would stand for longer than that */
    one_of_each();
    open_nemesis("stop-holder", NULL, 1);
    drive_until(one_stands, &process);
    nemesis_calm(world.nemesis);
    assert_int_not_equal(state_of(atomic_load(&world.shared->places[1].pid)), 'T');
    assert_int_equal(notes_taken(), 1);
    for (int i = 0; i < 800; i++) {
        step();
        assert_false(one_stands(&process));   /* nothing begins any more */
    }
}

/* --------------------------------------------------------------------------------- the server */

static bool server_stands(void *argument)
{
    (void)argument;
    return state_of(world.server.pid) == 'T';
}

static void the_server_is_stopped_and_goes_on(void **state)
{
    (void)state;
    open_nemesis("stop-server", NULL, 1);
    for (int i = 0; i < 2; i++) {
        drive_until(server_stands, NULL);
        const struct fault_note *note = drive(notes_taken() + 1);
        assert_int_equal(note->fault, FAULT_STOP_SERVER);
        assert_int_equal(note->process, -1);
        assert_true(note->to - note->from >= 50000);
        assert_int_not_equal(state_of(world.server.pid), 'T');
        expect("PING", "PONG");
    }
    nemesis_close(world.nemesis);
    world.expiry_ms = 60000;
    open_nemesis("stop-server", NULL, 1);
    drive_until(server_stands, NULL);
    nemesis_calm(world.nemesis);
    assert_null(nemesis_trouble(world.nemesis));
    expect("PING", "PONG");
}

static bool server_is_down(void *argument)
{
    (void)argument;
    return world.server.pid == 0;
}

static void a_restart_keeps_the_data_and_a_loss_does_not(void **state)
{
    (void)state;
    open_nemesis("restart-server", NULL, 1);
    for (int i = 0; i < 3; i++) {
        char run[32];
        snprintf(run, sizeof run, "%d", i);
        expect(i == 0 ? "SET run 0" : i == 1 ? "SET run 1" : "SET run 2", "OK");
        pid_t pid = world.server.pid;
        const struct fault_note *note = drive(notes_taken() + 1);
        assert_int_equal(note->fault, FAULT_RESTART_SERVER);
        assert_int_not_equal(world.server.pid, pid);
        expect("GET run", run);
    }
    nemesis_close(world.nemesis);
    open_nemesis("lose-server", NULL, 1);
    assert_int_equal(drive(notes_taken() + 1)->fault, FAULT_LOSE_SERVER);
    expect("DBSIZE", "0");
    expect("SET run again", "OK");
    drive_until(server_is_down, NULL);
    nemesis_calm(world.nemesis);
    expect("DBSIZE", "0");
}

/* A child that counts on the server: the first beats are the last number that was acknowledged, the
 * second how often one came again. */
static void count_on_the_server(void)
{
    char why[256];
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        while (getppid() == parent) {
            redisContext *link = link_open(world.server.url, LINK_MS, why, sizeof why);
            redisReply *reply;
            while (link != NULL && (reply = redisCommand(link, "INCR count")) != NULL) {
                uint64_t last = atomic_load(&world.shared->beats[0]);
                if (reply->type == REDIS_REPLY_INTEGER) {
                    bool grows = (uint64_t)reply->integer > last;
                    atomic_fetch_add(&world.shared->beats[1], grows ? 0 : 1);
                    atomic_store(&world.shared->beats[0], (uint64_t)reply->integer);
                }
                freeReplyObject(reply);
            }
            if (link != NULL) {
                redisFree(link);
            }
            pause_us(1000);
        }
        _exit(1);
    }
    assert_true(pid > 0);
    atomic_store(&world.shared->places[0].pid, pid);
}

static void a_restart_loses_nothing_that_was_acknowledged(void **state)
{
    (void)state;
    count_on_the_server();
    open_nemesis("restart-server", NULL, 7);
    for (uint32_t i = 1; i <= 6; i++) {
        int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
        uint64_t counted = atomic_load(&world.shared->beats[0]);
        while (atomic_load(&world.shared->beats[0]) < counted + 20) {
            assert_true(now_us() < limit);
            pause_us(1000);
        }
        drive(i);
    }
    assert_int_equal(atomic_load(&world.shared->beats[1]), 0);
}

static bool has_ended(redisContext *link)
{
    struct pollfd look = {.fd = link->fd, .events = POLLIN};
    char byte;
    return poll(&look, 1, 0) == 1 && recv(link->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) <= 0;
}

static bool both_have_ended(void *argument)
{
    redisContext **links = argument;
    return has_ended(links[0]) && has_ended(links[1]);
}

static void clients_are_killed_but_only_our_own(void **state)
{
    static const char *const names[] = {"nemesis-test", "nemesis-test", "nemesis-test-2",
                                        "a-nemesis-test"};
    redisContext *links[4];
    char text[64];
    (void)state;
    for (int i = 0; i < 4; i++) {
        char command[64];
        links[i] = join(world.server.url);
        snprintf(command, sizeof command, "CLIENT SETNAME %s", names[i]);
        ask(links[i], text, command);
        assert_string_equal(text, "OK");
    }
    ask(links[1], text, "SUBSCRIBE inbox");
    open_nemesis("kill-clients", NULL, 3);
    drive_until(both_have_ended, links);
    assert_int_equal(world.notes[0].fault, FAULT_KILL_CLIENTS);
    uint32_t notes = notes_taken();
    for (int i = 0; i < 700; i++) {
        step();
    }
    assert_int_equal(notes_taken(), notes);   /* nobody was there to be struck */
    ask(links[2], text, "PING");
    ask(links[3], text, "PING");
    for (int i = 0; i < 4; i++) {
        redisFree(links[i]);
    }
}

static void scripts_are_flushed_and_keys_stay(void **state)
{
    (void)state;
    expect("SET key value", "OK");
    expect("EVAL redis.call('PING') 0", "(nil)");
    open_nemesis("script-flush", NULL, 1);
    assert_int_equal(drive(1)->fault, FAULT_SCRIPT_FLUSH);
    nemesis_calm(world.nemesis);
    redisContext *link = join(world.server.url);
    redisReply *reply = redisCommand(link, "INFO memory");
    assert_non_null(strstr(reply->str, "number_of_cached_scripts:0"));
    freeReplyObject(reply);
    redisFree(link);
    expect("GET key", "value");
}

static void all_keys_are_flushed(void **state)
{
    (void)state;
    expect("SET key value", "OK");
    open_nemesis("flushall", NULL, 1);
    assert_int_equal(drive(1)->fault, FAULT_FLUSHALL);
    nemesis_calm(world.nemesis);
    expect("DBSIZE", "0");
}

static void clients_are_paused_and_go_on(void **state)
{
    char text[64];
    bool held_up = false;
    (void)state;
    open_nemesis("client-pause", NULL, 1);
    redisContext *link = join(world.server.url);
    for (uint32_t count = 1; count <= 4; count++) {
        while (notes_taken() < count) {
            step();
            int64_t asked = now_us();
            redisAppendCommand(link, "INCR count");
            int done = 0;
            while (done == 0) {
                assert_int_equal(redisBufferWrite(link, &done), REDIS_OK);
            }
            struct pollfd look = {.fd = link->fd, .events = POLLIN};
            bool late = poll(&look, 1, 15) == 0;
            held_up = held_up || late;
            while (late && poll(&look, 1, 0) == 0) {
                assert_true(now_us() - asked < LIMIT_MS * INT64_C(1000));
                step();
            }
            redisReply *reply;
            assert_int_equal(redisGetReply(link, (void **)&reply), REDIS_OK);
            freeReplyObject(reply);
        }
        assert_int_equal(world.notes[count - 1].fault, FAULT_CLIENT_PAUSE);
        /* Once it is over, it is over. */
        int64_t asked = now_us();
        ask(link, text, "INCR count");
        assert_true(now_us() - asked < 1000000);
    }
    assert_true(held_up);
    redisFree(link);
}

/* -------------------------------------------------------------------------------- the schedule */

static void between_storms_there_is_a_lull(void **state)
{
    (void)state;
    open_nemesis("script-flush", NULL, 1);
    int64_t began = now_us();
    nemesis_step(world.nemesis, began);
    assert_int_equal(notes_taken(), 1);
    for (int i = 0; i < 300; i++) {
        nemesis_step(world.nemesis, began + 8000000 + i * INT64_C(1000));
        pause_us(3000);
    }
    assert_int_equal(notes_taken(), 1);
    nemesis_step(world.nemesis, began + (8000 + 2500 + EXPIRY_MS) * INT64_C(1000));
    assert_int_equal(notes_taken(), 2);
}

static void a_seed_repeats_the_choices(void **state)
{
    enum { COUNT = 8 };
    int fault[3][COUNT];
    (void)state;
    for (int run = 0; run < 3; run++) {
        uint32_t before = notes_taken();
        open_nemesis("script-flush,flushall", NULL, run < 2 ? 5 : 6);
        drive(before + COUNT);
        for (int i = 0; i < COUNT; i++) {
            fault[run][i] = world.notes[before + (uint32_t)i].fault;
        }
        nemesis_close(world.nemesis);
        world.nemesis = NULL;
    }
    assert_memory_equal(fault[0], fault[1], sizeof fault[0]);
    assert_memory_not_equal(fault[0], fault[2], sizeof fault[0]);
}

static void each_fault_comes_before_any_is_repeated(void **state)
{
    (void)state;
    open_nemesis("script-flush,flushall", NULL, 5);
    drive(8);
    for (int i = 0; i < 8; i += 2) {
        assert_int_not_equal(world.notes[i].fault, world.notes[i + 1].fault);
    }
}

static void an_exposed_holder_is_stopped_first(void **state)
{
    (void)state;
    for (int process = 0; process < PLACES; process++) {
        start_child(process, HOLDING, false);
    }
    atomic_store(&world.shared->places[2].exposed, INT64_MAX);
    open_nemesis("stop-holder", NULL, 1);
    int hits = 0;
    for (uint32_t count = 1; count <= 3; count++) {
        hits += drive(count)->process == 2;
    }
    assert_int_equal(hits, 3);
}

/* Answers what the trouble is. */
static const char *drive_into_trouble(void)
{
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (nemesis_trouble(world.nemesis) == NULL) {
        assert_true(now_us() < limit);
        nemesis_step(world.nemesis, now_us());
        pause_us(1000);
    }
    return nemesis_trouble(world.nemesis);
}

static void a_server_that_refuses_is_trouble(void **state)
{
    (void)state;
    expect("ACL SETUSER default -flushall", "OK");
    open_nemesis("flushall", NULL, 1);
    assert_non_null(strstr(drive_into_trouble(), "flushall: the server refuses: NOPERM"));
    assert_int_equal(notes_taken(), 0);
}

static void a_server_that_ends_is_trouble(void **state)
{
    (void)state;
    start_child(1, HOLDING, false);
    open_nemesis("stop-holder", NULL, 1);
    kill(world.server.pid, SIGKILL);
    assert_non_null(strstr(drive_into_trouble(), "the server ended by itself, by signal 9"));
}

/* The proxy's process is whoever is our child and not the server. */
static pid_t other_child(void)
{
    char path[64];
    long pid = 0;
    snprintf(path, sizeof path, "/proc/self/task/%d/children", (int)getpid());
    FILE *in = fopen(path, "r");
    assert_non_null(in);
    while (fscanf(in, "%ld", &pid) == 1 && pid == world.server.pid) {
    }
    fclose(in);
    return (pid_t)pid;
}

static void a_proxy_that_ends_is_trouble(void **state)
{
    (void)state;
    open_nemesis("proxy-cut", NULL, 1);
    kill(other_child(), SIGKILL);
    assert_non_null(strstr(drive_into_trouble(), "the proxy ended by itself, by signal 9"));
}

static void without_faults_nothing_happens(void **state)
{
    (void)state;
    one_of_each();
    open_nemesis("none", NULL, 1);
    for (int i = 0; i < 1000; i++) {
        step();
    }
    assert_int_equal(notes_taken(), 0);
}

/* ---------------------------------------------------------------------- the nemesis's proxy */

static dlock_factory *open_diverted(const char *url, const dlock_config *config)
{
    nemesis_divert(world.nemesis, &(struct work){.url = url});
    return dlock_open(url, config, NULL);
}

static const dlock_config patient = {.connect_timeout_ms = LIMIT_MS,
                                     .command_timeout_ms = LIMIT_MS};

/* Each fault of the proxy reaches the library in a process that was diverted. */
static void the_proxy_strikes_through_the_nemesis(void **state)
{
    static const struct {
        const char *name;
        int fault;
    } cases[] = {{"proxy-delay", FAULT_PROXY_DELAY},
                 {"proxy-cut", FAULT_PROXY_CUT},
                 {"proxy-drip", FAULT_PROXY_DRIP},
                 {"proxy-swallow", FAULT_PROXY_SWALLOW}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint32_t before = notes_taken();
        open_nemesis(cases[i].name, NULL, 1);
        const dlock_config hasty = {.command_timeout_ms = 20};
        dlock_factory *factory = open_diverted(world.server.url, &hasty);
        int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
        while (notes_taken() == before) {
            assert_true(now_us() < limit);
            (void)dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL);
            step();
        }
        assert_int_equal(world.notes[before].fault, cases[i].fault);
        dlock_close(factory);
        nemesis_calm(world.nemesis);
        factory = open_diverted(world.server.url, &patient);
        assert_true(dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL));
        dlock_close(factory);
        detour_use(-1);
        nemesis_close(world.nemesis);
        world.nemesis = NULL;
    }
}

/* A fault that met nothing is not put down. */
static void a_proxy_that_meets_nobody_has_done_nothing(void **state)
{
    (void)state;
    open_nemesis("proxy-cut", NULL, 1);
    for (int i = 0; i < 2500; i++) {
        step();
    }
    assert_int_equal(notes_taken(), 0);
}

/* -------------------------------------------------------------------------- the proxy itself */

static struct proxy proxy;

static int proxy_setup(void **state)
{
    if (setup(state) != 0 || !proxy_open(&proxy, world.server.url)) {
        return -1;
    }
    detour_use(proxy.door);
    return 0;
}

static redisContext *join_proxy(void)
{
    const struct timeval patience = {LINK_MS / 1000, 0};
    redisContext *link = join(world.server.url);
    assert_true(detour_give(proxy.door, link->fd));
    assert_int_equal(redisSetTimeout(link, patience), REDIS_OK);
    return link;
}

static int proxy_teardown(void **state)
{
    proxy_close(&proxy);
    return teardown(state);
}

static void give(struct proxy_order what)
{
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    proxy_give(&proxy, &what);
    while (!proxy_obeys(&proxy)) {
        assert_true(now_us() < limit);
        pause_us(200);
    }
}

static void order(enum proxy_fault fault, int share, int64_t least_us, int64_t most_us)
{
    give((struct proxy_order){fault, PROXY_ANY, share, least_us, most_us, 1});
}

/* What there is to read within this time; 0 = the end, -1 = nothing. */
static ssize_t hear(redisContext *link, char *text, size_t room, int wait_ms)
{
    struct pollfd look = {.fd = link->fd, .events = POLLIN};
    if (poll(&look, 1, wait_ms) == 0) {
        return -1;
    }
    ssize_t got = recv(link->fd, text, room, MSG_DONTWAIT);
    return got > 0 ? got : 0;
}

static void say(redisContext *link, const char *text)
{
    assert_int_equal(send(link->fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
}

static void the_proxy_changes_nothing_by_itself(void **state)
{
    enum { SIZE = 3000000 };
    char *big = malloc(SIZE);
    (void)state;
    assert_non_null(big);
    for (int i = 0; i < SIZE; i++) {
        big[i] = (char)(i * 7 + i / 251);
    }
    redisContext *link = join_proxy();
    for (int round = 0; round < 3; round++) {
        freeReplyObject(redisCommand(link, "SET big %b", big, (size_t)SIZE));
        redisReply *reply = redisCommand(link, "GET big");
        assert_non_null(reply);
        assert_int_equal(reply->len, SIZE);
        assert_memory_equal(reply->str, big, SIZE);
        freeReplyObject(reply);
    }
    for (int i = 1; i <= 200; i++) {
        redisAppendCommand(link, "INCR count");
    }
    for (int i = 1; i <= 200; i++) {
        redisReply *reply;
        assert_int_equal(redisGetReply(link, (void **)&reply), REDIS_OK);
        assert_int_equal(reply->integer, i);
        freeReplyObject(reply);
    }
    assert_int_equal(proxy_connections(&proxy), 1);
    redisFree(link);
    free(big);
}

static void delayed_replies_come_late_and_whole(void **state)
{
    char text[64];
    (void)state;
    redisContext *link = join_proxy();
    order(PROXY_DELAY, 1000, 60000, 90000);
    for (int i = 0; i < 3; i++) {
        int64_t asked = now_us();
        ask(link, text, "PING");
        assert_string_equal(text, "PONG");
        assert_true(now_us() - asked >= 60000);
    }
    assert_int_equal(proxy_struck(&proxy, PROXY_DELAY), 3);
    /* What is held back comes when that is over. */
    order(PROXY_DELAY, 1000, 600000000, 600000000);
    say(link, "PING\r\n");
    assert_int_equal(hear(link, text, sizeof text, 100), -1);
    order(PROXY_PASS, 0, 0, 0);
    assert_int_equal(hear(link, text, sizeof text, LIMIT_MS), 7);
    assert_memory_equal(text, "+PONG\r\n", 7);
    redisFree(link);
}

static void a_cut_leaves_a_part_of_the_reply(void **state)
{
    bool seen[7] = {false};
    (void)state;
    for (int i = 0; i < 60; i++) {
        struct proxy_order what = {PROXY_CUT, PROXY_ANY, 1000, 0, 0, (uint64_t)i};
        char text[64];
        size_t length = 0;
        ssize_t got;
        redisContext *link = join_proxy();
        proxy_give(&proxy, &what);
        while (!proxy_obeys(&proxy)) {
            pause_us(200);
        }
        say(link, "PING\r\n");
        while ((got = hear(link, text + length, sizeof text - length, LIMIT_MS)) > 0) {
            length += (size_t)got;
        }
        assert_int_equal(got, 0);
        assert_in_range(length, 1, 6);
        assert_memory_equal(text, "+PONG\r\n", length);
        seen[length] = true;
        redisFree(link);
        order(PROXY_PASS, 0, 0, 0);
    }
    for (int i = 1; i <= 6; i++) {
        assert_true(seen[i]);
    }
}

static void dripping_replies_come_a_byte_at_a_time(void **state)
{
    char text[64];
    (void)state;
    redisContext *link = join_proxy();
    order(PROXY_DRIP, 1000, 10000, 10000);
    int64_t asked = now_us();
    say(link, "ECHO hello\r\n");
    for (int i = 0; i < 11; i++) {
        assert_int_equal(hear(link, text + i, 1, LIMIT_MS), 1);
        assert_true(now_us() - asked >= (i + 1) * 10000);
        char more;
        if (recv(link->fd, &more, 1, MSG_DONTWAIT | MSG_PEEK) > 0) {   /* we were held up */
            assert_true(now_us() - asked >= (i + 2) * 10000);
        }
    }
    assert_memory_equal(text, "$5\r\nhello\r\n", 11);
    redisFree(link);
}

static void swallowed_requests_are_executed(void **state)
{
    char text[64];
    (void)state;
    redisContext *link = join_proxy();
    redisContext *idle = join_proxy();
    order(PROXY_SWALLOW, 1000, 0, 0);
    say(link, "INCR count\r\n");
    assert_int_equal(hear(link, text, sizeof text, 150), -1);
    expect("GET count", "1");
    say(link, "INCR count\r\n");
    assert_int_equal(hear(link, text, sizeof text, 50), -1);
    expect("GET count", "2");
    order(PROXY_PASS, 0, 0, 0);
    assert_int_equal(hear(link, text, sizeof text, LIMIT_MS), 0);   /* ended, without a byte */
    ask(idle, text, "PING");   /* who has lost nothing goes on */
    assert_string_equal(text, "PONG");
    redisFree(link);
    redisFree(idle);
}

static void some_connections_are_struck_and_others_not(void **state)
{
    enum { LINKS = 60 };
    redisContext *links[LINKS];
    int struck = 0;
    (void)state;
    for (int i = 0; i < LINKS / 2; i++) {
        links[i] = join_proxy();
    }
    order(PROXY_CUT, 500, 0, 0);
    for (int i = LINKS / 2; i < LINKS; i++) {
        links[i] = join_proxy();
    }
    for (int half = 0; half < 2; half++) {
        int before = struck;
        for (int i = half * LINKS / 2; i < (half + 1) * LINKS / 2; i++) {
            redisReply *reply = redisCommand(links[i], "PING");
            struck += reply == NULL ? 1 : 0;
            freeReplyObject(reply);
            redisFree(links[i]);
        }
        assert_in_range(struck - before, LINKS / 2 / 5, LINKS / 2 - LINKS / 2 / 5);
    }
    assert_int_equal(proxy_struck(&proxy, PROXY_CUT), struck);
}

static void an_aimed_order_drops_one_reply_of_its_kind(void **state)
{
    dlock_factory *factory = dlock_open(world.server.url, &patient, NULL);
    dlock_lock lock = DLOCK_INIT;
    (void)state;
    give((struct proxy_order){.fault = PROXY_SWALLOW, .aim = PROXY_RELEASE});
    assert_true(dlock_acquire(factory, &lock, "k", NULL));
    assert_int_equal(proxy_hits(&proxy), 0);
    (void)dlock_release(&lock);
    assert_int_equal(proxy_lost(&proxy, PROXY_RELEASE), 1);
    assert_int_equal(proxy_lost(&proxy, PROXY_GRANT), 0);
    expect("EXISTS k", "0");

    give((struct proxy_order){.fault = PROXY_SWALLOW, .aim = PROXY_GRANT});
    expect("SET busy other", "OK");
    assert_false(dlock_acquire(factory, &lock, "busy", NULL));
    assert_int_equal(proxy_lost(&proxy, PROXY_GRANT), 0);
    assert_true(dlock_acquire(factory, &lock, "k", &(dlock_options){.wait_ms = LIMIT_MS}));
    assert_int_equal(proxy_lost(&proxy, PROXY_GRANT), 1);
    assert_int_equal(proxy_hits(&proxy), 2);
    dlock_close(factory);
}

/* Only the reply to the script says whether a lock was granted or released. */
static void only_replies_that_did_something_count_as_lost(void **state)
{
    dlock_factory *factory = dlock_open(world.server.url, &patient, NULL);
    dlock_lock lock = DLOCK_INIT;
    char text[64];
    (void)state;
    assert_true(dlock_acquire(factory, &lock, "k", NULL) && dlock_release(&lock));
    dlock_close(factory);
    redisContext *link = join_proxy();
    const struct {
        const char *script;
        char owner;
        uint64_t grants;
        uint64_t releases;
    } steps[] = {{DLOCKI_LUA_RELEASE_SHA1, 'a', 0, 0},
                 {DLOCKI_LUA_ACQUIRE_SHA1, 'a', 1, 0},
                 {DLOCKI_LUA_ACQUIRE_SHA1, 'b', 1, 0},
                 {DLOCKI_LUA_RELEASE_SHA1, 'b', 1, 0},
                 {DLOCKI_LUA_RELEASE_SHA1, 'a', 1, 1}};
    ask(link, text, "PING");
    order(PROXY_SWALLOW, 1000, 0, 0);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        int done = 0;
        (void)snprintf(text, sizeof text, "dl1-%031d%c", 0, steps[i].owner);
        redisAppendCommand(link, "INCR number");   /* its reply looks like a grant */
        redisAppendCommand(link, "EVALSHA %s 3 k q f %s 60000", steps[i].script, text);
        uint64_t before = proxy_struck(&proxy, PROXY_SWALLOW);
        assert_int_equal(redisBufferWrite(link, &done), REDIS_OK);
        for (int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
             proxy_struck(&proxy, PROXY_SWALLOW) == before; pause_us(200)) {
            assert_true(now_us() < limit);
        }
        give((struct proxy_order){.aim = PROXY_GRANT});   /* the proxy has counted by then */
        assert_int_equal(proxy_lost(&proxy, PROXY_GRANT), steps[i].grants);
        assert_int_equal(proxy_lost(&proxy, PROXY_RELEASE), steps[i].releases);
    }
    redisFree(link);
}

/* A minority's lost reply is masked by the other servers. */
static void a_quorum_loses_a_grant_only_with_a_majority(void **state)
{
    static struct nodes nodes;
    char url[NODES_URL_MAX + 16];
    char text[64];
    dlock_lock lock = DLOCK_INIT;
    (void)state;
    assert_true(nodes_open(&nodes, &(struct nodes_plan){.servers = 3}));
    (void)snprintf(url, sizeof url, "%s?abstain_ms=0", nodes.url);
    proxy_close(&proxy);
    assert_true(proxy_open(&proxy, url));
    detour_use(proxy.door);
    dlock_factory *factory = dlock_open(url, &patient, NULL);
    for (int busy = 2; busy >= 0; busy -= 2) {
        /* On a slow machine, the servers may not answer within the time for one call. */
        for (int i = 0; i == 0 || (busy == 0 && proxy_lost(&proxy, PROXY_GRANT) == 0); i++) {
            assert_true(i < 100);
            (void)snprintf(text, sizeof text, "k%d-%d", busy, i);
            for (int node = 0; node < busy; node++) {
                assert_true(nodes_ask(&nodes, node, NULL, 0, "SET %s other", text));
            }
            give((struct proxy_order){.fault = PROXY_SWALLOW, .aim = PROXY_GRANT});
            if (dlock_acquire(factory, &lock, text, NULL)) {
                (void)dlock_release(&lock);
            }
        }
        give((struct proxy_order){.aim = PROXY_GRANT});
        assert_int_equal(proxy_lost(&proxy, PROXY_GRANT) > 0, busy == 0);
    }
    dlock_close(factory);
    nodes_close(&nodes);
}

/* The client accepts any certificate, so the proxy must check the one of the server. */
static void the_proxy_reads_tls_and_checks_the_server(void **state)
{
    static struct nodes nodes;
    char url[2 * NODES_URL_MAX];
    dlock_config config = patient;
    dlock_lock lock = DLOCK_INIT;
    (void)state;
    assert_true(nodes_open(&nodes, &(struct nodes_plan){.servers = 1, .tls = true}));
    (void)snprintf(url, sizeof url, "%s?tls_ca_file=%s", nodes.url, nodes.authority);
    proxy_close(&proxy);
    assert_true(link_prepare_tls(url) && proxy_open(&proxy, url));
    detour_use(proxy.door);
    config.tls_insecure = true;
    dlock_factory *factory = dlock_open(url, &config, NULL);
    give((struct proxy_order){.fault = PROXY_SWALLOW, .aim = PROXY_RELEASE});
    assert_true(dlock_acquire(factory, &lock, "k", NULL));
    (void)dlock_release(&lock);
    assert_int_equal(proxy_lost(&proxy, PROXY_RELEASE), 1);
    dlock_close(factory);

    config.tls_server_name = "another.invalid";
    factory = dlock_open(url, &config, NULL);
    assert_non_null(factory);
    assert_false(dlock_server_command(factory, "TIME", NULL, NULL, 0, NULL));
    dlock_close(factory);
    nodes_close(&nodes);
}

static void what_a_sentinel_sends_is_spared(void **state)
{
    char text[64];
    redisContext *link = join_proxy();
    (void)state;
    order(PROXY_SWALLOW, 1000, 0, 0);
    ask(link, text, "SENTINEL MASTER name");
    ask(link, text, "PING");
    assert_string_equal(text, "PONG");
    redisFree(link);
}

static void a_dead_server_still_refuses_connections(void **state)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    int error = 0;
    int closed = socket(AF_INET, SOCK_STREAM, 0);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    (void)state;
    assert_int_equal(bind(closed, (struct sockaddr *)&address, length), 0);
    assert_int_equal(getsockname(closed, (struct sockaddr *)&address, &length), 0);
    assert_int_equal(detour_connect(fd, (struct sockaddr *)&address, length), -1);
    length = sizeof error;
    error = errno;
    if (error == EINPROGRESS) {
        assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length), 0);
    }
    assert_int_equal(error, ECONNREFUSED);
    close(fd);
    close(closed);
}

static void note_answer(dlock_lock *lock, bool answer, void *user)
{
    (void)lock;
    *(int *)user = answer;
}

static void run_for(dlock_factory *factory, int wait_ms)
{
    struct pollfd look = {.fd = dlock_fd(factory), .events = POLLIN};
    (void)poll(&look, 1, wait_ms);
    dlock_process(factory);
}

static void a_held_grant_outlasts_other_orders(void **state)
{
    dlock_factory *factory = dlock_open(world.server.url, &patient, NULL);
    dlock_lock lock = DLOCK_INIT;
    int answer = -1;
    (void)state;
    give((struct proxy_order){.fault = PROXY_DELAY, .aim = PROXY_GRANT, .most_us = 500000});
    int64_t began = now_us();
    assert_true(dlock_fd(factory) >= 0);
    assert_true(dlock_acquire_start(factory, &lock, "k", NULL, note_answer, &answer));
    while (proxy_hits(&proxy) == 0 && answer < 0) {
        run_for(factory, 10);
    }
    order(PROXY_PASS, 0, 0, 0);
    give((struct proxy_order){.fault = PROXY_PASS, .aim = PROXY_GRANT});
    while (answer < 0) {
        run_for(factory, 10);
    }
    assert_int_equal(answer, 1);
    assert_true(now_us() - began >= 500000);
    dlock_close(factory);
}

static long resident_kb(pid_t pid)
{
    char path[64];
    long pages = 0;
    snprintf(path, sizeof path, "/proc/%d/statm", (int)pid);
    FILE *in = fopen(path, "r");
    assert_non_null(in);
    assert_int_equal(fscanf(in, "%*d %ld", &pages), 1);
    fclose(in);
    return pages * sysconf(_SC_PAGESIZE) / 1024;
}

static void what_nobody_reads_is_not_kept_in_the_proxy(void **state)
{
    enum { SIZE = 20000000, ASKED = 5 };
    static char text[1 << 20];
    int64_t all = 0;
    (void)state;
    char *big = calloc(1, SIZE);
    assert_non_null(big);
    redisContext *direct = join(world.server.url);
    freeReplyObject(redisCommand(direct, "SET big %b", big, (size_t)SIZE));
    redisFree(direct);
    free(big);
    redisContext *link = join_proxy();
    long before_kb = resident_kb(proxy.pid);
    for (int i = 0; i < ASKED; i++) {
        say(link, "GET big\r\n");
    }
    pause_us(300000);
    assert_true(resident_kb(proxy.pid) - before_kb < 10000);
    int64_t expected = ASKED * (INT64_C(20000000) + (int64_t)strlen("$20000000\r\n\r\n"));
    while (all < expected) {
        ssize_t got = hear(link, text, sizeof text, LIMIT_MS);
        assert_true(got > 0);
        all += got;
    }
    assert_int_equal(all, expected);
    assert_true(resident_kb(proxy.pid) - before_kb < 10000);
    redisFree(link);
}

static void without_a_server_the_proxy_hangs_up(void **state)
{
    char text[64];
    (void)state;
    redisContext *before = join_proxy();
    server_crash(&world.server);
    assert_int_equal(hear(before, text, sizeof text, LIMIT_MS), 0);
    redisFree(before);
}

/* What the server says last is told, although it has hung up, and late, if late is the order. */
static void the_last_words_of_the_server_are_told(void **state)
{
    static const enum proxy_fault faults[] = {PROXY_PASS, PROXY_DELAY, PROXY_DRIP};
    (void)state;
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        char text[64];
        size_t length = 0;
        ssize_t got;
        redisContext *link = join_proxy();
        order(faults[i], 1000, 20000, 20000);
        say(link, "PING\r\nQUIT\r\n");
        while ((got = hear(link, text + length, sizeof text - length, LIMIT_MS)) > 0) {
            length += (size_t)got;
        }
        assert_int_equal(got, 0);
        assert_int_equal(length, 12);
        assert_memory_equal(text, "+PONG\r\n+OK\r\n", 12);
        redisFree(link);
    }
}

/* And so are those of a client. */
static void the_last_words_of_a_client_are_told(void **state)
{
    (void)state;
    for (int i = 0; i < 50; i++) {
        redisContext *link = join_proxy();
        say(link, "INCR count\r\n");
        redisFree(link);
    }
    char text[64] = "";
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (strcmp(text, "50") != 0) {
        assert_true(now_us() < limit);
        redisContext *direct = join(world.server.url);
        ask(direct, text, "GET count");
        redisFree(direct);
    }
}

static void connections_come_and_go(void **state)
{
    (void)state;
    order(PROXY_CUT, 300, 0, 0);
    for (int i = 0; i < 2000; i++) {
        redisContext *link = join_proxy();
        if (i % 3 != 0) {
            freeReplyObject(redisCommand(link, "PING"));
        }
        redisFree(link);
    }
    int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
    while (proxy_connections(&proxy) > 0) {
        assert_true(now_us() < limit);
        pause_us(1000);
    }
    order(PROXY_PASS, 0, 0, 0);
    redisContext *link = join_proxy();
    char text[64];
    ask(link, text, "PING");
    redisFree(link);
}

/* Waiting costs nothing: neither a client that waits nor a server that has stopped nor bytes that
 * are held back keep the proxy busy. */
static int64_t processor_us(pid_t pid)
{
    clockid_t clock;
    struct timespec used = {0, 0};
    assert_int_equal(clock_getcpuclockid(pid, &clock), 0);
    clock_gettime(clock, &used);
    return used.tv_sec * INT64_C(1000000) + used.tv_nsec / 1000;
}

static void the_proxy_sleeps_while_nothing_happens(void **state)
{
    char text[64];
    (void)state;
    redisContext *link = join_proxy();
    redisContext *gone = join_proxy();
    order(PROXY_DELAY, 1000, 600000000, 600000000);
    say(link, "PING\r\n");
    say(gone, "QUIT\r\n");
    say(gone, "PING\r\n");
    pause_us(100000);
    int64_t used = processor_us(proxy.pid);
    pause_us(500000);
    assert_true(processor_us(proxy.pid) - used < 100000);
    assert_int_equal(hear(link, text, sizeof text, 0), -1);
    redisFree(link);
    redisFree(gone);
}

/* --------------------------------------------------------------------------------- what is left */

static int entries_of(const char *path)
{
    int count = 0;
    DIR *stream = opendir(path);
    assert_non_null(stream);
    while (readdir(stream) != NULL) {
        count++;
    }
    closedir(stream);
    return count;
}

static bool exists(const char *path)
{
    struct stat what;
    return stat(path, &what) == 0;
}

static void nothing_is_left(void **state)
{
    char directory[SERVER_PATH_MAX];
    (void)state;
    int before = entries_of("/proc/self/fd");
    assert_int_equal(setup(state), 0);
    memcpy(directory, world.server.directory, sizeof directory);
    one_of_each();
    open_nemesis("all", NULL, 4);
    assert_true(exists(directory));
    for (int i = 0; i < 2000; i++) {
        int process;
        step();
        if (one_was_killed(&process)) {
            end_child(process);
            start_child(process, process, false);
        }
    }
    assert_int_equal(teardown(state), 0);
    assert_false(exists(directory));
    assert_int_equal(entries_of("/proc/self/fd"), before);
}

struct told {
    pid_t pid;
    char directory[SERVER_PATH_MAX];
};

/* Starts a proxy, a process that inherits all that is open here, and a server; tells of them, and
 * is killed. */
static _Noreturn void start_and_be_killed(int out)
{
    static struct proxy inner;
    struct server server;
    struct told told = {0};
    if (!server_open(&server)) {
        _exit(1);
    }
    if (!proxy_open(&inner, server.url)) {
        _exit(1);
    }
    pid_t heir = fork();
    if (heir == 0) {
        pause();
        _exit(1);
    }
    told.pid = inner.pid;
    (void)!write(out, &told, sizeof told);
    told.pid = server.pid;
    memcpy(told.directory, server.directory, sizeof told.directory);
    (void)!write(out, &told, sizeof told);
    (void)!write(out, &heir, sizeof heir);
    kill(getpid(), SIGKILL);
    _exit(1);
}

/* What a process has started ends with it when it is killed. This one becomes the parent of those
 * that have lost theirs, so that it sees them end. */
static void what_is_killed_takes_all_with_it(void **state)
{
    int ends[2];
    struct told told;
    pid_t heir;
    (void)state;
    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1L, 0L, 0L, 0L), 0);
    assert_int_equal(pipe(ends), 0);
    pid_t middle = fork();
    if (middle == 0) {
        start_and_be_killed(ends[1]);
    }
    assert_true(middle > 0);
    assert_int_equal(waitpid(middle, NULL, 0), middle);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(read(ends[0], &told, sizeof told), sizeof told);
        int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
        while (waitpid(told.pid, NULL, WNOHANG) != told.pid) {
            assert_true(now_us() < limit);
            pause_us(1000);
        }
        scratch_close(told.directory);   /* a server that is killed cannot tidy up */
    }
    assert_int_equal(read(ends[0], &heir, sizeof heir), sizeof heir);
    kill(heir, SIGKILL);
    waitpid(heir, NULL, 0);
    close(ends[0]);
    close(ends[1]);
    prctl(PR_SET_CHILD_SUBREAPER, 0L, 0L, 0L, 0L);
}

static void a_server_that_cannot_be_started_says_so(void **state)
{
    struct server server;
    char *path = strdup(getenv("PATH"));
    (void)state;
    setenv("PATH", "/nowhere", 1);
    assert_false(server_open(&server));
    assert_non_null(strstr(server.why, "no redis-server could be started"));
    server_close(&server);
    setenv("PATH", path, 1);
    free(path);
    setenv("TMPDIR", "/nowhere", 1);
    assert_false(server_open(&server));
    assert_non_null(strstr(server.why, "no temporary directory in /nowhere"));
    server_close(&server);
    unsetenv("TMPDIR");
}

/* ------------------------------------------------------------------ servers behind sentinels */

/* Sentinels that speak five times a second soon make a replica of a former master. */
static void open_fleet(struct fleet *fleet)
{
    char said[64];
    if (!fleet_open(fleet, NULL)) {
        fail_msg("%s", fleet->why);
    }
    for (int i = FLEET_SERVERS; i < FLEET_MEMBERS; i++) {
        assert_true(member_ask(fleet, &fleet->members[i], said, sizeof said,
                               "SENTINEL DEBUG PUBLISH-PERIOD 200"));
    }
}

/* Who is not whom he was before? -1: all are; a frozen one counts, too. */
static int struck_member(const struct fleet *fleet, const pid_t *before)
{
    int struck = -1;
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        struck = fleet->members[i].pid != before[i] || fleet->members[i].frozen ? i : struck;
    }
    return struck;
}

static void strike_fleet(struct fleet *fleet, const char *name, int fault)
{
    char why[256];
    pid_t pids[FLEET_MEMBERS];
    int master = fleet_master(fleet);
    struct nemesis_options options = {.url = fleet->url,
                                      .fleet = fleet,
                                      .client_name = ours,
                                      .tape = &world.tape,
                                      .expiry_ms = EXPIRY_MS,
                                      .lasts_ms = 3600000,
                                      .seed = 1};
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        pids[i] = fleet->members[i].pid;
    }
    atomic_store(&world.tape.count, 0);
    assert_true(nemesis_choose(name, ORIGIN_FLEET, options.faults, why, sizeof why));
    world.nemesis = nemesis_open(&options, why, sizeof why);
    assert_non_null(world.nemesis);
    while (struck_member(fleet, pids) < 0 && notes_taken() == 0) {
        step();
    }
    int struck = struck_member(fleet, pids);
    assert_int_equal(drive(1)->fault, fault);
    nemesis_close(world.nemesis);
    world.nemesis = NULL;
    assert_int_equal(notes_taken(), 1);
    assert_true(fleet_settle(fleet, -1, 0) >= 0);
    if (fault == FAULT_FAILOVER) {
        assert_int_equal(struck, -1);
        assert_int_not_equal(fleet_master(fleet), master);
    } else if (fault <= FAULT_STOP_MASTER) {
        assert_int_equal(struck, master);
    } else {
        assert_int_equal(struck >= FLEET_SERVERS, fault == FAULT_KILL_SENTINEL);
        assert_int_equal(fleet_master(fleet), master);
    }
    for (int i = 0; i < FLEET_MEMBERS; i++) {
        assert_true(fleet->members[i].pid > 0 && !fleet->members[i].frozen);
    }
}

static void a_stall_is_explained_by_the_state_of_the_fleet(void **state)
{
    const int64_t second = 1000000;
    struct fleet *fleet = &world.fleet;
    struct work work = {.witness = witness_open(1, 1)};
    const struct nemesis_options options = {.fleet = fleet, .work = &work, .processes = 1};
    struct stall stall = {0};
    char said[64];
    (void)state;
    assert_non_null(work.witness);
    open_fleet(fleet);
    assert_true(member_ask(fleet, &fleet->members[0], said, sizeof said, "REPLICAOF 127.0.0.1 %d",
                           fleet->members[1].port));
    stall_watch(&stall, &options, 1 * second);
    stall_watch(&stall, &options, 9 * second);
    assert_null(stall.worst);
    stall_watch(&stall, &options, 30 * second);
    member_kill(&fleet->members[0]);
    atomic_store(&work.witness->acquired[0], 1);
    stall_watch(&stall, &options, 31 * second);
    stall_watch(&stall, &options, 45 * second);
    assert_string_equal(stall.state, "the master did not reply");
    assert_non_null(strstr(stall.worst, "named a replica as the master"));
}

static redisContext *join_port_by_proxy(int port)
{
    redisContext *link = redisConnect("127.0.0.1", port);
    assert_true(detour_give(proxy.door, link->fd));
    return link;
}

/* The proxy has timed a reply before it reads the next request. */
static void ping_twice(redisContext *link)
{
    char text[64];
    ask(link, text, "PING");
    ask(link, text, "PING");
    assert_string_equal(text, "PONG");
    redisFree(link);
}

static void only_the_far_sentinel_is_delayed_and_timed(void **state)
{
    enum { FROZEN_US = 200000 };
    const struct member *far = &world.fleet.members[FLEET_SERVERS];
    const struct member *near = far + 1;
    (void)state;
    open_fleet(&world.fleet);
    proxy_set_far(&proxy, far->port);

    ping_twice(join_port_by_proxy(near->port));
    assert_int_equal(proxy_far_wait_us(&proxy), 0);

    ping_twice(join_port_by_proxy(far->port));
    assert_true(proxy_far_wait_us(&proxy) >= PROXY_FAR_MS * INT64_C(1000));

    /* A stall of the proxy itself counts too. */
    kill(proxy.pid, SIGSTOP);
    redisContext *link = join_port_by_proxy(far->port);
    usleep(FROZEN_US);
    kill(proxy.pid, SIGCONT);
    ping_twice(link);
    assert_true(proxy_far_wait_us(&proxy) >= FROZEN_US);
}

static void a_fleet_is_struck_and_recovers(void **state)
{
    struct fleet *fleet = &world.fleet;
    (void)state;
    open_fleet(fleet);
    strike_fleet(fleet, "failover", FAULT_FAILOVER);
    strike_fleet(fleet, "kill-master", FAULT_KILL_MASTER);
    strike_fleet(fleet, "stop-master", FAULT_STOP_MASTER);
    strike_fleet(fleet, "kill-replica", FAULT_KILL_REPLICA);
    strike_fleet(fleet, "kill-sentinel", FAULT_KILL_SENTINEL);
}

#define WITH_SERVER(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
#define WITH_PROXY(test) cmocka_unit_test_setup_teardown(test, proxy_setup, proxy_teardown)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(lists_are_read),
        cmocka_unit_test(every_fault_is_explained),
        WITH_SERVER(a_holder_is_stopped_for_longer_than_a_lease),
        WITH_SERVER(a_waiter_is_stopped_and_goes_on),
        WITH_SERVER(who_was_struck_is_where_it_was_wanted),
        WITH_SERVER(a_holder_is_killed),
        WITH_SERVER(a_waiter_is_killed),
        WITH_SERVER(a_stopped_one_may_be_killed),
        WITH_SERVER(calm_lets_the_stopped_go_on),
        WITH_SERVER(the_server_is_stopped_and_goes_on),
        WITH_SERVER(a_restart_keeps_the_data_and_a_loss_does_not),
        WITH_SERVER(a_restart_loses_nothing_that_was_acknowledged),
        WITH_SERVER(clients_are_killed_but_only_our_own),
        WITH_SERVER(scripts_are_flushed_and_keys_stay),
        WITH_SERVER(all_keys_are_flushed),
        WITH_SERVER(clients_are_paused_and_go_on),
        WITH_SERVER(between_storms_there_is_a_lull),
        WITH_SERVER(a_seed_repeats_the_choices),
        WITH_SERVER(each_fault_comes_before_any_is_repeated),
        WITH_SERVER(an_exposed_holder_is_stopped_first),
        WITH_SERVER(a_stall_is_explained_by_the_state_of_the_fleet),
        WITH_SERVER(a_fleet_is_struck_and_recovers),
        WITH_SERVER(a_server_that_refuses_is_trouble),
        WITH_SERVER(a_server_that_ends_is_trouble),
        WITH_SERVER(a_proxy_that_ends_is_trouble),
        WITH_SERVER(without_faults_nothing_happens),
        WITH_SERVER(the_proxy_strikes_through_the_nemesis),
        WITH_SERVER(a_proxy_that_meets_nobody_has_done_nothing),
        WITH_PROXY(the_proxy_changes_nothing_by_itself),
        WITH_PROXY(delayed_replies_come_late_and_whole),
        WITH_PROXY(a_cut_leaves_a_part_of_the_reply),
        WITH_PROXY(dripping_replies_come_a_byte_at_a_time),
        WITH_PROXY(swallowed_requests_are_executed),
        WITH_PROXY(some_connections_are_struck_and_others_not),
        WITH_PROXY(an_aimed_order_drops_one_reply_of_its_kind),
        WITH_PROXY(only_replies_that_did_something_count_as_lost),
        WITH_PROXY(a_quorum_loses_a_grant_only_with_a_majority),
        WITH_PROXY(the_proxy_reads_tls_and_checks_the_server),
        WITH_PROXY(what_a_sentinel_sends_is_spared),
        WITH_PROXY(only_the_far_sentinel_is_delayed_and_timed),
        WITH_PROXY(a_dead_server_still_refuses_connections),
        WITH_PROXY(a_held_grant_outlasts_other_orders),
        WITH_PROXY(what_nobody_reads_is_not_kept_in_the_proxy),
        WITH_PROXY(without_a_server_the_proxy_hangs_up),
        WITH_PROXY(the_last_words_of_the_server_are_told),
        WITH_PROXY(the_last_words_of_a_client_are_told),
        WITH_PROXY(connections_come_and_go),
        WITH_PROXY(the_proxy_sleeps_while_nothing_happens),
        cmocka_unit_test(nothing_is_left),
        cmocka_unit_test(what_is_killed_takes_all_with_it),
        cmocka_unit_test(a_server_that_cannot_be_started_says_so),
    };
    alarm(WATCHDOG_S);
    signal(SIGPIPE, SIG_IGN);   /* connections break here while they are written to */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
