/* Parses one whole URL. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"
#include "url/fields.h"
#include "url/slips.h"
#include "url/hosts.h"
#include "url/options.h"

#define DLOCKI_LIST_ADVICE \
    "For a cluster write " DLOCKI_CLUSTER_FORM ", and for a quorum whole URLs with spaces " \
    "between them."

/* Checks that the parts of a URL fit together, and fills in the defaults. */
static bool dlocki_url_finish(dlocki_url *url, dlock_error *error)
{
    if (url->is_sentinel && url->master[0] == 0) {
        return dlocki_say_argument(
            error, "The URL has no master name. Example: " DLOCKI_SENTINEL_FORM ".");
    }
    if (url->sentinel_tls && (url->sentinel_plain || !url->is_tls)) {
        return dlocki_say_argument(
            error, "The URL contradicts its sentinel_tls=true. For TLS to sentinels and "
                   "servers write rediss+sentinel://.");
    }
    if (url->is_tls && url->places->is_unix) {
        return dlocki_say_argument(
            error, "The URL asks for TLS, which is not supported on a unix socket.");
    }
    url->is_literal = url->follows_password = false;
    url->database = url->database == DLOCKI_NO_DATABASE ? 0 : url->database;
    /* "redis://:@host" has no login; "redis://user:@host" is a user with an empty password. */
    url->has_password = url->has_password && (url->password_length > 0 || url->username_length > 0);
    return true;
}

/* Finds the hosts: after the scheme and the login, and ahead of the path and the query. */
static dlocki_part dlocki_url_host_list(dlocki_part text)
{
    dlocki_part hosts = text;
    if (dlocki_contains(text, "@")) {
        hosts.from = dlocki_find(text, '@', true) + 1;
    } else if (dlocki_contains(text, "://")) {
        hosts.from = dlocki_seek(text, "://") + 3;
    }

    hosts.to = dlocki_url_server_end(hosts);
    hosts.to = dlocki_find(hosts, '/', false);
    return hosts;
}

/* White space is allowed only after the commas of a list of hosts. */
static bool dlocki_url_spaces(dlocki_part text, dlock_error *error)
{
    dlocki_part hosts = dlocki_url_host_list(text);
    bool follows_comma = false;

    for (const char *c = text.from; c < text.to; c++) {
        bool in_hosts = c >= hosts.from && c < hosts.to;
        follows_comma = in_hosts && (*c == ',' || (follows_comma && dlocki_is_blank(*c)));

        bool is_space_or_control = (unsigned char)*c <= ' ' || *c == 0x7f;
        if (is_space_or_control && !follows_comma) {
            return dlocki_say_argument(
                error,
                "The URL contains a space or a line break. Give one server, as in " DLOCKI_URL_FORM
                ", or for a quorum several such URLs. Put commas between the hosts of one URL, and "
                "write a space in a password as %20.");
        }
    }
    return true;
}

/* Fills in a zeroed `url`, which dlocki_url_finish has yet to check. */
static bool dlocki_url_fill(dlocki_part rest, dlocki_url *url, dlock_error *error)
{
    dlocki_part options;
    dlocki_part fragment = {NULL, NULL};
    if (rest.from == rest.to) {
        return dlocki_say_argument(
            error, "The URL is empty: is the variable set? Example: " DLOCKI_URL_FORM ".");
    }

    if (!dlocki_url_spaces(rest, error) || !dlocki_url_scheme(url, &rest, error)) {
        return false;
    }
    if (!url->places->is_unix && dlocki_seek(rest, "://") != rest.to) {
        return dlocki_say_argument(error, "The URL has a second \"://\". " DLOCKI_LIST_ADVICE
                                          " In a password write it as %3A%2F%2F.");
    }
    if (!dlocki_url_user(url, &rest, error)) {
        return false;
    }

    if (url->is_sentinel && dlocki_find(rest, '#', false) != rest.to) {   /* "#name" */
        fragment = rest;
        rest = dlocki_part_next(&fragment, '#');
    }
    if (dlocki_find(rest, '#', false) != rest.to) {
        return dlocki_say_argument(
            error, "The URL has a '#', which is not allowed here; write it as %23.");
    }

    options = rest;
    options.from = dlocki_url_server_end(rest);
    rest.to = options.from;
    return dlocki_url_server(url, rest, error) && dlocki_swap_check(url, rest, error) &&
           dlocki_url_options(url, options, error) &&
           (fragment.from == NULL || dlocki_url_master(url, fragment, error));
}

static bool dlocki_url_read(dlocki_part text, dlocki_url *url, dlock_error *error)
{
    return dlocki_url_fill(text, url, error) && dlocki_url_finish(url, error);
}
