/* The switch for the faults of plant.awk. FUZZ_FAULT is the number of the one that is active.
 * Without that variable, the program prints the number of each place that it reaches. */
#ifndef FUZZ_DRAW_FAULT_H
#define FUZZ_DRAW_FAULT_H

/* This header comes before a program's feature macros, so it includes nothing. */
int fuzz_fault(int number);

#endif /* FUZZ_DRAW_FAULT_H */
