/* The actions that begin and end faults. */
#ifndef ANY_FAULTS_H
#define ANY_FAULTS_H

#include "stress/any/stage/stage.h"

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

/* What those are made of. */
int count_traps(const struct stage *stage, const struct worker *worker);
bool was_hit(const struct stage *stage, const struct worker *worker);

#endif /* ANY_FAULTS_H */
