#include "stress/shared/workers/targets.h"

enum {
    SLOW_ONE_IN = 4,
    GATHER_LEASES = 2,
    GATHER_MAX_MS = 2000,
    WAIT_MARGIN_MS = 350   /* the server's clock may have been set back during a wait */
};

static bool is_target(const struct work *work, int key)
{
    return key % 2 == 1 || work->keys == 1;
}

bool target_is_slow(const struct work *work, int key)
{
    return work->mixed && (key % SLOW_ONE_IN == 1 || is_long_key(work->traits, key));
}

void targets_gather(const struct work *work, bool renews)
{
    int64_t span_ms = GATHER_LEASES * work->expiry_ms;
    span_ms = span_ms < GATHER_MAX_MS ? span_ms : GATHER_MAX_MS;
    atomic_store(&work->witness->stay_renews, renews);
    atomic_store(&work->witness->stay_until, now_us() + span_ms * 1000);
}

bool target_is_gathered(const struct work *work, int key)
{
    return is_target(work, key) && now_us() < atomic_load(&work->witness->stay_until);
}

bool target_is_contested(const struct work *work, int key)
{
    int64_t soon = now_us() + work->expiry_ms * 1000 / 2;
    bool is_held = false;
    bool is_wanted = false;

    for (int process = 0; process < work->processes; process++) {
        const struct place *place = &work->witness->places[process];
        bool waits = atomic_load(&place->where) == WAITING && atomic_load(&place->key) == key;
        is_wanted = is_wanted || waits;
        is_held = is_held || witness_conflict(work->witness, key, process, SEAT_ALONE) > soon;
    }
    return is_held && is_wanted;
}

bool target_is_overdue(const struct work *work, int holder)
{
    const struct place *places = work->witness->places;
    int64_t long_ago = now_us() - (LONG_WAIT_MS + WAIT_MARGIN_MS) * INT64_C(1000);

    for (int process = 0; process < work->processes; process++) {
        int where = atomic_load(&places[process].where);
        int64_t since = atomic_load(&places[process].since);
        bool has_waited = where == WAITING && since < long_ago;
        bool has_taken_over = where == HOLDING && since > atomic_load(&places[holder].since);
        if (atomic_load(&places[process].key) == LONG_KEY && (has_waited || has_taken_over)) {
            return true;
        }
    }
    return false;
}

/* The lease of the long key outlasts most faults, so its holder alone would prove little. */
int targets_find(const struct work *work, int first)
{
    for (int i = 0; i < work->keys; i++) {
        int key = (first + i) % work->keys;
        if (is_target(work, key) && !is_long_key(work->traits, key) &&
            target_is_contested(work, key)) {
            return key;
        }
    }
    return -1;
}
