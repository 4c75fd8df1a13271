/* Counts descriptors and threads, and finds loopback addresses. */
#ifndef SUPPORT_RESOURCES_H
#define SUPPORT_RESOURCES_H

#include "tests/harness/base.h"

/* Open descriptors of this process; its threads. */
int descriptors(void);
int threads(void);

/* A loopback port for a server to listen on. For a connection that must fail, see closed_port. */
int free_port(void);

/* Has this machine an IPv6 loopback? */
bool has_ipv6(void);

#endif /* SUPPORT_RESOURCES_H */
