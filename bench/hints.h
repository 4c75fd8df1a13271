/* One call that gets hints, in a factory whose other calls wait in the queue of another key. */
#ifndef BENCH_HINTS_H
#define BENCH_HINTS_H

#include "cancels.h"
#include "crowds.h"

namespace bench {

class hinted_call {
public:
    /* Hints come from the server `sender`, which `url` names too. */
    hinted_call(const char *url, const char *sender, const std::string &key, size_t others)
        : key_(key), sender_(sender), others_(url, key + ":other", others, true)
    {
        dlock_options options = dlock_options();
        options.expiry_ms = FOR_LONG_MS;
        if (!failure.empty() ||
            !succeeded(dlock_acquire(factory(), &holder_, key.c_str(), &options), &holder_)) {
            return;
        }

        options.wait_ms = DLOCK_FOREVER;
        succeeded(dlock_acquire_start(factory(), &waiter_, key.c_str(), &options, ignore, nullptr),
                  &waiter_);
        run_until([&] { return queued(key) == 1 && queued(key + ":other") == others; });
    }

    /* First handles all replies and timers that are due, so that follow() finds only the hint. */
    bool publish()
    {
        dlock_lock lock = DLOCK_INIT;
        (void)!dlock_acquire(factory(), &lock, key_.c_str(), nullptr);
        dlock_process(factory());

        const char *script = "local ticket = redis.call('ZRANGE', KEYS[1], 0, 0)[1] "
                             "return redis.call('PUBLISH', 'dlock:' .. ticket:sub(5, 20), ARGV[1])";
        if (sender_.ask({"EVAL", script, "1", queue_of(key_), "h " + key_}, REDIS_REPLY_INTEGER) !=
            1) {
            failure = "a hint has not reached the inbox";
        }
        return failure.empty();
    }

    /* Reads the hint, and returns when the waiter has sent its ask. */
    bool follow()
    {
        uint64_t before = commands();
        return run_until([&] { return commands() > before; });
    }

private:
    static void ignore(dlock_lock *, bool, void *) {}
    static std::string queue_of(const std::string &key) { return "{" + key + "}:queue"; }

    dlock_factory *factory() const { return others_.factory(); }

    size_t queued(const std::string &key)
    {
        return static_cast<size_t>(sender_.ask({"ZCARD", queue_of(key)}, REDIS_REPLY_INTEGER));
    }

    uint64_t commands() const
    {
        dlock_stats stats = dlock_stats();
        dlock_stats_get(factory(), &stats);
        return stats.commands;
    }

    template <typename condition> bool run_until(condition is_true)
    {
        while (failure.empty() && !is_true()) {
            pollfd look = {dlock_fd(factory()), POLLIN, 0};
            if (poll(&look, 1, 2 * ANSWER_MS) <= 0) {
                failure = "the waiters do not ask";
            }
            dlock_process(factory());
        }
        return failure.empty();
    }

    std::string key_;
    connection sender_;
    dlock_lock holder_ = DLOCK_INIT;
    dlock_lock waiter_ = DLOCK_INIT;
    waiters others_; /* the last member, because its factory must close before the handles end */
};

}  // namespace bench

#endif /* BENCH_HINTS_H */
