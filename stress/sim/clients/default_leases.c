/* See default_leases.h. The rules for these locks are in checks/renewal.c. */
#include "stress/sim/clients/default_leases.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/checks/witness.h"
#include "stress/sim/faults/nemesis.h"
#include "stress/sim/world/kernel.h"
#include "stress/sim/world/world.h"

/* A life's calm, and a quorum's abstain_ms, allow for leases of a certain length only. */
static bool fits_life(int scale_ms)
{
    return LONGEST * scale_ms >= DLOCK_DEFAULT_EXPIRY_MS;
}

/* Any other harmful fault could keep the message of a break from the holder. */
void default_leases_begin(struct world *world, int scale_ms)
{
    bool has_own_faults = world->names.move || world->hot.stands || world->service.stands ||
                          world->has_passwords || world->one_fault.stands;
    world->only_breaks = world->is_allowed[FAULT_BREAK] && world->strict_at > 0 &&
                         !has_own_faults && fits_life(scale_ms) && world->seed % 13 == 3;
    if (!world->only_breaks) {
        return;
    }

    for (int i = 0; i < FAULT_COUNT; i++) {
        if (!is_gentle(i)) {
            world->pace_us[i] = 0;
            world->strikes_at[i] = NEVER;
        }
    }
    world->pace_us[FAULT_BREAK] = world->calm_at / 4;
    world->strikes_at[FAULT_BREAK] = pick(world, world->calm_at);
}

void default_lease_draw(struct hand *hand)
{
    const struct client *client = hand->client;
    struct world *world = client->world;
    hand->names_no_lease =
        fits_life(client->expiry_scale_ms) && can_renew(client) && one_in(world, 3);
    if (hand->names_no_lease) {
        hand->options.expiry_ms = DLOCK_DEFAULT_EXPIRY_MS;
        hand->options.auto_renew = true;
        hand->options.margin_ms = least(hand->options.margin_ms, DLOCK_DEFAULT_EXPIRY_MS / 4);
        hand->options.max_hold_ms = hand->options.max_hold_ms > 0 ? 3 * DLOCK_DEFAULT_EXPIRY_MS : 0;
    }
}

int64_t longest_lease_ms(const struct hand *hand)
{
    const bool has_reserve = hand->names_no_lease && may_see_replicas(hand->client);
    return hand->options.expiry_ms + (has_reserve ? RESERVE_MS : 0);
}

dlock_options call_options(const struct hand *hand)
{
    dlock_options options = hand->options;
    if (hand->names_no_lease) {
        options.expiry_ms = 0;
        options.auto_renew = false;
    }
    return options;
}

/* The holder may have no inbox yet, and so miss the message. */
static void early_break_aim(const struct hand *hand)
{
    struct world *world = hand->client->world;
    struct client *breaker = &world->clients[pick(world, world->client_count)];
    if (breaker->alive && breaker != hand->client) {
        tell(world, "fault: break, client %d", breaker->number);
        world->counts->faults[FAULT_BREAK]++;
        breaker->breaks = hand->key + 1;
        breaker->waits_until = least(breaker->waits_until, world->now);
    }
}

void default_lease_hold(struct hand *hand)
{
    struct world *world = hand->client->world;
    struct default_counts *counts = &world->counts->defaults;
    if (!hand->names_no_lease) {
        return;
    }

    counts->locks++;
    counts->blocking += hand->client->blocks;
    counts->several += hand->asks == ASKS_SEVERAL;
    counts->adopted += hand->asks == ASKS_ADOPTION;
    if (world->strikes_at[FAULT_BREAK] < NEVER && one_in(world, 2)) {
        early_break_aim(hand);
    }
}

void default_renewal_end(struct hand *hand)
{
    if (hand->names_no_lease && hand->options.auto_renew) {
        hand->options.auto_renew = false;
        hand->renews = false;
        hand->expires_by = most(lock_safe_until(hand), hand->client->world->now);
        hand->given_up_at = hand->client->world->now;
    }
}

bool default_lease_abandon(struct hand *hand)
{
    struct world *world = hand->client->world;
    bool is_renewed = hand->names_no_lease && hand->options.auto_renew;
    if (!is_renewed || !dlock_is_acquired(hand->lock) || !one_in(world, 16)) {
        return false;
    }

    tell(world, "client %d.%d: release with an invalid delay", hand->client->number, hand->number);
    default_renewal_end(hand);
    judge_forgotten(hand);
    if (dlock_release_after(hand->lock, 0) || dlock_why(hand->lock)->code != DLOCK_ARGUMENT) {
        find(world, "client %d.%d may delay a release by 0 ms", hand->client->number, hand->number);
    }
    world->counts->defaults.failed_delays++;
    return true;
}
