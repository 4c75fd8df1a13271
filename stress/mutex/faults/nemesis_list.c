/* The list of faults: what each one needs, and which ones --faults chooses. */
#include "stress/mutex/faults/nemesis_lanes.h"

#include <string.h>

static const struct {
    int origins;           /* that have it, as bits */
    const char *listed;    /* for --list-faults     */
    const char *missing;   /* for the error         */
} needs[] = {
    [NEEDS_NOTHING] = {~0, "", NULL},
    [NEEDS_CONSENT] = {~0, "; with --url only if named", NULL},
    [NEEDS_PRIVATE] = {~(1 << ORIGIN_URL), "; private servers only",
                       "servers of our own, without --url"},
    [NEEDS_QUORUM] = {1 << ORIGIN_QUORUM, "; with --quorum only", "--quorum"},
    [NEEDS_SERVER] = {1 << ORIGIN_SERVER | 1 << ORIGIN_QUORUM, "; private server only",
                      "a server of our own, without --url, --sentinel or --cluster"},
    [NEEDS_REPLICAS] = {1 << ORIGIN_FLEET | 1 << ORIGIN_CLUSTER, "; with --sentinel or --cluster",
                        "--sentinel or --cluster"},
    [NEEDS_FLEET] = {1 << ORIGIN_FLEET, "; with --sentinel only", "--sentinel"},
    [NEEDS_CLUSTER] = {1 << ORIGIN_CLUSTER, "; with --cluster only", "--cluster"},
};

const struct kind kinds[FAULT_COUNT] = {
#define FAULT(name, text, means, outside) {text, means, outside},
    FAULTS(FAULT)
#undef FAULT
};

enum need need_of(int fault)
{
    switch (fault) {
    case FAULT_STOP_SERVER:
    case FAULT_RESTART_SERVER:
    case FAULT_LOSE_SERVER:
        return NEEDS_SERVER;
    case FAULT_SCRIPT_FLUSH:
    case FAULT_FLUSHALL:
    case FAULT_CLIENT_PAUSE:
        return NEEDS_CONSENT;   /* others who use that server would notice */
    case FAULT_FAILOVER:
    case FAULT_KILL_MASTER:
    case FAULT_STOP_MASTER:
    case FAULT_KILL_REPLICA:
    case FAULT_ROLLING_RESTART:
    case FAULT_STOP_REPLICA:
        return NEEDS_REPLICAS;
    case FAULT_KILL_SENTINEL:
        return NEEDS_FLEET;
    case FAULT_MOVE_SLOT:
        return NEEDS_CLUSTER;
    case FAULT_CLOCK_BACK:
        return NEEDS_PRIVATE;
    case FAULT_HIDE_SERVERS:
    case FAULT_SPLIT_QUORUM:
        return NEEDS_QUORUM;
    default:
        return NEEDS_NOTHING;
    }
}

void nemesis_list(FILE *out)
{
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        fprintf(out, "  %-15s %s%s%s\n", kinds[fault].name, kinds[fault].means,
                needs[need_of(fault)].listed, kinds[fault].outside ? "; can lose locks" : "");
    }
}

/* Why it cannot be; NULL: it can. */
static const char *lacks(int fault, enum origin origin)
{
    enum need need = need_of(fault);
    return (needs[need].origins & 1 << origin) != 0 ? NULL : needs[need].missing;
}

/* With several servers FLUSHALL has to be named, so that it hides no lock lost by another fault. */
static void choose_all(enum origin origin, bool chosen[FAULT_COUNT])
{
    for (int fault = 0; fault < FAULT_COUNT; fault++) {
        chosen[fault] = lacks(fault, origin) == NULL &&
                        (need_of(fault) != NEEDS_CONSENT || origin >= ORIGIN_SERVER) &&
                        (fault != FAULT_FLUSHALL || origin == ORIGIN_SERVER);
    }
}

/* One word of the list. */
static bool choose_word(const char *word, size_t length, enum origin origin,
                        bool chosen[FAULT_COUNT], char *why, size_t room)
{
    bool without = length > 0 && word[0] == '-';
    const char *name = without ? word + 1 : word;
    size_t name_length = without ? length - 1 : length;
    int fault = 0;
    while (fault < FAULT_COUNT && (strlen(kinds[fault].name) != name_length ||
                                   strncmp(kinds[fault].name, name, name_length) != 0)) {
        fault++;
    }
    if (!without && length == 3 && strncmp(word, "all", 3) == 0) {
        choose_all(origin, chosen);
    } else if (!without && length == 4 && strncmp(word, "none", 4) == 0) {
        memset(chosen, 0, FAULT_COUNT * sizeof *chosen);
    } else if (fault == FAULT_COUNT) {
        snprintf(why, room, "unknown fault \"%.*s\"; see --list-faults",
                 (int)(length < 40 ? length : 40), word);
        return false;
    } else if (!without && lacks(fault, origin) != NULL) {
        snprintf(why, room, "%s needs %s", kinds[fault].name, lacks(fault, origin));
        return false;
    } else {
        chosen[fault] = !without;
    }
    return true;
}

bool nemesis_choose(const char *list, enum origin origin, bool chosen[FAULT_COUNT], char *why,
                    size_t room)
{
    bool good = true;
    memset(chosen, 0, FAULT_COUNT * sizeof *chosen);
    if (list[0] == '-') {
        choose_all(origin, chosen);
    }
    for (const char *word = list; good && word != NULL;) {
        size_t length = strcspn(word, ",");
        good = choose_word(word, length, origin, chosen, why, room);
        word = word[length] == ',' ? word + length + 1 : NULL;
    }
    return good;
}
