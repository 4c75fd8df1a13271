/* The fault "wrong-answer": lookups succeed, and give an address at which the server is not. No
 * such address leads to a master that would serve us: a client could not tell that from a move. */
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/world.h"

/* Other faults seldom let a connection work for 30 s, so a third of these lives have none. */
void wrong_answers_begin(struct world *world)
{
    bool is_alone = world->pace_us[FAULT_WRONG_ANSWER] > 0 && one_in(world, 3);
    for (int i = 0; i < FAULT_COUNT && is_alone; i++) {
        bool spares_connections =
            is_gentle(i) || i == FAULT_WRONG_ANSWER || i == FAULT_NAME_MOVES || i == FAULT_LOOKUP;
        world->strikes_at[i] = spares_connections ? world->strikes_at[i] : NEVER;
    }
}

static void mislead(struct client *client, const struct wrong_answers *wrong)
{
    struct world *world = client->world;
    client->wrong_answers = *wrong;
    tell(world, "fault: wrong answers, client %d, names %x lead to variant %d%s until %lld ms",
         client->number, (unsigned)wrong->names, (int)wrong->variant,
         wrong->flaps ? " at times" : "", (long long)(wrong->until / MS));

    /* Most locks are held too briefly to see the end of the fault. */
    for (int i = 0; i < client->hand_count; i++) {
        struct hand *hand = &client->hands[i];
        hand->stays_until = most(hand->stays_until, one_in(world, 3) ? 0 : wrong->until);
    }
}

/* A fault that is under way goes on, or few would last for long. */
void wrong_answers_strike(struct world *world)
{
    struct wrong_answers wrong;
    int64_t span = pick(world, one_in(world, 2) ? world->calm_at : 20 * SECOND);
    wrong.until = least(world->calm_at, world->now + span);
    wrong.names = one_in(world, 2) ? UINT32_MAX : (uint32_t)pick(world, INT32_MAX);
    wrong.variant = (enum variant)between(world, VARIANT_REFUSING, VARIANTS - 1);
    wrong.flaps = one_in(world, 3);

    int64_t victim = one_in(world, 3) ? ALL : pick(world, world->client_count);
    for (int i = 0; i < world->client_count; i++) {
        struct client *client = &world->clients[i];
        if ((victim == ALL || victim == i) && world->now >= client->wrong_answers.until) {
            mislead(client, &wrong);
        }
    }
}

static bool is_wrong_now(const struct client *client, int name)
{
    const struct wrong_answers *wrong = &client->wrong_answers;
    bool is_affected = client->world->now < wrong->until && (wrong->names >> name & 1U) != 0;
    return is_affected && (!wrong->flaps || one_in(client->world, 2));
}

/* Counts the wrong answers in a row for each open connection of this name. */
static void note_answer(const struct client *client, int name, bool is_wrong)
{
    struct world *world = client->world;
    for (int i = 0; i < world->socket_count; i++) {
        struct socket *socket = &world->sockets[i];
        struct route *route = &socket->route;
        if (!socket->open || socket->client != client->number || route->address.pod != name) {
            continue;
        }

        if (!is_wrong) {
            route->wrong_since = 0;
            route->late_answers = 0;
        } else if (route->wrong_since == 0) {
            route->wrong_since = world->now;
            route->late_answer_at = world->now + MISSING_US;
        } else if (world->now > route->late_answer_at) {
            route->late_answer_at = world->now + REFRESH_US;
            route->late_answers++;
        }
    }
}

void wrong_answers_apply(struct client *client, int name, struct answer *answer)
{
    struct world *world = client->world;
    if (answer->count == 0 || name == FOREIGN_MASTER) {
        return;
    }

    bool is_wrong = is_wrong_now(client, name);
    note_answer(client, name, is_wrong);
    if (!is_wrong) {
        return;
    }

    answer->count = 1;
    answer->addresses[0].variant = (int)client->wrong_answers.variant;
    tell(world, "client %d gets a wrong answer for name %d", client->number, name);
    world->counts->harm.wrong_answers++;

    /* Until the next answer, its acquires may wait for the scout, or be turned down. */
    struct knowledge *knowledge = &client->knowledge;
    knowledge->unproven_until = most(knowledge->unproven_until, world->now + REFRESH_US);
}

bool is_true_refusal(const struct client *client, const char *text)
{
    bool is_about_the_server =
        strstr(text, "requires a password") != NULL || strstr(text, "is in no cluster") != NULL;
    return client->knowledge.was_misdirected && is_about_the_server;
}
