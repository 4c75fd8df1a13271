/* The actions that ask a holder whether it still has the lock. */
#ifndef ANY_CLAIMS_H
#define ANY_CLAIMS_H

#include "stress/any/stage/stage.h"

bool work(struct stage *stage, struct worker *worker, int64_t span);
bool check_lock(struct stage *stage, struct worker *worker);

/* What those are made of. */
bool is_replaced(const struct stage *stage, const struct worker *worker);
bool let_rest(struct stage *stage, struct worker *worker, stage_goal *enough);
bool watch(struct stage *stage, struct worker *worker, int64_t span);

#endif /* ANY_CLAIMS_H */
