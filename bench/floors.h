/* Locks that do less than dlock, as pairs of scripts. They show which part of dlock's time no
 * tuning can remove. None of them handles an error, a repeated request or a sharer.
 *
 * KEYS: lock, queue, fence. ARGV: the owner, which is also the channel that notifies it. */
#ifndef BENCH_FLOORS_H
#define BENCH_FLOORS_H

#include <string>

namespace bench {

struct scripts {
    std::string acquire;   /* replies 1 if the lock is granted, and 0 if the caller is queued */
    std::string release;   /* replies 1 if the caller held the lock                           */
};

/* Only hands the key to the next waiter. There is no lease and no fence. */
inline scripts least_scripts()
{
    return {"if redis.call('SET', KEYS[1], ARGV[1], 'NX') then return 1 end\n"
            "redis.call('RPUSH', KEYS[2], ARGV[1])\n"
            "return 0\n",
            "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end\n"
            "local next = redis.call('LPOP', KEYS[2])\n"
            "if not next then return redis.call('DEL', KEYS[1]) end\n"
            "redis.call('SET', KEYS[1], next)\n"
            "redis.call('PUBLISH', next, '')\n"
            "return 1\n"};
}

/* The commands that dlock's guarantees need: a lease, a fence from the server's clock, a queue that
 * no acquire overtakes, and a check that the next waiter is alive. Every key expires. */
inline scripts needed_scripts()
{
    const std::string read_clock = "local time = redis.call('TIME')\n"
                                   "local now = time[1] .. string.sub('00000' .. time[2], -6)\n";
    const std::string grant = "redis.call('ZADD', KEYS[3], 'GT', now, 'f')\n"
                              "redis.call('PEXPIRE', KEYS[3], '90000')\n"
                              "redis.call('SET', KEYS[1], owner, 'PX', '30000')\n";
    const std::string queue_if_busy = "local owner = ARGV[1]\n"
                                      "if redis.call('EXISTS', KEYS[1], KEYS[2]) > 0 then\n"
                                      "  redis.call('ZADD', KEYS[2], now, owner)\n"
                                      "  redis.call('PEXPIRE', KEYS[2], '90000')\n"
                                      "  return 0\n"
                                      "end\n";
    const std::string find_waiter =
        "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end\n"
        "local owner = redis.call('ZPOPMIN', KEYS[2])[1]\n"
        "if not owner or redis.call('PUBSUB', 'NUMSUB', owner)[2] == 0 then\n"
        "  return redis.call('DEL', KEYS[1])\n"
        "end\n";
    return {read_clock + queue_if_busy + grant + "return 1\n",
            find_waiter + read_clock + grant + "redis.call('PUBLISH', owner, now)\nreturn 1\n"};
}

}  // namespace bench

#endif /* BENCH_FLOORS_H */
