/* Writes the label that describes this holder in `dlock status`. */
#ifndef LABEL_H
#define LABEL_H

#include "cli/base/command.h"

enum { LABEL_MAX = 64 };

/* The text of --label, or else the command's name. Arguments are left out: they may be secret. */
const char *job_name(const struct settings *settings);

/* "HOST:PID JOB" and then `suffix`, in printable ASCII. */
void write_label(char label[LABEL_MAX + 1], const struct settings *settings, const char *suffix);

/* The pid in a label or in a connection's name, if that text names this host; else 0. */
long label_local_pid(const char *text);

#endif /* LABEL_H */
