/* Fills in a dlock_error. */
#pragma once
#include "base/config.h"
#include "base/scan.h"

/* The codes are numbered from 0, without gaps. */
#define DLOCKI_CODE(name, number, text) DLOCKI_CODE_##name,
enum { DLOCK_CODES(DLOCKI_CODE) DLOCKI_CODE_COUNT };
#undef DLOCKI_CODE

#define DLOCKI_TEXT(name, number, text) \
    case number: \
        return text;
DLOCK_DEF const char *dlock_code_text(int code)
{
    switch (code) {
        DLOCK_CODES(DLOCKI_TEXT)
    default:
        return "unknown error code";
    }
}
#undef DLOCKI_TEXT

DLOCK_DEF int dlock_version(void)
{
    return DLOCK_VERSION;
}

/* Host names, paths and keys are untrusted input, and may contain any byte. */
static void dlocki_make_printable(char *text)
{
    dlocki_part_print(dlocki_part_of(text), text, SIZE_MAX);
}

/* Fills in an error. Always returns false, for use in a return statement. */
DLOCKI_ATTRIBUTE((format(DLOCKI_PRINTF, 4, 5)))
static bool dlocki_say(dlock_error *error, int code, int os_errno, const char *format, ...)
{
    va_list arguments;
    if (error == NULL) {
        return false;
    }
    error->code = code;
    error->node = -1;
    error->os_errno = os_errno;
    memset(error->text, 0, sizeof error->text);   /* copies must not leak old stack contents */
    va_start(arguments, format);
    if (vsnprintf(error->text, sizeof error->text, format, arguments) < 0) {
        error->text[0] = 0;
    }
    va_end(arguments);
    dlocki_make_printable(error->text);
    return false;
}

static bool dlocki_say_memory(dlock_error *error)
{
    return dlocki_say(error, DLOCK_MEMORY, ENOMEM, "%s", dlock_code_text(DLOCK_MEMORY));
}

static void dlocki_say_ok(dlock_error *error)
{
    error->code = DLOCK_OK;
    error->node = -1;
    error->os_errno = 0;
    error->text[0] = 0;
}

/* Appends to the text of an error, and truncates it if necessary. */
DLOCKI_ATTRIBUTE((format(DLOCKI_PRINTF, 2, 3)))
static void dlocki_append(dlock_error *error, const char *format, ...)
{
    size_t used = strlen(error->text);
    va_list arguments;
    va_start(arguments, format);
    if (vsnprintf(error->text + used, sizeof error->text - used, format, arguments) < 0) {
        error->text[used] = 0;
    }
    va_end(arguments);
    dlocki_make_printable(error->text + used);
}

static bool dlocki_say_argument(dlock_error *error, const char *text)
{
    return dlocki_say(error, DLOCK_ARGUMENT, 0, "%s", text);
}
