/* The sentences that a story can use, and what each of them does. An action that returns false
 * cuts the story short. */
#ifndef ANY_STEPS_H
#define ANY_STEPS_H

#include "stress/any/stage/stage.h"

enum {
    IS_FAULT = 1,
    NEEDS_REDIS = 2,
    NEEDS_CLOCK = 4,
    NEEDS_ALL = 8,   /* the workers A, B and C */
    NEEDS_ONE_SERVER = 16,
    NEEDS_TWO = 32,   /* the workers A and B */
    NEEDS_WORKER_CLOCK = 64,
    NEEDS_ODD_LEASE = 128,
    NEEDS_LONG_LEASE = 256,
    IS_RANDOM = 512   /* a repetition takes another course */
};

/* In the pattern, W stands for a worker, S for servers, N for a number, R for a request, and E for
 * an error. One action is set. The last four apply to each server in S, or to all servers if the
 * pattern has no S. */
struct phrase {
    const char *pattern;
    unsigned traits;
    bool (*on_worker)(struct stage *stage, struct worker *worker);
    bool (*on_worker_span)(struct stage *stage, struct worker *worker, int64_t span);
    bool (*on_span)(struct stage *stage, int64_t span);
    bool (*on_stage)(struct stage *stage);
    bool (*on_backend)(struct backend *backend);
    bool (*on_server)(struct stage *stage, int server, int64_t span);
    void (*on_gate)(struct gate *gate);
    enum trap trap;
    bool spares_others;   /* it removes the traps at all servers outside S */
    int64_t unit;   /* of N; 0 = a lease */
};

/* The last has no pattern. */
extern const struct phrase phrases[];

/* For --steps: what the patterns alone do not say. */
extern const char notes_on_phrases[];

/* In the timeline, these two steps enclose the requests that the sweep may strike. */
#define OBSERVATION_BEGINS "A is observed"
#define OBSERVATION_ENDS "the lock is examined"

enum { THE_HOLDER = -2 };

/* The minority is the first servers, as many as may fail. The majority is the rest. */
enum { ALL_SERVERS = 0, THE_MINORITY = -1, THE_MAJORITY = -2, THE_LAST_SERVER = -3 };

struct step {
    const struct phrase *phrase;
    int worker;   /* an index, NO_WORKER or THE_HOLDER */
    int servers;  /* a server's number, from 1, or one of the above */
    double leases;
    struct aim aim;
    char text[100];
};

/* Plays the steps, and then the end that all stories share: the faults stop, each holder that was
 * replaced is watched for a lease, each waiter gets its turn, the workers use the lock again and
 * are killed, and a last worker must get the lock. If the stage `keeps`, the workers that can serve
 * another story are spared. That flag is cleared if the stage itself cannot. */
void steps_play(struct stage *stage, const struct step *steps, int count);

/* Prepares a stage that is kept for its next story. It spoils the timeline of the last one. */
void steps_tidy_up(struct stage *stage);

#endif /* ANY_STEPS_H */
