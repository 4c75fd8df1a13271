/* Tells dlock's own options from those of other clients. A URL may have the options of another
 * client, which dlock ignores. An option that is meant for dlock is obeyed or refused. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"
#include "url/fields.h"

/* The options of dlock whose names have a word such as "timeout", "wait" or "max". */
static const struct dlocki_own_name {
    const char *name;
    const char *synonyms;   /* as dlocki_among reads them */
    bool is_of_acquire;     /* a URL cannot set it        */
} dlocki_own_names[] = {
    {"connect_timeout_ms", "connection_timeout_ms conn_timeout_ms", false},
    {"command_timeout_ms", "cmd_timeout_ms", false},
    {"replicas_timeout_ms", "", false},
    {"wait_ms", "", true},
    {"max_hold_ms", "*max_hold", true},
    {"retry_count", "", true},
    {"retry_delay_ms", "", true},
    {"retry_jitter_ms", "", true},
};

/* Does the name become the word if at most `edits` letters are added, removed or replaced? As in
 * dlocki_match, letter case and separators do not count. */
static bool dlocki_is_near(dlocki_part name, const char *word, int edits)
{
    for (;; name.from++, word++) {
        word += strspn(word, "_");
        while (name.from < name.to && strchr("_-+", *name.from) != NULL) {
            name.from++;
        }
        if (name.from == name.to || dlocki_lower(*name.from) != *word) {
            break;
        }
    }

    bool has_letter = name.from < name.to;
    bool lacks_letter = *word != 0;
    if ((!has_letter && !lacks_letter) || edits == 0) {
        return !has_letter && !lacks_letter;
    }

    const dlocki_part rest = {name.from + has_letter, name.to};
    return dlocki_is_near(rest, word, edits - 1) ||
           dlocki_is_near(name, word + lacks_letter, edits - 1) ||
           dlocki_is_near(rest, word + lacks_letter, edits - 1);
}

/* NULL: the option is another client's. */
static const struct dlocki_own_name *dlocki_own_name_find(dlocki_part name, dlocki_part value)
{
    /* Other clients have these names, which are close to ours. Their `wait` is a switch. */
    static const char foreign[] =
        "connect_timeout command_timeout retry_delay retry_jitter reconnect_timeout_ms";
    bool is_switch = dlocki_among("true false yes no on off", value);
    if (dlocki_among(foreign, name) || (dlocki_among("wait", name) && is_switch)) {
        return NULL;
    }

    for (size_t i = 0; i < sizeof dlocki_own_names / sizeof dlocki_own_names[0]; i++) {
        const struct dlocki_own_name *own = &dlocki_own_names[i];
        if (dlocki_is_near(name, own->name, 2) || dlocki_among(own->synonyms, name)) {
            return own;
        }
    }
    return NULL;
}

/* For an option that would be ignored. */
static bool dlocki_own_name_check(const dlocki_url *url, dlocki_part name, dlocki_part value,
                                  dlock_error *error)
{
    static const char of_acquire[] =
        "The URL cannot set the options of an acquire. Set them in the call, or with the command's "
        "-w and --max-hold.";
    static const char misspelt[] = "The URL has a misspelt option. Write connect_timeout_ms, "
                                   "command_timeout_ms or replicas_timeout_ms.";

    const struct dlocki_own_name *own = dlocki_own_name_find(name, value);
    return own == NULL || dlocki_url_refuse(url, name, value.from < value.to,
                                            own->is_of_acquire ? of_acquire : misspelt, error);
}
