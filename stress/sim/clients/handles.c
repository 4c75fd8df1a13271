/* What programs do to their handles: move them, drop them, and use copies that are stale. */
#include "stress/sim/clients/client.h"
#include "stress/sim/clients/handles.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/world/world.h"

#include <string.h>

enum { FREED_BYTE = 0xdd };

static bool has_timer(const struct hand *hand)
{
    return hand->options.on_lost != NULL || hand->options.auto_renew;
}

void handle_move(struct hand *hand, dlock_lock *to)
{
    struct world *world = hand->client->world;
    dlock_lock *from = hand->lock;
    int64_t remaining_ms = dlock_remaining_ms(from);
    uint64_t fence = dlock_fence(from);
    if (to == from) {
        return;
    }
    tell(world, "client %d.%d: move", hand->client->number, hand->number);
    if (hand->options.on_lost == NULL && one_in(world, 2)) {
        *to = *from;
    } else if (!dlock_move(to, from) || lock_state(from) != STATE_UNUSED) {
        find(world, "client %d.%d cannot move its handle", hand->client->number, hand->number);
    }
    memset(from, FREED_BYTE, sizeof *from);
    hand->lock = to;
    world->counts->moved++;
    if (dlock_remaining_ms(to) != remaining_ms || dlock_fence(to) != fence) {
        find(world, "client %d.%d has moved its handle, and the lock has changed",
             hand->client->number, hand->number);
    }
}

/* A stale copy holds nothing, and its calls do not affect the lock that the hand has now. */
static void stale_copy_use(struct hand *hand)
{
    struct world *world = hand->client->world;
    dlock_lock copy = hand->stale;
    enum state state = lock_state(hand->lock);
    bool works = dlock_is_acquired(&copy) ||
                 (one_in(world, 2) ? dlock_release_start(&copy, NULL, NULL)
                                   : dlock_extend_start(&copy, 0, hand_told, hand));
    int code = dlock_why(&copy)->code;
    *(hand->stale_of != NULL ? &world->counts->stale : &world->counts->outlived) += 1;
    if (works || code != (hand->stale_of != NULL ? DLOCK_LOST : DLOCK_ARGUMENT) ||
        lock_state(hand->lock) != state) {
        find(world, "client %d.%d uses a stale copy of its handle, and gets: %s",
             hand->client->number, hand->number, dlock_code_text(code));
    }
}

void handle_shuffle(struct hand *hand)
{
    struct world *world = hand->client->world;
    dlock_lock *usual = &hand->client->locks[hand->number];
    if (one_in(world, 4)) {
        handle_move(hand, hand->lock == usual ? &hand->elsewhere : usual);
    }
    if (hand->has_stale && one_in(world, 4)) {
        stale_copy_use(hand);
    }
}

void handle_released(struct hand *hand)
{
    hand->stale = hand->copy;
    hand->stale_of = hand_factory(hand);
    hand->has_stale = true;
}

void handles_outlive(struct client *client, const dlock_factory *closed)
{
    for (int i = 0; i < client->hand_count; i++) {
        struct hand *hand = &client->hands[i];
        if (hand->doing == HOLDING && hand_factory(hand) == closed) {
            handle_released(hand);
        }
        hand->stale_of = hand->stale_of != closed ? hand->stale_of : NULL;
        hand->dropped_until = 0;
    }
}

void handles_lapse(struct client *client)
{
    for (int i = 0; i < client->hand_count; i++) {
        struct hand *hand = &client->hands[i];
        if (!has_timer(hand) && lock_state(hand->lock) == STATE_HELD &&
            lock_safe_until(hand) <= client->world->now) {
            judge_forgotten(hand);
        }
    }
}

/* With on_lost the handle must stay, and with auto_renew the lock would never end. */
bool handle_drop(struct hand *hand)
{
    struct world *world = hand->client->world;
    if (has_timer(hand) || !one_in(world, 2)) {
        return false;
    }
    tell(world, "client %d.%d: drop", hand->client->number, hand->number);
    judge_forgotten(hand);
    hand->dropped = *hand->lock;
    hand->dropped_until = lock_valid_until(hand) > 0 ? lock_safe_until(hand) : 0;
    hand->dropped_fence = dlock_fence(hand->lock);
    memset(hand->lock, 0, sizeof *hand->lock);
    world->counts->dropped++;
    return true;
}

/* The library cannot tell a dropped handle from one that is kept, so the judge keeps a copy. */
void judge_dropped(struct hand *hand)
{
    struct world *world = hand->client->world;
    enum state state = lock_state(&hand->dropped);
    if (hand->dropped_until == 0 || state == STATE_HELD) {
        return;
    }
    if (state != STATE_RELEASED) {   /* it is found lost, or the factory is being closed */
        hand->dropped_fence = 0;
        return;
    }
    if (world->now < hand->dropped_until) {
        find(world, "client %d reuses the record of a lock that has not expired",
             hand->client->number);
    } else if (hand->dropped_fence != 0 && dlock_fence(&hand->dropped) != hand->dropped_fence &&
               world->pace_us[FAULT_BREAK] == 0) {
        find(world, "client %d.%d has lost its fence with its record", hand->client->number,
             hand->number);
    }
    world->counts->reclaimed++;
    hand->dropped_until = 0;
}
