/* Callbacks that meet: the on_lost of an unlock() among other ones, and their signal masks. */
#ifndef CXX_CALLBACKS_H
#define CXX_CALLBACKS_H

#include "tests/cxx/scene.h"

/* The lease is so long that only unlock() finds a loss. */
template <class Function> dlock::options lost_in_unlock(Function on_lost)
{
    return dlock::options().expiry(std::chrono::hours(1)).on_lost(on_lost);
}

template <class Mutex> void lose_and_unlock(scene &s, Mutex &m)
{
    const std::lock_guard<Mutex> inside(m);
    s.remove(m.key());
}

TEST(no_kind_of_unlock_waits_for_another_on_lost)
{
    std::atomic<bool> is_busy{false};
    std::atomic<int> losses{0};
    const dlock::factory locks = s.open();
    const dlock::options how = lost_in_unlock([&] { losses++; });
    dlock::mutex m(locks, "k", how);
    dlock::recursive_mutex recursive(locks, "k", how);

    const auto leads = patient().expiry(ms(3 * SHORT_MS)).renew().on_lost([&] {
        is_busy = true;
        SOON(losses == 3);
    });
    const dlock::lock leader = locks.acquire("leader", leads);
    s.remove("leader");
    SOON(is_busy);

    lose_and_unlock(s, m);
    CHECK(losses == 1);
    lose_and_unlock(s, recursive);
    CHECK(losses == 2);

    m.lock_shared();
    server_do(&s.server, "FLUSHALL");
    m.unlock_shared();
    CHECK(losses == 3);
}

/* As after a restart. Each on_lost waits until all have begun. */
TEST(unlocks_at_the_same_time_do_not_wait_for_each_other)
{
    enum { THREADS = 8, ROUNDS = 10 };
    const dlock::factory locks = s.open();

    for (int round = 0; round < ROUNDS; round++) {
        std::atomic<int> inside{0};
        std::atomic<int> losses{0};
        std::atomic<bool> is_lost{false};
        const dlock::options how = lost_in_unlock([&] {
            losses++;
            SOON(losses == THREADS);
        });
        const auto work = [&](int number) {
            dlock::mutex m(locks, std::to_string(number), how);
            const std::lock_guard<dlock::mutex> guard(m);
            inside++;
            SOON(is_lost);
        };

        std::future<void> workers[THREADS];
        for (int i = 0; i < THREADS; i++) {
            workers[i] = std::async(std::launch::async, work, i);
        }
        SOON(inside == THREADS);
        server_do(&s.server, "FLUSHALL");

        server_pause(&s.server);   /* so that all replies arrive together */
        is_lost = true;
        dlock_stats stats;
        SOON((dlock_stats_get(locks.get(), &stats), stats.pending + losses >= THREADS));
        server_continue(&s.server);
        SOON(losses == THREADS);
    }
}

/* The callback thread finishes a close, and so runs the results that the close has cancelled. */
TEST(unlock_does_not_wait_for_a_result_that_a_close_delivers)
{
    std::atomic<bool> may_close{false};
    std::atomic<bool> is_delivering{false};
    std::atomic<bool> is_delivered{false};
    std::atomic<int> losses{0};
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    CHECK(locks->fd() >= 0);   /* there is no result thread */

    s.occupy("busy");
    locks->acquire_async("busy", patient()).then([&](dlock::lock) {
        is_delivering = true;
        SOON(losses == 1);
        is_delivered = true;
    });

    /* A release that has found its loss just before the close goes on like this. */
    dlocki_ref ref = DLOCK_INIT;
    dlock_lock lost = DLOCK_INIT;
    dlock_options counts = DLOCK_INIT;
    dlocki_ref_get(locks->get(), &ref);
    counts.user = &losses;
    counts.on_lost = [](dlock_lock *, void *user) { ++*static_cast<std::atomic<int> *>(user); };

    const auto closes = patient().expiry(ms(3 * SHORT_MS)).renew().on_lost([&] {
        SOON(may_close);
        locks.reset();
    });
    const dlock::lock leader = locks->acquire("leader", closes);
    may_close = true;
    s.remove("leader");

    SOON(is_delivering);
    dlocki_loss_report(&ref, &lost, &counts);
    SOON(is_delivered && server_integer(&s.server, "EXISTS {busy}:queue") == 0);
}

TEST(a_close_waits_for_an_on_lost_that_unlock_runs)
{
    std::atomic<bool> has_begun{false};
    std::atomic<bool> has_ended{false};
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    dlock::options how = lost_in_unlock([&] {
        has_begun = true;
        pause_ms(200);
        has_ended = true;
    });
    dlock::mutex m(*locks, "k", how.renew(false));

    const auto worker = std::async(std::launch::async, [&] { lose_and_unlock(s, m); });
    SOON(has_begun);
    locks.reset();
    CHECK(has_ended);
}

TEST(an_on_lost_that_unlock_runs_may_destroy_the_factory)
{
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    dlock::mutex m(*locks, "k", lost_in_unlock([&] { locks.reset(); }).renew(false));
    const dlock::lock other = locks->acquire("other");

    lose_and_unlock(s, m);
    CHECK(!locks && !s.has("other"));
}

inline bool is_blocked(int number)
{
    sigset_t mask;
    return pthread_sigmask(SIG_BLOCK, nullptr, &mask) == 0 && sigismember(&mask, number) == 1;
}

/* The signal is sent to the callback thread alone, so it is never pending for the result thread. */
TEST(a_thread_that_a_callback_starts_gets_the_usual_mask)
{
    std::atomic<int> results{0};
    bool has_started = false;
    const dlock::factory locks = s.open();
    const auto check_mask = [&](dlock::lock) {
        CHECK(!is_blocked(SIGWINCH));
        results++;
    };
    std::atomic<pthread_t> callback_thread{};
    const dlock::options how = lost_in_unlock([&] {
        callback_thread = pthread_self();
        if (is_blocked(SIGWINCH)) {
            locks.acquire_async("other").then(check_mask);
            has_started = true;
        }
    });
    dlock::mutex m(locks, "k", how);

    const auto try_with_signal = [&] {
        lose_and_unlock(s, m);
        pause_ms(2);
        CHECK(pthread_kill(callback_thread, SIGWINCH) == 0);
        return has_started;
    };
    CHECK(soon(try_with_signal));
    SOON(results == 1);
}

#endif /* CXX_CALLBACKS_H */
