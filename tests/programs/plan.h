/* Makes the plan of a program from a seed, and prints it. The plan depends only on the seed, but
 * the order in which its threads run does not. */
#pragma once
#include "tests/harness/random.h"

#include <csignal>
#include <cstdio>
#include <initializer_list>
#include <vector>

/* Each list of names below is in the order of its enum. */
enum class form {
    c_call,
    cxx_call,
    all_keys,
    mutex,
    future,
    then,
    coroutine,
    c_start,
    c_loss,
    cxx_loss,
    mutex_loss,
    listing,
    lookup,
    plain
};
inline constexpr const char *form_names[] = {"dlock_acquire",
                                             "acquire()",
                                             "acquire_all()",
                                             "dlock::mutex",
                                             "future()",
                                             "then()",
                                             "co_await",
                                             "dlock_acquire_start",
                                             "lose a dlock_lock",
                                             "lose a dlock::lock",
                                             "lose a dlock::mutex",
                                             "dlock_list",
                                             "close another factory during a lookup",
                                             "no call"};

/* Which key a step wants. The last five are held by a rival, and say how the wait ends. */
enum class contest { none, shared, release, timeout, token, signal, stop_token };
inline constexpr const char *contest_names[] = {"a free key",
                                                "a shared key",
                                                "a busy key until its release",
                                                "a busy key until wait_ms",
                                                "a busy key until a token is cancelled",
                                                "a busy key until a signal handler cancels",
                                                "a busy key until a stop_token stops"};

/* What a step's callback does. That of a blocking call is on_event. */
enum class action {
    nothing,
    linger,
    raise,
    call,
    print,
    use_files,
    join_unlock,
    fork,
    close,
    close_and_fork
};
inline constexpr const char *action_names[] = {"return",
                                               "linger",
                                               "raise a signal",
                                               "acquire another lock",
                                               "print",
                                               "use own descriptors",
                                               "join a thread that unlocks a lost mutex",
                                               "fork",
                                               "close the factory and join the waiters",
                                               "close, join and fork"};

enum class verb { none, release, forget, move, acquire, extend, abandon };
inline constexpr const char *verb_names[] = {"nothing", "release", "forget", "move",
                                             "acquire", "extend",  "abandon"};

enum class ending { close, close_in_thread, close_in_callback, close_at_exit, no_close };
inline constexpr const char *ending_names[] = {
    "main closes the factory", "another thread closes the factory", "a callback closes the factory",
    "exit() closes the factory", "exit() without a close"};

struct child_plan {
    bool replaces_files;   /* closes all descriptors, and opens its own */
    bool closes;           /* the parent's factory                      */
    bool opens;            /* its own factory                           */
    bool returns;          /* from the callback, instead of exit()      */
};

struct step {
    int number;
    form how;
    contest key;
    action reaction;
    child_plan child;
    verb in_on_lost, by_owner;   /* the two calls on a lost handle                          */
    bool renews;
    bool drops;                  /* does not wait for the callback                          */
    bool stalls;                 /* another result's callback is busy during the drop       */
    bool variant;                /* chooses between two ways to write the same              */
    int shared_key;
    int pause_us;
};

struct plan {
    bool has_loop, has_on_event, renews, has_timer, has_static_future;
    int closed_files;   /* a bit for each of the descriptors 0 to 2 */
    int pending_signal;   /* during the first callbacks; 0 = none */
    std::vector<std::vector<step>> threads;
    std::vector<step> waiters;   /* calls that are still waiting at the end */
    ending end;
    step closer;                 /* for close_in_callback                   */
};

enum { STEPS_MAX = 64 };

inline bool is_async(form how)
{
    return how >= form::future && how <= form::c_start;
}

inline bool is_loss(form how)
{
    return how >= form::c_loss && how <= form::mutex_loss;
}

class planner {
public:
    explicit planner(uint64_t seed) : state_(seed) {}

    plan make()
    {
        made_.has_loop = one_in(3);
        made_.has_on_event = !one_in(3);
        made_.renews = !one_in(3);
        made_.has_timer = one_in(3);
        made_.has_static_future = one_in(3);
        made_.closed_files = one_in(6) ? 1 + below(7) : 0;
        /* A program with few kinds of step has each of them often, and may start no thread. */
        for (int count = 2 + below(5); count > 0; count--) {
            forms_.push_back(possible(form(below(int(form::plain) + 1))));
        }
        made_.threads.resize(1 + below(4));
        for (std::vector<step> &steps : made_.threads) {
            for (int count = 1 + below(8); count > 0; count--) {
                steps.push_back(make_step(forms_[below(int(forms_.size()))]));
            }
        }
        make_end();
        if (one_in(4)) {   /* by default ignored; with a handler; fatal; fatal and queued */
            made_.pending_signal = one_of({SIGCHLD, SIGALRM, SIGTERM, SIGRTMIN + 1});
        }
        return made_;
    }

private:
    int below(int limit) { return int(random_next(&state_) % uint64_t(limit)); }
    bool one_in(int count) { return below(count) == 0; }
    template <class T> T one_of(std::initializer_list<T> all)
    {
        return all.begin()[below(int(all.size()))];
    }
    form possible(form how) const
    {
        return how == form::c_start && !made_.has_loop ? form::then : how;
    }

    step make_step(form how)
    {
        step it = {};
        it.number = ++steps_;
        it.how = how;
        it.key = one_in(2) ? contest(below(2)) : contest(below(int(contest::stop_token) + 1));
        it.reaction = one_in(3) ? action::fork : action(below(int(action::fork)));
        it.child = {one_in(3), one_in(2), one_in(3), one_in(2)};
        it.in_on_lost = verb(below(int(verb::acquire) + 1));
        it.by_owner = verb(1 + below(int(verb::abandon)));
        it.renews = made_.renews && one_in(2);
        it.drops = (is_async(how) || is_loss(how)) && how != form::then && one_in(2);
        it.stalls = it.drops && is_async(how) && one_in(2);
        it.variant = one_in(2);
        it.shared_key = below(2);
        it.pause_us = one_of({0, 100, 500, 2000, 8000});
        if (it.drops && is_async(how)) {
            /* `done` may run while its lock is abandoned, so that lock protects nothing. */
            const contest third = how == form::c_start ? contest::none : contest::shared;
            it.key = one_of({contest::none, contest::release, third});
            /* A coroutine may be destroyed only while no thread can resume it. */
            it.stalls = it.stalls || (how == form::coroutine && it.key != contest::release);
        }
        if (it.key == contest::stop_token && (how == form::c_call || how == form::c_start)) {
            it.key = contest::token;
        }
        if (how == form::lookup) {
            it.reaction = one_of({action::nothing, action::fork, action::fork});
        }
        return it;
    }

    void make_end()
    {
        for (int count = below(5); count > 0; count--) {
            step it = make_step(possible(one_of({form::cxx_call, form::mutex, form::future,
                                                 form::then, form::coroutine, form::c_start})));
            it.key = contest::release;
            it.drops = it.stalls = false;
            made_.waiters.push_back(it);
        }
        made_.end = one_in(3) ? ending::close_in_callback : ending(below(5));
        made_.closer = make_step(
            possible(one_of({form::cxx_call, form::then, form::coroutine, form::c_start,
                             form::c_loss, form::cxx_loss, form::mutex_loss, form::listing})));
        made_.closer.key = contest::none;
        made_.closer.reaction = one_in(3) ? action::close_and_fork : action::close;
        made_.closer.drops = made_.closer.stalls = false;
    }

    uint64_t state_;
    plan made_ = {};
    std::vector<form> forms_;
    int steps_ = 0;
};

inline void print_if(bool holds, const char *text)
{
    printf("%s", holds ? text : "");
}

inline void print_step(const step &it, bool has_on_event)
{
    const bool blocks = it.how == form::c_call || it.how == form::cxx_call;
    printf("    %2d. %s", it.number, form_names[int(it.how)]);
    if (blocks || is_async(it.how)) {
        printf(" for %s", contest_names[int(it.key)]);
    }
    print_if(it.renews, ", renewed");
    print_if(it.variant, ", variant");
    print_if(it.drops, ", dropped");
    print_if(it.stalls, " while a callback is busy");
    printf(", pause %d us", it.pause_us);
    if (it.how == form::c_loss) {
        printf("; on_lost calls %s, the owner calls %s", verb_names[int(it.in_on_lost)],
               verb_names[int(it.by_owner)]);
    }
    if (blocks ? has_on_event : it.how > form::future) {
        printf("; %s: %s", blocks ? "on_event" : "then", action_names[int(it.reaction)]);
        if (it.reaction == action::fork || it.reaction == action::close_and_fork) {
            printf(", and the child");
            print_if(it.child.replaces_files, " replaces its descriptors,");
            print_if(it.child.closes, " closes the factory,");
            print_if(it.child.opens, " opens its own,");
            printf(it.child.returns && it.how != form::plain ? " returns" : " exits");
        }
    }
    printf("\n");
}

inline void print_plan(const plan &it)
{
    printf("  a factory");
    print_if(it.has_loop, ", an event loop");
    print_if(it.has_on_event, ", on_event");
    print_if(it.has_timer, ", a timer signal");
    print_if(it.has_static_future, ", a static future");
    if (it.pending_signal != 0) {
        printf(", signal %d pending at first", it.pending_signal);
    }
    for (int fd = 0; fd < 3; fd++) {
        if ((it.closed_files >> fd & 1) != 0) {
            printf(", descriptor %d closed", fd);
        }
    }
    printf("\n");
    for (size_t i = 0; i < it.threads.size(); i++) {
        printf("  thread %zu:\n", i + 1);
        for (const step &each : it.threads[i]) {
            print_step(each, it.has_on_event);
        }
    }
    print_if(!it.waiters.empty(), "  still waiting at the end:\n");
    for (const step &each : it.waiters) {
        print_step(each, it.has_on_event);
    }
    printf("  the end: %s\n", ending_names[int(it.end)]);
    if (it.end == ending::close_in_callback) {
        print_step(it.closer, it.has_on_event);
    }
}
