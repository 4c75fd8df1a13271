/* dlock::lock and dlock::lock_group: what an acquire returns. */
#pragma once
#include "cxx/values.h"
#include "cxx/pending.h"

/* `if (locks.acquire(key)) { ... }` would run the block without the lock. */
#ifdef DLOCKI_MSVC
#define DLOCK_CXX_UNNAMED \
    __declspec(deprecated("this temporary is released at once: give the lock a name"))
#else
#define DLOCK_CXX_UNNAMED \
    __attribute__((deprecated("this temporary is released at once: give the lock a name")))
#endif

namespace dlock {

/* A lock, or the reason why it was not acquired. The destructor releases it, and waits for the
 * reply. It can be moved, and may outlive its factory. Each function calls the C function with a
 * similar name. The const ones are thread-safe. */
class lock {
public:
    lock() = default;
    lock(lock &&other) noexcept { held_.take(other.held_); }
    lock &operator=(lock &&other) noexcept
    {
        if (this != &other) {
            held_.release();
            held_.take(other.held_);
        }
        return *this;
    }
    ~lock() { held_.release(); }

    explicit operator bool() const & noexcept { return dlock_is_acquired(get()); }
    DLOCK_CXX_UNNAMED explicit operator bool() && noexcept { return dlock_is_acquired(get()); }
    std::error_code error() const noexcept { return detail::code_of(why()); }
    const dlock_error &why() const noexcept { return held_.why(); }
    uint64_t fence() const noexcept { return dlock_fence(get()); }
    int32_t seat() const noexcept { return dlock_seat(get()); }
    const char *key() const noexcept { return dlock_key(get()); }
    const char *owner() const noexcept { return dlock_owner(get()); }
    bool is_degraded() const noexcept { return dlock_is_degraded(get()); }
    std::chrono::milliseconds remaining() const noexcept
    {
        return std::chrono::milliseconds(dlock_remaining_ms(get()));
    }

    bool extend() noexcept { return dlock_extend(get(), 0); }
    bool extend(detail::milliseconds time) noexcept { return dlock_extend(get(), time.nonzero()); }
    bool release() noexcept { return dlock_release(get()); }
    bool release_after(detail::milliseconds delay) noexcept
    {
        return dlock_release_after(get(), delay.count);
    }
    int once_begin(detail::text id, detail::milliseconds remember) noexcept
    {
        return dlock_once_begin(get(), detail::job_id(id).bytes, remember.count);
    }
    bool once_finish(detail::text id, detail::milliseconds remember) noexcept
    {
        return dlock_once_finish(get(), detail::job_id(id).bytes, remember.count);
    }

    /* This object is empty afterwards. The release goes on if you drop the result. */
    pending<result> release_async()
    {
        pending<result> started;
        started.call_->is_release = true;
        started.call_->held.take(held_);

        dlocki_async_release(&started.call_->held.handle);
        return started;
    }

    dlock_lock *get() noexcept { return &held_.handle; }
    const dlock_lock *get() const noexcept { return &held_.handle; }

private:
    friend class factory;
    friend class lock_group;
    friend struct detail::outcome<lock>;

    /* Takes the result of an asynchronous acquire. */
    explicit lock(detail::holding &from) noexcept { held_.take(from); }

    detail::holding held_;
};

/* The locks of acquire_all, in the order of the keys. The destructor releases them together. */
class lock_group {
public:
    lock_group() = default;
    lock_group(lock_group &&other) noexcept { *this = std::move(other); }
    lock_group &operator=(lock_group &&other) noexcept
    {
        if (this != &other) {
            end_scope();

            locks_ = std::move(other.locks_);
            row_ = std::move(other.row_);
            is_complete_ = other.is_complete_;
            other.is_complete_ = false;
        }
        return *this;
    }
    ~lock_group() { end_scope(); }

    /* True while every lock is held. */
    explicit operator bool() const & noexcept { return is_acquired(); }
    DLOCK_CXX_UNNAMED explicit operator bool() && noexcept { return is_acquired(); }
    std::error_code error() const noexcept { return detail::code_of(why()); }

    /* The first error of any of the locks, or else the reason why fail_open has applied. */
    const dlock_error &why() const noexcept
    {
        for (const lock &each : locks_) {
            if (each.why().code != DLOCK_OK) {
                return each.why();
            }
        }
        return why_degraded();
    }

    size_t size() const noexcept { return locks_.size(); }
    lock &operator[](size_t index) noexcept { return locks_[index]; }
    const lock &operator[](size_t index) const noexcept { return locks_[index]; }
    std::vector<lock>::iterator begin() noexcept { return locks_.begin(); }
    std::vector<lock>::iterator end() noexcept { return locks_.end(); }
    std::vector<lock>::const_iterator begin() const noexcept { return locks_.begin(); }
    std::vector<lock>::const_iterator end() const noexcept { return locks_.end(); }

    /* Returns true if all locks were still held, and are released. */
    bool release() noexcept
    {
        if (!is_complete_) {
            return false;
        }

        is_complete_ = false;
        for (size_t i = 0; i < size(); i++) {
            detail::move_handle(&row_[i], locks_[i].get());
        }

        const bool all = dlock_release_all(row_.data(), size());
        take_row();
        return all;
    }

private:
    friend class factory;

    bool is_acquired() const noexcept
    {
        bool all = is_complete_;
        for (const lock &each : locks_) {
            all = all && each;
        }
        return all;
    }

    /* The keys are acquired in their sorted order. The first that was degraded has met the outage,
     * and later ones may only have skipped the server. */
    const dlock_error &why_degraded() const noexcept
    {
        static const dlock_error none = {DLOCK_OK, -1, 0, {}};
        const lock *first = nullptr;
        for (const lock &each : locks_) {
            const bool has_reason = each.why().text[0] != '\0';
            if (has_reason && (first == nullptr || std::strcmp(each.key(), first->key()) < 0)) {
                first = &each;
            }
        }
        return first != nullptr ? first->why() : none;
    }

    /* Unlike release(), it does not undo a delayed release. */
    void end_scope() noexcept
    {
        for (lock &each : locks_) {
            if (dlocki_is_delayed(each.get())) {
                each.held_.release();
            }
        }
        (void)release();
    }

    void take_row() noexcept
    {
        for (size_t i = 0; i < size(); i++) {
            detail::move_handle(locks_[i].get(), &row_[i]);
        }
    }

    std::vector<lock> locks_;
    std::vector<dlock_lock> row_;   /* the C functions need the handles side by side */
    bool is_complete_ = false;      /* all were acquired, and not yet released together */
};

}  // namespace dlock

#undef DLOCK_CXX_UNNAMED
