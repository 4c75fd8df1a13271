/* See outer_text.h. */
#include "cli/holder/outer_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NUMBER_DIGITS_MAX = 18 };

static const char hex_digits[] = "0123456789abcdefABCDEF";

/* NULL: the value is not an owner, but another library's, for example. */
static const char *factory_of(const char *owner)
{
    static const char prefix[] = "dl1-";
    const size_t length = 2 * (size_t)FACTORY_DIGITS;
    if (owner == NULL || strncmp(owner, prefix, strlen(prefix)) != 0) {
        return NULL;
    }

    owner += strlen(prefix);
    bool is_owner = strspn(owner, hex_digits) == length && owner[length] == '\0';
    return is_owner ? owner : NULL;
}

/* Returns the text after the number, or NULL if there is no number. */
static const char *read_decimal(const char *text, uint64_t *number)
{
    size_t length = text != NULL ? strspn(text, "0123456789") : 0;
    if (length == 0 || length > NUMBER_DIGITS_MAX) {
        return NULL;
    }

    *number = strtoull(text, NULL, 10);
    return text + length;
}

/* The same for a colon and a number. `text` may be NULL. */
static const char *read_field(const char *text, uint64_t *number)
{
    if (text == NULL || *text != ':') {
        return NULL;
    }
    return read_decimal(text + 1, number);
}

static bool read_entry(const char *text, struct outer *outer)
{
    *outer = (struct outer){.fence = 0};
    if (strspn(text, hex_digits) != FACTORY_DIGITS) {
        return false;
    }

    snprintf(outer->factory, sizeof outer->factory, "%.*s", FACTORY_DIGITS, text);
    text += FACTORY_DIGITS;

    text = read_field(text, &outer->fence);
    text = read_field(text, &outer->pid);
    text = read_field(text, &outer->pid_namespace);
    text = read_field(text, &outer->lease_ms);
    text = read_field(text, &outer->key_hash);
    text = read_field(text, &outer->attempt);
    return text != NULL && outer->pid <= INT32_MAX;
}

void outers_parse(struct outers *outers, const char *list, const char *owner, const char *fence)
{
    outers->count = 0;
    while (list != NULL && *list != '\0' && outers->count < OUTERS_MAX) {
        if (read_entry(list, &outers->each[outers->count])) {
            outers->count++;
        }
        list += strcspn(list, " ");
        list += strspn(list, " ");
    }

    const char *factory = factory_of(owner);
    if (factory != NULL && outers_find(outers, owner) < 0) {
        struct outer *nearest = outers->each;
        if (outers->count < OUTERS_MAX) {
            outers->count++;
        }
        memmove(nearest + 1, nearest, (size_t)(outers->count - 1) * sizeof *nearest);

        *nearest = (struct outer){.fence = 0};
        memcpy(nearest->factory, factory, FACTORY_DIGITS);
        (void)read_decimal(fence, &nearest->fence);
    }
}

void outers_print(const struct outers *outers, char text[OUTER_TEXT_MAX])
{
    size_t used = 0;
    text[0] = '\0';

    for (int i = 0; i < outers->count && used < OUTER_TEXT_MAX; i++) {
        const struct outer *outer = &outers->each[i];
        used += (size_t)snprintf(text + used, OUTER_TEXT_MAX - used,
                                 "%s:%" PRIu64 ":%" PRIu64 ":%" PRIu64 ":%" PRIu64 ":%" PRIu64
                                 ":%" PRIu64 " ",
                                 outer->factory, outer->fence, outer->pid, outer->pid_namespace,
                                 outer->lease_ms, outer->key_hash, outer->attempt);
    }
}

void outers_describe(struct outer *outer, const char *stored_key, const char *attempt)
{
    outer->key_hash = outers_hash(stored_key != NULL ? stored_key : "");
    (void)read_decimal(attempt, &outer->attempt);
}

/* FNV-1a with 32 bits. A collision only makes dlock wait longer for a server. */
uint64_t outers_hash(const char *stored_key)
{
    uint64_t hash = 2166136261U;
    for (const char *c = stored_key; *c != '\0'; c++) {
        hash = ((hash ^ (unsigned char)*c) * 16777619U) & UINT32_MAX;
    }
    return hash;
}

bool outers_is_owner(const char *value)
{
    return factory_of(value) != NULL;
}

int outers_find(const struct outers *outers, const char *owner)
{
    const char *factory = factory_of(owner);
    if (factory == NULL) {
        return -1;
    }

    for (int i = 0; i < outers->count; i++) {
        if (memcmp(outers->each[i].factory, factory, FACTORY_DIGITS) == 0) {
            return i;
        }
    }
    return -1;
}
