/* The guard, as std::unique_lock and people use it, where no server can be reached, and where one
 * says yes. */
#include "tests/harness/servers/closed.h"

#include <csignal>
#include <cstdio>
#include <cstring>
#include <mutex>
#include <string>
#include <system_error>
#if __cplusplus >= 201402L
#include <shared_mutex>
#endif

#include <arpa/inet.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

/* Without threads, a blocking acquire must name a lease. */
static dlock_options usual_options()
{
    dlock_options options = dlock_options();
#ifdef DLOCK_NO_THREADS
    options.expiry_ms = DLOCK_DEFAULT_EXPIRY_MS;
#endif
    return options;
}

static dlock_lock *impatient;

static void cancel_it(int)
{
    dlock_cancel(impatient);
}

/* lock() waits for ever: until a signal handler, every 300 ms, has enough of it. One attempt of a
 * new factory is refused long before. */
static int guard_waits(dlock_factory *factory, void (dlock::guard::*lock)())
{
    dlock::guard guard(factory, "key", usual_options(), dlock::defer);
    struct itimerval often = {{0, 300000}, {0, 300000}};
    struct itimerval never = {{0, 0}, {0, 0}};
    int code = DLOCK_OK;
    impatient = guard.get();
    (void)signal(SIGALRM, cancel_it);
    (void)setitimer(ITIMER_REAL, &often, nullptr);
    try {
        (guard.*lock)();
    } catch (const std::system_error &error) {
        code = error.code().value();
    }
    (void)setitimer(ITIMER_REAL, &never, nullptr);
    return code != DLOCK_CANCELLED;
}

/* What a guard holds is given back at the end of its block. */
static int guard_releases(dlock_factory *factory)
{
    dlock_options options = usual_options();
    dlock_stats stats;
    int wrong = 0;
    options.fail_open = true;
    {
        dlock::guard guard(factory, "key", options);
        wrong += !guard || !dlock_is_degraded(guard.get());
    }
    dlock_stats_get(factory, &stats);
    wrong += stats.held != 0;
    wrong += stats.released != 1;
    return wrong;
}

static void note_key(const dlock_event *event, void *user)
{
    if (event->key != nullptr) {
        static_cast<std::string *>(user)->assign(event->key, event->key_length);
    }
}

/* A key may be gone before it is locked, as the c_str() of a string that was put together. */
static int guard_keeps_the_key()
{
    std::string told;
    dlock_config config = dlock_config();
    dlock_options options = usual_options();
    char text[] = "orders:42";
    char bytes[] = {'a', '\0', 'b'};
    int wrong = 0;
    config.on_event = note_key;
    config.user = &told;
    dlock_factory *factory = dlock_open(closed_port_url(), &config, nullptr);
    options.fail_open = true;
    {
        dlock::guard guard(factory, text, options, dlock::defer);
        text[0] = '\0';
        wrong += !guard.try_lock() || told != "orders:42";
    }
    options.key_length = sizeof bytes;
    {
        dlock::guard guard(factory, bytes, options, dlock::defer);
        bytes[0] = 'c';
        wrong += !guard.try_lock() || told != std::string("a\0b", 3);
    }
    options.key_length = 0;
    {
        const std::string longest(DLOCK_KEY_MAX, 'k');
        dlock::guard fits(factory, longest.c_str(), options);
        dlock::guard too_long(factory, (longest + "k").c_str(), options);
        dlock::guard none(factory, nullptr, options);
        wrong += !fits || told != longest;
        wrong += dlock_why(too_long.get())->code != DLOCK_ARGUMENT;
        wrong += dlock_why(none.get())->code != DLOCK_ARGUMENT;
    }
    dlock_close(factory);
    return wrong;
}

/* A server that knows two answers, in turn: a fence, and that the lock was released. */
static void serve(int listener)
{
    static const char *const answers[] = {":4294967296\r\n", ":1\r\n"};
    char asked[16384];
    int client = accept(listener, nullptr, nullptr);
    for (int i = 0; read(client, asked, sizeof asked) > 0; i = 1 - i) {
        if (write(client, answers[i], strlen(answers[i])) <= 0) {
            break;
        }
    }
}

/* One guard reads and then writes. Only a reader has no seat. */
static int guard_shares(dlock_factory *factory)
{
    dlock::guard guard(factory, "key", usual_options(), dlock::defer);
    int wrong = !guard.try_lock_shared() || dlock_seat(guard.get()) != -1 || !guard.unlock_shared();
#if __cplusplus >= 201402L
    {
        std::shared_lock<dlock::guard> reader(guard);
        wrong += !guard || dlock_seat(guard.get()) != -1;
    }
#endif
    return wrong + (!guard.try_lock() || dlock_seat(guard.get()) != 0);
}

/* lock() returns with the lock. */
static int guard_locks()
{
    struct sockaddr_in address = sockaddr_in();
    struct sockaddr *at = reinterpret_cast<struct sockaddr *>(&address);
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int wrong = 0;
    char url[64];
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    wrong += bind(listener, at, size) != 0 || listen(listener, 1) != 0;
    wrong += getsockname(listener, at, &size) != 0;
    (void)snprintf(url, sizeof url, "redis://127.0.0.1:%d?replicas=0", ntohs(address.sin_port));
    if (fork() == 0) {
        serve(listener);
        _exit(0);
    }
    dlock_config nameless = dlock_config();
    nameless.client_name = "";   /* that server would take a name for the release */
    dlock_factory *factory = dlock_open(url, &nameless, nullptr);
    {
        dlock::guard guard(factory, "key", usual_options(), dlock::defer);
        std::unique_lock<dlock::guard> lock(guard);
        wrong += !guard || dlock_fence(guard.get()) != UINT64_C(4294967296);
        wrong += !guard.unlock();
        (void)lock.release();
    }
    wrong += guard_shares(factory);
    dlock_close(factory);
    (void)close(listener);
    (void)wait(nullptr);
    return wrong;
}

static int guards()
{
    dlock_factory *factory = dlock_open(closed_port_url(), nullptr, nullptr);
    dlock_options options = usual_options();
    int wrong = guard_waits(factory, &dlock::guard::lock);
    wrong += guard_waits(factory, &dlock::guard::lock_shared);
    {
#ifdef DLOCK_NO_THREADS
        dlock::guard guard(factory, "key", options);
#else
        dlock::guard guard(factory, "key");
#endif
        wrong += static_cast<bool>(guard);
        wrong += dlock_why(guard.get())->code != DLOCK_UNREACHABLE;
        wrong += guard.unlock();
    }
    {
        dlock::guard guard(factory, "key", options, dlock::defer);
        std::unique_lock<dlock::guard> lock(guard, std::try_to_lock);
        wrong += lock.owns_lock();
    }
    {
        dlock::guard guard(factory, "", options, dlock::defer);
        bool thrown = false;
        try {
            guard.lock();
        } catch (const std::system_error &error) {
            thrown = error.code().value() == DLOCK_ARGUMENT &&
                     strcmp(error.code().category().name(), "dlock") == 0;
        }
        wrong += !thrown;
    }
    wrong += guard_releases(factory);
    wrong += guard_keeps_the_key();
    wrong += guard_locks();
    dlock_close(factory);
    return wrong;
}
