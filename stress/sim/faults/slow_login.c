/* The fault "slow-login": at each address of a name, the first reply on a new connection takes
 * long, as when a proxy checks the login with another service. It comes within the timeout. */
#include "stress/sim/world/net.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/world/world.h"

enum { LOGIN_LEAST_US = 200000 };

/* Some connections end too, or few clients would log in. */
void slow_login_strike(struct world *world, int pod)
{
    struct pod *slow = &world->names.pods[pod];
    slow->slow_until = least(world->calm_at, world->now + pick(world, 20 * SECOND));
    slow->login_us = between(world, LOGIN_LEAST_US, LOGIN_MOST_US);
    tell(world, "fault: logins at name %d take %lld ms until %lld ms", pod,
         (long long)(slow->login_us / MS), (long long)(slow->slow_until / MS));

    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        if (socket->served && socket->route.address.pod == pod && one_in(world, 2)) {
            net_hang_up(world, socket, one_in(world, 2));
        }
    }
}

void slow_login_apply(struct world *world, struct socket *socket)
{
    const struct pod *pod = &world->names.pods[socket->route.address.pod];
    if (world->now >= pod->slow_until || !socket->served) {
        return;
    }

    /* The way there and back counts against the timeout too. */
    int64_t trip_us = 4 * world->servers[socket->server].latency_us;
    int64_t until = socket->connects_at + least(pod->login_us, LOGIN_MOST_US - trip_us);
    pipe_hold(&socket->up, until, world->now);
    socket->had_slow_login = true;
    tell(world, "client %d logs in until %lld ms", socket->client, (long long)(until / MS));

    if (socket->route.role == ROLE_COMMANDS) {
        socket->route.logs_in_slowly = true;
        world->clients[socket->client].works_since[socket->server] = 0;
        hinder_dial(world, socket->client, socket->server, until);
        world->counts->harm.slow_logins++;
    }
}
