/* Reads a command's arguments as words, integers and scores. */
#ifndef MODEL_ARGUMENTS_H
#define MODEL_ARGUMENTS_H

#include "tests/harness/model/parts/replies.h"

static bool same_bytes(const char *one, size_t length, const char *other, size_t other_length)
{
    return length == other_length && memcmp(one, other, length) == 0;
}

/* Is this argument such a word, in whatever case? */
static bool word_is_like(const struct call *call, int i, const char *word)
{
    return i < call->argc && call->lengths[i] == strlen(word) &&
           strncasecmp(call->argv[i], word, call->lengths[i]) == 0;
}

/* As Redis reads integers: nothing around them, no plus sign, no zero in front. */
static bool integer_of(const char *text, size_t length, long long *number)
{
    bool negative = length > 0 && text[0] == '-';
    unsigned long long value = 0;
    size_t i = negative ? 1 : 0;
    if (length == 1 && text[0] == '0') {
        *number = 0;
        return true;
    }
    if (length - i < 1 || length > 20 || text[i] < '1' || text[i] > '9') {
        return false;
    }
    for (; i < length; i++) {
        unsigned digit = (unsigned)(text[i] - '0');
        if (digit > 9 || value > (UINT64_MAX - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
    }
    if (value > (unsigned long long)INT64_MAX + (negative ? 1 : 0)) {
        return false;
    }
    *number = negative ? (long long)(0ULL - value) : (long long)value;
    return true;
}

/* The i-th argument as an integer; else false, and the error is the reply. */
static bool integer_at(struct call *call, int i, long long *number)
{
    if (integer_of(call->argv[i], call->lengths[i], number)) {
        return true;
    }
    put_error(call, "ERR value is not an integer or out of range");
    return false;
}

static bool score_at(struct call *call, int i, double *score)
{
    char text[400];
    char *end = NULL;
    size_t length = call->lengths[i];
    bool right =
        length > 0 && length < sizeof text && strchr(" \t\n\v\f\r", call->argv[i][0]) == NULL;
    if (right) {
        memcpy(text, call->argv[i], length);
        text[length] = 0;
        errno = 0;
        *score = strtod(text, &end);
        right = end == text + length && !isnan(*score) &&
                !(errno == ERANGE && (isinf(*score) || *score == 0));
    }
    if (!right) {
        put_error(call, "ERR value is not a valid float");
    }
    return right;
}

#endif /* MODEL_ARGUMENTS_H */
