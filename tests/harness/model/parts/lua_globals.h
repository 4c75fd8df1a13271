/* Opens Lua with the globals that a script sees on a real server. */
#ifndef MODEL_LUA_GLOBALS_H
#define MODEL_LUA_GLOBALS_H

#include "tests/harness/model/parts/lua_calls.h"

static int no_such_global(lua_State *state)
{
    const char *name = lua_tostring(state, 2);
    return luaL_error(state, "Script attempted to access nonexistent global variable '%s'",
                      name != NULL ? name : "?");
}

static int is_read_only(lua_State *state)
{
    return luaL_error(state, "Attempt to modify a readonly table");
}

/* Lua's pcall, but an error that is a table comes back as its text. */
static int pcall_of_scripts(lua_State *state)
{
    luaL_checkany(state, 1);
    if (lua_pcall(state, lua_gettop(state) - 1, LUA_MULTRET, 0) == 0) {
        lua_pushboolean(state, 1);
        lua_insert(state, 1);
        return lua_gettop(state);
    }
    if (lua_istable(state, -1)) {
        lua_getfield(state, -1, "err");
        if (lua_isstring(state, -1)) {
            lua_replace(state, -2);
        } else {
            lua_pop(state, 1);
        }
    }
    lua_pushboolean(state, 0);
    lua_insert(state, -2);
    return 2;
}

static int redis_status_reply(lua_State *state)
{
    static const char text[] = "wrong number or type of arguments";
    if (lua_gettop(state) != 1 || lua_type(state, 1) != LUA_TSTRING) {
        push_error(state, text, sizeof text - 1);
        return 1;
    }
    lua_newtable(state);
    lua_pushvalue(state, 1);
    lua_setfield(state, -2, "ok");
    return 1;
}

static int redis_error_reply(lua_State *state)
{
    static const char text[] = "wrong number or type of arguments";
    size_t length;
    const char *said;
    if (lua_gettop(state) != 1 || lua_type(state, 1) != LUA_TSTRING) {
        push_error(state, text, sizeof text - 1);
        return 1;
    }
    said = lua_tolstring(state, 1, &length);
    if (length == 0 || said[0] != '-') {
        lua_pushliteral(state, "-");
        lua_insert(state, 1);
        lua_concat(state, 2);
        said = lua_tolstring(state, 1, &length);
    }
    push_error(state, said, length);
    return 1;
}

static int redis_sha1hex(lua_State *state)
{
    char sha1[41];
    size_t length;
    const char *bytes = luaL_checklstring(state, 1, &length);
    model_sha1(bytes, length, sha1);
    lua_pushlstring(state, sha1, 40);
    return 1;
}

/* An error becomes a table that says where it was raised. */
static int fault_of_script(lua_State *state)
{
    lua_Debug where;
    bool known = lua_getstack(state, 1, &where) != 0;
    if (known) {
        (void)lua_getinfo(state, "Sl", &where);
        if (strcmp(where.what, "C") == 0) {
            known = lua_getstack(state, 2, &where) != 0;
            if (known) {
                (void)lua_getinfo(state, "Sl", &where);
            }
        }
    }
    if (!lua_istable(state, 1)) {
        const char *text = lua_tostring(state, 1);
        lua_newtable(state);
        lua_pushfstring(state, "ERR %s", text != NULL ? text : luaL_typename(state, 1));
        lua_setfield(state, -2, "err");
        lua_replace(state, 1);
    }
    if (known) {
        lua_pushstring(state, where.source);
        lua_setfield(state, 1, "source");
        lua_pushinteger(state, where.currentline);
        lua_setfield(state, 1, "line");
    }
    lua_settop(state, 1);
    return 1;
}

/* Globals are read through an empty table, so that none can be set. What would not be the same
 * each time is not there. */
static void globals_protect(struct model_lua *lua)
{
    static const char *const removed[] = {"print", "dofile", "loadfile"};
    lua_State *state = lua->state;
    for (int i = 0; i < 3; i++) {
        lua_pushnil(state);
        lua_setglobal(state, removed[i]);
    }
    lua_getglobal(state, "math");
    lua_pushnil(state);
    lua_setfield(state, -2, "random");
    lua_pushnil(state);
    lua_setfield(state, -2, "randomseed");
    lua_pop(state, 1);

    lua_getglobal(state, "_G");
    lua_createtable(state, 0, 1);
    lua_pushcfunction(state, no_such_global);
    lua_setfield(state, -2, "__index");
    lua_setmetatable(state, -2);
    lua_newtable(state); /* what scripts see */
    lua_createtable(state, 0, 2);
    lua_pushvalue(state, -3);
    lua_setfield(state, -2, "__index");
    lua_pushcfunction(state, is_read_only);
    lua_setfield(state, -2, "__newindex");
    lua_setmetatable(state, -2);
    lua_pushvalue(state, -1);
    lua_setfield(state, -3, "_G");
    globals_replace(state);
    lua->globals = luaL_ref(state, LUA_REGISTRYINDEX);
}

/* An error that no script has made. */
static int lua_gives_up(lua_State *state)
{
    fprintf(stderr, "model: Lua gives up: %s\n", lua_tostring(state, -1));
    abort();
}

struct model_lua *model_lua_open(void)
{
    static const struct {
        const char *name;
        lua_CFunction run;
    } functions[] = {{"call", redis_call_raising},
                     {"pcall", redis_call_answering},
                     {"status_reply", redis_status_reply},
                     {"error_reply", redis_error_reply},
                     {"sha1hex", redis_sha1hex}};
    struct model_lua *lua = (struct model_lua *)must_have(calloc(1, sizeof *lua));
    lua_State *state = (lua_State *)must_have(lua_newstate(lua_memory, &lua->pool));
    lua->state = state;
    lua->scores = scores_chosen();
    reply_room(&lua->scratch, SCRATCH);
    reply_room(&lua->message, SCRATCH);
    lua_atpanic(state, lua_gives_up);
    library_open(state, "_G", luaopen_base);
    library_open(state, LUA_TABLIBNAME, luaopen_table);
    library_open(state, LUA_STRLIBNAME, luaopen_string);
    library_open(state, LUA_MATHLIBNAME, luaopen_math);
    lua_pushcfunction(state, pcall_of_scripts);
    lua_setglobal(state, "pcall");
    lua_newtable(state);
    for (int i = 0; i < 5; i++) {
        lua_pushlightuserdata(state, lua);
        lua_pushcclosure(state, functions[i].run, 1);
        lua_setfield(state, -2, functions[i].name);
    }
    lua_setglobal(state, "redis");
    globals_protect(lua);
    lua_newtable(state);
    lua->chunks = luaL_ref(state, LUA_REGISTRYINDEX);
    return lua;
}

void model_lua_close(struct model_lua *lua)
{
    if (lua != NULL) {
        lua_close(lua->state);
        pool_close(&lua->pool);
        free(lua->scratch.bytes);
        free(lua->message.bytes);
        free(lua);
    }
}

#endif /* MODEL_LUA_GLOBALS_H */
