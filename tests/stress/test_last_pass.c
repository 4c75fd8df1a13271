/* The stress test ends by acquiring and releasing each key. Only a paused machine excuses a lock
 * that is lost in between. */
#include "stress/shared/servers/server.h"
#include "stress/shared/workers/sweep.h"
#include "tests/harness/test.h"

#include <hiredis/hiredis.h>
#include <sys/socket.h>

static struct server server;
static redisContext *thief;
static long long thefts_left;
static bool is_paused;

/* Replaces the C library's function, so that the key is deleted just before dlock's release. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t send(int fd, const void *bytes, size_t count, int flags)
{
    if (thefts_left > 0 && fd != thief->fd) {
        redisReply *deleted = redisCommand(thief, "DEL last:0");
        thefts_left -= deleted->integer;
        freeReplyObject(deleted);
    }
    return sendto(fd, bytes, count, flags, NULL, 0);
}

static int setup(void **state)
{
    (void)state;
    thief = server_open(&server) ? redisConnectUnix(server.socket) : NULL;
    return thief != NULL && thief->err == 0 ? 0 : -1;
}

static int teardown(void **state)
{
    (void)state;
    redisFree(thief);
    server_close(&server);
    return 0;
}

static bool is_interrupted(void)
{
    return false;
}

static bool has_paused(int64_t since_us)
{
    (void)since_us;
    return is_paused;
}

static bool passes_despite_a_loss(void)
{
    const struct work work = {.url = server.url, .prefix = "last", .expiry_ms = 30000};
    const struct sweep_signs signs = {is_interrupted, has_paused};

    thefts_left = 1;
    bool passes = worker_sweep(&work, 0, &signs);
    assert_int_equal(thefts_left, 0);
    return passes;
}

TEST(a_loss_in_the_last_pass_is_excused_only_by_a_pause, setup, teardown)
{
    is_paused = true;
    assert_true(passes_despite_a_loss());

    is_paused = false;
    assert_false(passes_despite_a_loss());
}

int main(void)
{
    return run_suite();
}
