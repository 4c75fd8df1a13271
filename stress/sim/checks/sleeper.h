/* The rule for waiters that do not notice a free lock. */
#ifndef SIM_SLEEPER_H
#define SIM_SLEEPER_H

#include <stdbool.h>
#include <stdint.h>

struct hand;
struct server;
struct world;

/* Over all lives. */
struct idle_counts {
    uint64_t expiries;   /* that let the first waiter fit                       */
    uint64_t warned;     /* of those, it had needed a hint to be in time        */
    uint64_t allowed;    /* of `expiries`, the design allowed a later ask       */
    uint64_t excused;    /* or a fault did                                      */
    uint64_t splits;     /* of a quorum's servers among waiters                 */
};

/* One waiter on one server, since its last ask there. */
struct sleep {
    int64_t asked_at;     /* 0: it is not in line                                       */
    int64_t stagger_us;   /* for the place that it had then                             */
    int64_t fits_at;      /* from then on, an ask would lead to a grant                 */
    int64_t warned_at;    /* a script had to send it a hint; 0 = none had               */
    bool is_first;        /* among the tickets whose inbox has a subscriber             */
    bool is_unwarned;     /* the lock has changed, and no script had to send it a hint  */
    bool is_unheard;      /* a message may not have been sent                           */
    bool is_granted;
    bool is_counted;      /* in `expiries`                                              */
};

/* The first ticket whose inbox has a subscriber, which gets the hints. "": there is none. */
const char *first_live_ticket(struct world *world, struct server *server, int lock);
int dead_tickets_ahead(struct world *world, struct server *server, int lock);

/* The server has replied to the hand's ask with this place in line. 0: it has none. */
void sleep_begin(struct hand *hand, struct server *server, int place);

/* It has left the line, or asks a server that the judge does not follow. */
void sleep_end(struct hand *hand, int server);

/* A script of dlock has run, and had to notify the first waiter of what it has changed. */
void sleep_note_script(struct world *world, struct server *server, int lock);

/* The lock or its line may have changed in another way, of which no waiter is notified. */
void sleep_note_change(struct world *world, struct server *server, int lock);

/* Before each turn, which could otherwise end a wait that was too long. */
void judge_sleepers(struct world *world);

#endif /* SIM_SLEEPER_H */
