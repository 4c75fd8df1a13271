/* Finds out who holds a busy lock, and whether it expires. It never blocks, so a stalled server
 * delays neither a hand-off nor a signal. */
#ifndef LOOK_H
#define LOOK_H

#include "cli/base/command.h"
#include "cli/holder/outer.h"

enum look_step {
    LOOK_IDLE,
    LOOK_EXPIRY,
    LOOK_VALUE,
    LOOK_LOCK,
    LOOK_SHARERS,
    LOOK_CLIENTS,
    LOOK_NAMES
};

/* Set the first three members, and all others to zero. It must live until dlock_close(). */
struct look {
    const struct settings *settings;
    dlock_factory *factory;
    bool seeks_outer;      /* becomes false once the server has named the holders           */
    /* The results so far. */
    struct outer_holder outer;
    bool suspects_outer;   /* see outer_may_be()                                            */
    dlock_info info;
    dlock_client first;    /* the first holder; its label and its name may both be ""       */
    bool never_expires;
    /* The rest is private. */
    enum look_step step;   /* the request that is under way                                 */
    dlock_lock request;
    dlock_info reply;
    bool has_searched;     /* this process's ancestors                                      */
    bool has_hidden_outer; /* see outer_is_hidden()                                         */
    bool wants_holder;
    bool is_refused;       /* asking again would only fill the server's ACL log             */
    bool has_read_clients; /* for this holder                                               */
    bool has_read_names;   /* for this holder                                               */
    char factory_id[17];   /* of that holder; an adoption changes it                        */
    int unlabelled_count;  /* the holders that only their names can tell from a hidden dlock */
    int64_t names_due_at;
    int64_t offset_ms;     /* from clock_ms() to the server's clock; 0 = unknown            */
    int server;            /* of a quorum, from 0                                           */
    int without_expiry;    /* the number of servers that have said so                       */
};

/* Call when the lock turns out to be held. The search reads a file for each ancestor, so a free
 * lock does without it. */
void look_search_ancestors(struct look *look);

/* Joins a look that is under way. Without `wants_holder` it reads only the expiry. */
void look_start(struct look *look, bool wants_holder);

/* Call after each dlock_process(). True: the look is still under way. */
bool look_continue(struct look *look);

/* The result of the last request. CANCELLED: it is still under way. */
const dlock_error *look_why(const struct look *look);

/* Is the request for the holder's name under way? Its failure is not worth a message. */
bool look_reads_names(const struct look *look);

/* For how long the lock has been held; -1 = unknown. */
int64_t look_held_ms(const struct look *look);

#endif /* LOOK_H */
