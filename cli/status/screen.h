/* Draws on the terminal at standard output, and restores it when a signal ends or stops dlock. */
#ifndef SCREEN_H
#define SCREEN_H

#include <stdbool.h>
#include <stddef.h>

struct screen_size {
    size_t columns;   /* 0 = standard output is not a terminal */
    size_t rows;
};

struct screen_size screen_size(void);

/* Is standard output a terminal that can move its cursor? */
bool screen_can_draw(void);

/* From now on HUP, INT, QUIT and TERM end dlock at once, even as process 1. */
void screen_open(void);

/* Shows as many of these escaped lines as fit, on the terminal's alternate screen. Overwrites
 * their line breaks. */
void screen_draw(char *lines);

#endif /* SCREEN_H */
