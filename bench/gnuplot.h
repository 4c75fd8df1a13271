/* Draws a chart as an SVG file. */
#ifndef BENCH_GNUPLOT_H
#define BENCH_GNUPLOT_H

#include <cstdio>
#include <functional>
#include <string>

namespace bench {

/* Draws nothing if the path is empty. False: gnuplot has said why. */
inline bool draw(const std::string &path, const char *size, const std::function<void(FILE *)> &plot)
{
    if (path.empty()) {
        return true;
    }

    /* NOLINTNEXTLINE(bugprone-command-processor): the command is a constant */
    FILE *gnuplot = popen("gnuplot", "we");
    if (gnuplot == nullptr) {
        return false;
    }

    fprintf(gnuplot,
            "set terminal svg size %s font 'sans-serif,13' background 'white'\n"
            "set output \"%s\"\n",
            size, path.c_str());
    plot(gnuplot);
    return pclose(gnuplot) == 0;
}

}  // namespace bench

#endif /* BENCH_GNUPLOT_H */
