/* Finds the dlocks among this process's ancestors, without the help of the environment. */
#ifndef ANCESTORS_H
#define ANCESTORS_H

#include <sys/types.h>

enum { ANCESTORS_MAX = 256 };

struct ancestors {
    int count;
    pid_t pids[ANCESTORS_MAX];
};

/* The search ends at the first process that the system does not show. */
struct ancestors ancestors_find_dlocks(void);

#endif /* ANCESTORS_H */
