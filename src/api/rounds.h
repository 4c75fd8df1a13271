/* The requests of a listing. Those that do not depend on each other share a round trip. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "protocol/commands.h"
#include "factory/factory.h"
#include "api/checks.h"
#include "api/verbs.h"
#include "api/batch.h"
#include "api/progress.h"

/* The last step is kept for single requests, so that they leave a round's results in place. */
enum { DLOCKI_STEP_ALONE = DLOCKI_PROBES_MAX };

typedef struct dlocki_step {
    int call;             /* QUERY or INSPECT */
    dlocki_query query;
    dlock_info info;
} dlocki_step;

typedef struct dlocki_round {
    dlock_factory *factory;
    const dlocki_life *life;   /* see dlocki_factory_relock */
    size_t count;
    size_t order[DLOCKI_STEP_ALONE];   /* the steps that were added */
    size_t width;         /* the most steps in a round */
    dlocki_step steps[DLOCKI_STEP_ALONE + 1];
    dlock_lock handles[DLOCKI_STEP_ALONE + 1];
} dlocki_round;

/* Adds a query to the round, or an inspect if `query` is NULL. `key` may be NULL. */
static void dlocki_step_add(dlocki_round *round, size_t at, const dlocki_query *query,
                            const char *key, size_t key_length)
{
    dlocki_step *step = &round->steps[at];
    dlocki_subject subject = DLOCK_INIT;
    subject.info = &step->info;
    subject.seat = -1;
    step->call = DLOCKI_EVENT_INSPECT;
    if (query != NULL) {
        step->call = DLOCKI_EVENT_QUERY;
        step->query = *query;
        subject.query = &step->query;
    }

    dlock_options options = DLOCK_INIT;
    options.key_length = key_length;
    dlocki_request request = dlocki_key_request(step->call, round->factory, key, &options);
    request.subject = &subject;

    dlocki_use use;
    if (dlocki_life_is_ours(round->life) &&
        dlocki_call_enter(&round->handles[at], &request, &use) != NULL) {
        round->order[round->count++] = at;
        (void)dlocki_use_end(round->factory, &use);   /* that of the listing continues */
    }
}

/* Sends the steps in the order in which they were added, and waits for all of them. */
static void dlocki_round_run(dlocki_round *round)
{
    dlock_factory *factory = round->factory;
    size_t count = round->count;
    if (count == 0) {
        return;
    }
    round->count = 0;

    dlocki_factory_lock(factory);
    factory->now = factory->kernel->now(factory->context);
    for (size_t i = 0; i < count; i++) {
        size_t at = round->order[i];
        dlocki_batch_begin(factory, round->handles[at]._record, round->steps[at].call);
    }
    dlocki_pump(factory);

    for (size_t i = 0; i < count; i++) {
        dlocki_record *lock = round->handles[round->order[i]]._record;
        if (lock->_call != DLOCKI_EVENT_NONE) {
            if (!dlocki_drive(factory, lock, factory->callbacks.risen)) {
                return;   /* a callback has forked, and this is the child */
            }
            (void)dlocki_answer_collect(factory, lock);
        }
        dlocki_settle(factory, lock);
    }

    round->width = dlocki_batch_width(factory);
    dlocki_factory_unlock(factory);
}

/* Has this step succeeded? `why` receives its result. */
static bool dlocki_step_result(const dlocki_round *round, size_t at, dlock_error *why)
{
    *why = round->handles[at]._result;
    return dlocki_life_is_ours(round->life) && why->code == DLOCK_OK;
}

static int dlocki_step_cause(const dlocki_round *round, size_t at)
{
    return dlocki_result_cause(&round->handles[at]);
}

static bool dlocki_step_is_cut(const dlocki_step *step)
{
    return step->query.reply.length + 1 >= step->query.reply.size;
}
