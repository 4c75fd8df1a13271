/* The model of a server against a real one: the same commands in the same order must be answered
 * the same, leave the same keys behind, and send the same messages. Among them are the library's
 * own scripts, with whatever a queue, a counter or a lock may hold.
 *
 * Clocks cannot be the same, so they are dealt with in two ways. As a rule scripts are told the
 * time by the test, through two more keys, and all that follows from it must be equal; that time
 * passes is done to the real server by setting what is left of every lease, once it has been
 * compared. In the other runs the scripts are as they are, and read the clock of their server: what
 * is an instant may then differ by as much as the test has taken so far. So may leases in both.
 *
 * DLOCK_SEED=n replays one sequence and tells what it does; DLOCK_SEEDS=n runs so many, of which a
 * sanitizer, with which each takes several times as long, runs a quarter. */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"

#include "tests/harness/model/model.h"
#include "tests/harness/random.h"
#include "tests/harness/model/request.h"
#include "tests/harness/servers/servers.h"
#include "tests/harness/support.h"

enum {
    SEQUENCES = 3000,
    SLOWER = SANITIZED ? 4 : 1,
    STEPS = 40,
    LOCKS = 3,
    INBOXES = 3, /* as many factories */
    OWNERS = 6,
    WORDS_MAX = 48,
    WORD_BYTES = 4096,
    TRIES = 6,
    SAFE_MS = 4000 /* what a lease must have left, and the longest that a sequence may take */
};

#define START_US INT64_C(1700000000123456)

/* Each part may use the code above, and the parts that are included before it. */
#include "tests/model/comparison/servers.h"
#include "tests/model/comparison/compare.h"
#include "tests/model/comparison/script_steps.h"
#include "tests/model/comparison/command_steps.h"
#include "tests/model/comparison/conversion_steps.h"
#include "tests/model/comparison/server_steps.h"
#include "tests/model/comparison/sequences.h"
#include "tests/model/comparison/cases.h"
#include "tests/model/comparison/cluster.h"
#include "tests/model/comparison/sentinel.h"
#include "tests/model/comparison/alone.h"

static int begin(void **state)
{
    char version[256];
    (void)state;
    server_start(&both.server, false, NULL);
    server_do(&both.server, "ACL SETUSER admin on >secret +@all ~* &*");
    server_text(&both.server, version, sizeof version, "EVAL %s 0",
                "return string.match(redis.call('INFO', 'server'), 'redis_version:([%d.]+)')");
    both.is_7_0 = strncmp(version, "7.0.", 4) == 0;
    both.lua = model_lua_open();
    begin_anew();
    return 0;
}

static int end(void **state)
{
    (void)state;
    for (int i = 0; i < INBOXES; i++) {
        redisFree(both.inboxes[i]);
        model_client_close(both.model, &both.model_inboxes[i]);
        free(both.streams[i].bytes);
    }
    redisFree(both.client);
    redisFree(both.admin);
    model_close(both.model);
    model_lua_close(both.lua);
    server_stop(&both.server);
    return 0;
}

int main(void)
{
    if (getenv("DLOCK_SEEDS") == NULL) {
        watchdog(280);
    }
    return run_suite_between(begin, end);
}
