/* Puts bytes on a connection, with the time at which they arrive. */
#ifndef SCRIPTED_TRANSIT_H
#define SCRIPTED_TRANSIT_H

#include "tests/harness/scripted/parts/world.h"

static inline void world_carry(struct stream *stream, const void *bytes, size_t count, int64_t due)
{
    assert_int_equal(stream_put(stream, bytes, count, due), count);
}

/* When bytes arrive that are sent on this connection now. */
static inline int64_t socket_due(const struct world *world, const struct fake_socket *socket)
{
    return world->now + world->latency_ms + socket->address->latency_ms;
}

/* When more arrives; DLOCKI_NEVER: nothing is on its way. */
static inline int64_t world_brings(const struct world *world, const struct stream *stream)
{
    return stream_next(stream, stream_arrived(stream, world->now));
}

#endif /* SCRIPTED_TRANSIT_H */
