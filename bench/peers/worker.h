/* What the programs in C++ share that take a lock again and again. peers.cc says how they are told
 * to. */
#ifndef PEERS_WORKER_H
#define PEERS_WORKER_H

#include <cstdint>
#include <cstdio>
#include <exception>
#include <string>

#include <time.h>

namespace peers {

inline long long now_ns()
{
    timespec now = {};
    clock_gettime(CLOCK_MONOTONIC, &now);
    return static_cast<long long>(now.tv_sec) * 1000000000 + now.tv_nsec;
}

/* Until then; the instants at which the lock was asked for, acquired and released. */
template <typename taker> std::string take_turns(taker *with, long hold_ms, long long until)
{
    std::string turns;
    long long acquired = 0;
    while (acquired < until) {
        long long asked = now_ns();
        with->acquire();
        acquired = now_ns();
        if (hold_ms > 0 && acquired < until) {
            timespec span = {hold_ms / 1000, hold_ms % 1000 * 1000000};
            nanosleep(&span, nullptr);
        }
        long long released = now_ns();
        with->release();
        turns += std::to_string(asked) + " " + std::to_string(acquired) + " " +
                 std::to_string(released) + "\n";
    }
    return turns;
}

/* run(library, hold_ms, until) returns the turns of one order, or throws. */
template <typename runner> int serve_orders(runner run, const std::string &version)
{
    char library[64];
    long hold_ms = 0;
    long long until = 0;
    while (scanf("%63s %ld %lld", library, &hold_ms, &until) == 3) {
        try {
            std::string turns = run(library, hold_ms, until);
            printf("%sdone %s\n", turns.c_str(), version.c_str());
        } catch (const std::exception &error) {
            printf("failed %s\n", error.what());
        }
        fflush(stdout);
    }
    return 0;
}

/* A taker has acquire() and release(), which throw if they fail. */
template <typename taker> int serve(taker *with, const std::string &version)
{
    auto run = [with](const char *, long hold_ms, long long until) {
        return take_turns(with, hold_ms, until);
    };
    return serve_orders(run, version);
}

}  // namespace peers

#endif /* PEERS_WORKER_H */
