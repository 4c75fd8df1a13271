/* Searching and decoding pieces of text, and writing digits. */
#pragma once
#include "base/config.h"

/* A part of a text: from `from` up to, not including, `to`. */
typedef struct dlocki_part {
    const char *from;
    const char *to;
} dlocki_part;

static size_t dlocki_length(dlocki_part part)
{
    return (size_t)(part.to - part.from);
}

static dlocki_part dlocki_part_of(const char *text)
{
    dlocki_part part = {text, text + strlen(text)};
    return part;
}

static void dlocki_part_print(dlocki_part part, char *to, size_t size)
{
    size_t length = dlocki_length(part) < size ? dlocki_length(part) : size - 1;
    for (size_t i = 0; i < length; i++) {
        to[i] = (char)(part.from[i] < ' ' || part.from[i] > '~' ? '?' : part.from[i]);
    }
    to[length] = 0;
}

/* The first (or last) `wanted` in the part; its end if there is none. */
static const char *dlocki_find(dlocki_part part, char wanted, bool last)
{
    const char *found = part.to;
    const char *c;
    for (c = part.from; c < part.to && (last || found == part.to); c++) {
        if (*c == wanted) {
            found = c;
        }
    }
    return found;
}

/* Cuts off and returns the text before the next `separator`. */
static dlocki_part dlocki_part_next(dlocki_part *rest, char separator)
{
    dlocki_part first = {rest->from, dlocki_find(*rest, separator, false)};
    rest->from = first.to + (first.to < rest->to);
    return first;
}

/* Writes eight random bytes as 16 digits, with the letters from `ten` on, and no NUL. Every acquire
 * needs this, so it spreads four bytes over a word, and converts them at once. */
static inline void dlocki_hex(const unsigned char *bytes, char ten, char *to)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    size_t i;
    for (i = 0; i < 8; i += 4) {
        uint32_t four;
        uint64_t word;
        memcpy(&four, bytes + i, sizeof four);
        word = (four | (uint64_t)four << 16) & UINT64_C(0x0000ffff0000ffff);
        word = (word | word << 8) & UINT64_C(0x00ff00ff00ff00ff);
        word = (word >> 4 | word << 8) & 15 * ones;
        word += '0' * ones + ((word + 6 * ones) >> 4 & ones) * (uint64_t)(ten - '0' - 10);
        memcpy(to + 2 * i, &word, sizeof word);
    }
}

/* ASCII only, whatever the locale is. */
static char dlocki_lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

static int dlocki_hex_value(char c)
{
    const char low = dlocki_lower(c);
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    return low >= 'a' && low <= 'f' ? low - 'a' + 10 : -1;
}

/* Does the part contain a %XX escape? */
static bool dlocki_is_coded(dlocki_part part)
{
    for (; dlocki_length(part) > 2; part.from++) {
        if (part.from[0] == '%' && dlocki_hex_value(part.from[1]) >= 0 &&
            dlocki_hex_value(part.from[2]) >= 0) {
            return true;
        }
    }
    return false;
}

/* Percent-decodes a part. If it `is_literal`, or has no valid escape at all, it is only copied.
 * Fails if it mixes escapes with literal '%', or if the result does not fit. */
static bool dlocki_decode(dlocki_part part, bool is_literal, char *to, size_t room, size_t *length)
{
    const char *c = part.from;
    size_t count = 0;
    bool coded = !is_literal && dlocki_is_coded(part);
    while (c < part.to) {
        char byte = *c++;
        if (byte == '%' && coded) {
            int high = c < part.to ? dlocki_hex_value(c[0]) : -1;
            int low = c + 1 < part.to ? dlocki_hex_value(c[1]) : -1;
            if (high < 0 || low < 0) {
                return false;
            }
            byte = (char)(unsigned char)(high * 16 + low);
            c += 2;
        }
        if (count == room) {
            return false;
        }
        to[count++] = byte;
    }
    *length = count;
    return true;
}

/* Decodes to a C string, and rejects an embedded NUL. */
static bool dlocki_decode_text(dlocki_part part, bool is_literal, char *to, size_t size)
{
    size_t length;
    memset(to, 0, size);
    return dlocki_decode(part, is_literal, to, size - 1, &length) && memchr(to, 0, length) == NULL;
}

/* A decimal number, digits only, up to `most`. */
static bool dlocki_number(dlocki_part part, int64_t most, int64_t *value)
{
    int64_t sum = 0;
    const char *c;
    for (c = part.from; c < part.to; c++) {
        if (*c < '0' || *c > '9') {
            return false;
        }
        sum = sum * 10 + (*c - '0');
        if (sum > most) {
            return false;
        }
    }
    *value = sum;
    return part.from < part.to;
}

static bool dlocki_begins(dlocki_part part, const char *with)
{
    size_t length = strlen(with);
    return dlocki_length(part) >= length && memcmp(part.from, with, length) == 0;
}

/* Where `wanted` begins in the part; its end if it is not there. */
static const char *dlocki_seek(dlocki_part part, const char *wanted)
{
    while (part.from < part.to && !dlocki_begins(part, wanted)) {
        part.from++;
    }
    return part.from;
}

/* Skips leading letters, digits and characters in `others`. */
static const char *dlocki_skip(dlocki_part part, const char *others)
{
    const char *c;
    for (c = part.from; c < part.to; c++) {
        char low = dlocki_lower(*c);
        if (!(low >= 'a' && low <= 'z') && !(low >= '0' && low <= '9') &&
            strchr(others, low) == NULL) {
            break;
        }
    }
    return c;
}

/* If `name` begins with `word`, which ends at a blank, returns where the match ends; else NULL.
 * Letter case and separators are ignored: pool_size, pool-size and poolSize are the same. */
static const char *dlocki_match(dlocki_part name, const char *word)
{
    const char *c = name.from;
    while (*word != 0 && *word != ' ') {
        if (*word == '_') {
            word++;
        } else if (c == name.to) {
            return NULL;
        } else if (*c == '_' || *c == '-' || *c == '+') {
            c++;
        } else if (dlocki_lower(*c++) != *word++) {
            return NULL;
        }
    }
    return c;
}

/* Is the name one of these words, which are separated by blanks? After a '*', it is enough that the
 * name contains one. */
static bool dlocki_among(const char *words, dlocki_part name)
{
    bool whole = *words != '*';
    const char *word = whole ? words : words + 1;
    for (; *word != 0; word += strspn(word, " ")) {
        dlocki_part rest = name;
        for (; rest.from < rest.to && (!whole || rest.from == name.from); rest.from++) {
            const char *end = dlocki_match(rest, word);
            if (end != NULL && (!whole || end == name.to)) {
                return true;
            }
        }
        word += strcspn(word, " ");
    }
    return false;
}

/* URLs are often typed or pasted, so any form with one reasonable meaning is accepted. Otherwise
 * the error names the cause and the correct form. Any part may be a misplaced password, so errors
 * quote nothing from the URL except conflicting database numbers, plain names of options, and a
 * prefix with a variable. */
#define DLOCKI_URL_FORM "redis://user:password@host:6379/0"
#define DLOCKI_SENTINEL_FORM "redis+sentinel://host:26379,host:26379/name"
#define DLOCKI_CLUSTER_FORM "redis+cluster://host:6379,host:6379"
#define DLOCKI_NO_DATABASE INT64_C(-1)

static size_t dlocki_digits(int64_t number, char *to)
{
    char text[20];
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    size_t from = sizeof text;
    do {
        text[--from] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (number < 0) {
        text[--from] = '-';
    }
    memcpy(to, text + from, sizeof text - from);
    return sizeof text - from;
}

/* Finds the rest of the line after `name`. It is empty if the name is missing. */
static dlocki_part dlocki_info_value(const char *info, const char *name)
{
    const char *at = strstr(info, name);
    dlocki_part value;
    value.from = at != NULL ? at + strlen(name) : "";
    value.to = value.from + strcspn(value.from, "\r\n");
    return value;
}
