/* Judges the user's rights. A test lock does not use all of them, and a replica grants no test
 * lock. So a script asks the server for each right, which changes nothing there. */
#include "cli/base/words.h"
#include "cli/doctor/doctor.h"

#include <stdio.h>
#include <string.h>

enum need { ALWAYS, IN_CLUSTER, WITH_REPLICAS };

/* The rights of docs/operations.md that a connection does not try by itself. */
static const struct right {
    const char *rule;
    const char *call;   /* Lua; Redis checks the number of arguments */
    unsigned features;
    enum need need;
} all_rights[] = {
    {"+evalsha", "'EVALSHA', '', 2, key, helper", WORKS_ALL, ALWAYS},
    {"+get", "'GET', key", WORKS_ALL, ALWAYS},
    {"+getrange", "'GETRANGE', key, 0, 0", WORKS_ALL, ALWAYS},
    {"+set", "'SET', key, ''", WORKS_ALL, ALWAYS},
    {"+del", "'DEL', key", WORKS_ALL, ALWAYS},
    {"+exists", "'EXISTS', key", WORKS_ALL, ALWAYS},
    {"+pexpire", "'PEXPIRE', key, 0", WORKS_ALL, ALWAYS},
    {"+pttl", "'PTTL', key", WORKS_ALL, ALWAYS},
    {"+time", "'TIME'", WORKS_ALL, ALWAYS},
    {"+zadd", "'ZADD', helper, 0, ''", WORKS_ALL, ALWAYS},
    {"+zincrby", "'ZINCRBY', helper, 0, ''", WORKS_FENCE, ALWAYS},
    {"+zscore", "'ZSCORE', helper, ''", WORKS_FENCE | WORKS_SHARING, ALWAYS},
    {"+zrem", "'ZREM', helper, ''", WORKS_QUEUE | WORKS_SHARING, ALWAYS},
    {"+zcard", "'ZCARD', helper", WORKS_ALL, ALWAYS},
    {"+zrange", "'ZRANGE', helper, 0, 0", WORKS_QUEUE | WORKS_SHARING, ALWAYS},
    {"+zrank", "'ZRANK', helper, ''", WORKS_ALL, ALWAYS},
    {"+zpopmin", "'ZPOPMIN', helper", WORKS_QUEUE, ALWAYS},
    {"+publish", "'PUBLISH', channel, ''", WORKS_QUEUE, ALWAYS},
    {"+subscribe", "'SUBSCRIBE', channel", WORKS_QUEUE, ALWAYS},
    {"+pubsub|numsub", "'PUBSUB', 'NUMSUB', channel", WORKS_QUEUE, ALWAYS},
    {"+ping", "'PING'", WORKS_QUEUE, ALWAYS},
    {"+zcount", "'ZCOUNT', helper, 0, 0", WORKS_SHARING, ALWAYS},
    {"+zmscore", "'ZMSCORE', helper, ''", WORKS_SHARING, ALWAYS},
    {"+zrangebyscore", "'ZRANGEBYSCORE', helper, 0, 0", WORKS_SHARING, ALWAYS},
    {"+zremrangebyscore", "'ZREMRANGEBYSCORE', helper, 0, 0", WORKS_SHARING, ALWAYS},
    {"+pexpireat", "'PEXPIREAT', key, 0", WORKS_SHARING, ALWAYS},
    {"+hset", "'HSET', helper, '', ''", WORKS_SHARING, ALWAYS},
    {"+hget", "'HGET', helper, ''", WORKS_SHARING, ALWAYS},
    {"+cluster|slots", "'CLUSTER', 'SLOTS'", WORKS_ALL, IN_CLUSTER},
    {"+asking", "'ASKING'", WORKS_ALL, IN_CLUSTER},
    {"+wait", "'WAIT', 0, 0", WORKS_ALL, WITH_REPLICAS},
};

enum { RIGHTS = sizeof all_rights / sizeof all_rights[0] };

/* --- asking the server */

/* Has room for both keys, with four bytes for each of theirs. */
struct script {
    char text[2048 + 8 * sizeof(struct helper_key)];
};

static void script_add(struct script *script, const char *text)
{
    size_t used = strlen(script->text);
    snprintf(script->text + used, sizeof script->text - used, "%s", text);
}

/* A key can have any byte. */
static void script_add_key(struct script *script, const char *key)
{
    script_add(script, ", '");
    for (const char *c = key; *c != '\0'; c++) {
        char escaped[8];
        snprintf(escaped, sizeof escaped, "\\%03d", (unsigned char)*c);
        script_add(script, escaped);
    }
    script_add(script, "'");
}

/* The script replies with a digit for each right, or before Redis 7 with none. It declares no key,
 * because a replica in a cluster would redirect it to the master. */
static struct script rights_script(const dlocki_tool_key *stored)
{
    struct script script = {"EVAL if not redis.acl_check_cmd then return '' end "
                            "local function may(...) "
                            "local exists, allowed = pcall(redis.acl_check_cmd, ...) "
                            "return exists and allowed and '1' or '0' end "
                            "local channel, key, helper = 'dlock:0123456789abcdef'"};
    script_add_key(&script, stored->text);
    script_add_key(&script, helper_key(stored, "queue").text);

    script_add(&script, " return ''");
    for (int i = 0; i < RIGHTS; i++) {
        script_add(&script, " .. may(");
        script_add(&script, all_rights[i].call);
        script_add(&script, ")");
    }
    return script;
}

static bool is_needed(const struct report *report, const struct right *right)
{
    return right->need == ALWAYS || (right->need == IN_CLUSTER && report->in_cluster) ||
           (right->need == WITH_REPLICAS && report->setup.replicas > 0);
}

/* False: the server denies the script itself. report->server.error then says so. */
static bool read_rights(struct report *report, struct rights *rights)
{
    /* The server keeps each new script, so this one must be the same in every run. */
    char stem[DLOCK_KEY_MAX + 1];
    make_key_stem(report, stem);
    struct server *server = &report->server;
    const dlocki_tool_key stored = dlocki_tool_stored_key(server->factory, stem);

    char digits[RIGHTS + 2] = "";
    int cause =
        dlocki_tool_try_command(server->factory, rights_script(&stored).text, "0",
                                (dlocki_tool_buffer){digits, sizeof digits}, &server->error);

    bool is_known = server->error.code == DLOCK_OK && strspn(digits, "01") == RIGHTS;
    *rights = (struct rights){.is_known = is_known};
    for (int i = 0; is_known && i < RIGHTS; i++) {
        bool is_denied = digits[i] == '0' && is_needed(report, &all_rights[i]);
        rights->denied |= (uint64_t)is_denied << i;
    }
    return cause != DLOCK_CAUSE_NO_SCRIPTS && cause != DLOCK_CAUSE_DENIED;
}

/* What some denied rights amount to. */
struct lack {
    unsigned features;
    char rules[512];   /* each after a blank */
};

/* Counts only the rights that one of the `wanted` features needs. */
static struct lack lack_of(uint64_t denied, unsigned wanted)
{
    struct lack lack = {0, ""};
    for (int i = 0; i < RIGHTS; i++) {
        const struct right *right = &all_rights[i];
        if ((denied >> i & 1U) != 0 && (right->features & wanted) != 0) {
            size_t used = strlen(lack.rules);
            snprintf(lack.rules + used, sizeof lack.rules - used, " %s", right->rule);
            lack.features |= right->features;
        }
    }
    return lack;
}

/* --- a master */

static void check_untried_rights(struct report *report)
{
    /* find_obstacles() tries the rights that the replicas' confirmation needs. Those for the
     * electors are tried only later. */
    bool needs_more = has_electors(report) || report->in_cluster || !waits_by_default(report);
    bool knows_all = report->rights.is_known && !(report->setup.finds_replicas && needs_more);

    struct lack lack = lack_of(report->rights.denied, WORKS_ALL & ~(unsigned)WORKS_SHARING);
    if (lack.features != 0) {
        say_unchecked(report, lack.features, "rights",
                      "the test locks work, but other calls can fail: allow%s", lack.rules);
    } else if (knows_all) {
        say(report, LEVEL_OK, "rights", "this user has every right that a lock needs");
    } else {
        say(report, LEVEL_OK, "rights", "this user has every right that the test locks need");
    }
}

/* A test lock works without these two. */
static bool cannot_follow(const struct report *report)
{
    dlock_factory *factory = report->server.factory;
    return report->in_cluster && (dlocki_tool_is_denied(factory, "ASKING", NULL) ||
                                  dlocki_tool_is_denied(factory, "CLUSTER SLOTS", NULL));
}

/* The test locks may have needed only EVALSHA. False: a line has been printed. */
static bool check_eval(struct report *report, const char *key)
{
    dlock_error why;
    int cause = dlocki_tool_try_eval(report->server.factory, key, &why);
    if (cause == DLOCK_CAUSE_NO_SCRIPTS || cause == DLOCK_CAUSE_DENIED) {
        say(report, LEVEL_PROBLEM, "rights",
            "locks work only until the server forgets its scripts: allow +eval");
    } else if (why.code != DLOCK_OK) {
        say_unchecked(report, 0, "rights", "EVAL failed: %s", why.text);
    }
    return why.code == DLOCK_OK;
}

static void warn_of_no_scripts(struct report *report)
{
    enum level level = report->settings->no_scripts ? LEVEL_OK : LEVEL_WARNING;
    say(report, wants_sharing(report->settings) ? LEVEL_PROBLEM : level, "scripts",
        "forbidden: only exclusive locks without fence, queue and label work (--no-scripts)");
}

void check_rights(struct report *report, const char *key, unsigned works)
{
    report->has_granted = true;
    report->rights = (struct rights){.is_known = false};

    bool is_stuck = cannot_follow(report);
    if (is_stuck) {
        say(report, LEVEL_PROBLEM, "rights",
            "locks can fail in a failover or while a slot moves: allow +cluster|slots +asking");
    }
    if (report->lacks_scripts) {
        warn_of_no_scripts(report);
    }
    if (report->is_plain || !check_eval(report, key)) {
        return;
    }

    /* A proxy refuses a script without a key. No later line is about that error. */
    (void)read_rights(report, &report->rights);
    (void)words_take(report->server.factory);

    if (report->why_mute.text[0] != '\0') {
        say(report, LEVEL_WARNING, "rights", "no notifications: %s", report->why_mute.text);
    } else if ((works & WORKS_QUEUE) == 0) {
        say(report, LEVEL_WARNING, "rights",
            "a release cannot hand the lock to the next waiter: its script needs +publish "
            "+pubsub|numsub &dlock:*, which some servers never allow");
    } else if (!is_stuck) {
        check_untried_rights(report);
    }
}

/* --- a replica */

/* True: a line has been printed. */
static bool lacks_rights(struct report *report, struct rights rights)
{
    struct lack lack = lack_of(rights.denied & ~report->rights.denied, WORKS_ALL);
    if (lack.features == 0) {
        return false;
    }

    unsigned vital = WORKS_EXCLUSION | (wants_sharing(report->settings) ? WORKS_SHARING : 0);
    report->fails_later |= lack.features;
    say(report, (lack.features & vital) != 0 ? LEVEL_PROBLEM : LEVEL_WARNING, "rights",
        "a failover needs the master's keys, channels and commands for this user, but it denies%s",
        lack.rules);
    return true;
}

/* A server checks the rights before it refuses WAIT as a replica, so this needs no script. */
static bool lacks_confirming_rights(struct report *report)
{
    dlock_factory *factory = report->server.factory;
    bool denies_wait = dlocki_tool_is_denied(factory, "WAIT 0", "0");
    bool denies_nodes =
        report->setup.is_cluster && dlocki_tool_is_denied(factory, "CLUSTER NODES", NULL);
    if (denies_wait || denies_nodes) {
        say(report, LEVEL_WARNING, "rights",
            "once it is the master, a failover or a network partition can give a lock two holders: "
            "allow%s%s",
            denies_wait ? " +wait" : "", denies_nodes ? " +cluster|nodes" : "");
    }
    return denies_wait || denies_nodes;
}

void check_replica_rights(struct report *report)
{
    /* No lock works on the master, or the user's keys belong to another master. */
    if (!report->has_granted) {
        return;
    }

    bool has_warned = report->setup.finds_replicas && lacks_confirming_rights(report);

    struct rights rights = {.is_known = false};
    if (report->rights.is_known && !read_rights(report, &rights)) {
        report->fails_later |= WORKS_ALL;
        say(report, LEVEL_PROBLEM, "rights", "a failover needs scripts there too: %s",
            report->server.error.text);
    } else if (!rights.is_known) {
        say_unchecked(report, WORKS_ALL, "rights",
                      "no script could ask for them (that needs Redis 7); make sure that this "
                      "user has the same rights as on the master");
    } else if (!lacks_rights(report, rights) && !has_warned) {
        say(report, LEVEL_OK, "rights", "this user has the rights that it has on the master");
    }
}
