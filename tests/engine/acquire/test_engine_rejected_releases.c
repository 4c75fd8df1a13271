/* An acquire finds the lock held, while the server rejects a release of the same factory. */
#include "tests/engine/quorum/quorum.h"

#define SAYS_LEFTOVER "earlier release"
#define NO_REPLICAS "-NOREPLICAS Not enough good replicas to write.\r\n"

static struct fault *reject_releases(const char *error)
{
    struct fault *fault = world_fault(&the_world, FAULT_ANSWER, RELEASE);
    fault->text = error;
    fault->times = 0;
    return fault;
}

static void scene_leftover(const dlock_options *options, const char *error)
{
    struct call *call = scene_holder(options);
    reject_releases(error);
    crowd_release(call);
    assert_fails(SETTLE, call, DLOCK_UNREACHABLE);
}

static void expect(int code, const dlock_options *options)
{
    struct call *call = ask_for(0, options);
    assert_fails(BOUND, call, code);
    if (code == DLOCK_UNREACHABLE) {
        assert_mentions(dlock_why(&call->lock)->text, SAYS_LEFTOVER);
    }
}

TEST(our_own_leftover_is_not_busy_and_does_not_fail_open)
{
    static const char *const errors[] = {NO_REPLICAS, "-MISCONF cannot save\r\n", SAYS_UNKNOWN};
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        scene_leftover(ONCE, errors[i]);
        expect(DLOCK_UNREACHABLE, WITH(.fail_open = true));
        expect(DLOCK_UNREACHABLE, WITH(.fail_open = true, .no_fence = true));
        expect(DLOCK_UNREACHABLE, WITH(.fail_open = true, .holders = DLOCK_SHARED));
        expect(DLOCK_UNREACHABLE, WITH(.fail_open = true, .retry_count = 2));
        expect(DLOCK_UNREACHABLE, WITH(.fail_open = true, .wait_ms = 500));
        scene_end();
    }
}

TEST(a_batch_reports_a_leftover_in_a_later_key)
{
    static const char *const keys[] = {"a", "k"};
    for (int wait_ms = 0; wait_ms <= 500; wait_ms += 500) {
        dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
        scene_leftover(ONCE, NO_REPLICAS);
        assert_false(dlock_acquire_all(the_crowd.factories[0], locks, keys, 2,
                                       WITH(.fail_open = true, .wait_ms = wait_ms)));
        assert_code(&locks[1], DLOCK_UNREACHABLE);
        scene_end();
    }
}

TEST(a_waiter_gets_the_lock_when_the_release_works)
{
    scene_leftover(ONCE, NO_REPLICAS);
    struct call *waiter = waiting_in(0, PATIENT);

    the_world.fault_count = 0;
    assert_succeeds(PAUSE, waiter);
    scene_end();
}

TEST(a_known_rival_is_busy)
{
    scene_leftover(ONCE, NO_REPLICAS);
    world_hold(&the_world, "k", LEASE / 2);   /* another library */
    expect(DLOCK_BUSY, ONCE);

    ghost_hold(&the_world, "k", 2 * LEASE);   /* a longer lease than ours */
    expect(DLOCK_BUSY, ONCE);

    ghost_hold(&the_world, "j", LEASE / 2);   /* another key */
    struct call *other = crowd_acquire(&the_crowd, 0, "j", ONCE);
    assert_fails(SETTLE, other, DLOCK_BUSY);

    world_delete(&the_world, "k");
    holder_in(0, ONCE);   /* another handle */
    expect(DLOCK_BUSY, ONCE);

    run(2 * LEASE);
    ghost_hold(&the_world, "k", LEASE / 2);   /* our lease is over */
    expect(DLOCK_BUSY, ONCE);
    scene_end();
}

TEST(a_leftover_seat_counts_beside_a_rival)
{
    scene_leftover(WITH(.holders = 2), NO_REPLICAS);
    holder_in(0, &(dlock_options){.expiry_ms = AGES, .holders = 2});

    expect(DLOCK_UNREACHABLE, WITH(.holders = 2));
    expect(DLOCK_BUSY, ONCE);
    scene_end();
}

TEST(a_leftover_reader_keeps_no_reader_out)
{
    scene_leftover(WITH(.holders = DLOCK_SHARED), NO_REPLICAS);
    ghost_hold(&the_world, "k", LEASE / 2);

    expect(DLOCK_BUSY, WITH(.holders = DLOCK_SHARED));
    scene_end();
}

TEST(a_leftover_ticket_counts_once_it_is_served)
{
    ghost_hold(crowd_begin(1, LATENCY)->world, "k", LEASE / 2);
    reject_releases(NO_REPLICAS);
    expect(DLOCK_TIMEOUT, WITH(.wait_ms = 100));
    expect(DLOCK_BUSY, ONCE);

    ghost_release(&the_world);
    run(SETTLE);
    expect(DLOCK_UNREACHABLE, ONCE);
    scene_end();
}

TEST(a_quorum_is_busy_only_by_servers_that_it_owes_nothing)
{
    static const struct {
        const char *owed;
        const char *then;
        int code;
    } cases[] = {{"oo.", "...", DLOCK_UNREACHABLE},
                 {"ooo", "...", DLOCK_UNREACHABLE},
                 {"o..", ".kk", DLOCK_UNREACHABLE},
                 {"o..", ".hh", DLOCK_BUSY}};
    for (size_t n = 0; n < sizeof cases / sizeof *cases; n++) {
        struct call *call = quorum_holder("...", ONCE);
        for (int i = 0; cases[n].owed[i] == 'o'; i++) {
            reject_releases(NO_REPLICAS)->address = server_at(i);
        }
        crowd_release(call);
        run(SETTLE);

        strike(cases[n].then);
        expect(cases[n].code, WITH(.fail_open = true));
        quorum_end();
    }
}

int main(void)
{
    return run_suite();
}
