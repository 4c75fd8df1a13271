#include "stress/mutex/nemesis.h"

#include "stress/mutex/maintenance.h"
#include "stress/mutex/missing.h"
#include "stress/mutex/stall.h"
#include "stress/shared/servers/detour.h"
#include "stress/shared/servers/link.h"
#include "stress/shared/servers/proxy.h"
#include "stress/shared/workers/witness.h"

#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

/* How long things take. What depends on the lease is in hundredths of it. */
enum {
    PAUSE_MIN_MS = 20,        /* between two faults of a lane                             */
    PAUSE_MAX_MS = 600,
    SHORT_PAUSE_MAX_MS = 100, /* after a fault that disturbs few workers                  */
    RECOVERY = 2,             /* a pause grows by so many times the stall before it       */
    LONG_ONE_IN = 4,          /* of the faults that stall all workers                     */
    AIM_MS = 300,             /* the time to wait for an exposed process, or for a reply  */
    MISSING_AIM_MS = 1500,    /* the same, while the fault's situation is missing          */
    OVERDUE_MS = 2000,        /* mostly all situations have happened by then              */
    OPENING_MAX_MS = 7000,    /* faults wait no longer for missing situations             */
    EXPOSED_MS = 5,
    LURE_MS = 20,
    UNAIMED_ONE_IN = 6,
    HAND_OFF_MS = 30,         /* a waiter's turn comes by then                            */
    AGAIN_MS = 4,             /* nobody was where the fault wants him: look again         */
    ASK_AGAIN_MS = 500,       /* the server could not be asked                            */
    STORM_MS = 8000,
    LULL_MS = 2500,           /* and a lease                                              */
    STOP_MIN = 110,           /* longer than a lease                                      */
    WAITER_STOP_MIN = 10,
    STOP_MAX = 250,
    AIMED_STOP_MAX = 130,     /* in a longer stop, another fault would cut the connection */
    GRANT_LATE_MIN = 75,      /* after a whole lease the client would not read the reply  */
    GRANT_LATE_MAX = 90,
    SERVER_STOP_MAX = 150,
    SERVER_DOWN_MAX_MS = 300,
    SERVER_BACK_MS = 15000,   /* then it is given up                                      */
    CLIENT_PAUSE_MAX_MS = 1500,
    CLIENT_PAUSE_LATE_MS = 150,   /* the server looks ten times a second if it is over    */
    SHORT_MS = 50,            /* what lasts, lasts so long at least                       */
    PROXY_MAX_MS = 1500,
    DELAY_MAX_US = 300000,
    DRIP_MAX_US = 2000,
    GRANT_MAX_US = 2000000,   /* the client has given up by then                          */
    LINK_MS = 5000,           /* a machine may be busy with others                          */
    CALM_MS = 20000,
    FLEET_LOOK_MS = 20,       /* between two looks at the sentinels                       */
    FLEET_DOWN_MAX_MS = 6000, /* who was struck comes back; a new master takes 2 to 4 s   */
    FLEET_TOLD_MS = 500,      /* behind the sentinels every process knows, too            */
    FLEET_UNSEEN_MS = 6000,   /* a new master that nobody ordered may be so old           */
    FLEET_LEAST_MS = 5000,    /* so soon nobody says that there will be a new one         */
    FLEET_MOST_MS = 20000,    /* mostly all is well again by then                         */
    FLEET_GIVEN_UP_MS = 90000,
    START_ONE_IN = 3,         /* of the steps of a planned Sentinel failover              */
    NODES_STEP_MS = 50,
    LOSS_WEIGHT = 3,          /* a lost reply blocks no key, but a delayed grant does     */
    MOVE_WEIGHT = 6,          /* the other faults of a cluster take much longer           */
    STAND_TRIES = 200,        /* of 50 us, until a process stands still                   */
    TEXT_MAX = 256
};

/* ----------------------------------------------------------------------------------- the list */

/* What a fault needs beside processes of our own. */
enum need {
    NEEDS_NOTHING,
    NEEDS_CONSENT,
    NEEDS_SERVER,
    NEEDS_REPLICAS,
    NEEDS_FLEET,
    NEEDS_CLUSTER
};

static const struct {
    int origins;           /* that have it, as bits */
    const char *listed;    /* for --list-faults     */
    const char *missing;   /* for the error         */
} needs[] = {
    [NEEDS_NOTHING] = {~0, "", NULL},
    [NEEDS_CONSENT] = {~0, "; with --url only if named", NULL},
    [NEEDS_SERVER] = {1 << ORIGIN_SERVER | 1 << ORIGIN_QUORUM, "; private server only",
                      "a server of our own, without --url, --sentinel or --cluster"},
    [NEEDS_REPLICAS] = {1 << ORIGIN_FLEET | 1 << ORIGIN_CLUSTER, "; with --sentinel or --cluster",
                        "--sentinel or --cluster"},
    [NEEDS_FLEET] = {1 << ORIGIN_FLEET, "; with --sentinel only", "--sentinel"},
    [NEEDS_CLUSTER] = {1 << ORIGIN_CLUSTER, "; with --cluster only", "--cluster"},
};

static const struct kind {
    const char *name;
    const char *means;
    bool outside;
} kinds[FAULT_COUNT] = {
#define FAULT(name, text, means, outside) {text, means, outside},
    FAULTS(FAULT)
#undef FAULT
};

static enum need need_of(int fault)
{
    switch (fault) {
    case FAULT_STOP_SERVER:
    case FAULT_RESTART_SERVER:
    case FAULT_LOSE_SERVER:
        return NEEDS_SERVER;
    case FAULT_SCRIPT_FLUSH:
    case FAULT_FLUSHALL:
    case FAULT_CLIENT_PAUSE:
        return NEEDS_CONSENT;   /* others who use that server would notice */
    case FAULT_FAILOVER:
    case FAULT_KILL_MASTER:
    case FAULT_STOP_MASTER:
    case FAULT_KILL_REPLICA:
    case FAULT_ROLLING_RESTART:
        return NEEDS_REPLICAS;
    case FAULT_KILL_SENTINEL:
        return NEEDS_FLEET;
    case FAULT_MOVE_SLOT:
        return NEEDS_CLUSTER;
    default:
        return NEEDS_NOTHING;
    }
}

void nemesis_list(FILE *out)
{
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        fprintf(out, "  %-15s %s%s%s\n", kinds[fault].name, kinds[fault].means,
                needs[need_of(fault)].listed, kinds[fault].outside ? "; can lose locks" : "");
    }
}

/* Why it cannot be; NULL: it can. */
static const char *lacks(int fault, enum origin origin)
{
    enum need need = need_of(fault);
    return (needs[need].origins & 1 << origin) != 0 ? NULL : needs[need].missing;
}

/* With several servers FLUSHALL has to be named, so that it hides no lock lost by another fault. */
static void choose_all(enum origin origin, bool chosen[FAULT_COUNT])
{
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        chosen[fault] = lacks(fault, origin) == NULL &&
                        (need_of(fault) != NEEDS_CONSENT || origin >= ORIGIN_SERVER) &&
                        (fault != FAULT_FLUSHALL || origin == ORIGIN_SERVER);
    }
}

/* One word of the list. */
static bool choose_word(const char *word, size_t length, enum origin origin,
                        bool chosen[FAULT_COUNT], char *why, size_t room)
{
    bool without = length > 0 && word[0] == '-';
    const char *name = without ? word + 1 : word;
    size_t name_length = without ? length - 1 : length;
    int fault = 0;
    while (fault < FAULT_COUNT && (strlen(kinds[fault].name) != name_length ||
                                   strncmp(kinds[fault].name, name, name_length) != 0)) {
        fault++;
    }
    if (!without && length == 3 && strncmp(word, "all", 3) == 0) {
        choose_all(origin, chosen);
    } else if (!without && length == 4 && strncmp(word, "none", 4) == 0) {
        memset(chosen, 0, FAULT_COUNT * sizeof *chosen);
    } else if (fault == FAULT_COUNT) {
        snprintf(why, room, "unknown fault \"%.*s\"; see --list-faults",
                 (int)(length < 40 ? length : 40), word);
        return false;
    } else if (!without && lacks(fault, origin) != NULL) {
        snprintf(why, room, "%s needs %s", kinds[fault].name, lacks(fault, origin));
        return false;
    } else {
        chosen[fault] = !without;
    }
    return true;
}

bool nemesis_choose(const char *list, enum origin origin, bool chosen[FAULT_COUNT], char *why,
                    size_t room)
{
    bool good = true;
    memset(chosen, 0, FAULT_COUNT * sizeof *chosen);
    if (list[0] == '-') {
        choose_all(origin, chosen);
    }
    for (const char *word = list; good && word != NULL;) {
        size_t length = strcspn(word, ",");
        good = choose_word(word, length, origin, chosen, why, room);
        word = word[length] == ',' ? word + length + 1 : NULL;
    }
    return good;
}

/* --------------------------------------------------------------------------------- the nemesis */

/* Faults of one kind, of which there is one at a time. */
enum {
    LANE_HOLDERS,
    LANE_WAITERS,
    LANE_KILLS,
    LANE_SERVER,
    LANE_PROXY,
    LANE_REPLIES,
    LANE_FLEET,
    LANE_NODES,
    LANES
};

enum { NOT_DONE = -2 };   /* instead of a process: a fault that is not to be put down */

struct lane {
    int wanted;       /* the fault that is under way or comes next; -1 = none was chosen yet */
    bool active;
    int64_t next;     /* not active: when to begin */
    int64_t aim_until;   /* until then only an exposed process is struck; 0 = any is */
    int64_t from;
    int64_t until;    /* active: when it is over   */
    int64_t lingers;  /* its effect lasts so much longer */
    int process;      /* whom it strikes           */
    pid_t pid;
    bool waits;       /* something is done by now, and has to come to its end by itself   */
    bool provokes;    /* the fault was chosen because its situation is missing            */
    uint64_t swaps;   /* of the stopped holder's store, when it was stopped               */
    uint64_t struck;  /* by the proxy, before                                             */
    uint64_t dice;
};

struct nemesis {
    struct nemesis_options options;
    struct lane lanes[LANES];
    struct proxy proxy;
    struct strike strike;
    struct maintenance maintenance;
    struct missing missing;
    struct stall stall;
    redisContext *link;
    uint64_t link_dice;
    int deck[FAULT_COUNT];    /* how often each fault may still be chosen in this round */
    int turns[FAULT_COUNT];   /* how often it has been chosen                           */
    int master;               /* of the fleet, as the sentinels had it last        */
    struct member *victim;    /* of the fleet: killed, or stopped; NULL = all run  */
    int64_t mend_at;          /* when the victim may go on                         */
    int64_t began;            /* 0 = not yet */
    bool calm;
    char trouble[TEXT_MAX];   /* "" = none */
};

__attribute__((format(printf, 2, 3))) static void give_up(struct nemesis *nemesis,
                                                          const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (nemesis->trouble[0] == '\0') {
        vsnprintf(nemesis->trouble, sizeof nemesis->trouble, format, arguments);
    }
    va_end(arguments);
}

static int64_t between(struct lane *lane, int64_t least, int64_t most)
{
    return least + (int64_t)draw(&lane->dice, (uint64_t)(most > least ? most - least : 0) + 1);
}

/* Microseconds, of hundredths of a lease. */
static int64_t leases(const struct nemesis *nemesis, struct lane *lane, int64_t least, int64_t most)
{
    return between(lane, least, most) * nemesis->options.expiry_ms * 10;
}

/* A time up to `most`, but mostly in the first tenth of that range. */
static int64_t mostly_short(struct lane *lane, int64_t least, int64_t most)
{
    bool any = draw(&lane->dice, LONG_ONE_IN) == 0;
    return between(lane, least, any ? most : least + (most - least) / 10);
}

static int64_t server_stall_us(const struct nemesis *nemesis, struct lane *lane)
{
    return SHORT_MS * INT64_C(1000) +
           mostly_short(lane, 0, SERVER_STOP_MAX) * nemesis->options.expiry_ms * 10;
}

static void rest_us(long span)
{
    struct timespec pause = {0, span * 1000};
    nanosleep(&pause, NULL);
}

static void put_down(struct nemesis *nemesis, const struct lane *lane, int process, int64_t to)
{
    const struct fault_note note = {
        .from = lane->from, .to = to, .fault = lane->wanted, .process = process};
    if (process != NOT_DONE) {
        fault_tape_append(nemesis->options.tape, &note);
    }
}

/* The workers must run between faults, or the faults would hit nothing. */
static int64_t pause_us(const struct nemesis *nemesis, struct lane *lane, int64_t lasted)
{
    switch (lane - nemesis->lanes) {
    case LANE_KILLS:   /* a key may be blocked for a lease */
        return (between(lane, PAUSE_MIN_MS, PAUSE_MAX_MS) + nemesis->options.expiry_ms) * 1000;
    case LANE_SERVER:
    case LANE_PROXY:
        return between(lane, PAUSE_MIN_MS, PAUSE_MAX_MS) * 1000 + RECOVERY * lasted;
    case LANE_HOLDERS:
    case LANE_WAITERS:
    case LANE_REPLIES:
        return between(lane, PAUSE_MIN_MS, SHORT_PAUSE_MAX_MS) * 1000;
    default:
        return between(lane, PAUSE_MIN_MS, PAUSE_MAX_MS) * 1000;
    }
}

static void finish(struct nemesis *nemesis, struct lane *lane, int process)
{
    int64_t now = now_us();
    put_down(nemesis, lane, process, now + lane->lingers);
    lane->active = false;
    lane->wanted = -1;
    lane->next = now + pause_us(nemesis, lane, now - lane->from);
}

/* --------------------------------------------------------------------------------- processes */

/* Does the process stand, after SIGSTOP? Its end, if it comes to that, is left to who waits for it.
 */
static bool stands(pid_t pid)
{
    for (int tries = 0; tries < STAND_TRIES; tries++) {
        siginfo_t info = {.si_pid = 0};
        if (waitid(P_PID, (id_t)pid, &info, WEXITED | WSTOPPED | WNOHANG | WNOWAIT) != 0) {
            return false;
        }
        if (info.si_pid == pid) {
            return info.si_code == CLD_STOPPED;
        }
        rest_us(50);
    }
    return false;
}

static bool is_seized(const struct nemesis *nemesis, pid_t pid)
{
    for (int kind = LANE_HOLDERS; kind <= LANE_KILLS; kind++) {
        if (nemesis->lanes[kind].active && nemesis->lanes[kind].pid == pid) {
            return true;
        }
    }
    return false;
}

/* A waiter that has just queued is about to get the lock. Most others wait for a blocked key. */
static bool is_target(const struct lane *lane, const struct place *place, int where)
{
    bool exposed = atomic_load(&place->exposed) > lane->from - EXPOSED_MS * INT64_C(1000);
    return atomic_load(&place->where) == where && (exposed || lane->from >= lane->aim_until);
}

/* Stops the process of this place if it is where the fault wants it, and looks again when it
 * stands: it may have gone on meanwhile, and must be let go then. */
static bool seize(struct nemesis *nemesis, struct lane *lane, int process, int where)
{
    struct place *place = &nemesis->options.places[process];
    pid_t pid = atomic_load(&place->pid);
    lane->from = now_us();
    if (pid <= 0 || is_seized(nemesis, pid) || !is_target(lane, place, where)) {
        return false;
    }
    if (kill(pid, SIGSTOP) == 0 && stands(pid) && is_target(lane, place, where)) {
        lane->process = process;
        lane->pid = pid;
        return true;
    }
    kill(pid, SIGCONT);
    return false;
}

static bool seize_one(struct nemesis *nemesis, struct lane *lane, int where)
{
    int processes = nemesis->options.processes;
    int first = (int)draw(&lane->dice, (uint64_t)processes);
    for (int i = 0; i < processes; i++) {
        if (seize(nemesis, lane, (first + i) % processes, where)) {
            return true;
        }
    }
    return false;
}

static bool still_there(const struct nemesis *nemesis, const struct lane *lane)
{
    return atomic_load(&nemesis->options.places[lane->process].pid) == lane->pid;
}

static uint64_t swaps_of_store(const struct nemesis *nemesis, const struct lane *lane)
{
    int key = atomic_load(&nemesis->options.places[lane->process].key);
    return atomic_load(&nemesis->options.work->witness->fenced_ledger[key].word);
}

static bool stop_begins(struct nemesis *nemesis, struct lane *lane)
{
    bool holder = lane->wanted == FAULT_STOP_HOLDER;
    if (!seize_one(nemesis, lane, holder ? HOLDING : WAITING)) {
        return false;
    }
    bool aimed = lane->aim_until != 0;
    int64_t least = holder || aimed ? STOP_MIN : WAITER_STOP_MIN;
    lane->until = lane->from + leases(nemesis, lane, least, aimed ? AIMED_STOP_MAX : STOP_MAX);
    lane->swaps = lane->provokes ? swaps_of_store(nemesis, lane) : 0;
    lane->active = true;
    return true;
}

/* A write is stale only after the next holder has used the store. */
static void stop_ends(struct nemesis *nemesis, struct lane *lane)
{
    if (lane->provokes && !nemesis->calm && swaps_of_store(nemesis, lane) == lane->swaps &&
        now_us() - lane->from < STOP_MAX * nemesis->options.expiry_ms * 10) {
        return;
    }
    if (still_there(nemesis, lane)) {
        kill(lane->pid, SIGCONT);
    }
    finish(nemesis, lane, lane->process);
}

/* A stopped waiter is still subscribed. If it is killed a little later, the server has handed the
 * lock to it by then. Otherwise the server finds its ticket dead. */
static bool kill_begins(struct nemesis *nemesis, struct lane *lane)
{
    bool holder = lane->wanted == FAULT_KILL_HOLDER;
    if (!seize_one(nemesis, lane, holder ? HOLDING : WAITING)) {
        return false;
    }
    bool later = !holder && nemesis->turns[lane->wanted] % 2 == 1;
    lane->until = lane->from + (later ? HAND_OFF_MS * 1000 : 0);
    lane->active = true;
    return true;
}

static void kill_ends(struct nemesis *nemesis, struct lane *lane)
{
    if (!still_there(nemesis, lane)) {
        finish(nemesis, lane, NOT_DONE);
        return;
    }
    lane->from = now_us();
    atomic_store(&nemesis->options.places[lane->process].struck, lane->from);
    kill(lane->pid, SIGKILL);
    finish(nemesis, lane, lane->process);
}

/* -------------------------------------------------------------------------------- the server */

static void drop_link(struct nemesis *nemesis)
{
    if (nemesis->link != NULL) {
        redisFree(nemesis->link);
        nemesis->link = NULL;
    }
}

/* Of several servers, it connects to a random one. */
static bool have_link(struct nemesis *nemesis)
{
    char why[TEXT_MAX];
    if (nemesis->link == NULL) {
        const char *url = nemesis->options.url;
        int nth = (int)draw(&nemesis->link_dice, (uint64_t)link_servers(url));
        nemesis->link = link_open_nth(url, nth, LINK_MS, why, sizeof why);
        if (nemesis->link == NULL && nemesis->options.server != NULL) {
            give_up(nemesis, "the nemesis cannot reach the server: %.150s", why);
        }
    }
    return nemesis->link != NULL;
}

/* The reply to a command; NULL: not done. Somebody else's server may be gone for a while, and the
 * run goes on; but one that refuses does so for good. */
static redisReply *taken(struct nemesis *nemesis, redisReply *reply)
{
    const char *name = kinds[nemesis->lanes[LANE_SERVER].wanted].name;
    if (reply == NULL) {
        if (nemesis->options.server != NULL) {
            give_up(nemesis, "%s: no answer: %.150s", name, nemesis->link->errstr);
        }
        drop_link(nemesis);
    } else if (reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "READONLY ", 9) == 0) {
        drop_link(nemesis);   /* another is the master by now */
        freeReplyObject(reply);
        reply = NULL;
    } else if (reply->type == REDIS_REPLY_ERROR) {
        give_up(nemesis, "%s: the server refuses: %.150s", name, reply->str);
        freeReplyObject(reply);
        reply = NULL;
    }
    return reply;
}

static bool obeyed(struct nemesis *nemesis, redisReply *reply)
{
    reply = taken(nemesis, reply);
    bool good = reply != NULL;
    freeReplyObject(reply);
    return good;
}

/* The number of a line of CLIENT LIST if that client is one of ours; 0 = it is not. */
static long long our_client(const struct nemesis *nemesis, const char *line)
{
    size_t length = strcspn(line, "\n");
    const char *name = strstr(line, " name=");
    size_t wanted = strlen(nemesis->options.client_name);
    if (name == NULL || name >= line + length || strncmp(line, "id=", 3) != 0) {
        return 0;
    }
    name += strlen(" name=");
    bool ours =
        strcspn(name, " \n") == wanted && strncmp(name, nemesis->options.client_name, wanted) == 0;
    return ours ? strtoll(line + 3, NULL, 10) : 0;
}

/* All of them, half, or a few. */
static bool kill_clients(struct nemesis *nemesis, struct lane *lane)
{
    static const uint64_t chances[] = {1000, 500, 100};
    uint64_t chance = chances[draw(&lane->dice, sizeof chances / sizeof *chances)];
    redisReply *list = taken(nemesis, redisCommand(nemesis->link, "CLIENT LIST"));
    bool good = list != NULL && list->str != NULL;
    int killed = 0;
    for (const char *line = good ? list->str : NULL; good && line != NULL;) {
        long long id = our_client(nemesis, line);
        if (id > 0 && draw(&lane->dice, 1000) < chance) {
            /* The answer 0 is none of our business: that client has gone by itself. */
            good = obeyed(nemesis, redisCommand(nemesis->link, "CLIENT KILL ID %lld", id));
            killed++;
        }
        line = strchr(line, '\n');
        line = line != NULL && line[1] != '\0' ? line + 1 : NULL;
    }
    freeReplyObject(list);
    return good && killed > 0;
}

/* While all is paused, so are we: such a pause is left to end by itself. */
static bool client_pause(struct nemesis *nemesis, struct lane *lane)
{
    bool all = draw(&lane->dice, 2) == 0;
    int64_t span_ms = server_stall_us(nemesis, lane) / 1000;
    span_ms = span_ms < CLIENT_PAUSE_MAX_MS ? span_ms : CLIENT_PAUSE_MAX_MS;
    if (!obeyed(nemesis, redisCommand(nemesis->link, "CLIENT PAUSE %lld %s", (long long)span_ms,
                                      all ? "ALL" : "WRITE"))) {
        return false;
    }
    lane->waits = all;
    lane->until = now_us() + (span_ms + CLIENT_PAUSE_LATE_MS) * 1000;
    lane->active = true;
    return true;
}

static bool command_begins(struct nemesis *nemesis, struct lane *lane)
{
    bool may_hang = nemesis->lanes[LANE_FLEET].active || nemesis->lanes[LANE_NODES].active;
    if (link_servers(nemesis->options.url) > 1) {
        drop_link(nemesis);
    }
    if (may_hang || !have_link(nemesis)) {
        return false;
    }
    bool good = false;
    lane->from = now_us();
    switch (lane->wanted) {
    case FAULT_KILL_CLIENTS:
        good = kill_clients(nemesis, lane);
        break;
    case FAULT_SCRIPT_FLUSH:
        good = obeyed(nemesis, redisCommand(nemesis->link, "SCRIPT FLUSH"));
        break;
    case FAULT_FLUSHALL:
        good = obeyed(nemesis, redisCommand(nemesis->link, "FLUSHALL"));
        break;
    default:
        return client_pause(nemesis, lane);
    }
    if (good) {
        finish(nemesis, lane, -1);
    }
    return good;
}

static bool server_begins(struct nemesis *nemesis, struct lane *lane)
{
    struct server *server = nemesis->options.server;
    if (lane->wanted > FAULT_LOSE_SERVER) {
        return command_begins(nemesis, lane);
    }
    lane->from = now_us();
    lane->waits = false;
    lane->active = true;
    if (lane->wanted == FAULT_STOP_SERVER) {
        lane->until = lane->from + server_stall_us(nemesis, lane);
        server_freeze(server);
    } else {
        drop_link(nemesis);
        lane->until = lane->from + mostly_short(lane, 0, SERVER_DOWN_MAX_MS) * 1000;
        server_crash(server);
    }
    return true;
}

static bool restarts(const struct lane *lane)
{
    return lane->active &&
           (lane->wanted == FAULT_RESTART_SERVER || lane->wanted == FAULT_LOSE_SERVER);
}

/* The server is started again when it has been down for long enough, and then waited for. */
static void restart_goes_on(struct nemesis *nemesis, struct lane *lane)
{
    struct server *server = nemesis->options.server;
    if (!lane->waits) {
        if (lane->wanted == FAULT_LOSE_SERVER) {
            server_forget(server);
        }
        lane->waits = true;
        lane->until = now_us() + SERVER_BACK_MS * 1000;
        if (!server_begin(server)) {
            give_up(nemesis, "%.200s", server->why);
            finish(nemesis, lane, -1);
        }
    } else if (now_us() >= lane->until) {
        give_up(nemesis, "the server was started again and does not answer");
        finish(nemesis, lane, -1);
    }
}

/* Called when its time is over. */
static void server_ends(struct nemesis *nemesis, struct lane *lane)
{
    switch (lane->wanted) {
    case FAULT_RESTART_SERVER:
    case FAULT_LOSE_SERVER:
        restart_goes_on(nemesis, lane);
        return;
    case FAULT_STOP_SERVER:
        server_thaw(nemesis->options.server);
        break;
    default:
        if (!lane->waits && have_link(nemesis)) {
            obeyed(nemesis, redisCommand(nemesis->link, "CLIENT UNPAUSE"));
        }
        break;
    }
    finish(nemesis, lane, -1);
}

/* --------------------------------------------------------------------------------- the proxy */

static uint64_t struck_by_proxy(const struct nemesis *nemesis, const struct lane *lane)
{
    int fault = PROXY_DELAY + lane->wanted - FAULT_PROXY_DELAY;
    return lane->wanted >= FAULT_LOSE_ACQUIRE
               ? proxy_hits(&nemesis->proxy)
               : proxy_struck(&nemesis->proxy, (enum proxy_fault)fault);
}

static bool proxy_begins(struct nemesis *nemesis, struct lane *lane)
{
    static const int shares[] = {1000, 500, 200};
    struct proxy_order order = {.seed = lane->dice};
    order.share = shares[draw(&lane->dice, sizeof shares / sizeof *shares)];
    int64_t late_us = nemesis->options.expiry_ms * 600;
    order.fault = PROXY_DELAY + lane->wanted - FAULT_PROXY_DELAY;
    if (order.fault == PROXY_DELAY) {
        order.most_us = between(lane, 1000, late_us < DELAY_MAX_US ? late_us : DELAY_MAX_US);
        order.least_us = order.most_us / 10;
    } else if (order.fault == PROXY_DRIP) {
        order.most_us = between(lane, 0, DRIP_MAX_US);
    }
    lane->from = now_us();
    lane->until = lane->from + mostly_short(lane, SHORT_MS, PROXY_MAX_MS) * 1000;
    lane->active = true;
    lane->waits = false;
    lane->struck = struck_by_proxy(nemesis, lane);
    proxy_give(&nemesis->proxy, &order);
    return true;
}

static bool reply_begins(struct nemesis *nemesis, struct lane *lane)
{
    struct proxy_order order = {.fault = PROXY_SWALLOW, .aim = PROXY_RELEASE};
    lane->from = now_us();
    lane->until = lane->from + AIM_MS * 1000;
    if (lane->wanted == FAULT_DELAY_GRANT) {
        int64_t late_us = leases(nemesis, lane, GRANT_LATE_MIN, GRANT_LATE_MAX);
        order = (struct proxy_order){.fault = PROXY_DELAY, .aim = PROXY_GRANT};
        order.most_us = late_us < GRANT_MAX_US ? late_us : GRANT_MAX_US;
    } else if (lane->wanted == FAULT_LOSE_ACQUIRE) {
        order.aim = PROXY_GRANT;
    }
    lane->lingers = order.most_us;
    lane->active = true;
    lane->waits = false;
    lane->struck = struck_by_proxy(nemesis, lane);
    proxy_give(&nemesis->proxy, &order);
    return true;
}

/* What the proxy held back comes when it reads the order, so that the fault has ended then only.
 * One that met no reply was none. */
static void proxy_ends(struct nemesis *nemesis, struct lane *lane)
{
    bool aimed = lane->wanted >= FAULT_LOSE_ACQUIRE;
    const struct proxy_order pass = {.fault = PROXY_PASS, .aim = aimed ? PROXY_GRANT : PROXY_ANY};
    if (!lane->waits) {
        proxy_give(&nemesis->proxy, &pass);
        lane->waits = true;
    }
    if (nemesis->proxy.pid == 0 || proxy_obeys(&nemesis->proxy)) {
        bool none = struck_by_proxy(nemesis, lane) == lane->struck;
        finish(nemesis, lane, none ? NOT_DONE : -1);
    }
}

/* ------------------------------------------------------------------- servers behind sentinels */

static struct member *victim_of(struct nemesis *nemesis, struct lane *lane)
{
    struct member *members = nemesis->options.fleet->members;
    switch (lane->wanted) {
    case FAULT_KILL_REPLICA:
        return &members[(nemesis->master + between(lane, 1, FLEET_SERVERS - 1)) % FLEET_SERVERS];
    case FAULT_KILL_SENTINEL:
        return &members[between(lane, FLEET_SERVERS, FLEET_MEMBERS - 1)];
    default:
        return &members[nemesis->master];
    }
}

/* Do the processes notice? `waits` says of this lane that its fault has been put down already. */
static bool is_felt(const struct nemesis *nemesis, int fault)
{
    return fault <= FAULT_STOP_MASTER ||
           (fault == FAULT_KILL_REPLICA && nemesis->options.replicated);
}

/* No fault begins near the end of the run, or before the sentinels agree. */
static bool fleet_is_ready(const struct nemesis *nemesis)
{
    int64_t lasts_ms = nemesis->options.lasts_ms;
    int64_t last_ms = lasts_ms > 2 * FLEET_MOST_MS ? lasts_ms - FLEET_MOST_MS : lasts_ms / 2;
    return now_us() <= nemesis->began + last_ms * 1000 &&
           fleet_settle(nemesis->options.fleet, -1, 0) == nemesis->master;
}

static bool fleet_begins(struct nemesis *nemesis, struct lane *lane)
{
    if (!fleet_is_ready(nemesis)) {
        return false;
    }
    lane->from = now_us();
    nemesis->victim = victim_of(nemesis, lane);
    drop_link(nemesis);
    if (lane->wanted == FAULT_STOP_MASTER) {
        member_freeze(nemesis->victim);
    } else {
        member_kill(nemesis->victim);
    }
    nemesis->mend_at = lane->from + between(lane, 0, FLEET_DOWN_MAX_MS) * 1000;
    lane->waits = !is_felt(nemesis, lane->wanted);
    if (lane->waits) {
        put_down(nemesis, lane, -1, lane->from);
    }
    lane->until = lane->from;
    lane->active = true;
    return true;
}

static void mend_fleet(struct nemesis *nemesis)
{
    struct member *victim = nemesis->victim;
    nemesis->victim = NULL;
    if (victim->frozen) {
        member_thaw(victim);
    } else if (!member_begin(nemesis->options.fleet, victim)) {
        give_up(nemesis, "%.200s", nemesis->options.fleet->why);
    }
}

/* Whatever the old master was told since the new one began is forgotten; who was told by a sentinel
 * sends it nothing more. Where all replicas have to know of a lock, there is none before they all
 * follow the new master. */
static void is_replaced(struct nemesis *nemesis, struct lane *lane, int master)
{
    nemesis->master = master;
    drop_link(nemesis);
    if (lane->wanted > FAULT_STOP_MASTER) {   /* the sentinels did it by themselves */
        lane->wanted = FAULT_FAILOVER;
        lane->from = now_us() - FLEET_UNSEEN_MS * 1000;
        lane->waits = false;
    }
    if (!nemesis->options.replicated) {
        put_down(nemesis, lane, -1, now_us() + FLEET_TOLD_MS * 1000);
        lane->waits = true;
    }
}

/* Called again and again: who was struck comes back, and all have to agree again. */
static void fleet_ends(struct nemesis *nemesis, struct lane *lane)
{
    struct fleet *fleet = nemesis->options.fleet;
    int64_t lasts_ms = (now_us() - lane->from) / 1000;
    int master = fleet_master(fleet);
    lane->until = now_us() + FLEET_LOOK_MS * 1000;
    if (nemesis->victim != NULL && (nemesis->calm || now_us() >= nemesis->mend_at)) {
        mend_fleet(nemesis);
    }
    if (master >= 0 && master != nemesis->master) {
        is_replaced(nemesis, lane, master);
    } else if (nemesis->victim == NULL && lasts_ms >= FLEET_LEAST_MS &&
               fleet_settle(fleet, -1, 0) == nemesis->master) {
        finish(nemesis, lane, lane->waits ? NOT_DONE : -1);
    } else if (lasts_ms >= FLEET_GIVEN_UP_MS) {
        give_up(nemesis, "the sentinels do not agree on a master any more");
        finish(nemesis, lane, -1);
    }
}

/* On a busy machine a master can seem dead to the sentinels, though nobody struck it. */
static void watch_fleet(struct nemesis *nemesis, int64_t now)
{
    struct lane *lane = &nemesis->lanes[LANE_FLEET];
    if (nemesis->options.fleet == NULL || lane->active || now < nemesis->mend_at) {
        return;
    }
    nemesis->mend_at = now + FLEET_LOOK_MS * 1000;
    int master = fleet_master(nemesis->options.fleet);
    if (master >= 0 && master != nemesis->master) {
        lane->wanted = FAULT_KILL_SENTINEL;
        lane->active = true;
        is_replaced(nemesis, lane, master);
    }
}

/* ---------------------------------------------------------------------- a cluster or a quorum */

static bool nodes_begins(struct nemesis *nemesis, struct lane *lane)
{
    if (nemesis->lanes[LANE_SERVER].active) {   /* a paused node would block us */
        return false;
    }
    enum strike_state state = strike_begin(&nemesis->strike, lane->wanted);
    if (state == STRIKE_FAILED) {
        give_up(nemesis, "%.200s", nemesis->options.nodes->why);
    }
    lane->from = nemesis->strike.began;
    lane->until = lane->from;
    lane->active = state == STRIKE_LASTS;
    return lane->active;
}

/* A fault lasts until the restarted servers of a quorum no longer abstain. */
static void nodes_ends(struct nemesis *nemesis, struct lane *lane)
{
    struct nodes *nodes = nemesis->options.nodes;
    enum strike_state state = strike_step(&nemesis->strike, nemesis->calm);
    lane->until = now_us() + NODES_STEP_MS * 1000;
    if (state == STRIKE_FAILED) {
        give_up(nemesis, "%s: the servers do not recover: %.180s", kinds[lane->wanted].name,
                nodes->why);
    }
    if (state != STRIKE_LASTS) {
        int64_t after = restarts(lane) ? strike_abstain_us(nodes, nemesis->options.expiry_ms) : 0;
        put_down(nemesis, lane, -1, now_us() + after);
        finish(nemesis, lane, NOT_DONE);
        lane->next += after;
    }
}

/* ------------------------------------------------------------------------ planned maintenance */

/* It takes the lane of the servers' other faults: an operator begins only while all are healthy. */
static bool maintenance_begins(struct nemesis *nemesis, struct lane *lane)
{
    if (nemesis->lanes[LANE_SERVER].active ||
        (nemesis->options.fleet != NULL && !fleet_is_ready(nemesis))) {
        return false;
    }
    drop_link(nemesis);
    nemesis->maintenance.master = nemesis->master;
    maintenance_begin(&nemesis->maintenance, lane->wanted);
    lane->from = now_us();
    lane->until = lane->from;
    lane->active = true;
    return true;
}

/* Kills a waiter out of turn, so that a new process starts in the middle of the failover. */
static void provoke_start(struct nemesis *nemesis)
{
    struct lane *lane = &nemesis->lanes[LANE_KILLS];
    bool may_kill = nemesis->options.faults[FAULT_KILL_WAITER] && !nemesis->calm && !lane->active;
    if (may_kill && draw(&lane->dice, START_ONE_IN) == 0) {
        lane->wanted = FAULT_KILL_WAITER;
        lane->aim_until = 0;
        (void)kill_begins(nemesis, lane);
    }
}

static void maintenance_ends(struct nemesis *nemesis, struct lane *lane)
{
    if (!maintenance_step(&nemesis->maintenance, nemesis->calm)) {
        give_up(nemesis, "%s: the servers do not recover", kinds[lane->wanted].name);
    }
    if (maintenance_wants_starts(&nemesis->maintenance)) {
        provoke_start(nemesis);
    }
    lane->until = now_us() + maintenance_rest_us(&nemesis->maintenance);
    if (nemesis->maintenance.stage == STAGE_NONE) {
        nemesis->master = nemesis->maintenance.master;
        finish(nemesis, lane, NOT_DONE);
        watch_fleet(nemesis, now_us());
    }
}

/* ------------------------------------------------------------------------------ the schedule */

static int lane_of(const struct nemesis *nemesis, int fault)
{
    if (nemesis->options.nodes != NULL && need_of(fault) >= NEEDS_SERVER) {
        return LANE_NODES;
    }
    return fault == FAULT_STOP_HOLDER     ? LANE_HOLDERS
           : fault == FAULT_STOP_WAITER   ? LANE_WAITERS
           : fault <= FAULT_KILL_WAITER   ? LANE_KILLS
           : fault <= FAULT_CLIENT_PAUSE  ? LANE_SERVER
           : fault <= FAULT_PROXY_SWALLOW ? LANE_PROXY
           : fault <= FAULT_DELAY_GRANT   ? LANE_REPLIES
                                          : LANE_FLEET;
}

/* How often a lane chooses this fault, compared with its other faults. */
static int weight_of(const struct nemesis *nemesis, int kind, int fault)
{
    if (!nemesis->options.faults[fault] || lane_of(nemesis, fault) != kind) {
        return 0;
    }
    bool loses = fault == FAULT_LOSE_ACQUIRE || fault == FAULT_LOSE_RELEASE;
    return fault == FAULT_MOVE_SLOT ? MOVE_WEIGHT : loses ? LOSS_WEIGHT : 1;
}

static int total_weight(const struct nemesis *nemesis, int kind)
{
    int total = 0;
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        total += weight_of(nemesis, kind, fault);
    }
    return total;
}

/* Draws the lane's next fault from a deck, so that even a short run has each of them. Most faults
 * wait for an exposed process, and the first one always does. */
static void choose_fault(struct nemesis *nemesis, struct lane *lane, int kind)
{
    int left = 0;
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        left += lane_of(nemesis, fault) == kind ? nemesis->deck[fault] : 0;
    }
    for (int fault = 0; left == 0 && fault < FAULT_COUNT; fault++) {
        nemesis->deck[fault] += weight_of(nemesis, kind, fault);
    }
    int nth = (int)draw(&lane->dice, (uint64_t)(left > 0 ? left : total_weight(nemesis, kind)));
    for (int fault = 0; nth >= 0; fault++) {
        nth -= lane_of(nemesis, fault) == kind ? nemesis->deck[fault] : 0;
        lane->wanted = fault;
    }
    nemesis->deck[lane->wanted]--;
    bool aims = ++nemesis->turns[lane->wanted] % UNAIMED_ONE_IN != 0;
    lane->aim_until = aims ? now_us() + AIM_MS * 1000 : 0;
}

/* Until all situations have happened, but at most for a third of the run. */
static bool is_opening(const struct nemesis *nemesis)
{
    int64_t lasted_ms = (now_us() - nemesis->began) / 1000;
    return nemesis->missing.any && lasted_ms < OPENING_MAX_MS &&
           lasted_ms < nemesis->options.lasts_ms / 3;
}

/* No situation can be provoked during the outage of a master or of several servers, which takes
 * seconds. So those wait during the opening. On a slow machine, any fault can be in the way. */
static bool is_in_the_way(const struct nemesis *nemesis, int kind)
{
    bool is_needed = false;
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        is_needed =
            is_needed || (nemesis->missing.wanted[fault] && lane_of(nemesis, fault) == kind);
    }
    return !is_needed && is_opening(nemesis) &&
           (kind >= LANE_FLEET || now_us() - nemesis->began > OVERDUE_MS * INT64_C(1000));
}

/* After the opening, every second fault comes from the deck: the situation may be impossible. */
static bool choose_missing(struct nemesis *nemesis, struct lane *lane, int kind)
{
    bool may = !lane->provokes || is_opening(nemesis);
    lane->provokes = false;
    for (int fault = 0; may && !lane->provokes && fault < FAULT_COUNT; fault++) {
        if (nemesis->missing.wanted[fault] && lane_of(nemesis, fault) == kind) {
            lane->provokes = true;
            lane->wanted = fault;
            lane->aim_until = now_us() + MISSING_AIM_MS * 1000;
            nemesis->turns[fault]++;
        }
    }
    return lane->provokes;
}

static void begin(struct nemesis *nemesis, struct lane *lane, int kind)
{
    static bool (*const begins[LANES])(struct nemesis *, struct lane *) = {
        stop_begins,  stop_begins,  kill_begins,  server_begins,
        proxy_begins, reply_begins, fleet_begins, nodes_begins};
    if (lane->wanted < 0 && !choose_missing(nemesis, lane, kind)) {
        choose_fault(nemesis, lane, kind);
    }
    bool planned = lane->wanted == FAULT_FAILOVER || lane->wanted == FAULT_ROLLING_RESTART;
    if (!(planned ? maintenance_begins : begins[kind])(nemesis, lane)) {
        bool asks = kind == LANE_SERVER || kind >= LANE_FLEET;
        lane->next = now_us() + (asks ? ASK_AGAIN_MS : AGAIN_MS) * 1000;
    }
}

static void end(struct nemesis *nemesis, struct lane *lane, int kind)
{
    static void (*const ends[LANES])(struct nemesis *, struct lane *) = {
        stop_ends,  stop_ends,  kill_ends,  server_ends,
        proxy_ends, proxy_ends, fleet_ends, nodes_ends};
    bool planned = kind >= LANE_FLEET && nemesis->maintenance.stage != STAGE_NONE;
    (planned ? maintenance_ends : ends[kind])(nemesis, lane);
}

/* What has ended by itself, and what has come back. */
static void look_after(struct nemesis *nemesis)
{
    struct server *server = nemesis->options.server;
    struct lane *lane = &nemesis->lanes[LANE_SERVER];
    bool down = restarts(lane) && !lane->waits;
    if (restarts(lane) && lane->waits && server_answers(server)) {
        finish(nemesis, lane, -1);
    }
    struct lane *replies = &nemesis->lanes[LANE_REPLIES];
    if (replies->active && struck_by_proxy(nemesis, replies) != replies->struck) {
        replies->until = 0;
    }
    if (server != NULL && !down && server_ended(server)) {
        give_up(nemesis, "%.200s", server->why);
    }
    if (nemesis->proxy.counts != NULL && proxy_ended(&nemesis->proxy)) {
        give_up(nemesis, "%.200s", nemesis->proxy.why);
    }
}

static bool is_lull(const struct nemesis *nemesis, int64_t now)
{
    int64_t lull = (LULL_MS + nemesis->options.expiry_ms) * 1000;
    int64_t storm = STORM_MS * INT64_C(1000) > lull ? STORM_MS * INT64_C(1000) : lull;
    return (now - nemesis->began) % (storm + lull) >= storm;
}

bool nemesis_is_busy(const struct nemesis *nemesis, int64_t now)
{
    return memchr(nemesis->options.faults, true, FAULT_COUNT) != NULL && !nemesis->calm &&
           nemesis->trouble[0] == '\0' && !is_lull(nemesis, now);
}

void nemesis_step(struct nemesis *nemesis, int64_t now)
{
    nemesis->began = nemesis->began != 0 ? nemesis->began : now;
    look_after(nemesis);
    watch_fleet(nemesis, now);
    stall_watch(&nemesis->stall, &nemesis->options, now);
    bool busy = nemesis_is_busy(nemesis, now);
    if (busy) {
        struct history history = {.began = nemesis->began};
        nemesis_count(nemesis, &history);
        missing_update(&nemesis->missing, &nemesis->options, history);
    }
    for (int kind = 0; kind < LANES; kind++) {
        struct lane *lane = &nemesis->lanes[kind];
        bool quiet = !busy || is_in_the_way(nemesis, kind);
        if (lane->active && now >= lane->until) {
            end(nemesis, lane, kind);
        } else if (!lane->active && !quiet && now >= lane->next &&
                   total_weight(nemesis, kind) > 0) {
            begin(nemesis, lane, kind);
        }
    }
    if (nemesis->options.work != NULL) {
        const struct lane *holders = &nemesis->lanes[LANE_HOLDERS];
        bool lures = busy && holders->provokes && holders->wanted >= 0 && !holders->active &&
                     now < holders->aim_until;
        atomic_store(&nemesis->options.work->witness->lure_us, lures ? LURE_MS * 1000 : 0);
    }
}

const char *nemesis_trouble(const struct nemesis *nemesis)
{
    return nemesis->trouble[0] != '\0' ? nemesis->trouble : NULL;
}

void nemesis_count(const struct nemesis *nemesis, struct history *history)
{
    history->lost_acquires = proxy_lost(&nemesis->proxy, PROXY_GRANT);
    history->lost_releases = proxy_lost(&nemesis->proxy, PROXY_RELEASE);
    history->stall_state = nemesis->stall.worst;
}

static bool any_active(const struct nemesis *nemesis)
{
    bool any = false;
    for (int kind = 0; kind < LANES; kind++) {
        any = any || nemesis->lanes[kind].active;
    }
    return any;
}

/* All but what waits already ends at once: a pause of everything, which nobody can end, and a
 * server that is on its way. */
void nemesis_calm(struct nemesis *nemesis)
{
    bool several = nemesis->options.fleet != NULL || nemesis->options.nodes != NULL;
    int calm_ms = several ? FLEET_GIVEN_UP_MS : CALM_MS;
    int64_t limit = now_us() + calm_ms * INT64_C(1000);
    nemesis->calm = true;
    for (int kind = 0; kind < LANES; kind++) {
        struct lane *lane = &nemesis->lanes[kind];
        lane->until = lane->waits ? lane->until : 0;
    }
    while (any_active(nemesis) && now_us() < limit) {
        nemesis_step(nemesis, now_us());
        rest_us(1000);
    }
    if (any_active(nemesis)) {
        give_up(nemesis, "the faults could not be ended");
    }
}

/* --------------------------------------------------------------------------------------- life */

/* Besides its own faults, the proxy delays the leading sentinel for processes that start. */
static bool needs_proxy(const struct nemesis *nemesis)
{
    const bool *faults = nemesis->options.faults;
    bool has_leader =
        nemesis->options.fleet != NULL && (faults[FAULT_FAILOVER] || faults[FAULT_ROLLING_RESTART]);
    bool has_starts = total_weight(nemesis, LANE_KILLS) > 0;
    return (has_leader && has_starts) ||
           total_weight(nemesis, LANE_PROXY) + total_weight(nemesis, LANE_REPLIES) > 0;
}

struct nemesis *nemesis_open(const struct nemesis_options *options, char *why, size_t room)
{
    struct nemesis *nemesis = calloc(1, sizeof *nemesis);
    if (nemesis == NULL) {
        snprintf(why, room, "no memory");
        return NULL;
    }
    nemesis->options = *options;
    nemesis->master = options->fleet != NULL ? fleet_master(options->fleet) : 0;
    for (int kind = 0; kind < LANES; kind++) {
        uint64_t dice = options->seed + (uint64_t)kind;
        nemesis->lanes[kind] = (struct lane){.wanted = -1, .dice = draw(&dice, UINT64_MAX)};
    }
    nemesis->link_dice = options->seed;
    nemesis->strike =
        (struct strike){.nodes = options->nodes, .work = options->work, .dice = ~options->seed};
    nemesis->maintenance = (struct maintenance){
        .options = &nemesis->options, .proxy = &nemesis->proxy, .dice = options->seed + LANES};
    if (needs_proxy(nemesis) && !proxy_open(&nemesis->proxy, options->url)) {
        snprintf(why, room, "%s", nemesis->proxy.why);
        nemesis_close(nemesis);
        return NULL;
    }
    return nemesis;
}

void nemesis_divert(const struct nemesis *nemesis, struct work *work)
{
    if (nemesis->proxy.counts != NULL) {
        work->any_certificate = link_prepare_tls(work->url);
        detour_use(nemesis->proxy.door);
    }
}

void nemesis_close(struct nemesis *nemesis)
{
    if (nemesis != NULL) {
        nemesis_calm(nemesis);
        drop_link(nemesis);
        proxy_close(&nemesis->proxy);
        free(nemesis);
    }
}
