/* Calls of the API in any order, by several factories, in the world of tests/harness/scripted. The
 * input is a row of steps, a letter and a few bytes each (see `ops_step`): calls, time, faults of
 * the network and of the server that the header promises to survive. fuzz/ops.c gets the steps from
 * a fuzzer, and test_engine_random.c draws them from a seed.
 *
 * All the way it holds: who says that he holds a lock holds it on the server, and not for longer
 * than the server says; no holder is beside a writer, or on another's seat; fences grow; a bounded
 * call ends within its bound. In the end every start was answered exactly once, and no descriptor,
 * memory, key or place in line is left. Handles are dropped, copied, moved, and kept after the
 * close; that never changes another lock, and no record is allocated while one has expired. A
 * release is true only if the server has released that owner's lock. */
#ifndef FUZZ_OPS_DRIVER_H
#define FUZZ_OPS_DRIVER_H

#include "fuzz/ops/calls.h"
#include "fuzz/ops/faults.h"

static struct ops the_ops;

static void *ops_alloc(size_t size, void *user)
{
    (void)user;
    return fuzz_alloc(size, &the_ops.memory);
}

static void ops_free(void *pointer, void *user)
{
    (void)user;
    fuzz_free(pointer, &the_ops.memory);
}

static void ops_event(const dlock_event *event, void *user)
{
    reports_event_add((struct reports *)user, event);
    FUZZ_CHECK(event->elapsed_ms <= the_ops.world->now - WORLD_START);
    FUZZ_CHECK(event->key == NULL || reports_has_key(event, key_names[0], strlen(key_names[0])) ||
               reports_has_key(event, key_names[1], strlen(key_names[1])));
}

static void ops_open(struct ops *ops, int n)
{
    dlock_config config = ops->setup;
    config.alloc = ops_alloc;
    config.free = ops_free;
    config.user = &ops->reports[n];
    memset(&ops->reports[n], 0, sizeof *ops->reports);
    config.on_event = (ops->config >> n & 1) != 0 ? ops_event : NULL;
    config.fence_keep_ms = n == 1 && (ops->config & 8) != 0 ? 50 : 0;
    ops->factories[n] = world_open(ops->world, &config);
    records_exhaust(ops->factories[n]);
    if ((ops->config & 16) != 0) {
        FUZZ_CHECK(dlock_fd(ops->factories[n]) >= 0);
    }
}

static void ops_close(struct ops *ops, int n)
{
    int64_t began = ops->world->now;
    int64_t bound = ops->factories[n]->command_timeout_ms;
    dlock_close(ops->factories[n]);
    FUZZ_CHECK(ops->world->now - began <= bound);
}

/* The factory is closed, with all that it holds, and opened anew. */
static void ops_reopen(struct ops *ops, int n)
{
    ops->lapses = true;
    ops_close(ops, n);
    for (int j = 0; j < HANDLES; j++) {
        struct place *place = &ops->places[n][j];
        FUZZ_CHECK(!place->started && !dlock_is_acquired(&place->lock));
        place->grant.valid_until = 0;
        place->copied = place->copied != COPIED_NOTHING ? COPIED_CLOSED : COPIED_NOTHING;
    }
    ops_open(ops, n);
}

/*  a A who how lease  acquire, started or blocking     x X who how  extend
 *  r q R who          release: started, without an answer, blocking
 *  c f who            cancel, forget                   i b which    inspect, break
 *  p n                process one factory              o n          close one, open it anew
 *  F which much       a fault                          t T u P e k s y  see step_world
 *  G which much how   see step_garble                  K how span   see step_outage
 *  B who and 4 bytes  see step_acquire_timed           I which      inspect a seat
 *  h how              holders, label, margin from now  v who who    forget and adopt
 *  m how              acquire both keys                d M who      drop, move a handle
 *  C S who            copy a handle, release through that copy */
static void ops_step(struct ops *ops, struct fuzz_input *input)
{
    char step = (char)fuzz_byte(input);
    switch (step) {
    case 'a':
    case 'A':
        step_acquire(ops, input, step == 'A');
        break;
    case 'B':
        step_acquire_timed(ops, input);
        break;
    case 'x':
    case 'X':
    case 'r':
    case 'q':
    case 'R':
        step_held(ops, input, step);
        break;
    case 'h':
        ops->sharing = fuzz_byte(input);
        break;
    case 'v':
        step_adopt(ops, input);
        break;
    case 'm':
        step_acquire_all(ops, input);
        break;
    case 'i':
    case 'I':
    case 'b':
        step_look(ops, input, step);
        break;
    case 'c':
        place_cancel(ops_place(ops, input));
        break;
    case 'f':
        place_forget(ops_place(ops, input));
        break;
    case 'p':
        ops_process(ops, (int)(fuzz_byte(input) % FACTORIES));
        break;
    case 'o':
        ops_reopen(ops, (int)(fuzz_byte(input) % FACTORIES));
        break;
    case 'F':
        step_fault(ops, input);
        break;
    case 'G':
        step_garble(ops, input);
        break;
    case 'K':
        step_outage(ops->world, input);
        break;
    default:
        if (step != 0 && strchr("tTuPeksy", step) != NULL) {
            step_world(ops, step, input);
        } else if (step != 0 && strchr("dMCS", step) != NULL) {
            step_handle(ops_place(ops, input), step);
        } else {
            return;   /* no step, so nothing has changed */
        }
        break;
    }
    ops_log_read(ops);
    ops_check(ops);
}

/* A label stays until its lease would have ended. */
static int label_count(struct world *world)
{
    int count = 0;
    for (struct model_key *key = NULL;
         (key = model_key_next(world->model, key, server_now_us(world))) != NULL;) {
        count += key_is_helper(key, "label") && key->ends != MODEL_NEVER;
    }
    return count;
}

static bool ops_has_bounded_call(const struct ops *ops)
{
    for (int i = 0; i < FACTORIES * HANDLES; i++) {
        const struct place *place = &ops->places[i % FACTORIES][i / FACTORIES];
        if (place->started && (place->bounded || place->options.wait_ms >= 0)) {
            return true;
        }
    }
    return false;
}

/* The faults end, everything is given back, and nothing is left. */
static void ops_end(struct ops *ops)
{
    struct world *world = ops->world;
    world->fault_count = 0;
    server_goes_on(world);
    while (ops->leaves_debts && ops_has_bounded_call(ops)) {
        ops_tick(ops, world->now + 1000);
    }
    if (ops->leaves_debts) {
        world_sleep(world, PAUSE_MS);
    } else {
        ops_pass(ops, PAUSE_MS);
    }
    ops_check(ops);

    world->one_byte = false;
    for (int i = 0; i < FACTORIES; i++) {
        ops_say(ops, "factory %d closes, %d owed", i, ops->factories[i]->node.debts.count);
        ops->counts.owed += ops->factories[i]->node.debts.count;
        ops_close(ops, i);
    }
    ops->lapses |= ops->refuses && ops->releases_blind;
    FUZZ_CHECK(ops->dones == ops->starts);
    FUZZ_CHECK(world->open_sockets == 0 && world->open_wakes == 0 && world->open_sets == 0);
    FUZZ_CHECK(ops->memory.blocks == 0);
    world_sleep(world, 2 * world->latency_ms + 1 + (ops->lapses ? LAPSED_MS : 0));
    ops_log_read(ops);
    FUZZ_CHECK(world_key_count(world) == label_count(world) && world_ticket_count(world) == 0);
}

/* An optional "L" and three bytes: short timeouts, and the order in which the server reads. */
static void ops_tune(struct ops *ops, struct fuzz_input *input)
{
    if (input->left == 0 || *input->at != 'L') {
        return;
    }
    (void)fuzz_byte(input);
    ops->setup.command_timeout_ms = 230 + (int32_t)fuzz_byte(input) / 2;
    ops->setup.connect_timeout_ms = 20 + (int32_t)fuzz_byte(input) / 2;

    const unsigned how = fuzz_byte(input);
    ops->world->any_order = (how & 1) != 0;
    ops->world->newest_first = (how & 6) == 6;
    ops->world->one_byte = how >= 248 && (ops->config & SECURED) == 0;
    ops->setup.client_name = how % 3 == 0 ? "me" : NULL;
    ops->leaves_debts = (how & 24) != 8;
}

/* Makes a world from the first bytes: its set-up, its seed, and those of ops_tune. */
static struct ops *ops_begin(struct fuzz_input *input)
{
    struct ops *ops = &the_ops;
    memset(ops, 0, sizeof *ops);
    ops->world = world_begin();
    ops->world->limits_backlog = true;
    ops->config = fuzz_byte(input);
    ops->world->seed = fuzz_byte(input) + 1;
    if ((ops->config & SCRIPTLESS) != 0) {
        struct model_switches *switches = world_switches(ops->world);
        switches->no_scripts = switches->has_set_ifeq = switches->has_delifeq = true;
        switches->has_delex = ops->world->seed % 2 == 0;
    }
    ops->setup.command_timeout_ms = (ops->config & 8) != 0 ? 300 : 1000;
    ops_tune(ops, input);
    return ops;
}

static void ops_open_all(struct ops *ops)
{
    for (int i = 0; i < FACTORIES; i++) {
        ops_open(ops, i);
        for (int j = 0; j < HANDLES; j++) {
            ops->places[i][j].ops = ops;
            ops->places[i][j].factory = i;
        }
    }
}

#endif /* FUZZ_OPS_DRIVER_H */
