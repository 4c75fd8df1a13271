/* A world in which programs, connections and servers live in virtual time, and break.
 *
 * One life is one seed: a few clients, each a process with the real dlock.h in it, one to five
 * servers that run the library's real scripts (tests/harness/model/model.c), and a random choice of
 * faults at random rates. Then the faults end, everybody is served, and all go home. A judge, who
 * knows the true time and sees every command and every answer, looks on. Nothing depends on an
 * address, on the real time or on anything but the seed, so that a life can be lived again.
 *
 * In some lives the server has replicas, and sentinels say where it is. They put a replica in its
 * place, and the old master goes on for a while, for who does not know. Other lives have
 * locks with several holders, a cluster, a quorum of servers, or one address for a master and its
 * replicas. Some have exactly one fault, such as a partition or a restart, which must lose no lock.
 *
 *   world/     time, the network, the servers, and the kernel that dlock.h sees; types.h has the
 *              state of the world, and world.c a life from its beginning to its end
 *   clients/   what the programs do, with the rules for adoption, jobs and several keys
 *   faults/    what goes wrong; nemesis.c chooses the faults
 *   checks/    the rules; judge.c watches the clients, and witness.c the servers
 *   selftest/  tests of the rules themselves
 *
 * Instants are the true time in microseconds since the world began, unless they say whose clock
 * they are read from. */
#ifndef WORLD_H
#define WORLD_H

#include "stress/sim/world/types.h"

#include <string.h>

/* What all lives share. `allowed`: the faults to choose from. */
struct world *world_open(const bool *allowed, struct counts *counts);
void world_close(struct world *world);

/* Are these too many steps? Waiters rightly keep asking while a holder works for minutes. */
bool life_is_endless(const struct world *world, int steps);

/* Lives one life; false: a rule was broken, and world->finding says which. */
bool world_live(struct world *world, uint64_t seed, enum kind kind, FILE *trace);

/* The two ends of a life, for a caller that takes the steps between them itself. */
void life_begin(struct world *world, uint64_t seed, enum kind kind);
void life_end(struct world *world);

/* 0 to most - 1 */
int64_t pick(struct world *world, int64_t most);
bool one_in(struct world *world, int64_t most);
int64_t between(struct world *world, int64_t least, int64_t most);

static inline int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t most(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* The end of an owner, which names it in the trace. */
static inline const char *owner_tail(const char *owner)
{
    return strlen(owner) == OWNER_LENGTH ? owner + OWNER_LENGTH - 4 : owner;
}

static inline const char *lock_name(int lock)
{
    static const char *const names[LOCKS] = {"lock0", "lock1", "lock2"};
    return names[lock];
}

/* A line of the trace. */
__attribute__((format(printf, 2, 3))) void tell(struct world *world, const char *format, ...);

/* A rule was broken: the life ends here. */
__attribute__((format(printf, 2, 3))) void find(struct world *world, const char *format, ...);

void digest(struct world *world, const void *bytes, size_t count);

#endif /* WORLD_H */
