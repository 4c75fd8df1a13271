/* A client begins at most DIALS connections a second to each server. */
#include "stress/sim/checks/reconnects.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

#include <string.h>

void dials_forget(struct client *client, int server)
{
    for (int i = 0; i < DIALS; i++) {
        client->dialled_at[server][i] = -SECOND;
    }
}

void judge_dial(struct client *client, int server)
{
    struct world *world = client->world;
    int64_t *dialled = client->dialled_at[server];
    if (dialled[0] > world->now - slewed_least(world, SECOND - SECOND / 50)) {
        find(world, "client %d begins more than %d connections to server %d in a second",
             client->number, DIALS, server);
    }
    memmove(dialled, dialled + 1, (DIALS - 1) * sizeof *dialled);
    dialled[DIALS - 1] = world->now;
}
