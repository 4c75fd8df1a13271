/* Many calls that wait in one event loop, each with its own token, and are cancelled one by one. */
#ifndef BENCH_CANCELS_H
#define BENCH_CANCELS_H

#ifndef DLOCK_IMPLEMENTATION /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

#include "pairs.h"

#include <poll.h>

namespace bench {

class waiters {
public:
    /* Without `queues` they make no further attempt, so that a cancel is all that happens. */
    waiters(const char *url, const std::string &key, size_t count, bool queues)
        : key_(key), calls_(count), factory_(open_factory(url, on_event, this))
    {
        options_.expiry_ms = 600000;
        if (factory_ == nullptr ||
            !succeeded(dlock_acquire(factory_, &holder_, key.c_str(), &options_), &holder_)) {
            return;
        }
        options_.wait_ms = DLOCK_FOREVER;
        options_.no_queue = !queues;
        options_.retry_delay_ms = 600000;
        refill();
    }
    ~waiters() { dlock_close(factory_); }
    waiters(const waiters &) = delete;
    waiters &operator=(const waiters &) = delete;

    /* Cancels calls from all over the crowd, and waits for the `done` of each. */
    bool cancel(int count, bool by_token)
    {
        for (int i = 0; i < count && failure.empty(); i++) {
            call &one = calls_[next_ = (next_ + 7919) % calls_.size()];
            size_t wanted = ended_ + 1;
            by_token ? dlock_token_cancel(&one.token) : dlock_cancel(&one.lock);
            run_until(ended_, wanted);
        }
        return failure.empty();
    }

    /* Starts each call that is not pending, and returns when all wait. */
    bool refill()
    {
        size_t wanted = waiting_;
        for (call &each : calls_) {
            if (!dlock_is_pending(&each.lock) && failure.empty()) {
                each.token = dlock_token();
                options_.cancel_token = &each.token;
                succeeded(
                    dlock_acquire_start(factory_, &each.lock, key_.c_str(), &options_, done, this),
                    &each.lock);
                if (++wanted - waiting_ == 1000) { /* or the factory would drop events */
                    run_until(waiting_, wanted);
                }
            }
        }
        return run_until(waiting_, wanted);
    }

    dlock_factory *factory() const { return factory_; }

private:
    struct call {
        dlock_lock lock = DLOCK_INIT;
        dlock_token token = DLOCK_INIT;
    };

    static void done(dlock_lock *, bool, void *self) { static_cast<waiters *>(self)->ended_++; }
    static void on_event(const dlock_event *event, void *self)
    {
        static_cast<waiters *>(self)->waiting_ += event->kind == DLOCK_EVENT_WAITING ? 1 : 0;
    }

    bool run_until(const size_t &count, size_t wanted)
    {
        while (count < wanted && failure.empty()) {
            pollfd look = {dlock_fd(factory_), POLLIN, 0};
            if (poll(&look, 1, 2 * ANSWER_MS) <= 0) {
                failure = "the calls neither wait nor end";
            }
            dlock_process(factory_);
        }
        return failure.empty();
    }

    std::string key_;
    std::vector<call> calls_;
    dlock_lock holder_ = DLOCK_INIT;
    dlock_options options_ = dlock_options();
    size_t next_ = 0;
    size_t waiting_ = 0;
    size_t ended_ = 0;
    dlock_factory *factory_;
};

inline bool get_stats(const dlock_factory *factory, int count)
{
    dlock_stats stats = dlock_stats();
    for (int i = 0; i < count; i++) {
        dlock_stats_get(factory, &stats);
        __asm__ volatile("" : : "r"(&stats) : "memory");
    }
    return true;
}

}  // namespace bench

#endif /* BENCH_CANCELS_H */
