#define _GNU_SOURCE   /* program_invocation_short_name */
#include "stress/shared/program/program.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { OPTIONS_MAX = 32 };

/* What getopt_long returns for our options. The values are above those of all characters. */
enum { HELP = 256, FIRST_SETTING };

const char *program_name(void)
{
    return program_invocation_short_name;
}

/* The library is beside this program in build/, and in ../lib/dlock once it is installed. */
bool find_library(const char *name, char path[PATH_MAX])
{
    char program[PATH_MAX - 64] = "";   /* leaves room for the library's name */
    (void)!readlink("/proc/self/exe", program, sizeof program - 1);
    const char *folder = dirname(program);

    (void)snprintf(path, PATH_MAX, "%s/%s", folder, name);
    if (access(path, R_OK) != 0) {
        (void)snprintf(path, PATH_MAX, "%s/../lib/dlock/%s", folder, name);
    }
    return access(path, R_OK) == 0;
}

enum { COMPLAINTS_MAX = 16, COMPLAINT_BYTES = 1024 };

/* The latest complaints, in memory that child processes share. */
static struct {
    _Atomic unsigned count;
    char lines[COMPLAINTS_MAX][COMPLAINT_BYTES];
} *kept;

void keep_complaints(void)
{
    void *memory =
        mmap(NULL, sizeof *kept, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    kept = memory != MAP_FAILED ? memory : NULL;
}

/* A password in a mistyped URL can contain any character, so the rest of the line goes too. A
 * scheme without an address, as in advice, stays. */
static void cut_at_url(char *line)
{
    for (char *at = strstr(line, "://"); at != NULL; at = strstr(at + 1, "://")) {
        if (strchr(" ,", at[strlen("://")]) == NULL) {
            memcpy(at, "...", sizeof "...");
        }
    }
}

const char *complaints(void)
{
    static char text[COMPLAINTS_MAX * (COMPLAINT_BYTES + 2)];
    unsigned count = kept != NULL ? atomic_load(&kept->count) : 0;
    text[0] = '\0';
    for (unsigned i = count > COMPLAINTS_MAX ? count - COMPLAINTS_MAX : 0; i < count; i++) {
        size_t used = strlen(text);
        (void)snprintf(text + used, sizeof text - used, "%s%.*s", used > 0 ? "\n" : "",
                       COMPLAINT_BYTES, kept->lines[i % COMPLAINTS_MAX]);
        cut_at_url(text + used);
    }
    return text;
}

void complain(const char *format, ...)
{
    va_list arguments;
    fflush(stdout);
    fprintf(stderr, "%s: ", program_name());
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, "\n");

    if (kept != NULL) {
        char *line = kept->lines[atomic_fetch_add(&kept->count, 1) % COMPLAINTS_MAX];
        va_start(arguments, format);
        (void)vsnprintf(line, COMPLAINT_BYTES, format, arguments);
        va_end(arguments);
    }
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

/* An installed program has another name than the one in its usage text. */
static void print_usage(const char *usage)
{
    static const char start[] = "usage: ";
    if (strncmp(usage, start, strlen(start)) == 0) {
        printf("%s%s", start, program_name());
        usage += strlen(start);
        usage += strcspn(usage, " \n");
    }
    fputs(usage, stdout);
}

/* Explains why getopt_long has rejected `argument`. */
static void reject_option(const char *argument, const struct option *options)
{
    const char *problem = "unknown";
    const char letter[] = {'-', (char)optopt, '\0'};
    int length = (int)strcspn(argument, "=");
    if (optopt >= HELP) {
        complain("--%s takes no value", options[optopt - HELP].name);
        return;
    }
    for (; optopt == 0 && length > 2 && options->name != NULL; options++) {
        if (strncmp(options->name, argument + 2, (size_t)length - 2) == 0) {
            problem = "ambiguous";
        }
    }
    complain("%s option \"%.*s\"; see %s --help", problem, optopt == 0 ? length : 2,
             optopt == 0 ? argument : letter, program_name());
}

/* The reports name a mistake in the options, and their paths may come after that mistake. */
static void read_remaining_texts(int argc, char **argv, const struct setting *settings,
                                 const struct option *options)
{
    for (int option; (option = getopt_long(argc, argv, ":", options, NULL)) != -1;) {
        if (option >= FIRST_SETTING && settings[option - FIRST_SETTING].text != NULL) {
            *settings[option - FIRST_SETTING].text = optarg;
        }
    }
}

bool read_options(int argc, char **argv, const struct setting *settings, const char *usage,
                  int *status)
{
    struct option options[OPTIONS_MAX + 2] = {{"help", no_argument, NULL, HELP}};
    for (int i = 0; i < OPTIONS_MAX && settings[i].name != NULL; i++) {
        const struct setting *setting = &settings[i];
        bool alone = setting->given != NULL || setting->list != NULL;
        int value = alone ? no_argument : required_argument;
        options[i + 1] = (struct option){setting->name, value, NULL, FIRST_SETTING + i};
    }
    *status = COULD_NOT_RUN;
    opterr = 0;
    for (int option; (option = getopt_long(argc, argv, ":", options, NULL)) != -1;) {
        switch (option) {
        case HELP:
            print_usage(usage);
            *status = GOOD;
            return false;
        case ':':
            complain("--%s needs a value", options[optopt - HELP].name);
            return false;
        case '?':
            reject_option(argv[optind - 1], options);
            read_remaining_texts(argc, argv, settings, options);
            return false;
        default:
            if (settings[option - FIRST_SETTING].list != NULL) {
                settings[option - FIRST_SETTING].list(stdout);
                *status = GOOD;
                return false;
            }
            if (!read_value(&settings[option - FIRST_SETTING], optarg)) {
                read_remaining_texts(argc, argv, settings, options);
                return false;
            }
        }
    }
    if (optind < argc) {
        complain("unexpected argument \"%s\"; see %s --help", argv[optind], program_name());
    }
    return optind == argc;
}

bool can_write(const char *path)
{
    struct stat kind;
    if (path != NULL && stat(path, &kind) == 0 && S_ISFIFO(kind.st_mode)) {
        return true;   /* to open and close a pipe would end its reader */
    }
    FILE *file = path != NULL ? fopen(path, "w") : NULL;
    if (path != NULL && file == NULL) {
        complain("cannot write %s: %s", *path != '\0' ? path : "\"\"", strerror(errno));
        return false;
    }
    return file == NULL || fclose(file) == 0;
}

static bool is_one_file(const char *first, const char *second)
{
    struct stat a;
    struct stat b;
    return first != NULL && second != NULL && stat(first, &a) == 0 && stat(second, &b) == 0 &&
           S_ISREG(a.st_mode) && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

bool files_differ(const char *const *paths, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < i; k++) {
            if (is_one_file(paths[i], paths[k])) {
                complain("two reports would be written to \"%s\"", paths[i]);
                return false;
            }
        }
    }
    return true;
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
