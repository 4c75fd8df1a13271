/* A process that stands between clients and their servers, and does to what the servers send
 * whatever it is told. What clients send is passed on as it is, except in a partition or at the
 * gate, and no order hits a sentinel. detour.h leads a client's connections to it. */
#ifndef PROXY_H
#define PROXY_H

#include "stress/shared/servers/server.h"

#include <stdint.h>

enum proxy_fault {
    PROXY_PASS,      /* all is well                                                            */
    PROXY_DELAY,     /* what the server sends comes late, by `least_us` to `most_us`           */
    PROXY_CUT,       /* a part of it comes, but not all; then the connection ends              */
    PROXY_DRIP,      /* a byte at a time, that far apart                                       */
    PROXY_SWALLOW,   /* nothing of it comes, nor of what follows; the connection ends with the
                        fault                                                                  */
    PROXY_FAULTS
};

/* The replies that an order can aim at. */
enum proxy_aim {
    PROXY_ANY,
    PROXY_GRANT,     /* to an acquire that has granted the lock */
    PROXY_RELEASE,   /* to a release that has released it       */
    PROXY_EXTEND,    /* to an extend that has found it held     */
    PROXY_HAND_OFF,  /* the message that gives a waiter the lock */
    PROXY_AIMS
};

/* The gate holds acquires and extends back on their way to the server, with all that follows them
 * on their connections. An order for the gate changes nothing else. */
enum proxy_gate {
    PROXY_GATE_UNCHANGED,
    PROXY_GATE_CLOSE,   /* for at most `most_us` */
    PROXY_GATE_OPEN
};

/* An order with an aim hits only the next such reply, and in a quorum that of each server.
 * PROXY_SWALLOW drops that reply and closes its connection. PROXY_DELAY holds it back for
 * `most_us`, whatever is ordered later. PROXY_CUT does the same, but then delivers only one byte,
 * and closes the connection. Orders with and without an aim do not replace each other. */
struct proxy_order {
    int fault;          /* enum proxy_fault                                  */
    int aim;            /* enum proxy_aim                                    */
    int gate;           /* enum proxy_gate                                   */
    int share;          /* of the connections, new ones too, in a thousand   */
    int64_t least_us;
    int64_t most_us;
    uint64_t seed;      /* of which connections, of spans and of places      */
    bool exceeds_timeout;   /* PROXY_DELAY does, and a later order does not shorten it */
};

struct proxy {
    pid_t pid;                         /* 0 = none runs                                        */
    int orders;                        /* the socket for them                                  */
    int door;                          /* the socket for connections; see detour.h             */
    uint32_t given;                    /* orders                                               */
    struct proxy_counts *counts;       /* shared with the process                              */
    char why[SERVER_PATH_MAX];
};

/* Starts it for the clients of this URL. False: proxy->why. To be ended in either case; it ends
 * when this process ends in any way. */
bool proxy_open(struct proxy *proxy, const char *url);

/* Ends it: its connections, too. All zero is nothing. */
void proxy_close(struct proxy *proxy);

/* Whatever was in its hands comes at once; then this. Does not wait. */
void proxy_give(struct proxy *proxy, const struct proxy_order *order);

enum { PROXY_FAR_MS = 15 };

/* Makes the server on this IPv4 port seem far away: on connections that are opened from now on, its
 * replies come PROXY_FAR_MS late. Port 0 ends that. Does nothing if the proxy is not open. */
void proxy_set_far(struct proxy *proxy, int port);

/* The longest time that a connection has waited for the first reply of that server. */
int64_t proxy_far_wait_us(const struct proxy *proxy);

/* For this time, "+switch-master" is held back, with all that follows it. */
void proxy_delay_switches(struct proxy *proxy, int64_t span_us);

/* Has that hit a message? */
bool proxy_delayed_a_switch(const struct proxy *proxy);

enum { PROXY_SERVERS_MAX = 9, PROXY_CLIENTS_MAX = 64 };

/* Which process cannot reach which server. */
struct proxy_partition {
    bool cuts;   /* a connection ends when it is used; otherwise its bytes wait, both ways */
    int ports[PROXY_SERVERS_MAX];
    struct {
        pid_t pid;
        unsigned hidden;   /* bit i: the server on ports[i] */
    } clients[PROXY_CLIENTS_MAX];
};

/* Begins a partition, which ends by itself. The previous one must have ended. */
void proxy_divide(struct proxy *proxy, const struct proxy_partition *partition, int64_t span_us);

/* Has it read all orders? */
bool proxy_obeys(const struct proxy *proxy);

/* Has it ended although nobody ended it? proxy->why. */
bool proxy_ended(struct proxy *proxy);

/* How often it did that: to a piece of what the server sent. */
uint64_t proxy_struck(const struct proxy *proxy, enum proxy_fault fault);

/* The number of calls that orders with an aim have hit. */
uint64_t proxy_hits(const struct proxy *proxy);

/* The number of such replies that any order has dropped or cut. In a quorum it counts the calls
 * that have lost them from a majority of the servers. */
uint64_t proxy_lost(const struct proxy *proxy, enum proxy_aim aim);

/* Has such a request waited for PROXY_GATE_OPEN, succeeded, and got its reply without a fault?
 * PROXY_GATE_CLOSE resets this. */
bool proxy_passed_late(const struct proxy *proxy, enum proxy_aim aim);

/* How often a connection was used again after a delay with `exceeds_timeout`. */
uint64_t proxy_resumed(const struct proxy *proxy);

/* How many connections there are now. */
uint32_t proxy_connections(const struct proxy *proxy);

/* A random number from 0 up to, not including, `below`. */
uint64_t draw(uint64_t *state, uint64_t below);

#endif /* PROXY_H */
