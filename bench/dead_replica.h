/* What do many clients cost the servers while a replica is dead?
 *
 * Each client has its own factory and key, and acquires once a second. The electors' confirmation
 * lasts a second, so a client that writes more often asks them no more often. */
#ifndef BENCH_DEAD_REPLICA_H
#define BENCH_DEAD_REPLICA_H

#include "replicated.h"

#include "pairs.h"

#include <atomic>
#include <thread>

#include <sys/resource.h>

namespace bench {

constexpr int CLIENTS = 500;
constexpr int PERIOD_MS = 1000;

class many_clients {
public:
    /* Returns when each client has acquired twice on average, so that all have connected. */
    bool start(const std::string &url)
    {
        url_ = url;
        auto body = [](void *self, size_t) { static_cast<many_clients *>(self)->run(); };
        if (pairs_.get() == nullptr || !process_.start(body, this)) {
            failure = std::string("cannot start the clients: ") + strerror(errno);
            return false;
        }
        while (is_running() && pairs() < 2 * CLIENTS) {
            pause_ms(10);
        }
        return is_running();
    }

    bool is_running() const
    {
        if (process_.ended() || interrupted != 0) {
            failure = "a client beside the dead replica has failed";
        }
        return failure.empty();
    }

    double pairs() const { return *pairs_.get(); }

private:
    /* Each client has several connections. */
    static void allow_all_descriptors()
    {
        rlimit limit = {};
        getrlimit(RLIMIT_NOFILE, &limit);
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }

    void run()
    {
        allow_all_descriptors();
        std::vector<std::thread> threads(CLIENTS);
        for (size_t i = 0; i < CLIENTS; i++) {
            threads[i] = std::thread(&many_clients::be_client, this, i);
        }
        threads[0].join();
    }

    /* The clients of an earlier round were killed, and may have left their keys locked. */
    void be_client(size_t number)
    {
        const std::string key =
            replicated::TAG + std::to_string(getpid()) + ":" + std::to_string(number);
        pause_ms(static_cast<long>(number * PERIOD_MS / CLIENTS));

        dlock_error error = dlock_error();
        dlock_factory *factory = bench::open_settled(url_.c_str(), &error);
        dlock_options options = dlock_options();
        options.wait_ms = ANSWER_MS;
        dlock_lock lock = DLOCK_INIT;
        while (factory != nullptr && dlock_acquire(factory, &lock, key.c_str(), &options) &&
               dlock_release(&lock)) {
            ++*pairs_.get();
            pause_ms(PERIOD_MS);
        }
        fprintf(stderr, "dlock: %s\n", factory != nullptr ? dlock_why(&lock)->text : error.text);
        _exit(1);
    }

    std::string url_;
    shared_memory<std::atomic<int>> pairs_;
    children process_;
};

/* One entry for each round. */
struct server_costs {
    series pairs;     /* a second */
    series master;    /* percent of a core */
    series elector;   /* the same, of the busiest one */
};

inline series processor_seconds_of_all(const std::vector<pid_t> &pids)
{
    series used(pids.size());
    std::transform(pids.begin(), pids.end(), used.begin(), processor_seconds_of);
    return used;
}

/* Adds one round. */
inline bool measure_costs(replicated *servers, const std::string &url, double seconds,
                          server_costs *costs)
{
    many_clients clients;
    if (!clients.start(url)) {
        return false;
    }
    std::vector<pid_t> pids = servers->electors();
    pids.push_back(servers->master());

    const double began = now_seconds();
    const double pairs_before = clients.pairs();
    const series before = processor_seconds_of_all(pids);
    pause_ms(static_cast<long>(seconds * 1e3));
    series shares = processor_seconds_of_all(pids);
    const double span = now_seconds() - began;

    for (size_t i = 0; i < shares.size(); i++) {
        shares[i] = 100 * (shares[i] - before[i]) / span;
    }
    costs->pairs.push_back((clients.pairs() - pairs_before) / span);
    costs->master.push_back(shares.back());
    costs->elector.push_back(*std::max_element(shares.begin(), shares.end() - 1));
    return clients.is_running();
}

}  // namespace bench

#endif /* BENCH_DEAD_REPLICA_H */
