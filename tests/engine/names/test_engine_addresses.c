/* One host name for a master and its replicas, as a Kubernetes service has it. */
#include "tests/engine/crowd.h"

enum { LATENCY = 3, NO_MASTER = -1 };

static const dlock_options one_attempt = {.expiry_ms = 10000};

/* Makes every address lead to a replica, except this one. */
static void promote(struct world *world, int master)
{
    for (int i = 0; i < world->address_count; i++) {
        struct fake_address *address = &world->addresses[i];
        if (i == master) {
            model_close(address->model);
            address->model = NULL;
        } else if (address->model == NULL) {
            address->model = model_open(world->lua, server_deliver, world);
            model_switches(address->model)->read_only = true;
        }
    }
}

static struct crowd *begin(int addresses, int master)
{
    struct crowd *crowd = crowd_begin(0, LATENCY);
    crowd->world->url = "redis://all";
    crowd->world->address_count = addresses;
    promote(crowd->world, master);
    crowd_join(crowd, &fake_kernel, NULL);
    return crowd;
}

TEST(one_attempt_finds_the_master_at_any_address)
{
    for (int master = 0; master < WORLD_ADDRESSES; master++) {
        struct crowd *crowd = begin(WORLD_ADDRESSES, master);
        crowd_take(crowd, 0, "k", &one_attempt);
        assert_int_equal(crowd->world->connects, master + 1);
        crowd_close(crowd);
    }
}

TEST(one_attempt_finds_the_master_after_each_failover)
{
    struct crowd *crowd = begin(3, 1);
    for (int i = 2; i < 8; i++) {
        crowd_release(crowd_take(crowd, 0, "k", &one_attempt));
        crowd_run(crowd, 1000);
        promote(crowd->world, i % 3);
    }
    crowd_close(crowd);
}

/* With or without a dead address among them. */
TEST(a_name_with_only_replicas_is_tried_once_and_reported)
{
    for (int dead = 0; dead < 2; dead++) {
        struct crowd *crowd = begin(3, NO_MASTER);
        struct call *call;
        crowd->world->addresses[1].now_errno = dead ? ECONNREFUSED : 0;
        call = crowd_acquire(crowd, 0, "k", &one_attempt);
        crowd_finish(crowd, call);
        assert_no(call->answer, &call->lock, DLOCK_UNREACHABLE);
        assert_non_null(strstr(dlock_why(&call->lock)->text, "is a replica"));
        assert_int_equal(crowd->world->connects, dead ? 5 : 3);
        crowd_close(crowd);
    }
}

TEST(a_former_replica_is_tried_again_after_a_rest)
{
    for (int master = 0; master < 3; master++) {
        struct crowd *crowd = begin(3, NO_MASTER);
        crowd_finish(crowd, crowd_acquire(crowd, 0, "k", &one_attempt));
        world_cut(crowd->world, ANY_SIDE, NULL);
        crowd_run(crowd, 10000);

        promote(crowd->world, master);
        crowd_take(crowd, 0, "k", &one_attempt);
        crowd_close(crowd);
    }
}

/* These replicas have none of the master's data. A read gets no error from them. */
/* It accepts writes, and a script may not call INFO. So only the handshake shows what it is. */
TEST(a_replica_is_not_believed_that_the_lock_is_free)
{
    struct crowd *crowd = begin(2, 1);
    struct call *call;
    model_switches(crowd->world->addresses[0].model)->writable = true;
    ghost_hold(crowd->world, "j", 1000);
    assert_true(dlock_inspect(crowd->factories[0], "j", 0, NULL, NULL));
    call = crowd_take(crowd, 0, "k", &one_attempt);
    crowd->world->addresses[1].now_errno = ECONNREFUSED;
    world_cut_commands(crowd->world);
    crowd_run(crowd, 1000);
    assert_no(dlock_extend(&call->lock, 0), &call->lock, DLOCK_UNREACHABLE);
    crowd->world->addresses[1].now_errno = 0;
    crowd_run(crowd, 1000);
    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    crowd_close(crowd);
}

static void first_address_recovers(struct world *world)
{
    world->addresses[0].later_errno = 0;
}

/* No other address is left to try, so the extend is sent before the server has named its role. */
TEST(an_extend_that_reaches_a_replica_is_sent_again)
{
    struct crowd *crowd = begin(2, 0);
    struct fake_address *addresses = crowd->world->addresses;
    struct call *call = crowd_take(crowd, 0, "k", &one_attempt);
    model_load_script(addresses[1].model, SCRIPT_TEXT(EXTEND), strlen(SCRIPT_TEXT(EXTEND)));
    model_switches(addresses[1].model)->writable = true;   /* so the script cannot tell */
    crowd_run(crowd, 1000);
    world_cut_commands(crowd->world);
    crowd_run(crowd, 100);

    addresses[0].later_errno = ECONNREFUSED;
    addresses[0].delay_ms = LATENCY;
    world_at(crowd->world, 1, first_address_recovers);
    assert_yes(dlock_extend(&call->lock, 0), &call->lock);
    crowd_close(crowd);
}

/* The user lacks the right, or a proxy closes the connection. */
TEST(the_master_is_found_without_info)
{
    for (int proxy = 0; proxy < 2; proxy++) {
        struct crowd *crowd = begin(2, !proxy);
        struct fault *fault = world_answer(crowd->world, DLOCKI_COMMAND_ROLE, "-NOPERM no\r\n");
        fault->kind = proxy ? FAULT_CLOSE_BEFORE : fault->kind;
        fault->times = 0;
        crowd_take(crowd, 0, "k", &one_attempt);
        crowd_close(crowd);
    }
}

int main(void)
{
    return run_suite();
}
