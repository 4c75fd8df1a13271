/* Does a call cost the same beside many others as beside few? And what does the server pay?
 *
 * All figures are processor time, in user space and in the kernel, so that other programs disturb
 * them little. The two sides of a ratio take turns, and the median of the rounds counts.
 * It uses only public functions: bench/before.sh runs it with an earlier header too. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "cancels.h"

#include <atomic>
#include <deque>
#include <thread>

namespace {

constexpr int THREADS = 64;
constexpr int PIPELINE = 100;
constexpr int WARM_UP = 200; /* uses up the budget of long-lived fences */

const char USAGE[] =
    "usage: cost [--seconds N] [--tcp] [--check]\n"
    "Does a call cost the same beside many others as beside few? What does the server pay?\n"
    "  --seconds N  measure each row for so long (default 3)\n"
    "  --tcp        the private server is reached by loopback TCP, not by its unix socket\n"
    "  --url URL    use this server instead, and leave out the rows about the server's time\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --help       this text\n";

using bench::get_stats;
using bench::scene;
using bench::waiters;
using sample = std::function<double()>; /* one round: microseconds for each operation */

bool all_met = true;

/* The microseconds that a process spends on each of `count` operations. */
double spent(pid_t pid, int count, const batch &run)
{
    double before = bench::processor_seconds_of(pid);
    run(count);
    return 1e6 * (bench::processor_seconds_of(pid) - before) / count;
}

/* Prints the ratio of `other` to `base`. `most` 0: it has no target. */
void row(const scene &with, const char *what, double most, const sample &base, const sample &other)
{
    series us[2];
    double end = bench::now_seconds() + with.wanted->seconds;
    for (int round = 0; failure.empty() && (round < 3 || bench::now_seconds() < end); round++) {
        with.shown->show(what);
        for (int side : {round % 2, 1 - round % 2}) {
            us[side].push_back(side == 0 ? base() : other());
        }
        failure = bench::interrupted != 0 ? "interrupted" : failure;
    }
    if (failure.empty()) {
        double ratio = bench::ratio_of(us[1], us[0]).middle;
        bool met = most == 0 || ratio <= most;
        all_met = all_met && met;
        with.shown->clear();
        printf("%-52s %8.2f %8.2f %7.2f", what, bench::median(us[0]), bench::median(us[1]), ratio);
        printf("%s\n",
               most == 0 ? ""
                         : bench::number(met ? "  <= %.1f met" : "  <= %.1f MISSED", most).c_str());
        fflush(stdout);
    }
}

/* Runs body(i) in that many threads. They cannot set `failure`, so they return false. */
void in_threads(int count, const std::function<bool(int)> &body, const batch &meanwhile = nullptr)
{
    std::atomic<bool> good(true);
    std::vector<std::thread> threads;
    threads.reserve(static_cast<size_t>(count));
    for (int i = 0; i < count; i++) {
        threads.emplace_back([&, i] { good = body(i) && good; });
    }
    if (meanwhile) {
        meanwhile(count);
    }
    for (std::thread &each : threads) {
        each.join();
    }
    failure = good ? failure : "a lock has failed in a thread";
}

bool pair(dlock_factory *factory, const std::string &key, const dlock_options *options)
{
    dlock_lock lock = DLOCK_INIT;
    return dlock_acquire(factory, &lock, key.c_str(), options) && dlock_release(&lock);
}

/* ---------------------------------------------------------------------------- the client's time */

void measure_cancels(const scene &with)
{
    waiters few(with.url, with.prefix + "0", 200, true);
    waiters many(with.url, with.prefix + "1", 20000, true);
    for (bool by_token : {false, true}) {
        auto cancels = [by_token](waiters *among) {
            return [by_token, among] {
                double us = spent(getpid(), 20, [&](int n) { return among->cancel(n, by_token); });
                among->refill();
                return us;
            };
        };
        row(with,
            by_token ? "a cancel by a token, among 200 and 20,000 waiters"
                     : "a cancel by a handle, among 200 and 20,000 waiters",
            3, cancels(&few), cancels(&many));
    }
}

/* The locks end with the factory. */
sample stats_of(const scene &with, const owned_factory &factory, int from, int count)
{
    dlock_options options = dlock_options();
    options.expiry_ms = 600000;
    options.no_fence = true;
    for (int at = from; at < from + count && failure.empty(); at += PIPELINE) {
        std::vector<dlock_lock> locks(PIPELINE);
        std::vector<std::string> keys(PIPELINE);
        for (size_t i = 0; i < keys.size(); i++) {
            keys[i] = with.prefix + "held:" + std::to_string(at + static_cast<int>(i));
        }
        succeeded(dlock_acquire_all(factory.get(), locks.data(), bench::pointers(keys).data(),
                                    PIPELINE, &options),
                  locks.data());
    }
    return [&factory] {
        return spent(getpid(), 200, [&](int n) { return get_stats(factory.get(), n); });
    };
}

void measure_stats(const scene &with)
{
    owned_factory few(open_factory(with.url));
    owned_factory many(open_factory(with.url));
    row(with, "dlock_stats_get, with 1,000 and 100,000 locks", 2, stats_of(with, few, 0, 1000),
        stats_of(with, many, 1000, 100000));
}

/* Starting and ending the threads is left out: the time is taken while all of them take turns. */
double contended_pair(const scene &with, dlock_factory *factory, int threads)
{
    dlock_options options = dlock_options();
    options.wait_ms = DLOCK_FOREVER;
    std::atomic<int> pairs(0);
    std::atomic<bool> ends(false);
    double us = 0;
    auto await = [&](int more) {
        for (int until = pairs + more; pairs < until && !ends;) {
            bench::pause_ms(10);
        }
    };
    auto contend = [&](int) {
        bool good = true;
        while (!ends && (good = pair(factory, with.prefix + "line", &options))) {
            pairs++;
        }
        ends = true;
        return good;
    };
    in_threads(threads, contend, [&](int) {
        await(threads + WARM_UP);
        double before = bench::processor_seconds_of(getpid());
        int counted = pairs;
        await(2000);
        us = 1e6 * (bench::processor_seconds_of(getpid()) - before) / (pairs - counted);
        return ends = true;
    });
    return us;
}

void measure_threads(const scene &with)
{
    owned_factory factory(open_factory(with.url));
    row(
        with, "acquire + release, 10 and 1,000 threads on one key", 2.5,
        [&] { return contended_pair(with, factory.get(), 10); },
        [&] { return contended_pair(with, factory.get(), 1000); });
}

/* ---------------------------------------------------------------------------- the server's time */

sample served(const scene &with, int count, const batch &run)
{
    run(std::max<int>(count, WARM_UP));
    return [&with, count, run] { return spent(with.home->pid(), count, run); };
}

batch pairs_of(const owned_factory &factory, const char *key, int64_t expiry_ms)
{
    dlock_options options = dlock_options();
    options.expiry_ms = expiry_ms;
    return [&factory, key, options](int n) { return run_pairs(factory.get(), key, &options, n); };
}

void measure_leases(const scene &with)
{
    owned_factory factory(open_factory(with.url));
    (void)pairs_of(factory, "orders:0", 0)(WARM_UP);
    sample usual = served(with, 50, pairs_of(factory, "orders:1", 30000));
    row(with, "acquire + release, leases of 30 s and 60 s", 1.1, usual,
        served(with, 50, pairs_of(factory, "orders:2", 60000)));
    row(with, "acquire + release, leases of 30 s and 600 s", 0, usual,
        served(with, 50, pairs_of(factory, "orders:3", 600000)));
}

/* A connection, and the baseline's lock on a key of its own. */
struct plain_client {
    plain_client(const char *url, const std::string &key)
        : context(bench::connect_url(url, &failure), redisFree), lock(context.get(), key)
    {
    }
    bool pairs(int count)
    {
        for (int i = 0; i < count && why.empty(); i++) {
            lock.pair(&why);
        }
        return why.empty();
    }
    std::unique_ptr<redisContext, void (*)(redisContext *)> context;
    bench::floor_lock lock;
    std::string why;
};

void measure_callers(const scene &with, const std::vector<std::string> &keys)
{
    owned_factory factory(open_factory(with.url));
    std::deque<plain_client> clients;
    for (size_t i = 0; i < THREADS; i++) {
        clients.emplace_back(with.url, keys[i]);
    }
    auto plain = [&](int n) { return clients[0].pairs(n) || (failure = clients[0].why, false); };
    auto plain_threads = [&](int n) {
        in_threads(THREADS, [&](int i) { return clients[i].pairs(n / THREADS); });
        return failure.empty();
    };
    auto threads = [&](int n) {
        in_threads(THREADS, [&](int i) {
            int left = n / THREADS;
            while (left > 0 && pair(factory.get(), keys[i], nullptr)) {
                left--;
            }
            return left == 0;
        });
        return failure.empty();
    };
    if (failure.empty()) {
        row(with, "one caller", 0, served(with, 50, plain),
            served(with, 50, pairs_of(factory, keys[0].c_str(), 0)));
        row(with, "64 threads: 64 connections, and one factory", 0,
            served(with, 50 * THREADS, plain_threads), served(with, 50 * THREADS, threads));
    }
}

/* Sends a command for each key, and then reads the replies. `format` takes `word` and the key. */
void pipeline(redisContext *context, const char *format, const std::string &word,
              const std::vector<std::string> &keys)
{
    for (const std::string &key : keys) {
        redisAppendCommand(context, format, word.c_str(), key.c_str(),
                           "dl1-0123456789abcdef0123456789abcdef");
    }
    for (size_t i = 0; i < keys.size() && failure.empty(); i++) {
        void *got = nullptr;
        const redisReply *reply =
            redisGetReply(context, &got) == REDIS_OK ? static_cast<redisReply *>(got) : nullptr;
        if (reply == nullptr || (reply->type != REDIS_REPLY_STATUS && reply->integer != 1)) {
            failure = "the baseline's pipeline has failed";
        }
        freeReplyObject(got);
    }
}

void measure_pipeline(const scene &with, const std::vector<std::string> &keys)
{
    owned_factory factory(open_factory(with.url));
    std::vector<dlock_lock> locks(keys.size());
    const std::vector<const char *> names = bench::pointers(keys);
    const std::string sha =
        bench::connection(with.url).script(bench::COMPARE_AND_DELETE, "", "")[1];
    auto plain = [&](int n) {
        for (; n > 0; n -= PIPELINE) {
            pipeline(with.context, "%s %s %s NX PX 30000", "SET", keys);
            pipeline(with.context, "EVALSHA %s 1 %s %s", sha, keys);
        }
        return failure.empty();
    };
    auto batches = [&](int n) {
        for (; n > 0 && failure.empty(); n -= PIPELINE) {
            succeeded(
                dlock_acquire_all(factory.get(), locks.data(), names.data(), PIPELINE, nullptr) &&
                    dlock_release_all(locks.data(), PIPELINE),
                locks.data());
        }
        return failure.empty();
    };
    row(with, "100 keys: a pipeline, and dlock_acquire_all", 0, served(with, 5 * PIPELINE, plain),
        served(with, 5 * PIPELINE, batches));
}

/* ---------------------------------------------------------------------------------- the program */

void title(const char *what, const char *base, const char *other)
{
    if (failure.empty()) {
        printf("\n%-52s %8s %8s %7s  %s\n", what, base, other, "ratio", "target");
    }
}

int answer(const scene &with)
{
    std::vector<std::string> keys(PIPELINE);
    for (size_t i = 0; i < keys.size(); i++) {
        keys[i] = "orders:" + std::to_string(100 + i);
    }
    title("the client's processor time, us", "few", "many");
    measure_cancels(with);
    measure_stats(with);
    measure_threads(with);
    if (with.wanted->url != nullptr) {
        bench::clean_up(with, 2);
    } else {
        title("the server's processor time, us", "short", "long");
        measure_leases(with);
        title("the same for an acquire + release", "SET NX", "dlock");
        measure_callers(with, keys);
        measure_pipeline(with, keys);
    }
    with.shown->clear();
    if (!failure.empty()) {
        fprintf(stderr, "%s\n", failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    return all_met || !with.wanted->check ? 0 : 1;
}

}  // namespace

int main(int argc, char **argv)
{
    return bench::play(
        argc, argv, USAGE, 3, [](double seconds) { return 9 * seconds + 8; }, answer, &failure);
}
