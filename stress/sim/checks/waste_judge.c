/* The work that a client abandons falls as an outage lasts. While a link reads nothing, its
 * handshakes at one address are no more frequent than the row CALL of src/net/reuse/patience.h
 * allows. The numbers are repeated here, so that a change of the library cannot change the rule.
 *
 * The line `stalls` of the summary shows the rate of these handshakes. */
#include "stress/sim/world/net.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

static int64_t patience_us(int given_up)
{
    static const int seconds[] = {0, 5, 10, 20, 30};
    return seconds[least(given_up, 4)] * SECOND * 49 / 50;   /* clocks drift */
}

/* If there is none, it takes the place of the one that has rested longest. */
static struct streak *streak_of(struct world *world, const struct socket *socket)
{
    struct streak *streaks = world->clients[socket->client].streaks;
    const struct address *address = &socket->route.address;
    struct streak *oldest = streaks;
    for (struct streak *streak = streaks; streak < streaks + STREAKS; streak++) {
        if (streak->link == socket->session.link &&
            memcmp(&streak->address, address, sizeof *address) == 0) {
            return streak;
        }
        oldest = streak->active_at < oldest->active_at ? streak : oldest;
    }

    *oldest = (struct streak){.link = socket->session.link, .address = *address};
    return oldest;
}

static void streak_restart(struct streak *streak)
{
    streak->count = 0;
    streak->next_at = 0;
}

static void count_in_stall(struct world *world, const struct server *server)
{
    if (world->now < least(server->stalled_until, server->stopped_until)) {
        int64_t age = least((world->now - server->stalled_at) / AGE_US, AGES - 1);
        world->counts->tls.stall_handshakes[age]++;
    }
}

void judge_handshake(struct world *world, const struct socket *socket)
{
    count_in_stall(world, &world->servers[socket->server]);
    if (socket->session.is_urgent) {
        return;
    }

    struct streak *streak = streak_of(world, socket);
    if (world->now < streak->next_at) {
        find(world, "client %d begins handshake %d with silent server %d, %lld ms too early",
             socket->client, streak->count + 1, socket->server,
             (long long)((streak->next_at - world->now) / MS));
    }

    if (streak->count == 0) {
        streak->next_at = world->now;
        streak->active_at = world->now;
    }
    streak->next_at += slewed_least(world, patience_us(streak->count++));
}

/* Once a server replies to commands, the client may replace its other sockets there too. */
void waste_note_read(struct world *world, const struct socket *socket)
{
    struct streak *streaks = world->clients[socket->client].streaks;
    for (struct streak *streak = streaks; streak < streaks + STREAKS; streak++) {
        bool is_served =
            socket->route.role == ROLE_COMMANDS && streak->address.pod == socket->route.address.pod;
        if (streak->link == socket->session.link || is_served) {
            streak_restart(streak);
        }
    }
}

void waste_note_end(struct world *world, const struct socket *socket)
{
    if (socket->session.shake == SHAKE_NONE) {
        return;
    }

    struct streak *streak = streak_of(world, socket);
    bool is_dead = sees_dead_paths(&world->clients[socket->client]) && path_is_dead(world, socket);
    bool has_rested =
        world->now - streak->active_at >= slewed_least(world, PATIENCE_MOST_US / 50 * 49);
    if (is_dead || has_rested || world->now >= socket->ends_at) {
        streak_restart(streak);
    }

    if (socket->open) {
        streak->active_at = world->now;
    }
}
