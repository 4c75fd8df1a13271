/* Chooses one run for each kind of violation, and the events that explain it on one screen. Also
 * chooses one for each kind of note, which gets only a sentence. */
#ifndef ANY_EXAMPLES_H
#define ANY_EXAMPLES_H

#include "stress/any/pool/attempt.h"

#include <stdio.h>

/* The best of the runs that show the same thing. */
struct example {
    char *text;       /* NULL = there was none                           */
    bool is_random;   /* a repetition may not show it                    */
    int steps;        /* of its story                                    */
    size_t length;    /* its events, before it was cut to fit a screen   */
    char places[6 * TEXT_MAX];   /* their scenarios and faults, each after a comma */
};

struct examples {
    struct example of_rule[RULES];
    struct example of_note[RULES];
    struct example not_proven;
};

/* `accepted` has an entry for each rule. An accepted violation gets no example. */
void examples_offer(struct examples *examples, const struct run *run, const bool *accepted);

/* Returns false if there are none. */
bool examples_print(const struct examples *examples);

/* `found` has the number of runs for each rule. */
void examples_print_notes(FILE *out, const struct examples *examples, const int *found);

void examples_free(struct examples *examples);

#endif /* ANY_EXAMPLES_H */
