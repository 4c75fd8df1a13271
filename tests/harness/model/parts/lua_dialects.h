/* What differs between Lua 5.1 and 5.4, and between the servers that embed them. */
#ifndef MODEL_LUA_DIALECTS_H
#define MODEL_LUA_DIALECTS_H

#include "tests/harness/model/parts/state.h"

enum { HAS_INTEGERS = LUA_VERSION_NUM >= 503 };

static void library_open(lua_State *state, const char *name, lua_CFunction library)
{
#if LUA_VERSION_NUM >= 503
    luaL_requiref(state, name, library, 1);
    lua_pop(state, 1);
#else
    lua_pushcfunction(state, library);
    lua_pushstring(state, name);
    lua_call(state, 1, 0);
#endif
}

/* Pops a table, and makes it the globals of the scripts that are compiled later. */
static void globals_replace(lua_State *state)
{
#if LUA_VERSION_NUM >= 503
    lua_rawseti(state, LUA_REGISTRYINDEX, LUA_RIDX_GLOBALS);
#else
    lua_replace(state, LUA_GLOBALSINDEX);
#endif
}

/* Is this number a float, in a Lua that also has integers? */
static bool is_float(lua_State *state, int index)
{
#if LUA_VERSION_NUM >= 503
    return !lua_isinteger(state, index);
#else
    (void)state;
    (void)index;
    return false;
#endif
}

static void push_integer(lua_State *state, long long number)
{
    if (HAS_INTEGERS) {
        lua_pushinteger(state, (lua_Integer)number);
    } else {   /* its lua_Integer may have only 32 bits */
        lua_pushnumber(state, (lua_Number)number);
    }
}

static void push_score(lua_State *state, const char *text, size_t length, enum scores scores)
{
    char exponent[DIGITS_MAX];
    double score = scores == SCORES_TEXT ? 0 : strtod(text, NULL);
    if (scores == SCORES_TEXT || (scores == SCORES_EXPONENT && isinf(score))) {
        lua_pushlstring(state, text, length);
    } else if (scores == SCORES_EXPONENT) {
        (void)snprintf(exponent, sizeof exponent, "%.16E", score);
        lua_pushstring(state, exponent);
    } else if (scores == SCORES_INTEGER && score == floor(score) && fabs(score) < 0x1p63) {
        push_integer(state, (long long)score);
    } else {
        lua_pushnumber(state, score);
    }
}

static enum scores scores_chosen(void)
{
    static const char *const names[SCORES_COUNT] = {"text", "exponent", "integer", "float"};
    const char *name = getenv("DLOCK_TEST_SCORES");
    for (int i = 0; i < SCORES_COUNT; i++) {
        if (name == NULL || strcmp(name, names[i]) == 0) {
            return (enum scores)i;
        }
    }
    (void)fprintf(stderr, "model: DLOCK_TEST_SCORES cannot be '%s'\n", name);
    abort();
}

#endif /* MODEL_LUA_DIALECTS_H */
