/* The C++ layer without threads, exceptions and RTTI. */
#define DLOCK_NO_THREADS
#define DLOCK_IMPLEMENTATION
#include "tests/cxx/scene.h"

/* Without threads, a call that blocks cannot have its lock renewed. */
static dlock::options named_lease()
{
    return dlock::options().expiry(ms(AMPLE_MS));
}

TEST(a_bad_url_gives_a_false_factory)
{
    const dlock::factory locks("redis://127.0.0.1:port");
    CHECK(!locks && locks.error() == DLOCK_ARGUMENT && mentions(locks.acquire("k").why(), "port"));
}

TEST(without_a_loop_an_asynchronous_call_blocks)
{
    const dlock::factory locks = s.open();
    bool released = false;
    std::future<dlock::lock> plain = locks.acquire_async("k", named_lease()).future();
    dlock::lock lock = plain.get();
    CHECK(lock);
    lock.release_async().then([&](bool good) { released = good; });
    CHECK(released && !s.has("k") && threads() == 1);
    CHECK(mentions(locks.acquire_async("k", dlock::options().renew()).future().get().why(),
                   "Without threads"));
    CHECK(mentions(locks.acquire_async("k").future().get().why(), "expiry_ms"));
}

TEST(a_blocking_acquire_must_name_a_lease_or_turn_renewal_off)
{
    const dlock::factory locks = s.open();
    const dlock::lock refused = locks.acquire("k");
    CHECK(refused.error() == DLOCK_ARGUMENT && mentions(refused.why(), "expiry_ms"));
    const dlock::lock lock = locks.acquire("k", dlock::options().renew(false));
    CHECK(lock && s.has("k") && s.lease("k") <= DLOCK_DEFAULT_EXPIRY_MS);
}

TEST(with_a_loop_it_does_not)
{
    const dlock::factory locks = s.open();
    dlock::lock holder = locks.acquire("k", named_lease());
    dlock::lock next;
    CHECK(locks.fd() >= 0);
    locks.acquire_async("k", patient().renew()).then([&](dlock::lock it) { next = std::move(it); });
    SOON(turn(locks) && s.waiters("k") == 1);
    CHECK(holder.release_async().future().get());
    SOON(turn(locks) && next);
}

TEST(a_mutex_must_be_told_not_to_renew)
{
    const dlock::factory locks = s.open();
    dlock::mutex renewed(locks, "k");
    dlock::mutex plain(locks, "k", dlock::options().renew(false));
    std::error_code code;
    renewed.lock(code);
    CHECK(code == DLOCK_ARGUMENT && mentions(renewed.why(), "leave auto_renew off"));
    const std::lock_guard<dlock::mutex> inside(plain);
    CHECK(plain.is_acquired() && s.has("k"));
}

TEST(lock_does_not_return_without_the_lock)
{
    const dlock::factory locks = s.open();
    dlock::mutex m(locks, "data", dlock::options().renew(false));
    server_do(&s.server, "RPUSH data x");
    server_do(&s.server, "PEXPIRE data %d", SHORT_MS);
    m.lock();
    CHECK(m.is_acquired());
}

TEST(a_nested_lock_returns_after_a_loss_and_needs_its_unlock)
{
    const dlock::factory locks = s.open();
    dlock::recursive_mutex m(locks, "k", dlock::options().expiry(ms(SHORT_MS)).renew(false));
    m.lock();
    SOON(!m.is_acquired() && !s.has("k"));
    m.lock();
    CHECK(!m.is_acquired() && m.error() == DLOCK_LOST);
    m.unlock();
    CHECK(!m.try_lock() && m.error() == DLOCK_LOST);
    m.unlock();
    CHECK(m.try_lock_for(ms(AMPLE_MS)));
}

int main()
{
    return run_side_by_side(2);
}
