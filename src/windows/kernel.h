/* The remaining entries for the table of system calls on Windows, which has no fork(). */
#pragma once
#include "base/config.h"
#include "base/kernel.h"
#include "base/threads.h"
#include "base/system.h"
#include "windows/sockets.h"
#include "windows/polls.h"
#include "windows/set.h"

static bool dlocki_context_open(void *context)
{
    dlocki_windows *windows = (dlocki_windows *)context;
    dlocki_mutex_open(&windows->polls.mutex);
    dlocki_mutex_open(&windows->mutex);
    return dlocki_network_begin();
}

static void dlocki_context_close(void *context)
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

typedef dlocki_windows dlocki_context;
#define DLOCKI_WAKES_LAG true
#define dlocki_timer_open NULL
#define dlocki_is_unheard NULL
#define dlocki_end NULL   /* these four are for fork() */
#define dlocki_mark_open NULL
#define dlocki_mark_close NULL
#define dlocki_fd_is_inherited NULL
