/* What does a lock with no options cost its process, beside one with a named lease?
 *
 * The first is renewed, and so starts a thread. A second thread also makes system calls and the C
 * library's locks dearer. So each sample is a process of its own, and all its time counts. */

#include "dlock.h"

#include "support/clock.h"
#include "support/numbers.h"
#include "support/options.h"
#include "support/secured.h"

#include <sys/resource.h>
#include <sys/wait.h>

namespace {

const char USAGE[] = "usage: defaults [--seconds N] [--tcp] [--check]\n"
                     "What does a lock with no options cost, beside one with a named lease?\n"
                     "  --seconds N  measure each row for about so long (default 5)\n"
                     "  --tcp        the private server is reached by loopback TCP\n"
                     "  --check      exit status 1 if a target is missed\n"
                     "  --help       this text\n";

constexpr int MANY_PAIRS = 5000;
constexpr int ROUNDS_LEAST = 5;

struct row {
    const char *title;
    std::string client;
    std::string url;
    int pairs;
    double target;
};

double microseconds(const timeval &time)
{
    return 1e6 * static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec);
}

/* The processor time of one client, in microseconds for each pair. 0: it has failed. */
double sample(const row &what, const char *expiry_ms)
{
    const pid_t pid = fork();
    if (pid == 0) {
        bench::execute({what.client, what.url, expiry_ms, std::to_string(what.pairs)});
        perror(what.client.c_str());
        _exit(1);
    }

    int status = 1;
    rusage used = {};
    if (pid < 0 || wait4(pid, &status, 0, &used) != pid || status != 0) {
        return 0;
    }
    return (microseconds(used.ru_utime) + microseconds(used.ru_stime)) / what.pairs;
}

/* Prints a row, and returns its ratio. 0: a client has failed, or the run was interrupted. */
double measure(const row &what, double seconds)
{
    std::vector<double> named;
    std::vector<double> plain;
    const double end = bench::now_seconds() + seconds;
    while (named.size() < ROUNDS_LEAST || bench::now_seconds() < end) {
        named.push_back(sample(what, "30000"));
        plain.push_back(sample(what, "0"));
        if (named.back() == 0 || plain.back() == 0 || bench::interrupted != 0) {
            return 0;
        }
    }

    const double ratio = bench::ratio_of(plain, named).middle;
    printf("%-34s %10.2f %10.2f %7.3f  <= %.2f %s\n", what.title, bench::median(named),
           bench::median(plain), ratio, what.target, ratio <= what.target ? "met" : "MISSED");
    fflush(stdout);
    return ratio;
}

int measure_all(const bench::settings &wanted, const std::vector<row> &rows)
{
    bool all_met = true;
    printf("%-34s %10s %10s %7s\n", "client's processor time, in us", "expiry_ms", "no options",
           "ratio");
    for (const row &what : rows) {
        const double ratio = measure(what, wanted.seconds);
        if (ratio == 0) {
            return 1;
        }
        all_met = all_met && ratio <= what.target;
    }
    return wanted.check && !all_met;
}

}  // namespace

int main(int argc, char **argv)
{
    bench::settings wanted;
    wanted.seconds = 5;
    int status = 1;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    if (wanted.url != nullptr) {
        fputs(USAGE, stderr);
        return 2;
    }

    bench::catch_signals();
    bench::pin();   /* where the system places client and server would outweigh all else */
    bench::secured port;
    bench::server home;
    if (!port.make() || !home.start(wanted.tcp, {}, port.options())) {
        fprintf(stderr, "no server with TLS: %s\n", home.error().c_str());
        return 1;
    }

    const std::string self = argv[0];
    const std::string clients = self.substr(0, self.rfind('/') + 1) + "client/";
    const std::string tls_url = port.url() + "?tls_ca_file=" + port.authority.file;
    printf("%s\n", bench::machine().c_str());
    return measure_all(wanted,
                       {{"acquire + release", clients + "plain", home.url(), MANY_PAIRS, 1.05},
                        {"a process that takes one lock", clients + "plain", home.url(), 1, 1.1},
                        {"the same with TLS", clients + "tls", tls_url, 1, 1.1}});
}
