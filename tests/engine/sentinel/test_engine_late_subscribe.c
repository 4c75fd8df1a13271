/* The network delays the end of a question, so the sentinel replies before we are subscribed. */
#include "tests/engine/sentinel/planned.h"

enum { GAP_MS = 2 * SETTLE };

/* The command at which the second part begins. */
struct split {
    int command;
    int skip;
};

static const struct split before_address = {DLOCKI_COMMAND_SEEK, 0};
static const struct split before_channels = {DLOCKI_COMMAND_SUBSCRIBE, 0};
static const struct split before_last_channel = {DLOCKI_COMMAND_SUBSCRIBE, 1};

static struct fault *leader_fault(enum fault_kind kind, struct split split)
{
    struct fault *fault = world_fault(&the_world, kind, split.command);
    fault->address = sentinel(0);
    fault->skip = split.skip;
    fault->delay_ms = GAP_MS;
    return fault;
}

/* A new program has a call, and the leader has executed only the first part of its question. */
static struct call *acquire_until_gap(struct crowd *crowd, struct split split)
{
    leader_fault(FAULT_STOP, split);
    struct call *call = crowd_acquire(crowd, 0, "first", &waits);
    crowd_run(crowd, SETTLE);
    assert_true(crowd->world->stopped);
    return call;
}

static const char *chosen_host(const struct crowd *crowd)
{
    return crowd->factories[0]->node.place.host;
}

static void assert_warning_is_heard(struct split split)
{
    struct crowd *crowd = begin();
    struct call *call = acquire_until_gap(crowd, split);

    warn_with(PLANNED);
    crowd_run(crowd, ANNOUNCED_AFTER);
    assert_int_equal(writes(crowd->world), 0);

    promote();
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    crowd_close(crowd);
}

TEST(a_warning_in_the_gap_is_not_lost)
{
    assert_warning_is_heard(before_address);
    assert_warning_is_heard(before_channels);
    assert_warning_is_heard(before_last_channel);
}

TEST(an_announcement_in_the_gap_is_not_lost)
{
    struct crowd *crowd = begin();
    struct call *call = acquire_until_gap(crowd, before_channels);

    promote();
    crowd_finish(crowd, call);
    assert_string_equal(chosen_host(crowd), "host1");
    crowd_close(crowd);
}

/* Nothing else wakes the program during the gap. */
TEST(a_repeat_does_not_wait_for_the_missing_replies)
{
    struct crowd *crowd = begin_in_use();
    leader_fault(FAULT_DELAY, before_address);

    warn_with(PLANNED);
    crowd_run(crowd, SETTLE);
    assert_int_equal(world_seen(crowd->world, DLOCKI_COMMAND_SEEK), SENTINELS + 2);

    promote();
    crowd_run(crowd, 2 * GAP_MS);
    crowd_close(crowd);
}

TEST(no_write_waits_for_a_repeat)
{
    struct crowd *crowd = begin();
    leader_fault(FAULT_DELAY, before_channels);

    assert_in_range(acquire_ms(crowd), 0, GAP_MS - 1);
    crowd_close(crowd);
}

/* The leader has missed one failover when it first replies, and knows of a second one after the
 * gap. Its new epoch arrives long before its new address. */
TEST(a_new_epoch_does_not_count_for_the_old_vote)
{
    struct crowd *crowd = begin();
    names(1, 1, 1);
    names(2, 1, 1);
    struct call *call = acquire_until_gap(crowd, before_channels);

    names(0, 1, 2);
    leader_fault(FAULT_DELAY, before_address);
    crowd_finish(crowd, call);
    assert_string_equal(chosen_host(crowd), "host1");
    assert_int_equal(crowd->world->addresses[0].connects, 0);
    crowd_close(crowd);
}

/* How often does a new program ask the leader, if its address always comes this much later? */
static int questions_with_delay(int64_t delay_ms)
{
    struct crowd *crowd = begin();
    struct fault *fault = leader_fault(FAULT_DELAY, before_address);
    fault->times = 0;
    fault->delay_ms = delay_ms;

    (void)acquire_ms(crowd);
    crowd_run(crowd, 10 * GAP_MS);
    int questions = world_seen(crowd->world, DLOCKI_COMMAND_SEEK) - (SENTINELS - 1);
    crowd_close(crowd);
    return questions;
}

TEST(parts_that_follow_each_other_at_once_cause_no_repeat)
{
    assert_int_equal(questions_with_delay(0), 1);
    assert_int_equal(questions_with_delay(1), 1);
}

TEST(a_network_that_splits_everything_causes_two_repeats)
{
    assert_int_equal(questions_with_delay(2), 3);
    assert_int_equal(questions_with_delay(GAP_MS), 3);
}

/* The only sentinel's second reply is still incomplete when the master is checked. */
TEST(an_incomplete_reply_does_not_replace_the_last_one)
{
    struct crowd *crowd = begin();
    model_switches(sentinel(0)->model)->master_id = "0000000000000000000000000000000000000000";
    sentinel(1)->now_errno = ECONNREFUSED;
    sentinel(2)->now_errno = ECONNREFUSED;
    crowd->world->addresses[0].delay_ms = SETTLE;
    leader_fault(FAULT_DELAY, before_channels)->delay_ms = LATENCY;
    leader_fault(FAULT_PIECES, (struct split){DLOCKI_COMMAND_EPOCH, 1})->bytes = 20;

    (void)acquire_ms(crowd);
    assert_int_equal(crowd->world->addresses[0].connects, 1);
    crowd_close(crowd);
}

/* The only sentinel names the master, and then replies to the repeat with an invalid port. */
TEST(a_malformed_address_does_not_change_the_last_vote)
{
    static const char *const replies[] = {"*2\r\n$5\r\nhost1\r\n$1\r\n0\r\n",
                                          "*2\r\n$5\r\nhost1\r\n$0\r\n\r\n"};
    for (size_t i = 0; i < sizeof replies / sizeof *replies; i++) {
        struct crowd *crowd = begin();
        sentinel(1)->now_errno = ECONNREFUSED;
        sentinel(2)->now_errno = ECONNREFUSED;
        leader_fault(FAULT_DELAY, before_channels)->delay_ms = LATENCY;
        world_answer(crowd->world, DLOCKI_COMMAND_SEEK, replies[i])->skip = 1;

        struct call *call = crowd_acquire(crowd, 0, "first", &waits);
        crowd_finish(crowd, call);
        assert_yes(call->answer, &call->lock);
        assert_true(world_seen(crowd->world, DLOCKI_COMMAND_SEEK) >= 2);
        assert_int_equal(crowd->factories[0]->node.place.port, PORT);
        assert_int_equal(crowd->world->addresses[0].connects, 1);
        crowd_close(crowd);
    }
}

int main(void)
{
    return run_suite();
}
