/* Unwraps a connection string, and passes it to the parser for its form. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"
#include "url/fields.h"
#include "url/whole.h"
#include "url/cli.h"
#include "url/foreign.h"

/* Removes white space and pairs of quotes around a pasted URL. */
static void dlocki_url_trim(dlocki_part *text)
{
    static const char *const around[][2] = {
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
        bool found;
        *text = dlocki_unpadded(*text);
        found = behind != NULL ? dlocki_strip(text, before, behind)
                               : dlocki_strip(text, before, "") || dlocki_strip(text, "", before);
        i = found ? 0 : i + 1;
    }
}

/* Removes "export NAME=" or "NAME: " ahead of a scheme, and a comment, as in a settings file. */
static void dlocki_url_unname(dlocki_part *text)
{
    dlocki_part rest = *text;
    rest.from = dlocki_skip(*text, "_.- ");
    if ((dlocki_begins(rest, "=") || dlocki_begins(rest, ": ")) &&
        dlocki_seek(rest, "://") < rest.to) {
        dlocki_part comment = {dlocki_seek(rest, " #"), rest.to};
        text->from = rest.from + 1;
        if (!dlocki_contains(comment, "@")) {   /* or else it may be part of a password */
            text->to = comment.from;
        }
        dlocki_url_trim(text);
    }
}

static dlocki_part dlocki_url_unwrap(const char *text)
{
    dlocki_part part = dlocki_part_of(text);
    dlocki_url_trim(&part);
    if (!dlocki_is_cli(part)) {
        dlocki_url_unname(&part);
    }
    return part;
}

static bool dlocki_url_parse(const char *text, dlocki_url *url, dlock_error *error)
{
    dlocki_part part;
    if (text == NULL) {
        return dlocki_say_argument(
            error, "The URL is NULL: is the variable set? Example: " DLOCKI_URL_FORM ".");
    }
    part = dlocki_url_unwrap(text);
    if (dlocki_is_cli(part)) {
        return dlocki_cli_read(part, url, error);
    }
    if (dlocki_dotnet_hosts_end(part) != NULL) {
        return dlocki_dotnet_read(part, url, error);
    }
    if (dlocki_is_celery(part)) {
        return dlocki_celery_read(part, url, error);
    }
    return dlocki_url_read(part, url, error) || dlocki_url_advise(part, error);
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
        dlocki_url_trim(&url);   /* each means what it means alone */
        if (dlocki_seek(url, ":/") == url.to && !dlocki_begins(url, "/")) {
            return 0;
        }
        urls[count++] = url;
    }
    return count > 1 ? count : 0;
}
