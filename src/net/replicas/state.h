/* What a connection knows of its master's replicas. net/replicas/rule.h explains it. */
#pragma once
#include "base/config.h"

/* A master's replicas, by INFO replication. One that is loading its copy is only listed. */
typedef struct dlocki_replication_info {
    bool is_readable;
    bool had_replica;     /* a young master: it has the backlog of one     */
    int listed;
    int responsive;       /* online, and heard from within DLOCKI_LAG_S    */
    int unproven;         /* those of them that may be loading after all   */
    int silent;           /* online, but not heard from                    */
    int64_t silent_ms;    /* each of those has been silent for this long   */
    int64_t slowest;      /* the least offset of the responsive ones       */
} dlocki_replication_info;

/* WAIT tells only how many replicas have confirmed, so these are counts: trusted <= wanted. All
 * zero is a new connection. */
typedef struct dlocki_replicas {
    bool is_off;
    dlocki_replication_info info;   /* of the last count                                       */
    int64_t count_at;          /* when the next one is due                                     */
    int known;                 /* replicas that might be promoted                              */
    int wanted;                /* those that WAIT waits for                                    */
    int trusted;               /* those that are not on trial                                  */
    int failures;              /* WAITs that have fallen short in a row                        */
    int64_t trial_at;          /* the end of the backoff after the last of them                */
    int64_t missed_at;         /* a replica was lost by then; 0 = before this connection       */
    int64_t noticed_at;        /* when we learned of that miss                                 */
    int64_t missed_offset;     /* the least `slowest` of a count since                         */
    bool may_be_cut;           /* a missing replica is connected, and shows no sign of life    */
    int64_t vouched_until;
    int64_t no_failover_until; /* the electors cannot replace our master before; 0 = unknown   */
    int64_t no_election_until; /* the same by older evidence, unless an operator forces it     */
    int64_t rejoin_at;         /* they cannot vouch before                                     */
} dlocki_replicas;
