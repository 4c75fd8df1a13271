/* The parsers of the command dlock, in a world of their own for fuzz/command.c. The library is not
 * linked in, so nothing can connect: a server's replies come from the input. Output is collected in
 * memory, and exit() returns to the target. */
#ifndef FUZZ_COMMAND_H
#define FUZZ_COMMAND_H

#include "fuzz/bounds.h"
#include "fuzz/dice.h"
#include "fuzz/input.h"

#include <errno.h>
#include <setjmp.h>
#include <time.h>
#include <unistd.h>

struct capture {
    FILE *file;
    char *text;
    size_t length;
};

static struct {
    struct capture out;
    struct capture err;
    jmp_buf exited;
    int status;
    const char *input;           /* with the environment, or with the servers' replies */
    const char *strange_error;   /* for words.c; NULL = none                           */
    const char *value;           /* for look.c: the reply to each request              */
    int quorum;                  /* the number of its servers                          */
    int code;                    /* the result of each handle                          */
    bool settles;                /* a job whose lock is lost can still be recorded     */
    struct fuzz_input password;
    struct fuzz_input file;      /* what every path has; none: the section "@file"     */
    char variable[256];
    char section[256];
} world;

/* Copies the text after a line "@name", up to the next line with an '@'. False: there is none. */
static bool world_section(const char *name, char *to, size_t size)
{
    char mark[64];
    snprintf(mark, sizeof mark, "\n@%s\n", name);
    const char *from = strstr(world.input, mark);
    if (from == NULL) {
        return false;
    }
    from += strlen(mark);
    const char *end = strstr(from, "\n@");
    snprintf(to, size, "%.*s", (int)(end != NULL ? (size_t)(end - from) : strlen(from)), from);
    return true;
}

static char *world_getenv(const char *name)
{
    return world_section(name, world.variable, sizeof world.variable) ? world.variable : NULL;
}

static __attribute__((noreturn)) void world_exit(int status)
{
    world.status = status;
    longjmp(world.exited, 1);
}

/* No real file is opened. */
static FILE *world_fopen(const char *path, const char *mode)
{
    (void)path;
    if (world.file.left > 0) {
        return fmemopen((void *)world.file.at, world.file.left, mode);
    }
    errno = ENOENT;
    return world_section("file", world.section, sizeof world.section) && world.section[0] != 0
               ? fmemopen(world.section, strlen(world.section), mode)
               : NULL;
}

static int world_gethostname(char *name, size_t size)
{
    memset(name, 'h', size);
    return world_section("host", name, size) ? 0 : -1;
}

/* The clock stands still, so that an input always has the same result. The seed doctor-healthy has
 * this time. */
static int world_clock_gettime(clockid_t clock, struct timespec *now)
{
    (void)clock;
    *now = (struct timespec){.tv_sec = 1700000000};
    return 0;
}

#undef stdout
#undef stderr
#undef printf
#undef putchar
#define stdout world.out.file
#define stderr world.err.file
#define printf(...) fprintf(stdout, __VA_ARGS__)
#define putchar(c) fputc(c, stdout)
#define getenv world_getenv
#define exit world_exit
#define fopen world_fopen
#define gethostname world_gethostname
#define clock_gettime world_clock_gettime

/* NOLINTBEGIN(bugprone-suspicious-include): the macros above must apply to these files */
#include "cli/base/command.c"
#include "cli/base/line.c"
#include "cli/base/password_text.c"
#include "cli/base/text.c"
#include "cli/base/text_file.c"
#include "cli/base/url_file.c"
#include "cli/base/url_text.c"
#include "cli/base/words.c"
#include "cli/doctor/doctor_absent.c"
#include "cli/doctor/doctor_candidates.c"
#include "cli/doctor/doctor_failover.c"
#include "cli/doctor/doctor_nodes.c"
#include "cli/doctor/doctor_replicas.c"
#include "cli/doctor/doctor_report.c"
#include "cli/doctor/doctor_restart.c"
#include "cli/doctor/doctor_rights.c"
#include "cli/doctor/doctor_server.c"
#include "cli/doctor/server.c"
#include "cli/holder/label.c"
#include "cli/holder/look.c"
#include "cli/holder/outer_text.c"
#include "cli/locks/describe.c"
#include "cli/locks/once_record.c"
#include "cli/options/arguments.c"
#include "cli/options/combinations.c"
#include "cli/options/help.c"
#include "cli/options/usage.c"
#include "cli/status/metrics.c"
#include "cli/system/proc_text.c"
/* NOLINTEND(bugprone-suspicious-include) */

struct dlock_factory {
    const char *prefix;   /* of the names of its sections */
};

static dlock_factory world_master = {""};
static dlock_factory world_replica = {"replica "};

/* doctor opens only replicas here, and sends them the login. So the address must be a plain one
 * that the master has named. */
dlock_factory *login_open(const char *url, dlock_config config, dlock_error *error)
{
    const char *host = config.host;
    (void)url;
    (void)error;
    FUZZ_CHECK(host[0] != 0 && fuzz_is_printable(host, strlen(host) + 1));
    FUZZ_CHECK(strpbrk(host, " /@?#,") == NULL && strstr(world.input, host) != NULL);
    FUZZ_CHECK(config.port > 0 && config.port < 65536);
    return &world_replica;
}

bool login_former_password(int i, dlocki_tool_secret *secret)
{
    (void)i;
    (void)secret;
    return false;
}

void login_tell_source(const struct settings *settings, dlock_factory *factory)
{
    (void)settings;
    (void)factory;
}

void dlock_close(dlock_factory *factory)
{
    FUZZ_CHECK(factory != &world_master);
}

const char *dlock_code_text(int code)
{
    (void)code;
    return "A code's text.";
}

bool dlock_server_command(dlock_factory *factory, const char *command, const char *argument,
                          char *reply, size_t size, dlock_error *error)
{
    char name[48];
    snprintf(name, sizeof name, "%s%s", factory->prefix, argument != NULL ? argument : command);
    bool replies = world_section(name, reply, size);
    *error = replies ? (dlock_error){.code = DLOCK_OK}
                     : (dlock_error){.code = DLOCK_REFUSED, .text = "Refused."};
    return replies;
}

/* The reply to the script that asks for the rights is the section "@rights". */
int dlocki_tool_try_command(dlock_factory *factory, const char *command, const char *argument,
                            dlocki_tool_buffer reply, dlock_error *error)
{
    (void)argument;
    bool replies = dlock_server_command(factory, command, "rights", reply.bytes, reply.size, error);
    return replies ? DLOCK_CAUSE_NONE : DLOCK_CAUSE_NO_SCRIPTS;
}

int dlocki_tool_try_eval(dlock_factory *factory, const char *key, dlock_error *error)
{
    (void)key;
    return dlocki_tool_try_command(
        factory, "EVAL", NULL, (dlocki_tool_buffer){world.section, sizeof world.section}, error);
}

bool dlocki_tool_is_denied(dlock_factory *factory, const char *command, const char *argument)
{
    (void)factory;
    (void)argument;
    return world_section(command, world.section, sizeof world.section);
}

bool dlocki_tool_refuses_login(dlock_factory *factory)
{
    (void)factory;
    return world_section("AUTH", world.section, sizeof world.section);
}

dlocki_tool_key dlocki_tool_stored_key(const dlock_factory *factory, const char *key)
{
    (void)factory;
    dlocki_tool_key stored = {.has_tag = false};
    snprintf(stored.text, sizeof stored.text, "%s", key);
    return stored;
}

dlocki_tool_ignored dlocki_tool_ignored_options(const dlock_factory *factory)
{
    (void)factory;
    return (dlocki_tool_ignored){""};
}

bool dlocki_tool_is_refused_for_now(const dlock_lock *lock)
{
    (void)lock;
    return false;
}

dlocki_tool_setup dlocki_tool_setup_of(const dlock_factory *factory)
{
    (void)factory;
    return (dlocki_tool_setup){.quorum = world.quorum};
}

/* The reply is the input after its first line. Without such a line, the server is away. */
bool dlocki_tool_read_job(dlock_factory *factory, const char *key, const char *id,
                          dlocki_tool_buffer reply, dlock_error *error)
{
    (void)factory;
    (void)key;
    (void)id;
    const char *text = strchr(world.input, '\n');
    if (text == NULL && error != NULL) {
        *error = (dlock_error){.code = DLOCK_UNREACHABLE};
    }
    snprintf(reply.bytes, reply.size, "%s", text != NULL ? text + 1 : "");
    return text != NULL;
}

bool dlock_once_finish(dlock_lock *lock, const char *id, int64_t remember_ms)
{
    (void)lock;
    (void)id;
    (void)remember_ms;
    return world.code == DLOCK_OK;
}

bool dlocki_tool_settle_job(dlock_factory *factory, const char *key,
                            const dlocki_tool_tenure *former, const char *id, int64_t remember_ms,
                            dlock_error *error)
{
    (void)factory;
    (void)key;
    (void)former;
    (void)id;
    (void)remember_ms;
    (void)error;
    return world.settles;
}

bool dlocki_tool_take_strange_error(dlock_factory *factory, char text[STRANGE_ERROR_MAX])
{
    (void)factory;
    snprintf(text, STRANGE_ERROR_MAX, "%s", world.strange_error != NULL ? world.strange_error : "");
    return text[0] != 0;
}

bool dlocki_tool_secret_at(const dlock_factory *factory, int i, dlocki_tool_secret *secret)
{
    (void)factory;
    *secret = (dlocki_tool_secret){(const char *)world.password.at, world.password.left};
    return i == 0;
}

/* For look.c, each request succeeds at once. fuzz/wire.c has the library's parsers of clients. */
bool dlock_inspect_start(dlock_factory *factory, dlock_lock *request, const char *key,
                         size_t key_length, dlock_info *info, dlock_done *done, void *user)
{
    (void)factory;
    (void)request;
    (void)key;
    (void)key_length;
    (void)done;
    (void)user;
    *info = (dlock_info){.held = true, .holders = 1};
    snprintf(info->owner, sizeof info->owner, "%s", world.value);
    return true;
}

bool dlocki_tool_question_start(dlock_factory *factory, dlock_lock *request, const char *key,
                                enum dlocki_tool_question question, int server,
                                dlocki_tool_buffer reply, dlock_done *done)
{
    (void)factory;
    (void)request;
    (void)key;
    (void)question;
    (void)done;
    (void)server;
    snprintf(reply.bytes, reply.size, "%s", world.value);
    return true;
}

bool dlock_is_pending(const dlock_lock *lock)
{
    (void)lock;
    return false;
}

const dlock_error *dlock_why(const dlock_lock *lock)
{
    static dlock_error why;
    (void)lock;
    why.code = world.code;
    return &why;
}

bool dlocki_tool_next_sharer(const char **reply, dlock_client *sharer)
{
    (void)reply;
    (void)sharer;
    return false;
}

dlocki_tool_clients dlocki_tool_read_clients(const char *reply, dlock_client *first)
{
    (void)reply;
    (void)first;
    return (dlocki_tool_clients){.has_names = true};
}

void dlocki_tool_read_name(const char *reply, const char *factory_id, dlock_client *client)
{
    (void)factory_id;
    (void)reply;
    (void)client;
}

int64_t dlocki_tool_granted_us(const dlock_info *info)
{
    (void)info;
    return 0;
}

void outer_consider(struct outer_holder *outer, const dlock_client *holder)
{
    (void)outer;
    FUZZ_CHECK(fuzz_ends_with_nul(holder->owner, sizeof holder->owner));
}

bool outer_is_hidden(void)
{
    return true;
}

bool outer_may_be(const dlock_client *holder)
{
    FUZZ_CHECK(fuzz_ends_with_nul(holder->label, sizeof holder->label));
    return false;
}

void dlocki_tool_shorten_host(char *host, size_t most)
{
    host[strnlen(host, most)] = 0;
}

int64_t clock_ms(void)
{
    return 0;
}

#endif /* FUZZ_COMMAND_H */
