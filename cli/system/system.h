/* What Linux can do and other systems cannot, with the nearest replacement for each. Only system.c,
 * processes.c and clock.c depend on the system. -DPORTABLE_ONLY selects the replacements on Linux
 * too, so that they can be tested there. */
#ifndef SYSTEM_H
#define SYSTEM_H

#include "cli/system/signals.h"

#include <stddef.h>

/* Makes this process the parent of its descendants' orphans. False: the system cannot. */
bool system_adopt_orphans(void);

/* Sets the name that killall and pkill match, if the system allows that. */
void system_set_name(const char *name);

/* Asks to be scheduled ahead of ordinary processes. Only root on Linux gets that, and not under a
 * filter for system calls. */
void system_run_first(void);

/* The server, or the reader of a pipe, sees the end only when every copy has been closed. */
void system_close_all_but(const int *own, size_t count);

/* Makes the kernel send TERM to the group when the last process that holds both ends of this pipe
 * has died. Group 0 turns that off. False: the system cannot. */
bool system_aim_tripwire(const int ends[2], pid_t group);

/* Makes an aimed tripwire send KILL instead. */
void system_sharpen_tripwire(const int ends[2]);

/* Processes for which this number differs may not see each other's pids. 0 = unknown. */
uint64_t system_pid_namespace(void);

/* Who sent a signal, from the fields of its siginfo_t. */
enum origin system_origin(int number, int code, pid_t sender);

/* False: system_origin() takes the terminal's TSTP, TTIN and TTOU for those of a process. */
bool system_knows_origins(void);

/* Sleeps until one of the descriptors is readable, or until that time on clock_ms(), even if the
 * host is suspended meanwhile. It may return early. Descriptors of -1 are ignored. */
enum { SYSTEM_WAIT_FDS = 3 };
void system_wait(const int fds[SYSTEM_WAIT_FDS], int64_t until);

#endif /* SYSTEM_H */
