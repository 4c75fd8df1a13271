/* One run of a story: new servers, new workers, and the event loop that serves them. A call that
 * returns false cuts the story short. The timeline then has an ending, or an unserved worker. */
#ifndef ANY_STAGE_H
#define ANY_STAGE_H

#include "stress/any/stage/backend.h"
#include "stress/any/stage/worker.h"

#include <signal.h>

/* What an odd lease has beyond whole seconds. Rounding to the nearest second loses it too. */
enum { ODD_FRACTION = 490 * MS };

/* The lock under test. */
struct subject {
    const char *command;
    int64_t patience;       /* how long a worker may wait for a free lock, beyond two leases */
    int64_t probe;          /* how long a worker is watched while it must wait               */
    int64_t first_lease;    /* of each scenario; a repetition has a longer one               */
    bool needs_new_victims; /* in every run, however costly that is                          */
    bool known;             /* a worker has run, and has filled in the rest                  */
    bool uses_redis;
    bool is_costly;         /* a worker's start takes much processor time                    */
    char title[TEXT_MAX];
};

struct stage {
    struct subject *subject;
    struct timeline *timeline;
    struct backend backends[SERVERS_MAX];
    struct worker workers[WORKERS];
    char directory[SERVER_PATH_MAX];
    uint64_t dice;
    bool keeps;             /* the story's ending spares workers, for another story */
    bool shifts_workers;    /* set by the owner: their clocks can jump            */
    const struct worker *unheard;   /* it slept through a probe without a reply; or NULL */
    int64_t paused_until;   /* the planned end of the story's last pause         */
    int64_t mark;           /* the time or count from which a goal is measured   */
    int64_t sampled;        /* when the stage last looked which workers are idle */
    bool was_idle[WORKERS];
    const struct worker *favored;   /* only its traffic passes; NULL = that of all workers */
};

/* A signal handler stores its signal here to end the run. */
extern volatile sig_atomic_t stage_interrupted;

/* Starts the servers and the workers in `cast`, and lets each worker try the lock on a key of its
 * own. Servers and workers that are left from the last story only get a new key. Call stage_close
 * even after a failure. */
bool stage_open(struct stage *stage, const bool cast[WORKERS], bool shifts_clock);
void stage_close(struct stage *stage);

/* Waits a few milliseconds at most, and handles what has happened. */
bool stage_turn(struct stage *stage);
bool stage_pause(struct stage *stage, int64_t span);

/* Has a server of a quorum restarted? A library may then refuse to use it for some time. */
bool stage_may_abstain(const struct stage *stage);

/* May A serve another story? Not after a reconnect, which a client may also choose by itself, after
 * a timeout or an error: a process's first reconnect can have a bug that later ones lack. */
bool stage_may_keep_victim(const struct stage *stage);

typedef bool stage_goal(const struct stage *stage, const struct worker *worker);

/* Runs until the goal is reached. Returns false if the timeline ends, or if the worker has waited
 * for two leases and its patience without a stall. */
bool stage_await(struct stage *stage, const struct worker *worker, stage_goal *reached);

/* Waits until the worker has answered its current call, if it has one. */
bool stage_await_answer(struct stage *stage, const struct worker *worker);

bool stage_has_answered(const struct stage *stage, const struct worker *worker);
bool stage_holds(const struct stage *stage, const struct worker *worker);

#endif /* ANY_STAGE_H */
