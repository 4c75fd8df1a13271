/* A client restarts, and for a while the servers require a password that it does not have.
 *
 * These lives have no other harmful fault. So there is never an outage, and the rule is simple: no
 * call that leaves time for a reply may go on without the lock. */
#include "stress/sim/faults/passwords.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/checks/recovery.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/net.h"
#include "stress/sim/world/world.h"

enum { WORDS_BEFORE_LOGIN = 10 };   /* Redis hangs up on a longer command */

/* The seed decides without a random draw, so that all other lives stay as they are. */
void passwords_begin(struct world *world)
{
    bool has_own_faults =
        world->names.move || world->hot.stands || world->service.stands || world->one_fault.stands;
    world->has_passwords = world->is_allowed[FAULT_PASSWORD] && world->strict_at > 0 &&
                           !has_own_faults && world->seed % 23 == 12;
    if (!world->has_passwords) {
        return;
    }

    for (int i = 0; i < FAULT_COUNT; i++) {
        if (!is_gentle(i)) {
            world->pace_us[i] = 0;
            world->strikes_at[i] = NEVER;
        }
    }
    world->pace_us[FAULT_PASSWORD] = world->calm_at / between(world, 4, 12);
    world->strikes_at[FAULT_PASSWORD] = 0;
}

const char *password_of(const struct client *client)
{
    return client->world->has_passwords && client->number % 2 == 1 ? "secret" : NULL;
}

/* Connections that have logged in stay valid, so only a restart makes the client notice. */
void password_strike(struct world *world)
{
    struct client *client = &world->clients[pick(world, world->client_count)];
    client->leaves = true;
    client->refused_until = least(world->calm_at, world->now + pick(world, world->calm_at / 2));

    hinder(world, client->number, ALL, client->refused_until);
    tell(world, "fault: client %d has %s password until %lld ms", client->number,
         password_of(client) != NULL ? "a wrong" : "no", (long long)(client->refused_until / MS));
}

static void reply(struct world *world, struct socket *socket, const char *text)
{
    tell(world, "server %d -> client %d: %.*s", socket->server, socket->client,
         (int)strcspn(text, "\r"), text);
    net_reply(world, socket, text, strlen(text));
}

static void refuse(struct world *world, struct socket *socket, const struct request *request)
{
    if (request->count > WORDS_BEFORE_LOGIN) {
        reply(world, socket, "-ERR Protocol error: unauthenticated multibulk length\r\n");
        net_hang_up(world, socket, one_in(world, 2));
        if (one_in(world, 2)) {   /* the end arrives together with the reply */
            socket->ends_at = stream_last(&socket->down.stream);
        }
        world->counts->login_hang_ups++;
    } else if (word_is(request, 0, "AUTH")) {
        reply(world, socket, "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
    } else {
        reply(world, socket, "-NOAUTH Authentication required.\r\n");
    }
}

bool login_executes(struct world *world, struct socket *socket, const struct request *request)
{
    if (!world->has_passwords) {
        return false;
    }

    if (socket->login == LOGIN_NONE) {
        bool is_refused =
            socket->server < SENTINEL && world->now < world->clients[socket->client].refused_until;
        socket->login = is_refused ? LOGIN_REFUSED : LOGIN_ACCEPTED;
    }
    if (socket->login == LOGIN_REFUSED) {
        refuse(world, socket, request);
        return true;
    }

    bool logs_in = word_is(request, 0, "AUTH");
    if (logs_in) {
        reply(world, socket, "+OK\r\n");
    }
    return logs_in;
}

void judge_password_degraded(struct world *world, const struct hand *hand)
{
    bool has_time = hand->options.wait_ms <= 0 || hand->options.wait_ms >= fair_wait_ms(world);
    if (world->has_passwords && has_time) {
        find(world, "client %d.%d goes on without the lock, although servers only refuse logins",
             hand->client->number, hand->number);
    }
}
