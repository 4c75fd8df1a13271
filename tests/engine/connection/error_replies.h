/* What each error of a server means for retries and for fail_open. */
#ifndef CONNECTION_ERROR_REPLIES
#define CONNECTION_ERROR_REPLIES

#include "tests/engine/connection/troubles.h"

/* What an error reply means: who may wait or retry does so only where that can help, and fail_open
 * covers only a server that cannot tell now. */
enum meaning {
    NEVER,  /* REFUSED, at once                     */
    LATER,  /* UNREACHABLE, which fail_open covers  */
    STRANGE /* UNREACHABLE, which it does not cover */
};

#define IN_SCRIPT "ERR Error running script (call to f_0123): @user_script:1: "

static const struct {
    const char *text;
    enum meaning meaning;
    const char *says; /* part of the sentence for the program; NULL = anything */
} answers[] = {
    /* Redis 6.2 and KeyDB, by redis.pcall and redis.call. */
    {"@user_script: 1: -NOPERM this user has no permissions to run the 'zadd' command  ", NEVER,
     "denies"},
    {"@user_script: 12: -NOPERM this user has no permissions to access one of the keys", NEVER,
     "denies"},
    {"@user_script: 1: The user executing the script can't run this command or subcommand", NEVER,
     "denies"},
    {"@user_script: 1: The user executing the script can't access at least one of the keys "
     "mentioned in the command arguments",
     NEVER, "denies"},
    {"@user_script: 1: The user executing the script can't publish to the channel mentioned in the "
     "command",
     NEVER, "denies"},
    {"@user_script: 1: Unknown Redis command called from Lua script", NEVER, "does not know"},
    {"@user_script: 1: This Redis command is not allowed from scripts", NEVER, "does not allow"},
    {"@user_script: 1: -WRONGTYPE Operation against a key holding the wrong kind of value", NEVER,
     "other data"},
    {IN_SCRIPT "@user_script: 1: The user executing the script can't run this command or "
               "subcommand",
     NEVER, "denies"},
    {IN_SCRIPT "@user_script: 1: Unknown Redis command called from Lua script", NEVER,
     "does not know"},
    {IN_SCRIPT "WRONGTYPE Operation against a key holding the wrong kind of value", NEVER,
     "other data"},
    {"@user_script: 1: -READONLY You can't write against a read only replica.  ", LATER, NULL},
    {"@user_script: 7: -OOM command not allowed when used memory > 'maxmemory'.  ", LATER, NULL},
    {"@user_script: 1: -MISCONF Redis is configured to save RDB snapshots, but it is currently not "
     "able to persist on disk.  ",
     LATER, NULL},
    {"@user_script: 1: -MASTERDOWN Link with MASTER is down", LATER, NULL},
    {"@user_script: 1: -NOREPLICAS Not enough good replicas to write.  ", LATER, NULL},
    {IN_SCRIPT "@user_script: 1: -READONLY You can't write against a read only replica.  ", LATER,
     NULL},
    {IN_SCRIPT "@user_script: 1: -OOM command not allowed when used memory > 'maxmemory'.  ", LATER,
     NULL},
    /* Garnet, Kvrocks, Dragonfly. */
    {"ERR This instance has Lua scripting support disabled", NEVER, "script"},
    {"This Redis command is not allowed from scripts", NEVER, "does not allow"},
    {"Unknown Redis command called from Lua script", NEVER, "does not know"},
    {"ERR This Redis command is not allowed from script", NEVER, "does not allow"},
    {"READONLY You can't write against a read only slave.", LATER, NULL},
    {"MASTERDOWN Link with MASTER is down and slave-serve-stale-data is set to 'no'.", LATER, NULL},
    {"LOADING Dragonfly is loading the dataset in memory", LATER, NULL},
    /* Redis 6.0 has no ZADD GT, and reads GT as a score. */
    {"ERR value is not a valid float", NEVER, "6.2"},
    /* A cluster. Its other errors are followed: see the suites for clusters. */
    {"CLUSTERDOWN The cluster is down", LATER, NULL},
    /* Redis 7 and Valkey. */
    {"NOPERM this user has no permissions to run the 'evalsha' command", NEVER, "denies"},
    {"ERR ACL failure in script: User locker has no permissions to run the 'zadd' command script: "
     "0123, on @user_script:1.",
     NEVER, "denies"},
    {"READONLY You can't write against a read only replica. script: 0123, on @user_script:1.",
     LATER, NULL},
    {"LOADING Redis is loading the dataset in memory", LATER, NULL},
    {"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
     LATER, NULL},
    {"OOM command not allowed when used memory > 'maxmemory'.", LATER, NULL},
    {"MISCONF Redis is configured to save RDB snapshots", LATER, NULL},
    {"NOREPLICAS Not enough good replicas to write.", LATER, NULL},
    {"ERR max number of clients reached", LATER, NULL},
    {"NOAUTH Authentication required.", NEVER, "password"},
    {"WRONGTYPE Operation against a key holding the wrong kind of value", NEVER, "other data"},
    /* Whatever nobody has heard of. */
    {"WEIRD something new", STRANGE, NULL},
    {"ERR something new", STRANGE, NULL},
    {"@user_script: 1: -WEIRD something new", STRANGE, NULL},
    {"@user_script: 1: something new", STRANGE, NULL},
    {"@user_script:", STRANGE, NULL},
    {IN_SCRIPT "attempt to index local 'popped' (a nil value)", STRANGE, NULL},
    {"ERR user_script:1: attempt to index a nil value script: 0123, on @user_script:1.", STRANGE,
     NULL},
    {"", STRANGE, NULL},
};

/* One attempt, several, or as many as fit into some time. */
static const struct {
    dlock_options options;
    int least; /* attempts, if the answer is always the same */
    int most;
} tries[] = {
    {{.expiry_ms = 10000}, 1, 1},
    {{.expiry_ms = 10000, .retry_count = 2}, 3, 3},
    {{.expiry_ms = 10000, .wait_ms = 3000}, 5, 61},
};

static void is_answered(size_t i, size_t how, bool fail_open)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_options options = tries[how].options;
    dlock_lock lock = DLOCK_INIT;
    enum meaning meaning = answers[i].meaning;
    bool is_replica = strstr(answers[i].text, "READONLY") != NULL;   /* a wrong server */
    char text[300];
    bool answer;
    options.fail_open = fail_open;
    (void)snprintf(text, sizeof text, "-%s\r\n", answers[i].text);
    world_answer(world, DLOCKI_COMMAND_ASK, text)->times = 0;
    answer = dlock_acquire(factory, &lock, "k", &options);
    if (answer != (meaning == LATER && fail_open && !is_replica) ||
        (!answer &&
         dlock_why(&lock)->code != (meaning == NEVER ? DLOCK_REFUSED : DLOCK_UNREACHABLE))) {
        fail_msg("\"%s\", fail_open %d, way %d: %s, %s", answers[i].text, fail_open, (int)how,
                 answer ? "true" : dlock_code_text(dlock_why(&lock)->code), dlock_why(&lock)->text);
    }
    if (meaning == NEVER) {
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), 1);
        assert_int_equal(world->now, WORLD_START);
        if (strstr(dlock_why(&lock)->text, answers[i].says) == NULL) {
            fail_msg("\"%s\" is told as: %s", answers[i].text, dlock_why(&lock)->text);
        }
    } else {
        assert_in_range(world_seen(world, DLOCKI_COMMAND_ASK), tries[how].least, tries[how].most);
        assert_int_equal(dlock_is_degraded(&lock), answer);
    }
    if (answer) {
        assert_yes(dlock_release(&lock), &lock);
    }
    assert_patient(world, 0);
    world->fault_count = 0;
    world_sleep(world, 1000);
    works_again(factory, "k");
    if (is_replica && fail_open) {   /* a master has answered since */
        world_answer(world, DLOCKI_COMMAND_ASK, "-LOADING\r\n")->times = 0;
        assert_yes(dlock_acquire(factory, &lock, "k", &options), &lock);
    }
    world_close_clean(world, factory);
}

TEST(an_error_means_the_same_in_every_servers_words, PLAIN)
{
    for (size_t i = 0; i < COUNT(answers); i++) {
        for (size_t how = 0; how < COUNT(tries); how++) {
            is_answered(i, how, false);
        }
    }
}

TEST(fail_open_covers_neither_refusals_nor_what_nobody_knows, PLAIN)
{
    for (size_t i = 0; i < COUNT(answers); i++) {
        for (size_t how = 0; how < COUNT(tries); how++) {
            is_answered(i, how, true);
        }
    }
}

/* One attempt without a fence may be a plain SET, to which a server says the same. */
TEST(a_plain_set_is_refused_in_the_same_words, PLAIN)
{
    for (size_t i = 0; i < COUNT(answers); i++) {
        for (int fail_open = 0; fail_open < 2; fail_open++) {
            struct world *world = world_begin();
            dlock_factory *factory = world_open(world, NULL);
            dlock_options options = {.expiry_ms = 10000, .no_fence = true, .fail_open = fail_open};
            dlock_lock lock = DLOCK_INIT;
            char text[300];
            works_again(factory, "before");
            (void)snprintf(text, sizeof text, "-%s\r\n", answers[i].text);
            world_answer(world, DLOCKI_COMMAND_SET, text)->times = 0;
            assert_int_equal(dlock_acquire(factory, &lock, "k", &options),
                             fail_open && answers[i].meaning == LATER &&
                                 strstr(answers[i].text, "READONLY") == NULL);
            assert_int_equal(world_seen(world, DLOCKI_COMMAND_SET), 1);
            assert_true(dlock_is_degraded(&lock) ||
                        dlock_why(&lock)->code ==
                            (answers[i].meaning == NEVER ? DLOCK_REFUSED : DLOCK_UNREACHABLE));
            (void)dlock_release(&lock);
            world_close_clean(world, factory);
        }
    }
}

/* Bytes that are no answer at all are no outage either. */
TEST(fail_open_covers_no_rubbish, PLAIN)
{
    static const char *const rubbish[] = {"HTTP/1.1 400 Bad Request\r\n\r\n", "+OK\r\n", "$-1\r\n",
                                          "*1\r\n:7\r\n"};
    dlock_options options = {.expiry_ms = 10000, .fail_open = true};
    for (size_t i = 0; i < COUNT(rubbish); i++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        world_answer(world, DLOCKI_COMMAND_ASK, rubbish[i])->times = 0;
        assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, DLOCK_PROTOCOL);
        world_close_clean(world, factory);
    }
}

/* A login that is refused, and somebody who holds it: the server can tell. */
TEST(fail_open_covers_no_wrong_password_and_no_holder, PLAIN)
{
    static const dlock_config wrong = {.password = "wrong"};
    for (size_t how = 0; how < COUNT(tries); how++) {
        struct world *world = world_begin();
        dlock_factory *factory;
        dlock_options options = tries[how].options;
        dlock_lock lock = DLOCK_INIT;
        options.fail_open = true;
        world->password = "right";
        world->needs_password = true;
        factory = world_open(world, &wrong);
        assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, DLOCK_REFUSED);
        world_close(world, factory);
        world = world_begin();
        factory = world_open(world, NULL);
        world_hold(world, "k", 1000000);
        assert_no(dlock_acquire(factory, &lock, "k", &options), &lock,
                  options.wait_ms > 0 ? DLOCK_TIMEOUT : DLOCK_BUSY);
        world_delete(world, "k");
        world_close_clean(world, factory);
    }
}

#endif /* CONNECTION_ERROR_REPLIES */
