/* Reads from a server's keys who holds a lock and who waits for it.
 * docs/contributing/protocol.md describes the keys. Nothing here uses the library's
 * own reading of them. */
#include "stress/sim/checks/holders.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

#include <stdlib.h>
#include <string.h>

#define SHARED_PREFIX "dl1-0000000000000000"

enum { SEAT_BASE = 1048576 };

/* -------------------------------------------------------------------------------------- holders */

/* The longest lease comes first. */
static void sharers_read(struct world *world, struct server *server, int lock,
                         struct holders *holders)
{
    const struct model_key *set = server_key(world, server, lock, "fence");
    double clock = (double)server_clock(server, world->now);
    for (size_t i = 0; set != NULL && i < set->count && -set->members[i].score > clock; i++) {
        const char *owner = set->members[i].bytes;
        double seat = model_key_score(set, owner + 4, OWNER_LENGTH - 4, -SEAT_BASE - 1);
        struct holder *holder = &holders->all[holders->count];
        if (holders->count == CROWD) {
            find(world, "lock%d has more than %d holders", lock, CROWD);
            return;
        }
        holders->count++;
        *holder = (struct holder){.seat = (int)seat + SEAT_BASE,
                                  .ends_us = (int64_t)-set->members[i].score};
        memcpy(holder->owner, owner, OWNER_LENGTH);
    }
}

void holders_read(struct world *world, struct server *server, int lock, struct holders *holders)
{
    const struct model_key *key = server_key(world, server, lock, NULL);
    memset(holders, 0, offsetof(struct holders, all));
    if (key == NULL) {
        return;
    }
    holders->ends_us = key->ends == MODEL_NEVER ? NEVER : (key->ends + 1) * MS;
    if (strncmp(key->bytes, SHARED_PREFIX, strlen(SHARED_PREFIX)) == 0) {
        holders->shared = true;
        holders->fence = strtoull(key->bytes + strlen(SHARED_PREFIX), NULL, 10);
        sharers_read(world, server, lock, holders);
    } else {
        holders->all[holders->count++] = (struct holder){.ends_us = holders->ends_us};
        memcpy(holders->all[0].owner, key->bytes, (size_t)least((long)key->length, OWNER_LENGTH));
    }
}

const struct holder *holder_find(const struct holders *holders, const char *owner)
{
    for (int i = 0; i < holders->count; i++) {
        if (strcmp(holders->all[i].owner, owner) == 0) {
            return &holders->all[i];
        }
    }
    return NULL;
}

bool share_ends_now(struct world *world, struct server *server, int lock, const char *owner)
{
    const struct model_key *set = server_key(world, server, lock, "fence");
    int64_t ends_us = (int64_t)-model_key_score(set, owner, strlen(owner), 0);
    return ends_us == server_clock(server, world->now);
}

int64_t kept_until(struct world *world, struct server *server, int lock, const char *owner)
{
    struct holders holders;
    const struct holder *holder;
    holders_read(world, server, lock, &holders);
    holder = holder_find(&holders, owner);
    return holder != NULL ? server_true_time(world, server, least(holder->ends_us, holders.ends_us))
                          : 0;
}

int64_t holders_fit_at(const struct holders *holders, int limit)
{
    if (!holders->shared || limit == 1) {
        return holders->ends_us;
    }
    return holders->count < limit ? 0 : holders->all[limit - 1].ends_us;
}

uint64_t fence_stored(struct world *world, struct server *server, int lock)
{
    return (uint64_t)model_key_score(server_key(world, server, lock, "fence"), "f", 1, 0);
}

/* -------------------------------------------------------------------------------------- waiters */

int place_in_line(const struct model_key *queue, const char *owner)
{
    for (size_t i = 0; queue != NULL && queue->sorted && i < queue->count; i++) {
        if (strncmp(queue->members[i].bytes, owner, OWNER_LENGTH) == 0) {
            return (int)i + 1;
        }
    }
    return 0;
}

bool is_heard(struct server *server, const char *owner)
{
    char inbox[] = "dlock:0123456789abcdef";
    memcpy(inbox + 6, owner + 4, 16);
    return model_subscribers(server->model, inbox, strlen(inbox)) > 0;
}

/* Inserts by score, then by owner, as the server sorts. */
static void line_add(struct line *line, const char *owner, int limit, double score)
{
    int at = line->count;
    if (at == CROWD) {
        return;
    }
    while (at > 0 && (line->all[at - 1].score > score ||
                      (line->all[at - 1].score == score &&
                       strncmp(line->all[at - 1].owner, owner, OWNER_LENGTH) > 0))) {
        line->all[at] = line->all[at - 1];
        at--;
    }
    line->all[at] = (struct waiter){.limit = limit, .score = score};
    memcpy(line->all[at].owner, owner, OWNER_LENGTH);
    line->count++;
}

static int ticket_limit(const char *kind)
{
    int limit = kind[0] == 's' && kind[1] >= '0' ? atoi(kind + 1) : UNLIMITED;
    return kind[0] == 's' ? limit : 1;
}

/* A sharer that sends the score of an earlier ticket gets that place back before anything else. At
 * a free lock that is the script's first write, which a server without memory rejects. */
void line_read(struct server *server, const struct model_key *queue, const struct order *order,
               bool is_free, struct line *line)
{
    bool is_rejected = is_free && model_switches(server->model)->out_of_memory;
    double own = order->limit > 1 && order->score > 0 && !is_rejected ? order->score : LAST_SCORE;
    line->count = 0;
    for (size_t i = 0; queue != NULL && queue->sorted && i < queue->count; i++) {
        const struct model_member *ticket = &queue->members[i];
        if (ticket->length <= OWNER_LENGTH) {
            continue;   /* litter */
        }

        bool is_own = strncmp(ticket->bytes, order->owner, OWNER_LENGTH) == 0;
        if (is_own && order->command != COMMAND_STEP_OUT) {   /* that may serve its own ticket */
            own = ticket->score < own ? ticket->score : own;
        } else if (is_heard(server, ticket->bytes)) {
            line_add(line, ticket->bytes, ticket_limit(strrchr(ticket->bytes, ' ') + 1),
                     ticket->score);
        }
    }
    if (order->command == COMMAND_ASK) {
        line_add(line, order->owner, order->limit, own);
    }
}
