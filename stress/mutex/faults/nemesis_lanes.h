/* What the files of the nemesis share. Others include nemesis.h. */
#ifndef NEMESIS_LANES_H
#define NEMESIS_LANES_H

#include "stress/mutex/faults/maintenance.h"
#include "stress/mutex/faults/missing.h"
#include "stress/mutex/faults/nemesis.h"
#include "stress/mutex/monitor/stall.h"
#include "stress/shared/servers/link.h"
#include "stress/shared/servers/proxy.h"
#include "stress/shared/workers/targets.h"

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
    STAGED_AGAIN_MS = 100,    /* the same, for a fault of the agenda                      */
    UNSPOILED_MS = 2000,      /* no other fault stalls the workers for so long after it   */
    STORM_MS = 8000,
    LULL_MS = 2500,           /* and a lease                                              */
    STOP_MIN = 110,           /* longer than a lease                                      */
    WAITER_STOP_MIN = 10,
    STOP_MAX = 250,
    AIMED_STOP_MAX = 130,     /* in a longer stop, another fault would cut the connection */
    GRANT_LATE_MIN = 75,      /* after a whole lease the client would not read the reply  */
    GRANT_LATE_MAX = 90,
    BRIEF_LATE_MIN = 8,       /* well beyond the allowance for clock drift                */
    BRIEF_LATE_MAX = 15,
    SERVER_STOP_MAX = 150,
    SERVER_DOWN_MAX_MS = 300,
    SERVER_BACK_MS = 15000,   /* then it is given up                                      */
    CLIENT_PAUSE_MAX_MS = 1500,
    CLIENT_PAUSE_LATE_MS = 150,   /* the server looks ten times a second if it is over    */
    SHORT_MS = 50,            /* what lasts, lasts so long at least                       */
    PROXY_MAX_MS = 1500,
    DELAY_MAX_US = 300000,
    TIMED_OUT_MIN_US = 1400000,   /* with replicas, a client waits 1.25 s for a reply     */
    TIMED_OUT_MAX_US = 2000000,
    TIMING_OUT_MS = 600,      /* such delays begin for longer than a waiter sleeps        */
    DRIP_MAX_US = 2000,
    GRANT_MAX_US = 2000000,   /* the client has given up by then                          */
    LINK_MS = 5000,           /* a machine may be busy with others                          */
    CALM_MS = 20000,
    FLEET_LOOK_MS = 20,       /* between two looks at the sentinels                       */
    FLEET_DOWN_MAX_MS = 6000, /* who was struck comes back; a new master takes 2 to 4 s   */
    FLEET_REPLACED_MS = 4000,
    FLEET_TOLD_MS = 500,      /* behind the sentinels every process knows, too            */
    FLEET_UNSEEN_MS = 6000,   /* a new master that nobody ordered may be so old           */
    FLEET_LEAST_MS = 5000,    /* so soon nobody says that there will be a new one         */
    FLEET_MOST_MS = 20000,    /* mostly all is well again by then                         */
    FLEET_GIVEN_UP_MS = 90000,
    START_ONE_IN = 3,         /* of the steps of a planned Sentinel failover              */
    NODES_STEP_MS = 50,
    LOSS_WEIGHT = 3,          /* of the faults of replies, only a late grant blocks a key */
    MOVE_WEIGHT = 6,          /* the other faults of a cluster take much longer           */
    STAND_TRIES = 200,        /* of 50 us, until a process stands still                   */
    TEXT_MAX = 256
};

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
    bool unfinished;  /* as in struct fault_note                                          */
    bool staged;      /* it is from the agenda                                            */
    int64_t gathered; /* when the holders were asked to stay for it; 0 = not yet          */
    int target;       /* the key that was contested when it struck; -1 = none             */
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
    int unstaged;             /* the faults that the agenda has left to the deck    */
    int master;               /* of the fleet, as the sentinels had it last        */
    struct member *victim;    /* of the fleet: killed, or stopped; NULL = all run  */
    int former;               /* the master that a staged fault struck; -1 = none  */
    int64_t mend_at;          /* when the victim may go on                         */
    int64_t began;            /* 0 = not yet */
    bool calm;
    char trouble[TEXT_MAX];   /* "" = none */
};

/* --- nemesis_list.c */

/* What a fault needs beside processes of our own. */
enum need {
    NEEDS_NOTHING,
    NEEDS_CONSENT,
    NEEDS_PRIVATE,
    NEEDS_SERVER,
    NEEDS_QUORUM,
    NEEDS_REPLICAS,
    NEEDS_FLEET,
    NEEDS_CLUSTER
};

struct kind {
    const char *name;
    const char *means;
    bool outside;
};

extern const struct kind kinds[FAULT_COUNT];

enum need need_of(int fault);

/* --- nemesis_lanes.c */

__attribute__((format(printf, 2, 3))) void give_up(struct nemesis *nemesis, const char *format,
                                                   ...);
int64_t between(struct lane *lane, int64_t least, int64_t most);

/* Microseconds, of hundredths of a lease. */
int64_t leases(const struct nemesis *nemesis, struct lane *lane, int64_t least, int64_t most);

/* A time up to `most`, but mostly in the first tenth of that range. */
int64_t mostly_short(struct lane *lane, int64_t least, int64_t most);

int64_t server_stall_us(const struct nemesis *nemesis, struct lane *lane);
void rest_us(long span);
void put_down(struct nemesis *nemesis, const struct lane *lane, int process, int64_t to);
void finish(struct nemesis *nemesis, struct lane *lane, int process);

/* --- nemesis_agenda.c */

/* The lane of the set-up's own faults. */
int agenda_lane(const struct nemesis *nemesis);

/* The fault that this lane should do next, or -1 to draw one. */
int agenda_next(struct nemesis *nemesis);

/* Finds the lane's target. Returns false while its fault should wait for one. */
bool agenda_aim(struct nemesis *nemesis, struct lane *lane);

/* --- nemesis_flaws.c */

bool is_flaw(int fault);
bool flaw_begins(struct nemesis *nemesis, struct lane *lane);
void flaw_ends(struct nemesis *nemesis, struct lane *lane);

/* Do replicas lag now, and should the messages of hand-offs be lost meanwhile? */
bool lag_loses_hand_offs(const struct nemesis *nemesis);

/* --- nemesis_processes.c */

bool stop_begins(struct nemesis *nemesis, struct lane *lane);
void stop_ends(struct nemesis *nemesis, struct lane *lane);
bool kill_begins(struct nemesis *nemesis, struct lane *lane);
void kill_ends(struct nemesis *nemesis, struct lane *lane);

/* --- nemesis_server.c */

void drop_link(struct nemesis *nemesis);
bool server_begins(struct nemesis *nemesis, struct lane *lane);
bool restarts(const struct lane *lane);

/* Called when its time is over. */
void server_ends(struct nemesis *nemesis, struct lane *lane);

/* --- nemesis_proxy.c */

uint64_t struck_by_proxy(const struct nemesis *nemesis, const struct lane *lane);
bool proxy_begins(struct nemesis *nemesis, struct lane *lane);
bool reply_begins(struct nemesis *nemesis, struct lane *lane);
void proxy_ends(struct nemesis *nemesis, struct lane *lane);

/* --- nemesis_fleet.c */

/* No fault begins before the sentinels agree, and only one of the agenda near the run's end. */
bool fleet_is_ready(const struct nemesis *nemesis);

bool fleet_begins(struct nemesis *nemesis, struct lane *lane);

/* Called again and again: who was struck comes back, and all have to agree again. */
void fleet_ends(struct nemesis *nemesis, struct lane *lane);

void watch_fleet(struct nemesis *nemesis, int64_t now);

/* --- nemesis_nodes.c */

bool nodes_begins(struct nemesis *nemesis, struct lane *lane);
void nodes_ends(struct nemesis *nemesis, struct lane *lane);

/* --- nemesis_planned.c */

bool maintenance_begins(struct nemesis *nemesis, struct lane *lane);
void maintenance_ends(struct nemesis *nemesis, struct lane *lane);

#endif /* NEMESIS_LANES_H */
