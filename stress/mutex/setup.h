/* What happens before and after a run. */
#ifndef MUTEX_SETUP
#define MUTEX_SETUP

#include <stdbool.h>

bool prepare(void);
void tidy_up(void);

#endif /* MUTEX_SETUP */
