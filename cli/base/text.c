/* See text.h. */
#include "cli/base/text.h"

#include "cli/base/command.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The length of the UTF-8 character that begins with this byte. 0: no character begins with it. */
static size_t character_size(unsigned char first)
{
    if (first < 0x80) {
        return 1;
    }
    if (first < 0xc0 || first > 0xf4) {
        return 0;
    }
    if (first < 0xe0) {
        return 2;
    }
    return first < 0xf0 ? 3 : 4;
}

/* Returns the length of the first character, or 0 if it is not valid UTF-8. */
static size_t decode(const char *bytes, size_t length, uint32_t *code)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    unsigned char first = (unsigned char)bytes[0];
    size_t size = character_size(first);
    *code = first;
    if (size == 0 || size > length) {
        return 0;
    }
    if (size == 1) {
        return 1;
    }

    *code &= 0x7fU >> size;
    for (size_t i = 1; i < size; i++) {
        if (((unsigned char)bytes[i] & 0xc0) != 0x80) {
            return 0;
        }
        *code = *code << 6 | ((unsigned char)bytes[i] & 0x3f);
    }

    bool is_surrogate = *code >= 0xd800 && *code <= 0xdfff;
    bool is_overlong = *code < least[size];
    if (is_surrogate || is_overlong || *code > 0x10ffff) {
        return 0;
    }
    return size;
}

/* Not printable: controls, line separators, and invisible characters such as those that reverse
 * the direction of the text. */
static bool is_printable(uint32_t code)
{
    static const uint32_t hidden[][2] = {
        {0, 0x1f},        {0x7f, 0x9f},     {0xad, 0xad},     {0x61c, 0x61c},   {0x200b, 0x200f},
        {0x2028, 0x202e}, {0x2060, 0x206f}, {0xfeff, 0xfeff}, {0xfff9, 0xffff}, {0xe0000, 0xe007f},
    };

    for (size_t i = 0; i < sizeof hidden / sizeof hidden[0]; i++) {
        if (code >= hidden[i][0] && code <= hidden[i][1]) {
            return false;
        }
    }
    return true;
}

char *text_escape(const char *bytes, size_t length)
{
    char *text = allocated(malloc(4 * length + 1));
    char *end = text;

    for (size_t at = 0; at < length;) {
        uint32_t code;
        size_t size = decode(bytes + at, length - at, &code);
        bool looks_escaped = bytes[at] == '\\' && at + 1 < length && bytes[at + 1] == 'x';
        if (size > 0 && is_printable(code) && !looks_escaped) {
            memcpy(end, bytes + at, size);
            end += size;
            at += size;
        } else {
            end += snprintf(end, 5, "\\x%02x", (unsigned char)bytes[at++]);
        }
    }

    *end = '\0';
    return text;
}

bool text_is_utf8(const char *bytes, size_t length)
{
    uint32_t code;
    size_t size = 1;
    for (size_t at = 0; at < length && size > 0; at += size) {
        size = decode(bytes + at, length - at, &code);
    }
    return size > 0;
}

/* The escape has four hex digits, so higher codes stay as they are. */
static bool needs_json_escape(uint32_t code)
{
    return code == '"' || code == '\\' || (!is_printable(code) && code <= 0xffff);
}

void text_print_json(const char *bytes, size_t length)
{
    putchar('"');

    for (size_t at = 0; at < length;) {
        uint32_t code;
        size_t size = decode(bytes + at, length - at, &code);
        if (size == 0) {
            fputs("\\ufffd", stdout);
        } else if (needs_json_escape(code)) {
            printf("\\u%04" PRIx32, code);
        } else {
            fwrite(bytes + at, 1, size, stdout);
        }
        at += size > 0 ? size : 1;
    }

    putchar('"');
}

void print_json_string(const char *text)
{
    text_print_json(text, strlen(text));
}

/* A character's columns count at its first byte. Only characters of three or four bytes can be
 * wide. wcwidth() would be exact, but needs a locale that the host may lack. */
static size_t width_at(char byte)
{
    unsigned char value = (unsigned char)byte;
    bool is_continuation = (value & 0xc0) == 0x80;
    if (is_continuation) {
        return 0;
    }
    return value >= 0xe1 ? 2 : 1;
}

size_t text_width(const char *text)
{
    size_t width = 0;
    for (const char *c = text; *c != '\0'; c++) {
        width += width_at(*c);
    }
    return width;
}

/* Keys often differ only at their end, so the end stays. */
size_t text_print_within(FILE *out, const char *text, size_t width)
{
    size_t left = text_width(text);
    if (left <= width) {
        fputs(text, out);
        return left;
    }

    size_t dots = width < 3 ? width : 3;
    size_t head_width = (width - dots + 1) / 2;
    size_t used = 0;
    const char *c = text;
    for (; used + width_at(*c) <= head_width; c++) {
        used += width_at(*c);
        fputc(*c, out);
    }
    left -= used;

    /* Skip whole characters until the rest fits. */
    for (; *c != '\0' && (used + dots + left > width || width_at(*c) == 0); c++) {
        left -= width_at(*c);
    }

    fprintf(out, "%.*s%s", (int)dots, "...", c);
    return used + dots + left;
}

struct short_text text_duration(int64_t ms)
{
    struct short_text result;
    size_t size = sizeof result.text;
    int64_t s = ms / 1000;

    if (s < 10) {
        snprintf(result.text, size, "%" PRId64 ".%" PRId64 "s", s, ms % 1000 / 100);
    } else if (s < 60) {
        snprintf(result.text, size, "%" PRId64 "s", s);
    } else if (s < 3600) {
        snprintf(result.text, size, "%" PRId64 "m%02" PRId64 "s", s / 60, s % 60);
    } else if (s < 86400) {
        snprintf(result.text, size, "%" PRId64 "h%02" PRId64 "m", s / 3600, s / 60 % 60);
    } else {
        snprintf(result.text, size, "%" PRId64 "d%02" PRId64 "h", s / 86400, s / 3600 % 24);
    }
    return result;
}

struct short_text text_exact_time(int64_t ms)
{
    static const int64_t lengths[] = {86400000, 3600000, 60000, 1000};
    int unit = 0;
    while (unit < 3 && (ms == 0 || ms % lengths[unit] != 0)) {
        unit++;
    }

    struct short_text result;
    snprintf(result.text, sizeof result.text, "%.15g%c", (double)ms / (double)lengths[unit],
             "dhms"[unit]);
    return result;
}

struct short_text text_time(int64_t ago_ms)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    int64_t now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
    time_t then = (time_t)((now_ms - ago_ms) / 1000);

    struct short_text result = {"?"};
    struct tm local;
    if (localtime_r(&then, &local) == NULL) {
        return result;
    }

    size_t end = strftime(result.text, sizeof result.text - 1, "%Y-%m-%dT%H:%M:%S%z", &local);
    memmove(result.text + end - 1, result.text + end - 2, 3);   /* +0100 becomes +01:00 */
    result.text[end - 2] = ':';
    return result;
}
