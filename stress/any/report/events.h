/* Prints the events of a run. */
#ifndef ANY_EVENTS_H
#define ANY_EVENTS_H

#include "stress/any/pool/attempt.h"

#include <stdio.h>

const char *actor_of(const struct event *event);

/* Is the event more than routine? */
bool is_notable(const struct run *run, size_t index);

void print_heading(FILE *out, const struct run *run);
void print_remedy(FILE *out, const struct breach *breach);

/* The findings at this event follow it. */
void print_event(FILE *out, const struct run *run, const struct event *event);

/* Prints the first events, without long stretches of routine. */
void print_events(FILE *out, const struct run *run, size_t count);

/* The same with a heading. The caller frees the result. */
char *timeline_text(const struct run *run, size_t count);

#endif /* ANY_EVENTS_H */
