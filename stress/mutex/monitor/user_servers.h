/* Observes the user's servers during a run, and notices new masters, restarts and lost data.
 *
 * It writes the time into a key beside the locks, many times a second. What a server still has of
 * these writes shows whether it lost data, and since when. That needs no right that a lock does not
 * need. INFO tells a restart from a new master at the same address.
 *
 * Each change becomes the note of the fault with the same effect. So the judge excuses what it
 * would excuse if the test had injected that fault, except for two holders. */
#ifndef LOOKOUT_H
#define LOOKOUT_H

#include "stress/shared/workers/worker.h"

/* The `part` of link_key for the keys that it writes. The caller removes them. */
#define LOOKOUT_KEY "seen"

enum { LOOKOUT_LIMITS = 4 };

struct sightings {
    struct change changes[CHANGES_MAX];
    const char *limits[LOOKOUT_LIMITS];   /* what it could not observe: sentences, or NULL */
    bool is_cluster;
    bool awaits_replicas;                 /* these two as in struct history                */
    bool replicated;
    bool several_masters;                 /* a connection may have led to a former master  */
};

struct lookout;

/* Starts a process that observes work->url, and returns when it has tried each server. `flushes`:
 * the test itself deletes data. NULL: errno says why. */
struct lookout *lookout_open(const struct work *work, bool flushes, bool (*is_interrupted)(void));

/* Call it after the workers have ended. Ends the process, and appends a note for each change. */
void lookout_close(struct lookout *lookout, struct fault_tape *tape, struct sightings *sightings);

#endif /* LOOKOUT_H */
