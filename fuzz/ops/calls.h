/* The steps of fuzz/ops/driver.h that call the API. */
#ifndef FUZZ_OPS_CALLS_H
#define FUZZ_OPS_CALLS_H

#include "fuzz/ops/checks.h"

static struct place *ops_place(struct ops *ops, struct fuzz_input *input)
{
    unsigned which = fuzz_byte(input);
    return &ops->places[which % FACTORIES][which / FACTORIES % HANDLES];
}

static void place_forget(struct place *place)
{
    if (!place->started) {
        place->ops->lapses = place->ops->lapses || phase_of(&place->lock) != DLOCKI_PHASE_UNUSED;
        dlock_forget(&place->lock);
        place->grant.valid_until = 0;
        place->copied = place->copied == COPIED_SAME ? COPIED_RELEASED : place->copied;
    }
}

static void place_cancel(struct place *place)
{
    place->ops->counts.cancels += place->started;
    world_cancel(place->ops->world, &place->lock);
}

/* The lock goes on without this handle. */
static void place_drop(struct place *place)
{
    if (!place->started) {
        memset(&place->lock, 0, sizeof place->lock);
        place->ops->lapses = true;
        place->grant.valid_until = 0;
        place->copied = place->copied == COPIED_SAME ? COPIED_NOTHING : place->copied;
    }
}

/* Moves a lock to the factory's next handle. */
static void place_move(struct place *from)
{
    struct place *row = from->ops->places[from->factory];
    struct place *to = &row[(from - row + 1) % HANDLES];
    int phase = phase_of(&to->lock);
    bool allowed = !from->started && !to->started && !DLOCKI_HOLDS(phase);
    int64_t remaining_ms = dlock_remaining_ms(&from->lock);
    FUZZ_CHECK(dlock_move(&to->lock, &from->lock) == allowed);
    FUZZ_CHECK(dlock_remaining_ms(allowed ? &to->lock : &from->lock) == remaining_ms);
    if (allowed) {
        const dlock_lock moved = to->lock;
        FUZZ_CHECK(phase_of(&from->lock) == DLOCKI_PHASE_UNUSED);
        *to = *from;
        to->lock = moved;
        from->grant.valid_until = 0;
        from->copied = COPIED_NOTHING;
    }
}

/* Releases through the copy. Unless that names an idle lock, nothing at all may happen. */
static void place_release_copy(struct place *place)
{
    const struct world *world = place->ops->world;
    dlock_lock copy = place->copy;
    int64_t sends = world->sends;
    if (place->copied == COPIED_SAME && !place->started) {
        place->grant.valid_until = 0;
        place->ops->releases_blind = true;
        (void)dlock_release(&copy);
        FUZZ_CHECK(!dlock_is_acquired(&place->lock));
    } else if (place->copied != COPIED_NOTHING) {
        int phase = place->copied == COPIED_SAME ? phase_of(&copy) : DLOCKI_PHASE_UNUSED;
        bool lost = place->copied == COPIED_RELEASED || phase == DLOCKI_PHASE_RELEASED ||
                    phase == DLOCKI_PHASE_LOST;
        FUZZ_CHECK(!dlock_release(&copy) && world->sends == sends);
        FUZZ_CHECK(dlock_why(&copy)->code == (lost ? DLOCK_LOST : DLOCK_ARGUMENT));
    }
    fuzz_why_check(&copy);
}

static void step_handle(struct place *place, char step)
{
    if (step == 'd') {
        place_drop(place);
    } else if (step == 'M') {
        place_move(place);
    } else if (step == 'S') {
        place_release_copy(place);
    } else if (!place->started && dlock_is_acquired(&place->lock)) {
        place->copy = place->lock;
        place->copied = COPIED_SAME;
    }
}

/* Only a handle whose lock has expired unreleased must be forgotten before its next acquire. */
static void place_clear(struct place *place)
{
    if (DLOCKI_HOLDS(phase_of(&place->lock))) {
        place_forget(place);
    }
    place->grant.valid_until = 0;
    place->copied = place->copied == COPIED_SAME ? COPIED_RELEASED : place->copied;
}

static void place_bounds_set(struct place *place)
{
    const dlock_options *options = &place->options;
    const int64_t attempt_ms = 3 * bound_of(place) + 2000 + options->retry_jitter_ms;
    place->retries_ms =
        options->wait_ms < 0 ? DLOCKI_NEVER : (options->retry_count + 1) * attempt_ms;
    place->bounded = options->wait_ms > 0 || (options->retry_count == 0 && options->wait_ms == 0);
    place->deadline =
        place->ops->world->now + (options->wait_ms > 0 ? options->wait_ms : bound_of(place));
}

/* `how` has the key, and whether `done` releases the lock. */
static void place_acquire(struct place *place, dlock_options options, unsigned how, bool blocks)
{
    struct ops *ops = place->ops;
    dlock_factory *factory = ops->factories[place->factory];
    if (place->started || dlock_is_acquired(&place->lock)) {
        return;
    }
    place_clear(place);
    fuzz_options_share(&options, ops->sharing);
    reports_options_note(&ops->reports[place->factory], &options);
    place->options = options;
    place->was_used = true;
    place->key = (int)(how >> 3 & 1);
    place->releases = (how & 16) != 0;
    place->verb = 'a';
    place_bounds_set(place);
    if (blocks) {
        options.wait_ms = options.wait_ms < 0 ? 2500 : options.wait_ms;
        place_answered(place,
                       dlock_acquire(factory, &place->lock, key_names[place->key], &options));
        FUZZ_CHECK(!place->bounded || ops->world->now <= place->deadline);
        return;
    }
    place->started = true;
    ops->starts++;
    size_t most_records = factory->records.count + !has_expired_record(ops, place->factory);
    FUZZ_CHECK(dlock_acquire_start(factory, &place->lock, key_names[place->key], &options, ops_done,
                                   place));
    FUZZ_CHECK(factory->records.count <= most_records);
}

static void step_acquire(struct ops *ops, struct fuzz_input *input, bool blocks)
{
    static const int64_t expiries[] = {1000, 100, 10000, 30000};
    struct place *place = ops_place(ops, input);
    unsigned how = fuzz_byte(input);
    unsigned lease = fuzz_byte(input);
    dlock_options options = {0};
    options.retry_count = (how & 3) == 1 ? 3 : 0;
    options.wait_ms = (how & 3) == 2 ? 900 : (how & 3) == 3 ? DLOCK_FOREVER : 0;
    options.no_queue = (how & 4) != 0;
    options.no_fence = (how & 8) != 0;
    options.auto_renew = (how & 16) != 0;
    options.expiry_ms = (lease & 128) != 0 ? 0 : expiries[lease & 3];
    options.retry_delay_ms = (lease & 4) != 0 ? 30 : 0;
    place_acquire(place, options, lease, blocks);
}

/* An acquire with short times, each of them any number, and with fail_open. */
static void step_acquire_timed(struct ops *ops, struct fuzz_input *input)
{
    struct place *place = ops_place(ops, input);
    const unsigned how = fuzz_byte(input);
    const unsigned lease = fuzz_byte(input);
    const unsigned retries = fuzz_byte(input);
    const unsigned wait = fuzz_byte(input);

    /* Some leases expire within the input, and others would outlast it. */
    dlock_options options = {.expiry_ms = lease < 128 ? 20 + 5 * lease : 60000};
    options.no_fence = (how & 7) == 0;
    options.fail_open = how >= 232;
    options.retry_count = (int32_t)(retries % 3);
    options.retry_delay_ms = retries < 128 ? 0 : (int32_t)(retries - 126) / 2;
    options.retry_jitter_ms = (int32_t)(wait % 20);
    options.wait_ms = wait < 128 ? 0 : 3 * (wait - 128) + 1;
    place_acquire(place, options, how & 8, false);
}

/* One handle forgets its lock, and another one adopts it. */
static void step_adopt(struct ops *ops, struct fuzz_input *input)
{
    struct place *giver = ops_place(ops, input);
    struct place *taker = ops_place(ops, input);
    char owner[DLOCKI_OWNER_LENGTH + 1];
    uint64_t fence = dlock_fence(&giver->lock);
    int32_t seat = dlock_seat(&giver->lock);
    if (giver->started || taker->started || !dlock_is_acquired(&giver->lock)) {
        return;
    }
    snprintf(owner, sizeof owner, "%s", dlock_owner(&giver->lock));
    place_forget(giver);
    place_forget(taker);
    taker->key = giver->key;
    taker->options = giver->options;
    taker->was_used = true;
    reports_options_note(&ops->reports[taker->factory], &taker->options);
    if (dlock_adopt(ops->factories[taker->factory], &taker->lock, key_names[taker->key], owner,
                    &taker->options) &&
        !ops->excused[taker->key]) {
        FUZZ_CHECK(dlock_fence(&taker->lock) == fence && dlock_seat(&taker->lock) == seat);
    }
    place_owner_note(taker);
}

/* Acquires both keys or none, and releases them. */
static void step_acquire_all(struct ops *ops, struct fuzz_input *input)
{
    unsigned how = fuzz_byte(input);
    dlock_lock locks[KEYS] = {DLOCK_INIT, DLOCK_INIT};
    const int64_t named_ms = (how & 4) != 0 ? 100 : 1000;
    dlock_options options = {.expiry_ms = (how & 128) != 0 ? 0 : named_ms,
                             .wait_ms = (how & 8) != 0 ? 2500 : 0};
    fuzz_options_share(&options, ops->sharing);
    reports_options_note(&ops->reports[how % FACTORIES], &options);
    bool all = dlock_acquire_all(ops->factories[how % FACTORIES], locks, key_names, KEYS, &options);
    for (int key = 0; key < KEYS; key++) {
        FUZZ_CHECK(dlock_is_acquired(&locks[key]) == all);
        FUZZ_CHECK((dlock_why(&locks[key])->code == DLOCK_OK) == all);
        fuzz_why_check(&locks[key]);
        holder_check(ops, &locks[key], key, &options);
    }
    ops->releases_blind = true;
    (void)dlock_release_all(locks, KEYS);
    for (int key = 0; key < KEYS; key++) {
        FUZZ_CHECK(!dlock_is_acquired(&locks[key]) && !dlock_is_pending(&locks[key]));
    }
}

/* Extend and release. */
static void step_held(struct ops *ops, struct fuzz_input *input, char step)
{
    struct place *place = ops_place(ops, input);
    dlock_lock *lock = &place->lock;
    int64_t began = ops->world->now;
    unsigned how = step == 'x' || step == 'X' ? fuzz_byte(input) : 0;
    int64_t expiry = how % 3 == 0 ? 0 : how % 3 == 1 ? 200 : 20000;
    if (place->started) {
        return;
    }
    const bool is_held = dlock_is_acquired(lock);
    const bool is_degraded = dlock_is_degraded(lock) && has_record(lock);   /* not reclaimed */
    bool answer = false;
    place->grant.valid_until = 0;
    place->retries_ms = DLOCKI_NEVER;
    place->verb = step;
    place->started = step == 'x' || step == 'r';
    place->bounded = true;
    place->deadline = began + bound_of(place);
    switch (step) {
    case 'x':
        place->started = dlock_extend_start(lock, expiry, ops_done, place);
        break;
    case 'r':
        place->started = dlock_release_start(lock, ops_done, place);
        break;
    case 'q':
        ops->releases_blind = true;
        (void)dlock_release_start(lock, NULL, NULL);
        break;
    case 'X':
        answer = dlock_extend(lock, expiry);
        break;
    default:
        answer = dlock_release(lock);
        FUZZ_CHECK(!dlock_is_acquired(lock) && (answer || !is_degraded));
        ops->releases_blind |= !is_held;
        break;
    }
    if (is_held && (step == 'X' || step == 'R')) {
        place_answered(place, answer);
    }
    ops->starts += place->started;
    FUZZ_CHECK(ops->world->now <= place->deadline);
}

/* An inspection against the server's keys, which have not changed since. */
static void info_check(struct world *world, const char *key, const dlock_info *info)
{
    const struct model_key *queue = world_helper(world, key, "queue");
    FUZZ_CHECK(info->held == (world_find(world, key) != NULL));
    FUZZ_CHECK(info->remaining_ms == world_lease(world, key));
    FUZZ_CHECK(info->waiters == (queue != NULL ? (int64_t)queue->count : 0));
    FUZZ_CHECK(info->seat == -1 && !info->finished);
    FUZZ_CHECK(info->label[0] == 0 || strcmp(info->label, "a label") == 0);

    if (info->owner[0] != 0) {
        FUZZ_CHECK(strcmp(info->owner, world_holder(world, key)) == 0);
        FUZZ_CHECK(info->fence == world_counter(world, key));
    }
}

static void step_look(struct ops *ops, struct fuzz_input *input, char step)
{
    unsigned which = fuzz_byte(input);
    dlock_factory *factory = ops->factories[which % FACTORIES];
    int key = (int)(which / FACTORIES % KEYS);
    const int64_t began = ops->world->now;
    const int served = ops->world->served;
    dlock_info info;
    dlock_error error;
    if (step == 'b') {   /* who held it may not know yet */
        ops->excused[key] = true;
        (void)dlock_break(factory, key_names[key], 0, &error);
    } else if (step == 'I') {
        int32_t seat = (int32_t)(which >> 6);
        if (dlock_inspect_seat(factory, key_names[key], 0, seat, &info, &error)) {
            FUZZ_CHECK(info.seat >= seat && info.holders > 0 &&
                       strncmp(info.owner, "dl1-", 4) == 0);
        }
    } else if (dlock_inspect(factory, key_names[key], 0, &info, &error)) {
        FUZZ_CHECK(info.held && !info.foreign && info.waiters >= 0);
        FUZZ_CHECK(info.owner[0] == 0 ||
                   (info.holders == 1 && strncmp(info.owner, "dl1-", 4) == 0));
    }
    fuzz_text_check(&error);

    const bool was_alone = ops->world->now == began && ops->world->served == served + 1;
    if (step == 'i' && error.code == DLOCK_OK && was_alone) {
        info_check(ops->world, key_names[key], &info);
    }
}

#endif /* FUZZ_OPS_CALLS_H */
