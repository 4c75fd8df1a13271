/* While a lookup fails, the last address of a node of a cluster or quorum may have a stranger. */
#include "tests/engine/names/outage.h"

enum { SPARE = 2 * MASTERS };

static void cluster_begin_known(bool has_map)
{
    cluster_build(MASTERS, MASTERS, SPARE + 2);
    cluster.view.node_count = SPARE;
    world_switches(on(SPARE))->cluster = NULL;
    the_world.judge = NULL;
    if (!has_map) {
        hide_the_map();
    }

    dns_reset();
    dns_join("redis+cluster://s0");
    warm_up();
    outage_begins(FAILS);
}

TEST(the_node_ids_confirm_a_node_of_a_cluster)
{
    cluster_begin_known(true);
    several_start(HOME);
    reconnects();

    locks_at(HOME);
    pods_end();
}

/* Only a lookup can confirm a node that hides its map. */
TEST(a_blocking_lookup_skips_no_check_of_the_map)
{
    cluster_build(MASTERS, MASTERS, SPARE);
    the_world.judge = NULL;
    hide_the_map();
    dns_reset();
    dns_join_without_threads("redis+cluster://s0");
    warm_up();

    outage_begins(FAILS);
    several_start(HOME);
    run(2 * (int64_t)DLOCKI_LOADING_MS);   /* a young server would defer the first acquire */
    reconnects();
    locks_nowhere();

    outage_ends();
    int before = several_seen(HOME, REQUEST_SLOTS);
    locks_at(HOME);
    assert_true(several_seen(HOME, REQUEST_SLOTS) > before);
    pods_end();
}

/* Without the right to read the map, both clusters look the same. */
TEST(a_node_of_another_cluster_grants_nothing)
{
    static struct model_node node = {NULL, "s1", 6379, GHOST "0000", NULL};
    static const struct model_slots all = {0, MODEL_SLOTS - 1, &node, NULL};
    static const struct model_cluster other = {&node, 1, &all, 1, false};
    for (int has_map = 0; has_map < 2; has_map++) {
        cluster_begin_known(has_map);
        node.model = server_at(SPARE)->model;
        world_switches(on(SPARE))->cluster = &other;
        int before = acquires_at(HOME);
        pod_moves(HOME, SPARE);
        run(SETTLE);

        for (int i = 0; i < 3; i++) {
            locks_nowhere();
            run(3000);
        }
        outage_ends();
        locks_within(FOLLOWS, PATIENT);
        assert_int_equal(acquires_at(HOME), before);
        pods_end();
    }
}

/* The stranger belongs to a cluster, and redirects an extend to a numeric address. */
static void stranger_redirects(int stranger, int target)
{
    static struct model_node nodes[2];
    static const struct model_slots all = {0, MODEL_SLOTS - 1, &nodes[1], NULL};
    static const struct model_cluster other = {nodes, 2, &all, 1, false};
    server_at(target)->name = "10.0.0.9";
    nodes[0] =
        (struct model_node){server_at(stranger)->model, "10.0.0.8", 6379, GHOST "0000", NULL};
    nodes[1] = (struct model_node){server_at(target)->model, "10.0.0.9", 6379, GHOST "0001", NULL};
    world_switches(on(stranger))->cluster = world_switches(on(target))->cluster = &other;
}

TEST(a_stranger_cannot_redirect_the_client_of_one_server)
{
    pods_build(3, 1);
    dns_join("redis://db");
    struct call *holder = crowd_take(&the_crowd, 0, "held", RENEWED);
    run(SETTLE);
    outage_begins(FAILS);
    pod_moves(OLD, NEW);
    stranger_redirects(OLD, 2);

    holder_outlasts_outage(holder);
    locks_at(NEW);
    pods_end();
}

TEST(a_stranger_cannot_redirect_the_client_of_a_cluster)
{
    for (int has_map = 1; has_map >= 0; has_map--) {
        cluster_begin_known(has_map);
        struct call *holder = crowd_take(&the_crowd, 0, "{k}held", RENEWED);
        pod_moves(HOME, SPARE);
        stranger_redirects(HOME, SPARE + 1);
        world_switches(on(HOME))->no_cluster_slots = !has_map;
        world_switches(on(SPARE + 1))->no_cluster_slots = !has_map;

        holder_outlasts_outage(holder);
        pods_end();
    }
}

TEST(a_holder_in_a_cluster_without_a_map_keeps_its_lock)
{
    cluster_begin_known(false);
    several_start(HOME);
    struct call *holder = holder_in(0, RENEWED);
    reconnects();

    run(2 * LEASE);
    assert_true(dlock_is_acquired(&holder->lock));
    pods_end();
}

static void quorum_begin_known(void)
{
    pods_build(5, 0);
    dns_join("redis://s0 redis://s1 redis://s2");
    warm_up();
    outage_begins(FAILS);
}

TEST(the_run_ids_confirm_the_members_of_a_quorum)
{
    quorum_begin_known();
    reconnects();

    locks_within(BOUND, ONCE);
    pods_end();
}

TEST(strangers_have_no_vote_in_a_quorum)
{
    quorum_begin_known();
    struct call *holder = crowd_take(&the_crowd, 0, "held", ONCE);
    run(SETTLE);
    int before = acquires_at(0) + acquires_at(1);
    pod_moves(0, 3);
    pod_moves(1, 4);
    run(SETTLE);

    locks_nowhere();
    assert_no(dlock_extend(&holder->lock, 0), &holder->lock, DLOCK_UNREACHABLE);
    locks_nowhere();

    outage_ends();
    assert_yes(dlock_extend(&holder->lock, 0), &holder->lock);
    locks_within(BOUND, ONCE);
    assert_int_equal(acquires_at(0) + acquires_at(1), before);
    pods_end();
}

/* That is no mistake in the URL, which would end all calls. */
TEST(members_of_a_quorum_may_swap_their_addresses)
{
    quorum_begin_known();
    pod_moves(0, 1);
    server_at(0)->name = "s1";
    run(SETTLE);

    locks_nowhere();
    outage_ends();
    locks_within(FOLLOWS, PATIENT);
    pods_end();
}

/* The servers restart during the outage, so only a lookup can confirm them. */
TEST(a_blocking_lookup_skips_no_check_of_the_role)
{
    pods_build(3, 0);
    dns_join_without_threads("redis://s0 redis://s1 redis://s2?abstain_ms=0");
    warm_up();
    outage_begins(FAILS);
    for (int i = 0; i < 3; i++) {
        several_start(i);
    }
    reconnects();
    locks_nowhere();

    outage_ends();
    for (int i = 0; i < 3; i++) {
        several_answer(i, DLOCKI_COMMAND_ROLE, "$10\r\nrole:slave\r\n")->times = 0;
        several_answer(i, REQUEST_INFO_SERVER, "$10\r\nrole:slave\r\n")->times = 0;
    }
    struct call *call = ask_for(0, ONCE);
    assert_fails(2 * BOUND, call, DLOCK_UNREACHABLE);
    assert_mentions(dlock_why(&call->lock)->text, "replica");

    for (int i = 0; i < 3; i++) {
        world_flush(on(i));
    }
    pods_end();
}

int main(void)
{
    return run_suite();
}
