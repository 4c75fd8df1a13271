/* Finds a command in the table, checks that it is allowed, and runs it. */
#ifndef MODEL_DISPATCH_H
#define MODEL_DISPATCH_H

#include "tests/harness/model/parts/commands_hashes.h"
#include "tests/harness/model/parts/commands_messages.h"
#include "tests/harness/model/parts/commands_connection.h"
#include "tests/harness/model/parts/commands_replication.h"
#include "tests/harness/model/parts/commands_scripts.h"
#include "tests/harness/model/parts/cluster.h"

/* Those that scripts use stand first. */
static const struct command commands[] = {
    {"get", 2, KEYED, run_get},
    {"time", 1, 0, run_time},
    {"exists", -2, KEYED, run_exists},
    {"zadd", -4, KEYED | WRITES | NEEDS_MEMORY, run_zadd},
    {"pexpire", 3, KEYED | WRITES, run_pexpire},
    {"set", -3, KEYED | WRITES | NEEDS_MEMORY, run_set},
    {"del", -2, KEYED | WRITES, run_del},
    {"pttl", 2, KEYED, run_pttl},
    {"zpopmin", -2, KEYED | WRITES, run_zpopmin},
    {"pubsub|numsub", -2, 0, run_numsub},
    {"publish", 3, SENTINELS_TOO, run_publish},
    {"zscore", 3, KEYED, run_zlook},
    {"zrange", -4, KEYED, run_zrange},
    {"zrank", 3, KEYED, run_zlook},
    {"zrem", -3, KEYED | WRITES, run_zrem},
    {"zincrby", 4, KEYED | WRITES | NEEDS_MEMORY, run_zincrby},
    {"zcard", 2, KEYED, run_zcard},
    {"zcount", 4, KEYED, run_zcount},
    {"zmscore", -3, KEYED, run_zmscore},
    {"zrangebyscore", -4, KEYED, run_zrangebyscore},
    {"zremrangebyscore", 4, KEYED | WRITES, run_zcount},
    {"pexpireat", 3, KEYED | WRITES, run_pexpire},
    {"evalsha", -3, NOT_IN_SCRIPTS, run_eval},
    {"eval", -3, NOT_IN_SCRIPTS, run_eval},
    {"ping", -1, WHILE_SUBSCRIBED | SENTINELS_TOO, run_ping},
    {"subscribe", -2, NOT_IN_SCRIPTS | WHILE_SUBSCRIBED | SENTINELS_TOO, run_subscribe},
    {"unsubscribe", -1, NOT_IN_SCRIPTS | WHILE_SUBSCRIBED | SENTINELS_TOO, run_unsubscribe},
    {"type", 2, KEYED, run_type},
    {"strlen", 2, KEYED, run_strlen},
    {"getrange", 4, KEYED, run_getrange},
    {"hset", -4, KEYED | WRITES | NEEDS_MEMORY, run_hset},
    {"hget", 3, KEYED, run_hget},
    {"delifeq", 3, KEYED | WRITES, run_delifeq},
    {"delex", 4, KEYED | WRITES, run_delex},
    {"asking", 1, 0, run_asking},
    {"cluster|slots", 2, 0, run_slots},
    {"cluster|nodes", 2, 0, run_nodes},
    {"cluster|keyslot", 3, 0, run_keyslot},
    {"hello", 2, NOT_IN_SCRIPTS | SENTINELS_TOO, run_hello},
    {"select", 2, 0, run_select},
    {"client|setname", 3, NOT_IN_SCRIPTS | SENTINELS_TOO, run_setname},
    {"script|load", 3, NOT_IN_SCRIPTS, run_script_load},
    {"script|exists", -3, NOT_IN_SCRIPTS, run_script_exists},
    {"script|flush", -2, NOT_IN_SCRIPTS, run_script_flush},
    {"flushall", -1, WRITES, run_flushall},
    {"keys", 2, 0, run_keys},
    {"info", -1, SENTINELS_TOO, run_info},
    {"wait", 3, NOT_IN_SCRIPTS, run_wait},
    {"sentinel|myid", 2, SENTINELS_ONLY, run_myid},
    {"sentinel|master", 3, SENTINELS_ONLY, run_master},
    {"sentinel|sentinels", 3, SENTINELS_ONLY, run_sentinels},
    {"sentinel|get-master-addr-by-name", 3, SENTINELS_ONLY, run_get_master},
};

enum { COMMANDS = sizeof commands / sizeof *commands };

/* Is `name` what a command's first word, or its first two, say? */
static bool command_is(const char *name, int argc, const char *const *argv, const size_t *lengths)
{
    size_t first = 0;
    for (; name[first] != 0 && name[first] != '|'; first++) {
        if (first == lengths[0] || (argv[0][first] | ('a' - 'A')) != name[first]) {
            return false;
        }
    }
    if (first != lengths[0]) {
        return false;
    }
    return name[first] == 0 || (argc > 1 && lengths[1] == strlen(name + first + 1) &&
                                strncasecmp(name + first + 1, argv[1], lengths[1]) == 0);
}

static bool is_lacking(const struct model_switches *switches, void (*run)(struct call *))
{
    return (run == run_eval && switches->lacks_scripts) ||
           (run == run_myid && switches->run_id == NULL) ||
           (run == run_wait && switches->lacks_wait) ||
           (run == run_nodes && switches->links == NULL) ||
           (run == run_sentinels && switches->watch == NULL) ||
           (run == run_delifeq && !switches->has_delifeq) ||
           (run == run_delex && !switches->has_delex);
}

/* NULL: no such command is known there. */
static const struct command *command_find(const struct model *model, int argc,
                                          const char *const *argv, const size_t *lengths)
{
    for (int i = 0; i < COMMANDS; i++) {
        if (command_is(commands[i].name, argc, argv, lengths)) {
            unsigned flags = commands[i].flags;
            bool known = model->switches.master != NULL
                             ? (flags & (SENTINELS_TOO | SENTINELS_ONLY)) != 0
                             : (flags & SENTINELS_ONLY) == 0;
            return known && !is_lacking(&model->switches, commands[i].run) ? &commands[i] : NULL;
        }
    }
    return NULL;
}

static bool right_count(const struct call *call)
{
    int words = call->command->words;
    return words >= 0 ? call->argc == words : call->argc >= -words;
}

static bool is_forbidden(const struct call *call)
{
    const struct model_switches *switches = &call->model->switches;
    void (*run)(struct call *) = call->command->run;
    return (run == run_publish && switches->no_publish) ||
           (run == run_numsub && switches->no_pubsub) ||
           (run == run_subscribe && switches->no_subscribe) ||
           (run == run_info && switches->no_info) || (run == run_wait && switches->no_wait) ||
           (run == run_time && switches->no_time) ||
           (run == run_nodes && switches->no_cluster_nodes) ||
           (run == run_sentinels && switches->no_peers) ||
           (run == run_slots && switches->no_cluster_slots) ||
           (run == run_master && switches->no_epoch) || (run == run_eval && switches->no_scripts);
}

static bool is_forbidden_channel(const struct call *call)
{
    const struct model_switches *switches = &call->model->switches;
    bool warns = call->argc > 1 && word_is_like(call, call->argc - 1, "+try-failover");
    return (switches->no_channels || (switches->no_warnings && warns)) &&
           (call->command->run == run_publish || call->command->run == run_subscribe);
}

/* The first word is that of commands of two words? In lower case; NULL: no. */
static const char *family_of(const struct call *call)
{
    static const char *const families[] = {"cluster", "pubsub", "script", "client", "sentinel"};
    bool is_sentinel = call->model->switches.master != NULL;   /* it has the last two only */
    for (int i = is_sentinel ? 3 : 0; i < (is_sentinel ? 5 : 4); i++) {
        if (word_is_like(call, 0, families[i])) {
            return families[i];
        }
    }
    return NULL;
}

static void put_no_such_subcommand(struct call *call, const char *family)
{
    char name[16] = "";
    if (call->argc == 1) {
        put_error(call, "ERR wrong number of arguments for '%s' command", family);
        return;
    }
    for (int i = 0; family[i] != 0; i++) {
        name[i] = (char)(family[i] - 32);
    }
    put_error(call, "ERR unknown subcommand '%.*s'. Try %s HELP.",
              (int)(call->lengths[1] < 128 ? call->lengths[1] : 128), call->argv[1], name);
}

static void put_unknown(struct call *call)
{
    char words[160] = "";
    int length = 0;
    for (int i = 1; i < call->argc && length < 128; i++) {
        int most = 128 - length;
        int have = call->lengths[i] < (size_t)most ? (int)call->lengths[i] : most;
        length +=
            snprintf(words + length, sizeof words - (size_t)length, "'%.*s' ", have, call->argv[i]);
    }
    put_error(call, "ERR unknown command '%.*s', with args beginning with: %s",
              (int)(call->lengths[0] < 128 ? call->lengths[0] : 128), call->argv[0], words);
}

static const char out_of_memory[] = "OOM command not allowed when used memory > 'maxmemory'.";
static const char read_only[] = "-READONLY You can't write against a read only replica.";

static bool is_rejected_write(const struct call *call)
{
    const struct model_switches *switches = &call->model->switches;
    return switches->read_only && !switches->writable && (call->command->flags & WRITES) != 0;
}

void model_execute(struct model *model, struct model_client *client, int argc,
                   const char *const *argv, const size_t *lengths, int64_t now_us,
                   struct model_reply *out)
{
    struct call call = {model, client, NULL, client->database, argc, argv, lengths, now_us, out,
                        false, false,  NULL};
    const char *family;
    struct route route;
    call.command = command_find(model, argc, argv, lengths);
    family = call.command == NULL ? family_of(&call) : NULL;
    if (family != NULL) {
        put_no_such_subcommand(&call, family);
    } else if (call.command == NULL) {
        put_unknown(&call);
    } else if (!right_count(&call)) {
        put_error(&call, "ERR wrong number of arguments for '%s' command", call.command->name);
    } else if (is_forbidden(&call)) {
        put_error(&call, "NOPERM this user has no permissions to run the '%s' command",
                  call.command->name);
    } else if (is_forbidden_channel(&call)) {
        put_error(&call, "NOPERM this user has no permissions to access one of the channels used "
                         "as arguments");
    } else if ((route = route_of(&call)).verdict != HERE) {
        put_route(&call, route);
    } else if (is_rejected_write(&call)) {
        put_error(&call, "%s", read_only + 1);
    } else if (model->switches.out_of_memory && (call.command->flags & NEEDS_MEMORY) != 0) {
        put_error(&call, "%s", out_of_memory);
    } else if (client->channel_count > 0 && (call.command->flags & WHILE_SUBSCRIBED) == 0) {
        put_error(&call,
                  "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
                  "RESET are allowed in this context",
                  call.command->name);
    } else {
        call.command->run(&call);
        client->database = call.database;
    }
    client->asking = client->asking && word_is_like(&call, 0, "ASKING");
}

#endif /* MODEL_DISPATCH_H */
