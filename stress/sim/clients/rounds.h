/* Clients that rest after a fault, and then start several calls at once: a round. What a factory
 * remembers of a fault shows only then, because the first reply corrects most of it. */
#ifndef SIM_ROUNDS_H
#define SIM_ROUNDS_H

#include <stdbool.h>
#include <stdint.h>

struct client;
struct world;

enum {
    ROUND_CALLS = 6,
    ROUND_KEY = -1,   /* in place of a lock's number: no other call ever uses this key */
    ROUND_KEY_SIZE = 40
};

/* Of one client. A process that replaces a killed one continues them. */
struct rounds {
    int64_t begin_at;      /* its usual work ends; NEVER = it has no rounds           */
    int64_t first_at;      /* of its rounds; 0 = not yet                              */
    int64_t next_at;
    bool is_steady;        /* it keeps calling while the last faults heal             */
    bool has_threads;      /* it blocks, and yet its calls overlap                    */
    bool awaits_fault;     /* the next fault brings the next round forward            */
    bool has_met_fault;    /* a call of the last round got no lock                    */
    int tries_left;        /* rounds that may follow a fault                          */
    int rests_left;
    int key_count;
    char keys[ROUND_CALLS][ROUND_KEY_SIZE];
};

struct round_counts {
    uint64_t rests;
    uint64_t after_failure;
    uint64_t undriven;
    uint64_t judged;       /* calls after all faults had healed */
};

/* Chooses the clients of this life that have rounds. */
void rounds_begin(struct world *world);

/* A fault has just struck. */
void rounds_note_fault(struct world *world);

/* Has the client rounds to do instead of its usual work? */
bool rounds_are_due(const struct client *client);

/* Does the next round, or waits for it. The client's hands must be idle. */
void rounds_continue(struct client *client);

/* round.c: makes the calls of one round, and releases their locks. */
void round_run(struct client *client);

#endif /* SIM_ROUNDS_H */
