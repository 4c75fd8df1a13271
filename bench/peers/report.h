/* What peers.cc has measured, as tables, as JSON and as a picture. */
#ifndef PEERS_REPORT_H
#define PEERS_REPORT_H

#include "../support.h"

namespace peers {

/* So many processes want one lock, and hold it for so long. */
struct scenario {
    size_t processes;
    int hold_ms;
};

/* Of one library in one scenario; one entry for each round, unless it says otherwise. */
struct measured {
    std::vector<double> pairs_us;       /* the median time of acquire + release           */
    std::vector<double> gap_ms;         /* the median gap                                 */
    std::vector<double> handoffs;       /* a second                                       */
    std::vector<double> acquisitions;   /* a second                                       */
    std::vector<double> gaps_ms;        /* every gap of every round                       */
    std::vector<double> served;         /* a second, one entry for each process           */
    double commands = 0;                /* for each acquisition, those of who waited, too */
};

struct contestant {
    std::string name;
    std::string version;                /* with all that it stands on                     */
    std::vector<measured> of;           /* one entry for each scenario                    */
};

struct results {
    std::string server;
    double batch_seconds;
    std::vector<scenario> scenarios;    /* the first one has one process                  */
    std::vector<contestant> contestants;   /* the first one is dlock                      */
};

/* ------------------------------------------------------------------------------------- tables */

/* Three digits that count. */
inline std::string digits(double value)
{
    return bench::number(value >= 99.95 ? "%.0f" : value >= 9.995 ? "%.1f" : "%.2f", value);
}

inline std::string spread(const std::vector<double> &values)
{
    return digits(bench::median(values)) + " (" + digits(bench::quantile(values, 0)) + " .. " +
           digits(bench::quantile(values, 1)) + ")";
}

inline std::string title_of(const scenario &each)
{
    return std::to_string(each.processes) + " processes, held " + std::to_string(each.hold_ms) +
           " ms";
}

inline void print_alone(const results &found)
{
    printf("\n%-28s %-24s %s\n", "nobody else wants the lock", "acquire + release, us", "commands");
    for (const contestant &each : found.contestants) {
        printf("%-28s %-24s %.1f\n", each.name.c_str(), spread(each.of[0].pairs_us).c_str(),
               each.of[0].commands);
    }
}

inline void print_contended(const results &found, size_t which)
{
    printf("\n%-28s %-24s %-8s %-24s %-10s %-10s %s\n", title_of(found.scenarios[which]).c_str(),
           "gap, ms", "99 %", "hand-offs a second", "acquired", "commands", "least, most served");
    for (const contestant &each : found.contestants) {
        const measured &of = each.of[which];
        printf("%-28s %-24s %-8s %-24s %-10s %-10s %s, %s\n", each.name.c_str(),
               spread(of.gap_ms).c_str(), digits(bench::quantile(of.gaps_ms, 0.99)).c_str(),
               spread(of.handoffs).c_str(), digits(bench::median(of.acquisitions)).c_str(),
               digits(of.commands).c_str(), digits(bench::quantile(of.served, 0)).c_str(),
               digits(bench::quantile(of.served, 1)).c_str());
    }
}

inline void print(const results &found)
{
    print_alone(found);
    for (size_t i = 1; i < found.scenarios.size(); i++) {
        print_contended(found, i);
    }
}

/* --------------------------------------------------------------------------------------- JSON */

inline void json_spread(FILE *out, const char *name, const std::vector<double> &values)
{
    fprintf(out, "\"%s\": {\"median\": %.6g, \"least\": %.6g, \"most\": %.6g}, ", name,
            bench::median(values), bench::quantile(values, 0), bench::quantile(values, 1));
}

/* One object for each library in each scenario, so that it reads as a table. */
inline void json(FILE *out, const results &found)
{
    fprintf(out,
            "{\"machine\": \"%s\", \"server\": \"%s\", \"batch_seconds\": %.3g, \"results\": [",
            bench::machine().c_str(), found.server.c_str(), found.batch_seconds);
    const char *separator = "\n";
    for (size_t i = 0; i < found.scenarios.size(); i++) {
        for (const contestant &each : found.contestants) {
            const measured &of = each.of[i];
            fprintf(out,
                    "%s{\"library\": \"%s\", \"version\": \"%s\", \"processes\": %zu, "
                    "\"hold_ms\": %d, ",
                    separator, each.name.c_str(), each.version.c_str(),
                    found.scenarios[i].processes, found.scenarios[i].hold_ms);
            if (i == 0) {
                json_spread(out, "acquire_and_release_us", of.pairs_us);
            } else {
                json_spread(out, "gap_ms", of.gap_ms);
                fprintf(out, "\"gap_99_ms\": %.6g, ", bench::quantile(of.gaps_ms, 0.99));
                json_spread(out, "handoffs_a_second", of.handoffs);
                json_spread(out, "served_a_second", of.served);
            }
            json_spread(out, "acquisitions_a_second", of.acquisitions);
            fprintf(out, "\"commands\": %.6g}", of.commands);
            separator = ",\n";
        }
    }
    fprintf(out, "\n]}\n");
}

/* ------------------------------------------------------------------------------------ picture */

/* One panel: a measure of every library against the number of processes. A scale of powers has no
 * 0: what is less than `bottom` stands there. */
inline void plot(FILE *gnuplot, const results &found, const std::string &title, int hold_ms,
                 std::vector<double> measured::*measure, double bottom)
{
    fprintf(gnuplot, "set title \"%s, held %d ms\"\nplot ", title.c_str(), hold_ms);
    for (size_t i = 0; i < found.contestants.size(); i++) {
        fprintf(gnuplot, "%s'-' with linespoints linestyle %zu", i > 0 ? ", " : "", i + 1);
    }
    fputc('\n', gnuplot);
    for (const contestant &each : found.contestants) {
        for (size_t i = 1; i < found.scenarios.size(); i++) {
            if (found.scenarios[i].hold_ms == hold_ms) {
                fprintf(gnuplot, "%zu %g\n", found.scenarios[i].processes,
                        std::max(bottom, bench::median(each.of[i].*measure)));
            }
        }
        fputs("e\n", gnuplot);
    }
}

/* False: gnuplot has said why. */
inline bool draw(const std::string &path, const results &found)
{
    FILE *gnuplot = popen("gnuplot", "we");
    if (gnuplot == nullptr) {
        return false;
    }
    fprintf(gnuplot,
            "set terminal svg size 900,780 font 'sans-serif,13' background 'white'\n"
            "set output \"%s\"\n",
            path.c_str());
    fputs("set logscale xy\nset xtics (2, 8, 32)\nset xrange [1.7:38]\nset grid ytics\n"
          "set format y '%g'\nset xlabel 'processes that want the lock'\n"
          "set style line 1 linewidth 3 linecolor '#000000' pointtype 7\n",
          gnuplot);
    int line = 2;
    for (const char *colour : {"#e69f00", "#0072b2", "#009e73", "#cc79a7", "#d55e00"}) {
        fprintf(gnuplot, "set style line %d linewidth 1.5 linecolor '%s' pointtype %d\n", line,
                colour, line + 2);
        line++;
    }
    fputs("set multiplot layout 2,2 margins 0.07,0.98,0.12,0.94 spacing 0.09,0.14\nset key off\n",
          gnuplot);
    for (size_t i = 0; i < found.contestants.size(); i++) {
        fprintf(gnuplot, "set label \"%s\" at screen %g,0.02 point linestyle %zu offset 1,0\n",
                found.contestants[i].name.c_str(), 0.05 + 0.16 * static_cast<double>(i), i + 1);
    }
    for (int hold_ms : {0, 20}) {
        plot(gnuplot, found, "ms from a release to the next client", hold_ms, &measured::gap_ms, 0);
        fputs("set ytics add ('0' 0.1)\nunset label\n", gnuplot);
        plot(gnuplot, found, "hand-offs to another client a second", hold_ms, &measured::handoffs,
             0.1);
        fputs("set ytics autofreq\n", gnuplot);
    }
    fputs("unset multiplot\n", gnuplot);
    return pclose(gnuplot) == 0;
}

}  // namespace peers

#endif /* PEERS_REPORT_H */
