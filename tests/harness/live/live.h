/* The setup and teardown that give a test a server and a factory. */
#ifndef SUPPORT_LIVE_H
#define SUPPORT_LIVE_H

#include "dlock.h"
#include "tests/harness/proxy/proxy.h"
#include "tests/harness/timing.h"

struct live {
    struct server server;
    struct proxy proxy;
    dlock_factory *factory;             /* to server.url, or made by the test */
};

static inline struct live *live_of(void **state)
{
    return (struct live *)*state;
}

/* A test's server is young, so its first lock would take a second and more commands. Only the tests
 * with LIVE_YOUNG, and those whose config names abstain_ms, keep that wait. */
static bool live_waits_for_young;

/* Tests count a lone server's scripts, and a count of its replicas would add one every 5 s. */
static inline bool live_skips_replicas(const char *url, const dlock_config *config)
{
    const bool is_lone = url != NULL && strncmp(url, "unix:", 5) == 0;
    return is_lone && !live_waits_for_young && strstr(url, "replicas") == NULL &&
           config->replicas == 0 && config->replicas_timeout_ms == 0;
}

/* For a child or a thread, which must not use cmocka. `error` may be NULL. */
static inline dlock_factory *try_open(const char *url, const dlock_config *config,
                                      dlock_error *error)
{
    dlock_config chosen = DLOCK_INIT;
    if (config != NULL) {
        chosen = *config;
    }
    if (chosen.abstain_ms == 0 && !live_waits_for_young) {
        chosen.abstain_ms = DLOCK_NO_ABSTAIN;
    }
    if (live_skips_replicas(url, &chosen)) {
        chosen.replicas = DLOCK_NO_REPLICAS;
    }
    return dlock_open(url, &chosen, error);
}

static inline dlock_factory *open_factory(const char *url, const dlock_config *config)
{
    dlock_error error;
    dlock_factory *factory = try_open(url, config, &error);
    if (factory == NULL) {
        fail_msg("dlock_open: %s", error.text);
    }
    return factory;
}

/* Every live test has a server of its own, and a factory that has not connected yet. */
static inline int live_setup(void **state)
{
    struct live *live = (struct live *)calloc(1, sizeof *live);
    assert_non_null(live);
    watchdog(60);
    *state = live;
    server_start(&live->server, false, NULL);
    live->factory = open_factory(live->server.url, NULL);
    return 0;
}

/* The last line of a test: while the handles on its stack are still there for callbacks. */
static inline void live_end(struct live *live)
{
    dlock_close(live->factory);
    live->factory = NULL;
}

/* A factory that is still there belongs to a test that failed: closing it could run callbacks on
 * handles that went with the test's stack. */
static inline int live_teardown(void **state)
{
    struct live *live = live_of(state);
    proxy_stop(&live->proxy);
    server_stop(&live->server);
    free(live);
    live_waits_for_young = false;
    return 0;
}

/* Another factory in place of the one that live_setup made. */
static inline void live_reopen(struct live *live, const char *url, const dlock_config *config)
{
    dlock_close(live->factory);
    live->factory = NULL;
    live->factory = open_factory(url, config);
}

#define LIVE live_setup, live_teardown

/* Where the library has a thread of its own, that goes on when a test fails, and a loop's calls are
 * still pending: what they write to must not go with the stack, and must be closed. */
#define FRESH(type, name) \
    static type name; \
    memset(&(name), 0, sizeof(name))

static inline int live_closing_teardown(void **state)
{
    struct live *live = live_of(state);
    if (live->factory != NULL) {
        if (live->server.pid > 0 && live->server.stopped) {
            server_continue(&live->server);
        }
        dlock_close(live->factory);
    }
    return live_teardown(state);
}

#define LIVE_CLOSED live_setup, live_closing_teardown

static inline int live_young_setup(void **state)
{
    live_waits_for_young = true;
    return live_setup(state);
}

/* For tests of restarts, which run the library's default. */
#define LIVE_YOUNG live_young_setup, live_teardown
#define LIVE_YOUNG_CLOSED live_young_setup, live_closing_teardown

/* For tests that are not about timeouts: no machine is slow enough to reach these. */
static inline const dlock_config *patient_config(void)
{
    static const dlock_config config = {.connect_timeout_ms = 30000, .command_timeout_ms = 30000};
    return &config;
}

static inline int live_patient_setup(void **state)
{
    live_setup(state);
    live_reopen(live_of(state), live_of(state)->server.url, patient_config());
    return 0;
}

#define LIVE_PATIENT live_patient_setup, live_closing_teardown

static inline dlock_stats stats_of(const dlock_factory *factory)
{
    dlock_stats stats;
    dlock_stats_get(factory, &stats);
    return stats;
}

#endif /* SUPPORT_LIVE_H */
