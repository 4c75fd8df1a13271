/* SHA-1, models that share a Lua state, many keys, and the cost of a script. */

TEST(sha1_is_that_of_the_server_at_every_length)
{
    char text[260];
    char hex[41];
    model_sha1("abc", 3, hex);
    assert_string_equal(hex, "a9993e364706816aba3e25717850c26c9cd0d89d");
    memset(text, ' ', sizeof text);
    for (int length = 0; length < 200; length++) {
        redisReply *reply = server_command(&both.server, "SCRIPT LOAD %b", text, (size_t)length);
        model_sha1(text, (size_t)length, hex);
        assert_string_equal(hex, reply->str);
        freeReplyObject(reply);
    }
    do_both("SCRIPT FLUSH");
}

static void count_message(void *user, struct model_client *to, const char *bytes, size_t length)
{
    (void)bytes;
    (void)length;
    assert_ptr_equal(to->user, user);
    ++*(int *)user;
}

static void must_answer(struct model *model, struct model_client *client, const char *words,
                        int64_t now_us, const char *expected)
{
    struct line line = {0};
    struct model_reply out = {0};
    line_words(&line, words);
    model_execute(model, client, line.argc, line.argv, line.lengths, now_us, &out);
    assert_int_equal(out.length, strlen(expected));
    assert_memory_equal(out.bytes, expected, out.length);
    free(out.bytes);
}

TEST(models_that_share_a_lua_share_nothing_else)
{
    struct model *models[2];
    struct model_client clients[2] = {{0}, {0}};
    struct model_client listeners[2] = {{0}, {0}};
    int told[2] = {0, 0};
    char sum[41];
    char words[64];
    for (int i = 0; i < 2; i++) {
        models[i] = model_open(both.lua, count_message, &told[i]);
        listeners[i].user = &told[i];
    }
    must_answer(models[0], &clients[0], "SET key one PX 100", 0, "+OK\r\n");
    must_answer(models[1], &clients[1], "GET key", 0, "$-1\r\n");
    must_answer(models[1], &clients[1], "SET key two", 0, "+OK\r\n");
    must_answer(models[0], &clients[0], "GET key", 0, "$3\r\none\r\n");
    model_load_script(models[0], "return(7)", 9);
    model_sha1("return(7)", 9, sum);
    (void)snprintf(words, sizeof words, "EVALSHA %s 0", sum);
    must_answer(models[0], &clients[0], words, 0, ":7\r\n");
    must_answer(models[1], &clients[1], words, 0,
                "-NOSCRIPT No matching script. Please use EVAL.\r\n");
    must_answer(models[1], &clients[1], "EVAL return(7) 0", 0, ":7\r\n");
    must_answer(models[1], &clients[1], words, 0, ":7\r\n");
    must_answer(models[0], &listeners[0], "SUBSCRIBE c", 0,
                "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
    must_answer(models[1], &clients[1], "PUBLISH c m", 0, ":0\r\n");
    must_answer(models[0], &clients[0], "PUBLISH c m", 0, ":1\r\n");
    assert_int_equal(told[0], 1);
    assert_int_equal(told[1], 0);
    model_switches(models[0])->out_of_memory = true;
    must_answer(models[1], &clients[1], "SET key three", 0, "+OK\r\n");
    must_answer(models[0], &clients[0], "GET key", 101000, "$-1\r\n");
    assert_int_equal(model_subscribers(models[0], "c", 1), 1);
    model_client_close(models[0], &listeners[0]);
    assert_int_equal(model_subscribers(models[0], "c", 1), 0);
    model_close(models[0]);
    model_close(models[1]);
}

/* Many keys, in the order in which they were made; and a line of many, in its order. */
TEST(many_keys_and_members_keep_their_order)
{
    struct model *model = model_open(both.lua, NULL, NULL);
    struct model_client client = {0};
    const struct model_key *line;
    struct model_key *key = NULL;
    int last = -1;
    for (int i = 0; i < 3000; i++) {
        char words[64];
        (void)snprintf(words, sizeof words, "SET key:%d v PX %d", i, i % 3 == 0 ? 5 : 50);
        must_answer(model, &client, words, 0, "+OK\r\n");
        (void)snprintf(words, sizeof words, "ZADD line %d m%d", i * 7919 % 3000, i);
        must_answer(model, &client, words, 0, ":1\r\n");
    }
    while ((key = model_key_next(model, key, 20000)) != NULL) {
        int number = -1;
        assert_true(key->sorted || sscanf(key->key, "key:%d", &number) == 1);
        assert_true(key->sorted || (number > last && number % 3 != 0));
        last = key->sorted ? last : number;
    }
    assert_int_equal(last, 2999);
    line = model_key_find(model, 0, "line", 4, 0);
    assert_int_equal(line->count, 3000);
    for (size_t i = 1; i < line->count; i++) {
        assert_true(line->members[i - 1].score < line->members[i].score);
    }
    assert_true(model_key_score(line, "m1", 2, -1) == 7919 % 3000);
    assert_true(model_key_score(line, "none", 4, -1) == -1);
    model_close(model);
}

TEST(a_script_call_costs_little)
{
    enum { CALLS = 20000 };
    struct model *model = model_open(both.lua, NULL, NULL);
    struct model_client client = {0};
    struct model_reply out = {0};
    int64_t began = now_ms();
    char sums[2][41];
    model_sha1(SCRIPT_TEXT(ACQUIRE), strlen(SCRIPT_TEXT(ACQUIRE)), sums[0]);
    model_sha1(SCRIPT_TEXT(RELEASE), strlen(SCRIPT_TEXT(RELEASE)), sums[1]);
    model_load_script(model, SCRIPT_TEXT(ACQUIRE), strlen(SCRIPT_TEXT(ACQUIRE)));
    model_load_script(model, SCRIPT_TEXT(RELEASE), strlen(SCRIPT_TEXT(RELEASE)));
    for (int i = 0; i < CALLS; i++) {
        struct line line = {0};
        line_words(&line, "EVALSHA");
        line_add(&line, "%s", sums[i % 2]);
        line_words(&line, "3 K {K}:queue {K}:fence dl1-00000000000000010000000000000001");
        if (i % 2 == 0) {
            line_add(&line, "30000");
        }
        out.length = 0;
        model_execute(model, &client, line.argc, line.argv, line.lengths, START_US + i, &out);
        assert_int_equal(out.bytes[0], ':');
        assert_int_equal(out.bytes[1], '1');
    }
    began = now_ms() - began;
    print_message("%d script calls a second\n", (int)(CALLS * 1000 / (began + 1)));
    free(out.bytes);
    model_close(model);
}
