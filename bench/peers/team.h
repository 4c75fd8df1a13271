/* The worker processes of one library. peers.cc describes their input and their output. */
#ifndef PEERS_TEAM_H
#define PEERS_TEAM_H

#include "../support/children.h"
#include "../support/server.h"

#include <fcntl.h>
#include <poll.h>

namespace peers {

constexpr int PROCESSES_MOST = 32;
constexpr int HANG_SECONDS = 60; /* a worker that has not replied by then never will */

struct turn {
    int64_t asked;
    int64_t acquired;
    int64_t released;
    size_t who;
};

/* The processes of one program. */
class team {
public:
    explicit team(const std::vector<std::string> &words, size_t size = PROCESSES_MOST)
        : words_(words), size_(size)
    {
    }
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
        while (workers_.size() < size_) {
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
                int64_t asked = strtoll(at, &end, 10);
                int64_t acquired = strtoll(end, &end, 10);
                turns->push_back({asked, acquired, strtoll(end, &end, 10), i});
            }
            if (good) {
                *said = strchr(at, ' ') + 1;
                said->pop_back();
                good = strncmp(at, "done ", 5) == 0;
            }
        }
        return good;
    }

    size_t size() const { return size_; }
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
    size_t size_;
    std::vector<worker> workers_;
    bench::children processes_;
};

/* The number of turns that began before the previous one had ended. */
inline uint64_t sort_and_count_overlaps(std::vector<turn> *turns)
{
    std::sort(turns->begin(), turns->end(),
              [](const turn &one, const turn &other) { return one.acquired < other.acquired; });
    uint64_t overlaps = 0;
    for (size_t i = 1; i < turns->size(); i++) {
        overlaps += (*turns)[i].acquired < (*turns)[i - 1].released ? 1 : 0;
    }
    return overlaps;
}

}  // namespace peers

#endif /* PEERS_TEAM_H */
