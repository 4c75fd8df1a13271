/* Puts the user's time limit into the library's error texts. */
#ifndef TIME_LIMIT_H
#define TIME_LIMIT_H

#include "cli/base/command.h"

/* Prints the error of an acquire. One -w spans several calls of the library, and each of those
 * knows only its own share of the time, which the user has never typed. */
void complain_with_limit(const struct settings *settings, const dlock_error *error);

#endif /* TIME_LIMIT_H */
