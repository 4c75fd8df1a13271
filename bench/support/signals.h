/* Turns Ctrl-C into a flag, so that a benchmark can end in order. */
#ifndef BENCH_SUPPORT_SIGNALS_H
#define BENCH_SUPPORT_SIGNALS_H

#include <csignal>

namespace bench {

static volatile sig_atomic_t interrupted; /* the signal; 0 = none */

inline void on_signal(int signal)
{
    interrupted = signal;
}

/* The first Ctrl-C asks for an orderly end; a second one ends the program at once. */
inline void catch_signals()
{
    struct sigaction action = {};
    action.sa_handler = on_signal;
    action.sa_flags = static_cast<int>(SA_RESETHAND);
    for (int signal : {SIGINT, SIGTERM, SIGHUP}) {
        sigaction(signal, &action, nullptr);
    }
    signal(SIGPIPE, SIG_IGN); /* hiredis's write would die of it */
}

}  // namespace bench

#endif /* BENCH_SUPPORT_SIGNALS_H */
