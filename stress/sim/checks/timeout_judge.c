/* The rules for the end of a wait, in lives whose servers may be far away or stall, but work.
 *
 * - A waiter ends with the lock, TIMEOUT or BUSY, and a call for a free key gets it.
 * - A stall of 40 ms costs no connection. A longer one costs none that only carries a step-out.
 * - A wait ends with at most two scripts a server on average, and they run no INFO. Only an
 *   undo that is repeated after a young server's grace period does.
 * - A step-out does not give up a ticket that an ask would have served. */
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/checks/grace.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/clients/hot.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/world.h"

enum {
    SILENT_US = 200000,   /* with the jitter, a stall of this length delays a reply by 250 ms */
    SET_UP_TRIPS = 8,     /* until a new factory has its first refusal                        */
    END_SCRIPTS_MAX = 2
};

/* For how long has a stall delayed the replies that are due now? */
static int64_t stalled_us(const struct world *world)
{
    const struct stalls *stalls = &world->hot.stalls;
    bool is_recent = world->now < stall_is_over_at(world);
    return is_recent ? least(world->now, stalls->ends_at) - stalls->began_at : 0;
}

/* Does the hand's result depend on a command that is under way? Its state may be one turn old. */
static bool needs_reply(const struct hand *hand)
{
    bool may_be_attempt = hand->state == STATE_STEP_OUT && hand->options.retry_count > 0;
    return hand->doing != IDLE && hand->doing != HOLDING &&
           (may_be_attempt || (hand->state != STATE_REST && hand->state != STATE_STEP_OUT));
}

/* -------------------------------------------------------------------------------------- results */

/* Can the first refusal have reached the client? On a quorum, a majority must refuse. */
static bool is_answered(const struct world *world, const struct hand *hand)
{
    int64_t sent_by = world->now - longest_trip_us(world);
    if (world->quorum.need > 0) {
        return hand->outvoted_at <= sent_by;
    }
    return hand->refusals > 1 || (hand->refusals == 1 && hand->refused_at <= sent_by);
}

/* A first attempt that outlasts wait_ms is UNREACHABLE, and so is a real silence. */
static bool has_met_silence(const struct world *world, const struct hand *hand)
{
    int64_t wait_us = hand->options.wait_ms * MS;
    int64_t set_up_us = SET_UP_TRIPS * longest_trip_us(world) + AWAITS_US;
    bool is_delayed = hand->began_at < set_up_us || stalled_us(world) > wait_us / 4;
    if (is_delayed && !is_answered(world, hand)) {
        return true;
    }
    return needs_reply(hand) && stalled_us(world) >= SILENT_US;
}

void judge_timeout_result(struct world *world, const struct hand *hand, bool answer)
{
    world->hot.waits += hand->lined_up;

    int code = dlock_why(hand->lock)->code;
    bool is_refused = !answer && (code == DLOCK_TIMEOUT || code == DLOCK_BUSY);
    bool has_lock = answer && !goes_on_without_lock(hand);
    if (has_lock || (is_refused && hand->key == HOT_KEY) || has_met_silence(world, hand)) {
        return;
    }

    const char *outcome = hand->key != HOT_KEY ? "does not get a free key"
                          : answer             ? "goes on without the lock"
                                               : "gets UNREACHABLE";
    find(world, "client %d.%d %s, although the server answers", hand->client->number, hand->number,
         outcome);
}

/* ---------------------------------------------------------------------------------- connections */

/* On a quiet connection, a call that needs a reply gives it half of its time. The inbox and other
 * quiet connections are then replaced too, and a new id costs another inbox. */
void judge_timeout_close(struct world *world, const struct socket *socket)
{
    struct client *client = &world->clients[socket->client];
    bool may_be_down = socket->server >= SENTINEL || world->servers[socket->server].gone;
    if (may_be_down && (!net_is_sound(socket) || socket->connect_errno != 0)) {
        return;
    }

    if (world->quorum.need > 0 && socket->route.role == ROLE_MESSAGES && socket->has_old_id) {
        return;   /* a quorum's first lock can keep the factory's first id */
    }

    bool has_hurried = false;
    for (int i = 0; i < client->hand_count; i++) {
        has_hurried = has_hurried || needs_reply(&client->hands[i]);
    }

    if (has_hurried && stalled_us(world) > HARMLESS_STALL_US) {
        client->may_change_id = true;
    } else if (!client->may_change_id || socket->route.role != ROLE_MESSAGES) {
        find(world, "client %d drops a connection after a stall of %lld ms", socket->client,
             (long long)(stalled_us(world) / MS));
    }
}

/* -------------------------------------------------------------------------------------- scripts */

static void judge_seat_left(struct world *world, const struct order *order,
                            const struct scene *scene)
{
    const struct waiter *first = &scene->line.all[0];
    bool is_first = scene->line.count > 0 && strcmp(first->owner, order->owner) == 0;
    if (is_first && scene->before.count > 0 && holders_fit_at(&scene->before, first->limit) == 0) {
        find(world, "%s is first in line, and steps out beside a free seat",
             owner_tail(order->owner));
    }
}

/* Is it a script that only the end of a wait needs? A counted call's asks are its attempts. The
 * undo of a first ask has no ticket, and follows no wait. */
static bool ends_a_wait(struct world *world, const struct order *order, const struct scene *scene)
{
    const struct hand *hand = hand_of(world, order->owner);
    switch (order->command) {
    case COMMAND_ASK:
        return !order->has_ticket && hand != NULL && hand->stepped_out &&
               hand->options.retry_count == 0;
    case COMMAND_GIVE_BACK:   /* later, a close releases the seats that have expired */
        return order->has_ticket && holder_find(&scene->before, order->owner) == NULL &&
               world->now < world->ends_at;
    default:
        return order->command == COMMAND_STEP_OUT;
    }
}

void judge_timeout_command(struct world *world, const struct socket *socket,
                           const struct order *order, const struct scene *scene)
{
    if (scene->steps_out) {
        judge_seat_left(world, order, scene);
    }
    if (!ends_a_wait(world, order, scene) || stalled_us(world) > 0) {
        return;
    }

    /* On Redis 6.2, scripts check the role without INFO, so the judge goes by the command. */
    bool checks_role = order->command == COMMAND_GIVE_BACK && !scene->in_line && !order->skips_info;
    world->hot.infos += checks_role && !may_repeat_undos(world, &world->clients[socket->client]);
    world->hot.end_scripts++;
}

void judge_timeout_cost(struct world *world)
{
    const struct hot *hot = &world->hot;
    world->counts->hot.waits += (uint64_t)hot->waits;
    world->counts->hot.end_scripts += (uint64_t)hot->end_scripts;

    /* A call that wins a majority at once also undoes the parts that have not queued yet. */
    int infos_max = world->quorum.need > 0 ? hot->waits / 10 : 0;
    int servers = servers_of_a_lock(world);
    if (hot->end_scripts > END_SCRIPTS_MAX * hot->waits * servers) {
        find(world, "%d waits have needed %d scripts to end", hot->waits, hot->end_scripts);
    } else if (hot->infos > infos_max) {
        find(world, "%d waits have run INFO %d times", hot->waits, hot->infos);
    }
}
