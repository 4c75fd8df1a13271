/* What the benchmarks share: a private server, children, what machine this is, counters, options,
 * the arithmetic and the words of the tables.
 *
 * Included by exactly one file of a program, behind dlock.h with its implementation, because it
 * replaces malloc for the whole of it. The private server and the children end whatever happens: at
 * the end of their scope, on Ctrl-C (which only sets a flag), and when this process is killed
 * (PR_SET_PDEATHSIG). */
#ifndef BENCH_SUPPORT_H
#define BENCH_SUPPORT_H

#include <cstdio>
#include <random>
#include <string>

#include "support/children.h"
#include "support/clock.h"
#include "support/connection.h"
#include "support/counters.h"
#include "support/floor_lock.h"
#include "support/machine.h"
#include "support/numbers.h"
#include "support/options.h"
#include "support/progress.h"
#include "support/server.h"
#include "support/signals.h"

namespace bench {

/* ------------------------------------------------------------------------- a whole program */

/* What every measurement is given. */
struct scene {
    const settings *wanted;
    const server *home;
    redisContext *context;
    const char *url;
    std::string prefix; /* of all keys */
    progress *shown;
};

/* Leaves nothing of so many numbered locks, and of one called "line". */
inline void clean_up(const scene &with, size_t count)
{
    for (size_t i = 0; i <= count; i++) {
        std::string key = with.prefix + (i < count ? std::to_string(i) : "line");
        redisAppendCommand(with.context, "DEL %s {%s}:fence {%s}:queue", key.c_str(), key.c_str(),
                           key.c_str());
    }
    for (size_t i = 0; i <= count; i++) {
        void *reply = nullptr;
        if (redisGetReply(with.context, &reply) != REDIS_OK) {
            break;
        }
        freeReplyObject(reply);
    }
}

/* The main() of what measures at one server. `span` says how long that takes. */
inline int play(int argc, char **argv, const char *usage, double seconds, double (*span)(double),
                int (*answer)(const scene &), std::string *failure)
{
    settings wanted;
    wanted.seconds = seconds;
    int status = 1;
    if (!read_settings(argc, argv, usage, &wanted, &status)) {
        return status;
    }
    catch_signals();
    server home;
    if (wanted.url == nullptr && !home.start(wanted.tcp)) {
        fprintf(stderr, "%s\n", home.error().c_str());
        return 1;
    }
    const char *url = wanted.url != nullptr ? wanted.url : home.url().c_str();
    redisContext *context = connect_url(url, failure);
    if (context == nullptr) {
        fprintf(stderr, "%s\n", failure->c_str());
        return 1;
    }
    timeval limit = {5, 0};
    redisSetTimeout(context, limit);
    show_facts(wanted, context, "nothing is pinned");
    progress shown(span(wanted.seconds));
    const std::string prefix = "dlock:bench:" + std::to_string(std::random_device()()) + ":";
    status = answer({&wanted, &home, context, url, prefix, &shown});
    redisFree(context);
    return status;
}

}  // namespace bench

#endif /* BENCH_SUPPORT_H */
