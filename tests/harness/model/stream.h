/* Bytes on their way in one direction of a simulated connection, in order. Each mark says up to
 * where they arrive at a time; in which unit it is counted is the caller's business. */
#ifndef STREAM_H
#define STREAM_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { STREAM_ROOM = 81920, STREAM_MARKS = 4096 };

#define STREAM_NEVER INT64_MAX

struct stream {
    size_t from;
    size_t to;
    int mark_first;
    int mark_count;
    struct {
        size_t end;
        int64_t due;
    } marks[STREAM_MARKS];
    unsigned char bytes[STREAM_ROOM];
};

static inline void stream_clear(struct stream *stream)
{
    stream->from = 0;
    stream->to = 0;
    stream->mark_first = 0;
    stream->mark_count = 0;
}

/* How many more bytes fit? */
static inline size_t stream_room(const struct stream *stream)
{
    return STREAM_ROOM - (stream->to - stream->from);
}

/* When the last of them arrives; 0: there are none. */
static inline int64_t stream_last(const struct stream *stream)
{
    return stream->mark_count > 0 ? stream->marks[stream->mark_first + stream->mark_count - 1].due
                                  : 0;
}

/* Moves everything to the front, so that there is room behind it. */
static inline void stream_pack(struct stream *stream)
{
    size_t gone = stream->from;
    memmove(stream->bytes, stream->bytes + gone, stream->to - gone);
    memmove(stream->marks, stream->marks + stream->mark_first,
            (size_t)stream->mark_count * sizeof stream->marks[0]);
    for (int i = 0; i < stream->mark_count; i++) {
        stream->marks[i].end -= gone;
    }
    stream->from = 0;
    stream->to -= gone;
    stream->mark_first = 0;
}

/* They never arrive ahead of what was sent before. How many bytes were taken? */
static inline size_t stream_put(struct stream *stream, const void *bytes, size_t count, int64_t due)
{
    int next;
    if (count > STREAM_ROOM - stream->to ||
        stream->mark_first + stream->mark_count == STREAM_MARKS) {
        stream_pack(stream);
    }
    count = count < STREAM_ROOM - stream->to ? count : STREAM_ROOM - stream->to;
    if (count == 0) {
        return 0;
    }
    memcpy(stream->bytes + stream->to, bytes, count);
    stream->to += count;
    next = stream->mark_first + stream->mark_count;
    if (stream->mark_count > 0 &&
        (due <= stream_last(stream) || stream->mark_count == STREAM_MARKS)) {
        stream->marks[next - 1].end = stream->to;
    } else {
        stream->marks[next].end = stream->to;
        stream->marks[next].due = due;
        stream->mark_count++;
    }
    return count;
}

/* How many bytes can be read? */
static inline size_t stream_arrived(const struct stream *stream, int64_t now)
{
    size_t end = stream->from;
    for (int i = 0; i < stream->mark_count && stream->marks[stream->mark_first + i].due <= now;
         i++) {
        end = stream->marks[stream->mark_first + i].end;
    }
    return end - stream->from;
}

/* When will there be more than so many? */
static inline int64_t stream_next(const struct stream *stream, size_t beyond)
{
    for (int i = 0; i < stream->mark_count; i++) {
        if (stream->marks[stream->mark_first + i].end - stream->from > beyond) {
            return stream->marks[stream->mark_first + i].due;
        }
    }
    return STREAM_NEVER;
}

static inline void stream_take(struct stream *stream, size_t count)
{
    stream->from += count;
    while (stream->mark_count > 0 && stream->marks[stream->mark_first].end <= stream->from) {
        stream->mark_first++;
        stream->mark_count--;
    }
    if (stream->mark_count == 0) {
        stream_clear(stream);
    }
}

/* What has not arrived yet never will. */
static inline void stream_cut(struct stream *stream, int64_t now)
{
    stream->to = stream->from + stream_arrived(stream, now);
    while (stream->mark_count > 0 && stream_last(stream) > now) {
        stream->mark_count--;
    }
}

#endif /* STREAM_H */
