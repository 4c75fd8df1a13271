/* A waiter remembers the lease that it saw. In some lives, clients often make the lock due much
 * sooner: by a short delayed release, or by a short lease that follows a long one and expires. */
#include "stress/sim/clients/short_leases.h"
#include "stress/sim/world/quorum.h"
#include "stress/sim/world/world.h"

enum {
    SPAN_MS = 500,
    HOT_SPAN_MS = 50,   /* the key has to serve many more callers than that */
    LEASE_TRIPS = 8     /* a lease has to outlast its grant and a confirmation */
};

/* The seed decides, so that the other lives draw nothing for it. A long stall at a hot key would
 * outlast a short lease, and so cost a connection. */
bool has_short_leases(const struct world *world)
{
    bool is_chosen = world->seed % 11 >= 4 && world->seed % 11 < 8;
    return is_chosen && world->clients[0].expiry_scale_ms >= SPAN_MS &&
           world->hot.stalls.most_us <= HARMLESS_STALL_US;
}

int64_t short_span_ms(struct world *world)
{
    return between(world, 1, world->hot.stands ? HOT_SPAN_MS : SPAN_MS);
}

void short_lease_draw(struct hand *hand)
{
    struct world *world = hand->client->world;
    hand->has_short_lease = has_short_leases(world) && !hand->options.auto_renew &&
                            one_in(world, world->hot.stands ? 16 : 3);
    if (hand->has_short_lease) {
        int64_t least_ms =
            QUICK_MS + (LEASE_TRIPS * longest_trip_us(world) + world->hot.hold_us) / MS;
        hand->options.expiry_ms = least_ms + short_span_ms(world);
    }
}

bool short_lease_expires(const struct hand *hand)
{
    struct world *world = hand->client->world;
    bool must_stay_free = world->hot.stands && hand->key != HOT_KEY;
    return hand->has_short_lease && !must_stay_free && one_in(world, 2);
}
