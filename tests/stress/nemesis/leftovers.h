/* No process or file is left behind, however a run ends. */
#ifndef STRESS_NEMESIS_LEFTOVERS_H
#define STRESS_NEMESIS_LEFTOVERS_H

#include "stress/shared/servers/proxy.h"
#include "tests/stress/nemesis/world.h"

#include <dirent.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static int entries_of(const char *path)
{
    int count = 0;
    DIR *stream = opendir(path);
    assert_non_null(stream);
    while (readdir(stream) != NULL) {
        count++;
    }
    closedir(stream);
    return count;
}

static bool exists(const char *path)
{
    struct stat what;
    return stat(path, &what) == 0;
}

TEST(nothing_is_left)
{
    char directory[SERVER_PATH_MAX];
    int before = entries_of("/proc/self/fd");
    assert_int_equal(setup(state), 0);
    memcpy(directory, world.server.directory, sizeof directory);
    one_of_each();
    open_nemesis("all", NULL, 4);
    assert_true(exists(directory));
    for (int i = 0; i < 2000; i++) {
        int process;
        step();
        if (one_was_killed(&process)) {
            end_child(process);
            start_child(process, process, false);
        }
    }
    assert_int_equal(teardown(state), 0);
    assert_false(exists(directory));
    assert_int_equal(entries_of("/proc/self/fd"), before);
}

struct told {
    pid_t pid;
    char directory[SERVER_PATH_MAX];
};

/* Starts a proxy, a process that inherits all that is open here, and a server; tells of them, and
 * is killed. */
static _Noreturn void start_and_be_killed(int out)
{
    static struct proxy inner;
    struct server server;
    struct told told = {0};
    if (!server_open(&server)) {
        _exit(1);
    }
    if (!proxy_open(&inner, server.url)) {
        _exit(1);
    }
    pid_t heir = fork();
    if (heir == 0) {
        pause();
        _exit(1);
    }
    told.pid = inner.pid;
    (void)!write(out, &told, sizeof told);
    told.pid = server.pid;
    memcpy(told.directory, server.directory, sizeof told.directory);
    (void)!write(out, &told, sizeof told);
    (void)!write(out, &heir, sizeof heir);
    kill(getpid(), SIGKILL);
    _exit(1);
}

/* What a process has started ends with it when it is killed. This one becomes the parent of those
 * that have lost theirs, so that it sees them end. */
TEST(what_is_killed_takes_all_with_it)
{
    int ends[2];
    struct told told;
    pid_t heir;
    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1L, 0L, 0L, 0L), 0);
    assert_int_equal(pipe(ends), 0);
    pid_t middle = fork();
    if (middle == 0) {
        start_and_be_killed(ends[1]);
    }
    assert_true(middle > 0);
    assert_int_equal(waitpid(middle, NULL, 0), middle);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(read(ends[0], &told, sizeof told), sizeof told);
        int64_t limit = now_us() + LIMIT_MS * INT64_C(1000);
        while (waitpid(told.pid, NULL, WNOHANG) != told.pid) {
            assert_true(now_us() < limit);
            pause_us(1000);
        }
        scratch_close(told.directory);   /* a server that is killed cannot tidy up */
    }
    assert_int_equal(read(ends[0], &heir, sizeof heir), sizeof heir);
    kill(heir, SIGKILL);
    waitpid(heir, NULL, 0);
    close(ends[0]);
    close(ends[1]);
    prctl(PR_SET_CHILD_SUBREAPER, 0L, 0L, 0L, 0L);
}

TEST(a_server_that_cannot_be_started_says_so)
{
    struct server server;
    char *path = strdup(getenv("PATH"));
    setenv("PATH", "/nowhere", 1);
    assert_false(server_open(&server));
    assert_non_null(strstr(server.why, "no redis-server could be started"));
    server_close(&server);
    setenv("PATH", path, 1);
    free(path);
    setenv("TMPDIR", "/nowhere", 1);
    assert_false(server_open(&server));
    assert_non_null(strstr(server.why, "no temporary directory in /nowhere"));
    server_close(&server);
    unsetenv("TMPDIR");
}

#endif /* STRESS_NEMESIS_LEFTOVERS_H */
