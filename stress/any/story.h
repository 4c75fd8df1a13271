/* Turns the text of a scenario into steps. */
#ifndef ANY_STORY_H
#define ANY_STORY_H

#include "stress/any/steps.h"

enum { STEPS_MAX = 100 };

struct story {
    const char *name;
    struct step steps[STEPS_MAX];
    int count;
    unsigned traits;   /* of all its steps */
    int servers;       /* the least number that its steps need */
    bool cast[WORKERS];
};

enum { QUORUM_MIN = 3 };

/* Loads a built-in scenario, or else the file of that name. Complains if it fails. */
bool story_load(struct story *story, const char *name);

#endif /* ANY_STORY_H */
