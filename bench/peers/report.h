/* Prints the results as Markdown tables, which are aligned so that a terminal shows them well. */
#ifndef PEERS_REPORT_H
#define PEERS_REPORT_H

#include "results.h"

namespace peers {

constexpr int SUMMARY_PROCESSES = 8;

/* dlock is to acquire at least this many times as often as the other lock that has a queue. */
constexpr double LEAD_OVER_FAIR_LOCK = 2;
constexpr double CONFIRMED_LEAD = 2.5;   /* under Sentinel, where that lock waits too */

const char LEGEND[] =
    "\nThe best figure of a column is bold. \">=\" marks a time that the end of a batch cut off.\n"
    "  acquired  all acquisitions, including those by the previous holder\n"
    "  hand-offs acquisitions by a different process than the previous holder\n"
    "  gap       from a release until a different process holds the lock\n"
    "  wait      from the call that acquires the lock until it returns\n"
    "  server    the server's processor time per acquisition, user and system\n"
    "  commands  commands per acquisition, including those of waiters\n"
    "  served    the acquisitions of one process\n"
    "  PING      the round trip while the processes are running\n"
    "  proxy     the share of one processor that the proxy used\n"
    "JVMs that share few processors slow each other, so compare Redisson with 2 processes too.\n"
    "It is left out of the scenarios with 32.\n"
    "Under Sentinel, only dlock and Redisson wait for the replica.\n";

/* One column of a table: its title, and then a cell for each library. */
using cells = std::vector<std::string>;

/* Three digits that count. */
inline std::string digits(double value)
{
    return bench::number(value >= 99.95 ? "%.0f" : value >= 9.995 ? "%.1f" : "%.2f", value);
}

inline std::string title_of(const scenario &each)
{
    if (each.processes == 1) {
        return "no contention";
    }
    return std::to_string(each.processes) + " processes, held " + std::to_string(each.hold_ms) +
           " ms";
}

inline cells names_of(const comparison &at, size_t scenario)
{
    cells names = {"library"};
    for (const contestant &each : at.contestants) {
        if (!each.of[scenario].is_left_out()) {
            names.push_back(each.name);
        }
    }
    return names;
}

inline cells cells_of(const comparison &at, size_t scenario, const column &shown)
{
    std::vector<figure> figures;
    std::vector<double> values;
    for (const contestant &each : at.contestants) {
        if (!each.of[scenario].is_left_out()) {
            figures.push_back(shown.of(each.of[scenario]));
            values.push_back(figures.back().value);
        }
    }
    const std::string best = digits(bench::quantile(values, shown.better == column::MORE ? 1 : 0));
    cells texts = {shown.title};
    for (const figure &each : figures) {
        const std::string text = (each.lower_bound ? ">=" : "") + digits(each.value);
        texts.push_back(shown.better != column::NEITHER && text == best ? "**" + text + "**"
                                                                        : text);
    }
    return texts;
}

inline void print_table(const std::string &title, std::vector<cells> table)
{
    for (cells &texts : table) {
        texts.insert(texts.begin() + 1, "---");
        size_t width = 0;
        for (const std::string &text : texts) {
            width = std::max(width, text.size());
        }
        for (std::string &text : texts) {
            text.resize(width, ' ');
        }
    }
    printf("\n%s\n\n", title.c_str());
    for (size_t row = 0; row < table[0].size(); row++) {
        for (const cells &texts : table) {
            printf("| %s ", texts[row].c_str());
        }
        puts("|");
    }
}

/* One table for each scenario. `route` are the columns that describe the way to the server. */
inline void print_details(const results &found, const comparison &at,
                          const std::vector<column> &route)
{
    const std::vector<column> alone = {PAIR, ACQUIRED, WAIT_99, LONGEST_WAIT, SERVER, COMMANDS};
    const std::vector<column> contended = {ACQUIRED,     HANDOFFS,     GAP,    GAP_99,
                                           WAIT_99,      LONGEST_WAIT, SERVER, COMMANDS,
                                           LEAST_SERVED, MOST_SERVED};
    for (size_t i = 0; i < found.scenarios.size(); i++) {
        std::vector<column> columns = i == 0 ? alone : contended;
        columns.insert(columns.end(), route.begin(), route.end());
        std::vector<cells> table = {names_of(at, i)};
        for (const column &each : columns) {
            table.push_back(cells_of(at, i, each));
        }
        print_table(at.name + ", " + title_of(found.scenarios[i]), table);
    }
}

/* Both round trips side by side, for docs/performance.md. */
inline void print_summary(const results &found, size_t scenario, const std::vector<column> &columns)
{
    std::vector<cells> table = {names_of(found.loopback, scenario)};
    for (const comparison *at : {&found.loopback, &found.delayed}) {
        for (const column &each : columns) {
            table.push_back(cells_of(*at, scenario, each));
            table.back()[0].insert(0, at->name + ": ");
        }
    }
    print_table("Summary, " + title_of(found.scenarios[scenario]), table);
}

inline void print_target(const comparison &at, size_t scenario, double least)
{
    const contestant *fair = named(at, "redisson-fair");
    if (fair == nullptr) {
        return;
    }

    double lead =
        ACQUIRED.of(at.contestants[0].of[scenario]).value / ACQUIRED.of(fair->of[scenario]).value;
    printf("\ntarget     %s: dlock acquires %.2f times as often as %s: >= %.2f %s\n",
           at.name.c_str(), lead, fair->name.c_str(), least, lead >= least ? "met" : "MISSED");
}

inline void print(const results &found)
{
    fputs(LEGEND, stdout);
    printf("A batch lasts %.2f s.\n", found.batch_seconds);
    print_details(found, found.loopback, {PING});
    print_details(found, found.delayed, {PING, PROXY});
    print_details(found, found.sentinel, {PING, PROXY});
    print_summary(found, 0, {PAIR, SERVER});
    for (size_t i = 1; i < found.scenarios.size(); i++) {
        if (found.scenarios[i].processes != SUMMARY_PROCESSES) {
            continue;
        }
        print_summary(found, i, {ACQUIRED, HANDOFFS, WAIT_99, LONGEST_WAIT, SERVER, COMMANDS});
        if (found.scenarios[i].hold_ms == 0) {
            print_target(found.delayed, i, LEAD_OVER_FAIR_LOCK);
            print_target(found.sentinel, i, CONFIRMED_LEAD);
        }
    }
}

}  // namespace peers

#endif /* PEERS_REPORT_H */
