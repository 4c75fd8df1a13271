/* The blocking steps, and the function that runs any step. */
#pragma once
#include "tests/programs/async.h"
#include "tests/programs/lookups.h"
#include "tests/programs/losses.h"

inline void run_blocking(job &of)
{
    const step &it = *of.it;
    request wanted(it);
    dlock::lock lock;
    wanted.end_wait_soon();
    const bool has_event = of.awaits_event = program->has_on_event && it.key != contest::shared;
    with_factory([&](const dlock::factory &factory) {
        if (it.how == form::cxx_call) {
            lock = wanted.acquire(factory);
            return;
        }
        const bool got =
            dlock_acquire(factory.get(), lock.get(), wanted.key.c_str(), &wanted.options);
        check(!in_child || (!got && dlock_why(lock.get())->code == DLOCK_ARGUMENT),
              rule::child_inherits, "the call that ran the callback did not fail with ARGUMENT");
    });
    use_result(it, lock.get());
    if (lock && it.renews) {
        note_renewer(false);
    }
    if (lock && has_event) {
        await_notice(of.ended);
    }
    if (it.variant) {
        lock.extend();
    }
}

inline void run_all_keys(const step &it)
{
    dlock::lock_group group;
    with_factory([&](const dlock::factory &factory) {
        group = factory.acquire_all({"shared:1", "shared:0"},
                                    dlock::options(long_lease(DLOCK_FOREVER)).renew(it.renews));
    });
    if (group) {
        work_alone(1, group[0].fence(), it.pause_us);
        work_alone(0, group[1].fence(), it.pause_us);
    }
}

inline void run_mutex(const step &it)
{
    dlock::mutex &mutex = *statics.mutex;
    for (int round = 0; round < 4 && !in_child; round++) {
        std::error_code error;
        if (!it.variant) {
            mutex.lock(error);
        }
        if (it.variant ? mutex.try_lock_for(std::chrono::milliseconds(2)) : !error) {
            check(!in_child, rule::child_inherits, "the child got its parent's mutex");
            if (!in_child) {
                work_alone(0, mutex.fence(), it.pause_us);
            }
            mutex.unlock();
        }
    }
}

/* The static lock makes sure that there is a lock to list. */
inline void run_listing(job &of)
{
    const auto each = [](const dlock_listing *, void *user) {
        job &listing = *static_cast<job *>(user);
        check_any_callback();
        if (listing.began == 0) {
            const in_callback inside(listing);
            act(*listing.it);
        }
        return true;
    };
    with_factory([&](const dlock::factory &factory) {
        dlock_list(factory.get(), nullptr, each, &of, nullptr);
    });
}

inline job &begin_step(const step &it)
{
    knows_callback_thread = has_callback_thread;
    this_activity().step.store(it.number, relaxed);
    jobs[it.number].it = &it;
    return jobs[it.number];
}

inline void end_step()
{
    exit_if_child();
    check(current_mask() == own_mask, rule::signal_mask, "a call changed its thread's mask");
    this_activity().step.store(0, relaxed);
    board->steps_done.fetch_add(1, relaxed);
}

inline void run_step(const step &it)
{
    job &of = begin_step(it);
    const doing running(form_names[int(it.how)]);
    if (is_async(it.how)) {
        (it.drops ? run_dropped : run_async)(of);
    } else if (it.how == form::c_loss) {
        run_c_loss(of);
    } else if (it.how == form::cxx_loss) {
        run_cxx_loss(of);
    } else if (it.how == form::mutex_loss) {
        run_mutex_loss(of);
    } else if (it.how == form::all_keys) {
        run_all_keys(it);
    } else if (it.how == form::mutex) {
        run_mutex(it);
    } else if (it.how == form::listing) {
        run_listing(of);
    } else if (it.how == form::lookup) {
        run_lookup(it);
    } else if (it.how == form::plain) {
        pause_us(it.pause_us);
        act(it);
    } else {
        run_blocking(of);
    }
    end_step();
}
