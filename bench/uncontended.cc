/* What does acquire + release cost when nobody else wants the lock?
 *
 * The answer is a ratio to a floor measured in the same run: SET key owner NX PX n, and EVALSHA of
 * compare-and-delete, both in bare blocking hiredis, the least that any lock of this kind can do.
 * Client and server share one processor: where the system places the two changes a round trip by
 * a factor of four, and that would be all one sees. The variants take turns in short batches, and
 * a ratio is always one of two batches of the same round, so that a machine whose speed drifts
 * slows both alike.
 *
 * Every ratio is measured twice: by the clock, and by the processor time of client and server
 * together. On one processor that nobody else wants the two agree; where other programs run, the
 * second is hardly disturbed by them, so the targets are held against that one if it is known.
 *
 * On a unix socket a blocking read, as hiredis does it, is woken once for nothing: by the server
 * taking the command off the socket. Who waits with poll or epoll is spared that, about 2 us a
 * command, and it is in the figures. On TCP there is no such thing: --tcp shows the other half.
 *
 * TLS has a floor of its own: the very bytes that dlock sends, by OpenSSL alone, on loopback TCP;
 * and so has Sentinel: dlock without it. */

#define DLOCK_TLS
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "floors.h"
#include "support.h"
#include "support/secured.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <random>
#include <vector>

#include <benchmark/benchmark.h>

namespace {

constexpr int ROUNDS_LEAST = 5;
constexpr int WARM_UP = 300;

const double BATCH_SECONDS = 0.02;

const char USAGE[] =
    "usage: uncontended [--seconds N] [--tcp | --url URL] [--check]\n"
    "What does acquire + release cost when nobody else wants the lock?\n"
    "  --seconds N  measure for about so long (default 10)\n"
    "  --tcp        the private server is reached by loopback TCP, not by its unix socket\n"
    "  --url URL    use this server instead of a private one; then nothing is pinned\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --help       this text\n";

/* One way to take and give back a lock, and what was measured of it. */
struct variant {
    const char *name;
    const char *title;
    bool ours;                          /* dlock: it may allocate no more than OpenSSL     */
    std::function<bool()> pair;         /* acquire and release; false: `failure` says why  */
    std::vector<double> seconds = {};   /* per pair, one entry for each round              */
    std::vector<double> processor = {}; /* the same, in processor time                     */
    double target = 0;                  /* the ratio to the floor; 0 = none                */
    uint64_t pairs = 0;
    uint64_t allocations = 0;
    uint64_t instructions = 0;
    size_t floor = 0;                   /* which variant                                   */
};

/* What is read before and after a batch. */
struct meters {
    const bench::instructions &instructions;
    const bench::server &server;
};

std::string failure;

/* The commands that a fence and a queue need, in blocking hiredis. */
class needed_lock {
public:
    needed_lock(const char *url, const std::string &key)
        : link_(url), acquire_(link_.script(bench::needed_scripts().acquire, key, "owner")),
          release_(link_.script(bench::needed_scripts().release, key, "owner"))
    {
    }

    bool pair()
    {
        bool good = link_.ask(acquire_, REDIS_REPLY_INTEGER) == 1 &&
                    link_.ask(release_, REDIS_REPLY_INTEGER) == 1;
        if (!good) {
            failure = "the needed commands: " + link_.why();
        }
        return good;
    }

private:
    bench::connection link_;
    std::vector<std::string> acquire_;
    std::vector<std::string> release_;
};

/* ------------------------------------------------------------------------------------- TLS */

using bench::secured;

/* What dlock says to take a lock and to give it back, said by OpenSSL alone. */
class bare_tls {
public:
    bare_tls(const secured &server, const std::string &key) : key_(key)
    {
        sockaddr_in address = {};
        int yes = 1;
        address.sin_family = AF_INET;
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        address.sin_port = htons(static_cast<uint16_t>(server.port));
        fd_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
        SSL_set_fd(tls_, fd_);
        SSL_set_read_ahead(tls_, 1); /* one call of the kernel for a record, not two */
        up_ = connect(fd_, reinterpret_cast<sockaddr *>(&address), sizeof address) == 0 &&
              SSL_connect(tls_) == 1;
    }
    ~bare_tls()
    {
        SSL_free(tls_);
        SSL_CTX_free(context_);
        close(fd_);
    }
    bare_tls(const bare_tls &) = delete;
    bare_tls &operator=(const bare_tls &) = delete;

    bool pair()
    {
        bool good = up_ && ask(DLOCKI_COMMAND_ASK) && ask(DLOCKI_COMMAND_RELEASE);
        if (!good) {
            failure = "bare OpenSSL: the lock was not granted, or not given back";
        }
        return good;
    }

private:
    /* Both answers are a number that is not 0. */
    bool ask(int kind)
    {
        char answer[256];
        dlocki_command command = dlocki_command();
        command.kind = kind;
        command.fenced = true;
        command.owner = "dl1-00000000000000000000000000000000";
        command.expiry_ms = DLOCK_DEFAULT_EXPIRY_MS;
        command.key = key_.c_str();
        command.key_length = key_.size();
        out_->from = 0;
        out_->to = 0;
        return dlocki_put_command(out_.get(), &command) &&
               SSL_write(tls_, out_->bytes, static_cast<int>(out_->to)) > 0 &&
               SSL_read(tls_, answer, sizeof answer) > 3 && answer[0] == ':' && answer[1] != '0';
    }

    const std::string key_;
    std::unique_ptr<dlocki_out> out_{new dlocki_out()};
    SSL_CTX *context_ = SSL_CTX_new(TLS_client_method());
    SSL *tls_ = SSL_new(context_);
    int fd_ = -1;
    bool up_ = false;
};

/* -------------------------------------------------------------------------------- sentinel */

/* One that knows the private server, by its TCP port. */
class sentinel {
public:
    sentinel() = default;
    ~sentinel() { process_kill(&pid_); }
    sentinel(const sentinel &) = delete;
    sentinel &operator=(const sentinel &) = delete;

    bool start(const bench::server &server, int server_port)
    {
        std::string file = server.directory() + "/sentinel.conf";
        FILE *to = fopen(file.c_str(), "w");
        if (to == nullptr) {
            return false;
        }
        std::string socket = server.directory() + "/sentinel.sock";
        fprintf(to,
                "port %d\nbind 127.0.0.1\ndir %s\nunixsocket %s\n"
                "sentinel monitor served 127.0.0.1 %d 1\n",
                port_, server.directory().c_str(), socket.c_str(), server_port);
        fclose(to);
        const char *arguments[] = {file.c_str(), "--sentinel", nullptr};
        pid_ = redis_start(server.directory().c_str(), nullptr, arguments);
        return redis_wait(&pid_, socket.c_str(), &bench::interrupted);
    }
    std::string url() const
    {
        return "redis+sentinel://127.0.0.1:" + std::to_string(port_) + "/served";
    }

private:
    int port_ = port_find();
    pid_t pid_ = 0;
};

/* Factories for the private server's other ports; NULL on a server of the user's. */
struct others {
    dlock_factory *secure;
    dlock_factory *direct; /* by TCP */
    dlock_factory *led;    /* the same, and a sentinel says where */
};

/* ------------------------------------------------------------------------------- measuring */

bool dlock_pair(dlock_factory *factory, const char *key, const dlock_options *options)
{
    dlock_lock lock = DLOCK_INIT;
    if (!dlock_acquire(factory, &lock, key, options) || !dlock_release(&lock)) {
        failure = std::string("dlock: ") + dlock_why(&lock)->text;
        return false;
    }
    return true;
}

void measure(benchmark::State &state, variant *what, const meters *read)
{
    uint64_t allocations = bench_allocations;
    uint64_t instructions = read->instructions.read();
    double processor = read->server.processor_seconds();
    for (auto _ : state) {
        if (!what->pair()) {
            state.SkipWithError("see below");
            break;
        }
    }
    processor = read->server.processor_seconds() - processor;
    what->instructions += read->instructions.read() - instructions;
    what->allocations += bench_allocations - allocations;
    what->processor.push_back(processor / static_cast<double>(state.iterations()));
    what->pairs += static_cast<uint64_t>(state.iterations());
}

/* Google Benchmark runs and times one batch; the rounds and the table are ours. */
class collector : public benchmark::BenchmarkReporter {
public:
    bool ReportContext(const Context &) override { return true; }
    void ReportRuns(const std::vector<Run> &runs) override
    {
        for (const Run &run : runs) {
            seconds = run.real_accumulated_time / static_cast<double>(run.iterations);
        }
    }

    double seconds = 0;
};

/* How many pairs make a batch; also warms everything up. 0 = failed. */
int64_t batch_size(std::vector<variant> &variants)
{
    double start = bench::now_seconds();
    int pairs = 0;
    for (int i = 0; i < WARM_UP && bench::now_seconds() - start < 1; i++) {
        for (variant &each : variants) {
            if (!each.pair()) {
                return 0;
            }
            pairs++;
        }
    }
    double seconds = (bench::now_seconds() - start) / pairs;
    return std::max(int64_t(10), static_cast<int64_t>(BATCH_SECONDS / seconds));
}

void show_progress(double spent, double all, double *shown)
{
    bool terminal = isatty(STDERR_FILENO) != 0;
    if (spent - *shown >= (terminal ? 0.2 : 5)) {
        *shown = spent;
        fprintf(stderr, terminal ? "\rmeasuring: %.0f of %.0f s " : "measuring: %.0f of %.0f s\n",
                spent, all);
    }
}

void clear_progress()
{
    if (isatty(STDERR_FILENO) != 0) {
        fprintf(stderr, "\r%40s\r", "");
    }
}

/* Rounds until the time is over; each round every variant once, another one first each time. */
bool run_rounds(std::vector<variant> &variants, double seconds)
{
    collector reporter;
    double start = bench::now_seconds();
    double shown = 0;
    for (size_t round = 0; failure.empty(); round++) {
        double spent = bench::now_seconds() - start;
        if (spent >= seconds && round >= ROUNDS_LEAST) {
            break;
        }
        for (size_t i = 0; i < variants.size() && failure.empty(); i++) {
            variant &next = variants[(round + i) % variants.size()];
            benchmark::RunSpecifiedBenchmarks(&reporter, std::string("^") + next.name + "/");
            if (bench::interrupted != 0) {
                failure = "interrupted";
            }
            next.seconds.push_back(reporter.seconds);
        }
        show_progress(spent, seconds, &shown);
    }
    clear_progress();
    return failure.empty();
}

/* ------------------------------------------------------------------------------- the table */

/* Prints one line. False if a target is missed. */
bool print_variant(const variant &each, const variant &floor, bool counted, bool counts)
{
    uint64_t allowed = each.floor != 0 ? floor.allocations : 0; /* OpenSSL allocates */
    bool good = !each.ours || !counted || each.allocations <= allowed;
    bench::ratio clock = bench::ratio_of(each.seconds, floor.seconds, "%.3f ");
    bench::ratio processor = {clock.middle, "-"};
    if (floor.processor[0] > 0) {
        processor = bench::ratio_of(each.processor, floor.processor, "%.3f ");
    }
    good = good && (each.target == 0 || processor.middle <= each.target);
    const char *verdict = !good ? "MISSED" : each.target > 0 ? "met" : "";
    double pairs = static_cast<double>(each.pairs);
    std::string heap = "-";
    std::string instructions = "-";
    if (counted) {
        heap = each.allocations == 0
                   ? "0"
                   : bench::number("%.2f", static_cast<double>(each.allocations) / pairs);
    }
    if (counts) {
        instructions = bench::number("%.0f", static_cast<double>(each.instructions) / pairs);
    }
    printf("%-34s %6.2f  %-21s %-21s %-7s %-6s %5s %6s\n", each.title,
           bench::median(each.seconds) * 1e6, clock.text.c_str(), processor.text.c_str(),
           each.target > 0 ? bench::number("<= %.2f", each.target).c_str() : "", verdict,
           heap.c_str(), instructions.c_str());
    return good;
}

bool print_table(const std::vector<variant> &variants, const bench::instructions &counter)
{
    const char *heading = "%-34s %6s  %-21s %-21s %-14s %5s %6s\n";
    bool counted = bench::allocations_are_counted();
    bool good = true;
    putchar('\n');
    printf(heading, "acquire + release", "median", "ratio to the floor,", "the same", "target",
           "heap", "user");
    printf(heading, "", "us", "median (least .. most)", "by processor time", "", "alloc", "instr.");
    for (const variant &each : variants) {
        good = print_variant(each, variants[each.floor], counted, counter.available()) && good;
    }
    if (variants[0].processor[0] <= 0) {
        printf("processor time of the server: not available here\n");
    } else if (bench::median(variants[0].seconds) > 1.2 * bench::median(variants[0].processor)) {
        printf("OTHER PROGRAMS had the processor for much of the time, and its caches: all ratios "
               "are too high, run it again alone\n");
    }
    if (!counted) {
        printf("heap allocations: not available here\n");
    }
    if (!counter.available()) {
        printf("user instructions: not available here (%s)\n", counter.why_not());
    }
    return good;
}

/* ------------------------------------------------------------------------------- the program */

/* On which processors everything runs. */
std::string placed(const bench::settings &wanted, int processor)
{
    if (processor >= 0) {
        return "server and client pinned to processor " + std::to_string(processor);
    }
    return wanted.url != nullptr ? "nothing is pinned" : "NOT pinned: the system does not allow it";
}

/* Measures and prints. The exit status. */
int answer(const bench::settings &wanted, const bench::server &server, redisContext *context,
           dlock_factory *factory, const secured &port, const others &by)
{
    const std::string prefix = "dlock:bench:" + std::to_string(std::random_device()()) + ":";
    const std::string keys[] = {prefix + "0", prefix + "1", prefix + "2", prefix + "3"};
    needed_lock needed(wanted.url != nullptr ? wanted.url : server.url().c_str(), keys[3]);
    bench::floor_lock floor(context, keys[0]);
    std::unique_ptr<bare_tls> bare(by.secure != nullptr ? new bare_tls(port, keys[1]) : nullptr);
    dlock_options plain = dlock_options();
    plain.no_fence = true;
    std::vector<variant> variants = {
        {"floor", "bare hiredis: SET NX PX + EVALSHA", false, [&] { return floor.pair(&failure); }},
        {"needed", "bare hiredis: the needed commands", false, [&] { return needed.pair(); }},
        {"fence", "dlock, every default", true,
         [&] { return dlock_pair(factory, keys[1].c_str(), nullptr); }},
        {"no_fence", "dlock, no_fence, one attempt", true,
         [&] { return dlock_pair(factory, keys[2].c_str(), &plain); }},
    };
    if (by.secure != nullptr) {
        variants.push_back(
            {"tls_floor", "bare OpenSSL: what dlock sends", false, [&] { return bare->pair(); }});
        variants.push_back({"tls", "dlock over TLS", true,
                            [&] { return dlock_pair(by.secure, keys[1].c_str(), nullptr); }});
        variants.push_back({"direct", "dlock by TCP", false,
                            [&] { return dlock_pair(by.direct, keys[1].c_str(), nullptr); }});
        variants.push_back({"led", "dlock behind Sentinel", true,
                            [&] { return dlock_pair(by.led, keys[1].c_str(), nullptr); }});
        variants[4].floor = 4;
        variants[5].floor = 4;
        variants[6].floor = 6;
        variants[7].floor = 6;
        variants[7].target = 1.05;
    }
    bench::instructions counter;
    const meters read = {counter, server};
    int64_t pairs = batch_size(variants);
    for (variant &each : variants) {
        variant *what = &each;
        benchmark::RegisterBenchmark(
            each.name, [what, &read](benchmark::State &state) { measure(state, what, &read); })
            ->Iterations(pairs)
            ->UseRealTime();
    }
    bool measured = pairs > 0 && run_rounds(variants, wanted.seconds);
    for (const std::string &key : keys) { /* leave nothing behind on a server of the user's */
        freeReplyObject(redisCommand(context, "DEL %s {%s}:fence", key.c_str(), key.c_str()));
    }
    if (!measured) {
        fprintf(stderr, "%s\n", failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    printf("rounds   %zu, in each a batch of %lld pairs of every variant\n",
           variants[0].seconds.size(), static_cast<long long>(pairs));
    return print_table(variants, counter) || !wanted.check ? 0 : 1;
}

}  // namespace

int main(int argc, char **argv)
{
    bench::settings wanted;
    int status = 1;
    wanted.seconds = 10;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    bench::catch_signals();
    bench::server server;
    secured port;
    sentinel guide;
    int processor = -1;
    int plain_port = port_find();
    if (wanted.url == nullptr) {
        bool made = port.make();
        std::vector<std::string> options = port.options();
        if (!wanted.tcp) {
            options.insert(options.end(), {"--port", std::to_string(plain_port)});
        }
        processor = bench::pin();
        if (!made || !server.start(wanted.tcp, {}, options)) {
            fprintf(stderr, "%s\n", server.error().c_str());
            return 1;
        }
        if (wanted.tcp) {
            plain_port = atoi(strrchr(server.url().c_str(), ':') + 1);
        }
        if (!guide.start(server, plain_port)) {
            fprintf(stderr, "the private sentinel does not answer\n");
            return 1;
        }
    }
    const char *url = wanted.url != nullptr ? wanted.url : server.url().c_str();
    redisContext *context = bench::connect_url(url, &failure);
    dlock_error error = dlock_error();
    dlock_factory *factory = bench::open_settled(url, &error);
    others by = {nullptr, nullptr, nullptr};
    if (wanted.url == nullptr && factory != nullptr) {
        dlock_config config = bench::settled();
        std::string direct = "redis://127.0.0.1:" + std::to_string(plain_port);
        config.tls_ca_file = port.authority.file;
        by.direct = bench::open_settled(direct.c_str(), &error);
        by.led = bench::open_settled(guide.url().c_str(), &error);
        by.secure = dlock_open(port.url().c_str(), &config, &error);
    }
    if (context == nullptr || factory == nullptr ||
        (wanted.url == nullptr &&
         (by.secure == nullptr || by.direct == nullptr || by.led == nullptr))) {
        fprintf(stderr, "%s\n", context == nullptr ? failure.c_str() : error.text);
    } else {
        timeval limit = {5, 0};
        redisSetTimeout(context, limit);
        bench::show_facts(wanted, context, placed(wanted, processor));
        status = answer(wanted, server, context, factory, port, by);
    }
    dlock_close(by.secure);
    dlock_close(by.direct);
    dlock_close(by.led);
    dlock_close(factory);
    if (context != nullptr) {
        redisFree(context);
    }
    return status;
}
