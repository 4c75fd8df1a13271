/* dlock::pending: a call that has started, and the three ways to get its result. */
#pragma once
#include "cxx/values.h"
#include "cxx/options.h"

namespace dlock {
namespace detail {

/* `to` must hold nothing. A move then fails only during a call on `from`: one that on_lost makes,
 * or that the program has started through get(). */
inline void move_handle(dlock_lock *to, dlock_lock *from) noexcept
{
    while (!dlock_move(to, from)) {
        dlocki_async_wait(from, false);
    }
}

/* A handle, and the function that its on_lost points to. It releases nothing by itself. */
struct holding : pinned {
    void take(holding &from) noexcept
    {
        move_handle(&handle, &from.handle);
        on_lost = std::move(from.on_lost);
    }

    /* Afterwards the handle may be freed, even if on_lost has made a call on it meanwhile. */
    void release() noexcept
    {
        const bool is_plain =
            (detail::load(handle._claim) | detail::load(handle._has_on_lost)) == 0;

        /* The two common cases. A release that has failed is not waited for again. */
        if (is_plain && detail::load(handle._seal) == 0) {
            return;
        }
        if (is_plain && handle._result.code == DLOCK_OK && !dlocki_is_delayed(&handle) &&
            dlock_release(&handle)) {
            return;
        }

        dlocki_async_wait(&handle, true);
        dlocki_scope_end(&handle);
    }

    const dlock_error &why() const noexcept { return *dlock_why(&handle); }
    void fail(const dlock_error &why) noexcept { handle._result = why; }

    mutable dlock_lock handle = DLOCK_INIT;   /* dlock_why may write to it */
    std::shared_ptr<loss_handler> on_lost;
};

/* An asynchronous call. It is on the heap, because its handle must stay in place until `done`. */
struct call {
    /* Releases a lock that no receiver has taken, without blocking an event loop. */
    ~call() { dlock_abandon(&held.handle); }

    /* Makes `next` run when the call is over. False: it is over already, and `next` has not run. */
    static bool subscribe(const std::shared_ptr<call> &it) noexcept
    {
        it->is_subscribed = true;
        it->self = it;
        if (dlocki_async_then(&it->held.handle, done, it.get())) {
            return true;
        }

        it->self.reset();
        return false;
    }

    /* The result is no longer wanted. A release runs to its end, or it would be sent twice.
     * False: it is too late, because the receiver has the result or is getting it. */
    static bool abandon(const std::shared_ptr<call> &it) noexcept
    {
        if (!it || it->is_delivered.exchange(true)) {
            return false;
        }

        dlock_lock *handle = &it->held.handle;
        if (dlocki_is_inherited(&handle->_factory) || (!it->is_release && dlocki_abandon(handle))) {
            it->self.reset();   /* `done` will not run */
        } else if (it->is_release && !it->is_subscribed) {
            (void)subscribe(it);
        }
        return true;
    }

    static void done(dlock_lock *, bool, void *user) noexcept
    {
        const std::shared_ptr<call> it = std::move(static_cast<call *>(user)->self);
        it->deliver();
    }

    void deliver() noexcept
    {
        if (!is_delivered.exchange(true)) {
            const auto receiver = std::move(next);
            (*receiver)(held);
        }
    }

    holding held;
    std::unique_ptr<stop_watch> stop;
    std::unique_ptr<callback<holding &>> next;
    bool is_release = false;
    bool is_subscribed = false;
    std::atomic<bool> is_delivered{false};   /* or abandoned */
    std::shared_ptr<call> self;              /* while `done` is yet to run */
};

/* Makes the result of a call from its handle. */
template <class T> struct outcome {
    static T of(holding &held) noexcept { return T(held); }
};

template <> struct outcome<result> {
    static result of(holding &held) noexcept { return result(held.why()); }
};

}  // namespace detail

/* A std::future whose get() and wait() do the I/O themselves. So they return even in the thread
 * that would deliver the result: in a callback, a coroutine, or the program's event loop.
 * If you drop it, its acquire is cancelled. */
template <class T> class future : public std::future<T> {
public:
    future() = default;
    future(future &&) noexcept = default;
    future &operator=(future other) noexcept
    {
        std::swap<std::future<T>>(*this, other);
        call_.swap(other.call_);
        return *this;
    }
    ~future()
    {
        /* If it is not valid, it was read, or has become a plain std::future. The thread that has
         * delivered a lock may still share it, so it is taken out here. */
        const bool is_delivered = this->valid() && !detail::call::abandon(call_) && call_;
        if (is_delivered && !is_inherited()) {
            (void)std::future<T>::get();
        }
    }
    T get()
    {
        if (!finish()) {
            return inherited();
        }
        return std::future<T>::get();
    }
    void wait() const
    {
        if (finish()) {
            std::future<T>::wait();
        }
    }
    template <class Duration> std::future_status wait_for(const Duration &time) const
    {
        if (is_inherited()) {
            return std::future_status::ready;
        }
        return std::future<T>::wait_for(time);
    }
    template <class Time> std::future_status wait_until(const Time &end) const
    {
        if (is_inherited()) {
            return std::future_status::ready;
        }
        return std::future<T>::wait_until(end);
    }

private:
    template <class> friend class pending;
    future(std::future<T> plain, std::shared_ptr<detail::call> call)
        : std::future<T>(std::move(plain)), call_(std::move(call))
    {
    }

    /* In a forked child no result arrives, even if the parent was delivering it. */
    bool is_inherited() const noexcept
    {
        return call_ && dlocki_is_inherited(&call_->held.handle._factory);
    }
    bool finish() const noexcept
    {
        if (call_) {
            dlocki_async_wait(&call_->held.handle, false);
        }
        return !is_inherited();
    }
    static T inherited() noexcept
    {
        detail::holding none;
        none.fail(detail::error_of(DLOCK_ARGUMENT, "The call was made before this fork()."));
        return detail::outcome<T>::of(none);
    }

    std::shared_ptr<detail::call> call_;
};

/* A call that has started. Get its result once: with co_await, future() or then(). If you drop an
 * acquire instead, or destroy the coroutine that awaits it, it is cancelled.
 *
 * A callback runs, and a coroutine resumes, in factory::process() if the program has an event loop,
 * and otherwise in the factory's result thread. The exceptions are a call that has ended without
 * I/O, which continues in the caller, and calls that the factory's destructor ends. */
template <class T> class pending {
public:
    pending(pending &&) noexcept = default;
    pending &operator=(pending other) noexcept
    {
        call_.swap(other.call_);
        return *this;
    }
    ~pending() { (void)detail::call::abandon(call_); }

    /* The function takes a T, and must not throw. */
    template <class Function> void then(Function function)
    {
        (void)send_to(receiver<Function>{std::move(function)});
    }

    DLOCK_CXX_NODISCARD dlock::future<T> future()
    {
        std::promise<T> promise;
        std::future<T> plain = promise.get_future();
        return dlock::future<T>(std::move(plain), send_to(fulfiller{std::move(promise)}));
    }

#ifdef __cpp_impl_coroutine
    /* The coroutine gets its own object, whose destructor ends the call with the coroutine. */
    pending operator co_await() noexcept
    {
        const bool is_taken = !call_ || call_->is_subscribed;
        return pending(is_taken ? nullptr : call_);
    }
#endif
    bool await_ready() const noexcept { return false; }
    template <class Coroutine> bool await_suspend(Coroutine coroutine)
    {
        set_next([coroutine](detail::holding &) mutable { coroutine.resume(); });

        const std::shared_ptr<detail::call> it = call_;   /* another thread may resume at once */
        return detail::call::subscribe(it);
    }
    T await_resume() noexcept
    {
        const std::shared_ptr<detail::call> it = std::move(call_);
        return detail::outcome<T>::of(it->held);
    }

private:
    friend class factory;
    friend class lock;

    template <class Function> struct receiver {
        Function function;
        void operator()(detail::holding &held) { function(detail::outcome<T>::of(held)); }
    };
    struct fulfiller {
        std::promise<T> promise;
        void operator()(detail::holding &held) { promise.set_value(detail::outcome<T>::of(held)); }
    };

    pending() : call_(std::make_shared<detail::call>()) {}
    explicit pending(std::shared_ptr<detail::call> call) noexcept : call_(std::move(call)) {}

    template <class Next> void set_next(Next next)
    {
        if (!call_ || call_->is_subscribed) {
            call_ = std::make_shared<detail::call>();
            call_->held.fail(detail::error_of(DLOCK_ARGUMENT, "The result was already taken."));
        }

        call_->next.reset(new detail::callback_for<detail::holding &, Next>(std::move(next)));
    }

    template <class Next> std::shared_ptr<detail::call> send_to(Next next)
    {
        set_next(std::move(next));

        std::shared_ptr<detail::call> it = std::move(call_);
        if (!detail::call::subscribe(it)) {
            it->deliver();
        }
        return it;
    }

    std::shared_ptr<detail::call> call_;
};

}  // namespace dlock
