/* dlock::mutex, as the standard library uses it. */
#ifndef CXX_MUTEXES_H
#define CXX_MUTEXES_H

#include "tests/cxx/scene.h"

#if __cplusplus >= 201402L
#include <shared_mutex>
#endif

template <class Function> auto elsewhere(Function function) -> decltype(function())
{
    return std::async(std::launch::async, function).get();
}

/* ThreadSanitizer checks that the mutex orders the plain accesses. */
TEST(threads_share_one_mutex)
{
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "k");
    std::vector<std::future<void>> workers(8);
    uint64_t last_fence = 0;
    int sections = 0;
    for (std::future<void> &worker : workers) {
        worker = std::async(std::launch::async, [&] {
            for (int i = 0; i < 25; i++) {
                m.lock_shared();
                CHECK(m.is_acquired() && m.fence() >= last_fence);
                m.unlock_shared();
                const std::lock_guard<dlock::mutex> inside(m);
                CHECK(m.fence() > last_fence);
                last_fence = m.fence();
                sections++;
            }
        });
    }
    workers.clear();
    CHECK(sections == 200 && !s.has("k") && !m.is_acquired() && !m.error());
}

TEST(try_lock_makes_one_attempt_whatever_the_options_say)
{
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "k", patient().retries(100));
    CHECK(m.try_lock());
    m.unlock();
    s.occupy("k");
    const int64_t before = server_scripts(&s.server);
    CHECK(!m.try_lock() && m.error() == DLOCK_BUSY && !elsewhere([&] { return m.error(); }));
    CHECK(!m.try_lock_for(ms(-1)) &&
          !m.try_lock_until(std::chrono::system_clock::time_point::min()));
    CHECK(server_scripts(&s.server) == before + 3 && !m.try_lock_shared());
    const auto end = std::chrono::steady_clock::now() + ms(SHORT_MS);
    CHECK(!m.try_lock_shared_until(end) && std::chrono::steady_clock::now() >= end);
    CHECK(!m.try_lock_for(ms(SHORT_MS)) && m.error() == DLOCK_TIMEOUT);
    s.remove("k");
    CHECK(m.try_lock_until(std::chrono::steady_clock::time_point::max()) && !m.error());
    m.unlock();
    m.unlock();   /* one too many does no harm */
    CHECK(m.try_lock_shared_for(std::chrono::hours::max()));
}

TEST(readers_share_and_a_writer_waits)
{
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "k");
#if __cplusplus >= 201402L
    std::shared_lock<dlock::mutex> reader(m);
#else
    m.lock_shared();
#endif
    CHECK(elsewhere([&] { return m.try_lock_shared() && (m.unlock_shared(), !m.try_lock()); }));
    auto writer = std::async(std::launch::async, [&] { std::lock_guard<dlock::mutex> inside(m); });
    SOON(s.waiters("k") == 1);
    CHECK(m.is_acquired() && !elsewhere([&] { return m.try_lock_shared(); }));
#if __cplusplus < 201402L
    m.unlock_shared();
#else
    reader.unlock();
#endif
}

TEST(a_mutex_renews_unless_it_is_told_not_to)
{
    const dlock::factory locks = s.open();
    const auto how = dlock::options().expiry(ms(3 * SHORT_MS));
    dlock::mutex renewed(locks, "a", how);
    dlock::mutex expiring(locks, "b", dlock::options(how).renew(false));
    const std::lock_guard<dlock::mutex> one(renewed);
    const std::lock_guard<dlock::mutex> other(expiring);
    SOON(!expiring.is_acquired());
    CHECK(renewed.is_acquired() && expiring.error() == DLOCK_LOST);
}

/* A closed connection makes the factory renew at once, so no test waits for a lease of 30 s. */
TEST(with_no_lease_only_renew_false_prevents_renewal)
{
    const dlock::factory locks = s.open();
    const dlock::lock expiring = locks.acquire("expiring", dlock::options().renew(false));
    dlock::mutex m(locks, "mutex", dlock::options().renew(false));
    const std::lock_guard<dlock::mutex> inside(m);
    const dlock::lock lock = locks.acquire("lock");
    const dlock::guard guard(locks.get(), "guard");
    CHECK(expiring && lock && guard);
    SOON(server_info(&s.server, "stats", "pubsub_channels") > 0);

    for (const char *key : {"expiring", "mutex", "lock", "guard"}) {
        server_do(&s.server, "PEXPIRE %s 20000", key);
    }
    server_do(&s.server, "CLIENT KILL TYPE pubsub");
    SOON(s.lease("lock") > 20000 && s.lease("guard") > 20000);
    /* The reply to this comes after every renewal of that round. */
    CHECK(dlock_inspect(locks.get(), "lock", 0, nullptr, nullptr));
    CHECK(s.lease("expiring") <= 20000 && s.lease("mutex") <= 20000);
    CHECK(expiring && m.is_acquired());
}

TEST(a_loss_is_reported_once_and_lets_no_second_thread_in)
{
    std::atomic<int> losses{0};
    const std::thread::id caller = std::this_thread::get_id();
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "k", dlock::options().expiry(ms(3 * SHORT_MS)).on_lost([&] {
        CHECK(std::this_thread::get_id() != caller);
        losses++;
    }));
    std::atomic<bool> is_inside{true};
    m.lock();
    s.remove("k");
    SOON(losses == 1);
    CHECK(!m.is_acquired() && m.error() == DLOCK_LOST);
    CHECK(elsewhere([&] { return !m.try_lock() && m.error() == DLOCK_BUSY; }) && !s.has("k"));
    CHECK(elsewhere([&] { return !m.try_lock_shared_for(ms(SHORT_MS)); }));
    auto next = std::async(std::launch::async, [&] {
        const std::lock_guard<dlock::mutex> inside(m);
        return !is_inside && m.is_acquired();
    });
    pause_ms(100);
    is_inside = false;
    m.unlock();
    CHECK(next.get() && losses == 1);
    m.lock();
    s.remove("k");
    m.unlock();   /* finds the loss before any renewal does */
    CHECK(losses == 2 && m.error() == DLOCK_LOST);
}

template <class Function> bool throws(dlock_code code, const char *part, Function function)
{
    try {
        function();
    } catch (const std::system_error &error) {
        return error.code() == code && strstr(error.what(), part) != nullptr;
    }
    return false;
}

TEST(lock_throws_what_waiting_cannot_fix)
{
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    dlock::mutex m(*locks, "k");
    dlock::mutex data(*locks, "data");
    dlock::mutex seats(*locks, "seats", dlock::options().holders(3));
    std::error_code code;
    server_do(&s.server, "RPUSH data x");
    CHECK(throws(DLOCK_REFUSED, "", [&] { data.lock(); }));
    CHECK(throws(DLOCK_ARGUMENT, "holders", [&] { seats.lock_shared(); }));
    data.lock_shared(code);
    CHECK(code == DLOCK_REFUSED);
    m.lock(code);
    CHECK(!code && !m.try_lock() && m.is_acquired());
    CHECK(throws(DLOCK_ARGUMENT, "itself", [&] { m.lock(); }));
    CHECK(throws(DLOCK_ARGUMENT, "itself", [&] { m.lock_shared(); }));
    auto waits = std::async(std::launch::async,
                            [&] { return throws(DLOCK_CANCELLED, "", [&] { m.lock(); }); });
    std::atomic<bool> is_told{false};
    locks->acquire_async("k", patient()).then([&](dlock::lock) {
        pause_ms(100);
        is_told = true;
    });
    SOON(s.waiters("k") == 2);
    locks.reset();
    CHECK(is_told && !s.has("k"));
    CHECK(waits.get() && !m.is_acquired());
    m.unlock();
    CHECK(throws(DLOCK_CANCELLED, "closed", [&] { m.lock(); }));
}

/* The loss is noticed, and on_lost runs, inside the mutex's call. */
/* The call is slow to return, because a callback runs inside it. */
TEST(the_factorys_destructor_waits_for_a_call_of_a_mutex)
{
    std::atomic<bool> is_inside{false};
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    dlock::mutex m(*locks, "k", dlock::options().renew(false));
    const auto how = dlock::options().expiry(ms(SHORT_MS)).on_lost([&] {
        is_inside = true;
        pause_ms(500);
    });
    s.occupy("k");
    const dlock::lock other = locks->acquire("other");
    const dlock::lock expiring = locks->acquire("expiring", how);
    auto waits = std::async(std::launch::async,
                            [&] { return throws(DLOCK_CANCELLED, "", [&] { m.lock(); }); });
    SOON(is_inside);
    locks.reset();
    CHECK(!s.has("other"));
    CHECK(waits.get());
}

TEST(a_callback_may_destroy_the_factory_during_lock)
{
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    dlock::mutex m(*locks, "k", dlock::options().renew(false));
    const auto how = dlock::options().expiry(ms(SHORT_MS)).on_lost([&] { locks.reset(); });
    s.occupy("k");
    const dlock::lock other = locks->acquire("other");
    const dlock::lock expiring = locks->acquire("expiring", how);
    CHECK(throws(DLOCK_CANCELLED, "", [&] { m.lock(); }) && !s.has("other"));
}

TEST(a_callback_may_destroy_the_factory_and_join_a_waiter)
{
    std::atomic<bool> is_joined{false};
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    dlock::mutex m(*locks, "k");
    s.occupy("k");
    std::thread waiter([&] { CHECK(throws(DLOCK_CANCELLED, "", [&] { m.lock(); })); });
    SOON(s.waiters("k") == 1);
    const dlock::lock other = locks->acquire("other");
    dlock::pending<dlock::lock> started = locks->acquire_async("shutdown");
    started.then([&](dlock::lock) {
        locks.reset();
        waiter.join();
        is_joined = true;
    });
    SOON(is_joined && !s.has("other"));
}

/* The callback thread starts while a caller runs on_lost, and must wait for that. */
TEST(a_callback_may_unlock_a_lost_mutex)
{
    int losses = 0;
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "k", dlock::options().on_lost([&] { losses++; }));
    const auto how = dlock::options().expiry(ms(SHORT_MS)).on_lost([&] {
        const std::lock_guard<dlock::mutex> inside(m);
        s.remove("k");
    });
    const dlock::lock expiring = locks.acquire("expiring", how);
    SOON(turn(locks) && losses == 1);
}

TEST(a_forked_child_destroys_a_mutex_that_is_in_use)
{
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "k");
    m.lock();
    server_pause(&s.server);
    auto leaves = std::async(std::launch::async, [&] { m.unlock(); });
    dlock_stats stats;
    SOON((dlock_stats_get(locks.get(), &stats), stats.pending == 1));
    const auto child = [](void *it) {
        alarm(8);   /* less than the destructor's limit for a thread in unlock() */
        static_cast<dlock::mutex *>(it)->~mutex();
        return 0;
    };
    CHECK(child_wait(child_start(child, &m)) == 0);
    server_continue(&s.server);
}

TEST(lock_tries_again_if_a_grant_expires_during_a_callback)
{
    bool has_stalled = false;
    dlock_config config = DLOCK_INIT;
    config.abstain_ms = DLOCK_NO_ABSTAIN;
    config.user = &has_stalled;
    config.on_event = [](const dlock_event *event, void *user) {
        if (event->kind == DLOCK_EVENT_ACQUIRED && !*static_cast<bool *>(user)) {
            *static_cast<bool *>(user) = true;
            pause_ms(2 * SHORT_MS);
        }
    };
    const dlock::factory locks(s.server.url, config);
    dlock::mutex m(locks, "k", dlock::options().expiry(ms(SHORT_MS)).renew(false));
    const std::lock_guard<dlock::mutex> inside(m);
    CHECK(has_stalled && m.is_acquired());
}

/* fail_open lets the second thread past the silent server, but not past the first thread. */
TEST(try_lock_for_keeps_its_time_while_another_thread_is_inside)
{
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "k", dlock::options().fail_open());
    CHECK(kill(s.server.pid, SIGSTOP) == 0);
    CHECK(m.try_lock_for(ms(20)));
    const int64_t began = now_ms();
    CHECK(!std::async(std::launch::async, [&] { return m.try_lock_for(ms(20)); }).get());
    CHECK(now_ms() - began < 15000);   /* half of the time for one reply */
    CHECK(kill(s.server.pid, SIGCONT) == 0);
    m.unlock();
}

/* The standard allows this while the first thread is still inside unlock(). */
TEST(the_last_user_may_destroy_the_mutex)
{
    const dlock::factory locks = s.open();
    for (int i = 0; i < 50; i++) {
        auto *m = new dlock::mutex(locks, "k");
        m->lock();
        const auto last = std::async(std::launch::async, [m] {
            m->lock();
            delete m;   /* releases the lock */
        });
        SOON(s.waiters("k") == 1);
        m->unlock();
    }
    CHECK(!s.has("k"));
}

/* --- dlock::recursive_mutex */

TEST(only_the_outermost_lock_and_unlock_reach_the_server)
{
    const dlock::factory locks = s.open();
    dlock::recursive_mutex m(locks, "k", dlock::options().expiry(ms(AMPLE_MS)).renew(false));
    const auto now = std::chrono::steady_clock::now();
    std::error_code code;
    m.unlock();   /* one too many does no harm */
    m.lock(code);
    const uint64_t fence = m.fence();
    const int64_t heard = server_heard(&s.server);
    m.lock();
    m.lock(code);
    CHECK(!code && m.try_lock() && m.try_lock_for(ms(0)) && m.try_lock_until(now));
    for (int i = 0; i < 5; i++) {
        m.unlock();
        CHECK(m.is_acquired() && m.fence() == fence);
    }
    CHECK(server_heard(&s.server) == heard);
    CHECK(server_integer(&s.server, "EVAL %s 1 %s %s", DLOCK_IF_HELD "return 1", m.key(),
                         m.owner()) == 1);
    CHECK(elsewhere([&] { return m.unlock(), !m.try_lock() && m.error() == DLOCK_BUSY; }));
    CHECK(elsewhere([&] { return !m.try_lock_for(ms(20)) && !m.try_lock_until(now); }));
    CHECK(m.is_acquired() && !dlock::recursive_mutex(locks, "k").try_lock());
    m.unlock();
    SOON(!s.has("k"));
    CHECK(!m.is_acquired());
}

/* ThreadSanitizer checks that the mutex also protects its own depth. */
TEST(threads_share_one_recursive_mutex)
{
    const dlock::factory locks = s.open();
    dlock::recursive_mutex m(locks, "k");
    std::vector<std::future<void>> workers(4);
    int steps = 0;
    for (std::future<void> &worker : workers) {
        worker = std::async(std::launch::async, [&] {
            for (int i = 0; i < 25; i++) {
                const std::lock_guard<dlock::recursive_mutex> outer(m);
                const int before = steps;
                m.lock();
                m.unlock();
                steps = before + 1;
            }
        });
    }
    workers.clear();
    CHECK(steps == 100 && !s.has("k"));
}

TEST(a_nested_lock_fails_once_the_lock_is_gone)
{
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    dlock::recursive_mutex m(*locks, "k", dlock::options().expiry(ms(3 * SHORT_MS)));
    std::error_code code;
    m.lock();
    s.remove("k");
    SOON(!m.is_acquired());
    m.lock(code);
    CHECK(code == DLOCK_LOST && !m.try_lock() && m.error() == DLOCK_LOST);
    CHECK(throws(DLOCK_LOST, "", [&] { m.lock(); }) && !s.has("k"));
    CHECK(elsewhere([&] { return !m.try_lock(); }));
    m.unlock();   /* the calls that failed need none */
    CHECK(elsewhere([&] { return m.try_lock_for(ms(AMPLE_MS)) && (m.unlock(), true); }));

    dlock::recursive_mutex held(*locks, "held");
    held.lock();
    const auto child = [](void *it) {
        auto *inherited = static_cast<dlock::recursive_mutex *>(it);
        const bool fails = throws(DLOCK_LOST, "fork", [&] { inherited->lock(); });
        inherited->unlock();
        return fails && !inherited->try_lock() ? 0 : 1;
    };
    CHECK(child_wait(child_start(child, &held)) == 0 && s.has("held"));
    locks.reset();
    CHECK(throws(DLOCK_LOST, "closed", [&] { held.lock(); }));
    held.unlock();
    CHECK(throws(DLOCK_CANCELLED, "closed", [&] { held.lock(); }));
}

/* --- two mutexes in opposite orders */

/* The pause is random, and after such a slow refusal it is up to 500 ms. The contests below need it
 * only if their threads really run at the same time, which they may not on a busy machine. */
TEST(lock_pauses_after_a_failed_try_lock)
{
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "k");
    int pauses = 0;
    for (int i = 0; i < 40 && pauses < 3; i++) {
        s.occupy("k");
        server_do(&s.server, "CLIENT PAUSE 150");
        CHECK(!m.try_lock());
        const int64_t refused_at = now_ms();
        s.remove("k");
        m.lock();
        pauses += now_ms() - refused_at >= 150 ? 1 : 0;
        m.unlock();
    }
    CHECK(pauses == 3);
}

enum { RIVALS = 8, SECTIONS = 20 };

struct contest {
    const char *url;
    std::atomic<int> joined;
    std::atomic<int> inside;
    std::atomic<uint64_t> commands;

    /* std::scoped_lock calls std::lock. */
    void run(dlock::mutex &a, dlock::mutex &b)
    {
        const bool reversed = joined++ % 2 == 1;
        SOON(joined == RIVALS);
        for (int i = 0; i < SECTIONS; i++) {
            std::lock(reversed ? b : a, reversed ? a : b);
            CHECK(inside++ == 0);
            pause_ms(2);
            inside--;
            a.unlock();
            b.unlock();
        }
    }
    void count(const dlock::factory &locks)
    {
        dlock_stats stats;
        dlock_stats_get(locks.get(), &stats);
        commands += stats.commands;
    }
    void judge(const char *who) const
    {
        printf("%s: %.1f commands for each section\n", who,
               static_cast<double>(commands) / (RIVALS * SECTIONS));
        CHECK(commands < 50 * RIVALS * SECTIONS);
    }
};

TEST(opposite_orders_make_progress_in_threads)
{
    for (const bool shares : {true, false}) {
        const dlock::factory locks = s.open();
        contest it = {};
        dlock::mutex a(locks, "a");
        dlock::mutex b(locks, "b");
        std::vector<std::future<void>> workers(RIVALS);
        for (std::future<void> &worker : workers) {
            worker = std::async(std::launch::async, [&] {
                dlock::mutex own_a(locks, "a");
                dlock::mutex own_b(locks, "b");
                it.run(shares ? a : own_a, shares ? b : own_b);
            });
        }
        workers.clear();
        it.count(locks);
        it.judge(shares ? "threads that share two mutexes" : "threads with their own mutexes");
    }
}

TEST(opposite_orders_make_progress_in_processes)
{
    contest *it = new (shared_memory(sizeof *it)) contest();
    const auto rival = [](void *shared) {
        contest *ours = static_cast<contest *>(shared);
        const dlock::factory locks(ours->url);
        dlock::mutex a(locks, "a");
        dlock::mutex b(locks, "b");
        ours->run(a, b);
        ours->count(locks);
        return 0;
    };
    pid_t rivals[RIVALS];
    it->url = s.server.url;
    for (pid_t &pid : rivals) {
        pid = child_start(rival, it);
    }
    for (const pid_t pid : rivals) {
        CHECK(child_wait(pid) == 0);
    }
    it->judge("processes");
}

#endif /* CXX_MUTEXES_H */
