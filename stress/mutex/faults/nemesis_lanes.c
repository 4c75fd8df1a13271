/* What all lanes of the nemesis do: draw times, note a fault, and pause after it. */
#include "stress/mutex/faults/nemesis_lanes.h"

#include <stdarg.h>
#include <time.h>

void give_up(struct nemesis *nemesis, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (nemesis->trouble[0] == '\0') {
        vsnprintf(nemesis->trouble, sizeof nemesis->trouble, format, arguments);
    }
    va_end(arguments);
}

int64_t between(struct lane *lane, int64_t least, int64_t most)
{
    return least + (int64_t)draw(&lane->dice, (uint64_t)(most > least ? most - least : 0) + 1);
}

int64_t leases(const struct nemesis *nemesis, struct lane *lane, int64_t least, int64_t most)
{
    return between(lane, least, most) * nemesis->options.expiry_ms * 10;
}

int64_t mostly_short(struct lane *lane, int64_t least, int64_t most)
{
    bool any = draw(&lane->dice, LONG_ONE_IN) == 0;
    return between(lane, least, any ? most : least + (most - least) / 10);
}

int64_t server_stall_us(const struct nemesis *nemesis, struct lane *lane)
{
    return SHORT_MS * INT64_C(1000) +
           mostly_short(lane, 0, SERVER_STOP_MAX) * nemesis->options.expiry_ms * 10;
}

void rest_us(long span)
{
    struct timespec pause = {0, span * 1000};
    nanosleep(&pause, NULL);
}

void put_down(struct nemesis *nemesis, const struct lane *lane, int process, int64_t to)
{
    const struct fault_note note = {.from = lane->from,
                                    .to = to,
                                    .fault = lane->wanted,
                                    .process = process,
                                    .unfinished = lane->unfinished,
                                    .contested = lane->target >= 0};
    if (process != NOT_DONE) {
        fault_tape_append(nemesis->options.tape, &note);
    }
}

/* The workers must run between faults, or the faults would hit nothing. */
static int64_t pause_us(const struct nemesis *nemesis, struct lane *lane, int64_t lasted)
{
    switch (lane - nemesis->lanes) {
    case LANE_KILLS:   /* a key may be blocked for a lease */
        return (between(lane, PAUSE_MIN_MS, PAUSE_MAX_MS) + nemesis->options.expiry_ms) * 1000;
    case LANE_SERVER:
    case LANE_PROXY:
        return between(lane, PAUSE_MIN_MS, PAUSE_MAX_MS) * 1000 + RECOVERY * lasted + lane->lingers;
    case LANE_HOLDERS:
    case LANE_WAITERS:
    case LANE_REPLIES:
        return between(lane, PAUSE_MIN_MS, SHORT_PAUSE_MAX_MS) * 1000;
    default:
        return between(lane, PAUSE_MIN_MS, lane->staged ? SHORT_PAUSE_MAX_MS : PAUSE_MAX_MS) * 1000;
    }
}

void finish(struct nemesis *nemesis, struct lane *lane, int process)
{
    int64_t now = now_us();
    put_down(nemesis, lane, process, now + lane->lingers);
    lane->active = false;
    lane->wanted = -1;
    lane->next = now + pause_us(nemesis, lane, now - lane->from);
    lane->staged = lane->unfinished = false;
    lane->gathered = 0;
    lane->target = -1;
}
