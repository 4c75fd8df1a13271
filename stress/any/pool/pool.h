/* Runs stories side by side, each in a process of its own, and gives their results in the
 * order in which they were added.
 *
 * A story mostly waits. Only the start of its servers and workers needs a processor, so the starts
 * take turns. The sweep strikes only A, so its runs pass the server and the other workers on.
 * If a start is costly, they pass A on too, until it reconnects. */
#ifndef ANY_POOL_H
#define ANY_POOL_H

#include "stress/any/pool/attempt.h"

enum { JOBS_MAX = 256 };

struct job;

/* A process that plays stories. */
struct player {
    pid_t pid;   /* 0 = none */
    int socket;
    int64_t lease;   /* of all its stories, because a worker may keep the first one that it gets */
    bool has_victim;   /* it has kept A */
};

struct pool {
    /* Set by the owner. */
    struct subject subject;
    int servers;
    int attempts;
    int processors;
    int jobs;   /* the most that run at a time; 0 = as many as fit into the memory */
    int round;
    const bool *accepted;   /* for each rule */
    void (*on_progress)(int finished, int planned);
    void (*on_repeat)(const struct run *run);   /* the machine was too slow for this attempt */

    struct job *first;   /* its result is the next */
    struct job *given;
    struct player spares[JOBS_MAX];   /* each has a stage that is still open; oldest first */
    int spare_count;
    int added;
    int finished;
};

/* Copies the story. */
void pool_add(struct pool *pool, const struct story *story, bool is_of_sweep);

/* Waits for the next result, which is valid until the next call. NULL: there is none left. After a
 * signal it starts nothing, and gives what the running stories have shown until then. */
const struct run *pool_next(struct pool *pool);

/* Ends the stories that run, and drops all results. */
void pool_clear(struct pool *pool);

#endif /* ANY_POOL_H */
