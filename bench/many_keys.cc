/* How many round trips do dlock_acquire_all and dlock_release_all take for 100 free keys?
 *
 * A proxy delays the replies of a real server. The unit is the time of one dlock_inspect. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "pairs.h"
#include "tests/harness/servers/nodes.h"
extern "C" {
#include "tests/harness/proxy/relay.h"
}

#include <atomic>
#include <thread>

namespace {

constexpr int KEYS = 100;
constexpr int DELAY_MS = 50;
constexpr int TARGET = 4;

const char USAGE[] =
    "usage: many_keys [--seconds N] [--check]\n"
    "How many round trips do dlock_acquire_all and dlock_release_all take for 100 free keys?\n"
    "  --seconds N  the time to measure (default 3)\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --help       this text\n"
    "It always starts its own server, on loopback TCP. With --url it measures nothing.\n";

/* Makes a server on a loopback port seem DELAY_MS away, for one connection. */
class distant_server {
public:
    explicit distant_server(int port)
    {
        sockaddr_in address = {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
        socklen_t length = sizeof address;
        memcpy(&relay_.server, &address, length);
        relay_.server_length = length;
        relay_.pairs = &pair_;
        relay_.room = 1;
        relay_.owner = &due_;
        relay_.on_request = [](void *due, pair *) {
            *static_cast<int64_t *>(due) = relay_clock_us() + INT64_C(1000) * DELAY_MS;
        };
        relay_.on_reply = [](void *due, pair *both) {
            both->down.due = *static_cast<int64_t *>(due);
        };
        relay_.listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        address.sin_port = 0;
        auto *general = reinterpret_cast<sockaddr *>(&address);
        if (bind(relay_.listener, general, length) != 0 || listen(relay_.listener, 1) != 0 ||
            getsockname(relay_.listener, general, &length) != 0 || !relay_open(&relay_)) {
            failure = "the proxy cannot listen";
            ends_ = true;
        }
        url_ = "redis://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
        thread_ = std::thread([this] {
            while (!ends_) {
                pollfd ready = {relay_.epoll, POLLIN, 0};
                poll(&ready, 1, relay_run(&relay_, DELAY_MS));
            }
        });
    }
    ~distant_server()
    {
        ends_ = true;
        thread_.join();
    }
    const char *url() const { return url_.c_str(); }

private:
    relay relay_ = {};
    pair pair_ = {};
    int64_t due_ = 0;
    std::string url_;
    std::atomic<bool> ends_{false};
    std::thread thread_;
};

bool print_row(const char *what, const series &ours, const series &trip)
{
    double trips = bench::ratio_of(ours, trip).middle;
    printf("%-18s %d keys, %d ms away: %.1f round trips  <= %d %s\n", what, KEYS, DELAY_MS, trips,
           TARGET, trips > TARGET ? "MISSED" : "met");
    return trips <= TARGET;
}

/* Returns true if the targets are met. */
bool measure(int port, double seconds)
{
    distant_server server(port);
    owned_factory factory(open_with(server.url(), bench::settled()));
    std::vector<dlock_lock> locks(KEYS);
    std::string names[KEYS];
    const char *keys[KEYS];
    for (int i = 0; i < KEYS; i++) {
        names[i] = "account:" + std::to_string(i);
        keys[i] = names[i].c_str();
    }
    series trip, acquire, release;
    double end = bench::now_seconds() + seconds;
    do {
        double began = bench::now_seconds();
        dlock_inspect(factory.get(), keys[0], 0, nullptr, nullptr);
        double inspected = bench::now_seconds();
        bool held = dlock_acquire_all(factory.get(), locks.data(), keys, KEYS, nullptr);
        double acquired = bench::now_seconds();
        if (!held || !dlock_release_all(locks.data(), KEYS)) {
            failure = std::string("a call failed. ") + dlock_why(locks.data())->text;
            return false;
        }
        trip.push_back(inspected - began);
        acquire.push_back(acquired - inspected);
        release.push_back(bench::now_seconds() - acquired);
    } while (bench::now_seconds() < end && bench::interrupted == 0);
    bool met = print_row("dlock_acquire_all", acquire, trip);
    return print_row("dlock_release_all", release, trip) && met;
}

}  // namespace

int main(int argc, char **argv)
{
    bench::settings wanted;
    wanted.seconds = 3;
    int status = 1;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    if (wanted.url != nullptr) {
        puts("not measured with --url: this benchmark puts a proxy in front of its own server");
        return 0;
    }
    bench::catch_signals();
    static nodes one;
    nodes_plan plan = nodes_plan();
    plan.servers = 1;
    if (!nodes_open(&one, &plan)) {
        failure = one.why;
    }
    bool met = failure.empty() && measure(one.members[0].port, wanted.seconds);
    nodes_close(&one);
    if (!failure.empty()) {
        fprintf(stderr, "%s\n", failure.c_str());
        return 1;
    }
    return !met && wanted.check ? 1 : 0;
}
