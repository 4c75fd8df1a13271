/* How long from one owner's release to the next owner's acquire?
 *
 * Processes that all want one key: each acquires, holds it for a moment, and releases. The gap
 * begins before the release is called and ends when the next owner's acquire has returned; both
 * instants are on the one clock that processes of a machine share.
 *
 * The answer is a ratio to a floor measured in the same run: a bare token that LPUSH passes on and
 * BLPOP awaits, in blocking hiredis, among the same processes. It has no lease, no owner and no
 * fence, and a process that dies with it takes it along: nothing that waits on this server can be
 * quicker. They take turns in short batches, and a ratio is always one of two batches of one round,
 * so that a machine whose speed drifts slows all alike.
 *
 * Between the two stand the scripts of floors.h, also in blocking hiredis. The least script shows
 * the price of a hand-off by script, and the needed commands show that of dlock's guarantees.
 *
 * Nothing is pinned: as in real life the system places server and clients. The first hand-offs of
 * a batch, while the line forms, are not counted, and neither are those after its end, while it
 * dissolves. Two at once inside, an update that was lost, or a fence that did not grow would mean
 * that what is measured here is no lock: they are counted, and must be 0.
 *
 * Google Benchmark, which times what one process does, is no help where the interval begins in one
 * process and ends in another. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "floors.h"
#include "support.h"

#include <cmath>
#include <iterator>
#include <random>

#include <semaphore.h>

namespace {

constexpr int PROCESSES_MOST = 256;
constexpr int GAPS_MOST = 1 << 16; /* of one batch */
constexpr int ROUNDS_LEAST = 3;
constexpr int ROUNDS_ENOUGH = 8; /* before fairness is judged */
constexpr int SERVED_LEAST = 40; /* the same, by each process in one batch */
constexpr int HANG_SECONDS = 60; /* longer than any lease: whoever is not back by then, never */

enum { FLOOR, LEAST, NEEDED, OURS, KINDS };

const char USAGE[] =
    "usage: handoff [--seconds N] [--tcp | --url URL] [--check]\n"
    "How long from one owner's release to the next owner's acquire?\n"
    "  --seconds N  measure for about so long (default 60)\n"
    "  --tcp        the private server is reached by loopback TCP, not by its unix socket\n"
    "  --url URL    use this server instead of a private one\n"
    "  --check      exit status 1 if a target is missed (and anyway, if two were inside at once)\n"
    "  --help       this text\n";

std::string failure;

/* ------------------------------------------------------------------------ what processes share */

/* Only who is inside writes here, unless it says otherwise: that is what the lock is for. */
struct board {
    /* the parent's orders, given while nobody is inside */
    int kind;             /* of contender                                             */
    int64_t hold_ns;
    uint64_t skipped;     /* so many entries at the beginning are not counted         */
    int64_t ends_at;

    volatile uint64_t entries;
    uint64_t fence;
    size_t last;          /* who was inside before                                    */
    int64_t released_at;
    int64_t first_at;     /* of the entries that count                                */
    int64_t last_at;
    uint64_t handoffs;    /* of these: from another process                           */
    size_t gaps;
    int64_t gap[GAPS_MOST];

    /* atomic, each process */
    int stop;
    int inside;
    uint64_t overlaps;
    uint64_t old_fences;
    int failed;
    char failure[320];    /* of the first that failed                                 */

    /* each process its own */
    uint64_t entered[PROCESSES_MOST];    /* since the fork                            */
    uint64_t served[PROCESSES_MOST];     /* the same, of those that count             */
    uint64_t commands[PROCESSES_MOST];   /* dlock_stats: sent since the fork          */
    sem_t go[PROCESSES_MOST];
    sem_t done;
};

/* The lock has just been acquired. True: this batch is over, release it and leave. */
bool enter(board *shared, size_t me, uint64_t fence)
{
    int64_t at = bench::now_ns();
    if (__atomic_fetch_add(&shared->inside, 1, __ATOMIC_SEQ_CST) != 0) {
        __atomic_fetch_add(&shared->overlaps, 1, __ATOMIC_RELAXED);
    }
    if (fence != 0 && fence <= shared->fence) {
        __atomic_fetch_add(&shared->old_fences, 1, __ATOMIC_RELAXED);
    }
    shared->fence = fence != 0 ? fence : shared->fence;
    uint64_t entries = shared->entries;
    bool over = at >= shared->ends_at || shared->gaps == GAPS_MOST;
    over = over || __atomic_load_n(&shared->stop, __ATOMIC_RELAXED) != 0;
    if (!over && entries >= shared->skipped) {
        if (shared->first_at == 0) {
            shared->first_at = at;
        } else if (shared->last != me) {
            shared->gap[shared->gaps++] = at - shared->released_at;
            shared->handoffs++;
        }
        shared->last_at = at;
        shared->served[me]++;
    }
    if (!over && shared->hold_ns > 0) {
        timespec span = {shared->hold_ns / 1000000000, shared->hold_ns % 1000000000};
        nanosleep(&span, nullptr);
    }
    shared->entered[me]++;
    shared->entries = entries + 1; /* somebody else's in between would be lost, and seen */
    shared->last = me;
    if (over) {
        __atomic_store_n(&shared->stop, 1, __ATOMIC_RELAXED);
    }
    __atomic_fetch_sub(&shared->inside, 1, __ATOMIC_SEQ_CST);
    shared->released_at = bench::now_ns();
    return over;
}

/* ------------------------------------------------------------------------------- the contenders */

class contender {
public:
    contender() = default;
    virtual ~contender() = default;
    contender(const contender &) = delete;
    contender &operator=(const contender &) = delete;

    /* false: why() says why */
    virtual bool acquire() = 0;
    virtual bool release() = 0;
    virtual std::string why() const = 0;
    virtual uint64_t fence() const { return 0; }
    virtual uint64_t commands() const { return 0; }
};

class token : public contender {
public:
    token(const char *url, const std::string &key)
        : link_(url), pop_{"BLPOP", key, "0"}, push_{"LPUSH", key, "t"}
    {
    }
    bool acquire() override { return link_.ask(pop_, REDIS_REPLY_ARRAY) >= 0; }
    bool release() override { return link_.ask(push_, REDIS_REPLY_INTEGER) >= 0; }
    std::string why() const override { return "the bare token: " + link_.why(); }

private:
    bench::connection link_;
    std::vector<std::string> pop_;
    std::vector<std::string> push_;
};

/* Its owner is the inbox that the next one is told on. */
class least : public contender {
public:
    least(const char *url, const std::string &key, size_t me, const bench::scripts &scripts)
        : link_(url), inbox_(url), own_(key + ":" + std::to_string(me))
    {
        inbox_.ask({"SUBSCRIBE", own_}, REDIS_REPLY_ARRAY);
        ask_ = link_.script(scripts.acquire, key, own_);
        give_back_ = link_.script(scripts.release, key, own_);
    }
    bool acquire() override
    {
        long long ours = link_.ask(ask_, REDIS_REPLY_INTEGER);
        return ours > 0 || (ours == 0 && inbox_.ask({}, REDIS_REPLY_ARRAY) >= 0);
    }
    bool release() override { return link_.ask(give_back_, REDIS_REPLY_INTEGER) == 1; }
    std::string why() const override
    {
        return "the least script: " + link_.why() + " " + inbox_.why();
    }

private:
    bench::connection link_;
    bench::connection inbox_;
    std::string own_;
    std::vector<std::string> ask_;
    std::vector<std::string> give_back_;
};

class ours : public contender {
public:
    ours(const char *url, const std::string &key) : key_(key)
    {
        options_.wait_ms = DLOCK_FOREVER;
        factory_ = bench::open_settled(url, &error_);
    }
    ~ours() override { dlock_close(factory_); }

    bool acquire() override
    {
        return factory_ != nullptr && dlock_acquire(factory_, &lock_, key_.c_str(), &options_);
    }
    bool release() override { return dlock_release(&lock_); }
    std::string why() const override
    {
        return std::string("dlock: ") +
               (factory_ == nullptr ? error_.text : dlock_why(&lock_)->text);
    }
    uint64_t fence() const override { return dlock_fence(&lock_); }
    uint64_t commands() const override
    {
        dlock_stats stats = dlock_stats();
        dlock_stats_get(factory_, &stats);
        return stats.commands;
    }

private:
    std::string key_;
    dlock_options options_ = dlock_options();
    dlock_error error_ = dlock_error();
    dlock_factory *factory_ = nullptr;
    dlock_lock lock_ = DLOCK_INIT;
};

/* -------------------------------------------------------------------------------- the processes */

/* What a process is born with. */
struct inheritance {
    const char *url;
    std::string keys[KINDS];
    board *shared;
};

/* One batch of one process: it stands in line until the batch is over. */
bool take_part(board *shared, size_t me, contender *with)
{
    bool over = false;
    while (!over) {
        if (!with->acquire()) {
            return false;
        }
        over = enter(shared, me, with->fence());
        if (!with->release()) {
            return false;
        }
    }
    return true;
}

/* A process: waits for its order, takes part, says that it is done; until it is killed. */
void live(void *argument, size_t me)
{
    const inheritance *born = static_cast<const inheritance *>(argument);
    board *shared = born->shared;
    token floor(born->url, born->keys[FLOOR]);
    least bare(born->url, born->keys[LEAST], me, bench::least_scripts());
    least needed(born->url, born->keys[NEEDED], me, bench::needed_scripts());
    ours own(born->url, born->keys[OURS]);
    contender *with[KINDS] = {&floor, &bare, &needed, &own};
    for (;;) {
        while (sem_wait(&shared->go[me]) != 0) {
        }
        contender *now = with[shared->kind];
        if (!take_part(shared, me, now) &&
            __atomic_exchange_n(&shared->failed, 1, __ATOMIC_SEQ_CST) == 0) {
            snprintf(shared->failure, sizeof shared->failure, "%s", now->why().c_str());
            __atomic_store_n(&shared->failed, 2, __ATOMIC_SEQ_CST);
        }
        shared->commands[me] = own.commands();
        sem_post(&shared->done);
    }
}

/* Everybody is done. False: `failure` says why. */
bool wait_for(board *shared, const bench::children &workers, size_t count)
{
    double limit = bench::now_seconds() + HANG_SECONDS + static_cast<double>(shared->hold_ns) / 1e9;
    for (size_t i = 0; i < count && failure.empty();) {
        timespec until = {};
        clock_gettime(CLOCK_REALTIME, &until); /* the only clock that sem_timedwait knows */
        until.tv_nsec += 100000000;
        until.tv_sec += until.tv_nsec / 1000000000;
        until.tv_nsec %= 1000000000;
        if (sem_timedwait(&shared->done, &until) == 0) {
            i++;
        }
        if (bench::interrupted != 0) {
            failure = "interrupted";
        } else if (__atomic_load_n(&shared->failed, __ATOMIC_SEQ_CST) == 2) {
            failure = shared->failure;
        } else if (workers.ended()) {
            failure = "one of the processes has died";
        } else if (bench::now_seconds() > limit) {
            failure = "the processes wait for ever";
        }
    }
    return failure.empty();
}

/* ---------------------------------------------------------------------------------- a scenario */

/* How many processes, holding how long. */
struct plan {
    size_t processes;
    int64_t hold_ms;
    double share;           /* of the time that there is          */
    double batch_seconds;
};

const plan PLANS[] = {
    {2, 0, 0.15, 0.1}, {8, 0, 0.15, 0.15}, {32, 0, 0.15, 0.25}, {128, 0, 0.1, 0.5},
    {256, 0, 0.15, 1}, {2, 20, 0.1, 0.5},  {8, 20, 0.1, 0.5},   {32, 20, 0.1, 0.5},
};

/* What was measured of one contender; one entry for each round. */
struct measured {
    std::vector<double> middle;     /* the median gap, in us                */
    std::vector<double> late;       /* its 99th percentile                  */
    std::vector<double> handoffs;   /* a second                             */
    std::vector<uint64_t> served;   /* one entry for each process           */
};

struct scenario : plan {
    explicit scenario(const plan &what) : plan(what) {}

    measured of[KINDS];
    uint64_t asked = 0;     /* commands that the server was sent by ours    */
    uint64_t said = 0;      /* the same, as dlock_stats has it              */
    uint64_t entered = 0;   /* acquisitions of ours                         */
};

struct measuring {
    const inheritance *born;
    redisContext *context;
    const bench::children *workers;
    bench::progress *progress;
    uint64_t overlaps;
    uint64_t lost_updates;
    uint64_t old_fences;
};

template <typename number> uint64_t sum(const number *values)
{
    uint64_t all = 0;
    for (size_t i = 0; i < PROCESSES_MOST; i++) {
        all += values[i];
    }
    return all;
}

/* One batch with one contender. False: `failure` says why. */
bool run_batch(const measuring &with, const scenario &now, int kind)
{
    board *shared = with.born->shared;
    shared->kind = kind;
    shared->hold_ns = now.hold_ms * 1000000;
    shared->skipped = now.hold_ms > 0 ? 2 : 3 * now.processes;
    shared->entries = 0;
    shared->fence = 0;
    shared->last = PROCESSES_MOST;
    shared->first_at = 0;
    shared->last_at = 0;
    shared->handoffs = 0;
    shared->gaps = 0;
    shared->stop = 0;
    double leading =
        static_cast<double>(shared->skipped * static_cast<uint64_t>(now.hold_ms)) / 1e3;
    shared->ends_at = bench::now_ns() + static_cast<int64_t>((now.batch_seconds + leading) * 1e9);
    if (kind == FLOOR) {
        freeReplyObject(redisCommand(with.context, "LPUSH %s t", with.born->keys[FLOOR].c_str()));
    }
    for (size_t i = 0; i < now.processes; i++) {
        sem_post(&shared->go[i]);
    }
    bool good = wait_for(shared, *with.workers, now.processes);
    if (kind == FLOOR) {
        freeReplyObject(redisCommand(with.context, "DEL %s", with.born->keys[FLOOR].c_str()));
    }
    return good;
}

/* One batch, and what came of it. */
bool measure(measuring *with, scenario *now, int kind)
{
    board *shared = with->born->shared;
    uint64_t entered = sum(shared->entered);
    uint64_t said = sum(shared->commands);
    uint64_t served[PROCESSES_MOST];
    memcpy(served, shared->served, sizeof served);
    uint64_t sent = kind == OURS ? bench::sent_to(with->context).commands : 0;
    if (!run_batch(*with, *now, kind)) {
        return false;
    }
    entered = sum(shared->entered) - entered;
    with->lost_updates += entered - shared->entries;
    with->overlaps = shared->overlaps;
    with->old_fences = shared->old_fences;
    if (kind == OURS) {
        now->asked += bench::sent_to(with->context).commands - sent;
        now->said += sum(shared->commands) - said;
        now->entered += entered;
    }
    std::vector<double> gaps;
    for (size_t i = 0; i < shared->gaps; i++) {
        gaps.push_back(static_cast<double>(shared->gap[i]) / 1e3);
    }
    measured *of = &now->of[kind];
    of->served.resize(now->processes);
    for (size_t i = 0; i < now->processes; i++) {
        of->served[i] += shared->served[i] - served[i];
    }
    double seconds = static_cast<double>(shared->last_at - shared->first_at) / 1e9;
    of->middle.push_back(bench::median(gaps));
    of->late.push_back(bench::quantile(gaps, 0.99));
    of->handoffs.push_back(seconds > 0 ? static_cast<double>(shared->handoffs) / seconds : 0);
    return true;
}

/* Rounds until the scenario's time is over; in each all contenders, and another one first. */
bool run_scenario(measuring *with, scenario *now, double seconds)
{
    std::string title = std::to_string(now->processes) + " processes, holding " +
                        (now->hold_ms > 0 ? std::to_string(now->hold_ms) + " ms" : "nothing up");
    scenario warm_up(*now); /* connections, caches, and the first asks, which have no inbox yet */
    warm_up.hold_ms = 0;
    warm_up.batch_seconds = 0.05;
    double start = bench::now_seconds();
    for (int kind = 0; kind < KINDS; kind++) {
        if (!run_batch(*with, warm_up, kind)) {
            return false;
        }
    }
    for (int round = 0; round < ROUNDS_LEAST || bench::now_seconds() - start < seconds; round++) {
        for (int i = 0; i < KINDS; i++) {
            with->progress->show(title.c_str());
            if (!measure(with, now, (round + i) % KINDS)) {
                return false;
            }
        }
    }
    return true;
}

/* ------------------------------------------------------------------------------------ the table */

/* "<= 1.50 met" */
std::string verdict(double value, double target, const char *format, bool *good)
{
    bool met = value <= target;
    *good = *good && met;
    return "<= " + bench::number(format, target) + (met ? " met" : " MISSED");
}

void print_gap(const std::string &title, const measured &base, const measured &other)
{
    bench::ratio ratio = bench::ratio_of(other.middle, base.middle);
    printf("%-26s %8.1f %8.1f %8.1f %8.1f  %-22s %.2f\n", title.c_str(), bench::median(base.middle),
           bench::median(base.late), bench::median(other.middle), bench::median(other.late),
           ratio.text.c_str(), bench::ratio_of(other.late, base.late).middle);
}

std::string title_of(const scenario &each)
{
    return std::to_string(each.processes) + " processes, held " + std::to_string(each.hold_ms) +
           " ms";
}

double spread(const std::vector<uint64_t> &served)
{
    uint64_t most = *std::max_element(served.begin(), served.end());
    uint64_t least = *std::min_element(served.begin(), served.end());
    return least > 0 ? static_cast<double>(most) / static_cast<double>(least) : INFINITY;
}

/* How often each process was served in one batch. Who is first and last in line when a batch begins
 * and ends is chance, and makes a difference of one. */
double served_each(const scenario &each)
{
    const measured &of = each.of[OURS];
    uint64_t all = 0;
    for (uint64_t one : of.served) {
        all += one;
    }
    return static_cast<double>(all) / static_cast<double>(of.served.size() * of.middle.size());
}

void print_gaps(const std::vector<scenario> &scenarios)
{
    const char *heading = "%-26s %17s %17s  %-22s %s\n";
    putchar('\n');
    printf(heading, "gap, us", "the bare token", "dlock", "ratio of the medians", "ratio");
    printf("%-26s %8s %8s %8s %8s  %-22s %s\n", "", "median", "99 %", "median", "99 %",
           "median (least .. most)", "99 %");
    for (const scenario &each : scenarios) {
        print_gap(title_of(each), each.of[FLOOR], each.of[OURS]);
    }
    for (int kind : {LEAST, NEEDED}) {
        putchar('\n');
        printf(heading, "gap, us", "the bare token",
               kind == LEAST ? "the least script" : "needed commands", "ratio of the medians",
               "ratio");
        for (const scenario &each : scenarios) {
            print_gap(title_of(each), each.of[FLOOR], each.of[kind]);
        }
    }
}

/* Only where nothing was held up: else there are too few to say more than the gap says. */
bool print_rates(const std::vector<scenario> &scenarios)
{
    bool good = true;
    printf("\n%-26s %-18s  %-30s  %s\n", "", "hand-offs a second", "commands per acquisition",
           "most / least served");
    printf("%-26s %7s %10s  %7s %7s %-14s  %7s %7s %s\n", "", "token", "dlock", "INFO", "_stats",
           "target", "token", "dlock", "target");
    for (const scenario &each : scenarios) {
        if (each.hold_ms > 0) {
            continue;
        }
        double rate = bench::median(each.of[OURS].handoffs);
        double asked = static_cast<double>(each.asked) / static_cast<double>(each.entered);
        double said = static_cast<double>(each.said) / static_cast<double>(each.entered);
        double unfair = spread(each.of[OURS].served);
        std::string frugal = verdict(std::max(asked, said), 3.2, "%.1f", &good);
        std::string fair = "too few to say";
        if (served_each(each) >= SERVED_LEAST && each.of[OURS].middle.size() >= ROUNDS_ENOUGH) {
            fair = verdict(unfair, 1.05, "%.2f", &good);
        }
        printf("%-26s %7.0f %10.0f  %7.2f %7.2f %-14s  %7.3f %7.3f %s\n", title_of(each).c_str(),
               bench::median(each.of[FLOOR].handoffs), rate, asked, said, frugal.c_str(),
               spread(each.of[FLOOR].served), unfair, fair.c_str());
    }
    return good;
}

bool print_violations(const measuring &with)
{
    bool good = with.overlaps == 0 && with.lost_updates == 0 && with.old_fences == 0;
    printf("\nexclusion  two inside at once: %llu, lost updates: %llu, fences that did not grow: "
           "%llu%s\n",
           static_cast<unsigned long long>(with.overlaps),
           static_cast<unsigned long long>(with.lost_updates),
           static_cast<unsigned long long>(with.old_fences), good ? "" : "  BROKEN");
    return good;
}

/* ---------------------------------------------------------------------------------- the program */

/* Measures and prints. The exit status. */
int answer(const bench::settings &wanted, const bench::server &server, redisContext *context,
           const inheritance &born, const bench::children &workers)
{
    std::vector<scenario> scenarios(std::begin(PLANS), std::end(PLANS));
    bench::progress progress(wanted.seconds);
    measuring with = {&born, context, &workers, &progress, 0, 0, 0};
    bench::bystanders others;
    auto used = [&] { return server.processor_seconds() + workers.processor_seconds(); };
    others.begin(used());
    for (scenario &each : scenarios) {
        if (failure.empty()) {
            run_scenario(&with, &each, each.share * wanted.seconds);
        }
    }
    double share = others.share(used());
    progress.clear();
    for (const std::string &key : born.keys) {
        freeReplyObject(redisCommand(context, "DEL %s {%s}:fence {%s}:queue", key.c_str(),
                                     key.c_str(), key.c_str()));
    }
    if (!failure.empty()) {
        fprintf(stderr, "%s\n", failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    print_gaps(scenarios);
    bool good = print_rates(scenarios);
    bool excludes = print_violations(with);
    if (wanted.url == nullptr && share > 0.1) {
        printf("OTHER PROGRAMS used %.0f %% of one processor meanwhile: run it again alone\n",
               100 * share);
    }
    return excludes && (good || !wanted.check) ? 0 : 1;
}

/* The processes are forked while this one has neither a connection nor a factory. */
int run(const bench::settings &wanted, const bench::server &server, board *shared)
{
    inheritance born = {};
    born.url = wanted.url != nullptr ? wanted.url : server.url().c_str();
    born.shared = shared;
    const std::string prefix = "dlock:bench:" + std::to_string(std::random_device()()) + ":";
    born.keys[FLOOR] = prefix + "token";
    born.keys[LEAST] = prefix + "least";
    born.keys[NEEDED] = prefix + "needed";
    born.keys[OURS] = prefix + "lock";
    sem_init(&shared->done, 1, 0);
    bench::children workers;
    for (size_t i = 0; i < PROCESSES_MOST; i++) {
        sem_init(&shared->go[i], 1, 0);
        if (!workers.start(live, &born)) {
            fprintf(stderr, "fork: %s\n", strerror(errno));
            return 1;
        }
    }
    redisContext *context = bench::connect_url(born.url, &failure);
    if (context == nullptr) {
        fprintf(stderr, "%s\n", failure.c_str());
        return 1;
    }
    timeval limit = {5, 0};
    redisSetTimeout(context, limit);
    bench::show_facts(wanted, context, "nothing is pinned");
    int status = answer(wanted, server, context, born, workers);
    redisFree(context);
    return status;
}

}  // namespace

int main(int argc, char **argv)
{
    bench::settings wanted;
    wanted.seconds = 60;
    int status = 1;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    bench::catch_signals();
    bench::server server;
    bench::shared_memory<board> shared;
    if (shared.get() == nullptr || (wanted.url == nullptr && !server.start(wanted.tcp))) {
        fprintf(stderr, "%s\n", shared.get() == nullptr ? "no memory" : server.error().c_str());
        return 1;
    }
    return run(wanted, server, shared.get());
}
