/* dlock_adopt: one factory continues with a lock that another one acquired and forgot. */
#include "tests/engine/features/clients.h"

enum { ADOPT = DLOCKI_COMMAND_ADOPT };

static char owner[64];

/* Returns the fence. */
static uint64_t give_away(struct call *giver)
{
    assert_true(holds(giver));
    strcpy(owner, dlock_owner(&giver->lock));
    dlock_forget(&giver->lock);
    return giver->fence;
}

static bool adopt(dlock_lock *lock, const dlock_options *options)
{
    bool adopted = dlock_adopt(first_factory(), lock, "k", owner, options);
    run(SETTLE);
    return adopted;
}

TEST(the_owner_and_the_fence_are_kept_and_the_lease_is_extended, SCENE)
{
    uint64_t fence = give_away(arrive(WRITER));
    dlock_lock *lock = new_handle();
    arrive(WRITER);
    run(1000);
    assert_yes(adopt(lock, OPTIONS(.expiry_ms = LEASE)), lock);
    assert_string_equal(dlock_owner(lock), owner);
    assert_int_equal(dlock_fence(lock), fence);
    assert_int_equal(dlock_remaining_ms(lock), VALID - TRIP - SETTLE);
    assert_int_equal(stats_of(first_factory()).acquired, 1);
    assert_yes(dlock_extend(lock, 0), lock);
    assert_yes(dlock_release(lock), lock);
    run(SETTLE);
    assert_picture("--0");
}

TEST(a_seat_is_kept_even_if_a_lower_one_is_free_and_a_writer_waits, SCENE)
{
    struct call *first = arrive(3);
    uint64_t fence = give_away(arrive(3));
    dlock_lock *lock = new_handle();
    leave(first);
    arrive(WRITER);
    assert_no(adopt(lock, OPTIONS(.holders = READER)), lock, DLOCK_ARGUMENT);
    assert_yes(adopt(lock, OPTIONS(.holders = 3)), lock);
    assert_picture("--1.");
    assert_int_equal(dlock_fence(lock), fence);
}

TEST(the_options_of_the_adopter_apply, SCENE)
{
    dlock_info info;
    dlock_lock *lock = new_handle();
    give_away(arrive_with(NULL, OPTIONS(.no_fence = true, .label = "scheduler")));
    assert_yes(adopt(lock, OPTIONS(.no_fence = true, .label = "worker", .margin_ms = 5000)), lock);
    assert_true(dlock_remaining_ms(lock) + 5000 < world_lease(&the_world, "k"));
    assert_true(dlock_inspect(first_factory(), "k", 0, &info, NULL));
    assert_string_equal(info.label, "worker");
    assert_int_equal(dlock_fence(lock), 0);
}

TEST(an_expired_lock_is_lost_and_stays_free, SCENE)
{
    dlock_lock *lock = new_handle();
    for (int i = 0; i < 8; i++) {
        const dlock_options options = {.expiry_ms = 100, .holders = i / 2 - 1, .no_fence = i % 2};
        give_away(arrive_with(NULL, &options));
        run(100);
        assert_no(adopt(lock, &options), lock, DLOCK_LOST);
        assert_null(world_find(&the_world, "k"));
    }
}

TEST(an_expired_seat_is_lost_although_there_is_room, SCENE)
{
    arrive(3);
    give_away(arrive_with(NULL, OPTIONS(.expiry_ms = 100, .holders = 3)));
    dlock_lock *lock = new_handle();
    run(100);
    assert_no(adopt(lock, OPTIONS(.holders = 3)), lock, DLOCK_LOST);
    arrive(3);
    assert_picture("0--1");
}

TEST(it_does_not_wait_for_another_holder, SCENE)
{
    dlock_lock *lock = new_handle();
    give_away(arrive(WRITER));
    ghost_hold(&the_world, "k", AGES);
    int64_t began = the_world.now;
    assert_no(adopt(lock, OPTIONS(.wait_ms = AGES, .retry_count = 5)), lock, DLOCK_LOST);
    assert_int_equal(the_world.now - began, TRIP + SETTLE);
    assert_int_equal(world_ticket_count(&the_world), 0);
}

TEST(a_reader_cannot_be_adopted_as_a_writer_nor_the_reverse, SCENE)
{
    dlock_lock *lock = new_handle();
    for (int32_t holders = READER; holders <= WRITER; holders++) {
        give_away(arrive(holders));
        assert_false(adopt(lock, OPTIONS(.holders = holders == READER ? WRITER : READER)));
        assert_yes(adopt(lock, OPTIONS(.holders = holders)), lock);
        assert_yes(dlock_release(lock), lock);
    }
}

TEST(the_value_of_a_shared_key_is_no_owner, SCENE)
{
    dlock_lock *lock = new_handle();
    arrive(READER);
    strcpy(owner, world_holder(&the_world, "k"));
    assert_false(adopt(lock, NULL));
    assert_picture("-r");
}

TEST(after_a_failure_the_lock_is_untouched_and_the_call_can_be_repeated, SCENE)
{
    static const enum fault_kind faults[] = {FAULT_MUTE, FAULT_CLOSE_AFTER, FAULT_ANSWER};
    const dlock_options options = {.fail_open = true, .label = "worker"};
    dlock_lock *lock = new_handle();
    for (size_t i = 0; i < COUNT(faults); i++) {
        uint64_t fence = give_away(arrive(WRITER));
        struct fault *fault = world_fault(&the_world, faults[i], ADOPT);
        fault->times = 0;
        fault->text = SAYS_UNKNOWN;
        assert_no(adopt(lock, &options), lock, DLOCK_UNREACHABLE);
        the_world.fault_count = 0;
        run(2000);
        assert_yes(adopt(lock, &options), lock);
        assert_int_equal(dlock_fence(lock), fence);
        assert_yes(dlock_release(lock), lock);
    }
}

TEST(one_broken_connection_does_not_fail_the_call, SCENE)
{
    dlock_lock *lock = new_handle();
    give_away(arrive(WRITER));
    world_fault(&the_world, FAULT_CLOSE_AFTER, ADOPT);
    assert_yes(adopt(lock, NULL), lock);
    assert_string_equal(dlock_owner(lock), owner);
}

TEST(the_handle_acquires_with_a_new_owner_afterwards, SCENE)
{
    dlock_lock *lock = new_handle();
    give_away(arrive(WRITER));
    assert_yes(adopt(lock, NULL), lock);
    assert_no(adopt(lock, NULL), lock, DLOCK_ARGUMENT);
    assert_true(dlock_break(first_factory(), "k", 0, NULL));
    assert_no(dlock_extend(lock, 0), lock, DLOCK_LOST);
    assert_yes(dlock_acquire(first_factory(), lock, "k", NULL), lock);
    assert_string_not_equal(dlock_owner(lock), owner);
}

TEST(an_invalid_owner_is_refused, SCENE)
{
    static const char *const invalid[] = {NULL,
                                          "",
                                          "dl1-",
                                          "dl1-0123456789abcdef0123456789abcde",
                                          "dl1-0123456789abcdef0123456789abcdef0",
                                          "dl2-0123456789abcdef0123456789abcdef",
                                          "dl1-0123456789abcdef 123456789abcdef"};
    dlock_lock *lock = new_handle();
    for (size_t i = 0; i < COUNT(invalid); i++) {
        assert_no(dlock_adopt(first_factory(), lock, "k", invalid[i], NULL), lock, DLOCK_ARGUMENT);
        assert_says(dlock_why(lock), "owner");
    }
    assert_false(dlock_adopt(first_factory(), NULL, "k", owner, NULL));
    assert_no(dlock_adopt(NULL, lock, "k", owner, NULL), lock, DLOCK_ARGUMENT);
    assert_int_equal(the_world.served, 0);
}

TEST(an_owner_may_end_with_a_line_break, SCENE)
{
    dlock_lock *lock = new_handle();
    give_away(arrive(WRITER));
    strcat(owner, "\n");
    assert_yes(adopt(lock, NULL), lock);
}

TEST(replicas_must_confirm_the_new_lease, SCENE)
{
    dlock_factory *factory = crowd_join(&the_crowd, &fake_kernel, &(dlock_config){.replicas = 1});
    dlock_lock *lock = new_handle();
    give_away(arrive(WRITER));
    assert_no(dlock_adopt(factory, lock, "k", owner, NULL), lock, DLOCK_UNREACHABLE);
    world_switches(&the_world)->replicas = 1;
    assert_yes(dlock_adopt(factory, lock, "k", owner, NULL), lock);
}

static void dawdle(const dlock_event *event, void *user)
{
    (void)user;
    world_sleep(&the_world, event->kind == DLOCK_EVENT_ACQUIRED ? 1000 : 0);
}

TEST(a_result_that_comes_after_the_validity_is_a_failure, SCENE)
{
    dlock_factory *slow = crowd_join(&the_crowd, &fake_kernel, &(dlock_config){.on_event = dawdle});
    const dlock_options options = {.expiry_ms = 1000, .margin_ms = 800};
    dlock_lock *lock = new_handle();
    give_away(arrive(WRITER));
    reply_late(ADOPT, 500);
    assert_no(adopt(lock, &options), lock, DLOCK_UNREACHABLE);
    assert_no(dlock_adopt(slow, lock, "k", owner, &options), lock, DLOCK_LOST);
    run(LEASE);
}
