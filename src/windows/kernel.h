/* The table of system calls on Windows, which has no fork(). */
#pragma once
#include "base/config.h"
#include "base/kernel.h"
#include "base/threads.h"
#include "base/system.h"
#include "base/lookups.h"
#include "windows/sockets.h"
#include "windows/polls.h"
#include "windows/set.h"

static bool dlocki_windows_open(void *context)
{
    dlocki_windows *windows = (dlocki_windows *)context;
    dlocki_mutex_open(&windows->polls.mutex);
    dlocki_mutex_open(&windows->mutex);
    return dlocki_network_begin();
}

static void dlocki_windows_close(void *context)
{
    (void)context;
    dlocki_network_end();
}

/* Closes a socket, and ends the set if it is the socket of dlock_fd. */
static void dlocki_close_fd(void *context, int fd)
{
    dlocki_windows *windows = (dlocki_windows *)context;
    if (windows->has_set && fd == windows->signal[0]) {
        dlocki_set_end(windows);
    }
    dlocki_mutex_lock(&windows->polls.mutex);
    dlocki_close_unless_polled(&windows->polls, fd);
    dlocki_mutex_unlock(&windows->polls.mutex);
}

static const dlocki_kernel dlocki_system = {
    dlocki_now,
    dlocki_random,
    dlocki_pid,
    dlocki_wake_fd,
    dlocki_resolve,
    dlocki_connect,
    dlocki_connected,
    dlocki_send,
    dlocki_receive,
    dlocki_close_fd,
    dlocki_wait_fds,
    dlocki_set_open,
    dlocki_set_watch,
    NULL,   /* timer_open */
    dlocki_timer_set,
    NULL,   /* end, mark_open and mark_close are for fork() */
    NULL,
    NULL,
    1,
    dlocki_abort,
    dlocki_wake_pair,
    dlocki_set_refresh,
    NULL,   /* is_inherited */
    dlocki_lookup_begin,
    dlocki_lookup_collect,
    dlocki_lookup_drop,
    dlocki_identify,
    sizeof(dlocki_windows),
    dlocki_windows_open,
    dlocki_windows_close,
    true,   /* wakes_lag */
};
