/* What the sentences of steps.c do. An action that returns false cuts the story short. */
#ifndef ANY_ACTIONS_H
#define ANY_ACTIONS_H

#include "stress/any/stage/stage.h"

/* Acquiring and releasing. */
bool start_acquire(struct stage *stage, struct worker *worker);
bool acquire(struct stage *stage, struct worker *worker);
bool try_acquire(struct stage *stage, struct worker *worker);
bool try_once(struct stage *stage, struct worker *worker);
bool serve_waiter(struct stage *stage);
bool start_release(struct stage *stage, struct worker *worker);
bool start_check(struct stage *stage, struct worker *worker);
bool release(struct stage *stage, struct worker *worker);
bool answer(struct stage *stage, struct worker *worker);
bool require_fence(struct stage *stage, struct worker *worker);

/* Probes and pauses. */
bool must_wait(struct stage *stage, struct worker *worker);
bool must_wait_at_the_end(struct stage *stage, struct worker *worker);
bool must_not_wait(struct stage *stage, struct worker *worker);
bool check_lock(struct stage *stage, struct worker *worker);
bool work(struct stage *stage, struct worker *worker, int64_t span);
bool let_pass(struct stage *stage, int64_t span);
bool compete(struct stage *stage, int64_t span);
bool storm(struct stage *stage, int64_t span);

/* Faults. */
bool await_trap(struct stage *stage, struct worker *worker);
bool stop(struct stage *stage, struct worker *worker);
bool crash(struct stage *stage, struct worker *worker);
void cut_off(struct gate *gate);
bool recover(struct stage *stage, struct worker *worker);
bool slow_down(struct stage *stage, int server, int64_t span);
bool recover_server(struct stage *stage, int server, int64_t span);
bool jump_forward(struct stage *stage, int server, int64_t span);
bool jump_back(struct stage *stage, int server, int64_t span);
bool set_clock_forward(struct stage *stage, struct worker *worker, int64_t span);
bool fail_over(struct stage *stage);

/* Runs until a waiter has answered, or only `spare` is left of the holder's lease. */
bool await_decision(struct stage *stage, const struct worker *worker, int64_t spare);

/* After the last step: ends the timeline if the story has not tested what it should. */
void check_proof(struct stage *stage);

/* What those are made of. */
int find_holder(const struct stage *stage);
struct worker *find_waiter(struct stage *stage);
bool is_holder(struct stage *stage, const struct worker *worker);
bool is_done(const struct worker *worker);
bool is_replaced(const struct stage *stage, const struct worker *worker);
bool has_rested(const struct stage *stage, const struct worker *worker);
int count_traps(const struct stage *stage, const struct worker *worker);
bool was_hit(const struct stage *stage, const struct worker *worker);
int64_t rival_sure_until(const struct stage *stage, const struct worker *worker);
bool probe(struct stage *stage, const struct worker *worker, int64_t rival_until);
bool watch(struct stage *stage, struct worker *worker, int64_t span);
bool let_rest(struct stage *stage, struct worker *worker, stage_goal *enough);

#endif /* ANY_ACTIONS_H */
