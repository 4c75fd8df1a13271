/* The table of the Lua scripts, whose sources are in src/scripts/.
 * In later files K is the lock's key, Q its queue, F its fence and L its label. */
#pragma once
#include "base/config.h"
#include "protocol/lua.h"

enum dlocki_script_name {
    DLOCKI_SCRIPT_NONE,
    DLOCKI_SCRIPT_ACQUIRE,
    DLOCKI_SCRIPT_JOIN,
    DLOCKI_SCRIPT_ADOPT,
    DLOCKI_SCRIPT_EXTEND,
    DLOCKI_SCRIPT_PROLONG,
    DLOCKI_SCRIPT_RELEASE,
    DLOCKI_SCRIPT_INSPECT,
    DLOCKI_SCRIPT_BREAK,
    DLOCKI_SCRIPT_SCAN,
    DLOCKI_SCRIPT_CLIENTS,
    DLOCKI_SCRIPT_ONCE,
    DLOCKI_SCRIPTS
};

static const struct dlocki_script {
    const char *sha1;
    const char *source;   /* without the files that it includes: see dlocki_lua_expand */
} dlocki_scripts[DLOCKI_SCRIPTS] = {
    {"", ""},
    {DLOCKI_LUA_ACQUIRE_SHA1, dlocki_lua_acquire},
    {DLOCKI_LUA_JOIN_SHA1, dlocki_lua_join},
    {DLOCKI_LUA_ADOPT_SHA1, dlocki_lua_adopt},
    {DLOCKI_LUA_EXTEND_SHA1, dlocki_lua_extend},
    {DLOCKI_LUA_PROLONG_SHA1, dlocki_lua_prolong},
    {DLOCKI_LUA_RELEASE_SHA1, dlocki_lua_release},
    {DLOCKI_LUA_INSPECT_SHA1, dlocki_lua_inspect},
    {DLOCKI_LUA_BREAK_SHA1, dlocki_lua_break},
    {DLOCKI_LUA_SCAN_SHA1, dlocki_lua_scan},
    {DLOCKI_LUA_CLIENTS_SHA1, dlocki_lua_clients},
    {DLOCKI_LUA_ONCE_SHA1, dlocki_lua_once},
};

/* Writes a source with the files that it includes, without a NUL, and returns the length. If `to`
 * is NULL, it only measures. The generator rejects a file that includes itself, so this ends. */
static size_t dlocki_lua_expand(char *to, const char *source)
{
    size_t done = 0;
    for (;;) {
        size_t length = strcspn(source, DLOCKI_INCLUDE_MARK);
        if (to != NULL) {
            memcpy(to + done, source, length);
        }
        done += length;
        if (source[length] == 0) {
            return done;
        }
        done += dlocki_lua_expand(to != NULL ? to + done : NULL,
                                  dlocki_lua_included[(unsigned char)source[length + 1]]);
        source += length + 2;
    }
}
