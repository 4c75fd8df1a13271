/* Refuses a guessed action. */
#ifndef SLIPS_H
#define SLIPS_H

#include "cli/base/command.h"

/* Exits if the user has mistaken a key for an action, as in `dlock unlock backup`. */
void refuse_slip(const struct settings *settings);

#endif /* SLIPS_H */
