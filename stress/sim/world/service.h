/* Lives with one address for a master and its replicas, as a Kubernetes service or a balancer gives
 * it. Only new connections follow that address, and each begins with a handshake.
 *
 *   service.c         the master hangs, is replaced, wakes, stays writable, and is demoted
 *   service_judge.c   the rules on what such a failover excuses
 *   service_trials.c  tests of these rules */
#ifndef SIM_SERVICE_H
#define SIM_SERVICE_H

#include <stdbool.h>
#include <stdint.h>

struct hand;
struct order;
struct server;
struct socket;
struct world;

/* The steps of a failover, in order. */
enum service_step { SERVICE_HANG, SERVICE_MOVE, SERVICE_DEMOTE, SERVICE_HANG_UP, SERVICE_STEPS };

/* The address always leads to server 0. A replaced master continues as server OLD_MASTER. */
struct service {
    bool stands;                       /* there is one in this life                       */
    int replicas;                      /* between failovers                               */
    int steps_left;                    /* of the failover; 0 = none is under way          */
    int64_t steps_at[SERVICE_STEPS];
    int64_t wakes_at;
    bool keeps_replica;                /* one replica stays with the old master           */
    int64_t lists_all_until;           /* the old master has not noticed that any is gone */
};

/* Over all lives. */
struct service_counts {
    uint64_t failovers;
    uint64_t timed_out;                /* sockets that a client resumed on an old master  */
    uint64_t unavoidable;              /* leases that an old master gave on other sockets */
    uint64_t tolerated;                /* and on those that the bound on redials has kept */
};

/* --- service.c */

void service_begin(struct world *world);
void service_strike(struct world *world);
int64_t service_next(const struct world *world);
void service_run(struct world *world);

/* A replica with the data of server_remember takes over, and gets all new connections. */
void service_move(struct world *world);
bool service_has_old_master(const struct world *world);

/* How many replicas confirm a write on this server? */
int service_confirming(const struct world *world, const struct server *server);

/* Sets what INFO says on this server. */
void service_show(const struct world *world, struct server *server);

/* --- service_judge.c */

/* The address is about to move. */
void service_note_move(struct world *world);
void service_note_hand_off(struct world *world, const struct socket *inbox, const char *owner);

/* The old master has executed this command. */
void judge_old_master(struct world *world, const struct socket *socket, const struct order *order);

/* The hand relies on its lock until then, and the master does not store that lease. */
void judge_missing_lease(struct world *world, const struct hand *hand, int64_t until);

#endif /* SIM_SERVICE_H */
