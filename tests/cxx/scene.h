/* What the C++ suites share: each test has a process and a real server of its own. */
#ifndef CXX_SCENE_H
#define CXX_SCENE_H

#define DLOCK_CXX
#include "dlock.h"

#include <csignal>
#include <mutex>
#include <poll.h>
#include <unistd.h>

/* The helpers are C11. This suite uses none of those that take an atomic_int. */
using atomic_int = std::atomic<int>;
#define _Noreturn [[noreturn]]
extern "C" {
#include "tests/harness/children.h"
#include "tests/harness/live/commands.h"
#include "tests/harness/resources.h"
#include "tests/harness/side_by_side.h"
#include "tests/harness/timing.h"
}
#undef fail

using ms = std::chrono::milliseconds;

/* A failed check ends the test's process at once. cmocka's longjmp would skip destructors, and work
 * only in the main thread. */
inline void check(bool good, const char *what, const char *file, int line)
{
    if (!good) {
        fprintf(stderr, "%s:%d: not true: %s\n", file, line, what);
        abort();
    }
}
#define CHECK(...) check(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __FILE__, __LINE__)

/* Waits until another thread or process has made the condition true. */
#define SOON(...) CHECK(soon([&] { return static_cast<bool>(__VA_ARGS__); }))
template <class Condition> bool soon(Condition condition)
{
    const int64_t end = now_ms() + stretched(10000);
    bool good = condition();
    while (!good && now_ms() < end) {
        pause_ms(2);
        good = condition();
    }
    return good;
}

inline bool mentions(const dlock_error &why, const char *part)
{
    return strstr(why.text, part) != nullptr;
}

inline dlock::options patient()
{
    return dlock::options().wait(ms(AMPLE_MS));
}

struct scene {
    struct server server = {};

    dlock::factory open()
    {
        dlock_config config = DLOCK_INIT;
        config.connect_timeout_ms = config.command_timeout_ms = 30000;
        config.abstain_ms = DLOCK_NO_ABSTAIN;
        config.replicas = DLOCK_NO_REPLICAS;   // tests count the scripts
        return dlock::factory(server.url, config);
    }
    bool has(const char *key) { return server_integer(&server, "EXISTS %s", key) == 1; }
    int64_t lease(const char *key) { return server_integer(&server, "PTTL %s", key); }
    int64_t waiters(const char *key) { return server_integer(&server, "ZCARD {%s}:queue", key); }
    void occupy(const char *key) { server_do(&server, "SET %s stranger PX %d", key, AMPLE_MS); }
    void remove(const char *key) { server_do(&server, "DEL %s", key); }
};

/* Runs the factory's side of an event loop once. */
inline bool turn(const dlock::factory &locks)
{
    pollfd watched = {locks.fd(), POLLIN, 0};
    if (poll(&watched, 1, 10) > 0) {
        locks.process();
    }
    return true;
}

template <void (*test)(scene &)> void with_server(void ** /* state */)
{
    scene it;
    watchdog(60);
    server_start(&it.server, false, nullptr);
    test(it);
    server_stop(&it.server);
}

/* As in C, but a test gets its scene as `s`. */
#undef TEST
#define TEST(name) \
    static void name(scene &s); \
    TEST_REGISTRATION(name, with_server<name>, nullptr, nullptr) \
    static void name(scene &s __attribute__((unused)))

#endif /* CXX_SCENE_H */
