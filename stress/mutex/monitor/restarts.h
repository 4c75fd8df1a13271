/* Notices restarts of the servers that hold no lock at the moment: sentinels, replicas, and the
 * other nodes of a cluster. */
#ifndef BYSTANDERS_H
#define BYSTANDERS_H

#include "stress/shared/judge/history.h"

/* Called in the thread of the bystanders. `from` is in microseconds. */
typedef void bystanders_report(const char *address, enum change_kind kind, int64_t from);

/* Starts a thread that observes the URL's sentinels, and the servers that are added, until the
 * process ends. Call it once in a process. False: the thread could not be started. */
bool bystanders_watch(const char *url, bystanders_report *report);

/* Observes this "host:port", too, unless it does already or has no room. Thread-safe. */
void bystanders_add(const char *address);

#endif /* BYSTANDERS_H */
