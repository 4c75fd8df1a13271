/* Ends processes and removes directories, however the test program ends. */
#define _GNU_SOURCE
#include "tests/harness/cleanup.h"
#include "tests/harness/servers/servers.h"

#include <errno.h>
#include <signal.h>

enum { ENTRIES_MAX = 128 };

static struct entry entries[ENTRIES_MAX];
static pid_t main_process;

/* Only what a signal handler may call. */
static void tidy_entry(struct entry *entry)
{
    process_kill(&entry->pid);
    tempdir_remove(entry->directory);
    entry->directory[0] = '\0';
    entry->used = false;
}

static void tidy(void)
{
    if (getpid() != main_process) {
        return;
    }
    for (size_t i = 0; i < ENTRIES_MAX; i++) {
        if (entries[i].used) {
            tidy_entry(&entries[i]);
        }
    }
}

static void tidy_on_signal(int number)
{
    static const char hung[] = "the test program hung: its watchdog ends it\n";
    tidy();
    if (number == SIGALRM) {
        (void)!write(STDERR_FILENO, hung, sizeof hung - 1);
    }
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

void tidy_prepare(void)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGABRT, SIGALRM};
    if (main_process != 0) {
        return;
    }
    main_process = getpid();
    (void)atexit(tidy);
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) {
        struct sigaction action;
        memset(&action, 0, sizeof action);
        action.sa_handler = tidy_on_signal;
        action.sa_flags = SA_NODEFER;
        (void)sigaction(signals[i], &action, NULL);
    }
}

struct entry *entry_new(void)
{
    tidy_prepare();
    for (size_t i = 0; i < ENTRIES_MAX; i++) {
        if (!entries[i].used) {
            entries[i].pid = 0;
            entries[i].directory[0] = '\0';
            entries[i].used = true;
            return &entries[i];
        }
    }
    broken("too many processes and directories at once");
    return NULL;
}

void entry_drop(const char *directory)
{
    for (size_t i = 0; i < ENTRIES_MAX; i++) {
        if (entries[i].used && strcmp(entries[i].directory, directory) == 0) {
            tidy_entry(&entries[i]);
        }
    }
}

void entry_set_pid(const char *directory, pid_t pid)
{
    for (size_t i = 0; i < ENTRIES_MAX; i++) {
        if (entries[i].used && strcmp(entries[i].directory, directory) == 0) {
            entries[i].pid = pid;
        }
    }
}

void make_directory(char directory[SERVER_PATH_MAX])
{
    if (!tempdir_make("dlock-test", directory)) {
        broken("no temporary directory: %s", strerror(errno));
    }
    struct entry *entry = entry_new();
    memcpy(entry->directory, directory, SERVER_PATH_MAX);
}

void entry_forget(pid_t pid)
{
    for (size_t i = 0; i < ENTRIES_MAX; i++) {
        if (entries[i].used && entries[i].pid == pid) {
            entries[i].pid = 0;
            entries[i].used = false;
        }
    }
}

bool is_child_process(void)
{
    return main_process != 0 && getpid() != main_process;
}
