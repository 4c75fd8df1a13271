/* What does a lock cost on this machine, and what do the alternatives cost?
 *
 * Processes take one lock again and again: each acquires, holds it for a moment, releases, and asks
 * again at once. Each library waits as it does by itself, but for as long as it takes. They take
 * turns in short batches, so that a machine whose speed drifts slows all alike.
 *
 * A gap begins when a client releases the lock and ends when another one has acquired it. If it was
 * taken back meanwhile by who released it, the gap goes on: others wanted it, and did not get it.
 * The end of a batch ends every gap, because nobody asks again then.
 *
 * For each language there is one small program. On stdin it is told
 *
 *     LIBRARY HOLD_MS UNTIL
 *
 * and takes turns until that instant, in ns of CLOCK_MONOTONIC, which all processes share. Then it
 * says on stdout when: ACQUIRED RELEASED for each turn, one a line, and at last "done VERSION", or
 * "failed WHY". The last turn is the one that found the time to be over: nothing is held up in it.
 */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "report.h"

#include <functional>
#include <iterator>

#include <poll.h>

namespace {

enum {
    PROCESSES_MOST = 32,
    ROUNDS = 5,
    HANG_SECONDS = 60   /* who has not answered by then never will */
};

const char USAGE[] = "usage: peers [--seconds N] [--json FILE] [--svg FILE]\n"
                     "What does a lock cost on this machine, with dlock and with other libraries?\n"
                     "  --seconds N  measure for about so long (20 or more, default 240)\n"
                     "  --json FILE  keep the figures for programs\n"
                     "  --svg FILE   draw gaps and hand-offs against the number of processes\n"
                     "  --help       this text\n";

const peers::scenario SCENARIOS[] = {{1, 0}, {2, 0}, {8, 0}, {32, 0}, {2, 20}, {8, 20}, {32, 20}};

std::string failure;

/* ------------------------------------------------------------------------------ the processes */

struct turn {
    int64_t acquired;
    int64_t released;
    size_t who;
};

/* The processes of one program. */
class team {
public:
    explicit team(const std::vector<std::string> &words) : words_(words) {}
    ~team()
    {
        for (const worker &each : workers_) {
            close(each.orders);
            close(each.answers);
        }
    }
    team(const team &) = delete;
    team &operator=(const team &) = delete;

    bool start()
    {
        while (workers_.size() < PROCESSES_MOST) {
            int in[2];
            int out[2];
            if (bench::interrupted != 0 || pipe2(in, O_CLOEXEC) != 0 ||
                pipe2(out, O_CLOEXEC) != 0) {
                return false;
            }
            birth born = {&words_, in[0], out[1]};
            workers_.push_back({in[1], out[0], ""});
            bool started = processes_.start(become, &born);
            close(in[0]);
            close(out[1]);
            if (!started) {
                return false;
            }
        }
        return true;
    }

    /* The first ones are told that. */
    void tell(const std::string &order, size_t count)
    {
        for (size_t i = 0; i < count; i++) {
            workers_[i].said.clear();
            if (write(workers_[i].orders, order.c_str(), order.size()) < 0) {
                continue; /* it has ended, and perhaps said why */
            }
        }
    }

    /* Waits until the first ones are done, and adds the turns that they took. False: *said says
     * why; else it is the library's version. */
    bool hear(size_t count, std::vector<turn> *turns, std::string *said)
    {
        bool good = true;
        for (size_t i = 0; i < count; i++) {
            if (!hear(&workers_[i])) {
                *said = "its program has ended, or does not answer";
                return false;
            }
            const char *at = workers_[i].said.c_str();
            for (char *end = nullptr; isdigit(static_cast<unsigned char>(*at)); at = end + 1) {
                int64_t acquired = strtoll(at, &end, 10);
                turns->push_back({acquired, strtoll(end, &end, 10), i});
            }
            if (good) {
                *said = strchr(at, ' ') + 1;
                said->pop_back();
                good = strncmp(at, "done ", 5) == 0;
            }
        }
        return good;
    }

    double processor_seconds() const { return processes_.processor_seconds(); }

private:
    struct worker {
        int orders;
        int answers;
        std::string said;
    };
    struct birth {
        const std::vector<std::string> *words;
        int in;
        int out;
    };

    static void become(void *argument, size_t)
    {
        const birth *born = static_cast<const birth *>(argument);
        dup2(born->in, STDIN_FILENO);
        dup2(born->out, STDOUT_FILENO);
        bench::execute(*born->words);
        printf("failed %s: %s\n", (*born->words)[0].c_str(), strerror(errno));
        fflush(stdout);
    }

    static bool has_ended(const std::string &said)
    {
        size_t line = said.size() < 2 ? std::string::npos : said.rfind('\n', said.size() - 2);
        line = line == std::string::npos ? 0 : line + 1;
        return !said.empty() && said.back() == '\n' &&
               (said.compare(line, 5, "done ") == 0 || said.compare(line, 7, "failed ") == 0);
    }

    /* Until its last line is there. */
    static bool hear(worker *from)
    {
        static char bytes[1 << 16];
        double limit = bench::now_seconds() + HANG_SECONDS;
        while (!has_ended(from->said)) {
            pollfd what = {from->answers, POLLIN, 0};
            if (bench::interrupted != 0 || bench::now_seconds() > limit) {
                return false;
            }
            if (poll(&what, 1, 100) <= 0) {
                continue;
            }
            ssize_t count = read(from->answers, bytes, sizeof bytes);
            if (count <= 0) {
                return false;
            }
            from->said.append(bytes, static_cast<size_t>(count));
        }
        return true;
    }

    std::vector<std::string> words_;
    std::vector<worker> workers_;
    bench::children processes_;
};

/* ------------------------------------------------------------------------------ the libraries */

struct library {
    const char *name;
    team *program;
    const char *sends;   /* besides what bench::sent_to counts, and no script of its own calls it */
};

/* One batch. */
struct batch {
    int64_t from;   /* what is before is not counted: the line forms */
    int64_t until;
    std::vector<turn> turns;
    uint64_t commands;

    bool counts(int64_t at) const { return at >= from && at < until; }
};

/* The gaps, in ms, and how often the lock went to another client. */
double hand_offs(const batch &now, std::vector<double> *gaps)
{
    double count = 0;
    int64_t free_since = 0; /* when the one who has it, or had it last, gave it back first */
    for (size_t i = 0; i < now.turns.size(); i++) {
        const turn &each = now.turns[i];
        if (i > 0 && each.who == now.turns[i - 1].who) {
            continue;
        }
        if (i > 0 && free_since < now.until && each.acquired >= now.from) {
            gaps->push_back(static_cast<double>(each.acquired - free_since) / 1e6);
        }
        count += i > 0 && now.counts(each.acquired) ? 1 : 0;
        free_since = each.released;
    }
    return count;
}

/* What came of a batch is added to what is known. */
void evaluate(const batch &now, const peers::scenario &in, peers::measured *of)
{
    double seconds = static_cast<double>(now.until - now.from) / 1e9;
    std::vector<double> pairs;
    double acquisitions = 0;
    of->served.resize(in.processes);
    for (size_t i = 0; i < now.turns.size(); i++) {
        const turn &each = now.turns[i];
        if (now.counts(each.acquired)) {
            acquisitions++;
            of->served[each.who] += 1 / seconds / ROUNDS;
            if (i > 0) {
                pairs.push_back(static_cast<double>(each.acquired - now.turns[i - 1].acquired) /
                                1e3);
            }
        }
    }
    std::vector<double> gaps;
    of->commands += static_cast<double>(now.commands) / std::max(1.0, acquisitions) / ROUNDS;
    of->handoffs.push_back(hand_offs(now, &gaps) / seconds);
    of->acquisitions.push_back(acquisitions / seconds);
    of->gaps_ms.insert(of->gaps_ms.end(), gaps.begin(), gaps.end());
    if (!gaps.empty()) {
        of->gap_ms.push_back(bench::median(gaps));
    }
    if (!pairs.empty()) {
        of->pairs_us.push_back(bench::median(pairs));
    }
}

/* ------------------------------------------------------------------------------ the measuring */

struct measuring {
    redisContext *context;
    bench::progress *progress;
    double batch_seconds;
    uint64_t overlaps;
};

void sleep_until(int64_t at)
{
    while (bench::interrupted == 0 && bench::now_ns() < at) {
        bench::pause_ms(static_cast<long>((at - bench::now_ns()) / 1000000 + 1));
    }
}

/* One batch of one library. False: *said says why; else it is the library's version. */
bool run_batch(redisContext *context, const library &with, const peers::scenario &in,
               double seconds, batch *now, std::string *said)
{
    now->from = bench::now_ns() + static_cast<int64_t>(seconds * 1e8);
    now->until = now->from + static_cast<int64_t>(seconds * 1e9);
    with.program->tell(std::string(with.name) + " " + std::to_string(in.hold_ms) + " " +
                           std::to_string(now->until) + "\n",
                       in.processes);
    sleep_until(now->from);
    uint64_t sent = bench::sent_to(context, with.sends).commands;
    sleep_until(now->until);
    now->commands = bench::sent_to(context, with.sends).commands - sent;
    bool good = with.program->hear(in.processes, &now->turns, said);
    std::sort(now->turns.begin(), now->turns.end(),
              [](const turn &one, const turn &other) { return one.acquired < other.acquired; });
    return good;
}

bool measure(measuring *with, const library &whose, const peers::scenario &in, peers::measured *of)
{
    batch now = batch();
    /* alone everybody is quick, and even */
    double seconds = in.processes > 1 ? with->batch_seconds : with->batch_seconds / 4;
    std::string said;
    if (!run_batch(with->context, whose, in, seconds, &now, &said)) {
        failure = std::string(whose.name) + ": " + said;
        return false;
    }
    for (size_t i = 1; i < now.turns.size(); i++) {
        with->overlaps += now.turns[i].acquired < now.turns[i - 1].released;
    }
    evaluate(now, in, of);
    return true;
}

/* Everybody connects. Who cannot take part is left out, and it is said why. False: dlock is. */
bool warm_up(redisContext *context, std::vector<library> *libraries, peers::results *found)
{
    const peers::scenario all = {PROCESSES_MOST, 0};
    std::vector<library> ready;
    for (const library &each : *libraries) {
        batch now = batch();
        std::string said;
        bool good = run_batch(context, each, all, 0.01, &now, &said);
        if (bench::interrupted != 0) {
            return false;
        }
        printf("%-8s %s %s\n", good ? "library" : "LEFT OUT", each.name, said.c_str());
        fflush(stdout);
        if (good) {
            ready.push_back(each);
            found->contestants.push_back(
                {each.name, said, std::vector<peers::measured>(found->scenarios.size())});
        }
    }
    *libraries = ready;
    return !ready.empty() && ready.front().name == std::string("dlock");
}

/* In each round every library in every scenario, and another library first. */
bool run_rounds(measuring *with, const std::vector<library> &libraries, peers::results *found)
{
    for (size_t round = 0; round < ROUNDS; round++) {
        for (size_t i = 0; i < found->scenarios.size(); i++) {
            for (size_t turn = 0; turn < libraries.size(); turn++) {
                size_t which = (round + turn) % libraries.size();
                with->progress->show((std::string(libraries[which].name) + ", " +
                                      std::to_string(found->scenarios[i].processes) + " processes")
                                         .c_str());
                if (!measure(with, libraries[which], found->scenarios[i],
                             &found->contestants[which].of[i])) {
                    return false;
                }
            }
        }
    }
    return true;
}

/* -------------------------------------------------------------------------------- the program */

struct wishes {
    double seconds = 240;
    std::string json;
    std::string svg;
};

/* False: the usage was wrong, or asked for; *status is the exit status. */
bool read_wishes(int argc, char **argv, wishes *wanted, int *status)
{
    static const option options[] = {{"help", no_argument, nullptr, 'h'},
                                     {"json", required_argument, nullptr, 'j'},
                                     {"svg", required_argument, nullptr, 'g'},
                                     {"seconds", required_argument, nullptr, 's'},
                                     {nullptr, 0, nullptr, 0}};
    bool good = true;
    for (int letter; good && (letter = getopt_long(argc, argv, "+:", options, nullptr)) != -1;) {
        if (letter == 'h') {
            fputs(USAGE, stdout);
            *status = 0;
            return false;
        } else if (letter == 'j') {
            wanted->json = optarg;
        } else if (letter == 'g') {
            wanted->svg = optarg;
        } else if (letter == 's') {
            char *end = nullptr;
            wanted->seconds = strtod(optarg, &end);
            good = *end == '\0' && wanted->seconds >= 20 && wanted->seconds < 1e6;
        } else {
            good = false;
        }
    }
    good = good && optind == argc;
    if (!good) {
        fputs(USAGE, stderr);
        *status = 2;
    }
    return good;
}

/* So that it is not found out after minutes. */
bool can_write(const std::string &path)
{
    FILE *file = path.empty() ? nullptr : fopen(path.c_str(), "we");
    if (file != nullptr) {
        fclose(file);
    } else if (!path.empty()) {
        fprintf(stderr, "%s: %s\n", path.c_str(), strerror(errno));
    }
    return path.empty() || file != nullptr;
}

/* What is measured is known. False: something could not be kept, or was no lock. */
bool report(const wishes &wanted, const measuring &with, const peers::results &found)
{
    peers::print(found);
    printf("\nexclusion  two inside at once: %llu%s\n",
           static_cast<unsigned long long>(with.overlaps), with.overlaps > 0 ? "  BROKEN" : "");
    bool good = with.overlaps == 0;
    if (!wanted.json.empty()) {
        FILE *file = fopen(wanted.json.c_str(), "we");
        good = file != nullptr && good;
        if (file != nullptr) {
            peers::json(file, found);
            fclose(file);
        }
    }
    return (wanted.svg.empty() || peers::draw(wanted.svg, found)) && good;
}

int run(const wishes &wanted, redisContext *context, const std::function<double()> &used,
        std::vector<library> *libraries)
{
    peers::results found = {
        bench::server_version(context), 0, {std::begin(SCENARIOS), std::end(SCENARIOS)}, {}};
    if (!warm_up(context, libraries, &found)) {
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    /* A sixth of the time goes by until the last ones who wait have noticed the end of a batch. */
    found.batch_seconds = wanted.seconds / 1.3 / ROUNDS / static_cast<double>(libraries->size()) /
                          (static_cast<double>(found.scenarios.size()) - 0.75);
    bench::progress progress(wanted.seconds);
    measuring with = {context, &progress, found.batch_seconds, 0};
    bench::bystanders others;
    others.begin(used());
    bool measured = run_rounds(&with, *libraries, &found);
    double share = others.share(used());
    progress.clear();
    if (!measured) {
        fprintf(stderr, "%s\n", bench::interrupted != 0 ? "interrupted" : failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    bool good = report(wanted, with, found);
    if (share > 0.1) {
        printf("OTHER PROGRAMS used %.0f %% of one processor meanwhile: run it again alone\n",
               100 * share);
    }
    return good ? 0 : 1;
}

}  // namespace

int main(int argc, char **argv)
{
    wishes wanted;
    int status = 0;
    if (!read_wishes(argc, argv, &wanted, &status)) {
        return status;
    }
    bench::catch_signals();
    bench::server server;
    if (!can_write(wanted.json) || !can_write(wanted.svg)) {
        return 1;
    }
    if (!server.start(true)) {
        fprintf(stderr, "%s\n", server.error().c_str());
        return 1;
    }
    const std::string port = server.url().substr(server.url().rfind(':') + 1);
    team own({"build/release/bench/peers/ours", port});
    team node({"node", "bench/peers/worker.js", port});
    team python({"/usr/bin/python3", "bench/peers/worker.py", port});
    team redis_plus_plus({"build/release/bench/peers/redis_plus_plus", port});
    team *const teams[] = {&own, &node, &python, &redis_plus_plus};
    for (team *each : teams) {
        if (!each->start()) {
            fprintf(stderr, "cannot start %d processes: %s\n", PROCESSES_MOST, strerror(errno));
            return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
        }
    }
    std::vector<library> libraries = {
        {"dlock", &own, ""},          {"redis-semaphore", &node, "set"},
        {"redlock", &node, ""},       {"redlock-universal", &node, "set"},
        {"redis-py", &python, "set"}, {"redis-plus-plus", &redis_plus_plus, "set"},
    };
    redisContext *context = server.connect();
    bench::settings facts;
    facts.tcp = true;
    bench::show_facts(facts, context, "nothing is pinned");
    auto used = [&] {
        double all = server.processor_seconds();
        for (const team *each : teams) {
            all += each->processor_seconds();
        }
        return all;
    };
    status = run(wanted, context, used, &libraries);
    redisFree(context);
    return status;
}
