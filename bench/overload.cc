/* How many callers does one key serve, if they arrive faster than it can serve them?
 *
 * Callers in a loop slow down with the lock, and so never overload it. Here each call has its own
 * thread, which starts on time whatever has become of the earlier calls. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "gnuplot.h"
#include "pairs.h"
#include "peers/proxy.h"

#include <future>
#include <mutex>
#include <thread>

namespace {

constexpr int FACTORIES = 8;
constexpr int TRIP_MS = 20;
constexpr int HOLD_MS = 5;
constexpr int WAIT_MS = 1000;
constexpr int QUORUM = 3;

/* A release travels to the server, and the hand-off back. */
constexpr int CAPACITY = 1000 / (TRIP_MS + HOLD_MS);
constexpr int RATES[] = {CAPACITY / 2, CAPACITY, 2 * CAPACITY, 5 * CAPACITY, 10 * CAPACITY};

/* At twice the capacity, it takes two waits until callers begin to time out. */
constexpr double WARM_UP_SECONDS = 2.0 * WAIT_MS / 1000;

/* The queue's acquires, as a share of polling's. */
constexpr double TARGET = 0.8;

const char USAGE[] =
    "usage: overload [--seconds N] [--check] [--svg FILE]\n"
    "How many callers does one key serve, at half to ten times its capacity?\n"
    "It measures one server, and then a quorum of three.\n"
    "  --seconds N  the time to measure each of 20 runs, after 2 s of warm-up (default 4)\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --svg FILE   draw a chart\n"
    "  --help       this text\n"
    "It always starts its own servers, on loopback TCP. With --url it measures nothing.\n";

/* ---------------------------------------------------------------------------------- one run */

struct outcome {
    double acquires; /* a second */
    double wait_ms;  /* the median of the calls that acquired */
    int overlaps;
};

/* What the callers of one run have seen. */
class tally {
public:
    tally(double from, double seconds) : from_(from), seconds_(seconds) {}

    void enter(double called_at)
    {
        std::lock_guard<std::mutex> guard(mutex_);
        overlaps_ += holders_ > 0 ? 1 : 0;
        holders_++;

        double now = bench::now_seconds();
        bool is_measured = now >= from_ && now < from_ + seconds_;
        if (is_measured) {
            waits_ms_.push_back(1000 * (now - called_at));
        }
    }

    void leave()
    {
        std::lock_guard<std::mutex> guard(mutex_);
        holders_--;
    }

    void note_end(const dlock_lock *lock)
    {
        std::lock_guard<std::mutex> guard(mutex_);
        auto code = dlock_why(lock)->code;
        succeeded(code == DLOCK_OK || code == DLOCK_TIMEOUT || code == DLOCK_CANCELLED, lock);
    }

    outcome total() const
    {
        double acquires = static_cast<double>(waits_ms_.size()) / seconds_;
        return {acquires, bench::median(waits_ms_), overlaps_};
    }

private:
    std::mutex mutex_;
    double from_;
    double seconds_;
    int holders_ = 0;
    int overlaps_ = 0;
    std::vector<double> waits_ms_;
};

void call(dlock_factory *factory, const char *key, const dlock_options *options, tally *seen)
{
    dlock_lock lock = DLOCK_INIT;
    double called_at = bench::now_seconds();
    if (dlock_acquire(factory, &lock, key, options)) {
        seen->enter(called_at);
        bench::pause_ms(HOLD_MS);
        seen->leave();
        dlock_release(&lock);
    }
    seen->note_end(&lock);
}

/* Each second has `rate` arrivals. Even gaps would keep time with the holds, so the times are
 * random, but the same for the queue and for polling. */
std::vector<double> arrivals(int rate, double from, double until)
{
    std::mt19937 random(rate);
    std::uniform_real_distribution<double> fraction;
    std::vector<double> times;
    for (int second = 0; from + second < until; second++) {
        for (int i = 0; i < rate; i++) {
            times.push_back(from + second + fraction(random));
        }
    }

    std::sort(times.begin(), times.end());
    times.erase(std::lower_bound(times.begin(), times.end(), until), times.end());
    return times;
}

void sleep_until(double at)
{
    std::this_thread::sleep_for(std::chrono::duration<double>(at - bench::now_seconds()));
}

/* A thread keeps its stack until it is joined. */
void join_finished(std::deque<std::future<void>> *calls)
{
    const std::chrono::seconds at_once(0);
    while (!calls->empty() && calls->front().wait_for(at_once) == std::future_status::ready) {
        calls->pop_front();
    }
}

enum class waiting { QUEUE, POLLING };

outcome run(const owned_factory *factories, waiting how, int rate, double seconds)
{
    dlock_token ended = DLOCK_INIT;
    dlock_options options = dlock_options();
    options.wait_ms = WAIT_MS;
    options.no_queue = how == waiting::POLLING;
    options.cancel_token = &ended;
    const std::string key = (options.no_queue ? "polling:" : "queue:") + std::to_string(rate);

    double began_at = bench::now_seconds();
    double ends_at = began_at + WARM_UP_SECONDS + seconds;
    tally seen(ends_at - seconds, seconds);
    std::vector<double> times = arrivals(rate, began_at, ends_at);
    std::deque<std::future<void>> calls;
    for (size_t i = 0; i < times.size() && bench::interrupted == 0; i++) {
        sleep_until(times[i]);
        calls.push_back(std::async(std::launch::async, call, factories[i % FACTORIES].get(),
                                   key.c_str(), &options, &seen));
        join_finished(&calls);
    }

    if (bench::interrupted == 0) {
        sleep_until(ends_at);
    }
    dlock_token_cancel(&ended);
    calls.clear();
    return seen.total();
}

/* -------------------------------------------------------------------------- table and chart */

struct row {
    int rate;
    outcome queue;
    outcome polling;
};

struct tables {
    std::vector<row> one;
    std::vector<row> quorum;
};

bool meets_target(const row &at)
{
    return at.queue.acquires >= TARGET * at.polling.acquires;
}

int overlaps(const row &at)
{
    return at.queue.overlaps + at.polling.overlaps;
}

void print_heading(const char *set_up)
{
    printf("\n%s, round trip %d ms, hold %d ms, wait %d ms: the capacity is %d a second\n\n",
           set_up, TRIP_MS, HOLD_MS, WAIT_MS, CAPACITY);
    puts("             acquires/s   median wait, ms");
    printf("calls/s   queue polling     queue polling  overlaps  queue >= %.1f of polling\n",
           TARGET);
}

void print_row(const row &at)
{
    printf("%7d %7.1f %7.1f %9.0f %7.0f %9d  %s\n", at.rate, at.queue.acquires, at.polling.acquires,
           at.queue.wait_ms, at.polling.wait_ms, overlaps(at), meets_target(at) ? "met" : "MISSED");
    fflush(stdout);
}

/* The queue's figures are in `column`, and polling's in the next. */
void plot_panel(FILE *gnuplot, const char *title, int column, const char *limit_name, int limit)
{
    fprintf(gnuplot,
            "set title '%s'\nset yrange [0:1.15 * %d]\n"
            "set label 1 '%s' at graph 0.03, first %d offset 0,0.6 textcolor '#555555'\n",
            title, limit, limit_name, limit);
    fprintf(gnuplot,
            "plot %d dashtype 2 linecolor '#555555' notitle, "
            "$one using 1:%d:xtic(1) with linespoints linestyle 1 title 'queue', "
            "$one using 1:%d with linespoints linestyle 2 title 'polling', "
            "$quorum using 1:%d with linespoints linestyle 3 title 'queue, quorum', "
            "$quorum using 1:%d with linespoints linestyle 4 title 'polling, quorum'\n",
            limit, column, column + 1, column, column + 1);
}

void plot_data(FILE *gnuplot, const char *name, const std::vector<row> &rows)
{
    fprintf(gnuplot, "$%s << END\n", name);
    for (const row &at : rows) {
        fprintf(gnuplot, "%d %g %g %g %g\n", at.rate, at.queue.acquires, at.polling.acquires,
                at.queue.wait_ms, at.polling.wait_ms);
    }
    fputs("END\n", gnuplot);
}

void plot(FILE *gnuplot, const tables &all)
{
    plot_data(gnuplot, "one", all.one);
    plot_data(gnuplot, "quorum", all.quorum);

    fprintf(gnuplot, "set xrange [0.85 * %d:1.15 * %d]\n", all.one.front().rate,
            all.one.back().rate);
    fputs("set logscale x\nset xlabel 'calls a second'\nset xtics nomirror\nset samples 2\n"
          "set style line 1 linewidth 3 linecolor '#000000' pointtype 7\n"
          "set style line 2 linewidth 1.5 linecolor '#e69f00' pointtype 5\n"
          "set style line 3 linewidth 2 linecolor '#000000' pointtype 6 dashtype 3\n"
          "set style line 4 linewidth 1.5 linecolor '#e69f00' pointtype 4 dashtype 3\n"
          "set key bottom left\nset multiplot layout 1,2\n",
          gnuplot);

    plot_panel(gnuplot, "acquires a second", 2, "capacity", CAPACITY);
    fputs("set key off\n", gnuplot);
    plot_panel(gnuplot, "median wait of the served calls, ms", 4, "time limit", WAIT_MS);
    fputs("unset multiplot\n", gnuplot);
}

/* ------------------------------------------------------------------------------ the program */

bool has_ended_early()
{
    return !failure.empty() || bench::interrupted != 0;
}

std::vector<row> measure(const char *set_up, const std::string &url, double seconds)
{
    if (has_ended_early()) {
        return {};
    }

    owned_factory factories[FACTORIES];
    for (owned_factory &factory : factories) {
        factory.reset(open_factory(url.c_str()));
    }

    print_heading(set_up);
    std::vector<row> rows;
    for (int rate : RATES) {
        rows.push_back({rate, run(factories, waiting::QUEUE, rate, seconds),
                        run(factories, waiting::POLLING, rate, seconds)});
        if (has_ended_early()) {
            break;
        }
        print_row(rows.back());
    }
    return rows;
}

/* Returns the exit status. */
int conclude(const bench::settings &wanted, const tables &all)
{
    if (has_ended_early()) {
        fprintf(stderr, "%s\n", bench::interrupted != 0 ? "interrupted" : failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }

    std::vector<row> rows = all.one;
    rows.insert(rows.end(), all.quorum.begin(), all.quorum.end());
    if (std::any_of(rows.begin(), rows.end(), overlaps)) {
        fputs("BROKEN: two callers held the lock at once\n", stderr);
        return 1;
    }

    bool is_drawn = bench::draw(wanted.svg, "860,340", [&](FILE *to) { plot(to, all); });
    bool passes = !wanted.check || std::all_of(rows.begin(), rows.end(), meets_target);
    return is_drawn && passes ? 0 : 1;
}

/* A server that is a round trip away. */
struct far_server {
    bool start()
    {
        if (!server.start(true)) {
            fprintf(stderr, "%s\n", server.error().c_str());
            return false;
        }
        if (!proxy.start_pipelined(server.port(), 1000 * TRIP_MS)) {
            perror("cannot start the proxy");
            return false;
        }
        return true;
    }

    std::string url() const { return "redis://127.0.0.1:" + std::to_string(proxy.port()); }

    bench::server server;
    peers::proxy proxy;
};

int measure_on_own_servers(const bench::settings &wanted)
{
    far_server servers[QUORUM];
    std::string quorum_url;
    for (far_server &each : servers) {
        if (!each.start()) {
            return 1;
        }
        quorum_url += (quorum_url.empty() ? "" : " ") + each.url();
    }

    redisContext *context = servers[0].server.connect();
    bench::show_facts(wanted, context, "nothing is pinned");
    redisFree(context);

    tables all;
    all.one = measure("one server", servers[0].url(), wanted.seconds);
    all.quorum = measure("a quorum of three", quorum_url + "?abstain_ms=0", wanted.seconds);
    return conclude(wanted, all);
}

}  // namespace

int main(int argc, char **argv)
{
    bench::settings wanted;
    wanted.seconds = 4;
    wanted.has_chart = true;
    int status = 1;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    if (wanted.url != nullptr) {
        puts("not measured with --url: this benchmark puts a proxy in front of its own servers");
        return 0;
    }

    wanted.tcp = true;
    bench::catch_signals();
    return measure_on_own_servers(wanted);
}
