/* Nobody sleeps beside a free lock: whatever way of being woken fails, who was first in line when
 * it last asked has the lock within three seconds, those behind it a little later, and what that
 * costs is bounded. On a scripted server, but for the wake-ups of a real edge-triggered loop. */
#include "tests/harness/model/model.h"

/* The scripted world has one server. Here there may be a second one, to which some connections
 * lead: the master that was, or what a proxy takes for the server of messages. */
static void routed_execute(struct model *model, struct model_client *client, int argc,
                           const char *const *argv, const size_t *lengths, int64_t now_us,
                           struct model_reply *out);
static void routed_client_close(struct model *model, struct model_client *client);
#define model_execute routed_execute
#define model_client_close routed_client_close
#include "tests/engine/crowd.h"
#undef model_execute
#undef model_client_close

#include <sys/epoll.h>

/* Who has waited for three seconds is told one round trip later. */
enum { LATENCY = 3, AT_ONCE = 3 * LATENCY, SETTLED = 40 };
enum { A_LOOK = DLOCKI_LOOK_MS, SOON = A_LOOK + 500, A_PLACE = 20 };

static const dlock_options waits = {.expiry_ms = 3600000, .wait_ms = DLOCK_FOREVER};

/* ---------------------------------------------------------------------------- a second server */

static struct second_server {
    struct model *model;     /* NULL: there is none                          */
    unsigned up_to;          /* connections as old as this one lead there    */
    unsigned inboxes_up_to;  /* and those that subscribe, as old as this one */
    int scripts;             /* run for the library, on both servers         */
} second;

static struct model *server_of(struct model *model, const struct model_client *client)
{
    const struct fake_socket *socket = (const struct fake_socket *)client->user;
    bool there = second.model != NULL && socket != NULL &&
                 socket->number <= (socket->inbox ? second.inboxes_up_to : second.up_to);
    return there ? second.model : model;
}

static void routed_execute(struct model *model, struct model_client *client, int argc,
                           const char *const *argv, const size_t *lengths, int64_t now_us,
                           struct model_reply *out)
{
    second.scripts += client->user != NULL && lengths[0] >= 4 && memcmp(argv[0], "EVAL", 4) == 0;
    model_execute(server_of(model, client), client, argc, argv, lengths, now_us, out);
}

static void routed_client_close(struct model *model, struct model_client *client)
{
    model_client_close(server_of(model, client), client);
}

static struct crowd *begin(int factories)
{
    struct model *left = second.model; /* by a test that failed */
    struct crowd *crowd;
    memset(&second, 0, sizeof second);
    model_close(left);
    crowd = crowd_begin(factories, LATENCY);
    ghost_hold(crowd->world, "k", INT64_C(1000000000));
    return crowd;
}

static void end(struct crowd *crowd)
{
    crowd_close(crowd);
    model_close(second.model);
    memset(&second, 0, sizeof second);
}

static void second_open(struct world *world)
{
    second.model = model_open(world->lua, server_deliver, world);
    model_switches(second.model)->databases = 100;
}

/* ---------------------------------------------------------------------- what operators delete */

enum { THE_KEY = 1, THE_QUEUE = 2, THE_FENCE = 4, ALL_OF_IT = 7 };

/* By DEL, by FLUSHALL, or because the server needs the memory. */
static void delete_keys(struct world *world, int keys)
{
    if ((keys & THE_KEY) != 0) {
        world_delete(world, "k");
    }
    if ((keys & THE_QUEUE) != 0) {
        world_delete(world, "{k}:queue");
    }
    if ((keys & THE_FENCE) != 0) {
        world_delete(world, "{k}:fence");
    }
}

/* It is in within `bound` of `from`, and nobody else is in the way when it leaves. */
#define is_in_by(crowd, call, from, bound) \
    in_by((crowd), (call), (from), (bound), __FILE__, __LINE__)
static void in_by(struct crowd *crowd, const struct call *call, int64_t from, int64_t bound,
                  const char *file, int line)
{
    crowd_finish(crowd, call);
    check_true(call->answer, &call->lock, file, line);
    if (call->told_at > from + bound) {
        print_error("a free lock is had after %lld ms, not %lld\n",
                    (long long)(call->told_at - from), (long long)bound);
        _fail(file, line);
    }
}

/* However one waits: it is the line that counts, and not the pace at which attempts come. */
static const dlock_options ways_to_wait[] = {
    {.expiry_ms = 3600000, .wait_ms = DLOCK_FOREVER},
    {.expiry_ms = 3600000, .wait_ms = 3600000},
    {.expiry_ms = 3600000, .retry_count = 1, .retry_delay_ms = 600000},
    {.expiry_ms = 3600000, .retry_count = 5, .retry_delay_ms = 30000, .retry_jitter_ms = 30000},
    {.expiry_ms = 3600000, .retry_count = DLOCK_FOREVER, .retry_delay_ms = 3600000},
    {.expiry_ms = 3600000, .retry_count = 3, .retry_delay_ms = 600000, .wait_ms = 3600000},
    {.expiry_ms = 3600000, .wait_ms = DLOCK_FOREVER, .retry_delay_ms = 3600000},
    {.expiry_ms = 3600000, .wait_ms = DLOCK_FOREVER, .no_fence = true},
    {.expiry_ms = 3600000, .wait_ms = DLOCK_FOREVER, .auto_renew = true},
    {.expiry_ms = 3600000, .wait_ms = 3600000, .fail_open = true},
};

TEST(whatever_is_deleted_the_first_in_line_is_in_soon)
{
    for (int keys = THE_KEY; keys <= ALL_OF_IT; keys++) {
        for (int64_t at = SETTLED; at < 8000; at += 431) {
            struct crowd *crowd = begin(1);
            struct call *call = crowd_acquire(crowd, 0, "k", &waits);
            crowd_run(crowd, at);
            assert_int_equal(call->told, 0);
            assert_int_equal(world_ticket_count(crowd->world), 1);
            delete_keys(crowd->world, keys);
            if ((keys & THE_KEY) == 0) { /* who holds it knows nothing, and gives it back */
                ghost_release(crowd->world);
            }
            is_in_by(crowd, call, WORLD_START + at, SOON);
            end(crowd);
        }
    }
}

/* The queue alone is gone, and the lock is given back some time after. */
TEST(a_line_that_is_gone_is_joined_again_soon)
{
    for (int64_t later = 0; later <= 9000; later += 375) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        bool joined;
        crowd_run(crowd, 100);
        delete_keys(crowd->world, THE_QUEUE | THE_FENCE);
        crowd_run(crowd, later);
        joined = world_ticket_count(crowd->world) == 1;
        assert_true(joined || later < SOON);
        ghost_release(crowd->world);
        is_in_by(crowd, call, crowd->world->now, joined ? AT_ONCE : SOON - later);
        end(crowd);
    }
}

/* A server that is short of memory does it again and again. */
TEST(a_line_that_is_evicted_all_the_time_is_still_served)
{
    for (int64_t pace = 300; pace < 4000; pace += 700) {
        for (int rounds = 10; rounds < 15; rounds++) {
            struct crowd *crowd = begin(1);
            struct call *call = crowd_acquire(crowd, 0, "k", &waits);
            for (int i = 0; i < rounds; i++) {
                crowd_run(crowd, pace);
                delete_keys(crowd->world, THE_QUEUE | (i % 2 != 0 ? THE_FENCE : 0));
            }
            ghost_release(crowd->world);
            is_in_by(crowd, call, WORLD_START + rounds * pace, SOON);
            end(crowd);
        }
    }
}

/* Without a disk it has forgotten who held what, and has told nobody. */
TEST(after_a_restart_without_data_who_waited_is_in_soon)
{
    static const int64_t away[] = {0, 50, 1000, 10000};
    for (size_t way = 0; way < COUNT(ways_to_wait); way++) {
        for (size_t i = 0; i < COUNT(away); i++) {
            struct crowd *crowd = begin(1);
            struct call *call = crowd_acquire(crowd, 0, "k", &ways_to_wait[way]);
            crowd_run(crowd, 1000);
            world_flush(crowd->world);
            server_dies(crowd->world);
            world_at(crowd->world, away[i] + 1, server_revives);
            is_in_by(crowd, call, WORLD_START + 1000 + away[i] + 1, SOON);
            end(crowd);
        }
    }
}

TEST(whoever_stands_in_line_is_in_soon_whatever_its_own_pace)
{
    for (size_t i = 0; i < COUNT(ways_to_wait); i++) {
        for (int64_t at = SETTLED; at < 6000; at += 617) {
            struct crowd *crowd = begin(1);
            struct call *call = crowd_acquire(crowd, 0, "k", &ways_to_wait[i]);
            crowd_run(crowd, at);
            assert_int_equal(call->told, 0);
            delete_keys(crowd->world, i % 2 == 0 ? THE_KEY : ALL_OF_IT);
            is_in_by(crowd, call, WORLD_START + at, SOON);
            assert_false(dlock_is_degraded(&call->lock));
            end(crowd);
        }
    }
}

/* ------------------------------------------------------------------------------- who is behind */

/* So many programs line up, one after the other; each gives back at once what it gets. */
static void line_up(struct crowd *crowd, int count, const dlock_options *options)
{
    for (int i = 0; i < count; i++) {
        crowd_acquire(crowd, i % crowd->factory_count, "k", options)->on_done = crowd_pass_on;
        crowd_run(crowd, SETTLED);
    }
    assert_int_equal(world_ticket_count(crowd->world), count);
}

/* The first who asks finds it free, and from then on each tells the next. */
TEST(a_deleted_lock_goes_down_the_whole_line)
{
    for (int count = 1; count <= 30; count++) {
        struct crowd *crowd = begin(count);
        int64_t freed;
        line_up(crowd, count, &waits);
        crowd_run(crowd, 370 * count);
        freed = crowd->world->now;
        delete_keys(crowd->world, THE_KEY);
        crowd_until(crowd, count);
        for (int i = 0; i < count; i++) {
            assert_yes(crowd->calls[i].answer, &crowd->calls[i].lock);
            assert_int_equal(crowd->calls[i].order, i + 1);
            assert_true(crowd->calls[i].told_at - freed <= SOON + 4 * LATENCY * i);
        }
        end(crowd);
    }
}

/* All of it is gone, and nobody can be told by the one before: each finds out by itself, the later
 * the farther back it stood. */
TEST(who_is_behind_finds_out_at_a_pace_that_grows_with_its_place)
{
    for (int count = 1; count <= 30; count += count < 5 ? 1 : 5) {
        struct crowd *crowd = begin(count);
        int64_t freed;
        line_up(crowd, count, &waits);
        crowd_run(crowd, 1000);
        freed = crowd->world->now;
        delete_keys(crowd->world, ALL_OF_IT);
        crowd_until(crowd, count);
        for (int i = 0; i < count; i++) {
            int64_t bound = A_LOOK + A_PLACE * i + 500;
            assert_yes(crowd->calls[i].answer, &crowd->calls[i].lock);
            if (crowd->calls[i].told_at - freed > bound) {
                fail_msg("number %d of %d is in after %lld ms", i + 1, count,
                         (long long)(crowd->calls[i].told_at - freed));
            }
        }
        end(crowd);
    }
}

/* Those in front give up, or their programs are killed, and then the lock is deleted: who is first
 * now does not know it yet. */
TEST(who_has_moved_up_is_in_as_soon_as_its_old_place_allows)
{
    for (int way = 0; way < 4; way++) {
        bool killed = way % 2 != 0;
        for (int gone = 1; gone <= 8; gone++) {
            struct crowd *crowd = begin(gone + 1);
            struct call *next;
            world_switches(crowd->world)->no_pubsub = way >= 2;
            line_up(crowd, gone + 1, &waits);
            next = &crowd->calls[gone];
            crowd_run(crowd, 700);
            for (int i = 0; i < gone; i++) {
                if (killed) {
                    crowd->stopped[i] = true;
                    world_cut(crowd->world, ANY_SIDE, crowd->factories[i]);
                } else {
                    dlock_cancel(&crowd->calls[i].lock);
                }
            }
            crowd_run(crowd, 2 * LATENCY);
            delete_keys(crowd->world, THE_KEY);
            is_in_by(crowd, next, crowd->world->now, A_LOOK + A_PLACE * gone + 500);
            end(crowd);
        }
    }
}

/* ------------------------------------------------------------------------------ what it costs */

static int waiting_told;

static void count_waiting(const dlock_event *event, void *user)
{
    (void)user;
    waiting_told += event->kind == DLOCK_EVENT_WAITING;
}

/* Attempts are for the caller to count: asking whether one was forgotten is none, nor is it worth a
 * word to the program. */
TEST(asking_meanwhile_is_no_attempt)
{
    static const dlock_config config = {.on_event = count_waiting};
    static const dlock_options thrice = {
        .expiry_ms = 3600000, .retry_count = 2, .retry_delay_ms = 20000};
    struct crowd *crowd = begin(0);
    struct call *call;
    waiting_told = 0;
    crowd_join(crowd, &fake_kernel, &config);
    call = crowd_acquire(crowd, 0, "k", &thrice);
    crowd_finish(crowd, call);
    assert_no(call->answer, &call->lock, DLOCK_BUSY);
    assert_in_range(call->told_at - WORLD_START, 2 * 20000, 2 * 20000 + 10 * LATENCY);
    assert_in_range(world_seen(crowd->world, DLOCKI_COMMAND_ASK), 40000 / SOON, 40000 / A_LOOK + 4);
    assert_int_equal(waiting_told, 1);
    ghost_release(crowd->world);
    end(crowd);
}

/* What `count` who wait cost: each asks after A_LOOK, or its own expiry, and a little later than
 * the one in front. */
static int64_t looks(int count, int64_t expiry_ms, int64_t span)
{
    int64_t asks = 0;
    for (int i = 0; i < count; i++) {
        asks += span / (dlocki_least(expiry_ms, A_LOOK) + A_PLACE * i) + 1;
    }
    return asks;
}

TEST(what_those_who_wait_cost_is_bounded)
{
    static const struct {
        int count;
        int64_t expiry_ms;
    } lines[] = {{1, 1000},     {1, 3600000}, {2, 4000},     {3, 3600000},   {12, 1000},
                 {12, 3600000}, {30, 10000},  {30, 3600000}, {100, 3600000}, {300, 3600000}};
    enum { SPAN_S = 150 };
    for (size_t i = 0; i < COUNT(lines); i++) {
        const dlock_options options = {.expiry_ms = lines[i].expiry_ms, .wait_ms = DLOCK_FOREVER};
        struct crowd *crowd = begin(lines[i].count < 10 ? lines[i].count : 10);
        int64_t bound = looks(lines[i].count, lines[i].expiry_ms, SPAN_S * 1000);
        bound += crowd->factory_count * (SPAN_S * 1000 / DLOCKI_RECOUNT_MS);   /* of replicas */
        for (int n = 0; n < lines[i].count; n++) {
            crowd_acquire(crowd, n % crowd->factory_count, "k", &options);
        }
        crowd_run(crowd, 1000);
        assert_int_equal(world_ticket_count(crowd->world), lines[i].count);
        second.scripts = 0;
        crowd_run(crowd, SPAN_S * 1000);
        if (second.scripts > bound) {
            fail_msg("%d who wait with a lease of %lld ms: %d commands in %d s, not %lld",
                     lines[i].count, (long long)lines[i].expiry_ms, second.scripts, SPAN_S,
                     (long long)bound);
        }
        assert_true(second.scripts >= SPAN_S * 1000 / SOON);
        ghost_release(crowd->world);
        end(crowd);
    }
}

/* The pace is that of the place it had when it last asked, counted from the answer. */
TEST(those_behind_ask_again_a_little_later)
{
    enum { WAITERS = 10 };
    struct crowd *crowd = begin(WAITERS);
    const struct seen *last[WAITERS] = {NULL};
    int compared = 0;
    line_up(crowd, WAITERS, &waits);
    crowd_run(crowd, 100000);
    for (int i = 0; i < crowd->world->log_count; i++) {
        const struct seen *ask = &crowd->world->log[i];
        if (ask->kind != DLOCKI_COMMAND_ASK || ask->place == 0) {
            continue;
        }
        assert_in_range(ask->place, 1, WAITERS);
        if (last[ask->place - 1] != NULL) {
            assert_string_equal(last[ask->place - 1]->owner, ask->owner);
            assert_in_range(ask->at - last[ask->place - 1]->at, A_LOOK + A_PLACE * (ask->place - 1),
                            A_LOOK + A_PLACE * (ask->place - 1) + 3 * LATENCY);
            compared++;
        }
        last[ask->place - 1] = ask;
    }
    assert_true(compared > 100);
    ghost_release(crowd->world);
    end(crowd);
}

/* ---------------------------------------------------------- a server that lets nobody be told */

/* Managed servers and users of few rights: PUBSUB is not for scripts. A release cannot know who is
 * alive, and leaves it to the first in line to ask. */
TEST(where_nobody_may_look_the_first_in_line_is_given_a_hint)
{
    for (int programs = 1; programs <= 12; programs += programs < 3 ? 2 : 9) {
        for (size_t way = 0; way < COUNT(ways_to_wait); way++) {
            enum { WAITERS = 12 };
            struct crowd *crowd = begin(programs);
            int64_t freed;
            world_switches(crowd->world)->no_pubsub = true;
            line_up(crowd, WAITERS, &ways_to_wait[way]);
            /* No waiter may check while the lock is free, or it would get the lock out of turn. */
            crowd_run(crowd, (A_LOOK / 4 - 8) * programs);
            freed = crowd->world->now;
            ghost_release(crowd->world);
            crowd_until(crowd, WAITERS);
            for (int i = 0; i < WAITERS; i++) {
                assert_yes(crowd->calls[i].answer, &crowd->calls[i].lock);
                assert_int_equal(crowd->calls[i].order, i + 1);
                assert_in_range(crowd->calls[i].told_at - freed, 0, 4 * LATENCY * (i + 1));
            }
            assert_non_null(world_told(crowd->world, 'h', WAITERS - 1));
            end(crowd);
        }
    }
}

TEST(a_hint_that_is_lost_costs_three_seconds)
{
    for (int64_t at = 100; at < 6000; at += 377) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        world_switches(crowd->world)->no_pubsub = true;
        crowd_run(crowd, at);
        world_fault(crowd->world, FAULT_DROP_REPLY, A_MESSAGE);
        ghost_release(crowd->world);
        is_in_by(crowd, call, WORLD_START + at, SOON);
        end(crowd);
    }
}

/* The hint may cross with an ask that came too early, or come before there is a place in line. */
TEST(a_hint_that_crosses_with_an_ask_is_not_lost)
{
    for (int64_t at = 0; at < 2 * A_LOOK + 60; at += at == 60 ? A_LOOK - 60 : 1) {
        struct crowd *crowd = begin(1);
        struct call *call;
        world_switches(crowd->world)->no_pubsub = true;
        call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, at);
        ghost_release(crowd->world);
        is_in_by(crowd, call, WORLD_START + at, 8 * LATENCY);
        end(crowd);
        at += at == A_LOOK + 60 ? A_LOOK - 60 : 0;
    }
}

/* Nor may anybody publish: then nothing is left but to ask. */
TEST(where_nobody_can_be_told_they_find_out_by_themselves)
{
    for (int pubsub = 0; pubsub < 2; pubsub++) {
        for (int count = 1; count <= 6; count++) {
            struct crowd *crowd = begin(count);
            int64_t freed;
            world_switches(crowd->world)->no_publish = true;
            world_switches(crowd->world)->no_pubsub = pubsub == 0;
            line_up(crowd, count, &waits);
            crowd_run(crowd, 800 * count);
            freed = crowd->world->now;
            ghost_release(crowd->world);
            crowd_until(crowd, count);
            assert_true(crowd->calls[0].told_at - freed <= SOON);
            for (int i = 0; i < count; i++) {
                assert_yes(crowd->calls[i].answer, &crowd->calls[i].lock);
                assert_true(crowd->calls[i].told_at - freed <= A_LOOK + A_PLACE * i + 500);
            }
            end(crowd);
        }
    }
}

/* How often was the server asked since an entry of its log, and by whom first? */
static int asks_since(const struct world *world, int from, const struct call *by)
{
    int count = 0;
    for (int i = from; i < world->log_count; i++) {
        if (world->log[i].kind == DLOCKI_COMMAND_ASK && count++ == 0) {
            assert_string_equal(world->log[i].owner, record_of(&by->lock)->_owner);
        }
    }
    return count;
}

TEST(a_hint_wakes_the_first_of_that_line_and_no_other)
{
    struct crowd *crowd = begin(2);
    struct world *world = crowd->world;
    struct call *first;
    int from;
    ghost_hold(world, "j", INT64_C(1000000000));
    crowd_acquire(crowd, 0, "j", &waits);
    crowd_acquire(crowd, 1, "k", &waits);
    crowd_run(crowd, SETTLED);
    first = crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, SETTLED);
    crowd_acquire(crowd, 0, "k", &waits);
    crowd_acquire(crowd, 0, "j", &waits);
    crowd_run(crowd, SETTLED);
    assert_int_equal(world_ticket_count(world), 5);
    from = world->log_count;
    world_forge(world, crowd->factories[0], "h k");
    crowd_run(crowd, SETTLED);
    assert_int_equal(asks_since(world, from, first), 1);
    from = world->log_count;
    for (int i = 0; i < 300; i++) { /* whoever may publish can send any number */
        world_forge(world, crowd->factories[0], "h k");
    }
    crowd_run(crowd, SETTLED);
    assert_in_range(asks_since(world, from, first), 1, 3);
    from = world->log_count;
    world_forge(world, crowd->factories[0], "h l");
    world_forge(world, crowd->factories[0], "h ");
    world_forge(world, crowd->factories[0], "h k ");
    world_forge(world, crowd->factories[0], "hk");
    crowd_run(crowd, SETTLED);
    assert_int_equal(asks_since(world, from, first), 0);
    ghost_release(world);
    ghost_release_key(world, "j");
    end(crowd);
}

/* Waiters that have queued in the same microsecond keep that score, also under new owners. */
TEST(among_equal_scores_a_hint_wakes_the_lowest_owner)
{
    struct crowd *crowd = begin(1);
    struct world *world = crowd->world;
    struct call *lowest = NULL;
    for (int i = 0; i < 8; i++) {
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, SETTLED);

        dlocki_record *record = record_of(&call->lock);
        record->_score = record_of(&crowd->calls[0].lock)->_score;
        dlocki_waiter_sort(record, record->_phase);
        if (lowest == NULL || strcmp(record->_owner, record_of(&lowest->lock)->_owner) < 0) {
            lowest = call;
        }
    }
    assert_ptr_not_equal(lowest, &crowd->calls[0]);

    int from = world->log_count;
    world_forge(world, crowd->factories[0], "h k");
    crowd_run(crowd, SETTLED);
    assert_int_equal(asks_since(world, from, lowest), 1);
    ghost_release(world);
    end(crowd);
}

/* Returns the first call that still waits, of those at every `step`-th place from `from` on. */
static struct call *first_waiting(struct crowd *crowd, int from, int step)
{
    while (from < crowd->call_count && crowd->calls[from].told != 0) {
        from += step;
    }
    return from < crowd->call_count ? &crowd->calls[from] : NULL;
}

TEST(a_hint_wakes_the_first_waiter_of_its_key_while_others_come_and_go)
{
    static const char *const keys[] = {"k", "j", "kk", "l", "jj"};
    enum { KEYS = COUNT(keys), CALLS = 16 * KEYS, STRIDE = 37 };
    struct crowd *crowd = begin(1);
    struct world *world = crowd->world;
    for (int i = 0; i < CALLS; i++) {
        ghost_hold(world, keys[i % KEYS], 1000000);
        crowd_acquire(crowd, 0, keys[i % KEYS], &waits);
        crowd_run(crowd, 1);
    }
    crowd_run(crowd, SETTLED);

    for (int i = 0; i < CALLS; i++) {
        const struct call *first = first_waiting(crowd, i % KEYS, KEYS);
        char hint[8];
        (void)snprintf(hint, sizeof hint, "h %s", keys[i % KEYS]);
        world->log_count = 0;
        world_forge(world, crowd->factories[0], hint);
        crowd_run(crowd, 10);
        assert_int_equal(world_seen(world, DLOCKI_COMMAND_ASK), first != NULL);
        assert_true(first == NULL || asks_since(world, 0, first) == 1);

        dlock_cancel(&crowd->calls[i * STRIDE % CALLS].lock);
        crowd_run(crowd, 10);
    }

    for (int i = 0; i < KEYS; i++) {
        ghost_release_key(world, keys[i]);
    }
    end(crowd);
}

TEST(a_hint_names_any_key)
{
    static char longest[DLOCK_KEY_MAX + 1];
    static const char *const keys[] = {" ",    "a b", "h k",      "%s%n",         "{a}b",
                                       "a}b{", "\"",  "\xff\x01", "g dl1-00 1 1", longest};
    memset(longest, 'x', DLOCK_KEY_MAX);
    for (size_t i = 0; i < COUNT(keys); i++) {
        struct crowd *crowd = begin(1);
        char payload[DLOCK_KEY_MAX + 3];
        struct call *call;
        ghost_hold(crowd->world, keys[i], INT64_C(1000000000));
        call = crowd_acquire(crowd, 0, keys[i], &waits);
        crowd_run(crowd, 1000);
        world_delete(crowd->world, keys[i]);
        (void)snprintf(payload, sizeof payload, "h %s", keys[i]);
        world_forge(crowd->world, crowd->factories[0], payload);
        is_in_by(crowd, call, crowd->world->now, 2 * LATENCY);
        ghost_release(crowd->world);
        end(crowd);
    }
}

/* ------------------------------------------------------------------ an inbox in the wrong place */

/* The address leads to another server from now on, which has all the data. The old one lives on as
 * its replica, and hangs up on nobody. */
static void fail_over(struct world *world)
{
    const struct model_key *key = NULL;
    struct model *old = world->model;
    second_open(world);
    world->model = second.model;
    second.model = old;
    second.up_to = world->socket_number;
    second.inboxes_up_to = world->socket_number;
    model_switches(old)->read_only = true;
    memset(world->loaded, 0, sizeof world->loaded);
    while ((key = model_key_next(old, (struct model_key *)(uintptr_t)key, server_now_us(world))) !=
           NULL) {
        if (!key->sorted) {
            model_key_set(world->model, key->database, key->key, key->key_length, key->bytes,
                          key->length, key->ends);
        }
        for (size_t i = 0; key->sorted && i < key->count; i++) {
            static struct model_client nobody;
            struct model_reply reply = {NULL, 0, 0};
            char score[32];
            const char *words[4] = {"ZADD", key->key, score, key->members[i].bytes};
            size_t lengths[4] = {4, key->key_length, 0, key->members[i].length};
            (void)snprintf(score, sizeof score, "%.0f", key->members[i].score);
            lengths[2] = strlen(score);
            model_execute(world->model, &nobody, 4, words, lengths, server_now_us(world), &reply);
            free(reply.bytes);
        }
    }
}

/* It has waited before, so that its inbox stands where the master was. */
TEST(after_a_failover_a_release_finds_who_waits)
{
    for (int cut = 0; cut < 2; cut++) { /* are commands hung up on, or told READONLY? */
        struct crowd *crowd = begin(1);
        struct world *world = crowd->world;
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, 100);
        ghost_release(world);
        is_in_by(crowd, call, world->now, LATENCY);
        crowd_release(call);
        crowd_run(crowd, 5000);
        fail_over(world);
        if (cut) {
            world_cut_commands(world);
        }
        for (int round = 0; round < 3; round++) {
            ghost_hold(world, "k", INT64_C(1000000000));
            call = crowd_acquire(crowd, 0, "k", &waits);
            crowd_run(crowd, 1000);
            assert_int_equal(call->told, 0);
            ghost_release(world);
            is_in_by(crowd, call, world->now, LATENCY);
            crowd_release(call);
            crowd_run(crowd, 100);
        }
        end(crowd);
    }
}

TEST(who_waits_during_a_failover_is_in_soon)
{
    for (int cut = 0; cut < 2; cut++) {
        for (int64_t later = 0; later < 5000; later += 491) {
            struct crowd *crowd = begin(1);
            struct world *world = crowd->world;
            struct call *call = crowd_acquire(crowd, 0, "k", &waits);
            crowd_run(crowd, 1000);
            fail_over(world);
            if (cut) {
                world_cut_commands(world);
            }
            crowd_run(crowd, later);
            assert_int_equal(call->told, 0);
            ghost_release(world);
            /* The new server does not know the script that asks whether it is so. */
            is_in_by(crowd, call, world->now, later >= SOON ? AT_ONCE + 2 * LATENCY : SOON);
            end(crowd);
        }
    }
}

/* A proxy leads subscribers to another server than scripts, each of them. */
static struct crowd *begin_behind_a_proxy(int factories)
{
    struct crowd *crowd = begin(factories);
    second_open(crowd->world);
    second.inboxes_up_to = UINT_MAX;
    return crowd;
}

TEST(messages_that_go_elsewhere_cost_three_seconds_at_most)
{
    for (int64_t at = SETTLED; at < 16000; at += 797) {
        struct crowd *crowd = begin_behind_a_proxy(3);
        struct call *call = crowd_acquire(crowd, 0, "k", &waits);
        crowd_run(crowd, at);
        assert_int_equal(call->told, 0);
        ghost_release(crowd->world);
        is_in_by(crowd, call, WORLD_START + at, SOON);
        end(crowd);
    }
}

/* It is replaced at once, since that may help, and then less and less often. */
TEST(an_inbox_that_is_always_elsewhere_is_replaced_now_and_then)
{
    struct crowd *crowd = begin_behind_a_proxy(1);
    struct world *world = crowd->world;
    crowd_acquire(crowd, 0, "k", &waits);
    crowd_run(crowd, 1000);
    assert_int_equal(world_seen(world, DLOCKI_COMMAND_SUBSCRIBE), 2);
    crowd_run(crowd, 59000);
    assert_in_range(world_seen(world, DLOCKI_COMMAND_SUBSCRIBE), 4, 7);
    crowd_run(crowd, 600000);
    assert_in_range(world_seen(world, DLOCKI_COMMAND_SUBSCRIBE), 5, 30);
    second.inboxes_up_to = world->socket_number; /* the next one is in the right place */
    crowd_run(crowd, 1300000);
    ghost_release(world);
    is_in_by(crowd, &crowd->calls[0], world->now, AT_ONCE);
    end(crowd);
}

TEST(many_who_wait_behind_a_proxy_cost_no_more_than_their_polls)
{
    enum { WAITERS = 30, SPAN = 20000 };
    struct crowd *crowd = begin_behind_a_proxy(3);
    for (int i = 0; i < WAITERS; i++) {
        crowd_acquire(crowd, i % 3, "k", &waits);
    }
    crowd_run(crowd, 1000);
    second.scripts = 0;
    crowd_run(crowd, SPAN);   /* the mean pause is 150 ms */
    assert_in_range(second.scripts, WAITERS * SPAN / 200, WAITERS * SPAN / 125);
    ghost_release(crowd->world);
    end(crowd);
}

/* ---------------------------------------------------------------------- an inbox that is broken */

static struct fake_socket *inbox_of(struct world *world)
{
    for (int i = 0; i < world->socket_count; i++) {
        if (world->sockets[i].open && world->sockets[i].inbox) {
            return &world->sockets[i];
        }
    }
    fail_msg("there is no inbox");
    return NULL;
}

/* A firewall has forgotten the connection. Either the server has not noticed, and gives the lock to
 * somebody who does not hear of it; or it has, and knows of nobody who waits. */
TEST(an_inbox_that_died_in_silence_costs_three_seconds_once)
{
    for (int noticed = 0; noticed < 2; noticed++) {
        for (int64_t at = 100; at < 6000; at += 673) {
            struct crowd *crowd = begin(1);
            struct world *world = crowd->world;
            struct call *call = crowd_acquire(crowd, 0, "k", &waits);
            struct fake_socket *inbox;
            crowd_run(crowd, at);
            inbox = inbox_of(world);
            inbox->mute = true;
            inbox->hung_up = noticed;
            inbox->eof_at = DLOCKI_NEVER;
            ghost_release(world);
            is_in_by(crowd, call, WORLD_START + at, SOON);
            crowd_release(call);
            crowd_run(crowd, 100);
            ghost_hold(world, "k", INT64_C(1000000000));
            call = crowd_acquire(crowd, 0, "k", &waits);
            crowd_run(crowd, 2000);
            ghost_release(world);
            is_in_by(crowd, call, world->now, LATENCY);
            end(crowd);
        }
    }
}

/* How a second connection fails: the first one is that of commands. */
enum second_fails { NOT_AT_ALL, REFUSED, SWALLOWED, SECOND_FAILS };
static enum second_fails second_fails;

static int connect_but_one(void *world, const dlocki_address *address)
{
    bool fails = second_fails != NOT_AT_ALL && world_of(world)->open_sockets > 0;
    int fd;
    if (fails && second_fails == REFUSED) {
        return -ECONNREFUSED;
    }
    fd = fake_connect(world, address);
    if (fails && fd >= 0) {
        socket_at(world_of(world), fd)->connects_at = DLOCKI_NEVER;
    }
    return fd;
}

/* From a time on no inbox can be had, while commands work. The lock is deleted `at` later. */
static void without_inbox(enum second_fails fails, bool stood, const dlock_options *options,
                          int64_t at)
{
    struct crowd *crowd = begin(0);
    dlocki_kernel one_connection = fake_kernel;
    struct call *call;
    one_connection.connect = connect_but_one;
    second_fails = stood ? NOT_AT_ALL : fails;
    crowd_join(crowd, &one_connection, NULL);
    call = crowd_acquire(crowd, 0, "k", options);
    crowd_run(crowd, 1000);
    assert_int_equal(world_ticket_count(crowd->world), stood);
    second_fails = fails;
    world_cut_inbox(crowd->world);
    crowd_run(crowd, at);
    assert_int_equal(call->told, 0);
    delete_keys(crowd->world, THE_KEY);
    is_in_by(crowd, call, crowd->world->now, SOON);
    end(crowd);
}

/* Who has never had one stands in no line, and asks at its own pace, if it has named one. Who had a
 * place is not to sleep because it was lost. */
TEST(an_inbox_that_cannot_connect_keeps_nobody_from_a_free_lock)
{
    for (int fails = REFUSED; fails < SECOND_FAILS; fails++) {
        for (size_t i = 0; i < COUNT(ways_to_wait); i++) {
            for (int64_t at = 0; at < 9000; at += 1571) {
                without_inbox((enum second_fails)fails, true, &ways_to_wait[i], at);
                if (ways_to_wait[i].retry_delay_ms == 0) {
                    without_inbox((enum second_fails)fails, false, &ways_to_wait[i], at);
                }
            }
        }
    }
}

/* It asks again when its inbox stands, and hears of another holder, whose lease is shorter. That
 * one dies. */
TEST(who_asks_again_sleeps_no_longer_than_the_holder_it_heard_of)
{
    static const dlock_options counted = {
        .expiry_ms = 60000, .retry_count = 5, .retry_delay_ms = 60000};
    int heard = 0;
    for (int64_t at = 1; at < 30; at++) {
        struct crowd *crowd = begin(1);
        struct world *world = crowd->world;
        struct call *call;
        bool knows;
        ghost_hold(world, "k", 15000);
        call = crowd_acquire(crowd, 0, "k", &counted);
        crowd_run(crowd, at);
        ghost_hold(world, "k", 400);
        crowd_run(crowd, 40);
        knows =
            world_nth(world, DLOCKI_COMMAND_ASK, world_seen(world, DLOCKI_COMMAND_ASK) - 1)->at >
            WORLD_START + at;
        heard += knows;
        is_in_by(crowd, call, WORLD_START + at + 400, knows ? 4 * LATENCY : SOON);
        end(crowd);
    }
    assert_in_range(heard, 5, 25);
}

/* ----------------------------------------------------------------------- an edge-triggered loop */

/* Asio, libraries on io_uring, and whoever polls with EPOLLET are told once that something has
 * happened, not that there is still something to do. What wakes them is the kernel's business, so
 * that here descriptors and clock are real, and only the server at their other ends is a model. */
enum { MANY = 2600, WIRES = 8 };

static struct wire {
    int fd; /* the server's end; 0 = none */
    struct fake_socket *socket;
} wires[WIRES];

static dlock_lock many[MANY];

static struct edge {
    int fd;
    int told;
    int acquired; /* as on_event heard */
    int wrong;
} edge;

static int wire_connect(void *world, const dlocki_address *address)
{
    const int room = 1 << 20; /* so that all of it can be there before anybody reads */
    int ends[2];
    int i = 0;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    assert_int_equal(setsockopt(ends[1], SOL_SOCKET, SO_SNDBUF, &room, sizeof room), 0);
    while (wires[i].fd != 0) {
        i++;
        assert_true(i < WIRES);
    }
    wires[i].fd = ends[1];
    wires[i].socket = socket_at(world_of(world), fake_connect(world, address));
    return ends[0];
}

static void wire_send(struct wire *wire, struct stream *down)
{
    while (down->from < down->to) {
        ssize_t sent =
            send(wire->fd, down->bytes + down->from, down->to - down->from, MSG_NOSIGNAL);
        assert_true(sent > 0);
        stream_take(down, (size_t)sent);
    }
}

/* The server answers what has come by now; how many bytes it sends. */
static size_t wires_serve(struct world *world)
{
    size_t bytes = 0;
    for (int i = 0; i < WIRES; i++) {
        char in[16384];
        ssize_t got = wires[i].fd != 0 ? recv(wires[i].fd, in, sizeof in, 0) : 0;
        if (got > 0) {
            world_carry(&wires[i].socket->up, in, (size_t)got, world->now);
        }
    }
    server_serve(world);
    for (int i = 0; i < WIRES; i++) {
        if (wires[i].fd != 0) {
            bytes += wires[i].socket->down.to - wires[i].socket->down.from;
            wire_send(&wires[i], &wires[i].socket->down);
        }
    }
    return bytes;
}

static void edge_event(const dlock_event *event, void *user)
{
    (void)user;
    edge.acquired += event->kind == DLOCK_EVENT_ACQUIRED;
}

static void edge_done(dlock_lock *lock, bool answer, void *user)
{
    (void)user;
    edge.told++;
    edge.wrong += !answer || !dlock_is_acquired(lock);
}

/* Does the kernel say that something has happened since it was last asked? */
static bool edge_rises(int wait_ms)
{
    struct epoll_event event;
    int ready;
    do {
        ready = epoll_wait(edge.fd, &event, 1, wait_ms);
    } while (ready < 0 && errno == EINTR);
    return ready > 0;
}

/* The descriptors are real, but the clock stands still: a timer fires at once, or never. */
static void edge_timer_set(void *world, int timer, int64_t at)
{
    dlocki_system.timer_set(world, timer, at <= fake_now(world) ? 0 : DLOCKI_NEVER);
}

static void key_of(int i, char key[16])
{
    (void)snprintf(key, 16, "k%d", i);
}

/* All of them wait, each in a line of its own, and everything is quiet. */
static dlock_factory *edge_begin(struct world *world, bool events)
{
    const dlock_config config = {.on_event = events ? edge_event : NULL};
    static dlocki_kernel kernel;
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    dlock_factory *factory;
    memset(&edge, 0, sizeof edge);
    memset(wires, 0, sizeof wires);
    memset(many, 0, sizeof many);
    kernel = dlocki_system;
    kernel.connect = wire_connect;
    kernel.now = fake_now;
    kernel.timer_set = edge_timer_set;
    factory = dlocki_open_in(&kernel, world, "unix:///model", &config, NULL);
    edge.fd = epoll_create1(EPOLL_CLOEXEC);
    assert_true(factory != NULL && edge.fd >= 0);
    assert_int_equal(epoll_ctl(edge.fd, EPOLL_CTL_ADD, dlock_fd(factory), &event), 0);
    for (int i = 0; i < MANY; i++) {
        char key[16];
        key_of(i, key);
        ghost_hold(world, key, INT64_C(1000000000));
        assert_true(dlock_acquire_start(factory, &many[i], key, &waits, edge_done, NULL));
    }
    while (world_ticket_count(world) < MANY) {
        (void)loop_turn(factory, 0);
        (void)wires_serve(world);
    }
    while (wires_serve(world) > 0 || edge_rises(0)) {
        dlock_process(factory);
    }
    return factory;
}

static void edge_end(dlock_factory *factory)
{
    for (int i = 0; i < MANY; i++) {
        dlock_forget(&many[i]);
    }
    dlock_close(factory);
    close(edge.fd);
    for (int i = 0; i < WIRES && wires[i].fd != 0; i++) {
        close(wires[i].fd);
    }
}

/* Thousands of locks are handed over while the loop is busy with something else: more than it reads
 * at once, and more than it tells at once. */
static void busy_loop(bool events)
{
    struct world *world = world_begin();
    dlock_factory *factory = edge_begin(world, events);
    size_t bytes = 0;
    int turns = 0;
    world->now += 10;   /* a grant in the instant of a refusal would have to be confirmed */
    for (int i = 0; i < MANY; i++) {
        char key[16];
        key_of(i, key);
        ghost_release_key(world, key);
        bytes += i % 100 == 99 ? wires_serve(world) : 0;
    }
    assert_true(bytes > (size_t)DLOCKI_READS_MAX * DLOCKI_IN_MAX);
    while (edge.told < MANY || (events && edge.acquired < MANY)) {
        if (!edge_rises(0)) {
            fail_msg("%d of %d are told, %d events, and nothing wakes the loop", edge.told, MANY,
                     edge.acquired);
        }
        dlock_process(factory);
        turns++;
    }
    assert_int_equal(edge.wrong, 0);
    assert_in_range(turns, 2, MANY);
    edge_end(factory);
}

TEST(one_process_for_each_wake_up_is_enough)
{
    busy_loop(false);
    busy_loop(true);
}

int main(void)
{
    watchdog(300);
    return run_suite();
}
