/* Fences must grow. */
#ifndef STRESS_JUDGE_FENCES_H
#define STRESS_JUDGE_FENCES_H

#include "tests/stress/paper.h"

TEST(test_fences_grow)
{
    static const struct {
        uint64_t fences[3];
        uint64_t bad;
    } cases[] = {{{1, 2, 3}, 0}, {{1, 5, 9}, 0}, {{1, 1, 2}, 1}, {{5, 4, 6}, 1},
                 {{5, 6, 4}, 1}, {{5, 3, 4}, 2}, {{0, 0, 0}, 2}, {{3, 9, 3}, 1}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        clear(3, 1);
        for (int j = 0; j < 3; j++) {
            hold(j, 100 * j, 100 * j + 10, 100 * j + 50, cases[i].fences[j]);
        }
        assert_bad(FINDING_FENCE, cases[i].bad);
    }
}

TEST(test_fences_grow_across_a_loss_of_data)
{
    clear(2, 1);
    hold(0, 10, 20, 90, 7);
    write_fault(FAULT_FLUSHALL, -1, 100, 150);
    hold(1, 200, 210, 300, 7);
    assert_bad(FINDING_FENCE, 1);
}

/* Nobody knows which of the two was granted first: one was stopped for very long. */
TEST(test_fences_of_an_unknown_order_differ_at_least)
{
    for (int i = 0; i < 3; i++) {
        clear(2, 1);
        enter(0, 0, 10, 9000, 0, (uint64_t[]){4, 6, 5}[i]);
        leave(0, 0, 9100, 9105, DLOCK_LOST);
        hold(1, 100, 110, 200, 5);
        assert_bad(FINDING_FENCE, i == 2);
    }
}

#endif /* STRESS_JUDGE_FENCES_H */
