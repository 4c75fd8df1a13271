/* The replies that tell of replicas, electors and restarts. They hold times and offsets, so they
 * cannot equal those of a real server; the expected texts have the form of Redis 7.0. */
#include "tests/harness/model/model.h"
#include "tests/harness/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WORDS_MAX = 3 };

static struct model_lua *lua;

static void execute(struct model *model, const char *words, struct model_reply *out)
{
    const char *argv[WORDS_MAX];
    size_t lengths[WORDS_MAX];
    int argc = 0;
    for (const char *at = words; *at != 0 && argc < WORDS_MAX; argc++) {
        argv[argc] = at;
        lengths[argc] = strcspn(at, " ");
        at += lengths[argc];
        at += strspn(at, " ");
    }

    struct model_client client = {0};
    model_execute(model, &client, argc, argv, lengths, 0, out);
}

static void must_contain(struct model *model, const char *words, const char *expected)
{
    struct model_reply out = {0};
    char text[2048];
    execute(model, words, &out);
    (void)snprintf(text, sizeof text, "%.*s", (int)out.length, out.bytes);
    free(out.bytes);
    if (strstr(text, expected) == NULL) {
        fail_msg("the reply to %s lacks \"%s\": %s", words, expected, text);
    }
}

TEST(info_lists_each_replica)
{
    const struct model_replica replicas[] = {{"a", 1, NULL, 70, 0}, {"b", 2, "wait_bgsave", 0, 3}};
    const struct model_replication replication = {replicas, 2, 99};
    struct model *model = model_open(lua, NULL, NULL);
    model_switches(model)->replication = &replication;
    must_contain(model, "INFO replication",
                 "$196\r\n# Replication\r\nrole:master\r\nconnected_slaves:2\r\n"
                 "slave0:ip=a,port=1,state=online,offset=70,lag=0\r\n"
                 "slave1:ip=b,port=2,state=wait_bgsave,offset=0,lag=3\r\n"
                 "master_repl_offset:99\r\nrepl_backlog_active:1\r\n\r\n");
    model_switches(model)->no_wait = true;
    must_contain(model, "WAIT 1 1", "-NOPERM");
    model_switches(model)->lacks_wait = true;
    must_contain(model, "WAIT 1 1", "-ERR unknown command");
    model_close(model);
}

TEST(a_sentinel_tells_what_it_has_heard)
{
    const struct model_master master = {"led", "m", 6379, 0};
    const struct model_peer peer = {"p", 26379, "id", 4321};
    const struct model_watch watch = {1234, 3, 2, &peer, 1};
    struct model *model = model_open(lua, NULL, NULL);
    model_switches(model)->master = &master;
    must_contain(model, "SENTINEL SENTINELS led", "-ERR unknown subcommand");
    model_switches(model)->watch = &watch;
    must_contain(model, "SENTINEL MASTER led", "last-ok-ping-reply\r\n$4\r\n1234\r\n");
    must_contain(model, "SENTINEL MASTER led",
                 "num-slaves\r\n$1\r\n2\r\n$19\r\nnum-other-sentinels\r\n$1\r\n1\r\n"
                 "$6\r\nquorum\r\n$1\r\n3\r\n");
    must_contain(model, "SENTINEL SENTINELS led", "last-ok-ping-reply\r\n$4\r\n4321\r\n");
    model_switches(model)->no_peers = true;
    must_contain(model, "SENTINEL SENTINELS led", "-NOPERM");
    model_close(model);
}

TEST(a_node_tells_what_it_has_heard)
{
    struct model *model = model_open(lua, NULL, NULL);
    const struct model_node nodes[] = {
        {model, "a", 1, "A", NULL}, {NULL, "b", 2, "B", NULL}, {NULL, "c", 3, "C", &nodes[0]}};
    const struct model_link links[] = {
        {.pong_received_ms = 5},
        {.ping_sent_ms = 8, .pong_received_ms = 7, .suspected = true},
        {.ping_sent_ms = 4, .pong_received_ms = 3, .failed = true, .disconnected = true}};
    const struct model_slots slots[] = {{0, MODEL_SLOTS - 1, &nodes[0], NULL},
                                        {7, 7, &nodes[1], NULL}};
    const struct model_cluster cluster = {nodes, 3, slots, 2, false};
    model_switches(model)->cluster = &cluster;
    must_contain(model, "CLUSTER NODES", "-ERR unknown subcommand");
    must_contain(model, "CLUSTER SLOTS", "*4\r\n:0\r\n:6\r\n");
    model_switches(model)->links = links;
    must_contain(model, "CLUSTER NODES",
                 "\r\nA a:1@10001 myself,master - 0 5 0 connected 0-6 8-16383\n"
                 "B b:2@10002 master,fail? - 8 7 0 connected 7\n"
                 "C c:3@10003 slave,fail A 4 3 0 disconnected\n\r\n");
    must_contain(model, "CLUSTER SLOTS", "*3\r\n:0\r\n:6\r\n");
    model_switches(model)->no_cluster_nodes = true;
    must_contain(model, "CLUSTER NODES", "-NOPERM");
    model_switches(model)->no_time = true;
    must_contain(model, "TIME", "-NOPERM");
    model_close(model);
}

TEST(info_counts_expired_keys_from_the_restart)
{
    struct model *model = model_open(lua, NULL, NULL);
    model_key_set(model, 0, "a", 1, "", 0, 1);
    model_key_set(model, 0, "b", 1, "", 0, 2);
    model_key_set(model, 0, "c", 1, "", 0, 3);
    assert_null(model_key_find(model, 0, "a", 1, 2000));
    must_contain(model, "INFO stats", "\nexpired_keys:1\r");
    must_contain(model, "INFO persistence", "\nrdb_last_load_keys_expired:0\r");

    model_restart(model, 3000);
    must_contain(model, "INFO stats", "\nexpired_keys:0\r");
    must_contain(model, "INFO persistence", "\nrdb_last_load_keys_expired:1\r");
    assert_non_null(model_key_find(model, 0, "c", 1, 3000));
    model_close(model);
}

int main(void)
{
    lua = model_lua_open();
    int status = run_suite();
    model_lua_close(lua);
    return status;
}
