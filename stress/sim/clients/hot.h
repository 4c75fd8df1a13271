/* Lives with a hot key: dozens of waiters want one lock, more often than it can serve them.
 *
 *   hot.c             that load, and calls for free keys beside it
 *   short_stalls.c    servers that stand still for less than any timeout
 *   hot_judge.c       the rules for order and throughput
 *   quorum_order.c    the rule for order in a quorum
 *   timeout_judge.c   the rules for the end of a wait */
#ifndef SIM_HOT_H
#define SIM_HOT_H

#include "dlock.h"

#include <stdbool.h>
#include <stdint.h>

struct hand;
struct order;
struct scene;
struct socket;
struct world;

enum { HOT_KEY = 0, HARMLESS_STALL_US = 40000 };

/* Of calm lives. */
struct throughput {
    uint64_t lives;
    uint64_t grants;
    uint64_t used;
};

/* Over all lives. */
struct hot_counts {
    uint64_t step_outs;
    struct throughput calm;
    struct throughput quorums;   /* a part of those */
    uint64_t quorum_lives;
    uint64_t far_lives;
    uint64_t stalls;
    uint64_t free_grants;
    uint64_t waits;         /* that calm lives ended without the lock,     */
    uint64_t end_scripts;   /* and the step-outs, last looks and undos     */
};

struct stalls {
    int64_t most_us;    /* 0: this life has none */
    int64_t next_at;
    int64_t began_at;   /* the last one          */
    int64_t ends_at;
};

struct hot {
    bool stands;          /* this life has a hot key                         */
    bool is_calm;         /* it has no faults, or only gentle ones           */
    bool counts;          /* most waiters have a retry_count, and no wait_ms */
    bool has_labels;
    bool leaves_seats;    /* some holders of seats never release them        */
    int64_t latency_us;   /* of each server; up to twice that                */
    int64_t distance_us;  /* is added to each way, without jitter            */
    int64_t skew_us;      /* the most by which a quorum's clocks differ      */
    enum {
        NEAR_NONE,        /* all servers are at that distance                */
        NEAR_SAME,        /* one of a quorum's is not, for all clients       */
        NEAR_OWN          /* each client is near another one                 */
    } near;
    int64_t wait_ms;      /* of most waiters                                 */
    int64_t lease_ms;
    int64_t hold_us;      /* at most                                         */
    int arrivals;         /* in the line                                     */
    int grants;           /* of all servers together                         */
    int used;             /* grants that a program got                       */
    int waits;            /* calls that have had a ticket, and are over      */
    int end_scripts;      /* step-outs, last looks and undos                 */
    int infos;            /* that such scripts ran, and no stall explains    */
    int64_t flushed_at;   /* the last SCRIPT FLUSH; 0 = there was none       */
    struct stalls stalls;
};

/* Draws the load and the life's times, before the faults. Returns the usual lease in ms. */
int hot_begin(struct world *world);

/* After the faults are drawn: makes some lives calm, and ends those early. */
void hot_calm_draw(struct world *world);

/* Two hands each have a key of their own, which is always free. */
int hot_key(const struct hand *hand);

dlock_options hot_options(struct hand *hand);

/* Does this holder leave its lock to expire? */
bool hot_forgets(const struct hand *hand);

/* What each way between them takes, beyond the server's latency. */
int64_t hot_distance_us(const struct world *world, int client, int server);

/* When does a hand that has just become idle ask again? */
int64_t hot_asks_at(struct world *world);

void judge_hot_command(struct world *world, const struct socket *socket, const struct order *order,
                       const struct scene *scene);
void judge_hot_acquire(struct world *world, const struct hand *hand, bool answer);
void judge_hot_end(struct world *world);
void judge_quorum_turn(struct world *world, const struct order *order, const struct scene *scene);

/* What these round trips add to the time that the rules allow a near server. 0 unless it is far. */
int64_t far_trips_us(const struct world *world, int trips);

void stalls_begin(struct world *world);

/* A stall may begin just before this call's last command arrives. */
void stalls_aim(const struct hand *hand);

/* By then all that the last stall has delayed is done. 0: there was none. */
int64_t stall_is_over_at(const struct world *world);

int64_t stalls_next(const struct world *world);
void stalls_run(struct world *world);

/* Only for calm lives. */
void judge_timeout_command(struct world *world, const struct socket *socket,
                           const struct order *order, const struct scene *scene);
void judge_timeout_result(struct world *world, const struct hand *hand, bool answer);
void judge_timeout_close(struct world *world, const struct socket *socket);
void judge_timeout_cost(struct world *world);

#endif /* SIM_HOT_H */
