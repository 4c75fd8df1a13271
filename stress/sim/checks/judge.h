/* The rules for what clients are told and believe. */
#ifndef SIM_JUDGE_H
#define SIM_JUDGE_H

#include "stress/sim/world/types.h"

enum { HEARS_US = 1500000, SLACK_US = 100000 };

/* False as soon as the library has the result, even if the program learns it later. */
bool is_waiting(const struct hand *hand);

/* Had all faults healed when the call began? */
bool faults_are_over(const struct hand *hand);

/* Has nothing gone wrong since the call began? */
bool all_is_well(const struct hand *hand);

bool is_told_late(const struct hand *hand);

/* What the server had acknowledged may be gone, or end early. */
void judge_strike(struct world *world, struct server *server);

/* The same for one lock. No sentinel announces such a fault, even right after a failover. */
void judge_strike_hand(struct hand *hand);

/* The master keeps the lock as the hand believes, so earlier faults excuse nothing there. */
void judge_repair_hand(struct hand *hand);

/* A replica has taken over: what it did not know is forgotten, unless all had to know it. */
void judge_switch(struct world *world, struct server *server);

/* A client has closed a connection, and goes on. */
void judge_giver_up(struct world *world, const struct socket *socket);

/* After each turn of a client. */
void judge_client(struct client *client);

/* The hand is confirming a grant, which it should do only if it cannot date that grant. */
void judge_confirming(const struct hand *hand);

/* An acquire has returned this fence. */
void judge_growth(struct world *world, const struct hand *hand, uint64_t fence);

/* The hand has been told of its grant. If all is well, that must come at once. */
void judge_promptness(struct world *world, const struct hand *hand);

/* A call has ended. */
void judge_told(struct hand *hand, enum doing was, bool answer);

/* An acquire of a round has ended. The rules on holders and queues do not follow its key. */
void judge_round_call(const struct hand *hand, bool answer);

/* All the time, and when all are home. */
void judge_patience(struct world *world);
void judge_end(struct world *world);

#endif /* SIM_JUDGE_H */
