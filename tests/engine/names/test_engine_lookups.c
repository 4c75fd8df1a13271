/* Host names whose lookups are slow, fail, or lead to a new address. */
#include "tests/engine/cluster/cluster.h"
#include "tests/engine/names/resolver.h"

enum { OLD = 0, NEW = 1, SENTINEL = 2 };

static const dlock_options once = {.expiry_ms = 10000};

static struct model_master masters[2];

static void factory_join(const char *url)
{
    dns_reset();
    dns_join(url);
}

/* Both hosts have the same data. */
static struct crowd *begin(const char *url)
{
    static const char *const names[] = {"db", "spare", "s0", "s1"};
    struct crowd *crowd = crowd_begin(0, LATENCY);
    struct world *world = crowd->world;
    world->address_count = 4;
    for (int i = 0; i < 4; i++) {
        world->addresses[i].name = names[i];
    }
    for (int i = 0; i < 2; i++) {
        struct fake_address *sentinel = &world->addresses[SENTINEL + i];
        masters[i] = (struct model_master){"led", "db", 6379, 0};
        sentinel->sentinel = true;
        sentinel->model = model_open(world->lua, server_deliver, world);
        model_switches(sentinel->model)->master = &masters[i];
    }
    factory_join(url);
    return crowd;
}

/* The factory has found the name before, and has no command connection now. */
static struct crowd *begin_known(const char *url)
{
    struct crowd *crowd = begin(url);
    crowd_release(crowd_take(crowd, 0, "j", &once));
    crowd_run(crowd, 2000);
    world_cut_commands(crowd->world);
    crowd_run(crowd, 100);
    return crowd;
}

static void end(struct crowd *crowd)
{
    crowd_close(crowd);
    assert_int_equal(dns.running, 0);
}

static void name_moves(void)
{
    the_world.addresses[OLD].name = "spare";
    the_world.addresses[NEW].name = "db";
}

static void attempt_fails(struct crowd *crowd, const char *text)
{
    struct call *call = crowd_acquire(crowd, 0, "k", &once);
    crowd_finish(crowd, call);
    assert_no(call->answer, &call->lock, DLOCK_UNREACHABLE);
    if (strstr(dlock_why(&call->lock)->text, text) == NULL) {
        fail_msg("%s", dlock_why(&call->lock)->text);
    }
}

TEST(a_lookup_may_take_as_long_as_the_call)
{
    static const char *const urls[] = {"redis://db", "redis+sentinel://s0,s1/led"};
    static const dlock_options twice = {.retry_count = 1};
    for (int i = 0; i < 4; i++) {
        struct crowd *crowd = begin(urls[i % 2]);
        dns.name = "db";
        dns.takes_ms = i < 2 ? 2400 : 20000;
        crowd_take(crowd, 0, "k", i < 2 ? &once : &twice);
        end(crowd);
    }
}

TEST(a_late_answer_serves_a_later_call)
{
    struct crowd *crowd = begin("redis://db");
    dlock_error error;
    dns.takes_ms = 6000;
    attempt_fails(crowd, "db, port 6379, cannot be found: the lookup of its name is too slow.");
    assert_false(dlock_inspect(crowd->factories[0], "k", 0, NULL, &error));
    assert_non_null(strstr(error.text, "lookup"));
    crowd_take(crowd, 0, "k", &once);
    assert_int_equal(the_world.resolves, 1);
    end(crowd);
}

TEST(an_answer_that_lay_unread_is_not_fresh)
{
    struct crowd *crowd = begin("redis://db");
    dns.takes_ms = 3000;
    attempt_fails(crowd, "too slow");
    crowd->stopped[0] = true;
    crowd_run(crowd, 60000);
    name_moves();
    dns.takes_ms = 200;
    crowd->stopped[0] = false;
    crowd_take(crowd, 0, "k", &once);
    assert_int_equal(the_world.addresses[OLD].connects, 0);
    end(crowd);
}

TEST(one_attempt_follows_a_slow_name_that_has_moved)
{
    struct crowd *crowd = begin_known("redis://db");
    name_moves();
    dns.takes_ms = 2200;
    crowd_take(crowd, 0, "k", &once);
    assert_int_equal(the_world.addresses[OLD].connects, 1);
    assert_int_equal(the_world.addresses[NEW].connects, 1);
    end(crowd);
}

/* More masters than the factory has room for, so that the room of "db" is reused. */
TEST(a_name_never_gets_the_address_of_another)
{
    static char host[] = "a";
    struct crowd *crowd = begin_known("redis+sentinel://s0,s1/led");
    for (int i = 1; i < 26; i++) {
        host[0]++;
        masters[0] = masters[1] = (struct model_master){"led", host, 6379, i};
        attempt_fails(crowd, "cannot be found. The lookup of its name failed.");
        crowd_run(crowd, 1000);
    }
    assert_int_equal(the_world.addresses[OLD].connects, 1);
    assert_non_null(dlocki_name_find(crowd->factories[0], crowd->factories[0]->url.places));
    end(crowd);
}

TEST(a_sentinel_with_a_slow_name_delays_only_one_call)
{
    struct crowd *crowd = begin("redis+sentinel://s0,s1/led");
    int64_t began = the_world.now;
    dns.name = "s0";
    dns.takes_ms = HANGS;
    crowd_take(crowd, 0, "k", &once);
    assert_in_range(the_world.now - began, 200, 210);

    began = the_world.now;
    crowd_take(crowd, 0, "j", &once);
    assert_in_range(the_world.now - began, 0, 10);
    end(crowd);
}

/* The announcement is lost, so only a new search finds the new master. */
TEST(a_dead_master_with_a_slow_name_is_left)
{
    static const dlock_options waits = {.wait_ms = 4000};
    for (int known = 0; known < 2; known++) {
        const char *url = "redis+sentinel://s0,s1/led";
        struct crowd *crowd = known ? begin_known(url) : begin(url);
        dns.name = "db";
        dns.takes_ms = HANGS;
        the_world.addresses[OLD].now_errno = ECONNREFUSED;
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 100);
        masters[0] = masters[1] = (struct model_master){"led", "spare", 6379, 1};
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        end(crowd);
    }
}

TEST(a_tie_ends_when_a_slow_alias_is_found)
{
    struct crowd *crowd = begin("redis+sentinel://s0,s1/led");
    int64_t began = the_world.now;
    world_answer(crowd->world, DLOCKI_COMMAND_EPOCH, "-NOPERM no\r\n")->times = 0;
    world_switches(crowd->world)->watched = true;
    dns.name = masters[1].host = "alias";
    dns.takes_ms = 1000;
    the_world.addresses[OLD].name = NULL;
    the_world.addresses[OLD].port = 6379;
    crowd_take(crowd, 0, "k", &once);
    assert_in_range(the_world.now - began, 1000, 1500);
    end(crowd);
}

/* The first host is the master of this key. */
TEST(one_attempt_suffices_if_all_names_of_a_cluster_are_slow)
{
    cluster_begin(0);
    factory_join("redis+cluster://s0,s1,s2");
    dns.takes_ms = 2000;
    crowd_take(&the_crowd, 0, "b", &once);
    servers_end();
}

TEST(a_slow_host_of_a_cluster_delays_only_itself)
{
    cluster_begin(0);
    factory_join("redis+cluster://s0,s1,s2");
    dns.name = "s0";
    dns.takes_ms = HANGS;
    assert_true(within(1000, ask_for(0, &once)));
    servers_end();
}

TEST(a_blocked_loop_finds_an_outage_only_if_its_lookup_is_slow)
{
    for (int is_slow = 0; is_slow < 2; is_slow++) {
        struct crowd *crowd = begin("redis://db");
        dns.takes_ms = is_slow ? HANGS : SETTLE;
        struct call *call = ask_for(0, &(dlock_options){.fail_open = true});
        world_sleep(crowd->world, 2 * BOUND);

        crowd_finish(crowd, call);
        assert_int_equal(call->answer, is_slow);
        crowd_close(crowd);
    }
}

int main(void)
{
    return run_suite();
}
