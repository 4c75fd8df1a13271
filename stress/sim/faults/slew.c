/* See slew.h. */
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

#include <stdlib.h>

enum { MILLION = 1000000, SLEW_PPM = MILLION / 12 };

/* The seed decides without a random draw, so that all other lives stay as they are. A client that
 * blocks must be able to renew, so there is one factory for all servers. */
void slew_begin(struct world *world, int64_t longest_us)
{
    struct slew *slew = &world->slew;
    *slew = (struct slew){.server = -1, .client = -1};
    if (!world->is_allowed[FAULT_SLEW] || world->hot.stands || world->factory_count > 1 ||
        world->one_fault.stands || world->seed % 7 != 5) {
        return;
    }

    int64_t ppm = one_in(world, 4) ? between(world, SLEW_PPM / 8, SLEW_PPM) : SLEW_PPM;
    slew->ppm = (int32_t)(one_in(world, 2) ? ppm : -ppm);
    if (one_in(world, 2)) {
        slew->server = (int)pick(world, world->server_count);
    } else {
        slew->client = (int)pick(world, world->client_count);
    }

    world->strict_at += world->strict_at > 0 ? slew_us(world, longest_us) : 0;
    world->ends_at += slew_us(world, longest_us);
    world->counts->faults[FAULT_SLEW]++;
    tell(world, "fault: the clock of %s %d is slewed by %d ppm",
         slew->server >= 0 ? "server" : "client", (int)most(slew->server, slew->client),
         (int)slew->ppm);
}

int32_t slew_server_ppm(const struct world *world, int server, int32_t usual_ppm)
{
    return server == world->slew.server ? world->slew.ppm : usual_ppm;
}

int32_t slew_client_ppm(const struct world *world, int client, int32_t usual_ppm)
{
    return client == world->slew.client ? world->slew.ppm : usual_ppm;
}

/* A clock that is a twelfth slow takes an eleventh longer. */
int64_t slew_us(const struct world *world, int64_t span_us)
{
    double ppm = abs(world->slew.ppm);
    return (int64_t)((double)span_us * ppm / (MILLION - ppm));
}

int64_t slewed_least(const struct world *world, int64_t span_us)
{
    return span_us - slew_us(world, span_us);
}

int64_t slewed_most(const struct world *world, int64_t span_us)
{
    return span_us + slew_us(world, span_us);
}
