/* Tells a handle whether its factory is still open. */
#pragma once
#include "base/config.h"
#include "base/kernel.h"
#include "base/threads.h"
#include "base/system.h"
#include "factory/resources.h"

/* A handle may outlive its factory, so it reaches the factory only through a gate of the factory's
 * life, which is never freed. `state` counts the visitors in its low bits, and has the life's epoch
 * above them. Several gates, far apart, keep threads from writing to the same cache line. */
typedef struct dlocki_gate {
    int64_t state;             /* atomic */
    struct dlocki_life *life;
    char padding[120 - sizeof(void *)];
} dlocki_gate;

#define DLOCKI_EPOCH (INT64_C(1) << 20)

typedef struct dlocki_life {
    dlocki_gate gates[DLOCKI_GATES];
    int64_t epoch;             /* grows by DLOCKI_EPOCH at each close                   */
    int taken;                 /* atomic                                                */
    int is_open;               /* atomic: the members from `factory` on are valid       */
    struct dlocki_life *next;
    dlock_factory *factory;
    const dlocki_kernel *kernel;   /* these four detect fork(), even while a child closes */
    void *context;
    const int *mark;           /* atomic */
    long pid;
} dlocki_life;

/* All lives of the process, in a global list that only grows. It has no mutex, which fork() could
 * leave locked. Each copy of dlock in a program has its own, and can use the others' handles. */
static dlocki_life *dlocki_lives;

/* Takes an unused life, or adds one. NULL: out of memory. */
static dlocki_life *dlocki_life_begin(void)
{
    dlocki_life *life = DLOCKI_LOAD(dlocki_life *, &dlocki_lives);
    while (life != NULL && !dlocki_swap(&life->taken, 0, 1)) {
        life = life->next;
    }
    if (life != NULL) {
        return life;
    }

    life = (dlocki_life *)dlocki_allocate_for_good(sizeof *life);
    if (life == NULL) {
        return NULL;
    }
    life->taken = 1;
    for (int i = 0; i < DLOCKI_GATES; i++) {
        life->gates[i].life = life;
    }

    while (!DLOCKI_SWAP(&dlocki_lives, &life->next, life)) {
    }
    return life;
}

/* Shuts out all handles of the factory, and waits for their visitors. */
static void dlocki_life_end(dlocki_life *life)
{
    dlocki_store(&life->is_open, 0);
    life->epoch += DLOCKI_EPOCH;

    for (dlocki_gate *gate = life->gates; gate < life->gates + DLOCKI_GATES; gate++) {
        dlocki_add_wide(&gate->state, DLOCKI_EPOCH);
        while (dlocki_load_instant(&gate->state) != life->epoch) {
            dlocki_nap();
        }
    }

    dlocki_store(&life->taken, 0);
}

/* A forked child never ends or reuses a life of its parent. So it waits for no visitor, and its
 * handles and calls can tell at any time that they are inherited. */
static void dlocki_life_disown(dlocki_life *life)
{
    dlocki_store(&life->is_open, 0);
    DLOCKI_STORE(&life->mark, &life->is_open);   /* 0, even if the process id comes back */
}

/* Returns false in a forked child of the process that opened the factory. */
static inline bool dlocki_life_is_ours(const dlocki_life *life)
{
    const int *mark = DLOCKI_LOAD(const int *, &life->mark);
    return mark != NULL ? dlocki_load(mark) != 0 : life->kernel->pid(life->context) == life->pid;
}

/* True: the factory's memory stays until dlocki_gate_leave. False: the factory was closed. */
static inline bool dlocki_gate_enter(dlocki_gate *gate, int64_t epoch)
{
    int64_t state = epoch;
    while (!DLOCKI_SWAP(&gate->state, &state, state + 1)) {
        if ((state & -DLOCKI_EPOCH) != epoch) {
            return false;
        }
    }
    return true;
}

static inline void dlocki_gate_leave(dlocki_gate *gate)
{
    dlocki_add_wide(&gate->state, -1);
}
