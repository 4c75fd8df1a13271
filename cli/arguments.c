/* Reads the arguments and the environment. */
#include "command.h"

#include <ctype.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS_MAX INT64_C(1000000000000)
enum { LEASE_MIN_MS = 100, LEASE_MS = 30000, GRACE_MS = 5000 };

/* Long options without a letter. */
enum {
    OPTION_LEASE = 256,
    OPTION_GRACE,
    OPTION_ON_LOST,
    OPTION_JSON,
    OPTION_KEEP,
    OPTION_HOLDERS,
    OPTION_NO_SCRIPTS,
    OPTION_INSECURE,
    OPTION_MATCH,
    OPTION_WATCH,
    OPTION_PROMETHEUS,
    OPTION_MAX_LOCKS,
    OPTION_FORCE,
    OPTION_MAX_HOLD
};

/* '+' stops at the first word that is not an option. ':' reports a missing value differently from
 * an unknown option. */
static const char letters[] = "+:nw:E:c:u:vhVexosF";
static const struct option names[] = {
    {"nonblock", no_argument, NULL, 'n'},
    {"nb", no_argument, NULL, 'n'},
    {"wait", required_argument, NULL, 'w'},
    {"w", required_argument, NULL, 'w'},   /* these two abbreviations are older than --watch */
    {"wa", required_argument, NULL, 'w'},
    {"timeout", required_argument, NULL, 'w'},
    {"conflict-exit-code", required_argument, NULL, 'E'},
    {"command", required_argument, NULL, 'c'},
    {"url", required_argument, NULL, 'u'},
    {"verbose", no_argument, NULL, 'v'},
    {"help", no_argument, NULL, 'h'},
    {"h", no_argument, NULL, 'h'},   /* this abbreviation is older than --holders */
    {"version", no_argument, NULL, 'V'},
    {"exclusive", no_argument, NULL, 'x'},
    {"close", no_argument, NULL, 'o'},
    {"shared", no_argument, NULL, 's'},
    {"no-fork", no_argument, NULL, 'F'},
    {"holders", required_argument, NULL, OPTION_HOLDERS},
    {"lease", required_argument, NULL, OPTION_LEASE},
    {"ttl", required_argument, NULL, OPTION_LEASE},
    {"keep", required_argument, NULL, OPTION_KEEP},
    {"grace", required_argument, NULL, OPTION_GRACE},
    {"max-hold", required_argument, NULL, OPTION_MAX_HOLD},
    {"on-lost", required_argument, NULL, OPTION_ON_LOST},
    {"no-scripts", no_argument, NULL, OPTION_NO_SCRIPTS},
    {"insecure", no_argument, NULL, OPTION_INSECURE},
    {"json", no_argument, NULL, OPTION_JSON},
    {"match", required_argument, NULL, OPTION_MATCH},
    {"watch", no_argument, NULL, OPTION_WATCH},
    {"prometheus", no_argument, NULL, OPTION_PROMETHEUS},
    {"max-locks", required_argument, NULL, OPTION_MAX_LOCKS},
    {"force", no_argument, NULL, OPTION_FORCE},
    {NULL, 0, NULL, 0},
};

static const char help[] =
    "usage: dlock [OPTION...] [--] KEY COMMAND [ARG...]   or   KEY -c 'SHELL LINE'\n"
    "       dlock [OPTION...] hold KEY | status [KEY] | break KEY | doctor [PREFIX]\n"
    "Runs COMMAND while holding the lock KEY, shared by all hosts that use one Redis.\n"
    "  -u, --url URL       the Redis servers (default: $DLOCK_URL, then $REDIS_URL)\n"
    "  -w, --wait SECONDS  wait at most this long;  -n, --nonblock: do not wait\n"
    "  -s, --shared        lock for reading;  -x, --exclusive: for writing (default)\n"
    "      --holders N     allow N holders at a time, each with a seat from 0 to N-1\n"
    "      --lease SECONDS the lock expires this soon if the host dies (default: 30)\n"
    "      --keep SECONDS  for cron on many hosts: implies -n; if COMMAND succeeds,\n"
    "                      the lock stays held until SECONDS after it was acquired\n"
    "      --on-lost WHAT  if the lock is lost: term (default), kill or ignore\n"
    "      --grace SECONDS time from TERM to KILL (default: 1/4 lease, at most 5)\n"
    "      --no-scripts    if the server has no Lua;  --insecure: skip TLS checks\n"
    "  -v, --verbose;  -h, --help;  -V, --version;  --json (for status and doctor)\n"
    "hold    holds the lock until standard input (a pipe or terminal) ends\n"
    "status  shows holders and waiters; exit status 0 if KEY is held, 1 if it is free\n"
    "        without KEY: all locks, or --match PATTERN;  also --watch, --prometheus\n"
    "break   takes the lock from its holders, or exits with 1;  --force: even data\n"
    "doctor  checks the server; exit status 0 if fine, 1 for warnings, 2 for problems\n"
    "COMMAND gets $DLOCK_KEY, $DLOCK_FENCE, $DLOCK_OWNER and $DLOCK_SEAT.\n"
    "Exit status: COMMAND's, or 1 lock is held (or -E CODE), 64 usage, 69 no server,\n"
    "71 system error, 75 lock lost, 77 refused, 126/127 cannot run, 128+n signal n.\n"
    "If the lock is lost or dlock is killed, COMMAND and its descendants are ended.\n"
    "See man dlock for the limits: other users' processes, suspend, a killed guard.\n";

static void usage(const char *format, ...) __attribute__((format(printf, 1, 2), noreturn));

static void usage(const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    complain("%s; see dlock --help", text);
    exit(STATUS_USAGE);
}

/* Names the option without its value, which may be a URL with a password. */
static void refuse_option(int problem, char **argv)
{
    const char *word = argv[optind - 1];
    char letter[] = {'-', (char)optopt, '\0'};
    bool is_letter = optopt > 0 && optopt < OPTION_LEASE;
    usage("%.*s %s", is_letter ? 2 : (int)strcspn(word, "="), is_letter ? letter : word,
          problem == ':'             ? "needs a value"
          : optopt == 0 || is_letter ? "is not an option"
                                     : "takes no value");
}

/* Returns milliseconds, rounded up. A double would make 2008 ms of "2.007". */
static int64_t read_seconds(const char *option, const char *text, int64_t least_ms)
{
    static const char digits[] = "0123456789";
    size_t whole = strspn(text, digits);
    const char *fraction = text + whole + (text[whole] == '.');
    size_t decimals = strspn(fraction, digits);
    int64_t ms = 0;
    for (size_t i = 0; i < whole && ms <= MS_MAX; i++) {
        ms = 10 * ms + (text[i] - '0');
    }
    for (size_t i = 0; i < 3; i++) {
        ms = 10 * ms + (i < decimals ? fraction[i] - '0' : 0);
    }
    bool has_rest = decimals > 3 && strspn(fraction + 3, "0") < decimals - 3;
    if (whole + decimals == 0 || fraction[decimals] != '\0' || ms + has_rest > MS_MAX) {
        usage("%s needs a number of seconds, such as 10 or 0.5", option);
    }
    if (ms < least_ms) {
        usage("%s must be at least %g seconds", option, (double)least_ms / 1000);
    }
    return ms + has_rest;
}

static int read_number(const char *demand, const char *text, int least, int most)
{
    char *end;
    long number = strtol(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || number < least || number > most) {
        usage("%s from %d to %d", demand, least, most);
    }
    return (int)number;
}

static enum on_lost read_on_lost(const char *text)
{
    static const char *const words[] = {
        [ON_LOST_TERM] = "term", [ON_LOST_KILL] = "kill", [ON_LOST_IGNORE] = "ignore"};
    for (int i = 0; i < (int)(sizeof words / sizeof words[0]); i++) {
        if (strcmp(text, words[i]) == 0) {
            return (enum on_lost)i;
        }
    }
    usage("--on-lost must be term, kill or ignore");
}

/* Every user of this host can read our arguments, so copy the URL and erase it there. */
static char *move_secret(char *argument)
{
    char *copy = allocated(strdup(argument));
    for (volatile char *c = argument; *c != '\0'; c++) {
        *c = c == argument ? '*' : '\0';
    }
    return copy;
}

static void read_long_option(struct settings *settings, int option, char **argv)
{
    switch (option) {
    case OPTION_HOLDERS:
        settings->seats = read_number("--holders needs a number", optarg, 1, DLOCK_HOLDERS_MAX);
        break;
    case OPTION_LEASE:
        settings->lease_ms = read_seconds("--lease", optarg, LEASE_MIN_MS);
        break;
    case OPTION_KEEP:
        settings->keep_ms = read_seconds("--keep", optarg, 1);
        break;
    case OPTION_GRACE:
        settings->grace_ms = read_seconds("--grace", optarg, 0);
        break;
    case OPTION_MAX_HOLD:
        settings->max_hold_ms = read_seconds("--max-hold", optarg, 1);
        break;
    case OPTION_ON_LOST:
        settings->on_lost = read_on_lost(optarg);
        break;
    case OPTION_NO_SCRIPTS:
        settings->no_scripts = true;
        break;
    case OPTION_INSECURE:
        settings->insecure = true;
        break;
    case OPTION_JSON:
        settings->json = true;
        break;
    case OPTION_MATCH:
        settings->match = optarg;
        break;
    case OPTION_WATCH:
        settings->watch = true;
        break;
    case OPTION_PROMETHEUS:
        settings->prometheus = true;
        break;
    case OPTION_MAX_LOCKS:
        settings->max_locks = read_number("--max-locks needs a number", optarg, 0, 1000000);
        break;
    case OPTION_FORCE:
        settings->force = true;
        break;
    default:
        refuse_option(option, argv);
    }
}

static void read_option(struct settings *settings, int option, char **argv, char **line)
{
    switch (option) {
    case 'n':
        settings->wait_ms = 0;
        break;
    case 'w':
        settings->wait_ms = read_seconds("-w", optarg, 0);
        break;
    case 'E':
        settings->busy_status = read_number("-E needs an exit status", optarg, 0, 255);
        break;
    case 'c':
        *line = optarg;
        break;
    case 'u':
        free(settings->url);
        settings->url = move_secret(optarg);
        break;
    case 'v':
        settings->verbose = true;
        break;
    case 'h':
        fputs(help, stdout);
        exit(STATUS_FINE);
    case 'V':
        printf("dlock %d.%d.%d\n", DLOCK_VERSION_MAJOR, DLOCK_VERSION_MINOR, DLOCK_VERSION_PATCH);
        exit(STATUS_FINE);
    case 's':
        settings->mode = MODE_SHARED;
        break;
    case 'e':
    case 'x':
        settings->mode = MODE_EXCLUSIVE;
        break;
    case 'o':
        settings->may_leave = true;
        break;
    case 'F':
        usage("--no-fork is not supported: dlock must keep running to renew the lock");
    default:
        read_long_option(settings, option, argv);
    }
}

/* Reads options, and returns the word after them. is_plain: that word follows "--". */
static const char *next_word(struct settings *settings, int argc, char **argv, char **line,
                             bool *is_plain)
{
    int option;
    while ((option = getopt_long(argc, argv, letters, names, NULL)) != -1) {
        read_option(settings, option, argv, line);
    }
    *is_plain = optind > 1 && strcmp(argv[optind - 1], "--") == 0;
    return optind < argc ? argv[optind++] : NULL;
}

/* Do both words have the same letters, in any order and case? */
static bool has_same_letters(const char *word, const char *action)
{
    char unused[16];
    snprintf(unused, sizeof unused, "%s", action);
    for (const char *c = word; *c != '\0'; c++) {
        char *letter = strchr(unused, tolower((unsigned char)*c));
        if (letter == NULL) {
            return false;
        }
        memmove(letter, letter + 1, strlen(letter));
    }
    return unused[0] == '\0';
}

/* False: the word is a key. A mistyped action is refused, because `dlock statsu backup` would
 * otherwise run the program backup. */
static bool read_action(struct settings *settings, const char *word)
{
    static const char *const words[] = {
        [ACTION_HOLD] = "hold",
        [ACTION_STATUS] = "status",
        [ACTION_BREAK] = "break",
        [ACTION_DOCTOR] = "doctor",
    };
    for (int i = ACTION_HOLD; i <= ACTION_DOCTOR; i++) {
        if (strcmp(word, words[i]) == 0) {
            settings->action = (enum action)i;
            return true;
        }
        if (has_same_letters(word, words[i])) {
            usage("did you mean %s? To use a lock named %s, write: dlock -- %s COMMAND", words[i],
                  word, word);
        }
    }
    return false;
}

/* Do these words after a key name a command? Options there have always been an error. */
static bool has_command(char **rest, const char *line)
{
    return line != NULL ||
           (*rest != NULL && (**rest != '-' || strcmp(*rest, "--") == 0 ||
                              strcmp(*rest, "-c") == 0 || strcmp(*rest, "--command") == 0));
}

/* "help" and "list" are keys, unless there is no command to run. False: the word is a key. */
static bool read_alias(struct settings *settings, int argc, char **argv, char **line)
{
    const char *word = argv[optind - 1];
    bool is_plain;
    if (has_command(argv + optind, *line)) {
        return false;
    }
    if (strcmp(word, "help") == 0 && optind == argc) {
        fputs(help, stdout);
        exit(STATUS_FINE);
    }
    if (strcmp(word, "list") != 0) {
        return false;
    }
    if (next_word(settings, argc, argv, line, &is_plain) != NULL || *line != NULL) {
        usage("list takes only options; to use it as a key, put the options before it");
    }
    settings->action = ACTION_STATUS;
    return true;
}

/* What follows the key: a command, or -c and a line for the shell. */
static void read_command(struct settings *settings, char **rest, char *line)
{
    static char *shell[] = {NULL, "-c", NULL, NULL};
    if (line == NULL && *rest != NULL &&
        (strcmp(*rest, "-c") == 0 || strcmp(*rest, "--command") == 0)) {
        line = rest[1];
        if (line == NULL) {
            usage("-c needs a value");
        }
        rest += 2;
    }
    if (line != NULL) {
        if (*rest != NULL) {
            usage("-c takes one argument, the whole line in quotes");
        }
        shell[0] = getenv("SHELL");
        if (shell[0] == NULL || shell[0][0] == '\0') {
            shell[0] = "/bin/sh";
        }
        shell[2] = line;
        settings->command = shell;
        return;
    }
    if (*rest != NULL && strcmp(*rest, "--") == 0) {
        rest++;
    } else if (*rest != NULL && **rest == '-') {
        usage("put options before the key, and put -- before a command that begins with -");
    }
    if (*rest == NULL) {
        usage("the command to run is missing");
    }
    settings->command = rest;
}

static void check_holders(const struct settings *settings)
{
    bool is_about_all = settings->action == ACTION_STATUS || settings->action == ACTION_BREAK;
    if (settings->no_scripts && (is_about_all || wants_sharing(settings))) {
        usage("status, break and several holders need scripts, so --no-scripts is not possible");
    }
    if (settings->seats > 0 && settings->mode != MODE_NOT_GIVEN) {
        usage("--holders cannot be combined with -s or -x");
    }
    if ((settings->seats > 0 || settings->mode == MODE_SHARED) && is_about_all) {
        usage("status and break apply to all holders, so they take neither -s nor --holders");
    }
}

static void check_status(const struct settings *settings)
{
    if (settings->action != ACTION_STATUS &&
        (settings->match != NULL || settings->watch || settings->prometheus)) {
        usage("--match, --watch and --prometheus work only with status");
    }
    if (settings->action != ACTION_BREAK && settings->force) {
        usage("--force works only with break");
    }
    if (settings->match != NULL && settings->key != NULL) {
        usage("status takes a key or --match, not both; put a pattern in quotes");
    }
    if (settings->match != NULL && settings->match[0] == '\0') {
        usage("--match needs a pattern, such as 'orders:*'");
    }
    if (settings->prometheus && (settings->json || settings->watch)) {
        usage("--prometheus cannot be combined with --json or --watch");
    }
    if (settings->max_locks >= 0 && !settings->prometheus) {
        usage("--max-locks works only with --prometheus");
    }
}

/* A host that waited for a kept lock would run the job again. */
static void check_keep(struct settings *settings)
{
    if (settings->keep_ms == 0) {
        return;
    }
    if (settings->action != ACTION_RUN) {
        usage("--keep works only with a command");
    }
    if (settings->wait_ms > 0) {
        usage("--keep never waits, so it cannot be combined with -w");
    }
    if (settings->keep_ms > DLOCK_EXPIRY_MAX_MS) {
        usage("--keep must be at most 30 days");
    }
    settings->wait_ms = 0;
}

/* An empty variable is an error. Falling back to the next one could make this host use a different
 * server than the other hosts, and so a different lock. */
static void find_url(struct settings *settings)
{
    static const char *const variables[] = {"DLOCK_URL", "REDIS_URL"};
    for (size_t i = 0; settings->url == NULL && i < 2; i++) {
        const char *value = getenv(variables[i]);
        if (value != NULL && *value == '\0') {
            usage("$%s is empty", variables[i]);
        }
        settings->url = value != NULL ? strdup(value) : NULL;
    }
    if (settings->url == NULL) {
        usage("which server? Name it with -u URL, $DLOCK_URL or $REDIS_URL");
    }
}

static void check_key(const char *key)
{
    static const char *const schemes[] = {
        "redis://",         "rediss://",         "valkey://",       "unix://",
        "redis+cluster://", "rediss+cluster://", "redis-cluster://"};
    if (key == NULL || *key == '\0') {
        usage("the key is missing");
    }
    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0]; i++) {
        if (strncmp(key, schemes[i], strlen(schemes[i])) == 0) {
            usage("the key looks like a server URL; pass the URL with -u, and several URLs in "
                  "quotes");
        }
    }
}

void read_arguments(struct settings *settings, int argc, char **argv)
{
    char *line = NULL;
    bool is_plain;
    *settings = (struct settings){.wait_ms = DLOCK_FOREVER,
                                  .lease_ms = LEASE_MS,
                                  .grace_ms = -1,
                                  .max_locks = -1,
                                  .busy_status = STATUS_BUSY,
                                  .title = argv[0],
                                  .title_size = strlen(argv[0]) + 1};
    for (int i = 1; i < argc; i++) {
        settings->title_size += strlen(argv[i]) + 1;
    }
    const char *word = next_word(settings, argc, argv, &line, &is_plain);
    if (word != NULL && !is_plain && read_action(settings, word)) {
        settings->key = next_word(settings, argc, argv, &line, &is_plain);
        /* After "--", getopt would go back to the key. */
        if ((is_plain ? argv[optind] : next_word(settings, argc, argv, &line, &is_plain)) != NULL ||
            line != NULL) {
            usage("%s takes no command; to use it as a key, put -- before it", word);
        }
    } else if (word == NULL || is_plain || !read_alias(settings, argc, argv, &line)) {
        settings->key = word;
        settings->is_two_words = !is_plain && line == NULL && optind == argc - 1;
    }
    if ((settings->action != ACTION_DOCTOR && settings->action != ACTION_STATUS) ||
        settings->key != NULL) {
        check_key(settings->key);
    }
    if (settings->action == ACTION_RUN) {
        read_command(settings, argv + optind, line);
    }
    check_holders(settings);
    check_status(settings);
    check_keep(settings);
    if (settings->grace_ms < 0) {
        settings->grace_ms = settings->lease_ms / 4 < GRACE_MS ? settings->lease_ms / 4 : GRACE_MS;
    } else if (settings->grace_ms > settings->lease_ms / 2) {
        usage("--grace must be at most half of --lease");
    }
    find_url(settings);
}
