#include "stress/mutex/plan.h"

/* After its first reply, a process may still be subscribing. */
enum { CONNECTING_US = 100000 };

/* The keys of all calls and holds that touch this time, from the note `first` to the next death. */
static uint64_t keys_used(const struct tape *tape, uint32_t first, int64_t from, int64_t to)
{
    uint32_t count = atomic_load(&tape->count);
    uint64_t keys = 0;
    for (uint32_t i = first; i < count && tape->notes[i].kind != NOTE_DIED; i++) {
        const struct note *note = &tape->notes[i];
        bool goes_on = note->kind != NOTE_LEFT && note->kind != NOTE_REFUSED;
        int64_t next_at = i + 1 < count ? note[1].at : to;
        if (note->at > to) {
            break;
        }
        if ((goes_on ? next_at : note->at) >= from) {
            keys |= UINT64_C(1) << note->key;
        }
    }
    return keys;
}

/* A process connects from its birth until it has the first reply, which gives the note after its
 * first NOTE_ASKED. */
uint64_t plan_keys_at_risk(const struct tape *tape, int64_t warned_at, int64_t promoted_at)
{
    uint32_t count = atomic_load(&tape->count);
    uint64_t keys = 0;
    for (uint32_t first = 0; first + 1 < count; first++) {
        const struct note *death = first > 0 ? &tape->notes[first - 1] : NULL;
        int64_t connected_at = tape->notes[first + 1].at + CONNECTING_US;
        if ((death == NULL || (death->kind == NOTE_DIED && death->at <= promoted_at)) &&
            connected_at >= warned_at) {
            int64_t to = connected_at > promoted_at ? connected_at : promoted_at;
            keys |= keys_used(tape, first, warned_at, to);
        }
    }
    return keys;
}
