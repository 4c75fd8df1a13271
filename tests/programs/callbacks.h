/* The rules that every callback checks, and the actions that it may take. */
#pragma once
#include "tests/programs/children.h"

#include <string_view>

/* What a step and its callback know of each other. It outlives both. */
struct job {
    const step *it;
    std::atomic<int> began, acted, ended;   /* counts of its callback               */
    std::atomic<bool> is_gone;              /* no callback may begin                */
    std::atomic<bool> awaits_event;         /* on_event is its callback             */
    std::atomic<bool> is_waiting_thread;    /* a close must end that thread's wait  */
    dlock_lock spare;                       /* where on_lost moves its lock         */
};

inline job jobs[STEPS_MAX];
inline thread_local job *own_wait;
inline std::atomic<bool> is_closed;

/* The signals that are pending for a moment at any time, on their way to a thread of the program.
 * A callback that begins just then has them blocked. pending.h checks that they do not stay so. */
inline uint64_t signals_under_way()
{
    const uint64_t of_timer = program->has_timer ? signal_bit(SIGALRM) : 0;
    const uint64_t of_children = board->forks.load(relaxed) > 0 ? signal_bit(SIGCHLD) : 0;
    return of_timer | of_children;
}

inline void check_any_callback()
{
    const uint64_t mask = current_mask();
    board->callbacks.fetch_add(1, relaxed);
    check(!in_child, rule::child_inherits, "a callback began in the child");
    check(!is_closed, rule::late_callback, "a callback began after the close");
    check(own_mask != 0 ? mask == own_mask : is_mask_of_program(mask & ~signals_under_way()),
          rule::signal_mask, "a callback has a mask that the program did not choose");
}

/* For the length of an on_lost or an on_event. */
class in_notice {
public:
    explicit in_notice(bool is_in_turn = true) : count_(is_in_turn ? 1 : 0)
    {
        check_any_callback();
        check(own_mask == 0 || !knows_callback_thread || !is_in_turn, rule::callback_home,
              "on_lost or on_event ran in a caller, although there is a callback thread");
        check_in_parent(running_.fetch_add(count_, relaxed) == 0 || !is_in_turn,
                        rule::callback_home,
                        "on_lost or on_event ran while another one was running");
    }
    in_notice(const in_notice &) = delete;
    ~in_notice() { running_.fetch_sub(count_, relaxed); }

private:
    static inline std::atomic<int> running_;
    int count_;
};

/* For `done`, then() and a resumed coroutine. */
inline void check_result_callback()
{
    check_any_callback();
    check(!program->has_loop || own_mask != 0 || tested == nullptr, rule::callback_home,
          "a result came in a thread of dlock, although there is an event loop");
}

/* For the length of a step's own callback. */
class in_callback {
public:
    explicit in_callback(job &of)
        : job_(of), outer_step_(this_activity().step.exchange(of.it->number, relaxed))
    {
        check(of.began++ == 0, rule::callback_runs, "a callback ran twice");
        check(!of.is_gone, rule::late_callback, "a callback began after its call was dropped");
    }
    in_callback(const in_callback &) = delete;
    ~in_callback()
    {
        this_activity().step.store(outer_step_, relaxed);
        job_.ended++;
    }

private:
    job &job_;
    int outer_step_;
    doing running_{"a callback"};
};

inline void close_and_join()
{
    close_factory();
    for (const job &each : jobs) {
        await(rule::close_cancels, "a callback's join of a thread that waited",
              [&] { return &each == own_wait || !each.is_waiting_thread; });
    }
}

inline void unlock_lost_mutex(const dlock::factory &factory, const step &it)
{
    const std::string key = key_of("joined", it.number);
    const std::thread::id caller = std::this_thread::get_id();
    std::atomic<int> losses{0};
    const auto on_lost = [&] {
        const in_notice notice(std::this_thread::get_id() != caller);
        losses++;
    };
    dlock::mutex mutex(factory, key,
                       dlock::options(long_lease()).renew(it.renews).on_lost(on_lost));

    const bool holds = it.variant ? mutex.try_lock_shared() : mutex.try_lock();
    if (!holds || !dlock_break(factory.get(), key.c_str(), 0, nullptr)) {
        return;
    }

    const doing unlocking("an unlock() in a thread that is being joined", rule::unlock_returns);
    if (it.variant) {
        mutex.unlock_shared();
    } else {
        mutex.unlock();
    }
    check_in_parent(losses == 1, rule::callback_runs, "unlock() did not report its loss once");
}

/* As a leader does that steps down, when the server has lost its worker's lock too. */
inline void join_unlocking_thread(const step &it)
{
    const own_thread worker([&] {
        this_activity().step.store(it.number, relaxed);
        with_factory([&](const dlock::factory &factory) { unlock_lost_mutex(factory, it); });
    });
}

inline void act(const step &it, const dlock_lock *handle = nullptr)
{
    static constexpr std::string_view line = "SET printed 1\r\n";   /* a command, for a server */
    switch (in_child ? action::nothing : it.reaction) {
    case action::nothing:
        break;
    case action::linger:
        pause_us(5000);
        break;
    case action::raise:
        raise_signal();
        break;
    case action::call:
        with_factory([&](const dlock::factory &factory) {
            const dlock::lock lock = factory.acquire(key_of("nested", it.number), long_lease());
        });
        break;
    case action::print:
        for (int fd = 0; fd < 3; fd++) {
            if ((program->closed_files >> fd & 1) != 0) {
                write_to_closed_file(fd, line);
            }
        }
        break;
    case action::use_files:
        if (program->closed_files == 0) {   /* or they would receive what others print */
            const own_files files;
            pause_us(it.pause_us);
        }
        break;
    case action::join_unlock:
        join_unlocking_thread(it);
        break;
    case action::fork:
        fork_child(it, handle);
        break;
    case action::close:
        close_and_join();
        break;
    case action::close_and_fork:
        close_and_join();
        fork_child(it, handle);
        break;
    }
}

/* The first event about the key "own:N" is the callback of step N. */
inline void on_event(const dlock_event *event, void * /*user*/)
{
    const in_notice notice;
    const std::string key(event->key != nullptr ? event->key : "", event->key_length);
    job &of = jobs[key.starts_with("own:") ? std::stoi(key.substr(4)) : 0];
    if (of.awaits_event.exchange(false)) {
        const in_callback inside(of);
        act(*of.it);
    }
}

/* Without a callback thread or an event loop, on_lost and on_event need a call to run in. */
inline void await_notice(const std::atomic<int> &count)
{
    await(rule::callback_runs, "a wait for on_lost or on_event", [&] {
        with_factory([&](const dlock::factory &factory) {
            if (count == 0) {
                dlock_inspect(factory.get(), "unused", 0, nullptr, nullptr);
            }
        });
        return count != 0;
    });
}

/* Call this after a call that has started the renewal thread. */
inline void note_renewer(bool has_on_lost)
{
    if (has_on_lost || program->has_on_event) {
        has_callback_thread = true;
    }
}
