/* A waiter asks again in time, and not too often. */
#include "stress/sim/checks/retries.h"
#include "stress/sim/checks/holders.h"
#include "stress/sim/checks/judge.h"
#include "stress/sim/checks/sleeper.h"
#include "stress/sim/world/server.h"
#include "stress/sim/world/world.h"

enum {
    STAGGER_US = 20000,      /* a later ask for each place in line                           */
    POLL_US = 250000,
    TROUBLED_US = 2000000,   /* the same for who remembers that he could not connect         */
    REASK_US = 30000000,
    LOOK_US = 2500000,       /* nobody in line relies on being told                          */
    LOOKS_US = 10000000      /* which may be used up at once: all look when an inbox is new  */
};

void judge_wait_begins(struct hand *hand)
{
    hand->asks_by = NEVER;
    hand->rests_until = 0;
    hand->served_at = NEVER;
    hand->looked_until = 0;
    hand->score = 0;
    hand->own[0] = 0;
    hand->lined_up = false;
    hand->arrival = 0;
    hand->stepped_out = false;
    judge_first(hand->client->world, hand, false);
}

/* When is it to ask again at the latest? "When the holder's lease must have ended, at the latest
 * after its own expiry or 30 s, and a little later for each place in line"; at a pace of its own if
 * it has one, or if the holder tells nobody; at once when it can stand in line; and there every
 * few seconds, whatever else. */
void judge_pause(struct world *world, struct server *server, struct hand *hand,
                 const struct holders *holders, int place, bool heard)
{
    const dlock_options *options = &hand->options;
    bool counts = options->retry_count > 0 || (options->retry_count == 0 && options->wait_ms == 0);
    bool shares = holders->shared && holders->count > 0 && hand->limit > 1;
    bool foreign = !holders->shared && holders->all[0].owner[0] != 'd';
    int64_t ends_us = shares ? holders->all[holders->count - 1].ends_us : holders->ends_us;
    int64_t lease_us = ends_us + MS - server_clock(server, world->now);
    int64_t slack_us = 20 * MS + 40 * server->latency_us + far_trips_us(world, 5);
    slack_us += world->hot.stalls.most_us;   /* a step-out delays an ask by a measured round trip */
    int64_t pause = least(options->expiry_ms * MS, REASK_US);
    /* With one attempt, dlock_acquire_all looks at a busy key again after a pause of its own. */
    bool looks_again =
        hand->asks == ASKS_SEVERAL && options->retry_count == 0 && options->wait_ms == 0;
    bool wants_place = !options->no_queue && !looks_again && !hand->stepped_out;
    if (wants_place && place == 0) {
        hand->asks_by = world->now + slack_us;
        return;
    }
    if (options->retry_delay_ms > 0 && !looks_again) {
        pause = options->retry_delay_ms * MS;
    } else if (counts || place == 0 || foreign || !heard) {
        pause = world->strict_at == 0 ? POLL_US : TROUBLED_US;
    } else {
        hand->rests_until = world->now + least(pause, lease_us) * 49 / 50 - 5 * MS;
    }
    pause = least(pause + options->retry_jitter_ms * MS, lease_us);
    pause = place > 0 ? least(pause, LOOK_US) : pause;
    hand->asks_by = world->now + pause + pause / 50 + slack_us + STAGGER_US * place;
}

void judge_pace(struct world *world, struct hand *hand, const struct scene *scene, int place)
{
    int64_t *until = &hand->looked_until;
    if (!scene->in_line || place == 0 || world->now >= hand->rests_until || !all_is_well(hand)) {
        return;
    }
    *until = most(*until, world->now) + LOOK_US * 49 / 50;
    if (*until > world->now + LOOKS_US) {
        find(world, "client %d.%d looks after lock%d all the time", hand->client->number,
             hand->number, hand->key);
    }
}
