/* The step that forks and closes a factory while the lookup of its host name hangs. */
#pragma once
#include "tests/programs/children.h"

#include <netdb.h>

inline std::atomic<bool> resolver_is_taken;   /* by a step */
inline std::atomic<bool> resolver_hangs;
inline std::atomic<int> hanging_lookups;

extern "C" {
int __real_getaddrinfo(const char *host, const char *service, const addrinfo *hints,
                       addrinfo **found);

/* Every name means 127.0.0.1, so no real resolver is asked. A child's lookups never hang. */
int __wrap_getaddrinfo(const char *host, const char *service, const addrinfo *hints,
                       addrinfo **found)
{
    if ((hints->ai_flags & AI_NUMERICHOST) != 0) {
        return __real_getaddrinfo(host, service, hints, found);
    }

    if (!in_child && resolver_hangs.load(relaxed)) {
        hanging_lookups.fetch_add(1, relaxed);
        while (resolver_hangs.load(relaxed)) {
            pause_us(2000);
        }
        hanging_lookups.fetch_sub(1, relaxed);
    }
    return __real_getaddrinfo("127.0.0.1", service, hints, found);
}
}

inline std::string url_with_name()
{
    return "redis://locks.dlock.test:" + std::to_string(server_port);
}

/* The parent's lookup of the same name never ends in the child. */
inline void use_name_in_child(const step &it)
{
    const doing working("a lookup of the child", rule::slow_resolver);
    const dlock::factory own(url_with_name(), patient_config());
    const dlock::lock lock = own.acquire(key_of("named-in-child", it.number),
                                         dlock::options(long_lease()).renew(it.renews));
    check(bool(lock), rule::reason, "a factory with a host name did not get an unused key");
}

/* A factory whose lookup hangs, with a call that waits for a connection. */
class stalled_factory {
public:
    explicit stalled_factory(const step &it)
        : factory_(std::in_place, url_with_name(), patient_config())
    {
        resolver_hangs.store(true, relaxed);

        const std::string key = key_of("named", it.number);
        waiting_ = factory_->acquire_async(key, long_lease(DLOCK_FOREVER)).future();
        await(rule::no_hang, "a wait for a lookup to begin",
              [] { return hanging_lookups.load(relaxed) > 0; });
    }

    /* A child that has returned from the fork comes here too. */
    void close()
    {
        const doing closing("a close during a lookup", rule::slow_resolver);
        factory_.reset();

        check(in_child || waiting_.get().error() == DLOCK_CANCELLED, rule::reason,
              "a call that waited for a lookup was not CANCELLED by the close");
    }

private:
    std::optional<dlock::factory> factory_;
    dlock::future<dlock::lock> waiting_;
};

/* The step must not leave a lookup hanging: it would keep its thread, and the plugs on the closed
 * descriptors 0 to 2, and the program checks both later. */
inline void release_resolver()
{
    resolver_hangs.store(false, relaxed);
    await(rule::no_hang, "a wait for a lookup to end",
          [] { return hanging_lookups.load(relaxed) == 0; });
    resolver_is_taken.store(false, relaxed);
}

inline void run_lookup(const step &it)
{
    await(rule::no_hang, "a wait for another step's lookup",
          [] { return !resolver_is_taken.exchange(true, relaxed); });
    stalled_factory stalled(it);
    pause_us(it.pause_us);

    if (it.reaction == action::fork) {
        const doing forking("a fork during a lookup", rule::slow_resolver);
        fork_child(it, nullptr);
    }
    if (in_child && it.child.opens && child_may_start_threads) {
        use_name_in_child(it);
    }

    stalled.close();
    release_resolver();
}
