/* Runs the program of a private server, and explains why it did not start. The examples, tests,
 * stress programs and benchmarks share this file, so it is portable C and C++. */
#ifndef SERVER_PROGRAM_H
#define SERVER_PROGRAM_H

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REDIS_NOT_STARTED "no redis-server could be started"

enum { REDIS_LOG_PATH_MAX = 256, REDIS_WORDS_MAX = 200 };

static inline void redis_log_path(const char *directory, char path[REDIS_LOG_PATH_MAX])
{
    (void)snprintf(path, REDIS_LOG_PATH_MAX, "%.200s/server.log", directory);
}

static inline bool redis_is_in_path(const char *name)
{
    const char *folders = getenv("PATH");
    for (const char *at = folders != NULL ? folders : "/bin:/usr/bin"; *at != '\0';) {
        char path[4096];
        size_t length = strcspn(at, ":");
        (void)snprintf(path, sizeof path, "%.*s/%s", (int)length, at, name);
        if (access(path, X_OK) == 0) {
            return true;
        }
        at += length + (at[length] == ':');
    }
    return false;
}

/* NULL = there is none. Trying each name would not work under a command such as valgrind. */
static inline const char *redis_program(void)
{
    const char *named = getenv("DLOCK_TEST_SERVER");
    if (named != NULL && named[0] != '\0') {
        return named;
    }
    if (redis_is_in_path("redis-server")) {
        return "redis-server";
    }
    return redis_is_in_path("valkey-server") ? "valkey-server" : NULL;
}

/* `program` is a path, a name in PATH, or a shell command with arguments. Returns on failure. */
static inline void redis_exec(const char *const *under, const char *program,
                              const char *const *arguments)
{
    enum { WORDS_MAX = 128 };
    char line[4096];
    const char *words[WORDS_MAX + 1] = {NULL};
    const char *plain[] = {program, NULL};
    const char *shell[] = {"/bin/sh", "-c", line, "server", NULL};
    bool is_command = strchr(program, ' ') != NULL && access(program, X_OK) != 0;
    const char *const *parts[] = {under, is_command ? &shell[0] : &plain[0], arguments};
    (void)snprintf(line, sizeof line, "exec %s \"$@\"", program);
    for (int i = 0, count = 0; i < 3; i++) {
        for (int j = 0; parts[i] != NULL && parts[i][j] != NULL && count < WORDS_MAX; j++) {
            words[count++] = parts[i][j];
        }
    }
    execvp(words[0], (char *const *)words);
}

/* Replaces a forked child with $DLOCK_TEST_SERVER, or else redis-server or valkey-server. `under`
 * is NULL or a command that runs the server. Its output goes to server.log in the directory. */
__attribute__((noreturn)) static inline void
redis_become(const char *directory, const char *const *under, const char *const *arguments)
{
    char path[REDIS_LOG_PATH_MAX];
    redis_log_path(directory, path);
    int log = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    if (log < 0 || dup2(log, STDOUT_FILENO) < 0 || dup2(log, STDERR_FILENO) < 0) {
        _exit(126);
    }

    setenv("LC_ALL", "C", 1);   /* Redis 8 exits if the user's locale is not installed */
    const char *program = redis_program();
    if (program == NULL) {
        dprintf(log, "install it (Debian: apt install redis-server; macOS: brew install redis), "
                     "or name its program in DLOCK_TEST_SERVER\n");
    } else {
        redis_exec(under, program, arguments);
        dprintf(log, "cannot execute %s: %s\n", under && *under ? *under : program,
                strerror(errno));
    }
    _exit(127);
}

/* Joins the last lines of the log, as many as fit, without their timestamps. */
static inline void redis_last_words(FILE *log, char words[REDIS_WORDS_MAX])
{
    char line[1024];
    while (fgets(line, sizeof line, log) != NULL) {
        const char *mark = strstr(line, " # ");
        const char *text = mark != NULL ? mark + strlen(" # ") : line;
        size_t length = strcspn(text, "\n");
        size_t used = strlen(words);
        while (length > 0 && used > 0 && used + length + strlen(" | ") >= REDIS_WORDS_MAX) {
            const char *next = strstr(words, " | ");
            next = next != NULL ? next + strlen(" | ") : "";
            used = strlen(next);
            memmove(words, next, used + 1);
        }
        if (length > 0) {
            (void)snprintf(words + used, REDIS_WORDS_MAX - used, "%s%.*s", used > 0 ? " | " : "",
                           (int)length, text);
        }
    }
}

/* Writes `what` happened into `why`, followed by the last words of the server in this directory. */
static inline void redis_explain(const char *what, const char *directory, char *why, size_t size)
{
    char path[REDIS_LOG_PATH_MAX];
    char words[REDIS_WORDS_MAX] = "";
    redis_log_path(directory, path);
    FILE *log = fopen(path, "r");
    if (log != NULL) {
        redis_last_words(log, words);
        (void)fclose(log);
    }

    (void)snprintf(why, size, "%.50s: %s", what,
                   words[0] != '\0' ? words : "its log is empty; is the temporary folder full?");
}

#endif /* SERVER_PROGRAM_H */
