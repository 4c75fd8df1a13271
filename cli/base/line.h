/* One line of progress on standard error, which is redrawn in place and then cleared. */
#ifndef LINE_H
#define LINE_H

#include <stdbool.h>
#include <stddef.h>

enum { LINE_COLUMNS_MAX = 240, LINE_BYTES = 4 * LINE_COLUMNS_MAX };

/* Is `fd` a terminal that belongs to the shell or to another job, as after & or bg? */
bool is_in_background(int fd);

/* The number of columns that the line may use now. */
size_t line_columns(void);

/* Shows an escaped text that fits. Does nothing in a background job, while another dlock uses the
 * terminal's line, or while the terminal accepts no output. Nor does it repeat the text that is
 * shown: a container's log keeps every byte. */
void line_draw(const char *text);

/* The line may have been overwritten, so the next line_draw() writes even the same text. */
void line_forget(void);

/* Does nothing if no line is shown. */
void line_clear(void);

#endif /* LINE_H */
