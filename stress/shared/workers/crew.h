/* The processes of a run, as their parent sees them: it starts them, asks them to end, and notes
 * how each did. */
#ifndef CREW_H
#define CREW_H

#include "stress/shared/judge/judge.h"
#include "stress/shared/workers/worker.h"

#include <sys/types.h>

enum { TROUBLES_MAX = 100 };

struct crew {
    struct work *work;
    /* What a new process does before it works, with a `work` of its own; false: it cannot. NULL:
     * nothing. */
    bool (*enter)(int self, struct work *work);
    int running;
    int interrupted;                        /* the signal that ends the run early */
    int trouble_count;
    struct finding troubles[TROUBLES_MAX];  /* what the tapes do not tell         */
    uint64_t births;
};

/* Blocks the signals that end a program, for crew_wait to take them one by one, so that none comes
 * at a bad moment. */
void crew_watch(void);

/* Waits for a few milliseconds, less if a process ends. The signal that asks this program to end is
 * noted, if there is one. */
void crew_wait(int *interrupted);

/* In a new process: a session of its own, for the terminal's Ctrl-C is its parent's; and no longer
 * life than the parent's, whatever ends that. False: it has ended. */
bool crew_follow(pid_t parent);

bool crew_start(struct crew *crew, int self);

/* Buries those that have ended, and starts others in their places if they are to be replaced.
 * False: one could not be started. */
bool crew_reap(struct crew *crew, bool replace);

/* Asks all to end, and returns when they have. Who does not is found STUCK, and killed. */
void crew_end(struct crew *crew);

/* Keeps a finding that is not on the tapes. */
void crew_trouble(struct crew *crew, int kind, int process, int key);

#endif /* CREW_H */
