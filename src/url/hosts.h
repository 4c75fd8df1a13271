/* Parses a URL up to its query: the scheme, the login, the hosts and the path. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"
#include "url/fields.h"

#define DLOCKI_SCHEME_SOCKET 1
#define DLOCKI_SCHEME_TLS 2
#define DLOCKI_SCHEME_SENTINEL 4
#define DLOCKI_SCHEME_CLUSTER 8
#define DLOCKI_SCHEME_UNKNOWN 16
#define DLOCKI_SCHEME_RARE 32   /* without "//" it is a host, not a mistyped scheme */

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
        {"rediscache", DLOCKI_SCHEME_RARE},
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
    return dlocki_say_argument(
        error, "The URL does not begin with redis://, rediss://, valkey://, tcp://, unix://, "
               "redis+sentinel:// or redis+cluster://.");
}

static bool dlocki_url_host(dlocki_place *place, dlocki_part part, int port_default,
                            dlock_error *error)
{
    dlocki_part host = part;
    dlocki_part port = part;
    const char *others = ":._-%";   /* '%' starts an IPv6 zone, or else must be an escape */
    if (dlocki_find(part, ',', false) != part.to) {
        return dlocki_say_argument(error,
                                   "The URL names several servers (','). Use " DLOCKI_CLUSTER_FORM
                                   ", " DLOCKI_SENTINEL_FORM
                                   ", or for a quorum whole URLs with spaces between them.");
    }
    if (dlocki_begins(part, "[")) {
        host.from = part.from + 1;
        host.to = dlocki_find(part, ']', false);
        if (host.to == part.to || dlocki_find(host, ':', false) == host.to) {
            return dlocki_say_argument(error, "The URL's brackets do not hold an IPv6 address.");
        }
        port.from = host.to + 1;
    } else {
        host.to = dlocki_find(part, ':', false);
        port.from = host.to;
        others = dlocki_is_coded(host) ? "._-%" : "._-";
    }
    if (dlocki_skip(host, others) != host.to) {
        return dlocki_say_argument(
            error, "The URL's host has an invalid character, such as a '[' or a quote, or "
                   "is a variable that was not expanded.");
    }
    if (dlocki_find(port, ':', false) != dlocki_find(port, ':', true)) {
        return dlocki_say_argument(error,
                                   "The URL has more than a host and a port; an IPv6 address needs "
                                   "brackets: redis://[::1]:6379.");
    }
    if (host.from == host.to || (dlocki_number(host, 65535, &place->port) && place->port > 0)) {
        return dlocki_say_argument(
            error, "The URL names no host: is the variable set? Example: " DLOCKI_URL_FORM
                   ", or unix:///path for a socket.");
    }
    /* Reject a URL that was percent-encoded as a whole: errors would quote its password. */
    if (!dlocki_decode_text(host, false, place->host, sizeof place->host) ||
        strpbrk(place->host, "/?#@,=") != NULL) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL's host is malformed or longer than %d bytes.", DLOCKI_HOST_MAX);
    }
    place->port = port_default;
    if (dlocki_length(port) > 1 || (port.from < port.to && *port.from != ':')) {
        bool colon = *port.from == ':';
        port.from++;
        if (!colon || !dlocki_number(port, 65535, &place->port) || place->port == 0) {
            return dlocki_say_argument(error, "The URL's port is not 1 to 65535.");
        }
    }
    return true;
}

static bool dlocki_url_database(dlocki_url *url, dlocki_part part, dlock_error *error)
{
    int64_t before = url->database;
    dlocki_part first = {part.from, dlocki_find(part, '/', false)};
    if (first.to < part.to && dlocki_number(first, INT32_MAX, &url->database)) {
        return dlocki_say_argument(error,
                                   "The URL's path goes on after the database. Remove the "
                                   "rest; if it is a namespace, write ?prefix= and its name.");
    }
    if (!dlocki_number(part, INT32_MAX, &url->database)) {
        return dlocki_say_argument(error,
                                   "The URL's database is not a number. Example: " DLOCKI_URL_FORM
                                   ", or unix:///path?db=0 for a socket.");
    }
    if (before != DLOCKI_NO_DATABASE && before != url->database) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0, "The URL names two databases, %d and %d.",
                          (int)before, (int)url->database);
    }
    return true;
}

/* Appends the hosts of a list. */
static bool dlocki_url_hosts(dlocki_url *url, dlocki_part part, int port_default,
                             dlock_error *error)
{
    int most = url->is_sentinel ? DLOCKI_PLACES_MAX : DLOCKI_SEEDS_MAX;
    do {
        const dlocki_part one = dlocki_part_next(&part, ',');
        if (url->place_count == most) {
            return dlocki_say(error, DLOCK_ARGUMENT, 0, "The URL has more than %d %s.", most,
                              url->is_sentinel ? "sentinels"
                                               : "hosts. Name fewer: dlock finds the other nodes");
        }
        if (!dlocki_url_host(&url->places[url->place_count++], dlocki_unpadded(one),
                             url->is_sentinel ? 26379 : port_default, error)) {
            return false;
        }
    } while (part.from < part.to);
    return true;
}

/* Parses the master's name, from the path, query or fragment. */
static bool dlocki_url_master(dlocki_url *url, dlocki_part part, dlock_error *error)
{
    char name[DLOCKI_HOST_MAX + 1] = "";
    if (!dlocki_decode_text(part, url->is_literal, name, sizeof name)) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL's master name is malformed or longer than %d bytes.",
                          DLOCKI_HOST_MAX);
    }
    if (url->master[0] != 0 && strcmp(url->master, name) != 0) {
        return dlocki_say_argument(error, "The URL has two master names.");
    }
    memcpy(url->master, name, sizeof name);
    return true;
}

/* Parses "host:port/db", a socket path, or "sentinels/name/db". A lone number is the database. */
static bool dlocki_url_server(dlocki_url *url, dlocki_part part, dlock_error *error)
{
    dlocki_part database;
    bool is_unix = url->places->is_unix;
    int64_t number;
    url->database = DLOCKI_NO_DATABASE;
    url->place_count = url->is_sentinel || url->is_cluster ? 0 : 1;   /* a list counts itself */
    memset(url->master, 0, sizeof url->master);
    memset(url->places, 0, sizeof url->places);
    url->places->is_unix = is_unix;
    while (part.from < part.to && part.to[-1] == '/') {   /* ignore trailing slashes */
        part.to--;
    }
    if (url->places->is_unix) {
        struct sockaddr_un address;
        if (!dlocki_begins(part, "/") ||
            !dlocki_decode_text(part, url->is_literal, url->places->host,
                                sizeof address.sun_path)) {
            return dlocki_say(
                error, DLOCK_ARGUMENT, 0,
                "The URL of a socket has no host, but a path of 1 to %d bytes (is the "
                "variable set?): unix:///path.",
                (int)sizeof address.sun_path - 1);
        }
        return true;
    }
    database = part;
    part = dlocki_part_next(&database, '/');
    while (dlocki_begins(database, "/")) {
        database.from++;
    }
    if (!(url->place_count == 0 ? dlocki_url_hosts(url, part, 6379, error)
                                : dlocki_url_host(url->places, part, 6379, error))) {
        return false;
    }
    if (url->is_sentinel && database.from < database.to &&
        !dlocki_number(database, INT32_MAX, &number) &&
        !dlocki_url_master(url, dlocki_part_next(&database, '/'), error)) {
        return false;
    }
    return database.from == database.to || dlocki_url_database(url, database, error);
}

/* A user or a password, from before the host or from the query. */
static bool dlocki_url_secret(const dlocki_url *url, dlocki_part part, char *to, size_t *length,
                              dlock_error *error)
{
    if (*length > 0) {
        return dlocki_say_argument(error, "The URL names two users or two passwords.");
    }
    return dlocki_decode(part, url->is_literal, to, DLOCKI_SECRET_MAX, length) ||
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
    dlocki_part user;
    dlocki_part secret = *text;
    const char *end = dlocki_find(*text, '@', true);
    if (url->places->is_unix) {
        end = dlocki_begins(*text, "/") ? text->to : dlocki_seek(*text, "@/");
    }
    if (end == text->to) {
        return true;
    }
    if (!url->places->is_unix && dlocki_url_is_unclear(url, *text, end)) {
        return dlocki_say_argument(
            error,
            "The URL is ambiguous: in a user, a password and a query write @ as %40, / as %2F, ? "
            "as %3F, # as %23 and a comma as %2C, as in redis://user:pass%40word@host:6379/0.");
    }
    secret.to = end;
    user = dlocki_part_next(&secret, ':');
    url->has_password = user.to < end;
    text->from = end + 1;

    /* Only a socket can have a second "@/". The text ahead of it may be the password's rest. */
    url->may_be_swapped = url->follows_password = dlocki_contains(*text, "@/");
    return dlocki_url_secret(url, user, url->username, &url->username_length, error) &&
           dlocki_url_secret(url, secret, url->password, &url->password_length, error);
}
