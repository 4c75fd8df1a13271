/* service - the work is in shards, and each is done by one process at a time, on whatever host
 *
 * Start it twice. The second one waits for every shard, and takes them over when the first one is
 * stopped, or within one lease, 30 s, after it was killed. A thread stops working when it loses its
 * lock. Ctrl-C ends both the threads that work and those that wait. To keep the locks through a
 * long outage, set lease_ms in the URL: see docs/renewal.md.
 *
 *     c++ -I. examples/service.cc -lhiredis -lpthread -o service
 *     ./service redis://127.0.0.1:6379
 */
#define DLOCK_IMPLEMENTATION
#define DLOCK_CXX
#include "dlock.h"

#include <csignal>
#include <cstdio>
#include <future>
#include <string>
#include <thread>

using namespace std::chrono_literals;

static dlock_token ended = DLOCK_INIT;

/* A piece of the work. It is short, so that the lock is looked at often. What it writes carries the
 * fence. */
static void work(int /* shard */, uint64_t /* fence */)
{
    std::this_thread::sleep_for(50ms);
}

static void serve(const dlock::factory *locks, int shard)
{
    const auto options = dlock::options().wait_forever().cancel_token(ended);
    while (!dlock_token_is_cancelled(&ended)) {
        if (dlock::lock lock = locks->acquire("service:" + std::to_string(shard), options)) {
            std::printf("shard %d: begins\n", shard);
            while (lock && !dlock_token_is_cancelled(&ended)) {
                work(shard, lock.fence());
            }
            std::printf("shard %d: ends%s\n", shard, lock ? "" : ", the lock is lost");
        } else if (lock.error() != DLOCK_CANCELLED) {
            std::fprintf(stderr, "service: %s\n", lock.why().text);
            std::this_thread::sleep_for(1s);
        }
    }
}

int main(int argc, char **argv)
{
    std::error_code error;
    const dlock::factory locks(argc == 2 ? argv[1] : "", error);
    if (error) {
        std::fprintf(stderr, "service: %s\nusage: service URL\n", locks.why().text);
        return 64;
    }
    std::setvbuf(stdout, nullptr, _IOLBF, BUFSIZ);
    std::signal(SIGINT, [](int) { dlock_token_cancel(&ended); });
    std::signal(SIGTERM, [](int) { dlock_token_cancel(&ended); });
    std::future<void> threads[4];   // their destructors wait
    for (int shard = 0; shard < 4; shard++) {
        threads[shard] = std::async(std::launch::async, serve, &locks, shard);
    }
}
