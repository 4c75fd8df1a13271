/* dlock::recursive_mutex: a lock with the interface of std::recursive_timed_mutex. */
#pragma once
#include "cxx/values.h"
#include "cxx/mutex.h"

namespace dlock {

/* A mutex that its holder may lock again. Only the outermost lock and unlock reach the server, and
 * two objects for one key wait for each other. Once the lock is lost, a nested call fails with
 * LOST, because a new lock would hide the gap from the outer code. */
class recursive_mutex : private mutex {
public:
    using mutex::mutex;

    /* Without exceptions, a nested call returns even after a loss: ask is_acquired(). */
    void lock()
    {
        if (!is_inside()) {
            mutex::lock();
        } else if (!is_acquired()) {
            detail::throw_if_failed(why());
        }
        depth_++;
    }
    void lock(std::error_code &code) noexcept
    {
        if (descend([this] { return acquire(detail::place::WRITING, DLOCK_FOREVER); })) {
            code.clear();
        } else {
            code = detail::code_of(failure());
        }
    }
    bool try_lock() noexcept { return try_lock_for(std::chrono::milliseconds(0)); }
    bool try_lock_for(detail::milliseconds time) noexcept
    {
        return descend([&] { return mutex::try_lock_for(time); });
    }
    template <class Clock, class Duration>
    bool try_lock_until(const std::chrono::time_point<Clock, Duration> &end)
    {
        return descend([&] { return mutex::try_lock_until(end); });
    }

    /* Does nothing in a thread that has not locked the mutex. */
    void unlock() noexcept
    {
        if (!is_inside()) {
            return;
        }

        depth_--;
        if (depth_ == 0) {
            mutex::unlock();
        }
    }

    using mutex::error;
    using mutex::fence;
    using mutex::is_acquired;
    using mutex::key;
    using mutex::owner;
    using mutex::why;

private:
    bool is_inside() const noexcept { return own_handle() != nullptr; }

    template <class Acquire> bool descend(Acquire outermost)
    {
        bool held;
        if (is_inside()) {
            held = is_acquired();
        } else {
            held = outermost();
        }

        if (held) {
            depth_++;
        }
        return held;
    }

    size_t depth_ = 0;   /* the base keeps other threads out, even after a loss */
};

}  // namespace dlock
