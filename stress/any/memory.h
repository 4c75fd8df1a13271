/* Allocations that cannot fail. */
#ifndef ANY_MEMORY_H
#define ANY_MEMORY_H

#include "stress/shared/program/program.h"

#include <stdlib.h>

/* Without memory the program ends. The files then still say that the run did not finish. */
static inline void *allocated(void *pointer)
{
    if (pointer == NULL) {
        complain("out of memory");
        exit(COULD_NOT_RUN);
    }
    return pointer;
}

/* A text in memory. */
struct text {
    char *bytes;
    size_t length;
    FILE *out;
};

static inline FILE *text_open(struct text *text)
{
    text->out = allocated(open_memstream(&text->bytes, &text->length));
    return text->out;
}

/* The caller frees the result. */
static inline char *text_close(struct text *text)
{
    return allocated(fclose(text->out) == 0 ? text->bytes : NULL);
}

#endif /* ANY_MEMORY_H */
