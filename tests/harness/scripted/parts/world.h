/* The state of the world, and how a test schedules events and faults in it. */
#ifndef SCRIPTED_WORLD_H
#define SCRIPTED_WORLD_H

#include "tests/harness/scripted/parts/faults.h"

struct fake_socket {
    bool open;    /* the library has it                                             */
    bool alive;   /* the slot is taken: the server may still read what was sent     */
    bool hung_up; /* the server has closed it; seen from eof_at on                  */
    bool broken;  /* something was sent to nobody                                   */
    bool reset;   /* the end is ECONNRESET, not an end of file                      */
    bool sent_one;
    bool mute;
    bool deaf;
    bool authenticated;
    bool inbox; /* it has sent SUBSCRIBE                                         */
    const struct fake_address *address;
    const char *flood;
    int connect_errno;
    unsigned number; /* counted from 1, in the order of connecting                     */
    int64_t connects_at;
    int64_t eof_at;
    int64_t closed_at; /* the server learns that the library has closed it              */
    char id[17];       /* of the factory, as far as it has said so                      */
    struct model_client client;
    struct stream up;
    struct stream down;
};

struct fake_address {
    int now_errno;    /* connect fails at once                                          */
    int later_errno;  /* it fails after delay_ms                                        */
    int64_t delay_ms; /* DLOCKI_NEVER: a black hole                                     */
    const char *name; /* the only one that leads there; NULL: any does                  */
    bool sentinel;
    struct model *model; /* what answers there; NULL: the world's server */
    int port;           /* the only one that leads there; 0: any does                   */
    bool stopped;       /* it accepts connections, and reads nothing                    */
    int64_t latency_ms; /* one way, in addition to the world's                          */
    int64_t ahead_ms;   /* of its clock                                                 */
    const char *password;   /* that it requires; NULL: as the world says                */
    int connects;       /* attempts                                                     */
};

/* One command that the server saw. */
struct seen {
    int kind;
    bool whole; /* the script's text was in it                                    */
    bool executed;
    bool inbox; /* on a connection that subscribes                                */
    bool stepped_out; /* a release says so, and then runs no INFO                 */
    int database;
    int result;    /* 1: granted, given back, extended, there                       */
    int flags;     /* that a release or a break answered                            */
    char letter;   /* of the ticket that an ask wants, or a release removes; 0 = none */
    int64_t score; /* that an ask presented; 0 = none                               */
    int64_t age_ms;
    int youth;                /* enum dlocki_youth */
    int64_t place; /* that it was answered; 0 = none                                */
    int server;    /* the index of its address                                      */
    unsigned socket;
    int64_t at;
    int64_t expiry_ms;
    char owner[DLOCKI_OWNER_LENGTH + 1]; /* SUBSCRIBE: the channel                  */
    char ticket[TICKET_LENGTH];          /* that a release is to remove; "" = none  */
};

/* One message that was sent to one inbox. */
struct seen_message {
    unsigned socket;
    int64_t at;
    bool whole; /* no fault had to do with it                                     */
    char text[128];
};

/* What the outer set of a factory is made of. */
struct fake_set {
    bool open;
    struct {
        int fd; /* 0 = none */
        short events;
    } watched[WORLD_WATCHED];
};

struct fake_timer {
    bool open;
    int64_t at;
};

struct world;

struct world_event {
    int64_t at; /* 0 = none */
    void (*run)(struct world *world);
};

struct world {
    int64_t now;
    uint64_t seed;
    long pid;
    const char *url;
    const dlocki_kernel *kernel; /* that the library is given                             */
    /* The kernel. */
    bool stepping; /* wait returns at once and notes in `wanted` until when it would */
    int64_t wanted;
    int ready;
    int64_t latency_ms; /* one way                                                        */
    int64_t pause_ms;   /* every wait takes so much longer: a busy machine                */
    bool no_descriptors;
    bool limits_backlog;   /* else too many connections to a stopped server fail the test */
    bool no_watches; /* a set of descriptors accepts none */
    bool direct;   /* no proxy goes on sending what the library has aborted            */
    bool one_byte; /* send takes one, then EAGAIN                                    */
    bool no_random;
    long send_room; /* bytes that send still takes; -1 = any number                   */
    int calls;      /* of the kernel                                                  */
    int fail_at;    /* that one fails; 0 = none                                       */
    bool fail_on;   /* and all after it                                               */
    int waits;
    long polled;    /* descriptors, in all waits                                      */
    int spins;
    int most_spins;
    void (*on_wait)(struct world *world);
    void (*judge)(struct world *world);   /* runs whenever world_sleep lets time pass */
    /* Replies in place of the model, with reply_say. NULL: the model runs each command. */
    void (*stand_in)(struct world *world, const struct fake_socket *, const struct request *);
    /* Is there something to read? NULL: as the sockets say, for nothing stands above them. */
    bool (*readable)(struct world *world, int fd);
    dlock_lock *lock; /* for on_wait                                                    */
    bool woken;       /* wake-up descriptors are worth a look: somebody was cancelled */
    int cancel_at;    /* the wait at which cancel_on_wait does; the send that is the last */
    int resolves;
    int connects;
    int sends;
    int receives;
    int aborts;
    int open_sockets;
    int open_wakes;
    int open_sets;   /* and timers                                                     */
    struct fake_set sets[WORLD_SETS];
    struct fake_timer timers[WORLD_SETS];
    int address_count;
    struct fake_address addresses[WORLD_ADDRESSES];
    struct world_event events[WORLD_EVENTS];
    /* The server. */
    bool down; /* nobody listens                                                 */
    bool stopped;
    bool newest_first; /* of the connections that have sent something, it reads that one */
    bool any_order;    /* or any */
    bool needs_password;
    bool loaded[SCRIPTS]; /* in the order of `scripts`                              */
    const char *user;
    const char *password;
    int database;    /* of the keys that the helpers below mean */
    int64_t jump_ms; /* its clock was set                                              */
    uint64_t fence;  /* the last one given                                             */
    struct model *model;
    int server_count; /* several.h; `model` is then that of the address `viewed`       */
    int viewed;
    int fault_count;
    int served; /* commands                                                       */
    int wholes; /* scripts that came as text                                      */
    int log_count;
    int message_count;
    struct fault faults[WORLD_FAULTS];
    int socket_count; /* slots ever used                                                */
    unsigned socket_number;
    /* From here on nothing is cleared: it is not looked at before it is written. */
    struct fake_socket sockets[WORLD_SOCKETS];
    struct seen log[WORLD_LOG];
    struct seen_message messages[WORLD_LOG];
    int64_t connected_at[WORLD_LOG]; /* when connect was called                            */
    struct model_reply reply;
    struct model_lua *lua;
};

/* 0 to most - 1 */
static inline int world_pick(struct world *world, int most)
{
    return (int)(random_next(&world->seed) % (uint64_t)most);
}

static inline void world_at(struct world *world, int64_t span, void (*run)(struct world *))
{
    for (int i = 0; i < WORLD_EVENTS; i++) {
        if (world->events[i].at == 0) {
            world->events[i].at = world->now + span;
            world->events[i].run = run;
            return;
        }
    }
    fail_msg("more than %d events", WORLD_EVENTS);
}

/* Orders a fault, once; the answer is for changing it. */
static inline struct fault *world_fault(struct world *world, enum fault_kind kind, int command)
{
    struct fault *fault = &world->faults[world->fault_count];
    assert_true(world->fault_count < WORLD_FAULTS);
    world->fault_count++;
    memset(fault, 0, sizeof *fault);
    fault->kind = kind;
    fault->command = command;
    fault->times = 1;
    return fault;
}

static inline struct fault *world_answer(struct world *world, int command, const char *text)
{
    struct fault *fault = world_fault(world, FAULT_ANSWER, command);
    fault->text = text;
    return fault;
}

#endif /* SCRIPTED_WORLD_H */
