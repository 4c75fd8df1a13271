/* Runs random sequences of steps on both servers. */

/* New connections and a new model, as after a test that failed in the middle. */
static void begin_anew(void)
{
    for (int i = 0; i < INBOXES; i++) {
        if (both.inboxes[i] != NULL) {
            redisFree(both.inboxes[i]);
        }
        both.inboxes[i] = server_connect(&both.server);
        both.streams[i].length = 0;
    }
    if (both.client != NULL) {
        redisFree(both.client);
        redisFree(both.admin);
    }
    both.client = server_connect(&both.server);
    both.admin = server_connect(&both.server);
    freeReplyObject(redisCommand(both.admin, "AUTH admin secret"));
    do_real("ACL SETUSER default +@all allchannels");
    do_real("CONFIG SET maxmemory 0");
    do_real("REPLICAOF NO ONE");
    model_close(both.model);
    memset(both.model_inboxes, 0, sizeof both.model_inboxes);
    memset(&both.model_client, 0, sizeof both.model_client);
    memset(&both.model_admin, 0, sizeof both.model_admin);
    both.model = model_open(both.lua, keep_message, NULL);
    do_both("SCRIPT FLUSH");
    both.torn = false;
}

/* A break asks whether its server has started in the last minute. That must not change midway. */
static bool stays_young(void)
{
    while (true) {
        int64_t age_ms = 1000 * server_info(&both.server, "server", "uptime_in_seconds");
        if (age_ms < DLOCKI_YOUNG_MS - 10000 || age_ms > DLOCKI_YOUNG_MS + 1000) {
            return age_ms < DLOCKI_YOUNG_MS;
        }
        pause_ms(100);
    }
}

static void sequence_begin(uint64_t seed, bool own_clock)
{
    if (both.torn || seed % 64 == 0) {
        begin_anew();
    }
    both.is_young = stays_young();
    both.torn = true;
    both.seed = seed;
    both.random = seed;
    both.own_clock = own_clock;
    both.step = 0;
    both.clock_us = own_clock ? server_time(&both.server) : START_US + (int64_t)(seed % 1000);
    both.began = now_ms();
    do_both("FLUSHALL");
}

/* Those who wait can be told as a rule. */
static void inboxes_begin(void)
{
    for (int i = 0; i < INBOXES; i++) {
        struct line line = {0};
        char owner[64];
        owner_name(i, owner);
        line_add(&line, "SUBSCRIBE");
        line_add(&line, "dlock:%.16s", owner + 4);
        if (!one_in(4)) {
            ask_inbox(i, &line);
        }
    }
}

static void sequence_end(void)
{
    struct line database = {0};
    compare_contents();
    memset(model_switches(both.model), 0, sizeof *model_switches(both.model));
    do_real("ACL SETUSER default +@all allchannels");
    do_real("CONFIG SET maxmemory 0");
    do_real("REPLICAOF NO ONE");
    for (int i = 0; i < INBOXES; i++) {
        struct line line = {0};
        line_add(&line, "UNSUBSCRIBE");
        while (both.model_inboxes[i].channel_count >
               1) { /* in which order is the server's choice */
            struct line other = {0};
            line_words(&other, "UNSUBSCRIBE other");
            ask_inbox(i, &other);
        }
        ask_inbox(i, &line);
    }
    compare_inboxes();
    line_words(&database, "SELECT 0");
    ask_both(&database, NO_LEASE);
    both.torn = false;
}

static void step(void)
{
    int what = pick(100);
    int lock = one_in(3) ? pick(LOCKS) : 0;
    if (both.own_clock) {
        both.clock_us = server_time(&both.server);
    }
    if (what < 22 && !both.own_clock && both.seed % 2 == 0) {
        step_share(lock);
    } else if (what < 32) {
        step_acquire(lock);
    } else if (what < 48) {
        step_release(lock);
    } else if (what < 54) {
        step_extend(lock);
    } else if (what < 60) {
        step_look(lock);
    } else if (what < 74) {
        step_plain(lock);
    } else if (what < 80) {
        step_odd(lock);
    } else if (what < 83) {
        step_lease(lock);
    } else if (what < 92) {
        step_inbox();
    } else if (what < 94) {
        step_switch();
    } else if (what < 95) {
        struct line line = {0};
        line_words(&line, one_in(2) ? "SELECT 1" : "SELECT 0");
        ask_both(&line, NO_LEASE);
    } else if (!both.own_clock) {
        step_pass();
    }
}

/* A machine that stood still in the middle of a sequence has let leases run out: once more. */
static void run_sequence(uint64_t seed, bool own_clock)
{
    for (int i = 0; i < TRIES; i++) {
        sequence_begin(seed, own_clock);
        inboxes_begin();
        for (both.step = 1; both.step <= STEPS; both.step++) {
            step();
            if (now_ms() - both.began >= SAFE_MS) {
                break;
            }
        }
        sequence_end();
        both.steps += both.step;
        if (now_ms() - both.began < SAFE_MS) {
            return;
        }
    }
    fail_msg("the machine is too slow to compare anything");
}

static void run_sequences(bool own_clock)
{
    const char *one = getenv("DLOCK_SEED");
    const char *many = getenv("DLOCK_SEEDS");
    uint64_t count = many != NULL && *many != '\0' ? strtoull(many, NULL, 10) : SEQUENCES;
    both.steps = 0;
    both.messages = 0;
    both.locks = 0;
    both.tells = one != NULL;
    if (one != NULL) {
        run_sequence(strtoull(one, NULL, 10), own_clock);
        return;
    }
    count = count / (own_clock ? 4 * SLOWER : SLOWER) + 1;
    for (uint64_t seed = 1; seed <= count; seed++) {
        run_sequence(seed, own_clock);
    }
    print_message("%llu sequences: %ld steps, %ld locks granted, %ld messages\n",
                  (unsigned long long)count, both.steps, both.locks, both.messages);
    /* Sequences in which nothing happens prove nothing. */
    assert_true(count < 100 || (both.locks > (long)count && both.messages > (long)count / 2));
}

TEST(it_answers_and_keeps_and_tells_what_a_server_does)
{
    run_sequences(false);
}

TEST(it_does_so_with_the_clock_of_the_server)
{
    run_sequences(true);
}
