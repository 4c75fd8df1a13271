/* Patience belongs to the connection, not to each who waits for it; a refusal is one in every
 * server's words; and fail_open covers what its name says, and no more: on a scripted server. */
#include "tests/harness/model/model.h"

/* The model speaks as Redis 7.0 does. What other servers make of the same scripts is put between
 * the two. */
static void dialect_execute(struct model *model, struct model_client *client, int argc,
                            const char *const *argv, const size_t *lengths, int64_t now_us,
                            struct model_reply *out);
#define model_execute dialect_execute
#include "tests/engine/crowd.h"
#undef model_execute

enum { LATENCY = 3, MOST = 5, A_SECOND = 1000, A_FIFTH = 200 };

static const dlock_options no_wait = {.expiry_ms = 10000};
static const dlock_options waits = {.expiry_ms = 10000, .wait_ms = DLOCK_FOREVER};

/* ---------------------------------------------------------------- how often is it connected to? */

/* The connections that were begun from number `from` on: MOST in any second. */
#define assert_patient(world, from) patient((world), (from), __FILE__, __LINE__)
static void patient(const struct world *world, int from, const char *file, int line)
{
    assert_true(world->connects <= WORLD_LOG);
    for (int i = from; i + MOST < world->connects; i++) {
        int64_t span = world->connected_at[i + MOST] - world->connected_at[i];
        if (span < A_SECOND) {
            print_error("%d connections are begun within %lld ms, %lld ms after the start\n",
                        MOST + 1, (long long)span,
                        (long long)(world->connected_at[i] - WORLD_START));
            _fail(file, line);
        }
    }
}

static void all_wait(struct crowd *crowd, int count, const dlock_options *options)
{
    for (int i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        crowd_acquire(crowd, 0, key, options);
    }
}

/* What is wrong with the server, for as long as a test likes. */
enum trouble {
    NOBODY_LISTENS,
    HANGS_UP,        /* as soon as it hears something                          */
    HANGS_UP_LATER,  /* having answered one command                            */
    NO_INBOX,        /* on who subscribes, having said that it has             */
    ALL_OF_THAT,     /* both of it, on either connection                       */
    NO_ROOM,         /* for another client                                     */
    NO_DESCRIPTOR,   /* on our side                                            */
    RESTARTS,        /* every 50 ms                                            */
    ACCEPTS,         /* and is never heard of again                            */
    BLACK_HOLE,      /* not even that                                          */
    IS_REPLICA,      /* it says so, and the address leads nowhere else         */
    TROUBLES
};

static void restart_again(struct world *world)
{
    server_restarts(world);
    world_load_scripts(world);
    world_at(world, 50, restart_again);
}

static void trouble_begins(struct world *world, enum trouble trouble)
{
    struct fault *fault;
    world->down = trouble == NOBODY_LISTENS;
    world->no_descriptors = trouble == NO_DESCRIPTOR;
    if (trouble == HANGS_UP) {
        world_fault(world, FAULT_CLOSE_BEFORE, ANY_COMMAND)->times = 0;
    } else if (trouble == NO_ROOM) {
        world_answer(world, ANY_COMMAND, "-ERR max number of clients reached\r\n")->times = 0;
    } else if (trouble == RESTARTS) {
        restart_again(world);
    } else if (trouble == ACCEPTS) {
        world_fault(world, FAULT_DEAF, ANY_COMMAND)->times = 0;
    } else if (trouble == BLACK_HOLE) {
        world->addresses[0].delay_ms = DLOCKI_NEVER;
    } else if (trouble == IS_REPLICA) {
        world_answer(world, DLOCKI_COMMAND_ASK, "-READONLY You can't write.\r\n")->times = 0;
        world_answer(world, DLOCKI_COMMAND_EXTEND, "-READONLY You can't write.\r\n")->times = 0;
    } else if (trouble >= HANGS_UP_LATER && trouble <= ALL_OF_THAT) {
        fault = world_fault(world, FAULT_CUT_REPLY, ANY_COMMAND);
        fault->times = 0;
        fault->bytes = 1000; /* after all of it */
        fault->side = trouble == HANGS_UP_LATER ? ON_COMMANDS
                      : trouble == NO_INBOX     ? ON_INBOX
                                                : ANY_SIDE;
    }
}

static void trouble_ends(struct world *world)
{
    memset(world->events, 0, sizeof world->events);
    world->down = false;
    world->no_descriptors = false;
    world->addresses[0].delay_ms = 0;
    world->fault_count = 0;
}

/* Somebody holds every second of the keys, so that there is a need for an inbox, too. */
static void hold_half(struct world *world, int count)
{
    for (int i = 0; i < count; i += 2) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        ghost_hold(world, key, 1000000);
    }
}

static void release_half(struct world *world, int count)
{
    for (int i = 0; i < count; i += 2) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        ghost_release_key(world, key);
    }
}

static int speaks_redis_70(void **state);
#define PLAIN speaks_redis_70

/* So many calls poll that one always waits for its reply. */
TEST(a_busy_factory_leaves_a_replica_too, PLAIN)
{
    struct crowd *crowd = crowd_begin(1, 10 * LATENCY);
    trouble_begins(crowd->world, IS_REPLICA);
    for (int i = 0; i < 300; i++) {
        crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 3);
    }

    assert_true(crowd->world->connects > 1);
    trouble_ends(crowd->world);
    crowd_close(crowd);
}

/* When all is well again everybody gets on: at once who asks for a free lock, and soon whoever was
 * in line, whether its lock is given back before its inbox stands or after that. */
TEST(three_hundred_who_wait_begin_five_connections_a_second, PLAIN)
{
    enum { WAITERS = 300 };
    for (int trouble = 0; trouble < TROUBLES; trouble++) {
        for (int64_t later = 0; later <= 2000; later += 1000) {
            struct crowd *crowd = crowd_begin(1, LATENCY);
            struct world *world = crowd->world;
            hold_half(world, WAITERS);
            trouble_begins(world, (enum trouble)trouble);
            all_wait(crowd, WAITERS, &waits);
            crowd_run(crowd, 15000);
            assert_patient(world, 0);
            assert_true(world->connects >= 9 || trouble == NO_ROOM); /* whose connection stands */
            trouble_ends(world);
            crowd_run(crowd, later);
            release_half(world, WAITERS);
            crowd_run(crowd, 3000);
            assert_patient(world, 0);
            assert_int_equal(crowd->told, WAITERS);
            for (int i = 0; i < WAITERS; i++) {
                assert_true(crowd->calls[i].answer); /* its lease may be over by now */
            }
            crowd_close(crowd);
        }
    }
}

/* Each of them wants an answer now. */
TEST(who_does_not_wait_shares_the_five, PLAIN)
{
    static const dlock_options ways[] = {
        {.expiry_ms = 10000},
        {.expiry_ms = 10000, .retry_count = 1},
        {.expiry_ms = 10000, .wait_ms = 20},
        {.expiry_ms = 10000, .no_fence = true},
    };
    for (int trouble = 0; trouble < TROUBLES; trouble++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        int failed = 0;
        world->latency_ms = 1;
        trouble_begins(world, (enum trouble)trouble);
        for (int i = 0; i < 60; i++) {
            dlock_lock lock = DLOCK_INIT;
            int64_t began = world->now;
            bool answer = dlock_acquire(factory, &lock, "k", &ways[i % 4]);
            assert_true(world->now - began <= (1 + ways[i % 4].retry_count) * (1500 + 1000 + 250));
            failed += !answer;
            if (answer) {
                (void)dlock_release(&lock);
            } else {
                assert_code(&lock, DLOCK_UNREACHABLE);
            }
        }
        assert_patient(world, 0);
        assert_true(failed > 0 || trouble == HANGS_UP_LATER || trouble == NO_INBOX ||
                    trouble == ALL_OF_THAT || trouble == RESTARTS);
        trouble_ends(world);
        world_sleep(world, 2000);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* A name that is not known now is looked up no more often; one with several addresses counts once,
 * though each is tried. */
TEST(names_are_looked_up_five_times_a_second_at_most, PLAIN)
{
    for (int addresses = 0; addresses <= 3; addresses++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        int most = 0;
        world->address_count = addresses;
        for (int i = 0; i < addresses; i++) {
            world->addresses[i].now_errno = ECONNREFUSED;
        }
        all_wait(crowd, 100, &waits);
        for (int i = 0; i < 200; i++) {
            int before = world->resolves;
            crowd_acquire(crowd, 0, "k", &no_wait);
            crowd_run(crowd, A_SECOND - 1);
            most = world->resolves - before > most ? world->resolves - before : most;
            crowd_run(crowd, 1);
        }
        assert_in_range(most, 2, MOST);
        assert_int_equal(world->connects, world->resolves * addresses);
        world->address_count = 1;
        world->addresses[0].now_errno = 0;
        crowd_run(crowd, 1500);
        assert_true(crowd->calls[0].answer);
        crowd_close(crowd);
    }
}

/* Renewals, releases and what is owed want a connection as well. */
TEST(who_holds_locks_shares_the_five, PLAIN)
{
    static const dlock_options renewed = {.expiry_ms = 30000, .auto_renew = true};
    for (int trouble = 0; trouble < TROUBLES; trouble++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        int before;
        for (int i = 0; i < 100; i++) {
            char key[16];
            (void)snprintf(key, sizeof key, "k%d", i);
            crowd_take(crowd, 0, key, &renewed);
            crowd_run(crowd, 20);
        }
        before = world->connects;
        server_restarts(world);
        world_load_scripts(world);
        trouble_begins(world, (enum trouble)trouble);
        crowd_run(crowd, 12000);
        for (int i = 0; i < 50; i++) {
            (void)dlock_release_start(&crowd->calls[i].lock, NULL, NULL);
        }
        crowd_run(crowd, 8000);
        assert_patient(world, before);
        trouble_ends(world);
        crowd_run(crowd, 2000);
        assert_patient(world, before);
        world_flush(world);
        crowd->meddled = true;
        crowd_close(crowd);
    }
}

/* ------------------------------------------------------------------ a server that comes up late */

/* All who rest because there was no connection ask as soon as there is one. */
TEST(a_server_that_comes_up_late_finds_all_who_wait_at_once, PLAIN)
{
    enum { WAITERS = 300 };
    static const int64_t late[] = {1, 100, 199, 500, 900, 1700, 5000, 30000, 33333};
    for (size_t i = 0; i < COUNT(late); i++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        int64_t first = DLOCKI_NEVER;
        int64_t last = 0;
        world->down = true;
        world_at(world, late[i], server_revives);
        for (int n = 0; n < WAITERS; n++) {
            char key[16];
            (void)snprintf(key, sizeof key, "k%d", n);
            crowd_acquire(crowd, 0, key, &waits);
            crowd_run(crowd, n % 30 == 0 && late[i] > 500 ? 40 : 0);
        }
        crowd_until(crowd, WAITERS);
        for (int n = 0; n < WAITERS; n++) {
            assert_yes(crowd->calls[n].answer, &crowd->calls[n].lock);
            first = dlocki_least(first, crowd->calls[n].told_at);
            last = dlocki_most(last, crowd->calls[n].told_at);
        }
        assert_true(first - WORLD_START <= late[i] + 1250 + 4 * LATENCY);
        assert_true(last - first <= WAITERS / 60 * 4 * LATENCY); /* so many fit on a connection */
        assert_patient(world, 0);
        crowd_close(crowd);
    }
}

TEST(a_server_that_is_a_little_late_is_no_reason_to_give_up, PLAIN)
{
    static const dlock_options a_second = {.expiry_ms = 10000, .wait_ms = 1000};
    for (int64_t late = 1; late <= 300; late += 23) {
        for (uint64_t seed = 1; seed <= 5; seed++) {
            struct crowd *crowd = crowd_begin(1, LATENCY);
            crowd->world->seed = seed * 1000;
            crowd->world->down = true;
            world_at(crowd->world, late, server_revives);
            all_wait(crowd, 20, &a_second);
            crowd_until(crowd, 20);
            for (int i = 0; i < 20; i++) {
                assert_yes(crowd->calls[i].answer, &crowd->calls[i].lock);
            }
            crowd_close(crowd);
        }
    }
}

/* 200 ms, 400, 800, and then every second, more or less: else all programs would come at once. */
TEST(the_pauses_of_who_waits_grow_to_a_second, PLAIN)
{
    static const int64_t pauses[] = {200, 400, 800, 1000};
    int64_t seen[3][20];
    for (int i = 0; i < 3; i++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        world->seed = (uint64_t)i + 7;
        world->down = true;
        all_wait(crowd, i == 0 ? 1 : 100, &waits);
        crowd_run(crowd, 30000);
        assert_in_range(world->connects, 21, 60);
        for (int n = 0; n < 20; n++) {
            int64_t pause = pauses[n < 3 ? n : 3];
            seen[i][n] = world->connected_at[n + 1] - world->connected_at[n];
            assert_in_range(seen[i][n], pause / 2, pause * 5 / 4);
        }
        world->down = false;
        crowd_close(crowd);
    }
    assert_memory_not_equal(seen[1], seen[2], sizeof seen[1]);
}

/* The five are spread over the second, so that a burst of calls locks nobody out for the rest of
 * it: each has its connection at the latest when the next of them may begin. */
TEST(who_does_not_wait_is_served_as_soon_as_the_five_allow, PLAIN)
{
    for (int used = 0; used <= 12; used++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        int64_t began;
        world->down = true;
        for (int i = 0; i < used; i++) {
            began = world->now;
            assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
            assert_in_range(world->now - began, 0, i == 0 ? 0 : i < MOST ? A_FIFTH : 2 * A_FIFTH);
            assert_int_equal(world->connects, i + 1);
        }
        world_sleep(world, 10);
        world->down = false;
        began = world->now;
        assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
        assert_in_range(world->now - began, 0, used < MOST ? A_FIFTH : 2 * A_FIFTH);
        assert_patient(world, 0);
        assert_yes(dlock_release(&lock), &lock);
        world_close_clean(world, factory);
    }
}

/* Others have waited for so long that they only try every second. */
TEST(who_has_just_come_need_not_wait_for_their_pause, PLAIN)
{
    static const dlock_options ways[] = {{.expiry_ms = 10000},
                                         {.expiry_ms = 10000, .wait_ms = A_FIFTH + 100}};
    for (size_t i = 0; i < COUNT(ways); i++) {
        for (int64_t at = 20000; at < 21000; at += 93) {
            struct crowd *crowd = crowd_begin(1, LATENCY);
            struct world *world = crowd->world;
            struct call *call;
            world->down = true;
            all_wait(crowd, 50, &waits);
            crowd_run(crowd, at);
            world->down = false;
            call = crowd_acquire(crowd, 0, "other", &ways[i]);
            crowd_run(crowd, A_FIFTH + 8 * LATENCY);
            assert_int_equal(call->told, 1);
            assert_yes(call->answer, &call->lock);
            assert_int_equal(crowd->told, 51); /* and it has found the server for all of them */
            crowd_close(crowd);
        }
    }
}

/* Closing has little time, and it is the last chance: what may stand on a server that is well again
 * would else keep others out for its whole lease. */
TEST(closing_need_not_wait_for_any_pause, PLAIN)
{
    static const int32_t bounds[] = {100, 300, 1000};
    for (size_t i = 0; i < COUNT(bounds); i++) {
        for (int failed = 1; failed <= 6; failed++) {
            const dlock_config config = {.command_timeout_ms = bounds[i]};
            struct world *world = world_begin();
            dlock_factory *factory = world_open(world, &config);
            dlock_lock lock = DLOCK_INIT;
            for (int n = 0; n < failed; n++) {
                world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_ASK)->times = 2;
                world_sleep(world, n > 0 ? 600 : 0);
                assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
                world->fault_count = 0;
            }
            assert_string_not_equal(world_holder(world, "k"), "");
            world_close_clean(world, factory);
            assert_patient(world, 0);
        }
    }
}

TEST(after_a_connection_that_served_the_next_one_is_made_at_once, PLAIN)
{
    for (int round = 0; round < 3; round++) {
        struct crowd *crowd = crowd_begin(1, LATENCY);
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k0", &no_wait);
        int connects;
        crowd_release(call);
        crowd_run(crowd, round * 1500);
        connects = world->connects;
        server_restarts(world);
        world_load_scripts(world);
        crowd_run(crowd, round * 700);
        all_wait(crowd, 40, round == 0 ? &no_wait : &waits);
        crowd_run(crowd, (round == 0 ? 8 : 6) * LATENCY);   /* cut asks are undone first */
        assert_int_equal(crowd->told, 42);
        assert_int_equal(world->connects, connects + 1);
        crowd_close(crowd);
    }
}

/* TCP sends the first packet again after a second. */
TEST(one_lost_packet_is_not_no_server, PLAIN)
{
    for (int waiting = 0; waiting < 2; waiting++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        world->latency_ms = 20;
        world->addresses[0].delay_ms = 1000 + 2 * world->latency_ms;
        assert_yes(dlock_acquire(factory, &lock, "k", waiting ? &waits : &no_wait), &lock);
        assert_int_equal(world->connects, 1);
        assert_yes(dlock_release(&lock), &lock);
        world_close_clean(world, factory);
    }
}

/* ------------------------------------------------------------------------- what servers answer */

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

/* -------------------------------------------------------------- other servers, script by script */

/* Lua before each script, and behind it. `real` is what the model does, `shell` makes the errors of
 * a server's own checks from those of Redis 7. */
#define DIALECT_HEAD \
    "local real = redis\n" \
    "local function shell(call, name, ...)\n"
#define DIALECT_BODY \
    "end\n" \
    "local redis = {}\n" \
    "redis.pcall = function(...) return shell(real.pcall, ...) end\n" \
    "redis.call = function(...)\n" \
    " local said = shell(real.pcall, ...)\n" \
    " if type(said) == 'table' and said.err then error(said.err, 0) end\n" \
    " return said\n" \
    "end\n" \
    "local fine, said = pcall(function()\n"
#define DIALECT_END \
    "\nend)\n" \
    "if fine then return said end\n" \
    "return {err = 'ERR Error running script (call to f_0123): @user_script:1: ' .. said}\n"

/* Redis 6.2 and KeyDB say where in the script it was, and then the line that a client would get. */
#define SAYS_WHERE \
    " local said = call(name, ...)\n" \
    " local own = type(said) == 'table' and said.err\n" \
    " for _, begins in ipairs({'READONLY', 'OOM', 'MISCONF', 'MASTERDOWN'}) do\n" \
    "  if own and string.sub(own, 1, #begins) == begins then\n" \
    "   return {err = '@user_script: 1: -' .. own .. '  '}\n" \
    "  end\n" \
    " end\n" \
    " for _, begins in ipairs({'ERR The user', 'ERR Unknown', 'ERR This Redis', 'ERR Wrong'}) " \
    "do\n" \
    "  if own and string.sub(own, 1, #begins) == begins then\n" \
    "   return {err = '@user_script: 1: ' .. string.sub(own, 5)}\n" \
    "  end\n" \
    " end\n" \
    " return said\n"

static const char *const dialects[] = {
    /* REDIS_70    */ NULL,
    /* REDIS_62    */ SAYS_WHERE,
    /* NO_ZADD     */
    " if name == 'ZADD' then\n"
    "  return {err = \"@user_script: 1: The user executing the script can't run "
    "this command or subcommand\"}\n"
    " end\n" SAYS_WHERE,
    /* REDIS_60    */
    " if name == 'ZADD' and select(2, ...) == 'GT' then\n"
    "  return {err = 'ERR value is not a valid float'}\n"
    " end\n" SAYS_WHERE,
    /* DRAGONFLY   */
    " local said = call(name, ...)\n"
    " if name == 'TIME' then\n"
    "  return {tonumber(said[1]), tonumber(said[2])}\n"
    " end\n"
    " return said\n",
    /* KVROCKS     */
    " if name == 'PUBSUB' then\n"
    "  return {err = 'This Redis command is not allowed from scripts'}\n"
    " end\n"
    " return call(name, ...)\n",
};

enum dialect { REDIS_70, REDIS_62, NO_ZADD, REDIS_60, DRAGONFLY, KVROCKS, DIALECTS };

static enum dialect dialect;
static unsigned demoted; /* connections as old as this one lead to a server that is a replica now */

static void dialect_execute(struct model *model, struct model_client *client, int argc,
                            const char *const *argv, const size_t *lengths, int64_t now_us,
                            struct model_reply *out)
{
    static char script[sizeof DIALECT_HEAD DIALECT_BODY DIALECT_END + 2048 + DLOCKI_SCRIPT_MAX];
    const char *words[16];
    size_t sizes[16];
    const struct fake_socket *socket = (const struct fake_socket *)client->user;
    bool by_sum = lengths[0] == 7 && memcmp(argv[0], "EVALSHA", 7) == 0;
    model_switches(model)->read_only = socket != NULL && socket->number <= demoted;
    if (dialect == REDIS_70 || lengths[0] < 4 || memcmp(argv[0], "EVAL", 4) != 0) {
        model_execute(model, client, argc, argv, lengths, now_us, out);
        return;
    }
    assert_in_range(argc, 3, 16);
    memcpy(words, argv, (size_t)argc * sizeof *words);
    memcpy(sizes, lengths, (size_t)argc * sizeof *sizes);
    for (int i = 0; by_sum && i < SCRIPTS; i++) {
        if (memcmp(argv[1], scripts[i].sum, 40) == 0) {
            words[1] = scripts[i].text;
            sizes[1] = strlen(words[1]);
        }
    }
    sizes[1] =
        (size_t)snprintf(script, sizeof script, "%s%s%s%.*s%s", DIALECT_HEAD, dialects[dialect],
                         DIALECT_BODY, (int)sizes[1], words[1], DIALECT_END);
    assert_true(sizes[1] < sizeof script);
    words[0] = "EVAL";
    sizes[0] = 4;
    words[1] = script;
    model_execute(model, client, argc, words, sizes, now_us, out);
}

static struct crowd *speaks(enum dialect spoken, int factories)
{
    dialect = spoken;
    demoted = 0;
    return crowd_begin(factories, LATENCY);
}

/* Before each test, since the one before may have failed. */
static int speaks_redis_70(void **state)
{
    (void)state;
    dialect = REDIS_70;
    demoted = 0;
    return 0;
}

/* Taken, refused to another, waited for, handed over, renewed, given back. */
TEST(a_lock_works_on_every_server_that_can_do_it, PLAIN)
{
    static const enum dialect able[] = {REDIS_70, REDIS_62, DRAGONFLY, KVROCKS};
    static const dlock_options renewed = {.expiry_ms = 3000, .wait_ms = 60000, .auto_renew = true};
    for (size_t i = 0; i < COUNT(able); i++) {
        struct crowd *crowd = speaks(able[i], 4);
        struct call *first = crowd_take(crowd, 0, "k", &renewed);
        struct call *others[3];
        uint64_t fence = first->fence;
        assert_true(fence >= (uint64_t)WORLD_WALL_US);
        crowd_finish(crowd, crowd_acquire(crowd, 1, "k", &no_wait));
        assert_code(&crowd->calls[1].lock, DLOCK_BUSY);
        for (int n = 0; n < 3; n++) {
            others[n] = crowd_acquire(crowd, 1 + n, "k", &renewed);
            crowd_run(crowd, 50);
        }
        crowd_run(crowd, 10000);
        assert_true(dlock_is_acquired(&first->lock));
        crowd_release(first);
        for (int n = 0; n < 3; n++) {
            int64_t freed = crowd->world->now;
            crowd_finish(crowd, others[n]);
            assert_yes(others[n]->answer, &others[n]->lock);
            assert_true(others[n]->told_at - freed <= 6 * LATENCY);
            assert_true(others[n]->fence > fence);
            fence = others[n]->fence;
            crowd_run(crowd, 5000);
            assert_true(dlock_is_acquired(&others[n]->lock));
            crowd_release(others[n]);
        }
        crowd_run(crowd, 100);
        crowd_close(crowd);
    }
}

TEST(a_server_that_cannot_do_it_says_so_at_once, PLAIN)
{
    static const struct {
        enum dialect dialect;
        const char *says;
    } unable[] = {{NO_ZADD, "denies"}, {REDIS_60, "6.2"}};
    for (size_t i = 0; i < COUNT(unable); i++) {
        for (size_t how = 0; how < COUNT(tries); how++) {
            for (int fail_open = 0; fail_open < 2; fail_open++) {
                struct crowd *crowd = speaks(unable[i].dialect, 1);
                dlock_options options = tries[how].options;
                struct call *call;
                options.fail_open = fail_open;
                call = crowd_acquire(crowd, 0, "k", &options);
                crowd_run(crowd, 6 * LATENCY);
                assert_int_equal(call->told, 1);
                assert_no(call->answer, &call->lock, DLOCK_REFUSED);
                assert_non_null(strstr(dlock_why(&call->lock)->text, unable[i].says));
                crowd_close(crowd);
            }
        }
    }
}

/* The address leads to the new master by then. A waiter keeps its place, a holder its lock. */
TEST(a_demoted_master_is_left_whatever_it_says, PLAIN)
{
    static const enum dialect able[] = {REDIS_70, REDIS_62, DRAGONFLY, KVROCKS};
    static const dlock_options renewed = {.expiry_ms = 3000, .wait_ms = 60000, .auto_renew = true};
    for (size_t i = 0; i < COUNT(able); i++) {
        struct crowd *crowd = speaks(able[i], 2);
        struct world *world = crowd->world;
        struct call *holder = crowd_take(crowd, 0, "k", &renewed);
        struct call *waiter = crowd_acquire(crowd, 1, "k", &waits);
        int connects;
        crowd_run(crowd, 1500); /* an inbox that was made just now may be that of the new one */
        connects = world->connects;
        demoted = world->socket_number;
        crowd_run(crowd, 4000);
        assert_int_equal(world->connects, connects + 4); /* both of each program */
        assert_true(dlock_is_acquired(&holder->lock));
        assert_int_equal(waiter->told, 0);
        crowd_release(holder);
        crowd_run(crowd, 6 * LATENCY);
        assert_int_equal(waiter->told, 1);
        assert_yes(waiter->answer, &waiter->lock);
        crowd_close(crowd);
    }
}

/* ---------------------------------------------------------------------- an outage is remembered */

static const dlock_options open_anyway = {.expiry_ms = 10000, .fail_open = true};

/* Why nobody can tell. */
enum outage { FROZEN, GONE, FROZEN_LATER, GONE_LATER, OUTAGES };

static dlock_factory *outage_begins(struct world *world, enum outage outage)
{
    dlock_factory *factory = world_open(world, NULL);
    if (outage >= FROZEN_LATER) {
        works_again(factory, "before");
        world_sleep(world, 100);
    }
    if (outage == FROZEN || outage == FROZEN_LATER) {
        server_stops(world);
    } else {
        server_dies(world);
    }
    return factory;
}

static void outage_ends(struct world *world)
{
    world->stopped = false;
    world->down = false;
    world_load_scripts(world);
}

/* One call in an outage; how long it took. */
static int64_t degraded(dlock_factory *factory, const dlock_options *options)
{
    dlock_lock lock = DLOCK_INIT;
    int64_t began = the_world.now;
    assert_yes(dlock_acquire(factory, &lock, "k", options), &lock);
    assert_true(dlock_is_degraded(&lock));
    assert_int_equal(dlock_fence(&lock), 0);
    assert_yes(dlock_release(&lock), &lock);
    return the_world.now - began;
}

TEST(a_hundred_calls_in_an_outage_cost_one_second, PLAIN)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        struct world *world = world_begin();
        dlock_factory *factory = outage_begins(world, (enum outage)outage);
        assert_in_range(degraded(factory, &open_anyway), 0, 1000);
        for (int i = 0; i < 99; i++) {
            assert_int_equal(degraded(factory, &open_anyway), 0);
        }
        outage_ends(world);
        world_sleep(world, 1001);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* Requests come every 20 ms, as long as none has to wait. */
TEST(one_call_a_second_still_asks, PLAIN)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        struct world *world = world_begin();
        dlock_factory *factory = outage_begins(world, (enum outage)outage);
        bool frozen = outage == FROZEN || outage == FROZEN_LATER;
        int64_t began = world->now;
        int connects = world->connects;
        int slow = 0;
        int calls = 0;
        while (world->now - began < 20000) {
            int64_t took = degraded(factory, &open_anyway);
            assert_in_range(took, 0, 1000);
            slow += took > 0;
            calls++;
            world_sleep(world, 20);
        }
        assert_true(calls >= slow * 1000 / 25);
        if (frozen) { /* up to a second in which one asks, and then one in which nobody does */
            assert_in_range(slow, 9, 20);
        } else {
            assert_int_equal(slow, 0);
            assert_in_range(world->connects - connects, 18, 21);
        }
        outage_ends(world);
        world_sleep(world, 1001);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* While one asks, which may take a second, the others go on without. */
TEST(only_one_of_many_asks, PLAIN)
{
    struct crowd *crowd = crowd_begin(1, LATENCY);
    struct world *world = crowd->world;
    crowd_release(crowd_take(crowd, 0, "before", &no_wait));
    crowd_run(crowd, 100);
    server_stops(world);
    crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &open_anyway));
    for (int second = 0; second < 4; second++) {
        int told;
        crowd_run(crowd, 1001);
        told = crowd->told;
        for (int i = 0; i < 30; i++) {
            crowd_acquire(crowd, 0, "k", &open_anyway);
            crowd_run(crowd, 10);
        }
        assert_in_range(crowd->told - told, 29, 30); /* it may be told soon, too */
        crowd_run(crowd, 1000);
        assert_int_equal(crowd->told - told, 30);
    }
    for (int i = 1; i < crowd->call_count; i++) {
        assert_true(crowd->calls[i].answer && dlock_is_degraded(&crowd->calls[i].lock));
        crowd_release(&crowd->calls[i]);
    }
    world->stopped = false;
    crowd_run(crowd, 1000);
    crowd_close(crowd);
}

TEST(a_server_that_is_heard_again_is_asked_again, PLAIN)
{
    for (int outage = 0; outage < OUTAGES; outage++) {
        for (int64_t at = 0; at < 2500; at += 170) {
            struct world *world = world_begin();
            dlock_factory *factory = outage_begins(world, (enum outage)outage);
            dlock_lock lock = DLOCK_INIT;
            int64_t ended;
            while (world->now < WORLD_START + 1500 + at) {
                (void)degraded(factory, &open_anyway);
                world_sleep(world, 10);
            }
            outage_ends(world);
            ended = world->now;
            while (dlock_acquire(factory, &lock, "k", &open_anyway) && dlock_is_degraded(&lock)) {
                assert_yes(dlock_release(&lock), &lock);
                world_sleep(world, 10);
            }
            assert_true(world->now - ended <= 1020);
            assert_yes(dlock_release(&lock), &lock);
            for (int i = 0; i < 20; i++) {
                assert_yes(dlock_acquire(factory, &lock, "k", &open_anyway), &lock);
                assert_false(dlock_is_degraded(&lock));
                assert_yes(dlock_release(&lock), &lock);
            }
            world_close_clean(world, factory);
        }
    }
}

/* Whoever it was that heard it: here one who would not go on without a lock. */
TEST(any_answer_ends_the_outage, PLAIN)
{
    static const char *const says[] = {NULL, "-LOADING Redis is loading the dataset in memory\r\n",
                                       "-NOPERM no\r\n"};
    for (int outage = 0; outage < OUTAGES; outage++) {
        for (size_t i = 0; i < COUNT(says); i++) {
            struct world *world = world_begin();
            dlock_factory *factory = outage_begins(world, (enum outage)outage);
            dlock_lock lock = DLOCK_INIT;
            (void)degraded(factory, &open_anyway);
            outage_ends(world);
            world_sleep(world, 10);
            assert_int_equal(degraded(factory, &open_anyway), 0);
            if (says[i] != NULL) {
                world_answer(world, DLOCKI_COMMAND_ASK, says[i]);
            }
            assert_int_equal(dlock_acquire(factory, &lock, "other", &no_wait), says[i] == NULL);
            (void)dlock_release(&lock);
            assert_yes(dlock_acquire(factory, &lock, "k", &open_anyway), &lock);
            assert_false(dlock_is_degraded(&lock));
            assert_yes(dlock_release(&lock), &lock);
            world_close_clean(world, factory);
        }
    }
}

/* Nobody but who asked for it goes on without; and who may wait or retry does so first. */
TEST(who_may_wait_or_retry_does_so_first, PLAIN)
{
    static const dlock_options waiting = {.expiry_ms = 10000, .wait_ms = 3000, .fail_open = true};
    static const dlock_options retrying = {.expiry_ms = 10000, .retry_count = 3, .fail_open = true};
    for (int outage = 0; outage < OUTAGES; outage++) {
        bool frozen = outage == FROZEN || outage == FROZEN_LATER;
        struct world *world = world_begin();
        dlock_factory *factory = outage_begins(world, (enum outage)outage);
        dlock_lock lock = DLOCK_INIT;
        (void)degraded(factory, &open_anyway);
        for (int i = 0; i < 3; i++) {
            int64_t began = world->now;
            int connects = world->connects;
            assert_int_equal(degraded(factory, &waiting), 3000);
            assert_true(degraded(factory, &retrying) >= (frozen ? 4 * 1000 : 3 * 50));
            assert_true(world->connects > connects);
            began = world->now;
            assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
            assert_true(world->now - began >= (frozen ? 1000 : 0));
            assert_int_equal(degraded(factory, &open_anyway), 0);
        }
        world_at(world, 700, outage_ends);
        assert_yes(dlock_acquire(factory, &lock, "k", &waiting), &lock);
        assert_false(dlock_is_degraded(&lock));
        assert_yes(dlock_release(&lock), &lock);
        assert_patient(world, 0);
        world_close_clean(world, factory);
    }
}

/* "Later" is an answer: the next one asks again, and may be luckier. */
TEST(a_server_that_says_later_is_asked_by_everybody, PLAIN)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world_answer(world, DLOCKI_COMMAND_ASK, "-LOADING Redis is loading the dataset in memory\r\n")
        ->times = 20;
    for (int i = 1; i <= 20; i++) {
        (void)degraded(factory, &open_anyway);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), i);
    }
    assert_yes(dlock_acquire(factory, &lock, "k", &open_anyway), &lock);
    assert_false(dlock_is_degraded(&lock));
    assert_yes(dlock_release(&lock), &lock);
    world_close_clean(world, factory);
}

int main(void)
{
    watchdog(300);
    return run_suite();
}
