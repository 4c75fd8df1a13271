/* Helpers for the models of fuzz/small.c. They use no parser of the library. */
#ifndef FUZZ_SMALL_PLAIN_H
#define FUZZ_SMALL_PLAIN_H

#include "fuzz/dice.h"
#include "fuzz/shared/expected.h"
#include "fuzz/fuzz.h"
#include "fuzz/shared/nowhere.h"

#define PLAIN_EXACT (INT64_C(1) << 53)   /* Lua's integers are exact below this */
#define PLAIN_OWNER "dl1-0123456789abcdef0123456789ABCDEF"

static inline struct fuzz_input plain_input(const char *text)
{
    return (struct fuzz_input){(const uint8_t *)text, strlen(text)};
}

static inline bool plain_begins(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* Decodes percent codes into `to`, which is as large as the text. Returns the length, or -1 if the
 * text has both a code and a '%' that is none. */
static inline long plain_decode(const char *text, char *to)
{
    bool has_code = false;
    bool has_stray = false;
    long length = 0;
    for (; *text != 0; text++) {
        if (*text == '%' && isxdigit((uint8_t)text[1]) && isxdigit((uint8_t)text[2])) {
            const char digits[] = {text[1], text[2], 0};
            to[length++] = (char)strtol(digits, NULL, 16);
            has_code = true;
            text += 2;
        } else {
            to[length++] = *text;
            has_stray = has_stray || *text == '%';
        }
    }
    return has_code && has_stray ? -1 : length;
}

static inline void plain_bulk(struct draft *draft, const char *text)
{
    draft_add(draft, "$%zu\r\n%s\r\n", strlen(text), text);
}

/* Passes a reply through the library's reader. A reply with a `copy` may have any length. */
static inline bool plain_is_received(dlocki_reply *reply, struct fuzz_input text, dlocki_text *copy,
                                     bool is_map)
{
    redisReader *reader = dlocki_reader_open(reply);
    FUZZ_CHECK(reader != NULL && dlocki_reader_feed(reader, (const char *)text.at, text.left));
    reply->copy = copy;
    reply->is_long = copy != NULL;
    reply->is_map = is_map;

    void *parsed = NULL;
    const bool is_whole = redisReaderGetReply(reader, &parsed) == REDIS_OK && parsed != NULL;
    dlocki_reader_close(reader);
    return is_whole;
}

static inline void plain_receive(dlocki_reply *reply, const struct draft *draft, dlocki_text *copy,
                                 bool is_map)
{
    const struct fuzz_input text = {(const uint8_t *)draft->text, draft->length};
    DRAFT_CHECK(draft, plain_is_received(reply, text, copy, is_map));
}

/* Opens a factory that can reach no server, for a parser that stores its results there. */
static inline dlock_factory *plain_open(struct nowhere *world, const char *url)
{
    *world = (struct nowhere){.now = 1000};
    dlock_factory *factory = dlocki_open_in(&nowhere_kernel, world, url, NULL, NULL);
    FUZZ_CHECK(factory != NULL);
    return factory;
}

#endif /* FUZZ_SMALL_PLAIN_H */
