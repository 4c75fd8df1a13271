/* Child processes, and the memory that they share with their parent. */
#ifndef BENCH_SUPPORT_CHILDREN_H
#define BENCH_SUPPORT_CHILDREN_H

#include <csignal>
#include <cstdio>
#include <vector>

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clock.h"
#include "machine.h"
#include "signals.h"

namespace bench {

/* Zeroed memory that this process and its children share. */
template <typename content> class shared_memory {
public:
    shared_memory()
    {
        void *place = mmap(nullptr, sizeof(content), PROT_READ | PROT_WRITE,
                           MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        content_ = place == MAP_FAILED ? nullptr : static_cast<content *>(place);
    }
    ~shared_memory()
    {
        if (content_ != nullptr) {
            munmap(content_, sizeof(content));
        }
    }
    shared_memory(const shared_memory &) = delete;
    shared_memory &operator=(const shared_memory &) = delete;

    content *get() const { return content_; }   /* NULL: no memory */

private:
    content *content_;
};

/* Forked processes, which end at the latest with this object or with its process. */
class children {
public:
    children() = default;
    ~children() { stop(); }
    children(const children &) = delete;
    children &operator=(const children &) = delete;

    /* Runs body(argument, number) in a new process; number counts from 0. */
    bool start(void (*body)(void *argument, size_t number), void *argument)
    {
        pid_t parent = getpid();
        fflush(nullptr); /* or the child prints it again */
        pid_t pid = fork();
        if (pid == 0) {
            setsid(); /* the terminal's Ctrl-C is for the parent to act upon */
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            if (getppid() == parent) {
                body(argument, pids_.size());
            }
            _exit(0); /* no destructors: the server is the parent's */
        }
        if (pid > 0) {
            pids_.push_back(pid);
        }
        return pid > 0;
    }

    /* Has one of them ended? */
    bool ended() const
    {
        siginfo_t what = siginfo_t();
        for (pid_t pid : pids_) {
            what.si_pid = 0;
            if (waitid(P_PID, static_cast<id_t>(pid), &what, WEXITED | WNOHANG | WNOWAIT) != 0 ||
                what.si_pid != 0) {
                return true;
            }
        }
        return false;
    }

    /* Waits until all have ended. False: one ended badly, or Ctrl-C ended the waiting. */
    bool end_well()
    {
        bool good = true;
        while (!pids_.empty() && interrupted == 0) {
            int status = 0;
            if (waitpid(pids_.back(), &status, WNOHANG) != 0) {
                good = good && WIFEXITED(status) && WEXITSTATUS(status) == 0;
                pids_.pop_back();
            } else {
                pause_ms(10);
            }
        }
        return good && pids_.empty();
    }

    double processor_seconds() const
    {
        double all = 0;
        for (pid_t pid : pids_) {
            all += processor_seconds_of(pid);
        }
        return all;
    }

    void stop()
    {
        for (pid_t pid : pids_) {
            kill(pid, SIGKILL);
        }
        for (pid_t pid : pids_) {
            waitpid(pid, nullptr, 0);
        }
        pids_.clear();
    }

private:
    std::vector<pid_t> pids_;
};

}  // namespace bench

#endif /* BENCH_SUPPORT_CHILDREN_H */
