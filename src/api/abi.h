/* Which headers a program may be compiled with, to be linked with this implementation. */
#pragma once
#include "base/config.h"
#include "base/errors.h"

/* The N of libdlock.so.N, which the build systems read from here, and the first version with that
 * SONAME. An incompatible change raises the number, and the release then raises the version: see
 * docs/contributing/testing.md. */
#define DLOCKI_SONAME_NUMBER 1
#define DLOCKI_SONAME_SINCE 20000

static bool dlocki_say_versions(dlock_error *error, int header, int own, const char *advice)
{
    return dlocki_say(error, DLOCK_ARGUMENT, 0,
                      "This file was compiled with dlock.h %d.%d.%d, but libdlock or the file with "
                      "DLOCK_IMPLEMENTATION has version %d.%d.%d. %s",
                      header / 10000, header / 100 % 100, header % 100, own / 10000,
                      own / 100 % 100, own % 100, advice);
}

/* Compares the caller's DLOCK_VERSION, `header`, with that of the implementation, `own`. A newer
 * header is refused even if all its symbols are there, because it may rely on newer behaviour. */
static bool dlocki_header_check(int header, int own, size_t lock_size, dlock_error *error)
{
    if (header > own) {
        return dlocki_say_versions(error, header, own, "Upgrade that library or file.");
    }
    if (header < DLOCKI_SONAME_SINCE) {
        return dlocki_say_versions(error, header, own, "Compile this file with the newer header.");
    }

    if (lock_size != sizeof(dlock_lock) + DLOCK_KEY_MAX) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "This file has another DLOCK_KEY_MAX or struct layout than libdlock or "
                          "the file with DLOCK_IMPLEMENTATION, where DLOCK_KEY_MAX is %d.",
                          (int)(DLOCK_KEY_MAX));
    }
    return true;
}
