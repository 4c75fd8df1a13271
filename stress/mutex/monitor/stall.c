#include "stress/mutex/monitor/stall.h"

#include "stress/shared/workers/witness.h"

#include <string.h>

/* By then a server that the nemesis has stopped or killed runs again. */
enum { ASK_AFTER_MS = 10000, ROLE_MAX = 256 };

/* A late or outdated REPLICAOF from one sentinel can demote the master that another has promoted.
 * Sentinels accept such a master for down-after-milliseconds plus 20 s after they notice it. */
static const char *stall_state(struct fleet *fleet)
{
    static const char serves[] = "master ";
    char role[ROLE_MAX];
    int master = fleet_master(fleet);
    if (master < 0) {
        return "the sentinels named different masters, or one did not reply";
    }
    if (!member_ask(fleet, &fleet->members[master], role, sizeof role, "ROLE")) {
        return "the master did not reply";
    }
    return strncmp(role, serves, strlen(serves)) == 0
               ? "the master replied, and all sentinels named it"
               : "the sentinels named a replica as the master; they correct that after about 30 s";
}

void stall_watch(struct stall *stall, const struct nemesis_options *options, int64_t now)
{
    uint64_t acquired = 0;
    if (options->fleet == NULL || options->work == NULL) {
        return;
    }
    for (int process = 0; process < options->processes; process++) {
        acquired += atomic_load(&options->work->witness->acquired[process]);
    }
    if (stall->since == 0 || acquired != stall->acquired) {
        stall->acquired = acquired;
        stall->since = now;
        stall->state = NULL;
    }
    if (stall->state == NULL && now - stall->since >= ASK_AFTER_MS * INT64_C(1000)) {
        stall->state = stall_state(options->fleet);
    }
    if (now - stall->since > stall->longest) {
        stall->longest = now - stall->since;
        stall->worst = stall->state;
    }
}
