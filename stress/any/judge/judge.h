/* Reads a timeline, and finds what the lock did wrong. It knows nothing about scenarios. */
#ifndef ANY_JUDGE_H
#define ANY_JUDGE_H

#include "stress/any/judge/timeline.h"

enum rule {
    RULE_OVERLAP,
    RULE_EXPIRED,
    RULE_STALE_HOLD,
    RULE_FOREIGN_RELEASE,
    RULE_EMPTY_VOTE,
    RULE_STUCK,
    RULE_STARVED,
    RULE_NO_RECOVERY,
    RULE_FALSE_BUSY,
    RULE_FALSE_ERROR,
    RULE_CLIENT_CLOCK,
    RULE_FAIL_OPEN,
    RULE_DATA_LOSS,
    RULE_FALSE_LOST,
    RULE_OLD_FENCE,
    RULE_NO_RENEWAL,
    RULES
};

enum weight { WEIGHT_NOTE, WEIGHT_UNAVOIDABLE, WEIGHT_VIOLATION };

extern const struct rule_info {
    const char *name;
    enum weight weight;
} judge_rules[RULES];

enum { CITED_MAX = 16 };

struct breach {
    const struct event *event;   /* the first that broke the rule; NULL = none did */
    char text[TEXT_MAX];
    const struct event *grants[2];   /* of two holders, the earlier first; or NULL */

    /* causes.c adds these. */
    char facts[TEXT_MAX];
    const char *remedy;   /* NULL unless the facts single one out */
    const struct event *cited[CITED_MAX];
    int cited_count;
};

/* It points into the timeline. */
struct ruling {
    struct breach breaches[RULES];
    const char *doubt;            /* why a rule could not be decided; NULL = all were */
    int64_t sure_until[WORKERS];  /* each worker's last hold lasts at least this long */
    int64_t lease_end[WORKERS];   /* the earliest end of that hold's first lease      */
    bool replaced[WORKERS];       /* another worker has acquired since that hold began */
    bool failed_open[WORKERS];    /* no server has granted that hold                  */
};

void judge_timeline(const struct timeline *timeline, struct ruling *ruling);

/* Must a reader see this event to understand the breach? */
bool breach_cites(const struct breach *breach, const struct event *event);

#endif /* ANY_JUDGE_H */
