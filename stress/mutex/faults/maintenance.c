#include "stress/mutex/faults/maintenance.h"

#include "stress/mutex/monitor/planned_failover.h"
#include "stress/shared/workers/targets.h"
#include "tests/harness/servers/servers.h"

enum {
    STEP_MS = 100,
    WATCH_MS = 20,           /* between two steps while a failover is timed                    */
    PREPARE_MS = 300,        /* lets a process begin a long hold before the failover           */
    CONTEST_MAX_MS = 1500,   /* a staged failover waits no longer for a holder and a rival     */
    DEMOTE_MS = 1500,        /* after the sentinels agree; by then dlock's pause is over       */
    RECONNECT_MS = 10000,    /* dlock needs up to 6 s to reconnect to a restarted sentinel     */
    STOP_LEASES = 3,         /* no process is stopped for longer                               */
    LONG_HOLD_LEASES = 4,    /* at least, between two long holds                               */
    CLUSTER_ABORT_MS = 10000,
    GIVEN_UP_MS = 80000,
    TEXT_MAX = 4096,
    CLIENT_LINE_MAX = 1024
};

static int64_t ms_since(int64_t instant)
{
    return (now_us() - instant) / 1000;
}

static int below(struct maintenance *maintenance, int limit)
{
    return (int)draw(&maintenance->dice, (uint64_t)limit);
}

static void enter(struct maintenance *maintenance, enum maintenance_stage stage)
{
    maintenance->stage = stage;
    maintenance->since = now_us();
}

static int task_member(const struct maintenance *maintenance)
{
    return maintenance->tasks[maintenance->done].member;
}

/* ------------------------------------------------------------------------------------ the tasks */

static void add_task(struct maintenance *maintenance, bool restarts, int member)
{
    maintenance->tasks[maintenance->task_count++] = (struct maintenance_task){restarts, member};
}

/* The sentinels restart first, so the processes reconnect while the replicas restart. */
static void plan_for_sentinels(struct maintenance *maintenance, bool rolling)
{
    for (int member = FLEET_MEMBERS - 1; rolling && member >= 0; member--) {
        if (member != maintenance->master) {
            add_task(maintenance, true, member);
        }
    }
    add_task(maintenance, false, maintenance->master);
    if (rolling) {
        add_task(maintenance, true, maintenance->master);
    }
}

/* A single failover replaces the master of one of the locks. */
static void plan_for_cluster(struct maintenance *maintenance, bool rolling)
{
    const struct work *work = maintenance->options->work;
    struct nodes *nodes = maintenance->options->nodes;
    if (!rolling) {
        char key[WORKER_KEY_MAX];
        if (maintenance->key < 0) {
            maintenance->key = below(maintenance, work->keys);
        }
        worker_key(work, maintenance->key, key);
        add_task(maintenance, false, nodes_master(nodes, nodes_slot(nodes, key)));
        return;
    }
    for (int master = 0; master < nodes->count; master++) {
        int replica = nodes_replica(nodes, master);
        if (replica >= 0) {
            add_task(maintenance, true, replica);
            add_task(maintenance, false, master);
            add_task(maintenance, true, master);
        }
    }
}

/* ------------------------------------------------------------------------------------ the notes */

static void time_failover(struct maintenance *maintenance)
{
    struct fault_note *note = &maintenance->failover;
    note->plan = plan_reached(note->plan, proxy_far_wait_us(maintenance->proxy));
    note->plan = plan_timed(note->plan, now_us() - note->from);
}

/* The clock of a Sentinel failover runs until the other sentinels know the new master, too. */
static bool is_spreading(const struct maintenance *maintenance)
{
    return maintenance->stage == STAGE_AGREEING && maintenance->options->fleet != NULL;
}

static void note_failover(struct maintenance *maintenance)
{
    maintenance->failover.to = now_us() + PLAN_TOLD_MS * INT64_C(1000);
    stragglers_end(&maintenance->stragglers, &maintenance->failover);
    if (maintenance->failover.from != 0) {
        fault_tape_append(maintenance->options->tape, &maintenance->failover);
        maintenance->failover.from = 0;
        proxy_set_far(maintenance->proxy, 0);
    }
}

static void finish(struct maintenance *maintenance)
{
    if (is_spreading(maintenance)) {
        time_failover(maintenance);
    }
    note_failover(maintenance);
    if (maintenance->whole.fault == FAULT_ROLLING_RESTART && maintenance->task_count > 0) {
        maintenance->whole.to = now_us();
        maintenance->whole.unfinished = maintenance->done < maintenance->task_count;
        fault_tape_append(maintenance->options->tape, &maintenance->whole);
    }
    enter(maintenance, STAGE_NONE);
}

/* ------------------------------------------------------------------------------------- restarts */

static struct member *restarting(const struct maintenance *maintenance)
{
    const struct nemesis_options *options = maintenance->options;
    struct member *all = options->fleet != NULL ? options->fleet->members : options->nodes->members;
    return &all[task_member(maintenance)];
}

/* A replica that has just loaded its master's data refuses to shut down until it has saved them. */
static void shut_down(struct maintenance *maintenance)
{
    const struct nemesis_options *options = maintenance->options;
    const struct member *member = restarting(maintenance);
    char text[TEXT_MAX];
    bool replied = options->fleet != NULL
                       ? member_ask(options->fleet, member, text, sizeof text, "INFO persistence")
                       : nodes_ask(options->nodes, task_member(maintenance), text, sizeof text,
                                   "INFO persistence");
    if (replied && strstr(text, "aof_rewrite_in_progress:1") == NULL &&
        strstr(text, "aof_rewrite_scheduled:1") == NULL) {
        process_signal(member->pid, SIGTERM);
        enter(maintenance, STAGE_STOPPING);
    }
}

static void start_again(struct maintenance *maintenance)
{
    struct fleet *fleet = maintenance->options->fleet;
    struct nodes *nodes = maintenance->options->nodes;
    struct member *member = restarting(maintenance);
    if (member->pid > 0 && waitpid(member->pid, NULL, WNOHANG) == 0) {
        return;
    }
    member->pid = 0;
    if (fleet != NULL ? member_begin(fleet, member)
                      : nodes_begin(nodes, task_member(maintenance))) {
        maintenance->done++;
        enter(maintenance, STAGE_SETTLING);
    }
}

/* -------------------------------------------------------------------------- a Sentinel failover */

/* A number of INFO replication; -1 if the server does not reply. */
static int64_t replication_number(const struct fleet *fleet, int server, const char *field)
{
    char text[TEXT_MAX];
    bool replied =
        member_ask(fleet, &fleet->members[server], text, sizeof text, "INFO replication");
    const char *at = replied ? strstr(text, field) : NULL;
    return at != NULL ? strtoll(at + strlen(field), NULL, 10) : -1;
}

/* Only the leader warns. Each process has one connection to it, and no other client subscribes. */
static bool all_reach_the_leader(const struct maintenance *maintenance)
{
    static char text[PROCESSES_MAX * CLIENT_LINE_MAX];
    const struct nemesis_options *options = maintenance->options;
    int subscribers = 0;
    for (int process = 0; process < options->processes; process++) {
        if (atomic_load(&options->places[process].struck) != 0) {
            return false;   /* its connection may still be listed */
        }
    }
    bool replied = member_ask(options->fleet, &options->fleet->members[maintenance->leader], text,
                              sizeof text, "CLIENT LIST TYPE pubsub");
    for (const char *at = text; replied && (at = strchr(at, '\n')) != NULL; at++) {
        subscribers++;
    }
    return replied && subscribers >= options->processes;
}

/* A process that had the time to reconnect, and did not, is no excuse for a lost lock. */
static bool order_sentinel(struct maintenance *maintenance)
{
    struct fleet *fleet = maintenance->options->fleet;
    const struct member *leader = &fleet->members[maintenance->leader];
    char text[TEXT_MAX];
    int64_t patience_ms = RECONNECT_MS + STOP_LEASES * maintenance->options->expiry_ms;
    if ((ms_since(maintenance->since) < patience_ms && !all_reach_the_leader(maintenance)) ||
        fleet_settle(fleet, -1, 0) != maintenance->master) {
        return false;
    }
    stragglers_hold(&maintenance->stragglers);
    int64_t ordered_at = now_us();
    if (!member_ask(fleet, leader, text, sizeof text, "SENTINEL FAILOVER " FLEET_NAME) &&
        text[0] != '\0') {
        stragglers_release(&maintenance->stragglers);
        return false;   /* refused; an order without a reply may still be executed */
    }
    maintenance->failover.from = ordered_at;
    /* The leader has sent all its warnings before it replies to a further command. */
    bool warned = member_ask(fleet, leader, text, sizeof text, "PING");
    maintenance->warned_offset =
        warned ? replication_number(fleet, maintenance->master, "\nmaster_repl_offset:") : -1;
    proxy_set_far(maintenance->proxy, leader->port);
    return true;
}

enum promotion { PROMOTION_AWAITED, PROMOTION_DONE, PROMOTION_ABORTED };

/* second_repl_offset is the first byte that the new master did not get from the old one. So it
 * shows exactly whether a write from before the warning was left behind. */
static enum promotion watch_sentinel(struct maintenance *maintenance)
{
    const struct fleet *fleet = maintenance->options->fleet;
    const struct member *leader = &fleet->members[maintenance->leader];
    char state[TEXT_MAX];
    char address[TEXT_MAX];
    if (!member_ask(fleet, leader, state, sizeof state, "SENTINEL MASTER " FLEET_NAME) ||
        !member_ask(fleet, leader, address, sizeof address,
                    "SENTINEL GET-MASTER-ADDR-BY-NAME " FLEET_NAME)) {
        return PROMOTION_AWAITED;
    }
    long port = strtol(address + strcspn(address, " "), NULL, 10);
    for (int server = 0; server < FLEET_SERVERS; server++) {
        if (server != maintenance->master && fleet->members[server].port == port) {
            int64_t missing = replication_number(fleet, server, "\nsecond_repl_offset:");
            if (maintenance->warned_offset < 0 || missing <= maintenance->warned_offset) {
                maintenance->failover.plan = PLAN_LAGGED;
            }
            maintenance->master = server;
            return PROMOTION_DONE;
        }
    }
    return strstr(state, "failover_in_progress") != NULL ? PROMOTION_AWAITED : PROMOTION_ABORTED;
}

/* The leader announces the new master only a second after its promotion, so we ask the replicas.
 * One that has lagged behind the warning need not store every lease. */
static void watch_replicas(struct maintenance *maintenance)
{
    const struct fleet *fleet = maintenance->options->fleet;
    int64_t pause_ends = maintenance->failover.from + PLAN_PAUSE_MS * INT64_C(1000);

    for (int i = 1; i < FLEET_SERVERS && maintenance->stragglers.are_held; i++) {
        int server = (maintenance->master + i) % FLEET_SERVERS;
        int64_t missing = replication_number(fleet, server, "\nsecond_repl_offset:");
        if (maintenance->warned_offset >= 0 && missing > maintenance->warned_offset) {
            stragglers_arrive(&maintenance->stragglers, fleet->members[server].port, pause_ends);
        }
    }
}

/* --------------------------------------------------------------------------- a cluster failover */

static bool order_cluster(struct maintenance *maintenance)
{
    struct nodes *nodes = maintenance->options->nodes;
    maintenance->leader = nodes_replica(nodes, task_member(maintenance));
    int64_t ordered_at = now_us();
    bool ordered = maintenance->leader >= 0 && nodes_failover(nodes, maintenance->leader, "");
    maintenance->failover.from = ordered ? ordered_at : 0;
    return ordered;
}

static enum promotion watch_cluster(const struct maintenance *maintenance)
{
    static const char master[] = "master ";
    char role[TEXT_MAX];
    if (nodes_ask(maintenance->options->nodes, maintenance->leader, role, sizeof role, "ROLE") &&
        strncmp(role, master, strlen(master)) == 0) {
        return PROMOTION_DONE;
    }
    return ms_since(maintenance->since) < CLUSTER_ABORT_MS ? PROMOTION_AWAITED : PROMOTION_ABORTED;
}

/* ----------------------------------------------------------------------------------- the stages */

/* Most holds are far shorter than a failover. So in every second failover, one process holds a
 * renewed lock for longer than a lease. Frequent long holds would block every key. */
static void prepare(struct maintenance *maintenance)
{
    const struct work *work = maintenance->options->work;
    maintenance->failover =
        (struct fault_note){.fault = FAULT_FAILOVER, .process = -1, .plan = PLAN_KEPT};
    maintenance->leader = FLEET_SERVERS + below(maintenance, FLEET_SENTINELS);
    if (work != NULL && maintenance->prepared++ % 2 == 0 &&
        now_us() >= maintenance->next_long_hold) {
        atomic_store(&work->witness->long_hold_at, now_us());
        maintenance->next_long_hold = now_us() + LONG_HOLD_LEASES * work->expiry_ms * 1000;
    }
    if (maintenance->staged && stragglers_apply(work)) {
        stragglers_begin(&maintenance->stragglers, work, maintenance->proxy);
    }
    enter(maintenance, STAGE_PREPARING);
}

static bool is_contested(const struct maintenance *maintenance)
{
    const struct work *work = maintenance->options->work;
    if (maintenance->options->fleet != NULL) {
        return work != NULL && targets_find(work, 0) >= 0;
    }
    return maintenance->whole.fault == FAULT_FAILOVER &&
           target_is_contested(work, maintenance->key);
}

static void order(struct maintenance *maintenance, bool hurry)
{
    bool has_sentinels = maintenance->options->fleet != NULL;
    int64_t waited_ms = ms_since(maintenance->since);
    maintenance->failover.contested = is_contested(maintenance);
    bool awaits_contest =
        maintenance->staged && !maintenance->failover.contested && waited_ms < CONTEST_MAX_MS;

    if (hurry || waited_ms >= GIVEN_UP_MS / 2) {
        finish(maintenance);
    } else if (waited_ms >= PREPARE_MS && !awaits_contest &&
               (has_sentinels ? order_sentinel(maintenance) : order_cluster(maintenance))) {
        enter(maintenance, STAGE_PROMOTING);
    }
}

/* An aborted failover is ordered again. */
static void watch(struct maintenance *maintenance)
{
    struct fault_note *note = &maintenance->failover;
    enum promotion promotion = maintenance->options->fleet != NULL ? watch_sentinel(maintenance)
                                                                   : watch_cluster(maintenance);
    if (promotion != PROMOTION_AWAITED) {
        time_failover(maintenance);
        note->unfinished = promotion == PROMOTION_ABORTED;
        maintenance->done += promotion == PROMOTION_DONE;
        enter(maintenance, STAGE_AGREEING);
    }
}

/* If all replicas must confirm a lock, the failover lasts until the old master is one of them. */
static void agree(struct maintenance *maintenance)
{
    const struct nemesis_options *options = maintenance->options;
    if (options->fleet != NULL ? fleet_master(options->fleet) == maintenance->master
                               : nodes_settle(options->nodes, 0)) {
        if (is_spreading(maintenance)) {
            time_failover(maintenance);
        }
        if (!options->replicated) {
            note_failover(maintenance);
        }
        enter(maintenance, STAGE_SETTLING);
    }
}

/* The sentinels let a former master accept writes for 10 s. That would leave a short run no time
 * for other faults, so after a staged failover we do their work earlier. */
static bool is_demotion_due(const struct maintenance *maintenance)
{
    return maintenance->staged && maintenance->options->fleet != NULL && maintenance->done > 0 &&
           ms_since(maintenance->since) >= DEMOTE_MS;
}

/* nodes_settle ignores a node that has ended by itself. */
static bool is_settled(const struct maintenance *maintenance)
{
    const struct nemesis_options *options = maintenance->options;
    if (options->fleet != NULL) {
        return fleet_settle(options->fleet, -1, 0) == maintenance->master;
    }
    return nodes_settle(options->nodes, 0) && strike_all_run(options->nodes);
}

static void begin_task(struct maintenance *maintenance, bool hurry)
{
    note_failover(maintenance);
    if (maintenance->task_count == 0 && !hurry) {
        bool rolling = maintenance->whole.fault == FAULT_ROLLING_RESTART;
        if (maintenance->options->fleet != NULL) {
            plan_for_sentinels(maintenance, rolling);
        } else {
            plan_for_cluster(maintenance, rolling);
        }
    }
    if (hurry || maintenance->done == maintenance->task_count) {
        finish(maintenance);
    } else if (maintenance->tasks[maintenance->done].restarts) {
        shut_down(maintenance);
    } else {
        prepare(maintenance);
    }
}

/* On a busy machine the sentinels can take a master for dead, and replace it by themselves. That
 * ends the maintenance, and the nemesis notes an unplanned failover. */
static bool is_overruled(const struct maintenance *maintenance)
{
    if (maintenance->options->fleet == NULL || maintenance->stage == STAGE_PROMOTING ||
        maintenance->stage == STAGE_STOPPING) {
        return false;
    }
    int master = fleet_master(maintenance->options->fleet);
    return master >= 0 && master != maintenance->master;
}

void maintenance_begin(struct maintenance *maintenance, int fault)
{
    maintenance->whole = (struct fault_note){.from = now_us(), .fault = fault, .process = -1};
    maintenance->task_count = 0;
    maintenance->done = 0;
    enter(maintenance, STAGE_SETTLING);
}

bool maintenance_step(struct maintenance *maintenance, bool hurry)
{
    bool good = ms_since(maintenance->since) < GIVEN_UP_MS;
    if (maintenance->staged && maintenance->stage >= STAGE_PREPARING) {
        targets_gather(maintenance->options->work, false);
    }

    if (!good || is_overruled(maintenance)) {
        finish(maintenance);
    } else if (maintenance->stage == STAGE_STOPPING) {
        start_again(maintenance);
    } else if (maintenance->stage == STAGE_PREPARING) {
        order(maintenance, hurry);
    } else if (maintenance->stage == STAGE_PROMOTING) {
        watch_replicas(maintenance);
        watch(maintenance);
    } else if (maintenance->stage == STAGE_AGREEING) {
        agree(maintenance);
    } else if (is_demotion_due(maintenance)) {
        (void)fleet_demote(maintenance->options->fleet, maintenance->tasks[0].member,
                           maintenance->master);
        maintenance->staged = false;
    } else if (is_settled(maintenance)) {
        begin_task(maintenance, hurry);
    }
    return good;
}

int64_t maintenance_rest_us(const struct maintenance *maintenance)
{
    bool is_timed = maintenance->stage == STAGE_PROMOTING || is_spreading(maintenance);
    return (is_timed ? WATCH_MS : STEP_MS) * INT64_C(1000);
}

bool maintenance_wants_starts(const struct maintenance *maintenance)
{
    return maintenance->options->fleet != NULL && maintenance->stage == STAGE_PROMOTING &&
           !stragglers_are_pending(&maintenance->stragglers);
}
