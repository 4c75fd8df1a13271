/* The figures that peers.cc measures, and that report.h, json.h and chart.h show. */
#ifndef PEERS_RESULTS_H
#define PEERS_RESULTS_H

#ifndef DLOCK_IMPLEMENTATION /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

#include "../support.h"
#include "waits.h"

namespace peers {

/* The number of processes that want one lock, and how long each holds it. */
struct scenario {
    size_t processes;
    int hold_ms;
};

/* Of one library in one scenario; one entry for each round, unless it says otherwise. */
struct measured {
    std::vector<double> pairs_us;       /* the median time of acquire + release              */
    std::vector<double> gap_ms;         /* the median gap                                    */
    std::vector<double> handoffs;       /* a second                                          */
    std::vector<double> acquisitions;   /* a second                                          */
    std::vector<double> server_us;      /* the server's processor time per acquisition       */
    std::vector<double> proxy_share;    /* the proxy's share of one processor                */
    std::vector<double> gaps_ms;        /* every gap of every round                          */
    std::vector<figure> waits_ms;       /* every wait of every round                         */
    std::vector<double> pings_ms;       /* every PING, sent while the processes were running */
    std::vector<double> served;         /* a second, one entry for each process              */
    size_t gaps_cut_off = 0;            /* by the end of a batch                             */
    size_t medians_cut_off = 0;         /* the rounds in which most gaps were cut off        */
    double commands = 0;                /* per acquisition, including those of waiters       */

    bool is_left_out() const { return acquisitions.empty(); }
};

struct contestant {
    std::string name;
    std::string version;        /* including its client library and its runtime */
    std::vector<measured> of;   /* one entry for each scenario                  */
};

/* The whole comparison at one distance from the server. */
struct comparison {
    std::string name;
    double round_trip_ms = 0;              /* the median PING while the processes are idle */
    std::vector<contestant> contestants;   /* the first one is dlock                       */
};

/* NULL: that library does not take part. */
inline const contestant *named(const comparison &at, const std::string &name)
{
    for (const contestant &each : at.contestants) {
        if (each.name == name) {
            return &each;
        }
    }
    return nullptr;
}

struct results {
    std::string server;
    double batch_seconds = 0;
    std::vector<scenario> scenarios;   /* the first one has one process */
    comparison loopback;
    comparison delayed;
    comparison sentinel;   /* as far away as `delayed`, and so is the master's replica */
};

/* One figure that sums up all rounds. */
struct column {
    const char *title;
    enum { LESS, MORE, NEITHER } better;
    figure (*of)(const measured &);
};

template <std::vector<double> measured::*values> figure median_of(const measured &all)
{
    return {bench::median(all.*values)};
}

inline figure median_gap(const measured &all)
{
    return {bench::median(all.gap_ms), 2 * all.medians_cut_off >= all.gap_ms.size()};
}

constexpr column PAIR = {"acquire + release, us", column::LESS, median_of<&measured::pairs_us>};
constexpr column ACQUIRED = {"acquired/s", column::MORE, median_of<&measured::acquisitions>};
constexpr column HANDOFFS = {"hand-offs/s", column::MORE, median_of<&measured::handoffs>};
constexpr column GAP = {"gap, ms", column::LESS, median_gap};
constexpr column SERVER = {"server, us", column::LESS, median_of<&measured::server_us>};
constexpr column PING = {"PING, ms", column::NEITHER, median_of<&measured::pings_ms>};
constexpr column WAIT_99 = {"p99 wait, ms", column::LESS,
                            [](const measured &all) { return wait_quantile(all.waits_ms, 0.99); }};
constexpr column LONGEST_WAIT = {"longest wait, ms", column::LESS,
                                 [](const measured &all) { return longest_wait(all.waits_ms); }};
constexpr column COMMANDS = {"commands", column::LESS,
                             [](const measured &all) { return figure{all.commands}; }};
constexpr column GAP_99 = {"p99 gap, ms", column::NEITHER, [](const measured &all) {
                               return figure{bench::quantile(all.gaps_ms, 0.99),
                                             100 * all.gaps_cut_off >= all.gaps_ms.size()};
                           }};
constexpr column LEAST_SERVED = {"least served/s", column::MORE, [](const measured &all) {
                                     return figure{bench::quantile(all.served, 0)};
                                 }};
constexpr column MOST_SERVED = {"most served/s", column::NEITHER, [](const measured &all) {
                                    return figure{bench::quantile(all.served, 1)};
                                }};
constexpr column PROXY = {"proxy, %", column::NEITHER, [](const measured &all) {
                              return figure{100 * bench::median(all.proxy_share)};
                          }};

}  // namespace peers

#endif /* PEERS_RESULTS_H */
