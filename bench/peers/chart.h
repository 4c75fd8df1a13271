/* Draws the results with gnuplot: a row of panels for each round trip, and a column for each
 * measure, or only one scenario as bars. It shows the scenarios that release the lock at once,
 * where libraries differ most. */
#ifndef PEERS_CHART_H
#define PEERS_CHART_H

#include "../gnuplot.h"
#include "results.h"

#include <cmath>

namespace peers {

/* More than six lines are hard to follow: dlock, its fastest rivals, and the best known ones. */
constexpr const char *DRAWN_LIBRARIES[] = {"dlock",   "redis-plus-plus", "redsync-tuned",
                                           "redsync", "redis-py",        "redisson-fair"};

inline comparison drawn_part(const comparison &all)
{
    comparison part = all;
    part.contestants.clear();
    for (const char *name : DRAWN_LIBRARIES) {
        if (const contestant *who = named(all, name)) {
            part.contestants.push_back(*who);
        }
    }
    return part;
}

struct panel {
    const char *title;
    const column *shown;
    bool logarithmic;
};

constexpr panel PANELS[] = {
    {"hand-offs per second\\n(more is better)", &HANDOFFS, true},
    {"longest wait, ms\\n(less is better)", &LONGEST_WAIT, true},
    {"acquisitions per second\\n(more is better)", &ACQUIRED, false},
    {"server us per acquisition\\n(less is better)", &SERVER, false},
};

struct point {
    size_t processes;
    figure height;
};

inline std::vector<point> points_of(const results &found, const contestant &who,
                                    const column &shown)
{
    std::vector<point> points;
    for (size_t i = 1; i < found.scenarios.size(); i++) {
        if (found.scenarios[i].hold_ms == 0 && !who.of[i].is_left_out()) {
            points.push_back({found.scenarios[i].processes, shown.of(who.of[i])});
        }
    }
    return points;
}

/* Both round trips share a logarithmic scale, so that the rows can be compared. A linear scale is
 * for small differences, which a shared scale would hide. Returns the bottom of the scale. */
inline double set_scale(FILE *gnuplot, const results &found, const panel &in)
{
    fputs("set ytics autofreq\n", gnuplot);
    if (!in.logarithmic) {
        fputs("unset logscale y\nset yrange [0:*]\n", gnuplot);
        return 0;
    }
    std::vector<double> values;
    for (const comparison *at : {&found.loopback, &found.delayed}) {
        for (const contestant &who : at->contestants) {
            for (const point &each : points_of(found, who, *in.shown)) {
                values.push_back(each.height.value);
            }
        }
    }
    double least = bench::quantile(values, 0);
    double most = bench::quantile(values, 1);
    /* A logarithmic scale has no 0, so its lowest mark stands in for 0. */
    double bottom = least > 0 ? pow(10, floor(log10(least))) : 0.1;
    fprintf(gnuplot, "set yrange [%g:%g]\nset logscale y\n%s", bottom,
            std::max(10 * bottom, 3 * most), least > 0 ? "" : "set ytics add ('0' 0.1)\n");
    return bottom;
}

inline void plot(FILE *gnuplot, const results &found, const comparison &at, const panel &in)
{
    double bottom = set_scale(gnuplot, found, in);
    std::string lines;
    std::string data;
    for (size_t i = 0; i < at.contestants.size(); i++) {
        lines += (i > 0 ? ", " : "") + ("'-' with linespoints linestyle " + std::to_string(i + 1));
        for (const point &each : points_of(found, at.contestants[i], *in.shown)) {
            double height = std::max(bottom, each.height.value);
            data += std::to_string(each.processes) + bench::number(" %g\n", height);
            if (each.height.lower_bound) {
                fprintf(gnuplot, "set arrow from %zu,%g rto graph 0,0.09 arrowstyle 1\n",
                        each.processes, height);
            }
        }
        data += "e\n";
    }
    fprintf(gnuplot, "plot %s\n%sunset arrow\nunset label\n", lines.c_str(), data.c_str());
}

inline void set_styles_and_legend(FILE *gnuplot, const comparison &at)
{
    fputs("set logscale x\nset xtics (2, 8, 32)\nset xrange [1.7:38]\nset grid ytics\n"
          "set format y '%g'\nset key off\n"
          "set style line 1 linewidth 3 linecolor '#000000' pointtype 7\n"
          "set style arrow 1 head filled size screen 0.008,25 fixed linecolor '#555555'\n"
          "set label 'Processes compete for one lock, and release it at once. An arrow marks a "
          "wait that had not ended when the measurement did.' at screen 0.5,0.025 center\n",
          gnuplot);
    int line = 2;
    for (const char *colour : {"#e69f00", "#0072b2", "#009e73", "#cc79a7", "#d55e00"}) {
        fprintf(gnuplot, "set style line %d linewidth 1.5 linecolor '%s' pointtype %d\n", line,
                colour, line + 2);
        line++;
    }

    for (size_t i = 0; i < at.contestants.size(); i++) {
        fprintf(gnuplot, "set label \"%s\" at screen %g,0.075 point linestyle %zu offset 1,-0.2\n",
                at.contestants[i].name.c_str(), 0.07 + 0.155 * static_cast<double>(i), i + 1);
    }
}

inline void plot_row(FILE *gnuplot, const results &found, const comparison &at)
{
    bool is_top = &at == &found.loopback;
    fprintf(gnuplot, "set ylabel '%s: round trip %.2f ms'\nset xlabel '%s'\n",
            is_top ? "loopback" : "proxy", at.round_trip_ms, is_top ? "" : "processes");
    for (const panel &each : PANELS) {
        fprintf(gnuplot, "set title \"%s\"\n", is_top ? each.title : "");
        plot(gnuplot, found, at, each);
        fputs("unset ylabel\n", gnuplot);
    }
}

inline void plot_panels(FILE *gnuplot, const results &found)
{
    set_styles_and_legend(gnuplot, found.loopback);
    fputs("set multiplot layout 2,4 margins 0.085,0.97,0.19,0.9 spacing 0.065,0.07\n", gnuplot);
    plot_row(gnuplot, found, found.loopback);
    plot_row(gnuplot, found, found.delayed);
    fputs("unset multiplot\n", gnuplot);
}

constexpr size_t BARS_PROCESSES = 8;

inline double bar_length(const results &found, const contestant &who, const column &shown)
{
    for (const point &each : points_of(found, who, shown)) {
        if (each.processes == BARS_PROCESSES) {
            return each.height.value;
        }
    }
    return 0;
}

/* The hand-offs are drawn as a part of the acquisitions. Alone, they would be read as speed. */
inline void plot_bars(FILE *gnuplot, const results &found)
{
    const comparison &at = found.delayed;
    fputs("$bars << END\n", gnuplot);
    for (const contestant &who : at.contestants) {
        fprintf(gnuplot, "%s %.0f %.0f\n", who.name.c_str(), bar_length(found, who, HANDOFFS),
                bar_length(found, who, ACQUIRED));
    }

    fprintf(gnuplot,
            "END\nset title 'Acquisitions a second, %zu processes, round trip %.2f ms'\n"
            "set key at screen 0.5,0.05 center maxrows 1 Left reverse samplen 1 width -4\n"
            "set border 0\nunset xtics\nset ytics scale 0\nset xrange [0:*]\nset bmargin 2\n"
            "set rmargin 19\nset yrange [%zu - 0.5:-0.5]\nset style fill solid noborder\n",
            BARS_PROCESSES, at.round_trip_ms, at.contestants.size());
    fputs("plot $bars using ($2 / 2):0:($2 / 2):(0.35):ytic(1) with boxxyerror "
          "linecolor '#0072b2' title 'by another process (hand-offs)', "
          "'' using (($2 + $3) / 2):0:(($3 - $2) / 2):(0.35) with boxxyerror "
          "linecolor '#cccccc' title 'by the same process again', "
          "'' using 3:0:(sprintf('%d (%d hand-offs)', $3, $2)) "
          "with labels left offset 0.5,0 notitle\n",
          gnuplot);
}

struct chart {
    const char *size;
    void (*plot)(FILE *gnuplot, const results &found);
};

constexpr chart ALL_PANELS = {"1000,650", plot_panels};
constexpr chart BARS = {"680,290", plot_bars};

inline bool draw(const chart &wanted, const std::string &path, const results &found)
{
    results drawn = found;
    drawn.loopback = drawn_part(found.loopback);
    drawn.delayed = drawn_part(found.delayed);
    return bench::draw(path, wanted.size, [&](FILE *gnuplot) { wanted.plot(gnuplot, drawn); });
}

}  // namespace peers

#endif /* PEERS_CHART_H */
