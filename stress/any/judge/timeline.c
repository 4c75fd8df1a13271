#include "stress/any/judge/timeline.h"

#include "tests/harness/proxy/relay.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A worker that polls or logs without a pause must not fill the memory. Without the traffic the
 * judge can prove less, but nothing false. */
enum { TRAFFIC_MAX = 100000 };

void timeline_restart(struct timeline *timeline)
{
    timeline->count = 0;
    timeline->lacks_traffic = false;
    timeline->names_old_key = false;
    timeline->began = relay_clock_us();
}

void timeline_free(struct timeline *timeline)
{
    free(timeline->events);
    *timeline = (struct timeline){0};
}

int64_t timeline_now(const struct timeline *timeline)
{
    return relay_clock_us() - timeline->began;
}

static bool make_room(struct timeline *timeline)
{
    if (timeline->count < timeline->room) {
        return true;
    }
    size_t room = 2 * timeline->room + 256;
    struct event *events = realloc(timeline->events, room * sizeof *events);
    if (events == NULL) {
        return timeline_end(timeline, END_FATAL, "out of memory");
    }
    timeline->events = events;
    timeline->room = room;
    return true;
}

/* Texts come from workers and servers, and go to a terminal. */
static void make_printable(char *text)
{
    char *end = text;
    for (; *text != '\0'; text++) {
        unsigned char byte = (unsigned char)*text;
        *text = isprint(byte) ? *text : isspace(byte) ? ' ' : '?';
        end = *text != ' ' ? text + 1 : end;
    }
    *end = '\0';
}

struct event *timeline_add(struct timeline *timeline, enum event_kind kind, int worker,
                           const char *format, ...)
{
    static struct event dropped;
    bool traffic = kind == PROXY_FORWARDED || kind == PROXY_PASSED || kind == SERVER_RAN ||
                   kind == SERVER_REPLIED || kind == SERVER_EXPIRED || kind == WORKER_LOGGED;
    if ((traffic && timeline->count >= TRAFFIC_MAX) || !make_room(timeline)) {
        timeline->lacks_traffic = true;
        return &dropped;
    }
    struct event *event = &timeline->events[timeline->count++];
    *event = (struct event){timeline_now(timeline), kind, worker, .routine = traffic};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(event->text, sizeof event->text, format, arguments);
    va_end(arguments);
    make_printable(event->text);
    return event;
}

struct event *timeline_add_at(struct timeline *timeline, enum event_kind kind, int worker,
                              int server, const char *format, ...)
{
    char text[TEXT_MAX];
    int length = timeline->servers > 1 ? snprintf(text, sizeof text, "#%d ", server + 1) : 0;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text + length, sizeof text - (size_t)length, format, arguments);
    va_end(arguments);
    struct event *event = timeline_add(timeline, kind, worker, "%s", text);
    event->server = server;
    return event;
}

void timeline_put_before_reply(struct timeline *timeline, int worker, int64_t sent)
{
    if (timeline->lacks_traffic) {
        return;
    }

    struct event *last = &timeline->events[timeline->count - 1];
    struct event moved = *last;
    for (struct event *each = last; each > timeline->events && each[-1].time >= sent;) {
        if ((--each)->server != moved.server) {
            continue;
        }
        if (each->kind == SERVER_RAN || each->kind == SERVER_EXPIRED) {
            return;   /* the server's own order is exact */
        }
        if (each->kind == SERVER_REPLIED && each->worker == worker) {
            moved.time = each->time;
            memmove(each + 1, each, (size_t)(last - each) * sizeof *each);
            *each = moved;
            return;
        }
    }
}

bool timeline_end(struct timeline *timeline, enum ending ending, const char *format, ...)
{
    if (timeline->ending == END_COMPLETE) {
        timeline->ending = ending;
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(timeline->why, sizeof timeline->why, format, arguments);
        va_end(arguments);
        make_printable(timeline->why);
    }
    return false;
}
