/* Compiles and runs a script, and converts its result to a reply. */
#ifndef MODEL_LUA_RUN_H
#define MODEL_LUA_RUN_H

#include "tests/harness/model/parts/lua_globals.h"

/* What a script returned, on top of the stack, as a reply. Takes it off. */
static void put_returned(struct call *call, lua_State *state)
{
    size_t length;
    const char *bytes;
    double number;
    int count = 0;
    if (!lua_checkstack(state, 4)) {
        put_error(call, "ERR reached lua stack limit");
        lua_pop(state, 1);
        return;
    }
    switch (lua_type(state, -1)) {
    case LUA_TSTRING:
        bytes = lua_tolstring(state, -1, &length);
        put_bulk(call->out, bytes, length);
        break;
    case LUA_TBOOLEAN:
        if (lua_toboolean(state, -1)) {
            put_number(call->out, ':', 1);
        } else {
            put_null(call->out);
        }
        break;
    case LUA_TNUMBER: /* cut, not rounded; what does not fit is what the processor makes of it */
        if (is_float(state, -1)) {
            put_text(call->out, lua_tostring(state, -1));
            break;
        }
        number = lua_tonumber(state, -1);
        put_number(call->out, ':',
                   number >= -0x1p63 && number < 0x1p63 ? (long long)number : INT64_MIN);
        break;
    case LUA_TTABLE:
        for (int i = 0; i < 2; i++) {
            lua_pushstring(state, i == 0 ? "err" : "ok");
            lua_rawget(state, -2);
            if (lua_type(state, -1) == LUA_TSTRING) {
                bytes = lua_tolstring(state, -1, &length);
                put_line(call->out, i == 0 ? '-' : '+', bytes, length);
                lua_pop(state, 2);
                return;
            }
            lua_pop(state, 1);
        }
        do { /* up to the first nil */
            lua_rawgeti(state, -1, ++count);
            length = lua_isnil(state, -1);
            lua_pop(state, 1);
        } while (length == 0);
        put_number(call->out, '*', count - 1);
        for (int i = 1; i < count; i++) {
            lua_rawgeti(state, -1, i);
            put_returned(call, state);
        }
        break;
    default:
        put_null(call->out);
        break;
    }
    lua_pop(state, 1);
}

/* What fault_of_script made of an error, on top of the stack. */
static void put_fault(struct call *call, lua_State *state)
{
    int top = lua_gettop(state);
    if (!lua_istable(state, top)) {
        const char *text = lua_tostring(state, top);
        put_error(call, "ERR Error running script %s, %.100s", call->script,
                  text != NULL ? text : "execution failure");
        return;
    }
    lua_getfield(state, top, "err");
    lua_getfield(state, top, "source");
    lua_getfield(state, top, "line");
    if (lua_isstring(state, -1) && lua_isstring(state, -2)) {
        put_error(call, "%s script: %s, on %s:%s.", lua_tostring(state, -3), call->script,
                  lua_tostring(state, -2), lua_tostring(state, -1));
    } else {
        put_error(call, "%s", lua_isstring(state, -3) ? lua_tostring(state, -3) : "ERR");
    }
}

static void set_array(struct model_lua *lua, const char *name, const struct call *call, int from,
                      int count)
{
    lua_State *state = lua->state;
    lua_rawgeti(state, LUA_REGISTRYINDEX, lua->globals);
    lua_pushstring(state, name);
    lua_createtable(state, count, 0);
    for (int i = 0; i < count; i++) {
        lua_pushlstring(state, call->argv[from + i], call->lengths[from + i]);
        lua_rawseti(state, -2, i + 1);
    }
    lua_rawset(state, -3);
    lua_pop(state, 1);
}

/* Pushes the script, which is compiled once for all models; false: it does not compile, and the
 * reason is pushed. */
static bool push_chunk(struct model_lua *lua, const char *sha1, const char *text, size_t length)
{
    lua_State *state = lua->state;
    lua_rawgeti(state, LUA_REGISTRYINDEX, lua->chunks);
    lua_pushlstring(state, sha1, 40);
    lua_rawget(state, -2);
    if (lua_isfunction(state, -1)) {
        lua_remove(state, -2);
        return true;
    }
    lua_pop(state, 1);
    if (luaL_loadbuffer(state, text, length, "@user_script") != 0) {
        lua_remove(state, -2);
        return false;
    }
    lua_pushlstring(state, sha1, 40);
    lua_pushvalue(state, -2);
    lua_rawset(state, -4);
    lua_remove(state, -2);
    return true;
}

/* Tests load the same scripts into thousands of servers, so the registry keeps their SHA-1s. */
static void script_sha1(lua_State *state, const char *text, size_t length, char *sha1)
{
    lua_pushlstring(state, text, length);
    lua_rawget(state, LUA_REGISTRYINDEX);
    if (lua_type(state, -1) == LUA_TSTRING) {
        memcpy(sha1, lua_tostring(state, -1), 41);
    } else {
        model_sha1(text, length, sha1);
        lua_pushlstring(state, text, length);
        lua_pushstring(state, sha1);
        lua_rawset(state, LUA_REGISTRYINDEX);
    }
    lua_pop(state, 1);
}

/* The script that a call names, pushed, and remembered; else false, and the error is the reply. */
static bool push_script(struct call *call, int at, bool by_sha1, char *sha1)
{
    struct model_lua *lua = call->model->lua;
    if (by_sha1) {
        if (!sha1_at(call, at, sha1) || !model_knows_script(call->model, sha1)) {
            put_error(call, "NOSCRIPT No matching script. Please use EVAL.");
            return false;
        }
        return push_chunk(lua, sha1, "", 0);
    }
    script_sha1(lua->state, call->argv[at], call->lengths[at], sha1);
    if (!push_chunk(lua, sha1, call->argv[at], call->lengths[at])) {
        put_error(call, "ERR Error compiling script (new function): %s",
                  lua_tostring(lua->state, -1));
        lua_pop(lua->state, 1);
        return false;
    }
    script_remember(call->model, sha1);
    return true;
}

/* Models share a Lua, and only some of them have redis.acl_check_cmd. */
static void rights_check_offer(struct model_lua *lua, bool is_offered)
{
    if (lua->checks_rights == is_offered) {
        return;
    }

    lua_State *state = lua->state;
    lua->checks_rights = is_offered;
    lua_rawgeti(state, LUA_REGISTRYINDEX, lua->globals);
    lua_getfield(state, -1, "redis");
    if (is_offered) {
        lua_pushlightuserdata(state, lua);
        lua_pushcclosure(state, redis_acl_check_cmd, 1);
    } else {
        lua_pushnil(state);
    }
    lua_setfield(state, -2, "acl_check_cmd");
    lua_pop(state, 2);
}

static void run_eval(struct call *call)
{
    struct model_lua *lua = call->model->lua;
    lua_State *state = lua->state;
    int top = lua_gettop(state);
    int database = call->database;
    char sha1[41];
    long long keys;
    if (!integer_at(call, 2, &keys)) {
        return;
    }
    if (keys > call->argc - 3) {
        put_error(call, "ERR Number of keys can't be greater than number of args");
        return;
    }
    if (keys < 0) {
        put_error(call, "ERR Number of keys can't be negative");
        return;
    }
    lua_pushcfunction(state, fault_of_script);
    if (push_script(call, 1, call->command->name[4] != 0, sha1)) {
        set_array(lua, "KEYS", call, 3, (int)keys);
        set_array(lua, "ARGV", call, 3 + (int)keys, call->argc - 3 - (int)keys);
        rights_check_offer(lua, call->model->switches.checks_rights);
        call->script = sha1;
        lua->running = call;
        if (lua_pcall(state, 0, 1, top + 1) == 0) {
            put_returned(call, state);
        } else {
            put_fault(call, state);
        }
        lua->running = NULL;
    }
    call->database = database;
    lua_settop(state, top);
}

static void run_script_load(struct call *call)
{
    char sha1[41];
    if (push_script(call, 2, false, sha1)) {
        lua_pop(call->model->lua->state, 1);
        put_bulk(call->out, sha1, 40);
    }
}

#endif /* MODEL_LUA_RUN_H */
