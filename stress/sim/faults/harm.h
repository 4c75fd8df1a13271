/* Faults around a connection that works, and the rule that a client must not let them do harm.
 *
 *   wrong_answers.c  lookups that give an address which is not the server's
 *   slow_login.c     servers whose first reply on a connection is slow
 *   scout.c          what a client learns on its short connection to a new address
 *   harm_judge.c     the rules
 *   harm_trials.c    tests of these rules
 *
 * "wrong-answer": for up to minutes, all or some lookups give an address that refuses connections,
 * is silent or frozen, is an empty replica, or wants a login. A holder's extends and releases must
 * succeed on the connection that works. After 30 s, that connection must carry no acquires.
 *
 * "empty-replica", in names.c: a single server crashes and returns as an empty replica. Its name or
 * proxy leads to the new master up to 20 s later. No holder and no release may take the replica's
 * reply for a loss.
 *
 * "slow-login": the first reply on each new connection takes up to 850 ms. The client must give the
 * address the whole timeout, unless it has just dialled a useless one.
 *
 * The lines `answers` and `servers` of the summary show how often these situations arose. */
#ifndef SIM_HARM_H
#define SIM_HARM_H

#include "stress/sim/faults/names.h"

#include <stdbool.h>
#include <stdint.h>

struct model_reply;
struct model_switches;

enum { LOGIN_MOST_US = 850000 }; /* with the round trip; less than the timeout */

/* What is wrong with the answers that one client gets. */
struct wrong_answers {
    int64_t until;
    uint32_t names;       /* a bit for each name that is affected   */
    enum variant variant; /* what is at the address that they give  */
    bool flaps;           /* every other answer, at random, is right */
};

/* Over all lives. */
struct harm_counts {
    uint64_t wrong_answers;
    uint64_t extends;      /* that succeeded on a connection whose name gave a wrong answer, */
    uint64_t late_extends; /* and had done so for over 30 s                                  */
    uint64_t replica_asks; /* extends and releases of valid locks at an empty replica        */
    uint64_t slow_logins;  /* of command connections                                         */
    uint64_t scouts;
};

/* --- wrong_answers.c */

void wrong_answers_begin(struct world *world);
void wrong_answers_strike(struct world *world);

/* Replaces a right answer, if the fault says so now. */
void wrong_answers_apply(struct client *client, int name, struct answer *answer);

/* Does this text of a refusal repeat what a server at a wrong address has told the client? */
bool is_true_refusal(const struct client *client, const char *text);

/* --- slow_login.c */

void slow_login_strike(struct world *world, int pod);

/* A connection to one of our own servers has begun. */
void slow_login_apply(struct world *world, struct socket *socket);

/* --- scout.c */

/* False: the model is to reply, with these switches, which may have been changed. */
bool scout_executes(struct world *world, struct socket *socket, const struct order *order,
                    struct model_switches *switches);
void scout_replied(struct socket *socket, const struct order *order,
                   const struct model_reply *reply);

/* The client has closed it. */
void scout_ends(struct world *world, const struct socket *socket);

/* --- harm_judge.c */

/* One of our own servers has replied to a command. */
void judge_harm_reply(struct world *world, struct socket *socket, const struct order *order,
                      const char *reply);

/* An empty replica has got a command. */
void judge_replica_command(struct world *world, const struct order *order);

/* The hand calls dlock_release_after. */
void judge_harm_delay(struct hand *hand);

/* The client closes a connection. */
void judge_harm_close(struct world *world, const struct socket *socket);

/* The library has found the lock lost. */
void judge_harm_loss(struct world *world, const struct hand *hand);

/* An extend or a release has failed with this code. */
void judge_harm_failure(struct world *world, const struct hand *hand, int code);

#endif
