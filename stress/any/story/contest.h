/* The actions in which all workers compete. */
#ifndef ANY_CONTEST_H
#define ANY_CONTEST_H

#include "stress/any/stage/stage.h"

bool compete(struct stage *stage, int64_t span);
bool storm(struct stage *stage, int64_t span);

#endif /* ANY_CONTEST_H */
