/* acquire_async and release_async, with and without an event loop. */
#ifndef CXX_ASYNC_H
#define CXX_ASYNC_H

#include "tests/cxx/scene.h"

#include <sched.h>
#include <sys/mman.h>
#ifdef __cpp_impl_coroutine
#include <coroutine>
#endif

TEST(futures_need_no_loop)
{
    const dlock::factory locks = s.open();
    dlock::lock first = locks.acquire_async("k").future().get();
    std::future<dlock::lock> plain = locks.acquire_async("k", patient()).future();
    SOON(s.waiters("k") == 1);
    CHECK(first && plain.wait_for(ms(0)) == std::future_status::timeout);
    CHECK(first.release_async().future().get() && !first);
    dlock::lock second = plain.get();
    CHECK(second);
    s.remove("k");
    const dlock::result lost = second.release_async().future().get();
    CHECK(!lost && lost.error() == DLOCK_LOST && lost.why().text[0] != '\0');
    CHECK(second.release_async().future().get().error() == DLOCK_ARGUMENT);
    dlock::pending<dlock::lock> once = locks.acquire_async("k");
    CHECK(!once.future().get().error() && mentions(once.future().get().why(), "already taken"));
}

TEST(a_callback_runs_in_the_result_thread_however_late_it_comes)
{
    const dlock::factory locks = s.open();
    std::promise<std::thread::id> where;
    dlock::pending<dlock::lock> started = locks.acquire_async("k");
    SOON(s.has("k"));
    pause_ms(100);
    started.then([&](dlock::lock lock) {
        CHECK(lock && lock.release_async().future().get());
        where.set_value(std::this_thread::get_id());
    });
    CHECK(where.get_future().get() != std::this_thread::get_id());
}

TEST(long_work_in_a_callback_is_renewed_and_learns_of_a_loss)
{
    std::atomic<bool> lost{false};
    std::atomic<int> stage{0};
    const dlock::factory locks = s.open();
    const auto how =
        dlock::options().expiry(ms(3 * SHORT_MS)).renew().on_lost([&] { lost = true; });
    locks.acquire_async("k", how).then([&](dlock::lock lock) {
        pause_ms(4 * SHORT_MS);
        CHECK(lock && !lost);
        stage = 1;
        SOON(lost);
        stage = 2;
    });
    SOON(stage == 1);
    s.remove("k");
    SOON(stage == 2);
}

TEST(a_loop_gets_all_results_and_no_thread)
{
    const int before = threads();
    const dlock::factory locks = s.open();
    std::vector<dlock::lock> got;
    bool released = false;
    CHECK(locks.fd() >= 0);
    for (int i = 0; i < 2; i++) {
        locks.acquire_async("k", patient().renew()).then([&](dlock::lock lock) {
            got.push_back(std::move(lock));
        });
    }
    pause_ms(50);
    CHECK(got.empty());
    SOON(turn(locks) && got.size() == 1);
    got[0].release_async().then([&](bool good) { released = good; });
    SOON(turn(locks) && released && got.size() == 2);
    CHECK(got[1] && !locks.acquire_async("j").future().get().error());
    CHECK(threads() == before);
}

TEST(a_loop_that_comes_late_takes_over)
{
    const dlock::factory locks = s.open();
    std::atomic<bool> got{false};
    const std::thread::id loop = std::this_thread::get_id();
    dlock::lock holder = locks.acquire("k");
    locks.acquire_async("k", patient()).then([&](dlock::lock lock) {
        CHECK(lock && std::this_thread::get_id() == loop);
        got = true;
    });
    locks.process();
    CHECK(holder.release());
    pause_ms(100);
    SOON(turn(locks) && got);
}

TEST(a_dropped_call_leaves_nothing)
{
    const dlock::factory locks = s.open();
    dlock::lock holder = locks.acquire("busy", dlock::options().expiry(ms(AMPLE_MS)));
    {
        const auto waits = locks.acquire_async("busy", patient());
        const auto has = locks.acquire_async("free", dlock::options().expiry(ms(AMPLE_MS)));
        const auto unread = locks.acquire_async("busy", patient()).future();
        SOON(s.waiters("busy") == 2 && s.has("free"));
        pause_ms(50);
    }
    SOON(s.waiters("busy") == 0 && !s.has("free"));
    holder.release_async();
    SOON(!s.has("busy"));
}

/* While this exists, the caller and its new threads share one processor. A thread that is woken
 * then tends to run before the one that woke it has finished. */
struct one_processor {
    one_processor()
    {
        cpu_set_t one;
        CPU_ZERO(&one);
        CPU_SET(static_cast<size_t>(sched_getcpu()), &one);
        CHECK(sched_getaffinity(0, sizeof before, &before) == 0);
        CHECK(sched_setaffinity(0, sizeof one, &one) == 0);
    }
    ~one_processor() { sched_setaffinity(0, sizeof before, &before); }
    one_processor(const one_processor &) = delete;
    one_processor &operator=(const one_processor &) = delete;

    cpu_set_t before;
};

TEST(a_dropped_future_does_not_wait_for_the_result_thread)
{
    const one_processor shared;
    std::atomic<int> stage{0};
    const dlock::factory locks = s.open();
    locks.acquire_async("long").then([&](dlock::lock) {
        stage = 1;
        SOON(stage == 2);
    });
    SOON(stage == 1);
    {
        const auto unread = locks.acquire_async("k", dlock::options().renew()).future();
        SOON(s.has("k"));
        pause_ms(50);
    }
    SOON(!s.has("k"));
    stage = 2;
    for (int i = 0; i < 1000; i++) {   /* the result thread may still have the promise */
        CHECK(locks.acquire_async("k").future().wait_for(ms(AMPLE_MS)) ==
              std::future_status::ready);
        CHECK(!s.has("k"));
    }
}

TEST(a_dropped_release_is_sent_once)
{
    dlock_stats stats;
    const dlock::factory locks = s.open();
    locks.acquire("k").release_async();
    SOON((dlock_stats_get(locks.get(), &stats), stats.released == 1));
    CHECK(stats.undone == 0 && stats.debts == 0);
}

TEST(a_lock_cancels_its_started_call_before_it_waits)
{
    const dlock::factory locks = s.open();
    dlock_options forever = DLOCK_INIT;
    bool granted = true;
    const auto done = [](dlock_lock *, bool answer, void *it) {
        *static_cast<bool *>(it) = answer;
    };
    forever.wait_ms = DLOCK_FOREVER;
    s.occupy("k");
    {
        dlock::lock lock;
        CHECK(dlock_acquire_start(locks.get(), lock.get(), "k", &forever, done, &granted));
    }
    CHECK(!granted);
}

TEST(a_dropped_call_no_longer_reads_its_token)
{
    const dlock::factory locks = s.open();
    const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
    auto *token = static_cast<dlock_token *>(shared_memory(page));
    s.occupy("k");
    CHECK(locks.fd() >= 0);
    {
        const auto waits = locks.acquire_async("k", patient().cancel_token(*token));
        SOON(turn(locks) && s.waiters("k") == 1);
    }
    CHECK(mprotect(token, page, PROT_NONE) == 0);
    SOON(turn(locks) && s.waiters("k") == 0);
}

TEST(the_factorys_end_ends_every_call)
{
    std::error_code told;
    std::unique_ptr<dlock::factory> locks(new dlock::factory(s.open()));
    s.occupy("busy");
    auto unclaimed = locks->acquire_async("busy", patient());
    auto granted = locks->acquire_async("free");
    std::future<dlock::lock> plain = locks->acquire_async("busy", patient()).future();
    locks->acquire_async("busy", patient()).then([&](dlock::lock lock) { told = lock.error(); });
    SOON(s.waiters("busy") == 3 && s.has("free"));
    pause_ms(50);
    locks.reset();
    CHECK(told == DLOCK_CANCELLED && plain.get().error() == DLOCK_CANCELLED);
    CHECK(unclaimed.future().get().error() == DLOCK_CANCELLED);
    CHECK(granted.future().get().error() == DLOCK_CANCELLED);
    CHECK(s.waiters("busy") == 0 && !s.has("free"));
}

TEST(a_callback_may_destroy_the_factory)
{
    const auto locks = std::make_shared<dlock::factory>(s.open());
    CHECK(!locks->acquire_async("first").future().get().error());
    const int running = threads();
    std::atomic<bool> returned{false};
    dlock::pending<dlock::lock> started = locks->acquire_async("k");
    started.then([&](dlock::lock lock) {
        std::error_code unused;
        *locks = dlock::factory("", unused);
        returned = static_cast<bool>(lock);
    });
    SOON(returned && threads() == running - 2 && !s.has("k"));
}

TEST(a_forked_child_does_not_wait_for_its_parents_calls)
{
    const dlock::factory locks = s.open();
    CHECK(locks.fd() >= 0);
    s.occupy("k");
    dlock::future<dlock::lock> waits = locks.acquire_async("k", patient()).future();
    const auto child = [](void *it) {
        auto &inherited = *static_cast<dlock::future<dlock::lock> *>(it);
        CHECK(inherited.wait_for(ms(0)) == std::future_status::ready);
        const dlock::lock none = inherited.get();
        return mentions(none.why(), "fork") ? 0 : 1;
    };
    CHECK(child_wait(child_start(child, &waits)) == 0);
    s.remove("k");
    CHECK(!waits.get().error());
}

/* The child has only the result thread, so it ends when the callback returns. */
TEST(a_child_that_a_callback_forks_gets_no_further_result)
{
    std::atomic<pid_t> child{0};
    const pid_t parent = getpid();
    const dlock::factory locks = s.open();
    dlock::pending<dlock::lock> next = locks.acquire_async("b");
    SOON(s.has("b"));
    locks.acquire_async("a").then([&](dlock::lock lock) {
        next.then([&](dlock::lock) { CHECK(getpid() == parent); });
        child = fork();
        if (child == 0) {
            static pthread_key_t ends;   /* TSan would crash in the exit() after the last thread */
            CHECK(!lock && lock.error() == DLOCK_LOST);
            CHECK(pthread_key_create(&ends, [](void *) { _exit(7); }) == 0);
            CHECK(pthread_setspecific(ends, &ends) == 0);
        }
    });
    SOON(child != 0);
    CHECK(child_wait(child) == 7);
}

/* get() takes a call away from the result thread, which may be about to deliver it. */
TEST(waiting_threads_race_with_the_result_thread)
{
    const dlock::factory locks = s.open();
    std::vector<std::future<void>> workers(4);
    int sections = 0;
    for (std::future<void> &worker : workers) {
        worker = std::async(std::launch::async, [&] {
            for (unsigned i = 0; i < 100; i++) {
                auto started = locks.acquire_async("k", patient()).future();
                usleep(i % 2 * i * 5);
                dlock::lock lock = started.get();
                sections += lock ? 1 : 0;
                CHECK(lock.release_async().future().get());
            }
        });
    }
    workers.clear();
    CHECK(sections == 400);
}

#ifdef __cpp_impl_coroutine
struct task {
    struct promise_type {
        task get_return_object()
        {
            return task(std::coroutine_handle<promise_type>::from_promise(*this));
        }
        std::suspend_never initial_suspend() { return {}; }
        std::suspend_always final_suspend() noexcept { return {}; }
        void return_void() {}
        void unhandled_exception() { abort(); }
    };
    explicit task(std::coroutine_handle<> it) : frame(it) {}
    task(task &&other) noexcept : frame(std::exchange(other.frame, nullptr)) {}
    ~task()
    {
        if (frame) {
            frame.destroy();
        }
    }
    std::coroutine_handle<> frame;
};

inline task section(const dlock::factory &locks, std::atomic<int> &done, std::thread::id &where)
{
    CHECK((co_await locks.acquire_async("")).error() == DLOCK_ARGUMENT);
    dlock::lock lock = co_await locks.acquire_async("k", patient());
    where = std::this_thread::get_id();
    const bool released = co_await lock.release_async();
    done += released ? 1 : 0;
}

TEST(coroutines_resume_where_the_manual_says)
{
    for (const bool has_loop : {false, true}) {
        std::vector<task> tasks;
        std::atomic<int> done{0};
        std::thread::id where;
        const dlock::factory locks = s.open();
        CHECK(!has_loop || turn(locks));
        tasks.reserve(50);
        while (tasks.size() < 50) {
            tasks.push_back(section(locks, done, where));
        }
        SOON((!has_loop || turn(locks)) && done == 50);
        CHECK((where == std::this_thread::get_id()) == has_loop);
    }
}

TEST(a_destroyed_coroutine_leaves_the_queue)
{
    const dlock::factory locks = s.open();
    std::atomic<int> done{0};
    std::thread::id where;
    s.occupy("k");
    {
        const task waits = turn(locks) ? section(locks, done, where) : task(nullptr);
        SOON(turn(locks) && s.waiters("k") == 1);
    }
    SOON(turn(locks) && s.waiters("k") == 0);
    CHECK(where == std::thread::id());
}

inline task await_elsewhere(dlock::pending<dlock::lock> &call, std::error_code &result)
{
    result = (co_await call).error();
}

TEST(a_destroyed_coroutine_is_not_resumed_by_a_call_that_outlives_it)
{
    const dlock::factory locks = s.open();
    std::error_code result;
    CHECK(turn(locks));
    s.occupy("k");
    dlock::pending<dlock::lock> call = locks.acquire_async("k", patient());
    {
        const task waits = await_elsewhere(call, result);
        SOON(turn(locks) && s.waiters("k") == 1);
    }
    SOON(turn(locks) && s.waiters("k") == 0);
    CHECK(!result);
    const task again = await_elsewhere(call, result);
    CHECK(result == DLOCK_ARGUMENT);
}
#endif

#endif /* CXX_ASYNC_H */
