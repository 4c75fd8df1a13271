/* What a listing costs: its round trips, and the server's work for the keys of other programs. */
#ifndef BENCH_LISTING_H
#define BENCH_LISTING_H

#ifndef DLOCK_IMPLEMENTATION /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

#include "pairs.h"

namespace bench {

/* A server of its own, so that all keys and all counts are those of one measurement. */
class listed_server {
public:
    listed_server()
    {
        if (!home_.start(false)) {
            failure = home_.error();
            return;
        }
        context_ = home_.connect();
    }
    ~listed_server()
    {
        if (context_ != nullptr) {
            redisFree(context_);
        }
    }
    listed_server(const listed_server &) = delete;
    listed_server &operator=(const listed_server &) = delete;

    /* The server reads once for each round trip. Seats belong to one lock. */
    double trips(int count, bool are_seats)
    {
        owned_factory holder(open_with(home_.url().c_str(), bench::settled()));
        dlock_options options = dlock_options();
        options.expiry_ms = 600000;
        options.holders = are_seats ? count : 0;
        for (int i = 0; i < count; i++) {
            dlock_lock lock = DLOCK_INIT;
            const std::string key = "order:" + std::to_string(are_seats ? 0 : i);
            succeeded(dlock_acquire(holder.get(), &lock, key.c_str(), &options), &lock);
        }
        return rise("total_reads_processed", count);
    }

    /* Replaces all keys by those of a cache. */
    void fill(int count)
    {
        freeReplyObject(redisCommand(context_, "FLUSHALL"));
        for (int from = 0; from < count; from += 10000) {
            freeReplyObject(redisCommand(context_, "EVAL %s 0 %d",
                                         "for i = ARGV[1], ARGV[1] + 9999 do redis.call('SET', "
                                         "'page:' .. i, string.rep('x', 100), 'EX', 86400) end",
                                         from));
        }
    }

    /* Lists the locks with a new factory. They must have this many holders. */
    void list(int holders)
    {
        owned_factory factory(open_with(home_.url().c_str(), bench::settled()));
        dlock_error error;
        dlock_each *count = [](const dlock_listing *lock, void *left) {
            *static_cast<int *>(left) -= static_cast<int>(lock->info.holders);
            return true;
        };
        if (!dlock_list(factory.get(), nullptr, count, &holders, &error) || holders != 0) {
            failure = std::string("the listing is wrong. ") + error.text;
        }
    }

    /* By how much does a listing raise this number in INFO? One is for the second INFO itself. */
    double rise(const char *field, int holders)
    {
        double before = strtod(server_info(context_, field).c_str(), nullptr);
        list(holders);
        return strtod(server_info(context_, field).c_str(), nullptr) - before - 1;
    }

    double seconds() const { return processor_seconds_of(home_.pid()); }
    redisContext *context() const { return context_; }

private:
    server home_;
    redisContext *context_ = nullptr;
};

inline bool count_listing(double *lock_trips, double *seat_trips, double *key_commands)
{
    constexpr int LOCKS = 400;
    constexpr int OTHER_KEYS = 10000;
    listed_server server;
    if (failure.empty()) {
        *seat_trips = server.trips(LOCKS, true);
        *lock_trips = server.trips(LOCKS, false);
        server.fill(OTHER_KEYS);
        *key_commands = server.rise("total_commands_processed", 0) / OTHER_KEYS;
    }
    return failure.empty();
}

}  // namespace bench

#endif /* BENCH_LISTING_H */
