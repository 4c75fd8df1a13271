/* Lives in which each connection begins with a handshake that costs the server time, as with TLS.
 *
 *   handshake.c     the handshake, its cost, and what a client's kernel knows of the path
 *   parked.c        sockets that outlive their connections
 *   outages.c       long stalls, restarts with a crowd of clients, and silent sockets
 *   waste_judge.c   the rule against giving sockets up too early
 *   parked_judge.c  the rules against keeping them for too long, and on late commands
 *   redial_judge.c  the rule against replacing too many sockets that have answered late
 *   tls_trials.c    tests of these rules */
#ifndef SIM_TLS_H
#define SIM_TLS_H

#include "stress/sim/faults/names.h"

#include <stdbool.h>
#include <stdint.h>

struct server;

enum {
    STREAKS = 64,               /* of a client                                    */
    AGES = 4,                   /* periods of a stall, in the summary             */
    AGE_US = 15000000,          /* the length of each but the last                */
    LAST_CHANCE_US = 3500000,   /* these three are from src/net/reuse/patience.h        */
    PATIENCE_FIRST_US = 20000000,
    PATIENCE_MOST_US = 30000000
};

enum shake { SHAKE_NONE, SHAKE_ASKED, SHAKE_SIGNED, SHAKE_DONE };

/* What a master's reply to INFO replication shows. */
enum replicas { REPLICAS_UNASKED, REPLICAS_NEVER, REPLICAS_POSSIBLE, REPLICAS_FEWER };

/* What a socket has only in these lives. */
struct session {
    enum shake shake;
    enum replicas replicas;  /* since it was last parked                                 */
    const void *link;        /* the library's; it is only compared                       */
    bool is_urgent;          /* dialled for a close, or for a lease that is about to end */
    bool is_parked;          /* the client has it, although it is not `open`             */
    bool has_timed_out;      /* at any time                                              */
    bool catches_up;         /* since it was parked, the client has begun no greeting    */
    bool is_stale;           /* it has caught up with a master that was replaced by then */
    bool is_tolerated;       /* instead of stale: the bound on redials keeps it          */
    bool is_silenced;        /* by a fault of outages.c, which a new socket would escape */
    bool has_proxy;          /* which acknowledges all bytes                             */
    bool has_lost_bytes;     /* that the client has sent                                 */
    int64_t sent_at;         /* the last send                                            */
    int64_t awaits_since;    /* the first send since the last read; 0 = none             */
    int64_t read_at;
    int64_t works_since;     /* for locks, without a timeout; 0 = it does not            */
};

/* The handshakes that one link has begun at one address, since that link last read a byte. */
struct streak {
    const void *link;        /* NULL: the entry is free              */
    struct address address;
    int count;
    int64_t next_at;         /* no further handshake is due earlier  */
    int64_t active_at;       /* the last handshake, or timeout       */
};

/* The timeouts of a client's commands to one server. */
struct outage {
    int redials;             /* at least                             */
    int redials_at_most;     /* the client may restart its count later */
    int replicas;            /* the most that the server has listed  */
    int64_t timed_out_at;
    int64_t caught_up_at;
    int64_t silent_since;    /* it can span sockets; 0 = not silent  */
    int64_t unanswered_since;   /* the same, but a late reply ends it */
};

/* Over all lives. */
struct tls_counts {
    uint64_t lives;
    uint64_t digest;
    uint64_t handshakes;
    uint64_t wasted;         /* signed for a client that had left    */
    uint64_t parked;
    uint64_t resumed;
    uint64_t redials;
    uint64_t later_redials;  /* not the first of their outage        */
    uint64_t late_asks;      /* parked, and followed by their undos  */
    uint64_t silenced_holders;
    uint64_t stall_handshakes[AGES];
    uint64_t stall_us[AGES]; /* times the number of clients          */
};

/* --- handshake.c */

/* The client's side: 0 when it is complete, EAGAIN, or another errno. */
int handshake_advance(struct world *world, struct socket *socket);

/* The server's side. It does nothing unless a handshake has arrived. */
void handshake_serve(struct world *world, struct server *server, struct socket *socket);

/* Linux can tell that a path is dead, while macOS and Windows cannot. */
bool sees_dead_paths(const struct client *client);
bool path_is_dead(const struct world *world, const struct socket *socket);

/* --- parked.c */

void socket_park(struct world *world, struct socket *socket);
void socket_resume(struct world *world, struct socket *socket);
void session_note_send(struct world *world, struct socket *socket);
void session_note_read(struct world *world, struct socket *socket);

/* --- outages.c */

void outages_begin(struct world *world);
void outages_strike(struct world *world, int fault);

/* A connection to one of our own servers has begun. */
void outages_apply(struct world *world, struct socket *socket);

/* --- waste_judge.c */

void judge_handshake(struct world *world, const struct socket *socket);
void waste_note_read(struct world *world, const struct socket *socket);

/* The client parks or closes it. */
void waste_note_end(struct world *world, const struct socket *socket);

/* --- parked_judge.c */

void judge_parking(struct world *world, const struct socket *socket);
void judge_resumption(struct world *world, const struct socket *socket);
void judge_silent_loss(struct world *world, const struct hand *hand);

/* --- redial_judge.c */

void redial_note_timeout(struct world *world, struct socket *socket);
void redial_note_command(struct world *world, struct socket *socket, const struct order *order);
void redial_note_read(struct world *world, struct socket *socket);

/* The late replies are in. True: earlier redials make the client tolerate this silence. */
bool redial_note_catch_up(struct world *world, const struct socket *socket);

/* A client that keeps running closes the socket. */
void judge_redial(struct world *world, const struct socket *socket);

#endif /* SIM_TLS_H */
