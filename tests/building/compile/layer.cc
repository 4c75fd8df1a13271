/* Uses each template of the C++ layer once, without a server. */
#include "dlock.h"   /* as another header of the program might */

#define DLOCK_CXX
#include "dlock.h"   // NOLINT(readability-duplicate-include): this one adds the layer

#include "tests/harness/servers/closed.h"

#include <mutex>

int main()
{
    std::error_code code;
    const dlock::factory locks(std::string(closed_port_url()), code);
    const auto how = dlock::options().expiry(std::chrono::seconds(1)).on_lost([] {});
    dlock::mutex mutex(locks, "k", dlock::options().on_lost([](const dlock_error &) {}));
    int wrong = code ? 1 : 0;
    wrong += locks.acquire("k", how).error() != DLOCK_UNREACHABLE;
    wrong += locks.acquire_all({"a", "b"}).error() != DLOCK_UNREACHABLE;
    wrong += locks.acquire_async("k").future().get().release_async().future().get();
    locks.acquire_async("").then([&](dlock::lock lock) { wrong += !lock.error(); });
    wrong += mutex.try_lock_until(std::chrono::steady_clock::now());
    wrong += std::unique_lock<dlock::mutex>(mutex, std::try_to_lock).owns_lock();
    wrong += dlock::recursive_mutex(locks, "k").try_lock_until(std::chrono::steady_clock::now());
    return wrong;
}
