/* The terminal signals only one process group, and the kernel tells no process outside that group.
 * So if dlock has a terminal, it keeps a process in the command's group: the listener. The signals
 * that the listener gets appear in dlock's own queue, with the origin FROM_LISTENER. They show that
 * the job needs the terminal, or that a key was typed or the line hung up while the job had it. */
#ifndef LISTENER_H
#define LISTENER_H

#include "cli/base/command.h"

#include <sys/types.h>

struct listener {
    pid_t pid;       /* 0 = none                                          */
    int gate[2];     /* the command starts when this pipe is closed       */
    int lifeline;    /* the listener exits when this pipe is closed       */
};

/* Before the command's process is created. Without this call there is no listener, and the other
 * functions do nothing. */
void listener_prepare(struct listener *listener);

/* In the command's process: waits until the listener has joined its group. */
void listener_await(const struct listener *listener);

void listener_start(struct listener *listener, const struct settings *settings, pid_t group);

/* When this returns, the listener has exited, and every signal that it got is in the queue. */
void listener_stop(struct listener *listener);

#endif /* LISTENER_H */
