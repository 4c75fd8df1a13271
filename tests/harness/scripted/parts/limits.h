/* The headers, sizes and starting times of the scripted world. */
#ifndef SCRIPTED_LIMITS_H
#define SCRIPTED_LIMITS_H

#include "tests/harness/library.h"
#include "tests/harness/model/model.h"
#include "tests/harness/random.h"
#include "tests/harness/model/request.h"
#include "tests/harness/model/stream.h"

#include <arpa/inet.h>

#define WORLD_SEVERAL 9   /* the default of several.h */
#ifndef WORLD_SERVERS
#define WORLD_SERVERS 0   /* room for the servers of several.h */
#endif

/* The kernel and the server take longer to compile than most suites run. So for the two usual sizes
 * of a world, suites share them: see tests/harness/linked/world.h. This names the shared code. */
#if defined(WORLD_IS_LINKED) && WORLD_SERVERS == 0
#define WORLD_SHARED(name) name##_of_one
#elif defined(WORLD_IS_LINKED) && WORLD_SERVERS == WORLD_SEVERAL
#define WORLD_SHARED(name) name##_of_several
#endif

enum {
    WORLD_FD = 1000, /* fake descriptors begin here: sockets                       */
    WORLD_SET_FD = 10000,
    WORLD_TIMER_FD = 20000,
    WORLD_SOCKETS = 96 + 2 * WORLD_SERVERS,
    WORLD_SETS = 64,      /* sets of descriptors, and as many timers                    */
    WORLD_WATCHED = 13 + 2 * WORLD_SERVERS,   /* descriptors in one set */
    WORLD_FAULTS = 8,
    WORLD_EVENTS = 16,
    WORLD_LOG = 2048,
    WORLD_ADDRESSES = 8 + WORLD_SERVERS,
    WORLD_SPINS = 3 * DLOCKI_OUT_MAX, /* waits in one instant: three full buffers, bytewise */
    TICKET_LENGTH = 64,
    ANY_COMMAND = -1,
    A_MESSAGE = -2 /* no command, but what a PUBLISH sends to one inbox          */
};

#define WORLD_START INT64_C(1000000)
/* What the server's clock says at WORLD_START, in microseconds. */
#define WORLD_WALL_US INT64_C(1700000000000000)

#endif /* SCRIPTED_LIMITS_H */
