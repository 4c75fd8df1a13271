/* The state of a run, which the set-up, the run itself and the outcome share. */
#ifndef MUTEX_RUN
#define MUTEX_RUN

#include "stress/mutex/faults/nemesis.h"
#include "stress/mutex/monitor/user_servers.h"
#include "stress/shared/servers/server.h"
#include "stress/shared/workers/crew.h"
#include "stress/shared/workers/worker.h"

enum {
    COMMAND_MAX = 2048,
    FAULTS_SPARE = 100 + CHANGES_MAX,   /* for those that are noted after the room runs out   */
    FAULTS_ROOM = 100000
};

/* The whole run, as its parent sees it. */
struct run {
    struct work work;
    struct crew crew;
    struct server server;
    struct site site;       /* with --tls: the certificates and the port of `server` */
    struct fleet fleet;
    struct nodes nodes;
    struct clocks clocks;
    enum origin origin;
    bool replicated;        /* every replica knows of each lock */
    struct nemesis *nemesis;
    struct lookout *lookout;
    struct sightings sightings;   /* with --url */
    const char *refusal;          /* of a fault, by the user's servers */
    bool faults[FAULT_COUNT];
    struct fault_note fault_notes[FAULTS_ROOM];
    struct fault_tape fault_tape;
    struct history history;
    char command[COMMAND_MAX];   /* and, at the end, why the run was shorter */
    char prefix[32];
    int64_t began;          /* microseconds */
    int64_t ended;
    bool failed_fast;
    bool has_keys;          /* on the server */
};

extern struct run run;

bool is_interrupted(void);
enum setup setup_of_servers(void);
bool run_processes(void);

#endif /* MUTEX_RUN */
