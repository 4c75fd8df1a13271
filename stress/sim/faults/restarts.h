/* Restarts of one server, of a fleet's master, or of a master in a cluster, and the uptimes that
 * they leave. checks/put_backs.c and checks/grace.c have the rules. A quorum has its own: see
 * quorum_restart.h. */
#ifndef SIM_RESTARTS_H
#define SIM_RESTARTS_H

#include "stress/sim/world/types.h"

static inline bool is_lossy_restart(int fault)
{
    return fault == FAULT_EMPTY_RESTART || fault == FAULT_OLD_RESTART;
}

static inline bool is_one_restart(const struct world *world)
{
    return world->one_fault.stands && is_lossy_restart(world->one_fault.fault);
}

/* In a few of these lives, so many calls wait for one key that they step out of its line. */
static inline bool has_long_line(const struct world *world)
{
    return world->restarts.stand && world->seed % 16 == 5;
}

/* In a life with several restarts, chooses the faults that meet them. */
void restarts_begin(struct world *world);
void restarts_end(struct world *world);

/* The longest time from the fault until the server and its replicas are ready again. */
int64_t restart_longest_us(int64_t lease_us);

/* Plans a crash. For an old restart, the server saves its snapshot now. */
void restart_strike(struct world *world, int fault);

int64_t restarts_next(const struct world *world);
void restarts_run(struct world *world);

/* The host on which this master runs. Without a fleet or a cluster, each server is one. */
int host_of(const struct world *world, const struct server *server);

/* Chooses the version of Redis, and lets some lives begin with young servers. */
void processes_begin(struct world *world);

/* A new process starts on this host at that time. */
void process_start(struct world *world, const struct server *server, int host, int64_t at);

/* When did the master's process start, by the uptime that it tells? -NEVER: before this life. */
int64_t process_started_at(const struct world *world, const struct server *server);

/* A replica has become this master. Without a fleet or a cluster, it has run for a long time. */
void reign_begin(struct world *world, struct server *server);

/* Sets the version, and the uptime that INFO tells on this connection. */
void process_show(const struct world *world, struct server *server, const struct socket *socket);

/* Does the server reject this command, because it is loading its data? */
bool is_loading_for(const struct world *world, const struct server *server,
                    const struct request *request);

#endif /* SIM_RESTARTS_H */
