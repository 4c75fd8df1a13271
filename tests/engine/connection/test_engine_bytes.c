/* Whole calls on a scripted server: replies that are cut or too many, connections that end, hang
 * or never come. */
#include "tests/harness/scripted/scripted.h"

static const dlock_options no_wait = {.expiry_ms = 10000};

static void one_round(struct world *world, dlock_factory *factory, int kind)
{
    dlock_lock lock = DLOCK_INIT;
    dlock_options options = {.expiry_ms = 10000, .no_fence = kind == DLOCKI_COMMAND_SET};
    assert_yes(dlock_acquire(factory, &lock, "k", &options), &lock);
    assert_yes(dlock_extend(&lock, 20000), &lock);
    assert_true(dlock_remaining_ms(&lock) > 15000);
    assert_yes(dlock_release(&lock), &lock);
    world_hold(world, "k", 400);
    assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, DLOCK_BUSY);
    world_delete(world, "k");
}

TEST(a_reply_may_be_cut_at_every_byte)
{
    static const int kinds[] = {DLOCKI_COMMAND_AUTH,  DLOCKI_COMMAND_SELECT, DLOCKI_COMMAND_SETNAME,
                                DLOCKI_COMMAND_ASK,   DLOCKI_COMMAND_SET,    DLOCKI_COMMAND_RELEASE,
                                DLOCKI_COMMAND_EXTEND};
    static const dlock_config config = {.client_name = "me", .password = "secret"};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        for (size_t cut = 0; cut < 64; cut++) {
            struct world *world = world_begin();
            dlock_factory *factory;
            struct fault *fault;
            world->url = "redis://model/1";
            world->database = 1;
            world->password = "secret";
            factory = world_open(world, &config);
            fault = world_fault(world, cut == 0 ? FAULT_DRIP : FAULT_PIECES, kinds[i]);
            fault->times = 0;
            fault->bytes = cut;
            fault->delay_ms = cut == 0 ? 1 : 20;
            world_fault(world, FAULT_DROP_REPLY, DLOCKI_COMMAND_PING);
            one_round(world, factory, kinds[i]);
            assert_int_equal(world->connects, 1);
            world_close_clean(world, factory);
        }
    }
}

TEST(send_may_take_one_byte_at_a_time)
{
    static const dlock_config config = {.client_name = "me", .password = "secret"};
    struct world *world = world_begin();
    dlock_factory *factory;
    world->url = "redis://model/1";
    world->database = 1;
    world->password = "secret";
    world->one_byte = true;
    memset(world->loaded, 0, sizeof world->loaded);
    factory = world_open(world, &config);
    one_round(world, factory, DLOCKI_COMMAND_ASK);
    assert_int_equal(world->connects, 1);
    assert_int_equal(world->wholes, 3);
    world_close_clean(world, factory);
}

TEST(a_peer_that_never_reads_is_unreachable_in_time)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world->send_room = 17;
    assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(world->now - WORLD_START, 1000);
    world->send_room = -1;
    works_again(factory, "k");
    world_close_clean(world, factory);
}

TEST(a_dripping_server_cannot_stretch_the_bound)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world_fault(world, FAULT_DRIP, DLOCKI_COMMAND_ASK)->delay_ms = 100;
    assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(world->now - WORLD_START, 1000);
    assert_int_equal(world_key_count(world), 0);
    world_close_clean(world, factory);
}

TEST(a_reply_to_a_command_given_up_is_never_read)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_ASK)->delay_ms = 1500;
    assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
    world_sleep(world, 1000);
    assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
    assert_string_equal(dlock_owner(&lock), world_holder(world, "k"));
    assert_int_equal(world->socket_number, 2);
    world_close_clean(world, factory);
}

TEST(a_reply_too_many_is_protocol)
{
    static const char *const texts[] = {
        "+OK\r\n", ":1\r\n", "*4\r\n:1\r\n:5\r\n:7\r\n:9\r\n", "$3\r\nabc\r\n", "-ERR what\r\n",
        "+",       "\r\n"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        works_again(factory, "k");   /* so no further command follows the ask */
        world_fault(world, FAULT_MORE, DLOCKI_COMMAND_ASK)->text = texts[i];
        assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_PROTOCOL);
        works_again(factory, "k");
        assert_int_equal(world_nth(world, DLOCKI_COMMAND_RELEASE, 1)->result, 1);
        world_fault(world, FAULT_MORE, DLOCKI_COMMAND_EXTEND)->text = texts[i];
        assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
        assert_no(dlock_extend(&lock, 0), &lock, DLOCK_PROTOCOL);
        world_fault(world, FAULT_MORE, DLOCKI_COMMAND_RELEASE)->text = texts[i];
        assert_no(dlock_release(&lock), &lock, DLOCK_PROTOCOL);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

/* The surplus passes for the reply to the count of the replicas, which follows a first ask. */
TEST(a_reply_too_many_after_the_first_grant_ends_the_connection)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world_fault(world, FAULT_MORE, DLOCKI_COMMAND_ASK)->text = "+OK\r\n";
    assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
    assert_string_equal(dlock_owner(&lock), world_holder(world, "k"));
    assert_int_equal(world->open_sockets, 0);
    assert_yes(dlock_release(&lock), &lock);
    world_close_clean(world, factory);
}

TEST(a_reply_too_few_is_protocol_or_unreachable_and_undone)
{
    static const int kinds[] = {DLOCKI_COMMAND_AUTH, DLOCKI_COMMAND_SELECT, DLOCKI_COMMAND_SETNAME};
    static const dlock_config config = {.client_name = "me", .password = "secret"};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct world *world = world_begin();
        dlock_factory *factory;
        dlock_lock lock = DLOCK_INIT;
        world->url = "redis://model/1";
        world->database = 1;
        world->password = "secret";
        factory = world_open(world, &config);
        world_fault(world, FAULT_DROP_REPLY, kinds[i]);
        assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_PROTOCOL);
        works_again(factory, "k");
        assert_int_equal(world_nth(world, DLOCKI_COMMAND_RELEASE, 0)->result, 1);
        world_close_clean(world, factory);
    }
}

TEST(a_silent_server_is_unreachable_exactly_in_time)
{
    static const int32_t timeouts[] = {1, 10, 200, 0, 5000};
    for (size_t i = 0; i < sizeof timeouts / sizeof *timeouts; i++) {
        struct world *world = world_begin();
        dlock_config config = {.command_timeout_ms = timeouts[i]};
        dlock_factory *factory = world_open(world, &config);
        dlock_lock lock = DLOCK_INIT;
        int32_t bound = timeouts[i] != 0 ? timeouts[i] : DLOCK_DEFAULT_COMMAND_TIMEOUT_MS;
        world_fault(world, FAULT_DROP_REQUEST, ANY_COMMAND)->times = 0;
        assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
        assert_int_equal(world->now - WORLD_START, bound);
        assert_int_equal(dlock_why(&lock)->os_errno, ETIMEDOUT);
        assert_int_equal(dlock_why(&lock)->node, 0);
        world_close_clean(world, factory);
    }
}

/* Unknown shows in what "later" to the second ask leads to: an undo, or none. */
TEST(an_end_is_unknown_only_if_a_byte_of_the_command_left)
{
    static const dlock_config config = {.client_name = "me", .password = "secret"};
    for (int left = 0; left < 2; left++) {
        for (int kind = DLOCKI_COMMAND_AUTH; kind <= DLOCKI_COMMAND_SETNAME; kind++) {
            struct world *world = world_begin();
            dlock_factory *factory;
            dlock_lock lock = DLOCK_INIT;
            world->url = "redis://model/1";
            world->database = 1;
            world->password = "secret";
            /* Byte by byte, the end comes before the ask's first one is sent. */
            world->one_byte = left == 0;
            factory = world_open(world, &config);
            world_fault(world, FAULT_CLOSE_BEFORE, kind)->bytes = (size_t)kind % 2;
            world_answer(world, DLOCKI_COMMAND_ASK, "-LOADING x\r\n");
            assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
            works_again(factory, "other");
            assert_int_equal(world_seen(world, DLOCKI_COMMAND_RELEASE), left != 0 ? 2 : 1);
            world_close_clean(world, factory);
        }
    }
}

/* Obeyed twice, it would take the lock from the next holder. */
TEST(a_break_is_sent_again_only_if_nothing_of_it_has_left)
{
    static const dlock_config config = {.password = "secret"};
    for (int left = 0; left < 2; left++) {
        struct world *world = world_begin();
        dlock_factory *factory;
        dlock_error why;
        world->password = "secret";
        world->one_byte = left == 0;
        factory = world_open(world, &config);
        model_set(world, world->database, "k", 1, "dl1-0123456789abcdef0123456789abcdef", 10000);
        if (left != 0) {
            world_fault(world, FAULT_CLOSE_AFTER, DLOCKI_COMMAND_BREAK);
        } else {
            world_fault(world, FAULT_CLOSE_BEFORE, DLOCKI_COMMAND_AUTH);
        }
        assert_int_equal(dlock_break(factory, "k", 0, &why), left == 0);
        assert_int_equal(why.code, left == 0 ? DLOCK_OK : DLOCK_UNREACHABLE);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_BREAK), 1);
        assert_string_equal(world_holder(world, "k"), "");
        world_close_clean(world, factory);
    }
}

/* Where scripts are forbidden nothing can be given back: a connection proves them first. */
TEST(a_plain_set_is_only_sent_where_a_script_was_seen_to_work)
{
    static const dlock_options plain = {.expiry_ms = 10000, .no_fence = true};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    for (int i = 1; i <= 2; i++) {
        assert_yes(dlock_acquire(factory, &lock, "k", &plain), &lock);
        assert_int_equal(dlock_fence(&lock), 0);
        assert_yes(dlock_release(&lock), &lock);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), i);
        assert_yes(dlock_acquire(factory, &lock, "k", &plain), &lock);
        assert_yes(dlock_release(&lock), &lock);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_SET), i);
        server_restarts(world);
        world_load_scripts(world);
        world_sleep(world, 10);
    }
    world_close_clean(world, factory);
}

TEST(an_end_in_the_middle_of_a_reply_is_asked_again)
{
    for (size_t cut = 0; cut < 18; cut++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        world_fault(world, FAULT_CUT_REPLY, DLOCKI_COMMAND_ASK)->bytes = cut;
        world_fault(world, FAULT_CUT_REPLY, DLOCKI_COMMAND_EXTEND)->bytes = cut % 4;
        assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
        world_fault(world, FAULT_CUT_REPLY, DLOCKI_COMMAND_RELEASE)->bytes = cut % 4;
        assert_yes(dlock_extend(&lock, 0), &lock);
        assert_yes(dlock_release(&lock), &lock);
        assert_int_equal(world_key_count(world), 0);
        world_close_clean(world, factory);
    }
}

TEST(a_server_that_cannot_be_connected_to_is_unreachable)
{
    static const struct {
        struct fake_address address;
        int32_t timeout;
        int64_t took;
        int os_errno;
    } cases[] = {
        {{.now_errno = ECONNREFUSED}, 0, 0, ECONNREFUSED},
        {{.now_errno = ENETUNREACH}, 0, 0, ENETUNREACH},
        {{.later_errno = ECONNREFUSED}, 0, 0, ECONNREFUSED},
        {{.later_errno = EHOSTUNREACH, .delay_ms = 30}, 0, 30, EHOSTUNREACH},
        {{.delay_ms = DLOCKI_NEVER}, 0, 1500, ETIMEDOUT},
        {{.delay_ms = DLOCKI_NEVER}, 123, 123, ETIMEDOUT},
        {{.delay_ms = 2000}, 0, 1500, ETIMEDOUT},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct world *world = world_begin();
        dlock_config config = {.connect_timeout_ms = cases[i].timeout};
        dlock_factory *factory = world_open(world, &config);
        dlock_lock lock = DLOCK_INIT;
        world->addresses[0] = cases[i].address;
        assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_UNREACHABLE);
        assert_int_equal(world->now - WORLD_START, cases[i].took);
        assert_int_equal(dlock_why(&lock)->os_errno, cases[i].os_errno);
        assert_int_equal(world->open_sockets, 0);
        assert_int_equal(world->connects, 1);
        memset(&world->addresses[0], 0, sizeof world->addresses[0]);
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

TEST(pauses_grow_while_connects_fail)
{
    static const dlock_options options = {.retry_count = 30};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    int64_t late = 0;
    world->down = true;
    assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(world->connects, 31);
    for (int i = 1; i < 31; i++) {
        int64_t pause = world->connected_at[i] - world->connected_at[i - 1];
        int64_t most = dlocki_least(DLOCKI_DIAL_MS << (i < 4 ? i - 1 : 3), DLOCKI_PAUSE_MAX_MS);
        assert_in_range(pause, most / 4 * 3, dlocki_least(most / 4 * 5, DLOCKI_PAUSE_MAX_MS));
        late += i > 4 ? pause : 0;
    }
    assert_in_range(late / 26, 800, 990); /* spread, not all the same */
    /* Once it had worked, the first reconnect is immediate, and pauses are short again. */
    world->down = false;
    works_again(factory, "k");
    world_at(world, 0, server_dies);
    world_sleep(world, 20);
    late = world->now;
    assert_no(dlock_acquire(factory, &lock, "k", &(dlock_options){.retry_count = 1}), &lock,
              DLOCK_UNREACHABLE);
    assert_true(world->now - late <= 250);
    world_close_clean(world, factory);
}

/* struct fake_address: what becomes of one that is connected to. */
#define REFUSES {.now_errno = ECONNREFUSED}
#define SILENT {.delay_ms = DLOCKI_NEVER}
#define LATE {.later_errno = ECONNREFUSED, .delay_ms = 40}
#define WELL {.now_errno = 0}

TEST(the_next_address_is_tried_within_the_same_bound)
{
    static const struct {
        int count;
        struct fake_address addresses[3];
        bool answer;
        int64_t took;
    } cases[] = {
        {2, {REFUSES, WELL, WELL}, true, 0},        {2, {LATE, WELL, WELL}, true, 40},
        {2, {SILENT, WELL, WELL}, true, 750},       {3, {SILENT, SILENT, WELL}, true, 1000},
        {3, {REFUSES, LATE, WELL}, true, 40},       {2, {REFUSES, SILENT, WELL}, false, 1500},
        {3, {SILENT, SILENT, SILENT}, false, 1500}, {2, {REFUSES, REFUSES, WELL}, false, 0},
        {0, {WELL, WELL, WELL}, false, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        world->address_count = cases[i].count;
        memcpy(world->addresses, cases[i].addresses, sizeof cases[i].addresses);
        assert_int_equal(dlock_acquire(factory, &lock, "k", &no_wait), cases[i].answer);
        assert_code(&lock, cases[i].answer ? DLOCK_OK : DLOCK_UNREACHABLE);
        assert_in_range(world->now - WORLD_START, cases[i].took, cases[i].took + 1);
        world_close(world, factory);
    }
}

static void has_room_again(struct world *world)
{
    world->addresses[0].now_errno = 0;
}

/* A unix socket whose backlog is full refuses at once, where TCP would keep trying: so do we. */
TEST(a_full_backlog_is_waited_for_within_the_same_bound)
{
    static const dlock_options waits = {.expiry_ms = 10000, .wait_ms = 5000};
    for (int64_t full = 1; full < 1700; full += 70) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        world->addresses[0].now_errno = EAGAIN;
        world_at(world, full, has_room_again);
        assert_int_equal(dlock_acquire(factory, &lock, "k", &no_wait), full < 1500);
        assert_code(&lock, full < 1500 ? DLOCK_OK : DLOCK_UNREACHABLE);
        assert_in_range(world->now - WORLD_START, dlocki_least(full, 1500),
                        dlocki_least(full + 10, 1500));
        assert_true(world->most_spins < 10);
        world_sleep(world, dlocki_most(0, full - 1500));
        dlock_forget(&lock);
        world->addresses[0].now_errno = EAGAIN; /* the same for the inbox */
        world_at(world, 100, has_room_again);
        world_hold(world, "other", 300);
        assert_yes(dlock_acquire(factory, &lock, "other", &waits), &lock);
        world_close(world, factory);
    }
}

TEST(without_a_descriptor_it_is_unreachable_and_does_not_spin)
{
    static const dlock_options options = {.retry_count = 3, .retry_delay_ms = 100};
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    dlock_lock lock = DLOCK_INIT;
    world->no_descriptors = true;
    assert_no(dlock_acquire(factory, &lock, "k", &options), &lock, DLOCK_UNREACHABLE);
    assert_int_equal(dlock_why(&lock)->os_errno, EMFILE);
    assert_int_equal(world->connects, 4);
    assert_true(world->most_spins < 10);
    world->no_descriptors = false;
    works_again(factory, "k");
    world_close_clean(world, factory);
}

TEST(a_restart_between_two_calls_costs_no_attempt)
{
    for (int64_t quiet = 0; quiet < 40; quiet += 5) {
        for (int verb = 0; verb < 3; verb++) {
            struct world *world = world_begin();
            dlock_factory *factory = world_open(world, NULL);
            dlock_lock lock = DLOCK_INIT;
            works_again(factory, "other");
            if (verb > 0) {
                assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
            }
            server_restarts(world);
            world_sleep(world, quiet);
            if (verb == 0) {
                assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
            } else if (verb == 1) {
                assert_yes(dlock_extend(&lock, 0), &lock);
            }
            assert_yes(dlock_release(&lock), &lock);
            assert_int_equal(world->socket_number, 2);
            /* Read before it was written to: nothing was lost, so no barrier is needed. */
            assert_int_equal(world_seen(world, DLOCKI_COMMAND_PING), quiet < 10);
            world_close_clean(world, factory);
        }
    }
}

TEST(unasked_bytes_of_a_quiet_connection_replace_it)
{
    static const char *const texts[] = {"+OK\r\n",
                                        ":1\r\n",
                                        "+O",
                                        "*",
                                        "\r\n",
                                        "*4\r\n:1\r\n:5\r\n:60000\r\n:9\r\n",
                                        "*4\r\n:1\r\n:5\r\n:600"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        works_again(factory, "k");
        world_push(world, texts[i]);
        world_sleep(world, 10);
        assert_yes(dlock_acquire(factory, &lock, "k", &no_wait), &lock);
        assert_int_equal(world_nth(world, DLOCKI_COMMAND_ASK, 1)->socket, 2);
        assert_string_equal(world_holder(world, "k"), dlock_owner(&lock));
        assert_yes(dlock_release(&lock), &lock);
        world_close_clean(world, factory);
    }
}

TEST(a_busy_connection_is_not_read_before_it_is_written_to)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    int receives;
    works_again(factory, "k");
    receives = world->receives;
    works_again(factory, "k");
    assert_int_equal(world->receives - receives, 2);
    world_sleep(world, 10);
    receives = world->receives;
    works_again(factory, "k");
    assert_int_equal(world->receives - receives, 3);
    world_close_clean(world, factory);
}

/* Nothing new travels on a connection whose host vanished, and the call ends in time. */
TEST(a_reset_while_nothing_is_under_way_is_no_failure)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    works_again(factory, "k");
    socket_hang_up(world, &world->sockets[0], true);
    world_sleep(world, 50);
    works_again(factory, "k");
    assert_int_equal(world->socket_number, 2);
    world_close_clean(world, factory);
}

static dlock_factory *replaced;

/* on_wait: another thread replaces the connection that is being waited for. The new one may well
 * have the descriptor of the old one. */
static void replace_on_wait(struct world *world)
{
    int fd = replaced->node.link.fd;
    dlocki_factory_lock(replaced);
    dlocki_link_close(&replaced->node.link);
    dlocki_link_open(&replaced->node.link);
    dlocki_factory_unlock(replaced);
    assert_int_equal(replaced->node.link.fd, fd);
    world_push(world, "+OK\r\n");
    world->on_wait = NULL;
}

TEST(what_the_kernel_says_of_a_replaced_connection_is_not_believed)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    int receives;
    works_again(factory, "k");
    replaced = factory;
    receives = world->receives;
    world->on_wait = replace_on_wait;
    world->stepping = true;
    dlocki_factory_lock(factory);
    factory->waits.lead.call = NULL;
    dlocki_wait(factory, &factory->waits.lead, factory->waker, true);
    dlocki_factory_unlock(factory);
    world->stepping = false;
    assert_int_equal(world->ready, 1);
    assert_int_equal(factory->node.link.state, DLOCKI_LINK_CONNECTING);
    assert_int_equal(world->receives, receives);
    stream_clear(&world->sockets[factory->node.link.fd - WORLD_FD].down);
    works_again(factory, "k");
    world_close_clean(world, factory);
}

/* The kernel takes no bytes or not all of them, then comes a reply too many. It answers nothing. */
TEST(a_reply_that_comes_before_its_command_has_left_is_protocol)
{
    static const char grant[] = "*4\r\n:1\r\n:1700000000000001\r\n:10000\r\n:1700000000000000\r\n";
    for (long room = 0; room <= 40; room += 20) {
        struct world *world = world_begin();
        dlock_factory *factory = world_open(world, NULL);
        dlock_lock lock = DLOCK_INIT;
        int asks;
        works_again(factory, "k");
        asks = world_seen(world, DLOCKI_COMMAND_ASK);
        world->send_room = room;
        assert_true(call_acquire(factory, &lock, "k", &no_wait));
        world_push(world, grant);
        (void)call_step(world, factory);
        assert_false(dlock_is_acquired(&lock));
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), asks);
        world->send_room = -1;
        (void)call_finish(world, factory, &lock);
        if (dlock_is_acquired(&lock)) { /* asked again, on another connection */
            assert_string_equal(world_holder(world, "k"), dlock_owner(&lock));
            assert_yes(dlock_release(&lock), &lock);
        } else {
            assert_code(&lock, DLOCK_PROTOCOL);
        }
        works_again(factory, "k");
        world_close_clean(world, factory);
    }
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
