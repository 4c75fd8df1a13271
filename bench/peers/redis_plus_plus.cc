/* Takes a lock with redis-plus-plus, again and again. peers.cc says how it is told to.
 *
 *     redis_plus_plus PORT
 *
 * RedMutex::lock() is the library's documented way to wait. Since version 1.3.11 it sleeps for a
 * random 0 to 5 ms before every attempt, including the first, so even a free lock takes 2.5 ms on
 * average. Calling try_lock() first would skip that sleep. But the holder would then reacquire the
 * lock ahead of the waiters, and we would no longer measure what std::lock_guard gives a user.
 *
 * No package of Debian brings that library: where it is not installed, this program says so. */
#if __has_include(<sw/redis++/patterns/redlock.h>)

#include "worker.h"

#include <sw/redis++/patterns/redlock.h>
#include <sw/redis++/redis++.h>
#include <sw/redis++/version.h>

namespace {

class taker {
public:
    explicit taker(const std::string &port)
        : mutex_(std::make_shared<sw::redis::Redis>("tcp://127.0.0.1:" + port), "redis-plus-plus")
    {
    }
    void acquire() { mutex_.lock(); }
    void release() { mutex_.unlock(); }

private:
    sw::redis::RedMutex mutex_;
};

}  // namespace

int main(int argc, char **argv)
{
    taker with(argc > 1 ? argv[1] : "");
    return peers::serve(&with, std::to_string(sw::redis::VERSION_MAJOR) + "." +
                                   std::to_string(sw::redis::VERSION_MINOR) + "." +
                                   std::to_string(sw::redis::VERSION_PATCH));
}

#else

#include <cstdio>

int main()
{
    puts("failed it was not installed when its program was compiled");
    return 0;
}

#endif
