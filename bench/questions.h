/* Times dlock_is_acquired() in several threads, each on its own handle. The baseline is to read the
 * clock, which any answer needs. Each thread counts its own processor time, and alternates between
 * the two, so other programs hardly change the ratio. */
#ifndef BENCH_QUESTIONS_H
#define BENCH_QUESTIONS_H

#ifndef DLOCK_IMPLEMENTATION /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

#include "pairs.h"

#include <thread>

namespace bench {

constexpr int ASKERS = 8;
constexpr int ASKER_ROUNDS = 40;
constexpr int QUESTIONS = 20000;

struct asker {
    dlock_lock lock = DLOCK_INIT;
    series ratios;
    std::thread thread;
};

inline double nanoseconds_of(clockid_t clock)
{
    timespec now = {};
    clock_gettime(clock, &now);
    return 1e9 * static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec);
}

inline void ask_in_rounds(asker *self)
{
    for (int round = 0; round < ASKER_ROUNDS; round++) {
        double start = nanoseconds_of(CLOCK_THREAD_CPUTIME_ID);
        for (int i = 0; i < QUESTIONS; i++) {
            (void)nanoseconds_of(CLOCK_BOOTTIME);
        }
        double middle = nanoseconds_of(CLOCK_THREAD_CPUTIME_ID);
        for (int i = 0; i < QUESTIONS && dlock_is_acquired(&self->lock); i++) {
        }
        double end = nanoseconds_of(CLOCK_THREAD_CPUTIME_ID);
        self->ratios.push_back((end - middle) / (middle - start));
    }
}

inline bool time_questions(dlock_factory *factory, double *ratio)
{
    std::vector<asker> askers(ASKERS);
    dlock_options options = dlock_options();
    options.holders = DLOCK_SHARED;
    for (asker &each : askers) {
        succeeded(dlock_acquire(factory, &each.lock, "questions", &options), &each.lock);
    }
    for (asker &each : askers) {
        each.thread = std::thread(ask_in_rounds, &each);
    }
    series ratios;
    for (asker &each : askers) {
        each.thread.join();
        ratios.insert(ratios.end(), each.ratios.begin(), each.ratios.end());
        succeeded(dlock_release(&each.lock), &each.lock);
    }
    *ratio = median(ratios);
    return failure.empty();
}

}  // namespace bench

#endif /* BENCH_QUESTIONS_H */
