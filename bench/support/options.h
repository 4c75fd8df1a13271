/* The command line of a benchmark, and the facts above its table. */
#ifndef BENCH_SUPPORT_OPTIONS_H
#define BENCH_SUPPORT_OPTIONS_H

#include <cstdio>
#include <cstdlib>
#include <string>

#include <getopt.h>
#include <hiredis/hiredis.h>

#include "machine.h"
#include "server.h"

namespace bench {

struct settings {
    double seconds = 0;
    const char *url = nullptr;
    bool tcp = false;
    bool check = false;
    bool has_chart = false; /* set by a program that accepts --svg */
    std::string svg;
    bool has_loads = false; /* set by a program that accepts --only and --redisson */
    std::string only;
    bool redisson = false;
};

/* False: the usage was wrong, or asked for; *status is the exit status. */
inline bool read_settings(int argc, char **argv, const char *usage, settings *wanted, int *status)
{
    static const option options[] = {{"help", no_argument, nullptr, 'h'},
                                     {"check", no_argument, nullptr, 'c'},
                                     {"tcp", no_argument, nullptr, 't'},
                                     {"seconds", required_argument, nullptr, 's'},
                                     {"url", required_argument, nullptr, 'u'},
                                     {"svg", required_argument, nullptr, 'g'},
                                     {"only", required_argument, nullptr, 'o'},
                                     {"redisson", no_argument, nullptr, 'r'},
                                     {nullptr, 0, nullptr, 0}};
    bool good = true;
    for (int letter; good && (letter = getopt_long(argc, argv, "+:", options, nullptr)) != -1;) {
        if (letter == 'h') {
            fputs(usage, stdout);
            *status = 0;
            return false;
        } else if (letter == 'c') {
            wanted->check = true;
        } else if (letter == 't') {
            wanted->tcp = true;
        } else if (letter == 's') {
            char *end = nullptr;
            wanted->seconds = strtod(optarg, &end);
            good = end != optarg && *end == '\0' && wanted->seconds > 0 && wanted->seconds < 1e6;
        } else if (letter == 'u') {
            wanted->url = optarg;
        } else if (letter == 'g' && wanted->has_chart) {
            wanted->svg = optarg;
        } else if (letter == 'o' && wanted->has_loads) {
            wanted->only = optarg;
        } else if (letter == 'r' && wanted->has_loads) {
            wanted->redisson = true;
        } else {
            good = false;
        }
    }
    good = good && optind == argc && !(wanted->tcp && wanted->url != nullptr);
    if (!good) {
        fputs(usage, stderr);
        *status = 2;
    }
    return good;
}

/* Machine, server and program: what stands above every table. `placed` says on which processors. */
inline void show_facts(const settings &wanted, redisContext *context, const std::string &placed)
{
    std::string where = "a server of yours";
    if (wanted.url == nullptr) {
        where = std::string("private, no persistence, by ") +
                (wanted.tcp ? "loopback TCP" : "unix socket");
    }
    printf("machine  %s, %s\n", machine().c_str(), placed.c_str());
    printf("server   %s, %s\n", server_version(context).c_str(), where.c_str());
    printf("program  %s; hiredis %d.%d.%d, dlock %d.%d.%d\n", compiler().c_str(), HIREDIS_MAJOR,
           HIREDIS_MINOR, HIREDIS_PATCH, DLOCK_VERSION_MAJOR, DLOCK_VERSION_MINOR,
           DLOCK_VERSION_PATCH);
    fflush(stdout);
}

}  // namespace bench

#endif /* BENCH_SUPPORT_OPTIONS_H */
