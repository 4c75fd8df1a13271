/* Cases that are compared on purpose, because a random sequence may miss them. */

/* ------------------------------------------------------------------------- each one on purpose */

TEST(every_command_and_odd_script_is_compared_on_every_kind_of_key)
{
    static const char *const kinds[] = {"DEL K", "SET K O PX L", "SET K foreign", "ZADD K 1 a 2 b",
                                        "HSET K a 1"};
    both.tells = getenv("DLOCK_SEED") != NULL;
    for (size_t kind = 0; kind < COUNT(kinds); kind++) {
        sequence_begin(1, false);
        for (int i = 0; i < PLAIN_COMMANDS + odd_count(); i++) {
            const char *words = i < PLAIN_COMMANDS ? plain_commands[i] : kinds[kind];
            struct line make = {0};
            struct line line = {0};
            both.step = i;
            for (const char *at = kinds[kind]; *at != 0; at += strcspn(at, " ") + 1) {
                line_meant(&make, at, strcspn(at, " "), 0);
                if (at[strcspn(at, " ")] == 0) {
                    break;
                }
            }
            do_both("DEL orders:42");
            ask_both(&make, NO_LEASE);
            if (i < PLAIN_COMMANDS && (both.is_7_0 || (strncmp(words, "ZRANK", 5) != 0 &&
                                                       strstr(words, "inf") == NULL))) {
                while (*words != 0) {
                    size_t length = strcspn(words, " ");
                    line_meant(&line, words, length, 0);
                    words += length + (words[length] == ' ');
                }
                ask_both(&line, NO_LEASE);
            } else if (i >= PLAIN_COMMANDS) {
                line_add(&line, "EVAL");
                line_text(&line, odd_scripts[i - PLAIN_COMMANDS],
                          strlen(odd_scripts[i - PLAIN_COMMANDS]));
                line_add(&line, "3");
                line_key(&line, 0, NULL);
                line_key(&line, 0, "queue");
                line_key(&line, 0, "fence");
                line_words(&line, "dl1-000000000fac00000000000000000001 17 text");
                ask_both(&line, NO_LEASE);
            }
            if (now_ms() - both.began >=
                SAFE_MS) { /* no lease runs out while others are compared */
                do_both("FLUSHALL");
                both.began = now_ms();
            }
        }
        sequence_end();
    }
}

/* TIME, PTTL and TIME again, sent at once: what was left at that time, if the clock says the same
 * millisecond on both sides of it; else 0 as the time. */
static int64_t lease_at(int64_t *left)
{
    int64_t times[2] = {0, 0};
    for (int i = 0; i < 3; i++) {
        assert_int_equal(redisAppendCommand(both.admin, i == 1 ? "PTTL key" : "TIME"), REDIS_OK);
    }
    for (int i = 0; i < 3; i++) {
        redisReply *reply = read_real(both.admin);
        if (i == 1) {
            *left = reply->integer;
        } else {
            times[i / 2] = strtoll(reply->element[0]->str, NULL, 10) * 1000 +
                           strtoll(reply->element[1]->str, NULL, 10) / 1000;
        }
        freeReplyObject(reply);
    }
    return times[0] == times[1] ? times[0] : 0;
}

/* A key is there while the clock says its last millisecond, with 0 of it left, and not after. */
TEST(a_key_is_over_when_its_last_millisecond_is)
{
    int at_the_last = 0;
    int after_it = 0;
    sequence_begin(1, false);
    do_both("SELECT 0");
    for (int i = 0; i < 1000 && (at_the_last == 0 || after_it == 0); i++) {
        int64_t ends = server_time(&both.server) / 1000 + 3;
        int64_t left = 0;
        do_both("SET key value");
        char words[64];
        (void)snprintf(words, sizeof words, "PEXPIREAT key %lld", (long long)ends);
        do_both(words);
        while (left >= 0) {
            int64_t now = lease_at(&left);
            if (now != 0) {
                struct model_key *key = model_key_find(both.model, 0, "key", 3, now * 1000 + 999);
                assert_int_equal(left, key != NULL ? key->ends - now : -2);
                at_the_last += now == ends && left == 0;
                after_it += now == ends + 1 && left == -2;
            }
        }
    }
    assert_true(at_the_last > 0 && after_it > 0);
    do_both("FLUSHALL");
    sequence_end();
}

/* Its own test, because a server hangs up on subscribers whose channels are taken away. */
TEST(without_a_right_to_channels_nothing_is_published_or_subscribed)
{
    static const char *const words[] = {"PUBLISH I hello", "SUBSCRIBE I", "PUBSUB NUMSUB I"};
    sequence_begin(1, false);
    model_switches(both.model)->no_channels = true;
    do_real("ACL SETUSER default resetchannels");
    for (int i = 0; i < 3; i++) {
        struct line line = {0};
        for (const char *at = words[i]; *at != 0; at += strcspn(at, " ") + (strchr(at, ' ') != 0)) {
            line_meant(&line, at, strcspn(at, " "), 0);
        }
        ask_both(&line, NO_LEASE);
    }
    for (int i = 0; i < 2; i++) {
        struct line line = {0};
        line_add(&line, "EVAL");
        line_add(&line, "redis.call('SET', KEYS[1], 'kept') return redis.%s('PUBLISH', 'a', 'b')",
                 i == 0 ? "call" : "pcall");
        line_add(&line, "1");
        line_key(&line, 0, NULL);
        ask_both(&line, NO_LEASE);
        compare_contents();
    }
    sequence_end();
}

/* They count for PUBLISH, and not for PUBSUB NUMSUB. */
TEST(who_subscribes_to_a_pattern_is_counted_by_publish)
{
    static const char *const words[] = {"PUBLISH I hello", "PUBSUB NUMSUB I"};
    redisContext *monitor = server_connect(&both.server);
    sequence_begin(1, false);
    freeReplyObject(redisCommand(monitor, "PSUBSCRIBE *"));
    model_switches(both.model)->monitors = 1;
    for (int i = 0; i < 2; i++) {
        struct line line = {0};
        line_words(&line, words[i]);
        ask_both(&line, NO_LEASE);
    }
    redisFree(monitor);
    sequence_end();
}

/* The rest of that section is of no interest to anybody here. */
TEST(info_says_who_is_the_master)
{
    struct line line = {0};
    sequence_begin(1, false);
    line_words(&line, "INFO replication");
    for (int i = 0; i < 2; i++) {
        static const char *const roles[] = {"# Replication\r\nrole:master\r\n",
                                            "# Replication\r\nrole:slave\r\n"};
        struct model_reply out = {0};
        redisReply *real = ask_real(both.client, &line);
        ask_model(&both.model_client, &line, &out);
        assert_true(begins_with(real->str, roles[i]));
        assert_true(begins_with(strchr(out.bytes, '\n') + 1, roles[i]));
        freeReplyObject(real);
        free(out.bytes);
        flip_role();
    }
    sequence_end();
}

/* ------------------------------------------------------------------- compare, and set or delete */

static bool real_knows(const char *command)
{
    redisReply *reply = server_command(&both.server, command);
    bool known = reply->type != REDIS_REPLY_ERROR;
    freeReplyObject(reply);
    return known;
}

/* The model gets the commands that this server has. For the others, the errors are compared. */
TEST(conditional_commands_answer_as_on_this_server)
{
    static const char *const before[] = {"DEL k", "SET k a PX 900000", "SET k b", "ZADD k 1 a"};
    static const char *const commands[] = {"SET k a IFEQ a PX 500000", "SET k a IFEQ",
                                           "DELIFEQ k a", "DELEX k IFEQ a"};
    sequence_begin(1, false);
    struct model_switches *switches = model_switches(both.model);
    switches->has_set_ifeq = real_knows("SET k a IFEQ a");
    switches->has_delifeq = real_knows("DELIFEQ k a");
    switches->has_delex = real_knows("DELEX k IFEQ a");
    print_message("SET IFEQ: %d, DELIFEQ: %d, DELEX: %d\n", switches->has_set_ifeq,
                  switches->has_delifeq, switches->has_delex);
    for (size_t i = 0; i < COUNT(before) * COUNT(commands); i++) {
        const char *steps[] = {before[i % COUNT(before)], commands[i / COUNT(before)], "GET k",
                               "PTTL k", "DEL k"};
        for (size_t j = 0; j < COUNT(steps); j++) {
            struct line line = {0};
            line_words(&line, steps[j]);
            ask_both(&line, ALL_OF_IT);
        }
    }
    sequence_end();
}
