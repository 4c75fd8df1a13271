/* Lets a test read and change the server's keys directly. */
#ifndef SCRIPTED_KEYS_H
#define SCRIPTED_KEYS_H

#include "tests/harness/scripted/parts/world.h"

/* The server's clock, which a test may have set. It goes round, so that microseconds can still be
 * counted where the library's clock is close to its end. */
static inline int64_t address_now_us(const struct world *world, const struct fake_address *address)
{
    int64_t span = world->now + world->jump_ms + address->ahead_ms - WORLD_START;
    return WORLD_WALL_US + span % INT64_C(1000000000000) * 1000;
}

static inline int64_t server_now_us(const struct world *world)
{
    return address_now_us(world, &world->addresses[world->viewed]);
}

/* NULL: it is not there. */
static inline struct model_key *model_find(struct world *world, int database, const void *key,
                                           size_t length)
{
    return model_key_find(world->model, database, key, length, server_now_us(world));
}

static inline struct model_key *model_set(struct world *world, int database, const void *key,
                                          size_t length, const char *owner, int64_t expiry_ms)
{
    int64_t ends = dlocki_plus(server_now_us(world) / 1000, expiry_ms);
    return model_key_set(world->model, database, key, length, owner, strlen(owner), ends);
}

static inline struct model_key *world_find(struct world *world, const char *key)
{
    return model_find(world, world->database, key, strlen(key));
}

/* Somebody else takes a key, for so long. */
static inline void world_hold(struct world *world, const char *key, int64_t expiry_ms)
{
    model_set(world, world->database, key, strlen(key), "somebody else", expiry_ms);
}

static inline void world_delete(struct world *world, const char *key)
{
    struct model_key *one = world_find(world, key);
    if (one != NULL) {
        model_key_delete(world->model, one);
    }
}

/* Who holds a key? "" = nobody. */
static inline const char *world_holder(struct world *world, const char *key)
{
    struct model_key *one = world_find(world, key);
    return one == NULL ? "" : one->sorted ? "a sorted set" : one->bytes;
}

static inline int64_t world_lease(struct world *world, const char *key)
{
    struct model_key *one = world_find(world, key);
    return one != NULL ? one->ends - server_now_us(world) / 1000 : 0;
}

/* "queue" or "fence": is it such a key, which stands beside a lock? */
static inline bool key_is_helper(const struct model_key *key, const char *name)
{
    size_t length = strlen(name);
    const char *end = key->key + key->key_length;
    return (key->key_length > length + 2 && memcmp(end - length - 2, "}:", 2) == 0 &&
            memcmp(end - length, name, length) == 0) ||
           (key->key_length > length + 7 && memcmp(end - length - 7, ":dlock:", 7) == 0 &&
            memcmp(end - length, name, length) == 0);
}

/* The key that stands beside a lock; NULL: it is not there. */
static inline struct model_key *world_helper(struct world *world, const char *key, const char *name)
{
    char text[DLOCK_KEY_MAX + 32];
    bool tagged = dlocki_key_has_tag(key, strlen(key));
    (void)snprintf(text, sizeof text, tagged ? "%s:dlock:%s" : "{%s}:%s", key, name);
    return world_find(world, text);
}

/* Locks, in all databases. */
static inline int world_key_count(struct world *world)
{
    int count = 0;
    struct model_key *key = NULL;
    while ((key = model_key_next(world->model, key, server_now_us(world))) != NULL) {
        count += !key_is_helper(key, "queue") && !key_is_helper(key, "fence");
    }
    return count;
}

/* Places in line, for all locks in all databases. */
static inline int world_ticket_count(struct world *world)
{
    int count = 0;
    struct model_key *key = NULL;
    while ((key = model_key_next(world->model, key, server_now_us(world))) != NULL) {
        count += key->sorted && key_is_helper(key, "queue") ? (int)key->count : 0;
    }
    return count;
}

/* The ticket at a place in a lock's line, counted from 1; NULL: nobody is there. */
static inline const struct model_member *world_ticket(struct world *world, const char *key,
                                                      size_t place)
{
    const struct model_key *line = world_helper(world, key, "queue");
    return line != NULL && line->sorted && place >= 1 && place <= line->count
               ? &line->members[place - 1]
               : NULL;
}

/* What is known of a lock's fences; 0 = nothing. */
static inline uint64_t world_counter(struct world *world, const char *key)
{
    return (uint64_t)model_key_score(world_helper(world, key, "fence"), "f", 1, 0);
}

/* The lock that this owner holds may stay, as far as world_key_count is concerned. */
static inline void world_strike(struct world *world, const char *owner)
{
    struct model_key *key = model_key_next(world->model, NULL, server_now_us(world));
    while (key != NULL) {
        struct model_key *next = model_key_next(world->model, key, server_now_us(world));
        if (key->length > 0 && strcmp(key->bytes, owner) == 0) {
            model_key_delete(world->model, key);
        }
        key = next;
    }
}

/* All data is lost. */
static inline void world_flush(struct world *world)
{
    struct model_key *key;
    while ((key = model_key_next(world->model, NULL, INT64_MIN)) != NULL) {
        model_key_delete(world->model, key);
    }
}

static inline struct model_switches *world_switches(struct world *world)
{
    return model_switches(world->model);
}

/* How many inboxes are subscribed, as far as the server knows? */
static inline int world_inbox_count(const struct world *world)
{
    int count = 0;
    for (int i = 0; i < world->socket_count; i++) {
        count += world->sockets[i].alive && !world->sockets[i].hung_up &&
                 world->sockets[i].client.channel_count > 0;
    }
    return count;
}

#endif /* SCRIPTED_KEYS_H */
