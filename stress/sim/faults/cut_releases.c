/* Aims the fault "cut" at releases. Chance alone rarely breaks a connection during the release of a
 * lock that was lost, although in a reboot the two have the same cause. */
#include "stress/sim/faults/cut_releases.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/world.h"

/* The seed decides without a random draw, so that all other lives stay as they are. */
bool tests_releases(const struct world *world)
{
    return !world->hot.stands && world->seed % 13 >= 7;
}

static bool is_target(struct world *world, const struct hand *hand)
{
    bool is_lost_unnoticed = hand->excused;
    bool has_cuts = world->strikes_at[FAULT_CUT] < NEVER;
    return is_lost_unnoticed ? !one_in(world, 4) : has_cuts && one_in(world, 8);
}

void release_cut_aim(const struct hand *hand)
{
    struct world *world = hand->client->world;
    bool may_cut = tests_releases(world) && world->is_allowed[FAULT_CUT] && !world->calm &&
                   !world->one_fault.stands;
    if (!may_cut || !is_target(world, hand)) {
        return;
    }

    tell(world, "fault: cut of the release of client %d.%d", hand->client->number, hand->number);
    world->counts->faults[FAULT_CUT]++;
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        bool is_own = socket->open && socket->client == hand->client->number;
        if (is_own && socket->route.role == ROLE_COMMANDS && net_is_sound(socket)) {
            (one_in(world, 2) ? &socket->up : &socket->down)->breaks_after = 0;
        }
    }
}
