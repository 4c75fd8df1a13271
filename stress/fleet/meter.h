/* Counts TLS handshakes inside the servers, through the library of preload/handshakes.c. A client
 * cannot count them: it does not know how much work the server did for a connection that failed. */
#ifndef METER_H
#define METER_H

#include <stdatomic.h>

/* The environment variable with the path of the file that holds a struct meter. */
#define METER_VARIABLE "FLEET_METER"

/* Shared by this program and all of its servers. */
struct meter {
    atomic_int handshakes;   /* for which a server has signed               */
    atomic_int closed;       /* connections that ended after such a handshake */
    atomic_int delay_ms;     /* a server sleeps this long in each handshake */
};

/* Creates the program's one meter. Complains and returns NULL on failure. */
struct meter *meter_open(void);

/* The variables that make a server use the meter, as `under` for redis_start. */
const char *const *meter_variables(void);

#endif /* METER_H */
