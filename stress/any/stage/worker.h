/* One instance of the user's command, and the line protocol that it speaks. */
#ifndef ANY_WORKER_H
#define ANY_WORKER_H

#include "stress/any/stage/backend.h"
#include "stress/any/stage/process.h"
#include "stress/any/stage/worker_clock.h"

enum { KEY_MAX = 32 };

enum call { CALL_NONE, CALL_START, CALL_ACQUIRE, CALL_RELEASE, CALL_HELD };

struct worker {
    int index;
    struct timeline *timeline;
    struct process process;
    struct gate gates[SERVERS_MAX];
    struct worker_clock clock;
    char title[TEXT_MAX];   /* the NAME and VERSION that it announced                      */
    char key[KEY_MAX];
    enum call call;         /* that it has not answered yet                                */
    bool wants;             /* it is asked to acquire until it succeeds                    */
    bool holds;             /* it has acquired, and has not been asked to release          */
    bool lost;              /* it has reported the loss of that hold                       */
    bool fenced;            /* its last grant had a fence                                  */
    bool stopped;
    bool lacked_server;     /* at its start, so it may complain and exit                   */
    bool watched;           /* it gets time to act on its own, and is asked repeatedly     */
    int attempts;           /* since it began to want the lock                             */
    int failures;           /* its last answers in a row that were "error"                 */
    int traps;              /* that were armed after the story last set one                */
    int64_t old_replies;    /* worker_replies at that time                                 */
    int64_t old_waited;     /* worker_waited at that time, or when it last failed slowly   */
    int64_t answered;       /* the time of its last answer                                 */
    int64_t asked;          /* the time of its last command                                */
    int64_t stopped_at;     /* the time of its last SIGSTOP                                */
    int64_t slept;          /* the stage adds the time for which it had nothing to do      */
    int64_t old_lag;        /* the time minus worker_waited, when the call began           */
};

/* It gets a gate to each server. A failure ends the timeline. */
bool worker_start(struct worker *worker, const char *command, struct backend *backends);

/* Replaces its process with a new one, which has the same gates and faults, and no warm-up. */
bool worker_restart(struct worker *worker, const char *command, bool lacks_server);
void worker_kill(struct worker *worker);
void worker_set_stopped(struct worker *worker, bool stopped);

/* Reads its output, and repeats an acquire that has failed. */
void worker_run(struct worker *worker);

/* The previous call must have been answered. */
void worker_ask(struct worker *worker, enum call call);

/* Makes it acquire the lock as soon as it can, unless it holds the lock. */
void worker_want(struct worker *worker);

/* The replies of all servers to its requests that name the key. */
int64_t worker_replies(const struct worker *worker);

/* A clock that advances only while the worker waits by its own choice: while it sleeps or polls,
 * but not while it or the server needs a processor. */
int64_t worker_waited(const struct worker *worker);

/* Has it a thread that runs, or waits for a processor or a disk? */
bool worker_is_busy(const struct worker *worker);

/* Have all its requests come from a process that our signals do not reach? */
bool worker_is_elsewhere(const struct worker *worker);

/* The valid answers to its current call, as a text. */
const char *worker_expected(const struct worker *worker);

#endif /* ANY_WORKER_H */
