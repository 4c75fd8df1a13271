/* Whole calls on a scripted server, over networks as they are: those who stand in line may have
 * vanished without a word to anybody, what was sent on a connection may arrive after its end, a
 * round trip may take as long as a lease, and an address may be silent. */
#include "tests/engine/crowd.h"
#include "tests/harness/scripted/scripted.h"

enum {
    LATENCY = 3,
    SETTLED = 40,        /* so long it takes to stand in line                            */
    ENDLESS = 100000000, /* for a ghost's lease                                          */
    LEASE = 30000,
    BRIEF = 2000, /* for so long the lock is given to whoever may have vanished,         */
    STOOD = 3000, /* because he has stood in line for so long                            */
    NEARLY = LEASE - 302 - 20 * LATENCY /* of a whole lease, when one is told            */
};

static const dlock_options no_wait = {.expiry_ms = LEASE};
static const dlock_options waits = {.expiry_ms = LEASE, .wait_ms = DLOCK_FOREVER};

/* Programs that nothing but the network lies between and the server. */
static struct crowd *begin(int factories)
{
    struct crowd *crowd = crowd_begin(factories, LATENCY);
    crowd->world->direct = true;
    return crowd;
}

/* Until he is told; whoever could wait for ever has a minute. */
static void finish(struct crowd *crowd, const struct call *call)
{
    int64_t end = crowd->world->now + 60000;
    crowd_turn(crowd);
    while (call->told == 0 && crowd->world->now < end) {
        crowd_run(crowd, dlocki_least(end, world_next(crowd->world)) - crowd->world->now);
    }
    assert_int_equal(call->told, 1);
}

/* Waits for the ghost's "k", and stands in line. */
static struct call *in_line(struct crowd *crowd, int factory, const dlock_options *options)
{
    struct call *call = crowd_acquire(crowd, factory, "k", options);
    crowd_run(crowd, SETTLED);
    assert_int_equal(call->told, 0);
    return call;
}

/* A program that bears with answers that take so long. */
static int patient(struct crowd *crowd, int timeout_ms)
{
    const dlock_config config = {.connect_timeout_ms = timeout_ms,
                                 .command_timeout_ms = timeout_ms};
    (void)crowd_join(crowd, &fake_kernel, &config);
    return crowd->factory_count - 1;
}

/* Says this owner that he would make do with a moment? */
static bool is_modest(const char *owner)
{
    return strpbrk(owner + 20, "ABCDEF") != NULL;
}

/* He was told that it is his own when nearly all of the lease was left, but for what his answer
 * took; and the fence is that of the lease which he has. */
#define has_it_whole(crowd, call) has_it((crowd), (call), 0, __FILE__, __LINE__)
#define has_it_but_for(crowd, call, late_ms) has_it((crowd), (call), (late_ms), __FILE__, __LINE__)
static void has_it(struct crowd *crowd, const struct call *call, int64_t late_ms, const char *file,
                   int line)
{
    int64_t left = dlock_remaining_ms(&call->lock) + crowd->world->now - call->told_at;
    check_true(call->told == 1 && call->answer, &call->lock, file, line);
    if (left < NEARLY - late_ms || dlock_fence(&call->lock) != world_counter(crowd->world, "k") ||
        strcmp(world_holder(crowd->world, "k"), dlock_owner(&call->lock)) != 0) {
        print_error("%lld ms are left, with fence %llu of %llu\n", (long long)left,
                    (unsigned long long)dlock_fence(&call->lock),
                    (unsigned long long)world_counter(crowd->world, "k"));
        _fail(file, line);
    }
}

/* ---------------------------------------------------------------------- who is given a moment */

enum way { BY_RELEASE, BY_BREAK, BY_ASK, WAYS };

/* The lock is given to the first in line. */
static void give(struct world *world, dlock_factory *factory, enum way way)
{
    dlock_lock lock = DLOCK_INIT;
    if (way == BY_RELEASE) {
        ghost_release(world);
    } else if (way == BY_BREAK) {
        assert_true(dlock_break(factory, "k", 0, NULL));
    } else {
        world_delete(world, "k");
        assert_no(dlock_acquire(factory, &lock, "k", &no_wait), &lock, DLOCK_BUSY);
    }
}

static void execute(struct world *world, struct model_client *client, int count,
                    const char *const *words)
{
    struct model_reply reply = {NULL, 0, 0};
    size_t lengths[4];
    for (int i = 0; i < count; i++) {
        lengths[i] = strlen(words[i]);
    }
    model_execute(world->model, client, count, words, lengths, server_now_us(world), &reply);
    free(reply.bytes);
}

/* A place in line, of a host that has vanished: its inbox stays subscribed, and nobody reads it. */
static void line_up_dead(struct world *world, const char *ticket, int64_t score)
{
    static struct fake_socket silent;
    static struct model_client nobody;
    char channel[32];
    char text[32];
    const char *subscribes[] = {"SUBSCRIBE", channel};
    const char *lines_up[] = {"ZADD", "{k}:queue", text, ticket};
    (void)snprintf(channel, sizeof channel, "dlock:%.16s", ticket + 4);
    (void)snprintf(text, sizeof text, "%lld", (long long)score);
    memset(&silent.client, 0, sizeof silent.client);
    silent.client.user = &silent;
    silent.mute = true;
    execute(world, &silent.client, 2, subscribes);
    execute(world, &nobody, 4, lines_up);
}

/* How long is the lease that is given to this owner, who has stood in line for so long? */
static int64_t lease_given(enum way way, const char *tail, int64_t expiry_ms, char kind,
                           int64_t stood_us)
{
    struct world *world = world_begin();
    dlock_factory *factory = world_open(world, NULL);
    char ticket[TICKET_LENGTH];
    int64_t lease;
    works_again(factory, "warm");
    ghost_hold(world, "k", ENDLESS);
    (void)snprintf(ticket, sizeof ticket, "dl1-00000000000dead0%s %lld %c", tail,
                   (long long)expiry_ms, kind);
    line_up_dead(world, ticket, server_now_us(world) - stood_us);
    give(world, factory, way);
    assert_memory_equal(world_holder(world, "k"), ticket, DLOCKI_OWNER_LENGTH);
    lease = world_lease(world, "k");
    world_delete(world, "k");
    world_close_clean(world, factory);
    return lease;
}

/* Programs of before know nothing of it: they would believe in all of the lease, and would be two
 * who hold the lock. */
TEST(only_who_says_that_it_will_do_is_given_the_lock_for_a_moment)
{
    static const struct {
        const char *tail;
        bool modest;
    } owners[] = {{"0123456789abcdef", false}, {"0000000000000000", false},
                  {"abcdefabcdefabcd", false}, {"0123456789ABCDEF", true},
                  {"A000000000000000", true},  {"000000000000000F", true}};
    for (int way = 0; way < WAYS; way++) {
        for (size_t i = 0; i < COUNT(owners); i++) {
            for (int kind = 0; kind < 2; kind++) {
                char letter = kind == 0 ? 'g' : 'n';
                const char *tail = owners[i].tail;
                int64_t brief = owners[i].modest ? BRIEF : LEASE;
                assert_int_equal(lease_given(way, tail, LEASE, letter, 3000000), brief);
                assert_int_equal(lease_given(way, tail, LEASE, letter, 600000000), brief);
                assert_int_equal(lease_given(way, tail, LEASE, letter, 2999999), LEASE);
                assert_int_equal(lease_given(way, tail, LEASE, letter, 0), LEASE);
                assert_int_equal(lease_given(way, tail, 4001, letter, 3000000),
                                 owners[i].modest ? BRIEF : 4001);
                assert_int_equal(lease_given(way, tail, 4000, letter, 3000000), 4000);
                assert_int_equal(lease_given(way, tail, 500, letter, 3000000), 500);
            }
        }
    }
}

/* ------------------------------------------------------------------ what the vanished ones cost */

/* Six have vanished, and behind them, or between them, there are others, who have no work. For how
 * long does nobody have the lock who could use it? */
static int64_t idle_behind_six(int64_t stood, bool mixed)
{
    struct crowd *crowd = begin(mixed ? 12 : 7);
    int64_t idle;
    ghost_hold(crowd->world, "k", ENDLESS);
    for (int i = 0; i < crowd->factory_count; i++) {
        in_line(crowd, i, &waits)->on_done = crowd_pass_on;
        crowd->stopped[i] = mixed ? i % 2 == 0 : i < 6;
    }
    crowd_run(crowd, stood);
    idle = crowd->world->now;
    ghost_release(crowd->world);
    for (int i = 0; i < crowd->factory_count; i++) {
        if (!crowd->stopped[i]) {
            finish(crowd, &crowd->calls[i]);
            assert_yes(crowd->calls[i].answer, &crowd->calls[i].lock);
        }
    }
    idle = crowd->world->now - idle;
    crowd_run(crowd, 10 * LATENCY);
    crowd_close(crowd);
    return idle;
}

TEST(whoever_has_vanished_costs_two_seconds)
{
    for (int mixed = 0; mixed < 2; mixed++) {
        for (int64_t stood = STOOD; stood < STOOD + 5000; stood += 331) {
            int64_t idle = idle_behind_six(stood, mixed != 0);
            assert_in_range(idle, 6 * BRIEF, 6 * BRIEF + 1500);
        }
    }
}

/* --------------------------------------------------------------- whoever lives has all of it */

/* He looks after the lock all the time, and may be given it just then. */
TEST(a_lease_is_whole_when_one_is_told)
{
    int lengthened = 0;
    for (int64_t stood = STOOD - 3 * SETTLED; stood < STOOD + 3000;
         stood += stood % 100 < 20 ? 1 : 17) {
        struct crowd *crowd = begin(1);
        struct world *world = crowd->world;
        struct call *call;
        int64_t freed;
        ghost_hold(world, "k", ENDLESS);
        call = in_line(crowd, 0, &waits);
        crowd_run(crowd, stood);
        freed = world->now;
        ghost_release(world);
        lengthened += world_lease(world, "k") == BRIEF;
        finish(crowd, call);
        assert_true(call->told_at - freed <= 5 * LATENCY);
        has_it_whole(crowd, call);
        crowd_close(crowd);
    }
    assert_true(lengthened > 100);
}

/* The message was lost. He finds out when he looks, and the lease is over by then, or not. */
TEST(a_lease_that_is_found_by_asking_is_whole_too)
{
    int same = 0;
    for (int64_t stood = STOOD; stood < STOOD + 2 * DLOCKI_LOOK_MS + 200; stood += 97) {
        struct crowd *crowd = begin(2);
        struct world *world = crowd->world;
        struct call *one;
        struct call *other;
        int64_t freed;
        ghost_hold(world, "k", ENDLESS);
        one = in_line(crowd, 0, &waits);
        other = in_line(crowd, 1, &waits);
        crowd_run(crowd, stood);
        freed = world->now;
        world_fault(world, FAULT_DROP_REPLY, A_MESSAGE);
        ghost_release(world);
        crowd_run(crowd, DLOCKI_LOOK_MS + 10 * LATENCY);
        same += one->told != 0 && one->told_at < freed + BRIEF;
        if (one->told == 0) { /* the other one has looked first */
            struct call *call = one;
            one = other;
            other = call;
        }
        has_it_whole(crowd, one);
        crowd_release(one);
        finish(crowd, other);
        has_it_whole(crowd, other);
        crowd_close(crowd);
    }
    assert_true(same > 20);
}

/* The answer that says since when he stands in line has not come yet. */
TEST(who_does_not_know_since_when_he_stands_there_has_it_whole)
{
    for (int64_t delay = STOOD + 100; delay < STOOD + 1800; delay += 100) {
        struct crowd *crowd = begin(0);
        struct world *world = crowd->world;
        struct fault *fault;
        struct call *call;
        int program = patient(crowd, 10000);
        ghost_hold(world, "k", ENDLESS);
        fault = world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_ASK);
        fault->skip = 1; /* which had no ticket: the inbox did not stand yet */
        fault->delay_ms = delay;
        call = in_line(crowd, program, &waits);
        assert_int_equal(world_ticket_count(world), 1);
        assert_int_equal(record_of(&call->lock)->_score, 0);
        crowd_run(crowd, STOOD);
        ghost_release(world);
        assert_int_equal(world_lease(world, "k"), BRIEF);
        finish(crowd, call);
        has_it_whole(crowd, call);
        crowd_close(crowd);
    }
}

/* -------------------------------------------------------------- the moment that was missed */

static bool is_first(struct world *world, const char *owner)
{
    const struct model_member *ticket = world_ticket(world, "k", 1);
    return ticket != NULL && memcmp(ticket->bytes, owner, DLOCKI_OWNER_LENGTH) == 0;
}

/* He has a new owner, which wants all of the lease at once. */
static void is_served_like_before(struct crowd *crowd, const struct call *call)
{
    const struct world *world = crowd->world;
    has_it_whole(crowd, call);
    assert_false(is_modest(dlock_owner(&call->lock)));
    for (int i = 0; i < world->log_count; i++) {
        assert_true(world->log[i].kind != DLOCKI_COMMAND_EXTEND ||
                    strcmp(world->log[i].owner, dlock_owner(&call->lock)) != 0);
    }
}

/* His machine was busy, and another one has the lock now. He still comes before who came later. */
TEST(who_was_too_slow_keeps_his_place)
{
    for (int64_t stood = STOOD; stood < STOOD + DLOCKI_LOOK_MS + 100; stood += 173) {
        struct crowd *crowd = begin(3);
        struct world *world = crowd->world;
        struct call *slow;
        struct call *next;
        struct call *last;
        ghost_hold(world, "k", ENDLESS);
        slow = in_line(crowd, 0, &waits);
        next = in_line(crowd, 1, &waits);
        last = in_line(crowd, 2, &waits);
        crowd_run(crowd, stood);
        assert_true(is_modest(record_of(&slow->lock)->_owner));
        crowd->stopped[0] = true;
        ghost_release(world);
        finish(crowd, next);
        has_it_whole(crowd, next);
        crowd_run(crowd, 500);
        crowd->stopped[0] = false;
        crowd_run(crowd, 10 * LATENCY);
        assert_int_equal(slow->told, 0);
        assert_true(is_first(world, record_of(&slow->lock)->_owner));
        assert_int_equal(world_ticket_count(world), 2);
        crowd_release(next);
        finish(crowd, slow);
        is_served_like_before(crowd, slow);
        crowd_release(slow);
        finish(crowd, last);
        has_it_whole(crowd, last);
        crowd_close(crowd);
    }
}

/* The news comes after an answer that somebody else has the lock: what it tells of is over. */
TEST(old_news_of_a_moment_keeps_the_place)
{
    for (int64_t delay = 2000; delay < 2900; delay += 47) {
        struct crowd *crowd = begin(2);
        struct world *world = crowd->world;
        struct call *call;
        struct call *last;
        ghost_hold(world, "k", ENDLESS);
        call = in_line(crowd, 0, &waits);
        last = in_line(crowd, 1, &waits);
        crowd_run(crowd, STOOD);
        world_fault(world, FAULT_DELAY, A_MESSAGE)->delay_ms = delay;
        ghost_release(world);
        ghost_hold(world, "k", ENDLESS); /* somebody else has it by now */
        crowd_run(crowd, delay + 10 * LATENCY);
        assert_int_equal(call->told, 0);
        assert_true(is_first(world, record_of(&call->lock)->_owner));
        assert_int_equal(world_ticket_count(world), 2);
        ghost_release(world);
        finish(crowd, call);
        is_served_like_before(crowd, call);
        crowd_release(call);
        finish(crowd, last);
        crowd_close(crowd);
    }
}

/* Nobody whose answers take more than two seconds could ever lengthen such a lease. */
TEST(who_is_far_away_is_served_the_second_time)
{
    for (int64_t way = 1050; way < 2000; way += 130) {
        struct crowd *crowd = begin(0);
        struct world *world = crowd->world;
        int program = patient(crowd, 10000);
        struct call *call;
        ghost_hold(world, "k", ENDLESS);
        call = in_line(crowd, program, &waits);
        crowd_run(crowd, STOOD);
        world->latency_ms = way;
        ghost_release(world);
        crowd_run(crowd, BRIEF + 1);
        assert_string_equal(world_holder(world, "k"), "");
        ghost_hold(world, "k", ENDLESS);
        crowd_run(crowd, 6 * way);
        assert_int_equal(call->told, 0);
        assert_true(is_first(world, record_of(&call->lock)->_owner));
        ghost_release(world);
        finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_false(is_modest(dlock_owner(&call->lock)));
        assert_true(dlock_remaining_ms(&call->lock) > LEASE - 302 - 3 * way);
        world->latency_ms = LATENCY;
        crowd_close(crowd);
    }
}

/* The waiter asks while the message of a short lease is on its way. That queues its old owner
 * again, which is handed the lock just as it is retired. The lock then goes to the new owner. */
TEST(what_the_old_owner_is_given_comes_to_the_new_one)
{
    /* The short lease ends just after the last of these checks. */
    enum { CHECKS = (STOOD + BRIEF - 1) / DLOCKI_LOOK_MS + 1, DELAY = BRIEF + 700 };
    int twice = 0;
    for (int64_t at = LATENCY + 1; at < 5 * LATENCY; at++) {
        struct crowd *crowd = begin(2);
        struct world *world = crowd->world;
        char owner[DLOCKI_OWNER_LENGTH + 1];
        struct call *call;
        struct call *last;
        ghost_hold(world, "k", ENDLESS);
        call = in_line(crowd, 0, &waits);
        last = in_line(crowd, 1, &waits);
        crowd_run(crowd, CHECKS * DLOCKI_LOOK_MS - BRIEF);
        memcpy(owner, record_of(&call->lock)->_owner, sizeof owner);
        world_fault(world, FAULT_DELAY, A_MESSAGE)->delay_ms = DELAY;
        ghost_release(world);
        ghost_hold(world, "k", ENDLESS);
        world_at(world, record_of(&call->lock)->_wake_at - world->now + at, ghost_release);
        finish(crowd, call);
        assert_int_equal(last->told, 0);
        has_it_but_for(crowd, call, DELAY - BRIEF + 100);   /* its message follows the late one */
        twice += world_told(world, 'g', 1) != NULL &&
                 strcmp(owner, dlock_owner(&call->lock)) != 0 &&
                 memcmp(world_told(world, 'g', 1)->text + 2, owner, DLOCKI_OWNER_LENGTH) == 0;
        crowd_release(call);
        finish(crowd, last);
        crowd_close(crowd);
    }
    assert_true(twice >= LATENCY);
}

/* ------------------------------------------------------------------- the fence of what one has */

/* What is sent now arrives so late, with all that follows on the same connection. */
static void send_late(struct crowd *crowd, int64_t at, int64_t latency_ms)
{
    struct world *world = crowd->world;
    crowd_run(crowd, at - 1 - world->now);
    world->latency_ms = latency_ms;
    crowd_run(crowd, 1);
    world->latency_ms = LATENCY;
}

/* He has just asked when he is given the lock. That question is still under way when the moment is
 * over: it takes the lock anew, with another fence. Only its like can tell which. */
TEST(who_is_given_it_while_he_asks_has_the_fence_of_what_he_has)
{
    int anew = 0;
    for (int64_t late = 100; late < 5000; late += 300) {
        struct crowd *crowd = begin(0);
        struct world *world = crowd->world;
        int program = patient(crowd, 10000);
        struct call *call;
        uint64_t given;
        ghost_hold(world, "k", ENDLESS);
        call = in_line(crowd, program, &waits);
        crowd_run(crowd, STOOD);
        send_late(crowd, record_of(&call->lock)->_wake_at, late);
        assert_true(record_of(&call->lock)->_unsure);
        ghost_release(world);
        given = world->fence;
        finish(crowd, call);
        has_it_but_for(crowd, call, late);
        anew += dlock_fence(&call->lock) != given;
        crowd_close(crowd);
    }
    assert_in_range(anew, 5, 16);
}

/* The same where the connection of that question was given up, because an older one was unanswered,
 * and a proxy has it still: it comes in between the moment that another answer has told of, and the
 * request to lengthen that. */
TEST(what_is_lengthened_too_late_may_be_another_lease)
{
    enum { OVERDUE = 3000 };
    int anew = 0;
    for (int64_t late = 1600; late < 2900; late += 100) {
        struct crowd *crowd = begin(0);
        struct world *world = crowd->world;
        int program = patient(crowd, OVERDUE);
        struct call *call;
        uint64_t given;
        world->direct = false;
        ghost_hold(world, "k", ENDLESS);
        ghost_hold(world, "j", ENDLESS);
        call = in_line(crowd, program, &waits);
        crowd_run(crowd, record_of(&call->lock)->_wake_at - 100 - world->now);
        world->latency_ms = OVERDUE + BRIEF + 300;
        (void)crowd_acquire(crowd, program, "j", &no_wait);
        crowd_run(crowd, 101);
        assert_true(record_of(&call->lock)->_unsure);
        world->latency_ms = LATENCY;
        crowd_run(crowd, OVERDUE);
        assert_true(!record_of(&call->lock)->_unsure);
        ghost_release(world);
        given = world->fence;
        send_late(crowd, world->now + LATENCY, late);
        assert_true(phase_of(&call->lock) == DLOCKI_PHASE_CONFIRM);
        finish(crowd, call);
        has_it_but_for(crowd, call, late);
        anew += dlock_fence(&call->lock) != given;
        world_delete(world, "j");
        crowd_close(crowd);
    }
    assert_in_range(anew, 3, 12);
}

/* ----------------------------------------------------------------------------- operators' news */

/* Somebody is given the lock, and an operator takes it away at once, while a question of his is on
 * its way: that gets it anew. What he is told of the operator comes `delay_ms` later. */
static void taken_and_had_anew(struct crowd *crowd, struct call *call, int64_t delay_ms,
                               bool knows_nothing)
{
    struct world *world = crowd->world;
    struct fault *fault = world_fault(world, FAULT_DELAY, A_MESSAGE);
    fault->delay_ms = delay_ms;
    fault->skip = !knows_nothing; /* else he is told in time that it was given to him */
    crowd_run(crowd, record_of(&call->lock)->_wake_at + 1 - world->now);
    assert_true(record_of(&call->lock)->_unsure);
    ghost_release(world);
    ghost_run(world, SCRIPT_TEXT(BREAK), "k", "", "");
    assert_string_equal(world_holder(world, "k"), "");
    assert_memory_equal(world_told(world, 'b', 0)->text + 2, record_of(&call->lock)->_owner,
                        DLOCKI_OWNER_LENGTH);
    finish(crowd, call);
    has_it_but_for(crowd, call, record_of(&call->lock)->_is_renewed ? LEASE / 10 - LEASE / 100 : 0);
    assert_memory_equal(world_told(world, 'b', 0)->text + 2, record_of(&call->lock)->_owner,
                        DLOCKI_OWNER_LENGTH);
}

static void extend_slowly(struct call *call, int64_t delay_ms)
{
    world_fault(&the_world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = delay_ms;
    call->told = 0;
    assert_true(dlock_extend_start(&call->lock, 0, crowd_done, call));
}

/* The message does not say which lease it means. The lock is given up, and not left held. */
TEST(late_news_of_a_break_ends_the_owners_next_lease)
{
    enum { DELAY = 400, RENEWS = 1, EXTENDS = 2, KNOWS_NOTHING = 4, CASES = 8 };
    for (int way = 0; way < CASES; way++) {
        const dlock_options options = {
            .expiry_ms = LEASE, .wait_ms = DLOCK_FOREVER, .auto_renew = (way & RENEWS) != 0};
        struct crowd *crowd = begin(1);
        struct world *world = crowd->world;
        struct call *other;
        struct call *call;
        ghost_hold(world, "k", ENDLESS);
        ghost_hold(world, "j", ENDLESS);
        other = crowd_acquire(crowd, 0, "j", &waits); /* so that the inbox stays */
        call = in_line(crowd, 0, &options);
        crowd_run(crowd, STOOD);
        taken_and_had_anew(crowd, call, DELAY, (way & KNOWS_NOTHING) != 0);
        crowd_run(crowd, DELAY - 50);
        if ((way & EXTENDS) != 0) {
            extend_slowly(call, 100);
        }
        crowd_run(crowd, 200);
        assert_false(dlock_is_acquired(&call->lock));
        assert_int_equal(call->lost, (way & EXTENDS) == 0);
        assert_string_equal(world_holder(world, "k"), "");
        assert_int_equal(dlock_why(&call->lock)->code, DLOCK_LOST);
        ghost_release_key(world, "j");
        finish(crowd, other);
        crowd_close(crowd);
    }
}

/* ------------------------------------------------------------- connections that are given up */

/* Its connection is given up, because an older question was unanswered; so it asks anew, has the
 * lock, and gives it back. Where the first question came in after all, it would take the lock for
 * nobody. Only a proxy can still deliver it, followed by its undo. */
TEST(a_question_does_not_arrive_after_its_connection)
{
    enum { UNDER_WAY = 8000 };
    for (int way = 0; way < 4; way++) {
        const dlock_options options = {
            .expiry_ms = LEASE, .wait_ms = 20000, .no_queue = way % 2 != 0};
        struct crowd *crowd = begin(1);
        struct world *world = crowd->world;
        struct call *call;
        world->direct = way < 2;
        ghost_hold(world, "j", ENDLESS);
        crowd_release(crowd_take(crowd, 0, "k", &no_wait));
        crowd_run(crowd, 1000);
        world->latency_ms = UNDER_WAY;
        (void)crowd_acquire(crowd, 0, "j", &no_wait);
        crowd_run(crowd, 200);
        call = crowd_acquire(crowd, 0, "k", &options);
        crowd_run(crowd, 1);
        world->latency_ms = LATENCY;
        finish(crowd, call);
        assert_in_range(world->now - WORLD_START, 2000, 2300);
        has_it_whole(crowd, call);
        crowd_release(call);
        finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        crowd_run(crowd, UNDER_WAY + 100);
        assert_string_equal(world_holder(world, "k"), "");
        assert_int_equal(world_counter(world, "k") == call->fence, world->direct);
        assert_int_equal(world->aborts, 1);
        world_delete(world, "j");
        world_delete(world, "k");
        crowd_close(crowd);
    }
}

/* What is given back may arrive as late as it likes. */
TEST(what_gives_back_arrives_after_its_connection)
{
    enum { UNDER_WAY = 4000 };
    for (int undoes = 0; undoes < 2; undoes++) {
        struct crowd *crowd = begin(1);
        struct world *world = crowd->world;
        struct call *call;
        if (undoes != 0) {
            ghost_hold(world, "k", ENDLESS);
            call = in_line(crowd, 0, &waits);
        } else {
            call = crowd_take(crowd, 0, "k", &no_wait);
        }
        world->latency_ms = UNDER_WAY;
        world->addresses[0].delay_ms = DLOCKI_NEVER; /* nobody can connect any more */
        if (undoes != 0) {
            dlock_cancel(&call->lock);
        } else {
            crowd_release(call);
        }
        crowd_run(crowd, UNDER_WAY - 100);
        assert_int_equal(call->told, 1);
        assert_false(world->sockets[0].open);
        assert_int_equal(world_ticket_count(world), undoes);
        assert_int_equal(world_key_count(world), 1);
        crowd_run(crowd, 200);
        assert_int_equal(world_ticket_count(world), 0);
        assert_int_equal(world_key_count(world), undoes);
        assert_int_equal(world->aborts, 0);
        world->latency_ms = LATENCY;
        world->addresses[0].delay_ms = 0;
        world_delete(world, "k");
        crowd_run(crowd, 5000);
        crowd_close(crowd);
    }
}

/* ------------------------------------------------------------------ round trips near the lease */

/* Many locks share a connection. Where every answer takes that long, another one is no faster. */
TEST(slow_answers_do_not_cost_the_connection)
{
    enum { LOCKS = 6, TURNS = 2000 };
    static const dlock_options options = {
        .expiry_ms = 200, .wait_ms = DLOCK_FOREVER, .auto_renew = true};
    static const char *const keys[LOCKS] = {"a", "b", "c", "d", "e", "f"};
    struct crowd *crowd = begin(1);
    crowd_open_inbox(0, "k");
    struct world *world = crowd->world;
    int given_back = 0;
    for (int i = 0; i < LOCKS; i++) {
        (void)crowd_acquire(crowd, 0, keys[i], &options);
    }
    for (int turn = 0; turn < TURNS; turn++) {
        world->latency_ms = 55 + world_pick(world, 30);
        crowd_run(crowd, 10);
        for (int i = 0; i < LOCKS; i++) {
            struct call *call = &crowd->calls[i];
            if (call->told != 0 && dlock_is_acquired(&call->lock)) {
                if (world_pick(world, 4) == 0) { /* some are renewed, and some lapse before */
                    crowd_release(call);
                    given_back++;
                }
            } else if (call->told != 0) {
                assert_int_not_equal(dlock_why(&call->lock)->code, DLOCK_UNREACHABLE);
                crowd_start(call, keys[i], &options);
            }
        }
    }
    assert_true(given_back > TURNS / 10);
    assert_int_equal(world->connects, 2); /* with the inbox */
    world->latency_ms = LATENCY;
    crowd_close(crowd);
}

/* The lock is being given back: whether it was renewed before does not matter any more. */
TEST(a_renewal_that_nobody_needs_does_not_cost_the_connection)
{
    static const dlock_options options = {.expiry_ms = 200, .auto_renew = true};
    for (int64_t delay = 50; delay < 900; delay += 50) {
        struct crowd *crowd = begin(1);
        crowd_open_inbox(0, "k");
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &options);
        world_fault(world, FAULT_DELAY, DLOCKI_COMMAND_EXTEND)->delay_ms = delay;
        crowd_run(crowd, record_of(&call->lock)->_wake_at + 1 - world->now);
        assert_int_equal(phase_of(&call->lock), DLOCKI_PHASE_RENEW);
        crowd_release(call);
        finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_int_equal(world->connects, 2);
        crowd_close(crowd);
    }
}

/* But where answers were quick one that is missing is no reason to lose the lock. */
TEST(a_renewal_that_is_not_answered_is_repeated_in_time)
{
    static const int64_t leases[] = {200, 300, 1000, 3000, LEASE};
    for (size_t i = 0; i < COUNT(leases); i++) {
        const dlock_options options = {.expiry_ms = leases[i], .auto_renew = true};
        struct crowd *crowd = begin(1);
        struct world *world = crowd->world;
        struct call *call = crowd_take(crowd, 0, "k", &options);
        /* A count of the replicas goes ahead of the long lease's renewal. */
        world_fault(world, FAULT_DEAF,
                    leases[i] < LEASE ? DLOCKI_COMMAND_EXTEND : REQUEST_COUNT_REPLICAS);
        crowd_run(crowd, 3 * leases[i]);
        assert_int_equal(call->lost, 0);
        assert_true(dlock_is_acquired(&call->lock));
        assert_int_equal(world->connects, leases[i] < LEASE ? 3 : 4);   /* and an idle inbox */
        crowd_release(call);
        finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        crowd_close(crowd);
    }
}

/* -------------------------------------------------------------------- addresses that are silent */

/* Of a name's addresses only this one answers from now on, and all connections are over. */
static void only_answers(struct world *world, int address)
{
    for (int i = 0; i < world->address_count; i++) {
        world->addresses[i].delay_ms = i == address ? 0 : DLOCKI_NEVER;
    }
    world_cut(world, ANY_SIDE, NULL);
}

/* How long does it take to stand in line, and to have the lock after that? */
static int64_t time_to_line_up(struct crowd *crowd)
{
    struct world *world = crowd->world;
    int64_t began = world->now;
    struct call *call;
    ghost_hold(world, "k", ENDLESS);
    call = crowd_acquire(crowd, 0, "k", &waits);
    while (world_ticket_count(world) == 0) {
        crowd_run(crowd, 1);
        assert_true(world->now < began + 10000);
    }
    began = world->now - began;
    ghost_release(world);
    finish(crowd, call);
    crowd_release(call);
    finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    return began;
}

TEST(the_address_that_answered_is_tried_first)
{
    enum { ADDRESSES = 3, SHARE = DLOCK_DEFAULT_CONNECT_TIMEOUT_MS / ADDRESSES };
    for (int first = 0; first < ADDRESSES; first++) {
        for (int then = 0; then < ADDRESSES; then++) {
            struct crowd *crowd = begin(1);
            struct world *world = crowd->world;
            world->address_count = ADDRESSES;
            only_answers(world, first);
            assert_in_range(time_to_line_up(crowd), SHARE * first, SHARE * first + SETTLED);
            crowd_run(crowd, 1000);
            for (int i = 0; i < 3; i++) {
                only_answers(world, first);
                assert_in_range(time_to_line_up(crowd), 0, SETTLED);
                crowd_run(crowd, 1000);
            }
            only_answers(world, then); /* that may be another one */
            assert_true(time_to_line_up(crowd) <= SHARE * (ADDRESSES - 1) + SETTLED);
            crowd_run(crowd, 1000);
            only_answers(world, then);
            assert_in_range(time_to_line_up(crowd), 0, SETTLED);
            crowd_close(crowd);
        }
    }
}

/* ------------------------------------------------------------------------------- who looks when */

/* Else nobody would notice that a moment is over. */
TEST(who_waits_asks_every_few_seconds_one_after_the_other)
{
    enum { WAITERS = 8, A_LOOK = DLOCKI_LOOK_MS, A_PLACE = 20 };
    const struct seen *last[WAITERS] = {NULL};
    struct crowd *crowd = begin(WAITERS);
    struct world *world = crowd->world;
    int asks = 0;
    ghost_hold(world, "k", ENDLESS);
    for (int i = 0; i < WAITERS; i++) {
        in_line(crowd, i, &waits)->on_done = crowd_pass_on;
    }
    crowd_run(crowd, 24 * A_LOOK);
    for (int i = 0; i < world->log_count; i++) {
        const struct seen *ask = &world->log[i];
        if (ask->kind == DLOCKI_COMMAND_ASK && ask->place > 0) {
            int behind = (int)ask->place - 1;
            int64_t pause = A_LOOK + A_PLACE * behind;
            assert_in_range(behind, 0, WAITERS - 1);
            if (last[behind] != NULL) {
                assert_string_equal(last[behind]->owner, ask->owner);
                assert_in_range(ask->at - last[behind]->at, pause, pause + 3 * LATENCY);
                asks++;
            }
            last[behind] = ask;
        }
    }
    assert_in_range(asks, WAITERS * 20, WAITERS * 24);
    ghost_release(world);
    for (int i = 0; i < WAITERS; i++) {
        finish(crowd, &crowd->calls[i]);
    }
    crowd_close(crowd);
}

int main(void)
{
    watchdog(120);
    return run_suite();
}
