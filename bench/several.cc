/* What does a lock cost on a Redis Cluster, and on a quorum of five servers?
 *
 * Each figure is a ratio to a baseline that takes turns with it. All servers are real, and are
 * reached by loopback TCP. A stopped server got SIGSTOP, so its connections stay open. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "pairs.h"
#include "peers/proxy.h"
#include "tests/harness/servers/nodes.h"

#include <atomic>
#include <thread>

#include <poll.h>

namespace {

constexpr int QUORUM = 5;
constexpr int MAJORITY = 3;
constexpr int MANY_MASTERS = 100;
constexpr int BATCH = 20; /* pairs */
constexpr int TURNS = 10; /* of each client, in one batch of hand-offs */
constexpr int HOLD_MS = 2; /* long enough for the other client to queue */
constexpr int TIMEOUT_MS = 1000; /* of a command */

const char USAGE[] =
    "usage: several [--seconds N] [--check]\n"
    "What does a lock cost on a Redis Cluster, and on a quorum of five servers?\n"
    "  --seconds N  the time for each of five comparisons (default 4)\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --help       this text\n"
    "It always starts its own servers, on loopback TCP. With --url it measures nothing.\n";

bool missed;

/* A target of 0 is none. */
void print_row(const char *what, const series &ours, const char *against, const series &baseline,
               double target)
{
    if (!failure.empty()) {
        return;
    }
    double ratio = bench::ratio_of(ours, baseline).middle;
    bool met = target == 0 || ratio <= target;
    std::string verdict = bench::number(met ? "<= %.2f met" : "<= %.2f MISSED", target);
    missed = missed || !met;
    printf("%-28s %9.1f  %-22s %9.1f  %5.2f  %s\n", what, bench::median(ours), against,
           bench::median(baseline), ratio, target == 0 ? "" : verdict.c_str());
    fflush(stdout);
}

/* Either the masters of a cluster, or independent servers. */
struct group : nodes {
    group(int nodes_plan::*kind, int number) : nodes()
    {
        nodes_plan wanted = nodes_plan();
        wanted.*kind = number;
        if (failure.empty() && !nodes_open(this, &wanted)) {
            failure = why;
        }
    }
    ~group() { nodes_close(this); }
    group(const group &) = delete;
    group &operator=(const group &) = delete;

    std::string urls(int first, int number) const
    {
        std::string all;
        char one[NODES_URL_MAX];
        for (int i = first; i < first + number; i++) {
            all += (i > first ? " " : "") + std::string(nodes_url_of(this, i, one));
        }
        return all + "?abstain_ms=0";
    }
};

/* A factory that has connected, and its key. */
struct client {
    client(const std::string &url, const char *its_key) : key(its_key)
    {
        dlock_config config = bench::settled();
        config.command_timeout_ms = TIMEOUT_MS;
        factory.reset(failure.empty() ? open_with(url.c_str(), config) : nullptr);
        if (factory) {
            pairs()(BATCH);
        }
    }
    batch pairs(bool no_fence = false) const
    {
        dlock_options options = dlock_options();
        options.no_fence = no_fence;
        return
            [this, options](int count) { return run_pairs(factory.get(), key, &options, count); };
    }

    const char *key;
    owned_factory factory;
};

/* -------------------------------------------------------------------------------------- cluster */

/* The second row leaves out what cluster mode costs the server. Its baseline is never redirected,
 * so it treats the key's master as a single server. */
void measure_cluster(double seconds)
{
    const char *key = "orders:42";
    group one(&nodes_plan::servers, 1), cluster(&nodes_plan::masters, 3);
    int master = failure.empty() ? nodes_master(&cluster, nodes_slot(&cluster, key)) : 0;
    if (master < 0) {
        failure = cluster.why;
        return;
    }
    client routed(cluster.url, key), plain(one.url, key), direct(cluster.urls(master, 1), key);
    std::vector<series> us =
        time_in_turns({routed.pairs(), plain.pairs(), direct.pairs()}, BATCH, seconds);
    print_row("cluster, pair", us[0], "one server", us[1], 1.05);
    print_row("cluster, pair", us[0], "its master, directly", us[2], 1.05);
}

/* Both clients use the same master. One of them has first used keys on all masters. */
void measure_many_masters(double seconds)
{
    group cluster(&nodes_plan::masters, MANY_MASTERS);
    client few(cluster.url, "{orders}:1"), all(cluster.url, "{orders}:2");
    for (int i = 0; i < 20 * MANY_MASTERS && failure.empty(); i++) {
        run_pairs(all.factory.get(), std::to_string(i).c_str(), nullptr, 1);
    }
    for (int i = 0; i < MANY_MASTERS && failure.empty(); i++) {
        char keys[32] = "";
        if (!nodes_ask(&cluster, i, keys, sizeof keys, "DBSIZE") || atoi(keys) == 0) {
            failure = "no lock was acquired on master " + std::to_string(i);
        }
    }
    std::vector<series> us = time_in_turns({all.pairs(), few.pairs()}, BATCH, seconds);
    print_row("100 masters in use, pair", us[0], "one master in use", us[1], 1.05);
}

/* --------------------------------------------------------------------------------------- quorum */

/* Sends SET NX PX, and then compare-and-delete, to five servers. Each step ends at the third
 * reply. */
class bare_quorum {
public:
    explicit bare_quorum(group *servers)
    {
        for (int i = 0; i < QUORUM && failure.empty(); i++) {
            links_[i] = bench::connect_url(servers->urls(i, 1).c_str(), &failure);
            if (!nodes_ask(servers, i, sha_, sizeof sha_, "SCRIPT LOAD %s",
                           bench::COMPARE_AND_DELETE)) {
                failure = servers->why;
            }
        }
    }
    ~bare_quorum() { std::for_each(links_, links_ + QUORUM, redisFree); }
    bare_quorum(const bare_quorum &) = delete;
    bare_quorum &operator=(const bare_quorum &) = delete;

    bool pairs(int count)
    {
        const char *owner = "0123456789abcdef0123456789abcdef0123";
        const char *set[] = {"SET", "orders:41", owner, "NX", "PX", "30000"};
        const char *release[] = {"EVALSHA", sha_, "1", "orders:41", owner};
        for (int i = 0; i < count && failure.empty(); i++) {
            if (!ask(6, set) || !ask(5, release)) {
                failure = "a command of the baseline failed";
            }
        }
        return failure.empty();
    }

private:
    bool ask(int count, const char **words)
    {
        pollfd look[QUORUM];
        bool good = true;
        for (int i = 0; i < QUORUM; i++) {
            redisAppendCommandArgv(links_[i], count, words, nullptr);
            good = good && redisBufferWrite(links_[i], nullptr) == REDIS_OK;
            unanswered_[i]++;
            look[i] = {links_[i]->fd, POLLIN, 0};
        }
        while (good && std::count(unanswered_, unanswered_ + QUORUM, 0) < MAJORITY) {
            good = poll(look, QUORUM, ANSWER_MS) > 0;
            for (int i = 0; i < QUORUM; i++) {
                good = good && (look[i].revents == 0 || read_replies(i));
            }
        }
        return good;
    }

    bool read_replies(int server)
    {
        bool good = redisBufferRead(links_[server]) == REDIS_OK;
        void *next = nullptr;
        while (redisGetReplyFromReader(links_[server], &next) == REDIS_OK && next != nullptr) {
            const redisReply *reply = static_cast<redisReply *>(next);
            good = good && (reply->type == REDIS_REPLY_STATUS || reply->integer == 1);
            freeReplyObject(next);
            unanswered_[server]--;
        }
        return good;
    }

    redisContext *links_[QUORUM] = {};
    int unanswered_[QUORUM] = {};
    char sha_[64] = "";
};

double time_refusal(const client &who)
{
    dlock_lock lock = DLOCK_INIT;
    double start = bench::now_seconds();
    if (dlock_acquire(who.factory.get(), &lock, who.key, nullptr)) {
        failure = "a lock was acquired without a majority";
        dlock_forget(&lock);
    } else {
        succeeded(dlock_why(&lock)->code == DLOCK_UNREACHABLE, &lock);
    }
    return 1e6 * (bench::now_seconds() - start);
}

/* The last three of eight servers are stopped. A quorum that begins at server n has n of them. */
void measure_quorum(double seconds)
{
    group servers(&nodes_plan::servers, QUORUM + MAJORITY);
    bare_quorum bare(&servers);
    client healthy(servers.urls(0, QUORUM), "orders:42"), one(servers.urls(1, QUORUM), "orders:43");
    client two(servers.urls(2, QUORUM), "orders:44"), three(servers.urls(3, QUORUM), "orders:45");
    if (!failure.empty()) {
        return;
    }
    for (int i = QUORUM; i < servers.count; i++) {
        member_freeze(&servers.members[i]);
    }
    double refused = time_refusal(three);
    batch baseline = [&bare](int count) { return bare.pairs(count); };
    std::vector<series> us = time_in_turns(
        {healthy.pairs(), one.pairs(), two.pairs(), baseline, healthy.pairs(true)}, BATCH, seconds);
    print_row("five servers, pair", us[0], "bare hiredis, five", us[3], 0);
    print_row("five servers, no_fence", us[4], "bare hiredis, five", us[3], 1.2);
    print_row("one of five stopped, pair", us[1], "none stopped", us[0], 1.2);
    print_row("two of five stopped, pair", us[2], "none stopped", us[0], 1.2);
    /* A timeout is noticed just after it has passed. */
    print_row("three stopped, UNREACHABLE", {refused}, "command timeout", {1e3 * TIMEOUT_MS}, 1.01);
    for (int i = QUORUM; i < servers.count; i++) {
        member_thaw(&servers.members[i]); /* or dlock_close waits for them */
    }
}

/* Two threads with a factory each pass one lock back and forth. */
class rally {
public:
    rally(const std::string &url, const char *key, int hold_ms = HOLD_MS)
        : clients_{{url, key}, {url, key}}, hold_ms_(hold_ms)
    {
    }

    /* Adds the median time from the call of a release to the return of the other's acquire. */
    bool play(series *medians)
    {
        dlock_lock locks[2] = {DLOCK_INIT, DLOCK_INIT};
        series gaps[2];
        bool good[2] = {};
        releaser_ = -1;
        std::thread other([&] { good[1] = take_turns(1, &locks[1], &gaps[1]); });
        good[0] = take_turns(0, &locks[0], &gaps[0]);
        other.join();
        gaps[0].insert(gaps[0].end(), gaps[1].begin(), gaps[1].end());
        medians->push_back(bench::median(gaps[0]));
        return succeeded(good[0], &locks[0]) && succeeded(good[1], &locks[1]);
    }

private:
    bool take_turns(int me, dlock_lock *lock, series *gaps)
    {
        dlock_options options = dlock_options();
        options.wait_ms = ANSWER_MS;
        for (int turn = 0; turn < TURNS; turn++) {
            if (!dlock_acquire(clients_[me].factory.get(), lock, clients_[me].key, &options)) {
                return false;
            }
            if (releaser_ == 1 - me) {
                gaps->push_back(1e6 * (bench::now_seconds() - released_at_));
            }
            bench::pause_ms(hold_ms_);
            releaser_ = me;
            released_at_ = bench::now_seconds();
            if (!dlock_release(lock)) {
                return false;
            }
        }
        return true;
    }

    client clients_[2];
    int hold_ms_;
    std::atomic<int> releaser_{-1};
    std::atomic<double> released_at_{0};
};

void measure_handoff(double seconds)
{
    group servers(&nodes_plan::servers, QUORUM);
    rally five(servers.urls(0, QUORUM), "orders:42"), one(servers.urls(0, 1), "orders:43");
    series us[2];
    time_in_turns({[&](int) { return five.play(&us[0]); }, [&](int) { return one.play(&us[1]); }},
                  1, seconds);
    print_row("five servers, hand-off", us[0], "one server", us[1], 4);
}

/* ------------------------------------------------------------------------------ distant servers */

constexpr int SITES = 3;
constexpr int SETTLE_MS = 300; /* by then the farthest server has replied to everything */

/* Three servers, with round trips of 2, 20 and 120 ms. */
struct sites {
    sites() : servers(&nodes_plan::servers, SITES)
    {
        const int trips_us[SITES] = {2000, 20000, 120000};
        for (int i = 0; i < SITES && failure.empty(); i++) {
            if (!proxies[i].start_both_ways(servers.members[i].port, trips_us[i])) {
                failure = std::string("cannot start a proxy: ") + strerror(errno);
            }
        }
    }

    std::string url_of(int i) const
    {
        return "redis://127.0.0.1:" + std::to_string(proxies[i].port());
    }
    std::string url() const
    {
        return url_of(0) + " " + url_of(1) + " " + url_of(2) + "?abstain_ms=0";
    }

    group servers;
    peers::proxy proxies[SITES];
};

double time_new_key(const client &who, size_t number)
{
    const std::string key = "orders:" + std::to_string(number);
    bench::pause_ms(SETTLE_MS);

    double start = bench::now_seconds();
    run_pairs(who.factory.get(), key.c_str(), nullptr, 1);
    return 1e6 * (bench::now_seconds() - start);
}

/* The baseline is one round trip to the second server, which completes the nearest majority. */
void measure_sites(double seconds)
{
    sites three;
    client quorum(three.url(), "warm"), second(three.url_of(1), "trip");
    rally turns(three.url(), "turns", SETTLE_MS);

    series pairs, trips, handoffs;
    batch both = [&](int) {
        pairs.push_back(time_new_key(quorum, 2 * trips.size()));
        trips.push_back(time_new_key(second, 2 * trips.size() + 1) / 2);
        return failure.empty();
    };
    time_in_turns({both}, 1, seconds);
    print_row("2, 20, 120 ms away, new key", pairs, "a trip to the second", trips, 2.75);

    if (failure.empty() && turns.play(&handoffs)) {
        print_row("2, 20, 120 ms away, hand-off", handoffs, "a trip to the second",
                  {bench::median(trips)}, 1.75);
    }
}

/* ---------------------------------------------------------------------------------- the program */

void print_heading(bench::settings wanted)
{
    group one(&nodes_plan::servers, 1);
    redisContext *context = failure.empty() ? bench::connect_url(one.url, &failure) : nullptr;
    if (context != nullptr) {
        wanted.tcp = true;
        bench::show_facts(wanted, context, "clusters share one processor with the client");
        printf("\n%-28s %9s  %-22s %9s  %5s  target\n", "", "us", "baseline", "us", "ratio");
        redisFree(context);
    }
}

}  // namespace

int main(int argc, char **argv)
{
    bench::settings wanted;
    wanted.seconds = 4;
    int status = 1;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    if (wanted.url != nullptr) {
        puts("not measured with --url: this benchmark must start and stop its own servers");
        return 0;
    }
    bench::catch_signals();
    print_heading(wanted);
    measure_quorum(wanted.seconds);
    measure_handoff(wanted.seconds);
    measure_sites(wanted.seconds);
    bench::pin(); /* where the scheduler puts a server matters more than the 5 % in question */
    measure_cluster(wanted.seconds);
    measure_many_masters(wanted.seconds);
    if (!failure.empty()) {
        fprintf(stderr, "%s\n", bench::interrupted != 0 ? "interrupted" : failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    return missed && wanted.check ? 1 : 0;
}
