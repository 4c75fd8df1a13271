#include "stand_in.h"

#include "call.h"
#include "process.h"

#ifdef __linux__

#include "cli/base/command.h"

#include <poll.h>
#include <sys/epoll.h>

/* Python runs signal handlers only between calls, so a stand-in drives for at most this long. */
enum { STEP_MS = 50 };

static bool set_entry(const struct factory *self, int operation, uint32_t events)
{
    struct epoll_event entry = {.events = events};
    return epoll_ctl(self->driver_fd, operation, self->fd, &entry) == 0;
}

/* Without a spare descriptor, the driver does all the work. */
void stand_ins_open(struct factory *self)
{
    self->driver_fd = dlocki_tool_open_set(self->locks);
    if (self->driver_fd < 0) {
        self->driver_fd = self->fd;
    } else if (!set_entry(self, EPOLL_CTL_ADD, EPOLLIN)) {
        stand_ins_close(self);
    }
}

void stand_ins_close(struct factory *self)
{
    if (self->driver_fd != self->fd) {
        dlocki_tool_close_set(self->locks, self->driver_fd, factory_is_inherited(self));
        self->driver_fd = self->fd;
    }
}

static bool needs_driver(const struct factory *self)
{
    return self->is_closing || self->retrying != NULL;
}

bool stand_in_begin(struct factory *self)
{
    if (pthread_mutex_trylock(&self->driving) != 0) {
        return false;
    }
    if (needs_driver(self) || self->driver_fd == self->fd) {
        pthread_mutex_unlock(&self->driving);
        return false;
    }

    /* A thread that pthread_cancel() ended from here on would stop all renewals. */
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &self->cancel_state);
    (void)set_entry(self, EPOLL_CTL_MOD, 0);
    return true;
}

/* A signal ends the step too, so that Python can run its handler. */
void stand_in_drive(struct factory *self, const _Atomic bool *is_done)
{
    struct pollfd work = {.fd = self->fd, .events = POLLIN};
    const int64_t until = clock_ms() + STEP_MS;

    while (!*is_done && !needs_driver(self)) {
        const int64_t left_ms = until - clock_ms();
        if (left_ms <= 0 || poll(&work, 1, (int)left_ms) <= 0) {
            return;
        }
        dlock_process(self->locks);
        calls_notify(self);
    }
}

void stand_in_end(struct factory *self)
{
    (void)set_entry(self, EPOLL_CTL_MOD, EPOLLIN);
    if (needs_driver(self)) {
        dlocki_tool_wake_loop(self->locks);
    }

    const int cancel_state = self->cancel_state;
    pthread_mutex_unlock(&self->driving);
    pthread_setcancelstate(cancel_state, NULL);
}

#else

void stand_ins_open(struct factory *self)
{
    self->driver_fd = self->fd;
}

void stand_ins_close(struct factory *Py_UNUSED(self))
{
}

bool stand_in_begin(struct factory *Py_UNUSED(self))
{
    return false;
}

void stand_in_drive(struct factory *Py_UNUSED(self), const _Atomic bool *Py_UNUSED(is_done))
{
}

void stand_in_end(struct factory *Py_UNUSED(self))
{
}

#endif
