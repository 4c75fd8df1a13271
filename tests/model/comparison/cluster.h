/* Compares two models with two real nodes of a cluster. */

/* Node 0 serves all slots but the last, which no node serves. */
static struct {
    struct server real[2];
    char ids[2][41];
    char buses[2][12];
    struct model_client clients[2];
    struct model_node nodes[2];
    struct model_slots slots[2];
    struct model_cluster view;
} pair;

static void node_wait(int node, const char *command, const char *expected)
{
    char text[2048] = "";
    while (strstr(text, expected) == NULL) {
        pause_ms(20);
        server_text(&pair.real[node], text, sizeof text, command);
    }
}

/* NULL if the server does not need that option. */
static const char *bus_option(void)
{
    char directory[TEMPDIR_MAX];
    assert_true(tempdir_make("dlock-bus", directory));
    bool is_needed = redis_protects_bus(directory);
    tempdir_remove(directory);
    return is_needed ? "--" REDIS_BUS_SETTING : NULL;
}

static int pair_start(void **state)
{
    (void)state;
    pair.slots[0] = (struct model_slots){0, MODEL_SLOTS - 2, &pair.nodes[0], NULL};
    pair.view = (struct model_cluster){pair.nodes, 2, pair.slots, 1, false};
    for (int i = 0; i < 2; i++) {
        (void)snprintf(pair.buses[i], sizeof pair.buses[i], "%d", free_port());
        server_start(&pair.real[i], true,
                     (const char *[]){"--cluster-enabled", "yes", "--cluster-port", pair.buses[i],
                                      "--cluster-announce-ip", "127.0.0.1",
                                      "--cluster-require-full-coverage", "no", bus_option(), "no",
                                      NULL});
        server_text(&pair.real[i], pair.ids[i], sizeof pair.ids[i], "CLUSTER MYID");
        server_do(&pair.real[i], "CLUSTER SET-CONFIG-EPOCH %d", i + 1);
        pair.nodes[i] = (struct model_node){model_open(both.lua, keep_message, NULL), "127.0.0.1",
                                            pair.real[i].port, pair.ids[i], NULL};
        model_switches(pair.nodes[i].model)->cluster = &pair.view;
    }
    server_do(&pair.real[0], "CLUSTER ADDSLOTSRANGE 0 %d", MODEL_SLOTS - 2);
    server_do(&pair.real[0], "CLUSTER MEET 127.0.0.1 %d %s", pair.real[1].port, pair.buses[1]);
    for (int i = 0; i < 2; i++) {
        node_wait(i, "CLUSTER NODES", pair.ids[1 - i]);
        node_wait(i, "CLUSTER INFO", "cluster_state:ok");
    }
    return 0;
}

static int pair_stop(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        server_stop(&pair.real[i]);
        model_close(pair.nodes[i].model);
    }
    return 0;
}

static void ask_node(int node, const char *words)
{
    struct line line = {0};
    struct model_reply out = {0};
    line_words(&line, words);
    model_execute(pair.nodes[node].model, &pair.clients[node], line.argc, line.argv, line.lengths,
                  0, &out);
    must_agree(words, out.bytes, out.length, ask_real(pair.real[node].raw, &line), NO_LEASE);
    free(out.bytes);
}

/* The key "hia" is in the last slot. */
static void compare_nodes(void)
{
    static const char *const commands[] = {"GET k",
                                           "GET {k}2",
                                           "GET {k}3",
                                           "GET other",
                                           "GET hia",
                                           "EXISTS k {k}2",
                                           "EXISTS k {k}3",
                                           "EXISTS {k}3 {k}3",
                                           "EXISTS {k}3 {k}4",
                                           "EXISTS k other",
                                           "EVAL return(1) 0",
                                           "EVAL return(1) 2 k {k}2",
                                           "EVALSHA abc 1 k",
                                           "EVAL return(redis.pcall('GET','{k}3')) 1 k",
                                           "SELECT 0",
                                           "SELECT 1",
                                           "CLUSTER SLOTS",
                                           "CLUSTER KEYSLOT a{}{b}",
                                           "CLUSTER KEYSLOT }{{b}}",
                                           "CLUSTER KEYSLOT a{b"};
    for (size_t i = 0; i < 2 * COUNT(commands); i++) {
        ask_node((int)(i % 2), "ASKING");
        ask_node((int)(i % 2), commands[i / 2]);
        ask_node((int)(i % 2), commands[i / 2]);
    }
}

static void migrate(const char *key)
{
    struct model *from = pair.nodes[0].model;
    server_do(&pair.real[0], "MIGRATE 127.0.0.1 %d %s 0 60000", pair.real[1].port, key);
    model_key_move(from, pair.nodes[1].model, model_key_find(from, 0, key, strlen(key), 0));
    compare_nodes();
}

static void compare_messages_of_nodes(void)
{
    struct line line = {0};
    redisContext *inbox = server_connect(&pair.real[1]);
    line_words(&line, "SUBSCRIBE c");
    model_execute(pair.nodes[1].model, both.model_inboxes, line.argc, line.argv, line.lengths, 0,
                  both.streams);
    send_real(inbox, &line);
    compare_stream("the subscription", both.streams, inbox);
    for (int i = 0; i < 2; i++) {
        ask_node(i, "PUBSUB NUMSUB c");
        ask_node(i, "PUBLISH c hello");
        assert_true(both.streams[0].length > 0);
        compare_stream("the message", both.streams, inbox);
    }
    model_client_close(pair.nodes[1].model, both.model_inboxes);
    redisFree(inbox);
}

TEST(nodes_answer_as_real_ones_at_each_stage_of_a_migration, pair_start, pair_stop)
{
    int slot = model_slot("k", 1);
    assert_int_equal(model_slot("hia", 3), MODEL_SLOTS - 1);
    ask_node(0, "SET k v");
    ask_node(0, "ZADD {k}2 1 a 2 b");
    compare_nodes();
    compare_messages_of_nodes();
    server_do(&pair.real[1], "CLUSTER SETSLOT %d IMPORTING %s", slot, pair.ids[0]);
    server_do(&pair.real[0], "CLUSTER SETSLOT %d MIGRATING %s", slot, pair.ids[1]);
    pair.slots[pair.view.slot_count++] =
        (struct model_slots){slot, slot, pair.nodes, pair.nodes + 1};
    compare_nodes();
    migrate("k");
    migrate("{k}2");
    for (int i = 1; i >= 0; i--) {
        server_do(&pair.real[i], "CLUSTER SETSLOT %d NODE %s", slot, pair.ids[1]);
    }
    pair.slots[1] = (struct model_slots){slot, slot, &pair.nodes[1], NULL};
    compare_nodes();
    ask_node(1, "ZRANGE {k}2 0 -1 WITHSCORES");
    for (int i = 0; i < 2; i++) {
        server_do(&pair.real[i], "CONFIG SET cluster-require-full-coverage yes");
        server_do(&pair.real[i], "CLUSTER SETSLOT %d STABLE", slot);   /* updates the state */
        node_wait(i, "CLUSTER INFO", "cluster_state:fail");
    }
    pair.view.down = true;
    compare_nodes();
}
