/* Cases for doctor: a server with values at the thresholds, and the level of each finding. */
#ifndef FUZZ_CLI_DOCTOR_H
#define FUZZ_CLI_DOCTOR_H

#include "fuzz/command/calls.h"

struct patient {
    struct report report;
    struct draft info;
    struct draft replies;   /* the other sections of the world's input */
    int count;
    struct {
        const char *subject;
        int level;
        const char *words;
    } findings[16];
    bool is_old;   /* its scripts ignore min-replicas-to-write */
    bool is_node;  /* of a cluster, so the addresses in its INFO are not visited */
    int replicas;
};

enum { NO_FINDING = -1 };

static inline void patient_expect(struct patient *patient, const char *subject, int level,
                                  const char *words)
{
    patient->findings[patient->count].subject = subject;
    patient->findings[patient->count].level = level;
    patient->findings[patient->count++].words = words;
}

static inline int warning_if(bool is_bad)
{
    return is_bad ? LEVEL_WARNING : LEVEL_OK;
}

/* Returns the value. -1: the server does not show this setting. */
static inline int patient_setting(struct patient *patient, const char *name, int64_t value)
{
    if (value >= 0) {
        draft_add(&patient->replies, "\n@%s\n%s\n%d", name, name, (int)value);
    }
    return (int)value;
}

static inline void patient_version(struct patient *patient)
{
    const int version = (int)DICE_NUMBER(599, 619, 620, 626, 627, 630, 700, 700);
    const char *other = DICE_WORD("", "", "", "valkey_version:8\r\n", "garnet_version:1\r\n");
    draft_add(&patient->info, "%sredis_version:%d.%d.%d\r\n", other, version / 100,
              version / 10 % 10, version % 10);

    patient->is_old = other[0] == 0 && version < 627;
    const int level = warning_if(patient->is_old && patient->replicas > 0);
    patient_expect(patient, "version", patient->is_old && version < 620 ? LEVEL_PROBLEM : level,
                   "");
    patient_expect(patient, "safety", other[0] == 'g' ? LEVEL_WARNING : NO_FINDING, "Garnet");

    const int role = dice(3);
    draft_add(&patient->info, "role:%s\r\ncluster_enabled:%d\r\n",
              role == LEVEL_PROBLEM ? "slave" : "master", role == LEVEL_WARNING);
    patient->is_node = role == LEVEL_WARNING;
    patient_expect(patient, "role", role, "");
}

static inline void patient_memory(struct patient *patient)
{
    const int most = 100 * dice(2);
    const int used = 90 + dice(2);
    const bool evicts = dice_one_in(2);
    draft_add(&patient->info, "maxmemory_policy:%s\r\nmaxmemory:%d\r\nused_memory:%d\r\n",
              evicts ? "allkeys-lru" : "noeviction", most, used);
    patient_expect(patient, "eviction", evicts && most > 0 ? LEVEL_PROBLEM : warning_if(evicts),
                   "");
    patient_expect(patient, "memory", most > 0 && used == 91 ? LEVEL_WARNING : NO_FINDING,
                   "91 of 100 bytes are used; a full server grants no locks: raise");
}

/* Returns whether each write reaches the disk. `loss` gets the words for a crash of the host. */
static inline bool patient_fsync(struct patient *patient, const char **loss)
{
    const char *policy = DICE_WORD("always", "always", "everysec", "no", "");
    const char *skips = DICE_WORD("no", "yes", "");
    if (policy[0] != 0) {
        draft_add(&patient->replies, "\n@appendfsync\nappendfsync\n%s", policy);
    }
    if (skips[0] != 0) {
        draft_add(&patient->replies, "\n@no-appendfsync-on-rewrite\nname\n%s", skips);
    }

    if (policy[0] == 0 || (policy[0] != 'n' && skips[0] == 0)) {
        *loss = "unknown";
        return false;
    }
    if (policy[0] == 'n' || skips[0] == 'y') {
        *loss = "30 s";
        return false;
    }
    *loss = policy[0] == 'a' ? "loses no lock" : "last second";
    return policy[0] == 'a';
}

static inline void patient_persistence(struct patient *patient)
{
    const bool appends = dice_one_in(2);
    const char *loss;
    const bool is_synced = patient_fsync(patient, &loss);
    const bool has_file = dice_one_in(2);
    const bool is_unsaved = dice_one_in(2);
    const int rewrites = dice(2);
    draft_add(&patient->info, "aof_enabled:%d\r\naof_rewrites:%d\r\nconfig_file:%s\r\n", appends,
              rewrites, has_file ? "f" : "");
    draft_add(&patient->replies,
              "\n@commandstats\ncmdstat_config|get:calls=1\r\n"
              "cmdstat_config|set:calls=%d,failed_calls=1",
              1 + is_unsaved);
    patient_expect(patient, "restart", warning_if(is_unsaved),
                   is_unsaved && has_file ? "run CONFIG REWRITE" : "");

    patient->report.setup.quorum = 3 * dice(2);
    if (patient->report.setup.quorum > 0 && !(appends && is_synced)) {
        const bool may_be_safe = appends && strcmp(loss, "unknown") == 0;
        patient_expect(patient, "persistence", may_be_safe ? LEVEL_WARNING : LEVEL_PROBLEM,
                       "abstain_ms=0");
    } else if (!appends || (rewrites > 0 && is_unsaved)) {
        patient_expect(patient, "persistence", LEVEL_WARNING, "a restart can free");
    } else {
        const bool is_bad = strcmp(loss, "30 s") == 0 || strcmp(loss, "unknown") == 0;
        patient_expect(patient, "persistence", warning_if(is_bad), loss);
    }
}

static inline void patient_clients(struct patient *patient)
{
    const int count = (int)DICE_NUMBER(0, 90, 91);
    const int most = 100 * dice(2);
    const bool has_limit = patient_setting(patient, "maxclients", DICE_NUMBER(0, 999)) + most > 0;
    draft_add(&patient->info, "connected_clients:%d\r\nmaxclients:%d\r\n", count, most);
    patient_expect(patient, "clients",
                   count > 0 && has_limit ? warning_if(most > 0 && count == 91) : NO_FINDING, "");

    const int idle = patient_setting(patient, "timeout", DICE_NUMBER(-1, 0, 1));
    const int keepalive = patient_setting(patient, "tcp-keepalive", DICE_NUMBER(-1, 0, 60, 61));
    if (idle == -1 || keepalive == -1) {
        patient_expect(patient, "settings", LEVEL_WARNING, "not checked");
    } else {
        patient_expect(patient, "idle clients", LEVEL_OK, idle == 0 ? "stay" : "after 1 s");
        patient_expect(patient, "dead clients", warning_if(keepalive != 60), "");
    }
}

static inline void patient_replication(struct patient *patient)
{
    const int count = patient->replicas;
    const int wanted = patient_setting(patient, "min-replicas-to-write", dice(3));
    const int lag = patient_setting(patient, "min-replicas-max-lag", DICE_NUMBER(0, 10, 11));
    const int delay = patient_setting(patient, "repl-diskless-sync-delay", dice(2));
    const bool is_enforced = wanted != 0 && lag != 0;
    draft_add(&patient->replies, "\n@repl-diskless-sync\nrepl-diskless-sync\nyes");
    draft_add(&patient->info, "connected_slaves:%d\r\n", count);
    patient_expect(patient, "replicas",
                   is_enforced && count < wanted ? LEVEL_PROBLEM : warning_if(count > 0), "");
    if (count == 0) {
        patient_expect(patient, "min replicas", NO_FINDING, "");
        return;
    }

    const bool is_sound = wanted == 1 && count == 2 && lag == 10 && !patient->is_old;
    draft_add(&patient->info, "min_slaves_good_slaves:%d\r\n", count);
    patient_expect(patient, "min replicas", warning_if(!is_sound),
                   !is_enforced && count == 1 ? "add a second" : "");
    patient_expect(patient, "resync", is_enforced && delay > 0 ? LEVEL_WARNING : NO_FINDING, "");
}

/* The replica's clock is a year ahead, so that no pause of this process changes the finding. */
static inline void patient_replica(struct patient *patient)
{
    const int port = (int)DICE_NUMBER(0, 1, 65535, 65536);
    const int lag = 2 + dice(2);
    draft_add(&patient->info, "master_replid:a\r\nslave0:ip=h.1,port=%d,state=online,lag=%d\r\n",
              port, lag);
    draft_add(&patient->replies, "\n@TIME\n1\n0\n@replica TIME\n31536000\n0"
                                 "\n@replica INFO\nrole:slave\r\nmaster_replid:a");

    patient_expect(patient, "clock", LEVEL_WARNING, "one clock is wrong");
    patient_expect(patient, "replica lag", warning_if(lag == 3), port == 1 ? " h.1:1: " : "");
    patient_expect(patient, "replica time", patient->is_node ? NO_FINDING : LEVEL_WARNING,
                   port == 1 || port == 65535 ? "clock is +" : "no valid address");
}

static inline bool has_finding(const char *output, const char *subject, int level,
                               const char *words)
{
    enum { SUBJECT_COLUMN = 9 };
    for (const char *line = output; *line != 0; line += strcspn(line, "\n") + 1) {
        if (strncmp(line + SUBJECT_COLUMN, subject, strlen(subject)) == 0) {
            const char *found = strstr(line, words);
            const bool has_words = found != NULL && found < line + strcspn(line, "\n");
            return level != NO_FINDING && line[0] == levels[level][0] && has_words;
        }
    }
    return level == NO_FINDING;
}

static inline void doctor_case(void)
{
    const struct settings settings = {.json = false};
    struct patient patient = {.report = {.settings = &settings, .server.factory = &world_master},
                              .replicas = dice(3)};
    patient_version(&patient);
    patient_memory(&patient);
    patient_persistence(&patient);
    patient_clients(&patient);
    patient_replication(&patient);
    patient_replica(&patient);

    draft_add(&patient.replies, "\n@INFO\n%s", patient.info.text);
    world.input = patient.replies.text;
    check_server(&patient.report);
    world.input = "";

    FUZZ_CHECK(fflush(stdout) == 0);
    draft_add(&patient.replies, "%s", world.out.text);
    for (int i = 0; i < patient.count; i++) {
        DRAFT_CHECK(&patient.replies,
                    has_finding(world.out.text, patient.findings[i].subject,
                                patient.findings[i].level, patient.findings[i].words));
    }
}

#endif /* FUZZ_CLI_DOCTOR_H */
