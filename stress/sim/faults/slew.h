/* chrony corrects a clock by running it up to a twelfth fast or slow. Only a renewed lock allows
 * for that, so these lives renew all locks. No rule of safety makes an exception for them. */
#ifndef SIM_SLEW_H
#define SIM_SLEW_H

#include "stress/sim/world/types.h"

/* Chooses the life's one such clock, if it has any. Its longest lease may then last longer. */
void slew_begin(struct world *world, int64_t longest_us);

/* The drift of that server or client, which is `usual_ppm` unless its clock is the chosen one. */
int32_t slew_server_ppm(const struct world *world, int server, int32_t usual_ppm);
int32_t slew_client_ppm(const struct world *world, int client, int32_t usual_ppm);

/* By how much can the slewed clock get this span wrong? 0 in all other lives. */
int64_t slew_us(const struct world *world, int64_t span_us);

/* The span, minus or plus that. */
int64_t slewed_least(const struct world *world, int64_t span_us);
int64_t slewed_most(const struct world *world, int64_t span_us);

#endif /* SIM_SLEW_H */
