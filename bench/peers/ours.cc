/* Takes a lock with dlock, again and again. peers.cc says how it is told to.
 *
 *     ours PORT|URL */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "worker.h"

#include <future>
#include <stdexcept>
#include <vector>

namespace {

constexpr int THREADS = 64;

class ours {
public:
    ours(dlock_factory *factory, std::string key) : factory_(factory), key_(std::move(key))
    {
        options_.wait_ms = DLOCK_FOREVER;
    }
    ours(const ours &) = delete;
    ours &operator=(const ours &) = delete;

    void acquire() { check(dlock_acquire(factory_, &lock_, key_.c_str(), &options_)); }
    void release() { check(dlock_release(&lock_)); }

private:
    void check(bool good) const
    {
        if (!good) {
            throw std::runtime_error(dlock_why(&lock_)->text);
        }
    }

    dlock_options options_ = dlock_options();
    dlock_factory *factory_;
    std::string key_;
    dlock_lock lock_ = DLOCK_INIT;
};

std::string run_order(dlock_factory *factory, const std::string &library, long hold_ms,
                      long long until)
{
    auto take_turns = [=](const std::string &key) {
        ours taker(factory, key);
        return peers::take_turns(&taker, hold_ms, until);
    };
    if (library != "dlock-threads") {
        return take_turns("dlock");
    }

    std::vector<std::future<std::string>> threads;
    for (int i = 0; i < THREADS; i++) {
        threads.push_back(std::async(std::launch::async, take_turns, library + std::to_string(i)));
    }
    std::string turns;
    for (std::future<std::string> &thread : threads) {
        turns += thread.get();
    }
    return turns;
}

}  // namespace

int main(int argc, char **argv)
{
    const std::string target = argc > 1 ? argv[1] : "";
    const bool is_url = target.find("://") != std::string::npos;
    dlock_error error = dlock_error();
    dlock_config settled = dlock_config();
    settled.abstain_ms = DLOCK_NO_ABSTAIN;   /* the server is young */
    dlock_factory *factory =
        dlock_open((is_url ? target : "redis://127.0.0.1:" + target).c_str(), &settled, &error);
    if (factory == nullptr) {
        printf("failed %s\n", error.text);
        return 1;
    }

    auto run = [factory](const char *library, long hold_ms, long long until) {
        return run_order(factory, library, hold_ms, until);
    };
    int status = peers::serve_orders(run, std::to_string(DLOCK_VERSION_MAJOR) + "." +
                                              std::to_string(DLOCK_VERSION_MINOR) + "." +
                                              std::to_string(DLOCK_VERSION_PATCH));
    dlock_close(factory);
    return status;
}
