/* redis.call and redis.pcall: runs a command for a script, and converts the reply. */
#ifndef MODEL_LUA_CALLS_H
#define MODEL_LUA_CALLS_H

#include "tests/harness/model/parts/dispatch.h"
#include "tests/harness/model/parts/lua_dialects.h"

/* As a reply of one line would say it, a dash in front; without one it gets a code of its own. */
static void push_error(lua_State *lua, const char *text, size_t length)
{
    const char *blank = length > 0 && text[0] == '-' ? memchr(text, ' ', length) : NULL;
    lua_newtable(lua);
    if (blank != NULL) {
        lua_pushlstring(lua, text + 1, length - 1);
    } else {
        lua_pushliteral(lua, "ERR ");
        lua_pushlstring(lua, text + (length > 0 && text[0] == '-'),
                        length - (length > 0 && text[0] == '-'));
        lua_concat(lua, 2);
    }
    lua_setfield(lua, -2, "err");
}

/* Pushes the reply that begins at `at`; where does the next one begin? */
static const char *push_reply(lua_State *lua, const char *at, enum scores scores)
{
    const char *end = strchr(at, '\r');
    size_t length = (size_t)(end - at);
    long long number = 0;
    luaL_checkstack(lua, 4, "reply");
    switch (*at) {
    case '-':
        push_error(lua, at, length);
        return end + 2;
    case '+':
        lua_newtable(lua);
        lua_pushlstring(lua, at + 1, length - 1);
        lua_setfield(lua, -2, "ok");
        return end + 2;
    case ',':
        push_score(lua, at + 1, length - 1, scores);
        return end + 2;
    default:
        break;
    }
    (void)integer_of(at + 1, length - 1, &number);
    if (*at == ':') {
        push_integer(lua, number);
        return end + 2;
    }
    if (number < 0) { /* what is not there is false */
        lua_pushboolean(lua, 0);
        return end + 2;
    }
    if (*at == '$') {
        lua_pushlstring(lua, end + 2, (size_t)number);
        return end + 2 + number + 2;
    }
    lua_createtable(lua, (int)number, 0);
    at = end + 2;
    for (int i = 1; i <= (int)number; i++) {
        at = push_reply(lua, at, scores);
        lua_rawseti(lua, -2, i);
    }
    return at;
}

/* May a script do this? NULL, or what it is told. */
static const char *scripted_refusal(struct call *call, const struct call *eval)
{
    if (call->command == NULL && (call->argc > 1 || family_of(call) == NULL)) {
        return "Unknown Redis command called from script";
    }
    if (call->command == NULL || !right_count(call)) {
        return "Wrong number of args calling Redis command from script";
    }
    if ((call->command->flags & NOT_IN_SCRIPTS) != 0) {
        return "This Redis command is not allowed from script";
    }
    if (is_forbidden(call)) {
        return "The user executing the script can't run this command or subcommand";
    }
    if (is_forbidden_channel(call)) {
        return "The user executing the script can't publish to the channel mentioned in the "
               "command";
    }
    if (is_rejected_write(call)) {
        return read_only;
    }
    if (call->model->switches.out_of_memory && (call->command->flags & NEEDS_MEMORY) != 0 &&
        !eval->wrote) {
        return "-OOM command not allowed when used memory > 'maxmemory'.";
    }
    if (route_of(call).verdict != HERE) {
        return "Script attempted to access a non local key in a cluster node";
    }
    return NULL;
}

/* Executes the words as a command of the script that runs, and pushes what it answers. Was that an
 * error? */
static bool scripted_command(lua_State *state, struct model_lua *lua, int argc,
                             const char *const *argv, const size_t *lengths)
{
    struct call *eval = lua->running;
    struct call call = {eval->model, eval->client, NULL,          eval->database, argc,  argv,
                        lengths,     eval->now_us, &lua->scratch, true,           false, NULL};
    const char *refusal;
    if (eval->model->switches.interrupt != NULL) {
        eval->model->switches.interrupt(argv[0]);
    }
    call.command = command_find(eval->model, argc, argv, lengths);
    refusal = scripted_refusal(&call, eval);
    if (refusal != NULL) {
        push_error(state, refusal, strlen(refusal));
        return true;
    }
    if ((call.command->flags & WRITES) != 0) {
        eval->wrote = true;
    }
    lua->scratch.length = 0;
    call.command->run(&call);
    put(&lua->scratch, "", 1);
    eval->database = call.database;
    (void)push_reply(state, lua->scratch.bytes, lua->scores);
    return lua->scratch.bytes[0] == '-';
}

/* redis.acl_check_cmd. No switch forbids a key, so it reads only the command's name. */
static int redis_acl_check_cmd(lua_State *state)
{
    const struct model_lua *lua = lua_touserdata(state, lua_upvalueindex(1));
    const char *argv[2] = {NULL, NULL};
    size_t lengths[2] = {0, 0};
    argv[0] = luaL_checklstring(state, 1, &lengths[0]);
    argv[1] = luaL_optlstring(state, 2, "", &lengths[1]);

    struct call call = *lua->running;
    call.command = command_find(call.model, 2, argv, lengths);
    if (call.command == NULL) {
        return luaL_error(state, "Invalid command passed to redis.acl_check_cmd()");
    }
    lua_pushboolean(state, !is_forbidden(&call));
    return 1;
}

struct words {
    const char *bytes[FEW_WORDS];
    size_t lengths[FEW_WORDS];
    char digits[FEW_WORDS][DIGITS_MAX];
};

static int redis_call(lua_State *state, bool raises)
{
    struct model_lua *lua = (struct model_lua *)lua_touserdata(state, lua_upvalueindex(1));
    int argc = lua_gettop(state);
    struct words few;
    const char **argv = few.bytes;
    size_t *lengths = few.lengths;
    char (*digits)[DIGITS_MAX] = few.digits;
    bool failed;
    if (argc > FEW_WORDS) { /* the collector's memory, since an error may leave from here */
        size_t count = (size_t)argc;
        luaL_checkstack(state, 3, "arguments");
        argv = (const char **)lua_newuserdata(state, count * sizeof *argv);
        lengths = (size_t *)lua_newuserdata(state, count * sizeof *lengths);
        digits = (char (*)[DIGITS_MAX])lua_newuserdata(state, count * sizeof *digits);
    }
    for (int i = 0; i < argc; i++) {
        if (!HAS_INTEGERS && lua_type(state, i + 1) == LUA_TNUMBER) {
            lengths[i] = double_text(lua_tonumber(state, i + 1), digits[i]);
            argv[i] = digits[i];
        } else {
            argv[i] = lua_tolstring(state, i + 1, &lengths[i]);
        }
        if (argv[i] == NULL) {
            static const char text[] =
                "Lua redis lib command arguments must be strings or integers";
            push_error(state, text, sizeof text - 1);
            return raises ? lua_error(state) : 1;
        }
    }
    if (argc == 0) {
        static const char text[] = "Please specify at least one argument for this redis lib call";
        push_error(state, text, sizeof text - 1);
        return raises ? lua_error(state) : 1;
    }
    failed = scripted_command(state, lua, argc, argv, lengths);
    return failed && raises ? lua_error(state) : 1;
}

static int redis_call_raising(lua_State *state)
{
    return redis_call(state, true);
}

static int redis_call_answering(lua_State *state)
{
    return redis_call(state, false);
}

#endif /* MODEL_LUA_CALLS_H */
