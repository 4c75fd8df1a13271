/* The counters of a factory. */
#ifndef LIVE_TOOLS_STATISTICS_H
#define LIVE_TOOLS_STATISTICS_H

#include "tests/live/tools/common.h"

#include <string.h>

TEST(every_counter_counts_what_it_says, LIVE)
{
    struct live *live = live_of(state);
    dlock_factory *factory = live->factory;
    dlock_factory *other = open_factory(live->server.url, NULL);
    dlock_lock lock = DLOCK_INIT;
    dlock_lock held = DLOCK_INIT;
    struct told told = {0};
    dlock_stats stats;
    memset(&stats, 0xAA, sizeof stats);
    dlock_stats_get(factory, &stats);
    static const dlock_stats zero;
    assert_memory_equal(&stats, &zero, sizeof stats);
    for (int i = 0; i < 2; i++) {       /* the server has met the scripts, so that one is one */
        assert_yes(dlock_acquire(other, &lock, "warm", &once), &lock);
        assert_yes(dlock_extend(&lock, 0), &lock);
        assert_yes(dlock_release(&lock), &lock);
    }
    assert_yes(dlock_acquire(factory, &lock, "k", &once), &lock);
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.acquired, 1);
    assert_int_equal(stats.held, 1);
    assert_int_equal(stats.connects, 1);
    assert_int_equal(stats.disconnects, 0);
    uint64_t commands = stats.commands;
    assert_true(commands >= 1);
    assert_yes(dlock_extend(&lock, 0), &lock);
    assert_int_equal(stats_of(factory).renewed, 1);
    assert_int_equal(stats_of(factory).commands, commands + 1);
    assert_no(dlock_acquire(factory, &held, "k", &once), &held, DLOCK_BUSY);
    assert_int_equal(stats_of(factory).not_acquired, 1);
    assert_int_equal(stats_of(factory).commands, commands + 2);
    assert_yes(dlock_release(&lock), &lock);
    assert_int_equal(stats_of(factory).released, 1);
    assert_int_equal(stats_of(factory).held, 0);
    assert_int_equal(stats_of(factory).commands, commands + 3);
    assert_yes(dlock_acquire(factory, &lock, "k", &once), &lock);
    server_do(&live->server, "DEL k");
    assert_no(dlock_extend(&lock, 0), &lock, DLOCK_LOST);
    assert_int_equal(stats_of(factory).lost, 1);
    assert_no(dlock_release(&lock), &lock, DLOCK_LOST);
    assert_int_equal(stats_of(factory).lost, 1);
    assert_int_equal(stats_of(factory).released, 1);
    assert_yes(dlock_acquire(other, &held, "k", &once), &held);
    assert_true(dlock_acquire_start(factory, &lock, "k", &for_ever, tell, &told));
    assert_int_equal(stats_of(factory).pending, 1);
    loop_soon(factory, &live->server, "ZCARD {k}:queue", 1);
    assert_int_equal(stats_of(factory).handed_over, 0);
    assert_int_equal(stats_of(factory).connects, 2);
    assert_yes(dlock_release(&held), &held);
    (void)loop_until(factory, &told.count, 1);
    dlock_stats_get(factory, &stats);
    assert_int_equal(stats.pending, 0);
    assert_int_equal(stats.handed_over, 1);
    assert_int_equal(stats.acquired, 3);
    assert_int_equal(stats.held, 1);
    assert_int_equal(stats.undone, 0);
    assert_true(dlock_release_start(&lock, NULL, NULL));
    assert_int_equal(stats_of(factory).held, 0);
    assert_int_equal(stats_of(factory).debts, 1);
    int64_t end = now_ms() + 5000;
    while (stats_of(factory).debts > 0 && now_ms() < end) {
        (void)loop_for(factory, 2);
    }
    assert_int_equal(stats_of(factory).debts, 0);
    assert_int_equal(stats_of(factory).undone, 1);
    server_do(&live->server, "CLIENT KILL TYPE normal SKIPME yes");
    (void)loop_for(factory, 100);
    assert_yes(loop_acquire(factory, &lock, "k", &once), &lock);
    dlock_stats_get(factory, &stats);
    assert_true(stats.disconnects >= 1);
    assert_true(stats.connects >= 3);
    assert_int_equal(stats.acquired, 4);
    dlock_stats_get(NULL, &stats);
    dlock_stats_get(factory, NULL);
    dlock_close(other);
    live_end(live);
}

#endif /* LIVE_TOOLS_STATISTICS_H */
