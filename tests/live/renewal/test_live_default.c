/* A lock whose acquire names no lease, among real threads: which thread renews it, and where its
 * callbacks run. Its first regular renewal comes after over 5 s, and no test waits for that. */
#include "tests/harness/library.h"

#include <pthread.h>

enum {
    SOON_MS = 1500,       /* assert_took allows 3.5 s for this                            */
    LOWERED_MS = 20000,   /* only a renewal raises a lease that was lowered to this       */
    ROUNDS = 20,          /* chance decides which thread reads the server's reply         */
    BRIEF_LEASE_MS = 60   /* it ends before the renewer's first wait does, unless woken   */
};

static struct scene {
    struct live *live;
    dlock_factory *other;
    dlock_lock lock;
    dlock_lock second;
    pthread_t program;
    atomic_int losses;
    atomic_int lost_events;
    atomic_int renewed_events;
    atomic_int at_home;     /* callbacks in the program's thread */
    atomic_int elsewhere;   /* callbacks in any other thread     */
} it;

static void note_thread(void)
{
    atomic_fetch_add(pthread_equal(it.program, pthread_self()) ? &it.at_home : &it.elsewhere, 1);
}

/* A loss also ends the program's wait for its second lock. */
static void note_event(const dlock_event *event, void *user)
{
    (void)user;
    note_thread();
    atomic_fetch_add(&it.lost_events, event->kind == DLOCK_EVENT_LOST);
    atomic_fetch_add(&it.renewed_events, event->kind == DLOCK_EVENT_RENEWED);
    if (event->kind == DLOCK_EVENT_LOST) {
        dlock_cancel(&it.second);
    }
}

static void note_loss(dlock_lock *lock, void *user)
{
    (void)lock;
    (void)user;
    note_thread();
    atomic_fetch_add(&it.losses, 1);
}

static const dlock_options watched = {.on_lost = note_loss};

static void begin(void **state)
{
    dlock_config config = *patient_config();
    config.on_event = note_event;
    live_reopen(live_of(state), live_of(state)->server.url, &config);
    dlock_close(it.other);

    memset(&it, 0, sizeof it);
    it.live = live_of(state);
    it.other = open_factory(it.live->server.url, patient_config());
    it.program = pthread_self();
}

static void end(void)
{
    live_end(it.live);
    dlock_close(it.other);
    it.other = NULL;
}

static void acquire(dlock_lock *lock, const char *key, const dlock_options *options)
{
    assert_yes(dlock_acquire(it.live->factory, lock, key, options), lock);
}

/* Makes no call that could renew a lock or run a callback. */
#define sleep_until(condition) \
    do { \
        const int64_t began = now_ms(); \
        while (!(condition)) { \
            assert_took(began, 0, SOON_MS); \
            pause_ms(2); \
        } \
    } while (0)

/* The renewal that follows the subscription. After it, only a notification shows a break soon. */
static void sleep_until_renewed(void)
{
    sleep_until(stats_of(it.live->factory).renewed > 0);
}

/* ------------------------------------------------------------------------------------- threads */

TEST(a_named_lease_starts_no_thread, LIVE_CLOSED)
{
    const dlock_options named = {.expiry_ms = DLOCK_DEFAULT_EXPIRY_MS, .on_lost = note_loss};
    begin(state);
    const int before = threads();
    acquire(&it.lock, "k", &named);
    assert_int_equal(threads(), before);
    end();
}

TEST(a_lock_without_a_lease_starts_only_the_renewal_thread, LIVE_CLOSED)
{
    dlock_lock first = DLOCK_INIT;
    begin(state);
    /* TSan starts a thread of its own together with the first other one. */
    assert_yes(dlock_acquire(it.other, &first, "first", NULL), &first);

    const int before = threads();
    acquire(&it.lock, "k", NULL);
    assert_int_equal(threads(), before + 1);
    acquire(&it.second, "second", &(dlock_options){.expiry_ms = LOWERED_MS, .on_lost = note_loss});
    assert_int_equal(threads(), before + 1);
    end();
}

TEST(an_adoption_without_a_lease_starts_the_renewal_thread, LIVE_CLOSED)
{
    begin(state);
    assert_yes(dlock_acquire(it.other, &it.second, "k", NULL), &it.second);
    const int before = threads();
    assert_yes(dlock_adopt(it.live->factory, &it.lock, "k", dlock_owner(&it.second), NULL),
               &it.lock);
    assert_int_equal(threads(), before + 1);
    sleep_until_renewed();
    end();
}

/* ------------------------------------------------------------------------------------ renewals */

TEST(a_lock_with_no_options_is_renewed_while_the_program_sleeps, LIVE_CLOSED)
{
    begin(state);
    acquire(&it.lock, "k", NULL);
    sleep_until_renewed();

    server_do(&it.live->server, "PEXPIRE k %d", LOWERED_MS);
    server_do(&it.live->server, "CLIENT KILL TYPE pubsub");
    sleep_until(server_integer(&it.live->server, "PTTL k") > LOWERED_MS);
    assert_yes(dlock_release(&it.lock), &it.lock);
    end();
    assert_int_equal(atomic_load(&it.renewed_events), 0);
    assert_int_equal(atomic_load(&it.elsewhere), 0);
}

/* The factory connects first, so that the lease begins together with the renewer's first wait. */
static bool renews_a_brief_first_lock(void **state)
{
    const dlock_options brief = {.expiry_ms = BRIEF_LEASE_MS, .auto_renew = true};
    begin(state);
    (void)dlock_inspect(it.live->factory, "k", 0, NULL, NULL);

    const int64_t began = now_ms();
    (void)dlock_acquire(it.live->factory, &it.lock, "k", &brief);
    while (dlock_is_acquired(&it.lock) && now_ms() - began < BRIEF_LEASE_MS) {
        pause_ms(1);
    }
    return stats_of(it.live->factory).renewed > 0 && now_ms() - began < BRIEF_LEASE_MS * 3 / 2;
}

/* A busy machine can be too slow for such a lease, so one success is enough. */
TEST(the_first_lock_of_a_factory_is_renewed_in_time_for_a_brief_lease, LIVE_CLOSED)
{
    const int64_t limit = now_ms() + 10000;
    while (!renews_a_brief_first_lock(state)) {
        assert_true(now_ms() < limit);
    }
    end();
}

/* -------------------------------------------------------------------------------------- breaks */

static void break_while_sleeping(void)
{
    assert_true(dlock_break(it.other, "k", 0, NULL));
    sleep_until(!dlock_is_acquired(&it.lock));
    assert_code(&it.lock, DLOCK_LOST);
}

TEST(a_break_is_noticed_while_the_program_sleeps, LIVE_CLOSED)
{
    begin(state);
    acquire(&it.lock, "k", NULL);
    sleep_until_renewed();
    break_while_sleeping();
    end();
}

TEST(a_break_before_the_subscription_is_noticed_too, LIVE_CLOSED)
{
    begin(state);
    acquire(&it.lock, "k", NULL);
    break_while_sleeping();
    end();
}

/* ----------------------------------------------------------------------------------- callbacks */

static void check_losses_were_reported_at_home(int count)
{
    assert_int_equal(atomic_load(&it.lost_events), count);
    assert_int_equal(atomic_load(&it.elsewhere), 0);
}

TEST(events_wait_for_the_next_call_of_the_program, LIVE_CLOSED)
{
    begin(state);
    acquire(&it.lock, "k", NULL);
    break_while_sleeping();
    pause_ms(100);   /* for a callback that runs in a wrong thread */
    assert_int_equal(atomic_load(&it.lost_events), 0);

    (void)dlock_inspect(it.live->factory, "k", 0, NULL, NULL);
    check_losses_were_reported_at_home(1);
    end();
}

static void *break_once_the_program_waits(void *unused)
{
    while (!dlock_is_pending(&it.second)) {
        pause_ms(2);
    }
    pause_ms(20);   /* the program has its refusal by now, and sleeps */
    (void)dlock_break(it.other, "k", 0, NULL);
    return unused;
}

/* The wait polls, because a waiter in the queue would wake up by itself. */
TEST(events_run_in_the_program_while_it_waits_for_another_lock, LIVE_CLOSED)
{
    const dlock_options waits = {.wait_ms = 10000, .no_queue = true, .retry_delay_ms = 10000};
    begin(state);
    server_do(&it.live->server, "SET busy theirs");

    for (int round = 1; round <= ROUNDS; round++) {
        pthread_t breaker;
        acquire(&it.lock, "k", NULL);
        assert_int_equal(pthread_create(&breaker, NULL, break_once_the_program_waits, NULL), 0);

        const int64_t began = now_ms();
        (void)dlock_acquire(it.live->factory, &it.second, "busy", &waits);
        assert_int_equal(pthread_join(breaker, NULL), 0);
        assert_code(&it.second, DLOCK_CANCELLED);
        assert_took(began, 0, SOON_MS);
        check_losses_were_reported_at_home(round);
        (void)dlock_release(&it.lock);
    }
    end();
}

/* In every second round, the renewer has found the loss before the loop turns again. */
TEST(events_run_in_the_event_loop_of_the_program, LIVE_CLOSED)
{
    begin(state);
    for (int round = 1; round <= ROUNDS; round++) {
        acquire(&it.lock, "k", NULL);
        (void)loop_for(it.live->factory, 10);

        const int64_t began = now_ms();
        if (round % 2 == 0) {
            break_while_sleeping();
        } else {
            assert_true(dlock_break(it.other, "k", 0, NULL));
        }
        (void)loop_until(it.live->factory, &it.lost_events, round);
        assert_took(began, 0, SOON_MS);
        check_losses_were_reported_at_home(round);
        (void)dlock_release(&it.lock);
    }
    end();
}

TEST(a_later_auto_renew_moves_the_events_to_their_thread, LIVE_CLOSED)
{
    begin(state);
    acquire(&it.lock, "k", NULL);
    const int before = threads();
    acquire(&it.second, "second", &(dlock_options){.auto_renew = true});
    assert_int_equal(threads(), before + 1);

    const int at_home = atomic_load(&it.at_home);
    assert_true(dlock_break(it.other, "k", 0, NULL));
    sleep_until(atomic_load(&it.lost_events) == 1);
    end();
    assert_int_equal(atomic_load(&it.at_home), at_home);
}

TEST(on_lost_runs_in_its_thread_while_the_program_works, LIVE_CLOSED)
{
    begin(state);
    acquire(&it.lock, "k", &watched);
    assert_true(dlock_break(it.other, "k", 0, NULL));
    sleep_until(atomic_load(&it.losses) == 1 && atomic_load(&it.lost_events) == 1);
    end();
    assert_int_equal(atomic_load(&it.at_home), 0);
}

int main(void)
{
    return run_side_by_side(4);
}
