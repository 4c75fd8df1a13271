/* Runs and times pairs. A pair is one acquire and one release.
 *
 * A function that fails returns false or NULL, and sets `failure`. */
#ifndef BENCH_PAIRS_H
#define BENCH_PAIRS_H

#include "support.h"
#include "support/failure.h"

#include <functional>

namespace {

constexpr int ANSWER_MS = 10000; /* longer than any pause that other programs force upon a server */

/* Passes on the result of a call on this lock. */
inline bool succeeded(bool result, const dlock_lock *lock)
{
    if (!result && failure.empty()) {
        failure = std::string("dlock: ") + dlock_why(lock)->text;
    }
    return result;
}

struct factory_closer {
    void operator()(dlock_factory *factory) const { dlock_close(factory); }
};
using owned_factory = std::unique_ptr<dlock_factory, factory_closer>;

inline dlock_factory *open_with(const char *url, const dlock_config &config)
{
    dlock_error error = dlock_error();
    dlock_factory *factory = dlock_open(url, &config, &error);
    if (factory == nullptr) {
        failure = std::string("dlock: ") + error.text;
    }
    return factory;
}

inline dlock_factory *open_factory(const char *url,
                                   void (*on_event)(const dlock_event *, void *) = nullptr,
                                   void *user = nullptr)
{
    dlock_config config = bench::settled();
    config.connect_timeout_ms = ANSWER_MS;
    config.command_timeout_ms = ANSWER_MS;
    config.on_event = on_event;
    config.user = user;
    return open_with(url, config);
}

inline bool run_pairs(dlock_factory *factory, const char *key, const dlock_options *options,
                      int count)
{
    for (int i = 0; i < count; i++) {
        dlock_lock lock = DLOCK_INIT;
        if (!dlock_acquire(factory, &lock, key, options) || !dlock_release(&lock)) {
            return succeeded(false, &lock);
        }
    }
    return true;
}

using batch = std::function<bool(int pairs)>;
using series = std::vector<double>; /* microseconds, one entry for each round */

/* Returns the time of a pair for each batch. The batches take turns, so a disturbance either hits
 * all of them, or spoils a few rounds, which a median ignores. */
inline std::vector<series> time_in_turns(const std::vector<batch> &batches, int pairs,
                                         double seconds)
{
    std::vector<series> times(batches.size());
    double end = bench::now_seconds() + seconds;
    size_t round = 0;
    do {
        for (size_t i = 0; i < batches.size() && failure.empty(); i++) {
            size_t turn = (round + i) % batches.size();
            double start = bench::now_seconds();
            batches[turn](pairs);
            times[turn].push_back(1e6 * (bench::now_seconds() - start) / pairs);
        }
        round++;
        if (bench::interrupted != 0) {
            failure = "interrupted";
        }
    } while (failure.empty() && bench::now_seconds() < end);
    return times;
}

}  // namespace

#endif /* BENCH_PAIRS_H */
