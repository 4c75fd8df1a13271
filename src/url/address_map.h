/* The option address_map, which says where to connect in place of an announced address. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"
#include "url/fields.h"

#define DLOCKI_MAP_FORM "address_map=ANNOUNCED:PORT=REAL:PORT"
#define DLOCKI_MAPPING_TEXT_MAX (2 * (DLOCKI_HOST_MAX + sizeof "[]:65535"))

/* --- looking up */

static bool dlocki_is_same_name(const char *one, const char *other)
{
    while (*one != 0 && dlocki_lower(*one) == dlocki_lower(*other)) {
        one++;
        other++;
    }
    return *one == *other;
}

/* Converts the text ahead of the zone. False: the host is not an IPv6 address. */
static bool dlocki_ipv6_read(const char *host, struct in6_addr *address)
{
    char text[DLOCKI_HOST_MAX + 1];
    (void)snprintf(text, sizeof text, "%.*s", (int)strcspn(host, "%"), host);
    return inet_pton(AF_INET6, text, address) == 1;
}

/* An IPv6 address has many spellings, and a server need not use that of the URL. */
static bool dlocki_is_same_host(const char *one, const char *other)
{
    struct in6_addr addresses[2];
    if (!dlocki_ipv6_read(one, &addresses[0]) || !dlocki_ipv6_read(other, &addresses[1])) {
        return dlocki_is_same_name(one, other);
    }

    const bool is_same_zone = strcmp(one + strcspn(one, "%"), other + strcspn(other, "%")) == 0;
    return is_same_zone && memcmp(&addresses[0], &addresses[1], sizeof *addresses) == 0;
}

/* Where to connect for `place`: its real address, which is stored in the URL, or else `place`
 * itself. A real address is not mapped again, so two entries may swap their ports. */
static const dlocki_place *dlocki_place_mapped(const dlocki_url *url, const dlocki_place *place)
{
    for (int i = 0; i < url->mapping_count; i++) {
        const dlocki_place *announced = &url->mappings[i].announced;
        if (announced->port == place->port && dlocki_is_same_host(announced->host, place->host)) {
            return &url->mappings[i].real;
        }
    }
    return place;
}

/* --- parsing. A fault is the middle of a sentence about an entry, or NULL if there is none. */

/* Parses a name, an IPv4 address, or an IPv6 address in brackets. Returns the fault. */
static const char *dlocki_mapping_host(dlocki_part host, char to[DLOCKI_HOST_MAX + 1])
{
    const bool has_brackets = dlocki_strip(&host, "[", "]");
    struct in6_addr address;
    int64_t port;
    const bool looks_like_port = dlocki_number(host, UINT16_MAX, &port);

    if (host.from == host.to || looks_like_port) {
        return "has an address without a host";
    }
    if (!has_brackets && dlocki_contains(host, ":")) {
        return "has more than a host and a port; an IPv6 address needs brackets";
    }
    if (dlocki_skip(host, has_brackets ? "._-:%" : "._-") != host.to) {
        return "has an invalid character in a host, or a variable that was not expanded";
    }
    if (!dlocki_decode_text(host, true, to, DLOCKI_HOST_MAX + 1)) {
        return "has a host that is too long";
    }
    if (has_brackets && !dlocki_ipv6_read(to, &address)) {
        return "has brackets that do not hold an IPv6 address";
    }
    return NULL;
}

/* Parses HOST:PORT. There is no default port, because sentinels and servers have different ones.
 * Returns the fault. */
static const char *dlocki_mapping_place(dlocki_part text, dlocki_place *place)
{
    const dlocki_part host = {text.from, dlocki_find(text, ':', true)};
    dlocki_part digits = {host.to, text.to};

    if (text.from == text.to) {
        return "lacks an address";
    }
    if (dlocki_begins(text, "/") || dlocki_begins(text, "unix:/")) {
        return "names a unix socket, but only TCP addresses can be mapped";
    }
    if (!dlocki_strip(&digits, ":", "") || dlocki_contains(digits, "]")) {
        return "has an address without a port";
    }
    if (!dlocki_number(digits, 65535, &place->port) || place->port < 1) {
        return "has a port that is not 1 to 65535";
    }
    return dlocki_mapping_host(host, place->host);
}

/* Parses ANNOUNCED:PORT=REAL:PORT into the URL's first unused mapping. Returns the fault. */
static const char *dlocki_mapping_read(dlocki_url *url, dlocki_part entry)
{
    dlocki_mapping *mapping = &url->mappings[url->mapping_count];
    char text[DLOCKI_MAPPING_TEXT_MAX];

    if (entry.from == entry.to) {
        return "is empty";
    }
    if (!dlocki_decode_text(entry, url->is_literal, text, sizeof text)) {
        return "is too long, or has %00 or a '%' that must be written as %25";
    }

    dlocki_part real = dlocki_part_of(text);
    if (!dlocki_contains(real, "=")) {
        return "has no '='";
    }
    const dlocki_part announced = dlocki_part_next(&real, '=');
    if (dlocki_contains(real, "=")) {
        return "has a second '='";
    }

    const char *fault = dlocki_mapping_place(announced, &mapping->announced);
    if (fault != NULL) {
        return fault;
    }
    if (dlocki_place_mapped(url, &mapping->announced) != &mapping->announced) {
        return "repeats the announced address of an earlier entry";
    }
    return dlocki_mapping_place(real, &mapping->real);
}

/* Any part of a URL may be a misplaced password, so an error gives only the entry's number. */
static bool dlocki_mapping_add(dlocki_url *url, dlocki_part entry, dlock_error *error)
{
    if (url->mapping_count == DLOCKI_MAPPINGS_MAX) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "The URL's address_map has more than %d entries.", DLOCKI_MAPPINGS_MAX);
    }

    const char *fault = dlocki_mapping_read(url, entry);
    if (fault != NULL) {
        return dlocki_say(error, DLOCK_ARGUMENT, 0,
                          "Entry %d of the URL's address_map %s. Write " DLOCKI_MAP_FORM
                          ", with commas between the entries.",
                          url->mapping_count + 1, fault);
    }

    url->mapping_count++;
    return true;
}

/* The length of the comma at the start of the text, or 0. A function that builds URLs encodes the
 * commas of a value, so %2C counts too. */
static size_t dlocki_comma_length(const dlocki_url *url, dlocki_part text)
{
    const bool is_coded = dlocki_begins(text, "%2C") || dlocki_begins(text, "%2c");
    if (is_coded && !url->is_literal) {
        return 3;
    }
    return dlocki_begins(text, ",") ? 1 : 0;
}

/* Appends the entries of one address_map. The option may be repeated. */
static bool dlocki_url_address_map(dlocki_url *url, dlocki_part rest, dlock_error *error)
{
    size_t comma;
    do {
        dlocki_part entry = rest;
        while (rest.from < rest.to && dlocki_comma_length(url, rest) == 0) {
            rest.from++;
        }
        entry.to = rest.from;
        if (!dlocki_mapping_add(url, entry, error)) {
            return false;
        }

        comma = dlocki_comma_length(url, rest);
        rest.from += comma;
    } while (comma > 0);
    return true;
}

/* After a '&', or after a comma in a connection string, an entry looks like an option whose name is
 * HOST:PORT. With a host such as "pool-1", it would be ignored as a setting of another client. */
static bool dlocki_stray_mapping_check(const dlocki_url *url, dlocki_part name, dlock_error *error)
{
    if (url->mapping_count > 0 && dlocki_contains(name, ":")) {
        return dlocki_say_argument(
            error, "The URL has an entry of address_map as a separate option. Put commas between "
                   "the entries, or in a connection string address_map= before each.");
    }
    return true;
}

/* An entry with a scheme makes the whole URL fail before its options are read. */
static bool dlocki_map_has_scheme(dlocki_part text)
{
    text.from = dlocki_seek(text, "address_map=");
    text.to = dlocki_find(text, '&', false);
    text.to = dlocki_find(text, ' ', false);
    return dlocki_contains(text, "://");
}
