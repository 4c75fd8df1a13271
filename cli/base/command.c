/* The functions that all actions share: messages and exit statuses. */
#include "cli/base/command.h"

#include "cli/base/library.h"
#include "cli/base/line.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void complain(const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (char *c = text; *c != '\0'; c++) {
        if ((unsigned char)c[0] == 0xc2 && ((unsigned char)c[1] & 0xe0) == 0x80) {
            c[0] = c[1] = '?';   /* U+0080 to U+009F are controls, too */
        } else if ((unsigned char)*c < ' ' || *c == 127) {   /* from a key or an argument */
            *c = '?';
        }
    }
    line_clear();
    fprintf(stderr, "dlock: %s\n", text);
}

void *allocated(void *memory)
{
    if (memory == NULL) {
        complain("%s", dlock_code_text(DLOCK_MEMORY));
        exit(STATUS_SYSTEM);
    }
    return memory;
}

void set_private(const int ends[2], int flags)
{
    for (int i = 0; i < 2; i++) {
        fcntl(ends[i], F_SETFD, FD_CLOEXEC);
        fcntl(ends[i], F_SETFL, flags);
    }
}

void set_title(const struct settings *settings, const char *name)
{
    memset(settings->title, 0, settings->title_size);
    snprintf(settings->title, settings->title_size, "%s of %d", name, (int)getppid());
}

int status_of(const struct settings *settings, int code)
{
    switch (code) {
    case DLOCK_OK:
        return STATUS_FINE;
    case DLOCK_BUSY:
    case DLOCK_TIMEOUT:
        return settings->busy_status;
    case DLOCK_LOST:
        return STATUS_LOST;
    case DLOCK_UNREACHABLE:
    case DLOCK_PROTOCOL:
        return STATUS_NO_SERVER;
    case DLOCK_REFUSED:
        return STATUS_REFUSED;
    case DLOCK_ARGUMENT:
        return STATUS_USAGE;
    default:
        return STATUS_SYSTEM;
    }
}

void tell_ignored(const struct settings *settings, const dlock_factory *factory)
{
    dlocki_tool_ignored ignored = dlocki_tool_ignored_options(factory);
    if (settings->verbose && ignored.names[0] != '\0') {
        complain(IGNORED_FORMAT, ignored.names);
    }
}
