/* Quantiles and ratios, and their text in a table. */
#ifndef BENCH_SUPPORT_NUMBERS_H
#define BENCH_SUPPORT_NUMBERS_H

#include <algorithm>
#include <cstdio>
#include <string>
#include <vector>

namespace bench {

/* The value below which so large a share of them lies; 0.5 is the median. */
inline double quantile(std::vector<double> values, double share)
{
    if (values.empty()) {
        return 0;
    }
    std::sort(values.begin(), values.end());
    double place = share * static_cast<double>(values.size() - 1);
    size_t below = static_cast<size_t>(place);
    size_t above = std::min(below + 1, values.size() - 1);
    return values[below] + (values[above] - values[below]) * (place - static_cast<double>(below));
}

inline double median(const std::vector<double> &values)
{
    return quantile(values, 0.5);
}

inline std::string number(const char *format, double value)
{
    char text[64];
    snprintf(text, sizeof text, format, value);
    return text;
}

/* One measure to another, round by round, so that a machine whose speed drifts changes both. */
struct ratio {
    double middle;
    std::string text;   /* median (least .. most) */
};

inline ratio ratio_of(const std::vector<double> &ours, const std::vector<double> &floor,
                      const char *format = "%.2f ")
{
    std::vector<double> all;
    for (size_t i = 0; i < ours.size() && i < floor.size(); i++) {
        all.push_back(floor[i] > 0 ? ours[i] / floor[i] : 0);
    }
    double middle = median(all);
    return {middle, number(format, middle) + number("(%.2f .. ", quantile(all, 0)) +
                        number("%.2f)", quantile(all, 1))};
}

}  // namespace bench

#endif /* BENCH_SUPPORT_NUMBERS_H */
