/* See usage.h. */
#include "cli/options/usage.h"

#include "cli/base/command.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void usage(const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);

    complain("%s; see dlock --help", text);
    exit(STATUS_USAGE);
}
