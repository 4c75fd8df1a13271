/* Injects one fault at a time into a private cluster or quorum, in short steps. The nemesis decides
 * which fault begins when. */
#ifndef STRIKE_H
#define STRIKE_H

#include "stress/mutex/faults/clocks.h"
#include "stress/shared/workers/worker.h"
#include "tests/harness/servers/nodes.h"

enum { CLUSTER_MASTERS = 3, CLUSTER_REPLICAS = 1 };

/* Starts a cluster if `servers` is 0, and else a quorum. False: nodes->why. */
bool strike_open_nodes(struct nodes *nodes, int servers, int64_t expiry_ms,
                       const struct clocks *clocks, bool tls);

/* For how many microseconds a node that has just been started may take no part in locks. */
int64_t strike_abstain_us(const struct nodes *nodes, int64_t expiry_ms);

struct strike {
    /* set by the caller */
    struct nodes *nodes;
    const struct work *work;   /* the faults aim at its keys */
    uint64_t dice;
    int key;                   /* a contested key, or -1. A fault that spares it resets this */
    bool staged;               /* the fault takes its most dangerous form */

    int fault;
    int64_t began;             /* microseconds */
    int64_t mend_at;
    bool awaits_holder;        /* a staged fault has not begun yet */
    bool mended;
    int staged_moves;
    int replica;               /* of the master that serves the slot */
    struct nodes_move move;    /* `slot` and `from` are set for each fault in a cluster */
};

enum strike_state { STRIKE_LASTS, STRIKE_OVER, STRIKE_FAILED /* nodes->why */ };

/* nodes_settle notices a node that has ended by itself, and ignores it from then on. */
bool strike_all_run(const struct nodes *nodes);

/* STRIKE_OVER: the nodes were not ready, and nothing was done. */
enum strike_state strike_begin(struct strike *strike, int fault);

/* Call it while the fault lasts. With `hurry` the nodes are mended now. */
enum strike_state strike_step(struct strike *strike, bool hurry);

#endif /* STRIKE_H */
