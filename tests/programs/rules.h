/* The rules, and the memory in which a program and its children report to the runner. A program
 * may have closed every descriptor, so it prints nothing itself. */
#pragma once
#include <atomic>
#include <chrono>
#include <cstdint>
#include <thread>
#include <unistd.h>

#define RULES(X) \
    X(no_hang, "Every call returns.") \
    X(no_crash, "Every process ends with status 0.") \
    X(sanitizer, "The sanitizer reports nothing.") \
    X(exclusion, "A lock has one holder at a time, and its fence grows.") \
    X(leftover, "A closed factory leaves no lock and no waiter on the server.") \
    X(reason, "A lock that is not held has a fitting reason in dlock_why.") \
    X(callback_runs, "A callback that is due runs, and only once.") \
    X(callback_home, "A callback runs in the thread that the manual names.") \
    X(signal_mask, "Callbacks have the program's signal mask; idle dlock threads block signals.") \
    X(pending_signal, "A signal that the program has blocked stays pending during callbacks.") \
    X(unlock_returns, "unlock() waits for no callback of another handle.") \
    X(callback_awaited, "A call on a handle waits for that handle's running callback.") \
    X(late_callback, "No callback runs after its call was dropped, or its factory closed.") \
    X(dropped_lock, "A dropped call gives up its lock, even while callbacks are busy.") \
    X(close_cancels, "A close ends all waits at once, also in a callback.") \
    X(close_frees, "A close leaves no thread and no descriptor.") \
    X(slow_resolver, "A lookup that hangs delays a close or a fork only for a moment.") \
    X(child_ends, "A forked child waits for no call of its parent.") \
    X(child_inherits, "A forked child gets no lock, result or callback of its parent.") \
    X(standard_files, "dlock keeps none of the descriptors 0, 1 and 2.") \
    X(foreign_files, "dlock touches only its own descriptors.")

#define RULE_NAME(name, text) name,
#define RULE_TEXT(name, text) {#name, text},
enum class rule { RULES(RULE_NAME) count };
inline constexpr struct {
    const char *name;
    const char *text;
} rules[] = {RULES(RULE_TEXT)};

enum { RULE_COUNT = int(rule::count), SHARED_KEYS = 2, ACTIVITIES_MAX = 512 };

/* Stronger orders would synchronize the program's threads, and hide races from TSan. */
inline constexpr auto relaxed = std::memory_order_relaxed;

/* What one thread is doing. No process calls exec, so the runner can read the text. */
struct activity {
    std::atomic<pid_t> process;
    std::atomic<int> step;
    std::atomic<const char *> text;   /* NULL = nothing                          */
    std::atomic<rule> at_stake;       /* the rule that is broken if it never ends */
};

struct breach {
    std::atomic<const char *> text;   /* NULL = the rule holds */
    int step;
    bool in_child;
};

struct shared_board {
    std::atomic<int> steps_done, callbacks, forks;
    std::atomic<int> activity_count;
    activity activities[ACTIVITIES_MAX];
    breach breaches[RULE_COUNT];
    std::atomic<int> holders[SHARED_KEYS];
    std::atomic<uint64_t> fences[SHARED_KEYS];
};

inline shared_board *board;
inline bool in_child;   /* this process was forked by the program */
inline thread_local activity *own_activity;

inline activity &this_activity()
{
    if (own_activity == nullptr) {
        const int index = board->activity_count.fetch_add(1, relaxed);
        own_activity = &board->activities[index % ACTIVITIES_MAX];
        own_activity->process.store(getpid(), relaxed);
    }
    return *own_activity;
}

/* The program goes on after a breach, so that a frequent fault does not hide a rare one. */
inline void check(bool holds, rule which, const char *otherwise)
{
    breach &first = board->breaches[int(which)];
    const char *none = nullptr;
    if (!holds && first.text.compare_exchange_strong(none, otherwise)) {
        first.step = this_activity().step.load(relaxed);
        first.in_child = in_child;
    }
}

/* For rules about other threads, which a child does not have. */
inline void check_in_parent(bool holds, rule which, const char *otherwise)
{
    check(holds || in_child, which, otherwise);
}

/* Tells the watchdog what this thread does until the end of the block. */
class doing {
public:
    explicit doing(const char *text, rule at_stake = rule::no_hang)
        : outer_text_(this_activity().text.exchange(text, relaxed)),
          outer_rule_(this_activity().at_stake.exchange(at_stake, relaxed))
    {
    }
    doing(const doing &) = delete;
    ~doing()
    {
        this_activity().text.store(outer_text_, relaxed);
        this_activity().at_stake.store(outer_rule_, relaxed);
    }

private:
    const char *outer_text_;
    rule outer_rule_;
};

inline void pause_us(int time)
{
    std::this_thread::sleep_for(std::chrono::microseconds(time));
}

/* Has no time limit: only the watchdog decides that something takes too long. A child does not
 * wait, because the condition depends on its parent's threads. */
template <class Condition> void await(rule at_stake, const char *text, Condition is_met)
{
    const doing waiting(text, at_stake);
    for (int time = 200; !in_child && !is_met(); time += time < 20000 ? time / 4 : 0) {
        pause_us(time);
    }
}
