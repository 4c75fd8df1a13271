/* A real master's INFO replication proves a hand-off. tests/engine/queue/ has the rules. */
#include "tests/harness/library.h"

enum { TURNS_MAX = 200, STEP_US = 2000 };

struct member {
    dlock_factory *factory;
    dlock_lock lock;
    int calls;   /* under way */
};

static void on_done(dlock_lock *lock, bool answer, void *member)
{
    assert_yes(answer, lock);
    ((struct member *)member)->calls--;
}

/* The pause makes the server seem distant. On its own host, a releaser offers no proof. */
static void step(struct member *members)
{
    usleep(STEP_US);
    dlock_process(members[0].factory);
    dlock_process(members[1].factory);
}

static void ask(struct member *member)
{
    const dlock_options options = {.expiry_ms = 60000, .wait_ms = DLOCK_FOREVER};
    member->calls++;
    assert_true(
        dlock_acquire_start(member->factory, &member->lock, "k", &options, on_done, member));
}

static uint64_t commands_of(const struct member *member)
{
    dlock_stats stats = DLOCK_INIT;
    dlock_stats_get(member->factory, &stats);
    return stats.commands;
}

/* True: the waiter has got the lock without a command of its own. */
static bool hand_over(struct server *master, struct member *members, int from)
{
    struct member *holder = &members[from];
    struct member *waiter = &members[1 - from];
    ask(waiter);
    while (server_integer(master, "ZCARD {k}:queue") == 0) {
        step(members);
    }
    step(members);
    step(members);

    const uint64_t before = commands_of(waiter);
    holder->calls++;
    assert_true(dlock_release_start(&holder->lock, on_done, holder));
    while (holder->calls + waiter->calls > 0) {
        step(members);
    }
    return commands_of(waiter) == before;
}

TEST(a_waiter_with_a_proof_sends_no_command_and_the_replica_has_its_lock)
{
    static const char *const at_once[] = {"--repl-diskless-sync-delay", "0", NULL};
    struct server master = {0};
    struct server replica = {0};
    watchdog(120);
    server_start(&master, true, at_once);
    server_start(&replica, false, NULL);
    server_do(&replica, "REPLICAOF 127.0.0.1 %d", master.port);
    server_do(&master, "SET probe 1");
    server_soon(&master, "WAIT 1 100", 1);

    char url[128];
    (void)snprintf(url, sizeof url,
                   "redis://127.0.0.1:%d?replicas_timeout_ms=10000&command_timeout_ms=20000",
                   master.port);
    struct member members[2] = {{.factory = open_factory(url, NULL)},
                                {.factory = open_factory(url, NULL)}};
    ask(&members[0]);
    while (members[0].calls > 0) {
        step(members);
    }

    int turn = 0;
    while (!hand_over(&master, members, turn % 2)) {
        assert_true(++turn < TURNS_MAX);
    }
    char copied[64];
    server_text(&replica, copied, sizeof copied, "GET k");
    assert_string_equal(copied, dlock_owner(&members[1 - turn % 2].lock));
    assert_true(turn >= 2);   /* a first hand-off has no proof, so the waiter has confirmed it */

    dlock_close(members[0].factory);
    dlock_close(members[1].factory);
    server_stop(&replica);
    server_stop(&master);
}

int main(void)
{
    return run_suite();
}
