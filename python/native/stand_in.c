/* A thread that waits for its call stands in for the driver, and reads the reply itself. Otherwise
 * each reply would wake the driver, and only then the caller, which can take longer than the reply.
 *
 * The driver polls an epoll set that has only the factory's descriptor. A stand-in switches that
 * entry off, which needs no wake-up. Other systems have no stand-ins. */
#include "native.h"

#ifdef __linux__

#include "cli/base/command.h"

#include <poll.h>
#include <sys/epoll.h>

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

/* A signal ends the step too, so that Python can run its handler. */
static void drive_one_step(struct factory *self, const _Atomic bool *is_done)
{
    struct pollfd work = {.fd = self->fd, .events = POLLIN};
    const int64_t until = clock_ms() + STEP_MS;

    calls_notify(self);   /* the driver may have read the reply, and not yet have set the flag */
    while (!*is_done && !needs_driver(self)) {
        const int64_t left_ms = until - clock_ms();
        if (left_ms <= 0 || poll(&work, 1, (int)left_ms) <= 0) {
            return;
        }
        dlock_process(self->locks);
        calls_notify(self);
    }
}

/* A thread that pthread_cancel() ended in here would stop all renewals. */
static void replace_driver(struct factory *self, const _Atomic bool *is_done)
{
    int cancel_state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    (void)set_entry(self, EPOLL_CTL_MOD, 0);

    drive_one_step(self, is_done);

    (void)set_entry(self, EPOLL_CTL_MOD, EPOLLIN);
    if (needs_driver(self)) {
        dlocki_tool_wake_loop(self->locks);
    }
    pthread_setcancelstate(cancel_state, NULL);
}

bool stand_in(struct factory *self, const _Atomic bool *is_done)
{
    if (pthread_mutex_trylock(&self->driving) != 0) {
        return false;
    }

    const bool is_possible = !needs_driver(self) && self->driver_fd != self->fd;
    if (is_possible) {
        replace_driver(self, is_done);
    }
    pthread_mutex_unlock(&self->driving);
    return is_possible;
}

#else

void stand_ins_open(struct factory *self)
{
    self->driver_fd = self->fd;
}

void stand_ins_close(struct factory *Py_UNUSED(self))
{
}

bool stand_in(struct factory *Py_UNUSED(self), const _Atomic bool *Py_UNUSED(is_done))
{
    return false;
}

#endif
