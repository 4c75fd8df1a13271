/* For the command: parses and compares URLs without opening a factory. */
#pragma once
#include "tool.h"
#include "servers/quorum/quorum.h"
#include "api/settings.h"
#include "api/open.h"

/* The parser fills in only the factory's URLs. */
struct dlocki_tool_url {
    dlock_factory factory;
};

/* NOLINTNEXTLINE(readability-non-const-parameter): it has the type of dlock_config.login */
static void dlocki_login_keep(char *username, char *password, size_t size, void *user)
{
    (void)username;
    (void)password;
    (void)size;
    (void)user;
}

DLOCK_DEF void dlocki_tool_free_url(dlocki_tool_url *url)
{
    if (url != NULL) {
        dlocki_quorums_free(&url->factory);
        dlocki_wipe(url, sizeof *url);
        DLOCK_FREE(url);
    }
}

DLOCK_DEF dlocki_tool_url *dlocki_tool_parse_url(const char *text, bool gets_password)
{
    dlocki_tool_url *url = (dlocki_tool_url *)DLOCK_MALLOC(sizeof *url);
    if (url == NULL) {
        return NULL;
    }
    memset(url, 0, sizeof *url);

    dlock_config config = DLOCK_INIT;
    config.login = gets_password ? dlocki_login_keep : NULL;
    if (!dlocki_urls_parse(&url->factory, text, &config, NULL)) {
        dlocki_tool_free_url(url);
        return NULL;
    }
    return url;
}

DLOCK_DEF bool dlocki_tool_is_quorum(const dlocki_tool_url *url)
{
    return url->factory.quorums != NULL;
}

DLOCK_DEF int64_t dlocki_tool_url_lease_ms(const dlocki_tool_url *url)
{
    return url->factory.url.lease_ms;
}

static int dlocki_url_server_count(const dlocki_tool_url *url)
{
    return dlocki_tool_is_quorum(url) ? url->factory.quorums->count : 1;
}

static const dlocki_url *dlocki_url_server_at(const dlocki_tool_url *url, int i)
{
    return dlocki_tool_is_quorum(url) ? &url->factory.quorums->urls[i] : &url->factory.url;
}

static bool dlocki_has_places_of(const dlocki_url *url, const dlocki_url *model)
{
    for (int i = 0; i < model->place_count; i++) {
        bool is_found = false;
        for (int j = 0; j < url->place_count; j++) {
            is_found = is_found || dlocki_is_place(&url->places[j], &model->places[i]);
        }
        if (!is_found) {
            return false;
        }
    }
    return true;
}

static bool dlocki_has_mappings_of(const dlocki_url *url, const dlocki_url *model)
{
    for (int i = 0; i < model->mapping_count; i++) {
        const dlocki_mapping *mapping = &model->mappings[i];
        if (!dlocki_is_place(dlocki_place_mapped(url, &mapping->announced), &mapping->real)) {
            return false;
        }
    }
    return true;
}

/* The master's name, the name in the certificate and address_map also select a server. */
static bool dlocki_selects_same_server(const dlocki_url *one, const dlocki_url *other)
{
    bool has_same_scheme = one->is_tls == other->is_tls && one->is_cluster == other->is_cluster &&
                           one->is_sentinel == other->is_sentinel &&
                           one->sentinel_plain == other->sentinel_plain;
    bool has_same_names =
        strcmp(one->master, other->master) == 0 &&
        strcmp(one->tls[DLOCKI_TLS_SERVER_NAME], other->tls[DLOCKI_TLS_SERVER_NAME]) == 0;
    bool has_same_places = dlocki_has_places_of(one, other) && dlocki_has_places_of(other, one);
    bool has_same_map = dlocki_has_mappings_of(one, other) && dlocki_has_mappings_of(other, one);

    return has_same_scheme && has_same_names && has_same_places && has_same_map;
}

static int dlocki_url_server_find(const dlocki_tool_url *url, const dlocki_url *server)
{
    for (int i = 0; i < dlocki_url_server_count(url); i++) {
        if (dlocki_selects_same_server(dlocki_url_server_at(url, i), server)) {
            return i;
        }
    }
    return -1;
}

/* The parser refuses a quorum that names a server twice, so one direction is enough. */
DLOCK_DEF bool dlocki_tool_has_same_servers(const dlocki_tool_url *one,
                                            const dlocki_tool_url *other)
{
    for (int i = 0; i < dlocki_url_server_count(one); i++) {
        if (dlocki_url_server_find(other, dlocki_url_server_at(one, i)) < 0) {
            return false;
        }
    }
    return dlocki_url_server_count(one) == dlocki_url_server_count(other);
}

DLOCK_DEF const char *dlocki_tool_tls_path_at(const dlocki_tool_url *url, int i)
{
    return i <= DLOCKI_TLS_KEY_FILE ? url->factory.url.tls[i] : NULL;
}
