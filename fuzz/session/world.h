/* The state of the session's world, and its buffers. */
#ifndef FUZZ_SESSION_WORLD_H
#define FUZZ_SESSION_WORLD_H

#include "fuzz/fuzz.h"

enum {
    SOCKETS = 16,        /* that can be open at the same time */
    THINGS = 12,         /* descriptors of all kinds */
    COMMANDS = 256,      /* of one socket that are not answered */
    QUORUM = 3,          /* servers, whose ports are 1 and up */
    OWNERS = 8192,
    GRANTS = 8,          /* fences that are remembered of one owner */
    DOWN_MAX = 200000,   /* bytes of the server that nobody has read */
    FIRST_FD = 1 << 20,  /* no descriptor of ours is so large: to write to it is nothing */
    PORT_AT = offsetof(struct sockaddr_in, sin_port),
    TURN_REPLY_MS = 250,
    SPINS = 20000
};

enum { SLOW_HANDSHAKES = 8, DEAD_PATHS = 16 };   /* bits of the step n */

/* What the server is told of an owner, and what it said to him. */
struct owner {
    char text[DLOCKI_OWNER_LENGTH + 1];
    int server;
    int64_t expiry_ms;
    int64_t ends;   /* no lease that was granted lasts longer */
    int64_t renewed_ends;   /* the same with the drift that a renewed lock allows for */
    int grants;
    uint64_t fences[GRANTS];
    int64_t seats[GRANTS];   /* that came with them; -1 = none */
    int64_t holders;         /* that it asked with */
    int releases;   /* that were sent, less the probes that got their replies */
    bool queued;    /* it has asked with a ticket */
    bool has_held;  /* by a reply, or by a message after it queued: its release is no probe */
};

struct sent {
    int kind;
    bool fenced;
    bool plain;
    bool takes_any_reply;   /* the library skips nested arrays in it, and it grants nothing */
    bool is_count;          /* the script that counts a plain URL's replicas                */
    char letter;
    int64_t expiry_ms;
    int64_t at;   /* when its last byte left */
    int owner;    /* -1 = it has none */
};

struct bytes {
    size_t from;
    size_t to;
    size_t room;
    char *at;
};

struct socket {
    int fd;   /* 0 = the slot is free */
    int server;   /* of a quorum; else 0 */
    bool up;
    bool inbox;
    bool is_clogged;   /* the last send has left bytes, which may have a WAIT */
    char channel[DLOCKI_CHANNEL_SIZE];   /* that it has subscribed to */
    bool lost;     /* the witness cannot read on: nothing more is granted here */
    int ends;      /* behind what the server said: 0 nothing, 1 end of file, 2 reset */
    int connect_errno;
    int64_t connects_at;
    int first;     /* of the commands: the oldest that the library has no answer to */
    int answered;  /* the oldest that the server has not answered */
    int count;
    struct bytes sent;   /* by the library, and not yet a whole command */
    struct bytes down;   /* by the server, and not yet read */
    struct bytes read;   /* by the library, and not yet a whole reply */
    struct sent commands[COMMANDS];   /* last: what is not in use is not cleared */
};

/* What the step Z has chosen for the next replies: see edges_change. */
struct edge {
    bool is_due;
    unsigned which;
    unsigned value;
};

/* An acquire that does without replicas may outlast its bound once, if a WAIT has held it up. */
struct turn {
    bool is_possible;
    int waits_ended;   /* before the call began */
};

struct world {
    int64_t now;
    int64_t limit;      /* a blocked call looks up then */
    int64_t timer_at;
    int64_t jump_us;    /* of the server's clock */
    int32_t connect_timeout_ms;
    int32_t command_timeout_ms;
    int address_count;
    unsigned connects;  /* how the next ones go */
    long send_room;     /* -1 = any number of bytes, -2 = sending fails */
    unsigned passed;    /* steps go to the connection that has this many newer ones */
    unsigned ahead;     /* the number of other clients in each queue */
    unsigned replicas;  /* what the step C has chosen: see server_replicas */
    struct edge edge;
    bool is_quorum;
    bool is_cluster;
    bool no_random;
    bool no_descriptors;
    bool woken;
    uint64_t randoms;
    uint64_t fence;
    int next_fd;
    int open_fds;
    int things[THINGS];   /* wake-up descriptors, sets, timers */
    struct fuzz_input *blocked;   /* steps for a call that blocks; NULL: none does */
    dlock_lock *blocked_lock;
    bool bounded;
    int64_t deadline;
    struct turn turn;     /* of the call that blocks                         */
    int waits;            /* the number of WAITs that may have been sent    */
    int spins;
    uint64_t connected;   /* sockets that have come up                       */
    uint64_t places;      /* a bit for each place in a reply, modulo 64      */
    int owner_count;
    struct socket sockets[SOCKETS];   /* world_end clears them */
    struct owner owners[OWNERS];   /* last: what is not in use is not cleared */
};

static inline bool sent_is_login(const struct sent *sent)
{
    return sent->kind == DLOCKI_COMMAND_AUTH || sent->kind == DLOCKI_COMMAND_SELECT;
}

static inline int64_t session_bound_ms(const struct world *world)
{
    return (int64_t)world->connect_timeout_ms + world->command_timeout_ms;
}

/* The timeout of a WAIT. */
static inline int64_t world_wait_ms(const struct world *world)
{
    return dlocki_least(DLOCK_DEFAULT_REPLICAS_TIMEOUT_MS, world->command_timeout_ms / 4 + 1);
}

/* The number of WAITs whose replies the library may be waiting for. */
static inline int world_waits_owed(const struct world *world)
{
    int owed = 0;
    for (int i = 0; i < SOCKETS; i++) {
        const struct socket *socket = &world->sockets[i];
        owed += socket->is_clogged;
        for (int j = 0; j < socket->count; j++) {
            owed += socket->commands[(socket->first + j) % COMMANDS].kind == DLOCKI_COMMAND_WAIT;
        }
    }
    return owed;
}

/* Call when an acquire begins. */
static inline struct turn turn_begin(const struct world *world, bool fails_open)
{
    const bool is_possible = !world->is_quorum && (!world->is_cluster || fails_open);
    return (struct turn){is_possible, world->waits - world_waits_owed(world)};
}

/* The time for the rest of one WAIT, and for the reply to the ask. */
static inline int64_t turn_ms(const struct world *world, struct turn turn)
{
    return turn.is_possible && world->waits > turn.waits_ended
               ? world_wait_ms(world) + TURN_REPLY_MS
               : 0;
}

/* Is the call that blocks within its bound? */
static inline bool world_is_timely(const struct world *world)
{
    return !world->bounded || world->now <= world->deadline + turn_ms(world, world->turn);
}

/* -------------------------------------------------------------------------------------- bytes */

static inline void bytes_put(struct bytes *bytes, const void *from, size_t count)
{
    if (count == 0) {
        return;
    }
    if (bytes->from == bytes->to) {
        bytes->from = 0;
        bytes->to = 0;
    }
    if (count > bytes->room - bytes->to) {
        bytes->room = 2 * (bytes->to + count);
        bytes->at = (char *)realloc(bytes->at, bytes->room);
        FUZZ_CHECK(bytes->at != NULL);
    }
    memcpy(bytes->at + bytes->to, from, count);
    bytes->to += count;
}

static inline void bytes_free(struct bytes *bytes)
{
    free(bytes->at);
    memset(bytes, 0, sizeof *bytes);
}

#endif /* FUZZ_SESSION_WORLD_H */
