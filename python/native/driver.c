#include "driver.h"

#include "call.h"
#include "keeper.h"
#include "password.h"
#include "stand_in.h"

#include <poll.h>
#include <signal.h>

void factory_close_locks(struct factory *self)
{
    stand_ins_close(self);
    dlock_close(self->locks);
    password_close(self->password);
}

/* Afterwards no stand-in uses the library either. */
static void drive_until_closing(struct factory *self)
{
    struct pollfd work = {.fd = self->driver_fd, .events = POLLIN};
    int pause_ms = -1;
    bool is_closing = false;

    while (!is_closing) {
        (void)poll(&work, 1, pause_ms);

        pthread_mutex_lock(&self->driving);
        keepers_retry(self);
        dlock_process(self->locks);
        pause_ms = keepers_pause_ms(self);
        is_closing = self->is_closing;
        pthread_mutex_unlock(&self->driving);

        calls_notify(self);
    }
}

static void *drive(void *user)
{
    struct factory *self = user;
    drive_until_closing(self);

    /* driver_stop() uses the library until it unlocks the mutex. */
    pthread_mutex_lock(&self->mutex);
    pthread_mutex_unlock(&self->mutex);

    keepers_end(self);
    factory_close_locks(self);
    calls_notify(self);
    return NULL;
}

/* The driver blocks all signals, which belong to the program. */
int driver_start(struct factory *self)
{
    int error = dlocki_tool_reopen_descriptors(self->locks);
    if (error != 0) {
        return error;
    }
    int fd = dlock_fd(self->locks);
    if (fd < 0) {
        return errno;
    }
    self->fd = fd;
    stand_ins_open(self);

    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    error = pthread_create(&self->driver, NULL, drive, self);
    pthread_sigmask(SIG_SETMASK, &before, NULL);

    if (error != 0) {
        stand_ins_close(self);
    }
    return error;
}

void driver_stop(struct factory *self)
{
    pthread_mutex_lock(&self->mutex);
    if (!self->is_closing) {
        self->is_closing = true;
        dlock_stop(self->locks);   /* wakes the driver */
    }
    pthread_mutex_unlock(&self->mutex);
}

void driver_join(struct factory *self)
{
    pthread_mutex_lock(&self->joining);
    if (!self->is_joined) {
        pthread_join(self->driver, NULL);
        self->is_joined = true;
    }
    pthread_mutex_unlock(&self->joining);
}
