/* Outages of the resolver, during which dlock has only the last addresses of a name. */
#ifndef ENGINE_OUTAGE_H
#define ENGINE_OUTAGE_H

#include "tests/engine/names/pods.h"

enum { OLD, NEW, SELF = DLOCKI_COMMAND_SELF };

/* How the resolver is out of order. */
enum { FAILS, IS_SILENT, FAILS_LATE, FAILS_WITHOUT_THREADS, OUTAGES };

static inline void outage_begins(int outage)
{
    static const int64_t takes_ms[OUTAGES] = {0, 40000, 700, 0};
    dns.fails = true;
    dns.takes_ms = takes_ms[outage];
}

/* Also lets a lookup end that is still running. */
static inline void outage_ends(void)
{
    int64_t rest_ms = dns.takes_ms;
    dns.fails = false;
    dns.takes_ms = 0;
    run(rest_ms + PAUSE);
}

static inline void reconnects(void)
{
    world_cut(&the_world, ANY_SIDE, NULL);
    run(SETTLE);
}

/* No lock is granted while the outage lasts, and the renewed lock is still held after it. */
static inline void holder_outlasts_outage(struct call *holder)
{
    run(LEASE / 2);
    locks_nowhere();

    outage_ends();
    run(LEASE);
    assert_true(dlock_is_acquired(&holder->lock));
}

#endif /* ENGINE_OUTAGE_H */
