/* A thread that waits for its call stands in for the driver, and reads the reply itself. Otherwise
 * each reply would wake the driver, and only then the caller, which can take longer than the reply.
 *
 * The driver polls an epoll set that has only the factory's descriptor. A stand-in switches that
 * entry off, which needs no wake-up. It does so before it sends its command, because a quick reply
 * would otherwise wake both threads. Other systems have no stand-ins. */
#pragma once

#include "state.h"

/* The first sets `driver_fd`. The second may be repeated, and may come without the first. */
void stand_ins_open(struct factory *self);
void stand_ins_close(struct factory *self);

/* If the first returns true, the caller replaces the driver until it calls the third, and must run
 * no Python code. The second does the driver's work until the flag is set, for at most one step. */
bool stand_in_begin(struct factory *self);
void stand_in_drive(struct factory *self, const _Atomic bool *is_done);
void stand_in_end(struct factory *self);
