/* Writes replies in RESP2. */
#ifndef MODEL_REPLIES_H
#define MODEL_REPLIES_H

#include "tests/harness/model/parts/memory.h"

static char *reply_room(struct model_reply *out, size_t count)
{
    if (count > out->room - out->length) {
        size_t room = out->room + out->room / 2 + count + 256;
        out->bytes = (char *)must_have(realloc(out->bytes, room));
        out->room = room;
    }
    return out->bytes + out->length;
}

static void put(struct model_reply *out, const void *bytes, size_t count)
{
    memcpy(reply_room(out, count + 1), bytes, count);
    out->length += count;
}

/* Like "%lld", but several times as fast. Returns the length. */
static size_t integer_text(long long number, char *text)
{
    char digits[DIGITS_MAX];
    char *at = digits + sizeof digits;
    unsigned long long rest =
        number < 0 ? 0ULL - (unsigned long long)number : (unsigned long long)number;
    do {
        *--at = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (number < 0) {
        *--at = '-';
    }

    size_t length = (size_t)(digits + sizeof digits - at);
    memcpy(text, at, length);
    text[length] = 0;
    return length;
}

/* ":12\r\n", "*2\r\n", "$5\r\n" */
static void put_number(struct model_reply *out, char mark, long long number)
{
    put(out, &mark, 1);
    size_t length = integer_text(number, reply_room(out, DIGITS_MAX));
    out->length += length;
    put(out, "\r\n", 2);
}

static void put_bulk(struct model_reply *out, const void *bytes, size_t count)
{
    put_number(out, '$', (long long)count);
    put(out, bytes, count);
    put(out, "\r\n", 2);
}

static void put_text(struct model_reply *out, const char *text)
{
    put_bulk(out, text, strlen(text));
}

static void put_null(struct model_reply *out)
{
    put(out, "$-1\r\n", 5);
}

/* A line of its own; what would end it early becomes a blank. */
static void put_line(struct model_reply *out, char mark, const char *text, size_t length)
{
    char *line;
    put(out, &mark, 1);
    line = reply_room(out, length + 2);
    for (size_t i = 0; i < length; i++) {
        line[i] = text[i] == '\r' || text[i] == '\n' ? ' ' : text[i];
    }
    out->length += length;
    put(out, "\r\n", 2);
}

static void put_status(struct call *call, const char *text)
{
    put_line(call->out, '+', text, strlen(text));
}

static void put_error(struct call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void put_error(struct call *call, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    put_line(call->out, '-', text, strlen(text));
}

/* Appends to a text that put_as_bulk() will frame. */
static void put_format(struct model_reply *out, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void put_format(struct model_reply *out, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    put(out, text, strlen(text));
}

/* Turns all that was appended since `start` into one bulk string. */
static void put_as_bulk(struct model_reply *out, size_t start)
{
    char head[DIGITS_MAX];
    const size_t count = out->length - start;
    const size_t length = (size_t)snprintf(head, sizeof head, "$%zu\r\n", count);
    (void)reply_room(out, length);
    memmove(out->bytes + start + length, out->bytes + start, count);
    memcpy(out->bytes + start, head, length);
    out->length += length;
    put(out, "\r\n", 2);
}

/* A number as a script hands it to a command, and a score as it is answered. */
static size_t double_text(double number, char *text)
{
    bool is_whole = fabs(number) < 1e17 && number == (double)(long long)number;
    if (is_whole && number != 0) { /* zero can have a sign */
        return integer_text((long long)number, text);
    }
    if (isinf(number)) {
        return (size_t)snprintf(text, DIGITS_MAX, "%s", number > 0 ? "inf" : "-inf");
    }
    return (size_t)snprintf(text, DIGITS_MAX, "%.17g", number);
}

/* A script gets it as a double of RESP3, which push_score converts. */
static void put_score(struct call *call, double score)
{
    char text[DIGITS_MAX];
    size_t length = double_text(score, text);
    if (call->scripted) {
        put_line(call->out, ',', text, length);
    } else {
        put_bulk(call->out, text, length);
    }
}

#endif /* MODEL_REPLIES_H */
