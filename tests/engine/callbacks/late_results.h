/* A callback that runs late reports success only while the lock is still held. */
#ifndef CALLBACKS_LATE_RESULTS
#define CALLBACKS_LATE_RESULTS

#include "tests/engine/callbacks/diary.h"

static int64_t work_ms;
static struct call *rival;

/* on_done: the work that the lock was wanted for. */
static void work(struct call *call)
{
    (void)call;
    take_time(work_ms);
}

/* on_done: somebody else lines up for what is still to be told, and the work is done. */
static void work_beside_a_rival(struct call *call)
{
    static const dlock_options waits = {.expiry_ms = LONG, .wait_ms = DLOCK_FOREVER};
    rival = crowd_acquire(&the_crowd, 1, "b", &waits);
    work(call);
}

/* on_done: what everybody may rely on. */
static void ours_or_not(struct call *call)
{
    assert_int_equal(call->answer, dlock_is_acquired(&call->lock));
    assert_false(dlock_is_pending(&call->lock));
    assert_code(&call->lock, call->answer       ? DLOCK_OK
                             : call->fence != 0 ? DLOCK_LOST
                                                : DLOCK_TIMEOUT);
}

static void extend(struct call *call)
{
    call->told = 0;
    assert_true(dlock_extend_start(&call->lock, 0, crowd_done, call));
}

/* Two locks are acquired, or extended, at one moment; behind the first answer the program works,
 * and then it hears the second, which is returned. */
static struct call *tell_late(struct crowd *crowd, bool extends, const dlock_options *options,
                              void (*works)(struct call *))
{
    struct call *first = crowd_acquire(crowd, 0, "a", options);
    struct call *second = crowd_acquire(crowd, 0, "b", options);
    if (extends) {
        crowd_finish(crowd, second);
        extend(first);
        extend(second);
    }
    first->on_done = works;
    second->on_done = ours_or_not;
    crowd_finish(crowd, second);
    return second;
}

TEST(what_is_told_late_is_true_only_while_it_is_ours)
{
    for (int extends = 0; extends < 2; extends++) {
        int trues = 0;
        for (work_ms = EXPIRY - 40; work_ms < EXPIRY + 40; work_ms++) {
            struct crowd *crowd = begin(1);
            struct call *call = tell_late(crowd, extends, &brief, work);
            bool answer = call->answer;
            trues += answer;
            crowd_run(crowd, 2 * EXPIRY);
            assert_int_equal(call->told, 1);
            assert_int_equal(call->lost, answer); /* whoever was told "false" knows it */
            assert_string_equal(story("b"), extends ? "ARL" : "AL");
            crowd_close(crowd);
        }
        assert_int_equal(trues, 40 - DRIFT - 2 * LATENCY);
    }
}

/* And not when its lease lapses: who waits for it is served at once. */
TEST(what_is_no_longer_ours_when_it_is_told_is_undone)
{
    for (int extends = 0; extends < 2; extends++) {
        struct crowd *crowd = begin(2);
        struct call *call;
        work_ms = LONG_WORK;
        call = tell_late(crowd, extends, &lengthy, work_beside_a_rival);
        assert_false(call->answer);
        assert_int_equal(rival->told, 0);
        assert_true(world_lease(crowd->world, "b") > 500);
        crowd_finish(crowd, rival);
        assert_yes(rival->answer, &rival->lock);
        assert_in_range(rival->told_at - call->told_at, 0, 5 * LATENCY);
        crowd_close(crowd);
    }
}

static int freed;

/* done: `user` is the handle, from malloc. */
static void free_it(dlock_lock *lock, bool answer, void *user)
{
    assert_ptr_equal(lock, user);
    assert_false(answer);
    memset(lock, 0xa5, sizeof *lock);
    free(lock);
    freed++;
}

TEST(whoever_is_told_false_late_may_free_the_handle)
{
    for (int extends = 0; extends < 2; extends++) {
        struct crowd *crowd = begin(1);
        dlock_factory *factory = crowd->factories[0];
        struct call *first = crowd_take(crowd, 0, "a", &brief);
        static const char *const keys[3] = {"p", "q", "r"};
        dlock_lock *locks[3];
        dlock_stats stats;
        for (int i = 0; i < 3; i++) {
            locks[i] = (dlock_lock *)calloc(1, sizeof *locks[i]);
            assert_non_null(locks[i]);
            if (extends) {
                assert_yes(dlock_acquire(factory, locks[i], keys[i], &brief), locks[i]);
            }
        }
        freed = 0;
        work_ms = LONG_WORK;
        first->on_done = work;
        extend(first);
        for (int i = 0; i < 3; i++) {
            assert_true(extends ? dlock_extend_start(locks[i], LONG, free_it, locks[i])
                                : dlock_acquire_start(factory, locks[i], keys[i], &lengthy, free_it,
                                                      locks[i]));
        }
        crowd_run(crowd, 2 * LATENCY);
        assert_int_equal(freed, 3);
        dlock_stats_get(factory, &stats);
        assert_int_equal(stats.held + stats.pending, 0);
        works_again(factory, "q");
        crowd_run(crowd, 2 * EXPIRY);
        crowd_close(crowd);
    }
}

/* on_done: tries again at once, with the same handle. */
static void once_more(struct call *call)
{
    assert_false(call->answer);
    call->on_done = ours_or_not;
    crowd_start(call, "c", &brief);
}

TEST(whoever_is_told_false_late_may_use_the_handle_again)
{
    struct crowd *crowd = begin(1);
    struct call *first = crowd_acquire(crowd, 0, "a", &brief);
    struct call *call = crowd_acquire(crowd, 0, "b", &brief);
    work_ms = EXPIRY;
    first->on_done = work;
    call->on_done = once_more;
    crowd_finish(crowd, first);
    crowd_finish(crowd, call);
    assert_yes(call->answer, &call->lock);
    assert_int_equal(call->lost, 0);
    crowd_run(crowd, 2 * EXPIRY);
    assert_int_equal(call->lost, 1); /* the second life's end */
    assert_string_equal(story("b"), "AL");
    assert_string_equal(story("c"), "AL");
    crowd_close(crowd);
}

/* on_done: a third of a lease's work, if there is a lock to work with. */
static void work_if_ours(struct call *call)
{
    ours_or_not(call);
    take_time(call->answer ? 300 : 0);
}

TEST(each_in_a_row_of_callbacks_is_told_what_is_so_by_then)
{
    struct crowd *crowd = begin(1);
    struct call *calls[10];
    for (int i = 0; i < 10; i++) {
        const char key[2] = {(char)('a' + i), 0};
        calls[i] = crowd_acquire(crowd, 0, key, &brief);
        calls[i]->on_done = work_if_ours;
    }
    crowd_until(crowd, 10);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(calls[i]->answer, i < 4);
    }
    crowd_run(crowd, 2 * EXPIRY);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(calls[i]->lost, i < 4);
    }
    crowd_close(crowd);
}

/* The loop stands still while its answer comes: too late. Whoever is told LOST may free the handle,
 * and hears no more of it; any other answer leaves the end of the lease to on_lost. */
TEST(an_extend_that_is_read_too_late_is_lost_once)
{
    for (int64_t at = 0; at < EXPIRY - DRIFT; at += 7) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_take(crowd, 0, "k", &brief);
        int code;
        take_time(at);
        extend(call);
        take_time(EXPIRY - DRIFT + at % 5);
        crowd_finish(crowd, call);
        code = dlock_why(&call->lock)->code;
        assert_false(call->answer);
        crowd_run(crowd, 2 * EXPIRY);
        assert_int_equal(call->lost, code != DLOCK_LOST);
        crowd_close(crowd);
    }
}

/* An operator takes it away behind the answer, and before that is told. */
TEST(what_was_taken_away_meanwhile_is_not_ours)
{
    for (int extends = 0; extends < 2; extends++) {
        struct crowd *crowd = begin(1);
        crowd_open_inbox(0, "other");
        struct call *call = crowd_acquire(crowd, 0, "k", &renewed);
        if (extends) {
            crowd_finish(crowd, call);
            extend(call);
        }
        call->on_done = ours_or_not;
        works_again(crowd->factories[0], "other"); /* which reads the answer */
        take_time(4 * LATENCY);
        works_again(crowd->factories[0], "other"); /* the inbox is subscribed */
        assert_true(dlock_is_acquired(&call->lock));
        crowd->meddled = true;
        ghost_run(crowd->world, SCRIPT_TEXT(BREAK), "k", "", "");
        take_time(LATENCY);
        crowd_finish(crowd, call);
        assert_false(call->answer);
        crowd_run(crowd, 2 * EXPIRY);
        assert_int_equal(call->lost, 0);
        assert_string_equal(story("k"), extends ? "ARL" : "AL");
        crowd_close(crowd);
    }
}

/* The answer was read by another call, and the program comes to its loop much later. */
TEST(a_loop_that_was_left_alone_is_told_what_is_so_by_then)
{
    for (int renews = 0; renews < 2; renews++) {
        struct crowd *crowd = begin(1);
        struct call *call = crowd_acquire(crowd, 0, "a", renews ? &renewed : &brief);
        call->on_done = ours_or_not;
        for (int i = 0; i < 20; i++) {
            works_again(crowd->factories[0], "other");
            assert_int_equal(call->told, 0);
            take_time(100);
        }
        crowd_finish(crowd, call);
        assert_int_equal(call->answer, renews);
        assert_int_equal(call->lost, 0);
        crowd_close(crowd);
    }
}

TEST(what_is_given_back_stays_so_however_late_it_is_told)
{
    struct crowd *crowd = begin(1);
    struct call *first = crowd_take(crowd, 0, "a", &brief);
    struct call *second = crowd_take(crowd, 0, "b", &brief);
    work_ms = 10 * EXPIRY;
    first->on_done = work;
    crowd_release(first);
    crowd_release(second);
    crowd_finish(crowd, second);
    assert_yes(second->answer, &second->lock);
    assert_string_equal(story("b"), "AG");
    assert_int_equal(second->lost, 0);
    crowd_close(crowd);
}

TEST(what_counts_as_acquired_without_a_server_ends_as_well)
{
    for (int renews = 0; renews < 2; renews++) {
        dlock_options open = {.expiry_ms = EXPIRY, .fail_open = true, .auto_renew = renews != 0};
        struct crowd *crowd = begin(1);
        struct call *call;
        crowd->world->down = true;
        work_ms = EXPIRY;
        call = tell_late(crowd, false, &open, work);
        assert_true(!call->answer || renews);
        assert_int_equal(call->lost, 0);
        crowd->world->down = false;
        crowd_close(crowd);
    }
}

/* dlock_close tells what is still to be told, and callbacks take their time there, too. */
TEST(what_is_told_by_close_is_true_only_while_it_is_ours)
{
    struct crowd *crowd = begin(2);
    struct call *first = crowd_acquire(crowd, 0, "a", &brief);
    struct call *second = crowd_acquire(crowd, 0, "b", &brief);
    work_ms = EXPIRY;
    first->on_done = work;
    works_again(crowd->factories[0], "other"); /* which reads their answers */
    dlock_close(crowd->factories[0]);
    crowd->factories[0] = NULL;
    assert_int_equal(first->told, 1);
    assert_int_equal(second->told, 1);
    assert_false(second->answer);
    assert_int_equal(second->lost, 0);
    crowd_close(crowd);
}

#endif /* CALLBACKS_LATE_RESULTS */
