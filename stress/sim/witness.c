/* What the judge sees on servers: who held a lock and who stood in line, before and after each
 * command. The rules here are those of the queue, and that what was undone is not done. */
#include "stress/sim/world.h"

#include <stdlib.h>
#include <string.h>

enum { SCORE = 9 };   /* the place in line, among the words of an ask */

/* ------------------------------------------------------------------------------------ who is it */

/* Whose operation has this owner now? NULL: nobody's. */
struct hand *hand_of(struct world *world, const char *owner)
{
    for (int i = 0; i < world->client_count && owner[0] != 0; i++) {
        struct client *client = &world->clients[i];
        for (int j = 0; j < client->hand_count && client->alive; j++) {
            struct hand *hand = &client->hands[j];
            if (hand->doing != IDLE && strcmp(hand->lock._owner, owner) == 0) {
                return hand;
            }
        }
    }
    return NULL;
}

void holder_of(struct world *world, struct server *server, int lock, char *holder)
{
    const struct model_key *key = server_key(world, server, lock, NULL);
    holder[0] = 0;
    if (key != NULL && !key->sorted) {
        (void)snprintf(holder, OWNER_LENGTH + 1, "%s", key->bytes);
    }
}

/* His place in line, counted from 1; 0: he has none. */
static int place_in_line(const struct model_key *queue, const char *owner)
{
    for (size_t i = 0; queue != NULL && queue->sorted && i < queue->count; i++) {
        if (strncmp(queue->members[i].bytes, owner, OWNER_LENGTH) == 0) {
            return (int)i + 1;
        }
    }
    return 0;
}

/* Does his factory's inbox stand on the server itself? */
static bool is_heard(struct server *server, const char *owner)
{
    char inbox[32];
    (void)snprintf(inbox, sizeof inbox, "dlock:%.16s", owner + 4);
    return model_subscribers(server->model, inbox, 22) > 0;
}

/* The first in line who lives: he is connected, or it is he who asks. Who is leaving is none. */
static void first_in_line(struct server *server, const struct model_key *queue,
                          const struct order *order, char *first)
{
    first[0] = 0;
    for (size_t i = 0; queue != NULL && queue->sorted && i < queue->count; i++) {
        const char *ticket = queue->members[i].bytes;
        bool asks = strncmp(ticket, order->owner, OWNER_LENGTH) == 0;
        long long expiry;
        char kind;
        if (sscanf(ticket, "dl1-%*32[0-9a-fA-F] %lld %c", &expiry, &kind) != 2 ||
            (asks && order->command == COMMAND_GIVE_BACK)) {
            continue;
        }
        if (asks || is_heard(server, ticket)) {
            (void)snprintf(first, OWNER_LENGTH + 1, "%s", ticket);
            return;
        }
    }
}

/* ------------------------------------------------------------------------------ what was undone */

struct undone *undone_find(struct world *world, const char *owner)
{
    for (int i = 0; i < UNDONE; i++) {   /* the second half of an owner is its own */
        if (memcmp(world->undone[i].owner + 20, owner + 20, OWNER_LENGTH - 20) == 0) {
            return &world->undone[i];
        }
    }
    return NULL;
}

static struct undone *undone_add(struct world *world, const char *owner)
{
    struct undone *undone = undone_find(world, owner);
    if (undone == NULL) {
        undone = &world->undone[world->undone_next++ % UNDONE];
        memcpy(undone->owner, owner, sizeof undone->owner);
        undone->astray = false;
    }
    undone->late = false;
    undone->redone = false;
    undone->left = false;
    return undone;
}

void judge_recall(struct world *world, struct server *server)
{
    server->haunted = true;
    for (int i = 0; i < UNDONE; i++) {
        world->undone[i].late = true;
    }
}

void judge_forgotten(struct hand *hand)
{
    struct world *world = hand->client->world;
    const char *owner = dlock_owner(&hand->lock);
    if (owner[0] != 0) {
        (void)snprintf(world->servers[hand->server].places[hand->key].forgotten, OWNER_LENGTH + 1,
                       "%s", owner);
        undone_add(world, owner)->late = true;
        undone_find(world, owner)->left = true;
    }
}

/* --------------------------------------------------------------------------------------- fences */

/* The next fence is the larger of the clock and of what is stored. */
void judge_fences(struct world *world, struct server *server)
{
    for (int i = 0; i < LOCKS; i++) {
        struct place *place = &server->places[i];
        double stored = model_key_score(server_key(world, server, i, "fence"), "f", 1, 0);
        if (stored < (double)place->given &&
            server_clock(server, world->now) <= (int64_t)place->given) {
            place->may_repeat = true;
        }
    }
}

/* ----------------------------------------------------------------------------- before a command */

void judge_before(struct world *world, struct server *server, const struct order *order,
                  struct scene *scene)
{
    const struct model_key *queue;
    struct hand *hand;
    scene->place = order->key >= 0 && order->key < LOCKS ? &server->places[order->key] : NULL;
    if (scene->place == NULL) {
        return;
    }
    queue = server_key(world, server, order->key, "queue");
    scene->in_line = place_in_line(queue, order->owner) > 0;
    first_in_line(server, queue, order, scene->first);
    holder_of(world, server, order->key, scene->holder);
    hand = order->command == COMMAND_BREAK ? hand_of(world, scene->holder) : NULL;
    if (hand != NULL) {
        judge_strike_hand(hand);
        hand->ousted = true;
    }
}

/* ------------------------------------------------------------------------------------- after it */

/* Who had waited for long was given it for a moment only, and if that is missed keeps the place. */
static bool is_brief(struct world *world, struct server *server, int lock, const struct hand *hand)
{
    const struct model_key *key = server_key(world, server, lock, NULL);
    int64_t lease_ms = key->ends - server_clock(server, world->now) / MS;
    return hand->options.expiry_ms > 2 * BRIEF_MS && lease_ms <= BRIEF_MS;
}

/* The lock has another holder than before the command, or none. */
static void judge_change(struct world *world, struct server *server, const struct socket *socket,
                         const struct order *order, const struct scene *scene, const char *holder)
{
    const struct model_switches *switches = model_switches(server->model);
    bool free = !switches->out_of_memory && !switches->read_only && !switches->no_publish &&
                !switches->no_pubsub;
    struct hand *before = hand_of(world, scene->holder);
    struct hand *after = hand_of(world, holder);
    uint64_t stored =
        (uint64_t)model_key_score(server_key(world, server, order->key, "fence"), "f", 1, 0);
    if (holder[0] == 'd') {
        world->counts->grants++;
        world->counts->handed_over += strcmp(holder, order->owner) != 0;
        scene->place->given = stored > scene->place->given ? stored : scene->place->given;
    }
    /* With one attempt and no fence it is a plain SET, which knows of no queue. */
    if (free && scene->first[0] != 0 && order->command != COMMAND_SET &&
        strcmp(holder, scene->first) != 0) {
        find(world, "lock%d of server %d %s although %s was first in line", order->key,
             server->number, holder[0] == 0 ? "is free" : "was given to somebody else",
             scene->first + OWNER_LENGTH - 4);
    }
    if (before != NULL && before->doing == ASKING && !before->struck &&
        scene->place->granted_at >= world->strict_at) {
        find(world, "client %d.%d never noticed that it had been given lock%d",
             before->client->number, before->number, order->key);
    }
    if (order->command == COMMAND_BREAK && !socket->is_past &&
        ++world->clients[socket->client].broken > 1) {
        find(world, "one dlock_break of client %d took lock%d from two holders", socket->client,
             order->key);
    }
    if (after != NULL && !is_brief(world, server, order->key, after)) {
        after->score = 0;
        memcpy(after->granted, holder, sizeof after->granted);
    }
    scene->place->granted_at = world->now;
}

/* What the old master of a fleet gives will be forgotten: only replicas could tell in time. */
static void judge_forgetting(struct hand *hand)
{
    if (hand != NULL && hand->client->replicas < HOSTS - 1) {
        hand->forgotten = hand->forgotten || !hand->struck;
        hand->struck = true;
    }
}

void judge_switch(struct world *world, struct server *server)
{
    for (int i = 0; i < world->client_count * HANDS; i++) {
        struct hand *hand = &world->clients[i / HANDS].hands[i % HANDS];
        if (hand->doing != IDLE && hand->server == server->number) {
            judge_forgetting(hand);
        }
    }
}

void judge_astray(struct world *world, struct server *server, const struct order *order)
{
    char holder[OWNER_LENGTH + 1];
    struct hand *hand = hand_of(world, order->owner);
    struct hand *given;
    if (order->key < 0) {
        return;
    }
    holder_of(world, server, order->key, holder);
    given = hand_of(world, holder);
    judge_forgetting(given);
    judge_forgetting(hand);
    if (given != NULL && given->doing == ASKING) {
        given->score = 0;
        memcpy(given->granted, holder, sizeof given->granted);
    }
    if (hand != NULL && hand != given) {
        hand->refusals++;
        hand->refused_at = world->now;
        hand->lined_up = true;
        hand->ticket[0] = 0;
        judge_first(world, hand, false);
    }
    if (holder[0] == 'd') {   /* the clock of the new master may be behind that */
        const struct model_key *fence = server_key(world, server, order->key, "fence");
        struct place *place = &world->servers[0].places[order->key];
        uint64_t stored = (uint64_t)model_key_score(fence, "f", 1, 0);
        place->given = stored > place->given ? stored : place->given;
        judge_fences(world, &world->servers[0]);
    }
    if (order->command == COMMAND_GIVE_BACK) {
        struct undone *undone = undone_add(world, order->owner);
        undone->late = true;
        undone->astray = true;
    }
}

/* The client asks on its newest connection, and no more about what it asked on those before. */
static void follow(struct world *world, const struct socket *socket)
{
    for (int i = 0; i < world->socket_count && socket->open; i++) {
        struct socket *other = &world->sockets[i];
        if (!other->open && other->followed_at == 0 && other->client == socket->client &&
            other->server == socket->server) {
            other->followed_at = socket->connects_at;
        }
    }
}

/* Did it come so late that the client had a new connection, and had asked there whether it had been
 * obeyed? Then nobody knows of what comes of it. */
static bool came_late(const struct socket *socket)
{
    return socket->followed_at != 0 && socket->arrived_at > socket->followed_at;
}

/* An ask came in after it had been undone. Either it is undone again, or it was still on its way
 * when the undo's connection was made: else the PING in front of that undo finds it executed. */
static void judge_late(struct world *world, const struct socket *socket, const struct order *order)
{
    struct undone *undone = undone_find(world, order->owner);
    if (undone != NULL) {
        undone->late = true;
        undone->redone = !undone->astray && socket->arrived_at < undone->connected_at;
        world->counts->late++;
        tell(world, "an ask that was undone comes late");
    }
}

/* Whoever has been told his place keeps it while he waits, with any owner and on any server: until
 * he was given the lock and did not notice in time, and stands at the end anew. */
static void judge_place(struct world *world, struct hand *hand, const struct socket *socket,
                        const struct order *order)
{
    double score = order->request.count > SCORE ? strtod(order->request.words[SCORE], NULL) : 0;
    if (order->request.count < SCORE || order->request.lengths[SCORE - 1] == 0 || !socket->open ||
        strcmp(order->owner, hand->granted) == 0) {
        return;   /* it does not want to line up now; or that was long ago */
    }
    if (hand->score > 0 && (score == 0 || score > hand->score)) {
        find(world, "client %d.%d has given up its place in line for lock%d", hand->client->number,
             hand->number, order->key);
    }
    hand->score = score;
}

static void judge_ask(struct world *world, struct server *server, const struct socket *socket,
                      const struct order *order, const struct scene *scene, const char *holder)
{
    const struct model_key *queue = server_key(world, server, order->key, "queue");
    struct hand *hand = hand_of(world, order->owner);
    int place = place_in_line(queue, order->owner);
    bool lines_up = !scene->in_line && place > 0;
    follow(world, socket);
    if (socket->given_up_at != 0 && socket->arrived_at > socket->given_up_at) {
        find(world, "client %d gave up a connection, and what it had asked there came in later",
             socket->client);
    }
    if ((strcmp(holder, order->owner) == 0 && strcmp(scene->holder, holder) != 0) || lines_up) {
        judge_late(world, socket, order);
        if (came_late(socket)) {
            undone_add(world, order->owner)->late = true;
        }
    }
    if (hand == NULL) {
        return;
    }
    judge_pace(world, hand, scene, place);
    judge_place(world, hand, socket, order);
    hand->asks_by = NEVER;
    hand->rests_until = 0;
    judge_first(world, hand, place == 1 && server->reply.bytes[0] != '-');
    hand->misled = hand->misled || socket->model.machine != MODEL_SERVER;
    if (holder[0] != 0 && strcmp(holder, order->owner) != 0 && server->reply.bytes[0] != '-') {
        const struct model_key *key = server_key(world, server, order->key, NULL);
        if (strcmp(hand->own, holder) != 0 && strncmp(holder + 4, order->owner + 4, 16) == 0 &&
            hand_of(world, holder) == NULL) {
            memcpy(hand->own, holder, sizeof hand->own);
            hand->own_at = world->now;
        }
        hand->refusals++;
        hand->refused_at = world->now;
        judge_pause(world, server, hand, key, place);
    }
    if (lines_up && !hand->lined_up &&
        strncmp(queue->members[queue->count - 1].bytes, order->owner, OWNER_LENGTH) != 0) {
        find(world, "client %d.%d came last, and is not last in line for lock%d",
             hand->client->number, hand->number, order->key);
    }
    if (lines_up && hand->lined_up && all_is_well(hand) &&
        strcmp(hand->ticket, order->owner) == 0) {
        find(world, "client %d.%d had lost its place in line for lock%d", hand->client->number,
             hand->number, order->key);
    }
    if (lines_up) {   /* an inbox that stood elsewhere costs a place once, and is replaced then; but
                         that is not tried for ever where it did not help */
        bool unheard = !is_heard(server, order->owner);
        bool strayed = hand->client->strays_until[server->number] > 0;
        bool counts = !unheard || (hand->unheard && !strayed);
        hand->lined_up = true;
        hand->unheard = unheard;
        (void)snprintf(hand->ticket, sizeof hand->ticket, "%s", counts ? order->owner : "");
    }
}

void judge_after(struct world *world, struct server *server, const struct socket *socket,
                 const struct order *order, const struct scene *scene)
{
    char holder[OWNER_LENGTH + 1];
    if (scene->place == NULL) {
        return;
    }
    holder_of(world, server, order->key, holder);
    if (strcmp(holder, scene->holder) != 0) {
        judge_change(world, server, socket, order, scene, holder);
    }
    if (order->command == COMMAND_ASK || order->command == COMMAND_SET) {
        judge_ask(world, server, socket, order, scene, holder);
    } else if (order->command == COMMAND_GIVE_BACK && server->reply.bytes[0] == ':') {
        undone_add(world, order->owner)->connected_at = socket->connects_at;
    }
    memcpy(scene->place->holder, holder, sizeof holder);
    judge_believers(world, server, order->key);
    judge_free(world, server, order->key);
}
