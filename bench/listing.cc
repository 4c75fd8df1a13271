/* What does a listing cost, with many locks, and among many keys of other programs? */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "listing.h"

namespace {

constexpr int TRIPS_TARGET = 20;
constexpr int ROUNDS = 3;

const char USAGE[] =
    "usage: listing [--seconds N] [--check]\n"
    "What does a listing cost, with many locks, and among many keys of other programs?\n"
    "  --seconds N  below 10, it searches only 10,000 keys (default 60)\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --help       this text\n"
    "It always starts its own server. With --url it measures nothing.\n";

/* The floor of any search, the floor of one that must ask about each key, and a search that reads
 * each value and looks for its queue. */
const char *const BASELINES[] = {
    "", "for _, key in ipairs(found[2]) do call('PTTL', key) end",
    "for _, key in ipairs(found[2]) do call('PTTL', key) call('GETRANGE', key, '0', '36') "
    "call('EXISTS', string.find(key, '^[^{]*{[^}]+}') or '{' .. key .. '}:queue') end"};

double baseline_seconds(const bench::listed_server &server, const char *work)
{
    const std::string script =
        std::string("local call = redis.call local found = call('SCAN', ARGV[1], 'COUNT', 1000) ") +
        work + " return found[1]";
    std::string cursor = "0";
    double began = server.seconds();
    do {
        auto *reply = static_cast<redisReply *>(
            redisCommand(server.context(), "EVAL %s 0 %s", script.c_str(), cursor.c_str()));
        bool good = reply != nullptr && reply->type == REDIS_REPLY_STRING;
        cursor = good ? reply->str : "0";
        failure = good ? failure : "a script has failed";
        freeReplyObject(reply);
    } while (cursor != "0" && bench::interrupted == 0);
    return server.seconds() - began;
}

void print_times(bench::listed_server *server, int keys)
{
    series times[4];
    server->fill(keys);
    for (int round = 0; round < ROUNDS && bench::interrupted == 0; round++) {
        for (int i = 0; i < 3; i++) {
            times[i].push_back(baseline_seconds(*server, BASELINES[i]));
        }
        double began = server->seconds();
        server->list(0);
        times[3].push_back(server->seconds() - began);
    }
    if (bench::interrupted == 0) {
        printf("%10d %9.2f %14.2f %15.2f %9.2f\n", keys, bench::median(times[0]),
               bench::median(times[1]), bench::median(times[2]), bench::median(times[3]));
    }
}

/* Returns true if the targets are met. */
bool measure(const bench::settings &wanted, bench::listed_server *server)
{
    bool met = true;
    bench::show_facts(wanted, server->context(), "nothing is pinned");
    for (bool are_seats : {true, false}) {
        for (int count : {40, 400}) {
            double trips = server->trips(count, are_seats);
            met = met && trips <= TRIPS_TARGET;
            printf("listing %3d %s: %2.0f round trips  <= %d %s\n", count,
                   are_seats ? "seats" : "locks", trips, TRIPS_TARGET,
                   trips > TRIPS_TARGET ? "MISSED" : "met");
        }
    }
    puts("the server's processor time in seconds, among the 100-byte values of a cache\n"
         "other keys only SCAN SCAN, one call SCAN, and reads   listing");
    for (int keys : {10000, 100000, 1000000}) {
        if (keys < 100000 || wanted.seconds >= 10) {
            print_times(server, keys);
        }
    }
    return met;
}

}  // namespace

int main(int argc, char **argv)
{
    bench::settings wanted;
    wanted.seconds = 60;
    int status = 1;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    if (wanted.url != nullptr) {
        puts("not measured with --url: this benchmark replaces all keys of its own server");
        return 0;
    }
    bench::catch_signals();
    wanted.tcp = false;
    bench::listed_server server;
    bool met = failure.empty() && measure(wanted, &server);
    if (!failure.empty()) {
        fprintf(stderr, "%s\n", failure.c_str());
        return 1;
    }
    return !met && wanted.check ? 1 : 0;
}
