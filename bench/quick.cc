/* Has a change made the lock dearer?
 *
 * The other benchmarks say how fast it is, and want the machine for themselves. This one takes
 * half a minute, among other programs, and knows only what comes out the same again:
 *
 * - What is counted one by one: heap allocations, commands, and system calls.
 * - Instructions, of the client and of the server. Valgrind's callgrind runs the program on a
 *   processor of its own making, and counts only in the functions that it is told: so start-up is
 *   not in it, and neither is what a server does by its clock.
 * - The server's own time, from its INFO commandstats, which leaves out the way to it and back. It
 *   is disturbed by whatever else runs, so the ways to take a lock take turns in batches of less
 *   than a millisecond, and of the many ratios the median counts. Nor does it see much of Lua's
 *   collector of garbage, which runs once in 50 scripts, whoever they belong to.
 *
 * What the server does is a ratio to the least that a lock can do, bench::floor_lock, in the same
 * run. Each figure is held against its limit, which stands in a file beside what was measured when
 * that was written. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "cancels.h"
#include "crowds.h"
#include "hints.h"
#include "layer.h"
#include "listing.h"
#include "questions.h"
#include "system_calls.h"
#include "timeouts.h"

#include <climits>
#include <cmath>

#include <poll.h>

namespace {

constexpr int WARM_UP = 450; /* pairs: connections, scripts, randomness, the budget of fences */
constexpr int COUNTED = 1000; /* pairs, for the client's instructions and allocations */
constexpr int SERVED = 1000; /* pairs, for the server's instructions: many cycles of Lua's GC */
constexpr int BATCH = 5; /* pairs, for the server's time */
constexpr int TIMED_SECONDS = 5;
constexpr int ATTEMPTS = 5;
constexpr int CONTENDERS = 4;
constexpr int WAITING = 5000; /* handles beside the one that is counted */
constexpr int CANCELS = 50;
constexpr int HINTS = 8;
constexpr int QUEUED = 2000; /* waiters for another key, beside the one that gets hints */
constexpr int SHARERS = 64;

const char USAGE[] =
    "usage: quick LIMITS\n"
    "Has a change made the lock dearer? Exit status 1 if a figure is worse than its limit.\n"
    "LIMITS is a file; in each line a name, what was measured, the limit, and what it is.\n";

/* ---------------------------------------------------------------------------------- the figures */

enum {
    INSTRUCTIONS,
    INSTRUCTIONS_NO_FENCE,
    INSTRUCTIONS_CROWDED,
    INSTRUCTIONS_NO_OPTIONS,
    INSTRUCTIONS_CXX_LOCK,
    INSTRUCTIONS_CXX_MUTEX,
    INSTRUCTIONS_CANCEL,
    INSTRUCTIONS_TOKEN,
    INSTRUCTIONS_STATS,
    INSTRUCTIONS_HINT,
    INSTRUCTIONS_HINT_QUORUM,
    ALLOCATIONS,
    COMMANDS,
    SYSTEM_CALLS,
    SERVER_INSTRUCTIONS,
    SERVER_INSTRUCTIONS_CONTENDED,
    SERVER_INSTRUCTIONS_EXTEND,
    SERVER_INSTRUCTIONS_SPENT,
    SERVER_INSTRUCTIONS_MINUTE,
    SERVER_TIME,
    SERVER_TIME_CONTENDED,
    SHARED_INSTRUCTIONS, /* one figure for each of SHARINGS */
    READERS_SERVED = SHARED_INSTRUCTIONS + SHARINGS,
    TIMEOUT_SCRIPTS,
    TIMEOUT_SCRIPTS_READER,
    TIMEOUT_INFOS,
    TIMEOUT_COMMANDS_DEAD,
    LISTING_LOCK_TRIPS,
    LISTING_SEAT_TRIPS,
    LISTING_KEY_COMMANDS,
    QUESTION_TIME,
    FIGURES
};

struct figure {
    const char *name;   /* in the file of limits */
    int decimals;
    double now;
    std::string noted;
    std::string limit;
    std::string what;
};

figure figures[FIGURES] = {
    {"instructions", 0, NAN, "", "", ""},
    {"instructions_no_fence", 0, NAN, "", "", ""},
    {"instructions_crowded", 0, NAN, "", "", ""},
    {"instructions_no_options", 0, NAN, "", "", ""},
    {"instructions_cxx_lock", 3, NAN, "", "", ""},
    {"instructions_cxx_mutex", 3, NAN, "", "", ""},
    {"instructions_cancel", 2, NAN, "", "", ""},
    {"instructions_token", 2, NAN, "", "", ""},
    {"instructions_stats", 2, NAN, "", "", ""},
    {"instructions_hint", 2, NAN, "", "", ""},
    {"instructions_hint_quorum", 2, NAN, "", "", ""},
    {"allocations", 0, NAN, "", "", ""},
    {"commands", 2, NAN, "", "", ""},
    {"system_calls", 0, NAN, "", "", ""},
    {"server_instructions", 0, NAN, "", "", ""},
    {"server_instructions_contended", 0, NAN, "", "", ""},
    {"server_instructions_extend", 0, NAN, "", "", ""},
    {"server_instructions_spent", 0, NAN, "", "", ""},
    {"server_instructions_minute", 2, NAN, "", "", ""},
    {"server_time", 2, NAN, "", "", ""},
    {"server_time_contended", 2, NAN, "", "", ""},
    {"server_instructions_reader", 2, NAN, "", "", ""},
    {"server_instructions_seat", 2, NAN, "", "", ""},
    {"server_instructions_gap", 2, NAN, "", "", ""},
    {"readers_served", 0, NAN, "", "", ""},
    {"timeout_scripts", 2, NAN, "", "", ""},
    {"timeout_scripts_reader", 2, NAN, "", "", ""},
    {"timeout_infos", 0, NAN, "", "", ""},
    {"timeout_commands_dead", 0, NAN, "", "", ""},
    {"listing_lock_trips", 0, NAN, "", "", ""},
    {"listing_seat_trips", 0, NAN, "", "", ""},
    {"listing_key_commands", 2, NAN, "", "", ""},
    {"question_time", 2, NAN, "", "", ""},
};

bool is_number(const char *text)
{
    char *end = nullptr;
    double value = strtod(text, &end);
    return end != text && *end == '\0' && std::isfinite(value);
}

/* One line of the file. False: it is none. */
bool read_limit(const char *line)
{
    char name[64] = "", noted[32] = "", limit[32] = "", what[128] = "";
    if (line[0] == '#' || line[strspn(line, " \t\n")] == '\0') {
        return true;
    }
    if (sscanf(line, "%63s %31s %31s %127[^\n]", name, noted, limit, what) != 4 ||
        !is_number(noted) || !is_number(limit)) {
        return false;
    }
    for (figure &each : figures) {
        if (each.limit.empty() && strcmp(each.name, name) == 0) {
            each.noted = noted;
            each.limit = limit;
            each.what = what;
            return true;
        }
    }
    return false;
}

/* False, here and below: `failure` says why. */
bool read_limits(const char *path)
{
    FILE *file = fopen(path, "re");
    if (file == nullptr) {
        failure = std::string(path) + ": " + strerror(errno);
        return false;
    }
    char line[512];
    for (int number = 1; failure.empty() && fgets(line, sizeof line, file) != nullptr; number++) {
        if (!read_limit(line)) {
            failure = std::string(path) + ":" + std::to_string(number) +
                      ": wanted: a name that is measured, not twice; two numbers; what it is";
        }
    }
    fclose(file);
    for (const figure &each : figures) {
        if (failure.empty() && each.limit.empty()) {
            failure = std::string(path) + ": no limit for " + each.name;
        }
    }
    return failure.empty();
}

std::string printed(const figure &each)
{
    char now[32];
    snprintf(now, sizeof now, "%.*f", each.decimals, each.now);
    return now;
}

/* What is held against the limit is what is printed. */
bool is_within_limit(const figure &each)
{
    return strtod(printed(each).c_str(), nullptr) <= strtod(each.limit.c_str(), nullptr);
}

/* Of a figure that is measured more than once, the least value counts. */
void note(int which, double value)
{
    figures[which].now = std::fmin(figures[which].now, value);
}

/* Returns how many figures are worse. */
int print_figures(const char *path)
{
    int worse = 0;
    printf("\n%-60s %8s %8s %8s\n", path, "now", "noted", "limit");
    for (const figure &each : figures) {
        bool good = is_within_limit(each); /* no: nan */
        worse += good ? 0 : 1;
        printf("%-60s %8s %8s %8s  %s\n", each.what.c_str(), printed(each).c_str(),
               each.noted.c_str(), each.limit.c_str(), good ? "ok" : "WORSE");
    }
    return worse;
}

/* ---------------------------------------------------------------------------- nobody else there */

/* Each lengthens the lease, however quickly one follows the other. */
bool run_extends(dlock_factory *factory, const char *key, int count)
{
    dlock_lock lock = DLOCK_INIT;
    bool good = dlock_acquire(factory, &lock, key, nullptr);
    for (int i = 1; i <= count && good; i++) {
        good = dlock_extend(&lock, DLOCK_DEFAULT_EXPIRY_MS + 1000 * i);
    }
    if (!good || !dlock_release(&lock)) {
        failure = std::string("dlock: ") + dlock_why(&lock)->text;
    }
    return failure.empty();
}

/* ---------------------------------------------------------------------------- from hand to hand */

/* Factories that hand one lock around, in one thread and one step at a time: whoever gave it back
 * stands in line again before the next one does. So the server has the same to do each time. */
class circle {
public:
    explicit circle(const char *url)
    {
        options_.wait_ms = DLOCK_FOREVER;
        for (member &each : members_) {
            each.all = this;
            each.factory = open_factory(url, on_event, &each);
        }
    }
    ~circle()
    {
        closing_ = true;
        for (member &each : members_) {
            dlock_close(each.factory);
        }
    }
    circle(const circle &) = delete;
    circle &operator=(const circle &) = delete;

    bool line_up()
    {
        for (member &each : members_) {
            if (failure.empty()) {
                stand_in_line(&each);
            }
        }
        return settle();
    }

    bool hand_on(int count)
    {
        for (int i = 0; i < count && failure.empty(); i++) {
            member *from = holder_;
            holder_ = nullptr;
            if (!dlock_release_start(&from->lock, on_released, from)) {
                fail(from);
            }
            settle();
        }
        return failure.empty();
    }

    /* Sent so far, as dlock_stats has it. */
    uint64_t commands() const
    {
        uint64_t all = 0;
        for (const member &each : members_) {
            dlock_stats stats = dlock_stats();
            dlock_stats_get(each.factory, &stats);
            all += stats.commands;
        }
        return all;
    }

private:
    struct member {
        circle *all = nullptr;
        dlock_factory *factory = nullptr;
        dlock_lock lock = DLOCK_INIT;
        bool waits = false;
    };

    static void on_event(const dlock_event *event, void *who)
    {
        if (event->kind == DLOCK_EVENT_WAITING) {
            static_cast<member *>(who)->waits = true;
        }
    }
    static void on_acquired(dlock_lock *, bool answer, void *who)
    {
        member *me = static_cast<member *>(who);
        me->waits = false;
        me->all->holder_ = me;
        if (!answer) {
            me->all->fail(me);
        }
    }
    static void on_released(dlock_lock *, bool answer, void *who)
    {
        member *me = static_cast<member *>(who);
        if (!answer) {
            me->all->fail(me);
        } else if (!me->all->closing_) {
            me->all->stand_in_line(me);
        }
    }

    void stand_in_line(member *who)
    {
        if (!dlock_acquire_start(who->factory, &who->lock, "orders:43", &options_, on_acquired,
                                 who)) {
            fail(who);
        }
    }

    void fail(member *who)
    {
        if (!closing_ && failure.empty()) {
            failure = std::string("dlock: ") + dlock_why(&who->lock)->text;
        }
    }

    /* Until one holds the lock and all others wait. */
    bool settle()
    {
        double limit = bench::now_seconds() + ANSWER_MS / 1e3;
        while (failure.empty()) {
            int waiting = 0;
            pollfd look[CONTENDERS];
            for (int i = 0; i < CONTENDERS; i++) {
                waiting += members_[i].waits ? 1 : 0;
                look[i] = {dlock_fd(members_[i].factory), POLLIN, 0};
            }
            if (holder_ != nullptr && waiting == CONTENDERS - 1) {
                return true;
            }
            poll(look, CONTENDERS, 1000);
            for (int i = 0; i < CONTENDERS; i++) {
                if (look[i].revents != 0) {
                    dlock_process(members_[i].factory);
                }
            }
            if (bench::now_seconds() > limit && failure.empty()) {
                failure = "the lock is not handed on";
            }
        }
        return false;
    }

    member members_[CONTENDERS];
    dlock_options options_ = dlock_options();
    member *holder_ = nullptr;
    bool closing_ = false;
};

/* --------------------------------------------------------------------- three ways to get a lock */

enum { FLOOR, ALONE, CONTENDED, WAYS, EXTENDED /* what is had already */ };

/* All of them, on one server. */
class scene {
public:
    explicit scene(const bench::server &server)
        : context_(bench::connect_url(server.url().c_str(), &failure)),
          floor_(context_, "orders:41"), factory_(open_factory(server.url().c_str())),
          extender_(open_factory(server.url().c_str())), circle_(server.url().c_str())
    {
    }
    ~scene()
    {
        dlock_close(factory_);
        if (context_ != nullptr) {
            redisFree(context_);
        }
    }
    scene(const scene &) = delete;
    scene &operator=(const scene &) = delete;

    bool warm_up()
    {
        return failure.empty() && circle_.line_up() && run(CONTENDED, WARM_UP) &&
               run(FLOOR, WARM_UP) && run(ALONE, WARM_UP);
    }

    bool run(int way, int count)
    {
        if (bench::interrupted != 0) {
            failure = "interrupted";
            return false;
        }
        if (way == EXTENDED) {
            return run_extends(extender_.get(), "orders:46", count);
        }
        if (way != FLOOR) {
            return way == ALONE ? run_pairs(factory_, "orders:42", nullptr, count)
                                : circle_.hand_on(count);
        }
        for (int i = 0; i < count; i++) {
            if (!floor_.pair(&failure)) {
                return false;
            }
        }
        return true;
    }

    /* Sent so far, as dlock_stats has it. */
    uint64_t commands(int way) const
    {
        dlock_stats stats = dlock_stats();
        dlock_stats_get(factory_, &stats);
        return way == FLOOR ? 0 : way == ALONE ? stats.commands : circle_.commands();
    }

    redisContext *context() const { return context_; }
    dlock_factory *factory() const { return factory_; }

private:
    redisContext *context_;
    bench::floor_lock floor_;
    dlock_factory *factory_;
    /* An extend costs more once the budget of fences is spent. This factory never spends it. */
    owned_factory extender_;
    circle circle_;
};

/* ------------------------------------------------------------------------------------ callgrind */

/* The command line that runs a program under callgrind, with its counts in that file. The C library
 * has several memcpy, and takes the one that suits the processor: not here. */
std::vector<std::string> callgrind(const std::string &file, const std::string &option)
{
    std::string name;
    for (char letter : file) {
        name += letter == '%' ? "%%" : std::string(1, letter); /* %p would be the process */
    }
    const char *plain =
        "GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX2,-AVX_Fast_Unaligned_Load,-ERMS,-FSRM";
    std::vector<std::string> words = {"env", plain, "valgrind", "-q", "--command-line-only=yes"};
    words.insert(words.end(), {"--vgdb=no", "--trace-children=yes", "--tool=callgrind",
                               "--callgrind-out-file=" + name, option});
    return words;
}

/* What such a file says; 0: `failure` says why. */
double counted_in(const std::string &path)
{
    unsigned long long count = 0;
    char line[512];
    FILE *file = fopen(path.c_str(), "re");
    while (file != nullptr && fgets(line, sizeof line, file) != nullptr) {
        sscanf(line, "totals: %llu", &count);
    }
    if (file != nullptr) {
        fclose(file);
    }
    if (count == 0) {
        failure = "callgrind has counted nothing";
    }
    return static_cast<double>(count);
}

}  // namespace

/* What is counted of the client; callgrind knows it by its name. */
extern "C" __attribute__((noinline)) bool quick_counted(dlock_factory *factory, const char *key,
                                                        const dlock_options *options)
{
    return run_pairs(factory, key, options, COUNTED);
}

extern "C" __attribute__((noinline)) bool quick_counted_among(bench::waiters *calls, int figure)
{
    return figure == INSTRUCTIONS_STATS ? bench::get_stats(calls->factory(), CANCELS)
                                        : calls->cancel(CANCELS, figure == INSTRUCTIONS_TOKEN);
}

extern "C" __attribute__((noinline)) bool quick_counted_hint(bench::hinted_call *call)
{
    return call->follow();
}

extern "C" __attribute__((noinline)) bool quick_counted_layer(layer *through, bool is_mutex)
{
    return is_mutex ? through->mutex_pairs(COUNTED) : through->lock_pairs(COUNTED);
}

namespace {

/* How this program calls itself. */
const char *const CLIENTS[] = {"--named", "--no-fence",   "--crowded",    "--lock",
                               "--mutex", "--like-mutex", "--no-options", "--among"};
const char TRACED[] = "--traced";
const char HINTED[] = "--hinted";

/* Empty: `failure` says why. */
std::string own_path()
{
    char self[PATH_MAX] = "";
    if (readlink("/proc/self/exe", self, sizeof self - 1) < 0) {
        failure = std::string("/proc/self/exe: ") + strerror(errno);
    }
    return self;
}

/* Each of the three figures is counted beside few calls, and then beside many. */
bool run_among(const char *url)
{
    bench::waiters few(url, "orders:55", 200, false);
    bench::waiters many(url, "orders:56", WAITING, false);
    for (int figure = INSTRUCTIONS_CANCEL; figure <= INSTRUCTIONS_STATS; figure++) {
        for (bench::waiters *calls : {&few, &many}) {
            quick_counted_among(calls, figure);
        }
    }
    if (!failure.empty()) {
        fprintf(stderr, "%s\n", failure.c_str());
    }
    return failure.empty();
}

/* One of the handles holds the lock. The others do not retry while instructions are counted. */
bool fill(crowd *handles)
{
    dlock_options options = dlock_options();
    options.expiry_ms = FOR_LONG_MS;
    options.no_queue = true;
    options.retry_delay_ms = FOR_LONG_MS;
    return handles->start("orders:46", options, WAITING - 1);
}

/* This program under callgrind. The exit status. */
int be_counted(const std::string &way, const char *url)
{
    bool crowded = way == CLIENTS[2];
    if (way == CLIENTS[7]) {
        return run_among(url) ? 0 : 1;
    }
    if (way == CLIENTS[3] || way == CLIENTS[4]) {
        layer through(url);
        bool is_mutex = way == CLIENTS[4];
        bool warm = is_mutex ? through.mutex_pairs(WARM_UP) : through.lock_pairs(WARM_UP);
        return warm && quick_counted_layer(&through, is_mutex) ? 0 : 1;
    }
    dlock_options options = way == CLIENTS[5] ? layer::mutex_options() : dlock_options();
    options.expiry_ms = way == CLIENTS[5] || way == CLIENTS[6] ? 0 : DLOCK_DEFAULT_EXPIRY_MS;
    options.no_fence = way == CLIENTS[1];
    const char *key = crowded ? "orders:47" : options.no_fence ? "orders:45" : "orders:44";
    key = options.auto_renew ? "orders:50" : way == CLIENTS[6] ? "orders:59" : key;
    crowd handles(url, crowded ? WAITING : 0);
    dlock_factory *factory = handles.factory();
    bool good = factory != nullptr && (!crowded || fill(&handles)) &&
                run_pairs(factory, key, &options, WARM_UP) && quick_counted(factory, key, &options);
    if (!good) {
        fprintf(stderr, "%s\n", failure.c_str());
    }
    return good ? 0 : 1;
}

/* In all these ways at once. */
bool count_client(const bench::server &server)
{
    const std::string self = own_path();
    double calls = NAN;
    if (self.empty() || !bench::count_system_calls(server, {self, TRACED}, &calls)) {
        return false;
    }
    note(SYSTEM_CALLS, calls);
    bench::children all;
    bool good = true;
    for (const char *way : CLIENTS) {
        std::vector<std::string> words =
            callgrind(server.directory() + "/client" + way, "--toggle-collect=quick_counted*");
        words.insert(words.end(), {"--dump-after=quick_counted_among", self, way, server.url()});
        good = good && all.start(bench::become, &words);
    }
    if (!good || !all.end_well()) {
        failure = "callgrind did not run this program to its end";
        return false;
    }
    std::vector<double> counts;
    for (int i = 0; i < 7; i++) {
        counts.push_back(counted_in(server.directory() + "/client" + CLIENTS[i]) / COUNTED);
    }
    for (int i = 0; i < 3; i++) {
        const std::string dumps = server.directory() + "/client" + CLIENTS[7] + ".";
        note(INSTRUCTIONS_CANCEL + i, counted_in(dumps + std::to_string(2 * i + 2)) /
                                          counted_in(dumps + std::to_string(2 * i + 1)));
    }
    note(INSTRUCTIONS, counts[0]);
    note(INSTRUCTIONS_NO_FENCE, counts[1]);
    note(INSTRUCTIONS_CROWDED, counts[2]);
    note(INSTRUCTIONS_NO_OPTIONS, counts[6]);
    note(INSTRUCTIONS_CXX_LOCK, counts[3] / counts[0]);
    note(INSTRUCTIONS_CXX_MUTEX, counts[4] / counts[5]);
    return failure.empty();
}

/* Under callgrind: each hint is counted separately, beside few waiters and then beside many. */
bool run_hints(const char *url, const char *sender, const std::string &key)
{
    for (size_t others : {20, int{QUEUED}}) {
        bench::hinted_call call(url, sender, key + ":" + std::to_string(others), others);
        for (int i = 0; i < HINTS && failure.empty() && call.publish(); i++) {
            quick_counted_hint(&call);
        }
    }
    if (!failure.empty()) {
        fprintf(stderr, "%s\n", failure.c_str());
    }
    return failure.empty();
}

/* The other waiters check their lock by the clock, which adds to some hints. */
double cheapest_hint(const std::string &file, int first_dump)
{
    double least = INFINITY;
    for (int dump = first_dump; dump < first_dump + HINTS; dump++) {
        least = std::min(least, counted_in(file + "." + std::to_string(dump)));
    }
    return least;
}

/* On this server alone, and on a quorum with two more. */
bool count_hints(const bench::server &server)
{
    std::string quorum = server.url() + "?abstain_ms=0";
    bench::server others[2];
    for (bench::server &other : others) {
        if (!other.start(false)) {
            failure = other.error();
            return false;
        }
        quorum += " " + other.url();
    }

    auto file_of = [&](int figure) { return server.directory() + "/" + figures[figure].name; };
    bench::children all;
    bool good = true;
    for (int figure : {INSTRUCTIONS_HINT, INSTRUCTIONS_HINT_QUORUM}) {
        const std::string url = figure == INSTRUCTIONS_HINT ? server.url() : quorum;
        std::vector<std::string> words =
            callgrind(file_of(figure), "--toggle-collect=quick_counted_hint");
        words.insert(words.end(), {"--dump-after=quick_counted_hint", own_path(), HINTED, url,
                                   server.url(), figures[figure].name});
        good = good && all.start(bench::become, &words);
    }
    if (!good || !all.end_well()) {
        failure = "callgrind did not run this program to its end";
        return false;
    }

    for (int figure : {INSTRUCTIONS_HINT, INSTRUCTIONS_HINT_QUORUM}) {
        note(figure, cheapest_hint(file_of(figure), 1 + HINTS) / cheapest_hint(file_of(figure), 1));
    }
    return failure.empty();
}

/* An ECHO, which nobody else sends, ends a count and begins the next. */
bool count_server(const bench::server &beside)
{
    const std::string file = beside.directory() + "/server";
    std::vector<std::string> under = callgrind(file, "--toggle-collect=processCommand");
    under.push_back("--dump-before=echoCommand");
    bench::server server;
    if (!server.start(false, under)) {
        failure = "under callgrind: " + server.error();
        return false;
    }
    scene all(server);
    int dumps = 0;
    auto count = [&](const batch &run) {
        freeReplyObject(redisCommand(all.context(), "ECHO begin"));
        bool good = failure.empty() && run(SERVED);
        freeReplyObject(redisCommand(all.context(), "ECHO end"));
        dumps += 2;
        return good ? counted_in(file + "." + std::to_string(dumps)) / SERVED : NAN;
    };
    if (!all.warm_up()) {
        return false;
    }
    double alone = NAN;
    int figure = SERVER_INSTRUCTIONS;
    for (int way : {ALONE, CONTENDED, EXTENDED}) {
        all.run(way, 1); /* the first extend connects, and has its script compiled */
        double counted = count([&](int pairs) { return all.run(way, pairs); });
        alone = way == ALONE ? counted : alone;
        note(figure++, counted);
    }
    dlock_options minute = dlock_options();
    minute.expiry_ms = 60000;
    batch minutes = [&](int pairs) {
        return run_pairs(all.factory(), "orders:42", &minute, pairs);
    };
    note(SERVER_INSTRUCTIONS_MINUTE, count(minutes) / alone);
    /* Those pairs have just spent the budget of fences, which needs a minute to refill by one. */
    note(SERVER_INSTRUCTIONS_SPENT,
         count([&](int extends) { return run_extends(all.factory(), "orders:spent", extends); }));
    sharers others(server.url().c_str(), SHARERS);
    figure = SHARED_INSTRUCTIONS;
    for (const batch &run : others.batches()) {
        note(figure++, count(run) / alone);
    }
    return failure.empty();
}

/* ------------------------------------------------------------------ allocations, commands, time */

/* Of all pairs together: not even a rare one is wanted. */
bool count_allocations(dlock_factory *factory, const char *url)
{
    dlock_options options = dlock_options();
    options.no_fence = true;
    if (!bench::allocations_are_counted()) {
        failure = "heap allocations cannot be counted in this build";
        return false;
    }
    layer through(url);
    bool good = through.lock_pairs(WARM_UP) && through.mutex_pairs(WARM_UP);
    uint64_t before = bench_allocations;
    good = good && run_pairs(factory, "orders:42", nullptr, COUNTED) &&
           run_pairs(factory, "orders:42", &options, COUNTED) && through.lock_pairs(COUNTED) &&
           through.mutex_pairs(COUNTED);
    figures[ALLOCATIONS].now = static_cast<double>(bench_allocations - before);
    return good;
}

/* What was measured of one way. */
struct measured {
    std::vector<double> us;   /* of the server's time, one entry for each round   */
    uint64_t asked = 0;       /* commands, as the server has it                   */
    uint64_t said = 0;        /* the same, as dlock_stats has it                  */
};

bool run_batch(scene *all, int way, measured *of)
{
    const char *besides = way == FLOOR ? "set" : "";
    uint64_t said = all->commands(way);
    bench::sent before = bench::sent_to(all->context(), besides);
    bool good = all->run(way, BATCH);
    bench::sent after = bench::sent_to(all->context(), besides);
    of->us.push_back(static_cast<double>(after.us - before.us) / BATCH);
    of->asked += after.commands - before.commands;
    of->said += all->commands(way) - said;
    return good;
}

/* A command with the name of one that scripts call, too, is seen in dlock_stats alone, and its time
 * is not known: then the figure stays what it is, no number, which is worse than any limit. */
void note_time(const measured &ours, const measured &floor, int which)
{
    if (ours.said > ours.asked) {
        fprintf(stderr, "%s is not known: the server was sent what its scripts call, too\n",
                figures[which].name);
    } else {
        note(which, bench::ratio_of(ours.us, floor.us).middle);
    }
}

/* A round has 25 scripts, and Lua's collector runs once in 50. So it would meet the same batches in
 * every round, and the number of scripts at the start would move the median by up to 12 %. With one
 * more script in each round, it meets all batches in turn. */
void shift_collector(redisContext *context)
{
    freeReplyObject(redisCommand(context, "EVAL %s 0", "return 0"));
}

bool measure_server(const bench::server &server)
{
    scene all(server);
    if (!all.warm_up()) {
        return false;
    }
    measured of[WAYS];
    bench::progress progress(TIMED_SECONDS);
    double start = bench::now_seconds();
    for (int round = 0; bench::now_seconds() - start < TIMED_SECONDS; round++) {
        progress.show("the server's time");
        shift_collector(all.context());
        for (int i = 0; i < WAYS; i++) {
            int way = (round + i) % WAYS;
            if (!run_batch(&all, way, &of[way])) {
                return false;
            }
        }
    }
    const measured &contended = of[CONTENDED];
    double commands = static_cast<double>(std::max(contended.asked, contended.said)) /
                      static_cast<double>(BATCH * contended.us.size());
    figures[COMMANDS].now = std::fmax(figures[COMMANDS].now, commands); /* chance adds none */
    note_time(of[ALONE], of[FLOOR], SERVER_TIME);
    note_time(contended, of[FLOOR], SERVER_TIME_CONTENDED);
    return true;
}

bool count_timeouts(const bench::server &server)
{
    double exclusive = NAN, reader = NAN, infos = NAN, commands = NAN;
    bool good = bench::count_timeouts(server, &exclusive, &reader, &infos) &&
                bench::count_timeouts_after_dead(server, &commands);
    note(TIMEOUT_SCRIPTS, exclusive);
    note(TIMEOUT_SCRIPTS_READER, reader);
    note(TIMEOUT_INFOS, infos);
    note(TIMEOUT_COMMANDS_DEAD, commands);
    return good;
}

/* Pins this process and a new server to one processor, so that a pair takes the sum of their work
 * and does not depend on where the scheduler puts them. The ratios depend on what a system call
 * costs on this machine, so only the instructions have limits. */
bool print_sharing_times()
{
    bench::pin();
    bench::server server;
    if (!server.start(false)) {
        failure = server.error();
        return false;
    }
    printf("\ntime of a shared pair; exclusive = 1\n%7s %12s  %-19s  %-19s  %s\n", "holders",
           "exclusive", "a reader", "the last seat", "a gap among the seats");
    for (int32_t holders : {1, 4, 64, 1000}) {
        sharers others(server.url().c_str(), holders);
        std::vector<batch> batches = others.batches();
        batches.push_back(others.pairs("orders:42", 0));
        std::vector<series> us = time_in_turns(batches, 4 * BATCH, 0.5);
        if (!failure.empty()) {
            return false;
        }
        printf("%7d %9.1f us", holders, bench::median(us.back()));
        for (size_t i = 0; i < SHARINGS; i++) {
            printf("  %-19.2f", bench::ratio_of(us[i], us.back()).middle);
        }
        printf("\n");
    }
    return true;
}

/* ---------------------------------------------------------------------------------- the program */

/* Chance adds to some figures. The server's instructions differ by about 1 % from one start to the
 * next, and its time by 5 %. Jitter decides which waiter is the root of the heap of timers, and to
 * cancel that one sorts all others once. A dearer lock is dearer each time, so a figure fails only
 * if it exceeds its limit on five new servers. */
bool measure_on_new_servers(bool (*measure)(const bench::server &))
{
    bool is_new[FIGURES];
    for (int i = 0; i < FIGURES; i++) {
        is_new[i] = std::isnan(figures[i].now);
    }

    bool exceeds = true;
    for (int attempt = 0; attempt < ATTEMPTS && exceeds; attempt++) {
        bench::server server;
        if (!server.start(false)) {
            failure = server.error();
            return false;
        }
        if (!measure(server)) {
            return false;
        }

        exceeds = false;
        for (int i = 0; i < FIGURES; i++) {
            bool was_measured = is_new[i] && !std::isnan(figures[i].now);
            exceeds = exceeds || (was_measured && !is_within_limit(figures[i]));
        }
    }
    return true;
}

bool measure_all()
{
    bench::server server;
    if (!server.start(false)) {
        failure = server.error();
        return false;
    }
    scene all(server);
    if (failure.empty()) {
        bench::show_facts(bench::settings(), all.context(), "nothing is pinned");
    }
    return all.warm_up() && count_allocations(all.factory(), server.url().c_str()) &&
           measure_on_new_servers(measure_server) && measure_on_new_servers(count_client) &&
           measure_on_new_servers(count_hints) && measure_on_new_servers(count_server) &&
           measure_on_new_servers(count_timeouts) &&
           count_readers_served(server.url().c_str(), &figures[READERS_SERVED].now) &&
           bench::count_listing(&figures[LISTING_LOCK_TRIPS].now, &figures[LISTING_SEAT_TRIPS].now,
                                &figures[LISTING_KEY_COMMANDS].now) &&
           bench::time_questions(all.factory(), &figures[QUESTION_TIME].now) &&
           print_sharing_times();
}

}  // namespace

int main(int argc, char **argv)
{
    for (const char *way : CLIENTS) {
        if (argc == 3 && strcmp(argv[1], way) == 0) {
            return be_counted(way, argv[2]);
        }
    }
    if (argc == 3 && strcmp(argv[1], TRACED) == 0) {
        return bench::take_turns(argv[2], bench::TRACED_HAND_OFFS) ? 0 : 1;
    }
    if (argc == 5 && strcmp(argv[1], HINTED) == 0) {
        return run_hints(argv[2], argv[3], argv[4]) ? 0 : 1;
    }
    if (argc != 2 || argv[1][0] == '-') {
        bool asked = argc == 2 && strcmp(argv[1], "--help") == 0;
        fputs(USAGE, asked ? stdout : stderr);
        return asked ? 0 : 2;
    }
    bench::catch_signals();
    if (!read_limits(argv[1]) || !measure_all()) {
        fprintf(stderr, "%s\n", bench::interrupted != 0 ? "interrupted" : failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    int worse = print_figures(argv[1]);
    printf("%d passed, %d failed\n", FIGURES - worse, worse);
    return worse == 0 ? 0 : 1;
}
