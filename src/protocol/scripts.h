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
    DLOCKI_SCRIPTS
};

static const struct dlocki_script {
    const char *sha1;
    const char *source;   /* without the files that it includes: see dlocki_lua_expand */
    size_t length;        /* with them                                                 */
} dlocki_scripts[DLOCKI_SCRIPTS] = {
    {"", "", 0},
    {DLOCKI_LUA_ACQUIRE_SHA1, dlocki_lua_acquire, DLOCKI_LUA_ACQUIRE_LENGTH},
    {DLOCKI_LUA_JOIN_SHA1, dlocki_lua_join, DLOCKI_LUA_JOIN_LENGTH},
    {DLOCKI_LUA_ADOPT_SHA1, dlocki_lua_adopt, DLOCKI_LUA_ADOPT_LENGTH},
    {DLOCKI_LUA_EXTEND_SHA1, dlocki_lua_extend, DLOCKI_LUA_EXTEND_LENGTH},
    {DLOCKI_LUA_PROLONG_SHA1, dlocki_lua_prolong, DLOCKI_LUA_PROLONG_LENGTH},
    {DLOCKI_LUA_RELEASE_SHA1, dlocki_lua_release, DLOCKI_LUA_RELEASE_LENGTH},
    {DLOCKI_LUA_INSPECT_SHA1, dlocki_lua_inspect, DLOCKI_LUA_INSPECT_LENGTH},
    {DLOCKI_LUA_BREAK_SHA1, dlocki_lua_break, DLOCKI_LUA_BREAK_LENGTH},
    {DLOCKI_LUA_SCAN_SHA1, dlocki_lua_scan, DLOCKI_LUA_SCAN_LENGTH},
    {DLOCKI_LUA_CLIENTS_SHA1, dlocki_lua_clients, DLOCKI_LUA_CLIENTS_LENGTH},
};

/* Writes a source with the files that it includes, and returns the end. It writes no NUL. The
 * generator rejects a file that includes itself, so the recursion ends. */
static char *dlocki_lua_expand(char *to, const char *source)
{
    for (;;) {
        size_t length = strcspn(source, DLOCKI_INCLUDE_MARK);
        memcpy(to, source, length);
        if (source[length] == 0) {
            return to + length;
        }
        to = dlocki_lua_expand(to + length, dlocki_lua_included[(unsigned char)source[length + 1]]);
        source += length + 2;
    }
}
