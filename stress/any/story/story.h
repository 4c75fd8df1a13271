/* Turns the text of a scenario into steps. */
#ifndef ANY_STORY_H
#define ANY_STORY_H

#include "stress/any/story/steps.h"

#include <limits.h>

enum { STEPS_MAX = 100 };

struct story {
    char name[PATH_MAX];
    bool is_from_file;
    bool needs_new_victim;   /* A must not have served another run */
    struct step steps[STEPS_MAX];
    int count;
    unsigned traits;   /* of all its steps */
    int servers;       /* the least number that its steps need */
    int64_t least_lease;
    bool cast[WORKERS];
};

enum { QUORUM_MIN = 3 };

/* Loads a built-in scenario, or else the file of that name. Complains if it fails. */
bool story_load(struct story *story, const char *name);

/* The same for a story that the sweep has written. */
bool story_compose(struct story *story, const char *name, const char *text);

#endif /* ANY_STORY_H */
