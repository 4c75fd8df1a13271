/* A program blocks a signal after dlock's threads have started, and callbacks run while that signal
 * is pending. Any other thread or callback could receive it, so this comes before all steps. */
#pragma once
#include "tests/programs/scene.h"

/* Finds the masks that callbacks have in the callback thread and in the result thread. */
class mask_probe {
public:
    mask_probe()
        : factory_(server_url, patient_config()),
          mutex_(factory_, "probe:lost", dlock::options(long_lease()).on_lost([this] { note(); }))
    {
    }

    /* Returns when dlock's threads block all signals again. */
    void expect(uint64_t mask, rule which, const char *otherwise)
    {
        mutex_.lock();
        dlock_break(factory_.get(), "probe:lost", 0, nullptr);
        mutex_.unlock();
        check(mask_.exchange(0) == mask, which, otherwise);

        factory_.acquire_async("probe:result", long_lease()).then([this](dlock::lock) { note(); });
        await(rule::callback_runs, "a wait for then()", [this] { return mask_ != 0; });
        check(mask_.exchange(0) == mask, which, otherwise);

        await_blocked_signals(1);
    }

private:
    void note()
    {
        check(own_mask == 0, rule::callback_home,
              "a callback ran in a caller, although dlock's threads were free");
        mask_ = current_mask();
    }

    std::atomic<uint64_t> mask_{0};
    dlock::factory factory_;
    dlock::mutex mutex_;
};

inline void run_with_pending_signal(int number)
{
    const doing running("callbacks while a signal is pending");
    mask_probe probe;
    probe.expect(own_mask, rule::signal_mask, "a first callback lacks the program's mask");

    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, number);
    pthread_sigmask(SIG_BLOCK, &one, nullptr);
    kill(getpid(), number);
    probe.expect(current_mask(), rule::pending_signal, "a callback unblocked a pending signal");

    const timespec at_once = {};
    check(sigtimedwait(&one, nullptr, &at_once) == number, rule::pending_signal,
          "a blocked signal is no longer pending");
    pthread_sigmask(SIG_UNBLOCK, &one, nullptr);
    probe.expect(own_mask, rule::signal_mask, "a signal that was pending once has stayed blocked");
}
