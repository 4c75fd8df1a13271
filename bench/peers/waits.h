/* Statistics of the time that clients wait for the lock.
 *
 * The end of a batch cuts off every wait that is still going on. These waits must count, because
 * they include the starved clients. We only know that each would have lasted at least that long. */
#ifndef PEERS_WAITS_H
#define PEERS_WAITS_H

#include <algorithm>
#include <vector>

namespace peers {

struct figure {
    double value = 0;
    bool lower_bound = false;   /* the true value is at least this large */
};

/* The wait that this share of all waits does not exceed, by the Kaplan-Meier estimate: a wait that
 * was cut off is assumed to go on like the waits that lasted longer. If too many waits never ended,
 * the longest one is returned as a lower bound. */
inline figure wait_quantile(std::vector<figure> waits, double share)
{
    std::sort(waits.begin(), waits.end(),
              [](const figure &one, const figure &other) { return one.value < other.value; });
    double still_waiting = 1;
    for (size_t i = 0; i < waits.size(); i++) {
        if (!waits[i].lower_bound) {
            still_waiting *= 1 - 1 / static_cast<double>(waits.size() - i);
        }
        if (still_waiting <= 1 - share) {
            return waits[i];
        }
    }
    return {waits.empty() ? 0 : waits.back().value, true};
}

/* A client that reacquires the lock thousands of times pushes the few starved waits beyond any
 * percentile. The longest wait still shows them. */
inline figure longest_wait(const std::vector<figure> &waits)
{
    return wait_quantile(waits, 1);
}

}  // namespace peers

#endif /* PEERS_WAITS_H */
