/* Parses the connection strings of StackExchange.Redis and Celery, and advises on others. */
#pragma once
#include "base/config.h"
#include "base/errors.h"
#include "base/scan.h"
#include "url/fields.h"
#include "url/slips.h"
#include "url/hosts.h"
#include "url/settings.h"
#include "url/address_map.h"
#include "url/options.h"
#include "url/whole.h"

/* --- StackExchange.Redis and Azure: host:port,host:port,name=value,name=value */

/* Splits off the next item. Without a '=', `name` is all of it and `value->from` is NULL. */
static bool dlocki_dotnet_cut(dlocki_part *rest, dlocki_part *name, dlocki_part *value)
{
    if (rest->from == rest->to) {
        return false;
    }

    dlocki_part item = dlocki_part_next(rest, ',');
    *name = dlocki_part_next(&item, '=');

    value->from = value->to = NULL;
    if (name->to < item.to) {
        *value = dlocki_unpadded(item);
    }

    *name = dlocki_unpadded(*name);
    return true;
}

/* Unless the string has `ssl`, StackExchange.Redis uses TLS for Azure Managed Redis, and for port
 * 6380 of Azure Cache for Redis. The domains are those of its two options providers for Azure. */
static bool dlocki_azure_has_tls(dlocki_part hosts)
{
    static const char managed[] =
        ".redis.azure.net .redis.chinacloudapi.cn .redis.usgovcloudapi.net .redis.sovcloud_api.de "
        ".redis.sovcloud_api.fr .redisenterprise.cache.azure.net";
    static const char cache[] =
        ".redis.cache.windows.net .redis.cache.chinacloudapi.cn .redis.cache.usgovcloudapi.net "
        ".redis.cache.sovcloud_api.de .redis.cache.sovcloud_api.fr";
    bool is_managed = false;
    bool is_cache = false;
    bool has_port = false;
    dlocki_part host;
    dlocki_part port;

    while (dlocki_dotnet_cut(&hosts, &host, &port)) {
        int64_t number;
        port.to = host.to;
        port.from = dlocki_find(host, ':', true);
        host.to = port.from;
        has_port |=
            dlocki_strip(&port, ":", "") && dlocki_number(port, 6380, &number) && number == 6380;

        (void)dlocki_strip(&host, "", ".");
        for (; host.from < host.to; host.from++) {
            is_managed |= dlocki_among(managed, host);
            is_cache |= dlocki_among(cache, host);
        }
    }

    return is_managed || (is_cache && has_port);
}

/* The hosts end at the last comma before the first '='. NULL: the text has another form. */
static const char *dlocki_dotnet_hosts_end(dlocki_part text)
{
    dlocki_part head = {text.from, dlocki_find(text, '=', false)};
    const char *end = dlocki_find(head, ',', true);
    dlocki_part name;
    dlocki_part value;

    if (dlocki_skip(text, "._-:, ") == text.to && dlocki_azure_has_tls(text)) {
        return text.to;   /* the password is in the config */
    }

    bool has_option = head.to != text.to;
    bool has_hosts = end != head.to && dlocki_skip(head, "._-:[]%,$ ") == head.to;
    if (!has_option || !has_hosts) {
        return NULL;
    }

    /* "user:pass,a=b@host" is a URL without a scheme. */
    while (dlocki_dotnet_cut(&text, &name, &value)) {
        if (dlocki_contains(name, "@") || (value.from != NULL && dlocki_contains(value, "@"))) {
            return dlocki_among("user password sentinel_password", name) ? end : NULL;
        }
    }
    return end;
}

/* The URL's name for an option. Its `from` is NULL if it only tunes StackExchange.Redis. */
static dlocki_part dlocki_dotnet_name(dlocki_part name, dlocki_part value)
{
    static const char *const synonyms[][2] = {
        {"default_database", "db"}, {"ssl_host", "tls_server_name"}, {"name", "client_name"}};
    static const char tuning[] = "channel_prefix config_channel config_check_seconds proxy "
                                 "resolve_dns tie_breaker version high_integrity "
                                 "preserve_async_order high_priority_threads";
    const dlocki_part none = {NULL, NULL};

    for (size_t i = 0; i < sizeof synonyms / sizeof synonyms[0]; i++) {
        if (dlocki_among(synonyms[i][0], name)) {
            return dlocki_part_of(synonyms[i][1]);
        }
    }

    /* dlock accepts TLS 1.2 and checks no revocation, so stricter wishes are refused. */
    bool is_fulfilled =
        (dlocki_among("ssl_protocols", name) && dlocki_among("*tls12 none", value)) ||
        (dlocki_among("check_certificate_revocation", name) && dlocki_among("false", value));
    bool only_tunes = dlocki_begins(name, "$") || dlocki_among(tuning, name);
    if (only_tunes || is_fulfilled) {
        return none;
    }
    return name;
}

static bool dlocki_dotnet_option(dlocki_url *url, dlocki_part name, dlocki_part value,
                                 dlock_error *error)
{
    bool is_empty = value.from == NULL && name.from == name.to;
    if (is_empty) {
        return true;
    }
    if (value.from == NULL) {
        return dlocki_say_argument(error, "The connection string has an item without '=' after an "
                                          "option. Put the hosts first. A password with a comma "
                                          "needs a URL: " DLOCKI_URL_FORM ".");
    }

    const dlocki_part known = dlocki_dotnet_name(name, value);
    if (known.from != NULL) {
        return dlocki_url_option(url, known, value, error);
    }

    /* Any text may follow a '$'. The other names are from dlock's own list. */
    const dlocki_part shown =
        dlocki_begins(name, "$") ? dlocki_ignored_name(url, name, value) : name;
    return dlocki_appended_check(url, name, value, error) && dlocki_url_ignore(url, shown);
}

/* The value of an option; `from` is NULL if it is not given. */
static dlocki_part dlocki_dotnet_value(dlocki_part options, const char *names)
{
    const dlocki_part none = {NULL, NULL};
    dlocki_part name;
    dlocki_part value;

    while (dlocki_dotnet_cut(&options, &name, &value)) {
        if (dlocki_among(names, name)) {
            return value;
        }
    }
    return none;
}

/* The sentinels get the same login as the master, unless they have their own. */
static bool dlocki_dotnet_share_login(dlocki_url *url, dlocki_part options, dlock_error *error)
{
    static const char *const names[][2] = {{"user", "sentinel_user"},
                                           {"password", "sentinel_password"}};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        dlocki_part value = dlocki_dotnet_value(options, names[i][0]);
        bool is_shared =
            value.from != NULL && dlocki_dotnet_value(options, names[i][1]).from == NULL;
        if (is_shared && !dlocki_url_option(url, dlocki_part_of(names[i][1]), value, error)) {
            return false;
        }
    }
    return true;
}

/* Several hosts are sentinels if there is a serviceName, and otherwise the nodes of a cluster. */
static bool dlocki_dotnet_read(dlocki_part text, dlocki_url *url, dlock_error *error)
{
    const dlocki_part hosts = {text.from, dlocki_dotnet_hosts_end(text)};
    const dlocki_part options = {hosts.to + (hosts.to < text.to), text.to};
    dlocki_part rest = options;
    dlocki_part name;
    dlocki_part value;

    url->is_literal = true;
    url->is_tls = dlocki_dotnet_value(options, "ssl").from == NULL && dlocki_azure_has_tls(hosts);
    url->is_sentinel = dlocki_dotnet_value(options, "service_name").from != NULL;
    url->database = DLOCKI_NO_DATABASE;

    while (dlocki_dotnet_cut(&rest, &name, &value)) {
        if (value.from != NULL && dlocki_contains(value, "\n")) {
            return dlocki_say_argument(error, "The connection string has a line break in a value.");
        }
        if (!dlocki_dotnet_option(url, name, value, error)) {
            return false;
        }
    }

    if (!dlocki_url_hosts(url, hosts, url->is_tls ? 6380 : 6379, error)) {
        return false;
    }
    if (url->is_sentinel && !dlocki_dotnet_share_login(url, options, error)) {
        return false;
    }

    url->is_cluster = !url->is_sentinel && url->place_count > 1;
    return dlocki_url_finish(url, error);
}

/* --- Celery: sentinel://host/0;sentinel://host/0 */

static const char dlocki_celery_next[] = ";sentinel://";

static bool dlocki_is_celery(dlocki_part text)
{
    return dlocki_begins(text, dlocki_celery_next + 1) && dlocki_contains(text, dlocki_celery_next);
}

/* Do two URLs differ only in their hosts? The first may also lack the query of the last. */
static bool dlocki_celery_agrees(dlocki_part one, dlocki_part last)
{
    const dlocki_part hosts = dlocki_url_host_list(one);
    const dlocki_part last_hosts = dlocki_url_host_list(last);
    const dlocki_part tail = {last_hosts.to, last.to};
    size_t before = (size_t)(hosts.from - one.from);
    size_t after = (size_t)(one.to - hosts.to);

    bool is_same_head =
        before == (size_t)(last_hosts.from - last.from) && memcmp(one.from, last.from, before) == 0;
    bool has_whole_tail = after == dlocki_length(tail);
    bool lacks_query = after == (size_t)(dlocki_url_server_end(tail) - tail.from);
    return is_same_head && (has_whole_tail || lacks_query) &&
           memcmp(hosts.to, tail.from, after) == 0;
}

/* The last URL says everything but the hosts. */
static bool dlocki_celery_read(dlocki_part text, dlocki_url *url, dlock_error *error)
{
    (void)dlocki_strip(&text, "", ";");

    dlocki_part last = text;
    while (dlocki_contains(last, dlocki_celery_next)) {
        last.from = dlocki_seek(last, dlocki_celery_next) + 1;
    }
    if (!dlocki_url_fill(last, url, error)) {
        return false;
    }

    memset(url->places, 0, sizeof url->places);
    url->place_count = 0;
    while (text.from < text.to) {
        dlocki_part one = {text.from, dlocki_seek(text, dlocki_celery_next)};
        text.from = one.to + (one.to < text.to);
        if (!dlocki_celery_agrees(one, last)) {
            return dlocki_say_argument(error, "The sentinels' URLs differ in more than their "
                                              "hosts. Write " DLOCKI_SENTINEL_FORM ".");
        }
        if (!dlocki_url_hosts(url, dlocki_url_host_list(one), 0, error)) {
            return false;
        }
    }

    if (url->master[0] == 0) {
        return dlocki_say_argument(error, "The URL has no master name. Append ?master_name= with "
                                          "the name from Celery's transport options, or "
                                          "write " DLOCKI_SENTINEL_FORM ".");
    }
    return dlocki_url_finish(url, error);
}

/* --- forms that are refused */

/* Replaces the error about a refused URL if it looks like a form that has better advice. */
static bool dlocki_url_advise(dlocki_part text, dlock_error *error)
{
    static const char list[] = "The URL is a list in brackets. " DLOCKI_LIST_ADVICE;
    static const char in_options[] =
        "The URL names another server in an option. For a cluster write " DLOCKI_CLUSTER_FORM
        ", and for sentinels " DLOCKI_SENTINEL_FORM ".";
    static const char rest[] = "The URL must begin with redis:// or rediss://. This one is for a "
                               "web page or a REST API: ask the provider for the Redis URL.";
    static const struct {
        bool is_prefix;
        const char *sign;
        const char *advice;
    } forms[] = {
        {true, "[\"", list},
        {true, "['", list},
        {true, "http://", rest},
        {true, "https://", rest},
        {false, "?host[", in_options},
        {false, "?addr=", in_options},
        {false, "&addr=", in_options},
        {false, "#insecure", dlocki_says_weak_tls},
        {false, "wait_replicas=", "To wait for replicas, write ?replicas= and their number."},
        {false, ":tcp://",
         "The URL has a second \"://\", or does not begin with redis://. Kubernetes sets "
         "REDIS_PORT to tcp://host:port; use that variable alone, or REDIS_SERVICE_PORT."},
    };

    if (dlocki_map_has_scheme(text)) {
        return dlocki_say_argument(error, "The URL's address_map has a URL or a unix socket in an "
                                          "entry. Write " DLOCKI_MAP_FORM ".");
    }

    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        const char *sign = forms[i].sign;
        bool matches =
            dlocki_begins(text, sign) || (!forms[i].is_prefix && dlocki_contains(text, sign));
        if (matches) {
            return dlocki_say_argument(error, forms[i].advice);
        }
    }
    return false;
}
