/* A world of its own for dlocki_open_in: a clock that only moves when somebody waits, randomness
 * from a seed, sockets that are arrays, and at the other end the model of a server, which runs the
 * library's own scripts, and breaks on request. Nothing here sleeps, and a run is the same every
 * time. Any number of factories may live in it, each with its two connections: commands, and the
 * inbox, which is the one that has subscribed. Further connections lead to sentinels, or to the
 * servers of several.h.
 *
 * It includes dlock.h with the implementation, so that statics are in reach; define other limits
 * before it. Programs that use it are linked with tests/harness/model/model.c. */
#ifndef SCRIPTED_H
#define SCRIPTED_H

#include "tests/harness/scripted/parts/limits.h"
#include "tests/harness/scripted/parts/faults.h"
#include "tests/harness/scripted/parts/world.h"
#include "tests/harness/scripted/parts/transit.h"
#include "tests/harness/scripted/parts/keys.h"
#include "tests/harness/scripted/parts/requests.h"
#include "tests/harness/scripted/parts/execution.h"
#include "tests/harness/scripted/parts/server.h"
#include "tests/harness/scripted/parts/kernel.h"
#include "tests/harness/scripted/parts/fixtures.h"
#include "tests/harness/scripted/parts/calls.h"

#endif /* SCRIPTED_H */
