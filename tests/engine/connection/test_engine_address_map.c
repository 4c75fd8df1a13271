/* Announced addresses that the client cannot reach, and the map that replaces them. */
#include "tests/engine/sentinel/sentinels.h"

static struct crowd *begin_with(const char *url)
{
    struct crowd *crowd = begin();
    dlock_close(crowd->factories[0]);
    crowd->factory_count = 0;

    crowd->world->url = url;
    crowd_join(crowd, &fake_kernel, NULL);
    return crowd;
}

/* Returns the text of the error. */
static const char *attempt_fails(struct crowd *crowd)
{
    struct call *call = crowd_acquire(crowd, 0, "k", &try_once);
    crowd_finish(crowd, call);
    assert_no(call->answer, &call->lock, DLOCK_UNREACHABLE);
    return dlock_why(&call->lock)->text;
}

TEST(only_the_real_address_is_dialled)
{
    struct crowd *crowd = begin_with("redis+sentinel://s0/led?address_map=host0:6379=host1:7000");

    crowd_take(crowd, 0, "k", &try_once);
    assert_int_equal(the_world.addresses[0].connects, 0);
    assert_int_equal(the_world.addresses[1].connects, 1);
    crowd_close(crowd);
}

TEST(an_error_names_the_real_address)
{
    struct crowd *crowd = begin_with("redis+sentinel://s0/led?address_map=host0:6379=host1:7000");

    the_world.addresses[1].now_errno = ECONNREFUSED;
    assert_string_equal(attempt_fails(crowd), "The server at host0, port 6379, refuses "
                                              "connections. Its address_map entry is host1, port "
                                              "7000.");
    crowd_close(crowd);
}

TEST(an_error_names_the_announcer_until_the_address_has_worked)
{
    struct crowd *crowd = begin_with("redis+sentinel://s1/led");

    the_world.addresses[0].now_errno = EHOSTUNREACH;
    assert_non_null(strstr(attempt_fails(crowd), "It was announced by s1, port 26379: see "
                                                 "address_map, or the servers' announce-ip"));

    the_world.addresses[0].now_errno = 0;
    crowd_run(crowd, 1000);
    crowd_take(crowd, 0, "j", &try_once);

    the_world.addresses[0].now_errno = EHOSTUNREACH;
    world_cut_commands(crowd->world);
    crowd_run(crowd, 1000);
    assert_null(strstr(attempt_fails(crowd), "announced"));

    the_world.addresses[0].now_errno = 0;
    crowd_close(crowd);
}

/* Without epochs, only the map shows that both sentinels mean the same server. */
TEST(two_names_with_one_real_address_are_no_tie)
{
    struct crowd *crowd =
        begin_with("redis+sentinel://s0,s1/led?address_map=inner:6379=host0:6379");

    world_answer(crowd->world, DLOCKI_COMMAND_EPOCH, "-NOPERM no\r\n")->times = 0;
    masters[1].host = "inner";
    crowd_take(crowd, 0, "k", &try_once);
    crowd_close(crowd);
}

TEST(a_quorum_may_not_map_two_urls_to_one_server)
{
    dlock_error error;

    assert_null(dlocki_open_in(&fake_kernel, world_begin(),
                               "redis://a:1?address_map=a:1=b:2 redis://b:2 redis://c:3", NULL,
                               &error));
    assert_non_null(strstr(error.text, "The same server is named twice"));
}

int main(void)
{
    return run_suite();
}
