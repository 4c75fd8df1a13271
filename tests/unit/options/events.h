/* Events and statistics. */

typedef struct diary {
    char text[512];   /* a letter for each event */
    const char *wrong;
} diary;

static void note_event(const dlock_event *event, void *user)
{
    static const char letters[] = "?CDWANrRLM";
    diary *in = (diary *)user;
    size_t length = strlen(in->text);
    bool link = event->kind <= DLOCK_EVENT_DISCONNECTED;
    if (event->kind < 1 || event->kind > 9 || length + 1 == sizeof in->text) {
        in->wrong = "kind";
        return;
    }
    in->text[length] = letters[event->kind];
    if (event->kind <= DLOCK_EVENT_DISCONNECTED && event->inbox) {
        in->text[length] = (char)(letters[event->kind] + 'a' - 'A');
    }
    if ((event->key == NULL) != link || (!link && event->key_length != 3) ||
        (!link && memcmp(event->key, "key", 3) != 0)) {
        in->wrong = "key";
    }
    if (event->text == NULL || (event->code == DLOCK_OK) != (event->text[0] == 0)) {
        in->wrong = "text";
    }
    if (event->elapsed_ms < 0 || event->node < -1 || event->node > 0) {
        in->wrong = "elapsed_ms or node";
    }
    if (event->kind == DLOCK_EVENT_ACQUIRED && event->fence != FENCE) {
        in->wrong = "fence";
    }
}

TEST(every_transition_is_told_once_and_to_the_configs_user)
{
    diary diary = {.wrong = NULL};
    dlock_config config = {.on_event = note_event, .user = &diary};
    dlock_factory *factory = open_in_world(URL, &config);
    dlock_options options = {.expiry_ms = 9000, .auto_renew = true};
    dlock_lock lock = DLOCK_INIT;
    assert_string_equal(diary.text, "");
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    assert_string_equal(diary.text, "CA");
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
    assert_string_equal(diary.text, "CArR");
    earth.granted_after = INT_MAX;
    assert_no(dlock_acquire(factory, &lock, "key", NULL), &lock, DLOCK_BUSY);
    assert_string_equal(diary.text, "CArRN");
    options.wait_ms = 40000;
    earth.granted_after = earth.asks + 2;
    acquire_in_loop(factory, &lock, &options);   /* told that it waits, once */
    assert_string_equal(diary.text, "CArRNcWA");
    earth.extends = 0;
    TURN_UNTIL(factory, earth.extends >= 2)
    earth.extend_says = ":0\r\n";
    TURN_UNTIL(factory, earth.extends >= 3)
    turn(factory);
    assert_string_equal(diary.text, "CArRNcWArrL");
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_string_equal(diary.text, "CArRNcWArrL");
    close_world(factory);
    assert_string_equal(diary.text, "CArRNcWArrLDd");
    if (diary.wrong != NULL) {
        fail_msg("an event's %s is wrong", diary.wrong);
    }
}

TEST(what_was_counted_can_be_asked_for)
{
    dlock_factory *factory = open_in_world(URL, NULL);
    dlock_options options = {.wait_ms = DLOCK_FOREVER};
    dlock_lock lock = DLOCK_INIT;
    dlock_lock waits = DLOCK_INIT;
    struct told told = {.count = 0};
    dlock_stats stats;
    assert_yes(dlock_acquire(factory, &lock, "key", NULL), &lock);
    earth.granted_after = INT_MAX;
    assert_yes(dlock_acquire_start(factory, &waits, "other", &options, tell, &told), &waits);
    loop_process(factory);
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.acquired, 1);
    assert_int_equal(stats.held, 1);
    assert_int_equal(stats.pending, 1);
    assert_int_equal(stats.not_acquired, 0);
    assert_int_equal(stats.released, 0);
    assert_true(stats.connects >= 1 && stats.commands >= 2);
    dlock_cancel(&waits);
    TURN_UNTIL(factory, told.count >= 1)
    assert_int_equal(told.code, DLOCK_CANCELLED);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_yes(dlock_release(&lock), &lock);
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.not_acquired, 1);
    assert_int_equal(stats.released, 1);
    assert_int_equal(stats.renewed, 1);
    assert_int_equal(stats.lost, 0);   /* a call on nothing loses nothing */
    assert_int_equal(stats.held, 0);
    assert_int_equal(stats.pending, 0);
    assert_int_equal(stats.handed_over, 0);
    close_world(factory);
}
