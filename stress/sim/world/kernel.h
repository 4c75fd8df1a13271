/* The kernel that dlock.h sees, and what the judge may know of the library's insides. */
#ifndef SIM_KERNEL_H
#define SIM_KERNEL_H

#include "stress/sim/world/types.h"

dlock_factory *kernel_open(struct client *client, int server);

/* The time between two checks of the first waiter in the queue. */
int64_t waiter_check_us(void);

/* Closes as a kernel does for a process that was killed. */
void kernel_bury(struct client *client);

/* A factory changes its id, so the judge knows it by a number, which is hidden in each id. */
int factory_number(const dlock_factory *factory);
int owner_factory(const char *owner);

/* The owner of the held quorum lock whose part on this server has this owner; or NULL. */
const char *factory_parent_of(const dlock_factory *factory, int server, const char *owner);

/* Does it know that it has to undo this? */
bool factory_owes(const dlock_factory *factory, int server, const char *owner);

/* Has the client a call under way, or a lock, with this owner? */
bool is_asked_for(const struct client *client, const char *owner);

/* Whose turn it is; NULL: nobody's. */
void client_enter(struct client *client);

/* When does the client go on? */
int64_t client_next(const struct client *client);

/* Waits until one of the factories has something to do, or for the time. */
void client_drive(struct client *client, int64_t until);

/* The same, but a client that blocks waits for the time alone, or takes a turn of its renewer. */
void client_rest(struct client *client, int64_t until);

/* A client has one stack, so one that blocks can run the renewer of one factory only. */
bool can_renew(const struct client *client);

/* Waits for the time alone. */
void client_work(struct client *client, int64_t until);

/* Looks which of its wake-up descriptors are readable: after its turn, and after dlock_cancel. */
void client_look(struct client *client);

enum state lock_state(const dlock_lock *lock);

/* How many attempts of its acquire have failed. */
int lock_attempts(const dlock_lock *lock);

/* For trials of the judge: gives the hand a record with this owner, without any call. */
void lock_pretend(struct hand *hand, const char *owner);

/* Also during an acquire, unlike dlock_owner. "": it has none. */
const char *lock_owner(const dlock_lock *lock);

/* The servers of a quorum may have different owners for one lock. */
const char *lock_owner_on(const struct hand *hand, int server);

/* What the library knows of its lock on one server of a quorum. */
struct part {
    bool is_asking;
    bool is_held;
    bool is_settled;   /* it counts for an extend, and awaits no reply */
    int64_t valid_until;
};
struct part lock_part(const struct hand *hand, int server);

/* Until when is the lock ours, in true time? 0: it is not. A grant that fail_open has accepted
 * without confirmation counts, because it must still exclude the other clients of its master. */
int64_t lock_valid_until(const struct hand *hand);

/* The same plus its margin: no other client may get the lock before. */
int64_t lock_safe_until(const struct hand *hand);

/* The same, if the last extend that it has sent succeeds. */
int64_t lock_asked_until(const struct hand *hand);

/* What a command is about. */
enum command {
    COMMAND_OTHER,
    COMMAND_SET,
    COMMAND_ASK,
    COMMAND_GIVE_BACK,
    COMMAND_EXTEND,
    COMMAND_INSPECT,
    COMMAND_BREAK,
    COMMAND_STEP_OUT
};
struct order {
    struct request request;
    enum command command;
    int key;                                      /* which lock; -1 = none                     */
    char owner[OWNER_LENGTH + 1];                 /* who says so; "" = nobody                  */
    bool has_ticket;
    bool skips_info;                              /* a release after a step-out                */
    bool seeks_mark;                              /* of a young server                         */
    bool counts_replicas;                         /* by the script of a plain URL              */
    int promised_key;                             /* of a hand-off's first report; or -1       */
    bool checks_age;                              /* it grants nothing on a young server       */
    bool has_claim;                               /* a release of a lock that may be put back  */
    bool expires;                                 /* a release by an extend to 0 ms            */
    bool is_delayed_release;
    double score;                                 /* of an ask's ticket; 0 = a new place       */
    int limit;                                    /* of an ask                                 */
};

/* Fills in what is behind the request. */
void order_look(struct order *order);

#endif /* SIM_KERNEL_H */
