/* Turns keys and times into text. A key can hold any bytes, and must not control a terminal or
 * break the format of an output. */
#ifndef TEXT_H
#define TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* Returns allocated, printable UTF-8, with \xHH for every other byte. Different bytes give
 * different texts. */
char *text_escape(const char *bytes, size_t length);

bool text_is_utf8(const char *bytes, size_t length);

/* Prints a JSON string on standard output, with U+FFFD for each byte that is not UTF-8. */
void text_print_json(const char *bytes, size_t length);
void print_json_string(const char *text);

/* The most columns that a terminal needs for an escaped text. */
size_t text_width(const char *text);

/* Prints an escaped text, with "..." in place of its middle if it needs more than `width` columns.
 * Returns the number of columns used. */
size_t text_print_within(FILE *out, const char *text, size_t width);

struct short_text {
    char text[48];
};

/* Such as "0.4s", "12s", "3m05s", "2h10m" or "4d03h". */
struct short_text text_duration(int64_t ms);

/* A time that the user has given, exactly and as an option takes it: "1.75s", "90s" or "2h". */
struct short_text text_exact_time(int64_t ms);

/* The local date and time that long ago, as in RFC 3339. */
struct short_text text_time(int64_t ago_ms);

#endif /* TEXT_H */
