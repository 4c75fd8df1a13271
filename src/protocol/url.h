/* Parses connection strings. */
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
    int64_t database;
    int64_t abstain_ms;                       /* as in the config                   */
    int64_t fence_keep_ms;                    /* the same                           */
    size_t username_length;
    size_t password_length;
    int place_count;
    dlocki_place places[DLOCKI_PLACES_MAX];   /* the first may be a socket          */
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

/* Removes white space and pairs of quotes around a pasted URL. */
static void dlocki_url_trim(dlocki_part *text)
{
    static const char *const around[][2] = {
        {" ", NULL},
        {"\t", NULL},
        {"\r", NULL},
        {"\n", NULL},
        {"\xef\xbb\xbf", NULL},   /* the byte-order mark */
        {"\xc2\xa0", NULL},       /* no-break space */
        {"\xe2\x80\x8b", NULL},   /* zero-width space */
        {"\"", "\""},
        {"\\\"", "\\\""},
        {"'", "'"},
        {"`", "`"},
        {"<", ">"},
        {"\xe2\x80\x9c", "\xe2\x80\x9d"},   /* curved quotes */
        {"\xe2\x80\x98", "\xe2\x80\x99"},
    };
    size_t i = 0;
    while (i < sizeof around / sizeof around[0]) {
        const char *before = around[i][0];
        const char *behind = around[i][1];
        bool found = behind != NULL
                         ? dlocki_strip(text, before, behind)
                         : dlocki_strip(text, before, "") || dlocki_strip(text, "", before);
        i = found ? 0 : i + 1;
    }
}

/* Removes "export NAME=" or "NAME: " ahead of a scheme, as pasted from a settings file. */
static void dlocki_url_unname(dlocki_part *text)
{
    dlocki_part rest = *text;
    rest.from = dlocki_skip(*text, "_.- ");
    if ((dlocki_begins(rest, "=") || dlocki_begins(rest, ": ")) &&
        dlocki_seek(rest, "://") < rest.to) {
        text->from = rest.from + 1;
        dlocki_url_trim(text);
    }
}

#define DLOCKI_SCHEME_SOCKET 1
#define DLOCKI_SCHEME_TLS 2
#define DLOCKI_SCHEME_SENTINEL 4
#define DLOCKI_SCHEME_CLUSTER 8
#define DLOCKI_SCHEME_UNKNOWN 16

static int dlocki_scheme(dlocki_part name)
{
    static const struct {
        const char *names;
        int says;
    } schemes[] = {
        {"redis valkey tcp", 0},
        {"rediss valkeys tls ssl redis_tls redis_ssl", DLOCKI_SCHEME_TLS},
        {"unix redis_unix redis_socket valkey_unix valkey_socket", DLOCKI_SCHEME_SOCKET},
        {"sentinel redis_sentinel valkey_sentinel", DLOCKI_SCHEME_SENTINEL},
        {"rediss_sentinel valkeys_sentinel", DLOCKI_SCHEME_SENTINEL | DLOCKI_SCHEME_TLS},
        {"cluster redis_cluster valkey_cluster", DLOCKI_SCHEME_CLUSTER},
        {"rediss_cluster valkeys_cluster", DLOCKI_SCHEME_CLUSTER | DLOCKI_SCHEME_TLS},
        {NULL, DLOCKI_SCHEME_UNKNOWN},
    };
    size_t i = 0;
    while (schemes[i].names != NULL && !dlocki_among(schemes[i].names, name)) {
        i++;
    }
    return schemes[i].says;
}

/* Parses and removes the scheme. It is optional: "redis:6379" is a host, and "/path" a socket. */
static bool dlocki_url_scheme(dlocki_url *url, dlocki_part *text, dlock_error *error)
{
    dlocki_part scheme = *text;
    dlocki_part rest = *text;
    int says;
    scheme.to = dlocki_skip(*text, "+-");
    rest.from = scheme.to;
    says = dlocki_scheme(scheme);
    if (dlocki_begins(rest, "://") && says != DLOCKI_SCHEME_UNKNOWN) {
        url->is_cluster = (says & DLOCKI_SCHEME_CLUSTER) != 0;
        url->is_tls = (says & DLOCKI_SCHEME_TLS) != 0;
        url->is_sentinel = (says & DLOCKI_SCHEME_SENTINEL) != 0;
        url->places->is_unix = says == DLOCKI_SCHEME_SOCKET;
        text->from = rest.from + 3;
        return true;
    }
    if (dlocki_begins(rest, ":/") && says == DLOCKI_SCHEME_SOCKET) {
        url->places->is_unix = true;
        text->from = rest.from + 1;
        return true;
    }
    if (dlocki_seek(*text, "://") == text->to && !dlocki_begins(*text, "//") &&
        !(says == 0 && dlocki_begins(rest, ":/"))) {
        url->places->is_unix = dlocki_begins(*text, "/");
        return true;
    }
    return dlocki_say(
        error, DLOCK_ARGUMENT, 0,
        "The URL does not begin with redis://, rediss://, valkey://, tcp://, unix://, "
        "redis+sentinel:// or redis+cluster://.");
}

static bool dlocki_url_host(dlocki_place *place, dlocki_part part, int port_default,
                            dlock_error *error)
{
    dlocki_part host = part;
    dlocki_part port = part;
    const char *others = ":._-%";   /* '%' starts an IPv6 zone, or else must be an escape */
    if (dlocki_find(part, ',', false) != part.to) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL names several servers (','). Use " DLOCKI_CLUSTER_FORM
                          ", " DLOCKI_SENTINEL_FORM
                          ", or for a quorum whole URLs with spaces between them.");
    }
    if (dlocki_begins(part, "[")) {
        host.from = part.from + 1;
        host.to = dlocki_find(part, ']', false);
        if (host.to == part.to || dlocki_find(host, ':', false) == host.to) {
            return dlocki_say(error, DLOCK_ARGUMENT, 0,
                              "The URL's brackets do not hold an IPv6 address.");
        }
        port.from = host.to + 1;
    } else {
        host.to = dlocki_find(part, ':', false);
        port.from = host.to;
        others = dlocki_is_coded(host) ? "._-%" : "._-";
    }
    if (dlocki_skip(host, others) != host.to) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL's host has an invalid character, such as a '[' or a quote, or "
                          "is a variable that was not expanded.");
    }
    if (dlocki_find(port, ':', false) != dlocki_find(port, ':', true)) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL has more than a host and a port; an IPv6 address needs "
                          "brackets: redis://[::1]:6379.");
    }
    if (host.from == host.to || (dlocki_number(host, 65535, &place->port) && place->port > 0)) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL names no host: is the variable set? Example: " DLOCKI_URL_FORM
                          ", or unix:///path for a socket.");
    }
    /* Reject a URL that was percent-encoded as a whole: errors would quote its password. */
    if (!dlocki_decode_text(host, place->host, sizeof place->host) ||
        strpbrk(place->host, "/?#@,=") != NULL) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL's host is malformed or longer than %d bytes.", DLOCKI_HOST_MAX);
    }
    place->port = port_default;
    if (dlocki_length(port) > 1 || (port.from < port.to && *port.from != ':')) {
        bool colon = *port.from == ':';
        port.from++;
        if (!colon || !dlocki_number(port, 65535, &place->port) || place->port == 0) {
            return dlocki_say(error, DLOCK_ARGUMENT, 0, "The URL's port is not 1 to 65535.");
        }
    }
    return true;
}

static bool dlocki_url_database(dlocki_url *url, dlocki_part part, dlock_error *error)
{
    int64_t before = url->database;
    if (!dlocki_number(part, INT32_MAX, &url->database)) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL's database is not a number. Example: " DLOCKI_URL_FORM
                          ", or unix:///path?db=0 for a socket.");
    }
    if (before != DLOCKI_NO_DATABASE && before != url->database) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0, "The URL names two databases, %d and %d.",
                          (int)before, (int)url->database);
    }
    return true;
}

static bool dlocki_url_hosts(dlocki_url *url, dlocki_part part, dlock_error *error)
{
    url->place_count = 0;
    do {
        dlocki_part one = part;
        one.to = dlocki_find(part, ',', false);
        if (url->place_count == DLOCKI_PLACES_MAX) {
            return dlocki_say(error, DLOCK_ARGUMENT, 0, "The URL has more than %d %s.",
                              DLOCKI_PLACES_MAX, url->is_sentinel ? "sentinels" : "hosts");
        }
        if (!dlocki_url_host(&url->places[url->place_count++], one, url->is_sentinel ? 26379 : 6379,
                             error)) {
            return false;
        }
        part.from = one.to + (one.to < part.to);
    } while (part.from < part.to);
    return true;
}

/* Parses the master's name, from the path, query or fragment. */
static bool dlocki_url_master(dlocki_url *url, dlocki_part part, dlock_error *error)
{
    char name[DLOCKI_HOST_MAX + 1] = "";
    if (!dlocki_decode_text(part, name, sizeof name)) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL's master name is malformed or longer than %d bytes.",
                          DLOCKI_HOST_MAX);
    }
    if (url->master[0] != 0 && strcmp(url->master, name) != 0) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0, "The URL has two master names.");
    }
    memcpy(url->master, name, sizeof name);
    return true;
}

/* Parses "host:port/db", a socket path, or "sentinels/name/db". A lone number is the database. */
static bool dlocki_url_server(dlocki_url *url, dlocki_part part, dlock_error *error)
{
    dlocki_part database = part;
    bool is_unix = url->places->is_unix;
    int64_t number;
    url->database = DLOCKI_NO_DATABASE;
    url->place_count = 1;
    memset(url->master, 0, sizeof url->master);
    memset(url->places, 0, sizeof url->places);
    url->places->is_unix = is_unix;
    while (part.from < part.to && part.to[-1] == '/') {   /* ignore trailing slashes */
        part.to--;
    }
    if (url->places->is_unix) {
        struct sockaddr_un address;
        if (!dlocki_begins(part, "/") ||
            !dlocki_decode_text(part, url->places->host, sizeof address.sun_path)) {
            return dlocki_say(
                error, DLOCK_ARGUMENT, 0,
                "The URL of a socket has no host, but a path of 1 to %d bytes (is the "
                "variable set?): unix:///path.",
                (int)sizeof address.sun_path - 1);
        }
        return true;
    }
    database.to = part.to;
    part.to = dlocki_find(part, '/', false);
    database.from = part.to;
    while (dlocki_begins(database, "/")) {
        database.from++;
    }
    if (!(url->is_sentinel || url->is_cluster ? dlocki_url_hosts(url, part, error)
                                              : dlocki_url_host(url->places, part, 6379, error))) {
        return false;
    }
    if (url->is_sentinel && database.from < database.to &&
        !dlocki_number(database, INT32_MAX, &number)) {
        dlocki_part name = database;
        name.to = dlocki_find(database, '/', false);
        database.from = name.to + (name.to < database.to);
        if (!dlocki_url_master(url, name, error)) {
            return false;
        }
    }
    return database.from == database.to || dlocki_url_database(url, database, error);
}

/* A user or a password, from before the host or from the query. */
static bool dlocki_url_secret(dlocki_part part, char *to, size_t *length, dlock_error *error)
{
    if (*length > 0) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0, "The URL names two users or two passwords.");
    }
    return dlocki_decode(part, to, DLOCKI_SECRET_MAX, length) ||
           dlocki_say(error, DLOCK_ARGUMENT, 0,
                      "The URL's user or password is longer than %d bytes, or has a '%%' that must "
                      "be written as %%25.",
                      DLOCKI_SECRET_MAX);
}

/* Finds the start of the query, the fragment, or other libraries' options (",ssl=true"). */
static const char *dlocki_url_server_end(dlocki_part part)
{
    for (; part.from < part.to && *part.from != '?' && *part.from != '#'; part.from++) {
        dlocki_part option = part;
        option.from++;
        if (*part.from == ',' && dlocki_skip(option, "_") < part.to &&
            *dlocki_skip(option, "_") == '=') {
            break;
        }
    }
    return part.from;
}

/* Is the '@' at `end` ambiguous? Instead of ending the credentials, it may be part of a query after
 * a valid server, or belong to a list of servers that each have credentials. */
static bool dlocki_url_is_unclear(dlocki_url *url, dlocki_part text, const char *end)
{
    const char *begin = text.from;
    while (text.from <= end) {
        dlocki_part part = text;
        dlocki_part server = text;
        part.to = dlocki_find(text, '@', false);
        server.to = dlocki_url_server_end(part);
        if (server.to == part.to && text.from > begin) {
            server.to = dlocki_find(part, ',', false);
            if (!url->is_sentinel && !url->is_cluster &&
                dlocki_find(server, ':', false) == server.to) {
                server.to = part.to;
            }
        }
        if (server.to < part.to && dlocki_url_server(url, server, NULL)) {
            return true;
        }
        text.from = part.to + 1;
    }
    return false;
}

/* Parses and removes the credentials, which may contain any byte. They end at the last '@', or at
 * the first "@/" for a socket. */
static bool dlocki_url_user(dlocki_url *url, dlocki_part *text, dlock_error *error)
{
    dlocki_part user = *text;
    dlocki_part secret;
    const char *end = dlocki_find(*text, '@', true);
    if (url->places->is_unix) {
        end = dlocki_begins(*text, "/") ? text->to : dlocki_seek(*text, "@/");
    }
    if (end == text->to) {
        return true;
    }
    if (!url->places->is_unix && dlocki_url_is_unclear(url, *text, end)) {
        return dlocki_say(
            error, DLOCK_ARGUMENT, 0,
            "The URL is ambiguous: in a user, a password and a query write @ as %%40, / as %%2F, ? "
            "as %%3F, # as %%23 and a comma as %%2C, as in redis://user:pass%%40word@host:6379/0.");
    }
    user.to = dlocki_find(*text, ':', false);
    user.to = user.to < end ? user.to : end;
    secret.from = user.to + (user.to < end);
    secret.to = end;
    url->has_password = user.to < end;
    text->from = end + 1;
    return dlocki_url_secret(user, url->username, &url->username_length, error) &&
           dlocki_url_secret(secret, url->password, &url->password_length, error);
}

/* Splits off the next "name=value". Returns false at the end. */
static bool dlocki_option_cut(dlocki_part *rest, dlocki_part *name, dlocki_part *value)
{
    dlocki_part option = *rest;
    if (rest->from == rest->to) {
        return false;
    }
    option.to = dlocki_find(*rest, '&', false);
    rest->from = option.to + (option.to < rest->to);
    *name = option;
    *value = option;
    name->to = dlocki_find(option, '=', false);
    value->from = name->to + (name->to < option.to);
    return true;
}

/* What an option means. The values of enum dlocki_tls_word come first. */
enum dlocki_option_meaning {
    DLOCKI_OPTION_TLS_SWITCH = DLOCKI_TLS_WORDS,
    DLOCKI_OPTION_TLS_CHECK,
    DLOCKI_OPTION_TLS_NO_CHECK,
    DLOCKI_OPTION_TLS_UNKNOWN,
    DLOCKI_OPTION_DATABASE,
    DLOCKI_OPTION_ABSTAIN,
    DLOCKI_OPTION_FENCE_KEEP,
    DLOCKI_OPTION_USER,
    DLOCKI_OPTION_PASSWORD,
    DLOCKI_OPTION_IGNORED,   /* it tunes another client */
    DLOCKI_OPTION_UNKNOWN,
    DLOCKI_OPTION_MASTER,    /* from here on: only with sentinels */
    DLOCKI_OPTION_SENTINEL_USER,
    DLOCKI_OPTION_SENTINEL_PASSWORD,
    DLOCKI_OPTION_SENTINEL_TLS
};

/* The names that other clients use, as dlocki_among reads them. The first row that fits counts. */
static const struct dlocki_option {
    int meaning;
    const char *names;
} dlocki_url_table[] = {
    {DLOCKI_OPTION_DATABASE, "db database db_index virtual_host"},
    {DLOCKI_OPTION_ABSTAIN, "abstain_ms"},
    {DLOCKI_OPTION_FENCE_KEEP, "fence_keep_ms"},
    {DLOCKI_OPTION_USER, "user username"},
    {DLOCKI_OPTION_PASSWORD, "password pass"},
    {DLOCKI_OPTION_MASTER, "sentinel_master_id sentinel_master master_name master_id service_name"},
    {DLOCKI_OPTION_SENTINEL_USER, "sentinel_username sentinel_user"},
    {DLOCKI_OPTION_SENTINEL_PASSWORD, "sentinel_password sentinel_pass"},
    {DLOCKI_OPTION_SENTINEL_TLS, "sentinel_tls sentinel_ssl"},
    {DLOCKI_TLS_CA_FILE, "ssl_ca_certs ssl_ca_cert ssl_ca_file tls_ca_file cafile"},
    {DLOCKI_TLS_CA_DIR, "ssl_ca_path ssl_ca_dir tls_ca_dir capath"},
    {DLOCKI_TLS_CERT_FILE, "ssl_certfile ssl_cert tls_cert_file certfile"},
    {DLOCKI_TLS_KEY_FILE, "ssl_keyfile ssl_key tls_key_file keyfile"},
    {DLOCKI_TLS_SERVER_NAME, "ssl_server_name tls_server_name server_name sni"},
    {DLOCKI_OPTION_TLS_SWITCH, "ssl tls ssl_mode use_ssl use_tls ssl_enabled tls_enabled"},
    {DLOCKI_OPTION_TLS_CHECK, "ssl_cert_reqs ssl_check_hostname ssl_verify verify_peer"},
    {DLOCKI_OPTION_TLS_NO_CHECK, "*skip_verify insecure"},
    {DLOCKI_OPTION_TLS_UNKNOWN,
     "*ssl tls verify cert cafile capath secure keyfile server_name sni"},
    {DLOCKI_OPTION_UNKNOWN, "*sentinel master cluster replica slave host addr"},
    {DLOCKI_OPTION_IGNORED,
     "*timeout pool conn retr backoff protocol resp client_name lib application health alive idle "
     "lifetime interval delay wait max family persistent lazy buffer decode encod charset errors "
     "context identity ready offline pipelin subscri socket_type socket_read allow weight alias"},
    {DLOCKI_OPTION_UNKNOWN, NULL},
};

/* An option whose value is a text of up to DLOCKI_HOST_MAX bytes. */
static bool dlocki_url_text(const struct dlocki_option *option, dlocki_part value, char *to,
                            dlock_error *error)
{
    return (dlocki_decode_text(value, to, DLOCKI_HOST_MAX + 1) &&
            (to[0] != 0 || option->meaning >= DLOCKI_TLS_WORDS)) ||
           dlocki_say(error, DLOCK_ARGUMENT, 0,
                      "The URL's %.*s is empty, malformed or longer than %d bytes.",
                      (int)strcspn(option->names, " "), option->names, DLOCKI_HOST_MAX);
}

/* An option that asks for more security is followed. One that asks for less is refused: only the
 * config can turn off the check of the server. */
static bool dlocki_url_tls(dlocki_url *url, const struct dlocki_option *option, dlocki_part value,
                           dlock_error *error)
{
    static const char on[] =
        "true 1 yes on enabled require required full cert_required verify_full";
    bool is_on = value.from == value.to || dlocki_among(on, value);
    bool is_off = dlocki_among("false 0 no off none disable disabled", value);
    int meaning = option->meaning;
    if (meaning == DLOCKI_OPTION_SENTINEL_TLS && (is_on || is_off)) {
        *(is_on ? &url->sentinel_tls : &url->sentinel_plain) = true;
        return true;
    }
    if (meaning == DLOCKI_OPTION_TLS_SWITCH && is_off) {
        return !url->is_tls || dlocki_say(error, DLOCK_ARGUMENT, 0,
                                          "The URL asks for TLS, but also turns it off. Use "
                                          "rediss:// for TLS, or redis:// for none.");
    }
    url->is_tls = true;
    if (meaning < DLOCKI_TLS_WORDS) {
        return dlocki_url_text(option, value, url->tls[meaning], error);
    }
    if (meaning == DLOCKI_OPTION_TLS_NO_CHECK ? is_off
                                              : is_on && meaning != DLOCKI_OPTION_TLS_UNKNOWN) {
        return true;
    }
    return dlocki_say(error, DLOCK_ARGUMENT, 0,
                      "The URL has a TLS option that is unknown or weakens the certificate check. "
                      "Only tls_insecure in the config can turn the check off.");
}

static bool dlocki_url_abstain(dlocki_url *url, dlocki_part value, dlock_error *error)
{
    if (url->abstain_ms != 0 || !dlocki_number(value, DLOCK_EXPIRY_MAX_MS, &url->abstain_ms)) {
        return dlocki_say(
            error, DLOCK_ARGUMENT, 0,
            "The URL's abstain_ms is given twice, or is not a number from 0 ms to 30 days.");
    }
    url->abstain_ms = url->abstain_ms > 0 ? url->abstain_ms : DLOCK_NO_ABSTAIN;
    return true;
}

static bool dlocki_url_fence_keep(dlocki_url *url, dlocki_part value, dlock_error *error)
{
    return (url->fence_keep_ms == 0 &&
            dlocki_number(value, DLOCK_EXPIRY_MAX_MS, &url->fence_keep_ms) &&
            url->fence_keep_ms > 0) ||
           dlocki_say_argument(
               error,
               "The URL's fence_keep_ms is given twice, or is not a number from 1 ms to 30 days.");
}

static bool dlocki_url_option(dlocki_url *url, dlocki_part name, dlocki_part value,
                              dlock_error *error)
{
    const struct dlocki_option *option = dlocki_url_table;
    while (option->names != NULL &&
           (!dlocki_among(option->names, name) ||
            (option->meaning >= DLOCKI_OPTION_MASTER && !url->is_sentinel))) {
        option++;
    }
    switch (option->meaning) {
    case DLOCKI_OPTION_DATABASE:
        return dlocki_url_database(url, value, error);
    case DLOCKI_OPTION_ABSTAIN:
        return dlocki_url_abstain(url, value, error);
    case DLOCKI_OPTION_FENCE_KEEP:
        return dlocki_url_fence_keep(url, value, error);
    case DLOCKI_OPTION_USER:
    case DLOCKI_OPTION_PASSWORD:
        if (dlocki_find(value, '+', false) != value.to) {
            return dlocki_say(error, DLOCK_ARGUMENT, 0,
                              "The URL's query has a '+' in a user or a password: write %%2B, or "
                              "%%20 for a space.");
        }
        if (option->meaning == DLOCKI_OPTION_USER) {
            return dlocki_url_secret(value, url->username, &url->username_length, error);
        }
        url->has_password = true;
        return dlocki_url_secret(value, url->password, &url->password_length, error);
    case DLOCKI_OPTION_MASTER:
        return dlocki_url_master(url, value, error);
    case DLOCKI_OPTION_SENTINEL_USER:
        return dlocki_url_text(option, value, url->sentinel_username, error);
    case DLOCKI_OPTION_SENTINEL_PASSWORD:
        return dlocki_url_text(option, value, url->sentinel_password, error);
    case DLOCKI_OPTION_IGNORED:
        return true;
    case DLOCKI_OPTION_UNKNOWN:
        return name.from == value.to ||
               dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL has an option after '?' that is unknown or may select another "
                          "server. Use db, user and password, and write & in them as %%26. For "
                          "sentinels use " DLOCKI_SENTINEL_FORM ".");
    default:
        return dlocki_url_tls(url, option, value, error);
    }
}

/* Parses the query. Options after a comma are rejected. */
static bool dlocki_url_options(dlocki_url *url, dlocki_part rest, dlock_error *error)
{
    dlocki_part name;
    dlocki_part value;
    if (rest.from == rest.to) {
        return true;
    }
    if (!dlocki_begins(rest, "?")) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL has options after a ',': write " DLOCKI_URL_FORM
                          ", or rediss:// for TLS.");
    }
    rest.from++;
    while (dlocki_option_cut(&rest, &name, &value)) {
        if (!dlocki_url_option(url, name, value, error)) {
            return false;
        }
    }
    return true;
}

/* Checks that the parts of a URL fit together, and fills in the defaults. */
static bool dlocki_url_finish(dlocki_url *url, dlock_error *error)
{
    if (url->is_sentinel && url->master[0] == 0) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL has no master name. Example: " DLOCKI_SENTINEL_FORM ".");
    }
    if (url->sentinel_tls && (url->sentinel_plain || !url->is_tls)) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL contradicts its sentinel_tls=true. For TLS to sentinels and "
                          "servers write rediss+sentinel://.");
    }
    if (url->is_cluster && url->database > 0) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL names a database, but in a cluster dlock uses only database 0.");
    }
    if (url->is_tls && url->places->is_unix) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL asks for TLS, which is not supported on a unix socket.");
    }
    url->database = url->database == DLOCKI_NO_DATABASE ? 0 : url->database;
    /* "redis://:@host" has no login; "redis://user:@host" is a user with an empty password. */
    url->has_password = url->has_password && (url->password_length > 0 || url->username_length > 0);
    return true;
}

/* Fills in a zeroed `url`. */
static bool dlocki_url_read(dlocki_part rest, dlocki_url *url, dlock_error *error)
{
    dlocki_part options;
    dlocki_part fragment = {NULL, NULL};
    const char *c;
    if (rest.from == rest.to) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL is empty: is the variable set? Example: " DLOCKI_URL_FORM ".");
    }
    for (c = rest.from; c < rest.to; c++) {
        if ((unsigned char)*c <= ' ' || *c == 0x7f) {
            return dlocki_say(
                error, DLOCK_ARGUMENT, 0,
                "The URL contains a space or a line break. Give one server, as in " DLOCKI_URL_FORM
                ", or for a quorum several such URLs; write a space in a password as %%20.");
        }
    }
    if (!dlocki_url_scheme(url, &rest, error)) {
        return false;
    }
    if (!url->places->is_unix && dlocki_seek(rest, "://") != rest.to) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL has a second \"://\". Put spaces between the URLs of a quorum; "
                          "in a password write it as %%3A%%2F%%2F.");
    }
    if (!dlocki_url_user(url, &rest, error)) {
        return false;
    }
    if (url->is_sentinel && dlocki_find(rest, '#', false) != rest.to) {   /* "#name" */
        fragment.from = dlocki_find(rest, '#', false) + 1;
        fragment.to = rest.to;
        rest.to = fragment.from - 1;
    }
    if (dlocki_find(rest, '#', false) != rest.to) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL has a '#', which is not allowed here; write it as %%23.");
    }
    options = rest;
    options.from = dlocki_url_server_end(rest);
    rest.to = options.from;
    if (!dlocki_url_server(url, rest, error) || !dlocki_url_options(url, options, error) ||
        (fragment.from != NULL && !dlocki_url_master(url, fragment, error))) {
        return false;
    }
    return dlocki_url_finish(url, error);
}

static dlocki_part dlocki_url_unwrap(const char *text)
{
    dlocki_part part = {text, text + strlen(text)};
    dlocki_url_trim(&part);
    dlocki_url_unname(&part);
    return part;
}

static bool dlocki_url_parse(const char *text, dlocki_url *url, dlock_error *error)
{
    if (text == NULL) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL is NULL: is the variable set? Example: " DLOCKI_URL_FORM ".");
    }
    return dlocki_url_read(dlocki_url_unwrap(text), url, error);
}

/* Splits the URLs of a quorum at white space, and returns their number, which may be one too many.
 * Returns 0 unless each has a scheme or is a path: the space may then be in a password. */
static int dlocki_urls_split(const char *text, dlocki_part urls[DLOCKI_QUORUM_MAX + 1])
{
    static const char blanks[] = " \t\r\n";
    dlocki_part rest = dlocki_url_unwrap(text != NULL ? text : "");
    int count = 0;
    while (rest.from < rest.to && count <= DLOCKI_QUORUM_MAX) {
        dlocki_part url = {rest.from, rest.from + strcspn(rest.from, blanks)};
        url.to = url.to < rest.to ? url.to : rest.to;
        rest.from = url.to + strspn(url.to, blanks);
        (void)dlocki_strip(&url, "", ",");
        if (dlocki_seek(url, ":/") == url.to && !dlocki_begins(url, "/")) {
            return 0;
        }
        urls[count++] = url;
    }
    return count > 1 ? count : 0;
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

static bool dlocki_is_place(const dlocki_place *one, const dlocki_place *other)
{
    return one->port == other->port && strcmp(one->host, other->host) == 0;
}
