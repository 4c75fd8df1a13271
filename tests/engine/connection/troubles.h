/* Faults that keep a client from connecting, and the check of its limit on connections. */
#ifndef CONNECTION_TROUBLES
#define CONNECTION_TROUBLES

#include "tests/engine/connection/dialect_model.h"

/* The connections that were begun from number `from` on: MOST in any second. */
#define assert_patient(world, from) patient((world), (from), __FILE__, __LINE__)
static void patient(const struct world *world, int from, const char *file, int line)
{
    assert_true(world->connects <= WORLD_LOG);
    for (int i = from; i + MOST < world->connects; i++) {
        int64_t span = world->connected_at[i + MOST] - world->connected_at[i];
        if (span < A_SECOND) {
            print_error("%d connections are begun within %lld ms, %lld ms after the start\n",
                        MOST + 1, (long long)span,
                        (long long)(world->connected_at[i] - WORLD_START));
            _fail(file, line);
        }
    }
}

static void all_wait(struct crowd *crowd, int count, const dlock_options *options)
{
    for (int i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        crowd_acquire(crowd, 0, key, options);
    }
}

/* What is wrong with the server, for as long as a test likes. */
enum trouble {
    NOBODY_LISTENS,
    HANGS_UP,        /* as soon as it hears something                          */
    HANGS_UP_LATER,  /* having answered one command                            */
    NO_INBOX,        /* on who subscribes, having said that it has             */
    ALL_OF_THAT,     /* both of it, on either connection                       */
    NO_ROOM,         /* for another client                                     */
    NO_DESCRIPTOR,   /* on our side                                            */
    RESTARTS,        /* every 50 ms                                            */
    ACCEPTS,         /* and is never heard of again                            */
    BLACK_HOLE,      /* not even that                                          */
    IS_REPLICA,      /* it says so, and the address leads nowhere else         */
    TROUBLES
};

static void restart_again(struct world *world)
{
    server_restarts(world);
    world_load_scripts(world);
    world_at(world, 50, restart_again);
}

static void trouble_begins(struct world *world, enum trouble trouble)
{
    struct fault *fault;
    world->down = trouble == NOBODY_LISTENS;
    world->no_descriptors = trouble == NO_DESCRIPTOR;
    if (trouble == HANGS_UP) {
        world_fault(world, FAULT_CLOSE_BEFORE, ANY_COMMAND)->times = 0;
    } else if (trouble == NO_ROOM) {
        world_answer(world, ANY_COMMAND, "-ERR max number of clients reached\r\n")->times = 0;
    } else if (trouble == RESTARTS) {
        restart_again(world);
    } else if (trouble == ACCEPTS) {
        world_fault(world, FAULT_DEAF, ANY_COMMAND)->times = 0;
    } else if (trouble == BLACK_HOLE) {
        world->addresses[0].delay_ms = DLOCKI_NEVER;
    } else if (trouble == IS_REPLICA) {
        world_answer(world, DLOCKI_COMMAND_ASK, "-READONLY You can't write.\r\n")->times = 0;
        world_answer(world, DLOCKI_COMMAND_EXTEND, "-READONLY You can't write.\r\n")->times = 0;
    } else if (trouble >= HANGS_UP_LATER && trouble <= ALL_OF_THAT) {
        fault = world_fault(world, FAULT_CUT_REPLY, ANY_COMMAND);
        fault->times = 0;
        fault->bytes = 1000; /* after all of it */
        fault->side = trouble == HANGS_UP_LATER ? ON_COMMANDS
                      : trouble == NO_INBOX     ? ON_INBOX
                                                : ANY_SIDE;
    }
}

static void trouble_ends(struct world *world)
{
    memset(world->events, 0, sizeof world->events);
    world->down = false;
    world->no_descriptors = false;
    world->addresses[0].delay_ms = 0;
    world->fault_count = 0;
}

/* Somebody holds every second of the keys, so that there is a need for an inbox, too. */
static void hold_half(struct world *world, int count)
{
    for (int i = 0; i < count; i += 2) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        ghost_hold(world, key, 1000000);
    }
}

static void release_half(struct world *world, int count)
{
    for (int i = 0; i < count; i += 2) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        ghost_release_key(world, key);
    }
}

#endif /* CONNECTION_TROUBLES */
