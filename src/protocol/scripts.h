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

/* C promises only 4095 bytes in one literal, but our compilers allow more. */
#ifndef DLOCKI_MSVC
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverlength-strings"
#endif
static const struct dlocki_script {
    const char *sha1;
    const char *text;
} dlocki_scripts[DLOCKI_SCRIPTS] = {
    {"", ""},
    {DLOCKI_LUA_ACQUIRE_SHA1, DLOCKI_LUA_ACQUIRE},
    {DLOCKI_LUA_JOIN_SHA1, DLOCKI_LUA_JOIN},
    {DLOCKI_LUA_ADOPT_SHA1, DLOCKI_LUA_ADOPT},
    {DLOCKI_LUA_EXTEND_SHA1, DLOCKI_LUA_EXTEND},
    {DLOCKI_LUA_PROLONG_SHA1, DLOCKI_LUA_PROLONG},
    {DLOCKI_LUA_RELEASE_SHA1, DLOCKI_LUA_RELEASE},
    {DLOCKI_LUA_INSPECT_SHA1, DLOCKI_LUA_INSPECT},
    {DLOCKI_LUA_BREAK_SHA1, DLOCKI_LUA_BREAK},
    {DLOCKI_LUA_SCAN_SHA1, DLOCKI_LUA_SCAN},
    {DLOCKI_LUA_CLIENTS_SHA1, DLOCKI_LUA_CLIENTS},
};
#ifndef DLOCKI_MSVC
#pragma GCC diagnostic pop
#endif
