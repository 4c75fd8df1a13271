/* The steps of fuzz/ops/driver.h that let time pass, or disturb the network or the server. */
#ifndef FUZZ_OPS_FAULTS_H
#define FUZZ_OPS_FAULTS_H

#include "fuzz/ops/checks.h"

/* What the network, or the server, does to the commands that come next. */
static void step_fault(struct ops *ops, struct fuzz_input *input)
{
    static const enum fault_kind kinds[] = {
        FAULT_CLOSE_BEFORE, FAULT_CLOSE_AFTER, FAULT_CUT_REPLY, FAULT_DELAY, FAULT_PIECES,
        FAULT_DRIP,         FAULT_STOP,        FAULT_ANSWER,    FAULT_MUTE,  FAULT_DEAF};
    static const int commands[] = {
        ANY_COMMAND, DLOCKI_COMMAND_ASK,       DLOCKI_COMMAND_EXTEND, DLOCKI_COMMAND_RELEASE,
        A_MESSAGE,   DLOCKI_COMMAND_SUBSCRIBE, DLOCKI_COMMAND_PING,   DLOCKI_COMMAND_SET};
    static const char *const answers[] = {"-LOADING x\r\n", "-OOM x\r\n", "-NOSCRIPT x\r\n",
                                          "-BUSY x\r\n"};
    unsigned which = fuzz_byte(input);
    unsigned much = fuzz_byte(input);
    enum fault_kind kind = kinds[which % 10];
    int command = commands[which / 10 % 8];
    struct fault *fault;
    if (ops->world->fault_count == WORLD_FAULTS) {
        return;
    }
    /* A server answers a PING only after all else that had come is done, in whichever order. */
    if (kind == FAULT_STOP && (ops->world->any_order || ops->world->newest_first)) {
        return;
    }
    if (command == A_MESSAGE && kind != FAULT_DELAY) {   /* one may be lost, no reply can be */
        kind = FAULT_DROP_REPLY;
    }
    fault = world_fault(ops->world, kind, command);
    fault->times = 1 + (int)(much >> 6);
    fault->delay_ms = 1 + (int64_t)(much & 63) * 25;
    fault->bytes = much & 7;
    fault->text = answers[much & 3];
}

/* Replies that are an error or no reply at all. The server breaks, but it does not lie. */
static void fault_garble(struct ops *ops, struct fault *fault, unsigned how)
{
    static const char *const texts[] = {"-LOADING x\r\n",
                                        "-OOM x\r\n",
                                        "-WEIRD x\r\n",
                                        "-READONLY x\r\n",
                                        "+OK\r\n",
                                        "*1\r\n",
                                        "-ERR max number of clients reached\r\n",
                                        "-NOSCRIPT x\r\n",
                                        "$-1\r\n",
                                        ":1\r\n"};
    static const int kinds[] = {DLOCKI_COMMAND_PING, DLOCKI_COMMAND_ASK, DLOCKI_COMMAND_EXTEND,
                                DLOCKI_COMMAND_RELEASE};
    switch (fault->kind) {
    case FAULT_DRIP:
        fault->delay_ms = 1 + how % 5;
        break;
    case FAULT_MORE:
        fault->text = "*1\r\n";
        fault->delay_ms = 0;
        break;
    case FAULT_FLOOD:
        fault->text = "*9\r\n";
        break;
    case FAULT_ANSWER_AFTER:
        fault->command = DLOCKI_COMMAND_ASK;
        fault->text = how % 2 == 0 ? "-WEIRD x\r\n" : "+OK\r\n";
        break;
    case FAULT_ANSWER:
        /* What was granted behind a handshake that was refused is bound to that connection. */
        fault->text = texts[how % 10];
        fault->command = fault->text[0] == '-' ? kinds[how / 10 % 4] : DLOCKI_COMMAND_ASK;
        ops->refuses |= fault->command == DLOCKI_COMMAND_RELEASE;
        break;
    default:
        break;
    }
}

/* A short fault, a few commands from now. Under TLS, step_wire in fuzz/ops.c garbles instead. */
static void step_garble(struct ops *ops, struct fuzz_input *input)
{
    static const enum fault_kind kinds[] = {FAULT_MUTE,         FAULT_DEAF,      FAULT_CLOSE_BEFORE,
                                            FAULT_CLOSE_AFTER,  FAULT_CUT_REPLY, FAULT_DELAY,
                                            FAULT_PIECES,       FAULT_DRIP,      FAULT_MORE,
                                            FAULT_ANSWER_AFTER, FAULT_ANSWER,    FAULT_FLOOD};
    const unsigned which = fuzz_byte(input);
    const unsigned much = fuzz_byte(input);
    const unsigned how = fuzz_byte(input);
    if (ops->world->fault_count == WORLD_FAULTS || (ops->config & SECURED) != 0) {
        return;
    }

    struct fault *fault = world_fault(ops->world, kinds[which % 12], ANY_COMMAND);
    fault->skip = (int)(which / 12 % 4);
    fault->times = 1 + (int)(which / 48 % 2);
    fault->delay_ms = 1 + much % 150;
    fault->bytes = how % 40;
    fault_garble(ops, fault, how);
}

static void read_again(struct world *world)
{
    world->send_room = -1;
}

/* The server stops or dies, and the steps go on meanwhile. */
static void step_outage(struct world *world, struct fuzz_input *input)
{
    const unsigned how = fuzz_byte(input);
    const int64_t span = 1 + fuzz_byte(input) * 3 / 2;
    int events = 0;
    for (int i = 0; i < WORLD_EVENTS; i++) {
        events += world->events[i].at != 0;
    }
    if (world->down || world->stopped || events > WORLD_EVENTS / 2) {
        return;
    }

    if (how % 3 == 0) {
        server_dies(world);
        world_at(world, span, server_revives);
        return;
    }
    server_stops(world);
    world_at(world, span, server_goes_on);
    if (how % 3 == 1 && world->readable == NULL) {   /* what is sent piles up */
        world->send_room = 150 + 2 * (long)how;
        world_at(world, span, read_again);
    }
}

static void step_world(struct ops *ops, char step, struct fuzz_input *input)
{
    static const int64_t spans[] = {1, 5, 20, 50, 110, 300, 1000, PAUSE_MS};
    unsigned how = fuzz_byte(input);
    struct world *world = ops->world;
    switch (step) {
    case 't':
        ops_pass(ops, spans[how & 7]);
        break;
    case 'u':   /* nobody looks meanwhile: a machine that was suspended */
        world_sleep(world, spans[how & 7]);
        break;
    case 'T':
        ops_tick(ops, world->now + 1 + how % 60);
        break;
    case 'P': /* only one factory's event loop pauses */
        ops->paused_until[how % FACTORIES] = world->now + how * 3 / 2;
        break;
    case 'e':
        world_cut(world, (how & 1) != 0 ? ON_INBOX : ON_COMMANDS,
                  ops->factories[(how >> 1) % FACTORIES]);
        break;
    case 'k':
        server_dies(world);
        world_sleep(world, spans[how & 3]);
        server_revives(world);
        break;
    case 's':
        model_forget_scripts(world->model);
        memset(world->loaded, 0, sizeof world->loaded);
        break;
    case 'y':
        world->latency_ms = (int64_t)(how & 31);
        break;
    default:
        break;
    }
}

#endif /* FUZZ_OPS_FAULTS_H */
