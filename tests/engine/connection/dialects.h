/* Locks on servers whose scripts behave differently from those of Redis 7.0. */
#ifndef CONNECTION_DIALECTS
#define CONNECTION_DIALECTS

#include "tests/engine/connection/troubles.h"

/* Taken, refused to another, waited for, handed over, renewed, given back. */
TEST(a_lock_works_on_every_server_that_can_do_it, PLAIN)
{
    static const enum dialect able[] = {REDIS_70, REDIS_62, DRAGONFLY, KVROCKS};
    static const dlock_options renewed = {.expiry_ms = 3000, .wait_ms = 60000, .auto_renew = true};
    for (size_t i = 0; i < COUNT(able); i++) {
        struct crowd *crowd = speaks(able[i], 4);
        struct call *first = crowd_take(crowd, 0, "k", &renewed);
        struct call *others[3];
        uint64_t fence = first->fence;
        assert_true(fence >= (uint64_t)WORLD_WALL_US);
        crowd_finish(crowd, crowd_acquire(crowd, 1, "k", &no_wait));
        assert_code(&crowd->calls[1].lock, DLOCK_BUSY);
        for (int n = 0; n < 3; n++) {
            others[n] = crowd_acquire(crowd, 1 + n, "k", &renewed);
            crowd_run(crowd, 50);
        }
        crowd_run(crowd, 10000);
        assert_true(dlock_is_acquired(&first->lock));
        crowd_release(first);
        for (int n = 0; n < 3; n++) {
            int64_t freed = crowd->world->now;
            crowd_finish(crowd, others[n]);
            assert_yes(others[n]->answer, &others[n]->lock);
            assert_true(others[n]->told_at - freed <= 6 * LATENCY);
            assert_true(others[n]->fence > fence);
            fence = others[n]->fence;
            crowd_run(crowd, 5000);
            assert_true(dlock_is_acquired(&others[n]->lock));
            crowd_release(others[n]);
        }
        crowd_run(crowd, 100);
        crowd_close(crowd);
    }
}

TEST(a_server_that_cannot_do_it_says_so_at_once, PLAIN)
{
    static const struct {
        enum dialect dialect;
        const char *says;
    } unable[] = {{NO_ZADD, "denies"}, {REDIS_60, "6.2"}};
    for (size_t i = 0; i < COUNT(unable); i++) {
        for (size_t how = 0; how < COUNT(tries); how++) {
            for (int fail_open = 0; fail_open < 2; fail_open++) {
                struct crowd *crowd = speaks(unable[i].dialect, 1);
                dlock_options options = tries[how].options;
                struct call *call;
                options.fail_open = fail_open;
                call = crowd_acquire(crowd, 0, "k", &options);
                crowd_run(crowd, 6 * LATENCY);
                assert_int_equal(call->told, 1);
                assert_no(call->answer, &call->lock, DLOCK_REFUSED);
                assert_non_null(strstr(dlock_why(&call->lock)->text, unable[i].says));
                crowd_close(crowd);
            }
        }
    }
}

/* The address leads to the new master by then. A waiter keeps its place, a holder its lock. */
TEST(a_demoted_master_is_left_whatever_it_says, PLAIN)
{
    static const enum dialect able[] = {REDIS_70, REDIS_62, DRAGONFLY, KVROCKS};
    static const dlock_options renewed = {.expiry_ms = 3000, .wait_ms = 60000, .auto_renew = true};
    for (size_t i = 0; i < COUNT(able); i++) {
        struct crowd *crowd = speaks(able[i], 2);
        struct world *world = crowd->world;
        struct call *holder = crowd_take(crowd, 0, "k", &renewed);
        struct call *waiter = crowd_acquire(crowd, 1, "k", &waits);
        int connects;
        crowd_run(crowd, 1500); /* an inbox that was made just now may be that of the new one */
        connects = world->connects;
        demoted = world->socket_number;
        crowd_run(crowd, 4000);
        assert_int_equal(world->connects, connects + 4); /* both of each program */
        assert_true(dlock_is_acquired(&holder->lock));
        assert_int_equal(waiter->told, 0);
        crowd_release(holder);
        crowd_run(crowd, 6 * LATENCY);
        assert_int_equal(waiter->told, 1);
        assert_yes(waiter->answer, &waiter->lock);
        crowd_close(crowd);
    }
}

#endif /* CONNECTION_DIALECTS */
