/* The record of one run of a scenario. The stage writes it; the judge and the report read it. */
#ifndef ANY_TIMELINE_H
#define ANY_TIMELINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Stories have the workers A, B and C. Worker D comes when they have gone. */
enum { NO_WORKER = -1, LAST_WORKER = 3, WORKERS = 4 };
enum { VICTIM = 0 };   /* the sweep strikes only A */
enum { SERVERS_MAX = 9 };
enum { TEXT_MAX = 200, MS = 1000 };   /* all times are in microseconds */
enum { SHAPE_MAX = 24 };              /* see shape.h */
enum { WORD_MAX = 48 };               /* a longer word of a command loses its middle */
enum { FAILURES_LASTING = 3 };        /* this many answers "error" in a row are no accident */

/* A command or a fault is recorded before it takes effect, and an answer after it was given. The
 * judge relies on that order. */
enum event_kind {
    ASKED_ACQUIRE,
    ASKED_RELEASE,
    ASKED_HELD,
    SAID_ACQUIRED,
    SAID_BUSY,
    SAID_ERROR,
    SAID_LOST,   /* as the answer to a release */
    SAID_YES,
    SAID_NO,
    SAID_OTHER,
    SAID_LOST_KEY,
    WORKER_LOGGED,
    WORKER_KILLED,
    WORKER_EXITED,     /* by itself, at some time after its last line                  */
    WORKER_UNSERVED,   /* it did not get the lock, although no other worker claimed it */
    WORKER_KEPT_OUT,   /* it had to wait, although no other worker wanted the lock     */
    WORKER_ASLEEP,     /* inside its call, so the library has not decided yet          */
    WORKER_RENEWED,    /* it has written to a key without a command                    */
    WORKER_IDLE,       /* it has not done so for a lease, although it usually does     */
    WORKER_SHIFTED,    /* its time of day is wrong from now on                         */
    PROXY_FORWARDED,   /* a request that names the key                                 */
    PROXY_PASSED,      /* another request of the lock, such as EXEC                    */
    PROXY_DELIVERED,   /* a reply that it had delayed                                  */
    PROXY_HELD_BACK,   /* a request, which the server gets later                       */
    PROXY_ARRIVED,     /* such a request                                               */
    PROXY_STRUCK,
    SERVER_RAN,        /* its worker is the sender, if that is known                   */
    SERVER_REPLIED,
    SERVER_EXPIRED,   /* a key, or evicted it                               */
    SERVER_HAS,       /* a key, after a wait in vain or if the story asks   */
    SERVER_FULL,      /* it refuses writes                                  */
    SERVER_FORGOT,    /* leases may have ended early                        */
    SERVER_EMPTIED,   /* the same, by a restart, which its uptime gives away */
    STORY_FAULT,
    STORY_STEP
};

/* What happened to a key. A SET NX that fails has no effect, and nor has a DEL of a missing key. */
enum effect {
    EFFECT_NONE,
    EFFECT_TIMES,     /* only its expiry has changed                */
    EFFECT_ADDS,      /* to a counter, a hash, a list or a set      */
    EFFECT_SETS,      /* its whole value                            */
    EFFECT_REMOVES,   /* some members                               */
    EFFECT_EMPTIES,   /* its last members                           */
    EFFECT_DELETES,
    EFFECT_EXPIRES
};

struct event {
    int64_t time;   /* since the story began */
    enum event_kind kind;
    int worker;
    bool routine;   /* traffic or a retry: the report may leave it out           */
    bool fenced;    /* SAID_ACQUIRED came with a fence                           */
    uint64_t fence;
    int64_t lag;    /* of an answer: how much of the call the machine was busy   */
    bool in_outage; /* of an answer: each server has failed since it last replied */
    int64_t heard;  /* the last reply since the answer before, errors aside; or 0 */
    int server;     /* of an event of a proxy or a server; from 0                */
    bool on_key;    /* SERVER_REPLIED to a request that names the key, no error  */
    bool scripted;  /* SERVER_RAN the command inside a script                    */
    bool is_upkeep; /* PING or the like, or a good reply to it                   */
    int64_t sent;   /* when its sender sent that command, or that script         */
    int64_t left;   /* until a key that the SERVER_HAS expires; negative = never */
    enum effect effect;
    char key[WORD_MAX];      /* that it changed, or has; in quotes, as in the text           */
    char shape[SHAPE_MAX];   /* of a lock's request, or of the one that a reply is for; or "" */
    char type[SHAPE_MAX];    /* of that reply                                                */
    char text[TEXT_MAX];
};

enum ending {
    END_COMPLETE,
    END_SKIPPED,   /* the story does not apply to this lock                  */
    END_SLOW,      /* the machine was too slow; a longer lease may help      */
    END_BROKEN,    /* a worker crashed or hung during the story              */
    END_FATAL      /* the other scenarios would fail for the same reason     */
};

struct timeline {
    int servers;   /* more than one are a quorum */
    int64_t lease;
    int64_t began;
    struct event *events;
    size_t count;
    size_t room;
    bool is_played;   /* the events are those of the story, and not of the warm-up */
    bool uses_redis;       /* otherwise the servers know nothing of the lock */
    bool lacks_traffic;    /* there was too much to record */
    bool signals_missed;   /* a worker kept running after SIGSTOP */
    bool uses_notifications;   /* a worker has subscribed to those about keys */
    bool still_waited;         /* an outage ended before the client had given up */
    bool has_equal_clocks;     /* a control: the story's clocks do not jump */
    bool has_used_victim;      /* A has been through the faults of earlier runs */
    bool names_old_key;        /* A has sent a request for the key of such a run */
    unsigned not_of_clock;     /* a bit for each rule whose breach no clock explains */
    enum ending ending;
    char why[2 * TEXT_MAX];
};

/* Forgets all events, and counts time from now. */
void timeline_restart(struct timeline *timeline);
void timeline_free(struct timeline *timeline);
int64_t timeline_now(const struct timeline *timeline);

/* Never returns NULL. The event is valid until the next call. */
__attribute__((format(printf, 4, 5))) struct event *
timeline_add(struct timeline *timeline, enum event_kind kind, int worker, const char *format, ...);

/* The same for an event at one server. On a quorum, its text begins with the server's number. */
__attribute__((format(printf, 5, 6))) struct event *timeline_add_at(struct timeline *timeline,
                                                                    enum event_kind kind,
                                                                    int worker, int server,
                                                                    const char *format, ...);

/* A server may send its reply before it reports the command. If the worker has got such a reply
 * since `sent`, this moves the last event, which is that report, ahead of it. */
void timeline_put_before_reply(struct timeline *timeline, int worker, int64_t sent);

/* Ends the run early; the first reason is kept. Returns false, for the caller to pass on. With
 * END_COMPLETE the run goes on, and the text says what a pass does not cover. */
__attribute__((format(printf, 3, 4))) bool
timeline_end(struct timeline *timeline, enum ending ending, const char *format, ...);

/* Has that worker answered, or sent a request? */
static inline bool event_is_deed_of(const struct event *event, int worker)
{
    bool is_answer = event->kind >= SAID_ACQUIRED && event->kind <= SAID_OTHER;
    bool is_request = event->kind == PROXY_FORWARDED || event->kind == PROXY_PASSED ||
                      event->kind == PROXY_HELD_BACK;
    return event->worker == worker && (is_answer || is_request);
}

static inline int majority_of(int servers)
{
    return servers / 2 + 1;
}

static inline char worker_letter(int worker)
{
    return (char)('A' + worker);
}

static inline double in_seconds(int64_t time)
{
    return (double)time / 1e6;
}

#endif /* ANY_TIMELINE_H */
