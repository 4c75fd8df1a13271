/* A client redials when it closes a resumed socket that has answered, and has not used it. Each
 * redial costs the server a handshake, so an outage allows only those of src/net/reuse/redial.h.
 * The numbers are repeated here, so that a change of the library cannot change the rule. */
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/net.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/world/world.h"

enum { REDIALS = 5, RECOVERED_US = 3000000 };

/* The silence that each redial of an outage needs. */
static const int silence_seconds[][REDIALS] = {
    [REPLICAS_NEVER] = {10, 40, 40, 40, 40},
    [REPLICAS_POSSIBLE] = {0, 5, 10, 20, 40},
    [REPLICAS_FEWER] = {0, 0, 0, 0, 0},
};

/* NULL: the rule is not about this socket. */
static struct outage *outage_of(struct world *world, const struct socket *socket)
{
    bool has_named_master = world->fleet.stands || world->cluster.stands;
    if (!world->has_tls || has_named_master || socket->route.role != ROLE_COMMANDS) {
        return NULL;
    }
    return &world->clients[socket->client].outages[socket->route.address.pod];
}

/* An outage is over after 30 s without a timeout, or when a socket has worked for 3 s. Clocks
 * drift, so the judge knows the client's count only between two bounds. */
static void outage_end_after(const struct world *world, struct outage *outage, int64_t needed_us,
                             int64_t at_most_us, int64_t at_least_us)
{
    if (at_most_us >= slewed_least(world, needed_us / 50 * 49)) {
        outage->redials = 0;
    }
    if (at_least_us >= slewed_most(world, needed_us / 50 * 51)) {
        outage->redials_at_most = 0;
    }
}

/* A silence counts from the request that has timed out. If a reply has come since, it answered an
 * earlier request. */
static int64_t silence_began_at(const struct world *world, const struct session *session)
{
    int64_t began_at = session->awaits_since > 0 ? session->awaits_since : session->read_at;
    int64_t asked_at = world->now - DLOCK_DEFAULT_COMMAND_TIMEOUT_MS * MS;
    bool has_late_reply = session->sent_at > 0 && session->read_at > asked_at;
    return has_late_reply ? least(began_at, asked_at) : began_at;
}

void redial_note_timeout(struct world *world, struct socket *socket)
{
    struct outage *outage = outage_of(world, socket);
    struct session *session = &socket->session;
    if (outage == NULL) {
        return;
    }

    int64_t rest_us = world->now - outage->timed_out_at;
    outage_end_after(world, outage, PATIENCE_MOST_US, rest_us, rest_us);
    outage->timed_out_at = world->now;

    if (outage->unanswered_since == 0) {
        outage->unanswered_since = most(session->awaits_since, session->read_at);
    }
    if (outage->silent_since == 0) {
        outage->silent_since = silence_began_at(world, session);
    }

    session->has_timed_out = true;
    session->works_since = 0;
    session->replicas = REPLICAS_UNASKED;
}

bool redial_note_catch_up(struct world *world, const struct socket *socket)
{
    struct outage *outage = outage_of(world, socket);
    if (outage == NULL) {
        return false;
    }

    int64_t silent_us = world->now - outage->unanswered_since;
    outage->unanswered_since = 0;
    outage->caught_up_at = world->now;

    int redials = outage->redials_at_most;
    return redials >= REDIALS ||
           silent_us <
               slewed_most(world, silence_seconds[REPLICAS_POSSIBLE][redials] * SECOND / 50 * 51);
}

static enum replicas replicas_shown(struct outage *outage, const struct model_switches *switches)
{
    if (switches->no_info) {
        return REPLICAS_POSSIBLE;
    }

    bool has_lost_one = switches->replicas < outage->replicas;
    outage->replicas = (int)most(outage->replicas, switches->replicas);
    if (has_lost_one) {
        return REPLICAS_FEWER;
    }
    return switches->replicas > 0 || switches->had_replicas ? REPLICAS_POSSIBLE : REPLICAS_NEVER;
}

void redial_note_command(struct world *world, struct socket *socket, const struct order *order)
{
    struct outage *outage = outage_of(world, socket);
    struct session *session = &socket->session;
    if (outage == NULL || !socket->open || session->catches_up) {
        return;
    }

    const struct model_switches *switches = model_switches(world->servers[socket->server].model);
    if (switches->read_only) {
        session->replicas = REPLICAS_UNASKED;
    } else if (word_is(&order->request, 1, "replication")) {
        session->replicas = replicas_shown(outage, switches);
    } else if (session->replicas == REPLICAS_UNASKED) {
        session->replicas = REPLICAS_POSSIBLE;   /* the client may ask only for a PING */
    }
}

void redial_note_read(struct world *world, struct socket *socket)
{
    struct outage *outage = outage_of(world, socket);
    if (outage == NULL || !socket->used || socket->session.catches_up) {
        return;
    }

    if (!socket->session.has_timed_out) {
        outage->redials = 0;
        outage->redials_at_most = socket->route.has_worked ? 0 : outage->redials_at_most;
        outage->unanswered_since = 0;
    }
    if (socket->route.has_worked && socket->session.works_since == 0) {
        socket->session.works_since = world->now;
    }
    if (socket->proven) {
        int64_t works_since = socket->session.works_since;
        outage_end_after(world, outage, RECOVERED_US, world->now - outage->caught_up_at,
                         works_since > 0 ? world->now - works_since : 0);
        outage->silent_since = 0;
    }
}

/* A client also leaves a member of a quorum that has just started. */
static bool may_abstain(const struct world *world, const struct socket *socket)
{
    int64_t uptime_us = socket->connects_at - world->servers[socket->server].started_at;
    int64_t abstain_us = world->quorum.abstain_ms * MS;
    return abstain_us > 0 && uptime_us < slewed_most(world, abstain_us * 51 / 50) + 2 * SECOND;
}

static bool may_be_redial(const struct world *world, const struct socket *socket)
{
    const struct session *session = &socket->session;
    bool is_resumed = socket->open && session->has_timed_out && !session->catches_up;
    return is_resumed && session->read_at == world->now && !socket->route.has_lock_commands;
}

/* Such a socket cannot be parked, and so is closed. */
static bool times_out_within_reply(const struct world *world, const struct socket *socket)
{
    const int64_t timeout_us = DLOCK_DEFAULT_COMMAND_TIMEOUT_MS * MS;
    int64_t waited_us = world->now - socket->session.sent_at;
    bool is_due = waited_us >= slewed_least(world, timeout_us / 50 * 49) &&
                  waited_us <= slewed_most(world, timeout_us / 50 * 51);
    return is_due && socket->down.stream.to > socket->down.stream.from;
}

static bool has_other_reason(const struct world *world, const struct socket *socket)
{
    bool is_master = socket->session.replicas != REPLICAS_UNASKED;
    return !is_master || times_out_within_reply(world, socket) || !net_is_sound(socket) ||
           may_abstain(world, socket);
}

/* A client that notices a timeout this late, as after a suspension, closes the socket unparked. */
static void late_timeout_note(const struct world *world, const struct socket *socket,
                              struct outage *outage)
{
    int64_t since = socket->session.awaits_since;
    bool is_overdue = socket->open && since > 0 && world->now - since >= PATIENCE_MOST_US;
    if (is_overdue && outage->silent_since == 0) {
        outage->silent_since = since;
    }
}

void judge_redial(struct world *world, const struct socket *socket)
{
    struct outage *outage = outage_of(world, socket);
    if (outage == NULL) {
        return;
    }

    late_timeout_note(world, socket, outage);
    if (!may_be_redial(world, socket)) {
        return;
    }

    outage->redials_at_most++;
    outage->unanswered_since = 0;
    if (has_other_reason(world, socket)) {
        return;
    }

    if (outage->redials == REDIALS) {
        find(world, "client %d redials more than %d times in an outage", socket->client, REDIALS);
        return;
    }

    int64_t silent_us = world->now - outage->silent_since;
    int64_t needed_us = silence_seconds[socket->session.replicas][outage->redials] * SECOND;
    if (silent_us < slewed_least(world, needed_us / 50 * 49)) {   /* clocks drift */
        find(world, "client %d begins redial %d after a silence of only %lld ms", socket->client,
             outage->redials + 1, (long long)(silent_us / MS));
    }

    world->counts->tls.redials++;
    world->counts->tls.later_redials += outage->redials > 0;
    outage->redials++;
    outage->silent_since = 0;
}
