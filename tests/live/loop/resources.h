/* Many rounds, connections and waiters leave nothing behind. */

struct heap {
    atomic_llong bytes;
    atomic_int blocks;
};

static void *heap_alloc(size_t size, void *user)
{
    struct heap *heap = (struct heap *)user;
    size_t *block = (size_t *)malloc(size + 16);
    if (block == NULL) {
        return NULL;
    }
    block[0] = size;
    atomic_fetch_add(&heap->bytes, (long long)size);
    atomic_fetch_add(&heap->blocks, 1);
    return (char *)block + 16;
}

static void heap_free(void *memory, void *user)
{
    struct heap *heap = (struct heap *)user;
    if (memory != NULL) {
        size_t *block = (size_t *)(void *)((char *)memory - 16);
        atomic_fetch_sub(&heap->bytes, (long long)block[0]);
        atomic_fetch_sub(&heap->blocks, 1);
        free(block);
    }
}

static void round_of(struct live *live, int i, dlock_lock *lock)
{
    switch (i % 4) {
    case 0:
        assert_yes(loop_acquire(live->factory, lock, "k", &once), lock);
        assert_yes(loop_release(live->factory, lock), lock);
        return;
    case 1:
        assert_yes(loop_acquire(live->factory, lock, "k", &once), lock);
        assert_true(dlock_release_start(lock, NULL, NULL));
        return;
    default: {
        struct told told = {0};
        const char *key = i % 4 == 2 ? "k" : "busy";
        assert_true(dlock_acquire_start(live->factory, lock, key, &for_ever, tell, &told));
        for (int turns = (i / 4) % 4; turns > 0; turns--) {
            loop_process(live->factory);
        }
        dlock_cancel(lock);
        (void)loop_until(live->factory, &told.count, 1);
        if (told.answer) {      /* it had been granted, or even told, before */
            assert_yes(loop_release(live->factory, lock), lock);
        } else {
            assert_code(lock, DLOCK_CANCELLED);
        }
    }
    }
}

TEST(ten_thousand_rounds_leave_nothing_behind, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    struct heap heap = {0};
    dlock_config config = {.alloc = heap_alloc, .free = heap_free, .user = &heap};
    dlock_lock held = DLOCK_INIT;
    dlock_lock lock = DLOCK_INIT;
    assert_yes(dlock_acquire(other, &held, "busy", &(dlock_options){.expiry_ms = 3600000}), &held);
    live_reopen(live, live->server.url, &config);
    dlock_options waits = {.wait_ms = SHORT_MS};
    assert_no(loop_acquire(live->factory, &lock, "busy", &waits), &lock, DLOCK_TIMEOUT);
    for (int i = 0; i < 40; i++) {
        round_of(live, i, &lock);
    }
    loop_debts(live->factory);
    int open_now = descriptors();
    long long bytes = atomic_load(&heap.bytes);
    int blocks = atomic_load(&heap.blocks);
    int64_t connections = server_info(&live->server, "stats", "total_connections_received");
    for (int i = 0; i < 10000 / SLOWER; i++) {
        round_of(live, i, &lock);
    }
    assert_yes(dlock_extend(&held, 0), &held);
    loop_debts(live->factory);
    assert_int_equal(stats_of(live->factory).pending, 0);
    assert_int_equal(stats_of(live->factory).held, 0);
    assert_int_equal(descriptors(), open_now);
    assert_true(atomic_load(&heap.bytes) == bytes);
    assert_int_equal(atomic_load(&heap.blocks), blocks);
    assert_int_equal(server_info(&live->server, "stats", "total_connections_received"),
                     connections);
    server_soon(&live->server, "EXISTS k {k}:queue {busy}:queue", 0);
    assert_int_equal(server_integer(&live->server, "DBSIZE"), 3);
    int64_t heard = server_heard(&live->server);
    (void)loop_for(live->factory, 1500);    /* until no command has a time that could be over */
    assert_int_equal(loop_for(live->factory, 500), 0);
    assert_int_equal(server_heard(&live->server), heard);
    loop_close(live->factory);
    live->factory = NULL;
    assert_int_equal(atomic_load(&heap.blocks), 0);
    inboxes_wait(&live->server, 0);
    dlock_close(other);
    live_end(live);
}

static void ignore_event(const dlock_event *event, void *user)
{
    (void)event;
    (void)user;
}

struct heir_of_memory {
    dlock_factory *factory;
    struct heap *heap;
};

static int frugal_heir(void *argument)
{
    struct heir_of_memory *given = (struct heir_of_memory *)argument;
    loop_close(given->factory);
    child_check(atomic_load(&given->heap->blocks) == 0);
    child_check(atomic_load(&given->heap->bytes) == 0);
    return 0;
}

/* Connections that are up, a call under way, something owed, something not yet told. */
TEST(a_forked_child_gives_back_all_its_memory, LIVE)
{
    struct live *live = live_of(state);
    struct heap heap = {0};
    dlock_config config = {
        .alloc = heap_alloc, .free = heap_free, .on_event = ignore_event, .user = &heap};
    dlock_lock held = DLOCK_INIT;
    dlock_lock waiting = DLOCK_INIT;
    dlock_lock untold = DLOCK_INIT;
    struct told told = {0};
    live_reopen(live, live->server.url, &config);
    struct heir_of_memory given = {live->factory, &heap};
    server_do(&live->server, "SET k theirs");
    assert_yes(loop_acquire(live->factory, &held, "held", &once), &held);
    assert_true(dlock_acquire_start(live->factory, &waiting, "k", &for_ever, tell, &told));
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", 1);
    assert_int_equal(child_wait(child_start(frugal_heir, &given)), 0);
    assert_true(dlock_acquire_start(live->factory, &untold, "free", &once, tell, &told));
    assert_true(dlock_release_start(&held, NULL, NULL));    /* an event that waits for process */
    assert_int_equal(child_wait(child_start(frugal_heir, &given)), 0);
    (void)loop_until(live->factory, &told.count, 1);
    loop_close(live->factory);
    live->factory = NULL;
    assert_int_equal(atomic_load(&told.count), 2);
    assert_int_equal(atomic_load(&heap.blocks), 0);
    live_end(live);
}

TEST(connecting_again_and_again_leaves_no_memory, LIVE)
{
    struct live *live = live_of(state);
    struct heap heap = {0};
    dlock_config config = {.alloc = heap_alloc, .free = heap_free, .user = &heap};
    int open_now = descriptors() - 2;   /* without the sockets that the factory may have */
    for (int i = 0; i < 60; i++) {
        struct told told = {0};
        dlock_lock lock = DLOCK_INIT;
        live_reopen(live, live->server.url, &config);
        server_do(&live->server, "SET k theirs PX 60000");
        assert_true(dlock_acquire_start(live->factory, &lock, "k", &for_ever, tell, &told));
        for (int turns = i % 10; turns > 0; turns--) {
            (void)loop_turn(live->factory, 50);
        }
        if (i % 3 == 1) {
            server_do(&live->server, "CLIENT KILL TYPE normal SKIPME yes");
            server_do(&live->server, "CLIENT KILL TYPE pubsub");
            (void)loop_for(live->factory, 20);
        }
        loop_close(live->factory);
        live->factory = NULL;
        assert_int_equal(atomic_load(&told.count), 1);
        assert_int_equal(told.code, DLOCK_CANCELLED);
        assert_int_equal(atomic_load(&heap.blocks), 0);
    }
    assert_true(descriptors() <= open_now + 2);
    server_soon(&live->server, "EXISTS {k}:queue", 0);
    live_end(live);
}

static struct line {
    dlock_factory *factory;
    atomic_int served;
    int wrong;                  /* not in order, or not held */
    int next;
} line;

static dlock_lock line_locks[1000];

static void line_done(dlock_lock *lock, bool answer, void *user)
{
    (void)user;
    line.wrong += !answer || lock != &line_locks[line.next] || !dlock_is_acquired(lock) ? 1 : 0;
    line.next++;
    atomic_fetch_add(&line.served, 1);
    line.wrong += dlock_release_start(lock, NULL, NULL) ? 0 : 1;
}

TEST(a_thousand_that_wait_in_one_thread_are_served_in_order, LIVE)
{
    enum { COUNT = 1000 };
    struct live *live = live_of(state);
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock held = DLOCK_INIT;
    dlock_options patient = {.wait_ms = DLOCK_FOREVER, .expiry_ms = 60000};
    /* The loop does not turn while the calls start, and the first connection must outlast that. */
    dlock_config config = {.connect_timeout_ms = 30000, .command_timeout_ms = 30000};
    live_reopen(live, live->server.url, &config);
    memset(line_locks, 0, sizeof line_locks);
    memset(&line, 0, sizeof line);
    line.factory = live->factory;
    assert_yes(dlock_acquire(other, &held, "k", &patient), &held);
    int64_t connections = server_info(&live->server, "stats", "total_connections_received");
    int64_t start = now_ms();
    for (int i = 0; i < COUNT; i++) {
        assert_true(
            dlock_acquire_start(live->factory, &line_locks[i], "k", &patient, line_done, NULL));
    }
    loop_soon(live->factory, &live->server, "ZCARD {k}:queue", COUNT);
    assert_int_equal(stats_of(live->factory).pending, COUNT);
    assert_in_range(loop_for(live->factory, 500), 0, 20);
    int64_t scripts = server_scripts(&live->server);
    assert_yes(dlock_release(&held), &held);
    (void)loop_until(live->factory, &line.served, COUNT);
    assert_int_equal(line.wrong, 0);
    loop_soon(live->factory, &live->server, "EXISTS k {k}:queue", 0);
    loop_debts(live->factory);
    int64_t spent = server_scripts(&live->server) - scripts;
    /* A waiter sends one more command for each of its periodic checks. */
    assert_in_range(spent, COUNT + 1, COUNT * 3 / 2 + (now_ms() - start) / DLOCKI_LOOK_MS * COUNT);
    assert_int_equal(server_info(&live->server, "stats", "total_connections_received"),
                     connections + 2);
    assert_int_equal(stats_of(live->factory).handed_over, COUNT);
    dlock_close(other);
    live_end(live);
}
