/* Planned failovers and rolling restarts, of a fleet and of a cluster. */
#ifndef SIM_MAINTENANCE_H
#define SIM_MAINTENANCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct client;
struct hand;
struct socket;
struct world;

/* Over all lives. */
struct maintenance_counts {
    uint64_t begun;           /* planned failovers                                       */
    uint64_t stuck;
    uint64_t aborted;
    uint64_t completed;
    uint64_t within;          /* the conditions held for all clients that used a lock    */
    uint64_t partly;          /* or only for some of them                                */
    uint64_t guarded;         /* locks that were held or awaited under those conditions  */
    uint64_t rolled;          /* complete rolling restarts                               */
    uint64_t rolled_within;   /* all their failovers were within the conditions          */
};

enum stage {
    STAGE_NONE,
    STAGE_DUE,   /* the leader is about to begin */
    STAGE_WAIT_START,
    STAGE_SELECT,
    STAGE_SEND,
    STAGE_PROMOTED   /* and has not announced it yet */
};

/* A sentinel's attempt at a failover. */
struct attempt {
    int number;
    enum stage stage;
    int leader;
    bool is_planned;
    bool shows_s_down;   /* as Valkey does at the start of a planned failover */
    bool aborts;
    int64_t began_at;
    int64_t stuck_until;
    struct client *straddles;   /* NULL: no client does */
    int64_t steps_at;
};

/* The last planned failover of a fleet, as the judge has seen it. */
struct promise {
    bool stands;
    int leader;
    int64_t began_at;
    int64_t announced_at;   /* 0 = not yet */
};

/* The warnings that a connection carries, and that its client has not read. */
struct warnings {
    size_t first_ends;   /* at this byte of the connection; 0 = there is none */
    size_t last_ends;
    int attempt;
    bool has_given_flags;   /* the sentinel has, since the client last sent something */
};

/* A CLUSTER FAILOVER. */
struct swap {
    int shard;
    bool aborts;
    bool is_quick;
    int64_t ends_at;   /* NEVER: none is under way */
};

struct upgrade {
    int step;
    int64_t steps_at;   /* NEVER: none is under way                         */
    int old;            /* the host that was the master before its failover */
    int within;         /* its failovers that were within the conditions    */
};

struct maintenance {
    bool is_alone;   /* no fault strikes the network or a server in this life */
    struct attempt attempt;
    struct promise promise;
    struct swap swap;
    struct upgrade upgrade;
};

/* --- maintenance.c */

void maintenance_begin(struct world *world);
void maintenance_strike(struct world *world, int fault);
int64_t maintenance_next(const struct world *world);
void maintenance_run(struct world *world);
void maintenance_heal(struct world *world);

/* A planned failover is complete. The conditions held for `covered` of `clients` clients. */
void maintenance_count(struct world *world, int covered, int clients);

/* --- leader.c */

/* SENTINEL FAILOVER. False: no sentinel can begin one now. */
bool leader_plan(struct world *world);

/* The sentinels take the master for dead, and will promote a replica at that time. */
void leader_suspect(struct world *world, int64_t promotes_at);

/* Is a planned failover under way that is not announced yet? */
bool leader_is_busy(const struct world *world);

void leader_step(struct world *world);

/* A replica is being promoted. Returns when the leader will notice that. */
int64_t leader_promote(struct world *world);

/* This sentinel has learned who the master is. */
void leader_learn(struct world *world, int sentinel);

/* Ends an attempt that has promoted no replica. */
void leader_abort(struct world *world);

/* Sets what a sentinel says about a failover, and whether this client may subscribe to it. */
void leader_show(struct world *world, const struct socket *socket);

/* Does this sentinel lead a planned failover that it has not announced yet? */
bool leader_warns(const struct world *world, int sentinel);

/* --- late_commands.c */

/* Just before the warning, and at it. NULL: no client was chosen. */
struct client *straddle_begin(struct world *world);
void straddle_warn(struct world *world, struct client *client);

/* At the warning: lets a program start during the failover. */
void straddle_start(struct world *world);

/* --- cluster_failover.c */

/* CLUSTER FAILOVER. False: this shard cannot begin one now. */
bool swap_begin(struct world *world, int shard);
void swap_end(struct world *world);

/* --- rolling_restart.c */

void upgrade_begin(struct world *world);
void upgrade_step(struct world *world);

/* --- failover_pause.c */

/* The bytes just sent on this connection warn of a failover; the client has read more bytes. */
void warning_send(struct world *world, struct socket *socket);
void warning_read(struct world *world, struct socket *socket);

/* Maintenance may keep this client from asking until then. That excuses a delay, but not the loss
 * of a lock whose lease outlasts a pause. */
void pause_until(struct client *client, int64_t until);

/* The client has dialled a sentinel, and holds back its writes until the vote or the refusal. */
void pause_for_vote(struct client *client, const struct socket *socket);

/* That wait begins as soon as the old connection to the sentinel ends, before the new lookup. */
void pause_for_lookup(struct client *client, const struct socket *closed);

/* The hand has just lost its lock, and gives this reason. */
void judge_paused_loss(struct world *world, const struct hand *hand, const char *why);

/* --- planned_failover.c */

/* The leader has begun a planned failover. */
void promise_begin(struct world *world, int leader);

/* The client opens a factory. */
void promise_open(struct client *client);

/* A lookup has failed, and the client has no address for that name. */
void promise_miss_name(struct client *client, int name);

/* The client's lookup of that name takes this long. */
void promise_await_name(struct client *client, int name, int64_t takes_us);

/* A replica is promoted that lacks what was written since then; NEVER: it lacks nothing. */
void promise_promote(struct world *world, int64_t lacks_since);

void promise_announce(struct world *world);

/* The failover was aborted, or its old master is a replica now. */
void promise_end(struct world *world);

/* The conditions no longer hold for any client. */
void promise_withdraw(struct world *world);

/* A failover keeps clients from asking until then. Within the conditions that is only a pause. */
void promise_hinder(struct world *world, int64_t until);

/* The client has too few replicas until then. Within the 2 s of a pause, that costs no lock. */
void promise_lack(struct client *client, int64_t until);

/* After each step of the world: do the conditions still hold? */
void promise_watch(struct world *world);

/* A failover may have forgotten this hand's lock. Was the hand promised that it would not? */
bool is_promised(const struct hand *hand);

/* An acquire has succeeded without the lock, by fail_open. */
void judge_degraded(struct world *world, const struct hand *hand);

#endif
