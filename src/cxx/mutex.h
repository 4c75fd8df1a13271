/* dlock::mutex: a lock with the interface of std::shared_timed_mutex. */
#pragma once
#include "cxx/values.h"
#include "cxx/options.h"
#include "cxx/pending.h"
#include "cxx/factory.h"

namespace dlock {
namespace detail {

/* One thread's use of a mutex. Only the thread that has made it BUSY or LEAVING may change it. */
struct place {
    enum {
        IDLE,
        FAILED,      /* idle, but its thread may still ask why */
        BUSY,
        LEAVING,
        WRITING,
        READING
    };
    std::atomic<int> state{IDLE};
    std::atomic<std::thread::id> thread{std::thread::id()};
    std::atomic<place *> next{nullptr};
    holding held;
    const dlock_options *options = nullptr;             /* of the mutex                        */
    std::atomic<bool> knows_loss{false};                /* on_lost has run for this lock       */
    std::chrono::steady_clock::time_point refused_at;   /* its last try_lock found a holder,   */
    std::chrono::steady_clock::duration refusal_took{}; /* in this time; 0 = it did not        */

    bool change(int from, int to) noexcept { return state.compare_exchange_strong(from, to); }
    bool is_mine() const noexcept { return thread.load() == std::this_thread::get_id(); }

    static void on_lost(dlock_lock *handle, void *user) noexcept
    {
        place *at = static_cast<place *>(user);
        at->knows_loss = true;
        at->options->on_lost(handle, at->options->user);
    }
};

/* The places of a mutex: a list that only grows, to the number of threads that use it at once. */
class places : pinned {
public:
    ~places()
    {
        for (place *at = first_.next; at != nullptr;) {
            const std::unique_ptr<place> added(at);
            at = at->next;
        }
    }

    /* Releases all locks. As with std::mutex, the thread that unlocked before the last one may not
     * have returned yet. The limit is for an exit() in on_lost, which that thread may wait for. */
    void release() noexcept
    {
        for (place *at = &first_; at != nullptr; at = at->next) {
            dlocki_async_wait(&at->held.handle, true);
            for (int ms = 0; at->state == place::LEAVING && ms < 10000; ms++) {
                std::this_thread::sleep_for(std::chrono::milliseconds(1));
            }
            at->held.release();
        }
    }

    /* Changes the state of one place, and returns it; or NULL. */
    place *change(int from, int to, bool only_mine) noexcept
    {
        for (place *at = &first_; at != nullptr; at = at->next) {
            const bool matches = at->state == from && (!only_mine || at->is_mine());
            if (matches && at->change(from, to)) {
                return at;
            }
        }
        return nullptr;
    }

    /* Returns the place where this thread holds the mutex, or NULL. */
    place *held_here() noexcept
    {
        for (place *at = &first_; at != nullptr; at = at->next) {
            if (at->state >= place::WRITING && at->is_mine()) {
                return at;
            }
        }
        return nullptr;
    }

    /* Returns a BUSY place; NULL: out of memory. Threads that have ended leave FAILED places, so a
     * long list reuses those too. */
    place *claim() noexcept
    {
        const int long_list = 256;
        place *at = change(place::FAILED, place::BUSY, true);
        if (at != nullptr && at->is_mine()) {
            return at;
        }

        if (at == nullptr) {
            at = change(place::IDLE, place::BUSY, false);
        }
        if (at == nullptr && count_ >= long_list) {
            at = change(place::FAILED, place::BUSY, false);
        }
        if (at == nullptr) {
            at = add();
        }

        if (at != nullptr) {
            at->thread = std::this_thread::get_id();
            at->refusal_took = {};
        }
        return at;
    }

private:
    place *add() noexcept
    {
        place *added = new (std::nothrow) place;
        if (added == nullptr) {
            return nullptr;
        }
        added->state = place::BUSY;

        place *next = first_.next;
        do {
            added->next = next;
        } while (!first_.next.compare_exchange_weak(next, added));
        count_++;
        return added;
    }

    place first_;
    std::atomic<int> count_{1};
};

}  // namespace detail

/* Meets the standard's requirements for a shared timed mutex. Threads may share one object, and
 * each then waits in the server's queue. The lease is renewed unless the options say renew(false).
 * Their wait and retries are ignored, because each function says how long it waits. */
class mutex {
public:
    mutex(const factory &from, detail::text key, const options &how = options())
        : key_(key.data != nullptr ? key.data : "", key.size), how_(how), fault_(from.why_)
    {
        dlocki_ref_get(from.get(), &factory_);
        how_.fields_.auto_renew = how.fields_.auto_renew || !how.renew_is_set_;

        if (how.fields_.holders != 0 && how.fields_.holders != 1) {
            fault_ = detail::error_of(DLOCK_ARGUMENT, "A mutex has no `holders`: call lock_shared, "
                                                      "or use factory::acquire for seats.");
        }
    }
    mutex(factory &&, detail::text, const options & = options()) = delete;
    mutex(const mutex &) = delete;
    mutex &operator=(const mutex &) = delete;
    ~mutex()
    {
        if (!dlocki_is_inherited(&factory_)) {   /* a forked child has none of the threads */
            places_.release();
        }
    }

    /* These wait forever, even if the server is down. They throw std::system_error for errors that
     * retrying cannot fix. Without exceptions they retry nevertheless, once a second: to learn of
     * the error, pass an error_code. */
    void lock() { acquire_or_throw(detail::place::WRITING); }
    void lock_shared() { acquire_or_throw(detail::place::READING); }
    void lock(std::error_code &code) noexcept { acquire_or_say(detail::place::WRITING, code); }
    void lock_shared(std::error_code &code) noexcept
    {
        acquire_or_say(detail::place::READING, code);
    }

    /* These make one attempt, which takes a round trip. */
    bool try_lock() noexcept { return acquire(detail::place::WRITING, 0); }
    bool try_lock_shared() noexcept { return acquire(detail::place::READING, 0); }

    bool try_lock_for(detail::milliseconds time) noexcept
    {
        return acquire(detail::place::WRITING, time.count);
    }
    bool try_lock_shared_for(detail::milliseconds time) noexcept
    {
        return acquire(detail::place::READING, time.count);
    }
    template <class Clock, class Duration>
    bool try_lock_until(const std::chrono::time_point<Clock, Duration> &end)
    {
        return acquire_until(detail::place::WRITING, end);
    }
    template <class Clock, class Duration>
    bool try_lock_shared_until(const std::chrono::time_point<Clock, Duration> &end)
    {
        return acquire_until(detail::place::READING, end);
    }

    /* If one of these finds that the lock was lost, on_lost runs before it returns: in the callback
     * thread if that is free, and otherwise in the caller, even while another callback runs. */
    void unlock() noexcept { release(detail::place::WRITING); }
    void unlock_shared() noexcept { release(detail::place::READING); }

    /* These are about the calling thread: its lock, or else its last call. */
    bool is_acquired() const noexcept { return dlock_is_acquired(own_handle()); }
    uint64_t fence() const noexcept { return dlock_fence(own_handle()); }
    const char *key() const noexcept { return dlock_key(own_handle()); }
    const char *owner() const noexcept { return dlock_owner(own_handle()); }
    std::error_code error() const noexcept { return detail::code_of(why()); }
    dlock_error why() const noexcept
    {
        detail::place *at = places_.change(detail::place::FAILED, detail::place::BUSY, true);
        if (at == nullptr) {
            at = places_.held_here();
            return at != nullptr ? at->held.why() : dlock_error();
        }

        const dlock_error copy = at->held.why();
        at->state = detail::place::FAILED;
        return copy;
    }

private:
    friend class recursive_mutex;
    using clock = std::chrono::steady_clock;
    enum { TRIPS_MIN = 32, TRIPS_MAX = 256 };

    const dlock_lock *own_handle() const noexcept
    {
        const detail::place *at = places_.held_here();
        return at != nullptr ? &at->held.handle : nullptr;
    }

    dlock_error failure() const noexcept
    {
        const dlock_error last = why();
        if (last.code == DLOCK_OK) {
            return detail::error_of(DLOCK_MEMORY, "Out of memory.");
        }
        return last;
    }

    void acquire_or_say(int mode, std::error_code &code) noexcept
    {
        if (acquire(mode, DLOCK_FOREVER)) {
            code.clear();
        } else {
            code = detail::code_of(failure());
        }
    }

    void acquire_or_throw(int mode)
    {
        while (!acquire(mode, DLOCK_FOREVER)) {
            detail::throw_if_failed(failure());
            std::this_thread::sleep_for(std::chrono::seconds(1));
        }
    }

    /* The caller's clock may be set back during the wait. Doubles cannot overflow. */
    template <class Clock, class Duration>
    bool acquire_until(int mode, const std::chrono::time_point<Clock, Duration> &end)
    {
        using span = std::chrono::duration<double, std::milli>;
        const auto left = [&end] {
            const span now(Clock::now().time_since_epoch());
            return detail::milliseconds(span(end.time_since_epoch()) - now).count;
        };

        bool held = acquire(mode, left());
        while (!held && error() == DLOCK_TIMEOUT && left() > 0) {
            held = acquire(mode, left());
        }
        return held;
    }

    bool acquire(int mode, int64_t wait_ms) noexcept
    {
        detail::place *at = places_.claim();
        if (at == nullptr) {
            return false;
        }

        const bool held = may_acquire(*at, mode) && wait(*at, mode, wait_ms);
        at->state.store(held ? mode : detail::place::FAILED, std::memory_order_release);
        return held;
    }

    bool may_acquire(detail::place &at, int mode) noexcept
    {
        if (fault_.code != DLOCK_OK) {
            at.held.fail(fault_);
            return false;
        }

        const bool is_inside = inside_ != 0 && places_.held_here() != nullptr;
        if (is_inside && (mode == detail::place::WRITING || inside_ < 0)) {
            at.held.fail(detail::error_of(DLOCK_ARGUMENT, "This thread already holds the mutex, "
                                                          "and would wait for itself."));
            return false;
        }
        return true;
    }

    /* The server may grant the lock while another thread is still inside: after a loss, or with
     * fail_open. That thread's data in this process must stay protected, so the caller polls. */
    bool wait(detail::place &at, int mode, int64_t wait_ms) noexcept
    {
        const clock::time_point began = wait_ms >= 0 ? clock::now() : clock::time_point();
        int64_t left_ms = wait_ms;

        if (wait_ms == DLOCK_FOREVER && at.refusal_took > clock::duration::zero()) {
            step_back(at);
        }
        at.refusal_took = {};

        /* A wait_ms of 0 would give the last attempt the full timeouts. */
        const int64_t last_ms = wait_ms > 0 ? DLOCK_DEFAULT_RETRY_MIN_MS : 0;
        while (ask(at, mode, left_ms != 0 ? left_ms : last_ms)) {
            if (enter(mode)) {
                return true;
            }

            at.held.release();
            if (left_ms == 0) {
                at.held.fail(detail::error_of(wait_ms == 0 ? DLOCK_BUSY : DLOCK_TIMEOUT,
                                              "Another thread has not yet unlocked the mutex."));
                return false;
            }
            left_ms = pause_between_polls(began, wait_ms, left_ms);
        }

        if (wait_ms == 0 && at.held.why().code == DLOCK_BUSY) {
            at.refused_at = clock::now();
            at.refusal_took = at.refused_at - began;
            at.held.fail(detail::error_of(DLOCK_BUSY, "Another thread or client holds the lock."));
        }
        return false;
    }

    /* Returns how much of `wait_ms` is left afterwards. */
    static int64_t pause_between_polls(clock::time_point began, int64_t wait_ms,
                                       int64_t left_ms) noexcept
    {
        const int64_t poll_ms = DLOCK_DEFAULT_RETRY_MIN_MS;
        const bool ends_sooner = left_ms > 0 && left_ms < poll_ms;
        std::this_thread::sleep_for(std::chrono::milliseconds(ends_sooner ? left_ms : poll_ms));
        if (left_ms == DLOCK_FOREVER) {
            return left_ms;
        }

        const std::chrono::duration<double, std::milli> spent = clock::now() - began;
        return detail::milliseconds(std::chrono::milliseconds(wait_ms) - spent).count;
    }

    bool ask(detail::place &at, int mode, int64_t wait_ms) noexcept
    {
        dlock_options fields = how_.in_c(key_.size());
        fields.wait_ms = wait_ms;
        fields.retry_count = 0;
        fields.holders = mode == detail::place::READING ? DLOCK_SHARED : 0;

        if (fields.on_lost != nullptr) {
            at.knows_loss = false;
            at.options = &how_.fields_;
            fields.on_lost = detail::place::on_lost;
            fields.user = &at;
        }

        while (!dlocki_ref_acquire(&factory_, &at.held.handle, key_.c_str(), &fields)) {
            /* Without a limit, TIMEOUT means that a grant has expired during a slow callback. */
            if (wait_ms != DLOCK_FOREVER || at.held.why().code != DLOCK_TIMEOUT) {
                return false;
            }
        }
        return true;
    }

    /* std::lock waits for one mutex and tries the others. If that fails, it unlocks and waits for
     * the mutex that was busy. But a release hands the lock to the next waiter, so while there are
     * waiters every try would fail, forever. So a thread pauses before that wait, and the queues
     * empty. The pause is a random number of round trips, which grows while tries keep failing. */
    void step_back(const detail::place &at) noexcept
    {
        using span = std::chrono::duration<double>;
        const int trips = trips_;
        const span window = std::min<span>(at.refusal_took * trips, std::chrono::milliseconds(500));
        trips_ = std::min<int>(trips + trips / 4, TRIPS_MAX);

        const double fraction = dlocki_draw(&factory_) / 4294967296.0;
        std::this_thread::sleep_for(window * fraction - (clock::now() - at.refused_at));
    }

    bool enter(int mode) noexcept
    {
        const bool writes = mode == detail::place::WRITING;
        int count = 0;
        while (!inside_.compare_exchange_weak(count, writes ? -1 : count + 1)) {
            if (count < 0 || (count > 0 && writes)) {
                return false;
            }
        }

        const int trips = trips_.load(std::memory_order_relaxed);
        if (trips > TRIPS_MIN) {
            trips_ = trips - trips / 16;
        }
        return true;
    }

    void release(int mode) noexcept
    {
        detail::place *at = places_.change(mode, detail::place::LEAVING, true);
        if (at == nullptr) {
            at = places_.change(mode, detail::place::LEAVING, false);
        }
        if (at == nullptr) {
            return;
        }

        inside_ += mode == detail::place::WRITING ? 1 : -1;
        if (dlock_release(&at->held.handle)) {
            at->state.store(detail::place::IDLE, std::memory_order_release);
            return;
        }

        const options how = how_;   /* once the place is free, the mutex may be destroyed */
        const dlocki_ref from = factory_;
        dlock_lock copy = at->held.handle;
        const bool tells = dlock_why(&copy)->code == DLOCK_LOST && !at->knows_loss;
        at->state = detail::place::FAILED;

        if (tells && how.fields_.on_lost != nullptr) {
            dlocki_loss_report(&from, &copy, &how.fields_);
        }
    }

    dlocki_ref factory_ = DLOCK_INIT;     /* it may be closed at any time, even during a call */
    const std::string key_;
    options how_;
    dlock_error fault_;                   /* why no acquire can succeed                     */
    std::atomic<int> inside_{0};          /* the number of readers, or -1 for a writer      */
    std::atomic<int> trips_{TRIPS_MIN};   /* the longest pause of step_back, in round trips */
    mutable detail::places places_;
};

}  // namespace dlock
