/* Assembles the Lua scripts, whose sources are in src/scripts/.
 * In later files K is the lock's key, Q its queue, F its fence and L its label. */
#pragma once
#include "base/config.h"
#include "build/generated/lua.h"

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

        const char *included = dlocki_scripts[(unsigned char)source[length + 1]].source;
        done += dlocki_lua_expand(to != NULL ? to + done : NULL, included);
        source += length + 2;
    }
}
