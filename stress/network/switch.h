/* The switch of `network`: a process that passes frames from host to host, and loses, delays,
 * refuses or forgets what it is told to. */
#ifndef NETWORK_SWITCH_H
#define NETWORK_SWITCH_H

#include <stdatomic.h>
#include <stdint.h>

/* The last three are clients. With replicas, HOST_C has servers instead: see group.h. */
enum host { SERVER_HOST, HOST_A, HOST_B, HOST_C, HOSTS };

enum { REFUSE_NOTHING, REFUSE_BY_RESET, REFUSE_AS_UNREACHABLE };

/* Between a host and the switch. All zero is a good cable. */
struct cable {
    _Atomic int lose_sent;       /* percent of what the host sends                              */
    _Atomic int lose_received;   /* percent of what is sent to it                               */
    _Atomic int lose_asking;     /* percent of what it sends to open connections (SYN)          */
    _Atomic int largest;         /* of the packets that it sends, larger ones vanish; 0 = none  */
    _Atomic int refuse;          /* how the server's host refuses what it sends over TCP (IPv4) */
    _Atomic int forget_ms;       /* a connection that was silent for so long is dead; 0 = never */
    _Atomic int cut_from;        /* bit h: nothing passes between the host and host h           */
};

/* Shared with the switch; may be changed at any time. */
struct orders {
    struct cable cables[HOSTS];
    _Atomic int silent;      /* what TCP sends over this version of IP, 4 or 6, is lost; 0 = none */
    _Atomic int delay_us;    /* of all, one way, at least                                        */
    _Atomic int jitter_us;   /* and at random up to so much more                                 */
};

/* The life of the switch, which ends with the process. Behind each descriptor is the interface
 * (TAP) of a host, whose hardware address ends in the host's number. */
_Noreturn void switch_run(const int taps[HOSTS], const struct orders *orders, uint64_t seed);

#endif /* NETWORK_SWITCH_H */
