/* Counts what the server runs for waiters that time out in a long queue. */
#ifndef BENCH_TIMEOUTS_H
#define BENCH_TIMEOUTS_H

#ifndef DLOCK_IMPLEMENTATION /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

#include "crowds.h"

#include <cmath>

namespace bench {

constexpr int LONG_QUEUE = 16; /* waiters without a limit, ahead of those that are counted */
constexpr int TIMEOUTS = 50;
constexpr int TIMEOUT_MS = 100;
constexpr int DEAD_WAITERS = 200;
constexpr int SHORT_LEASE_MS = 2300; /* a waiter that leaves must warn the next one of it */

/* The number after `label` in a section of INFO. */
inline double count_in(redisContext *context, const char *section, const std::string &label)
{
    redisReply *reply = static_cast<redisReply *>(redisCommand(context, "INFO %s", section));
    const char *at =
        reply != nullptr && reply->str != nullptr ? strstr(reply->str, label.c_str()) : nullptr;
    double calls = at != nullptr ? strtod(at + label.size(), nullptr) : 0;
    freeReplyObject(reply);
    return calls;
}

/* How often has the server run this command, also in scripts? */
inline double calls_of(redisContext *context, const char *name)
{
    return count_in(context, "commandstats", std::string("\ncmdstat_") + name + ":calls=");
}

inline void timeout_end(dlock_lock *lock, bool, void *ended)
{
    if (dlock_why(lock)->code != DLOCK_TIMEOUT && dlock_why(lock)->code != DLOCK_UNREACHABLE) {
        failure = "a waiter in a long queue has not timed out";
    }
    ++*static_cast<size_t *>(ended);
}

/* The calls begin a millisecond apart. Returns when the server has run their last scripts. */
inline void time_out(dlock_factory *factory, const char *key, int32_t holders, size_t count)
{
    dlock_options options = dlock_options();
    options.wait_ms = TIMEOUT_MS;
    options.holders = holders;
    std::vector<dlock_lock> locks(count);

    size_t started = 0;
    for (size_t ended = 0; ended < count; dlock_process(factory)) {
        if (started < count &&
            !dlock_acquire_start(factory, &locks[started++], key, &options, timeout_end, &ended)) {
            timeout_end(&locks[started - 1], false, &ended);
        }
        pollfd look = {dlock_fd(factory), POLLIN, 0};
        (void)poll(&look, 1, 1);
    }

    (void)dlock_acquire(factory, locks.data(), key, nullptr);   /* it follows all undos */
}

/* The scripts for each timeout of an exclusive waiter and of a reader, and all INFOs in them. */
inline bool count_timeouts(const server &on, double *exclusive, double *reader, double *infos)
{
    const char *key = "orders:57";
    dlock_options for_long = dlock_options();
    for_long.expiry_ms = FOR_LONG_MS;
    crowd ahead(on.url().c_str(), LONG_QUEUE + 1);
    crowd ours((on.url() + "?replicas=0").c_str(), 0);   /* a count would run INFO too */
    std::unique_ptr<redisContext, void (*)(redisContext *)> context(
        connect_url(on.url().c_str(), &failure), redisFree);
    if (!failure.empty() || !ahead.start(key, for_long, LONG_QUEUE)) {
        return false;
    }

    /* Each count has one INFO of its own, and each round one more attempt. */
    auto scripts = [&] {
        return calls_of(context.get(), "eval") + calls_of(context.get(), "evalsha");
    };
    time_out(ours.factory(), key, DLOCK_SHARED, 1);
    time_out(ours.factory(), key, 0, 1);
    *infos = 0;
    for (double *figure : {exclusive, reader}) {
        double scripts_before = scripts();
        double infos_before = calls_of(context.get(), "info");
        time_out(ours.factory(), key, figure == reader ? DLOCK_SHARED : 0, TIMEOUTS);
        *infos += calls_of(context.get(), "info") - infos_before - 1;
        *figure = (scripts() - scripts_before - 1) / TIMEOUTS;
    }
    return failure.empty();
}

/* All commands for each timeout, while dead waiters of many programs are first in the queue. The
 * count is infinite if a stall has outlasted the lease, so that the caller measures again. */
inline bool count_timeouts_after_dead(const server &on, double *commands)
{
    const char *key = "orders:58";
    crowd ours(on.url().c_str(), 0);
    std::unique_ptr<redisContext, void (*)(redisContext *)> context(
        connect_url(on.url().c_str(), &failure), redisFree);
    if (!failure.empty()) {
        return false;
    }

    auto run = [&](const char *format, auto... words) {
        freeReplyObject(redisCommand(context.get(), format, words...));
    };
    for (int i = 1; i <= DEAD_WAITERS; i++) {
        run("ZADD {%s}:queue %d dl1-%016x%016x%s", key, i, i, i, " 30000 g");
    }
    double began = now_seconds();
    run("SET %s dl1-%032x PX %d", key, 0, int{SHORT_LEASE_MS});

    auto total = [&] { return count_in(context.get(), "stats", "\ntotal_commands_processed:"); };
    time_out(ours.factory(), key, 0, 1);
    double before = total();
    time_out(ours.factory(), key, 0, TIMEOUTS);
    *commands = (total() - before) / TIMEOUTS;

    if (now_seconds() - began >= SHORT_LEASE_MS / 1e3) {
        failure.clear();
        *commands = INFINITY;
    }
    return failure.empty();
}

}  // namespace bench

#endif /* BENCH_TIMEOUTS_H */
