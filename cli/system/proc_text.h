/* Parses the files of Linux's /proc. Any user can choose the name of a process in them. */
#ifndef PROC_TEXT_H
#define PROC_TEXT_H

#include "cli/system/processes.h"

enum { NAMESPACES_MAX = 33 };

/* Reads a line that begins with "NSpid:", or NULL. Returns how many numbers it has. */
int proc_parse_pids(char *line, pid_t pids[NAMESPACES_MAX]);

/* Reads the file stat: all but the ids of the process itself. False: it is NULL or malformed. */
bool proc_parse_stat(const char *line, struct process *process);

#endif /* PROC_TEXT_H */
