/* The whole text of each Lua script, as EVAL sends it. Include it after the library. */
#ifndef SUPPORT_SCRIPTS_H
#define SUPPORT_SCRIPTS_H

#ifndef DLOCK_IMPLEMENTATION   /* a linter or an editor reads this file alone */
#define DLOCK_IMPLEMENTATION
#include "dlock.h"
#endif

static char script_texts[DLOCKI_SCRIPTS][DLOCKI_SCRIPT_MAX + 1];

#define SCRIPT_TEXT(name) script_texts[DLOCKI_SCRIPT_##name]

/* Runs before main, so that static tables can point to the texts, and threads need no lock. */
__attribute__((constructor)) static void script_texts_expand(void)
{
    for (int i = 0; i < DLOCKI_SCRIPTS; i++) {
        (void)dlocki_lua_expand(script_texts[i], dlocki_scripts[i].source);
    }
}

#endif /* SUPPORT_SCRIPTS_H */
