/* The nemesis of `mutex`: does faults to processes and their server, and notes when each began and
 * ended. Runs in the parent and never blocks it for longer than a moment.
 *
 * Faults run side by side in lanes: stopped holders, stopped waiters, kills, the server, the proxy,
 * single replies, and the servers of Sentinel, a cluster or a quorum. A lane uses each of its
 * faults before it repeats one. Bugs show when a fault begins or ends, so most faults are short,
 * and the workers get time to run after each. Now and then there is none for a while, so that it
 * can be seen whether all is well then.
 *
 * While a dangerous situation is missing, the lanes prefer the fault that provokes it. The
 * set-up's own faults come first, and strike while a lock is held and a rival waits. */
#ifndef NEMESIS_H
#define NEMESIS_H

#include "stress/mutex/faults/clocks.h"
#include "stress/mutex/faults/strike.h"
#include "stress/shared/servers/server.h"
#include "tests/harness/servers/fleet.h"

#include <stdio.h>

/* Where the servers come from. */
enum origin {
    ORIGIN_URL,      /* somebody else's                                                     */
    ORIGIN_SERVER,   /* one of our own                                                      */
    ORIGIN_FLEET,    /* our own, with sentinels                                             */
    ORIGIN_CLUSTER,  /* our own cluster                                                     */
    ORIGIN_QUORUM    /* our own independent servers                                         */
};

/* "stop-holder,kill-waiter", "all", "none", "all,-flushall"; "-flushall" alone is that, too. "all"
 * is those that are possible, and to somebody else's server only what is done to our processes and
 * their connections; what others would notice has to be named. False: `why` says what is wrong. */
bool nemesis_choose(const char *list, enum origin origin, bool chosen[FAULT_COUNT], char *why,
                    size_t room);

/* What can be named, one a line. */
void nemesis_list(FILE *out);

struct nemesis_options {
    bool faults[FAULT_COUNT];
    const char *url;             /* where the server is                                        */
    const char *client_name;     /* the name that the processes' connections give themselves   */
    struct server *server;       /* ORIGIN_SERVER; else NULL                                   */
    struct fleet *fleet;         /* ORIGIN_FLEET; else NULL                                    */
    struct nodes *nodes;         /* ORIGIN_CLUSTER and ORIGIN_QUORUM; else NULL                */
    struct clocks *clocks;       /* of the private servers; NULL = they cannot be shifted      */
    const struct work *work;     /* may be NULL without `nodes`: no situation is provoked then */
    bool replicated;             /* as in struct history                                       */
    int64_t lasts_ms;            /* the run: no master is replaced near its end                */
    struct place *places;        /* `processes` of them, shared with those                     */
    int processes;
    struct fault_tape *tape;
    int64_t expiry_ms;
    uint64_t seed;
};

struct nemesis;

/* Starts the proxy where a fault needs it. NULL: `why`. The options are copied, not what they point
 * to. SIGPIPE has to be ignored: connections to the server break. */
struct nemesis *nemesis_open(const struct nemesis_options *options, char *why, size_t room);

/* In a new process: leads its connections through the proxy, if a fault needs that. */
void nemesis_divert(const struct nemesis *nemesis, struct work *work);

/* Begins what is due, ends what is over; `now` in microseconds. Called every few milliseconds. */
void nemesis_step(struct nemesis *nemesis, int64_t now);

/* False in a lull, near the end, or if no fault was chosen. */
bool nemesis_is_busy(const struct nemesis *nemesis, int64_t now);

/* Why it cannot go on: the server does not come back, the proxy has ended, a command is refused.
 * NULL: all goes as it should. */
const char *nemesis_trouble(const struct nemesis *nemesis);

/* Writes the numbers of lost replies, and the state in a stall, into the history. */
void nemesis_count(const struct nemesis *nemesis, struct history *history);

/* Could a fault, past or present, excuse a lock that was lost since this time? `history` needs
 * only the set-up. */
bool nemesis_may_excuse(const struct nemesis *nemesis, const struct history *history,
                        int64_t since);

/* Ends all faults, and returns when everybody runs again, the server answers and the proxy lets
 * through. Nothing begins any more. */
void nemesis_calm(struct nemesis *nemesis);

/* NULL is nothing. */
void nemesis_close(struct nemesis *nemesis);

#endif /* NEMESIS_H */
