/* One program: it opens a factory, runs its threads, leaves some calls waiting, and ends. */
#pragma once
#include "tests/programs/pending.h"
#include "tests/programs/steps.h"

#include <poll.h>

/* A call that waits for a key of the rival until the factory is closed. */
class last_waiter {
public:
    explicit last_waiter(const step &it) : job_(begin_step(it)), wanted_(it)
    {
        const dlock::factory *factory = tested;
        if (is_async(it.how)) {
            call_.emplace(job_, wanted_);
        } else if (it.how == form::mutex) {
            mutex_.emplace(*factory, wanted_.key, dlock::options(long_lease()).renew(it.renews));
        }
        if (it.how <= form::future) {
            job_.awaits_event = it.how == form::cxx_call;
            job_.is_waiting_thread = true;
            thread_.emplace([this, factory] { wait_in_thread(*factory); });
        }
        /* The close may begin only when the call has begun. */
        await(rule::no_hang, "a wait for a waiter to queue",
              [&] { return rival_inspect(wanted_.key).waiters > 0; });
        end_step();
    }

    /* After the close. */
    void finish()
    {
        thread_.reset();
        if (call_) {
            call_->finish();
        }
    }

    bool lacks_callback() const { return job_.it->how > form::future && job_.ended == 0; }

private:
    /* Without a close, the waiter may get its lock when exit() closes the rival. */
    static void check_cancelled(std::error_code error)
    {
        check_in_parent(error == DLOCK_CANCELLED || program->end == ending::no_close, rule::reason,
                        "a wait that the close has ended was not CANCELLED");
    }

    void wait_in_thread(const dlock::factory &factory)
    {
        const doing waiting("a wait that only the close ends");
        own_wait = &job_;
        knows_callback_thread = has_callback_thread;
        this_activity().step.store(job_.it->number, relaxed);
        if (call_) {
            call_->finish();
        } else if (mutex_) {
            std::error_code error;
            mutex_->lock(error);
            check_cancelled(error);
        } else {
            const dlock::lock lock = wanted_.acquire(factory);
            check_cancelled(lock.error());
        }
        job_.is_waiting_thread = false;
    }

    job &job_;
    request wanted_;
    std::optional<async_call> call_;
    std::optional<dlock::mutex> mutex_;
    std::optional<own_thread> thread_;
};

inline void run_event_loop(int fd)
{
    const auto turn = [fd](const dlock::factory &factory) {
        pollfd ready = {fd, POLLIN, 0};
        if (poll(&ready, 1, 10) > 0) {
            const doing processing("dlock_process");
            factory.process();
        }
    };
    while (with_factory(turn)) {
    }
}

inline void open_factories(std::optional<own_thread> &loop)
{
    dlock_config config = patient_config();
    statics.rival.emplace(server_url, config);
    config.on_event = program->has_on_event ? on_event : nullptr;
    const dlock::factory &factory = *(tested = new dlock::factory(server_url, config));
    if (program->has_loop) {
        loop.emplace([fd = factory.fd()] { run_event_loop(fd); });
    }
    statics.mutex.emplace(factory, "shared:0", dlock::options(long_lease()).renew(program->renews));
    statics.lock = factory.acquire("static:lock", long_lease());
    if (program->has_static_future) {
        dlock_lock busy = DLOCK_INIT;
        rival_acquire(&busy, "static:future");
        statics.future = factory.acquire_async("static:future", long_lease(DLOCK_FOREVER)).future();
    }
}

/* The first list of steps is the main thread's. */
inline void run_threads()
{
    const auto run = [](const std::vector<step> &steps) {
        for (const step &each : steps) {
            run_step(each);
        }
    };
    std::list<own_thread> threads;
    for (size_t i = 1; i < program->threads.size(); i++) {
        threads.emplace_back([run, i] { run(program->threads[i]); });
    }
    run(program->threads[0]);
}

/* These hold only in the end: dlock may have such a descriptor or mask for a moment. */
inline void check_at_rest()
{
    for (int fd = 0; fd < 3; fd++) {
        await(rule::standard_files, "a wait for a closed descriptor to be unused",
              [fd] { return (program->closed_files >> fd & 1) == 0 || !is_open(fd); });
    }
    await_blocked_signals(program->has_loop ? 2 : 1);
}

inline void close_as_planned(const std::list<last_waiter> &waiters)
{
    if (!close_may_get_signals) {
        set_timer(0);
    }
    if (program->end == ending::close_in_callback) {
        run_step(program->closer);
    }
    const auto close = [&] {
        knows_callback_thread = has_callback_thread;
        close_factory();
        is_closed = true;
        for (const last_waiter &each : waiters) {
            check_in_parent(!each.lacks_callback(), rule::callback_runs,
                            "the close returned before a result was delivered");
        }
    };
    if (program->end == ending::close_in_thread) {
        const own_thread closer(close);
    } else if (tested != nullptr) {   /* a step's callback need not run */
        close();
    }
    end_step();
}

[[noreturn]] inline void exit_program()
{
    knows_callback_thread = has_callback_thread;
    forbid_forks();
    set_timer(0);
    const doing exiting("exit()");
    exit(0);
}

[[noreturn]] inline void run_program(const plan &it)
{
    program = &it;
    mark_this_thread();
    handle_signals();
    for (int fd = 0; fd < 3; fd++) {
        if ((it.closed_files >> fd & 1) != 0) {
            close(fd);
        }
    }
    prepare_sanitizer_for_forks();
    const int threads_before = count_all_threads();
    const int files_before = count_open_files();
    const doing running("main()");
    std::optional<own_thread> loop;
    std::list<last_waiter> waiters;
    if (it.pending_signal != 0) {
        run_with_pending_signal(it.pending_signal);
    }
    set_timer(it.has_timer ? 1500 : 0);
    open_factories(loop);
    run_threads();
    check_at_rest();
    for (const step &each : it.waiters) {
        waiters.emplace_back(each);
    }
    if (it.end >= ending::close_at_exit) {
        exit_program();
    }
    close_as_planned(waiters);
    for (last_waiter &each : waiters) {
        each.finish();
    }
    loop.reset();
    await(rule::close_frees, "a wait for dlock's threads to end",
          [&] { return count_all_threads() <= threads_before; });
    is_closed = true;
    check_not_held(statics.lock.get(), "a lock has no reason after the close");
    waiters.clear();
    statics.rival.reset();
    check(count_open_files() == files_before, rule::close_frees, "a descriptor is still open");
    has_freed_everything = true;
    exit_program();
}
