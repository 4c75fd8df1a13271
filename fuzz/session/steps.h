/* Interprets the steps of the input that act on the world. */
#ifndef FUZZ_SESSION_STEPS_H
#define FUZZ_SESSION_STEPS_H

#include "fuzz/session/kernel.h"
#include "fuzz/session/server.h"

static inline void world_passes(struct world *world, unsigned how)
{
    static const int64_t spans[] = {1,   2,   5,    10,   20,   30,   50,    100,
                                    200, 500, 1000, 2000, 5000, 9999, 30000, 600000};
    int64_t to = world->now + spans[how & 15];
    world->now = to < world->limit ? to : world->limit;
}

/* The steps that take one byte. */
static inline void world_act(struct world *world, char step, unsigned how)
{
    struct socket *link = world_side(world, false);
    struct socket *inbox = world_side(world, true);
    struct socket *side = link;
    switch (step) {
    case 's':
        server_answer(world, link, how);
        break;
    case 'o':
        server_answer(world, inbox, how);
        break;
    case 'u':
        server_answer_all(world, how);
        break;
    case 'k':
        world->passed = how & 3;
        break;
    case 'L':
        world->ahead = how;
        break;
    case 'C':
        world->replicas = how;
        break;
    case 'g':
        server_tell(world, inbox, how);
        break;
    case 'e':
        side = (how & 2) == 0 ? link : inbox;
        if (side != NULL) {
            side->ends = 1 + (int)(how & 1);
        }
        break;
    case 'n':
        world->connects = how;
        break;
    case 'w':
        world->send_room = how == 255 ? -1 : how == 254 ? -2 : (long)how;
        break;
    case 't':
        world_passes(world, how);
        break;
    case 'j':
        world->jump_us += ((int64_t)(how & 127) - 64) * ((how & 128) != 0 ? 1000 : 1000000);
        break;
    default:
        world->no_random = (how & 1) != 0;
        world->no_descriptors = (how & 2) != 0;
        break;
    }
}

static FUZZ_PLAIN bool step_replies(char step)
{
    return step != 0 && strchr("dDsoug", step) != NULL;
}

/*  d n ...  n bytes on the commands' connection      D n ...  on the inbox
 *  F n c    n KiB of a byte on the former
 *  s how    an answer on the former                  o how    on the latter
 *  g how    a message on the inbox                   e how    a connection ends
 *  n how    how connecting goes from now on          w n      how much sending takes
 *  t how    time passes                              j how    the server's clock jumps
 *  y how    randomness and descriptors are there, or not
 *  u how    answers on all connections               k n      steps skip the n newest connections
 *  L n      n other clients are ahead in each queue, so that a waiter steps out of a long one
 *  C how    what a count of the replicas finds from now on: see server_replicas
 *  Z n v    in the next step with replies, the n-th number or status of each takes the edge v */
static void world_step(struct world *world, char step, struct fuzz_input *input)
{
    if (step == 'd' || step == 'D') {
        server_raw(world, world_side(world, step == 'D'), input);
    } else if (step == 'F') {
        server_flood(world_side(world, false), input);
    } else if (step == 'Z') {
        world->edge.is_due = true;
        world->edge.which = fuzz_byte(input);
        world->edge.value = fuzz_byte(input);
    } else if (step != 0 && strchr("sogenwtjyukLC", step) != NULL) {   /* or the next byte may be */
        world_act(world, step, fuzz_byte(input));
    }

    if (world->edge.is_due && step_replies(step)) {
        world->edge.is_due = false;
    }
}

static inline void world_begin(struct world *world)
{
    world->now = 1000000;
    world->limit = DLOCKI_NEVER;
    world->timer_at = DLOCKI_NEVER;
    world->send_room = -1;
    world->fence = UINT64_C(1700000000000000);
    world->next_fd = FIRST_FD;
}

/* A call may block from here on: the steps go on in it. */
static inline void world_block(struct world *world, struct fuzz_input *input, dlock_lock *lock,
                               bool bounded, int64_t deadline)
{
    world->blocked = input;
    world->blocked_lock = lock;
    world->bounded = bounded;
    world->deadline = deadline;
    world->spins = 0;
}

static inline void world_unblock(struct world *world)
{
    FUZZ_CHECK(world_is_timely(world));
    world->blocked = NULL;
    world->turn.is_possible = false;
}

static inline void world_end(struct world *world)
{
    for (int i = 0; i < SOCKETS; i++) {
        if (world->sockets[i].fd != 0) {
            socket_free(&world->sockets[i]);
        }
    }
}

#endif /* FUZZ_SESSION_STEPS_H */
