/* What does it cost that replicas confirm each lock, under Sentinel and in a cluster?
 *
 * The contenders are dlock with no option, dlock with ?replicas=0, and Redisson with its defaults.
 * Under Sentinel, dlock also runs with the master's plain URL. They use the same servers and take
 * turns in short batches, so a disturbance hits all alike. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "dead_replica.h"
#include "peers/team.h"

namespace {

using bench::layout;
using bench::replicated;
using bench::server_costs;

constexpr int ROUNDS = 8;
constexpr int DEAD_ROUNDS = 2;
constexpr int ADDED_PERCENT_MOST = 10;

const char USAGE[] =
    "usage: replicas [--seconds N] [--only LOAD] [--redisson] [--check]\n"
    "What does it cost that replicas confirm each lock, under Sentinel and in a\n"
    "cluster? Run it from the root of the repository.\n"
    "  --seconds N  the time for each contender in each row (default 2)\n"
    "  --only LOAD  measure only one of these loads:\n"
    "                 alone    one client\n"
    "                 hot      8 processes on one key\n"
    "                 threads  64 threads on one client, each with its own key\n"
    "                 bare     one client, and a master without replicas\n"
    "                 dead     500 clients beside a dead replica\n"
    "  --redisson   measure Redisson too; make bench-replicas builds its worker\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --help       this text\n"
    "It always starts its own servers, on loopback TCP. With --url it measures nothing.\n";

const char WITHOUT_RULE[] = "?replicas=0";
const char DEAD[] = "dead";

/* The least ratios of the default's rate to the other contenders' rates. 0 is no target. */
struct targets {
    double to_zero;
    double to_redisson;
};

struct load {
    const char *name;
    int replicas;
    size_t processes;
    const char *dlock;      /* the LIBRARY of the workers' orders */
    const char *redisson;   /* NULL: it takes no part */
    targets distant;
    targets loopback;
};

const load LOADS[] = {{"alone", 1, 1, "dlock", "redisson", {}, {}},
                      {"hot", 1, 8, "dlock", "redisson-fair", {0, 2}, {}},
                      {"threads", 1, 1, "dlock-threads", "redisson-threads", {0.5, 0}, {0.85, 0}},
                      {"bare", 0, 1, "dlock", nullptr, {0.95, 0}, {0.95, 0}}};

bench::settings wanted;
bool missed;

bool is_chosen(const char *name)
{
    return wanted.only.empty() || wanted.only == name;
}

const char *verdict(bool is_met)
{
    missed = missed || !is_met;
    return is_met ? "met" : "MISSED";
}

const char *name_of(const layout &where)
{
    return where.is_cluster ? "cluster" : "Sentinel";
}

/* ---------------------------------------------------------------------------------------- rates */

struct contender {
    peers::team *workers;
    const char *library;
    series rates;   /* acquisitions a second, one entry for each round */
};

/* The first tenth does not count, because the queue forms and the threads start in it. */
bool run_batch(contender *who, size_t processes, double seconds)
{
    const int64_t from = bench::now_ns() + static_cast<int64_t>(seconds * 1e8);
    const int64_t until = from + static_cast<int64_t>(seconds * 1e9);
    std::vector<peers::turn> turns;
    std::string said;
    who->workers->tell(std::string(who->library) + " 0 " + std::to_string(until) + "\n", processes);
    if (!who->workers->hear(processes, &turns, &said)) {
        failure = std::string(who->library) + ": " + said;
        return false;
    }
    if (processes > 1 && peers::sort_and_count_overlaps(&turns) > 0) {
        failure = std::string(who->library) + ": two processes held the lock at once";
        return false;
    }

    auto counts = [&](const peers::turn &each) {
        return each.acquired >= from && each.acquired < until;
    };
    who->rates.push_back(static_cast<double>(std::count_if(turns.begin(), turns.end(), counts)) /
                         seconds);
    return true;
}

/* In a further round before the others, the workers connect. */
bool run_rounds(std::vector<contender> *all, size_t processes)
{
    for (size_t round = 0; round <= ROUNDS; round++) {
        for (size_t turn = 0; turn < all->size(); turn++) {
            contender &who = (*all)[(round + turn) % all->size()];
            if (!run_batch(&who, processes, wanted.seconds / ROUNDS)) {
                return false;
            }
            if (round == 0) {
                who.rates.clear();
            }
        }
    }
    return true;
}

void print_ratio(const char *against, const series &ours, const series &theirs, double target)
{
    const bench::ratio ratio = bench::ratio_of(ours, theirs);
    printf("    %-16s %9.0f  %s", against, bench::median(theirs), ratio.text.c_str());
    if (target > 0) {
        printf("  >= %.2f %s", target, verdict(ratio.middle >= target));
    }
    printf("\n");
}

/* The processes of all contenders, connected to one set-up. */
class workers {
public:
    workers(const std::string &url, const std::string &plain_url, size_t size)
        : by_default_({OURS, url}, size), with_zero_({OURS, url + WITHOUT_RULE}, size),
          plain_({OURS, plain_url}, size), java_({"sh", "bench/peers/java.sh", url}, size),
          has_plain_(!plain_url.empty())
    {
    }

    bool measure(const load &what, const targets &least)
    {
        std::vector<contender> all = {{&by_default_, what.dlock, {}},
                                      {&with_zero_, what.dlock, {}}};
        if (has_plain_) {
            all.push_back({&plain_, what.dlock, {}});
        }
        const bool has_redisson = wanted.redisson && what.redisson != nullptr;
        if (has_redisson) {
            all.push_back({&java_, what.redisson, {}});
        }
        auto starts = [](const contender &who) { return who.workers->start(); };
        if (!std::all_of(all.begin(), all.end(), starts)) {
            failure = std::string("cannot start the processes: ") + strerror(errno);
            return false;
        }
        if (!run_rounds(&all, what.processes)) {
            return false;
        }

        printf("  %-18s %9.0f\n", what.name, bench::median(all[0].rates));
        print_ratio(WITHOUT_RULE, all[0].rates, all[1].rates, least.to_zero);
        if (has_plain_) {
            print_ratio("a plain URL", all[0].rates, all[2].rates, 0);
        }
        if (has_redisson) {
            print_ratio(what.redisson, all[0].rates, all.back().rates, least.to_redisson);
        }
        fflush(stdout);
        return true;
    }

private:
    static constexpr const char *OURS = "build/release/bench/peers/ours";

    peers::team by_default_;
    peers::team with_zero_;
    peers::team plain_;
    peers::team java_;
    bool has_plain_;
};

bool print_heading(const layout &where, const replicated &servers)
{
    static bool has_shown_facts;
    redisContext *master = bench::connect_url(servers.master_url().c_str(), &failure);
    if (master == nullptr) {
        return false;
    }
    if (!has_shown_facts) {
        bench::show_facts(wanted, master, "nothing is pinned");
        printf("rates    acquisitions a second, first with no option; then each rival, and the\n"
               "         ratio of the first rate to the rival's: median (least .. most)\n");
        has_shown_facts = true;
    }

    const series trips = peers::ping_until(master, bench::now_ns() + 100000000);
    printf("\n%s %s, %s: a PING takes %.2f ms\n", name_of(where),
           where.replicas > 0 ? "with one replica" : "without replicas",
           where.is_distant ? "1 ms away" : "on loopback", bench::median(trips));
    redisFree(master);
    return true;
}

bool measure_rates(const layout &where)
{
    std::vector<load> loads;
    size_t processes = 0;
    for (const load &what : LOADS) {
        if (is_chosen(what.name) && what.replicas == where.replicas) {
            loads.push_back(what);
            processes = std::max(processes, what.processes);
        }
    }
    if (loads.empty()) {
        return true;
    }

    replicated servers;
    if (!servers.open(where) || !print_heading(where, servers)) {
        return false;
    }
    workers all(servers.url(), where.is_cluster ? "" : servers.master_url(), processes);
    return std::all_of(loads.begin(), loads.end(), [&](const load &what) {
        return all.measure(what, where.is_distant ? what.distant : what.loopback);
    });
}

/* ------------------------------------------------------------------------------- a dead replica */

void print_cost(const char *server, const series &by_default, const series &with_zero)
{
    const double added = bench::median(by_default) - bench::median(with_zero);
    printf("    %-16s %7.1f %% of a core, %.1f %% with %s: adds %.1f %%  < %d %s\n", server,
           bench::median(by_default), bench::median(with_zero), WITHOUT_RULE, added,
           ADDED_PERCENT_MOST, verdict(added < ADDED_PERCENT_MOST));
}

/* Only on loopback, because distance does not change the servers' work. */
bool measure_dead_replica(bool is_cluster)
{
    const layout where = {is_cluster, false, 1};
    replicated servers;
    if (!servers.open(where) || !print_heading(where, servers)) {
        return false;
    }
    servers.kill_replica();

    server_costs by_default;
    server_costs with_zero;
    for (int round = 0; round < DEAD_ROUNDS; round++) {
        if (!measure_costs(&servers, servers.url(), wanted.seconds, &by_default) ||
            !measure_costs(&servers, servers.url() + WITHOUT_RULE, wanted.seconds, &with_zero)) {
            return false;
        }
    }

    printf("  %-18s %9.0f\n", DEAD, bench::median(by_default.pairs));
    print_ratio(WITHOUT_RULE, by_default.pairs, with_zero.pairs, 0);
    print_cost("the master", by_default.master, with_zero.master);
    print_cost(is_cluster ? "another master" : "a sentinel", by_default.elector, with_zero.elector);
    fflush(stdout);
    return true;
}

/* ---------------------------------------------------------------------------------- the program */

bool measure_setup(bool is_cluster)
{
    return measure_rates({is_cluster, true, 1}) && measure_rates({is_cluster, false, 1}) &&
           measure_rates({is_cluster, true, 0}) && measure_rates({is_cluster, false, 0}) &&
           (!is_chosen(DEAD) || measure_dead_replica(is_cluster));
}

bool has_chosen_a_load()
{
    auto matches = [](const load &what) { return is_chosen(what.name); };
    return is_chosen(DEAD) || std::any_of(std::begin(LOADS), std::end(LOADS), matches);
}

}  // namespace

int main(int argc, char **argv)
{
    wanted.seconds = 2;
    wanted.has_loads = true;
    int status = 1;
    if (!bench::read_settings(argc, argv, USAGE, &wanted, &status)) {
        return status;
    }
    if (!has_chosen_a_load()) {
        fputs(USAGE, stderr);
        return 2;
    }
    if (wanted.url != nullptr) {
        puts("not measured with --url: this benchmark must start and stop its own servers");
        return 0;
    }

    wanted.tcp = true;
    bench::catch_signals();
    if (!measure_setup(false) || !measure_setup(true)) {
        fprintf(stderr, "%s\n", bench::interrupted != 0 ? "interrupted" : failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    return missed && wanted.check ? 1 : 0;
}
