/* The calls of macOS that dlock.h uses and Linux lacks. kqueue.c emulates them. */
#ifndef KQUEUE_EVENT_H
#define KQUEUE_EVENT_H

#include <stdint.h>
#include <time.h>

struct kevent {
    uintptr_t ident;
    int16_t filter;
    uint16_t flags;
    uint32_t fflags;
    intptr_t data;
    void *udata;
};

enum { EVFILT_READ = -1, EVFILT_WRITE = -2, EVFILT_TIMER = -7 };
enum { EV_ADD = 1, EV_DELETE = 2, EV_ONESHOT = 16 };
#define NOTE_CRITICAL 32
#define NOTE_MACH_CONTINUOUS_TIME 128
#define EV_SET(event, ...) (*(event) = (struct kevent){__VA_ARGS__})

int kqueue(void);
int kevent(int fd, const struct kevent *changes, int change_count, struct kevent *events, int room,
           const struct timespec *timeout);

/* macOS declares these in <sys/socket.h>. */
#define SAE_ASSOCID_ANY 0
#define SAE_CONNID_ANY 0
int disconnectx(int fd, uint32_t association, uint32_t connection);

#endif /* KQUEUE_EVENT_H */
