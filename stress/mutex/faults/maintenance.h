/* Planned failovers and rolling restarts of a private Sentinel set-up or cluster, in short steps.
 *
 * These faults must lose no lock. With Sentinel, that promise has conditions. The steps wait until
 * the conditions that an operator controls are met, and measure the others. The note of each
 * failover gives the result to the judge. */
#ifndef MAINTENANCE_H
#define MAINTENANCE_H

#include "stress/mutex/faults/nemesis.h"
#include "stress/mutex/monitor/stragglers.h"
#include "stress/shared/servers/proxy.h"

enum { MAINTENANCE_TASKS_MAX = 16 };

enum maintenance_stage {
    STAGE_NONE,        /* no maintenance is under way                               */
    STAGE_SETTLING,    /* all servers must be healthy before the next task          */
    STAGE_STOPPING,    /* a server or sentinel is shutting down                     */
    STAGE_PREPARING,   /* a failover waits until every process can be warned        */
    STAGE_PROMOTING,   /* it was ordered                                            */
    STAGE_AGREEING     /* the new master was announced, but not all servers know it */
};

struct maintenance {
    /* set by the caller */
    const struct nemesis_options *options;
    struct proxy *proxy;         /* it need not be open                                       */
    uint64_t dice;
    int master;                  /* with Sentinel; a planned failover updates it              */
    int key;                     /* a contested key, whose master is replaced; -1 = any       */
    bool staged;                 /* the failover waits for a holder and a rival               */

    enum maintenance_stage stage;
    int64_t since;               /* when the stage began, in microseconds                     */
    struct maintenance_task {
        bool restarts;           /* false: the member is a master, and is replaced            */
        int member;
    } tasks[MAINTENANCE_TASKS_MAX];
    int task_count;              /* 0 = not planned yet                                       */
    int done;
    unsigned prepared;           /* failovers, in the whole run                               */
    int64_t next_long_hold;      /* none is asked for before this time                        */
    struct fault_note whole;     /* the fault that was asked for                              */
    struct fault_note failover;  /* `from` is 0 unless a failover is waiting to be noted      */
    int leader;                  /* the sentinel, or the cluster's replica, that got the order */
    int64_t warned_offset;       /* the old master's replication offset after the warning     */
    struct stragglers stragglers;
};

/* `fault` is FAULT_FAILOVER or FAULT_ROLLING_RESTART. */
void maintenance_begin(struct maintenance *maintenance, int fault);

/* Call it until the stage is STAGE_NONE. With `hurry`, no further task begins. Returns false if
 * the servers do not recover. */
bool maintenance_step(struct maintenance *maintenance, bool hurry);

/* The microseconds until the next step is due. */
int64_t maintenance_rest_us(const struct maintenance *maintenance);

/* A sentinel has announced a failover, but not yet the new master. A process that starts now has
 * missed the warning, and only that sentinel knows of the failover. */
bool maintenance_wants_starts(const struct maintenance *maintenance);

#endif /* MAINTENANCE_H */
