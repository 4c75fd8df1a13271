/* Servers: commands, clocks, and data that is lost or old. */
#ifndef SIM_SERVER_H
#define SIM_SERVER_H

#include "stress/sim/world/types.h"

void server_begin(struct world *world, int number);
void server_end(struct server *server);
int64_t server_clock(const struct server *server, int64_t now);
void servers_next(const struct world *world, int64_t next[MACHINES]);
void server_run(struct world *world, struct server *server);
void server_reboot(struct world *world, struct server *server, int64_t lasts_us);

/* A replica with all the data takes over; who is connected stays with the old one. */
void server_move(struct world *world, struct server *server);

/* A copy of the server's keys. */
struct model *memory_of(struct world *world, struct server *server);

/* What a replica has, now; and later it takes over with that. */
void server_remember(struct world *world, struct server *server);
void server_recall(struct world *world, struct server *server);

/* The same for server 0 of a fleet or a cluster. The old master goes on as server OLD_MASTER, until
 * it learns that it is a replica. */
void server_part(struct world *world, struct model *memory);
void server_retire_old(struct world *world);

/* After a crash, the server has only its snapshot from that time, or with NULL no data. */
void server_restore(struct world *world, struct server *server, struct model *snapshot,
                    int64_t saved_at);

void server_flush(struct world *world, struct server *server);
void server_set_clock(struct world *world, struct server *server, int64_t by_us);

/* When will the server's clock show this? */
int64_t server_true_time(const struct world *world, const struct server *server, int64_t clock_us);

/* Executes one command of nobody in particular. */
void server_obey(struct world *world, struct server *server, int argc, const char *const *argv);

/* NULL: it is not there. `name`: NULL, "queue", "fence" or "label". */
struct model_key *server_own_key(struct world *world, struct server *server, int key,
                                 const char *name);

/* The same, but while a slot moves the lock's helper keys are found on either server. */
struct model_key *server_key(struct world *world, struct server *server, int key, const char *name);

#endif /* SIM_SERVER_H */
