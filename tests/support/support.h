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

#include "tests/servers/closed.h"
#include "tests/support/children.h"
#include "tests/support/commands.h"
#include "tests/support/proxy.h"
#include "tests/support/resources.h"
#include "tests/support/server.h"
#include "tests/support/side_by_side.h"
#include "tests/support/timing.h"
#include "tests/support/waiters.h"

#endif /* SUPPORT_H */

/* ------------------------------------------------- for programs that include dlock.h first */

#if defined(DLOCK_H) && !defined(SUPPORT_DLOCK_H)
#define SUPPORT_DLOCK_H

#include "tests/support/assertions.h"
#include "tests/support/guests.h"
#include "tests/support/live.h"
#include "tests/support/loop.h"
#include "tests/support/losses.h"

#endif /* DLOCK_H */
