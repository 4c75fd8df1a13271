/* Acquires and releases through the C++ layer, to be compared with run_pairs. */
#ifndef BENCH_LAYER_H
#define BENCH_LAYER_H

#define DLOCK_IMPLEMENTATION
#define DLOCK_CXX
#include "dlock.h"

#include "pairs.h"

#include <mutex>

class layer {
public:
    explicit layer(const char *url) : locks_(url, bench::settled()), mutex_(locks_, "orders:48") {}

    /* What a mutex asks of the library. */
    static dlock_options mutex_options()
    {
        dlock_options options = dlock_options();
        options.wait_ms = DLOCK_FOREVER;
        options.auto_renew = true;
        return options;
    }

    bool lock_pairs(int count) const
    {
        for (int i = 0; i < count; i++) {
            const dlock::lock lock =
                locks_.acquire("orders:49", dlock::options().expiry(std::chrono::seconds(30)));
            if (!lock) {
                return succeeded(false, lock.get());
            }
        }
        return true;
    }

    bool mutex_pairs(int count)
    {
        for (int i = 0; i < count; i++) {
            const std::lock_guard<dlock::mutex> inside(mutex_);
        }
        return true;
    }

private:
    dlock::factory locks_;
    dlock::mutex mutex_;
};

#endif /* BENCH_LAYER_H */
