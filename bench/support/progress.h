/* Shows how far a long measurement is. */
#ifndef BENCH_SUPPORT_PROGRESS_H
#define BENCH_SUPPORT_PROGRESS_H

#include <algorithm>
#include <cstdio>

#include <unistd.h>

#include "clock.h"

namespace bench {

/* A line on stderr that says how far it is: for a terminal, and only if it takes a while. */
class progress {
public:
    explicit progress(double seconds) : start_(now_seconds()), seconds_(seconds) {}
    ~progress() { clear(); }
    progress(const progress &) = delete;
    progress &operator=(const progress &) = delete;

    void show(const char *what)
    {
        double spent = now_seconds() - start_;
        if (isatty(STDERR_FILENO) != 0 && spent > 2 && spent - shown_ >= 0.2) {
            shown_ = spent;
            fprintf(stderr, "\r%.0f of about %.0f s: %-40s", spent, std::max(seconds_, spent),
                    what);
        }
    }
    void clear()
    {
        if (shown_ > 0) {
            fprintf(stderr, "\r%70s\r", "");
            shown_ = 0;
        }
    }

private:
    double start_;
    double seconds_;
    double shown_ = 0;
};

}  // namespace bench

#endif /* BENCH_SUPPORT_PROGRESS_H */
