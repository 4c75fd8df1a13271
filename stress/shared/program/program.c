#define _GNU_SOURCE   /* program_invocation_short_name */
#include "stress/shared/program/program.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { OPTIONS_MAX = 32 };   /* below '?', which getopt_long says of what is none */

void complain(const char *format, ...)
{
    va_list arguments;
    fflush(stdout);
    fprintf(stderr, "%s: ", program_invocation_short_name);
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, "\n");
}

static bool read_number(const struct setting *setting, const char *text)
{
    char *end;
    char limit[32] = "";
    int64_t most = setting->most > 0 ? setting->most : INT64_MAX;
    errno = 0;
    long long value = strtoll(text, &end, 10);
    if (errno == 0 && end != text && *end == '\0' && value >= setting->least && value <= most) {
        *setting->number = value;
        return true;
    }
    if (setting->most > 0) {
        snprintf(limit, sizeof limit, " to %" PRId64, most);
    }
    complain("--%s takes a number from %" PRId64 "%s, not \"%s\"", setting->name, setting->least,
             limit, text);
    return false;
}

static bool read_value(const struct setting *setting, const char *value)
{
    if (setting->number != NULL) {
        return read_number(setting, value);
    }
    if (setting->text != NULL) {
        *setting->text = value;
    } else {
        *setting->given = true;
    }
    return true;
}

bool read_options(int argc, char **argv, const struct setting *settings, const char *usage,
                  int *status)
{
    enum { HELP, FIRST };
    struct option options[OPTIONS_MAX + 1] = {
        [HELP] = {"help", no_argument, NULL, HELP},
    };
    for (int i = FIRST; i < OPTIONS_MAX && settings[i - FIRST].name != NULL; i++) {
        const struct setting *setting = &settings[i - FIRST];
        bool alone = setting->given != NULL || setting->list != NULL;
        int value = alone ? no_argument : required_argument;
        options[i] = (struct option){setting->name, value, NULL, i};
    }
    *status = COULD_NOT_RUN;
    opterr = 0;
    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        switch (option) {
        case HELP:
            fputs(usage, stdout);
            *status = GOOD;
            return false;
        case '?':
            complain("\"%s\" is no option, or lacks its value; see %s --help", argv[optind - 1],
                     program_invocation_short_name);
            return false;
        default:
            if (settings[option - FIRST].list != NULL) {
                settings[option - FIRST].list(stdout);
                *status = GOOD;
                return false;
            }
            if (!read_value(&settings[option - FIRST], optarg)) {
                return false;
            }
        }
    }
    if (optind < argc) {
        complain("there are options only; see %s --help", program_invocation_short_name);
    }
    return optind == argc;
}

void clear_progress(void)
{
    if (isatty(STDERR_FILENO) == 1) {
        fprintf(stderr, "\r%100s\r", "");
    }
}

int end_with(int status)
{
    if (fflush(stdout) != 0 || ferror(stdout) != 0) {
        complain("could not write the verdict: %s", strerror(errno));
        return status == GOOD ? COULD_NOT_RUN : status;
    }
    return status;
}
