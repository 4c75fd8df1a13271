/* Many handles on one key, which wait for the lock or share it. */
#ifndef BENCH_CROWDS_H
#define BENCH_CROWDS_H

#include "pairs.h"

#include <deque>

#include <poll.h>

namespace {

constexpr int FOR_LONG_MS = 600000; /* outlasts a benchmark */

/* A factory whose handles wait for one lock. They make no progress after start() returns. */
class crowd {
public:
    crowd(const char *url, size_t count)
        : handles_(count), factory_(open_factory(url, count > 0 ? on_event : nullptr, this))
    {
    }
    ~crowd() { dlock_close(factory_); }
    crowd(const crowd &) = delete;
    crowd &operator=(const crowd &) = delete;

    /* Returns when the expected number of handles wait. */
    bool start(const char *key, dlock_options options, size_t expected)
    {
        options.wait_ms = DLOCK_FOREVER;
        for (dlock_lock &each : handles_) {
            if (!dlock_acquire_start(factory_, &each, key, &options, ignore, nullptr)) {
                return succeeded(false, &each);
            }
        }
        while (waiting_ < expected) {
            pollfd look = {dlock_fd(factory_), POLLIN, 0};
            if (poll(&look, 1, 2 * ANSWER_MS) <= 0) {
                failure = "the handles do not start to wait";
                return false;
            }
            dlock_process(factory_);
        }
        return true;
    }

    dlock_factory *factory() const { return factory_; }

private:
    static void ignore(dlock_lock *, bool, void *) {}
    static void on_event(const dlock_event *event, void *self)
    {
        static_cast<crowd *>(self)->waiting_ += event->kind == DLOCK_EVENT_WAITING ? 1 : 0;
    }

    std::vector<dlock_lock> handles_;
    size_t waiting_ = 0;
    dlock_factory *factory_;
};

constexpr int SHARINGS = 3; /* a reader, the last seat, a gap among the seats */

/* Holds one lock for each of SHARINGS, `count` - 1 times. */
class sharers {
public:
    sharers(const char *url, int32_t count)
        : count_(count), seats_(std::max(2, count)), factory_(open_factory(url))
    {
        hold_all_but(0, "orders:51", DLOCK_SHARED);
        hold_all_but(count - 1, "orders:52", seats_);
        hold_all_but(count / 2, "orders:53", seats_);
    }
    ~sharers() { dlock_close(factory_); }
    sharers(const sharers &) = delete;
    sharers &operator=(const sharers &) = delete;

    batch pairs(const char *key, int32_t holders) const
    {
        dlock_options options = dlock_options();
        options.holders = holders;
        return
            [this, key, options](int count) { return run_pairs(factory_, key, &options, count); };
    }

    std::vector<batch> batches() const
    {
        return {pairs("orders:51", DLOCK_SHARED), pairs("orders:52", seats_),
                pairs("orders:53", seats_)};
    }

private:
    void hold_all_but(int32_t released, const char *key, int32_t holders)
    {
        dlock_options options = dlock_options();
        options.holders = holders;
        options.expiry_ms = FOR_LONG_MS;
        size_t gap = locks_.size() + static_cast<size_t>(released);
        for (int32_t i = 0; i < count_ && failure.empty(); i++) {
            dlock_lock *lock = &locks_.emplace_back();
            succeeded(dlock_acquire(factory_, lock, key, &options), lock);
        }
        if (failure.empty()) {
            succeeded(dlock_release(&locks_[gap]), &locks_[gap]);
        }
    }

    std::deque<dlock_lock> locks_; /* a handle with a pending call must not move */
    int32_t count_;
    int32_t seats_; /* a single seat would be an exclusive lock */
    dlock_factory *factory_;
};

/* Finds the most readers that one script serves. The first script is the release of the writer for
 * which they wait. The next two are acquires of another reader, which serve the queue first. */
inline bool count_readers_served(const char *url, double *most)
{
    const char *key = "orders:54";
    const size_t count = 1000;
    dlock_lock lock = DLOCK_INIT;
    crowd readers(url, count);
    owned_factory factory(open_factory(url));
    dlock_options options = dlock_options();
    options.expiry_ms = FOR_LONG_MS;
    bool good = succeeded(dlock_acquire(factory.get(), &lock, key, &options), &lock);
    options.holders = DLOCK_SHARED;
    if (!good || !readers.start(key, options, count) || !succeeded(dlock_release(&lock), &lock)) {
        return false;
    }
    *most = 0;
    dlock_info info = dlock_info();
    for (int script = 0; script < 3; script++) {
        int64_t before = info.holders;
        if (script > 0) {
            (void)!dlock_acquire(factory.get(), &lock, key, &options);
        }
        if (dlock_inspect(factory.get(), key, 0, &info, nullptr)) {
            *most = std::max(*most, static_cast<double>(info.holders - before));
        }
    }
    if (*most == 0) {
        failure = "the release of a writer served no reader";
    }
    return failure.empty();
}

}  // namespace

#endif /* BENCH_CROWDS_H */
