/* A client that must load the script of an ask loads the release script too. */
#include "tests/engine/quorum/quorum.h"

enum { STALLED = 12, LOAD = REQUEST_LOAD_RELEASE };

static void scripts_lose(void)
{
    memset(the_world.loaded, 0, sizeof the_world.loaded);
    for (int i = 0; i < the_world.server_count; i++) {
        model_forget_scripts(server_at(i)->model);
    }
}

static void scripts_begin(int servers)
{
    if (servers > 1) {
        quorum_begin("...", 2);
    } else {
        crowd_begin(2, LATENCY);
    }
}

static void scripts_end(void)
{
    dlock_close(the_crowd.factories[1]);
    world_close(&the_world, the_crowd.factories[0]);
}

/* Makes attempts that all time out. Returns the number of grants that were undone without the
 * script's text, which Redis would not read on the connection that was reset. */
static int undone_after_stall(int factory, const dlock_options *options)
{
    server_stops(&the_world);
    int told = the_crowd.told;
    for (int i = 0; i < STALLED; i++) {
        char key[48];
        (void)snprintf(key, sizeof key, "lock:order:%024d", i);
        crowd_acquire(&the_crowd, factory, key, options);
    }
    crowd_until(&the_crowd, told + STALLED);
    server_goes_on(&the_world);
    world_sleep(&the_world, SETTLE);

    int undone = 0;
    bool has_text[WORLD_SOCKETS + 1] = {false};
    for (int i = 0; i < seen_count(RELEASE); i++) {
        const struct seen *undo = world_nth(&the_world, RELEASE, i);
        has_text[undo->socket] |= undo->whole;
        undone += !has_text[undo->socket] && undo->result == 1;
    }
    return undone;
}

TEST(a_stall_before_the_first_release_leaves_no_lock)
{
    for (int way = 0; way < 6; way++) {
        int servers = way < 4 ? 1 : 3;
        int stalled = way % 2;   /* factory 1 never gets NOSCRIPT */
        const dlock_options options = {.expiry_ms = LEASE, .holders = way / 2 == 1 ? 2 : 0};
        scripts_begin(servers);
        scripts_lose();
        crowd_take(&the_crowd, 0, "first", &options);
        crowd_take(&the_crowd, 1, "second", &options);
        run(SETTLE);
        assert_int_equal(undone_after_stall(stalled, &options), servers * STALLED);
        assert_int_equal(seen_count(LOAD), servers);
        scripts_end();
    }
}

TEST(a_server_that_has_its_scripts_gets_no_further_command)
{
    for (int servers = 1; servers <= 3; servers += 2) {
        scripts_begin(servers);
        holder_in(0, ONCE);
        assert_int_equal(seen_count(ASK), servers);
        assert_int_equal(seen_count(LOAD) + seen_count(RELEASE) + the_world.wholes, 0);
        scripts_end();
    }
}

TEST(the_release_script_is_loaded_once_and_ahead_of_the_ask)
{
    scripts_begin(1);
    scripts_lose();
    holder_in(0, ONCE);
    crowd_take(&the_crowd, 0, "other", ONCE);
    assert_int_equal(seen_count(LOAD), 1);
    assert_true(seen_last(LOAD) < world_nth(&the_world, ASK, 1));
    scripts_end();
}

TEST(loading_the_release_script_leaves_the_lock_and_its_queue_alone)
{
    for (int holders = 0; holders <= 2; holders += 2) {
        scripts_begin(1);
        const struct call *holder = holder_in(0, WITH(.holders = holders));
        const struct call *waiter = ask_for(0, PATIENT);
        run(SETTLE);
        scripts_lose();
        const struct call *rival = ask_for(1, ONCE);
        assert_fails(SETTLE, rival, DLOCK_BUSY);
        assert_int_equal(seen_count(LOAD), 1);
        assert_int_equal(seen_count(RELEASE), 0);
        assert_int_equal(world_ticket_count(&the_world), 1);
        assert_true(dlock_is_acquired(&holder->lock) && waiter->told == 0);
        scripts_end();
    }
}

TEST(the_reply_to_loading_the_release_script_is_ignored)
{
    static const char *const replies[] = {":1\r\n", SAYS_LATER, SAYS_UNKNOWN, "-NOPERM no\r\n"};
    for (size_t i = 0; i < COUNT(replies); i++) {
        scripts_begin(1);
        scripts_lose();
        world_answer(&the_world, LOAD, replies[i]);
        struct call *holder = holder_in(0, ONCE);
        crowd_release(holder);
        assert_succeeds(SETTLE, holder);
        assert_int_equal(the_world.connects, 1);
        scripts_end();
    }
}

int main(void)
{
    watchdog(60);
    return run_suite();
}
