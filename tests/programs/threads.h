/* The program's own threads, and its signals. */
#pragma once
#define DLOCK_CXX
#include "dlock.h"
#include "tests/programs/rules.h"
#include "tests/programs/sanitizers.h"

#include <bit>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <dirent.h>
#include <functional>
#include <pthread.h>
#include <string>
#include <sys/time.h>

/* Each thread of the program blocks one of these signals, and no other. A mask that dlock has
 * chosen, whether full or empty, therefore looks different. */
enum { FIRST_MARK = 40, MARKS = 16 };

inline thread_local uint64_t own_mask;   /* 0 = this is a thread of dlock */
inline thread_local volatile sig_atomic_t signals_handled;
inline thread_local dlock_token *token_for_handler;

inline uint64_t signal_bit(int number)
{
    return uint64_t{1} << (number - 1);
}

inline uint64_t current_mask()
{
    sigset_t set;
    uint64_t mask = 0;
    pthread_sigmask(SIG_SETMASK, nullptr, &set);
    for (int number = 1; number <= 64; number++) {
        mask |= sigismember(&set, number) == 1 ? signal_bit(number) : 0;
    }
    return mask;
}

inline bool is_mask_of_program(uint64_t mask)
{
    return std::has_single_bit(mask) && mask >= signal_bit(FIRST_MARK) &&
           mask < signal_bit(FIRST_MARK + MARKS);
}

inline void mark_this_thread()
{
    static std::atomic<int> count;
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, FIRST_MARK + count.fetch_add(1, relaxed) % MARKS);
    pthread_sigmask(SIG_SETMASK, &set, nullptr);
    own_mask = current_mask();
}

inline void on_signal(int number)
{
    if (number == SIGUSR1) {
        signals_handled = signals_handled + 1;
        dlock_token_cancel(token_for_handler);
    }
}

/* Without SA_RESTART, so that the timer interrupts dlock's system calls. */
inline void handle_signals()
{
    struct sigaction action = {};
    action.sa_handler = on_signal;
    sigaction(SIGUSR1, &action, nullptr);
    sigaction(SIGALRM, &action, nullptr);
}

inline void set_timer(int period_us)
{
    const itimerval timer = {{0, period_us}, {0, period_us}};
    setitimer(ITIMER_REAL, &timer, nullptr);
}

inline void raise_signal(dlock_token *to_cancel = nullptr)
{
    const int before = signals_handled;
    token_for_handler = to_cancel;
    raise(SIGUSR1);
    token_for_handler = nullptr;
    check(signals_handled != before, rule::signal_mask, "raise() did not run the handler");
}

/* A child that has returned from its callback ends as soon as it is back in the program. */
inline void exit_if_child()
{
    if (in_child) {
        const doing exiting("exit()");
        exit(0);
    }
}

/* Unlike a std::thread, it can be destroyed in a forked child. */
class own_thread {
public:
    explicit own_thread(std::function<void()> body) : body_(std::move(body))
    {
        if (pthread_create(&id_, nullptr, run, this) != 0) {
            abort();
        }
    }
    own_thread(const own_thread &) = delete;
    ~own_thread()
    {
        if (!in_child) {
            const doing joining("a join");
            join_without_timer(id_);
        }
    }

private:
    static void *run(void *self)
    {
        const doing running("a thread of the program");
        mark_this_thread();
        static_cast<own_thread *>(self)->body_();
        exit_if_child();
        return nullptr;
    }

    std::function<void()> body_;
    pthread_t id_ = {};
};

/* Counts the threads of a process whose line `field` in /proc has a value that `fits`. */
template <class Fits> int count_threads(pid_t process, const char *field, Fits fits)
{
    const std::string folder = "/proc/" + std::to_string(process) + "/task/";
    DIR *tasks = opendir(folder.c_str());
    int count = 0;
    while (const dirent *task = tasks != nullptr ? readdir(tasks) : nullptr) {
        const std::string path = folder + task->d_name + "/status";
        FILE *status = task->d_name[0] != '.' ? fopen(path.c_str(), "r") : nullptr;
        if (status != nullptr) {
            char text[4096] = "";
            (void)fread(text, 1, sizeof text - 1, status);
            fclose(status);
            const char *line = strstr(text, field);
            count += line != nullptr && fits(line + strlen(field)) ? 1 : 0;
        }
    }
    if (tasks != nullptr) {
        closedir(tasks);
    }
    return count;
}

inline int count_all_threads()
{
    return count_threads(getpid(), "State:\t", [](const char *) { return true; });
}

inline int count_threads_that_get_signals()
{
    return count_threads(getpid(), "SigBlk:\t", [](const char *mask) {
        return (strtoull(mask, nullptr, 16) & signal_bit(SIGUSR1)) == 0;
    });
}

inline void await_blocked_signals(int threads_of_program)
{
    await(rule::signal_mask, "a wait for dlock's threads to block signals",
          [=] { return count_threads_that_get_signals() <= threads_of_program; });
}
