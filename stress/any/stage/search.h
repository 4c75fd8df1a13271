/* Searches the processes that this program has started. */
#ifndef ANY_SEARCH_H
#define ANY_SEARCH_H

#include "stress/any/stage/process.h"

enum { ANY_SESSION = -1 };

/* Calls `is_wanted` for each process of a session that this process has started, until it returns
 * true. */
bool process_find(pid_t session, bool (*is_wanted)(void *user, pid_t pid), void *user);

/* Has the session a thread that runs, or waits for a processor or a disk? */
bool process_is_busy(pid_t session);

/* False if no process of either session has a TCP socket. */
bool process_may_use_tcp(const struct process *process);

bool kernel_lists_children(void);
bool is_our_child(pid_t pid);

#endif /* ANY_SEARCH_H */
