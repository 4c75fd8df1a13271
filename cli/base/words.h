/* Shows a server's own words for an error that the library does not know. The library keeps them
 * out of its texts, because a server may quote what it was sent. */
#ifndef WORDS_H
#define WORDS_H

#include "cli/base/command.h"

struct words {
    char text[200];   /* printable ASCII; "" if there was no such error */
};

/* Returns the last such error once: without passwords and owners, escaped and shortened. */
struct words words_take(dlock_factory *factory);

/* Follows the complaint about a failure: prints the words with -v, or else says that -v does.
 * Also names the file of a refused login. */
void words_tell(const struct settings *settings, dlock_factory *factory);

#endif /* WORDS_H */
