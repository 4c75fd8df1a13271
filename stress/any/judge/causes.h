/* Explains the violations that the judge has found. */
#ifndef ANY_CAUSES_H
#define ANY_CAUSES_H

#include "stress/any/judge/judge.h"

/* Adds to each breach the events that caused it, the facts in one sentence, and a remedy if the
 * facts single one out. A wrong guess would cost the reader more time than none. */
void causes_explain(const struct timeline *timeline, struct ruling *ruling);

#endif /* ANY_CAUSES_H */
