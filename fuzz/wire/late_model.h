/* A mode of fuzz/wire.c: correct servers on a slow network. A call may time out, but:
 *
 * - Its result comes from its own commands, and never from the late replies to an earlier call.
 * - No valid reply is rejected.
 * - When the network has recovered, each call works again.
 *
 * After "#/", a byte selects the set-up. The rest is the dice of fuzz/dice.h. */
#ifndef FUZZ_LATE_MODEL_H
#define FUZZ_LATE_MODEL_H

#include "fuzz/wire/late_servers.h"

enum { LATE_CALLS = 8, LATE_CASES = 40, LATE_LEASE_MS = 30000 };

struct late {
    struct fuzz_memory memory;   /* first, for fuzz_alloc */
    struct late_servers servers;
    dlock_factory *factory;
    dlock_lock lock;
    int listed;
};

static const char *late_url;   /* of the current input */

static void late_event(const dlock_event *event, void *user)
{
    (void)user;
    FUZZ_CHECK(event->code != DLOCK_PROTOCOL && event->code != DLOCK_REFUSED);
}

static bool late_is_stamp(const struct late *late, const char *text)
{
    return strtoll(text, NULL, 10) == late->servers.stamp;
}

static bool late_grants(const struct late *late)
{
    const bool needs_replicas = late->factory->replicas > 0 || late->servers.is_cut_off;
    return late->servers.agrees && (late->servers.confirms || !needs_replicas);
}

/* The second half of a default lease counts only if a replica has it. */
static bool late_lease_is_sound(const struct late *late)
{
    return late->servers.confirms || dlock_remaining_ms(&late->lock) <= LATE_LEASE_MS;
}

/* --- the calls. Each returns whether it has succeeded. */

static bool late_acquire(struct late *late)
{
    (void)dlock_release(&late->lock);

    const dlock_options options = {.wait_ms = DICE_NUMBER(0, 900, 8000)};
    const bool answer = dlock_acquire(late->factory, &late->lock, "k", &options);
    FUZZ_CHECK(!answer || (late_grants(late) && late_lease_is_sound(late)));
    FUZZ_CHECK(!answer || dlock_fence(&late->lock) == (uint64_t)late->servers.stamp);
    return answer;
}

static bool late_extend(struct late *late)
{
    if (!dlock_is_acquired(&late->lock) && !late_acquire(late)) {
        return false;
    }

    const bool answer = dlock_extend(&late->lock, 0);
    FUZZ_CHECK(!answer || late_grants(late));
    return answer;
}

static bool late_inspect(struct late *late)
{
    dlock_info info;
    const bool answer = dlock_inspect(late->factory, "k", 0, &info, NULL);
    FUZZ_CHECK(!answer || info.fence == (uint64_t)late->servers.stamp);
    return answer;
}

static bool late_query(struct late *late)
{
    char reply[24];
    const bool answer =
        dlock_server_command(late->factory, "TIME", NULL, reply, sizeof reply, NULL);
    FUZZ_CHECK(!answer || strtoll(reply, NULL, 10) == late->servers.stamp / LATE_STAMP_STEP);
    return answer;
}

static bool late_listed(const dlock_listing *lock, void *user)
{
    struct late *late = (struct late *)user;
    FUZZ_CHECK(late_is_stamp(late, lock->key) && lock->info.fence == (uint64_t)late->servers.stamp);
    late->listed++;
    return true;
}

static bool late_list(struct late *late)
{
    late->listed = 0;
    const bool answer = dlock_list(late->factory, NULL, late_listed, late, NULL);
    FUZZ_CHECK(!answer || late->listed == 1);
    return answer;
}

/* --- a case */

static bool late_call(struct late *late)
{
    static bool (*const calls[])(struct late *) = {late_acquire, late_acquire, late_extend,
                                                   late_inspect, late_query,   late_list};
    late->servers.stamp += LATE_STAMP_STEP;
    late->servers.network.mock.world.spins = 0;

    const bool answer = DICE_AMONG(calls)(late);
    late_sockets_check(&late->servers.network);
    fuzz_buffers_check(late->factory);
    return answer;
}

/* Ends all faults. A server closes no connection here, so a lost one still costs a timeout. */
static void late_recovery_check(struct late *late)
{
    struct late_servers *servers = &late->servers;
    servers->network.faults_left = 0;
    servers->agrees = true;
    servers->confirms = true;
    servers->is_cut_off = false;

    for (int i = 0; i < 2; i++) {
        servers->network.mock.world.now += LATE_LONGEST_MS;
        (void)late_list(late);
    }
    FUZZ_CHECK(late_call(late));
}

static void late_case(void)
{
    struct late late = {.servers = {.url = late_url, .stamp = INT64_C(1700000000000000)}};
    struct late_network *network = &late.servers.network;
    const dlocki_kernel kernel = late_kernel_draw();
    const dlock_config config = {
        .alloc = fuzz_alloc, .free = fuzz_free, .on_event = late_event, .user = &late};
    network->mock.serve = late_serve;
    network->mock.readable_at = late_readable_at;
    late.factory = mock_open(&network->mock, &kernel, late_url, &config);
    network->factory = late.factory;
    late.servers.is_cut_off = strchr(late_url, '+') != NULL && dice_one_in(2);

    for (int i = 0; i < LATE_CALLS; i++) {
        network->faults_left = dice(3);
        late.servers.agrees = !dice_one_in(3);
        late.servers.confirms = !dice_one_in(3);
        late.servers.replicas = dice_one_in(4) || late.servers.is_cut_off;
        (void)late_call(&late);
        network->mock.world.now += DICE_NUMBER(0, 0, 100, 700, 2000, 6000);
    }
    if (dice_one_in(2)) {
        late_recovery_check(&late);
    }

    dlock_close(late.factory);
    FUZZ_CHECK(late.memory.blocks == 0);
    for (int i = 0; i < DIALOGUE_LINKS; i++) {
        FUZZ_CHECK(!network->mock.links[i].is_open);
    }
}

static void late_try(struct fuzz_input input)
{
    static const char *const urls[] = {
        "redis://user:secret@s0/1",
        "redis://s0?replicas=2",
        "redis+sentinel://s3/main",
        "redis+sentinel://:secret@s3,s4/main?sentinel_password=x&replicas=1",
        "redis+cluster://s0",
        "redis://s0 redis://s1 redis://s2?abstain_ms=0",
    };
    late_url = urls[fuzz_byte(&input) % (sizeof urls / sizeof *urls)];
    dice_repeat(input, late_case, 1, LATE_CASES);
}

#endif /* FUZZ_LATE_MODEL_H */
