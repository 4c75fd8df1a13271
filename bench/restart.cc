/* How soon does one factory put 3,000 locks back after its server has lost them in a crash?
 *
 * Other clients wait for only a second, which can begin with the server's first reply. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "pairs.h"

namespace {

constexpr int LOCKS = 3000;
constexpr int TARGET_MS = 1000;
constexpr int HOLD_MS = 300; /* before the crash, so that the factory has opened both connections */
constexpr int LOOK_MS = 5;
constexpr int GIVE_UP_MS = 10000;

const int OUTAGES_MS[] = {0, 300, 2000};

const char USAGE[] =
    "usage: restart [--seconds N] [--tcp] [--check]\n"
    "How soon does one factory put 3,000 locks back after a crash of its server?\n"
    "  --seconds N  the time for each row (default 10)\n"
    "  --tcp        use loopback TCP instead of a unix socket\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --help       this text\n"
    "It always starts its own server, and kills it. With --url it measures nothing.\n";

using owned_context = std::unique_ptr<redisContext, decltype(&redisFree)>;

std::vector<std::string> key_names()
{
    std::vector<std::string> keys;
    keys.reserve(LOCKS);
    for (int i = 0; i < LOCKS; i++) {
        keys.push_back("account:" + std::to_string(i));
    }
    return keys;
}

/* How many of the keys does the server have? */
long long count_stored(redisContext *context, const std::vector<std::string> &keys)
{
    std::vector<const char *> words = bench::pointers(keys);
    words.insert(words.begin(), "EXISTS");

    auto *reply =
        static_cast<redisReply *>(redisCommandArgv(context, 1 + LOCKS, words.data(), nullptr));
    long long count = reply != nullptr && reply->type == REDIS_REPLY_INTEGER ? reply->integer : 0;
    freeReplyObject(reply);
    return count;
}

/* Returns the milliseconds until the server has all keys. */
double await_keys(const bench::server &server, const std::vector<std::string> &keys)
{
    double began = bench::now_seconds();
    owned_context context(server.connect(), redisFree);
    for (;;) {
        long long count = context != nullptr ? count_stored(context.get(), keys) : 0;
        double took_ms = 1e3 * (bench::now_seconds() - began);
        if (count == LOCKS) {
            return took_ms;
        }

        if (took_ms > GIVE_UP_MS || bench::interrupted != 0) {
            failure = "only " + std::to_string(count) + " locks were put back";
            return took_ms;
        }
        poll(nullptr, 0, LOOK_MS);
    }
}

/* A new factory holds all locks through one crash. Its releases prove that they are its own. */
double time_crash(bench::server *server, int outage_ms)
{
    const std::vector<std::string> keys = key_names();
    std::vector<dlock_lock> locks(LOCKS);
    owned_factory factory(open_with(server->url().c_str(), dlock_config()));
    for (int i = 0; i < LOCKS && failure.empty(); i++) {
        succeeded(dlock_acquire(factory.get(), &locks[i], keys[i].c_str(), nullptr), &locks[i]);
    }
    poll(nullptr, 0, HOLD_MS);

    server->crash();
    poll(nullptr, 0, outage_ms);
    if (failure.empty() && !server->launch()) {
        failure = server->error();
    }

    double took_ms = failure.empty() ? await_keys(*server, keys) : 0;
    if (failure.empty() && !dlock_release_all(locks.data(), LOCKS)) {
        failure = "a lock that was put back could not be released";
    }
    return took_ms;
}

/* Returns true if every crash has met the target. */
bool measure(bench::server *server, int outage_ms, double seconds)
{
    std::vector<double> times_ms;
    double end = bench::now_seconds() + seconds;
    do {
        times_ms.push_back(time_crash(server, outage_ms));
    } while (failure.empty() && bench::now_seconds() < end && bench::interrupted == 0);

    double longest_ms = bench::quantile(times_ms, 1);
    if (failure.empty()) {
        printf("down for %4d ms, %2zu crashes: %d locks back in %4.0f ms, at most %4.0f ms"
               "  <= %d %s\n",
               outage_ms, times_ms.size(), LOCKS, bench::median(times_ms), longest_ms, TARGET_MS,
               longest_ms > TARGET_MS ? "MISSED" : "met");
    }
    return longest_ms <= TARGET_MS;
}

}  // namespace

int main(int argc, char **argv)
{
    bench::settings wanted;
    wanted.seconds = 10;
    int status = 1;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    if (wanted.url != nullptr) {
        puts("not measured with --url: this benchmark kills its server");
        return 0;
    }

    bench::catch_signals();
    bench::server server;
    if (server.start(wanted.tcp)) {
        owned_context context(server.connect(), redisFree);
        bench::show_facts(wanted, context.get(), "nothing is pinned");
    } else {
        failure = server.error();
    }

    bool met = true;
    for (int outage_ms : OUTAGES_MS) {
        if (failure.empty() && bench::interrupted == 0) {
            met = measure(&server, outage_ms, wanted.seconds) && met;
        }
    }

    if (!failure.empty()) {
        (void)fprintf(stderr, "%s\n", failure.c_str());
        return 1;
    }
    return !met && wanted.check ? 1 : 0;
}
