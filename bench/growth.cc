/* Does a lock cost the same among 50 000 as among a few?
 *
 * All are in one factory that an event loop drives. First each has a key of its own, is held, and
 * renewed by the factory. Then all want one key, and whoever had it stands in line again.
 *
 * Ratios are to the fewest, and of processor time: other programs disturb it less than the time
 * that passes. Whoever has waited for 3 s needs a third command: so it is where 50 000 take turns.
 * The target applies only to rows with the same commands as the first.
 * Memory is what factory and server have taken for each lock; the handle is the program's. */

#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "support.h"

#include <malloc.h>
#include <poll.h>

namespace {

constexpr int EXPIRY_MS = 15000; /* renewed three times as often */
constexpr int HANG_SECONDS = 60;

const double MOST_RATIO = 1.5;

const char USAGE[] =
    "usage: growth [--seconds N] [--tcp | --url URL] [--check]\n"
    "Does a lock cost the same among 50 000 as among a few?\n"
    "  --seconds N  watch each number of locks for so long (default 5, in which each is renewed)\n"
    "  --tcp        the private server is reached by loopback TCP, not by its unix socket\n"
    "  --url URL    use this server instead of a private one\n"
    "  --check      exit status 1 if a target is missed\n"
    "  --help       this text\n";

std::string failure;

using bench::scene;

/* Of so many locks, for each renewal or turn. */
struct measured {
    double here = 0;       /* processor time of this process, us       */
    double server = 0;     /* the server's; 0 = not known              */
    double commands = 0;
    double rate = 0;       /* of them, a second                        */
    double memory = 0;     /* bytes that the factory took, a lock      */
    double remembers = 0;  /* the same, the server                     */
};

/* ------------------------------------------------------------------------------ many handles */

class many {
public:
    many(const scene &with, size_t count, uint64_t dlock_stats::*counted)
        : with_(with), locks_(count), counted_(counted)
    {
        dlock_config config = bench::settled();
        dlock_error error = dlock_error();
        config.on_event = [](const dlock_event *, void *) {}; /* as in a program with a log */
        config.alloc = take;
        config.free = give;
        config.user = this;
        factory_ = dlock_open(with.url, &config, &error);
        fd_ = factory_ != nullptr ? dlock_fd(factory_) : -1;
        if (fd_ < 0) {
            failure = std::string("dlock: ") + error.text;
        }
        at_first_ = taken_;
    }
    virtual ~many() { dlock_close(factory_); }
    many(const many &) = delete;
    many &operator=(const many &) = delete;

    /* False: `failure` says why. */
    bool measure(measured *found)
    {
        double kept = server_memory();
        if (!failure.empty() || !begin()) {
            return false;
        }
        double locks = static_cast<double>(locks_.size());
        found->memory = static_cast<double>(taken_ - at_first_) / locks;
        found->remembers = (server_memory() - kept) / locks;
        dlock_stats before = stats();
        double start = bench::now_seconds();
        double here = bench::processor_seconds_of(getpid());
        double server = bench::processor_seconds_of(with_.home->pid());
        while (failure.empty() && bench::now_seconds() - start < with_.wanted->seconds) {
            turn();
        }
        double passed = bench::now_seconds() - start;
        dlock_stats after = stats();
        double events = static_cast<double>(after.*counted_ - before.*counted_);
        if (failure.empty() && events == 0) {
            failure = "so short a time says nothing";
        }
        found->here = 1e6 * (bench::processor_seconds_of(getpid()) - here) / events;
        found->server = 1e6 * (bench::processor_seconds_of(with_.home->pid()) - server) / events;
        found->commands = static_cast<double>(after.commands - before.commands) / events;
        found->rate = events / passed;
        end();
        return failure.empty();
    }

protected:
    virtual bool begin() = 0;
    virtual void end() = 0;

    dlock_stats stats() const
    {
        dlock_stats now = dlock_stats();
        dlock_stats_get(factory_, &now);
        return now;
    }

    void turn()
    {
        pollfd what = {fd_, POLLIN, 0};
        poll(&what, 1, 200);
        dlock_process(factory_);
        with_.shown->show(std::to_string(locks_.size()).c_str());
        if (bench::interrupted != 0 && failure.empty()) {
            failure = "interrupted";
        }
    }

    /* Until that many calls have ended; `all` is the count of those that have. */
    bool wait_for(const uint64_t &all, uint64_t wanted)
    {
        uint64_t seen = all;
        double limit = bench::now_seconds() + HANG_SECONDS;
        while (failure.empty() && all < wanted) {
            turn();
            limit = all > seen ? bench::now_seconds() + HANG_SECONDS : limit;
            seen = all;
            if (bench::now_seconds() > limit) {
                failure = "the handles wait for ever";
            }
        }
        return failure.empty();
    }

    void fail(const dlock_lock *lock)
    {
        if (failure.empty()) {
            failure = std::string("dlock: ") + dlock_why(lock)->text;
        }
    }

    const scene &with_;
    dlock_factory *factory_ = nullptr;
    std::vector<dlock_lock> locks_;
    dlock_options options_ = dlock_options();

private:
    double server_memory() const
    {
        return strtod(bench::server_info(with_.context, "used_memory").c_str(), nullptr);
    }

    static void *take(size_t size, void *self)
    {
        void *memory = malloc(size);
        static_cast<many *>(self)->taken_ += malloc_usable_size(memory);
        return memory;
    }
    static void give(void *memory, void *self)
    {
        static_cast<many *>(self)->taken_ -= malloc_usable_size(memory);
        free(memory);
    }

    uint64_t dlock_stats::*counted_;   /* what is an event: a renewal, or a turn */
    int fd_ = -1;
    size_t taken_ = 0;
    size_t at_first_ = 0;
};

/* Each has a key of its own, and is renewed. */
class held : public many {
public:
    held(const scene &with, size_t count) : many(with, count, &dlock_stats::renewed)
    {
        options_.expiry_ms = EXPIRY_MS;
        options_.auto_renew = true;
    }

private:
    static void on_done(dlock_lock *lock, bool answer, void *self)
    {
        held *all = static_cast<held *>(self);
        all->ended_++;
        if (!answer) {
            all->fail(lock);
        }
    }

    bool begin() override
    {
        for (size_t i = 0; i < locks_.size() && failure.empty(); i++) {
            std::string key = with_.prefix + std::to_string(i);
            if (!dlock_acquire_start(factory_, &locks_[i], key.c_str(), &options_, on_done, this)) {
                fail(&locks_[i]);
            }
        }
        return wait_for(ended_, locks_.size());
    }

    void end() override
    {
        for (size_t i = 0; i < locks_.size() && failure.empty(); i++) {
            if (!dlock_release_start(&locks_[i], on_done, this)) {
                fail(&locks_[i]);
            }
        }
        wait_for(ended_, 2 * locks_.size());
    }

    uint64_t ended_ = 0;
};

/* All want one key. Whoever gets it gives it back at once, and stands in line again. */
class line : public many {
public:
    line(const scene &with, size_t count) : many(with, count, &dlock_stats::acquired)
    {
        options_.wait_ms = DLOCK_FOREVER;
    }
    ~line() override { closing_ = true; }

private:
    static void on_acquired(dlock_lock *lock, bool answer, void *self)
    {
        line *all = static_cast<line *>(self);
        all->turns_++;
        if (!all->closing_ && (!answer || !dlock_release_start(lock, on_released, self))) {
            all->fail(lock);
        }
    }
    static void on_released(dlock_lock *lock, bool answer, void *self)
    {
        line *all = static_cast<line *>(self);
        if (!all->closing_ && !answer) {
            all->fail(lock);
        } else if (!all->closing_) {
            all->stand_in_line(lock);
        }
    }

    void stand_in_line(dlock_lock *lock)
    {
        std::string key = with_.prefix + "line";
        if (!dlock_acquire_start(factory_, lock, key.c_str(), &options_, on_acquired, this)) {
            fail(lock);
        }
    }

    /* Everybody lines up, and is served once. */
    bool begin() override
    {
        for (dlock_lock &each : locks_) {
            stand_in_line(&each);
        }
        return wait_for(turns_, locks_.size());
    }
    void end() override { closing_ = true; }

    uint64_t turns_ = 0;
    bool closing_ = false;
};

/* --------------------------------------------------------------------------------- the table */

/* False: `failure` says why. */
template <typename kind>
bool measure(const scene &with, const char *what, const std::vector<size_t> &counts, bool *good)
{
    measured fewest;
    printf("\n%-18s %13s %6s %11s %9s %9s  %-12s %s\n", what, "here", "ratio", "the server",
           "commands", "a second", "target", "bytes for each, here and there");
    for (size_t count : counts) {
        measured found;
        kind locks(with, count);
        if (!locks.measure(&found)) {
            return false;
        }
        fewest = count == counts[0] ? found : fewest;
        double ratio = found.here / fewest.here;
        bool has_target = found.commands < fewest.commands + 0.5;
        bool met = !has_target || ratio <= MOST_RATIO;
        std::string target = bench::number(met ? "<= %.1f met" : "<= %.1f MISSED", MOST_RATIO);
        std::string server =
            found.server > 0 ? bench::number("%.1f us", found.server) : "not known";
        *good = *good && met;
        with.shown->clear();
        printf("%18zu %10.1f us %6.2f %11s %9.2f %9.0f  %-13s %6.0f %6s\n", count, found.here,
               ratio, server.c_str(), found.commands, found.rate, has_target ? target.c_str() : "",
               found.memory, count < 1000 ? "-" : bench::number("%.0f", found.remembers).c_str());
        fflush(stdout);
    }
    return true;
}

/* Measures and prints. The exit status. */
int answer(const scene &with)
{
    bool good = true;
    printf("\na handle has %zu bytes, and its record in the factory %zu\n", sizeof(dlock_lock),
           sizeof(dlocki_record));
    bool measured = measure<held>(with, "locks, renewed", {1000, 10000, 50000}, &good) &&
                    measure<line>(with, "waiting, a turn", {2, 1000, 10000, 50000}, &good);
    with.shown->clear();
    if (with.wanted->url != nullptr) {
        bench::clean_up(with, 50000);
    }
    if (!measured) {
        fprintf(stderr, "%s\n", failure.c_str());
        return bench::interrupted != 0 ? 128 + bench::interrupted : 1;
    }
    return good || !with.wanted->check ? 0 : 1;
}

}  // namespace

int main(int argc, char **argv)
{
    return bench::play(
        argc, argv, USAGE, 5, [](double seconds) { return 7 * seconds + 25; }, answer, &failure);
}
