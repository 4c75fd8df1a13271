/* Jobs that must succeed once, and their rules. A holder begins a job when it gets its lock, and as
 * a rule finishes it before the release. The judge here sees only what the calls return:
 *
 *   - A job that was recorded as done does not start again, unless the server has lost data.
 *   - A cluster's master that is about to be replaced records no job.
 *   - A job is not skipped unless a holder has tried to finish it.
 *   - Each holder's attempt is larger than those before it, unless the server has lost data. */
#include "stress/sim/clients/jobs.h"
#include "stress/sim/checks/excuses.h"
#include "stress/sim/faults/slew.h"
#include "stress/sim/checks/confirmation.h"
#include "stress/sim/world/world.h"

#include <string.h>

static const char *const ids[JOBS] = {"a", "b"};

/* The other lives stay as they would be without jobs. */
void jobs_begin(struct world *world)
{
    bool may_run = world->quorum.need == 0 && !world->hot.stands;
    world->jobs = (struct jobs){.run = may_run && world->seed % 3 == 0};
}

void jobs_strike(struct world *world, const struct server *server)
{
    world->jobs.losses[server->number % world->factory_count]++;
}

void job_draw(struct hand *hand)
{
    struct world *world = hand->client->world;
    hand->job_stage = JOB_NONE;
    if (world->jobs.run && hand->limit == 1 && hand->asks != ASKS_SEVERAL && one_in(world, 2)) {
        hand->job_stage = JOB_DRAWN;
        hand->job = (int)pick(world, JOBS);
        hand->acts_at = world->now;
    }
}

/* A holder that has lost its lock tries to finish all the same. */
bool job_is_due(const struct hand *hand)
{
    return hand->job_stage == JOB_DRAWN ||
           (hand->job_stage == JOB_BEGUN &&
            (hand->client->world->now >= hand->leave_at || !dlock_is_acquired(hand->lock)));
}

/* ------------------------------------------------------------------------------------ the rules */

/* Only the one fault of a life makes a cluster or a managed master lose writes. */
static int epoch_of(const struct world *world)
{
    bool has_split = world->one_fault.stands && world->cluster.masters[0] != 0;
    return world->fleet.epoch + (has_split || world->managed.moved_at > 0);
}

static struct job_call call_begin(const struct hand *hand)
{
    const struct world *world = hand->client->world;
    bool has_old_master = (world->fleet.stands && world->fleet.old >= 0) ||
                          world->cluster.is_split || service_has_old_master(world) ||
                          world->managed.stage == MANAGED_MOVED;
    struct job_call call = {.began_at = world->now,
                            .losses = world->jobs.losses[hand->server % world->factory_count],
                            .epoch = epoch_of(world),
                            .has_old_master = has_old_master};
    (void)snprintf(call.owner, sizeof call.owner, "%s", dlock_owner(hand->lock));
    return call;
}

/* Can this call have used a master that was replaced, without all of its replicas? */
static bool is_astray(const struct world *world, const struct job_call *call)
{
    return !call->is_replicated && (call->has_old_master || call->epoch != epoch_of(world));
}

/* Must the call that has just ended have found what the earlier one wrote? */
static bool must_see(const struct hand *hand, const struct job_call *call,
                     const struct job_call *earlier)
{
    const struct world *world = hand->client->world;
    return earlier->ended_at != 0 && earlier->ended_at <= call->began_at &&
           earlier->losses == world->jobs.losses[hand->server % world->factory_count] &&
           !is_astray(world, earlier) && !is_astray(world, call);
}

static void judge_begin(struct hand *hand, struct job *job, const struct job_call *call,
                        int attempt)
{
    struct world *world = hand->client->world;
    bool is_same = strcmp(call->owner, job->begin.owner) == 0;
    if (attempt == 0 && job->finisher[0] == 0) {
        find(world, "client %d.%d skips job %s of lock%d, which no holder has finished",
             hand->client->number, hand->number, ids[hand->job], hand->key);
    } else if (attempt > 0 && world->now < job->done_until && must_see(hand, call, &job->finish)) {
        find(world, "client %d.%d starts job %s of lock%d again, which is recorded as done",
             hand->client->number, hand->number, ids[hand->job], hand->key);
    } else if (attempt > 0 && must_see(hand, call, &job->begin) &&
               (is_same ? attempt != job->attempt : attempt <= job->attempt)) {
        find(world, "client %d.%d has attempt %d at job %s of lock%d, after attempt %d",
             hand->client->number, hand->number, attempt, ids[hand->job], hand->key, job->attempt);
    }
    world->counts->jobs_skipped += attempt == 0;
    world->counts->jobs_taken_over += attempt > 1 && !is_same;
    world->counts->jobs_repeated += attempt > 0 && world->now < job->done_until;
    /* A finish of the same owner may still be on its way, and would remove the attempt. */
    if (attempt > 0 && strcmp(call->owner, job->finisher) != 0) {
        job->begin = *call;
        job->attempt = attempt;
    }
}

/* In this stage of a partition, a cluster's replica is certain to take over without the record. */
static void judge_record(const struct hand *hand, const struct job_call *call)
{
    struct world *world = hand->client->world;
    const struct partition *partition = &world->one_fault.partition;
    if (call->is_replicated && partition->stage == PARTITION_CUT && hand->server == 0 &&
        call->began_at > partition->began_at) {
        find(world, "client %d.%d records job %s of lock%d on a master that is cut off",
             hand->client->number, hand->number, ids[hand->job], hand->key);
    }
}

/* ------------------------------------------------------------------------------------ the calls */

static bool begin(struct hand *hand, struct job *job)
{
    struct world *world = hand->client->world;
    struct job_call call = call_begin(hand);
    int finishes = job->finishes;
    int attempt = dlock_once_begin(hand->lock, ids[hand->job], 0);
    tell(world, "client %d.%d: job %s: attempt %d", hand->client->number, hand->number,
         ids[hand->job], attempt);
    call.ended_at = job->finishes == finishes ? world->now : 0;
    call.is_replicated = loses_no_write(hand->client);
    judge_begin(hand, job, &call, attempt);
    if (!one_in(world, 4)) {   /* else it begins again, whatever the result */
        hand->job_stage = attempt > 0 && !one_in(world, 4) ? JOB_BEGUN : JOB_NONE;
    }
    return attempt >= 0;
}

/* Even a finish that fails may have replaced the record. */
static bool finish(struct hand *hand, struct job *job)
{
    struct world *world = hand->client->world;
    struct job_call call = call_begin(hand);
    int64_t remember_ms = one_in(world, 8) ? 0 : pick(world, 8 * hand->client->expiry_scale_ms);
    if (call.owner[0] != 0) {
        memcpy(job->finisher, call.owner, sizeof job->finisher);
    }
    job->finishes++;
    job->begin.ended_at = 0;
    job->done_until = 0;
    hand->job_stage = JOB_NONE;
    int finishes = job->finishes;
    bool is_recorded = dlock_once_finish(hand->lock, ids[hand->job], remember_ms);
    tell(world, "client %d.%d: job %s: %s for %d ms", hand->client->number, hand->number,
         ids[hand->job], is_recorded ? "done" : "not recorded", (int)remember_ms);
    if (is_recorded && job->finishes == finishes) {
        call.ended_at = world->now;
        call.is_replicated = loses_no_write(hand->client);
        judge_record(hand, &call);
        job->finish = call;
        int64_t kept_us = slewed_least(world, remember_ms * MS / 100 * 99);   /* clocks drift */
        job->done_until = call.began_at + kept_us - 2 * MS;
        world->counts->jobs_done++;
    }
    return is_recorded;
}

/* Both calls block, also in a client that has an event loop. */
bool job_act(struct hand *hand)
{
    struct client *client = hand->client;
    struct world *world = client->world;
    struct job *job = &world->jobs.all[hand->server % world->factory_count][hand->key][hand->job];
    client->busy += !client->blocks;
    bool answer = hand->job_stage == JOB_DRAWN ? begin(hand, job) : finish(hand, job);
    if (!client->blocks) {
        client->busy--;
        client->blocked_at = world->now;
        hinder(world, client->number, ALL, world->now);
    }
    return answer;
}
