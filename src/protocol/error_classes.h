/* Classifies the error replies of servers and proxies. */
#pragma once
#include "base/config.h"
#include "base/scan.h"
#include "protocol/causes.h"
#include "protocol/verdict_types.h"

typedef struct dlocki_error_class {
    const char *begins;
    int kind;
    int cause;
} dlocki_error_class;

/* A proxy's errors for a missing server. twemproxy replies with the text of its errno. */
static const struct dlocki_proxy_error {
    const char *text;
    int cause;
} dlocki_proxy_errors[] = {
    {"no upstream host", DLOCKI_CAUSE_NO_BACKEND},
    {"upstream failure", DLOCKI_CAUSE_LOST_BACKEND},
    {"ERR Connection refused", DLOCKI_CAUSE_NO_BACKEND},
    {"ERR No such file or directory", DLOCKI_CAUSE_NO_BACKEND},
    {"ERR Connection timed out", DLOCKI_CAUSE_LOST_BACKEND},
    {"ERR Operation timed out", DLOCKI_CAUSE_LOST_BACKEND},
    {"ERR Connection reset by peer", DLOCKI_CAUSE_LOST_BACKEND},
    {"ERR Broken pipe", DLOCKI_CAUSE_LOST_BACKEND},
    {"ERR No route to host", DLOCKI_CAUSE_LOST_BACKEND},
    {"ERR Host is down", DLOCKI_CAUSE_LOST_BACKEND},
    {"ERR Network is unreachable", DLOCKI_CAUSE_LOST_BACKEND},
    {"ERR Network is down", DLOCKI_CAUSE_LOST_BACKEND},
};

/* The first word of an error gives its kind (redis.io, "RESP errors"). ERR is generic, so a longer
 * prefix is matched. The server's text is never passed on, because it may quote what we sent. */
static const dlocki_error_class dlocki_error_classes[] = {
    {"NOSCRIPT", DLOCKI_VERDICT_NOSCRIPT, DLOCKI_CAUSE_NO_SCRIPT},
    {"OOM", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_FULL},
    {"LOADING", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_LOADING},
    {"BUSY", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_BUSY},
    {"READONLY", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_REPLICA},
    {"MASTERDOWN", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_ORPHAN},
    {"MISCONF", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_CANNOT_SAVE},
    {"NOREPLICAS", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_FEW_REPLICAS},
    {"ERR WAIT cannot be used with", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_DEMOTED},
    {"UNBLOCKED", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_DEMOTED},
    {"MOVED", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_MOVED},   /* unless it can be followed */
    {"ASK", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_ASK},
    {"TRYAGAIN", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_SPLIT},
    {"CLUSTERDOWN", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_DOWN},
    {"ERR max number of clients", DLOCKI_VERDICT_LATER, DLOCKI_CAUSE_MANY_CLIENTS},
    {"ERR max requests limit", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_QUOTA},
    {"ERR max daily request", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_QUOTA},
    {"NOAUTH", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_NO_LOGIN},
    {"ERR Protocol error: unauth", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_NO_LOGIN},
    {"WRONGPASS", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_BAD_LOGIN},
    {"ERR invalid password", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_BAD_PASSWORD},
    {"ERR AUTH", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_NEEDLESS_LOGIN},
    {"ERR Client sent AUTH", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_NEEDLESS_LOGIN},
    {"NOPERM", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_DENIED},
    {"ERR The user executing", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_DENIED},
    {"ERR ACL failure", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_DENIED},
    {"DENIED", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_PROTECTED},
    {"NOPROTO", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_BAD_PROTOCOL},
    {"WRONGTYPE", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_OTHER_TYPE},
    {"ERR Key should be of string type", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_OTHER_TYPE},
    {"CROSSSLOT", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_NO_HASH_TAG},
    {"ERR Unknown Redis command", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_MISSING},
    {"ERR Unknown command called", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_MISSING},
    {"ERR unsupported command", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_MISSING},
    {"ERR unknown", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_UNKNOWN},
    {"ERR Unknown", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_UNKNOWN},
    {"ERR This instance has Lua", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_SCRIPTLESS},
    {"ERR This Redis command is not allowed", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_NOT_IN_SCRIPTS},
    {"ERR This Valkey command is not allowed", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_NOT_IN_SCRIPTS},
    {"ERR Could not find scripting engine", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_SCRIPTLESS},
    {"ERR syntax", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_BAD_OPTION},
    {"ERR invalid expire", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_BAD_EXPIRY},
    {"ERR wrong number", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_BAD_ARGUMENTS},
    {"ERR DB index", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_BAD_DATABASE},
    {"ERR SELECT", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_ONE_DATABASE},
    {"ERR value is not a valid float", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_TOO_OLD},
    {"ERR value is not", DLOCKI_VERDICT_REFUSED, DLOCKI_CAUSE_BAD_FENCE},
};

/* Before Redis 7, script errors are wrapped: "ERR Error running script (call to f_...):
 * @user_script:1: @user_script: 1: -WORD ...", or "@user_script: 1: -WORD ..." if the script caught
 * and returned the error. Returns a pointer to WORD, or NULL if the error is not wrapped. */
static const char *dlocki_unwrap(const char *text)
{
    const char *mark = strstr(text, "@user_script:");
    if (mark == NULL || (mark != text && strncmp(text, "ERR Error running script", 24) != 0)) {
        return NULL;
    }
    while (strncmp(mark, "@user_script:", 13) == 0) {
        mark += 13;
        mark += strspn(mark, " 0123456789:");
    }
    return *mark == '-' ? mark + 1 : mark;
}

/* Is this error about EVAL or EVALSHA itself? Servers word that differently, but all quote the
 * command first. */
static bool dlocki_is_about_eval(const char *text)
{
    dlocki_part name;
    name.from = text + strcspn(text, "'`");
    name.from += *name.from != 0;
    name.to = name.from + strcspn(name.from, "'`");
    return dlocki_among("eval evalsha", name) &&
           (strncmp(text, "NOPERM ", 7) == 0 || strstr(text, "nknown") != NULL ||
            strstr(text, "not allowed") != NULL || strstr(text, "support") != NULL);
}

/* Returns the cause of a proxy's error. Only a whole text counts, because fail_open will apply. */
static int dlocki_proxy_cause(const char *text)
{
    for (size_t i = 0; i < sizeof dlocki_proxy_errors / sizeof *dlocki_proxy_errors; i++) {
        if (strcmp(text, dlocki_proxy_errors[i].text) == 0) {
            return dlocki_proxy_errors[i].cause;
        }
    }
    return DLOCKI_CAUSE_NONE;
}

/* NULL: the table has no class for this error. */
static const dlocki_error_class *dlocki_error_class_of(const char *said)
{
    for (size_t i = 0; i < sizeof dlocki_error_classes / sizeof *dlocki_error_classes; i++) {
        const char *begins = dlocki_error_classes[i].begins;
        bool word = strchr(begins, ' ') == NULL;
        if (!word && strncmp(said, "ERR ", 4) != 0) {
            begins += 4;   /* some servers omit "ERR " inside scripts */
        }

        size_t length = strlen(begins);
        if (strncmp(said, begins, length) == 0 &&
            (!word || said[length] == ' ' || said[length] == 0)) {
            return &dlocki_error_classes[i];
        }
    }
    return NULL;
}

static void dlocki_classify(const char *text, dlocki_verdict *verdict)
{
    verdict->cause = dlocki_proxy_cause(text);
    if (verdict->cause != DLOCKI_CAUSE_NONE) {
        verdict->kind = DLOCKI_VERDICT_LATER;
        return;
    }

    const char *inner = dlocki_unwrap(text);
    if (inner == NULL && dlocki_is_about_eval(text)) {
        verdict->kind = DLOCKI_VERDICT_REFUSED;
        verdict->cause = DLOCKI_CAUSE_SCRIPTLESS;
        return;
    }

    const dlocki_error_class *is = dlocki_error_class_of(inner != NULL ? inner : text);
    if (is != NULL) {
        verdict->kind = is->kind;
        verdict->elsewhere = is->cause == DLOCKI_CAUSE_REPLICA || is->cause == DLOCKI_CAUSE_ORPHAN;
        verdict->cause = is->cause;
        return;
    }

    /* With cluster-allow-reads-when-down, a script starts, and its first write fails. */
    if (strstr(text, "while the cluster is down") != NULL) {
        verdict->kind = DLOCKI_VERDICT_LATER;
        verdict->cause = DLOCKI_CAUSE_DOWN;
        return;
    }

    verdict->kind = DLOCKI_VERDICT_DOUBT;
    verdict->cause = DLOCKI_CAUSE_OTHER_ERROR;
}

/* Does this error leave open whether the command has run, or will still run? */
static bool dlocki_may_have_run(const dlocki_verdict *verdict)
{
    return verdict->kind == DLOCKI_VERDICT_DOUBT || verdict->cause == DLOCKI_CAUSE_LOST_BACKEND;
}

/* The cause for the commands that a failed WAIT was to confirm. */
static int dlocki_wait_cause(int cause)
{
    switch (cause) {
    case DLOCKI_CAUSE_NONE:
        return DLOCKI_CAUSE_UNACKED;
    case DLOCKI_CAUSE_DENIED:
        return DLOCKI_CAUSE_WAIT_DENIED;
    case DLOCKI_CAUSE_UNKNOWN:
    case DLOCKI_CAUSE_MISSING:
        return DLOCKI_CAUSE_WAIT_MISSING;
    default:
        return cause;
    }
}

/* Can retrying not fix this error? If only WAIT was refused, the command itself has run, so its
 * verdict is DOUBT. */
static bool dlocki_is_refusal(const dlocki_verdict *verdict)
{
    return verdict->kind == DLOCKI_VERDICT_REFUSED || verdict->cause == DLOCKI_CAUSE_WAIT_DENIED ||
           verdict->cause == DLOCKI_CAUSE_WAIT_MISSING;
}

/* Would the server's own words say more than the text of this cause? */
static bool dlocki_is_vague(int cause)
{
    return cause == DLOCKI_CAUSE_OTHER_ERROR || cause == DLOCKI_CAUSE_UNKNOWN ||
           cause == DLOCKI_CAUSE_MISSING;
}

/* A script puts NOTIME before the server's error about TIME. Unless that error is temporary, the
 * server refuses the command, in whatever words. */
static void dlocki_judge_error(const char *text, dlocki_verdict *verdict)
{
    if (strncmp(text, "NOTIME ", 7) != 0) {
        dlocki_classify(text, verdict);
        return;
    }

    dlocki_classify(text + 7 + (text[7] == '-'), verdict);   /* Dragonfly keeps the dash */
    if (verdict->kind != DLOCKI_VERDICT_LATER) {
        verdict->kind = DLOCKI_VERDICT_REFUSED;
        verdict->cause = DLOCKI_CAUSE_NO_TIME;
    }
}
