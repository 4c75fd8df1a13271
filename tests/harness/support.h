/* What the live tests share: throw-away servers, a proxy that breaks things on purpose, children,
 * a stopwatch, a count of descriptors.
 *
 * Everything started here is stopped and removed whatever happens: at the end of a test by its
 * teardown, at exit by a list, on a signal by a handler, and when the test program is killed by
 * the kernel (PR_SET_PDEATHSIG). A server that cannot be started fails the test; it never skips.
 *
 * The part below the line "for programs that include dlock.h first" uses the library under test;
 * the .c files do not. */
#ifndef SUPPORT_H
#define SUPPORT_H

#include "tests/harness/servers/closed.h"
#include "tests/harness/children.h"
#include "tests/harness/live/commands.h"
#include "tests/harness/proxy/proxy.h"
#include "tests/harness/resources.h"
#include "tests/harness/live/server.h"
#include "tests/harness/side_by_side.h"
#include "tests/harness/timing.h"
#include "tests/harness/live/versions.h"
#include "tests/harness/live/waiters.h"

#endif /* SUPPORT_H */

/* ------------------------------------------------- for programs that include dlock.h first */

#if defined(DLOCK_H) && !defined(SUPPORT_DLOCK_H)
#define SUPPORT_DLOCK_H

#include "tests/harness/live/assertions.h"
#include "tests/harness/live/guests.h"
#include "tests/harness/live/live.h"
#include "tests/harness/live/loop.h"
#include "tests/harness/live/losses.h"

#endif /* DLOCK_H */
