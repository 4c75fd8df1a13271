/* The steps of a sequence that change subscriptions, settings and the time. */

static void step_inbox(void)
{
    static const char *const words[] = {"SUBSCRIBE I",
                                        "SUBSCRIBE I",
                                        "UNSUBSCRIBE I",
                                        "UNSUBSCRIBE I",
                                        "SUBSCRIBE other I",
                                        "UNSUBSCRIBE other",
                                        "SUBSCRIBE",
                                        "PING",
                                        "PING x",
                                        "GET K",
                                        "UNSUBSCRIBE nothing",
                                        "CLIENT SETNAME me"};
    int inbox = pick(INBOXES);
    const char *at = words[one_in(2) ? 0 : pick(12)];
    struct line line = {0};
    char owner[64];
    owner_name(inbox, owner);
    while (*at != 0) {
        size_t length = strcspn(at, " ");
        if (length == 1 && *at == 'I') {
            line_add(&line, "dlock:%.16s", owner + 4);
        } else {
            line_add(&line, "%.*s", (int)length, at);
        }
        at += length + (at[length] == ' ');
    }
    ask_inbox(inbox, &line);
}

static void flip(bool *model_switch, const char *off, const char *on)
{
    *model_switch = !*model_switch;
    do_real(*model_switch ? on : off);
    if (both.tells) {
        print_message("%3d %s\n", both.step, *model_switch ? on : off);
    }
}

static void flip_role(void)
{
    char follow[48];
    (void)snprintf(follow, sizeof follow, "REPLICAOF 127.0.0.1 %d", closed_port());
    flip(&model_switches(both.model)->read_only, "REPLICAOF NO ONE", follow);
}

static void step_switch(void)
{
    struct model_switches *switches = model_switches(both.model);
    switch (pick(8)) {
    case 7:
        flip_role();
        break;
    case 0:
        flip(&switches->no_publish, "ACL SETUSER default +publish", "ACL SETUSER default -publish");
        break;
    case 1:
        flip(&switches->no_pubsub, "ACL SETUSER default +pubsub", "ACL SETUSER default -pubsub");
        break;
    case 2:
        flip(&switches->no_subscribe, "ACL SETUSER default +subscribe",
             "ACL SETUSER default -subscribe");
        break;
    case 3:
        flip(&switches->no_scripts, "ACL SETUSER default +eval +evalsha",
             "ACL SETUSER default -eval -evalsha");
        break;
    case 4:
        do_both("SCRIPT FLUSH");
        break;
    default:
        flip(&switches->out_of_memory, "CONFIG SET maxmemory 0", "CONFIG SET maxmemory 1");
        break;
    }
}

/* Would a key have so little left after that span that the real one might not outlive it? */
static bool is_close(int64_t span_us)
{
    int64_t later = (both.clock_us + span_us) / 1000;
    for (struct model_key *key = model_key_next(both.model, NULL, both.clock_us); key != NULL;
         key = model_key_next(both.model, key, both.clock_us)) {
        if (key->ends != MODEL_NEVER && key->ends >= later && key->ends - later <= SAFE_MS) {
            return true;
        }
        for (size_t i = 0; i < key->count; i++) {   /* a sharer's lease may become the key's */
            double left = -key->members[i].score / 1000 - (double)later;
            if (left >= -1 && left <= SAFE_MS) {
                return true;
            }
        }
    }
    return false;
}

/* Time passes: what is over goes, everything else has less left. */
static void step_pass(void)
{
    int64_t span = 1000 * (int64_t)(1 + pick(one_in(3) ? 200000 : 9000)) + pick(1000);
    int count = 0;
    struct model_key *next = NULL;
    compare_contents();
    while (is_close(span)) {
        span += 1000 * (SAFE_MS + 1);
    }
    if (both.tells) {
        print_message("%3d %lld us pass\n", both.step, (long long)span);
    }
    do_real("CONFIG SET replica-read-only no");   /* we may, whatever it is now */
    for (struct model_key *key = model_key_next(both.model, NULL, both.clock_us); key != NULL;
         key = next) {
        int64_t left = key->ends - (both.clock_us + span) / 1000;
        next = model_key_next(both.model, key, both.clock_us);
        if (key->ends == MODEL_NEVER) {
            continue;
        }
        assert_int_equal(redisAppendCommand(both.admin, "SELECT %d", key->database), REDIS_OK);
        assert_int_equal(left < 0
                             ? redisAppendCommand(both.admin, "DEL %b", key->key, key->key_length)
                             : redisAppendCommand(both.admin, "PEXPIRE %b %lld", key->key,
                                                  key->key_length, (long long)left),
                         REDIS_OK);
        count += 2;
    }
    while (count-- > 0) {
        freeReplyObject(read_real(both.admin));
    }
    do_real("CONFIG SET replica-read-only yes");
    both.clock_us += span;
}
