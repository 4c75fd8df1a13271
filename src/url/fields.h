/* What a connection string can say, and the helpers for reading one. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"

/* Where a server listens. */
typedef struct dlocki_place {
    bool is_unix;
    int64_t port;
    char host[DLOCKI_HOST_MAX + 1];   /* or the path of the socket */
} dlocki_place;

/* An entry of the option address_map. */
typedef struct dlocki_mapping {
    dlocki_place announced;   /* the server's identity */
    dlocki_place real;        /* where dlock connects  */
} dlocki_mapping;

/* The TLS settings that are strings. */
enum dlocki_tls_word {
    DLOCKI_TLS_CA_FILE,
    DLOCKI_TLS_CA_DIR,
    DLOCKI_TLS_CERT_FILE,
    DLOCKI_TLS_KEY_FILE,
    DLOCKI_TLS_SERVER_NAME,
    DLOCKI_TLS_WORDS
};

typedef struct dlocki_url {
    bool is_tls;
    bool is_sentinel;                         /* the places are sentinels           */
    bool is_cluster;                          /* the places are nodes of a cluster  */
    bool sentinel_plain;                      /* sentinel_tls=false was given       */
    bool sentinel_tls;                        /* sentinel_tls=true was given        */
    bool has_password;
    bool may_be_swapped;                      /* the hosts may be the password      */
    bool is_literal;                          /* while parsing: no percent codes    */
    bool follows_password;                    /* while parsing: see url/options.h   */
    int64_t database;
    int64_t lease_ms;                         /* of locks that name none; 0 = unset */
    int64_t abstain_ms;                       /* these are as in the config         */
    int64_t fence_keep_ms;
    int64_t connect_timeout_ms;
    int64_t command_timeout_ms;
    int64_t replicas;
    int64_t replicas_timeout_ms;
    int64_t reserve_locks;
    char client_name[DLOCKI_NAME_MAX + 1];
    char prefix[DLOCK_KEY_MAX];               /* leaves at least one byte for a key */
    char ignored[512];                        /* the options that have no effect    */
    size_t username_length;
    size_t password_length;
    int place_count;
    dlocki_place places[DLOCKI_SEEDS_MAX];    /* the first may be a socket          */
    int mapping_count;                        /* 0: there is no address_map         */
    dlocki_mapping mappings[DLOCKI_MAPPINGS_MAX];
    char master[DLOCKI_HOST_MAX + 1];         /* the master's name at the sentinels */
    char sentinel_username[DLOCKI_HOST_MAX + 1];
    char sentinel_password[DLOCKI_HOST_MAX + 1];
    char tls[DLOCKI_TLS_WORDS][DLOCKI_HOST_MAX + 1];
    char username[DLOCKI_SECRET_MAX + 1];
    char password[DLOCKI_SECRET_MAX + 1];
} dlocki_url;

/* Removes a prefix and a suffix, if both are present. */
static bool dlocki_strip(dlocki_part *part, const char *before, const char *behind)
{
    size_t last = strlen(behind);
    if (dlocki_length(*part) < strlen(before) + last || !dlocki_begins(*part, before) ||
        memcmp(part->to - last, behind, last) != 0) {
        return false;
    }
    part->from += strlen(before);
    part->to -= last;
    return true;
}

static bool dlocki_contains(dlocki_part part, const char *wanted)
{
    return dlocki_seek(part, wanted) < part.to;
}

static bool dlocki_is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Removes the white space at both ends. */
static dlocki_part dlocki_unpadded(dlocki_part part)
{
    while (part.from < part.to && dlocki_is_blank(*part.from)) {
        part.from++;
    }
    while (part.from < part.to && dlocki_is_blank(part.to[-1])) {
        part.to--;
    }
    return part;
}

/* The length without trailing line breaks, which credentials read from a file often have. */
static size_t dlocki_secret_length(const char *secret)
{
    size_t length = strlen(secret);
    while (length > 0 && (secret[length - 1] == '\n' || secret[length - 1] == '\r')) {
        length--;
    }
    return length;
}

/* May a text quote this name of an option? A password can be anywhere by mistake, and often has
 * digits. */
static bool dlocki_name_is_plain(dlocki_part name)
{
    for (const char *c = name.from; c < name.to; c++) {
        if (*c >= '0' && *c <= '9') {
            return false;
        }
    }

    return dlocki_length(name) <= 40 && dlocki_skip(name, "_-.$[]") == name.to;
}

/* Notes an option that has no effect, for texts to quote. So `name` must be no secret: see
 * dlocki_ignored_name. Returns true. */
static bool dlocki_url_ignore(dlocki_url *url, dlocki_part name)
{
    size_t used = strlen(url->ignored);
    (void)snprintf(url->ignored + used, sizeof url->ignored - used, "%s%.*s", used > 0 ? ", " : "",
                   (int)dlocki_length(name), name.from);
    dlocki_make_printable(url->ignored);
    return true;
}

/* Refuses an option, and names it unless it may be part of a password. */
static bool dlocki_url_refuse(const dlocki_url *url, dlocki_part name, bool has_value,
                              const char *text, dlock_error *error)
{
    bool names = has_value && !url->follows_password && dlocki_name_is_plain(name);
    if (!names) {
        return dlocki_say_argument(error, text);
    }
    return dlocki_say(error, DLOCK_ARGUMENT, 0, "%s The option is \"%.*s\".", text,
                      (int)dlocki_length(name), name.from);
}

static bool dlocki_is_place(const dlocki_place *one, const dlocki_place *other)
{
    return one->port == other->port && strcmp(one->host, other->host) == 0;
}
