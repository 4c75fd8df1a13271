/* In the build that holds many mutants, DLOCK_MUTANT is the number of the one that is active. */
#include <stdlib.h>

int dlocki_mutant;   /* 0 = none */

/* It runs before other constructors, which may call the library. */
__attribute__((constructor(101))) static void read_mutant_number(void)
{
    const char *number = getenv("DLOCK_MUTANT");
    dlocki_mutant = number != NULL ? (int)strtol(number, NULL, 10) : 0;
}
