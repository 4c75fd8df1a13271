/* The list of faults, as the command line names them. */
#ifndef STRESS_NEMESIS_LIST_H
#define STRESS_NEMESIS_LIST_H

#include "tests/stress/nemesis/world.h"

#include <stdlib.h>
#include <string.h>

/* Sets of faults. */
enum { REFUSED = -1 };
enum {
    FLEET = ((1 << FAULT_MOVE_SLOT) - (1 << FAULT_FAILOVER)) | 1 << FAULT_ROLLING_RESTART |
            1 << FAULT_STOP_REPLICA
};
enum { ALL = ((1 << FAULT_FAILOVER) - 1) | 1 << FAULT_CLOCK_BACK };
enum { QUORUM = 1 << FAULT_HIDE_SERVERS | 1 << FAULT_SPLIT_QUORUM };
enum { CONSENT = 1 << FAULT_SCRIPT_FLUSH | 1 << FAULT_FLUSHALL | 1 << FAULT_CLIENT_PAUSE };
enum { SERVER = 1 << FAULT_STOP_SERVER | 1 << FAULT_RESTART_SERVER | 1 << FAULT_LOSE_SERVER };
enum { GUEST = ALL & ~CONSENT & ~SERVER & ~(1 << FAULT_CLOCK_BACK) };
enum { CLUSTER = (FLEET & ~(1 << FAULT_KILL_SENTINEL)) | 1 << FAULT_MOVE_SLOT };

TEST(lists_are_read)
{
    static const struct {
        const char *list;
        enum origin origin;
        int chosen;
    } cases[] = {
        {"all", ORIGIN_SERVER, ALL},
        {"all", ORIGIN_URL, GUEST},
        {"all", ORIGIN_FLEET, (ALL & ~SERVER & ~(1 << FAULT_FLUSHALL)) | FLEET},
        {"all", ORIGIN_CLUSTER, (ALL & ~SERVER & ~(1 << FAULT_FLUSHALL)) | CLUSTER},
        {"all", ORIGIN_QUORUM, (ALL & ~(1 << FAULT_FLUSHALL)) | QUORUM},
        {"clock-back", ORIGIN_URL, REFUSED},
        {"stop-replica", ORIGIN_URL, REFUSED},
        {"split-quorum", ORIGIN_URL, REFUSED},
        {"move-slot", ORIGIN_FLEET, REFUSED},
        {"none", ORIGIN_SERVER, 0},
        {"stop-holder", ORIGIN_SERVER, 1 << FAULT_STOP_HOLDER},
        {"stop-holder,proxy-cut", ORIGIN_SERVER, 1 << FAULT_STOP_HOLDER | 1 << FAULT_PROXY_CUT},
        {"-flushall", ORIGIN_SERVER, ALL & ~(1 << FAULT_FLUSHALL)},
        {"-kill-clients", ORIGIN_URL, GUEST & ~(1 << FAULT_KILL_CLIENTS)},
        {"all,-flushall,-lose-server", ORIGIN_SERVER,
         ALL & ~(1 << FAULT_FLUSHALL) & ~(1 << FAULT_LOSE_SERVER)},
        {"all,flushall", ORIGIN_URL, GUEST | 1 << FAULT_FLUSHALL},
        {"flushall", ORIGIN_URL, 1 << FAULT_FLUSHALL},
        {"flushall,kill-master", ORIGIN_FLEET, 1 << FAULT_FLUSHALL | 1 << FAULT_KILL_MASTER},
        {"none,flushall,none", ORIGIN_SERVER, 0},
        {"-stop-server", ORIGIN_URL, GUEST},
        {"stop-server", ORIGIN_URL, REFUSED},
        {"lose-server", ORIGIN_URL, REFUSED},
        {"restart-server", ORIGIN_FLEET, REFUSED},
        {"proxy-cut", ORIGIN_FLEET, 1 << FAULT_PROXY_CUT},
        {"kill-master", ORIGIN_SERVER, REFUSED},
        {"failover", ORIGIN_URL, REFUSED},
        {"rolling-restart", ORIGIN_QUORUM, REFUSED},
        {"", ORIGIN_SERVER, REFUSED},
        {"stop-holder,", ORIGIN_SERVER, REFUSED},
        {"stop-holder,,proxy-cut", ORIGIN_SERVER, REFUSED},
        {"stop", ORIGIN_SERVER, REFUSED},
        {"stop-holders", ORIGIN_SERVER, REFUSED},
        {"-", ORIGIN_SERVER, REFUSED},
        {"-all", ORIGIN_SERVER, REFUSED},
        {"all stop-holder", ORIGIN_SERVER, REFUSED},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        bool chosen[FAULT_COUNT];
        char why[256] = "";
        bool good = nemesis_choose(cases[i].list, cases[i].origin, chosen, why, sizeof why);
        int mask = good ? 0 : REFUSED;
        for (int fault = 0; good && fault < FAULT_COUNT; fault++) {
            mask |= chosen[fault] ? 1 << fault : 0;
        }
        if (mask != cases[i].chosen || good == (why[0] != '\0')) {
            fail_msg("\"%s\": %x, \"%s\"", cases[i].list, (unsigned)mask, why);
        }
    }
}

TEST(every_fault_is_explained)
{
#define FAULT(name, text, means, outside) "  " text " ",
    static const char *const names[] = {FAULTS(FAULT)};
#undef FAULT
    char *text = NULL;
    size_t size = 0;
    int lines = 0;
    FILE *out = open_memstream(&text, &size);
    assert_non_null(out);
    nemesis_list(out);
    fclose(out);
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        assert_non_null(strstr(text, names[fault]));
    }
    for (const char *line = text; *line != '\0'; line = strchr(line, '\n') + 1) {
        assert_true(strcspn(line, "\n") <= 100);
        lines++;
    }
    assert_int_equal(lines, FAULT_COUNT);
    free(text);
}

#endif /* STRESS_NEMESIS_LIST_H */
