/* Servers whose scripts are not atomic, may not call TIME, or get other replies than in Redis. */
#include "tests/engine/features/clients.h"

/* --------------------------------------------------------------- scripts that are not atomic */

#define RIVAL_SHARES "dl1-00000000000000000000000000000007"

static const char *rival_value;

/* A rival takes the free lock just before the script's SET. */
static void rival_is_faster(const char *command)
{
    if (strcmp(command, "SET") == 0) {
        world_switches(&the_world)->interrupt = NULL;
        model_set(&the_world, 0, "k", 1, rival_value, LEASE);
    }
}

/* The rival has released the lock again before the script can read it. */
static void rival_has_left(const char *command)
{
    (void)command;
    world_switches(&the_world)->interrupt = NULL;
    world_delete(&the_world, "k");
}

static void rival_is_brief(const char *command)
{
    rival_is_faster(command);
    if (world_switches(&the_world)->interrupt == NULL) {
        world_switches(&the_world)->interrupt = rival_has_left;
    }
}

static void rival_stores_data(const char *command)
{
    rival_is_faster(command);
    if (world_switches(&the_world)->interrupt == NULL) {
        world_find(&the_world, "k")->ends = MODEL_NEVER;
    }
}

/* A rival becomes the first sharer as soon as the script has seen the free lock. */
static void rival_shares(const char *command)
{
    static struct model_client rival;
    struct model_reply reply = {NULL, 0, 0};
    char end[32];
    const char *words[] = {"ZADD", "{k}:fence", end, GHOST, "-1048576", &GHOST[4]};
    size_t lengths[COUNT(words)];
    if (strcmp(command, "ZADD") != 0) {
        return;
    }
    (void)snprintf(end, sizeof end, "%lld", -(long long)server_now_us(&the_world) - LEASE * 1000LL);
    for (size_t i = 0; i < COUNT(words); i++) {
        lengths[i] = strlen(words[i]);
    }
    model_execute(the_world.model, &rival, COUNT(words), words, lengths, server_now_us(&the_world),
                  &reply);
    free(reply.bytes);
    rival_is_faster("SET");
}

static void race(void (*rival)(const char *), const char *value)
{
    rival_value = value;
    world_switches(&the_world)->interrupt = rival;
}

TEST(the_loser_of_a_race_for_a_free_lock_is_busy, SCENE)
{
    static const dlock_options kinds[] = {
        {.no_fence = true}, {.holders = WRITER}, {.holders = READER}, {.holders = 3}};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        race(rival_is_faster, GHOST);
        struct call *loser = arrive_with(NULL, &kinds[i]);
        assert_no(loser->answer, &loser->lock, DLOCK_BUSY);
        assert_string_equal(world_holder(&the_world, "k"), GHOST);
        world_delete(&the_world, "k");
    }
}

TEST(the_loser_is_busy_even_if_the_winner_has_left, SCENE)
{
    race(rival_is_brief, GHOST);
    struct call *loser = arrive_with(NULL, OPTIONS(.expiry_ms = LEASE));
    assert_no(loser->answer, &loser->lock, DLOCK_BUSY);
}

TEST(the_loser_learns_what_the_winner_has_stored, SCENE)
{
    race(rival_stores_data, "data");
    struct call *loser = arrive_with(NULL, OPTIONS(.expiry_ms = LEASE));
    assert_no(loser->answer, &loser->lock, DLOCK_BUSY);
    assert_says(dlock_why(&loser->lock), "may be data");
    world_delete(&the_world, "k");
}

TEST(the_loser_joins_a_winner_that_shares, SCENE)
{
    race(rival_shares, RIVAL_SHARES);
    struct call *loser = arrive_with(NULL, OPTIONS(.holders = 2));
    assert_picture("1");
    assert_int_equal(loser->fence, 7);
    leave(loser);
    assert_string_equal(world_holder(&the_world, "k"), RIVAL_SHARES);
}

TEST(an_expired_lock_is_not_granted_after_a_rival_has_taken_it, SCENE)
{
    static const int32_t kinds[] = {WRITER, READER};
    for (int i = 0; i < 4; i++) {
        ghost_hold(&the_world, "k", AGES);
        struct call *waiter = arrive(kinds[i % 2]);
        world_delete(&the_world, "k");
        race(rival_is_faster, GHOST);
        struct call *newcomer = arrive_with(NULL, OPTIONS(.holders = kinds[i / 2]));
        assert_no(newcomer->answer, &newcomer->lock, DLOCK_BUSY);
        assert_string_equal(world_holder(&the_world, "k"), GHOST);
        assert_false(holds(waiter));
        ghost_release(&the_world);
        run(SETTLE);
        assert_true(holds(waiter));   /* it has kept its ticket */
        leave(waiter);
    }
}

/* ----------------------------------------------------------------------- scripts without TIME */

static const char *const time_refusals[] = {
    "ERR The user executing the script can't run this command or subcommand",
    "ERR ACL failure in script: User default has no permissions to run the 'time' command",
    "NOPERM no permissions",
    "ERR This Redis command is not allowed from script",
    "ERR This Valkey command is not allowed from script",
    "ERR Unknown Redis command called from script",
};

TEST(a_lock_without_fence_and_queue_needs_no_time, SCENE)
{
    const dlock_options polls = {
        .expiry_ms = LEASE, .wait_ms = AGES, .no_fence = true, .no_queue = true, .label = "job"};
    dlock_info info;
    world_switches(&the_world)->time_error = time_refusals[0];
    struct call *first = arrive_with(NULL, &polls);
    struct call *second = arrive_with(NULL, &polls);
    struct call *single = arrive_with(NULL, OPTIONS(.no_fence = true));
    assert_no(single->answer, &single->lock, DLOCK_BUSY);
    run(1000);
    assert_picture("0.-");
    assert_yes(dlock_extend(&first->lock, AGES), &first->lock);
    assert_true(dlock_inspect(first_factory(), "k", 1, &info, NULL));
    assert_string_equal(info.label, "job");
    leave(first);
    run(300);
    assert_picture("-0-");

    char held_by[64];
    dlock_lock *heir = new_handle();
    (void)snprintf(held_by, sizeof held_by, "%s", dlock_owner(&second->lock));
    dlock_forget(&second->lock);
    assert_yes(dlock_adopt(first_factory(), heir, "k", held_by, &polls), heir);
    dlock_forget(heir);
    assert_true(dlock_break(first_factory(), "k", 1, NULL));
}

TEST(other_locks_name_time_in_their_error, SCENE)
{
    static const dlock_options kinds[] = {{.fail_open = true},
                                          {.wait_ms = AGES, .no_queue = true},
                                          {.wait_ms = AGES, .no_fence = true},
                                          {.holders = READER, .no_fence = true}};
    dlock_lock *lock = new_handle();
    for (size_t i = 0; i < COUNT(time_refusals); i++) {
        world_switches(&the_world)->time_error = time_refusals[i];
        for (size_t kind = 0; kind < COUNT(kinds); kind++) {
            assert_no(dlock_acquire(first_factory(), lock, "k", &kinds[kind]), lock, DLOCK_REFUSED);
            assert_says(dlock_why(lock), "TIME");
            assert_int_equal(world_key_count(&the_world), 0);
        }
        assert_no(dlock_adopt(first_factory(), lock, "k", GHOST, NULL), lock, DLOCK_REFUSED);
        assert_says(dlock_why(lock), "TIME");
    }
}

TEST(a_temporary_error_of_time_is_no_refusal, SCENE)
{
    dlock_lock *lock = new_handle();
    for (int dashes = 0; dashes < 2; dashes++) {   /* Dragonfly's errors begin with a dash */
        world_switches(&the_world)->time_error = &"-LOADING the dataset"[1 - dashes];
        assert_no(dlock_acquire(first_factory(), lock, "k", NULL), lock, DLOCK_UNREACHABLE);
        assert_says(dlock_why(lock), "is still loading");
    }
}

/* ------------------------------------------------------------------------------ other replies */

TEST(a_free_lock_can_be_inspected_if_getrange_replies_nil, SCENE)
{
    dlock_info info;
    dlock_error error;
    world_switches(&the_world)->nil_ranges = true;
    assert_false(dlock_inspect(first_factory(), "k", 1, &info, &error));
    assert_int_equal(error.code, DLOCK_OK);
}

/* These two matter where scores reach a script as numbers: see tests/harness/model/model.h. */
TEST(inspect_reads_the_fence_in_any_form, SCENE)
{
    dlock_info info;
    struct call *holder = arrive(WRITER);
    assert_true(dlock_inspect(first_factory(), "k", 1, &info, NULL));
    assert_int_equal(info.fence, holder->fence);
}

TEST(a_ticket_that_is_put_back_keeps_every_digit_of_its_score, SCENE)
{
    const double score = 1795398000123457;
    ghost_hold(&the_world, "k", AGES);
    ghost_line_up(&the_world, "k", 1, score);
    world_switches(&the_world)->no_pubsub = true;
    ghost_release(&the_world);
    assert_true(world_ticket(&the_world, "k", 1)->score == score);
    world_delete(&the_world, "{k}:queue");
}
