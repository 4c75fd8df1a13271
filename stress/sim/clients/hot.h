/* Lives with a hot key: dozens of waiters want one lock, more often than it can serve them.
 * clients/hot.c makes that load, and checks/hot_judge.c has the rules. */
#ifndef SIM_HOT_H
#define SIM_HOT_H

#include "dlock.h"

#include <stdbool.h>
#include <stdint.h>

struct hand;
struct order;
struct scene;
struct world;

/* Over all lives. */
struct hot_counts {
    uint64_t step_outs;
    uint64_t calm_lives;
    uint64_t grants;   /* in those */
    uint64_t used;
};

struct hot {
    bool stands;          /* this life has a hot key                         */
    bool is_calm;         /* it has no faults, or only gentle ones           */
    bool counts;          /* most waiters have a retry_count, and no wait_ms */
    bool has_labels;
    int64_t latency_us;   /* of each server                                  */
    int64_t wait_ms;      /* of most waiters                                 */
    int64_t hold_us;      /* at most                                         */
    int arrivals;         /* in the line                                     */
    int grants;
    int used;             /* grants that a program got                       */
};

/* Draws the load and the life's times, before the faults. Returns the usual lease in ms. */
int hot_begin(struct world *world);

/* After the faults are drawn: makes some lives calm, and ends those early. */
void hot_calm_draw(struct world *world);

dlock_options hot_options(struct hand *hand);

/* When does a hand that has just become idle ask again? */
int64_t hot_asks_at(struct world *world);

void judge_hot_command(struct world *world, const struct order *order, const struct scene *scene);
void judge_hot_acquire(struct world *world, const struct hand *hand, bool answer);
void judge_hot_end(struct world *world);

#endif /* SIM_HOT_H */
