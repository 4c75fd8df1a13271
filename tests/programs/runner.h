/* Runs one program in its own process group, watches it, and judges what it leaves behind. */
#pragma once
#include "tests/programs/program.h"
#include "tests/harness/servers/servers.h"

#include <glob.h>
#include <hiredis/hiredis.h>
#include <set>
#include <sys/mman.h>

/* The runner blocks these, and takes them while it waits. All but SIGCHLD end the run. */
inline sigset_t runner_signals()
{
    sigset_t set;
    sigemptyset(&set);
    for (const int number : {SIGCHLD, SIGINT, SIGTERM, SIGHUP, SIGPIPE}) {
        sigaddset(&set, number);
    }
    return set;
}

class runner {
public:
    explicit runner(int patience_s) : patience_ms_(patience_s * 1000) {}
    runner(const runner &) = delete;
    ~runner()
    {
        process_kill(&server_);
        tempdir_remove(folder_);
    }

    bool start()
    {
        const sigset_t signals = runner_signals();
        sigprocmask(SIG_BLOCK, &signals, nullptr);
        prctl(PR_SET_CHILD_SUBREAPER, 1UL, 0UL, 0UL, 0UL);   /* for the children of programs */
        void *shared =
            mmap(nullptr, sizeof *board, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        if (shared == MAP_FAILED || !tempdir_make("dlock-progs", folder_)) {
            perror("programs");
            return false;
        }
        board = static_cast<shared_board *>(shared);
        const std::string socket = path("socket");
        server_port = port_find();
        const std::string port = std::to_string(server_port);
        const char *const arguments[] = {
            "--port", port.c_str(), "--bind", "127.0.0.1", "--unixsocket", socket.c_str(),
            "--dir",  folder_,      "--save", "",          nullptr};
        socket_url(socket.c_str(), url_);
        server_url = url_;
        server_ = redis_start(folder_, nullptr, arguments);
        if (!redis_wait(&server_, socket.c_str(), nullptr)) {
            redis_show_log(folder_);
            return false;
        }
        return true;
    }

    /* Afterwards the board has the broken rules. False: the run cannot go on. */
    bool run(const plan &it)
    {
        new (board) shared_board();
        details.clear();
        fflush(stdout);
        const pid_t pid = fork();
        if (pid == 0) {
            become(it);
        } else if (pid < 0) {
            perror("programs: fork");
            return false;
        }
        setpgid(pid, pid);
        const bool has_ended = watch(pid);
        read_reports();
        return stopped_by == 0 && clean_server(has_ended && it.end != ending::no_close);
    }

    std::string details;   /* of the last program's failures */
    int stopped_by = 0;    /* a signal                       */
    int unjudged = 0;      /* see was_stuck_in_sanitizer     */

private:
    static constexpr int TICK_MS = 60;
    static constexpr int BUSY_FACTOR = 20;

    static void blame(rule which, const char *text) { board->breaches[int(which)].text = text; }

    std::string path(const char *name) const { return std::string(folder_) + "/" + name; }

    [[noreturn]] void become(const plan &it) const
    {
        setpgid(0, 0);
        prctl(PR_SET_PDEATHSIG, static_cast<unsigned long>(SIGKILL), 0UL, 0UL, 0UL);
        __sanitizer_set_report_path(path("report").c_str());
        run_program(it);
    }

    bool is_anything_runnable() const
    {
        std::set<pid_t> processes = {server_};
        for (const activity &each : board->activities) {
            processes.insert(each.process);
        }
        int count = 0;
        for (const pid_t each : processes) {
            count += count_threads(
                each, "State:\t", [](const char *state) { return *state == 'R' || *state == 'D'; });
        }
        return count > 0;
    }

    static void kill_children_stuck_in_sanitizer(pid_t main)
    {
        for (const activity &each : board->activities) {
            const pid_t pid = each.process;
            if (pid > 0 && pid != main && getpgid(pid) == main && sleeps_in_sanitizer(pid)) {
                kill(pid, SIGKILL);
            }
        }
    }

    /* Waits for all processes of the program. True: each has ended with status 0.
     * Time is counted in ticks, so a machine that stands still uses up no patience. A tick counts
     * much less while the program or the server works, or waits for a processor. */
    bool watch(pid_t group)
    {
        const sigset_t signals = runner_signals();
        const timespec tick = {0, TICK_MS * 1000000L};
        bool is_clean = true;
        bool main_has_ended = false;
        int steps = 0;
        int status = 0;
        int quiet_ms = 0;
        for (pid_t pid; (pid = waitpid(-group, &status, WNOHANG)) >= 0;) {
            const int number = pid == 0 ? sigtimedwait(&signals, nullptr, &tick) : SIGCHLD;
            if (pid > 0) {
                main_has_ended = main_has_ended || pid == group;
                is_clean = note_end(pid, pid == group, status) && is_clean;
            } else if (number < 0) {
                quiet_ms += is_anything_runnable() ? TICK_MS / BUSY_FACTOR : TICK_MS;
                kill_children_stuck_in_sanitizer(group);
            } else if (number != SIGCHLD) {
                stopped_by = number;
            }
            if (board->steps_done != steps) {
                steps = board->steps_done;
                quiet_ms = 0;
            }
            if (quiet_ms > patience_ms_ || stopped_by != 0) {
                note_hang(group, main_has_ended);
                kill(-group, SIGKILL);
                while (waitpid(-group, nullptr, 0) > 0) {
                }
                return false;
            }
        }
        return is_clean;
    }

    bool note_end(pid_t pid, bool is_main, int status)
    {
        const std::string report = path("report.") + std::to_string(pid);
        if (!is_main && was_stuck_in_sanitizer(status)) {
            unjudged++;
        } else if (status != 0 && access(report.c_str(), F_OK) != 0) {
            blame(rule::no_crash, is_main ? "the program failed" : "a child failed");
            details += "  its wait status is " + std::to_string(status) + "\n";
        }
        for (activity &each : board->activities) {
            if (each.process == pid) {
                each.text = nullptr;
            }
        }
        return status == 0;
    }

    /* Blames the rule that a thread waits for, if there is one. */
    void note_hang(pid_t main, bool main_has_ended)
    {
        rule blamed = main_has_ended ? rule::child_ends : rule::no_hang;
        hang_ = main_has_ended ? "a child does not end" : "the program does not end";
        for (const activity &each : board->activities) {
            /* A child that has ended stays a zombie for as long as the program lives. */
            const auto lives = [](const char *state) { return *state != 'Z'; };
            if (each.text == nullptr || count_threads(each.process, "State:\t", lives) == 0) {
                continue;
            }
            details += each.process == main ? "  a thread" : "  a child";
            details += each.step != 0 ? " in step " + std::to_string(each.step) : "";
            details += std::string(" is stuck in: ") + each.text.load() + "\n";
            /* A thread that is stuck for a later rule also keeps callbacks from running. */
            if (main_has_ended || (each.process == main && each.at_stake > blamed)) {
                blamed = main_has_ended ? blamed : each.at_stake.load();
                hang_ = std::string("stuck in ") + each.text.load();
            }
        }
        blame(blamed, hang_.c_str());
    }

    /* The summary is the last line that helps. */
    void read_report(FILE *file)
    {
        for (char line[4096]; fgets(line, sizeof line, file) != nullptr;) {
            details += std::string("  | ") + line;
            if (std::string_view(line).starts_with("SUMMARY: ")) {
                summary_.assign(line, strcspn(line, "\n"));
                blame(rule::sanitizer, summary_.c_str());
                return;
            }
        }
    }

    void read_reports()
    {
        glob_t found = {};
        glob(path("report.*").c_str(), 0, nullptr, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
            blame(rule::sanitizer, "an incomplete report");
            if (FILE *file = fopen(found.gl_pathv[i], "r")) {
                read_report(file);
                fclose(file);
            }
            unlink(found.gl_pathv[i]);
        }
        globfree(&found);
    }

    void judge_key(const std::string &key, bool was_closed)
    {
        const bool may_stay = key.ends_with(":fence") || key.find("brief:") != std::string::npos;
        if (key == "printed") {
            blame(rule::standard_files, "the server ran a line that the program printed");
        } else if (was_closed && !may_stay) {
            blame(rule::leftover, "a key is still on the server");
        }
        if (!may_stay) {   /* it may also explain a hang */
            details += "  the key " + key + " is left\n";
        }
    }

    /* The kill discards commands of the program that the server has yet to read. */
    bool clean_server(bool was_closed)
    {
        redisContext *link = redisConnectUnix(path("socket").c_str());
        bool works = link != nullptr;
        for (const char *command : {"CLIENT KILL TYPE normal", "KEYS *", "FLUSHALL"}) {
            auto *reply = static_cast<redisReply *>(works ? redisCommand(link, command) : nullptr);
            works = reply != nullptr && reply->type != REDIS_REPLY_ERROR;
            for (size_t i = 0; works && i < reply->elements; i++) {
                judge_key(reply->element[i]->str, was_closed);
            }
            freeReplyObject(reply);
        }
        redisFree(link);
        if (!works) {
            fprintf(stderr, "programs: the server has failed\n");
            redis_show_log(folder_);
        }
        return works;
    }

    int patience_ms_;
    std::string summary_, hang_;   /* texts that the board points to */
    pid_t server_ = 0;
    char folder_[TEMPDIR_MAX] = "";
    char url_[4 * TEMPDIR_MAX] = "";
};
